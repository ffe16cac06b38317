// Fixture.swift: a store on a file in memory, with short calls for all requests.

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Foundation
import Identifiers
import MVCC
import Protobuf
import Testing
import Work

/// A file in memory.
final class MemoryFile {
    let image: StableBytes
    var length: Int

    init(_ bytes: ByteSlice = BoltFile.newFile(pageSize: 4096), capacity: Int = 64 << 20) {
        image = StableBytes(zeros: capacity)
        image.write(bytes.view, at: 0)
        length = bytes.count
    }

    func open() throws -> Backend { try Backend(try BoltFile(simulated: image, fileLength: length)) }

    /// Writes a committed batch to the file.
    func execute(_ batch: PageBatch) {
        if let fileLength = batch.fileLength { length = fileLength }
        for write in batch.pages { image.write(write.bytes, at: write.offset) }
        image.write(batch.meta.view, at: batch.metaOffset)
    }
}

/// The client's side of an incremental response, which collects the bytes that each slice produces.
final class Receiver {
    let response: Response
    var bytes = ByteBuffer()
    /// The size that a long response has announced.
    var size: Int?
    /// The work of each slice.
    var work: [Int] = []

    init(of response: Response) { self.response = response }
}

/// A store with its backend and file, like those of a member.
final class Fixture {
    let file: MemoryFile
    var backend: Backend
    var store: Store
    /// The IDs of the leases that exist. A put with any other lease is rejected.
    var leases: Set<Int64> = []
    let header = HeaderFields(cluster: 7, member: 8, term: 2)
    /// The budget for one slice of the response to a write.
    var budget = 1000
    /// Called between two of those slices.
    var whileResponding: (Fixture) throws -> Void = { _ in }
    /// The changes of the last write.
    private(set) var changes: [Change] = []

    init(_ file: MemoryFile = MemoryFile()) throws {
        self.file = file
        let backend = try file.open()
        store = try Store(restoring: backend, seed: 1)
        self.backend = backend
    }

    /// Writes everything so far to the file.
    func commit() throws {
        if let batch = try backend.commit() {
            file.execute(batch)
            backend.becameDurable(batch.transaction)
        }
    }

    /// The store after a crash and a restart. Uncommitted changes are lost.
    func restarted() throws -> Fixture {
        let fixture = try Fixture(file)
        fixture.leases = leases
        return fixture
    }

    // MARK: Requests

    func range(_ request: RangeRequest, budget: Int = 1000) throws -> RangeResponse {
        try withExtendedLifetime(request) {
            let bytes = request.encoded()
            return try range(bytes: bytes, budget: budget)
        }
    }

    func range(bytes: ByteSlice, budget: Int = 1000) throws -> RangeResponse {
        var buffer = ByteBuffer()
        let view = try RangeRequest.View(decoding: bytes.view)
        var slice = Budget(budget)
        guard case .incremental(let response) = try store.range(view, header, from: backend, &slice, into: &buffer)
        else {
            return try RangeResponse(decoding: buffer.slice())
        }
        return try RangeResponse(decoding: finish(Receiver(of: response), budget: budget))
    }

    /// Runs a response to completion, calling `between` between slices, and returns its bytes.
    private func finish(_ receiver: Receiver, budget: Int, between: (Fixture) throws -> Void = { _ in }) throws
        -> ByteSlice
    {
        while try !runSlice(receiver, budget: budget) { try between(self) }
        return receiver.bytes.slice()
    }

