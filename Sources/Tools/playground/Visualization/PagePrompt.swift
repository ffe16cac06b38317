// PagePrompt.swift: runs the commands that the live page sends, and keeps their output.
//
// They go through the same `Session` methods as those typed in the terminal, except that the grammar only knows the
// commands in `CommandSyntax.allowedOnPage`.
//
// A write can hang for seconds, and that's exactly when you'd want to type `heal`. So commands run concurrently on a
// small thread pool: LivePage.swift queues a command, and a worker runs it and posts the result back.
//
// The workers never exit. A member that the prompt owns is set up to die with its parent, and on Linux that means the
// thread that started it.
//
// This is the last file of the module.

import Commands
import EtcdCaller
import EventLoop
import Files
import History
import Synchronization

/// One request from the page, and what it has printed so far.
struct PageCommand: Sendable {
    /// What the page is asking for. The raw value is the request's URL path.
    enum Kind: String {
        case command = "/command"
        /// A `draw` command that returns SVG instead of text.
        case diagram = "/diagram"
        /// The tab completions for a partial line.
        case completion = "/complete"
    }

    /// Identifies the HTTP request that's waiting for the result.
    let id: Int
    let kind: Kind
    let line: String
    /// The history behind the page's timeline, or nil if the page hasn't fetched one yet.
    let overview: CausalHistory?
    let prompt: PagePrompt
    var output: [String] = []
    var hasFailed = false

    /// Adds text to both this command's response and the shared transcript.
    mutating func printLine(_ text: String, isTable: Bool = false) {
        output.append(text)
        let style: PagePrompt.Style = isTable ? .table : .output
        prompt.print(text, as: hasFailed ? .error : style)
    }
}

/// The thread pool that runs the page's commands, and the transcript of their output.
final class PagePrompt: Sendable {
    /// How many commands can run at once.
    static let threadCount = 12
    private static let closeTimeout: Nanoseconds = .seconds(30)

    // The page fetches the whole transcript each time, so these limits trade scrollback for small responses.
    private static let maxRowBytes = 10_000
    private static let maxTranscriptRows = 200
    private static let maxTranscriptBytes = 50_000

    enum Style { case typed, output, table, error }

    struct TranscriptRow {
        let text: String
        let style: Style
    }

    private struct Job {
        let command: PageCommand
        /// Carries the finished command back to the web server's thread.
        let replies: Mailbox<PageCommand>
    }

    private struct PoolState {
        var isOpen = true
        var runningJobs = 0
    }

    /// The latest output. The server keeps it, so it survives a reload and is the same in every open tab.
    let transcript = Mutex<[TranscriptRow]>([])
    private let queue = Mutex<[Job]>([])
    private let jobAvailable = BinarySemaphore()
    private let state = Mutex(PoolState())
    private let cluster: LocalCluster
    private let ownsMembers: Bool
    private let background: Session.BackgroundTasks

    /// Starts the workers, which share the terminal session's cluster, watches and load generator.
    init(sharing terminal: Session) {
        cluster = terminal.cluster
        ownsMembers = terminal.ownsMembers
        background = terminal.background
        for _ in 0..<Self.threadCount {
            _ = WorkerThread(named: "page-prompt") { self.runWorker() }
        }
    }

    /// Queues a command. Once it has run, it's posted to `replies` with its output filled in.
    func submit(_ command: PageCommand, replyingTo replies: Mailbox<PageCommand>) {
        if command.kind != .completion { print("› " + command.line, as: .typed) }
        queue.withLock { $0.append(Job(command: command, replies: replies)) }
        jobAvailable.signal()
    }

    /// Appends text to the transcript, truncating it and dropping the oldest rows as needed to stay within the limits.
    func print(_ text: String, as style: Style = .output) {
        var shownText = String(decoding: text.utf8.prefix(Self.maxRowBytes), as: UTF8.self)
        if shownText != text { shownText += "\n... (cut short; use the terminal to see everything)" }

        transcript.withLock { rows in
            rows.append(TranscriptRow(text: shownText, style: style))
            var totalBytes = rows.reduce(0) { sum, row in sum + row.text.utf8.count }
            while rows.count > Self.maxTranscriptRows || totalBytes > Self.maxTranscriptBytes {
                let oldest = rows.removeFirst()
                totalBytes -= oldest.text.utf8.count
            }
        }
    }

    /// Waits for the running commands and drops all later ones, so that no member starts while the cluster shuts down.
    func close() {
        state.withLock { $0.isOpen = false }

        // Stopping the generator also ends any `load SECONDS` command that we'd otherwise have to wait for.
        let generator = background.load.withLock { $0.take() }
        _ = generator?.stop()
        _ = wait(upTo: Self.closeTimeout) { state.withLock { $0.runningJobs == 0 } }
    }

    private func runWorker() {
        while true {
            guard let job = queue.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) else {
                jobAvailable.wait()
                continue
            }
            // Two signals in a row may wake only one thread, so we pass the signal on.
            jobAvailable.signal()

            // Count the job before checking `isOpen`, or `close` could return just as we start running it.
            state.withLock { $0.runningJobs += 1 }
            if state.withLock({ $0.isOpen }) { job.replies.post(execute(job.command)) }
            state.withLock { $0.runningJobs -= 1 }
        }
    }

    /// Runs a command in a new session, and returns it with its output and any error filled in.
    private func execute(_ command: PageCommand) -> PageCommand {
        var command = command
        do throws(PlaygroundError) {
            let session = try Session(cluster, background)
            session.pageCommand = command
            session.isInteractive = true
            session.ownsMembers = ownsMembers
            defer {
                command.output += session.pageCommand?.output ?? []
                session.client.close()
            }
            if command.kind == .completion {
                command.output = session.grammar.completions(of: command.line)
            } else {
                try session.run(line: command.line)
            }
        } catch {
            command.hasFailed = true
            command.printLine("Error: \(error)")
        }
        return command
    }
}
