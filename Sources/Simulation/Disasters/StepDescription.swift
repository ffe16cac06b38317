// StepDescription.swift: one step in a sentence or two.
//
//     the step itself               "n1 sends x."
//     what the member does          "n2 confirms without waiting for its disk."
//     what the client receives      "Client gets OK for x"
//
// The event list supplies the words for elections, heartbeats and faults (EventFormatter.swift). This file adds what no
// event says: what a member does not do, and how it differs from the others. It also describes entries, because these
// diagrams name an entry by its key, and show no index.
//
// This is the last file of the module. DisasterDiagram.swift draws the rows.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Raft
import RaftMessages
import Trace

struct StepDescription {
    let result: StepResult
    /// All members before the step.
    let before: [MemberState]
    /// The earlier steps.
    let history: ArraySlice<StepResult>
    /// What the members have recorded during the step.
    let events: ArraySlice<TraceRecord>
    let describeEvent: DisasterReport.EventDescriber

    private var step: RunStep { result.step }
    private var isRepeated: Bool { history.contains { $0.step == step } }

    /// The words for the last event of this kind at a member. Empty without such an event.
    private func told(_ kind: EventKind, at member: MemberID) -> [String] {
        events.last { $0.member == member && $0.event.kind.number == kind.number }.map { [describeEvent($0)] } ?? []
    }

    /// Nil if the step concerns all members, or is impossible.
    var actingMember: MemberID? {
        guard result.happened else { return nil }
        return switch step {
        case .timeout(let id), .heartbeat(let id), .request(_, let id), .hang(let id), .crash(let id): id
        case .deliver, .repeatSnapshot: result.arrived?.to
        case .wait, .end: nil
        }
    }

    /// Whether the step's first sentence is about the acting member, so the next one can call it "It".
    private var isActingMemberTheSubject: Bool {
        switch step {
        case .timeout, .heartbeat, .hang, .crash: true
        case .request, .deliver, .repeatSnapshot, .wait, .end: false
        }
    }

    var text: String {
        guard result.happened else { return impossibility }
        guard let actingMember else { return passage }
        let old = before[actingMember.position]
        let new = result.members[actingMember.position]
        let effects = changes(at: actingMember, from: old, to: new) + reactions(from: old, to: new)
        let cause = cause(at: actingMember, old)
        let remark = remark(about: actingMember, from: old, to: new)
        let subject = isActingMemberTheSubject ? "It" : actingMember.name
        return cause + (effects.isEmpty ? "" : " \(subject) \(effects.joinedWithAnd).")
            + (remark.map { " \($0)." } ?? "")
    }

    var replies: [String] {
        var lines: [(members: [String], text: String)] = []
        for reply in result.replies {
            switch reply.content {
            case .written(let key): lines.append(([], "Client gets OK for \(key)"))
            case .renewed(let key):
                lines.append(([], "Client gets OK: \(key) stays for \(VerifyingClient.leaseSeconds) s"))
            case .event(let key, let revision): lines.append(([], "Client gets the event \(key), revision \(revision)"))
            case .noReply: lines.append(([reply.member.name], "has no reply"))
            case .found(let versions):
                let keys = versions.sorted { $0.key < $1.key }.map { $1 == 1 ? $0 : "\($0), written \($1) times" }
                let text = "finds \(keys.isEmpty ? "no key" : keys.joinedWithAnd)"
                if lines.last?.text != text { lines.append(([], text)) }
                lines[lines.count - 1].members.append(reply.member.name)
            }
        }
        let isAnswered = result.replies.contains { reply in
            if case .written(let key) = reply.content { key == result.key } else { false }
        }
        if step == .end, !result.key.isEmpty, !isAnswered {
            lines.append(([], "Client never gets a reply for \(result.key)"))
        }
        return lines.map { $0.members.isEmpty ? $0.text : "A get at \($0.members.joined(separator: ", ")) \($0.text)" }
    }

    // MARK: The step itself

