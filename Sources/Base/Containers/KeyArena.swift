// KeyArena.swift: storing millions of short keys without an allocation for each.
//
// A key of 8 bytes with its own allocation takes 32 bytes, because the allocator adds a header and rounds up. The
// arena cuts keys from large chunks, in units of 8 bytes, so a key of 8 bytes takes 8 bytes:
//
//     chunk (128 KiB)   | key 1 | key 2 . | key 3 . . | free |  ...
//                       ^
//     handle of key 2: its offset in units of 8 bytes (upper 36 bits) and its length in bytes (lower 28 bits)
//
// The memory of a removed key goes to a free list for its size, and the next key of that size takes it. The
// lists need no memory of their own, because the links are stored in the free units. A key of another size cannot use
// this memory. That is acceptable, because keys that are created and deleted all the time (events, leases, locks) have
// only a few sizes.
//
// Large keys (above 512 bytes) have a chunk of their own, which is freed when the key is removed.
//
// RULES    Containers-A1  A handle and its view are valid from `insert` to `remove`.
//          Containers-A2  A handle is never 0, because a key has at least one byte.
// COST     Inserting and removing: a few nanoseconds. Getting a view: two loads.
// READ NEXT  Slab.swift, for many small elements of equal size.

public import Bytes

/// Byte strings that never move. Each is identified by a handle of 64 bits.
///
/// SAFETY (`@safe`): all memory is allocated and freed only here, and the range of a handle is checked against its
/// chunk.
/// SAFETY (`Sendable`): the memory belongs to this value alone and moves with it to another thread.
@safe
public struct KeyArena: ~Copyable, @unchecked Sendable {
    /// `start` is nil after the large key of this chunk was removed.
    ///
    /// SAFETY (`@safe`): the arena is the only owner of the `count` bytes at `start`.
    @usableFromInline @frozen @safe
    struct Chunk {
        @usableFromInline var start: UnsafeMutableRawPointer?
        @usableFromInline var count: Int

        init(start: UnsafeMutableRawPointer?, count: Int) {
            unsafe self.start = start
            self.count = count
        }
    }

    /// The chunk table. It has room for `tableCapacity` entries, and the first `chunkCount` are initialized.
    @usableFromInline var chunks: UnsafeMutablePointer<Chunk>
    private var tableCapacity = 64
    @usableFromInline var chunkCount = 0
    /// The next unused unit for small keys, and how many units remain in its chunk.
    private var nextUnit = 0
    private var unitsLeft = 0
    /// Heads of the free lists: `freeLists[n]` is 1 + the offset of the first free slot with n units, or 0 if the list
    /// is empty.
    private var freeLists = InlineArray<65, UInt64>(repeating: 0)
    /// The indexes of chunks whose large key was removed.
    private var vacantChunks: [Int] = []
    /// The memory allocated for chunks, in bytes.
    public private(set) var byteCount = 0

    /// A unit is 2^3 = 8 bytes.
    @inlinable static var unitShift: Int { 3 }
    /// A chunk of small keys is 2^17 bytes = 128 KiB.
    @inlinable static var chunkShift: Int { 17 }
    /// How many of a handle's low bits hold the key's length.
    @inlinable static var lengthBits: UInt64 { 28 }
    /// A key with more units than this gets its own chunk.
    private static let maxSmallUnits = 64

    /// The maximum length of a key, in bytes.
    public static let maximumLength = (1 << 28) - 1

    public init() { unsafe chunks = .allocate(capacity: 64) }

    deinit {
        // SAFETY: chunks with an address were allocated by `addChunk`, and nothing else frees them.
        for index in 0..<chunkCount { unsafe chunks[index].start?.deallocate() }
        unsafe chunks.deallocate()
    }

    /// Copies `key`, which must not be empty, and returns its handle.
    public mutating func insert(_ key: ByteView) -> UInt64 {
        precondition(1...Self.maximumLength ~= key.count, "Containers-A2: a key of \(key.count) bytes")
        let units = (key.count + 7) >> Self.unitShift
        let unit = units > Self.maxSmallUnits ? allocateLarge(units) : allocateSmall(units)
        // SAFETY: the slot has `units` units, which were unused until now.
        unsafe key.withUnsafeBytes { source in
            if let start = source.baseAddress { unsafe address(unit).copyMemory(from: start, byteCount: source.count) }
        }
        return unit << Self.lengthBits | UInt64(key.count)
    }

