// ProposalBatches.swift: how the writes of many clients become one Raft proposal.
//
// One pass of the event loop reads whatever has arrived on all sockets. Sixteen clients with sixteen requests each make
// 256 writes at once. A Raft step costs about a microsecond however many entries it carries, and each log write is a
// call to another thread. The member therefore collects the entries of a turn and proposes them together at the end:
// one step, one log write, and one message to each follower. If this member is a follower, Raft sends the batch to the
// leader.
//
//     turn    put a   put b   txn c   get d   put e   | finishTurn
//     pending [ a     a b     a b c   a b c   a b c e ]----> Raft.propose([a, b, c, e])
//
// IN A CLUSTER, a batch also costs each follower a message, a sync and a reply. While 8 or more entries are not
// committed yet, the leader collects new ones over several turns, for at most 10 ms:
//
//     turn 1, 20 puts    turn 2, 15 puts    turn 3, 12 puts    turn 4, the first 20 are committed
//     propose 20 -----------------------------------------------> propose 27
//
// With a hundred clients, this saves a tenth of the CPU time of all members. The writes of a few clients never wait.
//
// Pending entries also wait, in order, while there's no leader or the connection to it is congested. An entry is dropped
// when its request times out (RequestDeadlines.swift) or is canceled, but only until it's proposed: after that, it may be
// committed whatever the client does. When the queue is full, or applying lags too far behind committing, new writes
// fail with "too many requests". They never left this member, so they're safe to retry.
//
// IN ETCD    processInternalRaftRequestOnce in server/etcdserver/v3_server.go proposes each request by itself.
// READ NEXT  ConsensusHalf.swift

import Auth
import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import RaftMessages
import StateMachine
import Trace
import Work

/// A client's entry, from the moment when the request is accepted until the entry is applied.
struct ProposedEntry {
    enum Purpose {
        /// Its client gets the response.
        case client
        /// The client gets it once the history that its compaction removes is gone from the database file.
        case physicalCompaction
        /// The entry raises the alarm NOSPACE, because the client's write did not fit. The client gets that error.
        case outOfSpace
        /// The entry creates a token for a client (Passwords.swift).
        indirect case login(PasswordCall)
    }

    let number: UInt64
    let purpose: Purpose
    let byteCount: Int
    /// The trace event that reported the proposal.
    var event = EventSequence.none
}

/// Entries that were not proposed yet.
private struct PendingEntries {
    struct Origin {
        let number: UInt64
        /// The request that waits for the entry. Nil for a command of the member itself.
        let request: RequestID?
    }

    /// Ordered by request number.
    private(set) var entries: [Entry] = []
    private(set) var origins: [Origin] = []
    /// The entries whose requests have been cancelled or have expired. They stay here until `pack`.
    private(set) var droppedCount = 0
    private(set) var byteCount = 0

    /// How many entries have been visited to remove dropped ones.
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

    /// The oldest entries, up to and including the one that reaches `bytes`.
    func first(bytes: Int) -> [Entry] {
        if byteCount <= bytes { return entries }
        var total = 0
        let prefix = entries.prefix { entry in
            defer { total += entry.data.count }
            return total < bytes
        }
        return Array(prefix)
    }

    /// Removes the oldest entries, which have been proposed. Call `pack` first.
    mutating func removeFirst(_ count: Int) {
        for position in 0..<count { byteCount -= entries[position].data.count }
        entries.removeFirst(count)
        origins.removeFirst(count)
    }

    /// Drops the entry of a request that has left the table. Returns false if the entry is not here: then it was
    /// proposed, and may be committed.
    mutating func drop(_ entry: ProposedEntry) -> Bool {
        guard let first = origins.first, entry.number >= first.number else { return false }
        byteCount -= entry.byteCount
        droppedCount += 1
        return true
    }

    /// Removes a command of the member itself, if it is still here.
    mutating func withdraw(_ number: UInt64) {
        guard let position = origins.firstIndex(where: { $0.number == number }) else { return }
        byteCount -= entries.remove(at: position).data.count
        origins.remove(at: position)
    }

