// CorruptHistoryTests.swift: a member stops rather than serve or store a history that etcd would never write.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Testing

@Suite("Corrupt histories")
struct CorruptHistoryTests {
    /// Encodes a revision as a database key. The defaults are valid, and so is the `mark` "t", for a tombstone.
    private func revision(main: Int64 = 2, separator: ByteSlice = "_", sub: Int64 = 0, mark: ByteSlice = "")
        -> ByteSlice
    {
        var key = ByteBuffer()
        key.append(bigEndian: main)
        key.append(separator)
        key.append(bigEndian: sub)
        key.append(mark)
        return key.slice()
    }

    @Test("a store doesn't open if a record is malformed, since it could lose a key or bring a deleted one back")
    func refusesMalformedRecords() throws {
        let put = KeyValue(key: "a", createRevision: 2, modRevision: 2, version: 1).encoded()
        let tombstone = KeyValue(key: "a").encoded()
        let records: [(key: ByteSlice, value: ByteSlice, problem: String)] = [
            (revision(mark: "tt"), put, "is not a revision"),
            (revision(mark: "x"), tombstone, "is not a revision"),
            (revision(separator: "-"), put, "is not a revision"),
            (revision(main: -2), put, "is not a revision"),
            (revision(sub: -1), put, "is not a revision"),
            (revision(sub: 1 << 30), put, "is not a revision"),
            (revision(), KeyValue(version: 1).encoded(), "its key has 0 bytes"),
            (revision(mark: "t"), ByteSlice(), "its key has 0 bytes"),
            (revision(mark: "t"), put, "its version is 1"),
            (revision(), tombstone, "its version is 0"),
        ]
        for (key, value, problem) in records {
            let fixture = try Fixture()
            try fixture.backend.put(key.view, value.view, in: .key)
            try fixture.commit()
            let error = #expect(throws: StoreError.self, "\(key.view.hex) was accepted") { _ = try fixture.restarted() }
            #expect(error?.description.contains(problem) == true)
        }
    }

    @Test("a log entry with an empty key isn't stored, or the database could never be opened again")
    func emptyKey() throws {
        let fixture = try Fixture()
        #expect(throws: StoreError.impossibleKey(bytes: 0)) { try fixture.put("", "1") }
    }
}
