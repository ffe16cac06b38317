// IdleFiles.swift: keeps the trace of an idle member small, if `--trace-thin-idle` asks for it.
//
// Members that have nothing to do still exchange heartbeats, and tell tools their status. For a cluster of three, that is
// more than 100 MB of events in an hour. Deleting old files would also delete the write that a teacher wants to draw
// after the break, so only the routine is removed from them:
//
//     before   s...........w..............................e.e.......      . routine
//     after    s..      i..w..                         i..e.e..    i      i `idle-removed`
//
// An `idle-removed` event stands in for each stretch that was cut. Without it, the timeline couldn't tell a quiet cluster from
// a lost file, and would have to draw every break as unknown.

import Bytes
import Disk
import Trace

enum IdleFiles {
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

    /// Leaves a file alone if more than a tenth of it is not routine, because then the member was not idle.
    ///
    /// If the whole file is routine, returns where that idle stretch began. Pass this as `idleSince` for the next file. If
    /// that one is all routine too, its `idle-removed` covers both, and the caller can delete the earlier file.
    static func thin(_ path: String, idleSince: EventSequence?, on disk: some Disk) throws(DiskError) -> EventSequence?
    {
        let text = try disk.contents(of: path, limit: 128 << 20)
        var (lines, start, newsBytes): ([(text: ByteSlice, isNews: Bool)], Int, Int) = ([], 0, 0)
        while let length = text.view.dropFirst(start).firstIndex(of: UInt8(ascii: "\n")) {
            let line = text[start..<start + length + 1]
            // Every file repeats the first line of its run.
            let isNews = start > 0 && !routinePatterns.contains { line.view.find($0.view) != nil }
            if isNews { newsBytes += line.count }
            if newsBytes > text.count / 10 { return nil }
            lines.append((line, isNews))
            start += line.count
        }
        guard lines.count > 1 else { return nil }
        var kept = ByteBuffer()
        kept.append(lines[0].text.view)
        let record = { (position: Int) in try? TraceRecord(line: lines[position].text.view) }
        let since = newsBytes == 0 ? idleSince ?? record(1)?.sequence : nil
        func remove(_ range: Range<Int>) {
            guard var marker = range.last.flatMap(record), let first = record(range.lowerBound) else { return }
            marker.causes = []
            marker.message = nil
            marker.event = .idleRemoved(IdleRemoved(first: since ?? first.sequence))
            let line = LineTranscoder.lines([marker])
            kept.append(line.view)
        }
        var end = 1
        for position in lines.indices where lines[position].isNews {
            let first = max(end, position - contextLines)
            remove(end..<first)
            end = min(lines.count, position + contextLines + 1)
            for line in lines[first..<end] { kept.append(line.text.view) }
        }
        remove(end..<lines.count)
        try disk.replace(path, with: kept.view)
        return since
    }
}
