// Corruption.swift: what disks, power failures and people do to the files of a member.
//
// READ NEXT  Verdict.swift

import RandomGenerator

/// One way to corrupt a member's WAL, snapshot files or database.
enum Corruption: CaseIterable {
    case logBit, logSector, logTruncated, logFileMissing, noLog, snapshotFiles
    case databaseBit, databaseSector, zeroedPage, misplacedPage, stalePage, metaPages, databaseTruncated
    case emptyDatabase, noDatabase, oldDatabase

    var isInLog: Bool { [.logBit, .logSector, .logTruncated, .logFileMissing, .noLog].contains(self) }
    /// Whether this can leave a database page that is wrong but well-formed.
    var canBeUndetectable: Bool { [.databaseBit, .databaseSector, .stalePage, .misplacedPage].contains(self) }

    /// Corrupts `files` at a random position. `old` holds earlier versions of the database, oldest first.
    func apply(to files: inout MemberFiles, old: [[UInt8]], _ random: inout RandomGenerator) {
        if isInLog {
            let logs = files.keys.filter { $0.hasSuffix(".wal") }.sorted()
            guard let newest = logs.last else { return }

            // Hit the newest segment at least half the time.
            let name = random.pick([newest, random.pick(logs)])
            for name in self == .noLog ? logs : [name] { files[name] = corruptedLog(files[name] ?? [], &random) }
        } else if self == .snapshotFiles {
            for name in files.keys.sorted() where name.hasSuffix(".snap") {
                // Delete the file, empty it, or replace it with garbage.
                files[name] = random.pick([nil, [], [1, 2, 3]])
            }
        } else if let database = files["db"], database.count >= 4 * Self.pageSize {
            files["db"] = corruptedDatabase(database, old: old, &random)
        }
    }

    private static let pageSize = 4096
    private static let sectorSize = 512

    /// Returns a corrupt copy of a WAL segment, or nil to delete it. The zero padding at its end is never the target.
    private func corruptedLog(_ file: [UInt8], _ random: inout RandomGenerator) -> [UInt8]? {
        guard let last = file.lastIndex(where: { $0 != 0 }) else { return file }
        var file = file
        let offset = random.roll(last + 1)
        switch self {
        case .logBit: file[offset] ^= 1 << random.roll(8)
        case .logSector:
            file.zero(
                from: offset / Self.sectorSize * Self.sectorSize,
                count: random.pick([Self.sectorSize, Self.sectorSize, Self.pageSize]))
        case .logTruncated: file.removeLast(file.count - offset)
        default: return nil
        }
        return file
    }

    /// Returns a corrupt copy of a database file, or nil to delete it. Only nonzero pages are targeted.
    private func corruptedDatabase(_ file: [UInt8], old: [[UInt8]], _ random: inout RandomGenerator) -> [UInt8]? {
        var file = file
        func page(_ number: Int, of file: [UInt8]) -> [UInt8] {
            Array(file.dropFirst(number * Self.pageSize).prefix(Self.pageSize))
        }
        let usedPages = (0..<file.count / Self.pageSize).filter {
            page($0, of: file) != [UInt8](repeating: 0, count: Self.pageSize)
        }
        guard !usedPages.isEmpty else { return file }
        let target = random.pick(usedPages)
        let other = random.pick(usedPages)
        let start = target * Self.pageSize

        // Favor the start of the page, since a uniform offset would rarely hit the short headers there.
        let offset = start + random.roll(random.pick([64, Self.sectorSize, Self.pageSize]))
        func overwrite(with bytes: [UInt8]) { file.replaceSubrange(start..<start + bytes.count, with: bytes) }
        switch self {
        case .databaseBit: file[offset] ^= 1 << random.roll(8)
        case .databaseSector: file.zero(from: offset / Self.sectorSize * Self.sectorSize, count: Self.sectorSize)
        case .zeroedPage: file.zero(from: start, count: Self.pageSize)
        case .misplacedPage:
            // A misdirected write: another page lands here, and may be missing from its own position.
            overwrite(with: page(other, of: file))
            if other != target, random.once(in: 2) { file.zero(from: other * Self.pageSize, count: Self.pageSize) }
        case .stalePage:
            // A lost write: the page reverts to its most recent different contents.
            let versions = old.map { page(target, of: $0) }.filter { $0 != page(target, of: file) }
            overwrite(with: versions.last ?? [])
        case .metaPages: file.zero(from: 0, count: 2 * Self.pageSize)
        case .databaseTruncated: file.removeLast(file.count - offset)
        case .emptyDatabase: return []
        case .oldDatabase: return random.pick(old)
        default: return nil
        }
        return file
    }
}

extension [UInt8] {
    /// Zeroes `length` bytes, stopping at the end of the array.
    mutating func zero(from start: Int, count length: Int) {
        for offset in start..<Swift.min(count, start + length) { self[offset] = 0 }
    }
}
