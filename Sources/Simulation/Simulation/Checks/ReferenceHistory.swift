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
    /// The changes of each revision. The first one is revision 2, because an empty store has revision 1.
    private(set) var changes: [[KeyChange]] = []
    /// All keys after each revision.
    private var states: [[String: KeyState]] = [[:]]
    /// All values so far. Clients never write the same value twice, so a repeated value means that a request was
    /// applied twice (Simulation-K7).
    private var values: Set<[UInt8]> = []

    package init() {}

    /// The last known revision.
    package var revision: Int64 { Int64(changes.count) + 1 }

    /// All keys at a revision.
    package func state(at revision: Int64) -> [String: KeyState]? {
        revision >= 1 && revision <= self.revision ? states[Int(revision - 1)] : nil
    }

    /// The changes of a revision.
    package func changes(at revision: Int64) -> [KeyChange]? {
        revision >= 2 && revision <= self.revision ? changes[Int(revision - 2)] : nil
    }

    /// Adds the next revision, as received by the observer, and checks Simulation-K1 and Simulation-K7.
    package mutating func append(_ new: [KeyChange], at revision: Int64) throws(RuleViolation) {
        guard revision == self.revision + 1 else {
            throw RuleViolation(
                .revisionsHaveNoGaps, "the observer received revision \(revision) after \(self.revision)")
        }
        var now = states[states.count - 1]
        for change in new {
            let before = now[change.key]
            if let state = change.state {
                guard values.insert(state.value).inserted else {
                    throw RuleViolation(
                        .requestsAreAppliedOnce,
                        "revision \(revision) writes the value of \(change.key) that an earlier revision has written")
                }
                let version = (before?.version ?? 0) + 1
                let created = before?.created ?? revision
                guard state.version == version, state.created == created, state.modified == revision else {
                    throw RuleViolation(
                        .revisionsHaveNoGaps,
                        "at revision \(revision) key \(change.key) has version \(state.version), created \(state.created), "
                            + "modified \(state.modified), where \(version), \(created), \(revision) follow from before"
                    )
                }
            } else if before == nil {
                throw RuleViolation(
                    .revisionsHaveNoGaps, "revision \(revision) deletes \(change.key), which does not exist")
            }
            now[change.key] = change.state
        }
        changes.append(new)
        states.append(now)
    }
}
