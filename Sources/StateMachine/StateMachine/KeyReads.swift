// KeyReads.swift: reading keys, and long work on them, with the database of this state machine.
//
// The store keeps the index in memory and reads values from the database. Both are parts of the state machine, so these
// functions only pass the database on. The member uses them to serve reads (Member/Reads/LongReads.swift).
//
// READ NEXT  StateRestore.swift

import Backend
package import Bytes
package import EtcdAPI
package import Identifiers
import Leases
package import MVCC
import Protobuf
package import Work

extension StateMachine {
    /// Appends the response to a get, or returns a cursor if the budget is not enough or the response is long.
    package mutating func range(
        _ request: RangeRequest.View, _ header: HeaderFields, _ budget: inout Budget, into bytes: inout ByteBuffer
    ) throws(StoreError) -> ResponseCursor? {
        try store.range(request, header, from: backend, &budget, into: &bytes)
    }

    /// The same for the result of a write or of a transaction.
    package mutating func respond(
        with result: OperationResult, _ header: HeaderFields, _ budget: inout Budget, into bytes: inout ByteBuffer
    ) throws(StoreError) -> ResponseCursor? {
        try store.respond(with: result, header, from: backend, &budget, into: &bytes)
    }

    /// Executes a transaction that only reads. It needs no entry in the log.
    package mutating func readTxn(_ request: TxnRequest.View) throws(StoreError) -> OperationResult {
        precondition(RequestCheck.isReadOnly(request), "StateMachine-1: only an entry may change the database")
        return try store.txn(request, in: &backend, hasLease: { _ in false })
    }

    /// The error that the store would have for a transaction if it were the next entry.
    package mutating func rejection(ofTxn request: TxnRequest.View) -> APIError? {
        store.rejection(of: request, in: backend) { leases.contains($0) }
    }

    package mutating func runSlice(_ cursor: ResponseCursor, _ budget: inout Budget) throws(StoreError) -> Completion {
        try store.runSlice(cursor, from: backend, &budget)
    }

    package mutating func send(
        _ cursor: ResponseCursor, _ budget: inout Budget, into bytes: inout ByteBuffer
    ) throws(StoreError) -> Completion {
        try store.send(cursor, from: backend, &budget, into: &bytes)
    }

    package mutating func runSlice(_ cursor: RangeCursor, _ budget: inout Budget) throws(StoreError) -> Completion {
        try store.runSlice(cursor, from: backend, &budget)
    }

    package mutating func runSlice(_ cursor: HashCursor, _ budget: inout Budget) throws(StoreError) -> Completion {
        try store.runSlice(cursor, from: backend, &budget)
    }

    package mutating func compactionStep(_ budget: inout Budget) throws(StoreError) -> Completion {
        try store.compactionStep(in: &backend, &budget)
    }

    package mutating func keyspaceHash(at revision: Revision) throws(StoreError) -> KeyspaceHash {
        try store.hash(at: revision, from: backend)
    }
}
