// ResponseDurations.swift: how long requests and responses to watchers took, for the metrics.
//
// etcd reads the clock before and after each of them. Here that would cost about one percent of a put, so these
// histograms use times that the event loop has measured anyway.
//
// READ NEXT  MemoryReport.swift
// SHOWN BY   Tests/Processes/API/test_newer_releases.py

internal import Bytes
internal import EtcdAPI
internal import Protobuf

/// The calls of one method, from their arrival to their end. The clock of the event loop counts whole milliseconds.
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

    /// Nil for the calls that etcd does not count: all that neither read keys nor become a command in the log.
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

/// The responses to watchers. Each gets an equal share of the turn in which it was sent.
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

    private(set) var withEvents = Histogram()
    /// The same, divided by the mean number of events in these responses.
    private(set) var perEvent = Histogram()
    /// Responses that confirm the creation or the end of a watcher.
    private(set) var control = Histogram()
    private(set) var progress = Histogram()
    private var turn = TurnCounts()

    /// Counts an encoded WatchResponse.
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

    /// Counts a response that is sent in parts. Reading all of them would take long, so it counts as one event.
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
