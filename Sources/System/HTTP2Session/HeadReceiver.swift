// HeadReceiver.swift: builds HTTP/2 header lists, with a cache for those that a client sends repeatedly.
//
// A client sends thousands of requests with nearly the same header list (the head): the same method, host and content
// type. HPACK compresses each such field to one byte, but copying, validating and parsing eight fields per request
// still took a seventh of a small read's time. So a session caches its latest valid heads. It guesses that the next
// head is one of them, and compares each arriving field with the cached field at the same position:
//
//     cached      :method POST | :scheme http | :path /a | te trailers
//     arriving    :method POST | :scheme http | :path /a | te trailers       equal to the end: use the cached list
//     arriving    :method POST | :scheme http | :path /b | ...
//                                               ^ first difference: continue with another cached head that has the same
//                                                 fields up to and including this one. Without such a head, copy the
//                                                 equal part in one piece, and the remaining fields one by one.
//
// Sharing a head is safe, because everything cached with it (its validity, and the values that gRPC parsed) depends
// only on its bytes, and we compare them all. A shared list mustn't change, so `HeaderList.append` traps on one.
//
// COST     A cached head: about twelve instructions per field. A session caches four heads with lists of at most 1 KiB
//          each, and none while its connection is idle (`trim`).
// SHOWN BY  HeadReceiverTests
// READ NEXT  SessionMemory.swift

internal import Bytes
internal import CNGHTTP2

/// A head as a `HeaderList`, together with the nghttp2 objects that contain its fields.
///
/// SAFETY (`@safe`): `references` has capacity for `maxFields` entries, of which `count` are initialized. Each entry
/// holds one reference to each of its objects, retained in `retainField` and released in `releaseFields`. Releasing may
/// free an object with nghttp2's allocator, so the allocator must outlive this object. The session ensures this in its
/// `deinit`.
@safe
final class ReceivedHead {
    /// The objects of one field, and the offset in the list at which the field ends.
    ///
    /// Comparing these objects is fast. nghttp2 stores each name and each value in an immutable, reference-counted
    /// object, and a field from HPACK's table is the same object every time. We retain the objects of cached heads, so
    /// equal addresses mean equal bytes. If the addresses differ, as for a path that the client does not put into the
    /// table, the bytes are compared.
    @unsafe
    struct FieldReference {
        var name: OpaquePointer
        var value: OpaquePointer
        var end: Int
    }

    /// Heads with more fields are not cached.
    private static let maxFields = 32
    private(set) var list = HeaderList()
    private(set) var references: UnsafeMutablePointer<FieldReference>
    private(set) var count = 0

    // SAFETY: freed only in `deinit`.
    init() { unsafe references = .allocate(capacity: Self.maxFields) }

    deinit {
        releaseFields()
        // SAFETY: allocated in `init`. The objects in the entries were released above.
        unsafe references.deallocate()
    }

    /// Whether the head can be cached: we've retained all its fields, and its list is small.
    var isCacheable: Bool { count == list.count && list.isSmall }

    /// The size of the first `fields` fields in the list, in bytes.
    func end(of fields: Int) -> Int {
        precondition(fields <= count, "\(fields) of \(count) fields")
        // SAFETY: the check above ensures that this entry is initialized.
        return fields == 0 ? 0 : unsafe references[fields - 1].end
    }

    /// Appends a field.
    ///
    /// SAFETY: both objects must exist until this method returns.
    @unsafe
    func add(_ name: OpaquePointer, _ value: OpaquePointer) {
        // SAFETY: as above. The list copies the bytes.
        unsafe list.append(name: bytes(of: name), value: bytes(of: value))
        unsafe retainField(name, value, end: list.usedBytes)
    }

    /// SAFETY: both objects must exist. This method retains them.
    @unsafe
    private func retainField(_ name: OpaquePointer, _ value: OpaquePointer, end: Int) {
        guard count < Self.maxFields else { return }
        unsafe nghttp2_rcbuf_incref(name)
        unsafe nghttp2_rcbuf_incref(value)
        unsafe (references + count).initialize(to: FieldReference(name: name, value: value, end: end))
        count += 1
    }

