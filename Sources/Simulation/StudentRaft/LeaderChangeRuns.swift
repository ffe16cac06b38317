// LeaderChangeRuns.swift: scripted test runs that expose a follower's hidden bugs by making it the leader.
//
// A follower reveals little of its in-memory state. It can have the wrong membership or a corrupt state machine and
// still vote and acknowledge normally, and its next restart destroys the evidence.
//
// These scripts first put a member through something that's easy to get wrong: leading an earlier term, losing entries,
// restoring a snapshot or leaving the cluster. Then, without restarting it, they connect a bare majority that depends
// on it. The actions are defined in ScriptActions.swift, and n1 means the member with ID 1.
//
// READ NEXT  FaultInjector.swift

extension ScriptedRun {
    static var leaderChanges: [ScriptedRun] {
        bareMajorities + secondTerms + sharedSnapshots + undoneChanges + newMembers
    }

    // MARK: - Elections with a bare majority

    private static var bareMajorities: [ScriptedRun] {
        [splitVote(voters: 3), splitVote(voters: 5), newerTermBeatsLongerLog]
    }

    /// All members campaign at once and their requests are lost. A bare majority has to recover from that, and then the
    /// majority changes several times, so that a former leader can be elected again.
    private static func splitVote(voters: Int) -> ScriptedRun {
        ScriptedRun(stage: .elections, voters: voters) { cluster in
            for id in 1...voters { cluster.performAll(.timeout(id)) }
            cluster.performAll(.partition(Array(1...(voters / 2))), .requireProgress)
            for id in [1, 2, 1] { cluster.forceLeadership(to: id) }
        }
    }

