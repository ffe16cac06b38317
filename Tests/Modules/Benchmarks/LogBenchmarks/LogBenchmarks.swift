// LogBenchmarks.swift: what the write-ahead log adds to the cost of the system calls.
//
// The benchmark writes two files on the same disk, both preallocated. One is a log. The other receives the same number
// of bytes with one `pwrite` and one `fdatasync`, and nothing else. The two take turns after every operation, so that
// other load on the machine affects both equally. We compare their medians.
//
//     ETCD_BENCH=1        full size
//     ETCD_BENCH_DIR=DIR  write all times to files in DIR, one line per operation, in nanoseconds

import Bytes
import Disk
import Files
import Foundation
import Identifiers
import MemberStorage
import Raft
import RaftMessages
import StorageThreads
import Synchronization
import TestSupport
import Testing
import WriteAheadLog

@Suite("Benchmarks of the write-ahead log", .serialized)
struct LogBenchmarks {
    static let environment = ProcessInfo.processInfo.environment
    static let isFullSize = benchmarksAreFull

    struct Latencies {
        /// The duration of each operation, in nanoseconds.
        var samples: [UInt64] = []

        func microseconds(at quantile: Double) -> Double {
            let sorted = samples.sorted()
            return Double(sorted[min(sorted.count - 1, Int(Double(sorted.count) * quantile))]) / 1000
        }

        var summary: String {
            let figures = [0.5, 0.9, 0.99].map { String(format: "%.1f", microseconds(at: $0)) }
            return "p50 \(figures[0]) us, p90 \(figures[1]) us, p99 \(figures[2]) us"
        }
    }

    private func makeScratchDirectory() throws -> String {
        // On the disk that contains the checkout. /tmp may be in memory.
        let path = checkout.appendingPathComponent(".build/bench-\(UUID().uuidString)").path
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        return path
    }

    private func saveSamples(_ name: String, _ walLatencies: Latencies, _ bare: Latencies) throws {
        guard let directory = Self.environment["ETCD_BENCH_DIR"] else { return }
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        let lines = zip(walLatencies.samples, bare.samples).map { "\($0) \($1)" }.joined(separator: "\n")
        let head = "# nanoseconds of an append and a sync: the log, and the bare calls\n"
        try (head + lines + "\n").write(toFile: "\(directory)/\(name).txt", atomically: true, encoding: .utf8)
    }

    @Test("append and sync against bare pwrite and fdatasync", arguments: [1, 64])
    func appendAndSync(records: Int) throws {
        let ratio = try run(records: records)
        if Self.isFullSize {
            #expect(ratio <= 1.2, "\(records) records a batch take \(ratio) times as long as the bare calls")
        }
    }

    /// Times batches of `records` entries. Returns the WAL's median latency divided by that of the bare system calls.
    private func run(records: Int) throws -> Double {
        let rounds = Self.isFullSize ? 4000 : 250
        let path = try makeScratchDirectory()
        defer { try? FileManager.default.removeItem(atPath: path) }
        let disk = FileSystem()
        var log = try WriteAheadLog.create(joinPath(path, "wal"), on: disk, metadata: "benchmark")
        let bare = try disk.open(joinPath(path, "bare"), .creatingNew)
        let segmentBytes = 64_000_000
        try bare.preallocate(segmentBytes)
        try bare.sync()
        let data = ByteSlice([UInt8](repeating: 0x5A, count: 290))

        // Roughly what one such entry takes up in the WAL, including its framing.
        let frameBytes = 312
        let block = ByteSlice([UInt8](repeating: 0xA5, count: frameBytes * records))
        var walLatencies = Latencies()
        var bareLatencies = Latencies()
        var index = UInt64(0)
        var offset = 0
        var batch = LogBatch()
        for _ in 0..<rounds {
            let start = SystemClock.monotonicNanoseconds
            for _ in 0..<records {
                index += 1
                batch.add(Entry(term: 1, index: LogIndex(rawValue: index), data: data))
            }
            try log.append(batch)
            try log.sync()
            let middle = SystemClock.monotonicNanoseconds
            if offset + block.count > segmentBytes { offset = 0 }
            try bare.write(block.view, at: offset)
            try bare.syncData()
            let end = SystemClock.monotonicNanoseconds
            offset += block.count
            batch.removeAll()
            walLatencies.samples.append(middle - start)
            bareLatencies.samples.append(end - middle)
        }
        let ratio = walLatencies.microseconds(at: 0.5) / bareLatencies.microseconds(at: 0.5)
        print(
            """
            log, \(records) records of 290 bytes a batch, \(rounds) batches, \(records * frameBytes) bytes a write, \
            digest \(index):
              append and sync         \(walLatencies.summary)
              pwrite and fdatasync    \(bareLatencies.summary)
              ratio of the medians    \(String(format: "%.3f", ratio))
            """)
        try saveSamples("log-\(records)", walLatencies, bareLatencies)
        return ratio
    }

    /// Measures how long `submit` takes for the thread that calls it, whether the log's thread is idle or in the middle
    /// of a sync.
    @Test("submitting a batch to the log's thread takes microseconds, even during a sync")
    func submit() throws {
        let rounds = Self.isFullSize ? 20_000 : 1000
        let path = try makeScratchDirectory()
        defer { try? FileManager.default.removeItem(atPath: path) }
        let stored = Atomic<UInt64>(0)
        let syncs = Atomic<Int>(0)
        try withExtendedLifetime(Counters()) { counters in
            let files = DataDirectory(path, on: FileSystem(), reserving: 1 << 20)
            try files.prepare()
            var storage = try files.open(
                files.openDatabase().get(), beginningWith: FirstEntries(of: 1, in: 1, [], HardState()))
            let thread = LogThread(try storage.beginWriting()) { report in
                guard case .logDurable(let writes, _) = report else { return }
                counters.stored.store(writes.last.index.rawValue, ordering: .releasing)
                counters.syncs.add(1, ordering: .relaxed)
            }
            let data = ByteSlice([UInt8](repeating: 0x5A, count: 290))
            var times = Latencies()
            var writes = LogWrites()
            let begin = SystemClock.monotonicNanoseconds
            for index in 1...UInt64(rounds) {
                writes.batch.add(Entry(term: 1, index: LogIndex(rawValue: index), data: data))
                let start = SystemClock.monotonicNanoseconds
                thread.submit(&writes)
                times.samples.append(SystemClock.monotonicNanoseconds - start)
                // Simulates 5 microseconds of other work between two batches.
                while SystemClock.monotonicNanoseconds - start < 5000 {}
            }
            thread.stop()
            let elapsedSeconds = Double(SystemClock.monotonicNanoseconds - begin) / 1e9
            stored.store(counters.stored.load(ordering: .acquiring), ordering: .relaxed)
            syncs.store(counters.syncs.load(ordering: .relaxed), ordering: .relaxed)
            print(
                """
                log thread, \(rounds) batches of one record: submit \(times.summary)
                  \(counters.syncs.load(ordering: .relaxed)) syncs, \
                \(Int(Double(rounds) / elapsedSeconds)) batches durable a second
                """)
            // A sync takes at least a hundred microseconds. If `submit` waited for one, the median would be higher.
            if Self.isFullSize { #expect(times.microseconds(at: 0.5) < 50) }
        }
        #expect(stored.load(ordering: .relaxed) == UInt64(rounds))
        #expect(syncs.load(ordering: .relaxed) < rounds)
    }

    /// What the WAL thread has reported: the last durable index, and the number of fsyncs.
    final class Counters: Sendable {
        let stored = Atomic<UInt64>(0)
        let syncs = Atomic<Int>(0)
    }
}
