// InjectedFaults.swift: what the operator does to a member at a random time.
//
// Each function returns when its fault has ended, except that a member which has stopped is started again later, and
// that long jobs continue into the next fault.
//
// READ NEXT  Failpoints.swift

import Bytes
import Disk
import EtcdAPI
import EtcdCaller
import Identifiers
import SimulatedKernel
import Simulator

extension Operator {
    /// The faults that apply to this cluster. CamelCase names come from etcd's robustness tests.
    var faults: [(name: String, inject: (Server) -> Void)] {
        var common: [(String, (Server) -> Void)] = [
            ("KillFailpoint", crash), ("SIGTERM", terminate), ("paused", pause), ("hanging disk", hangDisk),
            ("disk error", breakDisk), ("no descriptors", exhaustDescriptors),
            ("broken client connections", breakClients),
            ("alarm", raiseAlarm), ("full database", fillDatabase), ("long jobs", delayJobs),
            ("damaged log", corruptLog),
        ]
        if run.hasProxy { common.append(("restarted proxy", { [self] _ in startProxy() })) }
        guard servers.count > 1 else { return common }
        return common + [
            (
                "BlackholePeerNetwork",
                { [self] server in disconnect(server) { [self] in kernel.sleep(randomDuration) } }
            ),
            ("BlackholeUntilSnapshot", { [self] server in makeLag(server) }),
            (
                "DelayPeerNetwork",
                { [self] in degradeLinks(of: $0) { $0.delay = 25 * millisecond...125 * millisecond } }
            ),
            ("DropPeerNetwork", { [self] in degradeLinks(of: $0) { $0.breaksPerMille = pick([30, 300]) } }),
            ("slow links", { [self] in degradeLinks(of: $0) { $0.bytesPerSecond = pick([5_000, 50_000, 500_000]) } }),
            ("MemberReplace", replace), ("moved leader", moveLeader),
            ("all crash", { [self] _ in servers.forEach(crash) }),
        ]
    }

    /// How long a typical fault lasts, in microseconds. Each access draws a new value.
    var randomDuration: Int { roll(100...2_500) * millisecond }

    /// Kills the member or cuts its power, which can also lose unsynced writes.
    func crash(_ server: Server) {
        guard server.isRunning else { return }
        if chance(run.powerFailuresPerMille) {
            kernel.cutPower(of: server.process)
        } else {
            kernel.kill(server.process)
        }
    }

    func terminate(_ server: Server) {
        kernel.terminate(server.process)
        require(kernel.poll(upTo: 20 * second) { !server.isRunning }, "\(server.name) does not stop after SIGTERM")
    }

    /// The member stops at any system call. Just before it continues, a client renews a lease there, which another
    /// leader may have revoked by then.
    func pause(_ server: Server) {
        let holder = Client(run, of: [server])
        let lease = holder.call(LeaseGrantRequest(ttl: 2), within: second)?.id
        if let lease { holder.renew(lease) }
        let time = 2 * randomDuration
        server.process.plannedPause = (afterCalls: pick([0, roll(0...30)]), time: time)
        // If the member stops just before it reads this request, the same read will find the renewal.
        holder.call(StatusRequest(), within: time - 50 * millisecond)
        let sent = kernel.now
        if let lease, let ttl = holder.renew(lease), ttl > 0 {
            run.history.recordGuarantee(lease, until: sent + Int(ttl) * second)
        }
        holder.etcd.close()
        kernel.poll(upTo: second) { server.process.plannedPause == nil }
        server.process.plannedPause = nil
        kernel.sleep(max(0, server.process.pausedUntil - kernel.now))
    }

    /// Stalls every member's job thread, as an expensive entry would.
    private func delayJobs(_: Server) {
        for server in servers where server.isReady { server.process.jobsWaitUntil = kernel.now + randomDuration }
    }

    private func hangDisk(_ server: Server) {
        server.machine.diskHangsUntil = kernel.now + 2 * randomDuration
        kernel.sleep(server.machine.diskHangsUntil - kernel.now)
    }

    /// Fails 30% of writes or fsyncs, which entitles the member to exit with code 1. Ends with a power cut, which
    /// reveals any data that a failed fsync has left readable without being durable.
    private func breakDisk(_ server: Server) {
        server.expectedExitCodes = [1]
        let operation: DiskOperation = pick([.write, .sync])
        server.machine.disk.settings.errorsPerMille = [operation: 300]
        if operation == .write { server.hadWriteErrors = true }
        kernel.poll(upTo: randomDuration) { !server.isRunning }

        // Often a service manager restarts the member first, on the same page cache, and it works for a while.
        if operation == .sync, !server.isRunning, chance(700) {
            server.machine.disk.settings.errorsPerMille = [:]
            server.start()
            kernel.sleep(randomDuration)
            server.checkExit()
            run.count("restarts after a failed fsync")
        }
        kernel.cutPower(of: server.process)
    }

