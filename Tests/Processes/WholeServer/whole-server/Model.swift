// Model.swift: what each entry of the log should do, written as plainly as possible.
//
// Members that share a mistake agree with each other, so comparing them is not enough. This is a second state machine,
// which shares no code with the real one. It has no index, file, slices or jobs: only dictionaries, which it copies.
//
// READ NEXT  ModelKeys.swift

import Bytes
import EtcdAPI
import Identifiers
import Protobuf

typealias Command = InternalRaftRequest.Command

/// The parts of a response that the model predicts.
enum Reply: Equatable {
    case keys(ResponseOp.Response)
    case lease(ttl: Int64)
    case alarms(Set<AlarmMember>)
    case names([String])
    case permissions(Set<AuthPermission>)
    case authStatus(isEnabled: Bool, revision: UInt64)
    case done
}

/// The replicated state after one entry.
struct Model {
    var keys = ModelKeys()
    var users = ModelUsers()
    var members = ModelMembers()
    /// The TTL of each lease.
    private(set) var leases: [LeaseID: Int64] = [:]
    private(set) var alarms: Set<AlarmMember> = []

    /// Applies a command to a copy, and only keeps the copy on success, so a rejected command changes nothing.
    mutating func apply(_ command: Command, from caller: RequestHeader) -> Result<Reply, APIError> {
        var next = self
        let result = Result { () throws(APIError) in
            try checkAlarms(for: command)
            if users.isEnabled { try users.check(command, from: caller, keys) }
            return try next.execute(command)
        }
        if case .success = result { self = next }
        return result
    }

    /// A CORRUPT alarm blocks all the commands listed here. NOSPACE only blocks those that add data.
    private func checkAlarms(for command: Command) throws(APIError) {
        var needsSpace = command.operation?.puts.isEmpty == false
        switch command {
        case .leaseGrant: needsSpace = true
        case .put, .txn, .deleteRange, .compaction, .leaseRevoke: break
        default: return
        }
        if alarms.contains(where: { $0.alarm == .corrupt }) { throw .corrupt }
        if needsSpace, !alarms.isEmpty { throw .noSpace }
    }

    private mutating func execute(_ command: Command) throws(APIError) -> Reply {
        if let operation = command.operation { return .keys(try keys.execute(operation, leases: Set(leases.keys))) }
        switch command {
        case .compaction(let request): try keys.compact(at: request.revision)
        case .leaseGrant(let request):
            // This is etcd's maximum TTL in seconds. The minimum is 2 with the default election timeout.
            guard request.ttl <= 9_000_000_000 else { throw .leaseTTLTooLarge }
            guard leases[request.id] == nil else { throw .leaseExists }
            leases[request.id] = max(request.ttl, 2)
            return .lease(ttl: max(request.ttl, 2))
        case .leaseRevoke(let request):
            guard leases.removeValue(forKey: request.id) != nil else { throw .leaseNotFound }
            keys.deleteKeys(of: request.id)
        case .alarm(let request): return .alarms(execute(request))
        default: return try users.execute(command)
        }
        return .done
    }

    /// Returns the alarms that were raised, cleared or listed.
    private mutating func execute(_ request: AlarmRequest) -> Set<AlarmMember> {
        let alarm = AlarmMember(memberID: request.memberID, alarm: request.alarm)
        switch request.action {
        case .activate: return [alarms.insert(alarm).memberAfterInsert]
        case .deactivate: return alarms.remove(alarm).map { [$0] } ?? []
        default: return alarms.filter { request.alarm == .noAlarm || $0.alarm == request.alarm }
        }
    }
}

// MARK: From calls to commands, and from responses to replies

