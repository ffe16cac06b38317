// Verdict.swift: runs salvage and grades the result against what the cluster really stored.
//
// Salvage can't always recover everything, but it has to report what it lost. So we compare each key with the known
// history, and accept a difference only if the findings cover it or the injected corruption could be undetectable.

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
import Simulator

/// The contents of a salvaged database, and what salvage reported about it.
struct Outcome {
    /// How far salvage raises the revision of the new database.
    private static let revisionBump: Int64 = 1_000_000

    var findings: SalvageFindings
    var keys: [ByteSlice: KeyValue] = [:]
    var leases: Set<LeaseID> = []
    var roles: Set<ByteSlice> = []
    /// The new database's revision, including the revision bump.
    var bumpedRevision = Revision.zero

    /// Salvages the members' files and an optional backup, stopping at `revision` if given. The values in `findings`
    /// point into buffers that are freed on return, so don't read them.
    init(of members: [MemberFiles], backup: [UInt8]? = nil, until revision: Int64? = nil) throws {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        var owners: [ByteSlice] = []
        var databaseCount = 0
        func makeDatabase() throws -> DatabaseFile<SimulatedDisk> {
            databaseCount += 1
            return try DatabaseFile.open("/db\(databaseCount)", on: disk, reserving: 8 << 20).get()
        }

        // Each member is one source. The backup comes last, and is the only one marked as verified. Sources only borrow
        // their bytes, so `owners` keeps those alive.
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

        // Write the result to a fresh database and read it back, so we check what an operator would get.
        let salvaged = try Salvage(sources, .init(makeDatabase: makeDatabase)).run(
            until: revision.map(Revision.init(rawValue:)))
        let database = try makeDatabase()
        let bumpedRevision = try salvaged.write(to: database, revisionBump: Self.revisionBump)
        findings = salvaged.findings
        self.bumpedRevision = bumpedRevision
        try read(database, raisedTo: bumpedRevision)
    }

