// Fact.swift: one line of a source that matters, and the ways to select such lines.
//
// The versions of etcd word the same event differently. A fact has a kind that is the same for all of them, and fields
// with the names of the newest version:
//
//     {"msg":"slow fdatasync","took":"1.2s"}                   3.5 ---.
//                                                                     +--> slowSync, fact["took"] == "1.2s"
//     W | wal: sync duration of 1.2s, expected less than 1s    3.4 ---'
//
// READ NEXT  MessagePattern.swift

import Bytes
package import Catalogue
import GoText

package final class Fact {
    package enum Kind: Sendable {
        // The life of a process.
        case flags, launched, certificates, configured, identified, raftStarted, storeOpened, ready, stopping, fatal
        // Elections.
        case leaderSeen, leaderLost, campaign, voteRequested, voteIgnored, higherTerm, steppedDown, transfer
        // Connections.
        case peerActive, peerFailed, dropped, rejected, clockDrift, clusterIDMismatch, memberIDMismatch
        // Membership.
        case memberAdded, memberRemoved, configuration, storedMember, wasRemoved
        case addRefused, promotionRefused
        // Time.
        case slowRequest, slowCall, slowFsync, slowReadIndex, lateHeartbeat
        // Data.
        case walRepaired, noSpace, compacted, defragStarted, defragFinished, hashMismatch, snapshotSent, revisionSeen,
            keyChanged
        /// A fault that a test or the simulator caused on purpose.
        case injected
        /// An interval from the timeline of the traces (TraceFacts.swift).
        case outage, crashed, vanished, stalled, silent, diskWait, applyWait
        /// A line that an operator typed, and a line that a client or the kernel printed.
        case command, output
        /// The reply of a live member to a status request.
        case status
        /// Something measured in a file or on a page of metrics.
        case measured
        /// Any other warning or error, of any program.
        case warning

        static let elections: [Kind] = [.leaderSeen, .leaderLost, .campaign, .voteRequested]
    }

    /// How much is known about a line besides the phrase that the catalogue has found in it. The best case is first.
    package enum Context: Comparable, Sendable {
        /// etcd or its client wrote it, and it is known what failed.
        case known
        /// A member that kept running gave the phrase as the reason why an unknown operation failed.
        case unknownOperation
        /// Nothing shows which program wrote it.
        case unknownProgram
        /// It is from the log of a program that does not mention etcd, is about another one, or only quotes the phrase.
        case otherProgram
    }

    package let kind: Kind
    package let file: String
    /// Counted from 1. Zero if the source has no lines.
    package let line: Int
    /// Seconds since 1970. Zero if the source does not tell.
    package internal(set) var time: Double
    /// The member that wrote the line, or the machine of a terminal.
    package internal(set) var member = ""
    /// How long the reported operation took, or by how much it was late. It ended at `time`.
    package internal(set) var seconds = 0.0
    /// What the catalogue knows about the line.
    package internal(set) var entry: KnownMessage?
    package internal(set) var context = Context.known
    /// Whether a member logged it as an error or worse.
    package internal(set) var isSevere = false
    private let words: ByteSlice
    /// The JSON object of the line. Fields are looked up on demand, because most are never needed.
    private let json: ByteSlice
    private let captures: [(name: String, value: String)]

    init(
        _ kind: Kind, _ words: ByteSlice, json: ByteSlice = ByteSlice(), captures: [(name: String, value: String)] = [],
        file: String, line: Int, time: Double
    ) {
        self.kind = kind
        self.words = words
        self.json = json
        self.captures = captures
        self.file = file
        self.line = line
        self.time = time
        switch kind {
        case .slowRequest, .slowFsync, .compacted, .defragFinished: seconds = duration("took")
        case .slowCall: seconds = duration("time spent")
        case .lateHeartbeat: seconds = duration("exceeded-duration")
        default: break
        }
    }

    package convenience init(
        _ kind: Kind = .measured, _ text: String, _ fields: KeyValuePairs<String, String> = [:], file: String,
        line: Int = 0, time: Double = 0, member: String = ""
    ) {
        self.init(kind, ByteSlice(utf8: text), captures: fields.map { ($0, $1) }, file: file, line: line, time: time)
        self.member = member
    }

    /// The same fact, with this entry of the catalogue.
    func classified(as entry: KnownMessage?, in context: Context = .known) -> Fact {
        self.entry = entry
        self.context = context
        return self
    }

    /// Whether this is a panic or a fatal error that etcd may have written.
    package var isCrash: Bool { context != .otherProgram && (kind == .fatal || words.view.startOfPanic != nil) }

    /// Whether a status, or etcd's error in its place, shows that the member has no leader.
    package var lacksLeader: Bool { self["has-leader"] == "false" || self["error"]?.containsAny("no leader") == true }

    /// Whether a campaign is only a pre-vote. A fact from a trace has a field for it, and etcd's log says it in words.
    package var isPreVote: Bool { self["is-pre-vote"].map { $0 == "true" } ?? mentions(["pre-candidate"]) }

    package var message: String { words.lossyText }
    /// The error that the line reports, or its message if it has no such field.
    package var error: String { self["error"] ?? message }

    package subscript(name: String) -> String? {
        captures.first { $0.name == name }?.value ?? json.jsonField(ByteSlice(utf8: name))?.lossyText
    }

    package func number(_ name: String) -> Int? { self[name].flatMap { Int($0) } }
    package func duration(_ name: String) -> Double { Double(self[name].flatMap(GoValues.duration) ?? 0) / 1e9 }

    /// The ID of the other member that the line is about. A member that wins an election names only itself.
    package private(set) lazy var peer: String =
        Self.peerFields.lazy.compactMap { self[$0] }.first ?? (kind == .leaderSeen ? self["id"] ?? "" : "")

    private static let peerFields = [
        "peer", "remote-peer-id", "peer-id", "remote-member-id", "added-peer-id", "removed-remote-peer-id",
        "recovered-remote-peer-id", "remote-peer-id-from", "remote-peer-server-name",
    ]

    /// Whether the message or a field contains one of these phrases.
    package func mentions(_ phrases: [String]) -> Bool { mentions(phrases.map { ByteSlice(utf8: $0) }) }

    fileprivate func mentions(_ phrases: [ByteSlice]) -> Bool {
        phrases.contains { words.view.find($0.view) != nil || json.view.find($0.view) != nil }
    }

    /// The message, and those of its fields that a reader needs.
    package var quote: String {
        let fields = Self.quotedFields.compactMap { name in
            json.jsonField(ByteSlice(utf8: name)).flatMap { value -> String? in
                // This server's errors end with advice, which assumes that the other members are healthy.
                let end = name == "error" && self["caller"]?.containsAny(".swift") == true ? value.view.find(". ") : nil
                return value.isEmpty
                    ? nil : "\(name)=\(value.prefix(end ?? value.count).lossyText.abbreviated(to: 150))"
            }
        }
        return ([message.abbreviated(to: 220)] + fields).joined(separator: " ")
    }

    private static let quotedFields = [
        "took", "time spent", "exceeded-duration", "clock-drift", "alarm", "name", "etcd-version", "remote-addr",
        "remote-peer-id", "peer-id", "removed-remote-peer-id", "recovered-remote-peer-id", "remote-peer-cluster-id",
        "local-member-cluster-id", "current-rev", "compact-revision", "total-bytes", "request", "response",
        "request content", "response count", "determined-cluster-version", "environment-variable", "error",
    ]
}

