// RunReader.swift: reading only as much of long traces as a diagram needs.
//
// Thirty seconds of load leave 80 MB of traces, and decoding them all takes longer than anyone wants to wait. So we read long
// traces at two levels of detail:
//
//     n1   |..|.......|....[#########]....|.....|.     |    the outline: roles, faults, requests and keys (TraceOutline.swift)
//     n2   |..|.......|....[#########]....|.....|.     [#]  every event around the chosen episode
//     n3   |..|.......|          [###]....|.....|.
//
// The outline is enough to draw the timeline and number the episodes. An episode's diagram gets the outline too, so it knows
// about a fault that began minutes earlier or a write that took effect minutes later.
//
// The live page works the same way. It keeps one reader, calls `update` as the files grow, and asks for an `excerpt` of the moment
// it's showing.
//
// We find the detailed part by wall-clock time, which assumes the members share a machine, as they do in a playground.
//
// READ NEXT  TraceOutline.swift

import Bytes
package import Disk
import Identifiers
import Trace

package struct RunReader<D: Disk> {
    private let disk: D
    private var traces: [TraceScanner] = []
    private let budget: Int
    private let isBounded: Bool
    /// The member of each trace.
    private var members: [Substring] = []
    /// Empty if the traces are short enough to read completely.
    private var outlines: [TraceOutline] = []
    /// The names of the members that are known to be running.
    package var running: Set<String> = []
    /// See `HistoryLoader.runningCheckedAt`.
    package var runningCheckedAt: Int64?
    /// Enough to draw the end of each log, the election timers and the leader's view of its followers.
    private var tails = RecentEventCache(
        kinds: [
            EntriesAppended.kind, WriteDurable.kind, CommitAdvanced.kind, EntriesApplied.kind, EntryApplied.kind,
            RevisionWritten.kind, ProgressChanged.kind, TimeoutDrawn.kind,
        ], count: 8)

    /// Whether only an outline was read.
    package var isOutlined: Bool { !outlines.isEmpty }

    /// `paths` are files as members write them, named `<member>-<epoch>-<number>.ndjson`. At most about `budget` bytes of
    /// them are decoded in full. TraceOutline.swift explains `isBounded`.
    package init(_ paths: [String], on disk: D, budget: Int = 6_000_000, isBounded: Bool = false) throws(DiskError) {
        self.disk = disk
        self.budget = budget
        self.isBounded = isBounded
        try update(paths)
    }

    /// Catches up with files that have grown, appeared or been deleted.
    package mutating func update(_ paths: [String]) throws(DiskError) {
        let name = { (path: String) in path.split(separator: "/").last ?? "" }
        let files = Dictionary(grouping: paths.sorted { name($0) < name($1) }) { name($0).prefix { $0 != "-" } }
        members += Set(files.keys).subtracting(members).sorted()
        traces = try members.map { member throws(DiskError) in try TraceScanner(files[member] ?? [], on: disk) }
        for deleted in Set(tails.files.keys).subtracting(paths) { tails.files[deleted] = nil }
        guard isOutlined || traces.reduce(0, { $0 + $1.size }) > budget else { return }
        outlines += traces.dropFirst(outlines.count).map { _ in TraceOutline(isBounded: isBounded) }
        for index in traces.indices { outlines[index].read(traces[index], on: disk) }
    }

    /// If a member has deleted its oldest files, the time from which all members still have theirs.
    package var deletedUntil: Int64? {
        traces.filter { $0.files.first?.path.hasSuffix("-000001-000001.ndjson") == false }.compactMap {
            $0.time(at: 0, on: disk)
        }.max()
    }

    private func loader() -> HistoryLoader {
        var loader = HistoryLoader()
        loader.running = running
        loader.runningCheckedAt = runningCheckedAt
        loader.isExcerpt = isOutlined
        for outline in outlines {
            for record in outline.records { loader.add(record) }
            for problem in outline.problems.list { loader.note(problem) }
        }
        return loader
    }

    /// The whole run: every event of short traces, or the outline of long ones.
    package func overview() throws(DiskError) -> CausalHistory {
        var loader = loader()
        for trace in traces where !isOutlined { try loader.load(0..<trace.size, of: trace, on: disk) }
        var history = loader.finish()
        for outline in outlines {
            // The load's times need the same correction as the member's other events (DisplayOrder.swift).
            guard let member = outline.records.first?.member else { continue }
            let span = history.span
            let skew = history.clockOffset(of: member, at: span.upperBound)
            history.skippedLoad += outline.load.map { Interval($0.start &+ skew, $0.end &+ skew, $0.value) }
                .filter { $0.start >= span.lowerBound && $0.end <= span.upperBound }
        }
        return history
    }

    /// The outline, plus every event near the start and the end of `focus`.
    package func history(around focus: ClosedRange<Int64>, for episode: Episode?) throws(DiskError) -> CausalHistory {
        var loader = loader()
        var windows = [window(around: focus.lowerBound)]
        if focus.upperBound > windows[0].upperBound - 200_000_000 { windows.append(window(around: focus.upperBound)) }
        for trace in traces {
            for window in windows {
                let span = trace.bytes(during: window, on: disk)
                try loader.load(span, of: trace, on: disk)
                // How far the log was written, committed and applied when the window opens.
                let progress = [EntriesAppended.kind, WriteDurable.kind, CommitAdvanced.kind, EntriesApplied.kind]
                for record in trace.last(of: progress, before: span.lowerBound, on: disk) { loader.add(record) }
            }
        }
        if let episode, episode.kind == .replication {
            for record in appends(missedIn: episode, before: windows[windows.count - 1]) { loader.add(record) }
        }
        var history = loader.finish()
        history.detailedRange =
            windows[0].lowerBound...max(windows[0].upperBound, windows[windows.count - 1].upperBound)
        // The outline has the outcome of every election and request, except for those of a load. It doesn't have the logs.
        let isDecided = episode.map { $0.kind != .replication } ?? false
        history.mayContinue = !isDecided && history.detailedRange.upperBound < history.moments.max() ?? 0
        return history
    }

    /// The outline, plus about `bytes` of complete traces from a moment on. Without a moment, those are the newest events.
    package mutating func excerpt(from moment: Int64?, bytes: Int) throws(DiskError) -> CausalHistory {
        var loader = loader()
        var first = moment ?? .min
        var last = Int64.max
        for trace in traces {
            let share = bytes / traces.count
            let start =
                moment.map { trace.bytes(during: $0...$0, on: disk).lowerBound }
                ?? trace.lineEnd(at: max(0, trace.size - share), on: disk)
            let end = trace.lineEnd(at: min(trace.size, start + share), on: disk)
            try loader.load(start..<max(start, end), of: trace, on: disk)
            for record in tails.records(of: trace, before: start, on: disk) { loader.add(record) }

            // A busy member uses up its share sooner, and the excerpt is only complete where all the shares overlap.
            if moment == nil, start > 0, let time = trace.time(at: start, on: disk) { first = max(first, time) }
            if end < trace.size, let time = trace.time(at: end, on: disk) { last = min(last, time) }
        }
        var history = loader.finish()
        history.detailedRange = first...max(first, last)
        return history
    }

    /// The longest time around a moment whose events fit the budget.
    private func window(around moment: Int64) -> ClosedRange<Int64> {
        var radius: Int64 = 1 << 26
        for bit in (26...37).reversed() {
            let wider = (moment - radius - 1 << bit)...(moment + radius + 1 << bit)
            if traces.reduce(0, { $0 + $1.bytes(during: wider, on: disk).count }) <= budget { radius += 1 << bit }
        }
        return (moment - radius)...(moment + radius)
    }

    /// The logs began to differ long before the member came back. Returns everyone's appends since just before that index.
    private func appends(missedIn episode: Episode, before window: ClosedRange<Int64>) -> [TraceRecord] {
        let kind = [EntriesAppended.kind]
        let since = episode.unavailableSince ?? episode.start
        var firsts: [LogIndex] = []
        for (trace, outline) in zip(traces, outlines) where outline.records.first?.member == episode.members.first {
            let last = trace.last(of: kind, before: trace.bytes(during: since...since, on: disk).lowerBound, on: disk)
            firsts += last.compactMap { EntriesAppended.payload(of: $0.event)?.first }
            firsts += outline.records.filter { window.contains($0.time?.wall ?? 0) }.compactMap {
                EntriesTruncated.payload(of: $0.event)?.first
            }
        }
        guard let first = firsts.min() else { return [] }
        var found: [TraceRecord] = []
        for trace in traces {
            let end = trace.bytes(during: window, on: disk).lowerBound
            for file in trace.files.reversed() where file.bytes.lowerBound < end {
                let appends = trace.records(of: kind, in: file.bytes.clamped(to: 0..<end), on: disk)
                let older = appends.lastIndex { EntriesAppended.payload(of: $0.event)?.first.after ?? first < first }
                found += appends[(older ?? 0)...]
                if older != nil { break }
            }
        }
        return found
    }
}

