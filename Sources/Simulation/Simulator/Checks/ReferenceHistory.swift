// ReferenceHistory.swift: the complete history of the key-value store, which all responses are checked against.
//
// etcd numbers its writes with consecutive revisions, and a watcher that starts from the beginning sees them all in
// order. One such watcher, the observer, records them here. At the end of a run, we compare everything that any client
// received with that history (ResponseChecks.swift):
//
//     revision     2      3        4       5           6
//     history    a=1    b=7    delete a   a=2     {b=8, c=1}
//
//     "put b=7 succeeded at revision 3"      Revision 3 must be exactly that change, or the write was lost.
//     "a doesn't exist at revision 4"        That must be true after replaying revisions 2 to 4.
//     a watch on b delivers b=7, b=8         Those must be all the changes to b, once each.
//
// RULES, whose full names are Simulation-K1 to K10:
//          K1  Revisions have no gaps, and a key's version and creation revision follow from its previous state.
//          K2  An acknowledged write is in the history, at the revision it reported.
//          K3  A read returns the keys as they were at the revision it reported.
//          K4  A watcher receives exactly the changes in its range, except those compacted before it got to them.
//          K5  A linearizable response is never older than one received before its request was sent.
//          K6  All members have the same hash at the same revision.
//          K7  A request is applied at most once.
//          K8  Once a user has been deleted, none of their requests take effect (TemporaryUsers.swift).
//          K9  A lease never ends while its client can still rely on it (LeaseClients.swift).
//          K10 A lock has at most one owner (LockClients.swift).
// READ NEXT  ResponseChecks.swift

/// A key's value and metadata.
package struct KeyState: Hashable, Sendable {
    var value: [UInt8]
    /// The revision that created the key.
    package var created: Int64
    /// The revision that last wrote it.
    package var modified: Int64
    /// 1 when the key is created, and incremented by each later put.
    package var version: Int64

    package init(value: [UInt8], created: Int64, modified: Int64, version: Int64) {
        self.value = value
        self.created = created
        self.modified = modified
        self.version = version
    }
}

/// A key and its new state, or nil if it was deleted.
package struct KeyChange: Hashable, Sendable {
    package var key: String
    package var state: KeyState?

    package init(key: String, state: KeyState?) {
        self.key = key
        self.state = state
    }
}

/// All changes since the cluster was created.
package struct ReferenceHistory {
    /// An empty store is at revision 1, so the first write creates revision 2.
    static let emptyRevision: Int64 = 1
    private static let firstWriteRevision: Int64 = 2

    /// The changes made by each revision, starting at `firstWriteRevision`.
    private(set) var changes: [[KeyChange]] = []
    /// The whole store at each revision, starting at `emptyRevision`.
    private var states: [[String: KeyState]] = [[:]]
    private var writtenValues: Set<[UInt8]> = []

    package init() {}

    /// The latest revision recorded.
    package var revision: Int64 { Self.emptyRevision + Int64(changes.count) }

    /// Returns all keys as of a revision, or nil if it hasn't been recorded.
    package func state(at revision: Int64) -> [String: KeyState]? {
        guard revision >= Self.emptyRevision, revision <= self.revision else { return nil }
        return states[Int(revision - Self.emptyRevision)]
    }

    /// Returns the changes that a revision made, or nil if no recorded write has that revision.
    package func changes(at revision: Int64) -> [KeyChange]? {
        guard revision >= Self.firstWriteRevision, revision <= self.revision else { return nil }
        return changes[Int(revision - Self.firstWriteRevision)]
    }

    /// Records the next revision. Throws if it doesn't follow from the history so far.
    package mutating func append(_ newChanges: [KeyChange], at revision: Int64) throws(RuleViolation) {
        guard revision == self.revision + 1 else {
            throw RuleViolation(
                .revisionsHaveNoGaps, "the observer received revision \(revision) after \(self.revision)")
        }

        // Apply the changes to a copy of the latest state, checking each against the key's previous state.
        var keys = states[states.count - 1]
        for change in newChanges {
            let previous = keys[change.key]
            if let state = change.state {
                try checkPut(of: change.key, from: previous, to: state, at: revision)
            } else if previous == nil {
                throw RuleViolation(
                    .revisionsHaveNoGaps, "revision \(revision) deletes \(change.key), which does not exist")
            }
            keys[change.key] = change.state
        }
        changes.append(newChanges)
        states.append(keys)
    }

    /// Checks a put and remembers its value. `previous` is nil if the put creates the key.
    private mutating func checkPut(
        of key: String, from previous: KeyState?, to state: KeyState, at revision: Int64
    ) throws(RuleViolation) {
        // Clients never write the same value twice, so a repeat means that a request was applied twice (Simulation-K7).
        guard writtenValues.insert(state.value).inserted else {
            throw RuleViolation(
                .requestsAreAppliedOnce,
                "revision \(revision) writes the value of \(key) that an earlier revision has written")
        }

        // A put increments the key's version, and keeps its creation revision if it already existed (Simulation-K1).
        let expectedVersion = (previous?.version ?? 0) + 1
        let expectedCreated = previous?.created ?? revision
        guard state.version == expectedVersion, state.created == expectedCreated, state.modified == revision else {
            throw RuleViolation(
                .revisionsHaveNoGaps,
                "at revision \(revision) key \(key) has version \(state.version), created \(state.created), "
                    + "modified \(state.modified), "
                    + "where \(expectedVersion), \(expectedCreated), \(revision) follow from before")
        }
    }
}
