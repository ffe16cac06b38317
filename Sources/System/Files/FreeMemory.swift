// FreeMemory.swift: returns free memory to the system without stopping the main thread.
//
// When the end of its heap is free, glibc gives all of it back, in the call of `free` that happens to complete it. The
// kernel needs 0.1 ms per megabyte for that. After a burst of large reads, one `free` can thus stop the event loop for
// a third of a second. Once the heap is large, this process therefore forbids that, and does the work in three steps:
//
//     main thread      take        allocate all large free parts of the heap, which touches no page
//     other thread     discard     tell the kernel to drop their pages: this takes the time
//     main thread      release     free them, and let the heap shrink, which is quick now
//
// Calling malloc_trim on another thread would not help, because it locks the heap while the kernel works.
//
// SHOWN BY  FreeMemoryTests, Tests/Processes/Limits/test_longest_turn.py
// READ NEXT  WorkerThread.swift

import CFiles
import Glibc

/// Large parts of the heap that the program does not use. Call `discard`, and then `release`, once.
package struct FreeMemory: Sendable {
    /// A smaller heap is left to glibc, because even all of it is returned in 15 ms.
    private static let largeHeapBytes = 128 << 20
    /// A smaller heap has too few blocks for a long merge.
    private static let smallHeapBytes = 8 << 20
    /// Smaller free parts are kept for later allocations.
    private static let blockBytes = 32 << 20
    /// While the kernel drops pages, other threads of this process may have to wait with their own mappings.
    private static let chunkBytes = 4 << 20

    /// Their addresses. They are allocated from `take` until `release`, so nothing else uses them.
    private var blocks: [Range<Int>] = []

    /// Call this on the main thread every few milliseconds while it works. glibc collects small freed blocks and merges
    /// them at the next large allocation, which takes 40 ms after ten thousand connections have ended.
    package static func mergeSmallBlocks() {
        if files_heap_bytes() >= smallHeapBytes { files_merge_free_blocks() }
    }

    /// Call this regularly on the main thread. Returns nil if there is nothing to do.
    package static func take() -> FreeMemory? {
        guard files_heap_bytes() >= largeHeapBytes else { return nil }
        files_set_heap_shrinks(false, CInt(blockBytes))

        var memory = FreeMemory()
        var size = blockBytes
        while size * 2 <= files_heap_bytes() { size *= 2 }
        while size >= blockBytes {
            // SAFETY: the block is not used here. It is freed at once, or by `release`.
            let block = unsafe malloc(size)
            if unsafe files_heap_contains(block) {
                memory.blocks.append(Int(bitPattern: block)..<Int(bitPattern: block) + size)
            } else {
                unsafe free(block)
                size /= 2
            }
        }
        return memory.blocks.isEmpty ? nil : memory
    }

    /// Any thread may call this.
    package func discard() {
        let page = Int(getpagesize())
        for block in blocks {
            let first = (block.lowerBound + page - 1) / page * page
            let end = block.upperBound / page * page
            for start in stride(from: first, to: end, by: Self.chunkBytes) {
                // SAFETY: these are whole pages inside the block, without the allocator's notes before and after it.
                unsafe madvise(.init(bitPattern: start), min(Self.chunkBytes, end - start), MADV_DONTNEED)
            }
        }
    }

    /// Call this on the main thread.
    package func release() {
        // Memory freed since `take` still has its pages, so trimming it would be slow. Hold it while the heap shrinks.
        let recentlyFreed = Self.take()
        files_set_heap_shrinks(true, CInt(Self.blockBytes))
        freeBlocks()
        files_set_heap_shrinks(false, CInt(Self.blockBytes))
        recentlyFreed?.freeBlocks()

        files_set_heap_shrinks(files_heap_bytes() < Self.largeHeapBytes, CInt(Self.blockBytes))
    }

    private func freeBlocks() {
        // SAFETY: `take` has allocated the blocks, and this function is called once for them.
        for block in blocks { unsafe free(.init(bitPattern: block.lowerBound)) }
    }
}
