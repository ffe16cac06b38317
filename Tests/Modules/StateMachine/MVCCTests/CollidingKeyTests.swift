// CollidingKeyTests.swift: keys that someone who knows the hash seed has chosen to collide.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Testing

@Suite struct CollidingKeyTests {
    /// A 16-byte key whose second half cancels the hash state that its first half produces (Fingerprint.swift).
    private func collidingKey(_ number: UInt64, seed: UInt64) -> ByteSlice {
        let start = seed ^ 16 &* 0x9E37_79B9_7F4A_7C15
        let product = (start ^ number).multipliedFullWidth(by: 0xA24B_AED4_963E_E407)
        var key = ByteBuffer()
        key.append(littleEndian: number)
        key.append(littleEndian: product.high ^ product.low)
        return key.slice()
    }

    @Test("more keys with the same hash than a table holds can be written, restored and compacted away")
    func sameHash() throws {
        let first = try Fixture()
        let seed = first.store.seed
        let keys = (0..<800).map { collidingKey($0, seed: seed) }
        try #require(Set(keys.map { $0.view.fingerprint(seed: seed) }).count == 1)
        for key in keys { try first.put(PutRequest(key: key, value: key)) }
        try first.commit()

        let fixture = try first.restarted()
        for key in keys {
            #expect(try fixture.range(RangeRequest(key: key)).kvs.map(\.value) == [key])
            try fixture.delete(DeleteRangeRequest(key: key))
        }
        try fixture.put("other", "1")
        try fixture.compact(fixture.store.revision.rawValue)
        #expect(fixture.store.keyCount == 1)
        try fixture.put(PutRequest(key: keys[799]))
        #expect(try fixture.range(RangeRequest(key: keys[799])).kvs.map(\.version) == [1])
    }
}
