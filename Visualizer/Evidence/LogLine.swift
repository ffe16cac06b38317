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
//
// READ NEXT  LogReading.swift

import Bytes

struct LogLine {
    var prefix: ByteSlice
    var stamp: Timestamp?
    /// The first letter of the level, in lower case. A question mark if the format has no levels.
    var level = UInt8(ascii: "i")
    /// The package that wrote the line, such as `wal`.
    var origin = ByteSlice()
    var message: ByteSlice
    var json = ByteSlice()

    init?(_ line: ByteSlice) {
        guard let found = Self.json(line) ?? Self.console(line) ?? Self.old(line) ?? Self.journal(line) else {
            return nil
        }
        self = found
    }

    private init(prefix: ByteSlice, message: ByteSlice) { (self.prefix, self.message) = (prefix, message) }

    /// Fatal, panic, or the critical level of 3.4.
    var isFatal: Bool { "fpc".utf8.contains(level) }
    var isSevere: Bool { isFatal || level == UInt8(ascii: "e") }
    var isWarning: Bool { level == UInt8(ascii: "w") }

    /// Many programs use the same logger, so an error counts as etcd's only if one of its packages wrote it.
    var isFromServer: Bool { Self.packages.contains { origin.view.starts(with: $0.view) } }

    private static let packages: [ByteSlice] = [
        "etcd", "Etcd", "embed", "raft", "wal", "snap", "backend", "mvcc", "membership", "lease", "storage", "schema",
        "version", "fileutil", "pkg/", "v3@", "v3rpc", "bbolt", "transport", "apply", "txn", "verify",
        "netutil",
    ]

    private static func json(_ line: ByteSlice) -> LogLine? {
        guard let start = line.view.find("{\"") else { return nil }
        var json = line.dropFirst(start)
        while json[json.count - 1] <= UInt8(ascii: " ") { json = json.prefix(json.count - 1) }
        guard let message = json.field("msg"), let time = json.field("ts") else { return nil }
        var found = LogLine(prefix: line.prefix(start), message: message)
        found.stamp = Timestamp(time.view) ?? Timestamp(number: time.lossyText)
        if let level = json.field("level"), !level.isEmpty { found.level = level[0] }
        (found.origin, found.json) = (json.field("caller") ?? ByteSlice(), json)
        return found
    }

    private static func console(_ line: ByteSlice) -> LogLine? {
        var (parts, rest) = ([ByteSlice](), line)
        while let tab = rest.view.firstIndex(of: 9) {
            parts.append(rest.prefix(tab))
            rest = rest.dropFirst(tab + 1)
        }
        guard parts.count >= 3, !parts[1].isEmpty, let (start, stamp) = Timestamp.last(in: parts[0].view) else {
            return nil
        }
        parts.append(rest)
        // The name of a logger may come before the caller.
        let caller = parts[2].view.firstIndex(of: UInt8(ascii: ":")) == nil ? 3 : 2
        guard caller + 1 < parts.count else { return nil }
        var found = LogLine(prefix: line.prefix(start), message: parts[caller + 1])
        (found.stamp, found.level, found.origin) = (stamp, parts[1][0] | 0x20, parts[caller])
        if caller + 2 < parts.count { found.json = parts[caller + 2] }
        return found
    }

    private static func old(_ line: ByteSlice) -> LogLine? {
        let text = line.view
        if let start = text.find("raft2"), let stamp = Timestamp(text.dropFirst(start + 4)),
            let colon = text.find(": ", from: start)
        {
            var found = LogLine(prefix: line.prefix(start), message: line.dropFirst(colon + 2))
            (found.stamp, found.origin) = (stamp, "raft")
            return found
        }
        var from = 0
        while let bar = text.find(" | ", from: from) {
            from = bar + 3
            // The time has 26 bytes, and a space and the level follow.
            guard bar >= 28, let stamp = Timestamp(text[(bar - 28)..<bar]) else { continue }
            let body = text.find(": ", from: from).map { $0 + 2 } ?? from
            var found = LogLine(prefix: line.prefix(bar - 28), message: line.dropFirst(body))
            (found.stamp, found.level, found.origin) = (stamp, text[bar - 1] | 0x20, line[from..<body])
            return found
        }
        return nil
    }

    /// Under systemd, 3.4 leaves time, level and package to the journal.
    private static func journal(_ line: ByteSlice) -> LogLine? {
        guard let start = line.view.find(" etcd["), let end = line.view.find("]: ", from: start) else { return nil }
        var found = LogLine(prefix: line.prefix(end + 3), message: line.dropFirst(end + 3))
        (found.level, found.origin) = (UInt8(ascii: "?"), "etcd")
        return found
    }

    /// The part of a prefix that is the same in all lines of one program on one machine.
    static func speaker(in prefix: ByteSlice) -> ByteSlice {
        let text = prefix.view
        if text.starts(with: "[pod/"), let end = text.find("]") { return prefix.prefix(end) }
        if var end = text.find("]: ") {
            while end > 0, text[end] != UInt8(ascii: "[") { end -= 1 }
            var (start, spaces) = (end, 0)
            while start > 0, spaces < 2 {
                start -= 1
                if text[start] == UInt8(ascii: " ") { spaces += 1 }
            }
            return prefix[start..<end]
        }
        return prefix.prefix(text.find("| ") ?? 0)
    }
}
