// Failpoints.swift: the points at which etcd's robustness tests stop or delay a member, in the terms of this server.
//
// etcd compiles such points into its code. Here they are recognized from the outside, by the member's system calls,
// state and logs, so the server needs no hooks for them. A point is a list of steps that must happen in this order; the
// last one stops or delays the member. Tests/robustness.md explains each row.
//
// READ NEXT  FailpointTriggers.swift

import Backend
import EtcdServer
import Identifiers
import MVCC
import Member
import Raft
import RaftMessages
import SimulatedKernel

/// A point in a member's execution at which it's crashed or delayed. The names are etcd's.
struct Failpoint {
    /// What the operator must do, so that a member comes to the point.
    enum Cause {
        case write, leaderWrite, followerWrite, compaction, defragmentation, snapshot, membershipChange, watch,
            slowWatch
    }

    /// Tests one observed step of a server's process.
    typealias Condition = (Step, Server) -> Bool

    let name: String
    let cause: Cause
    let steps: [Condition]
    /// Whether the member sleeps here instead of crashing.
    let delays: Bool

    init(_ name: String, _ cause: Cause, _ steps: Condition..., delays: Bool = false) {
        self.name = name
        self.cause = cause
        self.steps = steps
        self.delays = delays
    }

    static var all: [Failpoint] { commits + compactions + raft + snapshots + watches }

    /// A database commit writes its data pages, fsyncs, writes a meta page and fsyncs again. These failpoints fall
    /// before, between and after those steps, or inside a defragmentation.
    private static var commits: [Failpoint] {
        [
            Failpoint(
                "BackendBeforePreCommitHookPanic", .write,
                turn { $0.applied > $0.durableApplied }),
            Failpoint("BackendAfterPreCommitHookPanic", .write, before(.size, database)),
            Failpoint("BeforeCommitPanic", .write, writesPages),
            Failpoint("BackendBeforeStartDBTxnPanic", .write, writesPages, before(.sync, database)),
            Failpoint("BackendAfterStartDBTxnPanic", .write, writesMetaPage),
            Failpoint("BackendBeforeWritebackBufPanic", .write, writesMetaPage, before(.sync, database)),
            Failpoint("AfterCommitPanic", .write, writesMetaPage, after(.sync, database)),
            Failpoint(
                "BackendAfterWritebackBufPanic", .write, writesMetaPage, after(.sync, database), turn { _ in true }),
            Failpoint("DefragBeforeCopyPanic", .defragmentation, turn { $0.isDefragmenting }),
            Failpoint(
                "DefragBeforeRenamePanic", .defragmentation, turn { $0.isDefragmenting },
                before(.truncate(shortens: true), database)),
        ]
    }

    private static var compactions: [Failpoint] {
        // Listing `begun` twice waits for the compaction's second turn, when it's partly done.
        let begun = turn { $0.isCompacting }
        let commit = after(.sync, database)
        let finished = logs(ServerLog.compactionFinished)
        return [
            Failpoint("CompactBeforeCommitScheduledCompactPanic", .compaction, begun),
            Failpoint(
                "CompactAfterCommitScheduledCompactPanic", .compaction, begun, writesPages, writesMetaPage, commit),
            Failpoint("CompactBeforeCommitBatchPanic", .compaction, begun, begun, writesPages),
            Failpoint("CompactAfterCommitBatchPanic", .compaction, begun, begun, writesPages, writesMetaPage, commit),
            Failpoint("CompactBeforeSetFinishedCompactPanic", .compaction, begun, begun),
            Failpoint(
                "CompactAfterSetFinishedCompactPanic", .compaction, finished, writesPages, writesMetaPage, commit),
        ]
    }

    private static var raft: [Failpoint] {
        let writesLog: Condition = { step, _ in
            if case .before(.write, let path) = step { path.hasSuffix(".wal") } else { false }
        }
        return [
            Failpoint("RaftBeforeSavePanic", .write, writesLog),
            Failpoint("RaftBeforeSaveSleep", .write, writesLog, delays: true),
            Failpoint("RaftAfterSavePanic", .write, after(.sync, ".wal")),
            Failpoint("RaftAfterSaveSleep", .write, after(.sync, ".wal"), delays: true),
            Failpoint(
                "RaftBeforeLeaderSendPanic", .leaderWrite,
                sends(on: Server.peerPort) { $0.isLeader && $0.lastEntry > $0.committed }),
            Failpoint(
                "RaftBeforeFollowerSendPanic", .followerWrite, after(.sync, ".wal"),
                sends(on: Server.peerPort) { !$0.isLeader }),
            Failpoint("BeforeApplyOneConfChangeSleep", .membershipChange, turn { $0.hasUnappliedChange }, delays: true),
        ]
    }

