// ClientTrials.swift: every call of EtcdClient, its errors, and a thousand tasks while members are killed.

import EtcdClient
import Foundation
import Synchronization

/// Tests the key-value, watch, lease and lock calls against a healthy cluster.
func calls(_ endpoints: [String]) async throws {
    let etcd = try EtcdClient(endpoints: endpoints, timeout: .seconds(60))
    let changes = try await etcd.watch(.prefix("k/"))
    let first = try await etcd.put("k/a", [0, 255])
    let read = try await etcd.get("k/a")!
    expect(read.valueBytes == [0, 255] && read.modRevision == first)

    // The transaction invalidates its own conditions, so it only succeeds the first time.
    for succeeds in [true, false] {
        let outcome = try await etcd.transaction(
            if: [.isUnchanged(read), .exists("k/a"), .isAbsent("k/b"), .value(of: "k/a", is: [0, 255])],
            then: [.put("k/a", "x"), .put("k/b", "y")], else: [.get(.prefix("k/"))])
        expect(outcome.succeeded == succeeds && outcome.entries.map(\.value) == (succeeds ? [] : ["x", "y"]))
    }

    // Paginate at a fixed revision.
    let page = try await etcd.list(.prefix("k/"), limit: 1)
    let rest = try await etcd.list(.prefix("k/").after(page.entries[0]), at: page.revision)
    expect(page.hasMore && rest.entries.map(\.key) == ["k/b"])
    expect(try await etcd.delete("k/a"))
    var seen: [String] = []
    for try await change in changes.prefix(4) {
        seen.append((change == .put(change.entry) ? "+" : "-") + change.entry.key)
    }
    expect(seen == ["+k/a", "+k/a", "+k/b", "-k/a"], "\(seen)")

    // A reader must miss nothing, even if it falls behind by more responses than the client buffers.
    var slow = try await etcd.watch(.key("slow")).makeAsyncIterator()
    try await etcd.put("slow", "")
    _ = try await slow.next()
    for _ in 2...400 { try await etcd.put("slow", "") }
    for version in 2...400 { expect(try await slow.next()?.entry.version == Int64(version)) }

    // Compact away the first watch's start revision, so iterating it again fails.
    try await etcd.compact(before: first + 5)
    await expect(.compacted) { try await changes.first { _ in true } }
    await expect(.invalid) { try await etcd.put("", "") }
    await expect(.invalid) { try EtcdClient(endpoints: ["ftp://a:1"]) }
    try await continuedWatches(etcd)
    try await reads(etcd)
    try await resultsOfOperations(etcd)
    try await leasesWithoutScope(etcd)
    try await Accountant().count(etcd)
    try await locks(etcd)
    try await strangersInTheQueue(etcd)

    // Closing the client fails both pending and later calls.
    let waiting = Task { [watch = try await etcd.watch(.key("quiet"))] in try await watch.first { _ in true } }
    etcd.close()
    await expect(.closed) { try await waiting.value }
    await expect(.closed) { try await etcd.put("a", "b") }
    say("keys, transactions, watches, leases, locks and errors")
}

/// Tests that a watch can resume after any event, even in the middle of a revision. The seven events are three puts in
/// one transaction, three deletions and a single put.
private func continuedWatches(_ etcd: EtcdClient) async throws {
    let keys = EtcdClient.Keys.prefix("c/")
    let changes = try await etcd.watch(keys)
    try await etcd.transaction(then: [.put("c/z", ""), .put("elsewhere", ""), .put("c/a", ""), .put("c/m", "")])
    try await etcd.delete(keys)
    try await etcd.put("c/a", "")
    let all = try await changes.prefix(7).reduce([]) { $0 + [$1] }
    for (index, change) in all.enumerated().dropLast() {
        let next = try await etcd.watch(keys, after: change).first { _ in true }
        expect(next == all[index + 1], "\(change) is followed by \(next as Any)")
    }

    // If the watch never sees the given key, it delivers that revision from its start.
    let whole = etcd.watch(keys, after: all[0].entry.modRevision, key: "elsewhere")
    expect(try await whole.first { _ in true } == all[0])
}

