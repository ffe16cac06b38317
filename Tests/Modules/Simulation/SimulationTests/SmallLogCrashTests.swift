// SmallLogCrashTests.swift: checks that the simulated disk finds missing syncs.
//
// The test writes records to a SmallLog and simulates a crash at every write, sync and other change of the disk. It
// tries all ways in which unsynced data can survive. After each crash, it opens the log again. The log must contain all
// acknowledged records in order, and at most one more. If the log leaves out one of its syncs, the test must find a
// lost record.

import Bytes
import Disk
import RandomGenerator
import Simulator
import TestSupport
import Testing

@Suite("Crashes of a small log")
struct SmallLogCrashTests {
    struct Report {
        var crashPoints = Counts<DiskOperation>()
        var recoveries = 0
        var losses: [String] = []
    }

    /// The acknowledged records, and the one that is being written.
    private final class ExpectedRecords {
        var acknowledged: [ByteSlice] = []
        var pending: ByteSlice?
    }

    /// Writes records with a log that leaves out a step, and simulates a crash at each point.
    private func crashEverywhere(_ seed: UInt64, without: OmittedStep?, failingSync: Bool = false) -> Report {
        var random = RandomGenerator(seed: seed)
        var report = Report()
        let written = ExpectedRecords()
        // Checksums protect against sectors that were partly written, so the disk may produce them here.
        var settings = SimulatedDisk.Settings()
        settings.sectorsAreAtomic = false
        let disk = SimulatedDisk(settings, random: random.fork("disk"))
        var crashRandom = random.fork("survival")

        // At each crash point, try recovering from a copy of the disk in every crash mode. The run itself continues.
        disk.atCrashPoint = { [unowned disk] point in
            for mode in CrashMode.all {
                let crashedDisk = disk.afterCrash(mode, random: &crashRandom)
                report.recoveries += 1
                if let loss = Self.findLoss(crashedDisk, written, without) {
                    report.losses.append("\(loss), at \(point), survival \(mode)")
                }
            }
        }
        do {
            var log = try SmallLog(disk, without: without)
            if failingSync { disk.fail(DiskFault(.sync, after: 7)) }

            // Each record repeats its own printable character, and most span several sectors.
            for number in 0..<40 {
                let text = ByteSlice([UInt8](repeating: UInt8(33 + number), count: 1 + random.roll(1500)))
                written.pending = text
                try log.append(text)
                written.acknowledged.append(text)
                written.pending = nil
                if number % 13 == 12 { try log.moveToNewFile() }
            }
        } catch {
            // The log must stop after a failed sync. The last crash is checked below.
        }
        disk.atCrashPoint = nil
        for mode in CrashMode.all {
            let crashedDisk = disk.afterCrash(mode, random: &crashRandom)
            report.recoveries += 1
            if let loss = Self.findLoss(crashedDisk, written, without) {
                report.losses.append("\(loss), at the end, \(mode)")
            }
        }
        report.crashPoints = disk.crashPoints
        return report
    }

    /// Reopens the log after a crash. Describes any missing or unexpected record, or returns nil if all is well.
    private static func findLoss(_ disk: SimulatedDisk, _ written: ExpectedRecords, _ without: OmittedStep?) -> String?
    {
        do {
            let log = try SmallLog(disk, without: without)
            let expected = written.acknowledged
            guard log.records.count >= expected.count, Array(log.records.prefix(expected.count)) == expected else {
                return "\(log.records.count) records are left of \(expected.count)"
            }
            let extra = log.records.dropFirst(expected.count)
            return extra.isEmpty || Array(extra) == [written.pending] ? nil : "an unexpected record"
        } catch {
            return "\(error)"
        }
    }

    @Test("a correct log loses no acknowledged record in any crash", arguments: 0..<4)
    func losesNothing(seed: UInt64) {
        let report = crashEverywhere(seed, without: nil)
        #expect(report.losses.isEmpty, "\(report.losses.prefix(3))")
        #expect(report.recoveries > 400)
        if seed == 0 { print("bench: small log, crash points: \(report.crashPoints); \(report.recoveries) recoveries") }
        for kind in [DiskOperation.write, .sync, .create, .rename, .remove, .syncDirectory] {
            #expect(report.crashPoints[kind] > 0, "no crash point of kind \(kind)")
        }
    }

    @Test("a correct log stops after a failed sync, and loses no acknowledged record", arguments: 0..<4)
    func failingSync(seed: UInt64) {
        let report = crashEverywhere(seed, without: nil, failingSync: true)
        #expect(report.losses.isEmpty, "\(report.losses.prefix(3))")

        // The eighth append's fsync fails, so the log must stop well short of its 40 writes.
        #expect(report.crashPoints[.write] < 12, "the log continued after a failed sync")
    }

    @Test(
        "omitting any safety step makes some crash lose or corrupt a record", .needsOptimizer,
        arguments: OmittedStep.allCases)
    func leavingOutIsCaught(step: OmittedStep) {
        // A single seed may not show the bug, but one of six must.
        let losses = (0..<6).flatMap { seed in
            crashEverywhere(seed, without: step, failingSync: step == .stopAfterFailedSync).losses
        }
        #expect(!losses.isEmpty, "no crash showed that \(step.rawValue) was left out")
    }
}
