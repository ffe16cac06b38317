// LogThreadTests.swift: the WAL writer thread reports batches in order, and only once they're durable.

import Bytes
import Disk
import Faults
import Files
import Foundation
import Identifiers
import MemberStorage
import Raft
import RaftMessages
import StorageThreads
import TestSupport
import Testing
import WriteAheadLog

extension OnRealFiles {
    @Suite("Log thread")
    struct LogThreadTests {
        private func start(in scratch: TemporaryDirectory, segmentBytes: Int = 1 << 20, _ inbox: Inbox) throws
            -> LogThread
        {
            LogThread(try scratch.directory(segmentBytes: segmentBytes).openLog(), report: inbox.reporter)
        }

        @Test("batches are reported in order, once they are durable")
        func batchesAreReportedInOrder() throws {
            let scratch = try TemporaryDirectory()
            let inbox = Inbox()
            let thread = try start(in: scratch, inbox)

            // Submit 200 batches of three entries without waiting.
            for ticket in 1...200 as ClosedRange<UInt64> {
                var writes = LogWrites.entries((ticket * 3 - 2)...(ticket * 3), ticket: ticket)
                thread.submit(&writes)
                let isEmpty = writes.isEmpty
                #expect(isEmpty, "the thread took everything")
            }
            let last = try inbox.stored(200)
            #expect(last.last == Raft.Position(index: 600, term: 1))
            thread.stop()
            var records = 0
            var previousTicket: UInt64 = 0
            for report in inbox.all {
                guard case .logDurable(let writes, _) = report, let ticket = writes.ticket?.rawValue else { continue }
                #expect(ticket > previousTicket && writes.last.index.rawValue == ticket * 3)
                previousTicket = ticket
                records += writes.records
            }
            #expect(records == 600)
            // There must be fewer syncs than batches, because batches that arrive during a sync share the next one.
            #expect(inbox.all.count < 200, "\(inbox.all.count) syncs for 200 batches")
            #expect(try LogReader.read(scratch["member/wal"], on: FileSystem()).entries.count == 600)
        }

        @Test("injected disk faults delay an fsync or make it fail")
        func injectedDiskFaults() throws {
            let scratch = try TemporaryDirectory()
            let inbox = Inbox()
            let faults = Faults()
            let log = try scratch.directory(segmentBytes: 1 << 20).openLog()
            let thread = LogThread(log, faults: faults, report: inbox.reporter)
            let hang = faults.begin(Fault(.hangDisk))
            var writes = LogWrites.entries(1...2, ticket: 1)
            thread.submit(&writes)
            usleep(100_000)
            #expect(inbox.all.isEmpty)
            _ = faults.end(hang)
            _ = faults.begin(Fault(.slowDisk, amount: 100))
            _ = try inbox.stored(1)
            _ = faults.begin(Fault(.failDisk))
            writes = LogWrites.entries(3...4, ticket: 2)
            thread.submit(&writes)
            #expect(try inbox.failure().contains("fail-disk"))
            thread.stop()
        }

        @Test("a new commit index is written without an fsync")
        func commitOnly() throws {
            let scratch = try TemporaryDirectory()
            let inbox = Inbox()
            let thread = try start(in: scratch, inbox)
            var writes = LogWrites.entries(1...2, ticket: 1)
            writes.batch.add(HardState(term: 1, vote: 1, commit: 0))
            thread.submit(&writes)
            _ = try inbox.stored(1)
            writes.batch.add(HardState(term: 1, vote: 1, commit: 2))
            thread.submit(&writes)
            thread.stop()
            #expect(inbox.all.count == 1)
            #expect(try LogReader.read(scratch["member/wal"], on: FileSystem()).state?.commit == 2)
        }

