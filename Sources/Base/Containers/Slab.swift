// Slab.swift: a growing array whose elements never move.
//
// An index of a million keys needs a million small records. As objects, each would cost an allocation and a reference
// count. In an Array, all of them would be copied whenever it grows, which also needs twice the memory for a moment. A
// slab stores its elements in chunks of 4096, and refers to them by index instead of by address:
//
//     chunks   [ * | * | * | . | . ]          index 9000 = chunk 2 (9000 >> 12), position 808 (9000 & 4095)
//                |   |   |
//                v   v   v
//              4096 elements each
//
// Growing allocates one more chunk and copies no elements. An index takes 4 bytes, an address 8.
//
// Elements cannot be removed. The owner keeps its own list of unused elements, usually linked through the elements
// themselves.
//
// COST     An access is a comparison and two loads. The first load nearly always hits the processor's cache.
// RULES    Containers-L1  Every access is checked against `count`, in release builds too.
//          Containers-L2  Elements are `BitwiseCopyable`, so nothing has to run when they are freed.
// READ NEXT  GradualDictionary.swift, which also grows without a pause.

/// An array in chunks that never move.
///
/// SAFETY (`@safe`): chunks are allocated and freed only here, every index is checked (Containers-L1), and all elements
/// below `count` are initialized.
/// SAFETY (`Sendable`): the memory belongs to this value alone and moves with it to another thread.
@frozen @safe
public struct Slab<Element: BitwiseCopyable>: ~Copyable, @unchecked Sendable {
    @usableFromInline var chunks: UnsafeMutablePointer<UnsafeMutablePointer<Element>>
    @usableFromInline var tableCapacity: Int
    @usableFromInline var size = 0

    @inlinable public var count: Int { size }

    /// A chunk holds 2^12 = 4096 elements.
    @inlinable static var chunkShift: Int { 12 }
    /// The number of elements per chunk. `move` and `copy` work only on runs that do not cross a multiple of it.
    @inlinable public static var chunkLength: Int { 1 << chunkShift }

    public init() {
        tableCapacity = 16
        unsafe chunks = .allocate(capacity: 16)
    }

    deinit {
        // SAFETY: these are the chunks that `addChunk` allocated. Their elements need no deinitialization
        // (Containers-L2).
        for index in 0..<chunksInUse { unsafe chunks[index].deallocate() }
        unsafe chunks.deallocate()
    }

    @usableFromInline var chunksInUse: Int { (size + Self.chunkLength - 1) >> Self.chunkShift }

    /// The memory of all chunks in use, in bytes.
    public var byteCount: Int { chunksInUse * Self.chunkLength * MemoryLayout<Element>.stride }

    @inlinable @inline(__always)
    func address(_ index: Int) -> UnsafeMutablePointer<Element> {
        // A negative index becomes a huge unsigned number, so one comparison checks both bounds.
        precondition(UInt(bitPattern: index) < UInt(bitPattern: size), "Containers-L1: no element of this number")
        // SAFETY: index < size, so its chunk exists and the element is initialized.
        return unsafe chunks[index >> Self.chunkShift] + (index & (Self.chunkLength - 1))
    }

    @inlinable
    public subscript(index: Int) -> Element {
        // SAFETY: `address` checked the index.
        @inline(__always) get { unsafe address(index).pointee }
        @inline(__always) _modify { yield unsafe &address(index).pointee }
    }

    @inlinable
    public subscript(index: UInt32) -> Element {
        @inline(__always) get { unsafe address(Int(index)).pointee }
        @inline(__always) _modify { yield unsafe &address(Int(index)).pointee }
    }

    /// Returns the index of the new element.
    @inlinable @discardableResult
    public mutating func append(_ element: Element) -> Int {
        if size & (Self.chunkLength - 1) == 0 { addChunk() }
        // SAFETY: the chunk for index `size` exists now.
        unsafe (chunks[size >> Self.chunkShift] + (size & (Self.chunkLength - 1))).initialize(to: element)
        size += 1
        return size - 1
    }

    /// Appends `count` copies of `element` and returns the index of the first.
    @inlinable @discardableResult
    public mutating func append(repeating element: Element, count: Int) -> Int {
        let first = size
        for _ in 0..<count { append(element) }
        return first
    }

    /// Allocates the next chunk, first doubling the table of chunk pointers if it's full.
    @usableFromInline
    mutating func addChunk() {
        let next = size >> Self.chunkShift
        if next == tableCapacity {
            let larger = UnsafeMutablePointer<UnsafeMutablePointer<Element>>.allocate(capacity: tableCapacity * 2)
            // SAFETY: the new table has space for all entries of the old one, which is not used again.
            unsafe larger.initialize(from: chunks, count: next)
            unsafe chunks.deallocate()
            unsafe chunks = larger
            tableCapacity *= 2
        }
        // SAFETY: next < tableCapacity.
        unsafe (chunks + next).initialize(to: .allocate(capacity: Self.chunkLength))
    }

    /// Moves `count` elements within one chunk. The two runs may overlap.
    @inlinable
    public mutating func move(from source: Int, to target: Int, count: Int) {
        guard count > 0 else { return }
        let chunk = source >> Self.chunkShift
        precondition(
            count > 0 && source >= 0 && target >= 0 && (source + count - 1) >> Self.chunkShift == chunk
                && target >> Self.chunkShift == chunk && (target + count - 1) >> Self.chunkShift == chunk
                && max(source, target) + count <= size, "Containers-L1: a run outside its chunk")
        // SAFETY: both runs are in one chunk and below `size`, and `update` allows overlap.
        unsafe address(target).update(from: address(source), count: count)
    }

    /// Copies `count` elements. Each of the two runs must be inside one chunk; they may be different chunks.
    @inlinable
    public mutating func copy(from source: Int, to target: Int, count: Int) {
        guard count > 0 else { return }
        precondition(
            source >> Self.chunkShift == (source + count - 1) >> Self.chunkShift
                && target >> Self.chunkShift == (target + count - 1) >> Self.chunkShift
                && max(source, target) + count <= size, "Containers-L1: a run outside its chunk")
        // SAFETY: each run is inside one chunk and below `size`.
        unsafe address(target).update(from: address(source), count: count)
    }
}
