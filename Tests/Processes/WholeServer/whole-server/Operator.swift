// Operator.swift: starts the cluster and its clients, and injects one fault after another.
//
// A fault either happens at a random time, or waits for a member to reach a certain point (Failpoints.swift). Often the
// next fault begins before the cluster has recovered. When all faults have ended, every client must be able to finish.
//
// READ NEXT  InjectedFaults.swift

import Bytes
import EtcdAPI
import EtcdCaller
import GRPCProxy
import SimulatedKernel
import Simulator

final class Operator {
    let run: Run
    /// The operator's own client, for setup and administration.
    var client: Client!
    private(set) var proxy: Process?
    /// Object counts by type for a server that hasn't seen a client yet: the baseline for leak checks.
    private(set) var idleObjects: [String: Int] = [:]
    /// The workload clients. `main` is kept so that a killed one can be restarted.
    private var clients: [(kind: String, main: () -> Void, process: Process)] = []
    /// Clients that a fault has started. Their calls must end, too.
    var temporaryClients: [Process] = []
    var servers: [Server] { run.servers }

    init(_ run: Run) { self.run = run }

    /// Starts the members, loads the initial data and starts the workload.
    func startCluster() {
        run.servers = (1...run.memberCount).map { Server($0, of: run) }
        run.history.compactsForV2 = run.hasV2
        run.history.compactsByTime = run.optionalFlags.contains("--auto-compaction-mode=periodic")
        for server in servers { server.start() }
        waitForCluster()
        idleObjects = servers[0].process.objects

        // Clients log in when `hasUsers` is set, so clear it until auth is enabled.
        let hasUsers = exchange(&run.hasUsers, with: false)
        client = Client(run)
        if hasUsers {
            client.callWithRetries(AuthUserAddRequest(name: "root", password: "secret"))
            client.callWithRetries(AuthUserGrantRoleRequest(user: "root", role: "root"))
            client.callWithRetries(AuthEnableRequest())
            run.hasUsers = true
            reconnect()
        }
        if run.hasProxy { startProxy() }
        if run.hasOnlyLocks { startContenders() } else { startWorkload() }
    }

    private func startContenders() {
        for _ in 0..<roll(3...6) { add("contender") { client in while !client.run.isEnding { client.contend() } } }
        add("revoker") { client in while !client.run.isEnding { client.revokeLeases() } }
    }

    private func startWorkload() {
        // Create the keys in batches, because a transaction is limited to 128 operations.
        for first in stride(from: 0, to: run.keyCount, by: 100) {
            let keys = (first..<min(first + 100, run.keyCount)).map { ByteSlice(utf8: "k/\($0)") }
            client.callWithRetries(
                TxnRequest(success: keys.map { RequestOp(request: .requestPut(PutRequest(key: $0))) }))
        }

        // These 2 MB are enough that a response has to be sent in parts.
        for number in 0..<(run.hasLargeValues ? 8 : 0) {
            client.callWithRetries(PutRequest(key: ByteSlice(utf8: "big/\(number)"), value: .dots(250_000)))
        }

        // Start the clients for each feature that this run uses.
        for _ in 0..<run.traffic.clients { add("writer") { client in client.work(client.useKeys) } }
        for _ in 0..<2 {
            add("holder") { client in client.work { chance(500) ? client.useLease() : client.maintain() } }
        }
        add("watcher") { $0.watchRepeatedly() }
        add("sharer") { client in while !client.run.isEnding { client.shareStream() } }
        add("raw") { [run] client in client.work { RawClient(run: run, server: pick(run.servers)).misbehave() } }
        if run.hasUsers {
            add("administrator") { client in client.work(client.manageUsers) }
            add("visitor") { client in client.work(client.actAsUser) }
        }
        if run.hasLargeValues { add("greedy") { client in client.work(client.requestTooMuch) } }
        if run.hasV2 { add("v2-") { [run] client in client.work(V2Client(run: run).useNode) } }
    }

    func reconnect() {
        client.etcd.close()
        client = Client(run)
    }

    static let proxyAddress = "10.0.0.251:23790"

