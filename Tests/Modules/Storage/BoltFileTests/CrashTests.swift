// CrashTests.swift: a power failure at every write and every sync.
//
// In etcd's issue 20271, both meta pages of a database referred to a page that did not exist.

import BoltFile
import Simulator
import TestSupport
import Testing

@Suite("Crashes")
struct CrashTests {
    @Test("after any crash, the file holds the last acknowledged commit or a later one (etcd issue 20271)")
    func crashKeepsAcknowledgedCommits() throws {
        var points: [DiskOperation: Int] = [:]
        var recoveries = 0
        var batches = 0
        var rolledForward = 0
        var defragmentations = 0
        var shortened = 0
        try Seeds.each(isOptimized ? 40 : 8) { seed in
            let counts = try CrashRig(seed: seed).run(actions: 150)
            points.merge(counts.points, uniquingKeysWith: +)
            recoveries += counts.recoveries
            batches += counts.batches
            rolledForward += counts.rolledForward
            defragmentations += counts.defragmentations
            shortened += counts.shortened
        }
        let kinds = points.sorted { $0.key.rawValue < $1.key.rawValue }.map { "\($0.key.rawValue) \($0.value)" }
        print("crash points: \(kinds.joined(separator: ", ")); \(recoveries) recoveries after \(batches) batches,")
        print("of which \(rolledForward) found a transaction that was durable before it was acknowledged;")
        print("\(defragmentations) defragmentations, and \(shortened) batches that made the file shorter")
        // Make sure that crashes of each kind were simulated.
        for kind in [DiskOperation.write, .sync, .truncate] { #expect(points[kind, default: 0] > 0, "\(kind)") }
        #expect(rolledForward > 0)
        // These are too rare for the few seeds of the debug build.
        if isOptimized { #expect(defragmentations > 0 && shortened > 0) }
    }

    @Test("each planted bug is detected", arguments: PlantedBug.allCases)
    func plantedBugsAreDetected(bug: PlantedBug) {
        var detected: (seed: UInt64, error: any Error)?
        for seed in 1...60 as ClosedRange<UInt64> where detected == nil {
            do { _ = try CrashRig(seed: seed, bug: bug).run(actions: 150) } catch { detected = (seed, error) }
        }
        #expect(detected != nil, "60 seeds did not detect \(bug)")
        if let detected { print("\(bug): detected with seed \(detected.seed): \(detected.error)") }
    }
}
