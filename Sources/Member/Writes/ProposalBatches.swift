// ProposalBatches.swift: batching many clients' writes into one Raft proposal.
//
// Each turn reads whatever has arrived on all sockets, so sixteen clients with sixteen requests each can deliver 256
// writes at once. Proposing them one by one would be wasteful: a Raft step costs about a microsecond however many
// entries it carries, and every WAL write is a handoff to another thread.
//
// So the member queues the turn's entries and proposes them together at the end. That usually takes one step, one WAL
// write and one message to each follower. If this member is a follower, Raft forwards the batch to the leader.
//
//     turn    put a   put b   txn c   get d   put e   | finishTurn
//     pending [ a     a b     a b c   a b c   a b c e ]----> Raft.propose([a, b, c, e])
//
// Entries also wait in this queue, in order, while there's no leader or the connection to it is congested. If a request
// is canceled or times out (RequestDeadlines.swift) while its entry is pending, we drop the entry. Once it has been
// proposed there's no taking it back, and it may be committed whatever the client does.
//
// To follow a write, skip to `queueEntry` and then `proposePending`, which TurnOrder.swift calls at the end of a turn.
//
// IN ETCD    processInternalRaftRequestOnce in server/etcdserver/v3_server.go proposes each request separately.
// READ NEXT  TurnOrder.swift

import Apply
import Auth
import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import RaftMessages
import Trace
import Work

/// What we remember about a client's entry, from when it's queued (before it's proposed) until it's applied.
struct AwaitedEntry {
    /// How to answer the client once the entry has been applied.
    enum Purpose {
        /// The usual case: send the response right away.
        case client
        /// Hold the response until the compacted history has actually been removed from the database file.
        case physicalCompaction
        /// The client's write didn't fit, so the entry raises the NOSPACE alarm instead and the client gets that error.
        case outOfSpace
        /// Finish a login with the auth token that the entry creates (Passwords.swift).
        indirect case login(PasswordCall)
    }

    /// The request number, which is also encoded in the entry (RequestNumbers.swift).
    let number: UInt64
    let purpose: Purpose
    let byteCount: Int
    /// The trace event that reported the proposal.
    var event = EventSequence.none
}

/// The queue of entries that haven't been proposed yet.
///
/// Entries are deleted lazily. Removing each canceled one from the middle of an array would take quadratic time when
/// thousands time out together. So `drop` only updates the counts, and `sweep` later removes them all in one pass.
private struct PendingEntries {
    struct Origin {
        let number: UInt64
        /// The request that's waiting for the entry, or nil for one of the member's own commands.
        let request: RequestID?
    }

    /// The entries, ordered by request number. `origins` is a parallel array.
    private(set) var entries: [Entry] = []
    private(set) var origins: [Origin] = []
    /// How many entries have been dropped but are still in the arrays, waiting for `sweep`.
    private(set) var droppedCount = 0
    /// The total size of the entries that haven't been dropped.
    private(set) var byteCount = 0

    /// How many entries `sweep` has visited in total, so tests can check its cost.
    private(set) var steps = 0

    private static let byteLimit = threshold(128 << 20, atLeast: 500)

    var isEmpty: Bool { entries.count == droppedCount }

    func isFull(limit: Int, for connection: ClientConnection) -> Bool {
        entries.count - droppedCount >= connection.limit(limit) || byteCount >= connection.limit(Self.byteLimit)
    }

    mutating func add(_ entry: consuming Entry, _ number: UInt64, for request: RequestID?) {
        byteCount += entry.data.count
        entries.append(entry)
        origins.append(Origin(number: number, request: request))
    }

    /// Returns the oldest entries, up to and including the one that brings their size to `bytes`. Call `sweep` first.
    func first(bytes: Int) -> [Entry] {
        if byteCount <= bytes { return entries }
        var total = 0
        let prefix = entries.prefix { entry in
            defer { total += entry.data.count }
            return total < bytes
        }
        return Array(prefix)
    }

    /// Removes the oldest `count` entries once they've been proposed. Call `sweep` first.
    mutating func removeFirst(_ count: Int) {
        for position in 0..<count { byteCount -= entries[position].data.count }
        entries.removeFirst(count)
        origins.removeFirst(count)
    }

