// Support.swift: data directories for tests, and a way to wait for the storage threads' reports.

import BoltFile
import Bytes
import Disk
import Files
import Foundation
import Identifiers
import MemberStorage
import Raft
import RaftMessages
import StorageThreads
import Synchronization
import TestSupport
import Testing
import WriteAheadLog

/// These tests run one after the other. Some start processes. Between `fork` and `exec`, a new process holds all file
/// locks of this process, so a file that another test has just closed would still be locked.
@Suite("On real files", .serialized)
enum OnRealFiles {}

/// Environment variables, which Tests/long.sh explains.
enum Settings {
    static let environment = ProcessInfo.processInfo.environment
    static let first = UInt64(environment["ETCD_TEST_FIRST_SEED"] ?? "") ?? 1
    static let long = environment["ETCD_TEST_LONG"] != nil

    static func seeds(usually count: UInt64) -> Range<UInt64> {
        first..<(first + (environment["ETCD_TEST_SEEDS"].flatMap(UInt64.init) ?? count))
    }
}

extension TemporaryDirectory {
    /// This directory as the data directory of a member.
    func directory(segmentBytes: Int = 1 << 20) -> DataDirectory<FileSystem> {
        DataDirectory(path, on: FileSystem(), reserving: 1 << 30, segmentBytes: segmentBytes)
    }
}

extension DataDirectory {
    /// Opens the files of a member, as a server does.
    func open(_ member: MemberID = 1, in cluster: ClusterID = 1) throws -> MemberStorage<Store> {
        try prepare()
        return try open(openDatabase().get(), beginningWith: FirstEntries(of: member, in: cluster, [], HardState()))
    }

    func openLog() throws -> LogWriter<Store> {
        var storage = try open()
        return try storage.beginWriting()
    }
}

/// Collects reports, and lets a test wait for one.
final class Inbox: Sendable {
    private let reports = Mutex<[StorageReport]>([])
    private let semaphore = BinarySemaphore()

    var reporter: StorageReporter {
        { [self] report in
            reports.withLock { $0.append(report) }
            semaphore.signal()
        }
    }

    // Copies the elements into a new array. `$0` alone would share its memory with the thread that appends to it. This
    // is correct, because the reference count synchronizes the threads, but ThreadSanitizer does not know that.
    var all: [StorageReport] { reports.withLock { reports in reports.map { $0 } } }

    /// Waits until `match` returns a result for one of the reports. Fails after 20 seconds.
    func wait<Result: Sendable>(for match: (StorageReport) -> Result?) throws -> Result {
        let deadline = SystemClock.monotonicNanoseconds + 20_000_000_000
        while true {
            // Search while holding the lock, to avoid copying all reports.
            let firstMatch = reports.withLock { reports -> Result? in
                for report in reports { if let result = match(report) { return result } }
                return nil
            }
            if let firstMatch { return firstMatch }
            try #require(
                SystemClock.monotonicNanoseconds < deadline, "no matching report after 20 seconds; reports: \(all)")
            _ = semaphore.wait(upTo: 100_000_000)
        }
    }

    /// Waits until the WAL batch with this ticket is durable.
    func stored(_ ticket: UInt64) throws -> DurableWrites {
        try wait {
            if case .logDurable(let writes, _) = $0, writes.ticket?.rawValue ?? 0 >= ticket { writes } else { nil }
        }
    }

    /// Waits until the database transactions up to `last` are durable.
    func durable(_ last: UInt64) throws {
        try wait { if case .pagesDurable(let transaction, _, _) = $0, transaction >= last { () } else { nil } }
    }

    /// Waits for a thread to fail, and returns its message.
    func failure() throws -> String {
        try wait { if case .failed(let failure) = $0 { failure } else { nil } }
    }
}

extension LogWrites {
    /// Entries whose data contain their index.
    static func entries(_ range: ClosedRange<UInt64>, ticket: UInt64) -> LogWrites {
        var writes = LogWrites()
        for index in range {
            writes.batch.add(
                Entry(term: 1, index: LogIndex(rawValue: index), data: ByteSlice(utf8: "entry \(index)")))
        }
        writes.wait(for: Raft.Ticket(rawValue: ticket))
        return writes
    }
}
