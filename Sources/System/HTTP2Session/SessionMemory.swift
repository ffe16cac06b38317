// SessionMemory.swift: a fast allocator for nghttp2.
//
// For each request, nghttp2 allocates eight small objects (the stream, frames to send, header values) and frees them
// shortly afterwards. malloc must handle all sizes and threads; it took 5% of the time of a small read. This allocator
// keeps freed blocks in one list per size class and returns them for the next allocation of that class:
//
//     class      64    128   192 ... 512        larger: malloc
//                 |     |
//                [ ]   [ ]                      free blocks; the header of each points to the next
//                 |
//                [ ]
//
//     block      +---------------+----------- - -
//                | size  | next  | for nghttp2        the header has 16 bytes, so that the rest is aligned
//                +---------------+----------- - -
//
// Because all sessions of an event loop share one allocator, the number of free blocks is limited per loop and does not
// grow with the number of connections. Only that loop's thread uses it (HTTP2Session-H1).
//
// COST     Ten instructions to allocate a block and ten to free it. malloc and free take about two hundred.
// SHOWN BY  HeadReceiverTests
// READ NEXT  HTTP2ErrorCode.swift

internal import CNGHTTP2

/// The allocator for the nghttp2 sessions of one event loop.
///
/// SAFETY (`@safe`): every block begins with a header of `headerBytes`, written in `allocate`. It exists until `free`
/// frees it or adds it to a free list. nghttp2 frees each block once. Sessions retain this object as long as nghttp2
/// may use it.
@safe
package final class SessionMemory {
    private static let headerBytes = 16
    /// Where a free block's header stores the pointer to the next one.
    private static let nextPointerOffset = 8
    /// The difference in size between consecutive classes.
    private static let stepBytes = 64
    private static let classCount = 8
    /// The maximum number of free blocks per class.
    private static let maxFreeBlocks = 256

    /// The free blocks of one class, as a linked list.
    @unsafe
    private struct FreeList {
        var first: UnsafeMutableRawPointer?
        var count = 0
    }

    /// One entry per class, and a last one for all larger blocks, whose list is always empty.
    private let freeLists: UnsafeMutablePointer<FreeList>

    package init() {
        // SAFETY: freed in `deinit`. As many entries are initialized as were allocated.
        unsafe freeLists = .allocate(capacity: Self.classCount + 1)
        unsafe freeLists.initialize(repeating: FreeList(), count: Self.classCount + 1)
    }

    // SAFETY: sessions retain this object, so nghttp2 has no blocks any more.
    deinit {
        for sizeClass in 0..<Self.classCount {
            // SAFETY: blocks in the list were allocated in `allocate`, and nothing else refers to them.
            while let block = unsafe freeLists[sizeClass].first {
                unsafe freeLists[sizeClass].first = block.load(
                    fromByteOffset: Self.nextPointerOffset, as: UnsafeMutableRawPointer?.self)
                unsafe block.deallocate()
            }
        }
        unsafe freeLists.deallocate()
    }

    /// Blocks allocated with malloc and not freed yet.
    private var allocatedBlocks = 0

    /// The number of free blocks.
    // SAFETY: `sizeClass` is a valid index of `freeLists`.
    package var freeBlocks: Int {
        (0..<Self.classCount).reduce(0) { sum, sizeClass in unsafe sum + freeLists[sizeClass].count }
    }

    /// The number of blocks that nghttp2 is using.
    package var usedBlocks: Int { allocatedBlocks - freeBlocks }

    /// Allocates a block of at least `bytes` bytes.
    @unsafe
    func allocate(_ bytes: Int) -> UnsafeMutableRawPointer {
        // Class 0 holds 1 to 64 bytes, class 1 holds 65 to 128, and so on. Reuse a free block of that class if we can.
        let sizeClass = bytes <= 0 ? 0 : min((bytes &- 1) / Self.stepBytes, Self.classCount)
        // SAFETY: `sizeClass` is a valid index of `freeLists`. A free block is removed from its list; its header
        // already contains its size.
        if let block = unsafe freeLists[sizeClass].first {
            unsafe freeLists[sizeClass].first = block.load(
                fromByteOffset: Self.nextPointerOffset, as: UnsafeMutableRawPointer?.self)
            unsafe freeLists[sizeClass].count &-= 1
            return unsafe block + Self.headerBytes
        }
        // Otherwise allocate the class's full size, so the block can later serve any request in its class.
        let size = sizeClass < Self.classCount ? (sizeClass + 1) * Self.stepBytes : bytes
        allocatedBlocks += 1
        let block = UnsafeMutableRawPointer.allocate(byteCount: Self.headerBytes + size, alignment: 16)
        // SAFETY: the new block is larger than its header. `resize` reads the size.
        unsafe block.storeBytes(of: size, as: Int.self)
        return unsafe block + Self.headerBytes
    }

    /// Frees a block.
    ///
    /// SAFETY: `pointer` must come from `allocate`, and must not have been freed.
    @unsafe
    func free(_ pointer: UnsafeMutableRawPointer) {
        let block = unsafe pointer - Self.headerBytes
        let size = unsafe block.load(as: Int.self)
        let sizeClass = min((size &- 1) / Self.stepBytes, Self.classCount)
        // Return the block to malloc if it's oversized or its free list is full. Otherwise push it onto the list.
        guard sizeClass < Self.classCount, unsafe freeLists[sizeClass].count < Self.maxFreeBlocks else {
            allocatedBlocks -= 1
            return unsafe block.deallocate()
        }
        unsafe block.storeBytes(
            of: freeLists[sizeClass].first, toByteOffset: Self.nextPointerOffset, as: UnsafeMutableRawPointer?.self)
        // SAFETY: nghttp2 no longer uses the block. `sizeClass` is a valid index of `freeLists`.
        unsafe freeLists[sizeClass].first = block
        unsafe freeLists[sizeClass].count &+= 1
    }

    /// Returns a block of at least `bytes` bytes with the same content. It may be the same block.
    ///
    /// SAFETY: as for `free`.
    @unsafe
    func resize(_ pointer: UnsafeMutableRawPointer, to bytes: Int) -> UnsafeMutableRawPointer {
        let size = unsafe (pointer - Self.headerBytes).load(as: Int.self)
        if bytes <= size { return unsafe pointer }
        let larger = unsafe allocate(bytes)
        // SAFETY: the old block has `size` bytes, and the new one has more.
        unsafe larger.copyMemory(from: pointer, byteCount: size)
        unsafe free(pointer)
        return unsafe larger
    }

    /// The allocation functions for nghttp2. They do not retain this object; see the comment on the class.
    @unsafe
    func functions() -> nghttp2_mem {
        // SAFETY: `user` is this object in all four functions. As in C, freeing a null pointer does nothing.
        unsafe nghttp2_mem(
            mem_user_data: Unmanaged.passUnretained(self).toOpaque(),
            malloc: { bytes, user in
                unsafe Unmanaged<SessionMemory>.fromOpaque(user!)._withUnsafeGuaranteedRef { unsafe $0.allocate(bytes) }
            },
            free: { pointer, user in
                guard let pointer = unsafe pointer else { return }
                unsafe Unmanaged<SessionMemory>.fromOpaque(user!)._withUnsafeGuaranteedRef {
                    unsafe $0.free(pointer)
                }
            },
            calloc: { count, elementBytes, user in
                // SAFETY: the block has at least `bytes` bytes.
                let bytes = count * elementBytes
                let pointer = unsafe Unmanaged<SessionMemory>.fromOpaque(user!)._withUnsafeGuaranteedRef {
                    unsafe $0.allocate(bytes)
                }
                unsafe pointer.initializeMemory(as: UInt8.self, repeating: 0, count: bytes)
                return unsafe pointer
            },
            realloc: { pointer, bytes, user in
                unsafe Unmanaged<SessionMemory>.fromOpaque(user!)._withUnsafeGuaranteedRef { memory in
                    // SAFETY: as above. As in C, resizing a null pointer allocates a block.
                    if let pointer = unsafe pointer {
                        unsafe memory.resize(pointer, to: bytes)
                    } else {
                        unsafe memory.allocate(bytes)
                    }
                }
            })
    }
}
