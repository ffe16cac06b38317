// RequestSearch.swift: finding the client requests that match a filter.
//
// Some diagrams show a single request, out of perhaps a million. Following a request through the cluster means reading
// thousands of events, so we can't follow them all and choose afterward. Instead we apply the filter first, looking at
// just three kinds of event on the member that the client contacted:
//
//     request-received     The request arrives. We identify a request by this event.
//     request-proposed     A write is proposed as a Raft log entry.
//     entry-applied        The entry is applied to the key-value store.
//
// COST     One pass over the kinds of all events. Keys in the filter add a pass, as do terms, and so does the
//          first request that looks like a health check.
// READ NEXT  Drawing.swift, where the diagrams begin

package import Identifiers
package import Trace

extension CausalHistory {
    /// The maximum number of requests returned. To draw an older one, the user gives its episode number.
    private static let requestLimit = 200
    private static let requestKinds = EventKinds(RequestReceived.kind, RequestProposed.kind, EntryApplied.kind)

    /// Returns the requests that `members` received with one of `methods` and that match the filter, newest first.
    package func newestRequests(_ methods: Set<TraceMethod>, _ filter: Filter, at members: [MemberID]) -> [Int] {
        // Some criteria depend on a request's later events, so we evaluate those up front. Nil means unrestricted.
        let entryMatches = requestsWithEntries(matching: filter)
        let keyMatches = filter.keys.isEmpty ? nil : Set(requests(matching: filter))

        // Health checks have to be asked for, unless somebody has written the key that they read.
        let hidesHealthChecks = keyMatches == nil
        lazy var writtenKeys = Set((0..<count).compactMap { payload(RevisionWritten.self, at: $0)?.key })

        var matches: [Int] = []
        for position in order.indices.reversed() {
            let event = Int(order[position])
            guard let request = payload(RequestReceived.self, at: event), methods.contains(request.method) else {
                continue
            }

            // Even a filter that asks for no particular keys may hide some.
            let isKeyAllowed = keyMatches?.contains(event) ?? filter.allows(key: request.key)
            guard isKeyAllowed else { continue }
            if hidesHealthChecks, request.looksLikeHealthCheck, !writtenKeys.contains(request.key) { continue }
            if let entryMatches, !entryMatches.contains(event) { continue }
            guard members.contains(member(at: event)) else { continue }

            matches.append(event)
            if matches.count == Self.requestLimit { break }
        }
        return matches
    }

    /// Returns the requests that match the filter's keys.
    func requests(matching filter: Filter) -> [Int] {
        var matches: [Int] = []
        for boot in boots {
            // A transaction's `request-received` event only has its first key. If that doesn't match, we follow the
            // transaction through its proposal until it's applied, which reveals the other keys.
            var transactionsBySequence: [EventSequence: Int] = [:]
            var transactionsByProposalID: [UInt64: Int] = [:]
            for event in boot.events where isAny(of: Self.requestKinds, event) {
                let record = record(at: event)
                switch record.event {
                case .requestReceived(let request):
                    if filter.allows(request.key, upTo: request.rangeEnd) {
                        matches.append(event)
                    } else if request.method == .txn {
                        transactionsBySequence[record.sequence] = event
                    }
                case .requestProposed(let proposal):
                    transactionsByProposalID[proposal.id] = transactionsBySequence[proposal.request]
                case .entryApplied(let entry):
                    guard let transaction = transactionsByProposalID.removeValue(forKey: entry.id) else { continue }
                    let keys = keys(of: appliedEntry(at: event))
                    if keys.contains(where: filter.allows) { matches.append(transaction) }
                default: break
                }
            }
        }
        return matches
    }

    /// Returns the requests whose log entries match the filter's terms, or nil if it doesn't restrict them.
    private func requestsWithEntries(matching filter: Filter) -> Set<Int>? {
        guard let terms = filter.terms else { return nil }
        var matches: Set<Int> = []
        for (bootIndex, boot) in boots.enumerated() {
            for event in boot.events {
                guard let proposal = payload(RequestProposed.self, at: event) else { continue }
                guard terms.contains(proposal.term.rawValue) else { continue }
                if let request = self.event(proposal.request, inBoot: bootIndex) { matches.insert(request) }
            }
        }
        return matches
    }
}
