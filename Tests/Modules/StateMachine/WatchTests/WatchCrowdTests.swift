// WatchCrowdTests.swift: many watchers, long histories and slow clients: memory, time and fairness.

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

@Suite("Many watchers", .serialized)
struct WatchCrowdTests {
    @Test("a response with history contains at most 1,000 revisions, as in etcd")
    func limitsRevisionsPerResponse() throws {
        let rig = try WatchRig()
        rig.open(1)
        for _ in 0..<2500 { try rig.put("a") }
        try rig.watch(watching("a", from: 1))
        try rig.catchUp()
        let responses = rig.takeResponses().dropFirst()
        #expect(responses.map(\.events.count) == [1000, 1000, 500])
        #expect(responses.flatMap(\.events).map { $0.kv!.modRevision.rawValue } == Array(2...2501))
        #expect(responses.allSatisfy { $0.header?.revision == 2501 })
    }

    @Test("one client can use at most half of the watcher memory, and closing its stream frees all of it")
    func watcherMemory() throws {
        var limits = WatchHub.Limits()
        limits.watcherBytes = 100_000
        let rig = try WatchRig(limits)
        let long = ByteSlice([UInt8](repeating: UInt8(ascii: "a"), count: 10_000))
        rig.open(1)
        rig.open(2)

        // Five watchers with 10 KB keys use up this client's half, so the other 15 are rejected.
        for _ in 0..<20 { try rig.watch(watching(long, to: "b")) }
        #expect(rig.takeResponses().map(\.cancelReason).count { $0 == "etcdserver: too many requests" } == 15)
        try rig.watch(watching("a"), on: 2)
        let count = rig.hub.counts.watchers
        #expect(count == 6)
        rig.close(1)
        rig.close(2)
        let bytes = rig.hub.watcherBytes
        #expect(bytes == 0)
    }