    /// Drops an entry whose request has been removed from `WaitingRequests`. Returns false if it's too late because the
    /// entry has already been proposed.
    mutating func drop(_ entry: AwaitedEntry) -> Bool {
        // There's no need to search. Entries are queued in request number order and proposed from the front, so this
        // one is still here unless its number is lower than the first one's.
        guard let first = origins.first, entry.number >= first.number else { return false }
        byteCount -= entry.byteCount
        droppedCount += 1
        return true
    }

    /// Removes one of the member's own commands, if it's still pending.
    mutating func withdraw(_ number: UInt64) {
        guard let position = origins.firstIndex(where: { $0.number == number }) else { return }
        byteCount -= entries.remove(at: position).data.count
        origins.remove(at: position)
    }

    /// Removes the dropped entries, keeping the others in order.
    mutating func sweep(_ waiting: borrowing WaitingRequests) {
        guard droppedCount > 0 else { return }
        steps += entries.count

        // `drop` didn't mark anything, so we recognize a dropped entry by the fact that no request is waiting for its
        // number anymore. The member's own commands have no request and always stay. Survivors slide forward over the
        // gaps.
        var kept = 0
        for position in entries.indices {
            if let request = origins[position].request {
                guard case .entry(let entry)? = waiting[request]?.work, entry.number == origins[position].number else {
                    continue
                }
            }
            if kept < position {
                entries[kept] = entries[position]
                origins[kept] = origins[position]
            }
            kept += 1
        }
        entries.removeSubrange(kept...)
        origins.removeSubrange(kept...)
        droppedCount = 0
    }
}

extension Entry {
    /// Creates the entry for a command that the member issues itself. Pass `authRevision` to run it as root. That's
    /// needed to revoke a lease while auth is enabled, since deleting the lease's keys requires write permission.
    init(_ command: InternalRaftRequest.Command, number: UInt64, byRootAt authRevision: UInt64? = nil) {
        var header = RequestHeader(id: number)
        if let authRevision {
            header.username = "root"
            header.authRevision = authRevision
        }
        self.init(data: InternalRaftRequest(command: command, header: header).encoded())
    }
}

/// Queues this member's new entries and proposes them to Raft in batches.
struct ProposalBatches {
    /// With at least this many uncommitted entries, the leader holds back new ones to build a larger batch.
    private static let batchingThreshold = threshold(8, atLeast: 1)
    /// About how much a follower forwards in one message. Its heartbeat responses and acknowledgments share the
    /// connection, and mustn't be stuck behind many megabytes of proposals.
    private static let forwardedBytes = threshold(256 << 10, atLeast: 1)

    private var pending = PendingEntries()
    /// Whether the connection to the leader has a backlog.
    var isLeaderCongested = false
    /// Whether this follower has just forwarded a batch and has more entries for the next turn.
    private var hasMoreToForward = false
    /// The latest time until which the leader may hold back the next batch.
    private var collectsUntil: Int64 = 0

    var count: Int { pending.origins.count }
    var byteCount: Int { pending.byteCount }
    var steps: Int { pending.steps }

    // MARK: Client requests

    /// Returns "too many requests" if the member is too overloaded to accept a write, or nil otherwise. A write that's
    /// rejected this way never left the member, so it's safe to retry.
    func backlogRejection(of kind: Command.Kind, _ call: Call, _ shared: borrowing SharedState) -> APIError? {
        // Writes can pile up at two points: before they're proposed, and between being committed and applied. We can't
        // refuse a committed entry, so backpressure for both has to happen here. Connections with few requests get a
        // higher limit, which stops one busy client from locking out the rest (ClientConnection.swift).
        let backlog = shared.raft.committed > shared.applied ? shared.raft.committed - shared.applied : 0
        let isFull = pending.isFull(limit: shared.options.waitingRequests, for: call.connection)
        let limit = shared.options.backlogEntries * (shared.options.prefersRevocations && kind == .leaseRevoke ? 2 : 1)
        return backlog > call.connection.limit(limit) || isFull ? .tooManyRequests : nil
    }

