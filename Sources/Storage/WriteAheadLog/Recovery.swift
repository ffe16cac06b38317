// Recovery.swift: deciding whether the WAL ends cleanly, in a torn write or in corruption.
//
// On startup, a member reads its write-ahead log (WAL) up to the last valid record, then has to work out why there
// isn't another. A crash may have left a torn write, one that only partly reached the disk. It was never acknowledged,
// so we can drop it, and refusing to start would mean calling an operator after every power failure. But a corrupt
// record may have been acknowledged, and dropping it would lose data. This table tells the two apart:
//
//     what we find where the next record should start       newest segment   earlier segment
//     ---------------------------------------------------   --------------   ---------------
//     the end of the file                                   end              end
//     only zeros                                            end              end
//     a hole: a zero length word, followed by more data     repair           reject
//             a record cut off by the end of the file       repair           reject
//             an invalid record with an all-zero sector     repair           reject
//     a hole, and proof that it had been fsynced            reject           reject
//     a length of 10 MiB or more, but no such record        reject           reject
//     an invalid record with no all-zero sector             reject           reject
//     a valid record of an unknown type                     reject           reject
//     a first checksum that doesn't continue the chain      reject           reject
//
//     end      nothing is wrong: the WAL ends here, or continues in the next segment
//     repair   back up the segment, remove the torn write and start
//     reject   change nothing and refuse to start
//
// There's one blind spot: corruption that reaches the last write leaves no later record to prove it had been fsynced.
// It passes for a torn write if a sector is lost, or if a bit flips in a record whose data already has an all-zero
// sector. Several small writes can share the last sector, and truncating or deleting the newest segment destroys the
// proof too. The member then starts without entries it may have acknowledged, unless they're already in its backend.
//
// RULES    WriteAheadLog-T1  every combination of finding and segment position matches exactly one row.
//          WriteAheadLog-T2  only the newest segment is ever modified, and only after its last valid record.
//          WriteAheadLog-T3  before anything but zeros is removed, the segment is copied to a new `.broken` file.
//          WriteAheadLog-T4  a WAL that's being read has at least one segment.
// IN ETCD    server/storage/wal/wal.go: ReadAll, and Repair in repair.go. etcd repairs any hole in the newest file.
// READ NEXT SyncMarks.swift.
// SHOWN BY RecoveryTableTests (each row, with real bytes), GoldenLogTests (compares our verdicts with etcd's).

/// What the reader found where it expected the next record.
package enum Finding: Hashable, Sendable, CaseIterable {
    /// The file ends right after the previous record.
    case fileEnds
    /// Zeros all the way to the end of the file: preallocated space that hasn't been written yet.
    case zeroLength
    /// The length word is zero, but there's more data after it.
    case lengthMissing
    /// Only one to seven bytes are left, too few for a length word.
    case wordCut
    /// The length is plausible, but the file ends before the record does.
    case recordCut
    /// The length is 10 MiB or more, and what follows isn't a record of that size.
    ///
    /// A torn write can't produce a wrong length, because length words are aligned to 8 bytes and so never span two
    /// sectors (WriteAheadLog-F1). etcd 3.5.1 rejects such a WAL too, while later 3.5 releases repair it.
    case lengthAbsurd
    /// The record is invalid, and one of its sectors is all zeros.
    case sectorMissing
    /// Bytes are missing in one of the ways above, even though they had been fsynced.
    ///
    /// Suppose an entry was committed on two of three members. If one of them carries on without it, it can vote for
    /// the third, electing a leader that lacks a committed entry. The paper "Protocol-Aware Recovery for
    /// Consensus-Based Storage" (FAST 2018) shows that many systems lose data this way.
    case syncedBytesMissing
    /// The record is invalid even though all its sectors were written, for example because a bit flipped.
    ///
    /// We don't repair this, since a completely written record may have been acknowledged. By dropping it, the member
    /// could forget an entry it acknowledged to the leader or vote twice in one term, undermining any quorum it was
    /// part of. The fix is to remove the member and add it again, so it gets a fresh copy of the data from the others.
    case bytesChanged
    /// A record with a correct checksum and an unknown type.
    case typeUnknown
    /// The segment's first checksum doesn't match the running checksum at the end of the previous segment.
    case chainBroken
}

/// Whether a segment is the last one in the WAL, which determines whether a crash can explain a hole in it.
package enum SegmentPosition: Hashable, Sendable, CaseIterable {
    /// The segment being appended to. It's the only one a crash can leave incomplete.
    case newestFile
    /// Any segment before the newest.
    ///
    /// We never repair these, because a segment is fsynced before the next one gets its final name (L3 in
    /// LogInvariants.swift). A crash therefore can't explain a missing sector, and the lost records may have been
    /// acknowledged.
    case earlierFile
}

