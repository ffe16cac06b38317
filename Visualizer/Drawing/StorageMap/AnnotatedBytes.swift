// AnnotatedBytes.swift: labeling the bytes of a write-ahead log (WAL) record or a database page.
//
// The browser's disk viewer shows a hex dump and explains what each group of bytes means. This file splits the bytes
// into fields, and gives each field a name and a readable value:
//
//     10 02        18 05         0a 01 78      12 01 31
//     term 2       index 5       key x         value 1
//
// The regular decoders don't report where each field was, so we parse the bytes again here. Protobuf field names come
// from the generated schemas (Schema.swift). The fixed layouts follow Frame.swift, Meta.swift and Node.swift.
//
// We don't verify checksums, so corrupt data is labeled too, up to the point where it can no longer be parsed.
//
// READ NEXT  SpaceUse.swift

import BoltFile
package import Bytes
import Drawing
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RaftMessages
import WriteAheadLog

package struct AnnotatedBytes {
    package struct Field {
        /// What a field is in the structure of a B+tree node. The browser groups a leaf's fields by this.
        package enum Role: String { case other, elementHeader, bucket, revision, tombstone, key, value }

        /// The field's byte offsets within the record or page.
        package let range: Range<Int>
        package let name: String
        package let value: String
        package let role: Role
        /// The main revision of a revision or a tombstone, and otherwise 0.
        package let revision: Int
    }

    /// A longer key or value is shown as its first `previewBytes`, followed by its length.
    private static let maxShownBytes = 24
    private static let previewBytes = 8

    /// The whole record or page.
    private let source: ByteView
    private var unsortedFields: [Field] = []

    /// The fields, in the order they appear in the bytes.
    package var fields: [Field] { unsortedFields.sorted { $0.range.lowerBound < $1.range.lowerBound } }

    /// Labels `bytes`, which must be a view into `source`. Empty fields are ignored.
    private mutating func add(
        _ bytes: ByteView, name: String, value: String, role: Field.Role = .other, revision: Int = 0
    ) {
        let start = bytes.offset(in: source)
        guard !bytes.isEmpty else { return }
        let range = start..<start + bytes.count
        unsortedFields.append(Field(range: range, name: name, value: value, role: role, revision: revision))
    }

    private static func preview(_ bytes: ByteView) -> String {
        if bytes.count <= maxShownBytes { return Typography.printable(bytes) }
        return "\(Typography.printable(bytes.prefix(previewBytes)))… \(bytes.count) bytes"
    }

    // MARK: - WAL records

    /// Labels a WAL frame, which consists of a length, a protobuf record and padding up to the next word boundary.
    package init(record frame: ByteView) {
        source = frame
        guard frame.count >= Frame.wordBytes else { return }
        let length = Frame.split(frame.littleEndian(at: 0)).recordBytes
        add(frame.prefix(Frame.wordBytes), name: "length", value: "\(length) bytes")

        // The length may be corrupt, so it doesn't necessarily match the bytes we have.
        let body = frame.dropFirst(Frame.wordBytes)
        addMessage("walpb.Record", body.prefix(min(length, body.count)))
        if length < body.count, body.count - length < Frame.wordBytes {
            add(body.dropFirst(length), name: "padding", value: "")
        }
    }

    // MARK: - Protobuf messages

    /// The varint that starts a protobuf field. Its low three bits give the encoding, and the rest the field's number.
    private struct FieldTag {
        enum Encoding: UInt64 {
            case varint = 0
            case lengthDelimited = 2
        }

        let encoding: Encoding
        let number: UInt64

        /// Returns nil for any other encoding.
        init?(_ varint: UInt64) {
            guard let encoding = Encoding(rawValue: varint & 0b111) else { return nil }
            self.encoding = encoding
            number = varint >> 3
        }
    }

    private static let messageSchemas = RaftMessagesSchema.messages + EtcdAPISchema.messages
    private static let enumSchemas = RaftMessagesSchema.enums + EtcdAPISchema.enums

    /// WAL records and log entries declare their `data` field as plain bytes, but it holds another message. This table
    /// says which one, given the enum value in the preceding `type` field.
    private static let payloadMessages = [
        "METADATA": "walpb.Metadata",
        "ENTRY": "raftpb.Entry",
        "STATE": "raftpb.HardState",
        "SNAPSHOT": "walpb.Snapshot",
        "EntryNormal": "etcdserverpb.InternalRaftRequest",
        "EntryConfChange": "raftpb.ConfChange",
    ]

    /// Labels a message's fields, and those of nested messages. Stops at the first malformed or unknown field.
    private mutating func addMessage(_ messageName: String, _ bytes: ByteView) {
        guard let schema = Self.messageSchemas.first(where: { $0.name == messageName }) else { return }
        var cursor = ByteCursor(bytes)
        var payloadMessage: String?
        while cursor.position < bytes.count {
            // Both encodings follow the tag with a varint, which is either the field's value or its length.
            let start = cursor.position
            guard let tag = try? FieldTag(cursor.readVarint()), let varint = try? cursor.readVarint() else { return }
            guard let field = schema.fields.first(where: { UInt64($0.number) == tag.number }) else { return }
            let tagAndVarint = bytes[start..<cursor.position]
            let schemaName = field.name.lowercased()
            let name = field.name == "crc" ? "checksum" : schemaName

            switch tag.encoding {
            case .varint:
                let enumCase = Self.enumCaseName(for: varint, in: field)
                if schemaName == "type" { payloadMessage = enumCase.flatMap { Self.payloadMessages[$0] } }
                let radix = field.name == "crc" ? 16 : 10
                add(tagAndVarint, name: name, value: enumCase ?? String(varint, radix: radix))

            case .lengthDelimited:
                guard let contents = try? cursor.take(Int(clamping: varint)) else { return }
                var nestedMessage = schemaName == "data" ? payloadMessage : nil
                if case .message(let declaredMessage) = field.kind { nestedMessage = declaredMessage }

                if let nestedMessage {
                    add(tagAndVarint, name: name, value: "\(varint) bytes")
                    addMessage(nestedMessage, contents)
                } else {
                    let role = Self.role(of: field, in: schema)
                    add(bytes[start..<cursor.position], name: name, value: Self.preview(contents), role: role)
                }
            }
        }
    }

    /// Picks out the key and the value among a stored revision's fields.
    private static func role(of field: FieldSchema, in message: MessageSchema) -> Field.Role {
        switch (message.name, field.name) {
        case ("mvccpb.KeyValue", "key"): .key
        case ("mvccpb.KeyValue", "value"): .value
        default: .other
        }
    }

    /// Returns the schema's name for an enum value, or nil if the field isn't an enum or the value is unknown.
    private static func enumCaseName(for value: UInt64, in field: FieldSchema) -> String? {
        guard case .enumeration(let enumName) = field.kind else { return nil }
        guard let schema = enumSchemas.first(where: { $0.name == enumName }) else { return nil }
        return schema.values.first { UInt64(exactly: $0.number) == value }?.name
    }

    // MARK: - Database pages

    /// A little-endian integer in a fixed layout.
    private struct IntegerField {
        let name: String
        let bytes: Int
        var radix = 10
        /// Values to show by name instead of as a number.
        var valueNames: [UInt64: String] = [.max: "none"]
    }

    private static let pageHeaderLayout = [
        IntegerField(name: "page", bytes: 8),
        IntegerField(name: "kind", bytes: 2, valueNames: [1: "branch", 2: "leaf", 4: "meta"]),
        IntegerField(name: "elements", bytes: 2),
        IntegerField(name: "more pages", bytes: 4),
    ]

    private static let metaLayout = [
        IntegerField(name: "magic", bytes: 4, radix: 16),
        IntegerField(name: "version", bytes: 4),
        IntegerField(name: "page size", bytes: 4),
        IntegerField(name: "flags", bytes: 4),
        IntegerField(name: "root page", bytes: 8),
        IntegerField(name: "sequence", bytes: 8),
        IntegerField(name: "free list", bytes: 8),
        IntegerField(name: "pages used", bytes: 8),
        IntegerField(name: "transaction", bytes: 8),
        IntegerField(name: "checksum", bytes: 8, radix: 16),
    ]

    private static let bucketHeaderLayout = [
        IntegerField(name: "root page", bytes: 8),
        IntegerField(name: "sequence", bytes: 8),
    ]

    /// Labels a database page. `bytes` must be a view into `tree`'s file that covers the page and its overflow pages.
    package init(page: Int, _ bytes: ByteView, in tree: TreeMap) {
        source = bytes
        if page < PageFormat.metaPageCount { addIntegers(Self.pageHeaderLayout + Self.metaLayout, bytes) }
        if let node = tree.rawPages.node(at: page), node.bytes.count <= bytes.count { addNode(node) }
    }

    private mutating func addIntegers(_ layout: [IntegerField], _ bytes: ByteView) {
        var cursor = ByteCursor(bytes)
        for field in layout {
            guard let fieldBytes = try? cursor.take(field.bytes) else { return }
            var number: UInt64 = 0
            for byte in fieldBytes.array.reversed() { number = number << 8 | UInt64(byte) }
            add(fieldBytes, name: field.name, value: field.valueNames[number] ?? String(number, radix: field.radix))
        }
    }

    /// Labels a B+tree node: its page header, an array of element headers, and the keys and values they point to.
    /// `isInline` is set for a small bucket's node that's embedded in its parent, where we don't look for more buckets.
    private mutating func addNode(_ node: RawNode, isInline: Bool = false) {
        addIntegers(Self.pageHeaderLayout, node.bytes)
        for index in 0..<node.count {
            if let child = node.child(index) {
                addElementHeader(index, of: node, pointingTo: "page \(child.page)")
                addKey(child.firstKey)
                continue
            }

            guard let element = node.element(index) else { return }
            addElementHeader(index, of: node, pointingTo: "at byte \(element.key.offset(in: source))")
            let isRevision = StoredKey(element.key) != nil
            if isRevision {
                addKey(element.key)
                addMessage("mvccpb.KeyValue", element.value)
            } else if element.isBucket, !isInline {
                addBucket(name: element.key, value: element.value)
            } else {
                addKey(element.key)
                addUntypedValue(element.value)
            }
        }
    }

    private mutating func addElementHeader(_ index: Int, of node: RawNode, pointingTo target: String) {
        let start = PageFormat.headerBytes + index * PageFormat.elementHeaderBytes
        let header = node.bytes[start..<start + PageFormat.elementHeaderBytes]
        add(header, name: "element \(index)", value: target, role: .elementHeader)
    }

    /// Labels a B+tree key, decoding it if it's a revision.
    private mutating func addKey(_ key: ByteView) {
        guard let storedKey = StoredKey(key) else {
            add(key, name: "key", value: Self.preview(key), role: .key)
            return
        }
        let role: Field.Role = storedKey.isTombstone ? .tombstone : .revision
        let mainRevision = Int(clamping: storedKey.revision.main.rawValue)
        add(key, name: role.rawValue, value: storedKey.revision.description, role: role, revision: mainRevision)
    }

    private mutating func addBucket(name: ByteView, value: ByteView) {
        add(name, name: "bucket", value: Self.preview(name), role: .bucket)
        addIntegers(Self.bucketHeaderLayout, value)
        if case .inline(let node) = RawNode.BucketRoot(value) { addNode(node, isInline: true) }
    }

    /// Labels a value whose type we have to guess. etcd stores counters as 64-bit big-endian integers, which normally
    /// start with a zero byte. Text doesn't.
    private mutating func addUntypedValue(_ value: ByteView) {
        let looksLikeInteger = value.count == MemoryLayout<UInt64>.size && value[0] == 0
        let text = looksLikeInteger ? "\(value.bigEndian(at: 0, as: UInt64.self))" : Self.preview(value)
        add(value, name: "value", value: text, role: .value)
    }
}
