// TraceFilesTests.swift: writing trace events to files, including rotation and ring buffer overflow.

import Bytes
import Disk
import Files
import Foundation
import Identifiers
import RandomGenerator
import Simulator
import Synchronization
import TestSupport
import Testing
import Trace
import TraceFiles

@Suite("Trace files")
struct TraceFilesTests {
    static let member: MemberID = 0x8e9e_05c5_2164_694d
    let disk = FileSystem()

    /// All records of all files in a directory, oldest first.
    private func records(_ directory: String) throws -> [TraceRecord] {
        var records: [TraceRecord] = []
        for path in try TraceFileNames(member: Self.member, directory: directory).traceFiles(on: disk) {
            let text = try disk.contents(of: path, limit: 1 << 30)
            var lines = TraceLines()
            withExtendedLifetime(text) { lines.feed(text.view) }
            while let record = try lines.next() { records.append(record) }
            #expect(lines.unfinishedBytes == 0)
        }
        return records
    }

    @Test("the files contain exactly the emitted events, with times")
    func roundTrip() throws {
        let directory = try TemporaryDirectory()
        let files = try TraceFiles(TraceSettings(directory: directory.path), member: Self.member)
        let tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        // Emit the same events to an in-memory sink, to compare the files against.
        let memory = MemoryTraceSink()
        let memoryTracer = Tracer(to: TraceRecorder(files.origin, sink: memory))
        let before = SystemClock.wallNanoseconds
        for number in 0..<5000 {
            for tracer in [tracer, memoryTracer] {
                tracer.cause = EventSequence(rawValue: UInt64(number / 2))
                tracer.emit(
                    VoteDecided(candidate: .init(rawValue: UInt64(number)), term: 5, vote: .none, granted: false),
                    message: number % 3 == 0 ? MessageName(.init(rawValue: 9), UInt64(number)) : nil)
            }
        }
        files.close()
        var written = try records(directory.path)
        let times = written.compactMap(\.time)
        #expect(times.count == 5000)
        #expect(zip(times, times.dropFirst()).allSatisfy { $0.monotonic <= $1.monotonic })

        // The wall-clock times are plausible: from a second before the test to a minute after its start.
        #expect(times.allSatisfy { $0.wall > before - 1_000_000_000 && $0.wall < before + 60_000_000_000 })
        for index in written.indices { written[index].time = nil }
        #expect(written == memory.records)
    }

    @Test("each start has a new epoch, even if the epoch file was lost")
    func epochIncreasesOnRestart() throws {
        let directory = try TemporaryDirectory()
        let settings = TraceSettings(directory: directory.path + "/made/on/the/way")
        for epoch in 1...3 {
            let files = try TraceFiles(settings, member: Self.member)
            #expect(files.origin == TraceOrigin(member: Self.member, epoch: .init(rawValue: UInt64(epoch))))
            files.close()
        }
        let names = TraceFileNames(member: Self.member, directory: settings.directory)
        #expect(try disk.contents(of: names.epochFile, limit: 10) == "3\n")
        try disk.remove(names.epochFile)
        #expect(try names.startEpoch(on: disk).rawValue == 4)
        _ = try disk.open(names.epochFile, .replacing)
        #expect(try names.startEpoch(on: disk).rawValue == 4, "the names of the trace files contain the epoch")
        // The files of another member in the same directory do not count.
        #expect(try TraceFileNames(member: 1, directory: settings.directory).startEpoch(on: disk).rawValue == 1)
    }

    @Test("an epoch is never used twice, whenever the machine crashes")
    func epochSurvivesCrashes() throws {
        let simulated = SimulatedDisk(random: RandomGenerator(seed: 1))
        let names = TraceFileNames(member: Self.member, directory: "trace")
        var latestEpoch = BootEpoch(rawValue: 0)
        var crashesChecked = 0
        // At every crash point and in every crash mode, a restart must get a higher epoch than any returned so far.
        simulated.atCrashPoint = { [unowned simulated] _ in
            for (index, crashMode) in CrashMode.all.enumerated() {
                var random = RandomGenerator(seed: UInt64(index))
                let next = try? names.startEpoch(on: simulated.afterCrash(crashMode, random: &random))
                #expect(next.map { $0 > latestEpoch } == true, "\(crashMode)")
                crashesChecked += 1
            }
        }
        for _ in 0..<5 { latestEpoch = try names.startEpoch(on: simulated) }
        // The lower bound makes sure the crash points were actually exercised.
        #expect(latestEpoch.rawValue == 5 && crashesChecked > 60)
    }

