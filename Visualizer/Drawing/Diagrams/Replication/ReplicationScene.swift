// ReplicationScene.swift: collecting the frames, and the lines between them.
//
// The history is read twice. The first pass finds the moments (CutChoice.swift) and what each entry contains
// (EntryCommands.swift). The second pass stores the replicas at those moments and writes down what happened in between.
//
// READ NEXT  ReplicationPainting.swift

import Identifiers
import Trace
import TraceModel

/// The frames of a replication picture, and what happened between them.
struct ReplicationScene: ClusterScene {
    /// The state of all members at one moment.
    struct Frame {
        var label: String
        var replicas: [Replica?]
        /// The member that leads the cluster.
        var leader: Replica? { replicas.compactMap(\.self).leader }

        /// Whether both would look the same in the picture.
        func looksLike(_ other: Frame) -> Bool {
            zip(replicas, other.replicas).allSatisfy { now, before in
                guard let now, let before else { return now == nil && before == nil }
                return now.activity == before.activity && now.role == before.role && now.term == before.term
                    && now.first == before.first
                    && now.entries == before.entries && now.commit == before.commit && now.durable == before.durable
                    && now.applied == before.applied && now.progress == before.progress
            }
        }
    }

    /// One line of text between two frames.
    struct Line {
        var words: [Run]
        var ink: TextInk
        /// Minor lines (acknowledgements, and commits that followers learn of) are left out first if there are too
        /// many.
        var isMinor = false
        var isFault = false
        var plain: String { words.map(\.text).joined() }
    }

    var excerpt: Excerpt
    private(set) var frames: [Frame] = []
    private(set) var between: [[Line]] = []
    /// For each member that truncated its log and has not appended anything since: the first index it removed.
    private var truncated: [MemberID: LogIndex] = [:]
    /// Members that rejected an append, and whose log is not repaired yet.
    private var rejecting: Set<MemberID> = []
    /// Leaders that committed an entry before their own disk had it, because enough followers had it.
    private var waiting: Set<MemberID> = []
    /// Events of restarted members that have not sent or received anything yet, by lane.
    private var held: [Int: [Int]] = [:]
    private var commands = EntryCommands()
    private(set) var lost: [Claim] = []
    /// Whether the examiner has objected to a student's program, so that Raft's reasons no longer hold.
    private var hasBrokenRule = false
    private let frameLimit = 6
    private let lineLimit = 7

    init(_ request: PictureRequest) throws(PictureError) { excerpt = try Excerpt(request) }

    // MARK: - First pass: moments and commands

    mutating func walk() {
        let cuts = CutChoice.choose(findMoments(), atMost: frameLimit)
        frame(cuts)
        footnotes.omit("older entry", wantedColumns.count - columns.count)
        footnotes.reasons = ReasonWords(history: history, names: names).earlier(
            history.faults(before: range.lowerBound))
        // Otherwise a follower could seem to commit before its leader. Footnotes explain this for whole traces already.
        guard history.isExcerpt else { return }
        for member in history.outdatedMembers(after: range.upperBound).intersection(members).sorted() {
            footnotes.hint(
                "The last frame shows \(names[member]) at an earlier moment: its later events were not read.")
        }
    }

    private mutating func findMoments() -> [CutCandidate] {
        var candidates: [CutCandidate] = []
        var replicas: [MemberID: Replica] = [:]
        /// The highest index in any log so far.
        var highest: UInt64 = 0
        for (position, event) in history.order.enumerated() {
            if history.isSuspended(Int(event)) { continue }
            let record = history.record(at: Int(event))
            let commit = replicas[record.member]?.commit
            replicas[record.member, default: Replica(record.member)].apply(record.event)
            commands.learn(from: record)
            guard range.contains(position), lanes[record.member] != nil else { continue }
            // If the filter selects entries, moments about other entries explain nothing.
            if let selection, !selection.isAbout(Int(event)) { continue }
            if !isWanted(record.event, after: commit) { continue }
            // In an excerpt, entries can stand for events that were not read.
            if history.isExcerpt, record.sequence.rawValue == 2 { continue }
            highest = max(highest, replicas[record.member]!.last.rawValue)
            if replicas[record.member]?.role != .leader, let label = divergence(record) {
                candidates.append(CutCandidate(position: position, weight: 7, label: label, highest: highest))
            }
            guard let (weight, label) = moment(record, replicas[record.member]!) else { continue }
            // The frame of a rejection shows the logs before the repair.
            let isRejection = history.payload(RaftMessageReceived.self, at: Int(event)) != nil
            candidates.append(
                CutCandidate(position: position + (isRejection ? 0 : 1), weight: weight, label: label, highest: highest)
            )
        }
        // Leave out moments whose entries are all too old to be drawn.
        if selection == nil, filter.indexes == nil, highest > UInt64(Self.columnLimit) {
            candidates.removeAll { $0.highest <= highest - UInt64(Self.columnLimit) }
        }
        // In an excerpt, the traces begin at different times. The messages of the repair are the first to connect them.
        if history.isExcerpt, filter.indexes != nil, let repair = candidates.firstIndex(where: { $0.weight >= 7 }) {
            candidates.removeFirst(repair)
        }
        let end = range.upperBound == history.count ? "at the end" : "at the end of the selected part"
        return candidates + [CutCandidate(position: range.upperBound, weight: 9, label: end, highest: highest)]
    }

