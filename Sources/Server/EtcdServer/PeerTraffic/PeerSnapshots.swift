// PeerSnapshots.swift: streams a database snapshot from the leader to a follower.
//
// A follower that falls far behind may need entries that the leader has already compacted out of its Raft log. The
// leader then sends its whole database instead (Raft paper, section 7). That can take minutes, and both members keep
// working in the meantime. To get a consistent copy, the leader pins a version, a read-only snapshot of its B+tree:
//
//     leader      member pins a version ---> OutgoingDatabase --256 KiB at a time--> Peers ===> follower
//                 member unpins it      <--- released after the transfer
//
//     follower    Peers ---> IncomingDatabase ---> snap/tmp...      each chunk is written on a pool thread
//                 the file is complete ---> page thread: fsync it, rename it to INDEX.snap.db
//                 member receives the message ---> Raft accepts the snapshot, or ignores it if it's too old
//                 effect `restore` ---> page thread: replace snap/db ---> member switches to the new database
//
// The follower applies backpressure by not reading from the connection while it writes a chunk. A slow disk therefore
// slows down the transfer, and neither side holds more than a few hundred kilobytes in memory.
//
// READ NEXT  HTTPEndpoints/PeerRoutes.swift

internal import Backend
internal import BoltFile
internal import Bytes
internal import Disk
internal import EventLoop
internal import Files
internal import Identifiers
internal import Member
internal import MemberStorage
internal import Membership
internal import Peers
internal import RaftMessages
internal import StorageThreads
internal import Work

/// Connects the transport's snapshot transfers to this member's storage, logs and metrics.
final class PeerSnapshots {
    private unowned let server: EtcdServer
    /// Counts incoming transfers, so that each one gets its own temporary file.
    private var incomingTransferCount: UInt64 = 0

    init(of server: EtcdServer) { self.server = server }

    /// Starts sending a snapshot to a follower. `Peers` reports whether it was delivered.
    func send(_ offer: Member.Output.Offer) {
        server.log.info("sending database snapshot") {
            $0.number("snapshot-index", offer.message.snapshot?.metadata.index.rawValue ?? 0)
            $0.text("remote-peer-id", "\(offer.message.to)")
        }
        server.metrics.sentSnapshots[offer.message.to, default: SnapshotTransfers()].begin(at: server.loop.now)
        let name = server.peers.sendSnapshot(offer.message, from: OutgoingDatabase(offer.version, of: server))
        server.peerMessages.reportTransmission(name, offer.event)
    }

    /// Handles the result of `send`.
    func sent(to peer: MemberID, isDelivered: Bool) {
        server.log.info(isDelivered ? "sent database snapshot" : "failed to send database snapshot") {
            $0.text("remote-peer-id", "\(peer)")
        }
        server.metrics.sentSnapshots[peer]?.end(at: server.loop.now, succeeded: isDelivered)
        server.member.snapshotReported(to: peer, delivered: isDelivered, into: &server.output)
    }

    /// Returns a sink for the database that follows this snapshot message, or nil to reject the snapshot.
    func receive(_ message: Message) -> (any SnapshotSink)? {
        guard !server.shutdown.isClosing else { return nil }
        server.metrics.receivedSnapshots[message.from, default: SnapshotTransfers()].begin(at: server.loop.now)
        server.log.info("receiving database snapshot") {
            $0.number("snapshot-index", message.snapshot?.metadata.index.rawValue ?? 0)
            $0.text("remote-peer-id", "\(message.from)")
        }

        // The message carries the cluster's membership. Check that it parses now, while the follower can still refuse
        // the snapshot and before anything is on disk. If it's empty, `finish` looks in the database instead.
        let members = message.snapshot?.data ?? ByteSlice()
        do throws(MembershipError) {
            if !members.isEmpty {
                _ = try Membership(clusterID: server.member.cluster, ownID: server.member.id, snapshot: members.view)
            }
        } catch {
            server.log.warn("rejected a database snapshot") { $0.text("error", "\(error)") }
            server.metrics.receivedSnapshots[message.from]?.end(at: server.loop.now, succeeded: false)
            return nil
        }
        incomingTransferCount += 1
        return IncomingDatabase(
            message, at: server.disks.directory.incomingDatabase(incomingTransferCount), for: server)
    }
}

/// The leader's side of a transfer. Reads a pinned version of the database and unpins it on deinit.
private final class OutgoingDatabase: SnapshotSource {
    /// How much to read at a time. Larger chunks need fewer trips to the thread pool, but more memory.
    private static let chunkBytes = threshold(256 * 1024, atLeast: 4096)

    private unowned let server: EtcdServer
    private let version: FrozenVersion
    /// How far we've read through the pinned version.
    private var cursor: DatabaseCopy
    private let startedAt = EventLoop.preciseNow

    init(_ version: FrozenVersion, of server: EtcdServer) {
        self.server = server
        self.version = version
        cursor = DatabaseCopy(of: version, in: server.disks.database.mapping)
    }

