// LatencyMonitor.swift: logs warnings that explain why requests are slow.
//
// A client whose request times out only sees "context deadline exceeded". The cause is usually in the cluster: there's
// no leader, a disk is slow, or a member is unreachable. We look for those causes and attach them to the warning:
//
//     {"level":"warn","msg":"request stats","time spent":"7.001s","response type":"/etcdserverpb.KV/Put",
//      "causes":["there has been no leader for 12s","m2 does not respond","m3 does not respond"]}
//
// These are the warnings. All of them use etcd's wording except the last, which etcd doesn't have:
//
//     request stats                    A request exceeded `--warning-unary-request-duration`.
//     apply request took too long      An event loop turn or a background job exceeded `--warning-apply-duration`.
//     slow fdatasync                   An fsync of the write-ahead log (WAL) took over a second.
//     leader failed to send out ...    The leader stalled for over two heartbeat intervals, and risks being replaced.
//     prober found high clock drift    A peer's clock is off by over a second. The cluster still works, but
//                                      certificates, signed tokens and log timestamps depend on the clocks.
//     there is no leader               Logged after ten seconds without one, and then every 30 seconds.
//
// READ NEXT  TraceOutputs.swift
// SHOWN BY   Tests/Processes/Server/test_flags.py, and test_fault_injection.py with hanging disks and partitions

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import Files
internal import GRPC
internal import GoText
internal import HTTP
internal import Identifiers
internal import JSON
internal import Member
internal import Membership
internal import Peers
internal import Protobuf
internal import ServerSettings

/// Times requests, turns, fsyncs and peers for the logs and metrics. Times are in nanoseconds unless noted otherwise.
final class LatencyMonitor {
    /// A stretch of the member's work that may explain a slow turn.
    private struct SlowWork {
        let end: UInt64
        /// The commands that it applied, or "requests" if there were none.
        let names: Set<String>
    }

    private static let millisecond: UInt64 = 1_000_000
    /// Work that takes longer than this is remembered in `slowWork`.
    private static let notableWork = millisecond
    /// The upper limit for the interval at which we read the CPU clock.
    private static let maxSamplingInterval = 10 * millisecond
    /// A turn without slow work by the member must exceed this to get a warning, however low the flag is set.
    private static let slowConnectionTurn = 10 * millisecond
    /// Turns that take longer than this are counted in `Metrics.longTurns`.
    private static let longTurn = 50 * millisecond
    /// An fsync or round trip that takes longer than this is listed as a possible cause of slow requests.
    private static let notableDelay = 100 * millisecond
    private static let slowFsync = 1_000 * millisecond
    private static let maxClockDrift = 1_000 * millisecond
    private static let firstNoLeaderWarningSeconds = 10
    private static let noLeaderWarningIntervalSeconds = 30

    private unowned let server: EtcdServer
    private let settings: Settings
    private let log: ServerLog
    private var lastFsyncDuration: UInt64 = 0
    /// When the member last received a tick, in milliseconds of `EtcdServer.now`.
    private var lastTick: Int64 = 0
    /// The event loop thread's total CPU time when the loop last reported a turn.
    private var cpuTime: UInt64 = 0
    /// The member's slow work since that report.
    private var slowWork: [SlowWork] = []
    /// The duration of the background job that finished in this turn, or 0 if none did.
    private var jobDuration: UInt64 = 0
    /// The peers whose current clock drift we've already warned about.
    private var driftingPeers: Set<MemberID> = []

    /// The value of `--warning-apply-duration`.
    private var slowApplyLimit: UInt64 { UInt64(max(0, settings.slowApply)) }

    init(of server: EtcdServer) {
        self.server = server
        settings = server.settings
        log = server.log
    }

    /// Installs the callbacks that time calls, turns and round trips to peers.
    func start() {
        lastTick = server.now
        observeCalls()
        observeTurns()
        observePeers()
    }

    private func observeCalls() {
        let limit = UInt64(max(0, settings.slowRequest))
        let timesEveryCall = settings.metrics == "extensive"
        server.grpc.slowCallThreshold = timesEveryCall ? 0 : limit
        server.grpc.reportSlow = { [unowned self] call, time in
            if timesEveryCall { server.metrics.calls[call.method.path, default: .grpcLatency].add(time) }
            guard time >= limit else { return }

            // Closing a connection can end thousands of slow calls at once. `admit` spreads their warnings over several
            // turns if necessary, so that logging doesn't stall the loop.
            let method = call.method
            let peer = call.exchange.connection.peer
            server.loop.admit(for: server.grpc) { [unowned self] in reportSlowCall(method, from: peer, time) }
        }
    }

