// ScriptedRuns.swift: runs that bring about a rare order of events on purpose.
//
// Chance needs thousands of runs until a leader is deposed, is elected again, and then receives the one old reply that
// fits. A story goes there directly. It knows nothing about the program: it cuts and heals links, and delivers
// whatever was sent. The checks are the same as in any other run, so a story cannot reject a correct program.
//
// Each story belongs to the stage that introduces its danger, and is repeated in all later ones. Random runs also
// continue it from any of its steps (PrefixSearch.swift).
//
// READ NEXT  LeaderChangeRuns.swift

struct ScriptedRun {
    let stage: Stage
    var voters = 3
    let play: (StudentCluster) -> Void

    static func all(upTo stage: Stage) -> [ScriptedRun] {
        (elections + logs + snapshots + reads + changes + clients + leaderChanges).filter { $0.stage <= stage }
    }

    private static var elections: [ScriptedRun] {
        [
            // Two candidates ask the same voter, which restarts in between if the stage has crashes.
            ScriptedRun(stage: .elections) { run in
                run.performAll(.timeout(1), .timeout(2))
                run.elect(1, by: [3], campaigns: 0)
                run.performAll(.deliverAll)
                run.restart(3)
                run.echo(to: 3, newestFirst: true)
                run.restart(1)
                run.echo(to: 1, 2, 3)
            },
            // Votes arrive twice, and in later terms.
            ScriptedRun(stage: .elections, voters: 5) { run in
                run.elect(1, by: [2], campaigns: 1)
                run.echo(to: 1)
                run.elect(1, by: [3], campaigns: 1)
                run.echo(to: 1)
                run.establishLeader(5, [2, 3, 4])
                run.echo(to: 2, 3, 4, 1, 5)
            },
            // A leader and a candidate learn of a later term only from replies.
            ScriptedRun(stage: .elections) { run in
                run.establishLeader(1, [2, 3])
                run.establishLeader(2, [3])
                run.performAll(
                    .partition([]), .heartbeat(1), .deliverAll, .partition([3]), .timeout(3), .timeout(3), .timeout(3))
                run.performAll(.deliverAll, .partition([]), .timeout(1), .deliverAll)
                run.echo(to: 1, 2, 3)
            },
        ]
    }

    private static var logs: [ScriptedRun] {
        [
            // One follower acknowledges again and again, and old appends follow newer ones.
            ScriptedRun(stage: .replication, voters: 5) { run in
                run.establishLeader(1, [2, 3, 4, 5])
                run.put(3, at: 1, reaching: [2])
                run.echo(to: 2, 1)
                run.put(2, at: 1, reaching: [2, 3])
                run.echo(to: 4, 3, 1, newestFirst: true)
            },
            // Figure 8 of the paper: old entries reach a majority, a few at a time.
            ScriptedRun(stage: .repair) { run in
                run.establishLeader(1, [2, 3])
                run.put(5, at: 1, reaching: [])
                run.elect(3, by: [2])
                run.establishLeader(1, [2])
                run.audit(3)
            },
            // A long log of an old term meets a short one of a newer term.
            ScriptedRun(stage: .repair) { run in
                run.establishLeader(1, [2, 3])
                run.put(4, at: 1, reaching: [])
                run.establishLeader(2, [3])
                run.put(2, at: 2, reaching: [3])
                run.elect(1, by: [3])
                run.establishLeader(3, [2])
                run.audit(3)
                run.echo(to: 1, newestFirst: true)
                run.audit(1)
            },
            // A leader's entries are replaced, and it leads again: its old replies fit its role, but not its log.
            ScriptedRun(stage: .repair, voters: 5) { run in
                run.establishLeader(1, [2, 3, 4, 5])
                run.put(5, at: 1, reaching: [2])
                run.establishLeader(3, [4, 5])
                run.put(1, at: 3, reaching: [1, 4, 5])
                run.elect(1, by: [4, 5])
                run.put(2, at: 1, reaching: [4])
                run.echo(to: 1, 2)
            },
        ]
    }

