// Claims.swift: what a diagram can state about a cluster that could be wrong.
//
// A learner cannot notice that a diagram shows something that did not happen. That is why diagrams do not decide what
// was lost, committed or elected. They ask this module, draw the answer, and list it. A test compares the lists of
// random simulated runs with what the simulator knows.
//
// SHOWN BY   ClaimTests
// READ NEXT  MessageDelivery.swift

package import Identifiers

/// A statement of a diagram. `at` is the position of the event at which it holds.
package enum Claim: Hashable, Sendable {
    /// What became of the message that was sent.
    case message(DeliveryStatus, at: Int)
    /// The leader committed the entry, which was on the disks of these members.
    case committed(LogIndex, Term, on: [MemberID], at: Int)
    /// Another leader replaced the entry before it was committed.
    case overwritten(LogIndex, Term)
    /// A candidate counted this vote.
    case voted(MemberID, for: MemberID, Term, granted: Bool)
    /// Whether a candidate won its election.
    case elected(MemberID, Term, Bool)
    /// A member leads a term. Nil: at the moment of a frame, when its state is that after its own last event.
    case leads(MemberID, Term, at: Int?)
    /// The process of a member is down or paused.
    case inactive(MemberID, Activity, at: Int)
    /// A member knows that an entry in its log is committed.
    case known(LogIndex, Term, by: MemberID)
    /// These members confirmed that a leader still led.
    case confirmed(MemberID, by: [MemberID], at: Int)
}
