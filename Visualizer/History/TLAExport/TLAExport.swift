// TLAExport.swift: exporting a history so it can be checked against the TLA+ specification of etcd's Raft.
//
// etcd's Raft repository includes a public specification of the algorithm in TLA+, a language for describing which
// state transitions a system may make. That gives us an independent test of our implementation. The specification's
// checker reads one trace file with every member's transitions, causes before effects, and verifies that each line is
// an allowed step. Our events don't map one-to-one onto those steps, so we track each member's state and translate:
//
//     CausalHistory.order  -->  event  -->  Replica (the member's state)  -->  zero or more lines
//
//     our event                        lines in the trace
//     raft-started   first boot        InitState, BecomeFollower; an initial member of the cluster also gets an
//                                      ApplyConfChange for each membership change that its Raft log starts with
//                    later boot        InitState
//     role-changed                     BecomeFollower, or BecomeLeader, or BecomeCandidate and
//                                      SendRequestVoteResponse to itself
//     entries-appended at a leader     Replicate or ChangeConf for each entry, then SendAppendEntriesResponse to itself
//     write-durable at a leader        ReceiveAppendEntriesResponse from itself, for the entries that are now durable
//     vote-counted for itself          ReceiveRequestVoteResponse from itself
//     commit-advanced at a leader      Commit
//     configuration-changed            ApplyConfChange
//     snapshot-restored                ApplyConfChange, if the snapshot brings a new membership change
//     raft-message-sent, -received     Send..., Receive...
//
// Wherever our members behave differently from the specification, the function that writes the lines explains why the
// translation is valid. See `writeReady` for the most important case. Anything the specification can't express is reported
// in `warnings`.
//
// SHOWN BY   TLAExportTests, which include a small checker of their own.
// READ NEXT  TLAMessages.swift

package import Bytes
import Identifiers
import JSON
import Trace
package import TraceModel

