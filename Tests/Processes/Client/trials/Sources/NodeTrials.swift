// NodeTrials.swift: clusters of RaftNode with lost and repeated messages, snapshots, a new node, and crashes at any
// time.

import Raft

/// A seeded linear congruential generator, with Knuth's MMIX constants.
private struct Dice: RandomNumberGenerator {
    var state: UInt64
    mutating func next() -> UInt64 {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return state
    }
    /// Returns a number in 0..<limit. It uses the high bits, because the low ones have short periods.
    mutating func below(_ limit: Int) -> Int { Int(next() >> 33) % limit }
}

/// A simulated cluster of three founders and a fourth node that joins later. A node's ID is its index plus one.
private struct World {
    var dice: Dice
    var traces = false
    var nodes: [RaftNode] = []
    /// The records that each node has saved.
    var disks = [[[UInt8]]](repeating: [], count: 4)
    /// Each state machine is the list of its commands, and all are prefixes of `history`.
    var states = [[UInt8]](repeating: [], count: 4)
    var history: [UInt8] = []
    /// The messages in flight.
    var network: [(message: [UInt8], to: UInt64)] = []
    /// Every message that has arrived. Any of them can arrive again, also terms later.
    var delivered: [(message: [UInt8], to: UInt64)] = []
    /// For each read, the length of the history when it began. Nil once it is answered.
    var reads: [Int?] = []
    var proposals = 0
    var restores = 0
    /// The number of answered reads.
    var answers = 0
    /// The network drops messages with more bytes than this, and counts them in `oversized`.
    var largestMessage = Int.max
    var oversized = 0

    /// Creates a node from the records on its disk.
    func start(_ nodeIndex: Int) throws -> RaftNode {
        try RaftNode(id: UInt64(nodeIndex + 1), founders: [1, 2, 3], records: disks[nodeIndex], traces: traces)
    }

    /// Performs up to `limit` of a node's pending actions. Returns whether the node has nothing more to do.
    @discardableResult
    mutating func work(_ nodeIndex: Int, atMost limit: Int = .max) -> Bool {
        for _ in 0..<limit {
            switch nodes[nodeIndex].nextAction() {
            case nil: return true
            case .save(let record, let replacesAll): disks[nodeIndex] = (replacesAll ? [] : disks[nodeIndex]) + [record]
            case .send(let message, let id):
                if message.count > largestMessage { oversized += 1 } else { network.append((message, id)) }
            case .apply(let command, _): add(command, to: nodeIndex)
            case .restore(let snapshot):
                states[nodeIndex] = []
                restores = restores + 1
                add(snapshot, to: nodeIndex)
            case .read(let id):
                expect(reads[Int(id)] != nil, "a read was answered twice")
                expect(states[nodeIndex].count >= reads[Int(id)]!, "an outdated read")
                reads[Int(id)] = nil
                answers += 1
            }
        }
        return false
    }

    /// Applies commands to a node's state, and checks that they match what other nodes applied at the same position.
    private mutating func add(_ bytes: [UInt8], to nodeIndex: Int) {
        let start = states[nodeIndex].count
        states[nodeIndex] += bytes
        history += states[nodeIndex].dropFirst(history.count)
        expect(history[start...].starts(with: bytes), "two histories")
    }

    mutating func deliver(_ position: Int) throws {
        let (message, id) = network.remove(at: position)
        delivered.append((message, id))
        try nodes[Int(id) - 1].receive(message)
    }

    /// Proposes a unique command: a two-byte counter.
    mutating func propose(at nodeIndex: Int) throws {
        proposals += 1
        try nodes[nodeIndex].propose([UInt8(proposals >> 8), UInt8(proposals & 255)])
    }

    var commands: [ArraySlice<UInt8>] { stride(from: 0, to: history.count, by: 2).map { history[$0..<$0 + 2] } }

    /// Takes one random step on a random node. The width of each case is its probability in percent.
    mutating func disturb() throws {
        let nodeIndex = dice.below(4)
        switch dice.below(100) {
        // Crash and restart.
        case 0:
            nodes[nodeIndex] = try start(nodeIndex)
            states[nodeIndex] = []
        case 1...2: if work(nodeIndex) { nodes[nodeIndex].compact(snapshot: states[nodeIndex]) }
        case 3...7: try? propose(at: nodeIndex)
        case 8: try? nodes[nodeIndex].propose(.addVoter(4))
        case 9...10:
            nodes[nodeIndex].read(id: UInt64(reads.count))
            reads.append(history.count)
        // Lose a message.
        case 11...14: if !network.isEmpty { network.remove(at: dice.below(network.count)) }
        case 15...26: nodes[nodeIndex].tick()
        // Duplicate a recent message, or a much older one.
        case 27...32:
            let recent = delivered.suffix(dice.below(2) == 0 ? 10 : 1000)
            if !recent.isEmpty { network.insert(recent[recent.startIndex + dice.below(recent.count)], at: 0) }
        // Deliver one of the first four messages, which reorders them.
        default: if !network.isEmpty { try deliver(dice.below(min(network.count, 4))) }
        }

        // Leave some actions pending, so a crash can fall between any two.
        work(nodeIndex, atMost: dice.below(12))
    }

