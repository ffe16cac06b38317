// DiskAnimation.swift: the open disk after each of its changes.
//
// A STILL is the map of the files at one moment (StorageMap.swift). It consists of PIECES, the records and pages with their
// bytes. Stills share the pieces that have not changed. A piece is synced if it would survive a power cut.
//
// A file does not say which of its unused pages a commit has just written or replaced. The earlier stills do:
//
//     current     in the tree of the current meta page
//     new         written since that meta page was, so no meta page leads to it
//     replaced    only in the tree of the older meta page, until the next commit begins to write
//     free        all others
//
// READ NEXT  MachineCommands.swift

import Bytes
import Diagrams
import Disk
import Identifiers
import JSON
import RandomGenerator
import Replay
import Simulation
import StorageMap

struct DiskAnimation {
    private final class Piece {
        let id: Int
        let bytes: ByteSlice
        let json: String

        init(_ id: Int, _ bytes: ByteSlice, json: String) {
            self.id = id
            self.bytes = bytes
            self.json = json
        }
    }

    /// A file as programs see it, and as it is on the disk for certain.
    private struct File {
        let bytes: ByteSlice
        let durable: ByteSlice

        func isSynced(_ range: Range<Int>) -> Bool {
            range.upperBound <= durable.count && durable[range] == bytes[range]
        }
    }

    /// The member whose disk is open.
    var member: MemberID? {
        didSet {
            if member != oldValue {
                isStale = true
                pieces = [:]
                commits = [:]
            }
        }
    }

    private var stills: [(time: Int, json: String, pieces: [Piece])] = []
    private var inspected: (disk: SimulatedDisk, changes: Int)?
    private var isStale = false
    /// The pieces of the last still and of the one in progress, by their kind and offset.
    private var pieces: [String: Piece] = [:]
    private var taken: [String: Piece] = [:]
    private var unsynced: [Int] = []
    private var pieceCount = 0
    /// By the piece of a meta page: the pieces of all pages when it became current, and those of its tree.
    private var commits: [Int: (all: Set<Int>, tree: Set<Int>)] = [:]

    /// Takes a still if the disk has changed.
    mutating func captureFrame(_ cluster: Cluster) {
        let open = member.flatMap { cluster.members[$0] }
        guard isStale || open?.disk !== inspected?.disk || open?.disk.crashPoints.total != inspected?.changes else {
            return
        }
        inspected = open.map { ($0.disk, $0.disk.crashPoints.total) }
        isStale = false
        let json = Self.object { json in
            json.field("member", open.map { cluster.name(of: $0.id) } ?? "")
            if let open { write(open, to: &json) }
        }
        pieces = taken
        taken = [:]
        unsynced = []
        if json != stills.last?.json { stills.append((cluster.now, json, Array(pieces.values))) }
        while stills.count > 1, stills[1].time < cluster.now - Sandbox.fullTraceMilliseconds { stills.removeFirst() }
    }

    /// A refused start of a wiped member changes nothing on its disk, but it has words to show.
    mutating func refresh() { isStale = member != nil }

    func write(to json: inout JSONWriter) {
        var all: [Int: Piece] = [:]
        for still in stills { for piece in still.pieces { all[piece.id] = piece } }
        json.list("frames", stills) { json, still in
            json.field("time", still.time)
            json.key("disk")
            json.raw(json: still.json)
        }
        json.key("pieces")
        json.raw(json: "[" + all.sorted { $0.key < $1.key }.map { $0.value.json }.joined(separator: ",") + "]")
    }

    private static func object(_ write: (inout JSONWriter) -> Void) -> String {
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        write(&json)
        json.endObject()
        let buffer = json.finish()
        return buffer.view.lossyText
    }

    private mutating func write(_ member: SimulatedMember, to json: inout JSONWriter) {
        var random = RandomGenerator(seed: 0)
        let disk = member.disk
        let durable = member.disk.afterCrash(.synced, random: &random)
        func file(_ path: String) -> File? {
            guard let bytes = try? disk.contents(of: path, limit: .max) else { return nil }
            return File(bytes: bytes, durable: (try? durable.contents(of: path, limit: .max)) ?? ByteSlice())
        }
        json.field("failure", member.failure ?? "")
        json.field("repair", member.isUp ? member.repairMessage ?? "" : "")
        let log = WALMap(SimulatedMember.logPath, on: disk)
        if let name = log.files.last?.name, let file = file(joinPath(SimulatedMember.logPath, name)) {
            json.field("log", name)
            json.numbers("records", records(of: log, in: file))
        }
        if let file = file(SimulatedMember.databasePath) {
            withExtendedLifetime(file) { write(database: file, to: &json) }
        }
        json.numbers("unsynced", unsynced)
    }

