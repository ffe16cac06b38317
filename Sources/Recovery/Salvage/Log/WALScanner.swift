// WALScanner.swift: reading the records of a log, also those after damage.
//
// A member stops at the first invalid record. We continue, which three properties of the format allow (Frame.swift):
//
//     a frame begins at a multiple of 8, and states its length twice      the next frame can be found after a hole
//     a record stores the checksum from which the next one continues      the chain can be checked from there on
//     a CRC changes in another way for each bit of the data               a single flipped bit can be located
//
//     ... | entry 6 | entry 7 000000000000 | entry 9 | entry 10 | ...
//           intact    damaged     (8 is gone)  unchecked   intact
//
// Entry 9 is probably right, but the checksum from which it continues was in the hole.
//
// A client's value can contain frames, too, and after a hole we cannot see that we are inside one. Frames that we have
// found by searching are therefore unchecked if their chain breaks within the length of a request, and more follow.
//
// READ NEXT  MemberLog.swift

internal import Bytes
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

enum RecordIntegrity: Comparable {
    /// The record is known to be invalid.
    case corrupt
    /// The record looks valid, but we can't confirm that it's right.
    case unchecked
    case intact
}

/// Reads the files of one log, oldest first.
struct WALScanner {
    enum ScanEvent {
        case record(RecordType, ByteView, RecordIntegrity)
        /// Records may be missing here.
        case hole
        /// The next record had a flipped bit.
        case correction
    }

    /// The running checksum. Nil after a hole.
    private var checksum: UInt32? = 0
    /// Whether `checksum` came from an intact record.
    private var isChecksumConfirmed = true
    /// Limits the time and memory spent looking for flipped bits in a badly corrupted WAL.
    private var correctionAttemptsLeft = 100
    /// The memory that corrected records point into, so the scanner must outlive them.
    private var correctedCopies: [StableBytes] = []

    /// The length of the first frame of a file, which contains only a checksum.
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

    /// Returns where the last record ends.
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

    /// Whether nothing is missing between the previous file and this one.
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

    /// Such a sector is the likelier damage, even if one bit would explain the checksum.
    private static func hasZeroedSector(_ file: ByteView, in frame: Range<Int>) -> Bool {
        let firstSector = frame.lowerBound / Frame.sectorBytes * Frame.sectorBytes
        return stride(from: firstSector, to: frame.upperBound, by: Frame.sectorBytes).contains { sector in
            file[sector..<min(sector + Frame.sectorBytes, file.count)].isAllZero
        }
    }

    /// A CRC is the remainder of a division. What one flipped bit adds to it does not depend on the data, only on the
    /// bit's distance from the end. So we compute that remainder for each distance, and look for the one that we have.
    private static func flippedBit(in data: ByteView, from previous: UInt32, to stored: UInt32) -> Int? {
        let difference = CRC32C.checksum(data, continuing: previous) ^ stored
        var remainder: UInt32 = 1
        for bit in (0..<8 * data.count).reversed() {
            remainder = (remainder >> 1) ^ (remainder & 1 == 1 ? crcPolynomial : 0)
            if remainder == difference { return bit }
        }
        return nil
    }
}
