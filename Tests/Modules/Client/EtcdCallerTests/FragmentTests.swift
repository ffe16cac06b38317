// FragmentTests.swift: a watch whose stream breaks between two fragments of a response.

import Bytes
import EtcdAPI
import EtcdCaller
import EventLoop
import GRPC
import HTTP
import Identifiers
import Protobuf
import RawClient
import Testing

/// Sends the events for a, b and c at revision 5, one per fragment. The first stream fails before c.
private final class FragmentingService: GRPCCallHandler {
    /// The start revision of each stream.
    private(set) var startRevisions: [Revision] = []

    func call(_ call: GRPCServerCall, received message: ByteView) {
        let request = try? WatchRequest(decoding: ByteSlice(copying: message))
        guard case .createRequest(let create)? = request?.requestUnion else { return }
        startRevisions.append(create.startRevision)
        call.send(WatchResponse(created: true))
        for key in ["a", "b", "c"] {
            if key == "c", startRevisions.count == 1 {
                return call.finish(GRPCStatus(.unavailable, APIError.noLeader.text))
            }
            let event = Event(kv: KeyValue(key: ByteSlice(utf8: key), modRevision: 5))
            call.send(WatchResponse(fragment: key != "c", events: [event]))
        }
    }
}

@Suite struct FragmentTests {
    @Test("if a stream breaks between fragments, the watch resumes and delivers the whole revision once")
    func resumesInterruptedFragments() throws {
        let loop = EventLoop()
        let grpc = GRPCServer()
        let service = FragmentingService()
        grpc.stream("/etcdserverpb.Watch/Watch") { _ in service }
        let server = HTTPServer(on: loop, limits: HTTPLimits(), service: grpc)
        let address = try server.listen(at: Endpoint("127.0.0.1:0")!.resolve()[0])
        let client = try EtcdCaller(ClientSettings(endpoints: ["\(address)"]), on: loop)
        defer {
            client.close()
            server.closeAll()
            loop.close()
        }
        var reports: [String] = []
        let watcher = client.watch(WatchCreateRequest(key: "a", rangeEnd: "d", startRevision: 3, fragment: true)) {
            guard case .success(let response) = $0 else { return reports.append("\($0)") }
            reports.append(response.events.compactMap { $0.kv?.key.lossyText }.joined())
        }
        #expect(loop.run(forAtMost: 60) { reports.count >= 3 })
        // The empty reports are the two streams' "created" responses.
        #expect(reports == ["", "", "abc"])
        #expect(service.startRevisions == [3, 3] && watcher.next == 6)
    }
}
