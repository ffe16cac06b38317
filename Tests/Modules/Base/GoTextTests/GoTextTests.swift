// GoTextTests.swift: values are formatted and parsed as in Go. The expected strings were printed by Go programs.

import Bytes
import GoText
import Testing

@Suite struct GoTextTests {
    @Test(
        "bytes are quoted as in Go, and can be parsed back",
        arguments: [
            ([0x6B, 0xFF, 1, 0x0A], #""k\xff\x01\n""#), (Array("a \"b\" \\ é 😀".utf8), #""a \"b\" \\ é 😀""#),
            (Array("\u{A0}\u{200B}\u{7F}\u{7}".utf8), #""\u00a0\u200b\x7f\a""#), ([], #""""#),
        ] as [([UInt8], String)])
    func quotingRoundTrips(bytes: [UInt8], text: String) throws {
        let slice = ByteSlice(bytes)
        #expect(GoText.quoted(slice.view) == text)
        var rest = text[...] + ") > 1"
        #expect(GoText.takeQuoted(&rest) == slice)
        #expect(rest == ") > 1")
    }

    @Test(
        "missing quotes, raw newlines and invalid escapes are rejected",
        arguments: [
            "a", "\"a", #""\q""#, #""\x1""#, #""\777""#, "\"a\nb\"", #""\"#, #""\1"#, #""\12"#, #""\x+1""#,
        ])
    func rejectsMalformedQuoting(text: String) {
        var rest = text[...]
        #expect(GoText.takeQuoted(&rest) == nil)
    }

    @Test(
        "durations are formatted as in Go, and can be parsed back",
        arguments: [
            (0, "0s"), (999, "999ns"), (1_500, "1.5µs"), (2_489_505, "2.489505ms"), (5_001_265_423, "5.001265423s"),
            (60_000_000_000, "1m0s"), (3_661_500_000_000, "1h1m1.5s"), (-2_000_000, "-2ms"),
        ] as [(Int64, String)])
    func durationsRoundTrip(nanoseconds: Int64, text: String) {
        #expect(GoText.duration(nanoseconds) == text)
        #expect(GoValues.duration(text) == nanoseconds)
    }

    @Test(
        "byte counts are rounded and printed in SI units",
        arguments: [
            (0, "0 B"), (9, "9 B"), (999, "999 B"), (1500, "1.5 kB"), (20_480, "20 kB"), (49_152, "49 kB"),
            (2_147_483_648, "2.1 GB"), (9_999, "10 kB"), (21_500, "22 kB"),
        ] as [(Int64, String)])
    func formatsByteSizes(bytes: Int64, text: String) { #expect(GoText.size(bytes) == text) }

    @Test("a number has at most one radix prefix")
    func allowsOneRadixPrefix() {
        #expect(GoValues.unsigned("0x0b") == 11)
        #expect(GoValues.unsigned("0x0b11") == 0xB11)
        #expect(GoValues.unsigned("0x0o7") == nil)
    }

    @Test("integers are parsed like Go's strconv, with the same error messages")
    func parsesIntegersLikeStrconv() throws {
        #expect(try GoValues.number("-7f", radix: 16) == -0x7F)
        #expect(try GoValues.unsignedNumber("ffffffffffffffff", radix: 16) == .max)
        #expect { try GoValues.number("zz") } throws: {
            "\($0)" == #"strconv.ParseInt: parsing "zz": invalid syntax"#
        }
        #expect { try GoValues.unsignedNumber("-1") } throws: {
            "\($0)" == #"strconv.ParseUint: parsing "-1": invalid syntax"#
        }
        #expect { try GoValues.number("99999999999999999999") } throws: { "\($0)".hasSuffix("value out of range") }
    }
}
