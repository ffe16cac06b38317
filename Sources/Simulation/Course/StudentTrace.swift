// StudentTrace.swift: a student's run as trace events, so that the visualizer can draw it.
//
// The program records nothing itself. Each event here stands for an input or an effect that the simulator has seen.
// Pictures explain some events with Raft's reasons, such as "synced before it replies" or "a majority has it". A
// faulty program may have had other reasons, so the effect that breaks a rule is followed by the checker's message.
//
// This is the last file of the module. The program that prints a finding is examiner.swift.

package import Bytes
import Identifiers
import JSON
import Trace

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
    /// The name of each message, by its position in `StudentCluster.sent`.
    private var messageNames: [Int: MessageName] = [:]
    private var requestEvents: [Int: EventSequence] = [:]
    private var shownVoters: [Int: [Int]] = [:]
    /// The index after the last entry that a leader sent to a follower.
    private var nextIndexes: [ReplicationLink: Int] = [:]
    private var milliseconds: Int64 = 0
    /// The number of the event with the checker's message, counted from 1.
    package private(set) var violationEventNumber: Int?
    /// The number of events before the last wait.
    package private(set) var eventsBeforeProgressCheck = 0

    package func lines() -> ByteBuffer { LineTranscoder.lines(records) }

    func advanceClock() { milliseconds += Self.millisecondsPerInput }

    func beginProgressCheck() { eventsBeforeProgressCheck = records.count }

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

    func start(_ id: Int, _ state: ObservedMember, voters: [Int]) {
        let previousEpoch = positions[id]?.epoch ?? 0
        positions[id] = Position(epoch: previousEpoch + 1)
        shownVoters[id] = voters

        let base = state.snapshot.index
        record(id, .memberStarted(MemberStarted(name: "n\(id)", cluster: ClusterID(rawValue: 1), version: "")))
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

        // Pictures do not show the term of a reply, so add a remark if it differs from the receiver's.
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

    func append(_ id: Int, _ state: ObservedMember, from first: Int, voters: [Int], _ clients: ClientChecker) {
        let last = state.log.count
        guard first <= last else { return }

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

    /// The diagram of the logs ends with the commit, so it needs a remark before it.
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

        if kind == .appendReply, !ok {
            message.index = rejectedIndex.asLogIndex
            message.rejectHint = index.asLogIndex
        }
        return message
    }
}
