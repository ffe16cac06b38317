// Meta.swift: the two meta pages, which point to the root of the tree.
//
// Once a commit has written its new pages, it has to switch from the old root to the new one atomically. But disks
// don't guarantee that a 4096-byte write is atomic, so a crash could leave the page holding the root pointer half
// written. This is called a torn write. To survive it, the file has two meta pages, each with a checksum, and commits
// alternate between them. If one is torn, the other still describes the previous commit:
//
//     transaction     29          30          31          32
//     writes page      1           0           1           0          (transaction mod 2)
//     newest valid    p1=29       p0=30       p1=31       p0=32
//     if it's torn    p0=28       p1=29       p0=30       p1=31
//
// A meta page has this layout:
//
//     byte   0  page header (Node.swift)
//           16  magic 0xED0CDAED u32       version 2 u32
//           24  page size u32              flags 0 u32
//           32  root page u64              sequence of the root bucket u64
//           48  freelist page u64, all ones when none is stored
//           56  high-water mark u64: one past the database's last page
//           64  transaction u64
//           72  checksum u64: FNV-1a over bytes 16..<72
//
// RULES    BoltFile-T1  If both meta pages are valid, the one with the higher transaction ID is current.
//          BoltFile-T2  The page size comes from the meta page, not from the operating system.
//
// READ NEXT  Node.swift: the layout of the tree's pages.

package import Bytes

/// A decoded meta page. It describes the file as of one commit: where the root is and how many pages there are.
package struct Meta: Hashable, Sendable {
    static let magic: UInt32 = 0xED0C_DAED
    static let version: UInt32 = 2
    /// The value of `freeList` when the file has no stored freelist. On Linux, etcd only stores one when it creates the
    /// file.
    package static let noFreeList = UInt64.max
    /// How many bytes of a meta page are used, including the page header. The rest is padding.
    static let byteCount = 80

    /// The page size in bytes.
    package var pageSize: Int
    /// The page number of the root bucket's root node.
    package var root: UInt64
    /// The root bucket's sequence counter. It's part of bbolt's format, but etcd never uses it.
    package var sequence: UInt64 = 0
    /// The first page of the stored freelist, or `noFreeList`.
    package var freeList: UInt64
    /// The high-water mark: one past the database's last page, used or free. The file itself may be longer.
    package var highWater: UInt64
    /// The ID of the transaction that wrote this meta page.
    package var transaction: UInt64

    /// Decodes the meta page at byte `offset`. Returns nil if it's truncated or has the wrong magic number, version or
    /// checksum.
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

    /// Creates a meta page for a new file, which has an empty freelist on page 2 and an empty root bucket on page 3.
    init(newFileWithPageSize pageSize: Int, transaction: UInt64) {
        self.pageSize = pageSize
        root = 3
        freeList = 2
        highWater = 4
        self.transaction = transaction
    }

    /// Which meta page this transaction writes, 0 or 1. Alternating means it never overwrites the previous commit's.
    package var page: UInt64 { transaction % 2 }

    /// Encodes a full meta page, with `page` as the page number in its header.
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

    /// Reads both of a file's meta pages, returning nil in place of a corrupt one.
    static func both(in file: ByteView) -> (first: Meta?, second: Meta?) {
        // To find page 1 we need the page size, which we normally get from page 0.
        let first = Meta(file, at: 0)
        if let first { return (first, Meta(file, at: first.pageSize)) }

        // Page 0 is corrupt, so try every supported size from 1 KiB to 64 KiB. We've found page 1 when we see a valid
        // meta page whose page size matches its own offset.
        for shift in 10...16 {
            if let second = Meta(file, at: 1 << shift), second.pageSize == 1 << shift { return (nil, second) }
        }
        return (nil, nil)
    }

    /// Returns the valid meta page with the highest transaction ID (BoltFile-T1). Every page below its high-water mark
    /// is guaranteed to be inside the file.
    package static func newest(in mapping: ByteView, fileLength: Int) throws(BoltError) -> Meta {
        guard fileLength <= mapping.count else { throw BoltError(.mappingTooSmall) }
        let file = mapping.prefix(fileLength)

        // If a crash tore the newer meta page, its checksum fails and we fall back to the older one. That loses no
        // durable commit, because a commit only counts as durable once its meta page has been fsynced.
        guard let meta = newestValid(both(in: file)) else {
            // Neither is valid. Use the magic number to tell a corrupt database from some other kind of file.
            let hasMagic = file.count >= 24 && file.littleEndian(at: 16, as: UInt32.self) == magic
            throw BoltError(hasMagic ? .noValidMeta : .notABoltFile, at: 16)
        }

        guard (1024...65536).contains(meta.pageSize), meta.pageSize.nonzeroBitCount == 1 else {
            throw BoltError(.unsupportedPageSize, page: meta.page, at: 24)
        }

        // A valid checksum doesn't prove that the meta page matches the file, which may have been truncated since.
        // Reading a mapped page past the end of the file raises a bus error (SIGBUS), so we check the length once here.
        // Later reads only have to compare their page number with the high-water mark.
        guard meta.highWater >= 3, meta.highWater <= UInt64(fileLength / meta.pageSize) else {
            throw BoltError(.fileTooShort, page: meta.page, at: 56)
        }
        return meta
    }

    /// Picks the newer meta page if both are valid, and otherwise whichever one is.
    private static func newestValid(_ metas: (first: Meta?, second: Meta?)) -> Meta? {
        guard let first = metas.first else { return metas.second }
        guard let second = metas.second else { return first }
        return second.transaction > first.transaction ? second : first
    }
}
