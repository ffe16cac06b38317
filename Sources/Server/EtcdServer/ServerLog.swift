// ServerLog.swift: writes the server's log in etcd's format.
//
// Operators already have tools that read etcd's log: one JSON object per line, with a level, a time, a source location
// and a message. We write the same format. Where scripts and tests commonly wait for a message, we use etcd's exact
// words.
//
//     {"level":"info","ts":"2026-11-20T13:24:23.955291Z","caller":"EtcdServer/EtcdServer.swift:120",
//      "msg":"ready to serve client requests"}
//
// `--log-format=console` is easier for people to read. It writes the same fields without names, separated by tabs:
//
//     2026-11-20T13:24:23.955291Z  info  EtcdServer/EtcdServer.swift:120  serving client traffic  {"address":":2379"}
//
// Lines can go to any combination of standard error, standard output, systemd's journal and files (LogFile.swift). Each
// line is written with a single call, so lines from different threads never interleave. Timestamps use the machine's
// time zone, or the one in TZ. Ordinary requests are only logged at the `debug` level (Services/LoggedCall.swift).
//
// READ NEXT  RFC3339Time.swift
// SHOWN BY  LogTests

internal import Bytes
internal import Files
internal import JSON
package import ServerSettings

/// A structured logger that any thread can use.
package struct ServerLog: Sendable {
    /// The two messages that the whole-server simulator waits for (Failpoints.swift).
    package static let compactionFinished = "finished scheduled compaction"
    package static let snapshotApplied = "applied the leader's snapshot"

    /// A line's severity, from lowest to highest. The names come from zap, etcd's logging library.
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

        /// The matching syslog severity, for systemd's journal.
        fileprivate var syslogPriority: Int {
            switch self {
            case .debug: 7
            case .info: 6
            case .warn: 4
            case .error, .dpanic: 3
            case .panic, .fatal: 2
            }
        }

        package static func < (left: Level, right: Level) -> Bool {
            (allCases.firstIndex(of: left) ?? 0) < (allCases.firstIndex(of: right) ?? 0)
        }
    }

    private enum Output: Sendable {
        case stream(StandardStream)
        case journal
        case file(LogFile)
    }

    private static let journalSocket = "/run/systemd/journal/socket"
    private static let emptyObjectBytes = "{}".utf8.count

    /// Lines below this level are dropped.
    let threshold: Level
    private let usesConsoleFormat: Bool
    private let outputs: [Output]

    /// Writes to standard error.
    package init(level: Level = .info) {
        threshold = level
        usesConsoleFormat = false
        outputs = [.stream(.error)]
    }

    /// Uses the format and outputs in `settings`. Throws if an output can't be opened.
    package init(level: Level, _ settings: Settings) throws(SettingsError) {
        threshold = level
        usesConsoleFormat = settings.logFormat == "console"
        let rotation = try settings.rotatesLog ? LogRotation(parsing: settings.logRotation) : nil
        var outputs: [Output] = []
        let outputNames = Set(settings.logOutputs.map { $0 == "default" ? "stderr" : $0 })
        for name in outputNames.sorted() {
            switch name {
            case "stderr", "/dev/stderr": outputs.append(.stream(.error))
            case "stdout", "/dev/stdout": outputs.append(.stream(.output))
            case "systemd/journal":
                guard (try? FileSystem().status(of: Self.journalSocket)) != nil else {
                    throw SettingsError("can't find journal: there is no \(Self.journalSocket). Is systemd running?")
                }
                outputs.append(.journal)
            default: outputs.append(.file(try LogFile(name, rotation)))
            }
        }
        self.outputs = outputs
    }

    /// Logs one line. `fields` adds key-value pairs to it, and is only called if the level is enabled.
    package func write(
        _ level: Level, _ message: String, file: StaticString = #fileID, line: UInt = #line,
        _ fields: (inout LogFields) -> Void = { _ in }
    ) {
        guard level >= threshold else { return }
        var extraFields = LogFields()
        fields(&extraFields)
        write(level, message, from: "\(file):\(line)", extraFields.finish())
    }

    /// Formats a line and sends it to every output. This is a separate function to keep the binary small, because the
    /// compiler copies the one above for each closure that's passed to it.
    private func write(_ level: Level, _ message: String, from caller: String, _ extraFields: borrowing ByteBuffer) {
        let time = SystemClock.wallNanoseconds
        var text =
            usesConsoleFormat
            ? Self.consoleLine(level, message, at: time, caller: caller, extraFields)
            : Self.jsonLine(level, message, at: time, caller: caller, extraFields)
        text.append(UInt8(ascii: "\n"))
        for output in outputs {
            switch output {
            case .stream(let stream): stream.write(text.view)
            case .file(let file): file.write(text.view)
            case .journal:
                let entry = ByteSlice(
                    utf8: "SYSLOG_IDENTIFIER=etcd\nPRIORITY=\(level.syslogPriority)\nMESSAGE=\(text.view.lossyText)")
                ThisProcess.send(entry.view, toSocket: Self.journalSocket)
            }
        }
    }

    /// Formats a tab-separated line, without the newline. `extraFields` is an encoded JSON object.
    private static func consoleLine(
        _ level: Level, _ message: String, at nanoseconds: Int64, caller: String, _ extraFields: borrowing ByteBuffer
    ) -> ByteBuffer {
        var line = ByteBuffer()
        let columns = [RFC3339Time.localText(nanoseconds), level.rawValue, caller, message].joined(separator: "\t")
        line.append(columns)
        if extraFields.count > emptyObjectBytes {
            line.append(UInt8(ascii: "\t"))
            line.append(extraFields.view)
        }
        return line
    }

    /// Formats a JSON line, without the newline. `extraFields` is an encoded JSON object.
    private static func jsonLine(
        _ level: Level, _ message: String, at nanoseconds: Int64, caller: String, _ extraFields: borrowing ByteBuffer
    ) -> ByteBuffer {
        var fields = LogFields()
        fields.text("level", level.rawValue)
        fields.text("ts", RFC3339Time.localText(nanoseconds))
        fields.text("caller", caller)
        fields.text("msg", message)
        var line = fields.finish()
        if extraFields.count > emptyObjectBytes {
            // Merge the two objects by replacing the braces between them with a comma.
            line.truncate(to: line.count - 1)
            line.append(UInt8(ascii: ","))
            line.append(extraFields.view.dropFirst(1))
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

/// Collects a log line's key-value pairs into a JSON object.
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

    /// Closes the object and returns its JSON text.
    consuming func finish() -> ByteBuffer {
        json.endObject()
        return json.finish()
    }
}
