// UnrecordedEvents.swift: deducing crashes and roles that are missing from a member's trace.
//
// The trace of a boot can be incomplete at either end:
//
//   - A process that's killed can't record its own crash, so its trace just stops. But it also stops if the process
//     froze, if it has nothing to record, or if a file is missing. We weigh the evidence to tell these apart.
//   - If the oldest trace files were deleted, the event that made the member a leader or follower is gone. Its first
//     messages still reveal which it was.
//
// In both cases the loader adds a record for the missing event, so later code can treat it like any other.
//
// Much of the evidence comes from symptoms, which are trouble that a member observed, such as a silent peer or a closed
// connection (Symptoms.swift). A moment is a timestamp in nanoseconds, corrected for differences between the clocks.
//
// READ NEXT  TimestampValidation.swift

import Identifiers
package import Trace

// MARK: - Boots that stop without explanation

extension HistoryLoader {
    /// A member that isn't in `running` may have started just after we checked. So we only conclude that it has crashed
    /// if its last event is more than this many nanoseconds older than the check.
    private static let startupGracePeriod: Int64 = 1_000_000_000

    /// Adds a crash event to each boot that evidently ended in an unrecorded crash. Returns whether there were any.
    mutating func addCrashes(in history: CausalHistory) -> Bool {
        let lastEvents = history.unexplainedLastEvents().filter { hasCrashed(after: $0, in: history) }
        for last in lastEvents {
            var crash = history.record(at: last)
            crash.sequence = EventSequence(rawValue: crash.sequence.rawValue &+ 1)
            crash.causes = []
            crash.message = nil
            crash.event = .faultInjected(FaultInjected(fault: .crash))

            // The crash gets the last event's timestamp, unless a peer can date it by when the connections closed. If
            // the peers only saw the member go silent, it may have died at any time before its restart.
            if let delay = history.timeUntilCrash(after: last) {
                crash.time?.wall += delay
                crash.time?.monotonic &+= UInt64(delay)
            } else if runningCheckedAt == nil, history.didStaySilent(after: last),
                history.isSilenceWitnessed(after: last)
            {
                undatedCrashes.insert(TraceOrigin(member: crash.member, epoch: crash.epoch))
            }
            add(crash)
        }
        return !lastEvents.isEmpty
    }

    /// Decides whether a process crashed after the last event in its boot, trying the strongest evidence first.
    private func hasCrashed(after last: Int, in history: CausalHistory) -> Bool {
        let bootIndex = history.boot(of: last)
        let boot = history.boots[bootIndex]
        let wasRestarted = history.nextStart(afterBoot: bootIndex) < .max
        if wasRestarted { return true }

        // The caller may have checked which processes are running.
        if isRunning(boot, in: history) { return false }
        if let runningCheckedAt, history.moments[last] < runningCheckedAt - Self.startupGracePeriod { return true }

        // A complete trace would have recorded the crash, and the remaining evidence needs timestamps.
        guard !isComplete, history.hasTimes else { return false }

        // A dead process's connections close, while a frozen one's stay open. Without symptoms we can't tell the two
        // apart, so any long silence counts as a crash.
        let recordsSymptoms = history.symptomThreshold(of: boot) != 0
        guard recordsSymptoms else { return history.isQuietForTooLong(after: last) }
        return history.timeUntilCrash(after: last) != nil
    }

    /// A member buffers its events, so we only have them all if it stopped gracefully, or will if it's still running.
    func mayHaveLostEnd(ofBoot index: Int, in history: CausalHistory) -> Bool {
        if isComplete { return false }
        if let exit = history.exitEvent(ofBoot: index) { return !history.isGracefulStop(exit) }
        return !isRunning(history.boots[index], in: history)
    }

    private func isRunning(_ boot: Boot, in history: CausalHistory) -> Bool {
        guard let started = history.payload(MemberStarted.self, at: boot.events.first) else { return false }
        return running.contains(started.name)
    }

    /// Classifies the time after each boot that stops early without a dated crash. It's a disappearance if the peers
    /// found that the member stayed silent. If nobody reported it, a suspiciously long silence becomes a gap in which
    /// the member's state is unknown.
    func markUnexplainedEnds(in history: inout CausalHistory) {
        guard !isComplete, history.hasTimes else { return }

        // After an undated crash, the disappearance lasts until the restarted member has a role again.
        for boot in history.boots where undatedCrashes.contains(TraceOrigin(member: boot.member, epoch: boot.epoch)) {
            let start = history.moments[boot.events.upperBound - 1]
            history.disappearances.append(Interval(start, history.nextRole(after: boot), boot.member))
        }

        for last in history.unexplainedLastEvents() {
            // An injected fault already accounts for the silence, unless it only affects the disk.
            guard history.memberFaults(after: last).allSatisfy(\.target.isDisk) else { continue }

            let boot = history.boots[history.boot(of: last)]
            if history.didStaySilent(after: last) {
                history.disappearances.append(Interval(history.moments[last], .max, boot.member))
            } else if !isRunning(boot, in: history), !history.isReportedSilent(after: last),
                history.isQuietForTooLong(after: last)
            {
                history.gaps[boot.member, default: []].append(history.moments[last] ..< .max)
            }
        }
    }
}

