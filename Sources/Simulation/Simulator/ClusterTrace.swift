// ClusterTrace.swift: collects the trace events from every member of a simulated cluster.
//
// Each member only reports its own events. To draw an arrow between two members, a diagram has to know which "sent" and
// "received" events belong together. So every message gets a name, made of a connection ID and its ordinal on that
// connection. On a real connection, both ends simply count. Simulated messages can be reordered and duplicated, so each
// one carries its name along instead:
//
//     1  accept       n1's Raft reports that it sent a message. We store the event without a name.
//     2  assignName   The message leaves n1, possibly later. It gets the next ordinal on the connection from n1 to n2,
//                     and so does the oldest unnamed event that matches it.
//     3  accept       n2 reports receiving it. That event takes its name from `incomingMessage`.
//
// If n1 crashes between the first two steps, the message is never sent and its event stays unnamed.
//
// COST       One decoded record per event. Without a trace, one nil check per message.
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

    /// A one-way connection. A sender gets new connections each time it restarts.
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
    /// Each member's current boot epoch, which counts its starts.
    private var epochs: [MemberID: BootEpoch] = [:]
    /// The name of the message being delivered. Set this just before the receiver's turn.
    package var incomingMessage: MessageName?
    /// The current time in milliseconds. Only used if no `Cluster` is attached to provide it.
    package var now = 0
    private weak var cluster: Cluster?

    package init() {}

    /// Creates a cluster whose members report to this object.
    package func cluster(_ settings: Cluster.Settings, seed: UInt64) -> Cluster {
        let cluster = Cluster(settings, seed: seed, tracingTo: self)
        attach(to: cluster)
        return cluster
    }

    /// Starts naming a cluster's messages and using its clock. Its members must already report to this object.
    package func attach(to cluster: Cluster) {
        cluster.clusterTrace = self
        self.cluster = cluster
    }

    /// Decodes a member's event and stores it, stamped with the simulated time.
    package func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        let nanoseconds = Int64(cluster?.now ?? now) * Self.nanosecondsPerMillisecond
        let time = TraceTime(monotonic: UInt64(bitPattern: nanoseconds), wall: nanoseconds)
        var record = TraceRecord(emitted: record, from: origin, at: time)

        switch record.event {
        case .raftStarted:
            // Whatever the previous process hadn't sent yet is gone.
            epochs[origin.member] = origin.epoch
            unnamedSends[origin.member] = []
        case .raftMessageSent(let sent):
            let send = UnnamedSend(recordIndex: records.count, message: sent.message)
            unnamedSends[origin.member, default: []].append(send)
        case .raftMessageReceived:
            record.message = incomingMessage
            incomingMessage = nil
        default: break
        }
        records.append(record)
    }

    /// Names an outgoing message and the event that reported it. Returns nil if there's no such event.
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

    /// Keeps only the records whose flag is true. `isKept` must have one flag per record.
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
