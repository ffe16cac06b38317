// SnapshotSave.swift: saves a copy of a member's database.
//
// An interrupted backup must not be mistaken for a complete one, so we download to a temporary file and only rename it
// once it is complete and durable:
//
//     member -- chunks --> saved.db.part -- verify, fsync, rename --> saved.db
//
// The temporary file has all of the cluster's secrets, so we remove it if any step fails or the user interrupts us.
//
// READ NEXT  MirrorCommand.swift

internal import Bytes
internal import CommandTree
internal import Disk
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import GoText
internal import OfflineData
internal import Protobuf

let snapshotCommands = Command(
    group: "snapshot", "Manages etcd node snapshots",
    [
        Command(
            "save", taking: "<filename>", "Stores an etcd node backend snapshot to a given file",
            formats: OutputFormat.etcdFormats, example: "etcdctl snapshot save backup.db", run: save),
        .snapshotStatus.removed(in: "3.6", use: "etcdutl snapshot status"),
        .snapshotRestore.removed(in: "3.6", use: "etcdutl snapshot restore"),
    ])

private func save(_ invocation: Invocation) throws(CommandFailure) {
    guard invocation.arguments.count == 1 else {
        throw CommandFailure("snapshot save expects one argument", .arguments)
    }
    let path = invocation.arguments[0]
    try checkTarget(path)
    let connection = try Connection(invocation, loginFailure: .interrupted)
    let endpoints = connection.client.settings.endpoints
    guard endpoints.count == 1 else {
        throw CommandFailure(
            "snapshot must be requested to one selected node, not multiple [\(endpoints.joined(separator: " "))]",
            .interrupted)
    }
    invocation.warnOfStrayComma(in: "endpoints")
    if !FileSystem().contains(parentPath(of: path)) {
        invocation.warnThatGoRejects("a directory that doesn't exist", instead: "Create \(parentPath(of: path)) first")
    }

    let version = try saveAtomically(from: connection, to: path)
    OutputBuffer.write { output in
        output.line("Snapshot saved at \(path)")
        if !version.isEmpty { output.line("Server version \(version)") }
    }
}

/// Rejects a path that the final rename can't or mustn't replace, before we spend time on the download.
private func checkTarget(_ path: String) throws(CommandFailure) {
    // If root named a device such as /dev/null, replacing it would break it system-wide.
    guard !["/dev", "/dev/fd"].contains(parentPath(of: path)) else {
        throw CommandFailure("\(path) is not a regular file, so a snapshot cannot replace it", .arguments)
    }

    // A path such as `backups/` can only be a directory, even if it doesn't exist yet.
    let name = path.split(separator: "/", omittingEmptySubsequences: false).last ?? ""
    let isDirectory = (try? FileSystem().status(of: path))?.isDirectory == true
    guard !isDirectory, !["", ".", ".."].contains(name) else {
        let example = path.isEmpty ? "backup.db" : joinPath(path, "backup.db")
        throw CommandFailure(
            "\(GoText.quoted(path)) is a directory or has no file name", .interrupted,
            hint: "Name the file to create, such as \(example).")
    }
}

/// Downloads a snapshot to `path` by way of a temporary file. Returns its storage version, which may be empty.
private func saveAtomically(from connection: Connection, to path: String) throws(CommandFailure) -> String {
    let disk = FileSystem()
    let temporaryPath = path + ".part"

    // Watching a signal would undo nohup, which ignores it so that we keep running.
    let signals = Signal.allCases.filter { !$0.isIgnored }.map { signal in
        SignalWatch(signal, on: connection.client.loop) {
            try? disk.remove(temporaryPath)
            // Don't use `terminate(bySignal:)`: in a container it exits with 0, as if the backup had succeeded.
            ThisProcess.exit(128 + signal.rawValue)
        }
    }
    defer { withExtendedLifetime(signals) {} }

    let file = try attempt(failingAs: .interrupted) {
        try disk.createDirectories(parentPath(of: path))
        return try disk.open(temporaryPath, .replacing)
    }
    let download = Download(to: file)
    do throws(CommandFailure) {
        try download.run(connection)
        try verifyChecksum(of: temporaryPath)
        try attempt(failingAs: .interrupted) {
            // fsync the data before renaming, so a crash can't leave a partial file under the final name. Syncing the
            // directory then makes the rename itself durable.
            try file.sync()
            try disk.rename(temporaryPath, to: path)
            try disk.syncDirectory(parentPath(of: path))
        }
    } catch {
        try? disk.remove(temporaryPath)
        throw error
    }
    return download.version
}

/// Keeps a corrupt download from replacing an earlier backup.
private func verifyChecksum(of path: String) throws(CommandFailure) {
    do throws(CommandFailure) { try SavedDatabase(path).checkEnding() } catch {
        throw CommandFailure(error.message, .interrupted, hint: "The snapshot arrived corrupt, so it wasn't saved.")
    }
}

/// Streams a snapshot from a member into a file.
private final class Download {
    /// Every database page size is a multiple of this many bytes.
    private static let pageAlignment = 512
    private static let checksumBytes = 32

    private let file: OpenFile
    /// The number of bytes written so far.
    private var size = 0
    /// The storage version of the database. Members before 3.6 do not send it.
    private(set) var version = ""
    /// The first error from decoding or writing a chunk. Later chunks are ignored, and `run` throws it when the stream
    /// ends.
    private var failure: CommandFailure?

    init(to file: OpenFile) { self.file = file }

    /// Blocks until the stream ends. Checks that the size leaves room for a checksum, but doesn't verify the checksum
    /// itself.
    func run(_ connection: Connection) throws(CommandFailure) {
        let showsProgress = StandardStream.error.isTerminal
        let status = connection.client.wait { done in
            connection.client.stream("/etcdserverpb.Maintenance/Snapshot", SnapshotRequest()) { [self] message in
                writeChunk(message)
                if showsProgress { StandardStream.error.write("\r\(GoText.size(Int64(size))) ") }
            } ended: {
                done($0)
            }
        }
        if showsProgress { StandardStream.error.write("\r") }
        guard status.code == .ok else { throw CommandFailure(status, .interrupted) }
        if let failure { throw failure }
        // A complete snapshot is a whole number of database pages followed by a SHA-256 checksum.
        guard size % Self.pageAlignment == Self.checksumBytes else {
            throw CommandFailure("sha256 checksum not found [bytes: \(size)]", .interrupted)
        }
    }

    private func writeChunk(_ message: ByteView) {
        guard failure == nil else { return }
        do {
            let chunk = try SnapshotResponse(decoding: ByteSlice(copying: message))
            try file.write(chunk.blob.view, at: size)
            size += chunk.blob.count
            if version.isEmpty { version = chunk.version }
        } catch { failure = CommandFailure("\(error)", .interrupted) }
    }
}
