// SafetyRule.swift: the safety rules that can be turned off to show why they exist.
//
// Each rule is paired with a flaw, a deliberate bug in Raft or the member that breaks just that rule. The disaster
// search (Disasters.swift) enables the flaw and looks for a run in which a client gets a wrong result.
//
// Every search can use elections, puts and lost messages. A rule lists any other features it needs, such as crashes,
// because leaving out the irrelevant ones makes the search faster. That's the only hint: the search still has to find
// out where, when and how often to use them.
//
// READ NEXT  RunStep.swift

import Member
package import Raft

/// A rule that Raft or the member around it follows, and how to break it.
package struct SafetyRule: Sendable {
    /// An optional kind of step or cluster setting that the search may use.
    enum SearchFeature {
        case crashes, hangingDisks, gets, removals, jointChanges, leases, watches
        /// Time can pass (`RunStep.wait`), so that timers fire and leases expire.
        case time
        /// A leader sends one entry per message, as it does with large values.
        case smallMessages
        /// Members compact their logs after every applied entry, and the network may deliver a snapshot twice.
        case snapshots
        /// A disk never recovers, and memory holds only one batch of unwritten changes. The last step tries a put.
        case deadDisk
        /// The last member only joins when an operator adds it, and a crash can tear a write. The search can't find a
        /// run that needs these, so it follows a script (ScriptedDisaster.swift).
        case additionsAndTornWrites
    }

    /// The name that selects the rule in `visualizer demo --without-rule`.
    package let name: String
    /// The rule as it's stated to the reader.
    package let sentence: String
    let features: [SearchFeature]
    /// The flaw that turns the rule off is in one of these two sets, depending on which layer enforces the rule.
    package private(set) var raftFlaws: Raft.Flaws = []
    private(set) var memberFlaws: Member.Flaws = []

    func allows(_ feature: SearchFeature) -> Bool { features.contains(feature) }

    package static let all = [
        SafetyRule(
            name: "majority", sentence: "It takes a majority of the members to elect a leader or commit an entry.",
            features: [], raftFlaws: .quorumOffByOne),
        SafetyRule(
            name: "compare-logs",
            sentence: "A member votes only for a candidate whose log is at least as up to date as its own.",
            features: [], raftFlaws: .votesWithoutComparingLogs),
        SafetyRule(
            name: "replace-conflicts", sentence: "A follower replaces entries that conflict with the leader's.",
            features: [], raftFlaws: .losesTruncation),
        SafetyRule(
            name: "commit-own-term", sentence: "A leader counts replicas only for entries from its own term.",
            features: [.smallMessages], raftFlaws: .commitsOldTerms),
        SafetyRule(
            name: "persist-vote", sentence: "A member writes its vote to disk, so the vote survives a crash.",
            features: [.crashes], raftFlaws: .voteNotPersisted),
        SafetyRule(
            name: "sync-before-reply",
            sentence: "A member acknowledges an entry or grants a vote only once it is on disk.",
            features: [.crashes, .hangingDisks], raftFlaws: .repliesBeforeSync),
        SafetyRule(
            name: "sync-before-commit", sentence: "A leader counts its own copy of an entry only when it is on disk.",
            features: [.crashes, .hangingDisks], raftFlaws: .countsOwnCopyEarly),
        SafetyRule(
            name: "sync-before-campaign",
            sentence: "A candidate asks for votes only when its new term and its own vote are on disk.",
            features: [.crashes, .hangingDisks], raftFlaws: .countsOwnVoteEarly),
        SafetyRule(
            name: "yield-without-disk", sentence: "A leader whose disk hangs hands leadership to another member.",
            features: [.hangingDisks, .time, .deadDisk], raftFlaws: .leadsWithoutDisk),
        SafetyRule(
            name: "confirm-reads",
            sentence: "Before it answers a read, a leader asks a majority whether it is still the leader.",
            features: [.gets], raftFlaws: .readsWithoutQuorum),
        SafetyRule(
            name: "one-change",
            sentence: "A leader accepts a membership change only after the previous one is applied.",
            features: [.removals], raftFlaws: .acceptsTwoChanges),
        SafetyRule(
            name: "inherited-change",
            sentence: "A new leader accepts a membership change only when it has applied the log that it inherited.",
            features: [.removals], raftFlaws: .forgetsInheritedChange),
        SafetyRule(
            name: "infer-commit",
            sentence: "A member with two membership changes in its log treats the first one as committed.",
            features: [.additionsAndTornWrites], raftFlaws: .infersNoCommit),
        SafetyRule(
            name: "joint-majorities",
            sentence:
                "While several members change at once, a decision needs a majority of both old and new members.",
            features: [.jointChanges], raftFlaws: .jointQuorumOfOneHalf),
        SafetyRule(
            name: "ignore-old-snapshots", sentence: "A follower ignores a snapshot that its log already contains.",
            features: [.snapshots], raftFlaws: .installsOldSnapshots),
        SafetyRule(
            name: "revoke-as-leader",
            sentence: "A deposed leader forgets which leases have expired by its clock.",
            features: [.leases, .time], memberFlaws: .revokesWhenDeposed),
        SafetyRule(
            name: "resume-watches", sentence: "A watch resumes at the revision that its client asks for.",
            features: [.crashes, .watches], memberFlaws: .watchesFromNow),
        SafetyRule(
            name: "apply-once",
            sentence: "After a restart, a member skips the entries that its database already contains.",
            features: [.crashes, .time], memberFlaws: .forgetsAppliedIndex),
    ]
}
