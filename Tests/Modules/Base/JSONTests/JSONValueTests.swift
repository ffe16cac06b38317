// JSONValueTests.swift: exact numbers, escapes, misuse of the writer, and random trees.

import Bytes
import Foundation
import JSON
import TestSupport
import Testing

@Suite("JSON values")
struct JSONValueTests {
    @Test(
        "64-bit integers are parsed without losing precision",
        arguments: [
            ("0", 0), ("-0", 0), ("7", 7), ("-7", -7), ("9007199254740993", 9_007_199_254_740_993),
            ("9223372036854775807", Int64.max), ("-9223372036854775808", Int64.min), ("10", 10),
        ] as [(String, Int64?)])
    func parsesIntegersExactly(text: String, value: Int64?) throws {
        #expect(try JSONValue(parsing: text).integer() == value)
    }

    @Test(
        "reading an integer returns nil for a fraction, an exponent or an overflow",
        arguments: [
            "0.5", "1e3", "2.0", "9223372036854775808", "-9223372036854775809", "123456789012345678901234567890",
        ])
    func rejectsNonIntegers(text: String) throws { #expect(try JSONValue(parsing: text).integer(Int64.self) == nil) }

    @Test("reading an integer checks the range of the requested type")
    func checksRangeOfEachIntegerType() throws {
        #expect(try JSONValue(parsing: "18446744073709551615").integer() == UInt64.max)
        #expect(try JSONValue(parsing: "18446744073709551616").integer(UInt64.self) == nil)
        #expect(try JSONValue(parsing: "-1").integer(UInt64.self) == nil)
        #expect(try JSONValue(parsing: "255").integer() == UInt8.max)
        #expect(try JSONValue(parsing: "256").integer(UInt8.self) == nil)
        #expect(try JSONValue(parsing: "-128").integer() == Int8.min)
        #expect(try JSONValue(parsing: "-129").integer(Int8.self) == nil)
        #expect(try JSONValue(parsing: "\"1\"").integer(Int.self) == nil)
    }

    @Test("a lookup of a duplicate name finds the last value, and the tree keeps both")
    func lastDuplicateKeyWins() throws {
        let tree = try JSONValue(parsing: #"{"a":1,"b":2,"a":3}"#)
        #expect(tree["a"]?.integer() == 3)
        #expect(tree.members?.map(\.name) == ["a", "b", "a"])
        #expect(tree["c"] == nil && tree.elements == nil && JSONValue.null["a"] == nil)
    }

    @Test("escapes are decoded")
    func readsEscapes() throws {
        let tree = try JSONValue(parsing: #""\"\\\/\b\f\n\r\t\u00e9\u20AC\ud83d\uDE00\u0000""#)
        #expect(tree.string == "\"\\/\u{8}\u{C}\n\r\té€😀\u{0}")
    }

    /// The text as JSONWriter writes it.
    private func written(_ text: String, _ escaping: JSONWriter.Escaping) -> String {
        var json = JSONWriter(escaping: escaping)
        json.string(text)
        let buffer = json.finish()
        return buffer.view.lossyText
    }

    @Test("the writer escapes either the minimum that JSON requires or the same characters as Go")
    func writesEscapes() {
        let text = "a\"\\/\u{8}\u{C}\n\r\t\u{1}\u{1F}\u{7F}<>&é\u{2028}\u{2029}\u{202A}😀"
        #expect(
            written(text, .minimal) == "\"a\\\"\\\\/\\b\\f\\n\\r\\t\\u0001\\u001f\u{7F}<>&é\u{2028}\u{2029}\u{202A}😀\"")
        #expect(
            written(text, .asGo)
                == "\"a\\\"\\\\/\\u0008\\u000c\\n\\r\\t\\u0001\\u001f\u{7F}\\u003c\\u003e\\u0026é\\u2028\\u2029\u{202A}😀\""
        )
    }

    @Test("each invalid byte is written as U+FFFD")
    func writerReplacesInvalidUTF8() {
        var json = JSONWriter()
        let bytes: ByteSlice = [0x61, 0xFF, 0xC2, 0x62, 0xED, 0xA0, 0x80, 0xC3, 0xA9]
        withExtendedLifetime(bytes) { json.string(utf8: bytes.view) }
        let buffer = json.finish()
        #expect(buffer.view.lossyText == "\"a\u{FFFD}\u{FFFD}b\u{FFFD}\u{FFFD}\u{FFFD}é\"")
    }

    @Test("the writer adds commas and colons in the right places")
    func writerInsertsSeparators() {
        var json = JSONWriter()
        json.object { json in
            json.key("a")
            json.number(-5)
            json.key(text: "b\"")
            json.array { json in
                json.null()
                json.bool(true)
                json.string(number: UInt64.max)
                json.object { _ in }
                json.array { _ in }
                json.number(5)
                json.raw(json: "[1]")
            }
            json.key("c")
            json.object { json in
                json.key("d")
                json.string(literal: "e")
            }
        }
        #expect(
            json.buffer.view.lossyText
                == #"{"a":-5,"b\"":[null,true,"18446744073709551615",{},[],5,[1]],"c":{"d":"e"}}"#)
        json.removeAll()
        json.number(Int64.min)
        let buffer = json.finish()
        #expect(buffer.view.lossyText == "-9223372036854775808")
    }

    @Test("a writer call that would produce invalid JSON traps")
    func writerMisuseTraps() async {
        await #expect(processExitsWith: .failure) {
            var json = JSONWriter()
            json.beginObject()
            json.number(1)
        }
        await #expect(processExitsWith: .failure) {
            var json = JSONWriter()
            json.beginArray()
            json.key("a")
        }
        await #expect(processExitsWith: .failure) {
            var json = JSONWriter()
            json.beginArray()
            json.endObject()
        }
        await #expect(processExitsWith: .failure) {
            var json = JSONWriter()
            json.beginArray()
            _ = json.finish()
        }
    }

    @Test("a reader can skip values")
    func readerSkipsValues() throws {
        let text: ByteSlice = #"{"skip": {"a":[1,{"b":2}]} , "keep" : 3, "last":[]}"#
        var reader = JSONReader(text.view)
        #expect(try reader.next() == .beginObject)
        _ = try reader.next()
        #expect(try reader.skipValue()?.lossyText == #"{"a":[1,{"b":2}]}"#)
        #expect(try reader.next() == .key("keep"))
        #expect(try reader.next() == .number("3"))
        #expect(try reader.skipValue()?.lossyText == #""last":[]"#)
        #expect(try reader.skipValue() == nil)
        #expect(try reader.skipValue() == nil)
        _ = text
    }

    /// A random value with at most `depth` levels of arrays and objects.
    private func randomTree(_ random: inout SystemRandomNumberGenerator, depth: Int) -> JSONValue {
        // The first five cases are scalars, which are all that's allowed at the deepest level.
        switch Int.random(in: 0..<(depth == 0 ? 5 : 7), using: &random) {
        case 0: .null
        case 1: .bool(Bool.random(using: &random))
        case 2: .number("\(Int64.random(in: .min ... .max, using: &random))")
        case 3: .number("\(Double.random(in: -1e10...1e10, using: &random))")
        case 4: .string(randomText(&random))
        case 5: .array((0..<Int.random(in: 0..<4, using: &random)).map { _ in randomTree(&random, depth: depth - 1) })
        default:
            .object(
                (0..<Int.random(in: 0..<4, using: &random)).map { _ in
                    .init(randomText(&random), randomTree(&random, depth: depth - 1))
                })
        }
    }

    /// A short string made mostly of characters that need escaping or several bytes of UTF-8.
    private func randomText(_ random: inout SystemRandomNumberGenerator) -> String {
        let letters = Array("a\"\\/\u{0}\u{1F}\n\u{7F}é€😀\u{2028}<")
        return String(
            (0..<Int.random(in: 0..<8, using: &random)).compactMap { _ in letters.randomElement(using: &random) })
    }

    @Test(
        "Foundation and JSONReader can read what JSONWriter writes", arguments: [JSONWriter.Escaping.minimal, .asGo])
    func interoperatesWithFoundation(escaping: JSONWriter.Escaping) throws {
        var random = SystemRandomNumberGenerator()
        for _ in 0..<500 {
            let tree = JSONValue.array([randomTree(&random, depth: 5)])
            var json = JSONWriter(escaping: escaping)
            json.value(tree)
            let buffer = json.finish()
            #expect(try JSONValue(parsing: buffer.view) == tree)
            let theirs = try JSONSerialization.jsonObject(with: Data(buffer.view.array))
            // JSONReader must also accept what Foundation writes.
            let rewritten = try JSONSerialization.data(withJSONObject: theirs)
            _ = try JSONValue(parsing: String(decoding: rewritten, as: UTF8.self))
        }
    }

    @Test("corrupt JSON causes an error with a valid position and never a trap", arguments: 0..<40)
    func corruptInputNeverTraps(round: Int) throws {
        var random = SystemRandomNumberGenerator()
        var json = JSONWriter()
        json.value(randomTree(&random, depth: 6))
        let buffer = json.finish()
        for _ in 0..<200 {
            var bytes = buffer.view.array
            // Replace, insert or remove up to three bytes.
            for _ in 0...Int.random(in: 0...2, using: &random) {
                let offset = Int.random(in: 0..<bytes.count, using: &random)
                switch Int.random(in: 0..<3, using: &random) {
                case 0: bytes[offset] = UInt8.random(in: 0...255, using: &random)
                case 1: bytes.insert(Array("{}[],:\"\\0e-.u".utf8).randomElement(using: &random) ?? 0, at: offset)
                default: bytes.remove(at: offset)
                }
                if bytes.isEmpty { bytes = [UInt8(ascii: " ")] }
            }
            let text = ByteSlice(bytes)
            withExtendedLifetime(text) {
                // If the text is still valid JSON, it must survive a round trip.
                do throws(JSONError) {
                    let tree = try JSONValue(parsing: text.view)
                    var json = JSONWriter()
                    json.value(tree)
                    let rewritten = json.finish()
                    #expect((try? JSONValue(parsing: rewritten.view)) == tree, "\(text)")
                } catch {
                    #expect((0...bytes.count).contains(error.offset), "\(text): \(error)")
                }
            }
        }
    }

    @Test("bench: JSON")
    func benchmarkWritingAndReading() throws {
        let isFullRun = benchmarksAreFull
        let rounds = isFullRun ? 1_000_000 : 100
        var json = JSONWriter()
        // Accumulating the results keeps the optimizer from removing the loops.
        var digest = 0
        let clock = ContinuousClock()
        let writeTime = clock.measure {
            for round in 0..<rounds {
                json.removeAll()
                json.object { json in
                    json.key("member")
                    json.string("8e9e05c52164694d")
                    json.key("seq")
                    json.number(round)
                    json.key("causes")
                    json.array { json in json.number(round) }
                }
                digest &+= json.buffer.view.count
            }
        }
        let text = json.buffer.slice()
        let readTime = try clock.measure {
            for _ in 0..<rounds {
                var reader = JSONReader(text.view)
                while true {
                    let token = try reader.next()
                    if case .end = token { break }
                    digest &+= reader.position
                }
            }
        }
        let last = rounds - 1
        #expect(text.view.lossyText == #"{"member":"8e9e05c52164694d","seq":\#(last),"causes":[\#(last)]}"#)
        if isFullRun {
            print(
                "bench: JSON of \(text.count) bytes: written in \(writeTime / rounds), read as tokens in \(readTime / rounds); digest \(digest)"
            )
        }
    }

    @Test("with recorded extents, descending through deeply nested values takes linear time")
    func nestedSkippingIsLinear() throws {
        let depth = 5000
        let brackets = (String(repeating: "[[1],", count: depth), String(repeating: "]", count: depth))
        let text = ByteSlice(utf8: brackets.0 + "7" + brackets.1)
        // The text is [[1],[[1],...7]]. A first pass records the extents: where nested values end.
        var outline = JSONReader(text.view, notesExtents: true)
        #expect(try outline.skipValue() == text.view)
        var offset = 0
        var tokens = 0
        // Descend one level at a time with a new reader. Each level strips 6 bytes: "[[1]," and "]".
        for level in 1...depth {
            var reader = JSONReader(text.view, at: offset, knowing: outline.extents)
            #expect(try reader.next() == .beginArray)
            #expect(try reader.skipValue()?.lossyText == "[1]")
            let inner = try #require(try reader.skipValue())
            #expect(inner.count == text.count - 6 * level)
            #expect(try reader.next() == .endArray)
            offset = inner.offset(in: text.view)
            tokens += reader.tokenCount
        }
        // Without the extents, the total would be quadratic in the depth: tens of millions of tokens.
        #expect(tokens < 200 * depth)
    }
}
