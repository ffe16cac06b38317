// TimelineStore.swift: adds leases, locks, watches and keys to a timeline.
//
//     lease …7a01   [ TTL 5 s ][ TTL restarted by the new leader ] expired after 9 s
//     lock jobs     [ …7a01 holds                                ]
//                        [ …7a05 waits                           ][ …7a05 holds    ]
//     key color     [ red (revision 2)    ][ blue (revision 5)                     ]
//
// Seeing these below the members' lanes shows how a fault affected applications, such as why a lock was held for longer
// than its lease's time to live (TTL). `StoreActivity` has already worked out the lifetimes. We turn the most recent
// ones into lanes for the slide, and add notes for the terminal.
//
// READ NEXT  TimelineText.swift

import Bytes
import History
import Identifiers
import Trace

extension Timeline {
    /// How many leases, watches and keys we show of each. More lanes would force the slide into a smaller font.
    private static let maxLanesPerKind = 3
    /// Lock attempts share a lane unless they overlap, so we can afford more of them.
    private static let maxLockAttempts = 8
    private static let maxKeyLength = 24
    /// A watch that starts this close to the end of another on the same keys may be the same client reconnecting.
    private static let reconnectWindow = 3 * second

    /// A new cluster can reuse revisions and lease IDs, so these lanes only show the one with the numbered episodes.
    mutating func addStoreActivity(of cluster: TimelineCluster) {
        let run = cluster.run
        let store = run.storeActivity
        guard cluster.isNumbered else {
            let isEmpty = store.leases.isEmpty && store.contenders.isEmpty && store.watches.isEmpty
            let footnote = "Other clusters' leases, locks and watches aren't shown."
            if !isEmpty, !footnotes.contains(footnote) { footnotes.append(footnote) }
            return
        }

        for lease in keepNewest(Self.maxLanesPerKind, of: store.leases, noun: "lease") { addLease(lease, in: run) }
        addLocks(keepNewest(Self.maxLockAttempts, of: store.contenders, noun: "lock attempt"))
        for watch in keepNewest(Self.maxLanesPerKind, of: store.watches, noun: "watcher") {
            addWatch(watch, on: cluster.names[watch.value.member])
        }
        addKeys(of: store, cluster.request.filter)
    }

    /// Returns the last `limit` intervals in the time range, and adds a footnote that counts any others.
    private mutating func keepNewest<Value>(
        _ limit: Int, of intervals: [Interval<Value>], noun: String
    ) -> [Interval<Value>] {
        let visible = intervals.filter { isVisible($0) }
        if visible.count > limit {
            footnotes.append("No lane for \(Typography.pluralized(visible.count - limit, "older " + noun)).")
        }
        return visible.suffix(limit)
    }

    // MARK: - Leases

    private mutating func addLease(_ lifetime: Interval<StoreActivity.Lease>, in run: RunSummary) {
        let lease = lifetime.value
        let name = "lease \(lease.granted.lease.shortName)"

        // Renewals aren't in the Raft log, so a new leader can't know how much time is left and restarts every lease's
        // timer. We show that by starting a new bar at each election.
        let electionTimes = run.elections.compactMap(\.victory).map { run.history.moment(of: $0) }
        let restarts = electionTimes.filter { lifetime.start < $0 && $0 < lifetime.end }
        let initialBar = Bar(labels: ["TTL \(lease.granted.ttl) s"], style: Palette.held)
        let restartedBar = Bar(labels: ["TTL restarted by the new leader", "TTL restarted"], style: Palette.held)
        var bars = zip([lifetime.start] + restarts, restarts + [lifetime.end]).map { start, end in
            Interval(start, end, start == lifetime.start ? initialBar : restartedBar)
        }

        if let end = lease.end {
            let endLabel = "\(end.rawValue) after \(Self.duration(lifetime.length))"
            bars[bars.count - 1].value.endLabel = endLabel

            // A revocation already shows up as a client's request, so it needs no note.
            if end != .revoked {
                let details = expiryDetails(of: lease, lastRestart: restarts.last)
                notes.append(Note(time: lifetime.end, text: "\(name) \(endLabel) \(details)", color: .read))
            }
        }
        lanes.append(Lane(label: name, bars: bars, dots: lease.renewals))
    }

    /// Explains why a lease ended when it did, and which keys were deleted with it.
    private func expiryDetails(of lease: StoreActivity.Lease, lastRestart: Int64?) -> String {
        var reasons = ["TTL \(lease.granted.ttl) s"]
        let lastRenewal = lease.renewals.last
        if let lastRenewal { reasons.append("last renewed at \(timestamp(lastRenewal))") }
        if let lastRestart, lastRestart > (lastRenewal ?? .min) {
            reasons.append("restarted by the new leader at \(timestamp(lastRestart))")
        }

        let timing = "(\(reasons.joined(separator: ", ")))"
        switch lease.deleted.count {
        case 0: return timing
        case 1: return "\(timing), deleting \(RequestFormatter.key(lease.deleted[0].key, limit: Self.maxKeyLength))"
        default: return "\(timing), deleting \(lease.deleted.count) keys"
        }
    }

    // MARK: - Locks

