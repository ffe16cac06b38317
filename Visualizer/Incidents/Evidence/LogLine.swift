// LogLine.swift: finding etcd's message in a line of text.
//
// etcd has written four formats, and the tools that collect logs put their own prefix before each of them:
//
//     {"level":"warn","ts":"2026-12-21T07:51:45.425Z","caller":"wal/wal.go:805","msg":"slow fdatasync",...}   JSON
//     2026-12-21T07:51:45.425Z  warn  wal/wal.go:805  slow fdatasync  {"took": "2.5s"}               console, with tabs
//     2026-12-21 07:51:45.425012 W | wal: sync duration of 2.5s, expected less than 1s               3.4
//     raft2026/12/21 07:51:44 INFO: e989fc45829e7547 became follower at term 3                       Raft in 3.4
//
//     Dec 21 07:51:45 host etcd[812]: LINE          [pod/etcd-0/etcd] LINE          etcd-0  | LINE
//
// The message is therefore searched for, not expected at the start. The prefix tells the members in one file apart.
// Raft's lines about elections are recognized in any format, because they begin with the ID of their member.
//
// READ NEXT  ServerLogParser.swift

import Bytes

struct LogLine {
    var prefix: ByteSlice
    var timestamp: Timestamp?
    /// The first letter of the level, in lower case. A question mark if the format has no levels.
    var level = UInt8(ascii: "i")
    /// The package that wrote the line, such as `wal`.
    var origin = ByteSlice()
    var message: ByteSlice
    var json = ByteSlice()

    init?(_ line: ByteSlice) {
        let formats = Self.json(line) ?? Self.console(line) ?? Self.old(line) ?? Self.journal(line)
        guard let found = formats ?? Self.election(line) else { return nil }
        self = found
    }

    private init(prefix: ByteSlice, message: ByteSlice) {
        self.prefix = prefix
        self.message = message
    }

    /// Fatal, panic, or the critical level of 3.4.
    var isFatal: Bool { "fpc".utf8.contains(level) }
    var isSevere: Bool { isFatal || level == UInt8(ascii: "e") }
    var isWarning: Bool { level == UInt8(ascii: "w") }

    /// Many programs use the same logger, so an error counts as etcd's only if one of its packages wrote it, or
    /// if the stack of a fatal line leads through etcd's server.
    var isFromServer: Bool {
        if isFatal, let stack = json.jsonField("stacktrace"), stack.view.find("go.etcd.io/etcd/server") != nil {
            return true
        }
        return Self.packages.contains { origin.view.starts(with: $0.view) }
    }

    private static let packages: [ByteSlice] = [
        "etcd", "Etcd", "embed", "raft", "wal", "snap", "backend", "mvcc", "membership", "lease", "storage", "schema",
        "version", "fileutil", "pkg/", "v3@", "v3rpc", "bbolt", "transport", "apply", "txn", "verify",
        "netutil",
    ]

    private static func json(_ line: ByteSlice) -> LogLine? {
        guard let start = line.view.find("{\"") else { return nil }
        let json = line.dropFirst(start).trimmed
        guard let message = json.jsonField("msg"), let time = json.jsonField("ts") else { return nil }
        var found = LogLine(prefix: line.prefix(start), message: message)
        found.timestamp = Timestamp(time.view) ?? Timestamp(number: time.lossyText)
        if let level = json.jsonField("level"), !level.isEmpty { found.level = level[0] }
        found.origin = json.jsonField("caller") ?? ByteSlice()
        found.json = json
        return found
    }

    /// A terminal or a web page may have turned the tabs into spaces.
    private static func console(_ line: ByteSlice) -> LogLine? {
        let text = line.view
        guard let suffix = text.find(".go:") ?? text.find(".swift:"),
            let (start, stamp) = Timestamp.last(in: text.prefix(suffix))
        else { return nil }
        // The time, the level, perhaps the name of a logger, and the caller.
        let words = line[start..<suffix].lossyText.split(whereSeparator: \.isWhitespace)
        guard (3...4).contains(words.count), let level = levels.first(where: { $0 == words[1].lowercased() }),
            let end = (suffix..<text.count).first(where: { text[$0] <= UInt8(ascii: " ") })
        else { return nil }
        let fields = text.find("\t{\"", from: end) ?? text.find(" {\"", from: end) ?? text.count
        var found = LogLine(prefix: line.prefix(start), message: line[end..<fields].trimmed)
        found.timestamp = stamp
        found.level = Array(level.utf8)[0]
        (found.origin, found.json) = (ByteSlice(utf8: String(words[words.count - 1])), line.dropFirst(fields).trimmed)
        return found
    }

