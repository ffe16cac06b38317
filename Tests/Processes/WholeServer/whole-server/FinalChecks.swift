// FinalChecks.swift: the checks at the end of a run, when all faults have ended and all clients have finished.
//
//     the history      is the same on all members: they have the same hash
//     giving up        A client that leaves the queue of an election is removed from it.
//     leases           expire, now that no client renews them
//     a server         holds no socket, call, object or file for clients that are gone, and its memory has returned
//     SIGTERM          ends open streams and completes other calls, and the server leaves nothing open
//     a forced cluster has all data of the member that continues alone
//
// READ NEXT  StrictChecker.swift

import Apply
import Bytes
import Disk
import EtcdAPI
import EtcdCaller
import EventLoop
import GRPC
import HTTP
import Identifiers
import Member
import Protobuf
import Raft
import SimulatedKernel
import Simulator

extension Operator {
    /// Checks that the cluster has converged, and that the departed clients left nothing behind.
    func checkLeftovers() {
        if let proxy { kernel.kill(proxy) }
        if exchange(&run.hasUsers, with: false) {
            client.callWithRetries(AuthDisableRequest())
            reconnect()
        }
        RawClient(run: run, server: pick(servers)).requestPages(isLarge: run.hasLargeValues)
        checkGivingUp()
        let hasNoLeases = kernel.poll(upTo: 15 * second) {
            servers.allSatisfy { $0.has { !$0.isBusyWithJob && $0.state.leases.ids.isEmpty } }
        }
        require(hasNoLeases, "leases do not expire")
        checkHashes()
        client.etcd.close()
        waitUntilIdle()
    }

    /// Waits for every server to release what it held for clients, and reports a leak if one doesn't.
    func waitUntilIdle() {
        for server in servers {
            var held: String?
            // Connections of machines without power are reset after some seconds. Old files are deleted every 30 s.
            kernel.poll(upTo: 40 * second, every: 500 * millisecond) {
                held = server.leftover(comparedWith: idleObjects)
                return held == nil
            }
            if let held { fail("without clients, \(server.name) still has \(held)") }
        }
    }

    /// Shuts all members down gracefully. One run in five then tests disaster recovery.
    func stopCluster() {
        checkShutdown(of: pick(servers))
        for server in servers { terminate(server) }
        for server in servers { server.checkExit() }
        if chance(200) { forceNewCluster() }
    }

    /// Restarts one member with --force-new-cluster, and then once more without it. The member with the newest log has
    /// every committed entry, so the history simply continues.
    private func forceNewCluster() {
        let survivor = servers.max { ($0.log.synced.last.term, $0.durable) < ($1.log.synced.last.term, $1.durable) }!
        run.servers = [survivor]
        run.history.raft = Raft.ClusterChecker()
        for flags in [["--force-new-cluster"], []] {
            survivor.start(with: flags)
            waitForCluster()
            client = Client(run)
            client.callWithRetries(PutRequest(key: Client.lastKey, value: run.newValue()))
            require(run.history.model.members.ids == [survivor.id], "a forced cluster has other members")
            client.etcd.close()
            crash(survivor)
        }
    }

    /// Checks that all members have the same hash. A linearizable read makes each one catch up first.
    private func checkHashes() {
        client.callWithRetries(PutRequest(key: Client.lastKey))
        client.compact(leaving: 0)
        let hashes = servers.map { server in
            let client = Client(run, of: [server])
            defer { client.etcd.close() }
            client.callWithRetries(RangeRequest(key: Client.lastKey))
            return client.callWithRetries(HashKVRequest())?.hash
        }
        if Set(hashes).count > 1 { fail(.hashesAreEqual, "the members have the hashes \(hashes)") }
    }

