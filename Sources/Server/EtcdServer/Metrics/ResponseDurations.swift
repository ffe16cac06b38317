// ResponseDurations.swift: latency histograms for requests and watch responses.
//
// etcd reads the clock before and after each request and each watch response. For us that would add about one percent
// to the cost of a put, so these histograms reuse times that the event loop has already measured. The price is
// precision: requests are timed in whole milliseconds, and watch responses are estimated from the length of their turn.
//
// READ NEXT  MemoryReport.swift
// SHOWN BY   Tests/Processes/API/test_newer_releases.py

internal import Bytes
internal import EtcdAPI
internal import Protobuf

/// The latency of one gRPC method's calls, from arrival to completion.
final class RequestDurations {
    /// Separate histograms for failed and successful calls.
    struct ByOutcome {
        private(set) var failures: Histogram
        private(set) var successes: Histogram

        init(buckets emptyHistogram: Histogram) {
            failures = emptyHistogram
            successes = emptyHistogram
        }

        mutating func add(_ nanoseconds: UInt64, succeeded: Bool) {
            if succeeded { successes.add(nanoseconds) } else { failures.add(nanoseconds) }
        }
    }

    /// The name of the request in etcd's metrics.
    let type: String
    private(set) var all = ByOutcome(buckets: Histogram())
    /// Range calls also have a metric of their own, with finer buckets. Nil for other methods.
    private(set) var ranges: ByOutcome?

    /// Returns nil for the methods that etcd doesn't time, which neither read keys nor become a Raft log command.
    init?(of call: CallSchema) {
        let (service, method) = call.names
        if service == "etcdserverpb.Auth" {
            type = method.hasPrefix("Auth") ? method : "Auth" + method
        } else if method == "Compact" {
            type = "Compaction"
        } else if ["Range", "Put", "DeleteRange", "Txn", "LeaseGrant", "LeaseRevoke", "Alarm"].contains(method) {
            type = method
        } else {
            return nil
        }
        if method == "Range" { ranges = ByOutcome(buckets: Histogram(fromMicroseconds: 100, buckets: 20)) }
    }

    func add(_ nanoseconds: UInt64, succeeded: Bool) {
        all.add(nanoseconds, succeeded: succeeded)
        ranges?.add(nanoseconds, succeeded: succeeded)
    }
}

/// Estimates the time spent sending watch responses, by giving each an equal share of the turn that sent it.
struct WatchDurations {
    /// How many responses of each kind the current turn has sent, and how many events they held in total.
    private struct TurnCounts {
        var withEvents = 0
        var control = 0
        var progress = 0
        var events = 0
    }

    /// WatchResponse's field numbers in watch.proto.
    private enum FieldNumber {
        static let created: UInt32 = 3
        static let canceled: UInt32 = 4
        static let events: UInt32 = 11
    }

    /// Responses that carry events.
    private(set) var withEvents = Histogram()
    /// The same durations, divided by the turn's average number of events per response.
    private(set) var perEvent = Histogram()
    /// Responses that confirm a watcher's creation or cancellation.
    private(set) var control = Histogram()
    /// Progress notifications, which only report the current revision.
    private(set) var progress = Histogram()
    private var turn = TurnCounts()

    /// Counts an encoded WatchResponse. Its field numbers tell us what kind it is, so we don't have to decode it.
    mutating func count(_ response: ByteView) {
        var reader = WireReader(response)
        var events = 0
        var isControl = false
        while let field = try? reader.next(), (try? reader.skip(field)) != nil {
            if field.number == FieldNumber.events { events += 1 }
            if field.number == FieldNumber.created || field.number == FieldNumber.canceled { isControl = true }
        }
        turn.events += events
        if events > 0 {
            turn.withEvents += 1
        } else if isControl {
            turn.control += 1
        } else {
            turn.progress += 1
        }
    }

    /// Counts a response that's large enough to be sent in chunks. Scanning it would be slow, so we call it one event.
    mutating func countLong() {
        turn.withEvents += 1
        turn.events += 1
    }

    /// Divides the turn's duration among the responses that it sent, and resets the counts.
    mutating func endTurn(after nanoseconds: UInt64) {
        let count = turn.withEvents + turn.control + turn.progress
        guard count > 0 else { return }
        let share = nanoseconds / UInt64(count)
        withEvents.add(share, times: turn.withEvents)
        let sharePerEvent = share * UInt64(turn.withEvents) / UInt64(max(1, turn.events))
        perEvent.add(sharePerEvent, times: turn.withEvents)
        control.add(share, times: turn.control)
        progress.add(share, times: turn.progress)
        turn = TurnCounts()
    }
}
