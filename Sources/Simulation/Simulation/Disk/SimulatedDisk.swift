// SimulatedDisk.swift: a disk in memory that can crash at any moment.
//
// To find out whether a program loses data when the power fails, one can unplug a real machine only a few times. The
// simulated disk knows at each moment which data is durable and which is not. With it, a test can crash at EVERY write
// and EVERY sync, and check many of the states in which that crash could leave the unsynced data.
//
//                      what programs see     what a power failure leaves
//     a file           volatile image        durable image + some of the unsynced sectors
//     a directory      names                 durable names + the first few of the unsynced changes
//
// A KILLED PROCESS is another kind of crash. The operating system continues, so the next process can read everything
// that was written. Since a power failure may still lose that data, a program must sync what it finds at its start
// before it acknowledges it.
//
//     workload --write, sync, rename...--> SimulatedDisk ----afterCrash(survival)----> another SimulatedDisk
//                                              |  each of these is a crash point               |
//                                              v                                              v
//                                         the workload continues                  recovery runs and is checked
//
// RULES    Simulation-D1  equal seeds and equal calls lead to equal disks, with the same bytes and the same errors.
//          Simulation-D2  what `afterCrash` returns contains every byte and every name that was synced.
//          Simulation-D3  a disk after a crash shares no mutable data with the disk before it.
//
// COST     a write or a sync of 512 bytes takes well below a microsecond (SimulatedDiskTests); a crash copies the files
//          that have unsynced writes.
// READ NEXT  SimulatedFile.swift

import Bytes
package import Disk
package import RandomGenerator

