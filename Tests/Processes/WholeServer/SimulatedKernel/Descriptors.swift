// Descriptors.swift: file descriptors, and waiting for them with epoll.
//
// READ NEXT  Network.swift

internal import Glibc
internal import RandomGenerator
internal import Simulator
internal import SystemCalls

/// The error of a system call.
package struct SystemFailure: Error {
    let code: Int32

    init(_ code: Int32) { self.code = code }
}

/// The base class for anything a process can open. A plain instance is never ready, and stands for `/dev/null` or an
/// unused pipe.
package class Descriptor {
    let owner: Process
    /// The descriptor number, or -1 while it isn't open.
    fileprivate(set) var number: Int32 = -1
    /// The bits of `poll` and `epoll` that are set now.
    var readiness: Int32 { 0 }

    init(of owner: Process) { self.owner = owner }

    /// Lets a subclass clean up after the descriptor is closed.
    func closed() {}
}

/// The descriptors of all processes. They have different numbers, so the use of a foreign or closed one is noticed.
struct DescriptorTable {
    /// Lower numbers are real descriptors.
    static let first: Int32 = 32
    private var open: [Descriptor?] = []

    subscript(number: Int32) -> Descriptor? {
        let index = Int(number - Self.first)
        return open.indices.contains(index) ? open[index] : nil
    }

    func all(of process: Process) -> [Descriptor] { open.compactMap { $0?.owner === process ? $0 : nil } }

    /// Gives the descriptor the lowest free number, as Linux does.
    @discardableResult
    mutating func add(_ descriptor: Descriptor) throws -> Int {
        guard descriptor.owner.descriptorCount < descriptor.owner.descriptorLimit else { throw SystemFailure(EMFILE) }
        let index = open.firstIndex { $0 == nil } ?? open.count
        if index == open.count { open.append(nil) }
        open[index] = descriptor
        descriptor.number = Self.first + Int32(index)
        descriptor.owner.descriptorCount += 1
        return Int(descriptor.number)
    }

    mutating func close(_ descriptor: Descriptor) {
        open[Int(descriptor.number - Self.first)] = nil
        descriptor.number = -1
        descriptor.owner.descriptorCount -= 1
        descriptor.closed()
    }
}

/// An `eventfd`, with which one thread wakes the event loop of another.
final class Wakeup: Descriptor {
    var count: UInt64 = 0 { didSet { owner.changes += 1 } }
    override var readiness: Int32 { count > 0 ? POLLIN : 0 }
}

/// An epoll instance: a set of descriptors, and the events of interest for each.
final class Epoll: Descriptor {
    private var watched: [(descriptor: Descriptor, interest: EpollEvent)] = []

    /// Sets a descriptor's events of interest, or removes it if they're nil. Also drops closed descriptors.
    func watch(_ descriptor: Descriptor, for interest: EpollEvent?) {
        watched.removeAll { $0.descriptor === descriptor || $0.descriptor.number < 0 }
        if let interest { watched.append((descriptor, interest)) }
    }

    /// The events to report for one watched descriptor. As on Linux, errors and hangups are always included.
    private func readiness(_ index: Int) -> UInt32 {
        let (descriptor, interest) = watched[index]
        return descriptor.number < 0 ? 0 : UInt32(descriptor.readiness) & (interest.events | UInt32(POLLERR | POLLHUP))
    }

    /// `epoll_wait`. It reports the events in a random order.
    func wait(into events: UnsafeMutablePointer<EpollEvent>, limit: Int, milliseconds: Int) -> Int {
        owner.observer?(.turn)
        let indices = watched.indices

        // A timeout of zero only polls, and a negative one waits forever.
        if milliseconds != 0 {
            let end = milliseconds < 0 ? .max : kernel.now + 1000 * milliseconds
            kernel.wait(until: end) { [self] in indices.contains { readiness($0) != 0 } }
        }

        // Shuffle while collecting: each event takes a random slot, whose occupant moves to the end (Fisher-Yates).
        var count = 0
        for index in indices where readiness(index) != 0 && count < limit {
            let other = kernel.random.roll(count + 1)
            unsafe events[count] = events[other]
            unsafe events[other] = EpollEvent(events: readiness(index), data: watched[index].interest.data)
            count += 1

            // Recent versions of libuv never read their `eventfd`. They ask to be told about each write only once.
            let (descriptor, interest) = watched[index]
            if interest.events & epoll_edge_triggered != 0 { (descriptor as? Wakeup)?.count = 0 }
        }
        return count
    }
}
