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
    /// How many undecodable lines of one file are skipped before reading stops.
    private static var maxBadLines: Int { 100 }

    package mutating func load(_ path: String, on disk: some Disk) throws(DiskError) {
        for file in try Self.files(at: path, on: disk) { try loadFile(file, on: disk) }
    }

    /// The trace files of a source.
    package static func files(at path: String, on disk: some Disk) throws(DiskError) -> [String] {
        guard try disk.status(of: path)?.isDirectory == true else { return [path] }
        return try disk.list(path).sorted().filter { $0.hasSuffix(".ndjson") }.map { "\(path)/\($0)" }
    }

    private mutating func noteEnd(_ bytes: Int, of source: String) {
        if bytes > 0 { note("\(source) ends with an incomplete line of \(bytes) bytes") }
    }

    private mutating func loadFile(_ path: String, on disk: some Disk) throws(DiskError) {
        let file = try disk.open(path, .reading)
        var lines = TraceLines()
        var piece = ByteBuffer()
        var offset = 0
        var bad = 0
        while true {
            piece.removeAll()
            let count = try file.read(1 << 20, at: offset, into: &piece)
            if count == 0 { break }
            offset += count
            lines.feed(piece.view)
            bad += process(&lines, path)
            if bad > Self.maxBadLines { return }
        }
        noteEnd(lines.unfinishedBytes, of: path)
    }

    package mutating func load(_ text: ByteView, named source: String) {
        var lines = TraceLines()
        lines.feed(text)
        _ = process(&lines, source)
        noteEnd(lines.unfinishedBytes, of: source)
    }

    /// Adds all complete lines. Returns the number of lines that could not be decoded.
    mutating func process(_ lines: inout TraceLines, _ source: String) -> Int {
        var bad = 0
        while bad <= Self.maxBadLines {
            do {
                let found: Void? = try lines.nextLine { (line) throws(TraceLineError) in try add(line: line) }
                guard found != nil else { break }
            } catch {
                note("\(source), line \(error.line): \(error.reason)")
                bad += 1
            }
        }
        return bad
    }
}
