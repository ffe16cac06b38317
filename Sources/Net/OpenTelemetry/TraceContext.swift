// TraceContext.swift: parses the header that links a request to the client's distributed trace.
//
//     traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01
//                  |  the ID of the trace              the client's     flags: 1 means that this trace is recorded
//                  version                             span
//
// This is the W3C recommendation "Trace Context". A field that violates it is ignored, as if the client had no span.
//
// This is the last file of the module.

internal import Bytes

/// A trace, and the span in it that is the parent of the next one.
struct TraceContext: Hashable {
    /// The ID of the trace: 128 bits.
    var trace: (high: UInt64, low: UInt64) { (high, low) }
    private var high: UInt64
    private var low: UInt64
    /// The ID of the parent; 0 for the first span of a trace.
    private(set) var span: UInt64
    private(set) var isSampled: Bool

    /// A new trace.
    init() {
        high = .random(in: 1 ... .max)
        low = .random(in: 0 ... .max)
        span = 0
        isSampled = true
    }

    /// Parses the header, whose parts are at fixed offsets. Returns nil if it's invalid.
    init?(traceparent field: ByteView) {
        let standardLength = 55
        let dashOffsets = [2, 35, 52]
        let dash = UInt8(ascii: "-")
        guard field.count >= standardLength, dashOffsets.allSatisfy({ field[$0] == dash }) else { return nil }

        // Version ff is forbidden. Versions after 00 may append more parts, which we ignore.
        guard let version = Self.parseHex(field[0..<2]), version != 0xFF else { return nil }
        if field.count > standardLength {
            guard version > 0, field[standardLength] == dash else { return nil }
        }

        guard let high = Self.parseHex(field[3..<19]),
            let low = Self.parseHex(field[19..<35]),
            let span = Self.parseHex(field[36..<52]),
            let flags = Self.parseHex(field[53..<55])
        else { return nil }

        // An all-zero ID is invalid.
        guard high != 0 || low != 0, span != 0 else { return nil }
        self.high = high
        self.low = low
        self.span = span
        isSampled = flags & 1 == 1
    }

    /// Reads lowercase hex digits.
    private static func parseHex(_ digits: ByteView) -> UInt64? {
        var number: UInt64 = 0
        for position in 0..<digits.count {
            let digit = digits[position]
            switch digit {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): number = number << 4 | UInt64(digit - UInt8(ascii: "0"))
            case UInt8(ascii: "a")...UInt8(ascii: "f"): number = number << 4 | UInt64(digit - UInt8(ascii: "a") + 10)
            default: return nil
            }
        }
        return number
    }
}
