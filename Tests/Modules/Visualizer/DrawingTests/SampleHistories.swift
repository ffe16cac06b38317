// SampleHistories.swift: small traces for the tests of diagrams. Each function returns the same trace every time.
//
// Most of them come from fake members (RecordedNode.swift), because the tests need events at exact times.

import Bytes
import Drawing
import Foundation
import History
import Identifiers
import Trace

enum SampleHistories {
    /// The ID of n1, which is the leader in the samples with several members.
    static let firstMemberID: MemberID = 0x8e9e_05c5_2164_694d

    /// The trace of a real server used with etcdctl: three keys, a transaction, a compaction, reads at old revisions,
    /// a binary key and a long one.
    static func realNode() -> CausalHistory {
        let file = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .appendingPathComponent("Golden/real-node.ndjson")
        guard let data = try? Data(contentsOf: file) else { preconditionFailure("\(file.path) is not there") }
        let lines = ByteSlice([UInt8](data))
        var loader = HistoryLoader()
        loader.load(lines.view, named: file.lastPathComponent)
        return loader.finish()
    }

    /// One member: writes, a deleted key that is created again, a transaction, reads, a compaction, and reads at old
    /// revisions.
    static func keys() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.write(.put, [("x", "1")])
        node.write(.put, [("y", "1")])
        node.write(.put, [("x", "2")])
        node.write(.txn, [("x", "3"), ("z", "1")])
        node.write(.deleteRange, [("y", nil)])
        node.write(.put, [("y", "9")])
        node.write(.deleteRange, [("z", nil)])
        node.write(.put, [("x", "4")])
        node.compact(6)
        node.read("x", at: 7)
        node.read("y", at: 5)
        node.read("z", keyExists: false)
        node.read("x", serializable: true)
        node.read("x")
        return CausalHistory.of([node])
    }

    /// One member: two watchers receive a write, and a third one starts at an old revision.
    static func watched() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.watchers = 2
        node.write(.put, [("x", "1")])
        node.watch("x", from: 2)
        node.write(.put, [("x", "2")])
        return CausalHistory.of([node])
    }

    /// One member: a transaction that compares and changes two keys.
    static func transaction() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.write(.txn, [("x", "3"), ("y", "1")])
        return CausalHistory.of([node])
    }

    /// One member: a write, and a compaction that has nothing to remove.
    static func compaction() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.write(.put, [("x", "3")])
        node.compact(2)
        return CausalHistory.of([node])
    }

    /// One member whose store has keys from before the trace began.
    static func earlier() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init(), keys: 3)
        node.write(.put, [("x", "3")])
        return CausalHistory.of([node])
    }

    /// One member: a lease ends and deletes its key. It has expired, unless a client asked to revoke it.
    static func endedLease(isRevoked: Bool) -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.write(.put, [("session", "up")])
        if isRevoked {
            var proposal = RequestProposed()
            proposal.request = node.tracer.emit(
                RequestReceived(method: .lease, call: 9, key: TraceBytes(), sizeBytes: 2))
            proposal.id = 1
            node.tracer.emit(proposal)
        }
        var deletion = RevisionWritten()
        deletion.key = "session"
        deletion.change = .delete
        deletion.main = 3
        node.tracer.emit(deletion)
        node.tracer.emit(LeaseRevoked(lease: LeaseID(rawValue: 7)))
        node.tracer.emit(EntryApplied(index: 9, term: 2, id: 1, method: .lease, revision: 3))
        return CausalHistory.of([node])
    }

    /// One member: a read at a compacted revision.
    static func compactedRead() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        for value in 1...3 { node.write(.put, [("x", "\(value)")]) }
        node.compact(4)
        node.read("x", at: 2)
        return CausalHistory.of([node])
    }

    /// One member that lost some of its events and reports it.
    static func withGap() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.tracer.emit(
            RoleChanged(role: .leader, term: 2, vote: node.id, leader: node.id, commit: 4, last: 4))
        node.write(.put, [("x", "1")])
        node.read("x")
        var records = node.memory.records

        // Append a gap record that stands for the next seven events.
        let last = EventSequence(rawValue: records[records.count - 1].sequence.rawValue + 7)
        var gap = records[records.count - 1]
        gap.sequence = last
        gap.event = .gap(Gap(first: .init(rawValue: last.rawValue - 6), last: last))
        records.append(gap)
        return ScenarioCache.history(records)
    }

    /// One member: a write that is rejected because the database has reached its size limit.
    static func rejected() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.reject("x", "etcdserver: mvcc: database space exceeded")
        return CausalHistory.of([node])
    }

    /// One member: a read that waits until all committed entries are applied.
    static func behind() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.write(.put, [("x", "1")])
        node.read("x", behind: 1)
        return CausalHistory.of([node])
    }

    /// One member: a serializable read.
    static func staleRead() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.write(.put, [("x", "1")])
        node.read("x", serializable: true)
        return CausalHistory.of([node])
    }

    /// One member that has just started and does not know a leader yet: a serializable read.
    static func restarted() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        var started = RaftStarted()
        started.term = 2
        started.commit = 4
        started.applied = 4
        started.first = 1
        node.tracer.emit(started)
        node.read("x", serializable: true, keyExists: false)
        return CausalHistory.of([node])
    }

    /// One member: a write, and later the batch of pages that contains it.
    static func oneWrite() -> CausalHistory {
        let node = RecordedNode(firstMemberID, name: "n1", clock: .init())
        node.write(.put, [("x", "2")])
        node.write(.put, [("x", "3")])
        node.commitPages()
        return CausalHistory.of([node])
    }

    /// Three members with different clocks: a write whose quorum is the leader, which has a fast disk, and the faster
    /// follower.
    static func threeNodes(skews: [Int64] = [0, 3_600_000_000_000, -7_200_000_000_000]) -> CausalHistory {
        let clock = RecordedNode.Clock()
        let ids: [MemberID] = [firstMemberID, 0x91bc_3c39_8fb3_c146, 0xfd42_2379_fda5_0e48]
        let nodes = ids.enumerated().map { RecordedNode($1, name: "n\($0 + 1)", clock: clock, skew: skews[$0]) }
        for node in nodes { node.tracer.emit(role(node.id, leader: ids[0])) }
        let request = nodes[0].propose(.put, [("x", "3")])

        // The leader sends the entry to both followers, over connections 0xA0 and 0xA1.
        var sent: [TraceMessage] = []
        for (index, node) in nodes.dropFirst().enumerated() {
            var message = TraceMessage()
            message.type = .app
            message.from = ids[0]
            message.to = node.id
            message.term = 2
            message.index = 4
            message.entries = 1
            message.sizeBytes = 30
            nodes[0].wait(2)
            nodes[0].tracer.emit(
                RaftMessageSent(message: message, afterTicket: 0),
                message: MessageName(ConnectionID(rawValue: 0xA0 + UInt64(index)), 1))
            sent.append(message)
        }

        // n2's acknowledgment and the leader's own fsync make a quorum. The clock counts nanoseconds.
        clock.now += 380_000
        replicate(nodes[1], sent[0], connection: 0xA0, fsyncMicroseconds: 1100)
        clock.now += 265_000
        nodes[0].sync(100, commits: false)
        receive(nodes[0], from: nodes[1], connection: 0xB0)
        nodes[0].commit()
        nodes[0].apply(.put, [("x", "3")], request)

        // n3's acknowledgment arrives after the client already has its response.
        replicate(nodes[2], sent[1], connection: 0xA1, fsyncMicroseconds: 5000)
        receive(nodes[0], from: nodes[2], connection: 0xB1)
        return CausalHistory.of(nodes)
    }

    private static func role(_ id: MemberID, leader: MemberID) -> RoleChanged {
        RoleChanged(role: id == leader ? .leader : .follower, term: 2, vote: leader, leader: leader, commit: 4, last: 4)
    }

    private static func acknowledgment(_ node: RecordedNode) -> TraceMessage {
        var message = TraceMessage()
        message.type = .appResp
        message.from = node.id
        message.to = firstMemberID
        message.term = 2
        message.index = 5
        return message
    }

    /// A follower receives the entry, fsyncs it and acknowledges it over connection `connection + 0x10`.
    private static func replicate(
        _ node: RecordedNode, _ message: TraceMessage, connection: UInt64, fsyncMicroseconds: UInt64
    ) {
        node.tracer.cause = node.tracer.emit(
            RaftMessageReceived(message: message), message: MessageName(ConnectionID(rawValue: connection), 1))
        node.tracer.emit(
            EntriesAppended(first: 5, last: 5, entries: [TraceEntry(term: 2, kind: .normal, sizeBytes: 30)]))
        node.wait(20)
        node.tracer.emit(
            WriteIssued(
                ticket: 3, term: 2, vote: message.from, commit: 4, first: 5, last: 5, snapshot: 0, mustSync: true))
        node.tracer.emit(
            RaftMessageSent(message: acknowledgment(node), afterTicket: 3),
            message: MessageName(ConnectionID(rawValue: connection + 0x10), 1))
        node.tracer.cause = .none
        node.wait(fsyncMicroseconds + 30)
        node.tracer.emit(
            LogSynced(index: 5, term: 2, sizeBytes: 96, ticket: 3, records: 1, nanoseconds: fsyncMicroseconds * 1000))
        node.tracer.emit(WriteDurable(ticket: 3, index: 5))
    }

    /// The leader receives a follower's acknowledgment.
    private static func receive(_ leader: RecordedNode, from node: RecordedNode, connection: UInt64) {
        leader.tracer.cause = leader.tracer.emit(
            RaftMessageReceived(message: acknowledgment(node)),
            message: MessageName(ConnectionID(rawValue: connection), 1))
    }
}

extension DiagramRequest {
    /// Chooses the write or read that arrived in this event, even if the timeline gives it no episode number.
    func choosing(arrival: Int) -> DiagramRequest {
        let kind: Episode.Kind = history.request(at: arrival)?.isRead == true ? .read : .write
        let member = history.member(at: arrival)
        var request = self
        request.episode = Episode(kind, of: [member], at: arrival, until: history.moment(of: arrival), in: history)
        return request
    }
}
