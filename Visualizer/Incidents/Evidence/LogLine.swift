// LogLine.swift: splits a line of etcd's log into its timestamp, level, message and fields.
//
// etcd has used four log formats: JSON, a tab-separated console format, and two legacy formats up to version 3.4.
//
//     {"level":"warn","ts":"2026-12-21T07:51:45.425Z","caller":"wal/wal.go:805","msg":"slow fdatasync",...}
//     2026-12-21T07:51:45.425Z  warn  wal/wal.go:805  slow fdatasync  {"took": "2.5s"}
//     2026-12-21 07:51:45.425012 W | wal: sync duration of 2.5s, expected less than 1s
//     raft2026/12/21 07:51:44 INFO: e989fc45829e7547 became follower at term 3
//
// On top of that, log collectors such as syslog, kubectl and Docker Compose add their own prefixes:
//
//     Dec 21 07:51:45 host etcd[812]: LINE          [pod/etcd-0/etcd] LINE          etcd-0  | LINE
//
// So each parser searches for its format anywhere in the line, and keeps whatever precedes it as the prefix. When one
// file mixes several members' logs, the prefix tells them apart (`sourceName`).
//
// READ NEXT  ServerLogParser.swift

import Bytes

struct LogLine {
    /// A log level, stored as its lowercase initial, which is all that the legacy format records.
    private struct Level: Equatable {
        let initial: UInt8

        static let info = Level(initial: UInt8(ascii: "i"))
        static let warning = Level(initial: UInt8(ascii: "w"))
        static let error = Level(initial: UInt8(ascii: "e"))
        static let critical = Level(initial: UInt8(ascii: "c"))
        static let panic = Level(initial: UInt8(ascii: "p"))
        static let fatal = Level(initial: UInt8(ascii: "f"))
        static let unknown = Level(initial: UInt8(ascii: "?"))
    }

    /// The text that a log collector put in front of etcd's output.
    let prefix: ByteSlice
    let message: ByteSlice
    private(set) var timestamp: Timestamp?
    /// The structured fields as a JSON object, possibly truncated. Empty if the line has none.
    private(set) var json = ByteSlice()
    private var level = Level.info
    /// The package or source file that wrote the line, such as `wal`.
    private var caller = ByteSlice()

    /// Tries each known format in turn, and returns nil if none fits.
    init?(_ line: ByteSlice) {
        for parse in Self.parsers {
            if let parsed = parse(line) {
                self = parsed
                return
            }
        }
        return nil
    }

    private init(prefix: ByteSlice, message: ByteSlice) {
        self.prefix = prefix
        self.message = message
    }

    var isFatal: Bool { level == .fatal || level == .panic || level == .critical }
    var isSevere: Bool { isFatal || level == .error }
    var isWarning: Bool { level == .warning }

    /// Whether an etcd server wrote the line. Many programs use the same logging library, so the format isn't enough.
    /// The caller has to be one of etcd's packages, or a fatal error's stack trace has to pass through the server.
    var isFromServer: Bool {
        if isFatal, let stack = json.jsonField("stacktrace"), stack.view.includes("go.etcd.io/etcd/server") {
            return true
        }
        return Self.serverPackagePrefixes.contains { caller.view.starts(with: $0.view) }
    }

    private static let serverPackagePrefixes: [ByteSlice] = [
        "etcd", "Etcd", "embed", "raft", "wal", "snap", "backend", "mvcc", "membership", "lease", "storage", "schema",
        "version", "fileutil", "pkg/", "v3@", "v3rpc", "bbolt", "transport", "apply", "txn", "verify",
        "netutil",
    ]

    // MARK: - Log formats

    private static let parsers: [@Sendable (ByteSlice) -> LogLine?] = [
        parseJSON, parseConsole, parseLegacyRaft, parseLegacy, parseJournal, parseElectionMessage,
    ]

