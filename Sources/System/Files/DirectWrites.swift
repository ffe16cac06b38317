// DirectWrites.swift: makes it cheap to add a few pages to a log and sync them.
//
// With one client, each put has a sync of its own, and most of that sync is bookkeeping. The kernel looks for the
// changed pages in its cache, and the file system notes in its journal that reserved blocks now contain data, which is
// a second write to the device. A small write avoids both. It bypasses the cache (O_DIRECT), and when it reaches blocks
// that were never written, it takes 256 KiB of zeroes along, so that the next hundreds of syncs need no journal:
//
//     | records ...... | this write | zeroes, written ............ | zeroes, only reserved ............ |
//                                                                  zeroesDueAt
//
// Large writes use the cache and add no zeroes, because many requests share the cost of their sync. So do all writes
// if the file system refuses O_DIRECT. Zeroes double the bytes that the disk has to write, so a small write adds none
// either if it follows a large one within 256 KiB.
//
// NOTHING ACKNOWLEDGED CAN BE LOST, because a crash leaves only what it could leave after ordinary writes (Disk.swift):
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
import Glibc

/// How the last pages of one file are written.
///
/// SAFETY (`@safe`): `block` is allocated and freed only here, and no view of it outlives a write.
@safe
struct DirectWrites: ~Copyable {
    /// Devices require that the memory, the offset and the length of a direct write are multiples of their sector size.
    private static let alignment = 4096
    private static let maxDirectBytes = 32 << 10
    /// A disk with 125 MB per second needs 2 ms for them, which one put in some hundreds has to wait.
    private static let zeroBytes = 256 << 10

    /// Whether the descriptor has the flag O_DIRECT.
    private var isDirect = false
    private var isUnsupported = false
    /// A write that ends after this offset adds zeroes.
    private var zeroesDueAt = 0
    /// Provides the aligned memory for a write. After its first `maxDirectBytes`, that memory always contains zeroes.
    private var block: UnsafeMutableRawPointer?

    // SAFETY: `block` is nil or comes from calloc, and nothing else frees it.
    deinit { unsafe free(block) }

    mutating func write(_ pages: ByteView, at offset: Int, to file: OpenFile) throws(DiskError) {
        if pages.count <= Self.maxDirectBytes, !isUnsupported {
            if try writeDirectly(pages, at: offset, to: file) { return }
            isUnsupported = true
        }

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

        var end = offset + pages.count
        if end > zeroesDueAt {
            let alignedFileSize = try file.size() / Self.alignment * Self.alignment
            end = max(end, min(end + Self.zeroBytes, alignedFileSize))
            zeroesDueAt = end
        }

        let memory = unsafe alignedMemory()
        // SAFETY: `pages` has at most `maxDirectBytes`, and at most `zeroBytes` follow it.
        unsafe pages.withUnsafeBytes { unsafe memory.copyMemory(from: $0) }
        unsafe memory[pages.count..<min(end - offset, Self.maxDirectBytes)].initializeMemory(
            as: UInt8.self, repeating: 0)
        do {
            try file.write(unsafe ByteView(unsafeStart: memory.baseAddress!, count: end - offset), at: offset)
        } catch {
            guard error.code == EINVAL else { throw error }
            return false
        }
        return true
    }

    private mutating func alignedMemory() -> UnsafeMutableRawBufferPointer {
        let count = Self.maxDirectBytes + Self.zeroBytes
        if unsafe block == nil { unsafe block = calloc(1, count + Self.alignment) }
        guard let block = unsafe block else { preconditionFailure("out of memory for a direct write") }
        let padding = -Int(bitPattern: block) & (Self.alignment - 1)
        // SAFETY: the block is `alignment` bytes longer than the part that is returned.
        return unsafe .init(start: block + padding, count: count)
    }
}
