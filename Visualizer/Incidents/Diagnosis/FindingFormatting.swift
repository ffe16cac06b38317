// FindingFormatting.swift: how findings format times and sizes.
//
// The checks build their explanations as sentences, and share these functions so that a report reads consistently.

import Evidence
import GoText

extension LoggedEvent {
    /// When the reported operation or interval began, in seconds since 1970.
    var start: Double { time - seconds }
    var timeOfDay: String { time > 0 ? Timestamp(seconds: time).timeOfDay : "an unknown time" }
}

extension Double {
    /// Formats a number of seconds, with less precision as it grows: "320 ms", "2.5 s", "45 s".
    var asDuration: String {
        if self < 1 { return "\(Int(self * 1000)) ms" }
        let tenths = Int((self * 10).rounded())
        return self < 20 ? "\(tenths / 10).\(tenths % 10) s" : "\(tenths / 10) s"
    }
}

extension Int {
    /// Formats a number of bytes with a unit. Negative numbers are shown as zero.
    var asSize: String { GoText.size(Int64(Swift.max(0, self))) }
}
