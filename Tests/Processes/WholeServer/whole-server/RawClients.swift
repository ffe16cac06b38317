// RawClients.swift: clients that write bytes to a socket, and behave badly.
//
// Each connection combines what is sent with how the client behaves:
//
//     pages and gateway calls, pipelined        reads all responses, of which there must be one for each request
//     a stream of the gateway, a WebSocket      reads nothing for a while
//     gRPC, with calls that it resets           leaves after any byte
//     garbage, also for the peer port           corrupts some bytes
//     a flood on many connections
//
// READ NEXT  GreedyClients.swift

import Bytes
import EtcdAPI
import HTTP
import Protobuf
import SimulatedKernel

struct RawClient {
    let run: Run
    let server: Server

    /// Sends the server one random kind of traffic, often malformed.
    func misbehave() {
        let port = chance(100) ? Server.peerPort : Server.clientPort
        if port == Server.clientPort, chance(400) { return requestPages(isLarge: run.hasLargeValues && chance(100)) }
        if run.hasLargeValues, chance(30) { return flood() }

        // Build the request, and sometimes truncate or corrupt it.
        var bytes = pick([pages, stream, webSocket, grpc, garbage])()
        if chance(300) { bytes.removeLast(roll(0...bytes.count)) }
        if chance(300), !bytes.isEmpty {
            for _ in 0..<roll(1...3) { bytes[roll(0...bytes.count - 1)] = UInt8(roll(0...255)) }
        }

        // Send it, then either read or ignore the response until it's time to hang up.
        guard let connection = dial(port) else { return }
        let end = kernel.now + pick([1, 20, 1_500]) * millisecond
        connection.send(ByteSlice(bytes), until: end)
        if chance(300) { connection.finishSending() }
        if chance(500) {
            while connection.receive(until: end)?.isEmpty == false {}
        } else {
            kernel.sleep(max(0, end - kernel.now))
        }
        connection.close()
        run.count("bad visits")
    }

    /// Sends more input than a server may read in one turn. The server is paused meanwhile, so the input piles up.
    private func flood() {
        let connections = (0..<24).compactMap { _ in dial() }
        let request = ByteSlice(Self.request("/nothing", String(repeating: " ", count: 100_000)))
        server.process.pausedUntil = max(server.process.pausedUntil, kernel.now + 50 * millisecond)
        for connection in connections { connection.send(request, until: kernel.now + millisecond) }
        kernel.sleep(200 * millisecond)
        for connection in connections { connection.close() }
        run.count("floods")
    }

    func dial(_ port: Int = Server.clientPort) -> Connection? {
        Connection.dial(Address(machine: server.machine.number, port: port))
    }

    /// Pipelines up to five HTTP requests, and checks that each gets a response.
    func requestPages(isLarge: Bool) {
        guard server.isReady, let connection = dial() else { return }
        defer { connection.close() }
        let count = roll(1...5)
        let process = server.process
        let disturbancesBefore = run.disturbances
        let closed = server.memory?.counts[.closed]
        let requests = (1...count).flatMap { page(isLast: $0 == count, isLarge: isLarge && $0 <= 2) }
        guard connection.send(ByteSlice(requests), until: kernel.now + 600 * second) else { return }
        let received = connection.receiveAll()

        // Responses may be missing if a fault interfered, or if the server closed a connection to free memory.
        guard !connection.isBroken, process?.end == nil, disturbancesBefore == run.disturbances, !run.isDisturbed else {
            return
        }
        guard closed == server.memory?.counts[.closed] else { return }
        let responses = received.occurrences(of: "HTTP/1.1 ")
        require(responses == count, "\(server.name) has sent \(responses) responses to \(count) pipelined requests")
        run.count("pipelined requests")
    }

    /// Encodes an HTTP/1.1 GET, or a POST if there's a body. Each line in `fields` must end with CRLF.
    static func request(_ path: String, _ body: String? = nil, fields: String = "") -> [UInt8] {
        let head = "\(body == nil ? "GET" : "POST") \(path) HTTP/1.1\r\nHost: etcd\r\n\(fields)"
        return Array((head + (body.map { "Content-Length: \($0.utf8.count)\r\n\r\n\($0)" } ?? "\r\n")).utf8)
    }

    // The keys in JSON are Base64 for `k/` to `k0`, `big/` to `big0`, `raw` and `office`.
    private static let allKeys = #""key":"ay8=","range_end":"azA=""#
    private static let watch = #"{"create_request":{\#(allKeys),"prev_kv":true,"progress_notify":true}}"#

