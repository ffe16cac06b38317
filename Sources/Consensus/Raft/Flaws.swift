// Flaws.swift: bugs from real Raft implementations, which tests can switch on.
//
// A check that never fails might just be broken. To show that ours work, we break Raft on purpose. A flaw is a
// deliberate bug that replaces one decision with a wrong one, and the tests look for its consequences at three levels:
//
//     in a scripted scenario   different messages                                RaftScenarioTests
//     in a randomized run      a violated invariant (RaftInvariants.swift)       RandomFaultTests
//     at a client              a lost write, a stale read, or no reply           Disasters.swift
//
// The correct decisions are in Safety.swift, except for those about snapshots (SnapshotTransfer.swift), hanging disks
// (HangingDisk.swift) and vote requests (Elections.swift). The server never enables a flaw. Don't copy from this file:
// its code is wrong on purpose.
//
// COST       One comparison per decision.
// READ NEXT  RaftInvariants.swift

import Identifiers
import RaftMessages

extension Raft {
    /// A set of deliberate bugs.
    package struct Flaws: OptionSet, Hashable, Sendable {
        package var rawValue: UInt32
        package init(rawValue: UInt32) { self.rawValue = rawValue }

        /// The vote isn't written to disk, so a member that crashes can vote twice in the same term.
        package static let voteNotPersisted = Flaws(rawValue: 1 << 0)
        /// The leader commits entries from earlier terms by counting replicas, although a later leader could still
        /// overwrite them (paper, Figure 8).
        package static let commitsOldTerms = Flaws(rawValue: 1 << 1)
        /// A quorum is one voter short of a majority, so two quorums may not overlap.
        package static let quorumOffByOne = Flaws(rawValue: 1 << 2)
        /// The leader serves reads without confirming that it's still the leader, so they may be stale.
        package static let readsWithoutQuorum = Flaws(rawValue: 1 << 3)
        /// A follower keeps its own entries where they conflict with the leader's.
        package static let losesTruncation = Flaws(rawValue: 1 << 4)
        /// Acknowledgments and votes are sent before fsync, so a crash can undo them.
        package static let repliesBeforeSync = Flaws(rawValue: 1 << 5)
        /// A candidate requests votes, and counts its own, before its new term is on disk.
        package static let countsOwnVoteEarly = Flaws(rawValue: 1 << 6)
        /// In a joint configuration, the incoming majority decides alone.
        package static let jointQuorumOfOneHalf = Flaws(rawValue: 1 << 7)
        /// A new leader overlooks that its log may contain an unapplied membership change.
        package static let forgetsInheritedChange = Flaws(rawValue: 1 << 8)
        /// The leader keeps leading while its disk hangs.
        package static let leadsWithoutDisk = Flaws(rawValue: 1 << 9)
        /// A member votes for a candidate whose log is behind its own, so the winner may lack committed entries.
        package static let votesWithoutComparingLogs = Flaws(rawValue: 1 << 10)
        /// The leader counts its own copy of an entry toward the quorum before it's on disk.
        package static let countsOwnCopyEarly = Flaws(rawValue: 1 << 11)
        /// The leader accepts a membership change before it has applied the previous one.
        package static let acceptsTwoChanges = Flaws(rawValue: 1 << 12)
        /// A follower installs a snapshot that its log already covers, and loses the entries that came after it.
        package static let installsOldSnapshots = Flaws(rawValue: 1 << 13)
        /// A member relies on the commit index that it stored or was sent, even if its log proves a higher one.
        package static let infersNoCommit = Flaws(rawValue: 1 << 14)
        /// An append may end between two bootstrap entries, so a follower takes some of the founders for all of them.
        package static let splitsBootstrap = Flaws(rawValue: 1 << 15)
        /// A member ignores the commit index in a vote request, so it may never learn of a membership change.
        package static let ignoresCandidatesCommit = Flaws(rawValue: 1 << 16)

        /// The flaws that change what a leader commits.
        static var ofCommits: Flaws { [.commitsOldTerms, .quorumOffByOne, .jointQuorumOfOneHalf, .countsOwnCopyEarly] }
        /// The flaws that keep a member from inferring a commit. Inference relies on one change being made at a time.
        static var ofInference: Flaws { [.infersNoCommit, .acceptsTwoChanges, .forgetsInheritedChange] }

        /// Every flaw, with the name that reports use for it.
        package static let all: [(flaw: Flaws, name: String)] = [
            (.voteNotPersisted, "vote not persisted"), (.commitsOldTerms, "commit of an old term"),
            (.quorumOffByOne, "quorum off by one"), (.readsWithoutQuorum, "read without quorum"),
            (.losesTruncation, "a lost truncate"), (.repliesBeforeSync, "reply before sync"),
            (.countsOwnVoteEarly, "own vote counted before it is durable"),
            (.jointQuorumOfOneHalf, "joint quorum of one half"),
            (.forgetsInheritedChange, "inherited membership change forgotten"),
            (.leadsWithoutDisk, "leading with a hanging disk"),
            (.votesWithoutComparingLogs, "vote without comparing logs"),
            (.countsOwnCopyEarly, "own copy counted before it is durable"),
            (.acceptsTwoChanges, "two membership changes at once"),
            (.installsOldSnapshots, "a snapshot that is older than the log"),
            (.infersNoCommit, "commit not inferred from a later change"),
            (.splitsBootstrap, "an append that splits the bootstrap entries"),
            (.ignoresCandidatesCommit, "commit index in a vote request ignored"),
        ]
    }