    private static var snapshots: [ScriptedRun] {
        [false, true].flatMap { variant in
            [
                // A snapshot arrives again when the follower has applied more, and then when it has a newer snapshot.
                ScriptedRun(stage: .snapshots) { run in
                    run.leaveBehind(3)
                    run.put(3, at: 1, reaching: [2, 3])
                    if variant { run.performAll(.compact(3), .crash(3)) }
                    run.echo(to: 3, only: .snapshot)
                    run.put(1, at: 1, reaching: [2, 3])
                    run.echo(to: 3)
                    run.audit(3)
                },
                // Late appends overtake a snapshot. The follower has acknowledged later entries, or even applied them.
                ScriptedRun(stage: .snapshots) { run in
                    run.establishLeader(1, [2, 3])
                    run.performAll(.partition([3]), .request(.put("a"), at: 1), .request(.put("b"), at: 1))
                    run.deliver { run.checker.clients.requests.first?.ok == true }
                    run.performAll(.compact(1), .heartbeat(1), .holdMessages)
                    run.echo(to: 3, only: .append)
                    if variant {
                        run.performAll(.deliverAll)
                        run.put(3, at: 1, reaching: [2, 3])
                    }
                    run.echo(to: 3, only: .snapshot)
                    run.performAll(variant ? .heartbeat(1) : .timeout(3), .deliverAll)
                    run.audit(3)
                },
                // A snapshot replaces a longer log of an old term. Its sender is deposed, and the snapshot arrives again.
                ScriptedRun(stage: .snapshots) { run in
                    run.establishLeader(3, [1, 2])
                    run.put(6, at: 3, reaching: [])
                    run.leaveBehind(3, untilSnapshot: true)
                    run.performAll(variant ? .crash(3) : .timeout(3))
                    run.audit(3)
                    run.echo(to: 3, 2)
                },
            ]
        }
    }

    private static var reads: [ScriptedRun] {
        [false, true].flatMap { variant in
            [
                // Confirmations of earlier reads arrive again, also those from before the leader's last election.
                ScriptedRun(stage: .reads) { run in
                    run.establishLeader(1, [2, 3])
                    for _ in 0..<4 { run.performAll(.request(.get("a"), at: 1), .deliverAll) }
                    if variant { run.performAll(.crash(1)) } else { run.establishLeader(2, [1, 3]) }
                    run.establishLeader(1, [2, 3])
                    run.echo(to: 2, 3)
                    run.performAll(.request(.get("a"), at: 1), .deliverAll)
                    run.establishLeader(2, [3])
                    run.put(1, at: 2, reaching: [3])
                    run.performAll(.request(.get("a"), at: 1), .partition([]))
                    run.echo(to: 1)
                },
                // A new leader does not know that a put is committed, and a follower that lacks it confirms the read.
                ScriptedRun(stage: .reads) { run in
                    run.establishLeader(1, [2, 3])
                    run.performAll(.partition([3]), .request(.put("a"), at: 1))
                    run.deliver { run.checker.clients.requests.last?.ok == true }
                    run.elect(2, by: [3])
                    if variant { run.performAll(.holdMessages) }
                    run.performAll(.request(.get("a"), at: 2), .heartbeat(2))
                    run.deliver()
                },
                // A second get arrives while the confirmations of the first are on their way.
                ScriptedRun(stage: .reads, voters: variant ? 5 : 3) { run in
                    run.establishLeader(1, Array(run.ids.dropFirst()))
                    run.performAll(.request(.get("a"), at: 1))
                    run.deliver { run.sent.last?.to == 1 }
                    run.performAll(.request(.get("a"), at: 1))
                    run.echo(to: 1)
                },
            ]
        }
    }

    private static var changes: [ScriptedRun] {
        let endings: [(StudentCluster) -> Void] = [
            // A change reaches a new leader at once, and another one follows.
            { run in
                run.elect(2, by: [3])
                run.performAll(.request(.addOrRemove(4), at: 2), .request(.addOrRemove(1), at: 2), .deliverAll)
                run.performAll(.request(.addOrRemove(3), at: 2), .request(.addOrRemove(4), at: 2))
            },
            // A leader removes itself, and only one of the others receives that entry.
            { run in
                run.performAll(
                    .partition([1, 2]), .request(.addOrRemove(1), at: 1), .deliverAll, .partition([]), .heartbeat(1),
                    .deliverAll)
                run.performAll(.request(.put("a"), at: 1), .deliverAll, .timeout(1), .deliverAll)
            },
            // A change that is in a log during a compaction is replaced.
            { run in
                run.performAll(.partition([1]), .request(.addOrRemove(3), at: 1), .deliverAll, .compact(1))
                run.establishLeader(2, [3])
                run.put(1, at: 2, reaching: [1, 3])
                run.establishLeader(1, [3])
                run.put(1, at: 1, reaching: [3])
                run.performAll(.compact(1), .crash(1), .crash(2))
            },
            // The votes and acknowledgements of a removed member do not count.
            { run in
                run.put(1, at: 1, reaching: [4])
                run.echo(to: 4, 1)
                run.elect(4, by: [2])
                run.elect(2, by: [4])
            },
            // A member learns of a change from a snapshot, or from its disk.
            { run in
                run.performAll(.partition([3]), .request(.addOrRemove(4), at: 1), .deliverAll)
                run.leaveBehind(3, from: [2, 4])
                run.performAll(.crash(2))
                run.establishLeader(2, [3])
                run.establishLeader(3, [2])
            },
        ]
        return endings.map { ending in
            ScriptedRun(stage: .membership) { run in
                // The removal shows whether the program uses a change before it is committed (QuorumChecks.swift).
                run.establishLeader(1, [2, 3, 4])
                run.performAll(.request(.addOrRemove(4), at: 1), .deliverAll, .heartbeat(1), .deliverAll)
                run.performAll(.partition([1, 2]), .request(.addOrRemove(4), at: 1), .deliverAll)
                run.put(1, at: 1, reaching: [2, 3, 4])
                ending(run)
            }
        }
    }

