// Liveness.swift: checks that a cluster keeps up with a steady load over slow links.
//
// The other runs check liveness after the faults and the load have ended, and an idle cluster forgives a lot: even a
// follower that needs five snapshots gets there in the end. Here the writes and compactions never stop, and the seed
// picks links that are slow but fast enough for the load:
//
//     followers catch up         with one snapshot, even if their disk is slow too
//     renewed leases survive     when their client talks to a follower that's far from the leader
//     compactions finish         even if they're requested faster than a busy member completes them

import Apply
import Bytes
import EtcdAPI
import EtcdCaller
import GRPC
import Identifiers
import MVCC
import Member
import Protobuf
import Raft
import SimulatedKernel
import Simulator
import Synchronization

struct Liveness {
    private static let keyCount = 150

    private let run: Run
    private let clusterOperator: Operator
    private let leader: Server
    private let follower: Server

    /// Starts a three-member cluster with no optional features.
    init(_ run: Run) {
        // With tiny slices of work, compacting 150 keys takes as long as 40,000 keys would.
        let slices = ["threshold EtcdServer/MemberSettings.swift 2...1000": 4]
        SmallThresholds.current.withLock { $0 = SmallThresholds(fixed: slices) }
        run.hasUsers = false
        run.hasV2 = false
        run.optionalFlags = []
        run.entriesBetweenChecks = 100
        run.servers = (1...3).map { Server($0, of: run) }
        for server in run.servers { server.start() }
        self.run = run
        clusterOperator = Operator(run)
        clusterOperator.waitForCluster()
        leader = run.servers.first(where: \.isLeader)!
        follower = run.servers.first { !$0.isLeader }!
    }

    /// Starts the background load, runs the three checks and exits.
    func check() -> Never {
        let client = Client(run, of: [leader])
        for number in 0..<Self.keyCount {
            client.callWithRetries(PutRequest(key: ByteSlice(utf8: "k/\(number)"), value: .dots(10)))
        }

        // Add 1 MB of data, so a snapshot takes a second or more on the slow links.
        for number in 0..<4 {
            client.callWithRetries(PutRequest(key: ByteSlice(utf8: "big/\(number)"), value: .dots(250_000)))
        }

        // This write load is at most 50 KB/s.
        for _ in 0..<4 {
            repeatForever("writer", every: 20 * millisecond) { client in
                client.call(PutRequest(key: ByteSlice(utf8: "k/\(roll(0...9))"), value: .dots(200)))
            }
        }
        repeatForever("compactor", every: 500 * millisecond) { client in
            client.call(CompactionRequest(revision: client.history.model.keys.revision))
        }
        checkCatchingUp()
        checkLeases()
        checkCompactions()
        run.report()
    }

    private func repeatForever(_ name: String, every pause: Int, _ action: @escaping (Client) -> Void) {
        run.startClient(name) {
            let client = Client(run, of: [leader])
            while !client.pause(pause) { action(client) }
        }
    }

    private func limitLinks(delay: Int, bytesPerSecond: Int, while action: @escaping () -> Void) {
        kernel.log("links of \(follower.name): \(delay / millisecond) ms each way, \(bytesPerSecond) bytes/s")
        clusterOperator.degradeLinks(of: follower, while: action) {
            $0.delay = delay...delay
            $0.bytesPerSecond = bytesPerSecond
        }
    }

    /// Keeps a follower down until it needs a snapshot, then restarts it behind a slow link.
    private func checkCatchingUp() {
        kernel.kill(follower.process)
        kernel.sleep(2 * second)

        // Track the snapshots that the leader sends it, by index.
        var snapshots: Set<LogIndex> = []
        leader.stepObserver = { _ in
            let progress = leader.read { $0.raft.tracker.progress }?.first { $0.member == follower.id }
            if case .snapshot(let index)? = progress?.mode { snapshots.insert(index) }
            if snapshots.count > 1 { fail(.clusterRecovers, "\(follower.name) needs a second snapshot") }
        }
        limitLinks(delay: roll(1...15) * millisecond, bytesPerSecond: pick([200_000, 500_000, 1_000_000])) {
            let usual = exchange(&follower.machine.syncTime, with: pick([1_000...2_000, 200_000...200_000]))
            follower.start()

            // The log keeps growing, so count the follower as caught up when it's less than 500 ms behind.
            let hasCaughtUp = kernel.poll(upTo: 40 * second) {
                guard let applied = follower.read({ $0.applied }) else { return false }
                return run.history.steps[Int(applied.rawValue)].time > kernel.now - 500 * millisecond
            }
            if !hasCaughtUp { fail(.clusterRecovers, "\(follower.name) doesn't catch up") }
            follower.machine.syncTime = usual
        }
        leader.stepObserver = nil
        require(snapshots.count == 1, "the test is too easy: \(follower.name) needed no snapshot")
    }

    /// Renews 1,000 leases through a distant follower, three times per TTL. None may expire.
    private func checkLeases() {
        let ttl = 4
        let delay = roll(100...150) * millisecond
        let leases = (1...1_000).map { LeaseID(rawValue: $0) }
        let granter = Client(run, of: [leader])
        let holder = Client(run, of: [follower])
        var granted = 0
        for lease in leases { granter.etcd.call(LeaseGrantRequest(ttl: Int64(ttl), id: lease)) { _ in granted += 1 } }
        granter.pause(second) { granted == leases.count }

        limitLinks(delay: delay, bytesPerSecond: pick([500_000, 5_000_000])) {
            let renewals = leases.map { LeaseKeepAliveRequest(id: $0) }
            let stream = OpenStream("/etcdserverpb.Lease/LeaseKeepAlive", renewals[0], of: holder, sendsMore: true)
            for _ in 0..<5 {
                for renewal in renewals { stream.call.send(renewal) }
                holder.pause(ttl * second / 3)
            }
        }
        let lost = leases.count - run.history.model.leases.count
        if lost > 0 { fail(.leasesNeverExpireEarly, "\(lost) leases expired although they were renewed on time") }
    }

    /// Checks that every member finishes a compaction within three seconds under continuous writes.
    private func checkCompactions() {
        // A member only throttles a compaction if there are no gaps between writes, so this client doesn't wait.
        for server in run.servers { server.machine.syncTime = 50...200 }
        repeatForever("streamer", every: 3 * millisecond) { $0.etcd.call(PutRequest(key: "k/0")) { _ in } }
        kernel.sleep(second)

        let requested = run.history.model.keys.compacted
        require(requested > .zero, "the test is too easy: no compaction was requested")
        let areFinished = kernel.poll(upTo: 3 * second) {
            run.servers.allSatisfy { $0.has { !$0.isBusyWithJob && $0.state.store.finishedCompaction >= requested } }
        }
        if !areFinished { fail(.clusterRecovers, "the compaction at revision \(requested) doesn't finish") }
    }
}
