// SnapshotTests.swift: sending snapshots between members, including transfers that fail partway.

import Bytes
import EventLoop
import Foundation
import GzipCoding
import HTTP
import Identifiers
import Peers
import Protobuf
import RaftMessages
import RawClient
import Testing
import Trace

/// A fake database that generates each part on demand. No two parts are the same.
private final class Source: SnapshotSource {
    static let partBytes = 256 * 1024
    private let loop: EventLoop
    private let parts: Int
    /// After this number of parts, reading fails.
    private let failsAfter: Int
    private(set) var partsRead = 0

    init(parts: Int, failsAfter: Int = .max, on loop: EventLoop) {
        self.loop = loop
        self.parts = parts
        self.failsAfter = failsAfter
    }

    private static let randomBytes: ByteSlice = {
        var random = SystemRandomNumberGenerator()
        return ByteSlice((0..<partBytes).map { _ in UInt8.random(in: 0...255, using: &random) })
    }()

    /// The random bytes, rotated by a multiple of 997 (an arbitrary prime) so that each part is different.
    static func part(_ number: Int) -> ByteSlice {
        var bytes = ByteBuffer(capacity: partBytes)
        bytes.append(randomBytes.dropFirst(number * 997 % partBytes))
        bytes.append(randomBytes.prefix(number * 997 % partBytes))
        return bytes.slice()
    }

    func readNext(_ done: @escaping (ByteSlice?) -> Void) {
        guard partsRead < failsAfter else { return done(nil) }
        guard partsRead < parts else { return done(ByteSlice()) }
        let number = partsRead
        partsRead += 1
        loop.offload {
            Self.part(number)
        } then: {
            done($0)
        }
    }
}

/// Checks the received bytes against `Source` without storing them.
private final class Sink: SnapshotSink {
    private let loop: EventLoop
    /// The number of bytes received.
    private(set) var count = 0
    private(set) var largestPart = 0
    private(set) var matchesSource = true
    private(set) var isFinished = false
    private(set) var isAbandoned = false
    private(set) var isBusy = false
    /// The source's part that incoming bytes are currently compared with.
    private var expected = ByteSlice()
    /// While true, a write doesn't complete. Clearing it completes the stalled write.
    var isStalled = false { didSet { if !isStalled, let stalledWrite { stalledWrite(nil) } } }
    /// The error that writes fail with, if any.
    var failure: String?
    private var stalledWrite: ((String?) -> Void)?

    init(on loop: EventLoop) { self.loop = loop }

    func write(_ part: ByteSlice, done: @escaping (String?) -> Void) {
        #expect(!isBusy && !isFinished && !isAbandoned && !part.isEmpty, "Peers-S1")
        isBusy = true
        largestPart = max(largestPart, part.count)
        compare(part)
        let complete: (String?) -> Void = { [self] in
            isBusy = false
            stalledWrite = nil
            done($0)
        }
        if isStalled {
            stalledWrite = complete
        } else {
            loop.offload {
            } then: { [self] in
                complete(failure)
            }
        }
    }

    /// Checks the next bytes against the source. They can straddle the boundaries between its parts.
    private func compare(_ part: ByteSlice) {
        var rest = part
        while !rest.isEmpty {
            let offset = count % Source.partBytes
            if offset == 0 { expected = Source.part(count / Source.partBytes) }
            let length = min(rest.count, expected.count - offset)
            matchesSource = matchesSource && rest.prefix(length) == expected[offset..<(offset + length)]
            rest = rest.dropFirst(length)
            count += length
        }
    }

    func finish(done: @escaping (String?) -> Void) {
        #expect(!isBusy && !isFinished && !isAbandoned, "Peers-S1")
        isBusy = true
        loop.offload {
        } then: { [self] in
            isBusy = false
            isFinished = true
            done(nil)
        }
    }

    func abandon() {
        #expect(!isBusy && !isFinished && !isAbandoned, "Peers-S1")
        isAbandoned = true
    }
}

@Suite("Snapshots")
struct SnapshotTests {
    private func message(from: MemberID = 1, to: MemberID = 2) -> Message {
        let state = ConfState(voters: [1, 2])
        let metadata = SnapshotMetadata(confState: state, index: 700, term: 3)
        return Message(type: .snap, to: to, from: from, term: 4, snapshot: Snapshot(data: "{}", metadata: metadata))
    }

