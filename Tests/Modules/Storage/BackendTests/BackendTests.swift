// BackendTests.swift: buckets, batches and the applied index.

import Backend
import BoltFile
import Bytes
import Foundation
import Identifiers
import JSON
import RaftMessages
import TestSupport
import Testing
import Work

/// A file in memory.
final class MemoryFile {
    let image = StableBytes(zeros: 32 << 20)
    var length: Int

    init(_ bytes: ByteSlice = BoltFile.newFile(pageSize: 4096)) {
        image.write(bytes.view, at: 0)
        length = bytes.count
    }

    func open() throws -> Backend { try Backend(try BoltFile(simulated: image, fileLength: length)) }
    func version() throws -> FrozenVersion { try FrozenVersion(mapping: image.view, fileLength: length) }

    func execute(_ batch: PageBatch) {
        if let fileLength = batch.fileLength { length = fileLength }
        for write in batch.pages { image.write(write.bytes, at: write.offset) }
        image.write(batch.meta.view, at: batch.metaOffset)
    }

    static func golden(_ name: String) throws -> ByteSlice {
        let directory = checkout.appending(path: "Tests/Modules/Storage/Golden/Bolt")
        return ByteSlice([UInt8](try Data(contentsOf: directory.appendingPathComponent(name))))
    }
}

extension Backend {
    mutating func commit(to file: MemoryFile) throws {
        if let batch = try commit() {
            file.execute(batch)
            becameDurable(batch.transaction)
        }
    }
}

@Suite("Databases written by etcd")
struct GoldenBackendTests {
    @Test("hash, revision, number of keys and size are the same as in etcdutl", arguments: ["3.4.23", "3.5.1"])
    func statusMatchesEtcdutl(version: String) throws {
        let file = MemoryFile(try MemoryFile.golden("etcd-\(version).db"))
        defer { withExtendedLifetime(file) {} }
        let text = try MemoryFile.golden("etcd-\(version)-expect.json")
        let expect = try JSONValue(parsing: text.view)
        let frozen = try file.version()
        var hash = try DatabaseHash(of: frozen, .file)
        try hash.finish()
        #expect(hash.hash == expect["status"]?["hash"]?.integer())
        #expect(hash.keyCount == expect["status"]?["totalKey"]?.integer())
        #expect(hash.revision.rawValue == expect["status"]?["revision"]?.integer())
        #expect(frozen.byteCount == expect["status"]?["totalSize"]?.integer())
        // The result does not depend on the number of steps.
        var slicedHash = try DatabaseHash(of: frozen, .server)
        var slice = Budget(3)
        while try slicedHash.runSlice(&slice) != .finished { slice = Budget(3) }
        #expect(slicedHash.hash == expect["maintenanceHash"]?.integer())
    }

    @Test("the applied index is read from the databases of each version")
    func readsAppliedIndex() throws {
        for (version, index, term) in [("3.5.1", 572, 2), ("3.4.23", 568, 0), ("3.6.14", 572, 2)]
            as [(String, UInt64, UInt64)]
        {
            let file = MemoryFile(try MemoryFile.golden("etcd-\(version).db"))
            defer { withExtendedLifetime(file) {} }
            let backend = try file.open()
            #expect(backend.applied.index.rawValue == index)
            #expect(backend.applied.term.rawValue == term)
            #expect((backend.applied.confState == nil) == (version == "3.4.23"))
            #expect(backend.changes == 0)
            // The Raft configuration is encoded in the same way as in etcd.
            if let state = backend.applied.confState {
                let key: ByteSlice = "confState"
                let json = state.json
                #expect(try backend.get(key.view, in: .meta) == json.view)
            }
        }
    }
}

@Suite("Batches")
struct BatchTests {
    private let key: ByteSlice = "k"
    private let value: ByteSlice = "v"

