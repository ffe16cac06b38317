// ClientConnection.swift: keeping one busy client from locking out the others.
//
// The member's queues are bounded, and all clients share the limits: 1,000 logins, 256 backups, 5,000 entries waiting
// to be applied. A single client can fill any of these queues, and for logins it doesn't even need a password. If the
// same limit applied to everyone, every other client would then be turned away too. So each queue has a reserve that
// only lightly loaded connections can use:
//
//     0            the limit                                         16 times the limit
//     |----------------|------------------------------------------------------|
//      any request      only from connections with few requests in flight
//
// The reserve has to be bounded too. A client can look lightly loaded by canceling its requests, even though their work
// is still queued.
//
// SHOWN BY   SharedQueueTests, Tests/Processes/Limits/test_client_memory.py
// READ NEXT  Job.swift

/// What the member knows about the connection a request arrived on.
package struct ClientConnection: Sendable {
    /// Identifies the connection. Any number will do, as long as no other client has it.
    package let number: UInt64
    /// Whether the connection had only a few short requests in flight when this one arrived.
    package let hasFewRequests: Bool
    /// Whether the shell made this request itself, on behalf of the connection's client.
    package var isLocal = false

    package init(number: UInt64 = 0, hasFewRequests: Bool = false) {
        self.number = number
        self.hasFewRequests = hasFewRequests
    }

    /// Returns the limit that applies to this request in a shared queue whose normal limit is `usual`.
    package func limit(_ usual: Int) -> Int { hasFewRequests ? 16 * usual : usual }
}
