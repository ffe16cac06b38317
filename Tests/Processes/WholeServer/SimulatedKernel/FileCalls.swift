// FileCalls.swift: the system calls for files, on the disk of the calling process.
//
// SimulatedDisk decides what a crash leaves. This file adds time, because a sync lets other threads run, and it tells
// the observer of the process about each operation.
//
// READ NEXT  Dispatch.swift

internal import Bytes
internal import Disk
internal import Glibc
internal import RandomGenerator
internal import Simulator
internal import SystemCalls

/// An open file or directory.
private final class OpenPath: Descriptor {
    /// Kept up to date when the file or one of its parent directories is renamed.
    var path: String
    /// Nil for a directory.
    private var opened: SimulatedFile?

    init(_ path: String, _ file: SimulatedFile?, of owner: Process) {
        self.path = path
        opened = file
        super.init(of: owner)
    }

    var isDirectory: Bool { opened == nil }
    var file: SimulatedFile { opened! }

    override func closed() { opened = nil }
}

/// An open directory stream: the names that `readdir` has yet to return, and the buffer it returns them in.
@safe
final class Listing {
    var names: [String]
    let entry = UnsafeMutablePointer<dirent>.allocate(capacity: 1)

    init(_ names: [String]) { self.names = names }

    deinit { unsafe entry.deallocate() }
}

extension Kernel {
    private var disk: SimulatedDisk { process.machine.disk }

    /// Executes a call whose first argument is a path.
    func executeOnPath(_ call: SystemCall, _ arguments: Arguments) throws -> Int {
        let path = arguments.text(0)
        switch call {
        case .mkdir: try disk.createDirectory(path, permissions: FilePermissions(rawValue: UInt32(arguments.int(1))))
        case .rename: try observed(.rename(to: arguments.text(1)), path) { try rename(path, to: arguments.text(1)) }
        case .unlink: try observed(.remove, path) { try disk.remove(path) }
        case .rmdir: try disk.removeDirectory(path)
        case .stat:
            guard let status = try disk.status(of: path) else { throw SystemFailure(ENOENT) }
            arguments.store(stat(status), 1)
        case .opendir:
            // The buffer's address doubles as the stream's handle.
            let listing = Listing(try disk.list(path))
            process.listings[unsafe Int(bitPattern: listing.entry)] = listing
            return unsafe Int(bitPattern: listing.entry)
        default: return try open(path, flags: arguments.int(1))
        }
        return 0
    }

    /// Renames a file or directory, and updates the paths of the descriptors at or below it.
    private func rename(_ old: String, to new: String) throws {
        try disk.rename(old, to: new)
        for case let open as OpenPath in descriptors.all(of: process) where (open.path + "/").hasPrefix(old + "/") {
            open.path = new + open.path.dropFirst(old.count)
        }
    }

    private func open(_ path: String, flags: Int32) throws -> Int {
        if flags & O_DIRECTORY != 0 { return try descriptors.add(OpenPath(path, nil, of: process)) }
        // libuv keeps one of these open, to have a spare descriptor.
        if path == "/dev/null" || path == "/" { return try descriptors.add(Descriptor(of: process)) }
        let creation: OpenMode.Creation = flags & O_CREAT == 0 ? .never : flags & O_EXCL == 0 ? .ifMissing : .mustCreate
        let mode = OpenMode(
            writable: flags & O_ACCMODE != O_RDONLY, creation: creation, truncating: flags & O_TRUNC != 0)
        return try observed(creation == .never ? .open : .create, path) {
            try descriptors.add(OpenPath(path, try disk.open(path, mode), of: process))
        }
    }

    /// Implements `readdir`. Returns the entry's address, or 0 at the end.
    func nextName(_ arguments: Arguments) -> Int {
        guard let listing = process.listings[arguments[0]], let name = listing.names.popLast() else { return 0 }
        unsafe withUnsafeMutableBytes(of: &listing.entry.pointee.d_name) { unsafe $0.copyBytes(from: name.utf8 + [0]) }
        return arguments[0]
    }

    /// Executes a call on an open file. The descriptor is the fifth argument of `mmap`, and the first of the others.
    func executeOnFile(_ call: SystemCall, _ arguments: Arguments) throws -> Int {
        guard let open = try descriptor(arguments.int(call == .mmap ? 4 : 0)) as? OpenPath else { return 0 }
        switch call {
        case .pread:
            var bytes = ByteBuffer()
            _ = try open.file.read(arguments[2], at: arguments[3], into: &bytes)
            return arguments.fill(1, from: bytes.view)
        case .pwrite: return try write([arguments.bytes(1, count: arguments[2])], to: open, at: arguments[3])
        case .pwritev: return try write(arguments.vectors(1, count: arguments.int(2)), to: open, at: arguments[3])
        case .fsync, .fdatasync: try sync(open)
        case .fstat:
            let size = try observed(.size, open.path) { try open.file.size() }
            arguments.store(stat(FileStatus(size: size, isDirectory: false, permissions: .private)), 1)
        case .ftruncate:
            try observed(.truncate(shortens: arguments[1] < open.file.size()), open.path) {
                try open.file.truncate(to: arguments[1])
            }
        case .fcntl, .fcntl64:
            if (arguments.load(2) as flock).l_type == F_UNLCK {
                try open.file.unlock(.openFileDescription)
            } else if try !open.file.tryLock(.openFileDescription) {
                throw SystemFailure(EAGAIN)
            }
        // The arguments are an offset and a length.
        case .fallocate: try open.file.preallocate(arguments[2] + arguments[3])
        case .mmap:
            // The server reserves many gigabytes of addresses, but its database stays small here.
            let mapping = try open.file.map(reserving: 64 << 20)
            let address = unsafe mapping.reserved.withUnsafeBytes { Int(bitPattern: $0.baseAddress) }
            process.mappings[address] = mapping
            return address
        default: break
        }
        return 0
    }

    private func write(_ pieces: [ByteView], to open: OpenPath, at offset: Int) throws -> Int {
        try observed(.write(offset: offset), open.path) { try open.file.write(gathering: pieces, at: offset) }
        return pieces.reduce(0) { $0 + $1.count }
    }

    /// Waits out any disk hang and the fsync latency. Only then does the data become durable.
    private func sync(_ open: OpenPath) throws {
        try observed(.sync, open.path) {
            sleep(max(0, process.machine.diskHangsUntil - now) + random.roll(process.machine.syncTime))
            if open.isDirectory { try disk.syncDirectory(open.path) } else { try open.file.sync() }
        }
    }

    /// Runs a file operation, notifying the observer before it and, if it succeeds, after it.
    private func observed<Result>(_ operation: FileOperation, _ path: String, _ body: () throws -> Result) rethrows
        -> Result
    {
        process.observer?(.before(operation, path: path))
        let result = try body()
        process.observer?(.after(operation, path: path))
        return result
    }
}

extension stat {
    init(_ status: FileStatus) {
        self.init()
        st_size = status.size
        st_mode = status.permissions.rawValue | (status.isDirectory ? S_IFDIR : S_IFREG)
    }
}

extension SystemFailure {
    init(_ error: DiskError) {
        let codes: [DiskError.Kind: Int32] = [
            .notFound: ENOENT, .alreadyExists: EEXIST, .notADirectory: ENOTDIR, .isADirectory: EISDIR,
            .notEmpty: ENOTEMPTY, .readOnly: EROFS, .noSpace: ENOSPC, .tooLarge: EFBIG,
        ]
        self.init(codes[error.kind] ?? EIO)
    }
}
