// Salvage.swift: getting the keys out of files from which no member can start. START HERE.
//
// A member stores almost everything twice. The log has each command with a checksum, but only since its oldest file.
// The database has the results since the beginning, but no checksums. What one has lost, the other often still has:
//
//     entry      1 ........ 400 ........ 700  hole  720 ........ 900 .. 903
//     log                    |===============|      |=====================|
//     backup     ================| 450
//     database   =========  ======================================| 900         (one page is zeros)
//
// Each database is an IMAGE of the store at one entry, and the log moves an image forward. The plan has three steps:
//
//     1  Begin with what has checksums, an empty store or a backup, and apply the log as far as it is certain.
//     2  If a database is further, continue with it, after mending it from the other sources.
//     3  Apply the rest of the log, across holes if there is no other way.
//
// RULES    Salvage-S1  every key and value comes from a source, and the sources are only read.
//          Salvage-S2  if a key may differ from the truth, the findings name it, or the revisions that are lost.
//          Salvage-S3  an intact record of the log wins over a page of a database.
// COST     Reads each source a few times. Keeps about 200 bytes for each revision in memory, and no values.
// READ NEXT  StoreImage.swift
// SHOWN BY   SalvageTests, and test_salvage.py with directories that etcd has written

package import Backend
package import Bytes
internal import Disk
package import Identifiers
package import MemberStorage
internal import RaftMessages
internal import WriteAheadLog

/// The files of one member, or a backup. Their bytes must stay valid and unchanged as long as the result is used.
package struct SalvageSource {
    package let name: String
    /// By their names: those of the log end in ".wal", and Raft's snapshots have a position. All others are databases.
    package var files: [(name: String, bytes: ByteView)] = []
    /// Whether this is a saved snapshot whose checksum is right.
    package var isVerified = false
    /// Whether to take keys that only free pages have, although they were probably deleted.
    package var trustsFreePages = false

    package init(_ name: String) { self.name = name }

    func label(of file: String) -> String { name.hasSuffix(file) ? name : "\(name), \(file)" }
}

/// A new database file.
package protocol DatabaseOutput {
    func backend(_ limits: Backend.Limits) throws(StorageError) -> Backend
    func commit(_ backend: inout Backend) throws
}

extension DatabaseFile: DatabaseOutput {}

package enum SalvageError: Error {
    case nothingFound
    case differentHistories(String, String, because: String)
    /// The nearest revisions that can be reached, and the earliest one.
    case unreachable(before: Revision?, after: Revision?, earliest: Revision?)
}

