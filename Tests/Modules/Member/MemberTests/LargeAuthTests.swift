// LargeAuthTests.swift: thousands of users, roles and permissions do not make a turn long.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Protobuf
import Testing
import Work

@Suite("Many users and roles")
struct LargeAuthTests {
    private static let turnWork = 200

    /// A member with 1,000 users, who all have the role `web`.
    private static func memberWithManyUsers() throws -> TestShell {
        var options = TestShell.options
        options.work.turn = turnWork
        options.work.slice = turnWork / 10
        options.work.expensive = 1_000
        let shell = try FirstStepsTests.ready(options)
        shell.send(.command(.authRoleAdd), AuthRoleAddRequest(name: "web"))
        for number in 1_000..<2_000 {
            shell.add(user: "u\(number)")
            shell.send(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "u\(number)", role: "web"))
            if number % 500 == 499 { shell.runUntilIdle() }
        }
        #expect(!shell.responses().contains { $0.contains("rejected") })
        return shell
    }

    @Test("changing or deleting a role with many users runs as a background job", arguments: [false, true])
    func roleChangeRunsAsJob(deletes: Bool) throws {
        let shell = try Self.memberWithManyUsers()
        shell.counts = [:]
        let id =
            deletes ? shell.send(.command(.authRoleDelete), AuthRoleDeleteRequest(role: "web")) : shell.grant("a")
        #expect(shell.longestTurn() < 2 * Self.turnWork && shell.counts["job"] == 1)
        #expect(shell.responses().count { $0.hasPrefix("#\(id.rawValue) ") && $0.hasSuffix(" bytes") } == 1)
    }

    @Test("after a crash during the deletion of a role, none of its users keeps it")
    func roleDeletionSurvivesCrash() throws {
        let shell = try Self.memberWithManyUsers()
        shell.send(.command(.authRoleDelete), AuthRoleDeleteRequest(role: "web"))
        shell.holdsJobs = true
        shell.runUntilIdle()
        try #require(shell.isBusyWithJob)
        let restarted = try shell.crashed()
        restarted.runUntilIdle()
        restarted.wait(milliseconds: 3_000)
        restarted.runUntilIdle()
        for name in ["u1000", "u1999"] {
            let id = restarted.send(.command(.authUserRevokeRole), AuthUserRevokeRoleRequest(name: name, role: "web"))
            restarted.runUntilIdle()
            #expect(restarted.errors[id] == .roleNotGranted)
        }
    }

    @Test("listing many users keeps turns short, and doesn't include later changes")
    func listsUsersInShortTurns() throws {
        let shell = try Self.memberWithManyUsers()
        let id = shell.send(.command(.authUserList), AuthUserListRequest())
        shell.send(.command(.authUserDelete), AuthUserDeleteRequest(name: "u1999"))
        shell.add(user: "zoe")
        #expect(shell.longestTurn() < 2 * Self.turnWork)
        #expect(shell.responses().first == "#\(id.rawValue) names \((1_000..<2_000).map { "u\($0)" })")
    }

    @Test("a role has no size limit, as in etcd")
    func roleSizeIsUnlimited() throws {
        let shell = try FirstStepsTests.ready()
        shell.send(.command(.authRoleAdd), AuthRoleAddRequest(name: "web"))
        for number in 0..<10 as Range<UInt8> {
            _ = shell.grant(ByteSlice([UInt8](repeating: number, count: 500_000)))
            shell.runUntilIdle()
        }
        let responses = shell.responses()
        // One response for adding the role, and ten for the grants.
        #expect(responses.count == 11 && shell.errors.isEmpty)
    }
}

extension TestShell {
    fileprivate func add(user: String) {
        send(.command(.authUserAdd), AuthUserAddRequest(name: user, options: UserAddOptions(noPassword: true)))
    }

    /// Grants the role "web" read permission for a key.
    fileprivate func grant(_ key: ByteSlice) -> RequestID {
        let request = AuthRoleGrantPermissionRequest(name: "web", perm: AuthPermission(key: key))
        return send(.command(.authRoleGrantPermission), request)
    }
}
