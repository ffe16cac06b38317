// StatusTable.swift: what each member says about itself, as a table.
//
//     MEMBER  ROLE      TERM  REVISION  DATABASE  HEALTH     CLIENTS CONNECT TO
//     n1      leader       2        14     33 kB  ok         http://127.0.0.1:23701
//     n2      follower     2        14     33 kB  ok         http://127.0.0.1:23702
//     n3      -            -         -         -  stopped    http://127.0.0.1:23703
//
// The table fits into a terminal with 80 columns.
//
// Each member reports only what it knows itself, so the members can disagree. For a moment after an election, two of
// them may call themselves leader, in different terms.
//
// A member is `unsynced` if it still lacks a revision that another member had a moment earlier.
//
// READ NEXT  Session.swift

import EtcdAPI
import EtcdCaller
import Files
import GRPC
import Identifiers

struct MemberStatus {
    let member: MemberProcess
    /// Nil if the member did not reply.
    let reply: StatusResponse?
    /// If the member did not reply: whether it accepted the connection.
    let isConnected: Bool
    fileprivate(set) var isLagging = false

    var id: MemberID { reply?.header?.memberID ?? .none }
    var isLeader: Bool { reply.map { $0.leader == id && id != .none } ?? false }
    var hasLeader: Bool { reply.map { $0.leader != .none } ?? false }
    var term: Term { reply?.raftTerm ?? .zero }
    var revision: Revision { reply?.header?.revision ?? .zero }

    private var role: String {
        guard let reply else { return "-" }
        return reply.isLearner ? "learner" : isLeader ? "leader" : "follower"
    }

    private enum Health: String {
        case ok, lagging, alarm, starting, stopped
        case noLeader = "no leader"
        case noReply = "no reply"
    }

    private var health: Health {
        // After its start, a member serves no client until it has found a leader.
        guard let reply else { return isConnected ? .noReply : member.processID == nil ? .stopped : .starting }
        if reply.leader == .none { return .noLeader }
        return !reply.errors.isEmpty ? .alarm : isLagging ? .lagging : .ok
    }

    // MARK: The table

    private static let widths = [6, 8, 4, 8, 8, 9]

    static func table(_ statuses: [MemberStatus], isColored: Bool) -> [String] {
        let head = row(["MEMBER", "ROLE", "TERM", "REVISION", "DATABASE", "HEALTH", "CLIENTS CONNECT TO"])
        return [isColored ? "\u{1B}[1m\(head)\u{1B}[0m" : head]
            + statuses.map { status in
                let reply = status.reply
                let cells = [
                    status.member.name, status.role, reply.map { "\($0.raftTerm)" } ?? "-",
                    reply == nil ? "-" : "\(status.revision)", reply.map { size($0.dbSize) } ?? "-",
                    status.health.rawValue, status.member.clientURL,
                ]
                let color = status.isLeader ? 32 : status.health == .ok ? 0 : 31
                return isColored ? "\u{1B}[\(color)m\(row(cells))\u{1B}[0m" : row(cells)
            }
    }

    /// Numbers are aligned to the right.
    private static func row(_ cells: [String]) -> String {
        zip(cells, widths.indices).map { cell, column in
            let space = String(repeating: " ", count: max(0, widths[column] - cell.count))
            return (2...4).contains(column) ? space + cell : cell + space
        }.joined(separator: "  ") + "  " + (cells.last ?? "")
    }

    private static func size(_ bytes: Int64) -> String {
        bytes < 1_000_000 ? "\(bytes / 1000) kB" : "\(bytes / 1_000_000) MB"
    }
}

extension EtcdCaller {
    /// The rows of the table. While clients write, some member is always a few milliseconds behind, so it is asked again.
    func health(of members: [MemberProcess]) -> [MemberStatus] {
        let first = statuses(of: members)
        let newest = first.map(\.revision).max() ?? .zero
        let isBehind = { (status: MemberStatus) in status.reply != nil && status.revision < newest }
        guard first.contains(where: isBehind) else { return first }
        _ = BinarySemaphore().wait(upTo: 100_000_000)
        return statuses(of: members).map { status in
            var status = status
            status.isLagging = isBehind(status)
            return status
        }
    }

    /// Asks all members at the same time. A member that does not reply within 300 milliseconds counts as silent.
    func statuses(of members: [MemberProcess]) -> [MemberStatus] {
        guard !members.isEmpty else { return [] }
        var replies: [Int: Result<StatusResponse, GRPCStatus>] = [:]
        _ = wait { (done: @escaping (Bool) -> Void) in
            for member in members {
                guard let client = try? only(member.clientURL) else { return done(false) }
                client.call(StatusRequest(), timeout: 300_000_000) { result in
                    replies[member.number] = result
                    if replies.count == members.count { done(true) }
                }
            }
        }
        return members.map { member in
            switch replies[member.number] {
            case .success(let reply)?: MemberStatus(member: member, reply: reply, isConnected: true)
            case .failure(let error)?:
                MemberStatus(member: member, reply: nil, isConnected: error.code == .deadlineExceeded)
            case nil: MemberStatus(member: member, reply: nil, isConnected: false)
            }
        }
    }
}
