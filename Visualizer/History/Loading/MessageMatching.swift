// MessageMatching.swift: pairing each message's send event with its receive event.
//
// Messages are what ties the members' traces together, since a message is always sent before it's received. Both ends
// count the messages on their connection, so both arrive at the same name for each one, such as "number 17 on
// connection 3". Matching is then a dictionary lookup.
//
// A message doesn't always leave at its send event, though. Up to four events are involved:
//
//     sender      send           Raft creates the message.
//                 release        If it promises that data is on disk, it waits for the write-ahead log (WAL) fsync.
//                 transmission   A real server writes it to a connection, and only now knows its name.
//     receiver    receive
//
// The receive event is paired with the send event, but ordered after the last of the sender's three that was recorded.
//
// READ NEXT  UnrecordedEvents.swift

import Identifiers
import Trace

/// The links that messages create between events. An event is an index into a `BootLayout`.
struct MessageMatching {
    /// A send event that must come before a receive event.
    private struct Edge {
        let send: Int
        let receive: Int
    }

    /// The highest-numbered message on a connection that its sender recorded.
    private struct LastSend {
        let ordinal: UInt64
        let event: Int
    }

    /// Counts the messages that were received from a member but aren't in its trace.
    private struct MissingSends {
        var total = 0
        /// How many of them came after the last send that it recorded on their connection.
        var afterTraceEnd = 0
    }

    /// An event, and the serial number of the WAL write that it waits for or reports as durable.
    private struct TicketedEvent {
        let event: Int
        let ticket: UInt64
    }

    // The results, which become the `CausalHistory` properties with the same names.
    private(set) var partners: [Int32]
    private(set) var releases: [Int: Int?] = [:]
    private(set) var transmissionsBySend: [Int: Int] = [:]
    private(set) var unrecordedSends: Set<TraceMessage> = []
    private(set) var truncatedMembers: [MemberID] = []

    private let layout: BootLayout
    private var edges: [Edge] = []
    private var lastSends: [ConnectionID: LastSend] = [:]
    private var missingSends: [MemberID: MissingSends] = [:]

    /// Matches all the messages, and adds any inconsistencies to the records' problems. `isExcerpt` means that only
    /// part of the traces was read, so missing sends are expected.
    init(_ records: inout CollectedRecords, layout: BootLayout, isExcerpt: Bool) {
        self.layout = layout
        partners = Array(repeating: -1, count: layout.count)

        let transmittedNames = matchTransmissions(records.transmissions)
        let sendsByName = indexSends(in: &records, transmittedNames: transmittedNames)
        matchReceives(in: records, to: sendsByName)
        findTruncatedMembers(in: records)
        if !isExcerpt { reportMissingSends(to: &records.problems) }
        findReleases(records.ticketUses)
    }

    /// Orders each receive event after the event at which its message left the sender.
    func addDependencies(to order: inout CausalOrder) {
        for edge in edges { order.addDependency(from: departure(of: edge.send), to: edge.receive) }
    }

    private func departure(of send: Int) -> Int {
        if let transmission = transmissionsBySend[send] { return transmission }
        if let release = releases[send] { return release ?? send }
        return send
    }

    // MARK: - Matching by name

    /// Finds the send event that each transmission refers to. Returns the messages' names by send event.
    private mutating func matchTransmissions(_ transmissions: [CollectedRecords.Transmission]) -> [Int: MessageName] {
        var names: [Int: MessageName] = [:]
        for transmission in transmissions {
            guard let event = layout.event(forArrival: transmission.arrival) else { continue }
            let bootEvents = layout.boots[CausalOrder.boot(of: event, in: layout.boots)].events
            let sequence = transmission.sendSequence.rawValue
            let send = bootEvents.partitioningIndex { layout.sequences[$0] >= sequence }
            guard send < bootEvents.upperBound, layout.sequences[send] == sequence else { continue }

            names[send] = transmission.name
            transmissionsBySend[send] = event
        }
        return names
    }

    /// Returns the send event for each message name, and fills in `lastSends`.
    private mutating func indexSends(
        in records: inout CollectedRecords, transmittedNames: [Int: MessageName]
    ) -> [MessageName: Int32] {
        var sendsByName: [MessageName: Int32] = [:]
        sendsByName.reserveCapacity(records.messages.count / 2)
        for message in records.messages {
            guard let send = layout.event(forArrival: message.arrival), !isReceive(send) else { continue }
            guard let name = message.name ?? transmittedNames[send] else { continue }

            let highestOrdinal = lastSends[name.connection]?.ordinal ?? 0
            if name.ordinal > highestOrdinal {
                lastSends[name.connection] = LastSend(ordinal: name.ordinal, event: send)
            }
            if sendsByName.updateValue(Int32(send), forKey: name) != nil {
                records.noteProblem(at: message.arrival) { sequence in
                    "the message of event \(sequence) has the same name as another one"
                }
            }
        }
        return sendsByName
    }

