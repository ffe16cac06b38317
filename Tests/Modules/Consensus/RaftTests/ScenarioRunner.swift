// ScenarioRunner.swift: runs the scripts in Scripts/*.txt.
//
// The commands of a script control the members' clocks, disks, network and clients. The lines after each command show
// what the members did. A disk syncs and a message arrives only at a command, so a script can stop between any two
// steps and examine the members.
//
//     members n1 n2 n3 [learners=n4] [key=value ...]   creates the members
//     tick n1 [times]        campaign n1               forget n1
//     elect n1               like `campaign` and `run`, without the details; for scripts about something else
//     quietly                runs the commands on the following lines, and prints only alarms and broken invariants
//     propose n1 text ...    read n1 name              transfer n1 to=n2
//     pipeline n1            starts a round for its waiting reads without finishing the earlier rounds
//     change n1 add=n4 remove=n2 learner=n5 [how=simple|auto|implicit|explicit]       leave n1
//     sync n1 [count]        all its writes become durable, or the first `count`; messages that waited for them leave
//     slow n1                from now on `run` does not sync its disk
//     stall n1               from now on its state machine only works on `apply n1`, one batch or snapshot at a time
//     deliver [n1->n2] [kind]    messages in flight arrive; the replies are then in flight
//     drop [n1->n2] [kind]       messages in flight are lost
//     delay [n1->n2] [kind]      messages in flight get stuck in the network; with `duplicate`, copies of them do
//     release [n1->n2] [kind]    stuck messages arrive
//     forge n1 n2 kind [key=value ...]    n2 receives a message that n1 never sent (see `forge` for the keys)
//     run                    sync and deliver until nothing happens; prints only the outcome
//     cut n1 | n2 n3         messages between the groups are lost from now on       heal
//     crash n1               everything that is not durable is lost              start n1
//     tear n1 [count]        a crash that keeps the pending writes' entries, or the first `count`, but no hard state
//     compact n1 index       unreachable n1 n2         snapshot n1 n2 delivered|failed
//     timeout n1 ticks       its election timeout     show [n1 ...]    log n1    progress n1
//
// In the output, `3(2) x` is the entry with index 3, term 2 and the data x. `#3` is the write with ticket 3, and a
// message with `[after #3]` leaves only when this write is durable.
//
// READ NEXT  ScriptFile.swift: the format of the scripts.

import Bytes
import Foundation
import Identifiers
import Raft
import RaftMessages

/// The members of a script, with their disks and their network.
final class ScenarioRunner {
    private final class Node {
        let id: MemberID
        let options: Raft.Options
        var raft: Raft
        var isAlive = true
        /// If true, `run` does not finish its writes.
        var isSlow = false
        /// If true, the state machine's work piles up in `backlog`.
        var isStalled = false
        var backlog: [Raft.Effect] = []
        /// The durable data.
        var disk: Raft.PersistentState
        /// The writes that are not durable yet.
        var writes: [Raft.Write] = []
        /// The messages that wait for writes.
        var messagesAfterAppend: [(message: Message, ticket: Raft.Ticket)] = []
        /// The latest write that has been fsynced.
        var durableTicket = Raft.Ticket.zero

        init(_ id: MemberID, _ options: Raft.Options, _ stored: Raft.PersistentState) {
            self.id = id
            self.options = options
            disk = stored
            raft = Raft(id: id, options: options, restoring: stored)
        }
    }

    private var nodes: [Node] = []
    private var inFlight: [Message] = []
    /// Messages that are stuck in the network until the script releases them.
    private var delayed: [Message] = []
    /// The sides of the current network partition. Empty if there is none.
    private var groups: [Set<MemberID>] = []
    private var transcript: [String] = []
    /// Whether only the outcome is printed.
    private var isBrief = false
    private var checker = Raft.ClusterChecker()
    /// The deliberate bugs that are enabled in every member.
    private let flaws: Raft.Flaws

    init(flaws: Raft.Flaws = []) { self.flaws = flaws }

    // MARK: - Commands

