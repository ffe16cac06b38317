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
        members.voters == [members.leader] || path.roundConfirmed != nil && confirmingVoters.count >= members.majority
    }

    /// Whether complete traces show that the member had applied every entry that any member had.
    package var wasUpToDate: Bool {
        let logs = history.state(at: history.cut(through: path.received)).replicas
        guard let own = logs[members.contacted], !history.isExcerpt, members.voters.count > 1 else {
            return false
        }
        return members.voters.allSatisfy { voter in
            !history.isInferred(voter) && history.isRecorded(voter, at: path.received)
                && logs[voter].map { $0.isLogStartKnown && $0.last <= own.applied } == true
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
        guard let event = path.evaluated, let range, range.returned > 0, !range.keysOnly, range.rangeEnd.isEmpty,
            let space = history.state(at: history.cut(through: event)).keyspaces[members.contacted],
            let written = space.record(of: range.key.slice, at: range.revision)?.written
        else { return nil }
        // An outline skips only the revisions of a load, whose keys all have the same value.
        if history.detailedRange.lowerBound > .min, history.eventsAfterGaps.isEmpty, space.untraced.isEmpty {
            return written
        }
        let since = Set(space.records.map(\.written.main).filter { $0 > written.main && $0 <= range.revision })
        return Int64(since.count) == range.revision.rawValue &- written.main.rawValue ? written : nil
    }

    package var claims: [Claim] {
        let messages = path.deliveries.map { Claim.message($0.value, at: $0.key) }
        return messages + (path.roundConfirmed.map { [.confirmed(members.leader, by: path.confirming, at: $0)] } ?? [])
    }
}
