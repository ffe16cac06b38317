// TimelineTimes.swift: formats the times on a timeline, and parses the ranges that users zoom in on.
//
// A timeline drawn from traces counts seconds from the start of the run, as in `4.2 s`. One drawn from server logs
// shows the time of day, as in `07:51:45`, or `2d07:51:45` two days later. The parser accepts both notations, so users
// can read a range off the axis and pass it to `--time`.
//
// READ NEXT  RowPacker.swift

package import History

extension Timeline {
    /// Formats a time as the axis shows it. With `omittingZeroTenths`, `4.0 s` becomes `4 s`.
    func timestamp(_ time: Int64, omittingZeroTenths: Bool = false) -> String {
        let elapsed = time - origin
        if isFromLogs { return Self.timeOfDay(elapsed) }

        let seconds = elapsed / Self.second
        let milliseconds = elapsed / Self.millisecond % 1000
        if omittingZeroTenths, decimalPlaces == 1, (0..<100).contains(milliseconds) { return "\(seconds) s" }
        return "\(seconds).\(Self.zeroPadded(milliseconds, digits: 3).prefix(decimalPlaces)) s"
    }

    /// The shorter the timeline, the more decimals it takes to tell its timestamps apart.
    private var decimalPlaces: Int {
        let length = range.upperBound - range.lowerBound
        if length < 500 * Self.millisecond { return 3 }
        if length < 5 * Self.second { return 2 }
        return 1
    }

    private static func timeOfDay(_ sinceFirstMidnight: Int64) -> String {
        let days = sinceFirstMidnight / day
        let hours = zeroPadded(sinceFirstMidnight / hour % 24, digits: 2)
        let minutes = zeroPadded(sinceFirstMidnight / minute % 60, digits: 2)
        let seconds = zeroPadded(sinceFirstMidnight / second % 60, digits: 2)
        let dayPrefix = days > 0 ? "\(days)d" : ""
        return "\(dayPrefix)\(hours):\(minutes):\(seconds)"
    }

    /// Pads a number with zeros to `digits` digits, which can be at most three. Adding 1000 supplies the leading zeros.
    private static func zeroPadded(_ number: Int64, digits: Int) -> String { String("\(1000 + number)".suffix(digits)) }

    /// Formats a duration. Whole minutes and hours are coarse, so we only use them from 3 minutes and 3 hours on.
    package static func duration(_ nanoseconds: Int64) -> String {
        let minutes = (nanoseconds + minute / 2) / minute
        if minutes < 3 { return CaptionFormatter.duration(nanoseconds) }
        let hours = minutes / 60
        return hours < 3 ? "\(minutes) min" : "\(hours) h"
    }

    /// Whether an outage's length would mislead. Without the leader's symptoms we miss the wait for an election timer,
    /// which is most of an ordinary failover, and only see the few milliseconds of voting.
    func isTooShortToTell(_ nanoseconds: Int64) -> Bool { !hasSymptoms && nanoseconds < Self.second / 2 }

    /// Formats an outage's duration, as a lower bound if the sources may have missed part of it.
    func outageDuration(_ nanoseconds: Int64) -> String {
        if mayUnderstateOutages { return "at least " + Self.duration(nanoseconds) }
        return (hasSeveralClusters ? "about " : "") + Self.duration(nanoseconds)
    }
}

extension Filter {
    /// Both limits are over 30 years. That's longer than any run, but short enough to add to a timestamp safely.
    private static let maxSeconds: Int64 = 1 << 30
    private static let openEndNanoseconds: Int64 = 1 << 60

    /// Parses a range such as `10-20`, `4.5s-6s`, `90-` or `07:51:40-07:52:00` into nanoseconds since the timeline's
    /// origin. Returns nil if it's malformed or doesn't end after it starts.
    package static func timeRange(_ text: String) -> ClosedRange<Int64>? {
        let bounds = text.split(separator: "-", omittingEmptySubsequences: false)
        guard bounds.count == 2, let start = parseTime(bounds[0]) else { return nil }
        let end = bounds[1].isEmpty ? openEndNanoseconds : parseTime(bounds[1])
        guard let end, start < end else { return nil }
        return start...end
    }

    private static func parseTime(_ text: Substring) -> Int64? {
        let withoutUnit = text.hasSuffix("s") ? text.dropLast() : text
        let parts = withoutUnit.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count <= 2 else { return nil }

        // Read from the right, the fields before the decimal point are seconds, minutes, hours and days.
        let secondsPerField: [Int64] = [1, 60, 3600, 86400]
        let fields = parts[0].split(omittingEmptySubsequences: false) { $0 == ":" || $0 == "d" }
        guard fields.count <= secondsPerField.count else { return nil }
        var seconds: Int64 = 0
        for (field, unit) in zip(fields.reversed(), secondsPerField) {
            guard let count = UInt32(field) else { return nil }
            seconds += Int64(count) * unit
        }

        // Padding or cutting the decimals to nine digits turns them into nanoseconds.
        let decimals = parts.count == 2 ? String(parts[1]) : ""
        guard let nanoseconds = UInt32((decimals + "000000000").prefix(9)) else { return nil }
        return min(seconds, maxSeconds) * Timeline.second + Int64(nanoseconds)
    }
}