/// Except for `sortedByTime`, these functions expect facts that are sorted by time.
extension [Fact] {
    package var sortedByTime: [Fact] { sorted { $0.time < $1.time } }
    package var longest: Fact? { self.max { $0.seconds < $1.seconds } }
    package var totalSeconds: Double { reduce(0) { $0 + $1.seconds } }
    /// From the first fact to the last, in seconds.
    package var timeSpan: Double { (last?.time ?? 0) - (first?.time ?? 0) }
    package var members: [String] { Set(lazy.map(\.member)).sorted() }

    package func of(_ member: String) -> [Fact] { filter { $0.member == member } }
    package func lasting(_ seconds: Double) -> [Fact] { filter { $0.seconds >= seconds } }

    package func mentioning(_ phrases: String...) -> [Fact] {
        let phrases = phrases.map { ByteSlice(utf8: $0) }
        return filter { $0.mentions(phrases) }
    }

    package func between(_ start: Double, _ end: Double) -> [Fact] {
        start > end ? [] : Array(self[count(before: start)..<count(before: end.nextUp)])
    }

    package func last(before time: Double) -> Fact? { self[..<count(before: time)].last }
    package func first(after time: Double) -> Fact? { self[count(before: time.nextUp)...].first }

    private func count(before time: Double) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].time < time { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Splits the facts wherever more than `gap` seconds pass between two of them.
    package func bursts(gap: Double) -> [[Fact]] {
        var bursts: [[Fact]] = []
        for (index, fact) in enumerated() {
            if index == 0 || fact.time - self[index - 1].time > gap { bursts.append([]) }
            bursts[bursts.count - 1].append(fact)
        }
        return bursts
    }

    /// One fact for each delay. When a delay ends, everything that waited is reported at once.
    package var distinctDelays: [Fact] { bursts(gap: 0.05).compactMap(\.longest) }

    /// The largest group first. Facts without a key are left out.
    package func grouped<Key: Hashable & Comparable>(by key: (Fact) -> Key?) -> [(key: Key, facts: [Fact])] {
        var groups: [Key: [Fact]] = [:]
        for fact in self { if let key = key(fact) { groups[key, default: []].append(fact) } }
        return groups.map { ($0, $1) }.sorted { ($1.facts.count, $0.key) < ($0.facts.count, $1.key) }
    }
}
