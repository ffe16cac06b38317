// ModelKeys.swift: the model's key-value store, which keeps a full copy for each revision.
//
// READ NEXT  ModelUsers.swift

import Bytes
import EtcdAPI
import Identifiers

struct ModelKeys {
    typealias KeyValues = [ByteSlice: KeyValue]

    /// Each revision refers to the one before it, so all copies of the model share the history.
    final class Version {
        let revision: Revision
        let keyValues: KeyValues
        let events: [Event]
        let before: Version?

        init(_ revision: Revision, _ keyValues: KeyValues, _ events: [Event], after before: Version?) {
            self.revision = revision
            self.keyValues = keyValues
            self.events = events
            self.before = before
        }
    }

    private(set) var newest = Version(Revision(rawValue: 1), [:], [], after: nil)
    private(set) var compacted = Revision.zero
    /// The keys and the events of the write in progress.
    private var keyValues = KeyValues()
    private var events: [Event] = []

    var revision: Revision { newest.revision }
    /// A response header, which shows the next revision once the current command has changed something.
    private var header: ResponseHeader { ResponseHeader(revision: events.isEmpty ? revision : revision.next) }

    /// The revisions from `first` on, the newest first.
    func versions(from first: Revision) -> [Version] {
        Array(sequence(first: newest, next: \.before).prefix { $0.revision >= first })
    }

    func keys(of lease: LeaseID) -> [ByteSlice] {
        newest.keyValues.values.filter { $0.lease == lease }.map(\.key).sorted()
    }

    // MARK: Commands

    /// Validates an operation, then executes it as at most one new revision. `leases` are the existing leases.
    mutating func execute(_ operation: RequestOp.Request, leases: Set<LeaseID>) throws(APIError) -> ResponseOp.Response
    {
        let chosen = chosenOperations(of: operation)

        // Validate before changing anything. If both the lease and the key are missing, a plain put reports the lease,
        // but a put in a transaction reports the key.
        for case .requestPut(let put) in chosen {
            let lacksLease = put.lease != .none && !leases.contains(put.lease)
            if lacksLease, case .requestPut = operation { throw .leaseNotFound }
            if put.ignoreValue || put.ignoreLease, keyValues[put.key] == nil { throw .keyNotFound }
            if lacksLease { throw .leaseNotFound }
        }
        for case .requestRange(let range) in chosen where range.revision != .zero {
            if range.revision > revision { throw .futureRevision }
            if range.revision < compacted { throw .compacted }
        }
        defer { endWrite() }
        return execute(operation, isNested: false)
    }

    mutating func deleteKeys(of lease: LeaseID) {
        for key in keys(of: lease) { delete(key) }
        endWrite()
    }

    mutating func compact(at target: Revision) throws(APIError) {
        if target <= compacted { throw .compacted }
        if target > revision { throw .futureRevision }
        compacted = target
    }

    /// Commits the pending changes, if there are any, as a new revision.
    private mutating func endWrite() {
        if !events.isEmpty { newest = Version(revision.next, keyValues, events, after: newest) }
        events = []
    }

    // MARK: Operations

    private mutating func execute(_ operation: RequestOp.Request, isNested: Bool) -> ResponseOp.Response {
        switch operation {
        case .requestRange(let range): return .responseRange(read(range))
        case .requestPut(let put):
            let old = write(put)
            return .responsePut(PutResponse(header: header, prevKV: put.prevKV ? old : nil))
        case .requestDeleteRange(let deletion):
            let matches = keyValues.find(deletion.key, deletion.rangeEnd)
            for keyValue in matches { delete(keyValue.key) }
            return .responseDeleteRange(
                DeleteRangeResponse(
                    header: header, deleted: Int64(matches.count), prevKVs: deletion.prevKV ? matches : []))
        case .requestTxn(let txn):
            let succeeded = txn.compare.allSatisfy(holds)
            let responses = (succeeded ? txn.success : txn.failure).map {
                ResponseOp(response: execute($0.request!, isNested: true))
            }
            return .responseTxn(
                TxnResponse(header: isNested ? ResponseHeader() : header, succeeded: succeeded, responses: responses))
        }
    }

    /// Applies a put, and returns the key-value pair that it replaced.
    private mutating func write(_ put: PutRequest) -> KeyValue? {
        let old = keyValues[put.key]
        keyValues[put.key] = KeyValue(
            key: put.key, createRevision: old?.createRevision ?? revision.next, modRevision: revision.next,
            version: (old?.version ?? 0) + 1, value: put.ignoreValue ? old!.value : put.value,
            lease: put.ignoreLease ? old!.lease : put.lease)
        events.append(Event(type: .put, kv: keyValues[put.key], prevKV: newest.keyValues[put.key]))
        return old
    }

