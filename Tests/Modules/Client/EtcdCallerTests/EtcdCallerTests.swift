// EtcdCallerTests.swift: the client against real servers: failover, restarts, TLS and authentication.

import Bytes
import EtcdAPI
import EtcdCaller
import EventLoop
import Foundation
import GRPC
import Identifiers
import RawClient
import TLS
import TestSupport
import Testing

extension RealProcesses {
    @Suite("Calls and watches", .needsOtherPrograms)
    struct EtcdCallerTests {
        @Test("`call` sends any request type, and either blocks or invokes a callback")
        func blockingAndCallbackCalls() throws {
            let cluster = try Cluster()
            let client = try cluster.client()
            defer { client.close() }
            try client.call(PutRequest(key: "color", value: "blue"))
            #expect(try client.call(RangeRequest(key: "color")).kvs.first?.value == "blue")
            var callbackResult: Result<DeleteRangeResponse, GRPCStatus>?
            client.call(DeleteRangeRequest(key: "color")) { callbackResult = $0 }
            #expect(client.loop.run { callbackResult != nil })
            #expect(try callbackResult?.get().deleted == 1)

            let members = try client.call(MemberListRequest()).members
            #expect(members.map(\.name) == ["m0"])
            #expect(try client.only(cluster.endpoints[0]).call(StatusRequest()).leader == members[0].id)
            #expect(throws: GRPCStatus(.invalidArgument, APIError.emptyKey.text)) { try client.call(PutRequest()) }
        }

        @Test("calls fail over when a member dies, and the error names an endpoint once all are down")
        func failsOverBetweenEndpoints() throws {
            let cluster = try Cluster(3)
            let client = try cluster.client()
            defer { client.close() }
            try client.call(PutRequest(key: "before", value: "1"))
            let leader = try client.call(StatusRequest()).leader
            // The list is sorted by ID, so take the follower's number from its name. Kill it partway through the calls.
            let followerNames = try client.call(MemberListRequest()).members.filter { $0.id != leader }.map(\.name)
            let follower = try #require(followerNames.first.flatMap { Int($0.dropFirst()) })
            for number in 0..<30 {
                if number == 10 { cluster.kill(follower) }
                try client.call(PutRequest(key: ByteSlice(utf8: "key\(number)"), value: "1"))
                #expect(try client.call(RangeRequest(key: ByteSlice(utf8: "key\(number)"))).count == 1)
            }
            let followerClient = try client.only(cluster.endpoints[follower])
            let startTime = EventLoop.preciseNow
            #expect { try followerClient.call(StatusRequest()) } throws: { "\($0)".contains("connection refused") }
            #expect(EventLoop.preciseNow - startTime < 2_000_000_000, "a call to a single member must not wait for it")

            // Bring the follower back and kill the leader. Reads continue after the election.
            try cluster.start(follower)
            _ = try client.wait { done in client.watch(WatchCreateRequest(key: "x")) { done($0) } }.get()
            cluster.kill(try #require((0..<3).first { !followerNames.contains("m\($0)") }))
            #expect(try client.call(RangeRequest(key: "before")).count == 1)

            // With every member down, the call times out.
            for number in 0..<3 { cluster.kill(number) }
            #expect {
                try client.call(RangeRequest(key: "before"), timeout: 300_000_000)
            } throws: {
                "\($0)".contains("context deadline exceeded") && "\($0)".contains("127.0.0.1")
            }
        }

