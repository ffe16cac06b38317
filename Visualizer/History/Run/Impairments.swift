// Impairments.swift: decides which member a symptom points to.
//
// A symptom is what a member observed (Symptoms.swift), and an impairment is what we conclude about a member from it.
// We mark impairments in the run's cluster states.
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
// An impairment doesn't name a root cause. "Silent" could mean a firewall, a cable or an overloaded switch. If a crash
// or an injected fault already explains a symptom, the timeline shows that instead.
//
// SHOWN BY   SymptomTests, test_real_faults.py
// READ NEXT  HistoryCursor.swift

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
    /// It gets no replies, although its own messages seem to get through.
    case unanswered

    package var isSilence: Bool { self == .silent || self == .unanswered }
}

/// Fills in each member's `impairment` and `hasRecovered` in a run's cluster states.
struct ImpairmentFinder {
    /// How many nanoseconds we allow the cluster to settle after a change. A shorter impairment is dropped as a side
    /// effect, such as a restarted member that hasn't reconnected yet. We also look this far to either side of a change
    /// to find a stable state.
    fileprivate static let settlingTime: Int64 = 400_000_000

    private(set) var clusterStates: [Interval<ClusterState>]
    private let symptoms: [Interval<Symptom>]

    /// Marks the members in `clusterStates`. No symptom may begin or end in the middle of a cluster state.
    init(_ clusterStates: [Interval<ClusterState>], _ symptoms: [Interval<Symptom>]) {
        self.clusterStates = clusterStates
        self.symptoms = symptoms
        guard !symptoms.isEmpty else { return }

        // A member keeps the first impairment that it gets in a cluster state, so we go from the most specific to the
        // least.
        markSelfReported(.stalled)
        markSelfReported(.waitingForDisk)
        markSilentFollowers()
        for period in clusterStates.periods(where: { $0.leader == nil }) { markBrokenLinks(during: period) }
        markSelfReported(.notApplying)

        for member in Set(clusterStates.flatMap { $0.value.members.keys }) {
            smoothImpairments(of: member)
            markRecoveries(of: member)
        }
    }

    /// The indexes of the cluster states that start during an interval.
    private func stateIndexes<Value>(during interval: Interval<Value>) -> Range<Int> {
        let first = clusterStates.partitioningIndex { $0.start >= interval.start }
        let lastsToEnd = interval.end >= clusterStates[clusterStates.count - 1].end
        let end = lastsToEnd ? clusterStates.count : clusterStates.partitioningIndex { $0.start >= interval.end }
        return first..<end
    }

    /// The cluster state at a moment, or nil before the first one.
    private func clusterState(at moment: Int64) -> ClusterState? {
        let firstLater = clusterStates.partitioningIndex { $0.start > moment }
        return clusterStates[..<firstLater].last?.value
    }

    private func state(of member: MemberID, inState index: Int) -> MemberState? {
        clusterStates[index].value.members[member]
    }

    /// A member's impairments so far, merged across cluster states.
    private func impairments(of member: MemberID) -> [Interval<Impairment>] {
        clusterStates.joined { $0.members[member]?.impairment }
    }

    /// Gives a running member an impairment unless it already has one. As an exception, `silent` replaces `unanswered`.
    private mutating func mark(_ member: MemberID, as impairment: Impairment, inState index: Int) {
        guard let state = state(of: member, inState: index), state.presence == .running else { return }
        let isUpgrade = state.impairment == .unanswered && impairment == .silent
        if state.impairment == nil || isUpgrade { clusterStates[index].value.members[member]?.impairment = impairment }
    }

    /// Marks the members that observed this impairment in themselves.
    private mutating func markSelfReported(_ impairment: Impairment) {
        for symptom in symptoms where symptom.value.supports(impairment, of: symptom.value.observer) {
            let member = symptom.value.observer
            for index in stateIndexes(during: symptom) {
                let isDueToInjectedDiskFault = impairment != .stalled && state(of: member, inState: index)?.disk != nil
                if !isDueToInjectedDiskFault { mark(member, as: impairment, inState: index) }
            }
        }
    }

    // MARK: - Silence

