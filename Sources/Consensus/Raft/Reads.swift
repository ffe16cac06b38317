// Reads.swift: linearizable reads that don't write to the Raft log (ReadIndex; thesis 6.4).
//
// A linearizable read sees every write that was acknowledged before the read started. The leader can't guarantee that
// on its own. If it's partitioned, the others may have elected a new leader and committed more writes without its
// knowledge, and it would return stale data. It could send each read through the log like a write, but it's cheaper to
// just check that it's still the leader:
//
//     1  Record the current commit index. This is the read index.
//     2  Send every follower a numbered heartbeat. We call this a round.
//     3  Wait for a quorum to reply, which proves that no newer leader existed when the round started.
//     4  Serve the read once the state machine has applied the read index. This step is up to the caller.
//
//     client    leader                    followers
//       | read    | index = commit = 41        |
//       |-------->| heartbeat, context 7 ----->|
//       |         |<----------- confirms 7 ----|   a quorum, counting the leader
//       |<--------| may read at 41             |
//
// A follower can serve reads too. It asks the leader for a read index (`forwardRead`), gets it after step 3
// (`receiveReadResponse`), and does step 4 with its own state machine. The leader never sees the keys being read.
//
// IN ETCD    read_only.go in the raft library: readOnly.
// READ NEXT  LeadershipTransfer.swift

import Bytes
import Identifiers
import RaftMessages
import Trace

extension Raft {
    /// The reads that a leader has not answered yet.
    ///
    /// A read can't join a round that has already started, so it waits for the next one. By default, that starts when
    /// the current round finishes, which lets a thousand clients share one round of heartbeats. On a slow network, the
    /// wait would add half a round trip on average, so the caller can start rounds early with `.pipelineReads`.
    struct Reads: Sendable {
        /// A request for a read index from member `from`, which may share it among many client reads. That member chose
        /// `context` to recognize our answer. It's unrelated to a round's context, which the leader chooses.
        struct Request: Sendable {
            var context: ByteSlice
            var from: MemberID
        }

        /// One round of heartbeats, and the reads waiting on it.
        struct Round: Sendable {
            /// The round's number as bytes. Heartbeats carry it, and followers echo it in their responses.
            let context: ByteSlice
            /// The commit index when the round started.
            let index: LogIndex
            let requests: [Request]
            /// The members that have confirmed the round.
            var confirmed: [MemberID]

            mutating func confirm(by member: MemberID) {
                if !confirmed.contains(member) { confirmed.append(member) }
            }
        }

        /// Caps the rounds in flight, and with them the extra heartbeats a leader sends when nobody is responding.
        static var maxRounds: Int { 32 }

        /// Reads waiting for the next round to start.
        var waiting: [Request] = []
        /// The rounds in flight, oldest first.
        var rounds: [Round] = []

        var isEmpty: Bool { waiting.isEmpty && rounds.isEmpty }
        /// Regular heartbeats repeat the newest round, in case its own heartbeats were lost.
        var context: ByteSlice { rounds.last?.context ?? ByteSlice() }

        /// The contexts of the unanswered reads that came from this member's clients.
        func contexts(from member: MemberID) -> [ByteSlice] {
            let unanswered = rounds.flatMap(\.requests) + waiting
            return unanswered.filter { $0.from == member }.map(\.context)
        }

        /// Decodes the round number in a heartbeat's context, or returns zero if there isn't one.
        static func round(_ context: ByteSlice) -> UInt64 { context.count == 8 ? context.view.bigEndian(at: 0) : 0 }

        /// Records a new round, which starts out with the leader's own confirmation.
        mutating func addRound(_ number: UInt64, for requests: [Request], at index: LogIndex, leader: MemberID) {
            var bytes = ByteBuffer(capacity: 8)
            bytes.append(bigEndian: number)
            rounds.append(Round(context: bytes.slice(), index: index, requests: requests, confirmed: [leader]))
        }
    }

    // MARK: - The leader

    /// Requests a read index for a read that a client sent to `member`. A follower forwards the request to the leader.
    mutating func requestReadIndex(_ context: ByteSlice, for member: MemberID, into output: inout Output) {
        guard role == .leader else { return forwardRead(context, for: member, into: &output) }

        // Queue the read for the next round. It can't join one in flight, because a write may have been acknowledged
        // since that round started, and the round's read index wouldn't cover it.
        leaderState.reads.waiting.append(Reads.Request(context: context, from: member))
        beginRoundIfDue(into: &output)
    }

    /// Whether the leader has committed an entry from its own term.
    var hasCommittedOwnTerm: Bool { @inline(__always) get { log.term(at: log.committed) == term } }

    /// Starts a round for the waiting reads, unless one is already in flight or the commit index may be out of date.
    mutating func beginRoundIfDue(into output: inout Output) {
        // A new leader has every committed entry, but may not know that they're all committed. Say its predecessor
        // committed entry 41, replied to the client and crashed before telling the followers. A read at index 40 would
        // miss that write. So the leader waits until it has committed an entry of its own, which covers all earlier
        // ones (paper, section 8).
        guard !leaderState.reads.waiting.isEmpty, leaderState.reads.rounds.isEmpty, hasCommittedOwnTerm else { return }
        beginRound(into: &output)
    }

