// FirstStartTests.swift: creating a member's files, despite crashes, disk errors and competing processes.

import Backend
import Bytes
import Disk
import Identifiers
import MemberStorage
import Protobuf
import RaftMessages
import RandomGenerator
import Simulator
import Testing
import WriteAheadLog

@Suite("A member's first start")
struct FirstStartTests {
    private let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
    private var directory: DataDirectory<SimulatedDisk> {
        DataDirectory("/lib/data", on: disk, reserving: 1 << 20, segmentBytes: 4096)
    }

    /// Leaves a WAL without entries, as a crash during the first start does.
    private func createEmptyLog(of member: MemberID) throws {
        try directory.prepare()
        let owner = Metadata(nodeID: member, clusterID: 1)
        _ = try WriteAheadLog.create("/lib/data/member/wal", on: disk, metadata: owner.encoded(), segmentBytes: 4096)
    }

    @Test("startup tolerates an unreadable parent directory, but fails on an I/O error while fsyncing it")
    func parentDirectory() throws {
        try directory.prepare()
        disk.fail(DiskFault(.syncDirectory, of: "/lib", kind: .notPermitted))
        try directory.prepare()
        disk.fail(DiskFault(.syncDirectory, of: "/lib", kind: .inputOutput))
        #expect(throws: DiskError.self, "a power failure could lose the whole directory") { try directory.prepare() }
    }

    @Test("only the same member can resume an interrupted first start")
    func interruptedFirstStart() throws {
        try createEmptyLog(of: 1)
        #expect(throws: StorageError.self, "member 2 would restart as member 1") { _ = try directory.open(2) }
        _ = try directory.open(1)
    }

    @Test("a member that has data but lost its WAL only starts over if it's forced to", arguments: [false, true])
    func lostLog(hasEmptyLog: Bool) throws {
        try directory.prepare()
        #expect(directory.missingWALHint.isEmpty, "without a database, nothing suggests a lost WAL")
        let database = try directory.openUnusedDatabase()
        var backend = try database.backend()
        backend.setApplied(5, term: 2)
        try database.commit(&backend)
        if hasEmptyLog { try createEmptyLog(of: 1) }

        let first = FirstEntries(of: 1, in: 1, [], HardState())
        #expect(throws: StorageError.self, "it could vote twice in a term") {
            _ = try directory.open(database, beginningWith: first)
        }
        _ = try directory.open(database, beginningWith: first, acceptsAnyDatabase: true)
    }

    @Test("if two servers create the database at once, only one can open it", arguments: [1, 2, Int.max])
    func concurrentDatabaseCreation(rivalFinishesAfterOpens: Int) throws {
        // The rival has locked the empty file, and is about to replace it with a new database.
        let empty = try disk.open("/db", .creatingNew)
        _ = try empty.tryLock(.exclusive)
        var rival: DatabaseFile<SimulatedDisk>?
        var opens = 0
        let shared = SharedDisk(inner: disk) {
            opens += 1
            guard opens == rivalFinishesAfterOpens else { return }
            try empty.unlock(.exclusive)
            rival = try DatabaseFile.open("/db", on: disk, reserving: 1 << 20).get()
        }
        #expect(throws: DatabaseInUse.self, "both servers think they own the data directory") {
            _ = try DatabaseFile.open("/db", on: shared, reserving: 1 << 20).get()
        }
        withExtendedLifetime(rival) {}
    }
}

/// A disk that lets another process run each time a file has been opened.
private struct SharedDisk: Disk {
    let inner: SimulatedDisk
    let afterOpen: () throws -> Void

    func open(_ path: String, _ how: OpenMode) throws(DiskError) -> SimulatedFile {
        let file = try inner.open(path, how)
        do { try afterOpen() } catch { Issue.record(error) }
        return file
    }
    func createDirectory(_ path: String, permissions: FilePermissions) throws(DiskError) {
        try inner.createDirectory(path, permissions: permissions)
    }
    func list(_ path: String) throws(DiskError) -> [String] { try inner.list(path) }
    func status(of path: String) throws(DiskError) -> FileStatus? { try inner.status(of: path) }
    func rename(_ old: String, to new: String) throws(DiskError) { try inner.rename(old, to: new) }
    func remove(_ path: String) throws(DiskError) { try inner.remove(path) }
    func removeDirectory(_ path: String) throws(DiskError) { try inner.removeDirectory(path) }
    func syncDirectory(_ path: String) throws(DiskError) { try inner.syncDirectory(path) }
}
