// ClusterTrace.swift: records the traces of all members of a simulated cluster.
//
// Each member reports its own events. To connect them, a trace must also say which sent message and which received
// message are the same. For this, each message has a name: the number of its connection, and its number on that
// connection. On a real connection, both ends count the messages. In the simulation, messages can overtake each other
// and arrive twice, so each message carries its name:
//
//     Raft of n1 reports "sent m"         the event is stored without a name
//     n1 sends m, possibly later          m gets the next number on the connection from n1 to n2 (a new connection for
//                                         each run of n1). The oldest event that describes m and has no name yet gets
//                                         the same name
//     n2 receives the message             n2's event "received m" gets the same name
//
// If a crash prevents a message from being sent, its event never gets a name.
//
// COST     one decoded record per event. Without a trace, one nil check per message.
// READ NEXT  WhatIf.swift

package import Bytes
import Identifiers
import Raft
package import RaftMessages
package import Trace

/// Collects the events of all members of a cluster.
package final class ClusterTrace: TraceSink {
    /// All events, in the order in which they happened in the simulation.
    package private(set) var records: [TraceRecord] = []

    private struct Connection: Hashable {
        var from: MemberID
        var epoch: BootEpoch
        var to: MemberID
    }

    private var unposted: [MemberID: [(position: Int, message: TraceMessage)]] = [:]
    private var connections: [Connection: UInt64] = [:]
    private var ordinals: [UInt64: UInt64] = [:]
    private var epochs: [MemberID: BootEpoch] = [:]
    /// The name of the message that a member is receiving.
    package var incomingMessage: MessageName?
    /// The time in milliseconds, for members that do not belong to a `Cluster`.
    package var now = 0
    private weak var cluster: Cluster?

    package init() {}

    /// Creates a cluster whose members report to this object.
    package func cluster(_ settings: Cluster.Settings, seed: UInt64) -> Cluster {
        let cluster = Cluster(settings, seed: seed, tracingTo: self)
        attach(to: cluster)
        return cluster
    }

    /// Identifies the messages of a cluster whose members already report to this object.
    package func attach(to cluster: Cluster) {
        cluster.clusterTrace = self
        self.cluster = cluster
    }

    /// Receives an event of a member.
    package func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        let now = Int64(cluster?.now ?? now) * 1_000_000
        var record = TraceRecord(
            emitted: record, from: origin, at: TraceTime(monotonic: UInt64(bitPattern: now), wall: now))
        switch record.event {
        case .raftStarted:
            epochs[origin.member] = origin.epoch
            unposted[origin.member] = []
        case .raftMessageSent(let sent): unposted[origin.member, default: []].append((records.count, sent.message))
        case .raftMessageReceived:
            record.message = incomingMessage
            // Each arriving message is reported once.
            incomingMessage = nil
        default: break
        }
        records.append(record)
    }

    /// Returns the name of a message that is being sent, and adds it to the event that reported the message.
    package func assignName(_ message: Message) -> MessageName? {
        let described = TraceMessage(message)
        guard let epoch = epochs[message.from],
            let report = unposted[message.from]?.firstIndex(where: { isSame($0.message, described) })
        else { return nil }
        let connection = Connection(from: message.from, epoch: epoch, to: message.to)
        let number = connections[connection] ?? UInt64(connections.count + 1)
        connections[connection] = number
        ordinals[number, default: 0] += 1
        let name = MessageName(ConnectionID(rawValue: number), ordinals[number]!)
        let position = unposted[message.from]!.remove(at: report).position
        records[position].message = name
        return name
    }

    /// Whether an event describes this message. The snapshot that is sent may be newer than the one that Raft reported.
    private func isSame(_ report: TraceMessage, _ sent: TraceMessage) -> Bool {
        if report.type == .snap { return sent.type == .snap && report.to == sent.to }
        return report == sent
    }

    /// Removes the records for which `isKept`, which has an element for each, is false.
    package func filterRecords(_ isKept: [Bool]) {
        let kept = records.indices.filter { isKept[$0] }
        let positions = Dictionary(uniqueKeysWithValues: zip(kept, 0...))
        unposted = unposted.mapValues {
            $0.compactMap { report in positions[report.position].map { ($0, report.message) } }
        }
        records = kept.map { records[$0] }
    }

    /// Returns the records as the lines of a trace file.
    package func lines() -> ByteBuffer { LineTranscoder.lines(records) }
}
