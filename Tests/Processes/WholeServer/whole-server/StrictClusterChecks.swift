// StrictClusterChecks.swift: strict checks of membership, leadership and status reports.
//
// READ NEXT  StrictAuthChecks.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import SimulatedKernel
import Simulation

extension StrictChecker {
    /// Checks the status, the member list and downgrade validation for the cluster's version.
    func status() {
        let before = run.history.steps.count
        expect(DeleteRangeRequest(key: "nothing"))
        let status = expect(StatusRequest())

        // A 3.5 cluster doesn't report its storage version, quota (2 GiB by default) or hash revision.
        let version = run.optionalFlags.first { $0.hasPrefix("--cluster-version") }?.suffix(3) ?? "3.7"
        let isAfterV35 = version != "3.5"
        guard (before..<run.history.steps.count).contains(Int(status.raftAppliedIndex.rawValue)),
            status.leader == leader.id, status.version.hasPrefix(version), status.dbSizeInUse > 0,
            status.errors.isEmpty,
            status.storageVersion == (isAfterV35 ? "\(version).0" : ""),
            status.dbSizeQuota == (isAfterV35 ? 2 << 30 : 0)
        else { fail(.readsAreCorrect, "after entry \(before), \(server.name) has the status \(status)") }
        let members = run.servers.sorted { $0.id < $1.id }.map {
            ClusterMember(id: $0.id, name: $0.name, peerURLs: [$0.peerURL], clientURLs: [$0.clientURL])
        }
        require(expect(MemberListRequest(linearizable: true)).members == members, "the list of members is wrong")
        require(
            (expect(HashKVRequest()).hashRevision != .zero) == isAfterV35, "a hash has the fields of another version")
        expect(DowngradeRequest(action: .validate, version: ClusterVersion(version)!.previous.description))
        expect(DowngradeRequest(action: .enable, version: "3.1.0"), fails: .invalidDowngradeTarget)
        expect(DowngradeRequest(action: .enable, version: "three"), fails: .wrongDowngradeFormat)
        expect(DowngradeRequest(action: .unrecognized(9)), fails: .unknownMethod)
        if !isAfterV35 { expect(DowngradeRequest(action: .cancel), fails: .noDowngradeInProgress) }
    }

    /// Makes a known series of calls, and checks that each metric grows by exactly the right amount.
    func metrics() {
        expect(DeleteRangeRequest(key: "nothing"))
        let before = readMetrics()
        let lease = expect(LeaseGrantRequest(ttl: 60)).id
        for _ in 0..<2 { expect(PutRequest(key: "counted", value: "abc")) }
        expect(PutRequest(key: "nothing", lease: 7), fails: .leaseNotFound)
        expect(
            TxnRequest(success: ["counted", "nothing"].map { RequestOp(request: .requestDeleteRange(.init(key: $0))) }))
        expect(RangeRequest(key: "counted"))
        expect(TxnRequest(success: [RequestOp(request: .requestRange(.init(key: "counted")))]))
        client.renew(lease)
        expect(LeaseRevokeRequest(id: lease))
        let after = readMetrics()
        require(after["etcd_server_leader_changes_seen_total", default: 0] > 0, "no leader was counted")

        // The two successful puts have 10 bytes of key and value each. Only the leader counts renewals.
        let increases: KeyValuePairs<Substring, Double> = [
            "etcd_mvcc_put_total": 2, "etcd_debugging_mvcc_total_put_size_in_bytes": 20, "etcd_mvcc_delete_total": 2,
            "etcd_mvcc_txn_total": 1, "etcd_mvcc_range_total": 2, "etcd_debugging_lease_granted_total": 1,
            "etcd_debugging_lease_ttl_total_sum": 60,
            "etcd_debugging_lease_revoked_total": 1, "etcd_debugging_lease_renewed_total": server.isLeader ? 1 : 0,
            #"etcd_server_apply_duration_seconds_count{op="Put",success="true",version="v3"}"#: 2,
            #"etcd_server_apply_duration_seconds_count{op="Put",success="false",version="v3"}"#: 1,
        ]
        for (name, expected) in increases {
            let increase = after[name, default: 0] - before[name, default: 0]
            require(increase == expected, "\(name) has grown by \(increase), not by \(expected)")
        }
    }

