// PipedProcess.swift: a program that answers each line of its input with a line of output.
//
// The program is not trusted to behave. It may end, hang, stop reading or print without end, so all three pipes are
// served by one `poll` with a deadline, and what is kept of its output is limited. It may also start other
// processes, and a keeper ends them all when this object or this process ends (keeper.c).
//
// READ NEXT  SystemClock.swift

import Bytes
internal import CFiles
package import Disk
import Glibc

package final class PipedProcess {
    package enum Failure: Error { case ended, silent, endlessLine }

    private let keeper: pid_t
    /// Our ends of its standard input, output and error, and of the keeper's lifeline.
    private var pipes: [pollfd] = []
    private var (output, errors): ([UInt8], [UInt8]) = ([], [])
    private var buffer = [UInt8](repeating: 0, count: 16384)

    /// Starts the program at this path. The caller must ignore SIGPIPE.
    package init(_ path: String) throws(DiskError) {
        var theirs: [Int32] = []
        defer { for end in theirs { close(end) } }
        for stream: Int32 in 0...3 {
            var ends: [Int32] = [0, 0]
            // SAFETY: pipe writes two numbers.
            _ = try retrying(.open, path) { unsafe pipe(&ends) }
            if stream == 0 || stream == 3 { ends.reverse() }
            for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
            _ = fcntl(ends[0], F_SETFL, O_NONBLOCK)
            pipes.append(pollfd(fd: ends[0], events: Int16(POLLIN), revents: 0))
            theirs.append(ends[1])
        }
        // SAFETY: the call reads three numbers and the path, and keeps no pointer.
        keeper = try retrying(.open, path) { unsafe files_start_kept_program(path, theirs, theirs[3]) }
    }

    deinit {
        for pipe in pipes { close(pipe.fd) }
        _ = ChildProcess.wait(for: keeper)
    }

    /// Writes a line, and returns the next line of the output. Neither includes its newline.
    package func ask(_ line: String, seconds: Int) throws(Failure) -> String {
        var unsent = (Array(line.utf8) + [10])[...]
        let deadline = SystemClock.monotonicNanoseconds + UInt64(seconds) * 1_000_000_000
        while true {
            if !unsent.isEmpty {
                // SAFETY: write and poll use their arrays only until they return.
                unsent.removeFirst(
                    max(0, unsafe unsent.withUnsafeBytes { unsafe write(pipes[0].fd, $0.baseAddress, $0.count) }))
            }
            if let end = output.firstIndex(of: 10) {
                defer { output.removeSubrange(...end) }
                return String(decoding: output[..<end], as: UTF8.self)
            }
            guard output.count < 1 << 20 else { throw .endlessLine }
            guard SystemClock.monotonicNanoseconds < deadline else { throw .silent }
            pipes[0].events = unsent.isEmpty ? 0 : Int16(POLLOUT)
            guard unsafe poll(&pipes, 3, 200) > 0 else { continue }
            if pipes[2].revents != 0 { errors = (errors + (take(from: 2) ?? [])).suffix(8192) }
            if pipes[1].revents != 0 {
                guard let bytes = take(from: 1) else { throw .ended }
                output += bytes
            }
        }
    }

    /// Returns the last 8 KiB that the program has written to standard error since the last call.
    package func takeErrors() -> String {
        defer { errors = [] }
        return String(decoding: errors, as: UTF8.self)
    }

    /// Nil if the program has closed the pipe.
    private func take(from stream: Int) -> ArraySlice<UInt8>? {
        let size = buffer.count
        // SAFETY: read writes at most as many bytes as the array has.
        let count = unsafe read(pipes[stream].fd, &buffer, size)
        return count == 0 ? nil : buffer[..<max(0, count)]
    }
}
