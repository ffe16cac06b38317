// Adversary.swift: generates random runs that are likely to expose a disabled safety rule.
//
// Steps picked independently at random hardly ever complete an election, let alone lose a write. So the adversary
// builds each run from a few episodes. An episode has random details, but the same outline for every rule:
//
//     1  Possibly inject faults, such as a crash.
//     2  Pick a member and the peers it can reach.
//     3  Get that member elected.
//     4  Send it requests.
//     5  Deliver messages within its group until the network fails.
//
// Most runs never exercise the rule: they behave the same with it on and off, so they can't end badly. When a run does
// diverge, the adversary saves its prefix, and spends half of its later runs extending such prefixes
// (PrefixSearch.swift).
//
// READ NEXT  DisasterShrinker.swift

import Identifiers
import Raft
import RaftMessages
import RandomGenerator
import Simulator

/// A seeded random search for a `Disaster`, for one rule and one cluster size.
struct Adversary {
    /// The probability of each choice in an episode, per thousand. These are judgment calls that affect which disaster
    /// we find and how soon, but not whether it's valid.
    private enum Chance {
        static let crash = 400
        static let hangDisk = 400
        static let repeatSnapshot = 500
        static let wait = 600
        static let pauseDuringWait = 800

        static let pickCurrentLeader = 300
        static let reachAllPeers = 250
        static let reelectLeader = 700

        static let removeVoter = 400
        static let jointChange = 400
        static let watch = 500
        static let get = 500
        static let put = 700
    }

    /// When the network stops delivering an episode's messages.
    private enum NetworkFailure {
        case immediately, afterFewMessages, never
        /// The most dangerous moment: the leader has just committed an entry, and no other member knows that yet.
        case afterCommit

        /// Repeating a case makes it more likely to be picked.
        static let weightedChoices: [NetworkFailure] = [
            .immediately, .immediately, .afterFewMessages, .never, .afterCommit, .afterCommit, .afterCommit,
        ]
    }

    private static let episodesInFreshRun = 2...5
    private static let episodesAfterPrefix = 1...3
    private static let messagesBeforeFailure = 1...4
    private static let maxElectionAttempts = 3

    private let rule: SafetyRule
    private let size: Int
    private var random: RandomGenerator
    /// The prefixes of earlier runs in which the rule made a difference.
    private var search = PrefixSearch<RunStep>()

    init(_ rule: SafetyRule, size: Int, seed: UInt64) {
        self.rule = rule
        self.size = size
        random = RandomGenerator(seed: seed)
    }

    /// Tries up to `limit` more runs, and returns the first that's a disaster.
    mutating func findDisaster(within limit: Int) -> Disaster? {
        for _ in 0..<limit {
            if let disaster = tryRun() { return disaster }
        }
        return nil
    }

    private mutating func tryRun() -> Disaster? {
        // With the rule off, play a few episodes, either from scratch or after a saved prefix.
        let prefix = search.randomPrefix(using: &random)
        let cluster = SteppedCluster(rule, keepingRule: false, size: size, after: prefix)
        let episodeCount = random.roll(prefix.isEmpty ? Self.episodesInFreshRun : Self.episodesAfterPrefix)
        var episodeEnds: [Int] = []
        for _ in 0..<episodeCount {
            playEpisode(in: cluster)
            episodeEnds.append(cluster.steps.count)
        }

        // Replay a fresh run with the rule on. If the two diverge, save the steps through the end of that episode.
        if prefix.isEmpty {
            let correct = SteppedCluster(rule, keepingRule: true, size: size, after: cluster.steps)
            guard let divergenceStep = cluster.firstDifference(from: correct) else { return nil }
            let prefixLength = episodeEnds.first { $0 > divergenceStep } ?? 0
            search.addPrefix(Array(cluster.steps.prefix(prefixLength)))
        }

        // If the client has something to lose, let the cluster recover and see whether the client notices a problem.
        guard cluster.client.hasAcknowledgedWrite else { return nil }
        cluster.perform(.end)
        guard cluster.client.anomaly != nil else { return nil }
        return Disaster(rule, size: size, steps: cluster.steps)
    }

    // MARK: Episodes

    private mutating func playEpisode(in cluster: SteppedCluster) {
        injectFaults(into: cluster)
        let member = pickMember(in: cluster)
        let group = pickGroup(around: member, in: cluster)

        // Sometimes skip the election if the member thinks it's the leader already. That lets a deposed leader act
        // before it learns that it's been replaced.
        if member.role != .leader || random.happens(perMille: Chance.reelectLeader) { elect(member, in: group) }
        guard member.role == .leader else { return }

        // Give the leader some work. If the episode has produced no messages to deliver, have it send heartbeats.
        let previousCommit = member.committed
        sendRequests(to: member, in: cluster)
        if cluster.sentCount == group.firstMessage { cluster.perform(.heartbeat(member.id)) }

        switch random.pick(NetworkFailure.weightedChoices) {
        case .immediately: break
        case .afterFewMessages: group.deliver(atMost: random.roll(Self.messagesBeforeFailure))
        case .never: group.deliver()
        case .afterCommit: group.deliver(until: { member.committed > previousCommit })
        }
    }

