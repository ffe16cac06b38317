// CrashRig.swift: a tree on a simulated disk that may lose its power at any moment.
//
// The test makes random changes to the tree. At the same time, the simulated disk executes the batches of earlier
// transactions step by step, as a second thread would:
//
//     tree   put put freeze(31) put delete put freeze(32) put ...        up to three batches wait
//     disk       grow  write  write  sync  write-meta  sync  acknowledge(31)  write ...
//                   ^      ^      ^     ^       ^        ^
//                   at each of these points, the test simulates a crash
//
// The disk then loses some of the writes that were not synced yet. The test opens the file in this state and checks
// that its structure is valid, and that it has the content of a committed transaction, not older than the last
// acknowledged one. Then it commits another transaction. If the power fails during that commit, the content must be
// the same as before.

import BoltFile
import Bytes
import Disk
import MemberStorage
import RandomGenerator
import Simulator
import Work

/// Bugs that the crash tests must detect.
enum PlantedBug: CaseIterable {
    /// There is no sync before the meta page is written (step 3 in PageBatch.swift).
    case noSyncBeforeMeta
    /// A transaction reuses pages that it has freed itself.
    case pageReusedTooEarly
    /// A batch is reported as durable before its meta page is synced.
    case acknowledgedTooEarly
    /// A reader continues to use a version after unpinning it.
    case readingWithoutPin
    /// A restart after a kill reads pages that were never synced, and does not sync them.
    case notSyncedWhenReopened
    /// The file is shortened although a crash may return to a state that needs the missing pages.
    case shortenedTooEarly
}

final class CrashRig {
    /// What happened during the run, to show that it covered all cases.
    struct Counts {
        var points: [DiskOperation: Int] = [:]
        var recoveries = 0
        var batches = 0
        /// Recoveries that found a transaction newer than the last acknowledged one.
        var rolledForward = 0
        var defragmentations = 0
        /// Batches that truncated the file.
        var shortened = 0
    }

    private let bug: PlantedBug?
    private var random: RandomGenerator
    private let disk: SimulatedDisk
    private let database: DatabaseFile<SimulatedDisk>
    private var tree: BoltFile
    private let buckets: [BucketHandle]
    private static let names = [ByteSlice(utf8: "key"), ByteSlice(utf8: "meta")]

    /// The current content, and the content of each committed transaction that may be found after a crash.
    private var content: [[[UInt8]: [UInt8]]] = [[:], [:]]
    private var frozen: [UInt64: [[[UInt8]: [UInt8]]]] = [:]
    /// The newest transaction that was reported durable. No crash may lose it.
    private var acknowledged: UInt64 = 0
    /// The batches that aren't durable yet, oldest first.
    private var waiting: [PageBatch] = []
    /// The steps that are left of the first waiting batch.
    private var steps = CommitStep.allCases[...]
    /// The defragmentation in progress, if any.
    private var defragmentation: Defragmentation?
    /// Whether the defragmentation is paused until all the waiting batches are durable.
    private var needsCommit = false
    /// The versions that readers hold, each with the content it must keep.
    private var pinned: [(version: FrozenVersion, content: [[[UInt8]: [UInt8]]])] = []
    /// An error from the crash point callback, which can't throw. `run` rethrows it.
    private var firstFailure: (any Error)?
    private(set) var counts = Counts()
    private let pageSize: Int

    init(seed: UInt64, bug: PlantedBug? = nil) throws {
        self.bug = bug
        random = RandomGenerator(seed: seed)
        pageSize = random.pick([1024, 2048, 4096])
        disk = SimulatedDisk(random: random.fork("disk"))
        database = try DatabaseFile.open("/db", on: disk, pageSize: pageSize, reserving: 2 << 20).get()
        tree = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
        var buckets: [BucketHandle] = []
        for name in Self.names { buckets.append(try tree.createBucket(name.view)) }
        self.buckets = buckets
        if bug == .pageReusedTooEarly { tree.plantEarlyReuse() }
        if bug == .shortenedTooEarly { tree.plantEarlyTruncation() }
        // The first commit creates the buckets. Crashes are simulated after it.
        if let batch = try tree.freeze() {
            try executeAtOnce(batch)
            acknowledged = batch.transaction
        }
        frozen[acknowledged] = content
    }

