// ObservedRun.swift: a random run of a simulated cluster, and what the simulator knows about it.
//
// Clients write and read all the time, while members crash, pause, join and lose each other. After every simulated
// millisecond, the state of all members is stored. These are the members themselves and not their traces, so the
// diagrams can be compared with them (ClaimTests.swift).
//
// `truncatedTraces` returns traces as incomplete as a busy server's: the newest events are not written yet, the
// oldest were deleted, and a member that was killed took its last ones with it.

import Foundation
import History
import Identifiers
import Member
import Raft
import RaftMessages
import RandomGenerator
import Simulator
import Trace

final class ObservedRun {
    /// The state of a member after a millisecond.
    struct Sample {
        var isUp: Bool
        var isPaused: Bool
        var role: Raft.Role?
        var term: Term
        /// The voters and learners that it knows.
        var members: [MemberID]
    }

    struct MemberEntry: Hashable {
        var member: MemberID
        var index: LogIndex
        var term: Term
    }

    struct Vote: Hashable {
        var member: MemberID
        var term: Term
    }

    private let trace = ClusterTrace()
    /// The initial members. One that joins later remains a learner.
    let voters: Set<MemberID>
    /// Every member's state, with one element per millisecond.
    private(set) var samples: [[MemberID: Sample]] = []
    /// The terms of all committed entries.
    private(set) var committed: [LogIndex: Term] = [:]
    /// The millisecond after which an entry was on a member's disk.
    private(set) var durable: [MemberEntry: Int] = [:]
    private(set) var leaders: [Term: MemberID] = [:]
    /// The candidate that each member voted for in each term.
    private(set) var votes: [Vote: MemberID] = [:]
    /// The messages that arrived.
    private(set) var received: Set<MessageName> = []
    /// The name of each message, by the event that sent it. Messages that were not sent have none.
    private(set) var names: [TraceOrigin: [EventSequence: MessageName]] = [:]
    private var random: RandomGenerator
    /// Each running member's log indexes in the previous sample.
    private var previousIndexes: [MemberID: (durable: LogIndex, committed: LogIndex)] = [:]

    var records: [TraceRecord] { trace.records }

    /// Runs a cluster under random load and faults for this much simulated time.
    init(seed: UInt64, milliseconds: Int = 5000) {
        random = RandomGenerator(seed: seed)
        var settings = Cluster.Settings()
        settings.size = random.pick([3, 5])
        settings.member.snapshotCount = 100_000
        settings.conditions = NetworkConditions(
            dropPerMille: random.pick([0, 20]), duplicatePerMille: random.pick([0, 20]),
            delay: random.pick([1...3, 1...30]),
            latePerMille: random.pick([0, 20]), lateDelay: 100...400)
        let cluster = trace.cluster(settings, seed: random.next())
        voters = Set(cluster.ids)

        // With an even seed, a learner joins. Its process may start before the leader is asked to add it.
        let learner: MemberID = 9
        let learnerStartTime = random.roll(1000...2500)
        let learnerAddTime = random.roll(1500...3500)
        var nextFault = 1500
        for now in 1...milliseconds {
            cluster.run(for: 1)
            if seed % 2 == 0, now == learnerStartTime, now < learnerAddTime { cluster.add(learner) }
            if seed % 2 == 0, now == learnerAddTime, let leader = cluster.leader, !cluster.member(leader).isPaused {
                cluster.changeMembership(at: leader, .addLearnerNode, learner)
            }
            observe(cluster)
            if random.roll(15) == 0 {
                cluster.put(at: random.pick(cluster.ids), key: "k\(random.roll(9))", value: "v\(now)")
            }
            if random.roll(25) == 0 { cluster.read(at: random.pick(cluster.ids), key: "k\(random.roll(9))") }
            guard now == nextFault else { continue }
            nextFault += random.roll(200...1500)
            injectFault(cluster)
        }
        precondition(cluster.firstViolation == nil, "\(cluster.firstViolation!)")

        // The complete trace tells us which messages were really sent and received.
        for record in records {
            guard let name = record.message else { continue }
            if case .raftMessageReceived = record.event {
                received.insert(name)
            } else {
                names[TraceOrigin(member: record.member, epoch: record.epoch), default: [:]][record.sequence] = name
            }
        }
    }

