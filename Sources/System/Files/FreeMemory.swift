// FreeMemory.swift: returns free memory to the system without stopping the main thread.
//
// When a call to `free` leaves the top of the heap unused, glibc returns all of that memory to the kernel right away,
// at 0.1 ms per megabyte. After a burst of large reads, one `free` can stall the event loop for a third of a second. So
// once the heap is large, we turn this trimming off and do it ourselves in three steps:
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
import SystemLibc

/// Large parts of the heap that the program does not use. Call `discard`, and then `release`, once.
package struct FreeMemory: Sendable {
    /// We leave smaller heaps to glibc, since returning even this much only takes 15 ms.
    private static let largeHeapBytes = 128 << 20
    /// Below this heap size, there are too few blocks for merging them to cause a long pause.
    private static let smallHeapBytes = 8 << 20
    /// Smaller free parts are kept for later allocations.
    private static let blockBytes = 32 << 20
    /// How much to discard per system call. Other threads' memory mapping operations may block during each call.
    private static let chunkBytes = 4 << 20

    /// The address ranges to discard. They stay allocated from `take` until `release`, so nothing else uses them.
    private var blocks: [Range<Int>] = []

    /// Merges freed blocks before they pile up. Call it on the main thread every few milliseconds while busy. Otherwise
    /// glibc merges them all at the next large allocation, which takes 40 ms after ten thousand connections close.
    package static func mergeSmallBlocks() {
        if files_heap_bytes() >= smallHeapBytes { files_merge_free_blocks() }
    }

    /// Claims the heap's large free regions, or returns nil if there's nothing to do. Call it regularly on the main
    /// thread.
    package static func take() -> FreeMemory? {
        guard files_heap_bytes() >= largeHeapBytes else { return nil }
        files_set_heap_shrinks(false, CInt(blockBytes))

        // Find the free regions by allocating them, largest first. If malloc returns memory outside the heap, no region
        // of that size is left, so try half the size.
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

    /// Returns the blocks' pages to the kernel. This is the slow step, and any thread may run it.
    package func discard() {
        let page = Int(getpagesize())
        for block in blocks {
            // Round both ends inward to page boundaries.
            let first = (block.lowerBound + page - 1) / page * page
            let end = block.upperBound / page * page
            for start in stride(from: first, to: end, by: Self.chunkBytes) {
                // SAFETY: these are whole pages inside the block, which excludes the allocator's metadata.
                unsafe madvise(.init(bitPattern: start), min(Self.chunkBytes, end - start), MADV_DONTNEED)
            }
        }
    }

    /// Frees the discarded blocks and lets the heap shrink. Call it on the main thread.
    package func release() {
        // Memory freed since `take` still has its pages, so trimming it would be slow. Hold it while the heap shrinks.
        let recentlyFreed = Self.take()
        files_set_heap_shrinks(true, CInt(Self.blockBytes))
        freeBlocks()
        files_set_heap_shrinks(false, CInt(Self.blockBytes))
        recentlyFreed?.freeBlocks()

        // If the heap is small again, hand trimming back to glibc.
        files_set_heap_shrinks(files_heap_bytes() < Self.largeHeapBytes, CInt(Self.blockBytes))
    }

    private func freeBlocks() {
        // SAFETY: `take` has allocated the blocks, and this function is called once for them.
        for block in blocks { unsafe free(.init(bitPattern: block.lowerBound)) }
    }
}
