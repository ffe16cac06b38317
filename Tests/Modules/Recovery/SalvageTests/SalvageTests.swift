// SalvageTests.swift: after random corruption, salvage must report every wrong or missing key. START HERE.
//
// Each seed is one history of a simulated cluster. From its files we make many directories, each with one to three
// random corruptions. Half of them have lost their oldest log files, as in any cluster that has run for a while.
//
// READ NEXT  KnownHistory.swift

import Bytes
import Foundation
import Identifiers
import RandomGenerator
import Salvage
import TestSupport
import Testing

/// The input for one salvage: the files of some of a history's members, corrupted as the seed dictates.
private struct Trial: CustomStringConvertible {
    /// Where the index starts in a WAL or snapshot file's name: after 16 hex digits and a dash.
    private static let indexOffset = 17

    var members: [MemberFiles] = []
    var backup: [UInt8]?
    /// The revision to stop at, or nil to recover as much as possible.
    var limit: Int64?
    var corruptions: [Corruption] = []
    /// Whether to delete the oldest WAL segments, as a long-running member would have.
    let isPurged: Bool

    init(of history: KnownHistory, seed: UInt64, isIntact: Bool = false) {
        var random = RandomGenerator(seed: seed)
        let first = random.roll(history.members.count)
        let chosen = (0..<random.roll(1...history.members.count)).map { ($0 + first) % history.members.count }
        isPurged = random.once(in: 2)
        members = chosen.map { history.members[$0] }
        for index in members.indices where isPurged {
            let logs = members[index].keys.filter { $0.hasSuffix(".wal") }.sorted()

            // A member only purges a segment once a snapshot covers its entries. Both kinds of file name have a
            // fixed-width hex index after the dash, so we can compare them as strings.
            let snapshot = members[index].keys.filter { $0.hasSuffix(".snap") }.max()?.dropFirst(Self.indexOffset) ?? ""
            for (name, next) in zip(logs, logs.dropFirst()).prefix(random.roll(1...2))
            where next.dropFirst(Self.indexOffset) < snapshot {
                members[index][name] = nil
            }
        }
        for _ in 0..<(isIntact ? 0 : random.roll(1...3)) {
            let corruption = random.pick(Corruption.allCases)
            let index = random.roll(members.count)
            corruption.apply(to: &members[index], old: history.oldDatabases[chosen[index]], &random)
            corruptions.append(corruption)
        }
        if random.once(in: 4) { backup = random.pick(history.oldDatabases[first]) }
        if random.once(in: 5) { limit = Int64(random.roll(1...Int(history.settled))) }
    }

    var description: String {
        "\(corruptions) in \(members.count) directories, purged: \(isPurged), backup: \(backup != nil), until: \(limit ?? 0)"
    }

    /// Which files are corrupt, for grouping the results.
    var cause: String {
        let hasDatabaseCorruption = corruptions.contains { !$0.isInLog && $0 != .snapshotFiles }
        guard corruptions.contains(where: \.isInLog) else {
            return isPurged ? "database, and the log is purged" : "database"
        }
        return hasDatabaseCorruption ? "log and database" : "log"
    }
}

extension SalvageFindings {
    /// A short label for the main reason why the findings aren't lossless.
    fileprivate var mainWarning: String {
        if !losses.isEmpty { return "a gap" }
        if logTail != .intact, logTail != .chosen { return "the end of the log" }
        return uncommitted != nil ? "a commit" : keyWarnings.keys.min().map { "\($0)" } ?? "leases, users or numbers"
    }
}

/// Measures how precise the warnings are across all trials. A key is "named" if there's evidence against it, and
/// "unchecked" if it has any other warning.
private final class KeyCounts: CustomStringConvertible {
    private var wrong = 0
    private var unchecked = 0
    private var named = 0
    private var namedAndWrong = 0

    func add(_ checker: OutcomeChecker) {
        let wrongKeys = checker.wrongKeys
        wrong += wrongKeys.count
        for (warning, keys) in checker.outcome.findings.keyWarnings {
            if warning.hasEvidence {
                named += keys.count
                namedAndWrong += keys.count { wrongKeys.contains($0.name) }
            } else {
                unchecked += keys.count
            }
        }
    }

    var description: String {
        "\(named) keys named, of which \(namedAndWrong) are wrong; \(unchecked) not checked; \(wrong) wrong in all"
    }
}

@Suite("Salvage after random corruption")
struct SalvageTests {
    private let keyCounts = KeyCounts()

    private static func setting(_ name: String, or defaultValue: UInt64) -> UInt64 {
        ProcessInfo.processInfo.environment[name].flatMap { UInt64($0) } ?? defaultValue
    }

