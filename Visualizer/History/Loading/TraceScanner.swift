// TraceScanner.swift: searching one member's trace files without decoding all of them.
//
// A trace has one line of JSON per event and can run to hundreds of megabytes, which would take too long to decode. The
// scanner treats a member's files as one long text, in which a position is a byte offset, and offers two shortcuts:
//
//   - Search by time. Timestamps never decrease within a trace, so a binary search finds one with a few small reads,
//     called probes.
//   - Search by event kind. We look for the event's name in the raw text, and decode only the lines that match.
//
// The member may still be running, so a file can end in the middle of a line or disappear at any time. The searches
// skip whatever they can't read.
//
// READ NEXT  Filter.swift

import Bytes
import Disk
import Trace

/// One member's trace files, addressed as a single sequence of bytes.
struct TraceScanner: Sendable {
    struct File {
        let path: String
        /// The positions that this file occupies in the whole trace.
        let bytes: Range<Int>
    }

    /// The size of a probe, which is also the precision of a search by time.
    private static let probeBytes = 16 << 10
    /// How much `scan` reads at once. Chunks that fit in the CPU cache are several times faster than whole files.
    private static let chunkBytes = 256 << 10
    private static let newline = UInt8(ascii: "\n")

    /// Oldest first, with the sizes they had when the scanner was created.
    let files: [File]
    /// What to add to the member's wall clock to get the times that `bytes(during:)` takes.
    var clockOffset: Int64 = 0
    var size: Int { files.last?.bytes.upperBound ?? 0 }

    init(_ paths: [String], on disk: some Disk) throws(DiskError) {
        var files: [File] = []
        for path in paths {
            let start = files.last?.bytes.upperBound ?? 0
            let fileSize = try disk.status(of: path)?.size ?? 0
            files.append(File(path: path, bytes: start..<(start + fileSize)))
        }
        self.files = files
    }

    // MARK: - Line boundaries

    /// Trims a partial line from the end of `text`. The first line may be partial too, so it's dropped unless the
    /// caller knows that the text starts at a line boundary.
    static func completeLines(in text: ByteView, startsAtLine: Bool) -> ByteView {
        var start = 0
        var end = text.count
        if !startsAtLine {
            while start < end, text[start] != newline { start += 1 }
            start = min(end, start + 1)
        }
        while end > start, text[end - 1] != newline { end -= 1 }
        return text[start..<end]
    }

    /// Rounds a position up to the start of a line, or to the end of its file if no line starts before then.
    func lineBoundary(from position: Int, on disk: some Disk) -> Int {
        // Start one byte early, in case the position is already just past a newline.
        guard let file = files.first(where: { $0.bytes.contains(position - 1) }),
            let handle = try? disk.open(file.path, .reading)
        else { return position }

        for probeStart in stride(from: position - 1, to: file.bytes.upperBound, by: Self.probeBytes) {
            var text = ByteBuffer()
            _ = try? handle.read(Self.probeBytes, at: probeStart - file.bytes.lowerBound, into: &text)
            if let lineEnd = text.view.firstIndex(of: Self.newline) { return min(size, probeStart + lineEnd + 1) }
        }
        return file.bytes.upperBound
    }

    // MARK: - Searching by time

    /// The complete lines that cover a range of times, with up to about one probe extra at each end.
    func bytes(during times: ClosedRange<Int64>, on disk: some Disk) -> Range<Int> {
        let firstInside = firstProbe(on: disk) { $0 &+ clockOffset >= times.lowerBound }
        let firstAfter = firstProbe(on: disk) { $0 &+ clockOffset > times.upperBound }

        // A probe is dated by its beginning, so the range may start partway through the previous one.
        let start = min(size, max(0, firstInside - 1) * Self.probeBytes)
        let end = min(size, firstAfter * Self.probeBytes)
        return lineBoundary(from: start, on: disk)..<lineBoundary(from: max(start, end), on: disk)
    }

    /// Roughly when the line at a position was written, in wall-clock nanoseconds. Nil if there's no timestamp to read.
    func time(at position: Int, on disk: some Disk) -> Int64? {
        // A probe may not contain a complete line. The one that lists a restarted member's Raft log can span many.
        for probeStart in stride(from: position, to: size, by: Self.probeBytes) {
            if let record = leadingRecord(inProbeAt: probeStart, on: disk) { return record.time?.wall }
        }
        return nil
    }

    /// A file's first event after its `member-started` header, and its last event. Each is nil if one probe can't find
    /// it.
    func firstAndLastRecords(of file: File, on disk: some Disk) -> (first: TraceRecord?, last: TraceRecord?) {
        if file.bytes.isEmpty { return (nil, nil) }
        let lastProbeStart = max(file.bytes.lowerBound, file.bytes.upperBound - Self.probeBytes)
        let first = leadingRecord(inProbeAt: file.bytes.lowerBound, on: disk)
        let last = records(inProbeAt: lastProbeStart, on: disk, atMost: .max).last
        return (first, last)
    }

    /// Binary-searches for the index of the first probe whose time satisfies `isLateEnough`.
    private func firstProbe(on disk: some Disk, where isLateEnough: (Int64) -> Bool) -> Int {
        let probeCount = (size + Self.probeBytes - 1) / Self.probeBytes
        return (0..<probeCount).partitioningIndex { probe in
            guard let time = time(at: probe * Self.probeBytes, on: disk) else { return true }
            return isLateEnough(time)
        }
    }

    /// A probe's second record, or its only one. We avoid the first because it may be the old `member-started` event
    /// that every file repeats as a header.
    private func leadingRecord(inProbeAt position: Int, on disk: some Disk) -> TraceRecord? {
        records(inProbeAt: position, on: disk, atMost: 2).last
    }

