// Subprocess.swift: the one place where the Swift tests start other processes.
//
// Use `runCommand` to run a tool to completion, `ServerProcess` for an etcd server, and `Subprocess` for anything else
// that runs in the background. The standard streams go to temporary files, because a pipe that nobody is reading would
// fill up and block the child.

package import Foundation
internal import Testing

/// Runs a command and waits for it to exit. A nonzero status isn't an error unless you call `checked()` on the result.
package func runCommand(
    _ command: [String], input: Data = Data(), environment: [String: String] = [:], in directory: URL? = nil
) throws -> CommandResult {
    try Subprocess(command, input: input, environment: environment, in: directory).waitForExit()
}

package struct CommandResult {
    fileprivate let name: String
    /// The exit code, or the signal number if `bySignal` is true.
    package let status: Int32
    package let bySignal: Bool
    package let output: Data
    package let errors: String
    package var text: String { String(decoding: output, as: UTF8.self) }

    /// Throws an error that includes stderr if the command failed.
    @discardableResult
    package func checked() throws -> CommandResult {
        guard status == 0 else { throw SubprocessError(description: "`\(name)` failed (status \(status)): \(errors)") }
        return self
    }
}

private struct SubprocessError: Error, CustomStringConvertible { let description: String }

/// A child process. It's killed when the last reference goes away, so a failing test leaves nothing running.
package final class Subprocess {
    /// This only has to catch hangs, so it leaves plenty of room for a debug build on a busy machine.
    private static let timeout = Duration.seconds(120)

    private let process = Process()
    private let name: String
    private let streams: TemporaryDirectory

    /// Starts `command`, searching the PATH if necessary. `environment` is added to the test's own variables.
    package init(
        _ command: [String], input: Data = Data(), environment: [String: String] = [:], in directory: URL? = nil
    ) throws {
        name = String(command.joined(separator: " ").prefix(200))
        streams = try TemporaryDirectory()
        let files = try [("stdin", input), ("stdout", Data()), ("stderr", Data())].map { [streams] name, contents in
            try contents.write(to: streams.url.appending(path: name))
            return try FileHandle(forUpdating: streams.url.appending(path: name))
        }
        defer { for file in files { try? file.close() } }
        process.standardInput = files[0]
        process.standardOutput = files[1]
        process.standardError = files[2]

        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = command
        #if os(Linux)
            // A crashing test never reaches `deinit`, so also ask the kernel to kill the child when this thread exits.
            // That ties the child to the thread: don't keep one across an `await`.
            process.arguments = ["setpriv", "--pdeathsig", "KILL"] + command
        #endif
        process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        if let directory { process.currentDirectoryURL = directory }
        try process.run()
    }

    deinit { if isRunning { stop(SIGKILL) } }

    package var id: Int32 { process.processIdentifier }
    package var isRunning: Bool { process.isRunning }
    /// Everything the process has printed so far: stdout, then stderr.
    package var log: String { String(decoding: read("stdout") + read("stderr"), as: UTF8.self) }

    private func read(_ stream: String) -> Data { FileManager.default.contents(atPath: streams[stream]) ?? Data() }

    /// Polls until `condition` holds. If the process exits or we time out first, throws with the tail of its log.
    package func wait(for goal: String, every seconds: Double = 0.02, until condition: () throws -> Bool) throws {
        let deadline = ContinuousClock.now + Self.timeout
        while try !condition() {
            guard isRunning, .now < deadline else {
                let problem = isRunning ? "timed out" : "exited with status \(process.terminationStatus)"
                throw SubprocessError(description: "waiting for \(goal): `\(name)` \(problem)\n\(log.suffix(3000))")
            }
            Thread.sleep(forTimeInterval: seconds)
        }
    }

    /// Sends a signal and waits for the process to exit.
    @discardableResult
    package func stop(_ signal: Int32 = SIGTERM) -> CommandResult {
        if isRunning { kill(id, signal) }
        return waitForExit()
    }

    /// Waits for the process to exit on its own. If it hangs, kills it and fails the test.
    package func waitForExit() -> CommandResult {
        let deadline = ContinuousClock.now + Self.timeout
        while isRunning, .now < deadline { Thread.sleep(forTimeInterval: 0.001) }
        if isRunning {
            Issue.record("`\(name)` didn't exit within \(Self.timeout)\n\(log.suffix(3000))")
            kill(id, SIGKILL)
            process.waitUntilExit()
        }
        return CommandResult(
            name: name, status: process.terminationStatus, bySignal: process.terminationReason == .uncaughtSignal,
            output: read("stdout"), errors: String(decoding: read("stderr"), as: UTF8.self))
    }
}
