// MembershipChecks.swift: members with the wrong identity, and changes of membership that were refused.
//
// The identity of a member is in its data directory: its own ID and the ID of its cluster. Flags matter only while the
// directory is empty. Most mistakes here come from losing, copying or keeping that directory.
//
// READ NEXT  AvailabilityChecks.swift

import Catalogue
import Evidence

extension Diagnosis {
    func findCopiedDirectory() {
        for run in evidence.runs where !run.id.isEmpty && run.setting("name") != nil && !isBlamed(run.member) {
            let member = run.member
            let owner = evidence.name(of: run.id)
            // A member that was only renamed has no other ID, and receives no messages for one.
            guard owner != member, owner != run.id, !run[.memberIDMismatch].isEmpty || evidence.id(of: member) != run.id
            else { continue }
            report(
                Finding(
                    "\(member) is running with a copy of the data directory from \(owner)", about: [member],
                    story: "\(member) started with the ID \(run.id), which belongs to \(owner). The ID is stored in "
                        + "the data directory, so this one was copied or cloned. Two processes now claim to be "
                        + "\(owner), and none answers as \(member).",
                    innocent: "\(owner) and the disks. A panic about a corrupted log only means that the copy is old.",
                    clues: [run[.identified], run[.memberIDMismatch], citation(run.exitError)],
                    .stated("The logs show one ID under two names."), remedy: .replace(member)))
        }
    }

    /// The replies of each cluster that has answered at an endpoint.
    var liveClusters: [[Fact]] {
        let replies = evidence.statuses.filter { $0.kind == .reply }
        let claims = evidence.statuses.filter(\.isLeader)
        let leaders = claims.filter { claim in claims.last { $0.id == claim.id }?.fact === claim.fact }
        // Cluster IDs can be missing or equal, but one cluster never has two leaders in the same term.
        let rivals = leaders.filter { leader in leaders.count { $0.term == leader.term } > 1 }.map { [$0.fact] }
        let clusters = Dictionary(grouping: replies) { $0.cluster ?? "" }.sorted { $0.key < $1.key }
        return clusters.count > 1 || rivals.isEmpty ? clusters.map { $0.value.map(\.fact) } : rivals
    }

    func findSeveralClusters() {
        if liveClusters.count > 1, !isReported(Catalogue["other-cluster"]), !isReported(Catalogue["different-data"]) {
            report(
                Finding(
                    "The endpoints belong to \(liveClusters.count) different clusters",
                    story:
                        "Each has its own ID or leader, so their data can't be compared. Either the list mixes "
                        + "unrelated clusters, or a member was started or restored as a separate cluster.",
                    clues: liveClusters, .stated("Each endpoint reported its cluster or its leader."),
                    steps: [.text("List each cluster's members separately:")]
                        + evidence.statuses.filter { status in liveClusters.contains { $0[0] === status.fact } }
                        .map {
                            .command(
                                "etcdctl --endpoints=\($0.endpoint.isEmpty ? "URL" : $0.endpoint.shellQuoted) member list"
                            )
                        },
                    entry: Catalogue["other-cluster"]))
        }
    }

    func findClusterIDMismatch() {
        // Both sides of a mismatch complain. The odd member is the only one that disagrees with several others.
        let facts = evidence[.clusterIDMismatch]
        // A sender's own ID can be another one than the cluster has for it, so only the replies are counted.
        let replies = facts.filter { !$0.peer.isEmpty && $0["remote-peer-server-name"] == nil }
        let pairs = Set(replies.map { [$0.member, peer(of: $0)].sorted() }).joined()
        var suspects = Set(pairs).filter { member in pairs.count { $0 == member } > 1 }
        // If no source connects its name with its ID, it appears under both.
        if suspects.count > 1 { suspects.formIntersection(facts.members) }
        guard suspects.count == 1, let odd = suspects.first, evidence.members.contains(odd),
            clusterOverview.healthy[odd] == nil,
            !isBlamed(odd)
        else { return }
        let starts = evidence.runs.filter { $0.member == odd }
        let tokens = starts.compactMap { $0.setting("initial-cluster-token") }.filter { !$0.isEmpty }
        let token = Set(tokens).count > 1 ? " Its token changed from \(tokens[0]) to \(tokens[tokens.count - 1])." : ""
        report(
            Finding(
                "Cluster ID mismatch: \(odd) belongs to another cluster", about: [odd],
                story: "\(odd) has a different cluster ID than the others, so they reject each other's messages. It "
                    + "was either bootstrapped with a different --initial-cluster or --initial-cluster-token, or "
                    + "restored on its own." + token,
                innocent: "The network and the other members. The elections on \(odd) are only a symptom.",
                clues: [starts.last?[.identified] ?? [], facts], .stated("The members compare their cluster IDs."),
                missing: clusterOverview.missingEvidence, remedy: .replace(odd), entry: Catalogue["other-cluster"]))
    }

