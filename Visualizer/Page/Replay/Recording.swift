// Recording.swift: one pass over a `HistoryCursor`, which collects the facts for all views.
//
//     steps, messages                                   here                  the sentence, and the arrows
//     roles, faults, unrecorded, logs, entries, ...     MemberFacts.swift     the members and their logs
//     timers, votes, cuts, progress, headlines          RingFacts.swift       what only the ring shows
//     stores, revisions, leases, watchers               StoreFacts.swift      the keys
//     requests, parts                                   RequestFacts.swift    where the time of a request went
//     questions                                         QuestionFacts.swift       what a viewer can predict
//
// READ NEXT  MemberFacts.swift

import Diagrams
import Identifiers
import JSON
import Trace
import TraceModel

/// A history with its events numbered as steps.
struct ReplayContext: Sendable {
    let history: CausalHistory
    let names: MemberNames
    let narrator: Narrator
    /// Which keys the view of the keys shows.
    let filter: Filter
    /// The event of each step.
    let events: [Int]
    /// The step of each event, or -1.
    private var steps: [Int]
    private let columns: [MemberID: Int]

    init(_ request: DiagramRequest, events: [Int]) {
        history = request.history
        names = request.names
        narrator = Narrator(request)
        filter = request.filter
        self.events = events
        steps = Array(repeating: -1, count: history.count)
        for (step, event) in events.enumerated() { steps[event] = step }
        columns = Dictionary(uniqueKeysWithValues: names.members.enumerated().map { ($1, $0) })
    }

    func step(of event: Int?) -> Int? { event.flatMap { steps[$0] < 0 ? nil : steps[$0] } }

    /// The position of a member from left to right, or -1 if the traces know nothing about it.
    func column(of member: MemberID) -> Int { columns[member] ?? -1 }

    /// Microseconds since the first step. Without times, the length of the longest chain of causes.
    func time(of event: Int) -> Int64 { time(at: history.moment(of: event)) }

    func time(at moment: Int64) -> Int64 {
        history.hasTimes ? (moment &- history.moment(of: events[0])) / 1000 : moment
    }

    /// A key in full, so that two keys never look the same.
    static func text(ofKey key: TraceBytes) -> String { Typography.printable(key, limit: 4096) }
}

/// One step, as the collectors of facts see it.
struct ReplayStep {
    let number: Int
    let occurrence: AnnotatedEvent
    /// The column of its member.
    let member: Int
    var narration: Narration

    var event: Int { occurrence.event }
    var record: TraceRecord { occurrence.record }

    /// Most events are messages, and those change neither a role nor a log.
    var isMessage: Bool {
        switch record.event {
        case .raftMessageSent, .raftMessageTransmitted, .raftMessageReceived: true
        default: false
        }
    }

    func isAny(of milestones: [Milestone]) -> Bool { occurrence.milestone.map(milestones.contains) ?? false }
}

/// All facts of one history.
struct Recording: Sendable {
    private let script: ReplayContext
    private let title: String?
    private var steps = FactTable()
    private var messages = FactTable()
    private var members: MemberFacts
    private var ring = RingFacts()
    private var stores = StoreFacts()
    private var questions = QuestionFacts()
    private let requests: RequestFacts?
    private let timeline: TimelineStrip

    var count: Int { script.events.count }

    init(_ request: DiagramRequest, outline: CausalHistory?, isRingOnly: Bool) {
        timeline = TimelineStrip(outline.map { DiagramRequest($0) } ?? request, omissions: request.history.omissions)
        var chronicle = isRingOnly ? HistoryCursor(ofMembers: request.history) : HistoryCursor(request.history)
        script = ReplayContext(request, events: chronicle.remainingEvents)
        title = request.title
        members = MemberFacts(script, isRingOnly: isRingOnly)
        requests = isRingOnly ? nil : RequestFacts(script)
        let selection = Selection(request.filter, in: request.history)
        while let occurrence = chronicle.next(), let number = script.step(of: occurrence.event) {
            let member = occurrence.record.member
            if script.history.isExcerpt { chronicle.skipMissingEntries(of: member) }
            var step = ReplayStep(
                number: number, occurrence: occurrence, member: script.column(of: member),
                narration: script.narrator.narration(of: occurrence, in: chronicle))
            if let selection, !selection.isEmpty {
                let mattersForEveryKey =
                    step.narration.isMajor && step.isAny(of: Milestone.disturbances + Milestone.roles + [.timeout])
                step.narration.isMajor = selection.isAbout(step.event) || mattersForEveryKey
            }
            if !isRingOnly { questions.add(step, chronicle, script) }
            members.add(step, chronicle, script)
            ring.add(step, chronicle, script)
            stores.add(step, script)
            if isRingOnly { addBriefly(step) } else { add(step) }
            addMessage(step, chronicle)
        }
    }

    private mutating func addBriefly(_ step: ReplayStep) {
        steps.add(
            from: step.number, until: step.number + 1,
            [
                "member": FactValue(step.member), "time": .number(script.time(of: step.event)),
                "event": .text(step.record.event.kind.name.description),
            ])
    }

