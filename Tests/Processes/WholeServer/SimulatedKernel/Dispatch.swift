// Dispatch.swift: decodes the arguments of a system call, and executes it.
//
// Only what the server, its client and libuv use is here. Their sockets never block, so no call for a socket waits.

internal import Bytes
internal import Disk
internal import Glibc
internal import RandomGenerator
internal import Simulation
internal import SystemCalls

/// The six registers of a call. The caller guarantees what the manual page of the function says about its pointers.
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

    func vectors(_ index: Int, count: Int32) -> [ByteView] {
        let all: UnsafeMutablePointer<iovec> = unsafe pointer(index)
        return (0..<Int(count)).map { unsafe ByteView(unsafeStart: all[$0].iov_base, count: all[$0].iov_len) }
    }

    @discardableResult
    func fill(_ index: Int, from bytes: ByteView) -> Int {
        let target = unsafe UnsafeMutableRawBufferPointer(start: .init(bitPattern: self[index]), count: bytes.count)
        unsafe bytes.withUnsafeBytes { unsafe target.copyMemory(from: $0) }
        return bytes.count
    }

    func address(_ index: Int) -> Address {
        let address: sockaddr_in = load(index)
        return Address(machine: Int(address.sin_addr.s_addr.bigEndian & 0xFF), port: Int(address.sin_port.bigEndian))
    }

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
    private static let beginning = 1_800_000_000

    /// `F_OFD_SETLK`. These locks keep a server from deleting the log files that it still needs.
    private static let lockCommand: Int32 = 37

    func execute(_ call: SystemCall, _ with: Arguments) -> Int {
        // These calls never let another thread run, because libraries make them with locks held.
        if let result = executeAtOnce(call, with) { return result }
        digest = (digest ^ UInt64(now) ^ UInt64(call.rawValue) << 48) &* 0x100_0000_01B3
        do { return try executeInTime(call, with) } catch {
            return -Int(((error as? DiskError).map(SystemFailure.init) ?? error as! SystemFailure).code)
        }
    }

    private func executeAtOnce(_ call: SystemCall, _ with: Arguments) -> Int? {
        switch call {
        case .clock_gettime:
            let seconds = now / 1_000_000 + (with.int(0) == CLOCK_REALTIME ? Self.beginning : 1_000)
            with.store(timespec(tv_sec: seconds, tv_nsec: now % 1_000_000 * 1_000), 1)
        case .gettimeofday: with.store(timeval(tv_sec: Self.beginning + now / 1_000_000, tv_usec: now % 1_000_000), 0)
        case .random:
            let bytes = ByteSlice((0..<with[1]).map { _ in UInt8(random.roll(256)) })
            with.fill(0, from: bytes.view)
        case .getrlimit:
            with.store(rlimit(rlim_cur: .init(process.descriptorLimit), rlim_max: .init(process.descriptorLimit)), 1)
        case .mmap where with.int(4) < DescriptorTable.first: return not_simulated
        case .munmap:
            if process.mappings.removeValue(forKey: with[0]) == nil { return not_simulated }
            process.observer?(.unmapped)
        case .readdir: return nextName(with)
        case .closedir: process.listings[with[0]] = nil
        case .pthread_setname_np where with.text(1) == "etcd-job": createdThreads[with[0]].runsJobs = true
        case .sem_destroy: semaphores[with[0]] = nil
        case .getaddrinfo: return Int(UInt32(bitPattern: EAI_NONAME))
        case .fcntl where with.int(1) == Self.lockCommand, .fcntl64 where with.int(1) == Self.lockCommand: return nil
        // The lock of the database always succeeds, because a machine has one server at a time.
        case .setrlimit, .setsockopt, .ioctl, .fcntl, .fcntl64, .flock, .pthread_detach, .pthread_setname_np: break
        default: return nil
        }
        return 0
    }

    private func executeInTime(_ call: SystemCall, _ with: Arguments) throws -> Int {
        spendTime()
        switch call {
        case .open, .open64, .__open64_2, .stat, .mkdir, .rename, .unlink, .rmdir, .opendir:
            return try executeOnPath(call, with)
        case .pread, .pwrite, .pwritev, .fstat, .fsync, .fdatasync, .ftruncate, .fallocate, .mmap, .fcntl, .fcntl64:
            return try executeOnFile(call, with)
        case .pthread_create, .pthread_join, .sem_post, .sem_wait, .sem_clockwait, .sched_yield, .kill, ._exit:
            return try executeOnThreads(call, with)
        case .socket: return try descriptors.add(Connection(of: process))
        case .epoll_create1: return try descriptors.add(Epoll(of: process))
        case .eventfd: return try descriptors.add(Wakeup(of: process))
        case .pipe2:
            let ends = try (0..<2).map { _ in Int32(try descriptors.add(Descriptor(of: process))) }
            with.store((ends[0], ends[1]), 0)
        case .poll: return try poll(with)
        case .write where with.int(0) == 2:
            let line = with.bytes(1, count: with[2] - 1).lossyText
            log(line)
            process.observer?(.logged(line))
            return with[2]
        case .close: descriptors.close(try descriptor(with.int(0)))
        default: return try executeOnDescriptor(call, with)
        }
        return 0
    }

    func descriptor(_ number: Int32) throws -> Descriptor {
        guard let descriptor = descriptors[number], descriptor.owner === process else {
            shutDown(printing: "violation: \(process.name) uses the descriptor \(number), which is not open", code: 1)
        }
        return descriptor
    }

    private func poll(_ with: Arguments) throws -> Int {
        let requests = unsafe UnsafeMutableBufferPointer<pollfd>(start: with.pointer(0), count: with[1])
        for index in 0..<requests.count {
            unsafe requests[index].revents =
                Int16(try descriptor(requests[index].fd).readiness) & requests[index].events
        }
        return unsafe requests.count { $0.revents != 0 }
    }

    private func executeOnDescriptor(_ call: SystemCall, _ with: Arguments) throws -> Int {
        switch (call, try descriptor(with.int(0))) {
        case (_, let socket as Connection): return try execute(call, on: socket, with)
        case (.epoll_ctl, let epoll as Epoll):
            guard let target = descriptors[with.int(2)] else { throw SystemFailure(EBADF) }
            epoll.watch(target, for: with.int(1) == epoll_delete ? nil : with.load(3) as EpollEvent)
        case (_, let epoll as Epoll):
            return unsafe epoll.wait(into: with.pointer(1), limit: Int(with.int(2)), milliseconds: Int(with.int(3)))
        case (.write, let wakeup as Wakeup), (.eventfd_write, let wakeup as Wakeup):
            wakeup.count += 1
            return call == .write ? 8 : 0
        case (_, let wakeup as Wakeup):
            guard wakeup.count > 0 else { throw SystemFailure(EAGAIN) }
            with.store(exchange(&wakeup.count, with: 0), 1)
            return call == .read ? 8 : 0
        default: throw SystemFailure(EINVAL)
        }
        return 0
    }

    private func execute(_ call: SystemCall, on socket: Connection, _ with: Arguments) throws -> Int {
        switch call {
        case .read, .recv:
            process.observer?(.receiving(socket))
            return try socket.read(upTo: with[2]) { with.fill(1, from: $0) }
        case .write:
            process.observer?(.sending(socket))
            return try socket.write(with.bytes(1, count: with[2]))
        case .bind: socket.bind(to: with.address(1))
        case .listen: socket.listen()
        case .accept4:
            // Without a free descriptor, libuv may try again and again. That must not take much real time.
            if process.descriptorCount >= process.descriptorLimit { sleep(1_000) }
            return try socket.accept()
        case .connect:
            socket.connect(to: with.address(1))
            throw SystemFailure(EINPROGRESS)
        case .shutdown: socket.finishSending()
        case .getsockname: with.store(address: socket.local, 1)
        case .getpeername:
            guard let remote = socket.remote, !socket.isBroken else { throw SystemFailure(ENOTCONN) }
            with.store(address: remote, 1)
        case .getsockopt: with.store(exchange(&socket.error, with: 0), 3)
        default: throw SystemFailure(EINVAL)
        }
        return 0
    }

    private func executeOnThreads(_ call: SystemCall, _ with: Arguments) throws -> Int {
        let first = with[0]
        switch call {
        case .pthread_create:
            let body = unsafe unsafeBitCast(with[2], to: (@convention(c) (Int) -> Int).self)
            with.store(createdThreads.count, 0)
            createdThreads.append(startThread(in: process) { [argument = with[3]] in _ = body(argument) })
        case .pthread_join: wait { [thread = createdThreads[first]] in thread.hasEnded }
        case .sem_post:
            semaphores[first, default: 0] += 1
            process.changes += 1
        case .sem_wait, .sem_clockwait:
            let end = call == .sem_wait ? nil : with.load(2) as timespec
            wait(until: end.map { ($0.tv_sec - 1_000) * 1_000_000 + $0.tv_nsec / 1_000 } ?? .max) { [self] in
                semaphores[first, default: 0] > 0
            }
            guard semaphores[first, default: 0] > 0 else { throw SystemFailure(ETIMEDOUT) }
            semaphores[first]? -= 1
        case .kill: finish(process, .signaled)
        case ._exit: finish(process, .exited(with.int(0)))
        default: sleep(1)
        }
        return 0
    }
}
