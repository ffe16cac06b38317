// PageThreadTests.swift: the thread that writes the database, and what happens if another program truncates the file.

import Backend
import BoltFile
import Bytes
import Disk
import Files
import Foundation
import Identifiers
import MemberStorage
import Raft
import RaftMessages
import RandomGenerator
import Simulator
import StorageThreads
import TestSupport
import Testing
import WriteAheadLog

extension OnRealFiles {
    @Suite("Page thread")
    struct PageThreadTests {
        /// The offset gives all keys the same length, so they sort in numeric order.
        private func key(_ number: Int) -> ByteSlice { ByteSlice(utf8: "key \(1_000_000 + number)") }

        @Test("after many overlapping commits, a restart finds all data")
        func pipelinedCommitsSurviveRestart() throws {
            let scratch = try TemporaryDirectory()
            let inbox = Inbox()
            do {
                let database = try DatabaseFile.open(scratch["db"], on: FileSystem(), reserving: 1 << 30).get()
                var file = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
                let thread = PageThread(database, in: scratch.directory(), report: inbox.reporter)
                let bucketName: ByteSlice = "key"
                let bucket = try file.createBucket(bucketName.view, in: .root)
                var last: UInt64 = 0
                var lastDurable: UInt64 = 0
                for round in 0..<40 {
                    for number in 0..<200 {
                        let key = key(round * 200 + number)
                        let value = ByteSlice(utf8: "value \(round) \(number)")
                        try file.put(key.view, value.view, in: bucket)
                    }
                    let batch = try #require(try file.freeze())
                    last = batch.transaction
                    thread.submit(.commit(batch))
                    // Pages that are being written are read from memory, and durable ones from the mapped file.
                    for report in inbox.all {
                        guard case .pagesDurable(let transaction, _, _) = report, transaction > lastDurable else {
                            continue
                        }
                        file.becameDurable(transaction)
                        lastDurable = transaction
                    }
                    let earlierKey = key(round * 100)
                    #expect(try file.get(earlierKey.view, in: bucket) != nil)
                }
                try inbox.durable(last)
                thread.stop()
            }
            let database = try DatabaseFile.open(scratch["db"], on: FileSystem(), reserving: 1 << 30).get()
            let file = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
            #expect(file.check().isEmpty)
            let bucketName: ByteSlice = "key"
            let version = try FrozenVersion(mapping: database.mapping.reserved, fileLength: database.mapping.count)
            let tree = try #require(try version.root.bucket(bucketName.view))
            var cursor = tree.cursor()
            var count = 0
            try cursor.first()
            while cursor.isValid {
                count += 1
                try cursor.next()
            }
            #expect(count == 40 * 200)
        }

        /// Returns the bytes of a database whose applied index is 7.
        private func leadersDatabase(in scratch: TemporaryDirectory) throws -> ByteSlice {
            let database = try DatabaseFile.open(scratch["leader"], on: FileSystem(), reserving: 1 << 30).get()
            var backend = try database.backend()
            backend.setApplied(7, term: 1)
            let batch = try #require(try backend.commit())
            for step in CommitStep.allCases { try database.execute(step, of: batch) }
            return try FileSystem().contents(of: scratch["leader"], limit: 1 << 20)
        }

        @Test("a database received from the leader is installed, even across a crash", arguments: [false, true])
        func receivedDatabaseIsInstalled(isInterrupted: Bool) throws {
            let scratch = try TemporaryDirectory()
            let files = scratch.directory()
            var snapshot = Snapshot(metadata: SnapshotMetadata(index: 7, term: 1))
            snapshot.data = "{}"
            snapshot.metadata.confState.voters = [1]
            do {
                let inbox = Inbox()
                var storage = try files.open()
                let pages = PageThread(storage.database, in: files, report: inbox.reporter)
                let log = LogThread(try storage.beginWriting(), report: inbox.reporter)

                // Receive the leader's database, which is kept under the snapshot's index.
                let incoming = files.incomingDatabase(1)
                let content = try leadersDatabase(in: scratch)
                try FileSystem().open(incoming, .creatingNew).write(content.view, at: 0)
                pages.submit(.keep(incoming, Message(type: .snap, snapshot: snapshot)))
                try inbox.wait { if case .databaseReceived = $0 { () } else { nil } }
                #expect(try FileSystem().status(of: scratch["member/snap/0000000000000007.snap.db"]) != nil)

                // Record the snapshot in the WAL. The simulated crash comes between this and installing the database.
                var writes = LogWrites()
                writes.saveSnapshot(snapshot)
                writes.batch.add(HardState(term: 1, vote: 1, commit: 7))
                log.submit(&writes)
                log.stop()
                if !isInterrupted {
                    pages.submit(.restore(snapshot))
                    let restored: LogIndex = try inbox.wait {
                        if case .databaseRestored(let new, _) = $0 { try? new.backend().applied.index } else { nil }
                    }
                    #expect(restored == 7)
                }
                pages.stop()
            }

            // Restart. An interrupted installation is completed when the member begins writing.
            var storage = try files.open()
            #expect(storage.persistentState.snapshot.index == 7)
            #expect(try storage.database.backend().applied.index == 7)
            let received = scratch["member/snap/0000000000000007.snap.db"]
            #expect(try (FileSystem().status(of: received) != nil) == isInterrupted)
            _ = try storage.beginWriting()
            #expect(try FileSystem().status(of: received) == nil)
        }

