// AuthTests.swift: changes of users, roles and tokens, with a database in memory.

import Auth
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import Testing
import Trace

/// Users and roles with the database that contains them.
final class AuthRig {
    var backend: Backend
    var auth: Auth

    init() throws {
        let file = BoltFile.newFile(pageSize: 4096)
        image = StableBytes(zeros: 1 << 20)
        image.write(file.view, at: 0)
        backend = try Backend(try BoltFile(simulated: image, fileLength: file.count))
        auth = try #require(try Auth(restoring: backend, trace: .off))
        try auth.prepare(&backend)
    }

    private let image: StableBytes

    /// Applies a change and saves it. Returns the error message if it's rejected, or "" on success.
    @discardableResult
    func change(_ body: (inout Auth) throws -> Void) throws -> String {
        do { try body(&auth) } catch let error as APIError { return "\(error.text)" }
        try auth.save(to: &backend)
        return ""
    }

    /// The auth state that a restart would load from the database.
    func restored() throws -> Auth { try #require(try Auth(restoring: backend, trace: .off)) }

    func add(user: String, roles: [String] = []) throws {
        // "aGFzaA==" is Base64 for "hash".
        #expect(
            try change { try $0.add(AuthUserAddRequest(name: user, hashedPassword: "aGFzaA==")) }
                == "")
        for role in roles { #expect(try grant(role, to: user) == "") }
    }

    /// Adds the root user and enables auth.
    func enable() throws {
        try add(user: "root", roles: ["root"])
        #expect(try change { try $0.enable() } == "")
    }

    func grant(_ role: String, to user: String) throws -> String {
        try change { try $0.grantRole(AuthUserGrantRoleRequest(user: user, role: role)) }
    }

    func add(role: String, _ permissions: [AuthPermission] = []) throws {
        #expect(try change { try $0.add(AuthRoleAddRequest(name: role)) } == "")
        for permission in permissions { try grant(permission, to: role) }
    }

    func grant(_ permission: AuthPermission, to role: String) throws {
        let request = AuthRoleGrantPermissionRequest(name: role, perm: permission)
        #expect(try change { try $0.grantPermission(request) } == "")
    }
}

@Suite("Users and roles")
struct AuthTests {
    /// Everything that clients can see of users and roles.
    private static func text(_ auth: Auth) throws -> [String] {
        try ["\(auth.revision) \(auth.isEnabled)"]
            + auth.userNames.map {
                "\($0) \(try auth.roles(of: AuthUserGetRequest(name: $0)))"
            }
            + auth.roleNames.map {
                "\($0) \(try auth.permissions(of: AuthRoleGetRequest(role: $0)))"
            }
    }

    @Test("Auth-P1, Auth-P2: each change increments the auth revision and is persisted")
    func changesBumpRevisionAndPersist() throws {
        let rig = try AuthRig()
        let range = AuthPermission(permType: .readwrite, key: "a", rangeEnd: "c")
        let changes: [(inout Auth) throws -> Void] = [
            { try $0.add(AuthUserAddRequest(name: "root", hashedPassword: "aGFzaA==")) },
            { try $0.grantRole(AuthUserGrantRoleRequest(user: "root", role: "root")) },
            { try $0.add(AuthRoleAddRequest(name: "web")) },
            { try $0.grantPermission(AuthRoleGrantPermissionRequest(name: "web", perm: range)) },
            {
                try $0.add(AuthUserAddRequest(name: "alice", options: UserAddOptions(noPassword: true)))
            },
            { try $0.grantRole(AuthUserGrantRoleRequest(user: "alice", role: "web")) },
            {
                try $0.revokePermission(AuthRoleRevokePermissionRequest(role: "web", key: "a", rangeEnd: "c"))
            },
            { try $0.delete(AuthRoleDeleteRequest(role: "web")) },
            {
                try $0.changePassword(AuthUserChangePasswordRequest(name: "root", hashedPassword: ""))
            },
            { try $0.delete(AuthUserDeleteRequest(name: "alice")) },
        ]
        for (count, change) in changes.enumerated() {
            #expect(try rig.change(change) == "")

            // The revision starts at 1, so the first change makes it 2.
            #expect(rig.auth.revision == UInt64(count) + 2)
            #expect(try Self.text(rig.restored()) == Self.text(rig.auth))
        }
        #expect(rig.auth.userNames == ["root"] && rig.auth.roleNames.isEmpty)
        // Enabling is not a change of users, but disabling counts as one, as in etcd.
        try rig.change { try $0.enable() }
        #expect(rig.auth.revision == 11 && rig.auth.isEnabled)
        #expect(try rig.restored().isEnabled)
        try rig.change { $0.disable() }
        #expect(rig.auth.revision == 12)
        #expect(try !rig.restored().isEnabled)
    }

