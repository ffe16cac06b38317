// Keyboard.swift: reading what the user types, and noticing Ctrl-C.
//
// A terminal normally buffers a line and delivers it when the user presses Enter. To offer history or tab completion, a
// program switches to raw mode, where it gets each key immediately and echoes the text itself. It has to switch back
// before exiting, or the shell is left in raw mode.
//
// Ctrl-C normally kills a program. To cancel just the current command, or to clean up first, call `catchInterrupts`. A
// signal then only interrupts `read` and sets `isInterrupted`. SIGTERM and SIGHUP still kill the process if it doesn't
// react within a second.
//
// READ NEXT  ThisProcess.swift

internal import CFiles
import SystemLibc

package enum Keyboard {
    package enum Input: Equatable, Sendable {
        case bytes([UInt8])
        /// A signal arrived first.
        case interrupted
        /// The input has ended.
        case end
    }

    /// Whether standard input is a terminal.
    package static var isTerminal: Bool { isatty(STDIN_FILENO) == 1 }

    /// Waits for input. In raw mode, this is usually one key; function keys consist of several bytes. Input after
    /// `limit` bytes remains for the next call.
    package static func read(upTo limit: Int = 4096) -> Input {
        var bytes = [UInt8](repeating: 0, count: limit)
        while true {
            // SAFETY: read writes at most `count` bytes into the array and keeps no pointer.
            let count = unsafe SystemLibc.read(STDIN_FILENO, &bytes, bytes.count)
            if count > 0 { return .bytes(Array(bytes.prefix(count))) }
            if count < 0, errno == EAGAIN, waitUntilReady(STDIN_FILENO, POLLIN) { continue }
            return count < 0 && errno == EINTR ? .interrupted : .end
        }
    }

    /// Runs `body` in raw mode.
    package static func raw<Result>(_ body: () -> Result) -> Result {
        var settings = termios()
        // SAFETY: these calls use the structures only until they return.
        guard unsafe tcgetattr(STDIN_FILENO, &settings) == 0 else { return body() }
        var raw = settings
        // Turn off line buffering, echo, special control keys, newline translation and Ctrl-S/Ctrl-Q flow control.
        raw.c_lflag &= ~tcflag_t(ICANON | ECHO | ISIG | IEXTEN)
        raw.c_iflag &= ~tcflag_t(ICRNL | IXON)
        unsafe _ = tcsetattr(STDIN_FILENO, TCSADRAIN, &raw)
        defer { unsafe _ = tcsetattr(STDIN_FILENO, TCSADRAIN, &settings) }
        return body()
    }

    /// Stops Ctrl-C from killing the process, and gives it a second to react to SIGTERM and SIGHUP.
    package static func catchInterrupts() { files_catch_interrupts() }

    /// Whether one of these signals has arrived since the last `forgetInterrupt`.
    package static var isInterrupted: Bool { files_last_interrupt() != 0 }

    /// Whether the last signal was Ctrl-C, which ends only the current command.
    package static var isCommandInterrupted: Bool { files_last_interrupt() == SIGINT }

    /// Call this when the program has reacted to the signal.
    package static func forgetInterrupt() { files_forget_interrupt() }
}
