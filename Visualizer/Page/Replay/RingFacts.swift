// RingFacts.swift: the election timer of each member, its vote, the links that are cut, and the sentence.
//
// No event reports that a timer starts again, because that would double the cost of a heartbeat. It follows from the
// events that Elections.swift emits at the same places.
//
// SHOWN BY   test_cluster_in_browser.py, which compares each timer with the timeout that ends it
// READ NEXT  Headlines.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

struct RingFacts: Sendable {
    private var (timers, votes, cuts) = (Facts(), Facts(), Facts())
    /// The length of each member's election timeout.
    private var ticks: [Int: Int] = [:]
    private var links = CutLinks()
    private var headlines = Headlines()

    var tables: [(String, Facts)] {
        [("timers", timers), ("votes", votes), ("cuts", cuts), ("headlines", headlines.facts)]
    }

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
        let before = links
        if links.apply(step.record) { addCuts(step, script) }
        headlines.add(step, from: before, to: links, script)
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

    private mutating func addCuts(_ step: Step, _ script: Script) {
        for (member, id) in script.names.members.enumerated() {
            let peers = links.peers(of: id).map(script.column).sorted()
            cuts.end(of: member, at: step.number) { !peers.contains($0.first) }
            for peer in peers {
                cuts.set(
                    Facts.Subject(member: member, first: peer), at: step.number,
                    ["member": Cell(member), "peer": Cell(peer)])
            }
        }
    }
}
