// TextEncoding.swift: converts bytes and times to text, and back.
//
// JSON has no readable form for arbitrary bytes or for a time, so we define one for each. Traces use both:
//
//     value                       text                              in a line of JSON
//     the bytes 66 6f 6f 00 5c    foo\x00\\                         "foo\\x00\\\\"
//     1795169656000000250 ns      2026-11-20T10:14:16.000000250Z    "2026-11-20T10:14:16.000000250Z"
//
// JSON doubles each backslash of the text.
//
// To convert days since 1970 to a date, we count in eras of 400 years (146,097 days). Years begin in
// March here, so that the leap day is the last day of a year. Unix time has no leap seconds.

package import Bytes

/// Converts text to the bytes it represents. Bytes other than printable ASCII are written as `\xNN`, and a backslash is
/// doubled. Returns nil if the text does not follow these rules.
package func unescape(_ text: String) -> ByteSlice? {
    var bytes: [UInt8] = []
    var rest = Array(text.utf8)[...]
    while let byte = rest.popFirst() {
        guard byte == UInt8(ascii: "\\") else {
            guard (0x20..<0x7F).contains(byte) else { return nil }
            bytes.append(byte)
            continue
        }
        switch rest.popFirst() {
        case UInt8(ascii: "\\"): bytes.append(byte)
        case UInt8(ascii: "x"):
            guard rest.count >= 2, let value = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16) else {
                return nil
            }
            bytes.append(value)
            rest = rest.dropFirst(2)
        default: return nil
        }
    }
    return ByteSlice(bytes)
}

private let nanosecondsPerSecond: Int64 = 1_000_000_000
private let secondsPerDay: Int64 = 86_400
private let daysPerEra: Int64 = 146_097
/// The days from March 1 of year 0 to January 1, 1970.
private let daysBefore1970: Int64 = 719_468

/// Nanoseconds since 1970 as RFC 3339 in UTC, such as `2026-11-20T10:14:16.000000250Z`.
package func wallClockText(_ nanoseconds: Int64) -> String {
    /// Adds leading zeros.
    func pad(_ number: Int64, _ width: Int) -> String {
        let digits = String(number)
        return String(repeating: "0", count: max(0, width - digits.count)) + digits
    }
    let (seconds, fraction) = dividing(nanoseconds, by: nanosecondsPerSecond)
    let (days, second) = dividing(seconds, by: secondsPerDay)
    let (year, month, day) = date(daysSince1970: days)
    return "\(pad(year, 4))-\(pad(month, 2))-\(pad(day, 2))T\(pad(second / 3600, 2)):\(pad(second / 60 % 60, 2)):"
        + "\(pad(second % 60, 2)).\(pad(fraction, 9))Z"
}

/// Parses the format that `wallClockText` writes; returns nil for any other text.
package func wallClock(parsing text: String) -> Int64? {
    // Every event has a timestamp, so we work on the bytes. They must match the template, with a digit for each zero.
    let template = "0000-00-00T00:00:00.000000000Z".utf8
    guard text.utf8.count == template.count else { return nil }
    var numbers: [Int64] = []
    var number: Int64 = 0
    for (byte, expected) in zip(text.utf8, template) {
        if expected == UInt8(ascii: "0") {
            guard (expected...UInt8(ascii: "9")).contains(byte) else { return nil }
            number = number * 10 + Int64(byte - expected)
        } else {
            guard byte == expected else { return nil }
            numbers.append(number)
            number = 0
        }
    }

    // A date that doesn't exist, such as February 30, turns into another one on the way back.
    let totalDays = days(year: numbers[0], month: numbers[1], day: numbers[2])
    guard date(daysSince1970: totalDays) == (numbers[0], numbers[1], numbers[2]) else { return nil }

    let hour = numbers[3]
    let minute = numbers[4]
    let second = numbers[5]
    let fraction = numbers[6]
    guard hour < 24, minute < 60, second < 60 else { return nil }

    // A time that's too far from 1970 wraps around, so it doesn't survive the way back either.
    let seconds = totalDays * secondsPerDay + hour * 3600 + minute * 60 + second
    let nanoseconds = seconds &* nanosecondsPerSecond &+ fraction
    return dividing(nanoseconds, by: nanosecondsPerSecond) == (seconds, fraction) ? nanoseconds : nil
}

/// Returns the quotient rounded down, and a remainder that is never negative.
private func dividing(_ number: Int64, by divisor: Int64) -> (quotient: Int64, remainder: Int64) {
    let (quotient, rest) = number.quotientAndRemainder(dividingBy: divisor)
    return rest < 0 ? (quotient - 1, rest + divisor) : (quotient, rest)
}

/// Converts a day count to a date in the Gregorian calendar.
private func date(daysSince1970: Int64) -> (year: Int64, month: Int64, day: Int64) {
    let (era, dayOfEra) = dividing(daysSince1970 + daysBefore1970, by: daysPerEra)

    // Remove the leap days so that every year has 365 days. There is one every 4 years (1,460 days), except every 100
    // years (36,524 days), and one more on the last day of the era.
    let yearOfEra = (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
    let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
    // Starting in March, the lengths of the months repeat: 31, 30, 31, 30, 31 days, which is 153 days in five months.
    let marchMonth = (5 * dayOfYear + 2) / 153
    let day = dayOfYear - (153 * marchMonth + 2) / 5 + 1
    let month = marchMonth < 10 ? marchMonth + 3 : marchMonth - 9
    return (yearOfEra + era * 400 + (month <= 2 ? 1 : 0), month, day)
}

/// The inverse of `date`. The input is unchecked, so the arithmetic wraps instead of trapping.
private func days(year: Int64, month: Int64, day: Int64) -> Int64 {
    let (era, yearOfEra) = dividing(month <= 2 ? year &- 1 : year, by: 400)
    let marchMonth = month > 2 ? month &- 3 : month &+ 9
    let dayOfYear = (153 &* marchMonth &+ 2) / 5 &+ day &- 1
    return era &* daysPerEra &+ yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 &+ dayOfYear &- daysBefore1970
}
