// Reader.swift: how a read is counted, and how it pauses.
//
// The thread that reads also sends Raft's heartbeats, so a read may work only for a slice at a time (Work.swift). It
// does not estimate that work. It gets keys and pairs from a `Reader`, which counts whatever it does for it:
//
//     a search in the index, the next key, a pair from the file    one unit of the budget each
//     a step of a sort                                             an eighth
//     bytes that are hashed, compared or copied                    one unit for each kilobyte
//     memory that is kept until the next slice                     its size, in the `Tally`
//
// When the budget is spent, the read's iterator throws `.paused`. That leaves all loops at once, and `runSlice` catches
// it. In the next slice, the same function is called again, and its iterators continue where they were.
//
// RULES    MVCC-R1  Only an iterator throws `.paused`, and it does so before it advances.
//          MVCC-R2  A read keeps no view of a page or of the index during a pause, because other requests move them.
// READ NEXT  Transactions.swift: several operations as one.

package import Backend
import BoltFile
package import Bytes
import EtcdAPI
package import Identifiers
import Protobuf
package import Work

/// What a read has written and allocated in all of its slices.
struct Tally {
    /// A response with more bytes of pairs is always long.
    private static let shortBytes = threshold(128 << 10, atLeast: 0)

    /// Pairs are written up to this size. Further ones are only measured (Response.swift).
    private var writableBytes = Int.max
    /// The size of all pairs, written or not, and that of the largest one.
    private(set) var byteCount = 0
    private(set) var largestKeyValue = 0
    /// The memory for the range that is being read.
    var allocatedBytes = 0

    /// A tally that lets a read write all its pairs.
    init() {}

    /// A tally that lets a read write a kilobyte for each unit left in its budget, normally between 8 and 128.
    /// Thousands of requests can arrive in one turn, and must not all write the maximum.
    init(within budget: Budget) {
        let kilobytes = min(Self.shortBytes / 1024, max(8, budget.left))
        writableBytes = kilobytes * 1024
    }

    /// Whether all pairs were written.
    var isShort: Bool { byteCount <= writableBytes }

    fileprivate mutating func add(_ bytes: Int) {
        byteCount += bytes
        largestKeyValue = max(largestKeyValue, bytes)
    }
}

/// The file, the budget and the output of one slice.
struct Reader: ~Copyable {
    private let keyValues: Tree
    private(set) var budget: Budget
    /// The work that does not make a whole unit yet, in bytes.
    private var fraction = 0
    var tally = Tally()
    var output = ByteBuffer()

    /// Without a budget, it never pauses. That is for writes, whose cost is checked before they begin (Costs.swift).
    init(_ backend: borrowing Backend, _ budget: Budget = .unlimited) throws(StoreError) {
        keyValues = try onFile { () throws(BoltError) in try backend.tree(.key) }
        self.budget = budget
    }

    /// Runs `read` until it returns or pauses.
    @inline(__always)
    static func runSlice(
        on backend: borrowing Backend, _ budget: inout Budget, _ tally: inout Tally, into buffer: inout ByteBuffer,
        _ read: (inout Reader) throws(StoreError) -> Void
    ) throws(StoreError) -> Completion {
        var reader = try Reader(backend, budget)
        reader.tally = tally
        swap(&reader.output, &buffer)
        var stop: StoreError?
        do throws(StoreError) { try read(&reader) } catch { stop = error }
        swap(&reader.output, &buffer)
        budget = reader.budget
        tally = reader.tally
        switch stop {
        case nil: return .finished
        case .paused: return .unfinished
        case .some(let error): throw error
        }
    }

    // MARK: Counting

    var isSpent: Bool { budget.isSpent }

    /// Spends the budget by the table in the head comment.
    @inline(__always)
    mutating func count(_ units: Int = 0, steps: Int = 0, bytes: Int = 0) {
        fraction += 128 * steps + bytes
        budget.spend(units, bytes: fraction)
        fraction &= 1023
    }

    /// Returns a negative number, zero or a positive number if `left` comes before, with or after `right`.
    mutating func compare(_ left: ByteView, _ right: ByteView) -> Int {
        count(bytes: min(left.count, right.count))
        return left.compare(right)
    }

