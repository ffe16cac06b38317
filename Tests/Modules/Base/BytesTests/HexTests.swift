// HexTests.swift: human-readable formats for bytes: hex strings, quoted keys and hex dumps.

import Bytes
import Testing

@Suite("Formatting bytes as text")
struct HexTests {
    @Test("hex digits can be converted to bytes and back")
    func hexRoundTrips() {
        #expect(ByteSlice([0, 0xAB, 0xFF]).hex == "00abff")
        #expect(ByteSlice(hex: "00 ab\nFF") == ByteSlice([0, 0xAB, 0xFF]))
        #expect(ByteSlice(hex: "0") == nil)
        #expect(ByteSlice(hex: "zz") == nil)
    }

    @Test("a slice's description escapes quotes, backslashes and control characters")
    func descriptionEscapesSpecialBytes() {
        #expect(ByteSlice("a\"b\\c\n\u{0}").description == #""a\"b\\c\x0a\x00""#)
    }

    @Test("a hex dump uses the same format as hexdump -C")
    func dumpMatchesHexdump() {
        var bytes = [UInt8](repeating: 0, count: 64)
        bytes[63] = 0x41
        let expected = """
            00001000  00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00  |................|
            *
            00001030  00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 41  |...............A|
            00001040  68 69 0a                                          |hi.|
            00001043

            """
        let input = ByteSlice(bytes + [0x68, 0x69, 0x0A])
        #expect(input.view.hexDump(from: 0x1000) == expected)
    }
}
