// WatchedFiles.swift: decides when certificate files need to be loaded again.
//
// Parsing the files for every connection would be slow, so we only load them when `stat` shows a change. But a load can
// also fail for reasons that `stat` doesn't show, such as running out of file descriptors. So files that failed to load
// are retried once a second, whether or not they look different.
//
// READ NEXT  TLSSession.swift

internal import SystemLibc

/// Files that are loaded together, such as a certificate and its key.
struct WatchedFiles {
    private static let retryNanoseconds: UInt64 = 1_000_000_000

    private let paths: [String]
    /// The versions of the files that we last tried to load.
    private var stamps: [FileStamp]
    /// When the next retry, and the next warning, is due. Nil if the last load succeeded.
    private var retryTime: UInt64?

    /// Create this before the first load, so that a change during that load isn't missed. Empty paths are ignored.
    init(_ paths: String...) {
        self.paths = paths.filter { !$0.isEmpty }
        stamps = self.paths.map(FileStamp.init)
    }

    /// Calls `load` if the files have changed or a retry is due. Returns the outcome if it should be logged, which for
    /// continued failures is once a second. `now` is in nanoseconds.
    mutating func reloadIfNeeded(at now: UInt64, _ load: () throws(TLSError) -> Void) -> Result<Void, TLSError>? {
        let latest = paths.map(FileStamp.init)
        let isRetryDue = retryTime.map { now >= $0 } ?? false
        guard latest != stamps || isRetryDue else { return nil }
        stamps = latest
        do {
            try load()
            retryTime = nil
            return .success(())
        } catch {
            guard retryTime == nil || isRetryDue else { return nil }
            retryTime = now + Self.retryNanoseconds
            return .failure(error)
        }
    }
}

/// Identifies a version of a file, without reading its content.
private struct FileStamp: Hashable {
    /// The time of the last change to the file's content, owner or mode (its ctime).
    private var seconds = 0
    private var nanoseconds = 0
    private var inode: UInt64 = 0
    private var size = 0

    init(_ path: String) {
        var status = stat()
        // SAFETY: stat fills the structure or fails. For a missing file, all values are zero.
        guard unsafe stat(path, &status) == 0 else { return }
        seconds = status.changeTime.tv_sec
        nanoseconds = status.changeTime.tv_nsec
        inode = UInt64(status.st_ino)
        size = Int(status.st_size)
    }
}
