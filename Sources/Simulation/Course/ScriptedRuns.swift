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
            ScriptedRun(stage: .elections) { cluster in
                cluster.performAll(.timeout(1), .timeout(2))
                cluster.elect(1, by: [3], campaigns: 0)
                cluster.performAll(.deliverAll)
                cluster.crashIfPersistent(3)
                cluster.redeliver(to: 3, newestFirst: true)
                cluster.crashIfPersistent(1)
                cluster.redeliver(to: 1, 2, 3)
            },
            // Votes arrive twice, and in later terms.
            ScriptedRun(stage: .elections, voters: 5) { cluster in
                cluster.elect(1, by: [2], campaigns: 1)
                cluster.redeliver(to: 1)
                cluster.elect(1, by: [3], campaigns: 1)
                cluster.redeliver(to: 1)
                cluster.establishLeader(5, followers: [2, 3, 4])
                cluster.redeliver(to: 2, 3, 4, 1, 5)
            },
            // A leader and a candidate learn of a later term only from replies.
            ScriptedRun(stage: .elections) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.establishLeader(2, followers: [3])
                cluster.performAll(
                    .partition([]), .heartbeat(1), .deliverAll, .partition([3]), .timeout(3), .timeout(3), .timeout(3))
                cluster.performAll(.deliverAll, .partition([]), .timeout(1), .deliverAll)
                cluster.redeliver(to: 1, 2, 3)
            },
        ]
    }

    private static var logs: [ScriptedRun] {
        [
            // One follower acknowledges again and again, and old appends follow newer ones.
            ScriptedRun(stage: .replication, voters: 5) { cluster in
                cluster.establishLeader(1, followers: [2, 3, 4, 5])
                cluster.put(3, at: 1, reaching: [2])
                cluster.redeliver(to: 2, 1)
                cluster.put(2, at: 1, reaching: [2, 3])
                cluster.redeliver(to: 4, 3, 1, newestFirst: true)
            },
            // Figure 8 of the paper: old entries reach a majority, a few at a time.
            ScriptedRun(stage: .repair) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.put(5, at: 1, reaching: [])
                cluster.elect(3, by: [2])
                cluster.establishLeader(1, followers: [2])
                cluster.exposeStateMachine(3)
            },
            // A long log of an old term meets a short one of a newer term.
            ScriptedRun(stage: .repair) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.put(4, at: 1, reaching: [])
                cluster.establishLeader(2, followers: [3])
                cluster.put(2, at: 2, reaching: [3])
                cluster.elect(1, by: [3])
                cluster.establishLeader(3, followers: [2])
                cluster.exposeStateMachine(3)
                cluster.redeliver(to: 1, newestFirst: true)
                cluster.exposeStateMachine(1)
            },
            // A leader's entries are replaced, and it leads again: its old replies fit its role, but not its log.
            ScriptedRun(stage: .repair, voters: 5) { cluster in
                cluster.establishLeader(1, followers: [2, 3, 4, 5])
                cluster.put(5, at: 1, reaching: [2])
                cluster.establishLeader(3, followers: [4, 5])
                cluster.put(1, at: 3, reaching: [1, 4, 5])
                cluster.elect(1, by: [4, 5])
                cluster.put(2, at: 1, reaching: [4])
                cluster.redeliver(to: 1, 2)
            },
        ]
    }

    private static var snapshots: [ScriptedRun] {
        [false, true].flatMap { variant in
            [
                // A snapshot arrives again when the follower has applied more, and then when it has a newer snapshot.
                ScriptedRun(stage: .snapshots) { cluster in
                    cluster.catchUpBySnapshot(3)
                    cluster.put(3, at: 1, reaching: [2, 3])
                    if variant { cluster.performAll(.compact(3), .crash(3)) }
                    cluster.redeliver(to: 3, only: .snapshot)
                    cluster.put(1, at: 1, reaching: [2, 3])
                    cluster.redeliver(to: 3)
                    cluster.exposeStateMachine(3)
                },
                // Late appends overtake a snapshot. The follower has acknowledged later entries, or even applied them.
                ScriptedRun(stage: .snapshots) { cluster in
                    cluster.establishLeader(1, followers: [2, 3])
                    cluster.performAll(.partition([3]), .request(.put("a"), at: 1), .request(.put("b"), at: 1))
                    cluster.deliver { cluster.checker.clients.requests.first?.ok == true }
                    cluster.performAll(.compact(1), .heartbeat(1), .holdMessages)
                    cluster.redeliver(to: 3, only: .append)
                    if variant {
                        cluster.performAll(.deliverAll)
                        cluster.put(3, at: 1, reaching: [2, 3])
                    }
                    cluster.redeliver(to: 3, only: .snapshot)
                    cluster.performAll(variant ? .heartbeat(1) : .timeout(3), .deliverAll)
                    cluster.exposeStateMachine(3)
                },
                // A snapshot replaces a longer log of an old term. Its sender is deposed, and the snapshot arrives again.
                ScriptedRun(stage: .snapshots) { cluster in
                    cluster.establishLeader(3, followers: [1, 2])
                    cluster.put(6, at: 3, reaching: [])
                    cluster.catchUpBySnapshot(3, untilSnapshot: true)
                    cluster.performAll(variant ? .crash(3) : .timeout(3))
                    cluster.exposeStateMachine(3)
                    cluster.redeliver(to: 3, 2)
                },
            ]
        }
    }

    private static var reads: [ScriptedRun] {
        [false, true].flatMap { variant in
            [
                // Confirmations of earlier reads arrive again, also those from before the leader's last election.
                ScriptedRun(stage: .reads) { cluster in
                    cluster.establishLeader(1, followers: [2, 3])
                    for _ in 0..<4 { cluster.performAll(.request(.get("a"), at: 1), .deliverAll) }
                    if variant { cluster.performAll(.crash(1)) } else { cluster.establishLeader(2, followers: [1, 3]) }
                    cluster.establishLeader(1, followers: [2, 3])
                    cluster.redeliver(to: 2, 3)
                    cluster.performAll(.request(.get("a"), at: 1), .deliverAll)
                    cluster.establishLeader(2, followers: [3])
                    cluster.put(1, at: 2, reaching: [3])
                    cluster.performAll(.request(.get("a"), at: 1), .partition([]))
                    cluster.redeliver(to: 1)
                },
                // A new leader does not know that a put is committed, and a follower that lacks it confirms the read.
                ScriptedRun(stage: .reads) { cluster in
                    cluster.establishLeader(1, followers: [2, 3])
                    cluster.performAll(.partition([3]), .request(.put("a"), at: 1))
                    cluster.deliver { cluster.checker.clients.requests.last?.ok == true }
                    cluster.elect(2, by: [3])
                    if variant { cluster.performAll(.holdMessages) }
                    cluster.performAll(.request(.get("a"), at: 2), .heartbeat(2))
                    cluster.deliver()
                },
                // A second get arrives while the confirmations of the first are on their way.
                ScriptedRun(stage: .reads, voters: variant ? 5 : 3) { cluster in
                    cluster.establishLeader(1, followers: Array(cluster.ids.dropFirst()))
                    cluster.performAll(.request(.get("a"), at: 1))
                    cluster.deliver { cluster.sent.last?.to == 1 }
                    cluster.performAll(.request(.get("a"), at: 1))
                    cluster.redeliver(to: 1)
                },
            ]
        }
    }

    private static var changes: [ScriptedRun] {
        let endings: [(StudentCluster) -> Void] = [
            // A change reaches a new leader at once, and another one follows.
            { cluster in
                cluster.elect(2, by: [3])
                cluster.performAll(.request(.addOrRemove(4), at: 2), .request(.addOrRemove(1), at: 2), .deliverAll)
                cluster.performAll(.request(.addOrRemove(3), at: 2), .request(.addOrRemove(4), at: 2))
            },
            // A leader removes itself, and only one of the others receives that entry.
            { cluster in
                cluster.performAll(
                    .partition([1, 2]), .request(.addOrRemove(1), at: 1), .deliverAll, .partition([]), .heartbeat(1),
                    .deliverAll)
                cluster.performAll(.request(.put("a"), at: 1), .deliverAll, .timeout(1), .deliverAll)
            },
            // A change that is in a log during a compaction is replaced.
            { cluster in
                cluster.performAll(.partition([1]), .request(.addOrRemove(3), at: 1), .deliverAll, .compact(1))
                cluster.establishLeader(2, followers: [3])
                cluster.put(1, at: 2, reaching: [1, 3])
                cluster.establishLeader(1, followers: [3])
                cluster.put(1, at: 1, reaching: [3])
                cluster.performAll(.compact(1), .crash(1), .crash(2))
            },
            // The votes and acknowledgements of a removed member do not count.
            { cluster in
                cluster.put(1, at: 1, reaching: [4])
                cluster.redeliver(to: 4, 1)
                cluster.elect(4, by: [2])
                cluster.elect(2, by: [4])
            },
            // A member learns of a change from a snapshot, or from its disk.
            { cluster in
                cluster.performAll(.partition([3]), .request(.addOrRemove(4), at: 1), .deliverAll)
                cluster.catchUpBySnapshot(3, from: [2, 4])
                cluster.performAll(.crash(2))
                cluster.establishLeader(2, followers: [3])
                cluster.establishLeader(3, followers: [2])
            },
        ]
        return endings.map { ending in
            ScriptedRun(stage: .membership) { cluster in
                // The removal shows whether the program uses a change before it is committed (QuorumChecks.swift).
                cluster.establishLeader(1, followers: [2, 3, 4])
                cluster.performAll(.request(.addOrRemove(4), at: 1), .deliverAll, .heartbeat(1), .deliverAll)
                cluster.performAll(.partition([1, 2]), .request(.addOrRemove(4), at: 1), .deliverAll)
                cluster.put(1, at: 1, reaching: [2, 3, 4])
                ending(cluster)
            }
        }
    }

    private static var clients: [ScriptedRun] {
        [
            // The changes that a watch waits for arrive in a snapshot.
            ScriptedRun(stage: .store) { cluster in
                cluster.performAll(.request(.watch("a", back: 1), at: 3), .request(.watch("b", back: 1), at: 3))
                cluster.catchUpBySnapshot(3)
                cluster.performAll(.request(.watch("a", back: 3), at: 3))
                cluster.exposeStateMachine(3)
                cluster.performAll(.request(.get("a", back: 4), at: 3), .deliverAll)
            },
            // Both copies of a put are in the log before either is applied, and a third follows the client's next put.
            ScriptedRun(stage: .retries) { cluster in
                cluster.establishLeader(1, followers: [2, 3])
                cluster.performAll(.request(.put("a"), at: 1), .request(.retryPut(back: 1), at: 1), .deliverAll)
                cluster.performAll(
                    .request(.put("a"), at: 1), .deliverAll, .request(.retryPut(back: 2), at: 1), .deliverAll)
                cluster.performAll(.request(.put("a"), at: 1), .request(.put("a"), at: 1), .deliverAll)
                cluster.performAll(.request(.retryPut(back: 2), at: 1), .deliverAll)
                cluster.exposeStateMachine(2)
            },
        ]
            + [false, true].map { restarts in
                // The new leader knows the first copy only from a snapshot.
                ScriptedRun(stage: .retries) { cluster in
                    cluster.catchUpBySnapshot(3)
                    if restarts { cluster.performAll(.crash(3)) }
                    cluster.establishLeader(3, followers: [1, 2])
                    cluster.performAll(.request(.retryPut(back: 1), at: 3), .deliverAll)
                    cluster.exposeStateMachine(3)
                }
            }
    }
}

