// ConformanceInteraction.swift: runs the public scripts in which several members communicate.
//
// The members of etcd's Raft library collect their output in a "Ready" object, which the caller processes later. Our
// members return effects after each step, and the class here collects them until the script has the command
// "process-ready":
//
//     effects of several steps    Ready
//     persist, persist, ...  ->   HardState, Entries, Snapshot     (merged: later entries replace earlier ones)
//     send, send, ...        ->   Messages
//     sendDeferred, ...      ->   Messages after those of `send`; with asynchronous writes, the "Responses" of the
//                                 append thread
//     apply                  ->   CommittedEntries
//
// ONE KNOWN DIFFERENCE. Our candidates send vote requests only after their own vote is durable; Durability.swift
// explains why. The library sends them immediately. The class here does that too, so that the rest of the output can be
// compared.
//
// READ NEXT  ConformanceArithmetic.swift

import Bytes
import Identifiers
import Raft
import RaftMessages
import Trace

/// A cluster that executes the commands of the scripts.
final class ScriptedCluster {
    /// A message between members, or a completion report from a member's own append or apply thread.
    private enum InFlightItem {
        case message(Message)
        case durable(MemberID, Raft.Ticket)
        case applied(MemberID, from: LogIndex, through: LogIndex)

        var target: MemberID {
            switch self {
            case .message(let message): message.to
            case .durable(let member, _): member
            case .applied(let member, _, _): member
            }
        }
    }

    /// The effects of a member since its last Ready.
    private struct PendingEffects {
        var hardState: HardState?
        var entries: [Entry] = []
        var snapshot: Snapshot?
        var mustSync = false
        var ticket: Raft.Ticket?
        var messages: [Message] = []
        var messagesAfterAppend: [Message] = []
        var applies: [(from: LogIndex, through: LogIndex)] = []

        /// Folds a write into the pending one. A snapshot replaces all entries, and new entries replace the suffix they
        /// overlap.
        mutating func merge(_ write: Raft.Write) {
            ticket = write.ticket
            hardState = write.hardState ?? hardState
            if let snapshot = write.snapshot {
                self.snapshot = snapshot
                entries = []
            }
            if let first = write.entries.first { entries.removeAll { $0.index >= first.index } }
            entries += write.entries
            mustSync = mustSync || (write.mustSync && write.snapshot == nil) || !write.entries.isEmpty
        }

        var isEmpty: Bool {
            ticket == nil && messages.isEmpty && messagesAfterAppend.isEmpty && applies.isEmpty
        }
    }

    /// A write queued for the append thread, and the transcript lines that describe it.
    private struct AppendWork {
        var header: [String]
        var pending: PendingEffects
    }

    private final class Node {
        var raft: Raft
        var pending = PendingEffects()
        /// Whether the script drives this node's storage through separate append and apply threads.
        var isAsync: Bool
        /// The stored entries, which start right after `diskBase`.
        var disk: [Entry] = []
        var diskBase: LogIndex
        /// The state as of the last Ready. A Ready only reports what has changed since.
        var reportedLeadership: Raft.Leadership
        var reportedHardState = HardState()
        var appendWork: [AppendWork] = []
        var applyWork: [(from: LogIndex, through: LogIndex)] = []

        init(_ raft: Raft, isAsync: Bool) {
            self.raft = raft
            self.isAsync = isAsync
            diskBase = raft.log.base.index
            reportedLeadership = raft.leadership
        }

        var softStateChanged: Bool { reportedLeadership.role != raft.role || reportedLeadership.leader != raft.leader }
        var hardStateChanged: Bool { pending.hardState.map { $0 != reportedHardState } ?? false }
        var isReady: Bool {
            softStateChanged || hardStateChanged || !pending.entries.isEmpty || pending.snapshot != nil
                || !pending.messages.isEmpty || !pending.messagesAfterAppend.isEmpty || !pending.applies.isEmpty
        }
    }

    private var nodes: [Node] = []
    private var inFlight: [InFlightItem] = []
    private var transcript: [String] = []
    private var isSilent = false
    private var checker = Raft.ClusterChecker()

    // MARK: - Commands

    /// Executes a command. Returns its output in the short form of OutputNormalizer.swift.
    func run(_ step: ScriptStep) throws -> [String] {
        transcript = []
        // A log-level argument applies to this command only, unlike the log-level command.
        let wasSilent = isSilent
        if let level = step.value("log-level") { isSilent = level == "none" }
        try execute(step)
        let silent = isSilent
        if step.value("log-level") != nil { isSilent = wasSilent }
        return silent ? [] : OutputNormalizer.normalize(transcript)
    }

