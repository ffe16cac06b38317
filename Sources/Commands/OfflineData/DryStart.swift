// DryStart.swift: checks whether a member could start from its files, without writing anything.
//
// At startup, a server reads the WAL and restores the member in memory before it writes
// (Startup/MemberLoader.swift). A tool can do the same: it reads the WAL with `DataDirectory.checkLog`, restores the
// member here, and discards it. That finds every reason a server would refuse to start, except those that depend on
// flags or on other members.
//
// READ NEXT  LostQuorum.swift

internal import Backend
internal import BoltFile
internal import Bytes
internal import Member
package import MemberStorage
package import Membership
internal import Raft
internal import RaftMessages
internal import Trace

internal import struct Apply.StopReason

extension StoredLog {
    /// Returns the membership at the start of the log, or throws the `StopReason` that a real startup would. If there's
    /// no database, the member gets an empty one, as it would in a server. `maxLearners` is `--max-learners`.
    package func dryStart(with localDatabase: SavedDatabase?, maxLearners: Int = 1) throws -> Membership {
        // A database received in a snapshot from the leader takes the place of the member's own.
        if let database = try receivedDatabase.map(SavedDatabase.init) ?? localDatabase {
            defer { withExtendedLifetime(database) {} }
            return try restoreMember(from: database.backend(), maxLearners: maxLearners)
        }
        let empty = BoltFile.newFile(pageSize: 4096)
        // Build the empty database in memory, with 1 MiB of room for the backend to add its buckets.
        let mapping = StableBytes(zeros: 1 << 20)
        defer { withExtendedLifetime(mapping) {} }
        mapping.write(empty.view, at: 0)
        let backend = try Backend(BoltFile(mapping: mapping.view, fileLength: empty.count))
        return try restoreMember(from: backend, maxLearners: maxLearners)
    }

    /// Constructs a member only to run its startup checks, and returns its membership.
    private func restoreMember(from backend: consuming Backend, maxLearners: Int) throws -> Membership {
        let members = try Member.checkedMembership(
            of: owner, snapshot, persistentState.entries, backend, maxLearners: maxLearners)
        if try members.isForeign(backend, after: persistentState.entries) {
            throw StopReason(
                "its database comes from another cluster than its WAL. A backup needs `etcdutl snapshot restore`.",
                fault: .databaseForeign)
        }
        _ = try Member(
            id: owner.nodeID, cluster: owner.clusterID, persistentState: persistentState, backend: backend,
            membership: members,
            requestSeed: 0)
        return members
    }
}
