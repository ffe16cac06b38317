// DataLoss.swift: members that disagree, restores, and a lost majority.
//
// The wrong step after one of these loses data for good, so each finding says which copy to trust.
//
// READ NEXT  ClientMistakes.swift

import Evidence

extension Diagnosis {
    // MARK: Different data

    /// The first change in which two copies differ, among the revisions that both must have.
    func firstDifference(_ one: StoredData, _ other: StoredData) -> StoredData.Change? {
        let (compacted, newest) = (max(one.compacted, other.compacted), min(one.revision, other.revision))
        // Up to a compaction, only the last change of each key is certain to be there.
        func comparable(_ store: StoredData) -> [StoredData.Change] {
            var last: [String: StoredData.Change] = [:]
            for change in store.changes where change.revision <= compacted {
                last[change.key] = change.value == nil ? nil : change
            }
            return store.changes.filter { $0.revision <= compacted ? last[$0.key] == $0 : $0.revision <= newest }
        }
        guard compacted <= newest else { return nil }
        let (left, right) = (comparable(one), comparable(other))
        if let (a, b) = zip(left, right).first(where: { $0 != $1 }) { return a.revision <= b.revision ? a : b }
        return left.dropFirst(right.count).first ?? right.dropFirst(left.count).first
    }

    func findDifferentData() {
        let stores = evidence.stores.filter { !$0.isSnapshot && $0.databaseDamage == nil }
        let pairs = stores.flatMap { one in
            stores.filter { $0.cluster == one.cluster && $0.member != one.member }
                .compactMap { other in firstDifference(one, other).map { (one: one, other: other, change: $0) } }
        }
        let refusals = failures.saying("data inconsistency")
        let facts = (evidence[.hashDiffers] + refusals).sortedByTime
        // A member that fails its check at a start, or has no majority for its hash, is the odd one. A periodic check
        // only says that the leader and another member differ.
        let odd = (refusals + facts.filter { $0["own"] != nil }).members
        let accused = odd.count == 1 ? odd[0] : facts.first.map { evidence.name(of: $0["from"] ?? $0.peer) }
        let blame = { (member: String) in (pairs.count { $0.one.member == member }, member == accused ? 1 : 0) }
        let pair = pairs.max { blame($0.one.member) < blame($1.one.member) }
        guard let found = pair?.one.member ?? accused else { return }
        let member = evidence.members.contains(found) ? found : "a member"
        var (story, clues) = ("The hash of the keys of \(member) differs from that of the others.", [facts])
        if let (one, other, change) = pair {
            story =
                "The databases of \(member) and \(other.member) first differ at revision \(change.revision), in the "
                + "key \(change.key)."
            let own = one.changes.first { $0.revision == change.revision && $0.key == change.key }
            if let request = requests(behind: change.key, in: other)[change.revision] {
                clues.append(other.cite("entry \(request.index) of term \(request.term) wrote it: \(request.summary)"))
                if one.requests.contains(where: { $0.index == request.index && $0.summary == request.summary }) {
                    story +=
                        " Both logs have entry \(request.index), which wrote it, so the database changed, not the log."
                }
            }
            clues.append(
                one.cite("revision \(change.revision) " + (own == nil ? "lacks this change" : "has other contents")))
        }
        let differing = { (name: String) in pairs.count { $0.one.member == name } }
        let isOutvoted = (differing(member) > 1 && differing(pair?.other.member ?? "") == 1) || odd == [member]
        report(
            Finding(
                isOutvoted ? "\(member) has different data than the other members" : "The members have different data",
                about: isOutvoted ? [member] : [], story: story,
                innocent: "The members that agree with each other.", clues: clues,
                isOutvoted ? .stated("The copies were compared.") : .inferred("Two copies differ."),
                missing: isOutvoted ? [] : ["a majority of equal copies, which shows the right one"],
                steps: ["$ etcdctl endpoint hashkv --cluster -w table"], remedy: .replaceDiverged(member)))
    }

    // MARK: Restores

