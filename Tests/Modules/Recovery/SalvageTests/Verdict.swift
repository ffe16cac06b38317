// Verdict.swift: salvages some files, and compares the new database and the findings with the truth.

import Backend
import BoltFile
import Bytes
import Disk
import EtcdAPI
import Identifiers
import MVCC
import MemberStorage
import Protobuf
import RandomGenerator
import Salvage
import Simulation

/// The new database of a salvage, and its findings.
struct Outcome {
    var findings: SalvageFindings
    var keys: [ByteSlice: KeyValue] = [:]
    var leases: Set<LeaseID> = []
    var roles: Set<ByteSlice> = []
    var raised = Revision.zero

    /// The views in `findings` are not valid afterwards.
    init(of members: [MemberFiles], backup: [UInt8]? = nil, until revision: Int64? = nil) throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        var owners: [ByteSlice] = []
        var count: Int = 0
        func makeDatabase() throws -> DatabaseFile<SimulatedDisk> {
            count += 1
            return try DatabaseFile.open("/db\(count)", on: disk, reserving: 8 << 20).get()
        }
        let sources = (members + (backup.map { [["backup": $0]] } ?? [])).enumerated().map { number, files in
            var source = SalvageSource("source \(number)")
            source.isVerified = number == members.count
            for (name, bytes) in files.sorted(by: { $0.key < $1.key }) {
                owners.append(ByteSlice(bytes))
                source.files.append((name, owners[owners.count - 1].view))
            }
            return source
        }
        defer { withExtendedLifetime(owners) {} }
        let salvaged = try Salvage(sources, .init(makeDatabase: makeDatabase)).run(
            until: revision.map(Revision.init(rawValue:)))
        let database = try makeDatabase()
        let raised = try salvaged.write(to: database, revisionBump: 1_000_000)
        findings = salvaged.findings
        self.raised = raised
        try read(database, raisedTo: raised)
    }

    private mutating func read(_ database: DatabaseFile<SimulatedDisk>, raisedTo revision: Revision) throws {
        let backend = try database.backend()
        let store = try Store(restoring: backend, seed: 0)
        precondition(store.revision == revision && store.compacted == revision && revision > 1_000_000)
        for bucket in [BackendBucket.key, .lease, .authRoles] {
            var cursor = try backend.tree(bucket).cursor()
            try cursor.first()
            while cursor.isValid {
                switch bucket {
                case .lease: leases.insert(try StoredLease(decoding: cursor.value).id)
                case .authRoles: roles.insert(ByteSlice(copying: cursor.key))
                default:
                    if case let keyValue = try KeyValue(decoding: cursor.value), !keyValue.key.isEmpty {
                        keys[keyValue.key] = keyValue
                    }
                }
                try cursor.next()
            }
        }
        withExtendedLifetime(database) {}
    }
}

enum Verdict: Comparable, Hashable {
    /// Everything is back, and the findings have no doubt.
    case whole
    /// Everything is back, although the findings have doubts.
    case rightButInDoubt
    /// The store is right for an earlier revision, and the findings say that later writes may be lost.
    case endReported
    /// Each difference is in the findings.
    case differencesReported
    /// The log has lost its end, and nothing shows that.
    case endWithoutTrace
    /// A page that looks right is wrong, where no checksum covers it.
    case damageWithoutTrace
    case wrong(String)
}

struct OutcomeChecker {
    let history: KnownHistory
    let outcome: Outcome
    var corruptions: [Corruption] = []

    private var findings: SalvageFindings { outcome.findings }
    private var mayHide: Bool { corruptions.contains(where: \.canHide) }

    /// The best verdict among the revisions that the findings allow.
    var verdict: Verdict {
        allowedRevisions.reversed().map(verdict(at:)).min()
            ?? .wrong("it claims revision \(findings.revision) of \(history.revision)")
    }

