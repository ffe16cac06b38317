// Narrator.swift: the text that the event list and the browser replay show for a run.
//
// Both present the same history event by event, and they mustn't contradict each other, so both get their text here.
// `Narrator` mostly delegates to the formatters in this directory. What it adds is context that a single event lacks,
// such as whether a message ever arrived or why a vote was rejected, which it gets from a `HistoryCursor`.
//
// READ NEXT  Excerpt.swift

import Bytes
package import History
package import Identifiers
package import Trace

/// A complete line of text for one event, and how to display it.
package struct Narration: Sendable {
    let glyph: EventGlyph
    /// Starts with the member's name, or with "n1 -> n2" for a message.
    package let text: String
    package let color: TextColor
    /// Whether the event list gives it a line without `--all`.
    package var isMajor: Bool

    /// The character that shows the kind of event.
    package var symbol: String { String(glyph.rawValue) }
    /// Whether this kind of event has no symbol of its own, and just gets a dot.
    package var hasGenericSymbol: Bool { glyph == .other }
}

/// Describes the events, messages and requests of one history.
package struct Narrator: Sendable {
    private let history: CausalHistory
    private let names: MemberNames

    /// How many characters of a key or value to show in a log entry's label, and of a value on its own.
    private static let entryLabelLimit = 24
    private static let valueLimit = 48

    package init(_ request: DiagramRequest) {
        history = request.history
        names = request.names
    }

    // MARK: Events

    /// Why an event happened. Nil if the traces do not show it.
    package func reason(for event: Int) -> Reason? {
        ReasonFormatter(history: history, names: names).reason(for: event)
    }

    /// The caveats printed below a diagram, such as missing traces or members known only from their messages.
    package var footnotes: [String] {
        let footnotes = Footnotes(history, names)
        return footnotes.lines.map(\.text) + footnotes.hints
    }

    /// Describes `event`, which must be the one that `cursor` returned last.
    package func narration(of event: AnnotatedEvent, in cursor: HistoryCursor) -> Narration {
        let record = event.record
        let formatter = EventFormatter(names: names)
        var description: EventDescription
        switch cursor.context(of: event) {
        case .message(let message): return narration(of: message, from: cursor.replicas[message.content.from])
        case .unmatchedReceive(let message, let isDuplicate):
            let note = isDuplicate ? "duplicate" : "not in the sender's trace"
            let text = "\(names[message.from]) -> \(names[record.member])  \(label(message, from: nil)) (\(note))"
            return Narration(glyph: .receipt, text: text, color: .muted, isMajor: true)
        case .departure(let message):
            // The message gets its line when it's received, so sending it is only a minor event.
            let label = label(message.content, from: cursor.replicas[record.member])
            let outcome = MessageFormatter.outcome(message.delivery)
            let color = MessageFormatter.arrowStyle(message.content).color.terminalColor
            description = .minor("sends to \(names[message.content.to]): \(label)\(outcome)", color)
        case .voteRejection(let rejection): description = formatter.sentence(record, rejection: rejection)
        case .outdatedConfiguration(let change): description = formatter.describeOutdatedChange(change)
        case .statusRequest:
            // Tools poll each member's status several times per second, which would drown out the real requests.
            description = formatter.sentence(record)
            description.isMajor = false
        case .transmission, nil: description = formatter.sentence(record)
        }
        return Narration(
            glyph: description.glyph, text: "\(names[record.member]) \(description.text)", color: description.color,
            isMajor: description.isMajor)
    }

    /// Describes a message and whether it arrived.
    private func narration(of message: SentMessage, from sender: Replica?) -> Narration {
        let content = message.content
        let isLost = message.delivery == .lost || message.delivery == .neverSent

        // If the receiver recorded no trace, we can't tell whether it got the message.
        let isUntraced = history.isInferred(content.to) && message.delivery == .notRecorded
        let outcome = isUntraced ? " (perhaps received)" : MessageFormatter.outcome(message.delivery)
        return Narration(
            glyph: isLost ? .loss : .receipt,
            text: "\(names[content.from]) -> \(names[content.to])  \(label(content, from: sender))\(outcome)",
            color: isLost ? .failure : MessageFormatter.arrowStyle(content).color.terminalColor,
            isMajor: content.isMajor)
    }

    /// Describes a network partition starting or ending.
    package func sentence(_ change: CutLinks.Change) -> String {
        switch change {
        case .allHealed: "All links are restored"
        case .healed(let member, let peers): "\(names[member]) is no longer partitioned from \(names.sortedList(peers))"
        case .cut(let side, let peers):
            "\(names.sortedList(side)) \(side.count == 1 ? "is" : "are") partitioned from \(names.sortedList(peers))"
        }
    }

    // MARK: Log entries

    /// A very short label for a log entry: "conf" for a membership change, its request if we know it, or else its size.
    package func command(_ entry: TraceEntry, at index: LogIndex, in logs: LogHistory) -> String {
        if entry.kind != .normal { return "conf" }
        if let request = logs.arrival(of: index, entry.term).flatMap(history.request(at:)) {
            return RequestFormatter.shortLabel(request)
        }
        return entry.sizeBytes == 0 ? "empty" : "\(entry.sizeBytes) B"
    }

    /// The label for an entry's box in the replay, such as `x=1`. Empty for a new leader's first entry, a membership
    /// change, or an entry whose content wasn't recorded.
    package func label(at index: LogIndex, in log: Replica, _ logs: LogHistory) -> String {
        let content = logs.content(at: index, in: log)

        // Writes generated by the prompt's load command are only background traffic, so they all get the same label.
        var loadFilter = Filter()
        loadFilter.hiddenKeys = [LoadRequest.prefix]
        if content.isHidden(by: loadFilter) { return "load" }

        switch content {
        case .changes(let changes, let isTransaction):
            if isTransaction { return "txn" }
            guard let written = changes.first else { return "write" }
            let key = RequestFormatter.key(written.key, limit: Self.entryLabelLimit)
            guard written.change == .put else { return "del \(key)" }
            return "\(key)=\(RequestFormatter.value(written, limit: Self.entryLabelLimit))"
        case .request(let request, _): return RequestFormatter.shortLabel(request)
        case .lease: return "lease"
        case .expiry: return "revoke"
        case .compaction: return "compact"
        case .setup: return "setup"
        case .auth: return "auth"
        case .alarm: return "alarm"
        case .other: return "other"
        case .election, .members, .notRecorded: return ""
        }
    }

    // MARK: Messages, members and requests

    /// The label for a message's arrow. The sender's state, if known, supplies the term of an appended entry.
    package func label(_ message: TraceMessage, from sender: Replica?) -> String {
        MessageFormatter.label(message) { sender?.term(at: $0) }
    }

    /// The message's CSS class: `append`, `vote`, `heartbeat`, `snapshot`, `read` or `other`.
    package func group(of message: TraceMessage) -> String { MessageFormatter.group(message.type).cssClass }

    /// Whether the message is drawn as a response, with an open arrowhead.
    package func isResponse(_ message: TraceMessage) -> Bool { MessageFormatter.arrowStyle(message).head == .vee }

    package func role(of replica: Replica) -> String { replica.roleName }

    /// The request as an etcdctl command.
    package func command(_ request: RequestReceived) -> String {
        RequestFormatter.commandLine(request, limit: KeyNames.sentenceLimit)
    }

    /// The value that a put stored, shortened if it's long.
    package func value(_ written: RevisionWritten) -> String { RequestFormatter.value(written, limit: Self.valueLimit) }

    /// The key or key range that a watcher watches.
    package func keys(of watcher: WatcherCreated) -> String {
        RequestFormatter.keys(watcher.key.slice, watcher.rangeEnd.slice, limit: KeyNames.sentenceLimit)
    }
}
