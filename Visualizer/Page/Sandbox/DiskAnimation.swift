// DiskAnimation.swift: records how one member's files change over time, for the page's disk viewer.
//
// Whenever the member's disk has changed, we capture a frame: a map of its newest write-ahead log (WAL) segment and its
// database (StorageMap.swift). A frame is made of pieces, each of which is one WAL record or database page, with its
// bytes and their meaning. Few pieces change from one frame to the next, so frames share them and refer to them by ID.
//
// The database is a copy-on-write B+tree. A commit writes its changes to unused pages, then switches to the new tree by
// overwriting the older of two meta pages. To show that, the viewer distinguishes four kinds of page:
//
//     current     part of the current meta page's tree
//     new         written by a commit in progress, so no meta page leads to it yet
//     replaced    only part of the older meta page's tree, until the next commit starts writing
//     free        all others
//
// The file doesn't say which of its unused pages were just written or replaced, so we compare with earlier frames.
//
// READ NEXT  MachineCommands.swift

import Bytes
import Disk
import Drawing
import Identifiers
import JSON
import RandomGenerator
import Replay
import Simulator
import StorageMap

struct DiskAnimation {
    /// One version of a WAL record or database page. If its bytes change, it's replaced by a piece with a new ID.
    private final class Piece {
        let id: Int
        let bytes: ByteSlice
        let json: String

        init(id: Int, bytes: ByteSlice, json: String) {
            self.id = id
            self.bytes = bytes
            self.json = json
        }
    }

    private struct Frame {
        /// In simulated milliseconds.
        let time: Int
        let json: String
        let pieces: [Piece]
    }

    private struct Page {
        let pieceID: Int
        let number: Int
        /// Whether the page holds a B+tree node, whether or not the current tree uses it.
        let isNode: Bool
    }

    /// The database's piece IDs in the first frame in which a meta page was current.
    private struct Commit {
        let allPages: Set<Int>
        let treePages: Set<Int>
    }

    private struct File {
        /// What a read would return.
        let bytes: ByteSlice
        /// What is guaranteed to survive a power cut.
        let durable: ByteSlice

        func isSynced(_ range: Range<Int>) -> Bool {
            range.upperBound <= durable.count && durable[range] == bytes[range]
        }
    }

    /// The database starts with this many meta pages.
    private static let metaPageCount = 2
    /// How far past the last valid WAL record we show unread bytes. This keeps the JSON small.
    private static let maxUnreadBytes = 4096

    /// The member whose disk is being viewed, or nil if the viewer is closed.
    var member: MemberID? {
        didSet {
            guard member != oldValue else { return }
            isStale = true
            previousPieces = [:]
            commits = [:]
        }
    }

    private var frames: [Frame] = []
    /// The disk that was last captured, and how many changes it had seen by then.
    private var lastCapture: (disk: SimulatedDisk, changes: Int)?
    /// Forces the next capture, even if the disk hasn't changed.
    private var isStale = false
    /// The pieces of the previous frame and of the one being built, keyed by their type and offset.
    private var previousPieces: [String: Piece] = [:]
    private var currentPieces: [String: Piece] = [:]
    /// The pieces in the frame being built that a power cut could lose.
    private var unsyncedPieceIDs: [Int] = []
    private var lastPieceID = 0
    /// Keyed by the piece ID of the commit's meta page.
    private var commits: [Int: Commit] = [:]

    // MARK: - Frames

    /// Adds a frame if the viewed disk has changed.
    mutating func captureFrame(_ cluster: Cluster) {
        // The simulated disk counts each change as a point where it could crash, which gives us a cheap version number.
        let viewed = member.flatMap { cluster.members[$0] }
        let disk = viewed?.disk
        let hasChanged = disk !== lastCapture?.disk || disk?.crashPoints.total != lastCapture?.changes
        guard isStale || hasChanged else { return }
        lastCapture = disk.map { (disk: $0, changes: $0.crashPoints.total) }
        isStale = false

        let json = jsonObject { json in
            guard let viewed else { return json.field("member", "") }
            json.field("member", cluster.name(of: viewed.id))
            writeFiles(of: viewed, to: &json)
        }
        if json != frames.last?.json {
            frames.append(Frame(time: cluster.now, json: json, pieces: Array(currentPieces.values)))
        }
        previousPieces = currentPieces
        currentPieces = [:]
        unsyncedPieceIDs = []

        // Discard old frames along with the old trace events, but keep the one that was showing at the cutoff.
        let cutoff = cluster.now - Sandbox.fullTraceMilliseconds
        while frames.count > 1, frames[1].time < cutoff { frames.removeFirst() }
    }

    /// Forces a new capture. A member that fails to start may leave its disk untouched, yet have an error to show.
    mutating func refresh() { isStale = member != nil }