    @Test("when watcher memory is full, one heavy client loses watchers to make room for a light client")
    func evictsWatchersOfHeaviestClient() throws {
        var limits = WatchHub.Limits()
        limits.watcherBytes = 100_000
        let rig = try WatchRig(limits)

        // Fill the memory: each client adds watchers with ever shorter keys until it's refused.
        for number in 1...30 as ClosedRange<UInt64> {
            let stream = WatchStreamID(rawValue: number)
            rig.open(stream)
            for length in [10_000, 1_000, 100, 1] {
                let key = ByteSlice([UInt8](repeating: UInt8(ascii: "a"), count: length))
                while try !rig.watch(watching(key), on: stream).canceled {}
            }
        }
        rig.open(99)
        rig.received = [:]
        let key = ByteSlice([UInt8](repeating: UInt8(ascii: "b"), count: 3_000))
        #expect(try !rig.watch(watching(key), on: 99).canceled)
        let bytes = rig.hub.watcherBytes
        #expect(bytes <= 100_000)
        let evicted = rig.received.filter { $0.key != 99 }
        #expect(evicted.count == 1)
        #expect(
            evicted.values.joined().allSatisfy { $0.canceled && $0.cancelReason == "etcdserver: too many requests" })
    }

    @Test("a client with many stalled streams can't exhaust the event memory, and catches up once it reads")
    func stalledClientCannotExhaustEventMemory() throws {
        var limits = WatchHub.Limits()
        limits.totalBytes = 1 << 20
        limits.streamBytes = 100_000
        let rig = try WatchRig(limits)
        let stalled = (1...100 as ClosedRange<UInt64>).map { WatchStreamID(rawValue: $0) }
        for stream in stalled + [101] {
            rig.open(stream, over: stream == 101 ? 2 : 1)
            try rig.watch(watching("a"), on: stream)
        }
        rig.blocked = Set(stalled)
        for _ in 0..<3 {
            try rig.put("a", ByteSlice([UInt8](repeating: 1, count: 60_000)))
            #expect(rig.takeResponses(101).flatMap(\.events).count == 1)
            try rig.catchUp()
        }
        let lacksMemory = rig.hub.lacksMemory
        #expect(!lacksMemory)
        for stream in stalled { rig.unblock(stream) }
        try rig.catchUp()
        for stream in stalled { #expect(rig.takeResponses(stream).flatMap(\.events).count == 3) }
    }

    @Test("when stalled clients have exhausted the event memory, small events still reach a client that reads")
    func shortEvents() throws {
        var limits = WatchHub.Limits()
        limits.totalBytes = 1 << 20
        let rig = try WatchRig(limits)
        let stalled = (1...30 as ClosedRange<UInt64>).map { WatchStreamID(rawValue: $0) }
        for stream in stalled + [31] {
            rig.open(stream)
            try rig.watch(watching(stream == 31 ? "short" : "large"), on: stream)
        }
        rig.blocked = Set(stalled)
        try rig.put("large", ByteSlice([UInt8](repeating: 1, count: 60_000)))
        try rig.put("short")
        let lacksMemory = rig.hub.lacksMemory
        #expect(lacksMemory && rig.takeResponses(31).flatMap(\.events).count == 1)
    }

    @Test("previous values count toward a slice's size, or a thousand deletions could need a gigabyte")
    func previousValuesCountTowardSlice() throws {
        let rig = try WatchRig()
        rig.work.history = 10
        let value = ByteSlice([UInt8](repeating: 7, count: 10_000))
        rig.open(1)
        for number in 10..<60 { try rig.put(ByteSlice(utf8: "a\(number)"), value) }
        for number in 10..<60 { try rig.delete(ByteSlice(utf8: "a\(number)")) }

        // The puts were revisions 2 to 51, so this watcher only sees the deletions.
        try rig.watch(watching("a", to: "b", from: 52, previous: true))
        try rig.catchUp()
        let responses = rig.takeResponses().dropFirst()
        #expect(responses.flatMap(\.events).count == 50)
        #expect(responses.allSatisfy { $0.events.count <= 2 })
    }

    @Test("one slice of history is shared by many watchers")
    func watchersShareHistorySlices() throws {
        let rig = try WatchRig()
        rig.open(1)
        for number in 0..<10_000 { try rig.put(ByteSlice(utf8: "key\(number % 100)")) }
        for number in 0..<100 { try rig.watch(watching(ByteSlice(utf8: "key\(number)"), from: 2)) }
        rig.received[1] = []
        try rig.catchUpOnce()
        // 4,096 changes were read, and each of them was sent to one watcher.
        #expect(rig.takeResponses().flatMap(\.events).count == 4096)
        #expect(try rig.catchUp() == 2)
        #expect(rig.takeResponses().flatMap(\.events).count == 10_000 - 4096)
    }

    @Test("unsynced watchers take turns catching up, however far behind they are")
    func unsyncedWatchersTakeTurns() throws {
        var limits = WatchHub.Limits()
        limits.readersInSlice = 2
        let rig = try WatchRig(limits)
        rig.work.history = 10
        for _ in 0..<1000 { try rig.put("a") }
        // The streams start at different revisions, so that they cannot read the same slices for long.
        for stream in 1...20 as ClosedRange<UInt64> {
            rig.open(WatchStreamID(rawValue: stream))
            try rig.watch(
                watching("a", from: Revision(rawValue: 1 + Int64(stream) * 49)), on: WatchStreamID(rawValue: stream))
        }
        for stream in rig.received.keys { rig.received[stream] = [] }
        // After three rounds each stream must have received something.
        for _ in 0..<60 where rig.hub.needsCatchUp { try rig.catchUpOnce() }
        for stream in 1...20 as ClosedRange<UInt64> {
            #expect(!(rig.received[WatchStreamID(rawValue: stream)] ?? []).isEmpty, "stream \(stream) received nothing")
        }
        try rig.catchUp()
        for stream in 1...20 as ClosedRange<UInt64> {
            let revisions = rig.takeResponses(WatchStreamID(rawValue: stream)).flatMap(\.events).map {
                $0.kv!.modRevision.rawValue
            }
            #expect(revisions == Array((1 + Int64(stream) * 49)...1001))
        }
    }

    @Test("a stream with little history to read does not wait for one with much")
    func shortCatchUpIsNotStarved() throws {
        let rig = try WatchRig()
        rig.work.history = 10
        for _ in 0..<1000 { try rig.put("a") }
        for (stream, start) in [(1, 2), (2, 900)] as [(WatchStreamID, Revision)] {
            rig.open(stream)
            try rig.watch(watching("a", from: start), on: stream)
            rig.received[stream] = []
        }
        for _ in 0..<4 { try rig.catchUpOnce() }
        #expect(
            rig.takeResponses(1).flatMap(\.events).count == 20 && rig.takeResponses(2).flatMap(\.events).count == 20)
    }

    @Test("a client that does not read is sent little more than its limit, and the rest when it reads again")
    func stalledClientGetsBackpressure() throws {
        var limits = WatchHub.Limits()
        limits.streamBytes = 10_000
        let rig = try WatchRig(limits)
        let value = ByteSlice([UInt8](repeating: 7, count: 1000))
        rig.open(1)
        rig.open(2)
        try rig.watch(watching("a", to: "b"), on: 1)
        try rig.watch(watching("a", to: "b"), on: 2)
        rig.blocked = [1]
        for number in 0..<500 { try rig.put(ByteSlice(utf8: "a\(number)"), value) }
        let stuck = rig.takeResponses(1)

        // The limit can be exceeded by one response.
        #expect(stuck.map(\.encodedSize).reduce(0, +) < 10_000 + 1100)
        #expect(rig.takeResponses(2).flatMap(\.events).count == 500)
        #expect(rig.hub.counts.unsynced == 1 && !rig.hub.needsCatchUp)
        rig.unblock(1)
        var events = stuck.flatMap(\.events)
        // The client may stop reading repeatedly while it catches up.
        while rig.hub.counts.unsynced > 0 {
            rig.blocked = [1]
            try rig.catchUp()
            events += rig.takeResponses(1).flatMap(\.events)
            rig.unblock(1)
        }
        #expect(events.map { $0.kv!.modRevision.rawValue } == Array(2...501))
    }

    @Test("fanning out a large value respects the total memory limit, and every watcher still gets it")
    func fanOut() throws {
        var limits = WatchHub.Limits()
        limits.totalBytes = 1 << 20
        limits.streamBytes = 100_000
        let rig = try WatchRig(limits)
        let streams = (1...100 as ClosedRange<UInt64>).map { WatchStreamID(rawValue: $0) }
        for stream in streams {
            rig.open(stream)
            for _ in 0..<5 { try rig.watch(watching("a"), on: stream) }
            rig.received[stream] = []
        }
        rig.blocked = Set(streams)
        rig.sizes = []
        try rig.put("a", ByteSlice([UInt8](repeating: 1, count: 60_000)))
        // Sending all 500 responses of 60 kB would take 30 MB. The 1 MiB limit can be exceeded by one response.
        #expect(rig.sizes.reduce(0, +) <= 1 << 20 + 61_000)
        var rounds = 0
        while rig.hub.counts.unsynced > 0, rounds < 1000 {
            for stream in streams { rig.hub.drained(stream) }
            try rig.catchUp()
            rounds += 1
        }
        for stream in streams { #expect(rig.takeResponses(stream).flatMap(\.events).count == 5) }
    }

    @Test("after the store is replaced by a snapshot, watchers continue where they were or are cancelled")
    func watchersResumeAfterSnapshot() throws {
        let old = try WatchRig()
        for number in 0..<10 { try old.put("a", ByteSlice(utf8: "\(number)")) }
        // The second store has the same history with more revisions, some of which are compacted.
        let new = try WatchRig()
        for number in 0..<20 { try new.put("a", ByteSlice(utf8: "\(number)")) }
        new.hub = WatchHub(notified: 11, seed: 1)
        new.open(1)
        let create = WatchRequest(requestUnion: .createRequest(watching("a"))).encoded()
        try new.requestUnchecked(create, old.store)
        new.hub.storeReplaced(new.store)
        try new.notifyAll()
        try new.catchUp()
        #expect(new.takeResponses().flatMap(\.events).map { $0.kv!.modRevision.rawValue } == Array(12...21))

        new.hub = WatchHub(notified: 11, seed: 1)
        new.open(1)
        try new.requestUnchecked(create, old.store)
        try new.compactStore(15)
        new.hub.storeReplaced(new.store)
        try new.notifyAll()
        try new.catchUp()
        #expect(new.takeResponses().map(\.compactRevision) == [15])
    }

    /// A rig with `count` watchers on stream 1, in which more than 100 units of work need a job.
    private func rigWithWatchers(_ count: Int, _ request: (Int) -> WatchCreateRequest) throws -> WatchRig {
        var limits = WatchHub.Limits()
        limits.progressMilliseconds = 1_000
        let rig = try WatchRig(limits)
        rig.open(1)
        for number in 0..<count { try rig.watch(request(number)) }
        rig.received[1] = []
        rig.work.slice = 10
        rig.work.expensive = 100
        return rig
    }

    @Test("a change with many watchers is sent in a job, and reaches each of them once")
    func manyWatchersOfOneKey() throws {
        let rig = try rigWithWatchers(1_000) { _ in watching("a") }
        try rig.put("a")
        #expect(rig.jobs == 1 && rig.spent < 200)
        try rig.catchUp()
        let responses = rig.takeResponses()
        #expect(responses.map(\.watchID).sorted() == Array(0..<1_000) && responses.allSatisfy { $0.events.count == 1 })
    }

    @Test("a change in many watched ranges is sent in a job, and reaches each matching watcher once")
    func manyRangesOfOneKey() throws {
        let rig = try rigWithWatchers(1_050) { watching(ByteSlice(utf8: "a\($0)"), to: $0 % 2 == 0 ? "c" : "b") }
        try rig.put("b")
        #expect(rig.jobs == 1 && rig.spent < 200)
        try rig.catchUp()
        #expect(rig.takeResponses().map(\.watchID).sorted() == Array(stride(from: 0, to: 1_050, by: 2)))
    }

    @Test(
        "watchers that skip a change still count toward its cost, and receive later changes", arguments: [false, true])
    func manySkippingWatchers(filters: Bool) throws {
        let rig = try rigWithWatchers(1_000) { _ in filters ? watching("a", filters: [.noput]) : watching("a", from: 4)
        }
        try rig.put("a")
        #expect(rig.jobs == 1 && rig.spent < 200)
        try rig.put("a")
        try rig.delete("a")
        try rig.catchUp()
        let responses = rig.takeResponses()
        #expect(responses.map(\.watchID).sorted() == Array(0..<1_000))
        #expect(responses.allSatisfy { $0.events.map(\.type) == [.delete] })
    }

    @Test("progress notifications are sent in slices, between which watchers can be cancelled")
    func manyNotifications() throws {
        let rig = try rigWithWatchers(1_000) { _ in watching("a", progress: true) }
        try rig.advance(2_000)
        let first = rig.takeResponses().map(\.watchID)
        try #require((1..<100).contains(first.count))
        // This watcher would be the next one.
        let cancelled = first.last! - 1
        try rig.cancel(cancelled)
        rig.received[1] = []
        while rig.hub.isSendingProgress { try rig.advance(2_000) }
        #expect((first + [cancelled] + rig.takeResponses().map(\.watchID)).sorted() == Array(0..<1_000))
    }

    @Test("after a snapshot replaces the store, marking many watchers as unsynced takes a job")
    func resyncingManyWatchersNeedsJob() throws {
        let rig = try rigWithWatchers(1_000) { _ in watching("a") }
        try rig.write([.put("a", "v")], defersEvents: true)
        rig.hub.storeReplaced(rig.store)
        try rig.put("a")
        #expect(rig.jobs == 1 && rig.hub.counts.unsynced == 1_000)
        try rig.catchUp()
        #expect(rig.takeResponses().map(\.events.count) == Array(repeating: 2, count: 1_000))
    }

    @Test("if a client has chosen many consecutive watch IDs, the server assigns the next one after them")
    func assignsIDAfterClientChosenOnes() throws {
        let rig = try rigWithWatchers(1_000) { watching("a", id: Int64($0)) }
        #expect(try rig.watch(watching("a")).watchID == 1_000, "an ID that depended on the hash seed would reveal it")
    }

    @Test("a client that also takes the highest ID gets an error instead of a long search")
    func highestID() throws {
        let rig = try rigWithWatchers(300) { watching("a", id: Int64($0)) }
        try rig.watch(watching("a", id: .max))
        #expect(try rig.watch(watching("a")).canceled)
        #expect(try rig.watch(watching("a")).watchID == 300)
    }

    @Test("a stream with many watchers doesn't have to wait until the other streams have caught up")
    func crowdedStreamIsNotStarved() throws {
        var limits = WatchHub.Limits()
        limits.readersInSlice = 2
        let rig = try WatchRig(limits)
        rig.work.history = 10
        for _ in 0..<200 { try rig.put("a") }
        for (stream, start, count) in [(1, 2, 1), (2, 190, 10), (3, 80, 1)] as [(WatchStreamID, Revision, Int)] {
            rig.open(stream)
            for _ in 0..<count { try rig.watch(WatchCreateRequest(key: "a", startRevision: start), on: stream) }
        }
        for _ in 0..<3 { try rig.catchUpOnce() }
        for stream: WatchStreamID in [1, 2, 3] { #expect(!rig.takeResponses(stream).flatMap(\.events).isEmpty) }
    }

    @Test("a slice of history is shorter if its keys are in thousands of watched ranges")
    func overlappingRanges() throws {
        let rig = try WatchRig()
        rig.open(1)
        for _ in 0..<500 { try rig.put("b") }
        for number in 0..<1_000 { try rig.watch(watching(ByteSlice(utf8: "a\(number)"), to: "c")) }
        try rig.watch(watching("b", from: 2))
        rig.received[1] = []
        try rig.catchUpOnce()
        #expect((1..<50).contains(rig.takeResponses().flatMap(\.events).count))
    }

    @Test("watchers and their keys are found while the tables grow and shrink")
    func findsWatchersWhileTablesResize() throws {
        let rig = try WatchRig()
        rig.open(1)
        func send(_ request: WatchRequest.RequestUnion) throws -> WatchResponse? {
            let message = WatchRequest(requestUnion: request).encoded()
            return try rig.requestUnchecked(message, rig.store).map { try WatchResponse(decoding: $0) }
        }
        func create(_ id: Int64) throws -> Bool {
            var request = watching(ByteSlice(utf8: "key\(id)"))
            request.watchID = id
            return try send(.createRequest(request))?.canceled == false
        }
        for id in 1...5_000 as ClosedRange<Int64> {
            try #require(try create(id))
            try #require(try !create(id / 2 + id % 2), "the ID of an existing watcher was accepted")
        }
        for id in 1...5_000 as ClosedRange<Int64> {
            try #require(try send(.cancelRequest(WatchCancelRequest(watchID: id)))?.canceled == true)
        }
        rig.hub.checkInvariants()
        #expect(rig.hub.counts.watchers == 0)
    }

    @Test("100,000 watchers take under 195 bytes each, and a change only notifies its own watcher")
    func memoryPerWatcherStaysSmall() throws {
        let count = 100_000
        let rig = try WatchRig()
        let requests = (0..<count).map { number -> ByteSlice in
            let key = ByteSlice(utf8: "/registry/pods/default/pod-\(100_000 + number)")
            return WatchRequest(requestUnion: .createRequest(watching(key))).encoded()
        }
        rig.open(1)
        let residentBefore = residentBytes()
        let createNanoseconds = try cpuTime {
            for request in requests { try rig.requestUnchecked(request, rig.store) }
        }
        let resident = (residentBytes() - residentBefore) / count
        let bytesPerWatcher = rig.hub.memoryBytes / count
        #expect(rig.hub.counts.watchers == count)
        // etcd 3.5.1 needs 780 bytes per watcher (one stream, keys of 23 bytes). We promise a quarter of that. This
        // checks the allocated memory, because other tests in this process affect the resident memory.
        #expect((100..<195).contains(bytesPerWatcher), "\(bytesPerWatcher) bytes a watcher")
        let puts = 1000
        for number in 0..<puts {
            try rig.write(
                [.put(ByteSlice(utf8: "/registry/pods/default/pod-\(100_000 + number * 97)"), "v")], defersEvents: true)
        }
        let notifyNanoseconds = try cpuTime {
            var budget = Budget.unlimited
            _ = try rig.hub.notify(rig.store, rig.backend, rig.header, &budget, limit: .max)
        }
        #expect(rig.hub.replies.count == puts)
        rig.hub.checkInvariants()
        let closeNanoseconds = cpuTime { rig.close(1) }
        #expect(rig.hub.counts.watchers == 0)
        rig.hub.checkInvariants()
        guard WatchSettings.isBenchmark else { return }
        print(
            "100,000 watchers of a key each: \(bytesPerWatcher) bytes allocated, "
                + "\(resident) resident; CPU time: created ",
            terminator: "")
        print(
            "\(createNanoseconds / count) ns, a change for one of them \(notifyNanoseconds / puts) ns, "
                + "closed \(closeNanoseconds / count) ns")
    }

    /// The CPU time that `body` takes, in nanoseconds. Unlike elapsed time, it does not depend on other processes.
    private func cpuTime(_ body: () throws -> Void) rethrows -> Int {
        let start = clock()
        try body()
        return Int(clock() - start) * (1_000_000_000 / Int(CLOCKS_PER_SEC))
    }

    /// The resident private memory of this process.
    private func residentBytes() -> Int {
        guard let status = try? String(contentsOfFile: "/proc/self/status", encoding: .utf8) else { return 0 }
        let line = status.split(separator: "\n").first { $0.hasPrefix("RssAnon") } ?? ""
        return (Int(line.filter(\.isNumber)) ?? 0) << 10
    }
}
