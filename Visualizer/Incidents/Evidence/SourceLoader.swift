// SourceLoader.swift: finding out what each source is, and passing it to its reader.
//
//     -                                         standard input, as a log
//     a directory with a database or a .wal file   a data directory, or its directory `member`
//     any other directory                          all that it contains, except notes (.md) and hidden files
//     .tar, .tar.*, .tgz, .xz                   unpacked into a temporary directory by the programs tar and xz
//     .gz                                       unpacked in memory
//     .ndjson                                   a trace of this server
//     .db, or a file that begins like bbolt's   a snapshot
//     other text                                a page of metrics, or else a log, which may contain the output of `endpoint status`
//
// A member is named after its file only if the log itself has no name.

import Bytes
import CommandTree
import Disk
import EtcdCaller
import Files
import TraceModel
import Zlib

package struct EvidenceError: Error, CustomStringConvertible {
    package let description: String
}

extension Evidence {
    package init(paths: [String], endpoints: [String]) throws(EvidenceError) {
        self.init()
        self.paths = paths
        defer { for directory in temporaryDirectories { try? Self.disk.removeTree(directory) } }
        for path in paths {
            if path == "-" {
                var text = ByteBuffer()
                while let line = readLine(strippingNewline: false) { text.append(line) }
                readText(text.slice(), file: ServerLogParser.standardInputName)
                continue
            }
            guard Self.exists(path) else { throw EvidenceError(description: "\(path): no such file or directory") }
            read(path, shownAs: path, depth: 0)
        }
        do { try addTimeline(on: Self.disk) } catch { sourceErrors.append("\(error)") }
        do { if !endpoints.isEmpty { try queryEndpoints(endpoints) } } catch {
            throw EvidenceError(description: "\(error)")
        }
        finish()
    }

    private static let disk = FileSystem()
    private static let limitBytes = 4 << 30

    private static func exists(_ path: String) -> Bool { (try? disk.status(of: path)) != nil }

    private mutating func read(_ path: String, shownAs file: String, depth: Int) {
        do {
            // Links can form a circle, and an archive can contain itself.
            guard depth < 16 else { return sourceErrors.append("\(file) is nested too deeply") }
            if try Self.disk.status(of: path)?.isDirectory == true {
                try readFolder(path, shownAs: file, depth: depth)
            } else if [".tar", ".tgz", ".tar.gz", ".tar.xz", ".tar.bz2", ".tar.zst"].contains(where: path.hasSuffix) {
                try unpack(path, with: #"tar -xf "$0" -C "$1""#, to: "", shownAs: file, depth: depth)
            } else if path.hasSuffix(".xz") || path.hasSuffix(".db.gz") {
                let script = #"\#(path.hasSuffix(".xz") ? "xz" : "gzip") -dc <"$0" >"$1""#
                let name = String(path.split(separator: "/").last?.dropLast(3) ?? "")
                try unpack(path, with: script, to: name, shownAs: file, depth: depth)
            } else {
                try readFile(path, shownAs: file)
            }
        } catch let failure as CommandFailure {
            sourceErrors.append(failure.message)
        } catch { sourceErrors.append("\(file): \(error)") }
    }

    private mutating func readFolder(_ path: String, shownAs file: String, depth: Int) throws {
        func isMember(_ directoryPath: String) -> Bool {
            Self.exists(joinPath(directoryPath, "snap/db"))
                || ((try? Self.disk.list(joinPath(directoryPath, "wal"))) ?? []).contains { $0.hasSuffix(".wal") }
        }
        if let member = [joinPath(path, "member"), path].first(where: isMember) {
            return stores.append(try StoredData(database: joinPath(member, "snap/db"), member: member, file: file))
        }
        for name in try Self.disk.list(path).sorted()
        where !name.hasPrefix(".") && ![".md", ".epoch"].contains(where: name.hasSuffix) {
            read(joinPath(path, name), shownAs: joinPath(file, name), depth: depth + 1)
        }
    }

    private mutating func unpack(_ path: String, with script: String, to name: String, shownAs file: String, depth: Int)
        throws
    {
        let temporary = ThisProcess.environment.first { $0.name == "TMPDIR" }?.value ?? "/tmp"
        let directoryPath = joinPath(temporary, "explain-\(ThisProcess.id)-\(SystemClock.monotonicNanoseconds)")
        try Self.disk.createDirectory(directoryPath, permissions: .privateDirectory)
        let earlierTraces = traceFiles.count
        defer {
            // Traces are read a second time, together with those from the other sources.
            if traceFiles.count > earlierTraces {
                temporaryDirectories.append(directoryPath)
            } else {
                try? Self.disk.removeTree(directoryPath)
            }
        }
        let target = name.isEmpty ? directoryPath : joinPath(directoryPath, name)
        guard ChildProcess.wait(for: try ChildProcess.start(["sh", "-c", script, path, target], adding: [:])) == 0
        else {
            return sourceErrors.append("\(file) could not be unpacked")
        }
        read(target, shownAs: file, depth: depth + 1)
    }

    private mutating func readFile(_ path: String, shownAs file: String) throws {
        if path.hasSuffix(".ndjson") {
            var loader = HistoryLoader()
            try loader.load(path, on: Self.disk)
            if loader.count > 0 {
                traceFiles.append(path)
                return add(loader.finish(), file: file)
            }
        }
        var head = ByteBuffer()
        _ = try Self.disk.open(path, .reading).read(20, at: 0, into: &head)
        if path.hasSuffix(".db") || head.view.find(Self.boltMagic.view) == 16 {
            return stores.append(try StoredData(database: path, member: nil, file: file))
        }
        var text = try Self.disk.contents(of: path, limit: Self.limitBytes)
        if path.hasSuffix(".gz") {
            var plain = ByteBuffer()
            try Gzip.decompress(text.view, into: &plain, limit: Self.limitBytes)
            text = plain.slice()
        }
        readText(text, file: file)
    }

    private mutating func readText(_ text: ByteSlice, file: String) {
        if let page = MetricsScrape(text, file: file) { return metrics.append(page) }
        let log = ServerLogParser(text, file: file)
        let printed = MemberStatus.all(in: text, file: file)
        statuses += printed
        if log.runs.isEmpty, log.externalFacts.isEmpty, log.warnings.isEmpty, printed.isEmpty {
            sourceErrors.append("\(file) contains nothing about etcd that helps the diagnosis")
        }
        runs += log.runs
        externalFacts += log.externalFacts
        warnings += log.warnings
    }

    private static let boltMagic: ByteSlice = [0xED, 0xDA, 0x0C, 0xED]
}