    @Test("a 50 MB snapshot arrives intact, with only a small part of it in memory at a time")
    func streamsLargeSnapshot() throws {
        let cluster = try Cluster(2)
        let source = Source(parts: 200, on: cluster.loop)
        let sink = Sink(on: cluster.loop)
        cluster[2].sink = sink
        sink.isStalled = true
        let name = cluster[1].peers.sendSnapshot(message(), from: source)
        #expect(name != nil)
        #expect(cluster.loop.run { sink.isBusy })
        // The receiver stores nothing, so the sender soon stops reading. The rest is in the buffers of the kernel.
        #expect(
            !cluster.loop.run(forAtMost: 1) { source.partsRead > 60 }, "many parts were read although none was stored")
        sink.isStalled = false
        #expect(
            cluster.loop.run(forAtMost: 60) { cluster[1].reports.contains(.snapshotSent(to: 2, isDelivered: true)) })
        #expect(sink.isFinished && sink.matchesSource && sink.count == 200 * Source.partBytes)
        #expect(sink.largestPart <= 192 * 1024)
        #expect(cluster[2].received.map(\.message) == [message()])
        #expect(cluster[2].received.first?.name == name)
        #expect(cluster[1].peers.openStreamCount == 4, "other messages are not affected")
    }

    @Test("the receiver discards a snapshot if the sender can't read it or aborts the transfer")
    func discardsAbortedTransfer() throws {
        let cluster = try Cluster(2)
        let sink = Sink(on: cluster.loop)
        cluster[2].sink = sink
        cluster[1].peers.sendSnapshot(message(), from: Source(parts: 20, failsAfter: 10, on: cluster.loop))
        #expect(cluster.loop.run { cluster[1].reports.contains(.snapshotSent(to: 2, isDelivered: false)) })
        #expect(!cluster[1].reports.contains(.unreachable(2)), "no append was lost")
        #expect(cluster[1].hasLogged("the database cannot be read"))
        #expect(cluster.loop.run { sink.isAbandoned })
        #expect(sink.count > 0 && !sink.isFinished && cluster[2].received.isEmpty)

        // The sender removes the receiver from its peers, which aborts the transfer in the middle of a write.
        let second = Sink(on: cluster.loop)
        cluster[2].sink = second
        second.isStalled = true
        cluster[1].peers.sendSnapshot(message(), from: Source(parts: 20, on: cluster.loop))
        #expect(cluster.loop.run { second.isBusy })
        cluster[1].reports = []
        cluster[1].peers.remove(2)
        #expect(cluster.loop.run { cluster[1].reports.contains(.snapshotSent(to: 2, isDelivered: false)) })
        #expect(!cluster.loop.run(forAtMost: 0.2) { second.isAbandoned }, "a write is still in progress")
        second.isStalled = false
        #expect(cluster.loop.run { second.isAbandoned })
        #expect(cluster[2].received.isEmpty)
    }

    @Test("a snapshot is rejected if its sender is removed during the transfer")
    func rejectsSnapshotFromRemovedSender() throws {
        let cluster = try Cluster(2)
        let sink = Sink(on: cluster.loop)
        cluster[2].sink = sink
        sink.isStalled = true
        cluster[1].peers.sendSnapshot(message(), from: Source(parts: 2, on: cluster.loop))
        #expect(cluster.loop.run { sink.isBusy })
        cluster[2].peers.remove(1)
        sink.isStalled = false
        #expect(cluster.loop.run { cluster[1].reports.contains(.snapshotSent(to: 2, isDelivered: false)) })
        #expect(cluster[2].received.isEmpty)
    }

    @Test(
        "a snapshot is discarded if it's shorter than announced or lacks its last chunk",
        arguments: [true, false])
    func discardsTruncatedSnapshot(hasLength: Bool) throws {
        let cluster = try Cluster(1)
        let sink = Sink(on: cluster.loop)
        cluster[1].sink = sink
        let image = Source.part(0)
        let bytes = message(from: 5, to: 1).encoded()
        var body = ByteBuffer()
        body.append(bigEndian: UInt64(bytes.count))
        body.append(bytes)
        body.append(image)
        let framing = hasLength ? ("Content-Length", "\(body.count + 1)") : ("Transfer-Encoding", "chunked")
        let client = RawClient(to: try Endpoint("127.0.0.1:\(cluster[1].port)")!.resolve()[0], on: cluster.loop)
        client.send(Request.head("POST /raft/snapshot", Request.fields(from: 5) + [framing]))
        if !hasLength { client.send(String(body.count, radix: 16) + "\r\n") }
        client.send(body.view.array + (hasLength ? [] : Array("\r\n".utf8)))
        #expect(cluster.loop.run { sink.count == image.count && !sink.isBusy })
        #expect(sink.matchesSource)
        client.close()
        #expect(cluster.loop.run { sink.isAbandoned })
        #expect(!sink.isFinished && cluster[1].received.isEmpty)
    }

    /// The image is tiny. With a large backlog, the receiver would stop reading and miss the close during the write.
    @Test(
        "if the sender disconnects during the last write, the snapshot is kept only if it's complete",
        arguments: [true, false])
    func disconnectDuringLastWrite(isComplete: Bool) throws {
        let cluster = try Cluster(1)
        let member = cluster[1]
        let sink = Sink(on: cluster.loop)
        member.sink = sink
        sink.isStalled = true
        let bytes = message(from: 5, to: 1).encoded()
        var body = ByteBuffer()
        body.append(bigEndian: UInt64(bytes.count))
        body.append(bytes)
        body.append(Source.part(0).prefix(100))
        let length = ("Content-Length", "\(body.count + (isComplete ? 0 : 1))")
        let client = RawClient(to: try Endpoint("127.0.0.1:\(member.port)")!.resolve()[0], on: cluster.loop)
        client.send(Request.head("POST /raft/snapshot", Request.fields(from: 5) + [length]))
        client.send(body.view.array)
        #expect(cluster.loop.run { sink.count == 100 })
        client.close()
        // After a complete request, the server treats EOF as a half-close, so we have to close its side too.
        if isComplete { member.server.closeAll() }
        #expect(cluster.loop.run { member.server.counters.open == 0 })
        #expect(sink.isBusy && !sink.isAbandoned)
        sink.isStalled = false
        #expect(cluster.loop.run { sink.isFinished || sink.isAbandoned })
        #expect(sink.isFinished == isComplete && member.received.count == (isComplete ? 1 : 0))
    }

    @Test("the sender is told if the receiver refuses a snapshot or fails to write it")
    func reportsRejectedSnapshot() throws {
        let cluster = try Cluster(2)
        let source = Source(parts: 100, on: cluster.loop)
        cluster[1].peers.sendSnapshot(message(), from: source)
        #expect(cluster.loop.run { cluster[1].reports.contains(.snapshotSent(to: 2, isDelivered: false)) })
        #expect(cluster[1].hasLogged("status 500: failed to save KV snapshot"))

        let sink = Sink(on: cluster.loop)
        sink.failure = "no space left on device"
        cluster[2].sink = sink
        cluster[1].reports = []
        cluster[1].peers.sendSnapshot(message(), from: Source(parts: 100, on: cluster.loop))
        // A second snapshot to the same peer is refused while the first is in flight.
        #expect(cluster[1].peers.sendSnapshot(message(), from: source) == nil)
        #expect(cluster.loop.run { cluster[1].reports.count { $0 == .snapshotSent(to: 2, isDelivered: false) } == 2 })
        #expect(cluster[1].hasLogged("no space left on device"))
        #expect(sink.isAbandoned && cluster[2].received.isEmpty)
        // A snapshot for an unknown member is refused too.
        #expect(cluster[1].peers.sendSnapshot(message(to: 77), from: source) == nil)
    }

    @Test("a snapshot recorded from a Go etcd leader is accepted")
    func receivesRecordedSnapshot() throws {
        var body = ByteBuffer()
        let compressed = try Golden.bytes(Golden.directory.appendingPathComponent("snapshot.gz"))
        try Gzip.decompress(compressed.view, into: &body, limit: 1 << 20)
        let cluster = try Cluster(1)
        let sink = Sink(on: cluster.loop)

        // The member IDs, and the size and metadata below, come from the recording.
        let member = try TestMember(0x3434_baf8_ae54_254f, on: cluster.loop)
        cluster.members.append(member)
        member.sink = sink
        let client = HTTPClient(to: Endpoint("127.0.0.1:\(member.port)")!, on: cluster.loop)
        var status = 0
        let fields = Request.fields(from: 0x5f2b_ba0f_b3a6_0a74)
        client.fetch("POST", "/raft/snapshot", fields: fields, body: body.slice()) { reply in
            if case .reply(let code, _, _) = reply { status = code } else { status = -1 }
        }
        #expect(cluster.loop.run { status != 0 })
        #expect(status == 204 && sink.isFinished && sink.count == 495_616)
        let metadata = member.received.first?.message.snapshot?.metadata
        #expect(metadata?.index == 5722 && metadata?.term == 3 && metadata?.confState.voters.count == 3)
    }
}
