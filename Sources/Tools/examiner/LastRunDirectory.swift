// LastRunDirectory.swift: saves and draws a test run so that a student can debug it.
//
// The examiner writes the run's transcript and trace, and runs the visualizer on the trace. That prints a timeline in
// the terminal and adds the diagrams:
//
//     last-run/lines.txt           every input and answer
//              n1.input, ...       each member's inputs, for replaying in a debugger
//              trace.ndjson        the trace events
//              election.svg        roles and votes
//              replication.svg     the members' logs
//              replay.html         an interactive replay, which opens at the violation

import Bytes
import Disk
import Files
import StudentRaft

/// The last-run directory next to a student's program.
struct LastRunDirectory {
    /// A run with fewer inputs than this is short enough to print every event.
    private static let shortRunInputs = 30
    /// A rough number of trace events per step, for estimating where a cluster got stuck.
    private static let eventsPerStep = 6
    /// How many events to print after that point.
    private static let eventsAfterStall = 50
    private static let maxReplayPageBytes = 64 * 1024 * 1024

    private let disk = FileSystem(syncs: false)
    private let path: String

    init(in studentDirectory: String) { path = joinPath(studentDirectory, "last-run") }

    /// Replaces the directory's contents with this run, and prints its timeline. A run without a trace only gets its
    /// transcript saved.
    func draw(_ run: StudentCluster, title: String) {
        do throws(DiskError) {
            if try disk.status(of: path) != nil { try disk.removeTree(path) }
            try disk.createDirectories(path)
            try writeTranscript(of: run)

            guard let trace = run.trace else { return Examiner.printLine("All inputs and answers are in \(path).") }
            let lines = trace.lines()
            try write("trace.ndjson", lines.view.lossyText)

            Examiner.printLine("")
            try runVisualizer(title: title, timelineOptions: timelineOptions(for: run, trace))
            if timelineEnd(for: run, trace) != nil {
                Examiner.printLine("This timeline only shows the start of the run. The replay has all of it.")
            }
            if let event = trace.violationEventNumber { try makeReplayOpen(at: event) }
            Examiner.printLine(
                "\nIn \(path): election.svg, replication.svg, replay.html, and all inputs and answers in lines.txt")
        } catch {
            Examiner.printLine("The run cannot be drawn: \(error)")
        }
    }

    private func writeTranscript(of run: StudentCluster) throws(DiskError) {
        try write("lines.txt", run.transcript.map { $0.text + "\n" }.joined())
        for (member, exchanges) in Dictionary(grouping: run.transcript, by: \.member) {
            try write("n\(member).input", exchanges.map { $0.input + "\n" }.joined())
        }
    }

    /// The visualizer options that choose how much of the timeline to print.
    private func timelineOptions(for run: StudentCluster, _ trace: StudentTrace) -> [String] {
        if let end = timelineEnd(for: run, trace) { return ["--time", "0-" + seconds(fromMilliseconds: end)] }
        let isShort = run.transcript.count < Self.shortRunInputs && run.violation?.isLivenessFailure != true
        return isShort ? ["--all"] : []
    }

    /// A cluster that's stuck repeats the same events for hundreds of lines, so we only print the first ones. Returns
    /// the time of the last of those in milliseconds, or nil if we print the whole run.
    private func timelineEnd(for run: StudentCluster, _ trace: StudentTrace) -> Int64? {
        guard run.violation?.isLivenessFailure == true else { return nil }
        let stallStart = max(Self.eventsPerStep * run.stepCount, trace.eventsBeforeProgressCheck)
        return trace.milliseconds(atEvent: stallStart + Self.eventsAfterStall)
    }

    /// Formats a time the way `--time` takes it, such as "1.050".
    private func seconds(fromMilliseconds milliseconds: Int64) -> String {
        let fraction = String(1000 + milliseconds % 1000).dropFirst()
        return "\(milliseconds / 1000).\(fraction)"
    }

    /// Runs the visualizer that's installed next to the examiner, once for each kind of output.
    private func runVisualizer(title: String, timelineOptions: [String]) throws(DiskError) {
        let visualizer = joinPath(parentPath(of: ThisProcess.executable), "visualizer")
        let commonOptions = ["--from", joinPath(path, "trace.ndjson"), "--title", title]
        let commands = [
            ["timeline", "--details"] + timelineOptions,
            ["election", "--details", "--format", "svg", "-o", joinPath(path, "election.svg")],
            ["replication", "--details", "--format", "svg", "-o", joinPath(path, "replication.svg")],
            ["replay", "-o", joinPath(path, "replay.html")],
        ]
        for command in commands {
            let process = try ChildProcess.start([visualizer] + command + commonOptions, adding: [:])
            _ = ChildProcess.wait(for: process)
        }
    }

    /// Makes the replay page open at `event`. The page reads its starting position from the URL fragment (URLState.js),
    /// so we append a script that sets a default fragment.
    private func makeReplayOpen(at event: Int) throws(DiskError) {
        var page = ByteBuffer()
        _ = try disk.open(joinPath(path, "replay.html"), .reading).read(Self.maxReplayPageBytes, at: 0, into: &page)
        let script = "<script>if (!location.hash) history.replaceState(null, '', '#event=\(event)');</script>\n"
        try write("replay.html", page.view.lossyText + script)
    }

    private func write(_ name: String, _ text: String) throws(DiskError) {
        let bytes = ByteSlice(utf8: text)
        try disk.replace(joinPath(path, name), with: bytes.view, permissions: .shared)
    }
}

extension StudentCluster.Exchange {
    /// The exchange as the student sees it: the input after "<", standard error after "#" and the answer after ">".
    var text: String {
        let errorLines = standardError.split(separator: "\n").map { "\n    # \($0)" }.joined()
        let answerLine = answer.isEmpty ? "" : "\nn\(member) > \(answer)"
        return "n\(member) < \(input)\(errorLines)\(answerLine)"
    }
}
