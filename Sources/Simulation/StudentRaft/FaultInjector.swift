// FaultInjector.swift: generates random test runs for a student's Raft.
//
// Picking steps uniformly at random would hardly ever finish an election, so a run is divided into episodes. Each one
// partitions or heals the network, then mostly delivers messages so that one side can elect a leader and commit
// something. An episode ends after a random number of steps, often in the middle of an exchange, and the messages that
// were in flight may arrive much later.
//
// Each run also draws its own fault rates. Some bugs take many crashes to expose. Others need a long time without one,
// because a restart wipes out incorrect in-memory state. For those there are long runs, which have many leader changes
// and no crashes.
//
// The probabilities are judgment calls. More faults reach stranger states, but leave fewer steps for making progress.
//
// READ NEXT  LivenessPhase.swift

import RandomGenerator
import Simulator

/// Performs random steps on a cluster for one run.
final class FaultInjector {
    /// The probabilities that vary from run to run, per mille. `delay` applies to each message, the rest to each step.
    private struct Rates {
        let crash: Int
        let timeout: Int
        let delay: Int
        let redelivery: Int
        let request: Int

        /// The chance that all members crash at the start of an episode.
        var clusterCrash: Int { crash * 2 }
        /// The chance that a member crashes partway through its answer to a message.
        var crashDuringAnswer: Int { crash / 2 }
        /// Timeouts do the most harm while another election is in progress, so they're more likely then.
        var timeoutDuringElection: Int { timeout * 4 }
    }

    /// The probabilities that are the same in every run, per mille. Each applies when its choice comes up.
    private enum Chance {
        static let finalProgressCheck = 300
        static let partitionLeader = 500
        static let reelectLeader = 300
        static let compact = 70
        static let requestToNewLeader = 150
        static let requestToAnyMember = 100
        static let requestWhenIdle = 500
        static let deliverInOrder = 700
        static let retryPut = 350
        static let watch = 200
        static let membershipChange = 300
        static let get = 500
    }

    /// How many episodes a run has.
    private enum Episodes {
        static let longRun = 8
        static let afterScript = 1...3
        static let beforeRepairStage = 3...6
        static let fromRepairStage = 3...8
    }

    private static let minEpisodeSteps = 3
    private static let maxEpisodeStepsPerMember = 7
    private static let maxEffectsBeforeCrash = 3
    /// Bounds `deliver`, in case the members never stop sending.
    private static let maxDeliveries = 40
    /// How many revisions or puts a request can reach back.
    private static let maxLookback = 3

    private let cluster: StudentCluster
    private var random: RandomGenerator
    private let isLong: Bool
    private let rates: Rates
    /// The messages waiting for normal delivery, as positions in `StudentCluster.sent`.
    private var inFlight: [Int] = []
    /// The messages that were held back. They're lost unless `pickOldMessage` chooses them.
    private var delayed: [Int] = []
    /// The position of the first message that `queueNewMessages` hasn't seen yet.
    private var nextToQueue: Int

    init(_ cluster: StudentCluster, random generator: RandomGenerator, isLong: Bool) {
        self.cluster = cluster
        self.isLong = isLong
        random = generator
        nextToQueue = cluster.nextToDeliver

        // Choose a low, medium or high level for each rate.
        let allowsCrashes = cluster.stage >= .persistence && !isLong
        rates = Rates(
            crash: allowsCrashes ? random.pick([0, 15, 80]) : 0,
            timeout: random.pick([0, 15, 80]),
            delay: random.pick([0, 50, 200]),
            redelivery: random.pick([10, 50, 150]),
            request: random.pick([30, 100, 200]))
    }

    // MARK: - Episodes

    /// Runs all episodes, stopping at the first violation.
    func run() {
        let continuesScript = cluster.stepCount > 0
        let episodes = drawEpisodeCount(continuesScript: continuesScript)
        let maxSteps = cluster.ids.count * Self.maxEpisodeStepsPerMember
        for episode in 0..<episodes where cluster.violation == nil {
            // A run that continues a scripted one keeps the script's partition for its first episode.
            if episode > 0 || !continuesScript { beginEpisode() }

            for _ in 0..<random.roll(Self.minEpisodeSteps...maxSteps) where cluster.violation == nil {
                cluster.perform(nextStep())
            }

            let isLast = episode == episodes - 1
            if isLong || (isLast && random.happens(perMille: Chance.finalProgressCheck)) {
                requireProgressOfBareMajority()
            }
        }
    }

    private func drawEpisodeCount(continuesScript: Bool) -> Int {
        if isLong { return Episodes.longRun }
        if continuesScript { return random.roll(Episodes.afterScript) }
        return random.roll(cluster.stage >= .repair ? Episodes.fromRepairStage : Episodes.beforeRepairStage)
    }

