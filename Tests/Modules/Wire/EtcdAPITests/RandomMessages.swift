// RandomMessages.swift: creates random messages of any type from a seed.
//
// Because the messages are encoded from the schema, without the generated structs, a bug in the generated code changes
// their bytes when they are decoded and encoded again.

import Bytes
import EtcdAPI
import Protobuf
import RandomGenerator

/// Creates random messages. The same seed gives the same messages.
struct RandomMessages {
    var random: RandomGenerator
    private let messages = Dictionary(uniqueKeysWithValues: EtcdAPISchema.messages.map { ($0.name, $0) })
    private let enums = Dictionary(uniqueKeysWithValues: EtcdAPISchema.enums.map { ($0.name, $0) })
    /// Whether enum fields are limited to the values that the schema defines.
    private let onlyKnownEnums: Bool

    init(seed: UInt64, onlyKnownEnums: Bool = false) {
        random = RandomGenerator(seed: seed)
        self.onlyKnownEnums = onlyKnownEnums
    }

    /// A random message in canonical encoding. `levels` limits the nesting, since messages can be recursive.
    mutating func message(_ name: String, levels: Int = 4) -> ByteSlice {
        var bytes = ByteBuffer()
        let fields = messages[name]?.fields ?? []
        // At most one field of each oneof is set.
        var chosen: [String: UInt32] = [:]
        for oneof in Set(fields.compactMap(\.oneof)).sorted() {
            let candidates = fields.filter { $0.oneof == oneof }
            let pick = random.roll(candidates.count + 1)
            if pick < candidates.count { chosen[oneof] = candidates[pick].number }
        }
        for field in fields {
            if let oneof = field.oneof, chosen[oneof] != field.number { continue }
            append(field, levels: levels, to: &bytes)
        }
        return bytes.slice()
    }

    /// Appends a field a random number of times, as far as its presence rule allows.
    private mutating func append(_ field: FieldSchema, levels: Int, to bytes: inout ByteBuffer) {
        if case .message = field.kind, levels == 0, field.presence != .required { return }
        switch field.presence {
        case .required, .emptyWhenAbsent: appendValue(field, mayBeZero: true, levels: levels, to: &bytes)
        case .optional: if random.roll(2) == 0 { appendValue(field, mayBeZero: true, levels: levels, to: &bytes) }
        case .implicit:
            // The canonical encoding omits a zero here, unless the field is the chosen case of a oneof.
            if field.oneof != nil {
                appendValue(field, mayBeZero: true, levels: levels, to: &bytes)
            } else if random.roll(2) == 0 {
                appendValue(field, mayBeZero: false, levels: levels, to: &bytes)
            }
        case .repeated: for _ in 0..<random.roll(4) { appendValue(field, mayBeZero: true, levels: levels, to: &bytes) }
        case .packed:
            var numbers = ByteBuffer()
            for _ in 0..<random.roll(4) { numbers.append(varint: number(field.kind, mayBeZero: true)) }
            if !numbers.isEmpty { append(numbers.slice(), field.number, to: &bytes) }
        }
    }

    /// Appends the field's tag and one random value.
    private mutating func appendValue(_ field: FieldSchema, mayBeZero: Bool, levels: Int, to bytes: inout ByteBuffer) {
        switch field.kind {
        case .message(let name): append(message(name, levels: max(levels - 1, 0)), field.number, to: &bytes)
        case .string: append(text(mayBeEmpty: mayBeZero), field.number, to: &bytes)
        case .bytes:
            let count = random.roll(20) + (mayBeZero ? 0 : 1)
            append(
                ByteSlice((0..<count).map { _ in UInt8(truncatingIfNeeded: random.next()) }), field.number, to: &bytes)
        case .bool, .int32, .int64, .uint32, .uint64, .enumeration:
            // A tag is the field number followed by three bits of wire type, which is 0 for a varint.
            bytes.append(varint: UInt64(field.number) << 3)
            bytes.append(varint: number(field.kind, mayBeZero: mayBeZero))
        }
    }

    /// Appends a length-delimited field (wire type 2).
    private func append(_ value: ByteSlice, _ number: UInt32, to bytes: inout ByteBuffer) {
        bytes.append(varint: UInt64(number) << 3 | 2)
        bytes.append(varint: UInt64(value.count))
        bytes.append(value)
    }

    /// Valid UTF-8 that includes multibyte characters and ones that JSON escapes.
    private mutating func text(mayBeEmpty: Bool) -> ByteSlice {
        let pieces = ["a", "B7", " ", "é", "水", "😀", "<&>", "\"", "\\", "\n", "\u{1}", "\u{7F}", "\u{2028}", "/", "'"]
        var text = mayBeEmpty && random.roll(3) == 0 ? "" : "t"
        for _ in 0..<random.roll(6) where !text.isEmpty { text += pieces[random.roll(pieces.count)] }
        return ByteSlice(utf8: text)
    }

    /// A random value for a numeric field, as the bits to encode in its varint.
    private mutating func number(_ kind: FieldSchema.Kind, mayBeZero: Bool) -> UInt64 {
        if mayBeZero, random.roll(4) == 0 { return 0 }
        // The random shift produces varints of every length. Signed kinds are negated a quarter of the time.
        let nonzero = max(random.next() >> UInt64(random.roll(64)), 1)
        switch kind {
        case .bool: return 1
        case .uint64: return nonzero
        case .int64: return random.roll(4) == 0 ? 0 &- nonzero : nonzero
        case .uint32: return max(nonzero & 0xFFFF_FFFF, 1)
        case .int32: return UInt64(bitPattern: max(Int64(nonzero & 0x7FFF_FFFF), 1) * (random.roll(4) == 0 ? -1 : 1))
        case .enumeration(let name):
            let known = (enums[name]?.values ?? []).map(\.number).filter { $0 != 0 || mayBeZero }
            if onlyKnownEnums || random.roll(4) > 0 {
                return UInt64(bitPattern: Int64(known[random.roll(known.count)]))
            }
            // Otherwise pick any nonzero 32-bit value, which the enum probably doesn't define.
            return UInt64(bitPattern: Int64(Int32(truncatingIfNeeded: nonzero | 1)))
        case .string, .bytes, .message: preconditionFailure("\(kind) is not a number")
        }
    }
}
