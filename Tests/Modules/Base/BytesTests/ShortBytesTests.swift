// ShortBytesTests.swift: ShortBytes, fingerprints and inserting into a buffer.

import Bytes
import Testing

@Suite("Short byte strings")
struct ShortBytesTests {
    @Test("ShortBytes holds the appended bytes, and traps beyond its capacity")
    func shortBytesHoldsAppendedBytes() async {
        var bytes = ShortBytes()
        bytes.append(bigEndian: 0x0102_0304_0506_0708)
        bytes.append(UInt8(ascii: "_"))
        bytes.append(bigEndian: 9)
        bytes.append(UInt8(ascii: "t"))
        #expect(bytes.withView { $0.hex } == "01020304050607085f000000000000000974")
        #expect(ShortBytes().withView { $0.count } == 0)
        await #expect(processExitsWith: .failure) {
            var bytes = ShortBytes()
            // The capacity is 24 bytes.
            for _ in 0..<25 { bytes.append(0) }
        }
    }

    @Test("a fingerprint depends on every byte, on the length and on the seed")
    func fingerprintDependsOnAllInput() {
        for count in 0..<40 {
            let bytes = [UInt8](0..<UInt8(count))
            var seen: Set<UInt64> = []
            func add(_ array: [UInt8], seed: UInt64) {
                let slice = ByteSlice(array)
                seen.insert(slice.view.fingerprint(seed: seed))
            }
            add(bytes, seed: 1)
            add(bytes, seed: 2)
            add(bytes + [0], seed: 1)
            for index in 0..<count {
                for bit in 0..<8 {
                    var changed = bytes
                    changed[index] ^= 1 << UInt8(bit)
                    add(changed, seed: 1)
                }
            }

            // There are no collisions among the first three inputs and all the single-bit flips.
            #expect(seen.count == 3 + 8 * count)
        }
        // The fingerprints of consecutive keys are spread evenly, in their low and in their high bits.
        var lowByteCounts = [Int](repeating: 0, count: 256)
        var highByteCounts = lowByteCounts
        for number in 0..<25_600 {
            let key = ByteSlice(utf8: "/registry/pods/default/web-\(number)")
            let fingerprint = UInt32(truncatingIfNeeded: key.view.fingerprint(seed: 7))
            lowByteCounts[Int(fingerprint & 255)] += 1
            highByteCounts[Int(fingerprint >> 24)] += 1
        }

        // Each of the 256 buckets gets 100 keys on average, with a standard deviation of about 10.
        #expect(lowByteCounts.allSatisfy { 50...160 ~= $0 } && highByteCounts.allSatisfy { 50...160 ~= $0 })
    }

    @Test("inserting into a buffer shifts the bytes after the insertion point")
    func insertShiftsLaterBytes() {
        var buffer = ByteBuffer(capacity: 16)
        let long: ByteSlice = "a long text that does not fit into the free space"
        let short: ByteSlice = "xy"
        buffer.append(literal: "__12345")
        buffer.consume(2)
        buffer.insert(short.view, at: 2)
        #expect(buffer.view.lossyText == "12xy345")
        buffer.insert(long.view, at: 0)
        buffer.insert(short.view, at: buffer.count)
        #expect(buffer.view.lossyText == long.view.lossyText + "12xy345xy")
        buffer.insert(varint: 300, at: 2)
        #expect(buffer.view[2..<4].array == [0xAC, 0x02])
    }
}
