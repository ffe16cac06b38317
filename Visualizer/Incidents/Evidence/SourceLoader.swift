// SourceLoader.swift: detects what kind of evidence each path holds, and passes it to the right parser.
//
// An operator can point `visualizer explain` at whatever they've collected, without saying what it is:
//
//     -                                       text on standard input
//     a directory with a database or a WAL    a data directory, or its `member` subdirectory
//     any other directory                     searched recursively, except for hidden, .md and .epoch files
//     .tar, .tar.*, .tgz, .xz, .db.gz         unpacked into a temporary directory by tar, xz or gzip
//     any other .gz                           decompressed in memory
//     .ndjson                                 a trace from our server
//     .db, or a file with a bbolt header      a snapshot
//     anything else                           a metrics scrape, or else a log or terminal transcript
//
// One unreadable file shouldn't prevent a diagnosis, so such failures are collected in `sourceErrors`. Each source has
// both a path to read and a display name to cite, which differ for files unpacked from an archive.

import Bytes
import CommandTree
import Disk
import EtcdCaller
import Files
import GzipCoding
import History

package struct EvidenceError: Error, CustomStringConvertible {
    package let description: String
}

extension Evidence {
    private static let disk = FileSystem()
    /// Text files are held in memory, so their size is limited, both before and after decompression.
    private static let maxTextBytes = 4 << 30
    /// Stops the recursion if symbolic links form a cycle or an archive contains itself.
    private static let maxNestingDepth = 16
    private static let tarSuffixes = [".tar", ".tgz", ".tar.gz", ".tar.xz", ".tar.bz2", ".tar.zst"]
    private static let ignoredSuffixes = [".md", ".epoch"]

    /// Reads the paths and queries the endpoints. Throws if a path doesn't exist or the client settings are invalid.
    package init(paths: [String], endpoints: [String]) throws(EvidenceError) {
        self.init()
        self.paths = paths
        defer {
            for directory in temporaryDirectories { try? Self.disk.removeTree(directory) }
        }

        for path in paths {
            if path == "-" {
                readStandardInput()
            } else if Self.exists(path) {
                let traceCountBefore = traceFiles.count
                read(path, shownAs: path, depth: 0)
                addTracePaths(for: traceFiles[traceCountBefore...], foundAt: path)
            } else {
                throw EvidenceError(description: "\(path): no such file or directory")
            }
        }

        do {
            try addTimeline(on: Self.disk)
        } catch {
            sourceErrors.append("\(error)")
        }

        do {
            if !endpoints.isEmpty { try queryEndpoints(endpoints) }
        } catch {
            throw EvidenceError(description: "\(error)")
        }
        finish()
    }

    private static func exists(_ path: String) -> Bool { (try? disk.status(of: path)) != nil }

    /// The other commands don't search subdirectories, so they need the very directory that has the traces.
    private mutating func addTracePaths(for files: ArraySlice<String>, foundAt path: String) {
        for file in files where !temporaryDirectories.contains(where: file.hasPrefix) {
            let tracePath = file == path ? file : parentPath(of: file)
            if !tracePaths.contains(tracePath) { tracePaths.append(tracePath) }
        }
    }

    private mutating func readStandardInput() {
        var text = ByteBuffer()
        while let line = readLine(strippingNewline: false) { text.append(line) }
        readText(text.slice(), file: ServerLogParser.standardInputName)
    }

    /// Reads a directory, archive or file. `depth` counts the directories and archives that we entered to get here.
    private mutating func read(_ path: String, shownAs displayName: String, depth: Int) {
        guard depth < Self.maxNestingDepth else {
            sourceErrors.append("\(displayName) is nested too deeply")
            return
        }
        do {
            if try Self.disk.status(of: path)?.isDirectory == true {
                try readDirectory(path, shownAs: displayName, depth: depth)
            } else if let command = Self.unpackCommand(for: path) {
                try readArchive(path, using: command, shownAs: displayName, depth: depth)
            } else {
                try readFile(path, shownAs: displayName)
            }
        } catch let failure as CommandFailure {
            sourceErrors.append(failure.message)
        } catch {
            sourceErrors.append("\(displayName): \(error)")
        }
    }

    // MARK: - Directories

