// Records.swift: a collection of users or roles, sorted by name.
//
// We need to look records up by name and list them in order. A single sorted array could do both, but every insertion
// would shift all the records after it. So we split the array into short chunks, much like the leaves of a B+tree, and
// an insertion only shifts records within one chunk:
//
//     [ alice bob carol ]  [ dave erin ]  [ frank grace heidi ivan ]          a full chunk is split into two
//
// READ NEXT  Tokens.swift

internal import Bytes
internal import Work

/// A user or a role.
protocol AuthRecord {
    var name: ByteSlice { get }
}

/// A sorted map from names to records.
struct Records<Record: AuthRecord> {
    /// Where a record is stored. Adding or removing any record invalidates it.
    struct Position {
        fileprivate var chunk = 0
        fileprivate var index = 0
    }

    /// The maximum number of records in a chunk.
    private let chunkSize = threshold(256, atLeast: 2)
    /// Chunks are never empty, because lookups rely on each one's first name.
    private var chunks: [[Record]] = []
    private(set) var count = 0

    /// Returns where the named record is, or where it would be inserted. There must be at least one chunk.
    private func position(for name: ByteView) -> Position {
        // Binary search for the last chunk that starts at or before `name`, then search within that chunk. A name that
        // sorts before every record belongs in the first chunk.
        let chunk = max(0, chunks.countLeading { $0[0].name.view <= name } - 1)
        return Position(chunk: chunk, index: chunks[chunk].countLeading { $0.name.view < name })
    }

    func find(_ name: ByteView) -> Position? {
        guard !chunks.isEmpty else { return nil }
        let position = position(for: name)
        guard position.index < chunks[position.chunk].count, self[position].name.view == name else { return nil }
        return position
    }

    subscript(name: ByteView) -> Record? { find(name).map { self[$0] } }

    subscript(position: Position) -> Record {
        _read { yield chunks[position.chunk][position.index] }
        _modify { yield &chunks[position.chunk][position.index] }
    }

    /// A snapshot of all the records in name order. It's safe to modify the collection while iterating over it.
    var all: some Sequence<Record> { chunks.joined() }

    mutating func update(_ name: ByteView, _ change: (inout Record) -> Void) {
        if let position = find(name) { change(&self[position]) }
    }

    /// Adds a record, or replaces the one with the same name.
    mutating func insert(_ record: Record) {
        if let position = find(record.name.view) {
            self[position] = record
            return
        }
        count += 1
        guard !chunks.isEmpty else { return chunks.append([record]) }
        let position = position(for: record.name.view)
        chunks[position.chunk].insert(record, at: position.index)

        // If the chunk has overflowed, split it in half so that insertions stay cheap.
        guard chunks[position.chunk].count > chunkSize else { return }
        let full = chunks[position.chunk]
        let half = chunkSize / 2
        chunks.replaceSubrange(position.chunk...position.chunk, with: [Array(full[..<half]), Array(full[half...])])
    }

    mutating func remove(_ name: ByteView) {
        guard let position = find(name) else { return }
        count -= 1
        chunks[position.chunk].remove(at: position.index)

        // Drop an empty chunk, since it has no first name to search by. Unlike a B+tree, we don't merge small ones.
        if chunks[position.chunk].isEmpty { chunks.remove(at: position.chunk) }
    }
}

extension Array {
    /// Counts the elements that satisfy a predicate, using binary search. They must all come before the elements that
    /// don't, so the result is also the index of the first one that fails (the partition point).
    func countLeading(where passes: (Element) -> Bool) -> Int {
        // Everything before `low` passes and everything from `high` on fails. Halve the gap until the two meet.
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if passes(self[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
