// ProgressMeter.swift: tells the user what's taking so long, once a command has run for a second.
//
// A step such as checking a large file can block for a while, so a separate thread does the printing, at most once a
// second. On a terminal, it keeps rewriting one line.
//
// READ NEXT  OutputWriting.swift

import Files
import Synchronization

final class ProgressMeter: Sendable {
    private struct State {
        var step = ""
        var fraction: Double?
        var lastLine: String?
        var isFinished = false
    }

    private static let intervalNanoseconds: UInt64 = 1_000_000_000
    private static let clearLine = "\r\u{1B}[K"

    private let state = Mutex(State())

    init() {
        // If there's no thread to be had, we can do without.
        _ = WorkerThread.detach(named: "progress") { [self] in
            // Nothing signals this semaphore, so waiting for it just sleeps.
            let sleep = BinarySemaphore()
            repeat { _ = sleep.wait(upTo: Self.intervalNanoseconds) } while printUnlessFinished()
        }
    }

    func update(step: String, fraction: Double?) {
        state.withLock { state in
            state.step = step
            state.fraction = fraction
        }
    }

    /// Stops printing, and clears the terminal's line.
    func finish() {
        state.withLock { state in
            state.isFinished = true
            if state.lastLine != nil, StandardStream.error.isTerminal { StandardStream.error.write(Self.clearLine) }
        }
    }

    private func printUnlessFinished() -> Bool {
        state.withLock { state in
            if state.isFinished { return false }
            let percentage = state.fraction.map { ": \(Int(max(0, min(1, $0)) * 100))%" } ?? "..."
            let line = "visualizer: \(state.step)\(percentage)"
            if line == state.lastLine { return true }
            StandardStream.error.write(StandardStream.error.isTerminal ? Self.clearLine + line : line + "\n")
            state.lastLine = line
            return true
        }
    }
}
