// FileImage.swift: a file as programs see it, and as a crash would leave it.
//
//     volatile   [ A'| B | C'| D | E ]     what reads and mappings return; once mapped, it never moves in memory
//     durable    [ A | B | C ]             the data and the size at the last sync
//     unsynced   write 0..<512, write 1024..<1536, grow to 5 sectors       in order, with the written bytes
//
// A sync applies the list of unsynced writes to the durable image and empties the list. A crash creates a third image:
// the durable one, plus a random part of the unsynced writes. A new disk starts with it, as both its volatile and its
// durable image.
//
// THE BYTES OF EACH WRITE are kept although the volatile image has them, because a sector that was written twice since
// the last sync may contain the first version after a crash. Programs that overwrite a sector before a sync, such as a
// meta page, must handle that.
//
// SHORTENING a file is recorded as a write of zeros over the removed part, because a crash may leave those sectors as
// they were.
//
// COST     a write copies its bytes twice, a sync once. Neither depends on the size of the file.
// READ NEXT  DirectoryChanges.swift

import Bytes
import Disk
import RandomGenerator

/// The used and the available space of a disk. All its files share this object, and release their space when they are
/// deallocated.
final class DiskSpace {
    var capacityBytes: Int
    var usedBytes = 0

    init(capacityBytes: Int) { self.capacityBytes = capacityBytes }
}

/// A write or a change of size since the last sync.
struct UnsyncedWrite {
    /// The number of the disk operation, which orders the writes of all files.
    var number: Int
    /// The changed bytes.
    var range: Range<Int>
    /// The position of their new content in `arena`, or nil for zeros.
    var arenaOffset: Int?
    /// The size of the file after this change.
    var sizeAfter: Int
}

/// The volatile and the durable image of a file.
final class FileImage {
    private(set) var size: Int
    let permissions: FilePermissions
    /// The open files that hold each kind of lock.
    var locks: [LockKind: Set<ObjectIdentifier>] = [:]
    let space: DiskSpace

    private var bytes = StableBytes(zeros: 0)
    /// The volatile image contains only zeros from here on.
    private var used = 0
    private var isMapped = false
    /// Whether the volatile image must still be copied from the durable one, because the file was not used yet.
    private var needsCopy = true

    private var durable: StableBytes
    private var durableUsed: Int
    private(set) var durableSize: Int

    private(set) var unsynced: [UnsyncedWrite] = []
    private var arena = ByteBuffer()
    /// The space that this file uses on the disk.
    private var takenBytes: Int

    /// Creates a file that is empty, or that a crash has left. `durable` may be shared with the file before the crash.
    /// While it is shared, it is never changed, but replaced by a copy (Simulation-D3).
    init(
        space: DiskSpace, permissions: FilePermissions, durable: StableBytes = StableBytes(zeros: 0), used: Int = 0,
        size: Int = 0
    ) {
        self.space = space
        self.permissions = permissions
        self.durable = durable
        durableUsed = used
        durableSize = size
        self.size = size
        takenBytes = size
        space.usedBytes += size
    }

    deinit { space.usedBytes -= takenBytes }

    // MARK: What programs see

    /// Creates the volatile image of a file that survived a crash. Called when the file is used for the first time.
    private func copyDurable() {
        guard needsCopy else { return }
        needsCopy = false
        bytes = StableBytes(zeros: durableUsed)
        bytes.write(durable[0..<durableUsed], at: 0)
        used = durableUsed
    }

    /// Whether the file can have this size. Once it is mapped, it cannot grow beyond the reserved address range.
    func canHold(_ size: Int) -> Bool { !isMapped || size <= bytes.capacity }

    /// Ensures that the volatile image has at least this capacity.
    private func reserve(_ capacity: Int) {
        copyDurable()
        guard bytes.capacity < capacity else { return }
        precondition(!isMapped, "a mapped file outgrew the addresses reserved for it")
        let larger = StableBytes(zeros: max(capacity, bytes.capacity * 2))
        larger.write(bytes[0..<used], at: 0)
        bytes = larger
    }

