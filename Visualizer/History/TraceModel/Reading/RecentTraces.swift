// RecentTraces.swift: reading only the part of long traces that a picture needs.
//
// After an hour of writes, the traces of a cluster have a gigabyte, and reading them takes half a minute. Since a
// picture shows a few seconds, only the events around one moment are read:
//
//     n1   ...................[.............]......      write, read    when it happened last
//     n2   ...................[.............]......      election       when the first member entered the newest term
//     n3   ..........                 [.....]......      repair         when a member last replaced entries, received
//                                     started again                     many at once, or woke up; now, if a fault lasts
//
// The part is as long as `bytes` allow. Before an election, nothing is written for a while, so it reaches back to the
// reason. What is needed of earlier times comes from a search for certain kinds of events (LongTrace.swift):
//
//     faults     They explain what happens in the part. A paused member would even seem to act, because it still
//                records what it receives.
//     members    Without the configuration, a member that was removed would seem to be down.
//     roles      An election may be the last of many attempts.
//     a repair   The logs began to differ long before it. The entries since then are added to the part.
//     keys       All changes of keys are read from one trace.
//
// Later events that decide the outcome are found in the same way (Outcomes.swift).
//
// This compares the clocks of the members, so they must run on one machine, as those of a playground do.
//
// READ NEXT  Outcomes.swift

import Bytes
package import Disk
import Identifiers
import Trace

/// Which events of long traces to read.
package enum RecentPart: Hashable, Sendable {
    /// The last write or read. Nil: of any key.
    case write(of: String?), read(of: String?)
    case election, repair
    /// A request that has no key, has failed, or may be in no trace.
    case request(TypedRequest)

    /// How much of the part comes before its moment. A request has its effects afterwards, an election its reasons before.
    fileprivate var thirdsBefore: Int64 { self == .election || self == .repair ? 2 : 1 }
}

extension HistoryLoader {
    /// Reads at most about `bytes` of the traces in a directory. A request for a key that begins with `prefix` counts as the
    /// last one only if there is no other.
    package mutating func load(
        _ part: RecentPart, of directory: String, except prefix: String? = nil, on disk: some Disk, bytes: Int
    ) throws(DiskError) {
        let traces = try Self.traces(in: directory, on: disk)
        var spans = traces.map { 0..<$0.size }
        if spans.reduce(0, { $0 + $1.count }) > bytes {
            isExcerpt = true
            let moment = Self.moment(of: part, except: prefix, in: traces, on: disk)
            spans = traces.map { $0.bytes(from: moment, to: moment, on: disk) }
            // The longest time, in nanoseconds, whose events fit.
            var (length, step): (Int64, Int64) = (0, 1 << 38)
            while step > 1 << 26 {
                let before = (length + step) / 3 * part.thirdsBefore
                let longer = traces.map {
                    $0.bytes(from: moment &- before, to: moment &- before &+ length &+ step, on: disk)
                }
                if longer.reduce(0, { $0 + $1.count }) <= bytes { (length, spans) = (length + step, longer) }
                step /= 2
            }
            for (number, trace) in traces.enumerated() where !spans[number].isEmpty {
                let (first, end) = (spans[number].lowerBound, spans[number].upperBound)
                spans[number] = trace.lineEnd(at: first, on: disk)..<trace.lineEnd(at: end, on: disk)
                if let pause = trace.pause(before: spans[number].lowerBound, on: disk) { add(pause) }
                if part == .election {
                    addElectionSteps(of: trace, in: 0..<spans[number].lowerBound, on: disk)
                } else {
                    for event in trace.lastingEvents(before: spans[number].lowerBound, on: disk) { add(event) }
                }
            }
        }
        for (trace, span) in zip(traces, spans) { try load(span, of: trace, on: disk) }
        guard isExcerpt else { return }
        mayContinue = !addOutcome(of: part, except: prefix, in: Array(zip(traces, spans)), on: disk)
        guard part == .repair else { return }
        let read = zip(traces, spans).filter { !$1.isEmpty }
        let firsts = read.compactMap { trace, span in
            let earlier = Self.logChanges(of: trace, before: span.lowerBound, since: LogIndex(rawValue: .max), on: disk)
            return (earlier.suffix(1) + trace.records(of: Self.logChanges, in: span, on: disk)).compactMap(
                \.event.firstChanged
            ).min()
        }
        guard let first = firsts.min() else { return }
        for (trace, span) in read { addEarlierEntries(of: trace, before: span.lowerBound, since: first, on: disk) }
    }

