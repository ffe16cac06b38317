// LongTrace.swift: searching the files of one member without decoding them.
//
// Within a trace, times never decrease, so binary search finds a moment with a few small reads. Events of one
// kind are found by their name, which no other line contains. That search skips most bytes, and decodes only its
// results.
//
// READ NEXT  Problems.swift

import Bytes
import Disk
import Identifiers
import Trace

/// The files of one member, as one sequence of bytes.
struct LongTrace: Sendable {
    let files: [(path: String, bytes: Range<Int>)]
    var size: Int { files.last?.bytes.upperBound ?? 0 }
    /// How much is read to find the time and the term at one place.
    private static let probeBytes = 16 << 10

    /// What is known about a place in the trace.
    struct Sample {
        var time: Int64
        var term = Term.zero
    }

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
        var (first, end) = (0, text.count)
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

    /// The pause in which the member is at a place in its trace, if any.
    func pause(before position: Int, on disk: some Disk) -> TraceRecord? {
        // A paused member writes no message to a connection. That spares the search for most others.
        let next = records(at: position, on: disk)
        guard let epoch = next.first?.epoch, !next.contains(where: { $0.event.payload is RaftMessageTransmitted })
        else { return nil }
        let kinds = ["pause", "resume"].map { "fault-injected\",\"fault\":\"\($0)" }
        for file in files.reversed() where file.bytes.lowerBound < position {
            guard let last = records(of: kinds, in: file.bytes.clamped(to: 0..<position), on: disk).last else {
                continue
            }
            return last.epoch == epoch && (last.event.payload as? FaultInjected)?.fault == .pause ? last : nil
        }
        return nil
    }

    /// The events in the last few files before a place whose effect lasts there: the newest configuration, and the faults of
    /// the member's links and of its disk.
    func lastingEvents(before position: Int, on disk: some Disk) -> [TraceRecord] {
        let epoch = records(at: position, on: disk, atMost: 1).first?.epoch
        let recent = files.filter { $0.bytes.lowerBound < position }.suffix(HistoryLoader.recentFiles)
        let kinds = ["fault-injected", "configuration-changed", "snapshot-restored"]
        let all = records(of: kinds, in: (recent.first?.bytes.lowerBound ?? 0)..<position, on: disk)
        let groups: [(begin: [TraceFault], end: TraceFault)] = [
            ([.linksCut], .linksHealed), ([.diskSlow, .diskHangs], .diskNormal),
        ]
        let faults = groups.flatMap { begin, end in
            let own = all.compactMap { record in (record.event.payload as? FaultInjected).map { (record, $0.fault) } }
            let since = own.reversed().prefix { $0.0.epoch == epoch && $0.1 != end }
            return since.filter { begin.contains($0.1) }.map(\.0)
        }
        // A snapshot replaces the configuration, but its event would also replace the log.
        guard let change = all.last(where: { !($0.event.payload is FaultInjected) }), change.epoch == epoch,
            case .configurationChanged = change.event
        else { return faults }
        return faults + [change]
    }

    /// The last fault of the newest run, or its end, if it is in the last few files.
    func lastFault(on disk: some Disk) -> (fault: TraceFault, time: Int64, isLasting: Bool)? {
        for file in files.suffix(HistoryLoader.recentFiles).reversed() {
            if let record = records(of: ["fault-injected"], in: file.bytes, on: disk).last,
                case .faultInjected(let report) = record.event
            {
                return (report.fault, record.time?.wall ?? 0, !report.fault.isEnd)
            }
            if file.path.hasSuffix("-000001.ndjson") { break }
        }
        return nil
    }

    /// The member's last change of a key, if it is in the last few files.
    func lastWrite(on disk: some Disk) -> (revision: Revision, time: Int64)? {
        for file in files.suffix(HistoryLoader.recentFiles).reversed() {
            if let record = lastRecord(of: ["revision-written"], in: file.bytes, on: disk, where: { _ in true }),
                case .revisionWritten(let written) = record.event
            {
                return (written.main, record.time?.wall ?? 0)
            }
        }
        return nil
    }

    /// The `request-received` that a typed request has caused at this member.
    func arrival(of typed: TypedRequest, except prefix: String?, on disk: some Disk) -> TraceRecord? {
        let span = bytes(from: typed.time.lowerBound, to: typed.latestArrival, on: disk)
        return records(of: ["request-received"], in: span, except: prefix, on: disk).last { record in
            RequestReceived.payload(of: record.event).map { typed.matches($0, at: record.time?.wall ?? 0) } ?? false
        }
    }

