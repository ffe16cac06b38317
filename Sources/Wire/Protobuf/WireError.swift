// WireError.swift: decoding errors that name the byte and the field.
//
// To find out why a log cannot be read, an operator or a developer needs to know what is wrong, at which byte of the
// input, and in which field. The path of field numbers is built only while an error is passed on to the enclosing
// messages, so decoding valid input has no extra cost:
//
//     0a 03 12 05 61           field 1 contains a message of 3 bytes, and field 2 of that message should have 5 bytes
//              ^ byte 3        "at byte 3, in field 1.2: the input ends in the middle of the value"
//
// READ NEXT  Schema.swift

public struct WireError: Error, Hashable, Sendable, CustomStringConvertible {
    public enum Kind: Hashable, Sendable {
        /// A value extends past the end of the message that contains it.
        case truncated
        /// A number with more than ten bytes.
        case oversizedVarint
        /// A field number of 0 or above 2^31 - 1.
        case badFieldNumber
        /// The undefined wire types 6 and 7.
        case badWireType(UInt8)
        /// A known field with another wire type than expected. The first value is the one in the input.
        case wrongWireType(UInt8, expected: UInt8)
        /// The end of a group without its start.
        case strayGroupEnd
        /// More levels of nested messages than allowed (`WireReader.depthLimit` or `storedDepthLimit`).
        case tooDeep
        /// A list whose elements are in several parts of a split message, which a view cannot represent
        /// (WireView.swift).
        case split
        /// A string that isn't valid UTF-8 (`WireOptions.requiresUTF8`).
        case invalidUTF8
        /// Something that decoders may disagree about (`WireOptions.requiresPlainEncoding`).
        case unusualEncoding
    }

    public let kind: Kind
    /// In bytes from the start of the whole input.
    public let offset: Int
    /// The numbers of the enclosing fields, outermost first.
    public var path: [UInt32] { enclosing + (field == 0 ? [] : [field]) }
    // The innermost field is stored separately, so creating an error doesn't allocate. That matters when a reader skips
    // thousands of fields that each cause one (WireOptions.swift).
    let field: UInt32
    private var enclosing: [UInt32] = []

    /// `field` is the number of the field, or 0 if the error is not inside a field.
    public init(_ kind: Kind, at offset: Int, field: UInt32 = 0) {
        self.kind = kind
        self.offset = offset
        self.field = field
    }

    /// The same error with the enclosing field `field` added to its path.
    public func inside(_ field: UInt32) -> WireError {
        var error = self
        error.enclosing.insert(field, at: 0)
        return error
    }

    public var description: String {
        // A path can have thousands of numbers, which would push the reason out of a log line.
        let numbers = path.prefix(20).map { String($0) }.joined(separator: ".") + (path.count > 20 ? "..." : "")
        let location = path.isEmpty ? "" : ", in field \(numbers)"
        return "at byte \(offset)\(location): \(reason)"
    }

    private var reason: String {
        switch kind {
        case .truncated: "the input ends in the middle of the value"
        case .oversizedVarint: "the number has more than ten bytes"
        case .badFieldNumber: "the field number is invalid"
        case .badWireType(let type): "wire type \(type) does not exist"
        case .wrongWireType(let type, let expected):
            "the field should be \(name(of: expected)) but is \(name(of: type)); this may be another type of message"
        case .strayGroupEnd: "the end of a group without its start"
        case .split: "the elements of a list are in different parts of a split message"
        case .invalidUTF8: "string field contains invalid UTF-8"
        case .unusualEncoding: "the encoding is unusual"
        case .tooDeep: "messages are nested too deeply (a client may send \(WireReader.depthLimit) levels)"
        }
    }

    private func name(of wireType: UInt8) -> String {
        switch wireType {
        case WireType.varint: "a number"
        case WireType.fixed64: "eight bytes"
        case WireType.lengthDelimited: "bytes with a length"
        case WireType.fixed32: "four bytes"
        default: "a group"
        }
    }
}
