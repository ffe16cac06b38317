// RandomRequests.swift: generating random requests with all their options.

import Bytes
import EtcdAPI
import Identifiers
import RandomGenerator

/// Generates random requests for a small set of keys.
struct RandomRequests {
    var random: RandomGenerator
    let keys: [ByteSlice]
    /// The state of the store, so that requests often use revisions close to the limits.
    var revision: Int64 = 1
    var compacted: Int64 = -1
    /// Whether to avoid a limit on a range that has a sort target but no order, since etcd returns the wrong keys.
    var isForEtcd = false
    /// Whether only the keys in `keys` are used. etcd's sort isn't stable in general, but with at most six keys it
    /// leaves ties in key order, as we do.
    private let usesOnlyListedKeys: Bool

    /// Uses many keys: with common prefixes, with zero bytes, and long ones.
    init(variedKeysWithSeed seed: UInt64) {
        random = RandomGenerator(seed: seed)
        usesOnlyListedKeys = false
        let prefixes: [[UInt8]] = [[], Array("/registry/pods/".utf8), [0], [0, 0, 0], Array("a".utf8), [255, 255]]
        var keys = Set<ByteSlice>()
        let count = 3 + random.roll(40)
        while keys.count < count {
            var key = random.pick(prefixes)
            for _ in 0..<(1 + random.roll(random.once(in: 5) ? 30 : 3)) {
                // A tiny alphabet (the extreme bytes, "a" and "b") makes shared prefixes likely.
                key.append(random.pick([0, 1, 97, 98, 255]))
            }
            if random.once(in: 40) { key += [UInt8](repeating: 7, count: 600) }
            keys.insert(ByteSlice(key))
        }
        self.keys = keys.sorted { $0.view < $1.view }
    }

    /// Uses only five keys.
    init(seed: UInt64) {
        random = RandomGenerator(seed: seed)
        usesOnlyListedKeys = true
        keys = ["a", "a/1", "b", "b/2", "c"]
    }

    mutating func key() -> ByteSlice {
        !usesOnlyListedKeys && random.once(in: 20) ? ByteSlice([UInt8(random.roll(256))]) : random.pick(keys)
    }

    /// A range end: empty for a single key, a zero byte for an open-ended range, or another key.
    mutating func end() -> ByteSlice {
        switch random.roll(5) {
        case 0, 1: ByteSlice()
        case 2: ByteSlice([0])
        default: key()
        }
    }

    /// A revision to read at: negative, anywhere up to just past the latest, next to the compacted one, or 0 (latest).
    private mutating func readRevision() -> Int64 {
        switch random.roll(6) {
        case 0: -1
        case 1: Int64(random.roll(Int(revision) + 3))
        case 2: max(compacted, 0) + Int64(random.roll(3)) - 1
        default: 0
        }
    }

    mutating func range() -> RangeRequest {
        var request = RangeRequest(key: key(), rangeEnd: end())
        if random.once(in: 3) { request.limit = Int64(random.roll(6)) - 1 }
        if random.once(in: 2) { request.revision = Revision(rawValue: readRevision()) }
        if random.once(in: 4) { request.sortOrder = random.pick([.unordered, .ascend, .descend]) }
        if random.once(in: 4) { request.sortTarget = random.pick([.key, .version, .create, .mod, .value]) }
        if isForEtcd, request.sortOrder == .unordered, request.sortTarget != .key { request.limit = 0 }
        request.keysOnly = random.once(in: 4)
        request.countOnly = random.once(in: 8)
        if random.once(in: 8) { request.minModRevision = filterRevision() }
        if random.once(in: 8) { request.maxModRevision = filterRevision() }
        if random.once(in: 8) { request.minCreateRevision = filterRevision() }
        if random.once(in: 8) { request.maxCreateRevision = filterRevision() }
        return request
    }

    /// A bound for a range read's revision filters.
    private mutating func filterRevision() -> Revision { Revision(rawValue: Int64(random.roll(Int(revision) + 2))) }

    mutating func put() -> PutRequest {
        var request = PutRequest(key: key(), prevKV: random.once(in: 3))
        if random.once(in: 8) {
            request.ignoreValue = true
        } else {
            // An occasional value spans several database pages.
            let size = random.once(in: 50) ? 9000 : random.roll(20)
            request.value = ByteSlice((0..<size).map { _ in UInt8(random.roll(3)) })
        }
        if random.once(in: 8) {
            request.ignoreLease = true
        } else if random.once(in: usesOnlyListedKeys ? 12 : 4) {
            // The model has leases 5 and 6. Lease -7 never exists.
            request.lease = LeaseID(rawValue: random.pick([5, 6, 6, -7]))
        }
        return request
    }

    mutating func delete() -> DeleteRangeRequest {
        DeleteRangeRequest(key: key(), rangeEnd: end(), prevKV: random.once(in: 2))
    }

    /// A comparison, which may have unknown enum values or an operand that doesn't match its target.
    mutating func compare() -> Compare {
        var compare = Compare(
            result: random.pick([.equal, .greater, .less, .notEqual, .unrecognized(9)]),
            target: random.pick([.version, .create, .mod, .value, .lease, .unrecognized(9)]), key: key())
        if random.once(in: 5) { compare.rangeEnd = end() }
        let number = Int64(random.roll(Int(revision) + 2))
        compare.targetUnion = random.pick([
            nil, .version(Int64(random.roll(3))), .createRevision(Revision(rawValue: number)),
            .modRevision(Revision(rawValue: number)), .value(ByteSlice([UInt8(random.roll(3))])),
            .lease(LeaseID(rawValue: 5)),
        ])
        return compare
    }

    mutating func txn(depth: Int = 0) -> TxnRequest {
        var request = TxnRequest()
        for _ in 0..<random.roll(3) { request.compare.append(compare()) }
        for _ in 0..<random.roll(4) { request.success.append(operation(depth)) }
        for _ in 0..<random.roll(4) { request.failure.append(operation(depth)) }
        return request
    }

    /// One operation of a transaction. From depth 3 on, it's never another transaction.
    private mutating func operation(_ depth: Int) -> RequestOp {
        switch random.roll(depth < 3 ? 10 : 9) {
        case 0..<3: RequestOp(request: .requestRange(range()))
        case 3..<7: RequestOp(request: .requestPut(put()))
        case 7, 8: RequestOp(request: .requestDeleteRange(delete()))
        default: RequestOp(request: .requestTxn(txn(depth: depth + 1)))
        }
    }

    /// Whether a transaction may delete a key and then keep its value, which crashes etcd.
    func crashesEtcd(_ request: TxnRequest) -> Bool { hasDelete(request) && reusesValueOrLease(request) }

    private func hasDelete(_ request: TxnRequest) -> Bool {
        (request.success + request.failure).contains { operation in
            switch operation.request {
            case .requestDeleteRange: true
            case .requestTxn(let inner): hasDelete(inner)
            default: false
            }
        }
    }

    private func reusesValueOrLease(_ request: TxnRequest) -> Bool {
        (request.success + request.failure).contains { operation in
            switch operation.request {
            case .requestPut(let put): put.ignoreValue || put.ignoreLease
            case .requestTxn(let inner): reusesValueOrLease(inner)
            default: false
            }
        }
    }
}
