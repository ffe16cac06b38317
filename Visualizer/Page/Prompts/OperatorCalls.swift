// OperatorCalls.swift: `member` and `endpoint`, and the tables of `-w table`.
//
// The columns are those of etcdctl 3.5, which fit on a page.
//
// READ NEXT  ExampleData.swift

import Bytes
import EtcdAPI
import GoText
package import Identifiers
import Protobuf

extension EtcdctlCall {
    /// Unlike etcdctl, the prompts accept a name in place of an ID, so they pass the `ids` they know. `peerURL` gives the URL
    /// that a new member would have.
    package static func member(
        _ command: PromptCommand, ids: [String: MemberID], peerURL: (String) throws(PromptError) -> String
    ) throws(PromptError) -> EtcdctlCall {
        if command.words[0] == "list" {
            return EtcdctlCall(MemberListRequest(linearizable: true), "") { (reply: MemberListResponse) in
                reply.members.map { $0.row }
            }
        }
        guard let word = command.words.dropFirst().first else { throw PromptError("name a member, such as n3") }
        if command.words[0] == "add" { return try addition(of: word, at: peerURL(word), command) }
        guard let id = ids[word] ?? UInt64(word, radix: 16).map({ MemberID(rawValue: $0) }) else {
            throw PromptError("the cluster has no member `\(word)`; `member list` shows the names and IDs")
        }
        guard command.words[0] == "remove" else {
            return EtcdctlCall(MemberPromoteRequest(id: id), "") { (reply: MemberPromoteResponse) in
                [sentence(id, "promoted in", reply.header)]
            }
        }
        return EtcdctlCall(MemberRemoveRequest(id: id), "") { (reply: MemberRemoveResponse) in
            [sentence(id, "removed from", reply.header)]
        }
    }

    private static func addition(of name: String, at url: String, _ command: PromptCommand) throws(PromptError)
        -> EtcdctlCall
    {
        guard command.flags["--peer-urls"] ?? url == url else {
            throw PromptError("\(name)'s peer URL must be \(url) here")
        }
        let request = MemberAddRequest(peerURLs: [url], isLearner: command.flags["--learner"] != nil)
        return EtcdctlCall(request, "") { (reply: MemberAddResponse) in
            let id = reply.member?.id ?? .none
            let list = reply.members.map { "\($0.id == id ? name : $0.name)=\($0.peerURLs.joined())" }
            return [
                sentence(id, "added to", reply.header), "", "ETCD_NAME=\"\(name)\"",
                "ETCD_INITIAL_CLUSTER=\"\(list.joined(separator: ","))\"",
                "ETCD_INITIAL_ADVERTISE_PEER_URLS=\"\(url)\"", "ETCD_INITIAL_CLUSTER_STATE=\"existing\"",
            ]
        }
    }

    private static func sentence(_ id: MemberID, _ verb: String, _ header: ResponseHeader?) -> String {
        func column(_ text: String) -> String { String(repeating: " ", count: 16 - text.count) + text }
        return "Member \(column("\(id)")) \(verb) cluster \(column("\(header?.clusterID ?? .none)"))"
    }
}

extension ClusterMember {
    fileprivate var row: String {
        "\(id), \(name.isEmpty ? "unstarted" : "started"), \(name), \(peerURLs.joined()), \(clientURLs.joined()), \(isLearner)"
    }
}

/// Collects the members' answers to `endpoint status` or `endpoint health`.
package struct EndpointReport {
    private let command: PromptCommand
    package private(set) var rows: [String] = []
    package private(set) var errors: [String] = []

    package init(_ command: PromptCommand) { self.command = command }

    private var isStatus: Bool { command.words[0] == "status" }

    /// What to ask each member. A linearizable read needs a quorum, so its reply proves that the member can reach one.
    package var call: EtcdctlCall {
        isStatus
            ? EtcdctlCall(StatusRequest(), "") { [$0.row] }
            : EtcdctlCall(RangeRequest(key: "health"), "") { _ in ["healthy"] }
    }

    /// `text` is the call's output, or its error message.
    package mutating func add(_ text: String, isError: Bool, from name: String, after nanoseconds: Int64) {
        let took = GoText.duration(nanoseconds)
        switch (isStatus, isError) {
        case (true, false): rows.append("\(name), \(text)")
        case (true, true): errors.append("Failed to get the status of endpoint \(name) (\(text))")
        case _ where !command.tableHeader.isEmpty: rows.append("\(name), \(!isError), \(took), \(isError ? text : "")")
        case (false, false): rows.append("\(name) is healthy: successfully committed proposal: took = \(took)")
        case (false, true): errors.append("\(name) is unhealthy: failed to commit proposal: \(text)")
        }
        rows.sort()
        errors.sort()
    }
}

extension StatusResponse {
    fileprivate var row: String {
        let id = header?.memberID ?? .none
        return "\(id), \(version), \(GoText.size(dbSize)), \(leader == id), \(isLearner), \(raftTerm), \(raftIndex), "
            + "\(raftAppliedIndex), \(errors.joined(separator: ", "))"
    }
}

extension PromptCommand {
    /// The first row of its table. Empty if it prints no table.
    package var tableHeader: String {
        guard flags["--write-out"] == "table" else { return "" }
        return switch "\(name) \(words[0])" {
        case "member list": "ID, STATUS, NAME, PEER ADDRS, CLIENT ADDRS, IS LEARNER"
        case "snapshot status": "HASH, REVISION, TOTAL KEYS, TOTAL SIZE, VERSION"
        case "endpoint health": "ENDPOINT, HEALTH, TOOK, ERROR"
        case "endpoint status":
            "ENDPOINT, ID, VERSION, DB SIZE, IS LEADER, IS LEARNER, RAFT TERM, RAFT INDEX, RAFT APPLIED INDEX, ERRORS"
        default: ""
        }
    }
}

/// Draws lines of the format `simple` as a table, if there are titles. Columns that some line lacks are left out.
package func table(of text: String, titles: String) -> String {
    if titles.isEmpty || text.isEmpty { return text }
    let rows = "\(titles)\n\(text)".split(separator: "\n").map {
        " \($0)".split(separator: ",", maxSplits: titles.count { $0 == "," })
    }
    let widths = (0..<(rows.map(\.count).min() ?? 0)).map { column in rows.map { $0[column].count }.max() ?? 0 }
    let border = "+" + widths.map { String(repeating: "-", count: $0 + 1) + "+" }.joined()
    let lines = rows.map { row in
        "|" + zip(row, widths).map { String(repeating: " ", count: $1 - $0.count) + String($0) + " |" }.joined()
    }
    return ([border, lines[0], border] + Array(lines.dropFirst()) + [border]).joined(separator: "\n")
}