    /// Sets up the network for an episode: healed, or with up to half of the members cut off, often with the leader.
    private func beginEpisode() {
        let minority = cluster.ids.shuffled(using: &random).prefix(cluster.ids.count / 2)
        if random.happens(perMille: rates.clusterCrash) {
            for id in cluster.ids { cluster.perform(.crash(id)) }
        }

        if let leader = cluster.newestLeader, random.happens(perMille: Chance.partitionLeader) {
            let leaderSide = Set([leader] + minority.dropFirst())
            cluster.perform(.partition(leaderSide.sorted()))
            if cluster.stage >= .repair, random.happens(perMille: Chance.reelectLeader) { deposeAndReelect(leader) }
        } else {
            cluster.perform(.partition(random.pick([[], minority.sorted()])))
        }
    }

    /// Connects a random bare majority and requires it to make progress from whatever state the episode left it in. A
    /// long run then forces a random voter to lead.
    private func requireProgressOfBareMajority() {
        queueNewMessages()
        let voters = cluster.checker.voters(of: cluster.newestLeader ?? 1).shuffled(using: &random)
        cluster.connect(voters[0], onlyTo: Array(voters[1...(voters.count / 2)]))
        cluster.perform(.requireProgress)
        if isLong { cluster.forceLeadership(to: random.pick(voters)) }

        // The progress check delivers its own messages, which overtake the ones that were in flight.
        delayed += inFlight
        inFlight = []
        nextToQueue = cluster.sent.count
    }

    /// Tries to get a partitioned leader's entries overwritten, and then reelects it. Replies from its first term now
    /// look relevant, but describe a log it no longer has. Chance alone only gets here once in thousands of runs.
    private func deposeAndReelect(_ leader: Int) {
        let maxLostPuts = 4
        let redeliveries = 3
        let successor = random.pick(cluster.ids.filter { !cluster.partitioned.contains($0) })

        // The leader appends entries on its side of the partition, while the other side elects a successor.
        performAndDeliver([Step](repeating: .request(.put("b"), at: leader), count: random.roll(1...maxLostPuts)))
        performAndDeliver([.timeout(successor)])

        // Invite a stale read by asking the old leader for a key that its successor has changed.
        if cluster.stage >= .reads {
            performAndDeliver([.request(.put("a"), at: successor)])
            performAndDeliver([.request(.get("a"), at: leader)])
        }

        // Heal the network so the successor overwrites those entries, then let the old leader campaign.
        performAndDeliver([.partition([]), .heartbeat(successor)])
        cluster.perform(.timeout(leader))
        deliver(until: { cluster.newestLeader == leader })

        // Before it can commit anything in its new term, send it a read and bring back some old messages.
        if cluster.stage >= .reads { cluster.perform(.request(.get(random.pick(["a", "b"])), at: leader)) }
        for _ in 0..<redeliveries where !cluster.sent.isEmpty {
            cluster.perform(cluster.delivery(of: pickOldMessage()))
        }
    }

    // MARK: - Choosing a step

    /// Chooses a fault, a client request or a delivery, in that order of priority.
    private func nextStep() -> Step {
        queueNewMessages()
        let randomMember = random.pick(cluster.ids)
        if let fault = drawFault(on: randomMember) { return fault }

        let leaders = cluster.ids.filter { cluster.checker[$0].role == .leader }
        if let target = drawRequestTarget(leaders: leaders, randomMember: randomMember) {
            return drawRequest(to: target)
        }
        if !inFlight.isEmpty { return drawDelivery() }

        // The network is idle, so give the members that aren't cut off something to do.
        let connected = cluster.ids.filter { !cluster.partitioned.contains($0) }
        guard let leader = leaders.last(where: connected.contains) else { return .timeout(random.pick(connected)) }
        if cluster.stage >= .replication, random.happens(perMille: Chance.requestWhenIdle) {
            return drawRequest(to: leader)
        }
        return .heartbeat(leader)
    }

    /// Returns a crash, timeout, compaction or late delivery, or nil if this step isn't going to be one.
    private func drawFault(on member: Int) -> Step? {
        // A crash does the most harm right after a vote or an acknowledgement, so favor the latest sender.
        if random.happens(perMille: rates.crash) {
            let latestSender = cluster.sent.last?.from ?? member
            return .crash(random.pick([member, latestSender]))
        }

        let timeoutRate = cluster.sent.last?.kind == .vote ? rates.timeoutDuringElection : rates.timeout
        if random.happens(perMille: timeoutRate) { return .timeout(member) }
        if cluster.stage >= .snapshots, random.happens(perMille: Chance.compact) { return .compact(member) }
        if !cluster.sent.isEmpty, random.happens(perMille: rates.redelivery) {
            return cluster.delivery(of: pickOldMessage())
        }
        return nil
    }

