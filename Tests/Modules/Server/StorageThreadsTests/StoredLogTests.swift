// StoredLogTests.swift: a member only starts from a WAL, snapshot files and a database that belong together.

import Backend
import Bytes
import Disk
import Identifiers
import MemberStorage
import Protobuf
import Raft
import RaftMessages
import RandomGenerator
import Simulator
import Testing
import WriteAheadLog

@Suite("Checking the WAL against the database")
struct StoredLogTests {
    /// Something that a member finds on its disk.
    private enum Stored {
        case entries(ClosedRange<UInt64>, term: Term, type: EntryType = .normal)
        case commit(LogIndex)
        case snapshot(LogIndex, term: Term, file: FileState)
        /// A leader's database that hasn't been installed yet.
        case receivedDatabase(LogIndex)
        /// Stray bytes after the last record, as a torn write leaves them.
        case tornWrite
    }

    private enum FileState { case intact, corrupt, missing }

    private enum Outcome: Equatable {
        case starts(afterSnapshot: LogIndex)
        case refuses(StorageFault?)
    }

    /// A follower that was far behind and received a snapshot, so its WAL skips from entry 2 to entry 9.
    private func caughtUp(_ file: FileState) -> [Stored] {
        [.entries(1...2, term: 2), .snapshot(8, term: 2, file: file), .entries(9...9, term: 2), .commit(9)]
    }

    @Test("a database that's older than the snapshot is only accepted if the leader's is waiting to replace it")
    func oldDatabase() throws {
        try expect(.refuses(.databaseOld), from: caughtUp(.intact), applied: 2)
        try expect(.starts(afterSnapshot: 8), from: caughtUp(.intact) + [.receivedDatabase(8)], applied: 2)
    }

    @Test("starting from a snapshot without a file is a last resort, and needs a database with the skipped entries")
    func withoutFile() throws {
        try expect(.starts(afterSnapshot: 8), from: caughtUp(.missing), applied: 8)
        try expect(.starts(afterSnapshot: 8), from: caughtUp(.corrupt), applied: 8)
        try expect(.refuses(.databaseOld), from: caughtUp(.missing), applied: 2)

        // A complete WAL is better, because it has the membership changes. It can even rebuild a lost database.
        let complete: [Stored] = [.entries(1...9, term: 2), .snapshot(8, term: 2, file: .missing), .commit(9)]
        try expect(.starts(afterSnapshot: 0), from: complete, applied: 8)
        try expect(.starts(afterSnapshot: 0), from: complete, applied: 0)
    }