    /// Only n1 and n3 stay connected. n1's log is longer but n3's ends in a newer term, so n1 has to vote for n3.
    private static var newerTermBeatsLongerLog: ScriptedRun {
        ScriptedRun(stage: .repair) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.put(count: 4, at: 1, reaching: [])
            cluster.establishLeader(2, followers: [3])
            cluster.performAll(.partition([2]), .requireProgress)
        }
    }

    // MARK: - Leading for a second time

    private static var secondTerms: [ScriptedRun] { [reelectedWithShorterLog, readAfterReelection] }

    /// n1 leads again with a shorter log than in its first term, so what it knew about its followers is now wrong.
    private static var reelectedWithShorterLog: ScriptedRun {
        ScriptedRun(stage: .repair, voters: 5) { cluster in
            cluster.establishLeader(1, followers: [2, 3, 4, 5])
            cluster.put(count: 7, at: 1, reaching: [2])
            cluster.establishLeader(3, followers: [4, 5])
            cluster.forceLeadership(to: 1)
        }
    }

    /// n1 served a get in its first term. In its second it doesn't yet know that a put is committed, so it has to wait
    /// before serving another.
    private static var readAfterReelection: ScriptedRun {
        ScriptedRun(stage: .reads) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.performAll(.request(.get("a"), at: 1), .deliverAll)
            cluster.establishLeader(2, followers: [1, 3])
            cluster.performAll(.partition([3]), .request(.put("a"), at: 2))
            cluster.deliver(until: { cluster.checker.clients.requests.last?.ok == true })
            cluster.elect(1, by: [3])
            cluster.performAll(.request(.get("a"), at: 1), .heartbeat(1), .deliverAll)
        }
    }

    // MARK: - Snapshots that share memory with the state machine

    private static var sharedSnapshots: [ScriptedRun] {
        [sendsOwnSnapshot(restarts: false), sendsOwnSnapshot(restarts: true), forwardsReceivedSnapshot]
    }

    /// n1 takes a snapshot, and reloads it from disk if it `restarts`. It applies more entries before sending the
    /// snapshot to n3, and those must not leak into it.
    private static func sendsOwnSnapshot(restarts: Bool) -> ScriptedRun {
        ScriptedRun(stage: .snapshots) { cluster in
            cluster.establishLeader(1, followers: [2])
            cluster.put(count: 2, at: 1, reaching: [2])
            cluster.performAll(.compact(1))
            if restarts { cluster.performAll(.crash(1)) }
            cluster.establishLeader(1, followers: [2])
            cluster.put(count: 3, at: 1, reaching: [2])
            cluster.forceLeadership(to: 3)
        }
    }

    /// n4 receives a snapshot, applies more entries, and then has to pass the unchanged snapshot on to n5.
    private static var forwardsReceivedSnapshot: ScriptedRun {
        ScriptedRun(stage: .snapshots, voters: 5) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.put(count: 2, at: 1, reaching: [2, 3])
            cluster.performAll(.compact(1), .partition([5]), .requireProgress)
            cluster.put(count: 2, at: 1, reaching: [2, 4])
            cluster.performAll(.partition([1, 2]), .requireProgress)
            cluster.forceLeadership(to: 5)
        }
    }

    // MARK: - Membership changes that are overwritten

    private static var undoneChanges: [ScriptedRun] {
        [
            undoneChange(of: 3, addsMemberFirst: false, bySnapshot: false),
            undoneChange(of: 3, addsMemberFirst: false, bySnapshot: true),
            undoneChange(of: 4, addsMemberFirst: false, bySnapshot: false),
            undoneChange(of: 4, addsMemberFirst: false, bySnapshot: true),
            undoneChange(of: 4, addsMemberFirst: true, bySnapshot: false),
            undoneChange(of: 4, addsMemberFirst: true, bySnapshot: true),
            undoneChange(of: 3, addsMemberFirst: true, bySnapshot: false),
            undoneChange(of: 3, addsMemberFirst: true, bySnapshot: true),
        ]
    }

    /// While cut off, n1 appends a change that adds or removes `target`. A new leader overwrites it with entries or a
    /// snapshot, so n1 has to revert to the previous voters. With `addsMemberFirst`, those aren't the initial ones.
    private static func undoneChange(of target: Int, addsMemberFirst: Bool, bySnapshot: Bool) -> ScriptedRun {
        ScriptedRun(stage: .membership) { cluster in
            cluster.establishLeader(1, followers: [2, 3, 4])
            if addsMemberFirst { cluster.addOrRemove(4) }
            cluster.performAll(.partition([1]), .request(.addOrRemove(target), at: 1), .deliverAll)
            cluster.establishLeader(2, followers: [3, 4])
            if bySnapshot { cluster.performAll(.requireProgress, .compact(2)) }
            cluster.forceLeadership(to: 1)
        }
    }

    // MARK: - Members that join and leave

    private static var newMembers: [ScriptedRun] {
        [
            memberRejoins, clusterShrinks, campaignAfterSnapshot, voteFromUnawareMember,
            voteForUnknownMember(bySnapshot: false), voteForUnknownMember(bySnapshot: true),
        ]
    }

    /// n4 joins and leads. It's then removed and added back, and has to lead again.
    private static var memberRejoins: ScriptedRun {
        ScriptedRun(stage: .membership) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.addOrRemove(4)
            cluster.forceLeadership(to: 4)
            cluster.performAll(.partition([]))
            for _ in 0..<2 { cluster.addOrRemove(4) }
            cluster.forceLeadership(to: 4)
        }
    }

    /// Two of five members leave, so two of the remaining three must be enough for a quorum.
    private static var clusterShrinks: ScriptedRun {
        ScriptedRun(stage: .membership, voters: 5) { cluster in
            cluster.establishLeader(1, followers: [2, 3, 4, 5])
            for id in [5, 4] { cluster.addOrRemove(id) }
            cluster.forceLeadership(to: 2)
        }
    }

    /// n3 learns from a snapshot that n4 was added, and campaigns before it gets any entries. Two votes are no longer
    /// enough.
    private static var campaignAfterSnapshot: ScriptedRun {
        ScriptedRun(stage: .membership) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.performAll(.partition([3]))
            cluster.addOrRemove(4)
            cluster.performAll(.compact(1), .partition([]), .heartbeat(1), .deliverAll)
            cluster.elect(3, by: [2])
        }
    }

    /// An election needs n4's vote, although n4 doesn't know yet that it's been added.
    private static var voteFromUnawareMember: ScriptedRun {
        ScriptedRun(stage: .membership) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.performAll(.partition([4]))
            cluster.addOrRemove(4)
            cluster.performAll(.partition([1]), .requireProgress)
        }
    }

    /// n3 missed the change that added n4. It must vote for n4 anyway, and later lead a cluster that includes it.
    private static func voteForUnknownMember(bySnapshot: Bool) -> ScriptedRun {
        ScriptedRun(stage: .membership) { cluster in
            cluster.establishLeader(1, followers: [2, 3])
            cluster.performAll(.partition([3]))
            cluster.addOrRemove(4)
            cluster.put(count: 1, at: 1, reaching: [4])
            if bySnapshot { cluster.performAll(.compact(4)) }
            cluster.performAll(.partition([1]), .requireProgress)
            cluster.forceLeadership(to: 3)
        }
    }
}
