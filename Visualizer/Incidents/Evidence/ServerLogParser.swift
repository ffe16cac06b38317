// ServerLogParser.swift: extracts events and warnings from a log file or terminal transcript.
//
// The input is whatever an operator had at hand, so it can mix server logs, shell sessions and other programs' output.
// The parser makes one pass, and treats each line as one of four things:
//
//     a server's log line       becomes an event of that process if it's fatal or matches a `MessagePattern`
//     host$ etcdctl put a 1     is a shell command
//     what follows a command    is its output, even if it looks like a log line, since etcdutl prints those too
//     anything else             only counts if it's an etcd client error or reports that etcd ran out of memory
//
// Separately, a line counts as a warning if it matches the catalog of known errors, or if a server logged it at
// warning level or above. Shell commands and stored values printed by etcdctl never do.
//
// READ NEXT  LogLineReader.swift

import Bytes
import KnownMessages

struct ServerLogParser {
    /// The name under which standard input is cited.
    static let standardInputName = "paste"

    /// We take a file up to this long to be a hand-picked excerpt. A higher limit would let in more unrelated errors.
    private static let maxExcerptLines = 50

    /// The server processes in the file.
    var processes: [LoggedProcess] { processTracker.processes }
    /// Shell commands, and output from clients and the kernel.
    private(set) var externalEvents: [LoggedEvent] = []
    /// The warnings that don't belong to any process.
    private(set) var warnings: [LoggedEvent] = []

    private let file: String
    private var processTracker = ProcessTracker()
    /// Warnings that any program could have written. We decide whether to keep them at the end of the file.
    private var uncertainWarnings: [LoggedEvent] = []
    private var lastCommand: LoggedEvent?
    /// Whether we're reading the output of etcdctl or etcdutl.
    private var isToolOutput = false
    /// The key or key prefix that `lastCommand` gets or watches, if any.
    private var queriedKey: String?
    private var lineNumber = 0
    /// The Unix time of the last log line or prompt that had a timestamp. Lines without one inherit it.
    private var time = 0.0

    /// Parses all of `text`. The events cite `file` as their source.
    init(_ text: ByteSlice, file: String) {
        self.file = file
        var reader = LogLineReader(text)
        while let rawLine = reader.next() {
            lineNumber = reader.lineNumber
            if let line = LogLine(rawLine) {
                readLogLine(line, rawLine: rawLine)
            } else {
                readPlainLine(rawLine)
            }
        }

        let isExcerpt = reader.lineNumber <= Self.maxExcerptLines || file == Self.standardInputName
        if isExcerpt {
            // The operator chose these lines, so they're probably relevant even if they don't mention etcd.
            warnings += uncertainWarnings
        } else if !uncertainWarnings.isEmpty, text.view.includes("go.etcd.io/") {
            // A panic message may not mention etcd, but its stack trace does, and makes the file long.
            warnings += uncertainWarnings.filter(\.isCrash)
        }
    }

    // MARK: - Lines in one of etcd's log formats

    /// Commands that work on data files, and can log the same messages as a server.
    private static let dataFileCommands = ["etcdutl ", "snapshot ", "defrag", "migrate"]

    private mutating func readLogLine(_ line: LogLine, rawLine: ByteSlice) {
        if expectsStoredValue { return addOutput(rawLine, loggedAt: nil, entry: nil) }

        // In etcd 3.4, Raft logs whole seconds. Keep the previous line's fraction, so the lines stay in order.
        let timestamp = Self.bestTimestamp(for: line)
        if let seconds = timestamp?.seconds, seconds != time.rounded(.down) { time = seconds }

        // A server's log can be pasted right after a command's output, with no prompt to mark where it starts.
        let match = Self.recognize(line)
        if match != nil, lastCommand?.mentions(Self.dataFileCommands) != true { isToolOutput = false }

        // etcd's Go client logs its retries in the same format as the server.
        if isToolOutput || line.message.view.starts(with: "retrying of unary invoker") {
            let entry = KnownMessages.entry(for: rawLine.view, isAboutEtcd: true)
            addOutput(line.message, json: line.json, loggedAt: time, entry: entry)
        } else if let match {
            addServerEvent(line, match: match, isLocalTime: timestamp?.hasZone == false)
        } else if line.isFromServer {
            readUnrecognizedServerLine(line)
        } else {
            addWarningIfKnown(rawLine, time: time)
        }
    }

