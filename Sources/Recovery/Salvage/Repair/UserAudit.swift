// UserAudit.swift: checking the users and roles of an image against the entries that have changed them.
//
// Users and roles have no history, so there is no earlier state to which these entries could be applied again. But the
// last entry about each of them says what the image should contain:
//
//     entry 40   add the user bob
//     entry 41   grant the role root to bob
//     entry 97   delete the user bob              an image that has bob is wrong, or the entry was rejected
//
// The log does not tell these two cases apart, so a difference only puts the users in doubt.
//
// READ NEXT  WALReplay.swift

internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

extension Salvage {
    func auditUsers(of image: inout StoreImage) {
        let end = image.position.index
        var audit = UserAudit(image: image)
        for index in logSummary.authOrAlarmChanges where index <= end && log.isIntact(from: index, to: end) {
            for slot in log.entries(from: index, to: index) {
                if let request = try? InternalRaftRequest(decoding: slot.entry.data) { audit.take(request) }
            }
        }
        if !audit.differences.isEmpty || (!image.hasAuth && logSummary.showsAuth(at: end)) {
            image.warnings.hasLostUsers = true
        }
    }
}

private struct UserAudit {
    /// What an entry changes.
    struct Subject: Hashable {
        var user: String?
        var role: String?
        var keys: KeySpan?
    }

    let image: StoreImage
    /// Those in which the image differs from the last entry so far. Whether auth is on has neither user nor role.
    var differences: Set<Subject> = []

    mutating func take(_ request: InternalRaftRequest) {
        switch request.command {
        case .authEnable: note(Subject(), agrees: image.hasAuth)
        case .authDisable: note(Subject(), agrees: !image.hasAuth)
        case .authUserAdd(let new):
            // Scripts often add a user again, which is rejected. Such a hash has another salt, and differs everywhere.
            let wrong = wrongBytes(inHashOf: new.name, new.hashedPassword)
            if wrong ?? 0 < 16 { begin(Subject(user: new.name), agrees: wrong == 0) }
        case .authUserChangePassword(let new):
            note(Subject(user: new.name), agrees: wrongBytes(inHashOf: new.name, new.hashedPassword) ?? 0 == 0)
        case .authUserDelete(let old): begin(Subject(user: old.name), agrees: image.user(old.name) == nil)
        case .authUserGrantRole(let new):
            let isPossible = image.user(new.user) != nil && (new.role == "root" || permissions(of: new.role) != nil)
            note(Subject(user: new.user, role: new.role), agrees: !isPossible || image.user(new.user, has: new.role))
        case .authUserRevokeRole(let old):
            note(Subject(user: old.name, role: old.role), agrees: !image.user(old.name, has: old.role))
        case .authRoleAdd(let new): begin(Subject(role: new.name), agrees: permissions(of: new.name) != nil)
        case .authRoleDelete(let old): begin(Subject(role: old.role), agrees: permissions(of: old.role) == nil)
        case .authRoleGrantPermission(let new):
            guard let granted = new.perm else { return }
            note(
                Subject(role: new.name, keys: granted.keys),
                agrees: permissions(of: new.name)?.contains(granted) != false)
        case .authRoleRevokePermission(let old):
            let keys = KeySpan(key: old.key, end: old.rangeEnd)
            note(
                Subject(role: old.role, keys: keys),
                agrees: permissions(of: old.role)?.map(\.keys).contains(keys) != true)
        default: break
        }
    }

    private mutating func note(_ subject: Subject, agrees: Bool) {
        if agrees { differences.remove(subject) } else { differences.insert(subject) }
    }

    /// After a user or a role was added or deleted, earlier entries about it no longer count.
    private mutating func begin(_ subject: Subject, agrees: Bool) {
        differences = differences.filter { subject.user == nil ? $0.role != subject.role : $0.user != subject.user }
        note(subject, agrees: agrees)
    }

    /// Nil if the user does not exist. The entries of etcd 3.4 have no hash.
    private func wrongBytes(inHashOf name: String, _ base64: String) -> Int? {
        let logged = (try? Base64.decode(ByteSlice(wire: base64))) ?? ByteSlice()
        return image.user(name).map { zip($0.password.view.array, logged.view.array).count { $0 != $1 } }
    }

    private func permissions(of role: String) -> [AuthPermission]? {
        image[.authRoles][ByteSlice(wire: role)].flatMap { try? AuthRole(decoding: $0).keyPermission }
    }
}

extension AuthPermission {
    fileprivate var keys: KeySpan { KeySpan(key: key, end: rangeEnd) }
}

extension StoreImage {
    fileprivate func user(_ name: String) -> AuthUser? {
        self[.authUsers][ByteSlice(wire: name)].flatMap { try? AuthUser(decoding: $0) }
    }

    func user(_ name: String, has role: String) -> Bool { user(name)?.roles.contains(role) == true }
}
