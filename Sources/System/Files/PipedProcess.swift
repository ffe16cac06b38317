// PipedProcess.swift: talks to a child process that responds to each line of input with a line of output.
//
// We can't trust the child to behave. It may exit, hang, stop reading or print forever, so we poll its stdin, stdout
// and stderr together, with a deadline, and limit how much output we buffer. It may also start processes of its own. A
// supervisor process (keeper.c) kills them when this object is released or we exit. On macOS, a daemon can escape it.
//
// READ NEXT  SystemClock.swift

import Bytes
internal import CFiles
package import Disk
import SystemLibc

/// A running child process and the pipes to it.
package final class PipedProcess {
    package enum Failure: Error {
        /// The child closed its stdout, usually by exiting.
        case ended
        /// The child didn't complete a line before the timeout.
        case timedOut
        /// The child printed `maxLineBytes` without a newline.
        case lineTooLong
    }

    /// Indexes into `pipes`.
    private enum Pipe {
        static let input = 0
        static let output = 1
        static let error = 2
        /// Carries no data. Closing it tells the supervisor to kill the child.
        static let lifeline = 3
    }

    private static let maxLineBytes = 1 << 20
    private static let maxErrorBytes = 8192
    /// How often we check the deadline while the child is quiet.
    private static let pollMilliseconds: Int32 = 200

    private let supervisor: pid_t
    /// Our ends of the pipes, all non-blocking.
    private var pipes: [pollfd] = []
    /// What we've read from stdout but not returned yet.
    private var output: [UInt8] = []
    /// The most recent bytes from stderr.
    private var errors: [UInt8] = []
    private var readBuffer = [UInt8](repeating: 0, count: 16384)

    /// Starts the program at this path. The caller must ignore SIGPIPE.
    package init(_ path: String) throws(DiskError) {
        // Create the four pipes. The child gets its own copies of its ends, so we close ours on the way out.
        var childEnds: [Int32] = []
        defer { for end in childEnds { close(end) } }
        for index in Pipe.input...Pipe.lifeline {
            var ends: [Int32] = [0, 0]
            // SAFETY: the call writes two descriptors: the read end, then the write end.
            _ = try retrying(.open, path) { unsafe files_open_pipe(&ends) }

            let childReads = index == Pipe.input || index == Pipe.lifeline
            let parentEnd = childReads ? ends[1] : ends[0]
            _ = fcntl(parentEnd, F_SETFL, O_NONBLOCK)
            pipes.append(pollfd(fd: parentEnd, events: Int16(POLLIN), revents: 0))
            childEnds.append(childReads ? ends[0] : ends[1])
        }
        // SAFETY: the call reads three descriptors and the path, and keeps no pointer.
        supervisor = try retrying(.open, path) {
            unsafe files_start_kept_program(path, childEnds, childEnds[Pipe.lifeline])
        }
    }

    deinit {
        // Closing the lifeline makes the supervisor kill the child and exit.
        for pipe in pipes { close(pipe.fd) }
        _ = ChildProcess.wait(for: supervisor)
    }

    /// Writes a line, and waits up to `seconds` for the next line of output. Neither includes its newline.
    package func ask(_ line: String, seconds: Int) throws(Failure) -> String {
        let newline = UInt8(ascii: "\n")
        var unsent = ArraySlice(Array(line.utf8) + [newline])
        let deadline = SystemClock.monotonicNanoseconds + UInt64(seconds) * 1_000_000_000
        while true {
            // Send as much as the pipe accepts. If the write fails, we'll try again on the next iteration.
            if !unsent.isEmpty {
                // SAFETY: write uses the bytes only until it returns.
                let written = unsafe unsent.withUnsafeBytes {
                    unsafe write(pipes[Pipe.input].fd, $0.baseAddress, $0.count)
                }
                unsent.removeFirst(max(0, written))
            }

            if let end = output.firstIndex(of: newline) {
                defer { output.removeSubrange(...end) }
                return String(decoding: output[..<end], as: UTF8.self)
            }
            guard output.count < Self.maxLineBytes else { throw .lineTooLong }
            guard SystemClock.monotonicNanoseconds < deadline else { throw .timedOut }
            try pollPipes(wantsToWrite: !unsent.isEmpty)
        }
    }

    /// Waits briefly for a standard stream to become ready, and buffers anything the child has printed.
    private func pollPipes(wantsToWrite: Bool) throws(Failure) {
        pipes[Pipe.input].events = wantsToWrite ? Int16(POLLOUT) : 0
        let standardStreamCount: nfds_t = 3
        // SAFETY: poll uses the array only until it returns.
        guard unsafe poll(&pipes, standardStreamCount, Self.pollMilliseconds) > 0 else { return }

        if pipes[Pipe.error].revents != 0, let bytes = readAvailable(from: Pipe.error) {
            errors = (errors + bytes).suffix(Self.maxErrorBytes)
        }
        if pipes[Pipe.output].revents != 0 {
            guard let bytes = readAvailable(from: Pipe.output) else { throw .ended }
            output += bytes
        }
    }

    /// Returns the last 8 KiB that the child has written to stderr since the previous call.
    package func takeErrors() -> String {
        defer { errors = [] }
        return String(decoding: errors, as: UTF8.self)
    }

    /// Reads from a pipe without blocking. Returns nil if the child has closed it.
    private func readAvailable(from index: Int) -> ArraySlice<UInt8>? {
        let size = readBuffer.count
        // SAFETY: read writes at most as many bytes as the array has.
        let count = unsafe read(pipes[index].fd, &readBuffer, size)
        return count == 0 ? nil : readBuffer[..<max(0, count)]
    }
}
