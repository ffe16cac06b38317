// StudentTrace.swift: translates a run of a student's Raft into trace events that the visualizer can draw.
//
// The student's program doesn't record a trace. Instead, the simulator reports the inputs and effects it sees, and we
// record the events that our own server would emit for them. Fields we can't observe, such as sizes, get placeholders.
//
// Diagrams explain some events with Raft's reasons, such as "a majority has it". Those may not hold for a buggy
// program, so we follow the effect that breaks a rule with the checker's explanation.
//
// This is the last file in the module. See examiner.swift for how a violation is printed and drawn.

package import Bytes
import Identifiers
import JSON
import Trace

/// The trace of one run. In its methods, `id` is a member's ID and `state` is what the checker knows about that member.
package final class StudentTrace {
    /// How far a member's trace has got. Each restart begins a new epoch, whose events are numbered from 1.
    private struct Position {
        let epoch: UInt64
        var sequence: UInt64 = 0
    }

    private struct ReplicationLink: Hashable {
        let leader: Int
        let follower: Int
    }

    /// The simulator has no clock, so the trace pretends that every input takes this long.
    private static let millisecondsPerInput: Int64 = 10
    /// How long the trace continues after the last input (see `finish`).
    private static let trailingMilliseconds: Int64 = 2000
    private static let nanosecondsPerMillisecond: Int64 = 1_000_000
    /// How many characters of a violation's explanation a diagram shows.
    private static let maxSummaryLength = 200

    private var records: [TraceRecord] = []
    private var positions: [Int: Position] = [:]
    /// The name that links a message's send and receive events, by its position in `StudentCluster.sent`.
    private var messageNames: [Int: MessageName] = [:]
    /// The event in which each client request arrived, by request ID.
    private var requestEvents: [Int: EventSequence] = [:]
    /// Each member's voters as of its last start or append, for detecting changes.
    private var shownVoters: [Int: [Int]] = [:]
    /// The index after the last entry that a leader sent to a follower.
    private var nextIndexes: [ReplicationLink: Int] = [:]
    private var milliseconds: Int64 = 0
    /// The number of the event that reports the violation, counting from 1. Nil if the run passed.
    package private(set) var violationEventNumber: Int?
    /// How many events were recorded before the latest progress check began (LivenessPhase.swift).
    package private(set) var eventsBeforeProgressCheck = 0

    /// The trace as newline-delimited JSON.
    package func lines() -> ByteBuffer { LineTranscoder.lines(records) }

    /// When an event happened, given its position in the trace. Nil if the trace has no later events than that.
    package func milliseconds(atEvent position: Int) -> Int64? {
        guard position < records.count, let time = records[position].time, time != records.last?.time else {
            return nil
        }
        return time.wall / Self.nanosecondsPerMillisecond
    }

    func advanceClock() { milliseconds += Self.millisecondsPerInput }

    func beginProgressCheck() { eventsBeforeProgressCheck = records.count }

    /// Adds an event to a member's trace and returns its sequence number.
    @discardableResult
    private func record(_ id: Int, _ event: Event, message: MessageName? = nil) -> EventSequence {
        positions[id]!.sequence += 1
        let sequence = EventSequence(rawValue: positions[id]!.sequence)
        let now = milliseconds * Self.nanosecondsPerMillisecond
        records.append(
            TraceRecord(
                member: id.asMemberID, epoch: BootEpoch(rawValue: positions[id]!.epoch), sequence: sequence,
                message: message, time: TraceTime(monotonic: UInt64(now), wall: now), event: event))
        return sequence
    }

    // MARK: Faults and roles

    /// Records a start or restart, along with the state that the member found on its disk.
    func start(_ id: Int, _ state: ObservedMember, voters: [Int]) {
        let previousEpoch = positions[id]?.epoch ?? 0
        positions[id] = Position(epoch: previousEpoch + 1)
        shownVoters[id] = voters

        var member = MemberStarted(name: "n\(id)", cluster: ClusterID(rawValue: 1), version: "")
        member.start = previousEpoch == 0 ? .founded : .restarted
        record(id, .memberStarted(member))

        let base = state.snapshot.index
        let started = RaftStarted(
            term: state.term.asTerm, vote: state.savedVote.asMemberID, commit: base.asLogIndex,
            applied: base.asLogIndex,
            first: (base + 1).asLogIndex, baseTerm: state.snapshot.term.asTerm,
            entries: state.log[base...].map(\.traced),
            configuration: voters.configuration)
        record(id, .raftStarted(started))
    }

    func crash(_ id: Int) { record(id, .faultInjected(FaultInjected(.crash))) }

    func recordViolation(_ id: Int, _ violation: CourseViolation) {
        let firstSentence = violation.explanation.split(separator: ". ")[0]
        addRemark(id, "breaks \(violation.label): \(firstSentence.prefix(Self.maxSummaryLength))")
        violationEventNumber = records.count
    }

    /// Adds a remark to the diagram. It is recorded as a fault, the only event that can carry any text without stopping
    /// its member.
    private func addRemark(_ id: Int, _ text: String) {
        record(id, .faultInjected(FaultInjected(.messagesDisturbed, what: FaultDetail.remark(text).text)))
    }

    /// Gives each member a final, much later event. The visualizer only draws a message as lost if the receiver's
    /// trace continues for a while without it.
    func finish(_ checker: RaftChecker) {
        milliseconds += Self.trailingMilliseconds
        for id in checker.ids where positions[id] != nil {
            record(id, .entriesApplied(EntriesApplied(applied: checker[id].applied.asLogIndex)))
        }
    }

    /// Records which peers each member can't reach. An empty `side` means that the network has healed.
    func partition(_ side: [Int], among ids: [Int]) {
        for id in ids {
            let others = ids.filter { side.contains($0) != side.contains(id) }.map(\.asMemberID)
            record(id, .faultInjected(FaultInjected(side.isEmpty ? .linksHealed : .linksCut, unreachable: others)))
        }
    }

    func timeout(_ id: Int, _ state: ObservedMember) {
        record(id, .timeoutFired(TimeoutFired(term: state.term.asTerm)))
    }

    func changeRole(_ id: Int, _ state: ObservedMember) {
        let role: TraceRole =
            switch state.role {
            case .leader: .leader
            case .candidate: .candidate
            case .follower: .follower
            }
        let changed = RoleChanged(
            role: role, term: state.term.asTerm, vote: role == .follower ? .none : id.asMemberID,
            leader: role == .leader ? id.asMemberID : .none, commit: state.applied.asLogIndex,
            last: state.log.count.asLogIndex)
        record(id, .roleChanged(changed))
    }

    // MARK: Messages

    /// Records a sent message. `number` is its position in `StudentCluster.sent`.
    func send(_ message: StudentMessage, number: Int, _ state: ObservedMember) {
        // Diagrams draw a granted vote as a storage event, so only record it if the vote really is on disk.
        let isVoteSaved = state.savedTerm == message.term && state.savedVote == message.to
        if message.kind == .voteReply, message.ok, isVoteSaved {
            let vote = VoteDecided(
                candidate: message.to.asMemberID, term: message.term.asTerm, vote: message.to.asMemberID, granted: true)
            record(message.from, .voteDecided(vote))
        }

        let name = nextName(from: message.from, to: message.to)
        messageNames[number] = name
        record(message.from, .raftMessageSent(RaftMessageSent(message: message.traced, afterTicket: 0)), message: name)

        guard message.kind == .append || message.kind == .snapshot else { return }
        let link = ReplicationLink(leader: message.from, follower: message.to)
        nextIndexes[link] = message.index + message.entries.count + 1
        progress(of: message.to, leader: message.from, state)
    }

    /// Names a message by its connection and its number on that connection. We make up the connection ID from decimal
    /// digits: 213 is the connection from n1 to n3 in n1's second epoch.
    private func nextName(from sender: Int, to receiver: Int) -> MessageName {
        let connection = ConnectionID(rawValue: positions[sender]!.epoch * 100 + UInt64(sender * 10 + receiver))
        let earlierMessages = messageNames.values.count { $0.connection == connection }
        return MessageName(connection, UInt64(earlierMessages + 1))
    }

    /// Records what a leader knows of a follower's log, as far as the messages show it.
    func progress(of peer: Int, leader id: Int, _ state: ObservedMember) {
        let match = state.acknowledged[peer] ?? 0
        let next = max(nextIndexes[ReplicationLink(leader: id, follower: peer)] ?? 0, match + 1)
        let changed = ProgressChanged(
            peer: peer.asMemberID, mode: match == 0 ? .probe : .replicate, match: match.asLogIndex,
            next: next.asLogIndex, inflight: 0, pendingSnapshot: 0.asLogIndex, paused: false,
            active: true, learner: false)
        record(id, .progressChanged(changed))
    }

    func receive(_ message: StudentMessage, number: Int, _ state: ObservedMember) {
        record(
            message.to, .raftMessageReceived(RaftMessageReceived(message: message.traced)),
            message: messageNames[number])

        // Diagrams don't show a reply's term, so add a remark if it differs from the receiver's.
        guard [.voteReply, .appendReply].contains(message.kind), message.term != state.term else { return }
        addRemark(message.to, "is in term \(state.term), and this reply is from term \(message.term)")
    }

    // MARK: Logs

    func truncate(_ id: Int, _ state: ObservedMember, from first: Int) {
        let term = (state.term(at: first - 1) ?? 0).asTerm
        record(
            id,
            .entriesTruncated(EntriesTruncated(first: first.asLogIndex, last: (first - 1).asLogIndex, lastTerm: term)))
    }

    func durable(_ id: Int, _ state: ObservedMember) {
        record(id, .writeDurable(WriteDurable(ticket: UInt64(records.count), index: state.durable.asLogIndex)))
    }

    /// Records the entries that a member has appended from index `first` on, and any resulting change to its voters.
    func append(_ id: Int, _ state: ObservedMember, from first: Int, voters: [Int], _ clients: ClientChecker) {
        let last = state.log.count
        guard first <= last else { return }

        // Link each request that this leader received to the entry it became.
        for (index, entry) in zip(first..., state.log[(first - 1)...]) where clients[entry.request]?.member == id {
            guard state.role == .leader, let request = requestEvents[entry.request] else { continue }
            let proposed = RequestProposed(
                request: request, id: UInt64(entry.request), index: index.asLogIndex, term: entry.term.asTerm,
                sizeBytes: 1)
            record(id, .requestProposed(proposed))
        }

        let entries = state.log[(first - 1)...].map(\.traced)
        record(id, .entriesAppended(EntriesAppended(first: first.asLogIndex, last: last.asLogIndex, entries: entries)))
        if shownVoters.updateValue(voters, forKey: id) != voters {
            // Report the applied index. With the index of the new entry, a diagram would show the change as applied.
            let changed = ConfigurationChanged(index: state.applied.asLogIndex, configuration: voters.configuration)
            record(id, .configurationChanged(changed))
        }
    }

    /// Records a snapshot as a compaction if the member keeps its log, or as a restore if the snapshot replaces it.
    func saveSnapshot(_ id: Int, _ snapshot: StudentSnapshot, keepsLog: Bool) {
        let index = snapshot.index
        let term = snapshot.term.asTerm
        if keepsLog {
            record(id, .logCompacted(LogCompacted(first: (index + 1).asLogIndex, baseTerm: term)))
        } else {
            let members = snapshot.members.configuration
            record(id, .snapshotRestored(SnapshotRestored(index: index.asLogIndex, term: term, configuration: members)))
            record(id, .writeDurable(WriteDurable(ticket: UInt64(records.count), index: index.asLogIndex)))
        }
    }

    /// Records a commit that breaks a rule. The remark goes first, because the log diagram ends at the commit.
    func recordInvalidCommit(_ id: Int, _ index: Int, _ state: ObservedMember) {
        addRemark(id, "breaks a rule: it may not commit entry \(index)")
        commit(id, index, state)
    }

    private func commit(_ id: Int, _ index: Int, _ state: ObservedMember) {
        record(id, .commitAdvanced(CommitAdvanced(commit: index.asLogIndex, term: state.term.asTerm)))
    }

    func apply(_ id: Int, _ index: Int, _ state: ObservedMember) {
        commit(id, index, state)
        record(id, .entriesApplied(EntriesApplied(applied: index.asLogIndex)))
    }

    // MARK: Clients

    func request(_ requestID: Int, _ request: ClientChecker.Request) {
        let method: TraceMethod =
            switch request.kind {
            case .put: .put
            case .get: .range
            case .watch: .watch
            case .change: .memberChange
            }
        let received = RequestReceived(
            method: method, call: UInt64(requestID), key: .init(stringLiteral: request.key),
            revision: Revision(rawValue: Int64(request.revision)), sizeBytes: 0)
        requestEvents[requestID] = record(request.member, .requestReceived(received))
    }

    func reply(_ requestID: Int, _ request: ClientChecker.Request, ok: Bool, revision: Int) {
        let arrival = requestEvents[requestID]!
        if ok {
            let revision = Revision(rawValue: Int64(revision))
            let completed = RequestCompleted(request: arrival, revision: revision, code: 0, sizeBytes: 0)
            record(request.member, .requestCompleted(completed))
        } else {
            let grpcUnavailable: UInt64 = 14
            let rejected = RequestRejected(request: arrival, code: grpcUnavailable, why: "ok is false")
            record(request.member, .requestRejected(rejected))
        }
    }

    func event(_ id: Int, watch: Int, revision: Int) {
        let sent = WatchEventsSent(
            stream: 1, watcher: watch, revision: Revision(rawValue: Int64(revision)), events: 1, sizeBytes: 0,
            fragment: false)
        record(id, .watchEventsSent(sent))
    }
}