    private func execute(_ step: ScriptStep) throws {
        let numbers = step.numbers
        switch step.command {
        case "log-level": isSilent = step.arguments == ["none"]
        case "add-nodes": addNodes(step)
        case "campaign": self.step(node(numbers[0]), .campaign)
        case "propose": propose(step)
        case "propose-conf-change": try proposeChange(step)
        case "tick-heartbeat": self.step(node(numbers[0]), .tick)
        case "tick-election": for _ in 0..<3 { self.step(node(numbers[0]), .tick) }
        case "set-randomized-election-timeout":
            node(numbers[0]).raft.electionTimeout = Int(step.value("timeout") ?? "") ?? 0
        case "forget-leader": self.step(node(numbers[0]), .forgetLeader)
        case "report-unreachable": self.step(node(numbers[0]), .unreachable(MemberID(rawValue: numbers[1])))
        case "transfer-leadership":
            let target = MemberID(rawValue: UInt64(step.value("to") ?? "") ?? 0)
            self.step(node(UInt64(step.value("from") ?? "") ?? 0), .transferLeadership(to: target))
        case "compact":
            self.step(node(numbers[0]), .compact(through: LogIndex(rawValue: numbers[1])))
            compactDisk(node(numbers[0]), through: LogIndex(rawValue: numbers[1]))
            showLog(node(numbers[0]))
        case "raft-log": showLog(node(numbers[0]))
        case "raft-state": showStates()
        case "status": showStatus(node(numbers[0]))
        case "send-snapshot": sendSnapshot(from: node(numbers[0]), to: MemberID(rawValue: numbers[1]))
        case "process-ready": forEachNode(numbers, "handling Ready") { processReady($0) }
        case "process-append-thread": forEachNode(numbers, "processing append thread") { processAppendThread($0) }
        case "process-apply-thread": forEachNode(numbers, "processing apply thread") { processApplyThread($0) }
        case "deliver-msgs": deliver(step)
        case "stabilize": stabilize(numbers.isEmpty ? nodes : numbers.map { node($0) })
        default: throw Difference(description: "unknown command \(step.command)")
        }
    }

    private func node(_ number: UInt64) -> Node { nodes[Int(number) - 1] }

    /// Runs `body` for each numbered node, with a heading for each if there are several.
    private func forEachNode(_ numbers: [UInt64], _ heading: String, _ body: (Node) -> Void) {
        for number in numbers {
            if numbers.count > 1 { transcript.append("> \(number) \(heading)") }
            body(node(number))
        }
    }

    private func addNodes(_ step: ScriptStep) {
        func members(_ key: String) -> [MemberID] {
            (step.list(key) ?? []).compactMap { UInt64($0) }.map { MemberID(rawValue: $0) }
        }
        var options = Raft.Options()
        options.electionTicks = 3
        // This is a difference from etcd (Tutorials/reference/differences.md).
        options.preventsElectionDeadlocks = false
        options.preVote = step.value("prevote") == "true"
        options.checkQuorum = step.value("checkquorum") == "true"
        if step.value("read-only") == "lease-based" { options.readMode = .leaseBased }
        options.maxMessageBytes = Int.max
        options.maxInflightMessages = step.value("inflight").flatMap { Int($0) } ?? Int.max
        options.maxApplyingBytes = step.value("max-committed-size-per-ready").flatMap { Int($0) } ?? Int.max
        options.validatesChanges = step.value("disable-conf-change-validation") != "true"
        options.stepsDownOnRemoval = step.value("step-down-on-removal") == "true"
        for _ in 0..<(step.numbers.first ?? 1) {
            // Every node starts from a snapshot at the script's index.
            let id = MemberID(rawValue: UInt64(nodes.count + 1))
            var stored = Raft.PersistentState()
            stored.confState.voters = members("voters")
            stored.confState.learners = members("learners")
            let index = step.value("index").flatMap { UInt64($0) } ?? 0
            stored.snapshot.index = LogIndex(rawValue: index)
            stored.snapshot.term = index > 0 ? 1 : 0
            stored.hardState.commit = stored.snapshot.index
            stored.applied = stored.snapshot.index
            let raft = Raft(id: id, options: options, restoring: stored)
            let node = Node(raft, isAsync: step.value("async-storage-writes") == "true")
            node.reportedHardState = stored.hardState

            // Our trace events take the place of the library's log messages.
            let subscriber = TraceSubscriber { [unowned self] record in
                if let line = OutputNormalizer.event(record.event, at: id) { transcript.append(line) }
            }
            let origin = TraceOrigin(member: id, epoch: BootEpoch(rawValue: 1))
            node.raft.trace = Tracer(to: TraceRecorder(origin, sink: subscriber))
            nodes.append(node)

            // Print what the library logs when it creates a node.
            let log = raft.log
            let peers = raft.configuration.voters.all.map(\.description).joined(separator: ",")
            transcript.append("config \(id) \(raft.configuration)")
            transcript.append("state \(id) follower \(raft.term)")
            transcript.append(
                "new \(id) [\(peers)] \(raft.term) \(log.committed) \(log.applied) \(log.last.index) \(log.last.term)")
        }
    }

