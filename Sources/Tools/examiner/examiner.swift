// examiner.swift: tests a student's Raft implementation, stage by stage. START HERE.
//
// Students can write their Raft in any language, because the examiner runs it in child processes and talks to it one
// line at a time over standard input and output.
//
// The test scenarios and the rules they check are in the StudentRaft module, which does no I/O. This tool supplies the
// rest: it starts the student's processes (StudentProcesses.swift), reports the first rule that's broken, and runs the
// visualizer to draw the failing run (LastRunDirectory.swift).
//
// READ NEXT  StudentRaft.swift

import Bytes
import CommandTree
import Disk
import Files
import JSON
import ProjectVersion
import StudentRaft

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

    /// How much testing each stage gets.
    private struct Effort {
        let randomRuns: Int
        /// How many steps deep the exhaustive search goes.
        let searchDepth: Int

        static let normal = Effort(randomRuns: 200, searchDepth: 3)
        static let thorough = Effort(randomRuns: 3000, searchDepth: 5)
    }

    // The command-line options, as described in `help`. Nil means that the option wasn't given.
    var directory = "."
    var selectedStage: Int?
    var selectedSeed: Int?
    var requestedRuns: Int?
    var timeoutSeconds = 5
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
            case "--stage": examiner.selectedStage = Int(reader.number(UInt32.self))
            case "--runs": examiner.requestedRuns = Int(reader.number(UInt32.self))
            case "--seed": examiner.selectedSeed = Int(reader.number(UInt32.self))
            case "--patience": examiner.timeoutSeconds = Int(reader.number(UInt32.self))
            default: quit("unknown option \(option); see --help")
            }
        }
        examiner.directory = reader.arguments.last ?? examiner.directory
        ThisProcess.exit(examiner.examine() ? 0 : 1)
    }

    /// Tests the selected stages in order, stopping at the first failure. Returns whether they all passed.
    private func examine() -> Bool {
        let stages = Stage.allCases.filter { selectedStage == nil || $0.rawValue == selectedStage }
        let hasSeedWithoutStage = selectedSeed != nil && selectedStage == nil
        if stages.isEmpty || hasSeedWithoutStage { Self.quit("give a --stage from 1 to 9") }

        let processes = StudentProcesses(script: joinPath(directory, "run-raft"), timeoutSeconds: timeoutSeconds)
        defer { processes.stopAll() }
        if printsCost { return printCost(Exam(.replication, of: processes.program, depth: 0)) }
        for stage in stages {
            guard examine(stage, of: processes.program) else { return false }
        }
        return true
    }

    /// Runs one stage's tests and prints the result. Returns whether they all passed.
    private func examine(_ stage: Stage, of program: StudentProgram) -> Bool {
        let effort: Effort = isThorough ? .thorough : .normal
        let randomRuns = requestedRuns ?? effort.randomRuns
        let exam = Exam(stage, of: program, depth: effort.searchDepth)
        let title = "stage \(stage.rawValue), \(stage)"
        var seeds = 0..<(exam.firstRandomSeed + randomRuns)
        if let selectedSeed { seeds = selectedSeed..<(selectedSeed + 1) }

        for seed in seeds {
            let run = exam.run(seed: UInt64(seed))
            if let violation = run.violation {
                let headline = "\(title): FAILED with seed \(seed): \(violation.rule)"
                report(
                    isBrief ? "\(headline)\n\(violation.explanation)" : headline,
                    fields: ["seed": "\(seed)", "rule": violation.rule])
                if !isBrief { explain(run, of: exam, stage) }
                return false
            }
            if selectedSeed != nil, !isBrief { LastRunDirectory(in: directory).draw(exam.traced(run), title: title) }
        }

        if let selectedSeed {
            report("\(title): passed seed \(selectedSeed)")
        } else {
            report(
                "\(title): passed its goal, \(exam.scriptedRunCount) stories, all orderings of \(effort.searchDepth) "
                    + "steps, and \(randomRuns) runs")
        }
        return true
    }

    /// Prints the average traffic per write. Returns false if the program can't commit writes yet.
    private func printCost(_ exam: Exam) -> Bool {
        guard let cost = exam.measureWriteCost() else {
            report("The program does not acknowledge puts yet.")
            return false
        }

        let bytesPerWrite = cost.bytes / cost.puts
        let tenths = cost.messages * 10 / cost.puts
        let messagesPerWrite = "\(tenths / 10).\(tenths % 10)"
        report(
            "per write: \(messagesPerWrite) messages, \(bytesPerWrite) bytes",
            fields: ["messages": messagesPerWrite, "bytes": "\(bytesPerWrite)"])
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

    /// Shrinks and draws a failed run, then prints what went wrong and how to reproduce it.
    private func explain(_ failed: StudentCluster, of exam: Exam, _ stage: Stage) {
        var run = failed
        if failed.violation?.isReproducible == true {
            let shrunk = exam.traced(exam.shrunk(failed))
            if shrunk.violation != nil { run = shrunk }
            Self.printLine("Shrunk from \(failed.stepCount) steps to \(run.stepCount).")
        }

        guard let violation = run.violation, let lastExchange = run.transcript.last else { return }
        LastRunDirectory(in: directory).draw(run, title: violation.rule)
        if violation.isReproducible, !violation.isLivenessFailure {
            Self.printLine("\nThe last input:\n\(lastExchange.text)")
        }
        Self.printLine("\n\(violation.rule): \(violation.explanation)")
        Self.printLine(
            "\nTo reproduce it: \(commandLine(["examiner", directory])) --stage \(stage.rawValue) --seed \(run.seed)"
                + (isThorough ? " --thorough" : ""))
    }

    static func printLine(_ text: String) { StandardStream.output.write(text + "\n") }

    /// Exits with status 2, for a usage error or a program that can't be started.
    static func quit(_ reason: String) -> Never {
        StandardStream.error.write("examiner: \(reason)\n")
        ThisProcess.exit(2)
    }
}
