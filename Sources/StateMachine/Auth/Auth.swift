// Auth.swift: users, roles and permissions. START HERE.
//
// With auth disabled, any client can read and write anything. Enabling it turns on role-based access control: every
// request is made by a user, users are granted roles, and roles are granted permissions on key ranges.
//
//     user alice ---- role web ------ READ       [config/, config0)     all keys with the prefix config/
//                \                    READWRITE  sessions
//                 --- role backup --- READ       [a, (end))             all keys from a on
//     user root ----- role root                                         may do everything
//
// `[a, b)` is the range from a up to but not including b. In ASCII, 0 comes right after /, so `[config/, config0)`
// covers exactly the keys that start with config/.
//
// Users and roles are replicated the same way as keys, with every change going through the Raft log. At any given log
// index all members have the same permissions, so they agree on whether a write is allowed.
//
// Permissions can change while a request is in flight, so we version them with a counter, the auth revision. A write's
// log entry records the auth revision at which its user was identified. A put, delete or transaction is rejected if the
// revision has moved on by the time it's applied. See `revision` for an example.
//
// RULES    Auth-P1  `users` and `roles` hold the same records as their buckets, sorted by name.
//          Auth-P2  a command that changes users, roles or permissions, or disables auth, increments `revision` once.
//          Auth-P3  a rejected change has no effect.
//          Auth-P4  while auth is enabled, the root user exists and has the root role.
// IN ETCD    server/auth/store.go: authStore.
// READ NEXT  Users.swift
// SHOWN BY   AuthTests, PermissionTests; Tests/Processes/API (the same commands and buckets as etcd)

package import Backend
package import BoltFile
package import Bytes
package import EtcdAPI
internal import Protobuf
package import Trace

