// TraceOutline.swift: the few events of one member's long trace that describe the whole run.
//
// A long trace takes too long to decode, and a timeline needs very little of it. Most of a trace is Raft messages and
// bookkeeping. Most of the rest is often load: the bulk requests that the playground's `load` command generates. So we
// make one pass over the text, recognize each event by its name, and decode only the lines we need. A load request
// shrinks to its start, end and outcome, which is enough to plot throughput.
//
// Because an outline skips events on purpose, a jump in sequence numbers no longer reveals a lost file. Instead we
// check that each file continues the previous one, and insert a `gap` event where it doesn't.
//
// The playground's live page updates its outlines twice a second for hours, whatever the clients do. So an outline
// resumes where it left off, and it can be bounded. A bounded outline keeps only samples of the load and the latest few
// hundred other requests, but never forgets a role change, a fault, or trouble that the member observed.
//
// READ NEXT  TraceScanner.swift

import Bytes
import Disk
import Identifiers
import Trace

/// A summary of one member's trace, which can be updated as the trace grows.
struct TraceOutline: Sendable {
    /// How we're recording a request that hasn't finished yet.
    private enum PendingRequest {
        /// Its events are kept.
        case individual
        /// It's summarized at this index in `bulkRequests`.
        case sampledLoad(index: Int, isPut: Bool)
        /// It's load that a bounded outline leaves out.
        case skippedLoad
    }

    /// How many message events to keep after a role change or the `member-started` at the top of each file. A few are
    /// enough to line up the members' clocks, and to show the member's role if the previous file is gone.
    private static let messagesAfterRoleChange = 24
    /// After those, we keep one in this many. They show that the sender was alive, even if its own files are gone.
    private static let messageSamplingInterval = 101
    /// The nanoseconds between load samples in a bounded outline.
    private static let loadSamplingInterval: Int64 = 250_000_000
    /// How many revisions and applied entries a bounded outline keeps from just before a restart.
    private static let entriesBeforeRestart = 8
    private static let loadPrefix = ByteSlice(utf8: LoadRequest.prefix)

    // How many events a bounded outline retains. Higher limits would show more of the past, but slow down each update.
    private static let maxMessageEvents = 60
    private static let maxRequestEvents = 900
    private static let maxStoreEvents = 600

    /// The load requests, timed by the member's wall clock.
    private(set) var bulkRequests: [Interval<LoadRequest>] = []
    private(set) var problems = TraceProblems()

    private let isBounded: Bool
    private var keptRecords: [TraceRecord] = []
    /// The newest record in the trace, whatever its kind.
    private var newestRecord: TraceRecord?

    // Where the next `read` resumes.
    private var resumePath = ""
    private var resumeOffset = 0

    /// Keyed by the sequence number of the `request-received` event.
    private var pendingRequests: [EventSequence: PendingRequest] = [:]
    /// How many more message events to keep before we start sampling. It goes on counting down below zero.
    private var messageCountdown = 0

    // Which keys have been changed by the Raft log entry that's being applied.
    private var entryChangedLoadKeys = false
    private var entryChangedOtherKeys = false

    // How many requests have arrived without a pause, and when the last one did.
    private var burstLength = 0
    private var lastRequestTime: Int64 = 0

    init(isBounded: Bool) { self.isBounded = isBounded }

    /// Nil until we've read an event.
    var member: MemberID? { (keptRecords.first ?? newestRecord)?.member }

    /// The events we kept, followed by the newest one so that the outline extends as far as the trace does.
    var records: [TraceRecord] {
        guard let newestRecord else { return keptRecords }
        return keptRecords + [newestRecord]
    }

    // MARK: - Which events to keep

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

    // MARK: - Reading

