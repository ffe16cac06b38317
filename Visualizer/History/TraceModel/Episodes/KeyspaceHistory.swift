// KeyspaceHistory.swift: the keys of one member, what caused each revision, and who has read them.
//
// READ NEXT  MemberIntervals.swift

package import Bytes
package import Identifiers
package import Trace

package struct KeyspaceHistory {
    /// What made a revision.
    package enum Origin: Hashable {
        case request, transaction
        case expiry(LeaseID), revocation(LeaseID)
        /// The traces do not show whether a client revoked the lease.
        case endOfLease(LeaseID)
    }

    /// A read, with the revision at which it was served or refused.
    package struct Lookup {
        package enum Result {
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
    package private(set) var origins: [Revision: Origin] = [:]
    package private(set) var entries: [Revision: EntryApplied] = [:]
    /// The number of the request that has become an entry, by the entry's ID.
    package private(set) var requests: [UInt64: EventSequence] = [:]
    /// The reads and the watchers of all members, oldest first.
    package private(set) var lookups: [Lookup] = []
    package private(set) var watchers = Watchers()

    /// The gRPC status code for a revision that was compacted or does not exist yet.
    private static let outOfRange: UInt64 = 11

    /// How many events before a read's completion we search for its result.
    private static let resultSearchLimit = 2

    package init(of member: MemberID, in history: CausalHistory, at cut: Cut) {
        self.member = member
        let events = history.displayOrder().map(\.event).filter { $0 < cut.ends[history.lane(of: $0)] }
        for event in events {
            watchers.apply(event, of: history)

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
    }

    /// Replays one of the member's events, and refines the origin of the revision that it concerns.
    private mutating func apply(_ content: Event, at event: Int, in history: CausalHistory) {
        keyspace.apply(content)
        switch content {
        case .revisionWritten(let written):
            if origins[written.main] == nil { origins[written.main] = .request }
        case .leaseRevoked(let revoked):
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
        let areTracesComplete = history.lanes.allSatisfy { lane in
            !lane.isInferred && history.sequences[lane.events.upperBound - 1] == lane.events.count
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

    /// The value or the tombstone that a key had at a revision. Nil if a revision that the traces lack may have changed it.
    package func record(of key: ByteSlice, at revision: Revision) -> Keyspace.Record? {
        guard let record = keyspace.records.last(where: { $0.key == key && $0.written.main <= revision }) else {
            return nil
        }
        let mayBeOutdated = keyspace.untraced.contains { $0.overlaps(record.written.main...revision) }
        return mayBeOutdated ? nil : record
    }
}
