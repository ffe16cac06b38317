// TraceBytesTests.swift: TraceBytes stores keys of any length unchanged.

import Bytes
import Testing
import Trace

@Suite("TraceBytes")
struct TraceBytesTests {
    @Test("keys of 0 to 100 bytes are stored exactly, without picking up adjacent bytes", arguments: 0...100)
    func storesKeysOfEveryLength(count: Int) {
        // Put 0xFF before and after the key, to detect a load that reads beyond its ends.
        let padded = ByteSlice([UInt8](repeating: 0xFF, count: 50) + (0..<count).map { UInt8($0 + 1) } + [0xFF, 0xFF])
        let key = padded[50..<(50 + count)]
        let bytes = TraceBytes(key)
        #expect(bytes.count == count && bytes.isEmpty == (count == 0))
        #expect(bytes.slice == key)
        let copied = ByteSlice(key.array)
        #expect(TraceBytes(copied) == bytes, "Trace-Y1: equal bytes are equal values")
        #expect(TraceBytes(copied).hashValue == bytes.hashValue)
        if count > 0 {
            for offset in 0..<count {
                var other = key.array
                other[offset] ^= 0x80
                #expect(TraceBytes(ByteSlice(other)) != bytes)
            }
            #expect(TraceBytes(key.prefix(count - 1)) != bytes)
        }
    }

    @Test("`upTo` limits the stored bytes")
    func truncatesToLimit() {
        let value: ByteSlice = "a value that is longer than the beginning that a diagram shows"
        #expect(TraceBytes(value.view, upTo: 7).slice == "a value")
        #expect(TraceBytes(value.view, upTo: 1000).slice == value)
        #expect("\(TraceBytes("x\u{1}"))" == "\(ByteSlice(utf8: "x\u{1}"))")
    }
}