    /// Checks that a candidate leaves an election when its connection closes.
    private func checkGivingUp() {
        let leases = [LeaseID(rawValue: 101), LeaseID(rawValue: 102)]
        for lease in leases { client.callWithRetries(LeaseGrantRequest(ttl: 60, id: lease), unless: .leaseExists) }
        let candidates = { [self] in client.call(RangeRequest(key: "last/", rangeEnd: "last0"))?.count }
        client.callWithRetries(CampaignRequest(name: "last", lease: leases[0]))

        // The first candidate has won. Queue a second one through the gateway ("bGFzdA==" is Base64 for "last").
        let connection = RawClient(run: run, server: pick(servers)).dial()
        let request = RawClient.request("/v3/election/campaign", #"{"name":"bGFzdA==","lease":\#(leases[1].rawValue)}"#)
        connection?.send(ByteSlice(request), until: kernel.now + second)
        require(kernel.poll(upTo: 5 * second) { candidates() == 2 }, "a campaign through the gateway has no effect")
        kernel.sleep(200 * millisecond)
        connection?.close()
        require(
            kernel.poll(upTo: 3 * second, every: 200 * millisecond) { candidates() == 1 },
            "a client that is gone still campaigns")
        for lease in leases { client.callWithRetries(LeaseRevokeRequest(id: lease), unless: .leaseNotFound) }
    }

    /// Checks that SIGTERM ends open-ended streams as unavailable, but lets a range stream finish.
    private func checkShutdown(of server: Server) {
        let client = Client(run, of: [server])
        let streams = [
            OpenStream(
                "/etcdserverpb.Watch/Watch", WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "k/"))),
                of: client),
            OpenStream("/grpc.health.v1.Health/Watch", HealthCheckRequest(), of: client),
            OpenStream("/v3electionpb.Election/Observe", LeaderRequest(name: "last"), of: client),
        ]
        client.pause(second) { streams[0].messages > 0 }
        let range = OpenStream(
            "/etcdserverpb.KV/RangeStream", RangeRequest(key: "big/", rangeEnd: "big0", serializable: true), of: client)
        // The client sends the request, and then reads nothing until the signal has arrived.
        client.etcd.loop.runTurn()
        kernel.sleep(100 * millisecond)
        kernel.terminate(server.process)
        kernel.sleep(100 * millisecond)
        require(client.pause(3 * second) { streams.allSatisfy { $0.status != nil } }, "streams stay open after SIGTERM")
        require(
            streams.allSatisfy { $0.status?.code == .unavailable }, "SIGTERM ends streams with \(streams.map(\.status))"
        )
        client.pause(5 * second) { range.status != nil }
        // With a small threshold, a large value may not fit in the memory for reads.
        require(
            range.status?.code == .ok || range.status?.apiError == .tooManyRequests,
            "SIGTERM ends a range stream with \(String(describing: range.status))")
        require(client.pause(10 * second) { !server.isRunning }, "\(server.name) does not stop after SIGTERM")
        server.checkExit()
        client.etcd.close()
    }
}

extension Server {
    /// Describes something that the server should have released.
    fileprivate func leftover(comparedWith idle: [String: Int]) -> String? {
        checkExit()
        let sockets = process.sockets.filter { $0.remote != nil }
        if !sockets.allSatisfy(\.isBetweenMembers) { return "a connection to a client" }
        // The v2 API has one watcher of its own.
        if has({ $0.watchers.all > (run.hasV2 ? 1 : 0) }) { return "watchers" }
        if let held = read({ $0.leftover }) ?? nil { return held }
        if has({ $0.isCompacting || $0.isDefragmenting }) { return "work" }
        if let used = memory?.used, used > (run.hasV2 ? 200 : 0) { return "\(used) bytes of memory for clients" }
        let files = (try? machine.disk.list("/data/member/snap")) ?? []
        if let file = files.first(where: { $0.hasPrefix("tmp") || $0.hasSuffix(".snap.db") }) {
            return "the file \(file)"
        }

        // Look for leaked objects by comparing with a server that hadn't seen a client yet.
        for (type, count) in process.objects.sorted(by: { $0.key < $1.key }) {
            guard let more = additionalObjects(type, sockets: sockets.count) else { continue }
            if count > idle[type, default: 0] + more { return "\(count) objects of type \(type)" }
        }

        // Memory doesn't return to its initial level, because buffers keep their capacity and the member keeps the tail
        // of its log. Large values and tracing get a bigger allowance.
        let megabytes = (run.hasLargeValues ? 24 : 8) + (run.optionalFlags.contains("--trace-dir=/traces") ? 6 : 0)
        return process.bytesInUse > megabytes << 20 ? "\(process.bytesInUse) bytes of memory" : nil
    }

    /// How many more objects of a type a server may have than at its start. Nil for those that contain its data.
    private func additionalObjects(_ type: String, sockets: Int) -> Int? {
        switch type.prefix(while: { $0 != "." }) {
        case "EtcdServer", "GRPC", "Peers": 0
        case "Files": type == "Files.OpenFile" ? ((try? machine.disk.list("/data/member/wal")) ?? []).count : 0
        // The connections to other members come and go.
        case "EventLoop", "HTTP", "HTTP2Session": sockets + 4
        default: nil
        }
    }
}
