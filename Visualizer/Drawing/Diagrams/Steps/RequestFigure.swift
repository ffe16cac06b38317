// RequestFigure.swift: what the pictures of a write and of a read share: the subject, the columns and the client.
//
//     client   [the member that received the request]   leader   members that counted   others
//
// If there are too many members for a level, those with the same part share a column.
//
// READ NEXT  WriteSteps.swift

import Identifiers
import Trace
import TraceModel

struct RequestFigure {
    private(set) var columns = Columns(groups: [[]])
    private(set) var heads = [StepPicture.Tile(text: "client", isBold: true)]
    /// What was wrong with members when the request arrived, as sentences.
    private(set) var troubles: [String] = []

    /// `part` tells members apart that must not share a column, and orders them.
    init(_ members: Participants, _ words: PlainWords, part: (MemberID) -> String) {
        let leader = members.leader
        let first = members.asked == leader ? [leader] : [members.asked, leader]
        let others = Set(members.voters + members.learners).subtracting(first).sorted {
            (part($0), words.names[$0]) < (part($1), words.names[$1])
        }
        func role(_ member: MemberID) -> String {
            if members.replicas.values.leader?.member == member { return "leader" }
            return members.learners.contains(member) ? "learner" : "follower"
        }
        let isCrowded = words.level != .details && others.count > (words.level == .plain ? 2 : 4)
        columns.groups += first.map { [$0] }
        for member in others {
            let alike = columns.groups.indices.dropFirst(1 + first.count).first { column in
                let other = columns.groups[column][0]
                return part(other) == part(member) && members.trouble(of: other) == members.trouble(of: member)
                    && role(other) == role(member)
            }
            if isCrowded, let alike { columns.groups[alike].append(member) } else { columns.groups.append([member]) }
        }
        for group in columns.groups.dropFirst() {
            let name = words.names.list(group)
            let trouble = members.trouble(of: group[0]).map(words.names.label)
            if let replica = members.replicas[group[0]], group.count == 1, replica.role == .leader,
                replica.activity != .down
            {
                let role = members.isReplaced(replica) ? "old leader" : "leader"
                let title = words.say("\(name)\n\(role)", or: "\(name), \(role)\nterm \(replica.term)")
                heads.append(.filled(title + (trouble.map { "\n" + $0 } ?? ""), replica.term))
            } else {
                let roles = role(group[0]) + (group.count > 1 ? "s" : "")
                heads.append(
                    trouble.map { .fault("\(name)\n\($0)") } ?? .neutral(group == [leader] ? name : "\(name)\n\(roles)")
                )
            }
        }
        let obstacles = members.obstacles.filter { (first + others).contains($0.key) }
        troubles = words.clauses(obstacles, towards: leader).map(PlainWords.sentence)
        if members.isLeaderless, members.voters.count > 1 {
            troubles.append("When the request arrived, the cluster had no leader.")
        }
    }

    static func request(_ label: String) -> StepPicture.Row {
        .init(messages: .init(label: label, hub: 0, fates: [1: .received]))
    }

    static func response(_ label: String) -> StepPicture.Row {
        .init(messages: .init(label: label, hub: 1, fates: [0: .received], look: Palette.message.reply))
    }
}

extension ClientReply {
    var verb: String {
        switch self {
        case .success: "succeeded"
        case .failure: "ended with an error"
        case .missing: "got no reply"
        }
    }
}

extension ClientRequest {
    var time: String { nanoseconds.map { (reply == .success ? " in " : " after ") + PlainWords.duration($0) } ?? "" }
}

extension StepPicture {
    /// The last step of a request, unless the trace shows its success.
    mutating func end(with reply: ClientReply, isRecorded: Bool) {
        switch reply {
        case .failure(let message) where isRecorded:
            step("The client got \(PlainWords.error(message)).", RequestFigure.response("error"))
        case .failure(let message):
            step("The client ended with \(PlainWords.error(message)).", Row(tiles: [0: .fault("error")]))
        case .success: step("The client got its reply. The traces lack that part.", Row(tiles: [0: .neutral("OK")]))
        case .missing: step("The traces show no reply to the client.", Row(tiles: [0: .fault("no reply")]))
        }
    }

