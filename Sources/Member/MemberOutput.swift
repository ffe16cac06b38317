// MemberOutput.swift: the I/O that a member asks for during a turn.
//
// A member does no I/O itself. During each turn it builds a list of effects, which are instructions for the shell. The
// shell executes them in order and clears the list.
//
// Most effects carry their own data. Responses are encoded into one reusable buffer instead, so that a short range
// request doesn't have to allocate:
//
//     effects   persist entries 7...9 | send an append to n2 | reply #7, 0..<28 | reply #9, 28..<91
//                                                                  |                  |
//     bytes                                                  [ response to #7   | response to #9 ]
//
// Every message in the list is safe to send right away. If Raft defers a message until after an fsync
// (Raft/Durability.swift), the member keeps it out of the output until then.
//
// READ NEXT  RequestDeadlines.swift

package import Apply
package import BoltFile
package import Bytes
package import EtcdAPI
package import Identifiers
package import MVCC
package import Protobuf
package import Raft
package import RaftMessages
package import Trace
package import Watch

/// The ID that the shell assigns to a call, so it can match the response to it.
///
/// The low 32 bits are a slot in the member's table of waiting requests. Concurrent calls must not share a slot, and
/// the shell should reuse free slots before adding new ones. The high bits keep the ID unique when a slot is reused.
package struct RequestID: RawRepresentable, Hashable, Sendable {
    package var rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }

    var slot: Int { Int(UInt32(truncatingIfNeeded: rawValue)) }
}

typealias Output = Member.Output

