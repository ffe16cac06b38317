// Processes.swift: machines, the processes on them, and the ways in which a process ends.
//
//                     its connections                     its unsynced writes
//     exit, kill      are closed at once                  stay readable, until a later power failure
//     power failure   are silent, and reset much later    survive partly, or not at all
//
// READ NEXT  Descriptors.swift

package import RandomGenerator
package import Simulator
internal import SystemCalls

package final class Machine {
    /// The number of the machine with the first process. Servers have lower numbers, and clients higher ones.
    package static let ofOperator = 100

    /// Its address is 10.0.0.`number`.
    package let number: Int
    package var disk: SimulatedDisk
    /// How long a sync takes, in microseconds.
    package var syncTime = 200...2_000
    /// No sync ends before this time.
    package var diskHangsUntil = 0

    package init(number: Int, random: inout RandomGenerator) {
        self.number = number
        var settings = SimulatedDisk.Settings()
        settings.keepsJournal = false
        disk = SimulatedDisk(settings, random: random.fork("disk"))
    }
}

/// What a process does, as far as its observer needs to know.
package enum Step {
    /// An event loop has finished a turn, and waits for events.
    case turn
    case logged(String)
    case before(FileOperation, path: String)
    case after(FileOperation, path: String)
    case unmapped
    case sending(Connection)
    case receiving(Connection)
}

/// The file operations that an observer is told about.
package enum FileOperation: Equatable {
    case create, open, size, sync, remove
    case write(offset: Int)
    case truncate(shortens: Bool)
    case rename(to: String)
}

package final class Process {
    package enum End: Equatable {
        case exited(Int32)
        case signaled
        case killed
    }

    package let name: String
    package let machine: Machine
    /// How the process ended, or nil while it's running.
    package fileprivate(set) var end: End?
    /// None of its threads runs before this time.
    package var pausedUntil = 0
    /// Pauses the process for `time` microseconds after `afterCalls` more system calls.
    package var plannedPause: (afterCalls: Int, time: Int)?
    /// The thread for jobs does not run before this time. Computing takes no time here, so this makes a job long.
    package var jobsWaitUntil = 0
    /// How many descriptors it may have open.
    package static let usualDescriptorLimit = 20_000
    package var descriptorLimit = usualDescriptorLimit
    /// Called on the thread that makes the step. It may kill the process, or sleep.
    package var observer: ((Step) -> Void)?
    /// The bytes that it has read from sockets, and written to them.
    package internal(set) var traffic = (input: 0, output: 0)
    package internal(set) var descriptorCount = 0
    let number: Int
    /// Grows whenever something happens that one of its threads may wait for.
    var changes = 0
    /// Its memory-mapped files, by address.
    var mappings: [Int: SimulatedMapping] = [:]
    /// Its open directory streams, by handle.
    var listings: [Int: Listing] = [:]

    init(_ name: String, number: Int, on machine: Machine) {
        self.name = name
        self.number = number
        self.machine = machine
    }

    package var bytesInUse: Int { memory_in_use(Int32(number)) }
    package var allocations: Int { memory_allocations(Int32(number)) }
    package var threadCount: Int { kernel.threads.count { $0.process === self } }
    package var sockets: [Connection] { kernel.descriptors.all(of: self).compactMap { $0 as? Connection } }

    /// How many instances of each Swift class it has, by names such as `GRPC.GRPCServerCall`.
    package var objects: [String: Int] {
        // Ask the allocator for each live object's type pointer, allowing for one object per 32 bytes in use.
        var types = unsafe [UnsafeRawPointer?](repeating: nil, count: bytesInUse / 32)
        let count = unsafe memory_objects(Int32(number), &types, types.count)

        // Count by pointer, so each type's name is only looked up once.
        var counts: [Int: Int] = [:]
        for index in 0..<count { counts[unsafe Int(bitPattern: types[index]), default: 0] += 1 }
        let named = counts.sorted { $0.key < $1.key }.map {
            (unsafe _typeName(unsafeBitCast($0, to: Any.Type.self)), $1)
        }
        return Dictionary(named, uniquingKeysWith: +)
    }
}

extension Kernel {
    /// Starts a process that exits when `main` returns.
    package func start(_ name: String, on machine: Machine, main: @escaping () -> Void) -> Process {
        processCount += 1
        let process = Process(name, number: processCount, on: machine)
        startThread(in: process) { [self] in
            main()
            finish(process, .exited(0))
        }
        return process
    }

    /// SIGKILL. If the calling thread belongs to the process, this never returns.
    package func kill(_ process: Process) { finish(process, .killed) }

    /// SIGTERM.
    package func terminate(_ process: Process) {
        guard process.end == nil else { return }
        startThread(in: process) { [self] in if !deliver_termination() { finish(process, .signaled) } }
    }

    /// Ends the process as a power failure of its machine does.
    package func cutPower(of process: Process) {
        process.machine.disk = process.machine.disk.afterCrash(random.pick(CrashMode.powerFailures), random: &random)
        for socket in process.sockets { socket.vanish() }
        kill(process)
    }

    /// Ends a process and releases its resources. Never returns if the calling thread belongs to it.
    func finish(_ process: Process, _ end: Process.End) {
        guard process.end == nil else { return }
        process.end = end
        for descriptor in descriptors.all(of: process) { descriptors.close(descriptor) }
        process.mappings = [:]
        process.observer = nil
        threads.removeAll { $0.process === process }
        if process === self.process { reschedule() }
    }
}
