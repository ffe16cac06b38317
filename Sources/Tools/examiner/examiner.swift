// examiner.swift: tests a student's Raft implementation, stage by stage. START HERE.
//
// Students can write their Raft in any language, because the examiner runs it in child processes and talks to it one
// line at a time over standard input and output.
//
// The test scenarios and the rules they check are in the Course module, which does no I/O. This file supplies the rest:
// it starts the student's processes, reports the first rule that's broken, and runs the visualizer to draw the failing
// run.
//
// READ NEXT  Course.swift

import Bytes
import CommandTree
import Course
import Disk
import Files
import JSON
import OptionReader
import ProjectVersion

@main
struct Examiner {
    static let help = """
        examiner: tests the Raft implementation in a directory, using the run-raft script there to start it

          examiner [DIR] [OPTIONS]    run the stages until one fails; DIR defaults to the current directory

          --stage N       only this stage, from 1 to 9
          --runs N        random runs per stage; the default is 200
          --thorough      3,000 random runs per stage, and all orderings of five steps instead of three
          --cost          only print the messages and bytes that a write needs
          --seed N        with --stage: only this run, which is drawn even if it passes; seed 0 is the stage's goal
          --patience N    seconds to wait for an answer; the default is 5, and the first answer may take 120 more
          --brief         do not shrink or draw a failure, and write no files
          --json          like --brief, but print each result as a line of JSON, for scripts
          --version       print the version

        A run is drawn in DIR/last-run. Tutorials/teaching/build-your-own/README.md explains the rest.
        EXIT CODES  0 passed   1 a rule was broken   2 usage error, or no program

        """

    var directory = "."
    var numbers = ["--patience": 5]
    var isBrief = false
    var isThorough = false
    var printsCost = false
    var printsJSON = false

    static func main() {
        StandardStream.ignoreClosedPipes()
        var examiner = Examiner()
        var reader = OptionReader(ThisProcess.commandLine.dropFirst(), failure: quit)
        while let option = reader.nextOption() {
            switch option {
            case "--help", "-h": return printLine(help)
            case "--version":
                StandardStream.output.write(ProjectVersion.line)
                return
            case "--brief": examiner.isBrief = true
            case "--json":
                examiner.printsJSON = true
                examiner.isBrief = true
            case "--thorough": examiner.isThorough = true
            case "--cost": examiner.printsCost = true
            case "--stage", "--runs", "--seed", "--patience": examiner.numbers[option] = Int(reader.number(UInt32.self))
            default: quit("unknown option \(option); see --help")
            }
        }
        examiner.directory = reader.arguments.last ?? examiner.directory
        ThisProcess.exit(examiner.examine() ? 0 : 1)
    }

    /// Returns whether all runs have passed.
    private func examine() -> Bool {
        let stages = Stage.allCases.filter { $0.rawValue == numbers["--stage"] ?? $0.rawValue }
        if stages.isEmpty || numbers["--seed"] != nil && stages.count > 1 { Self.quit("give a --stage from 1 to 9") }
        let runs = numbers["--runs"] ?? (isThorough ? 3000 : 200)
        let depth = isThorough ? 5 : 3
        let processes = StudentProcesses(
            script: joinPath(directory, "run-raft"), timeoutSeconds: numbers["--patience"]!)
        defer { processes.stopAll() }
        if printsCost { return printCost(Exam(.replication, of: processes.program, depth: 0)) }
        for stage in stages {
            let exam = Exam(stage, of: processes.program, depth: depth)
            let title = "stage \(stage.rawValue), \(stage)"
            for seed in numbers["--seed"].map({ $0..<($0 + 1) }) ?? 0..<(exam.firstRandomSeed + runs) {
                let run = exam.run(seed: UInt64(seed))
                if let violation = run.violation {
                    let headline = "\(title): FAILED with seed \(seed): \(violation.rule)"
                    report(
                        isBrief ? "\(headline)\n\(violation.explanation)" : headline,
                        fields: ["seed": "\(seed)", "rule": violation.rule])
                    if !isBrief { explain(run, of: exam, stage) }
                    return false
                }
                if numbers["--seed"] != nil, !isBrief { draw(exam.traced(run), stage, title: title) }
            }
            report(
                "\(title): passed "
                    + (numbers["--seed"].map { "seed \($0)" }
                        ?? "its goal, \(exam.scriptedRunCount) stories, all orderings of \(depth) steps, and \(runs) runs")
            )
        }
        return true
    }

    private func printCost(_ exam: Exam) -> Bool {
        guard let (puts, messages, bytes) = exam.measureWriteCost() else {
            report("The program does not acknowledge puts yet.")
            return false
        }
        let tenths = messages * 10 / puts
        let messagesPerWrite = "\(tenths / 10).\(tenths % 10)"
        report(
            "per write: \(messagesPerWrite) messages, \(bytes / puts) bytes",
            fields: ["messages": messagesPerWrite, "bytes": "\(bytes / puts)"])
        return true
    }

    /// Prints a result. With `--json`, it's an object that holds both the text and `fields`, so that the grader doesn't
    /// have to parse the text.
    private func report(_ text: String, fields: KeyValuePairs<String, String> = [:]) {
        guard printsJSON else { return Self.printLine(text) }
        var json = JSONWriter()
        json.beginObject()
        json.key("text")
        json.string(text)
        for (name, value) in fields {
            json.key(text: name)
            json.string(value)
        }
        json.endObject()
        Self.printLine(json.buffer.view.lossyText)
    }

