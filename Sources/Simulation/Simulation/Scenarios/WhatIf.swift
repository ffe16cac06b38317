// WhatIf.swift: running a scenario a second time, without one of its events.
//
// The first run names each message that arrives and each crash. The second run loses one of these messages, or skips
// one of these crashes. Until then the two runs are equal, so the name means the same event in both:
//
//     first run     n1-n2-vote-1   n1-n3-vote-1   n2-n1-vote-response-1   ...   n1-crash-1   ...
//     second run    n1-n2-vote-1   (lost)         n2-n1-vote-response-1   ...
//
// ONLY THE CONSEQUENCES MAY DIFFER. A cluster takes its random numbers from one sequence. One lost message saves a sync
// and its number, so a member that restarts later would get other election timeouts, for no reason that a reader can
// see. The first run therefore stores each choice under its purpose: what is chosen, for which member, in which line of
// the script. The second run finds it there, in whatever order it asks.
//
// The known scenarios have fixed delays, so they choose only when a member starts. `conditions rough` and
// `crash A torn` still draw in order, as does Raft within one member: its third timeout since the start is the same in
// both runs.
//
// SHOWN BY  test_skipped_events.py
// READ NEXT  Shrinker.swift

import Identifiers
import RandomGenerator

/// What one run of a scenario passes on to another one.
package final class WhatIf {
    /// A message or a crash that a second run can skip.
    package struct SkippableEvent: Hashable, Sendable {
        /// "n1-n2-vote-3" is the third request for a vote from n1 that reaches n2. "n1-crash-1" is n1's first crash.
        package let name: String
        /// In simulated milliseconds.
        package let time: Int
    }

    enum Choice { case electionTimeouts, firstTick }

    /// Identifies the same choice in both runs: what's chosen, for which member, and at which line of the script.
    private struct ChoiceKey: Hashable {
        let choice: Choice
        let member: MemberID
        let line: Int
    }

    /// In the order in which they happened.
    package private(set) var events: [SkippableEvent] = []
    /// The commands that failed after the skipped event, with the reasons. They do not end the run.
    package internal(set) var failedCommands: [String] = []
    private(set) var hasSkipped = false
    /// The line of the script that is being executed.
    var line = 0
    /// The name of the event to skip, or nil in the first run.
    private var eventToSkip: String?
    private var eventCountsByKind: [String: Int] = [:]
    /// The state of the generator before each choice.
    private var savedGenerators: [ChoiceKey: RandomGenerator] = [:]

    /// For the first run, which skips nothing.
    package init() {}

    /// For a second run of the same script. Nil if this run had no event with the name.
    package func skipping(_ name: String) -> WhatIf? {
        guard events.contains(where: { $0.name == name }) else { return nil }
        let secondRun = WhatIf()
        secondRun.eventToSkip = name
        secondRun.savedGenerators = savedGenerators
        return secondRun
    }

    /// Names the next event of a kind, such as "n1-crash", and returns whether it must not happen.
    func skips(_ kind: String, at time: Int) -> Bool {
        let occurrence = eventCountsByKind[kind, default: 0] + 1
        eventCountsByKind[kind] = occurrence
        let name = "\(kind)-\(occurrence)"
        events.append(SkippableEvent(name: name, time: time))

        guard name == eventToSkip else { return false }
        hasSkipped = true
        return true
    }

    /// Gives `random` the state that it had when the first run made this choice.
    func restoreGenerator(_ random: inout RandomGenerator, for choice: Choice, of member: MemberID) {
        let key = ChoiceKey(choice: choice, member: member, line: line)
        if let saved = savedGenerators[key] {
            random = saved
        } else {
            savedGenerators[key] = random
        }
    }
}
