// Timestamp.swift: converts between log timestamps and Unix time.
//
// To merge several members' logs into one timeline, we have to parse the formats that etcd and log collectors use:
//
//     2026-12-21T08:51:45.425+0100     2026-12-21 07:51:45.425012     2026/12/21 07:51:45     Dec 21 07:51:45
//
// Their fields are at fixed offsets, so we read the digits there and ignore most separators. A timestamp without a time
// zone is treated as UTC. Evidence.swift corrects it later if the other members' logs reveal the offset.
//
// READ NEXT  TextSearch.swift

import Bytes
import Files

package struct Timestamp {
    /// Seconds since January 1, 1970.
    let seconds: Double
    /// False if the log didn't specify a time zone, in which case `seconds` may be off by hours.
    let hasZone: Bool

    static let nanosecondsPerSecond = 1e9
    private static let secondsPerMinute = 60
    private static let secondsPerHour = 3600
    private static let secondsPerDay = 86400
    static let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]

    /// The current Unix time in seconds.
    static var now: Double { Double(SystemClock.wallNanoseconds) / nanosecondsPerSecond }

    package init(seconds: Double, hasZone: Bool = true) {
        self.seconds = seconds
        self.hasZone = hasZone
    }

    // MARK: - Parsing

    private static let dateTimeLength = "2026-12-21T08:51:45".utf8.count
    private static let syslogLength = "Dec 21 07:51:45".utf8.count
    /// Unix times up to about the year 5000. Anything larger can't be a log's timestamp in seconds.
    private static let plausibleSeconds = 0..<1e11

    /// Parses the timestamp at the start of `text`. The fraction and time zone are optional.
    ///
    ///     2026-12-21T08:51:45.425+0100
    ///     0    5  8  11      19           byte offsets
    init?(_ text: ByteView) {
        // Checking the colon after the hour rules out most other text cheaply.
        guard text.count >= Self.dateTimeLength, text[13] == UInt8(ascii: ":") else { return nil }
        guard let year = text.decimal(at: 0, digits: 4),
            let month = text.decimal(at: 5, digits: 2),
            let day = text.decimal(at: 8, digits: 2),
            let secondOfDay = Self.parseTimeOfDay(text.dropFirst(11))
        else { return nil }
        var seconds = Double(Self.daysSince1970(year: year, month: month, day: day) * Self.secondsPerDay + secondOfDay)

        // Add the fractional seconds, which can have any number of digits.
        var position = Self.dateTimeLength
        if position < text.count, text[position] == UInt8(ascii: ".") || text[position] == UInt8(ascii: ",") {
            position += 1
            var placeValue = 0.1
            while let digit = text.decimal(at: position, digits: 1) {
                seconds += Double(digit) * placeValue
                placeValue /= 10
                position += 1
            }
        }

        let zoneOffset = Self.parseZoneOffset(text.dropFirst(position))
        self.init(seconds: seconds - Double(zoneOffset ?? 0), hasZone: zoneOffset != nil)
    }

    /// Parses a Unix time in seconds, which is the logger's default format in programs that embed etcd.
    init?(number: String) {
        guard let seconds = Double(number), Self.plausibleSeconds.contains(seconds) else { return nil }
        self.init(seconds: seconds)
    }

    /// Parses the syslog timestamp at the start of `text`. A single-digit day is padded with a space.
    ///
    ///     Dec 21 07:51:45
    ///     0   4  7           byte offsets
    init?(syslog text: ByteView, before now: Double) {
        guard text.count >= Self.syslogLength else { return nil }
        guard let monthIndex = Self.months.firstIndex(of: text.prefix(3).lossyText),
            let secondOfDay = Self.parseTimeOfDay(text.dropFirst(7)),
            let day = text.decimal(at: 4, digits: 2) ?? text.decimal(at: 5, digits: 1)
        else { return nil }

        func unixTime(inYear year: Int) -> Double {
            Double(Self.daysSince1970(year: year, month: monthIndex + 1, day: day) * Self.secondsPerDay + secondOfDay)
        }

        // Syslog omits the year. Assume this year unless that's in the future, with a day's slack for time zones.
        let thisYear = Timestamp(seconds: now).date.year
        let isInFuture = unixTime(inYear: thisYear) > now + Double(Self.secondsPerDay)
        self.init(seconds: unixTime(inYear: isInFuture ? thisYear - 1 : thisYear), hasZone: false)
    }

    /// Finds the last timestamp with a full date in `text`, and the offset where it starts.
    static func last(in text: ByteView) -> (start: Int, timestamp: Timestamp)? {
        for start in stride(from: text.count - dateTimeLength, through: 0, by: -1) {
            if let timestamp = Timestamp(text.dropFirst(start)) { return (start, timestamp) }
        }
        return nil
    }

    /// Converts "hh:mm:ss" to seconds since midnight.
    private static func parseTimeOfDay(_ text: ByteView) -> Int? {
        guard let hour = text.decimal(at: 0, digits: 2),
            let minute = text.decimal(at: 3, digits: 2),
            let second = text.decimal(at: 6, digits: 2)
        else { return nil }
        return hour * secondsPerHour + minute * secondsPerMinute + second
    }

    /// Converts a time zone like "Z", "-05", "+0100" or "+01:00" to seconds ahead of UTC.
    private static func parseZoneOffset(_ text: ByteView) -> Int? {
        if text.starts(with: "Z") { return 0 }
        let isAhead = text.starts(with: "+")
        guard isAhead || text.starts(with: "-"), let hours = text.decimal(at: 1, digits: 2) else { return nil }

        let minutes = text.decimal(at: 3, digits: 2) ?? text.decimal(at: 4, digits: 2)
        let offset = hours * secondsPerHour + (minutes ?? 0) * secondsPerMinute
        return isAhead ? offset : -offset
    }

    // MARK: - Calendar arithmetic

    /// The number of days from March 1 of year 0 to January 1, 1970.
    private static let daysBeforeUnixEpoch = 719_468

    /// Converts a Gregorian date to a day number. `month` and `day` start at 1.
    private static func daysSince1970(year: Int, month: Int, day: Int) -> Int {
        // Pretend that years start in March. The leap day then comes last, and doesn't shift any month's start.
        let marchYear = month > 2 ? year : year - 1
        let monthsSinceMarch = month > 2 ? month - 3 : month + 9
        let leapDays = marchYear / 4 - marchYear / 100 + marchYear / 400
        let daysBeforeYear = marchYear * 365 + leapDays

        // From March on, month lengths repeat as 31, 30, 31, 30, 31, or 153 days per five months. Adding 2 makes the
        // integer division round to exactly that pattern.
        let daysBeforeMonth = (153 * monthsSinceMarch + 2) / 5
        return daysBeforeYear + daysBeforeMonth + (day - 1) - daysBeforeUnixEpoch
    }

    /// The calendar date in UTC.
    private var date: (year: Int, month: Int, day: Int) {
        let days = Int(seconds / Double(Self.secondsPerDay))

        // Underestimate the year by treating every year as a leap year, then count up to the right one.
        var year = 1970 + days / 366
        while Self.daysSince1970(year: year + 1, month: 1, day: 1) <= days { year += 1 }

        let month = (1...12).last { Self.daysSince1970(year: year, month: $0, day: 1) <= days } ?? 1
        let monthStart = Self.daysSince1970(year: year, month: month, day: 1)
        return (year, month, days - monthStart + 1)
    }

    // MARK: - Formatting

    /// The date in UTC, such as `2026-12-21`.
    package var day: String { [date.year, date.month, date.day].map(Self.zeroPadded).joined(separator: "-") }

    /// The time in UTC, such as `07:51:45`.
    package var timeOfDay: String {
        let secondOfDay = Int(seconds) % Self.secondsPerDay
        let hour = secondOfDay / Self.secondsPerHour
        let minute = (secondOfDay % Self.secondsPerHour) / Self.secondsPerMinute
        let second = secondOfDay % Self.secondsPerMinute
        return [hour, minute, second].map(Self.zeroPadded).joined(separator: ":")
    }

    private static func zeroPadded(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
}
