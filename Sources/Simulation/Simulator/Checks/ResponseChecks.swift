// ResponseChecks.swift: checks what the simulated clients received against the store's history.
//
// Every etcd response carries the revision it was served at. To verify one, we look up that revision in the reference
// history (ReferenceHistory.swift) and see whether the two agree. This catches lost writes (Simulation-K2), incorrect
// reads (Simulation-K3), and missing or duplicate watch events (Simulation-K4).
//
// The history is recorded by a watcher, which can lag behind the other clients, so these checks wait until the end of a
// run. Key ranges include `from` and exclude `to`.
//
// READ NEXT  RandomRun.swift

import Identifiers

extension ReferenceHistory {
    /// Throws if the response contradicts the history.
    func check(_ response: ClientResponse) throws(RuleViolation) {
        switch response.content {
        case .written(let key, let value): try checkPut(response, key: key, value: value)
        case .deleted(let from, let to, let count): try checkDeletion(response, from: from, to: to, count: count)
        case .swapped(let key, let expected, let succeeded):
            try checkCompareAndSwap(response, key: key, expected: expected, succeeded: succeeded)
        case .read(let from, let to, let keys): try checkRead(response, from: from, to: to, keys: keys)
        }
    }

    /// A put's revision must consist of that one change.
    private func checkPut(_ response: ClientResponse, key: String, value: [UInt8]) throws(RuleViolation) {
        let changes = changes(at: response.revision) ?? []
        guard changes.count == 1, changes[0].key == key, changes[0].state?.value == value else {
            throw response.violation(
                .acknowledgedWritesAreKept, "it wrote \(key), but this revision changed \(changes.map(\.key))")
        }
    }

    /// A deletion's revision must remove as many keys from the range as the response says.
    private func checkDeletion(_ response: ClientResponse, from: String, to: String, count: Int64) throws(RuleViolation)
    {
        // Deleting nothing doesn't create a revision. It amounts to a read that found the range empty.
        guard count > 0 else {
            let existingKeys = state(at: response.revision)?.keys.filter { $0 >= from && $0 < to } ?? []
            guard existingKeys.isEmpty else {
                throw response.violation(.readsAreCorrect, "\(from)..<\(to) was empty, but it had \(existingKeys)")
            }
            return
        }

        let changes = changes(at: response.revision) ?? []
        let deletions = changes.filter { $0.state == nil && $0.key >= from && $0.key < to }
        guard deletions.count == count else {
            throw response.violation(
                .acknowledgedWritesAreKept, "it deleted \(count) keys, but this revision deleted \(deletions.count)")
        }
    }

    /// A compare-and-swap must succeed exactly when the key was last modified at the `expected` revision.
    private func checkCompareAndSwap(
        _ response: ClientResponse, key: String, expected: Int64, succeeded: Bool
    ) throws(RuleViolation) {
        // On success, the response has the revision of the write, so the comparison saw the one before it. A missing
        // key compares as modified at revision 0.
        let comparedAt = succeeded ? response.revision - 1 : response.revision
        let actual = state(at: comparedAt)?[key]?.modified ?? 0
        let shouldSucceed = actual == expected
        guard succeeded == shouldSucceed else {
            let verb = succeeded ? "was" : "was not"
            throw response.violation(.readsAreCorrect, "\(key) \(verb) modified at \(expected); it was at \(actual)")
        }
    }

    /// A read must return exactly the keys in its range, with the right values and metadata.
    private func checkRead(
        _ response: ClientResponse, from: String, to: String, keys: [String: KeyState]
    ) throws(RuleViolation) {
        let expected = state(at: response.revision)?.filter { $0.key >= from && $0.key < to }
        guard keys == expected else {
            let expectedKeys = expected?.keys.sorted() ?? []
            throw response.violation(
                .readsAreCorrect, "\(from)..<\(to) has \(keys.keys.sorted()), but it had \(expectedKeys)")
        }
    }

    /// Throws unless the watcher received exactly the changes in its range, once each and in order.
    func check(_ watcher: WatchingClient) throws(RuleViolation) {
        // The watcher may be ahead of the history or behind it, so we only compare the revisions both have reached.
        let expected = expectedEvents(for: watcher, upTo: min(watcher.revision, revision))
        let received = watcher.received.filter { $0.revision <= revision }
        guard received != expected else { return }

        let firstMismatch = zip(received, expected).prefix { $0 == $1 }.count
        func describeMismatch(in events: [WatchingClient.Received]) -> String {
            guard firstMismatch < events.count else { return "nothing more" }
            return "\(events[firstMismatch].change.key) at \(events[firstMismatch].revision)"
        }
        throw RuleViolation(
            .watchersMissNothing,
            "watcher \(watcher.name) received \(describeMismatch(in: received)) as its event \(firstMismatch) "
                + "instead of \(describeMismatch(in: expected))")
    }

    /// Returns the changes in the watcher's range, leaving out the revisions it was told had been compacted.
    private func expectedEvents(for watcher: WatchingClient, upTo lastRevision: Int64) -> [WatchingClient.Received] {
        var events: [WatchingClient.Received] = []
        for revision in Self.emptyRevision...lastRevision {
            if watcher.compactedRanges.contains(where: { $0.contains(revision) }) { continue }
            for change in changes(at: revision) ?? [] where change.key >= watcher.from && change.key < watcher.to {
                events.append(WatchingClient.Received(revision: revision, change: change))
            }
        }
        return events
    }
}

extension ClientResponse {
    /// Builds a violation that names this response's member and revision, followed by what it got wrong.
    fileprivate func violation(_ rule: RuleViolation.Rule, _ discrepancy: String) -> RuleViolation {
        RuleViolation(rule, "member \(member) reported at revision \(revision) that \(discrepancy)")
    }
}
