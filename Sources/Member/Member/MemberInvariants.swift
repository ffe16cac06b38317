// MemberInvariants.swift: checks that the parts of the serving half agree with each other.
//
// Each part counts what it holds for requests, and rejects new ones at a limit. If one path forgets to subtract, nothing
// fails at first. Months later, the member answers everything with "too many requests". No test runs that long, so the
// simulated server calls these checks instead.
//
// READ NEXT  MemberFlaws.swift

import Containers
import Identifiers
import Leases
import Membership
import StateMachine
import Watch

extension Member {
    /// Describes a rule that does not hold between two turns. Examines every lease and watcher.
    package var brokenRule: String? { isAway || hasFailed ? nil : serving.brokenRule }

    /// Describes something that a member should not have once its clients are gone and its work is done.
    package var leftover: String? {
        isAway ? "a job" : describe(["bytes in its inbox": inbox.byteCount]) ?? serving.leftover
    }
}

extension ServingHalf {
    fileprivate var brokenRule: String? {
        hub.checkRules()
        if identity.revision > 0 { return "the user of an earlier request" }
        if isLearner != state.membership.own?.isLearner ?? false { return "an outdated role" }
        if measuresLeases {
            if leaseClock.count != state.leases.count { return "\(leaseClock.count) leases in its clock" }
            for id in state.leases.ids {
                let latest = now + state.leases[id]!.ttl * 1000 + 2 * options.electionMilliseconds
                if leaseClock.deadline(of: id) ?? .max > latest { return "no deadline within the TTL of lease \(id)" }
            }
        }
        guard waiting.count == 0 else { return nil }
        return describe([
            "reads without a request": reads.count, "bytes of such reads": reads.byteCount + longReads.heldBytes,
            "paused reads without a request": pausedReads.requests.count,
            "passwords without a request": passwords.count, "bytes of such passwords": passwords.byteCount,
            "numbers without a request": numbers.span,
        ])
    }

    fileprivate var leftover: String? {
        describe([
            "requests": waiting.count, "entries to propose": proposals.count, "bytes to propose": proposals.byteCount,
            "bytes of transactions": expensive.transactionBytes, "closing streams": closingStreams.count,
            "calls about leases": leaseCalls.isEmpty ? 0 : 1,
            "operations on its file": pages.waitingCount + compacting.physical.count + defragmenting.clients.count,
            "pinned versions": pinnedVersionCount, "snapshots for followers": snapshots.offersInFlight,
            "entries too many": max(0, raft.last - raft.compacted - options.snapshotCount - options.keptEntries),
        ])
    }
}

/// The first count that is not zero.
private func describe(_ counts: KeyValuePairs<String, Int>) -> String? {
    counts.first { $0.value != 0 }.map { "\($0.value) \($0.key)" }
}