    /// Fetches /metrics and parses the "name value" lines of etcd's own metrics. The name includes the labels.
    private func readMetrics() -> [Substring: Double] {
        guard let connection = RawClient(run: run, server: server).dial() else {
            fail("\(server.name) does not listen")
        }
        defer { connection.close() }
        connection.send(
            ByteSlice(RawClient.request("/metrics", fields: "Connection: close\r\n")), until: kernel.now + second)
        let lines = connection.receiveAll().lossyText.utf8.split(separator: UInt8(ascii: "\n")).filter {
            $0.starts(with: "etcd_".utf8)
        }
        return lines.map { $0.split(separator: UInt8(ascii: " ")).map(Substring.init) }.reduce(into: [:]) {
            $0[$1[0]] = Double($1[1])
        }
    }

    /// Checks that invalid membership changes are rejected. Some of these errors come from a committed entry, which
    /// must have no effect in Raft, also when it is replayed.
    func members() {
        let unknown = MemberID(rawValue: 7)
        let unusedURLs = ["http://10.0.0.50:2380"]
        let otherURLs = ["http://10.0.0.51:2380"]
        // A member accepts an addition only when its connections are five seconds old.
        let learner = client.callWithRetries(MemberAddRequest(peerURLs: unusedURLs, isLearner: true))!.member!.id
        expect(MemberAddRequest(peerURLs: otherURLs, isLearner: true), fails: .tooManyLearners)
        expect(MemberAddRequest(peerURLs: unusedURLs), fails: .peerURLExists)
        expect(MemberAddRequest(peerURLs: ["nowhere"]), fails: .badMemberURLs)
        expect(MemberUpdateRequest(id: learner, peerURLs: []), fails: .badMemberURLs)
        expect(MemberUpdateRequest(id: learner, peerURLs: [server.peerURL]), fails: .peerURLExists)
        expect(MemberUpdateRequest(id: unknown, peerURLs: otherURLs), fails: .memberNotFound)
        expect(MemberUpdateRequest(id: learner, peerURLs: otherURLs))
        expect(MemberPromoteRequest(id: learner), fails: .learnerNotReady)
        expect(MemberPromoteRequest(id: leader.id), fails: .memberNotLearner)
        expect(MemberPromoteRequest(id: unknown), fails: .memberNotFound)
        expect(MemberRemoveRequest(id: unknown), fails: .memberNotFound)
        if run.servers.count == 1 { expect(MemberRemoveRequest(id: server.id), fails: .notEnoughStartedMembers) }
        if run.servers.count == 3 { absentVoters() }
        if chance(500) { restart() }
        require(expect(MemberRemoveRequest(id: learner)).members.count == run.servers.count, "a learner is not removed")
        expect(MemberRemoveRequest(id: learner), fails: .memberNotFound)
    }

    /// With three of five voters running, adding a sixth or removing a running one would lose the quorum.
    private func absentVoters() {
        let additions = (60...62).map { MemberAddRequest(peerURLs: ["http://10.0.0.\($0):2380"]) }
        let added = additions.prefix(2).map { expect($0).member!.id }
        expect(additions[2], fails: .notEnoughStartedMembers)
        expect(MemberRemoveRequest(id: server.id), fails: .notEnoughStartedMembers)
        for id in added { expect(MemberRemoveRequest(id: id)) }
    }

    /// Checks leadership transfer, both on request and when the leader shuts down.
    func leadership() {
        let old = StrictChecker(of: leader, by: clusterOperator)
        old.expect(MoveLeaderRequest(targetID: MemberID(rawValue: 7)), fails: .badLeaderTransferee)
        if !server.isLeader { expect(MoveLeaderRequest(targetID: server.id), fails: .notLeader) }
        old.expect(MoveLeaderRequest(targetID: server.id))
        require(server.isLeader, "the leadership has not moved")
        expect(PutRequest(key: "a"))
        guard run.servers.count > 1 else { return }
        clusterOperator.terminate(server)
        require(run.servers.contains(where: \.isLeader), "a leader has stopped without passing on its role")
        if run.servers.count == 3 {
            // With one of three members down, removing another would lose quorum.
            kernel.sleep(500 * millisecond)
            StrictChecker(of: leader, by: clusterOperator).expect(MemberRemoveRequest(id: leader.id), fails: .unhealthy)
        }
        restart()
    }

    private var leader: Server {
        guard let leader = run.servers.first(where: \.isLeader) else { fail(.clusterRecovers, "there is no leader") }
        return leader
    }
}
