// SampleReads.swift: reads that need other members.
//
// The scenarios of the simulator do not contain these cases with times and keys. In the first, a follower that lags
// behind serves a linearizable read. In the second, a leader cannot reach the others, which shows why it has to
// confirm its leadership with a round of heartbeats.

import Bytes
import History
import Identifiers
import Trace

extension SampleHistories {
    /// Three members, addressed by their position in `nodes`. The first is the leader, and the second has yet to apply
    /// the last committed entry, 7.
    private struct Cluster {
        let clock = RecordedNode.Clock()
        let nodes: [RecordedNode]
        /// The number of messages sent, which gives each a unique name.
        private var messageCount: UInt64 = 0

        init() {
            let clock = clock
            let ids: [MemberID] = [SampleHistories.firstMemberID, 0x91bc_3c39_8fb3_c146, 0xfd42_2379_fda5_0e48]
            nodes = ids.enumerated().map { RecordedNode($1, name: "n\($0 + 1)", clock: clock) }
            for node in nodes {
                let role = node === nodes[0] ? TraceRole.leader : .follower
                node.tracer.emit(
                    RoleChanged(role: role, term: 2, vote: ids[0], leader: ids[0], commit: 7, last: 7))
                node.tracer.emit(EntriesApplied(applied: node === nodes[1] ? 6 : 7))
            }
        }

        /// Sends a message, which takes 0.2 ms or is lost.
        mutating func send(_ from: Int, _ to: Int, isLost: Bool = false, _ configure: (inout TraceMessage) -> Void) {
            var message = TraceMessage()
            message.from = nodes[from].id
            message.to = nodes[to].id
            message.term = 2
            configure(&message)
            messageCount += 1
            let name = MessageName(ConnectionID(rawValue: messageCount), 1)
            nodes[from].tracer.emit(RaftMessageSent(message: message, afterTicket: 0), message: name)
            nodes[from].wait(200)
            if !isLost { nodes[to].tracer.emit(RaftMessageReceived(message: message), message: name) }
        }

        /// A client reads `x`.
        func read(_ node: Int, serializable: Bool = false) -> EventSequence {
            nodes[node].wait(20)
            return nodes[node].tracer.emit(
                RequestReceived(
                    method: .range, call: 1, key: TraceBytes(ByteSlice(utf8: "x")), serializable: serializable,
                    sizeBytes: 5))
        }

        /// The key is looked up and the response is sent.
        func reply(_ node: Int, _ request: EventSequence, with value: TraceBytes, at revision: Revision) {
            let tracer = nodes[node].tracer
            nodes[node].wait(60)
            tracer.emit(
                RangeEvaluated(
                    key: TraceBytes(ByteSlice(utf8: "x")), rangeEnd: TraceBytes(), revision: revision, found: 1,
                    returned: 1, values: [TraceValue(value: value, valueBytes: 1, modified: revision)]))
            tracer.emit(RequestCompleted(request: request, revision: revision, code: 0, sizeBytes: 44))
            nodes[node].wait(40)
            tracer.emit(ResponsesSent(responses: 1, sizeBytes: 44))
        }

        /// One member applies a write of `x`, which was created at revision 11 and changes in every revision.
        func write(_ node: Int, _ value: String, _ revision: Revision, index: LogIndex) {
            var record = RevisionWritten()
            record.key = TraceBytes(ByteSlice(utf8: "x"))
            record.main = revision
            record.create = 11
            record.version = Int(revision.rawValue) - 10
            record.value = TraceBytes(ByteSlice(utf8: value))
            record.valueBytes = 1
            nodes[node].tracer.emit(record)
            nodes[node].tracer.emit(EntryApplied(index: index, term: 2, id: 9, method: .put, revision: revision))
        }
    }

    /// A follower that lags behind receives a read, asks the leader for the read index, and waits.
    static func followerRead() -> CausalHistory {
        var cluster = Cluster()
        cluster.write(1, "2", 11, index: 6)
        cluster.reply(1, cluster.read(1, serializable: true), with: "2", at: 11)

        // The serializable read above returned the old value. A linearizable one asks the leader for a read index.
        let request = cluster.read(1)
        let leader = cluster.nodes[0].tracer
        let follower = cluster.nodes[1].tracer
        follower.emit(ReadQueued(request: request, batch: 41, applied: 6))
        follower.emit(ReadIndexRequested(batch: 41, reads: 1), because: request)
        cluster.send(1, 0) { $0.type = .readIndex }

        // The leader checks that it still leads with a round of heartbeats. One response makes a quorum.
        leader.emit(ReadRoundStarted(round: 41, reads: 1, commit: 7))
        cluster.send(0, 2) {
            $0.type = .heartbeat
            $0.round = 41
        }
        cluster.send(0, 1) {
            $0.type = .heartbeat
            $0.round = 41
        }
        cluster.send(2, 0) {
            $0.type = .heartbeatResp
            $0.round = 41
        }
        leader.emit(ReadRoundConfirmed(round: 41))
        cluster.send(1, 0) {
            $0.type = .heartbeatResp
            $0.round = 41
        }
        leader.emit(ReadConfirmed(index: 7, peer: cluster.nodes[1].id))
        cluster.send(0, 1) {
            $0.type = .readIndexResp
            $0.index = 7
        }

        // The follower can't reply until it has received and applied entry 7.
        let indexKnown = follower.emit(ReadIndexKnown(batch: 41, index: 7, applied: 6))
        cluster.send(0, 1) {
            $0.type = .app
            $0.index = 6
            $0.entries = 1
            $0.commit = 7
        }
        cluster.nodes[1].wait(400)
        cluster.write(1, "3", 12, index: 7)
        follower.cause = indexKnown
        follower.emit(EntriesApplied(applied: 7))
        cluster.reply(1, request, with: "3", at: 12)
        return CausalHistory.of(cluster.nodes)
    }

    /// A leader that no longer receives responses gets a read, and must not answer it.
    static func unconfirmed(isCancelled: Bool = false) -> CausalHistory {
        var cluster = Cluster()
        let request = cluster.read(0)
        let leader = cluster.nodes[0].tracer
        leader.emit(ReadQueued(request: request, batch: 1, applied: 7))
        leader.emit(ReadIndexRequested(batch: 1, reads: 1), because: request)
        leader.emit(ReadRoundStarted(round: 5, reads: 1, commit: 7))
        cluster.send(0, 1) {
            $0.type = .heartbeat
            $0.round = 5
        }
        cluster.send(0, 2, isLost: true) {
            $0.type = .heartbeat
            $0.round = 5
        }
        cluster.send(1, 0, isLost: true) {
            $0.type = .heartbeatResp
            $0.round = 5
        }

        // No heartbeat response arrives, so after 7 seconds the read fails with gRPC status 14 (unavailable).
        cluster.nodes[0].wait(7_000_000)
        if isCancelled { leader.emit(RequestCancelled(request: request), because: request) }
        leader.emit(RequestRejected(request: request, code: 14, why: "etcdserver: request timed out"), because: request)
        leader.emit(ResponsesSent(responses: 1, sizeBytes: 29))
        return CausalHistory.of(cluster.nodes)
    }
}
