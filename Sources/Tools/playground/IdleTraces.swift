// IdleTraces.swift: keeps the traces of an idle cluster small.
//
// Members that have nothing to do still exchange heartbeats, and answer the prompt's requests for their status. That is
// more than 100 MB of events in an hour. Deleting old files would also delete the write that a teacher wants to draw
// after the break, so the prompt removes only the routine from them:
//
//     before   s...........w..............................e.e.......      . routine
//     after    s..       ..w..                          ..e.e..
//
// The newest files stay complete. Pictures treat what was removed as not recorded, and conclude nothing from it.
//
// READ NEXT  TraceFollower.swift

import Bytes
import Disk
import Files
import TraceModel

/// A thread that thins the finished trace files of a cluster.
final class IdleTraces: Sendable {
    /// How many files of each member stay complete, and how many lines before and after each event that is not routine.
    private static let (completeFiles, context) = (2, 100)
    private static let routine = [
        #"{"type":"heartbeat"#, #""event":"raft-message-transmitted""#, #""method":"status""#,
        #""event":"request-completed""#, #""event":"responses-sent""#, #""event":"connection-"#,
    ].map(BytePattern.init)

    private let stop: BinarySemaphore
    private let thread: WorkerThread

    init(of cluster: Cluster) {
        let stop = BinarySemaphore()
        self.stop = stop
        thread = WorkerThread(named: "idle-traces") {
            var examined: Set<String> = []
            repeat {
                for name in Self.oldFiles(of: cluster) where examined.insert(name).inserted {
                    // The member may have deleted the file meanwhile.
                    try? Self.thin(joinPath(cluster.traceDirectory, name))
                }
            } while !stop.wait(upTo: 5_000_000_000)
        }
    }

    func close() {
        stop.signal()
        thread.join()
    }

    private static func oldFiles(of cluster: Cluster) -> [String] {
        let names = ((try? FileSystem().list(cluster.traceDirectory)) ?? []).filter { $0.hasSuffix(".ndjson") }
        return Dictionary(grouping: names.sorted()) { $0.prefix { $0 != "-" } }.values.flatMap {
            $0.dropLast(completeFiles)
        }
    }

    /// Leaves a file alone if more than a tenth of it is not routine, as under `load`.
    private static func thin(_ path: String) throws(DiskError) {
        let text = try FileSystem().contents(of: path, limit: 16 << 20)
        var (lines, start, newsBytes): ([(text: ByteSlice, isNews: Bool)], Int, Int) = ([], 0, 0)
        while let length = text.view.dropFirst(start).firstIndex(of: UInt8(ascii: "\n")) {
            let line = text[start..<start + length + 1]
            let isNews = !routine.contains { $0.occurs(in: line.view) }
            if isNews { newsBytes += line.count }
            if newsBytes > text.count / 10 { return }
            lines.append((line, isNews))
            start += line.count
        }
        var kept = ByteBuffer()
        var end = 0
        for place in lines.indices where lines[place].isNews {
            let first = max(end, place - context)
            end = min(lines.count, place + context + 1)
            for line in lines[first..<end] { kept.append(line.text.view) }
        }
        if kept.count < text.count { try FileSystem().replace(path, with: kept.view) }
    }
}
