// ServerLog.swift: writes the server's log in etcd's format.
//
// Operators already have tools that read etcd's log: one JSON object per line, with a level, a time, a source location
// and a message. We write the same format. Where scripts and tests commonly wait for a message, we use etcd's exact
// words.
//
//     {"level":"info","ts":"2026-11-20T13:24:23.955291Z","caller":"EtcdServer/EtcdServer.swift:120",
//      "msg":"ready to serve client requests"}
//
// For people, `--log-format=console` writes the same fields without names, separated by tabs:
//
//     2026-11-20T13:24:23.955291Z  info  EtcdServer/EtcdServer.swift:120  serving client traffic  {"address":":2379"}
//
// THE OUTPUTS are standard error, standard output, systemd's journal and files (LogFile.swift), in any combination.
//
// Each line is written with one call, so lines from different threads are never mixed. Normal requests are logged only
// at the level `debug` (Services/LoggedCall.swift).
//
// TIMES are local. The time zone is that of the machine, or of the variable TZ.
//
// READ NEXT  LogFile.swift
// SHOWN BY  LogTests

internal import Bytes
internal import Files
internal import JSON
package import ServerSettings
internal import Trace

/// Writes log lines of at least a given level.
package struct ServerLog: Sendable {
    /// The severity. The names are those of etcd's logger, zap.
    package enum Level: String, Comparable, Sendable, CaseIterable {
        /// Details for debugging.
        case debug
        /// Normal operation, mostly startup and shutdown.
        case info
        /// The server continues, but an operator should check this.
        case warn
        /// An operation failed.
        case error
        /// A bug in the server. In zap's development mode, this level ends the process.
        case dpanic
        /// A bug in the server that ends the process.
        case panic
        /// An error that ends the process.
        case fatal

        package static func < (left: Level, right: Level) -> Bool {
            allCases.firstIndex(of: left) ?? 0 < allCases.firstIndex(of: right) ?? 0
        }
    }

    private enum Output: Sendable {
        case stream(StandardStream)
        case journal
        case file(LogFile)
    }

    private static let journal = "/run/systemd/journal/socket"

    let threshold: Level
    private let isForPeople: Bool
    private let outputs: [Output]

    /// Writes to standard error.
    package init(level: Level = .info) {
        threshold = level
        isForPeople = false
        outputs = [.stream(.error)]
    }

    /// Writes in the format and to the outputs that the settings name. Opens the files.
    package init(level: Level, _ settings: Settings) throws(SettingsError) {
        threshold = level
        isForPeople = settings.logFormat == "console"
        let rotation = try settings.rotatesLog ? LogRotation(parsing: settings.logRotation) : nil
        var outputs: [Output] = []
        for name in Set(settings.logOutputs.map { $0 == "default" ? "stderr" : $0 }).sorted() {
            switch name {
            case "stderr", "/dev/stderr": outputs.append(.stream(.error))
            case "stdout", "/dev/stdout": outputs.append(.stream(.output))
            case "systemd/journal":
                guard (try? FileSystem().status(of: Self.journal)) != nil else {
                    throw SettingsError("can't find journal: there is no \(Self.journal). Is systemd running?")
                }
                outputs.append(.journal)
            default: outputs.append(.file(try LogFile(name, rotation)))
            }
        }
        self.outputs = outputs
    }

    /// Writes one line. `fields` adds further JSON members to it.
    package func write(
        _ level: Level, _ message: String, file: StaticString = #fileID, line: UInt = #line,
        _ fields: (inout LogFields) -> Void = { _ in }
    ) {
        guard level >= threshold else { return }
        var members = LogFields()
        fields(&members)
        write(level, message, from: "\(file):\(line)", members.finish())
    }

    /// A function of its own, because the compiler makes a copy of the one above for each closure.
    private func write(_ level: Level, _ message: String, from caller: String, _ members: borrowing ByteBuffer) {
        let time = SystemClock.wallNanoseconds
        var text =
            isForPeople
            ? Self.consoleLine(level, message, at: time, caller: caller, members)
            : Self.line(level, message, at: time, caller: caller, members)
        text.append(UInt8(ascii: "\n"))
        for output in outputs {
            switch output {
            case .stream(let stream): stream.write(text.view)
            case .file(let file): file.write(text.view)
            case .journal:
                let priority = level >= .panic ? 2 : level >= .error ? 3 : level == .warn ? 4 : level == .info ? 6 : 7
                let entry = ByteSlice(
                    utf8: "SYSLOG_IDENTIFIER=etcd\nPRIORITY=\(priority)\nMESSAGE=\(text.view.lossyText)")
                ThisProcess.send(entry.view, toSocket: Self.journal)
            }
        }
    }

    /// Returns one line in the format `console`, without the newline character. `members` is a JSON object.
    static func consoleLine(
        _ level: Level, _ message: String, at nanoseconds: Int64, caller: String, _ members: borrowing ByteBuffer
    ) -> ByteBuffer {
        var line = ByteBuffer()
        let words = [RFC3339Time.localText(nanoseconds), level.rawValue, caller, message].joined(separator: "\t")
        line.append(words)
        if members.count > 2 {
            line.append(UInt8(ascii: "\t"))
            line.append(members.view)
        }
        return line
    }

    /// Returns one line without the newline character: an object with these members and those of `members`.
    static func line(
        _ level: Level, _ message: String, at nanoseconds: Int64, caller: String, _ members: borrowing ByteBuffer
    ) -> ByteBuffer {
        var fields = LogFields()
        fields.text("level", level.rawValue)
        fields.text("ts", RFC3339Time.localText(nanoseconds))
        fields.text("caller", caller)
        fields.text("msg", message)
        var line = fields.finish()
        if members.count > 2 {
            line.truncate(to: line.count - 1)
            line.append(UInt8(ascii: ","))
            line.append(members.view.dropFirst(1))
        }
        return line
    }

    package func info(
        _ message: String, file: StaticString = #fileID, line: UInt = #line,
        _ fields: (inout LogFields) -> Void = { _ in }
    ) { write(.info, message, file: file, line: line, fields) }

    package func warn(
        _ message: String, file: StaticString = #fileID, line: UInt = #line,
        _ fields: (inout LogFields) -> Void = { _ in }
    ) { write(.warn, message, file: file, line: line, fields) }
}

