// MemberStatus.swift: a member's self-reported state, from a live query or from etcdctl's output.
//
// Members whose data has diverged often log nothing at all. The only sign is then in the numbers printed by
// `etcdctl endpoint status` or `endpoint hashkv`. People paste that JSON truncated, reindented or mixed with other
// text, so we search for its fields instead of parsing it strictly. We also read etcdctl's table format, which has no
// revisions but shows who the leader is and how far each member's Raft log is committed.
//
// READ NEXT  StoredData.swift

import Bytes
import EtcdAPI
import Identifiers

package struct MemberStatus {
    /// Where a status came from, which determines the fields it has.
    package enum Kind {
        /// A full status response, live or as JSON.
        case reply
        /// The JSON output of `endpoint hashkv`.
        case hash
        /// A row of the status table.
        case row
    }

    /// The citation for this status in a report.
    package let event: LoggedEvent
    /// Empty if the output doesn't include it.
    package let endpoint: String
    /// The member ID in hex.
    package let id: String
    /// The cluster ID in hex. Tables don't include it.
    package private(set) var cluster: String?
    package private(set) var isLeader = false
    /// Whether the JSON output explicitly says that the member has no leader.
    package private(set) var lacksLeader = false
    /// Whether we queried the member ourselves, rather than reading saved output.
    package private(set) var isLive = false
    package private(set) var term = 0
    package private(set) var revision: Int?
    /// The index of the last Raft log entry that the member knows to be committed.
    package private(set) var index: Int?
    /// The index of the last entry that it has applied. etcd 3.3 doesn't report this.
    package private(set) var appliedIndex: Int?
    /// The hash of the keys, and the revisions that it covers.
    package private(set) var hash: (value: String, revisions: String)?

    package var member: String { event.member }

    package var kind: Kind {
        if hash != nil { return .hash }
        return revision != nil ? .reply : .row
    }

    private init(_ text: String, id: String, endpoint: String, file: String, line: Int = 0) {
        self.event = LoggedEvent(.measured, text, file: file, line: line)
        self.endpoint = endpoint
        self.id = id
    }

    /// Converts a live member's response.
    init(_ reply: StatusResponse, from endpoint: String) {
        let id = reply.header?.memberID ?? .none
        let revision = reply.header?.revision ?? .zero
        let clusterID = reply.header?.clusterID ?? .none
        let text =
            "cluster \(clusterID) revision=\(revision) raftTerm=\(reply.raftTerm) "
            + "raftAppliedIndex=\(reply.raftAppliedIndex)"
        self.init(text, id: "\(id)", endpoint: endpoint, file: endpoint)

        cluster = "\(clusterID)"
        isLeader = reply.leader == id
        isLive = true
        term = Int(exactly: reply.raftTerm.rawValue) ?? 0
        self.revision = Int(exactly: revision.rawValue)
        index = Int(exactly: reply.raftIndex.rawValue)
        if reply.raftAppliedIndex != .zero { appliedIndex = Int(exactly: reply.raftAppliedIndex.rawValue) }
    }

    /// Anything larger is assumed to be a server log rather than a terminal transcript, and isn't searched.
    private static let maxTranscriptBytes = 16 << 20

    /// Returns every status that etcdctl printed in `text`.
    static func all(in text: ByteSlice, file: String) -> [MemberStatus] {
        guard text.count <= maxTranscriptBytes else { return [] }
        return jsonReplies(in: text, file: file) + tableRows(in: text, file: file)
    }

    // MARK: - JSON

    // How far a reply may extend around its cluster ID. The limits leave room for indentation, while keeping a
    // truncated reply from picking up fields in distant, unrelated text.
    private static let maxBytesBeforeClusterID = 300
    private static let maxBytesAfterClusterID = 1000

    /// Finds replies by their "cluster_id" field, which comes after the endpoint and before everything else:
    ///
    ///     {"Endpoint":"10.0.0.1:2379","Status":{"header":{"cluster_id":17,"member_id":42,...
    private static func jsonReplies(in text: ByteSlice, file: String) -> [MemberStatus] {
        var statuses: [MemberStatus] = []
        var lineNumber = 1
        var previousStart = 0
        var nextStart = text.view.find("\"cluster_id\"")
        while let start = nextStart {
            nextStart = text.view.find("\"cluster_id\"", from: start + 1)
            lineNumber += (previousStart..<start).count { text[$0] == UInt8(ascii: "\n") }

            let endpointSearchStart = max(previousStart, start - maxBytesBeforeClusterID)
            let endpoint = text[endpointSearchStart..<start].jsonField("Endpoint")?.lossyText ?? ""
            let end = min(nextStart ?? text.count, start + maxBytesAfterClusterID)
            let fields = NumericFields(json: text[start..<end])
            if let status = MemberStatus(fields: fields, endpoint: endpoint, file: file, line: lineNumber) {
                statuses.append(status)
            }
            previousStart = start
        }
        return statuses
    }

    /// Reads numbers from a JSON fragment. Each accessor returns nil if the field is missing.
    private struct NumericFields {
        /// No real counter gets this large. Rejecting such values leaves headroom for arithmetic on the rest.
        private static let counterLimit = 1 << 62

        let json: ByteSlice

        func digits(_ name: ByteSlice) -> String? {
            json.jsonField(name).map { String($0.lossyText.prefix(while: \.isNumber)) }
        }

        func number(_ name: ByteSlice) -> Int? {
            guard let text = digits(name), let value = Int(text), value < Self.counterLimit else { return nil }
            return value
        }

        /// Converts a decimal ID to hex, the form that logs use.
        func hexID(_ name: ByteSlice) -> String? {
            guard let text = digits(name), let id = UInt64(text) else { return nil }
            return String(id, radix: 16)
        }
    }

    private static let quotedFields: [ByteSlice] = [
        "cluster_id", "revision", "raftTerm", "raftIndex", "raftAppliedIndex", "hash",
    ]

    private init?(fields: NumericFields, endpoint: String, file: String, line: Int) {
        guard let id = fields.hexID("member_id"), let revision = fields.number("revision") else { return nil }

        // Every etcd response has the same header, so also require a field from a status or hash response.
        let raftIndex = fields.number("raftIndex")
        let compactRevision = fields.digits("compact_revision")
        guard raftIndex != nil || compactRevision != nil else { return nil }

        var quoted: [String] = []
        for name in Self.quotedFields {
            if let value = fields.digits(name) { quoted.append("\(name.lossyText)=\(value)") }
        }
        self.init(quoted.joined(separator: " "), id: id, endpoint: endpoint, file: file, line: line)

        cluster = fields.hexID("cluster_id")
        isLeader = fields.hexID("leader") == id
        lacksLeader = fields.hexID("leader") == "0"
        term = fields.number("raft_term") ?? 0
        self.revision = revision
        index = raftIndex
        appliedIndex = fields.number("raftAppliedIndex")
        if let compactRevision, let value = fields.digits("hash") {
            let hashRevision = fields.number("hash_revision") ?? revision
            hash = (value: value, revisions: "\(compactRevision) to \(hashRevision)")
        }
    }

    // MARK: - Tables

    /// Parses status tables. Their columns vary between etcd versions, so cells are looked up by heading.
    private static func tableRows(in text: ByteSlice, file: String) -> [MemberStatus] {
        guard text.view.includes(" IS LEADER ") else { return [] }

        var statuses: [MemberStatus] = []
        var headings: [String] = []
        for (index, line) in text.splitIntoLines().enumerated() {
            let cells = line.split(separator: UInt8(ascii: "|")).map { ByteSlice(Array($0)).trimmed.lossyText }
            if cells.contains("ENDPOINT") || cells.contains("ID") { headings = cells }
            let row = Dictionary(zip(headings, cells)) { first, _ in first }
            if let status = MemberStatus(row: row, file: file, line: index + 1) { statuses.append(status) }
        }
        return statuses
    }

    /// Returns nil for anything but a member's row, such as the headings or a border.
    private init?(row: [String: String], file: String, line: Int) {
        func number(_ heading: String) -> Int? { row[heading].flatMap { Int($0) } }
        guard let id = row["ID"], let term = number("RAFT TERM"), let leaderCell = row["IS LEADER"] else { return nil }

        let isLeader = leaderCell == "true"
        let text = "member \(id) is \(isLeader ? "" : "not ")the leader in term \(term)"
        self.init(text, id: id, endpoint: row["ENDPOINT"] ?? "", file: file, line: line)
        self.isLeader = isLeader
        self.term = term
        index = number("RAFT INDEX")
        appliedIndex = number("RAFT APPLIED INDEX")
    }
}
