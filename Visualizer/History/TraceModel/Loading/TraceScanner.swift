// TraceScanner.swift: searching the files of one member without decoding them.
//
// Times never decrease within a trace, so a binary search finds a moment with a few small reads. Events of one kind are found
// by their name, and only those lines are decoded.
//
// READ NEXT  TraceProblems.swift

import Bytes
import Disk
import Trace

/// The files of one member, as one sequence of bytes.
struct TraceScanner: Sendable {
    let files: [(path: String, bytes: Range<Int>)]
    var size: Int { files.last?.bytes.upperBound ?? 0 }
    /// How much is read to find the time at one offset.
    private static let probeBytes = 16 << 10

    init(_ paths: [String], on disk: some Disk) throws(DiskError) {
        var files: [(path: String, bytes: Range<Int>)] = []
        for path in paths {
            let start = files.last?.bytes.upperBound ?? 0
            files.append((path, start..<(start + (try disk.status(of: path)?.size ?? 0))))
        }
        self.files = files
    }

    /// The text without incomplete lines at both ends.
    static func wholeLines(_ text: ByteView, isStart: Bool) -> ByteView {
        var first = 0
        var end = text.count
        if !isStart {
            while first < end, text[first] != UInt8(ascii: "\n") { first += 1 }
            first = min(end, first + 1)
        }
        while end > first, text[end - 1] != UInt8(ascii: "\n") { end -= 1 }
        return text[first..<end]
    }

    /// The whole lines in a piece of the trace. The first one may be the start of the run, which every file repeats, so
    /// the time of a piece is that of the second.
    private func records(at position: Int, on disk: some Disk, atMost limit: Int = .max) -> [TraceRecord] {
        // The line with the log of a restarted member is longer than many pieces.
        for next in stride(from: position, to: size, by: Self.probeBytes) {
            let records = records(within: next, on: disk, atMost: limit)
            if !records.isEmpty { return records }
        }
        return []
    }

    /// Where the line ends that contains the byte before a position.
    func lineEnd(at position: Int, on disk: some Disk) -> Int {
        guard let file = files.first(where: { $0.bytes.contains(position - 1) }),
            let handle = try? disk.open(file.path, .reading)
        else { return position }
        for next in stride(from: position - 1, to: file.bytes.upperBound, by: Self.probeBytes) {
            var text = ByteBuffer()
            _ = try? handle.read(Self.probeBytes, at: next - file.bytes.lowerBound, into: &text)
            if let end = text.view.firstIndex(of: UInt8(ascii: "\n")) { return min(size, next + end + 1) }
        }
        return file.bytes.upperBound
    }

    /// The first event of a file after the `member-started` that every file repeats, and its last event.
    func firstAndLastRecords(of file: Range<Int>, on disk: some Disk) -> (first: TraceRecord?, last: TraceRecord?) {
        if file.isEmpty { return (nil, nil) }
        let tail = max(file.lowerBound, file.upperBound - Self.probeBytes)
        return (
            records(within: file.lowerBound, on: disk, atMost: 2).last,
            records(within: tail, on: disk, atMost: .max).last
        )
    }

    private func records(within position: Int, on disk: some Disk, atMost limit: Int) -> [TraceRecord] {
        guard let file = files.last(where: { $0.bytes.lowerBound <= position && !$0.bytes.isEmpty }),
            let handle = try? disk.open(file.path, .reading)
        else { return [] }
        let offset = position - file.bytes.lowerBound
        var text = ByteBuffer()
        guard (try? handle.read(Self.probeBytes, at: offset, into: &text)) != nil else { return [] }
        var lines = TraceLines()
        lines.feed(Self.wholeLines(text.view, isStart: offset == 0))
        var records: [TraceRecord] = []
        while records.count < limit, lines.unfinishedBytes > 0 {
            if let record = try? lines.next() { records.append(record) }
        }
        return records
    }

    private var probeCount: Int { (size + Self.probeBytes - 1) / Self.probeBytes }

