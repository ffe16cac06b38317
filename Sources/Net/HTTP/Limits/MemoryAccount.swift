// MemoryAccount.swift: tracks the memory held for one connection, and its requests that are waiting for more.
//
// All clients share one memory budget (ClientMemory.swift, which defines the rules M1 to M4). Code that keeps bytes for
// a client doesn't add and subtract them itself, because one forgotten subtraction would shrink the budget forever.
// Instead, it owns a `MemoryCharge` and sets it to the amount it currently holds. The charge passes the difference on
// to the account, and releases everything when it's freed along with its owner:
//
//     HTTPExchange, the buffers of a connection --> MemoryCharge --> MemoryAccount --> ClientMemory
//
// READ NEXT  MemoryPressure.swift

internal import Containers
package import EventLoop
internal import Work

/// What memory is held for. The names appear in logs and metrics.
package enum MemoryUse: Int, CaseIterable, Sendable {
    /// Request headers and bodies.
    case requests
    /// Responses that the client has not read, and the space reserved for their next parts.
    case responses
    /// Unread output on long-lived streams, such as watches. It's counted separately so that an unread stream doesn't
    /// delay the connection's other responses.
    case events
    /// Whole responses that are converted to JSON.
    case conversions
}

/// A number of bytes for each use.
package struct HeldBytes {
    private var bytes = InlineArray<4, Int>(repeating: 0)

    package subscript(use: MemoryUse) -> Int {
        get { bytes[use.rawValue] }
        set { bytes[use.rawValue] = newValue }
    }
}

/// One connection's share of the client memory budget.
package final class MemoryAccount {
    package let peer: SocketAddress
    package private(set) var held = HeldBytes()
    /// The sum of `held`.
    package private(set) var total = 0
    /// A unique serial number. Newer connections have higher ones.
    package let number: Int
    /// The event bytes that their producer still counts as unread. It's only notified when a stream drains completely.
    package var undrainedEventBytes = 0 {
        didSet { if undrainedEventBytes < oldValue { memory.pressure.recordDrain() } }
    }
    /// Whether there's output that the client hasn't read yet.
    var hasOutput: () -> Bool = { false }
    var transferRate = TransferRate()
    /// Orders the accounts that are waiting for memory. The lowest has waited longest.
    var queuePosition = 0
    let memory: ClientMemory
    /// Nil when the connection is closed.
    private var socket: Socket?
    /// The exchanges waiting for memory, oldest first. The head of the queue is stored separately, so a connection with
    /// only one waiter doesn't allocate any queue storage.
    private var firstWaiter: HTTPExchange?
    private var otherWaiters = Queue<HTTPExchange>()
    /// Whether this account is in the wait queue of `memory`, which keeps this flag up to date.
    var isQueued = false

    init(number: Int, _ socket: Socket, in memory: ClientMemory) {
        self.number = number
        self.socket = socket
        self.memory = memory
        peer = socket.peer
    }

    var isClosed: Bool { socket == nil }

    fileprivate func add(_ bytes: Int, for use: MemoryUse) {
        held[use] += bytes
        total += bytes
        memory.add(bytes, for: use, isClosing: isClosed)
    }

    /// Whether the connection has only a few short requests in progress, about two dozen.
    package var hasFewRequests: Bool { held[.requests] <= Self.fewRequestBytes }
    private static let fewRequestBytes = threshold(32 << 10, atLeast: 0)

    /// The size of the unread responses, which counts against further reservations (M1).
    var unreadBytes: Int { held[.responses] + held[.conversions] }

    /// The memory that we blame the client for (M4). Responses only count while there's output to read, since the
    /// client can't read one that the server is still preparing.
    var bytesAwaitingClient: Int {
        // Events that the client has read leave `total`, but their producer counts them until the stream drains
        // completely. Unread events are in both numbers, so take the larger one instead of adding them.
        let outstanding = max(total, undrainedEventBytes)
        return outstanding > held[.requests] && hasOutput() ? outstanding : held[.requests]
    }

    /// Closes the connection at once. It may be closed already.
    package func closeConnection() {
        guard let socket = socket.take() else { return }
        memory.close(self)
        firstWaiter = nil
        otherWaiters = Queue()
        socket.close()
    }

    // MARK: Waiting

    /// Whether `bytes` can be reserved now. A reservation never overtakes an earlier one on the same connection.
    func admits(_ bytes: Int, as use: MemoryUse) -> Bool {
        !hasWaiters && memory.admits(bytes, as: use, for: self)
    }

    var hasWaiters: Bool { firstWaiter != nil }

    /// The size of the first waiting reservation, or nil if there's none.
    var pendingBytes: Int? { firstWaiter?.pendingReservation?.bytes }

    /// Queues an exchange's reservation, and puts this account in the shared wait queue if it isn't there yet.
    func enqueue(_ exchange: HTTPExchange) {
        guard !isClosed else { return }
        if firstWaiter == nil { firstWaiter = exchange } else { otherWaiters.append(exchange) }
        memory.count(.waited, self)
        if !isQueued { memory.enqueue(self) }
    }

    /// Grants the oldest waiting reservation if it fits: dequeues its exchange, charges the memory and starts its work.
    /// Exchanges that have ended are dropped along the way. Returns whether any work was started.
    func grantNextReservation() -> Bool {
        while let exchange = firstWaiter {
            if let (bytes, use) = exchange.pendingReservation, !memory.admits(bytes, as: use, for: self) {
                return false
            }
            firstWaiter = otherWaiters.popFirst()
            if exchange.beginWaitingWork() { return true }
        }
        return false
    }
}

/// The bytes that one owner holds on an account.
struct MemoryCharge: ~Copyable {
    private let account: MemoryAccount
    private var held = HeldBytes()

    init(on account: MemoryAccount) { self.account = account }

    subscript(use: MemoryUse) -> Int {
        get { held[use] }
        set {
            let delta = newValue - held[use]
            guard delta != 0 else { return }
            held[use] = newValue
            account.add(delta, for: use)
        }
    }

    deinit {
        release(.requests)
        release(.responses)
        release(.events)
        release(.conversions)
    }

    @inline(__always)
    private func release(_ use: MemoryUse) { if held[use] != 0 { account.add(-held[use], for: use) } }
}