    /// Removes the dropped entries.
    mutating func pack(_ waiting: borrowing WaitingRequests) {
        guard droppedCount > 0 else { return }
        steps += entries.count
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
    /// The entry for a command of the member itself. Revoking a lease deletes its keys, which needs permission to write
    /// them. While auth is enabled, the command is therefore one of the user root, at this auth revision.
    init(_ command: InternalRaftRequest.Command, number: UInt64, byRootAt authRevision: UInt64? = nil) {
        var header = RequestHeader(id: number)
        if let authRevision {
            header.username = "root"
            header.authRevision = authRevision
        }
        self.init(data: InternalRaftRequest(command: command, header: header).encoded())
    }
}

/// The entries of this member on their way to Raft.
struct Proposals {
    /// With so many entries that are not committed, a leader collects the next ones.
    private static let busyEntries = threshold(8, atLeast: 1)
    /// About how much a follower forwards in one message. Its heartbeat responses and acknowledgments share the
    /// connection, and mustn't be stuck behind many megabytes of proposals.
    private static let forwardedBytes = threshold(256 << 10, atLeast: 1)

    private var pending = PendingEntries()
    /// Whether the connection to the leader has a backlog.
    var isLeaderCongested = false
    /// Whether this follower has just forwarded a batch and has more entries for the next turn.
    private var hasMoreToForward = false
    /// Until when a leader may collect entries for the next proposal.
    private var collectsUntil: Int64 = 0

    var count: Int { pending.origins.count }
    var byteCount: Int { pending.byteCount }
    var steps: Int { pending.steps }

    // MARK: Requests of clients

    /// The error for new writes while applying lags too far behind committing or too many entries are pending.
    func backlogRejection(of kind: Command.Kind, _ call: Call, _ shared: borrowing SharedState) -> APIError? {
        let backlog = shared.raft.committed > shared.applied ? shared.raft.committed - shared.applied : 0
        let isFull = pending.isFull(limit: shared.options.waitingRequests, for: call.connection)
        let limit = shared.options.backlogEntries * (shared.options.prefersRevocations && kind == .leaseRevoke ? 2 : 1)
        return backlog > call.connection.limit(limit) || isFull ? .tooManyRequests : nil
    }

    /// Turns a client's request into a command and adds it to the batch, unless a check rejects it.
    mutating func queueRequest(
        _ kind: Command.Kind, _ request: ByteView, of call: Call, unless error: APIError? = nil,
        for purpose: ProposedEntry.Purpose = .client, _ shared: inout SharedState, into output: inout Output
    ) throws(WireError) {
        if let error = shared.rejection() ?? error ?? backlogRejection(of: kind, call, shared) {
            return shared.reject(call, error, into: &output)
        }
        let number = shared.numbers.next()
        let caller = call.identity.caller(atAuthRevision: shared.state.auth.revision)
        let data =
            kind == .txn
            ? Command.txn(request, number: number, from: caller)
            : try Command.data(kind, request, number: number, from: caller)
        queueEntry(data, number, of: call, for: purpose, &shared, into: &output)
    }

    /// The same for a request that this member has changed.
    mutating func queueRewritten(
        _ kind: Command.Kind, _ request: some WireMessage, of call: Call, for purpose: ProposedEntry.Purpose = .client,
        _ shared: inout SharedState, into output: inout Output
    ) {
        let message = request.encoded()
        do throws(WireError) {
            try queueRequest(kind, message.view, of: call, for: purpose, &shared, into: &output)
        } catch { preconditionFailure("a request of this member cannot be decoded: \(error)") }
        withExtendedLifetime(message) {}
    }

