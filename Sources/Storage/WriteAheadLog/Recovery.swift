// Recovery.swift: what a crash can leave at the end of the log, and what to do about it.
//
// When a member starts, it reads its log up to the last valid record, and has to decide why there is no next one.
// Removing records that were acknowledged loses data. Refusing to start because the last, never acknowledged write is
// incomplete would turn every power failure into a page at 3 a.m. This table decides:
//
//     what is found where the next record should start      newest file    any earlier file
//     ---------------------------------------------------   ------------   ----------------
//     the file ends exactly there                           end            end
//     a length word of zero                                 end            end
//     fewer than 8 bytes                                    repair         reject
//     a length under 10 MiB, beyond the end of the file     repair         reject
//     a length of 10 MiB or more, but no such record        reject         reject
//     an invalid record, and one of its sectors is zero     repair         reject
//     an invalid record, and none of its sectors is zero    reject         reject
//     a valid record of an unknown type                     reject         reject
//     a first checksum that does not continue the chain     reject         reject
//
//     end      nothing is wrong: the log ends here, or continues in the next file
//     repair   remove the incomplete record, and start
//     reject   change nothing, and do not start
//
// RULES    WriteAheadLog-T1  every finding in every place matches exactly one row.
//          WriteAheadLog-T2  only the newest file is ever changed, and only after the last valid record.
//          WriteAheadLog-T3  before anything is removed, the file is copied to `<name>.broken`.
//          WriteAheadLog-T4  a log that is read has at least one file.
// IN ETCD    server/storage/wal/wal.go: ReadAll, and Repair in repair.go.
// READ NEXT LogReader.swift.
// SHOWN BY RecoveryTableTests (each row, with real bytes), GoldenLogTests (compares the verdicts with etcd).

/// What a reader can find where the next record should start.
package enum Finding: Hashable, Sendable, CaseIterable {
    /// The file ends there.
    case fileEnds
    /// A length word of zero: this part of the file was reserved but not written yet.
    case zeroLength
    /// One to seven bytes, too few for a length word.
    case wordCut
    /// A possible length, but the file is shorter.
    case recordCut
    /// A length of 10 MiB or more, but the fields of the record do not have this length.
    ///
    /// A length word is always within one sector (WriteAheadLog-F1), so a torn write cannot produce a wrong length.
    /// etcd 3.5.1 refuses such a log too; later 3.5 releases repair it.
    case lengthAbsurd
    /// Not a valid record, and one of its sectors is all zero: that sector was never written.
    case sectorMissing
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

package enum Place: Hashable, Sendable, CaseIterable {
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
    /// A crash interrupted a write that was never acknowledged. Remove the incomplete record.
    ///
    /// This is safe, because a record is acknowledged only after a sync that covers all of it. If a sector is missing,
    /// that sync never finished, so the record was never acknowledged. Everything after it in the file was written
    /// later and was not acknowledged either.
    case repair
    /// The log is damaged. Change nothing and report an error.
    case reject
}

package struct RecoveryRow: Sendable {
    /// The name used in errors and tests.
    package let name: String
    package let findings: Set<Finding>
    package private(set) var places: Set<Place> = [.newestFile, .earlierFile]
    package let verdict: Verdict
    /// What happened, for operators.
    package let meaning: String
    /// What the operator should do; empty if nothing.
    package private(set) var remedy = ""
}

package enum Recovery {
    private static let rebuild =
        "Do not truncate or edit the file. Remove this member from the cluster and add it again with an empty data "
        + "directory, or restore the cluster from a snapshot if this was its only copy."

    /// The table at the top of this file. One row, `hole-in-earlier-file`, covers all missing bytes in earlier files.
    ///
    /// Each row has a name for errors and tests. A test checks that every possible case matches exactly one row.
    package static let table: [RecoveryRow] = [
        RecoveryRow(
            name: "end-of-file", findings: [.fileEnds], verdict: .end,
            meaning: "The file ends after a complete record."),
        RecoveryRow(
            name: "end-of-records", findings: [.zeroLength], verdict: .end,
            meaning: "The rest of the file was never written, or never reached the disk."),
        RecoveryRow(
            name: "cut-length", findings: [.wordCut], places: [.newestFile], verdict: .repair,
            meaning: "The file ends inside a length word, because extending it was interrupted."),
        RecoveryRow(
            name: "cut-record", findings: [.recordCut], places: [.newestFile], verdict: .repair,
            meaning: "The file ends inside a record, because extending it was interrupted."),
        RecoveryRow(
            name: "torn-record", findings: [.sectorMissing], places: [.newestFile], verdict: .repair,
            meaning: "A sector of the record was never written, because the machine stopped during the write."),
        RecoveryRow(
            name: "hole-in-earlier-file", findings: [.wordCut, .recordCut, .sectorMissing], places: [.earlierFile],
            verdict: .reject,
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

    package static func row(for finding: Finding, in place: Place) -> RecoveryRow {
        let rows = table.filter { $0.findings.contains(finding) && $0.places.contains(place) }
        precondition(rows.count == 1, "WriteAheadLog-T1: \(rows.count) rows for \(finding) in the \(place)")
        return rows[0]
    }
}