    private var impossibility: String {
        switch step {
        case .deliver(_, let from, let to, _): "\(from.name) has no such message for \(to.name)."
        case .heartbeat(let id): "\(id.name) is not the leader."
        case .timeout(let id): "\(id.name) does not campaign."
        default: "This step cannot happen."
        }
    }

    /// The sentence for a step in which time passes.
    private var passage: String {
        var text =
            result.key.isEmpty
            ? "All faults end" : "Client: put \(result.key), at the leader, and again if there is no reply"
        if case .wait(let paused) = step {
            text = "\(SteppedCluster.waitSeconds) seconds pass" + (paused.map { " while \($0.name) is paused" } ?? "")
        }
        text += result.arrivals == 0 ? "." : ". \(result.arrivals) messages arrive."
        for (column, (old, new)) in zip(before, result.members).enumerated() {
            let member = MemberID(rawValue: UInt64(column + 1))
            var effects = removedEntries(from: old, to: new)
            if new.role == .leader { effects += told(RoleChanged.kind, at: member) }
            if new.diskHangs, new.role == .leader { effects.append("is still the leader") }
            if new.isCongested, new.role == .leader {
                effects.append("cannot apply entries: its memory is full of unsaved changes")
            }
            // With several members, this would be in most rows, and explain nothing.
            if before.count == 1, step != .end, new.saved > old.saved { effects.append("writes its database to disk") }
            if new.role == nil, old.role != nil { effects = stopping(member) }
            if !effects.isEmpty { text += " \(member.name) \(effects.joinedWithAnd)." }
        }
        return text
    }

    private func cause(at acting: MemberID, _ state: MemberState) -> String {
        switch step {
        case .timeout: "\(acting.name) times out."
        case .heartbeat: "\(acting.name) sends heartbeats."
        case .hang: "\(acting.name) \(told(FaultInjected.kind, at: acting).joinedWithAnd)."
        case .crash: "\(acting.name) crashes and restarts."
        case .repeatSnapshot: "The earlier snapshot arrives again."
        case .request(.put, _): "Client: put \(result.key)."
        case .request(.get, _): "Client: get."
        case .request(.lease, _): "Client: put \(result.key), with a lease of \(VerifyingClient.leaseSeconds) s."
        case .request(.renew, _): "Client: renew the lease."
        case .request(.watch, _):
            isRepeated
                ? "Client: resume the watch after its last revision." : "Client: watch all keys."
        case .request(.remove(let id), _): "Operator: remove \(id.name)."
        case .request(.removeOthers, _): "Operator: remove all but \(acting.name)."
        case .deliver, .wait, .end: result.arrived.map { arrival(of: $0, at: state) } ?? ""
        }
    }

    private func arrival(of message: Message, at receiver: MemberState) -> String {
        let sender = message.from.name
        switch message.type {
        case .app where message.entries.isEmpty: return "\(sender) sends its commit index."
        case .app: return "\(sender) sends \(message.entries.names)."
        case .appResp where message.term > receiver.term: return "\(sender) replies from term \(message.term)."
        case .appResp where message.reject: return "\(sender) asks for earlier entries."
        case .appResp:
            let ours = receiver.entry(at: message.index)
            let theirs = before[message.from.position].entry(at: message.index)
            if let ours, let theirs, ours != theirs, receiver.role == .leader, message.term == receiver.term {
                return
                    "\(sender) acknowledged \(theirs.name). That reply arrives now, and counts for "
                    + "\(ours.name)."
            }
            return "The reply from \(sender) about \((theirs ?? ours)?.name ?? "its log") arrives."
        case .snap: return "\(sender) sends a snapshot."
        case .prop: return "\(sender) forwards \(message.entries.names)."
        default: return "\(sender) \(told(RaftMessageReceived.kind, at: message.to).joinedWithAnd)."
        }
    }

    // MARK: What changed at the member