    /// Marks the followers that a leader with a quorum isn't hearing from.
    private mutating func markSilentFollowers() {
        for silence in symptoms where silence.value.kind == .peerSilent {
            for index in stateIndexes(during: silence) where clusterStates[index].value.leader == silence.value.observer
            {
                if !clusterStates[index].value.hasNetworkFault(for: silence.value) {
                    mark(silence.value.peer, as: .silent, inState: index)
                }
            }
        }
    }

    /// Decides which end of each silent link to blame, during a period in which no leader is known to have a quorum.
    private mutating func markBrokenLinks(during period: Interval<Bool>) {
        let silences = unexplainedSilences(during: period)
        let silentBefore = silentFollowers(at: period.start - Self.settlingTime)
        let silentAfter = silentFollowers(at: period.end + Self.settlingTime)

        for silence in silences {
            let symptom = silence.value
            let suspects = suspects(for: silence, among: silences, silentBefore: silentBefore, silentAfter: silentAfter)
            for index in stateIndexes(during: silence) {
                if suspects.contains(symptom.peer) { mark(symptom.peer, as: .silent, inState: index) }
                if suspects.contains(symptom.observer), symptom.kind == .peerSilent {
                    mark(symptom.observer, as: .unanswered, inState: index)
                }
            }
        }
    }

    /// The ends of a silent link that are probably at fault. `silentBefore` and `silentAfter` are the members that the
    /// previous and the next leader couldn't reach.
    private func suspects(
        for silence: Interval<Symptom>, among silences: [Interval<Symptom>], silentBefore: [MemberID],
        silentAfter: [MemberID]
    ) -> [MemberID] {
        let members = clusterState(at: silence.start)?.members ?? [:]
        let workingVoters = members.filter { member, state in
            state.isWorking && !state.isLearner && !silentBefore.contains(member)
        }

        func hasLostAllPeers(_ member: MemberID) -> Bool {
            workingVoters.keys.allSatisfy { peer in
                peer == member || silences.contains { $0.value.isBetween(member, peer) }
            }
        }

        // We suspect the end that was already silent, or else one that lost all its peers, or else the one that the
        // next leader can't reach. A test that singles out one end beats any that matches both.
        let ends = [silence.value.observer, silence.value.peer]
        let matches = [
            ends.filter(silentBefore.contains), ends.filter(hasLostAllPeers), ends.filter(silentAfter.contains),
        ]
        if let oneEnd = matches.first(where: { $0.count == 1 }) { return oneEnd }
        if let bothEnds = matches.first(where: { !$0.isEmpty }) { return bothEnds }

        // With nothing to go on, we just report who didn't answer.
        return silence.value.kind == .peerSilent ? [silence.value.peer] : []
    }

    /// The silences between members that had no other reason not to talk, clipped to the period.
    private func unexplainedSilences(during period: Interval<Bool>) -> [Interval<Symptom>] {
        symptoms.compactMap { silence in
            guard silence.value.isSilence, silence.start < period.end, period.start < silence.end else { return nil }

            // A leader that has stepped down is supposed to stop sending heartbeats.
            let peer = clusterState(at: silence.start + Self.settlingTime)?.members[silence.value.peer]
            if silence.value.kind == .leaderSilent, peer?.leads != true { return nil }

            // Without a leader, members only talk when one campaigns, so a silence can outlast its cause. We therefore
            // only keep the part before the first cluster state that explains it.
            let clipped = Interval(max(silence.start, period.start), min(silence.end, period.end), silence.value)
            let firstExplained = stateIndexes(during: clipped).first { clusterStates[$0].value.explains(silence.value) }
            guard let firstExplained else { return clipped }
            let unexplained = Interval(clipped.start, clusterStates[firstExplained].start, silence.value)
            return unexplained.length < Self.settlingTime ? nil : unexplained
        }
    }

    /// The members that the leader at this moment finds silent, if it has a quorum.
    private func silentFollowers(at moment: Int64) -> [MemberID] {
        let leader = clusterState(at: moment)?.leader
        let reports = symptoms.filter { $0.contains(moment) && $0.value.observer == leader }
        return reports.filter { $0.value.kind == .peerSilent }.map(\.value.peer)
    }

    // MARK: - Smoothing and recovery

