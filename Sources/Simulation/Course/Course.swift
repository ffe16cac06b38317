// Course.swift: examining a Raft that a student has written, in any language. START HERE.
//
// The student's program answers each line of input with one line of effects (Tutorials/build-your-own/protocol.md).
// This module is everything around it:
//
//     Troublemaker --steps--> StudentCluster --input--> the student's program
//                                   |        <-effects--'
//                                   '--> RaftJudge, ClientJudge --> a finding --> fewer steps --> StudentTrace
//
// A run is a list of steps, and any list is a run, because an impossible step does nothing. Shrinking therefore only
// deletes steps, and keeps each deletion after which the same rule is still broken. The result is small, but not
// proven to be the smallest.
//
// The module is pure. It reaches the processes through `Programs`, which the program `examiner` provides.
//
// SHOWN BY   students.py
// READ NEXT  Stage.swift

import JSON
import Simulation

/// The processes that run the student's program, numbered from 0.
package struct Programs {
    /// Sends a line to a process. Returns its answer, and what it wrote to standard error meanwhile.
    let ask: (_ process: Int, _ line: String) throws(BrokenRule) -> (answer: String, notes: String)
    /// Ends all processes. The next question starts a new one.
    let end: () -> Void

    package init(ask: @escaping (Int, String) throws(BrokenRule) -> (String, String), end: @escaping () -> Void) {
        (self.ask, self.end) = (ask, end)
    }
}

/// The tests of one stage.
package struct Exam {
    let stage: Stage
    let programs: Programs

    package init(_ stage: Stage, of programs: Programs) { (self.stage, self.programs) = (stage, programs) }

    /// Plays one run. Seed 0 is the stage's goal, and every other seed is a random run.
    package func run(seed: UInt64) -> StudentCluster {
        let cluster = StudentCluster(self, seed: seed)
        if seed == 0 { stage.goal.forEach(cluster.perform) } else { Troublemaker(cluster).play() }
        cluster.perform(.calm)
        // A failure counts only if new processes repeat it. The first runs that pass are repeated, too.
        if cluster.finding?.isRepeatable ?? (seed < 3) {
            if cluster.finding != nil { programs.end() }
            cluster.compare(with: replay(cluster.steps, seed: seed, firstProcess: 1))
        }
        return cluster
    }

    /// Repeats a run, and records its events. A run that has passed is repeated without the calm at its end.
    package func traced(_ run: StudentCluster) -> StudentCluster {
        replay(run.finding == nil ? run.steps.dropLast() : run.steps, seed: run.seed, trace: StudentTrace())
    }

    /// Deletes the steps that a failure does not need: long stretches first, then single steps, then pairs.
    package func shrunk(_ failed: StudentCluster) -> StudentCluster {
        var best = failed
        // The budget counts inputs instead of seconds, so a seed leads to the same result on every machine.
        var budget = failed.finding?.isRepeatable == true ? 150_000 : 0
        func attempt(_ steps: [Step]) -> StudentCluster? {
            guard budget > 0 else { return nil }
            let run = replay(steps, seed: failed.seed)
            budget -= run.transcript.count + (run.finding?.needsNewProcesses == true ? 2000 : 0)
            return run.finding?.rule == failed.finding?.rule ? run : nil
        }
        let shrinker = Shrinker(steps: \.steps, attempt: attempt)
        var before: [Step]
        repeat {
            before = best.steps
            best = shrinker.withoutStretches(best, [(64, 32), (16, 8), (8, 4), (4, 2), (3, 1), (2, 1), (1, 1)])
            for place in best.steps.indices where place < best.steps.count {
                guard let simpler = best.steps[place].simpler else { continue }
                best = attempt(best.steps[..<place] + [simpler] + best.steps[(place + 1)...]) ?? best
            }
            if best.steps == before, budget > 0 { best = shrinker.withoutPair(best) ?? best }
        } while best.steps != before
        return best
    }

    private func replay(_ steps: [Step], seed: UInt64, firstProcess: Int = 0, trace: StudentTrace? = nil)
        -> StudentCluster
    {
        let cluster = StudentCluster(self, seed: seed, firstProcess: firstProcess, trace: trace)
        steps.forEach(cluster.perform)
        trace?.end(cluster.ids.map { ($0, cluster.judge[$0]) })
        return cluster
    }
}

extension StudentCluster {
    /// Replaces the finding if a repetition of this run has received another answer.
    fileprivate func compare(with repetition: StudentCluster) {
        func meaning(_ line: String) -> JSONValue? { try? JSONValue(parsing: line).sorted }
        let difference = zip(transcript, repetition.transcript).first {
            $0.answer != $1.answer && meaning($0.answer) != meaning($1.answer)
        }
        guard let (first, second) = difference else { return }
        finding = BrokenRule(
            .sameInputsSameEffects,
            """
            after the same inputs, n\(first.member) answered
                \(first.input)
            once with
                \(first.answer)
            and once with
                \(second.answer)
            Use no clock, random numbers, threads, files or order of a hash table. Keep nothing in global or static \
            variables: `start` must forget everything.
            """)
    }
}