    private func observeTurns() {
        // Reading the CPU clock is a system call, which is too expensive for every turn. The loop calls us at most once
        // per interval, but never skips a turn that's longer than that. A turn's CPU time can thus include up to one
        // interval of earlier work, so we keep the interval within a tenth of the warning limit.
        let interval = min(Self.maxSamplingInterval, slowApplyLimit / 10)
        server.loop.reportTurns(every: interval) { [unowned self] in
            reportIfLong($0)

            // Merge freed heap blocks regularly, or the allocator would merge them all at once and stall a later turn.
            FreeMemory.mergeSmallBlocks()
        }
    }

    private func observePeers() {
        server.peers.reportRoundTrip = { [unowned self] peer, roundTrip, reply in
            server.metrics.roundTrips[peer, default: Histogram(fromMicroseconds: 100, buckets: 16)].add(roundTrip)
            server.v2Service?.count(.roundTrip(roundTrip, to: peer))
            checkClockDrift(of: peer, reply, after: roundTrip)
        }
    }

    /// Compares the time in a peer's probe reply with our own clock. Warns once each time they drift apart.
    private func checkClockDrift(of peer: MemberID, _ reply: ByteSlice, after roundTrip: UInt64) {
        guard let text = (try? JSONValue(parsing: reply.view))?["Now"]?.string, let peerClock = RFC3339Time.parse(text)
        else { return }

        // The peer read its clock at some point during the round trip. We assume it was the midpoint, and allow for
        // being wrong by half a round trip.
        let halfRoundTrip = Int64(clamping: roundTrip / 2)
        let drift = SystemClock.wallNanoseconds &- halfRoundTrip &- peerClock
        guard drift.magnitude > Self.maxClockDrift + halfRoundTrip.magnitude else {
            driftingPeers.remove(peer)
            return
        }
        guard driftingPeers.insert(peer).inserted else { return }
        log.warn("prober found high clock drift") {
            $0.text("remote-peer-id", "\(peer)")
            $0.text("clock-drift", GoText.duration(drift))
            $0.text("rtt", durationText(roundTrip))
        }
    }

    private func reportSlowCall(_ method: GRPCMethod, from peer: SocketAddress, _ time: UInt64) {
        let path = method.path.view.lossyText

        // We only warn about unary calls, since a stream stays open for as long as its client wants.
        guard EtcdAPISchema.calls.first(where: { $0.path == path })?.kind == .unary else { return }
        log.warn("request stats") {
            $0.text("time spent", durationText(time))
            $0.text("remote", "\(peer)")
            $0.text("response type", path)
            $0.texts("causes", likelyCauses(of: time))
        }
    }

    /// Records how long the member's part of a turn took. Call it after executing the effects.
    func reportTurn(applying commands: [Member.Output.Applied], compacting: Bool, since turnBegan: UInt64) {
        let end = EventLoop.preciseNow
        let time = end &- turnBegan
        if !commands.isEmpty { server.metrics.count(commands, in: time + jobDuration) }
        server.metrics.watchResponses.endTurn(after: time)
        jobDuration = 0
        if compacting { server.metrics.compactionPauses.add(time) }
        if time > min(Self.notableWork, slowApplyLimit) {
            let names: Set<String> = commands.isEmpty ? ["requests"] : Set(commands.map(\.name))
            slowWork.append(SlowWork(end: end, names: names))
        }
    }

    /// Counts and logs a turn if it was slow. `turn` runs from its start time to its end time.
    private func reportIfLong(_ turn: Range<UInt64>) {
        let previousCPUTime = exchange(&cpuTime, with: SystemClock.threadNanoseconds)

        // Attribute the turn to the member's slow work during it. If there was none, put it down to connection I/O.
        let names = exchange(&slowWork, with: []).filter { $0.end >= turn.lowerBound }.flatMap(\.names)
        let work = names.isEmpty ? ["connections"] : Set(names).sorted()

        let time = UInt64(turn.count)
        if time > Self.longTurn { server.metrics.longTurns[work.joined(separator: ","), default: 0] += 1 }
        let isWorthReporting = !names.isEmpty || time > Self.slowConnectionTurn
        guard time > slowApplyLimit, isWorthReporting else { return }
        warnAboutSlowWork(work, took: time, loopCPUTime: min(time, cpuTime - previousCPUTime))
    }

