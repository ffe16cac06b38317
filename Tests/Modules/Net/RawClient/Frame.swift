// Frame.swift: builds HTTP/2 frames byte by byte, including ones that no real client would send.
//
// Frame types (RFC 9113, section 6): 0 DATA, 1 HEADERS, 3 RST_STREAM, 4 SETTINGS, 6 PING, 8 WINDOW_UPDATE.
// Flags: 1 is END_STREAM (or ACK, for SETTINGS and PING), 4 is END_HEADERS, and 5 is both.
//
// Header blocks use HPACK (RFC 7541), where a string is its length followed by its bytes:
//
//     0x82, 0x84, 0x86   ":method: GET", ":path: /" and ":scheme: http" from the static table
//     0x01, 0x04         :authority and :path, followed by a value. The authority is usually "x" (0x78)
//     0x00               a name and a value follow
//     0x40, 0x41, 0x44   like 0x00, 0x01 and 0x04, but the field is also added to the dynamic table
//     0xBE, 0xBF         the newest and second newest entries in the dynamic table

package enum Frame {
    package static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
    package static let settings = frame(4, 0, 0)
    package static let settingsAck = frame(4, 1, 0)

    /// Prepends the nine-byte header: a 24-bit length, the type, the flags and a 32-bit stream ID, in big-endian order.
    package static func frame(_ type: UInt8, _ flags: UInt8, _ stream: UInt32, _ payload: [UInt8] = []) -> [UInt8] {
        let length = payload.count
        return [UInt8(length >> 16), UInt8(length >> 8 & 255), UInt8(length & 255), type, flags]
            + [24, 16, 8, 0].map { UInt8(stream >> $0 & 255) } + payload
    }

    /// A HEADERS frame with a GET request for `path`. The default flags end the stream, so there's no body.
    package static func request(_ stream: UInt32, path: String = "/now", flags: UInt8 = 5) -> [UInt8] {
        frame(1, flags, stream, [0x82, 0x86, 0x04, UInt8(path.utf8.count)] + Array(path.utf8) + [0x01, 1, 0x78])
    }

    /// RST_STREAM with the error code CANCEL (8).
    package static func reset(_ stream: UInt32) -> [UInt8] { frame(3, 0, stream, [0, 0, 0, 8]) }
    package static let ping = frame(6, 0, 0, [1, 2, 3, 4, 5, 6, 7, 8])
}
