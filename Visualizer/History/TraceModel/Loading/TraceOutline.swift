// TraceOutline.swift: the few events of one member's long trace that describe the whole run.
//
// Most of a trace is Raft messages and bookkeeping, and under load most of the rest is about the load's own keys. We make one
// pass over the text, look only at each event's name, and decode the lines we keep. A request from the `load` command shrinks to
// its start, end and outcome, which is all a rate needs.
//
// Because an outline skips events on purpose, a jump in sequence numbers no longer reveals a lost file. So we check that each
// file continues the previous one, and insert a `gap` event where it doesn't.
//
// The live page updates its outlines twice a second for hours, whatever the clients do. So an outline continues where it left off,
// and a bounded one keeps only samples of a load and the latest few hundred requests. It never forgets a role, a
// symptom or a fault.
//
// READ NEXT  TraceScanner.swift

import Bytes
import Disk
import Trace

struct TraceOutline: Sendable {
    private let isBounded: Bool
    private var kept: [TraceRecord] = []
    private var last: TraceRecord?
    var records: [TraceRecord] { kept + (last.map { [$0] } ?? []) }
    private(set) var load: [Interval<LoadRequest>] = []
    private(set) var problems = TraceProblems()

    /// What an outline does with an event.
    private enum Treatment {
        /// Always keep it.
        case keep
        /// Keep it, but let a bounded outline drop it once there are enough newer ones.
        case keepRecent
        /// Leave it out.
        case skip
        /// Keep a sample of the Raft messages.
        case message
        /// Keep this step of a request, unless the request is part of a load.
        case request
        /// Keep an applied entry, unless it only changed the load's keys.
        case applied
        /// Keep a change to a key, and the entry that made it.
        case change
        /// Leave out a change to one of the load's keys.
        case loadChange
        /// Always keep it, along with the next few messages.
        case roleChange
    }

    /// This switch has no `default`, so a new event doesn't compile until you decide whether long traces show it.
    private static func treatment(of event: Event) -> Treatment {
        switch event {
        case .raftMessageSent, .raftMessageReceived, .raftMessageTransmitted: .message
        case .requestReceived, .requestRejected, .requestCancelled, .requestProposed, .requestCompleted: .request
        case .entryApplied: .applied
        case .revisionWritten: .change
        case .memberStarted, .roleChanged: .roleChange
        case .gap, .memberStopped, .faultInjected, .symptomObserved, .voteDecided, .raftStarted, .leaderKnown,
            .timeoutFired, .quorumLost, .voteIgnored, .voteCounted, .entriesTruncated, .transferChanged,
            .configurationChanged, .snapshotRestored, .memberNamed, .diskOverdue, .storeRestored, .alarmChanged:
            .keep
        case .rangeEvaluated, .txnDecided, .compactionScheduled, .compactionIndexDone, .compactionStep, .compactionDone,
            .watcherCreated, .watcherCancelled, .watchEventsSent, .watcherFellBehind, .watcherCaughtUp, .leaseGranted,
            .leaseRenewed, .leaseRevoked, .comparisonEvaluated:
            .keepRecent
        case .idleRemoved, .timeoutDrawn, .entriesAppended, .commitAdvanced, .writeIssued, .writeDurable, .applyIssued,
            .entriesApplied, .progressChanged, .proposalRejected, .readRoundStarted, .readRoundConfirmed,
            .readConfirmed, .changeProposed, .logCompacted, .logSynced, .pagesIssued, .pagesDurable, .snapshotStored,
            .hashComputed, .watchProgressSent, .watchStreamBlocked, .watchStreamDrained, .authChanged,
            .connectionOpened, .connectionClosed, .readQueued, .readIndexRequested, .readIndexKnown, .responsesSent:
            .skip
        }
    }

    private typealias Rule = (pattern: String, treatment: Treatment)