    @Test("Auth-P3: an invalid change fails with etcd's error and has no effect")
    func rejectsInvalidChanges() throws {
        let rig = try AuthRig()
        try rig.add(user: "alice")
        try rig.add(role: "web")
        let before = try Self.text(rig.auth)
        let changes: [(error: APIError, body: (inout Auth) throws -> Void)] = [
            (.userEmpty, { try $0.add(AuthUserAddRequest()) }),
            (.userExists, { try $0.add(AuthUserAddRequest(name: "alice")) }),
            (.userNotFound, { try $0.delete(AuthUserDeleteRequest(name: "bob")) }),
            (.userNotFound, { try $0.changePassword(AuthUserChangePasswordRequest(name: "bob")) }),
            (
                .roleNotFound,
                { try $0.grantRole(AuthUserGrantRoleRequest(user: "alice", role: "x")) }
            ),
            (
                .roleNotGranted,
                { try $0.revokeRole(AuthUserRevokeRoleRequest(name: "alice", role: "web")) }
            ),
            (.roleEmpty, { try $0.add(AuthRoleAddRequest()) }),
            (.roleExists, { try $0.add(AuthRoleAddRequest(name: "web")) }),
            (.roleNotFound, { try $0.delete(AuthRoleDeleteRequest(role: "x")) }),
            (
                .permissionNotGiven,
                { try $0.grantPermission(AuthRoleGrantPermissionRequest(name: "web")) }
            ),
            (
                .permissionNotGranted,
                { try $0.revokePermission(AuthRoleRevokePermissionRequest(role: "web", key: "a")) }
            ),
            (.rootUserNotExist, { try $0.enable() }),
        ]
        for change in changes {
            #expect(try rig.change(change.body) == "\(change.error.text)")
            #expect(try Self.text(rig.auth) == before)
        }
        try rig.add(user: "root")
        #expect(try rig.change { try $0.enable() } == "\(APIError.rootRoleNotGranted.text)")
    }

