// Fields.swift: how one description of an event serves both encodings, for writing and reading.
//
// An event is written as a compact binary record, which is fast, and as JSON, which people and tools such as jq can
// read. Both forms can also be read back. Separate code for each would mean four places to update for every new field.
// Instead, each event has one function that passes its fields to a visitor, by name and by reference:
//
//     package mutating func fields(_ visitor: inout some FieldVisitor) {
//         visitor.field("term", &term)          compact writer: appends a number
//         visitor.field("granted", &granted)    JSON writer:    "term":5,"granted":true
//     }                                         the readers assign `term` and `granted`
//
// A visitor implements ten primitives, which the protocol FieldVisiting lists. Its extension converts all other types
// of fields, such as terms, members and lists of them, to these primitives.
//
// The fields are passed by reference even for writing, so that one function serves readers and writers. A writer visits
// a copy of the event, which the optimizer removes.
//
// In JSON, numbers that identify something (members, clusters, leases, hashes) are hex strings, as in the
// output of etcdctl. As JSON numbers they could be rounded, because many programs store these as doubles. Quantities
// are JSON numbers.
//
// READ NEXT  TraceBytes.swift

public import Bytes
public import Identifiers

/// A type with named fields: an event, or a part of one.
public protocol FieldGroup: Hashable, Sendable {
    /// Sets all fields to default values. Readers then assign the actual ones.
    init()
    /// Passes every field to the visitor. The order must never depend on the values, because compact records do not
    /// contain field names.
    mutating func fields(_ visitor: inout some FieldVisitor)
}

/// An enum value, such as a role. JSON contains the name of the case, and compact records its raw value. Raw values
/// count from 0 without gaps, so add new cases at the end.
public protocol TraceWord: RawRepresentable<UInt8>, Hashable, Sendable {
    /// The names of the cases, in the order of their raw values. Swift could provide them, but that takes a microsecond
    /// for each. A test checks that the names are correct.
    static var names: [StaticString] { get }
}

extension TraceWord {
    var name: StaticString { Self.names[Int(rawValue)] }

    init?(spelled name: ByteView) {
        for (value, known) in Self.names.enumerated() where name == ByteView(stringLiteral: known) {
            self.init(rawValue: UInt8(value))
            return
        }
        return nil
    }
}

/// The type of a key in an event. An event that is being emitted contains a view of the key's existing memory, which
/// avoids a copy. This is safe because the event exists only during the call of `emit` (rule Bytes-V3). An event that
/// was read from a trace owns its keys.
public protocol TraceKey: Hashable, Sendable {
    init()
    /// Passes itself to a visitor.
    mutating func visit(_ name: StaticString, _ visitor: inout some FieldVisitor)
}

extension TraceBytes: TraceKey {
    /// A reader can assign a new value.
    @inlinable @inline(__always)
    public mutating func visit(_ name: StaticString, _ visitor: inout some FieldVisitor) { visitor.data(name, &self) }
}

extension ByteView: TraceKey {
    /// Only writers can visit a view; it cannot be assigned.
    @inlinable @inline(__always)
    public mutating func visit(_ name: StaticString, _ visitor: inout some FieldVisitor) { visitor.view(name, &self) }
}

/// A reader or writer of fields. It may be noncopyable, so that it can own a buffer.
public typealias FieldVisitor = FieldVisiting & ~Copyable

/// The primitives of a visitor. `name` is nil for the elements of a list.
public protocol FieldVisiting: ~Copyable {
    /// A quantity.
    mutating func unsigned(_ name: StaticString?, _ value: inout UInt64)
    /// A quantity that can be negative.
    mutating func signed(_ name: StaticString?, _ value: inout Int64)
    /// A number that identifies something; a hex string in JSON.
    mutating func identifier(_ name: StaticString?, _ value: inout UInt64)
    mutating func bool(_ name: StaticString?, _ value: inout Bool)
    /// Arbitrary bytes, usually printable: a key or a value.
    mutating func data(_ name: StaticString?, _ value: inout TraceBytes)
    /// A view of such bytes, in an event that is being emitted.
    mutating func view(_ name: StaticString?, _ value: inout ByteView)
    mutating func text(_ name: StaticString?, _ value: inout String)
    mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word)
    /// A list. Readers first fill the array with copies of `blank`, then visit each element.
    mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element,
        _ element: (inout Element, inout Self) -> Void)
    /// A nested object.
    mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void)
}

extension FieldVisiting where Self: ~Copyable {
    /// Only the compact writer visits events that are being emitted, and it has its own implementation. Other visitors
    /// treat a view like any other bytes and ignore changes.
    public mutating func view(_ name: StaticString?, _ value: inout ByteView) {
        var bytes = TraceBytes(value)
        data(name, &bytes)
    }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout UInt64) { unsigned(name, &value) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout Int) {
        var wide = Int64(value)
        signed(name, &wide)
        value = Int(wide)
    }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout Bool) { bool(name, &value) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout String) { text(name, &value) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout TraceBytes) { data(name, &value) }
    /// A key in an event that every put emits (`FrequentEvent`).
    @inlinable @inline(__always)
    public mutating func field<Key: TraceKey>(_ name: StaticString, _ value: inout Key) { value.visit(name, &self) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout Term) { unsigned(name, &value.rawValue) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout LogIndex) { unsigned(name, &value.rawValue) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout Revision) { signed(name, &value.rawValue) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout MemberID) { identifier(name, &value.rawValue) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout ClusterID) { identifier(name, &value.rawValue) }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout LeaseID) {
        var bits = UInt64(bitPattern: value.rawValue)
        identifier(name, &bits)
        value = LeaseID(rawValue: Int64(bitPattern: bits))
    }
    /// A hash, or another number that identifies something.
    @inlinable @inline(__always)
    public mutating func field(hex name: StaticString, _ value: inout UInt64) { identifier(name, &value) }
    /// A reference to an earlier event of the same member and epoch.
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ value: inout EventSequence) { unsigned(name, &value.rawValue) }
    @inlinable @inline(__always)
    public mutating func field<Word: TraceWord>(_ name: StaticString, _ value: inout Word) { word(name, &value) }

    @inlinable @inline(__always)
    public mutating func field<Group: FieldGroup>(_ name: StaticString, _ value: inout Group) {
        group(name) { visitor in value.fields(&visitor) }
    }
    @inlinable @inline(__always)
    public mutating func field(_ name: StaticString, _ values: inout [MemberID]) {
        list(name, &values, blank: .none) { value, visitor in visitor.identifier(nil, &value.rawValue) }
    }
    @inlinable @inline(__always)
    public mutating func field<Group: FieldGroup>(_ name: StaticString, _ values: inout [Group]) {
        list(name, &values, blank: Group()) { value, visitor in visitor.group(nil) { value.fields(&$0) } }
    }
}
