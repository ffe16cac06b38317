// SymptomMonitor.swift: records in the trace when a member has been waiting for too long.
//
// Most faults leave no event behind. When a peer freezes or a disk hangs, things just stop happening. A reader could
// look for the missing heartbeats, but those are the first thing we drop from a long trace. So the member keeps a list
// of what it's waiting for, and records the waits that exceed a threshold:
//
//     heartbeats to n2    x    x    x    x    x    x    x    x    x
//     replies from n2      x                                       x
//                              |---- threshold ---|                |
//     symptom-observed                            active, 750 ms   over, 1400 ms
//
// Both events say when the wait began, so the threshold delays a report without making it less accurate. A healthy
// member records nothing. The visualizer turns symptoms into outages (Availability.swift).
//
// The monitor only watches. It can't change Raft, and without tracing it doesn't exist.
//
// SHOWN BY   SymptomTests, test_real_faults.py
// READ NEXT  MemberInvariants.swift

import Apply
import EtcdAPI
import Identifiers
import Raft
import RaftMessages
import Trace

struct SymptomMonitor {
    /// Something the member is waiting for. It becomes a symptom if it lasts for `threshold` milliseconds.
    private struct Wait {
        let symptom: TraceSymptom
        var peer = MemberID.none
        var since: Int64
        let threshold: Int64
        /// The index or ticket that we expect to advance.
        var progress: UInt64 = 0
        /// Whether a peer has missed just one message. A healthy member may ignore a single vote request.
        var isFirstRequest = false
        var reportedAt: Int64?
    }

    private static let reminderMilliseconds: Int64 = 60_000

    private let trace: Tracer
    private let threshold: Int64
    /// A lower threshold for the member's own process and disk, so a cause is on record whenever its effects are.
    private var localThreshold: Int64 { threshold * 2 / 3 }
    private let heartbeatInterval: Int64
    private var waits: [Wait] = []
    private var now: Int64 = 0
    private var lastTurn: Int64?
    /// The last WAL write that needs an fsync.
    private var awaitedTicket = Raft.Ticket.zero

    init?(_ options: Member.Options, _ trace: Tracer) {
        guard trace.isOn else { return nil }
        self.trace = trace
        threshold = options.symptomMilliseconds
        heartbeatInterval = options.tickMilliseconds
    }

    /// Ends the sender's silence. Call it before Raft gets the message.
    mutating func received(_ message: Message, by consensus: borrowing ConsensusHalf) {
        // A follower that can't hear the leader may still send it proposals and vote requests. That's no use for
        // committing entries, so a leader only counts replies.
        if consensus.status.isLeader, message.type != .appResp, message.type != .heartbeatResp { return }
        now = consensus.now
        endWaits { $0.peer == message.from }
    }

    func disconnected(from peer: MemberID) {
        trace.emit(SymptomObserved(symptom: .connectionLost, peer: peer, active: false, milliseconds: 0))
    }

    /// Updates the waits at the end of a turn, and reports those that are overdue. `alarms` is nil if they can't be
    /// read because of a background job.
    mutating func update(_ consensus: borrowing ConsensusHalf, alarms: [AlarmMember]?, _ output: borrowing Output) {
        now = consensus.now
        checkOwnProcess()
        noteRequests(in: output)
        checkPeers(consensus.raft)
        checkProgress(consensus)
        if let alarms {
            track(.nospaceAlarm, while: alarms.contains { $0.alarm == .nospace }, threshold: 0)
            track(.corruptAlarm, while: alarms.contains { $0.alarm == .corrupt }, threshold: 0)
        }
        reportOverdueWaits()
    }

    // MARK: What the member is waiting for

    /// Every tick starts a turn, so a long gap between two turns means that the member itself wasn't running.
    private mutating func checkOwnProcess() {
        let gap = now - (lastTurn ?? now)
        lastTurn = now

        // To a frozen member, every peer looks silent and its disk looks slow. We restart those waits, so it
        // doesn't blame them for its own stall.
        guard gap >= localThreshold else { return }
        trace.emit(
            SymptomObserved(symptom: .processStalled, peer: .none, active: false, milliseconds: Int(clamping: gap)))
        for index in waits.indices where waits[index].reportedAt == nil { waits[index].since = now }
    }