    /// How to recognize each event without decoding its line. The first match wins, and other lines are skipped.
    private static let rules: [Rule] = {
        // The load's keys and the tools' status polls are exceptions, which we recognize by the event's first field.
        let loadKey = #","key":""# + LoadRequest.prefix
        let exceptions: [Rule] = [
            (RevisionWritten.kind.pattern + loadKey, .loadChange),
            (RangeEvaluated.kind.pattern + loadKey, .skip),
            (RequestReceived.kind.pattern + #","method":"status""#, .skip),
        ]
        let byKind: [Rule] = Event.table.rows.map { ($0.kind.pattern, treatment(of: $0.blankEvent)) }
        return exceptions + byKind.filter { $0.treatment != .skip }
    }()

    /// The requests we're following. For those of a load, the value is an index into `load`, or -1 if it wasn't sampled.
    private var open: [EventSequence: Int?] = [:]
    /// How many more messages to keep. A few after each role change are enough to line up the members' clocks, and a few at
    /// the top of each file show the member's role if the previous file is gone.
    private var wantedMessages = 0
    /// Which keys the entry that is being applied has changed.
    private var changes = (ofLoad: false, other: false)

    /// The file we read last, and how far.
    private var cursor = (path: "", offset: 0)
    /// How many requests have arrived without a pause, and when the last one did.
    private var burst = (count: 0, time: Int64.zero)

    init(isBounded: Bool) { self.isBounded = isBounded }

    /// Reads whatever was added since the last call.
    mutating func read(_ trace: TraceScanner, on disk: some Disk) {
        let treatments = Self.rules.map(\.treatment)
        for file in trace.files.drop(while: { [cursor] in $0.path < cursor.path }) {
            let offset = file.path == cursor.path ? cursor.offset : 0
            guard offset < file.bytes.count else { continue }
            let edges = trace.firstAndLastRecords(of: file.bytes, on: disk)
            if offset == 0, let first = edges.first { checkContinuity(from: last, to: first) }
            if offset == 0, let first = edges.first, first.epoch != last?.epoch {
                // Without the last revision before a restart, the load's revisions would look like lost history.
                // The live page also needs to label the last few entries of the recovered log.
                var tails = RecentEventCache(
                    kinds: [RevisionWritten.kind] + (isBounded ? [EntryApplied.kind] : []), count: isBounded ? 8 : 1)
                kept += tails.records(of: trace, before: file.bytes.lowerBound, on: disk)
                open = [:]
            }
            let count = trace.scan(file.bytes.dropFirst(offset), for: Self.rules.map(\.pattern), on: disk) {
                take($1, treatments[$0], file.path)
            }
            cursor = (file.path, offset + count)
            if count > 0 { last = edges.last ?? kept.last }
            if isBounded { forgetOldest() }
        }
    }

    /// The oldest events go first. That can hide a key, but it never leaves an outdated value behind.
    private mutating func forgetOldest() {
        var room = [60, 900, 600]
        kept = kept.reversed().filter { record in
            let group: Int
            switch Self.treatment(of: record.event) {
            case .message: group = 0
            case .request: group = 1
            case .applied, .change, .loadChange, .keepRecent: group = 2
            case .keep, .roleChange, .skip: return true
            }
            room[group] -= 1
            return room[group] >= 0
        }.reversed()
    }

    private mutating func checkContinuity(from last: TraceRecord?, to first: TraceRecord) {
        let expected = last.flatMap { $0.epoch == first.epoch ? $0.sequence.rawValue &+ 1 : nil } ?? 2
        let found = (IdleRemoved.payload(of: first.event)?.first ?? first.sequence).rawValue
        // The last event before a restart or a gap tells us how long the member was known to be alive.
        if let last, last.epoch != first.epoch || found > expected { kept.append(last) }
        guard found > expected else { return }
        let lost = Gap(first: EventSequence(rawValue: expected), last: EventSequence(rawValue: found - 1))
        kept.append(
            TraceRecord(
                member: first.member, epoch: first.epoch, sequence: lost.last, time: first.time, event: .gap(lost)))
    }

    private mutating func take(_ line: ByteView, _ treatment: Treatment, _ path: String) {
        switch treatment {
        case .skip: return
        case .message:
            // An occasional extra message shows that its sender was alive even if the sender's files are gone.
            wantedMessages -= 1
            if wantedMessages < 0, wantedMessages % 101 != 0 { return }
        case .loadChange: return changes.ofLoad = true
        case .change: changes.other = true
        case .applied:
            defer { changes = (false, false) }
            if changes.ofLoad, !changes.other { return }
        case .roleChange: wantedMessages = 24
        case .request, .keep, .keepRecent: break
        }
        do {
            let record = try TraceRecord(line: line)
            if treatment != .request || follow(record) { kept.append(record) }
        } catch { problems.note("\(path): \(error)") }
    }

    private static let loadPrefix = ByteSlice(utf8: LoadRequest.prefix)

    /// Returns the request's value for `open`. A burst counts as load by the same rule as in RunRequests.swift.
    private mutating func addIfLoad(_ request: RequestReceived, at time: Int64) -> Int? {
        let key = request.key.slice
        let isWrite = request.method != .range
        if !key.view.starts(with: Self.loadPrefix.view) {
            guard isBounded, [.range, .put, .deleteRange, .txn].contains(request.method) else { return nil }
            burst = (time &- burst.time < RunRequests.burst.pause ? burst.count + 1 : 1, time)
            if burst.count <= RunRequests.burst.count + 1 { return nil }
        }
        if isBounded,
            load.suffix(2).contains(where: { time &- $0.start < 250_000_000 && ($0.value.isWrite || !isWrite) })
        {
            return -1
        }
        load.append(Interval(time, time, LoadRequest(isWrite: isWrite)))
        return load.count - 1
    }

    /// Tracks one step of a request, and returns whether to keep the event.
    private mutating func follow(_ record: TraceRecord) -> Bool {
        let time = record.time?.wall ?? 0
        func end(_ request: EventSequence, _ reply: ClientReply) -> Bool {
            guard let known = open.removeValue(forKey: request) else { return false }
            guard let index = known else { return true }
            if index >= 0 {
                load[index].end = max(time, load[index].start)
                load[index].value.reply = reply
            }
            return false
        }
        switch record.event {
        case .requestReceived(let request):
            let index = addIfLoad(request, at: time)
            open.updateValue(index, forKey: record.sequence)
            return index == nil
        case .requestProposed(let proposal): return (open[proposal.request] ?? nil) == nil
        case .requestCompleted(let reply): return end(reply.request, reply.code == 0 ? .success : .failure(nil))
        case .requestRejected(let reply): return end(reply.request, .failure(nil))
        case .requestCancelled(let cancelled): return end(cancelled.request, .failure(nil))
        default: return true
        }
    }
}
