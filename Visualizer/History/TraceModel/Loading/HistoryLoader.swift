// HistoryLoader.swift: building a history from records that arrive in any order.
//
//     add, add, add ...       records from any number of files: boots interleaved, files in any order, some read twice
//        |
//        v  finish            1  group the events by member and boot, and sort each group by sequence number
//        |                    2  drop duplicates and report missing numbers
//        |                    3  match the two ends of each message: both record its connection and its position there
//        |                    4  compute Lamport numbers (CausalOrder.swift)
//        |                    5  repeat this with the events that members could not record: their own crash
//        |                       (`addCrashes`), or everything (InferredMembers.swift)
//        v
//     CausalHistory
//
// Clocks play no part in the causal order. Recorded times only date events, and show that a trace ended early.
//
// COST     About 100 bytes per event while loading. The time is linear, except for sorting log writes, lost messages
//          and the events of boots that did not arrive in order. For a million events, see the benchmark
//          `bench: a million events`.
// RULES    TraceModel-H1  Every stored record can be decoded again: only records that were read without an error are
//                         stored.
//          TraceModel-H2  No input can make this code trap. People edit traces, and crashes cut them off.
// READ NEXT  TimestampValidation.swift

package import Bytes
import Identifiers
package import Trace

/// Collects trace records and turns them into a `CausalHistory`.
package struct HistoryLoader: ~Copyable {
    /// Problems found so far. The code that reads files adds its own with `note`.
    package private(set) var problems = TraceProblems()
    /// Whether all members have ended and recorded everything, as in a scenario of the simulator.
    package var isComplete = false
    /// Whether only a part of the traces is read, so that it is no problem if events are missing.
    package var isExcerpt = false
    /// The names of members that are known to run. Their silence is no sign of a crash.
    package var running: Set<String> = []
    /// For members on this machine, which share our clock: the time at which exactly those in `running` were running.
    package var runningCheckedAt: Int64?

    // Each boot of a member has a row, numbered in order of appearance. `arrange` sorts the rows, and they become
    // lanes.
    private var rows: [TraceOrigin: Int32] = [:]
    private var origins: [TraceOrigin] = []
    // The row of the previous record. The next record usually has the same.
    private var lastOrigin: TraceOrigin?
    private var lastRow: Int32 = 0

    // These arrays have one element per event, in order of arrival.
    private var rowOf: [Int32] = []
    private var sequences: [UInt64] = []
    private var kinds: [UInt8] = []
    private var offsets: [Int] = [0]
    private var times: [TraceTime?] = []
    private var records = ByteBuffer(capacity: 1 << 16)
    private var writer = CompactWriter()

    // Only some events are about a message or a log write, so these are kept in separate lists. A ticket is the number
    // of a log write. It is reported when the write is durable, and by messages that must wait for that write.
    private var messages: [(event: Int32, name: MessageName?, peer: MemberID)] = []
    /// For each message that a real member wrote to a connection: the number of the event that reported the message.
    private var transmissions: [(event: Int32, name: MessageName, sent: EventSequence)] = []
    private var tickets: [(event: Int32, ticket: UInt64)] = []

    /// The processes that went silent and were later restarted. They must have died, but we don't know when.
    private var undatedCrashes: Set<TraceOrigin> = []

    package init() {}

    package var count: Int { kinds.count }

    package mutating func add(line: ByteView) throws(TraceLineError) { add(try TraceRecord(line: line)) }

    package mutating func add(_ record: TraceRecord) {
        var record = record
        let bad = record.causes.first { $0 >= record.sequence }
        record.causes.removeAll { $0 >= record.sequence }
        writer.write(record)
        keep(record)
        if let bad {
            note(Int32(kinds.count - 1)) { "the cause of event \($0) is \(bad.rawValue), which is not earlier" }
        }
    }

    /// Stores the record that `writer` wrote last.
    private mutating func keep(_ record: TraceRecord) {
        guard kinds.count < Int32.max else { return }
        let event = Int32(kinds.count)
        let origin = TraceOrigin(member: record.member, epoch: record.epoch)
        if origin != lastOrigin {
            lastRow = row(of: origin)
            lastOrigin = origin
        }
        records.append(writer.view)
        rowOf.append(lastRow)
        sequences.append(record.sequence.rawValue)
        kinds.append(record.event.kind.number)
        offsets.append(records.count)
        if record.time != nil, times.isEmpty { times = Array(repeating: nil, count: Int(event)) }
        if record.time != nil || !times.isEmpty { times.append(record.time) }
        if Self.traffic.contains(record.event.kind.number) { noteTraffic(record, event) }
    }

    private static let traffic = EventKinds(
        RaftMessageSent.kind, RaftMessageTransmitted.kind, RaftMessageReceived.kind, WriteDurable.kind)

    /// Records which message an event sends or receives, and which log write a sent message waits for.
    private mutating func noteTraffic(_ record: TraceRecord, _ event: Int32) {
        switch record.event {
        case .raftMessageSent(let sent):
            if sent.afterTicket > 0 { tickets.append((event, sent.afterTicket)) }
            messages.append((event, record.message, sent.message.to))
        case .raftMessageTransmitted(let transmitted):
            if let name = record.message { transmissions.append((event, name, transmitted.sent)) }
        case .raftMessageReceived(let received): messages.append((event, record.message, received.message.from))
        case .writeDurable(let durable): tickets.append((event, durable.ticket))
        default: break
        }
    }

    package mutating func note(_ problem: String) { problems.note(problem) }

    /// Reports a problem with an event, given by its position in the order of arrival. `words` gets its number.
    private mutating func note(_ event: Int32, _ words: (UInt64) -> String) {
        let origin = origins[Int(rowOf[Int(event)])]
        note("member \(origin.member), boot \(origin.epoch.rawValue): \(words(sequences[Int(event)]))")
    }

    private mutating func row(of origin: TraceOrigin) -> Int32 {
        if let row = rows[origin] { return row }
        let row = Int32(origins.count)
        origins.append(origin)
        rows[origin] = row
        return row
    }

    /// The compact record of an event, given by its position in the order of arrival.
    private func record(_ event: Int32) -> ByteView { records.view[offsets[Int(event)]..<offsets[Int(event) + 1]] }

    // MARK: - Building the history

    /// Sorts and matches everything that was added.
    package consuming func finish() -> CausalHistory {
        let known = problems
        var history = build()
        let isIncomplete = addRoles(in: history)
        if addCrashes(in: history) || isIncomplete {
            problems = known
            history = build()
        }
        let untraced = Set(messages.map(\.peer)).subtracting(history.lanes.map(\.member)).subtracting([.none])
        if untraced.isEmpty { return history }
        let inferred = InferredMembers(untraced, in: history).records
        if inferred.isEmpty { return history }
        for record in inferred { add(record) }
        problems = known
        return build()
    }

    /// A member that is killed can't record its own crash. Adds that event to each run that the evidence shows has
    /// crashed, and returns whether there were any.
    private mutating func addCrashes(in history: CausalHistory) -> Bool {
        let ends = openEnds(in: history).filter { hasCrashed(after: $0, in: history) }
        for last in ends {
            var record = history.record(at: last)
            record.sequence = EventSequence(rawValue: record.sequence.rawValue &+ 1)
            record.causes = []
            record.message = nil
            record.event = .faultInjected(FaultInjected(fault: .crash))
            if let delay = history.timeUntilCrash(after: last) {
                record.time?.wall += delay
                record.time?.monotonic &+= UInt64(delay)
            } else if runningCheckedAt == nil, history.didStaySilent(after: last),
                history.isSilenceWitnessed(after: last)
            {
                undatedCrashes.insert(TraceOrigin(member: record.member, epoch: record.epoch))
            }
            add(record)
        }
        return !ends.isEmpty
    }

    /// The last event of each run that ends without a reason, and that no peer heard from afterward.
    private func openEnds(in history: CausalHistory) -> [Int] {
        history.lanes.enumerated().compactMap { position, lane in
            guard let last = lane.events.last, !history.isAny(of: Self.endings, last),
                history.payload(MemberStarted.self, at: lane.events.first) != nil,
                history.exitEvent(ofLane: position) == nil, history.firstHeard(afterLane: position) == nil
            else { return nil }
            return last
        }
    }

    private func isRunning(_ lane: Lane, in history: CausalHistory) -> Bool {
        history.payload(MemberStarted.self, at: lane.events.first).map { running.contains($0.name) } ?? false
    }

    private func hasCrashed(after last: Int, in history: CausalHistory) -> Bool {
        let position = history.lane(of: last)
        let lane = history.lanes[position]
        if history.nextStart(afterLane: position) < .max { return true }
        if isRunning(lane, in: history) { return false }

        // A member may have started just after we looked, so we give it a second.
        if let runningCheckedAt, history.moments[last] < runningCheckedAt - 1_000_000_000 { return true }
        guard !isComplete, history.hasTimes else { return false }

        // Without symptoms, we can't tell a dead process from a frozen one.
        if history.symptomThreshold(of: lane) == 0 { return Self.isQuietForTooLong(after: last, in: history) }
        return history.timeUntilCrash(after: last) != nil
    }

    /// A member whose trace ends early without a crash is silent if its peers say so, and otherwise unknown.
    private func markOpenEnds(in history: inout CausalHistory) {
        guard !isComplete, history.hasTimes else { return }
        for lane in history.lanes where undatedCrashes.contains(TraceOrigin(member: lane.member, epoch: lane.epoch)) {
            let start = history.moments[lane.events.upperBound - 1]
            let restart = history.roles.first {
                $0.event >= lane.events.upperBound && history.member(at: $0.event) == lane.member
            }
            history.disappearances.append(
                Interval(start, restart.map { history.moments[$0.event] } ?? .max, lane.member))
        }
        for last in openEnds(in: history) where history.ownFaults(after: last).allSatisfy(\.target.isDisk) {
            let lane = history.lanes[history.lane(of: last)]
            if history.didStaySilent(after: last) {
                history.disappearances.append(Interval(history.moments[last], .max, lane.member))
            } else if !isRunning(lane, in: history), !history.isReportedSilent(after: last),
                Self.isQuietForTooLong(after: last, in: history)
            {
                history.gaps[lane.member, default: []].append(history.moments[last] ..< .max)
            }
        }
    }

    /// If the oldest part of a trace is missing, it does not show which role its member had. The first message does.
    /// Returns whether there are such traces.
    private mutating func addRoles(in history: CausalHistory) -> Bool {
        var isFound = false
        for lane in history.lanes where !lane.isInferred {
            guard let first = history.firstAfterGap(in: lane),
                let role = history.firstRole(of: lane.member, in: first..<lane.events.upperBound)
            else { continue }
            var record = history.record(at: first)
            record.sequence = EventSequence(rawValue: record.sequence.rawValue - 1)
            (record.causes, record.message, record.event) = ([], nil, .roleChanged(role))
            add(record)
            isFound = true
        }
        return isFound
    }

    private static let endings = EventKinds(MemberStopped.kind, FaultInjected.kind)

    /// Whether a member that is running would have recorded another event by the end of the traces. If it has no
    /// connections, it records only its election timeouts, which can be long. But then it was silent for as long
    /// before.
    private static func isQuietForTooLong(after last: Int, in history: CausalHistory) -> Bool {
        let silence = history.span.upperBound &- history.moments[last]
        guard silence > 3_000_000_000 else { return false }
        let events = history.lanes[history.lane(of: last)].events
        let neighbors = zip(events, events.dropFirst()).lazy.filter {
            history.sequences[$0] &+ 1 == history.sequences[$1]
        }
        let usual = neighbors.compactMap { history.elapsed(from: $0, to: $1) }.max() ?? 0
        return silence / 2 > usual
    }

    private mutating func build() -> CausalHistory {
        let (oldPositions, lanes) = arrange()
        var position = [Int32](repeating: -1, count: kinds.count)
        for (new, old) in oldPositions.enumerated() { position[Int(old)] = Int32(new) }
        noteGaps(oldPositions, lanes)
        let sorted = oldPositions.map { kinds[Int($0)] }
        let (names, transmitted) = transmitted(oldPositions, position, lanes)
        let ends = matchEnds(position, sorted, lanes, names)
        let truncatedMembers = explain(ends.unsent, oldPositions, lanes)
        let releases = findReleases(position, sorted, lanes)
        var clocks = CausalOrder(lanes: lanes, count: oldPositions.count)
        for (receipt, sending) in ends.arrows {
            clocks.addDependency(from: transmitted[sending] ?? (releases[sending] ?? sending) ?? sending, to: receipt)
        }
        for event in clocks.run() {
            // The event would be its own cause.
            note(oldPositions[event]) { "event \($0) received a message that it caused itself; its sending is ignored" }
        }
        // Copy the records into lane order, so that reading along a lane reads memory sequentially.
        var moved = ByteBuffer(capacity: records.count)
        var movedOffsets: [Int] = [0]
        movedOffsets.reserveCapacity(oldPositions.count + 1)
        for old in oldPositions {
            moved.append(record(old))
            movedOffsets.append(moved.count)
        }
        let times = credibleTimes(oldPositions, lanes)
        var history = CausalHistory(
            lanes: lanes, order: clocks.sorted(), problems: problems, truncatedMembers: truncatedMembers,
            hasTimes: !times.isEmpty && !times.contains { $0 == nil }, isExcerpt: isExcerpt,
            sequences: oldPositions.map { sequences[Int($0)] },
            kinds: sorted, offsets: movedOffsets, records: moved.slice(),
            partners: ends.partners, dependencies: clocks.dependencies, lamport: clocks.numbers,
            times: times, releases: releases, unrecordedSends: ends.contents)
        history.eventsAfterGaps = history.findEventsAfterGaps()
        history.computeDisplayOrder(sharesClock: runningCheckedAt != nil)
        (history.faults, history.watchers) = (history.findFaults(), history.findWatchers())
        history.removals = history.findRemovals()
        (history.roles, history.gaps) = (history.findRoles(), history.findGaps())
        history.symptoms = history.findSymptoms()
        markOpenEnds(in: &history)
        let newest = history.moments.max() ?? 0
        for (member, own) in Dictionary(grouping: lanes.indices, by: { lanes[$0].member }) {
            history.coverage[member] = Coverage(own, in: history, newest: newest, isComplete: isComplete)
        }
        return history
    }

    /// The times in lane order. Empty if no event has a time, or if a time cannot be true.
    private mutating func credibleTimes(_ oldPositions: [Int32], _ lanes: [Lane]) -> [TraceTime?] {
        if times.isEmpty { return [] }
        let sorted = oldPositions.map { times[Int($0)] }
        guard let wrong = sorted.firstImplausible(in: lanes) else { return sorted }
        note(oldPositions[wrong]) { "the time of event \($0) is impossible, so all times are ignored" }
        return []
    }

    /// Groups the events into lanes, sorted by member and boot, and drops duplicates. `oldPositions` maps new positions
    /// to old ones.
    private mutating func arrange() -> (oldPositions: [Int32], lanes: [Lane]) {
        let sorted = origins.indices.sorted { left, right in
            (origins[left].member, origins[left].epoch) < (origins[right].member, origins[right].epoch)
        }
        var members = [[Int32]](repeating: [], count: origins.count)
        for event in kinds.indices { members[Int(rowOf[event])].append(Int32(event)) }
        var oldPositions: [Int32] = []
        oldPositions.reserveCapacity(kinds.count)
        var lanes: [Lane] = []
        for row in sorted {
            var events = members[row]
            members[row] = []
            let isInOrder = zip(events, events.dropFirst()).allSatisfy { sequences[Int($0)] < sequences[Int($1)] }
            if !isInOrder {
                // Of two events with the same number, the one that was added first stays first and is kept.
                events.sort { (sequences[Int($0)], $0) < (sequences[Int($1)], $1) }
                dropRepeated(&events)
            }
            let first = oldPositions.count
            oldPositions += events
            lanes.append(
                Lane(member: origins[row].member, epoch: origins[row].epoch, events: first..<oldPositions.count))
        }
        return (oldPositions, lanes)
    }

    private mutating func dropRepeated(_ events: inout [Int32]) {
        var kept: [Int32] = []
        kept.reserveCapacity(events.count)
        for event in events {
            guard let last = kept.last, sequences[Int(last)] == sequences[Int(event)] else {
                kept.append(event)
                continue
            }
            if record(last) != record(event) { note(event) { "two traces disagree about event \($0)" } }
        }
        events = kept
    }

    private mutating func noteGaps(_ oldPositions: [Int32], _ lanes: [Lane]) {
        for lane in lanes {
            var expected: UInt64 = 1
            for event in lane.events {
                let old = Int(oldPositions[event])
                let isGap = kinds[old] == Gap.kind.number
                if sequences[old] > expected && !isExcerpt && kinds[old] != IdleRemoved.kind.number || isGap {
                    let reason = isGap && !isExcerpt ? "the trace itself reports the loss" : "a file may be missing"
                    note(oldPositions[event]) { number in
                        "events \(min(expected, number)) to \(isGap ? number : number - 1) are missing; \(reason)"
                    }
                }
                expected = sequences[old] &+ 1
            }
        }
    }

    // MARK: Messages

    private struct Ends {
        var partners: [Int32]
        /// From each receipt to the event that sent the message.
        var arrows: [(receipt: Int, sending: Int)] = []
        /// The messages that have arrived although the trace of their sender does not contain them.
        var contents: Set<TraceMessage> = []
        /// How many messages of each member have arrived although its trace does not contain them, and how many of
        /// these were sent after the end of the trace.
        var unsent: [MemberID: (all: Int, late: Int)] = [:]
    }

    /// What real members wrote to their connections: the name of each message, by the old position of the event that
    /// reported it, and the event that reported the transmission, by the new one.
    private func transmitted(
        _ oldPositions: [Int32], _ position: [Int32], _ lanes: [Lane]
    ) -> (names: [Int32: MessageName], events: [Int: Int]) {
        var names: [Int32: MessageName] = [:]
        var events: [Int: Int] = [:]
        for (event, name, sent) in transmissions where position[Int(event)] >= 0 {
            let own = lanes[CausalOrder.lane(of: Int(position[Int(event)]), in: lanes)].events
            let found = own.partitioningIndex { sequences[Int(oldPositions[$0])] >= sent.rawValue }
            guard found < own.upperBound, sequences[Int(oldPositions[found])] == sent.rawValue else { continue }
            names[oldPositions[found]] = name
            events[found] = Int(position[Int(event)])
        }
        return (names, events)
    }

    private mutating func matchEnds(
        _ position: [Int32], _ kinds: [UInt8], _ lanes: [Lane], _ transmitted: [Int32: MessageName]
    ) -> Ends {
        var ends = Ends(partners: Array(repeating: -1, count: kinds.count))
        var sendings: [MessageName: Int32] = [:]
        sendings.reserveCapacity(messages.count / 2)
        /// For each connection, the last recorded position and its sending.
        var lastSent: [ConnectionID: (ordinal: UInt64, event: Int)] = [:]
        let traced = Set(lanes.filter { !$0.isInferred }.map(\.member))
        let isReceipt = { (event: Int32) in kinds[Int(event)] == RaftMessageReceived.kind.number }
        for (old, name, _) in messages {
            let event = position[Int(old)]
            guard event >= 0, !isReceipt(event), let name = name ?? transmitted[old] else { continue }
            if name.ordinal > lastSent[name.connection]?.ordinal ?? 0 {
                lastSent[name.connection] = (name.ordinal, Int(event))
            }
            if sendings.updateValue(event, forKey: name) != nil {
                note(old) { "the message of event \($0) has the same name as another one" }
            }
        }
        for (old, name, peer) in messages {
            let event = position[Int(old)]
            guard event >= 0, isReceipt(event), let name else { continue }
            guard let sending = sendings[name] else {
                guard traced.contains(peer) else { continue }
                ends.unsent[peer, default: (0, 0)].all += 1
                if let content = receivedMessage(old) { ends.contents.insert(content) }
                // If the sender was killed, its trace lacks the message, but may have the later crash.
                if let sender = lastSent[name.connection], name.ordinal > sender.ordinal {
                    ends.unsent[peer]?.late += 1
                    ends.arrows.append((Int(event), sender.event))
                }
                continue
            }
            ends.partners[Int(event)] = sending
            ends.arrows.append((Int(event), Int(sending)))
            if ends.partners[Int(sending)] < 0 { ends.partners[Int(sending)] = event }
        }
        return ends
    }

    private func receivedMessage(_ event: Int32) -> TraceMessage? {
        let record = try? TraceRecord(compact: record(event), from: origins[Int(rowOf[Int(event)])])
        guard case .raftMessageReceived(let received)? = record?.event else { return nil }
        return received.message
    }

    /// Explains why others received messages that a member's trace does not contain. This is expected at the end of the
    /// trace, and if the member was killed. Returns these members, and reports the others as problems.
    private mutating func explain(
        _ unsent: [MemberID: (all: Int, late: Int)], _ oldPositions: [Int32], _ lanes: [Lane]
    ) -> [MemberID] {
        let killed = Set(lanes.filter { endsWithCrash($0, oldPositions) }.map(\.member))
        let truncatedMembers = unsent.filter { killed.contains($0.key) || $0.value.late == $0.value.all }.keys.sorted()
        for (member, count) in unsent.sorted(by: { $0.key < $1.key })
        where !truncatedMembers.contains(member) && !isExcerpt {
            note(
                "member \(member): its trace lacks \(count.all) of the messages that others received; a file may be "
                    + "missing")
        }
        return truncatedMembers
    }

    private func endsWithCrash(_ lane: Lane, _ oldPositions: [Int32]) -> Bool {
        let origin = TraceOrigin(member: lane.member, epoch: lane.epoch)
        guard let last = lane.events.last, kinds[Int(oldPositions[last])] == FaultInjected.kind.number,
            case .faultInjected(let fault)? = try? TraceRecord(compact: record(oldPositions[last]), from: origin).event
        else { return false }
        return fault.fault.isCrash
    }

    /// Some messages promise that data is durable, so they leave only when a log write has completed. Maps the
    /// sending of each such message to the `write-durable` event that released it.
    private func findReleases(_ position: [Int32], _ kinds: [UInt8], _ lanes: [Lane]) -> [Int: Int?] {
        var releases: [Int: Int?] = [:]
        var waiting: [Int: [(event: Int, ticket: UInt64)]] = [:]
        var durable: [Int: UInt64] = [:]
        var sorted = tickets.compactMap { old, ticket in
            position[Int(old)] < 0 ? nil : (event: Int(position[Int(old)]), ticket: ticket)
        }
        sorted.sort { $0.event < $1.event }
        for (event, ticket) in sorted {
            let lane = CausalOrder.lane(of: event, in: lanes)
            if kinds[event] == WriteDurable.kind.number {
                durable[lane] = max(durable[lane] ?? 0, ticket)
                guard let promises = waiting[lane] else { continue }
                for promise in promises where promise.ticket <= ticket { releases[promise.event] = event }
                waiting[lane] = promises.filter { $0.ticket > ticket }
            } else if ticket > durable[lane] ?? 0 {
                waiting[lane, default: []].append((event, ticket))
                releases.updateValue(nil, forKey: event)
            }
        }
        return releases
    }
}

