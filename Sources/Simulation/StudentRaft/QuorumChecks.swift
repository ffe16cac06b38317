// QuorumChecks.swift: decides which voters make up a quorum for a student's Raft while its membership changes.
//
// A membership change is a log entry, and there are two correct times to activate it. In the Raft thesis, a member uses
// the new voters as soon as the entry is in its log. In etcd, it waits until it applies the entry.
//
// Students don't have to say which design they chose. The checker starts each run by allowing both, and rules one out
// when an election, a commit or a membership change contradicts it. A program that mixes the designs ends up
// contradicting both, which is a violation.
//
// READ NEXT  TimerChecks.swift

import Raft

/// When a membership change takes effect: as soon as its entry is written to the log, or once it's applied.
enum MembershipActivation: CaseIterable { case written, applied }

extension RaftChecker {
    /// The voters according to the last membership change in a member's log up to `index`, committed or not.
    func voters(of id: Int, upTo index: Int = .max) -> [Int] {
        guard stage >= .membership, let change = self[id].log.prefix(index).last(where: isMembershipChange) else {
            return initialVoters
        }
        return clients[change.request]?.members ?? initialVoters
    }

    /// The voters that a member is using now, assuming the given design.
    func voters(of id: Int, _ activation: MembershipActivation) -> [Int] {
        voters(of: id, upTo: activation == .written ? .max : self[id].applied)
    }

    /// Every configuration a member could use with its current log: the applied one, then each unapplied change.
    func possibleVoters(of id: Int) -> [[Int]] {
        let changes = self[id].log.dropFirst(self[id].applied).compactMap { clients[$0.request]?.members }
        return [voters(of: id, .applied)] + changes
    }

    /// Advice to add to a violation that the wrong voters could explain. Empty before the membership stage.
    var membershipHint: String {
        stage >= .membership ? " Membership also changes when an entry is replaced or a snapshot arrives." : ""
    }

    func isMembershipChange(_ entry: StudentEntry) -> Bool { clients[entry.request]?.members != nil }

    /// Rules out the designs that don't allow what a member just did. If none does, keeps them and returns false.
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

    /// Checks that a leader may append a membership change. Only one can be pending at a time, because configurations
    /// that are two changes apart can have majorities that don't overlap (thesis 4.1).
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
    /// Whether these member IDs include more than half of `voters`.
    func isMajority(of voters: [Int]) -> Bool { voters.count(where: contains) > voters.count / 2 }
}
