// Adversary.swift: inventing runs in which a missing rule may matter.
//
// Steps chosen one by one at random hardly ever finish an election. The adversary plays EPISODES instead, each with
// random choices, and the same way for every rule:
//
//     a fault, perhaps  -->  a member, and a group that it can reach  -->  it campaigns, unless it leads
//                       -->  requests to it  -->  messages arrive within the group, until the network breaks
//
// The network breaks at once, after a few messages, never, or at the most dangerous moment: when the leader has just
// committed something, and no other member knows it.
//
// Most runs are the same with the rule and without it, and cannot end badly. The adversary keeps the beginnings of
// those that differ, and spends half of its runs on continuing them (PrefixSearch.swift).
//
// READ NEXT  DisasterShrinker.swift

import Identifiers
import Raft
import RaftMessages
import RandomGenerator
import Simulation

struct Adversary {
    private let rule: SafetyRule
    private let size: Int
    private var random: RandomGenerator
    /// Beginnings of runs in which the rule has made a difference.
    private var search = PrefixSearch<RunStep>()

    init(_ rule: SafetyRule, size: Int, seed: UInt64) {
        self.rule = rule
        self.size = size
        random = RandomGenerator(seed: seed)
    }

    /// Tries up to `limit` more runs.
    mutating func findDisaster(within limit: Int) -> Disaster? {
        for _ in 0..<limit {
            if let disaster = tryRun() { return disaster }
        }
        return nil
    }

    private mutating func tryRun() -> Disaster? {
        let beginning = search.randomPrefix(using: &random)
        let cluster = SteppedCluster(rule, keepingRule: false, size: size, after: beginning)
        var episodeEnds: [Int] = []
        for _ in 0..<random.roll(beginning.isEmpty ? 2...5 : 1...3) {
            playEpisode(in: cluster)
            episodeEnds.append(cluster.steps.count)
        }
        if beginning.isEmpty {
            let correct = SteppedCluster(rule, keepingRule: true, size: size, after: cluster.steps)
            guard let fork = cluster.firstDifference(from: correct) else { return nil }
            search.addPrefix(Array(cluster.steps.prefix(episodeEnds.first { $0 > fork } ?? 0)))
        }
        guard cluster.client.hasAcknowledgedWrite else { return nil }
        cluster.perform(.end)
        return cluster.client.anomaly == nil ? nil : Disaster(rule, size: size, steps: cluster.steps)
    }

    // MARK: Episodes

    private mutating func playEpisode(in cluster: SteppedCluster) {
        injectFaults(into: cluster)
        let member = (random.happens(perMille: 300) ? cluster.leader : nil) ?? random.pick(cluster.members)
        let others = cluster.members.map(\.id).filter { $0 != member.id }
        // One partner is the most interesting group, because two of three members are just a majority.
        let partners = others.isEmpty || random.happens(perMille: 250) ? others : [random.pick(others)]
        let network = ConnectedGroup(cluster: cluster, group: [member.id] + partners, firstMessage: cluster.sentCount)
        // A leader that was replaced may act before it learns of that.
        if member.role != .leader || random.happens(perMille: 700) { elect(member, over: network) }
        guard member.role == .leader else { return }
        let committed = member.committed
        sendRequests(to: member, in: cluster)
        if cluster.sentCount == network.firstMessage { cluster.perform(.heartbeat(member.id)) }
        switch random.roll(7) {
        case 0, 1: break
        case 2: network.deliver(atMost: random.roll(1...4))
        case 3: network.deliver()
        default: network.deliver { member.committed > committed }
        }
    }

    private mutating func injectFaults(into cluster: SteppedCluster) {
        let victim = random.pick(cluster.members).id
        let hanging = cluster.members.first(where: \.diskHangs)?.id
        if chooses(.crashes, perMille: 400) { cluster.perform(.crash(hanging ?? victim)) }
        if chooses(.hangingDisks, perMille: 400) { cluster.perform(.hang(random.pick(cluster.members).id)) }
        if chooses(.snapshots, perMille: 500) { cluster.perform(.repeatSnapshot) }
        if chooses(.time, perMille: 600) {
            cluster.perform(.wait(paused: chooses(.leases, perMille: 800) ? victim : nil))
        }
    }

    /// Lets a member campaign until it leads the highest term of its group. It may need an attempt to learn that term.
    private func elect(_ member: SteppedMember, over network: ConnectedGroup) {
        let cluster = network.cluster
        func leads() -> Bool { member.role == .leader && network.group.allSatisfy { cluster[$0].term <= member.term } }
        for _ in 0..<3 where !leads() {
            cluster.perform(member.role == .leader ? .heartbeat(member.id) : .timeout(member.id))
            network.deliver(until: leads)
        }
    }

    private mutating func sendRequests(to member: SteppedMember, in cluster: SteppedCluster) {
        func send(_ call: RunStep.Call) { cluster.perform(.request(call, at: member.id)) }
        for other in member.voters where other != member.id && chooses(.removals, perMille: 400) {
            send(.remove(other))
        }
        if size > 1, chooses(.jointChanges, perMille: 400) { send(.removeOthers) }
        if chooses(.watches, perMille: 500) { send(.watch) }
        if chooses(.gets, perMille: 500) { send(.get) }
        if rule.allows(.leases) {
            send(cluster.client.hasLease ? .renew : .lease)
        } else if random.happens(perMille: 700) {
            send(.put)
        }
    }

    private mutating func chooses(_ feature: SafetyRule.SearchFeature, perMille: Int) -> Bool {
        rule.allows(feature) && random.happens(perMille: perMille)
    }
}

/// The part of the network that works during an episode.
private struct ConnectedGroup {
    let cluster: SteppedCluster
    let group: [MemberID]
    /// Messages of earlier episodes do not arrive.
    let firstMessage: Int

    /// Delivers messages in the order in which they were sent.
    func deliver(atMost limit: Int = 20, until isDone: () -> Bool = { false }) {
        for _ in 0..<limit where !isDone() {
            let oldest = cluster.inFlight.firstIndex {
                $0.number >= firstMessage && group.contains($0.message.from) && group.contains($0.message.to)
            }
            guard let oldest else { return }
            cluster.perform(cluster.delivery(at: oldest))
        }
    }
}
