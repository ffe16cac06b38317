// StrictDataChecks.swift: strict checks of keys, leases, watches and the space they use.
//
// READ NEXT  StrictClusterChecks.swift

import Apply
import Bytes
import EtcdAPI
import GRPC
import Identifiers
import MVCC
import Member
import Protobuf
import SimulatedKernel
import Simulator

extension StrictChecker {
    /// Checks request validation, including the limit of 128 operations. An invalid request that reached the log could
    /// stop every member.
    func invalidRequests() {
        let invalid: [(RequestOp.Request, APIError)] = [
            (.requestRange(.init()), .emptyKey), (.requestPut(.init()), .emptyKey),
            (.requestDeleteRange(.init()), .emptyKey),
            (.requestRange(.init(key: "a", sortOrder: .unrecognized(9))), .invalidSortOption),
            (.requestRange(.init(key: "a", sortTarget: .unrecognized(9))), .invalidSortOption),
            (.requestPut(.init(key: "a", value: "b", ignoreValue: true)), .valueProvided),
            (.requestPut(.init(key: "a", lease: run.randomLease(), ignoreLease: true)), .leaseProvided),
            (.requestTxn(.init(compare: [Compare()])), .emptyKey),
            (.requestTxn(.init(compare: .init(repeating: Compare(key: "a"), count: 129))), .tooManyOperations),
        ]

        // Each must be rejected on its own, and even in a transaction branch that wouldn't run.
        for (operation, error) in invalid {
            expect(TxnRequest(failure: [RequestOp(request: operation)]), fails: error)
            switch operation {
            case .requestRange(let request): expect(request, fails: error)
            case .requestPut(let request): expect(request, fails: error)
            case .requestDeleteRange(let request): expect(request, fails: error)
            case .requestTxn(let request): expect(request, fails: error)
            }
        }
        expect(PutRequest(key: "a", value: .dots(300_000)), fails: .requestTooLarge)

        // A future revision, however, is only an error in the branch that does run.
        let future = RequestOp(request: .requestRange(.init(key: "a", revision: 1_000_000)))
        expect(TxnRequest(success: [client.putOperation("a"), future]), fails: .futureRevision)
        expect(TxnRequest(success: [client.putOperation("a")], failure: [future]))
        expect(LeaseGrantRequest(ttl: .max), fails: .leaseTTLTooLarge)
        expect(AlarmRequest(action: .unrecognized(9)), fails: .unknownAlarm)
        expect(AlarmRequest(action: .activate, alarm: .unrecognized(9)), fails: .unknownAlarm)
        expect(AuthRoleAddRequest(name: ByteSlice.dots(40_000).lossyText), fails: .requestTooLarge)
        expect(AuthUserAddRequest(name: ByteSlice.dots(40_000).lossyText), fails: .requestTooLarge)
        for _ in 0..<8 { overlappingWrites() }
    }

    /// Checks duplicate key detection with randomly nested writes. A transaction may delete a key twice, or put it in
    /// both branches, but it can't put a key that it also puts or deletes elsewhere.
    private func overlappingWrites() {
        let deletions = (0..<roll(0...3)).map { _ in run.randomKeys() }
        let keys = (0..<roll(1...2)).map { _ in run.randomKey() }
        let writes =
            deletions.map { RequestOp(request: .requestDeleteRange(.init(key: $0.key, rangeEnd: $0.end))) }
            + keys.map { RequestOp(request: .requestPut(.init(key: $0))) }
        let request = TxnRequest(
            failure: writes.map { write in
                let nested: TxnRequest = pick([
                    .init(success: [write]), .init(failure: [write]), .init(success: [write], failure: [write]),
                ])
                return pick([write, RequestOp(request: .requestTxn(nested))])
            })
        let overlaps =
            Set(keys).count < keys.count || deletions.contains { start, end in keys.contains { $0.isIn(start, end) } }
        if overlaps { expect(request, fails: .duplicateKey) } else { expect(request) }
    }

    /// The other checks show that no lease ends too early. This one shows that it ends on time.
    func leases() {
        let long = expect(LeaseGrantRequest(ttl: 60)).id
        let short = expect(LeaseGrantRequest(ttl: 3)).id
        expect(PutRequest(key: "short", lease: short))

        // The leader lists leases by expiry, and a follower by ID.
        let listed = expect(LeaseLeasesRequest()).leases.map(\.id)
        require(
            listed == (server.isLeader ? [short, long] : [short, long].sorted()), "the leases are listed as \(listed)")

        // The remaining TTL is rounded down: 58 after 1.1 seconds, and 59 just after a renewal.
        client.pause(1_100 * millisecond)
        require(expect(LeaseTimeToLiveRequest(id: long)).ttl == 58, "a lease does not age")
        let renewed = kernel.now
        require(client.renew(short) == 3 && client.renew(long) == 60, "a lease cannot be renewed")
        run.history.recordGuarantee(short, until: renewed + 3 * second)
        require(expect(LeaseTimeToLiveRequest(id: long)).ttl == 59, "a renewal has no effect")
        expect("a lease expires on time", within: 3_500 * millisecond) { model.leases[short] == nil }
        require(
            client.renew(short) == 0 && expect(LeaseTimeToLiveRequest(id: short)).ttl == -1, "a lease has not ended")
        expect(LeaseRevokeRequest(id: long))
    }

