// Varint.swift: protobuf's encoding of integers.
//
// Most numbers in a message are small, but any of them may need 64 bits. Protobuf writes a number in groups of seven
// bits, the lowest group first, one group per byte. The top bit of a byte is 1 if another byte follows:
//
//     300 = 0b10_0101100      AC 02        1 0101100   0 0000010
//                                          ^ another byte follows
//
// A 64-bit number takes one to ten bytes. Nine bytes hold 63 bits, so the tenth byte can only be 0 or 1.
//
// Negative numbers of type int64 are written as their 64-bit two's complement, so -1 takes ten bytes. Some fields of
// etcd's API and log can be negative, such as the TTL of a lease, so this case matters.
//
// COST     A number below 128: two comparisons and one store.
// READ NEXT  BackwardWriter.swift, for messages inside messages.

/// The length of the encoded number: 1 to 10 bytes.
@inlinable
public func varintSize(_ number: UInt64) -> Int {
    // The number of significant bits (at least 1) divided by 7 and rounded up. For 1...64 bits, (bits * 9 + 64) / 64
    // gives the same result without a division.
    let bits = 64 - (number | 1).leadingZeroBitCount
    return (bits * 9 + 64) >> 6
}

extension ByteBuffer {
    @inlinable
    public mutating func append(varint number: UInt64) {
        reserve(10)
        var rest = number
        while rest >= 0x80 {
            // SAFETY: at most ten bytes are stored, and reserve made space for ten.
            unsafe base.storeBytes(of: UInt8(truncatingIfNeeded: rest) | 0x80, toByteOffset: tail, as: UInt8.self)
            tail += 1
            rest >>= 7
        }
        unsafe base.storeBytes(of: UInt8(truncatingIfNeeded: rest), toByteOffset: tail, as: UInt8.self)
        tail += 1
    }
}
