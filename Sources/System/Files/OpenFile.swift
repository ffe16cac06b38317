// OpenFile.swift: reading and writing an open file.
//
// If two parts of a program believe that they own the same file descriptor, one of them closes it while the other
// still writes. The number may then already refer to another file. To rule this out, each descriptor is private to one
// OpenFile, and is closed when the last reference to that object is released (Files-S1). OpenFile is a class because
// several parts share it: the log keeps the files that it has locked, a mapping keeps its file, and one thread syncs
// what another wrote.
//
// Any thread may use an OpenFile, because its mutable state is behind a lock, and `pread` and `pwrite` take an explicit
// offset. Two threads still mustn't write the same bytes at once.
//
// READ NEXT  DirectWrites.swift

package import Bytes
import CFiles
package import Disk
import Synchronization
import SystemLibc

package final class OpenFile: DiskFile, Sendable {
    /// The most buffers that one vectored write accepts (IOV_MAX).
    private static let maxPiecesPerWrite = 1024
    /// A vectored write ends with the piece that reaches this size. Linux caches larger writes in units (folios) of up
    /// to 2 MiB. If we later overwrite one page, the kernel examines the whole folio and counts it as written.
    private static let targetBytesPerWrite = 32 << 10
    /// Linux shortens a larger read or write, but macOS rejects it.
    private static let maxBytesPerCall = Int(Int32.max)

    package let path: String
    let descriptor: CInt
    /// False if `syncData` and `sync` do nothing (`FileSystem.init`).
    private let syncs: Bool
    private let directWrites = Mutex(DirectWrites())

    init(descriptor: CInt, path: String, syncs: Bool = true) {
        self.descriptor = descriptor
        self.path = path
        self.syncs = syncs
    }

    // An error of close can be ignored, because everything that has to be durable was synced before.
    deinit { close(descriptor) }

    /// False for a pipe, a terminal or another device.
    package var isRegularFile: Bool { refersToRegularFile(descriptor) }

    package func size() throws(DiskError) -> Int { Int(try status().st_size) }

    func isDirectory() throws(DiskError) -> Bool { FileStatus(try status()).isDirectory }

    private func status() throws(DiskError) -> stat {
        var metadata = stat()
        // SAFETY: fstat fills the structure and keeps no pointer.
        _ = try retrying(.stat, path) { unsafe fstat(descriptor, &metadata) }
        return metadata
    }

    // MARK: Bytes

    /// Appends `count` bytes to `buffer`, or fewer if the file ends first. Returns how many were read.
    package func read(_ count: Int, at offset: Int, into buffer: inout ByteBuffer) throws(DiskError) -> Int {
        precondition(count >= 0 && offset >= 0, "Files-S3: reading \(count) bytes at \(offset)")
        var done = 0
        while done < count {
            let before = buffer.count
            // SAFETY: pread writes at most `space.count` bytes into `space` and keeps no pointer.
            try unsafe buffer.appendUnsafely(upTo: count - done) { (space) throws(DiskError) in
                try retrying(.read, path) {
                    unsafe pread(
                        descriptor, space.baseAddress, min(space.count, Self.maxBytesPerCall), off_t(offset + done))
                }
            }
            let transferred = buffer.count - before
            if transferred == 0 { break }
            done += transferred
        }
        return done
    }

    package func write(_ bytes: ByteView, at offset: Int) throws(DiskError) {
        precondition(offset >= 0, "Files-S3: writing at \(offset)")
        var done = 0
        while done < bytes.count {
            // SAFETY: pwrite reads only the rest of the view, which is valid during this call.
            let transferred = try retrying(.write, path) {
                unsafe bytes.dropFirst(done).withUnsafeBytes { rest in
                    unsafe pwrite(
                        descriptor, rest.baseAddress, min(rest.count, Self.maxBytesPerCall), off_t(offset + done))
                }
            }
            precondition(transferred > 0, "Files-S2: the system wrote 0 bytes without an error")
            done += transferred
        }
    }

    /// Writes the pages at the end of a log, bypassing the page cache for small writes (DirectWrites.swift).
    package func write(lastPages pages: ByteView, at offset: Int) throws(DiskError) {
        // Without syncs, the page cache is much faster than the device.
        guard syncs else { return try write(pages, at: offset) }
        try directWrites.withLock { writes throws(DiskError) in try writes.write(pages, at: offset, to: self) }
    }

    /// Writes to the end of a file that was opened with `openForAppending`. Pipes and terminals have no offsets, so
    /// `write(_:at:)` fails for them.
    package func append(_ bytes: ByteView) throws(DiskError) {
        var done = 0
        while done < bytes.count {
            // SAFETY: write reads only the rest of the view, which is valid during this call.
            let transferred = try retrying(.write, path) {
                unsafe bytes.dropFirst(done).withUnsafeBytes { rest in
                    unsafe SystemLibc.write(descriptor, rest.baseAddress, min(rest.count, Self.maxBytesPerCall))
                }
            }
            precondition(transferred > 0, "Files-S2: the system wrote 0 bytes without an error")
            done += transferred
        }
    }

    /// Writes `pieces` back to back, several per system call (`pwritev(2)`).
    package func write(gathering pieces: [ByteView], at offset: Int) throws(DiskError) {
        precondition(offset >= 0, "Files-S3: writing at \(offset)")
        var position = offset
        var next = 0
        while next < pieces.count {
            // Group as many pieces as one system call should write.
            let first = next
            var groupBytes = 0
            while next < min(first + Self.maxPiecesPerWrite, pieces.count), groupBytes < Self.targetBytesPerWrite {
                groupBytes += pieces[next].count
                next += 1
            }
            let group = pieces[first..<next]
            var written = groupBytes == 0 ? 0 : try writeVectored(group, at: position)
            // Usually everything has been written. Otherwise, write the incomplete pieces one by one.
            for piece in group {
                let writtenFromPiece = min(written, piece.count)
                if writtenFromPiece < piece.count {
                    try write(piece.dropFirst(writtenFromPiece), at: position + writtenFromPiece)
                }
                written -= writtenFromPiece
                position += piece.count
            }
        }
    }

    /// Makes one vectored write and returns the number of bytes written, which may be fewer than requested.
    private func writeVectored(_ pieces: ArraySlice<ByteView>, at offset: Int) throws(DiskError) -> Int {
        // SAFETY: the owners of the views keep the memory valid during the call (Bytes-V1). The call only reads it,
        // although the type `iovec` requires mutable pointers.
        let vectors = unsafe pieces.map { piece in
            unsafe piece.withUnsafeBytes { bytes in
                unsafe iovec(iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress), iov_len: bytes.count)
            }
        }
        // SAFETY: as above. The array of vectors is valid until the call returns.
        return try retrying(.write, path) {
            unsafe pwritev(descriptor, vectors, CInt(vectors.count), off_t(offset))
        }
    }

    // MARK: Durability and size

    /// After an error, everything written since the last successful sync may be lost, even if it can still be read.
    package func syncData() throws(DiskError) {
        guard syncs else { return }
        _ = try retrying(.fdatasync, path) { files_sync_data(descriptor) }
    }

    package func sync() throws(DiskError) {
        guard syncs else { return }
        _ = try retrying(.fsync, path) { files_sync(descriptor) }
    }

    package func truncate(to size: Int) throws(DiskError) {
        _ = try retrying(.truncate, path) { ftruncate(descriptor, off_t(size)) }
    }

    /// `fallocate(2)`. On macOS, or if the file system doesn't support it, the file is only extended, and a later write
    /// may fail for lack of space. etcd has the same fallback.
    package func preallocate(_ size: Int) throws(DiskError) {
        guard size > 0 else { return }
        do {
            _ = try retrying(.fallocate, path) { files_preallocate(descriptor, off_t(size)) }
        } catch {
            guard error.kind == .notSupported else { throw error }
            if try self.size() < size { try truncate(to: size) }
        }
    }

    // MARK: Locks

    /// `fcntl(F_OFD_SETLK)` or `flock(2)`, without waiting.
    package func tryLock(_ kind: LockKind) throws(DiskError) -> Bool {
        do {
            try changeLock(kind, acquire: true)
            return true
        } catch {
            // Both calls report a lock held by another process as EAGAIN. POSIX also allows EACCES for fcntl.
            if error.code == EAGAIN || (kind == .openFileDescription && error.code == EACCES) { return false }
            throw error
        }
    }

    package func unlock(_ kind: LockKind) throws(DiskError) { try changeLock(kind, acquire: false) }

    private func changeLock(_ kind: LockKind, acquire: Bool) throws(DiskError) {
        switch kind {
        case .exclusive, .shared:
            let lockOperation = kind == .shared ? LOCK_SH : LOCK_EX
            let operation = acquire ? lockOperation : LOCK_UN
            _ = try retrying(.lock, path) { flock(descriptor, operation | LOCK_NB) }
        case .openFileDescription:
            _ = try retrying(.lock, path) { files_lock_description(descriptor, acquire) }
        }
    }

    package func map(reserving reservation: Int) throws(DiskError) -> MappedFile {
        try MappedFile(self, reserving: reservation)
    }
}
