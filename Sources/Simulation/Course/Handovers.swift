// Handovers.swift: stories in which one particular member has to lead, with a bare majority and without a restart.
//
// A follower shows little of its memory. With a wrong list of members or a wrong state machine, it still
// votes and acknowledges, and its next restart removes the evidence. These stories first give a member a past: it has
// led before, lost entries, restored a snapshot, or left the cluster. Then they make it the only one that can lead.
//
// READ NEXT  Troublemaker.swift

extension Story {
    static var handovers: [Story] { bareMajorities + secondTerms + sharedSnapshots + undoneChanges + newMembers }

    private static var bareMajorities: [Story] {
        [3, 5].map { voters in
            // All members are candidates whose requests are lost. Later, leaders change until one leads again.
            Story(stage: .elections, voters: voters) { run in
                for id in 1...voters { run.steps(.timeout(id)) }
                run.steps(.split(Array(1...(voters / 2))), .wait)
                for id in [1, 2, 1] { run.handOver(to: id) }
            }
        } + [
            // One log is longer, and the other has the later term.
            Story(stage: .repair) { run in
                run.lead(1, [2, 3])
                run.put(4, at: 1, reaching: [])
                run.lead(2, [3])
                run.steps(.split([2]), .wait)
            }
        ]
    }

    private static var secondTerms: [Story] {
        [
            // A member leads again with a log that is shorter than in its first term.
            Story(stage: .repair, voters: 5) { run in
                run.lead(1, [2, 3, 4, 5])
                run.put(7, at: 1, reaching: [2])
                run.lead(3, [4, 5])
                run.handOver(to: 1)
            },
            // A member has served gets in its first term. In its second, it does not know that a put is committed.
            Story(stage: .reads) { run in
                run.lead(1, [2, 3])
                run.steps(.request(.get("a"), at: 1), .settle)
                run.lead(2, [1, 3])
                run.steps(.split([3]), .request(.put("a"), at: 2))
                run.deliver { run.checker.clients.requests.last?.ok == true }
                run.elect(1, by: [3])
                run.steps(.request(.get("a"), at: 1), .heartbeat(1), .settle)
            },
        ]
    }

    /// A member applies more entries before it sends the snapshot that it has taken, read from its disk, or received.
    private static var sharedSnapshots: [Story] {
        [false, true].map { restarts in
            Story(stage: .snapshots) { run in
                run.lead(1, [2])
                run.put(2, at: 1, reaching: [2])
                run.steps(.compact(1))
                if restarts { run.steps(.crash(1)) }
                run.lead(1, [2])
                run.put(3, at: 1, reaching: [2])
                run.handOver(to: 3)
            }
        } + [
            Story(stage: .snapshots, voters: 5) { run in
                run.lead(1, [2, 3])
                run.put(2, at: 1, reaching: [2, 3])
                run.steps(.compact(1), .split([5]), .wait)
                run.put(2, at: 1, reaching: [2, 4])
                run.steps(.split([1, 2]), .wait)
                run.handOver(to: 5)
            }
        ]
    }

    /// A change that only n1 has is replaced, by entries or by a snapshot. Another change may have been committed before.
    private static var undoneChanges: [Story] {
        [(false, 3), (false, 4), (true, 4), (true, 3)].flatMap { hasGrown, other in
            [false, true].map { bySnapshot in
                Story(stage: .membership) { run in
                    run.lead(1, [2, 3, 4])
                    if hasGrown { run.change(4) }
                    run.steps(.split([1]), .request(.addOrRemove(other), at: 1), .settle)
                    run.lead(2, [3, 4])
                    if bySnapshot { run.steps(.wait, .compact(2)) }
                    run.handOver(to: 1)
                }
            }
        }
    }

    private static var newMembers: [Story] {
        [
            // A new member leads, leaves, returns, and leads again.
            Story(stage: .membership) { run in
                run.lead(1, [2, 3])
                run.change(4)
                run.handOver(to: 4)
                run.steps(.split([]))
                for _ in 0..<2 { run.change(4) }
                run.handOver(to: 4)
            },
            // Two of five members leave, so two of the others are a majority.
            Story(stage: .membership, voters: 5) { run in
                run.lead(1, [2, 3, 4, 5])
                for id in [5, 4] { run.change(id) }
                run.handOver(to: 2)
            },
            // A snapshot tells n3 that n4 was added, and n3 campaigns before it gets any entry.
            Story(stage: .membership) { run in
                run.lead(1, [2, 3])
                run.steps(.split([3]))
                run.change(4)
                run.steps(.compact(1), .split([]), .heartbeat(1), .settle)
                run.elect(3, by: [2])
            },
            // The majority needs the vote of a member that does not know yet that it is one.
            Story(stage: .membership) { run in
                run.lead(1, [2, 3])
                run.steps(.split([4]))
                run.change(4)
                run.steps(.split([1]), .wait)
            },
        ]
            + [false, true].map { bySnapshot in
                // n3 has missed that n4 was added. It must vote for n4, and then lead it.
                Story(stage: .membership) { run in
                    run.lead(1, [2, 3])
                    run.steps(.split([3]))
                    run.change(4)
                    run.put(1, at: 1, reaching: [4])
                    if bySnapshot { run.steps(.compact(4)) }
                    run.steps(.split([1]), .wait)
                    run.handOver(to: 3)
                }
            }
    }
}

extension StudentCluster {
    /// All members catch up, and one more put reaches only this one. No other member of its bare majority can now win.
    func handOver(to id: Int) {
        steps(.split([]), .wait)
        guard let leader = newestLeader else { return }
        if stage >= .repair {
            // This put uses a key of its own, so that it cannot overwrite a wrong value before a get finds it.
            connect(leader, [id])
            steps(.request(.put("c"), at: leader), .settle, .heartbeat(leader), .settle)
        }
        let voters = checker.voters(of: leader)
        let others = (voters.filter { $0 != leader } + [leader]).filter { $0 != id }
        connect(id, Array(others.prefix(voters.count / 2)))
        perform(.wait)
    }

    fileprivate func change(_ id: Int) { steps(.request(.addOrRemove(id), at: newestLeader ?? 1), .settle, .wait) }
}