        @Test(
            "a watch continues after a restart, without missing or repeating an event",
            arguments: [(Cluster.ours, SIGKILL), (Cluster.ours, SIGTERM), (Cluster.real, SIGKILL)])
        func watchResumesAfterRestart(program: String, signal: Int32) throws {
            let cluster = try Cluster(of: program)
            let watchClient = try cluster.client()
            let writeClient = try cluster.client()
            defer {
                watchClient.close()
                writeClient.close()
            }
            var values: [String] = []
            var created: Int = 0
            var failure: GRPCStatus? = nil
            watchClient.watch(WatchCreateRequest(key: "key")) { result in
                switch result {
                case .success(let response):
                    if response.created { created += 1 }
                    values += response.events.compactMap { $0.kv?.value.utf8Text }
                case .failure(let status): failure = status
                }
            }
            #expect(watchClient.loop.run { created == 1 })
            // The watching client's loop doesn't run during the writes, so it has to catch up after each restart. It
            // has seen no events before the first restart, and three before the second.
            for round in 0..<2 {
                try cluster.restart(0, by: signal)
                for number in 0..<3 {
                    try writeClient.call(PutRequest(key: "key", value: ByteSlice(utf8: "\(round).\(number)")))
                }
                #expect(watchClient.loop.run { values.count == 3 * (round + 1) })
            }
            #expect(values == (0..<2).flatMap { round in (0..<3).map { "\(round).\($0)" } })
            // The watch was created once at the start and once after each restart.
            #expect(created == 3 && failure == nil)

            // A compaction deletes events that the client has not received.
            try cluster.restart(0, by: signal)
            var revision = Revision.zero
            for _ in 0..<3 { revision = try writeClient.call(PutRequest(key: "key")).header?.revision ?? .zero }
            try writeClient.call(CompactionRequest(revision: revision))
            #expect(watchClient.loop.run { failure != nil })
            #expect(failure?.apiError == .compacted)
            #expect(values.count == 6)
        }

        @Test("the client connects with mutual TLS, and rejects a server it doesn't trust")
        func connectsWithMutualTLS() throws {
            let directory = try TemporaryDirectory()
            let certificate = directory.path + "/cert.pem"
            let key = directory.path + "/key.pem"
            try SelfSigned.write(
                certificate: certificate, key: key, hosts: ["127.0.0.1"], now: Int(EventLoop.calendarSeconds))
            let cluster = try Cluster(
                tls: ["--cert-file", certificate, "--key-file", key, "--trusted-ca-file", certificate])
            let clientFiles = TLSFiles(certificate: certificate, key: key)
            for skipsVerification in [false, true] {
                let client = try cluster.client {
                    $0.tls = clientFiles
                    if !skipsVerification { $0.tls.trustedCA = certificate }
                    $0.skipsVerification = skipsVerification
                }
                defer { client.close() }
                try client.call(PutRequest(key: "a"))
            }
            let clientWithoutCA = try cluster.client { $0.tls = clientFiles }
            defer { clientWithoutCA.close() }
            #expect {
                try clientWithoutCA.call(PutRequest(key: "a"), timeout: 500_000_000)
            } throws: {
                "\($0)".contains("certificate")
            }
        }

        @Test("the client authenticates with Go etcd, and logs in again when a restart invalidates its token")
        func logsInAgainAfterRestart() throws {
            let cluster = try Cluster(of: Cluster.real)
            let anonymous = try cluster.client()
            defer { anonymous.close() }
            try anonymous.call(AuthUserAddRequest(name: "root", password: "secret"))
            try anonymous.call(AuthUserGrantRoleRequest(user: "root", role: "root"))
            let root = try cluster.client { $0.user = ("root", "secret") }
            defer { root.close() }
            // Credentials are harmless while authentication is still disabled.
            try root.call(PutRequest(key: "a"))
            try anonymous.call(AuthEnableRequest())
            for _ in 0..<2 {
                try root.call(PutRequest(key: "a"))
                #expect(throws: GRPCStatus(.invalidArgument, APIError.userEmpty.text)) {
                    try anonymous.call(PutRequest(key: "a"))
                }
                try cluster.restart(0)
            }
            let wrongPassword = try cluster.client { $0.user = ("root", "guess") }
            defer { wrongPassword.close() }
            #expect(throws: GRPCStatus(.invalidArgument, APIError.authenticationFailed.text)) {
                try wrongPassword.call(PutRequest(key: "a"))
            }
        }
    }
}
