// FileSystem.swift: opening, listing, renaming and removing real files and directories.
//
// The storage code accesses files through the Disk module's protocols. This file, OpenFile.swift and MappedFile.swift
// implement them with system calls, and take care of the usual pitfalls:
//
//     interrupted calls (EINTR)     are repeated
//     partial reads and writes      are continued until everything is done
//     child processes               inherit no descriptors, so they cannot keep our locks
//     errors                        become a `DiskError` with the call, the path, the cause and the error number
//
//     FileSystem (names)  --open-->  OpenFile (one descriptor)  --map-->  MappedFile (memory)
//
// The calls are plain pwrite and fdatasync. On a preallocated file we measured a better median and better tail latency
// for them than for io_uring, and the code is easier to read.
//
// On macOS, neither fsync nor fdatasync reaches stable storage, so all of our syncs use F_FULLFSYNC there (platform.c).
//
// READ NEXT  OpenFile.swift

import CFiles
package import Disk
import SystemLibc

/// The file system of this machine. Any thread may use it.
package struct FileSystem: Disk, Sendable {
    /// If false, the syncs of this file system and its files do nothing. That is fast, but a power failure can then
    /// destroy the data. For tests.
    private let syncs: Bool

    package init(syncs: Bool = true) { self.syncs = syncs }

    package func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> OpenFile {
        var flags = O_CLOEXEC | (mode.writable ? O_RDWR : O_RDONLY)
        switch mode.creation {
        case .never: break
        case .ifMissing: flags |= O_CREAT
        case .mustCreate: flags |= O_CREAT | O_EXCL
        }
        if mode.truncating { flags |= O_TRUNC }
        // SAFETY: the path is passed as a C string that is valid until the call returns.
        let descriptor = try retrying(.open, path) {
            unsafe SystemLibc.open(path, flags, mode_t(mode.permissions.rawValue))
        }
        let file = OpenFile(descriptor: descriptor, path: path, syncs: syncs)
        // The system allows opening a directory for reading, but every read then fails. Fail here instead.
        if try file.isDirectory() { throw DiskError(.open, path, .isADirectory, code: EISDIR) }
        return file
    }

    /// Opens a file, a pipe or a terminal for `OpenFile.append`. Creates a file if nothing exists there. Waits until a
    /// pipe has a reader.
    package func openForAppending(_ path: String) throws(DiskError) -> OpenFile {
        let flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC
        // SAFETY: the path is passed as a C string that is valid until the call returns.
        let descriptor = try retrying(.open, path) {
            unsafe SystemLibc.open(path, flags, mode_t(FilePermissions.shared.rawValue))
        }
        return OpenFile(descriptor: descriptor, path: path, syncs: syncs)
    }

    package func createDirectory(_ path: String, permissions: FilePermissions) throws(DiskError) {
        // SAFETY: the path is passed as a C string that is valid until the call returns.
        _ = try retrying(.mkdir, path) { unsafe mkdir(path, mode_t(permissions.rawValue)) }
    }

    package func list(_ path: String) throws(DiskError) -> [String] {
        // SAFETY: the result of opendir is checked, used only until the end of this function, and closed once.
        guard let directory = unsafe opendir(path) else { throw DiskError(.readdir, path, errno: errno) }
        defer { unsafe _ = closedir(directory) }
        var names: [String] = []
        while true {
            errno = 0
            // SAFETY: the entry is valid until the next readdir, and its name is copied before.
            guard let entry = unsafe readdir(directory) else {
                // Nil means the end of the directory or an error. Only errno distinguishes them.
                if errno != 0 { throw DiskError(.readdir, path, errno: errno) }
                break
            }
            // SAFETY: `d_name` is a C string inside the entry, terminated by a zero.
            let name = unsafe withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                unsafe String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    package func status(of path: String) throws(DiskError) -> FileStatus? {
        var metadata = stat()
        do {
            // SAFETY: stat fills the structure and keeps no pointer.
            _ = try retrying(.stat, path) { unsafe stat(path, &metadata) }
        } catch {
            if error.kind == .notFound || error.kind == .notADirectory { return nil }
            throw error
        }
        return FileStatus(metadata)
    }

    /// Returns a file's inode number, which survives a rename but not a copy. Nil if the file can't be examined.
    package func inode(of path: String) -> UInt64? {
        var metadata = stat()
        // SAFETY: stat fills the structure and keeps no pointer.
        return unsafe stat(path, &metadata) == 0 ? UInt64(metadata.st_ino) : nil
    }

    package func rename(_ old: String, to new: String) throws(DiskError) {
        // SAFETY: the paths are passed as C strings that are valid until the call returns.
        _ = try retrying(.rename, old) { unsafe SystemLibc.rename(old, new) }
    }

    package func remove(_ path: String) throws(DiskError) {
        // SAFETY: the path is passed as a C string that is valid until the call returns.
        _ = try retrying(.unlink, path) { unsafe files_unlink(path) }
    }

    package func removeDirectory(_ path: String) throws(DiskError) {
        // SAFETY: the path is passed as a C string that is valid until the call returns.
        _ = try retrying(.rmdir, path) { unsafe rmdir(path) }
    }

    /// `fsync(2)` needs a file descriptor, so the directory is opened for it.
    package func syncDirectory(_ path: String) throws(DiskError) {
        guard syncs else { return }
        let descriptor = try retrying(.syncDirectory, path) {
            // SAFETY: the path is passed as a C string that is valid until the call returns.
            unsafe SystemLibc.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        }
        defer { close(descriptor) }
        _ = try retrying(.syncDirectory, path) { files_sync(descriptor) }
    }
}

extension FileStatus {
    init(_ metadata: stat) {
        self.init(
            size: Int(metadata.st_size), isDirectory: metadata.st_mode & S_IFMT == S_IFDIR,
            permissions: FilePermissions(rawValue: UInt32(metadata.st_mode & 0o777)))
    }
}

/// Repeats a system call while it is interrupted by signals (EINTR). Throws if it fails for another reason.
func retrying<Status: SignedInteger>(
    _ call: DiskError.Call, _ path: String, _ body: () -> Status
) throws(DiskError) -> Status {
    while true {
        let result = body()
        if result != -1 { return result }
        if errno != EINTR { throw DiskError(call, path, errno: errno) }
    }
}

extension FileSystem {
    /// Whether the path exists, as far as we're allowed to find out.
    package func contains(_ path: String) -> Bool { ((try? status(of: path)) ?? nil) != nil }
}
