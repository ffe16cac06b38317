// LastElection.swift: finds the last election in a history, and how long clients could not write.
//
//     confirmed writes ... crash ... timeouts, votes ... new leader ... first confirmed write ... everything since then
//                          |<------------------ the picture ------------------->|
//
// The reason for an election is the fault from which its chain of causes begins (Causes.swift). If there is none, it is
// the last event that could have ended the previous leadership: a fault of the leader, a transfer of its leadership, or
// the loss of its quorum. If there is no such event either, the reason is the first election timeout. All members run on
// one machine, so their clocks agree, and the events can be sorted by time.
//
// A picture shows a range of `CausalHistory.order`, which sorts events by cause and effect, not by time. In that order,
// the crash of a busy leader can come after the election that it causes, because no message connects the two. `window`
// is therefore the smallest range that contains all events from the reason to the first write.
//
// READ NEXT  ExampleData.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

struct LastElection {
    private var oldLeader: (member: MemberID, term: Term)?
    private var leader: (member: MemberID, term: Term)?
    /// Positions in `events`.
    private var reason = 0
    private var first: Int?
    private var elected = 0
    private var firstWrite: Int?
    /// All events, sorted by time.
    private let events: [CausalHistory.Shown]

    /// Nil if no leader was elected.
    init?(in history: CausalHistory) {
        events = history.shown()
        var (fault, timeout): (Int?, Int?)
        /// The events that gave up a leader, since the last election and before it.
        var (steps, lastSteps): ([Int], [Int]) = ([], [])
        var writes: [TraceOrigin: Set<EventSequence>] = [:]
        for (slot, event) in events.enumerated() {
            let record = history.record(at: event.event)
            let origin = TraceOrigin(member: record.member, epoch: record.epoch)
            if Self.givesUp(on: leader, record) { steps.append(event.event) }
            switch record.event {
            case .faultInjected, .transferChanged, .quorumLost: if record.member == leader?.member { fault = slot }
            // A timeout in an earlier term belongs to the previous election, whose candidates may time out again.
            case .timeoutFired(let fired) where fired.term >= leader?.term ?? .zero: timeout = timeout ?? slot
            case .roleChanged(let change) where change.isElection:
                oldLeader = leader
                leader = (record.member, change.term)
                reason = fault ?? timeout ?? slot
                elected = slot
                firstWrite = nil
                (fault, timeout, steps, lastSteps) = (nil, nil, [], steps)
            // The part that was read may begin during a leadership.
            case .roleChanged(let change) where change.role == .leader && change.term > leader?.term ?? .zero:
                leader = (record.member, change.term)
            case .requestReceived(let request) where request.method == .put:
                writes[origin, default: []].insert(record.sequence)
            case .requestCompleted(let reply) where reply.code == 0 && leader != nil && firstWrite == nil:
                if writes[origin]?.contains(reply.request) == true { firstWrite = slot }
            default: break
            }
        }
        if elected == 0 { return nil }
        // The old leader's last fault may be a `heal`, or came after the one that ended its leadership.
        let faults = Set(lastSteps.suffix(20).compactMap(history.fault(behind:)))
        reason = min(reason, events.firstIndex { faults.contains($0.event) } ?? reason)
        // The members report one partition one after the other. The picture needs all of these reports.
        let begin = events[reason].moment
        first = events.firstIndex { $0.moment > begin - 500_000_000 && history.isAny(of: Self.faults, $0.event) }
    }

    private static let faults = EventKinds(FaultInjected.kind)

    /// Whether an event is a step from the leadership of `leader` towards the next election.
    private static func givesUp(on leader: (member: MemberID, term: Term)?, _ record: TraceRecord) -> Bool {
        switch record.event {
        case .timeoutFired(let fired): fired.term >= leader?.term ?? .zero
        case .diskOverdue: true
        default: false
        }
    }

    /// The part of `CausalHistory.order` to draw.
    var window: ClosedRange<Int> {
        let positions = events[min(reason, first ?? reason)...(firstWrite ?? events.count - 1)].map(\.position)
        return (positions.min() ?? 0)...(positions.max() ?? 0)
    }

    func title(_ names: MemberNames) -> String? {
        guard let leader else { return nil }
        var title = "\(names[leader.member]) leads term \(leader.term)"
        if let oldLeader { title = "\(names[oldLeader.member]) led term \(oldLeader.term), and \(title)" }
        title += " after \(time(to: elected))"
        if let firstWrite { title += "; first write after \(time(to: firstWrite))" }
        return title
    }

    /// The time since the reason for the election.
    private func time(to event: Int) -> String { Waterfall.spelled(events[event].moment - events[reason].moment) }
}
