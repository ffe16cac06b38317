// SimulatedFile.swift: an open file on the simulated disk, and its memory mapping.
//
// Storage code uses this through the `DiskFile` protocol, just as it would a real file. The contents live in a
// `FileImage`, and this layer adds the ways in which a system call can fail.
//
// Each operation first asks the disk whether to go ahead, since the disk may have crashed or have an error to inject.
// Modifications and fsyncs also report a crash point, where a test can simulate a crash. Its position matters:
//
//     write    modify the image, then report     a crash there may keep any part of the write
//     fsync    report, then make it durable      a crash there finds the data still unsynced
//
// READ NEXT  FileImage.swift

package import Bytes
package import Disk
import RandomGenerator

/// A handle to an open file. Dropping the last reference closes it and releases its locks.
package final class SimulatedFile: DiskFile {
    /// The size of a page in the operating system's cache.
    private static let pageBytes = 4096

    package let path: String
    private let disk: SimulatedDisk
    private let image: FileImage
    private let writable: Bool

    init(disk: SimulatedDisk, image: FileImage, path: String, writable: Bool) {
        self.disk = disk
        self.image = image
        self.path = path
        self.writable = writable
    }

    deinit { releaseLocks([.openFileDescription, .exclusive, .shared]) }

    private func requireWritable(_ call: DiskError.Call) throws(DiskError) {
        guard writable else { throw DiskError(call, path, .readOnly) }
    }

    /// Throws if the file would outgrow its mapping. With a real file, only the mapping's next `updateCount` would
    /// fail. Here the mapping is the volatile image itself, so the error comes a little earlier.
    private func requireRoomInMapping(_ size: Int, _ call: DiskError.Call) throws(DiskError) {
        guard image.canHold(size) else { throw DiskError(call, path, .tooLarge) }
    }

    package func size() throws(DiskError) -> Int {
        try disk.beginOperation(.list, path, .stat)
        return image.size
    }

    /// Reads from the volatile image, which includes unsynced writes.
    package func read(_ count: Int, at offset: Int, into buffer: inout ByteBuffer) throws(DiskError) -> Int {
        precondition(count >= 0 && offset >= 0, "reading \(count) bytes at \(offset)")
        try disk.beginOperation(.read, path, .read)
        return image.read(count, at: offset, into: &buffer)
    }

    /// Writes `bytes` without making them durable. If this throws, some of them may still have been written.
    package func write(_ bytes: ByteView, at offset: Int) throws(DiskError) {
        precondition(offset >= 0, "writing at \(offset)")
        try requireWritable(.write)
        do {
            try disk.beginOperation(.write, path, .write)
        } catch {
            // An injected error strikes partway through the write.
            if error.kind != .crashed {
                let writtenCount = disk.random.roll(bytes.count + 1)
                writeToImage(bytes.prefix(writtenCount), at: offset)
            }
            throw error
        }
        guard !bytes.isEmpty else { return }
        let end = offset + bytes.count
        try requireRoomInMapping(end, .write)

        // If space runs out, do what a real system does: write what fits, and then report that the disk is full.
        let endThatFits = image.sizeThatFits(end)
        if endThatFits < end {
            if endThatFits > offset { writeToImage(bytes.prefix(endThatFits - offset), at: offset) }
            disk.addToJournal(.write, path, at: offset, count: bytes.count, failure: .noSpace)
            throw DiskError(.write, path, .noSpace)
        }

        let writtenCount = disk.crashesAtNextPoint ? interruptedLength(of: offset..<end) : bytes.count
        writeToImage(bytes.prefix(writtenCount), at: offset)
        try disk.reachCrashPoint(.write, path, .write, at: offset, count: bytes.count)
    }

    /// Picks how many bytes of a write reach the operating system's cache before the process dies.
    private func interruptedLength(of write: Range<Int>) -> Int {
        // Linux copies a write into its cache one page at a time, and stops between two pages if the process has been
        // killed. So it doesn't take a power failure to tear a write.
        let firstPage = write.lowerBound / Self.pageBytes
        let lastPage = (write.upperBound - 1) / Self.pageBytes
        let end = (disk.random.roll(firstPage...lastPage) + 1) * Self.pageBytes
        return min(end, write.upperBound) - write.lowerBound
    }

    private func writeToImage(_ bytes: ByteView, at offset: Int) {
        guard !bytes.isEmpty else { return }
        image.write(bytes, at: offset, number: disk.operationNumber, unsyncedLimit: disk.settings.unsyncedLimitBytes)
    }

    /// Writes the pieces back to back. A crash can happen between them, just as it can interrupt a real vectored write.
    package func write(gathering pieces: [ByteView], at offset: Int) throws(DiskError) {
        var position = offset
        for piece in pieces {
            try write(piece, at: position)
            position += piece.count
        }
    }

    package func syncData() throws(DiskError) { try sync(.fdatasync) }

    /// The same as `syncData`, because a simulated file has no extra metadata, such as timestamps, to save.
    package func sync() throws(DiskError) { try sync(.fsync) }

    private func sync(_ call: DiskError.Call) throws(DiskError) {
        do {
            try disk.beginOperation(.sync, path, call)
        } catch {
            // A failed fsync saves only part of the data, and a retry won't save the rest.
            if error.kind != .crashed { image.failSync(sectorBytes: disk.settings.sectorBytes, random: &disk.random) }
            throw error
        }
        try disk.reachCrashPoint(.sync, path, call)

        let isIgnored = disk.settings.ignoresSyncsOf.contains(where: path.hasSuffix)
        if !isIgnored { image.sync() }
    }

    /// Sets the file's size. Extending a file this way adds zeros, but doesn't reserve disk space for them.
    package func truncate(to size: Int) throws(DiskError) {
        precondition(size >= 0, "a file of \(size) bytes")
        try requireWritable(.truncate)
        try disk.beginOperation(.truncate, path, .truncate)
        guard size != image.size else { return }
        try requireRoomInMapping(size, .truncate)
        image.resize(to: size, number: disk.operationNumber, allocatingSpace: false)
        try disk.reachCrashPoint(.truncate, path, .truncate, at: size)
    }

    /// Reserves space on the disk, and makes the file longer if it is shorter than `size`.
    package func preallocate(_ size: Int) throws(DiskError) {
        try requireWritable(.fallocate)
        try disk.beginOperation(.preallocate, path, .fallocate)
        try requireRoomInMapping(size, .fallocate)
        guard image.sizeThatFits(size) >= size else {
            disk.addToJournal(.preallocate, path, at: size, failure: .noSpace)
            throw DiskError(.fallocate, path, .noSpace)
        }
        image.resize(to: max(size, image.size), number: disk.operationNumber, allocatingSpace: true)
        try disk.reachCrashPoint(.preallocate, path, .fallocate, at: size)
    }

    /// Takes a lock. Returns false if another handle to the same file holds a conflicting one.
    package func tryLock(_ kind: LockKind) throws(DiskError) -> Bool {
        try disk.beginOperation(.lock, path, .lock)
        if kind == .openFileDescription { try requireWritable(.lock) }
        let thisHandle = ObjectIdentifier(self)

        // Two handles' locks conflict if they're in the same family, unless both are shared.
        for heldKind in lockFamily(of: kind) {
            if heldKind == .shared, kind == .shared { continue }
            let holders = image.locks[heldKind, default: []]
            if holders.contains(where: { $0 != thisHandle }) { return false }
        }

        // The new lock replaces any that this handle already holds in the family.
        releaseLocks(lockFamily(of: kind))
        image.locks[kind, default: []].insert(thisHandle)
        return true
    }

    package func unlock(_ kind: LockKind) throws(DiskError) {
        try disk.beginOperation(.lock, path, .lock)
        releaseLocks(lockFamily(of: kind))
    }

    /// The lock kinds that can conflict with `kind`. As on Linux, open file description locks (fcntl) are independent
    /// of shared and exclusive ones (flock).
    private func lockFamily(of kind: LockKind) -> [LockKind] {
        kind == .openFileDescription ? [kind] : [.exclusive, .shared]
    }

    private func releaseLocks(_ kinds: [LockKind]) {
        for kind in kinds { image.locks[kind]?.remove(ObjectIdentifier(self)) }
    }

    /// Memory-maps the file, reserving addresses for `reservation` bytes. A file's first mapping limits how large it
    /// can grow.
    package func map(reserving reservation: Int) throws(DiskError) -> SimulatedMapping {
        try disk.beginOperation(.map, path, .mmap)
        guard image.size <= reservation, let bytes = image.map(reserving: reservation) else {
            throw DiskError(.mmap, path, .tooLarge)
        }
        return SimulatedMapping(image: image, bytes: bytes, reservation: reservation, path: path)
    }
}

