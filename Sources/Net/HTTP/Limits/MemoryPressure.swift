// MemoryPressure.swift: takes memory back from slow clients when others need it.
//
// Waiting for memory helps only if its holders release it. But a client can read one byte a second, or send half of a
// request, and no idle timeout notices that. The question is therefore not whether a connection moves, but
// how fast compared with what it holds. It is SLOW if in two seconds it has transferred less than an eighth of that.
//
// A slow connection does no harm while memory is plentiful. There is MEMORY PRESSURE if work waits although its own
// client has read everything, if events wait for other clients, or if so little is free that large requests are
// refused. Four times a second:
//
//     1  The work that has waited longest gets a PROMISE: others cannot reserve the memory that it needs.
//     2  Slow connections are closed, the largest first, until they hold a sixteenth of the budget together.
//     3  If the same work still waits after five seconds, the largest connection is closed however fast it is, provided
//        that it holds more than the work needs.
//
// Step 2 spares the small ones, such as clients with a few idle watches, and among equal ones the oldest. Even if all
// clients are on a slow network, some of them therefore finish.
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

    /// Counts checks and not seconds, because it is not the client's fault if the server stalls.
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
    mutating func noteDrain() { if checks > 0, first == nil { checks = 0 } }

    fileprivate mutating func promise(_ bytes: Int, to account: MemoryAccount?) {
        if account !== first { checks = 0 }
        first = account
        promisedBytes = bytes
    }
}

extension ClientMemory {
    /// The three steps above.
    func relievePressure() {
        let usage = openAccounts.map { (account: $0, bytes: $0.bytesAwaitingClient) }
        for (account, bytes) in usage { account.transferRate.check(holding: bytes) }

        // Step 1. We promise at most an eighth of the budget, so that one huge request can't block all the others.
        let longestWaiting = usage.lazy.map(\.account).filter(isStarved).min { $0.queuePosition < $1.queuePosition }
        let wanted = longestWaiting?.wantedBytes ?? 0
        pressure.promise(min(wanted, limit / 8), to: longestWaiting)

        let isNearlyFull = retainedBytes > limit - limit / 16
        guard longestWaiting != nil || eventsLackMemory || isNearlyFull else {
            pressure = MemoryPressure()
            return
        }
        pressure.checks += 1

        let holders = usage.sorted { ($0.bytes, $0.account.number) > ($1.bytes, $1.account.number) }
        if closeSlow(holders.filter(\.account.transferRate.isSlow)) { return serveNewestFirst() }

        // Step 3. As a last resort, close the largest connection.
        guard pressure.checks >= MemoryPressure.checksUntilForcedClose, let largest = holders.first else { return }
        guard largest.bytes > max(wanted, Self.smallUsageBytes) else { return }
        close(underPressure: largest.account)
        serveNewestFirst()
    }

    /// Whether its next work waits for other clients, and not for its own.
    private func isStarved(_ account: MemoryAccount) -> Bool {
        guard let bytes = account.wantedBytes else { return false }
        return account.unreadBytes <= Self.smallUsageBytes && retainedBytes + bytes > reservable
    }

    /// Returns whether it has closed any.
    private func closeSlow(_ slow: [(account: MemoryAccount, bytes: Int)]) -> Bool {
        let before = slow.reduce(0) { $0 + $1.bytes }
        var held = before
        // A client with thousands of idle watches holds much, too. Those that do not read come before it.
        let notReading = slow.filter { $0.bytes > $0.account.held[.requests] + Self.smallUsageBytes }
        for (account, bytes) in notReading + slow where held > limit / 16 && !account.isClosed {
            held -= bytes
            close(underPressure: account)
        }
        return held < before
    }
}
