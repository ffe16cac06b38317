// LongMessage.swift: sends a watcher a large message that is in memory, without delaying other clients.
//
// The events of a transaction that deletes a million keys can have many megabytes. Copying all of them into the
// connection at once would block the event loop. The length of the message is therefore sent first, and then parts
// until 1 MiB is waiting. When that has been sent, the next parts follow.
//
// READ NEXT  Credentials.swift
// SHOWN BY   Tests/Processes/Limits/test_long_requests.py

internal import Bytes
internal import GRPC
internal import MVCC
internal import Work

struct LongMessage {
    /// No more parts are added while this much is waiting to be sent.
    static let waitingBytes = threshold(1 << 20, atLeast: 100)

    let parts: ReplyParts

    init(_ parts: ReplyParts) { self.parts = parts }

    /// Sends the length of the message. Returns false if the call has ended.
    func begin(on call: GRPCServerCall) -> Bool { call.beginMessage(ofBytes: parts.byteCount) }

    /// Sends the next parts. Returns true after the last one.
    func isSent(on call: GRPCServerCall) -> Bool {
        while call.outgoingBytes < Self.waitingBytes {
            guard let part = parts.takePart() else { return true }
            call.sendPart(part.bytes.view)
        }
        return false
    }
}
