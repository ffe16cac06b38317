// StudentProcesses.swift: runs a student's Raft program in child processes.
//
// The examiner writes one line to a process's standard input and waits for one line on its standard output. Processes
// are reused from run to run, because starting one can take longer than a whole run. If a process exits or hangs, we
// report that as a violation, like any other bug in the student's program.

import Disk
import Files
import StudentRaft

/// The processes that run a student's program. Each is started when it gets its first input.
final class StudentProcesses {
    /// The extra time allowed for a process's first answer, since the script may have to compile the program.
    private static let startupSeconds = 120

    /// The path of the student's run-raft script.
    private let script: String
    /// How long to wait for each answer.
    private let timeoutSeconds: Int
    /// The running processes, by the number that the StudentRaft module uses for them.
    private var running: [Int: PipedProcess] = [:]

    init(script: String, timeoutSeconds: Int) {
        self.script = script
        self.timeoutSeconds = timeoutSeconds
    }

    var program: StudentProgram { StudentProgram(ask: ask, stopAll: stopAll) }

    /// Stops all processes by releasing them.
    func stopAll() { running = [:] }

    /// Sends a line to a process. Returns its answer, and what it wrote to standard error meanwhile.
    private func ask(_ number: Int, _ line: String) throws(CourseViolation) -> (String, String) {
        let seconds = running[number] == nil ? timeoutSeconds + Self.startupSeconds : timeoutSeconds
        let process = running[number] ?? start()
        running[number] = process

        do {
            let answer = try process.ask(line, seconds: seconds)
            return (answer, process.takeErrors())
        } catch {
            // The process is no longer usable. Show the student its standard error, which may hold a stack trace.
            running[number] = nil
            let errors = process.takeErrors()
            let details = errors.isEmpty ? "" : "\nIts standard error:\n\(errors)"
            switch error {
            case .ended:
                throw CourseViolation(.programKeepsRunning, "the program exited instead of answering \(line)\(details)")
            case .timedOut, .lineTooLong:
                throw CourseViolation(
                    .everyInputIsAnswered,
                    "the program did not finish a line in answer to \(line)\nLook for an infinite loop. End each "
                        + "answer with a newline, and flush the output. In a debugger, use --patience.\(details)")
            }
        }
    }

    private func start() -> PipedProcess {
        do { return try PipedProcess(script) } catch {
            Examiner.quit("\(error)\nThe directory needs an executable run-raft script. Start by copying a template.")
        }
    }
}