    /// With the large ring, the thread finds more events than fit into one file.
    @Test(
        "files do not exceed their size limit, and the oldest are deleted at the total limit",
        arguments: [4096, 1 << 20])
    func rotationRespectsSizeLimits(ringBytes: Int) throws {
        let directory = try TemporaryDirectory()
        var settings = TraceSettings(directory: directory.path)
        settings.fileLimitBytes = 20_000
        settings.totalLimitBytes = 100_000
        settings.ringBytes = ringBytes
        let files = try TraceFiles(settings, member: Self.member)
        let tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        for number in 0..<20_000 {
            tracer.emit(MemberStopped(reason: "number \(number)"))
            // Give the writer thread time to drain the ring.
            if number % 20 == 0 { usleep(50) }
        }
        files.close()
        let names = TraceFileNames(member: Self.member, directory: directory.path)
        let paths = try names.traceFiles(on: disk)
        let sizes = try paths.map { try disk.status(of: $0)?.size ?? 0 }
        #expect(sizes.allSatisfy { $0 <= 20_000 } && paths.count > 2)
        #expect(sizes.reduce(0, +) <= 100_000)
        #expect(paths.last?.hasSuffix("000001.ndjson") == false)
        let all = try records(directory.path)
        #expect(all.count { $0.sequence.rawValue == 1 } == paths.count, "each file begins with the first event")
        try checkComplete(all.filter { $0.sequence.rawValue > 1 }, through: 20_000, fromTheBeginning: false)
    }

    @Test(
        "routine events are thinned out of an idle member's trace, and notable ones are kept", arguments: [3000, 6000])
    func idleFiles(count: Int) throws {
        let directory = try TemporaryDirectory()
        var settings = TraceSettings(directory: directory.path)
        settings.fileLimitBytes = 40_000
        settings.thinsIdleFiles = true
        let files = try TraceFiles(settings, member: Self.member)
        let tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        for number in 1...count {
            if [1, 2, 1500].contains(number) {
                tracer.emit(MemberStopped(reason: "not routine"))
            } else {
                tracer.emit(ResponsesSent(responses: 1, sizeBytes: 1))
            }
        }
        files.close()
        let paths = try TraceFileNames(member: Self.member, directory: directory.path).traceFiles(on: disk)
        #expect(paths.count == 6, "the two files with other events, one for each idle stretch, and the two newest")
        var keptSequences: Set<Int> = [1]
        var next: UInt64 = 2
        for record in try records(directory.path) where record.sequence.rawValue > 1 {
            let removed = IdleRemoved.payload(of: record.event)
            #expect((removed?.first ?? record.sequence).rawValue == next, "every removed event is accounted for")
            next = record.sequence.rawValue + 1
            if removed == nil { keptSequences.insert(Int(record.sequence.rawValue)) }
        }

        // The notable events and the newest one survive. Routine events over 100 lines from a notable one are gone.
        #expect(keptSequences.isSuperset(of: [1, 2, 1500, count]) && keptSequences.isDisjoint(with: 103..<1400))
    }

    /// Checks that sequence numbers are missing only where a `gap` event lists them.
    private func checkComplete(_ records: [TraceRecord], through last: UInt64, fromTheBeginning: Bool) throws {
        var next = fromTheBeginning ? 1 : try #require(records.first?.sequence.rawValue)
        for (index, record) in records.enumerated() {
            guard case .gap(let gap) = record.event else {
                #expect(record.sequence.rawValue == next, "at \(index)")
                next = record.sequence.rawValue + 1
                continue
            }
            #expect(gap.first.rawValue == next || (index == 0 && !fromTheBeginning))
            #expect(gap.last >= gap.first && record.sequence == gap.last)
            next = gap.last.rawValue + 1
        }
        #expect(next == last + 1)
    }

