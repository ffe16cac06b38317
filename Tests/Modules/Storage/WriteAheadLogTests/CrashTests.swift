// CrashTests.swift: simulates a crash at every write, fsync and rename of a random WAL workload.
//
// A member appends, syncs, starts new files, saves snapshots and purges on a simulated disk. At each crash point, the
// test computes four states in which a crash could leave the disk, and starts a new member in each of them. All
// acknowledged records must be there. The member may also find later records, but only the first ones, without gaps:
//
//     records    1 2 3 4 5 6 7 8 9              recovery may find   4 5 6 7
//     synced             4                      never               1 2 3, nor 5 without 4
//     crash                    7
//
// Then there is a second crash immediately after the recovery, and another one after the next entry was written.
// Neither may lose a record that the new member has read or synced.
//
// PLANTED BUGS. The last test adds bugs on purpose, and checks that the first test would detect them. The bugs are in
// the simulated disk, where they have the same effect as in the log.

import Bytes
import Disk
import Foundation
import Identifiers
import RaftMessages
import RandomGenerator
import Simulator
import TestSupport
import Testing
import WriteAheadLog

/// Which seeds to test. Tests/long.sh sets other values.
enum Settings {
    private static let environment = ProcessInfo.processInfo.environment
    static let first = UInt64(environment["ETCD_TEST_FIRST_SEED"] ?? "") ?? 1

    static func seeds(usually count: UInt64) -> Range<UInt64> {
        first..<(first + (environment["ETCD_TEST_SEEDS"].flatMap(UInt64.init) ?? count))
    }
}

/// The expected content of the log: all records that were written, and how many of them were acknowledged.
struct LogModel {
    /// The change made by one record.
    enum Record {
        case entry(Entry)
        case state(HardState)
        case snapshot(LogPosition)
    }

    var records: [Record] = []
    /// How many records must survive a crash.
    var acknowledged = 0
    /// Whether the log itself must survive a crash.
    var exists = false
    /// The last entry, the hard state and the newest snapshot after all records.
    var last = LogPosition()
    var state = HardState()
    var snapshot = LogPosition()
    /// The term of each entry in the Raft log, starting with index 1.
    var terms: [Term] = []

    mutating func add(_ entry: Entry) {
        terms.removeSubrange(Int(entry.index.rawValue - 1)...)
        terms.append(entry.term)
        last = LogPosition(term: entry.term, index: entry.index)
        records.append(.entry(entry))
    }

    mutating func add(_ new: HardState) {
        state = new
        records.append(.state(new))
    }

    mutating func add(snapshot position: LogPosition) {
        snapshot = position
        records.append(.snapshot(position))
    }

    /// The newest snapshot that must survive a crash.
    var acknowledgedSnapshot: LogPosition {
        var newest = LogPosition()
        for record in records.prefix(acknowledged) {
            if case .snapshot(let position) = record { newest = position }
        }
        return newest
    }

    /// Whether `contents` is the result of the first n records, for some n that includes all acknowledged ones.
    func hasPrefixMatching(_ contents: LogContents) -> Bool {
        var entries: [Entry] = []
        var state: HardState?
        var snapshots: Set<LogPosition> = [LogPosition()]

        // Replay the records one at a time, comparing each intermediate state with what was recovered.
        for count in 0...records.count {
            if count >= acknowledged, snapshots.contains(contents.start), state == contents.state,
                contents.entries.count == entries.count - Int(contents.start.index.rawValue),
                contents.entries.elementsEqual(entries.dropFirst(Int(contents.start.index.rawValue)))
            {
                return true
            }
            guard count < records.count else { break }
            switch records[count] {
            case .entry(let entry):
                entries.removeSubrange(Int(entry.index.rawValue - 1)...)
                entries.append(entry)
            case .state(let new): state = new
            case .snapshot(let position): snapshots.insert(position)
            }
        }
        return false
    }
}

/// A crash after which acknowledged data is missing or wrong.
struct DataLoss: Error, CustomStringConvertible {
    let description: String
}

/// A value that a closure can read while the test changes it.
final class Box<Value> {
    var value: Value
    init(_ value: Value) { self.value = value }
}

/// Random operations on a log. `model` always contains the expected state.
enum RandomLog {
    static let segmentBytes = 8192
    static let snapshots = "/member/snap"

