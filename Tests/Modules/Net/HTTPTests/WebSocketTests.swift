// WebSocketTests.swift: reading and writing WebSocket frames (RFC 6455), and rejecting invalid ones.

import Bytes
import HTTP
import Testing

/// Frame opcodes (RFC 6455, section 5.2).
private enum Opcode {
    static let continuation: UInt8 = 0
    static let text: UInt8 = 1
    static let binary: UInt8 = 2
    static let close: UInt8 = 8
    static let ping: UInt8 = 9
    static let pong: UInt8 = 10
}

/// Close codes (RFC 6455, section 7.4.1).
private enum CloseCode {
    static let protocolError: UInt16 = 1002
    static let invalidPayload: UInt16 = 1007
    static let messageTooBig: UInt16 = 1009
}

/// Builds a masked frame, as a client sends it. The default mask is the one in the RFC's examples.
private func frame(
    _ opcode: UInt8, _ payload: [UInt8], isLast: Bool = true, mask: [UInt8] = [0x37, 0xFA, 0x21, 0x3D]
) -> [UInt8] {
    // The first byte holds the FIN bit and the opcode, and the second holds the mask bit and the length. The lengths
    // 126 and 127 mean that the real one follows in two or eight bytes.
    var bytes = [(isLast ? 0x80 : 0) | opcode]
    switch payload.count {
    case ..<126: bytes.append(0x80 | UInt8(payload.count))
    case ..<65536: bytes += [0x80 | 126, UInt8(payload.count >> 8), UInt8(payload.count & 255)]
    default:
        bytes.append(0x80 | 127)
        for shift in stride(from: 56, through: 0, by: -8) { bytes.append(UInt8(payload.count >> shift & 255)) }
    }
    return bytes + mask + payload.enumerated().map { $1 ^ mask[$0 % 4] }
}

private func frame(_ opcode: UInt8, _ text: String, isLast: Bool = true) -> [UInt8] {
    frame(opcode, Array(text.utf8), isLast: isLast)
}

/// Feeds the bytes to a reader, `size` at a time. Returns the events it produced, and its error if it failed.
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
    @Test("frames match the examples in RFC 6455, section 5.7")
    func matchesRFCExamples() throws {
        let masked = try #require(ByteSlice(hex: "818537fa213d7f9f4d5158"))
        #expect(frame(Opcode.text, "Hello") == masked.array)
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

    @Test("fragments are reassembled around control frames, however the input is split", arguments: 1...40)
    func reassemblesFragments(size: Int) {
        // The close frame's payload is code 1000 (normal closure) in big-endian order.
        let bytes =
            frame(Opcode.text, "{\"a\"", isLast: false) + frame(Opcode.ping, "beat")
            + frame(Opcode.continuation, "", isLast: false) + frame(Opcode.pong, "")
            + frame(Opcode.continuation, ":1}") + frame(Opcode.binary, [255, 0]) + frame(Opcode.text, "")
            + frame(Opcode.close, [3, 232])
        let (events, error) = read(bytes, partsOf: size)
        #expect(error == nil)
        #expect(
            events == [
                .ping("beat"), .message("{\"a\":1}"), .message([255, 0]), .message(""), .close(payload: [3, 232]),
            ])
    }

    @Test(
        "a message at the size limit is accepted, and one byte more is rejected",
        arguments: [125, 126, 65535, 65536, 70000])
    func enforcesMessageSizeLimit(count: Int) {
        let payload = (0..<count).map { UInt8($0 % 100) }
        #expect(read(frame(Opcode.text, payload), partsOf: 4096, limit: count).0 == [.message(ByteSlice(payload))])
        #expect(read(frame(Opcode.text, payload), partsOf: 4096, limit: count - 1).1?.code == CloseCode.messageTooBig)
        let split =
            frame(Opcode.text, Array(payload[..<100]), isLast: false)
            + frame(Opcode.continuation, Array(payload[100...]))
        #expect(read(split, partsOf: 4096, limit: count).0 == [.message(ByteSlice(payload))])
        #expect(read(split, partsOf: 4096, limit: count - 1).1?.code == CloseCode.messageTooBig)
    }

    @Test("an oversized frame is rejected from its header, before the payload arrives")
    func rejectsOversizedFrameEarly() {
        // These headers announce 2^64 - 1 and 1,024 bytes. The limit is 1,000.
        #expect(read([0x82, 0xFF, 0xFF, 255, 255, 255, 255, 255, 255, 255]).1?.code == CloseCode.messageTooBig)
        #expect(read([0x82, 0xFE, 4, 0]).1?.code == CloseCode.messageTooBig)
    }

    @Test(
        "each protocol violation fails with the right close code and a reason",
        arguments: [
            ("no mask", [0x81, 0], CloseCode.protocolError), ("a reserved bit", [0xC1, 0x80], CloseCode.protocolError),
            ("kind 3", [0x83, 0x80], CloseCode.protocolError),
            ("kind 11", [0x8B, 0x80], CloseCode.protocolError),
            ("a split ping", [0x09, 0x80], CloseCode.protocolError),
            ("a long ping", [0x89, 0xFE], CloseCode.protocolError),
            ("a continuation of nothing", frame(Opcode.continuation, "a"), CloseCode.protocolError),
            (
                "a new message before the end", frame(Opcode.text, "a", isLast: false) + frame(Opcode.text, "b"),
                CloseCode.protocolError
            ),
            ("not UTF-8", frame(Opcode.text, [0xC3]), CloseCode.invalidPayload),
            (
                "half a character at the end",
                frame(Opcode.text, [0xC3], isLast: false) + frame(Opcode.continuation, ""), CloseCode.invalidPayload
            ),
            ("a close frame with one byte", frame(Opcode.close, [3]), CloseCode.protocolError),
            ("a reserved code", frame(Opcode.close, [3, 238]), CloseCode.protocolError),
            ("code 0", frame(Opcode.close, [0, 0]), CloseCode.protocolError),
            ("a reason that is not UTF-8", frame(Opcode.close, [3, 232, 255]), CloseCode.invalidPayload),
        ] as [(String, [UInt8], UInt16)])
    func rejectsProtocolViolations(what: String, bytes: [UInt8], code: UInt16) {
        let (events, error) = read(bytes)
        #expect(events.isEmpty)
        #expect(error?.code == code)
        #expect(error?.reason.isEmpty == false)
    }

    @Test("a character may be split between frames")
    func acceptsCharacterSplitAcrossFrames() {
        #expect(
            read(frame(Opcode.text, [0xC3], isLast: false) + frame(Opcode.continuation, [0xA9])).0 == [.message("é")])
    }
}
