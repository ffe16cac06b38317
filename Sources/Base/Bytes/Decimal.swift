// Decimal.swift: fast conversion of integers to decimal and hexadecimal text.
//
// A trace can write a million lines per second with ten numbers each, and the JSON gateway writes every revision in
// decimal. To be fast enough, the conversion produces eight digits at once: it splits the number in the middle, then
// both halves, then all quarters. Each step needs one multiplication for all parts:
//
//     12345678       [   1234       |     5678    ]       two lanes of 32 bits     12345678 / 10000 and the remainder
//                    [  12  |  34   |  56  |  78  ]       four lanes of 16 bits    each / 100 and the remainder
//                    [ 1| 2 | 3| 4  | 5| 6 | 7| 8 ]       eight bytes              each / 10 and the remainder
//     + "0" each     "12345678"
//
// The first digit is in the lowest byte, so the word can be stored as it is. Leading zeroes are shifted out first.
// Division by a constant is done with a multiplication and a shift. This is exact for the numbers that occur here:
//
//     (n * 10486) >> 20  =  n / 100      for every n < 10000
//     (n *   103) >> 10  =  n / 10       for every n < 100
//
// This file also has a fast way to write JSON keys, since most numbers in a trace follow one.
//
// COST     Up to eight digits: about 25 instructions and no loop.
// SHOWN BY  DecimalTests
// READ NEXT  Hex.swift, for showing bytes.

extension ByteBuffer {
    public mutating func append(decimal number: Int) {
        if number < 0 { append(UInt8(ascii: "-")) }
        append(decimal: UInt64(number.magnitude))
    }

    public mutating func append(decimal number: UInt64) {
        if number < 10 { return append(UInt8(ascii: "0") + UInt8(truncatingIfNeeded: number)) }
        if number >= 100_000_000 { return append(manyDigits: number) }
        let digits = Self.eightDigits(number)
        // `1 << 56` marks the last digit as significant, so that at least one digit is written.
        let leadingZeros = (digits | 1 << 56).trailingZeroBitCount >> 3
        store(((digits | Self.asciiZeros) &>> UInt64(leadingZeros &* 8)).littleEndian)
        tail &-= leadingZeros
    }

    /// Appends a number with more than eight digits: the leading ones recursively, then the last eight.
    @inline(never)
    private mutating func append(manyDigits number: UInt64) {
        let (front, back) = number.quotientAndRemainder(dividingBy: 100_000_000)
        append(decimal: front)
        store((Self.eightDigits(back) | Self.asciiZeros).littleEndian)
    }

    /// The character "0" in each byte.
    private static var asciiZeros: UInt64 { 0x3030_3030_3030_3030 }

    /// The digits of a number below 100,000,000 as values 0...9, one per byte, with the first digit in the lowest byte.
    @inline(__always)
    private static func eightDigits(_ number: UInt64) -> UInt64 {
        let (front, back) = number.quotientAndRemainder(dividingBy: 10_000)
        let halves = front | back << 32

        // Split both four-digit lanes into pairs by dividing by 100 (see the file header). The mask removes bits that
        // were shifted in from the neighboring lane.
        let hundreds = (halves &* 10_486) >> 20 & 0x0000_007F_0000_007F
        let quarters = hundreds | (halves &- hundreds &* 100) << 16

        // Split the four pairs into digits in the same way, dividing by 10.
        let tens = (quarters &* 103) >> 10 & 0x000F_000F_000F_000F
        return tens | (quarters &- tens &* 10) << 8
    }

    /// Replaces six bytes at `offset` from the first readable byte by the digits of `number`, with leading zeroes. For
    /// example, the microseconds of a time stamp. `number` must be below a million.
    public mutating func overwrite(sixDigits number: UInt32, at offset: Int) {
        precondition(number < 1_000_000, "six digits hold no more")
        precondition(offset >= 0 && count - offset >= 6, "Bytes-B1: overwriting outside the buffer")

        // Shift out the first two of the eight digits, which are zeros.
        let digits = (Self.eightDigits(UInt64(number)) | Self.asciiZeros) >> 16
        // SAFETY: the six bytes are readable, checked above.
        unsafe base.storeBytes(
            of: UInt32(truncatingIfNeeded: digits).littleEndian, toByteOffset: head + offset, as: UInt32.self)
        unsafe base.storeBytes(
            of: UInt16(truncatingIfNeeded: digits >> 32).littleEndian, toByteOffset: head + offset + 4, as: UInt16.self)
    }

