// SpecificationChecker.swift: a small checker for exported traces, with the relevant rules of the TLA+ specification.
//
// The checker does not use our trace events. It reads the exported lines, keeps the same state for each member as the
// specification does, and reports the first line that breaks a rule:
//
//     messages wait at their sender until its Ready, are then in flight, and are received once
//     a member creates the reply while it handles the request, as the specification does; the line that sends the reply
//     is skipped, but the line that receives it must match this reply
//     a leader has received votes from a majority since it became a candidate; its own vote is one of these messages
//     a leader commits exactly what a majority has acknowledged, if the last of these entries is of its own term
//     a leader's log grows by Replicate and ChangeConf, a follower's by the entries it receives
//     a membership change takes effect once it is committed; of several changes, only the newest one does
//     a leader that has a change in its log ignores further ones until that change takes effect
//     a restart recovers the state of the last Ready, including the commit index
//     the first lines of each member give its first state, so every member has such a line
//     each line must report the state, role, log and configuration that follow from the lines before it; for a
//     receipt, this is the state before the message, because the specification handles a message in one step

import JSON

struct SpecificationChecker {
    struct Violation: Error, CustomStringConvertible {
        let line: Int
        let rule: String
        var description: String { "line \(line): \(rule)" }
    }

    struct Members: Equatable {
        var voters: Set<String> = []
        var learners: Set<String> = []
    }

    struct Entry: Equatable {
        var term: Int
        /// For a membership change, the members after it.
        var members: Members?
    }

    /// The state as of a member's last Ready, which survives a restart.
    struct Durable: Equatable {
        var term = 0
        var vote = "0"
        var commit = 0
        var log: [Entry] = []
        var members = Members()
    }

    /// One member's state in the specification. Member IDs are strings, and a vote of "0" means none.
    struct Node {
        var term = 0
        var vote = "0"
        var commit = 0
        var role = "StateFollower"
        var log: [Entry] = []
        var members = Members()
        var durable = Durable()
        /// The voters that have answered this candidate.
        var responded: Set<String> = []
        /// The voters that have granted this candidate their vote.
        var granted: Set<String> = []
        /// On a leader, the last index that each member has acknowledged.
        var match: [String: Int] = [:]
        /// The index of the membership change that a leader waits for, or 0.
        var pendingChange = 0
        /// Messages that were sent and that no Ready has released yet.
        var pending: [Message] = []
        /// Whether all lines so far give the first state.
        var isStarting = true

        var lastTerm: Int { log.last?.term ?? 0 }
    }

    struct Message {
        var type: String
        var from: String
        var to: String
        var term: Int
        var index = 0
        var logTerm = 0
        var commit = 0
        var entries = 0
        var reject = false
        /// The entries themselves; the line contains only their number.
        var content: [Entry] = []

        /// Whether a line describes this message, as far as the specification compares them.
        func isDescribed(by line: Message) -> Bool {
            guard (type, from, to) == (line.type, line.from, line.to), (term, reject) == (line.term, line.reject) else {
                return false
            }
            switch type {
            case "MsgApp":
                return (index, logTerm, commit, entries) == (line.index, line.logTerm, line.commit, line.entries)
            case "MsgHeartbeat": return commit == line.commit
            case "MsgVote": return (index, logTerm) == (line.index, line.logTerm)
            case "MsgAppResp": return reject || index == line.index
            default: return true
            }
        }
    }

    private func message(_ line: JSONValue) throws -> Message {
        guard let type = line["type"]?.string, let from = line["from"]?.string, let to = line["to"]?.string,
            let term = line["term"]?.integer(Int.self), let index = line["index"]?.integer(Int.self),
            let logTerm = line["logTerm"]?.integer(Int.self), let commit = line["commit"]?.integer(Int.self),
            let entries = line["entries"]?.integer(Int.self), let reject = line["reject"]?.bool,
            line["vote"]?.string == "0", line["rejectHint"]?.integer(Int.self) != nil
        else { throw Violation(line: self.line, rule: "a message lacks a field") }
        return Message(
            type: type, from: from, to: to, term: term, index: index, logTerm: logTerm, commit: commit,
            entries: entries,
            reject: reject)
    }

    private(set) var nodes: [String: Node] = [:]
    /// How many lines we've seen with each event name.
    private(set) var eventCounts: [String: Int] = [:]
    /// The leader of each term.
    private(set) var leaders: [Int: String] = [:]
    private var inFlight: [Message] = []
    /// The current line number, starting at 1.
    private var line = 0
    /// All members that a line mentions.
    private var mentioned: Set<String> = []
    /// The previous event of each node.
    private var previous: [String: JSONValue] = [:]

