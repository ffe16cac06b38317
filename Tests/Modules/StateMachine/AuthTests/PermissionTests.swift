// PermissionTests.swift: granting and checking permissions on key ranges, including against a brute-force check.

import Auth
import Backend
import Bytes
import EtcdAPI
import Protobuf
import Testing

@Suite("Permissions")
struct PermissionTests {
    /// The keys that the brute-force check tries. Ranges begin and end at single letters, so a key such as "a1" stands
    /// for everything between "a" and "b".
    private static let keys = "abcdefgh".flatMap { ["\($0)", "\($0)1"] }

    private struct Span {
        var first: String
        /// As in a `RangeRequest`.
        var end: String

        func contains(_ key: String) -> Bool {
            end.isEmpty ? key == first : key >= first && (end == "\0" || key < end)
        }

        static func random(_ generator: inout SystemRandomNumberGenerator) -> Span {
            let letters = "abcdefgh".map { "\($0)" }
            let first = letters.randomElement(using: &generator)!
            let ends = letters.filter { $0 > first } + ["", "", "\0"]
            return Span(first: first, end: ends.randomElement(using: &generator)!)
        }
    }

    @Test("a range is allowed if the permissions of all roles together cover it without a gap")
    func rangeCheckMatchesBruteForce() throws {
        var generator = SystemRandomNumberGenerator()

        // How many requests were denied, and how many allowed.
        var outcomes = [0, 0]
        for _ in 0..<300 {
            let rig = try AuthRig()

            // Give Alice a few roles with random permissions.
            let roles = (1...Int.random(in: 1...5, using: &generator)).map { "r\($0)" }
            for role in roles {
                try rig.add(role: role)
                for _ in 0..<Int.random(in: 0...4, using: &generator) {
                    let span = Span.random(&generator)
                    let type: AuthPermission.Kind = [.read, .write, .readwrite].randomElement(using: &generator)!
                    try rig.grant(
                        AuthPermission(
                            permType: type, key: ByteSlice(utf8: span.first), rangeEnd: ByteSlice(utf8: span.end)),
                        to: role)
                }
            }
            try rig.add(user: "alice", roles: roles)
            let granted = try roles.flatMap { try rig.auth.permissions(of: AuthRoleGetRequest(role: $0)) }
                .filter { $0.permType != .write }
                .map { Span(first: $0.key.lossyText, end: $0.rangeEnd.lossyText) }
            let name: ByteSlice = "alice"
            let caller = Caller(name: name.view, revision: rig.auth.revision)

            // She may read a range exactly if she may read each key in it. "zzz" is only in open-ended ranges.
            for _ in 0..<40 {
                let requested = Span.random(&generator)
                let selected = (Self.keys + ["zzz"]).filter { requested.contains($0) }
                let isAllowed = selected.allSatisfy { key in granted.contains { $0.contains(key) } }
                let first = ByteSlice(utf8: requested.first)
                let end = ByteSlice(utf8: requested.end)
                let error = rig.auth.rejection(of: caller, .read, first.view, end.view)
                #expect((error == nil) == isAllowed, "\(requested) with \(granted)")
                outcomes[isAllowed ? 1 : 0] += 1
            }
            withExtendedLifetime(name) {}
        }
        #expect(outcomes[0] > 500 && outcomes[1] > 500, "both outcomes are frequent: \(outcomes)")
    }

    @Test("a caller from an older auth revision must try again, and root may access every key")
    func checksCallerAndAuthRevision() throws {
        let rig = try AuthRig()
        try rig.add(user: "root", roles: ["root"])
        try rig.add(role: "web", [AuthPermission(permType: .write, key: "a", rangeEnd: "c")])
        try rig.add(user: "alice", roles: ["web"])
        func rejection(_ name: ByteView, _ revision: UInt64, _ access: Access, _ key: ByteView) -> APIError? {
            rig.auth.rejection(of: Caller(name: name, revision: revision), access, key)
        }
        let now = rig.auth.revision
        #expect(rejection("root", now, .read, "x") == nil)
        #expect(rejection("root", now - 1, .read, "x") == .authOldRevision)
        #expect(rejection("", 0, .read, "x") == .userEmpty)
        #expect(rejection("bob", now, .read, "a") == .permissionDenied)
        #expect(rejection("alice", now, .write, "a") == nil)
        #expect(rejection("alice", now, .read, "a") == .permissionDenied, "WRITE does not include READ")
        #expect(rejection("alice", now, .write, "c") == .permissionDenied)
    }

    @Test("a caller without credentials is told that the user name is missing, so the client knows to log in")
    func anonymousCaller() throws {
        let auth = try AuthRig().auth
        #expect(auth.rejectionUnlessRoot(Caller()) == .userEmpty)
        #expect(auth.rejectionUnlessUser(Caller()) == .userEmpty)
    }

    @Test("a grant replaces the permission on the same range, and leaves other ranges alone")
    func replacedPermission() throws {
        let rig = try AuthRig()
        let readB = AuthPermission(permType: .read, key: "b")
        let writeA = AuthPermission(permType: .write, key: "a")
        try rig.add(role: "web", [AuthPermission(permType: .readwrite, key: "b"), readB, writeA])
        let permissions = try rig.auth.permissions(of: AuthRoleGetRequest(role: "web"))
        #expect(permissions == [writeA, readB])
        try rig.add(user: "alice", roles: ["web"])
        let alice = Caller(name: "alice", revision: .max)
        #expect(rig.auth.rejection(of: alice, .write, "b") == .permissionDenied, "b was downgraded to READ")
    }

    @Test("a stored permission without a key grants nothing")
    func storedInvalidPermission() throws {
        let rig = try AuthRig()
        try rig.add(role: "web")
        try rig.add(user: "alice", roles: ["web"])

        // We'd reject this grant, but the database may come from an etcd release that didn't validate ranges.
        let record = AuthRole(name: "web", keyPermission: [AuthPermission(key: "", rangeEnd: "z")]).encoded()
        try rig.backend.put("web", record.view, in: .authRoles)
        let alice = Caller(name: "alice", revision: .max)
        #expect(try rig.restored().rejection(of: alice, .read, "secret") == .permissionDenied)
    }

    @Test("a permission must have a key, and its range must not be empty")
    func emptyRanges() throws {
        let rig = try AuthRig()
        try rig.add(role: "r")
        let revision = rig.auth.revision
        func grant(_ key: ByteSlice, _ end: ByteSlice) throws -> String {
            let permission = AuthPermission(key: key, rangeEnd: end)
            let request = AuthRoleGrantPermissionRequest(name: "r", perm: permission)
            return try rig.change { try $0.grantPermission(request) }
        }
        for (key, end) in [("", "a"), ("b", "a"), ("a", "a")] as [(ByteSlice, ByteSlice)] {
            #expect(try grant(key, end) == "\(APIError.invalidAuthManagement.text)")
        }
        #expect(rig.auth.revision == revision)
        for (key, end) in [("a", ""), ("a", "b"), ("b", [0]), ([0], [0])] as [(ByteSlice, ByteSlice)] {
            #expect(try grant(key, end) == "")
        }
    }
}
