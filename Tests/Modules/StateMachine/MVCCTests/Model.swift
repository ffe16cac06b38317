// Model.swift: a simple model of the store, which keeps a list of all changes.
//
// It has no index, no pages and no steps. Each request searches the whole list. This is slow, but so different from
// the real store that both are unlikely to have the same bug. ModelTests sends the same random requests to both.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf

struct StoreModel {
    /// One put or deletion. `main` is its transaction's revision, and `sub` its position in that transaction.
    struct Record: Equatable {
        var main: Int64
        var sub: Int64
        var key: ByteSlice
        /// Nil for a deletion.
        var keyValue: KeyValue?

        /// The record's key in the database. A trailing "t" marks a tombstone.
        var storedKey: ByteSlice {
            var buffer = ByteBuffer()
            buffer.append(bigEndian: main)
            buffer.append(UInt8(ascii: "_"))
            buffer.append(bigEndian: sub)
            if keyValue == nil { buffer.append(UInt8(ascii: "t")) }
            return buffer.slice()
        }

        var storedValue: ByteSlice { (keyValue ?? KeyValue(key: key)).encoded() }
    }

    /// All changes, including compacted ones.
    var history: [Record] = []
    var revision: Int64 = 1
    /// The revision of the last compaction, or -1 if there hasn't been one.
    var compacted: Int64 = -1
    /// The IDs of the leases that exist.
    var leases: Set<Int64> = [5, 6]

    // MARK: History

    /// The newest change of each key up to a revision.
    func newest(at revision: Int64) -> [ByteSlice: Record] {
        var newest: [ByteSlice: Record] = [:]
        for record in history where record.main <= revision { newest[record.key] = record }
        return newest
    }

    /// The key-value pairs that exist at a revision, in key order.
    func liveKeyValues(at revision: Int64) -> [KeyValue] {
        newest(at: revision).values.compactMap(\.keyValue).sorted { $0.key.view < $1.key.view }
    }

    /// Whether `key` is in a request's range. An empty `end` means a single key, and a zero byte means no upper bound.
    func contains(_ key: ByteSlice, _ from: ByteSlice, _ end: ByteSlice) -> Bool {
        if end.isEmpty { return key == from }
        if end == ByteSlice([0]) { return from.view <= key.view }
        return from.view <= key.view && key.view < end.view
    }

    /// The changes that the file should contain when all compactions are complete.
    var stored: [Record] {
        let kept = newest(at: compacted)
        return history.filter { record in
            if record.main > compacted { return true }
            guard kept[record.key] == record else { return false }
            return record.keyValue != nil || record.main == compacted
        }
    }

    /// Computes HashKV: a CRC over the bucket's name and the stored records up to `revision`.
    func hash(at revision: Int64) -> UInt32 {
        let deleted = Set(stored.filter { $0.main == revision && $0.keyValue == nil }.map(\.key))
        let keep = newest(at: revision).filter { $0.value.keyValue != nil && !deleted.contains($0.key) }
        var hash = CRC32C.checksum("key")
        for record in stored where record.main <= revision {
            // Up to the compacted revision, only records that are still current at `revision` count, unless no key is
            // live at all. Tombstones at the compacted revision never count.
            if record.main <= compacted, !keep.isEmpty, keep[record.key] != record { continue }
            if record.main == compacted, record.keyValue == nil { continue }
            let key = record.storedKey
            let value = record.storedValue
            hash = CRC32C.checksum(key.view, continuing: hash)
            hash = CRC32C.checksum(value.view, continuing: hash)
        }
        return hash
    }

    // MARK: Requests

    /// A response header with the IDs that `Fixture` uses. Inside a transaction, a header has only the revision.
    func header(_ revision: Int64, isInner: Bool) -> ResponseHeader {
        isInner
            ? ResponseHeader(revision: Revision(rawValue: revision))
            : ResponseHeader(clusterID: 7, memberID: 8, revision: Revision(rawValue: revision), raftTerm: 2)
    }

    /// Evaluates a range read. Inside a transaction, `current` is the revision that includes its writes so far.
    func range(_ request: RangeRequest, at current: Int64? = nil) -> Result<RangeResponse, APIError> {
        let now = current ?? revision
        let at = request.revision.rawValue <= 0 ? now : request.revision.rawValue
        if at > now { return .failure(.futureRevision) }
        if at < compacted { return .failure(.compacted) }
        var keyValues = liveKeyValues(at: at).filter { contains($0.key, request.key, request.rangeEnd) }
        var response = RangeResponse(header: header(now, isInner: current != nil), count: Int64(keyValues.count))
        if request.countOnly { return .success(response) }
        let minMod = request.minModRevision
        let maxMod = request.maxModRevision
        let minCreate = request.minCreateRevision
        let maxCreate = request.maxCreateRevision

        // Filter, sort, and only then apply the limit. A bound of 0 means no filter.
        if minMod != 0 { keyValues = keyValues.filter { $0.modRevision >= minMod } }
        if maxMod != 0 { keyValues = keyValues.filter { $0.modRevision <= maxMod } }
        if minCreate != 0 { keyValues = keyValues.filter { $0.createRevision >= minCreate } }
        if maxCreate != 0 { keyValues = keyValues.filter { $0.createRevision <= maxCreate } }
        keyValues = sorted(keyValues, request)
        if request.limit > 0, keyValues.count > Int(request.limit) {
            keyValues = Array(keyValues.prefix(Int(request.limit)))
            response.more = true
        }
        if request.keysOnly { for index in keyValues.indices { keyValues[index].value = ByteSlice() } }
        response.kvs = keyValues
        return .success(response)
    }

