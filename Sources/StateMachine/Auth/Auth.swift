// Auth.swift: users, roles and permissions. START HERE.
//
// Without auth, every client may read and change everything. With it, each request belongs to a user. A user has roles,
// and a role has permissions for ranges of keys:
//
//     user alice ---- role web ------ READ       [config/, config0)     all keys with the prefix config/
//                \                    READWRITE  sessions
//                 --- role backup --- READ       [a, (end))             all keys from a on
//     user root ----- role root                                         may do everything
//
// `[a, b)` is the range from a up to, but not including, b. The character after / is 0, so `[config/, config0)`
// contains exactly the keys with the prefix config/.
//
// Users and roles are replicated like keys: each change is an entry in Raft's log, so all members have the same users,
// and decide in the same way whether a request is allowed.
//
// THE AUTH REVISION counts all changes of users and roles. Each entry contains the revision at which its user was
// identified, and is rejected if the revision has increased before it is applied (`revision` has an example).
//
// RULES    Auth-P1  `users` and `roles` have the same records as the buckets, ordered by name.
//          Auth-P2  each change of a user, role or permission increases `revision` by one. So does disabling auth.
//          Auth-P3  a rejected change has no effect.
//          Auth-P4  while auth is enabled, the user root exists and has the role root.
// IN ETCD    server/auth/store.go: authStore.
// READ NEXT  Users.swift
// SHOWN BY   AuthTests, PermissionTests; Tests/Processes/API (the same commands and buckets as etcd)

package import Backend
package import BoltFile
package import Bytes
package import EtcdAPI
internal import Protobuf
package import Trace

