// Recipes.swift: common sequences of file operations, such as replacing a file atomically.
//
// When a program replaces a small file, a crash must leave either the complete old file or the complete new one.
// Overwriting it could leave a mixture of both. The standard method has four steps:
//
//     1. write `path.tmp`          a crash leaves the old file and an unused temporary file
//     2. fsync the temporary file  its bytes are durable, but it is not visible under `path` yet
//     3. rename it to `path`       atomic: a reader finds either the old or the new file
//     4. fsync the directory       from now on, a crash cannot bring the old file back
//
// Without step 2, the file may be empty after a crash, because the name was saved but the bytes were not. Without step
// 4, the old file may reappear. The tests of the simulated disk leave out each of these two steps and check that this
// happens.
//
// READ NEXT  SimulatedDisk.swift in module Simulator, or FileSystem.swift in module Files.

package import Bytes

extension Disk {
    /// Replaces a small file atomically. After a crash there is the old file or the new one; after this function has
    /// returned, there is always the new one.
    package func replace(_ path: String, with bytes: ByteView, permissions: FilePermissions = .private)
        throws(DiskError)
    {
        let temporary = path + ".tmp"
        var mode = OpenMode.replacing
        mode.permissions = permissions
        let file = try open(temporary, mode)
        try file.write(bytes, at: 0)
        try file.sync()
        try rename(temporary, to: path)
        try syncDirectory(parentPath(of: path))
    }

    /// Reads a whole file. Throws if it is larger than `limit` bytes, so that an unexpected file cannot use up all
    /// memory.
    package func contents(of path: String, limit: Int) throws(DiskError) -> ByteSlice {
        let file = try open(path, .reading)
        let size = try file.size()
        guard size <= limit else { throw DiskError(.read, path, .tooLarge) }
        var buffer = ByteBuffer(capacity: size)
        _ = try file.read(size, at: 0, into: &buffer)
        return buffer.slice()
    }

    /// Creates a directory and all missing parents, and fsyncs the names of all new directories.
    ///
    /// All directories are created before the first fsync. An fsync waits for the disk, and often saves everything that
    /// was created before it, so the later ones are fast.
    package func createDirectories(_ path: String, permissions: FilePermissions = .privateDirectory)
        throws(DiskError)
    {
        // Walk up the path until we reach a directory that exists.
        var missing: [String] = []
        var ancestor = path
        while true {
            if let status = try status(of: ancestor) {
                guard status.isDirectory else { throw DiskError(.mkdir, ancestor, .notADirectory) }
                break
            }
            missing.append(ancestor)
            let parent = parentPath(of: ancestor)
            if parent == ancestor { break }
            ancestor = parent
        }

        // Create the missing ones from the top down, then make their names durable.
        for directory in missing.reversed() {
            do {
                try createDirectory(directory, permissions: permissions)
            } catch {
                // Another process created it in the meantime.
                guard error.kind == .alreadyExists else { throw error }
            }
        }
        for directory in missing.reversed() { try syncDirectory(parentPath(of: directory)) }
    }

    /// Removes a directory with everything in it. This is not atomic: a crash can leave some of it behind.
    package func removeTree(_ path: String) throws(DiskError) {
        for name in try list(path) {
            let child = joinPath(path, name)
            // Try to unlink first. `status` follows symlinks, so checking it first could delete a target's contents.
            do { try remove(child) } catch {
                guard try status(of: child)?.isDirectory == true else { throw error }
                try removeTree(child)
            }
        }
        try removeDirectory(path)
    }
}

/// The directory part of a path: `a/b` for `a/b/c`, `.` for `c`, `/` for `/c`.
package func parentPath(of path: String) -> String {
    // Ignore trailing slashes, then cut the path at its last remaining slash.
    var end = path.utf8.endIndex
    let bytes = path.utf8
    while end > bytes.startIndex, bytes[bytes.index(before: end)] == UInt8(ascii: "/") {
        end = bytes.index(before: end)
    }
    guard end > bytes.startIndex else { return path.isEmpty ? "." : "/" }
    guard let slash = path[..<end].lastIndex(of: "/") else { return "." }
    return slash == path.startIndex ? "/" : String(path[..<slash])
}

/// Adds a `/` between the two if needed.
package func joinPath(_ directory: String, _ name: String) -> String {
    directory.hasSuffix("/") ? directory + name : "\(directory)/\(name)"
}