/// A memory mapping of a simulated file. It points directly at the volatile image, so it sees writes immediately.
package final class SimulatedMapping: FileMapping {
    private let image: FileImage
    let bytes: StableBytes
    private let path: String
    /// The size of the reserved address range.
    package let reservation: Int
    /// The number of readable bytes.
    package private(set) var count: Int

    init(image: FileImage, bytes: StableBytes, reservation: Int, path: String) {
        self.image = image
        self.bytes = bytes
        self.reservation = reservation
        self.path = path
        count = image.size
    }

    package subscript(range: Range<Int>) -> ByteView {
        precondition(range.upperBound <= count, "a view beyond the end of \(path)")
        return bytes[range]
    }

    /// The whole reserved range, including bytes after the end of the file.
    package var reserved: ByteView { bytes[0..<min(reservation, bytes.capacity)] }

    /// Updates `count` to the current size of the file.
    package func updateCount() throws(DiskError) -> Int {
        guard image.size <= reservation else { throw DiskError(.mmap, path, .tooLarge) }
        count = image.size
        return count
    }
}

extension SimulatedDisk {
    /// Injects an error into a future operation.
    package func fail(_ fault: DiskFault) { faults.append(fault) }

    /// Flips a random bit of a file, both in its durable data and in what programs see. The file must not be empty.
    /// Returns the offset of the corrupted byte.
    package func flipRandomBit(of path: String) throws(DiskError) -> Int {
        guard case .file(let image) = try find(path, .open) else { throw DiskError(.open, path, .notFound) }
        let offset = random.roll(image.size)
        image.flip(random.roll(UInt8.bitWidth), at: offset)
        return offset
    }
}