    func run(_ step: ScriptStep) throws -> [String] {
        transcript = []
        try execute(step)
        return transcript.isEmpty ? ["(nothing)"] : transcript
    }

    private func execute(_ step: ScriptStep) throws {
        let words = step.arguments.filter { !$0.contains("=") }
        switch step.command {
        case "members": try members(step)
        case "tick": for _ in 0..<(words.count > 1 ? Int(words[1]) ?? 1 : 1) { stepNode(try node(words, 0), .tick) }
        case "elect":
            try quietly(["campaign n\(node(words, 0).id)", "run"], at: step.line)
            let raft = try node(words, 0).raft
            report("n\(raft.id) is \(TranscriptText.leadership(raft.leadership))")
        case "quietly": try quietly(step.input, at: step.line)
        case "campaign": stepNode(try node(words, 0), .campaign)
        case "forget": stepNode(try node(words, 0), .forgetLeader)
        case "propose":
            let padding = String(repeating: " ", count: step.value("padding").flatMap { Int($0) } ?? 0)
            let entries = words.dropFirst().map { Entry(data: ByteSlice(utf8: $0 + padding)) }
            stepNode(try node(words, 0), .propose(Array(entries)))
        case "read": stepNode(try node(words, 0), .readIndex(context: ByteSlice(utf8: words[1])))
        case "pipeline": stepNode(try node(words, 0), .pipelineReads)
        case "transfer": stepNode(try node(words, 0), .transferLeadership(to: try id(step.value("to") ?? "")))
        case "change": stepNode(try node(words, 0), .proposeChange(try change(step)))
        case "leave": stepNode(try node(words, 0), .proposeChange(.several(ConfChangeV2())))
        case "sync": sync(try node(words, 0), count: words.count > 1 ? Int(words[1]) ?? 0 : nil)
        case "slow": try node(words, 0).isSlow = true
        case "stall": try node(words, 0).isStalled = true
        case "apply": workOffBacklog(try node(words, 0))
        case "deliver": deliver(try removeMatching(words, from: &inFlight), isLost: false)
        case "drop": deliver(try removeMatching(words, from: &inFlight), isLost: true)
        case "delay": delay(try removeMatching(words, from: &inFlight))
        case "duplicate": delay(inFlight.filter(try matcher(words)))
        case "release": deliver(try removeMatching(words, from: &delayed), isLost: false)
        case "forge": arrive(try forge(words, step))
        case "run": runUntilIdle()
        case "cut": groups = try step.arguments.split(separator: "|").map { try Set($0.map(id)) }
        case "heal": groups = []
        case "crash": crash(try node(words, 0))
        case "tear": tear(try node(words, 0), keeping: words.count > 1 ? Int(words[1]) ?? 0 : .max)
        case "start": start(try node(words, 0))
        case "compact": stepNode(try node(words, 0), .compact(through: LogIndex(rawValue: UInt64(words[1]) ?? 0)))
        case "unreachable": stepNode(try node(words, 0), .unreachable(try id(words[1])))
        case "snapshot":
            stepNode(try node(words, 0), .snapshotReported(to: try id(words[1]), delivered: words[2] == "delivered"))
        case "timeout": try node(words, 0).raft.electionTimeout = Int(words[1]) ?? 0
        case "show": for node in words.isEmpty ? nodes : try words.map({ try self.node([$0], 0) }) { show(node) }
        case "log": showLog(try node(words, 0))
        case "progress": showProgress(try node(words, 0))
        default: throw Difference(description: "line \(step.line): there is no command \(step.command)")
        }
    }

    /// Runs commands, and keeps only alarms and invariant violations from their output.
    private func quietly(_ commands: [String], at line: Int) throws {
        for words in commands.map(ScriptFile.words) {
            let arguments = Array(words.dropFirst())
            try execute(ScriptStep(line: line, command: words[0], arguments: arguments, input: [], expected: []))
        }
        transcript = transcript.filter { $0.hasPrefix("BROKEN") || $0.contains("ALARM") }
    }

