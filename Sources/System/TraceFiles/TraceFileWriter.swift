// TraceFileWriter.swift: appends lines to numbered files and deletes the oldest files.
//
//     <member>-000002-000007.ndjson   full, closed
//     <member>-000002-000008.ndjson   full, closed
//     <member>-000003-000001.ndjson   being written          together at most `totalLimitBytes`
//
// Every file begins with the first line of its run, `member-started`, which has the name of the member, so that the
// remaining files can still be understood when the older ones are deleted.
//
// Each batch of lines is one write. If it fails, the file is truncated to its previous length, so that it contains only
// complete lines (TraceFiles-F2), and the error is thrown.
//
// READ NEXT IdleFiles.swift.

import Bytes
package import Disk
package import Trace

/// Writes and rotates the trace files for one run of a member.
package struct TraceFileWriter<D: Disk> {
    private let disk: D
    private let names: TraceFileNames
    private let epoch: BootEpoch
    let settings: TraceSettings
    /// The current file's number within this epoch.
    private var fileNumber = 1
    private var file: D.File
    /// The current file's length in bytes.
    private var size = 0
    /// The first line of this run.
    private var headerLine = ByteSlice()
    /// Where the current idle stretch began, if the last file we thinned was all routine.
    private var idleSince: EventSequence?

    /// Creates the first file of an epoch.
    package init(_ disk: D, _ names: TraceFileNames, _ epoch: BootEpoch, _ settings: TraceSettings) throws(DiskError) {
        self.disk = disk
        self.names = names
        self.epoch = epoch
        self.settings = settings
        file = try disk.open(names.traceFile(epoch, 1), .replacing)
        try removeOldest()
    }

    /// Appends complete lines, in a new file if the current one would become too long.
    mutating func write(_ lines: ByteView) throws(DiskError) {
        // Rotate to a new file, make room for it, and thin the file that's no longer among the newest.
        if size > 0, size + lines.count > settings.fileLimitBytes {
            file = try disk.open(names.traceFile(epoch, fileNumber + 1), .replacing)
            fileNumber += 1
            size = 0
            try removeOldest()
            try append(headerLine.view)
            if settings.thinsIdleFiles, fileNumber > IdleFiles.completeFiles {
                thin(fileNumber - IdleFiles.completeFiles)
            }
        }

        // On the first write, save the first line so later files can repeat it.
        if headerLine.isEmpty {
            var end = 0
            while end < lines.count, lines[end] != UInt8(ascii: "\n") { end += 1 }
            headerLine = ByteSlice(copying: lines.prefix(min(end + 1, lines.count)))
        }
        try append(lines)
    }

    /// Removes routine events from an old file. Errors are harmless: the file stays complete, or was already deleted.
    private mutating func thin(_ oldNumber: Int) {
        let wasIdle = idleSince != nil
        idleSince = try? IdleFiles.thin(names.traceFile(epoch, oldNumber), idleSince: idleSince, on: disk)
        // If two files in a row were entirely idle, this one's marker covers the previous one too.
        if wasIdle, idleSince != nil { try? disk.remove(names.traceFile(epoch, oldNumber - 1)) }
    }

    /// Appends to the current file. On failure, removes whatever part was written (TraceFiles-F2).
    private mutating func append(_ lines: ByteView) throws(DiskError) {
        do {
            try file.write(lines, at: size)
        } catch {
            // If truncating fails too, the next write overwrites the incomplete lines.
            try? file.truncate(to: size)
            throw error
        }
        size += lines.count
    }

    func sync() throws(DiskError) { try file.syncData() }

    /// Deletes the oldest files until there is space for one more full file within the total limit.
    private func removeOldest() throws(DiskError) {
        var files: [(path: String, size: Int)] = []
        for path in try names.traceFiles(on: disk) {
            if let status = try disk.status(of: path) { files.append((path, status.size)) }
        }
        var total = files.reduce(settings.fileLimitBytes) { $0 + $1.size }
        for file in files where total > settings.totalLimitBytes && file.path != self.file.path {
            try disk.remove(file.path)
            total -= file.size
        }
    }
}

extension TraceFileWriter: Sendable where D: Sendable, D.File: Sendable {}
