// PlainRequests.swift: what the plain pictures of a write and of a read share: the choice, and the columns.
//
//     client   [the member that received the request]   leader   members that counted   others
//
// If there are more than two other members, those with the same part share a column.
//
// READ NEXT  PlainWrite.swift

import Identifiers
import Trace
import TraceModel

struct RequestColumns {
    /// The members of each column. The first one is the client's.
    private(set) var groups: [[MemberID]] = [[]]
    private(set) var heads = [PlainPicture.Tile(text: "client", isBold: true)]
    /// What was wrong with members when the request arrived, as clauses.
    private(set) var troubles: [String] = []
    /// Members that were down, frozen or cut off, and did not count. What they received much later is not drawn.
    private(set) var absent: [MemberID] = []
    let voters: [MemberID]
    let replicas: [MemberID: Replica]

    /// `part` tells members apart that must not share a column, and orders them. It is 0 for those that counted.
    init(_ words: PlainWords, at arrival: Int, leader: MemberID, part: (MemberID) -> Int) {
        let replicas = words.history.state(at: words.history.cut(through: arrival)).replicas
        let (asked, faults) = (words.member(at: arrival), words.faults(at: arrival))
        let learners = replicas[leader]?.configuration.learners ?? []
        self.replicas = replicas
        voters = words.voters(of: replicas[leader])
        let first = asked == leader ? [leader] : [asked, leader]
        let others = Set(voters + learners).subtracting(first).sorted {
            (part($0), words.names[$0]) < (part($1), words.names[$1])
        }
        let obstacle = { (member: MemberID) in words.obstacle(of: member, towards: leader, among: faults) }
        let role = { (member: MemberID) in learners.contains(member) ? "learner" : "follower" }
        absent = others.filter { part($0) != 0 && obstacle($0)?.isOfDisk == false }
        groups += first.map { [$0] }
        for member in others {
            let alike = groups.indices.dropFirst(1 + first.count).first { column in
                let other = groups[column][0]
                return part(other) == part(member) && obstacle(other) == obstacle(member) && role(other) == role(member)
            }
            if others.count > 2, let alike { groups[alike].append(member) } else { groups.append([member]) }
        }
        for group in groups.dropFirst() {
            let name = group.map { words.names[$0] }.joined(separator: " ")
            let trouble = obstacle(group[0])?.rawValue
            if let replica = replicas[leader], group == [leader], replica.role == .leader {
                heads.append(.filled("\(name)\nleader" + (trouble.map { "\n" + $0 } ?? ""), replica.term))
            } else {
                let plain = group == [leader] ? "" : "\n" + role(group[0]) + (group.count > 1 ? "s" : "")
                heads.append(trouble.map { .fault("\(name)\n\($0)") } ?? .neutral(name + plain))
            }
        }
        troubles = Obstacle.allCases.compactMap { kind in
            let members = (first + others).filter { obstacle($0) == kind }
            return members.isEmpty
                ? nil : words.clause(kind, of: members) + (kind == .cutOff ? " from \(words.names[leader])" : "")
        }
    }

    var majority: Int { voters.count / 2 + 1 }
    var troubleSentences: [String] { troubles.map(PlainWords.sentence) }

    func column(_ member: MemberID) -> Int { groups.firstIndex { $0.contains(member) } ?? 1 }

    func columns(_ members: [MemberID]) -> [Int] {
        groups.indices.filter { groups[$0].contains(where: members.contains) }
    }

    /// A row with messages between one member and others. No row if none of them has a column.
    func arrow(
        _ label: String, from member: MemberID, to others: [MemberID], lost: [MemberID] = [], isReply: Bool = false
    ) -> [PlainPicture.Row] {
        let arrow = PlainPicture.Arrow(
            label: label, hub: column(member),
            others: columns(others.filter { lost.contains($0) || !absent.contains($0) }), isReply: isReply,
            lost: columns(lost))
        return arrow.others.isEmpty ? [] : [PlainPicture.Row(arrow)]
    }

    func replies(_ label: String, from others: [MemberID], to member: MemberID) -> [PlainPicture.Row] {
        let hub = column(member)
        let senders = columns(others).filter { $0 != hub }
        return [senders.filter { $0 < hub }, senders.filter { $0 > hub }].filter { !$0.isEmpty }.map {
            PlainPicture.Row(PlainPicture.Arrow(label: label, hub: hub, others: $0, isInward: true, isReply: true))
        }
    }

    static func request(_ label: String) -> PlainPicture.Row {
        .init(PlainPicture.Arrow(label: label, hub: 0, others: [1]))
    }

    static func response(_ label: String) -> PlainPicture.Row {
        .init(PlainPicture.Arrow(label: label, hub: 1, others: [0], isReply: true))
    }
}

extension PictureRequest {
    /// The requests that a plain picture can be about, oldest first. At a prompt, that is the user's last one. Hidden keys
    /// count only if there are no others.
    func subjects(_ methods: Set<TraceMethod>) -> [Int] {
        let own = RequestChoice.newest(methods, self)
        if !own.isEmpty { return own.prefix(prefersLatest ? 1 : own.count).reversed() }
        var all = self
        all.filter.hiddenKeys = []
        return RequestChoice.newest(methods, all).prefix(20).reversed()
    }
}

extension PlainWords {
    /// The leader that the member of an event knew. The member itself if it knew none.
    func leader(knownAt event: Int) -> MemberID {
        let known = history.state(at: history.cut(through: event)).replicas[member(at: event)]?.leader ?? .none
        return known == .none ? member(at: event) : known
    }

    /// The error that a client got, if it got one.
    func error(replied: Int?, rejected: Int?) -> String? {
        if let rejection = history.payload(RequestRejected.self, at: rejected) {
            return "the error `\(Lettering.shortened(Lettering.printable(rejection.why), limit: 90))`"
        }
        return history.payload(RequestCompleted.self, at: replied).flatMap { $0.code == 0 ? nil : "an error" }
    }
}
