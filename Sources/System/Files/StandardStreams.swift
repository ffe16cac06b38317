// StandardStreams.swift: writing to standard output and standard error.
//
// The output may be a terminal, a file, or a pipe whose reader has ended. If the reader of a pipe has read enough, as
// in `| head`, writing more is not an error worth reporting, and `write` returns false instead of throwing.
//
// By default, writing to such a pipe ends the process with SIGPIPE. A program whose output may be piped calls
// `ignoreClosedPipes` first.
//
// READ NEXT  Keyboard.swift

package import Bytes
internal import CFiles
import SystemLibc

package enum StandardStream: Int32, Sendable {
    case output = 1
    case error = 2

    /// Writes all bytes. Returns false if this fails, for example because the reader of a pipe has ended or the disk is
    /// full.
    @discardableResult
    package func write(_ bytes: ByteView) -> Bool {
        var done = 0
        while done < bytes.count {
            let rest = bytes.dropFirst(done)
            // SAFETY: write reads `rest` only during the call.
            let count = unsafe rest.withUnsafeBytes { unsafe SystemLibc.write(rawValue, $0.baseAddress, $0.count) }
            if count > 0 {
                done += count
            } else if errno == EAGAIN {
                _ = waitUntilReady(rawValue, POLLOUT)
            } else if errno != EINTR {
                return false
            }
        }
        return true
    }

    @discardableResult
    package func write(_ text: String) -> Bool {
        let slice = ByteSlice(utf8: text)
        return write(slice.view)
    }

    /// Whether the stream goes to a file on disk. Writes to anything else can block until a reader takes the data.
    package var isRegularFile: Bool { refersToRegularFile(rawValue) }

    /// Whether the stream is connected to a terminal.
    package var isTerminal: Bool { isatty(rawValue) == 1 }

    /// Whether the stream is a terminal whose user wants colors. The environment variable `NO_COLOR` turns them off in
    /// all programs.
    package var wantsColor: Bool {
        isTerminal && !ThisProcess.environment.contains { $0.name == "NO_COLOR" && !$0.value.isEmpty }
    }

    /// The width of the terminal. Nil if the stream is not a terminal or the width is unknown.
    package var columns: Int? {
        let columns = files_terminal_columns(rawValue)
        return columns > 0 ? Int(columns) : nil
    }

    /// The height of the terminal in lines. Nil if the stream is not a terminal or the height is unknown.
    package var rows: Int? {
        let rows = files_terminal_rows(rawValue)
        return rows > 0 ? Int(rows) : nil
    }

    /// Makes writing to a closed pipe fail with an error instead of ending the process.
    package static func ignoreClosedPipes() {
        _ = signal(SIGPIPE, SIG_IGN)
    }
}

func refersToRegularFile(_ descriptor: Int32) -> Bool {
    var status = stat()
    // SAFETY: fstat fills the structure and keeps no pointer.
    return unsafe fstat(descriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
}

/// Waits until a standard stream can be read or written. Returns false if a signal arrived first.
///
/// Several programs can share a stream, such as a terminal. If one of them has made it non-blocking, `read` and `write`
/// fail with EAGAIN in all of them, although the stream works.
func waitUntilReady(_ stream: Int32, _ event: Int32) -> Bool {
    var request = pollfd(fd: stream, events: Int16(event), revents: 0)
    // SAFETY: poll uses the structure only until it returns.
    return unsafe poll(&request, 1, -1) >= 0
}
