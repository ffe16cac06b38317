// Stories.swift: runs that bring about a rare order of events on purpose.
//
// Chance needs thousands of runs until a leader is deposed, is elected again, and then receives the one old reply that
// fits. A story goes there directly. It knows nothing about the program: it cuts and heals links, and delivers
// whatever was sent. The checks are the same as in any other run, so a story cannot reject a correct program.
//
// Each story belongs to the stage that introduces its danger, and is repeated in all later ones. Random runs also
// continue it from any of its steps (Search.swift).
//
// READ NEXT  Handovers.swift

struct Story {
    let stage: Stage
    var voters = 3
    let play: (StudentCluster) -> Void

    static func all(upTo stage: Stage) -> [Story] {
        (elections + logs + snapshots + reads + changes + clients + handovers).filter { $0.stage <= stage }
    }

    private static var elections: [Story] {
        [
            // Two candidates ask the same voter, which restarts in between if the stage has crashes.
            Story(stage: .elections) { run in
                run.steps(.timeout(1), .timeout(2))
                run.elect(1, by: [3], campaigns: 0)
                run.steps(.settle)
                run.restart(3)
                run.echo(to: 3, newestFirst: true)
                run.restart(1)
                run.echo(to: 1, 2, 3)
            },
            // Votes arrive twice, and in later terms.
            Story(stage: .elections, voters: 5) { run in
                run.elect(1, by: [2], campaigns: 1)
                run.echo(to: 1)
                run.elect(1, by: [3], campaigns: 1)
                run.echo(to: 1)
                run.lead(5, [2, 3, 4])
                run.echo(to: 2, 3, 4, 1, 5)
            },
            // A leader and a candidate learn of a later term only from replies.
            Story(stage: .elections) { run in
                run.lead(1, [2, 3])
                run.lead(2, [3])
                run.steps(.split([]), .heartbeat(1), .settle, .split([3]), .timeout(3), .timeout(3), .timeout(3))
                run.steps(.settle, .split([]), .timeout(1), .settle)
                run.echo(to: 1, 2, 3)
            },
        ]
    }

    private static var logs: [Story] {
        [
            // One follower acknowledges again and again, and old appends follow newer ones.
            Story(stage: .replication, voters: 5) { run in
                run.lead(1, [2, 3, 4, 5])
                run.put(3, at: 1, reaching: [2])
                run.echo(to: 2, 1)
                run.put(2, at: 1, reaching: [2, 3])
                run.echo(to: 4, 3, 1, newestFirst: true)
            },
            // Figure 8 of the paper: old entries reach a majority, a few at a time.
            Story(stage: .repair) { run in
                run.lead(1, [2, 3])
                run.put(5, at: 1, reaching: [])
                run.elect(3, by: [2])
                run.lead(1, [2])
                run.audit(3)
            },
            // A long log of an old term meets a short one of a newer term.
            Story(stage: .repair) { run in
                run.lead(1, [2, 3])
                run.put(4, at: 1, reaching: [])
                run.lead(2, [3])
                run.put(2, at: 2, reaching: [3])
                run.elect(1, by: [3])
                run.lead(3, [2])
                run.audit(3)
                run.echo(to: 1, newestFirst: true)
                run.audit(1)
            },
            // A leader's entries are replaced, and it leads again: its old replies fit its role, but not its log.
            Story(stage: .repair, voters: 5) { run in
                run.lead(1, [2, 3, 4, 5])
                run.put(5, at: 1, reaching: [2])
                run.lead(3, [4, 5])
                run.put(1, at: 3, reaching: [1, 4, 5])
                run.elect(1, by: [4, 5])
                run.put(2, at: 1, reaching: [4])
                run.echo(to: 1, 2)
            },
        ]
    }

