// CallerTests.swift: authorization of every call for several users, and etcd's past vulnerabilities.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import Member
import MemoryShell
import Protobuf
import RaftMessages
import TestSupport
import Testing
import Watch
import Work

@Suite("Authentication and authorization")
struct CallerTests {
    /// A member with auth. Alice may read and write the key "b", and carol has no permissions.
    static func guarded() throws -> TestShell {
        let shell = try FirstStepsTests.ready(TestShell.options)
        addUsers(at: shell, shell.runUntilIdle)
        return shell
    }

    /// Creates root, alice and carol, each with the password "pw-" plus their name, and enables auth. `run` must run
    /// the member or its cluster until it's idle.
    static func addUsers(at shell: TestShell, _ run: () -> Void) {
        func send(_ kind: Command.Kind, _ message: some WireMessage) { shell.send(.command(kind), message) }
        for name in ["root", "alice", "carol"] {
            send(.authUserAdd, AuthUserAddRequest(name: name, password: "pw-\(name)"))
        }
        shell.finishPasswords()
        send(.authUserGrantRole, AuthUserGrantRoleRequest(user: "root", role: "root"))
        send(.authRoleAdd, AuthRoleAddRequest(name: "web"))
        let permission = AuthPermission(permType: .readwrite, key: "b")
        send(.authRoleGrantPermission, AuthRoleGrantPermissionRequest(name: "web", perm: permission))
        send(.authUserGrantRole, AuthUserGrantRoleRequest(user: "alice", role: "web"))
        send(.authEnable, AuthEnableRequest())
        run()
        #expect(!shell.responses().contains { $0.contains("rejected") })
        let isGuarded = shell.member.isAuthEnabled
        #expect(isGuarded)
    }

    /// Runs a call to completion and returns its error message, or an empty string if it succeeded.
    private static func outcome(
        _ shell: TestShell, _ method: Member.Method, _ message: some WireMessage, _ credentials: Credentials
    ) -> String {
        let id = shell.send(method, message, from: credentials)
        shell.runUntilIdle()
        shell.finishPasswords()
        shell.runUntilIdle()
        _ = shell.responses()
        return shell.errors[id].map { "\($0.text)" } ?? ""
    }

    /// For each call that depends on the request: one that alice may make, and one that needs more permissions.
    private static let requests: [String: (permitted: any WireMessage, forbidden: any WireMessage)] = [
        "Range": (RangeRequest(key: "b"), RangeRequest(key: "b", rangeEnd: "c")),
        "Put": (PutRequest(key: "b"), PutRequest(key: "c")),
        "DeleteRange": (DeleteRangeRequest(key: "b"), DeleteRangeRequest(key: "b", rangeEnd: [0])),
        "Txn": (
            TxnRequest(compare: [Compare(key: "b")], success: [RequestOp(request: .requestPut(PutRequest(key: "b")))]),
            TxnRequest(failure: [RequestOp(request: .requestPut(PutRequest(key: "c")))])
        ),
        "LeaseRevoke": (LeaseRevokeRequest(id: 1), LeaseRevokeRequest(id: 2)),
        "LeaseTimeToLive": (LeaseTimeToLiveRequest(id: 1, keys: true), LeaseTimeToLiveRequest(id: 2, keys: true)),
        "LeaseLeases": (LeaseLeasesRequest(), LeaseLeasesRequest()),
        "UserAdd": (AuthUserAddRequest(name: "new"), AuthUserAddRequest()),
        "UserGet": (AuthUserGetRequest(name: "alice"), AuthUserGetRequest(name: "root")),
        "RoleGet": (AuthRoleGetRequest(role: "web"), AuthRoleGetRequest(role: "root")),
    ]

    /// Grants lease 1 with a key that alice may access, and lease 2 with one that she may not.
    private static func grantLeases(_ shell: TestShell) {
        for (id, key) in [(1, "b"), (2, "c")] as [(LeaseID, ByteSlice)] {
            _ = outcome(shell, .leaseGrant, LeaseGrantRequest(ttl: 1000, id: id), .server)
            _ = outcome(shell, .put, PutRequest(key: key, lease: id), .server)
        }
    }

    private static let authErrors = [APIError.userEmpty, .permissionDenied, .invalidAuthToken].map { "\($0.text)" }

