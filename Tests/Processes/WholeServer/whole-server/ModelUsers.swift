// ModelUsers.swift: the users, roles and permissions of the model.
//
// READ NEXT  ModelMembers.swift

import Bytes
import EtcdAPI
import Identifiers

struct ModelUsers {
    private(set) var isEnabled = false
    /// The auth revision, which counts changes. Requests authorized at an older one are rejected.
    private(set) var revision: UInt64 = 1
    /// The roles of each user, and the permissions of each role.
    private(set) var users: [String: Set<String>] = [:]
    private(set) var roles: [String: Set<AuthPermission>] = [:]
    /// The cluster version, such as "3.7.0". Empty for 3.5, whose entries the model does not read.
    private var version = ""

    // MARK: Permissions

    /// Throws unless the caller may execute the command. Assumes that auth is enabled.
    func check(_ command: Command, from caller: RequestHeader, _ keys: ModelKeys) throws(APIError) {
        let isRoot = users[caller.username]?.contains("root") ?? false
        /// Using or revoking a lease takes write permission for every key attached to it.
        func checkKeys(of leases: [LeaseID]) throws(APIError) {
            for key in leases.filter({ $0 != .none }).flatMap(keys.keys) where !isRoot {
                try check(caller, .write, key)
            }
        }
        if let operation = command.operation {
            for part in operation.all { try check(part, from: caller) }
            return try checkKeys(of: operation.puts.map(\.lease))
        }

        // Users may look up themselves and their own roles. Anything that isn't listed here needs the root role.
        switch command {
        case .leaseRevoke(let request): try checkKeys(of: [request.id])
        case .authUserGet(let request) where request.name == caller.username: break
        case .authRoleGet(let request) where users[caller.username]?.contains(request.role) == true: break
        case .authStatus where version >= "3.7": break
        case .authenticate, .compaction, .leaseGrant, .leaseCheckpoint, .alarm: break
        case .v2, .clusterVersionSet, .clusterMemberAttrSet: break
        default: if !isRoot { throw caller.username.isEmpty ? .userEmpty : .permissionDenied }
        }
    }

    /// Checks a single operation. For a transaction, that covers its comparisons but not its branches.
    private func check(_ operation: RequestOp.Request, from caller: RequestHeader) throws(APIError) {
        switch operation {
        case .requestRange(let range): try check(caller, .read, range.key, range.rangeEnd)
        case .requestPut(let put):
            try check(caller, .write, put.key)
            if put.prevKV { try check(caller, .read, put.key) }
        case .requestDeleteRange(let deletion):
            try check(caller, .write, deletion.key, deletion.rangeEnd)
            if deletion.prevKV { try check(caller, .read, deletion.key, deletion.rangeEnd) }
        case .requestTxn(let txn):
            if (1..<revision).contains(caller.authRevision) { throw .authOldRevision }
            for compare in txn.compare { try check(caller, .read, compare.key, compare.rangeEnd) }
        }
    }

    private func check(
        _ caller: RequestHeader, _ access: AuthPermission.Kind, _ key: ByteSlice, _ end: ByteSlice = ByteSlice()
    ) throws(APIError) {
        if caller.authRevision == 0 { throw .userEmpty }
        if caller.authRevision < revision { throw .authOldRevision }
        let callerRoles = users[caller.username] ?? []
        if callerRoles.contains("root") { return }
        let granted = callerRoles.flatMap { roles[$0] ?? [] }.filter { [access, .readwrite].contains($0.permType) }

        // Several permissions may cover the range together. A gap could only start at the range's first key or where a
        // permission ends, so it's enough to check that those keys are covered.
        let ends = granted.map { $0.rangeEnd.isEmpty ? ByteSlice($0.key.array + [0]) : $0.rangeEnd }
        for boundary in [key] + ends.filter({ $0.isIn(key, end) }) {
            if !granted.contains(where: { boundary.isIn($0.key, $0.rangeEnd) }) { throw .permissionDenied }
        }
    }

    // MARK: Commands

    /// Executes an auth command or records the cluster version. Ignores all other commands.
    mutating func execute(_ command: Command) throws(APIError) -> Reply {
        switch command {
        case .authStatus: return .authStatus(isEnabled: isEnabled, revision: revision)
        case .authUserList: return .names(users.keys.sorted())
        case .authRoleList: return .names(roles.keys.sorted())
        case .authUserGet(let request): return .names(try user(request.name).sorted())
        case .authRoleGet(let request):
            let granted = try role(request.role)
            let hasEverything = request.role == "root" && version >= "3.6"
            return .permissions(hasEverything ? [AuthPermission(permType: .readwrite, rangeEnd: [0])] : granted)
        case .clusterVersionSet(let request): version = request.ver
        case .authEnable:
            guard let root = users["root"] else { throw .rootUserNotExist }
            guard root.contains("root") else { throw .rootRoleNotGranted }
            isEnabled = true
        // Root can't be locked out while auth is enabled.
        case .authUserDelete(.init(name: "root")) where isEnabled, .authRoleDelete(.init(role: "root")) where isEnabled,
            .authUserRevokeRole(.init(name: "root", role: "root")) where isEnabled:
            throw .invalidAuthManagement
        case .authUserAdd(let request) where request.name.isEmpty: throw .userEmpty
        case .authRoleAdd(let request) where request.name.isEmpty: throw .roleEmpty
        case .authRoleGrantPermission(let request) where request.perm == nil: throw .permissionNotGiven
        default: if try change(command) { revision += 1 }
        }
        return .done
    }

    /// Applies a change to users or roles. Returns whether it advances the auth revision.
    private mutating func change(_ command: Command) throws(APIError) -> Bool {
        switch command {
        case .authDisable: return exchange(&isEnabled, with: false)
        case .authUserAdd(let request): if users.updateValue([], forKey: request.name) != nil { throw .userExists }
        case .authUserDelete(let request): if users.removeValue(forKey: request.name) == nil { throw .userNotFound }
        case .authUserChangePassword(let request): _ = try user(request.name)
        case .authUserGrantRole(let request):
            _ = try user(request.user)
            if request.role != "root" { _ = try role(request.role) }
            return users[request.user]!.insert(request.role).inserted
        case .authUserRevokeRole(let request):
            guard try user(request.name).contains(request.role) else { throw .roleNotGranted }
            users[request.name]?.remove(request.role)
        case .authRoleAdd(let request): if roles.updateValue([], forKey: request.name) != nil { throw .roleExists }
        case .authRoleDelete(let request):
            if roles.removeValue(forKey: request.role) == nil { throw .roleNotFound }
            users = users.mapValues { $0.subtracting([request.role]) }
        case .authRoleGrantPermission(let request):
            // The clients never grant two ranges that begin at the same key.
            roles[request.name] = try role(request.name).filter { $0.key != request.perm?.key }.union([request.perm!])
        case .authRoleRevokePermission(let request):
            let rest = try role(request.role).filter { ($0.key, $0.rangeEnd) != (request.key, request.rangeEnd) }
            if roles.updateValue(rest, forKey: request.role) == rest { throw .permissionNotGranted }
        default: return false
        }
        return true
    }

    private func user(_ name: String) throws(APIError) -> Set<String> {
        guard let roles = users[name] else { throw .userNotFound }
        return roles
    }

    private func role(_ name: String) throws(APIError) -> Set<AuthPermission> {
        guard let permissions = roles[name] else { throw .roleNotFound }
        return permissions
    }
}