    /// Appends up to `count` bytes at `offset` to the buffer and returns their number, which is lower at the end of the
    /// file.
    func read(_ count: Int, at offset: Int, into buffer: inout ByteBuffer) -> Int {
        let end = min(offset + count, size)
        guard offset < end else { return 0 }
        copyDurable()
        // Bytes beyond the capacity of the image are zeros.
        let held = min(end, bytes.capacity)
        if offset < held { buffer.append(bytes[offset..<held]) }
        buffer.append(zeros: end - max(offset, held))
        return end - offset
    }

    /// The largest size up to `end` for which the disk has space.
    func sizeThatFits(_ end: Int) -> Int {
        let free = space.capacityBytes - space.usedBytes
        return end <= takenBytes || end - takenBytes <= free ? end : takenBytes + max(free, 0)
    }

    private func take(_ end: Int) {
        guard end > takenBytes else { return }
        space.usedBytes += end - takenBytes
        takenBytes = end
    }

    /// Writes, and makes the file longer if necessary. The caller has checked the space.
    func write(_ view: ByteView, at offset: Int, number: Int, limit: Int) {
        let end = offset + view.count
        reserve(end)
        take(end)
        bytes.write(view, at: offset)
        used = max(used, end)
        size = max(size, end)
        unsynced.append(UnsyncedWrite(number: number, range: offset..<end, arenaOffset: arena.count, sizeAfter: size))
        arena.append(view)
        // An operating system may write data back at any time to free memory, so this is allowed without a sync.
        if arena.count > limit { sync() }
    }

    /// Changes the size. Removed and new bytes are zeros.
    func resize(to newSize: Int, number: Int, taking: Bool) {
        copyDurable()
        if newSize < size, newSize < used {
            bytes.zero(newSize..<used)
            unsynced.append(
                UnsyncedWrite(number: number, range: newSize..<used, arenaOffset: nil, sizeAfter: newSize))
            used = newSize
        } else {
            unsynced.append(UnsyncedWrite(number: number, range: 0..<0, arenaOffset: nil, sizeAfter: newSize))
        }
        if newSize < size, newSize < takenBytes {
            space.usedBytes -= takenBytes - newSize
            takenBytes = newSize
        }
        if taking { take(newSize) }
        size = newSize
    }

    /// Returns the volatile image, which has a fixed address from now on. Nil if the file was mapped before with a
    /// smaller reservation.
    func map(reserving reservation: Int) -> StableBytes? {
        if isMapped { return reservation <= bytes.capacity ? bytes : nil }
        reserve(max(reservation, size))
        isMapped = true
        return bytes
    }

    /// Flips a bit in both images, as if the storage medium were damaged.
    func flip(_ bit: Int, at offset: Int) {
        precondition(offset < size && (0..<8).contains(bit), "there is no bit \(bit) at \(offset)")
        reserve(offset + 1)
        bytes.write(bytes.view[offset] ^ (1 << UInt8(bit)), at: offset)
        used = max(used, offset + 1)
        guard offset < durableSize else { return }
        reserveDurable(offset + 1)
        durable.write(durable.view[offset] ^ (1 << UInt8(bit)), at: offset)
        durableUsed = max(durableUsed, offset + 1)
    }

    // MARK: What is durable

    /// The number of bytes that were written but not synced.
    var unsyncedBytes: Int { arena.count }

    /// Ensures that the durable image has at least this capacity and is not shared.
    private func reserveDurable(_ capacity: Int) {
        if durable.capacity >= capacity, isKnownUniquelyReferenced(&durable) { return }
        let own = StableBytes(
            zeros: max(capacity, durable.capacity < capacity ? durable.capacity * 2 : durable.capacity))
        own.write(durable[0..<durableUsed], at: 0)
        durable = own
    }

    /// Makes all writes durable.
    func sync() {
        for write in unsynced where !write.range.isEmpty {
            // The volatile image has the latest content, and zeros where the file was shortened.
            reserveDurable(write.range.upperBound)
            durable.write(bytes[write.range], at: write.range.lowerBound)
            durableUsed = max(durableUsed, write.range.upperBound)
        }
        durableSize = size
        forgetUnsynced()
    }

    private func forgetUnsynced() {
        unsynced.removeAll(keepingCapacity: true)
        arena.removeAll()
    }

