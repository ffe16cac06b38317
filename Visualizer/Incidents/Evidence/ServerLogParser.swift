// ServerLogParser.swift: from a text file to facts and runs.
//
// Each line is one of four things:
//
//     a line of a member                    a fact if MessagePattern.swift knows it, or if it is fatal
//     host$ etcdctl put a 1                 a command in a copy of a terminal
//     what follows a command                its output, even if it looks like a log: etcdutl writes such lines
//     anything else                         ignored, unless it is an error of etcd's client or of the kernel about etcd
//
// Besides, each line but a command is a COMPLAINT if the catalogue knows it, or if a member wrote it as a warning or an
// error. A phrase such as "permission denied" proves little alone, so each complaint records its `Fact.Context`. In a line
// that does not mention etcd, such a phrase counts only in an excerpt, because the operator has chosen its lines.
//
// READ NEXT  Timestamp.swift

import Bytes
import Catalogue
import Files

struct ServerLogParser {
    private let file: String
    private(set) var runs: [ProcessRun] = []
    private(set) var externalFacts: [Fact] = []
    /// Those that no run has written.
    private(set) var warnings: [Fact] = []
    /// Complaints that any program may have written.
    private var doubtful: [Fact] = []
    /// The run that each speaker in this file is writing.
    private var current: [String: ProcessRun] = [:]
    private var command: Fact?
    private var isClientOutput = false
    /// The key or the prefix that the command reads.
    private var key: String?
    private var number = 0
    private var time = 0.0

    /// The name under which standard input is cited.
    static let standardInputName = "paste"

    init(_ text: ByteSlice, file: String) {
        self.file = file
        var rest = text
        var partial = [UInt8]()
        while !rest.isEmpty {
            let length = rest.view.firstIndex(of: 10) ?? rest.count
            var line = rest.prefix(length > 0 && rest[length - 1] == 13 ? length - 1 : length)
            rest = rest.dropFirst(min(length + 1, rest.count))
            number += 1
            // A container runtime splits long lines, and marks all parts but the last with P.
            let head = line.view.prefix(min(line.count, 48))
            if let mark = head.find(" stderr ") ?? head.find(" stdout "), mark + 10 <= line.count {
                if line[mark + 8] == UInt8(ascii: "P") {
                    partial += line.dropFirst(partial.isEmpty ? 0 : mark + 10).array
                    continue
                }
                if !partial.isEmpty {
                    line = ByteSlice(partial + line.dropFirst(mark + 10).array)
                    partial = []
                }
            }
            read(Self.unwrapped(line))
        }
        if number <= 50 || file == Self.standardInputName {
            warnings += doubtful
        } else if !doubtful.isEmpty, text.view.find("go.etcd.io/") != nil {
            // A panic need not mention etcd, but its long stack does.
            warnings += doubtful.filter(\.isCrash)
        }
    }

    /// Docker's files and `journalctl -o json` contain each line as a JSON string.
    private static func unwrapped(_ line: ByteSlice) -> ByteSlice {
        guard line.view.starts(with: "{"), !line.view.starts(with: "{\"level\""),
            let inner = line.jsonField("log") ?? line.jsonField("MESSAGE")
        else { return line }
        let host = line.jsonField("_HOSTNAME").map { " \($0.lossyText) journal[0]:" } ?? ""
        let prefix = (line.jsonField("time")?.lossyText ?? "") + host + " "
        return ByteSlice(Array(prefix.utf8) + inner.prefix(inner.view.firstIndex(of: 10) ?? inner.count).array)
    }

