// Fingerprint.swift: a fast hash function for keys in memory.
//
// Swift's own hasher resists deliberate collisions well, but takes 15 ns before it has processed a single byte. An
// index that is searched a million times per second needs a faster function, which must still resist clients that
// choose their keys to collide. This one multiplies 64 bits by 64 bits and combines the two halves of the 128-bit
// product with XOR, so every input bit affects every bit of the result. A secret seed prevents a client from computing
// which keys collide.
//
//     h = seed      for each 8 bytes w:   h = fold((h ^ w) * odd number)
//
// COST     3 ns for 8 bytes, then about 0.2 ns per byte. Never store or send the result, since it may differ between
//          builds.
// READ NEXT  Memory.swift, the last file of this module.

extension ByteView {
    /// Hashes the bytes, their count and the seed. The constants are odd numbers with well-mixed bits.
    @inlinable
    public func fingerprint(seed: UInt64) -> UInt64 {
        var state = seed ^ UInt64(truncatingIfNeeded: count) &* 0x9E37_79B9_7F4A_7C15
        var offset = 0
        while count - offset > 8 {
            state = ByteView.fold(state ^ littleEndian(at: offset, as: UInt64.self), 0xA24B_AED4_963E_E407)
            offset += 8
        }
        // The last 1 to 8 bytes. If the key has at least 8 bytes, this reads its last 8, which may overlap the bytes
        // processed above.
        let last: UInt64
        if count >= 8 {
            last = littleEndian(at: count - 8, as: UInt64.self)
        } else if count >= 4 {
            last =
                UInt64(littleEndian(at: 0, as: UInt32.self))
                | UInt64(littleEndian(at: count - 4, as: UInt32.self)) << 32
        } else if count > 0 {
            // The first, middle and last bytes cover any key of one to three bytes.
            last = UInt64(self[0]) | UInt64(self[count >> 1]) << 8 | UInt64(self[count - 1]) << 16
        } else {
            last = 0
        }

        // Mix in the last word, then run one more round to spread its bits.
        state = ByteView.fold(state ^ last, 0x9FB2_1C65_1E98_DF25)
        return ByteView.fold(state ^ 0xD6E8_FEB8_6659_FD93, 0xC2B2_AE3D_27D4_EB4F)
    }

    /// Multiplies two words and XORs the halves of the 128-bit product.
    @inlinable @inline(__always)
    static func fold(_ left: UInt64, _ right: UInt64) -> UInt64 {
        let product = left.multipliedFullWidth(by: right)
        return product.high ^ product.low
    }
}
