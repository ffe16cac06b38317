// QuorumPartition.swift: which side of a split network must work without the other, and why it has no leader.
//
// Raft promises that any majority is enough. If all members are connected, a spare one hides many mistakes: it gives
// the vote that another has wrongly refused, or leads in place of a member that cannot. A bare majority has no spare.
//
// While the members change, even a correct program can need more. A leader removes itself from [1, 2, 3, 4], and only
// its own log has that entry. On the side [1, 2, 3] it no longer campaigns, and rightly refuses the other two, which
// need three votes. Nothing is demanded of such a side.
//
// READ NEXT  StudentTrace.swift

extension StudentCluster {
    /// The connected members on which every correct program makes progress, if there are any.
    var quorumPartition: [Int]? {
        partitioned.isEmpty
            ? ids : [ids.filter(partitioned.contains), ids.filter { !partitioned.contains($0) }].first(where: mustMakeProgress)
    }

    private func mustMakeProgress(_ side: [Int]) -> Bool {
        guard let newest = newestLog(among: side) else { return false }
        if stage == .replication || stage == .persistence {
            // The step `wait` commits a put on this side only. Programs of these stages cannot repair logs yet, so the
            // side's leader must not be deposed when the split ends.
            let term = side.map { checker[$0].term }.max()!
            let hasLeader = newestLeader.map(side.contains) ?? false
            return side.isMajority(of: ids) && ids.allSatisfy { checker[$0].term <= term }
                && (hasLeader || mayLoseLeader)
        }
        return side.allSatisfy { id in
            let lists = checker.possibleVoters(of: id)
            let mayCampaign = lists.allSatisfy { $0.contains(id) }
            let onlyVotes = !lists[0].contains(id) && end(ofLog: id) < end(ofLog: newest)
            return lists.allSatisfy(side.isMajority) && (mayCampaign || onlyVotes)
        }
    }

    private func end(ofLog id: Int) -> (term: Int, index: Int) {
        (checker[id].log.last?.term ?? 0, checker[id].log.count)
    }

    private func newestLog(among side: [Int]) -> Int? { side.max { end(ofLog: $0) < end(ofLog: $1) } }

    /// Follows the campaigns of the member that all others would have to vote for, up to the first thing that is missing.
    func diagnoseFailedElection(among side: [Int], since firstMessage: Int) -> String {
        guard let id = newestLog(among: side.filter { checker.voters(of: $0).contains($0) }) else { return "" }
        let voters = checker.voters(of: id)
        let messages = sent[firstMessage...]
        let others = voters.filter { $0 != id && side.contains($0) }
        let asked = Set(messages.filter { $0.from == id && [.vote, .preVote].contains($0.kind) }.map(\.to))
        let grants = messages.filter { $0.to == id && $0.ok && [.voteReply, .preVoteReply].contains($0.kind) }
        let start = "No log is newer than n\(id)'s, according to which the members are \(voters)."
        let advice = checker.membershipHint
        if asked.isEmpty { return "\(start) But on a `timeout`, n\(id) does not ask for votes." }
        if !others.allSatisfy(asked.contains) { return "\(start) But n\(id) asks only \(asked.sorted()).\(advice)" }
        guard let refuser = others.first(where: { !grants.map(\.from).contains($0) }) else {
            return "\(start) It gets votes from \(others), which make a majority together with its own.\(advice)"
        }
        let own = end(ofLog: id)
        let other = end(ofLog: refuser)
        return "\(start) It ends with entry \(own.index) of term \(own.term), but n\(refuser), whose log ends with "
            + "entry \(other.index) of term \(other.term), never gives n\(id) its vote. Each new term frees the vote. "
            + "The indexes matter only if the last terms are equal"
            + (stage >= .membership ? ", and the voter's member list does not matter at all." : ".")
    }
}
