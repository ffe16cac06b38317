// KillTests.swift: kills a process while it writes the log and the database, many times, and checks that no durable
// data are lost.
//
// The process is `crashwriter` (CrashWriter.swift). Whenever its threads report that data are durable, it records the
// last durable log entry, and the last entry whose changes are durable in the tree. After each kill, this test reads
// the files and compares them with these numbers. Then it starts the program again with the same directory.

import BoltFile
import Bytes
import Disk
import Files
import Foundation
import Identifiers
import MemberStorage
import RaftMessages
import StorageThreads
import TestSupport
import Testing
import WriteAheadLog

extension OnRealFiles {
    @Suite("Killed processes", .needsOtherPrograms)
    struct KillTests {
        private struct AcknowledgedState {
            /// The last entry that's durable in the WAL.
            var logIndex: UInt64 = 0
            /// The last entry whose changes are durable in the database.
            var appliedIndex: UInt64 = 0
        }

        /// Reads the two 64-bit indexes that the writer records. Both are zero until it has written them.
        private func readAcknowledged(_ directory: TemporaryDirectory) throws -> AcknowledgedState {
            let disk = FileSystem()
            guard try disk.status(of: directory["promised"]) != nil else { return AcknowledgedState() }
            let bytes = try disk.contents(of: directory["promised"], limit: 16)
            guard bytes.count == 16 else { return AcknowledgedState() }
            return withExtendedLifetime(bytes) {
                AcknowledgedState(
                    logIndex: bytes.view.littleEndian(at: 0), appliedIndex: bytes.view.littleEndian(at: 8))
            }
        }

        /// An entry's expected data, with padding of varying length. Must match the formula in CrashWriter.swift.
        private func data(_ index: UInt64, _ term: UInt64) -> ByteSlice {
            let text = "entry \(index) of term \(term) "
            return ByteSlice(Array(text.utf8) + [UInt8](repeating: UInt8(index & 0xFF), count: Int(index * 37 % 700)))
        }

        @Test("no durable data is lost after kill -9", .timeLimit(.minutes(60)))
        func killLosesNoDurableData() throws {
            let directory = try TemporaryDirectory()
            let rounds = Settings.long ? 500 : 12
            var previous = AcknowledgedState()
            var newestSnapshotIndex = 0
            for round in 1...rounds {
                let writer = try Subprocess([builtProgram("crashwriter"), directory.path])
                // Wait until the process has made new data durable, so that each round makes progress. Then kill it at
                // a random time.
                try writer.wait(for: "new durable data in round \(round)", every: 0.0005) {
                    try readAcknowledged(directory).appliedIndex > previous.appliedIndex
                }
                usleep(UInt32.random(in: 0..<60_000))
                let end = writer.stop(SIGKILL)
                #expect(end.bySignal && end.status == SIGKILL, "round \(round): \(end.errors)")

                let current = try readAcknowledged(directory)
                #expect(current.logIndex >= previous.logIndex && current.appliedIndex > previous.appliedIndex)
                newestSnapshotIndex = max(newestSnapshotIndex, try check(directory, current, "round \(round)"))
                previous = current
            }
            print(
                "killed \(rounds) times: \(previous.logIndex) durable entries, \(previous.appliedIndex) applied, none lost"
            )
            #expect(newestSnapshotIndex > 0, "no round had a snapshot to start from")
        }

        /// Checks the log and the tree. Returns the index of the snapshot at which reading the log started.
        private func check(_ directory: TemporaryDirectory, _ acknowledged: AcknowledgedState, _ context: Comment)
            throws
            -> Int
        {
            let disk = FileSystem()

            // From the newest snapshot on, the WAL must have every acknowledged entry, intact and without gaps.
            let recorded = try LogReader.survey(directory["member/wal"], on: disk)
            let newest = try SnapshotFiles.newest(among: recorded, in: directory["member/snap"], on: disk)
            let start = newest.map { LogPosition(term: $0.metadata.term, index: $0.metadata.index) } ?? LogPosition()
            let contents = try LogReader.read(directory["member/wal"], on: disk, from: start)
            #expect(contents.last.index.rawValue >= acknowledged.logIndex, context)
            for (offset, entry) in contents.entries.enumerated() {
                #expect(entry.index == start.index + (offset + 1), context)
                #expect(entry.data == data(entry.index.rawValue, entry.term.rawValue), context)
            }

            // The database must be consistent, and lie between what was acknowledged and the end of the WAL.
            let database = try DatabaseFile.open(directory["member/snap/db"], on: FileSystem(), reserving: 1 << 30)
                .get()
            let version = try FrozenVersion(mapping: database.mapping.reserved, fileLength: database.mapping.count)
            #expect(version.check().isEmpty, context)
            let bucketName: ByteSlice = "key"
            let appliedKey: ByteSlice = "applied"
            let tree = try #require(try version.root.bucket(bucketName.view), context)
            let applied = try #require(try tree.get(appliedKey.view).flatMap { UInt64($0.lossyText) }, context)
            #expect(applied >= acknowledged.appliedIndex && applied <= contents.last.index.rawValue, context)
            #expect(applied >= start.index.rawValue, "\(context): the snapshot is ahead of the tree")
            // The tree must contain the changes of exactly `applied` entries: each key has the value of the last one
            // for it.
            let keyCount: UInt64 = 500
            for slot in 0..<keyCount {
                let key = ByteSlice(utf8: "key \(slot)")
                let value = try tree.get(key.view)

                // Entry i writes key i % keyCount. Indexes start at 1, so key 0 is the last to appear.
                guard applied > 0, applied >= slot, slot > 0 || applied >= keyCount else {
                    #expect(value == nil, context)
                    continue
                }
                let index = applied - (applied - slot) % keyCount
                #expect(value?.lossyText.hasPrefix("entry \(index) of term ") == true, "\(context): key \(slot)")
            }
            return Int(start.index.rawValue)
        }
    }
}