/// Converts a history to a trace that the checker of the public specification can read. For a member that recorded
/// nothing, such as one that runs etcd, or that was killed and lost its last events, the lines follow from the messages
/// of the others (TLAReconstruction.swift).
package struct TLAExport: ~Copyable {
    /// Things that happened but that the specification doesn't model, in order and without duplicates. Its checker
    /// stops when it reaches one. The cases are:
    ///
    ///   - what a member did without recording it, if the messages of the others do not explain it
    ///   - joint configurations
    ///   - messages that arrive twice
    ///   - a term that a member learns from a message that has no line, such as a rejected pre-vote
    ///   - a commit index that a member learns from a vote
    package private(set) var warnings: [String] = []
    package private(set) var lineCount = 0

    let history: CausalHistory
    private var json = JSONWriter()
    var nodes: [MemberID: Node] = [:]
    /// In-flight messages, which have no Receive line yet, keyed by receiver and then by send event. If the send wasn't
    /// recorded, the receive event is the key instead.
    var inFlight: [MemberID: [Int: InFlightMessage]] = [:]
    /// Receive events with no recorded send, by sender. Each list is in reverse order, so the next event is last.
    var unmatchedReceives: [MemberID: [Int]] = [:]
    /// The terms of all committed entries.
    var committed: [LogIndex: Term] = [:]
    /// The configuration after each membership change of the whole history.
    var configurations: [LogIndex: TraceConfiguration] = [:]
    /// All members that a line mentions.
    private var mentioned: Set<MemberID> = []

    /// A message as the specification would send it, which sometimes differs from what our member sent.
    struct InFlightMessage {
        let message: TraceMessage
        /// The number of the line that sends it, counted from 1.
        let line: Int
        /// The entries in it.
        let entries: [TraceEntry]
    }

    /// The send events of rejections that we omit from the trace. Their receive events are skipped too.
    var omittedSends: Set<Int> = []
    /// The events whose messages left their senders.
    private(set) var transmitted: Set<Int> = []

    /// The state of a member in this export.
    struct Node {
        var replica: Replica
        /// The line of the member's last Ready, or 0.
        var readyAt = 0
        /// The line at which the current boot began.
        var bootLine = 0
        /// Whether there are changes or messages that the next Ready has to include.
        var isWaiting = false
        /// The state that a restart would recover, according to the specification.
        var kept = DurableState()
        /// The role in the lines. A pre-candidate keeps the role that it had before.
        var role = TraceRole.follower
        /// The last message that the member received.
        var received = TraceMessage()
        /// Membership changes that were proposed and not appended yet, by index.
        var proposed: [LogIndex: ChangeProposed] = [:]
        /// The leader's acknowledgements to itself that have not arrived yet. Each element is the index it
        /// acknowledges.
        var ownAcknowledgements: [LogIndex] = []
        /// The leader's own match index. It starts at its last entry and advances as those acknowledgements arrive.
        var ownMatch = LogIndex.zero
        /// The members that voted for this candidate.
        var votes: Set<MemberID> = []
        /// What the member replies according to the specification, while its own events are missing.
        var replies: [TraceMessage] = []
        /// Membership changes up to this index were written when the member was created.
        var initialChanges = LogIndex.zero
        var epoch = BootEpoch(rawValue: 0)

        struct DurableState: Hashable {
            var term = Term.zero
            var vote = MemberID.none
            var last = LogIndex.zero
        }

        var now: DurableState { DurableState(term: replica.term, vote: replica.vote, last: replica.last) }
        /// The commit index of the last Ready. The specification never forgets it.
        var keptCommit = LogIndex.zero
        var commit: LogIndex { max(replica.commit, keptCommit) }

        /// A line with the current state of the member.
        func line(_ name: TLAName) -> TLALine {
            TLALine(
                name: name, replica: replica, term: replica.term, commit: commit, role: role, applied: replica.applied,
                configuration: replica.newestConfiguration)
        }
    }

    package init(_ history: CausalHistory) {
        self.history = history
        for event in 0..<history.count {
            if let changed = history.payload(ConfigurationChanged.self, at: event), changed.index > .zero {
                configurations[changed.index] = changed.configuration
            } else if let transmission = history.payload(RaftMessageTransmitted.self, at: event) {
                history.event(transmission.sent, inLane: history.lane(of: event)).map { _ = transmitted.insert($0) }
            } else if history.isAny(of: EventKinds(RaftMessageSent.kind), event),
                history.record(at: event).message != nil
            {
                transmitted.insert(event)
            }
        }
        let receipts = (0..<history.count).filter { history.isAny(of: EventKinds(RaftMessageReceived.kind), $0) }
        let isComplete = receipts.allSatisfy { recordedSend(of: $0) != nil || isInferred($0) }
        // If events are missing, causes alone do not show in which order the others happened.
        let order = isComplete ? history.order.map(Int.init) : history.displayOrder().map(\.event)
        for event in order.reversed() where !isInferred(event) && recordedSend(of: event) == nil {
            guard let received = history.payload(RaftMessageReceived.self, at: event) else { continue }
            unmatchedReceives[received.message.from, default: []].append(event)
        }
        for event in order where !isInferred(event) { process(event) }
        // The specification takes the first state of each member from its lines, so a member that never started needs
        // one too.
        for member in mentioned.subtracting(nodes.keys).sorted() {
            writeLine(.initState, Node(replica: Replica(member)))
        }
    }

    private func isInferred(_ event: Int) -> Bool { history.lanes[history.lane(of: event)].isInferred }

    /// The event that sends the message that `event` receives, if a member recorded it.
    func recordedSend(of event: Int) -> Int? {
        history.partner(of: event).flatMap { isInferred($0) ? nil : $0 }
    }

    /// The trace, one JSON object per line.
    package var text: ByteView { json.buffer.view }

    // MARK: - Lines

    private mutating func write(_ line: TLALine) {
        lineCount += 1
        line.write(to: &json, number: lineCount)
    }

    mutating func warn(_ member: MemberID, _ what: String) {
        let remark = "member \(member) \(what)"
        if !warnings.contains(remark) { warnings.append(remark) }
    }

    /// Reports several membership changes in one entry, or the end of a joint configuration.
    private mutating func remarkJoint(_ member: MemberID, _ index: LogIndex) {
        warn(member, "used a joint configuration at entry \(index); the specification changes one member at a time")
    }

    /// Reports that a member sent something and no longer had it after a restart.
    mutating func warnOfLostState(_ node: Node) {
        warn(
            node.replica.member,
            "started boot \(node.epoch.rawValue) without something that it had already sent; in the specification, "
                + "everything is durable before a message leaves")
    }

    /// Reports that events of a member are missing, and that the messages of the others do not explain what it did.
    mutating func warnOfUnexplainedGap(_ member: MemberID) {
        let reason = "recorded no trace"
        let isKilled = "lost the last events of its trace, as happens when a process is killed"
        warn(
            member, (history.isInferred(member) ? reason : isKilled) + "; the other traces do not explain all it did")
    }

    /// Reports that a member forgot its commit index and used the older one before it learned the later one again.
    mutating func warnOfStaleCommit(_ member: MemberID) {
        warn(member, "forgot its commit index in a restart and used an older one; in the specification it is durable")
    }

    mutating func writeLine(_ name: TLAName, _ node: Node, _ message: TraceMessage? = nil) {
        var line = node.line(name)
        line.message = message
        write(line)
    }

    /// In the specification, one step called Ready makes a member's state durable and releases its messages. (It is
    /// named after the batch of work that etcd's Raft library hands to its caller.) Our members write and send in
    /// parallel, in any order (Raft/Durability.swift), so no event of ours corresponds to Ready. The export inserts one
    /// where the specification needs it:
    ///
    ///     n1    Send a   Send b  [Ready]  next input of n1     before the member's next input, if anything is pending
    ///     n1    Send a  [Ready]                  Send b        or earlier, just before another member receives a
    ///     n2                     Receive a
    ///
    /// This is correct for both effects of Ready.
    ///
    /// First, it releases messages. Nothing else happens to the member between a Send and its next input, so no other
    /// member can tell at which point in between the message was released.
    ///
    /// Second, it makes the state durable. That matters only at a restart, when it decides which state comes back. The
    /// trace shows which state did come back, so the export compares the two. The specification allows a member to
    /// restart with the state of its last Ready. If the member kept everything it had, the export inserts one more
    /// Ready before InitState, and that is allowed too. The specification does not allow a member to send something and
    /// then lose it because it hadn't been fsynced. Our members can do that: only deferred messages, such as votes and
    /// acknowledgements, wait for fsync, and a leader sends its entries without waiting. Such a case is reported in
    /// `warnings`.
    mutating func writeReady(_ node: inout Node) {
        writeLine(.ready, node)
        node.readyAt = lineCount
        node.isWaiting = false
        (node.kept, node.keptCommit) = (node.now, node.commit)
    }

    // MARK: - Events

    private mutating func process(_ event: Int) {
        let record = history.record(at: event)
        // Remove the node from the dictionary while changing it. Otherwise Swift would copy it.
        var node = nodes.removeValue(forKey: record.member) ?? Node(replica: Replica(record.member))
        process(record, event, &node)
        nodes[record.member] = node
    }

    private mutating func process(_ record: TraceRecord, _ event: Int, _ node: inout Node) {
        if isInput(record.event), node.isWaiting { writeReady(&node) }
        switch record.event {
        case .raftStarted(let started): start(started, record, event, &node)
        case .raftMessageReceived(let received): receive(received.message, event, &node)
        case .raftMessageSent(let sent): send(sent.message, event, &node)
        case .roleChanged(let changed): changeRole(changed, &node)
        case .changeProposed(let change): noteProposal(change, &node)
        case .entriesAppended(let appended): append(appended, &node)
        case .configurationChanged(let changed): reconfigure(changed.configuration, at: changed.index, record, &node)
        case .snapshotRestored(let snapshot):
            node.isWaiting = true
            restore(snapshot, record, &node)
        case .commitAdvanced(let advanced):
            node.replica.apply(record.event)
            var index = advanced.commit
            while index > .zero, committed[index] == nil, let term = node.replica.term(at: index) {
                committed[index] = term
                index = index.previous
            }
            node.isWaiting = true
            if node.replica.role == .leader {
                writeLine(.commit, node)
            } else if [.vote, .voteResp, .preVote, .preVoteResp].contains(node.received.type) {
                warn(
                    record.member,
                    "learned from a vote that \(advanced.commit) is committed; in the specification, only a "
                        + "leader's messages report that")
            }
        case .writeDurable(let write):
            node.replica.apply(record.event)
            acknowledgeOwnCopy(through: write.index, &node)
        case .voteCounted(let vote):
            if vote.granted, !vote.pre { node.votes.insert(vote.peer) }
            // The candidate's own vote.
            if vote.peer == record.member, node.replica.role == .candidate {
                writeLine(.receiveRequestVoteResponse, node, messageToSelf(.voteResp, node))
            }
        case .voteDecided, .entriesTruncated:
            node.replica.apply(record.event)
            node.isWaiting = true
        default: node.replica.apply(record.event)
        }
    }

    /// Whether an event is an input to the member. Everything that the member sent before belongs to an earlier Ready.
    private func isInput(_ event: Event) -> Bool {
        switch event {
        case .raftMessageReceived, .writeDurable, .timeoutFired, .entriesApplied, .configurationChanged,
            .quorumLost:
            true
        default: false
        }
    }

    // MARK: Starts and stops

    /// A member may forget a commit index that it had not synced, and learns it again from the leader. The
    /// specification keeps the index, so the export repeats it until the member knows it again.
    private mutating func start(_ started: RaftStarted, _ record: TraceRecord, _ event: Int, _ node: inout Node) {
        let isFirst = node.epoch.rawValue == 0
        node.epoch = record.epoch
        node.proposed = [:]
        node.ownAcknowledgements = []
        if isFirst {
            startFirst(started, record, event, &node)
        } else {
            var after = node
            after.replica.apply(record.event)
            if after.now != node.now && after.now != node.kept || after.replica.commit > node.commit {
                catchUp(with: after, &node)
                after = node
                after.replica.apply(record.event)
            }
            // Insert a Ready: everything survived the restart, so even the changes after the last Ready were durable.
            if node.isWaiting, after.now == node.now { writeReady(&node) }
            if after.now != node.kept || after.replica.commit > node.keptCommit {
                let isNewer = after.now.term > node.now.term || after.now.last > node.now.last
                if isNewer || after.commit > node.commit {
                    warnOfUnexplainedGap(record.member)
                } else {
                    warnOfLostState(node)
                }
            }
            node.replica = after.replica
            node.role = .follower
            writeLine(.initState, node)
            node.bootLine = lineCount
        }
        node.isWaiting = false
        (node.kept, node.keptCommit) = (node.now, node.commit)
    }

    private mutating func startFirst(_ started: RaftStarted, _ record: TraceRecord, _ event: Int, _ node: inout Node) {
        let initialEntries = started.entries.count
        let isInitialMember =
            initialEntries > 0 && started.applied == .zero && started.configuration.voters.isEmpty
            && started.entries.allSatisfy { $0.kind != .normal && $0.term == started.term }
            && started.commit.rawValue == UInt64(initialEntries)
        if !isInitialMember, initialEntries > 0 || started.term > .zero {
            warn(record.member, "has a trace that does not start with its first boot")
        }
        guard isInitialMember else {
            node.replica.apply(record.event)
            writeLine(.initState, node)
            writeLine(.becomeFollower, node)
            return
        }
        let changes = firstConfigurations(after: event, through: started.commit)
        found(started, changes, &node)
        // Initial members without a trace begin in the same way.
        let recorded = Set(history.lanes.filter { !$0.isInferred }.map(\.member))
        for member in changes.last?.1.voters ?? [] where !recorded.contains(member) && nodes[member] == nil {
            var other = Node(replica: Replica(member))
            found(started, changes, &other)
            (other.kept, other.keptCommit) = (other.now, other.commit)
            nodes[member] = other
        }
    }

    /// A member that founds a cluster has the first membership changes in its log and applies them in its first step.
    /// In the specification it starts with them applied. Other members cannot see the difference.
    private mutating func found(
        _ started: RaftStarted, _ changes: [(LogIndex, TraceConfiguration)], _ node: inout Node
    ) {
        // The member starts in term 0 with no entries, and then enters the term of the cluster's first configuration.
        writeLine(.initState, node)
        writeLine(.becomeFollower, node)
        var empty = node.line(.becomeFollower)
        empty.term = started.term
        write(empty)
        node.replica.apply(.raftStarted(started))
        for (index, configuration) in changes {
            var line = node.line(.applyConfChange)
            line.properties = .newMembers(configuration.voters)
            line.applied = .zero
            write(line)
            node.replica.apply(.configurationChanged(ConfigurationChanged(index: index, configuration: configuration)))
            node.initialChanges = index
        }
    }

    /// The membership changes that an initial member applies in its first steps.
    private func firstConfigurations(after event: Int, through last: LogIndex) -> [(LogIndex, TraceConfiguration)] {
        var found: [(LogIndex, TraceConfiguration)] = []
        let lane = history.lanes[history.lane(of: event)]
        for position in (event + 1)..<max(lane.events.upperBound, event + 1) {
            guard let changed = history.payload(ConfigurationChanged.self, at: position) else { continue }
            if changed.index > last { break }
            found.append((changed.index, changed.configuration))
        }
        return found
    }

    // MARK: Roles

    /// Pre-votes have no lines. A pre-candidate keeps the role that it had before, until it becomes a candidate.
    mutating func changeRole(_ changed: RoleChanged, _ node: inout Node) {
        let role = node.role
        let term = node.replica.term
        node.replica.apply(.roleChanged(changed))
        node.isWaiting = true
        node.ownAcknowledgements = []
        if changed.role != .preCandidate { node.role = changed.role }
        switch changed.role {
        // A pre-candidate may become a follower again without having been anything else in the specification.
        case .follower: if role != .follower || changed.term != term { writeLine(.becomeFollower, node) }
        case .preCandidate: break
        case .candidate:
            node.votes = []
            writeLine(.becomeCandidate, node)
            writeLine(.sendRequestVoteResponse, node, messageToSelf(.voteResp, node))
        case .leader:
            node.ownMatch = node.replica.last
            if role != .leader { writeLine(.becomeLeader, node) }
        }
    }

    /// A message that a member sends to itself in the specification, and that Ready releases. It stands for the
    /// member's own vote or a leader's own copy of an entry, which count only once they are durable. The export lets it
    /// arrive when the log writer reports the write as durable. That is later, but any message may be delayed.
    func messageToSelf(_ type: TraceMessageType, _ node: Node, index: LogIndex = .zero) -> TraceMessage {
        var message = TraceMessage()
        message.type = type
        message.from = node.replica.member
        message.to = node.replica.member
        message.term = node.replica.term
        message.index = index
        return message
    }

    // MARK: The leader's log

    private mutating func noteProposal(_ change: ChangeProposed, _ node: inout Node) {
        if change.joint || change.changes.count != 1 { remarkJoint(node.replica.member, change.index) }
        node.proposed[change.index] = change
    }

    mutating func append(_ appended: EntriesAppended, _ node: inout Node) {
        node.isWaiting = true
        guard node.replica.role == .leader else {
            node.replica.apply(.entriesAppended(appended))
            return
        }
        var index = appended.first
        for entry in appended.entries {
            let changes = node.proposed.removeValue(forKey: index)?.changes ?? []
            // The specification has no addresses. An entry that only changes an address is a normal one.
            if entry.kind == .normal || changes.first?.kind == .update {
                writeLine(.replicate, node)
            } else {
                var line = node.line(.changeConf)
                line.properties = .changes(changes)
                write(line)
                mentioned.formUnion(changes.map(\.member))
            }
            index = index.after
        }
        node.replica.apply(.entriesAppended(appended))
        writeLine(.sendAppendEntriesResponse, node, messageToSelf(.appResp, node, index: node.replica.last))
        node.ownAcknowledgements.append(node.replica.last)
    }

    mutating func acknowledgeOwnCopy(through index: LogIndex, _ node: inout Node) {
        guard node.replica.role == .leader else { return }
        while let first = node.ownAcknowledgements.first, first <= index {
            writeLine(.receiveAppendEntriesResponse, node, messageToSelf(.appResp, node, index: first))
            node.ownMatch = node.ownAcknowledgements.removeFirst()
        }
    }

    // MARK: Members

    /// After a restart, our members apply the committed membership changes again, while the specification keeps the
    /// configuration. The export writes no lines for the repetition. Until a member has applied all these changes
    /// again, it neither campaigns nor leads (`hasUnappliedChange` in Raft), so other members cannot see a difference.
    private mutating func reconfigure(
        _ configuration: TraceConfiguration, at index: LogIndex, _ record: TraceRecord, _ node: inout Node
    ) {
        guard index > node.initialChanges, index > node.replica.newestChange else {
            // Already written: an initial member's first changes, or changes that the state machine applies again
            // after a restart.
            if index > node.replica.newestChange || record.epoch.rawValue > 1 { node.replica.apply(record.event) }
            return
        }
        if !configuration.outgoing.isEmpty { remarkJoint(node.replica.member, index) }
        let newest = newestChange(upTo: max(index, node.commit), node) ?? index
        let next = configurations[newest] ?? configuration
        writeChange(from: node.replica.newestConfiguration, to: next, node)
        node.replica.apply(.configurationChanged(ConfigurationChanged(index: newest, configuration: next)))
        node.isWaiting = true
    }

    private mutating func restore(_ snapshot: SnapshotRestored, _ record: TraceRecord, _ node: inout Node) {
        // The specification's follower has appended the entries, and now applies their membership changes.
        let before = node.replica.newestConfiguration
        let newest = newestChange(upTo: snapshot.index, node)
        node.replica.apply(record.event)
        if let newest { writeChange(from: before, to: configurations[newest]!, node) }
    }

    /// The newest of the membership changes up to `index` that the member has not applied. The specification applies
    /// only this one, even if there are several.
    func newestChange(upTo index: LogIndex, _ node: Node) -> LogIndex? {
        configurations.keys.filter { node.replica.newestChange < $0 && $0 <= index }.max()
    }

    mutating func writeChange(from old: TraceConfiguration, to new: TraceConfiguration, _ node: Node) {
        var line = node.line(.applyConfChange)
        line.configuration = old
        line.properties = .newMembers(new.voters)
        write(line)
    }
}
