// Transcript.swift: turns trace events into the sentences of a transcript.
//
// Each event results in at most one line. The same kind of event always has the same wording, so that readers learn to
// recognise it and tests can compare it. Routine events, such as heartbeats and messages that arrive, are left out.
//
// READ NEXT  KnownScenarios.swift

import Bytes
import Identifiers
import Raft
import RaftMessages
import Trace

struct Narrator {
    /// The names of the members.
    var names: [MemberID: String] = [:]
    /// Whether events are reported. False while the cluster is created.
    var isReporting = false
    private var roles: [MemberID: TraceRole] = [:]

    init() {}

    /// The types of messages that the command `lose` knows.
    static let types: [(word: String, type: MessageType)] = [
        ("app", .app), ("app-response", .appResp), ("vote", .vote), ("vote-response", .voteResp), ("prevote", .preVote),
        ("prevote-answer", .preVoteResp), ("heartbeat", .heartbeat), ("heartbeat-response", .heartbeatResp),
        ("snapshot", .snap), ("proposal", .prop), ("read", .readIndex), ("read-response", .readIndexResp),
        ("timeout-now", .timeoutNow),
    ]

    func name(_ id: MemberID) -> String { names[id] ?? (id == .none ? "no member" : "\(id)") }

    private func list(_ ids: [MemberID]) -> String { ids.map(name).joined(separator: " ") }

    // MARK: Events of members

    mutating func words(for record: TraceRecord) -> String? {
        let subject = name(record.member)
        switch record.event {
        case .raftStarted:
            roles[record.member] = .follower
            return nil
        case .roleChanged(let event): return words(for: event, of: record.member)
        case .timeoutFired: return "\(subject) has an election timeout"
        case .voteDecided(let event): return words(for: event, of: subject)
        case .voteIgnored(let event):
            return
                "\(subject) ignores the vote request of \(name(event.candidate)): it has heard from its leader recently"
        case .quorumLost(let event): return "\(subject) has lost contact with a majority in term \(event.term)"
        case .entriesAppended(let event):
            return "\(subject) appends \(range(event.first, event.last)) \(terms(event.entries))"
        case .entriesTruncated(let event): return "\(subject) removes its entries from \(event.first) on"
        case .commitAdvanced(let event): return "\(subject) commits up to \(event.commit)"
        case .snapshotRestored(let event): return "\(subject) replaces its log with the snapshot at \(event.index)"
        case .configurationChanged(let event):
            return "\(subject) now has the \(words(for: event.configuration))"
        case .changeProposed(let event): return "\(subject) proposes a membership change as entry \(event.index)"
        case .transferChanged(let event):
            return event.target == .none ? nil : "\(subject) transfers the leadership to \(name(event.target))"
        case .readConfirmed(let event):
            return event.peer == record.member
                ? "\(subject) can serve the read after entry \(event.index)"
                : "\(subject) confirms entry \(event.index) for a read at \(name(event.peer))"
        case .revisionWritten(let event):
            return event.change == .put
                ? "\(subject) writes \(event.key.slice.lossyText)=\(event.value.slice.lossyText) at revision \(event.main)"
                : "\(subject) deletes \(event.key.slice.lossyText) at revision \(event.main)"
        case .snapshotStored(let event): return "\(subject) saves a snapshot at \(event.index)"
        case .proposalRejected(let event): return "\(subject) rejects a proposal: \(event.why)"
        default: return nil
        }
    }

    private mutating func words(for event: RoleChanged, of member: MemberID) -> String? {
        let subject = name(member)
        let before = roles[member] ?? .follower
        roles[member] = event.role
        switch event.role {
        case .preCandidate: return "\(subject) requests pre-votes for term \(event.term.next)"
        case .candidate: return "\(subject) campaigns in term \(event.term)"
        case .leader: return "\(subject) leads term \(event.term)"
        case .follower:
            if before == .leader { return "\(subject) steps down, in term \(event.term)" }
            return event.leader == .none
                ? "\(subject) enters term \(event.term)"
                : "\(subject) follows \(name(event.leader)) in term \(event.term)"
        }
    }

