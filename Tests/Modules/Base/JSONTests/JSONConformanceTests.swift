// JSONConformanceTests.swift: tables of valid and invalid JSON.
//
// The rows follow RFC 8259, with special attention to cases in which real parsers disagree: leading zeroes, incomplete
// surrogate pairs, overlong UTF-8, control characters and mismatched brackets.

import Bytes
import JSON
import Testing

@Suite("Valid and invalid JSON")
struct JSONConformanceTests {
    static let valid: [String] = [
        "null", "true", "false", "0", "-0", "1", "-1", "10", "1.5", "-0.25", "1e3", "1E+3", "2.5e-3", "0e0",
        "18446744073709551615", "-9223372036854775808", "123456789012345678901234567890", "1e999999999",
        #""""#, #""abc""#, #""\"\\\/\b\f\n\r\t""#, #""\u0041""#, #""\uD83D\uDE00""#, #""\ud83d\ude00""#, #""é€😀""#,
        #""\u0000""#, "\"\u{7F}\"", "[]", "{}", "[ ]", "{ }", "[1]", "[1,2]", "[ 1 , 2 ]", "[[[]]]", #"{"a":1}"#,
        #"{"a":{"b":[{"c":null}]}}"#, #"{"a":1,"a":2}"#, #"{"":0}"#, " \t\r\n1 \t\r\n", "[[],{}]",
        #"[true,false,null]"#,
    ]

    /// Truncated inputs.
    static let incomplete: [String] = [
        "", "  ", "[", "{", "[1", "[1,", #"{"a""#, #"{"a":"#, #"{"a":1"#, #"{"a":1,"#, "tru", "nul", #"""#, #""abc"#,
        #""\"#,
        #""\u12"#, "-", "1.", "1e", "1e+",
    ]

