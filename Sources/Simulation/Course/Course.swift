// Course.swift: tests a student's Raft implementation, written in any language. START HERE.
//
// The student's program answers each line of input with one line of effects, such as messages to send or state to
// persist (Tutorials/teaching/build-your-own/README.md). This module simulates the network, disks and crashes around it,
// and checks that it follows Raft's rules:
//
//     steps ----------------> StudentCluster --input--> the student's program
//                                   |        <-effects--'
//                                   '--> RaftChecker, ClientChecker --> a violation --> shrinking --> StudentTrace
//
// A test run is a list of steps, such as delivering a message or firing a timer. The steps come from four sources: the
// stage's goal (its basic scenario), stories (scripts that force a rare order of events), an exhaustive search over
// every ordering of a few steps, and the Troublemaker, which picks them at random.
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
import Simulation

/// The processes that run the student's program, numbered from 0.
package struct StudentProgram {
    /// Sends a line to a process. Returns its answer, and what it wrote to standard error meanwhile.
    let ask: (_ process: Int, _ line: String) throws(CourseViolation) -> (answer: String, notes: String)
    /// Stops all processes. The next call to `ask` starts a new one.
    let stopAll: () -> Void

    package init(ask: @escaping (Int, String) throws(CourseViolation) -> (String, String), stopAll: @escaping () -> Void) {
        self.ask = ask
        self.stopAll = stopAll
    }
}

