// Prompt.swift: the loop that reads and runs commands until the user exits.
//
// In a terminal, the user edits each line with `LineEditor`. Otherwise we treat the input as a script, and echo each
// line before running it. A script continues after a failed command, but the playground then exits with code 1.
//
// In a terminal, Ctrl-C cancels the running command or discards the line being typed. It doesn't exit the playground,
// because that would take the members down with it.
//
// READ NEXT  StatusPanel.swift

import Commands
import Files
import Synchronization

struct Prompt {
    private static let label = "playground> "
    /// The width we assume if the terminal doesn't report one.
    private static let defaultColumns = 80
    private static let maxListedCompletions = 50
    private static let controlC: UInt8 = 0x03

    /// Whether a person is at the prompt, as opposed to a script.
    static let isTerminal = Keyboard.isTerminal && StandardStream.output.isTerminal

    private let session: Session
    private var editor = LineEditor()
    private var panel: StatusPanel?
    /// Script input that we've read but haven't run yet.
    private var script: [UInt8] = []
    private var hasFailed = false

    /// The output that redraws the line being typed. Empty while a command runs.
    private static let displayedInput = Mutex("")

    /// Prints a line without disturbing the user's typing, by erasing the input and redrawing it below. Safe to call
    /// from any thread.
    static func printAboveInput(_ line: String) {
        displayedInput.withLock { input in
            let erase = input.isEmpty ? "" : EscapeCodes.clearLine
            _ = StandardStream.output.write(erase + line + "\n" + input)
        }
    }

    init(_ session: Session) { self.session = session }

    /// Runs commands until `exit` or the end of the input. Returns false if a command in a script failed.
    mutating func run() -> Bool {
        if Self.isTerminal { panel = StatusPanel(of: session.cluster) }
        defer {
            session.stopWatches()
            panel?.close()
        }
        while let line = Self.isTerminal ? readTerminalLine() : readScriptLine() {
            let words = InputLine(line).words
            if words == ["exit"] || words == ["quit"] { break }
            do throws(PlaygroundError) { try session.run(line: line) } catch {
                session.printLine("Error: \(error)")
                hasFailed = true
            }
            panel?.show(session.load)

            // Carry on after Ctrl-C in a terminal. Other signals, and Ctrl-C during a script, end the loop.
            if Keyboard.isInterrupted {
                guard Self.isTerminal, Keyboard.isCommandInterrupted else { break }
                Keyboard.forgetInterrupt()

                // Pasted lines are a script too. Ctrl-C during their `sleep` shouldn't run the `kill` that follows it.
                editor.discardPendingInput()
            }
        }
        return Self.isTerminal || !hasFailed
    }

    /// Lets the user edit a line, and returns it when they press Enter. Returns nil if the prompt should exit.
    private mutating func readTerminalLine() -> String? {
        let output = StandardStream.output
        let grammar = session.grammar
        defer { Self.displayedInput.withLock { $0 = "" } }

        // In raw mode, the terminal passes on each keystroke immediately and leaves the echoing to us.
        return Keyboard.raw {
            // Start without reading, to show the prompt and let the editor process anything left over from a paste.
            var input: [UInt8] = []
            while true {
                let outcome = editor.handleInput(input) { grammar.completions(of: $0) }
                input = []
                let display = editor.display(after: Self.label, columns: output.columns ?? Self.defaultColumns)
                Self.displayedInput.withLock { $0 = display }
                output.write(display)

                switch outcome {
                case .editing:
                    guard let keystrokes = Self.readKeystrokes() else { return nil }
                    input = keystrokes
                case .choices(let words):
                    let list = words.prefix(Self.maxListedCompletions).joined(separator: "  ")
                    let ellipsis = words.count > Self.maxListedCompletions ? "  ..." : ""
                    output.write("\n\(list)\(ellipsis)\n")
                case .interrupted:
                    output.write("\n`exit` stops the cluster.\n")
                case .line(let line):
                    output.write("\(EscapeCodes.clearLine)\(Self.label)\(line)\n")
                    return line
                case .endOfInput:
                    output.write("\n")
                    return nil
                }
            }
        }
    }

    /// Blocks until the user types something. SIGINT counts as typing Ctrl-C. Returns nil on any other signal that we
    /// catch, or at the end of the input.
    private static func readKeystrokes() -> [UInt8]? {
        let keystrokes: [UInt8]
        switch Keyboard.read() {
        case .bytes(let bytes): keystrokes = bytes
        case .interrupted where Keyboard.isCommandInterrupted: keystrokes = [controlC]
        case .interrupted, .end: return nil
        }

        // Clear the signal, or it would cancel the next command.
        if Keyboard.isCommandInterrupted { Keyboard.forgetInterrupt() }
        return keystrokes
    }

    /// Echoes and returns the script's next line, even if it lacks a final newline. Returns nil at the end, or on a
    /// signal.
    private mutating func readScriptLine() -> String? {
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
