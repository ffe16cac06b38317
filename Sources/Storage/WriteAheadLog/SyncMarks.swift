// SyncMarks.swift: how a reader finds out whether a hole in the log had been synced.
//
// A power failure can leave a hole of zeros in a write that was never acknowledged. A bad sector leaves the same hole
// among records that were. The bytes before the hole are equal in both cases, so the evidence has to come after it.
// Each write therefore begins with a sync mark, which says how far the file was synced at that time:
//
//     byte     0            900                 2100                3000
//              | ... entry 6 | mark: 900, entry 7 | mark: 2100, entry 8 | zeros
//                                     ^ hole         ^ proves that the hole had been synced
//
// A mark is a record of type `crc` with two numbers as its data: its own offset, and the end of the last sync. etcd
// accepts such a record anywhere and ignores its data. The offset keeps a copy of a log inside a client's value from
// counting as evidence. (A value that is built for its exact offset can only make a member refuse a torn write.)
//
// etcd writes no marks, but it syncs each write that has entries before it begins the next one, and ends a write with
// the hard state. From etcd, an entry, a hard state and one more record in a row prove a sync in the same way.
// A commit index proves nothing, because one write can carry entries and their commit.
//
// COST      at most 32 bytes per write. A start reads the unused part of the newest file.
// READ NEXT LogReader.swift.
// SHOWN BY  SyncMarkTests, CrashTests (no crash looks like damage), DamagedLogTests (no damage looks like a crash).

package import Bytes
internal import Disk
package import RaftMessages

extension ByteBuffer {
    /// Appends the mark that will be at `offset` in a file whose first `synced` bytes are durable.
    mutating func appendSyncMark(at offset: Int, synced: Int, checksum: UInt32) {
        let dataBytes = varintSize(UInt64(offset)) + varintSize(UInt64(synced))
        let padding = appendFrameHead(.crc, checksum: checksum, dataBytes: dataBytes)
        append(varint: UInt64(offset))
        append(varint: UInt64(synced))
        append(zeros: padding)
    }
}

/// What a file contains after its last valid record.
enum Remains: Equatable {
    case zeros
    /// Other bytes, which a torn write may have left.
    case unsynced
    /// The record at this offset was written after the hole had been synced.
    case synced(provedAt: Int)

    /// Searches from the hole to the end of the file.
    init(of file: some DiskFile, after hole: Int) throws(DiskError) {
        let partBytes = 256 << 10
        var search = SyncEvidenceSearch(hole: hole)
        var buffer = ByteBuffer()
        self = .zeros
        for start in stride(from: hole, to: try file.size(), by: partBytes) {
            buffer.removeAll()
            // The parts overlap, so that the head of each frame is complete in one of them.
            _ = try file.read(partBytes + FrameHead.longestBytes, at: start, into: &buffer)
            if buffer.view.isAllZero { continue }
            self = .unsynced
            if let proof = search.proof(in: buffer.view, at: start, before: start + min(partBytes, buffer.count)) {
                self = .synced(provedAt: proof)
                return
            }
        }
    }
}

extension Frame {
    /// Whether a power failure explains the invalid frame at `hole`: a sector of it is missing, and nothing proves a sync.
    package static func mayBeTorn(at hole: Int, in file: ByteView) -> Bool {
        let start = hole + wordBytes
        guard start < file.count else { return false }
        let length = split(file.littleEndian(at: hole)).recordBytes
        guard length < min(unusualBytes, file.count - start),
            length == 0 || hasZeroSector(file[start..<start + length], at: start)
        else { return false }
        var search = SyncEvidenceSearch(hole: hole)
        return stride(from: hole, to: file.count, by: 4096).allSatisfy { block in
            let end = min(block + 4096, file.count)
            return file[block..<end].isAllZero || search.proof(in: file.dropFirst(block), at: block, before: end) == nil
        }
    }
}

/// Searches the frames after a hole for proof that the hole had been synced. Their checksums cannot be compared,
/// because the hole has broken the chain.
/// The proof is a sync mark, or a record that follows a complete write of etcd. Both count in every file, because etcd
/// may have taken over from this server inside the hole. Our own writes do not look like etcd's: what follows their
/// hard state is the mark of the next write. A torn write can look like them if a client's value contains a log of
/// etcd. The member then refuses to start, which loses nothing.
private struct SyncEvidenceSearch {
    let hole: Int
    /// Where the last entry ends, and the last hard state that directly follows an entry.
    var entryEnd: Int?
    var writeEnd: Int?

    /// Returns the offset of the first proof that begins before `end`. `bytes` are those of the file from `start` on.
    mutating func proof(in bytes: ByteView, at start: Int, before end: Int) -> Int? {
        // The lengths in the hole are lost, so a frame can begin at any multiple of 8 (WriteAheadLog-F1).
        let first = start + Frame.paddingBytes(after: start)
        for offset in stride(from: first, to: end, by: 8) {
            if let head = FrameHead(bytes.dropFirst(offset - start)), isProof(head, at: offset) { return offset }
        }
        return nil
    }

    private mutating func isProof(_ head: FrameHead, at offset: Int) -> Bool {
        if head.type == .crc {
            var data = ByteCursor(head.data)
            guard (try? data.readVarint()) == UInt64(offset), let synced = try? data.readVarint() else { return false }
            return synced > UInt64(hole)
        }
        if offset == writeEnd { return true }
        if head.type == .state, offset == entryEnd { writeEnd = offset + head.frameBytes }
        if head.type == .entry { entryEnd = offset + head.frameBytes }
        return false
    }
}

/// The beginning of a frame whose length word agrees with the fields of its record. Other bytes rarely look like that.
package struct FrameHead {
    /// Enough for any head, and for a whole sync mark.
    static let longestBytes = 64

    package let type: RecordType
    /// As stored in the record.
    package let checksum: UInt32
    package let frameBytes: Int
    /// As much of the record's data as `bytes` contains.
    package let data: ByteView

    package init?(_ bytes: ByteView) {
        guard bytes.count > Frame.wordBytes else { return nil }
        var record = ByteCursor(bytes.dropFirst(Frame.wordBytes))
        guard (try? record.readByte()) == 0x08, let number = try? record.readByte(),
            let type = RecordType.named.first(where: { $0.rawValue == number }),
            (try? record.readByte()) == 0x10, let checksum = try? record.readVarint(),
            (try? record.readByte()) == 0x1A, let length = try? record.readVarint(), length < 1 << 30
        else { return nil }
        let recordBytes = record.position + Int(length)
        guard bytes.littleEndian(at: 0) == Frame.lengthWord(recordBytes: recordBytes) else { return nil }
        self.type = type
        self.checksum = UInt32(truncatingIfNeeded: checksum)
        frameBytes = Frame.wordBytes + recordBytes + Frame.paddingBytes(after: recordBytes)
        data = record.rest.prefix(min(record.remaining, Int(length)))
    }
}
