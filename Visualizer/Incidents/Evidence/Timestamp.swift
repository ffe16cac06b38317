// Timestamp.swift: the times in logs, as seconds since 1970.
//
//     2026-12-21T08:51:45.425+0100     2026-12-21 07:51:45.425012     2026/12/21 07:51:45     Dec 21 07:51:45
//
// A time without a zone is read as UTC. Evidence.swift corrects it if the other members' logs show the difference.
//
// READ NEXT  TextSearch.swift

import Bytes

package struct Timestamp {
    let seconds: Double
    let hasZone: Bool

    static let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]

    package init(seconds: Double, hasZone: Bool = true) {
        self.seconds = seconds
        self.hasZone = hasZone
    }

    /// Reads the time at the beginning of the text.
    init?(_ text: ByteView) {
        guard text.count >= 19, text[13] == UInt8(ascii: ":"), let year = text.digits(0, 4),
            let month = text.digits(5, 2), let day = text.digits(8, 2), let clock = Self.clock(text.dropFirst(11))
        else { return nil }
        var seconds = Double(Self.days(year, month, day) * 86400 + clock)
        var end = 19
        var unit = 0.1
        if end < text.count, text[end] == UInt8(ascii: ".") || text[end] == UInt8(ascii: ",") {
            end += 1
            while let digit = text.digits(end, 1) {
                seconds = seconds + Double(digit) * unit
                end = end + 1
                unit = unit / 10
            }
        }
        let sign = end < text.count ? text[end] : 0
        guard sign == UInt8(ascii: "+") || sign == UInt8(ascii: "-"), let hours = text.digits(end + 1, 2) else {
            self.init(seconds: seconds, hasZone: sign == UInt8(ascii: "Z"))
            return
        }
        let offset = Double(hours * 3600 + (text.digits(end + 3, 2) ?? text.digits(end + 4, 2) ?? 0) * 60)
        self.init(seconds: sign == UInt8(ascii: "+") ? seconds - offset : seconds + offset)
    }

    /// The logger's default for programs that embed etcd: the seconds as a number.
    init?(number: String) {
        guard let seconds = Double(number), (0..<1e11).contains(seconds) else { return nil }
        self.init(seconds: seconds)
    }

    /// Syslog leaves out the year. The last such date before `now` is taken, with a day to spare for zones.
    init?(syslog text: ByteView, before now: Double) {
        guard text.count >= 15, let month = Self.months.firstIndex(of: text.prefix(3).lossyText),
            let clock = Self.clock(text.dropFirst(7)),
            let day = text.digits(4, 2) ?? text.digits(5, 1)
        else { return nil }
        let year = Timestamp(seconds: now).date.year
        let times = [year, year - 1].map { Double(Self.days($0, month + 1, day) * 86400 + clock) }
        self.init(seconds: times[0] > now + 86400 ? times[1] : times[0], hasZone: false)
    }

    static func last(in text: ByteView) -> (start: Int, stamp: Timestamp)? {
        for start in stride(from: text.count - 19, through: 0, by: -1) {
            if let stamp = Timestamp(text.dropFirst(start)) { return (start, stamp) }
        }
        return nil
    }

    private static func clock(_ text: ByteView) -> Int? {
        guard let hour = text.digits(0, 2), let minute = text.digits(3, 2), let second = text.digits(6, 2) else {
            return nil
        }
        return hour * 3600 + minute * 60 + second
    }

    /// Days since 1970. The year is counted from March, which puts the leap day at its end.
    private static func days(_ year: Int, _ month: Int, _ day: Int) -> Int {
        let (year, month) = month > 2 ? (year, month - 3) : (year - 1, month + 9)
        let leapDays = year / 4 - year / 100 + year / 400
        return year * 365 + leapDays + (153 * month + 2) / 5 + day - 719_469
    }

    private var date: (year: Int, month: Int, day: Int) {
        let days = Int(seconds / 86400)
        var year = 1970 + days / 366
        while Self.days(year + 1, 1, 1) <= days { year += 1 }
        let month = (1...12).last { Self.days(year, $0, 1) <= days } ?? 1
        return (year, month, days - Self.days(year, month, 1) + 1)
    }

    private static func twoDigits(_ numbers: Int...) -> [String] { numbers.map { $0 < 10 ? "0\($0)" : "\($0)" } }

    /// In UTC, such as `2026-12-21`.
    package var day: String { Self.twoDigits(date.year, date.month, date.day).joined(separator: "-") }

    /// In UTC, such as `07:51:45`.
    package var timeOfDay: String {
        let second = Int(seconds) % 86400
        return Self.twoDigits(second / 3600, second / 60 % 60, second % 60).joined(separator: ":")
    }
}