    /// The time of the first event in a file. The newest file has the age 0.
    func beginning(ofAge age: Int, on disk: some Disk) -> Int64? {
        age < files.count ? sample(at: files[files.count - 1 - age].bytes.lowerBound, on: disk)?.time : nil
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
        while records.count < limit, let record = try? lines.next() { records.append(record) }
        return records
    }

    /// The first time after a position, and the first term in the lines that are read there.
    private func sample(at position: Int, on disk: some Disk) -> Sample? {
        let records = records(at: position, on: disk)
        guard let time = records.prefix(2).last?.time?.wall else { return nil }
        return Sample(time: time, term: records.lazy.compactMap(\.event.term).first ?? .zero)
    }

    /// The place at the end of the trace.
    func last(on disk: some Disk) -> Sample? {
        var position = size
        while position > 0 {
            position = max(0, position - Self.probeBytes)
            if let sample = sample(at: position, on: disk), sample.term > .zero || position == 0 { return sample }
        }
        return nil
    }

    /// The last event of each run that ends in a part of the trace.
    func endsOfRuns(in span: Range<Int>, on disk: some Disk) -> [TraceRecord] {
        let lastFiles = files.indices.filter { $0 + 1 == files.count || files[$0 + 1].path.hasSuffix("-000001.ndjson") }
        return lastFiles.map { files[$0].bytes }.filter { span.contains($0.upperBound - 1) }.compactMap {
            records(within: max($0.lowerBound, $0.upperBound - Self.probeBytes), on: disk, atMost: .max).last
        }
    }

    /// When the member started last.
    func start(on disk: some Disk) -> Int64? {
        // The names of the files contain the run and the number of the file: `<member>-000002-000001.ndjson`.
        let first = files.last { $0.path.hasSuffix("-000001.ndjson") }
        return first.flatMap { sample(at: $0.bytes.lowerBound, on: disk)?.time }
    }

    /// When the member entered a term. Nil if it did not.
    func time(of term: Term, on disk: some Disk) -> Int64? {
        // A large deletion can fill whole files with events that have no term.
        let earlier = files.lastIndex { file in
            sample(at: file.bytes.lowerBound, on: disk).map { $0.term > .zero && $0.term < term } ?? false
        }
        for file in files[(earlier ?? 0)...] {
            let changes = records(of: ["role-changed"], in: file.bytes, on: disk)
            if let found = changes.first(where: { $0.event.term ?? .zero >= term }) { return found.time?.wall }
        }
        return nil
    }

    private var probeCount: Int { (size + Self.probeBytes - 1) / Self.probeBytes }

    /// The bytes with the events between two times.
    func bytes(from start: Int64, to end: Int64, on disk: some Disk) -> Range<Int> {
        if let oldest = records(at: 0, on: disk, atMost: 2).last?.time?.wall, oldest > end { return 0..<0 }
        let first = max(0, find(on: disk) { $0 >= start } - 1) * Self.probeBytes
        let last = find(on: disk) { $0 > end } * Self.probeBytes
        return min(first, size)..<max(min(first, size), min(last, size))
    }

    /// The event with which each file begins: the start of its run, with the member's name.
    func firstRecord(of path: String, on disk: some Disk) -> TraceRecord? {
        var text = ByteBuffer()
        guard let handle = try? disk.open(path, .reading), (try? handle.read(4096, at: 0, into: &text)) != nil else {
            return nil
        }
        var lines = TraceLines()
        lines.feed(text.view)
        return try? lines.next()
    }

    /// When the last event of these kinds happened whose line is accepted. A kind may contain the beginning of its
    /// fields. Searches one file; the newest has the age 0.
    func last(of kinds: [String], age: Int, on disk: some Disk, where isWanted: (ByteView) -> Bool) -> Int64? {
        guard age < files.count else { return nil }
        return lastRecord(of: kinds, in: files[files.count - 1 - age].bytes, on: disk, where: isWanted)?.time?.wall
    }

    func lastRecord(of kinds: [String], in bytes: Range<Int>, on disk: some Disk, where isWanted: (ByteView) -> Bool)
        -> TraceRecord?
    {
        var last: ByteSlice?
        scan(bytes, for: kinds, on: disk) { line in
            if isWanted(line) { last = ByteSlice(copying: line) }
        }
        return last.flatMap { try? TraceRecord(line: $0.view) }
    }