extension HistoryLoader {
    /// The whole run in any trace files. Long ones are outlined, if they still have the names that members gave them.
    package static func overview(of files: [String], on disk: some Disk) throws(DiskError) -> CausalHistory {
        let areFromMembers = files.allSatisfy { $0.contains(/[0-9a-f]-\d{6}-\d{6}\.ndjson$/) }
        if areFromMembers, case let reader = try RunReader(files, on: disk), reader.isOutlined {
            return try reader.overview()
        }
        return try fullHistory(in: files, on: disk)
    }

    package static func fullHistory(in files: [String], on disk: some Disk) throws(DiskError) -> CausalHistory {
        var loader = HistoryLoader()
        for file in files { try loader.load(file, on: disk) }
        return loader.finish()
    }

    fileprivate mutating func load(_ span: Range<Int>, of trace: TraceScanner, on disk: some Disk) throws(DiskError) {
        for file in trace.files where file.bytes.overlaps(span) {
            // A running member may have deleted or thinned the file since it was listed.
            guard try disk.status(of: file.path)?.size ?? 0 >= file.bytes.count else { continue }
            let part = file.bytes.clamped(to: span)
            let offset = part.lowerBound - file.bytes.lowerBound
            var text = ByteBuffer()
            _ = try disk.open(file.path, .reading).read(part.count, at: offset, into: &text)
            var lines = TraceLines()
            lines.feed(TraceScanner.wholeLines(text.view, isStart: true))
            _ = process(&lines, file.path)
        }
    }
}
