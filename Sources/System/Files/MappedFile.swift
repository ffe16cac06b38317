// MappedFile.swift: a file mapped into memory at a fixed address.
//
// The B+tree file is read by following page numbers. If the file is mapped into memory, a page number becomes an
// address, and the operating system's page cache is the only cache that we need. But the file grows. If the mapping
// had to move, all views of it would become invalid; bbolt has to stop all readers at this point. To keep it in place,
// we reserve more addresses than the file will ever need:
//
//     reservation (for example 10 GiB of addresses; uses neither memory nor disk space)
//     +--------------------------+-------------------------------------------------------+
//     |  the bytes of the file   |  past the end of the file: reading here causes SIGBUS |
//     +--------------------------+-------------------------------------------------------+
//     0                        count  --> changes when the size of the file has changed and `updateCount` is called
//
// Our own code never reads past the end of the file (Files-M1). If another program truncates it, readers get zeroes
// instead of SIGBUS, so the caller must check `wasTruncated` before results are sent or written.
//
// RULES    Files-M1  Views other than `reserved` never extend past `count`, and the file had at least `count` bytes
//                    when this was last checked.
//          Files-M2  The address does not change while this object exists. Views must not be used after that.
// COST     One system call to map the file and one for each change of its size. Creating a view is a bounds check.
// READ NEXT  SystemErrors.swift

package import Bytes
import CFiles
package import Disk
import Synchronization
import SystemLibc

/// The bytes of an open file as read-only memory.
///
/// SAFETY (`@safe`): `base` is mapped and unmapped only here, and every access is checked against `count` (Files-M1).
/// SAFETY (`Sendable`): only `readable` changes. It is atomic, and it is always a size that the file had.
@safe
package final class MappedFile: FileMapping, @unchecked Sendable {
    private let file: OpenFile
    private let base: UnsafeRawPointer
    /// The file's size in bytes when we last checked it.
    private let readable: Atomic<Int>
    /// The size of the reserved address range, in bytes.
    package let reservation: Int
    /// Identifies this range in the SIGBUS handler. -1 if too many files are mapped, in which case the range is not
    /// protected.
    private let guardNumber: CInt

    /// A shared mapping may extend past the end of the file, and its pages become readable when the file grows. bbolt
    /// relies on that too, on both Linux and macOS.
    init(_ file: OpenFile, reserving reservation: Int) throws(DiskError) {
        let size = try file.size()
        guard size <= reservation else { throw DiskError(.mmap, file.path, .tooLarge) }
        // A mapping cannot be empty, so it has at least one byte. That byte is not readable until the file has grown.
        let length = max(reservation, 1)
        // SAFETY: the system chooses an unused address range. The result is checked below.
        let address = unsafe mmap(nil, length, PROT_READ, MAP_SHARED | MAP_NORESERVE, file.descriptor, 0)
        // SAFETY: MAP_FAILED is the address -1, which is compared but not dereferenced.
        guard let address = unsafe address, unsafe address != UnsafeMutableRawPointer(bitPattern: -1) else {
            throw DiskError(.mmap, file.path, errno: errno)
        }
        self.file = file
        unsafe base = UnsafeRawPointer(address)
        self.reservation = length
        // SAFETY: the range stays mapped until `deinit`, which removes it from the handler first.
        guardNumber = unsafe files_guard(base, length)
        readable = Atomic(size)
    }

    // SAFETY: `init` mapped the range. Code that holds a view also keeps this object alive (Files-M2), so there are no
    // views left.
    deinit {
        files_unguard(guardNumber)
        unsafe _ = munmap(UnsafeMutableRawPointer(mutating: base), reservation)
    }

    package var count: Int { readable.load(ordering: .acquiring) }

    package subscript(range: Range<Int>) -> ByteView {
        precondition(
            range.lowerBound >= 0 && range.upperBound <= count, "Files-M1: the range is beyond the end of \(file.path)")
        // SAFETY: the range is mapped (Files-M2) and was inside the file when its size was last checked (Files-M1).
        return unsafe ByteView(unsafeStart: base + range.lowerBound, count: range.count)
    }

    package var reserved: ByteView {
        // SAFETY: the range is mapped as long as this object exists (Files-M2). The protocol requires the caller to
        // read only bytes that the file has.
        unsafe ByteView(unsafeStart: base, count: reservation)
    }

    /// Whether another program has truncated the file and a reader has received zeroes instead of the missing data.
    /// From then on it is always true, and nothing that was read through this mapping can be trusted.
    ///
    /// SIGBUS normally ends the process, and no check before a read can exclude it. The file is locked, but other
    /// programs may ignore the lock. As a second protection, a signal handler replaces the missing page with zeroes and
    /// records the event (CFiles/bus.c). The reader continues with zeroes, which the check of a page's header rejects.
    package var wasTruncated: Bool { files_guard_was_hit(guardNumber) }

    /// Updates `count` to the file's current size and returns it. Throws if the file has outgrown the reservation.
    package func updateCount() throws(DiskError) -> Int {
        let size = try file.size()
        guard size <= reservation else { throw DiskError(.mmap, file.path, .tooLarge) }
        readable.store(size, ordering: .releasing)
        return size
    }
}
