// Workload.swift: the work of the benchmark on our B+tree, with a real file. Every batch is synced.
//
// Keys have 16 bytes, values 256, and batches 10,000 changes. The keys are the same as in LMDBReference/reference.c:
// eight bytes (0, or a hash of n for random order), then the number n. A digest of the data that was read shows that
// both sides have read the same.

import BoltFile
import Bytes
import Disk
import Files
import Foundation
import MemberStorage
import RandomGenerator
import StorageThreads

/// A database file and the operations on it.
final class TreeWorkload {
    private let database: DatabaseFile<FileSystem>
    private var tree: BoltFile
    private var bucket: BucketHandle
    private let bytes = StableBytes(zeros: 16)
    private var values: [ByteSlice] = []
    private(set) var digest: UInt64 = 0
    private static let name: ByteSlice = "bench"

    static let folder: String = ProcessInfo.processInfo.environment["ETCD_BENCH_FILES"] ?? ".build/bench-files"
    static var path: String { folder + "/tree" }

    init(reserving reservation: Int = 16 << 30) throws {
        try FileManager.default.createDirectory(atPath: Self.folder, withIntermediateDirectories: true)
        if try FileSystem().status(of: Self.path) != nil { try FileSystem().remove(Self.path) }
        database = try DatabaseFile.open(Self.path, on: FileSystem(), reserving: reservation).get()
        tree = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
        bucket = try tree.createBucket(Self.name.view)
        for value in 0..<64 { values.append(ByteSlice((0..<256).map { UInt8(truncatingIfNeeded: value * 31 + $0) })) }
    }

    deinit { try? FileSystem().remove(Self.path) }

    var fileBytes: Int { tree.byteCount }

    /// A hash that maps successive numbers to numbers in random order.
    static func mix(_ number: UInt64) -> UInt64 {
        var random = RandomGenerator(seed: number)
        return random.next()
    }

    private func key(_ number: UInt64, random: Bool) -> ByteView {
        bytes.write(littleEndian: (random ? Self.mix(number) : 0).byteSwapped, at: 0)
        bytes.write(littleEndian: number.byteSwapped, at: 8)
        return bytes.view
    }

    private func put(_ range: Range<UInt64>, random: Bool) throws {
        for number in range {
            let value = values[Int(number % 64)]
            try tree.put(key(number, random: random), value.view, in: bucket)
        }
    }

    /// Writes each batch before it prepares the next, like a program without threads. Returns nanoseconds.
    func insert(_ count: UInt64, batch size: UInt64, random: Bool) throws -> UInt64 {
        let start = SystemClock.monotonicNanoseconds
        for first in stride(from: 0, to: count, by: Int(size)) {
            try put(first..<min(first + size, count), random: random)
            guard let batch = try tree.freeze() else { continue }
            for step in CommitStep.allCases { try database.execute(step, of: batch) }
            tree.becameDurable(batch.transaction)
        }
        return SystemClock.monotonicNanoseconds - start
    }

    /// Like the server: a thread writes one batch while the next one is prepared. Returns nanoseconds.
    func insertPipelined(_ count: UInt64, batch size: UInt64, random: Bool) throws -> UInt64 {
        let done = DispatchSemaphore(value: 0)
        let start = SystemClock.monotonicNanoseconds
        let directory = DataDirectory(Self.folder, on: FileSystem(), reserving: 0)
        let thread = PageThread(database, in: directory) { _ in done.signal() }
        var inFlight: [UInt64] = []
        for first in stride(from: 0, to: count, by: Int(size)) {
            try put(first..<min(first + size, count), random: random)
            guard let batch = try tree.freeze() else { continue }
            thread.submit(.commit(batch))
            inFlight.append(batch.transaction)
            if inFlight.count == 2 {
                done.wait()
                tree.becameDurable(inFlight.removeFirst())
            }
        }
        while !inFlight.isEmpty {
            done.wait()
            tree.becameDurable(inFlight.removeFirst())
        }
        let elapsed = SystemClock.monotonicNanoseconds - start
        thread.stop()
        return elapsed
    }

    /// Opens the file again, as after a restart.
    func reopen() throws {
        tree = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
        bucket = try tree.createBucket(Self.name.view)
    }

    /// Replaces `changes` random values, in batches of 10,000. Returns nanoseconds.
    func rewrite(_ changes: UInt64, of count: UInt64) throws -> UInt64 {
        let start = SystemClock.monotonicNanoseconds
        for first in stride(from: 0, to: changes, by: 10_000) {
            for change in first..<min(first + 10_000, changes) {
                let value = values[Int(change % 64)]
                try tree.put(key(Self.mix(change) % count, random: false), value.view, in: bucket)
            }
            guard let batch = try tree.freeze() else { continue }
            for step in CommitStep.allCases { try database.execute(step, of: batch) }
            tree.becameDurable(batch.transaction)
        }
        return SystemClock.monotonicNanoseconds - start
    }

    func get(_ count: UInt64, reads: UInt64, random: Bool) throws -> UInt64 {
        let start = SystemClock.monotonicNanoseconds
        let pinned = tree.pin()
        guard let bucket = try pinned.root.bucket(Self.name.view) else { return 0 }
        digest = 0
        for read in 0..<reads {
            guard let value = try bucket.get(key(Self.mix(read) % count, random: random)) else { return 0 }
            digest &+= value.littleEndian(at: 0, as: UInt64.self) &+ UInt64(value.count)
        }
        tree.unpin(pinned)
        return SystemClock.monotonicNanoseconds - start
    }

    func scan() throws -> UInt64 {
        let start = SystemClock.monotonicNanoseconds
        let pinned = tree.pin()
        guard let bucket = try pinned.root.bucket(Self.name.view) else { return 0 }
        digest = 0
        var cursor = bucket.cursor()
        var found = try cursor.first()
        while found {
            digest &+= cursor.value.littleEndian(at: 0, as: UInt64.self) &+ UInt64(cursor.value.count)
            found = try cursor.next()
        }
        tree.unpin(pinned)
        return SystemClock.monotonicNanoseconds - start
    }
}