/// Another client writes and deletes keys that belong to a lock.
private func strangersInTheQueue(_ etcd: EtcdClient) async throws {
    try await etcd.withLock("report", ttl: .seconds(60)) { _ in _ = try await etcd.put("report/author", "me") }
    await expect(.invalid) { try await etcd.withLock("report", ttl: .seconds(60)) { _ in } }
    await expect(.invalid) { try await etcd.leader(of: "report") }
    expect(try await etcd.list(.prefix("report/")).entries.count == 1, "the client is still in the queue")

    // Deleting the leader's key must cancel its closure. Merely overwriting the key must not.
    for isRewritten in [false, true] {
        await expect(.leaseLost) {
            try await etcd.withLeadership(of: "throne", as: "old", ttl: .seconds(60)) { lock in
                let key = try await etcd.leader(of: "throne")!.key
                if isRewritten {
                    try await etcd.compact(before: etcd.put(key, "new", lease: lock.lease))
                    try await etcd.put("later", "")
                    expect(!Task.isCancelled, "a new value has ended the leadership")
                }
                _ = try? await etcd.delete(key)
                try await Task.sleep(for: .seconds(60))
                expect(false, "the function continues without its lock")
            }
        }
    }
}

/// Tests mutual exclusion, canceling a waiter, and losing a lease.
private func locks(_ etcd: EtcdClient) async throws {
    let old = try await etcd.withLock("lock", ttl: .seconds(60)) { lock in
        try await etcd.put("leased", "", lease: lock.lease)
        expect(try await etcd.transaction(if: [.holds(lock)], then: []).succeeded)
        let queue = try await etcd.watch(.prefix("lock/"))
        let second = Task { try await etcd.withLock("lock", ttl: .seconds(60)) { _ in expect(false, "two owners") } }
        _ = try await queue.first { _ in true }
        second.cancel()
        await expectCancellation { try await second.value }
        expect(try await etcd.list(.prefix("lock/")).entries.count == 1, "a canceled task is still in the queue")
        return lock
    }

    // Leaving the closure has released the lock and revoked its lease.
    expect(try await etcd.get("leased") == nil)
    expect(try await !etcd.transaction(if: [.holds(old)], then: []).succeeded)
    await expect(.leaseLost) { try await etcd.put("leased", "", lease: old.lease) }
    expect(try await etcd.leader(of: "lock") == nil)
    // The script revokes this lease.
    await expect(.leaseLost) {
        try await etcd.withLease(ttl: .seconds(3)) { lease in
            say("revoke \(lease.id)")
            try await Task.sleep(for: .seconds(600))
        }
    }
}

/// Tests `mayHaveHappened`. The `silent` endpoint reads requests but never replies, and nothing listens at `closed`.
/// The script writes a line when both requests have arrived, and another when the canceled call has reset its stream.
func silence(_ silent: String, nothingAt closed: String) async throws {
    await expect(.unavailable) { try await EtcdClient(endpoints: [closed], timeout: .milliseconds(100)).put("a", "b") }
    let etcd = try EtcdClient(endpoints: [silent], timeout: .seconds(600))
    let nowhere = try EtcdClient(endpoints: [closed], timeout: .seconds(600))
    let write = Task { try await etcd.put("a", "b") }
    let read = Task { try await etcd.get("a") }
    let unsent = Task { try await nowhere.put("a", "b") }
    _ = readLine()
    read.cancel()
    await expectCancellation { try await read.value }
    _ = readLine()
    etcd.close()
    nowhere.close()
    await expect(.closed, mayHaveHappened: true) { try await write.value }
    await expect(.closed) { try await unsent.value }
    say("only the write that was sent may have happened")
}

