// RequestEvents.swift: how we pick out one client request's events from a trace.
//
// From its arrival to its response, a request causes a few dozen events. A trace has perhaps a million, and most of
// them don't mention the request. But each event we find holds a value that identifies the next ones. For a write:
//
//     event               value                                      leads to
//     request-received    its sequence number (the request number)   request-proposed, request-completed
//     request-proposed    the index of the request's log entry       entries-appended, write-issued, commit-advanced,
//                                                                    apply-issued, entry-applied
//     write-issued        the ticket, which numbers a WAL write      log-synced
//     entry-applied       the store's revision after the entry       revision-written
//
// The response goes out with the first `responses-sent` after `request-completed`.
//
// All of these are recorded by the member that the client contacted, so one forward pass over its events finds them
// (WriteEvents.swift, ReadEvents.swift). We then follow its messages to see what the other members did
// (FollowerEvents.swift, ReadIndexMessages.swift). This file holds what those searches share.
//
// RULES    History-H2: no sequence of events can make these searches trap. An event that's not in the trace is nil.
// READ NEXT  WriteEvents.swift

package import Trace

/// How far we search for an event that may never have happened. Without limits, each missing one would cost a scan of
/// the rest of the trace. The price is that an extremely late event is reported as missing.
enum RequestSearchLimit {
    /// For events that wait on a disk. The slowest is normally the backend's batch, which closes about every 100 ms.
    static let diskWrite = 200_000
    /// For an exchange of messages between the leader and its followers.
    static let roundTrip = 5000
    /// For a reply that a member sends as soon as it has handled the request.
    static let immediateReply = 50
}

extension CausalHistory {
    /// The `request-received` events of all requests with one of these methods, in causal order.
    package func requests(_ methods: Set<TraceMethod>) -> [Int] {
        order.map(Int.init).filter { event in
            guard let request = payload(RequestReceived.self, at: event) else { return false }
            return methods.contains(request.method)
        }
    }

    /// Decodes `event` if its kind can belong to a request. Returns nil for other kinds, without decoding them.
    func requestEvent(at event: Int) -> Event? {
        isAny(of: requestEventKinds, event) ? record(at: event).event : nil
    }
}

private let requestEventKinds = EventKinds(
    EntriesTruncated.kind, CompactionScheduled.kind, EntriesAppended.kind, WriteIssued.kind,
    LogSynced.kind, CommitAdvanced.kind, ApplyIssued.kind, EntriesApplied.kind, RevisionWritten.kind,
    EntryApplied.kind, WatchEventsSent.kind, RequestProposed.kind, RequestRejected.kind, RequestCompleted.kind,
    ResponsesSent.kind, PagesIssued.kind, PagesDurable.kind, RaftMessageSent.kind, ReadQueued.kind,
    ReadIndexRequested.kind, ReadIndexKnown.kind, RangeEvaluated.kind)