    /// Reads whatever has been added to the trace since the last call.
    mutating func read(_ trace: TraceScanner, on disk: some Disk) {
        let patterns = Self.rules.map(\.pattern)
        let treatments = Self.rules.map(\.treatment)
        for file in trace.files.drop(while: { [resumePath] in $0.path < resumePath }) {
            let offset = file.path == resumePath ? resumeOffset : 0
            guard offset < file.bytes.count else { continue }

            let fileEnds = trace.firstAndLastRecords(of: file, on: disk)
            if offset == 0, let first = fileEnds.first {
                checkContinuity(from: newestRecord, to: first)
                if first.epoch != newestRecord?.epoch { beginBoot(at: file.bytes.lowerBound, of: trace, on: disk) }
            }

            let bytesScanned = trace.scan(file.bytes.dropFirst(offset), for: patterns, on: disk) { ruleIndex, line in
                process(line, as: treatments[ruleIndex], from: file.path)
            }
            resumePath = file.path
            resumeOffset = offset + bytesScanned
            if bytesScanned > 0 { newestRecord = fileEnds.last ?? keptRecords.last }
            if isBounded { forgetOldest() }
        }
    }

    /// Inserts a `gap` event if anything is missing between one file's last record and the next file's first.
    private mutating func checkContinuity(from previous: TraceRecord?, to first: TraceRecord) {
        // A new boot should continue at 2, after the `member-started` header. Idle events that the member removed on
        // purpose don't count as missing.
        var expected: UInt64 = 2
        if let previous, previous.epoch == first.epoch { expected = previous.sequence.rawValue &+ 1 }
        let actual = IdleRemoved.payload(of: first.event)?.first ?? first.sequence
        let hasGap = actual.rawValue > expected

        // The last event before a restart or a gap tells us how long the member was known to be alive.
        if let previous, previous.epoch != first.epoch || hasGap { keptRecords.append(previous) }
        guard hasGap else { return }

        let gap = Gap(first: EventSequence(rawValue: expected), last: EventSequence(rawValue: actual.rawValue - 1))
        keptRecords.append(
            TraceRecord(
                member: first.member, epoch: first.epoch, sequence: gap.last, time: first.time, event: .gap(gap)))
    }

    /// Handles a start or restart of the member at a position in its trace.
    private mutating func beginBoot(at position: Int, of trace: TraceScanner, on disk: some Disk) {
        // Without the last revision before a restart, the load's revisions would look like lost history. The live page
        // also needs to label the last few entries in the recovered Raft log.
        let kinds = isBounded ? [RevisionWritten.kind, EntryApplied.kind] : [RevisionWritten.kind]
        var recentEvents = RecentEventCache(kinds: kinds, countPerKind: isBounded ? Self.entriesBeforeRestart : 1)
        keptRecords += recentEvents.records(of: trace, before: position, on: disk)
        pendingRequests = [:]
    }

    /// Applies a treatment to one line, decoding it only if necessary.
    private mutating func process(_ line: ByteView, as treatment: Treatment, from path: String) {
        switch treatment {
        case .skip: return
        case .message:
            messageCountdown -= 1
            if messageCountdown < 0, messageCountdown % Self.messageSamplingInterval != 0 { return }
        case .loadChange:
            entryChangedLoadKeys = true
            return
        case .change: entryChangedOtherKeys = true
        case .applied:
            // An entry's changes are traced before its apply event, so by now we've seen them all.
            let isOnlyLoad = entryChangedLoadKeys && !entryChangedOtherKeys
            entryChangedLoadKeys = false
            entryChangedOtherKeys = false
            if isOnlyLoad { return }
        case .roleChange: messageCountdown = Self.messagesAfterRoleChange
        case .request, .keep, .keepRecent: break
        }

        do {
            let record = try TraceRecord(line: line)
            if treatment != .request || trackRequest(record) { keptRecords.append(record) }
        } catch {
            problems.note("\(path): \(error)")
        }
    }

