// IdleFiles.swift: shrinks an idle member's old trace files (`--trace-thin-idle`).
//
// Idle members still exchange heartbeats and answer status requests. In a cluster of three, these routine events add up
// to over 100 MB per hour. Deleting old files would also lose the occasional write that someone may want to see later.
// Instead we thin them, keeping only the notable events and the lines around them:
//
//     before   s...........w..............................e.e.......      . routine
//     after    s..      i..w..                         i..e.e..    i      i `idle-removed`
//
// An `idle-removed` event replaces each stretch that was cut. Without it, the timeline couldn't tell a quiet cluster
// from a lost file, and would have to draw every gap as unknown.

import Bytes
import Disk
import Trace

enum IdleFiles {
    /// One event in a trace file, as a line of JSON.
    private struct Line {
        let text: ByteSlice
        /// Whether this event must be kept, because it matches none of the `routinePatterns`.
        let isNotable: Bool

        /// The decoded event, or nil if the line is malformed.
        var record: TraceRecord? { try? TraceRecord(line: text.view) }
    }

    /// The largest file that we load into memory for thinning.
    private static let maxFileBytes = 128 << 20
    /// How many of the newest files stay complete, including the one that is being written.
    static let completeFiles = 2
    /// How many lines stay before and after each event that is not routine.
    private static let contextLines = 100
    /// A line is routine if it contains one of these. Names must match in full, so a new kind of event is kept.
    private static let routinePatterns: [ByteSlice] = {
        let fields = [#"{"type":"heartbeat"#, #"method":"status""#]
        let kinds = [
            RaftMessageTransmitted.kind, RequestCompleted.kind, ResponsesSent.kind, ConnectionOpened.kind,
            ConnectionClosed.kind,
        ]
        let names = kinds.map { #"event":""# + $0.pattern }
        return (fields + names).map { ByteSlice(utf8: $0) }
    }()

    /// Rewrites a file without its stretches of routine events, unless the member was busy.
    ///
    /// If the whole file is routine, returns where that idle stretch began. Pass this as `idleSince` for the next file.
    /// If that one is all routine too, its `idle-removed` covers both, and the caller can delete the earlier file.
    static func thin(_ path: String, idleSince: EventSequence?, on disk: some Disk) throws(DiskError) -> EventSequence?
    {
        let text = try disk.contents(of: path, limit: maxFileBytes)
        guard let lines = linesIfMostlyIdle(text), lines.count > 1 else { return nil }

        // If the whole file is routine, the idle stretch began in an earlier file or right after the header line.
        var idleStart: EventSequence?
        if !lines.contains(where: \.isNotable) { idleStart = idleSince ?? lines[1].record?.sequence }

        // Keep the header line, and each notable line with its context. Replace everything in between with markers.
        var output = ByteBuffer()
        output.append(lines[0].text.view)
        var keptEnd = 1
        for index in lines.indices where lines[index].isNotable {
            let keptStart = max(keptEnd, index - contextLines)
            appendMarker(replacing: lines[keptEnd..<keptStart], idleStart: idleStart, to: &output)
            keptEnd = min(lines.count, index + contextLines + 1)
            for line in lines[keptStart..<keptEnd] { output.append(line.text.view) }
        }
        appendMarker(replacing: lines[keptEnd...], idleStart: idleStart, to: &output)

        try disk.replace(path, with: output.view)
        return idleStart
    }

    /// Splits a file into lines. Returns nil if over a tenth of it is notable, which we take to mean a busy member.
    private static func linesIfMostlyIdle(_ text: ByteSlice) -> [Line]? {
        let maxNotableBytes = text.count / 10
        var lines: [Line] = []
        var offset = 0
        var notableBytes = 0
        while let length = text.view.dropFirst(offset).firstIndex(of: UInt8(ascii: "\n")) {
            let line = text[offset..<offset + length + 1]
            // The first line is a header that every file of the run repeats, so it doesn't count.
            let isNotable = offset > 0 && !routinePatterns.contains { line.view.find($0.view) != nil }
            if isNotable { notableBytes += line.count }
            if notableBytes > maxNotableBytes { return nil }
            lines.append(Line(text: line, isNotable: isNotable))
            offset += line.count
        }
        return lines
    }

    /// Appends an `idle-removed` event for the removed lines, if any. It takes the last one's time and sequence number.
    private static func appendMarker(
        replacing removed: ArraySlice<Line>, idleStart: EventSequence?, to output: inout ByteBuffer
    ) {
        guard var marker = removed.last?.record, let first = removed.first?.record else { return }
        marker.causes = []
        marker.message = nil
        marker.event = .idleRemoved(IdleRemoved(first: idleStart ?? first.sequence))
        let line = LineTranscoder.lines([marker])
        output.append(line.view)
    }
}