package final class Salvage {
    /// What a pure module cannot do itself.
    package struct Tools {
        /// Creates a temporary database, to which the log is applied.
        let makeDatabase: () throws -> any DatabaseOutput
        /// The log of etcd 3.4 contains passwords as plain text.
        package var hashPassword: (ByteSlice) -> ByteSlice = { _ in ByteSlice() }
        /// Whether a value breaks the rules of its own format.
        package var isMalformed: (_ value: ByteView, _ key: ByteView) -> Bool = { _, _ in false }
        package var progress: (_ step: String, _ done: Int, _ all: Int) -> Void = { _, _, _ in }

        package init(makeDatabase: @escaping () throws -> any DatabaseOutput) { self.makeDatabase = makeDatabase }
    }

    let tools: Tools
    let log: SalvagedLog
    let databases: [DatabasePieces]
    /// The member of the first source with a log. The result takes its place.
    let firstOwner: Metadata?
    lazy var digest = LogDigest(log)
    /// The last entry that any database contains.
    lazy var lastInDatabase = databases.compactMap { $0.images.first?.position.index }.max() ?? .zero
    /// The owners of bytes that are in no source, and to which rows refer.
    var owners: [Any] = []
    /// The highest revision that any source shows. A client may have seen it.
    private(set) var highestRevision: Int64 = 1

    package init(_ sources: [SalvageSource], _ tools: Tools) throws {
        self.tools = tools
        var (logs, databases): ([MemberLog], [DatabasePieces]) = ([], [])
        for source in sources {
            var log = try MemberLog(source, tools)
            for file in source.files where !MemberLog.reads(file.name) {
                let database = DatabasePieces(file.bytes, named: file.name, in: source, beside: log, tools)
                if let image = database.images.first { log.noteApplied(image.position) }
                databases.append(database)
            }
            logs.append(log)
        }
        log = try SalvagedLog(logs, beside: databases.compactMap(\.images.first))
        firstOwner = logs.compactMap(\.owner).first
        self.databases = databases
    }

    /// The store as it was last, or with the keys that it had at the revision `limit`.
    package func run(until limit: Revision? = nil) throws -> Salvaged {
        let unmatched = try checkSourcesBelongTogether()
        var newest = try replay(try bestImage(until: nil) ?? withoutDatabase(), crossingHoles: true)
        addLaterRows(to: &newest)
        highestRevision = databases.flatMap(\.images).reduce(newest.revision) { max($0, $1.revision) }
        highestRevision = max(highestRevision, newest.rows.last?.main ?? 0)
        guard let limit = limit?.rawValue else {
            return Salvaged(newest, end: end(of: newest), unmatched: unmatched, by: self)
        }
        let found = try bestImage(until: limit)
        guard var past = found, past.revision == limit else { throw unreachable(limit, found) }
        past.takeAccounts(of: newest)
        return Salvaged(past, end: .chosen, unmatched: unmatched, by: self)
    }

    /// Steps 1 and 2.
    private func bestImage(until limit: Int64?) throws -> StoreImage? {
        var images = databases.flatMap(\.images)
        images += databases.filter(\.images.isEmpty).compactMap(imageOfStrays)
        images.removeAll { $0.completeAfter > limit ?? .max }
        images.sort { $0.position.index > $1.position.index }
        var sure = log.beginsEmpty ? try replay(.empty, until: limit) : nil
        for backup in images.reversed() where backup.isVerified && sure?.replaces(backup, until: limit) != true {
            sure = try replay(backup.cut(to: limit), until: limit)
        }
        if let sure, limit == nil { try checkDatabases(against: sure) }
        var best = sure
        for image in images where !image.isVerified && best?.replaces(image, until: limit) != true {
            let repaired = try repair(image, after: sure, until: limit)
            if best.map({ repaired.isBetter(than: $0, until: limit) }) ?? true { best = repaired }
        }
        return best
    }

    /// The start for a log that does not begin with an empty store.
    private func withoutDatabase() throws(SalvageError) -> StoreImage {
        guard !log.slots.isEmpty else { throw .nothingFound }
        var image = StoreImage.empty
        // If the first entries are missing, the replay reports them.
        if log.slots[0].index == 1 { image.doubts.noteHole(nil, at: image.revision) }
        return image
    }

    private func end(of image: StoreImage) -> Findings.End {
        let last = image.position.index
        if log.reaches > last { return .lost(last.next...log.reaches) }
        if log.members.contains(where: { $0.owner != nil || !$0.slots.isEmpty }) {
            let reached = log.members.reduce(log.lastIndex) { max($0, $1.commit) }
            if reached < last { return .unknown }
            if log.isTorn { return .torn }
            return log.interrupted == nil ? .intact : .interrupted
        }
        // A backup promises nothing about later writes.
        return databases.allSatisfy(\.isVerified) && !log.isTorn ? .intact : .unknown
    }

    private func unreachable(_ limit: Int64, _ before: StoreImage?) -> SalvageError {
        let starts = databases.flatMap(\.images).map { max(1, $0.completeAfter) } + (log.beginsEmpty ? [1] : [])
        return .unreachable(
            before: before.map { Revision(rawValue: $0.revision) },
            after: starts.filter { $0 > limit }.min().map(Revision.init(rawValue:)),
            earliest: starts.min().map(Revision.init(rawValue:)))
    }
}

extension StoreImage {
    /// Whether the other image has nothing to add to this one.
    fileprivate func replaces(_ other: StoreImage, until limit: Int64?) -> Bool {
        let isLater = position.index >= other.position.index || (revision > other.revision && other.gaps.isEmpty)
        return doubts.isEmpty && (isLater || revision == limit)
    }

    fileprivate func isBetter(than other: StoreImage, until limit: Int64?) -> Bool {
        if limit != nil, revision != other.revision { return revision > other.revision }
        if limit == nil, position.index != other.position.index { return position.index > other.position.index }
        return doubts.weight < other.doubts.weight
    }
}