    /// Enforces a bounded outline's limits. Dropping the oldest events first can hide a key, but it never leaves an
    /// outdated value behind.
    private mutating func forgetOldest() {
        var messageEvents = 0
        var requestEvents = 0
        var storeEvents = 0
        let newestFirst = keptRecords.reversed().filter { record in
            switch Self.treatment(of: record.event) {
            case .message:
                messageEvents += 1
                return messageEvents <= Self.maxMessageEvents
            case .request:
                requestEvents += 1
                return requestEvents <= Self.maxRequestEvents
            case .applied, .change, .loadChange, .keepRecent:
                storeEvents += 1
                return storeEvents <= Self.maxStoreEvents
            case .keep, .roleChange, .skip: return true
            }
        }
        keptRecords = newestFirst.reversed()
    }

    // MARK: - Client requests

    /// Tracks one step of a request, and returns whether to keep the event.
    private mutating func trackRequest(_ record: TraceRecord) -> Bool {
        let time = record.time?.wall ?? 0
        switch record.event {
        case .requestReceived(let request):
            let isLoad = detectLoad(request, at: time)
            let pending = isLoad ? sampleLoad(request, at: time) : .individual
            pendingRequests[record.sequence] = pending
            return !isLoad
        case .requestProposed(let proposal):
            switch pendingRequests[proposal.request] {
            case .individual, nil: return true
            case .sampledLoad, .skippedLoad: return false
            }
        case .requestCompleted(let completed):
            let reply: ClientReply = completed.code == 0 ? .success : .failure(nil)
            return finishRequest(completed.request, with: reply, revision: completed.revision, at: time)
        case .requestRejected(let rejected): return finishRequest(rejected.request, with: .failure(nil), at: time)
        case .requestCancelled(let cancelled): return finishRequest(cancelled.request, with: .failure(nil), at: time)
        default: return true
        }
    }

    /// Returns whether a new request counts as load. Besides requests for the `load` command's keys, a bounded outline
    /// counts long bursts of key-value requests, by the same rule as RunRequests.swift.
    private mutating func detectLoad(_ request: RequestReceived, at time: Int64) -> Bool {
        let key = request.key.slice
        if key.view.starts(with: Self.loadPrefix.view) { return true }
        guard isBounded, request.isRead || [.put, .deleteRange, .txn].contains(request.method) else { return false }

        let continuesBurst = time &- lastRequestTime < RunRequests.burst.pause
        burstLength = continuesBurst ? burstLength + 1 : 1
        lastRequestTime = time

        // Keep one request more than the limit, so that `RunRequests` also sees the ones we kept as a burst.
        return burstLength > RunRequests.burst.count + 1
    }

    /// Adds a request to `bulkRequests`, unless the outline is bounded and already has a recent sample.
    private mutating func sampleLoad(_ request: RequestReceived, at time: Int64) -> PendingRequest {
        let isWrite = !request.isRead
        if isBounded {
            // A recent write can stand in for any request, but a recent read only for another read. So an interval has
            // at most two samples.
            for sample in bulkRequests.suffix(2) where time &- sample.start < Self.loadSamplingInterval {
                if sample.value.isWrite || !isWrite { return .skippedLoad }
            }
        }
        bulkRequests.append(Interval(time, time, LoadRequest(isWrite: isWrite)))
        return .sampledLoad(index: bulkRequests.count - 1, isPut: request.method == .put)
    }

    /// Records a request's outcome, and returns whether to keep the event that reported it.
    private mutating func finishRequest(
        _ request: EventSequence, with reply: ClientReply, revision: Revision = .zero, at time: Int64
    ) -> Bool {
        switch pendingRequests.removeValue(forKey: request) {
        case .individual: return true
        case .sampledLoad(let index, let isPut):
            bulkRequests[index].end = max(time, bulkRequests[index].start)
            bulkRequests[index].value.reply = reply
            if isPut, reply == .success { bulkRequests[index].value.revision = revision }
            return false
        case .skippedLoad, nil: return false
        }
    }
}
