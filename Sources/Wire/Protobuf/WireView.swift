// WireView.swift: reading messages without copying or owning them.
//
// A put request arrives in a network buffer. To check its permissions and to store its value, the server needs the key
// and the value only while the handler runs. For frequently used messages, the generator therefore creates a second
// struct, a view, whose fields point into the buffer:
//
//     buffer     0a 03 6b 65 79 12 05 76 61 6c 75 65 18 ac 02
//                      ^~~~~~~~       ^~~~~~~~~~~~~~
//     View       key, a ByteView      value, a ByteView          lease = 300
//
// A view needs no allocation, no copy and no reference counting. It is valid as long as the buffer (Bytes-V1 in
// ByteView.swift). To keep the message, copy it explicitly: `PutRequest(copying: view)`.
//
// A view has a fixed size, so it cannot contain a list. Instead, a RepeatedView contains the position
// of the first element, the end of the message and the number of elements. A loop over it decodes the elements one by
// one. They were all checked when the view was created, so this cannot fail. Messages nested in them are not checked
// again; otherwise a message at level n would be checked n times.
//
// Protobuf allows a nested message to be split into several parts, which are merged when decoding. A view
// cannot represent a list whose elements are in different parts, and reports an error. Messages that own their data
// have no such limit, and no encoder produces such input.
//
// READ NEXT  WireNumber.swift

public import Bytes

/// A generated view of an encoded message.
public protocol WireView: Sendable {
    /// A view without any fields set.
    init()

    /// Reads all fields and adds them to this view.
    mutating func merge(from reader: inout WireReader) throws(WireError)
}

extension WireView {
    /// Creates a view of a message that is the whole input. Valid as long as the input. `levels` is the maximum
    /// nesting.
    @inlinable
    public init(
        decoding bytes: ByteView, levels: Int = WireReader.depthLimit, options: WireOptions = []
    ) throws(WireError) {
        self.init()
        var reader = WireReader(bytes, levels: levels, options: options)
        try reader.readFields { (reader) throws(WireError) in try merge(from: &reader) }
    }
}

/// A message for which the generator has also created a view.
public protocol WireViewable: WireMessage {
    associatedtype View: WireView

    /// Copies the data of the view, with one allocation for each field of bytes.
    init(copying view: View)
}

/// A list of byte strings in an encoded message.
@frozen
public struct RepeatedBytes: Sendable {
    @usableFromInline var input = ByteView()
    /// The position of the first element's tag, and the end of the message.
    @usableFromInline var start = 0
    @usableFromInline var end = 0
    /// The list's field number. Other fields may lie between its elements, and the iterator skips them.
    @usableFromInline var number: UInt32 = 0
    @inlinable public var count: Int { elementCount }
    @usableFromInline var elementCount = 0

    @inlinable public init() {}

    @inlinable public var isEmpty: Bool { count == 0 }

    /// Adds an element of the message that ends at `end`.
    @inlinable
    mutating func add(_ field: WireField, of input: ByteView, end: Int) throws(WireError) {
        if elementCount == 0 {
            self.input = input
            start = field.offset
            self.end = end
            number = field.number
        } else if end != self.end {
            // This element is in a different part of a split message than the first one.
            throw WireError(.split, at: field.offset, field: field.number)
        }
        elementCount += 1
    }
}

extension RepeatedBytes: Sequence {
    @frozen
    public struct Iterator: IteratorProtocol {
        @usableFromInline var reader: WireReader
        @usableFromInline let number: UInt32

        @inlinable
        init(_ list: RepeatedBytes) {
            reader = WireReader(checked: list.input, from: list.start, to: list.end)
            number = list.number
        }

        @inlinable
        public mutating func next() -> ByteView? {
            do throws(WireError) {
                while let field = try reader.next() {
                    let isElement = field.number == number && field.wireType == WireType.lengthDelimited
                    if isElement { return try reader.view(field) }
                    try reader.skip(field)
                }
                return nil
            } catch {
                preconditionFailure("the bytes under a view changed: \(error)")
            }
        }
    }

    @inlinable public func makeIterator() -> Iterator { Iterator(self) }
    @inlinable public var underestimatedCount: Int { count }
}

/// A list of nested messages in an encoded message. Its elements are views.
@frozen
public struct RepeatedView<Element: WireView>: Sendable, Sequence {
    @usableFromInline var encoded = RepeatedBytes()

    @inlinable public init() {}

    @inlinable public var count: Int { encoded.count }
    @inlinable public var isEmpty: Bool { encoded.isEmpty }
    @inlinable public var underestimatedCount: Int { encoded.count }

    @frozen
    public struct Iterator: IteratorProtocol {
        @usableFromInline var encoded: RepeatedBytes.Iterator

        @inlinable
        init(_ list: RepeatedBytes) { encoded = list.makeIterator() }

        @inlinable
        public mutating func next() -> Element? {
            guard let bytes = encoded.next() else { return nil }
            do throws(WireError) {
                var element = Element()
                var reader = WireReader(checked: bytes, from: 0, to: bytes.count)
                try reader.readFields { (reader) throws(WireError) in try element.merge(from: &reader) }
                return element
            } catch {
                preconditionFailure("the bytes under a view changed: \(error)")
            }
        }
    }

    @inlinable public func makeIterator() -> Iterator { Iterator(encoded) }

    @inlinable
    mutating func add(_ field: WireField, of input: ByteView, end: Int) throws(WireError) {
        try encoded.add(field, of: input, end: end)
    }
}

// MARK: - Reading fields into a view

extension WireReader {
    /// Counts one more element of the list and skips over its bytes.
    @inlinable
    public mutating func append(_ field: WireField, to list: inout RepeatedBytes) throws(WireError) {
        _ = try view(field)
        try list.add(field, of: input, end: end)
    }

    /// Checks the element unless it has been checked before.
    @inlinable @inline(never)
    public mutating func append<Element: WireView>(
        _ field: WireField, to list: inout RepeatedView<Element>
    ) throws(WireError) {
        if isChecked {
            _ = try view(field)
        } else {
            var element = Element()
            try merge(field, into: &element)
        }
        try list.add(field, of: input, end: end)
    }

    /// Reads a nested message. If the field occurs more than once, the later fields are merged into the earlier ones.
    @inlinable @inline(never)
    public mutating func merge<View: WireView>(_ field: WireField, into view: inout View) throws(WireError) {
        var reader = try nested(field)
        do {
            try reader.readFields { (reader) throws(WireError) in try view.merge(from: &reader) }
        } catch {
            throw error.inside(field.number)
        }
    }

    @inlinable @inline(never)
    public mutating func merge<View: WireView>(_ field: WireField, into view: inout View?) throws(WireError) {
        var merged = view ?? View()
        try merge(field, into: &merged)
        view = merged
    }

    /// Reads a message that belongs to a `oneof`. It replaces an earlier value instead of being merged into it.
    @inlinable
    public mutating func viewed<View: WireView>(
        _ field: WireField, as _: View.Type = View.self
    ) throws(WireError) -> View {
        if hasReadOneof { try checkUnusual(at: field.offset) }
        hasReadOneof = true
        var view = View()
        try merge(field, into: &view)
        return view
    }
}
