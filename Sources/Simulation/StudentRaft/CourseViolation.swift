// CourseViolation.swift: describes a rule that a student's Raft program has broken.
//
// A check throws a violation, which ends the run and is shown to the student. Most rules are shared with our own Raft
// (RaftInvariants.swift) and the simulator (RuleViolation.swift), and keep their names. This file defines the extra
// ones needed for a program that we didn't write. They cover the line protocol (P), Raft itself (R), timers and
// progress (T), and the key-value store (K).
//
// READ NEXT  RaftChecker.swift

import Raft
import Simulator

/// A broken rule, with an explanation for the student.
package struct CourseViolation: Error {
    package enum Rule: String {
        /// Each input is answered by one line of the protocol.
        case answersFollowTheProtocol = "Course-P1"
        /// The answer comes within a few seconds.
        case everyInputIsAnswered = "Course-P2"
        /// The effects depend only on the inputs since the last `start`.
        case sameInputsSameEffects = "Course-P3"
        /// The program doesn't exit instead of answering.
        case programKeepsRunning = "Course-P4"
        /// A member accepts no entries from the leader of an earlier term.
        case oldLeadersAreRejected = "Course-R1"
        /// A member applies only committed entries, and skips none.
        case committedIsAppliedInOrder = "Course-R2"
        /// A follower removes no entry that it has acknowledged to its leader.
        case onlyConflictsAreRemoved = "Course-R3"
        /// A member that sees a higher term adopts it.
        case higherTermsAreAdopted = "Course-R4"
        /// A get is answered only when no other member can have been elected before it arrived.
        case readsAreConfirmed = "Course-R5"
        /// After `compact`, a snapshot has replaced the applied entries.
        case logsAreCompacted = "Course-R6"
        /// A snapshot has nothing from the entries after its index.
        case snapshotsEndAtTheirIndex = "Course-R7"
        /// Without faults, the leader doesn't change.
        case workingLeaderStays = "Course-T1"
        /// Without a timer or a request, the members stop sending.
        case messagesComeToAnEnd = "Course-T2"
        /// The election timer restarts for the current leader and for a granted vote, but not for a rejected sender.
        case timersFollowTheLeader = "Course-T3"
        /// A connected majority elects a leader and serves clients, without the other members.
        case bareMajorityIsEnough = "Course-T4"
        /// A write that was refused never takes effect.
        case refusedWritesHaveNoEffect = "Course-K1"
    }

    /// The rule's identifier, such as "Raft-E2".
    let label: String
    /// The rule's identifier and name, such as "Raft-E2 (one vote per term)".
    package let rule: String
    /// What the program did, often with a hint about the likely bug.
    package let explanation: String
    /// The broken rule, if it's one of those above.
    private var courseRule: Rule?
    /// The broken rule, if it's one of the simulator's.
    private var clusterRule: RuleViolation.Rule?

    package init(_ rule: Rule, _ explanation: String) {
        self.init(named: rule, explanation)
        courseRule = rule
    }

    init(raft rule: Raft.Rule, _ explanation: String) { self.init(named: rule, explanation) }

    init(cluster rule: RuleViolation.Rule, _ explanation: String) {
        self.init(named: rule, explanation)
        clusterRule = rule
    }

    private init(named rule: some RawRepresentable<String>, _ explanation: String) {
        // Spell out the enum case: `oneVotePerTerm` becomes "one vote per term".
        let name = "\(rule)".map { $0.isUppercase ? " \($0.lowercased())" : "\($0)" }.joined()
        label = rule.rawValue
        self.rule = "\(rule.rawValue) (\(name))"
        self.explanation = explanation
    }

    /// Whether the run can be replayed and shrunk. A hanging program would make each replay wait for a timeout, and a
    /// nondeterministic one would behave differently each time.
    package var isReproducible: Bool { courseRule != .everyInputIsAnswered && courseRule != .sameInputsSameEffects }

    /// Whether the cluster failed to make progress, in which case no single input is to blame.
    package var isLivenessFailure: Bool {
        courseRule == .messagesComeToAnEnd || courseRule == .bareMajorityIsEnough || clusterRule == .clusterRecovers
    }

    /// Whether the processes must be restarted. Either one has exited, or it printed an invalid line and its real
    /// answer may still be in the pipe.
    var needsNewProcesses: Bool { courseRule == .programKeepsRunning || courseRule == .answersFollowTheProtocol }
}