// The line protocol uses plain integers, while trace events have a distinct type for each kind of number.
extension Int {
    fileprivate var asMemberID: MemberID { MemberID(rawValue: UInt64(clamping: self)) }
    fileprivate var asTerm: Term { Term(rawValue: UInt64(self)) }
    fileprivate var asLogIndex: LogIndex { LogIndex(rawValue: UInt64(self)) }
}

extension [Int] {
    fileprivate var configuration: TraceConfiguration {
        TraceConfiguration(voters: map(\.asMemberID), autoLeave: false)
    }
}

extension StudentEntry {
    fileprivate var traced: TraceEntry {
        let isChange = json["command"]?["members"] != nil
        return TraceEntry(term: term.asTerm, kind: isChange ? .change : .normal, sizeBytes: request == 0 ? 0 : 1)
    }
}

extension StudentMessage {
    fileprivate var traced: TraceMessage {
        var message = TraceMessage()
        message.type =
            switch kind {
            case .vote: .vote
            case .voteReply: .voteResp
            case .append: .app
            case .appendReply: .appResp
            case .snapshot: .snap
            case .preVote: .preVote
            case .preVoteReply: .preVoteResp
            case .other: .other
            }
        message.from = from.asMemberID
        message.to = to.asMemberID
        message.term = term.asTerm
        message.logTerm = logTerm.asTerm
        message.index = index.asLogIndex
        message.entries = entries.count
        message.commit = commit.asLogIndex
        message.reject = !ok
        if kind == .snapshot { message.snapshotIndex = index.asLogIndex }

        // In etcd, a rejection repeats the append's index and carries the follower's hint in a separate field.
        if kind == .appendReply, !ok {
            message.index = rejectedIndex.asLogIndex
            message.rejectHint = index.asLogIndex
        }
        return message
    }
}
