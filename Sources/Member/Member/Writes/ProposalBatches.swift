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
// WITHOUT A LEADER the pending entries wait, in order, until there is one. An entry is dropped when its request times
// out (RequestDeadlines.swift) or its client cancels the call. That is possible only before the entry is proposed:
// afterwards it may be committed whatever the client does. Clients get the error "too many requests" when the number or
// the total size of pending entries is at its limit, and when applying lags too far behind committing.
//
// IN ETCD    processInternalRaftRequestOnce in server/etcdserver/v3_server.go proposes each request by itself.
// READ NEXT  ConsensusHalf.swift

import Backend
import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Raft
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

    private static let byteLimit = threshold(64 << 20, atLeast: 500)

    var isEmpty: Bool { entries.count == droppedCount }

    func isFull(limit: Int, for connection: ClientConnection) -> Bool {
        entries.count - droppedCount >= connection.limit(limit) || byteCount >= connection.limit(Self.byteLimit)
    }

    mutating func add(_ entry: consuming Entry, _ number: UInt64, for request: RequestID?) {
        byteCount += entry.data.count
        entries.append(entry)
        origins.append(Origin(number: number, request: request))
    }

    mutating func append(_ others: PendingEntries) {
        for position in others.entries.indices {
            add(others.entries[position], others.origins[position].number, for: others.origins[position].request)
        }
    }

    /// Keeps the capacity.
    mutating func removeAll() {
        entries.removeAll(keepingCapacity: true)
        origins.removeAll(keepingCapacity: true)
        droppedCount = 0
        byteCount = 0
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
            if let request = origins[position].request, !waiting.isWaiting(request, forEntry: origins[position].number)
            {
                continue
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

extension WaitingRequests {
    fileprivate func isWaiting(_ request: RequestID, forEntry number: UInt64) -> Bool {
        if case .entry(let entry)? = self[request]?.work { entry.number == number } else { false }
    }
}

extension Entry {
    /// The entry for a command of the leader itself. Revoking a lease deletes its keys, which needs permission to write
    /// them. While auth is enabled, the command is therefore one of the user root, at this auth revision.
    init(_ command: InternalRaftRequest.Command, number: UInt64, byRootAt authRevision: UInt64?) {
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
    fileprivate static let busyEntries = threshold(8, atLeast: 1)

    fileprivate var pending = PendingEntries()
    /// The entries that are being proposed. Empty at other times.
    fileprivate var current = PendingEntries()
    /// Until when a leader may collect entries for the next proposal.
    fileprivate var collectsUntil: Int64 = 0

    var count: Int { pending.origins.count + current.origins.count }
    var byteCount: Int { pending.byteCount + current.byteCount }
    fileprivate var steps: Int { pending.steps + current.steps }
}

extension ServingHalf {
    /// The error for new writes while applying lags too far behind committing or too many entries are pending.
    func backlogRejection(of kind: Command.Kind) -> APIError? {
        let backlog = raft.committed > applied ? raft.committed - applied : 0
        let isFull = proposals.pending.isFull(limit: options.waitingRequests, for: connection)
        let limit = options.backlogEntries * (kind == .leaseRevoke && options.prefersRevocations ? 2 : 1)
        return backlog > connection.limit(limit) || isFull ? .tooManyRequests : nil
    }

    // MARK: Requests of clients

    /// Turns a client's request into a command and adds it to the batch, unless a check rejects it.
    mutating func queueRequest(
        _ kind: Command.Kind, _ request: ByteView, _ id: RequestID, _ arrival: EventSequence,
        unless error: APIError? = nil, for purpose: ProposedEntry.Purpose = .client, into output: inout Output
    ) throws(WireError) {
        if let error = rejection() ?? error ?? backlogRejection(of: kind) {
            reject(id, error, arrival: arrival, into: &output)
            return
        }
        let number = numbers.next()
        let data =
            kind == .txn
            ? Command.txn(request, number: number, from: caller)
            : try Command.data(kind, request, number: number, from: caller)
        queueEntry(data, number, id, arrival, for: purpose, into: &output)
    }

    /// Adds a client's entry to the batch that `finishTurn` proposes.
    mutating func queueEntry(
        _ data: ByteSlice, _ number: UInt64, _ id: RequestID, _ arrival: EventSequence,
        for purpose: ProposedEntry.Purpose, as type: EntryType = .normal, into output: inout Output
    ) {
        guard data.count <= options.requestLimitBytes else {
            reject(id, .requestTooLarge, arrival: arrival, into: &output)
            return
        }
        let entry = ProposedEntry(number: number, purpose: purpose, byteCount: data.count)
        waiting.add(id, arrival, at: now, .entry(entry))
        numbers.add(number, for: id)
        proposals.pending.add(Entry(type: type, data: data), number, for: id)
    }

    /// Removes and returns the request that waits for this applied entry. Nil if another member has proposed the entry,
    /// or the request was cancelled or has expired.
    mutating func takeRequest(
        forEntry number: UInt64
    ) -> (id: RequestID, arrival: EventSequence, entry: ProposedEntry)? {
        guard let id = numbers.take(number), let (arrival, entry) = waiting.takeEntry(id) else { return nil }
        return (id, arrival, entry)
    }

    /// Forgets the entry of a request that was cancelled or has expired. Returns false if the entry was proposed, and
    /// may still be committed.
    @discardableResult
    mutating func drop(_ entry: ProposedEntry) -> Bool {
        numbers.take(entry.number)
        guard proposals.pending.drop(entry) else { return false }
        // Packing when half of the entries are dropped makes a drop cheap on average, and limits the memory while there
        // is no leader.
        if proposals.pending.droppedCount * 2 >= proposals.pending.entries.count { proposals.pending.pack(waiting) }
        return true
    }

    var queueSteps: Int { waiting.taken + numbers.steps + proposals.steps + leaseCalls.steps }

    // MARK: Commands of this member

    /// Adds a command of this member itself, which no request waits for.
    mutating func queueOwnCommand(_ command: InternalRaftRequest.Command) {
        let (data, number) = encode(command)
        queueOwnCommand(data, number)
    }

    mutating func queueOwnCommand(_ data: ByteSlice, _ number: UInt64) {
        proposals.pending.add(Entry(data: data), number, for: nil)
    }

    /// Makes sure that such a command is not forwarded to another leader.
    mutating func withdraw(_ number: UInt64) { proposals.pending.withdraw(number) }

    /// The entry for a command of this member itself, and its request number.
    mutating func encode(_ command: InternalRaftRequest.Command) -> (data: ByteSlice, number: UInt64) {
        let number = numbers.next()
        return (InternalRaftRequest(command: command, header: RequestHeader(id: number)).encoded(), number)
    }

    /// Appends commands to the log of this leader, and never forwards them to another one (Member-L2). Returns the
    /// index of the last one, or nil if Raft rejects them, for example during a leadership transfer.
    mutating func proposeHere(
        _ commands: [InternalRaftRequest.Command], _ consensus: inout ConsensusHalf, into output: inout Output
    ) -> LogIndex? {
        for command in commands {
            let number = numbers.next()
            let entry = Entry(command, number: number, byRootAt: checksUsers ? authRevision : nil)
            proposals.current.add(entry, number, for: nil)
        }
        defer { proposals.current.removeAll() }
        return proposeCurrent(&consensus, into: &output) ? consensus.status.last : nil
    }

    // MARK: Proposing

    /// Whether this leader waits for more entries before it proposes the next batch.
    private var isCollecting: Bool {
        isLeader && raft.last >= raft.committed + Proposals.busyEntries && now < proposals.collectsUntil
            && !raft.isOnlyVoter
    }

    /// When the collected entries are proposed at the latest. Nil if none are being collected.
    var nextProposal: Int64? { !proposals.pending.isEmpty && isCollecting ? proposals.collectsUntil : nil }

    /// Proposes the pending entries if there is a leader.
    mutating func proposePending(_ consensus: inout ConsensusHalf, into output: inout Output) {
        guard !proposals.pending.isEmpty, raft.leader != .none, !isCollecting else { return }
        proposals.collectsUntil = now + 10
        proposals.pending.pack(waiting)
        // Swapping two buffers avoids copying the entries, and keeps the capacity of both.
        swap(&proposals.pending, &proposals.current)
        if !proposeCurrent(&consensus, into: &output) {
            // The rejected entries stay pending for the next leader, before those that were added in the meantime.
            swap(&proposals.pending, &proposals.current)
            proposals.pending.append(proposals.current)
        }
        proposals.current.removeAll()
    }

    /// Returns false if Raft rejects the entries, for example during a leadership transfer.
    private mutating func proposeCurrent(_ consensus: inout ConsensusHalf, into output: inout Output) -> Bool {
        let last = consensus.status.last
        let isAccepted = consensus.propose(proposals.current.entries, into: &output)
        if trace.isOn { reportProposed(proposals.current, after: last, consensus.status) }
        return isAccepted
    }

    /// Reports each proposed entry: with its index if this member leads, and without one if it was sent to the leader.
    private mutating func reportProposed(_ batch: PendingEntries, after last: LogIndex, _ raft: RaftStatus) {
        let isOurs = raft.isLeader && raft.last >= last + batch.entries.count
        for position in batch.entries.indices {
            let origin = batch.origins[position]
            let request = origin.request.flatMap { waiting[$0] }
            let arrival = request?.arrival ?? .none
            let event = trace.emit(
                RequestProposed(
                    request: arrival, id: origin.number, index: isOurs ? last + (position + 1) : .zero,
                    term: isOurs ? raft.term : .zero, sizeBytes: batch.entries[position].data.count), because: arrival)
            if let request, case .entry(var entry) = request.work {
                entry.event = event
                waiting.update(request.id, .entry(entry))
            }
        }
    }
}
