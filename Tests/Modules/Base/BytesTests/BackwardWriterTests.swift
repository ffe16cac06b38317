// BackwardWriterTests.swift: writing backward and writing forward produce the same bytes.

import Bytes
import Testing

@Suite("Writing backward")
struct BackwardWriterTests {
    private static let numbers = VarintTests.numbers

    @Test("a varint has the same bytes in both directions", arguments: numbers)
    func varintMatchesForwardEncoding(number: UInt64) {
        var forward = ByteBuffer()
        forward.append(varint: number)
        var backward = ByteBuffer()
        backward.append(backward: varintSize(number)) { writer in writer.prepend(varint: number) }
        #expect(backward.view == forward.view)
        // With free space in front of it, so that the fast path is used.
        // The 12 extra bytes are padding: 11 before the varint and 1 after it.
        let padded = ByteSlice(backward: 12 + varintSize(number)) { writer in
            writer.prepend(0xEE)
            writer.prepend(varint: number)
            for _ in 0..<11 { writer.prepend(0xDD) }
        }
        #expect(padded.array == [UInt8](repeating: 0xDD, count: 11) + forward.view.array + [0xEE])
    }

    @Test("prepended values end up in order, after the buffer's existing contents")
    func prependedValuesKeepOrder() {
        var buffer = ByteBuffer()
        buffer.append(literal: "head ")
        let slice: ByteSlice = "slice"
        buffer.append(backward: 16) { writer in
            writer.prepend(UInt8(ascii: "!"))
            writer.prepend(slice.view)
            writer.prepend(ByteView())
            #expect(writer.remaining == 10)
            writer.prepend(utf8: "text, ü ")
            writer.prepend(utf8: "")
            writer.prepend(UInt8(ascii: ">"))
        }
        #expect(buffer.view.lossyText == "head >text, ü slice!")
    }

    @Test("a slice can be written backward, including an empty one")
    func buildsSliceBackward() {
        let slice = ByteSlice(backward: 3) { writer in
            writer.prepend(varint: 300)
            writer.prepend(7)
        }
        #expect(slice.hex == "07ac02")
        #expect(ByteSlice(backward: 0) { _ in }.isEmpty)
    }

    @Test("Bytes-P1: writing more or fewer bytes than reserved traps")
    func wrongReservedSizeTraps() async {
        await #expect(processExitsWith: .failure) {
            var buffer = ByteBuffer()
            buffer.append(backward: 1) { writer in writer.prepend(varint: 300) }
        }
        await #expect(processExitsWith: .failure) {
            var buffer = ByteBuffer()
            buffer.append(backward: 2) { writer in writer.prepend(1) }
        }
    }
}
