// Timers.swift: the timers that drive Raft's clock, deadlines and cleanup.
//
// The member has no clock of its own and only runs when we call it. But even an idle server has to send heartbeats,
// expire leases and clean up, so we keep three timers:
//
//     tick     Every heartbeat interval. Advances Raft's clock, runs periodic checks and frees replaced databases.
//     purge    Every 30 seconds. Deletes old WAL segments and snapshot files.
//     wake     On demand. Starts a turn when the member has a deadline or leftover work.
//
// READ NEXT  JobThread.swift

internal import EtcdAPI
internal import EventLoop
internal import Identifiers
internal import Member
internal import MemberStorage
internal import ServerSettings

/// Wakes the member periodically and at its deadlines.
final class Timers {
    private static let purgeIntervalNanoseconds: UInt64 = 30_000_000_000

    private unowned let server: EtcdServer
    /// The number of consecutive ticks without a leader.
    private(set) var leaderlessTicks = 0
    private lazy var tickTimer = Timer(on: server.loop) { [unowned self] in tick() }
    private lazy var purgeTimer = Timer(on: server.loop) { [unowned self] in server.removeOldFiles() }
    private lazy var wakeTimer = Timer(on: server.loop) { [unowned self] in wake() }
    /// When `wakeTimer` will fire, on the loop's clock, or nil if it isn't running.
    private var wakesAt: UInt64?

    init(of server: EtcdServer) { self.server = server }

    func start() {
        let interval = server.settings.heartbeatMilliseconds * 1_000_000
        tickTimer.start(after: interval, repeating: interval)
        purgeTimer.start(after: Self.purgeIntervalNanoseconds, repeating: Self.purgeIntervalNanoseconds)
    }

    private func tick() {
        if server.isPaused { return }
        server.prepareForInput()
        server.latencyMonitor.reportLateHeartbeat()
        server.peerMessages.wipedMemberCheck.queryPeers()
        server.peerMessages.versions.reportPossibleUpgrade()

        // Raft measures time in ticks. This is what makes a leader send heartbeats, and what eventually makes a
        // follower that hears none start an election.
        server.member.tick(into: &server.output)

        // Catch up on deferred work: write a commit index that no entry has carried to the WAL yet, and free whatever a
        // leader's snapshot has replaced.
        server.disks.logWrites.tick()
        server.disks.replacedStates.freeUnused(on: server.loop)
        server.disks.replacedFiles.freeUnused(on: server.loop)

        // A member without a leader gets no new writes, so its watches go silent. Track how long that has lasted, so we
        // can warn the operator and let clients fail over.
        leaderlessTicks = server.member.leader == .none ? leaderlessTicks + 1 : 0
        server.latencyMonitor.reportMissingLeader()
        endStreamsWithoutLeader()
        DebugAccess(server: server).endForbiddenTraces()
    }

    /// Ends the streams that require a leader after three election timeouts without one (OpenStream.swift).
    /// This repeats at the same interval, because clients can open more streams later.
    private func endStreamsWithoutLeader() {
        guard leaderlessTicks > 0, leaderlessTicks % (3 * server.settings.electionTicks) == 0 else { return }
        server.handlers.endStreams(with: .noLeader) { [unowned server] in server.lacksLeader($0) }
    }

    /// Makes sure a turn starts no later than `time`. If the timer is already set to fire earlier, we leave it alone,
    /// which costs at most one idle turn.
    func scheduleTurn(at time: Int64) {
        // `time` is on the member's clock, which jumps ahead of the loop's when the machine is suspended.
        let delay = UInt64(max(0, time - server.now)) * 1_000_000
        if let wakesAt, wakesAt <= server.loop.now + delay { return }
        wakesAt = server.loop.now + delay
        wakeTimer.start(after: delay)
    }

    private func wake() {
        wakesAt = nil

        // There's no input to pass. This call updates the member's clock and schedules `executeBatch`, which is enough
        // for it to do whatever is due.
        server.prepareForInput()
    }
}
