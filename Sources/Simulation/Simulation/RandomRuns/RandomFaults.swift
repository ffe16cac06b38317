// RandomFaults.swift: tests whether a cluster keeps its guarantees when everything fails.
//
// A replicated database guarantees two things, so a random run has two phases:
//
//     chaos       faults of every kind, all the time        no response is ever wrong          (safety)
//     recovery    the faults end, and every process runs    the cluster serves requests again  (liveness)
//
// FAULTS AND OPERATIONS, all chosen at random from the seed:
//
//     processes    kills and power failures, between two turns or during any write, sync or rename; pauses; a majority
//                  down at once; members that are down so long that the leader no longer has the entries they need
//     disks        syncs that take long, or do not end for seconds; in every fourth run, stalls while a snapshot is
//                  installed (SnapshotStalls.swift); in runs of their own, corruption of the log
//     network      partitions, links cut in one direction, messages lost, late, reordered and repeated
//     clocks       up to 25% too fast or 20% too slow
//     operators    members added, promoted and removed; leadership transfers; unnecessary elections; alarms, during
//                  which puts are rejected; in every third run also users, who are deleted while they write
//                  (TemporaryUsers.swift); in runs of their own, upgrades and downgrades
//
// Meanwhile, the leaders compare the data of all members, and must not find a difference
// (Member/Maintenance/CorruptionChecker.swift). At the end of the second phase, every watcher must have received the
// latest events, all members must have the same hash, and every response that a client received must match the real
// history (ReferenceHistory.swift). To repeat a failing run, run its seed again.
//
// SHOWN BY  RandomFaultTests
// READ NEXT  VersionChanges.swift

import Bytes
import EtcdAPI
import Identifiers
import MVCC
package import Member
import Membership
package import Raft
import RaftMessages
import RandomGenerator
import Work

