// ReadSteps.swift: what did this read return, and why could the client trust it?
//
// READ NEXT  VotingSteps.swift

import Identifiers
import Trace
import TraceModel

struct ReadSteps {
    private let words: PlainWords
    private let read: ReadEpisode
    private var figure: RequestFigure
    private var columns: Columns { figure.columns }
    private var diagram = StepDiagram()
    private var path: ReadPath { read.path }
    private var asked: MemberID { read.members.asked }
    private var leader: MemberID { read.members.leader }
    private let term: Term
    private var look: ArrowLook { Palette.message(ofTerm: term) }

    static func draw(_ request: DiagramRequest) throws(DiagramError) -> StepDiagram {
        let words = PlainWords(request)
        let history = request.history
        return try request.drawRequest(.read) { arrival in
            history.readPath(from: arrival).map { ReadSteps(ReadEpisode($0, in: history), words).diagram }
        }
    }

    private static func answer(_ read: ReadEpisode, _ words: PlainWords) -> String {
        let client = read.client
        let command = "`\(words.command(read.path.request, arrival: client.arrival))`"
        guard client.reply == .success, let range = read.range else {
            return "\(command) \(client.reply.verb)\(client.time)."
        }
        if range.found == 0, range.returned == 0 {
            let key = range.rangeEnd.isEmpty ? "`\(RequestWords.key(range.key, limit: 48))`" : "such a key"
            return
                "\(command) found\(client.time) that \(key) \(read.path.request.revision == .zero ? "does" : "did") not exist."
        }
        if range.returned == 0 {
            return
                "\(command) counted \(Lettering.counted(range.found, "key"))\(client.time), and returned only that count."
        }
        let keys =
            range.returned < range.found
            ? "\(range.returned) of \(range.found) keys" : Lettering.counted(range.returned, "key")
        let result = read.value.map { "`\(PlainWords.value($0))`" } ?? keys
        return "\(command) returned \(result)\(client.time)."
    }

    private init(_ read: ReadEpisode, _ words: PlainWords) {
        let heartbeats = read.fates(of: .heartbeat)
        let end = read.client.isReplyRecorded ? read.path.rejected ?? read.path.replied : nil
        let start = read.isAbandoned ? nil : read.path.roundStarted
        term =
            (start.map { read.members.later(at: $0, in: words.history) } ?? read.members).replicas[read.members.leader]?
            .term ?? .zero
        figure = RequestFigure(
            read.members, stages: read.isAbandoned ? [] : [start, read.path.roundConfirmed, end], words
        ) {
            read.agreeing.contains($0) ? "counted" : heartbeats[$0]?.rawValue ?? "unsent"
        }
        self.words = words
        self.read = read
        diagram = StepDiagram(
            answer: Self.answer(read, words), heads: figure.heads, claims: read.claims)
        let missed = read.missed
        arrive()
        diagram.steps[0].rows.insert(contentsOf: figure.opening.tiles.isEmpty ? [] : [figure.opening], at: 0)
        if !read.isAbandoned {
            addChanges(until: start)
            askLeader()
            confirm()
            addChanges(until: end)
            wait()
        }
        if read.client.reply == .success, read.client.isReplyRecorded {
            if path.request.revision != .zero {
                diagram.summary = ["The client asked for data from an earlier revision."]
            }
            let source = words.say(
                "copy of the data", or: "state machine" + (read.range.map { ", at revision \($0.revision)" } ?? ""))
            diagram.step(
                "\(words.names[asked]) answered from its own \(source). A read adds nothing to the log.",
                RequestFigure.response(missed == nil ? "result" : "stale result"))
        } else {
            let isUnsure =
                path.queued != nil && (path.known == nil || read.isAbandoned) && read.client.reply != .success
            let name = words.names[asked]
            let reason =
                read.members.obstacles[asked] == .paused
                ? "\(name) did not answer in time."
                : "\(name) could not confirm that its data was up to date, so it returned none."
            diagram.summary = isUnsure ? [reason] : []
            diagram.end(with: read.client.reply, isRecorded: read.client.isReplyRecorded)
        }
        if let missed { diagram.summary = staleness(missed) }
        if let warning = words.warning { diagram.summary = [warning] }
        diagram.summary += figure.troubles
        guard words.level == .details else { return }
        diagram.notes.append("This is request \(read.client.number) on \(words.names[asked]).")
        diagram.waterfall = Waterfall(path, in: words.history)
    }

