// WritePicture.swift: one write on its way through all parts of a member, and where its time went.
//
//     client     requests     apply       raft        log         n2
//       |──put x──>█           |           |           |          |
//       |          █──propose────────────> █           |          |
//       |          |           |           █──write──> ▒ sync     |        grey: the client did not wait for this
//       |          |           |           █──append────────────> ▒
//       |          |           |           █<──────────────ack────▒        black: the client waited for this
//       |          |           █<──entry── █ commit    |          |
//       |          █<──result──█           |<─ synced ─▒          |
//       |<──ok─────█
//
// Several things happen in parallel. `WritePath` determines which of them the client waited for (RequestPaths.swift).
// Each duration is the difference of two times from the same member's clock. The time spent in the network is the
// round trip as measured by the sender, minus the time that the other member measured for its part.
//
// The client's lane has no events of its own. It shows when the member received the request and sent the response.
//
// READ NEXT  Durations.swift

import Bytes
import Identifiers
package import Trace
package import TraceModel

package struct WritePicture {
    /// Draws the newest write that matches the filter, preferably one that was answered and changed or compared keys.
    package static func draw(_ request: PictureRequest, width: Int) throws(PictureError) -> Picture {
        guard let path = choose(request) else { throw RequestChoice.missing("write", methods, request) }
        var drawing = WritePicture(request, path)
        drawing.compose()
        return drawing.picture(width: width)
    }

    /// Where the time of a write went. Empty if the trace has no times.
    package static func waterfall(_ request: PictureRequest, _ path: WritePath) -> Waterfall {
        var drawing = WritePicture(request, path)
        drawing.measure()
        return drawing.waterfall
    }

    package static let methods: Set<TraceMethod> = [
        .put, .deleteRange, .txn, .compact, .lease, .auth, .memberChange, .other,
    ]

    /// How much there is to see. The newest write with the highest weight is drawn. A member that forwards the
    /// request to the leader sees little of it. If clients write all the time, some members have not recorded yet what
    /// they did for the very newest writes.
    private static func weight(_ path: WritePath, in history: CausalHistory) -> Int {
        (path.index == .zero ? 0 : 8) + (path.replied != nil || path.rejected != nil ? 4 : 0)
            + (history.isComplete(path) ? 2 : 0) + (path.written.isEmpty && path.comparisons.isEmpty ? 0 : 1)
    }

    /// The write to draw.
    package static func choose(_ request: PictureRequest) -> WritePath? {
        var best: (path: WritePath, weight: Int)?
        for event in RequestChoice.newest(methods, request) {
            guard let path = request.history.writePath(from: event) else { continue }
            let weight = weight(path, in: request.history)
            if weight > best?.weight ?? -1 { best = (path, weight) }
            if weight == 15 { break }
        }
        return best?.path
    }

    let request: PictureRequest
    let path: WritePath
    private var history: CausalHistory { request.history }
    private var exchange = Exchange(spacing: spacing)
    private static let spacing = 152.0
    private var claims: [Claim] = []
    /// The parts of the time that the client waited.
    var waterfall = Waterfall()
    /// The event at which the last part of the waterfall ended.
    private var measured = 0
    let member: String

    // Lanes. `service` is the part of the server that receives requests and sends responses.
    var (client, service, apply, raft, log, pages) = (0, 0, 0, 0, 0, 0)
    var followerLanes: [MemberID: Int] = [:]
    /// Heights at which lanes begin to work.
    private var serviceTop = 0.0
    private var raftTop = 0.0
    /// For each disk that is working, the height where its bar begins.
    private var disks: [Int: Double] = [:]

    init(_ request: PictureRequest, _ path: WritePath) {
        self.request = request
        self.path = path
        member = request.names[request.history.lanes[path.lane].member]
    }

    // MARK: - Words

    /// `put x`. For a transaction, the changes that it made, or else its first key.
    private var command: String {
        guard path.request.method == .txn, !changes.isEmpty else {
            return RequestWords.spelled(path.request, limit: 48)
        }
        let list = changes.prefix(2).map {
            "\($0.change) \(RequestWords.key($0.key, limit: 48 / min(2, changes.count)))"
        }
        return "txn: " + list.joined(separator: ", ") + (changes.count > 2 ? ", …" : "")
    }

    private var changes: [RevisionWritten] { path.written.compactMap { history.payload(RevisionWritten.self, at: $0) } }

    /// A transaction's comparisons with their results, and the branch that it took.
    private var decision: [String] {
        guard let decided = history.payload(TxnDecided.self, at: path.compared) else { return [] }
        let all = path.comparisons.compactMap { history.payload(ComparisonEvaluated.self, at: $0) }
        // Evaluation stops at the first comparison that fails, so the last ones tell the most.
        let earlier = all.count > 4 ? ["after \(Lettering.counted(all.count - 3, "other comparison")):"] : []
        return earlier + all.suffix(all.count > 4 ? 3 : 4).map { RequestWords.comparison($0) }
            + [RequestWords.branch(decided)]
    }

    /// The request with its value, such as `put x = 3`.
    private var requestText: String {
        guard path.request.method == .put, let written = history.payload(RevisionWritten.self, at: path.written.first),
            !written.value.isEmpty
        else { return command.isEmpty ? "a request" : command }
        return "\(command) = \(RequestWords.value(written, limit: 16))"
    }

    /// The longest description of the request that fits.
    private func requestText(width: Double, size: Double) -> String {
        if Lettering.width(requestText, size: size) <= width { return requestText }
        return RequestWords.fitted(path.request, width: width, size: size, in: command)
    }

    private var revision: Revision { history.payload(EntryApplied.self, at: path.applied)?.revision ?? .zero }

    /// The request with its number, its log entry and its revision.
    private var identity: String {
        var parts = [requestText, "request \(history.record(at: path.received).sequence.rawValue)"]
        if path.index != .zero { parts.append("log entry \(entry)") }
        if revision != .zero { parts.append("revision \(revision)") }
        if path.rejected != nil { parts.append("rejected") }
        if path.overwritten != nil { parts.append("overwritten") }
        return parts.joined(separator: "  →  ")
    }

    /// The entry as term and index.
    private var entry: String { "\(path.term)/\(path.index)" }

    // MARK: - Composing

    mutating func compose() {
        addLanes()
        arrive()
        let own = [
            path.issued, path.synced, path.overwritten, path.committed, path.applyIssued ?? path.applied, path.rejected,
        ]
        for event in history.sorted(own + path.followers.flatMap { [$0.sent, $0.replyReceived] }) { draw(event) }
        endWork()
        writePages()
        layOut()
        measure()
    }

    private mutating func addLanes() {
        client = exchange.board.lane("client", requestText(width: 88, size: 8))
        // A server sends its responses with gRPC. A simulated member has no server around it.
        service = exchange.board.lane("requests", path.flushed == nil ? member : "\(member) · gRPC")
        apply = exchange.board.lane("apply", "\(member) · store")
        raft = exchange.board.lane("raft", path.term == .zero ? member : "\(member) · term \(path.term)")
        log = exchange.board.lane("log", "\(member) · disk")
        pages = path.pagesIssued == nil ? -1 : exchange.board.lane("B+tree file", "\(member) · disk")
        for follower in path.followers {
            followerLanes[follower.member] = exchange.board.lane(
                request.names[follower.member],
                history.isInferred(follower.member) ? "no trace: inferred" : "raft + log")
        }
    }

    private static let critical = ArrowLook(color: Palette.critical, width: 2.4)
    private static let noncritical = ArrowLook(color: Palette.noncritical, width: 1.3)

    private mutating func arrive() {
        // A long key would cover its neighbours. The headline shows more of it.
        let label = requestText(width: Self.spacing - 26, size: 8.5)
        serviceTop = exchange.pass(client, gap: 14, to: service, Self.critical, label).arrives
        guard path.proposed != nil else { return }
        let way = exchange.pass(service, gap: 46, to: raft, Self.critical, "propose")
        exchange.work(service, serviceTop, way.leaves, Palette.busy)
        var words = [[Run("check, assign ID", color: Palette.text)]]
        if path.id != 0 { words.append([Run(String(path.id, radix: 16), color: Palette.quiet, size: 8)]) }
        exchange.note(service, (serviceTop + way.leaves) / 2, Words(lines: words), side: .right)
        raftTop = way.arrives
        if path.appended != nil { exchange.note(raft, raftTop + 12, Words("append \(entry)"), side: .left) }
        if path.index == .zero {
            let words = Words("forwards it to the leader,\nand receives the entry", isBold: true)
            exchange.note(raft, raftTop + 12, words, side: .right)
            _ = exchange.place(raft, gap: 34)
        }
    }

    /// Draws an event after the proposal.
    private mutating func draw(_ event: Int) {
        switch history.record(at: event).event {
        case .writeIssued: disks[log] = exchange.pass(raft, gap: 17, to: log, look(isOwnDisk), "write").arrives
        case .logSynced:
            // If the client did not wait for this disk, show that below its response.
            if let replied = path.replied, event > replied { exchange.wait(raft) }
            finish(log, syncWords(path.issued, path.synced, isOwnDisk), isWaitedFor: isOwnDisk, "durable")
        case .raftMessageSent: if let other = path.followers.first(where: { $0.sent == event }) { send(other) }
        case .raftMessageReceived:
            if let other = path.followers.first(where: { $0.replyReceived == event }) { acknowledge(other) }
        case .entriesTruncated: lose()
        case .commitAdvanced: commit()
        case .requestRejected: reject()
        default: applyAndReply()
        }
    }

    private func look(_ isWaitedFor: Bool) -> ArrowLook { isWaitedFor ? Self.critical : Self.noncritical }

    /// Whether the client waited for the leader's own disk, because it completed the quorum.
    private var isOwnDisk: Bool { path.decided != nil && path.decided == path.synced }
    /// Whether the acknowledgement of this follower completed the quorum.
    private func isDecisive(_ follower: FollowerPath) -> Bool {
        path.decided != nil && path.decided == follower.replyReceived
    }

    /// The minimum height of a disk's bar, so that a note fits next to it.
    private static let diskHeight = 62.0

    /// Draws the bar of a disk, and its response. The length of the bar does not show a duration, because the lanes
    /// have no common clock.
    private mutating func finish(
        _ lane: Int, _ words: Words, isWaitedFor: Bool, _ label: String, isInferred: Bool = false
    ) {
        let start = disks.removeValue(forKey: lane) ?? exchange.place(lane, gap: 14, .prelude)
        // Messages to the other followers pass on the right of this lane, so its note is at the lower end of the bar.
        let middle = exchange.place(lane, gap: Self.diskHeight - words.height / 2, .prelude)
        exchange.note(lane, middle, words, side: lane == log ? .left : .right)
        let leaves = exchange.place(lane, gap: words.height / 2 + (lane == log ? 14 : 0), .sending)
        let bar = isWaitedFor ? Palette.syncing : Palette.working
        exchange.work(lane, start, leaves, bar.drawn(isInferred: isInferred))
        let flight = exchange.flight(from: lane, to: raft, look(isWaitedFor).reply, label, isLabelEarly: true)
        exchange.deliver(flight, gap: 17)
    }

    private mutating func send(_ follower: FollowerPath) {
        guard let lane = followerLanes[follower.member] else { return }
        let look = look(isDecisive(follower))
        claims.append(.message(follower.fate, at: follower.sent))
        if follower.fate == .received {
            return disks[lane] = exchange.pass(raft, gap: 17, to: lane, look, "append \(entry)").arrives
        }
        // The label of a lost message is above its arrow, near the sender, and needs more space there.
        _ = exchange.place(raft, gap: 21)
        let label =
            "append \(entry) to \(request.names[follower.member])"
            + (follower.fate == .notRecorded ? ": not recorded yet" : "")
        exchange.abandon(exchange.flight(from: raft, to: lane, look, label), follower.fate)
    }

    private mutating func acknowledge(_ follower: FollowerPath) {
        guard let lane = followerLanes[follower.member] else { return }
        let isLate = path.committed.map { follower.replyReceived ?? 0 > $0 } ?? false
        finish(
            lane, syncWords(follower.issued, follower.synced, isDecisive(follower)), isWaitedFor: isDecisive(follower),
            "match \(path.index)\(isLate ? " (late)" : "")", isInferred: history.isInferred(follower.member))
    }

    /// Ends the bars of parts that were still working when the trace ended or the member crashed.
    private mutating func endWork() {
        for (lane, start) in disks.sorted(by: { $0.key < $1.key }) {
            let end = exchange.place(lane, gap: Self.diskHeight)
            exchange.work(lane, start, end, Palette.working)
            let follower = path.followers.first { followerLanes[$0.member] == lane }
            let words = syncWords(follower?.issued, follower?.synced, false)
            exchange.note(lane, end - words.height / 2, words, side: lane == log ? .left : .right)
        }
        if path.proposed != nil, path.applyIssued == nil, path.applied == nil {
            exchange.work(raft, raftTop, exchange.slots.end(of: raft), Palette.busy)
        }
        guard path.replied == nil, path.rejected == nil else { return }
        exchange.wait(client)
        let words = Words("no response\nin these traces", color: Palette.failureInk)
        exchange.note(client, exchange.place(client, gap: 14), words, side: .right)
    }

    private func syncWords(_ issued: Int?, _ synced: Int?, _ isWaitedFor: Bool) -> Words {
        let sync = history.payload(LogSynced.self, at: synced)?.nanoseconds ?? 0
        let duration = sync > 0 ? Int64(clamping: sync) : history.elapsed(from: issued, to: synced)
        let lines = [sync > 0 ? "sync" : "write + sync"] + [duration.map(Waterfall.spelled)].compactMap(\.self)
        let color = isWaitedFor ? Palette.voteInk : Palette.faint
        return Words(lines: lines.map { [Run($0, color: color, isBold: isWaitedFor)] })
    }

    private mutating func lose() {
        let position = exchange.place(raft, gap: 24)
        exchange.board.mark(raft, position, .cross, Palette.failure)
        claims.append(.overwritten(path.index, path.term))
        let other = path.successor == .zero ? "an entry" : "\(path.successor)/\(path.index)"
        let words = [[Run("entry \(entry) is overwritten", isBold: true)], [Run("by \(other) of another leader")]]
        exchange.note(raft, position + 2, Words(lines: words, color: Palette.failureInk), side: .left)
    }

    private mutating func commit() {
        let position = exchange.place(raft, gap: 16)
        exchange.board.mark(raft, position, .square, Palette.successInk)
        let holders = path.holders
        if let event = path.committed {
            claims.append(.committed(path.index, path.term, on: holders, at: event))
        }
        let names = holders.map { request.names[$0] }.joined(separator: " + ")
        let why = path.followers.isEmpty ? "the only voter" : "durable on \(names)"
        let words = [[Run("commit \(path.index)", isBold: true)], [Run(why)]]
        exchange.note(raft, position + 2, Words(lines: words, color: Palette.successInk), side: .left)
    }

    private mutating func reject() {
        guard let rejected = history.payload(RequestRejected.self, at: path.rejected) else { return }
        let words = Words(RequestWords.rejection(rejected, width: Self.spacing - 36), color: Palette.failureInk)
        let begins = path.proposed == nil ? serviceTop : exchange.place(service, gap: 12)
        let way = exchange.pass(
            service, gap: words.height + 12, to: client, Self.critical.reply, "error \(rejected.code)")
        exchange.work(service, begins, way.leaves, Palette.busy)
        exchange.note(service, (begins + way.leaves) / 2, words, side: .right)
    }

    /// Draws the steps from the commit to the response.
    private mutating func applyAndReply() {
        let begins: Double
        if path.applyIssued != nil {
            begins = exchange.pass(raft, gap: 24, to: apply, Self.critical, "entry \(entry)").arrives
        } else {
            exchange.wait(apply)
            begins = exchange.place(apply, gap: 14)
        }
        exchange.work(raft, raftTop, exchange.slots.end(of: raft), Palette.busy)
        guard path.applied != nil else { return }
        let effects = effects
        let ends = exchange.place(apply, gap: max(52, effects.height + 16))
        exchange.work(apply, begins, ends, Palette.applying)
        exchange.note(apply, (begins + ends) / 2, effects, side: .right)
        guard path.replied != nil else { return }
        let back = exchange.deliver(exchange.flight(from: apply, to: service, Self.critical, "result"))
        let label = revision == .zero ? "ok" : "ok · revision \(revision)"
        let out = exchange.pass(service, gap: 26, to: client, Self.critical, label).leaves
        exchange.work(service, back, out, Palette.busy)
        if !path.watched.isEmpty {
            let words = "\(Lettering.counted(path.watched.count, "watcher")) notified"
            exchange.note(service, (back + out) / 2, Words(words), side: .right)
        }
    }

    /// What applying the entry did.
    private var effects: Words {
        var lines: [String] = []
        if let txn = history.payload(TxnDecided.self, at: path.compared) {
            let result = txn.succeeded ? "comparisons succeeded" : "comparisons failed"
            lines.append(txn.compares == 0 ? "no comparisons" : result)
        }
        if let compaction = history.payload(CompactionScheduled.self, at: path.compacted) {
            lines.append("compact up to \(compaction.revision)")
        }
        let keys = KeyNames(changes.prefix(3).map(\.key.slice))
        if !keys.prefix.isEmpty { lines.append("in \(KeyNames().name(ByteSlice(utf8: keys.prefix), limit: 20))") }
        for written in changes.prefix(3) {
            let number = "\(written.main).\(written.sub)"
            let what = written.change == .put ? "version \(written.version)" : "tombstone"
            let space = Self.spacing - 40 - Lettering.width("\(number)    \(what)", size: 9)
            let names = (4...24).reversed().lazy.map { keys.name(written.key.slice, limit: $0) }
            let key = names.first { Lettering.width($0, size: 9) <= space } ?? keys.name(written.key.slice, limit: 12)
            lines.append("\(number)  \(key)  \(what)")
        }
        if path.written.count > 3 { lines.append("and \(path.written.count - 3) more") }
        // A store always has a revision. The state machine of a Raft-only simulation has neither revisions nor keys.
        if path.written.isEmpty, path.compacted == nil {
            lines.append(revision == .zero ? "applied" : "no key changes")
        }
        return Words(lines: lines.map { [Run($0, color: Palette.successInk)] })
    }

    private mutating func writePages() {
        guard let batch = history.payload(PagesIssued.self, at: path.pagesIssued) else { return }
        // The pages are usually written after the response, so they are drawn there. The distance has no meaning.
        exchange.wait(apply)
        let arrives = exchange.pass(apply, gap: 34, to: pages, Self.noncritical, "batch \(batch.transaction)").arrives
        guard let done = history.payload(PagesDurable.self, at: path.pagesDurable) else {
            return exchange.note(pages, arrives + 4, Words("later, in a batch", color: Palette.faint), side: .right)
        }
        let ends = exchange.place(pages, gap: 40)
        exchange.work(pages, arrives, ends, Palette.working)
        let elapsed = history.elapsed(from: path.pagesIssued, to: path.pagesDurable)
        let duration = done.nanoseconds > 0 ? Int64(clamping: done.nanoseconds) : elapsed
        let words = "later, in a batch\nwrite + sync \(duration.map(Waterfall.spelled) ?? "")"
        exchange.note(pages, (arrives + ends) / 2, Words(words, color: Palette.faint), side: .left)
    }

    private mutating func layOut() {
        for lane in exchange.board.lanes.indices { exchange.board.background(lane, Palette.idle) }
        let look = BoxLook(fill: Color("#4A90C210"), line: Color("#BCD9EC"), isRounded: true)
        let parts = service...(pages < 0 ? log : pages)
        exchange.layOut { exchange, bottom in exchange.board.group(parts, -66, bottom + 8, look) }
    }

    // MARK: - Durations

    /// Adds the time from the end of the last part to an event of this member.
    private mutating func add(_ name: String, upTo event: Int?, _ look: BoxLook) {
        guard let event, event > measured, let nanoseconds = history.elapsed(from: measured, to: event) else { return }
        waterfall.add(name, nanoseconds, look)
        measured = event
    }

    mutating func measure() {
        guard history.elapsed(from: path.received, to: path.flushed ?? path.replied ?? path.rejected) != nil else {
            return
        }
        measured = path.received
        if path.rejected != nil {
            add("check, reject", upTo: path.rejected, Palette.busy)
        } else {
            add("check, batch, propose", upTo: path.proposed, Palette.busy)
            if let follower = path.decidingFollower {
                add("send to the follower", upTo: follower.sent, Palette.busy)
                measure(follower)
            } else {
                add("pass to the log writer", upTo: path.issued, Palette.busy)
                measureOwnLog()
            }
            add("commit", upTo: path.committed, Palette.busy)
            if isOwnDisk { add("wait for the disk of \(member)", upTo: path.synced, Palette.syncing) }
            let name = path.index == .zero ? "leader: commit; here: apply" : "apply"
            add(name, upTo: path.applied, Palette.applying)
            add("reply", upTo: path.replied, Palette.busy)
        }
        add("send the response", upTo: path.flushed, Palette.busy)
    }

    /// Divides the time of the log write into the sync, as measured by the writer, and everything else.
    private mutating func measureOwnLog() {
        guard let synced = path.synced, synced > measured, let all = history.elapsed(from: measured, to: synced) else {
            return
        }
        let sync = min(all, Int64(clamping: history.payload(LogSynced.self, at: synced)?.nanoseconds ?? 0))
        if sync == 0 { return add("log: write + sync", upTo: synced, Palette.syncing) }
        waterfall.add("log: wait and write", all - sync, Palette.idle)
        waterfall.add("log: sync", sync, Palette.syncing)
        measured = synced
    }

    private mutating func measure(_ follower: FollowerPath) {
        guard let replyReceived = follower.replyReceived,
            let roundTrip = history.elapsed(from: follower.sent, to: replyReceived),
            let there = history.elapsed(from: follower.received, to: follower.left)
        else { return }
        let name = request.names[follower.member]
        if history.isInferred(follower.member) {
            waterfall.add("\(name) and the network", roundTrip, Palette.syncing)
            measured = replyReceived
            return
        }
        let disk = min(there, history.elapsed(from: follower.issued, to: follower.synced) ?? 0)
        // The follower's clock may run slightly faster than the leader's. Its part must not exceed the round trip.
        let inside = min(there, roundTrip)
        waterfall.add("network to \(name) and back", roundTrip - inside, Palette.idle)
        waterfall.add("\(name): log write + sync", min(disk, inside), Palette.syncing)
        waterfall.add("\(name): everything else", inside - min(disk, inside), Palette.busy)
        measured = replyReceived
    }

    // MARK: - The picture

    func picture(width: Int) -> Picture {
        let meaning =
            "black = the client waited for it   ·   grey = the client did not wait   ·   yellow = disk"
            + (waterfall.total > 0 ? "   ·   each duration is measured by one member's clock" : "")
        // If the picture has a title from a scenario, the subtitle names the write.
        let subtitle = request.title == nil ? meaning : "\(identity)   ·   \(meaning)"
        var canvas = Canvas(title: request.title ?? "Write: \(identity)", subtitle: subtitle, about: about)
        var page = TextPage(canvas.title, subtitle, width: width)
        var footnotes = Footnotes(history)
        footnotes.reasons = ReasonWords(history: history, names: request.names).earlier(
            history.faults(at: path.received))
        let board = exchange.board
        board.lines(on: &page)
        let (lanes, right) = (exchange.paint(on: &canvas), board.x(of: board.lanes.count - 1) + 50)
        let bottom = addDecision(to: &canvas, &page, below: lanes)
        let end = waterfall.add(
            to: &canvas, &page, at: Point(0, bottom + 18), width: max(560, right),
            caption: "what the request waited for in \(member), to scale")
        return Picture(canvas, page, footnotes, below: end, stating: claims)
    }

    /// A comparison is too long for a note between two lanes. Returns the lower edge of its frame.
    private func addDecision(to canvas: inout Canvas, _ page: inout TextPage, below top: Double) -> Double {
        guard !path.comparisons.isEmpty, case let lines = decision, !lines.isEmpty else { return top }
        page.line()
        for line in lines { page.paragraph(line, .bold, indent: 2) }
        let words = Words(lines.joined(separator: "\n"), size: 11, isBold: true)
        let (width, height) = (words.width + 24, words.height + 14)
        let middle = top + 12 + height / 2
        canvas.box(at: Point(width / 2, middle), width: width, height: height, Palette.frame, isGround: true)
        canvas.text(words, at: Point(10, middle))
        return top + 12 + height
    }

    private var about: String {
        var sentences = ["\(requestText) arrives at member \(member)."]
        if path.index != .zero {
            sentences.append("It becomes entry \(path.index) of term \(path.term).")
        }
        if path.overwritten != nil {
            sentences.append("Another leader overwrites it, so this write never takes effect.")
        }
        if let follower = path.decidingFollower {
            sentences.append("The acknowledgement of \(request.names[follower.member]) completes the quorum.")
        } else if path.synced != nil {
            sentences.append("It is committed when the member's own log is durable.")
        }
        if !path.comparisons.isEmpty { sentences += decision.map { $0 + "." } }
        if revision != .zero { sentences.append("Applying it gives revision \(revision).") }
        if waterfall.total > 0 {
            sentences.append("From arrival to response it takes \(Waterfall.spelled(waterfall.total)).")
            sentences += waterfall.stretches.map { "\($0.name): \(Waterfall.spelled($0.nanoseconds))." }
        }
        return sentences.joined(separator: " ")
    }
}
