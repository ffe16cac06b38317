// UserAudit.swift: checks a salvaged database's users and roles against the log entries that changed them.
//
// Corrupt auth data could lock clients out, or make the replay reject writes that the cluster accepted. Users and roles
// have no history in the database, so we can't rewind them and replay their changes as we do for keys. But the last
// entry about each user, role or permission tells us what the database should contain:
//
//     entry 40   add user bob
//     entry 41   grant role root to bob
//     entry 97   delete user bob              if the database has bob, it's wrong or this entry was rejected
//
// The log doesn't record whether an entry was rejected, so a mismatch only produces a warning. We don't correct it.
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
    /// Adds a warning to the image if its auth data disagrees with the log.
    func auditUsers(of image: inout StoreImage) {
        let lastIndex = image.position.index
        var audit = UserAudit(image: image)

        // Skip the changes that are followed by a hole in the log, since a missing entry may have undone them.
        for index in logSummary.authOrAlarmChanges where index <= lastIndex && log.isIntact(from: index, to: lastIndex)
        {
            for salvaged in log.entries(from: index, to: index) {
                if let request = try? InternalRaftRequest(logged: salvaged.entry.data) { audit.check(request) }
            }
        }

        let hasLostAuthSetting = !image.isAuthEnabled && logSummary.showsAuthEnabled(at: lastIndex)
        if !audit.mismatches.isEmpty || hasLostAuthSetting { image.warnings.hasLostUsers = true }
    }
}

/// Compares a sequence of auth requests with an image. Each request overrides the earlier ones on the same subject.
private struct UserAudit {
    /// The piece of auth data that a request changes: a user, a role, a user's role, or a role's permission for some
    /// keys.
    struct Subject: Hashable {
        var user: String?
        var role: String?
        var keys: KeySpan?

        /// The setting that turns auth on or off.
        static var authSetting: Subject { Subject() }
    }

    let image: StoreImage
    /// The subjects on which the image disagrees with the latest request so far.
    var mismatches: Set<Subject> = []

    /// Two password hashes that differ in at least this many bytes are unrelated. A new salt changes most of a bcrypt
    /// hash's 60 bytes, whereas flipped bits change only a few.
    private static let minUnrelatedHashDifference = 16

    mutating func check(_ request: InternalRaftRequest) {
        switch request.command {
        case .authEnable:
            record(.authSetting, matches: image.isAuthEnabled)
        case .authDisable:
            record(.authSetting, matches: !image.isAuthEnabled)

        case .authUserAdd(let addition):
            // Scripts often add a user that already exists. That's rejected, and shows up here as an unrelated hash.
            let difference = hashDifference(forUser: addition.name, loggedHash: addition.hashedPassword)
            if let difference, difference >= Self.minUnrelatedHashDifference { return }
            reset(user: addition.name, matches: difference == 0)
        case .authUserChangePassword(let change):
            let difference = hashDifference(forUser: change.name, loggedHash: change.hashedPassword)
            record(Subject(user: change.name), matches: difference == nil || difference == 0)
        case .authUserDelete(let deletion):
            reset(user: deletion.name, matches: image.user(deletion.name) == nil)

        case .authUserGrantRole(let grant):
            // We only expect to see the grant if the user and role exist. The root role doesn't have to exist.
            let isExpected = image.user(grant.user) != nil && (grant.role == "root" || hasRole(grant.role))
            let matches = !isExpected || image.user(grant.user, hasRole: grant.role)
            record(Subject(user: grant.user, role: grant.role), matches: matches)
        case .authUserRevokeRole(let revocation):
            let isStillGranted = image.user(revocation.name, hasRole: revocation.role)
            record(Subject(user: revocation.name, role: revocation.role), matches: !isStillGranted)

        case .authRoleAdd(let addition):
            reset(role: addition.name, matches: hasRole(addition.name))
        case .authRoleDelete(let deletion):
            reset(role: deletion.role, matches: !hasRole(deletion.role))

        case .authRoleGrantPermission(let grant):
            // Likewise, we only expect to see the permission if the role exists.
            guard let permission = grant.perm else { return }
            let matches = permissions(of: grant.name)?.contains(permission) ?? true
            record(Subject(role: grant.name, keys: permission.keys), matches: matches)
        case .authRoleRevokePermission(let revocation):
            let keys = KeySpan(key: revocation.key, end: revocation.rangeEnd)
            let isStillGranted = permissions(of: revocation.role)?.contains { $0.keys == keys } ?? false
            record(Subject(role: revocation.role, keys: keys), matches: !isStillGranted)

        default: break
        }
    }

    private mutating func record(_ subject: Subject, matches: Bool) {
        if matches { mismatches.remove(subject) } else { mismatches.insert(subject) }
    }

    /// Records that a user was added or deleted, which makes all earlier requests about that user irrelevant.
    private mutating func reset(user: String, matches: Bool) {
        mismatches = mismatches.filter { $0.user != user }
        record(Subject(user: user), matches: matches)
    }

    /// Records that a role was added or deleted, which makes all earlier requests about that role irrelevant.
    private mutating func reset(role: String, matches: Bool) {
        mismatches = mismatches.filter { $0.role != role }
        record(Subject(role: role), matches: matches)
    }

    /// Counts the bytes in which a user's stored password hash differs from a Base64-encoded one from the log. Returns
    /// nil if the image has no such user. Entries written by etcd 3.4 have no hash, so for those the count is 0.
    private func hashDifference(forUser name: String, loggedHash: String) -> Int? {
        guard let user = image.user(name) else { return nil }
        let decodedHash = (try? Base64.decode(ByteSlice(wire: loggedHash))) ?? ByteSlice()
        return zip(user.password.array, decodedHash.array).count { stored, logged in stored != logged }
    }

    private func hasRole(_ role: String) -> Bool { permissions(of: role) != nil }

    /// Returns a role's permissions, or nil if the image has no such role.
    private func permissions(of role: String) -> [AuthPermission]? {
        image[.authRoles][ByteSlice(wire: role)].flatMap { try? AuthRole(decoding: $0).keyPermission }
    }
}

extension AuthPermission {
    fileprivate var keys: KeySpan { KeySpan(key: key, end: rangeEnd) }
}

extension StoreImage {
    fileprivate func user(_ name: String) -> AuthUser? {
        self[.authUsers][ByteSlice(wire: name)].flatMap { try? AuthUser(stored: $0.view) }
    }

    func user(_ name: String, hasRole role: String) -> Bool { user(name)?.roles.contains(role) == true }
}
