// Reader.swift: charging a read for its work, and pausing it when its budget runs out.
//
// The thread that serves reads also sends Raft's heartbeats, so a long read could trigger an election if it never
// yielded. Instead it runs in slices, each limited by a budget of work units (Work.swift). We don't estimate the cost
// up front. A read accesses the index and the backend through a `Reader`, which charges the budget as it goes:
//
//     an index search, visiting a key, a backend lookup    one unit each
//     a sorting step                                       an eighth of a unit
//     hashing, comparing or copying bytes                  one unit per kilobyte
//     memory held until the next slice                     no units, but its size is added to the `Tally`
//
// When the budget runs out, the read's iterator throws `.paused`, which unwinds all its loops up to `runSlice`. The
// next slice calls the same function again from the top, and its iterators resume where they stopped. This lets us
// write a pausable read as ordinary loops, as long as it follows two rules.
//
// RULES    MVCC-R1  Only an iterator throws `.paused`, and it does so before advancing, so no key is left half handled.
//          MVCC-R2  A paused read holds no views (borrowed bytes) of B+tree pages or of the index, because other
//                   requests may move that memory.
// READ NEXT  Transactions.swift: executing several operations atomically.

package import Backend
import BoltFile
package import Bytes
import EtcdAPI
package import Identifiers
import Protobuf
package import Work

/// Running totals of a read's output size and memory use, carried from one slice to the next.
struct Tally {
    /// A response with more key-value data than this always counts as long, however much budget is left.
    private static let shortBytes = threshold(128 << 10, atLeast: 0)

    /// How many bytes of output the read may write. Anything beyond that is only measured (Response.swift).
    private var writableBytes = Int.max
    /// The total size of the output so far, whether written or only measured, and that of its largest key-value pair.
    private(set) var byteCount = 0
    private(set) var largestKeyValue = 0
    /// The memory allocated for sorting the current range.
    var allocatedBytes = 0

    /// Creates a tally with no limit on the output.
    init() {}

    /// Creates a tally that allows a kilobyte of output per unit left in `budget`, normally clamped to 8 to 128 KB. The
    /// allowance shrinks with the budget because thousands of requests can arrive in one event loop iteration, and we
    /// can't afford to let them all write the maximum.
    init(within budget: Budget) {
        let kilobytes = min(Self.shortBytes / 1024, max(8, budget.left))
        writableBytes = kilobytes * 1024
    }

    /// Whether all the output so far has fit within the limit, and so has actually been written.
    var isShort: Bool { byteCount <= writableBytes }

    fileprivate mutating func add(_ bytes: Int) {
        byteCount += bytes
        largestKeyValue = max(largestKeyValue, bytes)
    }
}

/// Gives a read metered access to the index, the backend and its output buffer for the duration of one slice.
struct Reader: ~Copyable {
    private let keyValues: Tree
    private(set) var budget: Budget
    /// Work that doesn't add up to a whole unit yet, in bytes. 1,024 bytes make a unit.
    private var fraction = 0
    var tally = Tally()
    var output = ByteBuffer()

    /// With the default budget, the reader never pauses. Writes use that, since their cost is checked before they start
    /// (Costs.swift).
    init(_ backend: borrowing Backend, _ budget: Budget = .unlimited) throws(StoreError) {
        keyValues = try onFile { () throws(BoltError) in try backend.tree(.key) }
        self.budget = budget
    }

    /// Runs `read` until it finishes or pauses, appending its output to `buffer`. A pause is reported as `.unfinished`,
    /// and any other error is rethrown.
    @inline(__always)
    static func runSlice(
        on backend: borrowing Backend, _ budget: inout Budget, _ tally: inout Tally, into buffer: inout ByteBuffer,
        _ read: (inout Reader) throws(StoreError) -> Void
    ) throws(StoreError) -> Completion {
        // Lend the caller's buffer, budget and tally to a new reader, and take them back however the read ends. A pause
        // is thrown like an error, but the output written before it must survive.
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

    // MARK: Charging the budget

    var isSpent: Bool { budget.isSpent }

    /// Charges the budget at the rates listed in the file header. Fractions of a unit carry over to the next call.
    @inline(__always)
    mutating func count(_ units: Int = 0, steps: Int = 0, bytes: Int = 0) {
        fraction += 128 * steps + bytes
        budget.spend(units, bytes: fraction)
        fraction &= 1023
    }

    /// Returns a negative number if `left` sorts before `right`, zero if they're equal, or else a positive number.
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
        // The search compares each end of the range with about twenty keys.
        count(1, bytes: 20 * (key.count + (end.key?.count ?? 0)))
        return index.rows(from: key, to: end)
    }

    /// Returns the put that gave the key in `row` its value as of `revision`, or nil if the key didn't exist then.
    @inline(__always)
    mutating func find(_ row: UInt32, in index: borrowing KeyIndex, at revision: Int64, before sub: Int64 = .max)
        -> FoundChange?
    {
        count(1)
        return index.table.find(row, at: revision, before: sub)
    }

    // MARK: The backend

    /// Looks up a put in the backend by its revision. Returns the encoded key-value pair as a view into a B+tree page,
    /// which must not be kept across a pause (MVCC-R2).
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

    /// Reads a key-value pair without charging the budget. Turning on tracing must not change where a read pauses.
    mutating func uncountedKeyValue(_ put: FoundChange) throws(StoreError) -> KeyValue.View {
        let before = budget
        defer { budget = before }
        return try keyValue(put)
    }

    /// Returns the key's create revision and version as of `put`. This costs a backend lookup if the key has been
    /// overwritten or deleted since then, because the index only has these for its current value.
    mutating func numbers(of put: FoundChange) throws(StoreError) -> (created: Int64, version: Int64) {
        if put.isNewest { return (put.created, put.version) }
        let keyValue = try keyValue(put)
        return (keyValue.createRevision.rawValue, keyValue.version)
    }

    /// Returns a put's lease ID, or 0 if it has none. The index only knows whether there is one, not which.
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

    /// Adds a field's size to the tally, and returns whether the caller should write it. Once the response outgrows the
    /// tally's limit, fields are only measured, so there's no copying to charge for.
    @inline(__always)
    private mutating func mayWrite(_ bytes: Int) -> Bool {
        tally.add(bytes)
        if tally.isShort { count(bytes: bytes) }
        return tally.isShort
    }
}

extension Store {
    /// Returns the encoded key-value pair for `key` at `revision`, as a view into a B+tree page. Returns nil if the key
    /// didn't exist then or the revision has been compacted.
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
