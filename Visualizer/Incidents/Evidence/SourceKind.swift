// SourceKind.swift: tells etcd's own files apart from everything else that a user might pass as a source.
//
// A member keeps its data like this, and users point at any level of it, or at a backup:
//
//     n1.etcd/                    a data directory
//         member/                 ...which we also recognize by this subdirectory
//             snap/db             a database. `etcdctl snapshot save` writes a copy with a checksum
//             snap/*.snap         the cluster's membership at some log index, without any keys
//             wal/*.wal           the write-ahead log (WAL)
//
// We only look at names and at a file's first bytes. Whether the contents are intact is for their reader to say.
//
// READ NEXT  SourceLoader.swift

import Bytes
import Disk
import Files

package enum SourceKind: Equatable {
    /// A data directory. The path is that of the directory with `snap` and `wal` in it, normally `member`.
    case dataDirectory(member: String)
    /// A snapshot, or a member's `db` file.
    case database
    /// Some other part of a data directory, which isn't enough on its own: `snap`, `wal`, a .snap file or a segment.
    case partOfDataDirectory
    /// A compressed file or a tar archive.
    case archive
    /// Anything else, such as a trace, a log or a path that doesn't exist.
    case other

    private static let disk = FileSystem()
    private static let sampleBytes = 32 << 10
    private static let archiveSuffixes = [".tar", ".tgz", ".gz", ".xz", ".bz2", ".zst", ".zip"]

    /// The magic number of bbolt, etcd's database format. It follows the first page's header.
    private static let boltMagic: ByteSlice = [0xED, 0xDA, 0x0C, 0xED]
    private static let boltMagicOffset = 16

    package init(of path: String) {
        guard let status = try? Self.disk.status(of: path) else {
            self = .other
            return
        }
        self = status.isDirectory ? Self.kind(ofDirectory: path) : Self.kind(ofFile: path, size: status.size)
    }

    private static func kind(ofDirectory path: String) -> SourceKind {
        if let member = [joinPath(path, "member"), path].first(where: isMemberDirectory) {
            return .dataDirectory(member: member)
        }
        let names = (try? disk.list(path)) ?? []
        return names.contains { $0 == "db" || $0.hasSuffix(".wal") } ? .partOfDataDirectory : .other
    }

    private static func kind(ofFile path: String, size: Int) -> SourceKind {
        // Don't open a pipe or a device, which has no size and could block. The name counts too, so that a database
        // with a corrupt header is reported as corrupt.
        if (size > 0 && hasBoltHeader(path)) || path.hasSuffix(".db") || path.hasSuffix("snap/db") { return .database }
        if path.hasSuffix(".wal") || path.hasSuffix(".snap") { return .partOfDataDirectory }
        return archiveSuffixes.contains(where: path.hasSuffix) ? .archive : .other
    }

    /// Either a database or a WAL is enough, since an incident may have destroyed the other.
    private static func isMemberDirectory(_ path: String) -> Bool {
        if (try? disk.status(of: joinPath(path, "snap/db"))) != nil { return true }
        guard let names = try? disk.list(joinPath(path, "wal")) else { return false }
        return names.contains { $0.hasSuffix(".wal") }
    }

    /// Whether a file starts like the log of an etcd server.
    package static func isServerLog(_ path: String) -> Bool {
        var start = ByteBuffer()
        _ = try? disk.open(path, .reading).read(sampleBytes, at: 0, into: &start)
        return !ServerLogParser(start.slice(), file: path).processes.isEmpty
    }

    private static func hasBoltHeader(_ path: String) -> Bool {
        var header = ByteBuffer()
        _ = try? disk.open(path, .reading).read(boltMagicOffset + boltMagic.count, at: 0, into: &header)
        return header.view.find(boltMagic.view) == boltMagicOffset
    }
}
