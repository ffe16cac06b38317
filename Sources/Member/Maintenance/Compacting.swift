// Compacting.swift: deleting old revisions without delaying other requests.
//
// A compaction can have millions of revisions to delete, which is too much to do while applying one log entry. So
// applying it only records the revision before which history is no longer needed. The store does the deleting later, in
// slices, at most one per turn. This file decides when they run.
//
// Slices compete with writes, so they're rate limited. The first 32 or so run back to back, which gets a small
// compaction done quickly. After that, as long as clients are writing, we normally run one slice every 10 ms, which
// slows writes by less than a tenth. A client that reads a response slowly can also hold up a compaction for a while
// (SlicedReads.swift).
//
// The client normally gets its response as soon as the entry is applied. If it sets `physical`, it waits until the page
// batch with the last deletion is on disk (PageBatches.swift). Even then, the old bytes can linger in free pages until
// those are reused or the file is defragmented.
//
// READ NEXT  Quota.swift

import Apply
import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Trace
import Work

/// A compaction whose client waits until all of its deletions are durable.
struct PhysicalCompaction {
    /// The response, encoded when the compaction was applied.
    let reply: HeldReply
    let revision: Revision
}

/// Rate limits compaction slices. It works like a token bucket, but stores a time instead of a token count: the further
/// `next` is in the past, the more slices can run right away.
private struct CompactionRateLimiter {
    /// How many slices can run back to back.
    private static let burst = Int64(threshold(32, atLeast: 1))
    /// Milliseconds between slices once the burst is used up.
    private static let interval: Int64 = 10
    private static let intervalWhenBehind: Int64 = 2

    /// When the next slice is due if clients keep writing.
    private(set) var next = Int64.min
    private var lastWrite: Int64 = 0

    /// Whether a slice can run now. The limit is there to protect writes, so it's lifted if none have come in lately.
    func isDue(at now: Int64) -> Bool { next <= now || now > lastWrite + Self.interval }

    /// Charges for one slice. `isBehind` means another compaction is already queued behind this one.
    mutating func countSlice(at now: Int64, isBehind: Bool) {
        // Time without slices earns credit, up to one burst. Slices that ran early because no client was writing
        // mustn't become a debt, or a compaction on an idle member would hold up the next one for minutes.
        let start = min(max(next, now - Self.burst * Self.interval), now)

        // If the next compaction arrived before this one finished, the normal rate is too slow to keep the database
        // from growing, so go five times as fast.
        next = start + (isBehind ? Self.intervalWhenBehind : Self.interval)
    }

    mutating func noteWrites(at now: Int64) { lastWrite = now }
}

/// Drives the store's compaction and tracks the clients waiting for it.
struct Compacting {
    private var limiter = CompactionRateLimiter()
    /// When the current compaction ran its first slice.
    private var since: Int64?
    /// Physical compaction requests whose revisions haven't all been deleted yet.
    private var clients: [RequestID] = []

    var clientCount: Int { clients.count }

    /// When the next slice is due, or nil if there's no compaction or it's blocked on a read or the disk.
    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        guard shared.state.store.isCompacting else { return nil }
        guard limiter.isDue(at: shared.now) else { return limiter.next }
        if shared.state.store.isCompactionWaiting { return nil }
        return shared.state.backend.mayCompact ? .atOnce : nil
    }

    /// Deletes one slice of old revisions if the rate limit allows. Returns `.finished` once per completed compaction.
    mutating func runSlice(_ shared: inout SharedState, into output: inout Output) -> Completion {
        let now = shared.now

        // Any entry applied in this turn counts as write traffic. Besides the rate limit, we respect backpressure from
        // the backend: deleting copies pages, and the old copies can't be reused until a commit. Running too far ahead
        // of the disk would grow the file while its contents shrink.
        if shared.turn.entries.spent > 0 { limiter.noteWrites(at: now) }
        guard shared.state.store.isCompacting, shared.state.backend.mayCompact, limiter.isDue(at: now) else {
            return .unfinished
        }
        limiter.countSlice(at: now, isBehind: shared.state.store.isCompactionQueued)
        since = since ?? now
        output.hasCompacted = true
        var slice = shared.turn.slice
        defer { shared.turn.charge(slice) }

        // Run the slice. The store may have another compaction queued, so we detect the end of this one by watching
        // `finishedCompaction` rather than waiting for the store to run out of work.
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

    /// Holds back the response to a physical compaction that has just been applied, until its revisions are deleted.
    /// The response is everything in `output.bytes` from `start` on.
    mutating func waitForRemoval(
        _ call: Call, since start: Int, because cause: EventSequence, _ shared: inout SharedState,
        in output: inout Output
    ) {
        let reply = HeldReply(to: call.id, since: start, because: cause, in: &output)
        let compaction = PhysicalCompaction(reply: reply, revision: shared.state.store.compacted)
        shared.wait(call, for: .compaction(compaction))
        clients.append(call.id)
    }

    /// Removes and returns the requests whose revisions have been deleted. The deletions may not be on disk yet.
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

    /// Sends the response that `waitForRemoval` held back, if the client is still waiting.
    static func reply(to id: RequestID, _ shared: inout SharedState, into output: inout Output) {
        guard case .compaction(let compaction)? = shared.waiting[id]?.work else { return }
        compaction.reply.send(&shared, into: &output)
    }

    /// Fails the waiting requests because the leader's snapshot is replacing the database.
    mutating func rejectClients(_ shared: inout SharedState, into output: inout Output) {
        for id in exchange(&clients, with: []) {
            if let request = shared.waiting.take(id) { shared.reject(request.call, .leaderChanged, into: &output) }
        }
    }
}
