// Salvage.swift: recovering keys from files that are too corrupt for a member to start from. START HERE.
//
// A member stores almost everything twice. The write-ahead log (WAL) holds every command with a checksum, but only goes
// back as far as its oldest segment. The database holds the results of all commands since the beginning, but has no
// checksums. So data that's lost from one can often be recovered from the other, or from a backup:
//
//     entry      1 ........ 400 ........ 700  hole  720 ........ 900 .. 903
//     WAL                    |===============|      |=====================|
//     backup     ================| 450
//     database   =========  ======================================| 900         (one page is zeros)
//
// We treat each database as an image of the store as of one log entry. Replaying the entries that follow rolls the
// image forward. Recovery takes three steps:
//
//     1  Start from an empty store or a checksummed backup, and replay the WAL as far as it can be trusted.
//     2  If a database is further ahead, repair it from the other sources and continue from there.
//     3  Replay the rest of the WAL, skipping over holes if there's no other way.
//
// RULES    Salvage-S1  Every recovered key and value comes from a source, and the sources are never modified.
//          Salvage-S2  If a key may differ from what the cluster had, the findings list it or the lost revisions.
//          Salvage-S3  An intact WAL record takes precedence over a database page.
// COST     Reads each source a few times. Keeps about 200 bytes per revision in memory, but no values.
// READ NEXT  StoreImage.swift
// SHOWN BY   SalvageTests, and test_salvage.py, which uses data directories written by etcd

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
    /// Files are classified by name. WAL segments end in ".wal" or ".wal.broken", and Raft snapshots are named after
    /// their term and index. Everything else is treated as a database.
    package var files: [(name: String, bytes: ByteView)] = []
    /// Whether this is a saved snapshot whose checksum is right.
    package var isVerified = false
    /// Whether to recover keys that are found only on free pages, even though they were probably deleted.
    package var trustsFreePages = false

    package init(_ name: String) { self.name = name }

    /// Returns how the report refers to one of the files.
    func label(of file: String) -> String { name.hasSuffix(file) ? name : "\(name), \(file)" }
}

/// A new, empty database file for salvage to write to.
package protocol DatabaseOutput {
    func backend(_ limits: Backend.Limits) throws(StorageError) -> Backend
    func commit(_ backend: inout Backend) throws
}

extension DatabaseFile: DatabaseOutput {}

package enum SalvageError: Error {
    /// The sources contain neither a usable database nor any log entries.
    case nothingFound
    /// The two named sources can't come from the same cluster history, so they mustn't be combined.
    case differentHistories(String, String, because: String)
    /// The requested revision can't be recovered. Suggests the nearest ones that can, and the earliest one.
    case unreachable(before: Revision?, after: Revision?, earliest: Revision?)
}

