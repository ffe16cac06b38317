// CollectedRecords.swift: compact storage for trace records that haven't been sorted yet.
//
// `HistoryLoader` has to hold every record before it can order any, and there may be millions. So each record is
// encoded into one shared buffer, and the few fields needed for sorting and matching go into parallel arrays, where
// they can be read without decoding anything.
//
// At this stage a record is identified by its arrival index: 0 for the first one added, 1 for the second, and so on.
// It only gets its final index in the history when the records are sorted.
//
// READ NEXT  BootNumbering.swift

import Bytes
import Identifiers
import Trace

/// The records added to a `HistoryLoader`, in order of arrival, and the problems found in them.
struct CollectedRecords: ~Copyable {
    /// A record of sending or receiving a Raft message.
    struct MessageEnd {
        let arrival: Int32
        /// The message's connection and its position on it. Nil for a send that's only named by a later `Transmission`.
        let name: MessageName?
        /// The member at the other end.
        let peer: MemberID
    }

    /// A record of writing a message to a connection, which a real server does some time after Raft's send event.
    struct Transmission {
        let arrival: Int32
        let name: MessageName
        /// The sequence number of the send event.
        let sendSequence: EventSequence
    }

    /// A record that refers to a write to the write-ahead log (WAL): either that write is now durable, or a message has
    /// to wait until it is.
    struct TicketUse {
        let arrival: Int32
        /// The WAL write's serial number.
        let ticket: UInt64
    }

    private static let initialCapacity = 64 << 10
    private static let trafficKinds = EventKinds(
        RaftMessageSent.kind, RaftMessageTransmitted.kind, RaftMessageReceived.kind, WriteDurable.kind)

    var problems = TraceProblems()

    /// Each boot of a member that we've seen a record from, in order of appearance.
    private(set) var origins: [TraceOrigin] = []
    private var indexByOrigin: [TraceOrigin: Int32] = [:]
    // Consecutive records usually have the same origin, so remembering the last one saves a dictionary lookup.
    private var lastOrigin: TraceOrigin?
    private var lastOriginIndex: Int32 = 0

    // These arrays have one element per record, except that `times` stays empty until some record has a timestamp.
    private(set) var originIndexes: [Int32] = []
    private(set) var sequences: [UInt64] = []
    private(set) var kinds: [UInt8] = []
    private(set) var times: [TraceTime?] = []

    /// Where each record starts in `encoded`, followed by where the last one ends.
    private var offsets: [Int] = [0]
    private var encoded = ByteBuffer(capacity: CollectedRecords.initialCapacity)
    private var writer = CompactWriter()

    // Only some records are about a message or a WAL write, so these have lists of their own.
    private(set) var messages: [MessageEnd] = []
    private(set) var transmissions: [Transmission] = []
    private(set) var ticketUses: [TicketUse] = []

    var count: Int { kinds.count }
    var byteCount: Int { encoded.count }

    // MARK: - Adding records

    /// Stores a record, unless the 32-bit arrival indexes are used up.
    mutating func append(_ record: TraceRecord) {
        writer.write(record)
        guard count < Int32.max else { return }
        let arrival = Int32(count)

        let origin = TraceOrigin(member: record.member, epoch: record.epoch)
        if origin != lastOrigin {
            lastOriginIndex = register(origin)
            lastOrigin = origin
        }

        encoded.append(writer.view)
        offsets.append(encoded.count)
        originIndexes.append(lastOriginIndex)
        sequences.append(record.sequence.rawValue)
        kinds.append(record.event.kind.number)

        // At the first timestamp, pad `times` for all the records that had none.
        if record.time != nil, times.isEmpty { times = Array(repeating: nil, count: Int(arrival)) }
        if record.time != nil || !times.isEmpty { times.append(record.time) }

        if Self.trafficKinds.contains(record.event.kind.number) { indexTraffic(record, at: arrival) }
    }

    /// Returns the records of the given boots. Their epochs are renumbered as if the other boots had never happened,
    /// which would otherwise look like missing files.
    func keeping(_ boots: Set<TraceOrigin>) -> CollectedRecords {
        let renumbered: [TraceOrigin?] = origins.map { origin in
            guard boots.contains(origin) else { return nil }
            let skipped = origins.count { $0.member == origin.member && $0.epoch < origin.epoch && !boots.contains($0) }
            let epoch = BootEpoch(rawValue: origin.epoch.rawValue - UInt64(skipped))
            return TraceOrigin(member: origin.member, epoch: epoch)
        }

        var kept = CollectedRecords()
        kept.problems = problems
        for arrival in 0..<count {
            guard let origin = renumbered[Int(originIndexes[arrival])] else { continue }
            let time = times.isEmpty ? nil : times[arrival]
            if let record = try? TraceRecord(compact: bytes(at: Int32(arrival)), from: origin, at: time) {
                kept.append(record)
            }
        }
        return kept
    }

    /// Returns an origin's index in `origins`, adding it if it's new.
    private mutating func register(_ origin: TraceOrigin) -> Int32 {
        if let index = indexByOrigin[origin] { return index }
        let index = Int32(origins.count)
        origins.append(origin)
        indexByOrigin[origin] = index
        return index
    }

    /// Extracts what `MessageMatching` needs from a record about a message or a WAL write.
    private mutating func indexTraffic(_ record: TraceRecord, at arrival: Int32) {
        switch record.event {
        case .raftMessageSent(let sent):
            if sent.afterTicket > 0 { ticketUses.append(TicketUse(arrival: arrival, ticket: sent.afterTicket)) }
            messages.append(MessageEnd(arrival: arrival, name: record.message, peer: sent.message.to))
        case .raftMessageTransmitted(let transmitted):
            guard let name = record.message else { return }
            transmissions.append(Transmission(arrival: arrival, name: name, sendSequence: transmitted.sent))
        case .raftMessageReceived(let received):
            messages.append(MessageEnd(arrival: arrival, name: record.message, peer: received.message.from))
        case .writeDurable(let durable):
            ticketUses.append(TicketUse(arrival: arrival, ticket: durable.ticket))
        default: break
        }
    }

    // MARK: - Looking up records

    /// A record's encoded bytes. The view is only valid until the next `append`.
    func bytes(at arrival: Int32) -> ByteView { encoded.view[offsets[Int(arrival)]..<offsets[Int(arrival) + 1]] }

    func sequence(at arrival: Int32) -> UInt64 { sequences[Int(arrival)] }

    /// Decodes a record's event.
    func event(at arrival: Int32) -> Event? {
        try? TraceRecord(compact: bytes(at: arrival), from: origin(at: arrival)).event
    }

    /// Reports a problem with a record, prefixed with its member and boot.
    mutating func noteProblem(at arrival: Int32, _ describe: (_ sequence: UInt64) -> String) {
        let origin = origin(at: arrival)
        let description = describe(sequence(at: arrival))
        problems.note("member \(origin.member), boot \(origin.epoch.rawValue): \(description)")
    }

    func origin(at arrival: Int32) -> TraceOrigin { origins[Int(originIndexes[Int(arrival)])] }
}
