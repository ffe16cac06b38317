// LogFile.swift: appends the server's logs to a file, and optionally rotates it.
//
// With `--enable-log-rotation`, a file that reaches its size limit is renamed to a backup and we start a new one. Old
// backups are then pruned or compressed, according to `--log-rotation-config-json`:
//
//     etcd.log                              The current file.
//     etcd-2026-11-20T13-24-23.955.log      A backup, named for the time it was rotated.
//     etcd-2026-11-20T09-01-17.023.log.gz   A compressed backup.
//
// An external tool such as logrotate works too, but it has to copy and truncate the file, because we keep it open. The
// path can also be a pipe or a terminal, such as /proc/1/fd/1, a container's standard output.
//
// Logging must never stop the server, so write errors are ignored. If the disk is full, lines are lost.
//
// READ NEXT  LogQueue.swift
// SHOWN BY   LogTests

internal import Bytes
internal import Disk
internal import Files
internal import GzipCoding
internal import ServerSettings
internal import Synchronization

/// A file that any thread may append lines to.
final class LogFile: Sendable {
    private static let gzipSuffix = ".gz"
    private static let compressionChunkBytes = 1 << 20
    private static let nanosecondsPerDay: Int64 = 86_400_000_000_000

    private let path: String
    /// Nil if rotation is off.
    private let rotation: LogRotation?
    private let file: Mutex<OpenFile>
    /// Held while pruning and compressing, since the next rotation can come before that has finished.
    private let backupLock = Mutex(())

    init(_ path: String, _ rotation: LogRotation?) throws(SettingsError) {
        self.path = path
        self.rotation = rotation
        do throws(DiskError) { file = Mutex(try FileSystem().openForAppending(path)) } catch {
            throw SettingsError("couldn't open sink \"\(path)\": \(error.goErrorText)")
        }
    }

    var isRegularFile: Bool { file.withLock { $0.isRegularFile } }

    func write(_ line: ByteView) {
        file.withLock { file in
            do throws(DiskError) {
                if let rotation {
                    // Ask for the size every time, because another process may have truncated the file.
                    let size = try file.size()
                    if size > 0, size + line.count > rotation.maxBytes {
                        // If rotation fails, keep writing to the old file.
                        file = rotate(rotation, at: SystemClock.wallNanoseconds) ?? file
                    }
                }
                try file.append(line)
            } catch {}
        }
    }

    /// Renames the current file to a backup and returns a new file, or nil if it can't be opened.
    private func rotate(_ rotation: LogRotation, at now: Int64) -> OpenFile? {
        // Carry on if the rename fails. An earlier attempt may have renamed the file and then failed to open a new one.
        try? FileSystem().rename(path, to: joinPath(parentPath(of: path), backupName(rotation, at: now)))
        guard let newFile = try? FileSystem().openForAppending(path) else { return nil }
        if rotation.compresses {
            // Compressing 100 MiB takes seconds, and we're holding the lock that every logging thread needs.
            _ = WorkerThread(named: "log-gzip") { self.pruneAndCompress(rotation, at: now) }
        } else {
            pruneAndCompress(rotation, at: now)
        }
        return newFile
    }

    /// What goes before and after the timestamp in a backup's name, such as "etcd-" and ".log".
    private var backupNameParts: (prefix: String, suffix: String) {
        let name = path.split(separator: "/").last ?? ""
        let dot = name.lastIndex(of: ".") ?? name.endIndex
        return ("\(name[..<dot])-", String(name[dot...]))
    }

    /// The name for a backup made at `time`, in nanoseconds since 1970.
    private func backupName(_ rotation: LogRotation, at time: Int64) -> String {
        let (prefix, suffix) = backupNameParts
        let offset = rotation.usesLocalTime ? SystemClock.localOffset(at: time) : 0
        return prefix + Self.timestamp(time + offset) + suffix
    }

    /// Deletes the backups that exceed the count or age limit, and compresses the rest if that's enabled.
    private func pruneAndCompress(_ rotation: LogRotation, at now: Int64) {
        backupLock.withLock { _ in
            let disk = FileSystem()
            let directory = parentPath(of: path)
            let fileNames = Set((try? disk.list(directory)) ?? [])
            let backups = backupNames(among: fileNames, rotation, at: now)

            // Backup names sort by time, so we can check a backup's age by comparing names. A limit of 0 means none.
            let surplus = rotation.maxFiles == 0 ? 0 : max(0, backups.count - rotation.maxFiles)
            let oldestNameToKeep = backupName(rotation, at: now - Int64(rotation.maxDays) * Self.nanosecondsPerDay)
            for (position, name) in backups.enumerated() {
                let backupPath = joinPath(directory, name)
                let isExpired = rotation.maxDays > 0 && name < oldestNameToKeep
                if position < surplus || isExpired {
                    try? disk.remove(backupPath)
                    try? disk.remove(backupPath + Self.gzipSuffix)
                } else if rotation.compresses, fileNames.contains(name) {
                    compress(backupPath)
                }
            }
        }
    }

    /// Picks this file's backups out of a directory listing. Returns their names without ".gz", oldest first.
    private func backupNames(among fileNames: Set<String>, _ rotation: LogRotation, at now: Int64) -> [String] {
        // Other servers' logs can have similar names, such as etcd-1.log. A name only counts if it differs from our
        // newest backup's in nothing but the timestamp's digits.
        func maskingDigits(_ name: String) -> String { String(name.map { $0.isNumber ? "0" : $0 }) }
        let newest = backupName(rotation, at: now)
        let (prefix, suffix) = backupNameParts

        // If the server stopped while compressing a backup, both forms exist. The set counts them once.
        var backups: Set<String> = []
        for var name in fileNames {
            if name.hasSuffix(Self.gzipSuffix) { name.removeLast(Self.gzipSuffix.count) }
            guard name.hasPrefix(prefix), name.hasSuffix(suffix) else { continue }
            if maskingDigits(name) == maskingDigits(newest) { backups.insert(name) }
        }
        return backups.sorted()
    }

    /// Replaces a file with a gzipped copy. If that fails, the original stays.
    private func compress(_ path: String) {
        let disk = FileSystem()
        let compressedPath = path + Self.gzipSuffix
        do throws(DiskError) {
            let source = try disk.open(path, .reading)
            let target = try disk.open(
                compressedPath, OpenMode(writable: true, creation: .ifMissing, truncating: true, permissions: .shared))

            // Concatenated gzip streams form a valid gzip file, so we only need one chunk in memory at a time.
            var readOffset = 0
            var writeOffset = 0
            var chunk = ByteBuffer()
            var compressed = ByteBuffer()
            while true {
                let bytesRead = try source.read(Self.compressionChunkBytes, at: readOffset, into: &chunk)
                guard bytesRead > 0 else { break }
                Gzip.compress(chunk.view, into: &compressed)
                try target.write(compressed.view, at: writeOffset)
                readOffset += bytesRead
                writeOffset += compressed.count
                chunk.removeAll()
                compressed.removeAll()
            }
            try disk.remove(path)
        } catch { try? disk.remove(compressedPath) }
    }

    /// Formats a time for use in a file name, such as `2026-11-20T13-24-23.955`.
    private static func timestamp(_ nanoseconds: Int64) -> String {
        let time = RFC3339Time.text(nanoseconds).prefix("YYYY-MM-DDThh:mm:ss.mmm".count)
        return String(time.map { $0 == ":" ? "-" : $0 })
    }
}