    @Test("salvage reports every wrong or missing key", .needsOptimizer)
    func reportsEveryWrongOrMissingKey() throws {
        let first = Self.setting("ETCD_TEST_FIRST_SEED", or: 1)
        var counts: [String: Int] = [:]
        for seed in first..<first + min(Self.setting("ETCD_TEST_SEEDS", or: 6), 400) {
            let history = try KnownHistory(seed: seed, size: seed % 3 == 0 ? 3 : 1)

            // A trial's seed is 1000 times its history's seed plus its own number, which starts at 100 for the intact
            // ones. That one value is enough to reproduce a corrupt trial in the regression test below.
            for number in 0..<UInt64(4) {
                let trial = Trial(of: history, seed: 1000 * seed + 100 + number, isIntact: true)
                _ = try run(trial, of: history, named: "seed \(seed), intact: \(trial)")
            }
            for number in 0..<UInt64(50) {
                let trial = Trial(of: history, seed: 1000 * seed + number)
                let result = try run(trial, of: history, named: "seed \(seed), trial \(number): \(trial)")
                counts[result == "\(Verdict.lossless)" ? result : "\(result): \(trial.cause)", default: 0] += 1
            }
        }
        let total = counts.values.reduce(0, +)
        for (result, count) in counts.sorted(by: { $0.key < $1.key }) {
            print("salvage: \(count) of \(total) \(result)")
        }
        print("salvage: \(keyCounts)")
        #expect(counts["\(Verdict.lossless)", default: 0] > total / 5, "warning about everything is not enough")
    }

    /// Salvages and checks one trial. Returns a label for the campaign's statistics.
    private func run(_ trial: Trial, of history: KnownHistory, named name: String) throws -> String {
        let outcome: Outcome
        do {
            outcome = try Outcome(of: trial.members, backup: trial.backup, until: trial.limit)
        } catch SalvageError.nothingFound {
            #expect(trial.cause.hasPrefix("log and") || trial.isPurged, "\(name)")
            return "nothing left"
        } catch SalvageError.unreachable {
            return "revision refused"
        } catch {
            Issue.record("\(name): \(error)")
            return "error"
        }
        let checker = OutcomeChecker(history: history, outcome: outcome, corruptions: trial.corruptions)
        let verdict = checker.verdict
        keyCounts.add(checker)
        if case .wrong(let reason) = verdict { Issue.record("\(name): \(reason)") }

        // A single member with a complete, intact WAL must be recovered losslessly.
        if trial.cause == "database" || trial.corruptions.isEmpty, history.members.count == 1 {
            // The exception: a tombstone stores its revision only once, so a bit flip can make it look newer than the
            // WAL.
            let seemsLater = trial.corruptions.contains(.databaseBit) && outcome.findings.mainWarning == "stray"
            #expect(
                verdict == .lossless || (verdict == .correctWithWarnings && seemsLater),
                "\(name): \(outcome.findings.mainWarning)")
        }
        return verdict == .correctWithWarnings ? "\(verdict) (\(outcome.findings.mainWarning))" : "\(verdict)"
    }

    @Test(
        "trials that once failed in longer campaigns now pass",
        arguments: [
            // A key was deleted after the last anchor (LogAlignment.swift), where rows may be missing.
            13_000,
            // A row is copied in to fill a gap, and its key is only rewritten after the chosen revision.
            320_024,
            // A leaf sits where an old tree's root was, and must not be mistaken for the whole store.
            597_016,
            // A multi-page value is found on free pages, but one of its pages is zeroed.
            601_023,
            // An old root leads to a newer version of its last leaf.
            1_235_015,
            // Rewinding exposes a row that was copied in to fill a gap, for a key that was deleted and recreated.
            1_353_026,
            // A lease's earliest grant in the WAL is a duplicate, which failed.
            2_198_038,
            // The tree of an old root has gaps, and ends too early.
            3_012_018, 3_168_011,
            // A stale page holds a key whose deletion might have been denied by permissions.
            4_765_028,
            // A put repeats an earlier key-value pair: once inside a gap, and once where it looks like an anchor.
            5_185_041, 5_260_019,
            // A put with a lease failed, so revoking that lease didn't delete the key.
            5_190_009,
            // A lease's revocation is lost in a hole in the WAL.
            6_098_046,
        ] as [UInt64])
    func regressionSeedsPass(number: UInt64) throws {
        let seed = number / 1000
        let history = try KnownHistory(seed: seed, size: seed % 3 == 0 ? 3 : 1)
        let trial = Trial(of: history, seed: number)
        _ = try run(trial, of: history, named: "\(trial)")
    }

    @Test("the checker rejects an outcome whose key warnings have been removed")
    func checkerNoticesMissingWarnings() throws {
        let history = try KnownHistory(seed: 1, size: 1)
        let isNoticed = (0..<UInt64(50)).contains { number in
            let trial = Trial(of: history, seed: number)
            guard var outcome = try? Outcome(of: trial.members), !outcome.findings.keyWarnings.isEmpty else {
                return false
            }
            outcome.findings.keyWarnings = [:]
            if case .wrong = OutcomeChecker(history: history, outcome: outcome, corruptions: trial.corruptions).verdict
            {
                return true
            }
            return false
        }
        #expect(isNoticed)
    }
}
