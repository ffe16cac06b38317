// DecimalTests.swift: decimal and hexadecimal digits, compared with those of the standard library.

import Bytes
import RandomGenerator
import Testing

@Suite("Decimal and hexadecimal digits")
struct DecimalTests {
    @Test("decimal output matches the standard library for numbers of every length")
    func decimalMatchesStandardLibrary() {
        var numbers: [UInt64] = [0, 1, 9, .max, .max - 1]
        var power: UInt64 = 10
        while true {
            numbers += [power - 1, power, power + 1]
            let (next, didOverflow) = power.multipliedReportingOverflow(by: 10)
            if didOverflow { break }
            power = next
        }
        var random = RandomGenerator(seed: 1)
        for shift in 0..<64 {
            for _ in 0..<20 { numbers.append(random.next() >> UInt64(shift)) }
        }
        // All numbers go to one buffer that has to grow, to check that existing content is preserved.
        var buffer = ByteBuffer(capacity: 16)
        var expected = ""
        for number in numbers {
            buffer.append(decimal: number)
            buffer.append(literal: " ")
            expected += "\(number) "
        }
        #expect(buffer.view.lossyText == expected)
    }

    @Test("hexadecimal output matches the standard library for numbers of every length")
    func hexMatchesStandardLibrary() {
        var numbers: [UInt64] = [0, .max, 0x0123_4567_89AB_CDEF, 0xFEDC_BA98_7654_3210, 0xA000_0000]
        for bit in 0..<64 {
            numbers += [1 << UInt64(bit), (1 << UInt64(bit)) - 1, 0x5C1F_0A8B_7D3E_2F10 >> UInt64(bit)]
        }
        var buffer = ByteBuffer(capacity: 16)
        var expected = ""
        for number in numbers {
            buffer.append(hex: number)
            buffer.append(literal: " ")
            expected += String(number, radix: 16) + " "
        }
        #expect(buffer.view.lossyText == expected)
    }

    @Test("every number below one million is formatted correctly")
    func formatsEveryNumberBelowOneMillion() {
        var buffer = ByteBuffer(capacity: 16)
        for number: UInt64 in 0..<1_000_000 {
            buffer.removeAll()
            buffer.append(decimal: number)
            // Check the digits from right to left.
            var rest = number
            for offset in stride(from: buffer.count - 1, through: 0, by: -1) {
                guard buffer.view[offset] == UInt8(ascii: "0") + UInt8(rest % 10) else {
                    Issue.record("\(number) became \(buffer.view.lossyText)")
                    return
                }
                rest /= 10
            }

            // No digit may be missing, and only 0 itself may start with a zero.
            guard rest == 0, buffer.view[0] != UInt8(ascii: "0") || number == 0 else {
                Issue.record("\(number) became \(buffer.view.lossyText)")
                return
            }
        }
    }

    @Test("overwriting six digits adds leading zeroes and changes no other bytes")
    func overwritesSixDigitsInPlace() async {
        var buffer = ByteBuffer(capacity: 16)
        var expected = ""
        for number: UInt32 in [0, 9, 10, 99, 100, 9_999, 10_000, 123_456, 999_999] {
            buffer.append(literal: "<______>")
            // The six underscores start 7 bytes from the end.
            buffer.overwrite(sixDigits: number, at: buffer.count - 7)
            expected += "<" + String(repeating: "0", count: 6 - "\(number)".count) + "\(number)>"
        }
        #expect(buffer.view.lossyText == expected)
        await #expect(processExitsWith: .failure) {
            var buffer = ByteBuffer(capacity: 16)
            buffer.append(literal: "_____")
            buffer.overwrite(sixDigits: 1, at: 0)
        }
    }

    @Test("a JSON key is quoted, followed by a colon, and optionally preceded by a comma")
    func appendsJSONKeys() {
        var buffer = ByteBuffer(capacity: 16)
        buffer.append(literal: "{")
        buffer.append(jsonKey: "a", comma: false)
        buffer.append(decimal: 7)
        buffer.append(jsonKey: "a name that is longer than the free space of the buffer", comma: true)
        #expect(buffer.view.lossyText == #"{"a":7,"a name that is longer than the free space of the buffer":"#)
    }
}
