// WatchTests.swift: the responses that a client receives in each situation.

import Bytes
import Containers
import EtcdAPI
import Foundation
import Identifiers
import MVCC
import Protobuf
import Testing
import Watch
import Work

@Suite("Watches")
struct WatchTests {
    @Test("a new watcher gets a response with the revision, and then all later events")
    func newWatcherGetsLaterEvents() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.put("a", "0")
        let created = try rig.watch(watching("a"))
        #expect(
            created
                == WatchResponse(
                    header: ResponseHeader(clusterID: 0xC1, memberID: 0x3E, revision: 2, raftTerm: 5), created: true))
        try rig.put("a", "1")
        try rig.put("b", "not watched")
        try rig.delete("a")
        let responses = rig.takeResponses().dropFirst()
        #expect(responses.map { $0.header?.revision } == [3, 5])
        #expect(
            responses.flatMap(\.events) == [
                Event(kv: KeyValue(key: "a", createRevision: 2, modRevision: 3, version: 2, value: "1")),
                // The event of a deletion contains only the key and the revision.
                Event(type: .delete, kv: KeyValue(key: "a", modRevision: 5)),
            ])
    }

    @Test("a watcher only receives events for its key or range, including open-ended ranges")
    func watchersMatchTheirRanges() throws {
        let rig = try WatchRig()
        rig.open(1)
        let watched: [(WatchCreateRequest, [ByteSlice])] = [
            (watching("b"), ["b"]), (watching("b", to: "d"), ["b", "bb", "c"]),
            (watching("b", to: [0]), ["b", "bb", "c", "d"]),
            (watching("", to: [0]), ["a", "b", "bb", "c", "d"]), (watching("bb", to: "c"), ["bb"]), (watching("x"), []),
            (watching(""), []),
        ]
        for (create, _) in watched { try rig.watch(create) }
        rig.received[1] = []
        for key: ByteSlice in ["a", "b", "bb", "c", "d"] { try rig.put(key) }
        for (id, (_, keys)) in watched.enumerated() {
            let received = rig.received[1]!.filter { $0.watchID == id }.flatMap(\.events).compactMap { $0.kv?.key }
            #expect(received == keys, "watcher \(id)")
        }
    }

    @Test("a watcher doesn't receive another key's events just because their hashes collide")
    func collidingKeys() throws {
        let watched: ByteSlice = "k/029537"
        let other: ByteSlice = "k/131415"
        let hashes = [watched, other].map { UInt32(truncatingIfNeeded: $0.view.fingerprint(seed: 1)) }
        try #require(hashes[0] == hashes[1], "the hash function has changed, so search for a new pair")
        let rig = try WatchRig()
        rig.open(1)
        try rig.watch(watching(watched))
        try rig.put(other, "secret")
        #expect(rig.takeResponses().flatMap(\.events).isEmpty)
    }

    @Test("an invalid watch request gets a response with created, canceled, ID -1 and the reason")
    func rejectsInvalidRequests() throws {
        let rig = try WatchRig()
        rig.open(1)
        for _ in 0..<3 { try rig.put("a") }
        let header = ResponseHeader(clusterID: 0xC1, memberID: 0x3E, revision: 4, raftTerm: 5)
        for end: ByteSlice in ["b", "a"] {
            #expect(
                try rig.watch(watching("b", to: end))
                    == WatchResponse(
                        header: header, watchID: -1, created: true, canceled: true,
                        cancelReason: "mvcc: watcher range is empty"))
        }
        #expect(try rig.watch(watching("a", id: 7)).watchID == 7)
        #expect(
            try rig.watch(watching("a", id: 7))
                == WatchResponse(
                    header: header, watchID: -1, created: true, canceled: true,
                    cancelReason: "mvcc: duplicate watch ID provided on the WatchStream"))
        #expect(
            try rig.watch(watching("a", from: -1)).cancelReason
                == "etcdserver: mvcc: required revision has been compacted")
        #expect(rig.hub.counts.watchers == 1)
    }

    @Test("watch IDs count up from 0 on each stream and skip those in use")
    func assignsIDsPerStream() throws {
        let rig = try WatchRig()
        rig.open(1)
        rig.open(2)
        #expect(try rig.watch(watching("a")).watchID == 0)
        #expect(try rig.watch(watching("a", id: 1)).watchID == 1)
        #expect(try rig.watch(watching("a", id: 2)).watchID == 2)
        #expect(try rig.watch(watching("a")).watchID == 3)
        try rig.cancel(0)
        // An ID that has become free is not used again, because the server continues counting.
        #expect(try rig.watch(watching("a")).watchID == 4)
        #expect(try rig.watch(watching("a", id: -5)).watchID == -5)
        #expect(try rig.watch(watching("a"), on: 2).watchID == 0)
        #expect(rig.hub.counts.watchers == 6 && rig.hub.streamCount == 2)
        rig.close(1)
        #expect(rig.hub.counts.watchers == 1 && rig.hub.streamCount == 1)
        rig.hub.checkInvariants()
    }

    @Test("cancelling a watcher gets one response and stops its events; an unknown ID gets no response")
    func cancellingStopsEvents() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.watch(watching("a"))
        try rig.watch(watching("a"))
        rig.received[1] = []
        try rig.cancel(1)
        try rig.cancel(1)
        try rig.cancel(99)
        #expect(
            rig.takeResponses() == [
                WatchResponse(
                    header: ResponseHeader(clusterID: 0xC1, memberID: 0x3E, revision: 1, raftTerm: 5), watchID: 1,
                    canceled: true)
            ])
        try rig.put("a")
        #expect(rig.takeResponses().map(\.watchID) == [0])
    }

    @Test("filters drop events, and a response without events is not sent")
    func filtersDropEvents() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.watch(watching("a", to: "c", filters: [.noput]))
        try rig.watch(watching("a", to: "c", filters: [.nodelete]))
        try rig.watch(watching("a", to: "c", filters: [.nodelete, .noput, .unrecognized(9)]))
        rig.received[1] = []
        try rig.put("a")
        try rig.write([.put("b", "1"), .delete("a", ByteSlice())])
        try rig.delete("b")
        let responses = rig.takeResponses()
        #expect(responses.filter { $0.watchID == 0 }.map { $0.events.map { $0.type } } == [[.delete], [.delete]])
        #expect(responses.filter { $0.watchID == 1 }.map { $0.events.map { $0.type } } == [[.put], [.put]])
        #expect(responses.allSatisfy { $0.watchID != 2 })
        // The same when the events are read from the history.
        try rig.watch(watching("a", to: "c", from: 2, filters: [.noput]))
        try rig.catchUp()
        #expect(rig.takeResponses().dropFirst().flatMap(\.events).map { $0.type } == [.delete, .delete])
    }

    @Test("the previous value is sent unless the change starts a generation or the value was compacted")
    func sendsPreviousValues() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.watch(watching("a", to: "c", previous: true))
        try rig.watch(watching("a", to: "c"))
        rig.received[1] = []
        try rig.put("a", "1")
        try rig.put("a", "2")
        try rig.delete("a")
        try rig.put("a", "3")
        let responses = rig.takeResponses()
        #expect(
            responses.filter { $0.watchID == 0 }.flatMap(\.events).map { $0.prevKV } == [
                nil, KeyValue(key: "a", createRevision: 2, modRevision: 2, version: 1, value: "1"),
                KeyValue(key: "a", createRevision: 2, modRevision: 3, version: 2, value: "2"), nil,
            ])
        #expect(responses.filter { $0.watchID == 1 }.flatMap(\.events).allSatisfy { $0.prevKV == nil })
        // This transaction ends one generation and starts another.
        try rig.write([.delete("a", ByteSlice()), .put("a", "4")])
        let both = rig.takeResponses().first { $0.watchID == 0 }!.events
        #expect(both.map { $0.type } == [.delete, .put])
        #expect(both.map { $0.prevKV?.value } == ["3", nil])
        // The value before revision 7 was written at revision 6, and the history now begins at 7.
        try rig.put("a", "5")
        try rig.compact(7)
        rig.received[1] = []
        try rig.watch(watching("a", from: 7, previous: true))
        try rig.catchUp()
        #expect(rig.takeResponses().flatMap(\.events).map { $0.prevKV } == [nil])
    }

    @Test("a watcher that starts in the past first receives the history, and then new events")
    func pastStartReplaysHistory() throws {
        let rig = try WatchRig()
        rig.open(1)
        for value in 0..<5 { try rig.put("a", ByteSlice(utf8: "\(value)")) }
        try rig.watch(watching("a", from: 3))
        #expect(rig.hub.counts.unsynced == 1 && rig.hub.needsCatchUp)
        // A new event is not sent before the older ones.
        try rig.put("a", "5")
        try rig.catchUp()
        try rig.put("a", "6")
        let responses = rig.takeResponses().dropFirst()
        #expect(responses.map { $0.events.map { $0.kv!.modRevision } } == [[3, 4, 5, 6, 7], [8]])
        // A watcher that reads history receives the store's current revision in the header.
        #expect(responses.map { $0.header?.revision } == [7, 8])
        #expect(rig.hub.counts.unsynced == 0 && !rig.hub.needsCatchUp)
    }

    @Test("a watcher that starts in the future receives nothing before its start revision")
    func futureStartSkipsEarlierEvents() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.watch(watching("a", from: 4))
        for _ in 0..<4 { try rig.put("a") }
        #expect(rig.takeResponses().dropFirst().flatMap(\.events).map { $0.kv!.modRevision } == [4, 5])
    }

    @Test("a watcher that starts before the compacted revision is created and then cancelled")
    func compactedStartCancelsWatcher() throws {
        let rig = try WatchRig()
        rig.open(1)
        for _ in 0..<6 { try rig.put("a") }
        try rig.compact(5)
        try rig.watch(watching("a", from: 4))
        try rig.watch(watching("a", from: 5))
        try rig.catchUp()
        let responses = rig.takeResponses()
        #expect(responses[0].created && responses[0].header?.revision == 7 && responses[1].created)
        #expect(
            responses.first { $0.canceled }
                == WatchResponse(
                    header: ResponseHeader(clusterID: 0xC1, memberID: 0x3E, revision: 0, raftTerm: 5), canceled: true,
                    compactRevision: 5))
        #expect(responses.flatMap(\.events).map { $0.kv!.modRevision } == [5, 6, 7])
        #expect(rig.hub.counts.watchers == 1)
        // The surviving watcher's ID is still taken. As in etcd, the compacted watcher also stays registered until the
        // client cancels it, so the first of the two cancellations gets a response.
        #expect(try rig.watch(watching("a", id: 1)).canceled)
        rig.received[1] = []
        try rig.requestProgress()
        try rig.cancel(0)
        try rig.cancel(0)
        #expect(rig.takeResponses().map(\.canceled) == [false, true])
        rig.hub.checkInvariants()
    }

    @Test("a compaction cancels only unsynced watchers that still need the deleted revisions")
    func compactionCancelsOnlyLaggingWatchers() throws {
        var limits = WatchHub.Limits()
        limits.streamBytes = 100
        let rig = try WatchRig(limits)
        rig.open(1)
        rig.open(2)
        try rig.watch(watching("a"), on: 1)
        try rig.watch(watching("a"), on: 2)
        rig.blocked = [2]
        for _ in 0..<10 { try rig.put("a", "0123456789012345678901234567890123456789") }
        try rig.compact(9)
        try rig.put("a")
        #expect(rig.takeResponses(1).dropFirst().flatMap(\.events).count == 11)
        let before = rig.takeResponses(2).dropFirst().flatMap(\.events).count
        #expect(before < 4)
        rig.unblock(2)
        try rig.catchUp()
        #expect(rig.takeResponses(2).map(\.compactRevision) == [9])
    }

    @Test("a request that cannot be decoded is an error, and an empty one is ignored")
    func handlesMalformedAndEmptyRequests() throws {
        let rig = try WatchRig()
        rig.open(1)

        // A create request that claims five bytes but has only one.
        let broken = ByteSlice([0x0A, 0x05, 0x0A])
        #expect(throws: (any Error).self) {
            try rig.requestUnchecked(broken, rig.store)
        }
        try rig.request(WatchRequest(), on: 1)
        // Requests may still arrive for a stream that has just been closed.
        try rig.watch(watching("a"))
        rig.close(1)
        try rig.cancel(0)
        #expect(rig.received.isEmpty && rig.hub.replies.isEmpty)
    }
}