    private mutating func delete(_ key: ByteSlice) {
        keyValues[key] = nil
        events.append(
            Event(type: .delete, kv: KeyValue(key: key, modRevision: revision.next), prevKV: newest.keyValues[key]))
    }

    /// Selects, filters, sorts and limits, in that order. The count covers the whole range, ignoring filters and limit.
    private func read(_ range: RangeRequest) -> RangeResponse {
        let all = (range.revision == .zero ? keyValues : versions(from: range.revision).last!.keyValues)
            .find(range.key, range.rangeEnd)
        var matches = range.countOnly ? [] : all.filter(range.passes)
        // Swift's sort is stable, so equal key-value pairs stay in the order of their keys.
        matches.sort { range.sortOrder == .descend ? range.isBefore($1, $0) : range.isBefore($0, $1) }
        var keyValues = Array(matches.prefix(range.limit > 0 ? Int(range.limit) : .max))
        if range.keysOnly { for index in keyValues.indices { keyValues[index].value = ByteSlice() } }
        return RangeResponse(
            header: header, kvs: keyValues, more: keyValues.count < matches.count, count: Int64(all.count))
    }

    // MARK: Comparisons

    /// Flattens a transaction into the operations of the branches that its comparisons select.
    private func chosenOperations(of operation: RequestOp.Request) -> [RequestOp.Request] {
        guard case .requestTxn(let txn) = operation else { return [operation] }
        return (txn.compare.allSatisfy(holds) ? txn.success : txn.failure).flatMap { chosenOperations(of: $0.request!) }
    }

    /// Comparisons never see the writes of their own transaction.
    private func holds(_ compare: Compare) -> Bool {
        func holds<Value: Comparable>(_ actual: Value, _ operand: Value) -> Bool {
            switch compare.result {
            case .equal: actual == operand
            case .notEqual: actual != operand
            case .greater: actual > operand
            default: actual < operand
            }
        }

        // The comparison must hold for every key in the range. A missing key compares as all zeros, except that
        // comparing its value always fails.
        let matches = newest.keyValues.find(compare.key, compare.rangeEnd)
        return (matches.isEmpty ? [KeyValue()] : matches).allSatisfy { keyValue in
            switch compare.targetUnion {
            case .value(let value): !matches.isEmpty && holds(keyValue.value, value)
            case .version(let version): holds(keyValue.version, version)
            case .createRevision(let revision): holds(keyValue.createRevision, revision)
            case .modRevision(let revision): holds(keyValue.modRevision, revision)
            case .lease(let lease): holds(keyValue.lease.rawValue, lease.rawValue)
            case nil: true
            }
        }
    }
}

extension ModelKeys.KeyValues {
    /// Returns the key-value pairs in a range, sorted by key.
    func find(_ start: ByteSlice, _ end: ByteSlice) -> [KeyValue] {
        if end.isEmpty { return self[start].map { [$0] } ?? [] }
        return values.filter { $0.key.isIn(start, end) }.sorted { $0.key < $1.key }
    }
}

extension ByteSlice {
    /// Whether this key is in a range. An empty end means just `start`, and a zero byte means no upper bound.
    func isIn(_ start: ByteSlice, _ end: ByteSlice) -> Bool {
        end.isEmpty ? self == start : self >= start && (end == [0] || self < end)
    }
}

extension RangeRequest {
    /// Applies the request's revision filters, in which zero means no limit.
    fileprivate func passes(_ keyValue: KeyValue) -> Bool {
        keyValue.modRevision >= minModRevision && (maxModRevision == .zero || keyValue.modRevision <= maxModRevision)
            && keyValue.createRevision >= minCreateRevision
            && (maxCreateRevision == .zero || keyValue.createRevision <= maxCreateRevision)
    }

    fileprivate func isBefore(_ left: KeyValue, _ right: KeyValue) -> Bool {
        switch sortTarget {
        case .version: left.version < right.version
        case .create: left.createRevision < right.createRevision
        case .mod: left.modRevision < right.modRevision
        case .value: left.value < right.value
        default: left.key < right.key
        }
    }
}

extension RequestOp.Request {
    /// This operation and all that it contains, in both branches.
    var all: [Self] {
        guard case .requestTxn(let txn) = self else { return [self] }
        return [self] + (txn.success + txn.failure).flatMap { $0.request?.all ?? [] }
    }

    var puts: [PutRequest] { all.compactMap { if case .requestPut(let put) = $0 { put } else { nil } } }

    var deletes: Bool { all.contains { if case .requestDeleteRange = $0 { true } else { false } } }

    /// Its range requests if it's served without a log entry, otherwise nil. A transaction qualifies if everything in
    /// it is a range request.
    var reads: [RangeRequest]? {
        let ranges = all.compactMap { if case .requestRange(let range) = $0 { range } else { nil } }
        if case .requestTxn = self { return ranges.count == all.count - 1 ? ranges : nil }
        return ranges.isEmpty ? nil : ranges
    }
}
