// Disk.swift: the storage layer's file system interface, and what a crash can do to files.
//
// The write-ahead log (WAL) and the B+tree file have to survive crashes, and to test that we need a disk we can crash
// at any moment. So they only access files through the three protocols below, which have two main implementations.
// `FileSystem` (in the Files module) makes real system calls. `SimulatedDisk` (in Simulation) keeps its files in memory
// and works out what a crash would leave behind.
//
//     Disk               paths: open, list, rename, remove, fsync a directory
//       DiskFile         one open file: read, write, fsync, size, lock
//         FileMapping    a memory-mapped file, at an address that never changes
//
// The protocols give you POSIX's crash guarantees and nothing more. Data isn't durable until an fsync has flushed it to
// the device, which stores it in sectors, usually of 512 or 4096 bytes.
//
//     after this call returns      a crash can
//     write, truncate              lose any of the written sectors, in any order, or write part of one (a torn write)
//     syncData, sync               lose nothing: everything written to this file before the call is durable
//     open (if it creates),        undo the call, because the name is stored in the parent directory,
//       rename, remove,              which hasn't been fsynced yet
//       createDirectory
//     syncDirectory                lose nothing: the names in this directory are durable
//
// So it takes two fsyncs to make a new file durable: one for the file and one for the directory that holds its name.
//
// COST       Just the system call. Callers are generic (`WriteAheadLog<D: Disk>`), and the compiler specializes them.
// READ NEXT  DiskError.swift.

package import Bytes

/// A file system. The components of a path are separated by `/`.
///
/// The protocols do not require `Sendable`, because the simulated disk runs in a single thread. The real file and its
/// mapping are `Sendable`, so any thread may use them. Each file has only one writer, which the callers ensure, so
/// there are no locks here.
package protocol Disk {
    associatedtype File: DiskFile

    func open(_ path: String, _ how: OpenMode) throws(DiskError) -> File

    /// Creates an empty directory. Its parent must exist. Durable after `syncDirectory` of the parent.
    func createDirectory(_ path: String, permissions: FilePermissions) throws(DiskError)

    /// The names in a directory, sorted by their bytes, without `.` and `..`.
    func list(_ path: String) throws(DiskError) -> [String]

    /// Nil if nothing exists at this path.
    func status(of path: String) throws(DiskError) -> FileStatus?

    /// Renames a file or a directory. An existing file with the new name is replaced; so is an empty directory, if a
    /// directory is renamed. Atomic: after a crash there is either the old or the new name. The new one is durable
    /// after `syncDirectory` of both parents.
    func rename(_ old: String, to new: String) throws(DiskError)

    /// Removes the name of a file. Its bytes stay available to code that has the file open.
    func remove(_ path: String) throws(DiskError)

    func removeDirectory(_ path: String) throws(DiskError)

    /// Makes the names in this directory durable.
    func syncDirectory(_ path: String) throws(DiskError)
}

/// An open file. It is closed, and its locks are released, when the last reference to it goes away. There is no
/// `close()`, because fsync has already reported every error that matters.
package protocol DiskFile: AnyObject {
    associatedtype Mapping: FileMapping

    /// The path that was used to open the file, for error messages.
    var path: String { get }

    /// In bytes.
    func size() throws(DiskError) -> Int

    /// Appends up to `count` bytes, starting at `offset`, to `buffer`. Returns the number of bytes read, which is lower
    /// than `count` only at the end of the file.
    func read(_ count: Int, at offset: Int, into buffer: inout ByteBuffer) throws(DiskError) -> Int

    /// Writes all bytes, starting at `offset`. If they extend past the end, the file grows. A gap between the old end
    /// and `offset` reads as zeroes.
    ///
    /// There is no separate call for appending. The caller keeps track of the file's size, which saves a system call
    /// for every log entry.
    func write(_ bytes: ByteView, at offset: Int) throws(DiskError)

    /// Writes several byte ranges one after the other, starting at `offset`, with a single system call.
    func write(gathering pieces: [ByteView], at offset: Int) throws(DiskError)

    /// Has the same result as `write`, but may make the next `syncData` cheaper. It's meant for the WAL. The caller
    /// must guarantee that `pages.count` and `offset` are multiples of 4096, that the rest of the file is all zeroes,
    /// and that from now on it won't read through this object or use the other two write methods.
    func write(lastPages pages: ByteView, at offset: Int) throws(DiskError)

    /// Makes all earlier writes durable, and the file size if it is needed to read them (`fdatasync`).
    ///
    /// If an fsync fails, the data may be lost even though you can still read it, and the next fsync may succeed
    /// without saving it. That's because Linux reports the error once and then treats its cached data as written. So
    /// retrying isn't safe: after an error from `syncData` or `sync`, the caller must stop using the file. Even a new
    /// process has to write the data again before an fsync will save it. The simulated disk behaves the same way.
    func syncData() throws(DiskError)

    /// Like `syncData`, but also makes metadata such as the modification time durable (`fsync`).
    func sync() throws(DiskError)

    /// Shortens the file, or extends it with zeroes that use no disk space yet.
    func truncate(to size: Int) throws(DiskError)

    /// Reserves disk space for the first `size` bytes, and extends the file to that length with zeroes if it is
    /// shorter. Later writes within `size` do not fail for lack of space.
    func preallocate(_ size: Int) throws(DiskError)

    /// Tries to lock the file. Returns false if the file is locked through another `open`, in this process or in
    /// another one. Never waits; a caller that wants to wait needs its own timer.
    func tryLock(_ kind: LockKind) throws(DiskError) -> Bool

    /// Releases a lock before the file is closed.
    func unlock(_ kind: LockKind) throws(DiskError)

    /// Maps the file into memory, read only. The mapping reserves `reservation` bytes of address space, so it does not
    /// move as long as the file does not grow beyond that size.
    func map(reserving reservation: Int) throws(DiskError) -> Mapping
}

