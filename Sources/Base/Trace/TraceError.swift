// TraceError.swift: why an event couldn't be read, from a compact record or from a line of JSON.
//
// READ NEXT  LineTranscoder.swift

package import Bytes

package enum TraceError: Error, Hashable, Sendable {
    /// A compact record is corrupt.
    case corrupt(ByteError)
    /// A compact record contains an unknown kind of event.
    case unknownKind(UInt64)
    /// A line of JSON contains the name of an unknown event.
    case unknownEvent(String)
    /// In a line of JSON, a field is missing, has the wrong type or is out of range.
    case badField(String)
}

extension TraceError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .corrupt(let error): "a compact trace record is corrupt: \(error)"
        case .unknownKind(let kind): "a compact trace record has the unknown kind \(kind)"
        case .unknownEvent(let name):
            "the event \"\(name)\" is unknown; the trace was probably written by a newer version of this binary"
        case .badField(let name): "the field \"\(name)\" is missing or has an invalid value"
        }
    }
}
