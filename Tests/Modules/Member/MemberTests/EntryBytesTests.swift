// EntryBytesTests.swift: entries have the same encoding as in etcd.

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Membership
import Protobuf
import Raft
import RaftMessages
import Testing

@Suite("Log entry encoding")
struct EntryBytesTests {
    @Test("a put has the canonical encoding, whatever encoding the client has used")
    func putsAreEncodedCanonically() throws {
        let shell = try FirstStepsTests.ready()
        var requests: [PutRequest] = [PutRequest(key: "k000", value: "v0")]
        // Each of six bits controls one choice: value (1), previous value (2), ignore value (4), lease (8), negative or
        // large lease ID (16) and ignore lease (32).
        for bits in 0..<64 {
            var put = PutRequest(key: "key", value: bits & 1 == 0 ? "" : "some value", prevKV: bits & 2 != 0)
            // Together with a value or a lease, these options are rejected.
            put.ignoreValue = bits & 1 == 0 && bits & 4 != 0
            put.lease = bits & 8 == 0 ? .none : LeaseID(rawValue: bits & 16 == 0 ? -1 : 0x7000_0000_0000_0001)
            put.ignoreLease = bits & 8 == 0 && bits & 32 != 0
            requests.append(put)
        }
        for request in requests { shell.send(.put, request) }
        // The fields are in reverse order (4, 2, 1), and the varint for true takes two bytes instead of one.
        let noncanonical = ByteSlice([0x20, 0x81, 0x00, 0x12, 0x01, 0x76, 0x0a, 0x01, 0x6b])
        shell.member.request(.put, noncanonical.view, as: RequestID(rawValue: 5000), into: &shell.output)
        requests.append(PutRequest(key: "k", value: "v", prevKV: true))
        shell.turn()
        let entries = shell.writes.flatMap(\.entries)
        #expect(entries.count == requests.count)
        var previousID: UInt64 = 0
        for (entry, request) in zip(entries, requests) {
            let decoded = try InternalRaftRequest(decoding: entry.data)
            #expect(decoded.command == .put(request))
            let requestID = try #require(decoded.header?.id)
            #expect(
                entry.data
                    == InternalRaftRequest(command: .put(request), header: RequestHeader(id: requestID)).encoded())
            // Request IDs increase. The top 16 bits hold the member ID, the next 40 the start time (1 ms), and the low
            // 8 a counter.
            #expect(requestID >> 48 == 1 && requestID > previousID && (requestID & 0xFFFF_FFFF_FFFF) >> 8 == 1)
            previousID = requestID
        }
        // These bytes are from a WAL that etcd wrote: field 4 with the put of k000=v0, then the header's tag.
        #expect(
            entries[0].data.view.prefix(15).array.map { $0 }.starts(with: [
                0x22, 0x0a, 0x0a, 0x04, 0x6b, 0x30, 0x30, 0x30, 0x12, 0x02, 0x76, 0x30, 0xa2, 0x06,
            ]))
    }
}
