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
    case corrupt, unchecked, intact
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
    /// Whether an intact record has confirmed it. An error in it looks like one in the first bytes of the next record.
    private var isConfirmed = true
    private var attemptsLeft = 100
    /// The owners of the corrected records.
    private(set) var copies: [StableBytes] = []

    /// The length of the first frame of a file, which contains only a checksum.
    static let firstFrameBytes = 16
    /// In a longer record, other damage would too often look like one flipped bit. At this length, 1 in 8,000 does.
    private static let longestCorrection = 64 << 10
    private static let longestRequest = 2 << 20

    /// Returns where the last record ends.
    @discardableResult
    mutating func read(_ file: ByteView, visit: (ScanEvent, _ offset: Int) throws -> Void) rethrows -> Int {
        if !continuesChain(file) { try visit(.hole, 0) }
        var offset = Self.firstFrameBytes
        var trustedFrom = 0
        while offset < file.count {
            let rest = file.dropFirst(offset)
            var head = FrameHeader(rest)
            if head == nil, rest.isAllZero { break }
            if head.map(isValid) != true, let corrected = correct(rest),
                !Self.hasZeroedSector(file, in: offset..<offset + corrected.frameBytes)
            {
                head = corrected
                try visit(.correction, offset)
            }
            if let head {
                let trust: RecordIntegrity = checksum == nil ? .unchecked : isValid(head) ? .intact : .corrupt
                checksum = head.checksum
                isConfirmed = trust == .intact
                try visit(.record(head.type, head.data, offset < trustedFrom ? min(trust, .unchecked) : trust), offset)
                offset += head.frameBytes
            } else {
                checksum = nil
                isConfirmed = false
                try visit(.hole, offset)
                guard let next = Self.nextFrame(in: file, after: offset) else { break }
                (offset, trustedFrom) = (next, Self.endOfPossibleValue(in: file, from: next))
            }
        }
        return min(offset, file.count)
    }

    /// Whether nothing is missing between the previous file and this one.
    private mutating func continuesChain(_ file: ByteView) -> Bool {
        var stored: UInt32?
        if file.count >= Self.firstFrameBytes {
            let length = min(8, Frame.split(file.littleEndian(at: 0)).recordBytes)
            if let first = try? Record.View(decoding: file[8..<8 + length]), first.type == .crc { stored = first.crc }
            if FrameHeader(file.dropFirst(Self.firstFrameBytes)).map(isValid) == true { return true }
        }
        if stored != nil, stored == checksum { return true }
        checksum = stored
        isConfirmed = false
        return false
    }

    private func isValid(_ head: FrameHeader) -> Bool {
        guard let checksum else { return false }
        return head.checksum == (head.type == .crc ? checksum : CRC32C.checksum(head.data, continuing: checksum))
    }

    private static func nextFrame(in file: ByteView, after offset: Int) -> Int? {
        var next = offset + 8
        while next + 8 < file.count {
            let block = file[next..<min(next + Frame.sectorBytes, file.count)]
            if block.isAllZero {
                next += Frame.sectorBytes
            } else if FrameHeader(file.dropFirst(next)) == nil {
                next += 8
            } else {
                return next
            }
        }
        return nil
    }

    /// Where the chain that begins here breaks, if it may be inside a value. Otherwise 0.
    private static func endOfPossibleValue(in file: ByteView, from start: Int) -> Int {
        var chain = WALScanner()
        var offset = start
        chain.checksum = nil
        while let head = FrameHeader(file.dropFirst(min(offset, file.count))), offset == start || chain.isValid(head) {
            chain.checksum = head.checksum
            offset += head.frameBytes
            if offset - start > longestRequest { return 0 }
        }
        return nextFrame(in: file, after: offset - 8) == nil ? 0 : offset
    }

    /// Returns the frame at the beginning of `rest`, if changing one bit in a copy makes it valid.
    private mutating func correct(_ rest: ByteView) -> FrameHeader? {
        guard isConfirmed, let checksum, attemptsLeft > 0 else { return nil }
        attemptsLeft -= 1
        let copy = StableBytes(zeros: min(rest.count, Self.longestCorrection))
        copy.write(rest.prefix(copy.capacity), at: 0)
        // No checksum covers the head of a frame, but it is short enough to try each of its bits.
        var bits = Array(0..<8 * min(24, copy.capacity))
        if let head = FrameHeader(copy.view),
            let bit = Self.flippedBit(in: head.data, from: checksum, to: head.checksum)
        {
            bits.append(8 * head.data.offset(in: copy.view) + bit)
        }
        func flip(_ bit: Int) { copy.write(copy.view[bit / 8] ^ UInt8(1 << (bit % 8)), at: bit / 8) }
        for bit in bits {
            flip(bit)
            if let head = FrameHeader(copy.view), isValid(head) {
                copies.append(copy)
                return head
            }
            flip(bit)
        }
        return nil
    }

    /// Such a sector is the likelier damage, even if one bit would explain the checksum.
    private static func hasZeroedSector(_ file: ByteView, in frame: Range<Int>) -> Bool {
        let size = Frame.sectorBytes
        return stride(from: frame.lowerBound / size * size, to: frame.upperBound, by: size).contains {
            file[$0..<min($0 + size, file.count)].isAllZero
        }
    }

    /// A CRC is the remainder of a division. What one flipped bit adds to it does not depend on the data, only on the
    /// bit's distance from the end. So we compute that remainder for each distance, and look for the one that we have.
    private static func flippedBit(in data: ByteView, from previous: UInt32, to stored: UInt32) -> Int? {
        let difference = CRC32C.checksum(data, continuing: previous) ^ stored
        var remainder: UInt32 = 1
        for bit in (0..<8 * data.count).reversed() {
            remainder = remainder >> 1 ^ (remainder & 1 == 1 ? 0x82F6_3B78 : 0)
            if remainder == difference { return bit }
        }
        return nil
    }
}
