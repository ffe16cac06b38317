// LivenessPhase.swift: the times in a run in which the cluster must work.
//
// A program that does nothing breaks no rule of safety, so the faults pause, and time passes in heartbeat intervals.
// Every message now arrives at once, and an election timer fires only when it is due. Within 100 intervals the members
// must elect a leader, commit a put, and show each feature of their stage: answer a get, bring all watches up to date,
// and answer a repeated put. A program cannot pass by ignoring an input.
//
// The step `requireProgress` demands this of one side of a split network. The calm at the end of every run demands it of all
// members, which must also change their list and take a snapshot.
//
// READ NEXT  QuorumPartition.swift

import Simulation

extension StudentCluster {
    var newestLeader: Int? { newestLeader(among: ids) }

    func newestLeader(among side: [Int]) -> Int? {
        side.filter { checker[$0].role == .leader }.max { checker[$0].term < checker[$1].term }
    }

    func runLivenessPhase() throws(CourseViolation) {
        try execute(.partition([]))
        try requireProgress(for: ids, changesMembers: testsFeature(.membership))
        if testsFeature(.snapshots) { try compactAll() }
        // Check that the leader stays in office. That takes as long as the rest of a run, so the stages after elections
        // check it only in every eighth run.
        guard stage == .elections || seed % 8 == 0, let leader = newestLeader else { return }
        let term = checker[leader].term
        for interval in 1...7 {
            try runInterval(interval, for: ids)
            guard newestLeader == leader, checker[leader].term == term else {
                throw CourseViolation(
                    .workingLeaderStays,
                    "n\(leader) lost leadership, although all messages arrived. A leader sends to all followers on "
                        + "each `heartbeat`, and a follower answers each such message with `resetTimer`.")
            }
        }
    }

    /// Lets time pass for these members until they work. The others get no input.
    func requireProgress(for side: [Int], changesMembers: Bool = false) throws(CourseViolation) {
        trace?.beginProgressCheck()
        nextToDeliver = sent.count
        electionElapsed = [:]
        let firstMessage = sent.count
        let firstRequest = checker.clients.requests.count
        // A leader may go back by one entry per heartbeat, and then send one per heartbeat.
        let limit = 100 + 2 * side.map { checker[$0].log.count }.max()!
        for interval in 1...limit {
            try runInterval(interval, for: side)
            guard let problem = try probe(side, since: firstRequest, changesMembers: changesMembers) else { return }
            guard interval == limit else { continue }
            let what = "after \(limit) heartbeat intervals, \(problem)"
            let advice =
                newestLeader(among: side) == nil ? " " + diagnoseFailedElection(among: side, since: firstMessage) : ""
            throw side == ids
                ? CourseViolation(cluster: .clusterRecovers, "\(what), although all messages arrive.\(advice)")
                : CourseViolation(
                    .bareMajorityIsEnough, "\(what), although the majority \(side) is connected.\(advice)")
        }
    }

    /// The features of earlier stages are shown in every fourth run, because each costs as much as a put.
    private func testsFeature(_ feature: Stage) -> Bool { stage == feature || stage > feature && seed % 4 == 0 }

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

    /// The members take turns at having the shortest timer, because perhaps only one of them can be elected. With
    /// random timers, a correct program would fail in the rare run in which that member is never first.
    private func runInterval(_ interval: Int, for side: [Int]) throws(CourseViolation) {
        let quickest = side[(Int(seed) + interval / 10) % side.count]
        for id in side {
            if checker[id].role == .leader {
                try execute(.heartbeat(id))
            } else if newestLeader(among: side).map({ checker.voters(of: $0).contains(id) }) ?? true {
                // A removed member is left out: an operator would switch it off before it disturbs the leader.
                electionElapsed[id, default: 0] += 1
                guard electionElapsed[id]! >= (id == quickest ? 3 : 6) else { continue }
                electionElapsed[id] = 0
                try execute(.timeout(id))
            }
            try execute(.deliverAll)
        }
    }

    /// Sends the next request that the cluster must serve. Returns what does not work yet, or nil.
    private func probe(_ side: [Int], since firstRequest: Int, changesMembers: Bool) throws(CourseViolation) -> String?
    {
        guard let leader = newestLeader(among: side) else { return "there is no leader" }
        let voters = checker.voters(of: leader).filter(side.contains)
        let clients = checker.clients
        guard voters.contains(leader) else { return "n\(leader) is still the leader, although it was removed" }
        let stranger = voters.first {
            $0 != leader && (checker[$0].role, checker[$0].term) != (.follower, checker[leader].term)
        }
        if let stranger { return "n\(stranger) is not a follower in the term of the leader n\(leader)" }
        let other = ids.first { !voters.contains($0) } ?? ids.first { $0 != leader }!
        let calls: [(isDue: Bool, call: ClientCall, name: String, fits: (ClientChecker.Request) -> Bool)] = [
            (stage >= .replication, .put("a"), "a put", { $0.kind == .put }),
            (testsFeature(.retries), .retryPut(back: 1), "a repeated put", { $0.isCopy }),
            (stage >= .reads, .get("a"), "a get", { $0.kind == .get }),
            (testsFeature(.store), .get("a", back: 2), "a get at an old revision", { $0.kind == .get && $0.revision > 0 }),
            (changesMembers, .addOrRemove(other), "a membership change", { $0.kind == .change }),
        ]
        for (isDue, call, name, fits) in calls where isDue {
            var isServed: Bool { clients.requests[firstRequest...].contains { fits($0) && $0.ok == true } }
            if isServed { continue }
            // One request per leader, unless it refuses. A request that is forgotten must not be hidden by the next.
            let waits = clients.requests[firstRequest...].contains { fits($0) && $0.member == leader && $0.ok == nil }
            if !waits || checker[leader].term != probedTerm {
                probedTerm = checker[leader].term
                try execute(.request(call, at: leader))
                try execute(.deliverAll)
            }
            if !isServed { return "the leader n\(leader) has not acknowledged \(name)" }
            if call == .addOrRemove(other) { return "the membership change has only just been acknowledged" }
        }
        if let slow = voters.first(where: { checker[$0].applied < checker.committed.count }) {
            return "n\(slow) has applied \(checker[slow].applied) of \(checker.committed.count) committed entries"
        }
        for watch in clients.requests where voters.contains(watch.member) {
            guard let missing = clients.nextEvent(of: watch) else { continue }
            throw CourseViolation(
                cluster: .watchersMissNothing,
                "n\(watch.member) has applied everything, but its watch on \(watch.key) is missing revision "
                    + "\(missing.revision). A change can also be older than the watch, or arrive in a snapshot.")
        }
        return nil
    }
}
