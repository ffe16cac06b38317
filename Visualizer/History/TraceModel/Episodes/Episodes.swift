// Episodes.swift: the account of what happened, which diagrams only put into words.
//
//     ElectionEpisode   a disturbance, the campaigns after it, and who led in the end
//     WriteEpisode      one write: the reply to the client, and what became of the entry
//     ReadEpisode       one read: who confirmed the leader, and the result
//     RepairEpisode     a log that differed from the leader's, and how it became equal
//     KeyLives          the values of the keys, and what wrote or deleted each
//
// An outcome holds at the end of the traces. What the traces do not show is nil, or a case of its own. This file has what
// all episodes share: the members, what kept them from working, and whether they broke a rule.
//
// READ NEXT  ClientRequest.swift

package import Identifiers
import Trace

/// Proof that the members broke a rule of Raft, as those of a disaster or of a student do. A diagram of such traces
/// must not conclude anything from Raft's guarantees.
package enum SafetyViolation {
    case twoLeaders([MemberID], Term)
    case twoEntries([MemberID], LogIndex)
}

extension CausalHistory {

    package var members: [MemberID] { Set(lanes.map(\.member)).sorted() }

    /// The names that members reported when they started. A member that recorded no trace is named by the others.
    package var names: [MemberID: String] {
        var names: [MemberID: String] = [:]
        for event in 0..<count {
            if let name = payload(MemberStarted.self, at: event)?.name, !name.isEmpty {
                names[member(at: event)] = name
            }
            if let named = payload(MemberNamed.self, at: event), names[named.peer] == nil {
                names[named.peer] = named.name
            }
        }
        return names
    }

    package func member(at event: Int) -> MemberID { lanes[lane(of: event)].member }

    /// The voters in `replica`'s configuration. If that's unknown, we assume that every member votes.
    package func voters(of replica: Replica?) -> [MemberID] {
        let voters = replica?.configuration.voters ?? []
        return voters.isEmpty ? members : voters
    }

    package var safetyViolation: SafetyViolation? {
        var leaders: [Term: MemberID] = [:]
        var applied: [LogIndex: (term: Term, member: MemberID)] = [:]
        for lane in lanes where !lane.isInferred {
            for event in lane.events {
                if let change = payload(RoleChanged.self, at: event), change.role == .leader {
                    let otherLeader = leaders.updateValue(lane.member, forKey: change.term)
                    if let otherLeader, otherLeader != lane.member {
                        return .twoLeaders([otherLeader, lane.member], change.term)
                    }
                } else if let entry = payload(EntryApplied.self, at: event) {
                    let otherEntry = applied.updateValue((entry.term, lane.member), forKey: entry.index)
                    if let otherEntry, otherEntry.term != entry.term {
                        return .twoEntries([otherEntry.member, lane.member], entry.index)
                    }
                }
            }
        }
        return nil
    }


    /// The earlier events of the same process, newest first.
    func events(before event: Int, limit: Int) -> some Collection<Int> {
        (lanes[lane(of: event)].events.lowerBound..<event).suffix(limit).reversed()
    }

    /// The later events of the same process.
    func events(after event: Int, limit: Int) -> Range<Int> {
        (event..<lanes[lane(of: event)].events.upperBound).dropFirst().prefix(limit)
    }

    func finalEvent(inLaneOf event: Int) -> Int { lanes[lane(of: event)].events.upperBound - 1 }

    func roleChange(before event: Int) -> Int? {
        events(before: event, limit: .max).first { kinds[$0] == RoleChanged.kind.number }
    }

    func roleChange(after event: Int) -> Int? {
        events(after: event, limit: .max).first { kinds[$0] == RoleChanged.kind.number }
    }

    /// Whether the trace has every event between two events in the same lane, judging by their sequence numbers.
    func hasEveryEvent(from first: Int, to last: Int) -> Bool {
        sequences[last] &- sequences[first] == UInt64(last - first)
    }


    /// A healthy cluster finishes any exchange of messages within this many nanoseconds.
    static let noticeableTime: Int64 = 20_000_000

    /// After this many nanoseconds (300 ms), we treat a reply as missing rather than late. A higher value would
    /// misjudge fewer slow replies, but leave more outcomes open at the end of a trace.
    private static let missingReplyTime: Int64 = 300_000_000

    func isNoticeablyLater(_ event: Int, than other: Int) -> Bool {
        moment(of: event) &- moment(of: other) > Self.noticeableTime
    }

    /// Whether the member kept running long enough after `event` that any reply should have arrived.
    package func isLongAgo(_ event: Int) -> Bool {
        moment(of: finalEvent(inLaneOf: event)) &- moment(of: event) > Self.missingReplyTime
    }
}
