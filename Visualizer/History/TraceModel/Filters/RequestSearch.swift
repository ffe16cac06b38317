// RequestSearch.swift: choosing one request out of a million.
//
// Some diagrams show a single request. Following one request means reading thousands of events after it, so not all
// of them can be followed. The search starts with the newest request, applies the filter before following anything,
// and returns a limited number of candidates.
//
// COST     One pass over the kinds of all events. If the filter names keys, indexes or terms, one more pass over
//          the requests.
// This is the last file of the module. The diagrams begin in Diagrams/Diagrams.swift.

package import Identifiers
package import Trace

extension CausalHistory {
    /// The maximum number of requests returned. To draw an older one, the user names it in the filter.
    private static let requestLimit = 200

    /// The `request-received` events of some members that match the filter, newest first.
    package func newestRequests(_ methods: Set<TraceMethod>, _ filter: Filter, at members: [MemberID]) -> [Int] {
        let proposed = proposals(matching: filter)
        let matching = filter.keys.isEmpty ? nil : Set(requests(matching: filter))
        var found: [Int] = []
        for position in order.indices.reversed() where filter.window?.contains(position) ?? true {
            let event = Int(order[position])
            guard let received = payload(RequestReceived.self, at: event), methods.contains(received.method),
                matching?.contains(event) ?? filter.allows(key: received.key), proposed?.contains(event) ?? true
            else { continue }
            let record = record(at: event)
            if let number = filter.request, number != record.number { continue }
            if !members.contains(record.member) { continue }
            found.append(event)
            if found.count == Self.requestLimit { break }
        }
        return found
    }

    /// The `request-received` events with the keys and the number in the filter. A transaction has only its first key
    /// in that event. The others appear when its entry is applied.
    func requests(matching filter: Filter) -> [Int] {
        var found: [Int] = []
        for lane in lanes {
            var transactions: [EventSequence: Int] = [:]
            var proposed: [UInt64: Int] = [:]
            for event in lane.events where isAny(of: Self.requestKinds, event) {
                let record = record(at: event)
                switch record.event {
                case .requestReceived(let request) where filter.request ?? record.number == record.number:
                    if filter.allows(request.key, upTo: request.rangeEnd) {
                        found.append(event)
                    } else if request.method == .txn {
                        transactions[record.sequence] = event
                    }
                case .requestProposed(let proposal): proposed[proposal.id] = transactions[proposal.request]
                case .entryApplied(let entry):
                    guard let received = proposed.removeValue(forKey: entry.id) else { continue }
                    let keys = keys(of: appliedEntry(at: event))
                    if keys.contains(where: filter.allows) { found.append(received) }
                default: break
                }
            }
        }
        return found
    }

    private static let requestKinds = EventKinds(RequestReceived.kind, RequestProposed.kind, EntryApplied.kind)

    /// The requests whose entries have the indexes and terms in the filter. Nil if the filter names neither.
    private func proposals(matching filter: Filter) -> Set<Int>? {
        guard filter.indexes != nil || filter.terms != nil else { return nil }
        var requests: Set<Int> = []
        for (number, lane) in lanes.enumerated() {
            for event in lane.events {
                guard let proposed = payload(RequestProposed.self, at: event),
                    filter.indexes?.contains(proposed.index.rawValue) ?? true,
                    filter.terms?.contains(proposed.term.rawValue) ?? true,
                    let received = self.event(proposed.request, inLane: number)
                else { continue }
                requests.insert(received)
            }
        }
        return requests
    }
}

extension TraceRecord {
    /// How a filter names the request that this event receives.
    fileprivate var number: String { "\(sequence.rawValue)" }
}
