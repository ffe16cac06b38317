// RecentTracesTests.swift: the right part of long traces is read, and no more than needed.

import Bytes
import Disk
import Files
import Foundation
import Identifiers
import Simulation
import TestSupport
import Testing
import Trace
import TraceModel

@Suite("Parts of long traces")
struct RecentTracesTests {
    /// The traces of three leaders in files, each of which served many writes, and their directory.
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

    private static func files(of traced: TracedCluster) throws -> (directory: String, history: CausalHistory) {
        let directory = "/tmp/recent-traces-\(UInt64.random(in: 0 ... .max))"
        try FileSystem().createDirectories(directory)
        let runs = Dictionary(grouping: traced.trace.records) { TraceOrigin(member: $0.member, epoch: $0.epoch) }
        for (origin, records) in runs {
            let number = String("\(1_000_000 + origin.epoch.rawValue)".dropFirst())
            let lines = LineTranscoder.lines(records)
            let path = "\(directory)/\(origin.member)-\(number)-000001.ndjson"
            try FileSystem().open(path, .replacing).write(lines.view, at: 0)
        }
        return (directory, TracedCluster.history(of: traced.trace.records))
    }

    @Test(
        "the part with a repair also has the entries of all members, from where the logs began to differ",
        .needsOptimizer,
        arguments: [false, true])
    func repair(afterRestart: Bool) throws {
        let traced = TracedCluster(seed: 9)
        let old = traced.elect()
        // After a restart, one line has all these entries.
        traced.write(afterRestart ? 1500 : 30, at: old)
        traced.cluster.network.partition([[old], traced.cluster.ids.filter { $0 != old }])
        traced.write(5, at: old)
        if afterRestart { traced.cluster.crash(old) }
        traced.cluster.run(for: 3000)
        traced.write(300, at: traced.elect())
        traced.cluster.start(old)
        traced.cluster.network.heal()
        traced.write(300, at: traced.elect())
        let (directory, whole) = try Self.files(of: traced)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var loader = HistoryLoader()
        try loader.load(.repair, of: directory, on: FileSystem(), bytes: 400_000)
        let part = loader.finish()
        let cuts = (0..<whole.count).compactMap { whole.payload(EntriesTruncated.self, at: $0) }
        let replaced = try #require(cuts.last).first
        #expect(part.count < whole.count / 4)
        let truncation = try #require((0..<part.count).first { part.payload(EntriesTruncated.self, at: $0) != nil })
        #expect(part.payload(EntriesTruncated.self, at: truncation)?.first == replaced)
        let terms = part.state(at: part.cut(through: truncation - 1)).replicas.mapValues { $0.term(at: replaced) }
        #expect(terms.count == 3 && terms.allSatisfy { $1 != nil && ($1 == terms[old]!) == ($0 == old) }, "\(terms)")
    }

    @Test("the last election, write and key are found, and most events are not read", .needsOptimizer)
    func parts() throws {
        let (directory, whole) = try Self.files()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        func part(_ part: RecentPart) throws -> CausalHistory {
            var loader = HistoryLoader()
            try loader.load(part, of: directory, on: FileSystem(), bytes: 400_000)
            let history = loader.finish()
            #expect(history.isExcerpt && history.count > 500 && history.count < whole.count / 2, "\(history.count)")
            return history
        }
        func elections(_ history: CausalHistory) -> [Term] {
            (0..<history.count).compactMap { event in
                history.payload(RoleChanged.self, at: event).flatMap { $0.isElection ? $0.term : nil }
            }
        }
        func lastWrite(_ history: CausalHistory) -> Revision? {
            (0..<history.count).compactMap { history.payload(RevisionWritten.self, at: $0)?.main }.max()
        }
        #expect(elections(whole).count >= 4)
        #expect(try elections(part(.election)).max() == elections(whole).max())
        #expect(try lastWrite(part(.write(of: nil))) == lastWrite(whole))
        #expect(try lastWrite(part(.write(of: "x"))) == lastWrite(whole))
        var keys = HistoryLoader()
        try keys.loadKeys(of: directory, except: "load/", on: FileSystem())
        #expect(lastWrite(keys.finish()) == lastWrite(whole))
        var none = HistoryLoader()
        try none.loadKeys(of: directory, except: "x", on: FileSystem())
        // Of hidden keys, only the last changes before a restart are read, so that the restart shows no gap.
        let hidden = none.finish()
        let space = try #require(hidden.state(at: hidden.wholeCut).keyspaces.values.first)
        #expect(space.records.count < 5 && space.untraced.isEmpty && lastWrite(hidden) != lastWrite(whole))
    }
}
