// RingFacts.swift: the election timer of each member, its vote, and the links that are cut.
//
// No event reports that a timer starts again, because that would double the cost of a heartbeat. It follows from the
// events that Elections.swift emits at the same places.
//
// SHOWN BY   cluster_in_browser.py, which compares each timer with the timeout that ends it
// READ NEXT  StoreFacts.swift

import Identifiers
import Trace
import TraceModel

struct RingFacts: Sendable {
    private var (timers, votes, cuts) = (Facts(), Facts(), Facts())
    /// The length of each member's election timeout.
    private var ticks: [Int: Int] = [:]

    var tables: [(String, Facts)] { [("timers", timers), ("votes", votes), ("cuts", cuts)] }

    /// `replica` is the state of the member after the step.
    mutating func add(_ step: Step, _ replica: Replica, _ script: Script) {
        let subject = Facts.Subject(member: step.member)
        if case .timeoutDrawn(let drawn) = step.record.event { ticks[step.member] = drawn.ticks }
        // The first timeout of a process is usually not recorded.
        if replica.activity == .down { ticks[step.member] = nil }
        if replica.role == .leader || replica.activity == .down {
            timers.end(subject, at: step.number)
        } else if let ticks = ticks[step.member], Self.restartsTimer(step.record.event, replica) {
            timers.end(subject, at: step.number)
            timers.set(subject, at: step.number, ["member": Cell(step.member), "ticks": Cell(ticks)])
        }
        votes.set(
            subject, at: step.number, ["member": Cell(step.member), "candidate": Cell(script.column(of: replica.vote))])
        if case .faultInjected(let fault) = step.record.event { addCuts(fault, step, script) }
    }

    private static func restartsTimer(_ event: Event, _ replica: Replica) -> Bool {
        switch event {
        case .timeoutDrawn, .timeoutFired: true
        // A member that steps down draws its timeout before it reports its role.
        case .roleChanged(let changed): changed.role == .follower
        case .voteDecided(let vote): vote.granted && !vote.pre
        case .raftMessageReceived(let received):
            [.app, .heartbeat, .snap].contains(received.message.type) && received.message.term >= replica.term
        default: false
        }
    }

    /// Each such event lists all members that this one cannot reach.
    private mutating func addCuts(_ fault: FaultInjected, _ step: Step, _ script: Script) {
        guard fault.fault == .linksCut || fault.fault == .linksHealed || fault.fault.isCrash else { return }
        let peers = fault.unreachable.map(script.column)
        cuts.end(of: step.member, at: step.number) { !peers.contains($0.first) }
        for peer in peers {
            cuts.set(
                Facts.Subject(member: step.member, first: peer), at: step.number,
                ["member": Cell(step.member), "peer": Cell(peer)])
        }
    }
}
