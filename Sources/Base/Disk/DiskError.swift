// DiskError.swift: file system errors.
//
// An error has three audiences. The calling code checks its `kind`, to tell a missing file from a failing disk. An
// operator needs the path and a suggested remedy. A developer needs the system call and its error number.
//
// READ NEXT  Recipes.swift.

package struct DiskError: Error, Hashable, Sendable {
    /// The operation that failed, named after its system call.
    package enum Call: String, Hashable, Sendable, CaseIterable {
        case open, mkdir, readdir, stat, rename, unlink, rmdir
        case read, write, fdatasync, fsync, truncate, fallocate
        case lock, mmap
        case syncDirectory = "fsync (directory)"
    }

    /// The causes that callers or operators handle differently.
    package enum Kind: Hashable, Sendable {
        /// ENOENT.
        case notFound
        /// EEXIST.
        case alreadyExists
        /// ENOTDIR: a part of the path is not a directory.
        case notADirectory
        /// EISDIR: the path names a directory, but a file was expected.
        case isADirectory
        /// ENOTEMPTY: the directory cannot be removed or replaced while it contains files.
        case notEmpty
        /// EACCES or EPERM.
        case notPermitted
        /// EROFS: the file system is read only. Or EBADF: the file was opened only for reading.
        case readOnly
        /// ENOSPC or EDQUOT.
        case noSpace
        /// EIO: the device failed.
        case inputOutput
        /// EMFILE or ENFILE.
        case tooManyOpenFiles
        /// EFBIG, or ENOMEM from mmap: larger than the system or the reserved address range allows.
        case tooLarge
        /// EBUSY: a mount point cannot be renamed, replaced or removed.
        case inUse
        /// EXDEV: the two paths are on different file systems.
        case otherDevice
        /// EOPNOTSUPP, ENOSYS or EINVAL: the file system does not support this operation.
        case notSupported
        /// The simulated machine has crashed. To continue, create a new disk from the data that survived the crash.
        case crashed
        /// Any other error. See `code`.
        case other
    }

    package var call: Call
    package var path: String
    package var kind: Kind
    /// The `errno` of the system call, or 0 if no system call was made.
    package var code: Int32

    package init(_ call: Call, _ path: String, _ kind: Kind, code: Int32 = 0) {
        self.call = call
        self.path = path
        self.kind = kind
        self.code = code
    }
}

extension DiskError: CustomStringConvertible {
    /// For example `write /data/wal: no space is left on the device (errno 28); free ...`
    package var description: String {
        let number = code == 0 ? "" : " (errno \(code))"
        let advice = if let remedy { "; \(remedy)" } else { "" }
        return "\(call.rawValue) \(path): \(meaning)\(number)\(advice)"
    }

    private var meaning: String {
        switch kind {
        case .notFound: "there is no such file or directory"
        case .alreadyExists: "it already exists"
        case .notADirectory: "a part of the path is not a directory"
        case .isADirectory: "it is a directory"
        case .notEmpty: "the directory is not empty"
        case .notPermitted: "permission denied"
        case .readOnly: "the file or its file system is read only"
        case .noSpace: "no space is left on the device"
        case .inputOutput: "the device reports an error"
        case .tooManyOpenFiles: "too many files are open"
        case .tooLarge: "it is larger than the system or the reserved address range allows"
        case .inUse: "the directory is a mount point, or the system is using it"
        case .otherDevice: "the two paths are on different file systems"
        case .notSupported: "the file system does not support this operation"
        case .crashed: "the simulated machine has crashed"
        case .other: "the system call failed"
        }
    }

    /// What the operator should do, or nil if we have no advice.
    package var remedy: String? {
        switch kind {
        case .noSpace: "free space or enlarge the disk, then start again"
        case .inputOutput:
            "the latest writes may be lost, even if they can still be read; "
                + "stop using this disk and replace the member"
        case .notPermitted: "check the owner and the permissions of the path"
        case .tooManyOpenFiles: "raise the open file limit (ulimit -n)"
        case .inUse: "use a new directory below the mount point"
        // A directory can replace another one, but not a symbolic link to it.
        case .notADirectory where call == .rename: "if it is a symbolic link, use the path of its target"
        case .readOnly: "mount the file system writable"
        default: nil
        }
    }
}
