// KeyspaceHistory.swift: one member's keys over time, what caused each revision, and who read them.
//
// Every change to etcd's keys creates a new revision. `Keyspace` replays those changes, and this file adds the context
// that a diagram of a key's lifetime needs: why each revision was written, and which reads and watchers saw it.
//
// The reason only emerges over several trace events, so we refine it as they arrive. When a lease ends, for example:
//
//     revision-written   A key was deleted. Assume that a client asked for that.
//     lease-revoked      No, it was deleted because its lease ended.
//     entry-applied      No client proposed this log entry, so the lease expired.
//
// READ NEXT  InheritedKeys.swift

package import Bytes
package import Identifiers
package import Trace

/// One member's key-value store up to some point in the history, with the requests that changed and read it.
package struct KeyspaceHistory {
    /// What caused a revision.
    package enum Origin: Hashable {
        case request, transaction
        case expiry(LeaseID), revocation(LeaseID)
        /// The lease ended, but the traces don't show whether it expired or a client revoked it.
        case endOfLease(LeaseID)
    }

    /// A read, with the revision at which it was served or rejected.
    package struct Lookup {
        package enum Result: Equatable {
            /// The read matched this many keys.
            case found(Int)
            /// The requested revision had been compacted, or didn't exist yet.
            case compacted, future
        }

        package let request: RequestReceived
        package let revision: Revision
        package let result: Result
    }

    package let member: MemberID
    package private(set) var keyspace = Keyspace()
    /// What the member began with, if its cluster was made from an earlier one's data.
    package private(set) var inheritance: InheritedKeys?
    /// Empty if the keys were read from a file or a running cluster, since neither records causes.
    package private(set) var origins: [Revision: Origin] = [:]
    /// The log entry that wrote each revision.
    package private(set) var entries: [Revision: EntryApplied] = [:]
    /// The number of the request behind each log entry, keyed by the entry's ID. It's `.none` if no client asked.
    private var requests: [UInt64: EventSequence] = [:]
    /// The reads on all members, oldest first.
    package private(set) var lookups: [Lookup] = []
    /// The watchers on all members.
    package private(set) var watchers = Watchers()

    /// The gRPC status code for a revision that was compacted or doesn't exist yet.
    private static let outOfRange: UInt64 = 11

    /// How many events before a read's completion we search for its result.
    private static let resultSearchLimit = 2

    /// Replays the history up to a consistent cut, which says where to stop in each trace.
    package init(of member: MemberID, in history: CausalHistory, at cut: Cut) {
        self.member = member
        inheritance = InheritedKeys(of: member, in: history)
        let events = history.displayOrder().map(\.event).filter { $0 < cut.ends[history.boot(of: $0)] }
        for event in events {
            watchers.apply(event, of: history)

            // Clients can contact any member, so we collect everyone's requests, but only replay this member's store.
            let content = history.record(at: event).event
            switch content {
            case .requestProposed(let proposal):
                requests[proposal.id] = proposal.request
            case .requestCompleted:
                addLookup(endingAt: event, in: history)
            case .requestRejected(let reply) where reply.code == Self.outOfRange:
                addLookup(endingAt: event, in: history)
            default:
                if history.member(at: event) == member { apply(content, at: event, in: history) }
            }
        }
        if let inheritance { keyspace.inherit(inheritance.unknownValues(in: keyspace)) }
    }

    /// A history with nothing but the keys themselves.
    package init(_ keyspace: Keyspace) {
        member = .none
        self.keyspace = keyspace
    }

    /// Replays one of the member's events, and refines the origin of the revision that it concerns.
    private mutating func apply(_ content: Event, at event: Int, in history: CausalHistory) {
        let wasLoaded = keyspace.revision > .zero
        keyspace.apply(content)
        switch content {
        case .storeRestored where !wasLoaded:
            keyspace.inherit(inheritance?.records ?? [])
        case .revisionWritten(let written):
            if origins[written.main] == nil { origins[written.main] = .request }
        case .leaseRevoked(let revoked):
            // If the lease had keys, the previous event deleted the last of them.
            for previous in history.earlier(than: event, within: 1) {
                guard let written = history.payload(RevisionWritten.self, at: previous) else { continue }
                origins[written.main] = .endOfLease(revoked.lease)
            }
        case .entryApplied(let entry) where !history.appliedEntry(at: event).written.isEmpty:
            entries[entry.revision] = entry
            if entry.method == .txn {
                origins[entry.revision] = .transaction
            } else if case .endOfLease(let lease) = origins[entry.revision] {
                origins[entry.revision] = origin(of: entry, ending: lease, in: history)
            }
        default: break
        }
    }

    /// Tells an expiry from a revocation by whether a client requested the log entry that ended the lease.
    private func origin(of entry: EntryApplied, ending lease: LeaseID, in history: CausalHistory) -> Origin {
        if let request = requests[entry.id] { return request == .none ? .expiry(lease) : .revocation(lease) }

        // We saw no proposal, but that only rules out a client if no events are missing. Events are numbered from 1,
        // so a complete trace ends with a sequence number equal to its length.
        let areTracesComplete = history.boots.allSatisfy { boot in
            !boot.isInferred && history.sequences[boot.events.upperBound - 1] == boot.events.count
        }
        return areTracesComplete ? .expiry(lease) : .endOfLease(lease)
    }

    /// Records the request that the event `end` completes or rejects, if it's a read.
    private mutating func addLookup(endingAt end: Int, in history: CausalHistory) {
        let arrival = history.request(endingAt: end)
        guard let request = history.payload(RequestReceived.self, at: arrival), request.method == .range else { return }

        if history.payload(RequestRejected.self, at: end) != nil {
            let result: Lookup.Result = request.revision < keyspace.compacted ? .compacted : .future
            lookups.append(Lookup(request: request, revision: request.revision, result: result))
            return
        }
        for previous in history.earlier(than: end, within: Self.resultSearchLimit) {
            guard let range = history.payload(RangeEvaluated.self, at: previous) else { continue }
            lookups.append(Lookup(request: request, revision: range.revision, result: .found(range.found)))
            return
        }
    }

    /// The value or tombstone that `key` had at `revision`. Nil if we know of none, or if a revision that's missing
    /// from the traces may have changed it.
    package func record(of key: ByteSlice, at revision: Revision) -> Keyspace.Record? {
        guard let record = keyspace.records.last(where: { $0.key == key && $0.written.main <= revision }) else {
            return nil
        }
        let mayBeOutdated = keyspace.untraced.contains { $0.overlaps(record.written.main...revision) }
        return mayBeOutdated ? nil : record
    }
}