@Suite("Large responses")
struct WatchFragmentTests {
    /// Nine values of 400,000 bytes in one transaction. The expected responses are those of etcd.
    private func responsesToLargeTransaction(fragment: Bool) throws -> [WatchResponse] {
        let rig = try WatchRig()
        rig.open(1)
        try rig.watch(watching("k", to: "l", fragment: fragment))
        let value = ByteSlice([UInt8](repeating: 120, count: 400_000))
        try rig.write((0..<9).map { .put(ByteSlice(utf8: "k\($0)"), value) })
        return rig.takeResponses().filter { !$0.created }
    }

    @Test("a large response is split between events if the watcher allows it, and all but the last part are marked")
    func splitsIntoFragments() throws {
        let pieces = try responsesToLargeTransaction(fragment: true)
        #expect(pieces.map(\.events.count) == [5, 4])
        #expect(pieces.map(\.fragment) == [true, false])
        // The default fragment limit is 2 MiB, which fits five of the values.
        #expect(pieces.allSatisfy { $0.encodedSize < 2_097_152 })
        #expect(pieces.flatMap(\.events).map { $0.kv!.key } == (0..<9).map { ByteSlice(utf8: "k\($0)") })
    }

    @Test("a large response is sent whole if the watcher doesn't allow fragments")
    func sendsWholeWithoutFragmentOption() throws {
        #expect(try responsesToLargeTransaction(fragment: false).map(\.events.count) == [9])
    }

