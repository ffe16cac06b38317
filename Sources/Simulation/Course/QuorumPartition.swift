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
        if partitioned.isEmpty { return ids }
        let cutOff = ids.filter(partitioned.contains)
        let remaining = ids.filter { !partitioned.contains($0) }
        return [cutOff, remaining].first(where: mustMakeProgress)
    }

    private func mustMakeProgress(_ side: [Int]) -> Bool {
        guard let mostUpToDate = mostUpToDateMember(among: side) else { return false }

        if stage == .replication || stage == .persistence {
            let highestTerm = side.map { checker[$0].term }.max()!
            guard side.isMajority(of: ids), ids.allSatisfy({ checker[$0].term <= highestTerm }) else { return false }
            if let leader = newestLeader, side.contains(leader) { return true }
            return mayLoseLeader
        }

        return side.allSatisfy { id in
            let configurations = checker.possibleVoters(of: id)
            let appliedVoters = configurations[0]
            let mayCampaign = configurations.allSatisfy { $0.contains(id) }
            let onlyVotes = !appliedVoters.contains(id) && lastEntry(of: id) < lastEntry(of: mostUpToDate)
            return configurations.allSatisfy(side.isMajority) && (mayCampaign || onlyVotes)
        }
    }

    /// The end of a member's log. Tuples compare by term and then by index, just as voters compare logs (paper, 5.4.1).
    private func lastEntry(of id: Int) -> (term: Int, index: Int) {
        (checker[id].log.last?.term ?? 0, checker[id].log.count)
    }

    private func mostUpToDateMember(among side: [Int]) -> Int? { side.max { lastEntry(of: $0) < lastEntry(of: $1) } }

    /// Follows the campaigns of the member that all others would have to vote for, up to the first thing that is missing.
    func diagnoseFailedElection(among side: [Int], since firstMessage: Int) -> String {
        // Everyone should be willing to vote for the member with the most up-to-date log, so follow its campaigns.
        guard let id = mostUpToDateMember(among: side.filter { checker.voters(of: $0).contains($0) }) else { return "" }
        let voters = checker.voters(of: id)
        let messages = sent[firstMessage...]
        let others = voters.filter { $0 != id && side.contains($0) }
        let intro = "No log is newer than n\(id)'s, according to which the members are \(voters)."
        let advice = checker.membershipHint

        // Did it ask every reachable voter?
        let requests = messages.filter { $0.from == id && [.vote, .preVote].contains($0.kind) }
        let asked = Set(requests.map(\.to))
        if asked.isEmpty { return "\(intro) But on a `timeout`, n\(id) does not ask for votes." }
        if !others.allSatisfy(asked.contains) { return "\(intro) But n\(id) asks only \(asked.sorted()).\(advice)" }

        let grants = messages.filter { $0.to == id && $0.ok && [.voteReply, .preVoteReply].contains($0.kind) }
        let supporters = grants.map(\.from)
        guard let refuser = others.first(where: { !supporters.contains($0) }) else {
            return "\(intro) It gets votes from \(others), which make a majority together with its own.\(advice)"
        }

        // Otherwise, a voter is withholding a vote that it should grant.
        let candidateLast = lastEntry(of: id)
        let refuserLast = lastEntry(of: refuser)
        let ending = stage >= .membership ? ", and the voter's member list does not matter at all." : "."
        return """
            \(intro) It ends with entry \(candidateLast.index) of term \(candidateLast.term), but n\(refuser), whose \
            log ends with entry \(refuserLast.index) of term \(refuserLast.term), never gives n\(id) its vote. Each \
            new term frees the vote. The indexes matter only if the last terms are equal\(ending)
            """
    }
}
