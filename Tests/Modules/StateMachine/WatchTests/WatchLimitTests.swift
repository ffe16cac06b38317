// WatchLimitTests.swift: the hub stays within its memory and work limits without losing or repeating events.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Testing
import Watch
import Work

private func filler(_ count: Int) -> ByteSlice { ByteSlice([UInt8](repeating: 1, count: count)) }

/// A rig with stream 1 open.
private func makeRig(_ configure: (inout WatchHub.Limits) -> Void = { _ in }) throws -> WatchRig {
    var limits = WatchHub.Limits()
    configure(&limits)
    let rig = try WatchRig(limits)
    rig.open(1)
    return rig
}

extension WatchRig {
    /// The keys of the events that a stream has received since the last call.
    fileprivate func takeKeys(_ stream: WatchStreamID = 1) -> [ByteSlice] {
        takeResponses(stream).flatMap(\.events).compactMap { $0.kv?.key }
    }
}

@Suite("Revisions that take several calls to replay")
struct WatchLargeRevisionTests {
    private let keys: [ByteSlice] = ["a", "b", "c", "d"]

    /// Writes `keys` as revision 2, and pauses its replay to new watchers after the first key.
    private func beginReplay(on rig: WatchRig, watchers: Int, value: ByteSlice = "v") throws {
        try rig.write(keys.map { .put($0, value) })
        for _ in 0..<watchers { try rig.watch(watching("a", to: "e", from: 2)) }
        rig.received[1] = []
        rig.work.history = 1
        rig.work.expensive = 2
        for _ in 0..<2 { try rig.catchUpOnce() }
        try #require(rig.largeRevisionCalls == 1)
    }

    @Test("a compaction during the replay cancels the watcher instead of sending it part of a transaction")
    func compactionCancelsReplay() throws {
        let rig = try makeRig()
        try beginReplay(on: rig, watchers: 1)
        try rig.put("c")
        try rig.compact(3)
        try rig.catchUp()
        #expect(rig.takeResponses().map(\.compactRevision) == [3])
    }

    @Test("the collected events are freed as soon as their last watcher is canceled")
    func cancellingFreesCollectedEvents() throws {
        let rig = try makeRig()
        try beginReplay(on: rig, watchers: 1)
        try rig.cancel(0)
        try rig.catchUpOnce()
        #expect(rig.hub.collectedBytes == 0)
    }

    @Test("watchers that share one of many overlapping ranges get each event once, even if another is canceled")
    func sharedRangeGetsEachEventOnce() throws {
        let rig = try makeRig { $0.readersInSlice = 3 }
        for end: ByteSlice in ["x", "y", "z"] { try rig.watch(watching("a", to: end)) }
        try beginReplay(on: rig, watchers: 3)
        try rig.cancel(3)
        try rig.catchUp()
        #expect(rig.takeKeys() == keys + keys)
        #expect(rig.longReplies == 0, "a small response should be a single buffer")
    }

    @Test("the watchers' copies of the revision stop growing at about 16 MiB")
    func limitsCollectedBytes() throws {
        let rig = try makeRig()
        try beginReplay(on: rig, watchers: 30, value: filler(1 << 20))
        #expect(rig.hub.collectedBytes < 18_000_000)
    }
}

@Suite("Limits on the memory and work for watchers")
struct WatchLimitTests {
    @Test("replaying history stops at the response that blocks the stream", arguments: [false, true])
    func blockedByReplay(isLargeRevision: Bool) throws {
        let rig = try makeRig { $0.streamBytes = 100 }
        try rig.put("a", filler(200))
        for _ in 0..<3 { try rig.watch(watching("a", from: 2)) }
        if isLargeRevision { rig.work.expensive = 1 }
        rig.blocked = [1]
        try rig.catchUp()
        #expect(rig.takeKeys() == ["a"], "events are piling up for a client that isn't reading")
        rig.unblock(1)
        try rig.catchUp()
        #expect(rig.takeKeys() == ["a", "a"])
    }

    @Test("progress notifications don't pile up on a blocked stream")
    func blockedProgress() throws {
        let rig = try makeRig { $0.streamBytes = 1 }
        rig.blocked = [1]
        try rig.watch(watching("a", progress: true))
        try rig.advance(1_000_000)
        #expect(rig.takeResponses().map(\.created) == [true])
    }

    @Test("past the memory limit, only small events are sent, and past one and a half times the limit, none are")
    func reservesMemoryForSmallEvents() throws {
        let cases: [(unread: Int, event: Int, sent: [ByteSlice])] = [
            (11_000, 10, ["b"]), (11_000, 40_000, []), (16_000, 10, []),
        ]
        for (unread, event, sent) in cases {
            let rig = try makeRig { $0.totalBytes = 10_000 }
            rig.open(2)
            try rig.watch(watching("a"))
            try rig.watch(watching("b"), on: 2)
            rig.blocked = [1]
            try rig.put("a", filler(unread))
            try rig.put("b", filler(event))
            #expect(rig.takeKeys(2) == sent, "an event of \(event) bytes with \(unread) unread")
        }
    }

