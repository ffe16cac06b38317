// ReferenceHistory.swift: the real history of the keys, to which all responses are compared.
//
// Each change of the store has its own revision, and a watcher that starts at the first revision receives all of them.
// One such watcher, the observer, records the complete history. At the end of the run, everything that any client
// received is compared with it:
//
//     revision     2      3        4       5           6
//     history    a=1    b=7    delete a   a=2     {b=8, c=1}          as received by the observer
//
//     response "put b=7 done, revision 3"                             revision 3 must consist of this change
//     response "a does not exist at revision 4"                       must follow from the history
//     events of b from revision 3 on: b=7, b=8                        must be all changes of b, each once
//
// If an acknowledged write was lost, its revision contains another change, or does not exist. If an entry was applied
// twice, a key's version is higher than it should be.
//
// RULES, whose full names are Simulation-K1 to K10:
//          K1  revisions have no gaps, and each change continues the key's version and creation revision.
//          K2  an acknowledged write is in the history, at its revision.
//          K3  a read returns the state of its revision.
//          K4  a watcher receives exactly the changes of its range between its first and last revision, except
//              those that were compacted before it could receive them.
//          K5  a linearizable response is never older than one that was received before the request.
//          K6  all members have the same hash at the same revision.
//          K7  a request is applied at most once.
//          K8  after a user was deleted, none of its requests takes effect (TemporaryUsers.swift).
//          K9  a lease exists as long as its client can rely on it (LeaseClients.swift).
//          K10 a lock has at most one owner (LockClients.swift).
// READ NEXT  RandomFaults.swift

/// The state of a key after a change. Revisions are in `created` and `modified`.
package struct KeyState: Hashable, Sendable {
    var value: [UInt8]
    package var created: Int64
    package var modified: Int64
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

    /// The changes of each revision. The first one is revision 2, because an empty store has revision 1.
    private(set) var changes: [[KeyChange]] = []
    /// All keys after each revision.
    private var states: [[String: KeyState]] = [[:]]
    private var writtenValues: Set<[UInt8]> = []

    package init() {}

    /// The latest revision recorded.
    package var revision: Int64 { Self.emptyRevision + Int64(changes.count) }

    /// All keys at a revision.
    package func state(at revision: Int64) -> [String: KeyState]? {
        guard revision >= Self.emptyRevision, revision <= self.revision else { return nil }
        return states[Int(revision - Self.emptyRevision)]
    }

    /// The changes of a revision.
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
