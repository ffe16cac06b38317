// StepDescription.swift: describes one step of a disaster in a sentence or two.
//
// Each row of a `DisasterReport` needs a caption. We generate it from the step, its trace events and the members'
// states before and after. It has up to four parts:
//
//     cause     "The reply from n2 about x arrives."
//     effects   "n1 commits x."                         (MemberTransition.swift)
//     remark    "Its own copy is not on disk."          (StepRemarks.swift)
//     replies   "Client gets OK for x"
//
// Phrases for elections, heartbeats and faults come from the visualizer (EventFormatter.swift). Log entries are named
// here instead, because these diagrams identify an entry by its key and don't show indexes.
//
// READ NEXT  MemberTransition.swift

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Raft
import RaftMessages
import Trace

/// Generates the text for a step that has been performed.
struct StepDescription {
    let result: StepResult
    /// Every member's state before the step, in ID order.
    let statesBefore: [MemberState]
    /// The results of the earlier steps.
    let history: ArraySlice<StepResult>
    /// The trace events emitted during the step.
    let events: ArraySlice<TraceRecord>
    let describeEvent: DisasterReport.EventDescriber

    private var step: RunStep { result.step }

    /// Whether an identical step came earlier in the run.
    var isRepeated: Bool { history.contains { $0.step == step } }

    /// Returns a verb phrase for the member's last event of this kind during the step, or nil if there was none.
    func phrase(for kind: EventKind, at member: MemberID) -> String? {
        let event = events.last { $0.member == member && $0.event.kind.number == kind.number }
        return event.map(describeEvent)
    }

    /// The member that handles the step. Nil if the step involves all members, or was impossible.
    var actingMember: MemberID? {
        guard result.happened else { return nil }
        return switch step {
        case .timeout(let id), .heartbeat(let id), .request(_, let id), .hang(let id): id
        case .crash(let id), .tear(let id): id
        case .deliver, .repeatSnapshot: result.arrived?.to
        case .wait, .end: nil
        }
    }

    /// Whether the step's first sentence is about the acting member, so the next one can call it "It".
    private var isActingMemberTheSubject: Bool {
        switch step {
        case .timeout, .heartbeat, .hang, .crash, .tear: true
        case .request, .deliver, .repeatSnapshot, .wait, .end: false
        }
    }

    /// The step's cause, effects and remark.
    var text: String {
        guard result.happened else { return impossibleStepText }
        guard let actingMember else { return clusterWideText }

        var text = cause(at: actingMember)
        let transition = MemberTransition(of: actingMember, in: self)
        let effects = transition.effectsAsActingMember
        if !effects.isEmpty {
            let subject = isActingMemberTheSubject ? "It" : actingMember.name
            text += " \(subject) \(effects.joinedWithAnd)."
        }
        if let remark = transition.remark { text += " \(remark)." }
        return text
    }

    // MARK: Replies

    /// The lines that say what the client received during the step.
    var replies: [String] {
        // Consecutive gets with the same result share a line.
        var groups: [(content: ClientReply.Content, members: [MemberID])] = []
        for reply in result.replies {
            if reply.isForGet, groups.last?.content == reply.content {
                groups[groups.count - 1].members.append(reply.member)
            } else {
                groups.append((content: reply.content, members: [reply.member]))
            }
        }
        var lines = groups.map { replyText($0.content, from: $0.members) }

        let isFinalPut = step == .end && !result.key.isEmpty
        let isAcknowledged = result.replies.contains { $0.content == .written(result.key) }
        if isFinalPut, !isAcknowledged { lines.append("Client never gets a reply for \(result.key)") }
        return lines
    }

    private func replyText(_ content: ClientReply.Content, from members: [MemberID]) -> String {
        let memberNames = members.map(\.name).joined(separator: ", ")
        switch content {
        case .written(let key): return "Client gets OK for \(key)"
        case .renewed(let key): return "Client gets OK: \(key) stays for \(VerifyingClient.leaseSeconds) s"
        case .event(let key, let revision): return "Client gets the event \(key), revision \(revision)"
        case .noReply: return "A get at \(memberNames) has no reply"
        case .found(let versions):
            let sortedVersions = versions.sorted { $0.key < $1.key }
            let keys = sortedVersions.map { key, version in version == 1 ? key : "\(key), written \(version) times" }
            return "A get at \(memberNames) finds \(keys.isEmpty ? "no key" : keys.joinedWithAnd)"
        }
    }

    // MARK: Causes

    private var impossibleStepText: String {
        switch step {
        case .deliver(_, let from, let to, _): "\(from.name) has no such message for \(to.name)."
        case .heartbeat(let id): "\(id.name) is not the leader."
        case .timeout(let id): "\(id.name) does not campaign."
        default: "This step cannot happen."
        }
    }

    /// The text for a wait or the final step, in which time passes and any member can change.
    private var clusterWideText: String {
        var text = clusterWideCause
        if result.arrivals > 0 { text += " \(result.arrivals) messages arrive." }
        for position in statesBefore.indices {
            let member = MemberID(position: position)
            let effects = MemberTransition(of: member, in: self).effectsOverTime
            if !effects.isEmpty { text += " \(member.name) \(effects.joinedWithAnd)." }
        }
        return text
    }

