// MemberTransition.swift: describes what one member did during a step of a disaster.
//
// Trace events say what a member did, but a disabled rule often shows in what it didn't do: it didn't wait for its
// disk, or didn't remember its vote. So we also compare the member's state before and after the step, and look at the
// messages it sent.
//
// The result is a list of verb phrases, such as "deletes x" and "confirms without waiting for its disk".
// `StepDescription` adds the subject and joins them into a sentence.
//
// READ NEXT  StepRemarks.swift

import Bytes
import Identifiers
import Raft
import RaftMessages
import Trace

/// One member's state before and after a step.
struct MemberTransition {
    let member: MemberID
    let old: MemberState
    let new: MemberState
    /// The step that caused the transition, with its trace events and the steps before it.
    let context: StepDescription

    init(of member: MemberID, in context: StepDescription) {
        self.member = member
        self.context = context
        old = context.statesBefore[member.position]
        new = context.result.members[member.position]
    }

    var result: StepResult { context.result }

    /// The phrases for the member that handled the step: how its state changed, then how it responded.
    var effectsAsActingMember: [String] {
        guard let response else { return stateChanges }
        return stateChanges + [response]
    }

    /// The phrases for a step in which time passes. A lot can happen in such a step, so these are only the highlights.
    var effectsOverTime: [String] {
        if new.role == nil, old.role != nil { return [stopReason] }

        var effects: [String] = []
        if let entryLoss { effects.append(entryLoss) }
        if new.role == .leader {
            if let roleChange { effects.append(roleChange) }
            if new.diskHangs { effects.append("is still the leader") }
            if new.isCongested { effects.append("cannot apply entries: its memory is full of unsaved changes") }
        }

        // With several members, routine database writes would clutter most rows without explaining anything.
        let isOnlyMember = result.members.count == 1
        if isOnlyMember, result.step != .end, new.saved > old.saved { effects.append("writes its database to disk") }
        return effects
    }

    // MARK: State changes

    private var stateChanges: [String] {
        guard new.role != nil else { return [stopReason] }

        var changes: [String] = []
        if let entryLoss { changes.append(entryLoss) }
        if case .crash = result.step {
            if let restartOutcome { changes.append(restartOutcome) }
            return changes
        }
        if case .tear = result.step { return tornWriteOutcome }

        // Becoming a follower is only worth mentioning when a leader steps down.
        let isNotableRole = old.role == .leader || new.role != .follower
        if isNotableRole, let roleChange { changes.append(roleChange) }
        if let commitProgress { changes.append(commitProgress) }
        if new.base > old.base, result.arrived?.type != .snap { changes.append("saves a snapshot") }
        return changes
    }

    private var roleChange: String? { context.phrase(for: RoleChanged.kind, at: member) }

    /// Why the member stopped. If it didn't trace a reason, it failed with an error.
    private var stopReason: String { context.phrase(for: MemberStopped.kind, at: member) ?? "stops with an error" }

    /// Names the entries that left the log without going into a snapshot. Nil if there are none.
    private var entryLoss: String? {
        let removed = old.entries.filter { !new.holds($0) }
        guard !removed.isEmpty else { return nil }
        let isCausedByAppend = context.actingMember != nil && result.arrived?.type == .app
        return "\(isCausedByAppend ? "deletes" : "loses") \(removed.names)"
    }

    /// Names the entries that were committed during the step. Nil if none is worth mentioning.
    private var commitProgress: String? {
        // Search the old log too, since an entry can be committed and compacted away in the same step.
        let appended = new.entries.filter { !old.entries.contains($0) }
        let committed = (old.entries + appended).filter { entry in
            entry.index > old.committed && entry.index <= new.committed && new.holds(entry)
        }
        guard !committed.isEmpty else { return nil }
        if committed.contains(where: { !$0.data.isEmpty }) { return "commits \(committed.names)" }

        // Only mention an empty entry when a leader commits it because of an acknowledgment.
        guard new.role == .leader, result.arrived?.type == .appResp else { return nil }
        return "commits its empty entry"
    }

    /// What a crash and restart did to the member's database, term or vote. Nil if there's nothing to report.
    private var restartOutcome: String? {
        if new.revision > old.revision { return "applies \(old.entries.names) to its database again" }
        if new.term < old.term { return "is back in term \(new.term)" }

        guard new.term == old.term, old.vote != .none, !old.diskHangs else { return nil }
        let verb = new.vote == .none ? "forgets" : "remembers"
        return "\(verb) its vote for \(old.vote.name) in term \(old.term)"
    }