    /// Simulates a failed sync: a random version of each sector is durable, and the next sync does not write the others
    /// again.
    func failSync(sectorBytes: Int, random: inout RandomGenerator) {
        let left = afterCrash(
            .anySectors, (0, 0), sectorBytes: sectorBytes, random: &random, space: DiskSpace(capacityBytes: .max))
        // Programs still see the unsynced data, but it is no longer recorded as unsynced.
        copyDurable()
        durable = left.durable
        durableUsed = left.durableUsed
        durableSize = left.durableSize
        forgetUnsynced()
    }

    // MARK: The crash

    /// Returns the file that a crash leaves.
    func afterCrash(
        _ survival: CrashMode, _ cut: SimulatedDisk.CrashCutoff, sectorBytes: Int, random: inout RandomGenerator,
        space: DiskSpace
    ) -> FileImage {
        let file = FileImage(
            space: space, permissions: permissions, durable: durable, used: durableUsed, size: durableSize)
        if survival == .killed {
            if !needsCopy { file.takeMemory(of: self) }
            return file
        }
        guard !unsynced.isEmpty else { return file }
        if survival == .anySectors {
            applySectors(sectorBytes, random: &random, to: file)
        } else {
            for write in unsynced where write.number <= cut.number {
                let isTorn = write.number == cut.number
                apply(write, isTorn ? write.range.prefix(cut.bytes) : write.range, to: file)
            }
        }
        file.setSize(file.durableSize)
        return file
    }

    /// Copies the volatile image and the unsynced writes of a file whose process was killed.
    private func takeMemory(of other: FileImage) {
        needsCopy = false
        // An unsynced write of zeros, from shortening the file, may be after its end.
        bytes = StableBytes(zeros: other.unsynced.reduce(other.used) { max($0, $1.range.upperBound) })
        bytes.write(other.bytes[0..<other.used], at: 0)
        used = other.used
        size = other.size
        unsynced = other.unsynced
        arena.append(other.arena.view)
        space.usedBytes += size - takenBytes
        takenBytes = size
    }

    private func applySectors(_ sectorBytes: Int, random: inout RandomGenerator, to file: FileImage) {
        // Choose the probability first. If it were always 50%, crashes that lose almost all sectors or almost none
        // would be very rare.
        let perMille = random.pick([100, 500, 900])
        // Once a sector has missed a write, it misses the later ones too.
        var stopped: Set<Int> = []
        let sizes = [durableSize] + unsynced.map(\.sizeAfter)
        for write in unsynced where !write.range.isEmpty {
            for sector in (write.range.lowerBound / sectorBytes)...((write.range.upperBound - 1) / sectorBytes) {
                if stopped.contains(sector) { continue }
                guard random.happens(perMille: perMille) else {
                    stopped.insert(sector)
                    continue
                }
                let part = write.range.clamped(to: (sector * sectorBytes)..<((sector + 1) * sectorBytes))
                apply(write, part, to: file)
            }
        }
        file.setSize(random.pick(sizes))
    }

    /// Applies a part of one write to the image after a crash.
    private func apply(_ write: UnsyncedWrite, _ part: Range<Int>, to file: FileImage) {
        if !part.isEmpty {
            if let arenaOffset = write.arenaOffset {
                file.reserveDurable(part.upperBound)
                let start = arenaOffset + part.lowerBound - write.range.lowerBound
                file.durable.write(arena.view[start..<(start + part.count)], at: part.lowerBound)
                file.durableUsed = max(file.durableUsed, part.upperBound)
            } else {
                let end = min(part.upperBound, file.durableUsed)
                file.reserveDurable(end)
                if part.lowerBound < end { file.durable.zero(part.lowerBound..<end) }
            }
        }
        // A torn write makes the file longer only as far as its bytes were written.
        let isWhole = part == write.range
        file.durableSize = isWhole ? write.sizeAfter : max(file.durableSize, part.isEmpty ? 0 : part.upperBound)
    }

    /// Sets the size of the image after a crash. All bytes after it become zeros.
    private func setSize(_ newSize: Int) {
        if newSize < durableUsed {
            reserveDurable(durableUsed)
            durable.zero(newSize..<durableUsed)
            durableUsed = newSize
        }
        durableSize = newSize
        size = newSize
        space.usedBytes += newSize - takenBytes
        takenBytes = newSize
    }
}
