// TimelineNotes.swift: describes changes to the members, the network and alarms as one-line timeline notes.
//
// A run is divided into cluster states. Comparing each cluster state with the next gives a list of `StateChange`
// values, and this file turns them into notes such as "n1 crashes" or "n2 wins term 3". It needs nothing but the
// cluster states, so it works for timelines from both traces and server logs.
//
// READ NEXT  MemberBars.swift

package import History
import Identifiers
import Trace

extension Timeline {
    /// Members briefly have no leader in every election, so we only report periods longer than this.
    static let leaderlessThreshold = 2 * second

    mutating func addStateChangeNotes(from allStates: [Interval<ClusterState>], names: MemberNames) {
        for change in allStates.changes(of: names.members) {
            guard let text = names.describe(change) else { continue }
            var note = Note(time: change.moment, text: text, color: change.isFault ? .failure : .plain)
            note.members = change.member == .none ? names.members : [change.member]
            note.sharedChange = change.kind.pluralVerb.map { SharedChange(names: [names[change.member]], verb: $0) }

            // Leadership and gaps in the record are clear from the slide's lanes. Everything else gets a flag.
            switch change.kind {
            case .won, .leads:
                note.color = .success
                note.namesLeader = true
            case .becameKnown, .becameUnknown: note.color = .muted
            case .steppedDown: break
            default: note.rank = .flag
            }
            notes.append(note)
        }
    }

    /// Notes each member's long leaderless periods. Logs don't record faults, so that may be the only sign of one.
    mutating func addLeaderlessNotes() {
        for member in members {
            let intervals = clusterStates.joined { clusterState in
                clusterState.members[member].map { $0.isUp && $0.leader == .none }
            }
            for interval in intervals {
                let isLeaderless = interval.value
                guard isLeaderless, interval.length > Self.leaderlessThreshold else { continue }
                let period = interval.end == range.upperBound ? "from here on" : "for \(Self.duration(interval.length))"
                notes.append(Note(time: interval.start, text: "\(names[member]) has no leader \(period)"))
            }
        }
    }

    /// Notes each time that an alarm, which signals a full or corrupt database, was raised or cleared.
    mutating func addAlarmNotes(from allStates: [Interval<ClusterState>]) {
        var previousAlarms: [TraceAlarm] = []
        for interval in allStates.joined(by: { $0.alarms }) {
            let alarms = interval.value
            for alarm in alarms where !previousAlarms.contains(alarm) {
                addFlag("\(alarm.label) alarm raised", at: interval.start)
            }
            for alarm in previousAlarms where !alarms.contains(alarm) {
                notes.append(Note(time: interval.start, text: "\(alarm.label) alarm cleared", rank: .flag))
            }
            previousAlarms = alarms
        }
    }
}

extension MemberNames {
    /// Returns the text for a change's note, or nil if it doesn't get one here.
    fileprivate func describe(_ change: StateChange) -> String? {
        let name = self[change.member]
        return switch change.kind {
        case .added(let isLearner): isLearner ? "\(name) added as a learner" : "\(name) added"
        case .promoted: "\(name) promoted to voter"
        case .removed: "\(name) removed"
        case .started: "\(name) starts"
        case .crashed: "\(name) crashes"
        case .stopped: "\(name) stopped"
        case .restarted: "\(name) restarts"
        case .paused: "\(name) paused"
        case .resumed: "\(name) resumes"
        case .becameUnknown: "\(name)'s state is unknown from here"
        case .becameKnown: "\(name)'s state is known again"
        case .impaired(let impairment): name + impairment.onsetPhrase
        case .recovered(let impairment): name + impairment.recoveryPhrase
        case .won(let term): "\(name) wins term \(term)"
        case .leads(let term): "\(name) leads term \(term)"
        case .steppedDown: "\(name) steps down"
        case .diskSlowed(let milliseconds): "\(name)'s disk slows by \(milliseconds) ms"
        case .diskHung: "\(name)'s disk hangs"
        case .diskRecovered: "\(name)'s disk recovers"
        case .cut(let links): describe(cutting: links, change.after.value)
        case .restored(let links): describe(restoring: links, change.after.value)
        // `addEventFlag` reports a delay, together with any packet loss that came with it.
        case .delayed: nil
        }
    }

    // MARK: - The network

    /// Summarizes newly cut links as `n1 isolated`, `partition n1 n2 | n3 n4 n5` or `link n1-n2 cut`. `clusterState` is
    /// the state afterward.
    private func describe(cutting links: [MemberLink], _ clusterState: ClusterState) -> String {
        // Start with the members that these cuts have isolated completely.
        var parts: [String] = []
        let isolated = members.filter { member in
            clusterState.isIsolated(member) && links.contains { $0.one == member || $0.other == member }
        }
        if !isolated.isEmpty { parts.append(isolated.map { self[$0] }.asEnglishList + " isolated") }

        // If the remaining cuts split the cluster cleanly, name the sides. Otherwise list the links.
        let remainingLinks = links.filter { !isolated.contains($0.one) && !isolated.contains($0.other) }
        if remainingLinks.count > 1,
            let sides = clusterState.sides(among: members.filter { !clusterState.isIsolated($0) })
        {
            parts.append("partition " + sides.map(list).sorted().joined(separator: " | "))
        } else if !remainingLinks.isEmpty {
            parts.append(list(remainingLinks) + " cut")
        }
        return parts.joined(separator: ", ")
    }

    private func describe(restoring links: [MemberLink], _ clusterState: ClusterState) -> String {
        clusterState.cutLinks(among: members).isEmpty ? "network heals" : list(links) + " restored"
    }

    /// Formats links as `link n1-n2` or `links n1-n2, n1-n3`.
    func list(_ links: [MemberLink]) -> String {
        let pairs = links.map { "\(self[$0.one])-\(self[$0.other])" }.sorted()
        return (links.count > 1 ? "links " : "link ") + pairs.joined(separator: ", ")
    }
}

// MARK: - Wording

extension StateChange.Kind {
    /// The wording for when this happens to several members together. Nil if it rarely does.
    fileprivate var pluralVerb: String? {
        switch self {
        case .crashed: "crash"
        case .stopped: "stopped"
        case .restarted: "restart"
        case .resumed: "resume"
        case .impaired(.silent): "go silent"
        default: nil
        }
    }
}

extension Impairment {
    /// A short description for the member's lane.
    var label: String {
        switch self {
        case .stalled: "stalled"
        case .waitingForDisk: "waiting for disk"
        case .notApplying: "not applying"
        case .silent: "silent"
        case .unanswered: "gets no replies"
        }
    }

    /// What follows the member's name in the note about the impairment starting.
    fileprivate var onsetPhrase: String {
        switch self {
        case .stalled: " stalls"
        case .waitingForDisk: " waits for its disk"
        case .notApplying: " stops applying entries"
        case .silent: " goes silent"
        case .unanswered: " gets no replies"
        }
    }

    /// What follows the member's name in the note about its recovery.
    fileprivate var recoveryPhrase: String {
        switch self {
        case .stalled: " runs again"
        case .waitingForDisk: "'s fsync completes"
        case .notApplying: " applies entries again"
        case .silent, .unanswered: " is back in contact"
        }
    }
}

extension Outage {
    /// The outage's cause, worded so that a duration such as "for 2 s" can follow.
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
