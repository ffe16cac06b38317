// ConformanceArithmetic.swift: runs the public scripts about quorums and configuration changes.
//
// These scripts have no members and no messages. They check what a set of voters has decided, and how changes affect a
// configuration.
//
// READ NEXT  OutputNormalizer.swift

import Identifiers
import Raft
import RaftMessages

/// A difference between a script and our output.
struct Difference: Error, CustomStringConvertible {
    var description: String
}

/// Runs the scripts `quorum/*.txt`.
enum QuorumConformance {
    static func run(_ step: ScriptStep) throws {
        switch step.command {
        case "committed": try committed(step)
        case "vote": try vote(step)
        default: throw Difference(description: "unknown command \(step.command)")
        }
    }

    /// Parses the incoming (cfg) and outgoing (cfgj) voters. Also returns them in order of first appearance, which is
    /// the order in which a script lists their indexes or votes.
    private static func voters(_ step: ScriptStep) -> (Raft.JointMajority, [MemberID], isJoint: Bool) {
        func members(_ key: String) -> [MemberID] {
            (step.list(key) ?? []).compactMap { UInt64($0) }.map { MemberID(rawValue: $0) }
        }
        let joint = Raft.Configuration(ConfState(voters: members("cfg"), votersOutgoing: members("cfgj"))).voters
        var order: [MemberID] = []
        for member in members("cfg") + members("cfgj") where !order.contains(member) { order.append(member) }
        return (joint, order, step.value("cfgj") != nil)
    }

    /// Checks the commit index that follows from each voter's acknowledged index.
    private static func committed(_ step: ScriptStep) throws {
        let (joint, order, _) = voters(step)
        var acknowledged: [MemberID: LogIndex] = [:]
        for (member, text) in zip(order, step.list("idx") ?? []) {
            if let number = UInt64(text) { acknowledged[member] = LogIndex(rawValue: number) }
        }
        let result = joint.committed { acknowledged[$0] ?? .zero }

        // Swapping the two halves of a joint configuration must not change the result.
        var swapped = joint
        swapped.incoming = joint.outgoing
        swapped.outgoing = joint.incoming
        guard swapped.committed({ acknowledged[$0] ?? .zero }) == result else {
            throw Difference(description: "the halves of a joint quorum are not treated alike")
        }

        // The last line has the expected commit index, which is infinite if there are no voters.
        guard let last = step.expected.last else { throw Difference(description: "nothing is expected") }
        let expectedIndex = last.hasSuffix("∞") ? UInt64.max : UInt64(last.trimmingPrefix { !$0.isNumber })
        guard expectedIndex == result.rawValue else {
            throw Difference(description: "committed is \(result), the script says \(last)")
        }
        // The expected output has a bar for each member, with one x for each member that lags behind it, or a question
        // mark.
        for line in step.expected.dropLast() where line.contains("(id=") {
            let id = MemberID(rawValue: UInt64(line.split(separator: "=").last!.dropLast())!)
            let bar = line.hasPrefix("?") ? nil : line.prefix { $0 == "x" }.count
            let index = UInt64(line.split(separator: " ").dropFirst().first ?? "")
            let rank = acknowledged[id].map { own in joint.all.count { acknowledged[$0] ?? .zero < own } }
            guard joint.contains(id), bar == rank, index == acknowledged[id]?.rawValue ?? 0 else {
                throw Difference(description: "\(id) has rank \(rank ?? -1), the script says \(line)")
            }
        }
    }

    /// Checks an election's result. Each vote is "y", "n", or "_" if it hasn't arrived.
    private static func vote(_ step: ScriptStep) throws {
        let (joint, order, _) = voters(step)
        var replies: [MemberID: Bool] = [:]
        for (member, text) in zip(order, step.list("votes") ?? []) where text != "_" { replies[member] = text == "y" }
        let result = joint.result { replies[$0] }
        let name = [Raft.VoteResult.won: "VoteWon", .lost: "VoteLost", .pending: "VotePending"][result]
        guard name == step.expected.last else {
            throw Difference(description: "the vote is \(result), the script says \(step.expected)")
        }
    }
}

/// Runs the scripts `confchange/*.txt`. Each command changes the configuration.
struct ChangeConformance {
    private var tracker = try! Raft.ProgressTracker(
        ConfState(), next: 1, emptyInflights: Raft.Inflights(maxMessages: 10))
    /// Stands in for the log's last index, and grows by one with each command.
    private var last = LogIndex.zero

    mutating func run(_ step: ScriptStep) throws {
        let changes = try ChangeConformance.changes(step.input.flatMap { $0.split(separator: " ").map(String.init) })
        var ours: [String]
        do {
            switch step.command {
            case "simple": try tracker.applySimple(changes, last: last)
            case "enter-joint":
                try tracker.enterJoint(changes, autoLeave: step.value("autoleave") == "true", last: last)
            case "leave-joint": try tracker.leaveJoint()
            default: throw Difference(description: "unknown command \(step.command)")
            }
            ours = [tracker.configuration.description] + OutputNormalizer.progress(tracker)
        } catch let error as Raft.ChangeError {
            // Our message begins with that of the library, and then explains what to do.
            ours = [step.expected.first.map { error.description.hasPrefix($0) ? $0 : error.description } ?? ""]
        }
        last = last.next
        guard ours == step.expected else { throw Difference(description: "\(ours) instead of \(step.expected)") }
    }

    /// Parses changes such as `v1 l2 r3 u4`: voter, learner, remove, update.
    static func changes(_ words: [String]) throws -> [ConfChangeSingle] {
        try words.map { word in
            let types: [Character: ConfChangeType] = [
                "v": .addNode, "l": .addLearnerNode, "r": .removeNode, "u": .updateNode,
            ]
            guard let type = types[word.first ?? " "], let id = UInt64(word.dropFirst()) else {
                throw Difference(description: "cannot read the change \(word)")
            }
            return ConfChangeSingle(type: type, nodeID: MemberID(rawValue: id))
        }
    }
}