    private mutating func read(_ text: ByteSlice) {
        guard let line = LogLine(text) else { return readPlain(text) }
        if isValue { return addOutput(text, time: nil, nil) }
        var stamp = line.timestamp
        if stamp?.hasZone != true, let outer = Timestamp.last(in: line.prefix.view)?.stamp, outer.hasZone {
            stamp = outer
        }
        stamp = stamp ?? Timestamp(syslog: line.prefix.view, before: Double(SystemClock.wallNanoseconds) / 1e9)
        // Raft in 3.4 writes whole seconds, which must not move its line before the previous one.
        if let seconds = stamp?.seconds, seconds != time.rounded(.down) { time = seconds }
        let meaning = meaning(of: line)
        // A member's log can follow a terminal without another prompt. Only tools for data files write such lines.
        if meaning != nil, command?.mentions(["etcdutl ", "snapshot ", "defrag", "migrate"]) != true {
            isClientOutput = false
        }
        if isClientOutput || line.message.view.starts(with: "retrying of unary invoker") {
            let entry = Catalogue.entry(for: text.view, isAboutEtcd: true)
            return addOutput(line.message, json: line.json, time: time, entry)
        }
        let speaker = LogLine.sourceName(in: line.prefix)
        guard let (kind, captures) = meaning else {
            guard line.isFromServer else { return complain(about: text, time: time) }
            current[speaker]?.end = time
            let fact = Fact(.warning, line.message, json: line.json, file: file, line: number, time: time)
            guard isComplaint(fact, line) else { return }
            return current[speaker]?.warnings.append(fact) ?? warnings.append(fact)
        }
        let fact = Fact(kind, line.message, json: line.json, captures: captures, file: file, line: number, time: time)
        let run = run(of: speaker, for: fact)
        run.isLocalTime = stamp?.hasZone == false
        if run.id.isEmpty || kind == .identified { run.id = fact["id"] ?? fact["local-member-id"] ?? run.id }
        run.facts.append(fact)
        run.end = time
        if kind != .revisionSeen, isComplaint(fact, line) { run.warnings.append(fact) }
    }

    /// etcdctl prints a value in the line after its key, and a value can contain any phrase.
    private var isValue: Bool {
        guard let key, let last = externalFacts.last, last.kind == .output, last.line == number - 1 else {
            return false
        }
        return last.message.hasPrefix(key) && !last.message.containsAny(" ")
    }

    /// Looks a member's line up. Only its message and its error count, because a key can contain any phrase.
    private func isComplaint(_ fact: Fact, _ line: LogLine) -> Bool {
        let detail = fact.kind == .slowRequest ? nil : line.json.jsonField("error") ?? line.json.jsonField("alarm")
        let words = detail.map { ByteSlice(line.message.array + [32] + $0.array) } ?? line.message
        fact.entry = fact.kind == .slowRequest ? Self.slowRequest : Catalogue.entry(for: words.view, isAboutEtcd: true)
        fact.isSevere = line.isSevere
        // Whatever ended a process is not harmless.
        if line.isFatal, fact.entry?.rank == .notice { fact.entry = nil }
        if fact.kind == .warning, let entry = fact.entry {
            // Go reports an error as "what failed: why". A phrase that begins in the first part describes the whole.
            let end = line.message.view.find(": ") ?? line.message.count
            let isWhole = Catalogue.entry(for: words.view, isAboutEtcd: true, beginningBefore: end) === entry
            if !isWhole { fact.context = .unknownOperation }
        }
        return fact.entry != nil || line.isSevere || line.isWarning
    }

    private static let slowRequest = Catalogue["slow-request"]
    private static let signsOfEtcd: [ByteSlice] = ["etcd", "ETCD", "Etcd", ":2379", ":2380", " k3s[", " rke2["]