    private func removedEntries(from old: MemberState, to new: MemberState) -> [String] {
        let gone = old.entries.filter { $0.index > new.base && !new.entries.contains($0) }
        let verb = actingMember != nil && result.arrived?.type == .app ? "deletes" : "loses"
        return gone.isEmpty ? [] : ["\(verb) \(gone.names)"]
    }

    /// The words for a member that has stopped. If it has recorded no reason, it has failed with an error.
    private func stopping(_ member: MemberID) -> [String] {
        [told(MemberStopped.kind, at: member).first ?? "stops with an error"]
    }

    private func changes(at acting: MemberID, from old: MemberState, to new: MemberState) -> [String] {
        guard new.role != nil else { return stopping(acting) }
        var effects = removedEntries(from: old, to: new)
        if case .crash = step { return effects + restart(from: old, to: new) }
        if old.role == .leader || new.role != .follower { effects += told(RoleChanged.kind, at: acting) }
        let committed = (old.entries + new.entries.filter { !old.entries.contains($0) }).filter {
            $0.index > old.committed && $0.index <= new.committed && ($0.index <= new.base || new.entries.contains($0))
        }
        if committed.contains(where: { !$0.data.isEmpty }) {
            effects.append("commits \(committed.names)")
        } else if !committed.isEmpty, new.role == .leader, result.arrived?.type == .appResp {
            effects.append("commits its empty entry")
        }
        if new.base > old.base, result.arrived?.type != .snap { effects.append("saves a snapshot") }
        return effects
    }

    /// A sentence that points out what a reader could overlook in the logs.
    private func remark(about acting: MemberID, from old: MemberState, to new: MemberState) -> String? {
        if result.sent.contains(where: { $0.type == .prop && $0.entries.contains { $0.content == .leaseRevocation } }) {
            return "By its clock, the lease has expired"
        }
        if let request = result.arrived, request.type == .vote, new.vote == request.from, let last = new.entries.last {
            if request.logTerm > last.term {
                return "\(request.from.name)'s log ends in a later term than its own"
            }
        }
        if case .timeout = step, new.diskHangs {
            return result.sent.isEmpty ? "It waits for its disk" : "It asks for votes without waiting for its disk"
        }
        if case .crash = step, history.contains(where: { $0.step == .request(.watch, at: acting) }) {
            return "The watch is interrupted"
        }
        guard new.role == .leader, let voters = new.voters else { return nil }
        let others = result.members.indices.filter { $0 != acting.position }.map { result.members[$0] }
        if voters != old.voters, voters.isJoint {
            return "It starts the change from \(voters.outgoing.text) to \(voters.incoming.text)"
        }
        if voters != old.voters { return "It now counts \(voters.incoming.text) as the cluster" }
        if old.role != .leader {
            let earlier = history.flatMap { $0.members.enumerated() }.first {
                $1.role == .leader && $1.term == new.term
            }
            if earlier?.offset == acting.position { return "It wins this term for the second time" }
            if let earlier {
                let other = result.members[earlier.offset]
                let verb = other.role == .leader && other.term == new.term ? "is the leader in" : "was the leader in"
                return "n\(earlier.offset + 1) \(verb) the same term"
            }
            return others.contains { $0.voters != voters }
                ? "It still counts \(voters.incoming.text) as the cluster" : nil
        }
        // The entry that has just been committed or confirmed.
        let index =
            new.committed > old.committed
            ? new.committed : result.arrived?.type == .appResp ? result.arrived?.index : nil
        guard let entry = index.flatMap(new.entry(at:)), result.arrived?.reject != true else {
            return nil
        }
        if entry.term < new.term {
            return "The entry is from term \(entry.term), and \(acting.name) is the leader in term \(new.term)"
        }
        if entry.index > new.durable { return "Its own copy is not on disk" }
        if others.isEmpty || others.contains(where: { $0.entries.contains(entry) || $0.base >= entry.index }) {
            return nil
        }
        return voters.isJoint ? "It does not wait for the old members" : "No other member has it"
    }

