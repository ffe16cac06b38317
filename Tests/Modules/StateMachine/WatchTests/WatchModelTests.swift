// WatchModelTests.swift: every watcher receives each event exactly once, whatever happens in between.
//
// The test writes random changes, creates watchers, lets clients stop and resume reading, runs compactions in
// steps, and requests progress. A simple model keeps all changes. The events that a watcher must receive are the
// changes in its range from its start revision on. The hub's limits are very small, so that they are reached often.
//
// CHECKED after every step    The received events are the first of the expected ones, in the same order, without
//                             gaps.
//                             No revision is split between responses, unless they are fragments.
//                             After a progress notification for R, no event has a revision up to R.
// CHECKED at the end          When all clients read again, each watcher has received all its events, or it was
//                             cancelled because a compaction deleted some that it still needed.
//
// A failing seed is printed; ETCD_TEST_FIRST_SEED=n ETCD_TEST_SEEDS=1 runs it again.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RandomGenerator
import Testing
import Watch
import Work

/// A watcher from the client's point of view.
private struct ModelWatcher {
    let create: WatchCreateRequest
    let stream: WatchStreamID
    let id: Int64
    /// The first revision whose events it must receive.
    let start: Revision
    var received: [Event] = []
    var isCancelled = false
    /// The revision of the last progress notification.
    var progress = Revision.zero
    /// Whether the last response was a fragment with more to follow.
    var isMidFragment = false
    /// The last revision in the last response.
    var lastRevision = Revision.zero

    /// Whether the event matches this watcher's start revision, filters and key range.
    func wants(_ event: Event) -> Bool {
        let key = event.kv!.key
        guard event.kv!.modRevision >= start else { return false }
        if create.filters.contains(event.type == .put ? .noput : .nodelete) { return false }
        let first: ByteSlice = create.key.isEmpty ? [0] : create.key
        if create.rangeEnd.isEmpty { return key == first }
        return key >= first && (create.rangeEnd == [0] || key < create.rangeEnd)
    }
}

/// Counts how often each scenario occurred.
private final class Coverage {
    var counts: [String: Int] = [:]
}

/// One random run, which drives a hub and tracks what each of its watchers should receive.
private final class Model {
    let rig: WatchRig
    var random: RandomGenerator
    /// All changes, with the value before their revision.
    var history: [Event] = []
    /// The current keys.
    var keys: [ByteSlice: KeyValue] = [:]
    var watchers: [ModelWatcher] = []
    var open: [WatchStreamID] = []
    var nextStream: UInt64 = 1
    var compacted = Revision(rawValue: -1)
    /// How often the interesting cases occurred, over all seeds. If they never occur, the test proves nothing.
    let coverage: Coverage

    init(seed: Int, _ coverage: Coverage) throws {
        self.coverage = coverage
        random = RandomGenerator(seed: UInt64(seed))
        var limits = WatchHub.Limits()
        limits.fragmentBytes = 120 + random.roll(400)
        limits.streamBytes = 50 + random.roll(2000)
        limits.totalBytes = random.roll(4) == 0 ? 1500 : 1 << 20
        limits.revisionsInReply = 1 + random.roll(5)
        limits.readersInSlice = 1 + random.roll(5)
        limits.eventsInBatch = random.pick([1, 3, 1000])
        limits.longReplyBytes = random.pick([100, 1 << 20])
        limits.progressMilliseconds = 100
        rig = try WatchRig(limits)
        rig.work.slice = random.pick([1, 3, 30, 300])
        rig.work.history = 1 + random.roll(12)
        rig.work.expensive = random.pick([2, 10, 10_000])
    }

    // MARK: Steps

    /// Performs one random action and checks the responses. The width of each case is its probability in percent.
    func step(_ number: Int) throws {
        switch random.roll(100) {
        case 0..<40: try write()
        case 40..<54: try createWatcher()
        case 54..<58: try cancelWatcher()
        case 58..<63: openStream()
        case 63..<65: closeStream()
        case 65..<72: if let stream = open.randomElement(&random) { rig.blocked.insert(stream) }
        case 72..<80: if let stream = open.randomElement(&random) { rig.unblock(stream) }
        case 80..<90: try rig.catchUpOnce()
        case 90..<92: try compact()
        case 92..<95: try rig.compactionSteps(1)
        case 95..<98: if let stream = open.randomElement(&random) { try rig.requestProgress(on: stream) }
        default: try rig.advance(Int64(number) * 10)
        }
        try checkResponses()
    }

    /// A key of one to three letters from "abc", so that writes and watchers often overlap.
    private func key() -> ByteSlice {
        let letters: [UInt8] = Array("abc".utf8)
        return ByteSlice((0...random.roll(3)).map { _ in random.pick(letters) })
    }