    /// Whether reads are only waiting for earlier rounds to finish, and there's room for another round.
    package var canPipelineReads: Bool {
        !leaderState.reads.waiting.isEmpty && (1..<Reads.maxRounds).contains(leaderState.reads.rounds.count)
    }

    /// Records the commit index for the waiting reads, and asks the followers whether this member is still the leader.
    mutating func beginRound(into output: inout Output) {
        let requests = exchange(&leaderState.reads.waiting, with: [])

        // A leader that's the only voter has nobody to ask, so it answers right away (Safety.swift).
        if answersReadsAlone { return deliverReadIndex(requests, at: log.committed, into: &output) }

        // The commit index covers every write acknowledged so far, unless there's a newer leader. To rule that out,
        // send heartbeats tagged with the new round's number. Followers echo it (Replication.swift), and `confirmReads`
        // counts their responses.
        readRoundCount += 1
        leaderState.reads.addRound(readRoundCount, for: requests, at: log.committed, leader: id)
        trace.emit(ReadRoundStarted(round: readRoundCount, reads: requests.count, commit: log.committed))
        broadcastHeartbeats(into: &output)
    }

    /// Counts a heartbeat response toward the round identified by `context`.
    mutating func confirmReads(by member: MemberID, context: ByteSlice, into output: inout Output) {
        // The echoed number proves that the follower replied after the round started. A delayed response to an older
        // heartbeat mustn't count toward a newer round, since the follower may have voted for someone else in between.
        guard let offset = leaderState.reads.rounds.firstIndex(where: { $0.context == context }) else { return }
        leaderState.reads.rounds[offset].confirm(by: member)
        finishRoundIfConfirmed(into: &output)
    }

    /// Answers the reads in every round that a quorum has confirmed, and starts the next round if it's due.
    ///
    /// Call this after a membership change too. Removing an unresponsive member can give a round its quorum without
    /// another reply ever arriving.
    mutating func finishRoundIfConfirmed(into output: inout Output) {
        // Find the newest round that a quorum has confirmed. None of those members had voted in a later term when they
        // replied, and any two quorums overlap, so nobody could have won a later election without one of them. There
        // was therefore no newer leader when the round started, and its index covers every write acknowledged by then.
        guard let newest = leaderState.reads.rounds.lastIndex(where: { hasQuorum($0) }) else { return }
        let confirmed = leaderState.reads.rounds[newest]
        trace.emit(ReadRoundConfirmed(round: Reads.round(confirmed.context)))

        // A round is valid for every read that arrived before it started, so it also covers earlier rounds whose
        // heartbeats were lost. It proves nothing about later ones.
        for round in leaderState.reads.rounds[...newest] {
            deliverReadIndex(round.requests, at: confirmed.index, into: &output)
        }
        leaderState.reads.rounds.removeSubrange(...newest)
        beginRoundIfDue(into: &output)
    }

    private func hasQuorum(_ round: Reads.Round) -> Bool {
        quorumResult { round.confirmed.contains($0) ? true : nil } == .won
    }

    /// Delivers each read index (not the data), either to the local caller or to the follower that asked for it.
    private mutating func deliverReadIndex(_ requests: [Reads.Request], at index: LogIndex, into output: inout Output) {
        for request in requests {
            trace.emit(ReadConfirmed(index: index, peer: request.from))
            if request.from == id || request.from == .none {
                output.effects.append(.readIndexReady(index: index, context: request.context))
            } else {
                send(.readIndexResp, to: request.from, into: &output) {
                    $0.index = index
                    $0.entries = [Entry(data: request.context)]
                }
            }
        }
    }

    // MARK: - A follower

    /// Asks the leader for a read index. If there's no known leader, rejects a local read and drops a forwarded one.
    private mutating func forwardRead(_ context: ByteSlice, for member: MemberID, into output: inout Output) {
        guard role == .follower, leader != .none else {
            if member == id { output.effects.append(.rejectRead(context: context)) }
            return
        }

        // The follower can't use its own commit index, which may trail writes the leader has already acknowledged.
        //
        // The message has no term, so the recipient can answer in whichever term it leads by then. Its entry is just a
        // wrapper for the context, and is never appended to the log.
        send(.readIndex, to: leader, into: &output) {
            $0.from = member
            $0.term = .zero
            $0.entries = [Entry(data: context)]
        }
    }

    /// Handles a read that another member has forwarded.
    mutating func receiveReadRequest(_ message: Message, into output: inout Output) {
        guard let context = readContext(of: message, into: &output) else { return }
        requestReadIndex(context, for: message.from, into: &output)
    }

    /// Passes the leader's read index to the caller, which must apply the log that far before serving the read.
    mutating func receiveReadResponse(_ message: Message, into output: inout Output) {
        guard role == .follower, let context = readContext(of: message, into: &output) else { return }
        trace.emit(ReadConfirmed(index: message.index, peer: id))
        output.effects.append(.readIndexReady(index: message.index, context: context))
    }

    /// Extracts a read's context, which is sent as the data of the message's only entry.
    private func readContext(of message: Message, into output: inout Output) -> ByteSlice? {
        if message.entries.count == 1 { return message.entries[0].data }
        reportBad(message, "it does not contain one read", into: &output)
        return nil
    }
}