    /// Corrupts the WAL and restarts the member. A member that starts must have all its durable entries, as at any
    /// start. One that refuses must change no file, and then gets its intact disk back.
    private func corruptLog(_ server: Server) {
        guard server.isReady, !run.hasLyingDisks else { return }
        kernel.kill(server.process)
        let disk = server.machine.disk
        let directories = ["/data/member/wal", "/data/member/snap"]
        let intactDisk = disk.afterCrash(.killed, random: &kernel.random)
        guard try! server.log.lastSyncs.corrupt(logIn: directories[0], on: disk, random: &kernel.random) else { return }
        let before = try! disk.files(in: directories)
        server.start()
        server.expectedExitCodes = [1]

        // Wait until it has either exited or finished loading its files.
        let isDecided = kernel.poll(upTo: 30 * second) { !server.isRunning || server.has { _ in true } }
        require(isDecided, "\(server.name) neither starts nor refuses")
        guard !server.isRunning else { return server.expectedExitCodes = [] }
        run.count("refused starts")
        if try! server.machine.disk.files(in: directories) != before {
            fail(.refusedStartsChangeNothing, "\(server.name) has changed its files")
        }
        server.machine.disk = intactDisk
    }

    /// Leaves the member at most two free file descriptors for a while.
    private func exhaustDescriptors(_ server: Server) {
        guard server.isReady else { return }
        server.expectedExitCodes = [1]
        server.process.descriptorLimit = server.process.descriptorCount + roll(0...2)
        kernel.sleep(randomDuration)
        server.process.descriptorLimit = Process.usualDescriptorLimit
        // An error that a storage thread has just met still has to reach the event loop.
        kernel.sleep(100 * millisecond)
    }

    /// Raises one or two alarms by hand, sometimes crashes the member, and clears them again.
    private func raiseAlarm(_ server: Server) {
        for id in [server.id, pick(servers).id].prefix(roll(1...2)) {
            let type: AlarmType = pick([.nospace, .corrupt])
            run.history.expectedAlarms.insert(type)
            client.callWithRetries(AlarmRequest(action: .activate, memberID: id, alarm: type))
        }
        if chance(300) { crash(server) }
        kernel.sleep(randomDuration)
        disarm()
    }

    /// Restarts the member with a one-byte quota, and then with the default (0) again.
    private func fillDatabase(_ server: Server) {
        run.history.expectedAlarms.insert(.nospace)
        for quota in [1, 0] {
            server.quota = quota
            crash(server)
            waitForCluster()
            kernel.sleep(randomDuration / 2)
        }
        disarm()
    }

    /// Clears all active alarms.
    func disarm() {
        guard !run.history.expectedAlarms.isEmpty else { return }
        waitForCluster()
        for alarm in client.callWithRetries(AlarmRequest())?.alarms ?? [] {
            client.callWithRetries(AlarmRequest(action: .deactivate, memberID: alarm.memberID, alarm: alarm.alarm))
        }
    }

    /// Applies a fault to the server's links to its peers, or to its clients. It lasts while `action` runs, or for a
    /// random time if there's none.
    func degradeLinks(
        of server: Server, toClients: Bool = false, while action: (() -> Void)? = nil,
        _ change: (inout LinkFault) -> Void
    ) {
        var fault = LinkFault()
        change(&fault)
        let number = server.machine.number
        kernel.network.fault = { from, to in
            // Servers are numbered below the operator and clients above it. Unrelated links get the operator's number,
            // so they match neither.
            let other = from == number ? to : to == number ? from : Machine.ofOperator
            return (toClients ? other > Machine.ofOperator : other < Machine.ofOperator) ? fault : nil
        }
        if let action { action() } else { kernel.sleep(randomDuration) }
        kernel.network.fault = nil
    }

    private func breakClients(_ server: Server) {
        degradeLinks(of: server, toClients: true) { $0.breaksPerMille = 200 }
    }

    private func disconnect(_ server: Server, while action: @escaping () -> Void) {
        degradeLinks(of: server, while: action) { $0.isCut = true }
    }

