// MemberInvariants.swift: consistency and leak checks for tests.
//
// Each part of the serving half counts the resources it holds for requests, and rejects new requests at a limit. If one
// code path forgets to decrement a counter, nothing fails at first. Months later, the member answers everything with
// "too many requests". No test runs that long, so the simulated server calls these checks to catch the leak while it's
// still small.
//
// READ NEXT  MemberFlaws.swift

import Apply
import Containers
import Identifiers
import Membership
import Watch

extension Member {
    /// Describes a violated invariant, or is nil if none was found. Use it between turns. It checks nothing during a
    /// background job or after a fatal error. Otherwise it can visit every lease and watcher, and a violation among the
    /// watchers traps instead of being returned.
    package var violatedInvariant: String? {
        if isBusyWithJob || hasFailed { return nil }

        // The lessor hears about grants and revocations through a queue. It only has to agree with the state machine
        // once that queue is empty.
        if serving.leaseChanges.isEmpty, let rule = lessor.expiry.violatedInvariant(appliedLeases, consensus) {
            return rule
        }
        return serving.violatedInvariant
    }

    /// Describes something the member has leaked, or is nil if there's nothing. Only meaningful once all clients have
    /// gone and the member has finished its work.
    package var leftover: String? {
        if isBusyWithJob { return "a job" }
        if !lessor.queue.isEmpty { return "calls about leases" }
        return describe(["bytes in its inbox": inbox.byteCount]) ?? serving.leftover
    }
}

extension ServingHalf {
    fileprivate var violatedInvariant: String? {
        watchers.checkInvariants()
        if shared.isLearner != shared.state.membership.own?.isLearner ?? false { return "an outdated role" }

        // Everything counted here belongs to a request, so with no requests waiting, every count must be zero.
        guard shared.waiting.count == 0 else { return nil }
        return describe([
            "reads without a request": reads.count, "bytes of such reads": reads.byteCount + slicedReads.heldBytes,
            "long reads without a request": slicedReads.count,
            "passwords without a request": passwords.count, "bytes of such passwords": passwords.byteCount,
            "numbers without a request": shared.numbers.span,
        ])
    }

    fileprivate var leftover: String? {
        // The Raft log should hold at most the entries since the last snapshot, plus those kept for slow followers.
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

/// Describes the first nonzero count, as in "3 pinned versions".
private func describe(_ counts: KeyValuePairs<String, Int>) -> String? {
    counts.first { $0.value != 0 }.map { "\($0.value) \($0.key)" }
}
