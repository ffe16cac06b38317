// TraceGaps.swift: finds the periods in which a member's state is unknown.
//
// The timeline must not show a member as the leader just because the event in which it stepped down is missing. So we
// look for three kinds of gaps, and show the member as unknown during each:
//
//     missing events     Sequence or boot numbers skip, or a `Gap` event says that events were dropped.
//     untraced member    We only know it from its messages (InferredMembers.swift), and it isn't sending any.
//     missing files      Its peers hear from it before its trace begins, or after it ends.
//
// Coverage.swift answers a stricter question, whether any single event could be missing. Here we only need the state.
// All times are in nanoseconds.
//
// READ NEXT  Availability.swift

import Identifiers
import Trace

/// A period in which a member's state is unknown. It's empty unless `start` is before `end`.
private struct UnknownPeriod {
    let member: MemberID
    let start: Int64
    let end: Int64
}

extension CausalHistory {
    /// How long we trust an untraced member's last known role when it sends nothing that confirms it.
    private static let inferredRoleLifetime: Int64 = 2_000_000_000
    /// The same after its last message as a leader, when the missing heartbeats show that something has happened.
    private static let inferredLeaderLifetime: Int64 = 200_000_000
    /// Messages that arrive within this time of a boot's last event, or of the end of their receiver's stall, may have
    /// been sent just before a crash.
    private static let lateMessageAllowance: Int64 = 2_000_000_000
    /// Messages that all arrive within this time are taken for a backlog rather than a sign that their sender is alive.
    private static let messageBacklogDuration: Int64 = 100_000_000
    /// How many of a boot's final events we search for its exit. A few can follow a stop, while the connections close.
    private static let exitSearchLimit = 50

    /// Finds the events that directly follow missing ones.
    func findEventsAfterGaps() -> Set<Int> {
        var events: Set<Int> = []
        for (bootIndex, boot) in boots.enumerated() where !boot.isInferred {
            let hasEarlierBoot = bootIndex > 0 && boots[bootIndex - 1].member == boot.member
            let previousEpoch = hasEarlierBoot ? boots[bootIndex - 1].epoch.rawValue : 0
            if boot.epoch.rawValue != previousEpoch &+ 1 { events.insert(boot.events.lowerBound) }

            var expectedSequence: UInt64 = 1
            for event in boot.events {
                if followsMissingEvents(event, expectedSequence: expectedSequence) { events.insert(event) }
                expectedSequence = sequences[event] &+ 1
            }
        }
        return events
    }

    private func followsMissingEvents(_ event: Int, expectedSequence: UInt64) -> Bool {
        if kinds[event] == Gap.kind.number { return true }

        // Skipped numbers are expected if we only read an excerpt, or where an idle member removed its heartbeats.
        guard !isExcerpt, sequences[event] != expectedSequence else { return false }
        let firstRemoved = payload(IdleRemoved.self, at: event)?.first.rawValue ?? .max
        return firstRemoved > expectedSequence
    }

    /// Finds the periods in which each member's state is unknown.
    func findGaps() -> [MemberID: [Range<Int64>]] {
        var periods = eventsAfterGaps.sorted().map { unknownPeriod(aroundGapBefore: $0) }
        for boot in boots where boot.isInferred { periods += unknownPeriods(inInferredBoot: boot) }
        for (bootIndex, boot) in boots.enumerated() where !boot.isInferred {
            guard let heardAt = firstHeard(afterBoot: bootIndex) else { continue }

            // Trace files are missing. After an exit, the member counts as down until it's heard from again.
            let start = exitEvent(ofBoot: bootIndex) == nil ? moments[boot.events.upperBound - 1] : heardAt
            periods.append(UnknownPeriod(member: boot.member, start: start, end: nextRole(after: boot)))
        }

        for member in members {
            guard let first = boots.first(where: { $0.member == member }), wasHeard(before: first) else { continue }
            periods.append(UnknownPeriod(member: member, start: .min, end: moments[first.events.lowerBound]))
        }

        var gaps: [MemberID: [Range<Int64>]] = [:]
        for period in periods where period.start < period.end {
            gaps[period.member, default: []].append(period.start..<period.end)
        }
        return gaps
    }

