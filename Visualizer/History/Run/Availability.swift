// Availability.swift: decides when the cluster couldn't accept writes.
//
// There are endless ways to break a cluster, and usually nobody tells us which one happened. So instead of reasoning
// from faults, we follow a write and ask what the members observed at each step. Writes are available while:
//
//     1  a leader is running and hears from a quorum
//     2  it accepts proposals, and its pending entries commit
//     3  no alarm blocks them
//     4  some member applies them, so it can answer its clients
//
// An injected partition or disk fault causes an outage only if the members notice it, just like a real one. We use the
// record of such a fault for one thing: telling an ordinary startup from one that was held up.
//
// We only report what the evidence shows. A member whose trace is missing counts as healthy unless another member says
// otherwise, and a disk that hangs goes unnoticed until something is written.
//
// SHOWN BY   SymptomTests, test_real_faults.py
// READ NEXT  Impairments.swift

import Identifiers
import Trace

/// The step at which writes got stuck.
package enum Outage: CaseIterable, Sendable {
    /// No running leader is in contact with a quorum.
    case noQuorum
    /// The leader rejects proposals because a leadership transfer isn't finishing.
    case transferStalled
    /// The leader's pending entries aren't being committed.
    case commitsStalled
    /// An out-of-space or corruption alarm blocks writes.
    case alarm
    /// None of the leader's supporters is applying the committed entries.
    case applyStalled
}

/// Decides whether writes could succeed, given the members' states and the symptoms they observed at one moment.
struct Availability {
    let members: [MemberID: MemberState]
    /// A write needs a majority of each nonempty list. There are two during a joint configuration.
    let voterLists: [[MemberID]]
    let symptoms: Set<Symptom>

    /// The member that leads a quorum, if any. A member whose state is unknown counts if it could be doing so.
    var leader: MemberID? {
        // Believing you're the leader isn't enough: an isolated leader keeps its role for a while but can't commit.
        let possibleLeaders = members.filter { member, state in
            let mayLead = state.leads || state.presence == .unknown
            return mayLead && !reports(member, .processStalled) && hasQuorum(member)
        }
        return possibleLeaders.max { ($0.value.term, $0.key) < ($1.value.term, $1.key) }?.key
    }

    /// Checks steps 2 to 4 for a leader that has a quorum. Returns nil if nothing is known to block writes.
    func outage(under leader: MemberID) -> Outage? {
        if reports(leader, .transferStalled) { return .transferStalled }
        if reports(leader, .commitsStalled) { return .commitsStalled }
        if let alarms = alarms(under: leader), !alarms.isEmpty { return .alarm }
        if supporters(of: leader).allSatisfy({ reports($0, .applyStalled) }) { return .applyStalled }
        return nil
    }

    /// The active alarms, or nil if no member in the quorum has a trace.
    func alarms(under leader: MemberID) -> [TraceAlarm]? {
        // Prefer the leader's trace, because a follower may still be replaying old entries.
        let quorum = [leader] + supporters(of: leader)
        guard let source = quorum.first(where: { members[$0]?.isTraced == true }) else { return nil }

        var alarms: [TraceAlarm] = []
        if reports(source, .nospaceAlarm) { alarms.append(.nospace) }
        if reports(source, .corruptAlarm) { alarms.append(.corrupt) }
        return alarms
    }

    private func reports(_ member: MemberID, _ kind: TraceSymptom, about peer: MemberID = .none) -> Bool {
        symptoms.contains(Symptom(observer: member, kind: kind, peer: peer))
    }

    private func hasQuorum(_ leader: MemberID) -> Bool {
        voterLists.allSatisfy { voters in
            voters.isEmpty || 2 * voters.count { isSupporter($0, of: leader) } > voters.count
        }
    }

    private func supporters(of leader: MemberID) -> [MemberID] {
        Set(voterLists.joined()).filter { isSupporter($0, of: leader) }.sorted()
    }

