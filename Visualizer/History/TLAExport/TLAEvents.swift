// TLAEvents.swift: translates each of our trace events into steps of the TLA+ specification of Raft.
//
// An event updates the member's `MemberState`, and produces zero or more lines of the exported trace:
//
//     our event                        lines
//     raft-started                     InitState, and more on the first boot (TLABoots.swift)
//     raft-message-sent, -received     Send..., Receive... (TLAMessages.swift)
//     role-changed                     BecomeFollower, or BecomeLeader, or BecomeCandidate followed by a
//                                      SendRequestVoteResponse to itself
//     vote-counted for itself          ReceiveRequestVoteResponse from itself
//     entries-appended on a leader     Replicate or ChangeConf for each entry, then SendAppendEntriesResponse to itself
//     write-durable on a leader        ReceiveAppendEntriesResponse from itself, for the entries that are now durable
//     commit-advanced on a leader      Commit
//     configuration-changed            ApplyConfChange
//     snapshot-restored                ApplyConfChange, if the snapshot includes a new membership change
//
// A follower's appends and commits have no lines, since the specification treats them as part of receiving a message.
// Conversely, the Ready step, which makes changes durable, has no event. `writeReady` explains where we insert it.
//
// READ NEXT  TLABoots.swift

import History
import Identifiers
import Trace

extension TLAExport {
    /// Writes the lines for the event at this index in the history.
    mutating func translate(_ event: Int) {
        let record = history.record(at: event)

        // Take the member out of the dictionary while we change it, so that Swift doesn't copy its log.
        var member = members.removeValue(forKey: record.member) ?? MemberState(record.member)
        defer { members[record.member] = member }

        if isInput(record.event), member.needsReady { writeReady(&member) }
        switch record.event {
        case .raftStarted(let started): boot(started, epoch: record.epoch, at: event, &member)
        case .raftMessageReceived(let received): receive(received.message, at: event, &member)
        case .raftMessageSent(let sent): send(sent.message, at: event, &member)
        case .roleChanged(let changed): changeRole(changed, &member)
        case .voteCounted(let vote): countVote(vote, &member)
        case .entriesAppended(let appended): append(appended, &member)
        case .commitAdvanced(let advanced): advanceCommit(advanced, &member)
        case .changeProposed(let proposal): recordProposal(proposal, &member)
        case .configurationChanged(let changed): changeConfiguration(changed, epoch: record.epoch, &member)
        case .snapshotRestored(let snapshot): restore(snapshot, &member)
        case .writeDurable(let write):
            member.replica.apply(record.event)
            receiveSelfAcknowledgments(through: write.index, &member)
        case .voteDecided, .entriesTruncated:
            member.replica.apply(record.event)
            member.needsReady = true
        default: member.replica.apply(record.event)
        }
    }

    /// Whether an event starts a new piece of work, so that whatever the member did before it needs a Ready first.
    private func isInput(_ event: Event) -> Bool {
        switch event {
        case .raftMessageReceived, .writeDurable, .timeoutFired, .entriesApplied, .configurationChanged, .quorumLost:
            true
        default: false
        }
    }

    // MARK: - Elections

    mutating func changeRole(_ changed: RoleChanged, _ member: inout MemberState) {
        let previousRole = member.role
        let previousTerm = member.replica.term
        member.replica.apply(.roleChanged(changed))
        member.needsReady = true
        member.pendingSelfAcknowledgments = []

        switch changed.role {
        case .preCandidate:
            // The specification has no pre-vote, so the member appears to keep its previous role.
            break
        case .follower:
            // After a failed pre-vote, it may never have stopped being a follower as far as the specification knows.
            member.role = .follower
            if previousRole != .follower || changed.term != previousTerm { writeLine(.becomeFollower, for: member) }
        case .candidate:
            member.role = .candidate
            member.votes = []
            writeLine(.becomeCandidate, for: member)
            writeLine(.sendRequestVoteResponse, for: member, message: member.messageToSelf(.voteResp))
        case .leader:
            member.role = .leader
            member.selfMatchIndex = member.replica.last
            if previousRole != .leader { writeLine(.becomeLeader, for: member) }
        }
    }

    private mutating func countVote(_ vote: VoteCounted, _ member: inout MemberState) {
        if vote.granted, !vote.pre { member.votes.insert(vote.peer) }

        // Other members' votes got their lines when they were received, but the candidate's own vote still needs one.
        if vote.peer == member.id, member.replica.role == .candidate {
            writeLine(.receiveRequestVoteResponse, for: member, message: member.messageToSelf(.voteResp))
        }
    }

    // MARK: - The log

    mutating func append(_ appended: EntriesAppended, _ member: inout MemberState) {
        member.needsReady = true
        guard member.replica.role == .leader else {
            member.replica.apply(.entriesAppended(appended))
            return
        }

        // The specification's leader appends one entry per step. It doesn't model peer URLs, so a membership change
        // that only updates those counts as a normal entry.
        var index = appended.first
        for entry in appended.entries {
            let changes = member.proposedChanges.removeValue(forKey: index)?.changes ?? []
            if entry.kind == .normal || changes.first?.kind == .update {
                writeLine(.replicate, for: member)
            } else {
                var line = member.line(.changeConf)
                line.properties = .proposedChanges(changes)
                write(line)
                membersNamedInChanges.formUnion(changes.map(\.member))
            }
            index = index.after
        }
        member.replica.apply(.entriesAppended(appended))

        // It then acknowledges the entries to itself, just as a follower would.
        let lastIndex = member.replica.last
        writeLine(.sendAppendEntriesResponse, for: member, message: member.messageToSelf(.appResp, index: lastIndex))
        member.pendingSelfAcknowledgments.append(lastIndex)
    }