    private func id(_ word: String) throws -> MemberID {
        guard word.hasPrefix("n"), let number = UInt64(word.dropFirst()) else {
            throw Difference(description: "\(word) is not a member")
        }
        return MemberID(rawValue: number)
    }

    private func node(_ words: [String], _ index: Int) throws -> Node {
        guard index < words.count else { throw Difference(description: "the command needs a member") }
        let id = try id(words[index])
        guard let node = nodes.first(where: { $0.id == id }) else {
            throw Difference(description: "\(words[index]) is not a member of this script")
        }
        return node
    }

    /// Each member begins with a snapshot of an empty state at index 1, of term 1. A new member (new=yes) has nothing:
    /// it receives that snapshot and learns from it which other members exist. With founders=(n1 n2), a member begins
    /// with a bootstrap entry for each of those instead, as in etcd. `padding` makes each entry that much larger.
    private func members(_ step: ScriptStep) throws {
        func list(_ key: String) throws -> [MemberID] { try (step.list(key) ?? []).map(id) }
        let ids = try step.arguments.filter { !$0.contains("=") }.map(id)
        var options = Raft.Options()
        options.flaws = flaws
        options.electionTicks = step.value("election-ticks").flatMap { Int($0) } ?? 10
        options.heartbeatTicks = step.value("heartbeat-ticks").flatMap { Int($0) } ?? 1
        options.preVote = step.value("pre-vote") == "on"
        options.checkQuorum = step.value("check-quorum") == "on"
        if step.value("reads") == "lease" { options.readMode = .leaseBased }
        if let text = step.value("window") { options.maxInflightMessages = Int(text) ?? 1 }
        if let text = step.value("message-bytes") { options.maxMessageBytes = Int(text) ?? 1 }
        if let text = step.value("window-bytes") { options.maxInflightBytes = Int(text) ?? 1 }
        if let text = step.value("uncommitted-bytes") { options.maxUncommittedBytes = Int(text) ?? 1 }
        if let text = step.value("applying-bytes") { options.maxApplyingBytes = Int(text) ?? 1 }
        if step.value("forwarding") == "off" { options.forwardsProposals = false }
        if step.value("validation") == "off" { options.validatesChanges = false }
        if step.value("deadlock-prevention") == "off" { options.preventsElectionDeadlocks = false }
        options.stepsDownOnRemoval = step.value("step-down") == "on"
        let isNew = step.value("new") == "yes"
        for member in ids {
            var stored = Raft.PersistentState()
            if step.list("founders") != nil {
                stored = Self.bootstrap(try list("founders"), padding: step.value("padding").flatMap { Int($0) } ?? 0)
            } else if !isNew {
                stored.confState.voters = try step.value("voters") == nil ? ids : list("voters")
                stored.confState.learners = try list("learners")
                stored.confState.voters.removeAll { stored.confState.learners.contains($0) }
                stored.snapshot = SnapshotMetadata(confState: stored.confState, index: 1, term: 1)
                stored.hardState = HardState(term: 1, commit: 1)
                stored.applied = 1
            }
            options.seed = member.rawValue
            nodes.append(Node(member, options, stored))
        }
    }

    private static func bootstrap(_ founders: [MemberID], padding: Int) -> Raft.PersistentState {
        var stored = Raft.PersistentState()
        let context = ByteSlice(utf8: String(repeating: " ", count: padding))
        for (number, founder) in zip(UInt64(1)..., founders) {
            var entry = Raft.Change.single(ConfChange(type: .addNode, nodeID: founder, context: context)).entry
            entry.term = 1
            entry.index = LogIndex(rawValue: number)
            stored.entries.append(entry)
            stored.hardState = HardState(term: 1, commit: entry.index)
        }
        return stored
    }

    private func change(_ step: ScriptStep) throws -> Raft.Change {
        var changes: [ConfChangeSingle] = []
        for (key, type) in [("add", ConfChangeType.addNode), ("learner", .addLearnerNode), ("remove", .removeNode)] {
            for word in step.list(key) ?? [] { changes.append(ConfChangeSingle(type: type, nodeID: try id(word))) }
        }
        switch step.value("how") ?? "simple" {
        case "auto": return .several(ConfChangeV2(transition: .auto, changes: changes))
        case "implicit": return .several(ConfChangeV2(transition: .jointImplicit, changes: changes))
        case "explicit": return .several(ConfChangeV2(transition: .jointExplicit, changes: changes))
        default: return .single(ConfChange(type: changes[0].type, nodeID: changes[0].nodeID))
        }
    }

