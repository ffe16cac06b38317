// FileImage.swift: the contents of a simulated file, both as programs see them and as a crash would leave them.
//
// On a real machine, a write goes to the operating system's cache, and is only sure to be on disk after an fsync. We
// model that with two images (copies) of the file, and a list of the writes that separate them:
//
//     volatile   [ A'| B | C'| D | E ]     the cache: what reads and memory mappings return
//     durable    [ A | B | C ]             the disk: the data and size as of the last fsync
//     unsynced   write 0..<512, write 1024..<1536, grow to 5 sectors
//
// An fsync applies the unsynced writes to the durable image and clears the list. A power failure produces a new file
// from the durable image plus some of the unsynced writes.
//
// We keep each write's data, even though the volatile image has the latest version. A sector that was written twice
// since the last fsync may hold the first version after a crash, and a program that overwrites data in place (a
// database's meta page, for example) has to handle that.
//
// COST       A write copies its bytes twice, and an fsync once. Neither depends on the file's size.
// READ NEXT  DirectoryChanges.swift

import Bytes
import Disk
import RandomGenerator

/// Tracks how full a disk is. All of its files share this object, and give their space back when they're deallocated.
final class DiskSpace {
    var capacityBytes: Int
    var usedBytes = 0

    init(capacityBytes: Int) { self.capacityBytes = capacityBytes }
}

/// A write or size change that hasn't been fsynced yet.
struct UnsyncedWrite {
    /// The operation's sequence number, which orders writes across all files.
    var number: Int
    /// The file offsets that were modified. Empty if only the size changed.
    var range: Range<Int>
    /// Where the written bytes start in the file's `unsyncedData`. Nil for a size change, which zeroes `range`.
    var dataOffset: Int?
    /// The size of the file after this change.
    var sizeAfter: Int
}

/// A file's contents and locks. Like an inode, it's shared by every open handle (`SimulatedFile`) and has no name.
final class FileImage {
    /// The size that programs see, in bytes.
    private(set) var size: Int
    let permissions: FilePermissions
    /// The open files that hold each kind of lock.
    var locks: [LockKind: Set<ObjectIdentifier>] = [:]
    let space: DiskSpace

    private var volatile = StableBytes(zeros: 0)
    /// The volatile image is all zeros from this offset on, so that part needn't be stored or copied.
    private var volatileDataEnd = 0
    /// Whether the file has been memory-mapped. If so, the volatile image must stay at its address.
    private var isMapped = false
    /// True until the file is first used. Creating the volatile image lazily saves copying every file at every crash.
    private var needsVolatileImage = true

    private var durable: StableBytes
    /// The durable image is all zeros from this offset on.
    private var durableDataEnd: Int
    private(set) var durableSize: Int

    private(set) var unsyncedWrites: [UnsyncedWrite] = []
    /// The bytes of all unsynced writes, back to back.
    private var unsyncedData = ByteBuffer()
    /// How much of the disk's capacity this file uses.
    private var allocatedBytes: Int

    /// Creates an empty file, or one that has survived a crash. `durable` may be shared with the file from before the
    /// crash, and is copied before either of them modifies it (Simulation-D3).
    init(
        space: DiskSpace, permissions: FilePermissions, durable: StableBytes = StableBytes(zeros: 0), dataEnd: Int = 0,
        size: Int = 0
    ) {
        self.space = space
        self.permissions = permissions
        self.durable = durable
        durableDataEnd = dataEnd
        durableSize = size
        self.size = size
        allocatedBytes = size
        space.usedBytes += size
    }

    deinit { space.usedBytes -= allocatedBytes }

    // MARK: - The volatile image

    /// Creates the volatile image from the durable one, unless it already exists.
    private func loadVolatileImage() {
        guard needsVolatileImage else { return }
        needsVolatileImage = false
        volatile = StableBytes(zeros: durableDataEnd)
        volatile.write(durable[0..<durableDataEnd], at: 0)
        volatileDataEnd = durableDataEnd
    }

    /// Whether the file can have this size. Once it is mapped, it cannot grow beyond the reserved address range.
    func canHold(_ size: Int) -> Bool { !isMapped || size <= volatile.capacity }

    /// Ensures that the volatile image has at least this capacity.
    private func reserveVolatile(_ capacity: Int) {
        loadVolatileImage()
        guard volatile.capacity < capacity else { return }
        precondition(!isMapped, "a mapped file outgrew the addresses reserved for it")
        let larger = StableBytes(zeros: max(capacity, volatile.capacity * 2))
        larger.write(volatile[0..<volatileDataEnd], at: 0)
        volatile = larger
    }

    /// Appends up to `count` bytes from `offset` to `buffer`. Returns how many it read, which is fewer at the end of
    /// the file.
    func read(_ count: Int, at offset: Int, into buffer: inout ByteBuffer) -> Int {
        let end = min(offset + count, size)
        guard offset < end else { return 0 }
        loadVolatileImage()

        // The file can be longer than the memory allocated for it. The rest reads as zeros.
        let storedEnd = min(end, volatile.capacity)
        if offset < storedEnd { buffer.append(volatile[offset..<storedEnd]) }
        buffer.append(zeros: end - max(offset, storedEnd))
        return end - offset
    }

