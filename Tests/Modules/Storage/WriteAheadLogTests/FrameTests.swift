// FrameTests.swift: the encoding of single records, compared with records of etcd.

import Bytes
import Protobuf
import RaftMessages
import RandomGenerator
import Simulator
import Testing
import WriteAheadLog

@Suite("Frames")
struct FrameTests {
    /// Length words from a WAL that etcd wrote. If a record is padded, the top byte is 0x80 plus the padding's length.
    @Test(
        "length words are the same as etcd's",
        arguments: [
            (4, 0x8400_0000_0000_0004, 4), (31, 0x8100_0000_0000_001F, 1), (14, 0x8200_0000_0000_000E, 2),
            (112, 112, 0), (25, 0x8700_0000_0000_0019, 7), (1_400_048, 1_400_048, 0),
        ] as [(Int, UInt64, Int)])
    func lengthWords(bytes: Int, word: UInt64, padding: Int) {
        #expect(Frame.lengthWord(recordBytes: bytes) == word)
        #expect(Frame.split(word) == (bytes, padding))
        #expect((bytes + padding).isMultiple(of: 8))
    }

    @Test("a WAL's first records are encoded exactly as by etcd 3.5.1")
    func firstRecordsMatchEtcd() throws {
        let golden = try Golden.bytes("single/log.bytes")
        var checksum: UInt32 = 0
        var buffer = ByteBuffer()
        // Only the data comes from the file. The frame, checksum and padding are computed here.
        buffer.appendFrame(.crc, nil, continuing: &checksum)
        for (type, offset, length) in [(RecordType.metadata, 16, 31), (.snapshot, 56, 14), (.entry, 80, 112)] {
            let record = try Record(decoding: golden[(offset + 8)..<(offset + 8 + length)])
            buffer.appendFrame(type, record.data.view, continuing: &checksum)
        }
        #expect(buffer.count == 200)
        #expect(buffer.slice() == golden.prefix(200))
        #expect(checksum == 0x3844_B4EA)
    }

    @Test("records of any length can be read back")
    func roundTrip() throws {
        var random = RandomGenerator(seed: 7)
        for _ in 0..<200 {
            var buffer = ByteBuffer()
            var writerChecksum: UInt32 = 0
            var expected: [(RecordType, [UInt8])] = []
            for _ in 0..<random.roll(1...8) {
                let type = [RecordType.entry, .state, .metadata, .snapshot][random.roll(0...3)]
                let data = (0..<random.roll(0...700)).map { _ in UInt8(random.roll(0...255)) }
                let slice = ByteSlice(data)
                buffer.appendFrame(type, slice.view, continuing: &writerChecksum)
                #expect(buffer.count.isMultiple(of: 8))
                expected.append((type, data))
            }
            var offset = 0
            var readerChecksum: UInt32 = 0
            for (type, data) in expected {
                let (length, padding) = Frame.split(buffer.view.littleEndian(at: offset))
                let record = try Record(decoding: buffer.view[(offset + 8)..<(offset + 8 + length)])
                readerChecksum = CRC32C.checksum(record.data.view, continuing: readerChecksum)
                #expect(record == Record(type: type, crc: readerChecksum, data: ByteSlice(data)))
                offset += 8 + length + padding
            }
            #expect(offset == buffer.count)
        }
    }

    @Test(
        "invalid records are rejected",
        arguments: [
            "08", "0a00", "1a05 6162", "1800", "1500000000", "00", "0802 23", "ffffffffffffffffffff01",
            "1affffffffffffffff7f",
        ])
    func invalidRecordsAreRejected(bytes: String) throws {
        let slice = try #require(ByteSlice(hex: bytes))
        #expect(throws: WireError.self) { try Record.View(decoding: slice.view) }
    }

    @Test("a frame header is only recognized if its tags and lengths are all valid")
    func frameHeaderValidation() throws {
        // A frame is an 8-byte length, and then the type (tag 08), checksum (tag 10) and data (tag 1a, with a length).
        let cases: [(name: String, hex: String, isFrame: Bool)] = [
            ("an entry", "0800000000000000 0802 1007 1a02 6162", true),
            ("the end of the file", "080000", false),
            ("no type tag", "0800000000000000 0902 1007 1a02 6162", false),
            ("no checksum tag", "0800000000000000 0802 1107 1a02 6162", false),
            ("no data tag", "0800000000000000 0802 1007 1b02 6162", false),
            ("lengths that disagree", "1000000000000000 0802 1007 1a02 6162", false),
            ("a length that overflows", "0800000000000000 0802 1007 1affffffffffffffffff01", false),
        ]
        for (name, hex, isFrame) in cases {
            let bytes = try #require(ByteSlice(hex: hex))
            #expect((FrameHeader(bytes.view) != nil) == isFrame, "\(name)")
        }
    }

    /// `offset` is the position of the body in the file. Sectors start at multiples of 512.
    @Test("a missing sector is detected; a shorter run of zeros does not count")
    func zeroSectors() {
        func hasHole(_ body: [UInt8], at offset: Int) -> Bool {
            let slice = ByteSlice(body)
            return Frame.hasZeroSector(slice.view, at: offset)
        }
        let full = [UInt8](repeating: 1, count: 2000)
        #expect(!hasHole(full, at: 8))
        var hole = full
        for index in (1024 - 8)..<(1536 - 8) { hole[index] = 0 }
        #expect(hasHole(hole, at: 8))
        // The same zeros, shifted by one byte: now both sectors contain a byte that is not zero.
        #expect(!hasHole(hole, at: 9))
        // One byte of the sector is not zero.
        hole[1200] = 7
        #expect(!hasHole(hole, at: 8))
        // The body covers its first and last sectors only partly.
        #expect(hasHole([0, 0, 0, 0, 0, 0, 0, 0] + full, at: 504))
        #expect(!hasHole([0, 0, 0, 0, 0, 0, 0, 0] + full, at: 496))
        #expect(hasHole([UInt8](repeating: 1, count: 512) + [0], at: 512))
        #expect(!hasHole([], at: 0))
    }
}
