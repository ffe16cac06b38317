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
    /// The name of the request in etcd's metrics.
    let type: String
    /// Of the calls that have failed, and of those that have succeeded.
    private(set) var all = [Histogram(), Histogram()]
    /// The same for ranges, whose own metric has other buckets. Empty for other methods.
    private(set) var ranges: [Histogram] = []

    /// Nil for the calls that etcd does not count: all that neither read keys nor become a command in the log.
    init?(of call: CallSchema) {
        switch call.names {
        case ("etcdserverpb.Auth", let method): type = method.hasPrefix("Auth") ? method : "Auth" + method
        case (_, "Compact"): type = "Compaction"
        case (_, let method):
            guard ["Range", "Put", "DeleteRange", "Txn", "LeaseGrant", "LeaseRevoke", "Alarm"].contains(method)
            else { return nil }
            type = method
        }
        if type == "Range" { ranges = Array(repeating: Histogram(from: 100, buckets: 20), count: 2) }
    }

    func add(_ time: UInt64, succeeded: Bool) {
        all[succeeded ? 1 : 0].add(time)
        if !ranges.isEmpty { ranges[succeeded ? 1 : 0].add(time) }
    }
}

/// The responses to watchers. Each gets an equal share of the turn in which it was sent.
struct WatchDurations {
    private(set) var withEvents = Histogram()
    /// The same, divided by the mean number of events in these responses.
    private(set) var perEvent = Histogram()
    /// Responses that confirm the creation or the end of a watcher.
    private(set) var control = Histogram()
    private(set) var progress = Histogram()
    private var turn = (withEvents: 0, events: 0, control: 0, progress: 0)

    /// Counts an encoded WatchResponse.
    mutating func count(_ response: ByteView) {
        // Numbers of fields in watch.proto.
        let (created, canceled, event): (UInt32, UInt32, UInt32) = (3, 4, 11)
        var reader = WireReader(response)
        var events = 0
        var isControl = false
        while let field = try? reader.next(), (try? reader.skip(field)) != nil {
            if field.number == event { events += 1 }
            if field.number == created || field.number == canceled { isControl = true }
        }
        turn.events += events
        if events > 0 { turn.withEvents += 1 } else if isControl { turn.control += 1 } else { turn.progress += 1 }
    }

    /// Counts a response that is sent in parts. Reading all of them would take long, so it counts as one event.
    mutating func countLong() {
        turn.withEvents += 1
        turn.events += 1
    }

    mutating func endTurn(after time: UInt64) {
        let count = turn.withEvents + turn.control + turn.progress
        guard count > 0 else { return }
        let share = time / UInt64(count)
        withEvents.add(share, times: turn.withEvents)
        perEvent.add(share * UInt64(turn.withEvents) / UInt64(max(1, turn.events)), times: turn.withEvents)
        control.add(share, times: turn.control)
        progress.add(share, times: turn.progress)
        turn = (0, 0, 0, 0)
    }
}
