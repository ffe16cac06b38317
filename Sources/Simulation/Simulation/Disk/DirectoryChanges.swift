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
            guard case .directory(let subdirectory) = node else { return false }
            return subdirectory.contains(other)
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

    /// The directories that this change modifies.
    var directoryIDs: [ObjectIdentifier] { assignments.map { ObjectIdentifier($0.directory) } }

    func touches(_ directories: Set<ObjectIdentifier>) -> Bool {
        assignments.contains { directories.contains(ObjectIdentifier($0.directory)) }
    }
}

extension SimulatedDisk {
    /// Makes a change visible to programs, records it as unsynced, and reports a crash point.
    func changeEntries(
        _ assignments: [DirectoryChange.Assignment], _ operation: DiskOperation, _ path: String, _ call: DiskError.Call
    ) throws(DiskError) {
        for assignment in assignments { assignment.directory.entries[assignment.name] = assignment.node }
        directoryChanges.append(DirectoryChange(number: operationNumber, assignments: assignments))
        try reachCrashPoint(operation, path, call)
    }

    /// Makes the changes of a directory durable, and those of directories that share a rename with it.
    func makeDurable(_ directory: DirectoryNode) {
        // Find those directories, beginning with the latest change.
        var directories: Set = [ObjectIdentifier(directory)]
        for change in directoryChanges.reversed() where change.touches(directories) {
            directories.formUnion(change.directoryIDs)
        }

        // Apply their changes to the durable entries in order, and take them off the list.
        directoryChanges.removeAll { change in
            guard change.touches(directories) else { return false }
            for assignment in change.assignments {
                assignment.directory.durableEntries[assignment.name] = assignment.node
            }
            return true
        }
    }

    /// The number of directory changes that a power failure could still undo.
    package var unsyncedDirectoryChanges: Int { directoryChanges.count }
}