    private func staleness(_ missed: MissedWrite) -> [String] {
        let write = "`\(PlainWords.command(missed.change))` (revision \(missed.change.main))"
        return [
            "The result was stale. It missed \(write), which \(words.names[missed.member]) had already acknowledged.",
            path.request.serializable ? "That's allowed for a serializable read." : "That violates linearizability.",
        ]
    }

    private mutating func arrive() {
        let name = words.names[asked]
        let row = RequestFigure.request("read")
        if path.request.serializable {
            diagram.summary = ["\(name) asked no other member, so the result may be stale."]
            if read.wasUpToDate { diagram.summary.append("This time it was not: no member had a newer write.") }
            diagram.step("The client asked \(name) for a serializable read, which allows stale data.", row)
        } else if read.members.voters == [asked] {
            diagram.summary = ["\(name) is the only voting member, so no other can have newer data."]
            diagram.step("The client asked \(name).", row)
        } else {
            let promise = words.say("The result is up to date", or: "The read is linearizable")
            diagram.summary = ["\(promise): \(name) first made sure that it had every committed (final) write."]
            if !read.isConfirmed {
                diagram.summary = [
                    "The traces do not show that a majority confirmed the leader. Without that, a result can be stale."
                ]
            }
            diagram.step("The client asked \(name), which can't tell on its own if its data is current.", row)
        }
    }

    private mutating func addChanges(until event: Int?) {
        if let (sentence, row) = figure.changes(until: event) { diagram.continueStep(sentence, row) }
    }

    private mutating func askLeader() {
        guard let fate = read.fates(of: .readIndex)[leader] else { return }
        diagram.step(
            words.say(
                "It asked the leader how far the log (the list of all writes) is committed.",
                or: "It asked the leader for its commitIndex."),
            columns.send(words.say("how far?", or: "ReadIndex"), from: asked, [leader: fate], look))
    }

    private mutating func confirm() {
        guard let round = read.round, read.members.voters != [leader] else { return }
        let name = words.names[leader]
        let share = "\(read.agreeing.count) of \(read.members.voters.count)"
        diagram.step(
            words.say(
                "The others might have elected a new leader, so \(name) asked them.",
                or:
                    "\(name) noted its commitIndex as the read index. It might have been deposed, so it sent heartbeats (§8)."
            ),
            columns.row(words.level == .plain ? [:] : [leader: .outlined("read index \(round.commit)", term)]),
            columns.send(words.say("am I leader?", or: "heartbeat"), from: leader, read.fates(of: .heartbeat), look))
        addChanges(until: path.roundConfirmed)
        let replies = columns.replies(words.say("yes", or: "still term \(term)"), from: read.agreeing, to: leader, look)
        guard read.isConfirmed else {
            let sentence =
                "Including itself, \(name) counted \(share) members. It needed a majority, \(read.members.majority)."
            return diagram.step(sentence, replies, columns.row([leader: .fault(share)]))
        }
        let conclusion = words.warning == nil ? ", so no newer leader had committed any write" : ""
        let sentence = "Including itself, \(name) counted \(share), a majority\(conclusion)."
        diagram.step(sentence, replies, columns.row([leader: .filled("still leader", term)]))
    }

    private mutating func wait() {
        guard let known = read.readIndex, asked != leader || words.level != .plain else { return }
        let name = words.names[asked]
        let isReady = known.applied >= known.index
        let plain = isReady ? "was already that far" : "waited until it got that far"
        let paper = isReady ? "so it did not wait" : "so it waited for entry \(known.index)"
        let label = words.say("entry \(known.index)", or: "read index \(known.index)")
        diagram.step(
            words.say(
                "The leader replied: up to entry \(known.index). \(name) \(plain).",
                or: "lastApplied must reach the read index. At \(name) it was \(known.applied), \(paper)."),
            columns.replies(label, from: [leader], to: asked, look),
            columns.row(words.level == .plain ? [:] : [asked: .neutral("applied \(known.applied)")]),
            columns.send(words.say("entries", or: "AppendEntries"), from: leader, read.fates(of: .app), look))
    }
}
