// HistoryQueries.swift: the small questions about a history that every kind of episode asks.
//
// Who are the members, what happened just before this event, and was there time for a reply? As everywhere in this
// module, an event (`Int`) is an index into the `CausalHistory`, and a moment (`Int64`) is a timestamp in nanoseconds
// that's been corrected for the offsets between clocks.
//
// READ NEXT  DisplayOrder.swift

package import Identifiers
import Trace

/// Proof that the members broke one of Raft's guarantees, as a disaster scenario or a student's implementation may.
/// A diagram of such a run must not rely on those guarantees to draw conclusions.
package enum SafetyViolation {
    /// Two members were elected in the same term.
    case twoLeaders([MemberID], Term)
    /// Different entries were applied at the same index.
    case twoEntries([MemberID], LogIndex)
}

extension CausalHistory {
    // MARK: - Members

    /// Every member that appears in the history, sorted by ID.
    package var members: [MemberID] { Set(boots.map(\.member)).sorted() }

    /// The name that each member reported at startup. For a member without a trace, we use the name its peers recorded.
    package var names: [MemberID: String] {
        var names: [MemberID: String] = [:]
        for event in events(of: EventKinds(MemberStarted.kind, MemberNamed.kind), in: 0..<count) {
            if let name = payload(MemberStarted.self, at: event)?.name, !name.isEmpty {
                names[member(at: event)] = name
            }
            if let named = payload(MemberNamed.self, at: event), names[named.peer] == nil {
                names[named.peer] = named.name
            }
        }
        return names
    }

    /// The member on which `event` happened.
    package func member(at event: Int) -> MemberID { boots[boot(of: event)].member }

    /// The voters in `replica`'s configuration. If that's unknown, we assume that every member votes.
    package func voters(of replica: Replica?) -> [MemberID] {
        let voters = replica?.configuration.voters ?? []
        return voters.isEmpty ? members : voters
    }

    /// Whether we can be sure that no other cluster had a part in these events. We can't if messages came from one, or
    /// if the traces are too old to say whether a restart was really a restore.
    package var isOneCluster: Bool {
        for other in clusters where other.hadContact {
            if other == cluster || other.concurrentClusters.contains(cluster?.number ?? 0) { return false }
        }
        return zip(boots, boots.dropFirst()).allSatisfy { previous, boot in
            boot.member != previous.member || payload(MemberStarted.self, at: boot.events.first)?.start != .unknown
        }
    }

    /// A safety violation that the recorded events prove, or nil if there's none.
    package var safetyViolation: SafetyViolation? {
        var leaders: [Term: MemberID] = [:]
        var applied: [LogIndex: (term: Term, member: MemberID)] = [:]
        for boot in boots where !boot.isInferred {
            for event in events(of: EventKinds(RoleChanged.kind, EntryApplied.kind), in: boot.events) {
                if let change = payload(RoleChanged.self, at: event), change.role == .leader {
                    let otherLeader = leaders.updateValue(boot.member, forKey: change.term)
                    if let otherLeader, otherLeader != boot.member {
                        return .twoLeaders([otherLeader, boot.member], change.term)
                    }
                } else if let entry = payload(EntryApplied.self, at: event) {
                    let otherEntry = applied.updateValue((entry.term, boot.member), forKey: entry.index)
                    if let otherEntry, otherEntry.term != entry.term {
                        return .twoEntries([otherEntry.member, boot.member], entry.index)
                    }
                }
            }
        }
        return nil
    }

    // MARK: - Searching a boot

    /// Up to `limit` events that precede `event` in its boot, newest first.
    func events(before event: Int, limit: Int) -> some Collection<Int> {
        (boots[boot(of: event)].events.lowerBound..<event).suffix(limit).reversed()
    }

    /// Up to `limit` events that follow `event` in its boot, oldest first.
    package func events(after event: Int, limit: Int) -> Range<Int> {
        (event..<boots[boot(of: event)].events.upperBound).dropFirst().prefix(limit)
    }

    func finalEvent(inBootOf event: Int) -> Int { boots[boot(of: event)].events.upperBound - 1 }

    /// The latest role change before `event` in its boot.
    package func roleChange(before event: Int) -> Int? {
        events(before: event, limit: .max).first { kinds[$0] == RoleChanged.kind.number }
    }

    /// The first role change after `event` in its boot.
    func roleChange(after event: Int) -> Int? {
        events(after: event, limit: .max).first { kinds[$0] == RoleChanged.kind.number }
    }

    /// Whether the trace has every event between two events in the same boot, judging by their sequence numbers.
    package func hasEveryEvent(from first: Int, to last: Int) -> Bool {
        sequences[last] &- sequences[first] == UInt64(last - first)
    }

    // MARK: - Time

    /// We expect a healthy cluster to finish any exchange of messages within this many nanoseconds (20 ms). A longer
    /// delay is worth showing.
    static let noticeableTime: Int64 = 20_000_000

    /// After this many nanoseconds (300 ms), we treat a reply as missing rather than late. A higher value would
    /// misjudge fewer slow replies, but leave more outcomes open at the end of a trace.
    private static let missingReplyTime: Int64 = 300_000_000

    func isNoticeablyLater(_ event: Int, than other: Int) -> Bool {
        moment(of: event) &- moment(of: other) > Self.noticeableTime
    }

    /// Whether the member kept running long enough after `event` that any reply should have arrived.
    package func hadTimeForReply(_ event: Int) -> Bool {
        moment(of: finalEvent(inBootOf: event)) &- moment(of: event) > Self.missingReplyTime
    }
}
