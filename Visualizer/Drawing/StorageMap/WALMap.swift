// WALMap.swift: the files of a log, its last records, and why they end.
//
// READ NEXT  TreeMap.swift

package import Bytes
import Diagrams
package import Disk
import EtcdAPI
import Identifiers
import Protobuf
import RaftMessages
import WriteAheadLog

package struct WALMap {
    package struct Record {
        /// Its frame in the file.
        package let range: Range<Int>
        fileprivate let type: RecordType
        fileprivate let data: ByteSlice
    }

    /// The files that were read, oldest first. Only the last one can be corrupt, because reading ends there.
    package private(set) var files: [(name: String, records: Int, bytes: Int)] = []
    /// The valid records in the last `shownBytes` of the last of them.
    package private(set) var records: [Record] = []
    /// Why no record follows, in the words of the server.
    package private(set) var endReason = ""
    /// Whether a start would remove a torn write there, and whether it would refuse.
    package private(set) var isTorn = false
    package private(set) var isCorrupt = false

    package static let sectorBytes = Frame.sectorBytes
    private static let shownBytes = 4096

    package init(_ directory: String, on disk: some Disk) {
        var current: SegmentName?
        var read: [Record] = []
        do throws(LogError) {
            let names = try LogReader.segments(in: directory, on: disk, reachingBackTo: nil)
            let end = try LogReader.walk(names, in: directory, on: disk) { file, record in
                if file != current {
                    files.append((file.description, 0, 0))
                    current = file
                    read = []
                }
                files[files.count - 1].records += 1
                files[files.count - 1].bytes = record.end
                if read.count == 1024 { read.removeFirst(512) }
                let data = ByteSlice(copying: record.data)
                read.append(Record(range: record.offset..<record.end, type: record.type, data: data))
            }
            endReason = end.row.meaning
            isTorn = end.row.verdict == .repair
        } catch {
            endReason = error.description
            isCorrupt = true
            if case .corrupt(_, let corruption) = error, corruption.file != files.last?.name {
                files.append((corruption.file, 0, 0))
                read = []
            }
        }
        let end = files.last?.bytes ?? 0
        records = read.filter { $0.range.upperBound > end - Self.shownBytes }
    }

    /// The length that the frame at the beginning of these bytes claims, even if its checksum is wrong.
    package static func frameBytes(of bytes: ByteView) -> Int? { FrameHeader(bytes)?.frameBytes }
}

extension WALMap.Record {
    package var isEntry: Bool { type == .entry }
    /// Whether this is a checksum record other than the one that starts the segment.
    package var isSyncMark: Bool { type == .crc && range.lowerBound != 0 }

    /// What the record says, and what it is: `put x` and `entry 5`.
    package var label: (title: String, kind: String) {
        switch type {
        case .crc: return ("", isSyncMark ? "sync mark" : "start")
        case .metadata: return ("", "owner")
        case .snapshot: return ((try? SnapshotRecord(decoding: data)).map { "at \($0.index)" } ?? "?", "snapshot")
        case .state: return ((try? HardState(decoding: data)).map { "commit \($0.commit)" } ?? "?", "state")
        default: return (try? Entry(decoding: data)).map { (Self.title(of: $0), "entry \($0.index)") } ?? ("?", "entry")
        }
    }

    /// Values and passwords are left out.
    private static func title(of entry: Entry) -> String {
        if entry.type != .normal { return "members" }
        if entry.data.isEmpty { return "empty" }
        switch (try? InternalRaftRequest(decoding: entry.data))?.command {
        case .put(let put): return "put \(Typography.printable(put.key, limit: 200))"
        case .deleteRange(let range): return "del \(Typography.printable(range.key, limit: 200))"
        case .compaction(let compaction): return "compact \(compaction.revision)"
        case .txn: return "txn"
        case .leaseGrant, .leaseRevoke: return "lease"
        default: return "request"
        }
    }
}
