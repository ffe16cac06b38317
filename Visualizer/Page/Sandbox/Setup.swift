// Setup.swift: the configuration that a sandbox's cluster starts with.
//
// The page describes a cluster in a few words, such as "3 7 paper majority": three members, random seed 7, the `paper`
// style, and the safety rule "majority" turned off. A style is a preset for the members' options. We need styles
// because etcd's refinements to Raft prevent some of the situations that a story or challenge sets out to show.
//
// READ NEXT  CommandDispatch.swift

package import Commands
import Disasters
import Member
import Membership
import Raft
import Simulator

package struct Setup {
    enum Style: String {
        /// Elections work as in etcd: candidates run a pre-vote, and a leader steps down if it loses quorum.
        case etcd
        /// As in etcd up to 3.4, where pre-votes were off by default.
        case legacy
        /// As in the Raft paper: no pre-votes, and a leader doesn't step down when it loses quorum.
        case paper
        /// Like `paper`, but the user starts elections with the `timeout` command, and the client waits forever.
        case manual
        /// Like `etcd`, but members get the IDs that real ones would and publish their URLs, for operator exercises.
        case operated
        /// Elections work as in `manual`, and a message carries at most one entry, to recreate the paper's Figure 8.
        case stepwise
        /// Like `paper`, but a snapshot replaces the log after every seven entries.
        case forgetful
    }

    /// The supported numbers of members.
    static let sizes = 1...7
    /// The default of `--initial-cluster-token`.
    static let defaultToken = "etcd-cluster"

    /// Heartbeats are spaced out more than etcd's one per tick, so there are fewer messages to follow.
    private static let heartbeatTicks = 3
    /// Thresholds so high that, in practice, no election timer expires and no snapshot is taken.
    private static let unreachableElectionTicks = 1_000_000
    private static let unreachableSnapshotCount = 100_000
    /// A member takes a snapshot when it has applied more than this many entries since the last one.
    private static let forgetfulSnapshotCount = 6

    let size: Int
    let seed: UInt64
    let style: Style
    /// The Raft safety rule to turn off, to show what goes wrong without it. Nil for a correct cluster.
    let disabledRule: SafetyRule?

    /// Parses the number of members, the seed, the style and, optionally, the name of a rule to disable.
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

        // Only rules that Raft itself enforces can be disabled here.
        let ruleName = words.dropFirst(3).first
        disabledRule = SafetyRule.all.first { $0.name == ruleName && !$0.raftFlaws.isEmpty }
        if let ruleName, disabledRule == nil { throw PromptError("Raft has no rule `\(ruleName)`") }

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
        settings.member.snapshotCount = Self.unreachableSnapshotCount
        settings.member.checksReconfiguration = true

        // Keep running after an invariant is violated, so that the user can watch the consequences.
        settings.checksRules = false
        settings.member.raft.flaws = disabledRule?.raftFlaws ?? []

        // The user should see the election timers run out, so turn off the shortcuts that skip them.
        settings.member.shortensFirstElection = false
        settings.member.electsEarly = false
        settings.member.raft.heartbeatTicks = Self.heartbeatTicks

        let usesPreVote = style == .etcd || style == .operated
        settings.member.raft.preVote = usesPreVote
        settings.member.raft.checkQuorum = usesPreVote || style == .legacy
        switch style {
        case .etcd, .legacy, .paper:
            break
        case .manual:
            settings.member.raft.electionTicks = Self.unreachableElectionTicks
        case .stepwise:
            settings.member.raft.electionTicks = Self.unreachableElectionTicks
            // Every entry exceeds this limit, so each gets a message to itself.
            settings.member.raft.maxMessageBytes = 1
        case .forgetful:
            settings.member.snapshotCount = Self.forgetfulSnapshotCount
            settings.member.keptEntries = 0
        case .operated:
            settings.foundingMembers = foundingMembers
            settings.announces = true
        }
        return settings
    }

    /// The initial members, with IDs derived from their peer URLs and the cluster token, as in etcd.
    private var foundingMembers: [Bootstrap] {
        let members = Machine.names.prefix(size).map { name in
            Bootstrap.InitialMember(name: name, peerURLs: [Machine.url(of: name)])
        }
        return members.compactMap { Bootstrap(own: $0.name, cluster: members, token: Self.defaultToken, sha1: sha1) }
    }
}