    /// Chooses between etcd's timestamp and the log collector's, preferring one that has a time zone.
    private static func bestTimestamp(for line: LogLine) -> Timestamp? {
        if let timestamp = line.timestamp, timestamp.hasZone { return timestamp }
        if let timestamp = Timestamp.last(in: line.prefix.view)?.timestamp, timestamp.hasZone { return timestamp }
        return line.timestamp ?? Timestamp(syslog: line.prefix.view, before: Timestamp.now)
    }

    private static let kindsUsableWhenTruncated: [LoggedEvent.Kind] = [.slowRequest, .slowFsync, .stopping]

    /// Returns the event that a line reports, or nil if it isn't one that the diagnostic checks can use.
    private static func recognize(_ line: LogLine) -> MessagePattern.Match? {
        if line.isFatal { return line.isFromServer ? MessagePattern.Match(kind: .fatal) : nil }

        // These two messages cover several events each, and only their fields say which. Our server logs the second one
        // for every change of leadership.
        if line.message == "alarm raised" {
            return MessagePattern.Match(kind: line.json.jsonField("alarm") == "CORRUPT" ? .hashMismatch : .noSpace)
        }
        if line.message == "leadership changed", let leader = line.json.jsonField("leader") {
            let fields = [LoggedEvent.Field(name: "peer", value: leader.lossyText)]

            // Omitting the initial matches both candidates and pre-candidates, however they're capitalized.
            let isCandidate = line.json.jsonField("role")?.lossyText.containsAny("andidate") == true
            if isCandidate { return MessagePattern.Match(kind: .campaign, fields: fields) }
            return MessagePattern.Match(kind: leader == "0" ? .leaderLost : .leaderSeen, fields: fields)
        }

        // A truncated line may have lost the fields that say which member it's about. Only a few kinds don't need them.
        guard let match = MessagePattern.match(of: line.message.view) else { return nil }
        let isTruncated = !line.json.isEmpty && line.json[line.json.count - 1] != UInt8(ascii: "}")
        if isTruncated, !kindsUsableWhenTruncated.contains(match.kind) { return nil }
        return match
    }

    private mutating func addServerEvent(_ line: LogLine, match: MessagePattern.Match, isLocalTime: Bool) {
        let event = LoggedEvent(
            match.kind, line.message, json: line.json, fields: match.fields, file: file, line: lineNumber, time: time)
        let process = processTracker.process(for: event, from: LogLine.sourceName(in: line.prefix))
        process.isLocalTime = isLocalTime
        process.events.append(event)
        process.end = time

        // Take the first member ID we see, but let the startup line that announces the ID override it.
        let shouldUpdateID = process.id.isEmpty || event.kind == .identified
        if shouldUpdateID, let id = event["id"] ?? event["local-member-id"] { process.id = id }

        // Lines that we only want for their revision, such as etcd's request traces, are never treated as warnings.
        guard event.kind != .revisionSeen else { return }
        Self.classify(event, from: line)
        if Self.isWarning(event, from: line) { process.warnings.append(event) }
    }

    /// A line that matches no pattern still shows that the process was alive, and may be a warning.
    private mutating func readUnrecognizedServerLine(_ line: LogLine) {
        let process = processTracker.currentProcesses[LogLine.sourceName(in: line.prefix)]
        process?.end = time

        let event = LoggedEvent(.warning, line.message, json: line.json, file: file, line: lineNumber, time: time)
        Self.classify(event, from: line)
        guard Self.isWarning(event, from: line) else { return }
        if let process {
            process.warnings.append(event)
        } else {
            warnings.append(event)
        }
    }