    /// What a member makes of its log after losing the commit index.
    private var tornWriteOutcome: [String] {
        var outcome: [String] = []
        let committed = new.entries.filter { $0.index <= new.committed }
        if !committed.isEmpty { outcome.append("treats \(committed.names) as committed") }
        if let voters = new.voters { outcome.append("counts \(voters.incoming.names) as the cluster") }
        return outcome
    }

    // MARK: Responses

    /// How the member responded to the step's request or message, or why it didn't. Nil if that's unremarkable.
    private var response: String? {
        if let forwarded = result.sent.first(where: { $0.type == .prop }) {
            return "forwards \(forwarded.entries.names) to \(forwarded.to.name)"
        }
        if case .request(let call, _) = result.step { return response(toRequest: call) }
        guard let message = result.arrived, new.role != nil else { return nil }
        return response(toMessage: message)
    }

    private func response(toRequest call: RunStep.Call) -> String? {
        switch call {
        case .get:
            if result.replies.isEmpty { return "first asks the others whether it is still the leader" }
            return "answers immediately"
        case .add, .remove, .removeOthers:
            // Raft rejects a membership change by appending an ordinary empty entry in its place.
            let isRejected = new.entries.last?.type == .normal
            return isRejected ? "rejects the change, and appends an empty entry" : "appends the change"
        case .watch:
            guard context.isRepeated, result.replies.isEmpty else { return nil }
            return "sends no event"
        case .put:
            // A put that commits right away is covered by `commitProgress`.
            guard new.committed == old.committed else { return nil }
            return new.role == .leader ? "appends it" : "is not the leader"
        case .lease, .renew: return nil
        }
    }

    private func response(toMessage message: Message) -> String? {
        // A message from an earlier term is stale. That doesn't apply to forwarded proposals.
        if message.term < new.term, message.type != .prop { return "is already in term \(new.term)" }

        switch message.type {
        case .vote: return response(toVoteRequest: message)
        case .app: return response(toAppend: message)
        case .appResp:
            guard new.role == .leader, !message.reject else { return nil }
            let isStillUncommitted = new.committed == old.committed && message.index > new.committed
            return isStillUncommitted ? "commits nothing yet" : nil
        case .prop: return new.role == .leader ? "appends it" : nil
        case .snap:
            let isIgnored = new.entries == old.entries && new.base == old.base
            return isIgnored ? "keeps its log" : "has only the snapshot now"
        default: return nil
        }
    }

    private func response(toVoteRequest request: Message) -> String? {
        let decision = context.phrase(for: VoteDecided.kind, at: member)
        let isCandidateBehind = hasMoreRecentLog(than: request)

        // The member granted its vote. Point out if it shouldn't have, or if the vote isn't on disk yet.
        if new.vote == request.from {
            if isCandidateBehind { return decision.map { $0 + ", although its own log is more recent" } }
            if reply(to: request) == nil { return "waits for its disk" }
            return decision.map { $0 + earlyReplySuffix }
        }

        // It refused. If it had already voted for someone else, the trace event explains that.
        if new.vote != .none { return decision }
        let reason = isCandidateBehind ? ": its own log is more recent" : ""
        return "rejects \(request.from.name)\(reason)"
    }

    private func response(toAppend append: Message) -> String? {
        guard let reply = reply(to: append) else { return "waits for its disk" }
        if reply.reject { return "lacks the previous entry" }
        if append.entries.isEmpty { return nil }
        if append.entries.allSatisfy(new.holds) { return "confirms" + earlyReplySuffix }
        return "acknowledges, but keeps its own entry at that index"
    }

    /// Returns the member's reply to an append or vote request, if it sent one during the step.
    private func reply(to request: Message) -> Message? {
        result.sent.first { $0.to == request.from && [.appResp, .voteResp].contains($0.type) }
    }

    /// Points out that the member replied even though its disk hangs. Empty if the disk is healthy.
    private var earlyReplySuffix: String { new.diskHangs ? " without waiting for its disk" : "" }

    /// Compares the member's last entry with the candidate's, by term and then by index (paper, 5.4.1).
    private func hasMoreRecentLog(than voteRequest: Message) -> Bool {
        guard let lastEntry = new.entries.last else { return false }
        return (lastEntry.term, lastEntry.index) > (voteRequest.logTerm, voteRequest.index)
    }
}
