// Transactions.swift: atomic if/then/else over several keys.
//
// A client that reads a key and then writes it can race with other clients. A transaction avoids that by sending the
// condition and the writes in one request. It has a list of comparisons and two branches, which can contain further
// transactions. This one takes a lock only if nobody holds it (a key that doesn't exist has create revision 0):
//
//     txn  if   /lock created == 0
//          then put /lock "me"
//               txn if /a version > 3 then ... else ...
//          else get /lock
//
// A transaction that writes is a single Raft log entry. Entries are applied one at a time, so no other write can slip
// in between the comparisons and the branch. It must also be all or nothing, even though the store can't roll back.
// That takes three steps:
//
//     1  Choose    Evaluate the comparisons to pick a branch, and do the same for the transactions nested in it.
//     2  Check     Validate the leases, keys and revisions that the chosen operations refer to.
//     3  Execute   Run the operations in order, as one revision.
//
// A read-only transaction follows the same steps, but in slices, and sees the store as of the revision it started at.
// It skips the Raft log unless it contains a nested transaction (`RequestCheck.isReadOnly`).
//
// IN ETCD    server/etcdserver/txn/txn.go: Txn, checkTxn, executeTxn.
// READ NEXT  Comparisons.swift: step 1.

package import Backend
package import Bytes
package import EtcdAPI
package import Identifiers
package import Protobuf
import Trace
package import Work

/// The operations that a transaction's comparisons selected, with each nested transaction resolved to a branch too.
private struct Branch {
    enum Operation {
        case range(RangeRequest.View)
        case put(PutRequest.View)
        case deleteRange(DeleteRangeRequest.View)
        case txn(Branch)
    }

    /// Whether all comparisons are true.
    let succeeded: Bool
    let comparisonCount: Int
    private(set) var operations: [Operation] = []

    /// Builds the branch, consuming one answer for this transaction and one for each nested transaction it reaches. The
    /// recursion is depth-first, which matches the order of `Choice.answers`.
    init(of request: TxnRequest.View, _ answers: inout IndexingIterator<[Bool]>) {
        succeeded = answers.next() == true
        comparisonCount = request.compare.count
        for operation in succeeded ? request.success : request.failure {
            switch operation.request {
            case .requestRange(let range): operations.append(.range(range))
            case .requestPut(let put): operations.append(.put(put))
            case .requestDeleteRange(let deletion): operations.append(.deleteRange(deletion))
            case .requestTxn(let nested): operations.append(.txn(Branch(of: nested, &answers)))
            case nil: break
            }
        }
    }

    var decision: TxnDecided {
        TxnDecided(compares: comparisonCount, succeeded: succeeded, operations: operations.count)
    }
}

/// A read-only transaction in progress. It holds the state that has to survive from one slice to the next.
package final class ReadOnlyTxn {
    /// The store's revision when the transaction started. Later writes are invisible to it.
    let revision: Revision
    /// The store's compaction revision when the transaction started.
    let compacted: Revision
    /// Our own copy of the request's bytes, which `request` points into.
    private let message: ByteSlice
    fileprivate let request: TxnRequest.View
    fileprivate var choice: Choice

    package init(_ message: ByteView, in store: borrowing Store) throws(WireError) {
        revision = store.revision
        compacted = store.compacted
        self.message = ByteSlice(copying: message)
        request = try TxnRequest.View(
            decoding: self.message.view, levels: WireReader.storedDepthLimit, options: .skipsWrongWireTypes)
        choice = Choice(request, at: revision)
    }

    var heldBytes: Int { message.count }
}

extension Store {
    /// Executes a transaction atomically. All of its changes share one revision, and if it throws `.rejected`, nothing
    /// has changed. If both a put and a range request are invalid, it throws the put's error.
    package mutating func txn(
        _ request: TxnRequest.View, in backend: inout Backend, hasLease: (LeaseID) -> Bool
    ) throws(StoreError) -> OperationResult {
        beginWrite()

        // Choose every branch up front, since we can't validate the operations until we know which ones will run. This
        // means a nested transaction's comparisons don't see the outer one's writes, although its range requests do.
        var choice = Choice(request, at: revision)
        var reader = try Reader(backend)
        let branch = try choose(request, &choice, &reader)

        // Look for any reason to reject the transaction before writing anything. If we executed "put a, put b" and only
        // then found that b's lease is missing, we'd have no way to undo the first put. The client gets the first error
        // we find. Like etcd 3.5, we check all the puts first, whereas 3.6 goes in request order.
        try checkPuts(of: branch, hasLease)
        try checkRanges(of: branch, between: compacted, and: revision)

        // Nothing can be rejected from here on. Run the operations, then advance the revision once for all of their
        // changes, so that a read at any revision sees either all of them or none.
        let result = try execute(branch, in: &backend)
        finishWrite()
        return result
    }

    /// Chooses and checks a read-only transaction's branch, and plans its range requests. Throws `.paused` if the
    /// comparisons use up the reader's work budget. Call it again to resume.
    mutating func decide(_ txn: ReadOnlyTxn, _ reader: inout Reader) throws(StoreError) -> OperationResult {
        operations.beginTransaction()

        // The store may have moved on while we were paused. Every step uses the revisions saved in `txn`, so the
        // comparisons and range requests all see the same state.
        let branch = try choose(txn.request, &txn.choice, &reader)
        try checkRanges(of: branch, between: txn.compacted, and: txn.revision)
        defer { operations.endTransaction() }
        return try describe(branch, of: txn)
    }