/// The actions of which stories consist. Each becomes ordinary steps, which the shrinker can delete one by one.
extension StudentCluster {
    func performAll(_ steps: Step...) { steps.forEach(perform) }

    func connect(_ id: Int, onlyTo others: [Int]) {
        perform(.partition(others.count + 1 >= ids.count ? [] : ([id] + others).sorted()))
    }

    fileprivate func crashIfPersistent(_ id: Int) { if stage >= .persistence { perform(.crash(id)) } }

    /// Delivers messages in order until `isDone`. It stops after 200, which are enough for a correct program.
    func deliver(until isDone: () -> Bool = { false }) {
        for _ in 0..<200 where nextToDeliver < sent.count && !isDone() { perform(.deliverNext) }
    }

    /// Lets these voters elect a member. Stops as soon as it leads, before any other member knows that.
    func elect(_ id: Int, by voters: [Int], campaigns: Int = 3) {
        var leads: Bool { checker[id].role == .leader && voters.allSatisfy { checker[$0].term <= checker[id].term } }
        connect(id, onlyTo: voters)
        if campaigns == 0 { deliver { leads } }
        for _ in 0..<campaigns where !leads {
            perform(.holdMessages)
            perform(checker[id].role == .leader ? .heartbeat(id) : .timeout(id))
            deliver { leads }
        }
    }