    /// Adds a client's entry to the batch that `finishTurn` proposes.
    mutating func queueEntry(
        _ data: ByteSlice, _ number: UInt64, of call: Call, for purpose: ProposedEntry.Purpose = .client,
        as type: EntryType = .normal, _ shared: inout SharedState, into output: inout Output
    ) {
        guard data.count <= shared.options.requestLimitBytes else {
            return shared.reject(call, .requestTooLarge, into: &output)
        }
        shared.wait(call, for: .entry(ProposedEntry(number: number, purpose: purpose, byteCount: data.count)))
        shared.numbers.add(number, for: call.id)
        pending.add(Entry(type: type, data: data), number, for: call.id)
    }

    /// Forgets the entry of a request that was cancelled or has expired. Returns false if the entry was proposed, and
    /// may still be committed.
    mutating func drop(_ entry: ProposedEntry, _ shared: inout SharedState) -> Bool {
        shared.numbers.take(entry.number)
        guard pending.drop(entry) else { return false }
        // Packing when half of the entries are dropped makes a drop cheap on average, and limits the memory while there
        // is no leader.
        if pending.droppedCount * 2 >= pending.entries.count { pending.pack(shared.waiting) }
        return true
    }

    // MARK: Commands of this member

    /// Adds a command of this member itself, which no request waits for.
    mutating func queueOwnCommand(_ command: InternalRaftRequest.Command, _ shared: inout SharedState) {
        let number = shared.numbers.next()
        pending.add(Entry(command, number: number), number, for: nil)
    }

    mutating func queueOwnCommand(_ data: ByteSlice, _ number: UInt64) {
        pending.add(Entry(data: data), number, for: nil)
    }

    /// Makes sure that such a command is not forwarded to another leader.
    mutating func withdraw(_ number: UInt64) { pending.withdraw(number) }

    // MARK: Proposing

    func nextWake(_ shared: borrowing SharedState) -> Int64? { hasMoreToForward ? .atOnce : batchDeadline(shared) }

    /// When the collected entries are proposed at the latest. Nil unless this leader waits for more entries.
    private func batchDeadline(_ shared: borrowing SharedState) -> Int64? {
        guard !pending.isEmpty, shared.isLeader, !shared.raft.isOnlyVoter, shared.now < collectsUntil else {
            return nil
        }
        return shared.raft.last >= shared.raft.committed + Self.busyEntries ? collectsUntil : nil
    }

    /// Proposes the next batch of pending entries, if there's a leader that can take it.
    mutating func proposePending(
        _ shared: inout SharedState, _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        hasMoreToForward = false
        guard !pending.isEmpty, shared.raft.leader != .none, batchDeadline(shared) == nil else { return }
        guard shared.isLeader || !isLeaderCongested else { return }
        collectsUntil = shared.now + 10
        pending.pack(shared.waiting)

        let last = consensus.status.last
        let batch = pending.first(bytes: shared.isLeader ? .max : Self.forwardedBytes)
        let count = batch.count
        let isAccepted = consensus.propose(consume batch, into: &output)
        if shared.trace.isOn { reportProposed(count, after: last, consensus.status, &shared) }

        // Raft rejects proposals during a leadership transfer, for example. They stay pending for the next leader.
        guard isAccepted else { return }
        pending.removeFirst(count)
        hasMoreToForward = !pending.isEmpty
    }

    /// Reports each proposed entry: with its index if this member leads, and without one if it was sent to the leader.
    private func reportProposed(_ count: Int, after last: LogIndex, _ raft: RaftStatus, _ shared: inout SharedState) {
        let isOurs = raft.isLeader && raft.last >= last + count
        for (position, origin) in pending.origins.prefix(count).enumerated() {
            let request = origin.request.flatMap { shared.waiting[$0] }
            let arrival = request?.call.arrival ?? .none
            let event = shared.trace.emit(
                RequestProposed(
                    request: arrival, id: origin.number, index: isOurs ? last + (position + 1) : .zero,
                    term: isOurs ? raft.term : .zero, sizeBytes: pending.entries[position].data.count), because: arrival
            )
            if let request, case .entry(var entry) = request.work {
                entry.event = event
                shared.waiting.update(request.call.id, .entry(entry))
            }
        }
    }
}
