// PlainWrite.swift: did this write succeed, and which disks decided that?
//
// READ NEXT  PlainRead.swift

import Identifiers
import Trace
import TraceModel

struct PlainWrite {
    private let words: PlainWords
    /// The write at the member that received it, and at the leader. They differ if it was forwarded.
    private let path: WritePath
    private let led: WritePath
    private let leader: MemberID
    private let columns: RequestColumns
    /// The voters whose copies the leader counted: until the commit, or else at all.
    private let holders: [MemberID]
    /// Whether this leader committed the entry. A later one may have done so, too.
    private let isCommitted: Bool
    private var picture = PlainPicture()
    private var history: CausalHistory { words.history }

    static func draw(_ request: PictureRequest) throws(PictureError) -> PlainPicture {
        let words = PlainWords(request)
        let ofKeys = request.subjects([.put, .deleteRange, .txn])
        let paths = (ofKeys.isEmpty ? request.subjects(WritePicture.methods) : ofKeys).compactMap(
            words.history.writePath)
        if paths.isEmpty { throw RequestChoice.missing("write", WritePicture.methods, request) }
        let (path, others) = try request.choose(among: paths) { path in
            if path.proposed == nil { return 0 }
            return path.overwritten != nil
                ? 4 : path.replied != nil ? 2 : path.rejected != nil || words.isLongAgo(path.received) ? 3 : 1
        } title: {
            answer($0, words)
        }
        var write = PlainWrite(path, words)
        write.compose()
        if request.prefersLatest, write.isCommitted { words.addLossOfLeader(after: path.received, to: &write.picture) }
        write.picture.others = others
        return write.picture
    }

    private init(_ path: WritePath, _ words: PlainWords) {
        let led = words.history.leaderPath(of: path) ?? path
        let leader = led.index == .zero ? words.leader(knownAt: path.received) : words.history.lanes[led.lane].member
        let isCommitted = words.history.isCommittedByItsLeader(led)
        let counted = isCommitted ? led.holders : led.knownCopies(leader: leader)
        let columns = RequestColumns(words, at: path.received, leader: leader) { member in
            guard let follower = led.followers.first(where: { $0.member == member }) else { return 4 }
            return counted.contains(member) ? 0 : follower.synced != nil ? 1 : follower.fate == .lost ? 3 : 2
        }
        (self.words, self.path, self.led, self.leader) = (words, path, led, leader)
        (self.isCommitted, self.columns, holders) = (isCommitted, columns, counted.filter(columns.voters.contains))
    }

    private static func answer(_ path: WritePath, _ words: PlainWords) -> String {
        let command = "`\(words.command(path))`"
        if words.error(replied: path.replied, rejected: path.rejected) != nil {
            return
                "\(command) ended with an error\(words.time(" after ", from: path.received, to: path.rejected ?? path.replied))."
        }
        if path.replied == nil { return "\(command) got no reply." }
        return "\(command) succeeded\(words.time(" in ", from: path.received, to: path.replied))."
    }

    private mutating func compose() {
        let asked = words.member(at: path.received)
        picture.heads = columns.heads
        picture.answer = Self.answer(path, words)
        var (sentence, rows) = (
            "The client sent its write to \(words.names[asked]).", [RequestColumns.request("write")]
        )
        if path.proposed != nil, path.index == .zero {
            sentence += " A follower passes writes on to the leader."
            if asked != leader { rows += columns.arrow("write", from: asked, to: [leader]) }
        }
        picture.steps = [.init(sentence: sentence, rows: rows)]
        if led.index != .zero {
            send()
            store()
            count()
        } else if path.proposed == nil {
            picture.summary = ["It did not become an entry of the log, the list of writes that all members share."]
        } else {
            picture.summary = ["The traces do not show what a leader did with it."]
        }
        picture.summary += columns.troubleSentences
        reply()
    }

    private mutating func send() {
        let (sent, lost) = (led.followers.map(\.member), led.followers.filter { $0.fate == .lost }.map(\.member))
        let entry = PlainPicture.Row(tiles: [
            columns.column(leader): .outlined("entry \(led.index)", led.term, isDurable: false)
        ])
        let sentence = "The leader added it to its log, the list of all writes, as entry \(led.index)"
        let rows = [entry] + columns.arrow("entry \(led.index)", from: leader, to: sent, lost: lost)
        picture.steps.append(.init(sentence: sentence + (sent.isEmpty ? "." : ", and sent out copies."), rows: rows))
        picture.claims += led.followers.filter { $0.fate == .lost }.map { .message(.lost, at: $0.sent) }
    }