    /// Appends a number in lowercase hexadecimal, without leading zeroes.
    public mutating func append(hex number: UInt64) {
        reserve(48)
        // One digit per four significant bits, rounded up: (64 - leading zeros + 3) / 4.
        let digits = max(1, (67 - number.leadingZeroBitCount) >> 2)
        // SAFETY: reserve made space for 48 bytes. All sixteen digits are first written at 16..<32 after the end of the
        // readable bytes. Then 16 bytes, starting at the first significant digit, are moved down to the end.
        unsafe base.storeBytes(of: Self.hexDigits(UInt32(number >> 32)), toByteOffset: tail + 16, as: UInt64.self)
        unsafe base.storeBytes(
            of: Self.hexDigits(UInt32(truncatingIfNeeded: number)), toByteOffset: tail + 24, as: UInt64.self)
        let position = tail + 32 - digits
        unsafe move(from: position, at: 0)
        unsafe move(from: position, at: 8)
        tail += digits
    }

    /// Copies eight bytes from `position + offset` to `offset` bytes after the end of the readable bytes.
    @inline(__always) @unsafe
    private mutating func move(from position: Int, at offset: Int) {
        // SAFETY: the caller has reserved both ranges.
        unsafe base.storeBytes(
            of: base.loadUnaligned(fromByteOffset: position + offset, as: UInt64.self), toByteOffset: tail + offset,
            as: UInt64.self)
    }

    /// Eight hexadecimal digits in the order in which they are stored in memory.
    ///
    /// The 32 bits of one half of the number are spread over the eight bytes of a word, four bits per byte, with the
    /// first digit in the lowest byte. Two additions then turn each byte into a character:
    ///
    ///     0x5c1f           05 0c 01 0f
    ///     + "0" each       35 3c 31 3f
    ///     + 0x27 for digits from 10 to 15:  35 63 31 66      "5c1f"
    @inline(__always)
    private static func hexDigits(_ number: UInt32) -> UInt64 {
        // Reversing the bytes puts the first digits into the lowest byte. Then each byte is split into two, upper half
        // first.
        var spread = UInt64(number.byteSwapped)
        spread = (spread | spread << 16) & 0x0000_FFFF_0000_FFFF
        spread = (spread | spread << 8) & 0x00FF_00FF_00FF_00FF
        spread = (spread >> 4 | spread << 8) & 0x0F0F_0F0F_0F0F_0F0F
        // Adding 6 sets bit 4 of each byte that is 10 or more, which needs a letter.
        let letters = (spread &+ 0x0606_0606_0606_0606) >> 4 & 0x0101_0101_0101_0101
        return (spread &+ asciiZeros &+ letters &* 0x27).littleEndian
    }

    /// Appends `"name":`, with a comma in front if requested. The name must be ASCII without characters that JSON
    /// escapes. Inlined, so that a name that is known at compile time is written with two or three stores.
    @inlinable @inline(__always)
    public mutating func append(jsonKey name: StaticString, comma: Bool) {
        let length = name.utf8CodeUnitCount
        reserve(length + 4)
        if comma {
            // SAFETY: reserve made space for the name and four more bytes. A static string is never freed.
            unsafe base.storeBytes(of: UInt8(ascii: ","), toByteOffset: tail, as: UInt8.self)
            tail += 1
        }
        unsafe base.storeBytes(of: UInt8(ascii: "\""), toByteOffset: tail, as: UInt8.self)
        unsafe (base + tail + 1).copyMemory(from: name.utf8Start, byteCount: length)
        let quoteAndColon: UInt16 = 0x3A22
        unsafe base.storeBytes(of: quoteAndColon.littleEndian, toByteOffset: tail + length + 1, as: UInt16.self)
        tail += length + 3
    }
}
