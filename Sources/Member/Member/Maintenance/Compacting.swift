// Compacting.swift: deleting old revisions without delaying other requests.
//
// The entry of a compaction only marks the revisions before which the history is no longer needed. The store then
// deletes them in slices. The first 32 slices are done in consecutive turns, so a short compaction finishes
// quickly. After that, while clients write, there is one slice per 10 ms, so that writes lose less than a tenth of
// their speed. If the next compaction arrives before this one has finished, that pace is too slow to keep the database
// from growing, so we go five times as fast.
//
// Usually no client waits for that: the response follows when the entry is applied. A client can ask to wait until the
// old revisions are removed from the file (`physical`). It gets its response when the page batch with the last removal
// is on disk.
//
// A client that reads its response slowly can delay a compaction for a while (LongReads.swift).
//
// READ NEXT  Quota.swift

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
    private static let intervalWhenBehind: Int64 = 2

    /// When the next slice is due while clients write.
    private(set) var next = Int64.min
    private var lastWrite: Int64 = 0

    func isDue(at now: Int64) -> Bool { next <= now || now > lastWrite + Self.interval }

    mutating func countSlice(at now: Int64, isBehind: Bool) {
        // Pauses earn credit for a burst. Slices that ran early because no client was writing mustn't become a debt,
        // or a compaction on an idle member would hold up the next one for minutes.
        let start = min(max(next, now - Self.burst * Self.interval), now)
        next = start + (isBehind ? Self.intervalWhenBehind : Self.interval)
    }

    mutating func noteWrites(at now: Int64) { lastWrite = now }
}

struct Compacting {
    private var pace = CompactionPace()
    /// When the current compaction began.
    private var since: Int64?
    /// The requests of physical compactions.
    private var clients: [RequestID] = []

    var clientCount: Int { clients.count }

    /// When the next slice is due. Nil without a compaction, or if it waits for a read or for the disk.
    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        guard shared.state.store.isCompacting else { return nil }
        guard pace.isDue(at: shared.now) else { return pace.next }
        if shared.state.store.isCompactionWaiting { return nil }
        return shared.state.backend.mayCompact ? .atOnce : nil
    }

    /// Deletes the next old revisions if they are due. Returns `.finished` once for each compaction.
    mutating func runSlice(_ shared: inout SharedState, into output: inout Output) -> Completion {
        let now = shared.now
        if shared.turn.entries.spent > 0 { pace.noteWrites(at: now) }
        guard shared.state.store.isCompacting, shared.state.backend.mayCompact, pace.isDue(at: now) else {
            return .unfinished
        }
        pace.countSlice(at: now, isBehind: shared.state.store.isCompactionQueued)
        since = since ?? now
        output.hasCompacted = true
        var slice = shared.turn.slice
        defer { shared.turn.count(slice) }
        let finished = shared.state.store.finishedCompaction
        do throws(StoreError) {
            _ = try shared.state.store.compactionStep(in: &shared.state.backend, &slice)
        } catch {
            shared.fail("old revisions cannot be deleted from the database: \(error)", into: &output)
            return .unfinished
        }
        guard shared.state.store.finishedCompaction > finished else { return .unfinished }
        output.effects.append(
            .compacted(at: shared.state.store.finishedCompaction, milliseconds: now - (since.take() ?? now)))
        return .finished
    }

    // MARK: Physical compactions

    /// Lets the client of an applied compaction wait for the removal. The response is everything in `output.bytes` from
    /// `start` on.
    mutating func waitForRemoval(
        _ call: Call, since start: Int, because cause: EventSequence, _ shared: inout SharedState,
        in output: inout Output
    ) {
        let reply = output.takeBytes(since: start)
        let compaction = PhysicalCompaction(reply: reply, revision: shared.state.store.compacted, cause: cause)
        shared.wait(call, for: .compaction(compaction))
        clients.append(call.id)
    }

    /// Removes and returns the requests whose history is removed, though not yet on disk.
    mutating func takeFinishedClients(_ shared: borrowing SharedState) -> [RequestID] {
        var finished: [RequestID] = []
        for id in exchange(&clients, with: []) {
            guard case .compaction(let compaction)? = shared.waiting[id]?.work else { continue }
            if compaction.revision <= shared.state.store.finishedCompaction {
                finished.append(id)
            } else {
                clients.append(id)
            }
        }
        return finished
    }

    static func reply(to id: RequestID, _ shared: inout SharedState, into output: inout Output) {
        guard let request = shared.waiting.take(id), case .compaction(let compaction) = request.work else { return }
        let start = output.bytes.count
        output.bytes.append(compaction.reply)
        shared.reply(to: request.call, since: start, because: compaction.cause, into: &output)
    }

    /// Ends the requests, because the database is replaced.
    mutating func rejectClients(_ shared: inout SharedState, into output: inout Output) {
        for id in exchange(&clients, with: []) {
            if let request = shared.waiting.take(id) { shared.reject(request.call, .leaderChanged, into: &output) }
        }
    }
}
