// LastCopyCheck.swift: detecting that one member has data that all the others have lost.
//
// If two of three members restart with empty data directories, they form a majority. They elect a leader, agree with
// each other, and reject the third member as corrupt or as part of another cluster:
//
//     m1   revision 5000     "data inconsistency", "cluster ID mismatch"       the only copy
//     m2   revision 1        healthy
//     m3   revision 1        healthy
//
// The usual fix is to replace the member that disagrees, but here that would destroy the data. So this check runs
// before any that trust the majority. Its finding names every member, which keeps later checks from singling one out
// and makes Remedy.swift veto a replacement.
//
// READ NEXT  ClusterStart.swift

import Drawing
import Evidence
import KnownMessages

/// How up to date one member's data is, according to its data directory or a status.
private struct ReplicaPosition {
    let member: String
    let cluster: String?
    let revision: Int
    /// The last index in its write-ahead log, or the commit index from its status. `Int.max` if the status has none.
    let index: Int
    /// The term from its status. Nil for a data directory.
    let term: Int?
    let event: LoggedEvent

    /// A new database starts at revision 1.
    var isEmpty: Bool { revision <= 1 }
    var isFromDataDirectory: Bool { term == nil }
}

/// The member that appears to have the only copy of the data, and why we think so.
private struct LastCopy {
    let holder: String
    let otherMembers: [String]
    let explanation: String
    let citations: [[LoggedEvent]]
    var missingEvidence: [String] = []
}

extension Diagnosis {
    /// It takes two other members to outvote the one with the data.
    private static let minOtherMembers = 2
    /// A Raft log starts out with one entry per member, so we assume that a longer one than this has had a leader.
    static let maxBootstrapEntries = 10

    /// Looks for a last copy in three ways, leaving the least reliable for last.
    func findLastCopy() {
        guard let lastCopy = lastCopyByRevision() ?? lastCopyByStartup() ?? lastCopyByTerm() else { return }
        let holder = lastCopy.holder
        let otherNames = lastCopy.otherMembers.asEnglishList
        let directory = evidence.dataDirectory(of: holder)?.shellQuoted ?? "DATA-DIR"
        report(
            Finding(
                "Only \(holder) has data that \(otherNames) lack",
                about: lastCopy.otherMembers + [holder],
                explanation: lastCopy.explanation
                    + " They may be a majority and agree with each other, but that does not make them right.",
                citations: lastCopy.citations + [hashMismatches, evidence[.clusterIDMismatch]],
                basis: .inferred("No source shows whether this data is still wanted."),
                missingEvidence: lastCopy.missingEvidence,
                steps: [
                    .text(
                        "Keep \(holder) and its data directory, which may be the only copy. Stop the clients and all "
                            + "members, then back it up:"),
                    .command("cp -a \(directory) \(directory).backup"),
                    .text(
                        "Look for the old data directories on \(otherNames), in case a volume isn't mounted. If "
                            + "they're gone, you'll have to rebuild the cluster from \(holder)'s data, as you would "
                            + "after losing quorum."),
                ],
                entry: KnownMessages["different-data"]))
    }

    // MARK: - Comparing revisions

    /// Finds a member whose revision is higher than all the others', in a way that replication lag can't explain.
    private func lastCopyByRevision() -> LastCopy? {
        let positions = replicaPositions
        let others = Array(positions.dropFirst())
        guard let newest = positions.first, others.count >= Self.minOtherMembers else { return nil }
        let runnerUp = others[0]
        guard newest.revision > runnerUp.revision, !couldBeLagging(others, behind: newest) else { return nil }

        let comparison =
            runnerUp.isEmpty ? "are empty." : "are at \(runnerUp.revision) or lower, with a different history."
        return LastCopy(
            holder: newest.member,
            otherMembers: others.map(\.member).sorted(),
            explanation: "\(newest.member) is at revision \(newest.revision), and the others \(comparison)",
            citations: positions.map { [$0.event] })
    }

    private func couldBeLagging(_ others: [ReplicaPosition], behind newest: ReplicaPosition) -> Bool {
        // Empty members have lost their data, unless they're in the same term and have yet to apply the first writes.
        let wereWiped = others.allSatisfy { other in
            let isInSameTerm = !other.isFromDataDirectory && other.term == newest.term
            return other.isEmpty && other.index < newest.index && !isInSameTerm
        }
        let formedNewCluster = others.allSatisfy { $0.cluster != newest.cluster && $0.cluster == others[0].cluster }
        if wereWiped || formedNewCluster { return false }

        // A database only contains committed writes, and a leader has all of those. So a live leader shouldn't be
        // behind another member's data directory.
        let hasOtherLiveLeader = evidence.statuses.contains { $0.isLive && $0.isLeader && $0.member != newest.member }
        if newest.isFromDataDirectory, hasOtherLiveLeader { return false }

        // Otherwise we need proof that the histories differ, from our own comparison or from etcd's.
        guard divergedMember == newest.member else { return true }
        let proven = divergences.filter { $0.member == newest.member && $0.isConclusive }
        let differsFromSeveral = Set(proven.map(\.otherMember)).count > 1
        return !differsFromSeveral && hashMismatches.isEmpty
    }