    private static var snapshots: [Story] {
        [false, true].flatMap { variant in
            [
                // A snapshot arrives again when the follower has applied more, and then when it has a newer snapshot.
                Story(stage: .snapshots) { run in
                    run.leaveBehind(3)
                    run.put(3, at: 1, reaching: [2, 3])
                    if variant { run.steps(.compact(3), .crash(3)) }
                    run.echo(to: 3, only: .snapshot)
                    run.put(1, at: 1, reaching: [2, 3])
                    run.echo(to: 3)
                    run.audit(3)
                },
                // Late appends overtake a snapshot. The follower has acknowledged later entries, or even applied them.
                Story(stage: .snapshots) { run in
                    run.lead(1, [2, 3])
                    run.steps(.split([3]), .request(.put("a"), at: 1), .request(.put("b"), at: 1))
                    run.deliver { run.checker.clients.requests.first?.ok == true }
                    run.steps(.compact(1), .heartbeat(1), .lose)
                    run.echo(to: 3, only: .append)
                    if variant {
                        run.steps(.settle)
                        run.put(3, at: 1, reaching: [2, 3])
                    }
                    run.echo(to: 3, only: .snapshot)
                    run.steps(variant ? .heartbeat(1) : .timeout(3), .settle)
                    run.audit(3)
                },
                // A snapshot replaces a longer log of an old term. Its sender is deposed, and the snapshot arrives again.
                Story(stage: .snapshots) { run in
                    run.lead(3, [1, 2])
                    run.put(6, at: 3, reaching: [])
                    run.leaveBehind(3, untilSnapshot: true)
                    run.steps(variant ? .crash(3) : .timeout(3))
                    run.audit(3)
                    run.echo(to: 3, 2)
                },
            ]
        }
    }

    private static var reads: [Story] {
        [false, true].flatMap { variant in
            [
                // Confirmations of earlier reads arrive again, also those from before the leader's last election.
                Story(stage: .reads) { run in
                    run.lead(1, [2, 3])
                    for _ in 0..<4 { run.steps(.request(.get("a"), at: 1), .settle) }
                    if variant { run.steps(.crash(1)) } else { run.lead(2, [1, 3]) }
                    run.lead(1, [2, 3])
                    run.echo(to: 2, 3)
                    run.steps(.request(.get("a"), at: 1), .settle)
                    run.lead(2, [3])
                    run.put(1, at: 2, reaching: [3])
                    run.steps(.request(.get("a"), at: 1), .split([]))
                    run.echo(to: 1)
                },
                // A new leader does not know that a put is committed, and a follower that lacks it confirms the read.
                Story(stage: .reads) { run in
                    run.lead(1, [2, 3])
                    run.steps(.split([3]), .request(.put("a"), at: 1))
                    run.deliver { run.checker.clients.requests.last?.ok == true }
                    run.elect(2, by: [3])
                    if variant { run.steps(.lose) }
                    run.steps(.request(.get("a"), at: 2), .heartbeat(2))
                    run.deliver()
                },
                // A second get arrives while the confirmations of the first are on their way.
                Story(stage: .reads, voters: variant ? 5 : 3) { run in
                    run.lead(1, Array(run.ids.dropFirst()))
                    run.steps(.request(.get("a"), at: 1))
                    run.deliver { run.sent.last?.to == 1 }
                    run.steps(.request(.get("a"), at: 1))
                    run.echo(to: 1)
                },
            ]
        }
    }

    private static var changes: [Story] {
        let endings: [(StudentCluster) -> Void] = [
            // A change reaches a new leader at once, and another one follows.
            { run in
                run.elect(2, by: [3])
                run.steps(.request(.addOrRemove(4), at: 2), .request(.addOrRemove(1), at: 2), .settle)
                run.steps(.request(.addOrRemove(3), at: 2), .request(.addOrRemove(4), at: 2))
            },
            // A leader removes itself, and only one of the others receives that entry.
            { run in
                run.steps(
                    .split([1, 2]), .request(.addOrRemove(1), at: 1), .settle, .split([]), .heartbeat(1), .settle)
                run.steps(.request(.put("a"), at: 1), .settle, .timeout(1), .settle)
            },
            // A change that is in a log during a compaction is replaced.
            { run in
                run.steps(.split([1]), .request(.addOrRemove(3), at: 1), .settle, .compact(1))
                run.lead(2, [3])
                run.put(1, at: 2, reaching: [1, 3])
                run.lead(1, [3])
                run.put(1, at: 1, reaching: [3])
                run.steps(.compact(1), .crash(1), .crash(2))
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
                run.steps(.split([3]), .request(.addOrRemove(4), at: 1), .settle)
                run.leaveBehind(3, from: [2, 4])
                run.steps(.crash(2))
                run.lead(2, [3])
                run.lead(3, [2])
            },
        ]
        return endings.map { ending in
            Story(stage: .membership) { run in
                // The removal shows whether the program uses a change before it is committed (Majorities.swift).
                run.lead(1, [2, 3, 4])
                run.steps(.request(.addOrRemove(4), at: 1), .settle, .heartbeat(1), .settle)
                run.steps(.split([1, 2]), .request(.addOrRemove(4), at: 1), .settle)
                run.put(1, at: 1, reaching: [2, 3, 4])
                ending(run)
            }
        }
    }

