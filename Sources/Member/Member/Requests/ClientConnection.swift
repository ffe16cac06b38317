// ClientConnection.swift: what the member knows about the connection of a request.
//
// The member's queues have limits that all clients share: 1,000 logins, 256 backups, 5,000 entries to apply. One client
// can fill such a queue, and for logins it does not even need a password. If the limit were the same for all, that
// client would lock the others out. Each queue therefore has a reserve:
//
//     0            the limit                                         16 times the limit
//     |----------------|------------------------------------------------------|
//      any request      only requests of connections with few other requests
//
// The reserve has an end, because a client can cancel its requests while their work stays in a queue.
//
// SHOWN BY   SharedQueueTests, Tests/Processes/Limits/test_client_memory.py
// READ NEXT  WaitingRequests.swift

package struct ClientConnection: Sendable {
    /// Any number that differs from those of other clients.
    package let number: UInt64
    /// Whether it had only a few short requests in progress when this one arrived.
    package let holdsLittle: Bool

    package init(number: UInt64 = 0, holdsLittle: Bool = false) {
        self.number = number
        self.holdsLittle = holdsLittle
    }

    /// The limit of a shared queue for this request.
    package func limit(_ usual: Int) -> Int { holdsLittle ? 16 * usual : usual }
}
