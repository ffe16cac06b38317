// RingFacts.swift: the election timer of each member, its vote, its links, what it knows as leader, and the sentence.
//
// SHOWN BY   test_cluster_in_browser.py, which compares each timer with the timeout that ends it
// READ NEXT  HeadlineFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

struct RingFacts: Sendable {
    private var timers = FactTable()
    private var votes = FactTable()
    private var cuts = FactTable()
    private var delays = FactTable()
    private var progress = FactTable()
    private var headlines = HeadlineFacts()

    var tables: [(String, FactTable)] {
        [
            ("timers", timers), ("votes", votes), ("cuts", cuts), ("delays", delays), ("progress", progress),
            ("headlines", headlines.facts),
        ]
    }

    mutating func add(_ step: ReplayStep, _ chronicle: HistoryCursor, _ script: ReplayContext) {
        guard let replica = chronicle.replicas[step.record.member] else { return }
        let subject = FactTable.Subject(member: step.member)
        if replica.role == .leader || replica.activity == .down {
            timers.end(subject, at: step.number)
        } else if let ticks = chronicle.restartedTimer(at: step.occurrence) {
            timers.end(subject, at: step.number)
            timers.set(subject, at: step.number, ["member": FactValue(step.member), "ticks": FactValue(ticks)])
        }
        headlines.add(step, script)
        if step.isMessage { return }
        votes.set(
            subject, at: step.number,
            ["member": FactValue(step.member), "candidate": FactValue(script.column(of: replica.vote))])
        if step.isAny(of: Milestone.disturbances) { addCuts(step, chronicle.links, script) }
        if replica.delay > 0, replica.activity != .down {
            delays.set(
                subject, at: step.number, ["member": FactValue(step.member), "milliseconds": FactValue(replica.delay)])
        } else {
            delays.end(subject, at: step.number)
        }
        if case .progressChanged(let change) = step.record.event {
            let peer = script.column(of: change.peer)
            progress.set(
                FactTable.Subject(member: step.member, first: peer), at: step.number,
                [
                    "member": FactValue(step.member), "peer": FactValue(peer), "match": FactValue(change.match),
                    "next": FactValue(change.next),
                ])
        }
    }

    private mutating func addCuts(_ step: ReplayStep, _ links: CutLinks, _ script: ReplayContext) {
        for (member, id) in script.names.members.enumerated() {
            let peers = links.peers(of: id).map(script.column).sorted()
            cuts.end(of: member, at: step.number) { !peers.contains($0.first) }
            for peer in peers {
                cuts.set(
                    FactTable.Subject(member: member, first: peer), at: step.number,
                    ["member": FactValue(member), "peer": FactValue(peer)])
            }
        }
    }
}
