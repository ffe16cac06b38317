// FailedFsyncTests.swift: a member that restarts after a failed fsync doesn't build on data that was never saved.
//
// The tests follow this story, and the seed decides which sectors the failed fsync saves:
//
//     fsync fails --> restart, on the same page cache --> write more --> power failure --> restart

import Backend
import Bytes
import Disk
import Identifiers
import MemberStorage
import Raft
import RaftMessages
import RandomGenerator
import Simulator
import Testing
import WriteAheadLog

@Suite("Restarting after a failed fsync")
struct FailedFsyncTests {
    private static let seeds: Range<UInt64> = 0..<30

    private func directory(on disk: SimulatedDisk) -> DataDirectory<SimulatedDisk> {
        DataDirectory("/data", on: disk, reserving: 1 << 20, segmentBytes: 1 << 18)
    }

    /// Starts a member, and appends and fsyncs 200 more entries. Returns the last one's index.
    @discardableResult
    private func startAndAppend(on disk: SimulatedDisk, failsFsync: Bool = false) throws -> LogIndex {
        var storage = try directory(on: disk).open()
        let last = storage.persistentState.entries.last?.index.rawValue ?? 0
        var log = try storage.beginWriting()
        var writes = LogWrites.entries(last + 1...last + 200, ticket: 1)
        writes.batch.add(HardState(term: 1, vote: 1, commit: .zero))
        try log.write(&writes)
        if failsFsync { disk.fail(DiskFault(.sync)) }
        _ = try log.sync()
        return LogIndex(rawValue: last + 200)
    }

    @Test("entries that are acknowledged after the restart survive the next power failure", arguments: seeds)
    func writeAheadLog(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        let disk = SimulatedDisk(random: random.fork("disk"))
        try startAndAppend(on: disk)
        #expect(throws: StorageError.self) { try startAndAppend(on: disk, failsFsync: true) }

        let restarted = disk.afterCrash(.killed, random: &random)
        let acknowledged = try startAndAppend(on: restarted)

        let rebooted = try directory(on: restarted.afterCrash(.synced, random: &random)).open()
        let last = rebooted.persistentState.entries.last?.index
        #expect(last == acknowledged)
    }

    @Test("a member doesn't go on with records that have left the cache since it read them")
    func vanishingRecords() throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        try startAndAppend(on: disk)
        var storage = try directory(on: disk).open()

        let name = try #require(try disk.list("/data/member/wal").first { $0.hasSuffix(".wal") })
        var zeros = ByteBuffer()
        zeros.append(zeros: 4096)
        try disk.open("/data/member/wal/" + name, .writing).write(zeros.view, at: 4096)
        #expect(throws: StorageError.self) { _ = try storage.beginWriting() }
    }

    /// Runs these steps of a commit that sets the database's applied index.
    private func commit(_ index: LogIndex, steps: some Sequence<CommitStep>, in database: DatabaseFile<SimulatedDisk>)
        throws
    {
        var backend = try database.backend()
        backend.setApplied(index, term: 1)
        let frozen = try backend.commit()
        let batch = try #require(frozen)
        for step in steps { try database.execute(step, of: batch) }

        // The batch borrows its pages from the backend.
        _ = consume backend
    }

    /// Returns the disk of a member that has stopped because it couldn't fsync the meta page for applied index 2.
    private func diskAfterFailedCommit(_ random: inout RandomGenerator) throws -> SimulatedDisk {
        let disk = SimulatedDisk(random: random.fork("disk"))
        try startAndAppend(on: disk)
        let database = try directory(on: disk).openUnusedDatabase()
        try commit(1, steps: CommitStep.allCases, in: database)
        disk.fail(DiskFault(.sync, after: 1))
        #expect(throws: StorageError.self) { try commit(2, steps: CommitStep.allCases, in: database) }
        return disk.afterCrash(.killed, random: &random)
    }

    private func appliedIndex(on disk: SimulatedDisk) throws -> LogIndex {
        let database = try directory(on: disk).openUnusedDatabase()
        defer { withExtendedLifetime(database) {} }
        return try database.backend().applied.index
    }

    @Test("the database commit that a member starts from survives the next power failure", arguments: seeds)
    func databaseOfMember(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        let restarted = try diskAfterFailedCommit(&random)
        try startAndAppend(on: restarted)
        #expect(try appliedIndex(on: restarted.afterCrash(.synced, random: &random)) == 2)
    }

    @Test("a tool saves that commit before it reuses the previous one's pages", arguments: seeds)
    func databaseOfTool(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        let restarted = try diskAfterFailedCommit(&random)
        let database = try directory(on: restarted).openUnusedDatabase()
        var backend = try database.backend()
        backend.setApplied(3, term: 1)

        // Cut the power at every step of the tool's commit.
        var crashed: [SimulatedDisk] = []
        restarted.atCrashPoint = { [unowned restarted] _ in
            crashed.append(restarted.afterCrash(.everything, random: &random))
        }
        try database.commit(&backend)

        // The last two steps write and fsync the new meta page. Until then, none of the new pages may show.
        try #require(crashed.count > 2)
        for disk in crashed.dropLast(2) { #expect(try appliedIndex(on: disk) == 2) }
    }

    @Test("a member doesn't go on with a meta page that has left the cache since it read it")
    func vanishingMetaPage() throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        try startAndAppend(on: disk)
        var storage = try directory(on: disk).open()

        // The second page has a new database's latest commit.
        var zeros = ByteBuffer()
        zeros.append(zeros: 4096)
        try storage.database.file.write(zeros.view, at: 4096)
        #expect(throws: StorageError.self) { _ = try storage.beginWriting() }
    }
}