    private mutating func readDirectory(_ path: String, shownAs displayName: String, depth: Int) throws {
        if case .dataDirectory(let directory) = SourceKind(of: path) {
            let database = joinPath(directory, "snap/db")
            stores.append(try StoredData(database: database, memberDirectory: directory, file: displayName))
            return
        }
        for name in try Self.disk.list(path).sorted() {
            if name.hasPrefix(".") || Self.ignoredSuffixes.contains(where: name.hasSuffix) { continue }
            read(joinPath(path, name), shownAs: joinPath(displayName, name), depth: depth + 1)
        }
    }

    // MARK: - Archives

    private struct UnpackCommand {
        /// A shell script that unpacks $0 to $1. Passing the paths as arguments means that they need no escaping.
        let script: String
        /// The name of the unpacked file. Empty if the script unpacks into a directory.
        let outputName: String
    }

    /// Returns nil unless the file has to be unpacked by an external program.
    private static func unpackCommand(for path: String) -> UnpackCommand? {
        if tarSuffixes.contains(where: path.hasSuffix) {
            return UnpackCommand(script: #"tar -xf "$0" -C "$1""#, outputName: "")
        }
        let fileName = path.split(separator: "/").last ?? ""
        if path.hasSuffix(".xz") {
            return UnpackCommand(script: #"xz -dc <"$0" >"$1""#, outputName: String(fileName.dropLast(".xz".count)))
        }
        if path.hasSuffix(".db.gz") {
            return UnpackCommand(script: #"gzip -dc <"$0" >"$1""#, outputName: String(fileName.dropLast(".gz".count)))
        }
        return nil
    }

    /// Unpacks an archive into a temporary directory and reads its contents.
    private mutating func readArchive(
        _ path: String, using command: UnpackCommand, shownAs displayName: String, depth: Int
    ) throws {
        let temporaryRoot = ThisProcess.environment.first { $0.name == "TMPDIR" }?.value ?? "/tmp"
        let directory = joinPath(temporaryRoot, "explain-\(ThisProcess.id)-\(SystemClock.monotonicNanoseconds)")
        try Self.disk.createDirectory(directory, permissions: .privateDirectory)

        // If the archive turns out to hold traces, postpone the cleanup, because `addTimeline` reads them again.
        let traceCountBefore = traceFiles.count
        defer {
            if traceFiles.count > traceCountBefore {
                temporaryDirectories.append(directory)
            } else {
                try? Self.disk.removeTree(directory)
            }
        }

        let output = command.outputName.isEmpty ? directory : joinPath(directory, command.outputName)
        let process = try ChildProcess.start(["sh", "-c", command.script, path, output], adding: [:])
        guard ChildProcess.wait(for: process) == 0 else {
            sourceErrors.append("\(displayName) could not be unpacked")
            return
        }
        read(output, shownAs: displayName, depth: depth + 1)
    }

    // MARK: - Files

    private mutating func readFile(_ path: String, shownAs displayName: String) throws {
        // A JSON log can have the same extension as a trace, so carry on below if the file has no trace events.
        if path.hasSuffix(".ndjson") {
            var loader = HistoryLoader()
            loader.cluster = .all
            try loader.load(path, on: Self.disk)
            if loader.count > 0 {
                traceFiles.append(path)
                addTrace(loader.finish(), file: displayName)
                return
            }
        }

        if SourceKind(of: path) == .database {
            stores.append(try StoredData(database: path, memberDirectory: nil, file: displayName))
            return
        }

        var text = try Self.disk.contents(of: path, limit: Self.maxTextBytes)
        if path.hasSuffix(".gz") {
            var decompressed = ByteBuffer()
            try Gzip.decompress(text.view, into: &decompressed, limit: Self.maxTextBytes)
            text = decompressed.slice()
        }
        readText(text, file: displayName)
    }

    private mutating func readText(_ text: ByteSlice, file: String) {
        if let scrape = MetricsScrape(text, file: file) {
            metrics.append(scrape)
            return
        }

        // The same text can hold both log lines and the output of `endpoint status`.
        let log = ServerLogParser(text, file: file)
        let printedStatuses = MemberStatus.all(in: text, file: file)
        processes += log.processes
        externalEvents += log.externalEvents
        warnings += log.warnings
        statuses += printedStatuses

        if log.processes.isEmpty, log.externalEvents.isEmpty, log.warnings.isEmpty, printedStatuses.isEmpty {
            sourceErrors.append("\(file) contains nothing about etcd that helps the diagnosis")
        }
    }
}
