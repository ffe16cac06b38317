// etcd.swift: the entry point of the `etcd` server binary. START HERE.
//
// This file parses the command line, starts a server and runs it until a signal tells the process to stop. The server
// itself is in Sources/Server/EtcdServer. The exit status tells a script or service manager why it stopped:
//
//     exit code 0     --version or --help, or the member was removed from its cluster
//               1     invalid configuration, a directory that can't be opened, or a disk failure
//               2     an unknown flag, a malformed value, or an unknown log level
//     signal    15    SIGTERM, once all data is on disk (a Unix shell reports 143). SIGINT is handled the same way
//
// After a graceful shutdown, the process kills itself with the signal it received. That doesn't work for PID 1, as in a
// container, so there it exits with code 0 instead.
//
// Two subcommands run a proxy instead of a member. `etcd gateway` simply forwards connections to a cluster's members
// (TCPProxy.swift). `etcd grpc-proxy` also understands the gRPC calls, so it can coalesce them (GRPCProxy.swift).
//
// READ NEXT  EtcdServer.swift

internal import Bytes
internal import EtcdServer
internal import EventLoop
internal import Files
internal import GRPCProxy
internal import ServerSettings
internal import TCPProxy
internal import V2Server

@main
struct Etcd {
    static func main() {
        ThisProcess.prepare()
        ThisProcess.ignoreUserSignals()
        let arguments = Array(ThisProcess.commandLine.dropFirst())
        if arguments.first == "gateway" { ThisProcess.exit(TCPProxyCommand.run(arguments)) }
        if arguments.first == "grpc-proxy" { ThisProcess.exit(ProxyCommand.run(arguments)) }

        var warnings: [String] = []
        let verdict = FlagParser.read(
            arguments: arguments, environment: ThisProcess.environment, warnings: &warnings)
        switch verdict {
        case .version:
            printOutput(ServerVersion.banner)
            if let warning = ServerVersion.buildWarning { printOutput("Note: \(warning)\n") }
        case .help: printOutput(Usage.short + Usage.flags)
        case .misused(let text):
            printError(text + "\n" + Usage.short)
            ThisProcess.exit(2)
        case .rejected(let error):
            exitWithInvalidSettings(error, warnings)
        case .start(let settings):
            guard let level = ServerLog.Level(flag: settings.logLevel) else {
                printError("unrecognized level: \"\(settings.logLevel)\"\n")
                ThisProcess.exit(2)
            }
            do throws(SettingsError) {
                let log = try ServerLog(level: level, settings)
                logCommandLine(log, warnings)
                serve(settings, log)
            } catch { exitWithInvalidSettings(error, warnings) }
        }
    }

    private static func exitWithInvalidSettings(_ error: SettingsError, _ warnings: [String]) -> Never {
        let log = ServerLog()
        logCommandLine(log, warnings)
        log.warn("failed to verify flags") { $0.error(error) }
        log.flush()
        ThisProcess.exit(1)
    }

    private static func logCommandLine(_ log: ServerLog, _ warnings: [String]) {
        log.info("Running: ") { $0.texts("args", ThisProcess.commandLine) }
        for warning in warnings { log.warn(warning) }
    }

    /// Starts the server and runs it until it shuts down, then terminates the process.
    private static func serve(_ settings: Settings, _ log: ServerLog) {
        if let warning = ServerVersion.buildWarning { log.warn(warning) }
        if settings.dataDirectory.isEmpty {
            log.warn("'data-dir' was empty; using default") { $0.text("data-dir", settings.directory) }
        }
        let server: EtcdServer
        do throws(StartupError) {
            server = try EtcdServer.start(settings, log: log, with: .withV2API)
        } catch {
            log.warn("failed to start etcd") { $0.error(error) }
            // etcd prints this message for every kind of error at startup, and scripts look for it.
            log.write(.fatal, "discovery failed") { $0.error(error) }
            log.flush()
            ThisProcess.exit(1)
        }

        // The kernel can't reclaim pages that are locked into RAM, so don't try to return them.
        let timer = settings.locksMemory ? nil : returnFreeMemory(on: server.loop)
        let signal = withExtendedLifetime(timer) { server.run() }
        ThisProcess.terminate(bySignal: signal.rawValue)
    }

    /// Starts a timer that returns free heap memory to the operating system. This is here rather than in the server
    /// because the heap belongs to the whole process.
    private static func returnFreeMemory(on loop: EventLoop) -> Timer {
        var isDiscarding = false
        let timer = Timer(on: loop) {
            guard !isDiscarding, let memory = FreeMemory.take() else { return }
            isDiscarding = true
            loop.offload {
                memory.discard()
            } then: {
                memory.release()
                isDiscarding = false
            }
        }
        let intervalNanoseconds: UInt64 = 250_000_000
        timer.start(after: intervalNanoseconds, repeating: intervalNanoseconds)
        return timer
    }

    private static func printOutput(_ text: String) {
        let bytes = ByteSlice(utf8: text)
        ThisProcess.writeOutput(bytes.view)
    }

    private static func printError(_ text: String) {
        let bytes = ByteSlice(utf8: text)
        ThisProcess.writeError(bytes.view)
    }
}
