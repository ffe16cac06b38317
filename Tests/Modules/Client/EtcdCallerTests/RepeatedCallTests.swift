// RepeatedCallTests.swift: which failed calls the client retries, tested against a server with scripted failures.

import Bytes
import EtcdAPI
import EtcdCaller
import EventLoop
import GRPC
import HTTP
import Testing

/// A server whose first replies to each call are errors.
private final class FailingServer {
    let loop = EventLoop()
    private let grpc = GRPCServer()
    private let server: HTTPServer
    let client: EtcdCaller
    /// How many requests of each kind have arrived, including retries.
    private(set) var puts = 0
    private(set) var ranges = 0

    init(failing status: GRPCStatus, times: Int) throws {
        server = HTTPServer(on: loop, limits: HTTPLimits(), service: grpc)
        let address = try server.listen(at: Endpoint("127.0.0.1:0")!.resolve()[0])
        client = try EtcdCaller(ClientSettings(endpoints: ["\(address)"]), on: loop)
        grpc.unary(PutRequest.path) { [unowned self] call, _ in
            puts += 1
            if puts > times { call.reply(PutResponse()) } else { call.finish(status) }
        }
        grpc.unary(RangeRequest.path) { [unowned self] call, _ in
            ranges += 1
            if ranges > times { call.reply(RangeResponse()) } else { call.finish(status) }
        }
    }

    deinit {
        client.close()
        loop.close()
    }
}

@Suite struct RepeatedCallTests {
    @Test(
        "reads are retried after transient errors, but writes only if they certainly had no effect",
        arguments: [
            (APIError.timeout, 1, 3), (.stopped, 1, 3), (.leaderChanged, 1, 3), (.noLeader, 3, 3),
            (.notSupportedForLearner, 3, 3), (.authOldRevision, 3, 3), (.emptyKey, 1, 1), (.compacted, 1, 1),
        ])
    func retriesOnlyWhenSafe(error: APIError, puts: Int, ranges: Int) throws {
        // `puts` and `ranges` are the expected numbers of attempts. The server fails twice, so a call that's retried
        // succeeds on attempt 3, and one that isn't stops at 1.
        let status = GRPCStatus(GRPCCode(rawValue: error.code.rawValue)!, error.text)
        let server = try FailingServer(failing: status, times: 2)
        let put = Result { try server.client.call(PutRequest(key: "a")) }
        let range = Result { try server.client.call(RangeRequest(key: "a")) }
        #expect(server.puts == puts && server.ranges == ranges)
        #expect((try? put.get()) != nil || put.error == status)
        #expect((puts == 3) == (put.error == nil) && (ranges == 3) == (range.error == nil))
    }

    @Test("a call is retried when an etcd 3.6 learner rejects it with FailedPrecondition")
    func retriesAfterNewerLearnerRejection() throws {
        let status = GRPCStatus(.failedPrecondition, APIError.notSupportedForLearner.text)
        let server = try FailingServer(failing: status, times: 2)
        try server.client.call(PutRequest(key: "a"))
        #expect(server.puts == 3)
    }

    @Test("retries stop at the timeout and report the last error")
    func retriesTimeOut() throws {
        let status = GRPCStatus(.unavailable, APIError.noLeader.text)
        let server = try FailingServer(failing: status, times: .max)
        let startTime = EventLoop.preciseNow
        #expect(throws: status) { try server.client.call(RangeRequest(key: "a"), timeout: 400_000_000) }
        #expect(EventLoop.preciseNow - startTime < 1_000_000_000)
        // The client retried, but paused between attempts.
        #expect(server.ranges > 2 && server.ranges < 10)
    }

    @Test(
        "invalid endpoints are rejected with an explanation",
        arguments: [
            ([], "there is no endpoint"), (["localhost"], "localhost: this is not a host and a port"),
            (["ftp://a:1"], "must be http or https"), (["http://a:1", "https://b:1"], "some endpoints use TLS"),
        ])
    func rejectsInvalidEndpoints(endpoints: [String], error: String) {
        #expect { try EtcdCaller(ClientSettings(endpoints: endpoints)) } throws: { "\($0)".contains(error) }
    }
}

extension Result where Failure == any Error {
    fileprivate var error: GRPCStatus? { if case .failure(let error) = self { error as? GRPCStatus } else { nil } }
}