    /// Keeps an impairment from flickering as the members that report it change their roles.
    private mutating func smoothImpairments(of member: MemberID) {
        // A silent member that goes on to report missing replies is still silent.
        for index in clusterStates.indices.dropFirst()
        where state(of: member, inState: index)?.impairment == .unanswered {
            if state(of: member, inState: index - 1)?.impairment == .silent {
                mark(member, as: .silent, inState: index)
            }
        }

        // A member that hears nothing can't answer either, so a new leader will find it silent. If that happened
        // quickly, it was silent all along. Otherwise the others could still hear it, and `unanswered` is the more
        // precise label.
        let periods = impairments(of: member)
        for (earlier, later) in zip(periods, periods.dropFirst()) {
            guard earlier.value == .unanswered, later.value == .silent, earlier.end == later.start else { continue }
            if earlier.length < Self.settlingTime {
                replace(earlier, of: member, with: .silent)
            } else {
                replace(later, of: member, with: .unanswered)
            }
        }

        for period in impairments(of: member) where period.length < Self.settlingTime {
            replace(period, of: member, with: nil)
        }
    }

    private mutating func replace(_ period: Interval<Impairment>, of member: MemberID, with impairment: Impairment?) {
        for index in stateIndexes(during: period) {
            clusterStates[index].value.members[member]?.impairment = impairment
        }
    }

    /// Sets `hasRecovered` in the cluster state after each impairment, if the problem really went away.
    private mutating func markRecoveries(of member: MemberID) {
        for period in impairments(of: member) {
            let nextState = stateIndexes(during: period).upperBound
            guard nextState < clusterStates.count else { continue }

            // An impairment also ends when another fault hides it or its only observer crashes. For a recovery, one of
            // its symptoms must end at the same time, with the observer still up.
            let evidence = symptoms.filter { $0.value.supports(period.value, of: member) }
            let wasSeenToEnd = evidence.contains { symptom in
                symptom.end == period.end && state(of: symptom.value.observer, inState: nextState)?.isUp == true
            }

            let nextImpairment = clusterState(at: period.end + Self.settlingTime)?.members[member]?.impairment
            let isStillSilent = period.value.isSilence && nextImpairment?.isSilence == true
            clusterStates[nextState].value.members[member]?.hasRecovered = wasSeenToEnd && !isStillSilent
        }
    }
}

extension Symptom {
    /// Whether this symptom is evidence that `member` has the impairment.
    fileprivate func supports(_ impairment: Impairment, of member: MemberID) -> Bool {
        switch impairment {
        case .stalled: observer == member && kind == .processStalled
        case .waitingForDisk: observer == member && kind == .diskStalled
        case .notApplying: observer == member && kind == .applyStalled
        case .silent, .unanswered: isSilence && (observer == member || peer == member)
        }
    }

    fileprivate func isBetween(_ first: MemberID, _ second: MemberID) -> Bool {
        (observer == first && peer == second) || (observer == second && peer == first)
    }
}

extension MemberState {
    /// Whether we know that it could answer a vote request. That takes a disk too, because a vote must be durable.
    fileprivate var isWorking: Bool {
        let isRunning = presence == .running && impairment != .stalled
        let isDiskWorking = disk != .hangingDisk && impairment != .waitingForDisk
        return isRunning && isDiskWorking && !isInferred
    }
}

extension ClusterState {
    /// Whether an injected cut or delay accounts for a silence.
    fileprivate func hasNetworkFault(for silence: Symptom) -> Bool {
        if isCut(silence.observer, from: silence.peer) { return true }

        // A long delay looks like silence until the first late reply arrives. It applies twice per round trip.
        let settlingMilliseconds = ImpairmentFinder.settlingTime / 1_000_000
        let delays = [silence.observer, silence.peer].map { members[$0]?.delay ?? 0 }
        return delays.contains { $0 >= settlingMilliseconds / 2 }
    }

    /// Whether a silence is accounted for by an injected network fault, or by an end that isn't known to be working.
    fileprivate func explains(_ silence: Symptom) -> Bool {
        hasNetworkFault(for: silence) || [silence.observer, silence.peer].contains { members[$0]?.isWorking != true }
    }
}
