// MemberStatus.swift: what a member reports about its own state.
//
// Members whose data differ often log nothing at all. The only sign is then in the numbers that `etcdctl endpoint status`
// or `endpoint hashkv` has printed. People paste that JSON cut, indented or mixed with other text, so its fields are
// searched for. The table has no revisions, but it shows who leads, and how long each log is.
//
// READ NEXT  StoredData.swift

import Bytes
import EtcdAPI
import Identifiers

package struct MemberStatus {
    package enum Kind { case reply, hash, row }

    package let fact: Fact
    /// Empty if the output does not have it.
    package let endpoint: String
    package let id: String
    package private(set) var cluster: String?
    package private(set) var isLeader = false
    /// Whether the output says that it knows no leader.
    package private(set) var lacksLeader = false
    package private(set) var isLive = false
    package private(set) var term = 0
    package private(set) var revision: Int?
    /// The last entry that it knows to be committed.
    package private(set) var index: Int?
    /// The last entry that it has applied. etcd 3.3 does not tell it.
    package private(set) var applied: Int?
    /// The hash of the keys, and the revisions that it covers.
    package private(set) var hash: (value: String, revisions: String)?

    package var member: String { fact.member }
    package var kind: Kind { hash != nil ? .hash : revision != nil ? .reply : .row }

    private init(_ text: String, id: String, endpoint: String, file: String, line: Int = 0) {
        self.fact = Fact(.measured, text, file: file, line: line)
        self.endpoint = endpoint
        self.id = id
    }

    init(_ reply: StatusResponse, from endpoint: String) {
        let id = reply.header?.memberID ?? .none
        let revision = reply.header?.revision ?? .zero
        let text =
            "cluster \(reply.header?.clusterID ?? .none) revision=\(revision) raftTerm=\(reply.raftTerm) raftAppliedIndex=\(reply.raftAppliedIndex)"
        self.init(text, id: "\(id)", endpoint: endpoint, file: endpoint)
        cluster = "\(reply.header?.clusterID ?? .none)"
        isLeader = reply.leader == id
        isLive = true
        term = Int("\(reply.raftTerm)") ?? 0
        self.revision = Int("\(revision)")
        index = Int("\(reply.raftIndex)")
        applied = Int("\(reply.raftAppliedIndex)").flatMap { $0 > 0 ? $0 : nil }
    }

    /// A text of more than 16 MiB is a log, not a copy of a terminal.
    static func all(in text: ByteSlice, file: String) -> [MemberStatus] {
        text.count > 1 << 24 ? [] : replies(in: text, file: file) + rows(in: text, file: file)
    }

    // MARK: JSON

    /// Each reply begins with the ID of the cluster, and its endpoint comes just before.
    private static func replies(in text: ByteSlice, file: String) -> [MemberStatus] {
        var found = [MemberStatus]()
        var previous = 0
        var line = 1
        var next = text.view.find("\"cluster_id\"")
        while let start = next {
            next = text.view.find("\"cluster_id\"", from: start + 1)
            line += (previous..<start).count { text[$0] == 10 }
            let endpoint = text[max(previous, start - 300)..<start].jsonField("Endpoint")?.lossyText ?? ""
            let json = text[start..<min(next ?? text.count, start + 1000)]
            if let status = MemberStatus(json: json, endpoint: endpoint, file: file, line: line) {
                found.append(status)
            }
            previous = start
        }
        return found
    }

    private init?(json: ByteSlice, endpoint: String, file: String, line: Int) {
        func digits(_ name: ByteSlice) -> String? {
            json.jsonField(name).map { String($0.lossyText.prefix(while: \.isNumber)) }
        }
        func number(_ name: ByteSlice) -> Int? { digits(name).flatMap { Int($0) }.flatMap { $0 < 1 << 62 ? $0 : nil } }
        func identity(_ name: ByteSlice) -> String? {
            digits(name).flatMap { UInt64($0) }.map { String($0, radix: 16) }
        }
        let compacted = digits("compact_revision")
        guard let id = identity("member_id"), let revision = number("revision"),
            number("raftIndex") != nil || compacted != nil
        else { return nil }
        let shown: [ByteSlice] = ["cluster_id", "revision", "raftTerm", "raftIndex", "raftAppliedIndex", "hash"]
        let text = shown.compactMap { name in digits(name).map { "\(name.lossyText)=\($0)" } }.joined(separator: " ")
        self.init(text, id: id, endpoint: endpoint, file: file, line: line)
        cluster = identity("cluster_id")
        isLeader = identity("leader") == id
        lacksLeader = identity("leader") == "0"
        term = number("raft_term") ?? 0
        self.revision = revision
        index = number("raftIndex")
        applied = number("raftAppliedIndex")
        if let compacted, let value = digits("hash") {
            hash = (value, "\(compacted) to \(number("hash_revision") ?? revision)")
        }
    }

    // MARK: Tables

    private static func rows(in text: ByteSlice, file: String) -> [MemberStatus] {
        guard text.view.find(" IS LEADER ") != nil else { return [] }
        var found = [MemberStatus]()
        var titles = [String]()
        for (index, line) in text.array.split(separator: 10, omittingEmptySubsequences: false).enumerated() {
            let cells = line.split(separator: UInt8(ascii: "|")).map { ByteSlice(Array($0)).trimmed.lossyText }
            if cells.contains("ENDPOINT") || cells.contains("ID") { titles = cells }
            let row = Dictionary(zip(titles, cells)) { first, _ in first }
            guard let id = row["ID"], let term = row["RAFT TERM"].flatMap({ Int($0) }), let role = row["IS LEADER"]
            else {
                continue
            }
            let text = "member \(id) is \(role == "true" ? "" : "not ")the leader in term \(term)"
            var status = MemberStatus(text, id: id, endpoint: row["ENDPOINT"] ?? "", file: file, line: index + 1)
            status.isLeader = role == "true"
            status.term = term
            status.index = row["RAFT INDEX"].flatMap { Int($0) }
            status.applied = row["RAFT APPLIED INDEX"].flatMap { Int($0) }
            found.append(status)
        }
        return found
    }
}
