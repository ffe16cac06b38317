// SalvageFindings.swift: what salvage tells the operator about the data it recovered.
//
// A salvaged store looks just like a healthy one, so the findings have to cover everything that was lost, guessed,
// corrected or left unverified (Salvage-S2). They're plain data: SalvageResult.swift fills them in, and
// OfflineData/SalvageReport.swift turns them into the report that `etcdutl` prints.
//
// READ NEXT  SalvageResult.swift

package import Bytes
package import Identifiers
package import Membership

/// The outcome of a recovery, and every known reason to distrust it.
package struct SalvageFindings {
    /// What the end of the write-ahead log (WAL) says about writes after the recovered revision.
    package enum LogTail: Equatable {
        /// There's no sign of later writes. A WAL that has cleanly lost its last records looks the same, though.
        case intact
        /// The WAL ends in an incomplete write, which a restarting member would drop too.
        case interrupted
        /// The WAL ends in some other corruption, which may hide later writes.
        case torn
        /// No WAL reaches as far as the database.
        case unknown
        /// These later entries were committed, but we couldn't recover them.
        case lost(ClosedRange<LogIndex>)
        /// The operator asked us to stop at this revision.
        case chosen
    }

    /// A key and its value as of one revision.
    package struct Key {
        package let name: ByteSlice
        /// Nil if the key is deleted or missing. Points into the source files or into storage that the
        /// `SalvageResult` keeps alive, so both must outlive the findings. Every key could be flagged, so copying the
        /// values could take as much memory as the whole database.
        package var value: ByteView?
        package var revision = Revision.zero

        package var exists: Bool { value != nil }
    }

    /// The revision that was recovered, before any revision bump.
    package var revision = Revision.zero
    package var logTail = LogTail.intact
    package var keyCount = 0
    package var losses: [LostRevisions] = []

    /// The keys that may be wrong, grouped by their most serious warning and sorted by name.
    package var keyWarnings: [KeyWarning: [Key]] = [:]
    /// The keys whose values we only found on pages without a checksum.
    package var unverified: [Key] = []
    /// The keys that are corrupt in a database, but that we recovered from another source.
    package var corrected: [Key] = []
    /// The values that were proven corrupt and left out of the result, sorted by key.
    package var corruptValues: [Key] = []
    /// The keys that are still readable in an incomplete write that we dropped.
    package var interruptedKeys: [ByteSlice] = []
    /// The log entries that we applied without knowing whether they were committed.
    package var uncommitted: ClosedRange<LogIndex>?
    /// Changes after this revision may have had different revision and version numbers in the cluster.
    package var renumberedAfter: Revision?

    /// Whether leases may be missing or wrong.
    package var hasLostLeases = false
    /// Whether users or roles may be missing or wrong.
    package var hasLostUsers = false
    /// Whether leases, users or roles come from pages without a checksum.
    package var hasUnverifiedLeasesOrAuth = false
    /// The keys whose lease was missing and had to be granted again.
    package var withRestoredLease: [Key] = []
    /// Whether auth was enabled in the cluster but is now disabled, because the setting or the root user was lost.
    package var hasDisabledAuth = false

    /// The backups that we couldn't confirm to be from the same cluster as the WAL that continues from them.
    package var unmatchedBackups: [String] = []
    /// Descriptions of the corruption found in the files.
    package var corruption: [String] = []

    /// The member that wrote the first WAL, or the cluster's only member. Nil if we can't identify it.
    package var member: ClusterPeer?
    /// All the members of the old cluster.
    package var members: [ClusterPeer] = []
    package var clusterID: ClusterID?

    /// Whether we found no sign of lost or uncertain data. Some values may still be unverified.
    package var isLossless: Bool {
        let endsCleanly = [.intact, .interrupted, .chosen].contains(logTail)
        let areKeysCertain = losses.isEmpty && keyWarnings.isEmpty
        let isHistoryCertain = uncommitted == nil && renumberedAfter == nil && unmatchedBackups.isEmpty
        let areLeasesAndAuthCertain = !hasLostLeases && !hasLostUsers && !hasDisabledAuth
        return endsCleanly && areKeysCertain && isHistoryCertain && areLeasesAndAuthCertain
    }
}
