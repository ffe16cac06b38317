// RunReaderTests.swift: the right part of long traces is read, and no more than needed.

import Bytes
import Disk
import Files
import Foundation
import History
import Identifiers
import Simulator
import TestSupport
import Testing
import Trace

@Suite("Reading long traces")
struct RunReaderTests {
    /// Writes the traces of a run with three leader crashes and 60 writes under each leader.
    private static func files() throws -> (directory: String, history: CausalHistory) {
        let traced = TracedCluster(seed: 9)
        for _ in 0..<3 {
            let leader = traced.elect()
            traced.write(60, at: leader)
            traced.cluster.crash(leader)
            traced.cluster.run(for: 3000)
            traced.cluster.start(leader)
            traced.cluster.run(for: 1000)
        }
        traced.write(60, at: traced.elect())
        return try files(of: traced)
    }

    /// Writes a cluster's traces to a new directory, 500 events per file. Also returns the complete history.
    private static func files(of traced: TracedCluster) throws -> (directory: String, history: CausalHistory) {
        let directory = "/tmp/recent-traces-\(UInt64.random(in: 0 ... .max))"
        try FileSystem().createDirectories(directory)
        let runs = Dictionary(grouping: traced.trace.records) { TraceOrigin(member: $0.member, epoch: $0.epoch) }
        for (origin, records) in runs {
            // Files are named MEMBER-BOOT-PART. Adding a million and dropping the first digit pads a number to six
            // digits.
            let number = String("\(1_000_000 + origin.epoch.rawValue)".dropFirst())
            // Like a server's files, each begins with the first event of its run.
            for start in stride(from: 1, to: records.count, by: 500) {
                let lines = LineTranscoder.lines([records[0]] + records[start...].prefix(500))
                let path = "\(directory)/\(origin.member)-\(number)-\("\(1_000_001 + start / 500)".dropFirst()).ndjson"
                try FileSystem().open(path, .replacing).write(lines.view, at: 0)
            }
        }
        return (directory, TracedCluster.history(of: traced.trace.records))
    }

    /// Opens the traces with a budget too small to load them completely.
    private func reader(_ directory: String) throws -> RunReader<FileSystem> {
        try RunReader(HistoryLoader.files(at: directory, on: FileSystem()), on: FileSystem(), budget: 400_000)
    }

    @Test(
        "the excerpt for a log repair includes every member's entry at the index where the logs diverged",
        .needsOptimizer,
        arguments: [false, true])
    func excerptCoversLogDivergence(afterRestart: Bool) throws {
        let traced = TracedCluster(seed: 9)
        let old = traced.elect()
        // A restart records the whole Raft log in one event, so 1,500 entries make a very long trace line.
        traced.write(afterRestart ? 1500 : 30, at: old)
        traced.cluster.network.partition([[old], traced.cluster.ids.filter { $0 != old }])
        traced.write(5, at: old)
        if afterRestart { traced.cluster.crash(old) }
        traced.cluster.run(for: 3000)
        traced.write(300, at: traced.elect())
        traced.cluster.start(old)
        traced.cluster.network.heal()
        traced.write(300, at: traced.elect())
        let (directory, fullHistory) = try Self.files(of: traced)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let reader = try reader(directory)
        let outline = try reader.overview()
        let episode = try #require(RunSummary(outline).episodes.last { $0.hasDiscardedEntries })
        let part = try reader.history(around: episode.start...episode.end, for: episode, in: outline)
        let truncations = (0..<fullHistory.count).compactMap { fullHistory.payload(EntriesTruncated.self, at: $0) }
        let replaced = try #require(truncations.last).first
        #expect(part.count < fullHistory.count / 2)
        let truncation = try #require((0..<part.count).first { part.payload(EntriesTruncated.self, at: $0) != nil })
        #expect(part.payload(EntriesTruncated.self, at: truncation)?.first == replaced)

        // Just before the truncation, every member has an entry at that index, and only the old leader's differs.
        let terms = part.state(at: part.cut(through: truncation - 1)).replicas.mapValues { $0.term(at: replaced) }
        #expect(terms.count == 3 && terms.allSatisfy { $1 != nil && ($1 == terms[old]!) == ($0 == old) }, "\(terms)")
    }