    // MARK: - Inputs and effects

    /// Feeds a node one input, checks Raft's invariants and carries out the effects.
    private func stepNode(_ node: Node, _ input: Raft.Input) {
        guard node.isAlive else { return report("n\(node.id) is down") }
        var output = Raft.Output()
        let before = node.raft
        node.raft.step(input, into: &output)
        do {
            try node.raft.check()
            try node.raft.check(output)
            try Raft.check(from: before, to: node.raft)
            try checker.observe(node.raft)
        } catch { report("BROKEN \(error)") }
        for effect in output.effects { execute(effect, of: node) }
    }

    private func execute(_ effect: Raft.Effect, of node: Node) {
        let name = "n\(node.id)"
        switch effect {
        case .persist(let write):
            detail("\(name) writes \(TranscriptText.write(write))")
            node.writes.append(write)
        case .send(let message, _):
            detail(TranscriptText.message(message))
            inFlight.append(message)
        case .sendDeferred(let message, after: let ticket, _):
            let isDurable = ticket <= node.durableTicket
            detail(TranscriptText.message(message) + (isDurable ? "" : "  [after #\(ticket.rawValue)]"))
            if isDurable { inFlight.append(message) } else { node.messagesAfterAppend.append((message, ticket)) }
        case .sendSnapshot(let message, _):
            report(TranscriptText.message(message))
            inFlight.append(message)
        case .apply(let from, let through) where node.isStalled:
            report("\(name) asks its state machine to apply \(from)...\(through)")
            node.backlog.append(effect)
        case .restore(let snapshot) where node.isStalled:
            report("\(name) asks its state machine to restore the snapshot at \(snapshot.metadata.index)")
            node.backlog.append(effect)
        case .apply(let from, let through): apply(node, from, through)
        case .restore(let snapshot): restore(node, snapshot)
        case .readIndexReady(let index, let context):
            report("\(name) answers the read \(context.lossyText) as of \(index)")
        case .rejectRead(let context): report("\(name) cannot answer the read \(context.lossyText)")
        case .rejectProposal(let rejection, let entries):
            let what = entries.map { $0.type == .normal ? $0.data.lossyText : "the change" }.joined(separator: " ")
            report("\(name) refuses \(what): \(rejection)")
        case .leadership(let now): report("\(name) is \(TranscriptText.leadership(now))")
        case .alarm(let alarm): report("\(name) ALARM: \(alarm)")
        }
    }

    private func apply(_ node: Node, _ from: LogIndex, _ through: LogIndex) {
        let entries = node.raft.log.entries(from: from, through: through, limit: .max)
        report("n\(node.id) applies " + entries.map(TranscriptText.entryText).joined(separator: ", "))
        for entry in entries {
            guard let change = Raft.Change(entry) else { continue }
            stepNode(node, .appliedChange(change.asV2, at: entry.index))
            report("n\(node.id) has \(node.raft.configuration)")
        }
        stepNode(node, .applied(through: through))
    }

    private func restore(_ node: Node, _ snapshot: Snapshot) {
        report("n\(node.id) restores the snapshot at \(snapshot.metadata.index)")
        node.disk.applied = snapshot.metadata.index
        stepNode(node, .applied(through: snapshot.metadata.index))
    }

    /// Lets a stalled state machine finish its oldest job.
    private func workOffBacklog(_ node: Node) {
        guard !node.backlog.isEmpty else { return }
        switch node.backlog.removeFirst() {
        case .apply(let from, let through): apply(node, from, through)
        case .restore(let snapshot): restore(node, snapshot)
        default: break
        }
    }

    private func report(_ line: String) { transcript.append(line) }
    /// Like `report`, but omitted when only the outcome is printed.
    private func detail(_ line: String) { if !isBrief { transcript.append(line) } }

