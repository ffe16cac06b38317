// CaptionFormatter.swift: formats member lists, durations and commands for a diagram's sentences.
//
// Headlines, captions and the timeline all mention the same members, times and requests. They share this formatter so
// that a reader can recognize `put x 1` or `1.2 s` from one diagram to the next. Keys and values are arbitrary bytes of
// any length, so they're escaped and truncated here. Captions.swift builds whole sentences from these parts.
//
// READ NEXT  FaultCaptions.swift

import Bytes
import History
import Identifiers
import Trace

struct CaptionFormatter {
    let history: CausalHistory
    let names: MemberNames
    let level: DiagramLevel

    init(_ request: DiagramRequest) {
        history = request.history
        names = request.names
        level = request.level
    }

    /// Picks the beginner's wording by default, and the Raft paper's with `--lecture` or `--details`.
    func wording(_ plain: String, or paper: String) -> String { level == .plain ? plain : paper }

    // MARK: - Lists

    /// Lists members by name, in alphabetical order and without duplicates.
    func list(_ members: [MemberID]) -> String { Set(members).map { names[$0] }.sorted().asEnglishList }

    /// Formats a count such as `2 of 3 members`.
    static func memberFraction(_ count: Int, of total: Int) -> String {
        total == 1 && count == 1 ? "the only member" : "\(count) of \(total) members"
    }

    // MARK: - Times

    /// Formats a duration with few digits, such as `0.4 ms`, `31 ms` or `1.2 s`. Negative durations count as zero.
    static func duration(_ nanoseconds: Int64) -> String {
        let milliseconds = Double(max(0, nanoseconds)) / 1e6
        switch milliseconds {
        case ..<0.1: return Typography.decimal(milliseconds, 2) + " ms"
        case ..<10: return Typography.decimal(milliseconds, 1) + " ms"
        // Anything longer would round up to 1000 ms.
        case ..<999.5: return Typography.decimal(milliseconds, 0) + " ms"
        case ..<100_000: return Typography.decimal(milliseconds / 1000, 1) + " s"
        default: return Typography.decimal(milliseconds / 1000, 0) + " s"
        }
    }

    /// Returns a phrase such as " (took 2 ms)", or an empty string if the traces have no timestamps.
    func durationPhrase(_ prefix: String, _ nanoseconds: Int64, _ suffix: String = "") -> String {
        history.hasTimes ? prefix + Self.duration(nanoseconds) + suffix : ""
    }

    /// Formats a step's time relative to the diagram's origin. Empty if the traces have no timestamps.
    func timestamp(_ nanoseconds: Int64) -> String {
        guard history.hasTimes else { return "" }
        if nanoseconds < 0 { return "-" + timestamp(-nanoseconds) }

        // The steps after a long wait are only milliseconds apart, so `duration` would round them all to the same
        // value. Between 1 and 100 seconds, we print three decimals instead.
        let milliseconds = (nanoseconds + 500_000) / 1_000_000
        guard (1000..<100_000).contains(milliseconds) else { return Self.duration(nanoseconds) }
        return "\(milliseconds / 1000).\(String(milliseconds).suffix(3)) s"
    }

    // MARK: - Commands

    /// How many characters of user-supplied text we show.
    private enum MaxLength {
        static let key = 48
        static let promptCommand = 56
        static let errorMessage = 90
        /// `RequestFormatter` shortens a value in the middle. We want its start, so we ask for more than we'll show.
        static let valueBeforeTruncation = 200
    }

    /// Formats a written value, truncated to `limit` characters.
    static func value(_ written: RevisionWritten, limit: Int = 24) -> String {
        value(written.storedValue, limit: limit)
    }

    /// Formats a value that was written or read, truncated to `limit` characters.
    static func value(_ stored: TraceValue, limit: Int = 24) -> String {
        if stored.valueBytes == 0 { return "(empty)" }
        let text = RequestFormatter.value(
            stored.value, fullSize: stored.valueBytes, limit: MaxLength.valueBeforeTruncation)
        return Typography.truncated(text, limit: limit)
    }

    /// Formats a change to a key as a put or delete command.
    static func command(_ written: RevisionWritten) -> String {
        let key = RequestFormatter.key(written.key, limit: MaxLength.key)
        return written.change == .put ? "put \(key) \(value(written))" : "delete \(key)"
    }

    /// Formats a command that the user entered at a playground prompt.
    static func command(_ request: PromptRequest) -> String {
        Typography.truncated(
            Typography.printable(request.arguments.joined(separator: " ")), limit: MaxLength.promptCommand)
    }

    /// Formats a request as the user entered it, or else reconstructs it from the trace. `arrival` is its event index.
    func command(_ request: RequestReceived, arrival: Int) -> String {
        if let promptRequest = history.promptRequest(at: arrival) { return Self.command(promptRequest) }
        let commandLine = RequestFormatter.commandLine(request, limit: MaxLength.key)
        return commandLine.isEmpty ? "request" : commandLine
    }

    /// Formats a write's command. Traces only record a put's value when it's applied, so we prefer the applied change.
    func command(_ write: WriteEpisode) -> String {
        if write.events.request.method == .put, let written = write.changes.first { return Self.command(written) }
        return command(write.events.request, arrival: write.client.arrival)
    }

    /// Returns a noun phrase for an error, quoting its message if we know it.
    static func error(_ message: String?) -> String {
        guard let message else { return "an error" }
        return "the error `\(Typography.truncated(Typography.printable(message), limit: MaxLength.errorMessage))`"
    }

    // MARK: - Raft

    /// Names the entry that a follower's log must contain for it to accept an append (paper, 5.3).
    static func previousEntry(_ append: TraceMessage) -> String {
        "prevLogIndex \(append.index), prevLogTerm \(append.logTerm)"
    }

    /// A warning if the traces show that one of Raft's safety guarantees didn't hold, and nil otherwise.
    var violationWarning: String? {
        let contradiction: String
        switch history.safetyViolation {
        case .twoLeaders(let members, let term): contradiction = "\(list(members)) both led term \(term)"
        case .twoEntries(let members, let index):
            contradiction = "\(list(members)) applied different entries at index \(index)"
        case nil: return nil
        }

        // We only blame Raft if we know that all of this happened in one cluster.
        if history.isOneCluster { return "Raft safety was violated: \(contradiction)." }
        return "The histories don't fit together: \(contradiction). A member may have been restored, forced or wiped."
    }
}