    /// A request that the user typed, and that is in no trace.
    fileprivate init(unrecorded typed: TypedRequest, _ words: PlainWords) {
        let history = words.history
        let faults = history.faults(during: typed)
        let members = words.names.members
        let reason =
            history.mayContinue
            ? "It is not in the part of the traces that was read." : "No member recorded its arrival."
        self.init(answer: "`\(PlainWords.command(typed))` \(typed.reply.verb). \(reason)")
        // A prompt knows the message of its own errors, and not of those of etcdctl.
        if case .failure(_?) = typed.reply {
            summary = ["The prompt sends a request only when it has found a leader."]
        } else if typed.reply.isFailure {
            summary = members.filter { words.names[$0] == typed.endpoints }.map {
                "The client tried only \(words.names[$0])."
            }
            summary.append("A member serves clients only if it runs, and has found a leader since its start.")
        }
        heads = (["client"] + members.map { words.names[$0] }).map { Tile(text: $0, isBold: true) }
        var row = Row()
        for (place, member) in members.enumerated() {
            row.tiles[place + 1] = history.obstacle(of: member, during: typed).map { .fault(words.names.label($0)) }
        }
        if !faults.isEmpty { step("Earlier, \(PlainWords.list(words.beginnings(of: faults, leader: nil))).", row) }
        if let place = members.firstIndex(where: { words.names[$0] == typed.endpoints }),
            let obstacle = history.obstacle(of: members[place], during: typed),
            [.down, .removed].contains(obstacle), typed.reply.isFailure
        {
            let name = words.names[members[place]]
            summary = ["The client tried only \(name), which was \(words.names.label(obstacle))."]
            let attempt = Row(messages: .init(label: "request", hub: 0, fates: [place + 1: .lost]))
            // A prompt no longer knows the address of a member that was removed.
            if obstacle == .down { step("The client tried to reach \(name).", attempt) }
        }
        end(with: typed.reply, isRecorded: false)
    }
}

extension PictureRequest {
    /// Finds the requests that a picture can be about, and passes them to `draw`, oldest first. At a prompt, that is only
    /// the last one. Hidden keys, and the later sets of `methods`, count only if there are no other requests.
    func drawRequest(
        _ noun: String, _ methods: [Set<TraceMethod>], draw: ([Int]) throws(PictureError) -> StepPicture
    ) throws(PictureError) -> StepPicture {
        let all = Set(methods.joined())
        let wall = { (event: Int) in history.time(of: event)?.wall ?? 0 }
        let typed = history.typedRequests.last { typed in
            all.contains(typed.method)
                && filter.keys.allSatisfy { typed.words.dropFirst().first?.hasPrefix($0) == true }
        }
        var unhidden = self
        unhidden.filter.hiddenKeys = []
        if let typed {
            let own = history.requests([typed.method]).filter { history.typedRequest(at: $0) == typed }
            let later = newest(methods[0]).filter {
                wall($0) > typed.time.upperBound && history.typedRequest(at: $0) == nil
            }
            guard let last = (own + later).max(by: { wall($0) < wall($1) }) else {
                return StepPicture(unrecorded: typed, PlainWords(self))
            }
            var picture = try draw([last])
            if !later.isEmpty {
                picture.summary.append(
                    "Another client sent this \(noun), after your `\(PlainWords.command(typed))`.")
            }
            return picture
        }
        for wanted in methods {
            let own = newest(wanted).sorted {
                (history.moment(of: $0), $0) < (history.moment(of: $1), $1)
            }
            if !own.isEmpty { return try draw(prefersLatest ? own.suffix(1) : own) }
            let hidden = unhidden.newest(wanted)
            if !hidden.isEmpty { return try draw(hidden.prefix(20).reversed()) }
        }
        if history.requests(all).isEmpty { throw PictureError("these traces contain no \(noun)") }
        throw PictureError("no \(noun) in these traces matches the filter")
    }
}
