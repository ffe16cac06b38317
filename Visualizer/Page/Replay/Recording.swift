// Recording.swift: converts one run of a cluster into the tables that the replay page displays.
//
// We go through the run's trace events once, with a `HistoryCursor` that reconstructs each member's state along the
// way. Every event becomes a step, and several collectors record what it changed as facts: table rows that hold for a
// range of steps (FactTable.swift).
//
//     this file             each step's description, and the messages between members
//     MemberFacts.swift     roles, faults and Raft logs
//     RingFacts.swift       election timers, votes, network faults and captions for the animated ring of members
//     StoreFacts.swift      keys, leases and watchers
//     RequestFacts.swift    client requests and their latency breakdown
//     QuestionFacts.swift   decisions for the user to predict
//     CodeFacts.swift       the server's code behind the steps
//
// ReplayData.js documents the tables and their columns.
//
// READ NEXT  ReplayContext.swift

import Diagrams
import Identifiers
import JSON
import Trace
import TraceModel

/// All the facts about one run.
struct Recording: Sendable {
    private let context: ReplayContext
    private let title: String?
    private var steps = FactTable()
    private var messages = FactTable()
    private var members: MemberFacts
    private var ring: RingFacts
    private var stores = StoreFacts()
    private var questions = QuestionFacts()
    private var code: CodeFacts
    private let requests: RequestFacts?
    private let timeline: TimelineStrip

    var stepCount: Int { context.events.count }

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
        members = MemberFacts(context, isRingOnly: isRingOnly)
        ring = RingFacts(context)
        code = CodeFacts(request.history, isWanted: includesCode)
        requests = isRingOnly ? nil : RequestFacts(context)

