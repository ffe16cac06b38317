// NetServer.swift: a small server for testing the network modules with curl, h2load, grpcio and etcdctl.
//
//     netserver [--listen ADDRESS]... [--cert FILE --key FILE] [--ca FILE] [--crl FILE]
//               [--verify none|optional|required] [--allowed-cn NAME] [--allowed-host NAME]
//               [--cipher NAME]... [--min-tls V] [--max-tls V] [--self-signed DIR] [--advertise HOST]...
//               [--limit NAME=VALUE]...       the names are in `Settings`, at the end of this file
//
//     GET  /fixed         a response of 66 bytes, for load tests    POST /echo      returns the body of the request
//     GET  /big?N         a response of N bytes                      GET  /counters  how often each limit was reached
//     POST /test.Test/*   gRPC: Unary, ServerStream, ClientStream, Bidi, Fixed, Sleep, Fail
//     POST /etcdserverpb.KV/*  a minimal key-value store for etcdctl
//
// Events for operators are printed to standard output, one per line.

internal import Bytes
internal import CommandTree
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import TLS

#if canImport(Glibc)
    internal import Glibc
#endif

/// Prints a line and flushes it, also if the output is a file.
func printAndFlush(_ text: String) {
    print(text)
    fflush(nil)
}

/// Serves the requests that are not gRPC.
final class TestEndpoints: HTTPService, HTTPReceiver {
    static let ok = ImmortalHeaders {
        $0.append(":status", literal: "200")
        $0.append("content-type", literal: "text/plain")
    }
    unowned var server: HTTPServer!
    /// The body received so far for each /echo request in progress.
    private var bodies: [ObjectIdentifier: ByteBufferBox] = [:]

    /// Lets a dictionary hold a buffer by reference.
    final class ByteBufferBox {
        var bytes = ByteBuffer()
    }

    func serve(_ exchange: HTTPExchange) {
        if exchange.path.equals("/fixed") {
            exchange.start(Self.ok)
            exchange.send { $0.append(literal: "hello, world, this is a fixed reply of about sixty-four bytes. ok\n") }
            exchange.finish()
        } else if exchange.path.equals("/counters") {
            let counters = server.counters
            var text = "open \(counters.open)\naccepted \(counters.accepted)\nrequests \(counters.requests)\n"
            text += "refused \(server.clientMemory.counts[.refused] ?? 0)\n"
            for limit in HTTPLimit.allCases { text += "\(limit.rawValue) \(counters[limit])\n" }
            exchange.respond(200, text: text)
        } else if exchange.path.equals("/big") {
            exchange.start(Self.ok)
            exchange.send { $0.append(zeros: min(exchange.query.decimal ?? 0, 64 << 20)) }
            exchange.finish()
        } else if exchange.path.equals("/echo") {
            bodies[ObjectIdentifier(exchange)] = ByteBufferBox()
            exchange.receiver = self
        } else {
            exchange.respond(404, text: "404 page not found\n")
        }
    }

    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        bodies[ObjectIdentifier(exchange)]?.bytes.append(bytes)
    }
    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        guard let body = bodies[ObjectIdentifier(exchange)] else { return }
        exchange.respond(200, body: body.bytes.view)
    }
    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        bodies[ObjectIdentifier(exchange)] = nil
    }
}

/// Sends each message back, or counts the messages and reports the count at the end.
final class EchoStream: GRPCCallHandler {
    enum Style { case bidirectional, count }
    let style: Style
    var count = 0
    var bytes = 0
    init(_ style: Style) { self.style = style }
    func call(_ call: GRPCServerCall, received message: ByteView) {
        count += 1
        bytes += message.count
        if style == .bidirectional { call.send(message) }
    }
    func callReceivedEnd(_ call: GRPCServerCall) {
        if style == .count { call.send { $0.append("\(count) \(bytes)") } }
        call.finish(.ok)
    }
}

/// Sends messages as fast as the client reads them. The request contains their number and size: "COUNT SIZE".
final class Producer: GRPCCallHandler {
    private var remaining = 0
    private var size = 0
    func call(_ call: GRPCServerCall, received message: ByteView) {
        let numbers = message.lossyText.split(separator: " ").compactMap { Int($0) }
        remaining = numbers.first ?? 1
        size = numbers.last ?? 1
        callDrained(call)
    }
    /// Tops the send buffer up to 64 KiB. It's called again whenever the buffer drains, which provides backpressure.
    func callDrained(_ call: GRPCServerCall) {
        while remaining > 0, call.outgoingBytes < 64 * 1024 {
            let size = self.size
            call.send { $0.append(zeros: size) }
            remaining -= 1
        }
        if remaining == 0 { call.finish(.ok) }
    }
}

/// Never responds. Only a deadline or the client ends the call.
final class Sleeper: GRPCCallHandler {
    func call(_ call: GRPCServerCall, received message: ByteView) {}
    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) { printAndFlush("sleep ended: \(status.code.name)") }
}

