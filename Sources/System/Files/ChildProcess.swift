// ChildProcess.swift: starting, finding and stopping other processes.
//
// A tool that starts servers for an experiment mustn't leave them running, even if it's killed and can't clean up. With
// `endsWithCaller`, the kernel kills a child when the thread that started it exits.
//
// The kernel reuses process IDs, so a stored ID may refer to an unrelated process later. We find processes by their
// command lines instead, which also works for those started in another terminal.
//
// READ NEXT  SystemClock.swift

internal import Bytes
internal import CFiles
package import Disk
import Glibc

package enum ChildProcess {
    package enum Signal: Sendable {
        /// Asks the process to shut down (SIGTERM).
        case terminate
        /// Kills the process immediately, like a crash (SIGKILL).
        case kill
    }

    /// Starts a program, whose path is the first argument. Its output is appended to the file `log`. With
    /// `endsWithCaller`, it is killed when the calling thread ends. Returns its process ID.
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

        // Restore the default for SIGPIPE. We may be ignoring it, but programs expect a closed pipe to kill them.
        var attributes = posix_spawnattr_t()
        var signals = sigset_t()
        var id = pid_t()
        // SAFETY: these calls use the local structures only until they return.
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe _ = posix_spawnattr_destroy(&attributes) }
        unsafe sigemptyset(&signals)
        unsafe sigaddset(&signals, SIGPIPE)
        unsafe posix_spawnattr_setsigdefault(&attributes, &signals)
        unsafe posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGDEF))

        var actions = unsafe posix_spawn_file_actions_t()
        // SAFETY: the structure is local, and the path is copied.
        unsafe posix_spawn_file_actions_init(&actions)
        defer { unsafe _ = posix_spawn_file_actions_destroy(&actions) }
        unsafe posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)

        // The other `start` lets the system discard exit codes, but the caller will wait for this one.
        signal(SIGCHLD, SIG_DFL)
        let errorNumber = unsafe posix_spawnp(&id, arguments[0], &actions, &attributes, cArguments, environment)
        guard errorNumber == 0 else { throw DiskError(.open, arguments[0], errno: errorNumber) }
        return id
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
        let processes = ((try? FileSystem().list("/proc")) ?? []).compactMap { Int32($0) }
        return processes.first { commandLine(of: $0)?.contains(pattern) == true }
    }

    /// A process's arguments, each followed by a zero byte. Nil if it has exited or is a kernel thread.
    private static func commandLine(of process: Int32) -> String? {
        guard let file = try? FileSystem().open("/proc/\(process)/cmdline", .reading) else { return nil }
        // The command line is also briefly empty during `exec`. We can tell because the process has an executable, and
        // in that case we retry every millisecond for about five seconds.
        let maxAttempts = 5000
        for _ in 0..<maxAttempts {
            var line = ByteBuffer()
            guard (try? file.read(64 * 1024, at: 0, into: &line)) != nil else { return nil }
            if line.count > 0 { return line.view.lossyText }
            // SAFETY: the path is passed as a C string that is valid until the call returns.
            guard unsafe access("/proc/\(process)/exe", F_OK) == 0 else { return nil }
            usleep(1000)
        }
        return nil
    }

    /// Whether a process has fully exited and released its files and ports. `find` can't tell: the command line
    /// disappears with the main thread, but the files stay open until the last thread exits.
    package static func hasEnded(_ process: Int32) -> Bool {
        let disk = FileSystem()
        guard let threads = try? disk.list("/proc/\(process)/task"),
            let file = try? disk.open("/proc/\(process)/status", .reading)
        else { return true }
        var status = ByteBuffer()
        guard (try? file.read(4096, at: 0, into: &status)) != nil else { return true }
        // The first thread remains as a zombie until the parent has received the exit code.
        return threads.count <= 1 && status.view.lossyText.contains("State:\tZ")
    }

    package static func send(_ signal: Signal, to process: Int32) {
        _ = Glibc.kill(process, signal == .kill ? SIGKILL : SIGTERM)
    }
}