    private func propose(_ step: ScriptStep) {
        let data = ByteSlice(utf8: step.arguments.count > 1 ? step.arguments[1] : "")
        self.step(node(step.numbers[0]), .propose([Entry(data: data)]))
    }

    private func proposeChange(_ step: ScriptStep) throws {
        let changes = try ChangeConformance.changes(step.input.flatMap { $0.split(separator: " ").map(String.init) })
        let proposal: Raft.Change
        if step.value("v1") == "true" {
            proposal = .single(ConfChange(type: changes[0].type, nodeID: changes[0].nodeID))
        } else {
            let transitions: [String: ConfChangeTransition] = [
                "auto": .auto, "implicit": .jointImplicit, "explicit": .jointExplicit,
            ]
            let transition = transitions[step.value("transition") ?? "auto"] ?? .auto
            proposal = .several(ConfChangeV2(transition: transition, changes: changes))
        }
        self.step(node(step.numbers[0]), .proposeChange(proposal))
    }

    // MARK: - Steps

    /// Feeds a node one input and collects the effects for its next Ready.
    private func step(_ node: Node, _ input: Raft.Input) {
        var output = Raft.Output()
        let before = node.raft
        node.raft.step(input, into: &output)
        checkInvariants(node, since: before, output)
        for effect in output.effects {
            switch effect {
            case .persist(let write): node.pending.merge(write)
            case .send(let message, _), .sendSnapshot(let message, _): node.pending.messages.append(message)
            case .sendDeferred(let message, after: _, _):
                // The library sends vote requests right away (see the file header).
                if message.type == .vote {
                    node.pending.messages.append(message)
                } else {
                    node.pending.messagesAfterAppend.append(message)
                }
            case .apply(let from, let through): node.pending.applies.append((from, through))
            case .restore(let snapshot): self.step(node, .applied(through: snapshot.metadata.index))
            case .rejectProposal(let rejection, _):
                switch rejection {
                case .changePending, .mustLeaveJointFirst, .notJoint, .unreadableChange: break
                default: transcript.append("raft proposal dropped")
                }
            case .alarm(let alarm): transcript.append("alarm: \(alarm)")
            case .readIndexReady, .rejectRead, .leadership: break
            }
        }
    }

    /// Checks Raft's rules after each step.
    private func checkInvariants(_ node: Node, since before: Raft, _ output: Raft.Output) {
        do {
            try node.raft.check()
            try node.raft.check(output)
            try Raft.check(from: before, to: node.raft)
            try checker.observe(node.raft)
        } catch {
            transcript.append("broken \(error)")
        }
    }

    // MARK: - Ready

    /// Prints a node's Ready and carries it out: writes to disk, applies entries and sends messages.
    private func processReady(_ node: Node) {
        guard node.isReady else {
            node.pending = PendingEffects()
            transcript.append("<empty Ready>")
            return
        }
        if node.isAsync { return processAsync(node) }
        let pending = node.pending
        node.pending = PendingEffects()
        let heading = describeStates(node, pending)

        // We only know the full list of committed entries after doing the work, but the events that it logs belong
        // after that list. So set the transcript aside and capture them separately.
        let earlierLines = transcript
        transcript = []
        writeDisk(node, pending)
        let committed = node.raft.log.committed
        var applies = pending.applies
        for apply in pending.applies { execute(node, apply) }
        if let ticket = pending.ticket { step(node, .durable(ticket)) }
        // A follower can apply entries together with the Ready in which they are written.
        while let apply = node.pending.applies.first, apply.through <= committed, !pending.entries.isEmpty {
            node.pending.applies.removeFirst()
            applies.append(apply)
            execute(node, apply)
        }

        // Reassemble the output in the library's order: state, committed entries, messages, events.
        let eventLines = transcript
        transcript = earlierLines + heading
        describe(node, applies)
        let messages = pending.messages + pending.messagesAfterAppend
        if !messages.isEmpty { transcript.append("Messages:") }
        for message in messages { transcript += OutputNormalizer.message(message) }
        transcript += eventLines
        inFlight += messages.map { .message($0) }
    }