    // MARK: - Disks

    /// Makes the first `count` pending writes durable, or all of them, and sends the messages that waited for them.
    private func sync(_ node: Node, count: Int? = nil) {
        guard node.isAlive, !node.writes.isEmpty || !node.messagesAfterAppend.isEmpty else { return }
        let writes = Array(node.writes.prefix(count ?? node.writes.count))
        node.writes.removeFirst(writes.count)
        for write in writes { ScenarioRunner.store(write, in: &node.disk) }
        node.durableTicket = max(node.durableTicket, writes.last?.ticket ?? .zero)
        detail("n\(node.id) has #\(node.durableTicket.rawValue) on disk")
        let released = node.messagesAfterAppend.filter { $0.ticket <= node.durableTicket }
        node.messagesAfterAppend.removeAll { $0.ticket <= node.durableTicket }
        inFlight += released.map(\.message)
        stepNode(node, .durable(node.durableTicket))
    }

    private static func store(_ write: Raft.Write, in disk: inout Raft.PersistentState) {
        if let snapshot = write.snapshot {
            disk.snapshot = snapshot.metadata
            disk.entries = []
            disk.confState = snapshot.metadata.confState
        }
        if let first = write.entries.first { disk.entries.removeAll { $0.index >= first.index } }
        disk.entries += write.entries
        if let hard = write.hardState { disk.hardState = hard }
    }

    private func crash(_ node: Node) {
        let lost = node.writes.filter(\.mustSync).map { "#\($0.ticket.rawValue)" }.joined(separator: " ")
        report("n\(node.id) is down" + (lost.isEmpty ? "" : "; lost with it: \(lost)"))
        node.isAlive = false
        node.writes = []
        node.backlog = []
        node.messagesAfterAppend = []
        inFlight.removeAll { $0.to == node.id }
    }

    private func tear(_ node: Node, keeping count: Int) {
        let entries = Array(node.writes.flatMap(\.entries).prefix(count))
        if let first = entries.first { node.disk.entries.removeAll { $0.index >= first.index } }
        node.disk.entries += entries
        report("n\(node.id) only writes " + entries.map(TranscriptText.entryText).joined(separator: ", "))
        crash(node)
    }

    private func start(_ node: Node) {
        // The state machine is only in memory, so all entries after the snapshot are applied again.
        node.disk.applied = node.disk.snapshot.index
        node.disk.confState = node.disk.snapshot.confState
        node.raft = Raft(id: node.id, options: node.options, restoring: node.disk)
        node.isAlive = true
        node.durableTicket = .zero
        checker.forget(node.id)
        show(node)
    }

    // MARK: - The network

    private func isCut(_ message: Message) -> Bool {
        guard !groups.isEmpty else { return false }
        return !groups.contains { $0.contains(message.from) && $0.contains(message.to) }
    }

    /// Turns the arguments `[n1->n2] [kind]` into a filter for messages.
    private func matcher(_ words: [String]) throws -> (Message) -> Bool {
        var pair: (MemberID, MemberID)?
        var kind: String?
        for word in words {
            if let arrow = word.range(of: "->") {
                pair = (try id(String(word[..<arrow.lowerBound])), try id(String(word[arrow.upperBound...])))
            } else {
                kind = word
            }
        }
        return { message in
            if let pair, pair != (message.from, message.to) { return false }
            return kind == nil || TranscriptText.kind(message.type) == kind
        }
    }

    private func removeMatching(_ words: [String], from messages: inout [Message]) throws -> [Message] {
        let isMatch = try matcher(words)
        defer { messages.removeAll(where: isMatch) }
        return messages.filter(isMatch)
    }

    private func delay(_ messages: [Message]) {
        for message in messages { report("stuck: \(TranscriptText.message(message))") }
        delayed += messages
    }

    private func deliver(_ messages: [Message], isLost: Bool) {
        for message in messages {
            if isLost || isCut(message) {
                report("lost: \(TranscriptText.message(message))")
            } else {
                arrive(message)
            }
        }
    }