/// Tests TLS and logins, with the certificates in `directory`.
func secure(_ endpoint: String, directory: String) async throws {
    func client(_ password: String, ca: String = "ca", seconds: Int = 120, observer: EtcdClient.Observer? = nil) throws
        -> EtcdClient
    {
        try EtcdClient(
            endpoints: [endpoint],
            certificates: .init(
                trustedCA: "\(directory)/\(ca).pem", certificate: "\(directory)/alice.pem",
                key: "\(directory)/alice.key"),
            login: ("root", password), timeout: .seconds(seconds), observer: observer)
    }
    let etcd = try client("secret")
    try await withThrowingDiscardingTaskGroup {
        for task in 0..<100 { $0.addTask { try await etcd.put("\(task)", "") } }
    }
    try await etcd.withLock("lock", ttl: .seconds(60)) { _ in }
    await expect(.denied) { try await client("wrong").put("a", "b") }
    await expect(.unavailable) { try await client("secret", ca: "other-ca", seconds: 1).put("a", "b") }

    // A watch keeps retrying an untrusted server, so the observer has to report the reason.
    let (notices, observer) = AsyncStream.makeStream(of: EtcdClient.Notice.self)
    let stranger = try client("secret", ca: "other-ca", seconds: 1) { observer.yield($0) }
    let watch = Task { try await stranger.watch(.key("a"), after: 1).first { _ in true } }
    var unread = notices.makeAsyncIterator()
    if case .cannotConnect(_, let reason) = await unread.next() { say("observed: \(reason)") }
    while let notice = await unread.next() { if case .retrying(call: "Watch", _) = notice { break } }
    watch.cancel()
    await expectCancellation { try await watch.value }
    say("TLS and logins")
}

/// Set when the script closes standard input, which stops the tasks in `crowd`.
private let isOver = Atomic(false)
/// The total number of watch events that those tasks received.
private let events = Atomic(0)
/// How many of them have completed their first write.
private let started = Atomic(0)

/// Stress-tests one client with 1,000 tasks, then checks for leaks. Each task watches a key of its own and writes it,
/// until the script has killed members and closes the input.
func crowd(_ endpoints: [String]) async throws {
    /// Waits about a minute at most for the condition.
    func eventually(_ what: @autoclosure () -> String, _ holds: () -> Bool) async throws {
        for _ in 0..<6000 where !holds() { try await Task.sleep(for: .milliseconds(10)) }
        expect(holds(), what())
    }
    // Swift opens descriptors for its first timer, and libuv a pipe for its first loop. They stay open.
    try await Task.sleep(for: .milliseconds(100))
    let allowed = openFiles().count + 2
    weak var released: EtcdClient?
    do {
        let etcd = try EtcdClient(endpoints: endpoints, timeout: .seconds(120))
        released = etcd
        Thread.detachNewThread { isOver.store(readLine() == nil, ordering: .relaxed) }
        try await withThrowingDiscardingTaskGroup { group in
            for task in 0..<1000 {
                group.addTask {
                    let count = try await writeAndWatch("crowd/\(task)", etcd) { round in
                        if round == 1, started.add(1, ordering: .relaxed).newValue == 1000 { say("running") }
                        return isOver.load(ordering: .relaxed)
                    }
                    events.add(count, ordering: .relaxed)
                }
            }
        }
    }
    try await eventually("the client was not released") { released == nil }
    try await eventually("more than \(allowed) files are open: \(openFiles())") { openFiles().count <= allowed }
    say("1,000 tasks received \(events.load(ordering: .relaxed)) events")
}

private func openFiles() -> [String] {
    try! FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").compactMap {
        try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)")
    }
}

/// Writes a key repeatedly and checks that its watch delivers each write exactly once. The versions of a key count its
/// writes, so a gap or a repetition shows. Returns the number of events.
private func writeAndWatch(_ key: String, _ etcd: EtcdClient, isOver: (Int) -> Bool) async throws -> Int {
    var changes = etcd.watch(.key(key), after: 1).makeAsyncIterator()
    var version = 0
    var round = 0
    var rejected = Set<String>()
    while !isOver(round) {
        round += 1

        // Retry until a write is acknowledged. Each attempt has its own value, so we can tell if one that was reported
        // as not applied shows up anyway.
        var revision: Int64?
        var attempt = 0
        while revision == nil {
            attempt += 1
            do { revision = try await etcd.put(key, "\(round).\(attempt)") } catch let error as EtcdError {
                expect(error.kind == .unavailable || error.mayHaveHappened, "\(error)")
                if !error.mayHaveHappened { rejected.insert("\(round).\(attempt)") }
            }
        }

        // Consume the events up to the acknowledged write.
        while let entry = try await changes.next()?.entry {
            version += 1
            expect(entry.version == version && !rejected.contains(entry.value), "\(entry) as event \(version)")
            if entry.modRevision == revision { break }
        }
        try await Task.sleep(for: .milliseconds(300))
    }
    return version
}
