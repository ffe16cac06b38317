// MessagePattern.swift: recognizes the log messages of etcd 3.3 to 3.7 that the diagnostic checks rely on.
//
// Newer versions log a fixed message with JSON fields, while older ones put the values into a sentence. The patterns
// here map both to the same kind of `LoggedEvent`, and extract a sentence's values under the newer field names:
//
//     pattern   sync duration of {took},
//     message   sync duration of 1.2s, expected less than 1s     -->  slowFsync, with took = "1.2s"
//
// A pattern only has to match the start of a message. `{took}` captures everything up to the literal text after it,
// and `{}` skips text without capturing it. To support another message, add its pattern to the table. The first match
// wins, so put specific patterns before general ones.
//
// READ NEXT  LogLine.swift

import Bytes

struct MessagePattern: Sendable {
    private static let table: KeyValuePairs<LoggedEvent.Kind, [String]> = [
        .flags: ["Running: "],
        .launched: ["configuring peer listeners", "etcd Version: {etcd-version}"],
        .certificates: [
            "starting with peer TLS", "starting with client TLS", "peerTLS: {tls-info}", "ClientTLS: {tls-info}",
        ],
        .configured: [
            "starting an etcd server", "name = {name}", "data dir = {data-dir}",
            "advertise client URLs = {advertise-client-urls}",
        ],
        .identified: [
            "starting local member", "restarting local member", "starting member {id} in cluster {cluster-id}",
            "restarting member {id} in cluster {cluster-id} at", "forcing restart member",
            "forcing restart of member {id} in cluster {cluster-id} at",
        ],
        .raftStarted: ["newRaft {id} [peers: [{}], term: {term}, commit: {}, applied: {applied}, lastindex: {index},"],
        .storeOpened: ["kvstore restored", "loaded local member"],
        .ready: ["ready to serve client requests"],
        .stopping: ["received signal; shutting down", "received {} signal, shutting down"],

        .leaderSeen: [
            "raft.node: {id} elected leader {peer} at term {term}",
            "raft.node: {id} changed leader from {} to {peer} at term {term}", "became leader at term {term}",
            "leadership changed",
        ],
        .leaderLost: ["raft.node: {id} lost leader {peer} at term {term}"],
        .campaign: ["became pre-candidate at term {term}", "became candidate at term {term}"],
        .voteRequested: [
            "[logterm: {term}, index: {index}] sent Msg{} request to {peer} at",
            "[logterm: {term}, index: {index}, {}] cast Msg",
        ],
        .voteIgnored: ["[logterm: {}] ignored Msg{}Vote from {peer} "],
        .higherTerm: ["[term: {}] received a Msg{}Resp message with higher term from {peer} "],
        .steppedDown: ["stepped down to follower since quorum is not active"],
        .transfer: [
            "[term {term}] starts to transfer leadership to {target}", "[term {term}] received MsgTimeoutNow",
        ],

        .peerActive: ["peer became active", "peer {peer} became active"],
        .peerFailed: [
            "peer became inactive", "prober detected unhealthy status", "failed to reach the peer URL",
            "cannot reach a peer", "failed to dial {peer} on {} ({error}", "failed to read {peer} on {} ({error}",
            "failed to write {peer} on {} ({error}", "health check for peer {peer} could not connect: {error}",
            "failed to reach the peerURL({}) of member {peer} ({error}",
        ],
        .dropped: ["dropped internal Raft message since", "dropped internal raft message to {peer} since"],
        .rejected: ["rejected connection from \"{remote-addr}\" (error \"{error}", "rejected connection"],
        .clockDrift: [
            "prober found high clock drift", "the clock difference against peer {peer} is too high [{clock-drift} >",
        ],
        .clusterIDMismatch: [
            "request cluster ID mismatch", "request sent was ignored{}cluster ID mismatch: peer[{peer}]",
            "request sent was ignored{}cluster ID mismatch: remote[{peer}]",
            "request sent was ignored{}cluster ID mismatch",
        ],
        .memberIDMismatch: [
            "ignored streaming request; ID mismatch", "rejected Raft message to mismatch member",
            "streaming request ignored (ID mismatch",
        ],

        .memberAdded: ["added member {peer} [{added-peer-peer-urls}]", "added member"],
        .memberRemoved: ["removed member {peer} from", "removed member"],
        .configuration: [
            "switched to configuration voters=({voters}) learners=({learners})",
            "switched to configuration voters=({voters})",
        ],
        .storedMember: ["recovered/added member from store"],
        .wasRemoved: ["data-dir used by this member must be removed", "the data-dir used by this member must be"],
        .memberAddRejected: [
            "rejecting member add request", "not healthy for reconfigure, rejecting member add",
            "not enough started members, rejecting member add",
        ],
        .promotionRejected: ["rejecting promote learner"],

        .slowRequest: [
            "apply request took too long",
            "request \"{request}\" with result \"{response}\" took too long ({took})",
            "read-only {}request \"{request}\" with result \"{response}\" took too long ({took})",
        ],
        .slowCall: ["request stats"],
        .slowFsync: ["slow fdatasync", "sync duration of {took},"],
        .slowReadIndex: ["waiting for ReadIndex response took too long", "timed out waiting for read index"],
        .lateHeartbeat: [
            "leader failed to send out heartbeat on time",
            "failed to send out heartbeat on time (exceeded the {} timeout for {exceeded-duration},",
            "failed to send out heartbeat on time (exceeded the {} timeout for {exceeded-duration})",
        ],

        .walRepaired: ["repaired WAL"],
        .noSpace: ["alarm NOSPACE raised", "message exceeded backend quota", "applying raft message exceeded backend"],
        .hashMismatch: ["alarm CORRUPT raised", "found different hash values", "failed compaction hash check"],
        .compacted: [
            "finished scheduled compaction at {compact-revision} (took {took})", "finished scheduled compaction",
        ],
        .defragStarted: ["starting defragment", "starting to defragment"],
        .defragFinished: ["finished defragment", "defragmented"],
        .snapshotSent: ["sending database snapshot to client"],
        .revisionSeen: ["trace[", "closed etcd server"],
        .injected: ["a client has injected a fault"],
        .injectionEnded: ["an injected fault has ended"],
    ]

