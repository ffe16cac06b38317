// LogLineReader.swift: splits a log file into lines, undoing the framing that log collectors add.
//
// Kubernetes container runtimes break a long line into fragments. They tag the last one F (full) and the others
// P (partial). Docker and `journalctl -o json` wrap each line in a JSON object instead:
//
//     2026-12-21T07:51:45Z stderr P {"level":"warn","msg":"slow fd
//     2026-12-21T07:51:45Z stderr F atasync"}
//
//     {"log":"{\"level\":\"warn\",...}\n","stream":"stderr","time":"2026-12-21T07:51:45Z"}
//
// The reader turns both into a plain prefix followed by the original line, which is what `LogLine` expects.
//
// READ NEXT  ProcessTracker.swift

import Bytes

struct LogLineReader {
    /// The program name in the prefix of an unwrapped journal line. It says nothing about who wrote the line.
    static let unknownProgram = "journal"
    /// The stream name directly follows a timestamp. Searching further could find the same word in a message.
    private static let streamSearchBytes = 48

    private var remaining: ByteSlice
    /// The fragments of an unfinished line. Only the first keeps its prefix.
    private var fragments: [UInt8] = []
    /// The number of the last line read from the file, starting at 1. Each fragment counts as a line.
    private(set) var lineNumber = 0

    init(_ text: ByteSlice) {
        remaining = text
    }

    /// Returns the next complete line, or nil at the end. A line whose last fragment is missing is dropped.
    mutating func next() -> ByteSlice? {
        while !remaining.isEmpty {
            if let line = reassemble(takeLine()) { return Self.unwrapJSON(line) }
        }
        return nil
    }

    /// Consumes one line of the file, and returns it without its LF or CRLF.
    private mutating func takeLine() -> ByteSlice {
        let length = remaining.view.firstIndex(of: UInt8(ascii: "\n")) ?? remaining.count
        let hasCarriageReturn = length > 0 && remaining[length - 1] == UInt8(ascii: "\r")
        let line = remaining.prefix(hasCarriageReturn ? length - 1 : length)
        remaining = remaining.dropFirst(min(length + 1, remaining.count))
        lineNumber += 1
        return line
    }

    /// Buffers a partial fragment and returns nil, or returns the whole line once it's complete.
    private mutating func reassemble(_ line: ByteSlice) -> ByteSlice? {
        let head = line.view.prefix(min(line.count, Self.streamSearchBytes))
        guard let tagOffset = head.offset(after: " stderr ") ?? head.offset(after: " stdout ") else { return line }
        let contentStart = tagOffset + "P ".utf8.count
        guard contentStart <= line.count else { return line }

        if line[tagOffset] == UInt8(ascii: "P") {
            fragments += line.dropFirst(fragments.isEmpty ? 0 : contentStart).array
            return nil
        }
        if fragments.isEmpty { return line }

        let completeLine = ByteSlice(fragments + line.dropFirst(contentStart).array)
        fragments = []
        return completeLine
    }

    /// Extracts the line from Docker's or the journal's JSON wrapper. Other lines are returned unchanged.
    private static func unwrapJSON(_ line: ByteSlice) -> ByteSlice {
        // etcd's own JSON lines start with the level.
        guard line.view.starts(with: "{"), !line.view.starts(with: "{\"level\"") else { return line }
        guard let content = line.jsonField("log") ?? line.jsonField("MESSAGE") else { return line }

        // Keep the wrapper's time and host as a syslog-style prefix, with "journal" standing in for the program.
        var prefix = line.jsonField("time")?.lossyText ?? ""
        if let host = line.jsonField("_HOSTNAME") { prefix += " \(host.lossyText) \(unknownProgram)[0]:" }
        prefix += " "

        let length = content.view.firstIndex(of: UInt8(ascii: "\n")) ?? content.count
        return ByteSlice(Array(prefix.utf8) + content.prefix(length).array)
    }
}
