// Faults.swift: fault injection, so you can see how a real cluster handles failures.
//
// Experimenting with failures normally takes root access or a machine that really fails. A server started with
// `--enable-fault-injection` can pretend that its network or disk is broken instead. `Faults` is the table of active
// faults, which the server consults for every peer message, write-ahead log (WAL) fsync and backend commit:
//
//     /debug/faults ------- begin, end ------->  +--------+
//     Peers ----- before each message -------->  | Faults |  deliver, drop or delay it
//     StorageThreads ------ before an fsync -->  |        |  fsync, wait or fail
//     EtcdServer ----- after each turn ------->  +--------+  execute the effects, or pause
//
// A turn is one event loop iteration. At the end of it the server executes the member's effects (the I/O that the
// member asked for), unless a fault has paused it.
//
// Faults are cumulative, so two 100 ms delays make a 200 ms delay. Without the flag there's no table, and each check
// costs a single branch.
//
// SHOWN BY  Tests/Processes/Cluster/test_fault_injection.py

internal import Files
package import Identifiers
internal import Synchronization

/// A fault that a client has requested.
package struct Fault: Hashable, Sendable {
    /// The raw values are the names in requests.
    package enum Kind: String, CaseIterable, Sendable {
        /// All messages are lost.
        case cut
        /// `amount` percent of the messages are lost.
        case drop
        /// Messages take `amount` milliseconds longer.
        case delay
        /// Each WAL fsync or backend commit takes `amount` milliseconds longer.
        case slowDisk = "slow-disk"
        /// WAL fsyncs and backend commits block until the fault is removed.
        case hangDisk = "hang-disk"
        /// The next fsync fails, and the member stops.
        case failDisk = "fail-disk"
        /// The member receives input, but does nothing.
        case pause
    }

    /// Which messages are affected, as seen from this member.
    package enum Direction: String, CaseIterable, Sendable {
        case to, from, both
    }

    package var kind: Kind
    /// Milliseconds or percent.
    package var amount = 0
    /// For messages: the members at the other end.
    package var peers: [MemberID] = []
    /// Whether the fault affects every other member instead, even one that's added later.
    package var coversAllPeers = false
    package var direction = Direction.both

    package init(_ kind: Kind, amount: Int = 0, peers: [MemberID] = [], direction: Direction = .both) {
        self.kind = kind
        self.amount = amount
        self.peers = peers
        self.direction = direction
    }

    fileprivate func affects(_ direction: Direction, _ peer: MemberID) -> Bool {
        let coversPeer = coversAllPeers || peers.contains(peer)
        return coversPeer && (self.direction == .both || self.direction == direction)
    }
}

/// The active faults. Several threads use them.
package final class Faults: Sendable {
    /// An injected fsync failure.
    package struct SyncFailure: Error, CustomStringConvertible {
        package var description: String { "the fsync failed because a client injected the fail-disk fault" }
    }

    private struct Table: Sendable {
        var active: [Int: Fault] = [:]
        /// The number given to the most recent fault.
        var lastNumber = 0
    }

    private let table = Mutex(Table())
    /// How often a blocked fsync checks whether its fault has ended, in nanoseconds.
    private static let checkInterval: UInt64 = 10_000_000

    package init() {}

    // MARK: Requests

    /// The active faults by their numbers.
    package var active: [Int: Fault] { table.withLock { $0.active } }

    /// Activates a fault, and returns a number that identifies it.
    package func begin(_ fault: Fault) -> Int {
        table.withLock { table in
            table.lastNumber += 1
            table.active[table.lastNumber] = fault
            return table.lastNumber
        }
    }

    /// Removes a fault and returns it, or nil if it isn't active.
    package func end(_ number: Int) -> Fault? { table.withLock { $0.active.removeValue(forKey: number) } }

    /// Gives an active fault's number to a new one. Returns the old fault, or nil if it has already ended.
    package func replace(_ number: Int, with fault: Fault) -> Fault? {
        table.withLock { table in
            guard table.active[number] != nil else { return nil }
            return table.active.updateValue(fault, forKey: number)
        }
    }

    // MARK: Checks

    /// Whether a `pause` fault is active.
    package var isPaused: Bool { active.values.contains { $0.kind == .pause } }

    /// The members that receive nothing from this one.
    package var unreachable: [MemberID] {
        let cuts = active.values.filter { $0.kind == .cut && $0.direction != .from }
        return Set(cuts.flatMap(\.peers)).sorted()
    }

    /// By how many milliseconds a message to or from this peer is delayed; nil if it is lost.
    package func delay(_ direction: Fault.Direction, _ peer: MemberID) -> Int? {
        var delay = 0
        for fault in active.values where fault.affects(direction, peer) {
            switch fault.kind {
            case .cut: return nil
            case .drop: if Int.random(in: 0..<100) < fault.amount { return nil }
            case .delay: delay += fault.amount
            default: break
            }
        }
        return delay
    }

    /// Blocks until the next fsync may start. Throws if it should fail instead.
    package func waitBeforeSync() throws(SyncFailure) {
        let startedAt = SystemClock.monotonicNanoseconds
        // Nobody signals this. We only use its timeout to sleep.
        let alarm = BinarySemaphore()
        // Poll the table instead of sleeping once, because faults may be added or removed while we wait.
        while true {
            let faults = active.values
            if faults.contains(where: { $0.kind == .failDisk }) { throw SyncFailure() }
            if !faults.contains(where: { $0.kind == .hangDisk }) {
                var delayNanoseconds: UInt64 = 0
                for fault in faults where fault.kind == .slowDisk {
                    delayNanoseconds += UInt64(fault.amount) * 1_000_000
                }
                if SystemClock.monotonicNanoseconds >= startedAt + delayNanoseconds { return }
            }
            _ = alarm.wait(upTo: Self.checkInterval)
        }
    }
}