    /// The whole lines that cover a time range.
    func bytes(during time: ClosedRange<Int64>, on disk: some Disk) -> Range<Int> {
        let first = min(size, max(0, find(on: disk) { $0 >= time.lowerBound } - 1) * Self.probeBytes)
        let last = min(size, find(on: disk) { $0 > time.upperBound } * Self.probeBytes)
        return lineEnd(at: first, on: disk)..<lineEnd(at: max(first, last), on: disk)
    }

    /// Roughly when the line at a position was written.
    func time(at position: Int, on disk: some Disk) -> Int64? {
        records(at: position, on: disk, atMost: 2).last?.time?.wall
    }

    /// The last event of each kind before an offset.
    func last(of kinds: [EventKind], before end: Int, on disk: some Disk) -> [TraceRecord] {
        var tails = RecentEventCache(kinds: kinds, count: 1)
        return tails.records(of: self, before: end, on: disk)
    }

    func records(of kinds: [EventKind], in bytes: Range<Int>, on disk: some Disk) -> [TraceRecord] {
        var records: [TraceRecord] = []
        scan(bytes, for: kinds.map(\.pattern), on: disk) { _, line in
            if let record = try? TraceRecord(line: line) { records.append(record) }
        }
        return records
    }

    /// Calls `found` with each line in a part of the trace that matches one of the patterns, and that pattern's index.
    /// Returns how many bytes of complete lines there were.
    @discardableResult
    func scan(_ bytes: Range<Int>, for patterns: [String], on disk: some Disk, _ found: (Int, ByteView) -> Void) -> Int
    {
        var scanned = 0
        let patterns = patterns.map { ByteSlice(utf8: $0) }
        var text = ByteBuffer()
        for file in files where file.bytes.overlaps(bytes) {
            guard let handle = try? disk.open(file.path, .reading) else { continue }
            // Pieces that fit into the processor's cache are read several times as fast as whole files.
            var rest = file.bytes.clamped(to: bytes)
            var size = 256 << 10
            while !rest.isEmpty {
                text.removeAll()
                let offset = rest.lowerBound - file.bytes.lowerBound
                let count = (try? handle.read(min(size, rest.count), at: offset, into: &text)) ?? 0
                let lines = Self.wholeLines(text.view, isStart: true)
                TraceLines.scan(lines, for: patterns, found)
                scanned += lines.count
                if count < size { break }
                if lines.isEmpty { size *= 2 }
                rest = rest.dropFirst(lines.count)
            }
        }
        return scanned
    }

    /// The first probe whose time satisfies a condition which all later ones satisfy too.
    private func find(on disk: some Disk, _ isPast: (Int64) -> Bool) -> Int {
        (0..<probeCount).partitioningIndex { time(at: $0 * Self.probeBytes, on: disk).map(isPast) ?? true }
    }
}

/// Finds the last few events of some kinds before an offset. A rare kind can be 200 MB back, so we remember what each file had.
struct RecentEventCache: Sendable {
    let kinds: [EventKind]
    let count: Int
    var files: [String: (size: Int, lines: [[ByteSlice]])] = [:]

    mutating func records(of trace: TraceScanner, before end: Int, on disk: some Disk) -> [TraceRecord] {
        var lines: [[ByteSlice]] = kinds.map { _ in [] }
        for file in trace.files.reversed()
        where file.bytes.lowerBound < end && lines.contains(where: { $0.count < count }) {
            let part = file.bytes.clamped(to: 0..<end)
            if files[file.path]?.size != part.count {
                var found: [[ByteSlice]] = kinds.map { _ in [] }
                trace.scan(part, for: kinds.map(\.pattern), on: disk) { found[$0].append(ByteSlice(copying: $1)) }
                files[file.path] = (part.count, found.map { $0.suffix(count) })
            }
            lines = zip(files[file.path]!.lines, lines).map { ($0 + $1).suffix(count) }
        }
        return lines.joined().compactMap { try? TraceRecord(line: $0.view) }
    }
}
