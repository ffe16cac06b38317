// TraceSources.swift: reading traces from files and directories.
//
// This is how text gets into a `HistoryLoader`. A trace has one line of JSON per event, and can come from a file, a
// directory of `.ndjson` files, or memory.
//
// A line that can't be decoded is reported as a problem and skipped. So is an incomplete last line, which is common
// when a running member is still writing the file. If there are too many invalid lines, we give up on the file.
//
// COST     Files are read in chunks, so memory use depends on the number of events rather than the size of the text.
// READ NEXT  RunReader.swift

package import Bytes
package import Disk
import Trace

extension HistoryLoader {
    /// A file with more invalid lines than this probably isn't a trace, so we stop reading it.
    private static var maxInvalidLines: Int { 100 }
    private static var chunkBytes: Int { 1 << 20 }

    /// Loads every event of a cluster, however long the files are.
    package static func fullHistory(of cluster: ClusterChoice = .latest, in files: [String], on disk: some Disk)
        throws(DiskError) -> CausalHistory
    {
        var loader = HistoryLoader()
        loader.cluster = cluster
        for file in files { try loader.load(file, on: disk) }
        return loader.finish()
    }

    /// Adds the records from a trace file, or from every trace file in a directory.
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

    /// Adds the records in part of a trace. `bytes` must start at a line boundary.
    mutating func load(_ bytes: Range<Int>, of trace: TraceScanner, on disk: some Disk) throws(DiskError) {
        for file in trace.files where file.bytes.overlaps(bytes) {
            // Since the file was listed, a running member may have deleted it or removed its idle events.
            let currentSize = try disk.status(of: file.path)?.size ?? 0
            guard currentSize >= file.bytes.count else { continue }

            let part = file.bytes.clamped(to: bytes)
            let offset = part.lowerBound - file.bytes.lowerBound
            var text = ByteBuffer()
            _ = try disk.open(file.path, .reading).read(part.count, at: offset, into: &text)
            var lines = TraceLines()
            lines.feed(TraceScanner.completeLines(in: text.view, startsAtLine: true))
            addCompleteLines(&lines, from: file.path)
        }
    }

    /// Lists the trace files in a directory, sorted by name. Any other path is returned as it is.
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
