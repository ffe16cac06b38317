// Dispatch.swift: decodes the arguments of a system call, and executes it.
//
// Only what the server, its client and libuv use is here. Their sockets never block, so no call for a socket waits.

internal import Bytes
internal import Disk
internal import Glibc
internal import RandomGenerator
internal import Simulator
internal import SystemCalls

/// A system call's six arguments. Each accessor takes the argument's position in the C signature, starting at 0.
/// Pointers are trusted to be valid as the call's man page requires.
@safe
struct Arguments {
    let values: UnsafePointer<Int>

    subscript(index: Int) -> Int { unsafe values[index] }

    func int(_ index: Int) -> Int32 { Int32(truncatingIfNeeded: self[index]) }

    func pointer<Value>(_ index: Int) -> UnsafeMutablePointer<Value> { unsafe .init(bitPattern: self[index])! }

    func load<Value>(_ index: Int) -> Value { unsafe pointer(index).pointee }

    func store<Value>(_ value: Value, _ index: Int) { unsafe pointer(index).initialize(to: value) }

    func text(_ index: Int) -> String { unsafe String(cString: pointer(index) as UnsafeMutablePointer<CChar>) }

    func bytes(_ index: Int, count: Int) -> ByteView {
        unsafe ByteView(unsafeStart: pointer(index) as UnsafeMutablePointer<UInt8>, count: count)
    }

    /// Returns the buffers in an `iovec` array.
    func vectors(_ index: Int, count: Int32) -> [ByteView] {
        let all: UnsafeMutablePointer<iovec> = unsafe pointer(index)
        return (0..<Int(count)).map { unsafe ByteView(unsafeStart: all[$0].iov_base, count: all[$0].iov_len) }
    }

    /// Copies bytes into the caller's buffer, and returns their count.
    @discardableResult
    func fill(_ index: Int, from bytes: ByteView) -> Int {
        let target = unsafe UnsafeMutableRawBufferPointer(start: .init(bitPattern: self[index]), count: bytes.count)
        unsafe bytes.withUnsafeBytes { unsafe target.copyMemory(from: $0) }
        return bytes.count
    }

    /// Decodes a socket address. Machine N has the IP address 10.0.0.N.
    func address(_ index: Int) -> Address {
        let address: sockaddr_in = load(index)
        return Address(machine: Int(address.sin_addr.s_addr.bigEndian & 0xFF), port: Int(address.sin_port.bigEndian))
    }

    /// Stores a socket address through one argument, and its length through the next.
    func store(address: Address, _ index: Int) {
        var result = sockaddr_in()
        result.sin_family = sa_family_t(AF_INET)
        result.sin_port = UInt16(address.port).bigEndian
        result.sin_addr.s_addr = UInt32(10 << 24 | address.machine).bigEndian
        store(result, index)
        store(socklen_t(MemoryLayout<sockaddr_in>.size), index + 1)
    }
}

extension Kernel {
    /// The time of day at which each run begins, in seconds since 1970.
    private static let wallClockStart = 1_800_000_000
    /// What the monotonic clock reads when a run begins, in seconds.
    private static let monotonicClockStart = 1_000

    /// `F_OFD_SETLK`. These locks keep a server from deleting the log files that it still needs.
    private static let lockCommand: Int32 = 37

    /// Executes an intercepted call. Returns its result, or a negated errno value.
    func execute(_ call: SystemCall, _ arguments: Arguments) -> Int {
        // These calls never let another thread run, because libraries make them with locks held.
        if let result = executeInstantly(call, arguments) { return result }

        // Mix the call and its time into the digest. The multiplier is the 64-bit FNV prime.
        digest = (digest ^ UInt64(now) ^ UInt64(call.rawValue) << 48) &* 0x100_0000_01B3
        do { return try executePreemptibly(call, arguments) } catch {
            return -Int(((error as? DiskError).map(SystemFailure.init) ?? error as! SystemFailure).code)
        }
    }

