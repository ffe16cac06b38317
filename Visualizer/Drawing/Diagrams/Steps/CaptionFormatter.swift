// CaptionFormatter.swift: how diagrams spell members, times and commands.
//
// READ NEXT  StepText.swift

import Bytes
import Identifiers
import Trace
import TraceModel

struct CaptionFormatter {
    let history: CausalHistory
    let names: MemberNames
    let level: DiagramLevel

    init(_ request: DiagramRequest) {
        history = request.history
        names = request.names
        level = request.level
    }

    /// The words for a beginner at the first level, and otherwise those of the Raft paper.
    func wording(_ plain: String, or paper: String) -> String { level == .plain ? plain : paper }

    /// `a, b and c`.
    static func list(_ words: [String]) -> String {
        if words.count < 2 { return words.joined() }
        let hasInnerList = words.contains { $0.split(separator: " ").contains("and") }
        return words.dropLast().joined(separator: ", ") + (hasInnerList ? ", and " : " and ") + (words.last ?? "")
    }

    func list(_ members: [MemberID]) -> String { Self.list(Set(members).map { names[$0] }.sorted()) }

    /// `0.4 ms`, `31 ms` or `1.2 s`.
    static func duration(_ nanoseconds: Int64) -> String {
        let milliseconds = Double(max(0, nanoseconds)) / 1e6
        if milliseconds >= 999.5 {
            return Typography.decimal(milliseconds / 1000, milliseconds < 100_000 ? 1 : 0) + " s"
        }
        if milliseconds < 0.1 { return Typography.decimal(milliseconds, 2) + " ms" }
        return Typography.decimal(milliseconds, milliseconds < 10 ? 1 : 0) + " ms"
    }

    /// A duration with words around it. Empty if the trace has no times.
    func time(_ prefix: String, _ nanoseconds: Int64, _ suffix: String = "") -> String {
        history.hasTimes ? prefix + Self.duration(nanoseconds) + suffix : ""
    }

    /// The time of a step. It keeps its milliseconds, because the steps after a long wait are only that far apart.
    func timestamp(_ nanoseconds: Int64) -> String {
        guard history.hasTimes else { return "" }
        if nanoseconds < 0 { return "-" + timestamp(-nanoseconds) }
        let milliseconds = (nanoseconds + 500_000) / 1_000_000
        guard (1000..<100_000).contains(milliseconds) else { return Self.duration(nanoseconds) }
        return "\(milliseconds / 1000).\(String(milliseconds).suffix(3)) s"
    }

    /// `2 of 3 members`.
    static func memberFraction(_ count: Int, of all: Int) -> String {
        all == 1 && count == 1 ? "the only member" : "\(count) of \(all) members"
    }

    // MARK: Commands

    /// Of a long value, the beginning.
    static func value(_ written: RevisionWritten, limit: Int = 24) -> String {
        if written.valueBytes == 0 { return "(empty)" }
        return truncated(of: RequestFormatter.value(written, limit: 200), limit: limit)
    }

    static func truncated(of text: String, limit: Int) -> String {
        text.count > limit ? text.prefix(limit - 1) + "…" : text
    }

    static func command(_ written: RevisionWritten) -> String {
        let key = RequestFormatter.key(written.key, limit: 48)
        return written.change == .put ? "put \(key) \(value(written))" : "delete \(key)"
    }

    static func command(_ typed: PromptRequest) -> String {
        truncated(of: Typography.printable(typed.arguments.joined(separator: " ")), limit: 56)
    }

    /// As the user typed it, or else as far as the trace has it.
    func command(_ request: RequestReceived, arrival: Int) -> String {
        if let typed = history.promptRequest(at: arrival) { return Self.command(typed) }
        let words = RequestFormatter.commandLine(request, limit: 48)
        return words.isEmpty ? "request" : words
    }

    /// A trace has the value of a put only if it was applied.
    func command(_ write: WriteEpisode) -> String {
        if write.path.request.method == .put, let written = write.changes.first { return Self.command(written) }
        return command(write.path.request, arrival: write.client.arrival)
    }

    static func error(_ message: String?) -> String {
        message.map { "the error `\(truncated(of: Typography.printable($0), limit: 90))`" } ?? "an error"
    }

    /// What a follower must have to accept an append.
    static func previousEntry(_ append: TraceMessage) -> String {
        "prevLogIndex \(append.index), prevLogTerm \(append.logTerm)"
    }

    /// Nil unless the traces prove that the members broke a rule.
    var violationWarning: String? {
        switch history.safetyViolation {
        case .twoLeaders(let members, let term): "Raft safety was violated: \(list(members)) both led term \(term)."
        case .twoEntries(let members, let index):
            "Raft safety was violated: \(list(members)) applied different entries at index \(index)."
        case nil: nil
        }
    }
}