    /// Follows all lines. Throws at the first line that breaks a rule.
    static func follow(_ lines: [JSONValue]) throws -> SpecificationChecker {
        var checker = SpecificationChecker()
        for line in lines { try checker.process(line) }
        let absent = checker.mentioned.subtracting(checker.nodes.keys)
        try checker.require(absent.isEmpty, "each member has a line, but \(absent.sorted()) have none")
        return checker
    }

    private func require(_ isTrue: Bool, _ rule: @autoclosure () -> String) throws {
        if !isTrue { throw Violation(line: line, rule: rule()) }
    }

    /// Checks and applies one line. It validates the common fields first, so later steps can force-unwrap them.
    mutating func process(_ object: JSONValue) throws {
        line += 1
        try require(object["tag"]?.string == "trace", "a line is tagged")
        guard let event = object["event"], let name = event["name"]?.string, let id = event["nid"]?.string,
            event["state"]?["term"]?.integer(Int.self) != nil, event["state"]?["vote"]?.string != nil,
            event["state"]?["commit"]?.integer(Int.self) != nil, event["role"]?.string != nil,
            event["log"]?.integer(Int.self) != nil, event["applied"]?.integer(Int.self) != nil,
            event["conf"]?.elements?.count == 2
        else { throw Violation(line: line, rule: "an event has name, nid, state, role, log, applied and conf") }
        eventCounts[name, default: 0] += 1
        var node = nodes[id] ?? Node()
        try perform(name, id, event, &node)
        nodes[id] = node
        previous[id] = event
        let rivalLeaders = nodes.filter { $0.value.role == "StateLeader" && $0.value.term == node.term && $0.key != id }
        try require(node.role != "StateLeader" || rivalLeaders.isEmpty, "two members lead term \(node.term)")
    }

    /// Takes the specification's action `name` on member `id`, after checking that the action is allowed.
    private mutating func perform(_ name: String, _ id: String, _ event: JSONValue, _ node: inout Node) throws {
        if node.isStarting, ["InitState", "BecomeFollower", "ApplyConfChange"].contains(name) {
            return start(event, &node)
        }
        node.isStarting = false

        // Skip lines that send a response to another member, because `receive` has already queued that response.
        if name.hasPrefix("Send") || name.hasPrefix("Receive") {
            guard let line = event["msg"] else { throw Violation(line: line, rule: "\(name) has a message") }
            let message = try message(line)
            if name.hasPrefix("Receive") {
                try check(event, node)
                try receive(message, id, &node)
            } else if message.from == message.to || !message.type.hasSuffix("Resp") {
                try check(event, node)
                try send(message, name, id, &node)
            }
            return
        }
        try require(event["msg"] == nil, "\(name) has no message")
        switch name {
        case "InitState":
            // A restart loses everything since the last Ready.
            let durable = node.durable
            node.term = durable.term
            node.vote = durable.vote
            node.commit = durable.commit
            node.log = durable.log
            node.members = durable.members
            node.role = "StateFollower"
            node.pending = []
            node.match = [:]
            node.pendingChange = 0
            try check(event, node)
        case "BecomeFollower":
            let term = event["state"]!["term"]!.integer(Int.self)!
            // If the member has just received a message with a later term, or a candidate a message of the leader, it
            // is already a follower, and this line only repeats it. Otherwise a candidate or leader steps down, for
            // example after a lost election.
            if let before = previous[id], let name = before["name"]?.string, name.hasPrefix("Receive"),
                before["msg"]?["term"]?.integer(Int.self) == term,
                before["state"]!["term"]!.integer(Int.self)! < term
                    || (name == "ReceiveAppendEntriesRequest" && before["role"]?.string == "StateCandidate")
            {
                try require(node.term == term && node.role == "StateFollower", "the receipt made it a follower")
                return
            }
            try require(node.role != "StateFollower", "a leader or a candidate steps down")
            node.role = "StateFollower"
            try check(event, node)
        case "BecomeCandidate":
            let isVoter = node.members.voters.contains(id)
            try require(node.role != "StateLeader" && isVoter, "a voter that does not lead campaigns")
            node.term += 1
            node.vote = id
            node.role = "StateCandidate"
            node.responded = []
            node.granted = []
            try check(event, node)
        case "BecomeLeader":
            try require(node.role == "StateCandidate", "a candidate becomes leader")
            let isMajority =
                node.granted.isSubset(of: node.members.voters) && node.granted.count * 2 > node.members.voters.count
            try require(isMajority, "a majority has granted its vote to \(id): \(node.granted)")
            node.role = "StateLeader"
            node.match = [id: node.log.count]
            leaders[node.term] = id
            try check(event, node)
        case "Replicate":
            try require(node.role == "StateLeader" && event["prop"] == nil, "a leader appends an entry")
            node.log.append(Entry(term: node.term))
        case "ChangeConf":
            try require(node.role == "StateLeader", "a leader appends a change")
            let members = try change(node.members, event["prop"]?["cc"]?["changes"]?.elements ?? [])

            // While another change is pending, this one becomes an ordinary entry.
            node.log.append(Entry(term: node.term, members: node.pendingChange == 0 ? members : nil))
            if node.pendingChange == 0 { node.pendingChange = node.log.count }
        case "Commit":
            let commit = event["state"]!["commit"]!.integer(Int.self)!
            try require(node.role == "StateLeader", "a leader commits")

            // In descending order, the middle match index is the highest that a majority has reached. It only commits
            // if its entry is from the leader's own term (paper, 5.4.2).
            let matches = node.members.voters.map { node.match[$0] ?? 0 }.sorted(by: >)
            let quorumIndex = matches.isEmpty ? 0 : matches[matches.count / 2]
            let isFromCurrentTerm = quorumIndex > 0 && node.log[quorumIndex - 1].term == node.term
            node.commit = isFromCurrentTerm ? max(node.commit, quorumIndex) : node.commit
            try require(commit == node.commit, "a leader commits what a majority has acknowledged: \(node.match)")
            try check(event, node)
        case "ApplyConfChange":
            try check(event, node)
            guard let offset = node.log.prefix(node.commit).lastIndex(where: { $0.members != nil }) else {
                throw Violation(line: line, rule: "a committed change takes effect")
            }
            node.members = node.log[offset].members!
            if node.role == "StateLeader", node.pendingChange > offset { node.pendingChange = 0 }
        case "Ready":
            try check(event, node)
            node.durable = Durable(
                term: node.term, vote: node.vote, commit: node.commit, log: node.log, members: node.members)
            inFlight += node.pending
            node.pending = []
        default: throw Violation(line: line, rule: "the specification has no \(name)")
        }
    }

