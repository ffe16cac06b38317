// LivenessPhase.swift: checks that a student's Raft makes progress when the faults stop.
//
// A program that does nothing never breaks a safety rule, so we also have to check liveness. During a progress check,
// time passes in heartbeat intervals, messages arrive immediately, and election timers only fire when they're due.
// Before a deadline, the members must elect a leader and demonstrate the features of their stage: commit a put, answer
// a retried put and a get, and bring all watches up to date. A program can't pass by ignoring an input.
//
// The `requireProgress` step runs this check on one side of a partition. The liveness phase, which ends every run,
// heals the network and checks the whole cluster. It also tests membership changes, snapshots and leader stability.
//
// READ NEXT  QuorumPartition.swift

import Simulator

/// Durations, in heartbeat intervals.
private enum Intervals {
    /// How long a progress check waits if the logs are empty.
    static let baseDeadline = 100
    /// The extra time per log entry. A leader may back up one entry per heartbeat, then resend one per heartbeat.
    static let deadlinePerEntry = 2
    /// The election timeout of the one member whose turn it is to campaign first.
    static let shortTimeout = 3
    /// The election timeout of all other members.
    static let longTimeout = 6
    /// How long a member keeps the short timeout before the next one gets it.
    static let timeoutRotation = 10
    /// How long a leader has to stay in charge: long enough for any timer that isn't being reset to fire.
    static let stableLeader = longTimeout + 1
}

/// A client request that the cluster has to serve to pass a progress check.
private struct RequiredRequest {
    let call: ClientCall
    /// What to call the request in a violation.
    let name: String
    /// Whether a recorded request is of this kind.
    let matches: (ClientChecker.Request) -> Bool
}

extension StudentCluster {
    /// After the first stage, one run in this many checks leader stability, which takes as long as the rest of a run.
    private static let stabilityCheckPeriod: UInt64 = 8
    /// One run in this many retests the features of earlier stages, since each costs as much as a put.
    private static let earlierFeaturePeriod: UInt64 = 4

    /// The leader with the highest term, or nil if no member claims to lead.
    var newestLeader: Int? { newestLeader(among: ids) }

    func newestLeader(among side: [Int]) -> Int? {
        side.filter { checker[$0].role == .leader }.max { checker[$0].term < checker[$1].term }
    }

    /// Heals the network and requires the whole cluster to recover.
    func runLivenessPhase() throws(CourseViolation) {
        try execute(.partition([]))
        try requireProgress(for: ids, changesMembers: testsFeature(.membership))
        if testsFeature(.snapshots) { try compactAll() }
        if stage == .elections || seed % Self.stabilityCheckPeriod == 0 { try requireStableLeader() }
    }

    private func requireStableLeader() throws(CourseViolation) {
        guard let leader = newestLeader else { return }
        let term = checker[leader].term
        for interval in 1...Intervals.stableLeader {
            try runInterval(interval, for: ids)
            guard newestLeader == leader, checker[leader].term == term else {
                throw CourseViolation(
                    .workingLeaderStays,
                    "n\(leader) lost leadership, although all messages arrived. A leader sends to all followers on "
                        + "each `heartbeat`, and a follower answers each such message with `resetTimer`.")
            }
        }
    }

    /// Runs the members in `side` until they serve clients, and throws if they take too long. The rest get no input.
    func requireProgress(for side: [Int], changesMembers: Bool = false) throws(CourseViolation) {
        trace?.beginProgressCheck()

        // Start with no messages in flight and all election timers at zero.
        nextToDeliver = sent.count
        electionElapsed = [:]
        let firstMessage = sent.count
        let firstRequest = checker.clients.requests.count
        let longestLog = side.map { checker[$0].log.count }.max()!
        let deadline = Intervals.baseDeadline + Intervals.deadlinePerEntry * longestLog

        for interval in 1...deadline {
            try runInterval(interval, for: side)
            guard let problem = try probe(side, since: firstRequest, changesMembers: changesMembers) else { return }
            guard interval == deadline else { continue }

            let summary = "after \(deadline) heartbeat intervals, \(problem)"
            let hasLeader = newestLeader(among: side) != nil
            let advice = hasLeader ? "" : " " + diagnoseFailedElection(among: side, since: firstMessage)
            if side == ids {
                throw CourseViolation(cluster: .clusterRecovers, "\(summary), although all messages arrive.\(advice)")
            }
            throw CourseViolation(
                .bareMajorityIsEnough, "\(summary), although the majority \(side) is connected.\(advice)")
        }
    }

    /// Whether this run has to demonstrate the feature that the given stage introduces.
    private func testsFeature(_ feature: Stage) -> Bool {
        stage == feature || (stage > feature && seed % Self.earlierFeaturePeriod == 0)
    }

    /// Tells each member to compact its log, and requires a snapshot of everything it has applied.
    private func compactAll() throws(CourseViolation) {
        for id in ids {
            let applied = checker[id].applied
            try execute(.compact(id))
            guard checker[id].snapshot.index < applied else { continue }
            throw CourseViolation(
                .logsAreCompacted,
                "n\(id) has applied entry \(applied), but after `compact` its snapshot ends at index "
                    + "\(checker[id].snapshot.index). Answer `compact` with `saveSnapshot`.")
        }
    }