    /// Whether a peer received a message from the boot's member before the boot began, so it was already running.
    private func wasHeard(before boot: Boot) -> Bool {
        let start = moments[boot.events.lowerBound] - Self.messageBacklogDuration
        return boots.contains { receiver in
            let earlierEvents = receiver.events.prefix { moments[$0] < start }
            return earlierEvents.contains { payload(RaftMessageReceived.self, at: $0)?.message.from == boot.member }
        }
    }

    /// The period from the last event before a gap until we know the member's state again.
    private func unknownPeriod(aroundGapBefore event: Int) -> UnknownPeriod {
        // A `Gap` event names the first dropped event. We allow for one other event between the gap and its report.
        let member = member(at: event)
        let firstDropped = payload(Gap.self, at: event)?.first.rawValue ?? .max
        let lastBeforeGap = events(before: event, limit: 2).first { sequences[$0] < firstDropped } ?? event - 1
        let hasEarlierEvent = lastBeforeGap >= 0 && self.member(at: lastBeforeGap) == member
        let start = hasEarlierEvent ? moments[lastBeforeGap] : .min

        if roleAfterGap(endingAt: event) != nil {
            return UnknownPeriod(member: member, start: start, end: moments[event])
        }

        // No message reveals the role, so it stays unknown until the member reports one or exits.
        let roleReports = EventKinds(RoleChanged.kind, RaftStarted.kind)
        let laterEvents = (event..<count).lazy.prefix { self.member(at: $0) == member }
        let nextReport = laterEvents.first { isAny(of: roleReports, $0) || isProcessExit($0) }
        return UnknownPeriod(member: member, start: start, end: nextReport.map(moment) ?? .max)
    }

    /// The periods in which no messages reveal an untraced member's role.
    private func unknownPeriods(inInferredBoot boot: Boot) -> [UnknownPeriod] {
        var confirmations: [Interval<RoleChanged>] = []
        var current = RoleChanged()
        for event in boot.events {
            if let change = payload(RoleChanged.self, at: event) { current = change }
            guard payload(RaftMessageSent.self, at: event)?.message.confirms(current) == true else { continue }
            if !confirmations.isEmpty { confirmations[confirmations.count - 1].end = moments[event] }
            confirmations.append(Interval(moments[event], .max, current))
        }

        // Each confirmation lasts until the next, unless that takes too long to come.
        var periods = [UnknownPeriod(member: boot.member, start: .min, end: confirmations.first?.start ?? .max)]
        for (index, confirmation) in confirmations.enumerated() {
            let keepsRole = index + 1 < confirmations.count && confirmations[index + 1].value == confirmation.value
            let isLastAsLeader = confirmation.value.role == .leader && !keepsRole
            let lifetime = isLastAsLeader ? Self.inferredLeaderLifetime : Self.inferredRoleLifetime
            guard min(confirmation.end, span.upperBound) - confirmation.start > lifetime else { continue }
            periods.append(UnknownPeriod(member: boot.member, start: confirmation.start, end: confirmation.end))
        }

        // If we only hear of a new role when a frozen member runs again, it may date from any time during the freeze.
        for change in events(of: EventKinds(RoleChanged.kind), in: boot.events) {
            guard let stall = stall(delayingNewsOf: change) else { continue }
            periods.append(UnknownPeriod(member: boot.member, start: stall.start, end: moments[change]))
        }
        return periods
    }

    /// The stall during which an untraced member's event may really have happened, because we inferred it from a
    /// message that its receiver read right afterward. Nil for any other event.
    func stall(delayingNewsOf event: Int) -> Interval<Symptom>? {
        guard boots[boot(of: event)].isInferred else { return nil }
        let evidence = events(after: event, limit: .max).first { kinds[$0] == RaftMessageSent.kind.number }
        guard let receiver = payload(RaftMessageSent.self, at: evidence)?.message.to else { return nil }
        return symptoms.first { stall in
            guard stall.value.kind == .processStalled, stall.value.observer == receiver else { return false }
            return stall.start < moments[event] && moments[event] - Self.onsetTolerance < stall.end
        }
    }

    /// Deduces a member's role after a gap from its next messages, such as heartbeats. Nil if they don't reveal it.
    func roleAfterGap(endingAt event: Int) -> RoleChanged? {
        let bootEnd = boots[boot(of: event)].events.upperBound
        return firstRole(of: member(at: event), in: event..<bootEnd)
    }