extension DiskFile {
    package func write(lastPages pages: ByteView, at offset: Int) throws(DiskError) { try write(pages, at: offset) }
}

/// The bytes of a file as memory at a fixed address. Writes to the file are visible here immediately.
///
/// A view of the mapping is valid as long as the mapping exists and the file is not truncated. If another program
/// truncates the file, reading the missing part ends the process (SIGBUS). There is no cheap way to prevent this; the
/// lock on the file keeps other programs from changing it.
package protocol FileMapping: AnyObject {
    /// The number of readable bytes: the size of the file when it was mapped or at the last call of `updateCount`.
    var count: Int { get }

    /// The number of bytes that can become readable without moving the mapping.
    var reservation: Int { get }

    subscript(range: Range<Int>) -> ByteView { get }

    /// The whole reserved address range, for a reader that keeps one view while the file grows. The reader must know
    /// the size of the file from elsewhere, and must not read past it.
    var reserved: ByteView { get }

    /// Call this after the size of the file has changed. Returns the new `count`. If the file has grown, the new bytes
    /// are readable afterwards. Throws if it has grown beyond `reservation`.
    func updateCount() throws(DiskError) -> Int
}

/// How to open a file.
@frozen
package struct OpenMode: Hashable, Sendable {
    /// Whether the file must exist.
    @frozen
    package enum Creation: Hashable, Sendable {
        case never
        case ifMissing
        case mustCreate
    }

    package var writable: Bool
    package var creation: Creation
    /// Whether an existing file is truncated to zero bytes.
    package var truncating: Bool
    /// The permissions of the file if it is created.
    package var permissions: FilePermissions

    package init(
        writable: Bool, creation: Creation = .never, truncating: Bool = false, permissions: FilePermissions = .private
    ) {
        self.writable = writable
        self.creation = creation
        self.truncating = truncating
        self.permissions = permissions
    }

    /// Opens an existing file for reading.
    package static let reading = OpenMode(writable: false)
    /// Opens an existing file for reading and writing.
    package static let writing = OpenMode(writable: true)
    /// Opens a file for reading and writing. Creates it if it does not exist.
    package static let creatingIfMissing = OpenMode(writable: true, creation: .ifMissing)
    /// Creates a file for reading and writing. Throws if it exists.
    package static let creatingNew = OpenMode(writable: true, creation: .mustCreate)
    /// Opens a file for reading and writing that is empty afterwards. Creates it if it does not exist.
    package static let replacing = OpenMode(writable: true, creation: .ifMissing, truncating: true)
}

/// The nine permission bits. The real file system removes the bits that are set in the umask.
@frozen
package struct FilePermissions: RawRepresentable, Hashable, Sendable {
    package var rawValue: UInt32
    package init(rawValue: UInt32) { self.rawValue = rawValue }
    /// 0600: only the owner may read and write. For logs and databases.
    package static let `private` = FilePermissions(rawValue: 0o600)
    /// 0700: only the owner may use the directory.
    package static let privateDirectory = FilePermissions(rawValue: 0o700)
    /// 0666: reduced only by the umask. For snapshot files, as in etcd.
    package static let shared = FilePermissions(rawValue: 0o666)
}

@frozen
package struct FileStatus: Hashable, Sendable {
    /// In bytes. For a directory, the value has no meaning.
    package var size: Int
    package var isDirectory: Bool
    package var permissions: FilePermissions

    package init(size: Int, isDirectory: Bool, permissions: FilePermissions) {
        self.size = size
        self.isDirectory = isDirectory
        self.permissions = permissions
    }
}

/// The kinds of file locks that etcd uses. On Linux, an `openFileDescription` lock doesn't conflict with the other two
/// kinds, while on macOS it's the same as `exclusive`. To exclude etcd and its tools, lock each file with the kind that
/// they use for it.
@frozen
package enum LockKind: Hashable, Sendable {
    /// An exclusive `fcntl(F_OFD_SETLK)` lock on the whole file, used for WAL segments. It belongs to one `open` rather
    /// than to the process, so a second `open` in the same process can't lock the file either.
    case openFileDescription
    /// `flock(LOCK_EX)`. For a process that writes the B+tree file.
    case exclusive
    /// `flock(LOCK_SH)`. For a process that only reads the B+tree file.
    case shared
}
