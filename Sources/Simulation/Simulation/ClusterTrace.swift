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

    /// A "sent" event whose message hasn't left the member yet.
    private struct UnnamedSend {
        /// The event's index in `records`.
        var recordIndex: Int
        var message: TraceMessage
    }

    private static let nanosecondsPerMillisecond: Int64 = 1_000_000

    /// Each member's unnamed events, oldest first.
    private var unnamedSends: [MemberID: [UnnamedSend]] = [:]
    /// Connections are numbered from 1, in order of first use.
    private var connectionNumbers: [Connection: UInt64] = [:]
    /// How many messages have been sent, by connection number.
    private var sentCounts: [UInt64: UInt64] = [:]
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
        let nanoseconds = Int64(cluster?.now ?? now) * Self.nanosecondsPerMillisecond
        let time = TraceTime(monotonic: UInt64(bitPattern: nanoseconds), wall: nanoseconds)
        var record = TraceRecord(emitted: record, from: origin, at: time)

        switch record.event {
        case .raftStarted:
            epochs[origin.member] = origin.epoch
            unnamedSends[origin.member] = []
        case .raftMessageSent(let sent):
            let send = UnnamedSend(recordIndex: records.count, message: sent.message)
            unnamedSends[origin.member, default: []].append(send)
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
        let outgoing = TraceMessage(message)
        guard let epoch = epochs[message.from],
            let sendIndex = unnamedSends[message.from]?.firstIndex(where: { matches($0.message, outgoing) })
        else { return nil }

        let name = nextName(on: Connection(from: message.from, epoch: epoch, to: message.to))
        let send = unnamedSends[message.from]!.remove(at: sendIndex)
        records[send.recordIndex].message = name
        return name
    }

    private func nextName(on connection: Connection) -> MessageName {
        let number = connectionNumbers[connection] ?? UInt64(connectionNumbers.count + 1)
        connectionNumbers[connection] = number

        let ordinal = sentCounts[number, default: 0] + 1
        sentCounts[number] = ordinal
        return MessageName(ConnectionID(rawValue: number), ordinal)
    }

    /// Whether the message that Raft reported is the one now going out.
    private func matches(_ reported: TraceMessage, _ outgoing: TraceMessage) -> Bool {
        // The member may send a newer snapshot than the one Raft reported, so we only compare the receivers.
        if reported.type == .snap { return outgoing.type == .snap && reported.to == outgoing.to }
        return reported == outgoing
    }

    /// Removes the records for which `isKept`, which has an element for each, is false.
    package func filterRecords(_ isKept: [Bool]) {
        let keptIndexes = records.indices.filter { isKept[$0] }
        records = keptIndexes.map { records[$0] }

        // The remaining records have moved, so update the indexes that point to them.
        let newIndexByOld = Dictionary(uniqueKeysWithValues: zip(keptIndexes, 0...))
        unnamedSends = unnamedSends.mapValues { sends in
            sends.compactMap { send in
                guard let newIndex = newIndexByOld[send.recordIndex] else { return nil }
                return UnnamedSend(recordIndex: newIndex, message: send.message)
            }
        }
    }

    /// Returns the records as the lines of a trace file.
    package func lines() -> ByteBuffer { LineTranscoder.lines(records) }
}