    /// The title of the frame before an event that repairs a log. Nil if the frame of a rejection already shows that
    /// log.
    private mutating func divergence(_ record: TraceRecord) -> String? {
        let label: String
        switch record.event {
        case .raftMessageSent(let sent) where sent.message.type == .appResp && sent.message.reject:
            rejecting.insert(record.member)
            return nil
        case .entriesTruncated(let cut): label = "differs from the leader's from \(cut.first) on"
        case .entriesAppended(let appended) where appended.isCatchingUp && truncated[record.member] == nil:
            label = "lacks the entries from \(appended.first) on"
        default: return nil
        }
        return rejecting.remove(record.member) == nil ? "the log of \(names[record.member]) \(label)" : nil
    }

    /// The weight and the title of a moment that is worth a frame (CutChoice.swift).
    private mutating func moment(_ record: TraceRecord, _ replica: Replica) -> (weight: Int, label: String)? {
        // Most events need no words.
        var name: String { names[record.member] }
        switch record.event {
        case .roleChanged(let changed) where changed.isElection:
            return (5, "\(name) becomes leader in term \(changed.term)")
        case .entriesTruncated(let cut):
            truncated[record.member] = cut.first
            return nil
        case .entriesAppended(let appended):
            if let first = truncated.removeValue(forKey: record.member) {
                return (8, "\(name) replaces its entries from \(first) on")
            }
            if replica.role != .leader, appended.isCatchingUp {
                return (8, "\(name) catches up with \(words.range(appended.first, appended.last))")
            }
            guard replica.role == .leader, !appended.entries.isEmpty else { return nil }
            return (2, "\(name) appends \(words.range(appended.first, appended.last))")
        case .raftMessageReceived(let received) where received.message.type == .appResp && received.message.reject:
            let content = received.message
            return (7, "\(names[content.from]) rejects an append: its log does not match at \(content.index)")
        case .snapshotRestored: return (8, "\(name) \(words.sentence(record).words)")
        case .logCompacted: return (6, "\(name) \(words.sentence(record).words)")
        case .commitAdvanced(let advanced) where replica.role == .leader:
            waiting.remove(record.member)
            guard replica.durable < advanced.commit, !history.isInferred(record.member) else {
                return (4, "\(name) commits \(advanced.commit)")
            }
            waiting.insert(record.member)
            return (5, "\(name) commits \(advanced.commit), which is not on its own disk yet")
        case .writeDurable where replica.durable >= replica.commit && waiting.remove(record.member) != nil:
            return (5, "the disk of \(name) has caught up")
        case .faultInjected(let fault) where fault.fault.isCrash: return (3, "\(name) crashes")
        case .raftStarted where record.epoch.rawValue > 1: return (3, "\(name) restarts")
        default: return nil
        }
    }

    // MARK: - Second pass: frames

    private mutating func frame(_ cuts: [CutCandidate]) {
        var replicas: [MemberID: Replica] = [:]
        var lines: [Line] = []
        var next = 0
        var epochs: [Int: BootEpoch] = [:]
        for position in 0...range.upperBound {
            while next < cuts.count, cuts[next].position == position {
                let label = cuts[next].label
                let frame = Frame(label: label, replicas: members.map { replicas[$0] })
                next += 1
                // Skip a frame that would look like the previous one.
                if let last = frames.last, frame.looksLike(last) { continue }
                frames.append(frame)
                between.append(shortened(lines))
                lines = []
            }
            guard position < range.upperBound else { break }
            let event = Int(history.order[position])
            if history.isSuspended(event) { continue }
            let record = history.record(at: event)
            guard let lane = lanes[record.member] else {
                replicas[record.member, default: Replica(record.member)].apply(record.event)
                continue
            }
            if let epoch = epochs[lane], epoch != record.epoch { held[lane] = [] }
            epochs[lane] = record.epoch
            var due = [event]
            if held[lane] != nil {
                held[lane]!.append(event)
                guard endsRestart(event) else { continue }
                due = held.removeValue(forKey: lane)!
            }
            for event in due {
                process(event, &replicas, position >= range.lowerBound ? { lines.append($0) } : { _ in })
            }
        }
    }