/// The JSON members of a log line.
package struct LogFields: ~Copyable {
    private var json = JSONWriter(escaping: .minimal)

    init() { json.beginObject() }

    package mutating func text(_ name: StaticString, _ value: String) {
        json.key(name)
        json.string(value)
    }

    package mutating func texts(_ name: StaticString, _ values: [String]) {
        json.key(name)
        json.beginArray()
        for value in values { json.string(value) }
        json.endArray()
    }

    package mutating func number(_ name: StaticString, _ value: some FixedWidthInteger) {
        json.key(name)
        json.number(value)
    }

    package mutating func bool(_ name: StaticString, _ value: Bool) {
        json.key(name)
        json.bool(value)
    }

    package mutating func error(_ error: some Error) { text("error", "\(error)") }

    /// The object with all members.
    consuming func finish() -> ByteBuffer {
        json.endObject()
        return json.finish()
    }
}

/// Formats wall-clock times, given in nanoseconds since 1970 in UTC.
package enum RFC3339Time {
    /// With microseconds, such as `2026-11-20T13:24:23.955291Z`.
    package static func text(_ nanoseconds: Int64) -> String { wallClockText(nanoseconds).prefix(26) + "Z" }

    /// The same in local time, such as `2026-11-20T22:24:23.955291+0900`. This costs little more, because the C library
    /// reads the time zone only once.
    static func localText(_ nanoseconds: Int64) -> String {
        let offset = SystemClock.localOffset(at: nanoseconds)
        if offset == 0 { return text(nanoseconds) }
        let minutes = abs(offset) / 60_000_000_000
        // The first digit keeps the zeros after it.
        let digits = "\(10_000 + minutes / 60 * 100 + minutes % 60)".dropFirst()
        return "\(text(nanoseconds + offset).dropLast())\(offset < 0 ? "-" : "+")\(digits)"
    }

    /// With nanoseconds but without trailing zeros, as Go prints times in JSON.
    package static func preciseText(_ nanoseconds: Int64) -> String {
        var text = wallClockText(nanoseconds).dropLast()
        while text.hasSuffix("0") { text.removeLast() }
        return (text.hasSuffix(".") ? text.dropLast() : text) + "Z"
    }

    /// Parses a time as Go prints it in JSON. In place of `Z`, it can end with the offset of a time zone, as in
    /// `+09:00`.
    package static func parse(_ text: String) -> Int64? {
        let rest = text.dropFirst(19)
        let fraction = rest.first == "." ? rest.dropFirst().prefix(while: \.isNumber) : ""
        let zone = rest.drop { $0 == "." || $0.isNumber }
        let zeros = String(repeating: "0", count: max(0, 9 - fraction.count))
        guard let time = wallClock(parsing: "\(text.prefix(19)).\(fraction)\(zeros)Z") else { return nil }
        if zone == "Z" { return time }
        let numbers = zone.dropFirst().split(separator: ":").compactMap { Int64($0) }
        guard numbers.count == 2, let sign = zone.first, "+-".contains(sign) else { return nil }
        let offset = (numbers[0] &* 60 &+ numbers[1]) &* 60_000_000_000
        return sign == "+" ? time &- offset : time &+ offset
    }
}
