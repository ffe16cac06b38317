// QuorumPartition.swift: decides which side of a network partition a student's Raft has to keep working on.
//
// Raft guarantees that any majority can make progress. Testing with all members connected hides many bugs, because a
// spare member can cast a vote that another wrongly denied, or lead when another can't. So we also require progress
// from a bare majority, where every member is needed (LivenessPhase.swift).
//
// During a membership change, though, even a correct program can need more than that. Suppose leader n1 removes itself
// from [1, 2, 3, 4], only its own log has that entry, and n4 is cut off. Now n1 no longer campaigns, and it rightly
// denies its vote to n2 and n3, whose logs are older. They still need three votes, so nobody can win. We don't require
// progress in such cases.
//
// If a side that should work has no leader, `diagnoseFailedElection` tells the student where the election got stuck.
//
// READ NEXT  StudentTrace.swift

extension StudentCluster {
    /// The connected members with which any correct program makes progress, or nil if neither side qualifies.
    var quorumPartition: [Int]? {
        if partitioned.isEmpty { return ids }
        let cutOff = ids.filter(partitioned.contains)
        let remaining = ids.filter { !partitioned.contains($0) }
        return [cutOff, remaining].first(where: mustMakeProgress)
    }

    private func mustMakeProgress(_ side: [Int]) -> Bool {
        guard let mostUpToDate = mostUpToDateMember(among: side) else { return false }

        // The progress check commits a put on this side only. In these stages the program can't repair diverging logs
        // yet, so this side's leader must not be deposed by a higher term when the partition heals.
        if stage == .replication || stage == .persistence {
            let highestTerm = side.map { checker[$0].term }.max()!
            guard side.isMajority(of: ids), ids.allSatisfy({ checker[$0].term <= highestTerm }) else { return false }
            if let leader = newestLeader, side.contains(leader) { return true }
            return mayLoseLeader
        }

        // The side must be a majority of every configuration its members might be using. Each member must also either
        // be able to campaign, or be a non-voter whose log is too old to block the best candidate.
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

    /// Explains why `side` has no leader, based on the messages in `sent` from `firstMessage` on. Returns an empty
    /// string if no member there considers itself a voter.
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

        // If they all granted their votes, the candidate failed to count them.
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
