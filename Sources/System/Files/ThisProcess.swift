// ThisProcess.swift: environment, signals and exit codes.
//
// When a process terminates, its parent (a shell or a supervisor) sees either an exit code or the signal that killed
// it. A server that receives SIGTERM cleans up first, then raises the signal again so the parent sees the real cause:
//
//     kill -TERM  -->  clean up  -->  signal(TERM, default)  -->  kill(self, TERM)         status 143
//
// This does not work for process 1, such as the first process of a container, because the kernel does not deliver
// signals without a handler to it. That process exits with code 0 instead.
//
// Each log line is written to standard error with a single call, so that lines from several threads do not mix.

package import Bytes
import CFiles
import SystemLibc

package enum ThisProcess {
    package static var id: Int32 { getpid() }

    /// The number of processors that are online.
    package static var processors: Int { max(1, sysconf(Int32(_SC_NPROCESSORS_ONLN))) }

    /// The path of the running program.
    package static var executable: String { ProcessTable.executable }

    /// The name of this machine.
    package static var hostName: String {
        let maxHostNameBytes = 256
        var name = [CChar](repeating: 0, count: maxHostNameBytes)
        // SAFETY: gethostname writes at most that many bytes and keeps no pointer.
        unsafe gethostname(&name, maxHostNameBytes)
        return String(decoding: name.prefix { $0 != 0 }.map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
    }

    /// The operating system and CPU architecture as Go names them, such as "linux/amd64".
    package static let platform = "\(operatingSystem)/\(architecture)"

    private static var operatingSystem: String {
        #if os(macOS)
            "darwin"
        #else
            "linux"
        #endif
    }

    private static var architecture: String {
        #if arch(arm64)
            "arm64"
        #else
            "amd64"
        #endif
    }

    /// The name of the program and its arguments, as text.
    ///
    /// Use this instead of Swift's `CommandLine`, which searches for the words next to the environment. It finds none
    /// if a preloaded library has moved the environment with `setenv`, and a server would start without its flags.
    package static var commandLine: [String] { rawArguments.map(\.lossyText) }

    /// The words after the name of the program, as bytes, because a key need not be valid UTF-8.
    package static var arguments: [ByteSlice] { Array(rawArguments.dropFirst()) }

    /// The whole command line, starting with the program's name.
    private static var rawArguments: [ByteSlice] {
        var arguments: [ByteSlice] = []
        // SAFETY: the list ends with nil, its strings end with a zero, and nothing modifies them.
        while let argument = unsafe files_command_line()[arguments.count] {
            let bytes = unsafe UnsafeBufferPointer(start: argument, count: strlen(argument)).map {
                UInt8(bitPattern: $0)
            }
            arguments.append(ByteSlice(bytes))
        }
        return arguments
    }

    /// All variables in the system's order. Entries without an equals sign are skipped.
    package static var environment: [(name: String, value: String)] {
        var variables: [(String, String)] = []
        // SAFETY: the list ends with nil, and nothing in this process modifies it.
        var position = unsafe environ
        while let entry = unsafe position.pointee {
            let text = unsafe String(cString: entry)
            if let equals = text.firstIndex(of: "=") {
                variables.append((String(text[..<equals]), String(text[text.index(after: equals)...])))
            }
            unsafe position += 1
        }
        return variables
    }

    /// Makes SIGUSR1 and SIGUSR2 do nothing instead of ending the process. logrotate's scripts often send SIGUSR1, with
    /// which other servers reopen their log files.
    package static func ignoreUserSignals() {
        for number in [SIGUSR1, SIGUSR2] { signal(number, SIG_IGN) }
    }

    /// Call this first in a program. A process inherits from its parent which signals are blocked and which files are
    /// open.
    ///
    /// Some parents block all signals, for example when they start programs from a thread pool. This unblocks them, or
    /// the process could not be asked to end.
    ///
    /// Other parents close the standard streams. This opens `/dev/null` for each missing stream, because the next files
    /// would otherwise get their numbers, and the log would be written to one of these files.
    ///
    /// This also makes sure that a crash ends the process without waiting for a key (crash.c), and lets the main
    /// thread's stack grow to `largeStackBytes`.
    package static func prepare() {
        files_skip_crash_prompt()
        raiseStackLimit()

        // `open` returns the lowest free descriptor, so this fills any gaps among the standard streams.
        var descriptor: Int32
        repeat {
            // SAFETY: the path is passed as a C string that is valid until the call returns.
            descriptor = unsafe open("/dev/null", O_RDWR)
        } while (STDIN_FILENO...STDERR_FILENO).contains(descriptor)
        if descriptor > STDERR_FILENO { close(descriptor) }

        // Unblock all signals.
        var emptySet = sigset_t()
        // SAFETY: both calls use only this local set and keep no pointer.
        unsafe sigemptyset(&emptySet)
        unsafe pthread_sigmask(SIG_SETMASK, &emptySet, nil)
    }

    /// The stack size for a thread that reads log entries. It's enough for a debug build to decode and apply the most
    /// deeply nested one (Protobuf/WireReader.swift). Only the pages that a thread touches use memory.
    package static let largeStackBytes = 64 << 20

    /// The main thread's stack grows on demand, up to a limit that's usually 8 MB. We can raise it to the hard limit.
    private static func raiseStackLimit() {
        var limit = rlimit()
        // SAFETY: both calls use the structure only until they return.
        guard unsafe getrlimit(stackResource, &limit) == 0, limit.rlim_cur < largeStackBytes else { return }
        limit.rlim_cur = min(rlim_t(largeStackBytes), limit.rlim_max)
        unsafe setrlimit(stackResource, &limit)
    }

    /// Keeps all memory of the process in RAM, including the parts of mapped files that were read once. Returns false
    /// if the system does not allow it.
    package static func lockMemory() -> Bool { files_lock_memory() == 0 }

    /// Raises the open file limit as far as the system allows, and returns it. The default is often 1024 on Linux, and
    /// 256 on macOS.
    package static func raiseFileLimit() -> Int {
        var limit = rlimit()
        // SAFETY: both calls use the structures only until they return.
        guard unsafe getrlimit(openFilesResource, &limit) == 0 else { return 1024 }
        var raised = limit
        raised.rlim_cur = files_highest_file_limit(limit.rlim_max)
        if unsafe setrlimit(openFilesResource, &raised) == 0 { limit = raised }
        return Int(clamping: limit.rlim_cur)
    }

    /// The resources that the process uses.
    package struct Usage: Sendable {
        package var processorSeconds = 0.0
        /// The memory in RAM.
        package var residentBytes = 0
        /// The address space, including files that are mapped but not read.
        package var virtualBytes = 0
        package var openFiles = 0
        package var fileLimit = 0
    }

    /// The current resource usage. Values that aren't available are 0.
    package static var usage: Usage {
        var usage = Usage()
        var time = timespec()
        var limit = rlimit()
        // SAFETY: both calls fill the structure and keep no pointer.
        if unsafe clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time) == 0 {
            usage.processorSeconds = Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
        }
        if unsafe getrlimit(openFilesResource, &limit) == 0 {
            usage.fileLimit = Int(clamping: limit.rlim_cur)
        }

        ProcessTable.readMemoryAndFiles(into: &usage)
        return usage
    }

    /// Sends a message to the Unix socket of another program, such as a supervisor. An `@` at the beginning of the path
    /// stands for a zero byte, as systemd writes it. Returns false if no program receives it.
    @discardableResult
    package static func send(_ message: ByteView, toSocket path: String) -> Bool {
        // SAFETY: the function reads both only during the call.
        unsafe message.withUnsafeBytes { unsafe files_send_datagram(path, $0.baseAddress, $0.count) } == 0
    }

    /// Tells systemd that this program is ready. systemd then starts the units that need this one. A unit with
    /// `Type=notify` that ends without this message has failed.
    package static func reportReady() {
        guard let socket = environment.first(where: { $0.name == "NOTIFY_SOCKET" })?.value else { return }
        let message = ByteSlice(utf8: "READY=1")
        send(message.view, toSocket: socket)
    }

    /// Exits immediately. Buffered output is not written. `exit` of the C library would first clean up OpenSSL, and
    /// crash if another thread is still using it.
    package static func exit(_ code: Int32) -> Never {
        SystemLibc._exit(code)
    }

    /// Ends the process with the signal that it has received. Call this after cleaning up.
    package static func terminate(bySignal number: Int32) -> Never {
        // Process 1 can't be killed by its own signal (see the file header).
        guard id != 1 else { exit(0) }
        signal(number, SIG_DFL)
        kill(id, number)
        // The signal may be blocked. Then exit with the code that a shell would show for it.
        exit(128 + number)
    }

    /// Writes to standard error. If writing fails, the rest is lost, because a full disk or a closed pipe must not stop
    /// the server.
    package static func writeError(_ text: ByteView) { StandardStream.error.write(text) }

    /// Writes to standard output. If writing fails, the rest is lost.
    package static func writeOutput(_ text: ByteView) { StandardStream.output.write(text) }
}