    @Test("a new database has etcd's ten buckets after its first batch")
    func newDatabaseHasAllBuckets() throws {
        let file = MemoryFile()
        var backend = try file.open()
        #expect(backend.changes == 1)
        try backend.commit(to: file)
        let root = try file.version().root
        for bucket in BackendBucket.allCases { #expect(try root.bucket(bucket.name.view) != nil, "\(bucket)") }
        #expect(try file.open().changes == 0)
        withExtendedLifetime(file) {}
    }

    @Test("a value outside the buckets is corruption")
    func valueOutsideBuckets() throws {
        let file = MemoryFile()
        defer { withExtendedLifetime(file) {} }
        var tree = try BoltFile(mapping: file.image.view, fileLength: file.length)
        try tree.put(key.view, value.view, in: .root)
        do throws(BackendError) {
            let backend = try Backend(tree)
            Issue.record("the database was opened with \(backend.changes) changes")
        } catch {
            #expect(error == .valueOutsideBuckets)
        }
    }

    @Test("a batch is readable at once, and commits 100 ms after its first change or at 10,000 changes")
    func commitIntervalAndLimit() throws {
        let file = MemoryFile()
        var backend = try file.open()
        try backend.commit(to: file)
        #expect(try backend.commitIfDue(nowMilliseconds: 0) == nil)
        try backend.put(key.view, value.view, in: .key)
        #expect(try backend.get(key.view, in: .key) == value.view)
        #expect(try backend.commitIfDue(nowMilliseconds: 1000) == nil)
        #expect(backend.nextCommitMilliseconds == 1100)
        #expect(try backend.commitIfDue(nowMilliseconds: 1099) == nil)
        let first = try #require(try backend.commitIfDue(nowMilliseconds: 1100))
        file.execute(first)
        backend.becameDurable(first.transaction)
        for number in 0..<10_000 {
            #expect(try backend.commitIfDue(nowMilliseconds: 2000) == nil)
            let numberedKey = ByteSlice(utf8: "key \(number)")
            try backend.put(numberedKey.view, value.view, in: .key)
        }
        let second = try #require(try backend.commitIfDue(nowMilliseconds: 2000))
        file.execute(second)
        backend.becameDurable(second.transaction)
        #expect(backend.nextCommitMilliseconds == nil)
        withExtendedLifetime(file) {}
    }

    @Test("the applied index becomes durable together with the data")
    func appliedTogether() throws {
        let file = MemoryFile()
        var backend = try file.open()
        try backend.commit(to: file)
        try backend.put(key.view, value.view, in: .key)
        backend.setApplied(7, term: 2)
        backend.setConfState(ConfState(voters: [11_810_759_541_557_361_439], learners: [77]))
        let batch = try #require(try backend.commit())
        // The database changes again before the batch is written.
        let later: ByteSlice = "later"
        try backend.put(later.view, value.view, in: .key)
        backend.setApplied(8, term: 2)
        #expect(backend.durableApplied.index == 0)
        let before = try file.open()
        #expect(before.applied == AppliedState())
        #expect(try before.get(key.view, in: .key) == nil)

        file.execute(batch)
        backend.becameDurable(batch.transaction)
        #expect(backend.durableApplied.index == 7)
        let after = try file.open()
        #expect(after.applied.index == 7)
        #expect(after.applied.term == 2)
        #expect(after.applied.confState?.learners == [77])
        #expect(try after.get(key.view, in: .key) == value.view)
        #expect(try after.get(later.view, in: .key) == nil)
        let text: ByteSlice = "{\"voters\":[11810759541557361439],\"learners\":[77],\"auto_leave\":false}"
        let confState: ByteSlice = "confState"
        #expect(try after.get(confState.view, in: .meta) == text.view)
        withExtendedLifetime(file) {}
    }

    @Test("a changed applied index can be committed alone, and is written only once")
    func indexAlone() throws {
        let file = MemoryFile()
        var backend = try file.open()
        try backend.commit(to: file)
        backend.setApplied(5, term: 1)
        #expect(try backend.commitIfDue(nowMilliseconds: 1 << 40) == nil)
        try backend.commit(to: file)
        #expect(try file.open().applied.index == 5)
        #expect(try backend.commit() == nil)
        withExtendedLifetime(file) {}
    }

    @Test("at most two batches are written at a time")
    func atMostTwoBatchesInFlight() throws {
        let file = MemoryFile()
        var backend = try file.open()
        try backend.commit(to: file)
        var waiting: [PageBatch] = []
        for now in 0..<50 as Range<Int64> {
            let leaseKey = ByteSlice(utf8: "\(now)")
            try backend.put(leaseKey.view, value.view, in: .lease)
            if let batch = try backend.commitIfDue(nowMilliseconds: now * 200) { waiting.append(batch) }
        }
        #expect(waiting.count == 2)
        for batch in waiting {
            file.execute(batch)
            backend.becameDurable(batch.transaction)
        }
        try backend.commit(to: file)
        let lease = BackendBucket.lease.name
        #expect(try #require(try file.version().root.bucket(lease.view)).count() == 50)
        withExtendedLifetime(file) {}
    }

    @Test("`durableApplied` is what a restart would find, with any number of batches in flight")
    func durableIndex() throws {
        let file = MemoryFile()
        var backend = try file.open()
        var waiting: [PageBatch] = []
        var inFlight: Set<Int> = []

        // Start batches more often than we finish them, so that the number in flight varies.
        for index in 1...60 as ClosedRange<UInt64> {
            backend.setApplied(LogIndex(rawValue: index), term: 1)
            if waiting.count < 2, index % 5 != 0, let batch = try backend.commit() { waiting.append(batch) }
            inFlight.insert(waiting.count)
            if index % 3 == 0, !waiting.isEmpty {
                let batch = waiting.removeFirst()
                file.execute(batch)
                backend.becameDurable(batch.transaction)
            }
            #expect(try file.open().applied == backend.durableApplied)
        }
        #expect(inFlight.contains(2) && backend.durableApplied.index > 50)
        withExtendedLifetime(file) {}
    }

    @Test("deleting a missing key reports that, and doesn't start a batch")
    func missingKey() throws {
        var backend = try MemoryFile().open()
        let before = backend.changes
        #expect(try backend.delete(key.view, in: .key) == false)
        #expect(backend.changes == before)
    }

    @Test("the server's hash ignores the key `term` in the `meta` bucket, but not in other buckets")
    func skippedKeys() throws {
        func hash(_ value: ByteSlice, in bucket: BackendBucket) throws -> UInt32 {
            let file = MemoryFile()
            defer { withExtendedLifetime(file) {} }
            var backend = try file.open()
            let key: ByteSlice = "term"
            try backend.put(key.view, value.view, in: bucket)
            try backend.commit(to: file)
            var hash = try DatabaseHash(of: try file.version(), .server)
            try hash.finish()
            return hash.hash
        }
        for bucket in [BackendBucket.meta, .authUsers, .key] {
            let isSkipped = try hash("1", in: bucket) == hash("2", in: bucket)
            #expect(isSkipped == (bucket == .meta), "\(bucket)")
        }
    }

    @Test("the stored configuration may have null for an empty list")
    func nullList() throws {
        let file = MemoryFile()
        var backend = try file.open()
        let key: ByteSlice = "confState"
        let json: ByteSlice = #"{"voters":[1],"learners":null}"#
        try backend.put(key.view, json.view, in: .meta)
        try backend.commit(to: file)
        #expect(try file.open().applied.confState == ConfState(voters: [1]))
    }

    @Test("the applied index cannot decrease")
    func decreasingAppliedIndexTraps() async {
        await #expect(processExitsWith: .failure) {
            let file = MemoryFile()
            var backend = try file.open()
            backend.setApplied(5, term: 1)
            backend.setApplied(4, term: 1)
        }
    }

    @Test(
        "a corrupt value in the `meta` bucket prevents startup, and the error suggests a restore",
        arguments: ["consistent_index", "term", "confState"])
    func corruptMetaValueFailsOpen(name: String) throws {
        let file = MemoryFile()
        var backend = try file.open()
        let key = ByteSlice(utf8: name)
        let bad = ByteSlice(utf8: "[1]")
        try backend.put(key.view, bad.view, in: .meta)
        try backend.commit(to: file)
        #expect {
            _ = try file.open()
        } throws: { error in
            "\(error)".contains(name) && "\(error)".contains("Restore")
        }
    }
}
