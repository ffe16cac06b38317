// StateRestore.swift: restoring the replicated state at a start.
//
// The log may contain commands of a later version, which this program does not know. If a member skipped them, its data
// would silently differ from the rest of the cluster. Before it changes anything, it therefore searches the log for
// them, and does not start if it finds any. Because nothing was changed, another program can still start on the same
// directory.
//
// This is the last file of the module. To see how each kind of data is changed, continue with MVCC/MVCC.swift,
// Leases/Leases.swift, Membership/Membership.swift, Alarms/Alarms.swift and Auth/Auth.swift.

import Alarms
import Auth
package import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
package import Leases
import MVCC
package import Membership
import Protobuf
package import RaftMessages
package import Trace

/// Why a member must stop or cannot start, in words for its operator.
package struct StopReason: Error, CustomStringConvertible {
    /// Nil if the files may be intact, for example because a later version has written them.
    package let fault: StorageFault?
    /// What happened. A tool that knows more about the cluster prints only this, and gives its own advice.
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
            "\(what) in \(location) is not supported by this program yet. Skipping it would make the data of this member "
                + "differ from the others' permanently, so it does not start: use the etcd that wrote this directory.")
    }
}

/// Accesses the database. An error stops the member.
func onDatabase<Result>(_ body: () throws(BoltError) -> Result) throws(StopReason) -> Result {
    do throws(BoltError) { return try body() } catch {
        throw StopReason("the database cannot be read or changed: \(error)", fault: .databaseCorrupt)
    }
}

extension StateMachine {
    /// Restores the state from a database. `membership` is from the newest snapshot, so it may lack changes that the
    /// database already contains. `progress` is called after every 100,000 revisions.
    package init(
        restoring backend: consuming Backend, membership: Membership, leases options: Leases.Options = .init(),
        maxLearners: Int = 1, seed: UInt64, trace: Tracer, progress: (Int) -> Void = { _ in }
    ) throws(StopReason) {
        let store: Store
        do throws(StoreError) {
            store = try Store(restoring: backend, seed: seed, trace: trace, progress: progress)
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
        var membership = membership
        try onDatabase { () throws(BoltError) in try membership.limitLearners(to: maxLearners, after: backend) }
        let leases = try Self.leases(of: store, in: backend, options, trace)
        self.leases = leases
        self.store = store
        self.alarms = alarms
        self.auth = auth
        self.backend = backend
        self.membership = membership
    }

    /// Where all parts report their events from now on. A state that is restored on another thread reports none
    /// meanwhile.
    package mutating func report(to trace: Tracer) {
        store.trace = trace
        alarms.trace = trace
        auth.trace = trace
        leases.trace = trace
    }

    /// Reads the leases, and finds out which keys are attached to them.
    private static func leases(
        of store: borrowing Store, in backend: borrowing Backend, _ options: Leases.Options, _ trace: Tracer
    ) throws(StopReason) -> Leases {
        let stored = try onDatabase { () throws(BoltError) in
            try Leases(restoring: backend, options, seed: store.seed, trace: trace)
        }
        guard var leases = stored else {
            throw .corruptDatabase("the bucket \"lease\" of the database contains something else than leases.")
        }
        if leases.count == 0 { return leases }
        do throws(StoreError) {
            try store.forEachKeyWithLease(in: backend) { leases.attach($0, to: $1) }
        } catch {
            throw StopReason("the keys in the database cannot be read: \(error)", fault: .databaseCorrupt)
        }
        return leases
    }

    /// Throws if the log contains a command that is still to be applied and that this program does not support.
    package func check(_ entries: [Entry]) throws(StopReason) {
        for entry in entries {
            // `command` points into the entry's memory.
            defer { withExtendedLifetime(entry) {} }
            let command = try Command(entry)
            if entry.index > backend.applied.index, !command.kind.isSupported { throw command.unsupported }
            // Requests to the v2 store are applied again at every start.
            guard command.kind == .v2, let request = try? command.request(V2Request.self) else { continue }
            do { try Membership.rejectOldWrite(request) } catch { throw StopReason(error.description) }
        }
    }

    /// Writes the auth revision to a new database, because every etcd database contains it.
    package mutating func prepare() throws(StopReason) {
        try onDatabase { () throws(BoltError) in try auth.prepare(&backend) }
    }

    /// Corrects the members in the database. etcd 3.5.1 may have left outdated ones there; the log and the snapshot are
    /// right.
    package mutating func repairMembers() throws(StopReason) {
        try onDatabase { () throws(BoltError) in try membership.repair(&backend) }
    }
}
