// Frame.swift: the on-disk format of a WAL record.
//
// A crash can interrupt a write at any point, so a reader has to tell "the WAL ends here" from "the WAL is corrupt
// here". The format helps in three ways: every record is prefixed with its length, every record has a checksum, and the
// unwritten part of a WAL segment is all zeros. A record together with its length and padding is called a frame:
//
//     0               8                                       8+n      8+n+p
//     +---------------+----------------------------------------+--------+
//     | length word   | record, n bytes                        | p zeros|    p = 0...7: 8 divides 8+n+p
//     +---------------+----------------------------------------+--------+
//      low 56 bits: n   08 type  10 checksum  1a length data         08, 10 and 1a are bytes in hexadecimal
//      top byte: 0 when p is 0, else 0x80 | p
//
// A record is never empty, so the zeros after the last one read as a length of 0, which marks the end of the WAL.
//
// RULES    WriteAheadLog-F1  every frame we write is a multiple of 8 bytes long, which keeps frames 8-byte aligned.
//          WriteAheadLog-F2  a record can be any length. Raising `--max-request-bytes`, on this member or the leader,
//              allows requests over 10 MiB. (etcd releases before 3.5.5 accept such a request too, but then can't
//              restart from the WAL that contains it: issue 14025.)
//          WriteAheadLog-F3  each checksum continues from the previous record's, so a missing record is detected.
//          WriteAheadLog-F4  the space after the last record is all zeros before a new record is written there.
// COST     About 20 bytes of overhead per record. The data is checksummed once and copied once.
// IN ETCD    server/storage/wal/encoder.go: encodeFrameSize.
// READ NEXT Segment.swift.
// SHOWN BY FrameTests.

package import Bytes
package import RaftMessages

/// Helpers for measuring frames, encoding their lengths and recognizing torn writes.
package enum Frame {
    /// The size of the length word that starts every frame.
    package static let wordBytes = 8
    /// The size of a sector, the unit that a disk writes atomically: either completely or not at all.
    package static let sectorBytes = 512
    /// Records are rarely this long. If an invalid record claims this size or more, its length is probably corrupt.
    package static let unusualBytes = 10 << 20

    /// Returns how many zeros must follow a record to keep the next frame 8-byte aligned (WriteAheadLog-F1). For
    /// example, a 21-byte record needs 3.
    ///
    /// Sectors are 8-byte aligned too, so a length word never straddles two of them. As long as the disk writes each
    /// sector atomically, a crash can't leave a length half written.
    static func paddingBytes(after recordBytes: Int) -> Int { -recordBytes & 7 }

    /// Packs a record's length and the size of its padding into one word. For 21 bytes, that's 0x8300000000000015.
    package static func lengthWord(recordBytes: Int) -> UInt64 {
        let padding = UInt64(paddingBytes(after: recordBytes))
        return UInt64(recordBytes) | (padding == 0 ? 0 : (0x80 | padding) << 56)
    }

    /// Unpacks a length word. The word may come from a corrupt file, so don't trust the result.
    package static func split(_ word: UInt64) -> (recordBytes: Int, paddingBytes: Int) {
        let length = word & ((1 << 56) - 1)
        let isPadded = word >> 63 == 1
        let padding = isPadded ? Int((word >> 56) & 7) : 0

        // `Int` has only 32 bits when we run in a browser, so clamp a corrupt length that wouldn't fit.
        return (Int(min(length, UInt64(Int.max - 8))), padding)
    }

    /// Returns the encoded size of a record with `dataBytes` bytes of data, or with no data field if that's nil. The
    /// size depends on the checksum, which is stored as a variable-length integer (varint).
    static func recordBytes(checksum: UInt32, dataBytes: Int?) -> Int {
        // The 3 bytes are the type's tag, the type and the checksum's tag. Data adds its own tag and a length.
        let headerBytes = 3 + varintSize(UInt64(checksum))
        guard let dataBytes else { return headerBytes }
        return headerBytes + 1 + varintSize(UInt64(dataBytes)) + dataBytes
    }

    /// Returns whether the part of `body` that lies in any one sector is all zeros, which is the sign of a torn write.
    /// `offset` is where `body` starts in the file.
    ///
    /// A disk writes each 512-byte sector atomically, but a record can span several, and a power failure may save only
    /// some of them. A lost sector reads as zeros, since that's what the file held before (WriteAheadLog-F4). A flipped
    /// bit leaves no such hole, so a record with a bad checksum and no hole is corrupt. If there is a hole, the records
    /// after it decide between a torn write and corruption (SyncMarks.swift).
    ///
    ///     512          1024          1536          2048
    ///      |  [len|rec rec|rec rec rec rec|rec rec]  |
    ///                     |000000000000000|               one sector of the record is all zero:
    ///                                                     the write may be torn
    package static func hasZeroSector(_ body: ByteView, at offset: Int) -> Bool {
        // Split the body at the file's sector boundaries, since that's where a write can tear. For example, 1,000 bytes
        // at offset 1,000 split into pieces of 24, 512 and 464 bytes.
        var start = 0
        while start < body.count {
            let leftInSector = sectorBytes - (offset + start) % sectorBytes
            let end = min(body.count, start + leftInSector)

            // The partial pieces at either end count too, because the lost sector may be the record's first or last.
            if body[start..<end].isAllZero { return true }
            start = end
        }
        return false
    }
}

extension ByteView {
    /// Whether every byte is zero. If the first is zero and each byte equals the one before it, they all are, so one
    /// bulk comparison of the bytes with themselves, shifted by one, gives the answer.
    package var isAllZero: Bool { isEmpty || (self[0] == 0 && dropFirst(1) == prefix(count - 1)) }
}

extension ByteBuffer {
    /// Appends one frame and updates the running checksum. If `data` is nil, as it is for a segment's first record, the
    /// frame stores `checksum` unchanged.
    package mutating func appendFrame(_ type: RecordType, _ data: ByteView?, continuing checksum: inout UInt32) {
        // Continue the checksum from the previous record. Independent checksums would catch a changed byte, but not a
        // missing record, or an intact one left over from an earlier use of the file. The chain covers only the
        // records' data, and carries over from one segment to the next (Segment.swift).
        if let data { checksum = CRC32C.checksum(data, continuing: checksum) }

        // The record is a protobuf message with a type, a checksum and the data (`Record` in wal.proto). The data can
        // be a megabyte, so we encode the message by hand in order to copy it only once.
        let padding = appendFrameHeader(type, checksum: checksum, dataBytes: data?.count)
        if let data { append(data) }
        append(zeros: padding)
    }

    /// Appends the part of a frame that precedes the data. Returns how many bytes of padding must follow the data.
    mutating func appendFrameHeader(_ type: RecordType, checksum: UInt32, dataBytes: Int?) -> Int {
        let size = Frame.recordBytes(checksum: checksum, dataBytes: dataBytes)
        append(littleEndian: Frame.lengthWord(recordBytes: size))

        // Each protobuf field starts with a tag byte that holds its field number and wire type: 0x08 for the record's
        // type, 0x10 for its checksum and 0x1A for its data.
        append(0x08)
        append(UInt8(type.rawValue))
        append(0x10)
        append(varint: UInt64(checksum))
        if let dataBytes {
            append(0x1A)
            append(varint: UInt64(dataBytes))
        }
        return Frame.paddingBytes(after: size)
    }
}
