// LoggedCall.swift: logs every unary call (one request, one response) when `--log-level` is `debug`.
//
//     {"level":"debug","msg":"request stats","start time":"...","time spent":"1.2ms","remote":"127.0.0.1:41202",
//      "response type":"/etcdserverpb.KV/Put","request size":13,"response size":28,
//      "request content":"key:\"color\" value_size:4 "}
//
// As in etcd, we only show the content of requests that read or write keys, in protobuf's text format, and we replace
// each value with its size. That keeps both values and passwords out of the server's logs.
//
// COST       Nothing at other log levels, where Services.swift registers the handlers without this wrapper.
// READ NEXT  UnaryService.swift
// SHOWN BY   Tests/Processes/Server/test_flags_of_one_member.py, which compares our log lines with etcd's

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import GRPC
internal import GoText
internal import HTTP
internal import Protobuf

/// Wraps a handler and logs each call when it ends. The handler may serve a single call or every call to its method.
final class LoggedCall: GRPCCallHandler {
    /// What we remember about a request until its call ends.
    private struct PendingRequest {
        /// The start time on the wall clock, for display.
        let wallNanoseconds: Int64
        /// The start time on the monotonic clock, for measuring latency.
        let monotonicNanoseconds: UInt64
        let bytes: Int
        let content: String
    }

    private let handler: any GRPCCallHandler
    private let schema: CallSchema
    private let log: ServerLog
    private var requests: [ObjectIdentifier: PendingRequest] = [:]

    /// The methods whose request content is logged.
    private static let keyValuePaths = ["Range", "Put", "DeleteRange", "Txn"].map { "/etcdserverpb.KV/" + $0 }
    /// More than other fields get, because seeing requests is the point of this level, and binary keys grow fourfold.
    private static let maxContentBytes = 24 << 10

    init(_ handler: any GRPCCallHandler, of schema: CallSchema, to log: ServerLog) {
        self.handler = handler
        self.schema = schema
        self.log = log
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        // Format the request now, because its bytes are only borrowed and will be gone when the call ends. If it's
        // malformed, we log as much as we could decode and leave it to the handler to reject.
        var content = RequestText()
        if Self.keyValuePaths.contains(schema.path) { try? content.append(WireReader(message), as: schema.request) }
        requests[ObjectIdentifier(call)] = PendingRequest(
            wallNanoseconds: SystemClock.wallNanoseconds, monotonicNanoseconds: EventLoop.preciseNow,
            bytes: message.count, content: content.text)
        handler.call(call, received: message)
    }

    func callReceivedEnd(_ call: GRPCServerCall) { handler.callReceivedEnd(call) }

    func callDrained(_ call: GRPCServerCall) { handler.callDrained(call) }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        handler.callEnded(call, status)
        guard let request = requests.removeValue(forKey: ObjectIdentifier(call)) else { return }
        log.write(.debug, "request stats") {
            $0.text("start time", RFC3339Time.localText(request.wallNanoseconds))
            let latency = EventLoop.preciseNow &- request.monotonicNanoseconds
            $0.text("time spent", GoText.duration(Int64(clamping: latency)))
            $0.text("remote", "\(call.exchange.connection.peer)")
            $0.text("response type", schema.path)
            $0.number("request size", request.bytes)
            $0.number("response size", call.responseBytes)
            $0.text("request content", request.content, maxBytes: Self.maxContentBytes)
            if status.code != .ok { $0.text("error", status.message) }
        }
    }
}

/// Renders an encoded request in protobuf's text format.
private struct RequestText {
    private(set) var text = ""

    /// A request can be megabytes long, so a key or the whole text is cut short with `...` once it exceeds this size.
    private static let limitBytes = 4096
    private static let messages = Dictionary(uniqueKeysWithValues: EtcdAPISchema.messages.map { ($0.name, $0.fields) })

    mutating func append(_ message: WireReader, as type: String) throws(WireError) {
        // The wire format has field numbers but no names, so look up each field in the schema and skip unknown ones.
        var reader = message
        while let wireField = try reader.next() {
            guard text.utf8.count < Self.limitBytes else {
                text += "..."
                return
            }
            if let field = Self.messages[type]?.first(where: { $0.number == wireField.number }) {
                try append(field, wireField, from: &reader)
            } else {
                try reader.skip(wireField)
            }
        }
    }

    /// Reads one field and appends its name and content. For a key's value, it only appends the size.
    private mutating func append(_ field: FieldSchema, _ wireField: WireField, from reader: inout WireReader)
        throws(WireError)
    {
        switch field.kind {
        case .bytes where field.name == "value": text += "value_size:\(try reader.view(wireField).count) "
        case .bytes, .string:
            let bytes = try reader.view(wireField)
            let shown = bytes.prefix(min(bytes.count, Self.limitBytes)).array.map(Self.escaped).joined()
            text += "\(field.name):\"\(shown)\"\(bytes.count > Self.limitBytes ? "..." : "") "
        case .message(let type):
            text += "\(field.name):<"
            try append(try reader.nested(wireField), as: type)
            text += "> "
        case .bool: text += "\(field.name):\(try reader.bits(wireField) != 0) "
        case .enumeration(let type):
            let number = Int32(truncatingIfNeeded: try reader.bits(wireField))
            let value = EtcdAPISchema.enums.first { $0.name == type }?.values.first { $0.number == number }
            text += "\(field.name):\(value?.name ?? "\(number)") "
        case .int32, .int64: text += "\(field.name):\(Int64(bitPattern: try reader.bits(wireField))) "
        case .uint32, .uint64: text += "\(field.name):\(try reader.bits(wireField)) "
        }
    }

    private static func escaped(_ byte: UInt8) -> String {
        let character = Character(UnicodeScalar(byte))
        if character == "\"" || character == "\\" { return "\\\(character)" }
        if (UInt8(ascii: " ")...UInt8(ascii: "~")).contains(byte) { return String(character) }

        // Unprintable bytes become three octal digits, such as \012 for a newline.
        let octal = String(byte, radix: 8)
        return "\\" + String(repeating: "0", count: 3 - octal.count) + octal
    }
}
