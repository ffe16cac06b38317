// CallTrials.swift: the options of reads and watches, leases without a scope, isolation, and the calls for operators.

import EtcdClient
import Foundation
import Synchronization

/// Tests key ranges, read options, nested transactions and watch filters.
func reads(_ etcd: EtcdClient) async throws {
    // Write the keys so that sorting by key, by value and by revision gives three different orders.
    let first = try await etcd.put("r/b", "3")
    try await etcd.put("r/c", Data("1".utf8))
    try await etcd.put("r/a", "2")
    /// Abbreviates a listing: "a2b3" means r/a=2 followed by r/b=3.
    func names(_ keys: EtcdClient.Keys, _ options: EtcdClient.ReadOption...) async throws -> String {
        try await etcd.list(keys, options: options).entries.map { $0.key.dropFirst(2) + $0.value }.joined()
    }
    let all = EtcdClient.Keys.prefix("r/")
    expect(try await names(.range("r/a", upTo: "r/c")) == "a2b3")
    expect(try await names(.range("r/a", upTo: "")) + names(.range("", upTo: [0])) == "")
    expect(try await names(.from("r/b")).hasPrefix("b3c1"))
    expect(try await names(all, .keysOnly, .serializable) == "abc")
    expect(try await names(all, .sorted(by: .value)) == "c1a2b3")
    expect(try await names(all, .sorted(by: .createRevision, descending: true)) == "a2c1b3")
    expect(try await names(all, .modified(first + 1...first + 1)) + names(all, .created(0...first)) == "c1b3")
    expect(try await [etcd.count(all), etcd.count(all, at: first)] == [3, 1])
    await expect(.invalid) { try await etcd.transaction(then: [.get(all, limit: 0)]) }

    // Create three revisions for the watch: a replacement, a nested transaction and a deletion of all three keys.
    let changes = try await etcd.watch(all)
    expect(try await etcd.replace("r/a", with: .json(["x": 1, "w": 2]))?.value == "2")
    expect(try await etcd.get("r/a")?.json() == ["x": 1, "w": 2])
    let inner = EtcdClient.Operation.transaction(
        if: [.version(of: all, .less, 2)], then: [], else: [.get(all, limit: 1), .setValue(of: "r/b", to: "4")])
    let outcome = try await etcd.transaction(
        if: [.modRevision(of: all, .greater, first - 1), .value(of: all, .notEqual, "")], then: [inner])
    expect(outcome.entries.map(\.value) == [#"{"w":2,"x":1}"#], "\(outcome)")
    expect(try await etcd.take(all).map(\.value).dropFirst() == ["4", "1"])

    // Each iteration of the watch starts again from its first revision.
    let revisions = try await changes.withPreviousEntries.revisions.prefix(3).reduce([]) { $0 + [$1] }
    expect(revisions.map(\.count) == [1, 1, 3] && revisions[1][0].previous?.value == "3", "\(revisions)")
    expect(try await changes.onlyDeletions.first { _ in true } == .delete(revisions[2][0].entry))
    try await etcd.put("r/z", "")
    expect(try await changes.onlyPuts.dropFirst(2).first { _ in true }?.entry.key == "r/z")
}

/// Tests that a transaction returns one result per operation, in order.
func resultsOfOperations(_ etcd: EtcdClient) async throws {
    let all = EtcdClient.Keys.prefix("o/")
    let first = try await etcd.put("o/a", "1")
    let second = try await etcd.put("o/b", "2")
    let entry = try await etcd.get("o/a")!
    let outcome = try await etcd.transaction(then: [
        .get(all, limit: 1), .get(all, at: first), .put("o/a", "3", returningPrevious: true), .put("o/c", "4"),
        .transaction(if: [.isAbsent("o/b")], then: [], else: [.delete(.key("o/b"))]), .get(.key("o/b")),
    ])
    let wanted: [EtcdClient.OperationResult] = [
        .get(.init(entries: [entry], hasMore: true, revision: second)), .get(.init(entries: [entry], revision: first)),
        .put(previous: entry), .put(previous: nil),
        .transaction(.init(succeeded: false, results: [.delete(count: 1, previous: [])], revision: second + 1)),
        .get(.init(entries: [], revision: second + 1)),
    ]
    expect(outcome.results == wanted, "\(outcome)")
}

/// Tests that rejected writes report the right kind of error, and that they definitely didn't happen. The cluster has
/// one member, and 7 isn't its ID.
func rejections(_ endpoint: String) async throws {
    let etcd = try EtcdClient(endpoints: [endpoint], timeout: .seconds(60))
    let member = try await etcd.members()[0]
    try await etcd.addUser("anna", password: nil)
    await expect(.alreadyExists) { try await etcd.addUser("anna", password: nil) }
    await expect(.alreadyExists) { try await etcd.addMember(peerURLs: member.peerURLs, asLearner: true) }
    await expect(.notFound) { try await etcd.removeMember(7) }
    await expect(.notFound) { try await etcd.deleteUser("bert") }
    await expect(.notFound) { try await etcd.grantRole("cook", to: "anna") }
    await expect(.notFound) { try await etcd.transaction(then: [.setValue(of: "missing", to: "")]) }
    await expect(.failedPrecondition) { try await etcd.setAuthentication(enabled: true) }
    await expect(.failedPrecondition) { try await etcd.promoteMember(member.id) }
    await expect(.failedPrecondition) { try await etcd.moveLeader(from: endpoint, to: 7) }
    // The member rejects the first size, and its gRPC layer the second.
    for size in [1_800_000, 3_000_000] {
        await expect(.invalid) { try await etcd.put("large", [UInt8](repeating: 0, count: size)) }
    }
}

/// Tests granting, renewing and revoking a lease by hand, without `withLease`.
func leasesWithoutScope(_ etcd: EtcdClient) async throws {
    let lease = try await etcd.grantLease(ttl: .seconds(600))
    try await etcd.put("l", "kept")
    try await etcd.transaction(if: [.lease(of: .key("l"), is: nil)], then: [.setLease(of: "l", to: lease)])
    let entry = try await etcd.get("l")
    let state = try await etcd.state(of: lease)
    expect(entry?.lease == lease && entry?.value == "kept" && state?.keys == [Array("l".utf8)])
    expect(try await etcd.renew(lease) == state?.ttl)
    let keeper = Task { try await etcd.keepAlive(lease) }
    expect(try await etcd.leases().contains(lease))
    keeper.cancel()
    await expectCancellation { try await keeper.value }
    expect(try await [etcd.revoke(lease), etcd.revoke(lease)] == [true, false])
    expect(try await etcd.state(of: lease) == nil)
    await expect(.leaseLost) { try await etcd.keepAlive(lease) }
}

/// Tests that a lock's closure runs on the caller's actor. Otherwise, changing the actor's state and returning a
/// non-Sendable value wouldn't compile.
actor Accountant {
    private final class NotSendable {}
    private var total = 0

    func count(_ etcd: EtcdClient) async throws {
        var local = 0
        _ = try await etcd.withLock("books", ttl: .seconds(60)) { lock in
            assertIsolated()
            total = total + 1
            local = local + 1
            expect(try await etcd.withLockIfFree("books", ttl: .seconds(60)) { _ in } == nil)
            try await etcd.proclaim("audited", as: lock)
            expect(try await etcd.list(.prefix("books/")).entries.map(\.value) == ["audited"])
            return NotSendable()
        }
        try await etcd.withLockIfFree("books", ttl: .seconds(60)) { _ in total += 1 }
        expect(total == 2 && local == 1)
    }
}

/// Tests the maintenance, membership and auth calls on a single-member cluster.
func operators(_ endpoint: String) async throws {
    let etcd = try EtcdClient(endpoints: [endpoint], timeout: .seconds(60))
    // The script has raised this alarm.
    expect(try await etcd.alarms() == [.noSpace(member: 7)])
    try await etcd.disarm(.noSpace(member: 7))
    let revision = try await etcd.put("a", "b")
    let status = try await etcd.status(of: endpoint)
    expect(status.leader == status.member && status.revision == revision && status.databaseBytes > 0, "\(status)")
    expect(try await etcd.hash(of: endpoint, at: revision).hash != etcd.hash(of: endpoint, at: etcd.put("a", "c")).hash)
    try await etcd.defragment(endpoint)
    try await etcd.moveLeader(from: endpoint, to: status.member)
    await expect(.invalid) { try await etcd.status(of: "ftp://a:1") }

    // A snapshot is whole database pages followed by a 32-byte SHA-256 checksum.
    let size = Mutex(0)
    try await etcd.snapshot(of: endpoint) { piece in size.withLock { $0 += piece.count } }
    expect(size.withLock { $0 > 4096 && $0 % 512 == 32 }, "a snapshot is pages and a checksum")
    await expectCancellation { try await etcd.snapshot(of: endpoint) { _ in throw CancellationError() } }

    // Add, update and remove a learner that never starts.
    let learner = try await etcd.addMember(peerURLs: ["http://127.0.0.1:1"], asLearner: true)
    expect(try await etcd.members().filter(\.isLearner) == [learner])
    expect((try? await etcd.promoteMember(learner.id)) == nil, "a learner that never ran was promoted")
    expect(try await etcd.syncEndpoints() == [endpoint])
    try await etcd.updateMember(learner.id, peerURLs: ["http://127.0.0.1:2"])
    expect(try await etcd.members().first { $0.id == learner.id }?.peerURLs == ["http://127.0.0.1:2"])
    try await etcd.removeMember(learner.id)
    expect(try await etcd.members().map(\.id) == [status.member])
    try await usersAndRoles(etcd, at: endpoint)
    say("members, maintenance and users")
}

/// Enables auth, checks that permissions are enforced, and disables it again. `open` is a client with no login.
private func usersAndRoles(_ open: EtcdClient, at endpoint: String) async throws {
    for name in ["root", "anna"] {
        try await open.addUser(name, password: "old")
        try await open.addRole(name)
        try await open.grantRole(name, to: name)
    }
    try await open.changePassword(of: "anna", to: "new")
    try await open.grantPermission(.read(.prefix("a")), to: "anna")
    try await open.setAuthentication(enabled: true)
    let root = try EtcdClient(endpoints: [endpoint], login: ("root", "old"), timeout: .seconds(60))
    let anna = try EtcdClient(endpoints: [endpoint], login: ("anna", "new"), timeout: .seconds(60))
    expect(try await root.isAuthenticationEnabled())
    expect(try await root.permissions(of: "anna") == [.read(.prefix("a"))])
    expect(try await anna.get("a")?.value == "c")
    await expect(.denied) { try await anna.put("a", "d") }
    try await root.revokePermission(for: .prefix("a"), from: "anna")
    await expect(.denied) { try await anna.get("a") }
    try await root.revokeRole("anna", from: "anna")
    expect(try await [root.roles(of: "anna"), root.roles(of: "root")] == [[], ["root"]])
    try await root.deleteUser("anna")
    try await root.deleteRole("anna")
    try await root.setAuthentication(enabled: false)
    expect(try await open.users() + open.roles() == ["root", "root"])
}

/// Tests failover to discovered endpoints. The client knows only the first member. The script kills it, and later a
/// second one, and writes a line each time.
func shrinking(_ endpoint: String) async throws {
    let etcd = try EtcdClient(endpoints: [endpoint], timeout: .seconds(60))
    try await etcd.put("a", "b")
    say("following \(try await etcd.syncEndpoints().count)")
    _ = readLine()
    expect(try await etcd.get("a")?.value == "b")
    say("read from another member")
    _ = readLine()
    expect(try await etcd.get("a", options: [.serializable])?.value == "b")
    say("read without a leader")
}

/// Holds 24 leases whose renewals are spread over time, until the script closes the input.
func manyLeases(_ endpoints: [String]) async throws {
    let etcd = try EtcdClient(endpoints: endpoints)
    var holders: [Task<Void, any Error>] = []
    for _ in 0..<24 {
        holders.append(Task { try await etcd.withLease { _ in try await Task.sleep(for: .seconds(600)) } })
        try await Task.sleep(for: .milliseconds(140))
    }
    say("holding")
    _ = readLine()
    for holder in holders { holder.cancel() }
    for holder in holders { await expectCancellation { try await holder.value } }
    say("no lease was lost")
}
