// RandomFaults.swift: injects the faults and operator actions in a random run.
//
// During a run's fault phase (RandomRun.swift), one of these happens at random intervals:
//
//     processes    a kill or power failure, possibly during a disk operation or on several members at once; a pause
//     disks        fsyncs become slow, or hang for seconds; WAL writes pile up
//     network      a partition, or a link that's cut in one direction
//     operators    members are added, promoted or removed; a leadership transfer; a needless election; an alarm,
//                  during which puts are rejected
//
// Most faults schedule their own end, and the next fault doesn't wait for that, so they overlap. They come on top of
// the message loss and clock drift that the run was set up with. A few more are aimed at moments that are too short to
// hit by chance, such as a member's start or the write in which it catches up.
//
// The weights and durations are judgment calls. Harsher faults reach rarer states, but leave less time in which the
// cluster works and there are responses to check. The tests require minimum counts of important events (Counts.swift).
//
// SHOWN BY  RandomFaultTests
// READ NEXT  QuorumPhase.swift

import EtcdAPI
import Identifiers
import Member
import Membership
import Raft
import RaftMessages
import RandomGenerator

extension RandomRun {
    /// How long each fault lasts, in simulated milliseconds.
    private enum FaultDuration {
        /// Can exceed a lease's TTL, so that a leader wakes up to leases that have expired by its own clock.
        static let pause = 1...6000
        static let diskHang = 1000...6000
        /// Usually lasts for several membership changes.
        static let logStall = 200...1000
        static let alarm = 1...1000
        static let partition = 100...3000
        /// Leaves time for the other members to elect a new leader.
        static let leaderIsolation = 3000
        /// After the longest downtimes, the leader may have discarded the entries a member needs and must send a
        /// snapshot.
        static let downtimes = [1...500, 1...1500, 2000...5000]
        static let downtimeAfterFaultPhase = 1...100
    }

    /// The latency of a healthy fsync, in milliseconds.
    private static let normalSyncTime = 1...3
    /// Which of a member's upcoming disk operations a crash may interrupt.
    private static let operationsUntilCrash = 1...25
    /// Enough to lose quorum in a cluster of up to six voters.
    private static let simultaneousCrashes = 3
    /// The chance, per thousand, that a killed member crashes again soon after its restart.
    private static let crashAfterKillPerMille = 800
    /// An append with this many entries means that its receiver is catching up.
    private static let catchUpEntries = 10
    /// How many membership changes an operator makes in a row, and the milliseconds between them.
    private static let changesInBurst = 3
    private static let changeInterval = 20...300
    /// The time between attempts to get a stale read from an isolated leader, in milliseconds.
    private static let staleReadProbeInterval = 50
    /// Membership changes steer the number of voters toward this range.
    private static let voterTarget = 2...5
    /// The most members that one run creates, including those it has removed again.
    private static let maxMembers = 12

    /// Keeps injecting faults at random intervals until the fault phase ends.
    func scheduleFault() {
        cluster.schedule(after: random.roll(1...(2 * meanFaultInterval))) { [unowned self] in
            if isFaultPhaseOver { return }
            injectFault()
            scheduleFault()
        }
    }

    private func injectFault() {
        let anyMember = random.pick(cluster.ids)
        let leader = cluster.leader ?? anyMember
        let oftenLeader = [leader, anyMember]
        let usuallyLeader = [leader, leader, anyMember]

        // The width of each case's range is that fault's chance out of 31.
        switch random.roll(31) {
        case 0..<2: cluster.crash(random.pick(oftenLeader), cluster.randomCrashMode())
        case 2..<5: crashDuringDiskOperation(random.pick(oftenLeader))
        case 5: changeDiskSpeed(of: anyMember)
        case 6..<8: partitionNetwork()
        case 8: cluster.network.heal()
        case 9: pause(random.pick(usuallyLeader))
        case 10: crashSeveralVoters()
        case 11: cluster.operate(anyMember, random.pick([.campaign, .forgetLeader]))
        case 12..<16: transferLeadership(from: leader)
        case 16..<18: hangDisk(of: random.pick(usuallyLeader))
        case 18: raiseAlarm(for: anyMember, at: leader)
        case 19..<23:
            stallLog(of: anyMember)
            changeMembership(times: Self.changesInBurst)
        default: proposeMembershipChange()
        }
    }

    // MARK: - Processes and disks

    private func crashDuringDiskOperation(_ id: MemberID) {
        cluster.crashWhileWriting(id, after: random.roll(Self.operationsUntilCrash))
    }

    private func crashSeveralVoters() {
        let voters = cluster.configuration.voters.all.shuffled(using: &random)
        for id in voters.prefix(Self.simultaneousCrashes) { cluster.crash(id, cluster.randomCrashMode()) }
    }

