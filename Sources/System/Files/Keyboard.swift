// Keyboard.swift: reading what the user types, and noticing Ctrl-C.
//
// Normally, a terminal collects a line, lets the user correct it, and delivers it when Enter is pressed. A program that
// offers a history or completes words needs every key at once instead. It also has to show the typed text itself. This
// is the raw mode. It must be left before the program ends, otherwise the shell remains in it.
//
// CTRL-C ends a program. If it should end only a command, or if the program has to clean up first, it calls
// `catchInterrupts`. A signal then only interrupts `read`, and the program checks `isInterrupted`. If it does not react
// to a request to end (SIGTERM, SIGHUP) within a second, it is ended after all.
//
// READ NEXT  ThisProcess.swift

internal import CFiles
import Glibc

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
            let count = unsafe Glibc.read(STDIN_FILENO, &bytes, bytes.count)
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
        raw.c_lflag &= ~tcflag_t(ICANON | ECHO | ISIG | IEXTEN)
        raw.c_iflag &= ~tcflag_t(ICRNL | IXON)
        unsafe _ = tcsetattr(STDIN_FILENO, TCSADRAIN, &raw)
        defer { unsafe _ = tcsetattr(STDIN_FILENO, TCSADRAIN, &settings) }
        return body()
    }

    /// From now on, Ctrl-C does not end the process, and requests to end do so only after a second.
    package static func catchInterrupts() { files_catch_interrupts() }

    /// Whether one of these signals has arrived and was not forgotten.
    package static var isInterrupted: Bool { files_last_interrupt() != 0 }

    /// Whether the last signal was Ctrl-C, which ends only the current command.
    package static var isCommandInterrupted: Bool { files_last_interrupt() == SIGINT }

    /// Call this when the program has reacted to the signal.
    package static func forgetInterrupt() { files_forget_interrupt() }
}
