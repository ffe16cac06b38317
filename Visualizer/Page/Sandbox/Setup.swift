// Setup.swift: the cluster with which a sandbox begins.
//
// READ NEXT  CommandDispatch.swift

import Disasters
import Member
import Membership
package import Prompts
import Raft
import Simulation

package struct Setup {
    enum Style: String {
        /// Elections as in etcd.
        case etcd
        /// As in etcd up to 3.4, where pre-votes were off by default.
        case legacy
        /// As in the Raft paper: no pre-votes, and a leader does not step down when it is alone.
        case paper
        /// The same, but a timer runs out only when the command `timeout` says so, and the client waits forever.
        case manual
        /// As `etcd`, but the members also have the IDs of etcd and publish their addresses, as an operator expects.
        case operated
        /// As `manual`, with one entry in each message. Figure 8 of the paper needs that.
        case stepwise
        /// As `paper`, but a snapshot replaces the log after every seven entries.
        case forgetful
    }

    static let sizes = 1...7
    /// The default of `--initial-cluster-token`.
    static let token = "etcd-cluster"

    let size: Int
    let seed: UInt64
    let style: Style
    /// The rule that is off.
    let disabledRule: SafetyRule?

    /// The words are the number of members, the seed, the style, and perhaps the name of a rule.
    package init(_ words: [String]) throws(PromptError) {
        guard words.count >= 3, let size = Int(words[0]), Self.sizes.contains(size) else {
            throw PromptError("a simulated cluster must have 1 to 7 members")
        }
        guard let seed = UInt64(words[1]) else {
            throw PromptError("the seed `\(words[1])` is not a number below 2^64")
        }
        guard let style = Style(rawValue: words[2]) else {
            throw PromptError("the style must be etcd, operated, legacy, paper, manual, stepwise or forgetful")
        }
        disabledRule = SafetyRule.all.first { $0.name == words.dropFirst(3).first && !$0.raftFlaws.isEmpty }
        if disabledRule == nil, words.count > 3 { throw PromptError("Raft has no rule `\(words[3])`") }
        self.size = size
        self.seed = seed
        self.style = style
    }

    var settings: Cluster.Settings {
        var settings = Cluster.Settings()
        settings.size = size
        settings.conditions.delay = Sandbox.latency...Sandbox.latency
        settings.syncTime = Sandbox.syncTime...Sandbox.syncTime
        settings.announces = false
        settings.checksRules = false
        settings.member.snapshotCount = 100_000
        settings.member.shortensFirstElection = false
        settings.member.checksReconfiguration = true
        // A reader should see the election timers run out.
        settings.member.electsEarly = false
        settings.member.raft.heartbeatTicks = 3
        settings.member.raft.preVote = style == .etcd || style == .operated
        settings.member.raft.checkQuorum = settings.member.raft.preVote || style == .legacy
        settings.member.raft.flaws = disabledRule?.raftFlaws ?? []
        if style == .manual || style == .stepwise { settings.member.raft.electionTicks = 1_000_000 }
        if style == .stepwise { settings.member.raft.maxMessageBytes = 1 }
        if style == .forgetful {
            settings.member.snapshotCount = 6
            settings.member.keptEntries = 0
        }
        if style == .operated {
            settings.foundingMembers = founders
            settings.announces = true
        }
        return settings
    }

    private var founders: [Bootstrap] {
        let all = Machine.names.prefix(size).map { Bootstrap.InitialMember(name: $0, peerURLs: [Machine.url(of: $0)]) }
        return all.compactMap { Bootstrap(own: $0.name, cluster: all, token: Self.token, sha1: sha1) }
    }
}
