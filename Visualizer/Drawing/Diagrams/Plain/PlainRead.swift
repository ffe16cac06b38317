// PlainRead.swift: what did this read return, and why could the client trust it?
//
// READ NEXT  ElectionTurns.swift

import Bytes
import Identifiers
import Trace
import TraceModel

struct PlainRead {
    private let words: PlainWords
    private let path: ReadPath
    private let asked: MemberID
    /// The member that checked its leadership, or else the leader that the member of the read knew.
    private let leader: MemberID
    private let columns: RequestColumns
    private var picture = PlainPicture()
    private var history: CausalHistory { words.history }

    static func draw(_ request: PictureRequest) throws(PictureError) -> PlainPicture {
        let words = PlainWords(request)
        let paths = request.subjects([.range]).compactMap(words.history.readPath)
        if paths.isEmpty { throw RequestChoice.missing("read", [.range], request) }
        let (path, others) = try request.choose(among: paths) { path in
            let isOver = path.replied != nil || path.rejected != nil || words.isLongAgo(path.received)
            return !isOver ? 1 : path.queued == nil ? 2 : path.known == nil ? 4 : 3
        } title: {
            "`\(RequestWords.spelled($0.request))` at \(words.names[words.member(at: $0.received)])\($0.replied == nil ? ", without a result" : "")."
        }
        var read = PlainRead(path, words)
        read.compose()
        if request.prefersLatest, path.known != nil { words.addLossOfLeader(after: path.received, to: &read.picture) }
        read.picture.others = others
        return read.picture
    }

    private init(_ path: ReadPath, _ words: PlainWords) {
        let asked = words.member(at: path.received)
        let question = path.messages.compactMap(words.history.content).last { $0.type == .readIndex }
        let leader = path.roundStarted.map(words.member) ?? question?.to ?? words.leader(knownAt: path.received)
        let lost = Self.receivers(of: .heartbeat, path, words.history, isLost: true)
        columns = RequestColumns(words, at: path.received, leader: leader) {
            path.confirming.contains($0) ? 0 : lost.contains($0) ? 2 : 1
        }
        (self.words, self.path, self.asked, self.leader) = (words, path, asked, leader)
    }

    private static func receivers(
        of type: TraceMessageType, _ path: ReadPath, _ history: CausalHistory, isLost: Bool = false
    ) -> [MemberID] {
        let messages = path.messages.filter { !isLost || path.fates[$0] == .lost }
        return messages.compactMap(history.content).filter { $0.type == type }.map(\.to)
    }

    private mutating func compose() {
        let name = words.names[asked]
        picture.heads = columns.heads
        if path.request.serializable {
            picture.summary = ["\(name) asked no other member, so the result may be out of date."]
            picture.step(
                "The client asked \(name) for a serializable read, which accepts old data.",
                RequestColumns.request("read"))
        } else if columns.voters == [asked] {
            picture.summary = ["\(name) is the only voting member, so no other can have newer data."]
            picture.step("The client asked \(name).", RequestColumns.request("read"))
        } else {
            picture.step(
                "The client asked \(name), which cannot know alone whether its data is the newest.",
                RequestColumns.request("read"))
            ask()
            confirm()
        }
        picture.summary += columns.troubleSentences
        reply()
    }

    private mutating func ask() {
        let questions = Self.receivers(of: .readIndex, path, history)
        guard asked != leader, questions.contains(leader) else { return }
        let isLost = Self.receivers(of: .readIndex, path, history, isLost: true) == questions
        let rows = columns.arrow("how far?", from: asked, to: [leader], lost: isLost ? [leader] : [])
        picture.steps.append(
            .init(sentence: "It asked the leader how far the log, the list of all writes, is committed.", rows: rows))
    }