    /// Turns a client's request into an entry and queues it, or rejects the call. `error` is the result of any checks
    /// that the caller has already made.
    mutating func queueRequest(
        _ kind: Command.Kind, _ request: ByteView, of call: Call, unless error: APIError? = nil,
        for purpose: AwaitedEntry.Purpose = .client, _ shared: inout SharedState, into output: inout Output
    ) throws(WireError) {
        if let error = shared.versionOrLearnerError() ?? error ?? backlogRejection(of: kind, call, shared) {
            return shared.reject(call, error, into: &output)
        }

        // etcd 3.7 can't decode an entry whose user name isn't UTF-8, although older versions can create such a user.
        guard call.identity.name.isEmpty || call.identity.name.utf8Text != nil else {
            return shared.reject(call, .permissionDenied, into: &output)
        }

        // Wrap the request with a unique number, so we can find its client again when the entry is applied. Include the
        // user too: every member checks permissions when it applies the entry, but only this one knows who sent it.
        let number = shared.numbers.next()
        let caller = call.identity.caller(atAuthRevision: shared.state.auth.revision)
        let data =
            kind == .txn
            ? Command.txn(request, number: number, from: caller)
            : try Command.data(kind, request, number: number, from: caller)
        queueEntry(data, number, of: call, for: purpose, &shared, into: &output)
    }

    /// Like `queueRequest`, but for a request that this member has modified and has to encode again.
    mutating func queueRewritten(
        _ kind: Command.Kind, _ request: some WireMessage, of call: Call, for purpose: AwaitedEntry.Purpose = .client,
        _ shared: inout SharedState, into output: inout Output
    ) {
        let message = request.encoded()
        do throws(WireError) {
            try queueRequest(kind, message.view, of: call, for: purpose, &shared, into: &output)
        } catch {
            // We've just encoded the request, so the problem can only be one of the client's strings.
            output.effects.append(.malformed(call.id, error))
        }
        withExtendedLifetime(message) {}
    }

    /// Adds a client's entry to the next batch, unless it's too large. The call then waits for the entry to be applied.
    mutating func queueEntry(
        _ data: ByteSlice, _ number: UInt64, of call: Call, for purpose: AwaitedEntry.Purpose = .client,
        as type: EntryType = .normal, _ shared: inout SharedState, into output: inout Output
    ) {
        guard data.count <= shared.options.requestLimitBytes else {
            return shared.reject(call, .requestTooLarge, into: &output)
        }

        // Park the call, and map the entry's number to it. Applying.swift looks it up there when it's time to reply.
        shared.wait(call, for: .entry(AwaitedEntry(number: number, purpose: purpose, byteCount: data.count)))
        shared.numbers.add(number, for: call.id)
        pending.add(Entry(type: type, data: data), number, for: call.id)
    }

    /// Forgets the entry for a request that was canceled or timed out. Returns true if the write definitely won't
    /// happen, or false if it has already been proposed and may still be committed.
    mutating func drop(_ entry: AwaitedEntry, _ shared: inout SharedState) -> Bool {
        shared.numbers.take(entry.number)
        guard pending.drop(entry) else { return false }

        // Without a leader, nothing gets proposed and dropped entries would pile up in memory. Sweeping them out once
        // they make up half the queue prevents that, at a constant amortized cost per drop.
        if pending.droppedCount * 2 >= pending.entries.count { pending.sweep(shared.waiting) }
        return true
    }

    // MARK: The member's own commands

    /// Queues a command that the member issues itself, such as raising an alarm. No client waits for it.
    mutating func queueOwnCommand(_ command: InternalRaftRequest.Command, _ shared: inout SharedState) {
        let number = shared.numbers.next()
        pending.add(Entry(command, number: number), number, for: nil)
    }

    mutating func queueOwnCommand(_ data: ByteSlice, _ number: UInt64) {
        pending.add(Entry(data: data), number, for: nil)
    }

    /// Takes back one of the member's own commands if it's still pending, so it won't be forwarded to a new leader.
    mutating func withdraw(_ number: UInt64) { pending.withdraw(number) }

