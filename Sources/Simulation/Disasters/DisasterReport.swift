// DisasterReport.swift: turns a disaster into the text and log contents that the visualizer shows.
//
// A `Disaster` is just a list of steps that goes wrong when a safety rule is off. To explain it, we replay the steps
// with the rule off and on. Each step becomes a row with a description and every member's log, and a summary compares
// what the client expected with what it got.
//
// None of the text is written for a particular rule. It's all derived from the replay (StepDescription.swift) and from
// the anomaly that the client detected, so the report follows what actually happened.
//
// READ NEXT  StepDescription.swift

import Identifiers
import Raft
import RaftMessages
import Simulator
package import Trace

/// A step-by-step account of a disaster, next to the same steps with the rule on.
package struct DisasterReport {
    /// Describes a trace event as a verb phrase. The visualizer passes this in, since we can't import its formatter.
    package typealias EventDescriber = (TraceRecord) -> String

    /// What a box in a member's log stands for.
    package enum Content: Equatable {
        case empty
        case put(key: String)
        case leaseGrant
        case leaseRevocation
        case addition(member: String)
        case removal(member: String)
        case jointChange
        case snapshot(keys: [String])
    }

    /// An entry, or a snapshot that has replaced entries.
    package struct EntryBox {
        package let content: Content
        /// Nil for a snapshot.
        package let term: UInt64?
        /// Whether this member believes that it is committed.
        package let isCommitted: Bool
        package let isDurable: Bool

        package var label: String {
            switch content {
            case .empty: ""
            case .put(let key): key
            case .leaseGrant: "lease"
            case .leaseRevocation: "end"
            case .addition(let member): "+\(member)"
            case .removal(let member): "-\(member)"
            case .jointChange: "joint"
            case .snapshot(let keys): keys.joined(separator: " ")
            }
        }

        /// The text in the box: the label, if there is one, above the term.
        package var lines: [String] {
            let termLine = if let term { "t\(term)" } else { "snap" }
            return label.isEmpty ? [termLine] : [label, termLine]
        }

        package init(content: Content, term: UInt64?, isCommitted: Bool, isDurable: Bool) {
            self.content = content
            self.term = term
            self.isCommitted = isCommitted
            self.isDurable = isDurable
        }
    }

    /// A member's role, term and log at one point in the run.
    package struct MemberCard {
        package enum Role: String { case follower, candidate, leader, removed, stopped }

        package let role: Role
        package let term: UInt64
        package let log: [EntryBox]
    }

    /// What happened in one step.
    package struct Row {
        /// The acting member's index in `cards`. Nil if the step involves all members, or was impossible in this run.
        package var actingMember: Int?
        /// The index of the member whose message was delivered. Nil if the step isn't a delivery.
        package var sender: Int?
        /// Whether that message is a vote request or response.
        package var isVoteMessage = false
        package var isFault = false
        /// False if the step was impossible, such as delivering a message that this run never sent.
        package var happened = true
        package var text = ""
        /// What the client receives.
        package var replies: [String] = []
        /// All members after the step.
        package var cards: [MemberCard] = []
    }

    /// How each run ends for the client, in a few words.
    package struct Headlines {
        package let withoutRule: String
        package let withRule: String
    }

    /// All members before the first step.
    package let initialCards: [MemberCard]
    /// The two runs, each with one row per step.
    package let withoutRule: [Row]
    package let withRule: [Row]
    /// What the client believed when the rule was off, and why.
    package let expectation: String
    /// What it observed instead.
    package let actualOutcome: String
    package let outcomeWithRule: String
    package let headlines: Headlines
    /// The index of the row in `withoutRule` where the client detects the anomaly.
    package let detectedAt: Int
}

extension Disaster {
    /// Replays the steps with the rule off and on, and describes both runs.
    package func report(_ describeEvent: @escaping DisasterReport.EventDescriber) -> DisasterReport {
        let flawed = SteppedCluster(rule, keepingRule: false, size: size, after: steps)
        let correct = SteppedCluster(rule, keepingRule: true, size: size, after: steps)
        return DisasterReport(
            initialCards: flawed.cards(for: flawed.initialStates),
            withoutRule: rows(keepingRule: false, describeEvent),
            withRule: rows(keepingRule: true, describeEvent),
            expectation: expectation,
            actualOutcome: actualOutcome(in: flawed),
            outcomeWithRule: outcomeWithRule(in: correct),
            headlines: headlines(flawed: flawed, correct: correct),
            detectedAt: anomaly.detectedAt)
    }

    private func rows(
        keepingRule: Bool, _ describeEvent: @escaping DisasterReport.EventDescriber
    ) -> [DisasterReport.Row] {
        let trace = ClusterTrace()
        let cluster = SteppedCluster(rule, keepingRule: keepingRule, size: size, after: [], tracingTo: trace)
        var rows: [DisasterReport.Row] = []
        for (position, step) in steps.enumerated() {
            // Perform one step at a time, so we can tell which state changes and trace events belong to it.
            let statesBefore = cluster.states
            let firstEvent = trace.records.count
            cluster.perform(step)
            let result = cluster.results[position]
            let description = StepDescription(
                result: result, statesBefore: statesBefore, history: cluster.results[..<position],
                events: trace.records[firstEvent...], describeEvent: describeEvent)

            var row = DisasterReport.Row(isFault: step.isFault, happened: result.happened, text: description.text)
            row.replies = description.replies
            row.cards = cluster.cards(for: result.members)
            row.actingMember = description.actingMember?.position
            if row.actingMember != nil, let message = result.arrived {
                row.sender = message.from.position
                row.isVoteMessage = message.type == .vote || message.type == .voteResp
            }
            rows.append(row)
        }
        return rows
    }

