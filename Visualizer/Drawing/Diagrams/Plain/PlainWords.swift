// PlainWords.swift: members, times, commands and faults in the words of the plain pictures.
//
// READ NEXT  PlainText.swift

import Bytes
import Identifiers
import Trace
import TraceModel

/// What keeps a member from working with another one. The raw value is its label.
enum Obstacle: String, CaseIterable {
    case down, frozen
    case cutOff = "cut off"
    case hangingDisk = "disk hangs"
    case slowDisk = "slow disk"

    var isOfDisk: Bool { self == .hangingDisk || self == .slowDisk }
}

struct PlainWords {
    let history: CausalHistory
    let names: MemberNames

    init(_ request: PictureRequest) { (history, names) = (request.history, request.names) }

    func member(at event: Int) -> MemberID { history.lanes[history.lane(of: event)].member }

    /// The earlier events of the same process, newest first.
    func events(before event: Int, limit: Int) -> some Collection<Int> {
        (history.lanes[history.lane(of: event)].events.lowerBound..<event).suffix(limit).reversed()
    }

    /// `a, b and c`.
    static func list(_ words: [String]) -> String {
        words.count < 2 ? words.joined() : words.dropLast().joined(separator: ", ") + " and " + (words.last ?? "")
    }

    func list(_ members: [MemberID]) -> String { Self.list(Set(members).map { names[$0] }.sorted()) }

    /// `the leader n1`, or `n1 (the leader) and n2`.
    private func list(_ members: [MemberID], leader: MemberID?) -> String {
        guard let leader, members.contains(leader) else { return list(members) }
        let others = members.filter { $0 != leader }.map { names[$0] }.sorted()
        return others.isEmpty ? "the leader \(names[leader])" : Self.list(["\(names[leader]) (the leader)"] + others)
    }

    static func sentence(_ clause: String) -> String {
        // A name keeps its spelling.
        (clause.hasPrefix("the ") ? "T" + clause.dropFirst() : clause) + "."
    }

    /// `0.4 ms`, `31 ms` or `1.2 s`.
    static func duration(_ nanoseconds: Int64) -> String {
        let milliseconds = Double(max(0, nanoseconds)) / 1e6
        if milliseconds >= 999.5 {
            return Lettering.decimal(milliseconds / 1000, milliseconds < 100_000 ? 1 : 0) + " s"
        }
        return Lettering.decimal(milliseconds, milliseconds < 10 ? 1 : 0) + " ms"
    }

    /// The time between two events, with words around it. Empty if the trace has no times.
    func time(_ prefix: String, from start: Int?, to end: Int?, _ suffix: String = "") -> String {
        guard history.hasTimes, let start, let end else { return "" }
        return prefix + Self.duration(history.moment(of: end) &- history.moment(of: start)) + suffix
    }

    /// The voters, as far as a member knows them. If the trace does not say, all members.
    func voters(of replica: Replica?) -> [MemberID] {
        let voters = replica?.configuration.voters ?? []
        return voters.isEmpty ? names.members : voters
    }

    /// `2 of 3 members`.
    static func share(_ count: Int, of all: Int) -> String {
        all == 1 && count == 1 ? "the only member" : "\(count) of \(all) members"
    }

    /// Whether a member kept running for a while after an event. A reply that is missing then is not merely late.
    func isLongAgo(_ event: Int) -> Bool {
        let last = history.lanes[history.lane(of: event)].events.upperBound - 1
        return history.moment(of: last) &- history.moment(of: event) > 300_000_000
    }

    // MARK: Commands

    /// A long or binary value is described, not cut.
    static func value(_ written: RevisionWritten) -> String {
        let text = Lettering.printable(written.value, limit: .max)
        let isWhole = written.valueBytes <= written.value.count && text.count <= 16
        return !isWhole ? "(\(written.valueBytes) bytes)" : text.isEmpty ? "(empty)" : text
    }

    static func command(_ written: RevisionWritten) -> String {
        let key = RequestWords.key(written.key, limit: 48)
        return written.change == .put ? "put \(key) \(value(written))" : "delete \(key)"
    }

    /// A trace has the value of a put only if it was applied.
    func command(_ path: WritePath) -> String {
        let written = history.payload(RevisionWritten.self, at: path.written.first)
        if path.request.method == .put, let written { return Self.command(written) }
        let words = RequestWords.spelled(path.request, limit: 48)
        return words.isEmpty ? "request" : words
    }

    // MARK: Faults

    /// The faults that last at an event, including one that begins with it. `endingThen` adds those that end at that moment.
    func faults(at event: Int, endingThen: Bool = false) -> [Fault] {
        let now = history.moment(of: event)
        return history.faults.filter { fault in
            history.moment(of: fault.begin) <= now
                && fault.end.map { now < history.moment(of: $0) || endingThen && now == history.moment(of: $0) } ?? true
        }
    }

    static func isCut(_ one: MemberID, from other: MemberID, by faults: [Fault]) -> Bool {
        faults.contains {
            $0.member == one && $0.target == .link(to: other) || $0.member == other && $0.target == .link(to: one)
        }
    }

