// StateRestore.swift: restoring the replicated state at startup.
//
// The key index, leases, alarms and users are kept in memory, so a restarting member has to rebuild them from its
// database. It then replays the Raft log to recover any changes that hadn't reached the database yet.
//
// That log may contain commands from a newer version that we don't understand, and skipping them would make this
// member's data silently diverge. So the member scans the log before changing anything, and refuses to start if it
// finds one. That way, a binary that does understand them can still start on the same data directory.
//
// This is the module's last file. To see how each kind of data is changed, continue with MVCC/MVCC.swift,
// Apply/Leases.swift, Membership/Membership.swift, Apply/Alarms.swift and Auth/Auth.swift.

import Auth
package import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
package import Membership
import Protobuf
package import RaftMessages
package import Trace

/// A fatal error that tells the operator why a member has to stop or can't start.
package struct StopReason: Error, CustomStringConvertible {
    /// What's wrong with the member's files. Nil if they may be intact, for example if a newer version wrote them.
    package let fault: StorageFault?
    /// What happened, without the advice. Tools that know more about the cluster print this and add their own.
    package let reason: String
    private let advice: String

    package init(_ reason: String, fault: StorageFault? = nil, advice: String = "") {
        self.reason = reason
        self.fault = fault
        self.advice = advice
    }

    package var description: String { advice.isEmpty ? reason : "\(reason) \(advice)" }

    static func corruptDatabase(_ reason: String) -> StopReason {
        StopReason(
            reason, fault: .databaseCorrupt,
            advice: "Restore this member from a snapshot, or remove it and add it again with an empty directory.")
    }

    static func unsupported(_ what: String, in location: String) -> StopReason {
        StopReason(
            "\(what) in \(location) is not supported by this server yet. Skipping it would make this member's data "
                + "differ from the others' permanently, so it does not start: use the etcd that wrote this directory.")
    }
}

/// The seeds for the hash tables whose keys are chosen by clients, who could make them collide if they knew the seed.
/// Each table has its own, so whatever a client might infer about one says nothing about the others.
package struct HashSeeds: Sendable {
    package let keys: UInt64
    package let leases: UInt64
    package let watchers: UInt64

    /// Calls `draw` once for each seed.
    package init(drawing draw: () -> UInt64) {
        keys = draw()
        leases = draw()
        watchers = draw()
    }

    /// For tests and offline tools, which have no clients.
    package static let fixed = HashSeeds { 1 }
}

/// Runs a database operation, turning any error into one that stops the member.
func onDatabase<Result>(_ body: () throws(BoltError) -> Result) throws(StopReason) -> Result {
    do throws(BoltError) { return try body() } catch {
        throw StopReason("the database cannot be read or changed: \(error)", fault: .databaseCorrupt)
    }
}

extension StateMachine {
    /// Restores the state from a database. `membership` comes from the latest snapshot, so it may be behind the
    /// database until the log has been replayed. `progress` is called every 100,000 revisions.
    package init(
        restoring backend: consuming Backend, membership: Membership, leases options: Leases.Options = .init(),
        maxLearners: Int = 1, seeds: HashSeeds, trace: Tracer, progress: (Int) -> Void = { _ in }
    ) throws(StopReason) {
        // Rebuild the key index, then load the alarms and users. Batches commit atomically, so they all reflect the
        // same applied index.
        let store: Store
        do throws(StoreError) {
            store = try Store(restoring: backend, seed: seeds.keys, trace: trace, progress: progress)
        } catch {
            throw .corruptDatabase("the keys in the database cannot be read: \(error).")
        }
        guard let alarms = try onDatabase({ () throws(BoltError) in try Alarms(restoring: backend, trace: trace) })
        else {
            throw .corruptDatabase("the bucket \"alarm\" of the database contains something else than alarms.")
        }
        guard let auth = try onDatabase({ () throws(BoltError) in try Auth(restoring: backend, trace: trace) }) else {
            throw .corruptDatabase("the users and roles in the database cannot be decoded.")
        }

        // Membership changes since the snapshot will be replayed, and must have the same outcome even if
        // `--max-learners` has changed. Note which members the database knows, so that a learner that was rejected the
        // first time is rejected again (LearnerLimit.swift).
        var membership = membership
        try onDatabase { () throws(BoltError) in try membership.limitLearners(to: maxLearners, after: backend) }
        let leases = try Self.leases(of: store, in: backend, options, seed: seeds.leases, trace)
        self.leases = leases
        self.store = store
        self.alarms = alarms
        self.auth = auth
        self.backend = backend
        self.membership = membership
    }

    /// Sends all further trace events to `trace`. A state machine restored on another thread emits none until then.
    package mutating func report(to trace: Tracer) {
        store.trace = trace
        alarms.trace = trace
        auth.trace = trace
        leases.trace = trace
    }

    /// Loads the leases and reattaches their keys.
    private static func leases(
        of store: borrowing Store, in backend: borrowing Backend, _ options: Leases.Options, seed: UInt64,
        _ trace: Tracer
    ) throws(StopReason) -> Leases {
        let stored = try onDatabase { () throws(BoltError) in
            try Leases(restoring: backend, options, seed: seed, trace: trace)
        }
        guard var leases = stored else {
            throw .corruptDatabase("the bucket \"lease\" of the database contains something else than leases.")
        }

        // A stored lease doesn't list its keys. Instead, each key-value pair records its lease ID, so we rebuild the
        // lists by scanning the current keys.
        if leases.count == 0 { return leases }
        do throws(StoreError) {
            try store.forEachKeyWithLease(in: backend) { leases.attach($0, to: $1) }
        } catch {
            throw StopReason("the keys in the database cannot be read: \(error)", fault: .databaseCorrupt)
        }
        return leases
    }

    /// Throws if an entry can't be decoded, or holds an unsupported command that we'd have to apply.
    package func check(_ entries: [Entry]) throws(StopReason) {
        for entry in entries {
            // `command` points into the entry's memory.
            defer { withExtendedLifetime(entry) {} }
            let command = try Command(entry)

            // An unsupported command only matters if it's past the applied index, since `apply` skips earlier ones.
            if entry.index > backend.applied.index, !command.kind.isSupported { throw command.unsupported }

            // v2 requests are replayed on every startup, so check them whatever their index. We can apply the ones
            // about membership, but not writes to the keys or users in etcd's v2 store.
            guard command.kind == .v2, let request = try? command.request(V2Request.self) else { continue }
            do { try Membership.rejectV2ClientWrite(request) } catch { throw StopReason(error.description) }
        }
    }

    /// Writes the initial auth revision to a new database, since every etcd database has one.
    package mutating func prepare() throws(StopReason) {
        try onDatabase { () throws(BoltError) in try auth.prepare(&backend) }
    }

    /// Makes the database's member list match the snapshot and the log, which are authoritative. etcd 3.5.1 may have
    /// left stale members there. Call this after replaying the log.
    package mutating func repairMembers() throws(StopReason) {
        try onDatabase { () throws(BoltError) in try membership.repair(&backend) }
    }
}
