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
// READ NEXT  Users.swift
// SHOWN BY   AuthTests, PermissionTests; Tests/Interop (the same commands and buckets as etcd)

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
/// While auth is disabled, a request costs one branch. Otherwise it costs two binary searches: for the user and the key.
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

    /// The work of all commands so far, in the units of Member/TurnWork.swift.
    package var work = 0

    /// Hashes a password that is in the log as plain text (Users.swift). The default makes such a password unusable.
    package var hashPassword: (ByteSlice) -> ByteSlice = { _ in ByteSlice() }

    /// What `save` has to write to the database.
    var unsaved: [Unsaved] = []
    /// Whether the database contains the revision.
    private var hasRevision = false
    package var trace: Tracer

    enum Unsaved {
        case user(ByteSlice)
        case role(ByteSlice)
        case isEnabled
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
        for user in users.all { updateRanges(after: .user(user.name)) }
    }

    /// Writes the first revision to a new database, as etcd does.
    package mutating func prepare(_ backend: inout Backend) throws(BoltError) {
        if !hasRevision { try saveRevision(to: &backend) }
    }

    /// Writes the last change to the database.
    package mutating func save(to backend: inout Backend) throws(BoltError) {
        guard !unsaved.isEmpty else { return }
        for change in unsaved {
            switch change {
            case .user(let name): try save(users[name.view]?.record.encoded(), as: name, in: .authUsers, &backend)
            case .role(let name): try save(roles[name.view]?.record.encoded(), as: name, in: .authRoles, &backend)
            case .isEnabled: try save([isEnabled ? 1 : 0], as: Self.enabledKey, in: .auth, &backend)
            }
        }
        unsaved = []
        try saveRevision(to: &backend)
        trace.emit(AuthChanged(revision: Int(revision), enabled: isEnabled))
    }

    private mutating func save(
        _ record: ByteSlice?, as name: ByteSlice, in bucket: BackendBucket, _ backend: inout Backend
    ) throws(BoltError) {
        if let record {
            work += record.count / 16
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

    /// The error for a new user or role whose name cannot be a key of the database. Such a request must not enter the
    /// log: every member would stop when it applies the entry, and again at each start. That is also true for etcd.
    package static func check(newName name: String) -> APIError? {
        ByteSlice(wire: name).count > BoltFile.longestKey ? .requestTooLarge : nil
    }

    // MARK: Enabling

    /// An administrator always exists (Auth-P4). Auth can be enabled only if the user root has the role root. While
    /// auth is enabled, neither can be deleted, and the role cannot be revoked from this user.
    package mutating func enable() throws(APIError) {
        if isEnabled { return }
        guard let root = users[Self.root.view] else { throw .rootUserNotExist }
        guard root.isRoot else { throw .rootRoleNotGranted }
        isEnabled = true
        unsaved.append(.isEnabled)
    }

    /// All tokens become invalid.
    package mutating func disable() {
        guard isEnabled else { return }
        isEnabled = false
        tokens.removeAll()
        changed(.isEnabled)
    }

    /// Records a change (Auth-P2).
    mutating func changed(_ changes: Unsaved...) {
        revision += 1
        unsaved += changes
        work += 10 * changes.count + users.all.count / 4 + roles.all.count / 16
        for change in changes { updateRanges(after: change) }
    }
}

/// A user or a role.
protocol AuthRecord {
    var name: ByteSlice { get }
}

/// Records in ascending order of their names.
struct Records<Record: AuthRecord> {
    private(set) var all: [Record] = []

    /// The position of the record with this name, or the position at which to insert it.
    private func position(of name: ByteView) -> Int {
        var (low, high) = (0, all.count)
        while low < high {
            let middle = (low + high) / 2
            if all[middle].name.view < name { low = middle + 1 } else { high = middle }
        }
        return low
    }

    func find(_ name: ByteView) -> Int? {
        let place = position(of: name)
        return place < all.count && all[place].name.view == name ? place : nil
    }

    subscript(name: ByteView) -> Record? { find(name).map { all[$0] } }

    /// Adds a record, or replaces the one with the same name.
    mutating func insert(_ record: Record) {
        if let place = find(record.name.view) {
            all[place] = record
        } else {
            all.insert(record, at: position(of: record.name.view))
        }
    }

    mutating func remove(_ name: ByteView) { if let place = find(name) { all.remove(at: place) } }
}