    /// Decodes the complete lines in one probe.
    private func records(inProbeAt position: Int, on disk: some Disk, atMost limit: Int) -> [TraceRecord] {
        guard let file = files.last(where: { $0.bytes.lowerBound <= position && !$0.bytes.isEmpty }),
            let handle = try? disk.open(file.path, .reading)
        else { return [] }
        let offset = position - file.bytes.lowerBound
        var text = ByteBuffer()
        guard (try? handle.read(Self.probeBytes, at: offset, into: &text)) != nil else { return [] }

        var lines = TraceLines()
        lines.feed(Self.completeLines(in: text.view, startsAtLine: offset == 0))
        var records: [TraceRecord] = []
        while records.count < limit, lines.unfinishedBytes > 0 {
            if let record = try? lines.next() { records.append(record) }
        }
        return records
    }

    // MARK: - Searching by event kind

    /// The last event of each kind before a position.
    func last(of kinds: [EventKind], before end: Int, on disk: some Disk) -> [TraceRecord] {
        var recentEvents = RecentEventCache(kinds: kinds, countPerKind: 1)
        return recentEvents.records(of: self, before: end, on: disk)
    }

    /// Every event of the given kinds in part of the trace.
    func records(of kinds: [EventKind], in bytes: Range<Int>, on disk: some Disk) -> [TraceRecord] {
        var records: [TraceRecord] = []
        scan(bytes, for: kinds.map(\.pattern), on: disk) { _, line in
            if let record = try? TraceRecord(line: line) { records.append(record) }
        }
        return records
    }

    /// Calls `onMatch` for each line in `bytes` that matches a pattern. The line is only valid during the call. Returns
    /// the total size of the complete lines that were scanned.
    @discardableResult
    func scan(
        _ bytes: Range<Int>, for patterns: [String], on disk: some Disk,
        onMatch: (_ patternIndex: Int, _ line: ByteView) -> Void
    ) -> Int {
        let patterns = patterns.map { ByteSlice(utf8: $0) }
        var bytesScanned = 0
        var chunk = ByteBuffer()
        for file in files where file.bytes.overlaps(bytes) {
            guard let handle = try? disk.open(file.path, .reading) else { continue }
            var remaining = file.bytes.clamped(to: bytes)
            var chunkSize = Self.chunkBytes
            while !remaining.isEmpty {
                chunk.removeAll()
                let offset = remaining.lowerBound - file.bytes.lowerBound
                let bytesRead = (try? handle.read(min(chunkSize, remaining.count), at: offset, into: &chunk)) ?? 0
                let lines = Self.completeLines(in: chunk.view, startsAtLine: true)
                TraceLines.scan(lines, for: patterns, onMatch)
                bytesScanned += lines.count
                if bytesRead < chunkSize { break }

                // The next chunk starts with the line that this one cut off. If that line filled the whole chunk, we
                // need a bigger one to make progress.
                if lines.isEmpty { chunkSize *= 2 }
                remaining = remaining.dropFirst(lines.count)
            }
        }
        return bytesScanned
    }
}

/// Finds the last few events of certain kinds before a position. A rare kind can be 200 MB back, so we cache what each
/// file contained instead of scanning it again on every call.
struct RecentEventCache: Sendable {
    private struct ScannedFile {
        /// How many bytes were scanned. The result can only be reused for exactly the same part of the file.
        let size: Int
        let linesByKind: [[ByteSlice]]
    }

    private let kinds: [EventKind]
    private let countPerKind: Int
    private var filesByPath: [String: ScannedFile] = [:]

    init(kinds: [EventKind], countPerKind: Int) {
        self.kinds = kinds
        self.countPerKind = countPerKind
    }

    /// Returns up to `countPerKind` events of each kind, grouped by kind and oldest first.
    mutating func records(of trace: TraceScanner, before end: Int, on disk: some Disk) -> [TraceRecord] {
        // Work backward through the files until we have enough of every kind.
        var linesByKind: [[ByteSlice]] = kinds.map { _ in [] }
        for file in trace.files.reversed() where file.bytes.lowerBound < end {
            guard linesByKind.contains(where: { $0.count < countPerKind }) else { break }
            let olderLines = lastLines(in: file, of: trace, before: end, on: disk)
            linesByKind = zip(olderLines, linesByKind).map { older, newer in (older + newer).suffix(countPerKind) }
        }
        return linesByKind.joined().compactMap { try? TraceRecord(line: $0.view) }
    }

    /// Drops the cached results for files that no longer exist.
    mutating func forgetFiles(notIn paths: [String]) {
        for deleted in Set(filesByPath.keys).subtracting(paths) { filesByPath[deleted] = nil }
    }

    /// The last lines of each kind in one file, from the cache if possible.
    private mutating func lastLines(
        in file: TraceScanner.File, of trace: TraceScanner, before end: Int, on disk: some Disk
    ) -> [[ByteSlice]] {
        let part = file.bytes.clamped(to: 0..<end)
        if let cached = filesByPath[file.path], cached.size == part.count { return cached.linesByKind }

        var matches: [[ByteSlice]] = kinds.map { _ in [] }
        trace.scan(part, for: kinds.map(\.pattern), on: disk) { kindIndex, line in
            matches[kindIndex].append(ByteSlice(copying: line))
        }
        let scanned = ScannedFile(size: part.count, linesByKind: matches.map { $0.suffix(countPerKind) })
        filesByPath[file.path] = scanned
        return scanned.linesByKind
    }
}