    @Test("a response just below the limit isn't split, and an event above it gets a fragment to itself")
    func splitsOnlyAtLimit() throws {
        func responses(limit: Int) throws -> [WatchResponse] {
            var limits = WatchHub.Limits()
            limits.fragmentBytes = limit
            let rig = try WatchRig(limits)
            rig.open(1)
            try rig.watch(watching("a", to: "z", fragment: true))
            try rig.write([.put("a", "1"), .put("b", "2")])
            return rig.takeResponses().filter { !$0.created }
        }
        let limit = try responses(limit: .max)[0].encodedSize + 1
        #expect(try responses(limit: limit).map(\.events.count) == [2])
        #expect(try responses(limit: 1).map(\.events.count) == [1, 1])
    }

    @Test("fragments are as large as the limit allows", arguments: 90...130)
    func fillsEachFragment(limit: Int) throws {
        var limits = WatchHub.Limits()
        limits.fragmentBytes = limit
        let rig = try WatchRig(limits)
        rig.open(1)
        try rig.watch(watching("a", to: "z", id: 300, fragment: true))
        rig.received[1] = []
        try rig.write((0..<12).map { .put(ByteSlice(utf8: "k\($0)"), ByteSlice([UInt8](repeating: 1, count: $0 * 3))) })
        let pieces = rig.takeResponses()
        #expect(pieces.flatMap(\.events).count == 12)
        for (index, piece) in pieces.enumerated() {
            #expect(piece.fragment == (index + 1 < pieces.count))
            #expect(piece.encodedSize < limit || piece.events.count == 1)
            // The next event would not have fitted.
            guard piece.fragment else { continue }
            var more = piece
            more.events.append(pieces[index + 1].events[0])
            #expect(more.encodedSize >= limit)
        }
    }
}