    /// Starts waiting for the fsyncs and replies that this turn has asked for.
    private mutating func noteRequests(in output: borrowing Output) {
        for effect in output.effects {
            switch effect {
            case .persist(let write) where write.mustSync: awaitedTicket = write.ticket
            case .send(let message, _) where message.expectsReply:
                if let index = waits.firstIndex(where: { $0.symptom == .peerSilent && $0.peer == message.to }) {
                    waits[index].isFirstRequest = false
                } else {
                    waits.append(
                        Wait(
                            symptom: .peerSilent, peer: message.to, since: now, threshold: threshold,
                            isFirstRequest: true))
                }
            default: break
            }
        }
    }

    /// Adjusts the waits to the member's role. Without a leader, it goes on waiting for whoever it was waiting for.
    private mutating func checkPeers(_ raft: Raft) {
        if raft.role == .leader {
            endWaits { wait in
                let isRemoved =
                    wait.symptom == .peerSilent && !raft.tracker.progress.contains { $0.member == wait.peer }
                return isRemoved || wait.symptom == .leaderSilent
            }
        } else if raft.leader != .none {
            // Followers don't talk to each other, so only the leader's silence means anything.
            endWaits { $0.peer != .none && $0.peer != raft.leader }
            if !waits.contains(where: { $0.symptom == .leaderSilent }) {
                // The leader isn't silent until its next heartbeat is due.
                let due = now + heartbeatInterval
                waits.append(
                    Wait(
                        symptom: .leaderSilent, peer: raft.leader, since: due, threshold: threshold - heartbeatInterval)
                )
            }
        }
    }

    /// Checks each stage that a write goes through: being proposed, made durable, committed and applied.
    private mutating func checkProgress(_ consensus: borrowing ConsensusHalf) {
        let status = consensus.status
        let durable = consensus.durableTicket
        let applied = consensus.raft.log.applied

        // During a leader change, clients are already waiting, so even a short delay extends an outage.
        let failoverThreshold = 2 * heartbeatInterval
        track(.transferStalled, while: consensus.isTransferringLeadership, threshold: failoverThreshold)
        track(.diskStalled, while: durable < awaitedTicket, at: durable.rawValue, threshold: localThreshold)
        track(
            .commitsStalled, while: status.isLeader && status.committed < status.last, at: status.committed.rawValue,
            threshold: status.isTermCommitted ? threshold : failoverThreshold)
        track(.applyStalled, while: applied < status.committed, at: applied.rawValue, threshold: threshold)
    }

    // MARK: The list of waits

    /// Begins or ends a wait. A busy member always has work pending, so the wait also starts over on any progress.
    private mutating func track(
        _ symptom: TraceSymptom, while isWaiting: Bool, at progress: UInt64 = 0, threshold: Int64
    ) {
        endWaits { $0.symptom == symptom && (!isWaiting || $0.progress != progress) }
        guard isWaiting, !waits.contains(where: { $0.symptom == symptom }) else { return }
        waits.append(Wait(symptom: symptom, since: now, threshold: threshold, progress: progress))
    }

    private mutating func endWaits(where isOver: (Wait) -> Bool) {
        while let index = waits.firstIndex(where: isOver) {
            let wait = waits.remove(at: index)
            if wait.reportedAt != nil { report(wait, isActive: false) }
        }
    }

    private mutating func reportOverdueWaits() {
        for index in waits.indices {
            let wait = waits[index]
            let due = wait.reportedAt.map { $0 + Self.reminderMilliseconds } ?? wait.since + wait.threshold
            guard now >= due, !wait.isFirstRequest else { continue }
            report(wait, isActive: true)
            waits[index].reportedAt = now
        }
    }

    private func report(_ wait: Wait, isActive: Bool) {
        let age = Int(clamping: now - wait.since)
        trace.emit(SymptomObserved(symptom: wait.symptom, peer: wait.peer, active: isActive, milliseconds: age))
    }
}

extension Message {
    fileprivate var expectsReply: Bool { type == .heartbeat || type == .app || type == .preVote || type == .vote }
}

extension Member {
    /// Shows the monitor the state in which this turn ends.
    mutating func checkSymptoms(after output: borrowing Output) {
        let alarms = isBusyWithJob ? nil : serving.shared.state.alarms.active
        symptoms?.update(consensus, alarms: alarms, output)
    }
}
