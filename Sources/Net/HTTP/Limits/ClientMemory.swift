// ClientMemory.swift: one budget for all the memory that a process holds for its clients.
//
// A limit per request or connection doesn't protect a server, because a client can simply open more of them. Instead,
// each connection has an account of all the memory held for it, and we limit the sum of the accounts. What a connection
// may add depends on how much is still free, so the largest consumer is always stopped first:
//
//     0                                       3/4 of the limit            the limit
//     |------------------ used ------------------|--------------------------|
//      large responses and conversions            only short requests        the largest connections are CLOSED
//      WAIT until they fit in here                and events
//
//     M1  WAIT     Work that can begin later reserves its memory first. The unread responses of its connection count 32
//                  times, so one client that does not read gets 1/33 of the space, and 32 of them get half.
//     M2  REFUSE   A connection that holds more than is free gets `too many requests`.
//     M3  CLOSE    Some bytes can neither wait nor be refused, such as the response to an executed write. If they
//                  exceed the limit, the largest connections are closed.
//     M4  EVICT    If work waits for memory that slow connections hold, the largest are closed (MemoryPressure.swift).
//
// A connection that holds little is never refused, so health checks and short requests continue. Network switches share
// their buffers among their ports in the same way ("dynamic thresholds", Choudhury and Hahne, 1998).
//
// IN ETCD    there is no such limit: a response is built whole, whatever the others need.
// SHOWN BY   ClientMemoryTests, Tests/Processes/Limits/test_client_memory.py
// READ NEXT  MemoryAccount.swift

internal import Containers
package import EventLoop
internal import Work

