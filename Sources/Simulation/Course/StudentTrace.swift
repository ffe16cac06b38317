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
    private var records: [TraceRecord] = []
    private var positions: [Int: (epoch: UInt64, sequence: UInt64)] = [:]
    /// The name of each message, by its position in `StudentCluster.sent`.
    private var messageNames: [Int: MessageName] = [:]
    private var requestEvents: [Int: EventSequence] = [:]
    private var shownVoters: [Int: [Int]] = [:]
    /// The number of the event with the checker's message, counted from 1.
    package private(set) var violationEventNumber: Int?
    /// The number of events before the last wait.
    package private(set) var eventsBeforeProgressCheck = 0
    /// For each leader and follower, the entry after the last one that was sent.
    private var nextIndexes: [[Int]: Int] = [:]
    private var milliseconds: Int64 = 0

    package func lines() -> ByteBuffer { LineTranscoder.lines(records) }

    func advanceClock() { milliseconds += 10 }

    func beginProgressCheck() { eventsBeforeProgressCheck = records.count }

    @discardableResult
    private func record(_ id: Int, _ event: Event, message: MessageName? = nil) -> EventSequence {
        positions[id]!.sequence += 1
        let sequence = EventSequence(rawValue: positions[id]!.sequence)
        let now = milliseconds * 1_000_000
        records.append(
            TraceRecord(
                member: id.member, epoch: BootEpoch(rawValue: positions[id]!.epoch), sequence: sequence,
                message: message, time: TraceTime(monotonic: UInt64(now), wall: now), event: event))
        return sequence
    }

    // MARK: Faults and roles

    func start(_ id: Int, _ state: ObservedMember, voters: [Int]) {
        positions[id] = ((positions[id]?.epoch ?? 0) + 1, 0)
        shownVoters[id] = voters
        let base = state.snapshot.index
        record(id, .memberStarted(MemberStarted(name: "n\(id)", cluster: ClusterID(rawValue: 1), version: "")))
        let started = RaftStarted(
            term: state.term.term, vote: state.savedVote.member, commit: base.index, applied: base.index,
            first: (base + 1).index, baseTerm: state.snapshot.term.term, entries: state.log[base...].map(\.traced),
            configuration: voters.configuration)
        record(id, .raftStarted(started))
    }

    func crash(_ id: Int) { record(id, .faultInjected(FaultInjected(.crash))) }

    func recordViolation(_ id: Int, _ violation: CourseViolation) {
        addRemark(id, "breaks \(violation.label): \(violation.explanation.split(separator: ". ")[0].prefix(200))")
        violationEventNumber = records.count
    }

    /// Adds a remark to the diagram. It is recorded as a fault, the only event that can carry any text without stopping
    /// its member.
    private func addRemark(_ id: Int, _ text: String) {
        record(id, .faultInjected(FaultInjected(.messagesDisturbed, what: FaultDetail.remark(text).text)))
    }

    /// Extends the traces by two seconds. The visualizer takes a message for lost only if the trace of its receiver
    /// continues for a while without it.
    func end(_ states: [(id: Int, state: ObservedMember)]) {
        milliseconds += 2000
        for (id, state) in states where positions[id] != nil {
            record(id, .entriesApplied(EntriesApplied(applied: state.applied.index)))
        }
    }

    func partition(_ side: [Int], among ids: [Int]) {
        for id in ids {
            let others = ids.filter { side.contains($0) != side.contains(id) }.map(\.member)
            record(id, .faultInjected(FaultInjected(side.isEmpty ? .linksHealed : .linksCut, unreachable: others)))
        }
    }

    func timeout(_ id: Int, _ state: ObservedMember) { record(id, .timeoutFired(TimeoutFired(term: state.term.term))) }

    func changeRole(_ id: Int, _ state: ObservedMember) {
        let role: TraceRole = state.role == .leader ? .leader : state.role == .candidate ? .candidate : .follower
        let changed = RoleChanged(
            role: role, term: state.term.term, vote: role == .follower ? .none : id.member,
            leader: role == .leader ? id.member : .none, commit: state.applied.index, last: state.log.count.index)
        record(id, .roleChanged(changed))
    }

    // MARK: Messages

    func send(_ message: StudentMessage, number: Int, _ state: ObservedMember) {
        if message.kind == .voteReply, message.ok, (state.savedTerm, state.savedVote) == (message.term, message.to) {
            let vote = VoteDecided(candidate: message.to.member, term: message.term.term, vote: message.to.member, granted: true)
            record(message.from, .voteDecided(vote))
        }
        let connection = ConnectionID(rawValue: positions[message.from]!.epoch * 100 + UInt64(message.from * 10 + message.to))
        messageNames[number] = MessageName(connection, UInt64(messageNames.values.count { $0.connection == connection } + 1))
        record(
            message.from, .raftMessageSent(RaftMessageSent(message: message.traced, afterTicket: 0)), message: messageNames[number])
        guard message.kind == .append || message.kind == .snapshot else { return }
        nextIndexes[[message.from, message.to]] = message.index + message.entries.count + 1
        progress(of: message.to, leader: message.from, state)
    }

    /// Records what a leader knows of a follower's log, as far as the messages show it.
    func progress(of peer: Int, leader id: Int, _ state: ObservedMember) {
        let match = state.acknowledged[peer] ?? 0
        let view = ProgressChanged(
            peer: peer.member, mode: match == 0 ? .probe : .replicate, match: match.index,
            next: max(nextIndexes[[id, peer]] ?? 0, match + 1).index, inflight: 0, pendingSnapshot: 0.index, paused: false,
            active: true, learner: false)
        record(id, .progressChanged(view))
    }

    func receive(_ message: StudentMessage, number: Int, _ state: ObservedMember) {
        record(message.to, .raftMessageReceived(RaftMessageReceived(message: message.traced)), message: messageNames[number])
        // Pictures do not show the term of a reply, so add a remark if it differs from the receiver's.
        guard [.voteReply, .appendReply].contains(message.kind), message.term != state.term else { return }
        addRemark(message.to, "is in term \(state.term), and this reply is from term \(message.term)")
    }

    // MARK: Logs

    func truncate(_ id: Int, _ state: ObservedMember, from first: Int) {
        let term = (state.term(at: first - 1) ?? 0).term
        record(id, .entriesTruncated(EntriesTruncated(first: first.index, last: (first - 1).index, lastTerm: term)))
    }

    func durable(_ id: Int, _ state: ObservedMember) {
        record(id, .writeDurable(WriteDurable(ticket: UInt64(records.count), index: state.durable.index)))
    }

    func append(_ id: Int, _ state: ObservedMember, from first: Int, voters: [Int], _ clients: ClientChecker) {
        let last = state.log.count
        guard first <= last else { return }
        for (index, entry) in zip(first..., state.log[(first - 1)...]) where clients[entry.request]?.member == id {
            guard state.role == .leader, let request = requestEvents[entry.request] else { continue }
            let proposed = RequestProposed(
                request: request, id: UInt64(entry.request), index: index.index, term: entry.term.term, sizeBytes: 1)
            record(id, .requestProposed(proposed))
        }
        let entries = state.log[(first - 1)...].map(\.traced)
        record(id, .entriesAppended(EntriesAppended(first: first.index, last: last.index, entries: entries)))
        if shownVoters.updateValue(voters, forKey: id) != voters {
            // Report the applied index. With the index of the new entry, a diagram would show the change as applied.
            let changed = ConfigurationChanged(index: state.applied.index, configuration: voters.configuration)
            record(id, .configurationChanged(changed))
        }
    }

    func saveSnapshot(_ id: Int, _ snapshot: StudentSnapshot, keepsLog: Bool) {
        let index = snapshot.index
        let term = snapshot.term.term
        if keepsLog {
            record(id, .logCompacted(LogCompacted(first: (index + 1).index, baseTerm: term)))
        } else {
            let members = snapshot.members.configuration
            record(id, .snapshotRestored(SnapshotRestored(index: index.index, term: term, configuration: members)))
            record(id, .writeDurable(WriteDurable(ticket: UInt64(records.count), index: index.index)))
        }
    }

    /// The diagram of the logs ends with the commit, so it needs a remark before it.
    func recordInvalidCommit(_ id: Int, _ index: Int, _ state: ObservedMember) {
        addRemark(id, "breaks a rule: it may not commit entry \(index)")
        commit(id, index, state)
    }

    private func commit(_ id: Int, _ index: Int, _ state: ObservedMember) {
        record(id, .commitAdvanced(CommitAdvanced(commit: index.index, term: state.term.term)))
    }

    func apply(_ id: Int, _ index: Int, _ state: ObservedMember) {
        commit(id, index, state)
        record(id, .entriesApplied(EntriesApplied(applied: index.index)))
    }

    // MARK: Clients

    func request(_ id: Int, _ request: ClientChecker.Request) {
        let methods: [ClientChecker.Request.Kind: TraceMethod] = [.put: .put, .get: .range, .watch: .watch]
        let received = RequestReceived(
            method: methods[request.kind] ?? .memberChange, call: UInt64(id), key: .init(stringLiteral: request.key),
            revision: Revision(rawValue: Int64(request.revision)), sizeBytes: 0)
        requestEvents[id] = record(request.member, .requestReceived(received))
    }

    func reply(_ id: Int, _ request: ClientChecker.Request, ok: Bool, revision: Int) {
        let number = requestEvents[id]!
        let revision = Revision(rawValue: Int64(revision))
        record(
            request.member,
            ok
                ? .requestCompleted(RequestCompleted(request: number, revision: revision, code: 0, sizeBytes: 0))
                : .requestRejected(RequestRejected(request: number, code: 14, why: "ok is false")))
    }

    func event(_ id: Int, watch: Int, revision: Int) {
        let sent = WatchEventsSent(
            stream: 1, watcher: watch, revision: Revision(rawValue: Int64(revision)), events: 1, sizeBytes: 0,
            fragment: false)
        record(id, .watchEventsSent(sent))
    }
}

