// Replies.swift: prints the cluster's responses in each output format.
//
// The formats json and protobuf work for every message without further code. For simple and fields, each command
// decides what it prints:
//
//     invocation.show(reply, reply.header) { $0.field("Count", reply.count) } simple: { $0.line("\(reply.count)") }
//
// READ NEXT  KeyCommands.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import GoText
internal import Identifiers
internal import JSON
internal import Kubernetes
internal import Protobuf

extension Invocation {
    /// Prints a response in the selected format. In the `fields` format, the header is printed before the other fields.
    func show<Reply: WireMessage>(
        _ reply: Reply, _ header: ResponseHeader?, fields: (inout OutputBuffer) -> Void = { _ in },
        simple: (inout OutputBuffer) -> Void
    ) {
        OutputBuffer.write { output in
            switch format {
            case .simple, .table, .yaml: simple(&output)
            case .fields:
                output.header(header)
                fields(&output)
            case .json: output.line(json(reply))
            case .protobuf: output.bytes.append(reply.encoded())
            }
        }
    }

    /// Prints a lease response the way the original etcdctl does: JSON has the header fields at the top level, and
    /// protobuf output contains only the header.
    func showFlat(
        _ header: ResponseHeader?, json fields: (inout JSONWriter) -> Void, fields lines: (inout OutputBuffer) -> Void,
        simple: (inout OutputBuffer) -> Void
    ) {
        let header = header ?? ResponseHeader()
        guard format == .json else { return show(header, header, fields: lines, simple: simple) }
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        for (name, value) in header.jsonFields where value != 0 {
            json.key(text: name)
            json.number(value)
        }
        fields(&json)
        json.endObject()
        OutputBuffer.write { $0.line(json.buffer.slice()) }
    }
}

/// Encodes a message as JSON, the way Go's standard library would.
func json<Message: WireMessage>(_ message: Message, in package: String = "etcdserverpb") -> ByteSlice {
    var text = ByteBuffer()
    // Decoding can't fail, since we've just encoded the message ourselves.
    try? GatewayJSON.api.write(message.encoded(), as: "\(package).\(Message.self)", style: .goStructs, into: &text)
    return text.slice()
}

extension ResponseHeader {
    /// The header's fields with their JSON names.
    fileprivate var jsonFields: [(String, UInt64)] {
        [
            ("cluster_id", clusterID.rawValue), ("member_id", memberID.rawValue),
            ("revision", UInt64(bitPattern: revision.rawValue)), ("raft_term", raftTerm.rawValue),
        ]
    }
}

extension LeaseID {
    /// The ID in hexadecimal, zero-padded to 16 digits.
    var padded: String { String(repeating: "0", count: max(0, 16 - description.count)) + description }
}

extension OutputBuffer {
    mutating func header(_ header: ResponseHeader?) {
        let header = header ?? ResponseHeader()
        field("ClusterID", header.clusterID.rawValue)
        field("MemberID", header.memberID.rawValue)
        field("Revision", header.revision)
        field("RaftTerm", header.raftTerm)
    }

    /// Writes a key-value pair's fields. Callers pass the prefix `Prev` for a previous version.
    mutating func fields(of entry: KeyValue, _ prefix: String = "") {
        field(prefix + "Key", quoted: entry.key)
        field(prefix + "CreateRevision", entry.createRevision)
        field(prefix + "ModRevision", entry.modRevision)
        field(prefix + "Version", entry.version)
        field(prefix + "Value", quoted: entry.value)
        field(prefix + "Lease", entry.lease.rawValue)
    }
}

/// How keys and values are printed in the formats `simple` and `table`.
struct KeyStyle {
    var isHex = false
    var hidesKeys = false

    init(_ invocation: Invocation) { isHex = invocation.isOn("hex") }

    func write(_ entry: KeyValue, to output: inout OutputBuffer) {
        if !hidesKeys { write(entry.key, to: &output) }
        write(entry.value, to: &output)
    }

    private func write(_ bytes: ByteSlice, to output: inout OutputBuffer) {
        if isHex { output.line(hexText(bytes)) } else { output.line(bytes) }
    }

    private func hexText(_ bytes: ByteSlice) -> String {
        bytes.array.map { "\\x" + hex(UInt32($0), width: 2) }.joined()
    }

    /// Writes a table with one row per key. Unprintable bytes are escaped, and a Kubernetes object is summarized by its
    /// kind and name.
    func writeTable(_ entries: [KeyValue], hasValues: Bool, to output: inout OutputBuffer) {
        func cell(_ bytes: ByteSlice) -> String { isHex ? hexText(bytes) : bytes.printable }
        func content(_ value: ByteSlice) -> String { (isHex ? nil : StoredValue(value).summary) ?? cell(value) }
        let rows = entries.map { entry in
            [cell(entry.key)] + (hasValues ? [content(entry.value)] : []) + [
                "\(entry.createRevision)", "\(entry.modRevision)", "\(entry.version)",
                entry.lease == .none ? "" : entry.lease.padded,
            ]
        }
        let values = hasValues ? ["value"] : []
        output.table(["key"] + values + ["create revision", "mod revision", "version", "lease"], rows)
    }

    // MARK: The replies that can also be a part of a transaction

    func write(_ reply: RangeResponse, to output: inout OutputBuffer) {
        for entry in reply.kvs { write(entry, to: &output) }
    }

    func write(_ reply: PutResponse, to output: inout OutputBuffer) {
        output.line("OK")
        if let entry = reply.prevKV { write(entry, to: &output) }
    }

    func write(_ reply: DeleteRangeResponse, to output: inout OutputBuffer) {
        output.line("\(reply.deleted)")
        for entry in reply.prevKVs { write(entry, to: &output) }
    }
}

extension OutputBuffer {
    mutating func fields(of reply: RangeResponse) {
        for entry in reply.kvs { fields(of: entry) }
        field("More", reply.more)
        field("Count", reply.count)
    }

    mutating func fields(of reply: PutResponse) { if let entry = reply.prevKV { fields(of: entry, "Prev") } }

    mutating func fields(of reply: DeleteRangeResponse) {
        field("Deleted", reply.deleted)
        for entry in reply.prevKVs { fields(of: entry, "Prev") }
    }
}