    /// Returns a key's bytes, which stay valid until it's removed.
    @inlinable @inline(__always)
    public func view(_ handle: UInt64) -> ByteView {
        // Unpack the handle, then split its byte offset into a chunk index and a position within that chunk.
        let count = Int(handle & ((1 << Self.lengthBits) - 1))
        let offset = Int(handle >> Self.lengthBits) << Self.unitShift
        let index = offset >> Self.chunkShift
        let start = offset & ((1 << Self.chunkShift) - 1)
        precondition(index < chunkCount, "Containers-A1: no such chunk")
        let chunk = unsafe chunks[index]
        // SAFETY: the range is inside the chunk, checked here.
        guard let base = unsafe chunk.start, start + count <= chunk.count else {
            preconditionFailure("Containers-A1: a handle outside its chunk")
        }
        return unsafe ByteView(unsafeStart: base + start, count: count)
    }

    /// Frees the key's memory for reuse. The handle is invalid afterwards.
    public mutating func remove(_ handle: UInt64) {
        let unit = handle >> Self.lengthBits
        let units = (Int(handle & ((1 << Self.lengthBits) - 1)) + 7) >> Self.unitShift
        // SAFETY: these are the units that `insert` reserved for this key.
        if Poison.isOn { unsafe Poison.fill(address(unit), count: units << Self.unitShift) }
        if units > Self.maxSmallUnits {
            let index = Int(unit) >> (Self.chunkShift - Self.unitShift)
            precondition(index < chunkCount, "Containers-A1: no such chunk")
            byteCount -= unsafe chunks[index].count
            // SAFETY: a large key is the only one in its chunk.
            unsafe chunks[index].start?.deallocate()
            unsafe chunks[index] = Chunk(start: nil, count: 0)
            vacantChunks.append(index)
        } else {
            // SAFETY: every slot has at least one unit, which holds the link to the next free slot.
            unsafe address(unit).storeBytes(of: freeLists[units], as: UInt64.self)
            freeLists[units] = unit + 1
        }
    }

    // MARK: Slots

    /// Converts an offset in units to a pointer.
    private func address(_ unit: UInt64) -> UnsafeMutableRawPointer {
        let offset = Int(unit) << Self.unitShift
        precondition(offset >> Self.chunkShift < chunkCount, "Containers-A1: no such chunk")
        // SAFETY: the chunk exists, and the caller has checked or allocated the slot.
        guard let base = unsafe chunks[offset >> Self.chunkShift].start else {
            preconditionFailure("Containers-A1: a vacant chunk")
        }
        return unsafe base + (offset & ((1 << Self.chunkShift) - 1))
    }

    /// Reuses a free slot of this size, or else takes unused space. Returns the slot's offset in units.
    private mutating func allocateSmall(_ units: Int) -> UInt64 {
        if freeLists[units] != 0 {
            let unit = freeLists[units] - 1
            // SAFETY: the first unit of a free slot holds the link to the next one.
            freeLists[units] = unsafe address(unit).load(as: UInt64.self)
            return unit
        }

        // A key never spans chunks. If it doesn't fit, we leave the rest of this one unused and start another.
        if unitsLeft < units {
            let index = addChunk(bytes: 1 << Self.chunkShift)
            nextUnit = index << (Self.chunkShift - Self.unitShift)
            unitsLeft = 1 << (Self.chunkShift - Self.unitShift)
        }
        defer {
            nextUnit += units
            unitsLeft -= units
        }
        return UInt64(nextUnit)
    }

    /// Allocates a chunk for a single key, and returns its offset in units.
    private mutating func allocateLarge(_ units: Int) -> UInt64 {
        UInt64(addChunk(bytes: units << Self.unitShift)) << UInt64(Self.chunkShift - Self.unitShift)
    }

    // SAFETY: the new chunk has exactly one entry in the table: the entry of a removed one or the next unused entry,
    // for which the table grows if necessary.
    private mutating func addChunk(bytes: Int) -> Int {
        let chunk = unsafe Chunk(start: .allocate(byteCount: bytes, alignment: 16), count: bytes)
        byteCount += bytes
        if bytes != 1 << Self.chunkShift, let index = vacantChunks.popLast() {
            unsafe chunks[index] = chunk
            return index
        }
        if chunkCount == tableCapacity {
            let larger = UnsafeMutablePointer<Chunk>.allocate(capacity: tableCapacity * 2)
            // SAFETY: the new table has space for all entries of the old one, which is not used again.
            unsafe larger.initialize(from: chunks, count: chunkCount)
            unsafe chunks.deallocate()
            unsafe chunks = larger
            tableCapacity *= 2
        }
        // SAFETY: chunkCount < tableCapacity.
        unsafe (chunks + chunkCount).initialize(to: chunk)
        chunkCount += 1
        return chunkCount - 1
    }
}