    /// Does a dry run of steps 1 and 2, and returns the error the transaction would be rejected with right now. A nil
    /// result doesn't prove that it's valid, since the budget may have run out first. Doesn't change any keys.
    ///
    /// This and `readsMissingRevision` handle a corner case that etcd versions disagree on.
    package mutating func rejection(
        of request: TxnRequest.View, in backend: borrowing Backend, _ budget: inout Budget, hasLease: (LeaseID) -> Bool
    ) -> APIError? {
        var choice = Choice(request, at: revision)
        var tally = Tally()
        var unused = ByteBuffer()
        operations.beginTransaction()
        do throws(StoreError) {
            _ = try Reader.runSlice(on: backend, &budget, &tally, into: &unused) { (reader) throws(StoreError) in
                let branch = try choose(request, &choice, &reader)
                try checkPuts(of: branch, hasLease)
                try checkRanges(of: branch, between: compacted, and: revision)
            }
        } catch { if case .rejected(let rejection) = error { return rejection } }
        return nil
    }

    /// Whether a range request in any branch asks for a compacted or future revision. The member checks this before
    /// proposing a transaction (Member/Cluster/DisputedWrites.swift).
    package func readsMissingRevision(_ request: TxnRequest.View) -> Bool {
        [request.success, request.failure].contains { branch in
            branch.contains { operation in
                switch operation.request {
                case .requestRange(let get):
                    get.revision != .zero && (get.revision > revision || get.revision < compacted)
                case .requestTxn(let nested): readsMissingRevision(nested)
                case .requestPut, .requestDeleteRange, nil: false
                }
            }
        }
    }

    // MARK: 1. Choose

    /// Evaluates the comparisons and returns the branch they select.
    private mutating func choose(
        _ request: TxnRequest.View, _ choice: inout Choice, _ reader: inout Reader
    ) throws(StoreError) -> Branch {
        try choice.evaluate(in: self, &reader)
        operations.countRange(choice.count)
        operations.endComparisons(of: request)
        var answers = choice.answers.makeIterator()
        return Branch(of: request, &answers)
    }

    // MARK: 2. Check

    /// Throws `.rejected` for the first put in the branch, nested or not, that needs a key or lease that doesn't exist.
    private func checkPuts(of branch: Branch, _ hasLease: (LeaseID) -> Bool) throws(StoreError) {
        // Nested transactions are checked now too. By the time one of them executes, the outer transaction may have
        // written something, and it would be too late to reject it.
        for operation in branch.operations {
            switch operation {
            case .put(let put):
                // If both are missing, report the key, as etcd did before 3.7. A standalone put reports the lease.
                if lacksKey(for: put) { throw .rejected(.keyNotFound) }
                if put.lease != .none, !hasLease(put.lease) { throw .rejected(.leaseNotFound) }
            case .txn(let nested): try checkPuts(of: nested, hasLease)
            case .range, .deleteRange: break
            }
        }
    }

    /// Throws `.rejected` if a range request asks for a compacted or future revision. Revision 0 means the latest.
    private func checkRanges(of branch: Branch, between compacted: Revision, and revision: Revision) throws(StoreError)
    {
        for operation in branch.operations {
            switch operation {
            case .range(let range) where range.revision != .zero:
                if range.revision > revision { throw .rejected(.futureRevision) }

                // A quirk we share with etcd: outside a transaction, a negative revision means the latest, but here it
                // counts as compacted. The exception is -1 before the first compaction, when `compacted` is also -1.
                if range.revision < compacted { throw .rejected(.compacted) }
            case .txn(let nested): try checkRanges(of: nested, between: compacted, and: revision)
            case .range, .put, .deleteRange: break
            }
        }
    }

    // MARK: 3. Execute

    /// Runs a validated branch in order, as part of the current write. Each operation sees the changes made before it.
    private mutating func execute(_ branch: Branch, in backend: inout Backend) throws(StoreError) -> OperationResult {
        trace.emit(branch.decision)
        var results: [OperationResult] = []
        for operation in branch.operations {
            switch operation {
            case .range(let range): results.append(try describe(range))
            case .put(let put): results.append(try execute(put, in: &backend))
            case .deleteRange(let deletion): results.append(try execute(deletion, in: &backend))
            case .txn(let nested): results.append(try execute(nested, in: &backend))
            }
        }
        return .txn(at: revisionSoFar, succeeded: branch.succeeded, results)
    }

    /// Plans a range request inside a write transaction, without reading any keys.
    private mutating func describe(_ range: RangeRequest.View) throws(StoreError) -> OperationResult {
        operations.countRange()

        // Every member applies the transaction, but only the one the client is waiting on needs the keys. The store
        // keeps old versions, so it's enough to note which changes the request may see and let that member read them
        // later.
        var plan = try RangePlan(range, current: revisionSoFar, compacted: compacted)

        // By then, the rest of the transaction will have run. In "put a, get a...z, put b", both puts get the same
        // revision, but the range request must see only the first. So when it reads the revision we're still writing,
        // cut it off at the current sub revision.
        if plan.at == nextChange.main.rawValue { plan.sub = nextChange.sub }
        return .range(at: revisionSoFar, PlannedRange(plan))
    }

    /// Plans every range request in a read-only transaction's branch.
    private mutating func describe(_ branch: Branch, of txn: ReadOnlyTxn) throws(StoreError) -> OperationResult {
        trace.emit(branch.decision)
        var results: [OperationResult] = []
        for operation in branch.operations {
            switch operation {
            case .range(let range):
                operations.countRange()
                let plan = try RangePlan(range, current: txn.revision, compacted: txn.compacted)
                results.append(.range(at: txn.revision, PlannedRange(plan)))
            case .txn(let nested): results.append(try describe(nested, of: txn))
            case .put, .deleteRange: preconditionFailure("only an entry of the log may change the store")
            }
        }
        return .txn(at: txn.revision, succeeded: branch.succeeded, results)
    }
}
