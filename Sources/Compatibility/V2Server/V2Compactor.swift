// V2Compactor.swift: compacts the history before the writes of the v2 API fill the quota.
//
// etcd's v2 store has no history, so v2 clients never compact. Here, though, every write adds a revision. v3 clients
// share that history and may need it, so we only compact when the database approaches its quota:
//
//     pages in use     0 ----------------------------- 3/4 ------- 7/8 ------- quota
//                                                       |           |
//                      compact the older half of the revisions,     v2 writes wait for
//                      and the other half if that is not enough     the compaction
//
// If live data takes up most of the quota, we'd compact on every write and gain almost nothing. So the first threshold
// is at least halfway between the quota and the size after the last compaction.
//
// A compaction frees pages but does not shorten the file, so only the pages in use count for the quota (Quota.swift).
// All of this is disabled if the operator has configured a compaction retention.
//
// READ NEXT  V2Feed.swift
// SHOWN BY   Tests/Processes/Compatibility/test_v2_api.py

internal import Bytes
internal import EtcdAPI
internal import EtcdServer
internal import EventLoop
internal import GRPC
internal import Identifiers
internal import MVCC
internal import Member
internal import ServerSettings

final class V2Compactor {
    /// The progress of a compaction. `orElse` is the revision for a second one, if the first doesn't free enough.
    private enum Stage: Equatable {
        case idle
        /// The feed has not reached the revision yet. A compaction that overtook it would disconnect watchers.
        case planned(Revision, orElse: Revision)
        /// We've requested the compaction and are waiting for it to finish.
        case proposed
    }

    /// How often we check the size, in nanoseconds. Writes from v3 clients and other members bypass `reserve`.
    private static let interval: UInt64 = 100_000_000

    private unowned let server: EtcdServer
    private let feed: V2Feed
    private lazy var timer = Timer(on: server.loop) { [unowned self] in tick() }
    /// The writes waiting for space, oldest first. Deadlines are in milliseconds on the server's clock.
    private var waiting: [(bytes: Int, deadline: Int64, write: () -> Void)] = []
    /// The size of the writes in progress, which the database does not have yet.
    private var reservedBytes = 0
    /// The lowest number of bytes in use since the last compaction.
    private var baselineBytes = 0
    private var stage = Stage.idle
    /// Prevents recursion in `admit` when a write finishes immediately.
    private var isAdmitting = false

    /// Whether a compaction is under way, including one that another member requested.
    private var isCompacting: Bool { stage != .idle || server.member.isCompacting }
    private var quota: Int { server.member.options.quotaBytes }
    private var usedBytes: Int { server.member.backendBytesInUse }
    /// We compact above this size: 3/4 of the quota, or halfway from `baselineBytes` to the quota if that's more.
    private var compactionThreshold: Int { max(quota / 4 * 3, quota / 2 + baselineBytes / 2) }
    /// Writes wait above this size, which is halfway from `compactionThreshold` to the quota.
    private var backpressureThreshold: Int { compactionThreshold / 2 + quota / 2 }
    /// A compaction should get down to this size. Stopping just below `compactionThreshold` would soon trigger another.
    private var targetBytes: Int { quota / 8 * 5 }

    /// Nil if the operator has chosen a retention.
    init?(of server: EtcdServer, _ feed: V2Feed) {
        guard server.settings.compactsNearQuota else { return nil }
        self.server = server
        self.feed = feed
        timer.start(after: Self.interval, repeating: Self.interval)
    }

    /// Calls `write` when the database has space for it, when waiting would not help, or at the deadline. Call
    /// `release` after the write.
    func reserve(_ bytes: Int, until deadline: Int64, then write: @escaping () -> Void) {
        waiting.append((bytes, deadline, write))
        proceed()
    }

    func release(_ bytes: Int) {
        reservedBytes -= bytes
        proceed()
    }

    private func tick() {
        if case .planned = stage { feed.requestProgress() }
        proceed()
    }

    /// Plans or starts a compaction if space is short, then starts the writes that may run.
    private func proceed() {
        guard server.shutdown.signal == nil else { return admit() }
        baselineBytes = min(baselineBytes, usedBytes)
        let isFull = server.member.alarms.contains { $0.alarm == .nospace }
        let needsSpace = isFull || usedBytes + (waiting.first?.bytes ?? 0) > compactionThreshold
        let compacted = max(.zero, server.member.compacted)
        let newest = server.member.revision

        // Plan to discard the older half of the remaining history, and start once the feed has passed it.
        if needsSpace, !isCompacting, compacted < newest {
            stage = .planned(Revision(rawValue: (compacted.rawValue + newest.rawValue + 1) / 2), orElse: newest)
        }
        if case .planned(let revision, let fallback) = stage, feed.position >= revision {
            compact(to: revision, orElse: fallback)
        }
        admit()
    }

    /// Starts waiting writes in arrival order, until one has to keep waiting.
    private func admit() {
        guard !isAdmitting else { return }
        isAdmitting = true
        defer { isAdmitting = false }
        while let next = waiting.first {
            let fits = usedBytes + reservedBytes + next.bytes <= backpressureThreshold
            let waitingCannotHelp = reservedBytes == 0 && !isCompacting
            guard fits || waitingCannotHelp || server.now >= next.deadline else { return }
            waiting.removeFirst()
            reservedBytes += next.bytes
            next.write()
        }
    }

    /// Compacts up to `revision`. If that doesn't reach `targetBytes`, plans a second compaction up to `newest`.
    private func compact(to revision: Revision, orElse newest: Revision) {
        stage = .proposed
        let before = usedBytes
        server.callMember(.compact, CompactionRequest(revision: revision, physical: true), as: .server, for: self) {
            [self] result in
            stage = .idle
            // After an error, the next call of `proceed` tries again. Another member may have compacted first.
            guard case .success = result else { return admit() }
            server.log.warn("compacted the history, because the database is near its quota") {
                $0.number("compact-revision", revision.rawValue)
                $0.number("bytes-in-use-before", before)
                $0.number("bytes-in-use", usedBytes)
                $0.text("advice", "--enable-v2 causes this. To choose what is kept, set --auto-compaction-retention")
            }
            if usedBytes > targetBytes, revision < newest {
                stage = .planned(newest, orElse: newest)
            } else {
                baselineBytes = usedBytes
            }
            admit()
        }
    }
}