    /// Each row has an input, the offset of its first invalid byte, and the end of Go's error message.
    static let invalid: [(String, Int, String)] = [
        ("01", 1, "after top-level value"), ("-01", 2, "after top-level value"), ("00", 1, "after top-level value"),
        ("[01]", 2, "after array element"), ("1.x", 2, "after decimal point in numeric literal"),
        ("-x", 1, "in numeric literal"), ("1e]", 2, "in exponent of numeric literal"),
        ("[1.]", 3, "after decimal point in numeric literal"), ("+1", 0, "looking for beginning of value"),
        (".5", 0, "looking for beginning of value"), ("NaN", 0, "looking for beginning of value"),
        ("Infinity", 0, "looking for beginning of value"), ("nan", 1, "in literal null (expecting 'u')"),
        ("True", 0, "looking for beginning of value"), ("'a'", 0, "looking for beginning of value"),
        ("[1 2]", 3, "after array element"), ("[,1]", 1, "looking for beginning of value"),
        ("[1,]", 3, "looking for beginning of value"), ("[1,,2]", 3, "looking for beginning of value"),
        ("]", 0, "looking for beginning of value"), ("}", 0, "looking for beginning of value"),
        ("[}", 1, "looking for beginning of value"), ("{]", 1, "looking for beginning of object key string"),
        ("[1}", 2, "after array element"), (#"{"a":1]"#, 6, "after object key:value pair"),
        ("{1:2}", 1, "looking for beginning of object key string"), (#"{"a" 1}"#, 5, "after object key"),
        (#"{"a":}"#, 5, "looking for beginning of value"),
        (#"{"a":1,}"#, 7, "looking for beginning of object key string"),
        (#"{,}"#, 1, "looking for beginning of object key string"), (#"{"a","b"}"#, 4, "after object key"),
        (#"{"a":1 "b":2}"#, 7, "after object key:value pair"), ("/* */1", 0, "looking for beginning of value"),
        ("\u{FEFF}1", 0, "looking for beginning of value"), ("1 1", 2, "after top-level value"),
        ("[] x", 3, "after top-level value"), ("1,", 1, "after top-level value"), ("{}}", 2, "after top-level value"),
        ("0x10", 1, "after top-level value"), ("1a", 1, "after top-level value"),
        (#""\x""#, 2, "in string escape code"), (#""\'""#, 2, "in string escape code"),
        (#""\u12G4""#, 5, "in \\u hexadecimal character escape"), ("\"a\nb\"", 2, "in string literal"),
        ("\"\t\"", 1, "in string literal"), ("\"\u{0}\"", 1, "in string literal"),
    ]

    /// Invalid UTF-8, to be put inside a string.
    static let badUTF8: [[UInt8]] = [
        [0x80], [0xBF], [0xC0, 0x80], [0xC1, 0xBF], [0xC2], [0xC2, 0x22], [0xE0, 0x80, 0x80], [0xE0, 0x9F, 0xBF],
        [0xED, 0xA0, 0x80], [0xED, 0xBF, 0xBF], [0xE2, 0x82], [0xF0, 0x80, 0x80, 0x80], [0xF0, 0x8F, 0xBF, 0xBF],
        [0xF4, 0x90, 0x80, 0x80], [0xF5, 0x80, 0x80, 0x80], [0xFF], [0xFE], [0xF0, 0x9F, 0x98],
    ]

    /// The first and last characters of each length in UTF-8, and those next to the surrogates.
    static let goodUTF8: [[UInt8]] = [
        [0x7F], [0xC2, 0x80], [0xDF, 0xBF], [0xE0, 0xA0, 0x80], [0xED, 0x9F, 0xBF], [0xEE, 0x80, 0x80],
        [0xEF, 0xBF, 0xBF],
        [0xF0, 0x90, 0x80, 0x80], [0xF4, 0x8F, 0xBF, 0xBF],
    ]

    @Test("valid JSON is accepted", arguments: valid)
    func acceptsValidJSON(text: String) throws {
        let tree = try JSONValue(parsing: text)
        // The value must also survive a round trip through JSONWriter.
        var writer = JSONWriter()
        writer.value(tree)
        let text = writer.finish()
        #expect(try JSONValue(parsing: text.view) == tree)
    }

    @Test("invalid JSON is rejected with the error's offset and Go's error message", arguments: invalid)
    func rejectsInvalidJSON(text: String, offset: Int, context: String) {
        #expect(throws: JSONError(byte: Array(text.utf8)[offset], context, at: offset)) { try JSONValue(parsing: text) }
    }

    @Test("truncated JSON is rejected with an error at the end of the input", arguments: incomplete)
    func rejectsIncomplete(text: String) throws {
        let error = #expect(throws: JSONError.self) { try JSONValue(parsing: text) }
        #expect(error?.byte == nil && error?.offset == text.utf8.count)
    }

    @Test("each invalid byte in a string becomes U+FFFD, as in Go", arguments: badUTF8)
    func replacesBadUTF8(bytes: [UInt8]) throws {
        // One of the examples ends with a quote, which would end the string.
        let text = ByteSlice([0x22, 0x61] + bytes.filter { $0 != 0x22 } + [0x22])
        // Every byte is invalid except for the two quotes (0x22) and the "a" (0x61).
        let count = text.count - 3
        #expect(try JSONValue(parsing: text.view).string == "a" + String(repeating: "\u{FFFD}", count: count))
    }

    @Test(
        "half of a surrogate pair becomes U+FFFD, as in Go",
        arguments: [
            (#""\uD800""#, "\u{FFFD}"), (#""\uDC00""#, "\u{FFFD}"), (#""\uD800\n""#, "\u{FFFD}\n"),
            (#""\uD800\u0041""#, "\u{FFFD}A"), (#""\uD800x""#, "\u{FFFD}x"),
        ])
    func replacesHalfPairs(text: String, string: String) throws {
        #expect(try JSONValue(parsing: text).string == string)
    }

    @Test("the first and last characters of each length in UTF-8 are accepted", arguments: goodUTF8)
    func acceptsGoodUTF8(bytes: [UInt8]) throws {
        let text = ByteSlice([0x22] + bytes + [0x22])
        #expect(try JSONValue(parsing: text.view).string.map { Array($0.utf8) } == bytes)
    }

    @Test("every proper prefix of a JSON object is rejected")
    func rejectsEveryPrefix() throws {
        let text = #"{"k\u0041":[1,-2.5e3,true,{"x":"é\n😀"},[],null]}"#
        let bytes = ByteSlice(utf8: text)
        _ = try JSONValue(parsing: bytes.view)
        for length in 0..<bytes.count {
            #expect(throws: JSONError.self) { try JSONValue(parsing: bytes.view.prefix(length)) }
        }
    }

    @Test("a tree allows 128 levels of nesting, and a reader allows 10,000 unless given a lower limit")
    func limitsNestingDepth() throws {
        /// `depth` arrays inside each other.
        func nested(_ depth: Int) -> ByteSlice {
            ByteSlice(
                [UInt8](repeating: UInt8(ascii: "["), count: depth)
                    + [UInt8](repeating: UInt8(ascii: "]"), count: depth))
        }
        func error(at offset: Int) -> JSONError {
            JSONError(byte: UInt8(ascii: "["), "exceeded max depth", at: offset, isTooDeep: true)
        }
        let fitting = nested(128)
        let tooDeep = nested(129)
        let deepest = nested(10_000)
        _ = try JSONValue(parsing: fitting.view)
        #expect(throws: error(at: 128)) { try JSONValue(parsing: tooDeep.view) }
        var reader = JSONReader(deepest.view)
        #expect(try reader.skipValue() == deepest.view)
        var strict = JSONReader(fitting.view, depthLimit: 3)
        #expect(throws: error(at: 3)) { try strict.skipValue() }
        // Even a million brackets do not overflow the stack.
        let million = nested(1_000_000)
        #expect(throws: error(at: 128)) { try JSONValue(parsing: million.view) }
    }
}