extension Int {
    fileprivate var member: MemberID { MemberID(rawValue: UInt64(clamping: self)) }
    fileprivate var term: Term { Term(rawValue: UInt64(self)) }
    fileprivate var index: LogIndex { LogIndex(rawValue: UInt64(self)) }
}

extension [Int] {
    fileprivate var configuration: TraceConfiguration { TraceConfiguration(voters: map(\.member), autoLeave: false) }
}

extension StudentEntry {
    fileprivate var traced: TraceEntry {
        let isChange = json["command"]?["members"] != nil
        return TraceEntry(term: term.term, kind: isChange ? .change : .normal, sizeBytes: request == 0 ? 0 : 1)
    }
}

extension StudentMessage {
    fileprivate var traced: TraceMessage {
        let types: [Kind: TraceMessageType] = [
            .vote: .vote, .voteReply: .voteResp, .append: .app, .snapshot: .snap, .preVote: .preVote,
            .preVoteReply: .preVoteResp, .other: .other,
        ]
        var message = TraceMessage()
        message.type = types[kind] ?? .appResp
        message.from = from.member
        message.to = to.member
        message.term = term.term
        message.logTerm = logTerm.term
        message.index = index.index
        message.entries = entries.count
        message.commit = commit.index
        message.reject = !ok
        if kind == .snapshot { message.snapshotIndex = index.index }
        if kind == .appendReply, !ok {
            message.index = rejectedIndex.index
            message.rejectHint = index.index
        }
        return message
    }
}