    /// Looks up a line that is not in a member's format. It is doubtful if any program could have written it.
    private func lookUp(_ line: ByteSlice) -> (entry: KnownMessage, context: Fact.Context, isDoubtful: Bool)? {
        let text = line.view
        guard let entry = Catalogue.entry(for: text, isAboutEtcd: true) else { return nil }
        if !isClientOutput, Self.isQuotation(line) { return (entry, .otherProgram, true) }
        // All errors of etcd's API begin with this word, whichever client prints them.
        if isClientOutput || text.find("etcdserver: ") != nil { return (entry, .known, false) }
        if Self.signsOfEtcd.contains(where: { text.find($0.view) != nil }) { return (entry, .unknownProgram, false) }
        if Self.namesOtherProgram(line) { return (entry, .otherProgram, true) }
        if let own = Catalogue.entry(for: text, isAboutEtcd: false) { return (own, .unknownProgram, false) }
        // Go writes no time before a panic, so there it is from a collector of logs, and shows no other program.
        let hasOwnFormat = text.containsTimeOfDay && text.startOfPanic == nil
        return (entry, hasOwnFormat ? .otherProgram : .unknownProgram, true)
    }

    /// Whether the line is a comment, or has an error of etcd inside a URL.
    private static func isQuotation(_ line: ByteSlice) -> Bool {
        let before = line.prefix(line.view.find("etcdserver: ") ?? 0).lossyText
        return before.reversed().prefix { !" \t\"".contains($0) }.contains("/")
            || ["# ", "// "].contains(where: line.trimmed.lossyText.hasPrefix)
    }

    /// Whether a line that does not mention etcd names another program: by its prefix, a port, or as a row of pods.
    private static func namesOtherProgram(_ line: ByteSlice) -> Bool {
        let speaker = LogLine.sourceName(in: line.prefix(line.view.find(": ").map { $0 + 1 } ?? 0))
        let text = line.lossyText
        return (!speaker.isEmpty && !speaker.hasSuffix(" journal"))
            || (text.containsAny("listen tcp") && !text.containsAny("2379", "2380"))
            || (text.containsAny("OOMKilled")
                && text.split(separator: " ").contains { $0.count == 3 && $0.contains("/") })
    }

    /// Keeps a line of another program if the catalogue knows it.
    private mutating func complain(about line: ByteSlice, time: Double) {
        guard let (entry, context, isDoubtful) = lookUp(line) else { return }
        let fact = Fact(.warning, line, file: file, line: number, time: time).classified(as: entry, in: context)
        if isDoubtful { doubtful.append(fact) } else { warnings.append(fact) }
    }

    private func meaning(of line: LogLine) -> (Fact.Kind, MessagePattern.Captures)? {
        if line.isFatal { return line.isFromServer ? (.fatal, []) : nil }
        if line.message == "alarm raised" {
            return (line.json.jsonField("alarm") == "CORRUPT" ? .hashMismatch : .noSpace, [])
        }
        // This server reports all changes of leadership with one message.
        if line.message == "leadership changed", let leader = line.json.jsonField("leader") {
            let isCandidate = line.json.jsonField("role")?.lossyText.containsAny("andidate") == true
            return (isCandidate ? .campaign : leader == "0" ? .leaderLost : .leaderSeen, [("peer", leader.lossyText)])
        }
        if let meaning = MessagePattern.match(of: line.message.view) {
            // A cut line lacks the fields that say which member it is about. Its duration may still be there.
            let isCut = !line.json.isEmpty && line.json[line.json.count - 1] != UInt8(ascii: "}")
            return isCut && ![.slowRequest, .slowFsync, .stopping].contains(meaning.kind) ? nil : meaning
        }
        return nil
    }

    private mutating func run(of speaker: String, for fact: Fact) -> ProcessRun {
        let last = current[speaker]
        let isStart = fact.kind == .flags || (fact.kind == .launched && last?.facts.last?.kind != .flags)
        if let last, !isStart {
            current[speaker] = author(of: fact, after: last)
            return current[speaker] ?? last
        }
        // The lines just before a start come from the new process.
        if let last, last.end > fact.time - 1 { last.end = last.facts.last?.time ?? last.end }
        // A process can fail before it tells its name. It is then the same member as before.
        let run = ProcessRun()
        let label = speaker.split(separator: " ").first ?? file.split(separator: "/").last ?? ""
        run.member =
            last.map { $0.setting("name") ?? $0.member } ?? String(label.dropLast(label.hasSuffix(".log") ? 4 : 0))
        if run.member == Self.standardInputName { run.member = ProcessRun.unnamedMember }
        run.member = fact["args"]?.text(after: "\"--name=", until: "\"") ?? run.member
        if last?.id.isEmpty == false, last?.setting("name") == nil { run.id = last?.id ?? "" }
        current[speaker] = run
        runs.append(run)
        return run
    }