    private static let logChanges = ["entries-appended", "entries-truncated", "raft-started", "snapshot-restored"]

    /// The changes of the log in one run, back to shortly before an index. What a paused member has recorded is left out.
    private static func logChanges(of trace: LongTrace, before end: Int, since index: LogIndex, on disk: some Disk)
        -> [TraceRecord]
    {
        let pause = trace.pause(before: end, on: disk)?.sequence ?? EventSequence(rawValue: .max)
        var changes: [TraceRecord] = []
        for file in trace.files.reversed() where file.bytes.lowerBound < end {
            let earlier = trace.records(of: logChanges, in: file.bytes.clamped(to: 0..<end), on: disk).filter {
                $0.sequence < pause
            }
            changes.insert(contentsOf: earlier, at: 0)
            let isEnough = earlier.contains { $0.event.firstChanged?.rawValue ?? .max < index.rawValue &- 2 }
            if isEnough || file.path.hasSuffix("-000001.ndjson") { break }
        }
        return changes
    }

    /// Adds one event with the entries that a member had before a place in its trace, from shortly before an index on.
    /// The event follows the first one of the run, in the gap that was not read.
    private mutating func addEarlierEntries(
        of trace: LongTrace, before end: Int, since index: LogIndex, on disk: some Disk
    ) {
        guard let path = trace.files.last(where: { $0.bytes.lowerBound < end })?.path,
            var record = trace.firstRecord(of: path, on: disk)
        else { return }
        let changes = Self.logChanges(of: trace, before: end, since: index, on: disk)
        var replica = Replica(record.member)
        for change in changes { replica.apply(change.event) }
        if replica.entries.isEmpty { return }
        record.sequence = EventSequence(rawValue: 2)
        record.event = .entriesAppended(
            EntriesAppended(first: replica.first, last: replica.last, entries: replica.entries))
        add(record)
    }

    /// Reads all changes of keys, except those whose keys begin with `prefix`, from the shortest trace that is up to
    /// date.
    package mutating func loadKeys(
        of directory: String, except prefix: String, on disk: some Disk
    ) throws(DiskError) {
        isExcerpt = true
        guard let trace = Self.shortestCurrent(try Self.traces(in: directory, on: disk), on: disk) else { return }
        let kinds = ["member-started", "store-restored", "revision-written", "lease-revoked", "compaction-"]
        for record in trace.records(of: kinds, in: 0..<trace.size, except: prefix, on: disk) { add(record) }
        // Without the last revision before a restart, the hidden ones would seem to be missing from the trace.
        let newestRun = trace.files.lastIndex { $0.path.hasSuffix("-000001.ndjson") } ?? 0
        for file in trace.files[..<newestRun] {
            if let last = trace.lastRecord(of: ["revision-written"], in: file.bytes, on: disk, where: { _ in true }) {
                add(last)
            }
        }
    }

    /// One trace is enough to find all writes, unless its member lags. Under a load, the traces end a moment apart.
    private static func shortestCurrent(_ traces: [LongTrace], on disk: some Disk) -> LongTrace? {
        let ends = traces.map { $0.lastWrite(on: disk) ?? (revision: .zero, time: 0) }
        guard let newest = ends.max(by: { $0.revision < $1.revision }) else { return nil }
        let current = zip(traces, ends).filter {
            $1.revision == newest.revision || ($1.time &- newest.time).magnitude < 100_000_000
        }
        return current.map(\.0).min { $0.size < $1.size }
    }

    private static func traces(in directory: String, on disk: some Disk) throws(DiskError) -> [LongTrace] {
        var members: [Substring: [String]] = [:]
        for name in try disk.list(directory).sorted() where name.hasSuffix(".ndjson") {
            members[name.prefix { $0 != "-" }, default: []].append("\(directory)/\(name)")
        }
        var traces: [LongTrace] = []
        for member in members.keys.sorted() { traces.append(try LongTrace(members[member]!, on: disk)) }
        return traces
    }

    /// How many files of each member are searched for events that may not exist. All of them would take seconds.
    static let recentFiles = 20