    func establishLeader(_ id: Int, followers: [Int]) {
        elect(id, by: followers)
        performAll(.deliverAll, .heartbeat(id), .deliverAll)
    }

    func put(_ count: Int, at id: Int, reaching followers: [Int]) {
        connect(id, onlyTo: followers)
        for number in 0..<count { performAll(.request(.put(number == 1 ? "b" : "a"), at: id), .deliverAll) }
        performAll(.heartbeat(id), .deliverAll)
    }

    /// Everything that was ever sent to these members arrives, whether it has arrived before or not.
    fileprivate func redeliver(to members: Int..., only kind: StudentMessage.Kind? = nil, newestFirst: Bool = false) {
        perform(.partition([]))
        for id in members {
            let positions = sent.indices.filter { sent[$0].to == id && sent[$0].kind == kind ?? sent[$0].kind }
            for position in newestFirst ? positions.reversed() : positions { perform(delivery(of: position)) }
        }
    }

    /// n1 commits puts without this member, and then has only a snapshot for it. The restart leaves it no old entries.
    fileprivate func catchUpBySnapshot(_ id: Int, from followers: [Int] = [2], untilSnapshot: Bool = false) {
        establishLeader(1, followers: followers)
        put(3, at: 1, reaching: followers)
        performAll(.compact(1), .crash(1))
        establishLeader(1, followers: followers)
        var isDone: Bool { untilSnapshot && checker[id].snapshot.index > 0 }
        for _ in 0..<2 where !isDone {
            performAll(.partition([]), .heartbeat(1))
            deliver { isDone }
        }
    }

    /// Makes a member the leader and sends it puts, because only a leader's replies show what is in its state machine.
    fileprivate func exposeStateMachine(_ id: Int) {
        establishLeader(id, followers: ids.filter { $0 != id })
        put(2, at: id, reaching: ids.filter { $0 != id })
    }
}
