// MemberLifecycle.swift: members start, pause, crash, join and leave.
//
//     add ---> running <---> paused          after the pause, it receives what its kernel has buffered
//               |   ^
//         crash |   | start                  the disk decides which data survives (DiskFaults.swift)
//               v   |
//               down                         removed: a member that left the cluster stops and never starts again
//
// Each fault is also recorded in the trace of its member, so that diagrams can show it.
//
// READ NEXT  Machines.swift

import Bytes
import Disk
import EtcdAPI
package import Identifiers
import Member
import Membership
import Protobuf
import Raft
package import RaftMessages
import RandomGenerator
import Trace

extension Cluster {
    static let clusterID = ClusterID(rawValue: 0xC1)
    /// An arbitrary Unix time for the start of the simulation. Members seed their request IDs from the wall clock.
    private static let startTimeMilliseconds: UInt64 = 1_700_000_000_000
    /// How many in a thousand random crashes only kill the process. The rest are power failures.
    private static let killsPerMille = 400

    /// The name of a member in traces.
    package func name(of id: MemberID) -> String { settings.names[id] ?? "n\(id)" }

    func peer(_ id: MemberID, isLearner: Bool = false) -> ClusterPeer {
        ClusterPeer(id: id, name: name(of: id), peerURLs: ["http://\(host(of: id)):2380"], isLearner: isLearner)
    }

    private func host(of id: MemberID) -> String { members[id]?.host ?? "10.0.0.\(id)" }

    // MARK: Starting

    /// Starts a new member with an empty log. It receives all data once a leader has added it to the cluster.
    package func add(_ id: MemberID) { add(id, initialMembers: []) }

    func add(_ id: MemberID, initialMembers: [ClusterPeer]) {
        precondition(members[id] == nil, "there is a member \(id) already")
        let member = SimulatedMember(
            id, bootstrap: Bootstrap(own: id, of: Self.clusterID, peers: initialMembers),
            disk: newDisk(), flaws: settings.flaws)
        member.syncTime = settings.syncTime
        members[id] = member
        start(id)
    }

    /// Starts a member from the files on its disk.
    package func start(_ id: MemberID) {
        let member = self.member(id)
        guard firstViolation == nil, !member.isUp, !member.wasRemoved else { return }
        guard let error = tryToStart(member) else { return }

        // A crash of the disk during the start is a crash like any other.
        if member.disk.isCrashed { return crash(member, randomCrashMode(), torn: true) }

        member.endProcess(.killed, random: &random)
        member.failure = error.reason
        fail(.recoveryKeepsWhatWasSynced, "member \(id) cannot start: \(error.reason)")
    }

    /// Returns why the member does not run, or nil if it does.
    func tryToStart(_ member: SimulatedMember) -> FatalStorageError? {
        let id = member.id
        var options = settings.member
        options.raft.seed = choose(.electionTimeouts, of: id) { $0.next() }
        options.tickMilliseconds = Int64(settings.tickTime)
        options.name = name(of: id)
        if let setting = versions.settings[id] { options.version = setting }
        options.clientURLs = settings.announces ? ["http://\(host(of: id)):2379"] : []

        let isRestart = member.generation > 0
        member.epoch += 1
        let origin = TraceOrigin(member: id, epoch: BootEpoch(rawValue: member.epoch))
        let trace = traceSink.map { Tracer(to: TraceRecorder(origin, sink: $0)) } ?? .off
        do throws(FatalStorageError) {
            try member.startProcess(options, requestSeed: UInt64(now) + Self.startTimeMilliseconds, trace: trace)
        } catch {
            return error
        }
        if isRestart { counts[.restarts] += 1 }
        checkStorageVersion(of: member)

        member.lastCheckedIndex = .zero
        raftChecker.forget(id)

        let tickTime = settings.tickTime
        scheduleTick(of: member, after: choose(.firstTick, of: id) { $0.roll(1...tickTime) })
        onExternalEvent?(.started(id))
        turn(member) { process, output in process.start(into: &output) }
        return nil
    }

    /// Makes a random choice that the second run of a scenario repeats, whatever else has changed (WhatIf.swift).
    private func choose<Value>(
        _ choice: WhatIf.Choice, of id: MemberID, _ draw: (inout RandomGenerator) -> Value
    ) -> Value {
        whatIf?.restoreGenerator(&random, for: choice, of: id)
        return draw(&random)
    }

