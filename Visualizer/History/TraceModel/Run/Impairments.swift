// Impairments.swift: decides which member a symptom points to.
//
// A stalled process or disk is easy, because the member reports it about itself. Silence is harder, since it has two
// ends. When a leader's network fails, the leader finds its healthy followers silent, and they say the same of it:
//
//            n1
//         ×      ×          × no messages
//       n2 ------ n3
//
// While a leader has a quorum we take its word, because it talks to everybody. Otherwise we look for the simplest
// explanation of all the broken links, which here is n1. If the evidence is symmetric, we mark both ends.
//
// A mark only repeats what was observed. "Silent" could mean a firewall, a cable or an overloaded switch. If a crash or
// an injected fault already explains a symptom, the lane shows that instead.
//
// SHOWN BY   SymptomTests, test_real_faults.py
// READ NEXT  PhaseChanges.swift

import Identifiers
import Trace

/// What is known to be wrong with a member whose process exists.
package enum Impairment: Sendable {
    /// Its event loop didn't run.
    case stalled
    case waitingForDisk
    /// It has committed entries, but doesn't get any further with applying them.
    case notApplying
    /// Another member stopped hearing from it.
    case silent
    /// It gets no replies, but nobody has found it silent.
    case unanswered

    package var isSilence: Bool { self == .silent || self == .unanswered }
}

struct ImpairmentFinder {
    /// A shorter mark is just the edge of something else, such as a restarted member that hasn't reconnected yet.
    fileprivate static let shortestMark: Int64 = 400_000_000

    private(set) var phases: [Interval<Phase>]
    private let symptoms: [Interval<Symptom>]

    /// Marks the members in `phases`. No symptom may begin or end in the middle of a phase.
    init(_ phases: [Interval<Phase>], _ symptoms: [Interval<Symptom>]) {
        self.phases = phases
        self.symptoms = symptoms
        guard !symptoms.isEmpty else { return }

        // The first mark wins, so we go from the most specific to the least.
        markOwnSymptoms(as: .stalled)
        markOwnSymptoms(as: .waitingForDisk)
        markSilentFollowers()
        for stretch in phases.joined(by: { $0.leader == nil ? true : nil }) { markBrokenLinks(during: stretch) }
        markOwnSymptoms(as: .notApplying)
        for member in Set(phases.flatMap { $0.value.members.keys }) {
            tidyMarks(of: member)
            markRecoveries(of: member)
        }
    }

    private func indices<Value>(during interval: Interval<Value>) -> Range<Int> {
        let first = phases.partitioningIndex { $0.start >= interval.start }
        let isOpen = interval.end >= phases[phases.count - 1].end
        return first..<(isOpen ? phases.count : phases.partitioningIndex { $0.start >= interval.end })
    }

    private func phase(at moment: Int64) -> Phase? {
        phases[..<phases.partitioningIndex { $0.start > moment }].last?.value
    }

    private mutating func mark(_ member: MemberID, as impairment: Impairment, at index: Int) {
        guard let state = phases[index].value.members[member], state.presence == .running else { return }
        if state.impairment == nil || state.impairment == .unanswered && impairment == .silent {
            phases[index].value.members[member]?.impairment = impairment
        }
    }

    private mutating func markOwnSymptoms(as impairment: Impairment) {
        for symptom in symptoms where symptom.value.supports(impairment, of: symptom.value.observer) {
            let member = symptom.value.observer
            for index in indices(during: symptom) {
                let isLabeled = impairment != .stalled && phases[index].value.members[member]?.disk != nil
                if !isLabeled { mark(member, as: impairment, at: index) }
            }
        }
    }

    // MARK: Silence

    private mutating func markSilentFollowers() {
        for silence in symptoms where silence.value.kind == .peerSilent {
            for index in indices(during: silence) where phases[index].value.leader == silence.value.observer {
                if !phases[index].value.hasNetworkFault(for: silence.value) {
                    mark(silence.value.peer, as: .silent, at: index)
                }
            }
        }
    }

    /// Handles a stretch in which no leader is known to have a quorum.
    private mutating func markBrokenLinks(during stretch: Interval<Bool>) {
        let silences = unexplainedSilences(during: stretch)
        let before = silentFollowers(at: stretch.start - Self.shortestMark)
        let after = silentFollowers(at: stretch.end + Self.shortestMark)

        for silence in silences {
            let ends = [silence.value.observer, silence.value.peer]
            let members = phase(at: silence.start)?.members ?? [:]
            let working = members.filter { $0.value.isWorking && !$0.value.isLearner && !before.contains($0.key) }.keys
            let hasLostEveryone = { (member: MemberID) in
                working.allSatisfy { other in other == member || silences.contains { $0.value.isBetween(member, other) }
                }
            }

            // We suspect the end that was already silent, or else one that lost all its peers, or else the one that
            // the next leader can't reach. With nothing to go on, we just report who didn't answer.
            let clues = [ends.filter(before.contains), ends.filter(hasLostEveryone), ends.filter(after.contains)]
            let unanswering = silence.value.kind == .peerSilent ? [silence.value.peer] : []
            let suspects = clues.first { $0.count == 1 } ?? clues.first { !$0.isEmpty } ?? unanswering
            for index in indices(during: silence) {
                if suspects.contains(silence.value.peer) { mark(silence.value.peer, as: .silent, at: index) }
                if suspects.contains(silence.value.observer), silence.value.kind == .peerSilent {
                    mark(silence.value.observer, as: .unanswered, at: index)
                }
            }
        }
    }

