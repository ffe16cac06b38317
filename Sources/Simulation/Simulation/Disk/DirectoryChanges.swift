// DirectoryChanges.swift: directories, and which changes of names a crash undoes.
//
// Because the names in a directory are durable only after a sync of the directory, each change of names is added to a
// list, in order, until a sync of its directory removes it:
//
//     1  wal.tmp/0.wal  := file A                       in directory wal.tmp
//     2  wal.tmp := nothing, wal := that directory      in directory member: ONE change, because a rename is atomic
//     3  snap/db := file B                              in directory snap
//
//     syncDirectory(member)  makes change 2 durable, but not change 1, which belongs to another directory
//
// A rename from one directory to another is a change of both. A sync of either makes the changes of both durable.
// Otherwise a crash could leave a tree that never existed.
//
// AFTER A CRASH, each directory has kept the first few of its changes, possibly none or all. This allows more states
// than a real file system, which records the changes of all directories in one journal and keeps the first few of that
// journal. POSIX would even allow a later change of a directory to survive without an earlier one. This disk does not
// do that, because etcd relies on the order, and the file systems on which etcd runs keep it.
//
// READ NEXT  DiskFaults.swift

import Disk
package import RandomGenerator

/// A file or a directory.
enum DiskNode {
    case file(FileImage)
    case directory(DirectoryNode)
}

/// A directory, with its current names and its durable names.
final class DirectoryNode {
    var entries: [String: DiskNode] = [:]
    var durableEntries: [String: DiskNode] = [:]
    let permissions: FilePermissions

    init(permissions: FilePermissions = .privateDirectory) { self.permissions = permissions }

    /// Whether `other` is this directory or is inside it, at any depth.
    func contains(_ other: DirectoryNode) -> Bool {
        if self === other { return true }
        return entries.values.contains { node in
            if case .directory(let inner) = node { inner.contains(other) } else { false }
        }
    }
}

/// An atomic change of one or two names that is not durable yet.
struct DirectoryChange {
    /// The new file or directory of a name, or nil if the name is removed.
    struct Assignment {
        let directory: DirectoryNode
        let name: String
        let node: DiskNode?

        init(_ directory: DirectoryNode, _ name: String, _ node: DiskNode?) {
            self.directory = directory
            self.name = name
            self.node = node
        }
    }

    /// The number of the disk operation.
    var number: Int
    var assignments: [Assignment]

    func touches(_ directories: Set<ObjectIdentifier>) -> Bool {
        assignments.contains { directories.contains(ObjectIdentifier($0.directory)) }
    }
}

extension SimulatedDisk {
    /// Applies a change, which is not durable yet, and reports a crash point.
    func change(
        _ assignments: [DirectoryChange.Assignment], _ operation: DiskOperation, _ path: String, _ call: DiskError.Call
    ) throws(DiskError) {
        for assignment in assignments { assignment.directory.entries[assignment.name] = assignment.node }
        changes.append(DirectoryChange(number: operationNumber, assignments: assignments))
        try reachCrashPoint(operation, path, call)
    }

    /// Makes the changes of a directory durable, and those of directories that share a rename with it.
    func makeDurable(_ directory: DirectoryNode) {
        // Find those directories, beginning with the latest change.
        var directories: Set = [ObjectIdentifier(directory)]
        for change in changes.reversed() where change.touches(directories) {
            directories.formUnion(change.assignments.map { ObjectIdentifier($0.directory) })
        }
        changes.removeAll { change in
            guard change.touches(directories) else { return false }
            for assignment in change.assignments {
                assignment.directory.durableEntries[assignment.name] = assignment.node
            }
            return true
        }
    }

    // MARK: The crash

    /// The number of unsynced bytes in all files that have a name.
    package var unsyncedBytes: Int { reachableImages().reduce(0) { $0 + $1.unsyncedBytes } }

    /// The number of name changes that are not durable.
    package var unsyncedDirectoryChanges: Int { changes.count }

    /// All files that have a name now, or could have one after a crash.
    private func reachableImages() -> [FileImage] {
        var seen: Set<ObjectIdentifier> = []
        var images: [FileImage] = []
        func visit(_ node: DiskNode) {
            switch node {
            case .file(let image):
                if seen.insert(ObjectIdentifier(image)).inserted { images.append(image) }
            case .directory(let directory):
                guard seen.insert(ObjectIdentifier(directory)).inserted else { return }
                // Sort the names, because the order of a dictionary differs from run to run (Simulation-D1).
                for entries in [directory.entries, directory.durableEntries] {
                    for name in entries.keys.sorted() { if let node = entries[name] { visit(node) } }
                }
            }
        }
        visit(.directory(root))
        for change in changes { for assignment in change.assignments { if let node = assignment.node { visit(node) } } }
        return images
    }