    // MARK: Stopping

    /// Crashes a member. `mode` decides what happens to its unsynced data.
    package func crash(_ id: MemberID, _ mode: CrashMode = .synced) {
        if member(id).isUp { crash(member(id), mode, torn: false) }
    }

    /// Crashes a member in the middle of a disk operation: the `point`-th one from now on that changes or syncs a file
    /// or a directory. Each of these operations is a crash point (SimulatedDisk.swift).
    package func crashWhileWriting(_ id: MemberID, after point: Int) {
        let disk = member(id).disk
        disk.crashAt(point: disk.crashPoints.total + point)
    }

    /// A random kind of crash: a kill or a power failure.
    func randomCrashMode() -> CrashMode {
        random.happens(perMille: Self.killsPerMille) ? .killed : random.pick(CrashMode.powerFailures)
    }

    /// Crashes a member and records the fault. `torn` means that a disk operation was interrupted.
    func crash(_ member: SimulatedMember, _ mode: CrashMode, torn: Bool) {
        traceFault(FaultInjected(torn ? .tornWrite : .crash), on: member)
        counts[mode == .killed ? .kills : .powerFailures] += 1
        if mode != .killed, member.wasKilled { counts[.powerFailuresAfterKill] += 1 }
        if torn { counts[.tornCrashes] += 1 }

        let hadQuorum = hasQuorum
        endProcess(of: member, mode)
        if hadQuorum, !hasQuorum { counts[.quorumLosses] += 1 }
        onExternalEvent?(.crashed(member.id, torn: torn))
    }

    /// Ends a process without a crash, so its disk keeps everything that it has written.
    package func stop(_ id: MemberID) {
        guard member(id).isUp else { return }
        member(id).member?.trace.emit(MemberStopped(reason: "shutdown"))
        endProcess(of: member(id), .everything)
    }

    /// Ends the process of a member that was removed from the cluster. It never starts again.
    func stopRemovedMember(_ member: SimulatedMember) {
        member.wasRemoved = true
        member.member?.trace.emit(MemberStopped.removal)
        endProcess(of: member, .everything)
        onExternalEvent?(.removed(member.id))
    }

    private func endProcess(of member: SimulatedMember, _ mode: CrashMode) {
        member.endProcess(mode, random: &random)
        member.isPaused = false
        member.bufferedEvents = []
        member.unreachable = []
        member.connected = []

        openRequests = openRequests.filter { $0.value.member != member.id }
        for watcher in watchers where watcher.member == member.id { watcher.stream = nil }
    }

    /// Whether enough voters run to elect a leader. Always false with one voter, so that its crashes are not counted as
    /// quorum losses.
    private var hasQuorum: Bool {
        configuration.voters.all.count > 1
            && configuration.voters.result { members[$0]?.isRunning == true } == .won
    }

    /// Pauses a process, as SIGSTOP does.
    package func pause(_ id: MemberID) {
        guard member(id).isRunning else { return }
        counts[.pauses] += 1
        traceFault(FaultInjected(.pause), on: member(id))
        member(id).isPaused = true
        member(id).pausedAt = now
    }

    /// Continues a paused process. It receives the buffered events immediately.
    package func resume(_ id: MemberID) {
        let member = member(id)
        guard member.isPaused else { return }
        member.isPaused = false
        traceFault(FaultInjected(.resume), on: member)

        let expired = leases.filter { now - member.pausedAt > $0.ttl }.map(\.id)
        let isFlawed = settings.flaws.contains(.revokesAfterPause) && member.role == .leader

        let missedEvents = member.bufferedEvents
        member.bufferedEvents = []
        for event in missedEvents { perform(event) }

        // The deliberate bug, continued. A deposed leader forwards these revocations to the new one.
        if isFlawed {
            for lease in expired { request(.leaseRevoke, LeaseRevokeRequest(id: lease), of: id) }
        }
    }

    // MARK: Changes of membership

    /// Tells each member which of its connections have opened or closed, as the server does. The checks of a membership
    /// change count them. Two members are connected if both run and their link is not cut.
    package func reportConnections() {
        let running = ids.filter { member($0).isRunning }
        for id in running {
            let connected = Set(running.filter { $0 != id && !network.isCut(from: $0, to: id) })
            let changed = connected.symmetricDifference(member(id).connected).sorted()
            guard !changed.isEmpty else { continue }
            member(id).connected = connected
            turn(member(id)) { process, output in
                for peer in changed { process.peer(peer, isConnected: connected.contains(peer), into: &output) }
            }
        }
    }

