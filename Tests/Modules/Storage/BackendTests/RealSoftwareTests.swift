// RealSoftwareTests.swift: etcd and its tools read the files that we write.

import Backend
import BoltFile
import Bytes
import Foundation
import Identifiers
import JSON
import RandomGenerator
import ServerProcess
import TestSupport
import Testing
import Work

extension MemoryFile {
    func save(to url: URL) throws { try Data(image[0..<length].array).write(to: url) }
}

@Suite("Real etcd and its tools", .needsOtherPrograms)
struct RealSoftwareTests {
    /// Random changes in etcd's buckets: revisions in ascending order, of which some are deleted again as by a
    /// compaction, values of several pages, and small buckets that change.
    private func writeRandomHistory(_ backend: inout Backend, _ file: MemoryFile, seed: UInt64, from first: Int64)
        throws
    {
        var random = RandomGenerator(seed: seed)
        var revision = first
        for _ in 0..<6 {
            for _ in 0..<400 {
                try put(&backend, revision, valueBytes: random.roll(40) == 0 ? random.roll(20_000) : random.roll(300))
                revision += 1
            }
            for _ in 0..<300 {
                let old = revisionKey(first + Int64(random.roll(Int(revision - first - 1))))
                try backend.delete(old.view, in: .key)
            }
            for lease in 0..<UInt64(random.roll(60)) {
                var key = ByteBuffer(capacity: 8)
                key.append(bigEndian: lease)
                try backend.put(key.view, key.view, in: .lease)
            }
            try backend.commit(to: file)
        }
    }

    /// Stores an encoded mvccpb.KeyValue for a key that was created at this revision.
    private func put(_ backend: inout Backend, _ revision: Int64, valueBytes: Int) throws {
        var value = ByteBuffer()
        let name = ByteSlice(utf8: "ours/\(revision)")

        // The protobuf tags are 0x0A for the key, 0x10 and 0x18 for the create and mod revisions, 0x20 for the version
        // and 0x2A for the value.
        value.append(UInt8(0x0A))
        value.append(varint: UInt64(name.count))
        value.append(name)
        for field in [UInt8(0x10), 0x18] {
            value.append(field)
            value.append(varint: UInt64(revision))
        }
        value.append(UInt8(0x20))
        value.append(UInt8(1))
        value.append(UInt8(0x2A))
        value.append(varint: UInt64(valueBytes))
        value.append([UInt8](repeating: UInt8(ascii: "v"), count: valueBytes))
        let key = revisionKey(revision)
        try backend.put(key.view, value.view, in: .key)
    }

    private func revisionKey(_ revision: Int64) -> ByteSlice {
        var key = ByteBuffer(capacity: 17)
        key.append(bigEndian: revision)
        key.append(UInt8(ascii: "_"))
        key.append(bigEndian: Int64(0))
        return key.slice()
    }

