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
// An injected partition or disk fault plays no part in this. It causes an outage if the members notice it, just like a
// real one.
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
    case noQuorum, transferStalled, commitsStalled, alarm, applyStalled
}

/// The evidence about one moment.
struct Availability {
    let members: [MemberID: MemberState]
    /// A write needs a majority of each list. There are two during a joint configuration.
    let voterLists: [[MemberID]]
    let symptoms: Set<Symptom>

    /// The member that leads a quorum. If its state is unknown, all we know is that it might.
    var leader: MemberID? {
        // Believing you're the leader isn't enough: an isolated leader keeps its role for a while but can't commit.
        let able = members.filter { member, state in
            (state.leads || state.presence == .unknown) && !has(member, .processStalled) && hasQuorum(member)
        }
        return able.max { ($0.value.term, $0.key) < ($1.value.term, $1.key) }?.key
    }

    func outage(under leader: MemberID) -> Outage? {
        if has(leader, .transferStalled) { return .transferStalled }
        if has(leader, .commitsStalled) { return .commitsStalled }
        if alarms(under: leader)?.isEmpty == false { return .alarm }
        return supporters(of: leader).allSatisfy { has($0, .applyStalled) } ? .applyStalled : nil
    }

    /// The active alarms, or nil if no member in the quorum has a trace. We ask the leader if we can, because a follower
    /// may still be replaying old entries.
    func alarms(under leader: MemberID) -> [TraceAlarm]? {
        let traced = ([leader] + supporters(of: leader)).first { members[$0]?.isTraced == true }
        guard let traced else { return nil }
        return (has(traced, .nospaceAlarm) ? [.nospace] : []) + (has(traced, .corruptAlarm) ? [.corrupt] : [])
    }

    private func has(_ member: MemberID, _ kind: TraceSymptom, about peer: MemberID = .none) -> Bool {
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
        guard state.isUp || state.presence == .unknown, !has(voter, .processStalled) else { return false }
        if has(leader, .peerSilent, about: voter) || has(voter, .leaderSilent, about: leader) { return false }

        // Without the leader's trace, we go by whom the voter follows.
        if leaderState.presence == .unknown { return !state.isTraced || state.leader == leader }

        // A voter that has seen a later term rejects this leader's appends (§5.1).
        return state.term <= leaderState.term
    }
}

extension [Interval<Phase>] {
    /// The run's outages, each with the reason that lasted longest. Waiting for the very first leader doesn't count, and
    /// neither does shutting the whole cluster down at the end.
    package var outages: [Interval<Outage>] {
        let led = indices.filter { self[$0].value.members.values.contains(where: \.leads) }
        let established = led.first { self[$0].value.outage != .noQuorum && self[$0].value.outage != .commitsStalled }
        let phases = Array(dropFirst(established ?? led.first ?? 0))
        let parts = phases.joined { $0.outage }
        let outages = phases.joined { $0.isOutage ? true : nil }.map { outage in
            let own = parts.filter { outage.start <= $0.start && $0.end <= outage.end }
            return Interval(outage.start, outage.end, own.max { $0.length < $1.length }?.value ?? .noQuorum)
        }

        guard let last else { return outages }
        let presences = last.value.members.values.map(\.presence)
        let isShutdown = presences.contains(.stopped) && !presences.contains(.running)
        let longestShutdown: Int64 = 1_000_000_000
        return outages.filter { !isShutdown || last.end - $0.start >= longestShutdown }
    }
}
