// WebSocket.swift: reads and writes the frames of a WebSocket (RFC 6455).
//
// A script on a web page cannot use gRPC. With a WebSocket, it can send and receive messages on one connection for as
// long as it wants. The connection begins as HTTP/1.1, and after a response with status 101, it carries frames:
//
//     byte 0              byte 1               0, 2 or 8 bytes     4 bytes    `length` bytes
//     +---+-----+------+  +--------+--------+  +---------------+  +-------+  +-------------+
//     |end| 000 | kind |  | masked | length |  | longer length |  |  key  |  |   payload   |
//     +---+-----+------+  +--------+--------+  +---------------+  +-------+  +-------------+
//
// A length of 126 or 127 means that the real one follows in 2 or 8 bytes.
//
// A message can be split into several frames, and only the last has the `end` bit set. Control frames (ping, pong and
// close) may come between them.
//
// A client masks its payload by XORing it with the key. Otherwise, a web page could choose the exact bytes on the
// connection and make a proxy mistake them for an HTTP request. Servers don't mask.
//
// RULES    HTTP-W1  A frame is stored only after its length was checked, so a connection needs at most `limit` bytes
//              for the frame that is arriving, and as many for earlier frames of the same message.
//          HTTP-W2  After an error, nothing more is read. The client receives the code of the error in a close frame.
//
// SHOWN BY  WebSocketTests, and the decoder `websocket` in Tests/Processes/Fuzzing
// READ NEXT  HTTP2Server.swift

package import Bytes

/// The fields of a frame header, as drawn above.
private enum FrameLayout {
    static let endBit: UInt8 = 0x80
    static let reservedBits: UInt8 = 0x70
    static let kindBits: UInt8 = 0x0F
    static let maskedBit: UInt8 = 0x80
    static let lengthBits: UInt8 = 0x7F
    static let maxInlineLength: UInt8 = 125
    static let lengthIn2Bytes: UInt8 = 126
    static let lengthIn8Bytes: UInt8 = 127
    static let keyBytes = 4
}

/// Why a WebSocket is closed. A client's browser shows the code to the script (RFC 6455, 7.4.1).
package struct WebSocketCloseReason: Error, Hashable, Sendable {
    fileprivate static let invalidPayloadCode: UInt16 = 1007
    fileprivate static let tooLargeCode: UInt16 = 1009

    package let code: UInt16
    package let reason: String

    package init(code: UInt16, reason: String) {
        self.code = code
        self.reason = reason
    }

    /// Everything was sent.
    package static let complete = WebSocketCloseReason(code: 1000, reason: "")

    /// The client broke the protocol, which the RFC assigns code 1002.
    static func violation(_ reason: String) -> WebSocketCloseReason { WebSocketCloseReason(code: 1002, reason: reason) }

    /// Whether a close frame may contain this code. Some are reserved for reports within a program, such as 1006 for a
    /// connection that broke.
    package static func isSendable(_ code: UInt16) -> Bool {
        switch code {
        case 1000...1003, 1007...1014, 3000...4999: true
        default: false
        }
    }
}

/// The kind of frame. The RFC calls these numbers opcodes.
package enum WebSocketFrame: UInt8, Sendable {
    case continuation = 0
    case text = 1
    case binary = 2
    case close = 8
    case ping = 9
    case pong = 10

    var isControl: Bool { rawValue >= 8 }

    /// Appends a complete message as a single unmasked frame, as a server sends it.
    package func write(_ payload: ByteView, into output: inout ByteBuffer) {
        output.append(FrameLayout.endBit | rawValue)
        if payload.count <= FrameLayout.maxInlineLength {
            output.append(UInt8(payload.count))
        } else if let length = UInt16(exactly: payload.count) {
            output.append(FrameLayout.lengthIn2Bytes)
            output.append(bigEndian: length)
        } else {
            output.append(FrameLayout.lengthIn8Bytes)
            output.append(bigEndian: UInt64(payload.count))
        }
        output.append(payload)
    }
}

/// What a client has sent.
package enum WebSocketEvent: Hashable, Sendable {
    /// A text or binary message.
    case message(ByteSlice)
    case ping(ByteSlice)
    /// The client wants to close the connection. The response has the same payload.
    case close(payload: ByteSlice)
}

