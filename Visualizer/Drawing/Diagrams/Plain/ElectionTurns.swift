// ElectionTurns.swift: the few events that change who leads, and the episodes that they form.
//
//     campaign elected | fault campaign elected step-down repair | fault repair | transfer campaign elected
//
// An episode begins with a disturbance: in a cluster without faults, or after an election. It includes the repair.
//
// READ NEXT  PlainElection.swift

import Identifiers
import Trace
import TraceModel

/// One step of an election, made of similar events that follow each other.
struct ElectionTurn {
    enum Kind: Hashable {
        case fault, cut, repair, transfer, newMembers
        /// Members without a leader ask for pre-votes.
        case asking
        case campaign(Term), votes(Term), elected(Term), stepDown(Term)
        /// A write with too few copies, and one that succeeds.
        case stuckWrite, write
    }

    let kind: Kind
    var events: [Int]
    let before: [MemberID: Replica]
    /// The members just before the next turn, when they have reacted to this one.
    var after: [MemberID: Replica]

    var isElection: Bool { if case .elected = kind { true } else { false } }
    var isCampaign: Bool { if case .campaign = kind { true } else { false } }
    var lastEvent: Int { events[events.count - 1] }
}

struct ElectionTurns {
    private let words: PlainWords
    private var history: CausalHistory { words.history }
    private var replicas: [MemberID: Replica] = [:]
    private var turns: [ElectionTurn] = []
    private var resumed: [MemberID: Int64] = [:]

    private static let kinds = EventKinds(
        RaftStarted.kind, RoleChanged.kind, LeaderKnown.kind, VoteDecided.kind, TransferChanged.kind,
        ConfigurationChanged.kind, FaultInjected.kind, MemberStopped.kind)

    init(_ words: PlainWords) {
        self.words = words
        for shown in history.shown()
        where history.isAny(of: Self.kinds, shown.event) && !history.isSuspended(shown.event) {
            let (record, before) = (history.record(at: shown.event), replicas)
            if history.payload(FaultInjected.self, at: shown.event)?.fault == .resume {
                resumed[record.member] = shown.moment
            }
            let kind = kind(of: record, at: shown.event)
            replicas[record.member, default: Replica(record.member)].apply(record.event)
            if let kind, let last = turns.last, last.kind == kind, kind != .fault, kind != .newMembers,
                shown.moment &- history.moment(of: last.lastEvent) < 500_000_000
            {
                turns[turns.count - 1].events.append(shown.event)
            } else if let kind {
                turns.append(ElectionTurn(kind: kind, events: [shown.event], before: before, after: replicas))
            }
            if !turns.isEmpty { turns[turns.count - 1].after = replicas }
        }
    }

    private func kind(of record: TraceRecord, at event: Int) -> ElectionTurn.Kind? {
        let old = replicas[record.member]
        switch record.event {
        case .raftStarted: return old?.activity == .down ? .repair : nil
        case .roleChanged(let change) where change.isElection: return .elected(change.term)
        case .roleChanged(let change) where change.role == .candidate: return .campaign(change.term)
        case .roleChanged(let change) where change.role == .preCandidate:
            return old?.role == .preCandidate ? nil : .asking
        case .roleChanged(let change) where change.role == .follower:
            return old.flatMap { $0.role == .leader ? .stepDown($0.term) : nil }
        case .voteDecided(let vote) where !vote.pre:
            return turns.contains { $0.kind == .elected(vote.term) } ? nil : .votes(vote.term)
        case .transferChanged(let transfer): return transfer.target == .none ? nil : .transfer
        case .configurationChanged(let change):
            return old?.role == .leader && old?.configuration != change.configuration ? .newMembers : nil
        case .memberStopped(let stop) where stop.reason == "removed from the cluster": return nil
        case .faultInjected, .memberStopped:
            guard let fault = history.faults.first(where: { $0.begin == event }) else {
                return history.faults.contains { $0.end == event } ? .repair : nil
            }
            guard case .link = fault.target else { return .fault }
            // A paused member reports an old cut when it continues.
            return resumed[record.member] == history.moment(of: event) ? nil : .cut
        default: return nil
        }
    }

    /// Oldest first.
    var episodes: [[ElectionTurn]] {
        var episodes: [[ElectionTurn]] = []
        for turn in turns {
            if let current = episodes.last, !begins(turn, after: current) {
                episodes[episodes.count - 1].append(turn)
            } else {
                episodes.append([turn])
            }
        }
        return episodes
    }

    private func begins(_ turn: ElectionTurn, after episode: [ElectionTurn]) -> Bool {
        let election = episode.last(where: \.isElection)
        switch turn.kind {
        case .fault where words.handover(before: turn.lastEvent) == episode[0].lastEvent: return false
        case .fault, .cut, .transfer:
            let last = episode[episode.count - 1]
            return election != nil
                || last.kind == .repair && words.faults(at: last.lastEvent).isEmpty && last.after.values.leader != nil
        case .newMembers: return election != nil
        case .campaign(let term): return election.map { $0.kind != .elected(term) } ?? false
        case .stepDown(let term): return election?.kind == .elected(term)
        default: return false
        }
    }
}