    /// Handles the calls that take no simulated time. Returns nil for all others.
    private func executeInstantly(_ call: SystemCall, _ arguments: Arguments) -> Int? {
        switch call {
        case .clock_gettime:
            let seconds =
                now / 1_000_000 + (arguments.int(0) == CLOCK_REALTIME ? Self.wallClockStart : Self.monotonicClockStart)
            arguments.store(timespec(tv_sec: seconds, tv_nsec: now % 1_000_000 * 1_000), 1)
        case .gettimeofday:
            arguments.store(timeval(tv_sec: Self.wallClockStart + now / 1_000_000, tv_usec: now % 1_000_000), 0)
        case .random:
            let bytes = ByteSlice((0..<arguments[1]).map { _ in UInt8(random.roll(256)) })
            arguments.fill(0, from: bytes.view)
        case .getrlimit:
            arguments.store(
                rlimit(rlim_cur: .init(process.descriptorLimit), rlim_max: .init(process.descriptorLimit)), 1)
        // Anonymous mappings and real files are left to the real kernel.
        case .mmap where arguments.int(4) < DescriptorTable.first: return not_simulated
        case .munmap:
            if process.mappings.removeValue(forKey: arguments[0]) == nil { return not_simulated }
            process.observer?(.unmapped)
        case .readdir: return nextName(arguments)
        case .closedir: process.listings[arguments[0]] = nil
        case .pthread_setname_np where arguments.text(1) == "etcd-job": createdThreads[arguments[0]].runsJobs = true
        case .sem_destroy: semaphores[arguments[0]] = nil
        // There's no DNS.
        case .getaddrinfo: return Int(UInt32(bitPattern: EAI_NONAME))
        // WAL locks are simulated with the other file calls.
        case .fcntl where arguments.int(1) == Self.lockCommand, .fcntl64 where arguments.int(1) == Self.lockCommand:
            return nil
        // These succeed without doing anything. That includes the database lock, because a machine runs one server at a
        // time.
        case .setrlimit, .setsockopt, .ioctl, .fcntl, .fcntl64, .flock, .pthread_detach, .pthread_setname_np: break
        default: return nil
        }
        return 0
    }

    /// Handles the calls that take simulated time, during which another thread may run.
    private func executePreemptibly(_ call: SystemCall, _ arguments: Arguments) throws -> Int {
        spendTime()
        switch call {
        case .open, .open64, .__open64_2, .stat, .mkdir, .rename, .unlink, .rmdir, .opendir:
            return try executeOnPath(call, arguments)
        // Standard error never blocks here, so it passes for a regular file.
        case .fstat where arguments.int(0) == STDERR_FILENO:
            arguments.store(stat(FileStatus(size: 0, isDirectory: false, permissions: .private)), 1)
        case .pread, .pwrite, .pwritev, .fstat, .fsync, .fdatasync, .ftruncate, .fallocate, .mmap, .fcntl, .fcntl64:
            return try executeOnFile(call, arguments)
        case .pthread_create, .pthread_join, .sem_post, .sem_wait, .sem_clockwait, .sched_yield, .kill, ._exit:
            return try executeOnThreads(call, arguments)
        case .socket: return try descriptors.add(Connection(of: process))
        case .epoll_create1: return try descriptors.add(Epoll(of: process))
        case .eventfd: return try descriptors.add(Wakeup(of: process))
        case .pipe2:
            let ends = try (0..<2).map { _ in Int32(try descriptors.add(Descriptor(of: process))) }
            arguments.store((ends[0], ends[1]), 0)
        case .poll: return try poll(arguments)
        // Treat each write to standard error as one log line, and drop its newline.
        case .write where arguments.int(0) == STDERR_FILENO:
            let line = arguments.bytes(1, count: arguments[2] - 1).lossyText
            log(line)
            process.observer?(.logged(line))
            return arguments[2]
        case .close: descriptors.close(try descriptor(arguments.int(0)))
        default: return try executeOnDescriptor(call, arguments)
        }
        return 0
    }

    /// Looks up one of the calling process's descriptors. Using a closed or foreign one fails the run.
    func descriptor(_ number: Int32) throws -> Descriptor {
        guard let descriptor = descriptors[number], descriptor.owner === process else {
            shutDown(printing: "violation: \(process.name) uses the descriptor \(number), which is not open", code: 1)
        }
        return descriptor
    }