        let selection = Selection(request.filter, in: request.history)
        while let occurrence = cursor.next(), let number = context.step(of: occurrence.event) {
            let member = occurrence.record.member
            if context.history.isExcerpt { cursor.skipMissingEntries(of: member) }
            var step = ReplayStep(
                number: number, occurrence: occurrence, member: context.column(of: member),
                narration: context.narrator.narration(of: occurrence, in: cursor))

            // The page only shows major steps by default. If the user selected keys or a request, those are the steps
            // about the selection, plus the faults and elections that affect every request.
            if let selection, !selection.isEmpty {
                let affectsEveryRequest =
                    step.narration.isMajor && step.isAny(of: Milestone.disturbances + Milestone.roles + [.timeout])
                step.narration.isMajor = selection.isAbout(step.event) || affectsEveryRequest
            }

            if !isRingOnly { questions.add(step, cursor, context) }
            members.add(step, cursor, context)
            ring.add(step, cursor, context)
            stores.add(step, context)
            let site = code.site(of: step, cursor)
            if isRingOnly { addBriefStep(step, site) } else { addDetailedStep(step, site) }
            addMessage(step, cursor)
        }
    }

    /// Records only where and when an event happened, and its type. The code pane also needs a description.
    private mutating func addBriefStep(_ step: ReplayStep, _ site: CodeSite?) {
        steps.add(
            from: step.number, until: step.number + 1,
            [
                "member": FactValue(step.member),
                "time": .number(context.time(of: step.event)),
                "event": .text(step.record.event.kind.name.description),
                "site": .text(site?.rawValue ?? ""),
                "text": .text(site == nil ? "" : step.narration.text),
                "isMajor": FactValue(step.narration.isMajor),
            ])
    }

    /// Records an event with its description, its cause and the fields that the page can search by.
    private mutating func addDetailedStep(_ step: ReplayStep, _ site: CodeSite?) {
        let record = step.record
        let narration = step.narration
        let reason = context.narrator.reason(for: step.event)
        let message = context.history.content(step.event)
        let peer = message.map { context.column(of: $0.from == record.member ? $0.to : $0.from) }
        steps.add(
            from: step.number, until: step.number + 1,
            [
                "member": FactValue(step.member),
                "epoch": FactValue(record.epoch),
                "sequence": FactValue(record.sequence),
                "time": .number(context.time(of: step.event)),
                "text": .text(narration.text),
                "symbol": .text(narration.symbol),
                "hasGenericSymbol": FactValue(narration.hasGenericSymbol),
                "colorClass": .text(narration.color.cssClass),
                "isMajor": FactValue(narration.isMajor),
                "cause": FactValue(context.step(of: reason?.cause)),
                "reasonPrefix": .text(reason?.opening ?? ""),
                "reason": .text(reason?.clause ?? ""),
                "isInferred": FactValue(reason?.isInferred ?? false),
                "category": .text(category(of: step)),
                "term": FactValue(record.event.terms.last ?? .zero),
                "key": .text(record.event.key.map(ReplayContext.text) ?? ""),
                "messageKind": .text(message.map(context.narrator.group) ?? ""),
                "event": .text(record.event.kind.name.description),
                "peer": FactValue(peer),
                "site": .text(site?.rawValue ?? ""),
            ])
    }

    /// Which of the page's jump buttons stops at this step. Empty for most steps.
    private func category(of step: ReplayStep) -> String {
        switch step.occurrence.milestone {
        case .campaign: "election"
        case .end: "crash"
        case .commit: "commit"
        default: step.isAny(of: Milestone.failures) ? "error" : ""
        }
    }

    /// If this step sends a Raft message, records a fact that lasts until the message is received.
    private mutating func addMessage(_ step: ReplayStep, _ cursor: HistoryCursor) {
        // A merged message was a duplicate of another queued one, and only that one was sent.
        guard let message = context.history.message(sentAt: step.event), message.delivery != .merged else { return }
        let content = message.content

        // A message may have to wait for the sender's fsync before it leaves, and it may never leave or arrive.
        let departureStep = context.step(of: message.departure)
        let arrivalStep = context.step(of: message.receiveEvent)
        let lastStep = arrivalStep ?? departureStep ?? step.number
        messages.add(
            from: step.number, until: lastStep + 1,
            [
                "member": FactValue(step.member),
                "receiver": FactValue(context.column(of: content.to)),
                "departureStep": FactValue(departureStep ?? step.number),
                "arrivalStep": FactValue(arrivalStep),
                "delivery": .text("\(message.delivery)"),
                "kind": .text(context.narrator.group(of: content)),
                "isRejection": FactValue(content.reject),
                "isResponse": FactValue(context.narrator.isResponse(content)),
                "label": .text(context.narrator.label(content, from: cursor.replicas[content.from])),
                "type": .text("\(content.type)"),
                "term": FactValue(content.term),
                "index": FactValue(content.index),
                "entries": FactValue(content.entries),
                "isForRead": FactValue(content.round != 0),
                "isSent": FactValue(departureStep != nil),
                "commit": FactValue(content.commit),
                "logTerm": FactValue(content.logTerm),
                "hint": FactValue(content.rejectHint),
                "snapshotIndex": FactValue(content.snapshotIndex),
            ])
    }

    /// A step's time as `ReplayContext` defines it, or zero if there's no such step.
    func time(ofStep step: Int) -> Int64 { step < stepCount ? context.time(of: context.events[step]) : 0 }

    /// The first step at which two runs diverge, or nil if they're the same.
    func firstDifference(from other: Recording) -> Int? {
        let commonCount = min(stepCount, other.stepCount)
        for step in 0..<commonCount {
            guard time(ofStep: step) == other.time(ofStep: step) else { return step }
            let event = context.events[step]
            let otherEvent = other.context.events[step]
            guard context.history.isEquivalent(event, otherEvent, of: other.context.history) else { return step }
        }
        return stepCount == other.stepCount ? nil : commonCount
    }

    // MARK: - JSON

    /// Writes this run's fields in the replay's table of contents.
    func writeSummary(to json: inout JSONWriter) {
        json.field("title", .text(title ?? ""))
        json.field("stepCount", FactValue(stepCount))
        json.field("end", .number(time(ofStep: max(0, stepCount - 1))))
        json.field("hasTimes", FactValue(context.history.hasTimes))
        json.field("members", texts: context.names.members.map { context.names[$0] })
        json.field(
            "inferredMembers", .list(context.names.members.filter(context.history.isInferred).map(context.column)))
        json.field("footnotes", texts: context.narrator.footnotes)
        code.write(to: &json)

        json.list("timeline", stepCount == 0 ? [] : timeline.items) { json, item in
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

    /// Writes the facts that hold during a range of steps, followed by the strings they refer to.
    func write(_ chapter: Range<Int>, to json: inout JSONWriter) {
        var tables = [
            NamedTable("steps", steps), NamedTable("messages", messages), NamedTable("questions", questions.facts),
        ]
        tables += members.tables + ring.tables + stores.tables
        if let requests { tables += requests.tables }

        var strings = StringTable()
        json.beginObject()
        json.key("tables")
        json.beginObject()
        for table in tables {
            json.key(text: table.name)
            table.facts.write(chapter, to: &json, &strings)
        }
        json.endObject()
        json.field("texts", texts: strings.list)
        json.endObject()
    }
}