    /// Returns the opening lines of a Ready, and marks the state in them as reported.
    private func describeStates(_ node: Node, _ pending: PendingEffects) -> [String] {
        var lines = ["Ready MustSync=\(pending.mustSync):"]
        if node.softStateChanged {
            lines.append("Lead:\(node.raft.leader) State:\(OutputNormalizer.role(node.raft.role))")
            node.reportedLeadership = node.raft.leadership
        }
        if let hard = pending.hardState, hard != node.reportedHardState {
            lines.append(OutputNormalizer.hardState(hard))
            node.reportedHardState = hard
        }
        if !pending.entries.isEmpty { lines.append("Entries:") }
        lines += pending.entries.map(OutputNormalizer.entry)
        if let snapshot = pending.snapshot { lines.append("Snapshot " + OutputNormalizer.snapshot(snapshot)) }
        return lines
    }

    private func describe(_ node: Node, _ applies: [(from: LogIndex, through: LogIndex)]) {
        guard !applies.isEmpty else { return }
        transcript.append("CommittedEntries:")
        for apply in applies {
            transcript += node.raft.log.entries(from: apply.from, through: apply.through, limit: .max).map(
                OutputNormalizer.entry)
        }
    }

    private func writeDisk(_ node: Node, _ pending: PendingEffects) {
        if let snapshot = pending.snapshot {
            node.disk = []
            node.diskBase = snapshot.metadata.index
        }
        if let first = pending.entries.first { node.disk.removeAll { $0.index >= first.index } }
        node.disk += pending.entries
    }

    private func compactDisk(_ node: Node, through index: LogIndex) {
        node.disk.removeAll { $0.index <= index }
        node.diskBase = index
    }

    /// Applies a range of entries. Only membership changes have any effect.
    private func execute(_ node: Node, _ apply: (from: LogIndex, through: LogIndex)) {
        for entry in node.raft.log.entries(from: apply.from, through: apply.through, limit: .max) {
            if let change = Raft.Change(entry) { step(node, .appliedChange(change.asV2, at: entry.index)) }
        }
        step(node, .applied(through: apply.through))
    }

    // MARK: - Asynchronous writes

    /// Like `processReady`, but queues the writes and committed entries for the node's storage threads.
    private func processAsync(_ node: Node) {
        let pending = node.pending
        node.pending = PendingEffects()
        let hardStateChanged = pending.hardState.map { $0 != node.reportedHardState } ?? false
        transcript += describeStates(node, pending)
        describe(node, pending.applies)
        var lines: [String] = []
        for message in pending.messages { lines += OutputNormalizer.message(message) }
        inFlight += pending.messages.map { .message($0) }
        if pending.ticket != nil || !pending.messagesAfterAppend.isEmpty {
            let header = appendHeader(node, pending, hardStateChanged)
            node.appendWork.append(AppendWork(header: header, pending: pending))
            lines += header
            for message in pending.messagesAfterAppend { lines += OutputNormalizer.message(message) }
        }
        for apply in pending.applies {
            node.applyWork.append(apply)
            lines += applyHeader(node, apply)
        }
        if !lines.isEmpty { transcript.append("Messages:") }
        transcript += lines
    }

    private func appendHeader(_ node: Node, _ pending: PendingEffects, _ hardStateChanged: Bool) -> [String] {
        var line = "\(node.raft.id)->AppendThread MsgStorageAppend Term:"
        if hardStateChanged, let hard = pending.hardState {
            line += "\(hard.term) Log:0/0"
            if hard.commit > .zero { line += " Commit:\(hard.commit)" }
            if hard.vote != .none { line += " Vote:\(hard.vote)" }
        } else {
            line += "0 Log:0/0"
        }
        return OutputNormalizer.withEntries(line, pending.entries)
    }

    private func applyHeader(_ node: Node, _ apply: (from: LogIndex, through: LogIndex)) -> [String] {
        let entries = node.raft.log.entries(from: apply.from, through: apply.through, limit: .max)
        return OutputNormalizer.withEntries("\(node.raft.id)->ApplyThread MsgStorageApply Term:0 Log:0/0", entries)
    }