    // MARK: Proposing

    /// When `proposePending` should run again even if no input arrives, or nil if there's no need.
    func nextWake(_ shared: borrowing SharedState) -> Int64? { hasMoreToForward ? .atOnce : batchDeadline(shared) }

    /// When the leader has to propose the entries it's holding back, or nil if it isn't holding any back.
    private func batchDeadline(_ shared: borrowing SharedState) -> Int64? {
        // Every batch costs each follower a message, an fsync and a reply, so under load it pays to send fewer, larger
        // ones. While 8 or more entries are uncommitted, the leader collects new ones over several turns, until at most
        // 10 ms after its previous batch:
        //
        //     turn 1, 20 puts    turn 2, 15 puts    turn 3, 12 puts    turn 4, the first 20 are committed
        //     propose 20 -----------------------------------------------> propose 27
        //
        // With a hundred clients, this saves a tenth of the CPU time across all members. A few clients writing one key
        // at a time never reach the threshold, so their latency is unaffected.
        guard !pending.isEmpty, shared.isLeader, !shared.raft.isOnlyVoter, shared.now < collectsUntil else {
            return nil
        }
        return shared.raft.last >= shared.raft.committed + Self.batchingThreshold ? collectsUntil : nil
    }

    /// Proposes the next batch of pending entries, if there's a leader that can take it.
    mutating func proposePending(
        _ shared: inout SharedState, _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        hasMoreToForward = false

        // Raft rejects proposals when there's no leader. By holding on to them, we turn a short election into a delay
        // for clients rather than an error. A follower also waits while its connection to the leader is congested, and
        // a busy leader waits up to 10 ms to build a larger batch (`batchDeadline`).
        guard !pending.isEmpty, shared.raft.leader != .none, batchDeadline(shared) == nil else { return }
        guard shared.isLeader || !isLeaderCongested else { return }
        collectsUntil = shared.now + 10

        // Remove the dropped entries, so we don't propose a write that we've already given up on.
        pending.sweep(shared.waiting)

        // The leader appends everything to its Raft log in one step. A follower forwards a limited amount per turn, so
        // its other messages to the leader can get through in between.
        let last = consensus.status.last
        let batch = pending.first(bytes: shared.isLeader ? .max : Self.forwardedBytes)
        let count = batch.count
        let isAccepted = consensus.propose(consume batch, into: &output)

        // Raft can still reject the batch, for example during a leadership transfer or when it has too much uncommitted
        // data. The entries stay pending, and we try again next turn.
        guard isAccepted else { return }
        if shared.trace.isOn { reportProposed(count, after: last, consensus.status, &shared) }

        // Accepted doesn't mean committed. A forwarded batch can get lost, and a new leader can overwrite the entries.
        // But we never propose them again, because the first attempt may have survived and the writes would then be
        // applied twice. If an entry is lost, its request times out.
        pending.removeFirst(count)
        hasMoreToForward = !pending.isEmpty
    }

    /// Emits a trace event for each entry in the batch. It only includes the log index if this member appended the
    /// entry as leader, since a follower doesn't know where its entries will end up.
    private func reportProposed(_ count: Int, after last: LogIndex, _ raft: RaftStatus, _ shared: inout SharedState) {
        let isOurs = raft.isLeader && raft.last >= last + count
        for (position, origin) in pending.origins.prefix(count).enumerated() {
            let request = origin.request.flatMap { shared.waiting[$0] }
            let arrival = request?.call.arrival ?? .none
            var proposal = RequestProposed(
                request: arrival, id: origin.number, index: isOurs ? last + (position + 1) : .zero,
                term: isOurs ? raft.term : .zero, sizeBytes: pending.entries[position].data.count)

            // The alarm that replaces a write isn't that write, which never enters the log.
            if case .entry(let entry) = request?.work, case .outOfSpace = entry.purpose { proposal.request = .none }

            let event = shared.trace.emit(proposal, because: arrival)
            if let request, case .entry(var entry) = request.work {
                entry.event = event
                shared.waiting.update(request.call.id, .entry(entry))
            }
        }
    }
}
