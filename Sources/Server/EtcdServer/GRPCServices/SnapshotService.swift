// SnapshotService.swift: streams a database backup to a client while the server keeps running.
//
// A backup has to show the database at a single point in time, but we can't stop writes while a client downloads it. So
// the member pins a version: a read-only snapshot of the B+tree, like a bbolt read transaction. Its pages are on disk
// and won't be reused until it's unpinned, so we can copy them at the client's pace.
//
// Reading those pages may block on the disk, so it happens on a thread pool (Offload.swift), one chunk at a time:
//
//     pool thread       copies 256 KiB from the memory-mapped file
//     event loop        sends it as 8 messages of 32 KiB and updates the SHA-256 hash
//     client            receives them, and only then do we copy the next 256 KiB
//     at the end        one last message carries the 32-byte hash
//
// This way a slow disk doesn't block the event loop, and a stalled client only ties up 256 KiB of buffered data and a
// pinned version until it times out.
//
// READ NEXT  HealthService.swift
// SHOWN BY  BackupTests, GivingUpTests, DirectoryTests (etcd's etcdctl checks the hash, its etcdutl reads the file)

package import BoltFile
package import Bytes
internal import EtcdAPI
internal import EventLoop
package import Files
internal import GRPC
internal import HTTP
internal import Identifiers
internal import Member
internal import MemberStorage
internal import Membership
internal import Protobuf
internal import StorageThreads
internal import TLS
internal import Work

/// Reads the backup in pieces, on any thread. The version must stay pinned until the last piece has been read.
package struct DatabaseCopy: Sendable {
    private var stream: CopyStream
    /// Keeps the file mapped, even if the server replaces its database during the backup.
    private let mapping: MappedFile

    /// `version` must be pinned in the file that `mapping` maps.
    package init(of version: FrozenVersion, in mapping: MappedFile) {
        stream = CopyStream(version)
        self.mapping = mapping
    }

    /// The size of the whole backup.
    package var byteCount: Int { stream.byteCount }

    /// Returns the next bytes, up to `limit`, or an empty slice at the end. May block on disk I/O.
    package mutating func read(upTo limit: Int) -> ByteSlice {
        var bytes = ByteBuffer(capacity: limit)
        while bytes.count < limit, let piece = stream.next(upTo: limit - bytes.count) { bytes.append(piece) }
        return bytes.slice()
    }
}

/// A call to the Maintenance service's Snapshot method, which is what `etcdctl snapshot save` uses.
final class SnapshotCall: GRPCCallHandler {
    /// The maximum payload of one message, the same as in etcd.
    private static let pieceBytes = threshold(32 << 10, atLeast: 1000)
    /// The size of a chunk, which is what a pool thread copies at a time.
    private static let chunkBytes = 8 * pieceBytes
    /// How long the client has to read each chunk.
    private static let stallNanoseconds: UInt64 = 60_000_000_000

    private unowned let server: EtcdServer
    private var call: GRPCServerCall?
    /// The database version we're sending, for as long as it's pinned.
    private var version: FrozenVersion?
    private var copy: DatabaseCopy?
    private var checksum: RunningDigestBox? = RunningDigestBox()
    /// The bytes left to send, not counting the hash.
    private var remaining = 0
    /// The storage version we report to the client. Empty for an etcd 3.5 database.
    private var storageVersion = ""
    /// Whether a chunk is being read, or is on its way back from the pool thread.
    private var isLoading = false
    /// When streaming started, in monotonic nanoseconds.
    private var startedAt: UInt64 = 0
    /// Fails the call if the client stops reading. It's armed while we wait for a chunk to drain.
    private let stallTimeout = Deadline()

    init(of server: EtcdServer) {
        self.server = server
        stallTimeout.action = { [weak self] in self?.call?.finish(APIError.timeout.status) }
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        self.call = call
        server.handlers.snapshots[ObjectIdentifier(call)] = self

        // Ask the member to pin a version, after which we continue in `begin`. We reserve memory for two chunks, since
        // each one is also copied into the send buffer.
        server.receive(.snapshot, call, message, reserving: 2 * Self.chunkBytes)
    }