    /// The largest size up to `end` for which the disk has space.
    func sizeThatFits(_ end: Int) -> Int {
        let freeBytes = space.capacityBytes - space.usedBytes
        let neededBytes = end - allocatedBytes
        if neededBytes <= 0 || neededBytes <= freeBytes { return end }
        return allocatedBytes + max(freeBytes, 0)
    }

    /// Sets how much disk space this file uses, and updates the disk's total.
    private func setAllocatedBytes(_ count: Int) {
        space.usedBytes += count - allocatedBytes
        allocatedBytes = count
    }

    private func allocateSpace(upTo end: Int) {
        if end > allocatedBytes { setAllocatedBytes(end) }
    }

    /// Writes to the volatile image as operation `number`, extending the file if necessary. Doesn't check for free
    /// space.
    func write(_ view: ByteView, at offset: Int, number: Int, unsyncedLimit: Int) {
        let end = offset + view.count
        reserveVolatile(end)
        allocateSpace(upTo: end)
        volatile.write(view, at: offset)
        volatileDataEnd = max(volatileDataEnd, end)
        size = max(size, end)

        unsyncedWrites.append(
            UnsyncedWrite(number: number, range: offset..<end, dataOffset: unsyncedData.count, sizeAfter: size))
        unsyncedData.append(view)

        // Bound our memory use. An operating system may also flush its cache at any time, without an fsync.
        if unsyncedData.count > unsyncedLimit { sync() }
    }

    /// Truncates the file or extends it with zeros, as operation `number`. Unless `allocatingSpace` is set, the
    /// extension is sparse and uses no disk space.
    func resize(to newSize: Int, number: Int, allocatingSpace: Bool) {
        loadVolatileImage()
        let isShrinking = newSize < size

        // Record a truncation as a write of zeros over the removed data, because a crash may leave any of those sectors
        // as they were.
        var zeroedRange = 0..<0
        if isShrinking, newSize < volatileDataEnd {
            zeroedRange = newSize..<volatileDataEnd
            volatile.zero(zeroedRange)
            volatileDataEnd = newSize
        }
        unsyncedWrites.append(UnsyncedWrite(number: number, range: zeroedRange, dataOffset: nil, sizeAfter: newSize))

        if isShrinking, newSize < allocatedBytes { setAllocatedBytes(newSize) }
        if allocatingSpace { allocateSpace(upTo: newSize) }
        size = newSize
    }

    /// Returns the volatile image, which stays at a fixed address from now on. Returns nil if the file is already
    /// mapped and its image is too small for `reservation` bytes.
    func map(reserving reservation: Int) -> StableBytes? {
        if isMapped { return reservation <= volatile.capacity ? volatile : nil }
        reserveVolatile(max(reservation, size))
        isMapped = true
        return volatile
    }

    /// Flips a bit in both images, to simulate corruption of the storage medium.
    func flip(_ bit: Int, at offset: Int) {
        precondition(offset < size && (0..<8).contains(bit), "there is no bit \(bit) at \(offset)")
        reserveVolatile(offset + 1)
        volatile.write(volatile.view[offset] ^ (1 << UInt8(bit)), at: offset)
        volatileDataEnd = max(volatileDataEnd, offset + 1)

        guard offset < durableSize else { return }
        reserveDurable(offset + 1)
        durable.write(durable.view[offset] ^ (1 << UInt8(bit)), at: offset)
        durableDataEnd = max(durableDataEnd, offset + 1)
    }

    // MARK: - The durable image

    /// The number of bytes that were written but not synced.
    var unsyncedBytes: Int { unsyncedData.count }

    /// Ensures that the durable image has at least this capacity and is not shared.
    private func reserveDurable(_ capacity: Int) {
        if durable.capacity >= capacity, isKnownUniquelyReferenced(&durable) { return }

        let newCapacity = durable.capacity < capacity ? max(capacity, durable.capacity * 2) : durable.capacity
        let privateCopy = StableBytes(zeros: newCapacity)
        privateCopy.write(durable[0..<durableDataEnd], at: 0)
        durable = privateCopy
    }

    /// Makes all writes durable.
    func sync() {
        for write in unsyncedWrites where !write.range.isEmpty {
            // The volatile image has the latest content, and zeros where the file was truncated.
            reserveDurable(write.range.upperBound)
            durable.write(volatile[write.range], at: write.range.lowerBound)
            durableDataEnd = max(durableDataEnd, write.range.upperBound)
        }
        durableSize = size
        forgetUnsynced()
    }

    private func forgetUnsynced() {
        unsyncedWrites.removeAll(keepingCapacity: true)
        unsyncedData.removeAll()
    }

