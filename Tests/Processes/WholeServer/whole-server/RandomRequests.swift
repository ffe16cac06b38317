// RandomRequests.swift: requests with any combination of fields, on a few keys that all clients share.
//
// READ NEXT  OtherCalls.swift

import Bytes
import EtcdAPI
import Identifiers

extension Run {
    func newValue() -> ByteSlice {
        let size = hasLargeValues && chance(150) ? roll(50_000...140_000) : roll(0...200)
        return ByteSlice(Array("#\(1_000_000 + newNumber())".utf8) + ByteSlice.dots(size).array)
    }

    func someKey() -> ByteSlice { ByteSlice(utf8: "k/\(roll(0...keyCount - 1))") }

    /// One key, all keys, or some of them.
    func someKeys() -> (key: ByteSlice, end: ByteSlice) {
        let first = someKey()
        let second = someKey()
        if chance(400) || first == second { return (first, "") }
        return chance(500) ? ("k/", "k0") : (min(first, second), max(first, second))
    }

    /// Mostly a recent one. It may be compacted, or in the future.
    func someRevision() -> Revision { Revision(rawValue: max(1, history.revision - Int64(roll(-2...30)))) }

    /// All clients grant, use and revoke these leases. Most of the time, some of them do not exist.
    func someLease() -> LeaseID { LeaseID(rawValue: Int64(roll(1...3))) }

    func someRange() -> RangeRequest {
        if hasLargeValues, chance(50) { return RangeRequest(key: "big/", rangeEnd: "big0") }
        let (key, end) = someKeys()
        var range = RangeRequest(key: key, rangeEnd: chance(50) ? [0] : end)
        if chance(300) { range.revision = someRevision() }
        if chance(300) { range.limit = Int64(roll(1...5)) }
        if chance(300) {
            range.sortOrder = pick([.ascend, .descend] + (range.limit == 0 ? [.unordered] : []))
            range.sortTarget = pick([.key, .version, .create, .mod, .value])
        }
        for filter in [\RangeRequest.minModRevision, \.maxModRevision, \.minCreateRevision, \.maxCreateRevision] {
            if chance(50) { range[keyPath: filter] = someRevision() }
        }
        range.serializable = chance(200)
        range.countOnly = chance(50)
        range.keysOnly = chance(150)
        return range
    }

    func somePut() -> PutRequest {
        var put = PutRequest(key: someKey(), prevKV: chance(300), ignoreValue: chance(50), ignoreLease: chance(50))
        if !put.ignoreValue { put.value = newValue() }
        if !put.ignoreLease, sharesLeases, chance(400) { put.lease = someLease() }
        return put
    }

    func someDeletion() -> DeleteRangeRequest {
        let (key, end) = someKeys()
        return DeleteRangeRequest(key: key, rangeEnd: chance(400) ? end : "", prevKV: chance(500))
    }

    /// A member rejects it if a branch would write a key twice.
    func someTransaction(depth: Int = 0, onlyReads: Bool = chance(200)) -> TxnRequest {
        func branch() -> [RequestOp] {
            (0..<roll(0...3)).map { _ in
                switch onlyReads ? 0 : roll(0...(depth < 2 ? 7 : 6)) {
                case 0...2: RequestOp(request: .requestRange(someRange()))
                case 3...5: RequestOp(request: .requestPut(somePut()))
                case 6: RequestOp(request: .requestDeleteRange(someDeletion()))
                default: RequestOp(request: .requestTxn(someTransaction(depth: depth + 1, onlyReads: false)))
                }
            }
        }
        return TxnRequest(
            compare: (0..<roll(0...2)).map { _ in someComparison() }, success: branch(), failure: branch())
    }

    /// It compares with the current state of a key, so that "equal" is often true.
    private func someComparison() -> Compare {
        let (key, end) = someKeys()
        let keyValue = history.model.keys.newest.keyValues[chance(700) ? key : someKey()] ?? KeyValue()
        let (target, value): (Compare.CompareTarget, Compare.TargetUnion) = pick([
            (.version, .version(keyValue.version)), (.create, .createRevision(keyValue.createRevision)),
            (.mod, .modRevision(keyValue.modRevision)), (.lease, .lease(keyValue.lease)),
            (.value, .value(keyValue.value.prefix(min(keyValue.value.count, 300)))),
        ])
        let result: Compare.CompareResult = pick([.equal, .notEqual, .greater, .less])
        return Compare(result: result, target: target, key: key, targetUnion: value, rangeEnd: end)
    }

    func someWatch() -> WatchCreateRequest {
        let (key, end) = chance(200) ? ([0], [0]) : someKeys()
        var request = WatchCreateRequest(
            key: key, rangeEnd: end, progressNotify: chance(500), prevKV: chance(500), fragment: chance(500))
        if chance(500) { request.startRevision = someRevision() }
        if chance(300) { request.filters = [pick([.noput, .nodelete])] }
        return request
    }

    /// Ranges that overlap, touch, or leave a gap.
    func somePermission() -> AuthPermission {
        let (key, end): (ByteSlice, ByteSlice) = pick([
            ("k/", "k/3"), ("k/1", ""), ("k/2", "k/6"), ("k/3", "k0"), ("k/7", [0]), ("k", "l"),
        ])
        return AuthPermission(permType: pick([.read, .write, .readwrite, .readwrite]), key: key, rangeEnd: end)
    }
}

extension ByteSlice {
    static func dots(_ count: Int) -> ByteSlice { ByteSlice([UInt8](repeating: UInt8(ascii: "."), count: count)) }
}