    private func write() throws {
        var ops: [WatchOp] = []
        // As in etcd, a transaction puts a key only once and does not also delete it. (Otherwise, a compaction at
        // that revision would keep only the last of these changes.)
        var put: Set<ByteSlice> = []
        var deleted: [(ByteSlice, ByteSlice)] = []
        func covers(_ range: (ByteSlice, ByteSlice), _ key: ByteSlice) -> Bool {
            range.1.isEmpty ? key == range.0 : key >= range.0 && key < range.1
        }
        for _ in 0..<(random.roll(4) == 0 ? 1 + random.roll(6) : 1) {
            if random.roll(4) > 0 {
                let key = key()
                guard !deleted.contains(where: { covers($0, key) }), put.insert(key).inserted else { continue }
                ops.append(.put(key, ByteSlice([UInt8](repeating: UInt8(ascii: "v"), count: random.roll(60)))))
            } else {
                let range = (key(), random.roll(2) == 0 ? key() : ByteSlice())
                guard !put.contains(where: { covers(range, $0) }) else { continue }
                deleted.append(range)
                ops.append(.delete(range.0, range.1))
            }
        }
        guard !ops.isEmpty else { return }
        try rig.write(ops, defersEvents: random.roll(5) == 0)
        applyToModel(ops)
    }

    /// Applies a transaction to `keys`, and appends the events it should cause to `history`.
    private func applyToModel(_ ops: [WatchOp]) {
        let revision = Revision(rawValue: (history.last?.kv!.modRevision.rawValue ?? 1) + 1)
        let before = keys
        for op in ops {
            switch op {
            case .put(let key, let value):
                let old = keys[key]
                let kv = KeyValue(
                    key: key, createRevision: old?.createRevision ?? revision, modRevision: revision,
                    version: (old?.version ?? 0) + 1, value: value)
                keys[key] = kv
                history.append(Event(kv: kv, prevKV: old == nil ? nil : before[key]))
            case .delete(let first, let end):
                for key in keys.keys.sorted() where end.isEmpty ? key == first : key >= first && key < end {
                    keys[key] = nil
                    history.append(
                        Event(type: .delete, kv: KeyValue(key: key, modRevision: revision), prevKV: before[key]))
                }
            }
        }
        #expect(rig.store.revision == history.last?.kv!.modRevision ?? 1)
    }

    private func openStream() {
        guard open.count < 6 else { return }
        let stream = WatchStreamID(rawValue: nextStream)
        nextStream += 1
        rig.open(stream, over: stream.rawValue % 2)
        open.append(stream)
    }

    private func closeStream() {
        guard let stream = open.randomElement(&random) else { return }
        open.removeAll { $0 == stream }
        rig.close(stream)
        watchers.removeAll { $0.stream == stream }
    }

    private func createWatcher() throws {
        guard let stream = open.randomElement(&random) else { return openStream() }
        let revision = rig.store.revision.rawValue
        var start = Revision.zero
        if random.roll(2) == 0 { start = Revision(rawValue: 1 + Int64(random.roll(Int(revision) + 3))) }
        let end: ByteSlice = random.roll(2) == 0 ? ByteSlice() : random.roll(5) == 0 ? [0] : key()
        let create = watching(
            random.roll(20) == 0 ? ByteSlice() : key(), to: end, from: start,
            filters: random.roll(6) == 0 ? [.noput] : random.roll(6) == 0 ? [.nodelete] : [],
            previous: random.roll(2) == 0, id: random.roll(4) == 0 ? Int64(random.roll(8)) : 0,
            fragment: random.roll(2) == 0, progress: random.roll(2) == 0)
        let created = try rig.watch(create, on: stream)
        #expect(created.created)
        let first: ByteSlice = create.key.isEmpty ? [0] : create.key

        // The hub must reject the watcher if, and only if, its range is empty or its ID is taken.
        let isEmpty = !end.isEmpty && end != [0] && end <= first
        let isDuplicate = create.watchID != 0 && watchers.contains { $0.stream == stream && $0.id == create.watchID }
        #expect(created.canceled == (isEmpty || isDuplicate), "\(create)")
        guard !created.canceled else { return }
        watchers.append(
            ModelWatcher(
                create: create, stream: stream, id: created.watchID,
                start: start == .zero ? Revision(rawValue: revision + 1) : start))
    }

    private func cancelWatcher() throws {
        guard let watcher = watchers.randomElement(&random) else { return }
        try checkResponses()
        try rig.cancel(watcher.id, on: watcher.stream)
        #expect(rig.takeResponses(watcher.stream).map(\.canceled) == [true])
        watchers.removeAll { $0.stream == watcher.stream && $0.id == watcher.id }
    }

    private func compact() throws {
        let low = max(compacted.rawValue, 0) + 1
        guard low <= rig.store.revision.rawValue else { return }
        compacted = Revision(rawValue: low + Int64(random.roll(Int(rig.store.revision.rawValue - low + 1))))
        try rig.compact(compacted, steps: random.roll(3))
        coverage.counts["compactions", default: 0] += 1
    }

    // MARK: Checks

