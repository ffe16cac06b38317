// WatchProgress.swift: progress notifications, which tell idle watchers how far they've gotten.
//
// A client remembers the revision of its last event so it can resume from there after reconnecting. But if its keys
// don't change for a week while others do, that revision will have been compacted, and the client has to reread all its
// keys even though it missed nothing. A progress notification prevents this. It's a response with no events that gives
// the client a newer revision to resume from:
//
//     revision   40          41 ... 977 (other keys)     977
//     watcher    event 40                                progress: 977     "you have everything through 977"
//
// That claim has to be true (Watch-W4). If we still owed the watcher an event at 900 and the connection dropped, the
// client would resume at 978 and never see it. So we only notify synced watchers, and we report `notified` rather than
// the store's revision, which may be ahead of what we've sent. Nor may the revision go backward, so a notification
// waits until `notified` has reached the revision at which the watcher was created.
//
// There are two ways to get a notification. A client can request one at any time for its whole stream (watch ID -1). Or
// it can create a watcher with `progress_notify`, which gets one every ten minutes unless it had events in that
// interval.
//
// READ NEXT  WatchReplies.swift: encoding responses. The main path ends here, and the rest of the module is optional.

import Bytes
import Containers
import EtcdAPI
import Identifiers
package import MVCC
import Trace
package import Work

/// Schedules the periodic and the delayed notifications for all streams.
struct ProgressTimer {
    /// The latest time passed to `open` or `advance`, in milliseconds.
    var now: Int64 = 0
    /// When the next notifications are due.
    fileprivate var nextDue: Int64?
    /// Nil unless a round of notifications is being sent.
    var cursor: ProgressCursor?
    /// The streams with delayed progress requests, each with the revision that `notified` has to reach first.
    fileprivate var delayed = Queue<(stream: WatchStreamID, until: Revision)>()
}

/// The position within a round of notifications, which can take several calls to `advance`.
struct ProgressCursor {
    /// The stream rows we haven't visited yet.
    fileprivate var streams: Range<Int>
    /// The next watcher to visit on the current stream, or `.none` to move on to the next stream.
    var watcher = WatcherRow.none
}

extension WatchHub {
    /// Whether notifications are ready to be sent, so `advance` should be called again right away.
    package var isSendingProgress: Bool { progress.cursor != nil || hasDueRequest }

    private var hasDueRequest: Bool { progress.delayed.first.map { $0.until <= notified } ?? false }

    /// When `advance` next needs to be called, or nil if nothing is scheduled.
    package var nextWakeMilliseconds: Int64? { progress.nextDue }

    /// How many visits count as one work unit. Visiting a watcher is much cheaper than looking up a key.
    private static var visitsPerUnit: Int { 16 }

    /// Whether it's safe to tell this watcher's client to resume after `notified`.
    private func isUpToDate(_ watcher: Watcher) -> Bool {
        // Being synced isn't enough. Suppose a client watches from revision 50 while the store is at 40. Reporting 40
        // would make it resume at 41 after a reconnect and get events it never asked for. So we report nothing before
        // the start revision, like etcd since 3.5.22.
        watcher.state == .synced && !(watcher.options.contains(.startsInFuture) && watcher.next > notified)
    }

    // MARK: On request

    /// Handles a progress request, either now or once the events that are already in the store have gone out.
    mutating func requestProgress(
        on stream: StreamRow, _ store: borrowing Store, _ header: HeaderFields, _ budget: inout Budget
    ) {
        guard notified < store.revision else { return sendProgress(on: stream, header, &budget) }

        // Say the store is at 40 and `notified` at 38. We may just have told this client that its watcher was created
        // at 40, so 38 would take it back in time. But we can't vouch for 40 until `notify` has sent those events.
        if streams[stream].delayedProgressCount == 0 { progress.delayed.append((streams[stream].id, store.revision)) }
        streams[stream].delayedProgressCount += 1
    }

    /// Answers the delayed requests whose events have gone out, as far as the budget allows.
    private mutating func answerDelayedRequests(_ header: HeaderFields, _ budget: inout Budget) {
        while hasDueRequest, !budget.isSpent, let (id, _) = progress.delayed.popFirst() {
            defer { budget.spend() }
            guard let stream = streams.find(id) else { continue }

            // The client may have created another watcher in the meantime, in which case it has to wait for that too.
            // If a watcher is unsynced, `resumeDelayedRequests` puts the stream back in the queue later.
            if streams[stream].syncedCount < streams[stream].activeCount {
                streams[stream].isProgressAwaitingCatchUp = true
                continue
            }
            let minimum = streams[stream].minimumProgress
            if minimum <= notified {
                streams[stream].delayedProgressCount -= 1
                sendProgress(on: stream, header, &budget)
            }
            if streams[stream].delayedProgressCount > 0 { progress.delayed.append((id, minimum)) }
        }
    }

    /// Call this when one of a stream's watchers has become synced or has been canceled.
    mutating func resumeDelayedRequests(on stream: StreamRow) {
        guard exchange(&streams[stream].isProgressAwaitingCatchUp, with: false) else { return }
        progress.delayed.append((streams[stream].id, notified))
    }