    /// Appends the first fields of another head.
    func add(first fields: Int, of other: ReceivedHead) {
        list.append(firstOf: other.list, bytes: other.end(of: fields), fields: fields)
        // SAFETY: `end` has checked that these entries are initialized. `other` retains their objects.
        for index in 0..<fields {
            let reference = unsafe other.references[index]
            unsafe self.retainField(reference.name, reference.value, end: reference.end)
        }
    }

    /// Empties the head. If its list is large or still referenced elsewhere, a list from `spare` replaces it.
    func clear(_ spare: () -> HeaderList) {
        releaseFields()
        if isKnownUniquelyReferenced(&list), list.isSmall { list.removeAll() } else { list = spare() }
    }

    private func releaseFields() {
        for index in 0..<count {
            // SAFETY: the entry is initialized, and we hold one reference to each object.
            unsafe nghttp2_rcbuf_decref(references[index].name)
            unsafe nghttp2_rcbuf_decref(references[index].value)
        }
        count = 0
    }
}

/// The bytes of an nghttp2 object.
///
/// SAFETY: the result is valid as long as the object is retained.
@unsafe
private func bytes(of object: OpaquePointer) -> ByteView {
    let vector = unsafe nghttp2_rcbuf_get_buf(object)
    guard let base = unsafe vector.base else { return ByteView() }
    return unsafe ByteView(unsafeStart: base, count: vector.len)
}

/// Builds the header lists of a session, one header block at a time.
///
/// SAFETY (`@safe`): `latest` and `guess` refer to elements of `cache`, which retains them. `references` are the
/// entries of `guess`, of which `guessFieldCount` are initialized. `cache` changes only between header blocks, when
/// there is no guess.
@safe
struct HeadReceiver {
    /// The number of cached heads. Most clients use only a few kinds of requests.
    private static let maxCachedHeads = 4
    /// The maximum number of empty lists kept for reuse.
    private static let maxSpareLists = 16

    /// The maximum size of a header list, as defined by `HeaderList.listBytes`.
    private let limit: Int
    private var cache: [ReceivedHead] = []
    /// The index of the cached head to replace next.
    private var oldest = 0
    /// The cached head that was used last. The next header block is first compared with it.
    private var latest: Unmanaged<ReceivedHead>?

    /// The cached head that equals the current header block so far.
    private var guess: Unmanaged<ReceivedHead>?
    /// The guess's fields and their number, copied here for the fast path in `add`.
    private var references: UnsafeMutablePointer<ReceivedHead.FieldReference>?
    private var guessFieldCount = 0
    /// How many of the current block's fields have matched so far.
    private var matchedFields = 0
    /// The current head if it differs from all cached ones. Reused if it does not become a cached head itself.
    private var newHead = ReceivedHead()
    /// Whether fields are added to `newHead`. If this is false and there is no guess, the rest of the block is
    /// discarded.
    private var isBuilding = false
    /// Empty lists kept for reuse.
    private var spareLists: [HeaderList] = []

    init(limit: Int) { self.limit = limit }

    /// Starts a header block. Blocks never overlap on a connection (RFC 9113, 4.3).
    mutating func begin() {
        matchedFields = 0
        isBuilding = false
        // SAFETY: `latest` is in `cache`.
        if let latest = unsafe latest { unsafe setGuess(latest) } else { startBuilding() }
    }

    /// Discards the current header block.
    mutating func drop() {
        isBuilding = false
        clearGuess()
    }

    /// SAFETY: `head` must be in `cache`.
    @unsafe
    private mutating func setGuess(_ head: Unmanaged<ReceivedHead>) {
        unsafe guess = head
        unsafe references = head._withUnsafeGuaranteedRef { unsafe $0.references }
        guessFieldCount = unsafe head._withUnsafeGuaranteedRef { $0.count }
    }

    private mutating func clearGuess() {
        unsafe guess = nil
        unsafe references = nil
        guessFieldCount = 0
    }

    private mutating func startBuilding() {
        newHead.clear { spareLists.popLast() ?? HeaderList() }
        isBuilding = true
    }

