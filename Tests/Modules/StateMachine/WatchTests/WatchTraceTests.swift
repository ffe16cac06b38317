// WatchTraceTests.swift: the trace events of watchers.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Testing
import Trace
import Watch

@Suite("Trace events of watchers")
struct WatchTraceTests {
    @Test("the trace shows a watcher being created, getting events, blocking, catching up and being cancelled")
    func tracesWatcherLifecycle() throws {
        var limits = WatchHub.Limits()
        limits.streamBytes = 100
        let rig = try WatchRig(limits)
        let memory = MemoryTraceSink()
        let origin = TraceOrigin(member: 0x3E, epoch: BootEpoch(rawValue: 1))
        rig.hub.trace = Tracer(to: TraceRecorder(origin, sink: memory))
        rig.open(7)
        try rig.watch(watching("a", to: "b", previous: true), on: 7)
        rig.blocked = [7]
        let value = ByteSlice([UInt8](repeating: 1, count: 150))
        try rig.put("a1", value)
        try rig.put("a2", value)
        try rig.put("a3", value)
        rig.unblock(7)
        try rig.catchUp()
        try rig.requestProgress(on: 7)
        try rig.cancel(0, on: 7)
        let sizes = rig.sizes
        #expect(
            memory.events == [
                .watcherCreated(
                    WatcherCreated(
                        stream: 7, watcher: 0, key: TraceBytes("a" as ByteSlice),
                        rangeEnd: TraceBytes("b" as ByteSlice),
                        start: .zero, synced: true)),
                .watchStreamBlocked(WatchStreamBlocked(stream: 7, waitingBytes: sizes[1])),
                .watchEventsSent(
                    WatchEventsSent(
                        stream: 7, watcher: 0, revision: 2, events: 1, sizeBytes: sizes[1], fragment: false)),
                .watcherFellBehind(WatcherFellBehind(stream: 7, watcher: 0, next: 3)),
                .watchStreamDrained(WatchStreamDrained(stream: 7)),
                .watchStreamBlocked(WatchStreamBlocked(stream: 7, waitingBytes: sizes[2])),
                .watchEventsSent(
                    WatchEventsSent(
                        stream: 7, watcher: 0, revision: 4, events: 2, sizeBytes: sizes[2], fragment: false)),
                .watcherCaughtUp(WatcherCaughtUp(stream: 7, watcher: 0, revision: 4)),
                .watchStreamDrained(WatchStreamDrained(stream: 7)),
                .watchProgressSent(WatchProgressSent(stream: 7, watcher: -1, revision: 4)),
                .watcherCancelled(
                    WatcherCancelled(stream: 7, watcher: 0, why: "the client asked for it", compacted: .zero)),
            ])
    }

    @Test("a blocked stream is reported once, however many responses follow")
    func blockedOnce() throws {
        var limits = WatchHub.Limits()
        limits.streamBytes = 1
        let rig = try WatchRig(limits)
        let memory = MemoryTraceSink()
        rig.hub.trace = Tracer(to: TraceRecorder(TraceOrigin(member: 1, epoch: BootEpoch(rawValue: 1)), sink: memory))
        rig.open(1)
        rig.blocked = [1]
        for _ in 0..<3 { try rig.watch(watching("a")) }
        let reports = memory.events.count { if case .watchStreamBlocked = $0 { true } else { false } }
        #expect(reports == 1)
    }

    @Test("the events say whether a compaction or a closed stream ended a watcher")
    func tracesCancellationReason() throws {
        let rig = try WatchRig()
        let memory = MemoryTraceSink()
        let origin = TraceOrigin(member: 0x3E, epoch: BootEpoch(rawValue: 1))
        rig.hub.trace = Tracer(to: TraceRecorder(origin, sink: memory))
        for _ in 0..<5 { try rig.put("a") }
        try rig.compact(4)
        rig.open(1)
        try rig.watch(watching("a", from: 2))
        try rig.watch(watching("a"))
        try rig.catchUp()
        rig.close(1)
        let ends = memory.events.compactMap { event -> WatcherCancelled? in
            if case .watcherCancelled(let payload) = event { payload } else { nil }
        }
        // The first watcher was already cancelled, so closing the stream reports only the second one.
        #expect(ends.map(\.watcher) == [0, 1])
        #expect(ends.map(\.compacted) == [4, .zero])
    }
}
