// Frame.swift: builds HTTP/2 frames byte by byte, also such as no real client would send.

package enum Frame {
    package static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
    package static let settings = frame(4, 0, 0)
    package static let settingsAck = frame(4, 1, 0)

    package static func frame(_ type: UInt8, _ flags: UInt8, _ stream: UInt32, _ payload: [UInt8] = []) -> [UInt8] {
        let length = payload.count
        return [UInt8(length >> 16), UInt8(length >> 8 & 255), UInt8(length & 255), type, flags]
            + [24, 16, 8, 0].map { UInt8(stream >> $0 & 255) } + payload
    }

    /// GET /now in HPACK: two fields of the static table, then path and authority as literals.
    package static func request(_ stream: UInt32, path: String = "/now", flags: UInt8 = 5) -> [UInt8] {
        frame(1, flags, stream, [0x82, 0x86, 0x04, UInt8(path.utf8.count)] + Array(path.utf8) + [0x01, 1, 0x78])
    }

    package static func reset(_ stream: UInt32) -> [UInt8] { frame(3, 0, stream, [0, 0, 0, 8]) }
    package static let ping = frame(6, 0, 0, [1, 2, 3, 4, 5, 6, 7, 8])
}
