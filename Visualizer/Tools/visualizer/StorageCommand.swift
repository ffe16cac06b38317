// StorageCommand.swift: `visualizer storage`, which shows how a member's data is laid out on disk.
//
// The source is either a data directory, which has a write-ahead log (WAL) and a database, or a snapshot, which is just
// a database file. `StorageMap` identifies the WAL records and database pages, and presents them as text or a diagram.
//
// The subcommand only reads these files. Like `etcdutl`, it refuses to open a running server's database, because the
// pages could change while we're reading them.

import Bytes
import Commands
import Disk
import Drawing
import Files
import StorageMap

extension Visualizer {
    static func drawStorage(_ command: DrawCommand) throws(Failure) {
        guard command.sources.count == 1 else {
            throw Failure(reason: "`storage` needs one data directory, or one snapshot", code: .usage)
        }
        let disk = FileSystem()
        let source = command.sources[0]
        func status(of path: String) -> FileStatus? { try? disk.status(of: path) }
        guard let sourceStatus = status(of: source) else {
            throw Failure(reason: "\(source): no such file or directory")
        }

        // Open whichever of the database and the WAL exist. One is enough.
        let databasePath = sourceStatus.isDirectory ? joinPath(source, "member/snap/db") : source
        let databaseSize = status(of: databasePath)?.size ?? 0
        let database = databaseSize > 0 ? try mapDatabase(databasePath, size: databaseSize) : nil
        let walPath = joinPath(source, "member/wal")
        let wal = status(of: walPath) != nil ? WALMap(walPath, on: disk) : nil
        guard wal != nil || database != nil else {
            throw Failure(
                reason: "\(source) is neither a snapshot nor a data directory with member/wal or member/snap/db")
        }

        // `databaseBytes` points into the memory mapping, so keep that alive until we're done.
        defer { withExtendedLifetime(database) {} }
        let databaseBytes = database.map { file in file[0..<file.count] }
        let storage = StorageMap(source, log: wal, database: databaseBytes)

        switch command.format ?? .txt {
        case .txt: try write(page: storage.text(width: textWidth(command)), command)
        case let format:
            try write(storage.diagram, as: format, command)
            printHints(storage.hints)
        }
    }

    /// Memory-maps the database file. Fails if a running server holds its lock.
    private static func mapDatabase(_ path: String, size: Int) throws(Failure) -> MappedFile {
        do throws(DiskError) {
            let file = try FileSystem().open(path, .reading)
            if try file.tryLock(.shared) { return try file.map(reserving: size) }
        } catch {
            throw Failure(reason: error.description)
        }
        throw Failure(
            reason:
                "\(path) is in use by a running server. Stop it, or draw a snapshot from `etcdctl snapshot save FILE`")
    }
}