    /// 3.5.1 to 3.5.19 did not save a promotion in the database, from which 3.6 reads the members.
    func findDemotedVoters() {
        let refused = fatalErrors.mentioning("too many learner")
        guard !refused.isEmpty || !evidence[.storedMember].mentioning("is-learner").isEmpty else { return }
        var voters: [String: Set<String>] = [:]
        var demoted: [Fact] = []
        for run in evidence.runs {
            if !run.version.hasPrefix("3.5"), !run.version.hasPrefix("3.4") {
                demoted += run[.storedMember].filter {
                    $0["recovered-remote-peer-is-learner"] == "true"
                        && voters[run.member, default: []].contains($0.peer)
                }
            }
            voters[run.member, default: []].formUnion(run[.configuration].flatMap { $0.ids("voters") })
        }
        guard !demoted.isEmpty || !refused.isEmpty else { return }
        report(Catalogue["demoted-voters"], demoted + refused, ending: refused.first?.member)
    }

    func findRejectedMemberAdd() {
        let told = evidence[.output].mentioning("unhealthy cluster", "not enough started members").filter {
            $0["command"]?.containsAny("member add") == true
        }
        guard let last = (evidence[.addRefused] + told).sortedByTime.last else { return }
        // A cluster also refuses during its first seconds. If a new member was added afterwards, all is well.
        let additions = evidence[.memberAdded].grouped { $0.peer }.map { $0.facts[0] }
        guard !additions.contains(where: { $0.time > last.time }) else { return }
        let down = evidence.members.filter { member in
            guard let failure = connectionFailures(toReach: member).last(before: last.time + 5) else { return false }
            return !evidence[.peerActive].between(failure.time, last.time).contains { peer(of: $0) == member }
        }
        guard let name = down.first else { return }
        report(
            Finding(
                "`member add` was rejected because \(name) is not connected", about: down,
                story: "A new voter counts toward the quorum size even before it starts, so etcd accepts one only when "
                    + "the other members have been connected for five seconds. \(name) was down or unreachable.",
                innocent: "The refusal, which protects the quorum. Leave --strict-reconfig-check on.",
                clues: [evidence[.addRefused], told] + down.map { connectionFailures(toReach: $0) },
                .stated("etcd gave this reason for the refusal."),
                missing: clusterOverview.missingEvidence,
                steps: [.text("Bring \(name) back first, and then add the new member.")],
                remedy: .remove(name)))
    }

    func findLaggingLearner() {
        let told = evidence[.output].mentioning("learner member which is in sync")
        let learners = evidence[.configuration].mentioning("learners=").flatMap { $0.ids("learners") }
        let voters = Set(learners.isEmpty ? [] : evidence[.configuration].flatMap { $0.ids("voters") })
        let refusals = evidence[.promotionRefused] + told
        // A refusal does not matter if a later attempt succeeded.
        guard let id = learners.last(where: { !voters.contains($0) }) else { return }
        let name = evidence.name(of: id)
        let joined = evidence[.peerActive].first { $0.peer == id }?.time ?? .infinity
        let lost =
            (connectionFailures(toReach: name) + evidence[.peerFailed].of(name)
            + evidence[.dropped].filter { $0.peer == id })
            .sortedByTime.between(joined, .infinity)
        guard !isBlamed(name), !refusals.isEmpty || (lost.timeSpan >= 5 && !isPlanned(lost[0].time)) else { return }
        report(
            Finding(
                "The learner \(name) is not in sync with the leader", about: [name],
                story: "A learner can be promoted only when it has nearly all of the leader's log. "
                    + (lost.first.map {
                        "The network between \(name) and the others has been failing since \($0.timeOfDay), so it lags "
                            + "behind."
                    }
                        ?? "This one is not running, or it is still catching up."),
                innocent: "The voters, and the refusal to promote it, which protects the quorum.",
                clues: [refusals.sortedByTime, lost],
                refusals.isEmpty
                    ? .inferred("No source shows its index.") : .stated("The leader refused the promotion."),
                steps: [
                    .text(
                        "Make sure it's running and reachable, and promote it when its index is close to the leader's:"),
                    .command("etcdctl endpoint status --cluster -w table"), .command("etcdctl member promote \(id)"),
                ]))
    }
}
