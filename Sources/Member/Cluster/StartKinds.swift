// StartKinds.swift: telling a restart from the beginning of a new cluster.
//
// A cluster that's restored from a backup, or wiped and started again, counts its terms and log indexes from 1, and it
// often has the same IDs as the old one. Anyone who reads its traces or logs later needs to know that it's a different
// cluster, so a member records how it started.
//
// Nothing on disk says that a member was restored, and etcd's own tools couldn't be expected to mark it. But a new
// cluster's initial entries have term 1, and its first leader has term 2. So a member that's still in term 1 has never
// known a leader, and any data that it has must have come from a backup.
//
// READ NEXT  MemberStartup.swift
// SHOWN BY   test_several_clusters.py

package import Apply
package import Backend
import Identifiers
import MVCC
package import Raft
import RaftMessages
package import Trace

extension TraceStart {
    /// Works out how a member is starting from the state on its disk. The files don't show `--force-new-cluster`, so
    /// that case is up to the caller.
    package init(from log: Raft.PersistentState, _ backend: borrowing Backend, _ options: Member.Options)
        throws(StopReason)
    {
        // A joining member has no entries at all until the leader sends it some.
        if log.snapshot.index == .zero, log.entries.isEmpty {
            self = .joined
            return
        }
        if log.hardState.term > 1 {
            self = .restarted
            return
        }

        // A restore covers the initial entries with a snapshot, which also gives away the backup of an empty store.
        // A founder only takes one that early if its --snapshot-count is tiny.
        let hasKeys = try reading(Store.storedRevision(in: backend)).rawValue > 1
        let hasEarlySnapshot = log.snapshot.index > .zero && log.snapshot.index - .zero <= options.snapshotCount
        self = hasKeys || hasEarlySnapshot ? .restored : .founded
    }
}
