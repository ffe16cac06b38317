// InferredMembers.swift: reconstructs the events of members that recorded no trace.
//
// A cluster can include members that run upstream etcd, which doesn't write traces. The others still record every
// message that they exchange with such a member, and those messages reveal most of its Raft state:
//
//     received from m3            what it says about m3                        events that we add for m3
//     vote request, term 4        it's a candidate in term 4                   role-changed, raft-message-sent
//     append or heartbeat         it leads the term and has these entries      role-changed, entries-appended, ...
//     vote                        it voted for the receiver                    vote-decided
//     acknowledgment up to 7      its log matches the leader's up to entry 7   entries-appended, write-durable
//
// The last row follows from two Raft rules: logs that share an entry's index and term are identical up to that entry
// (paper, 5.3), and a member only acknowledges entries that are on its disk.
//
// We only know that a message reached m3 once m3 sends something that depends on it, such as a reply. That's when we
// add its receive event. We read causes before effects (DisplayOrder.swift) and only add receives for sends that we've
// already read, so the new events can't create a cycle in the causal order.
//
// The new events form a boot with epoch 0, which diagrams mark as inferred. Its times are estimates, and it has no
// details about requests, keys or disks. It doesn't show restarts either, so when a leader turns up in another role, we
// can't tell whether it stepped down or crashed, and we claim neither.
//
// SHOWN BY   InferredMemberTests, Tests/Processes/Visualizer/test_cluster_pictures.py
// READ NEXT  CausalOrder.swift

package import Identifiers
import Trace

extension Boot {
    /// Whether this boot's events were deduced from other members' traces. Real boots are numbered from 1.
    package var isInferred: Bool { epoch.rawValue == 0 }
}

extension CausalHistory {
    package func isInferred(_ member: MemberID) -> Bool { boots.contains { $0.member == member && $0.isInferred } }
}

/// Derives trace records for the members that have none.
struct InferredMembers {
    /// A message to an untraced member, which may or may not have arrived.
    private struct PendingMessage {
        let message: TraceMessage
        let name: MessageName
        var sentAt: Int64
    }

    /// What we've deduced about an untraced member so far.
    private struct UntracedMember {
        var replica: Replica
        /// The sequence number and time of the last event that we added for it.
        var lastSequence: UInt64 = 0
        var lastMoment = Int64.min
        var pending: [PendingMessage] = []
        var lastTermAsLeader: Term?
        /// The votes that it has counted in its latest campaign.
        var votesGranted = 0
        var votesRejected = 0
    }

    /// How many unanswered messages we keep per member. It may be down for hours, so the list has to be bounded.
    private static let pendingLimit = 1000
    /// How many events, counting the receive itself, we replay at most to see a message's effect on its receiver.
    private static let lookaheadLimit = 8

    /// The inferred events.
    private(set) var records: [TraceRecord] = []
    private let history: CausalHistory
    /// The traced members' state after the events read so far.
    private var traced: [MemberID: Replica] = [:]
    private var untraced: [MemberID: UntracedMember] = [:]
    /// The messages that can't leave until their sender's fsync completes, keyed by the event that reports it.
    private var awaitingFsync: [Int: [PendingMessage]] = [:]

    /// Reads the whole history and fills `records` with events for `members`.
    init(_ members: Set<MemberID>, in history: CausalHistory) {
        self.history = history
        for member in members { untraced[member] = UntracedMember(replica: Replica(member)) }
        for displayed in history.displayOrder() { read(displayed.event, at: displayed.moment) }
    }

    /// Processes one recorded event, queuing messages to untraced members and interpreting the messages from them.
    private mutating func read(_ event: Int, at moment: Int64) {
        let record = history.record(at: event)
        traced[record.member, default: Replica(record.member)].apply(record.event)
        for var released in awaitingFsync.removeValue(forKey: event) ?? [] {
            released.sentAt = moment
            enqueue(released)
        }

        guard let name = record.message else { return }
        switch record.event {
        case .raftMessageSent(let sent):
            guard let departure = history.departure(of: event) else { return }
            let pending = PendingMessage(message: sent.message, name: name, sentAt: moment)
            if departure == event {
                enqueue(pending)
            } else {
                awaitingFsync[departure, default: []].append(pending)
            }
        case .raftMessageTransmitted(let transmitted):
            let sendEvent = history.event(transmitted.sent, inBoot: history.boot(of: event))
            guard let sent = history.payload(RaftMessageSent.self, at: sendEvent) else { return }
            enqueue(PendingMessage(message: sent.message, name: name, sentAt: moment))
        case .raftMessageReceived(let received):
            let message = received.message
            guard var sender = untraced.removeValue(forKey: message.from) else { return }
            inferEvents(leadingTo: message, receiveEvent: event, on: &sender, at: moment)
            emit(.raftMessageSent(.init(message: message, afterTicket: 0)), on: &sender, at: moment, name: name)
            untraced[message.from] = sender
        default: break
        }
    }

