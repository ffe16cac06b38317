// RecordValues.swift: keeps the start of a key's value, and works out whether it may be a Kubernetes Secret.
//
// The API server stores Secrets under PREFIX/secrets/, where the prefix is only /registry by default. But people copy
// them to other keys too, so we also look for the object's kind in its value. That can come after the secret itself:
//
//     {"apiVersion":"v1","data":{"password":"aHVudGVyMg=="},"kind":"Secret", ...
//     |<------- what a trace records ------->|
//
// A database or a running cluster gives us the whole value, which we search before we cut it short. A trace only has
// the start, so there we have to be wary of anything that begins the way a Secret does.
//
// SHOWN BY   test_stored_keys.py
// READ NEXT  CriticalPath.swift

package import Bytes
package import Trace

extension Keyspace.Record {
    /// How much of a stored value we keep. It's enough for the longest Kubernetes type.
    private static let keptValueBytes = 128

    /// Creates a record from the store's own data. `written` must have everything but the value.
    package init(_ written: RevisionWritten, storedValue value: ByteView) {
        // Don't cut a UTF-8 character in two, or the text would be taken for binary data. A character has up to three
        // continuation bytes, which all start with the bits 10.
        var length = min(value.count, Self.keptValueBytes)
        while length < value.count, length > Self.keptValueBytes - 3, value[length] & 0xC0 == 0x80 { length -= 1 }

        var written = written
        written.value = TraceBytes(value, upTo: length)
        written.valueBytes = value.count
        self.init(written: written, value: .stored(hasSecretKind: Self.hasSecretKind(value)))
    }

    package var mayBeSecret: Bool {
        let key = key
        let start = written.value.slice
        defer { withExtendedLifetime((key, start)) {} }
        if key.view.find("/secrets/") != nil { return true }

        switch value {
        case .stored(let hasSecretKind): return hasSecretKind
        case .traced:
            let isCutOff = start.count < written.valueBytes
            return Self.hasSecretKind(start.view) || (isCutOff && Self.hasDataField(start.view))
        case .unknown: return false
        }
    }

    /// Looks for "kind" followed closely by "Secret", which matches an object in JSON, YAML or CBOR.
    private static func hasSecretKind(_ value: ByteView) -> Bool {
        let field: ByteView = "kind"
        let maxSeparatorBytes = 32
        let kind: ByteView = "Secret"

        var start = 0
        while let found = value.find(field, from: start) {
            start = found + field.count
            let end = min(value.count, start + maxSeparatorBytes + kind.count)
            if value[start..<end].find(kind) != nil { return true }
        }
        return false
    }

    /// Looks for the fields that hold a Secret's contents. In CBOR, a four-letter name follows the byte "D".
    private static func hasDataField(_ value: ByteView) -> Bool {
        let fields: [ByteView] = ["\"data\"", "data:", "Ddata", "stringData"]
        return fields.contains { value.find($0) != nil }
    }
}
