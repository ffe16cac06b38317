// HeaderList.swift: the header fields of a request or response, in one allocation.
//
// A request has about ten header fields. Stored as an array of string pairs, they would need twenty allocations,
// although we usually read only four of them. Instead, they are stored one after the other in a single buffer:
//
//     +--------+---------+-------+-------+--------+---------+- - -
//     | name n | value m | n B   | m B   | name n | value m |            lengths are 4 bytes each
//     +--------+---------+-------+-------+--------+---------+- - -
//
// A lookup walks the list. It compares the lengths of about ten names, and usually the bytes of only one.
//
// Names are lowercase, as HTTP/2 requires. The HTTP/1.1 parser converts them, and also adds HTTP/2's pseudo-header
// fields (`:method`, `:path`, `:authority`, `:scheme`, `:status`), so other modules needn't know which version a client
// uses.
//
// RULES    HTTP2Session-L1  A list that was validated as a request's head may be shared with later requests that have
//              the same head (HeadReceiver.swift), and must not change until `removeAll` has emptied it for reuse.
//
// READ NEXT  HeadRules.swift

package import Bytes
internal import CNGHTTP2

/// Each field starts with two 32-bit lengths: the name's, then the value's.
private let prefixBytes = 8
private let valueLengthOffset = 4

/// An ordered list of header fields.
///
/// SAFETY (`@safe`): only this class allocates, grows and frees `base`. Every write reserves its space first, and reads
/// return views of bytes that were written.
@safe
package final class HeaderList {
    private static let initialCapacity = 384

    private var base: UnsafeMutableRawPointer
    private var capacity = HeaderList.initialCapacity
    /// How many bytes at `base` hold fields.
    private var used = 0
    /// The number of fields.
    package private(set) var count = 0

    /// The result of `HeadRules.validate`. Once it's set, requests may share the list, so it mustn't change
    /// (HTTP2Session-L1).
    var validity: HeadValidity?
    /// Whether several requests had this same head, so that it is worth caching what was parsed from it.
    package internal(set) var isRepeated = false
    /// What a caller has parsed from these fields. Cached for later requests with the same head, so it must depend on
    /// nothing but the fields.
    package var reading: AnyObject?

    package init() { unsafe base = .allocate(byteCount: Self.initialCapacity, alignment: 16) }

    // SAFETY: `base` was allocated by this class, and there are no other references to the list.
    deinit { unsafe base.deallocate() }

    /// For tests and rarely executed code.
    package convenience init(_ fields: [(String, String)]) {
        self.init()
        for (name, value) in fields { append(name, value) }
    }

    /// Empties the list but keeps its capacity.
    package func removeAll() {
        // SAFETY: `base` holds `used` bytes, whose views expire here.
        unsafe Poison.fill(base, count: used)
        used = 0
        count = 0
        validity = nil
        isRepeated = false
        if reading != nil { reading = nil }
    }

    /// The size as defined for SETTINGS_MAX_HEADER_LIST_SIZE: names, values and 32 bytes per field.
    package var listBytes: Int { used + (32 - prefixBytes) * count }

    /// Whether the buffer is small enough to keep for reuse.
    var isSmall: Bool { capacity <= 1024 }

    // MARK: Writing

    /// Appends a field. The name must be in lower case.
    package func append(name: ByteView, value: ByteView) {
        precondition(validity == nil, "HTTP2Session-L1: a head that requests may share must not change")
        let bytes = prefixBytes + name.count + value.count
        if capacity - used < bytes { grow(by: bytes) }
        // SAFETY: `grow` has reserved `bytes` bytes after `used`. The views do not point into this buffer.
        let pointer = unsafe base + used
        unsafe pointer.storeBytes(of: UInt32(name.count), as: UInt32.self)
        unsafe pointer.storeBytes(of: UInt32(value.count), toByteOffset: valueLengthOffset, as: UInt32.self)
        unsafe name.withUnsafeBytes { source in
            if let start = source.baseAddress {
                unsafe (pointer + prefixBytes).copyMemory(from: start, byteCount: source.count)
            }
        }
        unsafe value.withUnsafeBytes { source in
            guard let start = source.baseAddress else { return }
            unsafe (pointer + prefixBytes + name.count).copyMemory(from: start, byteCount: source.count)
        }
        used += bytes
        count += 1
    }

    /// Appends the first `fields` fields of another list, which occupy `bytes` bytes there.
    func append(firstOf other: HeaderList, bytes: Int, fields: Int) {
        precondition(validity == nil && bytes <= other.used, "HTTP2Session-L1: \(bytes) of \(other.used) bytes")
        if capacity - used < bytes { grow(by: bytes) }
        // SAFETY: the check above ensures that `other` contains `bytes` bytes. `grow` has reserved the space here.
        unsafe (base + used).copyMemory(from: other.base, byteCount: bytes)
        used += bytes
        count += fields
    }

    /// Reallocates the buffer to fit `bytes` more bytes, at least doubling it.
    private func grow(by bytes: Int) {
        capacity = Swift.max(capacity * 2, used + bytes)
        let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 16)
        // SAFETY: `base` contains `used` bytes, and the new buffer is larger.
        unsafe larger.copyMemory(from: base, byteCount: used)
        unsafe base.deallocate()
        unsafe base = larger
    }

    package func append(_ name: StaticString, literal value: StaticString) {
        append(name: ByteView(literal: name), value: ByteView(literal: value))
    }

    package func append(_ name: StaticString, _ value: ByteView) {
        append(name: ByteView(literal: name), value: value)
    }

    package func append(_ name: String, _ value: String) {
        let nameBytes = ByteSlice(utf8: name)
        let valueBytes = ByteSlice(utf8: value)
        append(name: nameBytes.view, value: valueBytes.view)
    }

    package func append(_ name: StaticString, number: Int) {
        var digits = ByteBuffer(capacity: 24)
        digits.append(decimal: number)
        append(name, digits.view)
    }

    // MARK: Comparing

    /// The size of all fields in this buffer, in bytes.
    var usedBytes: Int { used }

    /// If the field at offset `offset` has this name and value, returns the offset of the next field; otherwise nil.
    func nextOffset(after offset: Int, ifFieldIs name: ByteView, _ value: ByteView) -> Int? {
        guard offset < used else { return nil }
        // SAFETY: a field begins at `offset`, which is 0 or a result of this method. `append` has written two lengths
        // there, followed by as many bytes as they specify.
        let start = unsafe UnsafeRawPointer(base) + offset
        guard unsafe Int(start.loadUnaligned(as: UInt32.self)) == name.count,
            unsafe Int(start.loadUnaligned(fromByteOffset: valueLengthOffset, as: UInt32.self)) == value.count,
            unsafe ByteView(unsafeStart: start + prefixBytes, count: name.count) == name,
            unsafe ByteView(unsafeStart: start + prefixBytes + name.count, count: value.count) == value
        else { return nil }
        return offset + prefixBytes + name.count + value.count
    }

    /// Whether both lists are equal up to offset `offset`, and this one continues with a field of this name and value.
    func continues(like other: HeaderList, to offset: Int, with name: ByteView, _ value: ByteView) -> Bool {
        guard offset <= used, offset <= other.used else { return false }
        // SAFETY: both lists contain at least `offset` bytes, as checked above.
        let prefix = unsafe ByteView(unsafeStart: base, count: offset)
        let otherPrefix = unsafe ByteView(unsafeStart: other.base, count: offset)
        return prefix == otherPrefix && nextOffset(after: offset, ifFieldIs: name, value) != nil
    }

    // MARK: Reading

    /// One field. Both views are valid until the list changes or is released.
    package struct Field {
        /// In lower case.
        package let name: ByteView
        /// Without spaces before and after it.
        package let value: ByteView
    }

    /// SAFETY (`@safe`): `pointer` moves from field to field and stops at `end`. `append` has written whole fields in
    /// between.
    @safe
    package struct Iterator: IteratorProtocol {
        var pointer: UnsafeRawPointer
        let end: UnsafeRawPointer

        package mutating func next() -> Field? {
            guard unsafe pointer < end else { return nil }
            let nameLength = Int(unsafe pointer.loadUnaligned(as: UInt32.self))
            let valueLength = Int(unsafe pointer.loadUnaligned(fromByteOffset: valueLengthOffset, as: UInt32.self))
            let field = unsafe Field(
                name: ByteView(unsafeStart: pointer + prefixBytes, count: nameLength),
                value: ByteView(unsafeStart: pointer + prefixBytes + nameLength, count: valueLength))
            // SAFETY: the next field begins after the value.
            unsafe pointer += prefixBytes + nameLength + valueLength
            return field
        }
    }

    /// The value of the first field with this name.
    package subscript(_ name: StaticString) -> ByteView? {
        var fields = makeIterator()
        while let field = fields.next() {
            if field.name.equals(name) { return field.value }
        }
        return nil
    }

    /// The value of the first field with this name, as a string.
    package func text(_ name: StaticString) -> String? { self[name].map(\.lossyText) }

    /// All fields as strings, for logs and tests.
    package var pairs: [(name: String, value: String)] { map { ($0.name.lossyText, $0.value.lossyText) } }
}