    /// Runs without faults for long enough to elect a leader, add node 4 and let every node catch up.
    mutating func heal() throws {
        for round in 0..<120 {
            if round % 20 == 0 { try? nodes[0].propose(.addVoter(4)) }
            for nodeIndex in 0..<4 { nodes[nodeIndex].tick() }
            try settle()
        }
    }

    /// Delivers messages and performs actions until none are left. No time passes.
    mutating func settle() throws {
        repeat {
            while !network.isEmpty { try deliver(0) }
            for nodeIndex in 0..<4 { work(nodeIndex) }
        } while !network.isEmpty
    }
}

/// A follower's proposals arrive in reverse order and twice, before and after it restarts. None is lost or repeated.
private func forwardedProposals() throws {
    var world = World(dice: Dice(state: 0))
    world.nodes = try (0..<4).map(world.start)
    try world.heal()
    let follower = world.nodes[0].leader == 1 ? 1 : 0
    var earlier: [(message: [UInt8], to: UInt64)] = []
    for compacts in [false, true, false] {
        for _ in 0..<20 { try world.propose(at: follower) }
        world.work(follower)
        earlier += world.network
        world.network = world.network.reversed() + earlier
        try world.settle()
        expect(world.commands.count == world.proposals, "\(world.commands.count) of \(world.proposals) commands")
        if compacts { world.nodes[follower].compact(snapshot: world.states[follower]) }
        world.work(follower)
        world.nodes[follower] = try world.start(follower)
        world.states[follower] = []
        try world.heal()
    }

    // Forward more proposals than the leader remembers individually, then repeat them all. It must still recognize the
    // oldest ones as duplicates.
    let leader = Int(world.nodes[0].leader!) - 1
    for _ in 0..<9000 { try world.nodes[follower].propose([0, 0]) }
    world.work(follower)
    for (message, _) in world.network + world.network + earlier { try world.nodes[leader].receive(message) }
    world.network = []
    try world.settle()
    expect(world.commands.count == world.proposals + 9000, "\(world.commands.count) commands")
}

/// Tests that pending proposals are batched into one save, and that a snapshot is only resent after an election
/// timeout.
private func thrift() throws {
    var world = World(dice: Dice(state: 0))
    world.nodes = try (0..<4).map(world.start)
    for _ in 0..<40 {
        for nodeIndex in 0..<3 { world.nodes[nodeIndex].tick() }
        try world.settle()
    }
    let leader = Int(world.nodes[0].leader!) - 1
    let before = world.disks.map(\.count)
    for _ in 0..<100 { try world.propose(at: leader) }
    try world.settle()
    let syncs = zip(world.disks, before).map { $0.count - $1 }
    expect(world.commands.count == 100 && syncs == [1, 1, 1, 0], "\(syncs) syncs")

    // The network loses every message that is large enough to be the snapshot for the new node.
    world.nodes[leader].compact(snapshot: world.states[leader])
    try world.nodes[leader].propose(.addLearner(4))
    world.largestMessage = world.history.count
    for _ in 0..<30 {
        world.nodes[leader].tick()
        try world.settle()
    }
    expect(world.oversized == 3, "\(world.oversized) snapshots in three election timeouts")
    world.largestMessage = .max
    try world.heal()
    expect(world.states[3] == world.history, "the lost snapshot was not sent again")
}

/// Runs the two scripted tests, then checks that 30 clusters converge after random faults.
func randomClusters() throws {
    try forwardedProposals()
    try thrift()
    var commands = 0
    var restores = 0
    var answers = 0
    for seed: UInt64 in 1...30 {
        var world = World(dice: Dice(state: seed), traces: seed == 1)
        world.nodes = try (0..<4).map(world.start)
        for _ in 0..<4000 { try world.disturb() }
        try world.heal()
        expect(world.states.allSatisfy { $0 == world.history }, "seed \(seed): the nodes have not caught up")
        expect(Set(world.commands).count == world.commands.count, "seed \(seed): a command was applied twice")
        expect(world.nodes.allSatisfy { $0.voters == [1, 2, 3, 4] }, "seed \(seed): node 4 has not joined")
        commands = commands + world.commands.count
        restores = restores + world.restores
        answers = answers + world.answers
    }
    expect(min(commands, restores, answers) > 100, "too little has happened")
    expect((try? RaftNode(id: 1, founders: [1], records: [[1, 2, 3]])) == nil, "a damaged record was accepted")
    say("\(commands) commands, \(restores) restored snapshots, \(answers) reads")
}
