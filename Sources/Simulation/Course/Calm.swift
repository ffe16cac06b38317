// Calm.swift: the end of every run, in which the cluster must work again.
//
// A program that does nothing breaks no rule of safety. So the faults end, and time passes in heartbeat intervals.
// Every message now arrives at once, and an election timer fires only when it is due. Within 100 intervals the cluster
// must elect a leader, commit a put everywhere, and show each feature of its stage: take a snapshot, answer a get, change
// its members, bring all watches up to date, and answer a repeated put. A program cannot pass by ignoring an input.
//
// READ NEXT  StudentTrace.swift

import RandomGenerator
import Simulation

extension StudentCluster {
    var newestLeader: Int? { ids.filter { judge[$0].role == .leader }.max { judge[$0].term < judge[$1].term } }

    func calm() throws(BrokenRule) {
        var random = RandomGenerator(seed: seed)
        try execute(.split([]))
        (settled, silence) = (sent.count, [:])
        let firstRequest = judge.clients.requests.count
        for interval in 1... {
            try passInterval(&random)
            guard let problem = try probe(since: firstRequest) else { break }
            if interval == 100 {
                throw BrokenRule(cluster: .clusterRecovers, "after 100 heartbeat intervals, \(problem).")
            }
        }
        if shows(.snapshots) { try compactAll() }
        // Waiting costs as much as the rest of a run, and later stages seldom break this.
        guard stage == .elections || seed % 8 == 0, let leader = newestLeader else { return }
        let term = judge[leader].term
        for _ in 0..<7 {
            try passInterval(&random)
            guard newestLeader == leader, judge[leader].term == term else {
                throw BrokenRule(
                    .workingLeaderStays,
                    "n\(leader) lost its office, although all messages arrived. A leader sends to all followers at "
                        + "each `heartbeat`, and a follower answers each such message with `resetTimer`.")
            }
        }
    }

    /// The features of earlier stages are shown in every fourth run, because each costs as much as a put.
    private func shows(_ feature: Stage) -> Bool { stage == feature || stage > feature && seed % 4 == 0 }

    private func compactAll() throws(BrokenRule) {
        for id in ids {
            let applied = judge[id].applied
            try execute(.compact(id))
            guard judge[id].snapshot.index < applied else { continue }
            throw BrokenRule(
                .logsAreCompacted,
                "n\(id) has applied entry \(applied), but after `compact` its snapshot ends at index "
                    + "\(judge[id].snapshot.index). Answer `compact` with `saveSnapshot`.")
        }
    }

    private func passInterval(_ random: inout RandomGenerator) throws(BrokenRule) {
        for id in ids {
            if judge[id].role == .leader {
                try execute(.heartbeat(id))
            } else if newestLeader.map({ judge.voters(of: $0).contains(id) }) ?? true {
                // A removed member is left out: an operator would switch it off before it disturbs the leader.
                silence[id, default: 0] += 1
                guard silence[id]! >= random.roll(3...6) else { continue }
                silence[id] = 0
                try execute(.timeout(id))
            }
            try execute(.settle)
        }
    }

    /// Sends the next request that the cluster must serve. Returns what does not work yet, or nil.
    private func probe(since firstRequest: Int) throws(BrokenRule) -> String? {
        guard let leader = newestLeader else { return "there is no leader, although all messages arrive" }
        let (voters, clients) = (judge.voters(of: leader), judge.clients)
        guard voters.contains(leader) else { return "n\(leader) still leads, although it was removed" }
        let stranger = voters.first {
            $0 != leader && (judge[$0].role, judge[$0].term) != (.follower, judge[leader].term)
        }
        if let stranger { return "n\(stranger) is not a follower in the term of the leader n\(leader)" }
        let other = ids.first { !voters.contains($0) } ?? ids.first { $0 != leader }!
        let calls: [(isDue: Bool, call: Call, name: String, fits: (ClientJudge.Request) -> Bool)] = [
            (stage >= .replication, .put("a"), "a put", { $0.kind == .put }),
            (shows(.retries), .again(back: 1), "a repeated put", { $0.isCopy }),
            (stage >= .reads, .get("a"), "a get", { $0.kind == .get }),
            (shows(.store), .get("a", back: 2), "a get of an old revision", { $0.kind == .get && $0.revision > 0 }),
            (shows(.membership), .addOrRemove(other), "a change of the members", { $0.kind == .change }),
        ]
        for (isDue, call, name, fits) in calls where isDue {
            var isServed: Bool { clients.requests[firstRequest...].contains { fits($0) && $0.ok == true } }
            if isServed { continue }
            // One request per leader, unless it refuses. A request that is forgotten must not be hidden by the next.
            let waits = clients.requests[firstRequest...].contains { fits($0) && $0.member == leader && $0.ok == nil }
            if !waits || judge[leader].term > probedTerm {
                probedTerm = judge[leader].term
                try execute(.request(call, at: leader))
                try execute(.settle)
            }
            if !isServed { return "the leader n\(leader) has not acknowledged \(name)" }
            if call == .addOrRemove(other) { return "the change of the members has only just been acknowledged" }
        }
        if let slow = voters.first(where: { judge[$0].applied < judge.committed.count }) {
            return "n\(slow) has applied \(judge[slow].applied) of \(judge.committed.count) committed entries"
        }
        for watch in clients.requests where voters.contains(watch.member) {
            guard let missing = clients.nextEvent(of: watch) else { continue }
            throw BrokenRule(
                cluster: .watchersMissNothing,
                "n\(watch.member) has applied everything, but its watch of \(watch.key) lacks revision "
                    + "\(missing.revision). A change can also be older than the watch, or arrive in a snapshot.")
        }
        return nil
    }
}
