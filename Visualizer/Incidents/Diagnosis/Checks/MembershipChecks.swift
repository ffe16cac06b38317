// MembershipChecks.swift: finding members with the wrong identity, and membership changes that went wrong.
//
// A member's ID and cluster ID are stored in its data directory. The bootstrap flags only matter while that directory
// is empty. So most identity problems come from losing a data directory, copying one, or keeping an old one around.
//
// Membership changes usually fail for a different reason: etcd rejects those that would put the quorum at risk. That
// includes adding a voter while another is down, and promoting a learner (a non-voting member) that hasn't caught up.
// In those cases we report the member that's holding up the change.
//
// READ NEXT  AvailabilityChecks.swift

import Evidence
import KnownMessages

extension Diagnosis {
    // MARK: - Identity

    /// Reports members that started up with another member's ID.
    func findCopiedDirectory() {
        for process in evidence.processes
        where !process.id.isEmpty && process.setting("name") != nil && !isBlamed(process.member) {
            let member = process.member
            let owner = evidence.name(of: process.id)
            let isOwnerKnown = owner != process.id
            guard isOwnerKnown, owner != member else { continue }

            // A renamed member also has one ID under two names. But it never had a second ID, and doesn't receive
            // messages addressed to one.
            let hasSecondID = !process[.memberIDMismatch].isEmpty || evidence.id(of: member) != process.id
            guard hasSecondID else { continue }

            // Members that were restored separately can get the same ID too, each in a cluster of its own.
            let cluster = evidence.clusters[process.cluster]
            if cluster.origin == .restored, !cluster.processes.contains(where: { $0.member == owner }) { continue }
            report(
                Finding(
                    "\(member) is running with a copy of the data directory from \(owner)",
                    about: [member],
                    explanation:
                        "\(member) started with the ID \(process.id), which belongs to \(owner). The ID is stored "
                        + "in the data directory, so this one was copied or cloned. Two processes now claim to be "
                        + "\(owner), and none answers as \(member).",
                    notAtFault:
                        "\(owner) and the disks. A panic about a corrupted log only means that the copy is old.",
                    citations: [process[.identified], process[.memberIDMismatch], citation(process.exitError)],
                    basis: .stated("The logs show one ID under two names."),
                    remedy: .replace(member),
                    fault: .copiedDirectory(owner: owner)))
        }
    }

    /// The status responses, with one group for each cluster that we can tell apart.
    var statusesByCluster: [[LoggedEvent]] {
        let responses = evidence.statuses.filter { $0.kind == .reply }
        let byClusterID = Dictionary(grouping: responses) { $0.cluster ?? "" }.sorted { $0.key < $1.key }
        let groups = byClusterID.map { $0.value.map(\.event) }
        if groups.count > 1 { return groups }

        // Separate clusters can have missing or equal IDs. But one cluster never has two leaders in the same term, so
        // each such leader stands for a cluster of its own.
        let leaderStatuses = evidence.statuses.filter(\.isLeader)
        let distinctLeaders = leaderStatuses.filter { status in
            leaderStatuses.last { $0.id == status.id }?.event === status.event
        }
        let conflictingLeaders = distinctLeaders.filter { leader in
            distinctLeaders.count { $0.term == leader.term } > 1
        }
        return conflictingLeaders.isEmpty ? groups : conflictingLeaders.map { [$0.event] }
    }

    /// Reports that the queried endpoints don't all belong to one cluster, unless we've already found out why.
    func findSeveralClusters() {
        let clusters = statusesByCluster
        guard clusters.count > 1 else { return }
        guard !isReported(KnownMessages["other-cluster"]), !isReported(KnownMessages["different-data"]) else { return }

        var steps: [Advice] = [.text("List each cluster's members separately:")]
        let firstOfEachCluster = evidence.statuses.filter { status in clusters.contains { $0[0] === status.event } }
        for status in firstOfEachCluster {
            let endpoint = status.endpoint.isEmpty ? "URL" : status.endpoint.shellQuoted
            steps.append(.command("etcdctl --endpoints=\(endpoint) member list"))
        }
        report(
            Finding(
                "The endpoints belong to \(clusters.count) different clusters",
                explanation: "Each has its own ID or leader, so their data can't be compared. Either the list mixes "
                    + "unrelated clusters, or a member was started or restored as a separate cluster.",
                citations: clusters,
                basis: .stated("Each endpoint reported its cluster or its leader."),
                steps: steps,
                entry: KnownMessages["other-cluster"]))
    }

