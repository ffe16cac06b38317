// WaitingReadTests.swift: a user who loses a permission while a read waits sees nothing that is written afterwards.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import RaftMessages
import Testing
import Watch
import Work

@Suite("Reads that wait while permissions change (Member-C3)")
struct WaitingReadTests {
    /// The ways in which alice's token stops being enough to read the key "b".
    enum Loss: CaseIterable {
        case deletion, role, password, newOwnerOfName

        var error: APIError { self == .role ? .permissionDenied : .invalidAuthToken }

        /// Sends the auth changes. They take effect once the test runs the member.
        func begin(at shell: TestShell) {
            func send(_ kind: Command.Kind, _ message: some WireMessage) {
                shell.send(.command(kind), message, from: .server)
                shell.finishPasswords()
            }
            switch self {
            case .deletion: send(.authUserDelete, AuthUserDeleteRequest(name: "alice"))
            case .role: send(.authUserRevokeRole, AuthUserRevokeRoleRequest(name: "alice", role: "web"))
            case .password: send(.authUserChangePassword, AuthUserChangePasswordRequest(name: "alice", password: "new"))
            case .newOwnerOfName:
                send(.authUserDelete, AuthUserDeleteRequest(name: "alice"))
                send(.authUserAdd, AuthUserAddRequest(name: "alice", password: "other"))
                send(.authUserGrantRole, AuthUserGrantRoleRequest(user: "alice", role: "web"))
            }
        }
    }

