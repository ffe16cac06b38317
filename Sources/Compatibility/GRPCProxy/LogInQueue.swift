// LogInQueue.swift: lets the connections take turns with their logins.
//
// A member compares about 40 passwords per second, and lets its connections take turns. But to a member, the proxy is
// one connection: if it passed on a thousand wrong passwords of one client, the logins of all its other clients would
// wait for them, or be rejected. The logins therefore wait here, and only a few are at the members.
//
// READ NEXT  ReadCache.swift

import Containers
internal import GRPC
internal import HTTP

final class LogInQueue {
    private static let maxRunning = 16

    /// How to begin each login that waits, by the `tag` of its call. A cancelled one leaves only its tag in `order`.
    private var waiting: [UInt64: () -> Void] = [:]
    private var order = FairQueue<Int, UInt64>()
    private var running: Set<UInt64> = []
    private var lastTag: UInt64 = 0
    private var isBeginning = false

    /// Calls `begin` now, or when it is the turn of the call's connection.
    func add(_ call: GRPCServerCall, begin: @escaping () -> Void) {
        lastTag += 1
        call.tag = lastTag
        waiting[call.tag] = begin
        order.append(call.tag, of: call.exchange.connection.account.number)
        beginNext()
    }

    /// Call this when a login has ended, whether it has begun or not.
    func remove(_ call: GRPCServerCall) {
        waiting[call.tag] = nil
        if running.remove(call.tag) != nil { beginNext() }
    }

    private func beginNext() {
        // A login can fail at once, and thousands of them would otherwise overflow the stack.
        guard !exchange(&isBeginning, with: true) else { return }
        defer { isBeginning = false }
        while running.count < Self.maxRunning, let (_, tag) = order.popFirst() {
            guard let begin = waiting.removeValue(forKey: tag) else { continue }
            running.insert(tag)
            begin()
        }
    }
}