/// The accounts of all connections. Several servers on one event loop can share it.
package final class ClientMemory {
    /// What was done to a connection because of the limit.
    package enum PressureAction: String, CaseIterable, Sendable {
        case waited, refused, closed
    }

    /// Responses and accounts up to this size count as small, which exempts them from M1 and M2.
    package static let smallUsageBytes = 128 << 10
    /// How heavily a connection's unread responses count against its next reservation (M1).
    private static let unreadWeight = 32
    /// The minimum time between two reports of the same action, in nanoseconds.
    private static let reportInterval: UInt64 = 10_000_000_000

    package let limit: Int
    /// The sum of all accounts, and `sharedBytes`.
    package private(set) var used = 0
    /// What all accounts hold for each use.
    package private(set) var held = HeldBytes()
    /// How often each action was taken.
    package private(set) var counts: [PressureAction: Int] = [:]
    /// Called with an action and the affected connection, at most once every ten seconds for each kind of action.
    package var report: ((PressureAction, MemoryAccount) -> Void)?
    /// Memory for clients that belongs to no account. Its owner must keep it far below the limit.
    package var sharedBytes = 0 { didSet { if sharedBytes != oldValue { add(sharedBytes - oldValue) } } }

    /// Whether watch events are held up because other clients haven't read theirs. Their producer queues them itself.
    package var eventsLackMemory = false { didSet { if eventsLackMemory { checkSoon() } } }
    var pressure = MemoryPressure()

    private let loop: EventLoop
    /// The accounts of the open connections, by their numbers.
    private var accounts: [Int: MemoryAccount] = [:]
    private var lastNumber = 0
    /// The part of `used` that belongs to closed connections, and will be free soon.
    private var closingBytes = 0
    /// The accounts with waiting work, in the order in which they are served.
    private var waiting = Queue<MemoryAccount>()
    private var lastQueuePosition = 0
    private let wakeTimer = Deadline()
    private let nextCheck = Deadline()
    private var reportedAt: [PressureAction: UInt64] = [:]

    package init(limit: Int = 1 << 30, on loop: EventLoop) {
        self.limit = limit
        self.loop = loop
        wakeTimer.action = { [weak self] in
            if let self { self.loop.admit(for: self) { self.serveWaiting() } }
        }
        nextCheck.action = { [weak self] in self?.check() }
    }

    // MARK: The rules

    /// The most that can be reserved.
    package var reservable: Int { limit - limit / 4 }

    /// The memory in use, not counting closed connections that are about to release theirs.
    var retainedBytes: Int { used - closingBytes }

    /// The usage above which we start measuring transfer rates.
    private var monitoringThreshold: Int { limit / 16 }

    /// Whether `account` may reserve `bytes` now (M1). When it asks for more events, those it already holds count
    /// twice, which limits one connection's events to half of the space.
    func admits(_ bytes: Int, as use: MemoryUse, for account: MemoryAccount) -> Bool {
        let unread = account.unreadBytes
        let events = use == .events ? account.held[.events] : 0
        if unread + bytes <= Self.smallUsageBytes { return true }
        let promised = pressure.first === account ? 0 : pressure.promisedBytes
        return used + promised + bytes + Self.unreadWeight * unread + events <= reservable
    }

    /// Whether the connection holds more memory than is still free (M2).
    func isOverdrawn(_ account: MemoryAccount) -> Bool { account.total > max(Self.smallUsageBytes, limit - used) }

    /// Closes the largest connections (M3). Frees an eighth of the budget, so the next byte won't trigger another sort.
    private func closeLargest() {
        for account in largest(above: 0) where retainedBytes > limit - limit / 8 { close(underPressure: account) }
    }

    func close(underPressure account: MemoryAccount) {
        count(.closed, account)
        account.closeConnection()
    }

    /// The periodic check for M4. It starts long before memory runs low, so we know the slow connections by then.
    private func check() {
        let promised = pressure.promisedBytes
        relievePressure()
        if pressure.promisedBytes != promised { wakeSoon() }
        if used > monitoringThreshold || eventsLackMemory || pressure.first != nil { checkSoon() }
    }

    private func checkSoon() {
        if !nextCheck.isArmed { loop.deadlines?.arm(nextCheck, after: MemoryPressure.checkInterval) }
    }

    // MARK: Accounts

    var openAccounts: some Collection<MemoryAccount> { accounts.values }

    /// The accounts of the open connections that hold more than `bytes`, the largest first.
    package func largest(above bytes: Int) -> [MemoryAccount] {
        accounts.values.filter { $0.total > bytes }.sorted { ($0.total, $0.number) > ($1.total, $1.number) }
    }

    func open(_ socket: Socket) -> MemoryAccount {
        lastNumber += 1
        let account = MemoryAccount(number: lastNumber, socket, in: self)
        accounts[lastNumber] = account
        return account
    }

    /// Removes a closed connection's account. Its memory stays in `used` until the owners have released it.
    func close(_ account: MemoryAccount) {
        accounts[account.number] = nil
        closingBytes += account.total
    }

    /// `bytes` is negative for memory that was released.
    func add(_ bytes: Int, for use: MemoryUse, isClosing: Bool) {
        held[use] += bytes
        if isClosing { closingBytes += bytes }
        add(bytes)
    }

    /// Updates the total, closing connections if it's over the limit (M3) and waking waiters if it has dropped.
    private func add(_ bytes: Int) {
        used += bytes
        if used > monitoringThreshold { checkSoon() }
        if retainedBytes > limit { closeLargest() }
        if bytes < 0, !waiting.isEmpty { wakeSoon() }
    }

    /// Counts an action for the metrics and reports it, subject to `reportInterval`.
    func count(_ action: PressureAction, _ account: MemoryAccount) {
        counts[action, default: 0] += 1
        if let last = reportedAt[action], loop.now - last < Self.reportInterval { return }
        reportedAt[action] = loop.now
        report?(action, account)
    }

    // MARK: Waiting

    func enqueue(_ account: MemoryAccount) {
        account.isQueued = true
        waiting.append(account)
        moveToEnd(account)
        checkSoon()
    }

    private func moveToEnd(_ account: MemoryAccount) {
        lastQueuePosition += 1
        account.queuePosition = lastQueuePosition
    }

    /// Reorders the queue after slow connections were closed. Thousands more like them may be waiting, and each takes
    /// two seconds to be recognized as slow, so a new client would otherwise be stuck behind them all.
    func serveNewestFirst() {
        var queued: [MemoryAccount] = []
        while let account = waiting.popFirst() { queued.append(account) }
        for account in queued.sorted(by: { $0.queuePosition > $1.queuePosition }) { waiting.append(account) }
    }

    /// Memory is released in the middle of other work, so the waiting work begins in a later turn.
    func wakeSoon() { if !wakeTimer.isArmed { loop.deadlines?.arm(wakeTimer, after: 0) } }

    /// Starts waiting work in round-robin order, until nothing more fits or the event loop's work budget is used up.
    private func serveWaiting() {
        // Count the accounts in a row that couldn't start. Once that's all of them, nothing more fits.
        var passedOver = 0
        while passedOver < waiting.count, let account = waiting.popFirst() {
            let wasGranted = account.grantNextReservation()
            if account.hasWaiters {
                waiting.append(account)
                passedOver += 1
            } else {
                account.isQueued = false
            }
            guard wasGranted else { continue }

            // Once the longest-waiting account has its memory, the promise to it is fulfilled.
            if pressure.first === account { pressure = MemoryPressure() }
            moveToEnd(account)
            passedOver = 0
            loop.count(work: Cost.request)
            if !loop.admitsWork { return wakeSoon() }
        }
    }
}
