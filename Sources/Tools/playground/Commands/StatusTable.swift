// StatusTable.swift: asks each member for its status, and formats the results as an 80-column table.
//
//     MEMBER  ROLE      TERM  REVISION  DATABASE  HEALTH     CLIENTS CONNECT TO
//     n1      leader       2        14     33 kB  ok         http://127.0.0.1:23701
//     n2      follower     2        14     33 kB  ok         http://127.0.0.1:23702
//     n3      -            -         -         -  stopped    http://127.0.0.1:23703
//
// Each member reports its own view, so the rows can disagree. For a moment after an election, two members may both
// claim to be the leader, in different terms.
//
// READ NEXT  Session.swift

import EtcdAPI
import EtcdCaller
import Files
import GRPC
import Identifiers

/// The outcome of a status request to one member.
struct MemberStatus {
    let member: MemberProcess
    /// Nil if the member did not reply.
    let reply: StatusResponse?
    /// Whether the request got a reply or timed out, as opposed to failing outright, as when the connection is refused.
    let isConnected: Bool
    /// Whether the member still lacks a revision that another member had a moment earlier.
    fileprivate(set) var isLagging = false

    var id: MemberID { reply?.header?.memberID ?? .none }
    private var leaderID: MemberID { reply?.leader ?? .none }
    var hasLeader: Bool { leaderID != .none }
    var isLeader: Bool { hasLeader && leaderID == id }
    var term: Term { reply?.raftTerm ?? .zero }
    var revision: Revision { reply?.header?.revision ?? .zero }

    private var role: String {
        guard let reply else { return "-" }
        if reply.isLearner { return "learner" }
        return isLeader ? "leader" : "follower"
    }

    private enum Health: String {
        case ok, lagging, alarm, starting, stopped
        case noLeader = "no leader"
        case noReply = "no reply"
    }

    private var health: Health {
        guard let reply else {
            if isConnected { return .noReply }
            // A member that has just started doesn't serve clients until it has found a leader.
            return member.processID == nil ? .stopped : .starting
        }
        if !hasLeader { return .noLeader }
        if !reply.errors.isEmpty { return .alarm }
        return isLagging ? .lagging : .ok
    }

    // MARK: The table

    private struct Column {
        let title: String
        /// Shorter cells are padded to this many characters.
        var width = 0
        var isRightAligned = false
    }

    private static let columns = [
        Column(title: "MEMBER", width: 6),
        Column(title: "ROLE", width: 8),
        Column(title: "TERM", width: 4, isRightAligned: true),
        Column(title: "REVISION", width: 8, isRightAligned: true),
        Column(title: "DATABASE", width: 8, isRightAligned: true),
        Column(title: "HEALTH", width: 9),
        Column(title: "CLIENTS CONNECT TO"),
    ]

    /// Returns the header line, followed by a line for each member.
    static func table(_ statuses: [MemberStatus], isColored: Bool) -> [String] {
        let header = formatRow(columns.map(\.title))
        var lines = [isColored ? EscapeCodes.styled(header, .bold) : header]
        for status in statuses {
            let row = formatRow(status.cells)
            lines.append(isColored ? EscapeCodes.styled(row, status.rowStyle) : row)
        }
        return lines
    }

    private var cells: [String] {
        guard let reply else { return [member.name, role, "-", "-", "-", health.rawValue, member.advertisedURL] }
        let databaseSize = Self.formatSize(reply.dbSize)
        return [member.name, role, "\(term)", "\(revision)", databaseSize, health.rawValue, member.advertisedURL]
    }

    private var rowStyle: EscapeCodes.Style {
        if isLeader { return .green }
        return health == .ok ? .plain : .red
    }

    private static func formatRow(_ cells: [String]) -> String {
        let paddedCells = zip(cells, columns).map { cell, column in
            let padding = String(repeating: " ", count: max(0, column.width - cell.count))
            return column.isRightAligned ? padding + cell : cell + padding
        }
        return paddedCells.joined(separator: "  ")
    }

    private static func formatSize(_ bytes: Int64) -> String {
        bytes < 1_000_000 ? "\(bytes / 1000) kB" : "\(bytes / 1_000_000) MB"
    }
}

extension EtcdCaller {
    /// Kept short, because one unresponsive member holds up the whole table.
    private static let statusTimeout: Nanoseconds = .milliseconds(300)
    /// How long a member gets to catch up before it counts as lagging.
    private static let catchUpDelay: Nanoseconds = .milliseconds(100)

    /// Returns the members' statuses with `isLagging` filled in.
    func health(of members: [MemberProcess]) -> [MemberStatus] {
        let initialStatuses = statuses(of: members)
        let newestRevision = initialStatuses.map(\.revision).max() ?? .zero
        let isBehind = { (status: MemberStatus) in status.reply != nil && status.revision < newestRevision }
        guard initialStatuses.contains(where: isBehind) else { return initialStatuses }

        // Under load, some member is always a few milliseconds behind. So we sleep, ask again, and only flag the
        // members that still haven't reached the revision we saw the first time.
        _ = BinarySemaphore().wait(upTo: Self.catchUpDelay)
        return statuses(of: members).map { status in
            var status = status
            status.isLagging = isBehind(status)
            return status
        }
    }

    /// Queries the members in parallel. Returns a status for each, in order, whether or not it replied.
    func statuses(of members: [MemberProcess]) -> [MemberStatus] {
        guard !members.isEmpty else { return [] }
        var resultsByNumber: [Int: Result<StatusResponse, GRPCStatus>] = [:]
        _ = wait { (done: @escaping (Bool) -> Void) in
            for member in members {
                guard let client = try? only(member.clientURL) else { return done(false) }
                client.call(StatusRequest(), timeout: Self.statusTimeout) { result in
                    resultsByNumber[member.number] = result
                    if resultsByNumber.count == members.count { done(true) }
                }
            }
        }
        return members.map { member in
            switch resultsByNumber[member.number] {
            case .success(let reply)?: MemberStatus(member: member, reply: reply, isConnected: true)
            case .failure(let error)?:
                MemberStatus(member: member, reply: nil, isConnected: error.code == .deadlineExceeded)
            case nil: MemberStatus(member: member, reply: nil, isConnected: false)
            }
        }
    }
}