    @Test("a read error doesn't make a member ignore its snapshot file, which has the member list")
    func readError() throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        try write(caughtUp(.intact), to: "/data/member/wal", on: disk)
        var applied = AppliedState()
        applied.index = 8
        disk.fail(DiskFault(.open, of: ".wal", after: 1))
        let directory = DataDirectory("/data", on: disk, reserving: 0)
        #expect(throws: StorageError.self) { _ = try directory.checkLog(against: applied) }
    }

    @Test("a WAL without a member ID is refused, because Raft uses ID 0 to mean nobody")
    func noOwner() throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        try write([.entries(1...2, term: 2), .commit(2)], to: "/data/member/wal", on: disk, member: .none)
        let directory = DataDirectory("/data", on: disk, reserving: 0)
        #expect(throws: StorageError.self) { _ = try directory.checkLog(against: AppliedState()) }
    }

    @Test("entries that a leader's snapshot discarded don't come back as committed when its file is lost")
    func discardedEntries() throws {
        // Entries 3 to 9 from term 2 were never committed. The snapshot replaced them, but they're still in the WAL.
        func deposed(_ file: FileState) -> [Stored] {
            [.entries(1...9, term: 2), .snapshot(8, term: 3, file: file), .entries(9...9, term: 3), .commit(9)]
        }
        try expect(.refuses(.databaseOld), from: deposed(.missing), applied: 2)
        try expect(.starts(afterSnapshot: 8), from: deposed(.corrupt), applied: 9, term: 3)
        try expect(.starts(afterSnapshot: 8), from: deposed(.missing), applied: 9, term: 3)
    }

    @Test("an overwritten entry doesn't come back as committed when the WAL loses the entry that replaced it")
    func overwrittenEntry() throws {
        let stale: [Stored] = [.entries(1...7, term: 2), .commit(6)]
        try expect(.starts(afterSnapshot: 0), from: stale + [.tornWrite], applied: 7, term: 2)
        try expect(.refuses(.logCorrupt), from: stale + [.tornWrite], applied: 7, term: 3)

        // If the last write is lost completely, the WAL seems to end cleanly.
        try expect(.refuses(.logCorrupt), from: stale, applied: 7, term: 3)

        // Only an intact WAL that has committed the entry outweighs the database's term.
        try expect(.starts(afterSnapshot: 0), from: stale + [.commit(7)], applied: 7, term: 3)
        try expect(.refuses(.logCorrupt), from: stale + [.commit(7), .tornWrite], applied: 7, term: 3)
    }

    @Test("a restored member doesn't start without its database, which has the only copy of the restored keys")
    func restoredKeys() throws {
        let restored: [Stored] = [
            .entries(1...3, term: 1, type: .confChange), .snapshot(3, term: 1, file: .missing), .commit(3),
        ]
        try expect(.refuses(.databaseOld), from: restored, applied: 0, term: 0)
        try expect(.starts(afterSnapshot: 0), from: restored, applied: 3, term: 1)
    }

    @Test("a --wal-dir from before a restore is refused, because replaying it would undo the restore")
    func oldLog() throws {
        let new: [Stored] = [.entries(1...3, term: 1)]
        let old: [Stored] = new + [.entries(4...5, term: 2)]
        try expect(.refuses(.logMissing), from: new, walDir: old, applied: 3, term: 1)

        // It's fine to copy the WAL to --wal-dir, either right after the restore or once the member has run.
        try expect(.starts(afterSnapshot: 0), from: new, walDir: new, applied: 3, term: 1)
        try expect(.starts(afterSnapshot: 0), from: old, walDir: old, applied: 3, term: 1)
        try expect(.starts(afterSnapshot: 0), from: old, walDir: old + [.entries(6...6, term: 2)], applied: 5)
    }

    /// Checks what a member does if its database has applied the given entry. `walDir` is a second WAL, which
    /// `--wal-dir` points to.
    private func expect(
        _ expected: Outcome, from stored: [Stored], walDir: [Stored]? = nil, applied index: LogIndex, term: Term = 2,
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        try write(stored, to: "/data/member/wal", on: disk)
        if let walDir { try write(walDir, to: "/wal", on: disk) }
        let directory = DataDirectory("/data", logDirectory: walDir == nil ? nil : "/wal", on: disk, reserving: 0)
        var applied = AppliedState()
        applied.index = index
        applied.term = term

        var outcome: Outcome?
        do throws(StorageError) {
            let log = try directory.checkLog(against: applied)
            if let log { outcome = .starts(afterSnapshot: log.persistentState.snapshot.index) }
        } catch { outcome = .refuses(error.fault) }
        #expect(outcome == expected, sourceLocation: sourceLocation)
    }

    /// Creates a WAL at `path` with the given records, along with their files in the snapshot directory.
    private func write(_ stored: [Stored], to path: String, on disk: SimulatedDisk, member: MemberID = 1) throws {
        let snap = "/data/member/snap"
        let garbage: ByteSlice = "garbage"
        try disk.createDirectories(snap)
        let owner = Metadata(nodeID: member, clusterID: 1)
        var log = try WriteAheadLog.create(path, on: disk, metadata: owner.encoded(), segmentBytes: 4096)
        for item in stored {
            var batch = LogBatch()
            switch item {
            case .entries(let range, let term, let type):
                for index in range {
                    var entry = Entry(term: term, index: LogIndex(rawValue: index))
                    entry.type = type
                    batch.add(entry)
                }
            case .commit(let index): batch.add(HardState(term: 3, vote: 1, commit: index))
            case .snapshot(let index, let term, let file):
                var snapshot = Snapshot()
                snapshot.metadata.index = index
                snapshot.metadata.term = term
                batch.add(snapshot)
                let name = SnapshotFiles.name(of: LogPosition(snapshot.metadata))
                if file == .intact { try SnapshotFiles.write(snapshot, in: snap, on: disk) }
                if file == .corrupt { try disk.replace(joinPath(snap, name), with: garbage.view) }
            case .receivedDatabase(let index):
                try disk.replace("\(snap)/\(paddedHex(index.rawValue)).snap.db", with: garbage.view)
            case .tornWrite:
                // The middle of the segment is well past the few records that these tests write.
                try disk.open(joinPath(path, log.position.segment.description), .writing).write(garbage.view, at: 2048)
            }
            try log.append(batch)
        }
    }
}
