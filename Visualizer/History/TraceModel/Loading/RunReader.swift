// RunReader.swift: reading only as much of long traces as a diagram needs.
//
// Thirty seconds of heavy load leave 80 MB of traces, and decoding them all takes longer than anyone wants to wait. So
// we read long traces at two levels of detail:
//
//     n1   |..|.......|....[#########]....|.....|.      |   the outline: roles, faults, requests and keys
//     n2   |..|.......|....[#########]....|.....|.     [#]  a window in which we read every event
//     n3   |..|.......|          [###]....|.....|.
//
// The outline (TraceOutline.swift) is enough to draw the timeline and list the run's episodes, such as elections and
// writes. A diagram of one episode gets a window around it. It gets the outline too, so it knows about a fault that
// began minutes earlier or a write that took effect minutes later.
//
// The playground's live page works the same way. It keeps one reader, calls `update` as the files grow, and asks for an
// `excerpt` at the time it's showing.
//
// All times are in nanoseconds. We locate a window by each member's wall clock, using the offsets between the clocks
// that the outline reveals.
//
// READ NEXT  TraceOutline.swift

import Bytes
package import Disk
import Identifiers
import Trace

/// Builds histories from the trace files of one run, however long it was.
package struct RunReader<D: Disk> {
    /// A window's radius is a sum of powers of two with these exponents, from about 67 ms to 137 s.
    private static var radiusExponents: ClosedRange<Int> { 26...37 }
    /// How far a window has to extend past the end of the focus. If it doesn't, the end gets a window of its own.
    private static var marginAfterFocus: Int64 { 200_000_000 }
    /// The events that say how much of a member's Raft log is written, durable, committed and applied.
    private static var logProgressKinds: [EventKind] {
        [EntriesAppended.kind, WriteDurable.kind, CommitAdvanced.kind, EntriesApplied.kind]
    }

    package var cluster = ClusterChoice.latest
    /// The names of the members that are known to be running.
    package var running: Set<String> = []
    /// See `HistoryLoader.runningCheckedAt`.
    package var runningCheckedAt: Int64?

    private let disk: D
    private let budget: Int
    private let isBounded: Bool

    // These arrays have one element per member, except that `outlines` is empty while the traces fit the budget.
    private var members: [Substring] = []
    private var traces: [TraceScanner] = []
    private var outlines: [TraceOutline] = []

    /// Finds enough events before an excerpt to draw the end of each Raft log, the election timers and the leader's
    /// view of its followers.
    private var recentEvents = RecentEventCache(
        kinds: [
            EntriesAppended.kind, WriteDurable.kind, CommitAdvanced.kind, EntriesApplied.kind, EntryApplied.kind,
            RevisionWritten.kind, ProgressChanged.kind, TimeoutDrawn.kind,
        ], countPerKind: 8)

    /// Whether the traces exceeded the budget, so that only an outline was read.
    package var isOutlined: Bool { !outlines.isEmpty }

    /// `paths` must have the names that members give their files, `<member>-<epoch>-<number>.ndjson`. `budget` is
    /// roughly how many bytes to decode in full. With `isBounded`, the outlines forget old requests to stay small.
    package init(_ paths: [String], on disk: D, budget: Int = 6_000_000, isBounded: Bool = false) throws(DiskError) {
        self.disk = disk
        self.budget = budget
        self.isBounded = isBounded
        try update(paths)
    }

    /// Catches up with files that have grown, appeared or been deleted.
    package mutating func update(_ paths: [String]) throws(DiskError) {
        // New members go at the end, so that the existing outlines keep their indexes.
        let sortedPaths = paths.sorted { Self.fileName(of: $0) < Self.fileName(of: $1) }
        let pathsByMember = Dictionary(grouping: sortedPaths) { path in Self.fileName(of: path).prefix { $0 != "-" } }
        members += Set(pathsByMember.keys).subtracting(members).sorted()
        traces = try members.map { member throws(DiskError) in try TraceScanner(pathsByMember[member] ?? [], on: disk) }
        recentEvents.forgetFiles(notIn: paths)

        let totalSize = traces.reduce(0) { $0 + $1.size }
        guard isOutlined || totalSize > budget else { return }
        while outlines.count < traces.count { outlines.append(TraceOutline(isBounded: isBounded)) }
        for index in traces.indices { outlines[index].read(traces[index], on: disk) }
    }

    private static func fileName(of path: String) -> Substring { path.split(separator: "/").last ?? "" }

    /// The time from which every member still has its trace, or nil if none has deleted its oldest files.
    package var deletedUntil: Int64? {
        let firstFileSuffix = "-000001-000001.ndjson"
        let trimmedTraces = traces.filter { $0.files.first?.path.hasSuffix(firstFileSuffix) == false }
        return trimmedTraces.compactMap { $0.time(at: 0, on: disk) }.max()
    }

    // MARK: - Building histories

    /// Returns the whole run: every event if the traces are short, and otherwise the outline.
    package func overview() throws(DiskError) -> CausalHistory {
        var loader = loaderWithOutlines()
        if !isOutlined {
            for trace in traces { try loader.load(0..<trace.size, of: trace, on: disk) }
        }
        var history = loader.finish()

        // The outlines reduced bulk requests to intervals, which don't go through the loader. They need the same clock
        // correction as the member's events (DisplayOrder.swift).
        for outline in outlines {
            guard let member = outline.member, history.members.contains(member) else { continue }
            let span = history.span
            let offset = history.clockOffset(of: member, at: span.upperBound)
            let corrected = outline.load.map { Interval($0.start &+ offset, $0.end &+ offset, $0.value) }
            history.skippedLoad += corrected.filter { $0.start >= span.lowerBound && $0.end <= span.upperBound }
        }
        return history
    }

    /// Returns the outline plus every event near the start and the end of `focus`, which is a period in `overview`.
    /// `episode` is the one to be drawn.
    package func history(around focus: ClosedRange<Int64>, for episode: Episode?, in overview: CausalHistory)
        throws(DiskError) -> CausalHistory
    {
        var aligned = self
        for index in outlines.indices {
            guard let member = outlines[index].member else { continue }
            aligned.traces[index].clockOffset = overview.clockOffset(of: member, at: focus.lowerBound)
        }
        var history = try aligned.readWindows(around: focus, for: episode)
        history.promptRequests = overview.promptRequests
        return history
    }

    private func readWindows(around focus: ClosedRange<Int64>, for episode: Episode?) throws(DiskError) -> CausalHistory
    {
        var loader = loaderWithOutlines()
        let firstWindow = window(around: focus.lowerBound)
        let needsSecondWindow = focus.upperBound > firstWindow.upperBound - Self.marginAfterFocus
        let lastWindow = needsSecondWindow ? window(around: focus.upperBound) : firstWindow
        let windows = needsSecondWindow ? [firstWindow, lastWindow] : [firstWindow]

        // Read each window, along with the state of the member's Raft log when the window opens.
        for trace in traces {
            for window in windows {
                let bytes = trace.bytes(during: window, on: disk)
                try loader.load(bytes, of: trace, on: disk)
                let logProgress = trace.last(of: Self.logProgressKinds, before: bytes.lowerBound, on: disk)
                for record in logProgress { loader.add(record) }
            }
        }

        // When a leader repairs a follower's log, the two logs may have diverged long before the window.
        if let episode, episode.kind == .replication, let index = divergenceIndex(in: episode, during: lastWindow) {
            for record in appends(from: index, before: lastWindow) { loader.add(record) }
        }

        var history = loader.finish()
        history.detailedRange = firstWindow.lowerBound...max(firstWindow.upperBound, lastWindow.upperBound)

        // The outline shows how every election and individual request ended, but not how a log repair did.
        let outlineHasOutcome = episode != nil && episode?.kind != .replication
        history.mayContinue = !outlineHasOutcome && history.detailedRange.upperBound < history.span.upperBound
        return history
    }

    /// Returns the outline plus about `bytes` of full detail starting at `moment`, or the newest events if that's nil.
    package mutating func excerpt(from moment: Int64?, bytes: Int) throws(DiskError) -> CausalHistory {
        var loader = loaderWithOutlines()
        var detailStart = moment ?? .min
        var detailEnd = Int64.max
        for trace in traces {
            let share = bytes / traces.count
            let start: Int
            if let moment {
                start = trace.bytes(during: moment...moment, on: disk).lowerBound
            } else {
                start = trace.lineBoundary(from: max(0, trace.size - share), on: disk)
            }
            let end = trace.lineBoundary(from: min(trace.size, start + share), on: disk)
            try loader.load(start..<max(start, end), of: trace, on: disk)
            for record in recentEvents.records(of: trace, before: start, on: disk) { loader.add(record) }

            // A busy member uses up its share sooner, and the excerpt is only complete where all the shares overlap.
            if moment == nil, start > 0, let time = trace.time(at: start, on: disk) {
                detailStart = max(detailStart, time)
            }
            if end < trace.size, let time = trace.time(at: end, on: disk) { detailEnd = min(detailEnd, time) }
        }

        var history = loader.finish()
        history.detailedRange = detailStart...max(detailStart, detailEnd)
        return history
    }

    private func loaderWithOutlines() -> HistoryLoader {
        var loader = HistoryLoader()
        loader.cluster = cluster
        loader.running = running
        loader.runningCheckedAt = runningCheckedAt
        loader.isExcerpt = isOutlined
        for outline in outlines {
            for record in outline.records { loader.add(record) }
            for problem in outline.problems.list { loader.note(problem) }
        }
        return loader
    }

    // MARK: - Choosing what to read

    /// The widest window centered on `moment` whose events fit the budget, or the minimum window if none does.
    private func window(around moment: Int64) -> ClosedRange<Int64> {
        // Binary search: try widening by ever smaller steps, and keep each step that still fits.
        var radius: Int64 = 1 << Self.radiusExponents.lowerBound
        for exponent in Self.radiusExponents.reversed() {
            let step: Int64 = 1 << exponent
            let wider = (moment - radius - step)...(moment + radius + step)
            let size = traces.reduce(0) { $0 + $1.bytes(during: wider, on: disk).count }
            if size <= budget { radius += step }
        }
        return (moment - radius)...(moment + radius)
    }

    /// Estimates where the log that `episode` repairs began to differ from the leader's. That's at the member's last
    /// append before it became unavailable, or lower if it discarded entries during `window`. Nil if it did neither.
    private func divergenceIndex(in episode: Episode, during window: ClosedRange<Int64>) -> LogIndex? {
        let outageStart = episode.unavailableSince ?? episode.start
        var candidates: [LogIndex] = []
        for (trace, outline) in zip(traces, outlines) where outline.member == episode.members.first {
            let outagePosition = trace.bytes(during: outageStart...outageStart, on: disk).lowerBound
            let lastAppend = trace.last(of: [EntriesAppended.kind], before: outagePosition, on: disk)
            candidates += lastAppend.compactMap { EntriesAppended.payload(of: $0.event)?.first }

            let recordsInWindow = outline.records.filter { window.contains(($0.time?.wall ?? 0) &+ trace.clockOffset) }
            candidates += recordsInWindow.compactMap { EntriesTruncated.payload(of: $0.event)?.first }
        }
        return candidates.min()
    }

    /// Every member's append events from just before a log index up to the start of `window`.
    private func appends(from index: LogIndex, before window: ClosedRange<Int64>) -> [TraceRecord] {
        var records: [TraceRecord] = []
        for trace in traces {
            // Work backward through the files until we reach an append that starts at least two entries earlier.
            let end = trace.bytes(during: window, on: disk).lowerBound
            for file in trace.files.reversed() where file.bytes.lowerBound < end {
                let appends = trace.records(of: [EntriesAppended.kind], in: file.bytes.clamped(to: 0..<end), on: disk)
                let oldestNeeded = appends.lastIndex { record in
                    guard let appended = EntriesAppended.payload(of: record.event) else { return false }
                    return appended.first.after < index
                }
                if let oldestNeeded {
                    records += appends[oldestNeeded...]
                    break
                }
                records += appends
            }
        }
        return records
    }
}

