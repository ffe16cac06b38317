// LoggedCall.swift: logs each call with one request and one reply, if `--log-level` is `debug`.
//
//     {"level":"debug","msg":"request stats","start time":"...","time spent":"1.2ms","remote":"127.0.0.1:41202",
//      "response type":"/etcdserverpb.KV/Put","request size":13,"response size":28,
//      "request content":"key:\"color\" value_size:4 "}
//
// As in etcd, the content is shown only for calls that read or write keys, in protobuf's text format. A value is
// replaced by its size, so the log contains neither values nor passwords.
//
// COST     Nothing at other levels, because Services.swift then registers the handlers without this class.
// READ NEXT  UnaryService.swift
// SHOWN BY   Tests/Processes/Server/test_flags_of_one_member.py, which compares the lines with etcd's

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import GRPC
internal import GoText
internal import HTTP
internal import Protobuf

/// Passes everything to a handler, which may serve one call or all calls of its method.
final class LoggedCall: GRPCCallHandler {
    private let handler: any GRPCCallHandler
    private let schema: CallSchema
    private let log: ServerLog
    private var requests: [ObjectIdentifier: (wall: Int64, began: UInt64, bytes: Int, content: String)] = [:]

    private static let showingContent = ["Range", "Put", "DeleteRange", "Txn"].map { "/etcdserverpb.KV/" + $0 }

    init(_ handler: any GRPCCallHandler, of schema: CallSchema, to log: ServerLog) {
        self.handler = handler
        self.schema = schema
        self.log = log
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        var content = RequestText()
        // The handler rejects a request that cannot be decoded. The log shows its beginning.
        if Self.showingContent.contains(schema.path) { try? content.append(WireReader(message), as: schema.request) }
        requests[ObjectIdentifier(call)] = (
            SystemClock.wallNanoseconds, EventLoop.preciseNow, message.count, content.text
        )
        handler.call(call, received: message)
    }

    func callReceivedEnd(_ call: GRPCServerCall) { handler.callReceivedEnd(call) }

    func callDrained(_ call: GRPCServerCall) { handler.callDrained(call) }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        handler.callEnded(call, status)
        guard let request = requests.removeValue(forKey: ObjectIdentifier(call)) else { return }
        log.write(.debug, "request stats") {
            $0.text("start time", Moment.localText(request.wall))
            $0.text("time spent", GoText.duration(Int64(clamping: EventLoop.preciseNow &- request.began)))
            $0.text("remote", "\(call.exchange.connection.peer)")
            $0.text("response type", schema.path)
            $0.number("request size", request.bytes)
            $0.number("response size", call.responseBytes)
            $0.text("request content", request.content)
            if status.code != .ok { $0.text("error", status.message) }
        }
    }
}

/// A request in protobuf's text format.
private struct RequestText {
    private(set) var text = ""

    /// Longer keys and longer texts end with `...`, because one request can have megabytes.
    private static let limitBytes = 4096
    private static let messages = Dictionary(uniqueKeysWithValues: EtcdAPISchema.messages.map { ($0.name, $0.fields) })

    mutating func append(_ message: WireReader, as type: String) throws(WireError) {
        var reader = message
        while let found = try reader.next() {
            guard text.utf8.count < Self.limitBytes else { return text += "..." }
            if let field = Self.messages[type]?.first(where: { $0.number == found.number }) {
                try append(field, found, from: &reader)
            } else {
                try reader.skip(found)
            }
        }
    }

    private mutating func append(_ field: FieldSchema, _ found: WireField, from reader: inout WireReader)
        throws(WireError)
    {
        switch field.kind {
        case .bytes where field.name == "value": text += "value_size:\(try reader.view(found).count) "
        case .bytes, .string:
            let bytes = try reader.view(found)
            let shown = bytes.prefix(min(bytes.count, Self.limitBytes)).array.map(Self.escaped).joined()
            text += "\(field.name):\"\(shown)\"\(bytes.count > Self.limitBytes ? "..." : "") "
        case .message(let type):
            text += "\(field.name):<"
            try append(try reader.nested(found), as: type)
            text += "> "
        case .bool: text += "\(field.name):\(try reader.bits(found) != 0) "
        case .enumeration(let type):
            let number = Int32(truncatingIfNeeded: try reader.bits(found))
            let value = EtcdAPISchema.enums.first { $0.name == type }?.values.first { $0.number == number }
            text += "\(field.name):\(value?.name ?? "\(number)") "
        case .int32, .int64: text += "\(field.name):\(Int64(bitPattern: try reader.bits(found))) "
        case .uint32, .uint64: text += "\(field.name):\(try reader.bits(found)) "
        }
    }

    private static func escaped(_ byte: UInt8) -> String {
        let character = Character(UnicodeScalar(byte))
        if character == "\"" || character == "\\" { return "\\\(character)" }
        // The first digit keeps the zeros after it.
        return 32..<127 ~= byte ? String(character) : "\\" + String(512 + Int(byte), radix: 8).dropFirst()
    }
}
