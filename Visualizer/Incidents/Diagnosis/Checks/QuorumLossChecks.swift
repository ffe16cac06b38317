// QuorumLossChecks.swift: detecting that a cluster has lost quorum or can't elect a leader.
//
// Electing a leader takes a quorum: a majority of the members. If too many are down, the rest campaign forever. But a
// partitioned minority logs exactly the same thing while the majority carries on, so we only say that quorum is lost
// if we've seen enough of the cluster to rule that out.
//
// If the missing members are gone for good, the operator has to rebuild the cluster from one survivor. Picking the
// wrong one loses writes, so we also work out which has the newest data.
//
// READ NEXT  WatchAndLeaseChecks.swift

import Drawing
import Evidence
import KnownMessages

/// Where a member's Raft log ends, and the evidence for that.
struct LastLogPosition {
    let member: String
    let term: Int
    let index: Int
    let event: LoggedEvent
}

/// A group of members that's too small to elect a leader.
private struct LeaderlessMinority {
    /// When the last of them lost its leader, in seconds since 1970. Zero if the logs have no timestamps.
    let since: Double
    let members: [String]
    /// `members`, plus any others whose data directories we have.
    let survivors: [String]
    /// The rest of the cluster.
    let missingMembers: [String]
    let citations: [[LoggedEvent]]
    /// False if some member's log ends too soon to rule out a slow election.
    let isProlonged: Bool
}

extension Diagnosis {
    /// Connections fail before a member gives up on its leader, so we look this many seconds further back for them.
    private static let connectionLookback = 5.0
    /// Members don't all notice a failure at once. Events within this many seconds count as simultaneous.
    private static let detectionTolerance = 3.0

    /// Reports that the members we can see are too few to elect a leader.
    func findLostQuorum() {
        guard let minority = leaderlessMinority else { return }
        let positions = lastLogPositions(of: minority.survivors)

        // Start with the weaker claim, which holds whatever the other members are doing.
        var title = "\(minority.survivors.asEnglishList) cannot reach a quorum: the others are down or partitioned away"
        var missingEvidence: [String] = []
        var newestMember: String?

        // We only know that the whole cluster is down if the members without logs are too few to elect a leader.
        // Even then, any one of them could have the newest data.
        let unseenCount = clusterOverview.membersWithoutLogs.count
        let isQuorumLost = clusterOverview.hasMemberList && 2 * unseenCount <= clusterOverview.members.count
        if isQuorumLost {
            title = "The cluster has lost quorum"
            missingEvidence = clusterOverview.missingEvidence
            let candidate = mostUpToDate(of: minority.survivors, positions: positions)
            if candidate == nil { missingEvidence.append("the end of each member's log") }
            if let candidate, unseenCount == 0 {
                newestMember = candidate
                title += ", and \(candidate) has the newest data"
            }
        }
        if !minority.isProlonged { missingEvidence.append("log lines showing that it persists") }

        let failuresByMember = minority.missingMembers.map {
            connectionFailures(toReach: $0).between(minority.since - Self.connectionLookback, .infinity)
        }
        report(
            Finding(
                title,
                about: isQuorumLost ? minority.missingMembers + minority.survivors : minority.survivors,
                explanation: explanation(of: minority, failuresByMember: failuresByMember),
                notAtFault: "The surviving members. Their elections and timeouts are only symptoms.",
                citations: minority.citations + failuresByMember + positions.map { [$0.event] },
                basis: .inferred("No source shows any member with a leader since then."),
                missingEvidence: missingEvidence,
                steps: [Self.quorumAdvice],
                remedy: .forceNewCluster(newestMember ?? ""),
                entry: KnownMessages["no-majority"]))
    }

    private static let quorumAdvice = Advice.text(
        "Check the other members and the network. If enough of them come back with their disks, nothing is "
            + "lost. Add any other surviving disk to the sources, since it may have newer data.")