    private static func isWarning(_ event: LoggedEvent, from line: LogLine) -> Bool {
        event.entry != nil || line.isSevere || line.isWarning
    }

    private static let slowRequestEntry = KnownMessages["slow-request"]

    /// Sets the severity, catalog entry and context of an event from a server's log.
    private static func classify(_ event: LoggedEvent, from line: LogLine) {
        event.isSevere = line.isSevere

        // A user's key can contain any phrase. So we only search the message and its error or alarm, and don't search
        // slow requests at all, since their message can quote a key.
        if event.kind == .slowRequest {
            event.entry = slowRequestEntry
            return
        }
        var searchText = line.message
        if let detail = line.json.jsonField("error") ?? line.json.jsonField("alarm") {
            searchText = ByteSlice(line.message.array + [UInt8(ascii: " ")] + detail.array)
        }
        event.entry = KnownMessages.entry(for: searchText.view, isAboutEtcd: true)

        // An entry that calls the message harmless can't explain a fatal error.
        if line.isFatal, event.entry?.rank == .notice { event.entry = nil }

        // Go errors read "operation: reason". If the entry only matches the reason, we don't know what failed.
        if event.kind == .warning, let entry = event.entry {
            let operationEnd = line.message.view.find(": ") ?? line.message.count
            let operationEntry = KnownMessages.entry(
                for: searchText.view, isAboutEtcd: true, beginningBefore: operationEnd)
            if operationEntry !== entry { event.context = .unknownOperation }
        }
    }

    // MARK: - All other lines

    /// An etcd API error, and the kernel's and systemd's reports of killing etcd for lack of memory.
    private static let externalErrorMarkers: [ByteSlice] = [
        "etcdserver: ", "etcd) total-vm", "etcd.service: Failed with result 'oom-kill'",
    ]

    private mutating func readPlainLine(_ line: ByteSlice) {
        let text = line.view
        if let promptEnd = Self.findPromptSymbol(in: text) { return addCommand(line, promptEnd: promptEnd) }
        if expectsStoredValue { return addOutput(line, loggedAt: nil, entry: nil) }
        if !isToolOutput, addGoRuntimeError(line) { return }

        // What follows a command other than etcd's tools only counts as its output if no server log has appeared yet.
        let followsCommand = isToolOutput || (lastCommand != nil && processes.isEmpty)
        let isOutput = Self.externalErrorMarkers.contains(where: text.includes) || (followsCommand && !text.isEmpty)
        let loggedTime = Timestamp(text)?.seconds
        guard isOutput else { return addWarningIfKnown(line, time: loggedTime ?? time) }

        let match = UnattributedMatch.find(in: line, isToolOutput: isToolOutput)
        if let match, match.mayBeUnrelated {
            // Record the warning separately, so that it can be dropped without losing the output.
            addOutput(line, loggedAt: loggedTime, entry: nil, context: match.context)
            addWarningIfKnown(line, time: loggedTime ?? time)
        } else {
            addOutput(line, loggedAt: loggedTime, entry: match?.entry, context: match?.context ?? .known)
        }
    }

    /// A prompt symbol further into the line than this is more likely to be part of a message.
    private static let maxPromptBytes = 80

    /// Returns the offset of the "$" or "#" that ends a shell prompt. Since "#" also starts comments, it only counts
    /// after an "@", as in "root@host#".
    private static func findPromptSymbol(in line: ByteView) -> Int? {
        let head = line.prefix(min(line.count, maxPromptBytes))
        if let dollarSign = head.find("$ ") { return dollarSign }
        guard let atSign = head.find("@") else { return nil }
        return head.find("# ", from: atSign)
    }