extension HeaderList: Sequence {
    package func makeIterator() -> Iterator {
        // SAFETY: `used` bytes were written at `base`.
        unsafe Iterator(pointer: UnsafeRawPointer(base), end: UnsafeRawPointer(base) + used)
    }
}

extension ByteView {
    package func equals(_ literal: StaticString) -> Bool {
        // SAFETY: a static string is never freed.
        unsafe self == ByteView(unsafeStart: literal.utf8Start, count: literal.utf8CodeUnitCount)
    }

    /// Compares without regard to case (ASCII). The literal must be in lower case.
    package func equalsIgnoringCase(_ literal: StaticString) -> Bool {
        guard count == literal.utf8CodeUnitCount else { return false }
        for index in 0..<count {
            // SAFETY: `index` is less than the length of the literal, as checked above.
            let expected = unsafe literal.utf8Start[index]
            var byte = self[index]
            // In ASCII, setting bit 0x20 turns an uppercase letter into lowercase.
            if byte >= UInt8(ascii: "A"), byte <= UInt8(ascii: "Z") { byte |= 0x20 }
            if byte != expected { return false }
        }
        return true
    }

    /// Parses a decimal number. Nil if there's anything but digits, or if it exceeds `Int.max`.
    package var decimal: Int? {
        let digitsInIntMax = 19
        guard count > 0, count <= digitsInIntMax else { return nil }
        var number = 0
        for index in 0..<count {
            // Bytes below "0" wrap around, so one comparison rejects every non-digit.
            let digit = self[index] &- UInt8(ascii: "0")
            guard digit <= 9 else { return nil }
            let (product, productOverflowed) = number.multipliedReportingOverflow(by: 10)
            let (sum, sumOverflowed) = product.addingReportingOverflow(Int(digit))
            if productOverflowed || sumOverflowed { return nil }
            number = sum
        }
        return number
    }
}

