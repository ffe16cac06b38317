// MemberOutput.swift: what the shell has to do after a turn, in this order.
//
// As in Raft (Raft/RaftOutput.swift), an effect is a small `Effect`, and its large values are in separate arrays. The
// shell executes the effects one after the other and then empties the output, which keeps its memory: a turn with only
// frequent effects allocates nothing here.
//
//     effects   persist 0 | send 0 | reply #7, 0..<28 | reply #9, 28..<91 | pages 0
//                  |          |         |                  |                   |
//     raft.writes [0]         |      bytes [ response to #7 | response to #9 ]  |
//     raft.messages          [0]                                      batches [0]
//
// RESPONSES TO CALLS ARE ENCODED into one buffer, from which the shell sends them in the same turn.
//
// HELD-BACK MESSAGES do not appear here. If a message must wait for a log write (Raft/Durability.swift), the member
// keeps it until the write is durable. The shell may send every message that it sees.
//
// READ NEXT  TurnOrder.swift

package import BoltFile
package import Bytes
package import EtcdAPI
package import Identifiers
package import MVCC
package import Protobuf
package import Raft
package import RaftMessages
internal import StateMachine
package import Trace
package import Watch

/// The shell's number for a call. The response refers to the call by this number.
///
/// The lower 32 bits are a slot in the member's table of waiting requests. Two calls in progress must not have the same
/// slot, and a new call should use a free one before a new one. The upper bits make the number unique.
package struct RequestID: RawRepresentable, Hashable, Sendable {
    package var rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }

    var slot: Int { Int(UInt32(truncatingIfNeeded: rawValue)) }
}

typealias Output = Member.Output