/// One recovery attempt. The initializer scans the sources, and `run` combines what it found.
package final class Salvage {
    /// Operations that the caller provides, because this module is pure and does no I/O.
    package struct Environment {
        /// Creates a temporary database, to which the log is applied.
        let makeDatabase: () throws -> any DatabaseOutput
        /// Needed because etcd 3.4 writes passwords to its WAL in plain text.
        package var hashPassword: (ByteSlice) -> ByteSlice = { _ in ByteSlice() }
        /// Whether a value breaks the rules of its own format.
        package var isMalformed: (_ value: ByteView, _ key: ByteView) -> Bool = { _, _ in false }
        package var progress: (_ step: String, _ done: Int, _ total: Int) -> Void = { _, _, _ in }

        package init(makeDatabase: @escaping () throws -> any DatabaseOutput) { self.makeDatabase = makeDatabase }
    }

    let environment: Environment
    let log: SalvagedLog
    let databases: [SalvagedDatabase]
    /// The member that wrote the first WAL among the sources. The recovered member replaces it.
    let firstOwner: Metadata?
    lazy var logSummary = LogSummary(log)
    /// The last entry that any database contains.
    lazy var lastDatabaseIndex = databases.compactMap { $0.images.first?.position.index }.max() ?? .zero
    /// Keeps alive any memory outside the source files that recovered rows (stored changes to keys) point into.
    var retainedStorage: [Any] = []
    /// The highest revision that any source shows. A client may have seen it.
    private(set) var highestRevision: Int64 = 1

    package init(_ sources: [SalvageSource], _ environment: Environment) throws {
        self.environment = environment
        var memberLogs: [MemberLog] = []
        var databases: [SalvagedDatabase] = []
        for source in sources {
            var memberLog = try MemberLog(source, progress: environment.progress)
            for file in source.files where !MemberLog.isLogFile(file.name) {
                let database = SalvagedDatabase(file.bytes, named: file.name, in: source, log: memberLog, environment)
                if let image = database.images.first { memberLog.markApplied(image.position) }
                databases.append(database)
            }
            memberLogs.append(memberLog)
        }

        log = try SalvagedLog(merging: memberLogs, images: databases.compactMap(\.images.first))
        firstOwner = memberLogs.compactMap(\.owner).first
        self.databases = databases
    }

    /// Recovers the latest state of the store or, if `limit` is given, the keys it had at that revision.
    package func run(until limit: Revision? = nil) throws -> SalvageResult {
        let unmatchedBackups = try checkSourcesShareHistory()

        // Recover the latest state. Point-in-time recovery needs it too, for the leases and auth data.
        let start = try bestImage(until: nil) ?? fallbackImage()
        var newest = try replay(start, crossingHoles: true)
        addLaterRows(to: &newest)

        highestRevision = max(newest.revision, newest.rows.last?.main ?? 0)
        for image in databases.flatMap(\.images) { highestRevision = max(highestRevision, image.revision) }
        guard let limit = limit?.rawValue else {
            return SalvageResult(newest, tail: logTail(after: newest), unmatchedBackups: unmatchedBackups, by: self)
        }

        // Start over, stopping at the limit. This time we skip step 3, since revisions after a hole are unreliable.
        let closest = try bestImage(until: limit)
        guard var past = closest, past.revision == limit else { throw unreachableError(for: limit, closest: closest) }
        past.copyUnversionedState(of: newest)
        return SalvageResult(past, tail: .chosen, unmatchedBackups: unmatchedBackups, by: self)
    }

    /// Returns the furthest image we can reach without replaying across a hole, or nil if there's nothing to start
    /// from.
    private func bestImage(until limit: Int64?) throws -> StoreImage? {
        // List the candidates, newest first. One that was compacted past the limit can't be rewound to it.
        var images = databases.flatMap(\.images)
        images += databases.filter(\.images.isEmpty).compactMap(imageFromOrphanLeaves)
        if let limit { images.removeAll { $0.completeAfter > limit } }
        images.sort { $0.position.index > $1.position.index }

        // Step 1: get as far as possible with checksummed data alone.
        var verified = log.startsFromEmptyStore ? try replay(.empty, until: limit) : nil
        for backup in images.reversed() where backup.isVerified {
            if let verified, verified.supersedes(backup, until: limit) { continue }
            verified = try replay(backup.truncated(to: limit), until: limit)
        }
        if let verified, limit == nil { try checkDatabases(against: verified) }

        // Step 2: repair each database that might improve on that, and keep the best result.
        var best = verified
        for image in images where !image.isVerified {
            if let best, best.supersedes(image, until: limit) { continue }
            let repaired = try repair(image, verified: verified, until: limit)
            if let best, !repaired.isBetter(than: best, until: limit) { continue }
            best = repaired
        }
        return best
    }

    /// The image to start from when there's no usable database and the WAL doesn't go back to an empty store.
    private func fallbackImage() throws(SalvageError) -> StoreImage {
        guard !log.entries.isEmpty else { throw .nothingFound }
        var image = StoreImage.empty

        // If the first entries are missing, the replay reports the loss. But a restored member's log starts at entry 1
        // even though its store already had keys, so that loss has to be recorded here.
        if log.entries[0].index == 1 { image.warnings.recordHole(nil, at: image.revision) }
        return image
    }

    /// Works out whether the cluster may have accepted writes after the last one that we recovered.
    private func logTail(after image: StoreImage) -> SalvageFindings.LogTail {
        let lastRecovered = image.position.index
        if log.highestCommitIndex > lastRecovered { return .lost(lastRecovered.next...log.highestCommitIndex) }

        // A backup isn't expected to come with a WAL, but a member's database is.
        let hasWAL = log.memberLogs.contains { $0.owner != nil || !$0.entries.isEmpty }
        guard hasWAL else { return databases.allSatisfy(\.isVerified) && !log.isTorn ? .intact : .unknown }

        let lastLogged = log.memberLogs.reduce(log.lastIndex) { max($0, $1.commit) }
        if lastLogged < lastRecovered { return .unknown }
        if log.isTorn { return .torn }
        return log.interruptedEntries == nil ? .intact : .interrupted
    }

    private func unreachableError(for limit: Int64, closest: StoreImage?) -> SalvageError {
        var startRevisions = databases.flatMap(\.images).map { max(1, $0.completeAfter) }
        if log.startsFromEmptyStore { startRevisions.append(1) }
        let nextStart = startRevisions.filter { $0 > limit }.min()
        return .unreachable(
            before: closest.map { Revision(rawValue: $0.revision) },
            after: nextStart.map(Revision.init(rawValue:)),
            earliest: startRevisions.min().map(Revision.init(rawValue:)))
    }
}

extension StoreImage {
    /// Whether the other image has nothing to add to this one.
    fileprivate func supersedes(_ other: StoreImage, until limit: Int64?) -> Bool {
        let isAsRecent = position.index >= other.position.index || (revision > other.revision && other.gaps.isEmpty)
        return warnings.isEmpty && (isAsRecent || revision == limit)
    }

    /// Prefers the image that gets further, and then the one with less severe warnings.
    fileprivate func isBetter(than other: StoreImage, until limit: Int64?) -> Bool {
        if limit != nil, revision != other.revision { return revision > other.revision }
        if limit == nil, position.index != other.position.index { return position.index > other.position.index }
        return warnings.isLessSevere(than: other.warnings)
    }
}
