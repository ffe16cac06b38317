// RandomRequests.swift: requests with any combination of fields, on a few keys that all clients share.
//
// READ NEXT  OtherCalls.swift

import Bytes
import EtcdAPI
import Identifiers

/// Probabilities passed to `chance` are in thousandths. The range from "k/" to "k0" is the prefix "k/", because "0"
/// follows "/" in ASCII.
extension Run {
    /// Returns a unique value: an 8-byte tag ("#" and seven digits) plus padding. History.swift uses the tag to detect
    /// a write that's applied twice.
    func newValue() -> ByteSlice {
        let size = hasLargeValues && chance(150) ? roll(50_000...140_000) : roll(0...200)
        return ByteSlice(Array("#\(1_000_000 + newNumber())".utf8) + ByteSlice.dots(size).array)
    }

    func randomKey() -> ByteSlice { ByteSlice(utf8: "k/\(roll(0...keyCount - 1))") }

    /// One key, all keys, or some of them.
    func randomKeys() -> (key: ByteSlice, end: ByteSlice) {
        let first = randomKey()
        let second = randomKey()
        if chance(400) || first == second { return (first, "") }
        return chance(500) ? ("k/", "k0") : (min(first, second), max(first, second))
    }

    /// Returns a revision near the current one. It may be compacted, or in the future.
    func randomRevision() -> Revision { Revision(rawValue: max(1, history.revision - Int64(roll(-2...30)))) }

    /// Returns one of three lease IDs that all clients grant, use and revoke. It often doesn't exist.
    func randomLease() -> LeaseID { LeaseID(rawValue: Int64(roll(1...3))) }

    func randomRange() -> RangeRequest {
        if hasLargeValues, chance(50) { return RangeRequest(key: "big/", rangeEnd: "big0") }
        let (key, end) = randomKeys()
        var range = RangeRequest(key: key, rangeEnd: chance(50) ? [0] : end)
        if chance(300) { range.revision = randomRevision() }
        if chance(300) { range.limit = Int64(roll(1...5)) }
        if chance(300) {
            range.sortOrder = pick([.ascend, .descend, .unordered])
            range.sortTarget = pick([.key, .version, .create, .mod, .value])
        }
        for filter in [\RangeRequest.minModRevision, \.maxModRevision, \.minCreateRevision, \.maxCreateRevision] {
            if chance(50) { range[keyPath: filter] = randomRevision() }
        }
        range.serializable = chance(200)
        range.countOnly = chance(50)
        range.keysOnly = chance(150)
        return range
    }

    func randomPut() -> PutRequest {
        var put = PutRequest(key: randomKey(), prevKV: chance(300), ignoreValue: chance(50), ignoreLease: chance(50))
        if !put.ignoreValue { put.value = newValue() }
        if !put.ignoreLease, sharesLeases, chance(400) { put.lease = randomLease() }
        return put
    }

    func randomDeletion() -> DeleteRangeRequest {
        let (key, end) = randomKeys()
        return DeleteRangeRequest(key: key, rangeEnd: chance(400) ? end : "", prevKV: chance(500))
    }

    /// Returns a transaction with up to two levels of nesting. It may write a key twice, which members reject.
    func randomTransaction(depth: Int = 0, onlyReads: Bool = chance(200)) -> TxnRequest {
        func branch() -> [RequestOp] {
            (0..<roll(0...3)).map { _ in
                switch onlyReads ? 0 : roll(0...(depth < 2 ? 7 : 6)) {
                case 0...2: RequestOp(request: .requestRange(randomRange()))
                case 3...5: RequestOp(request: .requestPut(randomPut()))
                case 6: RequestOp(request: .requestDeleteRange(randomDeletion()))
                default: RequestOp(request: .requestTxn(randomTransaction(depth: depth + 1, onlyReads: false)))
                }
            }
        }
        return TxnRequest(
            compare: (0..<roll(0...2)).map { _ in randomComparison() }, success: branch(), failure: branch())
    }

    /// Returns a comparison whose operand comes from a key's current state, so "equal" is often true.
    private func randomComparison() -> Compare {
        let (key, end) = randomKeys()
        let keyValue = history.model.keys.newest.keyValues[chance(700) ? key : randomKey()] ?? KeyValue()
        let (target, value): (Compare.CompareTarget, Compare.TargetUnion) = pick([
            (.version, .version(keyValue.version)), (.create, .createRevision(keyValue.createRevision)),
            (.mod, .modRevision(keyValue.modRevision)), (.lease, .lease(keyValue.lease)),
            (.value, .value(keyValue.value.prefix(min(keyValue.value.count, 300)))),
        ])
        let result: Compare.CompareResult = pick([.equal, .notEqual, .greater, .less])
        return Compare(result: result, target: target, key: key, targetUnion: value, rangeEnd: end)
    }

    /// Returns a watch request. One in five covers the whole keyspace, which is written as two zero bytes.
    func randomWatch() -> WatchCreateRequest {
        let (key, end) = chance(200) ? ([0], [0]) : randomKeys()
        var request = WatchCreateRequest(
            key: key, rangeEnd: end, progressNotify: chance(500), prevKV: chance(500), fragment: chance(500))
        if chance(500) { request.startRevision = randomRevision() }
        if chance(300) { request.filters = [pick([.noput, .nodelete])] }
        return request
    }

    /// Returns a permission for one of a few ranges, chosen so that they overlap, touch or leave gaps.
    func randomPermission() -> AuthPermission {
        let (key, end): (ByteSlice, ByteSlice) = pick([
            ("k/", "k/3"), ("k/1", ""), ("k/2", "k/6"), ("k/3", "k0"), ("k/7", [0]), ("k", "l"),
        ])
        return AuthPermission(permType: pick([.read, .write, .readwrite, .readwrite]), key: key, rangeEnd: end)
    }
}

extension ByteSlice {
    /// Returns `count` bytes of filler.
    static func dots(_ count: Int) -> ByteSlice { ByteSlice([UInt8](repeating: UInt8(ascii: "."), count: count)) }
}
