// DryStart.swift: finds out whether a member can start from its files, by starting it without its writes.
//
// A server reads the log, restores its member in memory, and only then writes (EtcdServer/MemberLoader.swift). A tool
// reads the log with `DataDirectory.checkLog`, restores the same member here, and drops it. It therefore meets every
// refusal of a start, except those that depend on flags or on other members.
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

extension StoredLog {
    /// Returns the membership at the start of the log, or throws the `StopReason` that a real startup would. If there's
    /// no database, the member gets an empty one, as it would in a server.
    package func dryStart(with localDatabase: SavedDatabase?) throws -> Membership {
        if let database = try receivedDatabase.map(SavedDatabase.init) ?? localDatabase {
            defer { withExtendedLifetime(database) {} }
            return try restoreMember(from: database.backend())
        }
        let empty = BoltFile.newFile(pageSize: 4096)
        // The backend adds its buckets, so the file must be able to grow.
        let mapping = StableBytes(zeros: 1 << 20)
        defer { withExtendedLifetime(mapping) {} }
        mapping.write(empty.view, at: 0)
        return try restoreMember(from: Backend(BoltFile(mapping: mapping.view, fileLength: empty.count)))
    }

    private func restoreMember(from backend: consuming Backend) throws -> Membership {
        let members = try Member.checkedMembership(of: owner, snapshot, persistentState.entries, backend)
        _ = try Member(
            id: owner.nodeID, cluster: owner.clusterID, persistentState: persistentState, backend: backend,
            membership: members,
            requestSeed: 0)
        return members
    }
}