    /// Restarts a crashed member after a random downtime. During the fault phase, the restart can go wrong too.
    func scheduleRestart(of id: MemberID) {
        let downtime = isFaultPhaseOver ? FaultDuration.downtimeAfterFaultPhase : random.pick(FaultDuration.downtimes)
        cluster.schedule(after: random.roll(downtime)) { [unowned self] in
            if keptDown.contains(id) { return }
            if isFaultPhaseOver { return cluster.start(id) }
            if corruptsLogs, random.once(in: 2) { return cluster.startWithCorruptLog(id) }

            // A killed process only loses its unsynced data if the power fails before the next fsync. That would rarely
            // happen by chance, so we usually follow a kill with a second crash.
            let member = cluster.member(id)
            if !member.isUp, member.wasKilled, random.happens(perMille: Self.crashAfterKillPerMille) {
                crashDuringDiskOperation(id)
            }

            // The leader would soon correct whatever the crash made the member forget. Sometimes it mustn't get the
            // chance, so that the member acts on what it found on its disk.
            if !member.isUp, random.once(in: 3) { cutOffFromLeader(id) }
            cluster.start(id)
        }
    }

    /// Starts a founder after the others have formed the cluster without it.
    func scheduleLateStart(of id: MemberID) {
        // With `--initial-cluster-state=existing`, it doesn't write the bootstrap entries but gets them from the
        // leader.
        if random.once(in: 2) { cluster.member(id).bootstrap = Bootstrap(own: id, of: Cluster.clusterID, peers: []) }
        if random.once(in: 2) { crashDuringDiskOperation(id) }
        scheduleRestart(of: id)
    }

    /// Sometimes crashes a follower in the middle of writing a large append. Such a write spans many sectors, so a
    /// crash can keep its first entries and lose the rest.
    func interruptCatchUp(of member: SimulatedMember, by append: Message) {
        guard !isFaultPhaseOver, append.entries.count >= Self.catchUpEntries, random.once(in: 2) else { return }
        cluster.crashWhileWriting(member.id, after: 1)
    }

    private func pause(_ id: MemberID) {
        cluster.pause(id)
        cluster.schedule(after: random.roll(FaultDuration.pause)) { [unowned self] in cluster.resume(id) }
    }

    /// Makes a member's fsyncs instant, normal or slow.
    private func changeDiskSpeed(of id: MemberID) {
        cluster.member(id).syncTime = random.pick([0...0, Self.normalSyncTime, 10...120])
    }

    private func hangDisk(of id: MemberID) {
        cluster.setSyncTime(of: id, SimulatedMember.infiniteSyncTime)
        cluster.schedule(after: random.roll(FaultDuration.diskHang)) { [unowned self] in
            cluster.setSyncTime(of: id, Self.normalSyncTime)
        }
    }

    /// Holds up a member's WAL writer, so that everything it receives in the meantime goes into one large write.
    private func stallLog(of id: MemberID) {
        let member = cluster.member(id)
        member.isLogStalled = true
        cluster.schedule(after: random.roll(FaultDuration.logStall)) { [unowned self] in
            member.isLogStalled = false
            if member.isUp, !isFaultPhaseOver { cluster.resumeWriter(of: member) }
        }
    }

    // MARK: - The network

    /// Isolates the leader, cuts one link in one direction, or splits the members into two groups. Heals it later.
    private func partitionNetwork() {
        var members = cluster.ids
        guard members.count > 1 else { return }
        cluster.counts[.partitions] += 1
        members.shuffle(using: &random)

        var duration = random.roll(FaultDuration.partition)
        if let leader = cluster.leader, random.once(in: 2) {
            duration = FaultDuration.leaderIsolation
            isolate(leader, from: members.filter { $0 != leader }, for: duration)
        } else if random.once(in: 3) {
            cluster.network.cut(Link(from: members[0], to: members[1]))
        } else {
            let splitIndex = random.roll(1...(members.count - 1))
            cluster.network.partition([Array(members[..<splitIndex]), Array(members[splitIndex...])])
        }
        cluster.schedule(after: duration) { [unowned self] in cluster.network.heal() }
    }

    /// Keeps the leader's messages from reaching one member for a while.
    private func cutOffFromLeader(_ id: MemberID) {
        guard let leader = cluster.leader else { return }
        let link = Link(from: leader, to: id)
        cluster.network.cut(link)
        cluster.schedule(after: FaultDuration.leaderIsolation) { [unowned self] in cluster.network.restore(link) }
    }

