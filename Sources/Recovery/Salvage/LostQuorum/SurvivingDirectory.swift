// SurvivingDirectory.swift: what one data directory proves about its cluster.
//
// We look at a directory in two ways. An `IntactMember` is what a server would see if it started there: the Raft log
// since the last snapshot, and who it thinks the voters are. A `SurvivingDirectory` is evidence of what happened. It
// includes the older entries that are still in the WAL, and exists even if the files are too corrupt to start from.
//
// READ NEXT  LogRanking.swift

package import Backend
internal import Bytes
package import Identifiers
package import Membership
internal import Protobuf
package import Raft
package import RaftMessages
package import WriteAheadLog

/// A new cluster's initial entries are in this term. Its first leader has a later one.
private let bootstrapTerm: Term = 1

/// A member that can start from its data directory.
package struct IntactMember {
    package let directory: String
    /// The last entry in its Raft log, or that of its snapshot if there are no entries.
    package let last: LogPosition
    /// The last entry that it knows to be committed.
    package let committed: LogIndex
    /// The members after the changes that it knows to be committed. It would hold an election among these.
    package let committedMembers: Membership
    /// The members once its whole log has been committed.
    package let latestMembers: Membership
    /// The members that the entries up to `committed` have removed.
    let removedByCommit: [MemberID]
    let log: Raft.PersistentState

    /// `members` is the membership at the start of `log`, and `applied` is the database's applied index.
    package init(_ directory: String, log: Raft.PersistentState, members: Membership, applied: LogIndex) {
        func withNames(_ members: Membership) -> Membership {
            var named = members
            named.readAttributes(in: log.entries)
            return named
        }
        self.directory = directory
        self.log = log
        last = log.entries.last.map { LogPosition(term: $0.term, index: $0.index) } ?? LogPosition(log.snapshot)

        // The commit index isn't fsynced, so the database can be further along. It only has committed entries.
        let committed = max(log.hardState.commit, applied)
        self.committed = committed
        removedByCommit = members.after(log.entries.filter { $0.index <= committed }).removed
        committedMembers = withNames(members.after(log.entries, committedThrough: committed))
        latestMembers = withNames(members.after(log.entries))
    }

    package var id: MemberID { committedMembers.ownID }

    /// Its name and URLs. Nil if it has been removed, or if it's joining and its log doesn't mention it yet.
    package var peer: ClusterPeer? { latestMembers.own ?? committedMembers.own }

    /// Whether its log has an entry from a leader. If not, the directory is new, wiped or just restored.
    package var hasKnownLeader: Bool { last.term > bootstrapTerm }

    /// Whether it can continue alone with `--force-new-cluster`, under its own name and URLs.
    var canBeForced: Bool { peer != nil }

    /// Raft's rule: the later term wins, and the index only breaks ties (Raft paper, section 5.4.1).
    package func hasNewerLog(than other: IntactMember) -> Bool {
        (last.term, last.index) > (other.last.term, other.last.index)
    }

    /// Whether its log includes a committed entry. A term of zero means that we only know the entry's index.
    func contains(_ entry: LogPosition) -> Bool {
        guard entry.index <= last.index else { return false }
        guard entry.term != .zero, let term = term(at: entry.index) else { return true }
        return term == entry.term
    }

    /// Nil if the entry comes before the snapshot or after the end of the log.
    fileprivate func term(at index: LogIndex) -> Term? {
        index == log.snapshot.index ? log.snapshot.term : log.entries.first { $0.index == index }?.term
    }
}

/// The evidence in a data directory, whether it's intact or corrupt.
package struct SurvivingDirectory {
    /// Enough of an entry to tell whether another log has the same one.
    struct EntrySummary: Equatable {
        let term: Term
        /// Nil for an entry without data, which looks the same in every cluster.
        let checksum: UInt32?
    }

    package let name: String
    /// Nil if the directory is corrupt.
    package let member: IntactMember?
    /// The last entry that it knows to be committed. Its term is zero if that's unknown.
    package let committed: LogPosition
    /// The database's applied index and its revision at that point. Both are zero if it's missing or corrupt.
    package let applied: LogIndex
    package let revision: Revision
    /// The member and cluster IDs, unless the WAL has lost them.
    package let owner: Metadata?
    /// The WAL's intact entries, except for the bootstrap entries.
    private(set) var entries: [LogIndex: EntrySummary] = [:]
    /// The members that `--force-new-cluster` has removed, and the entries that did it.
    private(set) var forcedRemovals: [(member: MemberID, index: LogIndex)] = []
    /// Whether the files still have the snapshot that a restore writes right after the bootstrap entries.
    private let beginsWithRestore: Bool
    /// What could be read of the WAL. It points into the source's files.
    let wal: MemberLog?

    /// `files` has the WAL segments and snapshot files. `database` and `revision` describe the database.
    package init(_ files: SalvageSource, database: AppliedState, revision: Revision, member: IntactMember?) {
        let log = try? MemberLog(files) { _, _, _ in }
        name = files.name
        self.member = member
        applied = database.index
        self.revision = revision
        wal = log
        owner = log?.owner
        beginsWithRestore = log?.snapshots.contains { $0.term == bootstrapTerm } ?? false

        let intactEntries = log?.entries.filter { $0.integrity == .intact } ?? []
        if let member {
            committed = LogPosition(term: member.term(at: member.committed) ?? .zero, index: member.committed)
        } else if let commit = log?.commit, commit > database.index {
            committed = LogPosition(term: intactEntries.first { $0.index == commit }?.term ?? .zero, index: commit)
        } else {
            committed = LogPosition(term: database.term, index: database.index)
        }
        for salvaged in intactEntries { add(salvaged.entry) }
    }

    /// Whether the cluster had data before its first entry. An entry adds at most one to the revision, so only a
    /// restore can take that beyond the applied index.
    var wasRestored: Bool { beginsWithRestore || (applied > .zero && revision.rawValue > applied.rawValue) }

    /// Whether a restore wrote it, and it hasn't received an entry from a leader since.
    var isUnusedRestore: Bool { beginsWithRestore && entries.isEmpty }

    /// Whether it shows no trace of any write, like a wiped member's.
    var isBlank: Bool { entries.isEmpty && committed.term <= bootstrapTerm && !wasRestored }

    private mutating func add(_ entry: Entry) {
        if entry.term > bootstrapTerm {
            let checksum = entry.data.isEmpty ? nil : CRC32C.checksum(entry.data.view)
            entries[entry.index] = EntrySummary(term: entry.term, checksum: checksum)
        }

        // A removal that a client asked for carries its request's ID. A forced one has none, in etcd too.
        guard entry.type == .confChange, let change = try? ConfChange(decoding: entry.data) else { return }
        if change.type == .removeNode, change.id == 0 { forcedRemovals.append((change.nodeID, entry.index)) }
    }
}
