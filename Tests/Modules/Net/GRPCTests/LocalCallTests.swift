// LocalCallTests.swift: a call within the process receives the same responses as a gRPC client.

internal import Bytes
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import RawClient
internal import Testing

/// An HTTP service that calls the gRPC method named in the URL's query, and returns the message sizes and the status.
private final class Page: HTTPService {
    unowned let grpc: GRPCServer
    var ended = 0

    init(_ grpc: GRPCServer) { self.grpc = grpc }

    func serve(_ exchange: HTTPExchange) {
        var text = ""
        let call = LocalCall(exchange.query.lossyText, of: grpc, for: exchange) { message in
            text += "[\(message.count)]"
        } ended: { [self] status in
            ended += 1
            exchange.respond(200, text: "\(text) \(status.code.name) \(status.message);")
        }
        call.send("hello")
        call.finishSending()
    }
}

@Suite struct LocalCallTests {
    @Test(
        "an in-process call delivers replies, errors and streamed messages to its HTTP handler",
        arguments: [
            ("/t.T/Echo", "[5] OK ;"), ("/t.T/Fail", " NotFound hello;"),
            ("/x.Y/Z", " Unimplemented unknown service x.Y;"),
            ("/t.T/Parts", "[0][300000][7] Aborted enough;"),
        ])
    func deliversResponsesAndStatus(path: String, expected: String) throws {
        let test = try TestServer()
        let page = Page(test.grpc)
        test.grpc.fallback = page
        test.grpc.unary("/t.T/Parts") { call, _ in
            let part = ByteSlice([UInt8](repeating: 1, count: 100_000))
            call.send { _ in }
            _ = call.beginMessage(ofBytes: 300_000)
            for _ in 0..<3 { call.sendPart(part.view) }
            call.send { $0.append(zeros: 7) }
            call.finish(GRPCStatus(.aborted, "enough"))
        }
        let client = RawClient(to: test.address, on: test.loop)
        client.send("GET /page?\(path) HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(test.loop.run { client.text.hasSuffix(";") })
        #expect(client.text.hasSuffix("\r\n\r\n\(expected)"), "\(client.text)")
        #expect(page.ended == 1)
        // The counters contain the status that the handler has set, and not `cancelled`.
        if path == "/t.T/Echo" { #expect(test.grpc.method(path)?.succeeded == 1) }
        if path == "/t.T/Fail" { #expect(test.grpc.method(path)?.failed == [.notFound: 1]) }
    }
}