    /// Gives each lock as many lanes as it takes to keep overlapping attempts apart. Only the first shows its name.
    private mutating func addLocks(_ attempts: [Interval<StoreActivity.LockContender>]) {
        for lock in Set(attempts.map(\.value.lock)).sorted() {
            let name = "lock " + KeyNames().name(lock, limit: Self.maxKeyLength)
            let firstLane = lanes.count
            var packer = RowPacker(maxRows: .max)
            for attempt in attempts where attempt.value.lock == lock {
                let row = packer.place(Double(attempt.start)...Double(attempt.end)) ?? 0
                if firstLane + row == lanes.count { lanes.append(Lane(label: row == 0 ? name : "", bars: [])) }
                addLockAttempt(attempt, lockName: name, lane: firstLane + row)
            }
        }
    }

    /// Adds bars and notes for one client waiting for a lock and then holding it. We name the client after its lease.
    private mutating func addLockAttempt(_ attempt: Interval<StoreActivity.LockContender>, lockName: String, lane: Int)
    {
        let client = attempt.value.lease.shortName
        let acquired = attempt.value.acquired
        let bracketID = nextBracketID
        func note(_ action: String, at time: Int64) -> Note {
            Note(time: time, text: "client \(client) \(action) \(lockName)", color: .read, bracketID: bracketID)
        }

        let hadToWait = acquired != attempt.start
        if hadToWait {
            let bar = Bar(labels: ["\(client) waits", "waits"], style: Palette.undecided, color: Palette.muted)
            lanes[lane].bars.append(Interval(attempt.start, acquired ?? attempt.end, bar))
            notes.append(note("waits for", at: attempt.start))
        }
        if let acquired {
            let bar = Bar(labels: ["\(client) holds", "holds"], style: Palette.held)
            lanes[lane].bars.append(Interval(acquired, attempt.end, bar))
            notes.append(note("holds", at: acquired))
        }

        let adverb = attempt.value.hasLeft ? "no longer" : "still"
        let verb = acquired == nil ? "waits for" : "holds"
        notes.append(note("\(adverb) \(verb)", at: attempt.end))
    }

    // MARK: - Watches

    private mutating func addWatch(_ lifetime: Interval<StoreActivity.Watch>, on member: String) {
        let watch = lifetime.value
        let keys = RequestFormatter.keys(
            watch.created.key.slice, watch.created.rangeEnd.slice, limit: Self.maxKeyLength)
        let name = "watch " + keys

        let resumedLane = laneResumed(by: lifetime, name: name)
        if resumedLane == nil { lanes.append(Lane(label: name, bars: [])) }
        let lane = resumedLane ?? lanes.count - 1
        let bar = Bar(labels: ["at " + member], style: Palette.value, color: Palette.muted)
        lanes[lane].bars.append(Interval(lifetime.start, lifetime.end, bar))
        lanes[lane].dots += watch.deliveries.map(\.moment)

        // These notes stay out of the web pages' strip, where each delivery would hide the write that caused it.
        func note(_ action: String, at time: Int64) -> Note {
            Note(time: time, text: "\(name) \(action)", color: .muted, rank: .minor, appearsInStrip: false)
        }
        notes.append(note(resumedLane == nil ? "starts on \(member)" : "reconnects to \(member)", at: lifetime.start))
        notes += watch.deliveries.map { note("is sent revision \($0.sent.revision)", at: $0.moment) }
    }

    /// Returns the lane of an earlier watch that this one appears to continue. A client that loses its member soon
    /// watches the same keys on another, starting from the revision it had reached, so that's the pattern we look for.
    private func laneResumed(by watch: Interval<StoreActivity.Watch>, name: String) -> Int? {
        let hasStartRevision = watch.value.created.start != .zero
        guard hasStartRevision else { return nil }
        return lanes.firstIndex { lane in
            guard lane.label == name, let previousEnd = lane.bars.last?.end else { return false }
            let hasEnded = previousEnd < range.upperBound
            return hasEnded && abs(watch.start - previousEnd) < Self.reconnectWindow
        }
    }

    // MARK: - Keys

    /// Adds lanes for the most recently changed keys, hiding those that the load generator writes.
    private mutating func addKeys(of store: StoreActivity, _ filter: Filter) {
        var filter = filter
        filter.hiddenKeys = [LoadRequest.prefix]

        // Find each key's last visible change, and order those by revision.
        var lastChanges = store.keys.values.compactMap { versions in versions.last { isVisible($0) } }
        lastChanges.removeAll { !filter.allows(key: $0.value.key) }
        lastChanges.sort { ($0.value.main, $0.value.sub) < ($1.value.main, $1.value.sub) }

        let keys = keepNewest(Self.maxLanesPerKind, of: lastChanges, noun: "key").map(\.value.key.slice)
        for key in keys.sorted() {
            let versions = store.keys[key] ?? []
            let bars = versions.map { Interval($0.start, $0.end, Self.versionBar(for: $0.value)) }
            lanes.append(Lane(label: "key " + KeyNames().name(key, limit: Self.maxKeyLength), bars: bars, isKey: true))
        }
    }

    private static func versionBar(for written: RevisionWritten) -> Bar {
        guard written.change == .put else {
            let outline = BoxStyle(line: Palette.gridLine, lineWidth: 0.4)
            return Bar(labels: ["deleted", "×"], style: outline, color: Palette.faint)
        }
        let value = CaptionFormatter.value(written)
        return Bar(labels: ["\(value) (revision \(written.main))", value], style: Palette.value)
    }
}

extension LeaseID {
    /// A short name for the lease: the last four hex digits of the ID that etcdctl prints.
    var shortName: String {
        let digits = String(rawValue, radix: 16)
        return digits.count > 4 ? "…" + digits.suffix(4) : digits
    }
}
