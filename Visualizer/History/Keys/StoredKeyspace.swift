// StoredKeyspace.swift: the latest changes to some keys, as read from a database file or a running cluster.
//
// This is what the MVCC diagram draws when there are no traces (KeySource.swift fills it in). A store can have millions
// of revisions and a diagram only shows a few, so we keep the last changes and just count the rest. To show what a
// key held before it changed, we also need the one record that came before them:
//
//     color    2 .. 17    40 .. 95    96   97   98          98 is the last revision that was searched
//                 ^ `earlierValues`   ^^^^^^^^^^^^ `changes`
//
// A store knows less than a trace does. It can't tell a delete from a lease's expiry, or a put from a transaction with
// one key, and it doesn't remember reads.
//
// READ NEXT  RecordValues.swift

package import Identifiers

package struct StoredKeyspace {
    package enum Source {
        case snapshot(path: String)
        /// `laterRequests` counts the requests in the WAL that can change keys, and that the database hasn't applied.
        /// It's nil if the WAL couldn't be read.
        case dataDirectory(path: String, laterRequests: Int?)
        case cluster(endpoints: [String])
    }

    /// More changes than even the largest diagram has room for.
    package static let maxChanges = 256

    package let source: Source
    /// The store's revision when we read it.
    package let newestRevision: Revision
    /// The revision of the last compaction, or 0 if we know of none.
    package var compacted = Revision.zero
    /// Whether a server that's restored from this file would require a login.
    package var hasAuth = false
    /// The revisions in which we looked for changes.
    package var searched: ClosedRange<Revision>
    /// The last of those changes, oldest first.
    package var changes: [Keyspace.Record] = []
    /// How many more there were.
    package var earlierChangeCount = 0
    /// How many changes, kept or not, are in the same revision as the last one.
    package var lastRevisionCount = 0
    /// For each key, its last record before `changes`.
    package var earlierValues: [Keyspace.Record] = []

    package init(_ source: Source, newestRevision: Revision, searched: ClosedRange<Revision>) {
        self.source = source
        self.newestRevision = newestRevision
        self.searched = searched
    }

    package var isEmpty: Bool { changes.isEmpty && earlierValues.isEmpty }

    package var keyspace: Keyspace {
        Keyspace(earlierValues + changes, revision: searched.upperBound, compacted: compacted)
    }
}
