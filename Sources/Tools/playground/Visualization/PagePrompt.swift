// PagePrompt.swift: runs the commands that the live page sends, and keeps their output.
//
// They go through the same `Session` methods as those typed in the terminal, except that the grammar only knows the commands in
// `CommandSyntax.allowedOnPage`.
//
// A write can wait for seconds, and that's exactly when a lecturer wants to type `heal`. So commands run side by side, on a small
// pool of threads. These threads last as long as the program, because Linux kills a member that belongs to the prompt as soon as
// the thread that started it exits.
//
// This is the last file of the module.

import EtcdCaller
import EventLoop
import Files
import Prompts
import Synchronization
import TraceModel

/// One request from the page, and what it has printed so far.
struct PageCommand: Sendable {
    /// A `diagram` is a `draw` command that returns SVG instead of text.
    enum Kind: String { case command = "/command", diagram = "/diagram", completion = "/complete" }

    let id: Int
    let kind: Kind
    let line: String
    /// The history behind the page's timeline.
    let outline: CausalHistory?
    let prompt: PagePrompt
    var output: [String] = []
    var hasFailed = false

    mutating func printLine(_ text: String, isTable: Bool = false) {
        output.append(text)
        let style: PagePrompt.Style = isTable ? .table : .output
        prompt.print(text, as: hasFailed ? .error : style)
    }
}

final class PagePrompt: Sendable {
    static let threadCount = 12

    enum Style { case typed, output, table, error }

    /// The latest output. The server keeps it, so it survives a reload and every open tab shows the same.
    let transcript = Mutex<[(text: String, style: Style)]>([])
    private let waiting = Mutex<[(command: PageCommand, replies: Mailbox<PageCommand>)]>([])
    private let alarm = BinarySemaphore()
    private let state = Mutex((isOpen: true, running: 0))
    private let background: Session.BackgroundTasks

    init(sharing terminal: Session) {
        background = terminal.background
        for _ in 0..<Self.threadCount {
            _ = WorkerThread(named: "page-prompt") { [cluster = terminal.cluster, owns = terminal.ownsMembers] in
                self.work(on: cluster, owns)
            }
        }
    }

    func submit(_ command: PageCommand, replyingTo replies: Mailbox<PageCommand>) {
        if command.kind != .completion { print("› " + command.line, as: .typed) }
        waiting.withLock { $0.append((command, replies)) }
        alarm.signal()
    }

    func print(_ text: String, as style: Style = .output) {
        let start = String(decoding: text.utf8.prefix(10_000), as: UTF8.self)
        transcript.withLock { rows in
            rows.append((start == text ? text : start + "\n... (cut short; use the terminal to see everything)", style))
            while rows.count > 200 || rows.reduce(0, { $0 + $1.text.utf8.count }) > 50_000 { rows.removeFirst() }
        }
    }

    /// Waits for the running commands and drops all later ones, so that no member starts while the cluster shuts down.
    func close() {
        state.withLock { $0.isOpen = false }
        _ = background.load.withLock { $0.take() }?.stop()
        _ = wait(upTo: 30_000_000_000) { state.withLock { $0.running == 0 } }
    }

    private func work(on cluster: LocalCluster, _ ownsMembers: Bool) {
        while true {
            guard let next = waiting.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) else {
                alarm.wait()
                continue
            }
            // Two signals in a row may wake only one thread, so we pass the signal on.
            alarm.signal()
            state.withLock { $0.running += 1 }
            if state.withLock({ $0.isOpen }) { next.replies.post(execute(next.command, on: cluster, ownsMembers)) }
            state.withLock { $0.running -= 1 }
        }
    }

    private func execute(_ command: PageCommand, on cluster: LocalCluster, _ ownsMembers: Bool) -> PageCommand {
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
