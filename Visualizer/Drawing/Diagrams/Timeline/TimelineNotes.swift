// TimelineNotes.swift: a timeline's notes about the members, the network and alarms.
//
// We get notes such as "n1 crashes" by comparing each phase with the one before. That way a note always says what
// changed, and can't disagree with the lanes.
//
// READ NEXT  RunTimeline.swift

import Identifiers
import Trace
package import TraceModel

extension Timeline {
    /// The members report one network change one after the other, within this many nanoseconds.
    private static let reportingTime: Int64 = 200_000_000

    mutating func addNotes(about all: [Interval<Phase>]) {
        var hasStarted = false
        for (old, new) in zip([Phase()] + all.map(\.value), all) {
            for member in names.members {
                guard let state = new.value.members[member] else { continue }
                for change in state.changes(from: old.members[member], hasStarted: hasStarted) {
                    let text = names[member] + change.text
                    notes.append(
                        Note(time: new.start, text: text, ink: change.ink, rank: change.rank, members: [member]))
                }
            }
            hasStarted = hasStarted || new.value.members.values.contains(where: \.leads)
        }
        addNetworkNotes(about: all)
        addAlarmNotes(about: all)
    }

    /// Logs don't record faults, so a member that lacks a leader may be the only sign of trouble.
    mutating func addLeaderlessIntervals() {
        for member in members {
            let leaderlessIntervals = phases.joined { phase in
                phase.members[member].map { $0.isUp && $0.leader == .none }
            }
            for interval in leaderlessIntervals where interval.value && interval.length > 2_000_000_000 {
                notes.append(
                    Note(
                        time: interval.start,
                        text: "\(names[member]) has no leader "
                            + (interval.end == range.upperBound
                                ? "from here on" : "for \(Self.duration(interval.length))")))
            }
        }
    }

    private mutating func addAlarmNotes(about all: [Interval<Phase>]) {
        var active: [TraceAlarm] = []
        for alarms in all.joined(by: { $0.alarms }) {
            for alarm in alarms.value where !active.contains(alarm) {
                flag("\(alarm.label) alarm raised", at: alarms.start)
            }
            for alarm in active where !alarms.value.contains(alarm) {
                notes.append(Note(time: alarms.start, text: "\(alarm.label) alarm cleared", rank: .flag))
            }
            active = alarms.value
        }
    }

    // MARK: The network

    private struct Link: Hashable {
        let one: MemberID
        let other: MemberID
    }

    private mutating func addNetworkNotes(about all: [Interval<Phase>]) {
        // We keep revising the last note until every member has reported its part of the change.
        var current: (isCut: Bool, links: [Link])?
        for (old, new) in zip(all.map(\.value), all.dropFirst()) {
            // Links also vanish from the record when a member goes down or is removed, which heals nothing.
            let steady = names.members.filter { member in
                let presences = [old, new.value].map { $0.members[member]?.presence }
                return presences[0] == presences[1]
                    || presences.allSatisfy { $0 == .running || $0 == .paused || $0 == .unknown }
            }
            let before = cutLinks(in: old, among: steady)
            let after = cutLinks(in: new.value, among: steady)
            for isCut in [false, true] {
                var links = isCut ? after.filter { !before.contains($0) } : before.filter { !after.contains($0) }
                if links.isEmpty { continue }
                var time = new.start
                if let current, current.isCut == isCut, time - notes[notes.count - 1].time <= Self.reportingTime {
                    links = current.links + links
                    time = notes.removeLast().time
                }
                current = (isCut, links)
                let text = isCut ? describe(cutting: links, new.value) : describe(restoring: links, new.value)
                notes.append(
                    Note(time: time, text: text, ink: isCut ? .failure : .plain, rank: .flag, members: names.members))
            }
        }
    }

    private func cutLinks(in phase: Phase, among members: [MemberID]) -> [Link] {
        members.enumerated().flatMap { index, member in
            members[index...].filter { phase.isCut(member, from: $0) }.map { Link(one: member, other: $0) }
        }
    }

    /// `n1 isolated`, `partition n1 n2 | n3 n4 n5` or `link n1-n2 cut`.
    private func describe(cutting links: [Link], _ phase: Phase) -> String {
        let isolated = names.members.filter { member in
            phase.isIsolated(member) && links.contains { $0.one == member || $0.other == member }
        }
        var parts = isolated.isEmpty ? [] : [PlainWords.list(isolated.map { names[$0] }) + " isolated"]
        let others = links.filter { !isolated.contains($0.one) && !isolated.contains($0.other) }
        if others.isEmpty { return parts.joined() }

        // It's a clean partition if the sets of reachable members don't overlap.
        let rest = names.members.filter { member in
            !phase.isIsolated(member) && phase.members[member].map { $0.isUp || !$0.unreachable.isEmpty } == true
        }
        let sides = Set(rest.map { member in rest.filter { !phase.isCut(member, from: $0) } })
        if others.count > 1, sides.joined().count == rest.count {
            parts.append("partition " + sides.map(names.list).sorted().joined(separator: " | "))
        } else {
            parts.append(list(others) + " cut")
        }
        return parts.joined(separator: ", ")
    }