    /// The silences between members that had no other reason not to talk, clipped to the stretch.
    private func unexplainedSilences(during stretch: Interval<Bool>) -> [Interval<Symptom>] {
        symptoms.compactMap { silence in
            guard silence.value.isSilence, silence.start < stretch.end, stretch.start < silence.end else { return nil }

            // A leader that has stepped down is supposed to stop sending heartbeats.
            let peer = phase(at: silence.start + Self.shortestMark)?.members[silence.value.peer]
            if silence.value.kind == .leaderSilent, peer?.leads != true { return nil }

            // Without a leader, members only talk when one campaigns. So a silence outlasts its cause, and once we've
            // seen a cause we ignore the rest.
            let clipped = Interval(max(silence.start, stretch.start), min(silence.end, stretch.end), silence.value)
            let explained = indices(during: clipped).first { phases[$0].value.explains(silence.value) }
            guard let explained else { return clipped }
            let rest = Interval(clipped.start, phases[explained].start, silence.value)
            return rest.length < Self.shortestMark ? nil : rest
        }
    }

    /// The members that the leader at this moment finds silent, if it has a quorum.
    private func silentFollowers(at moment: Int64) -> [MemberID] {
        let leader = phase(at: moment)?.leader
        let reports = symptoms.filter { $0.contains(moment) && $0.value.observer == leader }
        return reports.filter { $0.value.kind == .peerSilent }.map(\.value.peer)
    }

    /// Keeps a mark from flickering as the members that report it change their roles.
    private mutating func tidyMarks(of member: MemberID) {
        for index in phases.indices.dropFirst() where phases[index].value.members[member]?.impairment == .unanswered {
            if phases[index - 1].value.members[member]?.impairment == .silent { mark(member, as: .silent, at: index) }
        }

        // A member that hears nothing can't answer either, so a new leader will find it silent. If that took a while,
        // the others were still hearing from it, and the first mark says more. Otherwise it was silent all along.
        let runs = phases.joined { $0.members[member]?.impairment }
        for (first, second) in zip(runs, runs.dropFirst())
        where first.value == .unanswered && second.value == .silent && first.end == second.start {
            let isBrief = first.length < Self.shortestMark
            for index in indices(during: isBrief ? first : second) {
                phases[index].value.members[member]?.impairment = isBrief ? .silent : .unanswered
            }
        }
        for run in phases.joined(by: { $0.members[member]?.impairment }) where run.length < Self.shortestMark {
            for index in indices(during: run) { phases[index].value.members[member]?.impairment = nil }
        }
    }

    /// A mark also ends when another fault hides it or its only witness crashes, and that's no recovery.
    private mutating func markRecoveries(of member: MemberID) {
        for run in phases.joined(by: { $0.members[member]?.impairment }) {
            let next = indices(during: run).upperBound
            guard next < phases.count else { continue }
            let related = symptoms.filter { $0.value.supports(run.value, of: member) }
            let hasEnded = related.contains { symptom in
                symptom.end == run.end && phases[next].value.members[symptom.value.observer]?.isUp == true
            }
            let later = phase(at: run.end + Self.shortestMark)?.members[member]?.impairment
            let isStillSilent = run.value.isSilence && later?.isSilence == true
            phases[next].value.members[member]?.hasRecovered = hasEnded && !isStillSilent
        }
    }
}

extension Symptom {
    fileprivate func supports(_ impairment: Impairment, of member: MemberID) -> Bool {
        switch impairment {
        case .stalled: observer == member && kind == .processStalled
        case .waitingForDisk: observer == member && kind == .diskStalled
        case .notApplying: observer == member && kind == .applyStalled
        case .silent, .unanswered: isSilence && (observer == member || peer == member)
        }
    }

    fileprivate func isBetween(_ one: MemberID, _ other: MemberID) -> Bool {
        observer == one && peer == other || observer == other && peer == one
    }
}

extension MemberState {
    /// Whether we know that it could answer a vote request. That takes a disk too, because a vote must be durable.
    fileprivate var isWorking: Bool {
        presence == .running && !isInferred && disk != .hangingDisk && impairment != .stalled
            && impairment != .waitingForDisk
    }
}

extension Phase {
    fileprivate func hasNetworkFault(for silence: Symptom) -> Bool {
        // A long delay looks like silence until the first late reply arrives.
        let delays = [silence.observer, silence.peer].map { members[$0]?.delay ?? 0 }
        return members[silence.observer]?.unreachable.contains(silence.peer) == true
            || delays.contains { $0 >= ImpairmentFinder.shortestMark / 2_000_000 }
    }

    fileprivate func explains(_ silence: Symptom) -> Bool {
        hasNetworkFault(for: silence) || [silence.observer, silence.peer].contains { members[$0]?.isWorking != true }
    }
}