    /// Returns the piece with these bytes. `describe` writes what a new one needs, except for its bytes.
    private mutating func piece(
        _ kind: String, _ range: Range<Int>, of file: File, describe: (inout JSONWriter) -> AnnotatedBytes?
    ) -> Int {
        let cacheKey = "\(kind) \(range.lowerBound)"
        let bytes = file.bytes.view[range]
        var piece = pieces[cacheKey]
        if piece?.bytes.view != bytes {
            pieceCount += 1
            let json = Self.object { json in
                json.field("id", pieceCount)
                json.field("type", kind)
                json.field("start", range.lowerBound)
                json.field("end", range.upperBound)
                json.field("hex", bytes.withoutLastZeros.hex)
                let fields = describe(&json)?.all ?? []
                json.list("fields", fields) { json, field in
                    json.numbers("range", [field.range.lowerBound, field.range.upperBound])
                    json.field("name", field.name)
                    json.field("value", field.value)
                    json.field("role", field.role.rawValue)
                    json.field("revision", field.revision)
                }
            }
            piece = Piece(pieceCount, ByteSlice(copying: bytes), json: json)
        }
        taken[cacheKey] = piece
        if !file.isSynced(range) { unsynced.append(piece!.id) }
        return piece!.id
    }

    /// After the valid records come the one at which the server stops, and the bytes that it does not read.
    private mutating func records(of log: WALMap, in file: File) -> [Int] {
        var ids = log.records.map { record in
            piece(record.isEntry ? "entry" : "record", record.range, of: file) { json in
                json.field("title", record.label.title)
                json.field("kind", record.label.kind)
                json.field("isSyncMark", record.isSyncMark ? 1 : 0)
                return AnnotatedBytes(record: file.bytes.view[record.range])
            }
        }
        guard log.isTorn || log.isCorrupt else { return ids }
        let start = log.records.last?.range.upperBound ?? 0
        let rest = file.bytes.view.dropFirst(start)
        let written = start + min(4096, rest.withoutLastZeros.count)
        let end =
            start
            + min(
                rest.count,
                WALMap.frameBytes(of: rest) ?? min(written - start, WALMap.sectorBytes - start % WALMap.sectorBytes))
        for (kind, range) in [(log.isTorn ? "torn" : "damaged", start..<end), ("unread", end..<max(end, written))]
        where !range.isEmpty {
            let fields = kind == "unread" ? nil : AnnotatedBytes(record: file.bytes.view[range])
            ids.append(piece(kind, range, of: file) { _ in fields })
        }
        return ids
    }

    private mutating func write(database file: File, to json: inout JSONWriter) {
        let tree = TreeMap(file.bytes.view)
        var page = 0
        var pages = [(id: Int, number: Int, isNode: Bool)]()
        while page * tree.pageSize < file.bytes.count {
            // A free node may have lost its further pages to the tree.
            var node = tree.content(of: page)
            if let count = node?.pages, (page + 1..<page + count).contains(where: { tree.nodes[$0] != nil }) {
                node = nil
            }
            let end = page + (node?.pages ?? 1)
            let range = page * tree.pageSize..<min(end * tree.pageSize, file.bytes.count)
            let id = piece(page < 2 ? "meta" : node?.kind.rawValue ?? "unused", range, of: file) { json in
                Self.describe(page: page, node, in: tree, to: &json)
                return AnnotatedBytes(page: page, file.bytes.view[range], in: tree)
            }
            pages.append((id, page, node != nil))
            page = end
        }
        let current = pages.filter { tree.nodes[$0.number] != nil }.map(\.id)
        commits = commits.filter { commit in pages.prefix(2).contains { $0.id == commit.key } }
        json.numbers("pages", pages.map(\.id))
        json.numbers("current", current)
        json.field("problem", tree.problems.first ?? "")
        guard let meta = tree.currentMeta, pages.count > 1 else { return }
        let commit = commits[pages[meta].id] ?? (all: Set(pages.map(\.id)), tree: Set(current))
        commits[pages[meta].id] = commit
        let others = pages.filter { $0.isNode && tree.nodes[$0.number] == nil }.map(\.id)
        let new = tree.problems.isEmpty ? others.filter { !commit.all.contains($0) } : []
        json.field("meta", meta)
        json.numbers("new", new)
        json.numbers(
            "replaced", new.isEmpty ? others.filter { commits[pages[1 - meta].id]?.tree.contains($0) == true } : [])
    }

    private static func describe(page: Int, _ node: PageContent?, in tree: TreeMap, to json: inout JSONWriter) {
        json.field("page", page)
        let meta = page < 2 ? tree.metas[page] : nil
        if let meta { json.field("transaction", Int(clamping: meta.transaction)) }
        json.numbers("children", meta.map { [$0.root] } ?? node?.children.map(\.page) ?? [])
        json.list("rows", node?.rows ?? []) { json, row in
            json.field("key", Typography.printable(row.key))
            json.field("revision", Int(clamping: row.revision))
            json.field("isTombstone", row.isTombstone ? 1 : 0)
        }
    }
}

extension ByteView {
    fileprivate var withoutLastZeros: ByteView {
        var end = count
        while end > 0, self[end - 1] == 0 { end -= 1 }
        return prefix(end)
    }
}

extension JSONWriter {
    mutating func numbers(_ name: StaticString, _ numbers: [Int]) {
        key(name)
        beginArray()
        for value in numbers { number(value) }
        endArray()
    }
}
