// LogFile.swift: writes the log to a file, and begins a new one when it is large (`--enable-log-rotation`).
//
//     etcd.log                              the current file
//     etcd-2026-11-20T13-24-23.955.log      an older one. The time is when it was renamed
//     etcd-2026-11-20T09-01-17.023.log.gz   the same, compressed
//
// After a new file has begun, the oldest ones are deleted, as the limits in `--log-rotation-config-json` say. A tool
// such as logrotate can do the same from outside. It must copy and truncate the file, because the server keeps it open.
//
// The file can also be a pipe or a terminal, such as /proc/1/fd/1, the standard output of a container.
//
// IF THE DISK IS FULL, lines are lost. The log must not stop the server.
//
// READ NEXT  ServerVersion.swift
// SHOWN BY  LogTests

internal import Bytes
internal import Disk
internal import Files
internal import ServerSettings
internal import Synchronization
internal import Zlib

/// A file that any thread may append lines to.
final class LogFile: Sendable {
    private let path: String
    private let rotation: LogRotation?
    private let file: Mutex<OpenFile>
    /// Locked while older files are deleted and compressed.
    private let tidying = Mutex(())

    init(_ path: String, _ rotation: LogRotation?) throws(SettingsError) {
        self.path = path
        self.rotation = rotation
        do throws(DiskError) { file = Mutex(try FileSystem().openForAppending(path)) } catch {
            throw SettingsError("couldn't open sink \"\(path)\": \(error.goErrorText)")
        }
    }

    func write(_ line: ByteView) {
        file.withLock { file in
            do throws(DiskError) {
                // Another program may have truncated the file.
                if let rotation, case let end = try file.size(), end > 0, end + line.count > rotation.maxBytes {
                    // If this fails, the log continues in the old file.
                    file = nextFile(rotation, at: SystemClock.wallNanoseconds) ?? file
                }
                try file.append(line)
            } catch {}
        }
    }

    /// Renames the current file, and begins a new one.
    private func nextFile(_ rotation: LogRotation, at now: Int64) -> OpenFile? {
        // This fails if an earlier attempt has renamed the file, but could not open a new one.
        try? FileSystem().rename(path, to: joinPath(parentPath(of: path), older(rotation, now)))
        guard let next = try? FileSystem().openForAppending(path) else { return nil }
        if rotation.compresses {
            // 100 MiB take seconds, and this function blocks all threads that write to the log.
            _ = WorkerThread(named: "log-gzip") { self.tidy(rotation, at: now) }
        } else {
            tidy(rotation, at: now)
        }
        return next
    }

    /// The name of a file that was renamed at this time.
    private func older(_ rotation: LogRotation, _ time: Int64) -> String {
        let name = path.split(separator: "/").last ?? ""
        let dot = name.lastIndex(of: ".") ?? name.endIndex
        let offset = rotation.usesLocalTime ? SystemClock.localOffset(at: time) : 0
        return name[..<dot] + "-" + Self.stamp(time + offset) + name[dot...]
    }

    /// Deletes the older files that are too many or too old, and compresses the others.
    private func tidy(_ rotation: LogRotation, at now: Int64) {
        tidying.withLock { _ in
            let disk = FileSystem()
            let directory = parentPath(of: path)
            // Other logs can have similar names, such as `etcd-1.log`. The names sort by time.
            func shape(_ name: String) -> String { String(name.map { $0.isNumber ? "0" : $0 }) }
            let newest = older(rotation, now)
            let files = Set((try? disk.list(directory)) ?? [])
            let start = newest.prefix(newest.utf8.count - Self.stamp(now).utf8.count)
            // If the server has stopped while it compressed a file, both forms exist.
            let names = Set(files.map { $0.hasSuffix(".gz") ? String($0.dropLast(3)) : $0 })
                .filter { $0.hasPrefix(start) && shape($0) == shape(newest) }.sorted()
            let surplus = rotation.maxFiles == 0 ? 0 : max(0, names.count - rotation.maxFiles)
            let oldest = older(rotation, now - Int64(rotation.maxDays) * 86_400_000_000_000)
            for (position, name) in names.enumerated() {
                let file = joinPath(directory, name)
                if position < surplus || rotation.maxDays > 0 && name < oldest {
                    for end in ["", ".gz"] { try? disk.remove(file + end) }
                } else if rotation.compresses, files.contains(name) {
                    compress(file)
                }
            }
        }
    }

    /// Replaces a file by a compressed one. It consists of several gzip members, so that only a part is in memory.
    private func compress(_ path: String) {
        let disk = FileSystem()
        do throws(DiskError) {
            let source = try disk.open(path, .reading)
            let target = try disk.open(
                path + ".gz", OpenMode(writable: true, creation: .ifMissing, truncating: true, permissions: .shared))
            var from = 0
            var to = 0
            var text = ByteBuffer()
            var packed = ByteBuffer()
            while case let count = try source.read(1 << 20, at: from, into: &text), count > 0 {
                Gzip.compress(text.view, into: &packed)
                try target.write(packed.view, at: to)
                from += count
                to += packed.count
                text.removeAll()
                packed.removeAll()
            }
            try disk.remove(path)
        } catch { try? disk.remove(path + ".gz") }
    }

    /// For example `2026-11-20T13-24-23.955`.
    private static func stamp(_ nanoseconds: Int64) -> String {
        String(RFC3339Time.text(nanoseconds).prefix(23).map { $0 == ":" ? "-" : $0 })
    }
}
