// Proposals.swift: how a client's command becomes an entry in the Raft log.
//
// A proposal is a request to append a command to the log. Only the leader can create entries, since it decides their
// order, so followers forward their proposals to it. The leader gives each entry the next index and its term (the
// number of the election it won), then writes it to disk and sends it to the followers in parallel. Start at `propose`.
//
//     client ---> follower ---MsgProp---> leader ---> log[last + 1]
//
// This module doesn't reply to the client. Its caller does that once the entry has been committed and applied.
//
// A proposal can be rejected right away, with a reason. Even an accepted one can be lost, for example if the leader
// crashes before replicating it. So a client that gets no reply can't tell whether its command was applied.
// Member/Requests/RequestDeadlines.swift explains when it's safe to retry.
//
// IN ETCD    raft.go in the raft library: appendEntry, and MsgProp in stepLeader.
// READ NEXT  Replication.swift

import Bytes
package import Identifiers
import RaftMessages
import Trace

extension Raft {
    /// Why a proposal was rejected. The last four cases apply to membership changes, where the leader appends an empty
    /// entry instead of the change, as etcd does.
    package enum Rejection: Hashable, Sendable, CustomStringConvertible {
        /// This member doesn't know of a leader.
        case noLeader
        /// This member is a follower, and proposal forwarding is disabled.
        case notForwarded(leader: MemberID)
        /// A leadership transfer is in progress.
        case transferring(to: MemberID)
        /// The leader was removed from the cluster and has not stepped down yet.
        case removed
        /// The proposal would push the leader's backlog of unapplied entries past `maxUncommittedBytes`.
        case tooMuchUncommitted(bytes: Int)
        /// An earlier membership change may still be waiting to be applied.
        case changePending(at: LogIndex)
        /// The cluster has to leave its joint configuration first (Configuration.swift).
        case mustLeaveJointFirst
        /// There is no joint configuration to leave.
        case notJoint
        /// The membership change cannot be decoded.
        case unreadableChange

        /// What happened, and what the client can do.
        package var description: String {
            switch self {
            case .noLeader: "there is no leader: try again after an election"
            case .notForwarded(let leader): "this member does not forward proposals: send them to leader \(leader)"
            case .transferring(let target): "leadership is moving to \(target): try again soon"
            case .removed: "this leader was removed from the cluster: try another member"
            case .tooMuchUncommitted(let bytes): "\(bytes) bytes are waiting to be committed: try again later"
            case .changePending(let index):
                "the membership change at entry \(index) is not applied yet: try again later"
            case .mustLeaveJointFirst: "must transition out of joint config first"
            case .notJoint: "not in joint state; refusing empty conf change"
            case .unreadableChange: "the membership change cannot be decoded"
            }
        }
    }

    /// A batch of entries and the size of their data. The leader caches the batch it appended last, so it can send the
    /// same array to every up-to-date follower.
    struct LatestBatch: Sendable {
        var entries: [Entry] = []
        var bytes = 0
    }

    /// Appends and replicates the entries if this member is the leader, and otherwise forwards or rejects them. For a
    /// forwarded proposal, `from` is the member that received it from the client.
    mutating func propose(_ entries: [Entry], from: MemberID? = nil, into output: inout Output) {
        guard !entries.isEmpty else { return }
        if let rejection = rejection(of: entries) {
            reject(entries, rejection, from: from, into: &output)
        } else if role == .leader {
            // The leader first replaces any membership change it can't accept right now with an empty entry
            // (ConfigurationEntries.swift). Ordinary commands pass through unchanged.
            var entries = entries
            screenChanges(in: &entries, from: from, into: &output)

            // Append the entries and send them out without waiting for the leader's own fsync (thesis 10.2.1). That's
            // safe because the leader's copy doesn't count toward a quorum until it's durable.
            appendOwn(consume entries)
            broadcastAppends(into: &output)
        } else {
            // A follower forwards the proposal on behalf of the original sender. It leaves out the term, so the
            // recipient may append the entries in whichever term it leads by then. (`RaftNode` is stricter: see
            // ForwardedProposals.swift.)
            let sender = from ?? id
            send(.prop, to: leader, into: &output) {
                $0.from = sender
                $0.term = .zero
                $0.entries = entries
            }
        }
    }