    @Test("Auth-P4: while auth is enabled, the root user and its root role can't be removed")
    func protectsRootWhileEnabled() throws {
        let rig = try AuthRig()
        try rig.add(role: "root")
        try rig.add(user: "root", roles: ["root"])
        try rig.change { try $0.enable() }
        let changes: [(inout Auth) throws -> Void] = [
            { try $0.delete(AuthUserDeleteRequest(name: "root")) },
            { try $0.delete(AuthRoleDeleteRequest(role: "root")) },
            { try $0.revokeRole(AuthUserRevokeRoleRequest(name: "root", role: "root")) },
        ]
        for change in changes { #expect(try rig.change(change) == "\(APIError.invalidAuthManagement.text)") }
        try rig.change { $0.disable() }
        for change in changes.reversed() { #expect(try rig.change(change) == "") }
        #expect(rig.auth.userNames.isEmpty)
    }

    @Test("while auth is enabled, other administrators and root's other roles can still be removed")
    func otherAdministrators() throws {
        let rig = try AuthRig()
        try rig.enable()
        try rig.add(role: "web")
        try rig.add(user: "alice", roles: ["root"])
        #expect(try rig.grant("web", to: "root") == "")
        let changes: [(inout Auth) throws -> Void] = [
            { try $0.revokeRole(AuthUserRevokeRoleRequest(name: "alice", role: "root")) },
            { try $0.revokeRole(AuthUserRevokeRoleRequest(name: "root", role: "web")) },
            { try $0.delete(AuthRoleDeleteRequest(role: "web")) },
            { try $0.delete(AuthUserDeleteRequest(name: "alice")) },
        ]
        for change in changes {
            #expect(try rig.change(change) == "")
            #expect(rig.auth.rejectionUnlessRoot(Caller(name: "alice")) == .permissionDenied)
            #expect(rig.auth.rejectionUnlessRoot(Caller(name: "root")) == nil)
        }
        #expect(rig.auth.rejectionUnlessUser(Caller(name: "root")) == nil)
        #expect(rig.auth.rejectionUnlessUser(Caller(name: "alice")) == .permissionDenied, "she has been deleted")
    }

    @Test("Auth-P2: repeating a command that has already taken effect writes nothing and keeps the revision")
    func repeatedCommands() throws {
        let rig = try AuthRig()
        try rig.add(user: "root")
        let changes: [(inout Auth) throws -> Void] = [
            { try $0.grantRole(AuthUserGrantRoleRequest(user: "root", role: "root")) },
            { try $0.enable() },
            { $0.disable() },
        ]
        for change in changes {
            try rig.change(change)
            let before = try Self.text(rig.auth)
            let writes = rig.backend.changes
            #expect(try rig.change(change) == "")
            #expect(try Self.text(rig.auth) == before, "a new revision would reject writes that etcd members accept")
            #expect(rig.backend.changes == writes)
        }
    }

    @Test("a new database stores auth revision 1 as etcd does, and a revision of the wrong length is corrupt")
    func storedRevision() throws {
        let rig = try AuthRig()
        let one: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 1]
        #expect(try rig.backend.get("authRevision", in: .auth)?.array == one)
        let corrupt: [ByteView] = ["123456789", "1234567"]
        for value in corrupt {
            try rig.backend.put("authRevision", value, in: .auth)
            let restored = try Auth(restoring: rig.backend, trace: .off)
            #expect(restored?.revision == nil, "with a wrong revision, this member would reject different writes")
        }
    }

    @Test("estimating the cost of a change stops at the limit")
    func costLimit() throws {
        let rig = try AuthRig()
        for number in 0..<10 { try rig.add(role: "r\(number)", [AuthPermission(key: "a")]) }
        let limit = rig.auth.costOfChange(limit: .max) - 5
        #expect(rig.auth.costOfChange(limit: limit) == limit)
    }

    @Test("a name that is not valid UTF-8 is stored and found as the same bytes")
    func preservesInvalidUTF8Names() throws {
        let rig = try AuthRig()
        let bytes: ByteSlice = [0x61, 0xff]
        try rig.add(user: String(wire: bytes.view))
        #expect(try rig.backend.get(bytes.view, in: .authUsers) != nil)
        #expect(try rig.restored().userNames.map { ByteSlice(wire: $0) } == [bytes])
    }

    @Test("thousands of users are found and listed in order, however they were added and deleted")
    func manyUsers() throws {
        let rig = try AuthRig()
        let names = (1_000..<3_000).map { "u\($0)" }
        for name in names.shuffled() { try rig.add(user: name) }
        for name in names[..<1_200].shuffled() {
            #expect(try rig.change { try $0.delete(AuthUserDeleteRequest(name: name)) } == "")
        }
        #expect(rig.auth.userNames == Array(names[1_200...]))
        #expect(try Self.text(rig.restored()) == Self.text(rig.auth))
    }

    @Test("changing a role affects all of its users, and increments the revision once")
    func roleChangeAffectsAllUsers() throws {
        let rig = try AuthRig()
        let names: [ByteSlice] = ["alice", "bob", "carol"]
        try rig.add(role: "web", (10..<60).map { AuthPermission(key: ByteSlice(utf8: "k\($0)")) })
        for name in names { try rig.add(user: name.lossyText, roles: ["web"]) }
        func readers() -> Int {
            names.count { rig.auth.rejection(of: Caller(name: $0.view, revision: .max), .read, "k10") == nil }
        }
        let revision = rig.auth.revision
        #expect(readers() == 3)
        try rig.change { try $0.revokePermission(AuthRoleRevokePermissionRequest(role: "web", key: "k10")) }
        #expect(readers() == 0 && rig.auth.revision == revision + 1)
    }

    @Test("a deleted role that is added again does not get its old permissions back")
    func recreatedRoleHasNoPermissions() throws {
        let rig = try AuthRig()
        try rig.add(role: "web", [AuthPermission(key: "a")])
        try rig.add(user: "alice", roles: ["web"])
        try rig.change { try $0.delete(AuthRoleDeleteRequest(role: "web")) }
        try rig.add(role: "web")
        #expect(try rig.grant("web", to: "alice") == "")
        #expect(rig.auth.rejection(of: Caller(name: "alice", revision: .max), .read, "a") == .permissionDenied)
    }

    // MARK: Logging in

    @Test("a member only hashes a password itself if the entry has plain text and no hash")
    func storedHashes() throws {
        let rig = try AuthRig()
        try rig.enable()
        rig.auth.hashPassword = { _ in "local hash" }
        let rows: [(plain: String, hashed: String, stored: ByteSlice, why: String)] = [
            ("secret", "", "local hash", "etcd 3.4 only sends plain text"),
            ("secret", "aGFzaA==", "hash", "all members should store the proposer's hash"),
            ("", "", "", "hashing nothing would let anyone log in with an empty password"),
        ]
        for row in rows {
            let request = AuthUserChangePasswordRequest(name: "root", password: row.plain, hashedPassword: row.hashed)
            try rig.change { try $0.changePassword(request) }
            #expect(try rig.auth.password(of: "root") == row.stored, "\(row.why)")
        }
    }

    /// A login is checked twice, because auth can change between comparing the password and applying the entry.
    @Test("logging in requires auth to be enabled, and an existing user who is allowed a password")
    func rejectedLogins() throws {
        let rig = try AuthRig()
        try rig.enable()
        try rig.change { try $0.add(AuthUserAddRequest(name: "tls-only", options: UserAddOptions(noPassword: true))) }
        let rows: [(user: String, isEnabled: Bool, onArrival: APIError, onApply: APIError)] = [
            ("nobody", true, .authenticationFailed, .authenticationFailed),
            ("tls-only", true, .passwordNotAllowed, .authenticationFailed),
            ("root", false, .authNotEnabled, .authNotEnabled),
        ]
        for row in rows {
            if !row.isEnabled { try rig.change { $0.disable() } }
            let login = InternalAuthenticateRequest(name: row.user, simpleToken: "abc")
            #expect(throws: row.onArrival) { try rig.auth.password(of: row.user) }
            #expect(throws: row.onApply, "\(row.user) must not get a token") { try rig.auth.logIn(login, at: 41) }
        }
    }

    @Test("a login for a signed token doesn't create a simple token")
    func signedLogin() throws {
        let rig = try AuthRig()
        try rig.enable()
        let token = try rig.auth.logIn(InternalAuthenticateRequest(name: "root"), at: 41)
        #expect(rig.auth.tokens.user(of: ".40") == nil, "anyone could guess a token that has no random part")
        #expect(token.isEmpty)
    }

    // MARK: Tokens

    private static func logIn(_ user: String, _ rig: AuthRig, at index: UInt64) throws -> ByteSlice {
        let request = InternalAuthenticateRequest(name: user, simpleToken: "abc")
        var token = ""
        #expect(try rig.change { token = try $0.logIn(request, at: index) } == "")
        return ByteSlice(utf8: token)
    }

    @Test("a token is invalidated when it goes unused for its TTL, the password changes or auth is disabled")
    func tokenLifetime() throws {
        let rig = try AuthRig()
        try rig.add(user: "root", roles: ["root"])
        try rig.add(user: "alice")
        try rig.change { try $0.enable() }
        rig.auth.tokens.advance(toMilliseconds: 5_000)
        let tokens = try ["alice", "root", "root"].enumerated().map { try Self.logIn($1, rig, at: UInt64($0) + 41) }
        // A token ends in the log index just before its login's entry.
        #expect(tokens[0] == "abc.40" && Tokens.index(of: tokens[0]) == 41)
        #expect(Tokens.index(of: "abc") == nil && Tokens.index(of: "a.b.1") == nil && Tokens.index(of: "a.") == nil)
        #expect(Tokens.index(of: ByteSlice(utf8: "abc.\(UInt64.max)")) == .zero)

        // The tokens were issued at 5 s and have a TTL of 300 s. Use two of them just before they expire.
        rig.auth.tokens.advance(toMilliseconds: 304_999)
        #expect(rig.auth.tokens.user(of: tokens[0]) == "alice" && rig.auth.tokens.user(of: tokens[1]) == "root")
        for token in tokens[..<2] { rig.auth.tokens.noteUse(of: token, at: 304_999) }
        rig.auth.tokens.advance(toMilliseconds: 305_000)
        #expect(rig.auth.tokens.user(of: tokens[2]) == nil, "this token was never used")
        #expect(rig.auth.tokens.user(of: tokens[0]) == "alice")
        try rig.change { try $0.changePassword(AuthUserChangePasswordRequest(name: "alice")) }
        #expect(rig.auth.tokens.user(of: tokens[0]) == nil && rig.auth.tokens.user(of: tokens[1]) == "root")
        try rig.change { $0.disable() }
        #expect(rig.auth.tokens.user(of: tokens[1]) == nil)
    }
}