    /// Each member's most advanced position, sorted by descending revision and then by name.
    private var replicaPositions: [ReplicaPosition] {
        var positions = intactDataDirectories.map { store in
            ReplicaPosition(
                member: store.member, cluster: store.cluster, revision: store.revision, index: store.lastEntry.index,
                term: nil, event: store.cite("the database is at revision \(store.revision)")[0])
        }
        for status in statusesToCompare {
            guard let revision = status.revision else { continue }
            positions.append(
                ReplicaPosition(
                    member: status.member, cluster: status.cluster, revision: revision, index: status.index ?? .max,
                    term: status.term, event: status.event))
        }

        let newestByMember = Dictionary(positions.map { ($0.member, $0) }) { first, second in
            first.revision < second.revision ? second : first
        }
        return newestByMember.values.sorted { left, right in
            left.revision == right.revision ? left.member < right.member : left.revision > right.revision
        }
    }

    // MARK: - Reading startup logs

    /// Finds a member that kept its data while all the others started empty and elected one of themselves.
    private func lastCopyByStartup() -> LastCopy? {
        var lastEmptyProcesses: [String: LoggedProcess] = [:]
        for process in evidence.processes where process.origin == .empty {
            lastEmptyProcesses[process.member] = process
        }

        for member in evidence.members {
            let others = Set(evidence.processes.map(\.member)).subtracting([member]).sorted()
            let emptyProcesses = others.compactMap { lastEmptyProcesses[$0] }
            guard others.count >= Self.minOtherMembers, emptyProcesses.count == others.count else { continue }
            guard electedLeaderAmongThemselves(emptyProcesses) else { continue }

            // If the member went on to a later cluster, it's the others that were left behind.
            guard let cluster = evidence.lastProcessByMember[member]?.cluster, cluster <= emptyProcesses[0].cluster
            else {
                continue
            }
            guard let proof = proofOfOlderData(on: member, than: emptyProcesses) else { continue }
            return LastCopy(
                holder: member,
                otherMembers: others,
                explanation: "\(others.asEnglishList) started without data and formed a new cluster, but \(member) "
                    + "kept its own.",
                citations: [[proof]] + emptyProcesses.map { $0[.identified] })
        }
        return nil
    }

    /// Whether these processes' first leader was one of them. Any other leader could have sent them the data.
    private func electedLeaderAmongThemselves(_ processes: [LoggedProcess]) -> Bool {
        let firstLeaders = processes.compactMap { $0[.leaderSeen].first }
        guard !firstLeaders.isEmpty else { return false }
        return firstLeaders.allSatisfy { leader in processes.contains { $0.id == leader.peer && $0.start < leader.time }
        }
    }

    /// Finds a log line showing that the member's data can't have come from the cluster that `emptyProcesses` formed.
    private func proofOfOlderData(on member: String, than emptyProcesses: [LoggedProcess]) -> LoggedEvent? {
        let processes = evidence.processes.filter { $0.member == member }
        let processesWithCurrentData = processes[(processes.lastIndex { $0.origin == .empty } ?? 0)...]
        let newClusterStart = emptyProcesses.map(\.start).min() ?? 0

        // Either the member had a leader before the new cluster existed...
        let leadersSeen = processesWithCurrentData.flatMap { $0[.leaderSeen] }
        if let earlierLeader = leadersSeen.last(where: { $0.time < newClusterStart }) { return earlierLeader }

        // ...or it started up with entries that the new cluster can't have sent, because it has a different cluster ID
        // or hadn't elected a leader yet.
        var proof: LoggedEvent?
        for process in processesWithCurrentData {
            let isOtherCluster = process.setting("cluster-id") != emptyProcesses[0].setting("cluster-id")
            for startup in process[.raftStarted] where (startup.number("index") ?? 0) > Self.maxBootstrapEntries {
                let leadersSince = evidence[.leaderSeen].between(newClusterStart, startup.time)
                let hadElection = leadersSince.contains { $0.number("term") != nil }
                if isOtherCluster || !hadElection { proof = startup }
            }
        }
        return proof
    }

    // MARK: - Comparing terms

    /// Finds a member whose peers, including a leader, are all in an earlier term and have less than half of its log.
    private func lastCopyByTerm() -> LastCopy? {
        let lastRound = evidence.statusRounds.last { $0[0].kind != .hash }
        guard let statuses = lastRound, statuses.count > Self.minOtherMembers else { return nil }
        guard let newest = statuses.max(by: { $0.term < $1.term }), let index = newest.index else { return nil }

        // The term alone isn't enough. A partitioned member can have a higher term too, but it won't have more entries.
        let others = statuses.filter { $0.id != newest.id }
        let areFarBehind = others.allSatisfy { other in
            guard other.cluster == newest.cluster, let otherIndex = other.index else { return false }
            return other.term < newest.term && otherIndex < index / 2
        }
        guard areFarBehind, let leader = others.first(where: \.isLeader) else { return nil }
        return LastCopy(
            holder: newest.member,
            otherMembers: others.map(\.member).sorted(),
            explanation: "\(newest.member) has \(index) entries in term \(newest.term), but \(leader.member) is the "
                + "leader with only \(leader.index ?? 0) in term \(leader.term), as if the others had restarted "
                + "without their data.",
            citations: ([newest] + others).map { [$0.event] },
            missingEvidence: ["evidence that the statuses are from the same cluster and time"])
    }
}