    /// Returns the reason this member can't append or forward the entries right now, or nil if it can.
    private func rejection(of entries: [Entry]) -> Rejection? {
        guard role == .leader else {
            if role != .follower || leader == .none { return .noLeader }
            return options.forwardsProposals ? nil : .notForwarded(leader: leader)
        }
        if !tracker.contains(id) { return .removed }

        // The target of a leadership transfer has to catch up with the leader's log, which it might never do if the log
        // kept growing (thesis 3.10).
        if leaderState.transferee != .none { return .transferring(to: leaderState.transferee) }

        // Apply backpressure. If the followers are slow, clients could fill the leader's memory, so we limit the bytes
        // that have been proposed but not yet applied. Two exceptions keep the cluster from getting stuck. With no
        // backlog we accept any size, or an oversized proposal could never succeed. And we always accept entries
        // without data, such as the one that ends a joint configuration.
        guard leaderState.uncommittedBytes > 0, options.maxUncommittedBytes < .max else { return nil }
        let bytes = entries.reduce(0) { $0 + $1.data.count }
        let isAccepted = bytes == 0 || bytes <= options.maxUncommittedBytes - leaderState.uncommittedBytes
        return isAccepted ? nil : .tooMuchUncommitted(bytes: leaderState.uncommittedBytes)
    }

    /// Reports a rejection if the proposal came from one of this member's clients. A forwarded proposal is dropped
    /// silently, because the protocol has no message for rejecting it.
    func reject(_ entries: [Entry], _ rejection: Rejection, from: MemberID?, into output: inout Output) {
        trace.emit(ProposalRejected(entries: entries.count, why: rejection.description))
        if from == nil || from == id { output.effects.append(.rejectProposal(rejection, entries)) }
    }

    /// Gives new entries the leader's term and the next indexes, and appends them to its log. This doesn't check
    /// `maxUncommittedBytes`, so a new leader can always append the first entry of its term.
    mutating func appendOwn(_ proposed: consuming [Entry]) {
        var entries = consume proposed
        var bytes = 0
        for offset in entries.indices {
            bytes += entries[offset].data.count
            entries[offset].term = term
            entries[offset].index = log.last.index + (offset + 1)
        }
        leaderState.uncommittedBytes += bytes
        leaderState.latest = LatestBatch(entries: entries, bytes: bytes)
        append(entries)
    }

    /// Appends `entries[offset...]` to the in-memory log, and queues them for this step's write to the write-ahead
    /// log (Durability.swift).
    mutating func append(_ entries: [Entry], from offset: Int = 0) {
        log.append(entries, from: offset)
        if unwritten.isEmpty, offset == 0 { unwritten = entries } else { unwritten += entries[offset...] }
        if trace.isOn { traceAppended(entries, from: offset) }
    }

    /// Advances the applied index once the state machine has applied entries or restored a snapshot.
    mutating func advanceApplied(through index: LogIndex) {
        if let restoring, index >= restoring.index { self.restoring = nil }

        // Applied entries stop counting toward `maxApplyingBytes` and `maxUncommittedBytes`, which makes room for more.
        // Skip any that a snapshot replaced, since those are already out of both counts.
        var next = max(log.applied.next, log.first)
        while next <= index, next <= log.applying {
            let size = log.size(at: next)
            applyingBytes = max(0, applyingBytes - size - Raft.entryOverhead)
            leaderState.uncommittedBytes = max(0, leaderState.uncommittedBytes - size)
            next = next.next
        }
        log.markApplied(through: index)
        trace.emit(EntriesApplied(applied: log.applied))
    }
}

extension Raft.LatestBatch {
    init(_ entries: [Entry]) { self.init(entries: entries, bytes: entries.reduce(0) { $0 + $1.data.count }) }
}
