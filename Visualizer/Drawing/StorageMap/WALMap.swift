// WALMap.swift: a summary of a member's write-ahead log (WAL), for drawing.
//
// The WAL is a series of segment files, each holding a sequence of checksummed records. It can be far too large to
// draw, so we read it with the server's own reader and keep just three things: the size of each segment, the last few
// records, and the reason that reading stopped. That reason is either the clean end of the WAL, a torn write (one that
// a crash interrupted) or corruption.
//
// READ NEXT  TreeMap.swift

package import Bytes
package import Disk
import Drawing
import EtcdAPI
import Identifiers
import Protobuf
import RaftMessages
import WriteAheadLog

package struct WALMap {
    package struct Segment {
        package let name: String
        var recordCount = 0
        /// The offset at which the last valid record ends.
        var usedBytes = 0
    }

    package struct Record {
        /// The byte range in the segment of the record's frame, which includes its length prefix and padding.
        package let range: Range<Int>
        fileprivate let type: RecordType
        fileprivate let data: ByteSlice
    }

    /// The segments that were read, oldest first. Only the last one can be corrupt, because reading stops there.
    package private(set) var segments: [Segment] = []
    /// The valid records that reach into the final `tailBytes` of the last segment's data.
    package private(set) var records: [Record] = []
    /// The server's explanation of why there are no more records.
    package private(set) var endReason = ""
    /// What the server would tell an operator to do about a corrupt WAL. Empty if there's nothing to do.
    private(set) var remedy = ""
    /// Whether the WAL ends in a torn write, which a server would remove on startup.
    package private(set) var isTorn = false
    /// Whether reading failed, so that a server would refuse to start.
    package private(set) var isCorrupt = false

    package static let sectorBytes = Frame.sectorBytes
    private static let tailBytes = 4096
    /// An upper bound on the number of records in the tail, since each frame takes at least one word.
    private static let maxTailRecords = tailBytes / Frame.wordBytes

    /// Reads the WAL in `directory`. Errors are reported through `isCorrupt` and `endReason`.
    package init(_ directory: String, on disk: some Disk) {
        do throws(LogError) {
            try readSegments(in: directory, on: disk)
        } catch {
            isCorrupt = true
            if case .corrupt(let row, let corruption) = error {
                endReason = "\(error.reason) \(row.meaning)"
                remedy = row.remedy

                // If the corruption is at the very start of a segment, we haven't listed that segment yet.
                if corruption.file != segments.last?.name { startSegment(named: corruption.file) }
            } else {
                endReason = error.reason
                remedy = error.advice
            }
        }

        let tailStart = (segments.last?.usedBytes ?? 0) - Self.tailBytes
        records.removeAll { $0.range.upperBound <= tailStart }
    }

    private mutating func readSegments(in directory: String, on disk: some Disk) throws(LogError) {
        let segments = try LogReader.segments(in: directory, on: disk, reachingBackTo: nil)
        var currentSegment: SegmentName?
        let end = try LogReader.walk(segments, in: directory, on: disk) { segment, record in
            if segment != currentSegment {
                startSegment(named: segment.description)
                currentSegment = segment
            }
            append(Record(range: record.offset..<record.end, type: record.type, data: ByteSlice(copying: record.data)))
        }

        // The reader classifies the way the WAL ends by looking it up in a table, and returns the matching row.
        endReason = end.row.meaning
        isTorn = end.row.verdict == .repair
    }

    private mutating func startSegment(named name: String) {
        segments.append(Segment(name: name))
        records = []
    }

    private mutating func append(_ record: Record) {
        segments[segments.count - 1].recordCount += 1
        segments[segments.count - 1].usedBytes = record.range.upperBound

        // Drop records that are too old to be in the tail. Doing so in batches avoids shifting the array every time.
        if records.count == 2 * Self.maxTailRecords { records.removeFirst(Self.maxTailRecords) }
        records.append(record)
    }

    /// Returns the length declared by the frame at the start of `bytes`, without verifying its checksum. Returns nil
    /// if there's no readable frame header.
    package static func frameBytes(of bytes: ByteView) -> Int? { FrameHeader(bytes)?.frameBytes }
}

extension WALMap.Record {
    package struct Label {
        /// What sort of record this is, such as "entry 5".
        package let kind: String
        /// A summary of its contents, such as "put x". It's "?" if they can't be decoded.
        package var title = ""
    }

    /// Longer keys are shortened in labels.
    private static let maxKeyLength = 200

    /// Whether the record holds a Raft log entry.
    package var isEntry: Bool { type == .entry }

    /// Whether this is a sync mark, which records how much of the segment had been fsynced (SyncMarks.swift). Every
    /// checksum record is one, except for the one that starts the segment.
    package var isSyncMark: Bool { type == .crc && range.lowerBound != 0 }

    package var label: Label {
        switch type {
        case .crc:
            return Label(kind: isSyncMark ? "sync mark" : "start")
        case .metadata:
            return Label(kind: "owner")
        case .snapshot:
            guard let snapshot = try? SnapshotRecord(decoding: data) else { return Label(kind: "snapshot", title: "?") }
            return Label(kind: "snapshot", title: "at \(snapshot.index)")
        case .state:
            guard let state = try? HardState(decoding: data) else { return Label(kind: "state", title: "?") }
            return Label(kind: "state", title: "commit \(state.commit)")
        default:
            guard let entry = try? Entry(decoding: data) else { return Label(kind: "entry", title: "?") }
            return Label(kind: "entry \(entry.index)", title: Self.title(of: entry))
        }
    }

    /// Summarizes the command in a log entry, without revealing values or passwords.
    private static func title(of entry: Entry) -> String {
        if entry.type != .normal { return "members" }
        if entry.data.isEmpty { return "empty" }

        let request = try? InternalRaftRequest(logged: entry.data)
        switch request?.command {
        case .put(let put): return "put \(Typography.printable(put.key, limit: maxKeyLength))"
        case .deleteRange(let range): return "del \(Typography.printable(range.key, limit: maxKeyLength))"
        case .compaction(let compaction): return "compact \(compaction.revision)"
        case .txn: return "txn"
        case .leaseGrant, .leaseRevoke: return "lease"
        default: return "request"
        }
    }
}
