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
        let rest = possibleActivations.filter(allows)
        if !rest.isEmpty { possibleActivations = rest }
        return !rest.isEmpty
    }

    /// The members that have an entry of this leader on disk, as far as the leader can know.
    func durableReplicas(of index: Int, leader id: Int) -> [Int] {
        ids.filter {
            ($0 == id || self[id].acknowledged[$0] ?? 0 >= index) && index <= self[$0].durable
                && self[$0].term(at: index) == self[id].term(at: index)
        }
    }

    func mayCommit(_ index: Int, leader id: Int, _ activation: MembershipActivation) -> Bool {
        if durableReplicas(of: index, leader: id).isMajority(of: voters(of: id, activation)) { return true }
        // In one answer, a leader can commit a change, apply it, and commit more with the new members.
        guard activation == .applied, let change = self[id].log.prefix(index - 1).lastIndex(where: isMembershipChange)
        else {
            return false
        }
        return (change < committed.count || mayCommit(change + 1, leader: id, activation))
            && durableReplicas(of: index, leader: id).isMajority(of: voters(of: id, upTo: change + 1))
    }

    func checkMembershipChange(by id: Int) throws(CourseViolation) {
        let state = self[id]
        if let last = state.log.lastIndex(where: isMembershipChange), !hasCommitted(id, at: last + 1) {
            throw CourseViolation(
                raft: .oneChangeAtATime, "n\(id) appends a change while the one at \(last + 1) is not committed.")
        }
        guard narrowActivations({ $0 == .applied || committed.contains { $0.entry.term == state.term } }) else {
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
        let silent = ids.filter { $0 != id && newestDelivered[$0] ?? -1 < get.firstMessage }
        // The members may have changed while the get waited.
        let lists = (min(get.applied, self[id].log.count)...self[id].log.count).map { voters(of: id, upTo: $0) }
        guard lists.allSatisfy(silent.isMajority) else { return }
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
