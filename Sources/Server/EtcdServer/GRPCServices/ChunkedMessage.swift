// ChunkedMessage.swift: sends a large in-memory watch response without holding up other clients.
//
// A transaction that deletes a million keys produces many megabytes of events, and copying them all into the connection
// at once would block the event loop. Instead, we send the message's length, then add parts until 1 MiB is buffered,
// and continue when the buffer has drained. The client still sees a single gRPC message.
//
// READ NEXT  WatchService.swift
// SHOWN BY   Tests/Processes/Limits/test_long_requests.py

internal import Bytes
internal import GRPC
internal import MVCC
internal import Work

/// A gRPC message that's sent a few parts at a time.
struct ChunkedMessage {
    /// We stop adding parts while at least this many bytes are waiting to be sent.
    static let maxBufferedBytes = threshold(1 << 20, atLeast: 100)

    let parts: ReplyParts

    init(_ parts: ReplyParts) { self.parts = parts }

    /// Sends the message's length prefix. Returns false if the call has ended, or if the message exceeds the send
    /// limit, which ends the call.
    func begin(on call: GRPCServerCall) -> Bool { call.beginMessage(ofBytes: parts.byteCount) }

    /// Sends parts until the call's buffer is full. Returns true if the message is complete. Otherwise, call it again
    /// once the buffer has drained.
    func sendParts(on call: GRPCServerCall) -> Bool {
        while call.outgoingBytes < Self.maxBufferedBytes {
            guard let part = parts.takePart() else { return true }
            call.sendPart(part.bytes.view)
        }
        return false
    }
}
