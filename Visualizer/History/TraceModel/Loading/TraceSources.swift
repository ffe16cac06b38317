// TraceSources.swift: reading traces from files and directories.
//
// A source is either one file of trace lines or a directory. In a directory, all files whose names end in `.ndjson`
// are read, sorted by name. A running member may still be writing its file, so the last line can be incomplete. It is
// reported as a problem and ignored.
//
// A line that cannot be decoded is reported and skipped. After more than 100 such lines, the file is probably not a
// trace, and the rest of it is not read.
//
// COST     A file is read in pieces of 1 MiB, so memory use depends on the number of events, not on the size of the
//          text.
// READ NEXT  RunReader.swift

package import Bytes
package import Disk
import Trace

extension HistoryLoader {
    /// A file with more invalid lines than this probably isn't a trace, so we stop reading it.
    private static var maxInvalidLines: Int { 100 }
    private static var chunkBytes: Int { 1 << 20 }

    package mutating func load(_ path: String, on disk: some Disk) throws(DiskError) {
        for file in try Self.files(at: path, on: disk) { try loadFile(file, on: disk) }
    }

    /// Adds the records from a trace that's already in memory. `source` identifies it in problem reports.
    package mutating func load(_ text: ByteView, named source: String) {
        var lines = TraceLines()
        lines.feed(text)
        addCompleteLines(&lines, from: source)
        reportIncompleteLine(bytes: lines.unfinishedBytes, in: source)
    }

    /// The trace files of a source.
    package static func files(at path: String, on disk: some Disk) throws(DiskError) -> [String] {
        guard try disk.status(of: path)?.isDirectory == true else { return [path] }
        let names = try disk.list(path).sorted().filter { $0.hasSuffix(".ndjson") }
        return names.map { "\(path)/\($0)" }
    }

    private mutating func loadFile(_ path: String, on disk: some Disk) throws(DiskError) {
        let file = try disk.open(path, .reading)
        var lines = TraceLines()
        var chunk = ByteBuffer()
        var offset = 0
        var invalidLines = 0
        while true {
            chunk.removeAll()
            let bytesRead = try file.read(Self.chunkBytes, at: offset, into: &chunk)
            if bytesRead == 0 { break }
            offset += bytesRead

            // A chunk usually ends in the middle of a line, which `lines` holds on to until the next one completes it.
            lines.feed(chunk.view)
            invalidLines += addCompleteLines(&lines, from: path)
            if invalidLines > Self.maxInvalidLines { return }
        }
        reportIncompleteLine(bytes: lines.unfinishedBytes, in: path)
    }

    /// Adds a record for each complete line, stopping early if too many are invalid. Returns how many were invalid.
    @discardableResult
    mutating func addCompleteLines(_ lines: inout TraceLines, from source: String) -> Int {
        var invalidLines = 0
        while invalidLines <= Self.maxInvalidLines {
            do {
                // `nextLine` returns the closure's result, or nil once there are no complete lines left.
                let result: Void? = try lines.nextLine { (line) throws(TraceLineError) in try add(line: line) }
                guard result != nil else { break }
            } catch {
                note("\(source), line \(error.line): \(error.reason)")
                invalidLines += 1
            }
        }
        return invalidLines
    }

    private mutating func reportIncompleteLine(bytes: Int, in source: String) {
        if bytes > 0 { note("\(source) ends with an incomplete line of \(bytes) bytes") }
    }
}
