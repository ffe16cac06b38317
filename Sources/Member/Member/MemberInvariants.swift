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
    package var brokenRule: String? {
        if isBusyWithJob || hasFailed { return nil }
        if serving.leaseChanges.isEmpty, let rule = lessor.expiry.brokenRule(appliedLeases, consensus) { return rule }
        return serving.brokenRule
    }

    /// Describes something that a member should not have once its clients are gone and its work is done.
    package var leftover: String? {
        if isBusyWithJob { return "a job" }
        if !lessor.queue.isEmpty { return "calls about leases" }
        return describe(["bytes in its inbox": inbox.byteCount]) ?? serving.leftover
    }
}

extension ServingHalf {
    fileprivate var brokenRule: String? {
        watchers.checkRules()
        if shared.isLearner != shared.state.membership.own?.isLearner ?? false { return "an outdated role" }
        guard shared.waiting.count == 0 else { return nil }
        return describe([
            "reads without a request": reads.count, "bytes of such reads": reads.byteCount + longReads.heldBytes,
            "long reads without a request": longReads.count,
            "passwords without a request": passwords.count, "bytes of such passwords": passwords.byteCount,
            "numbers without a request": shared.numbers.span,
        ])
    }

    fileprivate var leftover: String? {
        let keptEntries = shared.options.snapshotCount + shared.options.keptEntries
        return describe([
            "requests": shared.waiting.count, "entries to propose": proposals.count,
            "bytes to propose": proposals.byteCount, "closing streams": watchers.closingCount,
            "operations on its file": pages.waitingCount + compacting.clientCount + defragmenting.clientCount,
            "pinned versions": shared.pins.count,
            "entries too many": max(0, shared.raft.last - shared.raft.compacted - keptEntries),
        ])
    }
}

/// The first count that is not zero.
private func describe(_ counts: KeyValuePairs<String, Int>) -> String? {
    counts.first { $0.value != 0 }.map { "\($0.value) \($0.key)" }
}
