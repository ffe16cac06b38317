// WALScanner.swift: reads the records in a write-ahead log (WAL), including those that come after corruption.
//
// A member stops reading at the first invalid record, but salvage keeps going. Each record is stored in a frame
// (Frame.swift), and three properties of that format make this possible:
//
//     A frame starts at a multiple of 8 and encodes its length twice,   so we can search for the next frame.
//     Each checksum continues from the one in the previous record,      so verification can resume after a hole.
//     Each bit of the data affects the checksum differently,            so we can locate a single flipped bit.
//
//     ... | entry 6 | entry 7 000000000000 | entry 9 | entry 10 | ...
//           intact    corrupt   (8 is gone)  unchecked   intact
//
// Entry 9 is probably fine, but we can't verify it, because the checksum that it continues from was in the hole.
//
// READ NEXT  MemberLog.swift

internal import Bytes
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

/// How far a WAL record can be trusted, from least to most.
enum RecordIntegrity: Comparable {
    /// The record is known to be invalid.
    case corrupt
    /// The record looks valid, but we can't confirm that it's right.
    case unchecked
    case intact
}

/// Scans one member's WAL. Pass it the segment files oldest first, since the checksum chain runs through all of them.
struct WALScanner {
    enum ScanEvent {
        case record(RecordType, ByteView, RecordIntegrity)
        /// Records may be missing here.
        case hole
        /// The next record had a flipped bit, which we corrected.
        case correction
    }

    /// The checksum that the next record continues from, or nil after a hole.
    private var checksum: UInt32? = 0
    /// Whether `checksum` came from an intact record.
    private var isChecksumConfirmed = true
    /// Limits the time and memory spent looking for flipped bits in a badly corrupted WAL.
    private var correctionAttemptsLeft = 100
    /// The memory that corrected records point into, so the scanner must outlive them.
    private var correctedCopies: [StableBytes] = []

    /// The size of a segment's first frame, which holds only a checksum.
    static let firstFrameBytes = 16
    /// Frames start at multiples of this many bytes.
    private static let frameAlignment = 8
    /// Enough bytes to cover everything in a frame that precedes the record's data.
    private static let maxHeaderBytes = 24
    /// The longest frame that we try to correct. The more bits there are, the more often other corruption happens to
    /// look like one flipped bit. At this size, the chance is about 1 in 8,000.
    private static let maxCorrectableBytes = 64 << 10
    /// The largest client request that we expect. etcd's default limit is 1.5 MiB.
    private static let maxRequestBytes = 2 << 20
    /// The CRC-32C polynomial, in reversed bit order.
    private static let crcPolynomial: UInt32 = 0x82F6_3B78

    /// Calls `visit` for everything found in one segment. Returns the offset at which the last record ends.
    @discardableResult
    mutating func read(_ file: ByteView, visit: (ScanEvent, _ offset: Int) throws -> Void) rethrows -> Int {
        if !continuesChain(file) { try visit(.hole, 0) }
        var offset = Self.firstFrameBytes
        var trustedFromOffset = 0
        while offset < file.count {
            // The unwritten part of a segment is all zeros.
            let remaining = file.dropFirst(offset)
            var header = FrameHeader(remaining)
            if header == nil, remaining.isAllZero { break }

            // See whether one flipped bit explains an invalid frame. If the frame overlaps a zeroed sector, that's the
            // likelier cause, and we treat the match as a coincidence.
            let isValidAsRead = header.map(isValid) ?? false
            if !isValidAsRead, let corrected = correctFlippedBit(in: remaining),
                !Self.hasZeroedSector(file, in: offset..<offset + corrected.frameBytes)
            {
                header = corrected
                try visit(.correction, offset)
            }

            if let header {
                // Even a corrupt record tells us where the next frame starts and which checksum it continues from.
                var integrity = integrity(of: header)
                checksum = header.checksum
                isChecksumConfirmed = integrity == .intact
                if offset < trustedFromOffset { integrity = min(integrity, .unchecked) }
                try visit(.record(header.type, header.data, integrity), offset)
                offset += header.frameBytes
            } else {
                // There's no recognizable frame here, so search for the next one.
                checksum = nil
                isChecksumConfirmed = false
                try visit(.hole, offset)
                guard let nextOffset = Self.nextFrame(in: file, after: offset) else { break }
                offset = nextOffset
                trustedFromOffset = Self.endOfPossibleValue(in: file, from: nextOffset) ?? 0
            }
        }
        return min(offset, file.count)
    }

    // MARK: - Verifying checksums

    /// Returns whether this segment directly follows the previous one. If not, restarts the chain from its first frame.
    private mutating func continuesChain(_ file: ByteView) -> Bool {
        var storedChecksum: UInt32?
        if file.count >= Self.firstFrameBytes {
            let claimedBytes = Frame.split(file.littleEndian(at: 0)).recordBytes
            let recordBytes = min(Self.firstFrameBytes - Frame.wordBytes, claimedBytes)
            let record = try? Record.View(decoding: file[Frame.wordBytes..<Frame.wordBytes + recordBytes])
            if let record, record.type == .crc { storedChecksum = record.crc }

            // If the second frame continues our checksum, it doesn't matter whether the first one is corrupt.
            if let second = FrameHeader(file.dropFirst(Self.firstFrameBytes)), isValid(second) { return true }
        }
        if storedChecksum != nil, storedChecksum == checksum { return true }

        checksum = storedChecksum
        isChecksumConfirmed = false
        return false
    }

