// RestoreAndQuorumChecks.swift: restores, and a lost majority.
//
// The wrong step after one of these loses data for good, so each finding says which copy to trust.
//
// READ NEXT  WatchAndLeaseChecks.swift

import Catalogue
import Evidence

extension Diagnosis {
    // MARK: Restores

    /// A restore writes a new log, which has one applied entry of term 1 for each member and nothing else.
    func findRestore() {
        let typed = evidence[.output].mentioning("restored snapshot")
        let restored = evidence.runs.filter { run in
            run[.raftStarted].contains { $0["term"] == "1" && $0["applied"] != "0" && $0["applied"] == $0["index"] }
                || !typed.between(run.start - 60, run.start).isEmpty
        }
        guard let run = restored.last, !isBlamed(run.member) else { return }
        let snapshot = evidence.stores.last { $0.isSnapshot && $0.databaseCorruption == nil }
        let status = evidence[.output].mentioning("\"totalKey\"").last(before: run.start)
        let revision =
            run[.storeOpened].first?.number("current-rev") ?? snapshot?.revision
            ?? status?.message.number(after: "\"revision\":")
        let seen = highestRevision(before: run.start)
        // Without a revision from before, the log's index tells roughly how far the cluster was.
        let index = evidence[.voteRequested].between(0, run.start).compactMap { $0.number("index") }.max()
        let isBumped = !evidence[.command].mentioning("--bump-revision").isEmpty && run[.storeOpened].isEmpty
        guard !isBumped,
            let before = seen.map({ max($0.revision, $0.revision > revision ?? 0 ? 0 : index ?? 0) }) ?? index,
            before > revision ?? 0
        else { return }
        let isKnown = seen?.revision == before
        let gap = before - (revision ?? 0)
        report(
            Finding(
                "Restoring a snapshot rolled back the revision", about: restored.map(\.member),
                story: "At \(run.facts[0].timeOfDay), the cluster restarted from a snapshot"
                    + (revision.map { " taken at revision \($0)" } ?? "") + ". It had previously reached "
                    + (isKnown ? "revision \(before)" : "log index \(before)")
                    + ". The later writes are lost and their revision numbers are being reused, so clients that cache "
                    + "or watch are left with stale data.",
                innocent: "The snapshot and the members, which are healthy.",
                clues: [citation(seen?.fact), run[.raftStarted], run[.storeOpened]],
                .stated("The cluster was further ahead before the restore."),
                missing: isKnown ? [] : ["the last revision before the restore"],
                steps: [
                    .text(
                        "Restart all clients that cache or watch, such as API servers and controllers. Don't repeat the "
                            + "restore, or you'll lose everything written since. It should have been run with "
                            + "--mark-compacted and a --bump-revision of \(isKnown ? "at least" : "about") \(gap).")
                ]))
    }

    private func highestRevision(before time: Double) -> (revision: Int, fact: Fact)? {
        let logged = (evidence[.revisionSeen] + evidence[.storeOpened] + evidence[.compacted] + evidence[.output])
            .filter { $0.time < time }
        var seen = logged.compactMap { fact in
            let inReply = fact.kind == .output ? fact.message.number(after: "\"revision\":") : nil
            let inTrace = fact["detail"]?.number(after: "response_revision:")
            return (inReply ?? inTrace ?? fact.number("current-rev") ?? fact.number("compact-revision")).map {
                ($0, fact)
            }
        }
        for page in evidence.metrics where page["process_start_time_seconds"] < time - 1 {
            let name = "etcd_debugging_mvcc_current_revision"
            seen += page.cite(name).map { (Int(page[name]), $0[0]) }
        }
        return seen.max { $0.0 < $1.0 }
    }

    // MARK: Quorum

    /// The members whose logs end while they campaign again and again, or while they cannot reach their voters.
    private var stuck: [LeaderlessInterval] {
        leaderlessIntervals.filter { interval in
            guard interval.isOngoing, !isBlamed(interval.member) else { return false }
            let unreachable = Set(
                evidence[.peerFailed].of(interval.member).between(interval.start - 5, .infinity).map(\.peer))
            return interval.isProlonged || interval.rounds >= 2 || (interval.rounds == 1 && unreachable.count >= 2)
        }
    }