    /// Whether this event of a restarted member ends the delay of its events (see `process`). The only voter becomes
    /// the leader without any message.
    private func endsRestart(_ event: Int) -> Bool {
        history.isAny(of: Self.traffic, event) || history.payload(RoleChanged.self, at: event)?.role == .leader
    }

    /// A restart affects no other member until the restarted member sends or receives something. Its events are
    /// delayed until then. The cut stays consistent, and the restart appears next to its first effect.
    private mutating func process(
        _ event: Int, _ replicas: inout [MemberID: Replica], _ add: (Line) -> Void
    ) {
        let record = history.record(at: event)
        // No line about new entries needs the earlier state, and keeping it would copy the whole log.
        let before = history.payload(EntriesAppended.self, at: event) == nil ? replicas[record.member] : nil
        replicas[record.member, default: Replica(record.member)].apply(record.event)
        // If the filter selects entries, only lines about them and about roles, faults and restarts are shown.
        let isSelected =
            (selection?.isAbout(event) ?? true) && isWanted(record.event, after: before?.commit)
            || history.isAny(of: Self.alwaysShown, event)
        if isSelected, let line = line(record, event, before, replicas) { add(line) }
    }

    /// Whether an event is about the wanted indexes, or about no index. A member that commits or applies an entry also
    /// does so with all earlier ones.
    private func isWanted(_ event: Event, after commit: LogIndex?) -> Bool {
        guard let wanted = filter.indexes else { return true }
        guard let about = event.indexes else {
            if case .requestReceived = event { return false }
            if case .requestCompleted = event { return false }
            return true
        }
        guard case .commitAdvanced = event else { return about.overlaps(wanted) }
        return about.upperBound >= wanted.lowerBound && commit?.rawValue ?? 0 < wanted.upperBound
    }

    /// The events that can have a line.
    private static let described = EventKinds(
        RaftMessageSent.kind, RaftMessageReceived.kind, EntriesTruncated.kind, ProgressChanged.kind, RoleChanged.kind,
        RaftStarted.kind, FaultInjected.kind, MemberStopped.kind, LogCompacted.kind, SnapshotRestored.kind,
        CommitAdvanced.kind, RequestCompleted.kind, RequestReceived.kind)
    private static let traffic = EventKinds(RaftMessageSent.kind, RaftMessageReceived.kind)
    private static let alwaysShown = EventKinds(RoleChanged.kind, FaultInjected.kind, RaftStarted.kind)

    private mutating func shortened(_ lines: [Line]) -> [Line] {
        guard lines.count > lineLimit else { return lines }
        let major = lines.filter { !$0.isMinor }
        if major.count < lines.count {
            footnotes.omit("minor event", lines.count - major.count)
            return shortened(major)
        }
        // Keep more lines from the end, because they explain the next frame. A fault explains the most.
        let (head, tail) = (lines.prefix(2), lines.suffix(lineLimit - 3))
        let middle = lines.dropFirst(head.count).dropLast(tail.count)
        let faults = middle.filter(\.isFault).prefix(2)
        let dropped = middle.count - faults.count
        footnotes.omit("minor event", dropped)
        let fold = Line(words: [Run("… \(dropped) more events", color: Palette.faint)], ink: .quiet)
        return Array(head) + faults + (dropped > 0 ? [fold] : []) + tail
    }