    private mutating func injectFaults(into cluster: SteppedCluster) {
        let victim = random.pick(cluster.members).id
        if shouldUse(.crashes, perMille: Chance.crash) {
            // Prefer a member whose disk hangs, since it may have pending writes to lose.
            let memberWithHungDisk = cluster.members.first(where: \.diskHangs)?.id
            cluster.perform(.crash(memberWithHungDisk ?? victim))
        }
        if shouldUse(.hangingDisks, perMille: Chance.hangDisk) {
            cluster.perform(.hang(random.pick(cluster.members).id))
        }
        if shouldUse(.snapshots, perMille: Chance.repeatSnapshot) { cluster.perform(.repeatSnapshot) }
        if shouldUse(.time, perMille: Chance.wait) {
            let pausesVictim = shouldUse(.leases, perMille: Chance.pauseDuringWait)
            cluster.perform(.wait(paused: pausesVictim ? victim : nil))
        }
    }

    /// Picks the member that will try to lead during this episode.
    private mutating func pickMember(in cluster: SteppedCluster) -> SteppedMember {
        if random.happens(perMille: Chance.pickCurrentLeader), let leader = cluster.leader { return leader }
        return random.pick(cluster.members)
    }

    /// Picks the peers that `member` can reach. Usually that's just one: two out of three members are a bare majority,
    /// which can make decisions that the third knows nothing about.
    private mutating func pickGroup(around member: SteppedMember, in cluster: SteppedCluster) -> ConnectedGroup {
        let peers = cluster.members.map(\.id).filter { $0 != member.id }
        let reachesAll = peers.isEmpty || random.happens(perMille: Chance.reachAllPeers)
        let reachable = reachesAll ? peers : [random.pick(peers)]
        return ConnectedGroup(cluster: cluster, members: [member.id] + reachable, firstMessage: cluster.sentCount)
    }

    /// Tries to make `member` the leader in its group's highest term. A member that's behind may spend an attempt just
    /// learning that term.
    private func elect(_ member: SteppedMember, in group: ConnectedGroup) {
        let cluster = group.cluster
        func leadsGroup() -> Bool {
            member.role == .leader && group.members.allSatisfy { cluster[$0].term <= member.term }
        }

        for _ in 0..<Self.maxElectionAttempts where !leadsGroup() {
            cluster.perform(member.role == .leader ? .heartbeat(member.id) : .timeout(member.id))
            group.deliver(until: leadsGroup)
        }
    }

    private mutating func sendRequests(to member: SteppedMember, in cluster: SteppedCluster) {
        func send(_ call: RunStep.Call) { cluster.perform(.request(call, at: member.id)) }

        for voter in member.voters where voter != member.id {
            if shouldUse(.removals, perMille: Chance.removeVoter) { send(.remove(voter)) }
        }
        if size > 1, shouldUse(.jointChanges, perMille: Chance.jointChange) { send(.removeOthers) }

        if shouldUse(.watches, perMille: Chance.watch) { send(.watch) }
        if shouldUse(.gets, perMille: Chance.get) { send(.get) }

        if rule.allows(.leases) {
            send(cluster.client.hasLease ? .renew : .lease)
        } else if random.happens(perMille: Chance.put) {
            send(.put)
        }
    }

    /// Returns true with the given probability, but only if the rule allows this feature.
    private mutating func shouldUse(_ feature: SafetyRule.SearchFeature, perMille: Int) -> Bool {
        rule.allows(feature) && random.happens(perMille: perMille)
    }
}

/// The members that can reach each other during an episode.
private struct ConnectedGroup {
    /// Keeps an episode finite even if flawed members never stop replying to each other.
    static let maxDeliveries = 20

    let cluster: SteppedCluster
    let members: [MemberID]
    /// The `Envelope.number` of the episode's first message. Earlier messages aren't delivered.
    let firstMessage: Int

    /// Delivers the group's messages in the order they were sent, one step each.
    func deliver(atMost limit: Int = maxDeliveries, until isDone: () -> Bool = { false }) {
        for _ in 0..<limit where !isDone() {
            guard let oldest = cluster.inFlight.firstIndex(where: canDeliver) else { return }
            cluster.perform(cluster.delivery(at: oldest))
        }
    }

    private func canDeliver(_ envelope: Envelope) -> Bool {
        guard envelope.number >= firstMessage else { return false }
        return members.contains(envelope.message.from) && members.contains(envelope.message.to)
    }
}