        @Test("after a snapshot is saved, old WAL segments can be purged and a restart begins at the snapshot")
        func snapshotAllowsPurge() throws {
            let scratch = try TemporaryDirectory()
            let inbox = Inbox()
            let thread = try start(in: scratch, segmentBytes: 4096, inbox)

            // Write 400 entries, which fill several of the small WAL segments.
            for ticket in 1...40 as ClosedRange<UInt64> {
                var writes = LogWrites.entries((ticket * 10 - 9)...(ticket * 10), ticket: ticket)
                writes.batch.add(HardState(term: 1, vote: 1, commit: LogIndex(rawValue: ticket * 10)))
                thread.submit(&writes)
                _ = try inbox.stored(ticket)
            }
            var snapshot = Snapshot()
            snapshot.data = "{}"
            snapshot.metadata.index = 350
            snapshot.metadata.term = 1
            snapshot.metadata.confState.voters = [1]
            var writes = LogWrites.entries(401...402, ticket: 41)
            writes.saveSnapshot(snapshot)
            thread.submit(&writes)
            #expect(try inbox.stored(41).ownSnapshot == 350)

            // Add received databases for indexes 349 (0x15d) and 350. Only the first is obsolete.
            for name in ["000000000000015d.snap.db", "000000000000015e.snap.db"] {
                _ = try FileSystem().open(scratch["member/snap/\(name)"], .creatingNew)
            }
            thread.purge(keepingLogs: 2, snapshots: 1, applied: 349)
            let removed: [String] = try inbox.wait { if case .purged(let names) = $0 { names } else { nil } }
            #expect(removed.count > 3 && removed.contains("0000000000000000-0000000000000000.wal"))
            let databases = removed.filter { $0.hasSuffix(".snap.db") }
            #expect(databases == ["000000000000015d.snap.db"], "our own database contains entry 349")
            thread.stop()
            let opened = try scratch.directory(segmentBytes: 4096).open()
            #expect(opened.snapshot == snapshot)
            // Entries 351 to 402 follow the snapshot.
            #expect(opened.persistentState.entries.count == 52)
        }

        @Test("a disk error is reported once, and later batches are never reported as durable")
        func diskErrorStopsReports() throws {
            let scratch = try TemporaryDirectory()
            let inbox = Inbox()
            let thread = try start(in: scratch, segmentBytes: 4096, inbox)
            var writes = LogWrites.entries(1...10, ticket: 1)
            thread.submit(&writes)
            _ = try inbox.stored(1)
            // Moving the WAL directory away makes the switch to the next segment fail.
            try FileManager.default.moveItem(atPath: scratch["member/wal"], toPath: scratch["elsewhere"])
            for ticket in 2...30 as ClosedRange<UInt64> {
                writes = LogWrites.entries((ticket * 10 - 9)...(ticket * 10), ticket: ticket)
                thread.submit(&writes)
            }
            let failure = try inbox.failure()
            #expect(failure.contains("there is no such file or directory"))
            thread.submit(&writes)
            thread.stop()
            let reports = inbox.all
            guard case .failed? = reports.last else { return #expect(Bool(false), "\(reports)") }
            #expect(reports.dropLast().allSatisfy { if case .logDurable = $0 { true } else { false } })
            // All entries that were reported as durable must be in the log.
            let contents = try LogReader.read(scratch["elsewhere"], on: FileSystem())
            guard case .logDurable(let last, _)? = reports.dropLast().last else { return }
            #expect(contents.last.index >= last.last.index)
        }

        @Test("`stop` first writes all submitted batches")
        func stopFlushesBatches() throws {
            let scratch = try TemporaryDirectory()
            let inbox = Inbox()
            let thread = try start(in: scratch, inbox)
            for ticket in 1...50 as ClosedRange<UInt64> {
                var writes = LogWrites.entries(ticket...ticket, ticket: ticket)
                thread.submit(&writes)
            }
            thread.stop()
            #expect(try LogReader.read(scratch["member/wal"], on: FileSystem()).entries.count == 50)
            // Stopping must also have released the file locks.
            _ = try WriteAheadLog.open(scratch["member/wal"], on: FileSystem())
        }
    }
}
