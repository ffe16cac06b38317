// StudentRaft.swift: tests a student's Raft implementation, written in any language. START HERE.
//
// The student's program answers each line of input with one line of effects, such as messages to send or state to
// persist (Tutorials/teaching/build-your-own/README.md). This module simulates the network, disks and crashes,
// and checks that the program follows Raft's rules:
//
//     steps ----------------> StudentCluster --input--> the student's program
//                                   |        <-effects--'
//                                   '--> RaftChecker, ClientChecker --> a violation --> shrinking --> StudentTrace
//
// A test run is a list of steps, such as delivering a message or firing a timer. The steps come from four sources: the
// stage's basic run, scripted runs that force a rare order of events, an exhaustive search over every ordering of a few
// steps, and the `FaultInjector`, which picks them at random.
//
// A long failing run is hard to debug, so we shrink it. An impossible step does nothing, which makes any list of steps
// a valid run. We can therefore delete or simplify steps freely, keeping each change if the run still breaks the same
// rule. The result is small, though not necessarily minimal.
//
// This module does no I/O. It talks to the student's processes through `StudentProgram`, which `examiner` provides.
//
// SHOWN BY   test_correct_students.py, test_student_mistakes.py
// READ NEXT  Stage.swift

import JSON
import RandomGenerator
import Simulator

/// The processes that run the student's program, numbered from 0.
package struct StudentProgram {
    /// Sends a line to a process. Returns its answer, and what it wrote to standard error meanwhile.
    let ask: (_ process: Int, _ line: String) throws(CourseViolation) -> (answer: String, standardError: String)
    /// Stops all processes. The next call to `ask` starts a new one.
    let stopAll: () -> Void

    package init(
        ask: @escaping (Int, String) throws(CourseViolation) -> (String, String), stopAll: @escaping () -> Void
    ) {
        self.ask = ask
        self.stopAll = stopAll
    }
}

