// TranscriptFormatter.swift: formats the lines that the simulator itself adds to a scenario's transcript.
//
// Most of a transcript (Scenario.swift) consists of the members' own trace events, which EventFormatter.swift
// describes. This file covers what's only visible from outside: dropped messages, the responses that clients receive,
// and the output of the `show` command. For example:
//
//     lost: vote from n1 to n3
//     the client of n1 receives: written at revision 2
//     n1  leader, term 2, log 1...5, committed 5, applied 5: x=1
//
// READ NEXT  BuiltInScenarios.swift

import Identifiers
import Raft
import RaftMessages

/// Describes events and members, using the member names from the script.
struct TranscriptFormatter {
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

    /// Returns the transcript line for an event, or nil if it shouldn't get one.
    func format(_ event: Cluster.ExternalEvent) -> String? {
        switch event {
        case .lost(let message):
            // Heartbeats are so frequent that they would drown out everything else.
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
            let value = keyValues[key].map { String(decoding: $0.value, as: UTF8.self) } ?? "nothing"
            return "\(client) reads \(key)=\(value) at revision \(response.revision)"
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

    /// Returns a member's line for the `show` command: its Raft state, followed by its key-value pairs.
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