    func obstacle(of member: MemberID, towards other: MemberID, among faults: [Fault]) -> Obstacle? {
        let own = faults.filter { $0.member == member }
        if let fault = own.last(where: { $0.target == .process }) { return isPause(fault) ? .frozen : .down }
        if Self.isCut(member, from: other, by: faults) { return .cutOff }
        if own.contains(where: { $0.target == .hangingDisk }) { return .hangingDisk }
        return own.contains(where: \.target.isDisk) ? .slowDisk : nil
    }

    /// `n1 and n2 were down`. The leader is called so.
    func clause(_ obstacle: Obstacle, of members: [MemberID], leader: MemberID? = nil) -> String {
        let (isOne, who) = (members.count == 1, list(members, leader: leader))
        return switch obstacle {
        case .hangingDisk: "the \(isOne ? "disk" : "disks") of \(who) hung"
        case .slowDisk: "the \(isOne ? "disk" : "disks") of \(who) \(isOne ? "was" : "were") slow"
        default: "\(who) \(isOne ? "was" : "were") \(obstacle.rawValue)"
        }
    }

    func isPause(_ fault: Fault) -> Bool { history.payload(FaultInjected.self, at: fault.begin)?.fault == .pause }

    /// A leader hands over before an orderly stop. This is the event with which it began to, if `stop` is such a stop.
    func handover(before stop: Int) -> Int? {
        guard history.payload(MemberStopped.self, at: stop) != nil else { return nil }
        return events(before: stop, limit: 20_000)
            .prefix { history.moment(of: stop) &- history.moment(of: $0) < 2_000_000_000 }
            .first { history.payload(TransferChanged.self, at: $0).map { $0.target != .none } == true }
    }

    /// At a prompt, what to add to the picture of a request that succeeded before the cluster lost its leader. The prompt
    /// sends no request without a leader, so the user's last ones may be in no trace.
    func addLossOfLeader(after arrival: Int, to picture: inout PlainPicture) {
        let replicas = history.state(at: history.wholeCut).replicas.values
        let open = history.faults.filter { $0.end == nil && history.moment(of: $0.begin) > history.moment(of: arrival) }
        guard !history.isExcerpt, !open.isEmpty,
            !replicas.contains(where: { $0.role == .leader && $0.activity == .running })
        else { return }
        picture.answer += " But that was earlier: now there is no leader, so new requests wait or fail."
        let clauses = beginnings(of: open, leader: leader(knownAt: arrival))
        picture.summary.append(
            "Later, \(Self.list(clauses.count > 3 ? clauses.prefix(2) + ["so on"] : clauses)).")
        picture.notes.append("Requests that reached no member are not drawn.")
    }

    /// How faults began. The leader is called so.
    func beginnings(of faults: [Fault], leader: MemberID?) -> [String] {
        let clauses = faults.compactMap { fault -> String? in
            let name = (fault.member == leader ? "the leader " : "") + names[fault.member]
            return switch fault.target {
            case .link: nil
            case .slowDisk: "the disk of \(name) became slow"
            case .hangingDisk: "the disk of \(name) began to hang"
            case .process where isPause(fault): "\(name) froze"
            case .process where fault.member != leader && handover(before: fault.begin) != nil:
                "the old leader \(name) stopped"
            case .process:
                name + (history.payload(MemberStopped.self, at: fault.begin) == nil ? " crashed" : " stopped")
            }
        }
        return clauses + cuts(faults, among: names.members, leader: leader)
    }

    /// Both ends report a cut link. These clauses name it once, and begin with the member that has lost most links.
    private func cuts(_ faults: [Fault], among members: [MemberID], leader: MemberID?) -> [String] {
        let peers = { (member: MemberID) in members.filter { Self.isCut(member, from: $0, by: faults) } }
        guard let most = members.map(peers).max(by: { $0.count < $1.count }), !most.isEmpty else { return [] }
        let side = members.filter { peers($0) == most }
        let rest = members.filter { !side.contains($0) }
        let others =
            most.count > 2 && most.count + side.count == names.members.count ? "the other \(most.count)" : list(most)
        return ["the network cut \(list(side, leader: leader)) off from \(others)"]
            + cuts(faults, among: rest, leader: leader)
    }
}

extension PictureRequest {
    /// The episode that `--episode` names, or else the newest of those with the highest weight. Also returns a line for
    /// each of the most remarkable others, unless its weight is 0 or less.
    func choose<Episode>(
        among episodes: [Episode], weight: (Episode) -> Int, title: (Episode) -> String
    ) throws(PictureError) -> (episode: Episode, others: [String]) {
        let ranking = episodes.indices.sorted { (weight(episodes[$0]), $0) > (weight(episodes[$1]), $1) }
        guard let chosen = episode.map({ $0 - 1 }) ?? ranking.first, episodes.indices.contains(chosen) else {
            throw PictureError("these traces have \(Lettering.counted(episodes.count, "episode")) for this picture")
        }
        let others = ranking.filter { $0 != chosen && weight(episodes[$0]) > 0 }
        let lines = others.prefix(2).sorted().map { "--episode \($0 + 1): \(title(episodes[$0]))" }
        return (episodes[chosen], lines + (others.count > 2 ? ["There are \(episodes.count) episodes."] : []))
    }
}