extension Command {
    /// Nil for a request that the model does not know, or that a member changes before it proposes it.
    init?(_ request: any UnaryRequest) {
        switch request {
        case let request as RangeRequest: self = .range(request)
        case let request as PutRequest: self = .put(request)
        case let request as DeleteRangeRequest: self = .deleteRange(request)
        case let request as TxnRequest: self = .txn(request)
        case let request as CompactionRequest: self = .compaction(request)
        case let request as LeaseGrantRequest where request.id != .none: self = .leaseGrant(request)
        case let request as LeaseRevokeRequest: self = .leaseRevoke(request)
        case let request as AlarmRequest: self = .alarm(request)
        case let request as AuthStatusRequest: self = .authStatus(request)
        case let request as AuthUserDeleteRequest: self = .authUserDelete(request)
        case let request as AuthUserGetRequest: self = .authUserGet(request)
        case let request as AuthUserListRequest: self = .authUserList(request)
        case let request as AuthUserGrantRoleRequest: self = .authUserGrantRole(request)
        case let request as AuthUserRevokeRoleRequest: self = .authUserRevokeRole(request)
        case let request as AuthRoleAddRequest: self = .authRoleAdd(request)
        case let request as AuthRoleDeleteRequest: self = .authRoleDelete(request)
        case let request as AuthRoleGetRequest: self = .authRoleGet(request)
        case let request as AuthRoleListRequest: self = .authRoleList(request)
        case let request as AuthRoleGrantPermissionRequest: self = .authRoleGrantPermission(request)
        case let request as AuthRoleRevokePermissionRequest: self = .authRoleRevokePermission(request)
        default: return nil
        }
    }

    /// Nil unless it reads or writes keys.
    var operation: RequestOp.Request? {
        switch self {
        case .range(let request): .requestRange(request)
        case .put(let request): .requestPut(request)
        case .deleteRange(let request): .requestDeleteRange(request)
        case .txn(let request): .requestTxn(request)
        default: nil
        }
    }
}

extension Reply {
    private init(_ keys: ResponseOp.Response) { self = .keys(keys.withPlainHeaders) }

    init(_ response: any WireMessage) {
        switch response {
        case let response as RangeResponse: self = .init(.responseRange(response))
        case let response as PutResponse: self = .init(.responsePut(response))
        case let response as DeleteRangeResponse: self = .init(.responseDeleteRange(response))
        case let response as TxnResponse: self = .init(.responseTxn(response))
        case let response as LeaseGrantResponse: self = .lease(ttl: response.ttl)
        case let response as AlarmResponse: self = .alarms(Set(response.alarms))
        case let response as AuthUserGetResponse: self = .names(response.roles)
        case let response as AuthUserListResponse: self = .names(response.users)
        case let response as AuthRoleListResponse: self = .names(response.roles)
        case let response as AuthRoleGetResponse: self = .permissions(Set(response.perm))
        case let response as AuthStatusResponse:
            self = .authStatus(isEnabled: response.enabled, revision: response.authRevision)
        default: self = .done
        }
    }
}

extension ResponseOp.Response {
    var revision: Revision {
        let header =
            switch self {
            case .responseRange(let response): response.header
            case .responsePut(let response): response.header
            case .responseDeleteRange(let response): response.header
            case .responseTxn(let response): response.header
            }
        return header?.revision ?? .zero
    }

    /// The response with only the revision in its headers. The model can't predict the member or its term.
    fileprivate var withPlainHeaders: Self {
        let header = ResponseHeader(revision: revision)
        switch self {
        case .responseRange(let range):
            return .responseRange(RangeResponse(header: header, kvs: range.kvs, more: range.more, count: range.count))
        case .responsePut(let put): return .responsePut(PutResponse(header: header, prevKV: put.prevKV))
        case .responseDeleteRange(let deletion):
            return .responseDeleteRange(
                DeleteRangeResponse(header: header, deleted: deletion.deleted, prevKVs: deletion.prevKVs))
        case .responseTxn(let txn):
            let responses = txn.responses.map { ResponseOp(response: $0.response?.withPlainHeaders) }
            return .responseTxn(TxnResponse(header: header, succeeded: txn.succeeded, responses: responses))
        }
    }
}