/// A single-threaded file system in memory that can crash.
///
/// To test with it, set `atCrashPoint` and run the workload once. At each crash point, for each kind of crash, call
/// `afterCrash` and let the program recover from the result. At that moment, the named operation is in progress: a
/// write may be partially on disk, and a sync has not taken effect. A crash just after a sync needs no crash point of
/// its own. The next crash point covers it: a crash there can undo the operation in progress, which leaves the disk as
/// it was after the sync. To stop the workload itself, call `crashAt(point:)`: from then on, every call throws
/// `.crashed`.
///
/// SimulatedDiskTests shows each fault that it can simulate:
///
///     all unsynced data is lost                   Survival.synced
///     any subset of sectors survives              Survival.anySectors       possibly in older versions
///     a write is torn                             Survival.inOrder, .firstBytes
///     the disk is full                            Settings.capacityBytes
///     operations fail                             fail(_:), Settings.errorsPerMille
///     a sync fails, and the data is lost          the next sync succeeds, but does not save the data
///     syncs report success without any effect     Settings.ignoresSyncsOf
///     a bit flips                                 flipSomeBit(of:)
package final class SimulatedDisk: Disk {
    package struct Settings: Hashable, Sendable {
        /// The size of a sector.
        package var sectorBytes = 512
        /// Whether each sector is either old or new after a crash, but never a mixture. Real disks guarantee this.
        package var sectorsAreAtomic = true
        /// The capacity of the disk.
        package var capacityBytes = Int.max
        /// How many of a thousand operations of each kind fail at random with an I/O error.
        package var errorsPerMille: [DiskOperation: Int] = [:]
        /// If a file's path ends with one of these, its syncs report success but have no effect. This simulates a
        /// program that forgets to sync.
        package var ignoresSyncsOf: [String] = []
        /// The limit for unsynced bytes per file. Beyond it, all data of the file becomes durable, as if an operating
        /// system had written it back to free memory.
        package var unsyncedLimitBytes = 64 << 20
        /// Whether the disk records its actions in `journal`.
        package var keepsJournal = true

        package init() {}
    }

    /// The settings, which may change at any time.
    package var settings: Settings {
        didSet {
            chanceOfErrors = !settings.errorsPerMille.isEmpty
            space.capacityBytes = settings.capacityBytes
        }
    }
    /// The number of crash points so far, by kind.
    package private(set) var crashPoints = Counts<DiskOperation>()
    /// Called at each crash point, while the operation is in progress.
    package var atCrashPoint: ((CrashPoint) -> Void)?
    /// All actions, in order.
    package private(set) var journal: [DiskAction] = []

    var random: RandomGenerator
    let space: DiskSpace
    var root: DirectoryNode
    var changes: [DirectoryChange] = []
    var faults: [DiskFault] = []
    private var chanceOfErrors: Bool
    private var crashesAt = Int.max
    package private(set) var isCrashed = false
    /// The number of the last operation. It orders all unsynced writes and name changes.
    var operationNumber = 0

    /// Creates an empty disk. `random` decides about random errors.
    package convenience init(_ settings: Settings = Settings(), random: RandomGenerator) {
        self.init(
            settings, random: random, root: DirectoryNode(), space: DiskSpace(capacityBytes: settings.capacityBytes))
    }

    init(_ settings: Settings, random: RandomGenerator, root: DirectoryNode, space: DiskSpace) {
        self.settings = settings
        self.random = random
        self.root = root
        self.space = space
        chanceOfErrors = !settings.errorsPerMille.isEmpty
    }

    // MARK: The crash

    /// Lets the disk crash at crash point number `point`, counted from 1. That call and all later ones throw.
    package func crashAt(point: Int) { crashesAt = point }

    /// Begins an operation. Throws if the disk has crashed, or if the operation is to fail.
    func begin(_ operation: DiskOperation, _ path: String, _ call: DiskError.Call) throws(DiskError) {
        operationNumber += 1
        if isCrashed { throw DiskError(call, path, .crashed) }
        if faults.isEmpty, !chanceOfErrors { return }
        guard let kind = fault(operation, path) else { return }
        addToJournal(operation, path, failure: kind)
        throw DiskError(call, path, kind)
    }

    /// The error with which this operation is to fail, if any.
    private func fault(_ operation: DiskOperation, _ path: String) -> DiskError.Kind? {
        if let position = faults.firstIndex(where: { $0.operation == operation && path.hasSuffix($0.pathSuffix) }) {
            faults[position].after -= 1
            if faults[position].after < 0 { return faults.remove(at: position).kind }
        }
        if chanceOfErrors, let chance = settings.errorsPerMille[operation], random.happens(perMille: chance) {
            return .inputOutput
        }
        return nil
    }

    /// Adds an action to the journal.
    func addToJournal(
        _ operation: DiskOperation, _ path: String, at offset: Int = 0, count: Int = 0, failure: DiskError.Kind? = nil
    ) {
        guard settings.keepsJournal else { return }
        journal.append(
            DiskAction(
                number: operationNumber, operation: operation, path: path, offset: offset, count: count,
                failure: failure))
    }

    /// Records an operation and reports it as a crash point. Throws if the disk is to crash here.
    func reachCrashPoint(
        _ operation: DiskOperation, _ path: String, _ call: DiskError.Call, at offset: Int = 0, count: Int = 0
    ) throws(DiskError) {
        addToJournal(operation, path, at: offset, count: count)
        crashPoints[operation] += 1
        let number = crashPoints.total
        atCrashPoint?(CrashPoint(number: number, kind: operation, path: path))
        guard number >= crashesAt else { return }
        isCrashed = true
        throw DiskError(call, path, .crashed)
    }

    // MARK: Names

    /// Splits a path. A path without a leading slash also begins at the root.
    private func parts(_ path: String, _ call: DiskError.Call) throws(DiskError) -> [Substring] {
        let parts = path.split(separator: "/").filter { $0 != "." }
        if parts.contains("..") { throw DiskError(call, path, .notSupported) }
        return parts
    }

    /// The file or directory at a path, or nil if nothing exists there. Throws if a part before the last one is a file.
    func find(_ path: String, _ call: DiskError.Call) throws(DiskError) -> DiskNode? {
        var node = DiskNode.directory(root)
        for part in try parts(path, call) {
            guard case .directory(let directory) = node else { throw DiskError(call, path, .notADirectory) }
            guard let next = directory.entries[String(part)] else { return nil }
            node = next
        }
        return node
    }

    /// Returns what was found at a path if it is a directory, and throws otherwise.
    private func directory(
        _ found: DiskNode?, _ path: String, _ call: DiskError.Call
    ) throws(DiskError) -> DirectoryNode {
        switch found {
        case .directory(let directory): return directory
        case .file: throw DiskError(call, path, .notADirectory)
        case nil: throw DiskError(call, path, .notFound)
        }
    }

    /// The parent directory of a path, and the last name in the path.
    private func locate(_ path: String, _ call: DiskError.Call) throws(DiskError) -> (DirectoryNode, String) {
        let parts = try parts(path, call)
        guard let last = parts.last else { throw DiskError(call, path, .alreadyExists) }
        let parent = try find(parts.dropLast().joined(separator: "/"), call)
        return (try directory(parent, path, call), String(last))
    }

    package func open(_ path: String, _ how: OpenMode) throws(DiskError) -> SimulatedFile {
        try begin(.open, path, .open)
        let (directory, name) = try locate(path, .open)
        let image: FileImage
        switch directory.entries[name] {
        case .some where how.creation == .mustCreate: throw DiskError(.open, path, .alreadyExists)
        case .directory: throw DiskError(.open, path, .isADirectory)
        case .file(let existing): image = existing
        case nil:
            guard how.creation != .never else { throw DiskError(.open, path, .notFound) }
            image = FileImage(space: space, permissions: how.permissions)
            try change([.init(directory, name, .file(image))], .create, path, .open)
        }
        let file = SimulatedFile(disk: self, image: image, path: path, writable: how.writable)
        if how.truncating, image.size > 0 { try file.truncate(to: 0) }
        return file
    }

    package func createDirectory(_ path: String, permissions: FilePermissions) throws(DiskError) {
        try begin(.create, path, .mkdir)
        let (directory, name) = try locate(path, .mkdir)
        guard directory.entries[name] == nil else { throw DiskError(.mkdir, path, .alreadyExists) }
        let new = DirectoryNode(permissions: permissions)
        try change([.init(directory, name, .directory(new))], .create, path, .mkdir)
    }

    package func list(_ path: String) throws(DiskError) -> [String] {
        try begin(.list, path, .readdir)
        let names = try directory(find(path, .readdir), path, .readdir).entries.keys
        return names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    package func status(of path: String) throws(DiskError) -> FileStatus? {
        try begin(.list, path, .stat)
        let found: DiskNode?
        do {
            found = try find(path, .stat)
        } catch {
            if error.kind == .notADirectory { return nil }
            throw error
        }
        switch found {
        case .directory(let directory):
            return FileStatus(size: 0, isDirectory: true, permissions: directory.permissions)
        case .file(let image): return FileStatus(size: image.size, isDirectory: false, permissions: image.permissions)
        case nil: return nil
        }
    }

    /// Renames a file or directory. Like Linux, this replaces a file, or an empty directory by a directory.
    package func rename(_ old: String, to new: String) throws(DiskError) {
        try begin(.rename, old, .rename)
        let (source, oldName) = try locate(old, .rename)
        let (target, newName) = try locate(new, .rename)
        guard let node = source.entries[oldName] else { throw DiskError(.rename, old, .notFound) }
        // Like Linux, first reject renames that would move a directory into itself or replace a parent directory, and
        // only then those between a file and a directory.
        if case .directory(let moved) = node, moved.contains(target) { throw DiskError(.rename, new, .notSupported) }
        if case .directory(let replaced) = target.entries[newName], replaced.contains(source) {
            throw DiskError(.rename, new, .notEmpty)
        }
        switch (node, target.entries[newName]) {
        case (_, nil): break
        case (.file(let image), .file(let replaced)): if image === replaced { return }
        case (.directory(let moved), .directory(let replaced)):
            if moved === replaced { return }
            guard replaced.entries.isEmpty else { throw DiskError(.rename, new, .notEmpty) }
        case (.file, .directory): throw DiskError(.rename, new, .isADirectory)
        case (.directory, .file): throw DiskError(.rename, new, .notADirectory)
        }
        try change([.init(source, oldName, nil), .init(target, newName, node)], .rename, old, .rename)
    }

    package func remove(_ path: String) throws(DiskError) {
        try begin(.remove, path, .unlink)
        let (directory, name) = try locate(path, .unlink)
        switch directory.entries[name] {
        case .file: break
        case .directory: throw DiskError(.unlink, path, .isADirectory)
        case nil: throw DiskError(.unlink, path, .notFound)
        }
        try change([.init(directory, name, nil)], .remove, path, .unlink)
    }

    package func removeDirectory(_ path: String) throws(DiskError) {
        try begin(.remove, path, .rmdir)
        let (parent, name) = try locate(path, .rmdir)
        let removed = try directory(parent.entries[name], path, .rmdir)
        guard removed.entries.isEmpty else { throw DiskError(.rmdir, path, .notEmpty) }
        try change([.init(parent, name, nil)], .remove, path, .rmdir)
    }

    /// Makes a directory's names durable. If this fails, none of them has become durable.
    package func syncDirectory(_ path: String) throws(DiskError) {
        try begin(.syncDirectory, path, .syncDirectory)
        let directory = try directory(find(path, .syncDirectory), path, .syncDirectory)
        try reachCrashPoint(.syncDirectory, path, .syncDirectory)
        makeDurable(directory)
    }
}
