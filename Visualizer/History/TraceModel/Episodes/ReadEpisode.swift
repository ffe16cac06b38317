// ReadEpisode.swift: one read, the members that confirmed its leader, and its result.
//
// READ NEXT  ElectionStages.swift

import Bytes
package import Identifiers
package import Trace

package struct ReadEpisode {
    package let path: ReadPath
    package let client: ClientRequest
    package let members: Participants
    let history: CausalHistory

    package init(_ path: ReadPath, in history: CausalHistory) {
        self.history = history
        self.path = path
        client = ClientRequest(path.received, response: path.rejected ?? path.replied, in: history)
        members = Participants(at: path.received, handling: path.roundConfirmed ?? path.roundStarted, in: history)
    }

    /// The voters that confirmed the leader, with the leader itself.
    package var confirmingVoters: [MemberID] {
        members.voters.filter { $0 == members.leader || path.confirming.contains($0) }
    }

    /// Whether the traces show that a majority confirmed the leader for this read.
    package var isConfirmed: Bool {
        if members.voters == [members.leader] { return true }
        return path.roundConfirmed != nil && confirmingVoters.count >= members.majority
    }

    /// Whether complete traces show that the member had applied every entry that any member had.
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
    package var missed: MissedWrite? {
        guard client.reply == .success, let range else { return nil }
        return StaleReadDetector(history).missedWrite(of: path.received, range)
    }

    package var range: RangeEvaluated? { history.payload(RangeEvaluated.self, at: path.evaluated) }

    /// The trace of a read has no value. It comes from the key's last write, if no revision since then is missing.
    package var value: RevisionWritten? {
        guard let event = path.evaluated, let range else { return nil }
        let returnedOneValue = range.returned > 0 && !range.keysOnly && range.rangeEnd.isEmpty
        guard returnedOneValue else { return nil }

        // Reads don't record their values in the trace, so we look up the key's last write.
        guard let keyspace = history.state(at: history.cut(through: event)).keyspaces[members.contacted],
            let lastWrite = keyspace.record(of: range.key.slice, at: range.revision)?.written
        else { return nil }

        // A revision that we haven't seen could have overwritten it. It's harmless to have read the start of a long
        // trace as an outline, which only skips generated load, where all keys have the same value.
        let startsWithOutline = history.detailedRange.lowerBound > .min
        if startsWithOutline, history.eventsAfterGaps.isEmpty, keyspace.untraced.isEmpty { return lastWrite }

        // Otherwise we must have seen every revision between the write and the read.
        let revisions = keyspace.records.map(\.written.main)
        let seenCount = Set(revisions.filter { $0 > lastWrite.main && $0 <= range.revision }).count
        let expectedCount = range.revision.rawValue &- lastWrite.main.rawValue
        return Int64(seenCount) == expectedCount ? lastWrite : nil
    }

    package var claims: [Claim] {
        var claims = path.deliveries.map { sendEvent, delivery in Claim.message(delivery, at: sendEvent) }
        if let confirmation = path.roundConfirmed {
            claims.append(.confirmed(members.leader, by: path.confirming, at: confirmation))
        }
        return claims
    }
}