    /// Enables auth, and returns a token of alice.
    static func logIn(at shell: TestShell, _ settle: () -> Void) throws -> Credentials {
        CallerTests.addUsers(at: shell, settle)
        shell.send(.command(.authenticate), AuthenticateRequest(name: "alice", password: "pw-alice"))
        settle()
        shell.finishPasswords()
        settle()
        return .token(ByteSlice(utf8: String(try #require(shell.responses().last?.split(separator: " ").last))))
    }

    private static let secret = PutRequest(key: "b", value: "secret")
    /// Would reveal the secret through the result of its comparison.
    private static let guess = TxnRequest(compare: [
        Compare(result: .equal, target: .value, key: "b", targetUnion: .value("secret"))
    ])

    /// Every write needs a job.
    private static var expensive: Member.Options {
        var options = TestShell.options
        options.work.expensive = 1
        return options
    }

    @Test(
        "a sliced transaction compares keys at the revision where its permissions were checked",
        arguments: Loss.allCases)
    func transactionSeesNoLaterWrites(_ loss: Loss) throws {
        var options = TestShell.options
        options.work.turn = 20
        options.work.slice = 2
        let shell = try FirstStepsTests.ready(options)
        let alice = try Self.logIn(at: shell, shell.runUntilIdle)
        var slow = Self.guess
        slow.compare.insert(contentsOf: Array(repeating: Compare(key: "b"), count: 100), at: 0)
        let ids = (0..<20).map { _ in shell.send(.txn, slow, from: alice) }
        loss.begin(at: shell)
        shell.send(.put, Self.secret, from: .server)
        shell.runUntilIdle()
        let responses = shell.responses()
        #expect(responses.suffix(ids.count).allSatisfy { $0.hasSuffix("txn no, 0 at 1") }, "\(responses)")
    }

    @Test("permissions are checked again after a read has waited for a ReadIndex", arguments: Loss.allCases)
    func rechecksAfterReadIndex(_ loss: Loss) throws {
        let (group, leader, follower) = try ReadTests.three()
        let alice = try Self.logIn(at: leader, group.runUntilIdle)
        group.holding = .readIndexResp
        // A transaction is linearizable only if it contains a linearizable range.
        var transaction = Self.guess
        transaction.success = [RequestOp(request: .requestRange(RangeRequest(key: "b")))]
        let reads = [
            follower.send(.range, RangeRequest(key: "b"), from: alice),
            follower.send(.rangeStream, RangeRequest(key: "b"), from: alice),
            follower.send(.txn, transaction, from: alice),
        ]
        let members = follower.send(.memberList, MemberListRequest(linearizable: true), from: alice)
        loss.begin(at: leader)
        group.runUntilIdle()
        leader.send(.put, Self.secret, from: .server)
        group.runUntilIdle()
        group.holding = nil
        group.wait(milliseconds: 1_000)
        #expect(reads.map { follower.errors[$0] } == [loss.error, loss.error, loss.error])
        #expect(follower.errors[members] == (loss == .role ? nil : loss.error))
    }

    @Test(
        "permissions are checked again after a backup or hash has waited for the database file",
        arguments: [Member.Method.snapshot, .hash])
    func rechecksAfterPageBatch(_ method: Member.Method) throws {
        let shell = try FirstStepsTests.ready()
        let alice = try Self.logIn(at: shell, shell.runUntilIdle)
        shell.send(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "alice", role: "root"), from: .server)
        shell.runUntilIdle()
        let id = shell.send(method, SnapshotRequest(), from: alice)
        shell.send(.command(.authUserRevokeRole), AuthUserRevokeRoleRequest(name: "alice", role: "root"), from: .server)
        shell.runUntilIdle()
        #expect(shell.errors[id] == .permissionDenied && shell.pinned.isEmpty)
    }

    @Test(
        "reads and watchers are rejected if their user loses access while they wait in the inbox",
        arguments: Loss.allCases)
    func checksWhenLeavingInbox(_ loss: Loss) throws {
        let shell = try FirstStepsTests.ready(Self.expensive)
        let alice = try Self.logIn(at: shell, shell.runUntilIdle)
        shell.holdsJobs = true
        loss.begin(at: shell)
        shell.runUntilIdle()
        try #require(shell.isBusyWithJob)
        let read = shell.send(.range, RangeRequest(key: "b", serializable: true), from: alice)
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        shell.watch(1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "b"))), from: alice)
        shell.holdsJobs = false
        shell.runUntilIdle()
        #expect(shell.responses().contains("watch 1/-1 created canceled") && shell.errors[read] == loss.error)
    }

    @Test(
        "a sliced range reads at the revision where its permissions were checked",
        arguments: [Member.Method.range, .rangeStream])
    func rangeSeesNoLaterWrites(_ method: Member.Method) throws {
        var options = TestShell.options
        options.work.turn = 20
        options.work.slice = 2
        let shell = try FirstStepsTests.ready(options)
        for number in 100..<600 { shell.put("c\(number)", "v") }
        let alice = try Self.logIn(at: shell, shell.runUntilIdle)
        let permission = AuthPermission(permType: .read, key: "c", rangeEnd: "d")
        let grant = AuthRoleGrantPermissionRequest(name: "web", perm: permission)
        shell.send(.command(.authRoleGrantPermission), grant, from: .server)
        shell.runUntilIdle()
        let id = shell.send(method, RangeRequest(key: "c", rangeEnd: "d"), from: alice)
        Loss.deletion.begin(at: shell)
        shell.turn()
        shell.syncLog()
        shell.send(.put, PutRequest(key: "c999", value: "secret"), from: .server)
        shell.runUntilIdle()
        let last = try #require(shell.responses().last)
        #expect(last.hasPrefix("#\(id.rawValue) ") && last.contains("500 keys at 501"), "\(last)")
    }

    @Test("a lagging follower doesn't relay a lease's keys to a user who has been deleted")
    func forwardedKeys() throws {
        let (group, leader, follower) = try ReadTests.three()
        let alice = try Self.logIn(at: leader, group.runUntilIdle)
        leader.send(.leaseGrant, LeaseGrantRequest(ttl: 100, id: 1), from: .server)
        group.runUntilIdle()
        group.isolated = [follower.member.id.rawValue]
        Loss.deletion.begin(at: leader)
        group.runUntilIdle()
        leader.send(.put, PutRequest(key: "b", lease: 1), from: .server)
        group.runUntilIdle()

        // Forward the request by hand, so that the leader's response arrives before the follower learns that alice was
        // deleted.
        let request = LeaseTimeToLiveRequest(id: 1, keys: true)
        let leaderRequest = leader.send(.leaseTimeToLive, request, from: .server)
        let followerRequest = follower.send(.leaseTimeToLive, request, from: alice)
        follower.execute()
        follower.leaseForwards = []
        group.runUntilIdle()
        let lease = try LeaseTimeToLiveResponse(decoding: try #require(leader.leaseResponses[leaderRequest]))
        try #require(lease.keys == ["b"])
        let body = LeaseInternalResponse(leaseTimeToLiveResponse: lease).encoded()
        follower.member.receivedLeaseResponse(followerRequest, status: 200, body: body, into: &follower.output)
        group.isolated = []
        group.wait(milliseconds: 500)
        #expect(follower.errors[followerRequest] == .invalidAuthToken)
    }

    @Test("a follower that hasn't learned that auth is enabled doesn't relay a lease's keys to an anonymous client")
    func forwardedKeysBeforeAuth() throws {
        let (group, leader, follower) = try ReadTests.three()
        group.isolated = [follower.member.id.rawValue]
        CallerTests.addUsers(at: leader, group.runUntilIdle)
        leader.grantLease(1, ttl: 100, keys: ["secret"])
        group.runUntilIdle()

        // The follower can reach the leader again, but its entries are still on their way.
        group.isolated = []
        group.holding = .app
        let anonymous = follower.leaseTimeToLive(1, keys: true)
        group.runUntilIdle()
        group.holding = nil
        group.wait(milliseconds: 500)
        #expect(follower.leaseReply(to: anonymous) == "rejected: etcdserver: user name is empty")
    }
}
