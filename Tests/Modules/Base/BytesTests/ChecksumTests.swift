// ChecksumTests.swift: published checksums, and a comparison of the two implementations of CRC-32C.

import Bytes
import RandomGenerator
import Testing

@Suite("Checksums")
struct ChecksumTests {
    /// The examples of RFC 3720, appendix B.4, and the common test string "123456789".
    static let published: [(bytes: [UInt8], sum: UInt32)] = [
        ([UInt8](repeating: 0, count: 32), 0x8A91_36AA),
        ([UInt8](repeating: 0xFF, count: 32), 0x62A8_AB43),
        ((0..<32).map { UInt8($0) }, 0x46DD_794E),
        ((0..<32).reversed().map { UInt8($0) }, 0x113F_DB5C),
        (Array("123456789".utf8), 0xE306_9283),
        ([], 0),
    ]

    @Test("CRC-32C matches the published test vectors", arguments: published)
    func crcMatchesTestVectors(bytes: [UInt8], sum: UInt32) {
        let slice = ByteSlice(bytes)
        #expect(CRC32C.checksum(slice.view) == sum)
        #expect(CRC32C.checksumByTable(slice.view) == sum)
    }

    @Test("hardware, table-based and incremental CRC-32C agree for every length and alignment")
    func crcImplementationsAgree() {
        var random = RandomGenerator(seed: 7)
        let bytes = ByteSlice((0..<600).map { _ in UInt8(random.roll(256)) })
        for length in 0..<560 {
            // Vary the starting offset too, so the input has every alignment.
            let part = bytes[(length % 17)..<(length % 17 + length)].view
            let checksum = CRC32C.checksum(part)
            #expect(checksum == CRC32C.checksumByTable(part))

            // Checksumming the input in two pieces must give the same result.
            let split = random.roll(length + 1)
            let continued = CRC32C.checksum(part.dropFirst(split), continuing: CRC32C.checksum(part.prefix(split)))
            #expect(continued == checksum)
        }
    }

    @Test(
        "FNV-1a matches the published test vectors",
        arguments: [
            ("", 0xCBF2_9CE4_8422_2325 as UInt64), ("a", 0xAF63_DC4C_8601_EC8C), ("foobar", 0x8594_4171_F739_67E8),
        ])
    func fnvMatchesTestVectors(text: String, sum: UInt64) {
        let bytes = ByteSlice(utf8: text)
        #expect(FNV1a.checksum64(bytes.view) == sum)
    }
}