    private mutating func confirm() {
        let name = words.names[leader]
        let agreeing = Set(path.confirming + [leader]).filter(columns.voters.contains).sorted()
        let share = "\(agreeing.count) of \(columns.voters.count)"
        picture.summary = [
            path.known == nil
                ? "\(words.names[asked]) could not make sure that its data was the newest, so it returned none."
                : "The result is up to date: \(words.names[asked]) first made sure that it had every committed (final) write."
        ]
        guard path.roundStarted != nil else { return }
        let (all, lost) = (
            Self.receivers(of: .heartbeat, path, history), Self.receivers(of: .heartbeat, path, history, isLost: true)
        )
        let question = columns.arrow("do I lead?", from: leader, to: all, lost: lost)
        picture.steps.append(
            .init(sentence: "The others might have elected a new leader, so \(name) asked them.", rows: question))
        let replies = columns.replies("yes", from: agreeing, to: leader)
        guard let confirmed = path.roundConfirmed else {
            let row = PlainPicture.Row(tiles: [columns.column(leader): .fault(share)])
            let sentence = "With itself, \(name) counted \(share) members. It needed a majority, \(columns.majority)."
            return picture.steps.append(.init(sentence: sentence, rows: replies + [row]))
        }
        let row = PlainPicture.Row(tiles: [
            columns.column(leader): .filled("still leader", columns.replicas[leader]?.term ?? .zero)
        ])
        let sentence = "With itself, \(name) counted \(share), a majority. So no newer leader had committed any write."
        picture.steps.append(.init(sentence: sentence, rows: replies + [row]))
        picture.claims.append(.confirmed(leader, by: path.confirming, at: confirmed))
    }

    private mutating func reply() {
        let (name, command) = (words.names[asked], "`\(RequestWords.spelled(path.request, limit: 48))`")
        if asked != leader, path.known != nil, !path.request.serializable {
            let wait =
                path.caughtUp == nil ? "\(name) had that much already." : "\(name) waited until it had that much."
            let rows = columns.arrow("entry \(path.index)", from: leader, to: [asked], isReply: true)
            picture.steps.append(.init(sentence: "The leader replied: up to entry \(path.index). \(wait)", rows: rows))
        }
        let time = words.time(" after ", from: path.received, to: path.replied ?? path.rejected)
        if let error = words.error(replied: path.replied, rejected: path.rejected) {
            picture.answer = "\(command) ended with an error\(time)."
            if path.known != nil { picture.summary = columns.troubleSentences }
            picture.step("The client got \(error).", RequestColumns.response("error"))
        } else if path.replied == nil {
            picture.answer = "\(command) got no reply."
            if path.known != nil { picture.summary = columns.troubleSentences }
            picture.step("The traces show no reply to the client.", .init(tiles: [0: .fault("no reply")]))
        } else {
            picture.answer = "\(command) \(result(time))."
            if path.request.revision != .zero {
                picture.summary = ["The client asked for the data of an earlier time."]
            }
            picture.step(
                "\(name) answered from its own copy of the data. A read adds nothing to the log.",
                RequestColumns.response("result"))
        }
    }

    /// The trace of a read has no value. It comes from the key's last write, if no revision since then is missing.
    private func result(_ time: String) -> String {
        guard let event = path.evaluated, let range = history.payload(RangeEvaluated.self, at: event) else {
            return "returned its result" + time
        }
        if range.found == 0, range.returned == 0 {
            let key = range.rangeEnd.isEmpty ? "`\(RequestWords.key(range.key, limit: 48))`" : "such a key"
            return "found\(time) that \(key) \(path.request.revision == .zero ? "does" : "did") not exist"
        }
        let space = history.state(at: history.cut(through: event)).keyspaces[asked]
        guard range.returned > 0, range.rangeEnd.isEmpty, let space,
            let record = space.record(of: range.key.slice, at: range.revision),
            case let since = Set(
                space.records.map(\.written.main).filter { $0 > record.written.main && $0 <= range.revision }),
            Int64(since.count) == range.revision.rawValue &- record.written.main.rawValue
        else { return "returned " + Lettering.counted(range.returned, "key") + time }
        return "returned `\(PlainWords.value(record.written))`" + time
    }
}
