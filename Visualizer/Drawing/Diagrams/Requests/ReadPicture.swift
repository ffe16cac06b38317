// ReadPicture.swift: one read, and why its result is up to date.
//
//     client       n2            n1 leader      n3
//       |──get x──>┊ (1) wait     █              │        a read needs no log entry and no sync
//       |          ┊──ReadIndex──>█ (2) commit 7 │        but the leader must confirm that it still leads,
//       |          ┊<·····beat····█····beat·····>│        and the member must have applied everything that
//       |          ┊·····ok······>█<····ok·······│        was committed when the read arrived
//       |          ┊<──index 7────█ (3)
//       |          ┊ (4) applied 6 < 7: wait
//       |          █ (5) look up
//       |<──x = 3──█
//
// Such a read is linearizable. A serializable read skips steps (1) to (4), and a table below the picture lists what
// can go wrong as a result. If the traces contain a serializable read, its time is shown for comparison, at the same
// scale.
//
// Each member's header shows its role, its term and its commit index (for the leader) or applied index (for the
// others), as reported before the read arrived.
//
// READ NEXT  MVCCPicture.swift

import Bytes
import Identifiers
import Trace
import TraceModel

package struct ReadPicture {
    /// Draws one of the reads that match the filter. `choose` selects it.
    package static func draw(_ request: PictureRequest, width: Int) throws(PictureError) -> Picture {
        guard let path = choose(request) else { throw RequestChoice.missing("read", [.range], request) }
        let other = comparison(request, path)
        var drawing = ReadPicture(request, path, path.request.serializable ? nil : other)
        drawing.compose()
        return drawing.picture(width: width)
    }

    /// The newest read that waited for a read index and was answered. Otherwise, the newest answered read, or
    /// else the newest read.
    private static func choose(_ request: PictureRequest) -> ReadPath? {
        var (queued, replied, any): (ReadPath?, ReadPath?, ReadPath?)
        for event in RequestChoice.newest([.range], request) {
            guard let path = request.history.readPath(from: event) else { continue }
            any = any ?? path
            guard path.replied != nil else { continue }
            // The followers may not have recorded yet what they did for the very newest reads.
            if path.queued != nil, request.history.isComplete(path) { return path }
            if path.queued != nil { queued = queued ?? path }
            replied = replied ?? path
        }
        return queued ?? replied ?? any
    }

    /// A serializable read for comparison. Ignores the filter, and prefers one with the same key.
    private static func comparison(_ request: PictureRequest, _ path: ReadPath) -> ReadPath? {
        var other: ReadPath?
        for event in RequestChoice.newest([.range], PictureRequest(request.history)) {
            guard request.history.payload(RequestReceived.self, at: event)?.serializable == true,
                let read = request.history.readPath(from: event), read.replied != nil,
                read.lane == path.lane
            else { continue }
            if read.request.key == path.request.key { return read }
            other = other ?? read
        }
        return other
    }

    let request: PictureRequest
    let path: ReadPath
    let other: ReadPath?
    private var history: CausalHistory { request.history }
    private var exchange: Exchange
    private var claims: [Claim] = []
    private var lanes: [MemberID: Int] = [:]
    private var client = 0
    private let own: MemberID
    /// The number of the last note.
    private var number = 0
    /// The height where the next bar in the lane of the receiving member begins.
    private var since = 0.0
    private let standings: [MemberID: Standing]
    /// The messages that have not arrived yet, by the event that sent them.
    private var flights: [Int: Exchange.Flight] = [:]
    /// The numbers of the notes about steps that a serializable read skips.
    private var skipped: (first: Int, last: Int)?
    private var waitNumber: Int?

    init(_ request: PictureRequest, _ path: ReadPath, _ other: ReadPath?) {
        self.request = request
        self.path = path
        self.other = other
        let history = request.history
        own = history.lanes[path.lane].member
        standings = history.standings(during: path)
        exchange = Exchange(spacing: path.messages.isEmpty ? 260 : 225)
    }

    // MARK: - Words

    private var requestText: String { RequestWords.spelled(path.request) }

    private var kind: String { path.request.serializable ? "serializable" : "linearizable" }

    private var identity: String {
        var parts = [requestText, "request \(history.record(at: path.received).sequence.rawValue)"]
        if path.index != .zero { parts.append("read index \(path.index)") }
        if path.rejected != nil { parts.append("rejected") }
        return parts.joined(separator: "  →  ")
    }

    private var meaning: String {
        if path.request.serializable {
            return "served from this member's own store, without asking other members: the result may be stale"
        }
        switch (path.queued != nil, path.known != nil) {
        case (false, false): return "rejected before it needed a read index"
        case (false, true):
            return "no log entry, no sync, no messages: the only voter knows that no other member leads"
        case (true, false):
            return "a leader must not reply to a read before a majority has confirmed that it still leads"
        case (true, true):
            return "no log entry, no sync: a majority confirms the leader, then the member waits until it has applied "
                + "everything up to the read index"
        }
    }

    @discardableResult
    private mutating func note(
        _ lane: Int, _ y: Double, _ text: String, _ color: Color, side: Alignment = .left, isNumbered: Bool = true
    ) -> Int {
        if isNumbered { number += 1 }
        let words = Words(text, color: color, isBold: true)
        exchange.note(lane, y, words, side: side, number: isNumbered ? number : nil)
        return number
    }

    /// Such as `leader t2 · commit 7`. Empty if the member has not reported a term.
    private func state(_ member: MemberID) -> String {
        guard let standing = standings[member] else { return "" }
        guard let replica = standing.replica else { return standing.leads ? "" : "not recorded" }
        if replica.term == .zero { return "" }
        if replica.activity != .running { return "\(replica.activity)" }
        let (name, index) = replica.role == .leader ? ("commit", replica.commit) : ("applied", replica.applied)
        // If the trace begins in the middle, the index may not have been reported yet.
        let role = "\(replica.roleName) t\(replica.term)"
        let whole = "\(role) · \(name) \(index)"
        return (replica.isWhole || index > .zero) && whole.count <= SpaceTime.detailLimit ? whole : role
    }

    // MARK: - Composing

    mutating func compose() {
        client = exchange.board.lane("client", RequestWords.fitted(path.request, width: 88, size: 8))
        addLane(own)
        for message in path.messages.compactMap(history.content) {
            addLane(message.to)
            addLane(message.from)
        }
        let lane = lanes[own] ?? 1
        let words = RequestWords.fitted(path.request, width: exchange.board.spacing - 110, size: 8.5)
        since = exchange.pass(client, gap: 14, to: lane, Palette.readRequest, "\(words)  (\(kind))").arrives
        if path.queued != nil {
            let first = note(lane, exchange.place(lane, gap: 14), "waits for a read index", Palette.readInk)
            skipped = (first, first)
            let reads = history.payload(ReadIndexRequested.self, at: path.requested)?.reads ?? 0
            if reads > 1 {
                let words = "with \(Lettering.counted(reads - 1, "other read"))"
                note(lane, exchange.place(lane, gap: 14), words, Palette.quiet, isNumbered: false)
            }
        }
        let own = [path.roundStarted, path.roundConfirmed, path.known, path.caughtUp]
        let messages: [Int?] = path.messages.flatMap { [$0, history.partner(of: $0)] }
        for event in history.sorted(own + messages) { draw(event, lane) }
        reply(lane)
        addBackgrounds()
        exchange.layOut()
    }

    private mutating func addLane(_ member: MemberID) {
        guard lanes[member] == nil else { return }
        let state = state(member)
        lanes[member] = exchange.board.lane(
            request.names[member], state.isEmpty && member == own ? "serves the client" : state)
    }

    /// Draws an event between the request and its response.
    private mutating func draw(_ event: Int, _ own: Int) {
        guard let lane = lanes[history.lanes[history.lane(of: event)].member] else { return }
        switch history.record(at: event).event {
        case .raftMessageSent(let sent):
            guard let fate = path.fates[event], fate != .merged, let flight = send(sent.message) else { break }
            claims.append(.message(fate, at: event))
            if fate != .received {
                exchange.abandon(flight, fate)
            } else if history.message(sentAt: event)?.receipt == nil {
                exchange.deliver(flight, gap: 13)
            } else {
                flights[event] = flight
            }
        case .raftMessageReceived(let received):
            // If the sender has not recorded the sending yet, the message is drawn where it arrived.
            let sending = history.partner(of: event)
            let flight = sending == nil ? send(received.message) : flights.removeValue(forKey: sending!)
            if let flight { exchange.deliver(flight, gap: 13) }
        case .readRoundStarted(let round):
            // A long index would push the text into the next lane.
            let isLong = round.commit.rawValue > 99
            let words = "commit index \(round.commit);\(isLong ? "\n" : " ")checks that it still leads"
            note(lane, exchange.place(lane, gap: isLong ? 22 : 16), words, Palette.readInk, side: .right)
        case .readRoundConfirmed:
            claims.append(
                .confirmed(history.lanes[history.lane(of: event)].member, by: path.confirming, at: event))
            let words = "a majority replied: still the leader"
            note(lane, exchange.place(lane, gap: 16), words, Palette.successInk, side: .right)
        case .readIndexKnown:
            if let first = skipped?.first { skipped = (first, max(first, number)) }
            learn(own)
        case .entriesApplied(let now):
            let applied = exchange.place(own, gap: 26)
            exchange.board.mark(own, applied, .square, Palette.entry)
            note(own, applied, "applied \(now.applied)", Palette.entry, isNumbered: false)
        default: break
        }
    }

    private mutating func send(_ message: TraceMessage) -> Exchange.Flight? {
        guard let from = lanes[message.from], let to = lanes[message.to] else { return nil }
        let isAppend = message.type == .app
        _ = exchange.place(from, gap: isAppend ? 20 : 13, .sending)
        let words = MessageWords.label(message) { _ in nil } + (isAppend ? ", commit \(message.commit)" : "")
        return exchange.flight(from: from, to: to, MessageWords.look(message), words)
    }

    private mutating func learn(_ lane: Int) {
        guard let known = history.payload(ReadIndexKnown.self, at: path.known) else { return }
        let position = exchange.place(lane, gap: 18)
        if path.queued == nil {
            note(lane, position, "the only voter, nothing to wait for:", Palette.readInk)
            let words = "commit index \(known.index), applied \(known.applied)"
            note(lane, position + 12, words, Palette.readInk, isNumbered: false)
        } else if known.applied < known.index {
            waitNumber = note(lane, position, "applied \(known.applied) < \(known.index): waits", Palette.readInk)
        } else {
            note(lane, position, "read index \(known.index), applied \(known.applied): ready", Palette.readInk)
        }
    }

    private mutating func reply(_ lane: Int) {
        if let rejected = history.payload(RequestRejected.self, at: path.rejected) { return reject(lane, rejected) }
        let begins = exchange.place(lane, gap: path.known == nil ? 20 : 32)
        if path.queued != nil { exchange.board.bar(lane, since, begins, Palette.waiting) }
        guard path.replied != nil else {
            note(lane, begins, "no response in these traces", Palette.failureInk, isNumbered: false)
            return
        }
        let ends = exchange.place(lane, gap: 40)
        exchange.work(lane, path.queued == nil ? since : begins, ends, Palette.reading)
        var value: String?
        if let range = history.payload(RangeEvaluated.self, at: path.evaluated) {
            let found = range.found == 0 ? "no key" : Lettering.counted(range.found, "key")
            let words = "reads at revision \(range.revision): \(found)"
            note(lane, (begins + ends) / 2, words, Palette.readInk, side: .right)
            if range.found == 1, path.request.rangeEnd.isEmpty { value = self.value(range) }
        }
        var words = "response"
        if let replied = history.payload(RequestCompleted.self, at: path.replied) {
            // Responses in a simulation have no size.
            let size = replied.sizeBytes == 0 ? "response" : "\(replied.sizeBytes) bytes"
            words = "\(value ?? size)  ·  revision \(replied.revision)"
        }
        exchange.deliver(exchange.flight(from: lane, to: client, Palette.readRequest.reply, words))
    }

    /// The value of the key, such as `x = 3`, from the last write that this member reported before the read.
    private func value(_ range: RangeEvaluated) -> String? {
        let end = path.evaluated ?? 0
        for event in (max(history.lanes[path.lane].events.lowerBound, end - 200_000)..<end).reversed() {
            guard let written = history.payload(RevisionWritten.self, at: event), written.key == range.key,
                written.main <= range.revision
            else { continue }
            guard written.change == .put, !written.value.isEmpty else { return nil }
            return "\(Lettering.printable(written.key, limit: 16)) = \(RequestWords.value(written, limit: 16))"
        }
        return nil
    }

    private mutating func reject(_ lane: Int, _ rejected: RequestRejected) {
        let why = RequestWords.rejection(rejected, width: exchange.board.spacing - 56)
        let words = Words(why, color: Palette.failureInk, isBold: true)
        // Start below all messages, because the arrows of lost ones end next to this lane too.
        exchange.wait(lane)
        _ = exchange.place(lane, gap: 0)
        let gap = words.height / 2 + 32
        let ends = exchange.pass(lane, gap: gap, to: client, Palette.rejection, "error \(rejected.code)").leaves
        exchange.work(lane, since, ends, path.queued == nil ? Palette.reading : Palette.waiting)
        number += 1
        exchange.note(lane, ends, words, side: .right, number: number)
    }

    private mutating func addBackgrounds() {
        exchange.board.background(client, Palette.idle)
        for (member, lane) in lanes.sorted(by: { $0.value < $1.value }) {
            let (activity, leads) = (standings[member]?.replica?.activity, standings[member]?.leads == true)
            let look =
                activity == .down
                ? Palette.down : activity == .paused ? Palette.paused : leads ? Palette.leader : Palette.follower
            claims += standings[member]?.claims ?? []
            exchange.board.background(
                lane, look.drawn(isInferred: history.isInferred(member)), classes: leads ? "role-leader" : "")
            if leads, state(member).isEmpty { exchange.board.lanes[lane].detail = "leader" }
        }
    }

    // MARK: - Comparison with a serializable read

    /// The steps that a serializable read would skip. Empty if this read did not wait for other members.
    private var comparison: [(this: String, other: String)] {
        guard path.known != nil, let skipped else { return [] }
        func marks(_ first: Int, _ last: Int) -> String {
            Lettering.circled(first) + (last > first ? " – " + Lettering.circled(last) : "")
        }
        var rows: [(this: String, other: String)] = [
            (
                "\(marks(skipped.first, skipped.last))  get a read index from the leader",
                "skips this: its result may be stale"
            )
        ]
        if let waitNumber, let queued = history.payload(ReadQueued.self, at: path.queued) {
            rows.append(
                (
                    "\(Lettering.circled(waitNumber))  wait until entry \(path.index) is applied",
                    "skips this: it reads the state after entry \(queued.applied)"
                ))
        }
        if path.replied != nil { rows.append(("\(Lettering.circled(number))  read and reply", "does the same")) }
        return rows
    }

    /// Draws the comparison. Returns the y of its lower edge.
    private func paintComparison(on canvas: inout Canvas, at corner: Point) -> Double {
        guard !comparison.isEmpty else { return corner.y }
        func width(_ words: [String]) -> Double { (words.map { Lettering.width($0, size: 9) }.max() ?? 0) + 34 }
        var sheet = Sheet(
            columns: [width(comparison.map(\.this)), width(comparison.map(\.other) + ["a serializable read"])],
            rowHeight: 17, gap: 0)
        func look(_ fill: Color) -> BoxLook { BoxLook(fill: fill, line: Palette.rule, lineWidth: 0.8) }
        let (head, plain, skip) = (look(Palette.shade), look(Palette.paper), look(Color("#FFF4E5")))
        sheet.cell(0, 0, Words("this read", isBold: true), head, alignment: .left)
        sheet.cell(1, 0, Words("a serializable read", isBold: true), head, alignment: .left)
        for (row, words) in comparison.enumerated() {
            let isSkipped = words.other.hasPrefix("skips")
            sheet.cell(0, row + 1, Words(words.this, color: Palette.readInk), plain, alignment: .left)
            sheet.cell(
                1, row + 1, Words(words.other, color: isSkipped ? Palette.voteInk : Palette.text),
                isSkipped ? skip : plain, alignment: .left)
        }
        return sheet.paint(on: &canvas, at: corner)
    }

    // MARK: - Durations

    private func waterfall(_ path: ReadPath) -> Waterfall { Self.waterfall(path, in: history) }

    static func waterfall(_ path: ReadPath, in history: CausalHistory) -> Waterfall {
        var fall = Waterfall()
        // A read without a response may still wait, so its times have no total.
        guard path.replied != nil || path.rejected != nil else { return fall }
        func add(_ name: String, _ from: Int?, _ to: Int?, _ look: BoxLook) {
            if let nanoseconds = history.elapsed(from: from, to: to) { fall.add(name, nanoseconds, look) }
        }
        if path.queued != nil {
            add("wait for the batch", path.received, path.requested ?? path.queued, Palette.busy)
            add("get the read index", path.requested ?? path.queued, path.known ?? path.rejected, Palette.waiting)
            if path.caughtUp != nil { add("wait until it is applied", path.known, path.caughtUp, Palette.waiting) }
            add("read and reply", path.caughtUp ?? path.known, path.replied, Palette.reading)
        } else {
            let name = path.rejected == nil ? "read and reply" : "check, reject"
            add(name, path.received, path.replied ?? path.rejected, Palette.reading)
        }
        add("send the response", path.replied ?? path.rejected, path.flushed, Palette.busy)
        return fall
    }

    // MARK: - The picture

    func picture(width: Int) -> Picture {
        let title = request.title ?? "Read (\(kind)): \(identity)"
        let subtitle = request.title == nil ? meaning : "\(identity)   ·   \(meaning)"
        var canvas = Canvas(title: title, subtitle: subtitle, about: about)
        var bottom = exchange.paint(on: &canvas) + 18
        var page = TextPage(title, subtitle, width: width)
        exchange.board.lines(on: &page)
        bottom = paintComparison(on: &canvas, at: Point(0, bottom)) + (comparison.isEmpty ? 0 : 18)
        if !comparison.isEmpty { page.line() }
        for row in comparison { page.paragraph("\(row.this)   -   a serializable read \(row.other)") }
        var falls = [("what this \(kind) read waited for, to scale", waterfall(path))]
        if let other {
            let number = history.record(at: other.received).sequence.rawValue
            let caption = "for comparison, to the same scale: request \(number), a serializable read"
            falls.append((caption, waterfall(other)))
        }
        let scale = falls.map(\.1.total).max() ?? 0
        for (caption, fall) in falls where fall.total > 0 {
            let corner = Point(0, bottom)
            bottom = fall.add(to: &canvas, &page, at: corner, width: 560, caption: caption, whole: scale) + 14
        }
        var footnotes = Footnotes(history)
        footnotes.reasons = ReasonWords(history: history, names: request.names).earlier(
            history.faults(at: path.received))
        return Picture(canvas, page, footnotes, below: bottom, stating: claims)
    }

    private var about: String {
        var sentences = ["A \(kind) read, \(requestText), arrives at member \(request.names[own])."]
        if path.known != nil { sentences.append("It waits for the read index, which is \(path.index).") }
        if path.caughtUp != nil { sentences.append("Then it waits until that entry is applied.") }
        if path.replied != nil { sentences.append("Then the member reads the store and replies.") }
        if path.rejected != nil { sentences.append("It is rejected.") }
        return sentences.joined(separator: " ")
    }
}