    /// Runs one slice of a response. Returns whether the response is complete.
    func runSlice(_ receiver: Receiver, budget: Int) throws -> Bool {
        var slice = Budget(budget)
        let output = try receiver.response.runSlice(in: &store, backend, &slice, into: &receiver.bytes)
        receiver.work.append(slice.spent)
        if case .size(let size, _) = output { receiver.size = size }
        let count = receiver.bytes.count
        if output == .piece(isLast: true) { #expect(count == receiver.size) }
        return output.isLast
    }

    /// Begins a get, and leaves all of its slices to the caller.
    func begin(_ request: RangeRequest) throws -> Receiver {
        let bytes = request.encoded()
        var buffer = ByteBuffer()
        var slice = Budget(0)
        let encoding = try store.range(
            RangeRequest.View(decoding: bytes.view), header, from: backend, &slice, into: &buffer)
        withExtendedLifetime(bytes) {}
        let response: Response? = if case .incremental(let response) = encoding { response } else { nil }
        return Receiver(of: try #require(response))
    }

    /// Runs one slice of a hash. Returns whether the hash is complete.
    func runSlice(_ cursor: HashCursor, budget: Int) throws -> Bool {
        var slice = Budget(budget)
        return try store.runSlice(cursor, from: backend, &slice) == .finished
    }

    func compactionStep(budget: Int = 1000) throws {
        var slice = Budget(budget)
        _ = try store.compactionStep(in: &backend, &slice)
    }

    @discardableResult
    func put(_ request: PutRequest) throws -> PutResponse {
        let bytes = request.encoded()
        defer { withExtendedLifetime(bytes) {} }
        let result = try store.put(try PutRequest.View(decoding: bytes.view), in: &backend, hasLease: hasLease)
        return try PutResponse(decoding: response(to: result))
    }

    @discardableResult
    func put(_ key: String, _ value: String, lease: Int64 = 0) throws -> PutResponse {
        try put(PutRequest(key: ByteSlice(utf8: key), value: ByteSlice(utf8: value), lease: LeaseID(rawValue: lease)))
    }

    @discardableResult
    func delete(_ request: DeleteRangeRequest) throws -> DeleteRangeResponse {
        let bytes = request.encoded()
        defer { withExtendedLifetime(bytes) {} }
        let result = try store.deleteRange(try DeleteRangeRequest.View(decoding: bytes.view), in: &backend)
        return try DeleteRangeResponse(decoding: response(to: result))
    }

    @discardableResult
    func delete(_ key: String, _ end: String = "") throws -> DeleteRangeResponse {
        try delete(DeleteRangeRequest(key: ByteSlice(utf8: key), rangeEnd: ByteSlice(utf8: end)))
    }

    @discardableResult
    func txn(_ request: TxnRequest) throws -> TxnResponse {
        let bytes = request.encoded()
        defer { withExtendedLifetime(bytes) {} }
        let view = try TxnRequest.View(decoding: bytes.view)
        guard RequestCheck.hasWrite(view) else {
            let receiver = Receiver(of: Response(to: try ReadOnlyTxn(bytes.view, in: store), header))
            defer { receiver.response.abandon(in: &store) }
            return try TxnResponse(decoding: finish(receiver, budget: budget, between: whileResponding))
        }
        let result = try store.txn(view, in: &backend, hasLease: hasLease)
        return try TxnResponse(decoding: response(to: result))
    }

    /// Records a write's changes and returns its encoded response.
    private func response(to result: OperationResult) throws -> ByteSlice {
        changes = store.changes
        var buffer = ByteBuffer()
        guard case .incremental(let response) = result.respond(header, into: &buffer) else { return buffer.slice() }
        return try finish(Receiver(of: response), budget: budget, between: whileResponding)
    }

    /// Executes a compaction completely.
    func compact(_ revision: Int64, budget: Int = 1000) throws {
        try beginCompaction(revision)
        while store.isCompacting { try compactionStep(budget: budget) }
    }

    /// Starts a compaction. `compactionStep` does the rest.
    func beginCompaction(_ revision: Int64) throws {
        var buffer = ByteBuffer()
        try store.compact(at: Revision(rawValue: revision), in: &backend, header: header, into: &buffer)
    }

    /// Computes HashKV at a revision, where 0 means the latest.
    func hash(_ revision: Int64 = 0, budget: Int = 1000) throws -> (hash: UInt32, compacted: Int64) {
        let cursor = try store.openHash(at: Revision(rawValue: revision))
        while try !runSlice(cursor, budget: budget) {}
        return (cursor.result.hash, cursor.result.compacted.rawValue)
    }

    private func hasLease(_ lease: LeaseID) -> Bool { leases.contains(lease.rawValue) }
}

/// The error with which a call is rejected; nil if it succeeds.
func rejection(_ body: () throws -> Void) throws -> APIError? {
    do {
        try body()
        return nil
    } catch let error as StoreError {
        guard case .rejected(let rejection) = error else { throw error }
        return rejection
    }
}
