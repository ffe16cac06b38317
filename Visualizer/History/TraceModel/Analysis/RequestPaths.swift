// RequestPaths.swift: finding the events of one request, from its arrival to its response.
//
// A trace may contain a million events, and a request causes only a few dozen of them. Most of these do not contain
// the number of the request. But each event that has been found contains a value that leads to others. For a write:
//
//     event               value in it                                leads to
//     request-received    its sequence number (the request number)   request-proposed, request-completed
//     request-proposed    the index of the request's log entry       entries-appended, write-issued, commit-advanced,
//                                                                    apply-issued, entry-applied
//     write-issued        the ticket, the number of a log write      log-synced
//     entry-applied       the store's revision after the entry       revision-written
//
// The response is sent with the first `responses-sent` after `request-completed`.
//
// These events are all in the lane of the member that received the request, and one forward pass finds them. The work
// of the other members is found through the messages that were sent to them (`FollowerPath`).
//
// AN ENTRY CAN BE LOST. If a leader cannot reach a majority, another leader may replace it and overwrite the entries
// that were not committed. The same index then contains a different entry, and later events about that index do not
// belong to this request.
//
// RULES    TraceModel-H2: no sequence of events can make this code trap. A step that is not in the trace is nil.
// READ NEXT  EntryOutcomes.swift

package import Trace

/// How many events we search for a step that may never have happened. Without limits, each missing step would cost a
/// scan of the rest of the trace. The price is that an extremely late step is reported as missing.
enum PathSearchLimit {
    /// For steps that wait on a disk. The slowest is normally the backend's batch, which closes about every 100 ms.
    static let diskWrite = 200_000
    /// For an exchange of messages between the leader and its followers.
    static let roundTrip = 5000
    /// For a reply that a member sends as soon as it has handled the request.
    static let immediateReply = 50
}

extension CausalHistory {
    /// The arrivals of all requests with the given methods, in causal order.
    package func requests(_ methods: Set<TraceMethod>) -> [Int] {
        order.map(Int.init).filter { event in
            guard let request = payload(RequestReceived.self, at: event) else { return false }
            return methods.contains(request.method)
        }
    }

    /// The event, if its kind can be part of a request's path. Other kinds are not decoded.
    func requestPathEvent(at event: Int) -> Event? {
        isAny(of: requestPathKinds, event) ? record(at: event).event : nil
    }
}

private let requestPathKinds = EventKinds(
    EntriesTruncated.kind, CompactionScheduled.kind, EntriesAppended.kind, WriteIssued.kind,
    LogSynced.kind, CommitAdvanced.kind, ApplyIssued.kind, EntriesApplied.kind, RevisionWritten.kind,
    EntryApplied.kind, WatchEventsSent.kind, RequestProposed.kind, RequestRejected.kind, RequestCompleted.kind,
    ResponsesSent.kind, PagesIssued.kind, PagesDurable.kind, RaftMessageSent.kind, ReadQueued.kind,
    ReadIndexRequested.kind, ReadIndexKnown.kind, RangeEvaluated.kind)