    /// Checks everything that was sent since the last call.
    func checkResponses() throws {
        for stream in open {
            for response in rig.takeResponses(stream) where !response.created {
                // ID -1 marks the reply to a progress request, which covers every watcher on the stream.
                if response.watchID == -1 {
                    coverage.counts["progress on request", default: 0] += 1
                    for index in watchers.indices where watchers[index].stream == stream {
                        watchers[index].progress = response.header!.revision
                    }
                    continue
                }
                let index = try #require(
                    watchers.firstIndex { $0.stream == stream && $0.id == response.watchID },
                    "a response for an unknown watcher")
                try checkResponse(response, index)
            }
        }
    }

    private func checkResponse(_ response: WatchResponse, _ index: Int) throws {
        try #require(!watchers[index].isCancelled, "a response after the watcher was cancelled")
        if response.canceled {
            #expect(response.compactRevision == compacted && response.header?.revision == .zero)
            watchers[index].isCancelled = true
            coverage.counts["cancelled by compaction", default: 0] += 1
            return
        }

        // A response without events is a periodic progress notification.
        guard let first = response.events.first?.kv?.modRevision else {
            watchers[index].progress = response.header!.revision
            coverage.counts["progress at intervals", default: 0] += 1
            return
        }

        // Revisions must advance. Only a fragment may continue the previous response's revision.
        #expect(first > watchers[index].progress, "an event that the last progress notification excluded")
        if !watchers[index].isMidFragment {
            #expect(first > watchers[index].lastRevision, "a revision is split")
        }
        if response.fragment { coverage.counts["fragments", default: 0] += 1 }
        watchers[index].isMidFragment = response.fragment
        watchers[index].lastRevision = response.events.last!.kv!.modRevision
        #expect(response.header!.revision >= watchers[index].lastRevision)
        if response.header!.revision > watchers[index].lastRevision { coverage.counts["from history", default: 0] += 1 }

        // The events must be exactly the next ones that this watcher hasn't received yet.
        let expectedEvents = history.lazy.filter { self.watchers[index].wants($0) }.dropFirst(
            watchers[index].received.count)
        for (event, expected) in zip(response.events, expectedEvents.prefix(response.events.count)) {
            check(event, expected, watchers[index].create)
        }
        #expect(
            expectedEvents.prefix(response.events.count).count == response.events.count,
            "more events than there were changes")
        watchers[index].received += response.events
    }

    private func check(_ event: Event, _ expected: Event, _ create: WatchCreateRequest) {
        #expect(event.type == expected.type && event.kv == expected.kv)
        guard create.prevKV else {
            #expect(event.prevKV == nil)
            return
        }
        if event.prevKV != nil {
            coverage.counts["previous values", default: 0] += 1
            #expect(event.prevKV == expected.prevKV)
        } else if expected.prevKV != nil {
            // Only a compaction can have deleted it.
            #expect(expected.kv!.modRevision.previous < compacted, "a previous value is missing")
        }
    }

    /// Lets all clients read, and then checks that each watcher has received all its events.
    func finish() throws {
        for stream in open { rig.unblock(stream) }
        try rig.notifyAll()
        try rig.catchUp()
        coverage.counts["long responses", default: 0] += rig.longReplies
        coverage.counts["expensive revisions", default: 0] += rig.jobs
        coverage.counts["revisions in several calls", default: 0] += rig.largeRevisionCalls
        try checkResponses()
        #expect(rig.hub.counts.unsynced == 0)
        for watcher in watchers {
            let expectedEvents = history.filter { watcher.wants($0) }
            if watcher.isCancelled {
                #expect(watcher.start < compacted)
                #expect(watcher.received.count <= expectedEvents.count)
            } else {
                #expect(
                    watcher.received.count == expectedEvents.count,
                    "watcher \(watcher.id) on \(watcher.stream.rawValue)")
            }
            #expect(!watcher.isMidFragment)
        }
    }
}

extension Array {
    fileprivate func randomElement(_ random: inout RandomGenerator) -> Element? {
        isEmpty ? nil : self[random.roll(count)]
    }
}

@Suite("Watchers compared with a simple model", .serialized)
struct WatchModelTests {
    @Test("every event is received once and in order")
    func deliversEveryEventOnceInOrder() throws {
        let coverage = Coverage()
        for seed in WatchSettings.firstSeed..<(WatchSettings.firstSeed + WatchSettings.seeds) {
            let model = try Model(seed: seed, coverage)
            do {
                for number in 0..<400 { try model.step(number) }
                try model.finish()
            } catch {
                Issue.record("ETCD_TEST_FIRST_SEED=\(seed) ETCD_TEST_SEEDS=1: \(error)")
                return
            }
        }
        guard WatchSettings.seeds >= 30 else { return }
        for scenario in [
            "compactions", "progress on request", "cancelled by compaction", "progress at intervals", "fragments",
            "from history", "previous values", "long responses", "expensive revisions", "revisions in several calls",
        ] {
            #expect(coverage.counts[scenario, default: 0] > 10, "\(scenario): too few cases to prove anything")
        }
    }
}