    /// A restore writes a new log, which has one applied entry of term 1 for each member and nothing else.
    func findRestore() {
        let typed = evidence[.output].saying("restored snapshot")
        let restored = evidence.runs.filter { run in
            run[.raftStarted].contains { $0["term"] == "1" && $0["applied"] != "0" && $0["applied"] == $0["index"] }
                || !typed.between(run.start - 60, run.start).isEmpty
        }
        guard let run = restored.last, !isBlamed(run.member) else { return }
        let snapshot = evidence.stores.last { $0.isSnapshot && $0.databaseDamage == nil }
        let status = evidence[.output].saying("\"totalKey\"").last(before: run.start)
        let revision =
            run[.storeOpened].first?.number("current-rev") ?? snapshot?.revision
            ?? status?.message.number(after: "\"revision\":")
        let seen = highestRevision(before: run.start)
        // Without a revision from before, the log's index tells roughly how far the cluster was.
        let index = evidence[.votesAsked].between(0, run.start).compactMap { $0.number("index") }.max()
        let isBumped = !evidence[.command].saying("--bump-revision").isEmpty && run[.storeOpened].isEmpty
        guard !isBumped,
            let before = seen.map({ max($0.revision, $0.revision > revision ?? 0 ? 0 : index ?? 0) }) ?? index,
            before > revision ?? 0
        else { return }
        let isKnown = seen?.revision == before
        let gap = before - (revision ?? 0)
        report(
            Finding(
                "A restore from a snapshot took revisions back", about: restored.map(\.member),
                story: "At \(run.facts[0].clock), the cluster continued from a snapshot"
                    + (revision.map { " of revision \($0)" } ?? "") + ". Before, it had reached "
                    + (isKnown ? "revision \(before)" : "entry \(before) of its log")
                    + ". The later writes are lost, and their revisions now mean other changes, so clients that cache "
                    + "or watch keep stale data.",
                innocent: "The snapshot and the members, which are healthy.",
                clues: [only(seen?.fact), run[.raftStarted], run[.storeOpened]],
                .stated("The cluster was further before the restore."),
                missing: isKnown ? [] : ["the last revision before it"],
                steps: [
                    "Restart all clients that cache or watch, such as API servers and controllers. Do not repeat the "
                        + "restore, which would lose the writes since. It should have had --mark-compacted and a "
                        + "--bump-revision of \(isKnown ? "at least" : "about") \(gap)."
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

    func findLostQuorum() {
        // Five seconds are at least two failed elections. A new cluster may wait longer for its members.
        let stuck = spells.filter { $0.isOpen && $0.seconds >= ($0.hadLeader ? 5 : 30) && !isBlamed($0.member) }
        let asked = evidence[.status].filter { $0["error"] == nil }
        let live = asked.allSatisfy { $0.says(["no leader"]) } ? asked : []
        guard let since = stuck.map(\.start).max() ?? live.first?.time else { return }
        // In an excerpt, the errors of the connections say more.
        guard roster.isListed || !live.isEmpty || evidence[.peerFailed].isEmpty else { return }
        let waiting = stuck.map(\.member) + live.members
        // If other members have a leader and still write their logs, these are merely cut off.
        let others = evidence.runs.filter { !waiting.contains($0.member) && $0[.stopping].isEmpty }
        guard !others.contains(where: { $0.end > since + 3 }), elections.last?.fact.time ?? 0 < since - 3 else {
            return
        }
        let left = Set(waiting + evidence.stores.filter { !$0.isSnapshot }.map(\.member)).sorted()
        let gone = roster.members.filter { !left.contains($0) }
        guard 2 * Set(waiting).count <= gone.count + left.count else { return }
        // Members that were not seen may have a leader among themselves, and newer data.
        let isLost = roster.isListed && 2 * roster.unseen.count <= roster.members.count
        let ends = logEnds(of: left)
        let newest = isLost && roster.unseen.isEmpty && ends.count == left.count ? ends[0].member : nil
        report(
            Finding(
                isLost
                    ? "The quorum is lost" + (newest.map { ", and \($0) has the newest data" } ?? "")
                    : "\(left.listed) cannot reach a majority: the others are down, or it is cut off from them",
                about: gone + left,
                story: "Since \(Timestamp(seconds: since).clock), \(Set(waiting).sorted().listed) found no majority "
                    + "of the members, and therefore no leader. No write succeeds there.",
                innocent: "The members that are left. Their elections and timeouts only follow.",
                clues: stuck.map(\.facts) + [live] + gone.map { failures(toReach: $0).between(since - 5, .infinity) }
                    + ends.map { [$0.fact] },
                .inferred("No source shows a member with a leader since."),
                missing: roster.gaps + (isLost && ends.count < left.count ? ["the end of each member's log"] : []),
                steps: [
                    "Look at the other members and at the network to them. If enough of them come back with their "
                        + "disks, nothing is lost. Add any other disk that survived to the sources: it may be newer."
                ], remedy: .continueAlone(newest ?? "")))
    }

    /// Where the log of each member ends, the newest first by Raft's rule: the higher term, then the higher index.
    func logEnds(of members: [String]) -> [(member: String, position: (Int, Int), fact: Fact)] {
        members.compactMap { member -> (member: String, position: (Int, Int), fact: Fact)? in
            if let store = evidence.stores.last(where: { $0.member == member }) {
                let (term, index) = store.lastEntry
                return (
                    member, (term, index),
                    store.cite(
                        "the log ends with entry \(index) of term \(term), the database at revision \(store.revision)")[
                            0]
                )
            }
            guard let fact = evidence[.status].of(member).last ?? evidence[.votesAsked].of(member).last else {
                return nil
            }
            return (member, (fact.number("term") ?? 0, fact.number("index") ?? 0), fact)
        }
        .sorted { $0.position > $1.position }
    }
}