    /// Remembers a message if it's addressed to an untraced member.
    private mutating func enqueue(_ pending: PendingMessage) {
        let receiver = pending.message.to
        untraced[receiver]?.pending.append(pending)
        if let count = untraced[receiver]?.pending.count, count > Self.pendingLimit {
            untraced[receiver]?.pending.removeFirst()
        }
    }

    /// Appends an event to a member's inferred trace and applies it. The member's timestamps never go backward.
    private mutating func emit(
        _ event: Event, on member: inout UntracedMember, at moment: Int64, name: MessageName? = nil
    ) {
        member.lastSequence += 1
        member.lastMoment = max(member.lastMoment, moment)
        member.replica.apply(event)

        let time = TraceTime(monotonic: UInt64(bitPattern: member.lastMoment), wall: member.lastMoment)
        let record = TraceRecord(
            member: member.replica.member, epoch: BootEpoch(rawValue: 0),
            sequence: .init(rawValue: member.lastSequence),
            message: name, time: history.hasTimes ? time : nil, event: event)
        records.append(record)
    }

    /// Adds the events that must have happened for `sender` to send `message`.
    private mutating func inferEvents(
        leadingTo message: TraceMessage, receiveEvent: Int, on sender: inout UntracedMember, at moment: Int64
    ) {
        // The first time we hear from a member, assume that it has the same view of the membership as the receiver.
        if sender.lastSequence == 0 {
            let configuration = traced[message.to]?.configuration ?? TraceConfiguration()
            emit(.configurationChanged(.init(index: .zero, configuration: configuration)), on: &sender, at: moment)
        }
        let receivedCommit = deliverPrerequisites(of: message, to: &sender, at: moment)
        if isOutdated(message, from: sender) { return }

        switch message.type {
        case .preVote: changeRole(to: .preCandidate, in: Self.senderTerm(of: message), on: &sender, at: moment)
        case .vote: changeRole(to: .candidate, in: message.term, on: &sender, at: moment)
        case .app, .heartbeat, .snap, .timeoutNow:
            // Only a leader sends these. A traced append only counts its entries, so we copy them from the receiver.
            changeRole(to: .leader, in: message.term, on: &sender, at: moment)
            if message.type == .app, message.entries > 0 {
                let last = LogIndex(rawValue: message.index.rawValue &+ UInt64(message.entries))
                copyLog(upTo: last, from: replica(of: message.to, afterHandling: receiveEvent), to: &sender, at: moment)
            }
            advanceCommit(to: message.commit, on: &sender, at: moment)
        case .voteResp, .preVoteResp: castVote(message, on: &sender, at: moment)
        case .appResp, .heartbeatResp:
            // A follower sends these to its leader. But any member sends one to tell a deposed leader about a new term.
            guard let leader = traced[message.to], leader.role == .leader, leader.term == message.term else { return }
            follow(message.to, in: message.term, on: &sender, at: moment)

            guard message.type == .appResp, !message.reject else { return }
            copyLog(upTo: message.index, from: leader, to: &sender, at: moment)
            let durableIndex = min(message.index, sender.replica.last)
            emit(.writeDurable(.init(ticket: 0, index: durableIndex)), on: &sender, at: moment)
            advanceCommit(to: min(receivedCommit, message.index), on: &sender, at: moment)
        default: break
        }
    }

    /// Whether a member has moved on since it sent `message`. We can read its messages in the wrong order, because they
    /// travel over several connections, and a frozen receiver only reads its share much later.
    private func isOutdated(_ message: TraceMessage, from sender: UntracedMember) -> Bool {
        // A member's term never decreases. Forwarded requests don't carry one, so they always count as outdated.
        let term = Self.senderTerm(of: message)
        guard term == sender.replica.term else { return term < sender.replica.term }

        // Within a term, a member campaigns at most once. If it wins, it leads until it gives up for good.
        let isLeader = sender.replica.role == .leader
        return switch message.type {
        case .vote: true
        case .app, .heartbeat, .snap, .timeoutNow: sender.lastTermAsLeader == term && !isLeader
        default: false
        }
    }

