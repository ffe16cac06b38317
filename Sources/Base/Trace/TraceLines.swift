// TraceLines.swift: reads a trace incrementally.
//
// A trace file can be larger than memory, and it grows while the member runs. The caller therefore passes the text in
// chunks of any size, from a file, a socket or a test, and receives the records that are complete:
//
//     feed("...{\"seq\":1}\n{\"se")   next() -> record 1    next() -> nil
//     feed("q\":2}\n")                next() -> record 2    next() -> nil
//
// After a crash, a file may end in the middle of a line. That is not an error; `unfinishedBytes` is the length of this
// incomplete line. For an invalid line, the reader throws an error with the line number. The caller may then continue
// with the next line.
//
// READ NEXT  Sinks.swift

package import Bytes
import JSON

/// An invalid line of a trace.
package struct TraceReadError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The number of the line, counted from 1.
    package let line: Int
    package let reason: TraceLineError

    package var description: String { "line \(line): \(reason)" }
}

/// Splits its input into lines and reads each as a record.
package struct TraceLines: ~Copyable {
    private var buffer = ByteBuffer()
    /// The number of bytes at the start of the buffer that contain no newline.
    private var scanned = 0
    package private(set) var lineCount = 0
    /// If more bytes than this arrive without a newline, `next` throws, so that corrupt input cannot fill the memory.
    private let lineLimitBytes: Int

    package init(lineLimitBytes: Int = 16 << 20) { self.lineLimitBytes = lineLimitBytes }

    package mutating func feed(_ chunk: ByteView) { buffer.append(chunk) }

    /// Finds events by name without parsing any JSON. For each complete line whose event starts with one of `patterns`,
    /// calls `onMatch` with the index of the first match. Each pattern is an `EventKind.pattern`, and may run on into
    /// the fields: `fault-injected","fault":"pause`.
    package static func scan(_ text: ByteView, for patterns: [ByteSlice], _ onMatch: (Int, ByteView) -> Void) {
        // Group the patterns by their first byte, so that each line is only compared with a few of them.
        var candidates = [[Int]](repeating: [], count: 256)
        for (index, pattern) in patterns.enumerated() { candidates[Int(pattern.view[0])].append(index) }

        let field: ByteView = #"event":""#
        var rest = text
        while let length = rest.firstIndex(of: UInt8(ascii: "\n")) {
            let line = rest.prefix(length)
            rest = rest.dropFirst(length + 1)
            guard let offset = line.find(field) else { continue }
            let event = line.dropFirst(offset + field.count)
            guard !event.isEmpty else { continue }

            // This is a loop rather than `first(where:)`, which is slow in the debug build (`partlyOptimized`).
            for match in candidates[Int(event[0])] where event.starts(with: patterns[match].view) {
                onMatch(match, line)
                break
            }
        }
    }

    /// The number of bytes after the last newline.
    package var unfinishedBytes: Int { buffer.count }

    /// Returns the next record, or nil if no complete line is left. Skips empty lines.
    package mutating func next() throws(TraceReadError) -> TraceRecord? {
        try nextLine { (line) throws(TraceLineError) in try TraceRecord(line: line) }
    }

    /// Returns the result of `read` for the next line, or nil if no complete line is left. Skips empty lines.
    package mutating func nextLine<Result>(
        _ read: (ByteView) throws(TraceLineError) -> Result
    ) throws(TraceReadError) -> Result? {
        while true {
            // Look for the next newline, resuming where the previous search stopped.
            let view = buffer.view
            let unscanned = view.dropFirst(scanned)
            scanned += unscanned.firstIndex(of: UInt8(ascii: "\n")) ?? unscanned.count
            guard scanned < view.count else {
                guard view.count <= lineLimitBytes else {
                    buffer.removeAll()
                    scanned = 0
                    lineCount += 1
                    throw TraceReadError(
                        line: lineCount, reason: .notJSON(JSONError("in a line that is too long", at: lineLimitBytes)))
                }
                return nil
            }
            lineCount += 1
            let length = scanned
            scanned = 0

            // Consume the line even if it's invalid, so the caller can continue with the next one.
            defer { buffer.consume(length + 1) }
            if length == 0 { continue }
            do {
                return try read(view.prefix(length))
            } catch {
                throw TraceReadError(line: lineCount, reason: error)
            }
        }
    }
}

extension EventKind {
    /// What to search a line for to find this kind. The closing quote keeps it from matching a longer name.
    package var pattern: String { "\(name)\"" }
}