    /// A follower saves the leader's database as a .snap.db file, records the snapshot, and renames that file over its
    /// own database.
    private static var snapshots: [Failpoint] {
        let received: Condition = { step, _ in
            if case .after(.rename(let new), _) = step { new.hasSuffix(".snap.db") } else { false }
        }
        let replacing = FileOperation.rename(to: "/data/member/snap/db")
        let applied = logs(ServerLog.snapshotApplied)
        return [
            Failpoint("RaftBeforeSaveSnapPanic", .snapshot, received, before(.create, "")),
            Failpoint("RaftAfterSaveSnapPanic", .snapshot, received, after(.create, ""), after(.sync, ".wal")),
            Failpoint("RaftBeforeApplySnapPanic", .snapshot, before(replacing, ".snap.db")),
            Failpoint("ApplyBeforeOpenSnapshot", .snapshot, after(replacing, ".snap.db"), before(.open, database)),
            Failpoint("RaftAfterApplySnapPanic", .snapshot, applied),
            Failpoint("RaftAfterWALReleasePanic", .snapshot, applied, after(.remove, "")),
        ]
    }

    private static var watches: [Failpoint] {
        let receives: Condition = { step, _ in
            if case .receiving(let socket) = step { socket.local.port == Server.clientPort } else { false }
        }
        return [
            Failpoint(
                "SleepBeforeSendWatchResponse", .watch, sends(on: Server.clientPort) { $0.watchers.all > 0 },
                delays: true),
            Failpoint("SleepBeforeSyncWatchers", .slowWatch, turn { $0.watchers.unsynced > 0 }, delays: true),
            Failpoint(
                "SleepBeforeMoveVictims", .slowWatch, turn { $0.watchers.unsynced > 0 },
                turn { $0.watchers.unsynced > 0 }, delays: true),
            Failpoint("SleepBeforeProgressIfSync", .watch, turn { $0.watchers.all > 0 }, receives, delays: true),
        ]
    }

    // MARK: Conditions

    private static let database = "/snap/db"

    /// Whether the step is about to write a meta page or, if `meta` is false, a data page. The meta pages are the
    /// file's first two 4 KiB pages.
    private static func writesDatabase(_ step: Step, meta: Bool) -> Bool {
        if case .before(.write(let offset), let path) = step {
            path.hasSuffix(database) && (offset < 2 * 4096) == meta
        } else {
            false
        }
    }

    private static var writesPages: Condition { { step, _ in writesDatabase(step, meta: false) } }
    private static var writesMetaPage: Condition { { step, _ in writesDatabase(step, meta: true) } }

    /// Matches just before an operation on a path with this suffix. An empty suffix matches any file.
    private static func before(_ operation: FileOperation, _ suffix: String) -> Condition {
        { step, _ in if case .before(operation, let path) = step { path.hasSuffix(suffix) } else { false } }
    }

    private static func after(_ operation: FileOperation, _ suffix: String) -> Condition {
        { step, _ in if case .after(operation, let path) = step { path.hasSuffix(suffix) } else { false } }
    }

    /// Matches the end of an event loop turn, if the member is in the given state.
    private static func turn(_ isTrue: @escaping (borrowing Member) -> Bool) -> Condition {
        { step, server in if case .turn = step { server.has(isTrue) } else { false } }
    }

    private static func logs(_ text: String) -> Condition {
        { step, _ in if case .logged(let line) = step { line.contains(text) } else { false } }
    }

    /// Matches a write to a connection that was accepted on this port, if the member is in the given state.
    private static func sends(on port: Int, if isTrue: @escaping (borrowing Member) -> Bool) -> Condition {
        { step, server in
            if case .sending(let socket) = step { socket.local.port == port && server.has(isTrue) } else { false }
        }
    }
}

extension Member {
    /// Whether the Raft log holds a membership change that hasn't been applied.
    fileprivate var hasUnappliedChange: Bool {
        let first = max(raft.log.applied, raft.log.base.index).rawValue + 1
        return stride(from: first, through: lastEntry.rawValue, by: 1).contains {
            raft.log[LogIndex(rawValue: $0)].type == .confChange
        }
    }
}
