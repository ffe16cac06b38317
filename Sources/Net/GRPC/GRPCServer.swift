// GRPCServer.swift: finds the method for each gRPC call.
//
// A gRPC call is a POST request whose content type begins with `application/grpc`. Its path is the name of the method.
// All other requests on the same port go to a fallback service:
//
//     POST /etcdserverpb.KV/Range            te: trailers
//     content-type: application/grpc         --> the method's handler
//
//     GET /version, POST /v3/kv/range ...    --> the fallback service
//
// The server rejects unknown methods and services, malformed timeouts and unsupported encodings. Its error messages
// match the official gRPC servers', because clients may compare them.
//
// SHOWN BY  GRPCCallTests, Tests/Processes/Net/test_grpc_calls.py
// READ NEXT  GRPCServerCall.swift

package import Bytes
internal import EventLoop
package import HTTP
internal import HTTP2Session

/// Handles one call, or all calls of a method. The event loop calls it.
package protocol GRPCCallHandler: AnyObject {
    /// `message` is valid until the method returns.
    func call(_ call: GRPCServerCall, received message: ByteView)
    /// The client has sent its last message.
    func callReceivedEnd(_ call: GRPCServerCall)
    /// All waiting bytes were sent, so the next messages can follow.
    func callDrained(_ call: GRPCServerCall)
    /// The call ended. `status` is what the server sent, or `cancelled` if the client ended the call or its connection
    /// was lost. Called exactly once, as the last call.
    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus)
}

extension GRPCCallHandler {
    /// Handlers of unary methods respond as soon as they receive the message.
    package func callReceivedEnd(_ call: GRPCServerCall) {}
    /// Only needed to send many messages.
    package func callDrained(_ call: GRPCServerCall) {}
    /// Only needed by handlers that keep something for the call.
    package func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {}
}

/// Creates a call's handler as soon as its head arrives. Throwing rejects the call without waiting for a message.
package typealias GRPCHandlerFactory = (GRPCServerCall) throws(GRPCStatus) -> any GRPCCallHandler

/// A registered method, with its handler and the counters for its metrics.
package final class GRPCMethod {
    /// In the form `/package.Service/Method`.
    package let path: ByteSlice
    /// Whether the client must send exactly one message.
    package let takesOneMessage: Bool
    /// The handler of all calls, for methods whose handler has no state per call.
    let shared: (any GRPCCallHandler)?
    /// Creates the handler of a call. Not used if there is a shared one.
    let begin: GRPCHandlerFactory
    /// The number of calls that were started, for each of `GRPCServer.clientVersions`.
    package internal(set) var startedByVersion = [UInt64](repeating: 0, count: GRPCServer.clientVersionLimit)
    package var started: UInt64 { startedByVersion.reduce(0, +) }
    /// The number of calls that ended with the status OK.
    package internal(set) var succeeded: UInt64 = 0
    /// The number of messages received from clients, and sent to them.
    package internal(set) var received: UInt64 = 0
    package internal(set) var sent: UInt64 = 0
    /// The number of calls that ended with another status.
    package internal(set) var failed: [GRPCCode: UInt64] = [:]

    init(path: String, takesOneMessage: Bool, begin: @escaping GRPCHandlerFactory) {
        self.path = ByteSlice(utf8: path)
        self.takesOneMessage = takesOneMessage
        self.begin = begin
        shared = nil
    }

    init(path: String, shared: any GRPCCallHandler) {
        self.path = ByteSlice(utf8: path)
        takesOneMessage = true
        begin = { _ in shared }
        self.shared = shared
    }
}

