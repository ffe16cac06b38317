// WebSocketTests.swift: the frames of RFC 6455, whole and in parts, and what a server must reject.

import Bytes
import HTTP
import Testing

/// A frame of a client. The mask is part of the test, so that its bytes can be compared with the RFC.
private func frame(
    _ kind: UInt8, _ payload: [UInt8], isLast: Bool = true, mask: [UInt8] = [0x37, 0xFA, 0x21, 0x3D]
) -> [UInt8] {
    var bytes = [(isLast ? 0x80 : 0) | kind]
    switch payload.count {
    case ..<126: bytes.append(0x80 | UInt8(payload.count))
    case ..<65536: bytes += [0x80 | 126, UInt8(payload.count >> 8), UInt8(payload.count & 255)]
    default:
        bytes.append(0x80 | 127)
        for shift in stride(from: 56, through: 0, by: -8) { bytes.append(UInt8(payload.count >> shift & 255)) }
    }
    return bytes + mask + payload.enumerated().map { $1 ^ mask[$0 % 4] }
}

private func frame(_ kind: UInt8, _ text: String, isLast: Bool = true) -> [UInt8] {
    frame(kind, Array(text.utf8), isLast: isLast)
}

/// Everything that a reader returns for these bytes, if they arrive in parts of this size, and its error.
private func read(_ bytes: [UInt8], partsOf size: Int = .max, limit: Int = 1000) -> (
    [WebSocketEvent], WebSocketCloseReason?
) {
    var reader = WebSocketReader(limit: limit)
    var input = ByteBuffer()
    var events: [WebSocketEvent] = []
    var rest = bytes[...]
    do throws(WebSocketCloseReason) {
        while !rest.isEmpty {
            input.append(Array(rest.prefix(size)))
            rest = rest.dropFirst(size)
            while let event = try reader.next(from: &input) { events.append(event) }
        }
        return (events, nil)
    } catch { return (events, error) }
}

@Suite struct WebSocketTests {
    @Test("the examples of RFC 6455, section 5.7")
    func examples() throws {
        let masked = try #require(ByteSlice(hex: "818537fa213d7f9f4d5158"))
        #expect(frame(1, "Hello") == masked.array)
        #expect(read(masked.array).0 == [.message("Hello")])
        var output = ByteBuffer()
        WebSocketFrame.text.write(ByteView(literal: "Hello"), into: &output)
        #expect(output.view.hex == "810548656c6c6f")
        output.removeAll()
        let long = ByteSlice([UInt8](repeating: 0, count: 65536))
        WebSocketFrame.binary.write(long.view.prefix(256), into: &output)
        #expect(output.view.prefix(4).hex == "827e0100")
        output.removeAll()
        WebSocketFrame.binary.write(long.view, into: &output)
        #expect(output.view.prefix(10).hex == "827f0000000000010000")
    }

    @Test("messages of several frames, with control frames in between, in parts of any size", arguments: 1...40)
    func parts(size: Int) {
        let bytes =
            frame(1, "{\"a\"", isLast: false) + frame(9, "beat") + frame(0, "", isLast: false) + frame(10, "")
            + frame(0, ":1}") + frame(2, [255, 0]) + frame(1, "") + frame(8, [3, 232])
        let (events, error) = read(bytes, partsOf: size)
        #expect(error == nil)
        #expect(
            events == [
                .ping("beat"), .message("{\"a\":1}"), .message([255, 0]), .message(""), .close(payload: [3, 232]),
            ])
    }

    @Test("long messages, up to the limit", arguments: [125, 126, 65535, 65536, 70000])
    func lengths(count: Int) {
        let payload = (0..<count).map { UInt8($0 % 100) }
        #expect(read(frame(1, payload), partsOf: 4096, limit: count).0 == [.message(ByteSlice(payload))])
        #expect(read(frame(1, payload), partsOf: 4096, limit: count - 1).1?.code == 1009)
        let split = frame(1, Array(payload[..<100]), isLast: false) + frame(0, Array(payload[100...]))
        #expect(read(split, partsOf: 4096, limit: count).0 == [.message(ByteSlice(payload))])
        #expect(read(split, partsOf: 4096, limit: count - 1).1?.code == 1009)
    }

    @Test("a length is rejected before the frame arrives")
    func announced() {
        #expect(read([0x82, 0xFF, 0xFF, 255, 255, 255, 255, 255, 255, 255]).1?.code == 1009)
        #expect(read([0x82, 0xFE, 4, 0]).1?.code == 1009)
    }

    @Test(
        "violations of the protocol",
        arguments: [
            ("no mask", [0x81, 0], 1002), ("a reserved bit", [0xC1, 0x80], 1002), ("kind 3", [0x83, 0x80], 1002),
            ("kind 11", [0x8B, 0x80], 1002), ("a split ping", [0x09, 0x80], 1002), ("a long ping", [0x89, 0xFE], 1002),
            ("a continuation of nothing", frame(0, "a"), 1002),
            ("a new message before the end", frame(1, "a", isLast: false) + frame(1, "b"), 1002),
            ("not UTF-8", frame(1, [0xC3]), 1007),
            ("half a character at the end", frame(1, [0xC3], isLast: false) + frame(0, ""), 1007),
            ("a close frame with one byte", frame(8, [3]), 1002), ("a reserved code", frame(8, [3, 238]), 1002),
            ("code 0", frame(8, [0, 0]), 1002), ("a reason that is not UTF-8", frame(8, [3, 232, 255]), 1007),
        ] as [(String, [UInt8], UInt16)])
    func violations(what: String, bytes: [UInt8], code: UInt16) {
        let (events, error) = read(bytes)
        #expect(events.isEmpty)
        #expect(error?.code == code)
        #expect(error?.reason.isEmpty == false)
    }

    @Test("a character may be split between frames")
    func splitCharacter() { #expect(read(frame(1, [0xC3], isLast: false) + frame(0, [0xA9])).0 == [.message("é")]) }
}