    /// Returns the member that gets a client request in this step, or nil for no request.
    private func drawRequestTarget(leaders: [Int], randomMember: Int) -> Int? {
        // Favor a leader that hasn't applied an entry from its term. It may be too early for it to serve a get or a
        // membership change.
        let newLeader = leaders.last { id in
            let state = cluster.checker[id]
            return state.term(at: state.applied) != state.term
        }
        if cluster.stage >= .reads, let newLeader, random.happens(perMille: Chance.requestToNewLeader) {
            return newLeader
        }

        guard cluster.stage >= .replication, !leaders.isEmpty, random.happens(perMille: rates.request) else {
            return nil
        }
        return random.happens(perMille: Chance.requestToAnyMember) ? randomMember : random.pick(leaders)
    }

    /// Chooses one of the requests that the stage supports. Any member can serve a watch, so those go to a random one.
    private func drawRequest(to member: Int) -> Step {
        let stage = cluster.stage

        // Favor one key, so that requests often depend on each other.
        let key = random.pick(["a", "a", "b"])
        if stage >= .retries, random.happens(perMille: Chance.retryPut) {
            return .request(.retryPut(back: random.roll(1...Self.maxLookback)), at: member)
        }
        if stage >= .store, random.happens(perMille: Chance.watch) {
            return .request(.watch(key, back: random.roll(1...Self.maxLookback)), at: random.pick(cluster.ids))
        }
        if stage >= .membership, random.happens(perMille: Chance.membershipChange) {
            return .request(.addOrRemove(random.pick(cluster.ids)), at: member)
        }
        if stage >= .reads, random.happens(perMille: Chance.get) {
            let back = stage >= .store ? random.roll(Self.maxLookback + 1) : 0
            return .request(.get(key, back: back), at: member)
        }
        return .request(.put(key), at: member)
    }

    /// Takes a message out of `inFlight`, usually the oldest, and returns the step that delivers it.
    private func drawDelivery() -> Step {
        let queueIndex = random.happens(perMille: Chance.deliverInOrder) ? 0 : random.roll(inFlight.count)
        let position = inFlight.remove(at: queueIndex)
        guard random.happens(perMille: rates.crashDuringAnswer) else { return cluster.delivery(of: position) }
        return cluster.delivery(of: position, crashAfter: random.roll(Self.maxEffectsBeforeCrash + 1))
    }

    // MARK: - Messages

    private func performAndDeliver(_ steps: [Step]) {
        steps.forEach(cluster.perform)
        deliver(until: { false })
    }

    /// Delivers in-flight messages in order, until `isDone` or none are left.
    private func deliver(until isDone: () -> Bool) {
        for _ in 0..<Self.maxDeliveries where !isDone() {
            queueNewMessages()
            if !inFlight.isEmpty { cluster.perform(cluster.delivery(of: inFlight.removeFirst())) }
        }
    }

    /// Puts each newly sent message in flight or delays it, then delays every message that the partition blocks.
    private func queueNewMessages() {
        for position in nextToQueue..<cluster.sent.count {
            if random.happens(perMille: rates.delay) {
                delayed.append(position)
            } else {
                inFlight.append(position)
            }
        }
        nextToQueue = cluster.sent.count

        delayed += inFlight.filter { !canArrive($0) }
        inFlight.removeAll { !canArrive($0) }
    }

    private func canArrive(_ position: Int) -> Bool {
        cluster.canReach(cluster.sent[position].from, cluster.sent[position].to)
    }

    /// Returns the position of a message to deliver late or twice. It comes from one of three equally likely pools:
    /// replies that could be miscounted, delayed messages, or all messages of a random kind.
    private func pickOldMessage() -> Int {
        let sent = cluster.sent
        let kindsSent = StudentMessage.Kind.allCases.filter { kind in sent.contains { $0.kind == kind } }
        let kind = random.pick(kindsSent)
        let messagesOfKind = sent.indices.filter { sent[$0].kind == kind }
        let misleadingReplies = sent.indices.filter { resemblesAwaitedReply(sent[$0]) }

        let choices = random.pick([misleadingReplies, delayed, messagesOfKind]).filter(canArrive)
        return choices.isEmpty ? random.roll(sent.count) : random.pick(choices)
    }

    /// Whether a careless receiver could count this message toward its current election or its latest entry.
    private func resemblesAwaitedReply(_ message: StudentMessage) -> Bool {
        guard message.ok else { return false }
        let receiver = cluster.checker[message.to]
        if message.kind == .voteReply { return receiver.role == .candidate }
        return message.kind == .appendReply && receiver.role == .leader && message.index >= receiver.log.count
    }
}
