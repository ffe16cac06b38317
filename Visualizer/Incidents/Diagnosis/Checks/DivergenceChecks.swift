// DivergenceChecks.swift: finding members whose data differs even though they applied the same Raft log.
//
// Every member applies the same writes in the same order, so their databases should be identical. When corruption or a
// bug breaks that, etcd usually logs nothing. We compare the members in pairs, using whatever evidence we have:
//
//     databases     They must have the same change at each revision.
//     hashes        They must be equal if they cover the same revisions.
//     statuses      A log entry adds at most one revision, so revisions can't be further apart than log indexes.
//
// A difference doesn't say which side is wrong, so we only blame a member if the others agree with each other.
// LastCopyCheck.swift runs first, to catch the case where they only agree because they've all lost data.
//
// READ NEXT  LastCopyCheck.swift

import Evidence
import KnownMessages

/// A difference between two members' data.
struct DataDivergence {
    let member: String
    let otherMember: String
    let explanation: String
    let citations: [[LoggedEvent]]
    /// What we'd need to rule out that one of them is just lagging.
    var missingEvidence: [String] = []

    var isConclusive: Bool { missingEvidence.isEmpty }
}

extension Diagnosis {
    /// A busy member can apply a few entries between reading its revision and its index for a status. So a mismatch of
    /// fewer than this many revisions is inconclusive.
    private static let conclusiveRevisionGap = 10

    /// Reports diverged data, whether we detected it by comparing members or etcd's own corruption check did.
    func findDivergedData() {
        let divergences = self.divergences
        let mismatches = hashMismatches
        let outlier = divergedMember
        guard !divergences.isEmpty || !mismatches.isEmpty, !isReported(KnownMessages["different-data"]) else { return }

        // A hash mismatch is conclusive, so then we don't need any more evidence.
        let divergence = divergences.first { $0.member == outlier } ?? divergences.first
        let missingEvidence = mismatches.isEmpty ? (divergence?.missingEvidence ?? []) : []

        let suspect = outlier ?? mismatches.first.map { evidence.name(of: $0["from"] ?? $0.peer) }
        let suspectName = evidence.members.first { $0 == suspect } ?? "a member"
        let hashExplanation = "The key-value hash on \(suspectName) differs from another member's."
        report(
            Finding(
                outlier.map { "\($0) has different data than the other members" } ?? "The members have different data",
                about: outlier.map { [$0] } ?? [],
                explanation: divergence?.explanation ?? hashExplanation,
                notAtFault: outlier == nil ? "" : "The members that agree with each other.",
                citations: [mismatches] + (divergence?.citations ?? []),
                basis: missingEvidence.isEmpty
                    ? .stated("The copies were compared.")
                    : .inferred("A busy member can look the same."),
                missingEvidence: missingEvidence,
                steps: [.command("etcdctl endpoint hashkv --cluster -w json")],
                remedy: .replaceDiverged(outlier ?? ""),
                entry: KnownMessages["different-data"],
                topic: outlier == nil ? MessageTopic() : nil))
    }

    /// The conclusive differences between members, or else the inconclusive ones. Each pair appears in both orders.
    var divergences: [DataDivergence] {
        let stores = intactDataDirectories
        let amongStores = stores.flatMap { store in stores.compactMap { compareDatabases(store, $0) } }
        let all = amongStores + divergences(among: statusesToCompare)
        let conclusive = all.filter(\.isConclusive)
        return conclusive.isEmpty ? all : conclusive
    }

    /// The hash mismatches found by etcd's corruption check, or by our comparison of live members (LiveCluster.swift).
    var hashMismatches: [LoggedEvent] {
        (evidence[.hashMismatch] + fatalErrors.mentioning("data inconsistency")).sortedByTime
    }

    /// The only member that differs from several others. Nil if the evidence doesn't single one out.
    var divergedMember: String? {
        var suspects: [String] = []
        for (member, differences) in Dictionary(grouping: divergences, by: \.member) {
            if Set(differences.map(\.otherMember)).count > 1 { suspects.append(member) }
        }

        // Fall back on hash mismatches. A member is the outlier if it failed etcd's check at startup, or if we queried
        // it and found no majority for its hash. etcd's periodic check only says that it differs from the leader.
        if suspects.isEmpty { suspects = hashMismatches.filter { $0.kind == .fatal || $0["own"] != nil }.members }
        return suspects.count == 1 ? suspects[0] : nil
    }

    // MARK: - Comparing databases

    private func compareDatabases(_ store: StoredData, _ other: StoredData) -> DataDivergence? {
        guard store.cluster == other.cluster, store.member != other.member else { return nil }
        guard let change = store.firstDifference(from: other) else { return nil }
        var explanation =
            "The databases on \(store.member) and \(other.member) first differ at revision \(change.revision), in the "
            + "key \(change.key)."

        // If both write-ahead logs have the request behind that change, we can rule out a replication problem.
        var citations: [[LoggedEvent]] = []
        if let request = other.requestsByRevision(ofKey: change.key)[change.revision] {
            citations.append(other.cite("entry \(request.index) of term \(request.term) wrote it: \(request.summary)"))
            if store.requests.contains(where: { $0.index == request.index && $0.summary == request.summary }) {
                explanation +=
                    " Both WALs have entry \(request.index), which wrote it, so the fault is in the database."
            }
        }

        let hasChange = store.changes.contains { $0.revision == change.revision && $0.key == change.key }
        let problem = hasChange ? "has different contents" : "lacks this change"
        citations.append(store.cite("revision \(change.revision) \(problem)"))
        return DataDivergence(
            member: store.member, otherMember: other.member, explanation: explanation, citations: citations)
    }