/// Serves gRPC calls, and passes other requests to a fallback service.
package final class GRPCServer: HTTPService {
    package struct Options: Sendable {
        /// The maximum size of a received message after decompression. The default is that of gRPC.
        package var maxReceiveBytes = 4 * 1024 * 1024
        /// The maximum size of a sent message before compression.
        package var maxSendBytes = Int(Int32.max)
        package init() {}
    }

    /// Receives all requests that are not gRPC. Without a fallback, the response is 404.
    package var fallback: (any HTTPService)?
    /// Receives the duration of each call that took at least `slowCallThreshold`, when it ends.
    package var reportSlow: ((GRPCServerCall, _ nanoseconds: UInt64) -> Void)?
    /// In nanoseconds. The event loop reads its clock once per turn, so shorter calls may count as 0.
    package var slowCallThreshold = UInt64.max
    /// The API versions that clients have sent in `client-api-version`. The first entry covers clients that send none
    /// or an invalid one, and any versions beyond the limit.
    package private(set) var clientVersions = ["unknown"]
    static let clientVersionLimit = 8
    private static let maxClientVersionBytes = 16
    let options: Options
    /// The methods by path. Each key is a view of `GRPCMethod.path`, which exists as long as the method and never
    /// changes.
    private var methods: [ByteView: GRPCMethod] = [:]

    package init(_ options: Options = Options()) { self.options = options }

    // MARK: Methods

    /// Registers a unary method. `handle` must finish each call, now or later.
    package func unary(_ path: String, _ handle: @escaping (GRPCServerCall, ByteView) -> Void) {
        unary(path, UnaryHandler(handle))
    }

    /// Registers a unary method with one handler object for all calls.
    package func unary(_ path: String, _ handler: any GRPCCallHandler) {
        add(GRPCMethod(path: path, shared: handler))
    }

    /// Registers a method with one request message and any number of response messages. `begin` creates the handler of
    /// a call.
    package func serverStream(_ path: String, _ begin: @escaping GRPCHandlerFactory) {
        add(GRPCMethod(path: path, takesOneMessage: true, begin: begin))
    }

    /// Registers a method with any number of request messages (client streaming or bidirectional).
    package func stream(_ path: String, _ begin: @escaping GRPCHandlerFactory) {
        add(GRPCMethod(path: path, takesOneMessage: false, begin: begin))
    }

    private func add(_ method: GRPCMethod) {
        let former = methods.updateValue(method, forKey: method.path.view)
        precondition(former == nil, "\(method.path) was registered twice")
    }

    /// The method with this path, and its counters.
    package func method(_ path: String) -> GRPCMethod? {
        let path = ByteSlice(utf8: path)
        return methods[path.view]
    }

    // MARK: Requests

    package func serve(_ exchange: HTTPExchange) {
        // Fast path: we've already parsed identical headers for an earlier call.
        if let cached = exchange.head.reading as? ParsedHead, cached.server === self {
            return begin(
                exchange, cached.method, timeout: cached.timeout, encoding: cached.encoding,
                versionIndex: cached.versionIndex)
        }
        parseAndServe(exchange)
    }

    package func refuse(_ exchange: HTTPExchange) {
        let isGRPC = exchange.version == .http2 && exchange.head["content-type"].map(Self.isGRPC) == true
        if isGRPC { reject(exchange, .tooManyRequests) } else { exchange.refuse() }
    }

    /// Parses a request's headers, then starts the call, rejects it or passes it to the fallback service.
    private func parseAndServe(_ exchange: HTTPExchange) {
        var path = ByteView()
        var isPost = false
        var isGRPC = false
        var timeout: ByteView?
        var encoding: ByteView?
        var version: ByteView?

        // Collect the fields in a single pass. Switching on the name's length avoids most string comparisons.
        for field in exchange.head {
            switch field.name.count {
            case 5 where field.name.equals(":path"): path = field.value
            case 7 where field.name.equals(":method"): isPost = field.value.equals("POST")
            case 12:
                if field.name.equals("content-type") { isGRPC = Self.isGRPC(field.value) }
                if field.name.equals("grpc-timeout") { timeout = field.value }
            case 13 where field.name.equals("grpc-encoding"): encoding = field.value
            case 18 where field.name.equals("client-api-version"): version = field.value
            default: break
            }
        }

        guard isGRPC, exchange.version == .http2 else { return serveOther(exchange, isGRPC: isGRPC) }
        guard isPost else { return exchange.respond(405, [("allow", "POST")]) }
        guard let method = methods[path] else { return reject(exchange, unknownMethodStatus(path)) }

        // Validate the optional timeout and encoding.
        var nanoseconds: UInt64?
        if let timeout {
            nanoseconds = GRPCTimeout.parse(timeout)
            guard nanoseconds != nil else {
                return reject(exchange, GRPCStatus(.internal, "malformed grpc-timeout: \"\(timeout.lossyText)\""))
            }
        }
        guard let encoding = GRPCEncoding(encoding) else {
            let name = encoding?.lossyText ?? ""
            return reject(
                exchange,
                GRPCStatus(.unimplemented, "grpc: Decompressor is not installed for grpc-encoding \"\(name)\""))
        }

        let versionIndex = position(ofClientVersion: version)

        // Cache the result for the next call with the same headers.
        if exchange.head.isRepeated {
            exchange.head.reading = ParsedHead(
                self, method, timeout: nanoseconds, encoding: encoding, versionIndex: versionIndex)
        }
        begin(exchange, method, timeout: nanoseconds, encoding: encoding, versionIndex: versionIndex)
    }

    /// Finds or adds a version in `clientVersions`.
    private func position(ofClientVersion version: ByteView?) -> Int {
        guard let text = version?.lossyText else { return 0 }
        if let position = clientVersions.firstIndex(of: text) { return position }
        let isValid =
            text.utf8.count <= Self.maxClientVersionBytes
            && text.allSatisfy { $0.isLetter || $0.isNumber || $0 == "." || $0 == "-" }
        guard isValid, clientVersions.count < Self.clientVersionLimit else { return 0 }
        clientVersions.append(text)
        return clientVersions.count - 1
    }

    private func begin(
        _ exchange: HTTPExchange, _ method: GRPCMethod, timeout: UInt64?, encoding: GRPCEncoding, versionIndex: Int
    ) {
        method.startedByVersion[versionIndex] += 1
        let call = GRPCServerCall(exchange, method: method, server: self, encoding: encoding)
        exchange.receiver = call
        call.begin(timeout: timeout)
    }

    /// Whether a content type is gRPC's, optionally followed by a subtype such as "+proto" or by parameters.
    private static func isGRPC(_ type: ByteView) -> Bool {
        let prefix: StaticString = "application/grpc"
        let length = prefix.utf8CodeUnitCount
        guard type.count >= length, type.prefix(length).equals(prefix) else { return false }
        return type.count == length || type[length] == UInt8(ascii: "+") || type[length] == UInt8(ascii: ";")
    }

    /// Handles any request that isn't gRPC over HTTP/2.
    private func serveOther(_ exchange: HTTPExchange, isGRPC: Bool) {
        if isGRPC { return exchange.respond(505, text: "gRPC needs HTTP/2\n") }
        if let fallback { return fallback.serve(exchange) }
        exchange.respond(404, text: "404 page not found\n")
    }

    /// Says what's wrong with an unregistered path: its syntax, its service or its method.
    private func unknownMethodStatus(_ path: ByteView) -> GRPCStatus {
        guard path.count > 1, path[0] == UInt8(ascii: "/"),
            let slash = path.dropFirst(1).firstIndex(of: UInt8(ascii: "/"))
        else {
            return GRPCStatus(.unimplemented, "malformed method name: \"\(path.lossyText)\"")
        }

        // The path is "/service/method". We searched from its second byte, so the separator is at slash + 1.
        let service = path[1..<(slash + 1)]
        let prefix = path.prefix(slash + 2)
        if methods.keys.contains(where: { $0.starts(with: prefix) }) {
            let method = path.dropFirst(slash + 2).lossyText
            return GRPCStatus(.unimplemented, "unknown method \(method) for service \(service.lossyText)")
        }
        return GRPCStatus(.unimplemented, "unknown service \(service.lossyText)")
    }

    /// Sends an error as a response that has only a head ("trailers-only").
    private func reject(_ exchange: HTTPExchange, _ status: GRPCStatus) {
        let headers = GRPCServerCall.head.copy()
        GRPCServerCall.append(status, to: headers)
        if status.code == .unimplemented { headers.append("grpc-accept-encoding", literal: "gzip,identity") }
        exchange.start(headers, isEnd: true)
    }
}

extension GRPCStatus {
    /// There is no memory for the call. etcd's clients know this text.
    package static let tooManyRequests = GRPCStatus(.resourceExhausted, "etcdserver: too many requests")
}

/// The parsed head of a call. It is stored with the head (`HeaderList.reading`), because clients send the same head
/// many times, and parsing it costs more than everything else in this module.
private final class ParsedHead {
    /// The server that parsed the head. Another server may have other methods.
    let server: GRPCServer
    let method: GRPCMethod
    let timeout: UInt64?
    let encoding: GRPCEncoding
    let versionIndex: Int

    init(_ server: GRPCServer, _ method: GRPCMethod, timeout: UInt64?, encoding: GRPCEncoding, versionIndex: Int) {
        self.server = server
        self.method = method
        self.timeout = timeout
        self.encoding = encoding
        self.versionIndex = versionIndex
    }
}

/// The handler for methods that were registered with a closure.
private final class UnaryHandler: GRPCCallHandler {
    private let handle: (GRPCServerCall, ByteView) -> Void

    init(_ handle: @escaping (GRPCServerCall, ByteView) -> Void) { self.handle = handle }

    func call(_ call: GRPCServerCall, received message: ByteView) { handle(call, message) }
}