    /// Sorts by the request's target. Ties stay in key order.
    private func sorted(_ keyValues: [KeyValue], _ request: RangeRequest) -> [KeyValue] {
        if request.sortOrder == .unordered, request.sortTarget == .key { return keyValues }
        let isDescending = request.sortOrder == .descend
        func order(_ left: KeyValue, _ right: KeyValue) -> Int {
            switch request.sortTarget {
            case .key: left.key.view.compare(right.key.view)
            case .version: left.version < right.version ? -1 : left.version == right.version ? 0 : 1
            case .create: Int(left.createRevision.rawValue - right.createRevision.rawValue)
            case .mod: Int(left.modRevision.rawValue - right.modRevision.rawValue)
            default: left.value.view.compare(right.value.view)
            }
        }
        return keyValues.enumerated().sorted { left, right in
            let order = isDescending ? order(right.element, left.element) : order(left.element, right.element)
            return order == 0 ? left.offset < right.offset : order < 0
        }.map(\.element)
    }

    mutating func put(_ request: PutRequest) -> Result<PutResponse, APIError> {
        if request.lease != .none, !leases.contains(request.lease.rawValue) { return .failure(.leaseNotFound) }
        if request.ignoreValue || request.ignoreLease, newest(at: revision)[request.key]?.keyValue == nil {
            return .failure(.keyNotFound)
        }
        var sub: Int64 = 0
        let response = put(request, &sub, isInner: false)
        revision += 1
        return .success(response)
    }

    /// Records a validated put in the next revision and advances `sub`. The caller advances `revision`.
    private mutating func put(_ request: PutRequest, _ sub: inout Int64, isInner: Bool) -> PutResponse {
        let before = newest(at: revision + 1)[request.key]?.keyValue
        history.append(
            Record(
                main: revision + 1, sub: sub, key: request.key,
                keyValue: KeyValue(
                    key: request.key, createRevision: before?.createRevision ?? Revision(rawValue: revision + 1),
                    modRevision: Revision(rawValue: revision + 1), version: (before?.version ?? 0) + 1,
                    value: request.ignoreValue ? before?.value ?? ByteSlice() : request.value,
                    lease: request.ignoreLease ? before?.lease ?? .none : request.lease)))
        sub += 1
        return PutResponse(header: header(revision + 1, isInner: isInner), prevKV: request.prevKV ? before : nil)
    }

    mutating func delete(_ request: DeleteRangeRequest) -> DeleteRangeResponse {
        var sub: Int64 = 0
        let response = delete(request, &sub, isInner: false)
        if sub > 0 { revision += 1 }
        return response
    }

    private mutating func delete(
        _ request: DeleteRangeRequest, _ sub: inout Int64, isInner: Bool
    ) -> DeleteRangeResponse {
        let deleted = liveKeyValues(at: revision + 1).filter { contains($0.key, request.key, request.rangeEnd) }
        for keyValue in deleted {
            history.append(Record(main: revision + 1, sub: sub, key: keyValue.key, keyValue: nil))
            sub += 1
        }
        return DeleteRangeResponse(
            header: header(sub > 0 ? revision + 1 : revision, isInner: isInner), deleted: Int64(deleted.count),
            prevKVs: request.prevKV ? deleted : [])
    }

    // MARK: Transactions

    /// The selected branch of a transaction, and those of its nested transactions.
    private struct SelectedBranch {
        var holds: Bool
        var operations: [RequestOp]
        var inner: [SelectedBranch]
    }

    /// Runs a transaction in three passes: evaluate all the comparisons, validate the selected operations, and execute
    /// them. Only the last pass writes, so a rejected transaction changes nothing.
    mutating func txn(_ request: TxnRequest, isReadOnly: Bool) -> Result<TxnResponse, APIError> {
        let branch = selectBranch(request)
        if let error = firstPutError(branch) ?? firstRangeError(branch) { return .failure(error) }
        var sub: Int64 = 0
        var response = run(branch, &sub)
        if sub > 0 { revision += 1 }
        response.header = header(revision, isInner: false)
        return .success(response)
    }

