// PageMemory.swift: memory for changed pages until they are written to disk.
//
// The B+tree file is read through a memory mapping. A transaction never changes a page in place, because readers may
// still use the old version (copy-on-write). It changes a copy, which needs memory until it is written to the file.
// PageMemory allocates a block for each changed page, and has a table that finds the block by page number:
//
//     page      0   1   2   3   4   5   6   7 ...
//     table   [ 0 | 0 | 0 | * | 0 | *f| 0 | 0 ]        one word per page: 0, or the address of a block
//                           |       |                   f: frozen, now read only, because another thread
//                           v       v                      is writing the page to the file
//                        block    block                 blocks never move, so that thread can use a view
//
// A dictionary would be too slow, because every step of a search in the tree has to check whether the next page has
// been changed. With a table this is a single load. The table takes 8 bytes per page of 4096 bytes, 1/512 of the file
// size, and the operating system provides its memory only where a word was written.
//
// COST     `make` and `drop` of a single page: a few nanoseconds, if a spare block can be reused. At most `spareLimit`
//          spare blocks are kept, so a large transaction does not occupy its memory forever.
// RULES    Bytes-M1  A block never moves, and it is not freed or reused before `drop`.
//          Bytes-M2  A `lookup` is valid until the next `make` or `drop`. The view of a page is valid until that page
//              is dropped.
//
// READ NEXT  Poison.swift, which catches stale views in tests.

internal import CChecksum

/// The size of the header in front of each block. It holds the block's length; 16 bytes keep the block itself aligned.
@usableFromInline let blockHeaderBytes = 16

/// Marks a table entry as frozen. Blocks are aligned, so the lowest bit of their address is free for this.
@inlinable var frozenBit: UInt { 1 }

/// The changed pages of one file.
///
/// SAFETY (`@safe`): the table and the blocks are allocated and freed only here, and every index is checked against the
/// table's length.
@safe
public struct PageMemory: ~Copyable {
    /// In bytes.
    public let pageSize: Int
    /// Extra bytes after each block for the owner's own data. They are never written to disk.
    public let slack: Int
    /// The maximum number of one-page blocks that are kept for reuse.
    public let spareLimit: Int
    /// The memory of all blocks, in use or spare, in bytes.
    public private(set) var residentBytes = 0

    private var table: UnsafeMutablePointer<UInt>
    private var tableCount: Int
    /// A linked list: the first word of each spare block is the address of the next one.
    private var spares: UnsafeMutableRawPointer?
    private var spareCount = 0

    public init(pageSize: Int, slack: Int, spareLimit: Int = 4096) {
        precondition(pageSize >= 64 && slack >= 0, "pages of \(pageSize) bytes")
        self.pageSize = pageSize
        self.slack = slack
        self.spareLimit = spareLimit
        tableCount = 1024
        // SAFETY: in a new table every word is zero, which means "no block".
        unsafe table = Self.makeTable(tableCount)
    }

    deinit {
        for index in 0..<tableCount {
            // SAFETY: a word of the table is zero or the address of a block allocated here.
            if let block = unsafe UnsafeMutableRawPointer(bitPattern: table[index] & ~frozenBit) {
                unsafe free(block - blockHeaderBytes)
            }
        }
        // SAFETY: the first word of a spare block is the address of the next one. Nothing else refers to the spares or
        // the table.
        var next = unsafe spares
        while let block = unsafe next {
            unsafe next = block.load(as: UnsafeMutableRawPointer?.self)
            unsafe free(block - blockHeaderBytes)
        }
        unsafe free(table)
    }

    /// Zeroed words. The operating system provides the memory when a word is first written.
    private static func makeTable(_ count: Int) -> UnsafeMutablePointer<UInt> {
        // SAFETY: memory from calloc is zeroed and aligned for any type.
        guard let raw = unsafe calloc(count, MemoryLayout<UInt>.stride) else {
            preconditionFailure("out of memory for a table of \(count) pages")
        }
        return unsafe raw.bindMemory(to: UInt.self, capacity: count)
    }

    /// Read-only access to the blocks, valid until the next `make` or `drop` (Bytes-M2).
    public var lookup: PageLookup {
        // SAFETY: the table has `tableCount` words until the next mutation.
        unsafe PageLookup(table: table, count: tableCount, pageSize: pageSize)
    }

    /// The block of a page, if it may still be changed. Nil if the page has no block or its block is frozen.
    @inline(__always)
    public func writable(_ page: UInt64) -> WritableView? {
        guard page < UInt64(tableCount) else { return nil }
        let word = unsafe table[Int(page)]
        // SAFETY: a word that is neither zero nor frozen is the address of a block allocated here.
        guard word & frozenBit == 0, let block = unsafe UnsafeMutableRawPointer(bitPattern: word) else { return nil }
        return unsafe WritableView(unsafeStart: block, count: byteCount(of: block) + slack)
    }

    /// A block for `pages` consecutive pages, the first of which is `page`. It contains zeroes or leftovers. The page
    /// must not have a block yet.
    public mutating func make(_ page: UInt64, pages: Int = 1) -> WritableView {
        precondition(pages >= 1 && page < UInt64(Int32.max), "a block of \(pages) pages at page \(page)")
        if page >= UInt64(tableCount) { growTable(to: Int(page) + 1) }
        // SAFETY: the table now has a word for `page`, and the block has as many bytes as the view.
        precondition(unsafe table[Int(page)] == 0, "Bytes-M1: page \(page) has a block already")
        let block = unsafe takeBlock(pages)
        unsafe table[Int(page)] = UInt(bitPattern: block)
        return unsafe WritableView(unsafeStart: block, count: pages * pageSize + slack)
    }