    /// Whether the files have been deleted in which the member entered a term.
    func hasForgotten(_ term: Term, on disk: some Disk) -> Bool {
        files.first?.path.hasSuffix("-000001.ndjson") == false && sample(at: 0, on: disk)?.term ?? .zero >= term
    }

    /// The events of these kinds in a part of the trace, except those about keys that begin with `prefix`.
    func records(of kinds: [String], in bytes: Range<Int>, except prefix: String? = nil, on disk: some Disk)
        -> [TraceRecord]
    {
        let hidden = prefix.map { BytePattern("\"key\":\"\($0)") }
        var records: [TraceRecord] = []
        scan(bytes, for: kinds, on: disk) { line in
            if hidden?.occurs(in: line) != true, let record = try? TraceRecord(line: line) {
                records.append(record)
            }
        }
        return records
    }

    /// Finds the lines of these kinds that end in a part of the trace, in their order.
    func scan(_ bytes: Range<Int>, for kinds: [String], on disk: some Disk, _ found: (ByteView) -> Void) {
        let patterns = kinds.map { BytePattern("\"event\":\"\($0)") }
        var text = ByteBuffer()
        for file in files where file.bytes.overlaps(bytes) {
            guard let handle = try? disk.open(file.path, .reading) else { continue }
            // Pieces that fit into the processor's cache are read several times as fast as whole files.
            var (rest, size) = (file.bytes.clamped(to: bytes), 256 << 10)
            while !rest.isEmpty {
                text.removeAll()
                let offset = rest.lowerBound - file.bytes.lowerBound
                let count = (try? handle.read(min(size, rest.count), at: offset, into: &text)) ?? 0
                let lines = Self.wholeLines(text.view, isStart: true)
                for hit in patterns.flatMap({ $0.places(in: lines) }).sorted() {
                    found(Self.line(around: hit, in: lines))
                }
                if count < size { break }
                if lines.isEmpty { size *= 2 }
                rest = rest.dropFirst(lines.count)
            }
        }
    }

    private static func line(around offset: Int, in text: ByteView) -> ByteView {
        var (first, end) = (offset, offset)
        while first > 0, text[first - 1] != UInt8(ascii: "\n") { first -= 1 }
        while end < text.count, text[end] != UInt8(ascii: "\n") { end += 1 }
        return text[first..<end]
    }

    /// The first probe whose time satisfies a condition which all later ones satisfy too.
    private func find(on disk: some Disk, _ isPast: (Int64) -> Bool) -> Int {
        (0..<probeCount).partitioningIndex { probe in
            records(at: probe * Self.probeBytes, on: disk, atMost: 2).last?.time.map { isPast($0.wall) } ?? true
        }
    }
}

/// Finds a text in bytes (the algorithm of Boyer, Moore and Horspool). It compares the last byte first. If that byte is
/// not in the pattern, it continues one pattern length further.
struct BytePattern {
    private let pattern: ByteSlice
    /// For each byte, how far the pattern can move if that byte is at its last position.
    private var steps: [Int]

    init(_ text: String) {
        pattern = ByteSlice(utf8: text)
        steps = Array(repeating: pattern.count, count: 256)
        for offset in 0..<(pattern.count - 1) { steps[Int(pattern.view[offset])] = pattern.count - 1 - offset }
    }

    func occurs(in text: ByteView) -> Bool { !places(in: text).isEmpty }

    func places(in text: ByteView) -> [Int] {
        var places: [Int] = []
        let (pattern, count) = (pattern.view, pattern.count)
        var end = count - 1
        while end < text.count {
            let last = text[end]
            if last == pattern[count - 1], text[(end + 1 - count)..<(end + 1)] == pattern {
                places.append(end)
            }
            end += steps[Int(last)]
        }
        return places
    }
}

extension Event {
    /// The term of the member, if the event reports it.
    fileprivate var term: Term? {
        switch self {
        case .raftStarted(let event): event.term
        case .roleChanged(let event): event.term
        case .commitAdvanced(let event): event.term
        case .raftMessageSent(let event)
        where [.app, .appResp, .heartbeat, .heartbeatResp].contains(event.message.type):
            event.message.term
        default: nil
        }
    }
}