    static func run<Store: Disk>(on disk: Store, random: inout RandomGenerator, steps: Int, model: Box<LogModel>) throws
    {
        try disk.createDirectory("/member", permissions: .privateDirectory)
        try disk.syncDirectory("/")
        try disk.createDirectory(snapshots, permissions: .privateDirectory)
        try disk.syncDirectory("/member")
        var log = try WriteAheadLog.create(
            LogFixture.directory, on: disk, metadata: LogFixture.metadata, segmentBytes: segmentBytes)
        model.value.exists = true
        for _ in 0..<steps { try step(&log, on: disk, &random, model) }
    }

    /// Appends (60%), fsyncs (30%), preallocates the next segment (4%) or saves a snapshot (6%).
    static func step<Store: Disk>(
        _ log: inout WriteAheadLog<Store>, on disk: Store, _ random: inout RandomGenerator, _ model: Box<LogModel>
    ) throws {
        switch random.roll(100) {
        case 0..<60: try log.append(batch(&random, &model.value))
        case 60..<90:
            let written = model.value.records.count
            try log.sync()
            model.value.acknowledged = written
        case 90..<94: log.prepareNextSegment()
        default: try snapshot(&log, on: disk, &random, model)
        }
    }

    /// Some entries, possibly from a new leader that replaces existing ones, and possibly a hard state.
    static func batch(_ random: inout RandomGenerator, _ model: inout LogModel) -> LogBatch {
        var batch = LogBatch()
        if random.happens(perMille: 150) {
            // A new term. Its leader may not have all of the uncommitted entries.
            var state = model.state
            state.term = max(model.state.term, model.last.term).next
            state.vote = MemberID(rawValue: UInt64(random.roll(1...3)))
            batch.add(state)
            model.add(state)
        }

        // Entries normally go at the end, but a new leader may overwrite anything after the commit index.
        var index = model.last.index.rawValue + 1
        if model.state.term > model.last.term, random.happens(perMille: 400) {
            index = UInt64(random.roll(Int(model.state.commit.rawValue) + 1...Int(model.last.index.rawValue) + 1))
        }
        for _ in 0..<random.roll(0...3) {
            let size = random.happens(perMille: 200) ? random.roll(1000...4000) : random.roll(0...200)

            // Some entries are all zeros, which look like sectors that were never written.
            let byte = random.happens(perMille: 100) ? 0 : UInt8(random.roll(256))
            let entry = Entry(
                term: max(model.state.term, 1), index: LogIndex(rawValue: index),
                data: ByteSlice([UInt8](repeating: byte, count: size)))
            batch.add(entry)
            model.add(entry)
            index += 1
        }
        if random.happens(perMille: 500) {
            var state = model.state
            state.term = max(state.term, 1)
            if model.last.index > state.commit {
                state.commit = LogIndex(
                    rawValue: UInt64(random.roll(Int(state.commit.rawValue)...Int(model.last.index.rawValue))))
            }
            batch.add(state)
            model.add(state)
        }
        return batch
    }

    /// Saves a snapshot in the four steps that SnapshotFiles.swift describes.
    static func snapshot<Store: Disk>(
        _ log: inout WriteAheadLog<Store>, on disk: Store, _ random: inout RandomGenerator, _ model: Box<LogModel>
    ) throws {
        let commit = model.value.state.commit
        guard commit > model.value.snapshot.index else { return }
        let position = LogPosition(term: model.value.terms[Int(commit.rawValue) - 1], index: commit)
        // The hard state that commits the snapshot's last entry must be durable first.
        var written = model.value.records.count
        try log.sync()
        model.value.acknowledged = written

        // Write the file before the WAL record that refers to it.
        var file = Snapshot()
        file.data = "{}"
        file.metadata.index = position.index
        file.metadata.term = position.term
        file.metadata.confState.voters = [1]
        try SnapshotFiles.write(file, in: snapshots, on: disk)
        var batch = LogBatch()
        var record = LogFixture.snapshot(position.index.rawValue, term: position.term.rawValue)
        record.confState = file.metadata.confState
        batch.add(record)
        model.value.add(snapshot: position)
        try log.append(batch)
        written = model.value.records.count
        try log.sync()
        model.value.acknowledged = written

        // Only now that the record is durable can older files be purged.
        log.release(upTo: position.index)
        if random.happens(perMille: 500) {
            _ = try Purge.segments(keeping: 2, in: LogFixture.directory, on: disk)
            _ = try Purge.snapshots(keeping: 2, in: snapshots, on: disk)
        }
    }