    private static func parseJSON(_ line: ByteSlice) -> LogLine? {
        guard let start = line.view.find("{\"") else { return nil }
        let json = line.dropFirst(start).trimmed
        guard let message = json.jsonField("msg"), let time = json.jsonField("ts") else { return nil }

        var parsed = LogLine(prefix: line.prefix(start), message: message)
        parsed.timestamp = Timestamp(time.view) ?? Timestamp(number: time.lossyText)
        if let levelName = json.jsonField("level"), !levelName.isEmpty { parsed.level = Level(initial: levelName[0]) }
        parsed.caller = json.jsonField("caller") ?? ByteSlice()
        parsed.json = json
        return parsed
    }

    private static let consoleLevelNames = ["debug", "info", "warn", "error", "panic", "fatal"]

    /// Parses "TIME LEVEL [LOGGER] CALLER MESSAGE [JSON]".
    private static func parseConsole(_ line: ByteSlice) -> LogLine? {
        // Copying from a terminal or web page can turn the tabs into spaces, so we can't split on them. Instead, we
        // find the caller by its file extension and work backward to the timestamp.
        let text = line.view
        guard let extensionStart = text.find(".go:") ?? text.find(".swift:") else { return nil }
        guard let (start, timestamp) = Timestamp.last(in: text.prefix(extensionStart)) else { return nil }

        let columns = line[start..<extensionStart].lossyText.split(whereSeparator: \.isWhitespace)
        guard (3...4).contains(columns.count), let caller = columns.last else { return nil }
        let levelName = columns[1].lowercased()
        guard consoleLevelNames.contains(levelName), let initial = levelName.utf8.first else { return nil }

        // The message runs from the end of the caller to the JSON fields, if there are any.
        let callerEnd = (extensionStart..<text.count).first { text[$0].isSpaceOrControl }
        guard let callerEnd else { return nil }
        let jsonStart = text.find("\t{\"", from: callerEnd) ?? text.find(" {\"", from: callerEnd)
        let messageEnd = jsonStart ?? text.count

        var parsed = LogLine(prefix: line.prefix(start), message: line[callerEnd..<messageEnd].trimmed)
        parsed.timestamp = timestamp
        parsed.level = Level(initial: initial)
        parsed.caller = ByteSlice(utf8: String(caller))
        parsed.json = line.dropFirst(messageEnd).trimmed
        return parsed
    }

    /// Parses "raftTIME LEVEL: MESSAGE", which we recognize by "raft" running into the first digit of the year.
    private static func parseLegacyRaft(_ line: ByteSlice) -> LogLine? {
        let text = line.view
        guard let start = text.find("raft2"),
            let timestamp = Timestamp(text.dropFirst(start + "raft".utf8.count)),
            let messageStart = text.offset(after: ": ", from: start)
        else { return nil }

        var parsed = LogLine(prefix: line.prefix(start), message: line.dropFirst(messageStart))
        parsed.timestamp = timestamp
        parsed.caller = "raft"
        return parsed
    }

    /// Parses "TIME LEVEL | PACKAGE: MESSAGE".
    private static func parseLegacy(_ line: ByteSlice) -> LogLine? {
        let timeAndLevelLength = "2026-12-21 07:51:45.425012 W".utf8.count
        let lowercaseBit: UInt8 = 0x20
        let text = line.view

        // The collector's prefix can contain a bar too, so look for one that follows a timestamp.
        var afterBar = 0
        while let bar = text.find(" | ", from: afterBar) {
            afterBar = bar + " | ".utf8.count
            let start = bar - timeAndLevelLength
            guard start >= 0, let timestamp = Timestamp(text[start..<bar]) else { continue }

            let messageStart = text.offset(after: ": ", from: afterBar) ?? afterBar
            var parsed = LogLine(prefix: line.prefix(start), message: line.dropFirst(messageStart))
            parsed.timestamp = timestamp
            parsed.level = Level(initial: text[bar - 1] | lowercaseBit)
            parsed.caller = line[afterBar..<messageStart]
            return parsed
        }
        return nil
    }

