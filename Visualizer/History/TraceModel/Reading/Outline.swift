// Outline.swift: the few events of one member's long trace that describe the whole run.
//
// Most of a trace is Raft messages and bookkeeping, and under load most of the rest is about the load's own keys. We make one
// pass over the text, look only at each event's name, and decode the lines we keep. A request from the `load` command shrinks to
// its start, end and outcome, which is all a rate needs.
//
// Because an outline skips events on purpose, a jump in sequence numbers no longer reveals a lost file. So we check that each
// file continues the previous one, and insert a `gap` event where it doesn't.
//
// READ NEXT  LongTrace.swift

import Bytes
import Disk
import Trace

struct Outline {
    private(set) var records: [TraceRecord] = []
    private(set) var load: [Interval<LoadRequest>] = []
    private(set) var problems = Problems()

    private enum Treatment { case message, loadChange, skip, applied, request, change, roleChange, keep }

    /// The first match wins, and the most frequent events come first.
    private static let rules: [(kind: String, treatment: Treatment)] =
        [
            ("raft-message-", .message), (#"revision-written","key":""# + LoadRequest.prefix, .loadChange),
            (#"range-evaluated","key":""# + LoadRequest.prefix, .skip), ("entry-applied", .applied),
            (#"request-received","method":"status"#, .skip), ("request-", .request), ("revision-written", .change),
            ("role-changed", .roleChange), ("member-started", .roleChange),
        ]
        + [
            "member-", "raft-started", "leader-known", "vote-", "timeout-fired", "quorum-lost", "disk-overdue",
            "transfer-",
            "configuration-", "fault-", "entries-truncated", "snapshot-restored", "store-restored", "range-",
            "comparison-",
            "txn-", "compaction-", "lease-", "watcher-", "watch-events", "alarm-", "gap",
        ].map { ($0, .keep) }

    /// The requests we're following. For those of a load, the value is an index into `load`.
    private var open: [EventSequence: Int?] = [:]
    /// How many more messages to keep. A few after each role change are enough to line up the members' clocks, and a few at
    /// the top of each file show the member's role if the previous file is gone.
    private var wantedMessages = 0
    /// Which keys the entry that is being applied has changed.
    private var changes = (ofLoad: false, other: false)

    init(_ trace: LongTrace, on disk: some Disk) {
        var last: TraceRecord?
        let treatments = Self.rules.map(\.treatment)
        for file in trace.files {
            let edges = trace.edges(of: file.bytes, on: disk)
            if let first = edges.first { checkContinuity(from: last, to: first) }
            if edges.first?.epoch != last?.epoch {
                // Without the last revision before a restart, the load's revisions would look like lost history.
                records += trace.last(of: ["revision-written"], before: file.bytes.lowerBound, on: disk)
                open = [:]
            }
            trace.scan(file.bytes, for: Self.rules.map(\.kind), on: disk) { take($1, treatments[$0], file.path) }
            last = edges.last ?? records.last
        }
        if let last { records.append(last) }
    }

    private mutating func checkContinuity(from last: TraceRecord?, to first: TraceRecord) {
        let expected = last.flatMap { $0.epoch == first.epoch ? $0.sequence.rawValue &+ 1 : nil } ?? 2
        let found = (IdleRemoved.payload(of: first.event)?.first ?? first.sequence).rawValue
        // The last event before a restart or a gap tells us how long the member was known to be alive.
        if let last, last.epoch != first.epoch || found > expected { records.append(last) }
        guard found > expected else { return }
        let lost = Gap(first: EventSequence(rawValue: expected), last: EventSequence(rawValue: found - 1))
        records.append(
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
        case .request, .keep: break
        }
        do {
            let record = try TraceRecord(line: line)
            if treatment != .request || follow(record) { records.append(record) }
        } catch { problems.note("\(path): \(error)") }
    }

    private static let loadPrefix = ByteSlice(utf8: LoadRequest.prefix)

    /// Tracks one step of a request, and returns whether to keep the event.
    private mutating func follow(_ record: TraceRecord) -> Bool {
        let time = record.time?.wall ?? 0
        func end(_ request: EventSequence, _ reply: ClientReply) -> Bool {
            guard let known = open.removeValue(forKey: request) else { return false }
            guard let index = known else { return true }
            (load[index].end, load[index].value.reply) = (max(time, load[index].start), reply)
            return false
        }
        switch record.event {
        case .requestReceived(let request):
            let key = request.key.slice
            let isLoad = key.view.starts(with: Self.loadPrefix.view)
            open.updateValue(isLoad ? load.count : nil, forKey: record.sequence)
            if isLoad { load.append(Interval(time, time, LoadRequest(isWrite: request.method != .range))) }
            return !isLoad
        case .requestProposed(let proposal): return (open[proposal.request] ?? nil) == nil
        case .requestCompleted(let reply): return end(reply.request, reply.code == 0 ? .success : .failure(nil))
        case .requestRejected(let reply): return end(reply.request, .failure(nil))
        case .requestCancelled(let cancelled): return end(cancelled.request, .failure(nil))
        default: return false
        }
    }
}
