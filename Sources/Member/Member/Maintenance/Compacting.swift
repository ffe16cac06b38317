// Compacting.swift: deleting old revisions without delaying other requests.
//
// The entry of a compaction only marks the revisions before which the history is no longer needed. The store then
// deletes them in slices. The first 32 slices are done in consecutive turns, so a short compaction finishes
// quickly. After that, while clients write, there is one slice per 10 ms, so that writes lose less than a tenth of
// their speed.
//
// Usually no client waits for that: the response follows when the entry is applied. A client can ask to wait until the
// old revisions are removed from the file (`physical`). It gets its response when the page batch with the last removal
// is on disk.
//
// A client that reads its response slowly can delay a compaction for a while (PacedReads.swift).
//
// READ NEXT  Watching.swift

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import StateMachine
import Trace
import Work

/// A compaction whose client waits until the history is removed from the database file.
struct PhysicalCompaction {
    /// The response, encoded when the compaction was applied.
    let reply: ByteSlice
    let revision: Revision
    /// The trace event of the applied entry.
    let cause: EventSequence
}

/// Decides when the next slice is due.
private struct CompactionPace {
    /// The number of slices that may be done without a pause.
    private static let burst = Int64(threshold(32, atLeast: 1))
    /// Milliseconds per slice after that, while clients write.
    private static let interval: Int64 = 10

    /// When the next slice is due while clients write.
    private(set) var next = Int64.min
    private var lastWrite: Int64 = 0

    func isDue(at now: Int64) -> Bool { next <= now || now > lastWrite + Self.interval }

    mutating func countSlice(at now: Int64) {
        next = max(next, now - Self.burst * Self.interval) + Self.interval
    }

    mutating func noteWrites(at now: Int64) { lastWrite = now }
}

struct Compacting {
    fileprivate var pace = CompactionPace()
    /// When the current compaction began.
    fileprivate var since: Int64?
    /// The requests of physical compactions.
    fileprivate(set) var physical: [RequestID] = []
}

extension ServingHalf {
    /// When the next slice is due. Nil without a compaction, or if it waits for a client or for the disk.
    var nextCompaction: Int64? {
        guard state.store.isCompacting else { return nil }
        guard compacting.pace.isDue(at: now) else { return compacting.pace.next }
        let waitsForClient = !pausedReads.isEmpty && state.store.isCompactionWaiting
        return state.backend.mayCompact && !waitsForClient ? .atOnce : nil
    }

    /// Lets the client of an applied compaction wait for the removal. The response is everything in `output.bytes` from
    /// `start` on.
    mutating func waitForRemoval(
        _ id: RequestID, _ arrival: EventSequence, since start: Int, because cause: EventSequence,
        in output: inout Output
    ) {
        let reply = ByteSlice(copying: output.bytes.view.dropFirst(start))
        let compaction = PhysicalCompaction(reply: reply, revision: state.store.compacted, cause: cause)
        output.bytes.truncate(to: start)
        waiting.add(id, arrival, at: now, .compaction(compaction))
        compacting.physical.append(id)
    }

    /// Deletes the next old revisions if they are due.
    mutating func stepCompaction(into output: inout Output) {
        endSlowReads(into: &output)
        if turn.hasApplied { compacting.pace.noteWrites(at: now) }
        if state.store.isCompacting, state.backend.mayCompact, !hasFailed, compacting.pace.isDue(at: now) {
            compacting.pace.countSlice(at: now)
            let start = compacting.since ?? now
            compacting.since = start
            output.hasCompacted = true
            var slice = Budget(options.work.slice)
            do throws(StoreError) {
                if try state.compactionStep(&slice) == .finished { endCompaction(since: start, into: &output) }
            } catch { fail("old revisions cannot be deleted from the database: \(error)", into: &output) }
            turn.count(slice)
        }
        if !compacting.physical.isEmpty { awaitRemovedPages() }
    }

    private mutating func endCompaction(since start: Int64, into output: inout Output) {
        compacting.since = nil
        output.effects.append(.compacted(at: state.store.finishedCompaction, milliseconds: now - start))
        noteFreedPages()
    }

    /// The response must wait until the removal is durable, so each finished compaction waits for a page batch.
    private mutating func awaitRemovedPages() {
        let finished = state.store.finishedCompaction
        var unfinished: [RequestID] = []
        for id in compacting.physical {
            guard case .compaction(let compaction)? = waiting[id]?.work else { continue }
            if compaction.revision <= finished { waitForPages(to: .reply(id)) } else { unfinished.append(id) }
        }
        compacting.physical = unfinished
    }

    mutating func replyAfterRemoval(_ id: RequestID, into output: inout Output) {
        guard let request = waiting.take(id), case .compaction(let compaction) = request.work else { return }
        let start = output.bytes.count
        output.bytes.append(compaction.reply)
        reply(id, since: start, arrival: request.arrival, because: compaction.cause, into: &output)
    }

    /// Ends the requests of physical compactions, because the database is replaced.
    mutating func endCompactions(into output: inout Output) {
        for id in compacting.physical {
            if let request = waiting.take(id) { reject(id, .leaderChanged, arrival: request.arrival, into: &output) }
        }
        compacting.physical = []
    }
}
