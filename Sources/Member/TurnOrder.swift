// TurnOrder.swift: what the serving half does at the end of each turn, and in what order.
//
// A member has many things to do and one thread to do them on, so it needs a small scheduler. Cheap work, like
// answering a short read or applying a committed entry, happens as soon as its input arrives. Everything else collects
// in queues and batches until the turn ends. `runTurnSteps` then runs the steps below, letting each make a little
// progress. The steps also say when they next need to run, so the event loop knows how long it can sleep.
//
// No heartbeats go out during a turn, so a long one could trigger an election. Every step that might be slow therefore
// has a budget, counted in work units (Work/WorkLimits.swift), and long tasks run in slices. The lessor does its own
// work after the last step (Lessor.swift).
//
// IN ETCD    most of these steps are goroutines, launched by Start and run in server/etcdserver/server.go.
// READ NEXT  ConsensusHalf.swift

import Apply
import Backend
import Identifiers
import Work

/// The end-of-turn steps, which run in the order they're declared.
private enum TurnStep: CaseIterable {
    // Apply committed entries first, so the other steps see the latest data.
    case applyEntries, finishStart

    // Next comes everything that might add a proposal or a read to this turn's batches. (An early request is one that
    // arrived before this member had applied its user's login.)
    case earlyRequests, publish, leaderCalls, checkCorruption, compactAutomatically, clearAlarm

    // Each batch costs an fsync or a round of messages, so we send it only after those steps have added to it.
    case propose, requestReadIndex

    // Short reads go before long ones, and both go before cleanup, which clients usually aren't waiting for.
    case dueReads, slicedReads, compact, defragment
    case saveSnapshot, compactLog, stop

    // Notify watchers after the last step that can apply an entry, so they normally hear about a write in the same turn
    // as the client that made it.
    case watchers

    // Write pages last, so that one batch serves all the steps above that are waiting for one.
    case writePages

    static let inOrder = allCases
}

extension Int64 {
    /// A wake-up time that's always in the past, meaning that the next turn should start immediately.
    static var atOnce: Int64 { .min }
}

extension ServingHalf {
    /// Runs each step once and resets the budgets. Returns the number of work units the turn spent.
    mutating func runTurnSteps(_ consensus: inout ConsensusHalf, into output: inout Output) -> Int {
        for step in TurnStep.inOrder where !shared.hasFailed && !consensus.hasFailed {
            switch step {
            case .applyEntries: reactToRaft(&consensus, into: &output)
            case .finishStart:
                startup.finish(&shared, &consensus, into: &output)
                startup.finishReplay(lastSnapshot: snapshots.stored, &shared, into: &output)
            case .earlyRequests: continueEarlyRequests(into: &output)
            case .publish: publishing.publish(&proposals, &shared, consensus, into: &output)
            case .leaderCalls: leaderCalls.serve(&proposals, &shared, &consensus, into: &output)
            case .checkCorruption:
                corruptionChecker.check(&shared, into: &output)
                corruptionChecker.compareReports(&proposals, &shared, &consensus, into: &output)
            case .compactAutomatically: autoCompaction.proposeIfDue(&proposals, &shared)
            case .clearAlarm: quota.clearAlarmIfSpaceIsFree(&proposals, &shared)
            case .propose: proposals.proposePending(&shared, &consensus, into: &output)
            case .requestReadIndex: reads.requestIndex(&shared, &consensus, into: &output)
            case .dueReads: serveDueReads(into: &output)
            case .slicedReads: slicedReads.runSlices(&shared, into: &output)
            case .compact: continueCompaction(into: &output)
            case .defragment: defragmenting.runSlice(&pages, &shared, into: &output)
            case .saveSnapshot: if snapshots.beginIfDue(shared) { pages.wait(to: .save) }
            case .compactLog: snapshots.compactLog(shared, &consensus, into: &output)
            case .stop: if leaderCalls.mayClose(shared, &consensus, into: &output) { pages.close() }
            case .watchers: watchers.update(&shared, into: &output)
            case .writePages: writePages(consensus, into: &output)
            }

            // If that step ran Raft, catch up now so the next one doesn't act on a stale status. For example, if Raft
            // answers a ReadIndex request on the spot, its reads can still be served in this turn.
            if consensus.hasChanged { reactToRaft(&consensus, into: &output) }
        }
        let work = shared.turn.spent
        shared.turn = TurnWork(shared.options.work)
        return work
    }

    /// The earliest time at which a step has something to do, or a request times out.
    var nextWake: Int64? {
        var wake = shared.waiting.oldestSince.map { $0 + shared.options.requestMilliseconds } ?? .max
        for step in TurnStep.inOrder { wake = min(wake, nextTime(of: step) ?? .max) }
        return wake < .max ? wake : nil
    }

    /// When a step next needs to run. Nil if it's waiting for an input, or if the next tick is soon enough.
    private func nextTime(of step: TurnStep) -> Int64? {
        switch step {
        case .applyEntries: mayApply ? .atOnce : nil
        case .earlyRequests: admission.nextWake(shared)
        case .publish: publishing.nextWake(shared)
        case .leaderCalls: leaderCalls.nextWake
        case .checkCorruption: corruptionChecker.nextWake(shared)
        case .propose: proposals.nextWake(shared)
        case .requestReadIndex: reads.nextWake(shared)
        case .dueReads: reads.areDue(shared) ? .atOnce : nil
        case .slicedReads: slicedReads.hasWork ? .atOnce : nil
        case .compact: compacting.nextWake(shared)
        case .defragment: defragmenting.mayContinue(pages, shared) ? .atOnce : nil
        case .compactLog: snapshots.mayCompactLog(shared) ? .atOnce : nil
        case .watchers: watchers.nextWake(shared)
        case .writePages: pages.mayIssue(shared) ? shared.state.backend.nextCommitMilliseconds : nil
        case .finishStart, .compactAutomatically, .clearAlarm, .saveSnapshot, .stop: nil
        }
    }
}

/// Tracks how much work the current turn has done, and hands out budgets to its steps.
struct TurnWork {
    private let limits: WorkLimits
    /// The total work units counted so far in this turn.
    private(set) var spent = 0

    // Any input can commit entries or unblock reads, so these two budgets span the whole turn. If each input got a
    // fresh one, a burst of inputs could keep the turn going for far too long.
    private(set) var entries: Budget
    var dueReads: Budget

    init(_ limits: WorkLimits) {
        self.limits = limits
        entries = limits.budget(limits.turn)
        dueReads = limits.budget(limits.turn)
    }

    /// Whether the turn has already done so much that new requests should be queued instead of served.
    var isOverloaded: Bool { spent >= 2 * limits.turn }

    /// The budget for serving a new request on arrival.
    var firstSlice: Budget {
        // The budget shrinks as the turn fills up. But unless the turn is badly overloaded we always allow a few keys,
        // so that a short read doesn't have to queue behind other clients' long ones.
        if isOverloaded { return Budget(1) }
        let fewKeys = 50
        return limits.budget(min(limits.slice, max(limits.turn - spent, fewKeys)))
    }

    var slice: Budget { limits.budget(limits.slice) }

    /// What's left of the turn's budget: up to five slices in a quiet turn, and one even in a busy turn so that the
    /// step doesn't starve.
    var remainingBudget: Budget { limits.budget(max(limits.turn - spent, limits.slice)) }

    mutating func charge(_ budget: Budget) { spent += budget.spent }

    mutating func countEntry(costing units: Int) {
        entries.spend(units)
        spent += units
    }
}
