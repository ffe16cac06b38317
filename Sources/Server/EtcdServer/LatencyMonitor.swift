// LatencyMonitor.swift: says in the log why requests are slow.
//
// A client whose request fails or takes long sees only "context deadline exceeded". The reason is usually in the
// cluster: there is no leader, a disk is slow, or a member cannot be reached. This file looks for these causes and adds
// them to the warning about a slow request:
//
//     {"level":"warn","msg":"request stats","time spent":"7.001s","response type":"/etcdserverpb.KV/Put",
//      "causes":["there has been no leader for 12s","m2 does not respond","m3 does not respond"]}
//
//     warning                             when
//     request stats                       a request took longer than `--warning-unary-request-duration`
//     apply request took too long         a turn of the event loop or a job took longer than
//                                         `--warning-apply-duration`, with the commands that it applied. Only in the
//                                         first case is `raft-waited` true
//     slow fdatasync                      a sync of the write-ahead log took longer than a second
//     leader failed to send out heart-    this leader was busy or paused for more than two heartbeat intervals, so the
//         beat on time; took too long     others may elect a new one
//     there is no leader                  after ten seconds without one, and then every 30 seconds; with the causes
//     prober found high clock drift       the clock of another member differs by more than a second. The cluster works,
//                                         but certificates, signed tokens and the times in logs depend on the clocks
//
// All but the fifth message are etcd's.
//
// READ NEXT  AutoTLS.swift
// SHOWN BY   Tests/Processes/Server/test_flags.py, and test_fault_injection.py with hanging disks and separated members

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

final class LatencyMonitor {
    private unowned let server: EtcdServer
    private let settings: Settings
    private let log: ServerLog
    /// How long the last sync of the write-ahead log took, in nanoseconds.
    private var lastSync: UInt64 = 0
    /// When the member last received a tick, in milliseconds of `EtcdServer.now`.
    private var lastTick: Int64 = 0
    /// How long this thread had used a processor when the event loop last reported a turn, in nanoseconds.
    private var processorTime: UInt64 = 0
    /// When the member has needed more than a millisecond since then, and for what.
    private var slowWork: [(end: UInt64, names: Set<String>)] = []
    /// The duration of a job that has ended in this turn.
    private var jobTime: UInt64 = 0
    /// The peers whose clocks differ from that of this machine.
    private var driftingPeers: Set<MemberID> = []

    init(of server: EtcdServer) {
        self.server = server
        settings = server.settings
        log = server.log
    }

    /// Begins to observe calls and connections.
    func start() {
        lastTick = server.now
        let limit = UInt64(max(0, settings.slowRequest))
        let countsAll = settings.metrics == "extensive"
        server.grpc.slowCallThreshold = countsAll ? 0 : limit
        server.grpc.reportSlow = { [unowned self] call, time in
            if countsAll { server.metrics.calls[call.method.path, default: .ofCalls].add(time) }
            guard time >= limit else { return }
            // Thousands of slow calls end at once when their connection is closed.
            let method = call.method
            let peer = call.exchange.connection.peer
            server.loop.admit(for: server.grpc) { [unowned self] in report(method, from: peer, time) }
        }
        // The processor time of a turn can include that of the interval before it, so the interval is a tenth of the
        // limit.
        server.loop.reportTurns(every: UInt64(max(0, min(10_000_000, settings.slowApply / 10)))) { [unowned self] in
            reportIfLong($0)
            FreeMemory.mergeSmallBlocks()
        }
        server.peers.reportRoundTrip = { [unowned self] peer, time, reply in
            server.metrics.roundTrips[peer, default: Histogram(from: 100, buckets: 16)].add(time)
            server.v2Service?.count(.roundTrip(time, to: peer))
            reportClock(of: peer, reply, after: time)
        }
    }

    /// Compares the clock of a peer, which its reply to a probe contains, with the clock of this machine. Logs a
    /// warning when they begin to differ.
    private func reportClock(of peer: MemberID, _ reply: ByteSlice, after time: UInt64) {
        guard let text = (try? JSONValue(parsing: reply.view))?["Now"]?.string, let theirs = RFC3339Time.parse(text)
        else { return }
        // The peer has read its clock at some time between the request and now.
        let halfTime = Int64(clamping: time / 2)
        let drift = SystemClock.wallNanoseconds &- halfTime &- theirs
        guard drift.magnitude > 1_000_000_000 + halfTime.magnitude else {
            driftingPeers.remove(peer)
            return
        }
        guard driftingPeers.insert(peer).inserted else { return }
        log.warn("prober found high clock drift") {
            $0.text("remote-peer-id", "\(peer)")
            $0.text("clock-drift", GoText.duration(drift))
            $0.text("rtt", GoText.duration(Int64(clamping: time)))
        }
    }

    private func report(_ method: GRPCMethod, from peer: SocketAddress, _ time: UInt64) {
        let path = method.path.view.lossyText
        // A stream stays open as long as its client wants.
        guard EtcdAPISchema.calls.first(where: { $0.path == path })?.kind == .unary else { return }
        log.warn("request stats") {
            $0.text("time spent", GoText.duration(Int64(clamping: time)))
            $0.text("remote", "\(peer)")
            $0.text("response type", path)
            $0.texts("causes", causes(of: time))
        }
    }

