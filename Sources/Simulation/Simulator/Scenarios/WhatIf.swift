// WhatIf.swift: reruns a scenario without one of its events, to show what difference that event made.
//
// The first run assigns a name to every deliverable message and every crash. The second run drops one of those messages
// or skips one of those crashes. The runs are identical up to that point, so the name identifies the same event in
// both:
//
//     first run     n1-n2-vote-1   n1-n3-vote-1   n2-n1-vote-response-1   ...   n1-crash-1   ...
//     second run    n1-n2-vote-1   (dropped)      n2-n1-vote-response-1   ...
//
// After that, the runs should only differ in the event's consequences. The catch is that a cluster draws its random
// numbers from a single sequence. Dropping a message can avoid an fsync, and with it the draw for that fsync's latency.
// All later draws would shift, so a member that restarts would get different election timeouts for no visible reason.
// To prevent this, the first run saves the generator's state before each such choice, and the second run restores it.
//
// That's enough for the built-in scenarios, whose delays are fixed, so chance only matters when a member starts. The
// draws for `conditions rough` and `crash A torn` can still shift. Raft has a generator per member, so a member's third
// timeout since it started, for example, is the same in both runs.
//
// SHOWN BY  test_skipped_events.py
// READ NEXT  Shrinker.swift

import Identifiers
import RandomGenerator

/// Records a run's skippable events and random choices. In a second run, it also knows which event to skip.
package final class WhatIf {
    /// A message or a crash that a second run can skip.
    package struct SkippableEvent: Hashable, Sendable {
        /// "n1-n2-vote-3" is the third vote request from n1 that reaches n2. "n1-crash-1" is n1's first crash.
        package let name: String
        /// In simulated milliseconds.
        package let time: Int
    }

    /// The random choices made when a member starts: the seed for its election timeouts, and when its clock first
    /// ticks.
    enum Choice { case electionTimeouts, firstTick }

    /// Identifies the same choice in both runs: what's chosen, for which member, and at which line of the script.
    private struct ChoiceKey: Hashable {
        let choice: Choice
        let member: MemberID
        let line: Int
    }

    /// The skippable events so far, oldest first.
    package private(set) var events: [SkippableEvent] = []
    /// The commands that failed after the skip, each with its reason. Skipping an event can make an expectation false,
    /// so these don't end the run.
    package internal(set) var failedCommands: [String] = []
    private(set) var hasSkipped = false
    /// The line of the script that is being executed.
    var line = 0
    /// The name of the event to skip, or nil in the first run.
    private var eventToSkip: String?
    private var eventCountsByKind: [String: Int] = [:]
    /// The state of the generator before each choice.
    private var savedGenerators: [ChoiceKey: RandomGenerator] = [:]

    /// Creates the state for a first run, which skips nothing.
    package init() {}

    /// Returns the state for a second run of the same script that skips the named event, or nil if this run had no such
    /// event.
    package func skipping(_ name: String) -> WhatIf? {
        guard events.contains(where: { $0.name == name }) else { return nil }
        let secondRun = WhatIf()
        secondRun.eventToSkip = name
        secondRun.savedGenerators = savedGenerators
        return secondRun
    }

    /// Records the next event of a kind such as "n1-crash", and returns whether the caller should skip it.
    func skips(_ kind: String, at time: Int) -> Bool {
        let occurrence = eventCountsByKind[kind, default: 0] + 1
        eventCountsByKind[kind] = occurrence
        let name = "\(kind)-\(occurrence)"
        events.append(SkippableEvent(name: name, time: time))

        guard name == eventToSkip else { return false }
        hasSkipped = true
        return true
    }

    /// Resets `random` to the state it had when this choice was first made. If this is the first time, saves the state
    /// instead.
    func restoreGenerator(_ random: inout RandomGenerator, for choice: Choice, of member: MemberID) {
        let key = ChoiceKey(choice: choice, member: member, line: line)
        if let saved = savedGenerators[key] {
            random = saved
        } else {
            savedGenerators[key] = random
        }
    }
}