    @Test("CVE-2026-33413: every API call has a permission rule, and unary calls enforce it for every caller")
    func everyCallEnforcesPermissions() throws {
        let alice = Credentials.certificate("alice")
        let carol = Credentials.certificate("carol")
        let denied = "\(APIError.permissionDenied.text)"
        #expect(EtcdAPISchema.calls.allSatisfy { $0.permission != nil }, "a call without a rule")
        var count = 0
        for call in EtcdAPISchema.calls where call.handling != .unimplemented && call.kind == .unary {
            // The health check does not reach the member.
            guard let method = Member.Method(call) else { continue }
            count += 1
            let shell = try Self.guarded()
            func outcome(_ message: any WireMessage, _ credentials: Credentials) -> String {
                if call.names.service.hasSuffix("Lease") { Self.grantLeases(shell) }
                return Self.outcome(shell, method, message, credentials)
            }
            // Calls without a row get an empty message, which decodes as any request type.
            let (permitted, forbidden) = Self.requests[call.names.method] ?? (AuthEnableRequest(), AuthEnableRequest())
            if call.permission != .anyone {
                #expect(outcome(permitted, .none) == "\(APIError.userEmpty.text)", "\(call.path) without a user")
                #expect(
                    outcome(permitted, .invalid) == "\(APIError.invalidAuthToken.text)",
                    "\(call.path) with a false token")
                #expect(outcome(permitted, .certificate("mallory")) == denied, "\(call.path) by an unknown user")
            }
            switch call.permission {
            // The list contains a lease whose key alice may not read.
            case .keys where method == .leaseLeases: #expect(outcome(permitted, alice) == denied)
            case .keys, .selfOrRoot:
                try #require(Self.requests[call.names.method] != nil, "\(call.path) needs a row in `requests`")
                #expect(outcome(permitted, alice) == "", "\(call.path) by a user who may")
                #expect(outcome(forbidden, alice) == denied, "\(call.path) beyond the permissions of a user")
                #expect(outcome(permitted, carol) == denied, "\(call.path) by a user without permissions")
            case .user, .anyone:
                #expect(!Self.authErrors.contains(outcome(permitted, carol)), "\(call.path) by any user")
            case .root, nil: #expect(outcome(permitted, alice) == denied, "\(call.path) by a user who is not root")
            }
            #expect(!Self.authErrors.contains(outcome(permitted, .certificate("root"))), "\(call.path) by root")
        }
        // Make sure that the loop didn't skip most of the API.
        #expect(count > 30)
    }

    @Test("every call rejects a malformed message instead of stopping the member")
    func rejectsMalformedMessages() throws {
        let (group, leader, _) = try ReadTests.three()
        let bytes: ByteSlice = [0xFF]
        for (number, call) in EtcdAPISchema.calls.enumerated() where call.handling != .unimplemented {
            guard let method = Member.Method(call) else { continue }
            let id = RequestID(rawValue: UInt64(number) + 1)
            leader.member.request(method, bytes.view, as: id, into: &leader.output)
            group.runUntilIdle()
            let response = leader.responses().joined(separator: ", ")
            #expect(response.hasPrefix("#\(id.rawValue) malformed"), "\(call.path): \(response)")
        }
        withExtendedLifetime(bytes) {}
    }

    // MARK: etcd's past vulnerabilities

    @Test("CVE-2026-33343: a nested transaction needs the same permissions as its operations")
    func nestedTransactions() throws {
        let shell = try Self.guarded()
        shell.put("x", "secret")
        let reads = TxnRequest(success: [RequestOp(request: .requestRange(RangeRequest(key: "x")))])
        let writes = TxnRequest(failure: [RequestOp(request: .requestPut(PutRequest(key: "x")))])
        let compares = TxnRequest(compare: [Compare(key: "x")])
        for inner in [reads, writes, compares] {
            let outer = TxnRequest(success: [RequestOp(request: .requestTxn(inner))])
            let twice = TxnRequest(failure: [RequestOp(request: .requestTxn(outer))])
            for txn in [outer, twice] {
                #expect(Self.outcome(shell, .txn, txn, .certificate("alice")) == "\(APIError.permissionDenied.text)")
                #expect(Self.outcome(shell, .txn, txn, .none) == "\(APIError.userEmpty.text)")
                #expect(Self.outcome(shell, .txn, txn, .certificate("root")) == "")
            }
        }
    }

    @Test("CVE-2026-44283: a put in a transaction needs WRITE permission for all keys of its lease")
    func leasesInTransactions() throws {
        let shell = try Self.guarded()
        Self.grantLeases(shell)
        for (lease, isAllowed) in [(1, true), (2, false)] as [(LeaseID, Bool)] {
            let txn = TxnRequest(success: [RequestOp(request: .requestPut(PutRequest(key: "b", lease: lease)))])
            let outer = TxnRequest(failure: [RequestOp(request: .requestTxn(txn))])
            for txn in [txn, outer] {
                let outcome = Self.outcome(shell, .txn, txn, .certificate("alice"))
                #expect(outcome == (isAllowed ? "" : "\(APIError.permissionDenied.text)"))
            }
        }
    }

    @Test("CVE-2026-44283: `prev_kv` needs READ permission, also in transactions")
    func previousValuesNeedReadPermission() throws {
        let shell = try Self.guarded()
        let permission = AuthPermission(permType: .write, key: "w")
        let grant = AuthRoleGrantPermissionRequest(name: "web", perm: permission)
        #expect(Self.outcome(shell, .command(.authRoleGrantPermission), grant, .server) == "")
        let put = PutRequest(key: "w", prevKV: true)
        let delete = DeleteRangeRequest(key: "w", prevKV: true)
        let alice = Credentials.certificate("alice")
        let denied = "\(APIError.permissionDenied.text)"
        #expect(Self.outcome(shell, .put, PutRequest(key: "w"), alice) == "")
        #expect(Self.outcome(shell, .put, put, alice) == denied)
        #expect(Self.outcome(shell, .deleteRange, delete, alice) == denied)
        for operation in [RequestOp.Request.requestPut(put), .requestDeleteRange(delete)] {
            let txn = TxnRequest(success: [RequestOp(request: operation)])
            #expect(Self.outcome(shell, .txn, txn, alice) == denied)
        }
    }

    @Test("GHSA-xg4h-6gfc-h4m8: a watch needs permission for its whole range, even an open-ended one")
    func watchNeedsPermissionForWholeRange() throws {
        let shell = try Self.guarded()
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        func create(_ key: ByteSlice, _ end: ByteSlice, _ credentials: Credentials) -> String {
            let request = WatchCreateRequest(key: key, rangeEnd: end)
            shell.watch(1, WatchRequest(requestUnion: .createRequest(request)), from: credentials)
            return shell.responses().joined()
        }
        #expect(create("b", "", .certificate("alice")) == "watch 1/0 created")
        for (key, end) in [("b", "\0"), ("b", "c"), ("a", ""), ("", ""), ("", "\0")] {
            let response = create(ByteSlice(utf8: key), ByteSlice(utf8: end), .certificate("alice"))
            #expect(response == "watch 1/-1 created canceled", "\(key) to \(end)")
        }
        #expect(create("b", "", .none) == "watch 1/-1 created canceled")
        #expect(create("b", "", .invalid) == "watch 1/-1 created canceled")
        #expect(create("", "\0", .certificate("root")) == "watch 1/1 created")
    }

    @Test("a user or role name too long for a database key is rejected, since it would stop every member")
    func rejectsOversizedNames() throws {
        let shell = try Self.guarded()
        for (length, error) in [(32768, ""), (32769, "\(APIError.requestTooLarge.text)")] {
            let name = String(repeating: "n", count: length)
            let user = AuthUserAddRequest(name: name, options: UserAddOptions(noPassword: true))
            #expect(Self.outcome(shell, .command(.authUserAdd), user, .server) == error)
            #expect(Self.outcome(shell, .command(.authRoleAdd), AuthRoleAddRequest(name: name), .server) == error)
        }
    }

    // MARK: The auth revision

    @Test("a write that was sent before a permission was revoked, and is applied after it, is rejected")
    func rejectsOutdatedAuthRevision() throws {
        let shell = try Self.guarded()
        let role = AuthUserRevokeRoleRequest(name: "alice", role: "web")
        shell.send(.command(.authUserRevokeRole), role, from: .certificate("root"))
        let put = shell.send(.put, PutRequest(key: "b"), from: .certificate("alice"))
        let inner = TxnRequest(success: [RequestOp(request: .requestPut(PutRequest(key: "b")))])
        let txn = shell.send(
            .txn, TxnRequest(success: [RequestOp(request: .requestTxn(inner))]), from: .certificate("alice"))
        shell.runUntilIdle()
        _ = shell.responses()
        #expect(shell.errors[put] == .authOldRevision && shell.errors[txn] == .authOldRevision)
        #expect(
            Self.outcome(shell, .put, PutRequest(key: "b"), .certificate("alice"))
                == "\(APIError.permissionDenied.text)")
        // A signed token contains the revision at its login.
        let signed = Credentials.signed("root", revision: 2)
        #expect(Self.outcome(shell, .range, RangeRequest(key: "b"), signed) == "\(APIError.authOldRevision.text)")
    }

    // MARK: Logging in

    @Test("only the right password gets a token, and only a token that was issued is accepted")
    func loginIssuesToken() throws {
        let shell = try Self.guarded()
        func logIn(_ name: String, _ password: String) -> String {
            // A client may still send its old token, which is not valid any more.
            shell.send(.command(.authenticate), AuthenticateRequest(name: name, password: password), from: .invalid)
            shell.finishPasswords(token: "abc")
            shell.runUntilIdle()
            return shell.responses().joined()
        }
        #expect(logIn("alice", "wrong").hasSuffix("rejected: \(APIError.authenticationFailed.text)"))
        #expect(logIn("bob", "pw-bob").hasSuffix("rejected: \(APIError.authenticationFailed.text)"))
        let response = logIn("alice", "pw-alice")
        let token = try #require(response.split(separator: " ").last.map { ByteSlice(utf8: String($0)) })
        #expect(token == ByteSlice(utf8: "abc.\(shell.member.applied.rawValue - 1)"))
        #expect(Self.outcome(shell, .put, PutRequest(key: "b"), .token(token)) == "")
        #expect(Self.outcome(shell, .put, PutRequest(key: "b"), .token("abc.1")) == "\(APIError.invalidAuthToken.text)")

        // A token ends in a log index. If the member hasn't reached it, the request waits, here until the 7-second
        // request timeout.
        let early = shell.send(.range, RangeRequest(key: "b"), from: .token("abc.1000"))
        shell.runUntilIdle()
        #expect(shell.errors[early] == nil && shell.responses() == [])
        shell.wait(milliseconds: 7100)
        _ = shell.responses()
        #expect(shell.errors[early] == .invalidAuthToken)
    }

    @Test(
        "installing a snapshot invalidates a token only if the user's password has changed", arguments: [false, true])
    func tokenAfterSnapshot(changesPassword: Bool) throws {
        var options = TestShell.options
        options.snapshotCount = 10
        options.keptEntries = 1
        let (group, leader, follower) = try ReadTests.three(options)
        Self.addUsers(at: leader, group.runUntilIdle)
        leader.send(.command(.authenticate), AuthenticateRequest(name: "alice", password: "pw-alice"))
        group.runUntilIdle()
        leader.finishPasswords()
        group.runUntilIdle()
        let token = ByteSlice(utf8: String(try #require(leader.responses().last?.split(separator: " ").last)))
        let read = { Self.outcome(follower, .range, RangeRequest(key: "b", serializable: true), .token(token)) }
        #expect(read() == "")

        group.isolated = [follower.member.id.rawValue]
        if changesPassword {
            let change = AuthUserChangePasswordRequest(name: "alice", password: "new")
            leader.send(.command(.authUserChangePassword), change, from: .server)
            leader.finishPasswords()
        }
        for _ in 0..<40 {
            leader.send(.put, PutRequest(key: "a"), from: .server)
            group.wait(milliseconds: 100)
        }
        group.isolated = []
        #expect(group.catchUp(follower, from: leader) > 0)
        #expect(read() == (changesPassword ? "\(APIError.invalidAuthToken.text)" : ""))
    }

    @Test("a follower checks permission for every key in a long TimeToLive response from the leader")
    func followerChecksForwardedLeaseKeys() throws {
        let (group, leader, follower) = try ReadTests.three()
        Self.addUsers(at: leader, group.runUntilIdle)
        leader.send(.leaseGrant, LeaseGrantRequest(ttl: 100, id: 1), from: .server)
        group.runUntilIdle()
        let id = follower.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 1, keys: true), from: .certificate("alice"))
        follower.runUntilIdle()
        let lease = LeaseTimeToLiveResponse(
            id: 1, ttl: 99, keys: ["b", ByteSlice([UInt8](repeating: 99, count: 70_000))])
        let body = LeaseInternalResponse(leaseTimeToLiveResponse: lease).encoded()
        follower.member.receivedLeaseResponse(id, status: 200, body: body, into: &follower.output)
        follower.runUntilIdle()
        #expect(follower.errors[id] == .permissionDenied)
    }

    @Test("with auth enabled, only root may use the debug endpoints")
    func debugEndpointsNeedRoot() throws {
        let shell = try Self.guarded()
        let errors = ["root", "alice"].map { shell.member.rejectionUnlessRoot(.certificate(ByteSlice(utf8: $0))) }
        #expect(errors == [nil, .permissionDenied])

        let open = try FirstStepsTests.ready()
        let error = open.member.rejectionUnlessRoot(.invalid)
        #expect(error == nil, "without auth, an old token mustn't lock anyone out")
    }

    @Test("a stream's watchers are created in order, even if the first has to wait for its login to be applied")
    func watchRequestsStayInOrder() throws {
        let shell = try Self.guarded()
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        let token = ByteSlice(utf8: "abc.\(shell.member.applied)")
        for (id, credentials) in [(Int64(5), Credentials.token(token)), (6, .certificate("alice"))] {
            let request = WatchCreateRequest(key: "b", watchID: id)
            shell.watch(1, WatchRequest(requestUnion: .createRequest(request)), from: credentials)
        }
        #expect(shell.responses() == [])
        shell.send(.command(.authenticate), AuthenticateRequest(name: "alice", password: "pw-alice"))
        shell.finishPasswords(token: "abc")
        shell.runUntilIdle()
        #expect(shell.responses().filter { $0.hasPrefix("watch") } == ["watch 1/5 created", "watch 1/6 created"])
    }

    @Test("requests that waited for a login resume over several turns, and a canceled write never happens")
    func requestsResumeAfterLogin() throws {
        var options = TestShell.options
        options.work.turn = 100
        options.work.slice = 20
        let shell = try FirstStepsTests.ready(options)
        Self.addUsers(at: shell, shell.runUntilIdle)
        let token = Credentials.token(ByteSlice(utf8: "abc.\(shell.member.applied)"))
        for _ in 0..<50 { shell.send(.range, RangeRequest(key: "b"), from: token) }
        let canceled = shell.send(.put, PutRequest(key: "b"), from: token)
        shell.member.cancel(canceled)

        shell.send(.command(.authenticate), AuthenticateRequest(name: "alice", password: "pw-alice"))
        shell.finishPasswords(token: "abc")
        shell.turn()
        shell.syncLog()
        #expect(shell.collected.count < 15, "a long turn would delay heartbeats")
        shell.runUntilIdle()
        let served = shell.responses().count { $0.hasSuffix("[] at 1") }
        #expect(served == 50)
        #expect(shell.member.revision == 1, "the canceled write was applied")
    }

    @Test("a password never reaches the WAL in plain text")
    func keepsPlainPasswordsOutOfWAL() throws {
        let shell = try Self.guarded()
        let change = AuthUserChangePasswordRequest(name: "alice", password: "pw-new")
        #expect(Self.outcome(shell, .command(.authUserChangePassword), change, .server) == "")
        let leaks = shell.disks.entries.map(\.data.lossyText).filter { $0.contains("pw-") }
        #expect(leaks.isEmpty)
    }

    @Test("at most 1,000 requests, or 16 MiB, wait for a login", arguments: [(1000, 0), (16, 1 << 20)])
    func limitsRequestsWaitingForLogin(limit: Int, valueBytes: Int) throws {
        let shell = try Self.guarded()
        let put = PutRequest(key: "b", value: ByteSlice([UInt8](repeating: 0, count: valueBytes)))
        let puts = (0...limit).map { _ in shell.send(.put, put, from: .token("abc.1000")) }
        shell.execute()
        #expect(shell.errors == [puts[limit]: .tooManyRequests])
    }

    @Test(
        "at most 1,000 password checks, or 16 MiB, are pending, even if the logins first waited for a ReadIndex",
        .needsOptimizer,
        arguments: [(1000, 8), (16, 1 << 20)])
    func limitsPendingPasswordChecks(limit: Int, length: Int) throws {
        let shell = try Self.guarded().crashed()
        // The new leader has not committed an entry of its term yet.
        while !shell.isLeader {
            shell.turn()
            shell.syncLog()
        }
        let request = AuthenticateRequest(name: "alice", password: String(repeating: "p", count: length))
        let logins = (0...limit).map { _ in shell.send(.command(.authenticate), request) }
        shell.execute()
        #expect(shell.passwords.isEmpty && shell.errors.isEmpty)
        shell.runUntilIdle()
        #expect(shell.passwords.count == limit && shell.errors == [logins[limit]: .tooManyRequests])
    }

    @Test("a login is checked again if the password changes during the check")
    func rechecksChangedPassword() throws {
        let shell = try Self.guarded()
        // The password change will reach the log before the login.
        let change = AuthUserChangePasswordRequest(name: "alice", password: "new")
        shell.send(.command(.authUserChangePassword), change, from: .certificate("root"))
        let logIn = shell.send(.command(.authenticate), AuthenticateRequest(name: "alice", password: "pw-alice"))
        shell.finishPasswords()
        shell.runUntilIdle()
        #expect(shell.errors[logIn] == nil && !shell.responses().joined().contains("token"))
        shell.finishPasswords()
        _ = shell.responses()
        #expect(shell.errors[logIn] == .authenticationFailed)
    }
}
