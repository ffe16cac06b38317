// WatchProgress.swift: sending the current revision to clients that receive no events.
//
// A client stores the revision of the last event, so that it can continue there after a lost connection. If its
// keys do not change for a week, but others do, that revision is a week old. Its history has been compacted by
// then, and the client must read all its keys again. To prevent this, a client can request progress notifications.
// These are responses without events:
//
//     revision   40          41 ... 977 (other keys)                977
//     watcher    event 40                                           progress: 977     "no events for you up to 977"
//
// A client can receive them in two ways. Watchers with the option `progress_notify` receive one every ten minutes,
// unless they have received another response in that time. Each stream adds up to a tenth to the interval, so that
// a thousand streams do not send at the same moment. And a client can request progress immediately, for all
// watchers of a stream together (watch ID -1).
//
// A notification contains the revision `notified`. Only synced watchers receive one, and only if their start revision
// is not in the future, which guarantees that all their later events have greater revisions (Watch-W4).
//
// READ NEXT  WatchMemory.swift: how clients share the memory.

import Bytes
import Containers
import EtcdAPI
import Identifiers
package import MVCC
import Trace
package import Work

struct ProgressTimer {
    /// The latest time passed to `open` or `advance`, in milliseconds.
    var now: Int64 = 0
    /// When the next notifications are due.
    fileprivate var nextDue: Int64?
    /// Nil unless a round of notifications is being sent.
    var cursor: ProgressCursor?
}

/// Where the sending of notifications continues.
struct ProgressCursor {
    /// The streams that are left.
    fileprivate var streams: Range<Int>
    /// The next watcher of the current stream.
    var watcher = WatcherRow.none
}

extension WatchHub {
    /// Whether to call `advance` again at once.
    package var isSendingProgress: Bool { progress.cursor != nil }

    /// When to call `advance`, if nothing else happens before.
    package var nextWakeMilliseconds: Int64? { progress.nextDue }

    /// Looking at a watcher is much faster than looking up a key.
    private static var visitsPerUnit: Int { 16 }

    /// Whether a watcher has received all events up to `notified`, and its start revision is not in the future.
    private func isUpToDate(_ watcher: Watcher) -> Bool {
        watcher.state == .synced && !(watcher.options.contains(.startsInFuture) && watcher.next > notified)
    }

    // MARK: On request

    /// Responds with the progress of the whole stream. Sends nothing if a watcher of it is not up to date.
    /// The watchers are visited only if one of them may start in the future. If the budget is not enough to visit all
    /// of them, nothing is sent.
    mutating func sendProgress(on stream: StreamRow, _ header: HeaderFields, _ budget: inout Budget) {
        guard streams[stream].activeCount > 0, streams[stream].syncedCount == streams[stream].activeCount else {
            return
        }
        if streams[stream].latestStart > notified { updateLatestStart(of: stream, &budget) }
        guard streams[stream].latestStart <= notified else { return }
        reply(
            WatchResponse(header: header.response(at: notified), watchID: -1), to: stream)
        trace.emit(
            WatchProgressSent(stream: streams[stream].id.rawValue, watcher: -1, revision: notified))
    }

    /// Computes `latestStart` again, because the watcher that has set it may have been cancelled.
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

    // MARK: At intervals

    /// Call this for each new watcher that wants progress notifications.
    mutating func expectProgress(on stream: StreamRow) {
        if streams[stream].progressCount == 0 { schedule(stream) }
        streams[stream].progressCount += 1
    }

    /// Schedules the next notifications of a stream. The interval varies by up to a tenth. The variation is
    /// computed from the stream's number, because this module has no random generator.
    private mutating func schedule(_ stream: StreamRow) {
        let spread = UInt64(max(limits.progressMilliseconds / 10, 1))
        let share = (streams[stream].id.rawValue &* 0x9E37_79B9_7F4A_7C15) >> 32
        let next = progress.now + limits.progressMilliseconds + Int64(share % spread)
        streams[stream].nextProgress = next
        progress.nextDue = min(progress.nextDue ?? next, next)
    }

    /// Sends the next slice of the notifications that are due. Usually it only compares two numbers.
    package mutating func advance(toMilliseconds now: Int64, _ header: HeaderFields, _ budget: inout Budget)
        -> Completion
    {
        progress.now = max(progress.now, now)
        if progress.cursor == nil {
            guard let due = progress.nextDue, due <= progress.now else { return .finished }
            progress.nextDue = nil
            progress.cursor = ProgressCursor(streams: streams.rows.indices)
        }
        while progress.cursor != nil {
            if budget.isSpent { return .unfinished }
            let before = replies.count
            for _ in 0..<Self.visitsPerUnit { visitNext(header) }
            budget.spend(1 + replies.count - before)
        }
        return .finished
    }

    /// Visits the next watcher of a stream whose notifications are due, or the next stream.
    private mutating func visitNext(_ header: HeaderFields) {
        if let row = progress.cursor?.watcher, row != .none {
            progress.cursor?.watcher = watchers[row].older
            return sendProgress(to: row, header)
        }
        guard let index = progress.cursor?.streams.popFirst() else {
            progress.cursor = nil
            return
        }
        let stream = StreamRow(index)
        guard streams[stream].isOpen, streams[stream].progressCount > 0 else { return }
        if streams[stream].nextProgress <= progress.now {
            progress.cursor?.watcher = streams[stream].newest
            schedule(stream)
        } else {
            progress.nextDue = min(progress.nextDue ?? .max, streams[stream].nextProgress)
        }
    }

    private mutating func sendProgress(to row: WatcherRow, _ header: HeaderFields) {
        let watcher = watchers[row]
        guard watcher.options.contains(.progress), watcher.state != .compacted else { return }
        watchers[row].options.remove(.hasResponse)
        guard !watcher.options.contains(.hasResponse), isUpToDate(watcher), hasCapacity(watcher.stream) else { return }
        reply(
            WatchResponse(header: header.response(at: notified), watchID: watcher.id), to: watcher.stream)
        trace.emit(
            WatchProgressSent(
                stream: streams[watcher.stream].id.rawValue, watcher: Int(watcher.id), revision: notified))
    }
}
