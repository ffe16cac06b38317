// LeaderChangeRuns.swift: stories in which one particular member has to lead, with a bare majority and without a restart.
//
// A follower shows little of its memory. With a wrong list of members or a wrong state machine, it still
// votes and acknowledges, and its next restart removes the evidence. These stories first give a member a past: it has
// led before, lost entries, restored a snapshot, or left the cluster. Then they make it the only one that can lead.
//
// READ NEXT  FaultInjector.swift

extension ScriptedRun {
    static var leaderChanges: [ScriptedRun] {
        bareMajorities + secondTerms + sharedSnapshots + undoneChanges + newMembers
    }

    private static var bareMajorities: [ScriptedRun] {
        [3, 5].map { voters in
            // All members are candidates whose requests are lost. Later, leaders change until one leads again.
            ScriptedRun(stage: .elections, voters: voters) { cluster in
                for id in 1...voters { cluster.performAll(.timeout(id)) }
                cluster.performAll(.partition(Array(1...(voters / 2))), .requireProgress)
                for id in [1, 2, 1] { cluster.forceLeadership(to: id) }
            }
        } + [
            // One log is longer, and the other has the later term.
            ScriptedRun(stage: .repair) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.put(4, at: 1, reaching: [])
                cluster.establishLeader(2, followers: [3])
                cluster.performAll(.partition([2]), .requireProgress)
            }
        ]
    }

    private static var secondTerms: [ScriptedRun] {
        [
            // A member leads again with a log that is shorter than in its first term.
            ScriptedRun(stage: .repair, voters: 5) { cluster in
                cluster.establishLeader(1, followers: [2, 3, 4, 5])
                cluster.put(7, at: 1, reaching: [2])
                cluster.establishLeader(3, followers: [4, 5])
                cluster.forceLeadership(to: 1)
            },
            // A member has served gets in its first term. In its second, it does not know that a put is committed.
            ScriptedRun(stage: .reads) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.performAll(.request(.get("a"), at: 1), .deliverAll)
                cluster.establishLeader(2, followers: [1, 3])
                cluster.performAll(.partition([3]), .request(.put("a"), at: 2))
                cluster.deliver { cluster.checker.clients.requests.last?.ok == true }
                cluster.elect(1, by: [3])
                cluster.performAll(.request(.get("a"), at: 1), .heartbeat(1), .deliverAll)
            },
        ]
    }

    /// A member applies more entries before it sends the snapshot that it has taken, read from its disk, or received.
    private static var sharedSnapshots: [ScriptedRun] {
        [false, true].map { restarts in
            ScriptedRun(stage: .snapshots) { cluster in
                cluster.establishLeader(1, followers: [2])
                cluster.put(2, at: 1, reaching: [2])
                cluster.performAll(.compact(1))
                if restarts { cluster.performAll(.crash(1)) }
                cluster.establishLeader(1, followers: [2])
                cluster.put(3, at: 1, reaching: [2])
                cluster.forceLeadership(to: 3)
            }
        } + [
            ScriptedRun(stage: .snapshots, voters: 5) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.put(2, at: 1, reaching: [2, 3])
                cluster.performAll(.compact(1), .partition([5]), .requireProgress)
                cluster.put(2, at: 1, reaching: [2, 4])
                cluster.performAll(.partition([1, 2]), .requireProgress)
                cluster.forceLeadership(to: 5)
            }
        ]
    }

    /// A change that only n1 has is replaced, by entries or by a snapshot. Another change may have been committed before.
    private static var undoneChanges: [ScriptedRun] {
        [(false, 3), (false, 4), (true, 4), (true, 3)].flatMap { hasGrown, other in
            [false, true].map { bySnapshot in
                ScriptedRun(stage: .membership) { cluster in
                    cluster.establishLeader(1, followers: [2, 3, 4])
                    if hasGrown { cluster.addOrRemove(4) }
                    cluster.performAll(.partition([1]), .request(.addOrRemove(other), at: 1), .deliverAll)
                    cluster.establishLeader(2, followers: [3, 4])
                    if bySnapshot { cluster.performAll(.requireProgress, .compact(2)) }
                    cluster.forceLeadership(to: 1)
                }
            }
        }
    }

    private static var newMembers: [ScriptedRun] {
        [
            // A new member leads, leaves, returns, and leads again.
            ScriptedRun(stage: .membership) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.addOrRemove(4)
                cluster.forceLeadership(to: 4)
                cluster.performAll(.partition([]))
                for _ in 0..<2 { cluster.addOrRemove(4) }
                cluster.forceLeadership(to: 4)
            },
            // Two of five members leave, so two of the others are a majority.
            ScriptedRun(stage: .membership, voters: 5) { cluster in
                cluster.establishLeader(1, followers: [2, 3, 4, 5])
                for id in [5, 4] { cluster.addOrRemove(id) }
                cluster.forceLeadership(to: 2)
            },
            // A snapshot tells n3 that n4 was added, and n3 campaigns before it gets any entry.
            ScriptedRun(stage: .membership) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.performAll(.partition([3]))
                cluster.addOrRemove(4)
                cluster.performAll(.compact(1), .partition([]), .heartbeat(1), .deliverAll)
                cluster.elect(3, by: [2])
            },
            // The majority needs the vote of a member that does not know yet that it is one.
            ScriptedRun(stage: .membership) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.performAll(.partition([4]))
                cluster.addOrRemove(4)
                cluster.performAll(.partition([1]), .requireProgress)
            },
        ]
            + [false, true].map { bySnapshot in
                // n3 has missed that n4 was added. It must vote for n4, and then lead it.
                ScriptedRun(stage: .membership) { cluster in
                    cluster.establishLeader(1, followers: [2, 3])
                    cluster.performAll(.partition([3]))
                    cluster.addOrRemove(4)
                    cluster.put(1, at: 1, reaching: [4])
                    if bySnapshot { cluster.performAll(.compact(4)) }
                    cluster.performAll(.partition([1]), .requireProgress)
                    cluster.forceLeadership(to: 3)
                }
            }
    }
}

extension StudentCluster {
    /// All members catch up, and one more put reaches only this one. No other member of its bare majority can now win.
    func forceLeadership(to id: Int) {
        performAll(.partition([]), .requireProgress)
        guard let leader = newestLeader else { return }
        if stage >= .repair {
            // This put uses a key of its own, so that it cannot overwrite a wrong value before a get finds it.
            connect(leader, onlyTo: [id])
            performAll(.request(.put("c"), at: leader), .deliverAll, .heartbeat(leader), .deliverAll)
        }
        let voters = checker.voters(of: leader)
        let others = (voters.filter { $0 != leader } + [leader]).filter { $0 != id }
        connect(id, onlyTo: Array(others.prefix(voters.count / 2)))
        perform(.requireProgress)
    }

    fileprivate func addOrRemove(_ id: Int) {
        performAll(.request(.addOrRemove(id), at: newestLeader ?? 1), .deliverAll, .requireProgress)
    }
}
