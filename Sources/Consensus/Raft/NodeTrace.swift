// NodeTrace.swift: recording a `RaftNode` trace in the format that `visualizer` reads.
//
// To draw a message as an arrow, the visualizer has to find it under the same name in the sender's trace and the
// receiver's. The server names messages by counting them on each connection. That won't work for a `RaftNode`, whose
// network may drop or duplicate them, so each message carries its own name. We put it in the `vote` field, which
// messages between nodes don't otherwise use:
//
//     high 24 bits     the sender's epoch: how many times it has started with tracing on
//     low 40 bits      how many messages it has sent to this receiver in that epoch
//
// This is the last file in the module.

import Bytes
import Identifiers
import RaftMessages
import Trace

/// Buffers a node's trace events until the application collects them. Each restart creates a new one.
final class NodeTrace: TraceSink {
    private let epoch: UInt64
    private var records: [TraceRecord] = []
    private var sentCounts: [MemberID: UInt64] = [:]

    init(epoch: UInt64) { self.epoch = epoch }

    func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        records.append(TraceRecord(emitted: record, from: origin))
    }

    /// Attaches this trace to `raft` and records its initial state.
    func start(_ raft: inout Raft) {
        let origin = TraceOrigin(member: raft.id, epoch: BootEpoch(rawValue: epoch))
        raft.trace = Tracer(to: TraceRecorder(origin, sink: self))
        var started = MemberStarted(name: "n\(raft.id.rawValue)", cluster: ClusterID(rawValue: 1), version: "")
        if epoch > 1 { started.start = .restarted }
        raft.trace.emit(started)
        raft.traceStart()
    }

    /// Stamps an outgoing message with the epoch and the next sequence number for its receiver.
    func stamp(_ message: inout Message) {
        sentCounts[message.to, default: 0] += 1
        message.vote = MemberID(rawValue: epoch << 40 | sentCounts[message.to]!)
    }

    /// Returns the name of a stamped message, or nil if its sender isn't tracing.
    static func name(of message: Message) -> MessageName? {
        let stamp = message.vote.rawValue
        guard stamp != 0 else { return nil }

        // A name is a connection ID plus a sequence number. We don't have connections, so we make up an ID by hashing
        // the sender, receiver and epoch, which gives the same result at both ends.
        let parts = [message.from.rawValue, message.to.rawValue, stamp >> 40]
        let connection = parts.reduce(0) { ($0 &+ $1) &* 0x9E37_79B9_7F4A_7C15 }
        return MessageName(ConnectionID(rawValue: connection), stamp & (1 << 40 - 1))
    }

    /// Drains the buffered events as JSON lines. A node has no clock, so they all get the caller's timestamp.
    func takeLines(at nanoseconds: Int64) -> [UInt8] {
        defer { records = [] }
        let time = TraceTime(monotonic: UInt64(clamping: nanoseconds), wall: nanoseconds)
        for offset in records.indices { records[offset].time = time }
        let lines = LineTranscoder.lines(records)
        return lines.view.array
    }
}