    /// Records a shell command, and prepares to read its output.
    private mutating func addCommand(_ line: ByteSlice, promptEnd: Int) {
        if let timestamp = Timestamp(line.view) { time = timestamp.seconds }
        let commandText = line.dropFirst(promptEnd + "$ ".utf8.count)
        let command = LoggedEvent(.command, commandText, file: file, line: lineNumber, time: time)
        let promptWords = line.view.prefix(promptEnd).lossyText.split(separator: " ")
        command.member = String(promptWords.last ?? "")
        externalEvents.append(command)

        lastCommand = command
        isToolOutput = command.mentions(["etcdctl ", "etcdutl "])
        queriedKey = isToolOutput ? Self.keyArgument(of: command.message) : nil
    }

    /// Returns the first argument after "get" or "watch" that isn't a flag, without quotes.
    private static func keyArgument(of command: String) -> String? {
        let arguments = command.split(separator: " ").drop { $0 != "get" && $0 != "watch" }.dropFirst()
        guard let key = arguments.first(where: { !$0.hasPrefix("-") }) else { return nil }
        return key.filter { $0 != "'" && $0 != "\"" }
    }

    /// Whether the previous line was a key printed by etcdctl. If so, this line is its value, which is user data even
    /// if it looks like an error.
    private var expectsStoredValue: Bool {
        guard let queriedKey, let previous = externalEvents.last else { return false }
        guard previous.kind == .output, previous.line == lineNumber - 1 else { return false }
        return previous.message.hasPrefix(queriedKey) && !previous.message.containsAny(" ")
    }

    /// Adds a Go panic or HTTP accept error to the current process. These bypass etcd's logger, so they lack its
    /// format. Returns false if the line is neither, or its source has no process.
    private func addGoRuntimeError(_ line: ByteSlice) -> Bool {
        let panicStart = line.view.startOfPanic
        guard let start = panicStart ?? line.view.find("http: Accept") else { return false }
        guard let process = processTracker.currentProcesses[LogLine.sourceName(in: line.prefix(start))] else {
            return false
        }

        let message = line.dropFirst(start)
        let isFatal = panicStart != nil
        let event = LoggedEvent(isFatal ? .fatal : .warning, message, file: file, line: lineNumber, time: process.end)
        event.entry = KnownMessages.entry(for: message.view, isAboutEtcd: true)
        event.isSevere = true
        if isFatal { process.events.append(event) }
        process.warnings.append(event)
        return true
    }

    /// Records a line that we can't attribute to a server, provided that it matches the catalog.
    private mutating func addWarningIfKnown(_ line: ByteSlice, time: Double) {
        guard let match = UnattributedMatch.find(in: line, isToolOutput: isToolOutput) else { return }
        let warning = LoggedEvent(.warning, line, file: file, line: lineNumber, time: time)
            .classified(as: match.entry, in: match.context)
        if match.mayBeUnrelated {
            uncertainWarnings.append(warning)
        } else {
            warnings.append(warning)
        }
    }

    /// Records a line of client or kernel output. It's also a warning if it has a catalog entry.
    private mutating func addOutput(
        _ message: ByteSlice, json: ByteSlice = ByteSlice(), loggedAt loggedTime: Double?, entry: KnownMessage?,
        context: LoggedEvent.Context = .known
    ) {
        // Output without a timestamp inherits the last one, and "is-later" tells the report that it's a lower bound.
        var fields = [LoggedEvent.Field(name: "command", value: lastCommand?.message ?? "")]
        if loggedTime == nil { fields.append(LoggedEvent.Field(name: "is-later", value: "true")) }

        let event = LoggedEvent(
            .output, message, json: json, fields: fields, file: file, line: lineNumber, time: loggedTime ?? time)
        event.member = lastCommand?.member ?? ""
        externalEvents.append(event.classified(as: entry, in: context))
        if entry != nil { warnings.append(event) }
    }
}