    /// Starts the gRPC proxy, killing the previous one if there is one.
    func startProxy() {
        if let proxy { kernel.kill(proxy) }
        let arguments = [
            "grpc-proxy", "start", "--listen-addr=\(Self.proxyAddress)",
            "--endpoints=" + servers.map(\.clientURL).joined(separator: ","),
            "--experimental-serializable-ordering=\(chance(200))",
        ]
        proxy = kernel.start("proxy", on: Machine(number: 251, random: &kernel.random)) {
            fail("the proxy has ended with code \(ProxyCommand.run(arguments))")
        }
    }

    private func add(_ kind: String, _ work: @escaping (Client) -> Void) {
        let main = { [run] in work(Client(run, usesProxy: run.hasProxy && chance(500))) }
        clients.append((kind, main, run.startClient(kind, main: main)))
    }

    /// Starts the members that have stopped.
    private func restart() {
        for server in servers where !server.isRunning {
            server.checkExit()
            server.start()
        }
    }

    /// Restarts stopped members, and waits until all are ready and exactly one is the leader.
    func waitForCluster() {
        let isReady = kernel.poll(upTo: 30 * second) {
            restart()
            return servers.allSatisfy(\.isReady) && servers.count(where: \.isLeader) == 1
        }
        if !isReady { fail(.clusterRecovers, "not ready: \(servers.filter { !$0.isReady }.map(\.name))") }
    }

    /// Lets the cluster recover, then checks that every client finishes and every member serves reads.
    func endFaults() {
        waitForCluster()
        // Few runs have large values, and only those keep a read open until a snapshot arrives.
        if run.hasLargeValues, let follower = servers.first(where: { !$0.isLeader }) {
            run.disturb { makeLag(follower) }
        }
        kernel.sleep(max(0, servers.map(\.process.jobsWaitUntil).max()! - kernel.now))
        waitForCluster()
        disarm()
        kernel.log("all faults have ended")
        run.faultsEndedAt = kernel.now
        let processes = clients.map(\.process) + temporaryClients
        let isDone = kernel.poll(upTo: 45 * second) { processes.allSatisfy { $0.end != nil } }
        require(isDone, "calls never end: \(processes.filter { $0.end == nil }.map(\.name))")
        // A member that has lost its power may wait some seconds for a snapshot.
        for server in servers {
            let client = Client(run, of: [server])
            client.callWithRetries(RangeRequest(key: Client.lastKey))
            client.etcd.close()
        }
    }

    // MARK: Faults

    // A run has only some kinds of faults. If every run had all of them, each rare pair would be rarer still.
    private lazy var allowedFaults = randomSubset(faults.map(\.name))
    private lazy var failpoints = randomSubset(
        Failpoint.all.filter {
            servers.count > 1 || ![.leaderWrite, .followerWrite, .snapshot, .membershipChange].contains($0.cause)
        })

    private func randomSubset<Choice>(_ all: [Choice]) -> [Choice] {
        Array(all.shuffled(using: &kernel.random).prefix(pick([2, 5, all.count / 2, all.count])))
    }

    /// Injects one fault or failpoint. Three times in ten, it returns without waiting for the cluster to recover. A run
    /// with only locks mostly freezes members, which delays their part of a call until the client has moved on.
    func injectFault() {
        kernel.sleep(roll(0...400) * millisecond)
        if chance(400) { disturbClient() }
        if run.hasOnlyLocks, chance(500) { return run.disturb { pause(pick(servers)) } }
        let faults = self.faults.filter { allowedFaults.contains($0.name) }
        let choice = roll(0...(failpoints.count + faults.count - 1))
        if choice < failpoints.count {
            stop(at: failpoints[choice])
        } else {
            let (name, inject) = faults[choice - failpoints.count]
            let server = pick(servers)
            kernel.log("\(name): \(server.name)")
            run.count(name)
            run.disturb { inject(server) }
        }
        if !servers.allSatisfy(\.isRunning) { kernel.sleep(pick([0, 100, 1_500]) * millisecond) }
        restart()
        if chance(700) { waitForCluster() }
    }

    /// Pauses a random client, or crashes it and starts a replacement.
    private func disturbClient() {
        let index = roll(0...clients.count - 1)
        let (kind, main, process) = clients[index]
        kernel.log("disturbing \(process.name)")
        run.count("disturbed clients")
        if chance(400) { return process.pausedUntil = kernel.now + 2 * randomDuration }
        if chance(500) { kernel.kill(process) } else { kernel.cutPower(of: process) }
        clients[index].process = run.startClient(kind, main: main)
    }
}
