// Meta.swift: the two meta pages, which say where the current tree begins.
//
// A commit writes new pages next to the old ones. It then has to switch from the old root to the new one in a
// single step that is safe if the machine crashes halfway. Disks do not guarantee to write 4096 bytes atomically, so
// there are two meta pages, written alternately, each with a checksum that reveals an incomplete (torn) write:
//
//     transaction     29          30          31          32
//     writes page      1           0           1           0          (transaction mod 2)
//     newest valid    p1=29       p0=30       p1=31       p0=32
//     if it is torn   p0=28       p1=29       p0=30       p1=31       the state before it, so no durable
//                                                                      commit is lost
//
//     byte   0  page header (Node.swift)
//           16  magic 0xED0CDAED u32       version 2 u32
//           24  page size u32              flags 0 u32
//           32  root page u64              sequence of the root bucket u64
//           48  freelist page u64, all ones when none is stored
//           56  high-water mark u64: one past the last page ever used
//           64  transaction u64
//           72  checksum u64: FNV-1a over bytes 16..<72
//
// RULES    BoltFile-T1  If both metas are valid, the one with the higher transaction number is the state of the file.
//          BoltFile-T2  The page size is the one stored in the meta page, not the page size of this machine.
//
// READ NEXT  Node.swift: the layout of the pages that the root leads to.

package import Bytes

/// The state of a file after one transaction: the root of its tree and the number of its pages.
package struct Meta: Hashable, Sendable {
    static let magic: UInt32 = 0xED0C_DAED
    static let version: UInt32 = 2
    /// The value of the freelist field when no freelist is stored. etcd stores one only when it creates the file.
    package static let noFreeList = UInt64.max
    /// The bytes of a meta page that are in use, page header included.
    static let byteCount = 80

    /// In bytes.
    package var pageSize: Int
    /// The first page of the root bucket's tree.
    package var root: UInt64
    /// The sequence counter of the root bucket; etcd never uses it.
    package var sequence: UInt64 = 0
    /// The first page of the stored freelist, or `noFreeList`.
    package var freeList: UInt64
    /// One past the last page ever allocated.
    package var highWater: UInt64
    /// The transaction that wrote this meta.
    package var transaction: UInt64

    /// Reads the meta page that begins at `offset`. Returns nil if it is damaged.
    init?(_ file: ByteView, at offset: Int) {
        guard offset >= 0, file.count - offset >= Self.byteCount else { return nil }
        let bytes = file[offset..<(offset + Self.byteCount)]
        guard bytes.littleEndian(at: 16, as: UInt32.self) == Self.magic,
            bytes.littleEndian(at: 20, as: UInt32.self) == Self.version,
            bytes.littleEndian(at: 72, as: UInt64.self) == FNV1a.checksum64(bytes[16..<72])
        else { return nil }
        pageSize = Int(bytes.littleEndian(at: 24, as: UInt32.self))
        root = bytes.littleEndian(at: 32)
        sequence = bytes.littleEndian(at: 40)
        freeList = bytes.littleEndian(at: 48)
        highWater = bytes.littleEndian(at: 56)
        transaction = bytes.littleEndian(at: 64)
    }

    /// The state of a new file.
    init(newFileWithPageSize pageSize: Int, transaction: UInt64) {
        self.pageSize = pageSize
        root = 3
        freeList = 2
        highWater = 4
        self.transaction = transaction
    }

    /// The meta page, 0 or 1, that this transaction writes.
    package var page: UInt64 { transaction % 2 }

    /// The bytes to write to meta page `page`.
    package func encoded(asPage page: UInt64) -> ByteSlice {
        var bytes = ByteBuffer(capacity: pageSize)
        bytes.append(littleEndian: page)
        bytes.append(littleEndian: Node.metaFlag)
        bytes.append(zeros: 6)
        bytes.append(littleEndian: Self.magic)
        bytes.append(littleEndian: Self.version)
        bytes.append(littleEndian: UInt32(pageSize))
        bytes.append(zeros: 4)
        bytes.append(littleEndian: root)
        bytes.append(littleEndian: sequence)
        bytes.append(littleEndian: freeList)
        bytes.append(littleEndian: highWater)
        bytes.append(littleEndian: transaction)
        bytes.append(littleEndian: FNV1a.checksum64(bytes.view[16..<72]))
        bytes.append(zeros: pageSize - bytes.count)
        return bytes.slice()
    }

    /// Both metas of a file, nil where damaged. The position of the second depends on the page size. If page 0 is
    /// damaged, the page size is unknown, so every supported size is tried.
    static func both(in file: ByteView) -> (first: Meta?, second: Meta?) {
        let first = Meta(file, at: 0)
        if let first { return (first, Meta(file, at: first.pageSize)) }
        for shift in 10...16 {
            if let second = Meta(file, at: 1 << shift), second.pageSize == 1 << shift { return (nil, second) }
        }
        return (nil, nil)
    }

    /// The current state of the file (BoltFile-T1). Its high-water mark is checked against the file's length, so every
    /// page below that mark is known to be inside the file.
    package static func newest(in mapping: ByteView, fileLength: Int) throws(BoltError) -> Meta {
        guard fileLength <= mapping.count else { throw BoltError(.mappingTooSmall) }
        let file = mapping.prefix(fileLength)
        guard let meta = chosen(both(in: file)) else {
            // The magic number tells a damaged file from a file of another format.
            let looksRight = file.count >= 24 && file.littleEndian(at: 16, as: UInt32.self) == magic
            throw BoltError(looksRight ? .noValidMeta : .notABoltFile, at: 16)
        }
        guard (1024...65536).contains(meta.pageSize), meta.pageSize.nonzeroBitCount == 1 else {
            throw BoltError(.unsupportedPageSize, page: meta.page, at: 24)
        }
        guard meta.highWater >= 3, meta.highWater <= UInt64(fileLength / meta.pageSize) else {
            throw BoltError(.fileTooShort, page: meta.page, at: 56)
        }
        return meta
    }

    private static func chosen(_ metas: (first: Meta?, second: Meta?)) -> Meta? {
        guard let first = metas.first else { return metas.second }
        guard let second = metas.second else { return first }
        return second.transaction > first.transaction ? second : first
    }
}
