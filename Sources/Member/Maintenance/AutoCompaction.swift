// AutoCompaction.swift: compacting history on a schedule.
//
// Every write adds a revision, so unless someone compacts the history, the database grows until it hits its quota. The
// leader can take care of this by proposing compactions regularly, just as a client would. It's configured with
// --auto-compaction-mode and --auto-compaction-retention:
//
//     revision, 1000    compact every 5 minutes, keeping the latest 1,000 revisions
//     periodic, 8h      compact every hour, keeping the last 8 hours of revisions
//
// Periodic mode needs to know which revision was current 8 hours ago, but the database stores no timestamps. So every
// member samples the current revision ten times per period, or every 6 minutes if the period is longer than an hour,
// and keeps about one period's worth of samples. The oldest sample is the revision to compact at.
//
//     period 1h    sample every 6 min    first compaction after 1h, then every hour
//     period 8h    sample every 6 min    first compaction after 8h, then every hour
//
// The samples live in memory, so a restarted member starts over. The timing matches etcd 3.5.
//
// READ NEXT  Callers.swift
// SHOWN BY   AutoCompactionTests

import Apply
import EtcdAPI
import Identifiers
import MVCC
import Work

extension Member {
    /// How much history auto-compaction keeps.
    package enum Retention: Hashable, Sendable {
        /// Auto-compaction is off.
        case everything
        /// Keep this many milliseconds of history.
        case period(Int64)
        /// Keep this many of the latest revisions.
        case revisions(Int64)
    }
}

/// Decides when to compact, and at which revision.
struct AutoCompaction {
    private static let hour: Int64 = 3_600_000

    private let retention: Member.Retention
    /// Milliseconds between checks.
    private let interval: Int64
    /// When the next check is due, or nil until `target` is first called.
    private var nextCheck: Int64?
    /// In periodic mode, the store's revision at each recent check, oldest first.
    private var samples: [Revision] = []
    /// The compaction attempted at the previous check, if any. The next check finds out whether it succeeded.
    private var attempt: (time: Int64, revision: Revision)?
    /// When the last successful compaction was attempted, or when the member started if there hasn't been one.
    private var lastSuccess: Int64 = 0
    /// Whether this member has attempted a periodic compaction since it started.
    private var hasTried = false

    init(_ retention: Member.Retention) {
        self.retention = retention
        switch retention {
        case .everything: interval = .max
        case .period(let period): interval = max(1, min(period, Self.hour) / 10)
        case .revisions: interval = Int64(threshold(300_000, atLeast: 300))
        }
    }

    /// Returns the revision to compact at, or nil if no compaction is due. Call it on every turn with the store's
    /// current and compacted revisions.
    mutating func target(at now: Int64, _ revision: Revision, compacted: Revision, isLeader: Bool) -> Revision? {
        guard retention != .everything, now >= nextCheck ?? .min else { return nil }
        let isStart = nextCheck == nil
        nextCheck = now + interval
        if isStart { lastSuccess = now }

        // A proposal can be lost, for example when the cluster loses its leader, so the previous attempt only counts if
        // the store has really been compacted that far. If it hasn't, the compaction is still due and the leader
        // retries it below. Checks are at most 6 minutes apart.
        if let attempt, compacted >= attempt.revision { lastSuccess = attempt.time }
        attempt = nil

        // Only the leader proposes compactions, but followers take samples too. Otherwise a newly elected leader would
        // have to wait a whole period before it could compact.
        defer { record(revision) }
        guard isLeader, !isStart else { return nil }
        let target: Revision
        switch retention {
        case .everything: return nil
        case .revisions(let count): target = Revision(rawValue: revision.rawValue - count)
        case .period(let period):
            // The first compaction waits a full period, because until then even the oldest sample is too recent. After
            // that, compact at least hourly so that expired history doesn't pile up.
            let wait = hasTried ? min(period, Self.hour) : period
            guard now - lastSuccess >= wait, let oldest = samples.first else { return nil }
            hasTried = true
            target = oldest
        }

        // There's nothing to propose if the store is already compacted that far, or has fewer revisions than we want to
        // keep. The next check will count that as a success.
        attempt = (now, target)
        return target > max(compacted, .zero) ? target : nil
    }

    /// Adds a sample to the sliding window, dropping the oldest once the window spans more than a period.
    private mutating func record(_ revision: Revision) {
        guard case .period(let period) = retention else { return }
        samples.append(revision)
        if samples.count > Int(period / interval) + 1 { samples.removeFirst() }
    }

    mutating func proposeIfDue(_ proposals: inout ProposalBatches, _ shared: inout SharedState) {
        let revision = shared.state.store.revision
        let compacted = shared.state.store.compacted
        if let target = target(at: shared.now, revision, compacted: compacted, isLeader: shared.isLeader) {
            proposals.queueOwnCommand(.compaction(CompactionRequest(revision: target)), &shared)
        }
    }
}