    private static let levels = ["debug", "info", "warn", "error", "panic", "fatal"]

    private static func old(_ line: ByteSlice) -> LogLine? {
        let text = line.view
        if let start = text.find("raft2"), let stamp = Timestamp(text.dropFirst(start + 4)),
            let colon = text.find(": ", from: start)
        {
            var found = LogLine(prefix: line.prefix(start), message: line.dropFirst(colon + 2))
            found.timestamp = stamp
            found.origin = "raft"
            return found
        }
        var from = 0
        while let bar = text.find(" | ", from: from) {
            from = bar + 3
            // The time has 26 bytes, and a space and the level follow.
            guard bar >= 28, let stamp = Timestamp(text[(bar - 28)..<bar]) else { continue }
            let body = text.find(": ", from: from).map { $0 + 2 } ?? from
            var found = LogLine(prefix: line.prefix(bar - 28), message: line.dropFirst(body))
            found.timestamp = stamp
            found.level = text[bar - 1] | 0x20
            found.origin = line[from..<body]
            return found
        }
        return nil
    }

    /// Under systemd, 3.4 leaves time, level and package to the journal.
    private static func journal(_ line: ByteSlice) -> LogLine? {
        guard let start = line.view.find(" etcd[") ?? line.view.find(" etcd: "),
            let end = line.view.find(": "), start < end, line.view.prefix(start).containsTimeOfDay
        else { return nil }
        var found = LogLine(prefix: line.prefix(end + 2), message: line.dropFirst(end + 2))
        found.level = UInt8(ascii: "?")
        found.origin = "etcd"
        if found.message.view.startOfPanic == 0 { found.level = UInt8(ascii: "p") }
        return found
    }

    /// A program that embeds etcd, or a collector of logs, may have a format of its own.
    private static func election(_ line: ByteSlice) -> LogLine? {
        let text = line.view
        guard let term = text.find(" at term "),
            let start = (0..<term).first(where: { MessagePattern.isElection(text.dropFirst($0)) })
        else { return nil }
        let end = (term + 9..<text.count).first { text.digits($0, 1) == nil } ?? text.count
        guard start < end else { return nil }
        var found = LogLine(prefix: line.prefix(start), message: line[start..<end])
        found.timestamp = Timestamp.last(in: text)?.stamp
        found.origin = "raft"
        return found
    }

    /// The part of a prefix that is the same in all lines of one program on one machine. Its first word names the
    /// pod, the container or the host. Empty if the prefix names none of them.
    static func sourceName(in prefix: ByteSlice) -> String {
        if prefix.isEmpty { return "" }
        let words = prefix.lossyText.split(whereSeparator: \.isWhitespace)
        if let pod = words.first, pod.hasPrefix("[pod/") {
            return pod.dropFirst(5).split(separator: "/").joined(separator: " ")
        }
        let container = prefix.view.find("| ").flatMap { prefix.prefix($0).lossyText.split(separator: " ").last }
        // The single letter before a bar is a level.
        if let container, container.count > 1, isName(container) { return String(container) }
        let isSyslog = Timestamp(syslog: prefix.view, before: 0) != nil
        guard let tag = words.firstIndex(where: { $0.hasSuffix("]:") || (isSyslog && $0.hasSuffix(":")) }), tag > 0,
            isName(words[tag - 1])
        else { return "" }
        return "\(words[tag - 1]) \(words[tag].prefix { $0 != "[" && $0 != ":" })"
    }

    /// Whether this word is anything else than a part of a date or a time. An IP address is a name.
    private static func isName(_ word: Substring) -> Bool {
        let isNumeric = word.allSatisfy { $0.isNumber || "-/:.,+TZ[]".contains($0) }
        return isNumeric
            ? word.count { $0 == "." } == 3 : !(Timestamp.months + ["UTC", "AM", "PM"]).contains(String(word))
    }
}

extension ByteView {
    /// Where the words begin with which Go's runtime ends a process.
    var startOfPanic: Int? { find("panic: ") ?? find("fatal error: ") }
}
