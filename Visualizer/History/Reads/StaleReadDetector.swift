// StaleReadDetector.swift: finds reads that missed an acknowledged write.
//
// A read is stale if one of its keys was changed, that write was acknowledged before the read began, and the result
// doesn't include it:
//
//     n1   |-- put x 2 --| revision 3
//     n3                       |-- get x --| revision 2
//
// A serializable read is allowed to do that. For a linearizable read it would be a bug. In general, checking a history
// means searching for a valid order of its operations, but etcd's revisions already give us the order.
//
// We only see the members' side, so a write counts as acknowledged when its reply is ready, and a read begins when it
// reaches its member. If a trace is missing or the clocks can't tell which came first, we say nothing.
//
// SHOWN BY   StaleReadTests
// READ NEXT  ClientRequest.swift

import Bytes
import Identifiers
import Trace

/// An index of a history's acknowledged writes, against which reads can be checked.
struct StaleReadDetector {
    private let history: CausalHistory
    /// The periods in which a member's process didn't run.
    private let stalls: [Interval<Symptom>]
    /// All acknowledged changes, and those of each key, in revision order.
    private var writes: [AcknowledgedWrite] = []
    private var writesByKey: [TraceBytes: [AcknowledgedWrite]] = [:]

    /// How many nanoseconds we allow a member, after a stall, to read the requests that were waiting in its sockets.
    private static let backlogTime: Int64 = 100_000_000
    /// The search for a missed write stops after this many consecutive writes that were acknowledged too late to count.
    /// That keeps each read from scanning the rest of the run, but could overlook a reply that's far out of order.
    private static let maxLateReplies = 100

    init(_ history: CausalHistory) {
        self.history = history
        stalls = history.symptoms.filter { $0.value.kind == .processStalled }
        let hasReads = history.kinds.contains(RangeEvaluated.kind.number)
        guard hasReads else { return }

        for boot in history.boots { writes += history.acknowledgedWrites(in: boot) }
        writes.sort { ($0.change.main, $0.change.sub) < ($1.change.main, $1.change.sub) }
        writesByKey = Dictionary(grouping: writes) { $0.change.key }
    }

    /// A write that a successful read missed, or nil if it isn't known to be stale. `arrival` is the event at which the
    /// read reached its member, and `ranges` are its results.
    func missedWrite(of arrival: Int, _ ranges: [RangeEvaluated]) -> AcknowledgedWrite? {
        guard let request = history.request(at: arrival), request.isRead else { return nil }

        // A range at a specific revision is supposed to ignore later writes. A transaction can mix both kinds.
        let latestRanges = ranges.filter { $0.revision > request.revision }
        return latestRanges.compactMap { oldestWrite(missingFrom: $0, of: arrival) }.first
    }

    private func oldestWrite(missingFrom range: RangeEvaluated, of arrival: Int) -> AcknowledgedWrite? {
        // The read saw everything up to its own revision, so it can only have missed writes after that.
        let keys = KeyRange(range.key, range.rangeEnd)
        let isSingleKey = range.rangeEnd.isEmpty
        let candidates = isSingleKey ? writesByKey[range.key, default: []] : writes
        let firstUnseen = candidates.partitioningIndex { $0.change.main > range.revision }

        // Replies are in nearly the same order as revisions, so we can stop once they keep coming too late.
        var lateCount = 0
        for write in candidates[firstUnseen...] {
            let isLate = history.moment(of: write.reply) > history.moment(of: arrival)
            lateCount = isLate ? lateCount + 1 : 0
            if lateCount > Self.maxLateReplies { break }
            if !isLate, keys.contains(write.change.key.slice), isAcknowledged(write, before: arrival) { return write }
        }
        return nil
    }

    /// Whether the write's reply left before the read arrived, even allowing for clock error and stalled processes.
    private func isAcknowledged(_ write: AcknowledgedWrite, before arrival: Int) -> Bool {
        guard let elapsed = history.minimumElapsed(from: write.reply, to: arrival) else { return false }

        // A member that stalls or is paused may hold on to a finished reply until it runs again.
        let replyReadyAt = history.recordedMoment(of: write.reply)
        let writerStall = stalls.last { $0.value.observer == write.member && $0.contains(replyReadyAt) }
        let replySentAt = writerStall?.end ?? history.moment(of: write.reply)
        let replyDelay = min(replySentAt, history.moment(of: arrival)) - replyReadyAt

        // Likewise, a read that turns up right after a stall may have been sent at any time during it.
        let readArrivedAt = history.recordedMoment(of: arrival)
        let readerStall = stalls.first { stall in
            guard stall.value.observer == history.member(at: arrival) else { return false }
            return stall.start <= readArrivedAt && readArrivedAt - Self.backlogTime < stall.end
        }
        let readSentAt = readerStall?.start ?? readArrivedAt
        let readDelay = readArrivedAt - readSentAt

        return elapsed > replyDelay &+ readDelay
    }
}
