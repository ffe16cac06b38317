// LeasesTests.swift: leases and their keys, as entries of the log change them.

import Apply
import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Testing

@Suite("Leases in the state machine")
struct LeasesTests {
    typealias Rig = StateMachineTests.Rig

    private func grant(_ id: LeaseID, ttl: Int64 = 10) -> InternalRaftRequest.Command {
        .leaseGrant(LeaseGrantRequest(ttl: ttl, id: id))
    }

    private func put(_ key: String, _ lease: LeaseID = .none) -> InternalRaftRequest.Command {
        .put(PutRequest(key: ByteSlice(utf8: key), value: "v", lease: lease))
    }

    private func revoke(_ id: LeaseID) -> InternalRaftRequest.Command { .leaseRevoke(LeaseRevokeRequest(id: id)) }

    /// The keys of a lease, in order.
    private func keys(_ rig: Rig, _ lease: LeaseID) -> [String] {
        rig.state.leases.keys(of: lease).map { rig.state.store.key($0).lossyText }.sorted()
    }

    @Test("a grant raises a short TTL to the minimum, and rejects a duplicate ID or a TTL over the maximum")
    func grantValidatesIDAndTTL() throws {
        let rig = try Rig()
        #expect(try rig.apply(grant(7, ttl: -5)) == "applied")
        #expect(try rig.apply(grant(8, ttl: 9_000_000_000)) == "applied")
        #expect(rig.state.leases[7]?.ttl == 2 && rig.state.leases[8]?.ttl == 9_000_000_000)
        #expect(try rig.apply(grant(7)) == "etcdserver: lease already exists")
        #expect(try rig.apply(grant(9, ttl: 9_000_000_001)) == "etcdserver: too large lease TTL")
        #expect(try rig.apply(grant(.none)) == "etcdserver: requested lease not found", "it would own unleased keys")
        #expect(try rig.apply(revoke(9)) == "etcdserver: requested lease not found")
        #expect(try rig.apply(revoke(0)) == "etcdserver: requested lease not found")
        #expect(rig.state.leases.ids == [7, 8] && rig.state.store.revision == 1)
    }

    @Test("Leases-L2: a key belongs to the lease of its last put, until it is deleted")
    func keyFollowsLeaseOfLastPut() throws {
        let rig = try Rig()
        for id in [7, 9] as [LeaseID] { _ = try rig.apply(grant(id)) }
        for key in ["a", "b", "c", "d"] { #expect(try rig.apply(put(key, 7)) == "applied") }
        #expect(try rig.apply(put("b", 9)) == "applied")
        #expect(try rig.apply(put("c")) == "applied")
        #expect(try rig.apply(put("d", 8)) == "etcdserver: requested lease not found")
        #expect(keys(rig, 7) == ["a", "d"] && keys(rig, 9) == ["b"])
        // A put with `ignoreLease` leaves the key attached to its current lease.
        #expect(try rig.apply(.put(PutRequest(key: "b", value: "2", ignoreLease: true))) == "applied")
        #expect(try rig.apply(.deleteRange(DeleteRangeRequest(key: "a", rangeEnd: "b"))) == "applied")
        #expect(keys(rig, 7) == ["d"] && keys(rig, 9) == ["b"])
        let moves = TxnRequest(success: [
            RequestOp(request: .requestPut(PutRequest(key: "e", lease: 9))),
            RequestOp(request: .requestPut(PutRequest(key: "d", lease: 9))),
        ])
        #expect(try rig.apply(.txn(moves)) == "applied")
        #expect(keys(rig, 7) == [] && keys(rig, 9) == ["b", "d", "e"])
        #expect(rig.state.leases.attachedCount == 3)
    }

    @Test("a revocation deletes the lease's keys in one revision, in the order of the keys")
    func revocationDeletesKeysInOneRevision() throws {
        let rig = try Rig()
        _ = try rig.apply(grant(7))
        for key in ["b", "c", "a"] { _ = try rig.apply(put(key, 7)) }
        _ = try rig.apply(put("kept"))
        #expect(try rig.apply(revoke(7)) == "applied")
        #expect(rig.state.store.revision == 6)
        #expect(rig.state.store.changes.map { rig.state.store.key(of: $0).lossyText } == ["a", "b", "c"])
        #expect(rig.state.leases.count == 0 && rig.state.leases.attachedCount == 0)
        // A lease without keys creates no revision.
        _ = try rig.apply(grant(7))
        #expect(try rig.apply(revoke(7)) == "applied")
        #expect(rig.state.store.revision == 6)
    }

    @Test("Leases-L1: a restart restores the leases and their keys")
    func restartRestoresLeases() throws {
        let rig = try Rig()
        for id in [7, 8, -9] as [LeaseID] { _ = try rig.apply(grant(id, ttl: 60)) }
        for key in ["a", "b", "c"] { _ = try rig.apply(put(key, key == "c" ? -9 : 7)) }
        _ = try rig.apply(put("b"))
        _ = try rig.apply(revoke(8))
        let checkpoint = LeaseCheckpointRequest(checkpoints: [
            LeaseCheckpoint(id: 7, remainingTTL: 33), LeaseCheckpoint(id: 1234, remainingTTL: 5),
        ])
        #expect(try rig.apply(.leaseCheckpoint(checkpoint)) == "applied")
        #expect(rig.state.leases[7]?.checkpointedTTL == 33)
        try rig.commit()
        _ = try rig.apply(put("d", 7))
        try rig.reopen()
        #expect(rig.state.leases.ids == [-9, 7] && rig.state.leases[7]?.ttl == 60)
        #expect(keys(rig, 7) == ["a"] && keys(rig, -9) == ["c"])
        // Checkpoints aren't persisted by default, so the restart has lost this one.
        #expect(rig.state.leases[7]?.checkpointedTTL == 0)
        rig.lastIndex = rig.state.backend.applied.index.rawValue
        #expect(try rig.apply(revoke(7)) == "applied")
        #expect(rig.state.store.changes.count == 1)
    }

    @Test("Leases-L1: a lease that's stored under another ID is corruption, since revoking it wouldn't delete it")
    func misplacedLease() throws {
        let rig = try Rig()
        let key = ByteSlice([0, 0, 0, 0, 0, 0, 0, 8])
        let lease = StoredLease(id: 7, ttl: 10).encoded()
        try rig.state.backend.put(key.view, lease.view, in: .lease)
        try rig.commit()
        #expect(throws: StopReason.self) { try rig.reopen() }
    }
}
