// Faults.swift: faults on request, to see how a cluster reacts to them.
//
// To experiment with failures, you normally need root, or a machine that really fails. A server with the flag
// `--enable-fault-injection` can instead pretend that its network or its disk is broken. `Faults` is the table of the
// active faults. The code that sends messages and syncs files checks it each time:
//
//     /debug/faults ------- begin, end ------->  +--------+
//     Peers ----- before each message -------->  | Faults |  deliver, lose or delay it
//     StorageThreads ----- before each sync -->  |        |  sync, wait or fail
//     EtcdServer ----- after each turn ------->  +--------+  execute the effects, or pause
//
// A TURN is one round of the event loop. At its end, the server executes the member's effects.
//
// WITHOUT THE FLAG there is no table, and each of these places costs one branch.
//
// FAULTS ADD UP: two delays of 100 ms are one of 200 ms.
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
        /// Each sync takes `amount` milliseconds longer.
        case slowDisk = "slow-disk"
        /// No sync ends.
        case hangDisk = "hang-disk"
        /// The next sync fails, and the member stops.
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
    package var direction = Direction.both

    package init(_ kind: Kind, amount: Int = 0, peers: [MemberID] = [], direction: Direction = .both) {
        self.kind = kind
        self.amount = amount
        self.peers = peers
        self.direction = direction
    }

    fileprivate func concerns(_ direction: Direction, _ peer: MemberID) -> Bool {
        (self.direction == .both || self.direction == direction) && peers.contains(peer)
    }
}

/// The active faults. Several threads use them.
package final class Faults: Sendable {
    /// A sync that failed because of a fault.
    package struct SyncFailure: Error, CustomStringConvertible {
        package var description: String { "the sync failed, because a client has requested the fault fail-disk" }
    }

    private struct Table: Sendable {
        var active: [Int: Fault] = [:]
        var last = 0
    }

    private let table = Mutex(Table())
    /// How often a waiting sync checks whether its fault has ended.
    private static let checkInterval: UInt64 = 10_000_000

    package init() {}

    // MARK: Requests

    /// The active faults by their numbers.
    package var active: [Int: Fault] { table.withLock { $0.active } }

    /// Returns the number of the fault.
    package func begin(_ fault: Fault) -> Int {
        table.withLock { table in
            table.last += 1
            table.active[table.last] = fault
            return table.last
        }
    }

    /// Returns nil if no such fault is active.
    package func end(_ number: Int) -> Fault? { table.withLock { $0.active.removeValue(forKey: number) } }

    // MARK: Checks

    /// Whether the member does nothing.
    package var isPaused: Bool { active.values.contains { $0.kind == .pause } }

    /// The members that receive nothing from this one.
    package var unreachable: [MemberID] {
        let cuts = active.values.filter { $0.kind == .cut && $0.direction != .from }
        return Set(cuts.flatMap(\.peers)).sorted()
    }

    /// By how many milliseconds a message to or from this peer is delayed; nil if it is lost.
    package func delay(_ direction: Fault.Direction, _ peer: MemberID) -> Int? {
        var delay = 0
        for fault in active.values where fault.concerns(direction, peer) {
            switch fault.kind {
            case .cut: return nil
            case .drop: if Int.random(in: 0..<100) < fault.amount { return nil }
            case .delay: delay += fault.amount
            default: break
            }
        }
        return delay
    }

    /// Blocks until the next sync may begin. Throws if the sync has to fail.
    package func waitBeforeSync() throws(SyncFailure) {
        let begin = SystemClock.monotonicNanoseconds
        let alarm = BinarySemaphore()
        while true {
            let faults = active.values
            if faults.contains(where: { $0.kind == .failDisk }) { throw SyncFailure() }
            if !faults.contains(where: { $0.kind == .hangDisk }) {
                let delay = faults.reduce(0) { $0 + ($1.kind == .slowDisk ? UInt64($1.amount) * 1_000_000 : 0) }
                if SystemClock.monotonicNanoseconds >= begin + delay { return }
            }
            _ = alarm.wait(upTo: Self.checkInterval)
        }
    }
}