    /// Returns the disk that a crash at this moment leaves. This disk does not change, so a test can look at many
    /// crashes in one run. `random` decides what survives where `survival` leaves a choice.
    package func afterCrash(_ survival: CrashMode, random: inout RandomGenerator) -> SimulatedDisk {
        let cut = cut(survival, random: &random)
        let names = survivingNames(survival, cut, random: &random)
        var settings = settings
        settings.errorsPerMille = [:]
        let space = DiskSpace(capacityBytes: settings.capacityBytes)
        // Each file and each directory is copied once.
        var files: [ObjectIdentifier: FileImage] = [:]
        var directories: [ObjectIdentifier: DirectoryNode] = [:]
        func copy(_ node: DiskNode) -> DiskNode {
            switch node {
            case .directory(let directory): return .directory(copy(directory))
            case .file(let image):
                let copied =
                    files[ObjectIdentifier(image)]
                    ?? image.afterCrash(
                        survival, cut, sectorBytes: settings.sectorBytes, random: &random, space: space)
                files[ObjectIdentifier(image)] = copied
                return .file(copied)
            }
        }
        func copy(_ directory: DirectoryNode) -> DirectoryNode {
            if let copied = directories[ObjectIdentifier(directory)] { return copied }
            let copied = DirectoryNode(permissions: directory.permissions)
            directories[ObjectIdentifier(directory)] = copied
            copied.entries = copy(names[ObjectIdentifier(directory)] ?? directory.durableEntries)
            copied.durableEntries = survival == .killed ? copy(directory.durableEntries) : copied.entries
            return copied
        }
        func copy(_ entries: [String: DiskNode]) -> [String: DiskNode] {
            var copied: [String: DiskNode] = [:]
            // Sort the names, because the order of a dictionary differs from run to run (Simulation-D1).
            for (name, node) in entries.sorted(by: { $0.key < $1.key }) { copied[name] = copy(node) }
            return copied
        }
        let left = SimulatedDisk(
            settings, random: random.fork("disk after a crash"), root: copy(root), space: space)
        if survival == .killed {
            // The unsynced name changes are still unsynced, and later operations must get higher numbers.
            left.operationNumber = operationNumber
            left.changes = changes.map { change in
                DirectoryChange(
                    number: change.number,
                    assignments: change.assignments.map {
                        DirectoryChange.Assignment(copy($0.directory), $0.name, $0.node.map { copy($0) })
                    })
            }
        }
        return left
    }

    /// The surviving names of each directory that has unsynced changes.
    private func survivingNames(
        _ survival: CrashMode, _ cut: CrashCutoff, random: inout RandomGenerator
    ) -> [ObjectIdentifier: [String: DiskNode]] {
        var names: [ObjectIdentifier: [String: DiskNode]] = [:]
        var stopped: Set<ObjectIdentifier> = []
        let perMille = random.pick([100, 500, 900])
        for change in changes {
            let survives =
                survival == .anySectors
                ? !change.touches(stopped) && random.happens(perMille: perMille) : change.number < cut.number
            guard survives else {
                stopped.formUnion(change.assignments.map { ObjectIdentifier($0.directory) })
                continue
            }
            for assignment in change.assignments {
                let key = ObjectIdentifier(assignment.directory)
                names[key, default: assignment.directory.durableEntries][assignment.name] = assignment.node
            }
        }
        return names
    }

    /// The unsynced operation at which the disk stopped, and how many of its bytes were written. Earlier ones survive.
    /// `anySectors` does not use it, because there the order does not matter.
    typealias CrashCutoff = (number: Int, bytes: Int)

    private func cut(_ survival: CrashMode, random: inout RandomGenerator) -> CrashCutoff {
        let writes = reachableImages().flatMap(\.unsynced).sorted { $0.number < $1.number }
        switch survival {
        case .firstBytes(var bytes):
            for write in writes where write.arenaOffset != nil {
                if bytes < write.range.count { return (write.number, bytes) }
                bytes -= write.range.count
            }
            return (operationNumber + 1, 0)
        case .inOrder:
            let numbers = Set(writes.map(\.number) + changes.map(\.number)).sorted() + [operationNumber + 1]
            let number = random.pick(numbers)
            guard let write = writes.first(where: { $0.number == number }), !write.range.isEmpty else {
                return (number, 0)
            }
            let bytes = random.roll(write.range.count + 1)
            guard settings.sectorsAreAtomic, bytes < write.range.count else { return (number, bytes) }
            // A sector cannot be torn, so the write ends at the start of this sector.
            let end = (write.range.lowerBound + bytes) / settings.sectorBytes * settings.sectorBytes
            return (number, max(end - write.range.lowerBound, 0))
        case .synced, .anySectors: return (0, 0)
        case .killed, .everything: return (operationNumber + 1, 0)
        }
    }
}
