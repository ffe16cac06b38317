// RecoverTests.swift: following `recover`'s advice after a random disaster must keep what the advice promises.
//
// We write a disaster's surviving directories to disk, ask for advice, and carry it out in the simulator. The expected
// keys come from what clients saw acknowledged. test_recover.py pastes the printed commands into a shell.
//
// READ NEXT  RandomDisaster.swift

import Backend
import Bytes
import Foundation
import Identifiers
import Membership
import OfflineData
import RaftMessages
import RandomGenerator
import Salvage
import Simulator
import TestSupport
import Testing

/// One set of surviving directories, and the checks of the advice for it.
private struct Trial {
    let disaster: RandomDisaster
    let label: String
    private let scratch: TemporaryDirectory
    /// The directories, by their paths on the real disk.
    private var copies: [String: DirectoryCopy] = [:]
    private var evidence: [SurvivingDirectory] = []

    init(_ disaster: RandomDisaster, seed: UInt64, number: Int) throws {
        self.disaster = disaster
        label = "ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1, trial \(number)"
        scratch = try TemporaryDirectory()
        var random = RandomGenerator(seed: 1000 * seed + UInt64(number))
        for (position, copy) in disaster.survivors(&random).enumerated() {
            try add(copy, at: scratch["\(position)-\(copy.machine)"])
        }
    }

    private mutating func add(_ original: DirectoryCopy, at path: String) throws {
        var copy = original
        for directory in ["wal", "snap"] {
            try FileManager.default.createDirectory(
                atPath: "\(path)/member/\(directory)", withIntermediateDirectories: true)
        }
        for (file, contents) in copy.files {
            try Data(contents.array).write(to: URL(filePath: path + file.dropFirst(SimulatedMember.dataPath.count)))
        }

        // If we're told to move the database away and ask again, do that.
        var examined = try ExaminedDirectory(path, maxLearners: 1)
        if let database = examined.rebuildableDatabase {
            try FileManager.default.moveItem(atPath: database, toPath: database + ".broken")
            copy.files[DirectoryCopy.databasePath] = nil
            examined = try ExaminedDirectory(path, maxLearners: 1)
        }
        copies[path] = copy
        evidence.append(examined.evidence)
    }

    /// The keys in a directory's database, which were certainly committed.
    private func storedKeys(in path: String) -> Set<String> {
        guard let database = try? SavedDatabase(path + "/member/snap/db") else { return [] }
        let writes = withExtendedLifetime(database) { try? database.backend().storedWrites() }
        return Set((writes ?? []).map(\.key))
    }

    /// Follows the advice, records any broken promise, and returns what kind of case this was.
    func run() throws -> String {
        let advice = RecoveryAdvice(evidence)
        if case .chooseHistory(let splits) = advice { return check(splits) }

        // A blank directory would be the same in any history.
        let used = evidence.filter { $0.member?.hasKnownLeader ?? true }.map { copies[$0.name]! }
        let numbers = Set(used.map(\.history))
        let latest = numbers.max() ?? 0
        let stored = Set(
            copies.filter { numbers.contains(latest) && $0.value.history == latest }.keys.flatMap(storedKeys))

        // Not every split leaves a sign. The advice then rests on a false assumption, but it must still not go back to
        // the earlier history.
        guard numbers.count <= 1 else {
            _ = try follow(advice, acknowledged: [], stored: stored)
            return "split that left no sign"
        }
        return try follow(advice, acknowledged: disaster.histories[latest].acknowledged, stored: stored)
    }

    /// `stored` has the keys that must be kept whatever the advice is.
    private func follow(_ advice: RecoveryAdvice, acknowledged: [SimulatedHistory.Write], stored: Set<String>) throws
        -> String
    {
        switch advice {
        case .restart(let members):
            // With an old copy, the promise doesn't hold. We still mustn't lose what a directory shows to be committed.
            let directories = members.map { copies[$0.directory]! }
            let hasOldCopy = directories.contains(where: \.isOld)
            let promised = stored.union(hasOldCopy ? [] : acknowledged.map(\.key))
            expect(try disaster.startHistory(from: directories), keeps: promised, "restart")
            return hasOldCopy ? "restart with an old copy" : "restart"
        case .force(let member, let keepsThrough):
            let promised = stored.union(acknowledged.filter { $0.index <= keepsThrough }.map(\.key))
            try checkForce(of: copies[member.directory]!, keeps: promised)
            return member.latestMembers.own == nil ? "force despite its own removal" : "force"
        case .salvage:
            try checkSalvage(keeps: stored)
            return "salvage"
        case .nothingToRecover, .chooseHistory:
            #expect(stored.isEmpty, "\(label): there were keys to recover")
            return "nothing to recover"
        }
    }

    private func expect(_ history: SimulatedHistory, keeps promised: Set<String>, _ step: String) {
        guard let keys = history.keysOnceAvailable() else {
            Issue.record("\(label): no leader after the \(step)")
            return
        }
        let lost = promised.subtracting(keys).sorted()
        #expect(lost.isEmpty, "\(label): the \(step) lost writes")
    }

    /// The forced member has to lead, grow and survive a restart.
    private func checkForce(of directory: DirectoryCopy, keeps promised: Set<String>) throws {
        let history = try disaster.startHistory(from: [directory], forces: true)
        expect(history, keeps: promised, "force")
        _ = try history.addMember(asLearner: false)
        history.cluster.run(for: 500)
        history.cluster.crash(directory.id)
        history.cluster.start(directory.id)
        expect(history, keeps: promised, "restart of the forced cluster")
    }

    /// A salvage only promises to report what it loses.
    private func checkSalvage(keeps stored: Set<String>) throws {
        let command = [builtProgram("etcdutl"), "salvage"] + evidence.map(\.name) + ["--data-dir", scratch["new"]]
        let result = try runCommand(command)
        let possibleDataLoss: Int32 = 6
        guard result.status != possibleDataLoss, !stored.isEmpty else { return }
        #expect(result.status == 0, "\(label): \(result.errors)")
        #expect(stored.subtracting(storedKeys(in: scratch["new"])).isEmpty, "\(label): the salvage lost writes")
    }

    /// Directories from one history must be ranked. The exception is a restored cluster's, if they have no entry in
    /// common, which can't be told from a split.
    private func check(_ splits: [HistorySplit]) -> String {
        var kind = "split"
        for split in splits where copies[split.one]!.history == copies[split.other]!.history {
            if case .restored = split.sign {
                kind = "split suspected within a restored cluster"
            } else {
                Issue.record("\(label): \(split) is within one history")
            }
        }
        return kind
    }
}

@Suite struct RecoverTests {
    private static func setting(_ name: String, or fallback: UInt64) -> UInt64 {
        ProcessInfo.processInfo.environment[name].flatMap { UInt64($0) } ?? fallback
    }

    @Test("the advice after a random disaster leads to a working cluster with every write that it promised")
    func adviceKeepsItsPromises() throws {
        let first = Self.setting("ETCD_TEST_FIRST_SEED", or: 1)
        let count = Self.setting("ETCD_TEST_SEEDS", or: isOptimized ? 200 : 8)
        var kinds: [String: Int] = [:]
        for seed in first..<first + count {
            let disaster = try RandomDisaster(seed: seed)
            for number in 1...6 { kinds[try Trial(disaster, seed: seed, number: number).run(), default: 0] += 1 }
        }
        for (kind, count) in kinds.sorted(by: { $0.key < $1.key }) { print("\(count) cases: \(kind)") }
    }
}
