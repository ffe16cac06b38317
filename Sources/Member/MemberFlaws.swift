// MemberFlaws.swift: deliberate bugs outside Raft that tests can switch on.
//
// Getting Raft right isn't enough. Even if all members agree on every entry, a client can still lose its lease, miss an
// event or find that its write happened twice. We call a deliberate bug a flaw. Like the ones in Raft/Flaws.swift, each
// flaw here breaks a single rule, so Disasters.swift can search for a run that shows the consequences. The real server
// never switches one on.
//
// READ NEXT  ForcedCluster.swift

import Apply
import Backend
import Bytes
import EtcdAPI
import Identifiers
import Protobuf

extension Member {
    /// A set of deliberate bugs.
    package struct Flaws: OptionSet, Hashable, Sendable {
        package var rawValue: UInt8
        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// A deposed leader forwards revocations to its successor for leases that have expired by its own clock. Only
        /// the leader that measured the time may append those (Member-L2).
        package static let revokesWhenDeposed = Flaws(rawValue: 1 << 0)
        /// A watch ignores the requested start revision and only reports changes from now on.
        package static let watchesFromNow = Flaws(rawValue: 1 << 1)
        /// Startup ignores the database's applied index, so entries that should take effect exactly once (Member-M1)
        /// are applied again.
        package static let forgetsAppliedIndex = Flaws(rawValue: 1 << 2)
        /// Without `--cluster-version`, a member announces the latest version. It should only announce one that its
        /// cluster has already had (Member-V1).
        package static let upgradesUnasked = Flaws(rawValue: 1 << 3)
        /// A member reports a new storage version before its snapshot is on disk. That breaks the guarantee that the
        /// reported version of etcd can start from the data directory (Member-V2).
        package static let reportsStorageEarly = Flaws(rawValue: 1 << 4)
    }
}

extension Member.Flaws {
    /// Returns the watch request with its start revision removed, or nil if it doesn't have one.
    static func withoutStartRevision(_ message: ByteView) -> ByteSlice? {
        guard case .createRequest(var create)? = (try? WatchRequest(decoding: message))?.requestUnion,
            create.startRevision != .zero
        else { return nil }
        create.startRevision = .zero
        return WatchRequest(requestUnion: .createRequest(create)).encoded()
    }

    /// Rewinds the database's applied index to the Raft log's snapshot, so every later entry looks unapplied.
    static func forgetAppliedIndex(_ shared: inout SharedState) {
        var forgotten = shared.state.backend.applied
        forgotten.index = shared.applied
        shared.state.backend.beginNewLog(at: forgotten)
    }
}