    private mutating func store() {
        var row = PlainPicture.Row()
        let stored = led.followers.filter { $0.synced != nil }.map(\.member)
        let late = isCommitted ? stored.filter { !led.holders.contains($0) && columns.voters.contains($0) } : []
        for column in columns.columns(late) where !columns.columns(columns.absent).contains(column) {
            row.tiles[column] = .quiet("on disk, not waited for")
        }
        for column in columns.columns(holders) { row.tiles[column] = .outlined("on disk", led.term) }
        if !holders.contains(leader), columns.voters.contains(leader) {
            row.tiles[columns.column(leader)] = .quiet(led.synced == nil ? "not on disk" : "on disk only later")
        }
        var sentence =
            holders.isEmpty
            ? "No disk reported that it had the entry." : "\(words.list(holders)) wrote the entry to disk."
        if isCommitted, holders.count < columns.voters.count {
            sentence += " The leader did not wait for \(holders.contains(leader) ? "more" : "its own disk")."
        }
        picture.step(sentence, row)
    }

    private mutating func count() {
        let share = "\(holders.count) of \(columns.voters.count)"
        let (replies, column) = (columns.replies("I have it", from: holders, to: leader), columns.column(leader))
        guard isCommitted, let committed = led.committed else {
            picture.summary = ["The leader knew of a copy on \(share) disks, and needed \(columns.majority)."]
            let sentence =
                "A write is committed (final) only when a majority of the members, \(columns.majority) of \(columns.voters.count), has it on disk."
            let tile = PlainPicture.Tile.fault("\(share)\ncopies")
            return picture.steps.append(.init(sentence: sentence, rows: replies + [.init(tiles: [column: tile])]))
        }
        let isAlone = columns.voters.count == 1
        picture.summary = [
            isAlone
                ? "It was committed (final) when the only member had it on disk."
                : "It was committed (final) when \(share) members, a majority, had it on disk."
        ]
        let sentence =
            isAlone
            ? "One member is its own majority, so the entry was committed."
            : "\(share) is a majority, so the entry was committed: every later leader will have it."
        picture.steps.append(
            .init(sentence: sentence, rows: replies + [.init(tiles: [column: .filled("committed", led.term)])]))
        picture.claims.append(.committed(led.index, led.term, on: led.holders, at: committed))
    }

    private mutating func reply() {
        let error = words.error(replied: path.replied, rejected: path.rejected)
        if error == nil, let completed = history.payload(RequestCompleted.self, at: path.replied) {
            var sentence = led.index != .zero && !isCommitted ? "A later leader committed it. " : ""
            let nothing =
                path.request.method == .deleteRange
                ? "No such key existed, so nothing was deleted." : "The request changed no key."
            sentence +=
                path.written.isEmpty
                ? nothing + " The client got its reply."
                : "\(led.index == .zero ? "The data changed" : "Only then did the data change"). Changes are numbered: this is revision \(completed.revision)."
            return picture.step(
                sentence, RequestColumns.response(path.written.isEmpty ? "OK" : "OK, revision \(completed.revision)"))
        }
        if let error { picture.step("The client got \(error).", RequestColumns.response("error")) }
        let column = columns.column(leader)
        let applied = led.index == .zero ? nil : history.appliedTerm(at: led.index)
        if let applied, applied != led.term {
            let sentence = "A new leader committed another entry \(led.index), so this write never takes effect."
            picture.step(sentence, .init(tiles: [column: .fault("discarded")]))
            picture.claims.append(.overwritten(led.index, led.term))
        } else if applied != nil {
            let sentence = "The entry took effect, although the client got no confirmation."
            picture.step(sentence, .init(tiles: [column: .neutral("took effect")]))
        } else if path.proposed != nil {
            let sentence = "So far, the write is undecided: it may still take effect, or be discarded."
            picture.step(sentence, .init(tiles: [column: .neutral("undecided")]))
        }
    }
}