    /// Reports a member whose cluster ID differs from its peers'.
    func findClusterIDMismatch() {
        let mismatches = evidence[.clusterIDMismatch]
        guard let member = outlier(in: mismatches), evidence.members.contains(member) else { return }
        guard clusterOverview.healthyProcesses[member] == nil, !isBlamed(member) else { return }

        let processes = evidence.processes.filter { $0.member == member }
        let wasRestored = processes.last.map { evidence.clusters[$0.cluster].origin == .restored } ?? false
        let reason =
            wasRestored
            ? "It was restored from a snapshot on its own, which made it a second cluster alongside theirs."
            : "It was either bootstrapped with a different --initial-cluster or --initial-cluster-token, or restored "
                + "on its own."
        var explanation =
            "\(member) has a different cluster ID than the others, so they reject each other's messages. \(reason)"
        let tokens = processes.compactMap { $0.setting("initial-cluster-token") }.filter { !$0.isEmpty }
        if Set(tokens).count > 1 {
            explanation += " Its token changed from \(tokens[0]) to \(tokens[tokens.count - 1])."
        }
        report(
            Finding(
                "Cluster ID mismatch: \(member) belongs to another cluster",
                about: [member],
                explanation: explanation,
                notAtFault: "The network and the other members. The elections on \(member) are only a symptom.",
                citations: [processes.last?[.identified] ?? [], mismatches],
                basis: .stated("The members compare their cluster IDs."),
                missingEvidence: clusterOverview.missingEvidence,
                remedy: .replace(member),
                entry: KnownMessages["other-cluster"]))
    }

    /// Both sides log a mismatch, so we look for the only member that disagrees with several others. Nil if none does.
    private func outlier(in mismatches: [LoggedEvent]) -> String? {
        // An incoming request has the sender's idea of its own ID, which the cluster may not know it by. So we only
        // count the mismatches that members found in responses.
        let responses = mismatches.filter { !$0.peer.isEmpty && $0["remote-peer-server-name"] == nil }
        let disagreeingPairs = Set(responses.map { [$0.member, peer(of: $0)].sorted() })
        var disagreementCounts: [String: Int] = [:]
        for member in disagreeingPairs.joined() { disagreementCounts[member, default: 0] += 1 }
        var suspects = Set(disagreementCounts.filter { $0.value > 1 }.keys)

        // If no source links the outlier's name to its ID, it appears under both. Keep the name that it logs under.
        if suspects.count > 1 { suspects.formIntersection(mismatches.members) }
        return suspects.count == 1 ? suspects.first : nil
    }

    // MARK: - Membership changes

    /// Reports voters that turned back into learners after an upgrade. etcd 3.5.1 to 3.5.19 didn't save promotions in
    /// the database, which is where 3.6 reads the member list from.
    func findDemotedVoters() {
        // Our server adds the limit that it was given, which has an entry of its own.
        let failedStarts = fatalErrors.mentioning("too many learner").filter { $0.entry?.name != "max-learners" }
        guard !failedStarts.isEmpty || !evidence[.storedMember].mentioning("is-learner").isEmpty else { return }

        // Look for a process that loaded a peer as a learner, although the member's earlier processes knew it as a
        // voter.
        var knownVotersByMember: [String: Set<String>] = [:]
        var demotions: [LoggedEvent] = []
        for process in evidence.processes {
            let knownVoters = knownVotersByMember[process.member] ?? []
            let isBeforeUpgrade = process.version.hasPrefix("3.5") || process.version.hasPrefix("3.4")
            if !isBeforeUpgrade {
                let learners = process[.storedMember].filter { $0["recovered-remote-peer-is-learner"] == "true" }
                demotions += learners.filter { knownVoters.contains($0.peer) }
            }
            let voters = process[.configuration].flatMap { $0.memberIDs(in: "voters") }
            knownVotersByMember[process.member] = knownVoters.union(voters)
        }

        guard !demotions.isEmpty || !failedStarts.isEmpty else { return }
        report(
            KnownMessages["demoted-voters"], citing: demotions + failedStarts, failedMember: failedStarts.first?.member)
    }

