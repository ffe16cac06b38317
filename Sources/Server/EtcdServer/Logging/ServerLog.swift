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
// Lines can go to any combination of standard error, standard output, systemd's journal and files (LogFile.swift).
// An output that can block, such as a pipe, gets a queue (LogQueue.swift), so call `flush` before exiting. Lines from
// different threads never interleave. Timestamps use the machine's time zone, or the one in TZ. Ordinary requests are
// only logged at the `debug` level (GRPCServices/LoggedCall.swift).
//
// Many lines quote what a stranger sent, such as the name in a certificate. To keep a few requests from filling the
// disk or stalling the member behind a slow reader, we limit the length of every message and field (`LogFields`).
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

        /// Parses `--log-level`, which is case-insensitive and has two more spellings.
        package init?(flag text: String) {
            let synonyms = ["": "info", "warning": "warn"]
            let name = text.lowercased()
            self.init(rawValue: synonyms[name] ?? name)
        }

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

        /// The most that Linux writes to a pipe atomically. A larger write would hide a slow reader's progress.
        private static let pipeWriteBytes = 4096

        /// Whether a write may have to wait for another process to read.
        var canBlock: Bool {
            switch self {
            case .stream(let stream): !stream.isRegularFile
            case .file(let file): !file.isRegularFile
            case .journal: true
            }
        }

        /// A journal entry is a datagram, which can't be split.
        var maxWriteBytes: Int { if case .journal = self { .max } else { Self.pipeWriteBytes } }

        /// Converts a line to the form that `write` expects.
        func entry(_ line: ByteSlice, _ level: Level) -> ByteSlice {
            guard case .journal = self else { return line }
            return ByteSlice(
                utf8: "SYSLOG_IDENTIFIER=etcd\nPRIORITY=\(level.syslogPriority)\nMESSAGE=\(line.lossyText)")
        }

        func write(_ bytes: ByteView) {
            switch self {
            case .stream(let stream): stream.write(bytes)
            case .file(let file): file.write(bytes)
            case .journal: ThisProcess.send(bytes, toSocket: ServerLog.journalSocket)
            }
        }
    }

    private static let journalSocket = "/run/systemd/journal/socket"
    private static let emptyObjectBytes = "{}".utf8.count

    /// Lines below this level are dropped.
    let threshold: Level
    private let usesConsoleFormat: Bool
    private var outputs: [(output: Output, queue: LogQueue?)] = []

    /// Writes to standard error.
    package init(level: Level = .info) {
        threshold = level
        usesConsoleFormat = false
        let output = Output.stream(.error)
        outputs = [(output, makeQueue(for: output))]
    }

    /// Uses the format and outputs in `settings`. Throws if an output can't be opened.
    package init(level: Level, _ settings: Settings) throws(SettingsError) {
        threshold = level
        usesConsoleFormat = settings.logFormat == "console"
        let rotation = try settings.rotatesLog ? LogRotation(parsing: settings.logRotation) : nil
        let outputNames = Set(settings.logOutputs.map { $0 == "default" ? "stderr" : $0 })
        for name in outputNames.sorted() {
            let output = try Self.open(name, rotation)
            outputs.append((output, makeQueue(for: output)))
        }
    }

    private static func open(_ name: String, _ rotation: LogRotation?) throws(SettingsError) -> Output {
        switch name {
        case "stderr", "/dev/stderr": return .stream(.error)
        case "stdout", "/dev/stdout": return .stream(.output)
        case "systemd/journal":
            guard (try? FileSystem().status(of: journalSocket)) != nil else {
                throw SettingsError("can't find journal: there is no \(journalSocket). Is systemd running?")
            }
            return .journal
        default:
            let path = name.hasPrefix("file:///") ? String(name.dropFirst("file://".count)) : name
            return .file(try LogFile(path, rotation))
        }
    }

    /// Returns nil if the output doesn't need a queue.
    private func makeQueue(for output: Output) -> LogQueue? {
        guard output.canBlock else { return nil }
        return LogQueue(maxWriteBytes: output.maxWriteBytes) { bytes in
            output.write(bytes)
        } lossWarning: { [usesConsoleFormat] droppedLines in
            var fields = LogFields()
            fields.number("dropped-lines", droppedLines)
            let line = Self.line(
                .warn, "dropped log lines while this output was blocked", from: "\(#fileID):\(#line)",
                fields.finish(), forConsole: usesConsoleFormat)
            return output.entry(line, .warn)
        }
    }

    /// Waits until all lines have been written, except to an output that's blocked.
    package func flush() {
        for (_, queue) in outputs { queue?.flush() }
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
        let line = Self.line(level, message, from: caller, extraFields, forConsole: usesConsoleFormat)
        for (output, queue) in outputs {
            let entry = output.entry(line, level)
            if let queue {
                queue.append(entry)
            } else {
                output.write(entry.view)
            }
        }
    }

    /// Formats a line with the current time and a final newline.
    private static func line(
        _ level: Level, _ message: String, from caller: String, _ extraFields: borrowing ByteBuffer, forConsole: Bool
    ) -> ByteSlice {
        let time = SystemClock.wallNanoseconds
        var text =
            forConsole
            ? consoleLine(level, message, at: time, caller: caller, extraFields)
            : jsonLine(level, message, at: time, caller: caller, extraFields)
        text.append(UInt8(ascii: "\n"))
        return ByteSlice(copying: text.view)
    }

    /// Formats a tab-separated line, without the newline. `extraFields` is an encoded JSON object.
    private static func consoleLine(
        _ level: Level, _ message: String, at nanoseconds: Int64, caller: String, _ extraFields: borrowing ByteBuffer
    ) -> ByteBuffer {
        var line = ByteBuffer()
        let columns = [RFC3339Time.localText(nanoseconds), level.rawValue, caller, LogFields.shortened(message)]
        line.append(columns.joined(separator: "\t"))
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

/// Collects a log line's key-value pairs into a JSON object, and shortens the values that are too long.
package struct LogFields: ~Copyable {
    /// The limit for one text, before JSON escaping. Our own messages are shorter, even those with advice.
    package static let maxTextBytes = 2048
    /// A list ends once it's this long. That leaves room for any realistic command line.
    private static let maxListBytes = 16 << 10
    private static let punctuationBytesPerItem = 3

    private var json = JSONWriter(escaping: .minimal)

    init() { json.beginObject() }

    package mutating func text(_ name: StaticString, _ value: String, maxBytes: Int = maxTextBytes) {
        json.key(name)
        json.string(Self.shortened(value, to: maxBytes))
    }

    package mutating func texts(_ name: StaticString, _ values: [String]) {
        json.key(name)
        json.beginArray()
        var rest = values[...]
        var listBytes = 0
        while listBytes < Self.maxListBytes, let value = rest.popFirst() {
            let item = Self.shortened(value)
            json.string(item)
            listBytes += item.utf8.count + Self.punctuationBytesPerItem
        }
        if !rest.isEmpty { json.string("[\(rest.count) more omitted]") }
        json.endArray()
    }

    /// Keeps at most `maxBytes` of a text, and says how much is missing. We remove the middle, because an error often
    /// quotes a name first and then says what's wrong with it.
    fileprivate static func shortened(_ text: String, to maxBytes: Int = maxTextBytes) -> String {
        guard text.utf8.count > maxBytes else { return text }

        // Move both cuts to the start of a Unicode scalar, so that the result is still valid UTF-8.
        let bytes = text.utf8
        var cutStart = bytes.index(bytes.startIndex, offsetBy: maxBytes / 2)
        var cutEnd = bytes.index(bytes.endIndex, offsetBy: -maxBytes / 2)
        while UTF8.isContinuation(bytes[cutStart]) { cutStart = bytes.index(before: cutStart) }
        while UTF8.isContinuation(bytes[cutEnd]) { cutEnd = bytes.index(after: cutEnd) }
        let head = String(decoding: bytes[..<cutStart], as: UTF8.self)
        let tail = String(decoding: bytes[cutEnd...], as: UTF8.self)
        return "\(head)[\(bytes[cutStart..<cutEnd].count) bytes omitted]\(tail)"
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
