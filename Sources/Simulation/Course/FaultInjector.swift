// FaultInjector.swift: the random steps of a run.
//
// Uniform choices hardly ever finish an election, so a run consists of episodes. In each, the network is split in some
// way, and one side gets far enough to elect a leader and commit something. An episode ends after a random number of
// steps, often in the middle of an exchange, and what was on its way then may arrive much later.
//
// Each run also draws how often each fault occurs. Some mistakes need many crashes, and others a long time without one:
// a restart repairs whatever a member has wrong in its memory. A long run therefore has no crash, and many leaders.
//
// READ NEXT  LivenessPhase.swift

import RandomGenerator
import Simulation

final class FaultInjector {
    private let cluster: StudentCluster
    private var random: RandomGenerator
    /// Positions in `StudentCluster.sent` of the messages on their way, and of those that were held back.
    private var (inFlight, delayed): ([Int], [Int]) = ([], [])
    private var seen: Int
    private let isLong: Bool
    /// In how many of 1,000 steps each of these happens.
    private let (crashes, timeouts, delays, echoes, requests): (Int, Int, Int, Int, Int)

    init(_ cluster: StudentCluster, random generator: RandomGenerator, isLong: Bool) {
        self.cluster = cluster
        random = generator
        seen = cluster.nextToDeliver
        self.isLong = isLong
        crashes = cluster.stage >= .persistence && !isLong ? random.pick([0, 15, 80]) : 0
        timeouts = random.pick([0, 15, 80])
        delays = random.pick([0, 50, 200])
        echoes = random.pick([10, 50, 150])
        requests = random.pick([30, 100, 200])
    }

    func run() {
        // A run that continues a story keeps the story's network for its first episode.
        let continues = cluster.stepCount > 0
        let episodes = isLong ? 8 : random.roll(continues ? 1...3 : 3...(cluster.stage >= .repair ? 8 : 6))
        for episode in 0..<episodes where cluster.violation == nil {
            if episode > 0 || !continues { beginEpisode() }
            for _ in 0..<random.roll(3...(cluster.ids.count * 7)) where cluster.violation == nil {
                cluster.perform(nextStep())
            }
            if isLong || episode == episodes - 1 && random.happens(perMille: 300) { requireProgressOfBareMajority() }
        }
    }

    /// Connects a bare majority, and requires it to work, in whatever state the episode has left its members. In a long
    /// run, a chosen member then has to lead.
    private func requireProgressOfBareMajority() {
        queueNewMessages()
        let voters = cluster.checker.voters(of: cluster.newestLeader ?? 1).shuffled(using: &random)
        cluster.connect(voters[0], onlyTo: Array(voters[1...(voters.count / 2)]))
        cluster.perform(.requireProgress)
        if isLong { cluster.forceLeadership(to: random.pick(voters)) }
        delayed = delayed + inFlight
        inFlight = []
        seen = cluster.sent.count
    }

    private func beginEpisode() {
        let minority = cluster.ids.shuffled(using: &random).prefix(cluster.ids.count / 2)
        if random.happens(perMille: crashes * 2) { for id in cluster.ids { cluster.perform(.crash(id)) } }
        guard let leader = cluster.newestLeader, random.happens(perMille: 500) else {
            return cluster.perform(.partition(random.pick([[], minority.sorted()])))
        }
        cluster.perform(.partition(Set([leader] + minority.dropFirst()).sorted()))
        if cluster.stage >= .repair, random.happens(perMille: 300) { deposeAndReelect(leader) }
    }

    /// A leader's entries reach only a minority, another leader replaces them, and the first one leads again. Its old
    /// messages now fit its role but not its log. Chance alone gets here in one of thousands of runs.
    private func deposeAndReelect(_ leader: Int) {
        let successor = random.pick(cluster.ids.filter { !cluster.partitioned.contains($0) })
        let puts = [Step](repeating: .request(.put("b"), at: leader), count: random.roll(1...4))
        // The old leader receives a get for a key that its successor has changed.
        let staleRead: [[Step]] =
            cluster.stage >= .reads ? [[.request(.put("a"), at: successor)], [.request(.get("a"), at: leader)]] : []
        for steps in [puts, [.timeout(successor)]] + staleRead + [[.partition([]), .heartbeat(successor)]] {
            steps.forEach(cluster.perform)
            deliver { false }
        }
        cluster.perform(.timeout(leader))
        deliver { cluster.newestLeader == leader }
        if cluster.stage >= .reads { cluster.perform(.request(.get(random.pick(["a", "b"])), at: leader)) }
        for _ in 0..<3 where !cluster.sent.isEmpty { cluster.perform(cluster.delivery(of: pickOldMessage())) }
    }

