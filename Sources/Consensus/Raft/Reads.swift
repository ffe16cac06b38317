// Reads.swift: linearizable reads that write nothing to the log.
//
// A read is LINEARIZABLE if it returns the result of every write that was acknowledged before the read began. A leader
// cannot guarantee this by itself: if it was cut off, the others may have elected a new leader and committed more
// writes, and a client of the old leader would read outdated values. The leader could append each read to the log, like
// a write. Asking the followers is cheaper (ReadIndex; thesis 6.4):
//
//     1  Store the current commit index.
//     2  Ask all members with a heartbeat whether this leader still leads. This is a ROUND.
//     3  Wait until a majority has confirmed it.
//     4  Answer the read when the state machine has applied the stored index.
//
// This is enough, because a member that confirms has not voted in a later term yet, and no member can be elected
// without a vote from this majority. When the round began, there was no later leader, and every acknowledged write was
// at or before the stored index.
//
//     client    leader                    followers
//       | read    | index = commit = 41        |
//       |-------->| heartbeat, context 7 ----->|
//       |         |<----------- confirms 7 ----|   a majority, with the leader itself
//       |<--------| may read at 41             |
//
// A follower asks the leader for the index, and then reads from its own state machine.
//
// IN ETCD    read_only.go in the library raft: readOnly.
// READ NEXT  Transfer.swift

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
        /// A read that a client has sent to the member `from`.
        struct Request: Sendable {
            var context: ByteSlice
            var from: MemberID
        }

        /// One round of heartbeats, and the reads that wait for it.
        struct Round: Sendable {
            /// The round's number as bytes. Heartbeats carry it, and followers echo it in their responses.
            let context: ByteSlice
            /// The commit index when the round started.
            let index: LogIndex
            let requests: [Request]
            /// The members that have confirmed the round.
            var confirmed: [MemberID]
        }

        /// Limits the heartbeats that a leader sends while it gets no responses.
        static var maxRounds: Int { 32 }

        /// Reads for the next round.
        var waiting: [Request] = []
        /// The rounds in flight, oldest first.
        var rounds: [Round] = []
        /// The number of the newest round.
        var lastRound: UInt64 = 0

        var isEmpty: Bool { waiting.isEmpty && rounds.isEmpty }
        /// Regular heartbeats repeat the newest round, in case its own heartbeats were lost.
        var context: ByteSlice { rounds.last?.context ?? ByteSlice() }

        /// Removes all reads when the leader steps down. Returns those of its own clients.
        mutating func abandon(of id: MemberID) -> [ByteSlice] {
            guard !isEmpty else { return [] }
            let own = (rounds.flatMap(\.requests) + waiting).filter { $0.from == id }.map(\.context)
            self = Reads(lastRound: lastRound)
            return own
        }

        /// The round in a heartbeat's context; zero if the context is not a round.
        static func round(_ context: ByteSlice) -> UInt64 { context.count == 8 ? context.view.bigEndian(at: 0) : 0 }

        mutating func addRound(for requests: [Request], at index: LogIndex, confirmedBy leader: MemberID) {
            lastRound += 1
            var bytes = ByteBuffer(capacity: 8)
            bytes.append(bigEndian: lastRound)
            rounds.append(Round(context: bytes.slice(), index: index, requests: requests, confirmed: [leader]))
        }
    }

    // MARK: - The leader

    /// Handles a read. `member` is the member to which the client has sent it.
    ///
    /// Lease-based reads, an option, skip the round. A majority that has replied within an election timeout elects no
    /// other leader meanwhile, IF all clocks run at the same rate, no process is suspended for long, and no member
    /// restarts and forgets its leader. A virtual machine that is paused for a second breaks this, and no error shows
    /// it, which is why they are off by default.
    mutating func read(_ context: ByteSlice, for member: MemberID, into output: inout Output) {
        guard role == .leader else { return forwardRead(context, for: member, into: &output) }
        reads.waiting.append(Reads.Request(context: context, from: member))
        beginRoundIfDue(into: &output)
    }

    /// Whether an entry of this leader's term is committed.
    var hasCommittedOwnTerm: Bool { @inline(__always) get { log.term(at: log.committed) == term } }

    /// Begins a round for the waiting reads, unless another one is in progress or the commit index may be too low.
    ///
    /// A new leader waits until an entry of its own term is committed. Only then does its commit index include
    /// everything that earlier leaders have committed.
    mutating func beginRoundIfDue(into output: inout Output) {
        guard !reads.waiting.isEmpty, reads.rounds.isEmpty, hasCommittedOwnTerm else { return }
        beginRound(into: &output)
    }

    /// Whether reads are only waiting for earlier rounds to finish, and there's room for another round.
    package var canPipelineReads: Bool { !reads.waiting.isEmpty && (1..<Reads.maxRounds).contains(reads.rounds.count) }

    /// How many rounds this member has started.
    package var readRoundCount: UInt64 { reads.lastRound }

    /// Records the commit index for the waiting reads, and asks the followers whether this member is still the leader.
    mutating func beginRound(into output: inout Output) {
        let requests = exchange(&reads.waiting, with: [])
        if answersReadsAlone { return answerReads(requests, at: log.committed, into: &output) }
        reads.addRound(for: requests, at: log.committed, confirmedBy: id)
        trace.emit(ReadRoundStarted(round: reads.lastRound, reads: requests.count, commit: log.committed))
        broadcastHeartbeats(into: &output)
    }

    /// Counts a heartbeat response as a confirmation of the round that its context names.
    mutating func confirmReads(by member: MemberID, context: ByteSlice, into output: inout Output) {
        guard let position = reads.rounds.firstIndex(where: { $0.context == context }) else { return }
        if !reads.rounds[position].confirmed.contains(member) { reads.rounds[position].confirmed.append(member) }
        finishRoundIfConfirmed(into: &output)
    }

    /// Answers the reads of a round that a quorum has confirmed, and begins the next round if it's due.
    ///
    /// This is also necessary after a membership change. If the missing members were removed, the round may already
    /// have its quorum, and no other reply will come.
    mutating func finishRoundIfConfirmed(into output: inout Output) {
        guard role == .leader, let position = reads.rounds.lastIndex(where: { hasQuorum($0) }) else { return }
        let confirmed = reads.rounds[position]
        trace.emit(ReadRoundConfirmed(round: Reads.round(confirmed.context)))

        // A round is valid for every read that arrived before it started, so it also covers earlier rounds whose
        // heartbeats were lost. It proves nothing about later ones.
        for round in reads.rounds[...position] { answerReads(round.requests, at: confirmed.index, into: &output) }
        reads.rounds.removeSubrange(...position)
        beginRoundIfDue(into: &output)
    }

    private func hasQuorum(_ round: Reads.Round) -> Bool {
        quorumResult { round.confirmed.contains($0) ? true : nil } == .won
    }

    private mutating func answerReads(_ requests: [Reads.Request], at index: LogIndex, into output: inout Output) {
        for request in requests {
            trace.emit(ReadConfirmed(index: index, peer: request.from))
            if request.from == id || request.from == .none {
                output.effects.append(.replyToRead(index: index, context: request.context))
            } else {
                send(.readIndexResp, to: request.from, into: &output) {
                    $0.index = index
                    $0.entries = [Entry(data: request.context)]
                }
            }
        }
    }

    // MARK: - A follower

    private mutating func forwardRead(_ context: ByteSlice, for member: MemberID, into output: inout Output) {
        guard role == .follower, leader != .none else {
            if member == id { output.effects.append(.rejectRead(context: context)) }
            return
        }
        send(.readIndex, to: leader, into: &output) {
            $0.from = member
            // Like a proposal, a read belongs to no term: the leader at its arrival answers it.
            $0.term = .zero
            $0.entries = [Entry(data: context)]
        }
    }

    mutating func receiveReadRequest(_ message: Message, into output: inout Output) {
        guard let context = readContext(of: message, into: &output) else { return }
        read(context, for: message.from, into: &output)
    }

    mutating func receiveReadResponse(_ message: Message, into output: inout Output) {
        guard role == .follower, let context = readContext(of: message, into: &output) else { return }
        trace.emit(ReadConfirmed(index: message.index, peer: id))
        output.effects.append(.replyToRead(index: message.index, context: context))
    }

    /// Returns the context of a read, which travels as the data of a single entry.
    private func readContext(of message: Message, into output: inout Output) -> ByteSlice? {
        if message.entries.count == 1 { return message.entries[0].data }
        reportBad(message, "it does not contain one read", into: &output)
        return nil
    }
}