    private func executeAtOnce(_ batch: PageBatch) throws {
        waiting.append(batch)
        while !waiting.isEmpty { try executeStep() }
    }

    // MARK: Random changes

    /// Interleaves tree operations with disk steps, checking recovery at every crash point. Throws the first failure.
    func run(actions: Int) throws -> Counts {
        disk.atCrashPoint = { [unowned self] point in
            counts.points[point.kind, default: 0] += 1
            // Only the first problem is reported.
            guard firstFailure == nil else { return }
            do { try simulateCrashes() } catch { firstFailure = error }
        }
        for _ in 0..<actions {
            // With this bug, a reused page could still belong to a batch that is being written, so commit one at a
            // time.
            let commitsSerially = bug == .pageReusedTooEarly
            if waiting.isEmpty || !commitsSerially && random.happens(perMille: 500) {
                try performRandomAction()
            } else {
                try executeStep()
            }
            if let firstFailure { throw firstFailure }
        }
        if let batch = try tree.freeze() {
            frozen[batch.transaction] = content
            waiting.append(batch)
        }
        while !waiting.isEmpty { try executeStep() }
        if let firstFailure { throw firstFailure }
        try mustBeValid(tree.check(), "after the run")
        return counts
    }

    private func performRandomAction() throws {
        switch random.roll(100) {
        case 0..<12 where waiting.count < 3: try commit()
        case 12..<16: if pinned.count < 3 { pin() }
        case 16..<20: if !pinned.isEmpty { try unpin() }
        case 20..<60 where defragmentation != nil: try defragment()
        case 60..<64: try beginDefragmentation()
        default: for _ in 0...random.roll(12) { try change() }
        }
    }

    private func commit() throws {
        guard let batch = try tree.freeze() else { return }
        frozen[batch.transaction] = content
        if batch.fileLength.map({ $0 < database.mapping.count }) ?? false { counts.shortened += 1 }
        waiting.append(batch)
        counts.batches += 1
    }

