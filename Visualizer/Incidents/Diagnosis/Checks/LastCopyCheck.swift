// LastCopyCheck.swift: one member has data that all others have lost.
//
// Two of three members that start with empty directories are a majority. They elect a leader, agree with each other, and
// reject the third one as corrupt or foreign:
//
//     m1   revision 5000     "data inconsistency", "cluster ID mismatch"       the only copy
//     m2   revision 1        healthy
//     m3   revision 1        healthy
//
// Replacing the odd member would now destroy the data. This rule therefore runs before all rules that trust a majority.
// It involves every member, so that they blame none, and Remedy.swift allows no replacement.
//
// READ NEXT  RestoreAndQuorumChecks.swift

import Catalogue
import Evidence

/// How far the data of one member reaches.
private struct ReplicaPosition {
    let member: String
    let cluster: String?
    let revision: Int
    /// The last entry of its log.
    let index: Int
    /// Nil for a data directory.
    let term: Int?
    let fact: Fact
}

extension Diagnosis {
    func findLastCopy() {
        let shown = keeperByRevision() ?? keeperByStart()
        guard let (keeper, others, story, clues) = shown ?? keeperByTerm() else { return }
        let directory = evidence.dataDirectory(of: keeper)?.shellQuoted ?? "DATA-DIR"
        report(
            Finding(
                "Only \(keeper) has data that \(others.asEnglishList) lack", about: others + [keeper],
                story: story + " They may be a majority and agree with each other, but that does not make them right.",
                clues: clues + [hashMismatches, evidence[.clusterIDMismatch]],
                .inferred("No source shows whether this data is still wanted."),
                missing: shown == nil ? ["evidence that the statuses are from the same cluster and time"] : [],
                steps: [
                    .text(
                        "Keep \(keeper) and its data directory, which may be the only copy. Stop the clients and all "
                            + "members, then back it up:"),
                    .command("cp -a \(directory) \(directory).backup"),
                    .text(
                        "Look for the old data directories on \(others.asEnglishList), in case a volume isn't mounted. If they're "
                            + "gone, you'll have to rebuild the cluster from \(keeper)'s data, as you would after losing "
                            + "quorum."),
                ], entry: Catalogue["different-data"]))
    }

    private typealias LastCopyHolder = (member: String, others: [String], story: String, clues: [[Fact]])

    /// One for each member, the highest revision first.
    private var holdings: [ReplicaPosition] {
        let stored = evidence.stores.filter { !$0.isSnapshot && $0.databaseCorruption == nil }.map { store in
            ReplicaPosition(
                member: store.member, cluster: store.cluster, revision: store.revision, index: store.lastEntry.index,
                term: nil, fact: store.cite("the database is at revision \(store.revision)")[0])
        }
        let told = statusesToCompare.compactMap { status in
            status.revision.map {
                ReplicaPosition(
                    member: status.member, cluster: status.cluster, revision: $0, index: status.index ?? .max,
                    term: status.term, fact: status.fact)
            }
        }
        let newest = Dictionary((stored + told).map { ($0.member, $0) }) { $0.revision < $1.revision ? $1 : $0 }
        return newest.values.sorted { ($1.revision, $0.member) < ($0.revision, $1.member) }
    }

    private func keeperByRevision() -> LastCopyHolder? {
        let all = holdings
        guard all.count >= 3, all[0].revision > all[1].revision else { return nil }
        let own = all[0]
        let others = all.dropFirst()
        // A follower in the same term has only not applied the first writes yet.
        let areEmpty = others.allSatisfy { $0.revision <= 1 && $0.index < own.index && ($0.term ?? -1) != own.term }
        let isForeign = others.allSatisfy { $0.cluster != own.cluster && $0.cluster == all[1].cluster }
        let differing = Set(differences.filter { $0.member == own.member && $0.missingEvidence.isEmpty }.map(\.other))
        // A leader has every committed entry, and a database contains no others.
        let leadsWithLess =
            own.term == nil && evidence.statuses.contains { $0.isLive && $0.isLeader && $0.member != own.member }
        guard
            areEmpty || isForeign || leadsWithLess
                || divergedMember == own.member && (differing.count > 1 || !hashMismatches.isEmpty)
        else {
            return nil
        }
        let story =
            "\(own.member) is at revision \(own.revision), and the others "
            + (all[1].revision <= 1 ? "are empty." : "are at \(all[1].revision) or lower, with a different history.")
        return (own.member, others.map(\.member).sorted(), story, all.map { [$0.fact] })
    }

    /// All others are in an earlier term, and one of them leads with less than half of the log. A member that was only
    /// cut off has a higher term too, but no more entries.
    private func keeperByTerm() -> LastCopyHolder? {
        guard let round = evidence.statusRounds.last(where: { $0[0].kind != .hash }), round.count >= 3,
            let own = round.max(by: { $0.term < $1.term }), let index = own.index
        else { return nil }
        let others = round.filter { $0.id != own.id }
        guard let leader = others.first(where: \.isLeader),
            others.allSatisfy({ $0.cluster == own.cluster && $0.term < own.term && $0.index ?? .max < index / 2 })
        else { return nil }
        let story =
            "\(own.member) has \(index) entries in term \(own.term), but \(leader.member) is the leader with only "
            + "\(leader.index ?? 0) in term \(leader.term), as if the others had restarted without their data."
        return (own.member, others.map(\.member).sorted(), story, ([own] + others).map { [$0.fact] })
    }

    /// The logs show that all other members started without data, and then elected one of themselves.
    private func keeperByStart() -> LastCopyHolder? {
        let fresh = Dictionary(evidence.runs.filter(\.hasStartedEmpty).map { ($0.member, $0) }) { $1 }
        for member in evidence.members {
            let others = Set(evidence.runs.map(\.member)).subtracting([member]).sorted()
            let starts = others.compactMap { fresh[$0] }
            let leaders = starts.compactMap { $0[.leaderSeen].first }
            guard starts.count >= 2, starts.count == others.count, !leaders.isEmpty,
                leaders.allSatisfy({ fact in starts.contains { $0.id == fact.peer && $0.start < fact.time } }),
                let proof = olderData(of: member, than: starts)
            else { continue }
            let story =
                "\(others.asEnglishList) started without data and formed a new cluster, but \(member) kept its own."
            return (member, others, story, [[proof]] + starts.map { $0[.identified] })
        }
        return nil
    }

    /// A line which shows that the member's present data cannot come from the cluster that these runs have formed.
    private func olderData(of member: String, than starts: [ProcessRun]) -> Fact? {
        let runs = evidence.runs.filter { $0.member == member }
        let kept = runs[(runs.lastIndex(where: \.hasStartedEmpty) ?? 0)...]
        let founded = starts.map(\.start).min() ?? 0
        let restarts = kept.flatMap { run in
            // The log of a member that has never had a leader contains only one entry for each member.
            run[.raftStarted].filter { restart in
                let terms = evidence[.leaderSeen].between(founded, restart.time).compactMap { $0.number("term") }
                let isForeign = run.setting("cluster-id") != starts[0].setting("cluster-id")
                return restart.number("index") ?? 0 > 10 && (isForeign || terms.isEmpty)
            }
        }
        return kept.flatMap { $0[.leaderSeen] }.last { $0.time < founded } ?? restarts.last
    }
}

extension ProcessRun {
    fileprivate var hasStartedEmpty: Bool {
        guard let identity = self[.identified].first else { return false }
        return setting("member-initialized").map { $0 == "false" } ?? identity.message.hasPrefix("starting")
    }
}
