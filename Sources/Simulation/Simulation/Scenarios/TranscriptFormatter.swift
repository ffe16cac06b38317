// TranscriptFormatter.swift: the lines of a transcript that no member reports: lost messages, replies, and `show`.
//
// The events of the members get the sentences of the event list (EventFormatter.swift).
//
// READ NEXT  BuiltInScenarios.swift

import Identifiers
import Raft
import RaftMessages

struct TranscriptFormatter {
    /// The names of the members.
    var names: [MemberID: String] = [:]
    /// Whether events are reported. False while the cluster is created.
    var isReporting = false

    /// The types of messages that the command `lose` knows.
    static let messageTypes: [(word: String, type: MessageType)] = [
        ("app", .app), ("app-response", .appResp), ("vote", .vote), ("vote-response", .voteResp), ("prevote", .preVote),
        ("prevote-answer", .preVoteResp), ("heartbeat", .heartbeat), ("heartbeat-response", .heartbeatResp),
        ("snapshot", .snap), ("proposal", .prop), ("read", .readIndex), ("read-response", .readIndexResp),
        ("timeout-now", .timeoutNow),
    ]

    func name(_ id: MemberID) -> String { names[id] ?? (id == .none ? "no member" : "\(id)") }

    private func list(_ ids: [MemberID]) -> String { ids.map(name).joined(separator: " ") }

    // MARK: Events outside of the members

    func format(for event: Cluster.ExternalEvent) -> String? {
        switch event {
        case .lost(let message):
            guard let word = Self.messageTypes.first(where: { $0.type == message.type })?.word else { return nil }
            // There are too many lost heartbeats to list them.
            if message.type == .heartbeat || message.type == .heartbeatResp { return nil }
            return "lost: \(word) from \(name(message.from)) to \(name(message.to))"
        case .crashed, .started: return nil
        case .removed(let id): return "\(name(id)) learns that it was removed, and stops"
        case .replied(let request, let response):
            let subject = "the client of \(name(request.member))"
            guard case .read(let key, _, let found) = response.content else {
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

    func format(for voters: Raft.JointMajority) -> String {
        voters.isJoint
            ? "\(list(voters.outgoing.members)) and \(list(voters.incoming.members))" : list(voters.incoming.members)
    }

    /// The line for the command `show`.
    func statusLine(_ member: SimulatedMember) -> String {
        let subject = name(member.id)
        guard let raft = member.raft else { return "\(subject)  down" }
        let values = member.values.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        return "\(subject)  \(role(of: member)), term \(raft.term), log \(raft.log.first)...\(raft.log.last.index), "
            + "committed \(raft.log.committed), applied \(raft.log.applied)"
            + (values.isEmpty ? "" : ": " + values.joined(separator: " "))
    }
}
