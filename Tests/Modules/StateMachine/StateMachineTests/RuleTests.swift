// RuleTests.swift: the rules that releases of etcd 3.5 have changed (Apply/Rules.swift).
//
// Each row is an entry that an earlier release would apply, or reject, differently. Its `error` is what this server
// and all current releases do. The rules about compactions and learners have tests in their own modules.

import Apply
import Auth
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RaftMessages
import Testing
import Work

@Suite("Rules for entries")
struct RuleTests {
    private typealias Operation = RequestOp.Request
    private typealias Command = InternalRaftRequest.Command

    /// A cluster with auth. Alice may write keys that begin with "a", and read none. Lease 7 has the key "secret".
    private static func rigWithAuth() throws -> StateMachineTests.Rig {
        let rig = try StateMachineTests.Rig()
        let noPassword = UserAddOptions(noPassword: true)
        let permission = AuthPermission(permType: .write, key: "a", rangeEnd: "b")
        let commands: [Command] = [
            .leaseGrant(LeaseGrantRequest(ttl: 100, id: 7)), .put(PutRequest(key: "secret", lease: 7)),
            .authUserAdd(AuthUserAddRequest(name: "root", options: noPassword)),
            .authUserAdd(AuthUserAddRequest(name: "alice", options: noPassword)),
            .authUserGrantRole(AuthUserGrantRoleRequest(user: "root", role: "root")),
            .authRoleAdd(AuthRoleAddRequest(name: "web")),
            .authUserGrantRole(AuthUserGrantRoleRequest(user: "alice", role: "web")),
            .authRoleGrantPermission(AuthRoleGrantPermissionRequest(name: "web", perm: permission)),
            .authEnable(AuthEnableRequest()),
        ]
        for command in commands { #expect(try rig.apply(command) == "applied") }
        return rig
    }

    private static func txn(_ operation: Operation) -> TxnRequest {
        TxnRequest(failure: [RequestOp(request: operation)])
    }

    private struct Row {
        /// The etcd release that introduced the rule.
        let since: String
        let command: Command
        let user: String
        /// Whether the entry carries an outdated auth revision.
        var hasOldRevision = false
        /// Whether the NOSPACE alarm is active.
        var hasAlarm = false
        let error: APIError?
    }

    private static let rows: [Row] = {
        let secret = txn(.requestPut(PutRequest(key: "secret")))
        let nested = Command.txn(txn(.requestTxn(secret)))
        let previous = txn(.requestPut(PutRequest(key: "a", prevKV: true)))
        let leased = txn(.requestPut(PutRequest(key: "a", lease: 7)))
        let empty = AuthPermission(key: "b", rangeEnd: "a")
        return [
            Row(
                since: "3.5.8",
                command: .authRoleGrantPermission(AuthRoleGrantPermissionRequest(name: "web", perm: empty)),
                user: "root", error: .invalidAuthManagement),
            Row(
                since: "3.5.10", command: .leaseRevoke(LeaseRevokeRequest(id: 7)), user: "root", hasOldRevision: true,
                error: nil),
            Row(since: "3.5.28", command: nested, user: "alice", error: .permissionDenied),
            Row(since: "3.5.28", command: nested, user: "root", hasOldRevision: true, error: .authOldRevision),
            Row(since: "3.5.30", command: .txn(previous), user: "alice", error: .permissionDenied),
            Row(since: "3.5.30", command: .txn(leased), user: "alice", error: .permissionDenied),
            Row(since: "3.5.33", command: nested, user: "root", hasAlarm: true, error: .noSpace),
            Row(
                since: "3.5.36", command: .deleteRange(DeleteRangeRequest(key: "secret")), user: "alice",
                hasAlarm: true, error: .permissionDenied),
        ]
    }()

    @Test("a put checks permission for all of its lease's keys before writing, and they count toward its cost")
    func largeLease() throws {
        let rig = try Self.rigWithAuth()
        _ = try rig.apply(.leaseGrant(LeaseGrantRequest(ttl: 100, id: 8)))
        func put(_ key: String, by user: String) throws -> String {
            let put = PutRequest(key: ByteSlice(utf8: key), lease: 8)
            return try rig.apply(.put(put), by: user, at: rig.state.auth.revision)
        }

        // Alice may only use a lease if she can write all its keys, so "other" locks her out until it's deleted. Root
        // attaches 300 more keys, which must show up in the cost of her puts.
        #expect(try put("other", by: "root") == "applied")
        for number in 100..<400 { #expect(try put("a\(number)", by: "alice") != "applied") }
        for number in 100..<400 { #expect(try put("a\(number)", by: "root") == "applied") }
        let revision = rig.state.store.revision
        #expect(try put("a", by: "alice") == "etcdserver: permission denied" && rig.cost.spent > 300)
        #expect(rig.state.store.revision == revision)
        let deletion = DeleteRangeRequest(key: "other")
        #expect(try rig.apply(.deleteRange(deletion), by: "root", at: rig.state.auth.revision) == "applied")
        #expect(try put("a", by: "alice") == "applied" && rig.cost.spent > 300)
        #expect(rig.state.store.revision == revision.next.next)
    }

    @Test("entries that older etcd releases treated differently follow the current rules")
    func appliesCurrentRules() throws {
        for row in Self.rows {
            let rig = try Self.rigWithAuth()
            let authRevision = rig.state.auth.revision
            if row.hasAlarm {
                let alarm = AlarmRequest(action: .activate, memberID: 5, alarm: .nospace)
                #expect(try rig.apply(.alarm(alarm)) == "applied")
            }
            let revision = rig.state.store.revision
            let outcome = try rig.apply(
                row.command, by: row.user, at: row.hasOldRevision ? authRevision - 1 : authRevision)
            #expect(outcome == row.error.map { "\($0.text)" } ?? "applied", "since \(row.since)")
            let isUnchanged = rig.state.store.revision == revision && rig.state.auth.revision == authRevision
            #expect(isUnchanged == (row.error != nil), "since \(row.since)")
        }
    }

    @Test("a transaction without a user is told so, since retrying with a new token wouldn't help")
    func anonymousTransaction() throws {
        let txn = Self.txn(.requestPut(PutRequest(key: "a")))
        #expect(try Self.rigWithAuth().apply(.txn(txn)) == "etcdserver: user name is empty")
    }

    @Test("a read-only transaction isn't evaluated when it's applied, so even a future revision passes")
    func readOnlyTransaction() throws {
        let txn = TxnRequest(success: [RequestOp(request: .requestRange(RangeRequest(key: "a", revision: 99)))])
        #expect(try StateMachineTests.Rig().apply(.txn(txn)) == "applied")
    }

    @Test("from 3.6 on, only the root role is shown with access to every key")
    func rolePermissions() throws {
        let rig = try Self.rigWithAuth()
        _ = try rig.apply(.clusterVersionSet(ClusterVersionSetRequest(ver: "3.6.0")))
        _ = try rig.apply(.authRoleAdd(AuthRoleAddRequest(name: "root")), by: "root", at: rig.state.auth.revision)
        for (role, end) in [("web", "b"), ("root", [0])] as [(String, ByteSlice)] {
            _ = try rig.apply(.authRoleGet(AuthRoleGetRequest(role: role)), by: "root", at: rig.state.auth.revision)
            #expect(try AuthRoleGetResponse(decoding: rig.response).perm.map(\.rangeEnd) == [end])
        }
    }

    @Test("a transaction's cost includes only the work that applying it takes")
    func transactionCost() throws {
        let rig = try Self.rigWithAuth()
        func cost(_ operation: Operation, by user: String) throws -> Int {
            _ = try rig.apply(.txn(Self.txn(operation)), by: user, at: rig.state.auth.revision)
            return rig.cost.spent
        }
        let put = Operation.requestPut(PutRequest(key: "a", lease: 7))
        #expect(try cost(put, by: "alice") > cost(put, by: "root"), "root skips the check of the lease's keys")
        #expect(try cost(.requestRange(RangeRequest(key: "a")), by: "root") == 0)
        rig.lastIndex = 0
        #expect(try cost(put, by: "root") == 0, "a replayed entry is skipped")
    }

    @Test("a transaction with many puts checks the keys of their lease once")
    func manyPuts() throws {
        let rig = try Self.rigWithAuth()
        let authRevision = rig.state.auth.revision
        #expect(
            try rig.apply(.leaseGrant(LeaseGrantRequest(ttl: 100, id: 9)), by: "root", at: authRevision) == "applied")
        for number in 0..<5_000 {
            _ = try rig.apply(
                .put(PutRequest(key: ByteSlice(utf8: "a\(number)"), lease: 9)), by: "root", at: authRevision)
        }
        /// Returns the fastest of five runs, because the machine can be busy.
        func time(puts: Int) throws -> Duration {
            let operations = (0..<puts).map {
                RequestOp(request: .requestPut(PutRequest(key: ByteSlice(utf8: "a\($0)"), lease: 9)))
            }
            let txn = TxnRequest(success: [RequestOp(request: .requestTxn(TxnRequest(success: operations)))])
            var best = Duration.seconds(1000)
            for _ in 0..<5 {
                let begin = ContinuousClock.now
                let outcome = try rig.apply(.txn(txn), by: "alice", at: authRevision)
                best = min(best, ContinuousClock.now - begin)
                #expect(outcome == "applied")
            }
            return best
        }
        let one = try time(puts: 1)
        let many = try time(puts: 100)

        // Checking the lease once per put would take about 100 times as long.
        #expect(many < one * 20, "\(one) for one put, and \(many) for 100")
    }
}