    /// The patterns indexed by their first byte, so that each message is only compared with a few of them.
    private static let patternsByFirstByte: [[MessagePattern]] = {
        var buckets = [[MessagePattern]](repeating: [], count: 256)
        for (kind, patterns) in table {
            for pattern in patterns {
                let firstByte = Int(pattern.utf8.first ?? 0)
                buckets[firstByte].append(MessagePattern(kind, pattern))
            }
        }
        return buckets
    }()

    /// A member ID has 16 hex digits, but is printed without leading zeros. This minimum allows for several of those
    /// without mistaking a word like "added" for an ID.
    private static let minMemberIDDigits = 10

    /// What a message reports, and the values extracted from it.
    struct Match {
        let kind: LoggedEvent.Kind
        var fields: [LoggedEvent.Field] = []
    }

    private struct Placeholder {
        /// Empty if the text is skipped.
        let name: String
        /// The literal text that follows. If it's empty, the placeholder extends to the end of the message.
        let terminator: ByteSlice
    }

    private let kind: LoggedEvent.Kind
    /// The literal text before the first placeholder.
    private let prefix: ByteSlice
    private let placeholders: [Placeholder]

    private init(_ kind: LoggedEvent.Kind, _ pattern: String) {
        // Splitting at the braces leaves literal text at even indexes and placeholder names at odd ones.
        let parts = pattern.split(omittingEmptySubsequences: false) { $0 == "{" || $0 == "}" }.map(String.init)
        self.kind = kind
        prefix = ByteSlice(utf8: parts[0])
        placeholders = stride(from: 1, to: parts.count, by: 2).map { index in
            Placeholder(name: parts[index], terminator: ByteSlice(utf8: parts[index + 1]))
        }
    }

    /// Matches a message against the table. Returns nil if no pattern fits.
    static func match(of message: ByteView) -> Match? {
        // Many of Raft's messages start with the member's ID and a space. Strip that, and return it as a field.
        var idLength = 0
        while idLength < message.count, message[idLength].isHexDigit { idLength += 1 }
        let hasID = idLength >= minMemberIDDigits && idLength < message.count
        let text = hasID ? message.dropFirst(idLength + 1) : message
        guard !text.isEmpty else { return nil }

        for pattern in patternsByFirstByte[Int(text[0])] where text.starts(with: pattern.prefix.view) {
            guard var fields = pattern.captureFields(in: text) else { continue }
            if hasID { fields.append(LoggedEvent.Field(name: "id", value: message.prefix(idLength).lossyText)) }
            return Match(kind: pattern.kind, fields: fields)
        }
        return nil
    }

    /// Whether the text starts with one of Raft's election messages, complete with the member's ID.
    static func isElection(_ text: ByteView) -> Bool {
        guard let match = match(of: text) else { return false }
        return LoggedEvent.Kind.elections.contains(match.kind) && match.fields.contains { $0.name == "id" }
    }

    /// Extracts the placeholders' values from a message that starts with `prefix`. Nil if the rest doesn't match.
    private func captureFields(in message: ByteView) -> [LoggedEvent.Field]? {
        var remaining = message.dropFirst(prefix.count)
        var fields: [LoggedEvent.Field] = []
        for placeholder in placeholders {
            let terminator = placeholder.terminator.view
            let length = terminator.isEmpty ? remaining.count : remaining.find(terminator)
            guard let length else { return nil }

            if !placeholder.name.isEmpty {
                fields.append(LoggedEvent.Field(name: placeholder.name, value: remaining.prefix(length).lossyText))
            }
            remaining = remaining.dropFirst(length + terminator.count)
        }
        return fields
    }
}