extension CausalHistory {
    /// The first event before which others are missing, if Raft had not started yet. There must be at least two, so
    /// that the added one does not hide the gap.
    fileprivate func firstAfterGap(in lane: Lane) -> Int? {
        var expected: UInt64 = 1
        for event in lane.events {
            if sequences[event] > expected &+ 1 { return event }
            if payload(RaftStarted.self, at: event) != nil { return nil }
            expected = sequences[event] &+ 1
        }
        return nil
    }

    /// The role of a member at the beginning of an incomplete trace. Nil if no message shows it before it changes.
    func firstRole(of member: MemberID, in events: Range<Int>) -> RoleChanged? {
        for event in events {
            if payload(RoleChanged.self, at: event) != nil || payload(RaftStarted.self, at: event) != nil { return nil }
            let sent = payload(RaftMessageSent.self, at: event)?.message
            guard let message = sent ?? payload(RaftMessageReceived.self, at: event)?.message else { continue }
            let leader: MemberID
            switch message.type {
            case .app, .heartbeat: leader = message.from
            case .appResp, .heartbeatResp: leader = message.to
            default: continue
            }
            return RoleChanged(
                role: leader == member ? .leader : .follower, term: message.term, vote: .none, leader: leader,
                commit: message.commit, last: .zero)
        }
        return nil
    }
}

extension RoleChanged {
    /// Whether this is the beginning of a leadership. Otherwise the trace begins during it (`addRoles`), because every
    /// leader has voted for itself.
    package var isElection: Bool { role == .leader && vote != .none }
}

extension TraceFault {
    /// Whether the fault ends an earlier one.
    package var isEnd: Bool { [.resume, .linksHealed, .diskNormal, .messagesNormal].contains(self) }
    package var isCrash: Bool { self == .crash || self == .tornWrite }
}
