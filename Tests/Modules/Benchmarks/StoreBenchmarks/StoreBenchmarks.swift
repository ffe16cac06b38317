// StoreBenchmarks.swift: the cost of the MVCC store without network, log and disk.
//
// The database file is a buffer in memory. As in the server, batches are committed every 10,000 changes, so pages are
// copied on write as usual. In a normal test run the benchmark is small and only checks that it works. With
// ETCD_BENCH=1 it uses a million keys.
//
//     put         keys of 16 bytes, values of 256; new keys and existing ones
//     get         one key, serializable: index, a lookup in the file, and encoding the response
//     memory      of the index, with keys of 8 bytes
//     start       building the index from the file
//     compaction  the longest step, because other requests wait that long

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Foundation
import Identifiers
import MVCC
import Protobuf
import TestSupport
import Testing
import Work

private let isFullSize = benchmarksAreFull

/// Prints a line with the machine's load, and appends it to a file in ETCD_BENCH_DIR.
private func report(_ line: String) {
    guard isFullSize else { return }
    let load = (try? String(contentsOfFile: "/proc/loadavg", encoding: .utf8))?.prefix { $0 != "\n" } ?? ""
    print("\(line)   (load \(load))")
    guard let directory = ProcessInfo.processInfo.environment["ETCD_BENCH_DIR"] else { return }
    let path = directory + "/store.txt"
    try? FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    let old = (try? String(contentsOfFile: path, encoding: .utf8)) ?? ""
    try? (old + line + "   (load \(load))\n").write(toFile: path, atomically: true, encoding: .utf8)
}

/// CPU time of this process, which other processes affect less than elapsed time. The resolution is a microsecond.
private func cpuNanoseconds() -> Int { Int(clock()) * 1000 }

/// A store whose file is a buffer in memory.
private final class Workload {
    let image: StableBytes
    var length: Int
    var backend: Backend
    var store: Store
    let header = HeaderFields(cluster: 0x74D6_63E0_11FF_DB78, member: 0xA3E8_3F3A_1A14_FB1F, term: 2)
    var buffer = ByteBuffer(capacity: 1 << 20)

    init(capacity: Int) throws {
        image = StableBytes(zeros: capacity)
        let empty = BoltFile.newFile(pageSize: 4096)
        image.write(empty.view, at: 0)
        length = empty.count
        let backend = try Backend(try BoltFile(simulated: image, fileLength: length))
        store = try Store(restoring: backend, seed: 1)
        self.backend = backend
    }

    func commit() throws {
        guard let batch = try backend.commit() else { return }
        if let fileLength = batch.fileLength { length = fileLength }
        for write in batch.pages { image.write(write.bytes, at: write.offset) }
        image.write(batch.meta.view, at: batch.metaOffset)
        backend.becameDurable(batch.transaction)
    }

    /// The key for a number. Successive numbers have keys in random order.
    static func key(_ number: Int, bytes: Int) -> ByteSlice {
        var buffer = ByteBuffer(capacity: bytes)

        // Multiplying by an odd constant scatters the numbers without collisions. Bytes after the eighth are filler.
        let word = UInt64(number) &* 0x9E37_79B9_7F4A_7C15
        buffer.append(bigEndian: word)
        while buffer.count < bytes { buffer.append(UInt8(truncatingIfNeeded: word >> UInt64(buffer.count % 7))) }
        return buffer.slice()
    }

    /// Applies encoded puts, and returns the CPU time per request in nanoseconds.
    func put(_ requests: [ByteSlice]) throws -> Int {
        let start = cpuNanoseconds()
        for request in requests {
            buffer.removeAll()
            let put = try PutRequest.View(decoding: request.view)
            let result = try store.put(put, in: &backend, hasLease: { _ in false })
            _ = result.respond(header, into: &buffer)
            if backend.changes >= 10_000 { try commit() }
        }
        return (cpuNanoseconds() - start) / max(requests.count, 1)
    }

    /// Encodes a put for each number. A `step` that's coprime to their count visits the same keys in another order.
    static func puts(_ numbers: Range<Int>, keyBytes: Int, valueBytes: Int, step: Int = 1) -> [ByteSlice] {
        let value = ByteSlice([UInt8](repeating: UInt8(ascii: "v"), count: valueBytes))
        return numbers.map { number in
            PutRequest(key: key(number &* step % numbers.upperBound, bytes: keyBytes), value: value).encoded()
        }
    }

    /// Returns the CPU time per request, and the total size of the responses.
    func get(_ requests: [ByteSlice]) throws -> (nanoseconds: Int, bytes: Int) {
        var bytes = 0
        let start = cpuNanoseconds()
        for request in requests {
            buffer.removeAll()
            var slice = Budget(WorkLimits().slice)
            _ = try store.range(
                try RangeRequest.View(decoding: request.view), header, from: backend, &slice, into: &buffer)
            bytes += buffer.count
        }
        return ((cpuNanoseconds() - start) / max(requests.count, 1), bytes)
    }
}

