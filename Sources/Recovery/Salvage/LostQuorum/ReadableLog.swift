// ReadableLog.swift: looking up entries in a surviving directory, so that a tool can show the logs that were ranked.
//
// For an intact member, we answer from the log that it would restart with, because that's the one LogRanking.swift
// compares. Its WAL usually goes back further than its snapshot, and a corrupt directory has no such log at all. Those
// entries come from the salvage scan (MemberLog.swift), and only count if it could verify them:
//
//     entry       1 ........ 400 ........ 700 ........ 900
//     snapshot    ========================|
//     WAL                    |===========================|
//     source      none       the scan     the member's log
//
// This is the last file of the module.

package import Identifiers
internal import Raft
package import RaftMessages
package import WriteAheadLog

extension SurvivingDirectory {
    /// The last entry that the snapshot covers, or zero if there's no snapshot.
    package var snapshot: LogPosition {
        if let member { return LogPosition(member.log.snapshot) }

        // A member can crash after it has saved a leader's snapshot but before it has accepted it.
        let accepted = wal?.snapshots.filter { $0.index <= commitInLog }
        return accepted?.max { $0.index < $1.index } ?? LogPosition()
    }

    /// The last entry that can be read, or the snapshot's if that's later.
    package var lastReadable: LogPosition {
        if let member { return member.last }
        guard let last = wal?.lastIntact, last.index > snapshot.index else { return snapshot }
        return last
    }

    /// The index up to which the entries that can be read are known to be committed.
    ///
    /// For a corrupt directory, this can be less than `committed`. Its database may have applied entries that replaced
    /// the ones that we can still read.
    package var commitInLog: LogIndex { member?.committed ?? wal?.commit ?? .zero }

    /// Whether the directory is corrupt, and its log may have gone on after `lastReadable`.
    package var hasCorruptEnd: Bool {
        guard member == nil else { return false }
        guard let wal, let lastFound = wal.entries.last else { return true }
        return wal.isTorn || max(lastFound.index, committed.index) > lastReadable.index
    }

    /// The first stretch of unreadable entries between the snapshot and `lastReadable`.
    package var firstGap: ClosedRange<LogIndex>? {
        guard member == nil, let wal else { return nil }
        var expected = snapshot.index.next
        for entry in wal.entries where entry.integrity == .intact && entry.index >= expected {
            if entry.index > expected { return expected...entry.index.previous }
            expected = entry.index.next
        }
        return nil
    }

    /// Returns an entry, or nil if it can't be read. The files that were scanned must still be in memory.
    package func entry(at index: LogIndex) -> Entry? {
        if let log = member?.log, index > log.snapshot.index {
            let offset = index.rawValue - log.snapshot.index.next.rawValue
            return offset < log.entries.count ? log.entries[Int(offset)] : nil
        }
        guard let entries = wal?.entries else { return nil }
        let offset = entries.partitionPoint { $0.index < index }
        guard offset < entries.count, entries[offset].index == index else { return nil }
        return entries[offset].integrity == .intact ? entries[offset].entry : nil
    }
}
