// Recording.swift: converts a cluster's history into the tables that the replay page displays.
//
// We go through the run's trace events once, with a `HistoryCursor` that reconstructs each member's state along the
// way. Several collectors record what each event changed, as table rows that hold for a range of events (Table.swift).
//
//     this file             each event's description, and the messages between members
//     MemberRows.swift      roles, faults and Raft logs
//     RingRows.swift        election timers, votes, network faults and captions for the animated ring of members
//     StoreRows.swift       keys, leases and watchers
//     RequestRows.swift     client requests and their latency breakdown
//     QuestionRows.swift    decisions for the user to predict
//     CodeRows.swift        the server's code behind the events
//
// ReplayData.js documents the tables and their columns.
//
// READ NEXT  ReplayContext.swift

import Drawing
import History
import Identifiers
import JSON
import Trace

/// All the rows about one run.
struct Recording: Sendable {
    private let context: ReplayContext
    private let title: String?
    private var events = Table()
    private var messages = Table()
    private var members: MemberRows
    private var ring: RingRows
    private var stores = StoreRows()
    private var questions = QuestionRows()
    private var code: CodeRows
    private let requests: RequestRows?
    private let timeline: TimelineStrip

    var eventCount: Int { context.events.count }

    /// If the request's history is an excerpt, `overview` supplies the timeline of the whole run. `isRingOnly` skips
    /// the data that only the detailed views need.
    init(_ request: DiagramRequest, overview: CausalHistory?, isRingOnly: Bool, includesCode: Bool) {
        // Without an overview, the user can't step into another cluster, so the timeline doesn't show any.
        var wholeRun = overview.map { DiagramRequest($0) } ?? request
        if overview == nil { wholeRun.history.otherHistories = [] }
        timeline = TimelineStrip(wholeRun, omissions: request.history.omissions)

        let runStart = wholeRun.history.otherHistories.isEmpty ? nil : wholeRun.history.wholeRun[0].span.lowerBound
        let skipsRequests = isRingOnly && !includesCode
        var cursor = skipsRequests ? HistoryCursor(ofMembers: request.history) : HistoryCursor(request.history)
        context = ReplayContext(request, events: cursor.remainingEvents, runStart: runStart)
        title = request.title
        members = MemberRows(context, isRingOnly: isRingOnly)
        ring = RingRows(context)
        code = CodeRows(request.history, isWanted: includesCode)
        requests = isRingOnly ? nil : RequestRows(context)

        let selection = Selection(request.filter, in: request.history)
        while let occurrence = cursor.next(), let number = context.number(of: occurrence.event) {
            let member = occurrence.record.member
            if context.history.isExcerpt { cursor.skipMissingEntries(of: member) }
            var event = ReplayEvent(
                number: number, occurrence: occurrence, member: context.column(of: member),
                narration: context.narrator.narration(of: occurrence, in: cursor))

            // The page only shows major events by default. If the user selected keys, those are the events
            // about the selection, plus the faults and elections that affect every request.
            if let selection, !selection.isEmpty {
                let affectsEveryRequest =
                    event.narration.isMajor
                    && event.isAny(of: EventMeaning.disturbances + EventMeaning.roles + [.timeout])
                event.narration.isMajor = selection.isAbout(event.index) || affectsEveryRequest
            }

            if !isRingOnly { questions.add(event, cursor, context) }
            members.add(event, cursor, context)
            ring.add(event, cursor, context)
            stores.add(event, context)
            let site = code.site(of: event, cursor)
            if isRingOnly { addBriefEvent(event, site) } else { addDetailedEvent(event, site) }
            addMessage(event, cursor)
        }
    }

    /// Records only where and when an event happened, and its type. The code pane also needs a description.
    private mutating func addBriefEvent(_ event: ReplayEvent, _ site: CodeSite?) {
        events.add(
            from: event.number, until: event.number + 1,
            [
                "member": Cell(event.member),
                "time": .number(context.time(of: event.index)),
                "kind": .text(event.record.event.kind.name.description),
                "site": .text(site?.rawValue ?? ""),
                "text": .text(site == nil ? "" : event.narration.text),
                "isMajor": Cell(event.narration.isMajor),
            ])
    }

    /// Records an event with its description, its cause and the fields that the page can search by.
    private mutating func addDetailedEvent(_ event: ReplayEvent, _ site: CodeSite?) {
        let record = event.record
        let narration = event.narration
        let reason = context.narrator.reason(for: event.index)
        let message = context.history.content(event.index)
        let peer = message.map { context.column(of: $0.from == record.member ? $0.to : $0.from) }
        events.add(
            from: event.number, until: event.number + 1,
            [
                "member": Cell(event.member),
                "epoch": Cell(record.epoch),
                "sequence": Cell(record.sequence),
                "time": .number(context.time(of: event.index)),
                "text": .text(narration.text),
                "symbol": .text(narration.symbol),
                "hasGenericSymbol": Cell(narration.hasGenericSymbol),
                "colorClass": .text(narration.color.cssClass),
                "isMajor": Cell(narration.isMajor),
                "cause": Cell(context.number(of: reason?.cause)),
                "reasonPrefix": .text(reason?.opening ?? ""),
                "reason": .text(reason?.clause ?? ""),
                "isInferred": Cell(reason?.isInferred ?? false),
                "category": .text(category(of: event)),
                "term": Cell(record.event.terms.last ?? .zero),
                "key": .text(record.event.key.map(ReplayContext.text) ?? ""),
                "messageKind": .text(message.map(context.narrator.group) ?? ""),
                "kind": .text(record.event.kind.name.description),
                "peer": Cell(peer),
                "site": .text(site?.rawValue ?? ""),
            ])
    }