    @Test("an outline has the same states, episodes and requests as the whole trace", .needsOptimizer)
    func outlineMatchesFullTrace() throws {
        let (directory, fullHistory) = try Self.files()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let outline = try reader(directory).overview()
        #expect(outline.isExcerpt && outline.count < fullHistory.count / 3, "\(outline.count) of \(fullHistory.count)")
        let outlineSummary = RunSummary(outline)
        let fullSummary = RunSummary(fullHistory)
        #expect(
            outlineSummary.clusterStates.map(\.value) == fullSummary.clusterStates.map(\.value)
                && outlineSummary.clusterStates.map(\.end) == fullSummary.clusterStates.map(\.end))
        #expect(
            outlineSummary.episodes.map(\.start) == fullSummary.episodes.map(\.start) && fullSummary.episodes.count >= 4
        )
        // The run has four rounds of 60 writes.
        #expect(
            outlineSummary.requests.load.map(\.end) == fullSummary.requests.load.map(\.end)
                && fullSummary.requests.load.count == 240)
    }

    @Test("the live page's outline keeps an outage that's only known from its symptoms")
    func observedOutage() throws {
        let traced = TracedCluster(seed: 9)
        let leader = traced.elect()
        traced.cluster.run(for: 200)
        traced.cluster.network.partition([[leader], traced.cluster.ids.filter { $0 != leader }])
        traced.cluster.run(for: 3000)
        let (directory, fullHistory) = try Self.files(of: traced)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let paths = try HistoryLoader.files(at: directory, on: FileSystem())
        let outline = try RunReader(paths, on: FileSystem(), budget: 0, hasBoundedOutlines: true).overview()
        let outages = RunSummary(outline).clusterStates.outages.map(\.length)
        #expect(fullHistory.faults.isEmpty && outages.contains { $0 > 800_000_000 })
        #expect(outages == RunSummary(fullHistory).clusterStates.outages.map(\.length))
    }

    @Test("following files as they grow gives the same outline, even if a read ends in the middle of a line")
    func growingFiles() throws {
        let (directory, _) = try Self.files()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let disk = FileSystem()
        let expected = try reader(directory).overview()
        let paths = try HistoryLoader.files(at: directory, on: disk).sorted()
        var tailingReader = try RunReader([], on: disk, budget: 0)
        for (number, path) in paths.enumerated() {
            let text = try disk.contents(of: path, limit: .max)
            for size in [0, 30, text.count / 3, text.count / 2, text.count] {
                try disk.open(path, .replacing).write(text.view.prefix(size), at: 0)
                try tailingReader.update(Array(paths[...number]))
            }
        }
        #expect(try tailingReader.overview().sequences == expected.sequences)
    }

    @Test("a bounded outline drops most of a write burst, but keeps the states, episodes and final log indexes")
    func boundedOutline() throws {
        let traced = TracedCluster(seed: 9)
        traced.cluster.crash(traced.elect())
        traced.cluster.run(for: 3000)
        traced.write(600, at: traced.elect())
        traced.cluster.run(for: 10_000)
        let (directory, fullHistory) = try Self.files(of: traced)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var reader = try RunReader(
            HistoryLoader.files(at: directory, on: FileSystem()), on: FileSystem(), budget: 0,
            hasBoundedOutlines: true)
        let outline = try reader.overview()
        #expect(outline.count < 1600)
        #expect(RunSummary(outline).clusterStates.map(\.value) == RunSummary(fullHistory).clusterStates.map(\.value))
        #expect(RunSummary(outline).episodes.map(\.start) == RunSummary(fullHistory).episodes.map(\.start))

        func logIndexes(_ history: CausalHistory) -> [MemberID: [LogIndex]] {
            var cursor = HistoryCursor(history)
            while cursor.next() != nil {}
            return cursor.replicas.mapValues { [$0.last, $0.durable, $0.commit] }
        }
        #expect(logIndexes(try reader.excerpt(from: nil, bytes: 30_000)) == logIndexes(fullHistory))
    }

    @Test("an outline notices a deleted file", .needsOptimizer, arguments: ["-000001-000001", "-000001-000002"])
    func deletedFile(name: String) throws {
        let (directory, _) = try Self.files()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let files = try HistoryLoader.files(at: directory, on: FileSystem())
        let third = try #require(files.first { $0.contains("-000001-000003") })
        try FileSystem().remove(third.replacing("-000001-000003", with: name))
        let clusterStates = RunSummary(try reader(directory).overview()).clusterStates
        let unknown = clusterStates.joined { $0.members.values.contains { $0.presence == .unknown } }
        #expect(unknown.count(where: \.value) == 1 && unknown.last?.value == false)
    }
}
