// LargeAuthTests.swift: thousands of users, roles and permissions do not make a turn long.

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import StateMachine
import Testing

@Suite("Many users and roles")
struct LargeAuthTests {
    private static let turnWork = 200

    /// A member with 3,000 users, who all have the role `web`.
    private static func crowded() throws -> TestShell {
        var options = TestShell.options
        (options.turnWork, options.sliceKeys) = (turnWork, turnWork / 10)
        let shell = try FirstStepsTests.ready(options)
        shell.send(.command(.authRoleAdd), AuthRoleAddRequest(name: "web"))
        for number in 1_000..<4_000 {
            shell.add(user: "u\(number)")
            shell.send(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "u\(number)", role: "web"))
            if number % 500 == 499 { shell.runUntilIdle() }
        }
        #expect(!shell.responses().contains { $0.contains("rejected") })
        return shell
    }

    @Test("a change of a role reaches its users in several turns", arguments: [false, true])
    func changeOfRole(deletes: Bool) throws {
        let shell = try Self.crowded()
        let id =
            deletes ? shell.send(.command(.authRoleDelete), AuthRoleDeleteRequest(role: "web")) : shell.grant("a")
        #expect(shell.longestTurn() < 2 * Self.turnWork)
        #expect(shell.responses().count { $0.hasPrefix("#\(id.rawValue) ") && $0.hasSuffix(" bytes") } == 1)
    }

    @Test("after a crash during the deletion of a role, none of its users keeps it")
    func crash() throws {
        let shell = try Self.crowded()
        shell.send(.command(.authRoleDelete), AuthRoleDeleteRequest(role: "web"))
        shell.turn()
        shell.syncLog()
        // A page batch is due after 100 ms. With a part of the entry, it would contain the role for only some users.
        let batches = shell.counts["pages"]
        shell.wait(milliseconds: 1_000)
        #expect(shell.hasWork && shell.counts["pages"] == batches)
        let restarted = try shell.crashed()
        restarted.runUntilIdle()
        restarted.wait(milliseconds: 3_000)
        restarted.runUntilIdle()
        for name in ["u1000", "u3999"] {
            let id = restarted.send(.command(.authUserRevokeRole), AuthUserRevokeRoleRequest(name: name, role: "web"))
            restarted.runUntilIdle()
            #expect(restarted.errors[id] == .roleNotGranted)
        }
    }

    @Test("a long list of users takes several turns, and does not contain later changes")
    func list() throws {
        let shell = try Self.crowded()
        let id = shell.send(.command(.authUserList), AuthUserListRequest())
        shell.send(.command(.authUserDelete), AuthUserDeleteRequest(name: "u3999"))
        shell.add(user: "zoe")
        #expect(shell.longestTurn() < 2 * Self.turnWork)
        #expect(shell.responses().last == "#\(id.rawValue) names \((1_000..<4_000).map { "u\($0)" })")
    }

    @Test("a role cannot grow beyond its limit, even if the grants are sent at once")
    func largestRole() throws {
        let shell = try FirstStepsTests.ready()
        shell.send(.command(.authRoleAdd), AuthRoleAddRequest(name: "web"))
        let keys = (0..<10).map { ByteSlice([UInt8](repeating: $0, count: 500_000)) }
        let ids = keys.map { shell.grant($0) }
        shell.runUntilIdle()
        #expect(ids.map { shell.errors[$0] } == Array(repeating: nil, count: 8) + [.tooManyRequests, .tooManyRequests])
        let (large, small) = (shell.grant(keys[9]), shell.grant("a"))
        let revocation = AuthRoleRevokePermissionRequest(role: "web", key: keys[0])
        shell.send(.command(.authRoleRevokePermission), revocation)
        shell.runUntilIdle()
        let again = shell.grant(keys[9])
        shell.runUntilIdle()
        #expect([large, small, again].map { shell.errors[$0] } == [.requestTooLarge, nil, nil])
    }
}

extension TestShell {
    fileprivate func add(user: String) {
        send(.command(.authUserAdd), AuthUserAddRequest(name: user, options: UserAddOptions(noPassword: true)))
    }

    fileprivate func grant(_ key: ByteSlice) -> RequestID {
        let request = AuthRoleGrantPermissionRequest(name: "web", perm: AuthPermission(key: key))
        return send(.command(.authRoleGrantPermission), request)
    }
}
