// PeerSnapshots.swift: sends the database to a follower, and stores the one that a leader sends.
//
// A follower that lags far behind needs entries that the leader has already deleted, and receives the whole database
// instead. This can take minutes, and both members continue to work in the meantime:
//
//     leader      member pins a state ---> OutgoingDatabase --256 KiB at a time--> Peers ===> follower
//                 member unpins it    <--- released after the transfer
//
//     follower    Peers ---> IncomingDatabase ---> snap/tmp...      each part is written on a pool thread
//                 the file is complete ---> page thread: sync it, rename it to INDEX.snap.db
//                 member receives the message ---> Raft accepts the snapshot, or ignores it if it is too old
//                 effect `restore` ---> page thread: replace snap/db ---> member continues with the new database
//
// BACKPRESSURE. The follower does not read from the connection while a part is being written, so a slow disk makes the
// leader wait, and no more than a few hundred kilobytes are in memory on either side.
//
// READ NEXT  AskingMembers.swift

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

final class PeerSnapshots {
    private unowned let server: EtcdServer
    /// How many databases other members have begun to send.
    private var lastTransfer: UInt64 = 0

    init(of server: EtcdServer) { self.server = server }

    func send(_ offer: Member.Output.Offer) {
        server.log.info("sending database snapshot") {
            $0.number("snapshot-index", offer.message.snapshot?.metadata.index.rawValue ?? 0)
            $0.text("remote-peer-id", "\(offer.message.to)")
        }
        let name = server.peers.sendSnapshot(offer.message, from: OutgoingDatabase(offer.version, of: server))
        server.peerMessages.reportTransmission(name, offer.event)
    }

    /// Returns what stores the database that follows this message; nil if the snapshot is rejected.
    func receive(_ message: Message) -> (any SnapshotSink)? {
        guard !server.shutdown.isClosing else { return nil }
        server.log.info("receiving database snapshot") {
            $0.number("snapshot-index", message.snapshot?.metadata.index.rawValue ?? 0)
            $0.text("remote-peer-id", "\(message.from)")
        }
        let members = message.snapshot?.data ?? ByteSlice()
        do throws(MembershipError) {
            _ = try Membership(clusterID: server.member.cluster, ownID: server.member.id, snapshot: members.view)
        } catch {
            server.log.warn("rejected a database snapshot") { $0.text("error", "\(error)") }
            return nil
        }
        lastTransfer += 1
        return IncomingDatabase(message, at: server.disks.directory.incomingDatabase(lastTransfer), for: server)
    }
}

/// Reads a pinned state of the database, and unpins it when it is released.
private final class OutgoingDatabase: SnapshotSource {
    private static let partBytes = threshold(256 * 1024, atLeast: 4096)

    private unowned let server: EtcdServer
    private let version: FrozenVersion
    private var copy: DatabaseCopy
    private let began = EventLoop.preciseNow

    init(_ version: FrozenVersion, of server: EtcdServer) {
        self.server = server
        self.version = version
        copy = DatabaseCopy(of: version, in: server.disks.database.mapping)
    }

    /// While a pool thread reads, the closure retains this object, so the state stays pinned.
    func readNext(_ done: @escaping (ByteSlice?) -> Void) {
        let current = copy
        server.loop.offload {
            var copy = current
            let part = copy.read(upTo: Self.partBytes)
            return (copy, part)
        } then: { [self] read in
            // At the end of this turn, the server exits if the file was truncated meanwhile (EtcdServer-E2).
            server.enter()
            copy = read.0
            done(read.1)
        }
    }

    deinit {
        server.metrics.databaseCopies.add(EventLoop.preciseNow &- began)
        server.enter()
        server.member.unpin(version)
    }
}

/// Writes a received database to a file.
private final class IncomingDatabase: SnapshotSink {
    private unowned let server: EtcdServer
    private let message: Message
    private let path: String
    private var file: OpenFile?
    private var size = 0
    private let began = EventLoop.preciseNow

    init(_ message: Message, at path: String, for server: EtcdServer) {
        self.message = message
        self.path = path
        self.server = server
    }

    func write(_ part: ByteSlice, done: @escaping (_ failure: String?) -> Void) {
        let (opened, path, offset) = (file, path, size)
        server.loop.offload {
            Result { () throws(DiskError) in
                let file = if let opened { opened } else { try FileSystem().open(path, .replacing) }
                try file.write(part.view, at: offset)
                return file
            }
        } then: { [self] result in
            switch result {
            case .success(let file):
                self.file = file
                size += part.count
                done(nil)
            case .failure(let error): done("\(error)")
            }
        }
    }

    func finish(done: @escaping (_ failure: String?) -> Void) {
        file = nil
        server.disks.keepDatabase(at: path, of: message) { [server, began] failure in
            if failure == nil { server.metrics.receivedDatabases.add(EventLoop.preciseNow &- began) }
            done(failure)
        }
    }

    func abandon() {
        file = nil
        let path = path
        server.loop.offload {
            // If this fails, the next start deletes the file.
            try? FileSystem().remove(path)
        } then: {
        }
    }
}