    /// Starts a member from what a crash left, as the server does, and checks the result. Returns nil if there is no
    /// log and none was acknowledged.
    static func recover<Store: Disk>(on disk: Store, model: LogModel) throws -> WriteAheadLog<Store>.Opened? {
        guard try disk.status(of: LogFixture.directory) != nil else {
            if model.exists { throw DataLoss(description: "the log does not exist") }
            return nil
        }
        let recorded = try LogReader.survey(LogFixture.directory, on: disk)
        let snapshot = try SnapshotFiles.newest(among: recorded, in: snapshots, on: disk)
        let start = snapshot.map { LogPosition(term: $0.metadata.term, index: $0.metadata.index) } ?? LogPosition()
        let promised = model.acknowledgedSnapshot
        guard start.index >= promised.index else {
            throw DataLoss(description: "it starts at \(start), but the snapshot at \(promised) was acknowledged")
        }
        var opened = try WriteAheadLog.open(LogFixture.directory, on: disk, from: start, segmentBytes: segmentBytes)
        try opened.log.prepareForAppending()
        let contents = opened.contents
        guard model.hasPrefixMatching(contents) else {
            throw DataLoss(
                description: """
                    \(contents.entries.count) entries after \(contents.start) up to \(contents.last) and the state \
                    \(String(describing: contents.state)) were read. This is not the result of the first n records for any n \
                    from \(model.acknowledged) to \(model.records.count).
                    """)
        }
        return opened
    }
}

/// Checks every state that a crash can leave.
struct CrashChecker<Store: Disk> {
    /// Wraps the disk that a crash left, to plant bugs.
    let wrap: (SimulatedDisk) -> Store
    /// A planted bug: the log does not sync what it reads when it is opened.
    var opensWithoutSync = false
    /// How many states were checked.
    var checked = 0

    /// Checks all variants of a crash at this moment. If `depth` is above 0, another crash may happen during recovery.
    mutating func check(_ disk: SimulatedDisk, _ random: inout RandomGenerator, _ model: LogModel, depth: Int = 1)
        throws
    {
        for crashMode in CrashMode.all {
            let crashedDisk = disk.afterCrash(crashMode, random: &random)
            do {
                if depth > 0, random.happens(perMille: 30) { try checkRecovery(on: crashedDisk, &random, model) }
                try restart(on: crashedDisk, &random, model)
            } catch {
                throw DataLoss(description: "after a crash with \(crashMode): \(error)")
            }
        }
    }

    /// Recovers the log, simulates another crash, and appends an entry.
    private mutating func restart(on crashedDisk: SimulatedDisk, _ random: inout RandomGenerator, _ model: LogModel)
        throws
    {
        checked += 1
        if opensWithoutSync { crashedDisk.settings.ignoresSyncsOf = [""] }
        guard let opened = try RandomLog.recover(on: wrap(crashedDisk), model: model) else { return }
        crashedDisk.settings.ignoresSyncsOf = []
        let contents = opened.contents
        // Everything that was read must survive the second crash.
        let again = try LogReader.read(
            LogFixture.directory, on: crashedDisk.afterCrash(.synced, random: &random), from: contents.start)
        guard haveSameRecords(again, contents) else {
            throw DataLoss(description: "a second crash lost records that were read after the first one")
        }
        // An entry that is appended and synced now must survive a crash, too.
        var log = opened.takeLog()
        let term = max(contents.state?.term ?? .zero, contents.last.term).next
        let size = random.roll(0...1500)
        let next = Entry(
            term: term, index: contents.last.index.next, data: ByteSlice([UInt8](repeating: 0xAA, count: size)))
        try log.append(LogFixture.batch([next]))
        try log.sync()
        let more = try LogReader.read(
            LogFixture.directory, on: crashedDisk.afterCrash(.synced, random: &random), from: contents.start)
        guard more.entries.count == contents.entries.count + 1, more.entries.last == next else {
            throw DataLoss(description: "a second crash lost the entry that was written after the recovery")
        }
    }

