// SimulatedDisk.swift: an in-memory file system that can simulate a crash at any moment.
//
// To find out whether a program loses data in a power failure, you can only unplug a real machine so many times. This
// disk always knows which data has been fsynced and which hasn't. That lets a test crash at every write and every
// fsync, and check recovery against many of the states that each crash could leave.
//
//                      what programs see     what a power failure leaves
//     a file           everything written    the fsynced data + some of the unsynced sectors
//     a directory      the current entries   the fsynced entries + a prefix of the unsynced changes
//
// Killing a process is a different kind of crash. The operating system keeps running, so the next process can read
// everything that was written, which may be just the first pages of the last write. A power failure could still lose
// that data, though, so a program has to fsync what it finds at startup before acknowledging it.
//
//     workload --write, fsync, rename...--> SimulatedDisk ----afterCrash(mode)----> another SimulatedDisk
//                                              |  each of these is a crash point             |
//                                              v                                             v
//                                         the workload continues                 recovery runs and is checked
//
// RULES    Simulation-D1  the same seed and the same calls produce the same bytes and the same errors.
//          Simulation-D2  the result of `afterCrash` contains every byte and directory entry that was fsynced.
//          Simulation-D3  the disks before and after a crash share no mutable data.
//
// COST     A 512-byte write or fsync takes well under a microsecond. A crash copies the files with unsynced writes.
// READ NEXT  SimulatedFile.swift

import Bytes
package import Disk
package import RandomGenerator