extension Member {
    /// One turn's effects. Reuse the same output across turns to avoid reallocating its buffers.
    package struct Output: ~Copyable {
        /// Something for the shell to do. A put only involves the first four cases, so start with those.
        ///
        /// An enum is as large as its largest case, so the ones with big payloads are `indirect`.
        package enum Effect {
            /// Append this to the WAL. If it needs an fsync, call `logDurable` with its ticket once that's done.
            indirect case persist(Raft.Write)
            /// Send this message now. `event` is its trace event.
            indirect case send(Message, event: EventSequence)
            /// Write these pages to the database file, fsync, then call `pagesDurable` with their transaction.
            indirect case pages(PageBatch)
            /// Respond to a call with this range of `bytes`, which holds one complete message.
            case reply(RequestID, from: Int, count: Int)
            /// Send this range of `bytes` as one complete message of a streaming response, with more to follow. Call
            /// `continueStream` once the client has read it.
            case streamMessage(RequestID, from: Int, count: Int)
            /// Get ready for a single response message of `byteCount` bytes, which will come in pieces of up to about
            /// `pieceBytes`. Call `continueStream` when there's memory for a piece (SlicedReads.swift).
            case measured(RequestID, byteCount: Int, pieceBytes: Int)
            /// Send this range of `bytes` as the next piece. Once it's sent, call `continueStream` unless `isLast`.
            case piece(RequestID, from: Int, count: Int, isLast: Bool)
            /// Reject a call with this error.
            case reject(RequestID, APIError)
            /// Reject a call whose message cannot be decoded.
            indirect case malformed(RequestID, WireError)
            /// Reject a call that is not supported yet.
            case unimplemented(RequestID)
            /// End a watch stream whose message cannot be decoded.
            indirect case malformedWatch(WatchStreamID, WireError)
            /// End a watch stream with this error.
            case rejectWatch(WatchStreamID, APIError)
            /// Send this response on a watch stream.
            case watch(WatchStreamID, WatchReply.Message)
            /// Write this snapshot to a file, then record it in the WAL. Fsync both and call `snapshotStored`.
            indirect case saveSnapshot(Snapshot)
            /// WAL segments with no entries past this index may be deleted, since a durable snapshot covers them.
            case releaseLog(upTo: LogIndex)
            /// The read-only database version that `pin` asked for. Its pages are on disk, and valid until `unpin`.
            indirect case pinned(RequestID, FrozenVersion)
            /// Send this snapshot to a follower, then call `unpin` and `snapshotReported`.
            indirect case sendSnapshot(Offer)
            /// The leader's snapshot is durable. Open the database that came with it and call `adopt`.
            indirect case restore(Snapshot)
            /// The list of members, or their names and URLs, may have changed.
            case membership
            /// The role, the leader or the term has changed.
            case leadership(Raft.Leadership)
            /// Log that the leader of this term is handing over its leadership. This member is one of the two.
            indirect case transfer(from: MemberID, to: MemberID, Term)
            /// Request /version from all other members, then call `versionsReported`.
            case requestVersions
            /// Request the hash at the same revision from all other members (GET /members/hashkv), then call
            /// `hashesReported`.
            case compareHash(KeyspaceHash)
            /// Send `POST /members/promote/<ID>` to the leader's peer URLs, then call `promotionForwarded`.
            case forwardPromotion(RequestID, of: MemberID)
            /// Log that the history before this revision has been compacted.
            case compacted(at: Revision, milliseconds: Int64)
            /// Log that the database file has been defragmented, with its old and new sizes in bytes.
            case defragmented(from: Int, to: Int, milliseconds: Int64)
            /// Hash or check a password. That takes about 50 ms, so do it on another thread.
            indirect case password(RequestID, PasswordTask)
            /// Run this job on another thread, then pass it to `takeBack`.
            case job(Job)
            /// Sign a token for this login, add it to its response, and send that.
            indirect case signToken(RequestID, LogIn)
            /// A request that the shell made for a client runs as this user. If it succeeds, the shell may make more
            /// with `Credentials.user`, which doesn't expire.
            indirect case identified(RequestID, user: ByteSlice)
            /// Forward this body to the leader's peer URLs, using `POST /leases` for a keepalive and `POST
            /// /leases/internal` otherwise. Then call `receivedLeaseResponse`, even if there's no response.
            indirect case forwardLease(RequestID, isRenewal: Bool, body: ByteSlice)
            /// Log a warning that tells the operator what's wrong and how to fix it.
            case warn(String)
            /// This member was removed from the cluster. Give in-flight requests a second to finish, then exit.
            case removed
            /// Start serving clients (Publishing.swift). This is only emitted once.
            case ready
            /// This member cannot continue: log the reason and exit.
            case stop(String)
        }

        /// A run of consecutively applied commands with the same kind and outcome, for the metrics.
        package struct Applied: Sendable {
            package let kind: Command.Kind
            package let isRejected: Bool
            package fileprivate(set) var count = 1

            /// The name of the command, such as `put`.
            package var name: String { "\(kind)" }

            package func isSimilar(to other: Applied) -> Bool {
                kind == other.kind && isRejected == other.isRejected
            }
        }

        /// A snapshot for a follower.
        package struct Offer: Sendable {
            package var message: Message
            /// The database as of the snapshot's index, valid until `unpin`.
            package var version: FrozenVersion
            /// The trace event that reported the message.
            package var event: EventSequence
        }

        /// The effects, in execution order.
        package internal(set) var effects: [Effect] = []
        /// Encoded responses to calls.
        package internal(set) var bytes = ByteBuffer(capacity: 4096)
        /// For the metrics: the commands applied in this turn, and whether it did any compaction work.
        package private(set) var applied: [Applied] = []
        package internal(set) var hasCompacted = false

        package init() {}

        /// The most capacity `bytes` keeps between turns, so that one burst doesn't tie up memory forever.
        private static var keptBytes: Int { 1 << 20 }

        /// Clears the output for the next turn, keeping its buffers for reuse.
        package mutating func removeAll() {
            effects.removeAll(keepingCapacity: true)
            bytes.removeAll()
            bytes.shrink(to: Self.keptBytes)
            applied.removeAll(keepingCapacity: true)
            hasCompacted = false
        }

        /// Counts a command for the metrics, unless it's a replay of an entry the database already includes.
        mutating func note(_ kind: Command.Kind, _ outcome: StateMachine.Outcome) {
            var isRejected = false
            switch outcome {
            case .applied: break

            // Like etcd, count an "already compacted" error as a success.
            case .rejected(let error): isRejected = error != .compacted
            case .repeated: return
            }
            let command = Applied(kind: kind, isRejected: isRejected)
            if let last = applied.last, last.isSimilar(to: command) {
                applied[applied.count - 1].count += 1
            } else {
                applied.append(command)
            }
        }

        /// Responds to a call with everything in `bytes` from `start` on.
        mutating func reply(_ request: RequestID, since start: Int) {
            effects.append(.reply(request, from: start, count: bytes.count - start))
        }

        /// Removes and returns everything in `bytes` from `start` on, for a response that can't be sent yet.
        mutating func takeBytes(since start: Int) -> ByteSlice {
            let response = ByteSlice(copying: bytes.view.dropFirst(start))
            bytes.truncate(to: start)
            return response
        }

        mutating func reject(_ request: RequestID, _ error: APIError) { effects.append(.reject(request, error)) }
        mutating func warn(_ warning: String) { effects.append(.warn(warning)) }
        mutating func stop(_ why: String) { effects.append(.stop(why)) }
    }
}