    /// Builds a message from its fields. `entries=(3:2)` is an entry with index 3 and term 2, and `entries=(3:2:4)` is
    /// one that adds n4.
    private func forge(_ words: [String], _ step: ScriptStep) throws -> Message {
        func number(_ key: String) -> UInt64 { step.value(key).flatMap { UInt64($0) } ?? 0 }
        // Find the message type by its name. All raw values in use are below 32.
        let types = (Int32(0)..<32).map { MessageType(rawValue: $0) }
        guard words.count == 3, let type = types.first(where: { TranscriptText.kind($0) == words[2] }) else {
            throw Difference(description: "line \(step.line): forge needs a sender, a receiver and a kind of message")
        }
        var message = try Message(type: type, to: id(words[1]), from: id(words[0]))
        message.term = Term(rawValue: number("term"))
        message.commit = LogIndex(rawValue: number("commit"))
        message.reject = step.value("reject") == "yes"
        message.rejectHint = LogIndex(rawValue: number("hint"))
        for text in step.list("entries") ?? [] {
            let parts = text.split(separator: ":").compactMap { UInt64($0) }
            var entry = Entry()
            if parts.count > 2 {
                entry = Raft.Change.single(ConfChange(type: .addNode, nodeID: MemberID(rawValue: parts[2]))).entry
            }
            entry.index = LogIndex(rawValue: parts[0])
            entry.term = Term(rawValue: parts[1])
            message.entries.append(entry)
        }

        let index = LogIndex(rawValue: number("index"))
        let logTerm = Term(rawValue: number("log-term"))
        if type == .snap {
            var members = ConfState()
            members.voters = try (step.list("voters") ?? []).map(id)
            members.learners = try (step.list("learners") ?? []).map(id)
            message.snapshot = Snapshot(metadata: SnapshotMetadata(confState: members, index: index, term: logTerm))
        } else {
            message.index = index
            message.logTerm = logTerm
        }
        return message
    }

    private func arrive(_ message: Message) {
        guard let node = nodes.first(where: { $0.id == message.to }), node.isAlive else { return }
        stepNode(node, .received(message))
    }

    /// Syncs and delivers until nothing happens. Reports a script that does not end.
    private func runUntilIdle() {
        isBrief = true
        defer { isBrief = false }
        for _ in 0..<10_000 {
            let messages = inFlight
            inFlight = []
            for message in messages where !isCut(message) { arrive(message) }
            for node in nodes where !node.isSlow { sync(node) }
            if inFlight.isEmpty { return }
        }
        report("the members do not become idle")
    }

    // MARK: - Showing the state

    private func show(_ node: Node) {
        guard node.isAlive else { return report("n\(node.id) is down") }
        let raft = node.raft
        let log = raft.log
        report(
            "n\(node.id): \(TranscriptText.leadership(raft.leadership)), "
                + "log \(log.first)...\(log.last.index), committed \(log.committed), applied \(log.applied), "
                + "durable \(log.durable), \(raft.configuration)")
    }

    private func showLog(_ node: Node) {
        let entries = node.raft.log.entries.map { "\($0.index)(\($0.term))" }
        report("n\(node.id): " + (entries.isEmpty ? "empty" : entries.joined(separator: " ")))
    }

    private func showProgress(_ node: Node) {
        let raft = node.raft
        for progress in raft.tracker.progress where progress.member != node.id {
            var line = "n\(progress.member): \(progress.mode), match \(progress.match), next \(progress.next)"
            if progress.inflights.count > 0 { line += ", \(progress.inflights.count) in flight" }
            if progress.isPaused { line += ", paused" }
            if let index = progress.catchUpIndex { line += ", catching up from \(index)" }
            if raft.configuration.learners.contains(progress.member) { line += ", learner" }
            report(line)
        }
    }
}

/// Formats roles, messages, entries and writes for a script's output.
enum TranscriptText {
    static func leadership(_ now: Raft.Leadership) -> String {
        switch now.role {
        case .follower:
            "follower " + (now.leader == .none ? "without a leader" : "of n\(now.leader)") + " in term \(now.term)"
        case .preCandidate: "pre-candidate in term \(now.term)"
        case .candidate: "candidate in term \(now.term)"
        case .leader: "LEADER in term \(now.term)"
        }
    }