    /// Adds a field to the current block. If the block becomes too large, the rest is discarded.
    ///
    /// SAFETY: both objects must exist until this method returns.
    @unsafe @inline(__always)
    mutating func add(_ name: OpaquePointer, _ value: OpaquePointer) {
        // Fast path: this is the field that the guess predicts, so there's nothing to copy.
        // SAFETY: `guessFieldCount` entries are initialized. Without a guess, `guessFieldCount` is 0.
        if matchedFields < guessFieldCount, let reference = unsafe references?[matchedFields],
            unsafe reference.name == name,
            unsafe reference.value == value || bytes(of: reference.value) == bytes(of: value)
        {
            matchedFields += 1
        } else {
            unsafe addUnexpected(name, value)
        }
    }

    /// Adds a field that is not the expected one, or whose name is stored in another object.
    @unsafe @inline(never)
    private mutating func addUnexpected(_ name: OpaquePointer, _ value: OpaquePointer) {
        // SAFETY: `guess` is in `cache`, which does not change here.
        let isCached = unsafe guess?._withUnsafeGuaranteedRef { guessed in
            unsafe findMatch(from: guessed, with: bytes(of: name), bytes(of: value))
        }
        if isCached == true { return }
        // No cached head matches. Copy the field, unless we're discarding this block.
        guard isBuilding else { return }
        unsafe newHead.add(name, value)
        if newHead.list.listBytes > limit { drop() }
    }

    /// Returns whether a cached head equals the block so far, including this field. That head becomes the guess. If no
    /// cached head does, the equal part is copied to `newHead`.
    private mutating func findMatch(from guessed: ReceivedHead, with name: ByteView, _ value: ByteView) -> Bool {
        let position = guessed.end(of: matchedFields)
        // If the guess has a different field here, look for a cached head with the same prefix that has this one.
        if guessed.list.nextOffset(after: position, ifFieldIs: name, value) == nil {
            let other = cache.first { $0.list.continues(like: guessed.list, to: position, with: name, value) }
            guard let other else {
                diverge(from: guessed)
                return false
            }
            // SAFETY: `other` is in `cache`.
            unsafe setGuess(.passUnretained(other))
        }
        matchedFields += 1
        return true
    }

    /// Stops comparing, because the block differs from all cached heads.
    private mutating func diverge(from head: ReceivedHead) {
        startBuilding()
        newHead.add(first: matchedFields, of: head)
        clearGuess()
    }

    /// Ends the block and returns its list. Returns nil if it was too large.
    mutating func finish() -> HeaderList? {
        // SAFETY: `guess` is in `cache`.
        if let head = unsafe guess?.takeUnretainedValue() {
            // It's only a cache hit if the block has all of the guess's fields. If it ended early, copy that prefix.
            if matchedFields == guessFieldCount {
                unsafe latest = guess
                clearGuess()
                head.list.isRepeated = true
                return head.list
            }
            diverge(from: head)
        }
        defer { isBuilding = false }
        return isBuilding ? newHead.list : nil
    }

    // MARK: Caching

    /// Caches the head that `finish` returned last, which was found valid.
    ///
    /// Heads that change, for example with `grpc-timeout: 4999874u`, are copied and validated each time. They are
    /// cached too, because the session cannot know that they will not return. Each replaces the oldest cached head.
    mutating func remember(_ list: HeaderList, _ validity: HeadValidity) {
        guard list.validity == nil, newHead.list === list, newHead.isCacheable else { return }
        list.validity = validity
        // SAFETY: the next lines add `newHead` to `cache`.
        unsafe latest = .passUnretained(newHead)
        if cache.count < Self.maxCachedHeads {
            cache.append(newHead)
            newHead = ReceivedHead()
        } else {
            swap(&newHead, &cache[oldest])
            oldest = (oldest + 1) % Self.maxCachedHeads
        }
    }

    /// Keeps a list for reuse, unless there are other references to it.
    mutating func recycle(_ list: consuming HeaderList) {
        guard spareLists.count < Self.maxSpareLists, isKnownUniquelyReferenced(&list), list.isSmall else { return }
        list.removeAll()
        spareLists.append(list)
    }

    /// Frees all cached heads and lists, and releases all nghttp2 objects. Discards the current header block.
    mutating func trim() {
        drop()
        // SAFETY: cleared before `cache` is.
        unsafe latest = nil
        cache = []
        oldest = 0
        spareLists = []
        newHead = ReceivedHead()
    }
}