    private static func moment(of part: RecentPart, except prefix: String?, in traces: [LongTrace], on disk: some Disk)
        -> Int64
    {
        /// When an event of these kinds happened last. The newest files are searched first.
        func last(_ kinds: [String], in traces: [LongTrace], files: Int, where isWanted: (ByteView) -> Bool) -> Int64? {
            var (rest, newest): ([LongTrace], Int64?) = (traces, nil)
            for age in 0..<min(files, traces.map(\.files.count).max() ?? 0) {
                let times = rest.compactMap { $0.last(of: kinds, age: age, on: disk, where: isWanted) }
                newest = (times + [newest].compactMap(\.self)).max()
                // Members begin their files at different times, so an older file of one may have a later event.
                if let newest { rest.removeAll { $0.beginning(ofAge: age, on: disk) ?? .min <= newest } }
            }
            return newest
        }
        func last(_ kinds: [String], of key: String?, files: Int) -> Int64? {
            if key == nil, let prefix {
                let hidden = BytePattern("\"key\":\"" + prefix)
                let time = last(kinds, in: traces, files: min(files, recentFiles)) { !hidden.occurs(in: $0) }
                if let time { return time }
            }
            let pattern = BytePattern("\"key\":\"" + (key.map { $0 + "\"" } ?? ""))
            return last(kinds, in: traces, files: files) { key == nil || pattern.occurs(in: $0) }
        }
        let newest = traces.compactMap { $0.last(on: disk)?.time }.max() ?? 0
        let request = "request-received\",\"method\":\""
        switch part {
        // The picture begins with the request. A member may apply the write much later, or never.
        case .write(let key):
            return last([request + "put", request + "txn", request + "delete"], of: key, files: .max)
                ?? last(["revision-written"], of: key, files: recentFiles) ?? newest
        case .request(let typed):
            return traces.compactMap { $0.arrival(of: typed, except: prefix, on: disk)?.time?.wall }.max()
                ?? typed.time.lowerBound
        case .read(let key): return last([request + "range"], of: key, files: recentFiles) ?? newest
        case .repair:
            // A line of 4 KB appends about a hundred entries.
            let append = BytePattern("entries-appended")
            let repair = last(
                ["entries-appended", "entries-truncated", "snapshot-restored"], in: traces, files: recentFiles
            ) { line in
                line.count > 4096 || !append.occurs(in: line)
            }
            let faults = traces.compactMap { $0.lastFault(on: disk) }
            if faults.contains(where: \.isLasting) { return newest }
            // A member that was paused, or whose disk hung, has received its entries one by one.
            let ends = faults.filter { $0.fault == .resume || $0.fault == .diskNormal }.map(\.time)
            if let latest = (ends + [repair].compactMap(\.self)).max() { return latest }
        case .election: break
        }
        let term = traces.compactMap { $0.last(on: disk)?.term }.max() ?? .zero
        if traces.contains(where: { $0.hasForgotten(term, on: disk) }) { return newest }
        let entries = traces.compactMap { $0.time(of: term, on: disk) }
        if part == .election { return entries.min() ?? newest }
        return (entries + traces.compactMap { $0.start(on: disk) }).max() ?? newest
    }

    private mutating func load(_ span: Range<Int>, of trace: LongTrace, on disk: some Disk) throws(DiskError) {
        for file in trace.files where file.bytes.overlaps(span) {
            // A running member may have deleted or thinned the file since it was listed.
            guard try disk.status(of: file.path)?.size ?? 0 >= file.bytes.count else { continue }
            let part = file.bytes.clamped(to: span)
            var text = ByteBuffer()
            _ = try disk.open(file.path, .reading).read(
                part.count, at: part.lowerBound - file.bytes.lowerBound, into: &text)
            var lines = TraceLines()
            lines.feed(LongTrace.wholeLines(text.view, isStart: true))
            _ = process(&lines, file.path)
            if part.lowerBound > file.bytes.lowerBound, let first = trace.firstRecord(of: file.path, on: disk) {
                add(first)
            }
        }
    }
}

extension Event {
    /// The first entry of the log that the event adds or removes.
    fileprivate var firstChanged: LogIndex? {
        switch self {
        case .entriesAppended(let event): event.first
        case .entriesTruncated(let event): event.first
        default: nil
        }
    }
}
