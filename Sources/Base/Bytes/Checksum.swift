// Checksum.swift: the checksums of etcd's file formats.
//
//     CRC-32C (Castagnoli)  every write-ahead log (WAL) record, every snapshot file, and the HashKV call
//     FNV-1a, 64 bits       the two meta pages at the start of the B+tree file
//
// (OpenSSL computes the SHA-256 at the end of a file that `etcdctl snapshot save` writes.)
//
// CRC-32C interprets the bytes as a long polynomial and takes the remainder of its division by 0x1EDC6F41. Most
// processors have an instruction for it, which crc32c.c uses. Without it, a table of 8 x 256 entries processes eight
// bytes per step. The tests compare the two.
//
// A WAL record's checksum continues from the previous record's instead of starting at 0 (`continuing:`).
// This way a reader also detects a record that is missing or that is left over from an older file.
//
// COST     With the instruction, 8 bytes in 3 cycles. With the table, about 1.5 GB/s.
// READ NEXT  Fingerprint.swift, for hashing keys in memory.

internal import CChecksum

/// The checksum of the write-ahead log and the snapshot files.
public enum CRC32C {
    /// Whether the processor has an instruction for CRC-32C.
    public static let hasInstruction = checksum_crc32c_has_instruction() != 0

    /// `previous` is the checksum of the bytes before these, or 0 at the start.
    public static func checksum(_ bytes: ByteView, continuing previous: UInt32 = 0) -> UInt32 {
        guard hasInstruction else { return checksumByTable(bytes, continuing: previous) }
        // SAFETY: the C function reads exactly `count` bytes and keeps no pointer.
        return unsafe bytes.withUnsafeBytes { raw in
            guard let start = raw.baseAddress else { return previous }
            let typed = unsafe start.assumingMemoryBound(to: UInt8.self)
            return unsafe ~checksum_crc32c_by_instruction(~previous, typed, raw.count)
        }
    }

    /// The version without the instruction. The tests also use it as the reference.
    public static func checksumByTable(_ bytes: ByteView, continuing previous: UInt32 = 0) -> UInt32 {
        var register = ~previous
        var index = 0
        let table = tables.span
        while bytes.count - index >= 8 {
            // Process eight bytes at once. The first four are combined with the register. For each byte, the table that
            // matches the number of bytes after it gives its effect on the result.
            let low = bytes.littleEndian(at: index, as: UInt32.self) ^ register
            let high = bytes.littleEndian(at: index + 4, as: UInt32.self)
            register =
                table[7 * 256 + Int(low & 0xFF)] ^ table[6 * 256 + Int(low >> 8 & 0xFF)]
                ^ table[5 * 256 + Int(low >> 16 & 0xFF)] ^ table[4 * 256 + Int(low >> 24)]
                ^ table[3 * 256 + Int(high & 0xFF)] ^ table[2 * 256 + Int(high >> 8 & 0xFF)]
                ^ table[256 + Int(high >> 16 & 0xFF)] ^ table[Int(high >> 24)]
            index += 8
        }

        // Process the last few bytes one at a time.
        while index < bytes.count {
            register = table[Int((register ^ UInt32(bytes[index])) & 0xFF)] ^ register >> 8
            index += 1
        }
        return ~register
    }

    /// Entry `256 * d + b` is the effect of byte `b` on the register when `d` more bytes follow it.
    private static let tables: [UInt32] = {
        let reversedPolynomial: UInt32 = 0x82F6_3B78
        var table = [UInt32](repeating: 0, count: 8 * 256)

        // Build the first table by long division, one bit at a time. The polynomial's bits are reversed because this
        // CRC processes the lowest bit first.
        for byte in 0..<256 {
            var register = UInt32(byte)
            for _ in 0..<8 { register = register & 1 == 1 ? register >> 1 ^ reversedPolynomial : register >> 1 }
            table[byte] = register
        }

        // Each further table is the previous one advanced by a zero byte.
        for entry in 256..<(8 * 256) {
            let before = table[entry - 256]
            table[entry] = table[Int(before & 0xFF)] ^ before >> 8
        }
        return table
    }()
}

/// FNV-1a with 64 bits. It is weak, but sufficient to detect an incompletely written meta page, its only use in the
/// B+tree file.
public enum FNV1a {
    public static func checksum64(_ bytes: ByteView) -> UInt64 {
        let offsetBasis: UInt64 = 0xCBF2_9CE4_8422_2325
        let prime: UInt64 = 0x0000_0100_0000_01B3
        var sum = offsetBasis
        for index in 0..<bytes.count {
            sum = (sum ^ UInt64(bytes[index])) &* prime
        }
        return sum
    }
}