    /// Writes the frames, followed by one copy of each piece that they refer to.
    func write(to json: inout JSONWriter) {
        json.list("diskFrames", frames) { json, frame in
            json.field("time", frame.time)
            json.key("disk")
            json.raw(json: frame.json)
        }

        var piecesByID: [Int: Piece] = [:]
        for frame in frames {
            for piece in frame.pieces { piecesByID[piece.id] = piece }
        }
        let pieces = piecesByID.values.sorted { $0.id < $1.id }
        json.key("pieces")
        json.raw(json: "[" + pieces.map(\.json).joined(separator: ",") + "]")
    }

    private mutating func writeFiles(of member: SimulatedMember, to json: inout JSONWriter) {
        // To see what's durable, ask for a copy of the disk after a crash that only keeps fsynced data.
        var random = RandomGenerator(seed: 0)
        let disk = member.disk
        let durableDisk = disk.afterCrash(.synced, random: &random)
        func readFile(_ path: String) -> File? {
            guard let bytes = try? disk.contents(of: path, limit: .max) else { return nil }
            return File(bytes: bytes, durable: (try? durableDisk.contents(of: path, limit: .max)) ?? ByteSlice())
        }

        let repairMessage = member.isUp ? member.repairMessage : nil
        json.field("startupError", member.failure ?? "")
        json.field("repairMessage", repairMessage ?? "")

        let wal = WALMap(SimulatedMember.logPath, on: disk)
        if let name = wal.segments.last?.name, let file = readFile(joinPath(SimulatedMember.logPath, name)) {
            json.field("walSegment", name)
            json.numbers("records", addRecords(of: wal, in: file))
        }
        if let file = readFile(SimulatedMember.databasePath) {
            withExtendedLifetime(file) { write(database: file, to: &json) }
        }
        json.numbers("unsyncedIDs", unsyncedPieceIDs)
    }

    // MARK: - Pieces

    /// Adds a byte range to the frame being built and returns its piece ID, reusing the previous frame's piece if the
    /// bytes are the same. Otherwise, it calls `describe` to write the type's own JSON fields and annotate the bytes.
    private mutating func addPiece(
        type: String, range: Range<Int>, of file: File, describe: (inout JSONWriter) -> AnnotatedBytes?
    ) -> Int {
        let cacheKey = "\(type) \(range.lowerBound)"
        let bytes = file.bytes.view[range]

        let piece: Piece
        if let previous = previousPieces[cacheKey], previous.bytes.view == bytes {
            piece = previous
        } else {
            lastPieceID += 1
            let json = jsonObject { json in
                json.field("id", lastPieceID)
                json.field("type", type)
                json.field("start", range.lowerBound)
                json.field("end", range.upperBound)
                json.field("hex", bytes.withoutTrailingZeros.hex)
                let fields = describe(&json)?.fields ?? []
                json.list("fields", fields) { json, field in
                    json.numbers("range", [field.range.lowerBound, field.range.upperBound])
                    json.field("name", field.name)
                    json.field("value", field.value)
                    json.field("role", field.role.rawValue)
                    json.field("revision", field.revision)
                }
            }
            piece = Piece(id: lastPieceID, bytes: ByteSlice(copying: bytes), json: json)
        }

        currentPieces[cacheKey] = piece
        if !file.isSynced(range) { unsyncedPieceIDs.append(piece.id) }
        return piece.id
    }

    // MARK: - The WAL

    /// Adds a WAL segment's records to the frame, and returns their piece IDs in file order.
    private mutating func addRecords(of wal: WALMap, in file: File) -> [Int] {
        var ids = wal.records.map { record in
            addPiece(type: record.isEntry ? "entry" : "record", range: record.range, of: file) { json in
                json.field("title", record.label.title)
                json.field("kind", record.label.kind)
                json.field("isSyncMark", record.isSyncMark ? 1 : 0)
                return AnnotatedBytes(record: file.bytes.view[record.range])
            }
        }
        guard wal.isTorn || wal.isCorrupt else { return ids }

        // The server would stop reading here. Segments are preallocated, so trailing zeros don't count as data.
        let start = wal.records.last?.range.upperBound ?? 0
        let tail = file.bytes.view.dropFirst(start)
        let dataBytes = min(Self.maxUnreadBytes, tail.withoutTrailingZeros.count)

        // Show the bad record with the length its header claims. Without a usable header, stop at the sector's end.
        let bytesLeftInSector = WALMap.sectorBytes - start % WALMap.sectorBytes
        let recordBytes = WALMap.frameBytes(of: tail) ?? min(dataBytes, bytesLeftInSector)
        let badRecord = start..<start + min(tail.count, recordBytes)
        if !badRecord.isEmpty {
            let fields = AnnotatedBytes(record: file.bytes.view[badRecord])
            ids.append(addPiece(type: wal.isTorn ? "torn" : "damaged", range: badRecord, of: file) { _ in fields })
        }

        // Whatever follows it becomes a single piece without annotations.
        let dataEnd = start + dataBytes
        if badRecord.upperBound < dataEnd {
            ids.append(addPiece(type: "unread", range: badRecord.upperBound..<dataEnd, of: file) { _ in nil })
        }
        return ids
    }

