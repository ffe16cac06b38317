// LogInQueue.swift: shares login capacity fairly among the proxy's client connections.
//
// A member can check only about 40 passwords per second, and serves its connections in round-robin order. But it sees
// the whole proxy as one connection. If we forwarded a thousand wrong passwords from one client, everyone else's logins
// would be delayed or rejected. So logins wait in a fair queue here, and we forward only a few at a time.
//
// READ NEXT  ReadCache.swift

import Containers
internal import GRPC
internal import HTTP

final class LogInQueue {
    /// How many logins may be in flight to the members at once.
    private static let maxRunning = 16

    /// The closure that starts each queued login, by its call's `tag`. Tags of canceled logins stay in `order`.
    private var waiting: [UInt64: () -> Void] = [:]
    /// The tags of queued logins, served round-robin by connection number.
    private var order = FairQueue<Int, UInt64>()
    /// The tags of the logins in flight.
    private var running: Set<UInt64> = []
    private var lastTag: UInt64 = 0
    private var isStarting = false

    /// Calls `begin` now, or when it is the turn of the call's connection.
    func add(_ call: GRPCServerCall, begin: @escaping () -> Void) {
        lastTag += 1
        call.tag = lastTag
        waiting[call.tag] = begin
        order.append(call.tag, of: call.exchange.connection.account.number)
        startQueuedLogins()
    }

    /// Call this when a login has ended, whether it has begun or not.
    func remove(_ call: GRPCServerCall) {
        waiting[call.tag] = nil
        if running.remove(call.tag) != nil { startQueuedLogins() }
    }

    private func startQueuedLogins() {
        // A login that fails immediately reenters this function. Thousands of those would overflow the stack.
        guard !exchange(&isStarting, with: true) else { return }
        defer { isStarting = false }
        while running.count < Self.maxRunning, let (_, tag) = order.popFirst() {
            guard let begin = waiting.removeValue(forKey: tag) else { continue }
            running.insert(tag)
            begin()
        }
    }
}