@Suite("Progress notifications")
struct WatchProgressTests {
    @Test("a progress request is only answered if all the stream's watchers are synced and have reached their start")
    func requestNeedsSyncedWatchers() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.requestProgress()
        #expect(rig.takeResponses().isEmpty)
        for _ in 0..<3 { try rig.put("a") }
        try rig.watch(watching("z"))
        rig.received[1] = []
        try rig.requestProgress()
        #expect(
            rig.takeResponses() == [
                WatchResponse(
                    header: ResponseHeader(clusterID: 0xC1, memberID: 0x3E, revision: 4, raftTerm: 5), watchID: -1)
            ])
        try rig.watch(watching("z", from: 2))
        rig.received[1] = []
        try rig.requestProgress()
        #expect(rig.takeResponses().isEmpty)
        try rig.catchUp()
        try rig.requestProgress()
        #expect(rig.takeResponses().map(\.watchID) == [-1])
        // This watcher starts at revision 6 and the store is at 4, so neither 4 nor 5 may be reported to it.
        try rig.watch(watching("z", from: 6))
        rig.received[1] = []
        for expected in [0, 0, 1] {
            try rig.requestProgress()
            #expect(rig.takeResponses().count == expected)
            try rig.put("a")
        }
    }

    @Test("a progress response waits for unsent events, so it's never older than a watcher's creation")
    func responseWaitsForUnsentEvents() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.watch(watching("a"))
        try rig.write([.put("a", "2")], defersEvents: true)
        #expect(try rig.watch(watching("b")).header?.revision == 2)
        rig.received[1] = []
        try rig.requestProgress()
        try rig.requestProgress()
        try rig.advance(0)
        #expect(rig.takeResponses().isEmpty)

        // Another watcher is created just before the responses would have gone out.
        try rig.notify()
        try rig.write([.put("a", "3")], defersEvents: true)
        try rig.watch(watching("c"))
        try rig.advance(0)
        try rig.notify()
        try rig.advance(0)
        let responses = rig.takeResponses()
        #expect(responses.map(\.watchID) == [0, 2, 0, -1, -1])
        #expect(responses.map(\.header?.revision) == [2, 3, 3, 3, 3])
    }

    @Test("a delayed progress response isn't lost if a later watcher has to catch up", arguments: [false, true])
    func delayedByCatchUp(isCanceled: Bool) throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.write([.put("a", "2")], defersEvents: true)
        try rig.watch(watching("b"))
        try rig.requestProgress()
        try rig.watch(watching("a", from: 1))
        try rig.notify()
        try rig.advance(0)
        #expect(rig.takeResponses().map(\.watchID) == [0, 1])
        if isCanceled { try rig.cancel(1) } else { try rig.catchUp() }
        try rig.advance(0)
        #expect(rig.takeResponses().map(\.watchID) == [1, -1])
    }

    @Test("a periodic notification is never older than the watcher's creation")
    func periodicAfterCreation() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.write([.put("a", "2")], defersEvents: true)
        try rig.watch(WatchCreateRequest(key: "a", progressNotify: true))
        try rig.advance(1_000_000)
        #expect(rig.takeResponses().map(\.header?.revision) == [2])
    }

    @Test("a watcher that is behind gets no periodic notification, or its client would resume past unsent events")
    func periodicWhileBehind() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.put("a")
        try rig.watch(watching("a", from: 2, progress: true))
        try rig.advance(1_000_000)
        #expect(rig.takeResponses().map(\.created) == [true])
    }

    @Test("a cancelled watcher with a future start revision no longer blocks progress responses")
    func cancelledWatcherDoesNotBlockProgress() throws {
        let rig = try WatchRig()
        rig.open(1)
        let future = try rig.watch(watching("z", from: 1_000)).watchID
        for _ in 0..<1_600 { try rig.watch(watching("z")) }
        try rig.cancel(future)
        rig.received[1] = []
        for _ in 0..<10 { try rig.requestProgress() }
        #expect(rig.takeResponses().count == 10 && rig.spent < 10)
    }

    @Test("the watchers of a stream can be removed in slices")
    func closesStreamInSlices() throws {
        let rig = try WatchRig()
        rig.open(1)
        for _ in 0..<25 { try rig.watch(watching("z")) }
        for (isClosed, left) in [(false, 15), (false, 5), (true, 0)] {
            var slice = Budget(20)
            let result = rig.hub.close(1, &slice)
            #expect((result == .finished) == isClosed && rig.hub.counts.watchers == left)
            rig.hub.checkInvariants()
        }
    }

    @Test("periodic notifications only go to watchers that asked for them, are synced and have been idle")
    func notifiesIdleWatchersPeriodically() throws {
        var limits = WatchHub.Limits()
        limits.progressMilliseconds = 1000
        let rig = try WatchRig(limits)
        rig.open(1, at: 5000)
        try rig.watch(watching("a", progress: true))
        try rig.watch(watching("b"))
        try rig.watch(watching("c", from: 9, progress: true))
        rig.received[1] = []
        let due = try #require(rig.nextWake)

        // One interval after the stream opened, plus up to 10% jitter.
        #expect((6000...6100).contains(due))
        try rig.advance(due - 1)
        #expect(rig.takeResponses().isEmpty)
        try rig.advance(due)
        #expect(rig.takeResponses().map(\.watchID) == [0])
        // After this event the watcher does not need the next notification.
        try rig.put("a")
        rig.received[1] = []
        try rig.advance(#require(rig.nextWake))
        #expect(rig.takeResponses().isEmpty)
        try rig.put("other")
        try rig.advance(#require(rig.nextWake))
        let responses = rig.takeResponses()
        #expect(responses.map(\.watchID) == [0] && responses.map { $0.header?.revision } == [3])
        rig.close(1)
        try rig.advance(1_000_000)
        #expect(rig.nextWake == nil)
    }

    @Test("a watcher that started in the future, fell behind and caught up gets periodic notifications")
    func futureWatcherCaughtUp() throws {
        let rig = try WatchRig()
        rig.open(1)
        try rig.watch(watching("a", from: 2, progress: true))
        try rig.write([.put("other", "v")], defersEvents: true)
        rig.hub.storeReplaced(rig.store)
        #expect(try rig.catchUp() > 0)
        rig.received[1] = []
        try rig.advance(#require(rig.nextWake))
        #expect(rig.takeResponses().map { $0.header?.revision } == [2])
    }

    @Test("notifications are scheduled only while a watcher of the stream wants them")
    func schedulesOnlyWhileWanted() throws {
        var limits = WatchHub.Limits()
        limits.progressMilliseconds = 1000
        let rig = try WatchRig(limits)
        rig.open(1, at: 0)
        try rig.watch(watching("a", progress: true))
        try rig.cancel(0)
        try rig.advance(#require(rig.nextWake))
        #expect(rig.nextWake == nil)
        // If the stream has been open for a long time, the first notification is still a full interval away.
        try rig.advance(50_000)
        try rig.watch(watching("a", progress: true))
        #expect(try #require(rig.nextWake) >= 51_000)
        // A compaction cancels the watcher, and with it the notifications.
        for _ in 0..<3 { try rig.put("b") }
        try rig.watch(watching("a", from: 1, progress: true))
        try rig.cancel(1)
        try rig.compact(3)
        try rig.catchUp()
        try rig.advance(#require(rig.nextWake))
        #expect(rig.nextWake == nil)
    }

    @Test("different streams send notifications at different times")
    func jitterSpreadsNotifications() throws {
        let rig = try WatchRig()
        var dueTimes: Set<Int64> = []
        for stream in 1...50 as ClosedRange<UInt64> {
            let rig = try WatchRig()
            rig.open(WatchStreamID(rawValue: stream))
            try rig.watch(watching("a", progress: true), on: WatchStreamID(rawValue: stream))
            let due = try #require(rig.nextWake)

            // The default interval is ten minutes, plus up to 10% jitter.
            #expect((600_000..<660_000).contains(due))
            dueTimes.insert(due)
        }
        #expect(dueTimes.count > 40)
        #expect(rig.nextWake == nil)
    }
}
