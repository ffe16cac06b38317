// AnnotatedBytes.swift: a name and a value for each part of a record or a page.
//
//     10 02        18 05         0a 01 78      12 01 31
//     term 2       index 5       key x         value 1
//
// The names of a message come from its table (Schema.swift). Frame.swift, Meta.swift and Node.swift describe the rest.
// No checksum is compared here, so damaged bytes get names, too, as far as they can be read.
//
// READ NEXT  SpaceUse.swift

import BoltFile
package import Bytes
import Diagrams
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RaftMessages
import WriteAheadLog

package struct AnnotatedBytes {
    package struct Field {
        /// What a field is in the structure of a B+tree node. The browser groups a leaf's fields by this.
        package enum Role: String { case other, elementHeader, bucket, revision, tombstone }

        package let range: Range<Int>
        package let name: String
        package let value: String
        package let role: Role
        /// The main revision of a revision or a tombstone, and otherwise 0.
        package let revision: Int
    }

    private let whole: ByteView
    private var found: [Field] = []

    /// In the order of their bytes.
    package var all: [Field] { found.sorted { $0.range.lowerBound < $1.range.lowerBound } }

    private mutating func add(
        _ part: ByteView, _ name: String, _ value: String, role: Field.Role = .other, revision: Int = 0
    ) {
        let start = part.offset(in: whole)
        if !part.isEmpty {
            found.append(
                Field(range: start..<start + part.count, name: name, value: value, role: role, revision: revision))
        }
    }

    private static func text(_ bytes: ByteView) -> String {
        bytes.count <= 24
            ? Typography.printable(bytes) : "\(Typography.printable(bytes.prefix(8)))… \(bytes.count) bytes"
    }

    // MARK: Records

    package init(record frame: ByteView) {
        whole = frame
        guard frame.count >= Frame.wordBytes else { return }
        let length = Frame.split(frame.littleEndian(at: 0)).recordBytes
        let body = frame.dropFirst(Frame.wordBytes)
        add(frame.prefix(Frame.wordBytes), "length", "\(length) bytes")
        addMessage("walpb.Record", body.prefix(min(length, body.count)))
        if length < body.count, body.count - length < 8 { add(body.dropFirst(length), "padding", "") }
    }

    private static let messages = RaftMessagesSchema.messages + EtcdAPISchema.messages
    private static let enums = RaftMessagesSchema.enums + EtcdAPISchema.enums
    /// The message in a field `data`, by the value of the field `type` before it.
    private static let contents = [
        "METADATA": "walpb.Metadata", "ENTRY": "raftpb.Entry", "STATE": "raftpb.HardState",
        "SNAPSHOT": "walpb.Snapshot",
        "EntryNormal": "etcdserverpb.InternalRaftRequest", "EntryConfChange": "raftpb.ConfChange",
    ]

    private mutating func addMessage(_ message: String, _ bytes: ByteView) {
        let fields = Self.messages.first { $0.name == message }?.fields ?? []
        var cursor = ByteCursor(bytes)
        var start = 0
        var type = ""
        while let tag = try? cursor.readVarint(), let number = try? cursor.readVarint(), [0, 2].contains(tag & 7),
            let field = fields.first(where: { UInt64($0.number) == tag >> 3 })
        {
            let name = field.name == "crc" ? "checksum" : field.name.lowercased()
            let head = bytes[start..<cursor.position]
            guard let data = try? cursor.take(tag & 7 == 2 ? Int(clamping: number) : 0) else { return }
            var inner = name == "data" ? Self.contents[type] : nil
            if case .message(let nested) = field.kind { inner = nested }
            if tag & 7 == 0 {
                if name == "type" { type = Self.text(number, of: field) }
                add(head, name, Self.text(number, of: field))
            } else if let inner {
                add(head, name, "\(number) bytes")
                addMessage(inner, data)
            } else {
                add(bytes[start..<cursor.position], name, Self.text(data))
            }
            start = cursor.position
        }
    }

    private static func text(_ number: UInt64, of field: FieldSchema) -> String {
        guard case .enumeration(let name) = field.kind else {
            return String(number, radix: field.name == "crc" ? 16 : 10)
        }
        return enums.first { $0.name == name }?.values.first { UInt64(exactly: $0.number) == number }?.name
            ?? "\(number)"
    }

    // MARK: Pages

    private static let header = [("page", 8), ("kind", 2), ("elements", 2), ("more pages", 4)]
    private static let meta = [
        ("magic", 4), ("version", 4), ("page size", 4), ("flags", 4), ("root page", 8), ("sequence", 8),
        ("free list", 8),
        ("pages used", 8), ("transaction", 8), ("checksum", 8),
    ]

    /// `bytes` are those of this page in the file of `tree`, with all further pages of its node.
    package init(page: Int, _ bytes: ByteView, in tree: TreeMap) {
        whole = bytes
        if page < 2 { addNumbers(Self.header + Self.meta, bytes) }
        if let node = tree.rawPages.node(at: page), node.bytes.count <= bytes.count { addNode(node) }
    }

    private mutating func addNumbers(_ layout: [(String, Int)], _ bytes: ByteView) {
        var cursor = ByteCursor(bytes)
        for (name, count) in layout {
            guard let part = try? cursor.take(count) else { return }
            let number = part.array.reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            let kinds: [UInt64: String] = name == "kind" ? [1: "branch", 2: "leaf", 4: "meta"] : [.max: "none"]
            add(part, name, kinds[number] ?? String(number, radix: ["magic", "checksum"].contains(name) ? 16 : 10))
        }
    }

    private mutating func addNode(_ node: RawNode, isInline: Bool = false) {
        addNumbers(Self.header, node.bytes)
        for index in 0..<node.count {
            let child = node.child(index)
            let element = node.element(index)
            guard let key = child?.firstKey ?? element?.key else { return }
            let location = child.map { "page \($0.page)" } ?? "at byte \(key.offset(in: whole))"
            add(node.bytes[16 * (index + 1)..<16 * (index + 2)], "element \(index)", location, role: .elementHeader)
            if let stored = StoredKey(key) {
                let role: Field.Role = stored.isTombstone ? .tombstone : .revision
                add(
                    key, role.rawValue, stored.revision.description, role: role,
                    revision: Int(clamping: stored.revision.main.rawValue))
                if let element { addMessage("mvccpb.KeyValue", element.value) }
            } else if let element, element.isBucket, !isInline {
                add(key, "bucket", Self.text(key), role: .bucket)
                addNumbers([("root page", 8), ("sequence", 8)], element.value)
                if case .inline(let inner) = RawNode.BucketRoot(element.value) { addNode(inner, isInline: true) }
            } else {
                add(key, "key", Self.text(key))
                guard let value = element?.value else { continue }
                let isNumber = value.count == 8 && value[0] == 0
                add(value, "value", isNumber ? "\(value.bigEndian(at: 0, as: UInt64.self))" : Self.text(value))
            }
        }
    }
}
