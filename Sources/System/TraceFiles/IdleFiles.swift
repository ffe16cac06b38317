// IdleFiles.swift: keeps the trace of an idle member small, if `--trace-thin-idle` asks for it.
//
// Members that have nothing to do still exchange heartbeats, and tell tools their status. For a cluster of three, that is
// more than 100 MB of events in an hour. Deleting old files would also delete the write that a teacher wants to draw
// after the break, so only the routine is removed from them:
//
//     before   s...........w..............................e.e.......      . routine
//     after    s..       ..w..                          ..e.e..
//
// The numbers of the remaining events show where others are missing, and pictures conclude nothing about those times.

import Bytes
import Disk

enum IdleFiles {
    /// How many of the newest files stay complete, including the one that is being written.
    static let completeFiles = 2
    /// How many lines stay before and after each event that is not routine.
    private static let context = 100
    private static let routine = [
        #"{"type":"heartbeat"#, #"raft-message-transmitted""#, #"method":"status""#, #"request-completed""#,
        #"responses-sent""#, #"event":"connection-"#,
    ].map { ByteSlice(utf8: $0) }

    /// Leaves a file alone if more than a tenth of it is not routine, because then the member was not idle. Deletes a
    /// file that has only routine, so that the trace stops growing.
    static func thin(_ path: String, on disk: some Disk) throws(DiskError) {
        let text = try disk.contents(of: path, limit: 128 << 20)
        var (lines, start, newsBytes): ([(text: ByteSlice, isNews: Bool)], Int, Int) = ([], 0, 0)
        while let length = text.view.dropFirst(start).firstIndex(of: UInt8(ascii: "\n")) {
            let line = text[start..<start + length + 1]
            // Every file repeats the first line of its run.
            let isNews = start > 0 && !routine.contains { occurs($0.view, in: line.view) }
            if isNews { newsBytes += line.count }
            if newsBytes > text.count / 10 { return }
            lines.append((line, isNews))
            start += line.count
        }
        if newsBytes == 0 { return try disk.remove(path) }
        var kept = ByteBuffer()
        kept.append(lines[0].text.view)
        var end = 1
        for position in lines.indices where lines[position].isNews {
            let first = max(end, position - context)
            end = min(lines.count, position + context + 1)
            for line in lines[first..<end] { kept.append(line.text.view) }
        }
        if kept.count < text.count { try disk.replace(path, with: kept.view) }
    }

    private static func occurs(_ pattern: ByteView, in line: ByteView) -> Bool {
        var rest = line
        while let position = rest.firstIndex(of: pattern[0]) {
            if rest.dropFirst(position).starts(with: pattern) { return true }
            rest = rest.dropFirst(position + 1)
        }
        return false
    }
}
