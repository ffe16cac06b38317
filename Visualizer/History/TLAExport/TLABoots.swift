// TLABoots.swift: translates a member's starts and restarts into steps of the TLA+ specification of Raft.
//
// Every boot records a `raft-started` event with the state that the member loaded from disk. There are three cases:
//
//     the member                    lines in the exported trace
//     joins an existing cluster     InitState, BecomeFollower
//     bootstraps a new cluster      the same, then BecomeFollower in the first term, and an ApplyConfChange for each
//                                   membership change that its Raft log starts with
//     restarts                      InitState
//
// Restarts need the most care. The specification's member recovers exactly the state it had at its last Ready, the step
// that makes changes durable (`writeReady`). Ours recovers whatever reached the disk, so we have to reconcile the two,
// or warn if we can't.
//
// READ NEXT  TLAMessages.swift

import History
import Identifiers
import Trace

extension TLAExport {
    /// Writes the lines for the `raft-started` at index `event` in the history.
    mutating func boot(_ started: RaftStarted, epoch: BootEpoch, at event: Int, _ member: inout MemberState) {
        let isFirstBoot = member.epoch.rawValue == 0
        member.epoch = epoch
        member.proposedChanges = [:]
        member.pendingSelfAcknowledgments = []

        if !isFirstBoot {
            restart(started, &member)
        } else if started.isBootstrap {
            bootstrapCluster(started, at: event, &member)
        } else {
            join(started, &member)
        }
        member.markDurable()
    }

    /// Writes the two lines that every member begins with.
    mutating func writeFirstLines(for member: MemberState) {
        writeLine(.initState, for: member)
        writeLine(.becomeFollower, for: member)
    }

    // MARK: - The first boot

    private mutating func join(_ started: RaftStarted, _ member: inout MemberState) {
        let hasEarlierState = !started.entries.isEmpty || started.term > .zero
        if hasEarlierState { warn(member.id, "has a trace that does not start with its first boot") }
        member.replica.apply(.raftStarted(started))
        writeFirstLines(for: member)
    }

    /// Starts one of the cluster's initial members, along with any others that have no trace, since they all begin in
    /// the same state.
    private mutating func bootstrapCluster(_ started: RaftStarted, at event: Int, _ member: inout MemberState) {
        let changes = bootstrapChanges(after: event, through: started.commit)
        bootstrapMember(started, changes: changes, &member)

        let tracedMembers = Set(history.boots.filter { !$0.isInferred }.map(\.member))
        let initialVoters = changes.last?.configuration.voters ?? []
        for id in initialVoters where !tracedMembers.contains(id) && members[id] == nil {
            var untraced = MemberState(id)
            bootstrapMember(started, changes: changes, &untraced)
            untraced.markDurable()
            members[id] = untraced
        }
    }

    private mutating func bootstrapMember(
        _ started: RaftStarted, changes: [ConfigurationChanged], _ member: inout MemberState
    ) {
        // The member starts in term 0 with an empty log, and then enters the cluster's first term.
        writeFirstLines(for: member)
        var enterFirstTerm = member.line(.becomeFollower)
        enterFirstTerm.term = started.term
        write(enterFirstTerm)

        // Our member applies the initial membership changes just after it starts, but the specification's member starts
        // with them applied. Other members can't tell the difference.
        member.replica.apply(.raftStarted(started))
        for change in changes {
            var line = member.line(.applyConfChange)
            line.properties = .newVoters(change.configuration.voters)
            line.applied = .zero
            write(line)
            member.replica.apply(.configurationChanged(change))
            member.lastBootstrapChange = change.index
        }
    }

    /// Looks ahead for the membership changes that a member applies from its initial log, which ends at `lastIndex`.
    private func bootstrapChanges(after startEvent: Int, through lastIndex: LogIndex) -> [ConfigurationChanged] {
        var changes: [ConfigurationChanged] = []
        let bootEnd = history.boots[history.boot(of: startEvent)].events.upperBound
        for event in (startEvent..<bootEnd).dropFirst() {
            guard let change = history.payload(ConfigurationChanged.self, at: event) else { continue }
            if change.index > lastIndex { break }
            changes.append(change)
        }
        return changes
    }

    // MARK: - Restarts

    private mutating func restart(_ started: RaftStarted, _ member: inout MemberState) {
        // A killed member loses the end of its trace, so it can come back in a state that we never saw it reach. Try to
        // reconstruct the missing steps.
        var recovered = member.restarted(with: started)
        let isKnownState = recovered.current == member.current || recovered.current == member.durable
        if !isKnownState || recovered.replica.commit > member.commit {
            reconstructSteps(leadingTo: recovered, &member)
            recovered = member.restarted(with: started)
        }

        // If the changes since the last Ready survived, they must have been durable, so add a Ready for them.
        if member.needsReady, recovered.current == member.current { writeReady(&member) }

        // Any remaining mismatch means that the member either got further than we can explain, or lost something.
        if recovered.current != member.durable || recovered.replica.commit > member.durableCommit {
            let hasNewerTerm = recovered.current.term > member.current.term
            let hasLongerLog = recovered.current.lastIndex > member.current.lastIndex
            if hasNewerTerm || hasLongerLog || recovered.commit > member.commit {
                warnOfUnexplainedGap(member.id)
            } else {
                warnOfLostState(member)
            }
        }

        member.replica = recovered.replica
        member.role = .follower
        writeLine(.initState, for: member)
        member.restartLine = lineCount
    }
}

extension MemberState {
    /// A copy of this member with the Raft state that it loaded from disk.
    fileprivate func restarted(with started: RaftStarted) -> MemberState {
        var copy = self
        copy.replica.apply(.raftStarted(started))
        return copy
    }
}

extension RaftStarted {
    /// Whether the member is starting a new cluster. If so, its log holds only the membership changes that add the
    /// initial members, all committed but not yet applied.
    fileprivate var isBootstrap: Bool {
        guard !entries.isEmpty, applied == .zero, configuration.voters.isEmpty else { return false }
        let hasOnlyMembershipChanges = entries.allSatisfy { $0.kind != .normal && $0.term == term }
        return hasOnlyMembershipChanges && commit.rawValue == UInt64(entries.count)
    }
}
