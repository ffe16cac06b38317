// Corruption.swift: what disks, power failures and people do to the files of a member.
//
// READ NEXT  Verdict.swift

import RandomGenerator

enum Corruption: CaseIterable {
    case logBit, logSector, logCut, logFileMissing, noLog, snapshotFiles
    case databaseBit, databaseSector, zeroedPage, misplacedPage, stalePage, metaPages, databaseCut
    case emptyDatabase, noDatabase, oldDatabase

    var isInLog: Bool { [.logBit, .logSector, .logCut, .logFileMissing, .noLog].contains(self) }
    /// Whether it can leave a page that looks right.
    var canHide: Bool { [.databaseBit, .databaseSector, .stalePage, .misplacedPage].contains(self) }

    func apply(to files: inout MemberFiles, old: [[UInt8]], _ random: inout RandomGenerator) {
        if isInLog {
            let logs = files.keys.filter { $0.hasSuffix(".wal") }.sorted()
            guard let newest = logs.last else { return }
            let name = random.pick([newest, random.pick(logs)])
            for name in self == .noLog ? logs : [name] { files[name] = corruptedLog(files[name] ?? [], &random) }
        } else if self == .snapshotFiles {
            for name in files.keys.sorted() where name.hasSuffix(".snap") {
                files[name] = random.pick([nil, [], [1, 2, 3]])
            }
        } else if let database = files["db"], database.count >= 4 * Self.page {
            files["db"] = corruptDatabase(database, old: old, &random)
        }
    }

    private static let page = 4096

    private func corruptedLog(_ file: [UInt8], _ random: inout RandomGenerator) -> [UInt8]? {
        guard let last = file.lastIndex(where: { $0 != 0 }) else { return file }
        var file = file
        let offset = random.roll(last + 1)
        switch self {
        case .logBit: file[offset] ^= 1 << random.roll(8)
        case .logSector: file.zero(from: offset / 512 * 512, count: random.pick([512, 512, 4096]))
        case .logCut: file.removeLast(file.count - offset)
        default: return nil
        }
        return file
    }

    private func corruptDatabase(_ file: [UInt8], old: [[UInt8]], _ random: inout RandomGenerator) -> [UInt8]? {
        var file = file
        func page(_ number: Int, of file: [UInt8]) -> [UInt8] {
            Array(file.dropFirst(number * Self.page).prefix(Self.page))
        }
        let used = (0..<file.count / Self.page).filter { page($0, of: file) != [UInt8](repeating: 0, count: Self.page) }
        guard !used.isEmpty else { return file }
        let target = random.pick(used)
        let other = random.pick(used)
        let start = target * Self.page
        // Headers are short, and would rarely be hit.
        let offset = start + random.roll(random.pick([64, 512, Self.page]))
        func overwrite(with bytes: [UInt8]) { file.replaceSubrange(start..<start + bytes.count, with: bytes) }
        switch self {
        case .databaseBit: file[offset] ^= 1 << random.roll(8)
        case .databaseSector: file.zero(from: offset / 512 * 512, count: 512)
        case .zeroedPage: file.zero(from: start, count: Self.page)
        case .misplacedPage:
            overwrite(with: page(other, of: file))
            if other != target, random.once(in: 2) { file.zero(from: other * Self.page, count: Self.page) }
        case .stalePage:
            let versions = old.map { page(target, of: $0) }.filter { $0 != page(target, of: file) }
            overwrite(with: versions.last ?? [])
        case .metaPages: file.zero(from: 0, count: 2 * Self.page)
        case .databaseCut: file.removeLast(file.count - offset)
        case .emptyDatabase: return []
        case .oldDatabase: return random.pick(old)
        default: return nil
        }
        return file
    }
}

extension [UInt8] {
    mutating func zero(from start: Int, count length: Int) {
        for offset in start..<Swift.min(count, start + length) { self[offset] = 0 }
    }
}
