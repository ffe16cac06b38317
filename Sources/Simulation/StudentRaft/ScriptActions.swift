// ScriptActions.swift: the building blocks of scripted test runs, such as "elect n1 with the vote of n3".
//
// Each action expands into ordinary steps, so shrinking can delete them one by one if the run fails. Actions control
// who hears what by partitioning the network, and leave that partition in place.
//
// An action is only an attempt. If the voters refuse to elect a member, for example, the script just carries on. Some
// scripts deliberately attempt things that a correct program has to refuse.
//
// READ NEXT  LeaderChangeRuns.swift

extension StudentCluster {
    /// Bounds `deliver`, in case the members never stop sending. It's enough for a correct program.
    private static let maxScriptedDeliveries = 200

    func performAll(_ steps: Step...) { steps.forEach(perform) }

    /// Puts a member and `others` on one side of a partition, or heals the network if that's everyone.
    func connect(_ id: Int, onlyTo others: [Int]) {
        let side = [id] + others
        perform(.partition(side.count >= ids.count ? [] : side.sorted()))
    }

    /// Crashes and restarts a member, unless the course hasn't introduced persistence yet.
    func crashIfPersistent(_ id: Int) {
        if stage >= .persistence { perform(.crash(id)) }
    }

    /// Delivers in-flight messages in order, until `isDone` or none are left.
    func deliver(until isDone: () -> Bool = { false }) {
        for _ in 0..<Self.maxScriptedDeliveries where nextToDeliver < sent.count && !isDone() { perform(.deliverNext) }
    }

    /// Lets a member campaign among `voters` up to `campaigns` times, or finish its current campaign if that's 0. Stops
    /// as soon as it wins, before any other member finds out.
    func elect(_ id: Int, by voters: [Int], campaigns: Int = 3) {
        var hasWon: Bool { checker[id].role == .leader && voters.allSatisfy { checker[$0].term <= checker[id].term } }

        connect(id, onlyTo: voters)
        if campaigns == 0 { deliver(until: { hasWon }) }
        for _ in 0..<campaigns where !hasWon {
            perform(.holdMessages)

            // A stale leader can't campaign. It sends a heartbeat instead, so that the replies make it step down.
            perform(checker[id].role == .leader ? .heartbeat(id) : .timeout(id))
            deliver(until: { hasWon })
        }
    }

    /// Elects a member and lets it replicate its log and commit index to `followers`.
    func establishLeader(_ id: Int, followers: [Int]) {
        elect(id, by: followers)
        performAll(.deliverAll, .heartbeat(id), .deliverAll)
    }

    /// Sends `count` puts to a leader that can only reach `followers`. The second put writes key "b", the rest "a".
    func put(count: Int, at id: Int, reaching followers: [Int]) {
        connect(id, onlyTo: followers)
        for number in 0..<count {
            let key = number == 1 ? "b" : "a"
            performAll(.request(.put(key), at: id), .deliverAll)
        }
        performAll(.heartbeat(id), .deliverAll)
    }

    /// Heals the network and delivers every message ever sent to these members, whether or not it arrived before.
    func redeliver(to members: Int..., only kind: StudentMessage.Kind? = nil, newestFirst: Bool = false) {
        perform(.partition([]))
        for id in members {
            var positions = sent.indices.filter { sent[$0].to == id && (kind == nil || sent[$0].kind == kind) }
            if newestFirst { positions.reverse() }
            for position in positions { perform(delivery(of: position)) }
        }
    }

    /// Makes a member fall so far behind n1 and its `followers` that it needs a snapshot, then lets it catch up. With
    /// `untilSnapshot`, stops as soon as the member has saved the snapshot.
    func catchUpBySnapshot(_ id: Int, from followers: [Int] = [2], untilSnapshot: Bool = false) {
        establishLeader(1, followers: followers)
        put(count: 3, at: 1, reaching: followers)

        // Restart n1 after compacting, in case it kept the old entries in memory.
        performAll(.compact(1), .crash(1))
        establishLeader(1, followers: followers)

        let heartbeats = 2
        var isDone: Bool { untilSnapshot && checker[id].snapshot.index > 0 }
        for _ in 0..<heartbeats where !isDone {
            performAll(.partition([]), .heartbeat(1))
            deliver(until: { isDone })
        }
    }

    /// Makes a member the leader and overwrites both keys. Its replies carry the previous values, which lets us check
    /// the state machine that it built as a follower.
    func exposeStateMachine(_ id: Int) {
        let followers = ids.filter { $0 != id }
        establishLeader(id, followers: followers)
        put(count: 2, at: id, reaching: followers)
    }

    /// Requires progress from a bare majority that includes this member. From the repair stage on, the member first
    /// gets a longer log than the other followers, so that none of them can win the election.
    func forceLeadership(to id: Int) {
        // Let everyone catch up.
        performAll(.partition([]), .requireProgress)
        guard let leader = newestLeader else { return }

        // Replicate one more put to this member only. It uses a separate key, so that it can't overwrite a wrong value
        // before a get finds it.
        if stage >= .repair {
            connect(leader, onlyTo: [id])
            performAll(.request(.put("c"), at: leader), .deliverAll, .heartbeat(leader), .deliverAll)
        }

        // Form the majority without the old leader if possible, by choosing it last.
        let voters = checker.voters(of: leader)
        let votersWithLeaderLast = voters.filter { $0 != leader } + [leader]
        let others = votersWithLeaderLast.filter { $0 != id }
        connect(id, onlyTo: Array(others.prefix(voters.count / 2)))
        perform(.requireProgress)
    }

    /// Asks the leader to remove a member, or to add it if it isn't a voter, and then requires progress.
    func addOrRemove(_ id: Int) {
        performAll(.request(.addOrRemove(id), at: newestLeader ?? 1), .deliverAll, .requireProgress)
    }
}