    /// The periods whose messages are missing on purpose: we didn't read them, or an idle member removed its
    /// heartbeats.
    package var omissions: [ClosedRange<Int64>] {
        var periods: [ClosedRange<Int64>] = []
        func addPeriod(from start: Int64, to end: Int64) {
            if start < end { periods.append(start...end) }
        }

        addPeriod(from: span.lowerBound, to: detailedRange.lowerBound)
        addPeriod(from: detailedRange.upperBound, to: span.upperBound)
        for event in (0..<count).dropFirst() where kinds[event] == IdleRemoved.kind.number {
            addPeriod(from: moments[event - 1], to: moments[event])
        }
        return periods
    }

    /// The event at which the boot of `event` resumes after its next gap. Nil if it has no later gap.
    package func firstEventAfterGap(following event: Int) -> Int? {
        eventsAfterGaps.filter(events(after: event, limit: .max).contains).min()
    }

    // MARK: - The end of a boot

    /// Whether the process that recorded `event` may have done more than its trace shows at the end.
    func mayHaveLostEnd(ofBootOf event: Int) -> Bool { unfinishedBoots.contains(boot(of: event)) }

    /// The crash or stop that ended a boot's process, or nil if the boot has none.
    func exitEvent(ofBoot boot: Int) -> Int? {
        boots[boot].events.suffix(Self.exitSearchLimit).last(where: isProcessExit)
    }

    /// When the same member's next boot starts, or `Int64.max` if there isn't one.
    func nextStart(afterBoot boot: Int) -> Int64 {
        let next = boot + 1
        guard next < boots.count, boots[next].member == boots[boot].member else { return .max }
        return moments[boots[next].events.lowerBound]
    }

    /// When a boot's member first reports its role after a restart, or `Int64.max` if it never does. Until then, the
    /// last role on record is that of its previous process.
    func nextRole(after boot: Boot) -> Int64 {
        let next = roles.first { $0.event >= boot.events.upperBound && member(at: $0.event) == boot.member }
        return next.map { moments[$0.event] } ?? .max
    }

    /// If peers kept hearing from a member well after its boot ended, returns when they first did. A trace that just
    /// ends looks like a crash, but such messages show that trace files are missing instead.
    func firstHeard(afterBoot boot: Int) -> Int64? {
        let sender = boots[boot].member
        let start = moments[boots[boot].events.upperBound - 1]
        let end = nextStart(afterBoot: boot)

        var receiveTimes: [Int64] = []
        for receiver in boots {
            let firstEvent = receiver.events.partitioningIndex { moments[$0] > start }
            let eventsInWindow = receiver.events[firstEvent...].prefix { moments[$0] < end }

            // Collect the messages from this member that have no send event in any trace.
            let unexplained = eventsInWindow.filter {
                partner(of: $0) == nil && payload(RaftMessageReceived.self, at: $0)?.message.from == sender
            }

            // A crash loses its last few send events too. Those messages arrive right away or, if the peer was stalled,
            // when it runs again, so messages near those times prove nothing.
            let backlogTimes = [start] + eventsInWindow.filter(endsStall).map(moment)
            receiveTimes += unexplained.map(moment).filter { time in
                backlogTimes.allSatisfy { abs(time - $0) > Self.lateMessageAllowance }
            }
        }

        // A slow link can hold them up as well, but then they arrive all at once.
        guard let first = receiveTimes.min(), let last = receiveTimes.max() else { return nil }
        return last - first > Self.messageBacklogDuration ? first : nil
    }

    private func endsStall(_ event: Int) -> Bool {
        payload(SymptomObserved.self, at: event)?.symptom == .processStalled
    }
}

extension TraceMessage {
    /// Whether this message shows that its sender still has a role. One that was delayed may show an earlier role.
    fileprivate func confirms(_ state: RoleChanged) -> Bool {
        switch state.role {
        case .leader: (type == .app || type == .heartbeat) && term == state.term
        case .follower: (type == .appResp || type == .heartbeatResp) && term == state.term
        case .candidate: type == .vote && term == state.term
        case .preCandidate: type == .preVote && term > state.term
        }
    }
}