    /// Pairs each receive event with its send event, and keeps track of those that have none.
    private mutating func matchReceives(in records: borrowing CollectedRecords, to sendsByName: [MessageName: Int32]) {
        let tracedMembers = Set(layout.boots.filter { !$0.isInferred }.map(\.member))
        let thinnedMembers = Set(layout.boots.filter(hasRemovedIdleEvents).map(\.member))
        for message in records.messages {
            guard let receive = layout.event(forArrival: message.arrival), isReceive(receive) else { continue }
            guard let name = message.name else { continue }

            // If a message was delivered more than once, its send event is paired with the first delivery.
            if let send = sendsByName[name] {
                partners[receive] = send
                if partners[Int(send)] < 0 { partners[Int(send)] = Int32(receive) }
                edges.append(Edge(send: Int(send), receive: receive))
                continue
            }

            // There's no send event. That's only surprising if the sender has a trace.
            guard tracedMembers.contains(message.peer) else { continue }
            if case .raftMessageReceived(let received)? = records.event(at: message.arrival) {
                unrecordedSends.insert(received.message)
            }

            // An idle member removes old heartbeats from its trace on purpose, so they don't count as missing.
            let lastSend = lastSends[name.connection]
            let isAfterLastSend = name.ordinal > lastSend?.ordinal ?? .max
            if thinnedMembers.contains(message.peer), !isAfterLastSend { continue }
            missingSends[message.peer, default: MissingSends()].total += 1

            // A sender that was killed loses the end of its trace. We still know that this message came after the last
            // one it recorded on the connection. Its very last event wouldn't do, since that may be the later crash.
            if let lastSend, isAfterLastSend {
                missingSends[message.peer]?.afterTraceEnd += 1
                edges.append(Edge(send: lastSend.event, receive: receive))
            }
        }
    }

    private func isReceive(_ event: Int) -> Bool { layout.kinds[event] == RaftMessageReceived.kind.number }

    private func hasRemovedIdleEvents(_ boot: Boot) -> Bool {
        boot.events.contains { layout.kinds[$0] == IdleRemoved.kind.number }
    }

    // MARK: - Missing send events

    /// Finds the members whose missing sends have a harmless explanation: the member crashed, or its trace simply ends
    /// before all of them.
    private mutating func findTruncatedMembers(in records: borrowing CollectedRecords) {
        var crashed: Set<MemberID> = []
        for boot in layout.boots {
            guard let last = boot.events.last, layout.kinds[last] == FaultInjected.kind.number else { continue }
            if case .faultInjected(let injected)? = records.event(at: layout.arrivals[last]), injected.fault.isCrash {
                crashed.insert(boot.member)
            }
        }

        let explained = missingSends.filter { member, missing in
            crashed.contains(member) || missing.afterTraceEnd == missing.total
        }
        truncatedMembers = explained.keys.sorted()
    }

    /// Reports the members whose missing sends can't be explained by a truncated trace.
    private func reportMissingSends(to problems: inout TraceProblems) {
        for (member, missing) in missingSends.sorted(by: { $0.key < $1.key }) where !truncatedMembers.contains(member) {
            problems.note(
                "member \(member): its trace lacks \(missing.total) of the messages that others received; a file may "
                    + "be missing")
        }
    }

    // MARK: - Messages that wait for an fsync

    /// Maps each send that had to wait for a WAL write to the `write-durable` event that released it.
    private mutating func findReleases(_ ticketUses: [CollectedRecords.TicketUse]) {
        var uses: [TicketedEvent] = []
        for use in ticketUses {
            guard let event = layout.event(forArrival: use.arrival) else { continue }
            uses.append(TicketedEvent(event: event, ticket: use.ticket))
        }
        uses.sort { $0.event < $1.event }

        var waitingByBoot: [Int: [TicketedEvent]] = [:]
        var durableTicketByBoot: [Int: UInt64] = [:]
        for use in uses {
            let boot = CausalOrder.boot(of: use.event, in: layout.boots)
            let durableTicket = durableTicketByBoot[boot] ?? 0
            if layout.kinds[use.event] == WriteDurable.kind.number {
                // An fsync releases every message that was waiting for this write or an earlier one.
                durableTicketByBoot[boot] = max(durableTicket, use.ticket)
                guard let waiting = waitingByBoot[boot] else { continue }
                for send in waiting where send.ticket <= use.ticket { releases[send.event] = use.event }
                waitingByBoot[boot] = waiting.filter { $0.ticket > use.ticket }
            } else if use.ticket > durableTicket {
                // This message has to wait. Storing nil marks it as unreleased, in case the fsync never comes.
                waitingByBoot[boot, default: []].append(use)
                releases.updateValue(nil, forKey: use.event)
            }
        }
    }
}