    // MARK: - Comparing statuses

    /// The latest statuses, unless an earlier round proved a divergence that they neither confirm nor refute.
    var statusesToCompare: [MemberStatus] {
        let latest = evidence.statuses
        if latest.contains(where: \.isLive) { return latest }
        if divergences(among: latest).contains(where: \.isConclusive) { return latest }

        let earlierRound = evidence.statusRounds.last { round in
            divergences(among: round).contains { $0.isConclusive && mayPersist($0, statusKind: round[0].kind) }
        }
        return earlierRound ?? latest
    }

    /// Whether the two members' latest statuses of this kind still have different hashes or revisions.
    private func mayPersist(_ divergence: DataDivergence, statusKind: MemberStatus.Kind) -> Bool {
        let members = [divergence.member, divergence.otherMember]
        let statuses = evidence.statuses.filter { $0.kind == statusKind && members.contains($0.member) }
        guard let first = statuses.first else { return false }
        return statuses.contains { status in
            guard let hash = status.hash, let firstHash = first.hash else { return status.revision != first.revision }
            return hash.value != firstHash.value || hash.revisions != firstHash.revisions
        }
    }

    private func divergences(among statuses: [MemberStatus]) -> [DataDivergence] {
        statuses.flatMap { status in statuses.compactMap { compareStatuses(status, $0) } }
    }

    private func compareStatuses(_ status: MemberStatus, _ other: MemberStatus) -> DataDivergence? {
        // Statuses from different terms aren't comparable, because the cluster may have been restored in between.
        guard status.cluster == other.cluster, status.term == other.term, status.id != other.id else { return nil }
        guard let hash = status.hash, let otherHash = other.hash else { return compareRevisions(status, other) }
        guard hash.revisions == otherHash.revisions, hash.value != otherHash.value else { return nil }
        return DataDivergence(
            member: status.member,
            otherMember: other.member,
            explanation: "\(status.member) and \(other.member) have different hashes for the same revisions.",
            citations: [[status.event], [other.event]])
    }

    private func compareRevisions(_ status: MemberStatus, _ other: MemberStatus) -> DataDivergence? {
        guard let revision = status.revision, let index = status.appliedIndex ?? status.index else { return nil }
        guard let otherRevision = other.revision, let otherIndex = other.appliedIndex ?? other.index else { return nil }

        // A member that's N entries ahead must be 0 to N revisions ahead. Measure how far outside that range it is.
        let revisionLead = revision - otherRevision
        let entryLead = index - otherIndex
        let expectedLead = min(entryLead, 0)...max(entryLead, 0)
        let gap = max(revisionLead - expectedLead.upperBound, expectedLead.lowerBound - revisionLead)
        guard gap > 0 else { return nil }

        var missingEvidence: [String] = []
        if gap < Self.conclusiveRevisionGap {
            // We also ask live members for their hashes, so there's no need to guess.
            if status.isLive { return nil }
            missingEvidence = ["a second status", "the hashes"]
        }
        if status.appliedIndex == nil || other.appliedIndex == nil { missingEvidence.append("the applied index") }
        return DataDivergence(
            member: status.member,
            otherMember: other.member,
            explanation: "\(status.member) has revision \(revision) at entry \(index) of the Raft log, but "
                + "\(other.member) has revision \(otherRevision) at entry \(otherIndex). Applying the same entries "
                + "must produce the same revision.",
            citations: [[status.event], [other.event]],
            missingEvidence: missingEvidence)
    }
}

extension StoredData {
    /// The earliest change on which two databases disagree, among the revisions that both should have. Nil if none.
    func firstDifference(from other: StoredData) -> Change? {
        // One may be lagging or have compacted more history, so trim both to the range they have in common.
        let oldest = max(compactRevision, other.compactRevision)
        let newest = min(revision, other.revision)
        guard oldest <= newest else { return nil }
        let history = self.history(compactedAt: oldest, through: newest)
        let otherHistory = other.history(compactedAt: oldest, through: newest)

        for (change, otherChange) in zip(history, otherHistory) where change != otherChange {
            return change.revision <= otherChange.revision ? change : otherChange
        }

        // They match as far as the shorter one goes, so the difference is the first extra change, if any.
        return history.dropFirst(otherHistory.count).first ?? otherHistory.dropFirst(history.count).first
    }

    /// The changes up to revision `newest` that would survive a compaction at revision `oldest`.
    private func history(compactedAt oldest: Int, through newest: Int) -> [Change] {
        // Compaction keeps each key's last change, unless that's a deletion.
        var survivors: [String: Change] = [:]
        for change in changes where change.revision <= oldest {
            survivors[change.key] = change.value == nil ? nil : change
        }
        return changes.filter { change in
            change.revision <= oldest ? survivors[change.key] == change : change.revision <= newest
        }
    }
}
