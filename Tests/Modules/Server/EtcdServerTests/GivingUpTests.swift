// GivingUpTests.swift: a client that disconnects mid-call leaks nothing in the server, and one that stays connected
// doesn't delay shutdown.

import Bytes
import EtcdAPI
import EventLoop
import Foundation
import GRPC
import HTTP2Session
import Identifiers
import Protobuf
import RawClient
import ServerProcess
import TestSupport
import Testing

/// A client in this process. Unlike etcdctl, it can stop in the middle of a call.
final class Client {
    /// The ways in which a client can abandon a call.
    enum CancellationKind: CaseIterable { case cancel, deadline, disconnect }

    /// Records that the response headers arrived or the call ended, and ignores all messages.
    private final class Reader: GRPCClientHandler {
        var hasHead = false
        var hasEnded = false
        func call(_ call: GRPCClientCall, receivedHead metadata: HeaderList) { hasHead = true }
        func call(_ call: GRPCClientCall, received message: ByteView) {}
        func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) { hasEnded = true }
    }

    private let loop = EventLoop()
    private let channel: GRPCChannel

    init(_ server: ServerProcess) throws {
        channel = GRPCChannel(to: [try #require(Endpoint("127.0.0.1:\(server.ports.client)"))], on: loop)
    }

    deinit { loop.close() }

    /// Makes a unary call, such as "KV/Put", and waits for the reply.
    func ask<Reply: WireMessage>(_ path: String, _ request: some WireMessage) throws -> Reply {
        var result: Result<Reply, GRPCStatus>?
        channel.unary("/etcdserverpb.\(path)", request) { result = $0 }
        #expect(loop.run(forAtMost: 60) { result != nil })
        return try #require(result).get()
    }

    /// Calls a method with an empty request and a half-second timeout, and returns its status.
    func status(of path: String) -> GRPCStatus {
        var status: GRPCStatus?
        channel.unary(path, timeout: 500_000_000) { _ in
        } done: { result, _ in
            if case .failure(let failure) = result { status = failure } else { status = .ok }
        }
        #expect(loop.run { status != nil })
        return status ?? GRPCStatus(.unknown)
    }

    /// Begins a call whose reply is larger than the flow-control window, and leaves before the rest is sent.
    func begin(_ path: String, _ request: some WireMessage, thenLeaveBy cancellation: CancellationKind) throws {
        let reader = Reader()
        let call = channel.call(
            "/etcdserverpb.\(path)", timeout: cancellation == .deadline ? 200_000_000 : nil, handler: reader)
        call.holdsMessages = true
        call.send(request)
        call.finishSending()
        #expect(loop.run { reader.hasHead || reader.hasEnded })
        switch cancellation {
        case .cancel:
            call.cancel()
            // The reset is sent before this request.
            let _: StatusResponse = try ask("Maintenance/Status", StatusRequest())
        case .deadline: #expect(loop.run { reader.hasEnded })
        case .disconnect: channel.close()
        }
    }

    /// Begins a stream and leaves it open.
    func hold(_ path: String, _ request: some WireMessage) {
        let reader = Reader()
        channel.call(path, handler: reader).send(request)
        #expect(loop.run { reader.hasHead })
    }

    /// Writes 4 MB of values and removes all older ones. Returns the size of the database file.
    func rewrite() throws -> Int64 {
        let value = ByteSlice([UInt8](repeating: 7, count: 100_000))
        var revision = Revision.zero
        for number in 0..<40 {
            let reply: PutResponse = try ask("KV/Put", PutRequest(key: ByteSlice(utf8: "key\(number)"), value: value))
            revision = reply.header?.revision ?? revision
        }
        let _: CompactionResponse = try ask("KV/Compact", CompactionRequest(revision: revision, physical: true))
        let status: StatusResponse = try ask("Maintenance/Status", StatusRequest())
        return status.dbSize
    }
}

extension Processes {
    @Suite("Abandoned calls", .needsOtherPrograms)
    struct GivingUpTests {
        @Test("an abandoned backup releases its database pages for reuse")
        func abandonedBackupReleasesPages() throws {
            let server = try ServerProcess(Program.ours)
            let client = try Client(server)
            _ = try client.rewrite()
            for cancellation in Client.CancellationKind.allCases {
                try Client(server).begin("Maintenance/Snapshot", SnapshotRequest(), thenLeaveBy: cancellation)
            }
            #expect(server.log.contains("sending database snapshot to client"))
            #expect(!server.log.contains("sent database snapshot to client"))

            // If a backup still pinned its pages, the file would grow with every rewrite instead of leveling off.
            var sizes: [Int64] = []
            for _ in 0..<12 { sizes.append(try client.rewrite()) }
            #expect(sizes[11] < 2 * sizes[2], "\(sizes)")
        }

        @Test("shutdown doesn't wait for clients to close their streams")
        func shutdownIgnoresOpenStreams() throws {
            let server = try ServerProcess(Program.ours)
            let client = try Client(server)
            let lease: LeaseGrantResponse = try client.ask("Lease/LeaseGrant", LeaseGrantRequest(ttl: 60))
            client.hold("/etcdserverpb.Lease/LeaseKeepAlive", LeaseKeepAliveRequest(id: lease.id))
            client.hold("/grpc.health.v1.Health/Watch", HealthCheckRequest())
            let begin = ContinuousClock.now
            #expect(server.stop().status == SIGTERM)
            // Waiting for the clients would have taken the whole shutdown timeout of 7 seconds.
            #expect(begin.duration(to: .now) < .seconds(6))
        }

        @Test("an abandoned range response doesn't leak memory")
        func abandonedRangeFreesMemory() throws {
            let server = try ServerProcess(Program.ours)
            _ = try Client(server).rewrite()
            var kilobytes: [Int] = []
            for _ in 0..<21 {
                for cancellation in Client.CancellationKind.allCases {
                    try Client(server).begin(
                        "KV/Range", RangeRequest(key: "key", rangeEnd: "kez"), thenLeaveBy: cancellation)
                }
                kilobytes.append(try server.anonymousKilobytes())
            }
            // Each reply is 4 MB, so a leak in just one kind of cancellation would add 80 MB over 20 rounds.
            #expect(kilobytes[20] < kilobytes[0] + 40_000, "\(kilobytes)")
        }
    }
}