/// The head of a response that is always the same, such as "200 OK" with a fixed content type.
///
/// The list is created once and never freed, so nghttp2 can keep pointers to its fields instead of copying them, and
/// using it needs no reference counting.
///
/// SAFETY (`@safe`, `@unchecked Sendable`): the list and its fields are never freed and never changed.
@safe
package struct ImmortalHeaders: @unchecked Sendable {
    private let list: Unmanaged<HeaderList>
    /// The fields as nghttp2 expects them.
    let fields: UnsafeMutablePointer<nghttp2_nv>
    let count: Int

    package init(_ build: (HeaderList) -> Void) {
        let headers = HeaderList()
        build(headers)
        count = headers.count
        let flags = UInt8(NGHTTP2_NV_FLAG_NO_COPY_NAME.rawValue | NGHTTP2_NV_FLAG_NO_COPY_VALUE.rawValue)
        // SAFETY: the list is retained forever, so pointers into it stay valid, as the flags promise. The memory for
        // the fields is never freed either, and has capacity for all of them.
        unsafe list = .passRetained(headers)
        unsafe fields = .allocate(capacity: max(count, 1))
        for (index, field) in headers.enumerated() {
            unsafe (fields + index).initialize(to: nghttp2_nv(field, flags: flags))
        }
    }

    /// Returns a new list with the same fields, to which more can be added.
    package func copy() -> HeaderList {
        // SAFETY: the list is never released.
        unsafe list._withUnsafeGuaranteedRef { list in
            let copy = HeaderList()
            for field in list { copy.append(name: field.name, value: field.value) }
            return copy
        }
    }
}

extension nghttp2_nv {
    /// SAFETY: the result points into the field's list. The flags must make nghttp2 copy the field, unless the list is
    /// never freed.
    @unsafe
    init(_ field: HeaderList.Field, flags: UInt8) {
        let name = unsafe field.name.withUnsafeBytes { unsafe $0.baseAddress?.assumingMemoryBound(to: UInt8.self) }
        let value = unsafe field.value.withUnsafeBytes { unsafe $0.baseAddress?.assumingMemoryBound(to: UInt8.self) }
        // SAFETY: nghttp2 only reads these bytes, although the type of the pointers allows writing.
        unsafe self.init(
            name: UnsafeMutablePointer(mutating: name), value: UnsafeMutablePointer(mutating: value),
            namelen: field.name.count, valuelen: field.value.count, flags: flags)
    }
}
