// EpochFile.swift: names a member's trace files, and counts how many times it has started with tracing enabled.
//
// An event is identified by its member, the member's boot epoch (the number of this start), and a sequence number. An
// identifier must never be used twice, so the epoch is incremented and synced before the first event of each run.
//
// The epoch file is in the trace directory, because it has to match the trace files there. It is not in etcd's data
// directory, which may be copied to another machine without the traces.
//
//     DIR/8e9e05c52164694d.epoch                    "3\n"
//     DIR/8e9e05c52164694d-000003-000001.ndjson     the first file of the third start
//
// If the epoch file is missing or holds no number, the last epoch is taken from the names of the trace files.
//
// READ NEXT TraceRing.swift.

import Bytes
package import Disk
package import Identifiers
package import Trace

/// The names of a member's files in its trace directory.
package struct TraceFileNames: Sendable {
    package let member: MemberID
    package let directory: String

    package init(member: MemberID, directory: String) {
        self.member = member
        self.directory = directory
    }

    package var epochFile: String { joinPath(directory, "\(member).epoch") }

    /// The path of a trace file. `number` starts at 1 in each epoch. The names sort by time.
    package func traceFile(_ epoch: BootEpoch, _ number: Int) -> String {
        joinPath(directory, "\(member)-\(padded(epoch.rawValue))-\(padded(UInt64(number))).ndjson")
    }

    /// Pads a number with zeros to six digits, so that file names sort in numeric order.
    private func padded(_ number: UInt64) -> String {
        let digits = String(number)
        return String(repeating: "0", count: max(0, 6 - digits.count)) + digits
    }

    /// The epoch and number in a trace file's name; nil if it is not a trace file of this member.
    package func position(ofFileNamed name: String) -> (epoch: BootEpoch, number: Int)? {
        let parts = name.split(separator: "-")
        guard parts.count == 3, parts[0] == "\(member)", parts[2].hasSuffix(".ndjson") else { return nil }
        guard let epoch = UInt64(parts[1]), let number = Int(parts[2].dropLast(".ndjson".count)) else { return nil }
        return (BootEpoch(rawValue: epoch), number)
    }

    /// The paths of this member's trace files, oldest first.
    package func traceFiles(on disk: some Disk) throws(DiskError) -> [String] {
        var positions: [(epoch: BootEpoch, number: Int)] = []
        for name in try disk.list(directory) {
            if let position = position(ofFileNamed: name) { positions.append(position) }
        }
        positions.sort { ($0.epoch, $0.number) < ($1.epoch, $1.number) }
        return positions.map { traceFile($0.epoch, $0.number) }
    }

    /// Starts a new epoch, creating the directory if necessary. The epoch is durable when this returns.
    package func startEpoch(on disk: some Disk) throws(DiskError) -> BootEpoch {
        try disk.createDirectories(directory)

        // Find the highest epoch used so far, according to either the file names or the epoch file.
        var last = BootEpoch(rawValue: 0)
        for name in try disk.list(directory) {
            if let position = position(ofFileNamed: name) { last = max(last, position.epoch) }
        }
        if try disk.status(of: epochFile) != nil {
            let maxEpochFileBytes = 64
            let text = try disk.contents(of: epochFile, limit: maxEpochFileBytes).lossyText
            if let number = UInt64(text.split(separator: "\n").first ?? "") {
                last = max(last, .init(rawValue: number))
            }
        }

        let next = BootEpoch(rawValue: last.rawValue + 1)
        let bytes = ByteSlice(utf8: "\(next.rawValue)\n")
        // The view is used until `replace` returns, so its owner must live until then.
        defer { withExtendedLifetime(bytes) {} }
        try disk.replace(epochFile, with: bytes.view)
        return next
    }
}
