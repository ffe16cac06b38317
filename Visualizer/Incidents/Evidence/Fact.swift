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
        // Storage.
        case walRepaired, noSpace, compacted, defragStarted, defragFinished
        case hashMismatch, snapshotSent, revisionSeen, keyChanged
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

    /// A named value that was extracted from a plain-text message, or supplied when the fact was created.
    struct Field {
        let name: String
        let value: String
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
    private let messageBytes: ByteSlice
    /// The JSON object of the line. Fields are looked up on demand, because most are never needed.
    private let json: ByteSlice
    private let fields: [Field]

    init(
        _ kind: Kind, _ message: ByteSlice, json: ByteSlice = ByteSlice(), fields: [Field] = [],
        file: String, line: Int, time: Double
    ) {
        self.kind = kind
        self.messageBytes = message
        self.json = json
        self.fields = fields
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
        let fields = fields.map { Field(name: $0.key, value: $0.value) }
        self.init(kind, ByteSlice(utf8: text), fields: fields, file: file, line: line, time: time)
        self.member = member
    }

    /// The same fact, with this entry of the catalogue.
    func classified(as entry: KnownMessage?, in context: Context = .known) -> Fact {
        self.entry = entry
        self.context = context
        return self
    }

    /// Whether this is a panic or a fatal error that etcd may have written.
    package var isCrash: Bool { context != .otherProgram && (kind == .fatal || messageBytes.view.startOfPanic != nil) }

    /// Whether a status, or etcd's error in its place, shows that the member has no leader.
    package var lacksLeader: Bool { self["has-leader"] == "false" || self["error"]?.containsAny("no leader") == true }

    /// Whether a campaign is only a pre-vote, the dry run before an election.
    package var isPreVote: Bool {
        // A fact from a trace has a field for this, while etcd's log only says it in words.
        if let flag = self["is-pre-vote"] { return flag == "true" }
        return mentions(["pre-candidate"])
    }

    // MARK: - Message and fields

    package var message: String { messageBytes.lossyText }
    /// The error that the line reports, or its message if it has no such field.
    package var error: String { self["error"] ?? message }

    package subscript(name: String) -> String? {
        if let field = fields.first(where: { $0.name == name }) { return field.value }
        return json.jsonField(ByteSlice(utf8: name))?.lossyText
    }

    package func number(_ name: String) -> Int? { self[name].flatMap { Int($0) } }

    /// Converts a field in Go's duration syntax, such as "150ms", to seconds. Returns zero if it's missing or invalid.
    package func duration(_ name: String) -> Double {
        guard let text = self[name], let nanoseconds = GoValues.duration(text) else { return 0 }
        return Double(nanoseconds) / Timestamp.nanosecondsPerSecond
    }

    /// The ID of the other member that the line is about, or an empty string. For `leaderSeen`, it's the leader.
    package private(set) lazy var peer: String = findPeer()

    private func findPeer() -> String {
        for name in Self.peerFields {
            if let id = self[name] { return id }
        }

        // A member that wins an election only logs its own ID.
        if kind == .leaderSeen, let id = self["id"] { return id }
        return ""
    }

    private static let peerFields = [
        "peer", "remote-peer-id", "peer-id", "remote-member-id", "added-peer-id", "removed-remote-peer-id",
        "recovered-remote-peer-id", "remote-peer-id-from", "remote-peer-server-name",
    ]

    /// Whether the message or a field contains one of these phrases.
    package func mentions(_ phrases: [String]) -> Bool { mentions(phrases.map { ByteSlice(utf8: $0) }) }

    func mentions(_ phrases: [ByteSlice]) -> Bool {
        phrases.contains { messageBytes.view.includes($0) || json.view.includes($0) }
    }

    // MARK: - Quoting

    /// The message, and those of its fields that a reader needs.
    package var quote: String {
        var parts = [message.abbreviated(to: Self.maxQuotedMessageLength)]
        for name in Self.quotedFields {
            guard var value = json.jsonField(ByteSlice(utf8: name)), !value.isEmpty else { continue }

            // Our server follows an error with advice that assumes the other members are healthy. That may not hold
            // during an incident, so we only quote the first sentence.
            if name == "error", isFromSwiftServer, let sentenceEnd = value.view.find(". ") {
                value = value.prefix(sentenceEnd)
            }
            parts.append("\(name)=\(value.lossyText.abbreviated(to: Self.maxQuotedFieldLength))")
        }
        return parts.joined(separator: " ")
    }

    private var isFromSwiftServer: Bool { self["caller"]?.containsAny(".swift") == true }

    private static let maxQuotedMessageLength = 220
    private static let maxQuotedFieldLength = 150
    private static let quotedFields = [
        "took", "time spent", "exceeded-duration", "clock-drift", "alarm", "name", "etcd-version", "remote-addr",
        "remote-peer-id", "peer-id", "removed-remote-peer-id", "recovered-remote-peer-id", "remote-peer-cluster-id",
        "local-member-cluster-id", "current-rev", "compact-revision", "total-bytes", "request", "response",
        "request content", "response count", "determined-cluster-version", "environment-variable", "error",
    ]
}
