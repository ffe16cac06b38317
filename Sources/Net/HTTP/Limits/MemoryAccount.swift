// MemoryAccount.swift: what one connection holds, and what waits for more.
//
// Code that keeps bytes for a client does not add and subtract them itself, because one forgotten subtraction would
// shrink the budget forever. It has a `MemoryCharge`, and says how much it holds now. The charge passes the difference to
// the account, and takes everything back when it is freed together with its owner:
//
//     HTTPExchange, the buffers of a connection --> MemoryCharge --> MemoryAccount --> ClientMemory
//
// READ NEXT  MemoryPressure.swift

internal import Containers
package import EventLoop
internal import Work

/// What memory is held for. The names appear in logs and metrics.
package enum MemoryUse: Int, CaseIterable, Sendable {
    /// Heads and bodies of requests.
    case requests
    /// Responses and pages that the client has not read, and the space reserved for their next parts.
    case responses
    /// The same for streams that last as long as the client wants. One that is not read does not delay responses.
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

package final class MemoryAccount {
    package let peer: SocketAddress
    package private(set) var held = HeldBytes()
    /// The sum of `held`.
    package private(set) var total = 0
    /// No other connection has had this number.
    package let number: Int
    /// The events that count as unread for their owner, who learns only when a whole stream is drained.
    package var undrainedEventBytes = 0 { didSet { if undrainedEventBytes < oldValue { memory.pressure.noteDrain() } } }
    /// Whether bytes wait for the client to read them.
    var hasOutput: () -> Bool = { false }
    var transferRate = TransferRate()
    /// Greater if its next work began to wait later.
    var queuePosition = 0
    let memory: ClientMemory
    /// Nil when the connection is closed.
    private var socket: Socket?
    /// The exchanges that wait for memory: the first one, and the others.
    private var next: HTTPExchange?
    private var later = Queue<HTTPExchange>()
    /// Whether `memory` knows that something waits here.
    private var isQueued = false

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

    /// Whether the connection must be refused further memory (M2). Each `true` is counted as a refusal.
    func refuses() -> Bool {
        guard memory.isOverdrawn(self) else { return false }
        memory.count(.refused, self)
        return true
    }

    /// Whether the connection has only a few short requests in progress, about two dozen.
    package var hasFewRequests: Bool { held[.requests] <= Self.fewRequestBytes }
    private static let fewRequestBytes = threshold(32 << 10, atLeast: 0)

    /// The responses that delay further ones (M1).
    var unreadBytes: Int { held[.responses] + held[.conversions] }

    /// What the client is responsible for (M4). It cannot read a response that the server is still preparing.
    var bytesAwaitingClient: Int {
        let outstanding = max(total, undrainedEventBytes)
        return outstanding > held[.requests] && hasOutput() ? outstanding : held[.requests]
    }

    /// Closes the connection at once. It may be closed already.
    package func closeConnection() {
        guard let socket = socket.take() else { return }
        memory.close(self)
        next = nil
        later = Queue()
        socket.close()
    }

    // MARK: Waiting

    /// Whether so many bytes can be reserved now. The work of one connection begins in its order.
    func admits(_ bytes: Int, as use: MemoryUse) -> Bool { next == nil && memory.admits(bytes, as: use, for: self) }

    /// What the first waiting work needs. Nil if nothing waits.
    var wantedBytes: Int? { next?.wanted?.bytes }

    func wait(_ exchange: HTTPExchange) {
        guard !isClosed else { return }
        if next == nil { next = exchange } else { later.append(exchange) }
        memory.count(.waited, self)
        if !isQueued { memory.wait(self) }
        isQueued = true
    }

    /// Begins the first waiting work if it fits, and returns whether it has.
    func beginNext() -> Bool {
        while let exchange = next {
            if let (bytes, use) = exchange.wanted, !memory.admits(bytes, as: use, for: self) { return false }
            next = later.popFirst()
            if exchange.beginWaitingWork() { return true }
        }
        return false
    }

    func staysQueued() -> Bool {
        isQueued = next != nil
        return isQueued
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