    private func integrity(of header: FrameHeader) -> RecordIntegrity {
        guard checksum != nil else { return .unchecked }
        return isValid(header) ? .intact : .corrupt
    }

    private func isValid(_ header: FrameHeader) -> Bool {
        guard let checksum else { return false }
        let expected = header.type == .crc ? checksum : CRC32C.checksum(header.data, continuing: checksum)
        return header.checksum == expected
    }

    // MARK: - Resuming after a hole

    /// Returns the offset of the next thing that looks like a frame, skipping zeros a sector's length at a time.
    private static func nextFrame(in file: ByteView, after offset: Int) -> Int? {
        var candidate = offset + frameAlignment
        while candidate + Frame.wordBytes < file.count {
            let block = file[candidate..<min(candidate + Frame.sectorBytes, file.count)]
            if block.isAllZero {
                candidate += Frame.sectorBytes
            } else if FrameHeader(file.dropFirst(candidate)) == nil {
                candidate += frameAlignment
            } else {
                return candidate
            }
        }
        return nil
    }

    /// Returns where the chain of frames at `start` ends if it may be part of a client's value, or nil if we trust it.
    ///
    /// A value can itself contain WAL frames, and a search can land inside one. Such a chain would break within the
    /// length of one request, and the WAL's real frames would follow it.
    private static func endOfPossibleValue(in file: ByteView, from start: Int) -> Int? {
        var chain = WALScanner()
        chain.checksum = nil
        var offset = start
        while let header = FrameHeader(file.dropFirst(min(offset, file.count))) {
            guard offset == start || chain.isValid(header) else { break }
            chain.checksum = header.checksum
            offset += header.frameBytes
            if offset - start > maxRequestBytes { return nil }
        }
        let hasLaterFrames = nextFrame(in: file, after: offset - frameAlignment) != nil
        return hasLaterFrames ? offset : nil
    }

    // MARK: - Correcting a flipped bit

    /// Returns a corrected copy of the frame at the start of `bytes`, or nil if we find no bit that makes it valid.
    private mutating func correctFlippedBit(in bytes: ByteView) -> FrameHeader? {
        // A flipped bit in the previous checksum looks just like one in this record's first bytes. Unless that checksum
        // is confirmed, we could end up corrupting a good record.
        guard isChecksumConfirmed, let checksum, correctionAttemptsLeft > 0 else { return nil }
        correctionAttemptsLeft -= 1
        let copy = StableBytes(zeros: min(bytes.count, Self.maxCorrectableBytes))
        copy.write(bytes.prefix(copy.capacity), at: 0)

        // The checksum can point to a bit in the data. It doesn't cover the header, so there we try every bit.
        var candidateBits = Array(0..<8 * min(Self.maxHeaderBytes, copy.capacity))
        if let header = FrameHeader(copy.view),
            let bit = Self.flippedBit(in: header.data, from: checksum, to: header.checksum)
        {
            candidateBits.append(8 * header.data.offset(in: copy.view) + bit)
        }

        func flip(_ bit: Int) { copy.write(copy.view[bit / 8] ^ UInt8(1 << (bit % 8)), at: bit / 8) }
        for bit in candidateBits {
            flip(bit)
            if let header = FrameHeader(copy.view), isValid(header) {
                correctedCopies.append(copy)
                return header
            }
            flip(bit)
        }
        return nil
    }

    /// Whether any disk sector that overlaps `frame` is entirely zeros.
    private static func hasZeroedSector(_ file: ByteView, in frame: Range<Int>) -> Bool {
        let firstSector = frame.lowerBound / Frame.sectorBytes * Frame.sectorBytes
        return stride(from: firstSector, to: frame.upperBound, by: Frame.sectorBytes).contains { sector in
            file[sector..<min(sector + Frame.sectorBytes, file.count)].isAllZero
        }
    }

    /// Returns the bit that has to be flipped for `data` to match its stored checksum, if there is one.
    private static func flippedBit(in data: ByteView, from previous: UInt32, to stored: UInt32) -> Int? {
        // A CRC is the remainder of a division. How a flipped bit changes it depends only on the bit's distance from
        // the end, not on the data. So we compute the change for each distance until we find the one that we observed.
        let difference = CRC32C.checksum(data, continuing: previous) ^ stored
        var remainder: UInt32 = 1
        for bit in (0..<8 * data.count).reversed() {
            remainder = (remainder >> 1) ^ (remainder & 1 == 1 ? crcPolynomial : 0)
            if remainder == difference { return bit }
        }
        return nil
    }
}