    /// Call this when the effects of a turn have been executed.
    func reportTurn(applying commands: [Member.Output.Applied], compacting: Bool, since turnBegan: UInt64) {
        let end = EventLoop.preciseNow
        let time = end &- turnBegan
        if !commands.isEmpty { server.metrics.count(commands, in: time + jobTime) }
        server.metrics.watchResponses.endTurn(after: time)
        jobTime = 0
        if compacting { server.metrics.compactionPauses.add(time) }
        if time > min(1_000_000, UInt64(max(0, settings.slowApply))) {
            slowWork.append((end, commands.isEmpty ? ["requests"] : Set(commands.map(\.name))))
        }
    }

    private func reportIfLong(_ turn: Range<UInt64>) {
        // Reading this clock is a system call, which would cost too much in each turn.
        let before = exchange(&processorTime, with: SystemClock.threadNanoseconds)
        let names = exchange(&slowWork, with: []).filter { $0.end >= turn.lowerBound }.flatMap(\.names)
        let work = names.isEmpty ? ["connections"] : Set(names).sorted()
        let time = UInt64(turn.count)
        if time > 50_000_000 { server.metrics.longTurns[work.joined(separator: ","), default: 0] += 1 }
        guard time > UInt64(max(0, settings.slowApply)), !names.isEmpty || time > 10_000_000 else { return }
        warnOfSlow(work, took: time, loopTime: min(time, processorTime - before))
    }

    /// Call this when a job has returned.
    func report(_ job: Job, since began: UInt64) {
        jobTime = EventLoop.preciseNow &- began
        if jobTime > UInt64(max(0, settings.slowApply)) { warnOfSlow(job.tasks, took: jobTime, loopTime: nil) }
    }

    /// `loopTime` is how long the event loop has used a processor for this work. Nil for a job.
    private func warnOfSlow(_ work: [String], took time: UInt64, loopTime: UInt64?) {
        server.metrics.slowTurns += 1
        log.warn("apply request took too long") {
            $0.text("took", GoText.duration(Int64(clamping: time)))
            $0.text("expected-duration", GoText.duration(settings.slowApply))
            $0.texts("commands", work)
            $0.bool("raft-waited", loopTime != nil)
            // At other times, the thread waited for a processor, or for pages of the database that are not in memory.
            if let loopTime { $0.text("processor-time", GoText.duration(Int64(clamping: loopTime))) }
        }
    }

    /// Call this after each sync of the write-ahead log.
    func reportSync(_ time: UInt64) {
        lastSync = time
        guard time > 1_000_000_000 else { return }
        log.warn("slow fdatasync") {
            $0.text("took", GoText.duration(Int64(clamping: time)))
            $0.text("expected-duration", "1s")
        }
    }

    /// Call this for each tick, with which a leader sends its heartbeats.
    func reportLateHeartbeat() {
        let interval = Int64(settings.heartbeatMilliseconds)
        let passed = server.now - lastTick
        lastTick = server.now
        guard passed > 2 * interval, server.member.isLeader, server.member.membership.peers.count > 1 else { return }
        server.metrics.lateHeartbeats += 1
        log.warn(
            "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk"
        ) {
            $0.text("heartbeat-interval", "\(interval)ms")
            $0.text("expected-duration", "\(2 * interval)ms")
            $0.text("exceeded-duration", "\(passed - 2 * interval)ms")
        }
    }

    /// Call this for each tick.
    func reportMissingLeader() {
        let second = max(1, Int(1_000 / settings.heartbeatMilliseconds))
        let ticks = server.timers.leaderlessTicks
        guard ticks >= 10 * second, (ticks - 10 * second) % (30 * second) == 0 else { return }
        log.warn("there is no leader, so this member rejects writes") { $0.texts("causes", causes()) }
    }

    /// What may delay requests at this moment, or has delayed one that took `time`.
    private func causes(of time: UInt64 = 0) -> [String] {
        var found: [String] = []
        if server.timers.leaderlessTicks > 0 {
            let time = UInt64(server.timers.leaderlessTicks) * settings.heartbeatMilliseconds * 1_000_000
            found.append("there has been no leader for \(GoText.duration(Int64(clamping: time)))")
        } else if EventLoop.preciseNow &- server.metrics.leaderSince < time {
            let leader = server.member.leader
            found.append("\(name(of: server.member.membership[leader])) became the leader meanwhile")
        }
        if lastSync > 100_000_000 {
            found.append("syncing the write-ahead log took \(GoText.duration(Int64(clamping: lastSync)))")
        }
        for peer in server.member.membership.peers where peer.id != server.member.id {
            let name = name(of: peer)
            guard let time = server.peers.counters(of: peer.id).roundTrip else {
                found.append("\(name) does not respond")
                continue
            }
            if time > 100_000_000 {
                found.append("\(name) needed \(GoText.duration(Int64(clamping: time))) to respond")
            }
        }
        return found
    }

    private func name(of peer: ClusterPeer?) -> String {
        guard let peer else { return "another member" }
        return peer.name.isEmpty ? "\(peer.id)" : peer.name
    }
}