    /// Checks that each expected watch response arrives. Watchers.swift only checks the content of those that do.
    func watches() {
        var responses: [WatchResponse] = []
        let first = WatchCreateRequest(key: "watched", watchID: 1)
        let stream = OpenStream(
            "/etcdserverpb.Watch/Watch", WatchRequest(requestUnion: .createRequest(first)), of: client
        ) {
            responses.append(try! WatchResponse(decoding: ByteSlice(copying: $0)))
        }
        /// Sends the request, if there is one, then requires the next response to satisfy `isRight`.
        func next(after request: WatchRequest.RequestUnion? = nil, _ what: String, _ isRight: (WatchResponse) -> Bool) {
            if let request { stream.call.send(WatchRequest(requestUnion: request)) }
            expect(what, within: 2 * second) { responses.first.map(isRight) ?? false }
            responses.removeFirst()
        }
        next("a watcher is created") { $0.created && $0.watchID == 1 }
        for invalid in [first, .init(key: "b", rangeEnd: "a"), .init(key: "a", startRevision: -1)] {
            next(after: .createRequest(invalid), "an invalid watcher is refused") { $0.created && $0.canceled }
        }
        next(after: .createRequest(.init(key: "a")), "IDs begin at 0") { $0.created && $0.watchID == 0 }
        expect(PutRequest(key: "watched"))
        next("an event arrives") { $0.events.count == 1 }
        next(after: .progressRequest(.init()), "progress is reported") { $0.watchID == -1 && !$0.created }
        next(after: .createRequest(.init(key: "a", progressNotify: true)), "a used ID is skipped") { $0.watchID == 2 }
        for _ in 0..<2 { next("progress is reported regularly") { $0.watchID == 2 && $0.events.isEmpty } }
        next(after: .cancelRequest(.init(watchID: 2)), "a watcher is cancelled") { $0.canceled && $0.watchID == 2 }
        stream.call.cancel()
    }

    /// A response of 880 KB is split, but only for a client that has allowed it.
    func fragments() {
        var counts: [Int] = []
        let request = WatchCreateRequest(
            key: "f/", rangeEnd: "f0", filters: [.noput], prevKV: true, fragment: chance(700))
        let stream = OpenStream(
            "/etcdserverpb.Watch/Watch", WatchRequest(requestUnion: .createRequest(request)), of: client
        ) {
            counts.append(try! WatchResponse(decoding: $0).events.count)
        }
        expect("a watcher is created") { counts.popLast() == 0 }
        for number in 0..<4 { expect(PutRequest(key: ByteSlice(utf8: "f/\(number)"), value: .dots(220_000))) }
        expect(DeleteRangeRequest(key: "f/", rangeEnd: "f0"))
        expect("large events arrive", within: 3 * second) { counts.reduce(0, +) == 4 }
        require((counts.count > 1) == request.fragment, "\(request) has responses with \(counts) events")
        stream.call.cancel()
    }

    /// Checks that compaction removes old revisions, and that defragmentation then shrinks the file.
    func space() {
        for _ in 0..<3 { expect(PutRequest(key: "waste", value: .dots(60_000))) }
        expect(PutRequest(key: "waste"))
        let revision = model.keys.revision
        if run.history.compactsByTime {
            expect("old history is compacted", within: 3 * Server.retentionTime) { model.keys.compacted >= revision }
            expect(PutRequest(key: "waste"))
        }
        expect(CompactionRequest(revision: model.keys.revision, physical: true), within: 10 * second)
        let hasHistory = server.has { $0.isCompacting || !$0.isBusyWithJob && $0.state.store.olderChangeCount > 0 }
        require(!hasHistory, "a physical compaction has left old revisions")

        // The file may keep some free space: we tolerate 25% plus 100 KB.
        expect(DefragmentRequest(), within: 20 * second)
        let status = expect(StatusRequest())
        require(
            status.dbSize < status.dbSizeInUse * 5 / 4 + 100_000, "after a defragmentation, the status is \(status)")
        expect(HashRequest())
    }

    /// Checks that a member with a one-byte quota raises NOSPACE and rejects new data, but still allows deletions.
    func quota() {
        // The v2 API clears the alarm by itself (V2Compactor.swift).
        guard !run.hasV2 else { return }
        run.history.expectedAlarms.insert(.nospace)
        server.quota = 1
        restart()
        let nested = RequestOp(request: .requestTxn(TxnRequest(failure: [client.putOperation("a")])))
        let writes: [any UnaryRequest] = [
            PutRequest(key: "a"), LeaseGrantRequest(ttl: 5), TxnRequest(success: [nested]),
        ]
        if let other = run.servers.first(where: { $0 !== server }), chance(500) {
            let writer = StrictChecker(of: other, by: clusterOperator)
            expect("writes of another member raise the alarm") { !writer.client.put("a") }
        }
        for write in writes.shuffled(using: &kernel.random) { expect(write, fails: .noSpace) }
        require(expect(AlarmRequest()).alarms == [.init(memberID: server.id, alarm: .nospace)], "no alarm is raised")
        require(expect(StatusRequest()).errors.count == 1, "the status lacks the alarm")
        expect(TxnRequest(success: [RequestOp(request: .requestDeleteRange(.init(key: "a")))]))

        // Restore the default quota. The alarm has to be cleared by hand, unless the quota counts pages in use.
        server.quota = 0
        restart()
        if !run.optionalFlags.contains("--experimental-quota-counts-pages-in-use") {
            expect(PutRequest(key: "a"), fails: .noSpace)
            expect(AlarmRequest(action: .deactivate, memberID: server.id, alarm: .nospace))
        }
        expect("the alarm ends", within: 8 * second) { model.alarms.isEmpty }
        expect(AlarmRequest())
    }
}
