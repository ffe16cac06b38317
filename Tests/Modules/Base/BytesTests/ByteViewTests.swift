// ByteViewTests.swift: comparing, slicing and bounds checks of views and slices.

import Bytes
import Testing

@Suite("Views and slices")
struct ByteViewTests {
    @Test(
        "bytes are ordered like unsigned numbers, and a prefix comes first",
        arguments: [
            ("", "", 0), ("", "a", -1), ("a", "", 1), ("a", "b", -1), ("ab", "a", 1), ("a", "ab", -1),
            ("\u{7F}", "\u{80}", -1), ("same", "same", 0),
        ])
    func comparesLexicographically(left: String, right: String, expected: Int) {
        let a = ByteSlice(utf8: left)
        let b = ByteSlice(utf8: right)
        #expect(a.view.compare(b.view).signum() == expected)
        #expect((a < b) == (expected < 0))
        #expect((a == b) == (expected == 0))
        if expected == 0 { #expect(a.hashValue == b.hashValue) }
    }

    @Test("a byte is found at any offset, among neighbors that differ in one bit", arguments: [0, 10, 0x80, 0xFF])
    func findsFirstByte(byte: UInt8) {
        for count in 0...25 {
            let others = (0..<count).map { byte ^ (1 << ($0 % 8)) }
            for offset in 0...count {
                let bytes = ByteSlice(others.enumerated().map { $0.offset >= offset ? byte : $0.element })
                #expect(bytes.view.firstIndex(of: byte) == (offset < count ? offset : nil))
            }
        }
    }

    @Test("a slice of a slice shares its bytes")
    func nestedSlicesShareBytes() {
        let whole: ByteSlice = "0123456789"
        let part = whole[2..<8][1..<4]
        #expect(part == "345")
        #expect(whole.slice(of: whole.view[3..<6]) == part)
        #expect(whole.dropFirst(10).isEmpty)
        let start: ByteSlice = "34"
        let longer: ByteSlice = "3456"
        #expect(part.view.starts(with: start.view))
        #expect(!part.view.starts(with: longer.view))
        #expect(part.view.firstIndex(of: UInt8(ascii: "5")) == 2)
    }

    @Test("a slice keeps its bytes alive after the original slice is gone")
    func sliceOutlivesOriginal() {
        func makeTail() -> ByteSlice { ByteSlice(utf8: String(repeating: "x", count: 1000) + "tail").dropFirst(1000) }
        #expect(makeTail() == "tail")
    }

    @Test("fixed-width numbers can be read at any alignment")
    func readsUnalignedIntegers() {
        let bytes: ByteSlice = [0xFF, 1, 2, 3, 4, 5, 6, 7, 8]
        #expect(bytes.view.littleEndian(at: 1, as: UInt32.self) == 0x0403_0201)
        #expect(bytes.view.bigEndian(at: 1, as: UInt64.self) == 0x0102_0304_0506_0708)
        #expect(bytes.view.bigEndian(at: 0, as: Int16.self) == -255)
    }

    @Test("reading out of bounds traps")
    func outOfBoundsReadTraps() async {
        await #expect(processExitsWith: .failure) { _ = ByteSlice("abc")[3] }
        await #expect(processExitsWith: .failure) {
            let slice: ByteSlice = "abc"
            _ = slice.view[1..<4]
        }
        await #expect(processExitsWith: .failure) {
            let slice: ByteSlice = "abc"
            _ = slice.view.bigEndian(at: 0, as: UInt32.self)
        }
        await #expect(processExitsWith: .failure) {
            let slice: ByteSlice = "abc"
            let other: ByteSlice = "abc"
            // The bytes are equal, but the view points into another slice's memory.
            _ = slice.slice(of: other.view)
        }
    }

    @Test("valid UTF-8 is converted to text and invalid UTF-8 is detected")
    func validatesUTF8() {
        #expect(ByteSlice("grüß").utf8Text == "grüß")
        #expect(ByteSlice([0xC3, 0x28]).utf8Text == nil)
        #expect(ByteSlice([0x41, 0xFF]).lossyText == "A\u{FFFD}")
    }
}
