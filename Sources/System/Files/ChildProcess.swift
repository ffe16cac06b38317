// ChildProcess.swift: starting, finding and stopping other processes.
//
// A tool that starts servers for an experiment mustn't leave them running, even if it's killed and can't clean up. With
// `endsWithCaller`, a child is killed when its parent exits (process.c).
//
// The kernel reuses process IDs, so a stored ID may refer to an unrelated process later. We find processes by their
// command lines instead, which also works for those started in another terminal.
//
// READ NEXT  ProcessTable.swift

internal import CFiles
package import Disk
import SystemLibc

package enum ChildProcess {
    package enum Signal: Sendable {
        /// Asks the process to shut down (SIGTERM).
        case terminate
        /// Kills the process immediately, like a crash (SIGKILL).
        case kill
    }

    /// Starts a program, whose path is the first argument. Its output is appended to the file `log`. With
    /// `endsWithCaller`, it's killed when this process (on Linux, the calling thread) ends. Returns its process ID.
    @discardableResult
    package static func start(_ arguments: [String], log: String, endsWithCaller: Bool) throws(DiskError) -> Int32 {
        // SAFETY: the path is passed as a C string that is valid until the call returns.
        let output = try retrying(.open, log) { unsafe open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600) }
        defer { close(output) }
        // SAFETY: the copies of the arguments end with nil, and are freed only after the call, which keeps no pointer.
        var cArguments = unsafe arguments.map { unsafe strdup($0) } + [nil]
        defer { unsafe cArguments.forEach { unsafe free($0) } }
        return try retrying(.open, arguments[0]) { unsafe files_start_program(&cArguments, output, endsWithCaller) }
    }

    /// Starts a program from PATH with extra environment variables, and returns its process ID. It shares our stdout
    /// and stderr. Its stdin is empty, so it can't consume input meant for others, such as a script's `while read`
    /// loop.
    package static func start(_ arguments: [String], adding variables: [String: String]) throws(DiskError) -> Int32 {
        let inherited = ThisProcess.environment.filter { variables[$0.name] == nil }.map { "\($0.name)=\($0.value)" }
        let added = variables.map { "\($0.key)=\($0.value)" }
        // SAFETY: the copies end with nil, and are freed only after the call, which keeps no pointer.
        let environment = unsafe (inherited + added).map { unsafe strdup($0) } + [nil]
        let cArguments = unsafe arguments.map { unsafe strdup($0) } + [nil]
        defer { unsafe (cArguments + environment).forEach { unsafe free($0) } }
        return try retrying(.open, arguments[0]) { unsafe files_spawn_program(cArguments, environment) }
    }

    /// Waits for a child to exit and returns its exit code. If a signal killed it, returns 128 plus the signal number,
    /// as shells do.
    package static func wait(for process: Int32) -> Int32 {
        var status: Int32 = 0
        // SAFETY: waitpid writes only the status.
        while unsafe waitpid(process, &status, 0) < 0, errno == EINTR {}

        // Swift can't call the WTERMSIG and WEXITSTATUS macros, so extract the fields by hand.
        let signal = status & 0x7F
        let exitCode = (status >> 8) & 0xFF
        return signal == 0 ? exitCode : 128 + signal
    }

    /// Finds a process whose command line contains these consecutive arguments.
    package static func find(_ arguments: [String]) -> Int32? {
        let pattern = arguments.map { $0 + "\0" }.joined()
        return ProcessTable.processes.first { ProcessTable.commandLine(of: $0)?.contains(pattern) == true }
    }

    /// Whether a process has fully exited and released its files and ports. `find` can't tell: the command line
    /// disappears with the main thread, but the files stay open until the last thread exits.
    package static func hasEnded(_ process: Int32) -> Bool { ProcessTable.hasEnded(process) }

    package static func send(_ signal: Signal, to process: Int32) {
        _ = SystemLibc.kill(process, signal == .kill ? SIGKILL : SIGTERM)
    }
}
