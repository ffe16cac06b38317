// MemoryPressure.swift: takes memory back from slow clients when others need it.
//
// All clients share one memory budget (ClientMemory.swift), and waiting for memory only helps if its holders release
// it. But a client can read one byte a second or send half a request without triggering an idle timeout. So we compare
// each connection's transfer rate with the memory it holds, and call it slow if it has transferred less than an eighth
// of that in two seconds.
//
// A slow connection is harmless while memory is plentiful, so we only act under memory pressure: when a request or
// watch events are waiting for memory that other clients hold, or so little is free that large requests are rejected.
// Then, four times a second:
//
//     1  The work that has waited longest is promised the memory it needs, so others can't reserve it.
//     2  Slow connections are closed, the largest first, until they hold a sixteenth of the budget together.
//     3  If the same work still waits after five seconds, the largest connection is closed however fast it is, provided
//        that it holds more than the work needs.
//
// Step 2 spares small connections, such as clients with a few idle watches, and keeps the oldest in a tie. That way
// some clients finish even if all of them are on a slow network.
//
// SHOWN BY   ClientMemoryTests, Tests/Processes/Limits/test_client_memory.py and test_slow_clients.py
// READ NEXT  CertificateWarnings.swift

internal import EventLoop

/// Measures whether a connection is slow.
struct TransferRate {
    /// Two seconds' worth of checks.
    private static let checksUntilSlow = 8

    /// What the connection held when this measurement began, and the bytes in both directions since then.
    private var heldBytes = 0
    var transferredBytes = 0
    private var checks = 0

    var isSlow: Bool { checks >= Self.checksUntilSlow }

    /// Restarts the measurement if the connection has made progress or its memory has more than doubled. We count
    /// checks rather than seconds, because it's not the client's fault if the server stalls.
    mutating func check(holding bytes: Int) {
        checks += 1
        let hasMadeProgress = transferredBytes >= bytes / 8
        if hasMadeProgress || bytes > 2 * heldBytes {
            heldBytes = bytes
            transferredBytes = 0
            checks = 0
        }
    }
}

/// The state of the current period of memory pressure.
struct MemoryPressure {
    /// In nanoseconds.
    static let checkInterval: UInt64 = 250_000_000
    /// Five seconds' worth of checks, after which even a fast connection can be closed.
    fileprivate static let checksUntilForcedClose = 20

    /// The account whose work has waited longest for memory that others hold, and what is promised to it.
    private(set) weak var first: MemoryAccount?
    private(set) var promisedBytes = 0
    /// For how many checks the pressure has lasted without progress.
    fileprivate var checks = 0

    /// Call this when a client has read the events of a stream, which frees memory for those that wait.
    mutating func recordDrain() { if checks > 0, first == nil { checks = 0 } }

    /// Sets memory aside for `account`. Switching accounts restarts the countdown to a forced close.
    fileprivate mutating func promise(_ bytes: Int, to account: MemoryAccount?) {
        if account !== first { checks = 0 }
        first = account
        promisedBytes = bytes
    }
}

extension ClientMemory {
    /// Updates the transfer rates and, under memory pressure, takes the three steps in the file header.
    func relievePressure() {
        let usage = openAccounts.map { (account: $0, bytes: $0.bytesAwaitingClient) }
        for (account, bytes) in usage { account.transferRate.check(holding: bytes) }

        // Step 1. We promise at most an eighth of the budget, so that one huge request can't block all the others.
        let longestWaiting = usage.lazy.map(\.account).filter(isStarved).min { $0.queuePosition < $1.queuePosition }
        let neededBytes = longestWaiting?.pendingBytes ?? 0
        pressure.promise(min(neededBytes, limit / 8), to: longestWaiting)

        // There's no pressure if nobody is starved of memory and at least a sixteenth of the budget is free.
        let isNearlyFull = retainedBytes > limit - limit / 16
        guard longestWaiting != nil || eventsLackMemory || isNearlyFull else {
            pressure = MemoryPressure()
            return
        }
        pressure.checks += 1

        // Step 2. Close slow connections, starting with the largest and, in a tie, the newest.
        let holders = usage.sorted { ($0.bytes, $0.account.number) > ($1.bytes, $1.account.number) }
        if closeSlow(holders.filter(\.account.transferRate.isSlow)) { return serveNewestFirst() }

        // Step 3. As a last resort, close the largest connection.
        guard pressure.checks >= MemoryPressure.checksUntilForcedClose, let largest = holders.first else { return }
        guard largest.bytes > max(neededBytes, Self.smallUsageBytes) else { return }
        close(underPressure: largest.account)
        serveNewestFirst()
    }

    /// Whether the account is waiting because of other clients, rather than its own unread responses.
    private func isStarved(_ account: MemoryAccount) -> Bool {
        guard let bytes = account.pendingBytes else { return false }
        return account.unreadBytes <= Self.smallUsageBytes && retainedBytes + bytes > reservable
    }

    /// Closes slow connections until the rest hold at most a sixteenth of the budget. Returns whether that freed any
    /// memory.
    private func closeSlow(_ slow: [(account: MemoryAccount, bytes: Int)]) -> Bool {
        let before = slow.reduce(0) { $0 + $1.bytes }
        var held = before
        // A client with thousands of idle watches also looks large and slow, so start with those that aren't reading.
        let notReading = slow.filter { $0.bytes > $0.account.held[.requests] + Self.smallUsageBytes }
        for (account, bytes) in notReading + slow where held > limit / 16 && !account.isClosed {
            held -= bytes
            close(underPressure: account)
        }
        return held < before
    }
}