/// The cluster's users and roles.
///
/// As in etcd, they're stored in three buckets (named B+trees in the database file). `authUsers` and `authRoles` hold
/// one record per name, and `auth` holds the auth revision and the enabled flag. Passwords are stored as bcrypt hashes.
/// Since every request needs these records, we also keep them all in memory.
///
/// A command is applied in two steps. A method such as `grantRole` validates it and updates memory, and then the caller
/// persists the result with `save`. Validation always comes first, so a rejected change has no effect (Auth-P3).
///
/// With auth disabled, checking a request costs one branch. Otherwise it takes two binary searches, one for the user
/// and one for the key.
package struct Auth {
    package internal(set) var isEnabled = false
    /// The auth revision, which starts at 1 and goes up by one with each change (Auth-P2). It's unrelated to the
    /// key-value store's revision.
    ///
    /// It detects requests that race with an auth change. Suppose alice sends a write, and an administrator revokes her
    /// permission before it's applied. If the revocation comes first in the Raft log, every member must reject the
    /// write:
    ///
    ///     entry 50   put a, by alice at 7      applied
    ///     entry 51   revoke role web           the revision becomes 8
    ///     entry 52   put b, by alice at 7      rejected: "revision of auth store is old". The client tries again, as
    ///                                          alice at 8, and gets "permission denied"
    package internal(set) var revision: UInt64 = 1
    var users = Records<User>()
    var roles = Records<Role>()
    /// The simple tokens this member accepts. They're never written to the backend.
    package var tokens = Tokens()

    /// Hashes a password that etcd 3.4 put in the Raft log as plain text (Users.swift). The default returns an empty
    /// hash, so nobody can log in with that password.
    package var hashPassword: (ByteSlice) -> ByteSlice = { _ in ByteSlice() }

    /// What the current command has changed in memory and `save` has yet to write.
    private var unsaved: [Change] = []
    /// Whether the auth revision has been written to the backend. False for a brand-new database.
    private var isRevisionStored = false
    package var trace: Tracer

    /// Something that needs saving: a user or role that was added, modified or deleted, or the enabled flag.
    enum Change: Equatable {
        case user(ByteSlice), role(ByteSlice)
        case enabled, disabled
    }

    /// The name of both the superuser and the role that's allowed to do everything.
    package static let root: ByteSlice = "root"
    private static let enabledKey: ByteSlice = "authEnabled"
    private static let revisionKey: ByteSlice = "authRevision"

    // MARK: Loading and saving

    /// Loads the auth state from the backend. Returns nil if a record can't be decoded.
    package init?(restoring backend: borrowing Backend, trace: Tracer) throws(BoltError) {
        self.trace = trace
        isEnabled = try backend.get(Self.enabledKey.view, in: .auth).map { $0.count == 1 && $0[0] == 1 } ?? false
        if let value = try backend.get(Self.revisionKey.view, in: .auth) {
            guard value.count == 8 else { return nil }
            revision = value.bigEndian(at: 0)
            isRevisionStored = true
        }
        var cursor = try backend.tree(.authUsers).cursor()
        try cursor.first()
        while cursor.isValid {
            guard let user = try? AuthUser(stored: cursor.value) else { return nil }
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

        // Each user's merged key ranges are a cache that isn't stored. Rebuild them now that all the roles are loaded.
        mergeRanges { _ in true }
    }

    /// Writes the initial auth revision to a new database, as etcd does.
    package mutating func prepare(_ backend: inout Backend) throws(BoltError) {
        if !isRevisionStored { try saveRevision(to: &backend) }
    }

    /// Writes the last command's changes to the backend and advances the auth revision. Call it once after each
    /// command. It does nothing if the command changed nothing.
    package mutating func save(to backend: inout Backend) throws(BoltError) {
        let changes = unsaved
        unsaved = []
        guard !changes.isEmpty else { return }
        for change in changes { try save(change, to: &backend) }

        // The revision goes up once per command, however many records it touched (Auth-P2). Enabling auth doesn't
        // count, because it doesn't in etcd. The revision decides which writes are rejected, so a member that counted
        // differently from the rest of its cluster would end up with different data.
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

    /// Stores `record` under `name`, or deletes the stored record if `record` is nil.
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
        isRevisionStored = true
        var bytes = ByteBuffer(capacity: 8)
        bytes.append(bigEndian: revision)
        try backend.put(Self.revisionKey.view, bytes.view, in: .auth)
    }

    // MARK: Limits

    /// Estimates the cost, in work units, of a command on existing users or roles. Stops counting once it reaches
    /// `limit`, so that the estimate itself stays cheap.
    package func costOfChange(limit: Int) -> Int {
        // Assume the worst case, in which the command visits every user, role, token and permission.
        var cost = users.count + roles.count + tokens.count
        for role in roles.all {
            guard cost < limit else { break }
            cost += role.cost
        }

        // It may also have to rebuild every user's merged ranges, so count each role again for every user who has it.
        for user in users.all {
            guard cost < limit else { break }
            for name in user.roles where cost < limit {
                cost += 1 + name.count / 1024
                cost += roles[name.view]?.cost ?? 0
            }
        }
        return cost
    }

    /// Returns an error if a new user or role name is too long to be a backend key.
    ///
    /// Call this before proposing the request. If it got into the Raft log, every member would stop when applying it,
    /// and again on every restart. The same is true of etcd.
    package static func check(newName name: String) -> APIError? {
        ByteSlice(wire: name).count > BoltFile.maximumKeySize ? .requestTooLarge : nil
    }

    // MARK: Enabling

    /// Enables auth, provided the root user exists and has the root role. From then on neither can be deleted and root
    /// can't lose the role, so the cluster always has an administrator (Auth-P4).
    package mutating func enable() throws(APIError) {
        if isEnabled { return }
        guard let root = users[Self.root.view] else { throw .rootUserNotExist }
        guard root.isRoot else { throw .rootRoleNotGranted }
        isEnabled = true
        changed(.enabled)
    }

    /// Disables auth and invalidates all simple tokens.
    package mutating func disable() {
        guard isEnabled else { return }
        isEnabled = false
        tokens.removeAll()
        changed(.disabled)
    }

    /// Queues a change for the next `save`.
    mutating func changed(_ change: Change) { unsaved.append(change) }
}