    /// Makes the block of `page` read only from now on, so that another thread can read it.
    public mutating func freeze(_ page: UInt64) {
        // SAFETY: the word is read only after `page` was checked against the table's length.
        precondition(unsafe page < UInt64(tableCount) && table[Int(page)] != 0, "Bytes-M1: page \(page) has no block")
        unsafe table[Int(page)] |= frozenBit
    }

    /// Frees the block of `page`, or keeps it as a spare.
    public mutating func drop(_ page: UInt64) {
        precondition(page < UInt64(tableCount), "Bytes-M1: page \(page) has no block")
        // SAFETY: as in `writable`.
        guard let block = unsafe UnsafeMutableRawPointer(bitPattern: table[Int(page)] & ~frozenBit) else {
            preconditionFailure("Bytes-M1: page \(page) has no block")
        }
        unsafe table[Int(page)] = 0
        unsafe release(block)
    }

    // MARK: Blocks

    private func byteCount(of block: UnsafeMutableRawPointer) -> Int {
        // SAFETY: `takeBlock` wrote the header in front of the block.
        unsafe (block - blockHeaderBytes).load(as: Int.self)
    }

    /// Returns a spare block if there's one of the right size, and otherwise allocates a new one.
    private mutating func takeBlock(_ pages: Int) -> UnsafeMutableRawPointer {
        if pages == 1, let block = unsafe spares {
            // SAFETY: the first word of a spare block is the address of the next one.
            unsafe spares = block.load(as: UnsafeMutableRawPointer?.self)
            spareCount -= 1
            return unsafe block
        }
        let bytes = pages * pageSize
        // SAFETY: the allocation includes space for the header in front of the block. New memory is zeroed, so that the
        // unused gaps in a page never write other data of this process to the file.
        guard let raw = unsafe calloc(1, blockHeaderBytes + bytes + slack) else {
            preconditionFailure("out of memory for \(pages) pages")
        }
        unsafe raw.storeBytes(of: bytes, as: Int.self)
        residentBytes += blockHeaderBytes + bytes + slack
        return unsafe raw + blockHeaderBytes
    }

    /// Keeps a one-page block as a spare if there's room for it, and frees any other block.
    private mutating func release(_ block: UnsafeMutableRawPointer) {
        // SAFETY: `block` was allocated by `takeBlock`, and a page is large enough for an address.
        let bytes = unsafe byteCount(of: block)
        unsafe Poison.fill(block, count: bytes + slack)
        if bytes == pageSize, spareCount < spareLimit {
            unsafe block.storeBytes(of: spares, as: UnsafeMutableRawPointer?.self)
            unsafe spares = block
            spareCount += 1
        } else {
            residentBytes -= blockHeaderBytes + bytes + slack
            unsafe free(block - blockHeaderBytes)
        }
    }

    /// At least doubles the table, so that adding pages one by one costs O(1) per page.
    private mutating func growTable(to needed: Int) {
        let larger = max(tableCount * 2, needed)
        let moved = unsafe Self.makeTable(larger)
        // SAFETY: the new table is longer, and the old one is not used again.
        unsafe moved.update(from: table, count: tableCount)
        unsafe free(table)
        unsafe table = moved
        tableCount = larger
    }
}

/// Finds the changed pages of a PageMemory. Trivial to copy.
///
/// SAFETY (`@safe`): indexes are checked against `count`. Valid until the next `make` or `drop` (Bytes-M2).
@frozen @safe
public struct PageLookup {
    @usableFromInline let table: UnsafePointer<UInt>?
    @usableFromInline let count: Int
    @usableFromInline let pageSize: Int

    @inlinable @unsafe
    init(table: UnsafePointer<UInt>, count: Int, pageSize: Int) {
        unsafe self.table = table
        self.count = count
        self.pageSize = pageSize
    }

    /// A lookup without any changed pages, for a version of the file that is entirely on disk.
    @inlinable public init() {
        unsafe table = nil
        count = 0
        pageSize = 0
    }

    /// The bytes of a changed page and of its overflow pages, without the slack. Nil if the page has not been changed,
    /// so that the caller must read it from the file.
    @inlinable @inline(__always)
    public func bytes(of page: UInt64) -> ByteView? {
        guard page < UInt64(truncatingIfNeeded: count), let table = unsafe table else { return nil }
        // SAFETY: page < count, and a word that is not zero is the address of a block with a header.
        guard let block = unsafe UnsafeRawPointer(bitPattern: table[Int(truncatingIfNeeded: page)] & ~frozenBit) else {
            return nil
        }
        return unsafe ByteView(unsafeStart: block, count: (block - blockHeaderBytes).load(as: Int.self))
    }
}

/// Temporary memory for rearranging bytes. It grows when needed and is reused.
///
/// SAFETY (`@safe`): allocated and freed only here.
@safe
public struct ScratchMemory: ~Copyable {
    private var block: UnsafeMutableRawPointer
    private var capacity: Int
    private var used = 0

    public init(_ bytes: Int) {
        capacity = max(bytes, 64)
        unsafe block = .allocate(byteCount: capacity, alignment: 16)
    }

    deinit { unsafe block.deallocate() }

    /// A copy of `bytes`, valid until the next call.
    public mutating func copy(_ bytes: ByteView) -> ByteView {
        // SAFETY: the block is ours, and the previous copy expires here.
        unsafe Poison.fill(block, count: used)
        used = bytes.count
        if bytes.count > capacity {
            unsafe block.deallocate()
            capacity = bytes.count
            unsafe block = .allocate(byteCount: capacity, alignment: 16)
        }
        // SAFETY: the block has space for all of `bytes`, which are in other memory.
        let target = unsafe WritableView(unsafeStart: block, count: capacity)
        target.copy(bytes, to: 0)
        return target[0..<bytes.count]
    }
}