    /// The members that end up without a leader. Nil if they're a majority, or if the others seem to be working.
    private var leaderlessMinority: LeaderlessMinority? {
        // Live statuses only count if none of the members that responded has a leader.
        let intervals = stuckIntervals
        let responses = evidence[.status].filter { $0["error"] == nil }
        let statuses = responses.allSatisfy(\.lacksLeader) ? responses : []
        guard let since = intervals.map(\.start).max() ?? statuses.first?.time else { return nil }
        let members = Set(intervals.map(\.member) + statuses.members).sorted()

        // If another member kept logging, or saw an election from then on, these ones are merely partitioned.
        let otherProcesses = evidence.processes.filter { !members.contains($0.member) && $0[.stopping].isEmpty }
        if otherProcesses.contains(where: { $0.end > since + Self.detectionTolerance }) { return nil }
        let lastElection = evidence[.leaderSeen].last { !members.contains($0.member) }
        if let lastElection, lastElection.time >= since - Self.detectionTolerance { return nil }

        // A lone member must be a minority even if we know of no peers, because without any it would elect itself.
        let survivors = Set(members + evidence.stores.filter { !$0.isSnapshot }.map(\.member)).sorted()
        let missingMembers = clusterOverview.members.filter { !survivors.contains($0) }
        guard members.count == 1 || 2 * members.count <= missingMembers.count + survivors.count else { return nil }
        return LeaderlessMinority(
            since: since,
            members: members,
            survivors: survivors,
            missingMembers: missingMembers,
            citations: intervals.map(\.events) + [statuses],
            isProlonged: intervals.allSatisfy(\.isProlonged))
    }

    /// The leaderless intervals that last until a member's logs end, and don't look like a normal election in progress.
    private var stuckIntervals: [LeaderlessInterval] {
        leaderlessIntervals.filter { interval in
            guard interval.isOngoing, !isBlamed(interval.member) else { return false }
            if interval.isProlonged || interval.campaignCount > 1 { return true }

            // A single campaign is enough if the member has lost several peers, and so not just the old leader.
            let failures = evidence[.peerFailed].of(interval.member)
            let recentFailures = failures.between(interval.start - Self.connectionLookback, .infinity)
            return interval.campaignCount == 1 && Set(recentFailures.map(\.peer)).count > 1
        }
    }

    private func explanation(of minority: LeaderlessMinority, failuresByMember: [[LoggedEvent]]) -> String {
        let when = minority.since > 0 ? "Since \(Timestamp(seconds: minority.since).timeOfDay)" : "In these lines"
        var explanation =
            "\(when), \(minority.members.asEnglishList) could not reach a majority of the members to elect a leader. "
            + "All writes sent there fail."

        // The connection errors may hint at what happened to each missing member.
        for failures in failuresByMember {
            guard let hint = failures.last(where: { $0.entry?.rank == .hint }), let entry = hint.entry else { continue }
            explanation += " \(title(of: entry, for: hint))."
        }
        return explanation
    }

    /// Reports several members that keep campaigning without a winner. Many faults lead to this, so it's a fallback.
    func findFailingElections() {
        let intervals = stuckIntervals
        guard intervals.count > 1, outcome != .cause else { return }
        report(
            Finding(
                "\(intervals.map(\.member).sorted().asEnglishList) are running but cannot elect a leader",
                explanation:
                    "They keep starting elections. Either their messages are lost or delayed, or they lack a quorum.",
                citations: intervals.map(\.events),
                basis: .inferred("No source shows them with a leader since then."),
                steps: KnownMessages["no-majority"].advice))
    }

    /// The survivor with the most up-to-date Raft log, or nil if we can't tell.
    private func mostUpToDate(of survivors: [String], positions: [LastLogPosition]) -> String? {
        if positions.count == survivors.count { return positions.first?.member }

        // If there's only one survivor and it's responding, we have nothing to compare.
        let isLoneResponder = survivors.count == 1 && !evidence[.status].of(survivors[0]).isEmpty
        return isLoneResponder ? survivors[0] : nil
    }

    /// Where each member's Raft log ends, if known. The most up-to-date comes first, by Raft's rule: the higher term
    /// wins, and then the higher index (paper, 5.4.1).
    func lastLogPositions(of members: [String]) -> [LastLogPosition] {
        members.compactMap(lastLogPosition(of:)).sorted { ($0.term, $0.index) > ($1.term, $1.index) }
    }

    private func lastLogPosition(of member: String) -> LastLogPosition? {
        if let store = evidence.stores.last(where: { $0.member == member }) {
            let term = store.lastEntry.term
            let index = store.lastEntry.index
            let summary = "the WAL ends at entry \(index) of term \(term), the database at revision \(store.revision)"
            return LastLogPosition(member: member, term: term, index: index, event: store.cite(summary)[0])
        }

        // Without its files, use the position that it logged in its last election. Its status is no substitute: the
        // term there can rise with every failed election, and the commit index can lag behind acknowledged writes.
        guard let vote = evidence[.voteRequested].of(member).last else { return nil }
        let index = vote.number("index") ?? 0

        // A higher commit index does show that the log has grown since that election.
        if let commitIndex = evidence[.status].of(member).last?.number("index"), commitIndex > index { return nil }
        return LastLogPosition(member: member, term: vote.number("term") ?? 0, index: index, event: vote)
    }
}
