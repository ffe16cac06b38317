// CrashRecorder.swift: adds the end of a killed member to its trace.
//
// A member that is killed cannot record its own crash. The program that killed it adds the event, because a diagram
// would otherwise show the member as idle. The names of trace files contain the member's ID, the number of its run, and
// the number of the file in this run. The event goes into a new file after the last one:
//
//     eb073fc7ed31edbd-000001-000001.ndjson     written by the member; its last complete line is event 316
//     eb073fc7ed31edbd-000001-000002.ndjson     event 317: fault-injected, crash
//
// READ NEXT  FaultCommands.swift

import Bytes
import Disk
import Files
import Identifiers
import Trace
import TraceFiles

enum CrashRecorder {
    /// Calls `kill`, and adds the event to the trace of this member. Without a trace, it only calls `kill`.
    static func record(to cluster: LocalCluster, about name: String, killing kill: () -> Void) {
        // A member writes its trace every 20 ms. In a script, the previous command would otherwise be lost with the process.
        _ = wait(upTo: 50_000_000) { false }
        let time = TraceTime(monotonic: SystemClock.nanosecondsSinceBoot, wall: SystemClock.wallNanoseconds)
        kill()
        guard let member = id(of: name, in: cluster) else { return }
        let disk = FileSystem()
        let names = TraceFileNames(member: member, directory: cluster.traceDirectory)
        guard let path = try? names.traceFiles(on: disk).last, let last = lastRecord(of: path, on: disk),
            let position = names.position(ofFileNamed: String(path.dropFirst(cluster.traceDirectory.utf8.count + 1)))
        else { return }
        let crash = TraceRecord(
            member: member, epoch: last.epoch, sequence: EventSequence(rawValue: last.sequence.rawValue + 1),
            time: time,
            event: .faultInjected(FaultInjected(fault: .crash)))
        let line = LineTranscoder.lines([crash])
        try? disk.open(names.traceFile(position.epoch, position.number + 1), .replacing).write(line.view, at: 0)
    }

    /// Each file begins with the member's name. The member itself may be too slow to tell its ID.
    private static func id(of name: String, in cluster: LocalCluster) -> MemberID? {
        let files = ((try? FileSystem().list(cluster.traceDirectory)) ?? []).filter { $0.hasSuffix(".ndjson") }
        for file in files.sorted().reversed() {
            var text = ByteBuffer()
            _ = try? FileSystem().open(joinPath(cluster.traceDirectory, file), .reading).read(4096, at: 0, into: &text)
            var lines = TraceLines()
            lines.feed(text.view)
            guard let first = try? lines.next(), case .memberStarted(let started) = first.event else { continue }
            if started.name == name { return first.member }
        }
        return nil
    }

    /// The last complete line.
    private static func lastRecord(of path: String, on disk: FileSystem) -> TraceRecord? {
        guard let file = try? disk.open(path, .reading), let size = try? file.size() else { return nil }
        var end = ByteBuffer()
        let tail = min(size, 64 * 1024)
        guard (try? file.read(tail, at: size - tail, into: &end)) != nil else { return nil }
        let lines = end.view.lossyText.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
        let line = ByteSlice(utf8: String(lines.last ?? ""))
        return try? TraceRecord(line: line.view)
    }
}
