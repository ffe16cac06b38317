// DiskCrashes.swift: works out what a simulated disk contains after a crash.
//
// Fsynced data always survives, and the `CrashMode` decides what happens to the rest. `afterCrash` builds the result as
// a new disk, so a test can examine many possible crashes without disturbing its workload. It has three steps:
//
//     1  chooseCutoff       Decide how far the disk got through its unsynced operations.
//     2  survivingEntries   Decide which directory changes survive (DirectoryChanges.swift).
//     3  TreeCopier         Copy the resulting tree. Each file applies its surviving writes (FileImage.swift).
//
// Directory entries are always visited in sorted order. A dictionary's own order differs from run to run, so the same
// seed would otherwise produce different disks (Simulation-D1).
//
// READ NEXT  DiskFaults.swift

import Disk
package import RandomGenerator

extension SimulatedDisk {
    /// The unsynced operation that a crash interrupted. Earlier operations survive, and later ones are lost. The
    /// `anySectors` mode ignores the cutoff, because it doesn't preserve the order of operations.
    struct CrashCutoff {
        var operationNumber: Int
        /// If the operation is a write, how many of its bytes reached the disk.
        var writtenBytes = 0

        static let beforeAllOperations = CrashCutoff(operationNumber: 0)
    }

    /// The chances, per thousand, that an unsynced sector or directory change survives an `anySectors` crash. We pick
    /// one at random. With a fixed 50%, crashes that lose almost everything or almost nothing would be very rare.
    static let survivalRatesPerMille = [100, 500, 900]

    /// Returns the disk that a crash at this moment would leave, without modifying this one. `random` decides what
    /// survives wherever `mode` leaves a choice.
    package func afterCrash(_ mode: CrashMode, random: inout RandomGenerator) -> SimulatedDisk {
        let cutoff = chooseCutoff(mode, random: &random)
        let entries = survivingEntries(mode, cutoff, random: &random)

        // The new disk has the same settings, except that it injects no random errors.
        var newSettings = settings
        newSettings.errorsPerMille = [:]
        let newSpace = DiskSpace(capacityBytes: settings.capacityBytes)
        let newRandom = random.fork("disk after a crash")
        var copier = TreeCopier(
            mode: mode, cutoff: cutoff, survivingEntries: entries, sectorBytes: settings.sectorBytes, space: newSpace)
        let newRoot = copier.copy(root, random: &random)
        let newDisk = SimulatedDisk(newSettings, random: newRandom, root: newRoot, space: newSpace)

        // After a kill, unsynced changes are still unsynced, and new operations have to be numbered after them.
        if mode == .killed {
            newDisk.operationNumber = operationNumber
            newDisk.directoryChanges = directoryChanges.map { copier.copy($0, random: &random) }
        }
        return newDisk
    }

    // MARK: - Deciding what survives

    private func chooseCutoff(_ mode: CrashMode, random: inout RandomGenerator) -> CrashCutoff {
        let writes = reachableImages().flatMap(\.unsyncedWrites).sorted { $0.number < $1.number }
        let afterAllOperations = CrashCutoff(operationNumber: operationNumber + 1)

        switch mode {
        case .synced, .anySectors: return .beforeAllOperations
        case .killed, .everything: return afterAllOperations

        case .firstBytes(var remainingBytes):
            // Find the write in which the bytes run out. Size changes carry no data, so they don't count.
            for write in writes where write.dataOffset != nil {
                if remainingBytes < write.range.count {
                    return CrashCutoff(operationNumber: write.number, writtenBytes: remainingBytes)
                }
                remainingBytes -= write.range.count
            }
            return afterAllOperations

        case .inOrder:
            // Interrupt any one of the unsynced operations, or let them all complete.
            let unsyncedNumbers = Set(writes.map(\.number) + directoryChanges.map(\.number)).sorted()
            let number = random.pick(unsyncedNumbers + [afterAllOperations.operationNumber])
            guard let write = writes.first(where: { $0.number == number }), !write.range.isEmpty else {
                return CrashCutoff(operationNumber: number)
            }
            return CrashCutoff(operationNumber: number, writtenBytes: tornLength(of: write, random: &random))
        }
    }

    /// Picks how many bytes of an interrupted write reach the disk, from none to all of them.
    private func tornLength(of write: UnsyncedWrite, random: inout RandomGenerator) -> Int {
        let length = random.roll(write.range.count + 1)
        guard settings.sectorsAreAtomic, length < write.range.count else { return length }

        // A sector can't be torn, so round the end of the write down to a sector boundary.
        let end = (write.range.lowerBound + length) / settings.sectorBytes * settings.sectorBytes
        return max(end - write.range.lowerBound, 0)
    }