    /// Answers a progress request for a whole stream. Sends nothing if any of its watchers isn't up to date, or if the
    /// budget runs out before we can tell.
    private mutating func sendProgress(on stream: StreamRow, _ header: HeaderFields, _ budget: inout Budget) {
        // The client applies this response to every watcher on the stream, so a single unsynced one rules it out.
        guard streams[stream].activeCount > 0, streams[stream].syncedCount == streams[stream].activeCount else {
            return
        }

        // So does one whose start revision is still in the future. `latestStart` usually shows there's none without
        // visiting the watchers. If it says there may be one, recompute it, since that watcher may have been canceled.
        if streams[stream].latestStart > notified { updateLatestStart(of: stream, &budget) }
        guard streams[stream].latestStart <= notified else { return }

        // This goes in the same queue as the events, so it can't overtake the ones it vouches for.
        reply(
            WatchResponse(header: header.response(at: notified), watchID: -1), to: stream)
        trace.emit(
            WatchProgressSent(stream: streams[stream].id.rawValue, watcher: -1, revision: notified))
    }

    /// Recomputes `latestStart` from the stream's watchers. Leaves it unchanged if the budget runs out.
    private mutating func updateLatestStart(of stream: StreamRow, _ budget: inout Budget) {
        var latest = Revision.zero
        var row = streams[stream].newest
        var visits = 0
        while row != .none {
            if budget.isSpent { return }
            visits += 1
            if visits % Self.visitsPerUnit == 0 { budget.spend() }
            let watcher = watchers[row]
            if watcher.state != .compacted, !isUpToDate(watcher) { latest = max(latest, watcher.next) }
            row = watcher.older
        }
        streams[stream].latestStart = latest
    }

    // MARK: Periodic notifications

    /// Registers a new watcher that wants progress notifications. A stream's watchers share one timer, which the first
    /// of them starts.
    mutating func expectProgress(on stream: StreamRow) {
        if streams[stream].progressCount == 0 { schedule(stream) }
        streams[stream].progressCount += 1
    }

    /// Schedules a stream's next notifications for one interval from now.
    private mutating func schedule(_ stream: StreamRow) {
        // Add up to 10% of jitter, so that a thousand streams opened together don't all send at once. This module has
        // no random number generator, so we hash the stream's ID instead.
        let maxJitter = UInt64(max(limits.progressMilliseconds / 10, 1))
        let hash = (streams[stream].id.rawValue &* 0x9E37_79B9_7F4A_7C15) >> 32
        let next = progress.now + limits.progressMilliseconds + Int64(hash % maxJitter)
        streams[stream].nextProgress = next
        progress.nextDue = min(progress.nextDue ?? next, next)
    }

    /// Advances the clock and sends as many due notifications as the budget allows. Usually none are due.
    package mutating func advance(toMilliseconds now: Int64, _ header: HeaderFields, _ budget: inout Budget)
        -> Completion
    {
        progress.now = max(progress.now, now)
        answerDelayedRequests(header, &budget)

        // When the earliest timer expires, start a round over all the streams. The round recomputes `nextDue` as it
        // goes.
        if progress.cursor == nil {
            guard let due = progress.nextDue, due <= progress.now else { return .finished }
            progress.nextDue = nil
            progress.cursor = ProgressCursor(streams: streams.rows.indices)
        }

        // There may be too many watchers to visit in one call, so the cursor remembers where to resume.
        while progress.cursor != nil {
            if budget.isSpent { return .unfinished }
            let before = replies.count
            for _ in 0..<Self.visitsPerUnit { visitNext(header) }
            budget.spend(1 + replies.count - before)
        }
        return .finished
    }

    /// Takes one step in the round: visits the current stream's next watcher or, if there's none, the next stream.
    private mutating func visitNext(_ header: HeaderFields) {
        if let row = progress.cursor?.watcher, row != .none {
            progress.cursor?.watcher = watchers[row].older
            return sendProgress(to: row, header)
        }
        guard let index = progress.cursor?.streams.popFirst() else {
            progress.cursor = nil
            return
        }
        let stream = StreamRow(number: UInt32(index))
        guard streams[stream].isOpen, streams[stream].progressCount > 0 else { return }

        // If this stream is due, visit its watchers next and restart its timer. Otherwise just note when it will be.
        if streams[stream].nextProgress <= progress.now {
            progress.cursor?.watcher = streams[stream].newest
            schedule(stream)
        } else {
            progress.nextDue = min(progress.nextDue ?? .max, streams[stream].nextProgress)
        }
    }

    /// Sends one watcher its periodic notification, if it wants and needs one.
    private mutating func sendProgress(to row: WatcherRow, _ header: HeaderFields) {
        let watcher = watchers[row]
        guard watcher.options.contains(.progress), watcher.state != .compacted else { return }

        // A watcher that had events in this interval already knows a recent revision, so it skips this notification. We
        // clear the flag for the next interval, and test the copy we took before clearing it.
        watchers[row].options.remove(.hasResponse)
        guard !watcher.options.contains(.hasResponse), isUpToDate(watcher), hasCapacity(watcher.stream) else { return }

        // A brand-new watcher skips it too if it was created at a revision that `notified` hasn't reached yet.
        guard watcher.next <= notified.next else { return }
        reply(
            WatchResponse(header: header.response(at: notified), watchID: watcher.id), to: watcher.stream)
        trace.emit(
            WatchProgressSent(
                stream: streams[watcher.stream].id.rawValue, watcher: Int(watcher.id), revision: notified))
    }
}