    /// Simulates a failed fsync. A random version of each sector becomes durable, and the remaining writes are
    /// forgotten, so retrying the fsync succeeds without saving them.
    func failSync(sectorBytes: Int, random: inout RandomGenerator) {
        let crashedFile = afterCrash(
            .anySectors, .beforeAllOperations, sectorBytes: sectorBytes, random: &random,
            space: DiskSpace(capacityBytes: .max))

        // Only replace the durable image. Programs can still read everything they wrote, which hides the loss.
        loadVolatileImage()
        durable = crashedFile.durable
        durableDataEnd = crashedFile.durableDataEnd
        durableSize = crashedFile.durableSize
        forgetUnsynced()
    }

    // MARK: - Crashes

    /// Returns the file that a crash at this moment would leave, without modifying this one. `space` belongs to the new
    /// disk.
    func afterCrash(
        _ mode: CrashMode, _ cutoff: SimulatedDisk.CrashCutoff, sectorBytes: Int, random: inout RandomGenerator,
        space: DiskSpace
    ) -> FileImage {
        let file = FileImage(
            space: space, permissions: permissions, durable: durable, dataEnd: durableDataEnd, size: durableSize)

        // Killing the process doesn't affect the operating system's cache.
        if mode == .killed {
            if !needsVolatileImage { file.copyCachedState(of: self) }
            return file
        }

        // A power failure loses the cache, except for the writes that happened to reach the disk.
        guard !unsyncedWrites.isEmpty else { return file }
        if mode == .anySectors {
            applyRandomSectors(sectorBytes, random: &random, to: file)
        } else {
            for write in unsyncedWrites where write.number <= cutoff.operationNumber {
                let isTorn = write.number == cutoff.operationNumber
                apply(write, isTorn ? write.range.prefix(cutoff.writtenBytes) : write.range, to: file)
            }
        }
        file.setSizeAfterCrash(file.durableSize)
        return file
    }

    /// Copies the volatile image and the unsynced writes of a file whose process was killed.
    private func copyCachedState(of other: FileImage) {
        needsVolatileImage = false

        // `sync` reads every unsynced range from the volatile image, and a truncation's range can lie past the end of
        // the file.
        let capacity = other.unsyncedWrites.reduce(other.volatileDataEnd) { max($0, $1.range.upperBound) }
        volatile = StableBytes(zeros: capacity)
        volatile.write(other.volatile[0..<other.volatileDataEnd], at: 0)
        volatileDataEnd = other.volatileDataEnd
        size = other.size
        unsyncedWrites = other.unsyncedWrites
        unsyncedData.append(other.unsyncedData.view)
        setAllocatedBytes(size)
    }

    /// Gives `file` a random version of each modified sector, as if the disk had reordered the unsynced writes.
    private func applyRandomSectors(_ sectorBytes: Int, random: inout RandomGenerator, to file: FileImage) {
        let survivalRate = random.pick(SimulatedDisk.survivalRatesPerMille)
        var sectorsWithLostWrite: Set<Int> = []

        for write in unsyncedWrites where !write.range.isEmpty {
            let firstSector = write.range.lowerBound / sectorBytes
            let lastSector = (write.range.upperBound - 1) / sectorBytes
            for sector in firstSector...lastSector {
                // Once a sector has lost a write, it loses the later ones too. Otherwise it could end up with contents
                // that it never had in the cache.
                if sectorsWithLostWrite.contains(sector) { continue }
                guard random.happens(perMille: survivalRate) else {
                    sectorsWithLostWrite.insert(sector)
                    continue
                }
                let part = write.range.clamped(to: (sector * sectorBytes)..<((sector + 1) * sectorBytes))
                apply(write, part, to: file)
            }
        }

        // The size reaches the disk independently of the data, so it can be any that the file has had since the last
        // fsync.
        let possibleSizes = [durableSize] + unsyncedWrites.map(\.sizeAfter)
        file.setSizeAfterCrash(random.pick(possibleSizes))
    }

    /// Applies the part of `write` that covers the offsets `part` to the durable image of `file`.
    private func apply(_ write: UnsyncedWrite, _ part: Range<Int>, to file: FileImage) {
        if !part.isEmpty {
            if let dataOffset = write.dataOffset {
                file.reserveDurable(part.upperBound)
                let start = dataOffset + part.lowerBound - write.range.lowerBound
                file.durable.write(unsyncedData.view[start..<(start + part.count)], at: part.lowerBound)
                file.durableDataEnd = max(file.durableDataEnd, part.upperBound)
            } else {
                // This is a truncation, which zeroes the data it removes.
                let end = min(part.upperBound, file.durableDataEnd)
                file.reserveDurable(end)
                if part.lowerBound < end { file.durable.zero(part.lowerBound..<end) }
            }
        }

        // A torn write only extends the file as far as the bytes that were written.
        if part == write.range {
            file.durableSize = write.sizeAfter
        } else if !part.isEmpty {
            file.durableSize = max(file.durableSize, part.upperBound)
        }
    }

    /// Sets the size of a file that `afterCrash` is building, and zeroes any data beyond it.
    private func setSizeAfterCrash(_ newSize: Int) {
        if newSize < durableDataEnd {
            reserveDurable(durableDataEnd)
            durable.zero(newSize..<durableDataEnd)
            durableDataEnd = newSize
        }
        durableSize = newSize
        size = newSize
        setAllocatedBytes(newSize)
    }
}