    // MARK: The index

    @inline(__always)
    mutating func row(of key: ByteView, in index: borrowing KeyIndex) -> UInt32? {
        count(1, bytes: key.count)
        return index.row(of: key)
    }

    mutating func rows(from key: ByteView, to end: RangeEnd, in index: borrowing KeyIndex) -> KeyIndex.Rows {
        // A search compares each of the two keys with about twenty others.
        count(1, bytes: 20 * (key.count + (end.key?.count ?? 0)))
        return index.rows(from: key, to: end)
    }

    /// The newest put of a key at a revision. Nil if the key did not exist then.
    @inline(__always)
    mutating func find(_ row: UInt32, in index: borrowing KeyIndex, at revision: Int64, before sub: Int64 = .max)
        -> FoundChange?
    {
        count(1)
        return index.table.find(row, at: revision, before: sub)
    }

    // MARK: The file

    /// The encoded pair of a put, as a view of its page.
    @inline(__always)
    mutating func storedKeyValue(_ put: FoundChange) throws(StoreError) -> ByteView {
        count(1)
        let keyValues = keyValues
        let key = StoredKey(put.revision).bytes
        let stored = try onFile { () throws(BoltError) in
            try key.withView { (key) throws(BoltError) in try keyValues.get(key) }
        }
        guard let stored else { throw .corrupt(revision: put.revision, why: "it is in the index, but not in the file") }
        return stored
    }

    mutating func keyValue(_ put: FoundChange) throws(StoreError) -> KeyValue.View {
        try KeyValue.View(stored: try storedKeyValue(put), at: put.revision)
    }

    /// Reads a pair without spending the budget, because recording a trace must not change where a read pauses.
    mutating func uncountedKeyValue(_ put: FoundChange) throws(StoreError) -> KeyValue.View {
        let before = budget
        defer { budget = before }
        return try keyValue(put)
    }

    /// The revision that created the key, and its version. The index has them only for the newest put.
    mutating func numbers(of put: FoundChange) throws(StoreError) -> (created: Int64, version: Int64) {
        if put.isNewest { return (put.created, put.version) }
        let keyValue = try keyValue(put)
        return (keyValue.createRevision.rawValue, keyValue.version)
    }

    mutating func lease(of put: FoundChange) throws(StoreError) -> Int64 {
        put.detail.hasLease ? try keyValue(put).lease.rawValue : 0
    }

    // MARK: The response

    @inline(__always)
    mutating func write(_ keyValue: ByteView, for purpose: RangePlan.Purpose) {
        if mayWrite(FieldSize.of(length: keyValue.count)) { output.append(keyValue: keyValue, for: purpose) }
    }

    mutating func write(_ keyValue: KeyValueFields, for purpose: RangePlan.Purpose) {
        if mayWrite(FieldSize.of(length: keyValue.encodedSize)) { output.append(keyValue: keyValue, for: purpose) }
    }

    @inline(__always)
    mutating func write(hasMore: Bool, count: Int) {
        if mayWrite(FieldSize.of(hasMore: hasMore, count: count)) { output.append(hasMore: hasMore, count: count) }
    }

    /// Adds a field to the size of the response. Returns false if the response is too long, and is only measured.
    @inline(__always)
    private mutating func mayWrite(_ bytes: Int) -> Bool {
        tally.add(bytes)
        if tally.isShort { count(bytes: bytes) }
        return tally.isShort
    }
}

extension Store {
    /// The encoded pair of a key at `revision`, as a view of its page. Returns nil if the key did not exist then, or if
    /// that revision has been compacted.
    package func keyValue(
        _ key: ByteView, at revision: Revision, in backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) -> ByteView? {
        var reader = try Reader(backend, budget)
        var keyValue: ByteView?
        if revision >= compacted, let row = reader.row(of: key, in: index),
            let found = reader.find(row, in: index, at: revision.rawValue)
        {
            keyValue = try reader.storedKeyValue(found)
        }
        budget = reader.budget
        return keyValue
    }
}