extension RunReader {
    /// Opens arbitrary trace files if they're long enough to outline. Nil if they aren't, or if their names aren't
    /// enough to put them in order.
    package static func outlining(_ files: [String], on disk: D) throws(DiskError) -> RunReader? {
        let haveOriginalNames = files.allSatisfy { $0.contains(/[0-9a-f]-\d{6}-\d{6}\.ndjson$/) }
        let haveUniqueNames = Set(files.map { fileName(of: $0) }).count == files.count
        guard haveOriginalNames, haveUniqueNames else { return nil }
        let reader = try RunReader(files, on: disk)
        return reader.isOutlined ? reader : nil
    }
}

extension HistoryLoader {
    /// Loads every event of a cluster, however long the files are.
    package static func fullHistory(of cluster: ClusterChoice = .latest, in files: [String], on disk: some Disk)
        throws(DiskError) -> CausalHistory
    {
        var loader = HistoryLoader()
        loader.cluster = cluster
        for file in files { try loader.load(file, on: disk) }
        return loader.finish()
    }

    /// Adds the records in part of a trace. `bytes` must start at a line boundary.
    fileprivate mutating func load(_ bytes: Range<Int>, of trace: TraceScanner, on disk: some Disk) throws(DiskError) {
        for file in trace.files where file.bytes.overlaps(bytes) {
            // Since the file was listed, a running member may have deleted it or removed its idle events.
            let currentSize = try disk.status(of: file.path)?.size ?? 0
            guard currentSize >= file.bytes.count else { continue }

            let part = file.bytes.clamped(to: bytes)
            let offset = part.lowerBound - file.bytes.lowerBound
            var text = ByteBuffer()
            _ = try disk.open(file.path, .reading).read(part.count, at: offset, into: &text)
            var lines = TraceLines()
            lines.feed(TraceScanner.completeLines(in: text.view, startsAtLine: true))
            addCompleteLines(&lines, from: file.path)
        }
    }
}