    /// Parses "TIME HOST etcd[PID]: MESSAGE". Under systemd, etcd 3.4 logs only the message and leaves the rest to
    /// the journal.
    private static func parseJournal(_ line: ByteSlice) -> LogLine? {
        let text = line.view
        guard let tagStart = text.find(" etcd[") ?? text.find(" etcd: ") else { return nil }
        guard let colon = text.find(": "), tagStart < colon, text.prefix(tagStart).containsTimeOfDay else { return nil }

        let messageStart = colon + ": ".utf8.count
        var parsed = LogLine(prefix: line.prefix(messageStart), message: line.dropFirst(messageStart))
        parsed.level = parsed.message.view.startOfPanic == 0 ? .panic : .unknown
        parsed.caller = "etcd"
        return parsed
    }

    /// The fallback for custom formats, such as those of programs that embed etcd. Raft's election messages are
    /// distinctive enough to find anywhere, since they include a member ID and end with "at term N".
    private static func parseElectionMessage(_ line: ByteSlice) -> LogLine? {
        let text = line.view
        guard let termLabel = text.find(" at term "),
            let start = (0..<termLabel).first(where: { MessagePattern.isElection(text.dropFirst($0)) })
        else { return nil }

        var end = termLabel + " at term ".utf8.count
        while end < text.count, text[end].isDecimalDigit { end += 1 }

        var parsed = LogLine(prefix: line.prefix(start), message: line[start..<end])
        parsed.timestamp = Timestamp.last(in: text)?.timestamp
        parsed.caller = "raft"
        return parsed
    }

    // MARK: - Collector prefixes

    /// Returns the part of a prefix that identifies one program on one machine, without timestamps or process IDs.
    /// Its first word is the pod, container or host. It's empty if the prefix names none of them.
    static func sourceName(in prefix: ByteSlice) -> String {
        if prefix.isEmpty { return "" }
        let words = prefix.lossyText.split(whereSeparator: \.isWhitespace)

        // kubectl: "[pod/POD/CONTAINER]".
        if let pod = words.first, pod.hasPrefix("[pod/") {
            return pod.dropFirst("[pod/".count).split(separator: "/").joined(separator: " ")
        }

        // Docker Compose: "CONTAINER | ". A single letter before the bar is a log level instead.
        if let bar = prefix.view.find("| "), let container = prefix.prefix(bar).lossyText.split(separator: " ").last {
            if container.count > 1, isName(container) { return String(container) }
        }

        // Syslog or the journal: "TIME HOST PROGRAM[PID]:". After a syslog timestamp, the PID is optional.
        let isSyslog = Timestamp(syslog: prefix.view, before: 0) != nil
        let tagIndex = words.firstIndex { $0.hasSuffix("]:") || (isSyslog && $0.hasSuffix(":")) }
        guard let tagIndex, tagIndex > 0 else { return "" }
        let host = words[tagIndex - 1]
        let program = words[tagIndex].prefix { $0 != "[" && $0 != ":" }
        return isName(host) ? "\(host) \(program)" : ""
    }

    /// Whether a word could name a host or container, as opposed to being part of a date or time.
    private static func isName(_ word: Substring) -> Bool {
        let isNumeric = word.allSatisfy { $0.isNumber || "-/:.,+TZ[]".contains($0) }
        if isNumeric {
            let isIPv4Address = word.count { $0 == "." } == 3
            return isIPv4Address
        }
        let dateWords = Timestamp.months + ["UTC", "AM", "PM"]
        return !dateWords.contains(String(word))
    }
}

extension ByteView {
    /// The offset of the Go runtime's crash message, or nil if the text has none.
    var startOfPanic: Int? { find("panic: ") ?? find("fatal error: ") }
}