    /// Deletes most keys, so that there is something to defragment.
    private func beginDefragmentation() throws {
        for key in content[0].keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) where random.roll(4) > 0 {
            let slice = ByteSlice(key)
            try must(try tree.delete(slice.view, in: buckets[0]), "\(slice) existed")
            content[0][key] = nil
        }
        if defragmentation == nil { defragmentation = Defragmentation() }
    }

    private func defragment() throws {
        if needsCommit, !waiting.isEmpty { return }
        needsCommit = false
        var slice = Budget(1000)
        if try tree.defragment(&defragmentation!, &slice) == .finished {
            defragmentation = nil
            counts.defragmentations += 1
        } else if defragmentation?.pause == .forCommit {
            needsCommit = true
            try commit()
        }
    }

    /// Puts or deletes a random key. As in etcd, the first bucket has many keys and the second only a few.
    private func change() throws {
        let bucket = random.roll(buckets.count)
        let key = ByteSlice(Array("key \(random.roll(bucket == 0 ? 150 : 8))".utf8))
        if random.happens(perMille: 350) {
            let existed = content[bucket].removeValue(forKey: key.array) != nil
            try must(try tree.delete(key.view, in: buckets[bucket]) == existed, "\(key) existed: \(existed)")
        } else {
            let length = random.happens(perMille: 30) ? random.roll(3 * pageSize) : random.roll(pageSize / 8)
            let value = ByteSlice([UInt8](repeating: UInt8(random.roll(256)), count: length))
            try tree.put(key.view, value.view, in: buckets[bucket])
            content[bucket][key.array] = value.array
        }
    }

    private func pin() {
        let version = tree.pin()
        if let content = frozen[version.meta.transaction] { pinned.append((version, content)) }
        if bug == .readingWithoutPin { tree.unpin(version) }
    }

    private func unpin() throws {
        let (version, content) = pinned.remove(at: random.roll(pinned.count))
        try compare(version, content, "a pinned version of transaction \(version.meta.transaction)")
        if bug != .readingWithoutPin { tree.unpin(version) }
    }

    /// Executes the next step of the oldest batch.
    private func executeStep() throws {
        let batch = waiting[0]
        let step = steps.removeFirst()
        if step != .syncPages || bug != .noSyncBeforeMeta { try database.execute(step, of: batch) }
        if step == .writeMeta, bug == .acknowledgedTooEarly { acknowledged = batch.transaction }
        guard steps.isEmpty else { return }
        tree.becameDurable(batch.transaction)
        acknowledged = batch.transaction
        frozen = frozen.filter { $0.key >= acknowledged }
        waiting.removeFirst()
        steps = CommitStep.allCases[...]
    }

    // MARK: Crashes

    /// Checks recovery from two random kinds of crash at this moment. They use copies of the disk, so the run goes on.
    private func simulateCrashes() throws {
        for crashMode in [random.pick(CrashMode.all), random.pick(CrashMode.all)] {
            let crashedDisk = disk.afterCrash(crashMode, random: &random)
            if bug == .notSyncedWhenReopened { crashedDisk.settings.ignoresSyncsOf = [""] }
            try recover(crashedDisk, "after \(crashMode), acknowledged \(acknowledged)")
            counts.recoveries += 1
        }
    }

    /// Opens the file that a crash left. It must hold a committed transaction no older than the last acknowledged one.
    private func recover(_ crashedDisk: SimulatedDisk, _ context: String) throws {
        let database = try DatabaseFile.open("/db", on: crashedDisk, reserving: 2 << 20).get()
        let file = database.file
        let mapping = database.mapping
        defer { withExtendedLifetime((file, mapping)) {} }
        let version = try FrozenVersion(mapping: mapping.reserved, fileLength: try file.size())
        let transaction = version.meta.transaction
        try must(transaction >= acknowledged, "\(context): transaction \(transaction) was found")
        guard let content = frozen[transaction] else {
            throw Finding(description: "\(context): transaction \(transaction) was never committed")
        }
        if transaction > acknowledged { counts.rolledForward += 1 }
        try compare(version, content, context)

        // The file can be opened for writing, and a new commit is valid.
        var tree = try BoltFile(mapping: mapping.reserved, fileLength: try file.size())
        let key = ByteSlice(utf8: "after the crash")
        guard let bucket = try tree.openBucket(Self.names[1].view) else {
            throw Finding(description: "\(context): a bucket is missing")
        }
        try tree.put(key.view, key.view, in: bucket)
        guard let batch = try tree.freeze() else { throw Finding(description: "\(context): nothing to commit") }
        try must(
            batch.transaction == transaction + 1, "\(context): transaction \(batch.transaction) after \(transaction)")
        try mustBeValid(tree.check(), "\(context), after one more commit")

        // The pages of that commit are written, and the power fails before its meta page is.
        for step in [CommitStep.resize, .writePages] { try database.execute(step, of: batch) }
        let twiceCrashedDisk = crashedDisk.afterCrash(random.pick(CrashMode.powerFailures), random: &random)
        let reopened = try DatabaseFile.open("/db", on: twiceCrashedDisk, reserving: 2 << 20).get()
        defer { withExtendedLifetime(reopened) {} }
        let second = try FrozenVersion(mapping: reopened.mapping.reserved, fileLength: reopened.mapping.count)
        try must(
            second.meta.transaction == transaction,
            "\(context), then a power failure: found transaction \(second.meta.transaction) instead of \(transaction)"
        )
        try compare(second, content, "\(context), then a power failure")
    }

    /// Throws unless `version` is a valid tree with exactly this content.
    private func compare(_ version: FrozenVersion, _ content: [[[UInt8]: [UInt8]]], _ context: String) throws {
        try mustBeValid(version.check(), context)
        for (name, expected) in zip(Self.names, content) {
            guard let bucket = try version.root.bucket(name.view) else {
                throw Finding(description: "\(context): bucket \(name) is missing")
            }
            var cursor = bucket.cursor()
            var keyCount = 0
            try cursor.first()
            while cursor.isValid {
                let value = expected[cursor.key.array]
                try must(value == cursor.value.array, "\(context): \(cursor.key.quoted) in \(name) has another value")
                keyCount += 1
                try cursor.next()
            }
            try must(keyCount == expected.count, "\(context): \(keyCount) of \(expected.count) keys in \(name)")
        }
    }
}
