// EntryEffects.swift: what a log entry may have read and changed, judging only by its request.
//
// The Raft log contains requests rather than results. It doesn't say which branch a transaction took, or which revision
// a put received. Finding that out takes a replay against the store as it was at the time, which salvage may not have.
// But the request alone tells us which keys and leases could be affected, and that's enough to cross-check a database
// and to warn about the right keys.
//
// READ NEXT  LogSummary.swift

internal import Apply
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import Protobuf
internal import RaftMessages

/// A single key or a range of keys, as given in a request.
struct KeySpan: Hashable {
    let key: ByteSlice
    /// The exclusive end of the range. It's empty for a single key, and one zero byte for a range with no upper bound.
    var end = ByteSlice()

    var isSingleKey: Bool { end.isEmpty }

    func contains(_ candidate: ByteView) -> Bool {
        if isSingleKey { return candidate == key.view }
        return candidate >= key.view && (end == [0] || candidate < end.view)
    }
}

/// The possible effects of one log entry, and what they depend on.
struct EntryEffects {
    /// A put or deletion that the entry may have executed.
    struct Write {
        let keys: KeySpan
        /// Nil for a deletion.
        let put: PutRequest?
        /// Whether the write stands alone or is directly in the outermost transaction's success branch.
        let isInSuccessBranch: Bool
    }

    let index: LogIndex
    let kind: Command.Kind
    /// Whether the request came from an authenticated user.
    let hasUser: Bool
    /// The writes in every branch, including those in nested transactions.
    private(set) var writes: [Write] = []
    /// The keys that the outcome depends on: those in comparisons, and those whose value or lease a put keeps.
    private(set) var comparedKeys: [KeySpan] = []
    private(set) var comparisons: [Compare] = []
    /// Whether the entry reads at a specific revision, which fails if that revision is compacted or in the future.
    private(set) var readsRevision = false
    private(set) var leaseGrant: LeaseGrantRequest?
    private(set) var revokedLease: LeaseID?
    /// Whether the entry changes auth data or alarms, which determine whether later entries are rejected.
    private(set) var changesAuthOrAlarms = false

    var puts: [PutRequest] { writes.compactMap(\.put) }
    /// The leases that the puts attach their keys to.
    var leases: [LeaseID] { puts.map(\.lease).filter { $0 != .none } }
    /// Whether the entry may change keys. Revoking a lease counts, since that deletes the keys attached to it.
    var mayWrite: Bool { !writes.isEmpty || revokedLease != nil }
    /// Whether the outcome depends on the store's keys or revisions.
    var isConditional: Bool { !comparedKeys.isEmpty || readsRevision }

    /// Returns nil if the entry's request can't be decoded.
    init?(_ entry: Entry) {
        // The command points into the entry's bytes.
        defer { withExtendedLifetime(entry) {} }
        guard let command = try? Command(entry) else { return nil }
        index = entry.index
        kind = command.kind
        hasUser = !command.user.isEmpty

        do throws(StopReason) {
            switch kind {
            case .put: add(.requestPut(try command.request(PutRequest.self)), isInSuccessBranch: true)
            case .deleteRange:
                add(.requestDeleteRange(try command.request(DeleteRangeRequest.self)), isInSuccessBranch: true)
            case .txn: add(try command.request(TxnRequest.self), isOutermost: true)
            case .leaseGrant: leaseGrant = try command.request(LeaseGrantRequest.self)
            case .leaseRevoke: revokedLease = command.revokedLease
            case .alarm: changesAuthOrAlarms = try command.request(AlarmRequest.self).action != .get
            default: changesAuthOrAlarms = kind.changesAuth
            }
        } catch { return nil }
    }

    /// Adds both of a transaction's branches, since we can't tell which one ran.
    private mutating func add(_ txn: TxnRequest, isOutermost: Bool) {
        comparisons += txn.compare
        comparedKeys += txn.compare.map { KeySpan(key: $0.key, end: $0.rangeEnd) }
        for operation in txn.success { add(operation.request, isInSuccessBranch: isOutermost) }
        for operation in txn.failure { add(operation.request, isInSuccessBranch: false) }
    }

    private mutating func add(_ request: RequestOp.Request?, isInSuccessBranch: Bool) {
        switch request {
        case .requestPut(let put):
            writes.append(Write(keys: KeySpan(key: put.key), put: put, isInSuccessBranch: isInSuccessBranch))
            if put.keepsValueOrLease { comparedKeys.append(KeySpan(key: put.key)) }
        case .requestDeleteRange(let deletion):
            let keys = KeySpan(key: deletion.key, end: deletion.rangeEnd)
            writes.append(Write(keys: keys, put: nil, isInSuccessBranch: isInSuccessBranch))
        case .requestTxn(let nested):
            add(nested, isOutermost: false)
        case .requestRange(let range):
            if range.revision != .zero { readsRevision = true }
        case nil: break
        }
    }
}

extension PutRequest {
    /// Whether this is a partial put, which reuses the key's current value or lease instead of supplying its own.
    var keepsValueOrLease: Bool { ignoreValue || ignoreLease }
}

extension Command.Kind {
    /// Whether the command changes users or roles, or turns auth on or off.
    var changesAuth: Bool {
        guard isAuth else { return false }
        let readOnly: [Self] = [.authenticate, .authStatus, .authUserGet, .authUserList, .authRoleGet, .authRoleList]
        return !readOnly.contains(self)
    }
}