    /// The keys that are missing, should be missing, or have a wrong value, at the revision that fits best.
    var wrongKeys: Set<ByteSlice> {
        let differences = allowedRevisions.map { revision in
            let truth = history.states[Int(revision) - 1]
            return Set(truth.keys).union(outcome.keys.keys).filter { truth[$0]?.value != outcome.keys[$0]?.value }
        }
        return differences.min { $0.count < $1.count } ?? []
    }

    private var allowedRevisions: [Int64] {
        let claimed = findings.revision.rawValue
        let isShort = findings.logTail != .intact || corruptions.contains(where: \.isInLog)
        let candidates = (isShort ? 1 : history.settled)...history.revision
        return candidates.filter { $0 == claimed || findings.renumberedAfter != nil }
    }

    private func verdict(at revision: Int64) -> Verdict {
        let truth = history.states[Int(revision) - 1]
        let named = Dictionary(
            uniqueKeysWithValues: findings.keyWarnings.flatMap { doubt, keys in keys.map { ($0.name, doubt) } })
        var worst = findings.isLossless ? Verdict.whole : .rightButInDoubt
        if revision < history.settled, findings.logTail != .chosen {
            worst = findings.logTail == .intact ? .endWithoutTrace : .endReported
        }
        for key in Set(truth.keys).union(outcome.keys.keys) where truth[key] != outcome.keys[key] {
            worst = max(worst, verdict(on: key, truth[key], named[key]))
        }
        return revision < history.settled || findings.logTail != .intact ? worst : max(worst, verdictOnAccounts)
    }

    private func verdict(on key: ByteSlice, _ truth: KeyValue?, _ doubt: KeyWarning?) -> Verdict {
        let found = outcome.keys[key]
        let isUnverified = findings.unverified.contains { $0.name == key }
        if let found, !history.values.contains(found.value), doubt != .corrupt {
            let mayBeCorrupt = mayHide && (isUnverified || doubt != nil)
            return mayBeCorrupt ? .damageWithoutTrace : .wrong("the value of \(key) is invented")
        }
        if let found, let truth, found.value == truth.value, found.lease == truth.lease {
            if doubt != nil || findings.renumberedAfter != nil || !findings.losses.isEmpty { return .rightButInDoubt }
            return corruptions.contains(.databaseBit) ? .damageWithoutTrace : .wrong("\(key) has other numbers")
        }
        if let doubt, doubt != .recounted { return .differencesReported }
        if found == nil, let written = truth?.modRevision.rawValue {
            if findings.losses.contains(where: { written > $0.after && written <= $0.upTo ?? .max }) {
                return .differencesReported
            }
            // An older version of a leaf can lack rows, where a compaction has left no way to count them.
            if corruptions.contains(.stalePage), written <= history.compacted, !findings.unverified.isEmpty {
                return .damageWithoutTrace
            }
            // A flipped bit in its name makes it another key.
            let isRenamed = outcome.keys.values.contains {
                $0.modRevision == truth?.modRevision && $0.value == truth?.value
            }
            if corruptions.contains(.databaseBit), isRenamed { return .damageWithoutTrace }
        }
        if mayHide, isUnverified { return .damageWithoutTrace }
        let ours = found.map { "\($0.modRevision)" } ?? "none"
        let true_ = truth.map { "\($0.modRevision)" } ?? "none"
        return .wrong("\(key) is from revision \(ours) instead of \(true_)")
    }

    /// The clients do not learn the results of requests that a fault has interrupted, so only a single member counts.
    private var verdictOnAccounts: Verdict {
        guard history.members.count == 1 else { return .whole }
        let isRight =
            (outcome.leases == history.leases || findings.hasLostLeases)
            && (outcome.roles == history.roles || findings.hasLostUsers)
        if isRight { return .whole }
        return corruptions.contains(where: \.isInLog)
            ? .endWithoutTrace : mayHide ? .damageWithoutTrace : .wrong("leases or roles differ")
    }
}