    /// Checks that the store opens at the bumped revision, and loads its keys, leases and roles.
    private mutating func read(_ database: DatabaseFile<SimulatedDisk>, raisedTo revision: Revision) throws {
        let backend = try database.backend()
        let store = try Store(restoring: backend, seed: 0)
        precondition(store.revision == revision && store.compacted == revision && revision.rawValue > Self.revisionBump)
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

/// How well a salvage went, ordered from best to worst. Only `wrong` is always a test failure.
enum Verdict: Comparable, Hashable {
    /// Everything was recovered, and the findings report no loss.
    case lossless
    /// Every value was recovered, but the findings have warnings.
    case correctWithWarnings
    /// The store is right for an earlier revision, and the findings say that later writes may be lost.
    case reportedTailLoss
    /// Each difference is in the findings.
    case differencesReported
    /// The WAL lost its last records in a way that salvage can't detect.
    case undetectableTailLoss
    /// A database page is corrupt but well-formed, and has no checksum that would reveal it.
    case undetectableCorruption
    /// A difference that salvage should have reported, with an explanation.
    case wrong(String)
}

/// Grades an `Outcome` against the history that its files came from.
struct OutcomeChecker {
    let history: KnownHistory
    let outcome: Outcome
    /// The injected corruptions, which determine the unreported differences that we tolerate.
    var corruptions: [Corruption] = []

    private var findings: SalvageFindings { outcome.findings }
    private var mayBeUndetectable: Bool { corruptions.contains(where: \.canBeUndetectable) }

    /// The best verdict among the revisions that the findings allow.
    var verdict: Verdict {
        allowedRevisions.reversed().map(verdict(at:)).min()
            ?? .wrong("it claims revision \(findings.revision) of \(history.revision)")
    }

    /// The keys that are missing, should be missing, or have a wrong value, at the revision that fits best.
    var wrongKeys: Set<ByteSlice> {
        let differences = allowedRevisions.map { revision in
            let expected = history.states[Int(revision) - 1]
            return Set(expected.keys).union(outcome.keys.keys).filter { expected[$0]?.value != outcome.keys[$0]?.value }
        }
        return differences.min { $0.count < $1.count } ?? []
    }

    /// The real revisions that the result may correspond to: the one it claims, or any candidate if it warns that
    /// revisions were renumbered. Unless the WAL may have lost its tail, it must reach `history.settled`.
    private var allowedRevisions: [Int64] {
        let claimed = findings.revision.rawValue
        let mayEndEarly = findings.logTail != .intact || corruptions.contains(where: \.isInLog)
        let candidates = (mayEndEarly ? 1 : history.settled)...history.revision
        return candidates.filter { $0 == claimed || findings.renumberedAfter != nil }
    }

    /// Compares the result with the real store at `revision`, and returns the worst verdict for any part of it.
    private func verdict(at revision: Int64) -> Verdict {
        let expected = history.states[Int(revision) - 1]
        let warningsByKey = Dictionary(
            uniqueKeysWithValues: findings.keyWarnings.flatMap { warning, keys in keys.map { ($0.name, warning) } })

        // Stopping early loses writes, unless that's what the operator asked for.
        var worst = findings.isLossless ? Verdict.lossless : .correctWithWarnings
        if revision < history.settled, findings.logTail != .chosen {
            worst = findings.logTail == .intact ? .undetectableTailLoss : .reportedTailLoss
        }
        for key in Set(expected.keys).union(outcome.keys.keys) where expected[key] != outcome.keys[key] {
            worst = max(worst, verdict(on: key, expected[key], warningsByKey[key]))
        }

        // We only know the final leases and roles, so we can't check them for a result that may end earlier.
        return revision < history.settled || findings.logTail != .intact ? worst : max(worst, verdictOnLeasesAndRoles)
    }

    /// Grades a key that differs from the real one, by looking for a warning or a corruption that explains why.
    private func verdict(on key: ByteSlice, _ expected: KeyValue?, _ warning: KeyWarning?) -> Verdict {
        let recovered = outcome.keys[key]
        let isUnverified = findings.unverified.contains { $0.name == key }

        // No client ever sent this value, and it isn't flagged as corrupt. That's only tolerable if the corruption
        // could be undetectable and the findings don't vouch for the key.
        if let recovered, !history.values.contains(recovered.value), warning != .corrupt {
            let mayBeCorrupt = mayBeUndetectable && (isUnverified || warning != nil)
            return mayBeCorrupt ? .undetectableCorruption : .wrong("the value of \(key) is invented")
        }

        // Only the revision or version numbers differ. A reported loss can shift them, and a bit flip can change them
        // unnoticed.
        if let recovered, let expected, recovered.value == expected.value, recovered.lease == expected.lease {
            if warning != nil || findings.renumberedAfter != nil || !findings.losses.isEmpty {
                return .correctWithWarnings
            }
            return corruptions.contains(.databaseBit) ? .undetectableCorruption : .wrong("\(key) has other numbers")
        }

        // From here on, the key's value, lease or existence is wrong. Any warning covers that except `recounted`, which
        // promises that the value is right.
        if let warning, warning != .recounted { return .differencesReported }

        // A missing key also counts as reported if its last write falls in a range of lost revisions.
        if recovered == nil, let written = expected?.modRevision.rawValue {
            if findings.losses.contains(where: { written > $0.after && written <= $0.upTo ?? .max }) {
                return .differencesReported
            }

            // A stale leaf page can lack rows. Compaction leaves gaps in the revisions too, so up to the compacted
            // revision salvage can't tell that any are missing.
            if corruptions.contains(.stalePage), written <= history.compacted, !findings.unverified.isEmpty {
                return .undetectableCorruption
            }

            // A bit flip in the key's name makes the same write show up under a different key.
            let isRenamed = outcome.keys.values.contains {
                $0.modRevision == expected?.modRevision && $0.value == expected?.value
            }
            if corruptions.contains(.databaseBit), isRenamed { return .undetectableCorruption }
        }

        // The last acceptable explanation is that the key came from a page without a checksum.
        if mayBeUndetectable, isUnverified { return .undetectableCorruption }
        let recoveredRevision = recovered.map { "\($0.modRevision)" } ?? "none"
        let expectedRevision = expected.map { "\($0.modRevision)" } ?? "none"
        return .wrong("\(key) is from revision \(recoveredRevision) instead of \(expectedRevision)")
    }

    /// Grades the leases and roles. We skip multi-member clusters, where a fault can interrupt a request and leave the
    /// client unsure whether it took effect.
    private var verdictOnLeasesAndRoles: Verdict {
        guard history.members.count == 1 else { return .lossless }
        let isCorrectOrReported =
            (outcome.leases == history.leases || findings.hasLostLeases)
            && (outcome.roles == history.roles || findings.hasLostUsers)
        if isCorrectOrReported { return .lossless }
        if corruptions.contains(where: \.isInLog) { return .undetectableTailLoss }
        return mayBeUndetectable ? .undetectableCorruption : .wrong("leases or roles differ")
    }
}
