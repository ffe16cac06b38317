// RaisedRevisionTests.swift: a restored snapshot that continues at a higher revision. test_backup_and_restore.py
// compares the hashes with those of etcd.

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Testing

@Suite struct RaisedRevisionTests {
    @Test("bumping the revision compacts older ones, and leaves a record that's persisted and hashed like a key")
    func bumpSurvivesCompactionAndRestart() throws {
        let fixture = try Fixture()
        try fixture.put("a", "1")
        try fixture.put("b", "2")
        try fixture.delete("a")
        // The three writes have brought the store to revision 4.
        #expect(try Store.bumpRevision(by: 100, in: &fixture.backend) == 104)
        try fixture.commit()

        let restored = try fixture.restarted()
        #expect(restored.store.revision == 104)
        #expect(restored.store.keyCount == 2)
        #expect(try rejection { _ = try restored.range(RangeRequest(key: "b", revision: 4)) } == .compacted)
        let before = try restored.hash()
        while restored.store.isCompacting { try restored.compactionStep() }
        #expect(try restored.hash() == before)
        #expect(before.hash == (try hashOfEverything(in: restored.backend)))
        #expect(try restored.range(RangeRequest(key: "\0", rangeEnd: "\0")).kvs.map(\.key) == ["b"])

        try restored.commit()
        let later = try restored.restarted()
        #expect(try later.hash() == before)
        #expect(try later.put("c", "3").header?.revision == 105)
    }

    /// Recomputes HashKV as a CRC over the bucket's name and all its records. After the compaction, only two are
    /// left: the put of b, and the record that bumped the revision.
    private func hashOfEverything(in backend: borrowing Backend) throws -> UInt32 {
        var cursor = try backend.tree(.key).cursor()
        var hash = CRC32C.checksum("key")
        var count = 0
        try cursor.first()
        while cursor.isValid {
            hash = CRC32C.checksum(cursor.value, continuing: CRC32C.checksum(cursor.key, continuing: hash))
            count += 1
            try cursor.next()
        }
        #expect(count == 2)
        return hash
    }
}
