// DiskWriteChecks.swift: checks the log entries and snapshots that a student's Raft writes to disk.
//
// A member's disk is simulated by its `ObservedMember`, and these functions update it. Along the way they check that
// the log has no holes, that it matches the log of the leader that created its entries, and that it loses nothing the
// cluster relies on. A snapshot has to describe a committed prefix of the log.
//
// READ NEXT  QuorumChecks.swift

import JSON
import Raft

extension RaftChecker {
    /// Checks and performs a write that replaces the on-disk log from `index` onward.
    func write(_ entries: [StudentEntry], from index: Int, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let old = self[id]
        guard index > old.snapshot.index, index <= old.durable + 1 else {
            throw CourseViolation(
                raft: .logIsConsecutive,
                "n\(id) writes at index \(index). Its log allows \(old.snapshot.index + 1) to \(old.durable + 1).")
        }

        // Rewriting an entry with an identical one doesn't count as removing it.
        let unchangedCount = zip(old.log[(index - 1)...], entries).prefix { $0 == $1 }.count
        let firstChanged = index + unchangedCount
        let hasNewEntries = unchangedCount < entries.count
        let truncatesDisk = firstChanged <= old.durable

        // If the write changes no entry and doesn't shorten what's on disk, leave the log alone. That keeps any later
        // entries that a leader has sent but not yet written.
        if hasNewEntries || truncatesDisk {
            if firstChanged <= old.log.count {
                trace?.truncate(id, old, from: firstChanged)
                try checkRemoval(from: firstChanged, in: turn)
            }
            self[id].log.removeSubrange((firstChanged - 1)...)

            // The diagram should show the new entries even if one of them breaks a rule.
            defer { trace?.append(id, self[id], from: firstChanged, voters: voters(of: id), clients) }
            for entry in entries.dropFirst(unchangedCount) { try append(entry, in: turn) }
        }
        self[id].durable = index - 1 + entries.count
        trace?.durable(id, self[id])
    }

    /// Checks that a member may remove its entries from `first` on. A follower may, unless a leader relies on them.
    private func checkRemoval(from first: Int, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let state = self[id]
        guard !turn.actsAsLeader else {
            throw CourseViolation(raft: .leaderOnlyAppends, "leader n\(id) removes entry \(first).")
        }
        if state.promised.term == state.term, first <= state.promised.index {
            throw CourseViolation(
                .onlyConflictsAreRemoved,
                "n\(id) removes entry \(first), which it has acknowledged in this term. The leader may have counted "
                    + "it. An append can be late, so remove entries only from the first one whose term differs.")
        }

        // Committed entries must stay. The exception is a member that hasn't yet reached the term in which the entry
        // was committed, since it may still be following an earlier leader (paper, figure 8).
        if hasCommitted(id, at: first), committed[first - 1].inTerm <= state.term {
            throw CourseViolation(raft: .committedNeverChanges, "n\(id) removes entry \(first), which is committed.")
        }
    }

    /// Adds an entry to a member's log and checks the Log Matching Property (paper, 5.3). The entry is added even if
    /// the check fails, so that it appears in the diagram.
    func append(_ entry: StudentEntry, in turn: Turn) throws(CourseViolation) {
        let id = turn.id
        let index = self[id].log.count + 1
        let previousTerm = self[id].log.last?.term ?? 0
        let key = EntryKey(index: index, term: entry.term)
        let linkedEntry = LinkedEntry(entry: entry, previousTerm: previousTerm)
        defer { self[id].log.append(entry) }

        // Only a term's leader can create entries in that term.
        if turn.actsAsLeader, entry.term == self[id].term {
            if isMembershipChange(entry) { try checkMembershipChange(by: id) }
            createdEntries[key] = linkedEntry
        }

        // Every copy must equal the original and follow the same entry. By induction, the logs then match up to here.
        guard createdEntries[key] == linkedEntry else {
            throw CourseViolation(
                raft: .logsMatch,
                "n\(id) writes an entry of term \(entry.term) at index \(index), after one of term \(previousTerm). "
                    + "The leader of term \(entry.term) had no such log. "
                    + "Compare prevIndex and prevTerm before you write.")
        }
    }

    /// Checks and stores a snapshot that a member has taken or received. It may only cover committed entries.
    func save(_ snapshot: StudentSnapshot, _ id: Int) throws(CourseViolation) {
        let index = snapshot.index
        let oldIndex = self[id].snapshot.index
        trace?.saveSnapshot(id, snapshot, keepsLog: index >= oldIndex && self[id].term(at: index) == snapshot.term)
        guard index >= oldIndex else {
            throw CourseViolation(
                raft: .indexesNeverFall, "n\(id) replaces its snapshot at \(oldIndex) with one at \(index).")
        }
        guard index > 0 else { return }
        guard index <= committed.count, committed[index - 1].entry.term == snapshot.term else {
            throw CourseViolation(
                raft: .stateMachinesAgree,
                "n\(id)'s snapshot ends with entry \(index) of term \(snapshot.term), which is not committed.")
        }

        // If the member's log lacks the snapshot's last entry, the snapshot replaces the whole log. Our model never
        // compacts, so we fill in the committed entries that the snapshot stands for.
        if !hasCommitted(id, at: index) {
            self[id].log = committed.prefix(index).map(\.entry)
            self[id].durable = 0
        }
        self[id].durable = max(self[id].durable, index)
        try checkContents(of: snapshot, id)
        self[id].snapshot = snapshot
        self[id].applied = max(self[id].applied, index)
    }

    /// Checks that a snapshot has the membership as of its index, and no value written after it. We check again when
    /// it's sent, because a snapshot that shares memory with the live state machine can change after it's saved.
    func checkContents(of snapshot: StudentSnapshot, _ id: Int) throws(CourseViolation) {
        let index = snapshot.index
        let voters = voters(of: id, upTo: snapshot.index)
        guard snapshot.members.sorted() == voters else {
            throw CourseViolation(
                raft: .configurationIsValid,
                "n\(id)'s snapshot has the members \(snapshot.members). At index \(index) they were \(voters).")
        }

        // We don't know the data's format. But every put writes a unique value, so we can search for later ones.
        let strings = Set(snapshot.json["data"]?.strings ?? [])
        for position in committed.indices.dropFirst(index) {
            guard let value = clients.value(writtenBy: committed[position].entry.request), strings.contains(value)
            else { continue }
            throw CourseViolation(
                .snapshotsEndAtTheirIndex,
                "n\(id)'s snapshot ends at index \(index), but has the value \"\(value)\" of entry \(position + 1). A "
                    + "member that restores it applies that entry twice. Copy the data when you take a snapshot and "
                    + "when you restore one, so that later puts do not change it.")
        }
    }
}