    // MARK: The summary

    /// Whether the anomaly showed up in the final step, after the cluster recovered. A key that's missing any earlier
    /// may only be a stale read, so we don't call it lost.
    private var isDetectedAtEnd: Bool { anomaly.detectedAt == steps.count - 1 }

    private var expectation: String {
        let key = anomaly.key
        let step = "step \(anomaly.guaranteedAt + 1)"
        return switch anomaly.kind {
        case .missing: "\(key) is stored, because its put got OK in \(step)."
        case .writtenTwice: "\(key) is written once, because it sent one put."
        case .leaseEnded: "\(key) stays for \(VerifyingClient.leaseSeconds) s, because its lease got OK in \(step)."
        case .skipped: "its watch reports every change since \(step)."
        case .unanswered: "the cluster accepts writes while two of its three members are healthy."
        }
    }

    private func actualOutcome(in cluster: SteppedCluster) -> String {
        let key = anomaly.key
        let member = anomaly.member.name
        let step = "in step \(anomaly.detectedAt + 1)"
        switch anomaly.kind {
        case .writtenTwice: return "\(step), a get shows that \(key) was written twice."
        case .leaseEnded: return "\(step), \(key) is gone, although its TTL has not run out."
        case .skipped(let revision): return "\(step), the watch has skipped revision \(revision)."
        case .unanswered: return "\(step), the leader \(member) does not answer a put. No data is lost."
        case .missing:
            guard isDetectedAtEnd else { return "\(step), a get at \(member) does not find \(key)." }
            let holders = cluster.holders(of: key).map(\.name)
            if holders.isEmpty { return "\(step), no get finds \(key). The write is lost." }
            return
                "\(step), a get finds \(key) at \(holders.joinedWithAnd), but not at \(member). The members disagree."
        }
    }

    private func headlines(flawed: SteppedCluster, correct: SteppedCluster) -> DisasterReport.Headlines {
        switch anomaly.kind {
        case .missing:
            // The key may be absent in both runs. What differs then is whether the put was acknowledged, so say that.
            let loss =
                if !isDetectedAtEnd {
                    "then not found"
                } else if flawed.holders(of: anomaly.key).isEmpty {
                    "then lost"
                } else {
                    "but not everywhere"
                }
            let withRule = correct.client.wasAcknowledged(anomaly.key) ? "Told OK, never missing" : "Never told OK"
            return .init(withoutRule: "Told OK, \(loss)", withRule: withRule)
        case .writtenTwice: return .init(withoutRule: "One put, written twice", withRule: "One put, written once")
        case .leaseEnded: return .init(withoutRule: "Key gone too early", withRule: "Key kept as promised")
        case .skipped: return .init(withoutRule: "The watch skips a change", withRule: "The watch skips nothing")
        case .unanswered: return .init(withoutRule: "A majority works, but no reply", withRule: "Told OK")
        }
    }

    private func outcomeWithRule(in cluster: SteppedCluster) -> String {
        switch anomaly.kind {
        case .missing where !cluster.client.wasAcknowledged(anomaly.key):
            "The client never gets OK for \(anomaly.key), so it does not rely on that write."
        case .missing: "Every get that is answered after the OK finds \(anomaly.key)."
        case .writtenTwice: "Key \(anomaly.key) is written once."
        case .leaseEnded: "Key \(anomaly.key) stays as long as promised."
        case .skipped: "The watch skips nothing."
        case .unanswered: "The put of \(anomaly.key) gets its OK."
        }
    }
}

extension SteppedCluster {
    /// Returns the members that had `key` when the client read from them in the final step.
    fileprivate func holders(of key: String) -> [MemberID] {
        var holders: [MemberID] = []
        for reply in results.last?.replies ?? [] {
            if case .found(let versions) = reply.content, versions[key] != nil { holders.append(reply.member) }
        }
        return holders
    }

    fileprivate func cards(for states: [MemberState]) -> [DisasterReport.MemberCard] {
        states.map { DisasterReport.MemberCard($0, lastSetupIndex: lastSetupIndex) }
    }
}

extension DisasterReport.MemberCard {
    fileprivate init(_ state: MemberState, lastSetupIndex: LogIndex) {
        switch state.role {
        case .leader: role = .leader
        case .candidate, .preCandidate: role = .candidate
        case .follower: role = .follower
        case nil: role = state.wasRemoved ? .removed : .stopped
        }
        term = state.term.rawValue

        // The entries from cluster setup are hidden, and so is a snapshot that contains nothing else.
        var boxes: [DisasterReport.EntryBox] = []
        if state.base > lastSetupIndex {
            let snapshot = DisasterReport.Content.snapshot(keys: state.snapshotKeys)
            boxes.append(DisasterReport.EntryBox(content: snapshot, term: nil, isCommitted: true, isDurable: true))
        }
        boxes += state.entries.map { entry in
            DisasterReport.EntryBox(
                content: entry.content, term: entry.term.rawValue, isCommitted: entry.index <= state.committed,
                isDurable: entry.index <= state.durable)
        }
        log = boxes
    }
}