    private func explain(_ failed: StudentCluster, of exam: Exam, _ stage: Stage) {
        var run = failed
        if failed.violation?.isReproducible == true {
            let small = exam.traced(exam.shrunk(failed))
            if small.violation != nil { run = small }
            Self.printLine("Shrunk from \(failed.stepCount) steps to \(run.stepCount).")
        }
        guard let violation = run.violation, let last = run.transcript.last else { return }
        draw(run, stage, title: violation.rule)
        if violation.isReproducible, !violation.isLivenessFailure { Self.printLine("\nThe last input:\n\(last.text)") }
        Self.printLine("\n\(violation.rule): \(violation.explanation)")
        Self.printLine(
            "\nTo reproduce it: \(commandLine(["examiner", directory])) --stage \(stage.rawValue) --seed \(run.seed)"
                + (isThorough ? " --thorough" : ""))
    }

    /// Saves the run's transcript and diagrams in the last-run directory, and prints its timeline.
    private func draw(_ run: StudentCluster, _ stage: Stage, title: String) {
        let disk = FileSystem(syncs: false)
        let output = joinPath(directory, "last-run")
        func write(_ name: String, _ text: String) throws(DiskError) {
            let bytes = ByteSlice(utf8: text)
            try disk.replace(joinPath(output, name), with: bytes.view, permissions: .shared)
        }
        do throws(DiskError) {
            if try disk.status(of: output) != nil { try disk.removeTree(output) }
            try disk.createDirectories(output)
            try write("lines.txt", run.transcript.map { $0.text + "\n" }.joined())
            for (member, exchanges) in Dictionary(grouping: run.transcript, by: \.member) {
                try write("n\(member).input", exchanges.map { $0.input + "\n" }.joined())
            }
            guard let lines = run.trace?.lines() else { return Self.printLine("All inputs and answers are in \(output).") }
            try write("trace.ndjson", lines.view.lossyText)
            let visualizer = joinPath(parentPath(of: ThisProcess.executable), "visualizer")
            let source = ["--from", joinPath(output, "trace.ndjson"), "--title", title]

            // A cluster that's stuck repeats the same events for hundreds of lines, so print only the first ones.
            let window = ["--window", "0-\(50 + max(6 * run.stepCount, run.trace?.eventsBeforeProgressCheck ?? 0))"]
            Self.printLine("")
            for command in [
                ["timeline", "--details"]
                    + (run.violation?.isLivenessFailure == true ? window : run.transcript.count < 30 ? ["--all"] : []),
                ["election", "--details", "--format", "svg", "-o", joinPath(output, "election.svg")],
                ["replication", "--details", "--format", "svg", "-o", joinPath(output, "replication.svg")],
                ["replay", "-o", joinPath(output, "replay.html")],
            ] {
                _ = ChildProcess.wait(for: try ChildProcess.start([visualizer] + command + source, adding: [:]))
            }
            if let event = run.trace?.violationEventNumber {
                try open(joinPath(output, "replay.html"), at: event, on: disk)
            }
            Self.printLine(
                "\nIn \(output): election.svg, replication.svg, replay.html, and all inputs and answers in lines.txt")
        } catch { Self.printLine("The run cannot be drawn: \(error)") }
    }

    /// Makes the replay page open at `event`. The page reads its starting position from the URL fragment (URLState.js),
    /// so we append a script that sets a default fragment.
    private func open(_ replay: String, at event: Int, on disk: FileSystem) throws(DiskError) {
        var page = ByteBuffer()
        _ = try disk.open(replay, .reading).read(1 << 26, at: 0, into: &page)
        let script = "<script>if (!location.hash) history.replaceState(null, '', '#event=\(event)');</script>\n"
        let bytes = ByteSlice(utf8: page.view.lossyText + script)
        try disk.replace(replay, with: bytes.view, permissions: .shared)
    }

    static func printLine(_ text: String) { StandardStream.output.write(text + "\n") }

    static func quit(_ reason: String) -> Never {
        StandardStream.error.write("examiner: \(reason)\n")
        ThisProcess.exit(2)
    }
}

extension StudentCluster.Exchange {
    fileprivate var text: String {
        let printed = standardError.split(separator: "\n").map { "\n    # \($0)" }.joined()
        return "n\(member) < \(input)\(printed)" + (answer.isEmpty ? "" : "\nn\(member) > \(answer)")
    }
}

/// The processes of a student's program. Each is started when it gets its first input.
private final class StudentProcesses {
    private let script: String
    private let timeoutSeconds: Int
    private var running: [Int: PipedProcess] = [:]

    init(script: String, timeoutSeconds: Int) {
        self.script = script
        self.timeoutSeconds = timeoutSeconds
    }

    var program: StudentProgram { StudentProgram(ask: ask, stopAll: stopAll) }

    func stopAll() { running = [:] }

    private func ask(_ number: Int, _ line: String) throws(CourseViolation) -> (String, String) {
        // The script may have to compile the program first.
        let seconds = running[number] == nil ? timeoutSeconds + 120 : timeoutSeconds
        let process = running[number] ?? start()
        running[number] = process
        do { return (try process.ask(line, seconds: seconds), process.takeErrors()) } catch {
            running[number] = nil
            let errors = process.takeErrors()
            let notes = errors.isEmpty ? "" : "\nIts standard error:\n\(errors)"
            switch error {
            case .ended:
                throw CourseViolation(.programKeepsRunning, "the program exited instead of answering \(line)\(notes)")
            case .silent, .endlessLine:
                throw CourseViolation(
                    .everyInputIsAnswered,
                    "the program did not finish a line in answer to \(line)\nLook for an infinite loop. End each "
                        + "answer with a newline, and flush the output. In a debugger, use --patience.\(notes)")
            }
        }
    }

    private func start() -> PipedProcess {
        do { return try PipedProcess(script) } catch {
            Examiner.quit("\(error)\nThe directory needs an executable run-raft script. Start by copying a template.")
        }
    }
}