        @Test("a leader's database that is missing or incomplete is rejected", arguments: [0, 100, 9000])
        func incompleteDatabaseIsRejected(length: Int) throws {
            let scratch = try TemporaryDirectory()
            let files = scratch.directory()
            let inbox = Inbox()
            let storage = try files.open()
            let pages = PageThread(storage.database, in: files, report: inbox.reporter)
            let incoming = files.incomingDatabase(1)
            let content = try leadersDatabase(in: scratch).prefix(length)
            if length > 0 { try FileSystem().open(incoming, .creatingNew).write(content.view, at: 0) }
            let snapshot = Snapshot(metadata: SnapshotMetadata(index: 7, term: 1))
            pages.submit(.keep(incoming, Message(type: .snap, snapshot: snapshot)))
            let failure: String = try inbox.wait {
                if case .databaseReceived(_, let failure) = $0 { failure } else { nil }
            }
            #expect(failure.contains(length == 0 ? "no such file" : "page"))
            #expect(try FileSystem().status(of: scratch["member/snap/0000000000000007.snap.db"]) == nil)
            pages.stop()
        }

        @Test("a second server can't open a locked database, and doesn't delete the first one's incoming snapshot")
        func databaseIsLocked() throws {
            let scratch = try TemporaryDirectory()
            let files = scratch.directory()
            try files.prepare()
            let first = try files.openDatabase().get()
            let incoming = files.incomingDatabase(1)
            _ = try FileSystem().open(incoming, .creatingNew)
            try files.prepare()
            guard case .failure(let error) = try files.openDatabase() else {
                return #expect(Bool(false), "opened twice")
            }
            #expect("\(error)".contains("another process"))
            #expect(try FileSystem().status(of: incoming) != nil)
            withExtendedLifetime((scratch, first)) {}
        }

        @Test("a database larger than the requested address reservation gets one of twice its size")
        func reservationGrowsWithFile() throws {
            let scratch = try TemporaryDirectory()
            func open() throws -> DatabaseFile<FileSystem> {
                try DatabaseFile.open(scratch["db"], on: FileSystem(), reserving: 1 << 20).get()
            }
            _ = try open()
            try runCommand(["truncate", "-s", "4M", scratch["db"]]).checked()
            let database = try open()
            #expect(database.mapping.count == 4 << 20 && database.mapping.reservation == 8 << 20)
        }

        /// Uses the program `truncate`, which ignores file locks.
        @Test("if another program truncates the file, reads return an error and the next commit fails")
        func truncatedFileCausesErrors() throws {
            let scratch = try TemporaryDirectory()
            let inbox = Inbox()
            let database = try DatabaseFile.open(scratch["db"], on: FileSystem(), reserving: 1 << 30).get()
            var file = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
            let thread = PageThread(database, in: scratch.directory(), report: inbox.reporter)
            let bucketName: ByteSlice = "key"
            let bucket = try file.createBucket(bucketName.view, in: .root)
            for number in 0..<5000 {
                let key = key(number)
                let value = ByteSlice([UInt8](repeating: 7, count: 200))
                try file.put(key.view, value.view, in: bucket)
            }
            let batch = try #require(try file.freeze())
            thread.submit(.commit(batch))
            try inbox.durable(batch.transaction)
            file.becameDurable(batch.transaction)
            #expect(!database.mapping.wasTruncated)

            // Prepare this commit before truncating the file, because the tree rejects changes afterwards.
            let last: ByteSlice = "another"
            let value: ByteSlice = "value"
            try file.put(last.view, value.view, in: bucket)
            let next = try #require(try file.freeze())

            // Keep only the first four pages.
            try runCommand(["truncate", "-s", "16384", scratch["db"]]).checked()
            var failedReads = 0
            for number in 0..<5000 {
                let key = key(number)
                do { _ = try file.get(key.view, in: bucket) } catch { failedReads += 1 }
            }
            #expect(failedReads > 4000, "only \(failedReads) reads of missing pages returned an error")
            #expect(database.mapping.wasTruncated)

            thread.submit(.commit(next))
            let failure = try inbox.failure()
            #expect(failure.contains("is 16384 bytes long") && failure.contains("another process truncated it"))
            thread.stop()
        }

        @Test("a commit writes the pages, syncs, writes the meta page, and syncs again")
        func commitStepOrder() throws {
            let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
            let database = try DatabaseFile.open("/db", on: disk, reserving: 16 << 20).get()
            var file = try BoltFile(mapping: database.mapping.reserved, fileLength: database.mapping.count)
            let bucketName: ByteSlice = "key"
            let bucket = try file.createBucket(bucketName.view, in: .root)
            for number in 0..<1000 {
                let key = key(number)
                let value = ByteSlice([UInt8](repeating: 7, count: 200))
                try file.put(key.view, value.view, in: bucket)
            }
            let batch = try #require(try file.freeze())
            let before = disk.journal.last?.number ?? 0
            for step in CommitStep.allCases { try database.execute(step, of: batch) }
            let actions = disk.journal.filter { $0.number > before }
            // The commit starts by growing the file.
            #expect(actions.map(\.operation).first == .truncate)
            let kinds = actions.dropFirst().map(\.operation)
            let pages = kinds.dropLast(3)
            #expect(!pages.isEmpty && pages.allSatisfy { $0 == .write } && kinds.suffix(3) == [.sync, .write, .sync])
            let meta = actions[actions.endIndex - 2]
            #expect(meta.offset == batch.metaOffset && meta.count == 4096)
            let offsets = actions.dropFirst().prefix(pages.count).map(\.offset)
            #expect(offsets == offsets.sorted())
            file.becameDurable(batch.transaction)
            #expect(file.check().isEmpty)
        }
    }
}