    /// Partitions a member while the others write and compact their Raft logs, so it will need a snapshot.
    func makeLag(_ server: Server) {
        if run.hasLargeValues { temporaryClients += beginLongCalls(at: server) }

        // Sometimes stall the job thread too, so a deletion may still be running when the snapshot arrives.
        if server.isReady, chance(300) {
            server.process.jobsWaitUntil = kernel.now + 2 * randomDuration
            client.call(DeleteRangeRequest(key: "k/", rangeEnd: "k0"), within: 100 * millisecond)
        }
        disconnect(server) { [self] in
            let others = Client(run, of: servers.filter { $0 !== server })
            for socket in server.process.sockets where socket.isBetweenMembers { socket.timeOut() }

            // Members take a snapshot about every 50 entries at most and keep 10 more (Servers.swift), so 62 is enough.
            for _ in 0..<62 {
                guard others.call(DeleteRangeRequest(key: "nothing"), within: 2 * second) != nil else { break }
            }
            others.pause(300 * millisecond)
            others.etcd.close()
        }
        temporaryClients.append(
            run.startClient("reader") { [run] in Client(run, of: [server]).readDuringSnapshot(of: server) })
        kernel.sleep(300 * millisecond)
    }

    /// These clients stop reading, so their calls are still open when the member replaces its database. So is a
    /// compaction, which has to wait for them.
    private func beginLongCalls(at server: Server) -> [Process] {
        let all = RangeRequest(key: "big/", rangeEnd: "big0")
        let reads: [(Client) -> Void] = [{ $0.backUp() }, { $0.call(all) }, { $0.readStream(all) }]
        let readers = reads.map { read in
            let process = run.startClient("slow") { [run] in read(Client(run, of: [server])) }

            // Pause the client once its response has started to arrive.
            process.observer = { [unowned process] _ in
                if process.traffic.input > 10_000 {
                    process.pausedUntil = kernel.now + 6 * second
                    process.observer = nil
                }
            }
            return process
        }
        kernel.sleep(200 * millisecond)
        let compactor = run.startClient("compactor") { [run] in
            let client = Client(run, of: [server])
            client.put("k/0")
            client.call(CompactionRequest(revision: run.history.model.keys.revision, physical: true))
        }
        kernel.sleep(200 * millisecond)
        return readers + [compactor]
    }

    private func moveLeader(_ server: Server) {
        guard let leader = servers.first(where: \.isLeader) else { return }
        let client = Client(run, of: [leader])
        client.call(MoveLeaderRequest(targetID: server.id), within: 5 * second)
        client.etcd.close()
    }

    /// Removes the member, and adds it again with an empty disk.
    func replace(_ server: Server) {
        waitForCluster()
        let others = Client(run, of: servers.filter { $0 !== server })
        server.expectedExitCodes = [0]
        others.callWithRetries(MemberRemoveRequest(id: server.id), unless: .memberNotFound)
        require(kernel.poll(upTo: 20 * second) { !server.isRunning }, "\(server.name) continues after its removal")
        server.checkExit()

        // Wipe the disk, and forget what we knew to be durable on it.
        server.machine.disk = Machine(number: 0, random: &kernel.random).disk
        server.joins = true
        server.durable = .zero
        server.log = SyncedLog()
        let isLearner = chance(500)
        // If an attempt that timed out has added a voter, the next one finds too few started members.
        others.callWithRetries(
            MemberAddRequest(peerURLs: [server.peerURL], isLearner: isLearner), unless: .peerURLExists,
            .notEnoughStartedMembers)
        // A new member asks one of the others for the list of members, so all must have applied the change.
        kernel.sleep(second)
        server.start()
        waitForCluster()
        if isLearner { others.callWithRetries(MemberPromoteRequest(id: server.id), unless: .memberNotLearner) }
        others.callWithRetries(MemberUpdateRequest(id: server.id, peerURLs: [server.peerURL]))
        others.etcd.close()
    }
}

extension Client {
    /// Keeps the member busy with ranges or comparisons in slices while it replaces its database.
    fileprivate func readDuringSnapshot(of server: Server) {
        let range = RangeRequest(key: "k/", rangeEnd: "k0", sortOrder: .descend, sortTarget: .value, serializable: true)
        let hasSnapshot = {
            (try? server.machine.disk.list("/data/member/snap"))?.contains { $0.hasSuffix(".snap.db") } ?? false
        }
        call(range)
        guard kernel.poll(upTo: second, every: millisecond / 2, until: hasSnapshot) else { return }
        guard chance(600) else { return (0..<30).forEach { _ in call(range) } }

        // Every version is greater than -1, so each comparison has to scan the whole range.
        let comparison = Compare(
            result: .greater, target: .version, key: "k/", targetUnion: .version(-1), rangeEnd: "k0")
        let request = TxnRequest(
            compare: Array(repeating: comparison, count: 100), success: [RequestOp(request: .requestRange(range))])
        for _ in 0..<10 { call(request) }
    }
}

extension Connection {
    var isBetweenMembers: Bool { remote?.machine ?? .max < Machine.ofOperator }
}
