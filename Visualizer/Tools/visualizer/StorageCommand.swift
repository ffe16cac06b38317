// StorageCommand.swift: the command `storage`.
//
//     a data directory or a snapshot --> StorageMap --> text or diagram
//
// It changes no file. Like `etcdutl`, it refuses the database of a running server, whose pages change during the walk.

import Bytes
import Diagrams
import Disk
import Files
import Prompts
import StorageMap

extension Visualizer {
    static func drawStorage(_ command: DrawCommand) throws(Failure) {
        guard command.sources.count == 1 else {
            throw Failure(reason: "`storage` needs one data directory, or one snapshot", code: 2)
        }
        let disk = FileSystem()
        let source = command.sources[0]
        func exists(_ path: String) -> FileStatus? { (try? disk.status(of: path)) ?? nil }
        guard let status = exists(source) else { throw Failure(reason: "\(source): no such file or directory") }
        let logPath = joinPath(source, "member/wal")
        let databasePath = status.isDirectory ? joinPath(source, "member/snap/db") : source
        let size = exists(databasePath)?.size ?? 0
        let mapping = size > 0 ? try mapDatabase(databasePath, size: size) : nil
        let log = exists(logPath).map { _ in WALMap(logPath, on: disk) }
        guard log != nil || mapping != nil else {
            throw Failure(
                reason: "\(source) is neither a snapshot nor a data directory with member/wal or member/snap/db")
        }
        defer { withExtendedLifetime(mapping) {} }
        let map = StorageMap(source, log: log, database: mapping.map { $0[0..<$0.count] })
        var output = ByteBuffer()
        switch command.format ?? .txt {
        case .txt: output.append(terminalText(map.text(width: textWidth(command)), command))
        case let format: output = try encoded(map.diagram, as: format)
        }
        try write(output.view, command)
    }

    private static func mapDatabase(_ path: String, size: Int) throws(Failure) -> MappedFile {
        do throws(DiskError) {
            let file = try FileSystem().open(path, .reading)
            if try file.tryLock(.shared) { return try file.map(reserving: size) }
        } catch { throw Failure(reason: error.description) }
        throw Failure(
            reason:
                "\(path) is in use by a running server. Stop it, or draw a snapshot from `etcdctl snapshot save FILE`")
    }
}