    /// Takes the first state of a member from a line. The log of an initial member contains only its configuration.
    private mutating func start(_ event: JSONValue, _ node: inout Node) {
        let state = event["state"]!
        let voters = event["prop"]?["cc"]?["newconf"] ?? event["conf"]!.elements![0]
        node.members.voters = Set((voters.elements ?? []).compactMap(\.string))
        mentioned.formUnion(node.members.voters)
        node.term = state["term"]!.integer(Int.self)!
        node.vote = state["vote"]!.string!
        node.commit = state["commit"]!.integer(Int.self)!
        node.role = event["role"]!.string!
        node.log = Array(repeating: Entry(term: 1, members: node.members), count: event["log"]!.integer(Int.self)!)
        node.durable = Durable(
            term: node.term, vote: node.vote, commit: node.commit, log: node.log, members: node.members)
    }

    /// The members after a change.
    private mutating func change(_ old: Members, _ changes: [JSONValue]) throws -> Members {
        guard changes.count == 1, let id = changes[0]["nid"]?.string else {
            throw Violation(line: line, rule: "ChangeConf changes one member")
        }
        mentioned.insert(id)
        var new = old
        switch changes[0]["action"]?.string {
        case "AddNewServer" where !old.voters.contains(id): new.voters.insert(id)
        case "AddLearner" where !old.voters.union(old.learners).contains(id): new.learners.insert(id)
        case "RemoveServer" where old.voters.union(old.learners).contains(id):
            new.voters.remove(id)
            new.learners.remove(id)
        default: throw Violation(line: line, rule: "the specification has no such change")
        }
        return new
    }

    /// Checks that a line reports the state that follows from the lines before it.
    private func check(_ event: JSONValue, _ node: Node) throws {
        let state = event["state"]!
        let voterSets = event["conf"]!.elements!.map { Set(($0.elements ?? []).compactMap(\.string)) }
        try require(state["term"]!.integer(Int.self) == node.term, "the term is \(node.term)")
        try require(state["vote"]!.string == node.vote, "the vote is \(node.vote)")
        try require(state["commit"]!.integer(Int.self) == node.commit, "the commit index is \(node.commit)")
        try require(event["role"]!.string == node.role, "the role is \(node.role)")
        try require(event["log"]!.integer(Int.self) == node.log.count, "the log has \(node.log.count) entries")
        try require(voterSets == [node.members.voters, []], "the voters are \(node.members.voters.sorted())")
    }

