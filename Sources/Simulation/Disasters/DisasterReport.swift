// DisasterReport.swift: a disaster as rows of text and logs, ready to be drawn.
//
// No sentence here is written for one rule. Each describes a step, or a difference between the states before and after
// it (StepDescription.swift), so a story cannot claim what did not happen.
//
// READ NEXT  StepDescription.swift

import Identifiers
import Raft
import RaftMessages
import Simulation
package import Trace

/// Both futures of a disaster.
package struct DisasterReport {
    /// The words for an event, without their subject. The visualizer has them, and this layer cannot import it.
    package typealias EventDescriber = (TraceRecord) -> String

    /// What a box in a member's log stands for.
    package enum Content: Equatable {
        case empty
        case put(key: String)
        case leaseGrant
        case leaseRevocation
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
            case .removal(let member): "-\(member)"
            case .jointChange: "joint"
            case .snapshot(let keys): keys.joined(separator: " ")
            }
        }

        /// The label, and below it the term.
        package var lines: [String] { [label, term.map { "t\($0)" } ?? "snap"].filter { !$0.isEmpty } }

        package init(content: Content, term: UInt64?, isCommitted: Bool, isDurable: Bool) {
            self.content = content
            self.term = term
            self.isCommitted = isCommitted
            self.isDurable = isDurable
        }
    }

    /// One member at one moment.
    package struct MemberCard {
        package enum Role: String { case follower, candidate, leader, removed, stopped }

        package let role: Role
        package let term: UInt64
        package let log: [EntryBox]
    }

    /// One step.
    package struct Row {
        /// The member that acts, counted from 0. Nil if the step concerns all, or is impossible in this future.
        package var actingMember: Int?
        /// The member whose message arrives.
        package var sender: Int?
        package var isVoteMessage = false
        package var isFault = false
        package var happened = true
        package var text = ""
        /// What the client receives.
        package var replies: [String] = []
        /// All members after the step.
        package var cards: [MemberCard] = []
    }

    package let initialCards: [MemberCard]
    /// The same number of rows in both.
    package let withoutRule: [Row], withRule: [Row]
    /// What the client believed, what is true, and what the client finds with the rule.
    package let expectation: String, actualOutcome: String, outcomeWithRule: String
    /// How each future ends for the client, in a few words.
    package let headlines: (withoutRule: String, withRule: String)
    /// The row in which the client learns the truth.
    package let detectedAt: Int
}

extension Disaster {
    package func report(_ describeEvent: @escaping DisasterReport.EventDescriber) -> DisasterReport {
        let flawed = SteppedCluster(rule, keepingRule: false, size: size, after: steps)
        let correct = SteppedCluster(rule, keepingRule: true, size: size, after: steps)
        return DisasterReport(
            initialCards: flawed.initialStates.map { DisasterReport.MemberCard($0, start: flawed.lastSetupIndex) },
            withoutRule: rows(keepingRule: false, describeEvent), withRule: rows(keepingRule: true, describeEvent),
            expectation: expectation, actualOutcome: actualOutcome(in: flawed),
            outcomeWithRule: outcomeWithRule(in: correct), headlines: headlines(flawed, correct),
            detectedAt: anomaly.detectedAt)
    }

    private func rows(keepingRule: Bool, _ describeEvent: @escaping DisasterReport.EventDescriber) -> [DisasterReport.Row] {
        let trace = ClusterTrace()
        let cluster = SteppedCluster(rule, keepingRule: keepingRule, size: size, after: [], tracingTo: trace)
        return steps.enumerated().map { position, step in
            let before = cluster.states
            let firstEvent = trace.records.count
            cluster.perform(step)
            let result = cluster.results[position]
            let words = StepDescription(
                result: result, before: before, history: cluster.results[..<position],
                events: trace.records[firstEvent...], describeEvent: describeEvent)
            var row = DisasterReport.Row(isFault: step.isFault, happened: result.happened, text: words.text)
            row.replies = words.replies
            row.cards = result.members.map { DisasterReport.MemberCard($0, start: cluster.lastSetupIndex) }
            row.actingMember = words.actingMember?.position
            if row.actingMember != nil, let message = result.arrived {
                (row.sender, row.isVoteMessage) = (message.from.position, [.vote, .voteResp].contains(message.type))
            }
            return row
        }
    }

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
            let holders = cluster.holders(of: key).map(\.name)
            guard anomaly.detectedAt == steps.count - 1 else {
                return "\(step), a get at \(member) does not find \(key)."
            }
            if holders.isEmpty { return "\(step), no get finds \(key). The write is lost." }
            return
                "\(step), a get finds \(key) at \(holders.joinedWithAnd), but not at \(member). The members disagree."
        }
    }

    /// How the run ends for the client, without the rule and with it. The last get may find the same keys in both
    /// cases, so the words also name the earlier reply to the client.
    private func headlines(_ flawed: SteppedCluster, _ correct: SteppedCluster) -> (
        withoutRule: String, withRule: String
    ) {
        switch anomaly.kind {
        case .missing:
            let isAtEnd = anomaly.detectedAt == steps.count - 1
            let loss =
                !isAtEnd
                ? "then not found" : flawed.holders(of: anomaly.key).isEmpty ? "then lost" : "but not everywhere"
            return (
                "Told OK, \(loss)",
                correct.client.wasAcknowledged(anomaly.key) ? "Told OK, never missing" : "Never told OK"
            )
        case .writtenTwice: return ("One put, written twice", "One put, written once")
        case .leaseEnded: return ("Key gone too early", "Key kept as promised")
        case .skipped: return ("The watch skips a change", "The watch skips nothing")
        case .unanswered: return ("A majority works, but no reply", "Told OK")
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
    /// The members at which the gets of the last step have found a key.
    fileprivate func holders(of key: String) -> [MemberID] {
        (results.last?.replies ?? []).compactMap { reply in
            if case .found(let keys) = reply.content, keys[key] != nil { reply.member } else { nil }
        }
    }
}

extension DisasterReport.MemberCard {
    fileprivate init(_ state: MemberState, start: LogIndex) {
        switch state.role {
        case .leader: role = .leader
        case .candidate, .preCandidate: role = .candidate
        case .follower: role = .follower
        case nil: role = state.wasRemoved ? .removed : .stopped
        }
        term = state.term.rawValue
        let snapshot = DisasterReport.EntryBox(
            content: .snapshot(keys: state.snapshotKeys), term: nil, isCommitted: true, isDurable: true)
        log =
            (state.base > start ? [snapshot] : [])
            + state.entries.map { entry in
                DisasterReport.EntryBox(
                    content: entry.content, term: entry.term.rawValue, isCommitted: entry.index <= state.committed,
                    isDurable: entry.index <= state.durable)
            }
    }
}
