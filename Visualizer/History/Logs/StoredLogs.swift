// StoredLogs.swift: the Raft logs in stopped members' data directories, and where they differ.
//
// Unlike a trace, a data directory shows a single moment, and leaves a lot unsaid. It doesn't say who leads the
// cluster, so we compare every log with the newest one instead. And a member doesn't fsync its commit index, so the
// saved one is only a lower bound: a later entry may have been committed too.
//
// Comparing two logs is cheap thanks to Raft's Log Matching property (paper, section 5.3). If they have the same term
// at some index, they're identical up to there. So we start at the end of the shorter one, and walk backward:
//
//     n1    ... 10@2  11@3  12@3  13@3          10@2 is entry 10 from term 2
//     n3    ... 10@2  11@2  12@2                the terms differ at 12 and 11, so n3 diverges at entry 11
//
// That only works within one history, since a restored cluster reuses terms and indexes for other entries. Whether the
// logs share a history, and which is the newest, is decided by `etcdutl recover`'s code (StoredLogReader.swift).
//
// READ NEXT  Keyspace.swift

package import Bytes
package import Identifiers

/// The Raft log in one data directory.
package struct StoredRaftLog {
    /// What an entry asks for. It never includes a key's value.
    package enum Command {
        case put(ByteSlice)
        case delete(ByteSlice, end: ByteSlice)
        /// A transaction, with the first key that it may write. The log doesn't say which branch ran.
        case transaction(ByteSlice?)
        case leaseGrant, leaseRevoke, compaction, membership, noOp, other
    }

    package struct Entry {
        package let term: Term
        package let command: Command

        package init(term: Term, command: Command) {
            self.term = term
            self.command = command
        }
    }

    /// The member's standing in its cluster, or that no member could start from the directory.
    package enum Status { case voter, learner, removed, corrupt }

    /// How the write-ahead log (WAL) ends.
    package enum Ending { case clean, torn, corrupt }

    package let directory: String
    /// The member's name, or else its ID. Nil if the files have neither.
    package var name: String?
    package var status = Status.voter
    /// The last entry that can be read, or the snapshot's last entry if there's no later one.
    package var last = (index: LogIndex.zero, term: Term.zero)
    /// The last entry that the snapshot covers, or zero if there's no snapshot.
    package var snapshot = (index: LogIndex.zero, term: Term.zero)
    /// A lower bound for the member's commit index.
    package var commit = LogIndex.zero
    package var ending = Ending.clean
    /// The first stretch of unreadable entries between the snapshot and `last`.
    package var firstGap: ClosedRange<LogIndex>?
    /// Looks up an entry in the files. Returns nil if they don't have it, or if it's corrupt.
    package let entry: (LogIndex) -> Entry?

    package init(in directory: String, entry: @escaping (LogIndex) -> Entry?) {
        self.directory = directory
        self.entry = entry
    }
}

extension StoredRaftLog {
    /// How two logs from the same history compare, up to the end of the shorter one.
    package enum Comparison {
        case matches
        /// They differ from this entry on. Unless `isExact`, they may have diverged earlier.
        case diverges(at: LogIndex, isExact: Bool)
        /// The longer log no longer has the entry at which the shorter one ends.
        case unknown
    }

    package func compared(with other: StoredRaftLog) -> Comparison {
        var index = min(last.index, other.last.index)
        var firstDifference: LogIndex?
        while let ours = term(at: index), let theirs = other.term(at: index) {
            if ours == theirs { return firstDifference.map { .diverges(at: $0, isExact: true) } ?? .matches }
            firstDifference = index
            index = index.previous
        }
        return firstDifference.map { .diverges(at: $0, isExact: false) } ?? .unknown
    }

    /// Every log starts with the same imaginary entry 0, so a comparison never walks past it.
    private func term(at index: LogIndex) -> Term? {
        if index == .zero { return .zero }
        return index == snapshot.index ? snapshot.term : entry(index)?.term
    }
}

/// The logs in a set of data directories.
package struct StoredLogs {
    package enum Ranking {
        /// The first `newestCount` logs are equally new, and no intact one is newer. Zero if all are corrupt.
        case ranked(newestCount: Int)
        /// No intact log has anything but the entries that a new cluster starts with.
        case unused
        /// A restore or a forced cluster may lie between the directories, so their logs can't be compared.
        case differentHistories([Split])
    }

    /// A sign that two directories have different histories.
    package struct Split {
        /// A sentence that names the directories and the sign.
        package let explanation: String
        /// The entry that shows it, if there is one.
        package let index: LogIndex?

        package init(_ explanation: String, at index: LogIndex?) {
            self.explanation = explanation
            self.index = index
        }
    }

    /// If the logs can be ranked, the newest comes first and the corrupt ones come last.
    package let logs: [StoredRaftLog]
    package let ranking: Ranking

    package init(_ logs: [StoredRaftLog], _ ranking: Ranking) {
        self.logs = logs
        self.ranking = ranking
    }
}