    func findLostQuorum() {
        let stuck = self.stuck
        let asked = evidence[.status].filter { $0["error"] == nil }
        let live = asked.allSatisfy(\.lacksLeader) ? asked : []
        guard let since = stuck.map(\.start).max() ?? live.first?.time else { return }
        let waiting = Set(stuck.map(\.member) + live.members).sorted()
        // If other members have a leader and still write their logs, these are merely cut off.
        let others = evidence.runs.filter { !waiting.contains($0.member) && $0[.stopping].isEmpty }
        let elected = evidence[.leaderSeen].last { !waiting.contains($0.member) }
        guard !others.contains(where: { $0.end > since + 3 }), elected.map({ $0.time < since - 3 }) ?? true else {
            return
        }
        let left = Set(waiting + evidence.stores.filter { !$0.isSnapshot }.map(\.member)).sorted()
        let gone = clusterOverview.members.filter { !left.contains($0) }
        // A member that has no peers wins each election.
        guard waiting.count == 1 || 2 * waiting.count <= gone.count + left.count else { return }
        // Members that were not seen may have a leader among themselves, and newer data.
        let isLost =
            clusterOverview.hasMemberList
            && 2 * clusterOverview.membersWithoutLogs.count <= clusterOverview.members.count
        let ends = lastLogPositions(of: left)
        let newest =
            isLost && clusterOverview.membersWithoutLogs.isEmpty && ends.count == left.count ? ends[0].member : nil
        let errors = gone.map { connectionFailures(toReach: $0).between(since - 5, .infinity) }
        let reasons = errors.compactMap { facts in
            facts.last { $0.entry?.rank == .hint }.flatMap { fact in fact.entry.map { title($0, fact) } }
        }
        report(
            Finding(
                isLost
                    ? "The cluster has lost quorum" + (newest.map { ", and \($0) has the newest data" } ?? "")
                    : "\(left.asEnglishList) cannot reach a quorum: the others are down or partitioned away",
                about: isLost ? gone + left : left,
                story: (since > 0 ? "Since \(Timestamp(seconds: since).timeOfDay), " : "In these lines, ")
                    + "\(waiting.asEnglishList) could not reach a majority of the members to elect a leader. All writes sent "
                    + "there fail." + reasons.map { " \($0)." }.joined(),
                innocent: "The surviving members. Their elections and timeouts are only symptoms.",
                clues: stuck.map(\.facts) + [live] + errors + ends.map { [$0.fact] },
                .inferred("No source shows any member with a leader since then."),
                // That these members have no majority is true whatever the others do.
                missing: (isLost
                    ? clusterOverview.missingEvidence
                        + (ends.count < left.count ? ["the end of each member's log"] : []) : [])
                    + (stuck.allSatisfy(\.isProlonged) ? [] : ["log lines showing that it persists"]),
                steps: [
                    .text(
                        "Check the other members and the network. If enough of them come back with their disks, nothing is "
                            + "lost. Add any other surviving disk to the sources, since it may have newer data.")
                ], remedy: .forceNewCluster(newest ?? ""), entry: Catalogue["no-majority"]))
    }

    /// Enough members run, but none wins. Call it last, because many causes lead to this.
    func findFailingElections() {
        let stuck = self.stuck
        guard stuck.count > 1, outcome != .cause else { return }
        report(
            Finding(
                "\(stuck.map(\.member).sorted().asEnglishList) are running but cannot elect a leader",
                story:
                    "They keep starting elections. Either their messages are lost or delayed, or they lack a quorum.",
                clues: stuck.map(\.facts), .inferred("No source shows them with a leader since then."),
                steps: steps(of: Catalogue["no-majority"])))
    }

    /// Where the log of each member ends, the newest first by Raft's rule: the higher term, then the higher index.
    func lastLogPositions(of members: [String]) -> [(member: String, position: (Int, Int), fact: Fact)] {
        members.compactMap { member -> (member: String, position: (Int, Int), fact: Fact)? in
            if let store = evidence.stores.last(where: { $0.member == member }) {
                let (term, index) = store.lastEntry
                return (
                    member, (term, index),
                    store.cite(
                        "the WAL ends at entry \(index) of term \(term), the database at revision \(store.revision)")[
                            0]
                )
            }
            guard let fact = evidence[.status].of(member).last ?? evidence[.voteRequested].of(member).last else {
                return nil
            }
            return (member, (fact.number("term") ?? 0, fact.number("index") ?? 0), fact)
        }
        .sorted { $0.position > $1.position }
    }
}