    private var clusterWideCause: String {
        if case .wait(let paused) = step {
            guard let paused else { return "\(SteppedCluster.waitSeconds) seconds pass." }
            return "\(SteppedCluster.waitSeconds) seconds pass while \(paused.name) is paused."
        }
        if result.key.isEmpty { return "All faults end." }
        return "Client: put \(result.key), at the leader, and again if there is no reply."
    }

    /// Returns the opening sentence for a step that one member handles.
    private func cause(at member: MemberID) -> String {
        switch step {
        case .timeout: "\(member.name) times out."
        case .heartbeat: "\(member.name) sends heartbeats."
        case .hang: "\(member.name) \(phrase(for: FaultInjected.kind, at: member) ?? "")."
        case .crash: "\(member.name) crashes and restarts."
        case .tear: "\(member.name) crashes while writing, and restarts with the entries but not the commit index."
        case .repeatSnapshot: "The earlier snapshot arrives again."
        case .request(.put, _): "Client: put \(result.key)."
        case .request(.get, _): "Client: get."
        case .request(.lease, _): "Client: put \(result.key), with a lease of \(VerifyingClient.leaseSeconds) s."
        case .request(.renew, _): "Client: renew the lease."
        case .request(.watch, _):
            isRepeated
                ? "Client: resume the watch after its last revision." : "Client: watch all keys."
        case .request(.add(let id), _): "Operator: add \(id.name)."
        case .request(.remove(let id), _): "Operator: remove \(id.name)."
        case .request(.removeOthers, _): "Operator: remove all but \(member.name)."
        case .deliver, .wait, .end: deliveryText
        }
    }

    /// The opening sentence for a delivered message.
    private var deliveryText: String {
        guard let message = result.arrived else { return "" }
        let sender = message.from.name
        switch message.type {
        case .app where message.entries.isEmpty: return "\(sender) sends its commit index."
        case .app: return "\(sender) sends \(message.entries.names)."
        case .appResp: return appendResponseText(message)
        case .snap: return "\(sender) sends a snapshot."
        case .prop: return "\(sender) forwards \(message.entries.names)."
        default: return "\(sender) \(phrase(for: RaftMessageReceived.kind, at: message.to) ?? "")."
        }
    }

    private func appendResponseText(_ response: Message) -> String {
        let sender = response.from.name
        let receiver = statesBefore[response.to.position]
        if response.term > receiver.term { return "\(sender) replies from term \(response.term)." }
        if response.reject { return "\(sender) asks for earlier entries." }

        // An acknowledgment identifies its entry by index. With a rule off, the leader can have a different entry at
        // that index, and then credits the follower with an entry it doesn't have.
        let receiverEntry = receiver.entry(at: response.index)
        let senderEntry = statesBefore[response.from.position].entry(at: response.index)
        if receiver.isLeader(in: response.term), let receiverEntry, let senderEntry, receiverEntry != senderEntry {
            return "\(sender) acknowledged \(senderEntry.name). "
                + "That reply arrives now, and counts for \(receiverEntry.name)."
        }

        let entry = senderEntry ?? receiverEntry
        return "The reply from \(sender) about \(entry?.name ?? "its log") arrives."
    }
}

// MARK: Naming entries

extension Entry {
    /// What the entry does. The membership changes in these runs only add and remove voters.
    var content: DisasterReport.Content {
        if let changes = Raft.Change(self)?.asV2.changes {
            guard changes.count == 1 else { return .jointChange }
            let member = changes[0].nodeID.name
            return changes[0].type == .addNode ? .addition(member: member) : .removal(member: member)
        }
        switch (try? InternalRaftRequest(logged: data))?.command {
        case .put(let put): return .put(key: put.key.lossyText)
        case .leaseGrant: return .leaseGrant
        case .leaseRevoke: return .leaseRevocation
        default: return .empty
        }
    }

    /// What a sentence calls this entry.
    var name: String {
        switch content {
        case .put(let key): key
        case .addition(let member): "“add \(member)”"
        case .removal(let member): "“remove \(member)”"
        case .jointChange: "the joint change"
        case .leaseGrant: "the lease"
        case .leaseRevocation: "the lease revocation"
        case .empty: "the empty entry t\(term)"
        case .snapshot: "the snapshot"
        }
    }
}

extension [Entry] {
    /// Lists the entries that carry a command. If they're all empty, names just the last one. The entries from term 1,
    /// which add the founders, are part of the setup and never shown.
    var names: String {
        let commands = filter { !$0.data.isEmpty && $0.term > 1 }
        if commands.isEmpty { return last?.name ?? "" }
        return commands.map(\.name).joinedWithAnd
    }
}

extension [String] {
    /// The strings as an English list: "a, b and c".
    var joinedWithAnd: String {
        guard count > 1, let last else { return joined() }
        return dropLast().joined(separator: ", ") + " and " + last
    }
}