    /// Delivers a leader's acknowledgments to itself, now that its log has been fsynced up to `durableIndex`.
    mutating func receiveSelfAcknowledgments(through durableIndex: LogIndex, _ member: inout MemberState) {
        guard member.replica.role == .leader else { return }
        while let index = member.pendingSelfAcknowledgments.first, index <= durableIndex {
            writeLine(.receiveAppendEntriesResponse, for: member, message: member.messageToSelf(.appResp, index: index))
            member.selfMatchIndex = member.pendingSelfAcknowledgments.removeFirst()
        }
    }

    private mutating func advanceCommit(_ advanced: CommitAdvanced, _ member: inout MemberState) {
        member.replica.apply(.commitAdvanced(advanced))
        member.needsReady = true

        // Remember the newly committed entries' terms. Our members compact their logs, but the specification's don't.
        var index = advanced.commit
        while index > .zero, committedTerms[index] == nil, let term = member.replica.term(at: index) {
            committedTerms[index] = term
            index = index.previous
        }

        if member.replica.role == .leader {
            writeLine(.commit, for: member)
        } else if [.vote, .voteResp, .preVote, .preVoteResp].contains(member.lastReceived.type) {
            warn(
                member.id,
                "learned from a vote that \(advanced.commit) is committed; in the specification, only a "
                    + "leader's messages report that")
        } else if member.lastReceived.type == .app, advanced.commit > member.lastReceived.commit {
            warn(
                member.id,
                "inferred from a later membership change that \(advanced.commit) is committed; the specification has "
                    + "no such rule")
        }
    }

    /// The term of the entry at `index` in a member's log, even if it's been compacted. Nil if absent or unknown.
    func entryTerm(at index: LogIndex, on member: MemberState) -> Term? {
        guard index <= member.replica.last else { return nil }
        return member.replica.term(at: index) ?? committedTerms[index]
    }

    func lastEntryTerm(on member: MemberState) -> Term { entryTerm(at: member.replica.last, on: member) ?? .zero }

    // MARK: - Membership changes

    private mutating func recordProposal(_ proposal: ChangeProposed, _ member: inout MemberState) {
        if proposal.joint || proposal.changes.count != 1 { warnOfJointConfiguration(member.id, at: proposal.index) }
        member.proposedChanges[proposal.index] = proposal
    }

    private mutating func changeConfiguration(
        _ changed: ConfigurationChanged, epoch: BootEpoch, _ member: inout MemberState
    ) {
        // Don't write a change twice. The cluster's initial changes were written at the first boot. And after a restart
        // our members reapply committed changes, whereas the specification keeps its configuration. Other members can't
        // tell the difference, since a member won't campaign until it has caught up (`hasUnappliedChange` in Raft).
        let isNew = changed.index > member.replica.newestChange
        guard isNew, changed.index > member.lastBootstrapChange else {
            let hasRestarted = epoch.rawValue > 1
            if isNew || hasRestarted { member.replica.apply(.configurationChanged(changed)) }
            return
        }
        if !changed.configuration.outgoing.isEmpty { warnOfJointConfiguration(member.id, at: changed.index) }

        let index = newestUnappliedChange(upTo: max(changed.index, member.commit), on: member) ?? changed.index
        applyConfiguration(configurations[index] ?? changed.configuration, at: index, &member)
        member.needsReady = true
    }

    /// The specification's follower received the snapshot as an ordinary append (TLAMessages.swift), so all that's left
    /// is to apply any membership changes among those entries.
    private mutating func restore(_ snapshot: SnapshotRestored, _ member: inout MemberState) {
        let oldConfiguration = member.replica.newestConfiguration
        let changeIndex = newestUnappliedChange(upTo: snapshot.index, on: member)
        member.replica.apply(.snapshotRestored(snapshot))
        member.needsReady = true
        if let changeIndex, let newConfiguration = configurations[changeIndex] {
            writeApplyConfChange(from: oldConfiguration, to: newConfiguration, for: member)
        }
    }

    /// The index of the last membership change up to `index` that the member hasn't applied, or nil if there's none. If
    /// several are pending, the specification skips straight to this one.
    func newestUnappliedChange(upTo index: LogIndex, on member: MemberState) -> LogIndex? {
        configurations.keys.filter { member.replica.newestChange < $0 && $0 <= index }.max()
    }

    /// Writes an ApplyConfChange line and switches the member to the new configuration.
    mutating func applyConfiguration(_ new: TraceConfiguration, at index: LogIndex, _ member: inout MemberState) {
        writeApplyConfChange(from: member.replica.newestConfiguration, to: new, for: member)
        member.replica.apply(.configurationChanged(ConfigurationChanged(index: index, configuration: new)))
    }

    private mutating func writeApplyConfChange(
        from old: TraceConfiguration, to new: TraceConfiguration, for member: MemberState
    ) {
        var line = member.line(.applyConfChange)
        line.configuration = old
        line.properties = .newVoters(new.voters)
        write(line)
    }
}