    /// Returns the entries that each directory has after the crash. A directory is omitted if none of its unsynced
    /// changes survive, which leaves it with its durable entries.
    private func survivingEntries(
        _ mode: CrashMode, _ cutoff: CrashCutoff, random: inout RandomGenerator
    ) -> [ObjectIdentifier: [String: DiskNode]] {
        var entries: [ObjectIdentifier: [String: DiskNode]] = [:]
        var directoriesWithLostChange: Set<ObjectIdentifier> = []
        let survivalRate = random.pick(Self.survivalRatesPerMille)

        for change in directoryChanges {
            let survives: Bool
            if mode == .anySectors {
                // Once a directory has lost a change, it loses all later ones too.
                survives = !change.touches(directoriesWithLostChange) && random.happens(perMille: survivalRate)
            } else {
                survives = change.number < cutoff.operationNumber
            }
            guard survives else {
                directoriesWithLostChange.formUnion(change.directoryIDs)
                continue
            }

            for assignment in change.assignments {
                let directoryID = ObjectIdentifier(assignment.directory)
                entries[directoryID, default: assignment.directory.durableEntries][assignment.name] = assignment.node
            }
        }
        return entries
    }

    // MARK: - Finding unsynced data

    /// The number of bytes written but not fsynced, in all files that could survive a crash.
    package var unsyncedBytes: Int { reachableImages().reduce(0) { $0 + $1.unsyncedBytes } }

    /// Returns every file that has a directory entry now, or could have one after a crash.
    private func reachableImages() -> [FileImage] {
        var visited: Set<ObjectIdentifier> = []
        var images: [FileImage] = []

        func visit(_ node: DiskNode?) {
            switch node {
            case nil: break
            case .file(let image):
                if visited.insert(ObjectIdentifier(image)).inserted { images.append(image) }
            case .directory(let directory):
                guard visited.insert(ObjectIdentifier(directory)).inserted else { return }
                for entries in [directory.entries, directory.durableEntries] {
                    for name in entries.keys.sorted() { visit(entries[name]) }
                }
            }
        }
        visit(.directory(root))

        // A file that was created and then removed without an fsync only appears in the list of changes.
        for change in directoryChanges {
            for assignment in change.assignments { visit(assignment.node) }
        }
        return images
    }
}

/// Copies files and directories to a new disk, in the state that a crash leaves them in.
private struct TreeCopier {
    let mode: CrashMode
    let cutoff: SimulatedDisk.CrashCutoff
    let survivingEntries: [ObjectIdentifier: [String: DiskNode]]
    let sectorBytes: Int
    let space: DiskSpace

    // The copies made so far, by original. Several entries can refer to the same node, and they must share one copy.
    var copiedFiles: [ObjectIdentifier: FileImage] = [:]
    var copiedDirectories: [ObjectIdentifier: DirectoryNode] = [:]

    mutating func copy(_ directory: DirectoryNode, random: inout RandomGenerator) -> DirectoryNode {
        let id = ObjectIdentifier(directory)
        if let existing = copiedDirectories[id] { return existing }
        let copied = DirectoryNode(permissions: directory.permissions)
        copiedDirectories[id] = copied

        // Whatever survives a power failure is durable. A kill doesn't make anything durable.
        copied.entries = copy(survivingEntries[id] ?? directory.durableEntries, random: &random)
        copied.durableEntries = mode == .killed ? copy(directory.durableEntries, random: &random) : copied.entries
        return copied
    }

    mutating func copy(_ change: DirectoryChange, random: inout RandomGenerator) -> DirectoryChange {
        let assignments = change.assignments.map { assignment in
            let directory = copy(assignment.directory, random: &random)
            let node = assignment.node.map { copy($0, random: &random) }
            return DirectoryChange.Assignment(directory, assignment.name, node)
        }
        return DirectoryChange(number: change.number, assignments: assignments)
    }

    private mutating func copy(_ entries: [String: DiskNode], random: inout RandomGenerator) -> [String: DiskNode] {
        var copied: [String: DiskNode] = [:]
        for (name, node) in entries.sorted(by: { $0.key < $1.key }) { copied[name] = copy(node, random: &random) }
        return copied
    }

    private mutating func copy(_ node: DiskNode, random: inout RandomGenerator) -> DiskNode {
        switch node {
        case .directory(let directory): return .directory(copy(directory, random: &random))
        case .file(let image):
            if let existing = copiedFiles[ObjectIdentifier(image)] { return .file(existing) }
            let copied = image.afterCrash(mode, cutoff, sectorBytes: sectorBytes, random: &random, space: space)
            copiedFiles[ObjectIdentifier(image)] = copied
            return .file(copied)
        }
    }
}