    private func restart(from old: MemberState, to new: MemberState) -> [String] {
        if new.revision > old.revision {
            return ["applies \(old.entries.names) to its database again"]
        }
        if new.term < old.term { return ["is back in term \(new.term)"] }
        guard new.term == old.term, old.vote != .none, !old.diskHangs else { return [] }
        return ["\(new.vote == .none ? "forgets" : "remembers") its vote for \(old.vote.name) in term \(old.term)"]
    }

    /// How the member responds, or why it does not.
    private func reactions(from old: MemberState, to new: MemberState) -> [String] {
        if let forwarded = result.sent.first(where: { $0.type == .prop }) {
            return ["forwards \(forwarded.entries.names) to \(forwarded.to.name)"]
        }
        let early = new.diskHangs ? " without waiting for its disk" : ""
        switch step {
        case .request(.get, _):
            return [
                result.replies.isEmpty ? "first asks the others whether it is still the leader" : "answers immediately"
            ]
        case .request(.remove, _), .request(.removeOthers, _):
            return [
                new.entries.last?.type == .normal
                    ? "rejects the change, and appends an empty entry" : "appends the change"
            ]
        case .request(.watch, _) where result.replies.isEmpty && isRepeated: return ["sends no event"]
        case .request(.put, _) where new.committed == old.committed:
            return [new.role == .leader ? "appends it" : "is not the leader"]
        default: break
        }
        guard let message = result.arrived, new.role != nil else { return [] }
        if message.term < new.term, message.type != .prop { return ["is already in term \(new.term)"] }
        let reply = result.sent.first { $0.to == message.from && [.appResp, .voteResp].contains($0.type) }
        let decision = told(VoteDecided.kind, at: message.to)
        switch message.type {
        case .vote where new.vote == message.from && isOlder(message, than: new):
            return decision.map { $0 + ", although its own log is more recent" }
        case .vote where new.vote == message.from:
            return reply == nil ? ["waits for its disk"] : decision.map { $0 + early }
        case .vote where new.vote != .none: return decision
        case .vote:
            return [
                "rejects \(message.from.name)" + (isOlder(message, than: new) ? ": its own log is more recent" : "")
            ]
        case .app where reply == nil: return ["waits for its disk"]
        case .app where reply?.reject == true: return ["lacks the previous entry"]
        case .app where !message.entries.isEmpty:
            let hasAll = message.entries.allSatisfy { $0.index <= new.base || new.entries.contains($0) }
            return [hasAll ? "confirms" + early : "acknowledges, but keeps its own entry at that index"]
        case .appResp
        where !message.reject && new.role == .leader && new.committed == old.committed && message.index > new.committed:
            return ["commits nothing yet"]
        case .prop where new.role == .leader: return ["appends it"]
        case .snap:
            return [new.entries == old.entries && new.base == old.base ? "keeps its log" : "has only the snapshot now"]
        default: return []
        }
    }

    private func isOlder(_ request: Message, than voter: MemberState) -> Bool {
        voter.entries.last.map { (request.logTerm, request.index) < ($0.term, $0.index) } ?? false
    }
}

extension Raft.Majority {
    fileprivate var text: String { (members.count == 1 ? "only " : "") + members.map(\.name).joinedWithAnd }
}

extension MemberID {
    var name: String { "n\(rawValue)" }
    var position: Int { Int(rawValue) - 1 }
}

extension Entry {
    var content: DisasterReport.Content {
        if let change = Raft.Change(self)?.asV2 {
            let names = change.changes.map(\.nodeID.name)
            return names.count == 1 ? .removal(member: names[0]) : .jointChange
        }
        switch (try? InternalRaftRequest(decoding: data))?.command {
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
    /// Empty entries are named only if there are no others.
    fileprivate var names: String {
        let commands = filter { !$0.data.isEmpty }
        return (commands.isEmpty ? Array(suffix(1)) : commands).map(\.name).joinedWithAnd
    }
}

extension [String] {
    /// "a, b and c".
    var joinedWithAnd: String { count < 2 ? joined() : dropLast().joined(separator: ", ") + " and " + self[count - 1] }
}
