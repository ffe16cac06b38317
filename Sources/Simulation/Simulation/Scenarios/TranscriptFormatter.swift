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

    /// The keyword for each Raft message type, as used in transcripts and by the `lose` command.
    static let messageTypes: [(keyword: String, type: MessageType)] = [
        ("app", .app),
        ("app-response", .appResp),
        ("vote", .vote),
        ("vote-response", .voteResp),
        ("prevote", .preVote),
        ("prevote-answer", .preVoteResp),
        ("heartbeat", .heartbeat),
        ("heartbeat-response", .heartbeatResp),
        ("snapshot", .snap),
        ("proposal", .prop),
        ("read", .readIndex),
        ("read-response", .readIndexResp),
        ("timeout-now", .timeoutNow),
    ]

    /// Returns nil for a message type that scripts can't refer to.
    static func keyword(for type: MessageType) -> String? { messageTypes.first { $0.type == type }?.keyword }

    /// Returns a member's name in the script, falling back to its ID.
    func name(_ id: MemberID) -> String {
        if let name = names[id] { return name }
        return id == .none ? "no member" : "\(id)"
    }

    private func nameList(_ ids: [MemberID]) -> String { ids.map(name).joined(separator: " ") }
    // MARK: Events outside of the members

    /// Returns the transcript line for an event, or nil if it shouldn't get one.
    func format(_ event: Cluster.ExternalEvent) -> String? {
        switch event {
        case .lost(let message):
            // There are too many lost heartbeats to list them.
            if message.type == .heartbeat || message.type == .heartbeatResp { return nil }
            guard let keyword = Self.keyword(for: message.type) else { return nil }
            return "lost: \(keyword) from \(name(message.from)) to \(name(message.to))"
        case .crashed, .started: return nil
        case .removed(let id): return "\(name(id)) learns that it was removed, and stops"
        case .replied(let request, let response):
            let client = "the client of \(name(request.member))"
            guard case .read(let key, _, let keyValues) = response.content else {
                return "\(client) receives: written at revision \(response.revision)"
            }
            let value = keyValues[key].map { String(decoding: $0.value, as: UTF8.self) }
            return "\(client) reads \(key)=\(value ?? "nothing") at revision \(response.revision)"
        case .rejected(let request, let reason):
            return "the client of \(name(request.member)) receives an error: \(reason)"
        }
    }

    /// Lists the voters. In the middle of a joint membership change, lists the old voters and then the new ones.
    func format(_ voters: Raft.JointMajority) -> String {
        let incoming = nameList(voters.incoming.members)
        guard voters.isJoint else { return incoming }
        return "\(nameList(voters.outgoing.members)) and \(incoming)"
    }

    /// The line for the command `show`.
    func statusLine(_ member: SimulatedMember) -> String {
        var line = "\(name(member.id))  \(ScenarioCommand.Role(of: member).rawValue)"
        guard let raft = member.raft else { return line }
        line += ", term \(raft.term), log \(raft.log.first)...\(raft.log.last.index)"
        line += ", committed \(raft.log.committed), applied \(raft.log.applied)"

        let keyValues = member.values.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        if !keyValues.isEmpty { line += ": " + keyValues.joined(separator: " ") }
        return line
    }
}

extension ScenarioCommand.Role {
    /// The member's current role, as `show` prints it and `expect` checks it.
    init(of member: SimulatedMember) {
        guard let raft = member.raft else {
            self = .down
            return
        }
        if raft.configuration.learners.contains(member.id) {
            self = .learner
            return
        }
        switch raft.role {
        case .follower: self = .follower
        case .preCandidate: self = .preCandidate
        case .candidate: self = .candidate
        case .leader: self = .leader
        }
    }
}