    /// Simulates one heartbeat interval: leaders send heartbeats, and the other members' election timers advance.
    private func runInterval(_ interval: Int, for side: [Int]) throws(CourseViolation) {
        // The members take turns having the short timeout, because it may be that only one of them can win. With
        // random timeouts, a correct program would fail in the rare run where that member never goes first.
        let quickest = side[(Int(seed) + interval / Intervals.timeoutRotation) % side.count]
        for id in side {
            if checker[id].role == .leader {
                try execute(.heartbeat(id))
            } else if hasRunningTimer(id, among: side) {
                let timeout = id == quickest ? Intervals.shortTimeout : Intervals.longTimeout
                electionElapsed[id, default: 0] += 1
                guard electionElapsed[id]! >= timeout else { continue }
                electionElapsed[id] = 0
                try execute(.timeout(id))
            }
            try execute(.deliverAll)
        }
    }

    /// False for a member outside the leader's configuration. An operator would stop it before it disrupts the leader.
    private func hasRunningTimer(_ id: Int, among side: [Int]) -> Bool {
        guard let leader = newestLeader(among: side) else { return true }
        return checker.voters(of: leader).contains(id)
    }

    /// Tests whether `side` works, sending client requests as needed. Describes the first thing that doesn't work yet,
    /// or returns nil if everything does. Requests before position `firstRequest` don't count as served.
    private func probe(_ side: [Int], since firstRequest: Int, changesMembers: Bool) throws(CourseViolation) -> String?
    {
        // There must be a leader that all reachable voters follow.
        guard let leader = newestLeader(among: side) else { return "there is no leader" }
        let voters = checker.voters(of: leader).filter(side.contains)
        guard voters.contains(leader) else { return "n\(leader) is still the leader, although it was removed" }
        for id in voters where id != leader {
            let followsLeader = checker[id].role == .follower && checker[id].term == checker[leader].term
            if !followsLeader { return "n\(id) is not a follower in the term of the leader n\(leader)" }
        }

        // The leader must serve each kind of request.
        for request in requiredRequests(leader: leader, voters: voters, changesMembers: changesMembers) {
            if isServed(request, since: firstRequest) { continue }
            try sendUnlessPending(request, to: leader, since: firstRequest)
            guard isServed(request, since: firstRequest) else {
                return "the leader n\(leader) has not acknowledged \(request.name)"
            }

            // After a membership change `voters` is out of date, so leave the rest for the next interval.
            if case .addOrRemove = request.call { return "the membership change has only just been acknowledged" }
        }

        // Every voter must catch up, and so must its watches.
        if let lagging = voters.first(where: { checker[$0].applied < checker.committed.count }) {
            return "n\(lagging) has applied \(checker[lagging].applied) of \(checker.committed.count) committed entries"
        }
        try requireCurrentWatches(on: voters)
        return nil
    }

    /// The requests that the leader has to serve in this run, in order.
    private func requiredRequests(leader: Int, voters: [Int], changesMembers: Bool) -> [RequiredRequest] {
        var requests: [RequiredRequest] = []
        func require(_ call: ClientCall, _ name: String, matches: @escaping (ClientChecker.Request) -> Bool) {
            requests.append(RequiredRequest(call: call, name: name, matches: matches))
        }

        if stage >= .replication { require(.put("a"), "a put") { $0.kind == .put } }
        if testsFeature(.retries) { require(.retryPut(back: 1), "a repeated put") { $0.isRetry } }
        if stage >= .reads { require(.get("a"), "a get") { $0.kind == .get } }
        if testsFeature(.store) {
            require(.get("a", back: 2), "a get at an old revision") { $0.kind == .get && $0.revision > 0 }
        }
        if changesMembers {
            // Add a member if there's one to add, and otherwise remove a follower.
            let nonVoter = ids.first { !voters.contains($0) }
            let target = nonVoter ?? ids.first { $0 != leader }!
            require(.addOrRemove(target), "a membership change") { $0.kind == .change }
        }
        return requests
    }

    private func isServed(_ request: RequiredRequest, since firstRequest: Int) -> Bool {
        checker.clients.requests[firstRequest...].contains { request.matches($0) && $0.ok == true }
    }

    /// Sends a request, unless the leader still owes a reply to one like it and its term hasn't changed. Sending
    /// another would hide a bug that makes the leader forget requests.
    private func sendUnlessPending(_ request: RequiredRequest, to leader: Int, since firstRequest: Int)
        throws(CourseViolation)
    {
        let isPending = checker.clients.requests[firstRequest...].contains {
            request.matches($0) && $0.member == leader && $0.ok == nil
        }
        if isPending, checker[leader].term == probedTerm { return }
        probedTerm = checker[leader].term
        try execute(.request(request.call, at: leader))
        try execute(.deliverAll)
    }

    /// Throws if a watch on one of these members, which have applied every committed entry, is missing an event.
    private func requireCurrentWatches(on voters: [Int]) throws(CourseViolation) {
        let clients = checker.clients
        for watch in clients.requests where voters.contains(watch.member) {
            guard let missing = clients.nextEvent(of: watch) else { continue }
            throw CourseViolation(
                cluster: .watchersMissNothing,
                "n\(watch.member) has applied everything, but its watch on \(watch.key) is missing revision "
                    + "\(missing.revision). A change can also be older than the watch, or arrive in a snapshot.")
        }
    }
}