/// The tests for one stage. Each test is identified by a seed, so a student can repeat the one that failed.
package final class Exam {
    /// One random run in this many is long. Long runs are rare because each costs as much as eight others.
    private static let longRunPeriod = 20
    /// Which run in each period is the long one, counting from 0.
    private static let longRunOffset = 7
    /// How many seeds, starting from 0, are checked for determinism even if they pass.
    private static let alwaysReplayedSeeds: UInt64 = 3
    /// The number of inputs after which shrinking gives up. Counting inputs instead of seconds gives the same result
    /// on every machine.
    private static let shrinkBudget = 150_000
    /// What restarting the student's processes costs against `shrinkBudget`.
    private static let processRestartCost = 2000
    /// The sizes of the chunks that shrinking tries to delete, from coarse to fine, and the distance between tries.
    private static let shrinkPasses: [(length: Int, stride: Int)] = [
        (64, 32), (16, 8), (8, 4), (4, 2), (3, 1), (2, 1), (1, 1),
    ]

    let stage: Stage
    let program: StudentProgram
    /// How many steps deep the exhaustive search goes.
    private let depth: Int
    private let scriptedRuns: [ScriptedRun]
    /// Every prefix of every scripted run. Random runs can start from one of these.
    private lazy var prefixesByVoterCount = collectPrefixes()

    package init(_ stage: Stage, of program: StudentProgram, depth: Int) {
        self.stage = stage
        self.program = program
        self.depth = depth
        scriptedRuns = ScriptedRun.all(upTo: stage)
    }

    package var scriptedRunCount: Int { scriptedRuns.count }
    /// The first seed that gives a random run. Seed 0 is the stage's basic run, followed by the scripted runs and then
    /// the exhaustive searches.
    package var firstRandomSeed: Int { firstSearchSeed + stage.searchPrefixes.count }
    private var firstSearchSeed: Int { 1 + scriptedRuns.count }

    // MARK: - Running a test

    /// Runs the test for `seed`. It passed if the returned cluster has no `violation`.
    package func run(seed: UInt64) -> StudentCluster {
        let cluster = runFaultPhase(seed: seed)
        cluster.perform(.livenessPhase)

        // Check that the program is deterministic by repeating the run with each member in a different process.
        // After a failure we use fresh processes, and report nondeterminism instead if they answer differently.
        let needsReplay = cluster.violation?.isReproducible ?? (seed < Self.alwaysReplayedSeeds)
        if needsReplay {
            if cluster.violation != nil { program.stopAll() }
            let voters = cluster.checker.initialVoters.count
            cluster.compare(with: replay(cluster.steps, seed: seed, voters: voters, firstProcess: 1))
        }
        return cluster
    }

    private func runFaultPhase(seed: UInt64) -> StudentCluster {
        if seed == 0 { return replay(stage.basicRun, seed: seed, voters: 3) }
        if seed < firstSearchSeed { return runScript(scriptedRuns[Int(seed) - 1], seed: seed) }
        if seed < firstRandomSeed {
            return searchAllOrderings(after: stage.searchPrefixes[Int(seed) - firstSearchSeed], seed: seed)
        }
        return runRandomly(seed: seed)
    }

    private func runScript(_ script: ScriptedRun, seed: UInt64) -> StudentCluster {
        let cluster = StudentCluster(self, seed: seed, voters: script.voters)
        script.play(cluster)
        return cluster
    }

    /// Tries every sequence of up to `depth` steps after `prefix`. Returns the first failing run, or else the last run.
    private func searchAllOrderings(after prefix: [Step], seed: UInt64) -> StudentCluster {
        var latestRun = replay(prefix, seed: seed, voters: 3)
        PrefixSearch.exploreAllOrderings(after: prefix, depth: depth) { steps -> ([[String]], [Step])? in
            latestRun = replay(steps, seed: seed, voters: 3)

            // The search skips states it has already seen. We can't read a member's state, but it's determined by the
            // member's inputs (Course-P3), so those stand in for it.
            let inputs = latestRun.ids.map { id in latestRun.transcript.filter { $0.member == id }.map(\.input) }
            return latestRun.violation == nil ? (inputs, latestRun.possibleSteps) : nil
        }
        return latestRun
    }

    private func runRandomly(seed: UInt64) -> StudentCluster {
        // Put the stage in the low four bits, so that each stage gets different runs. Every third run has five voters.
        var random = RandomGenerator(seed: seed &* 16 &+ UInt64(stage.rawValue))
        let voters = seed % 3 == 2 ? 5 : 3
        let isLong = (Int(seed) - firstRandomSeed) % Self.longRunPeriod == Self.longRunOffset

        let prefix = isLong ? nil : prefixesByVoterCount[voters]?.randomPrefix(using: &random)
        let cluster = replay(prefix ?? [], seed: seed, voters: voters)
        FaultInjector(cluster, random: random, isLong: isLong).run()
        return cluster
    }

    /// Runs every script to find out its steps, which depend on how the student's program answers.
    private func collectPrefixes() -> [Int: PrefixSearch<Step>] {
        var prefixes: [Int: PrefixSearch<Step>] = [:]
        for script in scriptedRuns {
            let steps = runScript(script, seed: 0).steps
            for end in steps.indices {
                prefixes[script.voters, default: PrefixSearch()].addPrefix(Array(steps[...end]))
            }
        }
        return prefixes
    }

    /// Performs `steps` on a new cluster.
    private func replay(_ steps: [Step], seed: UInt64, voters: Int, firstProcess: Int = 0, trace: StudentTrace? = nil)
        -> StudentCluster
    {
        let cluster = StudentCluster(self, seed: seed, voters: voters, firstProcess: firstProcess, trace: trace)
        steps.forEach(cluster.perform)
        trace?.finish(cluster.checker)
        return cluster
    }

    // MARK: - Explaining a failure

    /// Replays a run and records its trace events. For a passing run, leaves out the final liveness phase.
    package func traced(_ run: StudentCluster) -> StudentCluster {
        let steps: [Step] = run.violation == nil ? run.steps.dropLast() : run.steps
        return replay(steps, seed: run.seed, voters: run.checker.initialVoters.count, trace: StudentTrace())
    }

    /// Returns the simplest version of a failed run that we can find and that still breaks the same rule.
    package func shrunk(_ failed: StudentCluster) -> StudentCluster {
        var budget = failed.violation?.isReproducible == true ? Self.shrinkBudget : 0
        func attempt(_ steps: [Step]) -> StudentCluster? {
            guard budget > 0 else { return nil }
            let run = replay(steps, seed: failed.seed, voters: failed.checker.initialVoters.count)
            budget -= run.transcript.count
            if run.violation?.needsNewProcesses == true { budget -= Self.processRestartCost }
            return run.violation?.label == failed.violation?.label ? run : nil
        }
        let shrinker = Shrinker(steps: \.steps, attempt: attempt)

        // One change can make another possible, so repeat until a whole round changes nothing.
        var best = failed
        var previousSteps: [Step]
        repeat {
            previousSteps = best.steps
            best = shrinker.removingChunks(best, Self.shrinkPasses)

            // Simplify the remaining steps one by one. This can shorten the run while we're looping over it.
            for position in best.steps.indices where position < best.steps.count {
                guard let simplified = best.steps[position].simplified else { continue }
                var steps = best.steps
                steps[position] = simplified
                best = attempt(steps) ?? best
            }

            // Trying every pair of steps takes quadratic time, so it's the last resort.
            if best.steps == previousSteps, budget > 0 { best = shrinker.removingPair(best) ?? best }
        } while best.steps != previousSteps
        return best
    }

    // MARK: - Measuring traffic

    /// The total traffic between three members for a series of puts.
    package struct WriteCost {
        package let puts: Int
        package let messages: Int
        package let bytes: Int
    }

    /// Sends puts one at a time to a healthy cluster and counts the traffic. Returns nil if a put isn't acknowledged.
    package func measureWriteCost() -> WriteCost? {
        let puts = 20
        let maxHeartbeatsPerPut = 3
        let cluster = replay([.timeout(1), .deliverAll, .heartbeat(1), .deliverAll], seed: 0, voters: 3)
        let clients = cluster.checker.clients
        let firstMessage = cluster.sent.count

        for _ in 0..<puts {
            cluster.performAll(.request(.put("a"), at: 1), .deliverAll)

            // A leader may batch entries until its next heartbeat.
            for _ in 0..<maxHeartbeatsPerPut where clients.requests.last?.ok != true {
                cluster.performAll(.heartbeat(1), .deliverAll)
            }
        }
        guard clients.requests.count(where: { $0.ok == true }) == puts else { return nil }

        let messages = cluster.sent[firstMessage...]
        let bytes = messages.reduce(0) { $0 + $1.json.line.utf8.count }
        return WriteCost(puts: puts, messages: messages.count, bytes: bytes)
    }
}