    /// Crashes during the recovery and recovers again.
    private mutating func checkRecovery(
        on crashedDisk: SimulatedDisk, _ random: inout RandomGenerator, _ model: LogModel
    )
        throws
    {
        let copy = crashedDisk.afterCrash(.everything, random: &random)
        copy.crashAt(point: random.roll(1...6))
        do {
            if let opened = try RandomLog.recover(on: wrap(copy), model: model) {
                _ = opened.takeLog().appended
                return
            }
        } catch LogError.disk(let error, _) where error.kind == .crashed {
            // This is the crash we scheduled. We check what it left below.
        } catch let error as DiskError where error.kind == .crashed {
            // The same crash, reported directly by the disk.
        }
        try check(copy, &random, model, depth: 0)
    }

    private func haveSameRecords(_ lhs: LogContents, _ rhs: LogContents) -> Bool {
        lhs.entries == rhs.entries && lhs.state == rhs.state && lhs.metadata == rhs.metadata
    }
}

@Suite("Crashes")
struct CrashTests {
    /// Runs one seed with a check at each possible crash. Returns the number of crash points by kind, and of checked
    /// states.
    private func run<Store: Disk>(
        seed: UInt64, steps: Int = 60, opensWithoutSync: Bool = false, wrap: @escaping (SimulatedDisk) -> Store
    ) throws -> (points: Counts<DiskOperation>, checked: Int) {
        var random = RandomGenerator(seed: seed)
        let disk = SimulatedDisk(random: random.fork("disk"))
        let checker = Box(CrashChecker(wrap: wrap, opensWithoutSync: opensWithoutSync))
        let crashRandom = Box(random.fork("crashes"))
        let model = Box(LogModel())
        let loss = Box<DataLoss?>(nil)
        disk.atCrashPoint = { [unowned disk] point in
            guard loss.value == nil else { return }
            do {
                try checker.value.check(disk, &crashRandom.value, model.value)
            } catch {
                loss.value = DataLoss(
                    description: "at \(point.kind.rawValue) \(point.path) (crash point \(point.number)) \(error)")
            }
        }
        try RandomLog.run(on: wrap(disk), random: &random, steps: steps, model: model)
        disk.atCrashPoint = nil
        if let loss = loss.value { throw loss }
        return (disk.crashPoints, checker.value.checked)
    }

    @Test("a crash at any write, sync or rename loses no acknowledged record")
    func crashKeepsAcknowledgedRecords() {
        var points = Counts<DiskOperation>()
        var checked = 0
        let seeds = Settings.seeds(usually: isOptimized ? 40 : 4)
        for seed in seeds {
            do {
                let (more, states) = try run(seed: seed) { $0 }
                points += more
                checked += states
            } catch {
                Issue.record("seed \(seed): \(error) (replay: ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1)")
                return
            }
        }
        print("log: \(seeds.count) runs, crash points: \(points); \(checked) recoveries checked")
        if seeds.count >= 40 {
            let changes: [DiskOperation] = [
                .write, .truncate, .preallocate, .sync, .create, .rename, .remove, .syncDirectory,
            ]
            for kind in changes { #expect(points[kind] > 0, "no crash at a \(kind.rawValue)") }
        }
    }

    /// Bugs that have an effect only after a crash.
    enum PlantedCrashBug: String, CaseIterable {
        case noSync, directoryNotSynced, checksumNotCarriedOverACut, wrongTruncationPoint, notSyncedWhenReopened

        func plant(in plan: FailingDisk.Plan) {
            switch self {
            case .noSync: plan.forgetsSyncs = true
            case .directoryNotSynced: plan.forgetsDirectories = true
            case .checksumNotCarriedOverACut: plan.forgetsChain = true
            case .wrongTruncationPoint: plan.cutsWrongBy = 8
            case .notSyncedWhenReopened: break
            }
        }
    }

    @Test("the crash test detects each planted bug", arguments: PlantedCrashBug.allCases)
    func plantedBugsAreDetected(bug: PlantedCrashBug) {
        for seed in Settings.seeds(usually: 40) {
            do {
                _ = try run(seed: seed, opensWithoutSync: bug == .notSyncedWhenReopened) { inner in
                    let disk = FailingDisk(inner)
                    bug.plant(in: disk.plan)
                    return disk
                }
            } catch {
                print("planted \(bug.rawValue): detected by seed \(seed): \("\(error)".prefix(200))")
                return
            }
        }
        Issue.record("\(bug.rawValue) was not detected")
    }
}