    /// A pre-vote request carries the term that its sender would campaign in, which is one more than its own.
    private static func senderTerm(of message: TraceMessage) -> Term {
        message.type == .preVote ? Term(rawValue: max(1, message.term.rawValue) - 1) : message.term
    }

    // MARK: - Receive events

    /// Adds a receive event for each pending message that `outgoing` depends on. Returns their highest commit index.
    private mutating func deliverPrerequisites(
        of outgoing: TraceMessage, to member: inout UntracedMember, at moment: Int64
    ) -> LogIndex {
        var highestCommit = LogIndex.zero
        var stillPending: [PendingMessage] = []
        let queue = member.pending
        for (position, pending) in queue.enumerated() {
            let incoming = pending.message
            guard Self.depends(outgoing, on: incoming) else {
                stillPending.append(pending)
                continue
            }

            // If `outgoing` could answer several requests of the same type, we assume that it answers the newest and
            // that the others were lost. Appends are different, because one acknowledgment can cover several.
            if incoming.type != .app {
                let isSuperseded = queue[(position + 1)...].contains { later in
                    later.message.type == incoming.type && later.message.from == incoming.from
                        && Self.depends(outgoing, on: later.message)
                }
                if isSuperseded { continue }
            }

            // Estimate that the message arrived halfway through the round trip.
            let receivedAt = pending.sentAt &+ (moment &- pending.sentAt) / 2
            emit(.raftMessageReceived(.init(message: incoming)), on: &member, at: receivedAt, name: pending.name)
            if incoming.type == .voteResp {
                countVote(from: incoming.from, granted: !incoming.reject, on: &member, at: receivedAt)
            }
            highestCommit = max(highestCommit, incoming.commit)
        }
        member.pending = stillPending
        return highestCommit
    }

    /// Whether sending `outgoing` is evidence that the member received `incoming`.
    private static func depends(_ outgoing: TraceMessage, on incoming: TraceMessage) -> Bool {
        let isReply = outgoing.to == incoming.from
        let isSameTerm = incoming.term == outgoing.term
        switch (incoming.type, outgoing.type) {
        // A reply depends on its request.
        case (.vote, .voteResp), (.preVote, .preVoteResp), (.readIndex, .readIndexResp): return isReply
        case (.heartbeat, .heartbeatResp): return isReply && isSameTerm && incoming.round == outgoing.round
        case (.app, .appResp):
            guard isReply, isSameTerm else { return false }
            if outgoing.reject { return incoming.index == outgoing.index }
            let lastAppended = incoming.index.rawValue &+ UInt64(clamping: incoming.entries)
            return lastAppended <= outgoing.index.rawValue
        case (.snap, .appResp): return isReply && incoming.snapshotIndex <= outgoing.index

        // A campaign follows granted pre-votes or a leadership transfer.
        case (.preVoteResp, .vote): return !incoming.reject && isSameTerm
        case (.timeoutNow, .vote): return outgoing.isTransfer

        // A leader needs votes to take over, acknowledgments to commit, and proposals for its entries.
        case (.voteResp, .app), (.voteResp, .heartbeat): return isSameTerm
        case (.appResp, .app), (.appResp, .heartbeat):
            return !incoming.reject && isSameTerm && incoming.index <= outgoing.commit
        case (.prop, .app): return outgoing.entries > 0
        default: return false
        }
    }

    // MARK: - Roles and votes

    /// Makes the member a pre-candidate, candidate or leader, unless it already has that role in `term`.
    private mutating func changeRole(
        to role: TraceRole, in term: Term, on member: inout UntracedMember, at moment: Int64
    ) {
        guard member.replica.role != role || member.replica.term != term else { return }
        if role == .leader {
            member.lastTermAsLeader = term
        } else {
            member.votesGranted = 0
            member.votesRejected = 0
        }

        // A candidate votes for itself, but a pre-vote leaves the member's vote as it was.
        let id = member.replica.member
        let vote = role == .preCandidate ? member.replica.vote : id
        let leader = role == .leader ? id : MemberID.none
        let change = RoleChanged(
            role: role, term: term, vote: vote, leader: leader, commit: member.replica.commit, last: member.replica.last
        )
        emit(.roleChanged(change), on: &member, at: moment)
        if role == .candidate { countVote(from: id, granted: true, on: &member, at: moment) }
    }

