// SyncMarks.swift: finding out whether a hole in the WAL had been fsynced.
//
// A power failure can leave a hole of zeros in a write that was never acknowledged, and it's safe to truncate the
// write-ahead log (WAL) there. A bad sector can leave an identical hole among acknowledged records, where truncating
// would lose data. Everything up to the hole looks the same in both cases, so the evidence has to come after it. That's
// why we start each write with a sync mark, which records how much of the segment had been fsynced at the time:
//
//     byte     0             900                  2100                  3000
//              | ... entry 6 | mark: 900, entry 7 | mark: 2100, entry 8 | zeros
//                                        ^ hole     ^ proves that the hole had been fsynced
//
// A mark is a `crc` record whose data is two numbers: its own offset, and the offset the last fsync reached. etcd
// accepts a `crc` record anywhere and ignores its data, so it can still read our WAL. It doesn't write marks itself,
// but we can infer its fsyncs from the order of its records (see `isProof`).
//
// COST      At most 32 bytes per write. On startup, we also read the unused part of the newest segment.
// READ NEXT LogReader.swift.
// SHOWN BY  SyncMarkTests, CrashTests (crashes don't look like corruption), CorruptLogTests (and vice versa).

package import Bytes
internal import Disk
package import RaftMessages

extension ByteBuffer {
    /// Appends a sync mark saying that the segment's first `synced` bytes are durable. `offset` is where the mark
    /// itself will be in the segment. The running checksum is stored unchanged.
    mutating func appendSyncMark(at offset: Int, synced: Int, checksum: UInt32) {
        let dataBytes = varintSize(UInt64(offset)) + varintSize(UInt64(synced))
        let padding = appendFrameHeader(.crc, checksum: checksum, dataBytes: dataBytes)
        append(varint: UInt64(offset))
        append(varint: UInt64(synced))
        append(zeros: padding)
    }
}

extension LogRecord {
    /// If this is a sync mark, how much of the segment had been fsynced when it was written.
    var syncedOffset: Int? {
        guard type == .crc, let synced = syncedOffsetInMark(data, at: offset) else { return nil }

        // No checksum covers a mark's data, so don't believe the impossible.
        return synced <= UInt64(offset) ? Int(synced) : nil
    }
}

/// Decodes the data of a `crc` record. Returns nil unless it's a sync mark that was written at `offset`.
private func syncedOffsetInMark(_ data: ByteView, at offset: Int) -> UInt64? {
    var cursor = ByteCursor(data)
    guard (try? cursor.readVarint()) == UInt64(offset) else { return nil }
    return try? cursor.readVarint()
}

/// What a segment contains after its last valid record.
enum Remains: Equatable {
    /// Only zeros, or nothing at all.
    case zeros
    /// Some data, but no proof of an fsync, so it could be left over from a torn write.
    case unsynced
    /// The record at this offset was written after the bytes in the hole had been fsynced.
    case synced(provedAt: Int)

    /// Scans from the offset `hole` to the end of the file, stopping at the first proof of an fsync.
    init(of file: some DiskFile, after hole: Int) throws(DiskError) {
        let chunkBytes = 256 << 10
        var search = SyncEvidenceSearch(hole: hole)
        var buffer = ByteBuffer()
        self = .zeros
        for start in stride(from: hole, to: try file.size(), by: chunkBytes) {
            buffer.removeAll()

            // Read a little past each chunk, so we don't miss a frame header that straddles two chunks.
            _ = try file.read(chunkBytes + FrameHeader.longestBytes, at: start, into: &buffer)
            if buffer.view.isAllZero { continue }
            self = .unsynced
            if let proof = search.proof(in: buffer.view, at: start, before: start + min(chunkBytes, buffer.count)) {
                self = .synced(provedAt: proof)
                return
            }
        }
    }
}

extension Frame {
    /// Whether a power failure could explain the invalid frame at `hole`. Used when salvaging a corrupt WAL, where the
    /// whole segment is already in memory.
    package static func mayBeTorn(at hole: Int, in file: ByteView) -> Bool {
        // First, the frame has to look torn: either its length word is zero, or it has a plausible length and an
        // all-zero sector.
        let start = hole + wordBytes
        guard start < file.count else { return false }
        let length = split(file.littleEndian(at: hole)).recordBytes
        guard length < min(unusualBytes, file.count - start),
            length == 0 || hasZeroSector(file[start..<start + length], at: start)
        else { return false }

        // Second, nothing after it may prove that it had been fsynced. Skipping all-zero blocks is just an
        // optimization.
        var search = SyncEvidenceSearch(hole: hole)
        return stride(from: hole, to: file.count, by: 4096).allSatisfy { block in
            let end = min(block + 4096, file.count)
            return file[block..<end].isAllZero || search.proof(in: file.dropFirst(block), at: block, before: end) == nil
        }
    }
}