    private func processAppendThread(_ node: Node) {
        guard !node.appendWork.isEmpty else { return transcript.append("no append work to perform") }
        let work = node.appendWork.removeFirst()
        transcript.append("Processing:")
        transcript += work.header
        transcript.append("Responses:")
        for message in work.pending.messagesAfterAppend { transcript += OutputNormalizer.message(message) }
        writeDisk(node, work.pending)
        // The member's own durability report is delivered like a message.
        if let ticket = work.pending.ticket { inFlight.append(.durable(node.raft.id, ticket)) }
        inFlight += work.pending.messagesAfterAppend.map { .message($0) }
    }

    private func processApplyThread(_ node: Node) {
        guard !node.applyWork.isEmpty else { return transcript.append("no apply work to perform") }
        let apply = node.applyWork.removeFirst()
        transcript.append("Processing:")
        transcript += applyHeader(node, apply)
        for entry in node.raft.log.entries(from: apply.from, through: apply.through, limit: .max) {
            if let change = Raft.Change(entry) { step(node, .appliedChange(change.asV2, at: entry.index)) }
        }
        inFlight.append(.applied(node.raft.id, from: apply.from, through: apply.through))
    }

    // MARK: - The network

    private func deliver(_ step: ScriptStep) {
        var onlyType: MessageType?
        if step.value("type") == "MsgApp" { onlyType = .app }
        for number in step.numbers { deliver(to: MemberID(rawValue: number), isDropped: false, only: onlyType) }
        for text in step.list("drop") ?? [] {
            deliver(to: MemberID(rawValue: UInt64(text) ?? 0), isDropped: true, only: onlyType)
        }
    }

    private func deliver(to member: MemberID, isDropped: Bool, only type: MessageType? = nil) {
        func isSelected(_ item: InFlightItem) -> Bool {
            guard item.target == member else { return false }
            guard let type else { return true }
            if case .message(let message) = item { return message.type == type }
            return false
        }
        let selected = inFlight.filter(isSelected)
        inFlight.removeAll(where: isSelected)
        for item in selected {
            switch item {
            case .message(let message):
                var lines = OutputNormalizer.message(message)
                if isDropped { lines[0] = "dropped: " + lines[0] }
                transcript += lines
                if !isDropped { step(node(member.rawValue), .received(message)) }
            case .durable(_, let ticket): if !isDropped { step(node(member.rawValue), .durable(ticket)) }
            case .applied(_, _, let through):
                if !isDropped { step(node(member.rawValue), .applied(through: through)) }
            }
        }
    }

    /// Processes Readys, messages and storage work, in that order, until these nodes have nothing left to do.
    private func stabilize(_ nodes: [Node]) {
        var isDone = false
        while !isDone {
            isDone = true
            for node in nodes where node.isReady {
                isDone = false
                transcript.append("> \(node.raft.id) handling Ready")
                processReady(node)
            }
            for node in nodes where inFlight.contains(where: { $0.target == node.raft.id }) {
                isDone = false
                transcript.append("> \(node.raft.id) receiving messages")
                deliver(to: node.raft.id, isDropped: false)
            }
            for node in nodes where !node.appendWork.isEmpty {
                isDone = false
                transcript.append("> \(node.raft.id) processing append thread")
                while !node.appendWork.isEmpty { processAppendThread(node) }
            }
            for node in nodes where !node.applyWork.isEmpty {
                isDone = false
                transcript.append("> \(node.raft.id) processing apply thread")
                while !node.applyWork.isEmpty { processApplyThread(node) }
            }
        }
    }

    private func sendSnapshot(from node: Node, to member: MemberID) {
        var message = Message()
        message.type = .snap
        message.from = node.raft.id
        message.to = member
        message.term = node.raft.term
        var snapshot = Snapshot()
        snapshot.metadata.index = node.raft.log.applied
        snapshot.metadata.term = node.raft.log.term(at: node.raft.log.applied) ?? .zero
        snapshot.metadata.confState = node.raft.configuration.confState
        message.snapshot = snapshot
        transcript += OutputNormalizer.message(message)
        inFlight.append(.message(message))
    }

    // MARK: - Showing the state

    private func showLog(_ node: Node) {
        if node.disk.isEmpty {
            transcript.append("log is empty: first index=\(node.diskBase.next), last index=\(node.diskBase)")
        }
        transcript += node.disk.map(OutputNormalizer.entry)
    }

    private func showStates() {
        for node in nodes {
            let raft = node.raft
            let kind = raft.configuration.voters.contains(raft.id) ? "Voter" : "Non-Voter"
            transcript.append(
                "\(raft.id): \(OutputNormalizer.role(raft.role)) (\(kind)) Term:\(raft.term) Lead:\(raft.leader)")
        }
    }

    private func showStatus(_ node: Node) {
        transcript += OutputNormalizer.progress(node.raft.tracker)
    }
}
