// ReadEpisode.swift: one read, the members that confirmed its leader, and its result.
//
// A linearizable read must see every write that completed before it began. A leader may have been replaced without
// knowing it, so it first confirms its leadership by exchanging heartbeats with a majority. A serializable read skips
// that check, and may return stale data.
//
// `ReadPath` has found the read's events in the traces. This file draws the conclusions that a diagram states: whether
// the leader was confirmed, what value the read returned, and whether that value was stale.
//
// READ NEXT  ElectionStages.swift

import Bytes
package import Identifiers
package import Trace

/// What the traces show about one read.
package struct ReadEpisode {
    package let path: ReadPath
    package let client: ClientRequest
    package let members: Participants
    let history: CausalHistory

    /// The request methods that we treat as reads.
    package static let methods: Set<TraceMethod> = [.range, .readOnlyTxn]

    package init(_ path: ReadPath, in history: CausalHistory) {
        self.history = history
        self.path = path
        client = ClientRequest(path.received, response: path.rejected ?? path.replied, in: history)
        members = Participants(at: path.received, handling: path.roundConfirmed ?? path.roundStarted, in: history)
    }

    /// The voters that confirmed the leader, including the leader itself.
    package var confirmingVoters: [MemberID] {
        members.voters.filter { $0 == members.leader || path.confirming.contains($0) }
    }

    /// Whether the traces show that a majority confirmed the leader for this read. A sole voter is its own majority.
    package var isConfirmed: Bool {
        if members.voters == [members.leader] { return true }
        return path.roundConfirmed != nil && confirmingVoters.count >= members.majority
    }

    /// Whether the leader's own trace has its answer to the read. If not, a missing confirmation proves nothing.
    package var isLeaderRecorded: Bool {
        if members.leader == members.contacted { return true }
        let hasResponse = path.messages.contains { event in
            history.member(at: event) == members.leader && history.content(event)?.type == .readIndexResp
        }
        return hasResponse && !history.isInferred(members.leader)
    }

    /// Whether the contacted member had applied every entry in any voter's log when the read arrived. False if the
    /// traces are too incomplete to prove it, or there's only one voter.
    package var wasUpToDate: Bool {
        let logs = history.state(at: history.cut(through: path.received)).replicas
        guard let contactedLog = logs[members.contacted], !history.isExcerpt, members.voters.count > 1 else {
            return false
        }
        return members.voters.allSatisfy { voter in
            let isTraced = !history.isInferred(voter) && history.isRecorded(voter, at: path.received)
            guard isTraced, let log = logs[voter], log.isLogStartKnown else { return false }
            return log.last <= contactedLog.applied
        }
    }

    /// If the result was stale, the write that it missed.
    package var missedWrite: AcknowledgedWrite? {
        guard client.reply == .success, let reply = path.replied else { return nil }
        let ranges = range.map { [$0] } ?? history.ranges(ofRequest: path.received, answeredAt: reply)
        return StaleReadDetector(history).missedWrite(of: path.received, ranges)
    }

    /// A read-only transaction's comparisons and the branch it took. Nil for other reads, or if the traces lack them.
    package var decision: TransactionDecision? {
        guard path.request.method == .readOnlyTxn, let reply = path.replied else { return nil }
        return history.decision(before: reply)
    }

    /// The store's summary of the result. Nil for a transaction, or if the traces don't show the read reaching the store.
    package var range: RangeEvaluated? {
        path.request.method == .range ? history.payload(RangeEvaluated.self, at: path.evaluated) : nil
    }

    /// The write whose value a single-key read returned. Nil for any other read, or if we can't be sure.
    package var value: RevisionWritten? {
        guard let event = path.evaluated, let range else { return nil }
        let returnedOneValue = range.returned > 0 && !range.keysOnly && range.rangeEnd.isEmpty
        guard returnedOneValue else { return nil }

        // Reads don't record their values in the trace, so we look up the key's last write.
        guard let keyspace = history.state(at: history.cut(through: event)).keyspaces[members.contacted],
            let lastWrite = keyspace.record(of: range.key.slice, at: range.revision)?.written
        else { return nil }

        // A revision that we haven't seen could have overwritten it. That's no concern if we only missed revisions by
        // reading the start of a long trace as an outline. An outline only skips generated load, which always writes
        // the same value.
        let startsWithOutline = history.detailedRange.lowerBound > .min
        if startsWithOutline, history.eventsAfterGaps.isEmpty, keyspace.untraced.isEmpty { return lastWrite }

        // Otherwise we must have seen every revision between the write and the read.
        let revisions = keyspace.records.map(\.written.main)
        let seenCount = Set(revisions.filter { $0 > lastWrite.main && $0 <= range.revision }).count
        let expectedCount = range.revision.rawValue &- lastWrite.main.rawValue
        return Int64(seenCount) == expectedCount ? lastWrite : nil
    }

    /// What a diagram of this read asserts, for tests to check against the simulator (Claims.swift).
    package var claims: [Claim] {
        var claims = path.deliveries.map { sendEvent, delivery in Claim.message(delivery, at: sendEvent) }
        if let confirmation = path.roundConfirmed {
            claims.append(.confirmed(members.leader, by: path.confirming, at: confirmation))
        }
        return claims
    }
}

extension RequestReceived {
    package var isRead: Bool { ReadEpisode.methods.contains(method) }

    /// Whether it looks like the read behind `/health` (of a zero byte) or `etcdctl endpoint health` (of "health").
    var looksLikeHealthCheck: Bool {
        let key = key.slice
        return method == .range && rangeEnd.isEmpty && (key == "health" || key == [0])
    }
}
