// ServerPlayer.swift: runs a script against either a simulated cluster or a single member.
//
// A script goes to ClusterPlayer if it starts with `members`, a cluster setting or a RaftProbe command. Any other
// script goes to MemberPlayer. One command works in both, since it creates a cluster of its own:
//
//     chaos SEED REQUESTS     runs the project's fault simulator: crashes, partitions, slow disks, membership changes.
//                             Sources/Simulation/Simulator/RandomRuns/RandomRun.swift says what it checks

import Simulator

final class Player {
    private var cluster: ClusterPlayer?
    private var member: MemberPlayer?

    init() throws {}

    var traceLines: String { cluster?.traceLines ?? member?.traceLines ?? "" }
    /// Whether a simulated cluster answered a client during the latest command.
    var clusterReplied: Bool { cluster?.hasReplied ?? false }

    func perform(_ command: String) throws -> [String] {
        let words = Words(command)
        if words[0] == "chaos" {
            let randomRun = try RandomRun(seed: UInt64(words.number(1)), requests: words.number(2))
            if let violation = randomRun.run() { throw Broken(violation) }
            return []
        }
        if cluster == nil, member == nil {
            let openers = ["members", "option", "seed", "snapshots", "voter", "leader", "follower"]
            if openers.contains(words[0]) { cluster = ClusterPlayer() } else { member = try MemberPlayer() }
        }
        return try cluster?.perform(command) ?? member?.perform(command) ?? []
    }
}
