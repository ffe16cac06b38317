// ConfigurationEntries.swift: how a membership change goes through the Raft log.
//
// The members have to agree on who is in the cluster, and they already have a way to agree on things: the Raft log. So
// a membership change is a log entry. It's proposed, committed by a quorum of the old configuration, and takes effect
// on each member when that member applies it. There are two entry types:
//
//     ConfChange      a single change, in the format that every etcd version understands
//     ConfChangeV2    any number of changes, plus a transition that says how to make them:
//         auto            one change is a simple change, and several are the same as jointImplicit
//         jointImplicit   enter a joint configuration, which the leader then leaves automatically
//         jointExplicit   enter a joint configuration, and stay in it until a client asks to leave
//         auto, empty     leave the joint configuration
//
// Besides being replicated like any other entry, a change goes through these steps:
//
//     1  screenChanges        Before appending it, the leader makes sure no other change is in progress.
//     2  apply                Once it's committed, each member switches to the new configuration.
//     3  adoptConfiguration   The leader adjusts to the new quorum, or prepares to step down if it was removed.
//     4  leaveJointIfDue      After an automatic joint change, the leader proposes the entry that completes it.
//
// In the thesis, a change takes effect as soon as it's appended, so the log alone decides who votes. Waiting until it's
// applied makes that depend on the commit index too, which a member can lose or never hear of. Two rules make up for
// that: `impliedCommit` in Safety.swift and `learnCommit` in Elections.swift.
//
// READ NEXT  SnapshotTransfer.swift

import Identifiers
import Protobuf
package import RaftMessages
import Trace

extension Raft {
    /// A proposed membership change, in either of the two entry formats.
    package enum Change: Hashable, Sendable {
        /// One change.
        case single(ConfChange)
        /// Any number of changes.
        case several(ConfChangeV2)

        /// Decodes the change in an entry. Returns nil if the entry isn't a membership change or can't be decoded.
        package init?(_ entry: Entry) {
            switch entry.type {
            case .confChange:
                guard let change = try? ConfChange(decoding: entry.data) else { return nil }
                self = .single(change)
            case .confChangeV2:
                guard let change = try? ConfChangeV2(decoding: entry.data) else { return nil }
                self = .several(change)
            case .normal, .unrecognized: return nil
            }
        }

        /// This change, encoded as a log entry.
        package var entry: Entry {
            switch self {
            case .single(let change): Entry(type: .confChange, data: change.encoded())
            case .several(let change): Entry(type: .confChangeV2, data: change.encoded())
            }
        }

        /// The equivalent `ConfChangeV2`, so that callers only have to handle one format.
        package var asV2: ConfChangeV2 {
            switch self {
            case .several(let change): change
            case .single(let change):
                ConfChangeV2(
                    changes: [ConfChangeSingle(type: change.type, nodeID: change.nodeID)], context: change.context)
            }
        }
    }

    // MARK: - The leader

    /// Checks the membership changes in a batch that the leader is about to append, and replaces any it can't accept
    /// with empty entries. `from` is the member that forwarded the batch, if any.
    mutating func screenChanges(in entries: inout [Entry], from: MemberID?, into output: inout Output) {
        // Fast path: most batches have no membership change, and the loop below would copy the array.
        guard let first = entries.firstIndex(where: \.isChange) else { return }
        for offset in first..<entries.count where entries[offset].isChange {
            let change = Change(entries[offset])?.asV2
            if let rejection = rejection(of: change) {
                // Like etcd, append an empty entry instead and let the rest of the batch go ahead. The client is told
                // why, unless another member forwarded the proposal.
                reject([entries[offset]], rejection, from: from, into: &output)
                entries[offset] = Entry()
            } else {
                // Remember the index this entry is about to get. Until it's applied, the leader rejects other changes,
                // including later ones in this batch.
                leaderState.pendingChange = log.last.index + (offset + 1)
                trace.emit(changeProposed(change ?? ConfChangeV2()))
            }
        }
    }

    /// Returns why the leader can't accept a change now, or nil if it can. `change` is nil if it couldn't be decoded.
    private func rejection(of change: ConfChangeV2?) -> Rejection? {
        guard let change else { return .unreadableChange }
        guard options.validatesChanges else { return nil }

        // Allow one change at a time (Raft-C2), because quorums are only sure to overlap between consecutive
        // configurations. Adding both 4 and 5 to (1 2 3) would allow the separate majorities (1 2) and (3 4 5).
        //
        // A new leader may have inherited an unapplied change. Rather than search its log, it assumes that the last
        // entry it inherited is one (`lastInheritedChange`).
        if isChangePending { return .changePending(at: leaderState.pendingChange) }

        // An empty change means "leave the joint configuration". It's the only change allowed in a joint configuration,
        // and makes no sense outside one.
        let endsJoint = change.changes.isEmpty
        if configuration.voters.isJoint { return endsJoint ? nil : .mustLeaveJointFirst }
        return endsJoint ? .notJoint : nil
    }