    private static var clients: [ScriptedRun] {
        [
            // The changes that a watch waits for arrive in a snapshot.
            ScriptedRun(stage: .store) { run in
                run.performAll(.request(.watch("a", back: 1), at: 3), .request(.watch("b", back: 1), at: 3))
                run.leaveBehind(3)
                run.performAll(.request(.watch("a", back: 3), at: 3))
                run.audit(3)
                run.performAll(.request(.get("a", back: 4), at: 3), .deliverAll)
            },
            // Both copies of a put are in the log before either is applied, and a third follows the client's next put.
            ScriptedRun(stage: .retries) { run in
                run.establishLeader(1, [2, 3])
                run.performAll(.request(.put("a"), at: 1), .request(.retryPut(back: 1), at: 1), .deliverAll)
                run.performAll(
                    .request(.put("a"), at: 1), .deliverAll, .request(.retryPut(back: 2), at: 1), .deliverAll)
                run.performAll(.request(.put("a"), at: 1), .request(.put("a"), at: 1), .deliverAll)
                run.performAll(.request(.retryPut(back: 2), at: 1), .deliverAll)
                run.audit(2)
            },
        ]
            + [false, true].map { restarts in
                // The new leader knows the first copy only from a snapshot.
                ScriptedRun(stage: .retries) { run in
                    run.leaveBehind(3)
                    if restarts { run.performAll(.crash(3)) }
                    run.establishLeader(3, [1, 2])
                    run.performAll(.request(.retryPut(back: 1), at: 3), .deliverAll)
                    run.audit(3)
                }
            }
    }
}

/// The actions of which stories consist. Each becomes ordinary steps, which the shrinker can delete one by one.
extension StudentCluster {
    func performAll(_ steps: Step...) { steps.forEach(perform) }

    func connect(_ id: Int, _ others: [Int]) {
        perform(.partition(others.count + 1 >= ids.count ? [] : ([id] + others).sorted()))
    }

    fileprivate func restart(_ id: Int) { if stage >= .persistence { perform(.crash(id)) } }

    /// Delivers messages in order until `isDone`. It stops after 200, which are enough for a correct program.
    func deliver(until isDone: () -> Bool = { false }) {
        for _ in 0..<200 where nextToDeliver < sent.count && !isDone() { perform(.deliverNext) }
    }

    /// Lets these voters elect a member. Stops as soon as it leads, before any other member knows that.
    func elect(_ id: Int, by voters: [Int], campaigns: Int = 3) {
        var leads: Bool { checker[id].role == .leader && voters.allSatisfy { checker[$0].term <= checker[id].term } }
        connect(id, voters)
        if campaigns == 0 { deliver { leads } }
        for _ in 0..<campaigns where !leads {
            perform(.holdMessages)
            perform(checker[id].role == .leader ? .heartbeat(id) : .timeout(id))
            deliver { leads }
        }
    }

    func establishLeader(_ id: Int, _ followers: [Int]) {
        elect(id, by: followers)
        performAll(.deliverAll, .heartbeat(id), .deliverAll)
    }

    func put(_ count: Int, at id: Int, reaching followers: [Int]) {
        connect(id, followers)
        for number in 0..<count { performAll(.request(.put(number == 1 ? "b" : "a"), at: id), .deliverAll) }
        performAll(.heartbeat(id), .deliverAll)
    }

    /// Everything that was ever sent to these members arrives, whether it has arrived before or not.
    fileprivate func echo(to members: Int..., only kind: StudentMessage.Kind? = nil, newestFirst: Bool = false) {
        perform(.partition([]))
        for id in members {
            let positions = sent.indices.filter { sent[$0].to == id && sent[$0].kind == kind ?? sent[$0].kind }
            for position in newestFirst ? positions.reversed() : positions { perform(delivery(of: position)) }
        }
    }

    /// n1 commits puts without this member, and then has only a snapshot for it. The restart leaves it no old entries.
    fileprivate func leaveBehind(_ id: Int, from followers: [Int] = [2], untilSnapshot: Bool = false) {
        establishLeader(1, followers)
        put(3, at: 1, reaching: followers)
        performAll(.compact(1), .crash(1))
        establishLeader(1, followers)
        var isDone: Bool { untilSnapshot && checker[id].snapshot.index > 0 }
        for _ in 0..<2 where !isDone {
            performAll(.partition([]), .heartbeat(1))
            deliver { isDone }
        }
    }

    /// Makes a member the leader and sends it puts, because only a leader's replies show what is in its state machine.
    fileprivate func audit(_ id: Int) {
        establishLeader(id, ids.filter { $0 != id })
        put(2, at: id, reaching: ids.filter { $0 != id })
    }
}