    @Test("etcdutl accepts our files and computes the same hash", arguments: [1, 2, 3] as [UInt64])
    func etcdutlComputesSameHash(seed: UInt64) throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let file = MemoryFile()
        var backend = try file.open()
        try writeRandomHistory(&backend, file, seed: seed, from: 2)
        // Add a bucket inside another one, which etcd never does.
        var plain = try BoltFile(mapping: file.image.view, fileLength: file.length)
        let outer: ByteSlice = "nested"
        let inner: ByteSlice = "inner"
        let parent = try plain.createBucket(outer.view)
        let child = try plain.createBucket(inner.view, in: parent)
        for number in 0..<500 {
            let key = ByteSlice(utf8: "\(number)")
            try plain.put(key.view, key.view, in: child)
            try plain.put(key.view, outer.view, in: parent)
        }
        if let batch = try plain.freeze() {
            file.execute(batch)
            plain.becameDurable(batch.transaction)
        }
        let version = try file.version()
        #expect(version.check() == [])
        let path = directory.url.appendingPathComponent("db")
        try file.save(to: path)
        let utility = InstalledEtcd.reference.etcdutl
        let result = try runCommand([utility, "snapshot", "status", path.path, "-w", "json"]).checked()
        let output = ByteSlice(utf8: result.text)
        let status = try JSONValue(parsing: output.view)
        var hash = try DatabaseHash(of: version, .file)
        try hash.finish()
        #expect(status["hash"]?.integer() == hash.hash)
        #expect(status["revision"]?.integer() == hash.revision.rawValue)
        #expect(status["totalKey"]?.integer() == hash.keyCount)
        #expect(status["totalSize"]?.integer() == version.byteCount)
        withExtendedLifetime(file) {}
    }

    @Test("a real etcd starts with a database that we wrote, and we can read what it adds")
    func etcdRunsOnOurDatabase() throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let golden = checkout.appendingPathComponent("Tests/Modules/Storage/Golden/MinimalDataDirectory")
        let member = directory.url.appendingPathComponent("data/member")
        try FileManager.default.createDirectory(atPath: directory["data"], withIntermediateDirectories: true)
        try FileManager.default.copyItem(at: golden, to: member)
        let database = member.appendingPathComponent("snap/db")
        // Defragment the database with our own writer, and then add some keys.
        let file = MemoryFile(ByteSlice([UInt8](try Data(contentsOf: database))))
        var backend = try file.open()
        var defragmentation = Defragmentation()
        var slice = Budget(1000)
        while try backend.defragment(&defragmentation, &slice) != .finished {
            slice = Budget(1000)
            if defragmentation.pause == .forCommit { try backend.commit(to: file) }
        }
        let keysBefore = try liveKeys(backend)
        #expect(backend.applied.index == 100)

        // Add 600 keys of varying sizes, at revisions 63 to 662.
        for revision in 63..<663 as Range<Int64> { try put(&backend, revision, valueBytes: Int(revision) * 7 % 9000) }
        try backend.commit(to: file)
        #expect(try file.version().check() == [])
        try file.save(to: database)

        // The log in that directory contains three more puts, which the server applies at startup.
        let server = try ServerProcess(InstalledEtcd.reference.server, in: directory, name: "c1")
        let reply = try server.post("/v3/kv/range", "{\"key\":\"AA==\",\"range_end\":\"AA==\",\"count_only\":true}")
        #expect(reply["count"]?.string == "\(keysBefore + 600 + 3)")
        // Our last revision, 662, plus those three puts.
        #expect(reply["header"]?["revision"]?.string == "665")
        let one = try server.post("/v3/kv/range", "{\"key\":\"\(Data("ours/100".utf8).base64EncodedString())\"}")

        // The value written at revision 100 has 700 bytes.
        let base64Length = (700 + 2) / 3 * 4
        #expect(one["kvs"]?.elements?.first?["value"]?.string?.count == base64Length)
        for number in 0..<50 {
            let key = Data("theirs/\(number)".utf8).base64EncodedString()
            _ = try server.post("/v3/kv/put", "{\"key\":\"\(key)\",\"value\":\"\(key)\"}")
        }
        server.stop()

        let after = MemoryFile(ByteSlice([UInt8](try Data(contentsOf: database))))
        #expect(try after.version().check() == [])
        let reopened = try after.open()
        // etcd has applied the three puts after entry 100, and then its own entries.
        #expect(reopened.applied.index > 103)
        #expect(try liveKeys(reopened) == keysBefore + 600 + 3 + 50)
        withExtendedLifetime((file, after)) {}
    }

    /// The number of keys that exist, determined from the puts and deletions in the history.
    private func liveKeys(_ backend: borrowing Backend) throws -> Int {
        var alive: Set<[UInt8]> = []
        var cursor = try backend.tree(.key).cursor()
        var hasRecord = try cursor.first()
        while hasRecord {
            // A record starts with a tag, a one-byte length and the key. A revision has 17 bytes, or 18 for a
            // tombstone.
            let name = cursor.value[2..<(2 + Int(cursor.value[1]))].array
            if cursor.key.count == 18 { alive.remove(name) } else { alive.insert(name) }
            hasRecord = try cursor.next()
        }
        return alive.count
    }
}

extension ServerProcess {
    fileprivate func post(_ path: String, _ body: String) throws -> JSONValue {
        let reply = ByteSlice(utf8: try curl(path, "-d", body))
        return try JSONValue(parsing: reply.view)
    }
}