extension Member {
    /// The effects of one turn. Reuse it for the next turn, to keep its memory.
    package struct Output: ~Copyable {
        /// One effect. A position in an array of the output is written `_` below. An effect contains only numbers, so
        /// that it can be copied without counting references.
        package enum Effect: Sendable {
            /// Append `raft.writes[_]` to the log. If it must be synced, call `logDurable` with its ticket afterwards.
            case persist(Int)
            /// Send `raft.messages[_]` now.
            case send(Int)
            /// Write and sync the pages of `batches[_]`, then call `pagesDurable` with its transaction.
            case pages(Int)
            /// Respond to a call with this part of `bytes`, which is one whole message.
            case reply(RequestID, from: Int, count: Int)
            /// Send this part of `bytes`, which is one whole message, to a call whose response has further messages.
            /// Call `continueStream` when the client has read it.
            case streamMessage(RequestID, from: Int, count: Int)
            /// The response to a call is one message of this size, which follows in pieces of up to about `pieceBytes`.
            /// Call `continueStream` when there is memory for one (LongReads.swift).
            case measured(RequestID, byteCount: Int, pieceBytes: Int)
            /// This part of `bytes` is the next piece. Unless it is the last, call `continueStream` when it was sent.
            case piece(RequestID, from: Int, count: Int, isLast: Bool)
            /// Reject a call with this error.
            case reject(RequestID, APIError)
            /// Reject a call whose message cannot be decoded, because of `wireErrors[_]`.
            case malformed(RequestID, Int)
            /// Reject a call that is not supported yet.
            case unimplemented(RequestID)
            /// End a watch stream whose message cannot be decoded, because of `wireErrors[_]`.
            case malformedWatch(WatchStreamID, Int)
            /// End a watch stream with this error.
            case rejectWatch(WatchStreamID, APIError)
            /// Send `watchMessages[_]` on a watch stream.
            case watch(WatchStreamID, Int)
            /// Write `snapshots[_]` to a file, then its record to the log. Sync both and call `snapshotStored`.
            case saveSnapshot(Int)
            /// Log files that contain only entries up to this index may be deleted: a durable snapshot replaces them.
            case releaseLog(upTo: LogIndex)
            /// The database that `pin` requested is `versions[_]`. Its pages are on disk and stay valid until `unpin`.
            case pinned(RequestID, Int)
            /// Send the snapshot `offers[_]` to a follower, then call `unpin` and `snapshotReported`.
            case sendSnapshot(Int)
            /// Open the received database that belongs to `snapshots[_]`, which is durable, and call `adopt`.
            case restore(Int)
            /// The list of members, or their names and URLs, may have changed.
            case membership
            /// The role, the leader or the term has changed.
            case leadership(Raft.Leadership)
            /// Request /version from all other members, then call `versionsReported`.
            case requestVersions
            /// Request the hash at the same revision from all other members (GET /members/hashkv), then call
            /// `hashesReported`.
            case compareHash(KeyspaceHash)
            /// Send `POST /members/promote/<ID>` to the peer URLs of the leader, then call `promotionForwarded`.
            case forwardPromotion(RequestID, of: MemberID)
            /// Log that the history before this revision was deleted.
            case compacted(at: Revision, milliseconds: Int64)
            /// Log that the database file was made smaller, with its size before and after, in bytes.
            case defragmented(from: Int, to: Int, milliseconds: Int64)
            /// Execute `passwords[_]` on another thread, because it takes about 50 ms.
            case password(RequestID, Int)
            /// Run `job` on another thread, then pass it to `takeBack`.
            case job
            /// Sign a token for `logIns[_]`, add it to its response, and send that.
            case signToken(RequestID, Int)
            /// Send this part of `bytes` to the peer URLs of the leader, with `POST /leases` for a renewal and with
            /// `POST /leases/internal` otherwise. Then call `leaseForwarded`.
            case forwardLease(RequestID, isRenewal: Bool, from: Int, count: Int)
            /// Log `warnings[_]`: a problem that an operator can solve, and how.
            case warn(Int)
            /// This member was removed from the cluster. Let it serve the requests in progress for a second, then exit.
            case removed
            /// Clients may be served from now on (Publishing.swift). Appears once.
            case ready
            /// This member cannot continue: log `stopReason` and exit.
            case stop
        }

        /// Consecutive commands of the same kind with the same result.
        package struct Applied: Sendable {
            let kind: Command.Kind
            package let isRejected: Bool
            package fileprivate(set) var count = 1

            /// The name of the command, such as `put`.
            package var name: String { "\(kind)" }

            /// Counts another command, if it is of this kind and has this result.
            fileprivate mutating func counts(_ kind: Command.Kind, _ isRejected: Bool) -> Bool {
                guard self.kind == kind, self.isRejected == isRejected else { return false }
                count += 1
                return true
            }

            package func isSimilar(to other: Applied) -> Bool {
                kind == other.kind && isRejected == other.isRejected
            }
        }

        /// A snapshot for a follower.
        package struct Offer: Sendable {
            package var message: Message
            /// The database at the index of the message's snapshot, valid until `unpin`.
            package var version: FrozenVersion
            /// The trace event that reported the message.
            package var event: EventSequence
        }

        /// The effects, in the order in which to execute them.
        package internal(set) var effects: [Effect] = []
        /// Contains the log writes and the messages for peers.
        package var raft = Raft.Output()
        package internal(set) var batches: [PageBatch] = []
        /// Encoded responses to calls.
        package internal(set) var bytes = ByteBuffer(capacity: 4096)
        package internal(set) var watchMessages: [WatchReply.Message] = []
        /// Snapshots to save, and received ones to restore from.
        package internal(set) var snapshots: [Snapshot] = []
        /// Pinned versions of the database, for `pinned`.
        package internal(set) var versions: [FrozenVersion] = []
        package internal(set) var offers: [Offer] = []
        package internal(set) var passwords: [PasswordTask] = []
        package internal(set) var logIns: [LogIn] = []
        package internal(set) var wireErrors: [WireError] = []
        package internal(set) var warnings: [String] = []
        package internal(set) var job: Job?
        /// Whether a compaction has done a slice, for the metrics.
        package internal(set) var hasCompacted = false
        package internal(set) var stopReason = ""
        /// The commands that were applied, for the metrics.
        package internal(set) var applied: [Applied] = []

        /// How many of `raft.effects` the member has executed or passed on.
        var seen = 0

        package init() {}

        /// How much capacity of `bytes` is kept for the next turn.
        private static var keptBytes: Int { 1 << 20 }

        /// Removes all effects but keeps the memory, up to a limit.
        package mutating func removeAll() {
            effects.removeAll(keepingCapacity: true)
            raft.removeAll()
            (seen, job, hasCompacted) = (0, nil, false)
            bytes.removeAll()
            bytes.shrink(to: Self.keptBytes)
            if !watchMessages.isEmpty { watchMessages.removeAll(keepingCapacity: true) }
            if !batches.isEmpty { batches.removeAll(keepingCapacity: true) }
            if !snapshots.isEmpty { snapshots.removeAll() }
            if !versions.isEmpty { versions.removeAll() }
            if !offers.isEmpty { offers.removeAll() }
            if !passwords.isEmpty { passwords.removeAll() }
            if !logIns.isEmpty { logIns.removeAll() }
            if !wireErrors.isEmpty { wireErrors.removeAll() }
            if !warnings.isEmpty { warnings.removeAll() }
            applied.removeAll(keepingCapacity: true)
        }

        mutating func note(_ kind: Command.Kind, _ outcome: StateMachine.Outcome) {
            var isRejected = false
            switch outcome {
            case .applied: break
            // For etcd, a repeated compaction is a success, too.
            case .rejected(let error): isRejected = error != .compacted
            case .repeated: return
            }
            let last = applied.count - 1
            if last < 0 || !applied[last].counts(kind, isRejected) {
                applied.append(Applied(kind: kind, isRejected: isRejected))
            }
        }

        /// Responds to a call with everything in `bytes` from `start` on.
        mutating func reply(_ request: RequestID, since start: Int) {
            effects.append(.reply(request, from: start, count: bytes.count - start))
        }

        mutating func reject(_ request: RequestID, _ error: APIError) { effects.append(.reject(request, error)) }

        mutating func warn(_ warning: String) {
            effects.append(.warn(warnings.count))
            warnings.append(warning)
        }

        mutating func stop(_ why: String) {
            if stopReason.isEmpty { stopReason = why }
            effects.append(.stop)
        }
    }
}
