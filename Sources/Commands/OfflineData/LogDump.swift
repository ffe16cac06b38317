// LogDump.swift: `wal dump`, which prints a member's write-ahead log (WAL) in readable form.
//
//     entry 5@2      grant lease 7b1fa1f813cbd206 for 86400 s          entry 5, written by the leader of term 2
//     state          term 2, vote a3e83f3a1a14fb1f, committed 5        everything up to entry 5 is committed
//     snapshot 121@2                                                   a .snap file lists the members at entry 121
//
// The last line says how the WAL ends. If it's corrupt, the command fails with the error a server would give at
// startup. We omit passwords and key values, because they can be secret or very large.
//
// READ NEXT  DatabaseCommands.swift

internal import Bytes
package import CommandTree
internal import Disk
internal import EtcdAPI
internal import Files
internal import GoText
internal import Identifiers
internal import Kubernetes
internal import Protobuf
package import RaftMessages
internal import WriteAheadLog

extension Command {
    package static let dumpLog = Command(
        "dump", taking: "<data-dir or wal-dir>", "Prints all records in a member's write-ahead log (WAL)",
        formats: [.simple],
        example: "etcdutl wal dump s1.etcd"
    ) { (invocation) throws(CommandFailure) in
        guard invocation.arguments.count == 1 else {
            throw CommandFailure("wal dump requires exactly one argument", .arguments)
        }
        try dump(logDirectory(in: invocation.arguments[0]))
    }

    /// Prints each WAL segment's name and records. If it hits corruption, it still prints the records before it.
    private static func dump(_ directory: String) throws(CommandFailure) {
        try attempt {
            let disk = FileSystem()
            let files = try LogReader.segments(in: directory, on: disk, reachingBackTo: nil)
            // A WAL can be larger than memory, so we print it in chunks.
            let chunkBytes = 1 << 16
            var text = ByteBuffer()
            defer { StandardStream.output.write(text.view) }
            var current: SegmentName?
            let end = try LogReader.walk(files, in: directory, on: disk) { file, record in
                if text.count > chunkBytes {
                    if !StandardStream.output.write(text.view) { ThisProcess.exit(1) }
                    text.removeAll()
                }
                if file != current { text.append("\(file)\n") }
                current = file
                if let line = describe(record) { text.append("  \(line)\n") }
            }
            text.append("\(end.records) records. \(end.row.meaning)\n")
        }
    }

    /// Returns a one-line description of a record, or nil for those we omit, such as checksums.
    private static func describe(_ record: LogRecord) -> String? {
        let data = ByteSlice(copying: record.data)
        do {
            switch record.type {
            case .metadata:
                let owner = try Metadata(decoding: data)
                return "WAL of member \(owner.nodeID) in cluster \(owner.clusterID)"
            case .entry:
                let entry = try Entry(decoding: data)
                return "entry \(entry.index)@\(entry.term)  \(entry.summary)"
            case .state:
                let state = try HardState(decoding: data)
                return "state  term \(state.term), vote \(state.vote), committed \(state.commit)"
            case .snapshot:
                let snapshot = try SnapshotRecord(decoding: data)

                // A new WAL starts with a placeholder snapshot record at index 0.
                return snapshot.index == .zero ? nil : "snapshot \(snapshot.index)@\(snapshot.term)"
            case .crc, .invalid, .unrecognized: return nil
            }
        } catch { return "\(record.type) at byte \(record.offset) cannot be decoded: \(error)" }
    }
}

/// Returns a data directory's WAL directory. `path` may also be the WAL directory itself.
func logDirectory(in path: String) -> String {
    let inner = joinPath(path, "member/wal")
    return FileSystem().contains(inner) ? inner : path
}

extension Entry {
    /// What the entry does, on one line.
    package var summary: String {
        if type != .normal {
            guard let change = try? ConfChange(decoding: data) else {
                return "a membership change from a later version"
            }
            return "\(change.type) \(change.nodeID) \(change.context.printable)"
        }

        // A normal entry is a new leader's no-op, a v3 request or a v2 request. Nothing marks which, so try each in
        // turn.
        if data.isEmpty { return "a new leader begins its term" }
        if let request = try? InternalRaftRequest(logged: data), let command = request.command {
            return command.summary
        }
        guard let request = try? V2Request(decoding: data) else { return "unknown, \(data.count) bytes" }

        // Paths under /0 hold the members' attributes and the cluster version. Any other value may be secret.
        let showsValue = request.path.hasPrefix("/0/") || request.val.isEmpty
        let value = showsValue ? " \(request.val)" : ", \(GoText.size(Int64(request.val.utf8.count)))"
        return "\(request.method) \(request.path)\(value)".exact.printable
    }
}

extension InternalRaftRequest.Command {
    fileprivate var summary: String {
        switch self {
        case .put(let put): return "put \(GoText.quoted(put.key.view)), \(GoText.size(Int64(put.value.count)))"
        case .deleteRange(let range):
            return "delete \(GoText.quoted(range.key.view))"
                + (range.rangeEnd.isEmpty ? "" : " to \(GoText.quoted(range.rangeEnd.view))")
        case .txn(let txn):
            return
                "transaction: \(txn.compare.count) comparisons, then \(txn.success.count) or \(txn.failure.count) requests"
        case .compaction(let compaction): return "compact up to revision \(compaction.revision)"
        case .leaseGrant(let lease): return "grant lease \(lease.id) for \(lease.ttl) s"
        case .leaseRevoke(let lease): return "revoke lease \(lease.id)"
        default:
            // Only the name of the case, because the request may contain a password.
            return String("\(self)".prefix { $0 != "(" })
        }
    }
}