    /// Cuts the leader off from the other members, but not from its clients, and tries to get a stale read from it.
    private func isolate(_ leader: MemberID, from others: [MemberID], for duration: Int) {
        cluster.network.partition([[leader], others])

        // Suppose the old leader served reads without checking with a quorum. We'd only notice by reading from it after
        // its successor has accepted a write, so we keep sending both. There's no successor at first, so we skip the
        // first quarter of the time.
        for delay in stride(from: duration / 4, to: duration, by: Self.staleReadProbeInterval) {
            cluster.schedule(after: delay) { [unowned self] in
                if isFaultPhaseOver { return }
                isolationPutCount += 1
                cluster.put(at: random.pick(others), key: "k1", value: "i\(isolationPutCount)")
                cluster.sendRequest(.read(from: "k1", to: "k2", serializable: false), of: leader)
            }
        }
    }

    // MARK: - Operator actions

    private func transferLeadership(from leader: MemberID) {
        let otherVoters = cluster.configuration.voters.all.filter { $0 != leader }
        guard !otherVoters.isEmpty else { return }
        cluster.operate(leader, .transferLeadership(to: random.pick(otherVoters)))
    }

    private func raiseAlarm(for id: MemberID, at leader: MemberID) {
        cluster.setAlarm(of: id, .activate, at: leader)
        cluster.schedule(after: random.roll(FaultDuration.alarm)) { [unowned self] in
            cluster.setAlarm(of: id, .deactivate, at: cluster.leader ?? leader)
        }
    }

    /// Makes several membership changes in quick succession, so that a member that's behind gets them all at once.
    private func changeMembership(times: Int) {
        guard times > 0, !isFaultPhaseOver else { return }
        proposeMembershipChange()
        cluster.schedule(after: random.roll(Self.changeInterval)) { [unowned self] in
            changeMembership(times: times - 1)
        }
    }

    /// Proposes a random membership change, if there's a leader.
    func proposeMembershipChange() {
        guard let leader = cluster.leader, let raft = cluster.member(leader).raft else { return }
        if usesJointConsensus { return proposeJointChange(at: raft) }

        // Deal with any learner (a non-voting member) first. We usually promote it, by adding it as a voter.
        if let learner = raft.configuration.learners.members.first {
            cluster.changeMembership(at: leader, random.once(in: 5) ? .removeNode : .addNode, learner)
            return
        }

        // Otherwise remove a voter or add a member, usually as a learner.
        let voters = raft.configuration.voters.incoming.members
        let mayShrink = voters.count > Self.voterTarget.lowerBound
        let mustShrink = voters.count > Self.voterTarget.upperBound
        if mustShrink || (mayShrink && random.once(in: 2)) {
            cluster.changeMembership(at: leader, .removeNode, random.pick(voters))
        } else if let id = memberToAdd(at: raft) {
            cluster.changeMembership(at: leader, random.once(in: 6) ? .addNode : .addLearnerNode, id)
        }
    }

    /// Proposes removing one voter and adding another in a single change, as far as the cluster's size allows. Such a
    /// change goes through a joint configuration, in which both the old and the new voters have to agree (thesis 4.3).
    /// If the cluster is already in one, proposes leaving it instead.
    private func proposeJointChange(at leader: Raft) {
        if leader.configuration.voters.isJoint { return leaveJointConfiguration(at: leader.id) }

        let voters = leader.configuration.voters.incoming.members
        var changes: [ConfChangeSingle] = []
        if voters.count > Self.voterTarget.lowerBound {
            changes.append(ConfChangeSingle(type: .removeNode, nodeID: random.pick(voters)))
        }
        let addsVoter = voters.count < Self.voterTarget.upperBound || random.once(in: 2)
        if addsVoter, let id = memberToAdd(at: leader) {
            if cluster.members[id] == nil { cluster.add(id) }
            changes.append(ConfChangeSingle(type: .addNode, nodeID: id))
        }

        let transition = random.pick([ConfChangeTransition.auto, .jointImplicit, .jointExplicit])
        cluster.operate(leader.id, .proposeChange(.several(ConfChangeV2(transition: transition, changes: changes))))
    }

    /// Proposes an empty change, which is how Raft is asked to leave a joint configuration.
    func leaveJointConfiguration(at leader: MemberID) {
        cluster.operate(leader, .proposeChange(.several(ConfChangeV2())))
    }

    /// Returns a member whose earlier addition was never committed, or else a new ID. Nil if that would exceed
    /// `maxMembers`.
    private func memberToAdd(at leader: Raft) -> MemberID? {
        let membership = cluster.member(leader.id).member?.summary.membership
        let neverAdded = cluster.ids.first { !leader.configuration.contains($0) && membership?.wasRemoved($0) == false }
        if let neverAdded { return neverAdded }

        guard cluster.ids.count < Self.maxMembers else { return nil }
        return MemberID(rawValue: UInt64(cluster.ids.count + 1))
    }
}