    private mutating func add(_ step: ReplayStep) {
        let record = step.record
        let narration = step.narration
        let reason = script.narrator.reason(for: step.event)
        let message = script.history.content(step.event)
        steps.add(
            from: step.number, until: step.number + 1,
            [
                "member": FactValue(step.member), "epoch": FactValue(record.epoch),
                "sequence": FactValue(record.sequence),
                "time": .number(script.time(of: step.event)), "words": .text(narration.text),
                "sign": .text(narration.symbol), "ink": .text(narration.color.cssClass),
                "isMajor": FactValue(narration.isMajor), "cause": FactValue(script.step(of: reason?.cause)),
                "opening": .text(reason?.opening ?? ""), "reason": .text(reason?.clause ?? ""),
                "isInferred": FactValue(reason?.isInferred ?? false), "landmark": .text(landmark(step)),
                "term": FactValue(record.event.terms.last ?? .zero),
                "key": .text(record.event.key.map(ReplayContext.text) ?? ""),
                "kind": .text(message.map(script.narrator.group) ?? ""),
                "event": .text(record.event.kind.name.description),
                "peer": FactValue(message.map { script.column(of: $0.from == record.member ? $0.to : $0.from) }),
            ])
    }

    /// The kind of jump that ends at this step. Empty for most steps.
    private func landmark(_ step: ReplayStep) -> String {
        switch step.occurrence.milestone {
        case .campaign: "election"
        case .end: "crash"
        case .commit: "commit"
        default: step.isAny(of: Milestone.failures) ? "error" : ""
        }
    }

    /// A message is a fact from its sending to its receipt. It may wait for the sender's disk before it leaves.
    private mutating func addMessage(_ step: ReplayStep, _ chronicle: HistoryCursor) {
        guard let message = script.history.message(sentAt: step.event), message.delivery != .merged else { return }
        let content = message.content
        let leaves = script.step(of: message.departure)
        let arrives = script.step(of: message.receiveEvent)
        messages.add(
            from: step.number, until: (arrives ?? leaves ?? step.number) + 1,
            [
                "member": FactValue(step.member), "receiver": FactValue(script.column(of: content.to)),
                "leaves": FactValue(leaves ?? step.number), "arrives": FactValue(arrives),
                "fate": .text("\(message.delivery)"),
                "kind": .text(script.narrator.group(of: content)), "isRejection": FactValue(content.reject),
                "isResponse": FactValue(script.narrator.isResponse(content)),
                "label": .text(script.narrator.label(content, from: chronicle.replicas[content.from])),
                "type": .text("\(content.type)"), "term": FactValue(content.term), "index": FactValue(content.index),
                "entries": FactValue(content.entries), "isForRead": FactValue(content.round != 0),
                "hasLeft": FactValue(leaves != nil),
                "commit": FactValue(content.commit), "logTerm": FactValue(content.logTerm),
                "hint": FactValue(content.rejectHint),
                "snapshotIndex": FactValue(content.snapshotIndex),
            ])
    }

    func time(ofStep step: Int) -> Int64 { step < count ? script.time(of: script.events[step]) : 0 }

    /// The first step that differs from that of another history. Nil if both are the same.
    func firstDifference(from other: Recording) -> Int? {
        let step = (0..<min(count, other.count)).first { step in
            time(ofStep: step) != other.time(ofStep: step)
                || !script.history.isEquivalent(
                    script.events[step], other.script.events[step], of: other.script.history)
        }
        return step ?? (count == other.count ? nil : min(count, other.count))
    }

    // MARK: - JSON

    func writeSummary(to json: inout JSONWriter) {
        json.field("title", .text(title ?? ""))
        json.field("count", FactValue(count))
        json.field("end", .number(time(ofStep: max(0, count - 1))))
        json.field("hasTimes", FactValue(script.history.hasTimes))
        json.field("members", texts: script.names.members.map { script.names[$0] })
        json.field("inferred", .list(script.names.members.filter(script.history.isInferred).map(script.column)))
        json.field("remarks", texts: script.narrator.footnotes)
        json.list("timeline", count == 0 ? [] : timeline.items) { json, item in
            json.field("kind", item.kind.rawValue)
            json.field("start", .number(script.time(at: item.start)))
            json.field("end", .number(script.time(at: item.end)))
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

    /// Writes one chapter.
    func write(_ chapter: Range<Int>, to json: inout JSONWriter) {
        let own = [("steps", steps), ("messages", messages), ("questions", questions.facts)]
        var texts = StringTable()
        json.beginObject()
        json.key("tables")
        json.beginObject()
        for (name, facts) in own + members.tables + ring.tables + stores.tables + (requests?.tables ?? []) {
            json.key(text: name)
            facts.write(chapter, to: &json, &texts)
        }
        json.endObject()
        json.field("texts", texts: texts.list)
        json.endObject()
    }
}