    private func deliver(until isDone: () -> Bool) {
        for _ in 0..<40 where !isDone() {
            queueNewMessages()
            if !inFlight.isEmpty { cluster.perform(cluster.delivery(of: inFlight.removeFirst())) }
        }
    }

    private func nextStep() -> Step {
        queueNewMessages()
        let stage = cluster.stage
        let anyone = random.pick(cluster.ids)
        // A crash does most harm just after a promise, and a timeout while another election is in progress.
        if random.happens(perMille: crashes) {
            return .crash(random.pick([anyone, cluster.sent.last?.from ?? anyone]))
        }
        if random.happens(perMille: timeouts * (cluster.sent.last?.kind == .vote ? 4 : 1)) { return .timeout(anyone) }
        if stage >= .snapshots, random.happens(perMille: 70) { return .compact(anyone) }
        if !cluster.sent.isEmpty, random.happens(perMille: echoes) { return cluster.delivery(of: pickOldMessage()) }
        let leaders = cluster.ids.filter { cluster.checker[$0].role == .leader }
        // A leader that has not committed an entry of its term must not serve a get or a change yet.
        let novice = leaders.last {
            cluster.checker[$0].term(at: cluster.checker[$0].applied) != cluster.checker[$0].term
        }
        if stage >= .reads, let novice, random.happens(perMille: 150) { return request(to: novice) }
        if stage >= .replication, !leaders.isEmpty, random.happens(perMille: requests) {
            return request(to: random.happens(perMille: 100) ? anyone : random.pick(leaders))
        }
        if !inFlight.isEmpty {
            let position = inFlight.remove(at: random.happens(perMille: 700) ? 0 : random.roll(inFlight.count))
            return cluster.delivery(
                of: position, crashAfter: random.happens(perMille: crashes / 2) ? random.roll(4) : nil)
        }
        let majority = cluster.ids.filter { !cluster.partitioned.contains($0) }
        guard let leader = leaders.last(where: majority.contains) else { return .timeout(random.pick(majority)) }
        return stage >= .replication && random.happens(perMille: 500) ? request(to: leader) : .heartbeat(leader)
    }

    private func queueNewMessages() {
        for position in seen..<cluster.sent.count {
            if random.happens(perMille: delays) { delayed.append(position) } else { inFlight.append(position) }
        }
        seen = cluster.sent.count
        delayed += inFlight.filter { !canArrive($0) }
        inFlight.removeAll { !canArrive($0) }
    }

    private func canArrive(_ position: Int) -> Bool {
        cluster.canReach(cluster.sent[position].from, cluster.sent[position].to)
    }

    /// A delayed message or a duplicate. A reply is most dangerous when its receiver waits for another one like it.
    private func pickOldMessage() -> Int {
        let sent = cluster.sent
        let checker = cluster.checker
        let kind = random.pick(StudentMessage.Kind.allCases.filter { kind in sent.contains { $0.kind == kind } })
        let awaited = sent.indices.filter {
            let message = sent[$0]
            let receiver = checker[sent[$0].to]
            if message.kind == .voteReply { return message.ok && receiver.role == .candidate }
            return message.kind == .appendReply && message.ok && receiver.role == .leader && message.index >= receiver.log.count
        }
        let choices = random.pick([awaited, delayed, sent.indices.filter { sent[$0].kind == kind }]).filter(canArrive)
        return choices.isEmpty ? random.roll(sent.count) : random.pick(choices)
    }

    private func request(to member: Int) -> Step {
        let stage = cluster.stage
        let key = random.pick(["a", "a", "b"])
        if stage >= .retries, random.happens(perMille: 350) {
            return .request(.retryPut(back: random.roll(1...3)), at: member)
        }
        if stage >= .store, random.happens(perMille: 200) {
            return .request(.watch(key, back: random.roll(1...3)), at: random.pick(cluster.ids))
        }
        if stage >= .membership, random.happens(perMille: 300) {
            return .request(.addOrRemove(random.pick(cluster.ids)), at: member)
        }
        guard stage >= .reads, random.happens(perMille: 500) else { return .request(.put(key), at: member) }
        return .request(.get(key, back: stage >= .store ? random.roll(4) : 0), at: member)
    }
}
