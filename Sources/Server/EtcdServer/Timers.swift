// Timers.swift: what the server does because time has passed.
//
//     tick     once per heartbeat interval: Raft's clock, the checks that count ticks, and freeing replaced databases
//     purge    every 30 seconds: deletes old files
//     wake     begins a turn when the member has a deadline, or work left from the last turn
//
// READ NEXT  Jobs.swift

internal import EtcdAPI
internal import EventLoop
internal import Identifiers
internal import Member
internal import MemberStorage
internal import ServerSettings

final class Timers {
    private unowned let server: EtcdServer
    /// How many ticks have passed without a leader.
    private(set) var leaderlessTicks = 0
    private lazy var tickTimer = Timer(on: server.loop) { [unowned self] in tick() }
    private lazy var purgeTimer = Timer(on: server.loop) { [unowned self] in server.removeOldFiles() }
    private lazy var wakeTimer = Timer(on: server.loop) { [unowned self] in wake() }
    /// When `wakeTimer` fires, in milliseconds of `EtcdServer.now`; nil while it is not running.
    private var wakesAt: Int64?

    init(of server: EtcdServer) { self.server = server }

    func start() {
        let interval = server.settings.heartbeatMilliseconds * 1_000_000
        tickTimer.start(after: interval, repeating: interval)
        purgeTimer.start(after: 30_000_000_000, repeating: 30_000_000_000)
    }

    private func tick() {
        if server.isPaused { return }
        server.enter()
        server.slowRequests.reportLateHeartbeat()
        server.peerMessages.firstContact.askPeers()
        server.peerMessages.versions.reportPossibleUpgrade()
        server.member.tick(into: &server.output)
        server.disks.logWrites.tick()
        server.disks.replacedStates.freeUnused(on: server.loop)
        server.disks.replacedFiles.freeUnused(on: server.loop)
        leaderlessTicks = server.member.leader == .none ? leaderlessTicks + 1 : 0
        server.slowRequests.reportMissingLeader()
        endStreamsWithoutLeader()
        DebugAccess(server: server).endForbiddenTraces()
    }

    /// Services/OpenStream.swift explains why. Clients can open further streams later, so this is repeated.
    private func endStreamsWithoutLeader() {
        guard leaderlessTicks > 0, leaderlessTicks % (3 * server.settings.electionTicks) == 0 else { return }
        server.handlers.endStreams(with: .noLeader) { [unowned server] in server.lacksLeader($0) }
    }

    /// Makes sure that a turn begins at this time or earlier. A timer that would fire earlier is left unchanged: that
    /// costs at most one turn without work.
    func scheduleTurn(at time: Int64) {
        if let wakesAt, wakesAt <= time { return }
        wakesAt = time
        wakeTimer.start(after: UInt64(max(0, time - server.now)) * 1_000_000)
    }

    private func wake() {
        wakesAt = nil
        server.enter()
    }
}