    /// Whether any of these flaws is enabled. The server has none, so it never gets past the first comparison.
    @inline(__always)
    func has(_ flaws: @autoclosure () -> Flaws) -> Bool {
        options.flaws.rawValue != 0 && !options.flaws.isDisjoint(with: flaws())
    }

    // MARK: - Quorums and elections

    var flawedVoters: JointMajority {
        var voters = configuration.voters
        if has(.jointQuorumOfOneHalf) { voters.outgoing = Majority() }
        if has(.quorumOffByOne) {
            voters.incoming.quorum = max(1, voters.incoming.quorum - 1)
            voters.outgoing.quorum = max(1, voters.outgoing.quorum - 1)
        }
        return voters
    }

    func flawedVoteCounted(of member: MemberID) -> Bool? { member == id ? true : candidateState.votes[member] }

    // MARK: - The disk

    var flawedHardState: HardState { HardState(term: term, vote: .none, commit: log.committed) }

    /// With `repliesBeforeSync`, no message waits for fsync. With `countsOwnVoteEarly`, only vote requests skip the
    /// wait.
    func flawedMustWaitForDisk(_ type: MessageType) -> Bool { !has(.repliesBeforeSync) && type != .vote }

    var flawedMustYield: Bool { false }

    // MARK: - The log

    /// Skips the entries at indexes that the follower already has, even if they conflict with its own.
    func flawedFirstToAppend(of entries: [Entry]) -> Int? {
        guard let offset = entries.firstIndex(where: { $0.index > log.last.index }) else { return nil }
        if entries[offset].term >= log.last.term { return offset }

        // Appending here would make the log's terms decrease, and `Log` would crash the process before a test could
        // report anything. Fall back on the correct behavior.
        return entries.firstIndex { log.term(at: $0.index) != $0.term }
    }

    @inline(never)
    func flawedCommittableIndex() -> LogIndex? {
        let index = flawedVoters.committed { member in
            member == id && has(.countsOwnCopyEarly) ? log.last.index : tracker.match(of: member)
        }
        guard index > log.committed, index <= log.last.index else { return nil }
        return log.term(at: index) == term || has(.commitsOldTerms) ? index : nil
    }

    /// Discards a log that already covers the snapshot, which makes the snapshot look new. Does nothing if entries
    /// after the snapshot are committed, because a member can't undo entries it has applied.
    mutating func forgetLog(containing snapshot: SnapshotMetadata) {
        guard snapshot.index >= log.committed, restoring == nil else { return }
        guard log.contains(Position(index: snapshot.index, term: snapshot.term)) else { return }
        log = Log(base: Position(index: .zero, term: .zero), committed: .zero, applied: .zero)
    }

    // MARK: - Reads and membership

    var flawedAnswersReadsAlone: Bool { true }
    var flawedIsChangePending: Bool { false }
    var flawedLastInheritedChange: LogIndex { .zero }
}