    /// Injects a random fault, favoring the leader as the victim, or ends earlier faults.
    private func injectFault(_ cluster: Cluster) {
        let victim = random.roll(2) == 0 ? cluster.leader ?? random.pick(cluster.ids) : random.pick(cluster.ids)
        switch random.roll(8) {
        case 0, 1: if cluster.member(victim).isUp { cluster.crash(victim) }
        case 2: cluster.pause(victim)
        case 3: cluster.network.partition([[victim], cluster.ids.filter { $0 != victim }])
        case 4: cluster.operate(victim, .transferLeadership(to: random.pick(cluster.ids)))
        case 5: cluster.network.heal()
        default:
            cluster.network.heal()
            for id in cluster.ids {
                cluster.resume(id)
                cluster.start(id)
            }
        }
    }

    /// Samples every member, and records new leaders, votes, and durable and committed entries.
    private func observe(_ cluster: Cluster) {
        var sample: [MemberID: Sample] = [:]
        for id in cluster.ids {
            let member = cluster.member(id)
            sample[id] = Sample(
                isUp: member.isUp, isPaused: member.isPaused, role: member.role, term: member.raft?.term ?? .zero,
                members: member.raft.map {
                    $0.configuration.voters.incoming.members + $0.configuration.learners.members
                } ?? [])
            guard let raft = member.raft else {
                previousIndexes[id] = nil
                continue
            }
            if raft.role == .leader { leaders[raft.term] = id }
            if raft.vote != .none { votes[Vote(member: id, term: raft.term)] = raft.vote }
            let old = previousIndexes[id] ?? (.zero, .zero)

            // Record when each entry first became durable. We rescan the last 20 old entries too, since a new leader
            // may have overwritten some.
            let first = min(old.durable, raft.log.durable).rawValue
            for index in (first > 20 ? first - 20 : 0)..<raft.log.durable.rawValue {
                let logIndex = LogIndex(rawValue: index + 1)
                guard let term = raft.log.term(at: logIndex) else { continue }
                let entry = MemberEntry(member: id, index: logIndex, term: term)
                durable[entry] = durable[entry] ?? cluster.now
            }
            for index in old.committed.rawValue..<max(old.committed.rawValue, raft.log.committed.rawValue) {
                let logIndex = LogIndex(rawValue: index + 1)
                if let term = raft.log.term(at: logIndex) { committed[logIndex] = term }
            }
            previousIndexes[id] = (raft.log.durable, raft.log.committed)
        }
        samples.append(sample)
    }

    // MARK: - Incomplete traces

    /// Returns the records with random losses, as if the trace files were read from servers that are still running.
    func truncatedTraces(seed: UInt64) -> [TraceRecord] {
        var random = RandomGenerator(seed: seed)
        let end = Int64(samples.count)

        // Choose the milliseconds that each member's trace covers. One in three has lost its beginning, and most lack
        // up to half a second at the end.
        var spans: [MemberID: ClosedRange<Int64>] = [:]
        for member in samples.last!.keys.sorted() {
            let begin = random.roll(3) == 0 ? Int64(random.roll(samples.count / 2)) : 0
            spans[member] = begin...(end - Int64(random.pick([0, random.roll(60), random.roll(500)])))
        }

        // A restarted member writes its first event immediately, so the trace reaches at least that far.
        for record in records {
            guard case .memberStarted = record.event, let span = spans[record.member] else { continue }
            let millisecond = Self.millisecond(record)
            if millisecond > span.upperBound { spans[record.member] = span.lowerBound...millisecond }
        }

        // A crash also loses the events of its last few milliseconds.
        let crashes = records.compactMap { record -> (origin: TraceOrigin, millisecond: Int64)? in
            guard case .faultInjected(let fault) = record.event, fault.fault.isCrash else { return nil }
            return (TraceOrigin(member: record.member, epoch: record.epoch), Self.millisecond(record))
        }
        let crashTimes = Dictionary(crashes.map { ($0.origin, $0.millisecond) }) { first, _ in first }
        let lostMilliseconds = Int64(random.roll(40))
        var last: [TraceOrigin: EventSequence] = [:]
        return records.compactMap { record in
            let origin = TraceOrigin(member: record.member, epoch: record.epoch)
            let millisecond = Self.millisecond(record)
            guard spans[record.member]!.contains(millisecond) else { return nil }
            var record = record
            if case .faultInjected(let fault) = record.event, fault.fault.isCrash {
                // Renumber the crash to follow the last surviving event, so no gap reveals the loss.
                record.sequence = EventSequence(rawValue: (last[origin]?.rawValue ?? record.sequence.rawValue - 1) + 1)
            } else if let end = crashTimes[origin], millisecond > end - lostMilliseconds {
                return nil
            }
            last[origin] = record.sequence
            return record
        }
    }

    /// The millisecond of an event.
    static func millisecond(_ record: TraceRecord) -> Int64 { (record.time?.wall ?? 0) / 1_000_000 }
}