    @Test("a parked stream resumes once its client reads, or another client frees enough memory", arguments: [1, 3])
    func parkedStreamResumes(drainedStream: UInt64) throws {
        let rig = try makeRig {
            $0.streamBytes = 1_000
            $0.totalBytes = 10_000
        }
        rig.open(2, over: 1)
        rig.open(3)
        try rig.watch(watching("a"))
        try rig.watch(watching("b"), on: 3)
        rig.blocked = [1, 3]
        try rig.put("a", filler(2_000))
        try rig.put("b", filler(6_000))

        // Stream 2 is empty, but it shares a connection with stream 1, and over half the memory is in use.
        try rig.watch(watching("a", from: 2), on: 2)
        try rig.catchUpOnce()
        rig.unblock(2)
        #expect(rig.hub.needsCatchUp == false, "the hub would spin without sending anything")
        #expect(rig.takeKeys(2).isEmpty)

        rig.unblock(WatchStreamID(rawValue: drainedStream))
        try rig.catchUp()
        #expect(rig.takeKeys(2) == ["a"], "the watcher is stuck")
    }

    @Test("a client can't reset its share of the watcher memory by closing one of its streams")
    func closingStreamKeepsClientsShare() throws {
        let rig = try makeRig { $0.watcherBytes = 1_000 }
        for _ in 0..<5 { try rig.watch(watching("a")) }
        rig.open(2, over: 1)
        rig.close(2)
        rig.open(3, over: 1)
        #expect(try rig.watch(watching("a"), on: 3).canceled)
    }

    @Test("watchers are evicted only past the memory limit, and not if a compaction has already canceled them")
    func evictsOnlyLiveWatchersOverLimit() throws {
        // Each watcher counts as 100 bytes. The compaction cancels number 4.
        let rig = try makeRig { $0.watcherBytes = 1_000 }
        try rig.put("a")
        try rig.compact(2)
        for start: Revision in [0, 0, 0, 0, 1] { try rig.watch(watching("four", from: start)) }
        try rig.catchUp()
        for stream: WatchStreamID in [1, 2, 2, 2, 3, 3] {
            if rig.received[stream] == nil { rig.open(stream) }
            try rig.watch(watching("four"), on: stream)
        }
        #expect(rig.hub.counts.watchers == 10)

        rig.received[1] = []
        rig.open(4)
        try rig.watch(watching("four"), on: 4)
        #expect(rig.takeResponses().map(\.watchID) == [5, 3])
    }

    @Test("streams that come and go don't leak memory")
    func streamChurnLeaksNoMemory() throws {
        let rig = try makeRig()
        var sizes: Set<Int> = []
        for number: UInt64 in 2..<50 {
            rig.open(WatchStreamID(rawValue: number))
            rig.close(WatchStreamID(rawValue: number))
            sizes.insert(rig.hub.memoryBytes)
        }
        #expect(sizes.count == 1)
    }

    @Test("watchers whose events don't fit in the batch get them from the history")
    func fullBatch() throws {
        let rig = try makeRig { $0.eventsInBatch = 2 }
        for _ in 0..<3 { try rig.watch(watching("a")) }
        try rig.put("a")
        #expect(rig.takeKeys() == ["a", "a"])
        try rig.catchUp()
        #expect(rig.takeKeys() == ["a"])
    }

    @Test("a transaction with more events than fit in the batch still arrives whole, one watcher at a time")
    func oversizedTransaction() throws {
        let rig = try makeRig { $0.eventsInBatch = 2 }
        for _ in 0..<2 { try rig.watch(watching("a", to: "d")) }
        try rig.write([.put("a", "v"), .put("b", "v"), .put("c", "v")])
        for _ in 0..<2 {
            try rig.catchUpOnce()
            #expect(rig.takeKeys() == ["a", "b", "c"])
        }
    }

    @Test("a backlog of new revisions is sent in slices, and even a replay with no budget makes progress")
    func sendsBacklogInSlices() throws {
        let rig = try makeRig()
        try rig.watch(watching("a", to: "c"))
        try rig.write([.put("a", "v")], defersEvents: true)
        rig.work.slice = 1
        try rig.put("b")
        #expect(rig.takeKeys() == ["a"])

        try rig.notifyAll()
        try rig.watch(watching("a", from: 2))
        let sentBefore = rig.hub.counts.sentEvents
        var budget = Budget(1)
        budget.spend()
        _ = try rig.hub.catchUp(rig.store, rig.backend, rig.header, &budget, limit: .max)
        #expect(rig.hub.counts.sentEvents > sentBefore)
    }

    @Test("a progress request stops visiting watchers when its budget runs out")
    func progressBudget() throws {
        let rig = try makeRig()
        for _ in 0..<50 { try rig.watch(watching("a", from: 9)) }
        rig.work.expensive = 1
        try rig.requestProgress()
        #expect(rig.spent == 1)
    }
}
