// LogFixture.swift: functions that create logs and records for the tests in this directory.

import Bytes
import Disk
import Identifiers
import RaftMessages
import RandomGenerator
import Simulator
import WriteAheadLog

/// Creates a small log on a simulated disk. A new file is started after 16 KiB unless a test sets another size.
enum LogFixture {
    static let directory = "/member/wal"
    static let metadata: ByteSlice = "member 1 of cluster 2"

    /// A disk with an empty, durable member directory.
    static func disk() throws -> SimulatedDisk {
        let disk = SimulatedDisk(random: RandomGenerator(seed: 1))
        try disk.createDirectory("/member", permissions: .privateDirectory)
        try disk.syncDirectory("/")
        return disk
    }

    static func create(
        on disk: SimulatedDisk, segmentBytes: Int = 16 << 10
    ) throws -> WriteAheadLog<SimulatedDisk> {
        try WriteAheadLog.create(directory, on: disk, metadata: metadata, segmentBytes: segmentBytes)
    }

    /// Reads the WAL from the snapshot at `start`, repairs a torn tail, and makes it ready for appending.
    static func open(
        on disk: SimulatedDisk, from start: LogPosition = LogPosition(), segmentBytes: Int = 16 << 10
    ) throws -> WriteAheadLog<SimulatedDisk>.Opened {
        var opened = try WriteAheadLog.open(directory, on: disk, from: start, segmentBytes: segmentBytes)
        try opened.log.prepareForAppending()
        return opened
    }

    static func entry(_ index: UInt64, term: UInt64 = 1, data: ByteSlice = "payload") -> Entry {
        Entry(term: Term(rawValue: term), index: LogIndex(rawValue: index), data: data)
    }

    static func state(term: UInt64, vote: UInt64 = 0, commit: UInt64 = 0) -> HardState {
        var state = HardState()
        state.term = Term(rawValue: term)
        state.vote = MemberID(rawValue: vote)
        state.commit = LogIndex(rawValue: commit)
        return state
    }

    static func snapshot(_ index: UInt64, term: UInt64) -> SnapshotRecord {
        var snapshot = SnapshotRecord()
        snapshot.index = LogIndex(rawValue: index)
        snapshot.term = Term(rawValue: term)
        var configuration = ConfState()
        configuration.voters = [1]
        snapshot.confState = configuration
        return snapshot
    }

    /// A batch with the given records, entries first.
    static func batch(
        _ entries: [Entry] = [], state: HardState? = nil, snapshot: SnapshotRecord? = nil
    ) -> LogBatch {
        var batch = LogBatch()
        for entry in entries { batch.add(entry) }
        if let snapshot { batch.add(snapshot) }
        if let state { batch.add(state) }
        return batch
    }

    static func position(_ index: UInt64, _ term: UInt64) -> LogPosition {
        LogPosition(term: Term(rawValue: term), index: LogIndex(rawValue: index))
    }

    static func bytes(of name: String, on disk: SimulatedDisk) throws -> [UInt8] {
        try disk.contents(of: joinPath(directory, name), limit: 1 << 30).array
    }

    /// Replaces the content of a file and syncs it. Used to simulate corruption.
    static func replace(_ name: String, with bytes: [UInt8], on disk: SimulatedDisk) throws {
        let file = try disk.open(joinPath(directory, name), .replacing)
        try file.write(bytes, at: 0)
        try file.sync()
    }
}

extension DiskFile {
    /// Writes an array of bytes.
    func write(_ bytes: [UInt8], at offset: Int) throws(DiskError) {
        let slice = ByteSlice(bytes)
        try write(slice.view, at: offset)
    }
}
