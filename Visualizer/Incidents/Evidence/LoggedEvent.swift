// LoggedEvent.swift: a single observation, usually a log line, that a diagnosis can test and cite.
//
// Different etcd versions word the same thing differently. A `LoggedEvent` hides this from the diagnostic checks: its
// kind is the same for every version, and its fields have the names that the newest version uses.
//
//     {"msg":"slow fdatasync","took":"1.2s"}                   3.5 ---.
//                                                                     +--> slowFsync, event["took"] == "1.2s"
//     W | wal: sync duration of 1.2s, expected less than 1s    3.4 ---'
//
// `LoggedEvent` is a class because one event can be in several lists, and its time and member are corrected after
// parsing.
//
// READ NEXT  EventQueries.swift

import Bytes
import GoText
package import KnownMessages
package import Trace

package final class LoggedEvent {
    /// What happened. MessagePattern.swift maps etcd's log messages to these.
    package enum Kind: Sendable {
        // Startup and shutdown.
        case flags, launched, certificates, configured, identified, raftStarted, storeOpened, ready, stopping, fatal
        // Elections.
        case leaderSeen, leaderLost, campaign, voteRequested, voteIgnored, higherTerm, steppedDown, transfer
        // Connections.
        case peerActive, peerFailed, dropped, rejected, clockDrift, clusterIDMismatch, memberIDMismatch
        // Membership.
        case memberAdded, memberRemoved, configuration, storedMember, wasRemoved
        case memberAddRejected, promotionRejected
        // Latency.
        case slowRequest, slowCall, slowFsync, slowReadIndex, lateHeartbeat
        // Storage.
        case walRepaired, noSpace, compacted, defragStarted, defragFinished
        case hashMismatch, snapshotSent, revisionSeen, keyChanged
        /// The beginning and the end of a fault that a test or the simulator caused on purpose.
        case injected, injectionEnded
        /// An interval from the timeline of the traces (TracedEvents.swift).
        case outage, crashed, vanished, stalled, silent, diskWait, applyWait
        /// A line that an operator typed, and a line that a client or the kernel printed.
        case command, output
        /// A live member's reply to a status request, or its failure to reply.
        case status
        /// A value from a data file, a metrics scrape or a member's status.
        case measured
        /// Any other warning or error, from any program.
        case warning

        /// The kinds of a server's events that can have a `revision`.
        package static let withRevision: [Kind] = [.revisionSeen, .storeOpened, .compacted, .keyChanged]
        static let elections: [Kind] = [.leaderSeen, .leaderLost, .campaign, .voteRequested]
    }

    /// How far a catalog match can be trusted, given the rest of the line. The most trustworthy case comes first.
    package enum Context: Comparable, Sendable {
        /// etcd or its client wrote the line, and we know what failed.
        case known
        /// A member that kept running logged a known error, but for an operation that we don't recognize.
        case unknownOperation
        /// We can't tell which program wrote the line.
        case unknownProgram
        /// The line seems to be from or about an unrelated program, or merely quotes the error.
        case otherProgram
    }

    /// A named value that was extracted from a plain-text message, or supplied when the event was created.
    struct Field {
        let name: String
        let value: String
    }

    package let kind: Kind
    package let file: String
    /// The line number, starting at 1. Zero if the source has no lines.
    package let line: Int
    /// The Unix time in seconds, or zero if it's unknown.
    package internal(set) var time: Double
    /// The member that wrote the line. For a terminal transcript, the host in the shell prompt.
    package internal(set) var member = ""
    /// The index of that member's cluster in `Evidence.clusters`. Nil if the event doesn't come from a server process.
    package internal(set) var cluster: Int?
    /// How long the reported operation took, or by how much it was late. It ended at `time`.
    package internal(set) var seconds = 0.0
    /// The catalog entry that explains the line, if there is one.
    package internal(set) var entry: KnownMessage?
    package internal(set) var context = Context.known
    /// Whether a member logged it as an error or worse.
    package internal(set) var isSevere = false
    /// For an injected fault that comes from a trace, the event that recorded it.
    package internal(set) var injection: FaultInjected?
    private let messageBytes: ByteSlice
    /// The line's JSON object, or empty. Its fields are looked up on demand, because most are never needed.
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

    /// Creates an event that we describe in our own words, for sources other than logs.
    package convenience init(
        _ kind: Kind = .measured, _ text: String, _ fields: KeyValuePairs<String, String> = [:], file: String,
        line: Int = 0, time: Double = 0, member: String = ""
    ) {
        let fields = fields.map { Field(name: $0.key, value: $0.value) }
        self.init(kind, ByteSlice(utf8: text), fields: fields, file: file, line: line, time: time)
        self.member = member
    }

    /// Sets the catalog entry and context in place, and returns this event.
    func classified(as entry: KnownMessage?, in context: Context = .known) -> LoggedEvent {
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
        // An event from a trace has a field for this, while etcd's log only says it in words.
        if let flag = self["is-pre-vote"] { return flag == "true" }
        return mentions(["pre-candidate", "preCandidate"])
    }

    // MARK: - Message and fields

    package var message: String { messageBytes.lossyText }
    /// The error that the line reports, or its message if it has no such field.
    package var error: String { self["error"] ?? message }

    /// The value of the named field, or nil if it's missing or truncated.
    package subscript(name: String) -> String? {
        if let field = fields.first(where: { $0.name == name }) { return field.value }
        return json.jsonField(ByteSlice(utf8: name))?.lossyText
    }

    package func number(_ name: String) -> Int? { self[name].flatMap { Int($0) } }

    /// A revision that the line shows the cluster to have reached, if any.
    package var revision: Int? {
        if kind == .output, let revision = message.number(after: "\"revision\":") { return revision }
        if let revision = self["detail"]?.number(after: "response_revision:") { return revision }
        return number("current-rev") ?? number("compact-revision") ?? number("revision")
    }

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

    /// Whether the message or the line's raw JSON contains one of these phrases.
    package func mentions(_ phrases: [String]) -> Bool { mentions(phrases.map { ByteSlice(utf8: $0) }) }

    func mentions(_ phrases: [ByteSlice]) -> Bool {
        phrases.contains { messageBytes.view.includes($0) || json.view.includes($0) }
    }

    // MARK: - Quoting

    /// The line as a report shows it: the message and its most useful JSON fields, abbreviated if they're long.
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
