// CrashRecorder.swift: adds a crash event to a killed member's trace.
//
// Each member records what it does in trace files, which `draw` turns into diagrams. A killed member can't record its
// own crash, so it would look idle in a diagram. The playground therefore writes that event for it.
//
// A trace file's name consists of the member's ID, its epoch (which counts its starts) and a file number. The member's
// last file may end in the middle of a line, and the event goes into a new file after it:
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
    /// Long enough for a member to flush its trace, which it does every 20 ms.
    private static let traceFlushDelay: Nanoseconds = .milliseconds(50)
    /// How much of a trace file we read to find its first record.
    private static let headBytes = 4096
    /// How much of a trace file we read to find its last record.
    private static let tailBytes = 64 * 1024

    /// Calls `kill` and records the member's crash. If its trace can't be read or written, the event is skipped.
    static func record(crashOf name: String, in cluster: LocalCluster, causedBy kill: () -> Void) {
        // In a script, the previous command has only just finished. Its events would be lost with the process.
        sleepUnlessInterrupted(for: traceFlushDelay)
        let time = TraceTime(monotonic: SystemClock.nanosecondsSinceBoot, wall: SystemClock.wallNanoseconds)
        kill()

        // Find where the member's trace ends.
        guard let member = memberID(of: name, in: cluster) else { return }
        let disk = FileSystem()
        let fileNames = TraceFileNames(member: member, directory: cluster.traceDirectory)
        guard let lastPath = try? fileNames.traceFiles(on: disk).last else { return }
        guard let previous = lastRecord(of: lastPath, on: disk) else { return }
        let lastFileName = String(lastPath.dropFirst((cluster.traceDirectory + "/").utf8.count))
        guard let lastFile = fileNames.position(ofFileNamed: lastFileName) else { return }

        // Continue it with the next sequence number, in the next file.
        let sequence = EventSequence(rawValue: previous.sequence.rawValue + 1)
        let crash = TraceRecord(
            member: member, epoch: previous.epoch, sequence: sequence, time: time,
            event: .faultInjected(FaultInjected(fault: .crash)))
        let line = LineTranscoder.lines([crash])
        let nextPath = fileNames.traceFile(lastFile.epoch, lastFile.number + 1)
        try? disk.open(nextPath, .replacing).write(line.view, at: 0)
    }

    /// Looks up a member's ID in the trace files, whose first record has both its ID and its name. Asking the member
    /// before killing it wouldn't be reliable, since it may be too slow to reply.
    private static func memberID(of name: String, in cluster: LocalCluster) -> MemberID? {
        let disk = FileSystem()
        let files = (try? disk.list(cluster.traceDirectory)) ?? []
        for file in files.sorted().reversed() where file.hasSuffix(".ndjson") {
            var head = ByteBuffer()
            _ = try? disk.open(joinPath(cluster.traceDirectory, file), .reading).read(headBytes, at: 0, into: &head)
            var lines = TraceLines()
            lines.feed(head.view)
            guard let first = try? lines.next(), case .memberStarted(let started) = first.event else { continue }
            if started.name == name { return first.member }
        }
        return nil
    }

    /// Parses a trace file's last complete line. Returns nil if there's none, or it can't be read.
    private static func lastRecord(of path: String, on disk: FileSystem) -> TraceRecord? {
        guard let file = try? disk.open(path, .reading), let size = try? file.size() else { return nil }
        var tail = ByteBuffer()
        let length = min(size, tailBytes)
        guard (try? file.read(length, at: size - length, into: &tail)) != nil else { return nil }

        // Anything after the last newline is a partial record.
        let lines = tail.view.lossyText.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
        let line = ByteSlice(utf8: String(lines.last ?? ""))
        return try? TraceRecord(line: line.view)
    }
}