    static func kind(_ type: MessageType) -> String {
        switch type {
        case .app: "append"
        case .appResp: "append-response"
        case .vote: "vote"
        case .voteResp: "vote-response"
        case .preVote: "pre-vote"
        case .preVoteResp: "pre-vote-response"
        case .heartbeat: "heartbeat"
        case .heartbeatResp: "heartbeat-response"
        case .snap: "snapshot"
        case .prop: "proposal"
        case .timeoutNow: "timeout-now"
        case .transferLeader: "transfer-request"
        case .readIndex: "read"
        case .readIndexResp: "read-response"
        default: "message \(type.rawValue)"
        }
    }

    static func message(_ message: Message) -> String {
        var text = "n\(message.from) -> n\(message.to)  \(kind(message.type))"
        if message.term > .zero { text += ", term \(message.term)" }
        switch message.type {
        case .app:
            text += ", after \(message.index)(\(message.logTerm)): \(list(message.entries)); commit \(message.commit)"
        case .appResp where message.reject:
            text += ": rejected, not after \(message.index); try after \(message.rejectHint)(\(message.logTerm))"
        case .appResp: text += ": acknowledged up to \(message.index)"
        case .vote, .preVote:
            text += ", my log ends at \(message.index)(\(message.logTerm))"
            if message.context == Raft.campaignTransfer { text += ", started by the leader" }
        case .voteResp, .preVoteResp:
            text += message.reject ? ": no" : ": yes"
            if message.commit > .zero { text += "; \(message.commit)(\(message.logTerm)) is committed" }
        case .heartbeat:
            text += ", commit \(message.commit)" + (message.context.isEmpty ? "" : ", do I still lead?")
        case .heartbeatResp: text += message.context.isEmpty ? "" : ", confirms the leader"
        case .snap: text += " of the state at \(message.snapshot?.metadata.index ?? .zero)"
        case .prop: text += " \(list(message.entries))"
        case .readIndex: text += " \(message.entries.first?.data.lossyText ?? "")"
        case .readIndexResp: text += " \(message.entries.first?.data.lossyText ?? "") as of \(message.index)"
        default: break
        }
        return text
    }

    private static func list(_ entries: [Entry]) -> String {
        entries.isEmpty
            ? "nothing"
            : entries.map { entry in entry.index > .zero ? entryText(entry) : body(entry) }
                .joined(separator: ", ")
    }

    private static func body(_ entry: Entry) -> String {
        if let change = Raft.Change(entry) {
            if change.asV2.changes.isEmpty { return "leave-joint" }
            let verbs: [ConfChangeType: String] = [.addNode: "add", .addLearnerNode: "learner", .removeNode: "remove"]
            return change.asV2.changes.map { "\(verbs[$0.type] ?? "update")-n\($0.nodeID)" }.joined(separator: "+")
        }
        return entry.data.isEmpty ? "nothing" : entry.data.lossyText.trimmingCharacters(in: .whitespaces)
    }

    /// For example, `5(2) x=1` is the entry with index 5, term 2 and the data `x=1`.
    static func entryText(_ entry: Entry) -> String {
        let what = body(entry)
        return "\(entry.index)(\(entry.term))" + (what == "nothing" ? "" : " \(what)")
    }

    static func write(_ write: Raft.Write) -> String {
        var parts: [String] = []
        if let hard = write.hardState {
            parts.append("term \(hard.term), vote \(hard.vote == .none ? "-" : "n\(hard.vote)"), commit \(hard.commit)")
        }
        if let snapshot = write.snapshot { parts.append("snapshot at \(snapshot.metadata.index)") }
        if !write.entries.isEmpty { parts.append("entries \(write.entries.map(entryText).joined(separator: ", "))") }
        return (write.mustSync ? "#\(write.ticket.rawValue): " : "without waiting: ") + parts.joined(separator: "; ")
    }
}
