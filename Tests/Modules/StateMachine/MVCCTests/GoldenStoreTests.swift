// GoldenStoreTests.swift: reading histories that etcd wrote.
//
// Golden/history-VERSION.json contains the responses of that version for the database Golden/Bolt/etcd-VERSION.db,
// which has two compactions, leases and deletions: HashKV at several revisions, and complete ranges.
// Golden/hashkv-worked.json is a small history, with the hash that etcd 3.5.1 computed at each revision.

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Foundation
import Identifiers
import JSON
import MVCC
import Testing

@Suite("Histories written by etcd")
struct GoldenStoreTests {
    private static let directory = URL(fileURLWithPath: #filePath).deletingLastPathComponent()

    private func bytes(_ path: String) throws -> ByteSlice {
        ByteSlice([UInt8](try Data(contentsOf: Self.directory.appendingPathComponent(path))))
    }

    private func json(_ path: String) throws -> JSONValue {
        let text = try bytes(path)
        return try JSONValue(parsing: text.view)
    }

    private func base64(_ value: JSONValue?) -> ByteSlice {
        guard let text = value?.string, !text.isEmpty else { return ByteSlice() }
        return (try? Base64.decode(ByteSlice(utf8: text))) ?? ByteSlice()
    }

    @Test(
        "a database written by etcd gives the same hashes and ranges as it did in etcd",
        arguments: ["3.5.1", "3.4.23", "3.6.14"])
    func hashesAndRangesMatchEtcd(version: String) throws {
        let fixture = try Fixture(MemoryFile(try bytes("../../Storage/Golden/Bolt/etcd-\(version).db")))
        let expect = try json("Golden/history-\(version).json")
        #expect(fixture.store.revision.rawValue == expect["current_revision"]?.integer())
        #expect(fixture.store.compacted.rawValue == expect["compact_revision"]?.integer())
        #expect(!fixture.store.isCompacting && fixture.store.check() == nil)
        let hashes = try #require(expect["hashkv_final"]?.elements)
        #expect(hashes.count >= 5)
        for hash in hashes {
            let at: Int64 = try #require(hash["rev"]?.integer())
            let actual = try fixture.hash(at, budget: 50)
            #expect(actual.hash == hash["hash"]?.integer(), "at \(at)")
            #expect(actual.compacted == hash["compact_revision"]?.integer(), "at \(at)")
        }
        for range in try #require(expect["range_all"]?.elements) {
            let at: Int64 = try #require(range["revision"]?.integer())
            let request = RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]), revision: Revision(rawValue: at))
            let actual = try fixture.range(request, budget: 33)
            let expected = try #require(range["kvs"]?.elements).map { keyValue in
                KeyValue(
                    key: base64(keyValue["key"]),
                    createRevision: Revision(rawValue: keyValue["create_revision"]?.integer() ?? 0),
                    modRevision: Revision(rawValue: keyValue["mod_revision"]?.integer() ?? 0),
                    version: keyValue["version"]?.integer() ?? 0, value: base64(keyValue["value"]),
                    lease: LeaseID(rawValue: keyValue["lease"]?.integer() ?? 0))
            }
            #expect(actual.kvs == expected && actual.count == range["count"]?.integer(), "at \(at)")
            // Without values, the key-value pairs come from the index where possible, and otherwise from the file.
            var keysOnly = request
            keysOnly.keysOnly = true
            let withoutValues = expected.map { keyValue in
                var keyValue = keyValue
                keyValue.value = ByteSlice()
                return keyValue
            }
            #expect(try fixture.range(keysOnly).kvs == withoutValues, "at \(at)")
        }
    }

    @Test("a small history has the same hash as in etcd at every revision")
    func smallHistoryHashesMatchEtcd() throws {
        let expect = try json("Golden/hashkv-worked.json")
        let file = MemoryFile()
        var backend = try file.open()
        for record in try #require(expect["key_bucket"]?.elements) {
            let parts = (record.elements ?? []).map { ByteSlice([UInt8](hex: $0.string ?? "")) }
            let key = parts[0]
            let value = parts[1]
            try backend.put(key.view, value.view, in: .key)
        }
        if let batch = try backend.commit() {
            file.execute(batch)
            backend.becameDurable(batch.transaction)
        }
        let fixture = try Fixture(file)
        #expect(fixture.store.revision == 11)
        for revisionAndHash in try #require(expect["hashkv"]?.elements) {
            let at: Int64 = try #require(revisionAndHash.elements?[0].integer())
            let actual = try fixture.hash(at)
            #expect(actual.hash == revisionAndHash.elements?[1].integer() && actual.compacted == -1, "at \(at)")
        }
    }

    @Test("a compaction doesn't change the hash at the compacted revision")
    func compactionPreservesItsHash() throws {
        let fixture = try Fixture()
        for number in 0..<40 { try fixture.put("k\(number % 7)", "\(number)") }
        try fixture.delete("k3")
        let before = try fixture.hash(30)
        try fixture.compact(30)
        let after = try fixture.hash(30)
        #expect(after.hash == before.hash && after.compacted == -1)
        let next = try fixture.hash(40)
        #expect(next.compacted == 30)
        try fixture.compact(40)
        #expect(try fixture.hash(40) == next)
        #expect(try rejection { _ = try fixture.hash(39) } == .compacted)
        #expect(try rejection { _ = try fixture.hash(43) } == .futureRevision)
        // No revision is included in a hash up to -1, so this is the CRC of just the bucket's name.
        #expect(try fixture.hash(-1).hash == 1_084_519_789)
    }
}

extension [UInt8] {
    fileprivate init(hex: String) {
        let digits = Array<UInt8>(hex.utf8).map { Int(String(UnicodeScalar($0)), radix: 16) ?? 0 }
        self = stride(from: 0, to: digits.count, by: 2).map { (at: Int) -> UInt8 in
            let high: Int = digits[at] * 16
            return UInt8(high + digits[at + 1])
        }
    }
}