/// The users and roles of the cluster.
///
/// A bucket is a named tree in the database file. As in etcd, the buckets `authUsers` and `authRoles` have one record
/// per name, and `auth` has the revision and whether auth is enabled. A user's password is stored as a bcrypt hash. All
/// records are also kept in memory, because every request needs them.
///
/// While auth is disabled, a request costs one branch. Otherwise it costs two binary searches: for the user and the
/// key.
package struct Auth {
    package internal(set) var isEnabled = false
    /// Counts the changes, from 1 (Auth-P2).
    ///
    /// It solves a race. Suppose that alice sends a write, and that an administrator revokes her permission before the
    /// write is applied. If the revocation comes first in the log, all members must reject the write:
    ///
    ///     entry 50   put a, by alice at 7      applied
    ///     entry 51   revoke role web           the revision becomes 8
    ///     entry 52   put b, by alice at 7      rejected: "revision of auth store is old". The client tries again, as
    ///                                          alice at 8, and gets "permission denied"
    package internal(set) var revision: UInt64 = 1
    var users = Records<User>()
    var roles = Records<Role>()
    /// The tokens that this member accepts. They are kept in memory only.
    package var tokens = Tokens()

    /// Hashes a password that is in the log as plain text (Users.swift). The default makes such a password unusable.
    package var hashPassword: (ByteSlice) -> ByteSlice = { _ in ByteSlice() }

    /// What the last command has changed, until `save` has written it.
    private var unsaved: [Change] = []
    /// Whether the database contains the revision.
    private var hasRevision = false
    package var trace: Tracer

    enum Change: Equatable {
        case user(ByteSlice), role(ByteSlice)
        case enabled, disabled
    }

    /// The name of the user and of the role that may do everything.
    package static let root: ByteSlice = "root"
    private static let enabledKey: ByteSlice = "authEnabled"
    private static let revisionKey: ByteSlice = "authRevision"

    // MARK: The database

    /// Reads the users and roles. Returns nil if a record cannot be decoded.
    package init?(restoring backend: borrowing Backend, trace: Tracer) throws(BoltError) {
        self.trace = trace
        isEnabled = try backend.get(Self.enabledKey.view, in: .auth).map { $0.count == 1 && $0[0] == 1 } ?? false
        if let value = try backend.get(Self.revisionKey.view, in: .auth) {
            guard value.count == 8 else { return nil }
            revision = value.bigEndian(at: 0)
            hasRevision = true
        }
        var cursor = try backend.tree(.authUsers).cursor()
        try cursor.first()
        while cursor.isValid {
            guard let user = try? AuthUser(decoding: cursor.value) else { return nil }
            users.insert(User(user))
            try cursor.next()
        }
        cursor = try backend.tree(.authRoles).cursor()
        try cursor.first()
        while cursor.isValid {
            guard let role = try? AuthRole(decoding: cursor.value) else { return nil }
            roles.insert(Role(role))
            try cursor.next()
        }
        mergeRanges { _ in true }
    }

    /// Writes the first revision to a new database, as etcd does.
    package mutating func prepare(_ backend: inout Backend) throws(BoltError) {
        if !hasRevision { try saveRevision(to: &backend) }
    }

    /// Writes the changes of the last command to the database.
    package mutating func save(to backend: inout Backend) throws(BoltError) {
        let changes = unsaved
        unsaved = []
        guard !changes.isEmpty else { return }
        for change in changes { try save(change, to: &backend) }
        if changes != [.enabled] { revision += 1 }
        try saveRevision(to: &backend)
        trace.emit(AuthChanged(revision: Int(revision), enabled: isEnabled))
    }

    private func save(_ change: Change, to backend: inout Backend) throws(BoltError) {
        switch change {
        case .user(let name): try save(users[name.view]?.record.encoded(), as: name, in: .authUsers, &backend)
        case .role(let name): try save(roles[name.view]?.record.encoded(), as: name, in: .authRoles, &backend)
        case .enabled, .disabled: try save([isEnabled ? 1 : 0], as: Self.enabledKey, in: .auth, &backend)
        }
    }

    private func save(
        _ record: ByteSlice?, as name: ByteSlice, in bucket: BackendBucket, _ backend: inout Backend
    ) throws(BoltError) {
        if let record {
            try backend.put(name.view, record.view, in: bucket)
        } else {
            try backend.delete(name.view, in: bucket)
        }
    }

    private mutating func saveRevision(to backend: inout Backend) throws(BoltError) {
        hasRevision = true
        var bytes = ByteBuffer(capacity: 8)
        bytes.append(bigEndian: revision)
        try backend.put(Self.revisionKey.view, bytes.view, in: .auth)
    }

    // MARK: Limits

    /// Estimates the work of a command about existing users or roles. In the worst case, it concerns all of them.
    /// Stops counting at `limit`.
    package func costOfChange(limit: Int) -> Int {
        var cost = users.count + roles.count + tokens.count
        for role in roles.all {
            guard cost < limit else { break }
            cost += role.cost
        }
        for user in users.all {
            guard cost < limit else { break }
            for name in user.roles where cost < limit {
                cost += 1 + name.count / 1024
                cost += roles[name.view]?.cost ?? 0
            }
        }
        return cost
    }

    /// The error for a new user or role whose name cannot be a key of the database. Such a request must not enter the
    /// log: every member would stop when it applies the entry, and again at each start. That is also true for etcd.
    package static func check(newName name: String) -> APIError? {
        ByteSlice(wire: name).count > BoltFile.longestKey ? .requestTooLarge : nil
    }

    // MARK: Enabling

    /// Enables auth, if the user root has the role root. From then on, neither can be deleted, and the role cannot be
    /// revoked from this user, so an administrator always exists (Auth-P4).
    package mutating func enable() throws(APIError) {
        if isEnabled { return }
        guard let root = users[Self.root.view] else { throw .rootUserNotExist }
        guard root.isRoot else { throw .rootRoleNotGranted }
        isEnabled = true
        changed(.enabled)
    }

    /// Disables auth. All tokens become invalid.
    package mutating func disable() {
        guard isEnabled else { return }
        isEnabled = false
        tokens.removeAll()
        changed(.disabled)
    }

    mutating func changed(_ change: Change) { unsaved.append(change) }
}