    /// Reports which descriptors are ready now. It ignores the timeout.
    private func poll(_ arguments: Arguments) throws -> Int {
        let requests = unsafe UnsafeMutableBufferPointer<pollfd>(start: arguments.pointer(0), count: arguments[1])
        for index in 0..<requests.count {
            unsafe requests[index].revents =
                Int16(try descriptor(requests[index].fd).readiness) & requests[index].events
        }
        return unsafe requests.count { $0.revents != 0 }
    }

    private func executeOnDescriptor(_ call: SystemCall, _ arguments: Arguments) throws -> Int {
        switch (call, try descriptor(arguments.int(0))) {
        case (_, let socket as Connection): return try execute(call, on: socket, arguments)
        case (.epoll_ctl, let epoll as Epoll):
            guard let target = descriptors[arguments.int(2)] else { throw SystemFailure(EBADF) }
            epoll.watch(target, for: arguments.int(1) == epoll_delete ? nil : arguments.load(3) as EpollEvent)
        // Any other call on an epoll instance is a wait.
        case (_, let epoll as Epoll):
            return unsafe epoll.wait(
                into: arguments.pointer(1), limit: Int(arguments.int(2)), milliseconds: Int(arguments.int(3)))
        // For an eventfd, reads and writes return the counter's size (8 bytes).
        case (.write, let wakeup as Wakeup):
            wakeup.count += 1
            return 8
        case (_, let wakeup as Wakeup):
            guard wakeup.count > 0 else { throw SystemFailure(EAGAIN) }
            arguments.store(exchange(&wakeup.count, with: 0), 1)
            return 8
        default: throw SystemFailure(EINVAL)
        }
        return 0
    }

    private func execute(_ call: SystemCall, on socket: Connection, _ arguments: Arguments) throws -> Int {
        switch call {
        case .read, .recv:
            process.observer?(.receiving(socket))
            return try socket.read(upTo: arguments[2]) { arguments.fill(1, from: $0) }
        case .write:
            process.observer?(.sending(socket))
            return try socket.write(arguments.bytes(1, count: arguments[2]))
        case .bind: socket.bind(to: arguments.address(1))
        case .listen: socket.listen()
        case .accept4:
            // Without a free descriptor, libuv may try again and again. That must not take much real time.
            if process.descriptorCount >= process.descriptorLimit { sleep(1_000) }
            return try socket.accept()
        case .connect:
            socket.connect(to: arguments.address(1))
            throw SystemFailure(EINPROGRESS)
        case .shutdown: socket.finishSending()
        case .getsockname: arguments.store(address: socket.local, 1)
        case .getpeername:
            guard let remote = socket.remote, !socket.isBroken else { throw SystemFailure(ENOTCONN) }
            arguments.store(address: remote, 1)
        // Assume that the option is SO_ERROR, which returns the pending error and clears it.
        case .getsockopt: arguments.store(exchange(&socket.error, with: 0), 3)
        default: throw SystemFailure(EINVAL)
        }
        return 0
    }

    private func executeOnThreads(_ call: SystemCall, _ arguments: Arguments) throws -> Int {
        // A thread is identified by its index in `createdThreads`, and a semaphore by its address.
        let first = arguments[0]
        switch call {
        case .pthread_create:
            let body = unsafe unsafeBitCast(arguments[2], to: (@convention(c) (Int) -> Int).self)
            arguments.store(createdThreads.count, 0)
            createdThreads.append(startThread(in: process) { [argument = arguments[3]] in _ = body(argument) })
        case .pthread_join: wait { [thread = createdThreads[first]] in thread.hasEnded }
        case .sem_post:
            semaphores[first, default: 0] += 1
            process.changes += 1
        case .sem_wait, .sem_clockwait:
            // Convert the deadline, if there is one, from the monotonic clock to simulated microseconds.
            let end = call == .sem_wait ? nil : arguments.load(2) as timespec
            wait(until: end.map { ($0.tv_sec - Self.monotonicClockStart) * 1_000_000 + $0.tv_nsec / 1_000 } ?? .max) {
                [self] in
                semaphores[first, default: 0] > 0
            }
            guard semaphores[first, default: 0] > 0 else { throw SystemFailure(ETIMEDOUT) }
            semaphores[first]? -= 1
        case .kill: finish(process, .signaled)
        case ._exit: finish(process, .exited(arguments.int(0)))
        // Only `sched_yield` is left.
        default: sleep(1)
        }
        return 0
    }
}
