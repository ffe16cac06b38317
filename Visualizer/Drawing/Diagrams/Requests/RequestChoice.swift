// RequestChoice.swift: choosing one request out of a million.
//
// Some pictures show a single request. Following one request means reading thousands of events after it, so not all
// of them can be followed. The search starts with the newest request, applies the filter before following anything,
// and returns a limited number of candidates.
//
// COST     One pass over the kinds of all events. If the filter names keys, indexes or terms, one more pass over
//          the requests.
// READ NEXT  TimelinePicture.swift

import Identifiers
import Trace
import TraceModel

/// Finds the requests that match a filter.
enum RequestChoice {
    /// The maximum number of requests returned. To draw an older one, the user names it in the filter.
    static let most = 200

    /// The `request-received` events that match the filter, newest first.
    static func newest(_ methods: Set<TraceMethod>, _ request: PictureRequest) -> [Int] {
        let (history, filter) = (request.history, request.filter)
        let members = filter.members.flatMap { request.names.members(called: $0) }
        let proposed = proposals(history, filter)
        let matching = filter.keys.isEmpty ? nil : Set(matching(filter, in: history))
        var found: [Int] = []
        for position in history.order.indices.reversed() where filter.window?.contains(position) ?? true {
            let event = Int(history.order[position])
            guard let received = history.payload(RequestReceived.self, at: event), methods.contains(received.method),
                matching?.contains(event) ?? filter.allows(key: received.key), proposed?.contains(event) ?? true
            else { continue }
            let record = history.record(at: event)
            if let number = filter.request, number != record.number { continue }
            if !filter.members.isEmpty, !members.contains(record.member) { continue }
            found.append(event)
            if found.count == most { break }
        }
        return found
    }

    /// The `request-received` events with the keys and the number in the filter. A transaction has only its first key
    /// in that event. The others appear when its entry is applied.
    static func matching(_ filter: Filter, in history: CausalHistory) -> [Int] {
        var found: [Int] = []
        for lane in history.lanes {
            var transactions: [EventSequence: Int] = [:]
            var proposed: [UInt64: Int] = [:]
            for event in lane.events where history.isAny(of: kinds, event) {
                let record = history.record(at: event)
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
                    let keys = history.keys(of: history.appliedEntry(at: event))
                    if keys.contains(where: filter.allows) { found.append(received) }
                default: break
                }
            }
        }
        return found
    }

    private static let kinds = EventKinds(RequestReceived.kind, RequestProposed.kind, EntryApplied.kind)

    /// The error for a picture without a request.
    static func missing(_ noun: String, _ methods: Set<TraceMethod>, _ request: PictureRequest) -> PictureError {
        let hasNone = request.history.requests(methods).isEmpty
        return PictureError(
            hasNone ? "these traces contain no \(noun)" : "no \(noun) in these traces matches the filter")
    }

    /// The requests whose entries have the indexes and terms in the filter. Nil if the filter names neither.
    private static func proposals(_ history: CausalHistory, _ filter: Filter) -> Set<Int>? {
        guard filter.indexes != nil || filter.terms != nil else { return nil }
        var requests: Set<Int> = []
        for (number, lane) in history.lanes.enumerated() {
            for event in lane.events {
                guard let proposed = history.payload(RequestProposed.self, at: event),
                    filter.indexes?.contains(proposed.index.rawValue) ?? true,
                    filter.terms?.contains(proposed.term.rawValue) ?? true,
                    let received = history.event(proposed.request, inLane: number)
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