    /// Checks that the member may send this message, and queues it until the next Ready.
    private mutating func send(_ message: Message, _ name: String, _ id: String, _ node: inout Node) throws {
        try require(message.from == id && message.term == node.term, "a member sends in its own name and term")
        var message = message
        let isMember = node.members.voters.union(node.members.learners).contains(message.to)
        try require(isMember || message.type == "MsgAppResp", "a message is sent to a member")
        if message.type.hasPrefix("MsgVote") {
            try require(!node.responded.contains(message.to), "a candidate waits for the vote of \(message.to)")
        }
        switch message.type {
        case "MsgApp", "MsgHeartbeat":
            try require(name == "SendAppendEntriesRequest" && node.role == "StateLeader", "a leader sends entries")
            let match = node.match[message.to] ?? 0
            if message.type == "MsgApp" {
                let end = message.index + message.entries
                try require(match <= message.index && end <= node.log.count, "a leader sends entries after the match")
                let term = message.index == 0 ? 0 : node.log[message.index - 1].term
                try require(message.logTerm == term, "the entry before has its term")
                try require(message.commit == min(node.commit, end), "the commit index is what the follower may use")
                message.content = Array(node.log[message.index..<end])
            } else {
                try require(message.commit == min(node.commit, match), "a heartbeat commits what matches")
            }
        case "MsgVote":
            try require(name == "SendRequestVoteRequest" && node.role == "StateCandidate", "a candidate requests votes")
            let end = (node.log.count, node.lastTerm)
            try require((message.index, message.logTerm) == end, "a vote request has the end of the log")
        case "MsgVoteResp": try require(node.role == "StateCandidate", "a candidate votes for itself")
        case "MsgAppResp":
            try require(node.role == "StateLeader" && message.index == node.log.count, "a leader has its own entries")
        default: throw Violation(line: line, rule: "the specification has no \(message.type)")
        }
        node.pending.append(message)
    }

    /// Delivers the in-flight message that `line` describes, and queues the response if it's a request.
    private mutating func receive(_ line: Message, _ id: String, _ node: inout Node) throws {
        try require(line.to == id, "a message reaches its receiver")
        guard let index = inFlight.firstIndex(where: { $0.isDescribed(by: line) }) else {
            throw Violation(line: self.line, rule: "\(line) was sent, and its sender was ready after that")
        }
        let message = inFlight.remove(at: index)

        // Any message from a later term makes the receiver a follower in that term.
        if message.term > node.term {
            node.term = message.term
            node.vote = "0"
            node.role = "StateFollower"
        }
        let isStale = message.term < node.term
        var reply = Message(type: "\(message.type)Resp", from: id, to: message.from, term: node.term)
        switch message.type {
        case "MsgVote":
            // A member votes once per term, and only for a log at least as up to date as its own (paper, 5.4.1).
            let isUpToDate = (message.logTerm, message.index) >= (node.lastTerm, node.log.count)
            reply.reject = isStale || !isUpToDate || !["0", message.from].contains(node.vote)
            if !reply.reject { node.vote = message.from }
        case "MsgApp" where isStale, "MsgHeartbeat" where isStale:
            reply.type = "MsgAppResp"
            reply.reject = true
        case "MsgApp", "MsgHeartbeat":
            try require(node.role != "StateLeader", "a term has one leader")
            node.role = "StateFollower"
            append(message, &node, &reply)
        case "MsgVoteResp":
            if !isStale { node.responded.insert(message.from) }
            if !isStale, !message.reject { node.granted.insert(message.from) }
            return
        default:
            // A response to an append or a heartbeat.
            if !isStale, !message.reject {
                node.match[message.from] = max(node.match[message.from] ?? 0, message.index)
            }
            return
        }
        node.pending.append(reply)
    }

    /// A follower handles the entries or the heartbeat of its leader.
    private func append(_ message: Message, _ node: inout Node, _ reply: inout Message) {
        let start = message.index
        let end = message.index + message.content.count

        // The consistency check: the follower must have the entry that precedes the new ones (paper, 5.3).
        guard start == 0 || start <= node.log.count && node.log[start - 1].term == message.logTerm else {
            reply.type = "MsgAppResp"
            reply.reject = true
            return
        }

        // A message that starts before the commit index leaves the log alone. That includes heartbeats, whose index is
        // 0, but they can still advance the commit index.
        if start < node.commit {
            let isHeartbeat = message.type == "MsgHeartbeat"
            reply.index = isHeartbeat ? 0 : node.commit
            if isHeartbeat { node.commit = max(node.commit, message.commit) }
            return
        }

        // Truncate the log at the first conflict, and append the entries it lacks.
        for (offset, entry) in zip(start..<end, message.content) {
            if offset < node.log.count, node.log[offset].term != entry.term { node.log.removeSubrange(offset...) }
            if offset == node.log.count { node.log.append(entry) }
        }
        node.commit = max(node.commit, min(message.commit, end))
        reply.index = end
    }
}
