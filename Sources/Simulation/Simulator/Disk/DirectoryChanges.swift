// DirectoryChanges.swift: the simulated disk's directories, and when changes to them become durable.
//
// Fsyncing a file doesn't save its name. Creating, renaming or removing a file modifies its directory, and a power
// failure can undo that until the directory itself is fsynced. So the disk keeps a list of unsynced changes:
//
//     1  create wal.tmp/0.wal      modifies the directory wal.tmp
//     2  rename wal.tmp to wal     modifies their parent: two entries, but one atomic change
//     3  create snap/db            modifies the directory snap
//
// Here, fsyncing the parent makes change 2 durable, but not change 1. A rename from one directory to another modifies
// both, and fsyncing either makes the changes to both durable. Otherwise a crash could leave a tree that never existed.
//
// After a crash, each directory keeps a prefix of its changes, possibly none or all. That allows more outcomes than a
// real file system, which logs the changes to all directories in one journal and keeps a prefix of that. POSIX would
// even let a directory keep a later change without an earlier one. We don't simulate that, because etcd relies on the
// order, and the file systems it runs on preserve it.
//
// READ NEXT  DiskCrashes.swift

import Disk

/// A file or a directory.
enum DiskNode {
    case file(FileImage)
    case directory(DirectoryNode)
}

/// A directory on the simulated disk.
final class DirectoryNode {
    /// The entries that programs see, by name.
    var entries: [String: DiskNode] = [:]
    /// The entries without any of the unsynced changes.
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

/// An atomic change to one directory entry, or two for a rename, that hasn't been fsynced yet.
struct DirectoryChange {
    /// Points the entry `name` in `directory` at `node`, or removes the entry if `node` is nil.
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

    /// The sequence number of the operation that made the change (`operationNumber`).
    var number: Int
    var assignments: [Assignment]

    /// The directories that this change modifies.
    var directoryIDs: [ObjectIdentifier] { assignments.map { ObjectIdentifier($0.directory) } }

    /// Whether this change modifies any of `directories`.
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

    /// Makes a directory's changes durable, along with those of any directory linked to it by an unsynced rename.
    func makeDurable(_ directory: DirectoryNode) {
        // Find the linked directories. We go backward, because a rename can depend on earlier changes at either end.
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