    /// Starts streaming the version that the member has pinned for request `id`. If the call has ended in the meantime,
    /// unpins it instead.
    static func begin(_ id: RequestID, _ version: FrozenVersion, on server: EtcdServer) {
        guard let call = server.calls.take(id),
            let handler = server.handlers.snapshots.removeValue(forKey: ObjectIdentifier(call))
        else { return server.member.unpin(version) }
        handler.begin(version)
    }

    private func begin(_ version: FrozenVersion) {
        startedAt = EventLoop.preciseNow
        self.version = version
        if let cluster = server.member.versions.cluster, Release(cluster).has(.storageVersion) {
            storageVersion = cluster.description
        }
        let copy = DatabaseCopy(of: version, in: server.disks.database.mapping)
        remaining = copy.byteCount
        self.copy = copy
        server.log.info("sending database snapshot to client") { $0.number("total-bytes", remaining) }
        load()
    }

    /// Reads the next chunk on a pool thread, then sends it.
    private func load() {
        guard !isLoading, let copy else { return }
        isLoading = true

        // From here on we're waiting for our own disk, which shouldn't count against the client.
        server.loop.deadlines.cancel(stallTimeout)
        server.loop.offload {
            var copy = copy
            let bytes = copy.read(upTo: Self.chunkBytes)
            return (advancedCopy: copy, bytes: bytes)
        } then: { [self] loaded in
            server.loop.admit(for: self) { [self] in
                // Hashing and copying happen on the event loop, so they count against its budget for this turn (one
                // loop iteration), at one work unit per KiB. That keeps backups from starving other requests.
                server.loop.count(work: Self.chunkBytes / 1024)
                isLoading = false
                self.copy = loaded.advancedCopy
                send(loaded.bytes)
            }
        }
    }

    /// Sends a chunk as a series of messages. After the last chunk, sends the hash and ends the call.
    private func send(_ bytes: ByteSlice) {
        // The client may have disconnected in the meantime.
        guard let call, !call.isEnded else { return unpinVersion() }

        // If the file was truncated while we were reading it, these bytes must not reach the client (EtcdServer-E2).
        // Calling `prepareForInput` makes the server check for that at the end of this turn, and exit if so.
        server.prepareForInput()
        var rest = bytes
        while !rest.isEmpty {
            let piece = rest.prefix(min(rest.count, Self.pieceBytes))
            rest = rest.dropFirst(piece.count)
            remaining -= piece.count
            checksum?.update(piece.view)
            call.send(SnapshotResponse(remainingBytes: UInt64(remaining), blob: piece, version: storageVersion))
        }

        // If there's more, wait for the client to read this chunk (`callDrained`), but only for a minute. Pinned pages
        // can't be reused, so the database file would keep growing while a stalled client held on to them.
        guard remaining == 0 else { return server.loop.deadlines.arm(stallTimeout, after: Self.stallNanoseconds) }

        // Finish with the hash of everything we sent, so a truncated or corrupt backup can be detected before it's
        // restored.
        if let checksum { call.send(SnapshotResponse(blob: checksum.finish(), version: storageVersion)) }
        checksum = nil
        server.log.info("sent database snapshot to client") { $0.number("total-bytes", copy?.byteCount ?? 0) }
        call.finish(.ok)
    }

    func callDrained(_ call: GRPCServerCall) {
        // The client is ready for the next chunk. If other clients are waiting for memory, let them have our
        // reservation first, rather than make them wait for the whole backup.
        if remaining > 0, !isLoading { call.exchange.yieldReservation { [self] in load() } }
    }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        server.handlers.snapshots[ObjectIdentifier(call)] = nil
        server.forget(call)
        server.loop.deadlines?.cancel(stallTimeout)
        self.call = nil

        // We can't unpin while a pool thread is reading, or the pages could be reused underneath it. In that case
        // `send` unpins the version when the chunk comes back.
        if !isLoading { unpinVersion() }
    }

    private func unpinVersion() {
        guard let version else { return }
        self.version = nil
        copy = nil
        server.metrics.databaseCopies.add(EventLoop.preciseNow &- startedAt)
        server.prepareForInput()
        server.member.unpin(version)
    }
}

/// The running SHA-256 hash of one backup.
private final class RunningDigestBox {
    private var digest: RunningDigest? = RunningDigest(.sha256)

    func update(_ bytes: ByteView) { digest?.update(bytes) }

    func finish() -> ByteSlice {
        guard let digest = digest.take() else { preconditionFailure("`finish` was called twice") }
        return digest.finish()
    }
}
