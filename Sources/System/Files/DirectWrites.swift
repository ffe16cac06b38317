// DirectWrites.swift: makes small appends to the write-ahead log (WAL) cheap to fsync.
//
// With a single client, each put needs its own fsync, and most of that fsync is bookkeeping. The kernel searches the
// page cache for dirty pages, and the file system journals that preallocated blocks now hold data, which takes a second
// write to the device. Our small writes avoid both. They bypass the cache (O_DIRECT), and on reaching unwritten blocks
// they also write 256 KiB of zeroes, so the next few hundred fsyncs don't touch the journal:
//
//     | records ...... | this write | zeroes, written ............ | zeroes, only reserved ............ |
//                                                                  zeroesDueAt
//
// Large writes use the cache and add no zeroes, because many requests share the cost of their sync. So do all writes
// if the file system refuses O_DIRECT. Zeroes double the bytes that the disk has to write, so a small write adds none
// either if it follows a large one within 256 KiB.
//
// This can't lose acknowledged data, because a crash has the same possible outcomes as with normal writes (Disk.swift):
//
//     1. A direct write may still be in the device's cache, so it does not replace the sync. The log calls fdatasync as
//        before, which empties that cache and saves the journal if it has changed.
//     2. Zeroes are written only after the last record, over zeroes, and never beyond the end of the file. Whichever of
//        these sectors a crash keeps, a reader sees the same bytes.
//     3. The two kinds of writes cannot overtake each other. One follows the other, and before a direct write, the
//        kernel writes the cached pages of its range and forgets them.
//
// SHOWN BY  DirectWriteTests
// READ NEXT  MappedFile.swift

import Bytes
import CFiles
import Disk
import SystemLibc

/// Appends pages to one file, choosing between direct and cached writes.
///
/// SAFETY (`@safe`): `block` is allocated and freed only here, and no view of it outlives a write.
@safe
struct DirectWrites: ~Copyable {
    /// Devices require that the memory, the offset and the length of a direct write are multiples of their sector size.
    private static let alignment = 4096
    /// Larger writes go through the page cache.
    private static let maxDirectBytes = 32 << 10
    /// How far ahead we write zeroes. This takes 2 ms at 125 MB/s, which delays one put in several hundred.
    private static let zeroBytes = 256 << 10

    /// Whether the descriptor has the flag O_DIRECT.
    private var isDirect = false
    /// Whether the file system has rejected a direct write. If so, we don't try again.
    private var isUnsupported = false
    /// A write that ends after this offset adds zeroes.
    private var zeroesDueAt = 0
    /// Provides the aligned memory for a write. After its first `maxDirectBytes`, that memory always contains zeroes.
    private var block: UnsafeMutableRawPointer?

    // SAFETY: `block` is nil or comes from calloc, and nothing else frees it.
    deinit { unsafe free(block) }

    /// Writes `pages` directly if they're small enough and the file system allows it, or else through the page cache.
    mutating func write(_ pages: ByteView, at offset: Int, to file: OpenFile) throws(DiskError) {
        if pages.count <= Self.maxDirectBytes, !isUnsupported {
            if try writeDirectly(pages, at: offset, to: file) { return }
            isUnsupported = true
        }

        // Write through the page cache instead.
        if isDirect {
            _ = try retrying(.write, file.path) { files_set_direct(file.descriptor, false) }
            isDirect = false
        }
        zeroesDueAt = offset + pages.count + Self.zeroBytes
        try file.write(pages, at: offset)
    }

    /// Returns false if the file system does not support this. A part of the pages may then have been written.
    private mutating func writeDirectly(_ pages: ByteView, at offset: Int, to file: OpenFile) throws(DiskError) -> Bool
    {
        guard isDirect || files_set_direct(file.descriptor, true) == 0 else { return false }
        isDirect = true

        // If we've used up the zeroed blocks, extend the write with more zeroes, but not past the end of the file.
        var end = offset + pages.count
        if end > zeroesDueAt {
            let alignedFileSize = try file.size() / Self.alignment * Self.alignment
            end = max(end, min(end + Self.zeroBytes, alignedFileSize))
            zeroesDueAt = end
        }

        // Copy the pages to aligned memory, and clear whatever an earlier write left after them.
        let memory = unsafe alignedMemory()
        // SAFETY: `pages` has at most `maxDirectBytes`, and at most `zeroBytes` follow it.
        unsafe pages.withUnsafeBytes { unsafe memory.copyMemory(from: $0) }
        unsafe memory[pages.count..<min(end - offset, Self.maxDirectBytes)].initializeMemory(
            as: UInt8.self, repeating: 0)
        do {
            try file.write(unsafe ByteView(unsafeStart: memory.baseAddress!, count: end - offset), at: offset)
        } catch {
            // EINVAL means that the file system doesn't accept this direct write.
            guard error.code == EINVAL else { throw error }
            return false
        }
        return true
    }

    /// Returns the aligned buffer for direct writes, allocating it on first use.
    private mutating func alignedMemory() -> UnsafeMutableRawBufferPointer {
        let count = Self.maxDirectBytes + Self.zeroBytes
        if unsafe block == nil { unsafe block = calloc(1, count + Self.alignment) }
        guard let block = unsafe block else { preconditionFailure("out of memory for a direct write") }
        // The distance from `block` to the next multiple of `alignment`.
        let padding = -Int(bitPattern: block) & (Self.alignment - 1)
        // SAFETY: the block is `alignment` bytes longer than the part that is returned.
        return unsafe .init(start: block + padding, count: count)
    }
}