    /// Reports the disconnected member that made etcd reject a new one.
    func findRejectedMemberAdd() {
        let clientErrors = evidence[.output].mentioning("unhealthy cluster", "not enough started members").filter {
            $0["command"]?.containsAny("member add") == true
        }
        guard let lastRejection = (evidence[.memberAddRejected] + clientErrors).sortedByTime.last else { return }

        // A cluster also rejects additions in its first few seconds. If a later attempt succeeded, all is well.
        let additions = evidence[.memberAdded].grouped { $0.peer }.map { $0.events[0] }
        guard !additions.contains(where: { $0.time > lastRejection.time }) else { return }

        let disconnected = evidence.members.filter { wasDisconnected($0, at: lastRejection.time) }
        guard let member = disconnected.first else { return }
        report(
            Finding(
                "`member add` was rejected because \(member) is not connected",
                about: disconnected,
                explanation: "A new voter counts toward the quorum size even before it starts, so etcd accepts one "
                    + "only when the other members have been connected for five seconds. "
                    + "\(member) was down or unreachable.",
                notAtFault: "The refusal, which protects the quorum. Leave --strict-reconfig-check on.",
                citations: [evidence[.memberAddRejected], clientErrors]
                    + disconnected.map { connectionFailures(toReach: $0) },
                basis: .stated("etcd gave this reason for the refusal."),
                missingEvidence: clusterOverview.missingEvidence,
                steps: [.text("Bring \(member) back first, and then add the new member.")],
                remedy: .remove(member)))
    }

    /// Whether a peer had failed to reach the member by `time`, or did shortly after, with no reconnect in between.
    private func wasDisconnected(_ member: String, at time: Double) -> Bool {
        let detectionSeconds = 5.0
        guard let failure = connectionFailures(toReach: member).last(before: time + detectionSeconds) else {
            return false
        }
        return !evidence[.peerActive].between(failure.time, time).contains { peer(of: $0) == member }
    }

    /// Reports a learner whose promotion was rejected, or whose connections keep failing.
    func findLaggingLearner() {
        guard let id = unpromotedLearnerID else { return }
        let learner = evidence.name(of: id)
        let rejections = evidence[.promotionRejected] + evidence[.output].mentioning("learner member which is in sync")

        // A learner is added before it starts, so failures only count once it has connected for the first time.
        let firstConnectTime = evidence[.peerActive].first { $0.peer == id }?.time ?? .infinity
        let droppedMessages = evidence[.dropped].filter { $0.peer == id }
        let allFailures = connectionFailures(toReach: learner) + evidence[.peerFailed].of(learner) + droppedMessages
        let failures = allFailures.sortedByTime.between(firstConnectTime, .infinity)
        let minFailureSeconds = 5.0
        let keepsFailing = failures.timeSpan >= minFailureSeconds && !isPlanned(failures[0].time)
        guard !isBlamed(learner), !rejections.isEmpty || keepsFailing else { return }

        let reason =
            if let since = failures.first?.timeOfDay {
                "The network between \(learner) and the others has been failing since \(since), so it lags behind."
            } else {
                "This one is not running, or it is still catching up."
            }
        report(
            Finding(
                "The learner \(learner) is not in sync with the leader",
                about: [learner],
                explanation: "A learner can be promoted only when it has nearly all of the leader's log. " + reason,
                notAtFault: "The voters, and the refusal to promote it, which protects the quorum.",
                citations: [rejections.sortedByTime, failures],
                basis: rejections.isEmpty
                    ? .inferred("No source shows its index.")
                    : .stated("The leader refused the promotion."),
                steps: [
                    .text(
                        "Make sure it's running and reachable, and promote it when its index is close to the "
                            + "leader's:"),
                    .command("etcdctl endpoint status --cluster -w table"),
                    .command("etcdctl member promote \(id)"),
                ]))
    }

    /// The most recent learner that never became a voter. A rejected promotion doesn't matter if a retry succeeded.
    private var unpromotedLearnerID: String? {
        let learners = evidence[.configuration].mentioning("learners=").flatMap { $0.memberIDs(in: "learners") }
        guard !learners.isEmpty else { return nil }
        let voters = Set(evidence[.configuration].flatMap { $0.memberIDs(in: "voters") })
        return learners.last { !voters.contains($0) }
    }
}
