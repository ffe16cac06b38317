// EntryEffects.swift: what an entry may have done, without knowing the store.
//
// The log contains requests, not results. It does not say which branch a transaction has taken, or which revision a put
// has got. Where we cannot apply an entry, we can still list the keys that it may have changed.
//
// READ NEXT  LogAlignment.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import Protobuf
internal import RaftMessages
internal import StateMachine

/// The keys of a request.
struct KeySpan: Hashable {
    let key: ByteSlice
    var end = ByteSlice()

    var isSingleKey: Bool { end.isEmpty }

    func contains(_ candidate: ByteView) -> Bool {
        if isSingleKey { return candidate == key.view }
        return candidate >= key.view && (end == [0] || candidate < end.view)
    }
}

struct EntryEffects {
    struct Write {
        let keys: KeySpan
        /// Nil for a deletion.
        let put: PutRequest?
        /// Whether it is executed if the comparisons of the outermost transaction are true, and only then.
        let isInSuccessBranch: Bool
    }

    let index: LogIndex
    let kind: Command.Kind
    let hasUser: Bool
    /// Those of all branches.
    private(set) var writes: [Write] = []
    /// Including the keys that a put reads to keep their value or lease.
    private(set) var comparedKeys: [KeySpan] = []
    private(set) var comparisons: [Compare] = []
    /// Whether it reads at a revision, which fails if that is compacted or in the future.
    private(set) var readsRevision = false
    private(set) var leaseGrant: LeaseGrantRequest?
    private(set) var revokedLease: LeaseID?
    /// Whether it changes users, roles or alarms, which decide whether later entries are rejected.
    private(set) var changesAuthOrAlarms = false

    var puts: [PutRequest] { writes.compactMap(\.put) }
    /// The leases that the puts attach their keys to.
    var leases: [LeaseID] { puts.map(\.lease).filter { $0 != .none } }
    /// Whether the entry may change keys. Revoking a lease counts, since that deletes the keys attached to it.
    var mayWrite: Bool { !writes.isEmpty || revokedLease != nil }
    /// Whether the outcome depends on the store's keys or revisions.
    var isConditional: Bool { !comparedKeys.isEmpty || readsRevision }

    init?(_ entry: Entry) {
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
