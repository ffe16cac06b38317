// Prompt.swift: reads commands and runs them, until the user leaves.
//
// On a terminal, the user edits a line with LineEditor. Otherwise, the input is a script: each of its lines is printed
// and then executed. The exit code is 1 if a command of a script has failed.
//
// Ctrl-C ends the command that is running, and at the prompt it discards the line. It never ends the program, because
// the members would end with it.
//
// READ NEXT  StatusPanel.swift

import Files
import Prompts
import Synchronization

struct Prompt {
    private let session: Session
    private let isTerminal = Keyboard.isTerminal && StandardStream.output.isTerminal
    private var editor = LineEditor()
    private var panel: StatusPanel?
    /// The part of a script that was read but not executed yet.
    private var script: [UInt8] = []
    private var hasFailed = false

    /// What the terminal shows of the line that is being typed. Empty while a command runs.
    private static let typed = Mutex("")

    /// Prints a line from another thread, above the one that is being typed.
    static func printAboveInput(_ line: String) {
        typed.withLock { _ = StandardStream.output.write(($0.isEmpty ? "" : "\r\u{1B}[K") + line + "\n" + $0) }
    }

    init(_ session: Session) { self.session = session }

    /// Returns false if a command of a script has failed.
    mutating func run() -> Bool {
        if isTerminal { panel = StatusPanel(of: session.cluster) }
        defer {
            session.stopWatches()
            panel?.close()
        }
        while let line = isTerminal ? readLine() : readScript() {
            let words = InputLine(line).words
            if words == ["exit"] || words == ["quit"] { break }
            do throws(PlaygroundError) { try session.run(line: line) } catch {
                session.printLine("Error: \(error)")
                hasFailed = true
            }
            panel?.show(session.load)
            if Keyboard.isInterrupted {
                guard isTerminal, Keyboard.isCommandInterrupted else { break }
                Keyboard.forgetInterrupt()
            }
        }
        return isTerminal || !hasFailed
    }

    /// Nil if the user has left.
    private mutating func readLine() -> String? {
        let output = StandardStream.output
        let prompt = "playground> "
        let grammar = session.grammar
        var editor = editor
        defer {
            self.editor = editor
            Self.typed.withLock { $0 = "" }
        }
        return Keyboard.raw {
            var bytes: [UInt8] = []
            while true {
                let outcome = editor.handleInput(bytes) { grammar.completions(of: $0) }
                let display = editor.display(after: prompt, columns: output.columns ?? 80)
                Self.typed.withLock { $0 = display }
                output.write(display)
                switch outcome {
                case .editing: break
                case .choices(let words):
                    output.write("\n\(words.prefix(50).joined(separator: "  "))\(words.count > 50 ? "  ..." : "")\n")
                case .interrupted: output.write("\n`exit` stops the cluster.\n")
                case .line(let line):
                    output.write("\r\u{1B}[K\(prompt)\(line)\n")
                    return line
                case .end:
                    output.write("\n")
                    return nil
                }
                bytes = []
                if outcome != .editing { continue }
                switch Keyboard.read() {
                case .bytes(let typed): bytes = typed
                case .interrupted where Keyboard.isCommandInterrupted: bytes = [3]  // as if Ctrl-C was typed
                case .interrupted, .end: return nil
                }
                // A command that begins now was not interrupted.
                if Keyboard.isCommandInterrupted { Keyboard.forgetInterrupt() }
            }
        }
    }

    /// Nil at the end of the script.
    private mutating func readScript() -> String? {
        while true {
            if let end = script.firstIndex(of: UInt8(ascii: "\n")) {
                let line = String(decoding: script[..<end], as: UTF8.self)
                script.removeSubrange(...end)
                if !line.isEmpty { session.printLine("> \(line)") }
                return line
            }
            switch Keyboard.read() {
            case .bytes(let more): script += more
            case .end where !script.isEmpty: script.append(UInt8(ascii: "\n"))
            case .end, .interrupted: return nil
            }
        }
    }
}
