// ByteBufferTests.swift: random operations on a ByteBuffer, compared with a simple array.

import Bytes
import RandomGenerator
import Testing

@Suite("ByteBuffer")
struct ByteBufferTests {
    @Test("after random appends and removals, the buffer has the same content as an array", arguments: 0..<50)
    func matchesArrayModel(seed: Int) {
        var random = RandomGenerator(seed: UInt64(seed))
        var buffer = ByteBuffer(capacity: random.roll(40))
        var model: [UInt8] = []
        for _ in 0..<400 {
            // Apply one random operation to both the buffer and the model, then compare them.
            switch random.roll(8) {
            case 0...2:
                let bytes = (0..<random.roll(60)).map { _ in UInt8(random.roll(256)) }
                buffer.append(bytes)
                model += bytes
            case 3:
                let number = UInt32(random.roll(1 << 30))
                buffer.append(bigEndian: number)
                model += bigEndianBytes(number)
            case 4:
                // Reserve four bytes and fill them in afterwards, as an encoder does with a length prefix.
                let offset = buffer.skip(4)
                #expect(offset == model.count)
                buffer.overwrite(at: offset, with: [9, 8, 0, 0].span)
                buffer.overwrite(bigEndian: 0x0706 as UInt16, at: offset + 2)
                model += [9, 8, 7, 6]
            case 5: buffer.shrink(to: 64)
            case 6 where random.roll(10) == 0:
                let keptCount = random.roll(model.count + 1)
                buffer.truncate(to: keptCount)
                model = Array(model.prefix(keptCount))
            default:
                let length = random.roll(model.count + 1)
                buffer.consume(length)
                model.removeFirst(length)
            }
            #expect(buffer.count == model.count)
            #expect(buffer.view.array == model)
        }
    }

    func bigEndianBytes(_ number: UInt32) -> [UInt8] {
        (0..<4).map { UInt8(truncatingIfNeeded: number >> (24 - 8 * $0)) }
    }

    @Test("a buffer that is emptied regularly does not grow")
    func drainedBufferDoesNotGrow() {
        var buffer = ByteBuffer(capacity: 256)
        for _ in 0..<10_000 {
            buffer.append([UInt8](repeating: 1, count: 100))
            buffer.consume(100)
        }
        #expect(buffer.capacity == 256)
    }

    @Test("consuming more bytes than the buffer holds traps")
    func consumingTooMuchTraps() async {
        await #expect(processExitsWith: .failure) {
            var buffer = ByteBuffer()
            buffer.append(literal: "abc")
            buffer.consume(4)
        }
    }
}