/// One random run: a cluster, its clients, its operators, and the faults.
package final class RandomRun {
    package let cluster: Cluster
    private var random: RandomGenerator
    private let requests: Int
    private var asked = 0
    /// Counts the puts while a leader was isolated, because each put must write another value.
    private var isolatedPuts = 0
    private var isOver = false
    private let faultEvery: Int
    /// Whether operators change several members at once (joint consensus) instead of one by one.
    private let changesJointly: Bool
    /// Whether the cluster has users.
    private let hasUsers: Bool
    private let corruptsLogs: Bool
    private var versionOperator: VersionOperator?
    private static let keys = (0..<8).map { "k\($0)" }

    /// Creates the run of a seed. The flaws are deliberate bugs, to test that the checks find them.
    package init(
        seed: UInt64, requests: Int = 250, changesVersions: Bool = false, corruptsLogs: Bool = false,
        flaws: SimulatedMember.Flaws = [],
        memberFlaws: Member.Flaws = [], raftFlaws: Raft.Flaws = []
    ) {
        var random = RandomGenerator(seed: seed)
        var settings = Cluster.Settings()
        settings.size = random.pick([1, 3, 3, 5])
        // A joint change does not reach the list of members, whose versions the leader asks for.
        changesJointly = settings.size > 1 && random.roll(4) == 0 && !changesVersions
        settings.flaws = flaws
        settings.member.flaws = memberFlaws
        hasUsers = seed % 3 == 0
        settings.member.snapshotCount = random.pick([12, 40, 120])
        settings.member.work.turn = random.pick([20, 100, 10_000])
        settings.member.work.slice = settings.member.work.turn / 10
        settings.member.work.history = settings.member.work.turn / 2
        // Below 11, every put is expensive. Below 25, only what has several keys or several watchers.
        settings.member.work.expensive = [24, 3, 12, 40, 11][Int(seed % 5)]
        settings.member.keptEntries = settings.member.snapshotCount / 4
        settings.member.raft.flaws = raftFlaws
        // A member removed by a joint change does not learn of it. Without these two options, it would start elections
        // forever.
        settings.member.raft.preVote = changesJointly || random.roll(4) > 0
        settings.member.raft.checkQuorum = changesJointly || random.roll(4) > 0
        settings.member.raft.maxInflightMessages = random.pick([1, 4, 512])
        settings.member.raft.maxMessageBytes = random.pick([1, 100, 1 << 20])
        settings.member.raft.maxApplyingBytes = random.pick([1, 1 << 20])
        settings.member.corruptCheckMilliseconds = random.pick([0, 300, 1500])
        settings.member.compactionCheckMilliseconds = random.pick([0, 300, 1500])
        // In half of the runs, each compaction is followed by a defragmentation.
        settings.member.defragmentsAbove = seed.isMultiple(of: 2) ? 1 : 0
        settings.syncTime = random.pick([0...0, 1...3, 5...40])
        settings.conditions = NetworkConditions(
            dropPerMille: random.pick([0, 20, 100]), doublePerMille: random.pick([0, 30]),
            delay: random.pick([1...3, 1...40]), latePerMille: random.pick([0, 20]), lateDelay: 100...800)
        faultEvery = random.pick([200, 500, 1500])
        if changesVersions {
            settings.changesVersions = true
            settings.member.version = random.pick([nil, .v3_5, .v3_5, .v3_6])
            // Make regular snapshots rare. They would hide it if a member forgot the snapshot that a change of the
            // version needs.
            if random.roll(3) > 0 { settings.member.snapshotCount = 100_000 }
        }
        cluster = Cluster(settings, seed: random.next())
        if seed % 4 == 3 { cluster.stallSnapshots() }
        if changesVersions { versionOperator = VersionOperator(of: cluster, seed: random.next()) }
        self.requests = requests
        self.corruptsLogs = corruptsLogs
        self.random = random
    }

    /// Runs both phases and returns the first violation, if there was one.
    package func run() -> RuleViolation? {
        cluster.watchers = [
            WatchingClient("observer", from: "a", to: "z"),
            WatchingClient("one key", from: "k3", to: "k30"),
            WatchingClient("some keys", from: "k2", to: "k6"),
            WatchingClient("all", from: "a", to: "z"),
        ]
        cluster.onExternalEvent = { [unowned self] event in
            if case .crashed(let id, _) = event { planStart(id) }
        }
        for id in cluster.ids { cluster.member(id).ticksPerMille = random.roll(800...1250) }
        planRequest()
        planFault()
        planWatching()
        if hasUsers { planUsers() }
        planLease()
        planLock()
        versionOperator?.scheduleNextStep()
        while asked < requests, cluster.firstViolation == nil { cluster.run(for: 200) }
        if cluster.firstViolation == nil { endFaults() }
        return cluster.firstViolation
    }

    // MARK: Clients

    private func planRequest() {
        // A change of the version takes seconds.
        cluster.schedule(after: random.roll(1...(versionOperator == nil ? 60 : 200))) { [unowned self] in
            if !isOver {
                sendRequest()
                planRequest()
            }
        }
    }

    private func sendRequest() {
        asked += 1
        let id = random.pick(cluster.configuration.allMembers)
        let key = random.pick(Self.keys)
        let last = random.pick(Self.keys)
        let from = min(key, last)
        let to = max(key, last) + "~"
        switch random.roll(20) {
        case 0..<9 where hasUsers && !cluster.temporaryUsers.isEmpty:
            let write = ClientRequest.Kind.put(key: key, value: Array("g\(asked)".utf8))
            let read = ClientRequest.Kind.read(from: from, to: to, serializable: false)
            // The last guests, of which some are deleted already.
            let guest = random.roll(max(0, cluster.temporaryUsers.count - 4)...(cluster.temporaryUsers.count - 1))
            cluster.sendRequest(random.roll(4) == 0 ? read : write, of: id, by: guest)
        case 0..<9: cluster.put(at: id, key: key, value: "v\(asked)")
        case 9: cluster.sendRequest(.delete(from: from, to: to), of: id)
        case 10..<13:
            let modified = cluster.history.state(at: cluster.history.revision)?[key]?.modified ?? 0
            cluster.sendRequest(.compareAndSwap(key: key, ifModified: modified, value: Array("s\(asked)".utf8)), of: id)
        case 13..<16: cluster.sendRequest(.read(from: from, to: to, serializable: false), of: id)
        case 16..<19: cluster.sendRequest(.read(from: from, to: to, serializable: true), of: id)
        default:
            // Only compact revisions that the observer has received.
            if cluster.history.revision > 4 {
                cluster.sendRequest(.compact(cluster.history.revision - Int64(random.roll(4))), of: id)
            }
        }
    }

    /// Sometimes grants a lease. Otherwise one of the clients renews its lease, attaches a key, or stops.
    private func planLease() {
        cluster.schedule(after: random.roll(20...400)) { [unowned self] in
            if isOver { return }
            let active = cluster.leases.filter(\.isActive)
            let member = random.pick(cluster.configuration.allMembers)
            if active.count < 3 {
                cluster.grantLease(ttl: random.roll(2...4), at: member)
            } else {
                let lease = random.pick(active).id
                switch random.roll(20) {
                case 0: cluster.leases[Int(lease.rawValue) - 1].isActive = false
                case 1..<5:
                    asked += 1
                    cluster.sendRequest(
                        .put(key: random.pick(Self.keys), value: Array("l\(asked)".utf8), lease: lease), of: member)
                default: cluster.sendRequest(.renew(lease), of: member)
                }
            }
            planLease()
        }
    }

    /// One of the clients that share a lock does its next step.
    private func planLock() {
        cluster.schedule(after: random.roll(20...200)) { [unowned self] in
            if isOver { return }
            let clients = cluster.activeLockClients()
            if !clients.isEmpty {
                let member = random.pick(cluster.configuration.allMembers)
                cluster.advanceLockClient(random.pick(clients), isDone: random.roll(4) == 0, at: member)
            }
            planLock()
        }
    }

    private func planWatching() {
        cluster.schedule(after: random.roll(20...200)) { [unowned self] in
            for watcher in cluster.watchers {
                // A removed member may still run, but receives no new entries, so a watch there would see no new
                // events.
                let isStale = watcher.member.map { !cluster.configuration.voters.contains($0) } ?? false
                if isStale || random.happens(perMille: isOver ? 0 : 15) { cluster.disconnect(watcher) }
                cluster.resume(watcher)
            }
            planWatching()
        }
    }

    /// Enables auth, and then creates and deletes users.
    private func planUsers() {
        cluster.schedule(after: random.roll(50...400)) { [unowned self] in
            if isOver { return }
            let id = cluster.leader ?? random.pick(cluster.ids)
            let leaving = cluster.temporaryUsers.indices.filter {
                if case .active = cluster.temporaryUsers[$0] { true } else { false }
            }
            if cluster.member(id).member?.summary.isAuthEnabled != true {
                cluster.enableAuth(at: id)
            } else if leaving.count > 2, let guest = leaving.first {
                cluster.sendRequest(.deleteUser(guest), of: random.pick([id, random.pick(cluster.ids)]))
            } else {
                cluster.addTemporaryUser(at: id)
            }
            planUsers()
        }
    }

    // MARK: Faults

    private func planFault() {
        cluster.schedule(after: random.roll(1...(2 * faultEvery))) { [unowned self] in
            if !isOver {
                injectFault()
                planFault()
            }
        }
    }

    private func injectFault() {
        let someMember = random.pick(cluster.ids)
        let leader = cluster.leader ?? someMember
        switch random.roll(31) {
        case 0..<2: cluster.crash(random.pick([leader, someMember]), cluster.randomCrashMode())
        case 2..<5: cluster.crashWhileWriting(random.pick([leader, someMember]), after: random.roll(1...25))
        case 5: cluster.member(someMember).syncTime = random.pick([0...0, 1...3, 10...120])
        case 6..<8: cutNetwork()
        case 8: cluster.network.heal()
        case 9:
            // After a long pause of a leader, its leases have expired by its clock.
            let id = random.pick([leader, leader, someMember])
            cluster.pause(id)
            cluster.schedule(after: random.roll(1...6000)) { [unowned self] in cluster.resume(id) }
        case 10:
            for id in cluster.configuration.voters.all.shuffled(using: &random).prefix(3) {
                cluster.crash(id, cluster.randomCrashMode())
            }
        case 11: cluster.operate(someMember, random.pick([.campaign, .forgetLeader]))
        case 12..<16:
            let others = cluster.configuration.voters.all.filter { $0 != leader }
            if !others.isEmpty { cluster.operate(leader, .transferLeadership(to: random.pick(others))) }
        case 16..<18:
            let id = random.pick([leader, leader, someMember])
            cluster.setSyncTime(of: id, SimulatedMember.infiniteSyncTime)
            cluster.schedule(after: random.roll(1000...6000)) { [unowned self] in cluster.setSyncTime(of: id, 1...3) }
        case 18:
            cluster.setAlarm(of: someMember, .activate, at: leader)
            cluster.schedule(after: random.roll(1...1000)) { [unowned self] in
                cluster.setAlarm(of: someMember, .deactivate, at: cluster.leader ?? leader)
            }
        default: changeMembers(at: leader)
        }
    }

    /// Plans the restart of a crashed member: soon, or so late that it needs a snapshot.
    private func planStart(_ id: MemberID) {
        let absence = isOver ? 1...100 : random.pick([1...500, 1...1500, 2000...5000])
        cluster.schedule(after: random.roll(absence)) { [unowned self] in
            if corruptsLogs, !isOver, random.roll(2) == 0 { return cluster.startWithCorruptLog(id) }
            // The unsynced data of a killed process is lost only if the power fails before the next sync. Make that
            // likely.
            if !isOver, !cluster.member(id).isUp, cluster.member(id).wasKilled, random.happens(perMille: 800) {
                cluster.crashWhileWriting(id, after: random.roll(1...25))
            }
            cluster.start(id)
        }
    }

    private func cutNetwork() {
        var members = cluster.ids
        guard members.count > 1 else { return }
        cluster.counts[.partitions] += 1
        members.shuffle(using: &random)
        var duration = random.roll(100...3000)
        if let leader = cluster.leader, random.roll(2) == 0 {
            duration = 3000
            isolate(leader, from: members.filter { $0 != leader }, for: duration)
        } else if random.roll(3) == 0 {
            cluster.network.cut(Link(from: members[0], to: members[1]))
        } else {
            let border = random.roll(1...(members.count - 1))
            cluster.network.partition([Array(members[..<border]), Array(members[border...])])
        }
        cluster.schedule(after: duration) { [unowned self] in cluster.network.heal() }
    }

    /// The others elect a new leader, while the old one still serves its clients. If the old leader answered reads
    /// without asking the others, only a read from it after a write at the new leader would reveal that, so send both.
    private func isolate(_ leader: MemberID, from others: [MemberID], for duration: Int) {
        cluster.network.partition([[leader], others])
        for delay in stride(from: duration / 4, to: duration, by: 50) {
            cluster.schedule(after: delay) { [unowned self] in
                guard !isOver else { return }
                isolatedPuts += 1
                cluster.put(at: random.pick(others), key: "k1", value: "i\(isolatedPuts)")
                cluster.sendRequest(.read(from: "k1", to: "k2", serializable: false), of: leader)
            }
        }
    }

    // MARK: Operators

    private func changeMembers(at leader: MemberID) {
        guard let raft = cluster.member(leader).raft, raft.role == .leader else { return }
        if changesJointly { return changeJointly(raft) }
        let voters = raft.configuration.voters.incoming.members
        let learners = raft.configuration.learners.members
        if let learner = learners.first {
            // Sometimes a learner is removed instead of promoted.
            cluster.changeMembership(at: leader, random.roll(5) == 0 ? .removeNode : .addNode, learner)
        } else if voters.count > 2, voters.count > 5 || random.roll(2) == 0 {
            cluster.changeMembership(at: leader, .removeNode, random.pick(voters))
        } else if let id = newcomer(to: raft) {
            cluster.changeMembership(at: leader, random.roll(6) == 0 ? .addNode : .addLearnerNode, id)
        }
    }

    /// Removes one voter and adds another one in one step, or leaves the joint configuration.
    private func changeJointly(_ raft: Raft) {
        let voters = raft.configuration.voters.incoming.members
        if raft.configuration.voters.isJoint {
            return cluster.operate(raft.id, .proposeChange(.several(ConfChangeV2())))
        }
        var changes: [ConfChangeSingle] = []
        if voters.count > 2 { changes.append(ConfChangeSingle(type: .removeNode, nodeID: random.pick(voters))) }
        if voters.count < 5 || random.roll(2) == 0, let id = newcomer(to: raft) {
            if cluster.members[id] == nil { cluster.add(id) }
            changes.append(ConfChangeSingle(type: .addNode, nodeID: id))
        }
        let transition = random.pick([ConfChangeTransition.auto, .jointImplicit, .jointExplicit])
        cluster.operate(raft.id, .proposeChange(.several(ConfChangeV2(transition: transition, changes: changes))))
    }

    /// A member to add: a process whose addition was never committed, or a new one.
    private func newcomer(to raft: Raft) -> MemberID? {
        let membership = cluster.member(raft.id).member?.summary.membership
        let idle = cluster.ids.first { !raft.configuration.contains($0) && membership?.wasRemoved($0) == false }
        return idle ?? (cluster.ids.count < 12 ? MemberID(rawValue: UInt64(cluster.ids.count + 1)) : nil)
    }

    // MARK: Recovery

    private func endFaults() {
        isOver = true
        cluster.onSnapshot = nil
        versionOperator?.stop()
        cluster.network.heal()
        cluster.network.conditions = .reliable
        for id in cluster.ids {
            let member = cluster.member(id)
            member.syncTime = 1...2
            member.disk.crashAt(point: .max)
            cluster.resume(id)
            cluster.start(id)
        }
        let deadline = cluster.now + (versionOperator == nil ? 100_000 : 200_000)
        while cluster.firstViolation == nil, cluster.now < deadline {
            guard isStable() else { continue }
            guard let versionOperator, !versionOperator.hasMadeRoundTrip else { return checkHistory() }
            versionOperator.makeRoundTrip()
        }
        let states = cluster.ids.compactMap { id -> String? in
            let member = cluster.member(id)
            guard let raft = member.raft else { return member.wasRemoved ? nil : "\(id) down" }
            return "\(id) \(raft.role) term \(raft.term) log \(raft.log.last.index) commit \(raft.log.committed) "
                + "revision \(member.revision) \(raft.configuration)"
        }
        cluster.fail(
            .clusterRecovers,
            "after \(deadline) ms the observer is at revision \(cluster.history.revision); "
                + states.joined(separator: "; "))
    }

    /// Sends some writes and returns whether all members have applied them, all watchers have received them, and all
    /// members have returned their hash.
    private func isStable() -> Bool {
        guard let leader = cluster.leader, let raft = cluster.member(leader).raft else {
            cluster.run(for: 500)
            return false
        }
        // The run should end with a simple configuration: promote learners, and leave a joint configuration.
        if let learner = raft.configuration.learners.members.first {
            cluster.changeMembership(at: leader, .addNode, learner)
        }
        if raft.configuration.voters.isJoint { changeJointly(raft) }
        for alarm in cluster.member(leader).member?.summary.alarms ?? [] {
            cluster.setAlarm(of: alarm.memberID, .deactivate, at: leader)
        }
        let members = raft.configuration.allMembers
        let puts = cluster.counts[.puts]
        // Every watched range contains at least one of these keys.
        for key in ["k2", "k3", "k7"] {
            asked += 1
            cluster.put(at: random.pick(members), key: key, value: "p\(asked)")
        }
        cluster.run(for: 2500)
        let revision = cluster.history.revision
        guard cluster.counts[.puts] >= puts + 3, cluster.configuration == cluster.member(leader).raft?.configuration,
            cluster.configuration.learners.isEmpty, !cluster.configuration.voters.isJoint,
            cluster.configuration.allMembers.allSatisfy({ cluster.member($0).revision == revision })
        else { return false }
        for watcher in cluster.watchers where watcher.received.last?.revision ?? 0 < revision - 2 { return false }
        cluster.hashes = [:]
        for id in cluster.configuration.allMembers { cluster.sendRequest(.hash(revision), of: id) }
        cluster.run(for: 500)
        // A member at the newest revision may have yet to apply a compaction, which changes its hash.
        let compactions = Set(cluster.hashes.values.map { $0.compactRevision })
        return compactions.count == 1 && cluster.hashes.count == cluster.configuration.allMembers.count
    }

    private func checkHistory() {
        let hashes = cluster.hashes.mapValues { $0.hash }
        if Set(hashes.values).count > 1 {
            return cluster.fail(.hashesAreEqual, "at revision \(cluster.history.revision): \(hashes)")
        }
        do throws(RuleViolation) {
            for response in cluster.responses { try cluster.history.check(response) }
            for watcher in cluster.watchers { try cluster.history.check(watcher) }
        } catch { cluster.fail(error) }
    }
}
