// QuorumChecks.swift: whose majority counts while the members change.
//
// There are two correct answers. In Ongaro's dissertation, a member uses a change as soon as it is in its log. In etcd,
// it uses a change when it applies it. A program need not say which it does. The checker begins each run with both
// explanations, and drops one when an election or a commit contradicts it. A program that mixes them is left with none.
//
// READ NEXT  TimerChecks.swift

import Raft

enum MembershipActivation: CaseIterable { case written, applied }

extension RaftChecker {
    /// The members according to the last change in a log, committed or not.
    func voters(of id: Int, upTo index: Int = .max) -> [Int] {
        guard stage >= .membership, let change = self[id].log.prefix(index).last(where: isMembershipChange) else {
            return initialVoters
        }
        return clients[change.request]?.members ?? initialVoters
    }

    func voters(of id: Int, _ activation: MembershipActivation) -> [Int] {
        voters(of: id, upTo: activation == .written ? .max : self[id].applied)
    }

    /// Each list that a member may use from now on, with the entries that it has. The oldest comes first.
    func possibleVoters(of id: Int) -> [[Int]] {
        let changes = self[id].log.dropFirst(self[id].applied).compactMap { clients[$0.request]?.members }
        return [voters(of: id, .applied)] + changes
    }

    var membershipHint: String {
        stage >= .membership ? " Membership also changes when an entry is replaced or a snapshot arrives." : ""
    }

    func isMembershipChange(_ entry: StudentEntry) -> Bool { clients[entry.request]?.members != nil }

    /// Drops the explanations that do not allow what a member has done. False, without a change, if none allows it.
    func narrowActivations(_ allows: (MembershipActivation) -> Bool) -> Bool {
        let remaining = possibleActivations.filter(allows)
        guard !remaining.isEmpty else { return false }
        possibleActivations = remaining
        return true
    }

    /// The members that have the leader's entry at `index` on disk, counting only those that the leader knows about.
    func durableReplicas(of index: Int, leader: Int) -> [Int] {
        ids.filter { member in
            let leaderKnows = member == leader || self[leader].acknowledged[member, default: 0] >= index
            guard leaderKnows, index <= self[member].durable else { return false }
            return self[member].term(at: index) == self[leader].term(at: index)
        }
    }

    /// Whether a quorum has the leader's entry at `index`, assuming the given design.
    func mayCommit(_ index: Int, leader: Int, _ activation: MembershipActivation) -> Bool {
        let replicas = durableReplicas(of: index, leader: leader)
        if replicas.isMajority(of: voters(of: leader, activation)) { return true }

        // Within one answer, a leader can commit a membership change, apply it, and commit more entries with the new
        // voters. So a majority of the new voters is enough too, provided that the change itself could be committed.
        guard activation == .applied else { return false }
        guard let position = self[leader].log.prefix(index - 1).lastIndex(where: isMembershipChange) else {
            return false
        }
        let changeIndex = position + 1
        let mayApplyChange = changeIndex <= committed.count || mayCommit(changeIndex, leader: leader, activation)
        return mayApplyChange && replicas.isMajority(of: voters(of: leader, upTo: changeIndex))
    }

    func checkMembershipChange(by id: Int) throws(CourseViolation) {
        let state = self[id]
        if let last = state.log.lastIndex(where: isMembershipChange), !hasCommitted(id, at: last + 1) {
            throw CourseViolation(
                raft: .oneChangeAtATime, "n\(id) appends a change while the one at \(last + 1) is not committed.")
        }

        // If changes take effect when they're written, the leader must first commit an entry from its own term.
        let isAllowed = narrowActivations { activation in
            activation == .applied || committed.contains { $0.entry.term == state.term }
        }
        guard isAllowed else {
            throw CourseViolation(
                raft: .oneChangeAtATime,
                "n\(id) appends a change before it has committed an entry of its term. Until then, a change by an "
                    + "earlier leader that n\(id) has never seen can still be committed.")
        }
    }

    /// Checks that a member has confirmed a get before answering it. Without a clock, a member can rule out a newer
    /// leader only by hearing from one member of every majority.
    func checkReadQuorum(of request: Int, by id: Int) throws(CourseViolation) {
        guard let get = clients[request], get.kind == .get, get.revision == 0 else { return }

        // Find the other members that nobody has heard from, counting only messages sent after the get.
        let silent = ids.filter { member in
            guard member != id else { return false }
            guard let newestMessage = newestDelivered[member] else { return true }
            return newestMessage < get.firstMessage
        }

        // If they're a majority, they could have elected another leader. The membership may have changed while the get
        // was waiting, so we only object if that holds for every configuration since then.
        let lastIndex = self[id].log.count
        let configurations = (min(get.applied, lastIndex)...lastIndex).map { voters(of: id, upTo: $0) }
        guard configurations.allSatisfy(silent.isMajority) else { return }
        throw CourseViolation(
            .readsAreConfirmed,
            "n\(id) answers get \(request), but no message that \(silent) sent after the get has arrived. They could "
                + "have elected another leader. A reply confirms only the reads that arrived before its request was "
                + "sent, and a rejection from an earlier term confirms none.")
    }
}

extension [Int] {
    func isMajority(of voters: [Int]) -> Bool { voters.count(where: contains) > voters.count / 2 }
}