extension CausalHistory {
    private static let stopOrFaultKinds = EventKinds(MemberStopped.kind, FaultInjected.kind)
    /// A silence of up to this many nanoseconds is never suspicious. A lower limit would notice crashes sooner, but
    /// could mistake an idle member for a dead one.
    private static let maxHarmlessSilence: Int64 = 3_000_000_000

    /// The last event of each boot that stops for no recorded reason, and whose member wasn't heard from afterward.
    fileprivate func unexplainedLastEvents() -> [Int] {
        boots.enumerated().compactMap { bootIndex, boot in
            guard let last = boot.events.last, !isAny(of: Self.stopOrFaultKinds, last) else { return nil }
            guard payload(MemberStarted.self, at: boot.events.first) != nil else { return nil }
            guard exitEvent(ofBoot: bootIndex) == nil, firstHeard(afterBoot: bootIndex) == nil else { return nil }
            return last
        }
    }

    /// Whether a running member would have recorded another event between `last` and the end of the history.
    fileprivate func isQuietForTooLong(after last: Int) -> Bool {
        let silence = span.upperBound &- moments[last]
        guard silence > Self.maxHarmlessSilence else { return false }

        // A member without connections records only its election timeouts, which can be far apart. But then its boot
        // has similar silences earlier on, so we require this one to be over twice as long as any of those.
        let events = boots[boot(of: last)].events
        let consecutivePairs = zip(events, events.dropFirst()).lazy.filter { sequences[$0] &+ 1 == sequences[$1] }
        let longestEarlierSilence = consecutivePairs.compactMap { elapsed(from: $0, to: $1) }.max() ?? 0
        return silence / 2 > longestEarlierSilence
    }
}

extension TraceFault {
    /// Whether this ends an earlier fault rather than starting one.
    package var endsFault: Bool { [.resume, .linksHealed, .diskNormal, .messagesNormal].contains(self) }
    /// Whether this fault kills the process.
    package var isCrash: Bool { self == .crash || self == .tornWrite }
}

// MARK: - Boots whose beginning is missing

extension HistoryLoader {
    /// Adds a role change to each boot that has lost its beginning, if its messages reveal the role. The new event
    /// goes at the end of the gap. Returns whether it added any.
    mutating func addRoles(in history: CausalHistory) -> Bool {
        var addedAny = false
        for boot in history.boots where !boot.isInferred {
            guard let first = history.firstEventAfterInitialGap(in: boot),
                let role = history.firstRole(of: boot.member, in: first..<boot.events.upperBound)
            else { continue }

            var record = history.record(at: first)
            record.sequence = EventSequence(rawValue: record.sequence.rawValue - 1)
            record.causes = []
            record.message = nil
            record.event = .roleChanged(role)
            add(record)
            addedAny = true
        }
        return addedAny
    }
}

extension CausalHistory {
    /// The first event after a gap, or nil if the boot is intact up to the start of Raft. At least two events must be
    /// missing, because otherwise the added role change would fill the gap and hide it.
    fileprivate func firstEventAfterInitialGap(in boot: Boot) -> Int? {
        var expected: UInt64 = 1
        for event in boot.events {
            if sequences[event] > expected &+ 1 { return event }
            if payload(RaftStarted.self, at: event) != nil { return nil }
            expected = sequences[event] &+ 1
        }
        return nil
    }

    /// Deduces a member's role at the start of `events`. Returns nil if no message reveals it before it changes.
    func firstRole(of member: MemberID, in events: Range<Int>) -> RoleChanged? {
        for event in events {
            if payload(RoleChanged.self, at: event) != nil || payload(RaftStarted.self, at: event) != nil { return nil }
            let sent = payload(RaftMessageSent.self, at: event)?.message
            guard let message = sent ?? payload(RaftMessageReceived.self, at: event)?.message else { continue }

            // Only a leader sends appends and heartbeats, and the responses go back to it.
            let leader: MemberID
            switch message.type {
            case .app, .heartbeat: leader = message.from
            case .appResp, .heartbeatResp: leader = message.to
            default: continue
            }
            return RoleChanged(
                role: leader == member ? .leader : .follower, term: message.term, vote: .none, leader: leader,
                commit: message.commit, last: .zero)
        }
        return nil
    }
}

extension RoleChanged {
    /// Whether the member has just won an election. Every winner has voted for itself, so a leader without a vote was
    /// deduced by `addRoles` and elected some time earlier.
    package var isElection: Bool { role == .leader && vote != .none }
}