    /// Which of the page's jump buttons stops at this event. Empty for most events.
    private func category(of event: ReplayEvent) -> String {
        switch event.occurrence.meaning {
        case .campaign: "election"
        case .end: "crash"
        case .commit: "commit"
        default: event.isAny(of: EventMeaning.failures) ? "error" : ""
        }
    }

    /// If this event sends a Raft message, records a row that lasts until the message is received.
    private mutating func addMessage(_ event: ReplayEvent, _ cursor: HistoryCursor) {
        // A merged message was a duplicate of another queued one, and only that one was sent.
        guard let message = context.history.message(sentAt: event.index), message.delivery != .merged else { return }
        let content = message.content

        // A message may have to wait for the sender's fsync before it leaves, and it may never leave or arrive.
        let departureEvent = context.number(of: message.departure)
        let arrivalEvent = context.number(of: message.receiveEvent)
        let lastEvent = arrivalEvent ?? departureEvent ?? event.number
        messages.add(
            from: event.number, until: lastEvent + 1,
            [
                "member": Cell(event.member),
                "receiver": Cell(context.column(of: content.to)),
                "departureEvent": Cell(departureEvent ?? event.number),
                "arrivalEvent": Cell(arrivalEvent),
                "delivery": .text("\(message.delivery)"),
                "kind": .text(context.narrator.group(of: content)),
                "isRejection": Cell(content.reject),
                "isResponse": Cell(context.narrator.isResponse(content)),
                "label": .text(context.narrator.label(content, from: cursor.replicas[content.from])),
                "type": .text("\(content.type)"),
                "term": Cell(content.term),
                "index": Cell(content.index),
                "entries": Cell(content.entries),
                "isForRead": Cell(content.round != 0),
                "isSent": Cell(departureEvent != nil),
                "commit": Cell(content.commit),
                "logTerm": Cell(content.logTerm),
                "hint": Cell(content.rejectHint),
                "snapshotIndex": Cell(content.snapshotIndex),
            ])
    }

    /// An event's time as `ReplayContext` defines it, or zero if there's no such event.
    func time(ofEvent number: Int) -> Int64 { number < eventCount ? context.time(of: context.events[number]) : 0 }

    /// The first event at which two runs diverge, or nil if they're the same.
    func firstDifference(from other: Recording) -> Int? {
        let commonCount = min(eventCount, other.eventCount)
        for number in 0..<commonCount {
            guard time(ofEvent: number) == other.time(ofEvent: number) else { return number }
            let event = context.events[number]
            let otherEvent = other.context.events[number]
            guard context.history.isEquivalent(event, otherEvent, of: other.context.history) else { return number }
        }
        return eventCount == other.eventCount ? nil : commonCount
    }

    // MARK: - JSON

    /// Writes this run's fields in the replay's table of contents.
    func writeSummary(to json: inout JSONWriter) {
        json.field("title", .text(title ?? ""))
        json.field("eventCount", Cell(eventCount))
        json.field("end", .number(time(ofEvent: max(0, eventCount - 1))))
        json.field("hasTimes", Cell(context.history.hasTimes))
        json.field("members", texts: context.names.members.map { context.names[$0] })
        json.field(
            "inferredMembers", .list(context.names.members.filter(context.history.isInferred).map(context.column)))
        json.field("footnotes", texts: context.narrator.footnotes)
        code.write(to: &json)

        json.list("timeline", eventCount == 0 ? [] : timeline.items) { json, item in
            json.field("kind", item.kind.rawValue)
            json.field("start", .number(context.time(at: item.start)))
            json.field("end", .number(context.time(at: item.end)))
            json.field("member", item.member)
            json.field("texts", texts: item.texts)
            json.field("style", item.style)
            json.field("number", item.number)
            if item.isUnknown { json.field("isUnknown", 1) }
            if item.namesLeader { json.field("namesLeader", 1) }
            if item.endsWithLatency { json.field("endsWithLatency", 1) }
            if let reply = item.reply {
                json.key("reply")
                json.beginObject()
                json.field("kind", reply.kind.rawValue)
                json.field("detail", reply.detail)
                json.endObject()
            }
        }
    }

    /// Writes the rows that hold during a range of events, followed by the strings they refer to.
    func write(_ chapter: Range<Int>, to json: inout JSONWriter) {
        var tables = [
            NamedTable("events", events), NamedTable("messages", messages), NamedTable("questions", questions.rows),
        ]
        tables += members.tables + ring.tables + stores.tables
        if let requests { tables += requests.tables }

        var strings = StringTable()
        json.beginObject()
        json.key("tables")
        json.beginObject()
        for table in tables {
            json.key(text: table.name)
            table.rows.write(chapter, to: &json, &strings)
        }
        json.endObject()
        json.field("texts", texts: strings.list)
        json.endObject()
    }
}
