// WaterfallTiming.swift: breaks a read's or write's latency down into the segments of a waterfall chart.
//
// A `WriteEvents` or `ReadEvents` lists the trace events that a request passed through, such as being proposed,
// committed and applied. We walk through them like a stopwatch taking lap times. If an event is missing, its time
// simply counts toward the next segment.
//
// Members' clocks aren't synchronized, so we only ever subtract two timestamps from the same member. To find the time
// spent on the network, we take the leader's round-trip time and subtract the follower's processing time.
//
// READ NEXT  SpaceTimeSlide.swift

package import History
import Identifiers
import Trace

extension Waterfall {
    /// Measures a write. The result is empty if the trace has no timestamps or no reply.
    package init(_ events: WriteEvents, in history: CausalHistory, _ names: MemberNames) {
        guard events.replied != nil || events.rejected != nil else { return }
        var stopwatch = Stopwatch(history: history, lastEvent: events.received)
        if events.rejected != nil {
            stopwatch.lap("check, reject", upTo: events.rejected, Palette.busy)
        } else {
            stopwatch.lap("check, batch, propose", upTo: events.proposed, Palette.busy)

            // The members save the entry to their write-ahead logs (WALs) in parallel. If a follower's reply completed
            // the quorum, that's what the request waited for. Otherwise we show the local WAL write.
            if let follower = events.decidingFollower {
                stopwatch.lap("send to the follower", upTo: follower.sent, Palette.busy)
                stopwatch.measureRoundTrip(to: follower, named: names[follower.member])
            } else {
                stopwatch.lap("pass to the WAL writer", upTo: events.issued, Palette.busy)
                stopwatch.measureLocalWALWrite(events)
            }

            let applyName = events.index == .zero ? "leader: commit; here: apply" : "apply"
            stopwatch.lap("commit", upTo: events.committed, Palette.busy)
            stopwatch.lap(applyName, upTo: events.applied, Palette.applying)
            stopwatch.lap("reply", upTo: events.replied, Palette.busy)
        }
        stopwatch.lap("send the response", upTo: events.flushed, Palette.busy)
        self = stopwatch.waterfall
    }

    /// Measures a read. The result is empty if the trace has no timestamps or no reply.
    package init(_ events: ReadEvents, in history: CausalHistory) {
        guard let end = events.replied ?? events.rejected else { return }
        var stopwatch = Stopwatch(history: history, lastEvent: events.received)

        // A linearizable read first learns the leader's commit index (the read index), and then waits until the member
        // has applied the log that far.
        if events.queued != nil {
            stopwatch.lap("wait for the batch", upTo: events.requested ?? events.queued, Palette.busy)
            stopwatch.lap("get the read index", upTo: events.indexKnown ?? events.rejected, Palette.waiting)
            stopwatch.lap("wait until it is applied", upTo: events.caughtUp, Palette.waiting)
        }
        stopwatch.lap(events.rejected == nil ? "read and reply" : "check, reject", upTo: end, Palette.reading)
        stopwatch.lap("send the response", upTo: events.flushed, Palette.busy)
        self = stopwatch.waterfall
    }
}

/// Builds a waterfall from consecutive events on one member. Events are indexes into the history.
private struct Stopwatch {
    let history: CausalHistory
    /// The event at which the next segment starts.
    var lastEvent: Int
    var waterfall = Waterfall()

    /// Adds a segment that ends at `event`. Does nothing if the event is missing, already passed or can't be timed.
    mutating func lap(_ name: String, upTo event: Int?, _ style: BoxStyle) {
        guard let event, event > lastEvent else { return }
        guard let nanoseconds = history.elapsed(from: lastEvent, to: event) else { return }
        waterfall.add(name, nanoseconds, style)
        lastEvent = event
    }

    /// Adds the member's own WAL write, with a separate segment for the fsync if the WAL writer timed it.
    mutating func measureLocalWALWrite(_ events: WriteEvents) {
        guard let synced = events.synced, synced > lastEvent else { return }
        guard let totalTime = history.elapsed(from: lastEvent, to: synced) else { return }
        lastEvent = synced

        let fsyncTime = min(totalTime, history.fsyncNanoseconds(at: synced))
        if fsyncTime == 0 {
            waterfall.add("WAL: write + fsync", totalTime, Palette.syncing)
        } else {
            waterfall.add("WAL: wait and write", totalTime - fsyncTime, Palette.idle)
            waterfall.add("WAL: fsync", fsyncTime, Palette.syncing)
        }
    }

    /// Adds the round trip to a follower, split into the network, the follower's disk and its other work.
    mutating func measureRoundTrip(to follower: FollowerEvents, named name: String) {
        guard let replyReceived = follower.replyReceived,
            let roundTrip = history.elapsed(from: follower.sent, to: replyReceived),
            let reportedTime = history.elapsed(from: follower.received, to: follower.acknowledgmentSent)
        else { return }
        lastEvent = replyReceived

        // Without the follower's own trace, we can't tell its share from the network's.
        if history.isInferred(follower.member) {
            waterfall.add("\(name) and the network", roundTrip, Palette.syncing)
            return
        }

        // The follower's clock may run slightly faster than the leader's, so cap its share at the round-trip time.
        let followerTime = min(reportedTime, roundTrip)
        let diskTime = min(followerTime, history.elapsed(from: follower.issued, to: follower.synced) ?? 0)
        waterfall.add("network round trip to \(name)", roundTrip - followerTime, Palette.idle)
        waterfall.add("\(name): WAL write + fsync", diskTime, Palette.syncing)
        waterfall.add("\(name): everything else", followerTime - diskTime, Palette.busy)
    }
}
