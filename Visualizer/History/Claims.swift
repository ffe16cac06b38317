// Claims.swift: the factual statements that a diagram makes, in a form that tests can check.
//
// Someone learning Raft can't tell when a diagram shows something that never happened. So diagrams don't decide for
// themselves which message was lost, which entry was committed or who won an election. They ask this module, draw the
// answer, and also list it as a `Claim`. A test then draws random simulated runs and checks every claim against what
// the simulator knows really happened.
//
// SHOWN BY   ClaimTests
// READ NEXT  CodeSite.swift

package import Identifiers

/// Something a diagram shows as fact. `at` is the event at which it holds, as an index into the history.
package enum Claim: Hashable, Sendable {
    /// The message sent at this event had this delivery status.
    case message(DeliveryStatus, at: Int)
    /// The leader committed the entry when these members had it on disk.
    case committed(LogIndex, Term, on: [MemberID], at: Int)
    /// Another leader replaced the entry before it was committed.
    case overwritten(LogIndex, Term)
    /// The candidate counted this member's vote or rejection.
    case voted(MemberID, for: MemberID, Term, granted: Bool)
    /// The candidate won (true) or didn't win (false) the election for this term.
    case elected(MemberID, Term, Bool)
    /// The member is the leader in this term. `at` is nil in an animation frame, which shows each member's state as of
    /// its own latest event.
    case leads(MemberID, Term, at: Int?)
    /// The member's process is down or paused.
    case inactive(MemberID, Activity, at: Int)
    /// The member knows that this entry in its log is committed.
    case knownCommitted(LogIndex, Term, by: MemberID)
    /// These members confirmed that the member was still the leader, so it could serve a linearizable read.
    case confirmed(MemberID, by: [MemberID], at: Int)
}