@Suite("Benchmarks of the store", .serialized)
struct StoreBenchmarks {
    @Test("puts and gets with keys of 16 bytes and values of 256")
    func putsAndGets() throws {
        for count in isFullSize ? [10_000, 100_000, 1_000_000] : [2_000] {
            let workload = try Workload(capacity: isFullSize ? 2 << 30 : 64 << 20)
            let insertTime = try workload.put(Workload.puts(0..<count, keyBytes: 16, valueBytes: 256))

            // 7,919 and 104,729 are primes, so the updates and the gets each visit every key once, in different orders.
            let updateTime = try workload.put(Workload.puts(0..<count, keyBytes: 16, valueBytes: 256, step: 7919))
            try workload.commit()
            let gets = (0..<count).map { number in
                RangeRequest(key: Workload.key(number &* 104_729 % count, bytes: 16), serializable: true).encoded()
            }
            let (getTime, bytes) = try workload.get(gets)
            #expect(bytes > count * 256)
            let hotGets = [ByteSlice](repeating: gets[0], count: isFullSize ? 1_000_000 : 100)
            let (hotGetTime, _) = try workload.get(hotGets)
            report(
                "\(count) keys: put of a new key \(insertTime) ns, of a known key \(updateTime) ns; "
                    + "get \(getTime) ns, of the same key \(hotGetTime) ns"
            )
            #expect(workload.store.revision.rawValue == Int64(2 * count + 1))
        }
    }

    @Test("memory and start with keys of 8 bytes and values of 64")
    func memoryAndStart() throws {
        let count = isFullSize ? 1_000_000 : 5_000
        let workload = try Workload(capacity: isFullSize ? 1 << 30 : 64 << 20)
        let puts = try workload.put(Workload.puts(0..<count, keyBytes: 8, valueBytes: 64))
        try workload.commit()
        let bytes = workload.store.indexBytes
        let start = cpuNanoseconds()
        let backend = try Backend(try BoltFile(mapping: workload.image.view, fileLength: workload.length))
        let opened = cpuNanoseconds()
        let store = try Store(restoring: backend, seed: 1)
        let restored = cpuNanoseconds()
        #expect(store.revision == workload.store.revision && store.keyCount == count && store.check() == nil)
        if isFullSize { #expect(store.indexBytes < 100_000_000) }
        report(
            "\(count) keys of 8 bytes: put \(puts) ns, index \(bytes / 1000) KB as written, "
                + "\(store.indexBytes / 1000) KB as restored; "
                + "file opened in \((opened - start) / 1_000_000) ms, "
                + "index restored in \((restored - opened) / 1_000_000) ms"
        )
    }

    @Test("ranges over all keys with different options")
    func ranges() throws {
        let count = isFullSize ? 1_000_000 : 5_000
        let workload = try Workload(capacity: isFullSize ? 1 << 30 : 64 << 20)
        _ = try workload.put(Workload.puts(0..<count, keyBytes: 8, valueBytes: 64))
        try workload.commit()
        for (name, request) in [
            ("with values", RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]))),
            ("keys only", RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]), keysOnly: true)),
            ("count only", RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]), countOnly: true)),
            ("limit 500", RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]), limit: 500)),
            (
                "newest first",
                RangeRequest(
                    key: ByteSlice([0]), rangeEnd: ByteSlice([0]), sortOrder: .descend, sortTarget: .mod)
            ),
            (
                "by value",
                RangeRequest(
                    key: ByteSlice([0]), rangeEnd: ByteSlice([0]), sortOrder: .ascend, sortTarget: .value)
            ),
        ] {
            let bytes = request.encoded()
            workload.buffer.removeAll()
            var longest = 0
            let start = cpuNanoseconds()
            let view = try RangeRequest.View(decoding: bytes.view)
            var slice = Budget(WorkLimits().slice)
            if case .incremental(let response) = try workload.store.range(
                view, workload.header, from: workload.backend, &slice, into: &workload.buffer)
            {
                var output = SliceOutput.nothing
                while !output.isLast {
                    let before = cpuNanoseconds()
                    slice = Budget(WorkLimits().slice)
                    output = try response.runSlice(
                        in: &workload.store, workload.backend, &slice, into: &workload.buffer)
                    longest = max(longest, cpuNanoseconds() - before)
                }
            }
            let total = cpuNanoseconds() - start
            #expect(try RangeResponse(decoding: workload.buffer.slice()).count == count)
            report("\(count) keys, \(name): \(total / count) ns a key, longest step \(longest / 1000) us")
        }
    }

    @Test("compaction consists of short steps")
    func compaction() throws {
        let count = isFullSize ? 200_000 : 2_000
        let workload = try Workload(capacity: isFullSize ? 1 << 30 : 64 << 20)
        for _ in 0..<3 { _ = try workload.put(Workload.puts(0..<count, keyBytes: 16, valueBytes: 64)) }
        try workload.commit()
        try workload.store.compact(
            at: workload.store.revision, in: &workload.backend, header: workload.header, into: &workload.buffer)
        var longest = 0
        var total = 0
        var steps = 0
        while workload.store.isCompacting {
            let before = cpuNanoseconds()
            var slice = Budget(WorkLimits().slice)
            _ = try workload.store.compactionStep(in: &workload.backend, &slice)
            let time = cpuNanoseconds() - before
            longest = max(longest, time)
            total += time
            steps += 1
            if workload.backend.changes >= 10_000 { try workload.commit() }
        }
        #expect(workload.store.olderChangeCount == 0)
        report(
            "compaction of \(3 * count) revisions: \(total / (3 * count)) ns a revision, "
                + "\(steps) steps, the longest \(longest / 1000) us"
        )
    }
}