@main
struct NetServer {
    /// Creates the gRPC test service.
    static func service(_ options: GRPCServer.Options) -> GRPCServer {
        let grpc = GRPCServer(options)
        grpc.unary("/test.Test/Unary") { call, message in
            if let echo = call.metadata["echo"] { call.trailingMetadata = HeaderList([("echo", echo.lossyText)]) }
            call.reply { $0.append(message) }
        }
        grpc.unary("/test.Test/Fixed") { call, _ in
            call.reply { $0.append(literal: "0123456789012345678901234567890123456789012345678901234567890123") }
        }

        // The request is the status to fail with: "CODE MESSAGE".
        grpc.unary("/test.Test/Fail") { call, message in
            let parts = message.lossyText.split(separator: " ", maxSplits: 1)
            let code = GRPCCode(rawValue: Int(parts.first ?? "") ?? 2) ?? .unknown
            call.finish(GRPCStatus(code, parts.count > 1 ? String(parts[1]) : ""))
        }
        grpc.serverStream("/test.Test/ServerStream") { _ in Producer() }
        grpc.stream("/test.Test/ClientStream") { _ in EchoStream(.count) }
        grpc.stream("/test.Test/Bidi") { _ in EchoStream(.bidirectional) }
        grpc.stream("/test.Test/Sleep") { _ in Sleeper() }
        return grpc
    }

    static func main() {
        do {
            try serve()
        } catch {
            printAndFlush("netserver: \(error)")
            exit(1)
        }
    }

    /// Runs the server until it receives SIGTERM or SIGINT.
    static func serve() throws {
        var settings = Settings()
        settings.read(Array(CommandLine.arguments.dropFirst()))
        let loop = EventLoop()
        let grpc = service(settings.grpc)
        let endpoints = TestEndpoints()
        grpc.fallback = endpoints
        let store = StubKV()
        store.register(in: grpc)
        let server = HTTPServer(
            on: loop, limits: settings.limits, memory: ClientMemory(limit: 128 << 20, on: loop), service: grpc)
        endpoints.server = server
        server.report = { printAndFlush("\($0)") }

        // Use TLS if a certificate was given, or if we're asked to generate one.
        if let directory = settings.selfSigned {
            settings.files = TLSFiles(certificate: directory + "/cert.pem", key: directory + "/key.pem")
            try SelfSigned.write(
                certificate: settings.files.certificate, key: settings.files.key, hosts: ["127.0.0.1", "localhost"],
                now: Int(EventLoop.calendarSeconds))
        }
        let tls =
            settings.files.certificate.isEmpty
            ? nil
            : try TLSContext(.server, files: settings.files, rules: settings.rules) { printAndFlush("files: \($0)") }
        if let tls {
            for warning in CertificateWarnings.about(tls, advertising: settings.advertised) {
                printAndFlush("warning: \(warning)")
            }
        }
        for address in settings.addresses.isEmpty ? ["127.0.0.1:18080"] : settings.addresses {
            let bound = try server.listen(at: Endpoint(address)!.resolve()[0], tls: tls)
            printAndFlush("listening at \(bound)")
        }

        // On a signal, give open requests three seconds to finish.
        let watches = [Signal.terminate, .interrupt].map { signal in
            SignalWatch(signal, on: loop) { server.shutdown(within: 3_000_000_000) { loop.stop() } }
        }
        withExtendedLifetime(watches) { loop.run() }
        loop.close()
        printAndFlush("ended")
    }
}

/// The command-line options.
struct Settings {
    var addresses: [String] = []
    var files = TLSFiles()
    var rules = TLSPolicy()
    var limits = HTTPLimits()
    var grpc = GRPCServer.Options()
    var selfSigned: String?
    var advertised: [String] = []

    mutating func read(_ arguments: [String]) {
        var reader = OptionReader<Never>(arguments) { fatalError($0) }
        while let name = reader.nextOption() {
            let value = reader.value()
            switch name {
            case "--listen": addresses.append(value)
            case "--cert": files.certificate = value
            case "--key": files.key = value
            case "--ca": files.trustedCA = value
            case "--crl": files.revocationList = value
            case "--verify":
                rules.clientCertificate = value == "required" ? .required : value == "optional" ? .optional : .ignored
            case "--allowed-cn": rules.allowedCommonNames.append(value)
            case "--allowed-host": rules.allowedHostNames.append(value)
            case "--cipher": rules.cipherSuites.append(value)
            case "--self-signed": selfSigned = value
            case "--advertise": advertised.append(value)
            case "--min-tls": rules.minimumVersion = TLSVersion(rawValue: value)!
            case "--max-tls": rules.maximumVersion = TLSVersion(rawValue: value)!
            case "--limit":
                let parts = value.split(separator: "=")
                set(limit: String(parts[0]), UInt64(parts[1])!)
            default: printAndFlush("unknown option \(name)")
            }
        }
    }

    /// Applies one --limit option. Times are given in milliseconds and stored in nanoseconds.
    private mutating func set(limit name: String, _ value: UInt64) {
        let time = value * 1_000_000
        switch name {
        case "head": limits.headTime = time
        case "idle": limits.idleTime = time
        case "write": limits.writeTime = time
        case "body": limits.bodyTime = time
        case "handshake": limits.handshakeTime = time
        case "header-list": limits.headerListBytes = Int(value)
        case "connections": limits.connections = Int(value)
        case "streams": limits.concurrentStreams = UInt32(value)
        case "ping-min": limits.pings?.minimumInterval = time
        case "ping-interval": limits.pings?.serverInterval = time
        case "ping-timeout": limits.pings?.serverTimeout = time
        case "receive": grpc.maxReceiveBytes = Int(value)
        default: printAndFlush("unknown limit \(name)")
        }
    }
}
