// ClusterPlayer.swift: plays a script with a cluster in the simulator.
//
// The result of a line is what the clients have received meanwhile. These commands are enough for most scripts, and
// Sources/Simulation/Simulation/Scenarios/ScenarioCommands.swift has the others:
//
//     members n1 n2 n3 | elect n1 | put n1 x=1 | read n1 x | run MILLISECONDS | show
//     partition n1 | n2 n3            until `heal`
//     crash n1                        until `restart n1`
//
// A script can also question n1 alone, without a cluster. Each of these commands needs a line of its own:
//
//     voter in term 2 with last entry 5 of term 2               starts n1, which has no vote and no leader
//     vote for n2 in term 3 with last entry 5 of term 2         granted or refused. There is also `pre-vote for`
//     heartbeat from n2 in term 3

import Bytes
import Identifiers
import Raft
import RaftMessages
import Simulation

final class Player {
    private let trace = ClusterTrace()
    private let scenario: Scenario
    private var voter: Raft?

    init() throws { scenario = Scenario(tracingTo: trace) }

    var traceLines: String { trace.lines().slice().lossyText }

    func perform(_ command: String) throws -> [String] {
        let words = Words(command)
        switch words[0] {
        case "voter":
            try startVoter(words)
            return []
        case "vote": return try deliver(.vote, words)
        case "pre-vote": return try deliver(.preVote, words)
        case "heartbeat": return try deliver(.heartbeat, words)
        default: return try performInCluster(command)
        }
    }

    private func performInCluster(_ command: String) throws -> [String] {
        let known = scenario.transcript.count
        do { _ = try scenario.run(command) } catch { throw Broken(error.reason) }
        let lines = scenario.transcript[known...].filter { !$0.hasPrefix(">") && !$0.contains("lost:") }
        return lines.map { line in String(line.drop { $0 == " " || $0.isNumber }) }
    }

    // MARK: A voter alone

    private func startVoter(_ words: Words) throws {
        var stored = Raft.PersistentState()
        stored.confState = ConfState(voters: [1, 2, 3].map(MemberID.init(rawValue:)))
        stored.hardState.term = try words.term(3)
        for index in stride(from: 1, through: try words.number(7), by: 1) {
            stored.entries.append(Entry(term: try words.term(10), index: LogIndex(rawValue: UInt64(index))))
        }
        var options = Raft.Options()
        // With this option, a member that has a leader would ignore requests for a later term.
        options.checkQuorum = false
        voter = Raft(id: MemberID(rawValue: 1), options: options, restoring: stored)
    }

    private func deliver(_ type: MessageType, _ words: Words) throws -> [String] {
        guard let id = voter?.id else { throw Broken("there is no voter yet: begin with the command `voter`") }
        guard let sender = UInt64(words[2].dropFirst()) else { throw words.unknown }
        var message = Message(type: type, to: id, from: MemberID(rawValue: sender), term: try words.term(5))
        message.index = LogIndex(rawValue: UInt64(try words.number(9)))
        message.logTerm = try words.term(12)
        var output = Raft.Output()
        voter?.receive(message, into: &output)
        if type == .heartbeat { return [] }
        return output.effects.compactMap { effect in
            switch effect {
            case .send(let reply, _), .sendDeferred(let reply, _, _): reply.reject ? "refused" : "granted"
            default: nil
            }
        }
    }
}

extension Words {
    fileprivate func term(_ position: Int) throws -> Term { Term(rawValue: UInt64(try number(position))) }
}
