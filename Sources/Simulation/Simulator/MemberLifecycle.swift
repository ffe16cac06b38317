// MemberLifecycle.swift: starting, pausing, crashing, adding and removing simulated members.
//
// Random runs and scenarios use these operations to inject faults and to act as the cluster's operator. A member's
// process moves between three states:
//
//     add ---> running <---> paused      A paused process handles its buffered events when it resumes.
//               |   ^
//         crash |   | start              A crash may lose data that wasn't fsynced (DiskFaults.swift).
//               v   |
//               down                     A member that has been removed from the cluster stays down.
//
// Each fault is also recorded in the affected member's trace, so that diagrams can show it.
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

    /// Returns a member's entry for the cluster's member list.
    func peer(_ id: MemberID, isLearner: Bool = false) -> ClusterPeer {
        ClusterPeer(id: id, name: name(of: id), peerURLs: ["http://\(host(of: id)):2380"], isLearner: isLearner)
    }

    private func host(of id: MemberID) -> String { members[id]?.host ?? "10.0.0.\(id)" }

    // MARK: Starting

    /// Starts a new member with an empty log. It receives all data once a leader has added it to the cluster.
    package func add(_ id: MemberID) {
        create(id, initialMembers: [])
        start(id)
    }

    /// Creates a member that's down. `initialMembers` lists the founding members, or is empty if it's joining later.
    func create(_ id: MemberID, initialMembers: [ClusterPeer]) {
        precondition(members[id] == nil, "there is a member \(id) already")
        let member = SimulatedMember(
            id, bootstrap: Bootstrap(own: id, of: Self.clusterID, peers: initialMembers),
            disk: newDisk(), flaws: settings.flaws)
        member.syncTime = settings.syncTime
        members[id] = member
    }

    /// Starts a member from the files on its disk. Does nothing if it's already up or has been removed.
    package func start(_ id: MemberID) {
        let member = self.member(id)
        guard firstViolation == nil, !member.isUp, !member.wasRemoved else { return }
        guard let error = tryToStart(member) else { return }

        // An injected crash can strike during startup too, and we treat it like any other.
        if member.disk.isCrashed { return crash(member, randomCrashMode(), torn: true) }

        // Otherwise, the member couldn't recover from its own files, which violates Simulation-C2.
        member.endProcess(.killed, random: &random)
        member.failure = error.reason
        fail(.recoveryKeepsWhatWasSynced, "member \(id) cannot start: \(error.reason)")
    }

    /// Starts a member's process. Returns nil on success, or the error that kept it from starting.
    func tryToStart(_ member: SimulatedMember) -> FatalStorageError? {
        let id = member.id
        var options = settings.member
        options.raft.seed = choose(.electionTimeouts, of: id) { $0.next() }
        options.tickMilliseconds = Int64(settings.tickTime)
        options.name = name(of: id)
        if let setting = versions.settings[id] { options.version = setting }
        options.clientURLs = settings.announces ? ["http://\(host(of: id)):2379"] : []

        // Recover from the disk. Each start gets its own trace, labeled with a new epoch.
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

        // A restart can legitimately lose unsynced progress, so the checks begin afresh for this member.
        member.lastCheckedIndex = .zero
        raftChecker.forget(id)

        // Start the clock at a random offset, so that the members don't tick in lockstep.
        let tickTime = settings.tickTime
        scheduleTick(of: member, after: choose(.firstTick, of: id) { $0.roll(1...tickTime) })
        onExternalEvent?(.started(id))
        turn(member) { process, output in process.start(into: &output) }
        return nil
    }

    /// Draws a random value that stays the same when a scenario is rerun with changes (WhatIf.swift).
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

    /// Arranges for a member to crash in the middle of a disk operation, `point` crash points from now. Every operation
    /// that changes or fsyncs a file or directory is a crash point (SimulatedDisk.swift).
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

    /// Shuts a member down cleanly, so its disk keeps everything it has written.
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

        // The member's clients lose their connections. Pending requests never get a response, and watchers have to
        // reconnect.
        openRequests = openRequests.filter { $0.value.member != member.id }
        for watcher in watchers where watcher.member == member.id { watcher.stream = nil }
    }

    /// Whether enough voters are running to elect a leader. Always false for a single voter, so that its crashes don't
    /// count as quorum losses.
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

    /// Resumes a paused process, which immediately handles the events it missed.
    package func resume(_ id: MemberID) {
        let member = member(id)
        guard member.isPaused else { return }
        member.isPaused = false
        traceFault(FaultInjected(.resume), on: member)

        // A deliberate bug for tests: a leader revokes the leases that expired while it was paused, even if deposed.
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

    // MARK: Membership changes and other operator requests

    /// Tells each member which peer connections have opened or closed, as the server does. Members use this to decide
    /// whether a membership change is safe. A peer is connected if it's running and its link isn't cut.
    package func reportConnections() {
        let running = ids.filter { member($0).isRunning }
        for id in running {
            let connected = Set(running.filter { $0 != id && !network.isCut(from: $0, to: id) })
            let changed = connected.symmetricDifference(member(id).connected).sorted()
            guard !changed.isEmpty else { continue }
            member(id).connected = connected
            turn(member(id)) { process, output in
                for peer in changed {
                    process.peer(peer, isConnected: connected.contains(peer), into: &output)
                    if !connected.contains(peer) { process.reconnectFailed(to: peer, into: &output) }
                }
            }
        }
    }

    /// Asks `leader` to add, promote or remove member `id`. Adding an existing learner as a voter promotes it.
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

        // Propose the new member to Raft directly. With a `MemberAddRequest`, the leader would choose the ID itself.
        if members[id] == nil { add(id) }
        operate(leader, .proposeChange(.single(change)))
    }

    /// Asks member `id` to raise or clear the NOSPACE alarm for member `subject`.
    func setAlarm(of subject: MemberID, _ action: AlarmRequest.AlarmAction, at id: MemberID) {
        if action == .activate { counts[.alarms] += 1 }
        request(.alarm, AlarmRequest(action: action, memberID: subject, alarm: .nospace), of: id)
    }

    /// Sends an operator's request to member `id` with full permissions, and ignores the response.
    func request(_ method: Member.Method, _ request: some WireMessage, of id: MemberID) {
        let bytes = request.encoded()
        let number = allocateRequestNumber()
        turn(member(id)) { process, output in
            process.request(method, bytes.view, as: RequestID(number: number), from: .server, into: &output)
        }
    }

    // MARK: Tracing faults

    /// Records a fault in the member's trace, if it's up.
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

    /// Delays all messages to and from a member, as if it were far away. A delay of 0 ends the fault.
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

    /// Sets a member's fsync latency, in milliseconds. A disk that stops hanging resumes work by the next tick.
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