    private func describe(restoring links: [Link], _ phase: Phase) -> String {
        cutLinks(in: phase, among: names.members).isEmpty ? "network heals" : list(links) + " restored"
    }

    private func list(_ links: [Link]) -> String {
        let pairs = links.map { "\(names[$0.one])-\(names[$0.other])" }.sorted()
        return (links.count > 1 ? "links " : "link ") + pairs.joined(separator: ", ")
    }
}

extension Phase {
    fileprivate func isCut(_ one: MemberID, from other: MemberID) -> Bool {
        members[one]?.unreachable.contains(other) == true
    }
}

// MARK: Members

/// Something that happened to a member. The text continues the member's name.
private struct Change {
    let text: String
    var ink = TextInk.plain
    var rank = Timeline.Note.Rank.flag

    static func failure(_ text: String) -> Change { Change(text: text, ink: .failure) }
}

extension MemberState {
    /// `hasStarted` is false until the cluster's first election, when it's no news that a member appears.
    fileprivate func changes(from old: MemberState?, hasStarted: Bool) -> [Change] {
        var found = presenceChange(from: old, hasStarted: hasStarted).map { [$0] } ?? []
        guard isUp else { return found }
        if impairment != old?.impairment {
            if let ended = old?.impairment, hasRecovered { found.append(Change(text: ended.ending)) }
            if let impairment { found.append(.failure(impairment.beginning)) }
        }
        if leads, old?.leads != true || old?.term != term {
            found.append(
                Change(text: " \(old?.isUp == true ? "wins" : "leads") term \(term)", ink: .success, rank: .major))
        }
        if old?.leads == true, !leads { found.append(Change(text: " steps down", rank: .major)) }
        if old?.isLearner == true, !isLearner { found.append(Change(text: " promoted to voter")) }
        switch disk {
        case old?.disk: break
        case .slowDisk(let milliseconds): found.append(.failure("'s disk slows by \(milliseconds) ms"))
        case .hangingDisk: found.append(.failure("'s disk hangs"))
        default: found.append(Change(text: "'s disk recovers"))
        }
        return found
    }

    private func presenceChange(from old: MemberState?, hasStarted: Bool) -> Change? {
        switch (old?.presence, presence) {
        case (presence, _): nil
        case (nil, .notStarted), (nil, .unknown):
            hasStarted ? Change(text: isLearner ? " added as a learner" : " added") : nil
        case (nil, .running), (.notStarted, .running),
            (.unknown, .running) where term == .zero:
            hasStarted ? Change(text: " starts") : nil
        case (.unknown, .running):
            hasStarted && !isInferred ? Change(text: "'s state is known again", ink: .quiet, rank: .major) : nil
        case (.paused, .running): Change(text: " resumes")
        case (_, .running): Change(text: " restarts")
        case (_, .paused): .failure(" paused")
        case (_, .crashed): .failure(" crashes")
        case (_, .stopped): .failure(" stopped")
        case (_, .silent): old?.impairment == .silent ? nil : .failure(Impairment.silent.beginning)
        case (_, .removed): Change(text: " removed")
        case (_, .unknown): Change(text: "'s state is unknown from here", ink: .quiet, rank: .major)
        case (_, .notStarted): nil
        }
    }
}

// MARK: Wording

extension Impairment {
    var label: String {
        switch self {
        case .stalled: "stalled"
        case .waitingForDisk: "waiting for disk"
        case .notApplying: "not applying"
        case .silent: "silent"
        case .unanswered: "gets no replies"
        }
    }

    fileprivate var beginning: String {
        switch self {
        case .stalled: " stalls"
        case .waitingForDisk: " waits for its disk"
        case .notApplying: " stops applying entries"
        case .silent: " goes silent"
        case .unanswered: " gets no replies"
        }
    }

    fileprivate var ending: String {
        switch self {
        case .stalled: " runs again"
        case .waitingForDisk: "'s fsync completes"
        case .notApplying: " applies entries again"
        case .silent, .unanswered: " is back in contact"
        }
    }
}

extension Outage {
    /// Can be followed by a duration.
    package var label: String {
        switch self {
        case .noQuorum: "No leader with a quorum"
        case .transferStalled: "A leadership transfer held up writes"
        case .commitsStalled: "Nothing committed"
        case .alarm: "An alarm blocked writes"
        case .applyStalled: "No member applied entries"
        }
    }
}

extension TraceAlarm {
    fileprivate var label: String { self == .corrupt ? "CORRUPT" : "NOSPACE" }
}