    /// Sends an operator's membership change to `leader`. Adding a learner as a voter promotes it. A new member is
    /// proposed to Raft directly: after a `MemberAddRequest`, the leader would choose the new member's ID itself.
    package func changeMembership(at leader: MemberID, _ type: ConfChangeType, _ id: MemberID) {
        var change = ConfChange(type: type, nodeID: id)
        switch type {
        case .removeNode: return request(.memberRemove, MemberRemoveRequest(id: id), of: leader)
        case .addNode where member(leader).raft?.configuration.learners.contains(id) == true:
            return request(.memberPromote, MemberPromoteRequest(id: id), of: leader)
        case .addNode: change.context = peer(id).json
        case .addLearnerNode: change.context = peer(id, isLearner: true).json
        default: break
        }

        if members[id] == nil { add(id) }
        operate(leader, .proposeChange(.single(change)))
    }

    /// Sends an operator's request to raise or clear the alarm NOSPACE of a member.
    func setAlarm(of subject: MemberID, _ action: AlarmRequest.AlarmAction, at id: MemberID) {
        if action == .activate { counts[.alarms] += 1 }
        request(.alarm, AlarmRequest(action: action, memberID: subject, alarm: .nospace), of: id)
    }

    /// Sends an operator's request whose response is not checked.
    func request(_ method: Member.Method, _ request: some WireMessage, of id: MemberID) {
        let bytes = request.encoded()
        let number = allocateRequestNumber()
        turn(member(id)) { process, output in
            process.request(method, bytes.view, as: RequestID(number: number), from: .server, into: &output)
        }
    }

    // MARK: Faults in the traces

    /// Records a fault in the trace of its member.
    func traceFault(_ fault: FaultInjected, on member: SimulatedMember) { member.member?.trace.emit(fault) }

    /// Records the first election timeout of a member that has just started. Raft draws it before it has a trace.
    package func traceElectionTimeout(of id: MemberID) {
        guard let ticks = member(id).raft?.electionTimeout else { return }
        member(id).member?.trace.emit(TimeoutDrawn(ticks: ticks))
    }

    /// Records in each member's trace which members it cannot reach, if that has changed.
    package func traceLinkChanges() {
        for id in ids where member(id).isUp {
            let outgoingCuts = network.cutLinks.filter { $0.from == id && members[$0.to] != nil }
            let unreachable = outgoingCuts.map(\.to).sorted()
            guard unreachable != member(id).unreachable else { continue }
            member(id).unreachable = unreachable
            let fault: TraceFault = unreachable.isEmpty ? .linksHealed : .linksCut
            traceFault(FaultInjected(fault, unreachable: unreachable), on: member(id))
        }
    }

    // MARK: Slow networks and disks

    /// Delays all of a member's messages, as if it were far away. A delay of 0 ends the fault.
    package func setDelay(of id: MemberID, _ milliseconds: Int) {
        func traceDelay(_ fault: TraceFault, describing delay: Int) {
            let detail = FaultDetail.delay(messages: "messages", milliseconds: delay).text
            traceFault(FaultInjected(fault: fault, what: detail, delay: milliseconds), on: member(id))
        }

        if milliseconds > 0 {
            network.extraDelays[id] = milliseconds
            traceDelay(.messagesDisturbed, describing: milliseconds)
        } else if let previousDelay = network.extraDelays.removeValue(forKey: id) {
            traceDelay(.messagesNormal, describing: previousDelay)
        }
    }

    /// Changes the duration of syncs on a member's disk. If it no longer hangs, the next tick continues its work.
    package func setSyncTime(of id: MemberID, _ time: ClosedRange<Int>) {
        member(id).syncTime = time
        if time == SimulatedMember.infiniteSyncTime {
            counts[.hangs] += 1
            return traceFault(FaultInjected(.diskHangs), on: member(id))
        }
        let isSlower = time.upperBound > settings.syncTime.upperBound
        traceFault(FaultInjected(isSlower ? .diskSlow : .diskNormal, syncTime: time.upperBound), on: member(id))
    }
}
