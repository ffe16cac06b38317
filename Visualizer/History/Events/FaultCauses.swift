// FaultCauses.swift: attributes timeouts, lost messages and slow fsyncs to the faults behind them.
//
// A follower's trace says that its election timer expired, but not that the leader had crashed, because the follower
// can't know that. The merged history does list the faults: crashes, pauses, cut links and disk problems
// (InjectedFaults.swift). So `cause(of:)` uses these functions to look for a fault that affected the right members at
// the right time:
//
//     leader      heartbeat ---.    crashes (the cause)
//     follower                  '-> receives it . . . silence . . . election timeout (the effect)
//
// Events are indexes into the history, and `moments` holds their clock-corrected timestamps in nanoseconds.
//
// READ NEXT  Replica.swift

import Identifiers
import Trace

/// Limits on how far apart a cause and its effect can be. They're judgment calls: raising them explains more events,
/// at the price of longer searches and more coincidences reported as causes.
private enum Limit {
    /// How many events before a timeout we search for the leader's last message.
    static let leaderMessageSearch = 20_000
    /// How many events we search to establish that a message was the first one after a fault.
    static let recoverySearch = 2000
    /// A fault this soon after the leader's last message is early enough to explain the silence, however short it was.
    static let faultOnsetNanoseconds: Int64 = 500_000_000
    /// A message has to arrive this soon after a fault ends to count as the recovery from it.
    static let recoveryNanoseconds: Int64 = 1_000_000_000
}

extension CausalHistory {
    /// Explains an election timeout by the fault that silenced the leader, or else by the leader's last message. Nil if
    /// we can't find a message that the member received from this term's leader.
    func causeOfTimeout(at timeout: Int, in term: Term) -> Cause? {
        // Find the last message of a type that only leaders send. If the member sent it, it was the leader itself.
        let lastContact = earlier(than: timeout, within: Limit.leaderMessageSearch).first { event in
            guard let message = content(event) else { return false }
            return [.app, .heartbeat, .snap].contains(message.type) && message.term == term
        }
        guard let lastContact, let message = payload(RaftMessageReceived.self, at: lastContact)?.message else {
            return nil
        }

        let fault = faults.first { fault in
            fault.separates(message.from, from: message.to) && explainsSilence(fault, from: lastContact, to: timeout)
        }
        let duration = elapsed(from: lastContact, to: timeout)
        return Cause(event: fault?.begin ?? lastContact, link: .silence(of: message.from, nanoseconds: duration))
    }

    /// Whether a fault's timing fits the silence between the leader's last message and the timeout.
    private func explainsSilence(_ fault: Fault, from lastContact: Int, to timeout: Int) -> Bool {
        guard isDisplayed(fault.begin, before: timeout) else { return false }
        let silenceStart = moments[lastContact]
        let silenceEnd = moments[timeout]
        let faultStart = moments[fault.begin]

        // The fault has to last until the timeout, unless it's a process exit. A leader restarts as a follower, so its
        // heartbeats don't resume even if it's back in time.
        let silence = silenceStart...max(silenceStart, silenceEnd)
        let exitedDuringSilence = isProcessExit(fault.begin) && silence.contains(faultStart)
        guard isActive(fault, at: silenceEnd) || exitedDuringSilence else { return false }

        // If the fault only began in the second half of a long silence, something else had stopped the heartbeats.
        let latestOnset = max((silenceEnd &- silenceStart) / 2, Limit.faultOnsetNanoseconds)
        return faultStart &- silenceStart <= latestOnset
    }

    /// Explains why a leader lost quorum. Nil unless faults cut it off from more than half of its peers.
    func causeOfQuorumLoss(at event: Int) -> Cause? {
        let leader = boots[boot(of: event)].member
        let peers = Set(boots.map(\.member)).subtracting([leader])
        let isolating = faults(at: event).filter { fault in peers.contains { fault.separates(leader, from: $0) } }
        let unreachableCount = peers.count { peer in isolating.contains { $0.separates(leader, from: peer) } }
        guard 2 * unreachableCount > peers.count else { return nil }

        // We can only name one fault, so pick the newest, preferring one on the leader itself.
        let newestOnLeader = isolating.last { $0.member == leader }
        guard let fault = newestOnLeader ?? isolating.last else { return nil }
        return Cause(event: fault.begin, link: .inferred)
    }

    /// The fault that blocked a message. Nil if the message isn't known to be lost, or no fault was in its way.
    func causeOfLoss(_ sent: TraceMessage, sentAt sendEvent: Int) -> Cause? {
        guard !faults.isEmpty, message(sentAt: sendEvent)?.delivery == .lost else { return nil }
        for fault in faults(at: sendEvent) where fault.separates(sent.from, from: sent.to) {
            // A pause doesn't lose messages. The member receives them when it resumes.
            let isPause = fault.target == .process && !isProcessExit(fault.begin)
            if !isPause { return Cause(event: fault.begin, link: .loss) }
        }
        return nil
    }

    /// The end of a fault, if `message` is a heartbeat or append and the first from its sender to get through since.
    func causeOfRecovery(_ message: TraceMessage, receivedAt receiveEvent: Int) -> Cause? {
        guard message.type == .heartbeat || message.type == .app else { return nil }

        // Find the fault between these two members that ended most recently.
        let faultEnds = faults.filter { $0.separates(message.from, from: message.to) }.compactMap(\.end)
        let earlierEnds = faultEnds.filter { isDisplayed($0, before: receiveEvent) }
        guard let faultEnd = earlierEnds.max(by: { moments[$0] < moments[$1] }) else { return nil }
        let isRecent = moments[receiveEvent] &- moments[faultEnd] < Limit.recoveryNanoseconds
        guard isRecent, !isProcessExit(faultEnd) else { return nil }

        // Walk back to that moment, checking that nothing else arrived from the sender in between.
        for event in earlier(than: receiveEvent, within: Limit.recoverySearch) {
            if moments[event] < moments[faultEnd] { return Cause(event: faultEnd, link: .recovery) }
            if payload(RaftMessageReceived.self, at: event)?.message.from == message.from { return nil }
        }
        return nil
    }

    /// The fault that affected the member's disk `nanoseconds` before `event`. If the disk was both hanging and slow,
    /// the hang is the better explanation.
    func causeOfDiskDelay(endingAt event: Int, nanoseconds: Int64, link: Cause.Link) -> Cause? {
        let member = boots[boot(of: event)].member
        let active = faults.filter { $0.member == member && isActive($0, at: moments[event] &- nanoseconds) }
        let hang = active.last { $0.target == .hangingDisk }
        guard let fault = hang ?? active.last(where: { $0.target.isDisk }) else { return nil }
        return Cause(event: fault.begin, link: link)
    }
}