    // MARK: - The database

    /// Writes the database's pages, and which of them are current, new or replaced.
    private mutating func write(database file: File, to json: inout JSONWriter) {
        let tree = TreeMap(file.bytes.view)
        let pages = addPages(of: tree, in: file)
        let allIDs = pages.map(\.pieceID)
        let currentIDs = pages.filter { tree.nodes[$0.number] != nil }.map(\.pieceID)
        json.numbers("pages", allIDs)
        json.numbers("currentPageIDs", currentIDs)
        json.field("databaseError", tree.problems.first ?? "")

        // Forget commits whose meta page has been overwritten, and remember the current one the first time we see it.
        let metaIDs = Array(allIDs.prefix(Self.metaPageCount))
        commits = commits.filter { metaIDs.contains($0.key) }
        guard let currentMeta = tree.currentMeta, metaIDs.count == Self.metaPageCount else { return }
        let commit = commits[metaIDs[currentMeta]] ?? Commit(allPages: Set(allIDs), treePages: Set(currentIDs))
        commits[metaIDs[currentMeta]] = commit

        // A node outside the tree is new if it has changed since that commit. That doesn't hold for a corrupt tree.
        let unreachableIDs = pages.filter { $0.isNode && tree.nodes[$0.number] == nil }.map(\.pieceID)
        let newIDs = tree.problems.isEmpty ? unreachableIDs.filter { !commit.allPages.contains($0) } : []

        // Until the next commit starts writing, point out the nodes that the last one replaced.
        let olderMeta = 1 - currentMeta
        var replacedIDs: [Int] = []
        if newIDs.isEmpty, let olderCommit = commits[metaIDs[olderMeta]] {
            replacedIDs = unreachableIDs.filter { olderCommit.treePages.contains($0) }
        }

        json.field("currentMeta", currentMeta)
        json.numbers("newPageIDs", newIDs)
        json.numbers("replacedPageIDs", replacedIDs)
    }

    /// Adds the database's pages to the frame. A node that overflows into further pages becomes a single piece.
    private mutating func addPages(of tree: TreeMap, in file: File) -> [Page] {
        var pages: [Page] = []
        var number = 0
        while number * tree.pageSize < file.bytes.count {
            let node = Self.intactNode(at: number, in: tree)
            let nextNumber = number + (node?.pageCount ?? 1)
            let range = number * tree.pageSize..<min(nextNumber * tree.pageSize, file.bytes.count)
            let nodeType = node?.kind.rawValue ?? "unused"
            let type = number < Self.metaPageCount ? "meta" : nodeType

            let id = addPiece(type: type, range: range, of: file) { json in
                Self.describe(page: number, node: node, in: tree, to: &json)
                return AnnotatedBytes(page: number, file.bytes.view[range], in: tree)
            }
            pages.append(Page(pieceID: id, number: number, isNode: node != nil))
            number = nextNumber
        }
        return pages
    }

    /// Returns the node that starts at a page. Nil if there is none, or if it was freed and the tree has since reused
    /// one of its overflow pages.
    private static func intactNode(at page: Int, in tree: TreeMap) -> PageContent? {
        guard let node = tree.content(of: page) else { return nil }
        let overflowPages = page + 1..<page + node.pageCount
        let isPartlyReused = overflowPages.contains { tree.nodes[$0] != nil }
        return isPartlyReused ? nil : node
    }

    private static func describe(page: Int, node: PageContent?, in tree: TreeMap, to json: inout JSONWriter) {
        json.field("page", page)
        if page < metaPageCount, let meta = tree.metas[page] {
            json.field("transaction", Int(clamping: meta.transaction))
            json.numbers("children", [meta.root])
        } else {
            json.numbers("children", node?.children.map(\.page) ?? [])
        }
        json.list("rows", node?.rows ?? []) { json, row in
            json.field("key", Typography.printable(row.key))
            json.field("revision", Int(clamping: row.revision))
            json.field("isTombstone", row.isTombstone ? 1 : 0)
        }
    }
}

extension ByteView {
    fileprivate var withoutTrailingZeros: ByteView {
        var end = count
        while end > 0, self[end - 1] == 0 { end -= 1 }
        return prefix(end)
    }
}