    /// Whether a voter is running, accepts this leader and is in contact with it.
    private func isSupporter(_ voter: MemberID, of leader: MemberID) -> Bool {
        guard let state = members[voter], let leaderState = members[leader] else { return false }
        guard state.isUp || state.presence == .unknown, !reports(voter, .processStalled) else { return false }
        if reports(leader, .peerSilent, about: voter) || reports(voter, .leaderSilent, about: leader) { return false }

        // Without the leader's trace, we go by whom the voter follows.
        if leaderState.presence == .unknown { return !state.isTraced || state.leader == leader }

        // A voter that has seen a later term rejects this leader's appends (§5.1).
        return state.term <= leaderState.term
    }
}

extension [Interval<ClusterState>] {
    /// How many nanoseconds we allow for stopping all the members. A final outage that lasts longer is reported.
    private static var longestShutdown: Int64 { 1_000_000_000 }
    /// How many nanoseconds we allow for starting the members of a new cluster, and of one that has run before.
    private static var longestBootstrap: Int64 { 3_000_000_000 }
    private static var longestRestart: Int64 { 1_000_000_000 }

    /// The run's outages. An ordinary wait for the first leader doesn't count, and neither does shutting the whole
    /// cluster down at the end.
    package var outages: [Interval<Outage>] {
        // An outage can go through several reasons. We report it once, with the reason that lasted longest.
        let clusterStates = beginsWithOutage ? self : Array(dropFirst(startupStateCount))
        let reasons = clusterStates.joined { $0.outage }
        let outages = clusterStates.periods(where: \.isOutage).map { period in
            let reasonsInPeriod = reasons.filter { period.start <= $0.start && $0.end <= period.end }
            let longest = reasonsInPeriod.max { $0.length < $1.length }
            return Interval(period.start, period.end, longest?.value ?? .noQuorum)
        }

        guard let last else { return outages }
        let finalPresences = last.value.members.values.map(\.presence)
        let endsInShutdown = finalPresences.contains(.stopped) && !finalPresences.contains(.running)
        guard endsInShutdown else { return outages }
        let lastStartup = lastStartupTime
        return outages.filter { last.end - $0.start >= Self.longestShutdown || $0.start < lastStartup }
    }

    /// When a member last came up. The final shutdown can't have begun before that, even if the run ends soon after.
    private var lastStartupTime: Int64 {
        let startup = zip(self, dropFirst()).reversed().first { before, after in
            after.value.members.contains { $0.value.isUp && before.value.members[$0.key]?.isUp != true }
        }
        return startup?.1.start ?? .min
    }

    /// Whether the first leader was held up by members that were missing or unwell, rather than by election timers.
    private var beginsWithOutage: Bool {
        let startup = prefix(startupStateCount)
        let troubled = startup.filter { clusterState in
            clusterState.value.isOutage && !clusterState.value.members.values.allSatisfy(\.isHealthy)
        }
        let troubledTime = troubled.reduce(0) { $0 + $1.length }

        // The members of a new cluster start in term 1.
        let firstTerm = startup.flatMap(\.value.members.values).first { $0.term > .zero }?.term ?? .zero
        return troubledTime > (firstTerm.rawValue > 1 ? Self.longestRestart : Self.longestBootstrap)
    }

    /// The number of cluster states before a leader could first commit or, failing that, before there was any leader.
    /// It's 0 if there never was one, so that the whole run counts as an outage.
    private var startupStateCount: Int {
        let withLeader = indices.filter { self[$0].value.members.values.contains(where: \.leads) }
        let firstWorking = withLeader.first { index in
            let outage = self[index].value.outage
            return outage != .noQuorum && outage != .commitsStalled
        }
        return firstWorking ?? withLeader.first ?? 0
    }
}

extension MemberState {
    fileprivate var isHealthy: Bool { presence == .running && impairment == nil && unreachable.isEmpty && disk == nil }
}