    @Test("when the ring buffer is full, events are dropped and recorded as gaps")
    func overflowIsRecordedAsGaps() throws {
        let directory = try TemporaryDirectory()
        var settings = TraceSettings(directory: directory.path)
        settings.ringBytes = 4096
        let files = try TraceFiles(settings, member: Self.member)
        let tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        for number in 0..<30_000 { tracer.emit(MemberStopped(reason: "number \(number)")) }
        files.close()
        let records = try records(directory.path)
        let gaps = records.filter { if case .gap = $0.event { true } else { false } }
        #expect(!gaps.isEmpty && records.count < 30_000)
        try checkComplete(records, through: 30_000, fromTheBeginning: true)
    }

    @Test("the writer thread wakes up early when the ring buffer is half full")
    func wakesEarly() throws {
        let directory = try TemporaryDirectory()
        var settings = TraceSettings(directory: directory.path)
        settings.ringBytes = 64 << 10
        settings.pauseNanoseconds = 600_000_000_000
        let files = try TraceFiles(settings, member: Self.member)
        let tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        let path = try #require(
            TraceFileNames(member: Self.member, directory: directory.path).traceFiles(on: disk).first)
        // Each frame has at least 40 bytes, so 1,000 of them fill more than half of the ring, but not all of it.
        for number in 0..<1_000 { tracer.emit(MemberStopped(reason: "number \(number), and so on")) }
        let end = ContinuousClock.now + .seconds(30)
        while try disk.status(of: path)?.size == 0, ContinuousClock.now < end { usleep(1000) }
        #expect(try disk.status(of: path)?.size ?? 0 > 0)
        files.close()
        try checkComplete(records(directory.path), through: 1_000, fromTheBeginning: true)
    }

    @Test("records of varying lengths stay intact when the ring buffer wraps around")
    func recordsSurviveWraparound() throws {
        let directory = try TemporaryDirectory()
        var settings = TraceSettings(directory: directory.path)
        settings.ringBytes = 8192
        settings.pauseNanoseconds = 1_000_000
        let files = try TraceFiles(settings, member: Self.member)
        let tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        /// Texts of up to 1,500 letters, in a mixed order. The longest do not fit into the space offered by the ring.
        func reason(_ number: UInt64) -> String {
            String(repeating: "abcdefghijklmnopqrstuvwxyz".letter(number), count: Int(number &* 1_237 % 1_500))
        }
        let count: UInt64 = 6_000
        for number in 1...count {
            tracer.emit(MemberStopped(reason: reason(number)))
            // The longest records fill the ring quickly. This gives the thread time to empty it, but not always enough.
            if number % 4 == 0 { usleep(300) }
        }
        files.close()
        let records = try records(directory.path)
        var writtenCount = 0
        for record in records {
            guard case .memberStopped(let stopped) = record.event else { continue }
            #expect(stopped.reason == reason(record.sequence.rawValue))
            writtenCount += 1
        }
        #expect(writtenCount > 1_000, "most were dropped")
        try checkComplete(records, through: count, fromTheBeginning: true)
    }

    @Test("bench: the cost of an event for the member and for the trace thread")
    func bench() throws {
        let isFullRun = benchmarksAreFull
        let rounds = isFullRun ? 1_000_000 : 2_000
        let directory = try TemporaryDirectory()
        var settings = TraceSettings(directory: directory.path)
        settings.ringBytes = 256 << 20
        let files = try TraceFiles(settings, member: Self.member)
        let tracer = Tracer(to: TraceRecorder(files.origin, sink: files))
        let clock = ContinuousClock()
        let start = clock.now
        let emitTime = clock.measure {
            for round in 0..<rounds {
                tracer.emit(
                    VoteDecided(
                        candidate: .init(rawValue: UInt64(round)), term: 5, vote: .init(rawValue: 7), granted: true))
            }
        }
        files.close()
        let totalTime = clock.now - start
        let paths = try TraceFileNames(member: Self.member, directory: directory.path).traceFiles(on: disk)
        let sizes = try paths.map { try disk.status(of: $0)?.size ?? 0 }.reduce(0, +)
        // Each line is longer than 100 bytes.
        #expect(sizes > rounds * 100)
        if isFullRun {
            print(
                "bench: trace point into the ring: \(emitTime / rounds) an event for the owner; with the thread \(totalTime / rounds); \(sizes / rounds) bytes a line"
            )
        }
    }
}

extension String {
    /// The character at position `number`, wrapping around at the end.
    fileprivate func letter(_ number: UInt64) -> Character {
        self[index(startIndex, offsetBy: Int(number % UInt64(count)))]
    }
}