/// What to do about a finding.
package enum Verdict: Hashable, Sendable {
    /// Nothing is wrong. This segment's records simply end here.
    case end
    /// A crash tore a write that hadn't been fsynced yet. Remove the hole and everything after it.
    ///
    /// This is safe because a record is only acknowledged after an fsync that covers it and every record before it. If
    /// a crash made the hole, nothing from there on was acknowledged, even if later records are intact.
    case repair
    /// The WAL is corrupt. Leave it untouched and report an error.
    case reject
}

/// One row of the recovery table: the verdict for any of `findings` in any of `positions`.
package struct RecoveryRow: Hashable, Sendable {
    /// The name used in errors and tests.
    package let name: String
    package let findings: Set<Finding>
    package private(set) var positions: Set<SegmentPosition> = [.newestFile, .earlierFile]
    package let verdict: Verdict
    /// An explanation of what happened, for the operator.
    package let meaning: String
    /// What the operator should do, or empty if no action is needed.
    package private(set) var remedy = ""
}

package enum Recovery {
    /// Instructions for the operator when a member's WAL has lost records.
    package static let rebuild =
        "Do not truncate or edit the file. If a majority of the members is healthy, remove this one (`etcdctl member "
        + "remove`), add it again (`etcdctl member add`), and start it with an empty data directory. Otherwise stop "
        + "all members, and give their data directories to `etcdutl recover`, which prints the next steps."
    private static let torn = "A crash during a write leaves this, and no later record shows that it had been synced."

    /// The table from the top of this file. A single row, `hole-in-earlier-file`, covers the three kinds of hole in an
    /// earlier segment. A test checks that every possible case matches exactly one row.
    package static let table: [RecoveryRow] = [
        RecoveryRow(
            name: "end-of-file", findings: [.fileEnds], verdict: .end,
            meaning: "The file ends after a complete record."),
        RecoveryRow(
            name: "end-of-records", findings: [.zeroLength], verdict: .end,
            meaning: "The rest of the file contains only zeros."),
        RecoveryRow(
            name: "torn-length", findings: [.lengthMissing], positions: [.newestFile], verdict: .repair,
            meaning: "The length of a record is missing. \(torn)"),
        RecoveryRow(
            name: "cut-length", findings: [.wordCut], positions: [.newestFile], verdict: .repair,
            meaning: "The file ends inside a length word. \(torn)"),
        RecoveryRow(
            name: "cut-record", findings: [.recordCut], positions: [.newestFile], verdict: .repair,
            meaning: "The file ends inside a record. \(torn)"),
        RecoveryRow(
            name: "torn-record", findings: [.sectorMissing], positions: [.newestFile], verdict: .repair,
            meaning: "A sector of a record is missing. \(torn)"),
        RecoveryRow(
            name: "hole-in-synced-part", findings: [.syncedBytesMissing], verdict: .reject,
            meaning: "These bytes were on the disk and have been lost since, so this is corruption, not an interrupted "
                + "write. The records from here on may have been acknowledged.",
            remedy: rebuild),
        RecoveryRow(
            name: "hole-in-earlier-file", findings: [.lengthMissing, .wordCut, .recordCut, .sectorMissing],
            positions: [.earlierFile], verdict: .reject,
            meaning:
                "Bytes are missing in a file that was complete and synced before the next one was created. A crash "
                + "of the server cannot cause this.",
            remedy: rebuild),
        RecoveryRow(
            name: "absurd-length", findings: [.lengthAbsurd], verdict: .reject,
            meaning: "The record does not have this length. A length is always within one sector, so this is "
                + "corruption, not an interrupted write.",
            remedy: rebuild),
        RecoveryRow(
            name: "changed-bytes", findings: [.bytesChanged], verdict: .reject,
            meaning:
                "The record was written completely and has changed since, so this is corruption, not an interrupted "
                + "write. It may have been acknowledged.",
            remedy: rebuild),
        RecoveryRow(
            name: "unknown-type", findings: [.typeUnknown], verdict: .reject,
            meaning: "The record is intact, but this version does not know its type.",
            remedy: "Start the version of the server that wrote this directory."),
        RecoveryRow(
            name: "broken-chain", findings: [.chainBroken], verdict: .reject,
            meaning: "This file does not continue the previous one. One of them was replaced, or comes from another "
                + "directory.",
            remedy: "Put back the files that belong together. If they are lost: " + rebuild),
    ]

    /// Looks up the one row that applies to a finding.
    package static func row(for finding: Finding, in position: SegmentPosition) -> RecoveryRow {
        let rows = table.filter { $0.findings.contains(finding) && $0.positions.contains(position) }
        precondition(rows.count == 1, "WriteAheadLog-T1: \(rows.count) rows for \(finding) in the \(position)")
        return rows[0]
    }
}