    /// Reads the next chunk on a pool thread, then calls `done` on the event loop.
    func readNext(_ done: @escaping (ByteSlice?) -> Void) {
        // The pool thread advances its own copy of the cursor, so the threads share no mutable state. The completion
        // closure retains `self`, which keeps the version pinned even if the transfer is aborted. Otherwise the leader
        // could reuse its pages in the middle of the read.
        server.loop.offload { [cursor] in
            var advancedCursor = cursor
            let chunk = advancedCursor.read(upTo: Self.chunkBytes)
            return (cursor: advancedCursor, chunk: chunk)
        } then: { [self] result in
            // If the file was truncated during the read, this chunk may contain zeros. Calling `prepareForInput` makes
            // the server check for that at the end of the turn, and exit rather than send it (EtcdServer-E2).
            server.prepareForInput()
            cursor = result.cursor
            done(result.chunk)
        }
    }

    deinit {
        server.metrics.databaseCopies.add(EventLoop.preciseNow &- startedAt)
        server.prepareForInput()
        server.member.unpin(version)
    }
}

/// The follower's side of a transfer. Writes the incoming database to a temporary file.
private final class IncomingDatabase: SnapshotSink {
    private unowned let server: EtcdServer
    private let message: Message
    private let path: String
    /// The temporary file. Nil before the first chunk has been written, and after the transfer ends.
    private var file: OpenFile?
    private var bytesWritten = 0
    /// The membership as read from the database, if the snapshot message didn't include it.
    private(set) var derivedData: ByteSlice?
    private let startedAt = EventLoop.preciseNow

    init(_ message: Message, at path: String, for server: EtcdServer) {
        self.message = message
        self.path = path
        self.server = server
    }

    /// Appends a chunk on a pool thread. The first chunk creates the file.
    func write(_ chunk: ByteSlice, done: @escaping (_ failure: String?) -> Void) {
        let existingFile = file
        let path = path
        let offset = bytesWritten
        server.loop.offload {
            Result { () throws(DiskError) in
                let file = if let existingFile { existingFile } else { try FileSystem().open(path, .replacing) }
                try file.write(chunk.view, at: offset)
                return file
            }
        } then: { [self] result in
            switch result {
            case .success(let file):
                self.file = file
                bytesWritten += chunk.count
                done(nil)
            case .failure(let error): done("\(error)")
            }
        }
    }

    /// Closes the completed file and makes it durable.
    func finish(done: @escaping (_ failure: String?) -> Void) {
        file = nil
        guard let snapshot = message.snapshot, snapshot.data.isEmpty else { return makeDurable(done: done) }

        // The leader left out the member list. Fill it in from the database, so that from here on this is an ordinary
        // snapshot and gets an ordinary snapshot file.
        let identity = Metadata(nodeID: server.member.id, clusterID: server.member.cluster)
        server.loop.offload { [directory = server.disks.directory, path] in
            Result { try Self.readMembership(at: snapshot.metadata, of: identity, in: directory.inspectDatabase(path)) }
        } then: { [self] result in
            switch result {
            case .success(let members):
                derivedData = members.snapshotData
                makeDurable(done: done)
            case .failure(let error):
                server.log.warn("rejected a database snapshot") { $0.text("error", "\(error)") }
                done("\(error)")
            }
        }
    }

    /// Reads the members from a received database. Throws unless they're the members as of the snapshot.
    private static func readMembership(
        at snapshot: SnapshotMetadata, of identity: Metadata, in database: DatabaseFile<FileSystem>
    ) throws -> Membership {
        // The backend reads from the file's memory mapping, so the file has to outlive it.
        defer { withExtendedLifetime(database) {} }
        let members = try Membership(
            clusterID: identity.clusterID, ownID: identity.nodeID, storedIn: database.backend())
        let hasSameVoters = members.voters == snapshot.confState.voters.sorted()
        let hasSameLearners = members.learners == snapshot.confState.learners.sorted()
        guard members.loadedAt <= snapshot.index, hasSameVoters, hasSameLearners
        else { throw StorageError("the leader's database does not match its snapshot at entry \(snapshot.index)") }
        return members
    }

    /// Has the storage thread that writes database pages fsync the file and rename it to INDEX.snap.db.
    private func makeDurable(done: @escaping (_ failure: String?) -> Void) {
        // Calling `done` passes the snapshot message to Raft, so the database must be durable first. Once the follower
        // records the snapshot in its WAL, its Raft log starts there. If a crash then lost this file, the follower
        // would have neither the earlier entries nor the state they produced.
        server.disks.keepDatabase(at: path, of: message) { [server, startedAt, sender = message.from] failure in
            if failure == nil {
                server.metrics.receivedDatabases.add(EventLoop.preciseNow &- startedAt)
                server.metrics.receivedSnapshots[sender]?.end(at: server.loop.now, succeeded: true)
            }
            done(failure)
        }
    }

    /// Deletes the temporary file after a failed transfer.
    func abandon() {
        server.metrics.receivedSnapshots[message.from]?.end(at: server.loop.now, succeeded: false)
        file = nil
        let path = path
        server.loop.offload {
            // It's fine if this fails, because the next startup deletes the file.
            try? FileSystem().remove(path)
        } then: {
        }
    }
}