    /// Returns a random request with a finite response. The last in a pipeline asks the server to close the connection.
    private func page(isLast: Bool, isLarge: Bool = false) -> [UInt8] {
        let fields = isLast ? "Connection: close\r\n" : ""
        if isLarge {
            return Self.request("/v3/kv/range", #"{"key":"YmlnLw==","range_end":"YmlnMA=="}"#, fields: fields)
        }
        switch roll(0...5) {
        case 0:
            return Self.request(
                pick([
                    "/version", "/health", "/readyz", "/livez", "/members", "/nothing", "/v2/keys/?recursive=true",
                    "/v2/members",
                ]), fields: fields)
        case 1: return Self.request("/v3/kv/put", #"{"key":"cmF3","value":"cmF3"}"#, fields: fields)
        case 2:
            return Self.request(
                pick(["/v3/maintenance/status", "/v3/lease/leases", "/v3/kv/txn"]), "{}", fields: fields)
        default: return Self.request("/v3/kv/range", "{\(Self.allKeys)}", fields: fields)
        }
    }

    /// Returns pipelined requests. Occasionally they're 60 for /metrics, which is more work than one turn may do.
    private func pages() -> [UInt8] {
        chance(20)
            ? (0..<60).flatMap { _ in Self.request("/metrics") }
            : (0..<roll(1...8)).flatMap { _ in page(isLast: false) }
    }

    /// Returns a request for a streaming HTTP endpoint.
    private func stream() -> [UInt8] {
        pick([
            Self.request("/v3/watch", Self.watch), Self.request("/v3/maintenance/snapshot", "{}"),
            Self.request("/v3/election/observe", #"{"name":"b2ZmaWNl"}"#),
            Self.request("/v3/lease/keepalive", #"{"ID":1}{"ID":2}"#),
            Self.request("/v2/keys/?wait=true&recursive=true&stream=\(chance(500))"),
        ])
    }

    /// Returns a WebSocket handshake followed by a watch request.
    private func webSocket() -> [UInt8] {
        let fields =
            "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
            + "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"

        // 0x81 starts a final text frame, and 0x80 marks it as masked. An all-zero mask leaves the payload as it is.
        return Self.request("/v3/watch", fields: fields) + [0x81, 0x80 | UInt8(Self.watch.utf8.count), 0, 0, 0, 0]
            + Self.watch.utf8
    }

    /// HTTP/2 by hand: calls that stay open, end, or are reset.
    private func grpc() -> [UInt8] {
        enum FrameType: UInt8 {
            case data = 0
            case headers = 1
            case resetStream = 3
            case settings = 4
        }
        let endStream: UInt8 = 1
        let endHeaders: UInt8 = 4

        /// Encodes a frame: a 3-byte length, the type, the flags, a 4-byte stream ID and the payload.
        func frame(_ type: FrameType, flags: UInt8, stream: UInt8, _ payload: [UInt8]) -> [UInt8] {
            [0, 0, UInt8(payload.count), type.rawValue, flags, 0, 0, 0, stream] + payload
        }
        /// Encodes an HPACK literal field (0x40). `name` is an index into the static table, where 1 is :authority, 4 is
        /// :path and 31 is content-type.
        func field(_ name: UInt8, _ text: String) -> [UInt8] { [0x40 | name, UInt8(text.utf8.count)] + text.utf8 }
        let calls: [(path: String, request: ByteSlice)] = [
            (RangeRequest.path, RangeRequest(key: "k/", rangeEnd: "k0").encoded()),
            ("/etcdserverpb.KV/RangeStream", RangeRequest(key: "k/", rangeEnd: "k0").encoded()),
            ("/etcdserverpb.Maintenance/Snapshot", ByteSlice()), ("/grpc.health.v1.Health/Watch", ByteSlice()),
            (
                "/etcdserverpb.Watch/Watch",
                WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "k/", rangeEnd: "k0"))).encoded()
            ),
        ]
        var bytes = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8) + frame(.settings, flags: 0, stream: 0, [])
        for stream in stride(from: 1, to: UInt8(roll(2...20)), by: 2) {
            // Client streams have odd IDs. In HPACK, 0x83 is ":method: POST" and 0x86 is ":scheme: http". A gRPC
            // message starts with a compression flag and a 4-byte length.
            let (path, request) = pick(calls)
            bytes += frame(
                .headers, flags: endHeaders, stream: stream,
                [0x83, 0x86] + field(4, path) + field(1, "etcd") + field(31, "application/grpc"))
            bytes += frame(
                .data, flags: chance(700) ? endStream : 0, stream: stream,
                [0, 0, 0, 0, UInt8(request.count)] + request.array)

            // Error code 8 is CANCEL.
            if chance(300) { bytes += frame(.resetStream, flags: 0, stream: stream, [0, 0, 0, 8]) }
        }
        return bytes
    }

    private func garbage() -> [UInt8] { (0..<roll(1...300)).map { _ in UInt8(roll(0...255)) } }
}

extension Connection {
    /// Reads until the connection closes. Waits for longer than a run takes, so a server that never closes the
    /// connection is noticed.
    func receiveAll() -> ByteSlice {
        var received = ByteBuffer()
        while let bytes = receive(until: kernel.now + 600 * second), !bytes.isEmpty { received.append(bytes) }
        return received.slice()
    }
}

extension ByteSlice {
    func occurrences(of text: ByteSlice) -> Int {
        var rest = view
        var total = 0
        while let offset = rest.firstIndex(of: text.view[0]) {
            if rest.dropFirst(offset).starts(with: text.view) { total += 1 }
            rest = rest.dropFirst(offset + 1)
        }
        return total
    }
}