    /// Excerpts of several members can follow each other without a prefix. Only Raft's IDs tell them apart.
    private mutating func author(of fact: Fact, after last: ProcessRun) -> ProcessRun {
        guard Fact.Kind.elections.contains(fact.kind), let id = fact["id"], !["", "0", id].contains(last.id) else {
            return last
        }
        if let known = runs.last(where: { $0.id == id }) { return known }
        let run = ProcessRun()
        run.id = id
        run.member = id
        last.member = last.id
        runs.append(run)
        return run
    }

    private mutating func readPlain(_ line: ByteSlice) {
        let text = line.view
        let head = text.prefix(min(text.count, 80))
        if let prompt = head.find("$ ") ?? head.find("@").flatMap({ head.find("# ", from: $0) }) {
            time = Timestamp(text)?.seconds ?? time
            let typed = Fact(.command, line.dropFirst(prompt + 2), file: file, line: number, time: time)
            typed.member = String(text.prefix(prompt).lossyText.split(separator: " ").last ?? "")
            (command, isClientOutput) = (typed, typed.mentions(["etcdctl ", "etcdutl "]))
            let words = typed.message.split(separator: " ").drop { $0 != "get" && $0 != "watch" }.dropFirst()
            key = isClientOutput ? words.first { !$0.hasPrefix("-") }.map { $0.filter { !"'\"".contains($0) } } : nil
            return externalFacts.append(typed)
        }
        if isValue { return addOutput(line, time: nil, nil) }
        // Go's runtime and its HTTP server write without the logger.
        if !isClientOutput, let start = text.startOfPanic ?? text.find("http: Accept"),
            let run = current[LogLine.sourceName(in: line.prefix(start))]
        {
            let words = line.dropFirst(start)
            let isFatal = text[start] != UInt8(ascii: "h")
            let fact = Fact(isFatal ? .fatal : .warning, words, file: file, line: number, time: run.end)
            fact.entry = Catalogue.entry(for: words.view, isAboutEtcd: true)
            fact.isSevere = true
            if isFatal { run.facts.append(fact) }
            return run.warnings.append(fact)
        }
        let own = Timestamp(text)?.seconds
        let signs: [ByteSlice] = ["etcdserver: ", "etcd) total-vm", "etcd.service: Failed with result 'oom-kill'"]
        let isAboutEtcd = signs.contains { text.find($0.view) != nil }
        guard isAboutEtcd || (command != nil && runs.isEmpty || isClientOutput) && !text.isEmpty else {
            return complain(about: line, time: own ?? time)
        }
        let found = lookUp(line)
        addOutput(line, time: own, found?.isDoubtful == true ? nil : found?.entry, in: found?.context ?? .known)
        if found?.isDoubtful == true { complain(about: line, time: own ?? time) }
    }

    /// Output without a time of its own gets that of the line before, and a field that says so.
    private mutating func addOutput(
        _ words: ByteSlice, json: ByteSlice = ByteSlice(), time own: Double?, _ entry: KnownMessage?,
        in context: Fact.Context = .known
    ) {
        let typed = [("command", command?.message ?? "")] + (own == nil ? [("is-later", "true")] : [])
        let fact = Fact(.output, words, json: json, captures: typed, file: file, line: number, time: own ?? time)
        fact.member = command?.member ?? ""
        externalFacts.append(fact.classified(as: entry, in: context))
        if entry != nil { warnings.append(fact) }
    }
}
