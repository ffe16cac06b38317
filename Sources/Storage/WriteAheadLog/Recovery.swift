// Recovery.swift: what a crash can leave at the end of the log, and what to do about it.
//
// When a member starts, it reads its log up to the last valid record, and has to decide why there is no next one.
// Removing records that were acknowledged loses data. Refusing to start because the last, never acknowledged write is
// incomplete would make every power failure a job for an operator. This table decides:
//
//     what is found where the next record should start      newest file    any earlier file
//     ---------------------------------------------------   ------------   ----------------
//     the file ends exactly there                           end            end
//     only zeros                                            end            end
//     a hole: a length word of zero, and then other bytes   repair         reject
//             a record that the end of the file cuts off    repair         reject
//             an invalid record with a sector of zeros      repair         reject
//     a hole, and proof that it had been synced             reject         reject
//     a length of 10 MiB or more, but no such record        reject         reject
//     an invalid record, and none of its sectors is zero    reject         reject
//     a valid record of an unknown type                     reject         reject
//     a first checksum that does not continue the chain     reject         reject
//
//     end      nothing is wrong: the log ends here, or continues in the next file
//     repair   copy the file, remove the incomplete write, and start
//     reject   change nothing, and do not start
//
// ONE CASE CANNOT BE TOLD APART from a torn write: damage that reaches the last write, so that no later record remains
// as proof. Small writes can share that last sector, and a newest file that was cut short or deleted has lost all proof.
// The member then starts without entries that it may have acknowledged, unless its database contains them.
//
// RULES    WriteAheadLog-T1  every finding in every place matches exactly one row.
//          WriteAheadLog-T2  only the newest file is ever changed, and only after the last valid record.
//          WriteAheadLog-T3  before anything but zeros is removed, the file is copied to a new `.broken` file.
//          WriteAheadLog-T4  a log that is read has at least one file.
// IN ETCD    server/storage/wal/wal.go: ReadAll, and Repair in repair.go. It removes every hole in the newest file.
// READ NEXT SyncMarks.swift.
// SHOWN BY RecoveryTableTests (each row, with real bytes), GoldenLogTests (compares the verdicts with etcd).

/// What a reader can find where the next record should start.
package enum Finding: Hashable, Sendable, CaseIterable {
    /// The file ends there.
    case fileEnds
    /// Zeros up to the end of the file: this part was reserved but not written yet.
    case zeroLength
    /// A length word of zero, but later bytes are not zero.
    case lengthMissing
    /// One to seven bytes, too few for a length word.
    case wordCut
    /// A possible length, but the file is shorter.
    case recordCut
    /// A length of 10 MiB or more, but the fields of the record do not have this length.
    ///
    /// A length word is always within one sector (WriteAheadLog-F1), so a torn write cannot produce a wrong length.
    /// etcd 3.5.1 refuses such a log too; later 3.5 releases repair it.
    case lengthAbsurd
    /// Not a valid record, and one of its sectors is all zero.
    case sectorMissing
    /// Bytes are missing in one of these ways, although they had been synced.
    ///
    /// A member that continued without them could help to elect a leader that lacks acknowledged entries. The paper
    /// "Protocol-Aware Recovery for Consensus-Based Storage" (FAST 2018) shows that many systems lose data this way.
    case syncedBytesMissing
    /// Not a valid record, although every sector was written.
    ///
    /// A flipped bit is not repaired: the record was written completely, so it may have been acknowledged. Without it,
    /// the member could forget an entry that it confirmed to the leader, or vote twice in one term. A majority that
    /// counts on this member would then be wrong. Remove the member from the cluster and add it again, so that it
    /// copies the data from the others.
    case bytesChanged
    /// A record with a correct checksum and an unknown type.
    case typeUnknown
    /// The file's first checksum differs from the running checksum at the end of the previous file.
    case chainBroken
}

package enum SegmentPosition: Hashable, Sendable, CaseIterable {
    /// The file that records are appended to. Only this one can be incomplete after a crash.
    case newestFile
    /// A file that is followed by another one.
    ///
    /// It is never repaired, because a file is synced before the next one gets its final name (L3 in
    /// LogInvariants.swift). If a sector is missing in an earlier file, the cause was not a crash of this server, and
    /// the lost records may have been acknowledged.
    case earlierFile
}

package enum Verdict: Hashable, Sendable {
    /// Nothing is wrong: the records of this file end here.
    case end
    /// The hole is what a crash leaves of a write that was not synced yet. Remove it, and everything after it.
    ///
    /// A record is acknowledged only after a sync that covers it and all records before it. If a crash has made the
    /// hole, nothing from there on was acknowledged.
    case repair
    /// The log is damaged. Change nothing and report an error.
    case reject
}

package struct RecoveryRow: Sendable {
    /// The name used in errors and tests.
    package let name: String
    package let findings: Set<Finding>
    package private(set) var positions: Set<SegmentPosition> = [.newestFile, .earlierFile]
    package let verdict: Verdict
    /// What happened, for operators.
    package let meaning: String
    /// What the operator should do; empty if nothing.
    package private(set) var remedy = ""
}

package enum Recovery {
    /// What to do with a member whose log has lost records.
    package static let rebuild =
        "Do not truncate or edit the file. If a majority of the members works, remove this one (`etcdctl member remove`), "
        + "add it again (`etcdctl member add`), and start it with an empty data directory. Otherwise stop all members, "
        + "and give their data directories to `etcdutl recover`, which prints the next steps."
    private static let torn = "A crash during a write leaves this, and no later record shows that it had been synced."

    /// The table at the top of this file. One row, `hole-in-earlier-file`, covers all missing bytes in earlier files.
    ///
    /// Each row has a name for errors and tests. A test checks that every possible case matches exactly one row.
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
            meaning: "These bytes were on the disk and have been lost since, so this is damage and not an interrupted "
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
            meaning: "The record does not have this length. A length is always within one sector, so this is damage "
                + "and not an interrupted write.",
            remedy: rebuild),
        RecoveryRow(
            name: "changed-bytes", findings: [.bytesChanged], verdict: .reject,
            meaning:
                "The record was written completely and has changed since, so this is damage and not an interrupted "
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

    package static func row(for finding: Finding, in place: SegmentPosition) -> RecoveryRow {
        let rows = table.filter { $0.findings.contains(finding) && $0.positions.contains(place) }
        precondition(rows.count == 1, "WriteAheadLog-T1: \(rows.count) rows for \(finding) in the \(place)")
        return rows[0]
    }
}