    /// Proposes leaving the joint configuration, if this member is the leader and is supposed to do so automatically.
    mutating func leaveJointIfDue(into output: inout Output) {
        // This runs whenever entries are applied, and `pendingChange` keeps the leader from proposing twice. If the
        // leader crashes and its proposal is lost, `autoLeave` is still set, so the next leader proposes it again.
        guard role == .leader, configuration.autoLeave, log.applied >= leaderState.pendingChange else { return }

        // The leader appends nothing during a leadership transfer, so it leaves this to its successor. If the transfer
        // fails, it tries again the next time it applies an entry.
        guard leaderState.transferee == .none, tracker.contains(id) else { return }

        // An entry without data decodes as an empty change. The joint configuration is still in effect, so it takes a
        // majority of both halves to commit it.
        leaderState.pendingChange = log.last.index.next
        trace.emit(changeProposed(ConfChangeV2()))
        appendOwn([Entry(type: .confChangeV2)])
        broadcastAppends(into: &output)
    }

    // MARK: - Every member

    /// Switches to the next configuration. Called when the state machine has applied the change at `index`.
    mutating func apply(_ change: ConfChangeV2, at index: LogIndex, into output: inout Output) {
        advanceApplied(through: index)
        do {
            if change.leavesJoint {
                try tracker.leaveJoint()
            } else if let autoLeave = change.entersJoint {
                try tracker.enterJoint(change.changes, autoLeave: autoLeave, last: log.last.index)
            } else {
                try tracker.applySimple(change.changes, last: log.last.index)
            }
        } catch {
            // The entry is invalid, but it's already committed. Every member applies it to the same configuration and
            // gets the same error, so they all skip it and stay consistent.
            output.effects.append(.alarm(.badChange(error, at: index)))
            return
        }
        trace.emit(ConfigurationChanged(index: index, configuration: TraceConfiguration(configuration)))
        adoptConfiguration(into: &output)
        leaveJointIfDue(into: &output)
    }

    /// Whether this leader is no longer a voter, because it has applied its own removal or demotion to learner.
    ///
    /// In thesis 4.2.2, a leader steps down as soon as its removal is committed. Ours rejects proposals (unless it was
    /// only demoted) but by default keeps leading for another election timeout, so its heartbeats can tell the others
    /// about the commit. Otherwise the remaining member of a two-member cluster might still think it needs the removed
    /// member's vote, and wait for it forever.
    ///
    /// If no voter has confirmed that it knows by then (`noteRemovalKnown`), the leader keeps waiting, even if the
    /// network is down for an hour. etcd's server also waits before it stops, but only briefly.
    var wasRemoved: Bool { !configuration.voters.contains(id) }

    /// Checks whether a heartbeat response shows that a voter knows about this leader's removal. `committed` is the
    /// voter's commit index, or zero if it runs etcd.
    mutating func noteRemovalKnown(by voter: Progress, committed: LogIndex) {
        guard configuration.voters.contains(voter.member) else { return }

        // A voter knows once its commit index reaches the removal entry. An etcd member doesn't report its commit
        // index, so the leader settles for any response that arrives after it has sent that member a high enough one.
        let probablyKnows = committed == .zero && voter.sentCommit >= leaderState.removal
        if committed >= leaderState.removal || probablyKnows { leaderState.removalIsKnown = true }
    }

    /// Updates the leader's state after a configuration change. Does nothing on other members.
    private mutating func adoptConfiguration(into output: inout Output) {
        guard role == .leader else { return }

        // If the leader itself was removed, restart its timer so it has a full election timeout to tell the others (see
        // `wasRemoved`).
        if wasRemoved {
            electionElapsed = 0
            leaderState.removal = log.applied
            leaderState.removalIsKnown = false
            if options.stepsDownOnRemoval { becomeFollower(in: term, of: .none) }
            return
        }

        // Removing a voter can shrink the quorum. An entry stored on members 1 and 2 isn't committed in (1 2 3 4), but
        // it is in (1 2 3). If there's no new commit index to announce, still send any outstanding entries, so a new
        // member doesn't have to wait for a heartbeat to start catching up.
        if !advanceCommit(into: &output) {
            for follower in tracker.members where follower != id {
                sendAppend(to: follower, evenIfEmpty: false, into: &output)
            }
        }

        // Only a voter can take over as leader.
        if !configuration.voters.contains(leaderState.transferee) { abortTransfer() }

        // A ReadIndex round may have been waiting only for the removed member. No further reply would complete it, so
        // recount now.
        finishRoundIfConfirmed(into: &output)
    }
}

extension Entry {
    /// Whether this entry is a membership change.
    var isChange: Bool {
        if case .normal = type { false } else { true }
    }

    /// Whether this is a bootstrap entry. An etcd cluster's log starts with one for each founder, which adds it as a
    /// voter. No leader appended them: the founders write them in term 1, and hold the first election in term 2.
    ///
    /// `RaftNode` has no such entries, and elects a leader in term 1, whose changes are then mistaken for them. It only
    /// goes without `impliedCommit` for those, and doesn't need it: it saves entries and commit index in one record.
    var isBootstrap: Bool { term == 1 && isChange }
}

extension ConfChangeV2 {
    /// Whether this change leaves a joint configuration.
    var leavesJoint: Bool { transition == .auto && changes.isEmpty }

    /// Nil for a simple change. For a joint change, whether the leader leaves the joint configuration automatically.
    var entersJoint: Bool? {
        switch transition {
        case .auto: changes.count > 1 ? true : nil

        // An unrecognized transition comes from a newer version. Treat it as joint, which is safe for any change.
        case .jointImplicit, .unrecognized: true
        case .jointExplicit: false
        }
    }
}