    private func words(for event: VoteDecided, of subject: String) -> String? {
        // A candidate's vote for itself needs no line of its own.
        guard name(event.candidate) != subject else { return nil }
        let candidate = name(event.candidate)
        if event.pre { return "\(subject) would \(event.granted ? "" : "not ")vote for \(candidate)" }
        if event.granted { return "\(subject) votes for \(candidate) in term \(event.term)" }
        let reason =
            event.vote != .none && event.vote != event.candidate
            ? "it has voted for \(name(event.vote)) in term \(event.term)"
            : "a log that ends at \(event.lastIndex) of term \(event.lastTerm) is not up to date"
        return "\(subject) does not vote for \(candidate): \(reason)"
    }

    private func range(_ first: LogIndex, _ last: LogIndex) -> String {
        first == last ? "entry \(first)" : "entries \(first) to \(last)"
    }

    private func terms(_ entries: [TraceEntry]) -> String {
        guard let first = entries.first, let last = entries.last else { return "" }
        return first.term == last.term ? "of term \(first.term)" : "of terms \(first.term) to \(last.term)"
    }

    private func words(for configuration: TraceConfiguration) -> String {
        let learners = configuration.learners.isEmpty ? "" : ", learners \(list(configuration.learners))"
        guard !configuration.outgoing.isEmpty else { return "voters \(list(configuration.voters))\(learners)" }
        return "joint voters \(list(configuration.outgoing)) and \(list(configuration.voters))\(learners)"
    }

    // MARK: Events outside of the members

    func words(for event: Cluster.ExternalEvent) -> String? {
        switch event {
        case .lost(let message):
            guard let word = Self.types.first(where: { $0.type == message.type })?.word else { return nil }
            // There are too many lost heartbeats to list them.
            if message.type == .heartbeat || message.type == .heartbeatResp { return nil }
            return "lost: \(word) from \(name(message.from)) to \(name(message.to))"
        case .crashed(let id, let torn): return "\(name(id)) crashes" + (torn ? " in the middle of a write" : "")
        case .started(let id): return "\(name(id)) starts"
        case .removed(let id): return "\(name(id)) learns that it was removed, and stops"
        case .replied(let request, let response):
            let subject = "the client of \(name(request.member))"
            guard case .read(let key, _, let found) = response.what else {
                return "\(subject) receives: written at revision \(response.revision)"
            }
            let value = found[key].map { String(decoding: $0.value, as: UTF8.self) } ?? "nothing"
            return "\(subject) reads \(key)=\(value) at revision \(response.revision)"
        case .rejected(let request, let why): return "the client of \(name(request.member)) receives an error: \(why)"
        }
    }

    // MARK: State of a member

    func role(of member: SimulatedMember) -> String {
        guard let raft = member.raft else { return "down" }
        if raft.configuration.learners.contains(member.id) { return "learner" }
        return switch raft.role {
        case .follower: "follower"
        case .preCandidate: "pre-candidate"
        case .candidate: "candidate"
        case .leader: "leader"
        }
    }

    func words(for voters: Raft.JointMajority) -> String {
        voters.isJoint
            ? "\(list(voters.outgoing.members)) and \(list(voters.incoming.members))" : list(voters.incoming.members)
    }

    /// The line for the command `show`.
    func line(_ member: SimulatedMember) -> String {
        let subject = name(member.id)
        guard let raft = member.raft else { return "\(subject)  down" }
        let values = member.values.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        return "\(subject)  \(role(of: member)), term \(raft.term), log \(raft.log.first)...\(raft.log.last.index), "
            + "committed \(raft.log.committed), applied \(raft.log.applied)"
            + (values.isEmpty ? "" : ": " + values.joined(separator: " "))
    }
}