/// A single-threaded, in-memory implementation of `Disk` with fault injection.
///
/// To test recovery, set `atCrashPoint` and run the workload once. In the callback, call `afterCrash` for each crash
/// mode and let the program recover from the result. The reported operation is still in progress, so a write may be
/// partly on disk and an fsync hasn't taken effect. A crash just after an fsync is covered by the next crash point,
/// where the operation in progress can be lost entirely. To interrupt the workload itself, use `crashAt(point:)`.
///
/// SimulatedDiskTests demonstrates each fault:
///
///     all unsynced data is lost                   CrashMode.synced
///     any subset of sectors survives              CrashMode.anySectors       possibly in older versions
///     a write is torn                             CrashMode.inOrder, .firstBytes
///     a kill ends a write between two pages       crashAt(point:)
///     the disk is full                            Settings.capacityBytes
///     operations fail                             fail(_:), Settings.errorsPerMille
///     an fsync fails and loses data               fail(_:)                   a retry succeeds, but doesn't save it
///     fsyncs report success but do nothing        Settings.ignoresSyncsOf
///     a bit flips                                 flipRandomBit(of:)
package final class SimulatedDisk: Disk {
    package struct Settings: Hashable, Sendable {
        /// The size of a sector, the unit in which data reaches the disk.
        package var sectorBytes = 512
        /// Whether each sector is either old or new after a crash, but never a mixture. Real disks guarantee this.
        package var sectorsAreAtomic = true
        /// Writes fail once the files use this much space in total.
        package var capacityBytes = Int.max
        /// For each kind of operation, the chance per thousand that it fails with an I/O error.
        package var errorsPerMille: [DiskOperation: Int] = [:]
        /// Path suffixes for which an fsync reports success but does nothing. This simulates a program that forgets to
        /// fsync.
        package var ignoresSyncsOf: [String] = []
        /// When a file has more unsynced bytes than this, they all become durable, as if the operating system had
        /// flushed them to free memory.
        package var unsyncedLimitBytes = 64 << 20
        /// Whether the disk records its actions in `journal`.
        package var keepsJournal = true

        package init() {}
    }

    /// The settings, which may change at any time.
    package var settings: Settings {
        didSet {
            injectsRandomErrors = !settings.errorsPerMille.isEmpty
            space.capacityBytes = settings.capacityBytes
        }
    }
    /// The number of crash points so far, by kind.
    package private(set) var crashPoints = Counts<DiskOperation>()
    /// Called at each crash point, while the operation is in progress.
    package var atCrashPoint: ((CrashPoint) -> Void)?
    /// Every modification, fsync and injected failure so far, in order, for tests to inspect.
    package private(set) var journal: [DiskAction] = []

    var random: RandomGenerator
    let space: DiskSpace
    var root: DirectoryNode
    /// The directory changes that haven't been fsynced yet, oldest first.
    var directoryChanges: [DirectoryChange] = []
    /// The errors requested with `fail` that haven't happened yet.
    var faults: [DiskFault] = []
    /// Whether `errorsPerMille` has any entries. Cached because every operation checks it.
    private var injectsRandomErrors: Bool
    private var scheduledCrashPoint = Int.max
    /// Whether the crash scheduled by `crashAt` has happened.
    package private(set) var isCrashed = false
    /// The latest operation's sequence number. These numbers order all unsynced writes and directory changes.
    var operationNumber = 0

    /// Creates an empty disk. `random` drives the injected errors.
    package convenience init(_ settings: Settings = Settings(), random: RandomGenerator) {
        self.init(
            settings, random: random, root: DirectoryNode(), space: DiskSpace(capacityBytes: settings.capacityBytes))
    }

    init(_ settings: Settings, random: RandomGenerator, root: DirectoryNode, space: DiskSpace) {
        self.settings = settings
        self.random = random
        self.root = root
        self.space = space
        injectsRandomErrors = !settings.errorsPerMille.isEmpty
    }

    // MARK: - Injecting crashes and errors

    /// Schedules a crash at crash point number `point`, counting from 1. The operation that reaches it throws
    /// `.crashed`, and so do all later ones. Pass `.max` to cancel a crash that hasn't happened yet.
    package func crashAt(point: Int) { scheduledCrashPoint = point }

    /// Whether the scheduled crash will interrupt the next operation that has a crash point.
    var crashesAtNextPoint: Bool { crashPoints.total + 1 >= scheduledCrashPoint }

    /// Numbers a new operation. Throws if the disk has crashed or injects an error. `call` is the system call to name
    /// in that error.
    func beginOperation(_ operation: DiskOperation, _ path: String, _ call: DiskError.Call) throws(DiskError) {
        operationNumber += 1
        if isCrashed { throw DiskError(call, path, .crashed) }
        if faults.isEmpty, !injectsRandomErrors { return }
        guard let kind = injectedError(operation, path) else { return }
        addToJournal(operation, path, failure: kind)
        throw DiskError(call, path, kind)
    }

    /// Returns the error to inject into this operation, or nil if it should go ahead.
    private func injectedError(_ operation: DiskOperation, _ path: String) -> DiskError.Kind? {
        // The first matching fault counts down the operations that it lets through, and then fires once.
        if let position = faults.firstIndex(where: { $0.operation == operation && path.hasSuffix($0.pathSuffix) }) {
            faults[position].after -= 1
            if faults[position].after < 0 { return faults.remove(at: position).kind }
        }

        if injectsRandomErrors, let chance = settings.errorsPerMille[operation], random.happens(perMille: chance) {
            return .inputOutput
        }
        return nil
    }

    func addToJournal(
        _ operation: DiskOperation, _ path: String, at offset: Int = 0, count: Int = 0, failure: DiskError.Kind? = nil
    ) {
        guard settings.keepsJournal else { return }
        journal.append(
            DiskAction(
                number: operationNumber, operation: operation, path: path, offset: offset, count: count,
                failure: failure))
    }

    /// Records an operation in progress and reports it to `atCrashPoint`. Throws if a crash is scheduled here.
    func reachCrashPoint(
        _ operation: DiskOperation, _ path: String, _ call: DiskError.Call, at offset: Int = 0, count: Int = 0
    ) throws(DiskError) {
        addToJournal(operation, path, at: offset, count: count)
        crashPoints[operation] += 1
        let number = crashPoints.total
        atCrashPoint?(CrashPoint(number: number, kind: operation, path: path))

        guard number >= scheduledCrashPoint else { return }
        isCrashed = true
        throw DiskError(call, path, .crashed)
    }

    // MARK: - Resolving paths

    /// Splits a path at its slashes. There's no working directory, so relative paths also start at the root.
    private func pathComponents(_ path: String, _ call: DiskError.Call) throws(DiskError) -> [Substring] {
        let components = path.split(separator: "/").filter { $0 != "." }
        if components.contains("..") { throw DiskError(call, path, .notSupported) }
        return components
    }

    /// Returns the file or directory at `path`, or nil if there is none. Throws if the path leads through a file.
    func find(_ path: String, _ call: DiskError.Call) throws(DiskError) -> DiskNode? {
        var node = DiskNode.directory(root)
        for component in try pathComponents(path, call) {
            guard case .directory(let directory) = node else { throw DiskError(call, path, .notADirectory) }
            guard let next = directory.entries[String(component)] else { return nil }
            node = next
        }
        return node
    }

    /// Unwraps the result of a lookup, and throws unless it's a directory.
    private func requireDirectory(
        _ found: DiskNode?, _ path: String, _ call: DiskError.Call
    ) throws(DiskError) -> DirectoryNode {
        switch found {
        case .directory(let directory): return directory
        case .file: throw DiskError(call, path, .notADirectory)
        case nil: throw DiskError(call, path, .notFound)
        }
    }

    /// Returns the directory that contains `path`, and the path's last component. Only the directory has to exist.
    private func parentAndName(_ path: String, _ call: DiskError.Call) throws(DiskError) -> (
        parent: DirectoryNode, name: String
    ) {
        let components = try pathComponents(path, call)
        guard let last = components.last else { throw DiskError(call, path, .alreadyExists) }
        let parent = try find(components.dropLast().joined(separator: "/"), call)
        return (try requireDirectory(parent, path, call), String(last))
    }

    // MARK: - File system operations

    package func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> SimulatedFile {
        try beginOperation(.open, path, .open)
        let (directory, name) = try parentAndName(path, .open)

        let image: FileImage
        switch directory.entries[name] {
        case .some where mode.creation == .mustCreate: throw DiskError(.open, path, .alreadyExists)
        case .directory: throw DiskError(.open, path, .isADirectory)
        case .file(let existing): image = existing
        case nil:
            guard mode.creation != .never else { throw DiskError(.open, path, .notFound) }
            image = FileImage(space: space, permissions: mode.permissions)
            try changeEntries([.init(directory, name, .file(image))], .create, path, .open)
        }

        let file = SimulatedFile(disk: self, image: image, path: path, writable: mode.writable)
        if mode.truncating, image.size > 0 { try file.truncate(to: 0) }
        return file
    }

    package func createDirectory(_ path: String, permissions: FilePermissions) throws(DiskError) {
        try beginOperation(.create, path, .mkdir)
        let (directory, name) = try parentAndName(path, .mkdir)
        guard directory.entries[name] == nil else { throw DiskError(.mkdir, path, .alreadyExists) }
        let created = DirectoryNode(permissions: permissions)
        try changeEntries([.init(directory, name, .directory(created))], .create, path, .mkdir)
    }

    /// Returns the names in a directory, sorted by their bytes.
    package func list(_ path: String) throws(DiskError) -> [String] {
        try beginOperation(.list, path, .readdir)
        let names = try requireDirectory(find(path, .readdir), path, .readdir).entries.keys
        return names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    /// Returns nil if nothing exists at `path`, which includes a path that leads through a file.
    package func status(of path: String) throws(DiskError) -> FileStatus? {
        try beginOperation(.list, path, .stat)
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

    /// Atomically renames a file or directory. As on Linux, a file can replace a file, and a directory can replace an
    /// empty directory.
    package func rename(_ oldPath: String, to newPath: String) throws(DiskError) {
        try beginOperation(.rename, oldPath, .rename)
        let (source, oldName) = try parentAndName(oldPath, .rename)
        let (target, newName) = try parentAndName(newPath, .rename)
        guard let node = source.entries[oldName] else { throw DiskError(.rename, oldPath, .notFound) }

        // A directory can't move into itself, and nothing can replace one of its own ancestors. Linux checks these
        // cases first, so we do too in order to fail for the same reason.
        if case .directory(let moved) = node, moved.contains(target) {
            throw DiskError(.rename, newPath, .notSupported)
        }
        if case .directory(let replaced) = target.entries[newName], replaced.contains(source) {
            throw DiskError(.rename, newPath, .notEmpty)
        }

        // Check whatever is being replaced. Renaming something to itself does nothing.
        switch (node, target.entries[newName]) {
        case (_, nil): break
        case (.file(let image), .file(let replaced)): if image === replaced { return }
        case (.directory(let moved), .directory(let replaced)):
            if moved === replaced { return }
            guard replaced.entries.isEmpty else { throw DiskError(.rename, newPath, .notEmpty) }
        case (.file, .directory): throw DiskError(.rename, newPath, .isADirectory)
        case (.directory, .file): throw DiskError(.rename, newPath, .notADirectory)
        }

        // Both entries change together, so a crash can't keep one half of the rename.
        try changeEntries([.init(source, oldName, nil), .init(target, newName, node)], .rename, oldPath, .rename)
    }

    package func remove(_ path: String) throws(DiskError) {
        try beginOperation(.remove, path, .unlink)
        let (directory, name) = try parentAndName(path, .unlink)
        switch directory.entries[name] {
        case .file: break
        case .directory: throw DiskError(.unlink, path, .isADirectory)
        case nil: throw DiskError(.unlink, path, .notFound)
        }
        try changeEntries([.init(directory, name, nil)], .remove, path, .unlink)
    }

    package func removeDirectory(_ path: String) throws(DiskError) {
        try beginOperation(.remove, path, .rmdir)
        let (parent, name) = try parentAndName(path, .rmdir)
        let removed = try requireDirectory(parent.entries[name], path, .rmdir)
        guard removed.entries.isEmpty else { throw DiskError(.rmdir, path, .notEmpty) }
        try changeEntries([.init(parent, name, nil)], .remove, path, .rmdir)
    }

    /// Makes a directory's entries durable. If this throws, none of its unsynced changes have become durable.
    package func syncDirectory(_ path: String) throws(DiskError) {
        try beginOperation(.syncDirectory, path, .syncDirectory)
        let directory = try requireDirectory(find(path, .syncDirectory), path, .syncDirectory)
        try reachCrashPoint(.syncDirectory, path, .syncDirectory)
        makeDurable(directory)
    }
}
