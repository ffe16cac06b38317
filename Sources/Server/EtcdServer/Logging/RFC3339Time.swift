// RFC3339Time.swift: formats and parses the timestamps that etcd uses in its logs and JSON.
//
// The calendar arithmetic is in the Trace module (`wallClockText`), which uses a single format: UTC with nine
// fractional digits. This file adapts that to the other precisions and time zones that we need to match etcd.
//
// READ NEXT  LogFile.swift

internal import Files
internal import JSON

/// Converts between text and wall-clock times, which are given in nanoseconds since 1970 in UTC.
package enum RFC3339Time {
    private static let lengthThroughSeconds = "YYYY-MM-DDThh:mm:ss".count
    private static let lengthThroughMicroseconds = "YYYY-MM-DDThh:mm:ss.uuuuuu".count
    private static let nanosecondDigits = 9
    private static let nanosecondsPerMinute: Int64 = 60_000_000_000

    /// Formats a time in UTC with microseconds, such as `2026-11-20T13:24:23.955291Z`.
    package static func text(_ nanoseconds: Int64) -> String {
        wallClockText(nanoseconds).prefix(lengthThroughMicroseconds) + "Z"
    }

    /// Formats a time in the local time zone, such as `2026-11-20T22:24:23.955291+0900`. This is nearly as cheap as
    /// `text`, because the C library only loads the time zone once.
    static func localText(_ nanoseconds: Int64) -> String {
        let offset = SystemClock.localOffset(at: nanoseconds)
        if offset == 0 { return text(nanoseconds) }

        // Shift the time, and replace its "Z" with the offset.
        let localTime = text(nanoseconds + offset).dropLast()
        let sign = offset < 0 ? "-" : "+"
        let minutes = abs(offset) / nanosecondsPerMinute
        return "\(localTime)\(sign)\(twoDigits(minutes / 60))\(twoDigits(minutes % 60))"
    }

    private static func twoDigits(_ number: Int64) -> String { number < 10 ? "0\(number)" : "\(number)" }

    /// Formats a time in UTC the way Go does in JSON: with nanoseconds, but without trailing zeros.
    package static func preciseText(_ nanoseconds: Int64) -> String {
        var withoutZone = wallClockText(nanoseconds).dropLast()
        while withoutZone.hasSuffix("0") { withoutZone.removeLast() }
        if withoutZone.hasSuffix(".") { withoutZone.removeLast() }
        return withoutZone + "Z"
    }

    /// Parses a time in Go's JSON format, which ends in `Z` or an offset like `+09:00`. Returns nil if it's malformed.
    package static func parse(_ text: String) -> Int64? {
        let dateAndTime = text.prefix(lengthThroughSeconds)
        let rest = text.dropFirst(lengthThroughSeconds)
        let fraction = rest.first == "." ? rest.dropFirst().prefix(while: \.isNumber) : ""
        let zone = rest.drop { $0 == "." || $0.isNumber }

        // Pad the fraction to nanoseconds, and parse the time as if it were in UTC.
        let padding = String(repeating: "0", count: max(0, nanosecondDigits - fraction.count))
        guard let time = wallClock(parsing: "\(dateAndTime).\(fraction)\(padding)Z") else { return nil }
        if zone == "Z" { return time }

        // Undo the offset. The text can come from the network, so the arithmetic wraps instead of trapping.
        let numbers = zone.dropFirst().split(separator: ":").compactMap { Int64($0) }
        guard numbers.count == 2, let sign = zone.first, "+-".contains(sign) else { return nil }
        let hours = numbers[0]
        let minutes = numbers[1]
        let offset = (hours &* 60 &+ minutes) &* nanosecondsPerMinute
        return sign == "+" ? time &- offset : time &+ offset
    }
}