extension StudentCluster {
    /// The steps that the exhaustive search tries next: delivering an in-flight message, duplicating the newest
    /// delivered one, firing a timer, crashing the member that acted last, or sending a put to a leader.
    fileprivate var possibleSteps: [Step] {
        let positions = (nextToDeliver..<sent.count).filter { !delivered.contains($0) || $0 == delivered.max() }
        var choices = positions.map { delivery(of: $0) }
        for id in checker.initialVoters {
            let isLeader = checker[id].role == .leader
            choices.append(isLeader ? .heartbeat(id) : .timeout(id))
            if stage >= .persistence, transcript.last?.member == id { choices.append(.crash(id)) }
            if isLeader, stage >= .replication { choices.append(.request(.put("a"), at: id)) }
        }
        return choices
    }

    /// Reports nondeterminism, in place of any other violation, if a repetition of this run got a different answer.
    /// Whitespace and the order of JSON fields don't count.
    fileprivate func compare(with repetition: StudentCluster) {
        func normalized(_ line: String) -> JSONValue? { try? JSONValue(parsing: line).sorted }
        let difference = zip(transcript, repetition.transcript).first {
            $0.answer != $1.answer && normalized($0.answer) != normalized($1.answer)
        }
        guard let (first, second) = difference else { return }
        violation = CourseViolation(
            .sameInputsSameEffects,
            """
            after the same inputs, n\(first.member) answered
                \(first.input)
            once with
                \(first.answer)
            and once with
                \(second.answer)
            Don't depend on clocks, random numbers, threads, files or hash table order. Keep nothing in global or \
            static variables: `start` must forget everything.
            """)
    }
}
