// OperatorCalls.swift: the requests and output of the prompt's `member` and `endpoint` commands.
//
// These mirror the etcdctl commands that operators use to change a cluster's membership and check its health. Lists are
// first formatted as comma-separated rows, which is etcdctl's default ("simple") format. With `-w table`, the prompt
// then passes those rows to `table`. We use the columns of etcdctl 3.5, since they fit on a web page.
//
// READ NEXT  ExampleData.swift

import Bytes
import EtcdAPI
import GoText
package import Identifiers
import Protobuf

extension EtcdctlCall {
    /// Builds the call for `member list`, `add`, `promote` or `remove`.
    ///
    /// Unlike etcdctl, the prompts accept a member's name in place of its ID, which is looked up in `ids`. `peerURL`
    /// returns the URL that a new member with the given name would listen on.
    package static func member(
        _ command: PromptCommand, ids: [String: MemberID], peerURL: (String) throws(PromptError) -> String
    ) throws(PromptError) -> EtcdctlCall {
        let subcommand = command.words[0]
        if subcommand == "list" {
            return EtcdctlCall(MemberListRequest(linearizable: true)) { (reply: MemberListResponse) in
                reply.members.map { $0.row }
            }
        }

        guard let member = command.words.dropFirst().first else { throw PromptError("name a member, such as n3") }
        if subcommand == "add" { return try addMember(named: member, at: peerURL(member), flags: command.flags) }

        let id = try memberID(for: member, in: ids)
        if subcommand == "remove" {
            return EtcdctlCall(MemberRemoveRequest(id: id)) { (reply: MemberRemoveResponse) in
                [confirmation(that: id, was: "removed from", header: reply.header)]
            }
        }
        return EtcdctlCall(MemberPromoteRequest(id: id)) { (reply: MemberPromoteResponse) in
            [confirmation(that: id, was: "promoted in", header: reply.header)]
        }
    }

    private static func memberID(for nameOrID: String, in ids: [String: MemberID]) throws(PromptError) -> MemberID {
        if let id = ids[nameOrID] { return id }
        if let number = UInt64(nameOrID, radix: 16) { return MemberID(rawValue: number) }
        throw PromptError("the cluster has no member `\(nameOrID)`; `member list` shows the names and IDs")
    }

    /// Builds a call that adds a member, and prints the environment variables to start it with.
    private static func addMember(
        named name: String, at url: String, flags: [String: String]
    ) throws(PromptError) -> EtcdctlCall {
        if let requestedURL = flags["--peer-urls"], requestedURL != url {
            throw PromptError("\(name)'s peer URL must be \(url) here")
        }

        let request = MemberAddRequest(peerURLs: [url], isLearner: flags["--learner"] != nil)
        return EtcdctlCall(request) { (reply: MemberAddResponse) in
            // The cluster only learns a member's name once it starts, so we fill in the new one ourselves.
            let newID = reply.member?.id ?? .none
            let initialCluster = reply.members.map { member in
                let memberName = member.id == newID ? name : member.name
                return "\(memberName)=\(member.peerURLs.joined())"
            }
            return [
                confirmation(that: newID, was: "added to", header: reply.header),
                "",
                "ETCD_NAME=\"\(name)\"",
                "ETCD_INITIAL_CLUSTER=\"\(initialCluster.joined(separator: ","))\"",
                "ETCD_INITIAL_ADVERTISE_PEER_URLS=\"\(url)\"",
                "ETCD_INITIAL_CLUSTER_STATE=\"existing\"",
            ]
        }
    }

    private static func confirmation(that id: MemberID, was change: String, header: ResponseHeader?) -> String {
        let member = "\(id)".leftPadded(to: hexIDWidth)
        let cluster = "\(header?.clusterID ?? .none)".leftPadded(to: hexIDWidth)
        return "Member \(member) \(change) cluster \(cluster)"
    }
}

extension ClusterMember {
    fileprivate var row: String {
        let status = name.isEmpty ? "unstarted" : "started"
        return "\(id), \(status), \(name), \(peerURLs.joined()), \(clientURLs.joined()), \(isLearner)"
    }
}

/// Collects the members' responses to `endpoint status` or `endpoint health`. Each adds either a row or an error.
package struct EndpointReport {
    private let command: PromptCommand
    package private(set) var rows: [String] = []
    package private(set) var errors: [String] = []

    package init(_ command: PromptCommand) { self.command = command }

    private var isStatus: Bool { command.words[0] == "status" }

    /// The call to send to each member.
    package var call: EtcdctlCall {
        if isStatus { return EtcdctlCall(StatusRequest()) { [$0.row] } }

        // A linearizable read needs a quorum, so a successful one shows that the member is part of a working cluster.
        return EtcdctlCall(RangeRequest(key: "health")) { _ in ["healthy"] }
    }

    /// Records one member's result. `text` is the formatted response or the error message.
    package mutating func add(_ text: String, isError: Bool, from name: String, after nanoseconds: Int64) {
        let latency = GoText.duration(nanoseconds)
        if isStatus, isError {
            errors.append("Failed to get the status of endpoint \(name) (\(text))")
        } else if isStatus {
            rows.append("\(name), \(text)")
        } else if !command.tableHeader.isEmpty {
            // The health table has an error column, so unhealthy members get a row too.
            rows.append("\(name), \(!isError), \(latency), \(isError ? text : "")")
        } else if isError {
            errors.append("\(name) is unhealthy: failed to commit proposal: \(text)")
        } else {
            rows.append("\(name) is healthy: successfully committed proposal: took = \(latency)")
        }

        // List the members by name, whichever order they replied in.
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
    /// The comma-separated column titles of the command's output. Empty if it doesn't print a table.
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

/// Draws comma-separated rows as a table with right-aligned cells, omitting any column that some row lacks. Returns
/// `text` unchanged if there are no titles.
package func table(of text: String, titles: String) -> String {
    if titles.isEmpty || text.isEmpty { return text }

    // The last column can hold an error message with commas of its own, so limit the number of splits. Each cell keeps
    // the space after the comma as its left margin, and we add one to the first cell to match.
    let separatorCount = titles.count { $0 == "," }
    let rows = "\(titles)\n\(text)".split(separator: "\n").map { line in
        " \(line)".split(separator: ",", maxSplits: separatorCount)
    }

    let columnCount = rows.map(\.count).min() ?? 0
    let widths = (0..<columnCount).map { column in
        rows.map { $0[column].count }.max() ?? 0
    }

    let border = "+" + widths.map { String(repeating: "-", count: $0 + 1) + "+" }.joined()
    let lines = rows.map { row in
        let cells = zip(row, widths).map { cell, width in String(cell).leftPadded(to: width) + " |" }
        return "|" + cells.joined()
    }
    let header = [border, lines[0], border]
    return (header + Array(lines.dropFirst()) + [border]).joined(separator: "\n")
}