    /// Records a finished background job, and warns if it was slow.
    func report(_ job: Job, since began: UInt64) {
        jobDuration = EventLoop.preciseNow &- began
        if jobDuration > slowApplyLimit { warnAboutSlowWork(job.tasks, took: jobDuration, loopCPUTime: nil) }
    }

    /// Logs a slow turn or job. `loopCPUTime` is the CPU time that the event loop spent on it. It's nil for a job,
    /// which runs on another thread and doesn't hold up Raft.
    private func warnAboutSlowWork(_ work: [String], took time: UInt64, loopCPUTime: UInt64?) {
        server.metrics.slowTurns += 1
        log.warn("apply request took too long") {
            $0.text("took", durationText(time))
            $0.text("expected-duration", GoText.duration(settings.slowApply))
            $0.texts("commands", work)
            $0.bool("raft-waited", loopCPUTime != nil)

            // For the rest of the time, the thread was waiting for a CPU or for database pages to be read from disk.
            if let loopCPUTime { $0.text("processor-time", durationText(loopCPUTime)) }
        }
    }

    /// Records the duration of a WAL fsync, and warns if it was slow.
    func reportSync(_ time: UInt64) {
        lastFsyncDuration = time
        guard time > Self.slowFsync else { return }
        log.warn("slow fdatasync") {
            $0.text("took", durationText(time))
            $0.text("expected-duration", "1s")
        }
    }

    /// Warns if a leader's tick is late, since that delays its heartbeats. Call it on every tick.
    func reportLateHeartbeat() {
        let interval = Int64(settings.heartbeatMilliseconds)
        let elapsed = server.now - lastTick
        lastTick = server.now
        guard elapsed > 2 * interval, server.member.isLeader, server.member.membership.peers.count > 1 else { return }
        server.metrics.lateHeartbeats += 1
        log.warn(
            "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk"
        ) {
            $0.text("heartbeat-interval", "\(interval)ms")
            $0.text("expected-duration", "\(2 * interval)ms")
            $0.text("exceeded-duration", "\(elapsed - 2 * interval)ms")
        }
    }

    /// Warns periodically while there's no leader. Call it on every tick.
    func reportMissingLeader() {
        let ticksPerSecond = max(1, Int(1_000 / settings.heartbeatMilliseconds))
        let ticksSinceFirstWarning = server.timers.leaderlessTicks - Self.firstNoLeaderWarningSeconds * ticksPerSecond
        let intervalTicks = Self.noLeaderWarningIntervalSeconds * ticksPerSecond
        guard ticksSinceFirstWarning >= 0, ticksSinceFirstWarning % intervalTicks == 0 else { return }
        log.warn("there is no leader, so this member rejects writes") { $0.texts("causes", likelyCauses()) }
    }

    /// Describes what may be delaying requests now, or may have delayed one that just finished after `time`.
    private func likelyCauses(of time: UInt64 = 0) -> [String] {
        var causes: [String] = []
        if server.timers.leaderlessTicks > 0 {
            let leaderlessTime =
                UInt64(server.timers.leaderlessTicks) * settings.heartbeatMilliseconds * Self.millisecond
            causes.append("there has been no leader for \(durationText(leaderlessTime))")
        } else if EventLoop.preciseNow &- server.metrics.leaderSince < time {
            let leader = server.member.leader
            causes.append("\(name(of: server.member.membership[leader])) became the leader meanwhile")
        }

        if lastFsyncDuration > Self.notableDelay {
            causes.append("syncing the write-ahead log took \(durationText(lastFsyncDuration))")
        }

        for peer in server.member.membership.peers where peer.id != server.member.id {
            let name = name(of: peer)
            guard let roundTrip = server.peers.counters(of: peer.id).roundTrip else {
                causes.append("\(name) does not respond")
                continue
            }
            if roundTrip > Self.notableDelay {
                causes.append("\(name) needed \(durationText(roundTrip)) to respond")
            }
        }
        return causes
    }

    private func durationText(_ nanoseconds: UInt64) -> String { GoText.duration(Int64(clamping: nanoseconds)) }

    private func name(of peer: ClusterPeer?) -> String {
        guard let peer else { return "another member" }
        return peer.name.isEmpty ? "\(peer.id)" : peer.name
    }
}