/// The tests of one stage.
package final class Exam {
    let stage: Stage
    let program: StudentProgram
    /// How many steps deep the exhaustive search goes.
    private let depth: Int
    private let stories: [ScriptedRun]
    /// Every prefix of every story, keyed by the number of voters. Random runs can start from one of these.
    private lazy var searches: [Int: PrefixSearch<Step>] = stories.reduce(into: [:]) { searches, story in
        let steps = tell(story, seed: 0).steps
        for end in steps.indices { searches[story.voters, default: PrefixSearch()].addPrefix(Array(steps[...end])) }
    }

    package init(_ stage: Stage, of program: StudentProgram, depth: Int) {
        self.stage = stage
        self.program = program
        self.depth = depth
        stories = ScriptedRun.all(upTo: stage)
    }

    package var scriptedRunCount: Int { stories.count }
    /// The first seed that gives a random run. Seed 0 is the stage's goal, followed by the stories and then the
    /// exhaustive searches.
    package var firstRandomSeed: Int { 1 + stories.count + stage.searchPrefixes.count }

    private func tell(_ story: ScriptedRun, seed: UInt64) -> StudentCluster {
        let cluster = StudentCluster(self, seed: seed, voters: story.voters)
        story.play(cluster)
        return cluster
    }

    private func play(seed: UInt64) -> StudentCluster {
        if seed == 0 { return replay(stage.basicRun, seed: seed, voters: 3) }
        if seed <= stories.count { return tell(stories[Int(seed) - 1], seed: seed) }
        if seed < firstRandomSeed {
            return tryAllOrders(after: stage.searchPrefixes[Int(seed) - 1 - stories.count], seed)
        }
        var random = RandomGenerator(seed: seed &* 16 &+ UInt64(stage.rawValue))
        let voters = seed % 3 == 2 ? 5 : 3
        // Only every twentieth run is long, because it costs as much as eight others.
        let isLong = (Int(seed) - firstRandomSeed) % 20 == 7
        let beginning = isLong ? nil : searches[voters]?.randomPrefix(using: &random)
        let cluster = replay(beginning ?? [], seed: seed, voters: voters)
        FaultInjector(cluster, random: random, isLong: isLong).run()
        return cluster
    }

    /// Returns the first run that fails, or else the last one.
    private func tryAllOrders(after beginning: [Step], _ seed: UInt64) -> StudentCluster {
        var last = replay(beginning, seed: seed, voters: 3)
        PrefixSearch.exploreAllOrderings(after: beginning, depth: depth) { steps -> ([[String]], [Step])? in
            last = replay(steps, seed: seed, voters: 3)
            // The state of a member follows from its inputs (Course-P3).
            let inputs = last.ids.map { id in last.transcript.filter { $0.member == id }.map(\.input) }
            return last.violation == nil ? (inputs, last.possibleSteps) : nil
        }
        return last
    }

    /// The messages between three members, and their bytes, for twenty puts in a row. Nil if a put is not acknowledged.
    package func measureWriteCost() -> (puts: Int, messages: Int, bytes: Int)? {
        let cluster = replay([.timeout(1), .deliverAll, .heartbeat(1), .deliverAll], seed: 0, voters: 3)
        let first = cluster.sent.count
        let puts = 20
        for _ in 0..<puts {
            [.request(.put("a"), at: 1), .deliverAll].forEach(cluster.perform)
            // A leader may collect entries until its next heartbeat.
            for _ in 0..<3 where cluster.checker.clients.requests.last?.ok != true {
                [.heartbeat(1), .deliverAll].forEach(cluster.perform)
            }
        }
        guard cluster.checker.clients.requests.count(where: { $0.ok == true }) == puts else { return nil }
        return (puts, cluster.sent.count - first, cluster.sent[first...].reduce(0) { $0 + $1.json.line.utf8.count })
    }

    package func run(seed: UInt64) -> StudentCluster {
        let cluster = play(seed: seed)
        cluster.perform(.livenessPhase)

        // Check that the program is deterministic. A failure only counts if fresh processes reproduce it, and the first
        // three seeds are replayed even if they pass.
        if cluster.violation?.isReproducible ?? (seed < 3) {
            if cluster.violation != nil { program.stopAll() }
            cluster.compare(
                with: replay(cluster.steps, seed: seed, voters: cluster.checker.initialVoters.count, firstProcess: 1))
        }
        return cluster
    }

    /// Replays a run and records its events. For a passing run, leaves out the final fault-free period (LivenessPhase.swift).
    package func traced(_ run: StudentCluster) -> StudentCluster {
        replay(
            run.violation == nil ? run.steps.dropLast() : run.steps, seed: run.seed,
            voters: run.checker.initialVoters.count,
            trace: StudentTrace())
    }

    /// Deletes the steps that a failure does not need: long stretches first, then single steps, then pairs.
    package func shrunk(_ failed: StudentCluster) -> StudentCluster {
        var best = failed
        // The budget counts inputs instead of seconds, so a seed leads to the same result on every machine.
        var budget = failed.violation?.isReproducible == true ? 150_000 : 0
        func attempt(_ steps: [Step]) -> StudentCluster? {
            guard budget > 0 else { return nil }
            let run = replay(steps, seed: failed.seed, voters: failed.checker.initialVoters.count)
            budget -= run.transcript.count + (run.violation?.needsNewProcesses == true ? 2000 : 0)
            return run.violation?.rule == failed.violation?.rule ? run : nil
        }
        let shrinker = Shrinker(steps: \.steps, attempt: attempt)
        var before: [Step]
        repeat {
            before = best.steps
            best = shrinker.removingChunks(best, [(64, 32), (16, 8), (8, 4), (4, 2), (3, 1), (2, 1), (1, 1)])
            for position in best.steps.indices where position < best.steps.count {
                guard let simpler = best.steps[position].simplified else { continue }
                best = attempt(best.steps[..<position] + [simpler] + best.steps[(position + 1)...]) ?? best
            }
            if best.steps == before, budget > 0 { best = shrinker.removingPair(best) ?? best }
        } while best.steps != before
        return best
    }

    private func replay(_ steps: [Step], seed: UInt64, voters: Int, firstProcess: Int = 0, trace: StudentTrace? = nil)
        -> StudentCluster
    {
        let cluster = StudentCluster(self, seed: seed, voters: voters, firstProcess: firstProcess, trace: trace)
        steps.forEach(cluster.perform)
        trace?.end(cluster.ids.map { ($0, cluster.checker[$0]) })
        return cluster
    }
}

extension StudentCluster {
    /// The steps that could come next: delivering an in-flight message, duplicating the newest delivered one, firing a
    /// timer, crashing a member or sending a put.
    fileprivate var possibleSteps: [Step] {
        let positions = (nextToDeliver..<sent.count).filter { !delivered.contains($0) || $0 == delivered.max() }
        let own = checker.initialVoters.flatMap { id -> [Step] in
            let crash: [Step] = stage >= .persistence && transcript.last?.member == id ? [.crash(id)] : []
            guard checker[id].role == .leader else { return [.timeout(id)] + crash }
            return [.heartbeat(id)] + crash + (stage >= .replication ? [.request(.put("a"), at: id)] : [])
        }
        return positions.map { delivery(of: $0) } + own
    }

    /// Replaces the finding if a repetition of this run has received another answer.
    fileprivate func compare(with repetition: StudentCluster) {
        func meaning(_ line: String) -> JSONValue? { try? JSONValue(parsing: line).sorted }
        let difference = zip(transcript, repetition.transcript).first {
            $0.answer != $1.answer && meaning($0.answer) != meaning($1.answer)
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
            Don't depend on clocks, random numbers, threads, files or hash table order. Keep nothing in global or static \
            variables: `start` must forget everything.
            """)
    }
}
