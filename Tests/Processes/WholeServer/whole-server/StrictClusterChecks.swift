// StrictClusterChecks.swift: checks a member's status reports, metrics, membership changes and leadership transfers.
//
// These checks run at the end of a simulation, when the faults are over and ours is the only client. That lets them be
// strict, since every call has exactly one right answer (StrictChecker.swift). They talk to one randomly chosen
// member, `server`, which may be the leader or a follower:
//
//     expect(request)                   sends the request, which must succeed, and returns the response
//     expect(request, fails: error)     sends the request, which must fail with exactly this error
//     require(condition, message)       fails the run unless the condition holds
//
// READ NEXT  StrictAuthChecks.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import SimulatedKernel
import Simulator

extension StrictChecker {
    private static let unknownMember = MemberID(rawValue: 7)
    private static let defaultQuotaBytes: Int64 = 2 << 30

    // MARK: - Status

    /// Checks what the member reports about itself and the cluster.
    func checkReports() {
        checkStatus()
        checkMemberList()
        checkDowngradeValidation()
        let hasHashRevision = expect(HashKVRequest()).hashRevision != .zero
        require(hasHashRevision == isAfterVersion35, "only versions after 3.5 report the revision of a hash")
    }

    /// The version that this run's flags give the cluster.
    private var clusterVersion: String {
        let prefix = "--cluster-version="
        guard let flag = run.optionalFlags.first(where: { $0.hasPrefix(prefix) }) else { return "3.7" }
        return String(flag.dropFirst(prefix.count))
    }

    private var isAfterVersion35: Bool { clusterVersion != "3.5" }

    /// Sends a write that changes nothing. The member only replies once it has applied it, along with all earlier ones.
    private func waitUntilCaughtUp() {
        expect(DeleteRangeRequest(key: "nothing"))
    }

    private func checkStatus() {
        // The history has one step per log index. The member must have applied the write that we add, and can't have
        // applied an entry that doesn't exist.
        let firstNewIndex = run.history.steps.count
        waitUntilCaughtUp()
        let status = expect(StatusRequest())
        let possibleIndexes = firstNewIndex..<run.history.steps.count
        guard possibleIndexes.contains(Int(status.raftAppliedIndex.rawValue)) else {
            fail(.readsAreCorrect, "\(server.name) reports an applied index outside of \(possibleIndexes): \(status)")
        }

        require(status.leader == leader.id, "the status names the wrong leader: \(status)")
        require(status.version.hasPrefix(clusterVersion), "the status has the wrong version: \(status)")
        require(status.dbSizeInUse > 0, "the status reports an empty database: \(status)")
        require(status.errors.isEmpty, "the status reports errors: \(status)")

        // A 3.5 cluster doesn't report its storage version or quota.
        let storageVersion = isAfterVersion35 ? "\(clusterVersion).0" : ""
        let quota = isAfterVersion35 ? Self.defaultQuotaBytes : 0
        require(status.storageVersion == storageVersion, "the status has the wrong storage version: \(status)")
        require(status.dbSizeQuota == quota, "the status has the wrong quota: \(status)")
    }

    private func checkMemberList() {
        let members = run.servers.sorted { $0.id < $1.id }.map {
            ClusterMember(id: $0.id, name: $0.name, peerURLs: [$0.peerURL], clientURLs: [$0.clientURL])
        }
        require(expect(MemberListRequest(linearizable: true)).members == members, "the list of members is wrong")
    }

    /// A cluster can only be downgraded to the previous version. None of these requests starts a downgrade.
    private func checkDowngradeValidation() {
        let previousVersion = ClusterVersion(clusterVersion)!.previous
        expect(DowngradeRequest(action: .validate, version: previousVersion.description))
        expect(DowngradeRequest(action: .enable, version: "3.1.0"), fails: .invalidDowngradeTarget)
        expect(DowngradeRequest(action: .enable, version: "three"), fails: .wrongDowngradeFormat)

        let unknownAction: Int32 = 9
        expect(DowngradeRequest(action: .unrecognized(unknownAction)), fails: .unknownMethod)

        // Only 3.5 treats it as an error to cancel a downgrade that isn't happening.
        if !isAfterVersion35 { expect(DowngradeRequest(action: .cancel), fails: .noDowngradeInProgress) }
    }

    // MARK: - Metrics

    /// Makes a known series of calls, and checks that each metric grows by exactly the right amount.
    func checkMetrics() {
        waitUntilCaughtUp()
        let before = readMetrics()

        let lease = expect(LeaseGrantRequest(ttl: 60)).id
        for _ in 0..<2 { expect(PutRequest(key: "counted", value: "abc")) }
        let unknownLease: LeaseID = 7
        expect(PutRequest(key: "nothing", lease: unknownLease), fails: .leaseNotFound)
        let deletes: [RequestOp] = ["counted", "nothing"].map {
            RequestOp(request: .requestDeleteRange(.init(key: $0)))
        }
        expect(TxnRequest(success: deletes))
        expect(RangeRequest(key: "counted"))
        expect(TxnRequest(success: [RequestOp(request: .requestRange(.init(key: "counted")))]))
        client.renew(lease)
        expect(LeaseRevokeRequest(id: lease))

        let increases: KeyValuePairs<Substring, Double> = [
            // Two puts succeed, with 10 bytes of key and value each, and one fails.
            "etcd_mvcc_put_total": 2,
            "etcd_debugging_mvcc_total_put_size_in_bytes": 20,
            #"etcd_server_apply_duration_seconds_count{op="Put",success="true",version="v3"}"#: 2,
            #"etcd_server_apply_duration_seconds_count{op="Put",success="false",version="v3"}"#: 1,
            // The transaction with two deletes counts as a transaction, but the read-only one only counts as a range.
            "etcd_mvcc_delete_total": 2,
            "etcd_mvcc_txn_total": 1,
            "etcd_mvcc_range_total": 2,
            // Every member counts the lease's grant and revocation, but only the leader counts its renewal.
            "etcd_debugging_lease_granted_total": 1,
            "etcd_debugging_lease_ttl_total_sum": 60,
            "etcd_debugging_lease_revoked_total": 1,
            "etcd_debugging_lease_renewed_total": server.isLeader ? 1 : 0,
        ]
        let after = readMetrics()
        for (name, expected) in increases {
            let increase = after[name, default: 0] - before[name, default: 0]
            require(increase == expected, "\(name) has grown by \(increase), not by \(expected)")
        }
        require(after["etcd_server_leader_changes_seen_total", default: 0] > 0, "no leader was counted")
    }