    private func selectBranch(_ request: TxnRequest) -> SelectedBranch {
        let holds = request.compare.allSatisfy(holds)
        let operations = holds ? request.success : request.failure
        var branch = SelectedBranch(holds: holds, operations: operations, inner: [])
        for operation in operations {
            if case .requestTxn(let inner) = operation.request { branch.inner.append(selectBranch(inner)) }
        }
        return branch
    }

    /// Whether a comparison is true for every key in its range. A missing key has zeros in its numeric fields, and
    /// fails any comparison of its value.
    private func holds(_ compare: Compare) -> Bool {
        let keyValues = liveKeyValues(at: revision).filter { contains($0.key, compare.key, compare.rangeEnd) }
        if keyValues.isEmpty { return compare.target == .value ? false : holds(compare, KeyValue()) }
        return keyValues.allSatisfy { holds(compare, $0) }
    }

    private func holds(_ compare: Compare, _ keyValue: KeyValue) -> Bool {
        var right: Int64 = 0
        var bytes = ByteSlice()
        var operandTarget: Compare.CompareTarget?
        switch compare.targetUnion {
        case .version(let number):
            right = number
            operandTarget = .version
        case .createRevision(let number):
            right = number.rawValue
            operandTarget = .create
        case .modRevision(let number):
            right = number.rawValue
            operandTarget = .mod
        case .lease(let number):
            right = number.rawValue
            operandTarget = .lease
        case .value(let value):
            bytes = value
            operandTarget = .value
        case nil: break
        }

        // An operand of the wrong kind for the target counts as zero or empty.
        if operandTarget != compare.target {
            right = 0
            bytes = ByteSlice()
        }

        // Reduce every target to two integers. For values, compare the sign of their ordering with 0.
        var left: Int64 = 0
        switch compare.target {
        case .version: left = keyValue.version
        case .create: left = keyValue.createRevision.rawValue
        case .mod: left = keyValue.modRevision.rawValue
        case .lease: left = keyValue.lease.rawValue
        case .value:
            left = Int64(keyValue.value.view.compare(bytes.view))
            right = 0
        default: left = right
        }
        return switch compare.result {
        case .equal: left == right
        case .notEqual: left != right
        case .less: left < right
        case .greater: left > right
        default: true
        }
    }

    /// Finds the first put, nested ones included, that needs a missing key or lease.
    private func firstPutError(_ branch: SelectedBranch) -> APIError? {
        var inner = branch.inner.makeIterator()
        for operation in branch.operations {
            switch operation.request {
            case .requestPut(let put):
                if put.ignoreValue || put.ignoreLease, newest(at: revision)[put.key]?.keyValue == nil {
                    return .keyNotFound
                }
                if put.lease != .none, !leases.contains(put.lease.rawValue) { return .leaseNotFound }
            case .requestTxn: if let inner = inner.next(), let error = firstPutError(inner) { return error }
            default: break
            }
        }
        return nil
    }

    /// Finds the first range read, nested ones included, at a future or compacted revision.
    private func firstRangeError(_ branch: SelectedBranch) -> APIError? {
        var inner = branch.inner.makeIterator()
        for operation in branch.operations {
            switch operation.request {
            case .requestRange(let range) where range.revision != 0:
                if range.revision.rawValue > revision { return .futureRevision }
                if range.revision.rawValue < compacted { return .compacted }
            case .requestTxn: if let inner = inner.next(), let error = firstRangeError(inner) { return error }
            default: break
            }
        }
        return nil
    }

    /// Executes the selected operations in order. `sub` counts the transaction's changes so far.
    private mutating func run(_ branch: SelectedBranch, _ sub: inout Int64) -> TxnResponse {
        var response = TxnResponse(succeeded: branch.holds)
        var inner = branch.inner.makeIterator()
        for operation in branch.operations {
            var reply = ResponseOp()
            switch operation.request {
            case .requestRange(let range):
                let result = self.range(range, at: sub > 0 ? revision + 1 : revision)
                if case .success(let result) = result { reply.response = .responseRange(result) }
            case .requestPut(let put): reply.response = .responsePut(self.put(put, &sub, isInner: true))
            case .requestDeleteRange(let delete):
                reply.response = .responseDeleteRange(self.delete(delete, &sub, isInner: true))
            case .requestTxn:
                if let branch = inner.next() {
                    var nested = run(branch, &sub)
                    nested.header = ResponseHeader()
                    reply.response = .responseTxn(nested)
                }
            case nil: break
            }
            response.responses.append(reply)
        }
        return response
    }

    mutating func compact(_ target: Int64) -> APIError? {
        if target <= compacted { return .compacted }
        if target > revision { return .futureRevision }
        compacted = target
        return nil
    }
}
