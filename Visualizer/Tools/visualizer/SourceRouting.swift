// SourceRouting.swift: decides how to draw a diagram from the kind of its sources, and explains a wrong kind.
//
// Every diagram can be drawn from our own traces. Three of them also work with what any etcd leaves behind:
//
//     mvcc          one snapshot, one stopped member's data directory, or --endpoints
//     replication   the data directories of stopped members
//     timeline      server logs
//
// A user who passes anything else is told what it is, and what would work.
//
// READ NEXT  TraceLoading.swift

import Commands
import Disk
import Drawing
import Evidence
import Files
import History

extension Visualizer {
    static func drawDiagram(_ kind: DiagramKind, _ command: DrawCommand) throws(Failure) {
        if !command.endpoints.isEmpty {
            guard command.sources.isEmpty, command.subject.map(isEtcdData) != true else {
                throw Failure(reason: "give either --endpoints or a source, not both", code: .usage)
            }
            return try drawStoredKeys(command)
        }
        do {
            try command.reject(DrawOption.credentials, for: "files; did you mean to add --endpoints?")
        } catch { throw Failure(reason: error.description, code: .usage) }

        // A source that doesn't exist may have been meant as a key or an endpoint.
        if kind == .mvcc, let missing = command.sources.first(where: { (try? FileSystem().status(of: $0)) == nil }) {
            throw wrongSourceFailure(missing, command)
        }

        let etcdFiles = command.sources.filter(isEtcdData)
        guard !etcdFiles.isEmpty, kind == .mvcc || kind == .replication else { return try draw(kind, command) }

        if kind == .replication {
            for path in command.sources where !isDataDirectory(path) {
                if describe(path) != nil { throw wrongSourceFailure(path, command) }
                throw Failure(reason: "`\(path)` is not a data directory, so it can't be drawn with one", code: .usage)
            }
            return try drawStoredLogs(command)
        }
        guard command.sources.count == 1 else {
            var reason =
                "`mvcc` draws one snapshot or data directory at a time, but got \(command.sources.count) sources."
            if let other = command.sources.first(where: { !etcdFiles.contains($0) }) {
                reason += "\n`\(other)` is a path on this machine. If you meant it as a key, use `--keys \(other)`."
            }
            throw Failure(reason: reason, code: .usage)
        }
        try drawStoredKeys(command)
    }

    /// Whether the path is a database or a data directory. One that doubles as a `--trace-dir` counts as traces.
    private static func isEtcdData(_ path: String) -> Bool {
        guard isDataDirectory(path) else { return SourceKind(of: path) == .database }
        return (try? HistoryLoader.files(at: path, on: FileSystem()))?.isEmpty != false
    }

    private static func isDataDirectory(_ path: String) -> Bool {
        if case .dataDirectory = SourceKind(of: path) { true } else { false }
    }

    // MARK: - The wrong kind of source

    /// Says what a source is, and what to pass instead. `problem` is why it couldn't be read as a trace.
    static func wrongSourceFailure(_ path: String, _ command: DrawCommand, problem: String? = nil) -> Failure {
        let traces = "the traces that members write with `etcd --trace-dir DIRECTORY`"
        let needs =
            switch command.subcommand {
            case .diagram(.mvcc): "a snapshot, a stopped member's data directory, --endpoints URL, or \(traces)"
            case .diagram(.replication): "either the data directories of stopped members, or \(traces)"
            case .diagram(.timeline): "the logs of any etcd, which only show the members' roles, or \(traces)"
            default: traces
            }
        let finding =
            describe(path) ?? "found no trace events in `\(path)`.\(problem.map { " The first problem: \($0)." } ?? "")"
        return Failure(reason: "\(finding)\n`\(command.subcommand.name)` needs \(needs).")
    }

    /// Says what kind of file this is, and what can be drawn from it. Nil if we don't recognize it.
    private static func describe(_ path: String) -> String? {
        switch SourceKind(of: path) {
        case .dataDirectory:
            return "`\(path)` is a data directory. `mvcc` draws its keys, and `replication` its Raft log."
        case .database: return "`\(path)` is a snapshot or database, which has no Raft log. `mvcc` draws its keys."
        case .partOfDataDirectory:
            return "`\(path)` is only part of a data directory. Pass the directory that has `member` in it."
        case .archive: return "`\(path)` is compressed or an archive. Unpack it first."
        case .other: return describeOther(path)
        }
    }

    private static func describeOther(_ path: String) -> String? {
        let disk = FileSystem()
        guard let status = try? disk.status(of: path) else { return "`\(path)`: no such file or directory." }
        if status.isDirectory {
            guard let names = try? disk.list(path) else { return "`\(path)` is a directory that can't be read." }
            if names.contains("member") { return "`\(path)` has a `member` directory that's empty or can't be read." }
            let children = names.sorted().map { joinPath(path, $0) }
            if let child = children.first(where: isEtcdData) {
                return "`\(path)` only contains etcd's data, such as `\(child)`."
            }
            return children.contains { $0.hasSuffix(".ndjson") } ? nil : "`\(path)` is a directory without any traces."
        }

        guard SourceKind.isServerLog(path) else { return nil }
        return "`\(path)` is a server's log, which has no keys or log entries. `timeline` and `explain` read it."
    }
}