/// Searches the frames after a hole for proof that the hole had been fsynced. Feed it the segment's bytes in order.
private struct SyncEvidenceSearch {
    let hole: Int
    /// Where the most recent entry ends.
    var entryEnd: Int?
    /// Where the most recent hard state that directly follows an entry ends. In etcd, that's the end of a write.
    var writeEnd: Int?

    /// Returns the offset of the first frame that starts before `end` and proves an fsync, or nil if there is none.
    /// `bytes` holds the file's contents from the offset `start` on.
    mutating func proof(in bytes: ByteView, at start: Int, before end: Int) -> Int? {
        // We can't hop from frame to frame, because the length words in the hole are lost. But frames are aligned to 8
        // bytes (WriteAheadLog-F1), so we try every multiple of 8. We can't verify checksums either, since the hole
        // broke their chain, so we recognize a frame by its header alone.
        let first = start + Frame.paddingBytes(after: start)
        for offset in stride(from: first, to: end, by: 8) {
            if let header = FrameHeader(bytes.dropFirst(offset - start)), isProof(header, at: offset) { return offset }
        }
        return nil
    }

    /// Whether this frame, together with the ones before it, proves that the hole had been fsynced.
    private mutating func isProof(_ header: FrameHeader, at offset: Int) -> Bool {
        // A sync mark is proof if the fsync it reports went past the start of the hole. The mark also has to be at the
        // offset it claims, or we'd be fooled by a client that stored a copy of a WAL as a value. A value crafted for
        // its exact offset can still fool us, but that only makes the member refuse to repair a torn write.
        if header.type == .crc {
            guard let synced = syncedOffsetInMark(header.data, at: offset) else { return false }
            return synced > UInt64(hole)
        }

        // etcd doesn't write marks, but it ends a write with the hard state, and it fsyncs any write with entries
        // before starting the next. So an entry, a hard state and one more record, back to back, also prove an fsync:
        //
        //     | hole | ... | entry | hard state | any record |
        //                                       ^ etcd fsynced here
        //
        // The hard state's commit index proves nothing, because one write can both carry entries and commit them.
        //
        // We look for this pattern even in a segment with marks, since etcd may have taken over from this server
        // somewhere inside the hole. Our own writes don't match it: their hard state is followed by the next write's
        // mark, which was handled above. A torn write can match if a client's value contains an etcd WAL. The member
        // then refuses to start, but no data is lost.
        if offset == writeEnd { return true }
        if header.type == .state, offset == entryEnd { writeEnd = offset + header.frameBytes }
        if header.type == .entry { entryEnd = offset + header.frameBytes }
        return false
    }
}

/// A frame's header (its length word and the fields before its data), parsed without verifying the checksum.
package struct FrameHeader {
    /// Enough bytes to hold any frame header, or a whole sync mark.
    static let longestBytes = 64

    package let type: RecordType
    /// The checksum stored in the record.
    package let checksum: UInt32
    /// The size of the whole frame, including its length word and padding.
    package let frameBytes: Int
    /// As much of the record's data as `bytes` contains.
    package let data: ByteView

    /// Parses the header at the start of `bytes`, or returns nil if it doesn't look like one.
    package init?(_ bytes: ByteView) {
        guard bytes.count > Frame.wordBytes else { return nil }

        // After the length word, expect the record's three protobuf fields, each introduced by its tag: 0x08 for the
        // type, 0x10 for the checksum and 0x1A for the data, which starts with its own length.
        var record = ByteCursor(bytes.dropFirst(Frame.wordBytes))
        guard (try? record.readByte()) == 0x08, let number = try? record.readByte(),
            let type = RecordType.named.first(where: { $0.rawValue == number }),
            (try? record.readByte()) == 0x10, let checksum = try? record.readVarint(),
            (try? record.readByte()) == 0x1A, let length = try? record.readVarint(), length < 1 << 30
        else { return nil }

        // The size those fields add up to must match the length word. Arbitrary bytes rarely pass both tests.
        let recordBytes = record.position + Int(length)
        guard bytes.littleEndian(at: 0) == Frame.lengthWord(recordBytes: recordBytes) else { return nil }
        self.type = type
        self.checksum = UInt32(truncatingIfNeeded: checksum)
        frameBytes = Frame.wordBytes + recordBytes + Frame.paddingBytes(after: recordBytes)
        data = record.rest.prefix(min(record.remaining, Int(length)))
    }
}