/// Assembles the messages of a client.
package struct WebSocketReader: ~Copyable {
    /// The maximum size of a message in bytes.
    private let limit: Int
    /// Earlier frames of the current message.
    private var message = ByteBuffer()
    /// Text or binary, while a message is incomplete.
    private var kind: WebSocketFrame?

    package init(limit: Int) { self.limit = limit }

    /// Removes the next event from `input`. Returns nil if `input` contains no complete one.
    package mutating func next(from input: inout ByteBuffer) throws(WebSocketCloseReason) -> WebSocketEvent? {
        while let (frame, isLast, payload) = try takeFrame(from: &input) {
            switch frame {
            case .pong: continue
            case .ping: return .ping(payload)
            case .close: return .close(payload: try Self.checked(close: payload))
            case .continuation:
                guard kind != nil else { throw .violation("a continuation without a message") }
            case .text, .binary:
                guard kind == nil else { throw .violation("a message begins before the last one is complete") }
                kind = frame
            }

            // A message in a single frame needs no buffering. Otherwise, collect its fragments until the last one.
            if isLast, message.isEmpty { return try complete(payload) }
            message.append(payload)
            if isLast { return try complete(message.slice()) }
        }
        return nil
    }

    /// Validates a fully assembled message and resets the reader for the next one.
    private mutating func complete(_ bytes: ByteSlice) throws(WebSocketCloseReason) -> WebSocketEvent {
        if kind == .text, bytes.utf8Text == nil {
            throw WebSocketCloseReason(code: WebSocketCloseReason.invalidPayloadCode, reason: "the text is not UTF-8")
        }
        kind = nil
        message = ByteBuffer()
        return .message(bytes)
    }

    /// A close frame is empty, or has a code and a reason.
    private static func checked(close payload: ByteSlice) throws(WebSocketCloseReason) -> ByteSlice {
        guard !payload.isEmpty else { return payload }
        guard payload.count >= 2, WebSocketCloseReason.isSendable(payload.view.bigEndian(at: 0)) else {
            throw .violation("a close frame without a valid code")
        }
        guard payload.dropFirst(2).utf8Text != nil else {
            throw WebSocketCloseReason(code: WebSocketCloseReason.invalidPayloadCode, reason: "the reason is not UTF-8")
        }
        return payload
    }

    /// Removes the next frame from `input`, without its mask. Returns nil if it is incomplete.
    private func takeFrame(
        from input: inout ByteBuffer
    ) throws(WebSocketCloseReason) -> (WebSocketFrame, isLast: Bool, payload: ByteSlice)? {
        // Validate the first two bytes, which every frame has.
        let bytes = input.view
        guard bytes.count >= 2 else { return nil }
        guard bytes[0] & FrameLayout.reservedBits == 0,
            let frame = WebSocketFrame(rawValue: bytes[0] & FrameLayout.kindBits)
        else {
            throw .violation("an unknown kind of frame")
        }
        guard bytes[1] & FrameLayout.maskedBit != 0 else { throw .violation("a frame of a client without a mask") }
        let isLast = bytes[0] & FrameLayout.endBit != 0
        var length = UInt64(bytes[1] & FrameLayout.lengthBits)
        if frame.isControl, !isLast || length > FrameLayout.maxInlineLength {
            throw .violation("a control frame is too long or split")
        }

        // Read the extended length, if there is one. The masking key follows it.
        var keyStart = 2
        if length == FrameLayout.lengthIn2Bytes {
            guard bytes.count >= 4 else { return nil }
            length = UInt64(bytes.bigEndian(at: 2, as: UInt16.self))
            keyStart = 4
        } else if length == FrameLayout.lengthIn8Bytes {
            guard bytes.count >= 10 else { return nil }
            length = bytes.bigEndian(at: 2)
            keyStart = 10
        }
        // HTTP-W1. The length of a control frame was checked above.
        if !frame.isControl, length > UInt64(limit - message.count) {
            throw WebSocketCloseReason(
                code: WebSocketCloseReason.tooLargeCode, reason: "the message exceeds \(limit) bytes")
        }

        // Once the whole payload has arrived, unmask it by XORing it with the repeating key.
        let payloadStart = keyStart + FrameLayout.keyBytes
        let end = payloadStart + Int(length)
        guard bytes.count >= end else { return nil }
        var payload = [UInt8](repeating: 0, count: Int(length))
        for position in payload.indices {
            payload[position] = bytes[payloadStart + position] ^ bytes[keyStart + position % FrameLayout.keyBytes]
        }
        input.consume(end)
        return (frame, isLast, ByteSlice(payload))
    }
}
