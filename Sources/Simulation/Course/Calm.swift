// Calm.swift: the end of every run, in which the cluster must work again.
//
// A program that does nothing breaks no rule of safety. So the faults end, and time passes in heartbeat intervals.
// Every message now arrives at once, and an election timer fires only when it is due. Within 100 intervals the cluster
// must elect a leader, commit a put everywhere, answer a get and bring all watches up to date, as far as its stage asks
// for these.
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
        let stranger = voters.first {
            $0 != leader && (judge[$0].role, judge[$0].term) != (.follower, judge[leader].term)
        }
        if let stranger { return "n\(stranger) is not a follower in the term of the leader n\(leader)" }
        let calls: [(Stage, ClientJudge.Request.Kind, Call)] = [
            (.replication, .put, .put("a")), (.reads, .get, .get("a")),
        ]
        for (first, kind, call) in calls where stage >= first {
            var isServed: Bool { clients.requests[firstRequest...].contains { $0.kind == kind && $0.ok == true } }
            if isServed { continue }
            // One request per leader, unless it refuses. A request that is forgotten must not be hidden by the next.
            let waits = clients.requests[firstRequest...].contains { $0.member == leader && $0.ok == nil }
            if !waits || judge[leader].term > probedTerm {
                probedTerm = judge[leader].term
                try execute(.request(call, at: leader))
                try execute(.settle)
            }
            if !isServed { return "the leader n\(leader) has not acknowledged a \(kind)" }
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