    private static var clients: [Story] {
        [
            // The changes that a watch waits for arrive in a snapshot.
            Story(stage: .store) { run in
                run.steps(.request(.watch("a", back: 1), at: 3), .request(.watch("b", back: 1), at: 3))
                run.leaveBehind(3)
                run.steps(.request(.watch("a", back: 3), at: 3))
                run.audit(3)
                run.steps(.request(.get("a", back: 4), at: 3), .settle)
            },
            // Both copies of a put are in the log before either is applied, and a third follows the client's next put.
            Story(stage: .retries) { run in
                run.lead(1, [2, 3])
                run.steps(.request(.put("a"), at: 1), .request(.again(back: 1), at: 1), .settle)
                run.steps(.request(.put("a"), at: 1), .settle, .request(.again(back: 2), at: 1), .settle)
                run.steps(.request(.put("a"), at: 1), .request(.put("a"), at: 1), .settle)
                run.steps(.request(.again(back: 2), at: 1), .settle)
                run.audit(2)
            },
        ]
            + [false, true].map { restarts in
                // The new leader knows the first copy only from a snapshot.
                Story(stage: .retries) { run in
                    run.leaveBehind(3)
                    if restarts { run.steps(.crash(3)) }
                    run.lead(3, [1, 2])
                    run.steps(.request(.again(back: 1), at: 3), .settle)
                    run.audit(3)
                }
            }
    }
}

/// The actions of which stories consist. Each becomes ordinary steps, which the shrinker can delete one by one.
extension StudentCluster {
    func steps(_ steps: Step...) { steps.forEach(perform) }

    func connect(_ id: Int, _ others: [Int]) {
        perform(.split(others.count + 1 >= ids.count ? [] : ([id] + others).sorted()))
    }

    fileprivate func restart(_ id: Int) { if stage >= .persistence { perform(.crash(id)) } }

    /// Delivers messages in order until `isDone`. It stops after 200, which are enough for a correct program.
    func deliver(until isDone: () -> Bool = { false }) {
        for _ in 0..<200 where settled < sent.count && !isDone() { perform(.next) }
    }

    /// Lets these voters elect a member. Stops as soon as it leads, before any other member knows that.
    func elect(_ id: Int, by voters: [Int], campaigns: Int = 3) {
        var leads: Bool { checker[id].role == .leader && voters.allSatisfy { checker[$0].term <= checker[id].term } }
        connect(id, voters)
        if campaigns == 0 { deliver { leads } }
        for _ in 0..<campaigns where !leads {
            perform(.lose)
            perform(checker[id].role == .leader ? .heartbeat(id) : .timeout(id))
            deliver { leads }
        }
    }

    func lead(_ id: Int, _ followers: [Int]) {
        elect(id, by: followers)
        steps(.settle, .heartbeat(id), .settle)
    }

    func put(_ count: Int, at id: Int, reaching followers: [Int]) {
        connect(id, followers)
        for number in 0..<count { steps(.request(.put(number == 1 ? "b" : "a"), at: id), .settle) }
        steps(.heartbeat(id), .settle)
    }

    /// Everything that was ever sent to these members arrives, whether it has arrived before or not.
    fileprivate func echo(to members: Int..., only kind: Mail.Kind? = nil, newestFirst: Bool = false) {
        perform(.split([]))
        for id in members {
            let positions = sent.indices.filter { sent[$0].to == id && sent[$0].kind == kind ?? sent[$0].kind }
            for position in newestFirst ? positions.reversed() : positions { perform(delivery(of: position)) }
        }
    }

    /// n1 commits puts without this member, and then has only a snapshot for it. The restart leaves it no old entries.
    fileprivate func leaveBehind(_ id: Int, from followers: [Int] = [2], untilSnapshot: Bool = false) {
        lead(1, followers)
        put(3, at: 1, reaching: followers)
        steps(.compact(1), .crash(1))
        lead(1, followers)
        var isDone: Bool { untilSnapshot && checker[id].snapshot.index > 0 }
        for _ in 0..<2 where !isDone {
            steps(.split([]), .heartbeat(1))
            deliver { isDone }
        }
    }

    /// Makes a member the leader and sends it puts, because only a leader's replies show what is in its state machine.
    fileprivate func audit(_ id: Int) {
        lead(id, ids.filter { $0 != id })
        put(2, at: id, reaching: ids.filter { $0 != id })
    }
}