    /// Fetches /metrics and parses the "name value" lines of etcd's own metrics. The name includes the labels.
    private func readMetrics() -> [Substring: Double] {
        guard let connection = RawClient(run: run, server: server).dial() else {
            fail("\(server.name) refuses connections")
        }
        defer { connection.close() }
        let request = RawClient.request("/metrics", fields: "Connection: close\r\n")
        connection.send(ByteSlice(request), until: kernel.now + second)

        var metrics: [Substring: Double] = [:]
        let lines = connection.receiveAll().lossyText.utf8.split(separator: UInt8(ascii: "\n"))
        for line in lines where line.starts(with: "etcd_".utf8) {
            let words = line.split(separator: UInt8(ascii: " ")).map(Substring.init)
            let name = words[0]
            metrics[name] = Double(words[1])
        }
        return metrics
    }

    // MARK: - Membership

    /// Adds, updates and removes a learner that never starts, and checks that invalid changes are rejected on the way.
    func checkMembershipChanges() {
        let firstURLs = ["http://10.0.0.50:2380"]
        let secondURLs = ["http://10.0.0.51:2380"]

        // Add. This call needs retries, because a member only accepts it once its connections are five seconds old.
        let learner = client.callWithRetries(MemberAddRequest(peerURLs: firstURLs, isLearner: true))!.member!.id
        expect(MemberAddRequest(peerURLs: secondURLs, isLearner: true), fails: .tooManyLearners)
        expect(MemberAddRequest(peerURLs: firstURLs), fails: .peerURLExists)
        expect(MemberAddRequest(peerURLs: ["nowhere"]), fails: .badMemberURLs)

        // Update.
        expect(MemberUpdateRequest(id: learner, peerURLs: []), fails: .badMemberURLs)
        expect(MemberUpdateRequest(id: learner, peerURLs: [server.peerURL]), fails: .peerURLExists)
        expect(MemberUpdateRequest(id: Self.unknownMember, peerURLs: secondURLs), fails: .memberNotFound)
        expect(MemberUpdateRequest(id: learner, peerURLs: secondURLs))

        // Promote.
        expect(MemberPromoteRequest(id: learner), fails: .learnerNotReady)
        expect(MemberPromoteRequest(id: leader.id), fails: .memberNotLearner)
        expect(MemberPromoteRequest(id: Self.unknownMember), fails: .memberNotFound)

        // Remove, but never so that the cluster would lose quorum.
        expect(MemberRemoveRequest(id: Self.unknownMember), fails: .memberNotFound)
        if run.servers.count == 1 { expect(MemberRemoveRequest(id: server.id), fails: .notEnoughStartedMembers) }
        if run.servers.count == 3 { checkQuorumWithAbsentVoters() }

        // Some of the rejected changes are in the Raft log, because they could only be checked once they were
        // committed. In half the runs we restart the member, since replaying those entries must have no effect either.
        if chance(500) { restart() }
        let remaining = expect(MemberRemoveRequest(id: learner)).members
        require(remaining.count == run.servers.count, "the learner wasn't removed")
        expect(MemberRemoveRequest(id: learner), fails: .memberNotFound)
    }

    /// With three of five voters running, adding a sixth or removing a running one would lose quorum.
    private func checkQuorumWithAbsentVoters() {
        let fourth = expect(MemberAddRequest(peerURLs: ["http://10.0.0.60:2380"])).member!.id
        let fifth = expect(MemberAddRequest(peerURLs: ["http://10.0.0.61:2380"])).member!.id
        expect(MemberAddRequest(peerURLs: ["http://10.0.0.62:2380"]), fails: .notEnoughStartedMembers)
        expect(MemberRemoveRequest(id: server.id), fails: .notEnoughStartedMembers)
        expect(MemberRemoveRequest(id: fourth))
        expect(MemberRemoveRequest(id: fifth))
    }

    // MARK: - Leadership

    /// Checks leadership transfer, both on request and when the leader shuts down.
    func checkLeadershipTransfer() {
        // Only the leader accepts the request, and only for a known member. Use it to make our member the leader.
        let oldLeaderChecker = StrictChecker(of: leader, by: clusterOperator)
        oldLeaderChecker.expect(MoveLeaderRequest(targetID: Self.unknownMember), fails: .badLeaderTransferee)
        if !server.isLeader { expect(MoveLeaderRequest(targetID: server.id), fails: .notLeader) }
        oldLeaderChecker.expect(MoveLeaderRequest(targetID: server.id))
        require(server.isLeader, "the leadership wasn't transferred")
        expect(PutRequest(key: "a"))

        // When it gets SIGTERM, it must hand over to another member before it exits.
        guard run.servers.count > 1 else { return }
        clusterOperator.terminate(server)
        require(run.servers.contains(where: \.isLeader), "the leader stopped without transferring its leadership")

        // With one of three members down, removing another would lose quorum. Give the new leader time to notice.
        if run.servers.count == 3 {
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
