// SystemErrors.swift: maps errno values to the kinds of `DiskError`.
//
// Linux has more than a hundred error numbers, but a program that stores data can react sensibly to only about a
// dozen. The original number is kept in the error for operators and bug reports.
//
// READ NEXT  FreeMemory.swift

import Disk
import SystemLibc

extension DiskError {
    /// `number` is the value of `errno` after the call.
    init(_ call: Call, _ path: String, errno number: Int32) {
        let kind: Kind =
            switch number {
            case ENOENT: .notFound
            case EEXIST: .alreadyExists
            case ENOTDIR: .notADirectory
            case EISDIR: .isADirectory
            case ENOTEMPTY: .notEmpty
            case EACCES, EPERM: .notPermitted
            case EROFS: .readOnly
            // The descriptor was opened only for reading. EBADF cannot mean that it was closed, because of Files-S1.
            case EBADF where call == .write || call == .truncate || call == .fallocate: .readOnly
            // ftruncate returns EINVAL if the file was opened only for reading.
            case EINVAL where call == .truncate: .readOnly
            case ENOSPC, EDQUOT: .noSpace
            case EIO: .inputOutput
            case EMFILE, ENFILE: .tooManyOpenFiles
            case EFBIG: .tooLarge
            case ENOMEM where call == .mmap: .tooLarge
            case EBUSY: .inUse
            case EXDEV: .otherDevice
            // The first two are the same number on Linux, but not on macOS.
            case ENOTSUP, EOPNOTSUPP, ENOSYS, EINVAL: .notSupported
            default: .other
            }
        self.init(call, path, kind, code: number)
    }
}
