// TurnOrder.swift: what the serving half does at the end of each turn, and in which order.
//
// A turn is one pass of the shell's event loop. An input does at once what is cheap and needs no other one: a short
// read is answered, a committed entry is applied. Everything else collects in queues and batches. At the end,
// `finishTurn` goes through the steps below, and each step continues its part a little. Each step also says when it
// next has something to do, and the earliest of these times is when the shell begins a turn without an input.
//
// A turn should take a few milliseconds at most, because Raft sends no heartbeat meanwhile. It has a budget of work
// (Work.swift). When that is spent, it applies no further entry, and each other step does at most one slice.
//
// IN ETCD    most of these steps are goroutines, which `Start` and `run` in server/etcdserver/server.go begin.
// READ NEXT  Job.swift

import Backend
import Identifiers
import StateMachine
import Work

private enum TurnStep: CaseIterable {
    // First the data, so that all other steps see the newest.
    case applyEntries, finishStart
    // Then everything that may add an entry or a read to this turn's batches.
    case earlyRequests, publish, leaderCalls, checkData, compactAutomatically, clearAlarm, expireLeases, leaseCalls
    // Each batch costs a sync or a round of messages, so it is sent when it is complete.
    case propose, requestReadIndex
    // Short reads before long ones, and reads before cleanups, which no client waits for.
    case shortReads, longReads, compact, defragment
    case saveSnapshot, compactLog, stop
    // After the last step that can apply an entry: a watcher receives its events in the same turn as the writer its
    // response.
    case watchers
    // Last, because many of the steps above wait for a batch of pages.
    case writePages

    static let inOrder = allCases
}

extension Int64 {
    /// As the time of the next turn: there is work that needs no further event.
    static var atOnce: Int64 { .min }
}

extension ServingHalf {
    /// Returns the work of the turn. `renewals` wait in the inbox, so their leases do not expire (Job.swift).
    mutating func finishTurn(
        _ consensus: inout ConsensusHalf, sparing renewals: [LeaseID: Int], into output: inout Output
    ) -> Int {
        for step in TurnStep.inOrder where !shared.hasFailed && !consensus.hasFailed {
            switch step {
            case .applyEntries: reactToRaft(&consensus, into: &output)
            case .finishStart:
                startup.finish(&shared, &consensus, into: &output)
                startup.finishReplay(lastSnapshot: file.snapshots.stored, &shared, into: &output)
            case .earlyRequests: continueEarlyRequests(into: &output)
            case .publish: publishing.publish(&proposals, &shared, consensus, into: &output)
            case .leaderCalls: leaderCalls.serve(&proposals, &shared, &consensus, into: &output)
            case .checkData: dataChecks.check(&shared, into: &output)
            case .compactAutomatically: autoCompaction.proposeIfDue(&proposals, &shared)
            case .clearAlarm: file.quota.clearAlarmIfSpaceIsFree(&proposals, &shared)
            case .expireLeases: leases.expiry.update(sparing: renewals, &proposals, &shared, &consensus, into: &output)
            case .leaseCalls: leases.continueCalls(&proposals, &longReads, &shared, &consensus, into: &output)
            case .propose: proposals.proposePending(&shared, &consensus, into: &output)
            case .requestReadIndex: reads.requestIndex(&shared, &consensus, into: &output)
            case .shortReads: serveDueReads(into: &output)
            case .longReads:
                for renewal in longReads.runSlices(&shared, into: &output) {
                    leases.begin(renewal, &longReads, &shared, into: &output)
                }
            case .compact: file.compact(&shared, into: &output)
            case .defragment: file.defragment(&shared, into: &output)
            case .saveSnapshot: if file.snapshots.beginIfDue(shared) { file.pages.wait(to: .save) }
            case .compactLog: file.snapshots.compactLog(shared, &consensus, into: &output)
            case .stop: if leaderCalls.mayClose(shared, &consensus, into: &output) { file.pages.close() }
            case .watchers: watchers.update(&shared, into: &output)
            case .writePages: file.writePages(&longReads, &shared, consensus, into: &output)
            }
            if consensus.hasChanged { reactToRaft(&consensus, into: &output) }
        }
        let limits = shared.options.work
        return exchange(&shared.turn, with: TurnWork(limits)).budget.spent
    }

    /// The earliest time at which a step has something to do, or a request times out.
    var nextWake: Int64? {
        var wake = shared.waiting.oldestSince.map { $0 + shared.options.requestMilliseconds } ?? .max
        for step in TurnStep.inOrder { wake = min(wake, nextTime(of: step) ?? .max) }
        return wake < .max ? wake : nil
    }

    /// Nil if the step waits for an input, or if the next tick is soon enough.
    private func nextTime(of step: TurnStep) -> Int64? {
        switch step {
        case .applyEntries: mayApply ? .atOnce : nil
        case .earlyRequests: admission.nextWake(shared)
        case .publish: publishing.nextWake(shared)
        case .leaderCalls: leaderCalls.nextWake
        case .checkData: dataChecks.nextWake(shared)
        case .expireLeases: leases.expiry.clock.isComplete ? nil : .atOnce
        case .leaseCalls: leases.calls.nextWake
        case .propose: proposals.nextWake(shared)
        case .requestReadIndex: reads.nextWake(shared)
        case .shortReads: reads.areDue(shared) ? .atOnce : nil
        case .longReads: longReads.hasWork ? .atOnce : nil
        case .compact: file.compacting.nextWake(shared)
        case .defragment: file.defragmenting.mayContinue(file.pages, shared) ? .atOnce : nil
        case .compactLog: file.snapshots.mayCompactLog(shared) ? .atOnce : nil
        case .watchers: watchers.nextWake(shared)
        case .writePages: file.pages.mayIssue(shared) ? shared.state.backend.nextCommitMilliseconds : nil
        case .finishStart, .compactAutomatically, .clearAlarm, .saveSnapshot, .stop: nil
        }
    }
}

/// The work of the current turn.
struct TurnWork {
    var budget: Budget
    /// Whether an entry was applied.
    var hasApplied = false
    /// How many reads were answered that had waited for a ReadIndex.
    var answeredReads = 0
    private let slice: Int

    init(_ limits: WorkLimits) {
        budget = Budget(limits.turn)
        slice = limits.slice
    }

    /// Whether the turn has done twice its work. Requests arrive regardless of the budget, so their work adds up.
    var isOverworked: Bool { budget.spent >= 2 * budget.limit }

    /// What a new request may do at once. Even in a long turn it may read a few keys, so a short read does not wait
    /// for the long reads of other clients.
    var firstSlice: Budget { Budget(isOverworked ? 1 : min(slice, max(budget.left, 50))) }

    /// What is left of the turn, but at least a slice, for steps that must not starve.
    var rest: Budget { Budget(max(budget.left, slice)) }

    /// Adds the work of a slice.
    mutating func count(_ slice: Budget) { budget.spend(slice.spent) }
}