    private mutating func countVote(
        from voter: MemberID, granted: Bool, on candidate: inout UntracedMember, at moment: Int64
    ) {
        if granted { candidate.votesGranted += 1 } else { candidate.votesRejected += 1 }
        let counted = VoteCounted(
            peer: voter, granted: granted, yes: candidate.votesGranted, no: candidate.votesRejected,
            term: candidate.replica.term, pre: false)
        emit(.voteCounted(counted), on: &candidate, at: moment)
    }

    /// Makes the member a follower of `leader`, which is `.none` if it doesn't know of one.
    private mutating func follow(_ leader: MemberID, in term: Term, on member: inout UntracedMember, at moment: Int64) {
        let replica = member.replica
        if replica.role == .follower, replica.term == term {
            if replica.leader != leader {
                emit(.leaderKnown(.init(leader: leader, term: term)), on: &member, at: moment)
            }
            return
        }

        let vote = replica.term == term ? replica.vote : MemberID.none
        let change = RoleChanged(
            role: .follower, term: term, vote: vote, leader: leader, commit: replica.commit, last: replica.last)
        emit(.roleChanged(change), on: &member, at: moment)
    }

    /// Adds the decision behind a vote or pre-vote reply. Only a real vote can change the voter's term and vote.
    private mutating func castVote(_ reply: TraceMessage, on voter: inout UntracedMember, at moment: Int64) {
        let isPreVote = reply.type == .preVoteResp
        if !isPreVote, reply.term > voter.replica.term { follow(.none, in: reply.term, on: &voter, at: moment) }

        let candidate = traced[reply.to]
        var decision = VoteDecided()
        decision.candidate = reply.to
        decision.term = voter.replica.term
        decision.granted = !reply.reject
        decision.pre = isPreVote
        decision.vote = decision.granted && !isPreVote ? reply.to : voter.replica.vote
        decision.lastIndex = candidate?.last ?? .zero
        decision.lastTerm = candidate?.term(at: decision.lastIndex) ?? .zero
        emit(.voteDecided(decision), on: &voter, at: moment)
    }

    // MARK: - The Raft log

    /// Looks ahead to a traced member's state once it has handled the message that arrived at `receiveEvent`.
    private func replica(of member: MemberID, afterHandling receiveEvent: Int) -> Replica {
        var replica = traced[member] ?? Replica(member)
        let bootEnd = history.boots[history.boot(of: receiveEvent)].events.upperBound
        let end = min(receiveEvent + Self.lookaheadLimit, bootEnd)
        for event in stride(from: receiveEvent + 1, to: end, by: 1) {
            let record = history.record(at: event)
            if case .raftMessageReceived = record.event { break }
            replica.apply(record.event)
        }
        return replica
    }

    /// Appends the entries that make the member's log match `source` up to `limit`.
    private mutating func copyLog(
        upTo limit: LogIndex, from source: Replica, to member: inout UntracedMember, at moment: Int64
    ) {
        // Start at the end of the member's log, and back up over any entries that conflict with the source's.
        let nextIndex = member.replica.entries.isEmpty ? LogIndex.zero : member.replica.last.after
        var first = max(source.first, nextIndex)
        while first > source.first, member.replica.term(at: first.previous) != source.term(at: first.previous) {
            first = first.previous
        }

        let last = min(limit, source.last)
        guard first <= last else { return }
        let firstOffset = first.rawValue - source.first.rawValue
        let lastOffset = last.rawValue - source.first.rawValue
        guard lastOffset < UInt64(source.entries.count) else { return }

        let entries = Array(source.entries[Int(firstOffset)...Int(lastOffset)])
        emit(.entriesAppended(.init(first: first, last: last, entries: entries)), on: &member, at: moment)
    }

    private mutating func advanceCommit(to commit: LogIndex, on member: inout UntracedMember, at moment: Int64) {
        guard commit > member.replica.commit, commit <= member.replica.last else { return }
        emit(.commitAdvanced(.init(commit: commit, term: member.replica.term)), on: &member, at: moment)
    }
}