    private mutating func line(
        _ record: TraceRecord, _ event: Int, _ before: Replica?, _ replicas: [MemberID: Replica]
    ) -> Line? {
        guard history.isAny(of: Self.described, event) else { return nil }
        let isLeader = replicas[record.member]?.role == .leader
        var sentence: Sentence { words.sentence(record) }
        func line(_ text: String, _ ink: TextInk, isMinor: Bool = false) -> Line {
            Line(words: [Run("\(names[record.member]): ", isBold: true), Run(text)], ink: ink, isMinor: isMinor)
        }
        switch record.event {
        case .raftMessageReceived(let received):
            let content = received.message
            let isReply = content.type == .appResp && !content.reject && advancesMatch(content, replicas[record.member])
            guard content.type == .snap || (content.type == .app && content.entries > 0) || content.reject || isReply,
                !history.isRepeated(event)
            else { return nil }
            return message(content, replicas[content.from], isMinor: isReply)
        case .raftMessageSent(let sent):
            guard sent.message.type == .app, sent.message.entries > 0, history.message(sentAt: event)?.fate == .lost
            else { return nil }
            lost.append(.message(.lost, at: event))
            return message(sent.message, replicas[sent.message.from], isLost: true)
        case .entriesTruncated:
            return line("\(sentence.words): these entries differ from the leader's, and were not committed", .failure)
        case .progressChanged(let progress):
            guard let old = before?.progress[progress.peer], progress.next < old.next else { return nil }
            return line("next index of \(names[progress.peer]) goes back from \(old.next) to \(progress.next)", .plain)
        case .roleChanged(let changed) where changed.role == .leader: return line(sentence.words, .success)
        case .roleChanged(let changed) where before?.role == .leader:
            return line("steps down in term \(changed.term)", .success)
        case .raftStarted: return before == nil ? nil : line("restarts", .entry)
        case .faultInjected, .memberStopped:
            if sentence.words.hasPrefix("breaks ") { hasBrokenRule = true }
            var fault = line(sentence.words, sentence.ink)
            fault.isFault = true
            return fault
        case .logCompacted, .snapshotRestored: return line(sentence.words, .success)
        case .commitAdvanced(let advanced) where isLeader:
            return line("commits \(advanced.commit)" + (hasBrokenRule ? "" : ": a majority has it"), .success)
        case .commitAdvanced(let advanced):
            return line("learns that \(advanced.commit) is committed", .success, isMinor: true)
        case .requestCompleted: return line("replies to the client", .success)
        case .requestReceived: return line(sentence.words, .read)
        default: return nil
        }
    }

    /// Whether an acknowledgement increases the leader's match index for the follower.
    private func advancesMatch(_ content: TraceMessage, _ leader: Replica?) -> Bool {
        guard let leader, leader.role == .leader, let view = leader.progress[content.from] else { return false }
        return content.index > view.match
    }

    private func message(
        _ content: TraceMessage, _ sender: Replica?, isMinor: Bool = false, isLost: Bool = false
    ) -> Line {
        let label = MessageWords.label(content) { sender?.term(at: $0) }
        let type = label.prefix { $0 != " " }
        let details =
            content.type == .app ? "  after \(content.logTerm)/\(content.index), commit \(content.commit)" : ""
        return Line(
            words: [
                Run("\(names[content.from]) → \(names[content.to])  "), Run(String(type), isBold: true),
                Run("\(label.dropFirst(type.count))\(details)\(isLost ? "  (never received)" : "")"),
            ], ink: content.reject || isLost ? .failure : .entry, isMinor: isMinor)
    }

    // MARK: - Cells

    /// The content of an entry in a few letters.
    func command(_ index: LogIndex, _ entry: TraceEntry) -> String { commands.command(index, entry) }

    /// How many indexes fit next to each other.
    static let columnLimit = 14

    /// The indexes to draw: the selected ones, or all that appear in any frame. If there are too many, the last ones.
    var columns: [UInt64] { wantedColumns.suffix(Self.columnLimit) }

    private var wantedColumns: [UInt64] {
        var (low, high): (UInt64, UInt64) = (.max, 0)
        for frame in frames {
            for case let replica? in frame.replicas {
                high = max(high, replica.last.rawValue)
                if !replica.entries.isEmpty { low = min(low, replica.first.rawValue) }
            }
        }
        if let indexes = filter.indexes {
            low = max(low, indexes.lowerBound)
            high = min(high, indexes.upperBound)
        }
        high = max(high, 1)
        low = max(min(low, high), 1)
        guard let selection else { return Array(max(low, high > 10_000 ? high - 10_000 : 1)...high) }
        return selection.indexes.map(\.rawValue).filter { low <= $0 && $0 <= high }
    }

    var headline: String {
        // The last known leader, because all members may be stopped at the end.
        for frame in frames.reversed() {
            guard let leader = frame.leader else { continue }
            return "Log replication: \(names[leader.member]) leads term \(leader.term)"
        }
        return "Log replication: no leader"
    }

    /// The description of the picture for people who cannot see it.
    var summary: String {
        var text = "Logs of \(names.list(members)) at \(frames.count) moments."
        for (number, frame) in frames.enumerated() {
            text += " \(Self.letter(number)): \(frame.label)."
            for case let replica? in frame.replicas {
                text +=
                    " \(names[replica.member]): \(replica.role), log up to \(replica.last), commit \(replica.commit)."
            }
        }
        return text
    }

    /// The letter of a frame: A, B, C.
    static func letter(_ number: Int) -> String {
        number < 26 ? String(Character(Unicode.Scalar(UInt8(65 + number)))) : "\(number + 1)"
    }
}
