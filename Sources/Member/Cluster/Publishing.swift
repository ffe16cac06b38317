// Publishing.swift: publishing a member's attributes and the cluster version.
//
// Two things have to get into the Raft log even though no client sends them:
//
//     attributes         this member's name and client URLs, so that other members' clients can discover it
//     cluster version    the lowest version of any member; client requests are rejected until it's known
//
// Each member proposes its own attributes. Raft can silently lose a proposal, so the member keeps comparing the
// replicated state with what it should be, and proposes again if necessary.
//
// The cluster version is up to the leader. It has the shell poll all members for their versions (`requestVersions`) at
// the start of its term and then every 4 s, for as long as the answers could change anything.
// Membership/ClusterVersion.swift turns those answers into the next step.
//
// The member is ready to serve clients once both are known and an entry from the current term has been committed.
//
// Published client URLs also serve as evidence that a member has run before and had a WAL. `publishName` explains why.
//
// READ NEXT  MemberVersions.swift

import Apply
import Backend
import Identifiers
import Membership

/// Tracks the entries a member proposes on its own behalf, and decides when it's ready for clients.
struct Publishing {
    /// A proposal in flight: its request number and the time it was queued.
    private struct PendingEntry {
        let number: UInt64
        let since: Int64
    }

    /// How often the leader polls the members' versions. etcd uses the same interval.
    private static let versionMilliseconds: Int64 = 4000

    /// Whether something has changed since `publish` last checked.
    private var isStale = true
    /// The proposal with this member's attributes, until it's applied or times out.
    private var attributesEntry: PendingEntry?
    /// Likewise, the proposal that sets the cluster version or ends a downgrade.
    private var versionEntry: PendingEntry?
    /// When to poll the members' versions next, or nil if no poll is scheduled.
    private var nextVersionRequest: Int64?
    private(set) var isReady = false
    /// The last warning that too few voters have been started, kept so that we don't log it repeatedly.
    private var warning: String?
    /// Whether `warnIfIDsClash` has seen the current member list, and the members that it has warned about.
    private var hasCheckedIDs = false
    private var clashingIDs = Set<MemberID>()
    /// When to warn that the leader hasn't set a cluster version, or nil if we aren't waiting for one.
    private var versionWarningTime: Int64?

    mutating func checkAgain() {
        isStale = true
        hasCheckedIDs = false
    }

    /// Records that the entry with this request number has been applied.
    mutating func noteApplied(_ number: UInt64) { forgetEntries { $0.number == number } }

    private mutating func forgetEntries(where isOver: (PendingEntry) -> Bool) {
        if let entry = attributesEntry, isOver(entry) {
            attributesEntry = nil
            isStale = true
        }
        if let entry = versionEntry, isOver(entry) {
            versionEntry = nil
            isStale = true
        }
    }

    /// Resets version polling after a leadership change, so that a new leader polls as soon as it can.
    mutating func noteNewTerm(_ proposals: inout ProposalBatches) {
        isStale = true
        nextVersionRequest = nil

        // Withdraw a version decision that's still queued. Otherwise the old leader would forward it to the new one,
        // and it could be out of date by the time it arrived.
        if let entry = versionEntry { proposals.withdraw(entry.number) }
    }

    /// The next time a proposal times out or a version poll is due.
    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        let since = min(attributesEntry?.since ?? .max, versionEntry?.since ?? .max)
        guard since < .max else { return nextVersionRequest }
        return min(since + shared.options.requestMilliseconds, nextVersionRequest ?? .max)
    }

    /// Proposes whatever the cluster doesn't know yet, if it can, and tells the shell when the member becomes ready.
    mutating func publish(
        _ proposals: inout ProposalBatches, _ shared: inout SharedState, _ consensus: ConsensusHalf,
        into output: inout Output
    ) {
        // A proposal that hasn't been applied within the request timeout was probably lost with its leader. Forget it,
        // so that we propose it again if it's still needed.
        let limit = shared.now - shared.options.requestMilliseconds
        forgetEntries { $0.since <= limit }
        if let time = nextVersionRequest, time <= shared.now { isStale = true }
        warnIfVersionIsMissing(shared, into: &output)
        if !hasCheckedIDs { warnIfIDsClash(shared, into: &output) }
        guard isStale else { return }

        // Warn the operator if too few voters have been started to form a quorum. This has to come before we wait for a
        // leader, since such a cluster may never get one.
        let quorumWarning = shared.state.membership.quorumWarning
        if let quorumWarning, quorumWarning != warning { output.warn(quorumWarning) }
        warning = quorumWarning

        // Wait for a leader that has committed an entry in its term. Before that, the cluster may not even have agreed
        // that this member belongs to it. A joining member must also apply the entry that adds it. `isStale` stays set
        // meanwhile, so we keep checking.
        guard shared.raft.leader != .none, shared.state.membership[shared.id] != nil, shared.raft.isTermCommitted else {
            return
        }
        isStale = false

        // Propose what's missing. Applying those entries brings us back here, and once nothing is missing we're ready.
        let isPublished = publishName(hasLog: consensus.isOfCurrentTerm(shared.raft.durable), &proposals, &shared)
        checkVersion(&proposals, &shared, into: &output)
        if isPublished, shared.state.membership.version != nil, !isReady {
            isReady = true
            output.effects.append(.ready)
        }
    }

    /// Warns once about each member whose ID has the same low 16 bits as another's (RequestNumbers.swift).
    private mutating func warnIfIDsClash(_ shared: borrowing SharedState, into output: inout Output) {
        // While we're replaying our log or joining the cluster, the list may have members that were removed long ago.
        guard shared.hasReplayed, shared.state.membership[shared.id] != nil else { return }
        hasCheckedIDs = true
        let ids = shared.state.membership.peers.map(\.id)
        for id in ids where !clashingIDs.contains(id) {
            guard let other = ids.first(where: { $0 < id && $0.rawValue & 0xFFFF == id.rawValue & 0xFFFF }) else {
                continue
            }
            clashingIDs.insert(id)
            output.warn(
                "the IDs of members \(other) and \(id) have the same low 16 bits, so their request IDs can collide and "
                    + "a client can get the response to another client's request. This is a real risk if both run Go "
                    + "etcd, and very unlikely otherwise. To rule it out, remove one of them with `etcdctl member "
                    + "remove` and add it again with an empty data directory, which gives it a new ID")
        }
    }

    /// Explains why this member isn't serving clients, if it has long been caught up but has no cluster version.
    private mutating func warnIfVersionIsMissing(_ shared: borrowing SharedState, into output: inout Output) {
        guard shared.state.membership.version == nil, shared.raft.leader != .none, shared.raft.isTermCommitted else {
            return versionWarningTime = nil
        }
        guard let time = versionWarningTime else {
            return versionWarningTime = shared.now + 2 * shared.options.requestMilliseconds
        }
        guard shared.now >= time else { return }
        versionWarningTime = .max
        output.warn(
            "not serving clients, because the leader has not set a cluster version. If this cluster was restored from "
                + "a backup, check that --cluster-version is not below the version of the other members")
    }

    /// Proposes this member's name and client URLs, or returns true if the cluster already has them. `hasLog` says
    /// whether this member has fsynced an entry from the current term.
    private mutating func publishName(hasLog: Bool, _ proposals: inout ProposalBatches, _ shared: inout SharedState)
        -> Bool
    {
        if attributesEntry != nil { return false }
        let members = shared.state.membership
        let form = shared.versions.form

        // Don't publish for the first time until one of the leader's entries is on disk here. Client URLs in the member
        // list then prove that this member once had such an entry in its WAL. If it comes back without one, it has lost
        // data and must not rejoin (WipedMemberCheck.swift). The list used for that check includes URLs from unapplied
        // entries, because a peer that has just restarted may not know that they're committed.
        if members.own?.clientURLs.isEmpty ?? true, !hasLog {
            isStale = true
            return false
        }

        // Until the leader has polled the other members, any of them might be running 3.4, which can't read the v3 form
        // of this entry.
        if form == .v3, members.version == nil, members.peers.count > 1 { return false }
        let number = shared.numbers.next()
        guard
            let command = members.attributesCommand(
                name: shared.options.name, clientURLs: shared.options.clientURLs, requestID: number, as: form)
        else { return true }
        attributesEntry = PendingEntry(number: number, since: shared.now)
        proposals.queueOwnCommand(command, number)
        return false
    }

    /// How often this member should poll the members' versions, or nil if it shouldn't poll now.
    private func versionInterval(_ shared: borrowing SharedState) -> Int64? {
        // Only the leader decides, and only after applying an entry from its own term. Entries are applied in order, so
        // by then it has seen every decision that earlier leaders committed and won't act on stale state.
        guard shared.isLeader, shared.hasReplayed, shared.state.backend.applied.term == shared.raft.term else {
            return nil
        }

        // Keep polling until the cluster has a version other than the 3.0 placeholder. After that, outside a downgrade,
        // it only changes when every member announces a higher one. So there's no point in asking unless the leader
        // itself does.
        guard let version = shared.state.membership.agreedVersion?.decided else { return Self.versionMilliseconds }
        guard let target = shared.versions.downgrade else {
            return shared.versions.announced.version > version ? Self.versionMilliseconds : nil
        }

        // A downgrade has two phases. The leader first lowers the cluster version to the target, then watches for all
        // members to be restarted on that version. The second check has its own interval, and 0 disables it.
        if version != target { return Self.versionMilliseconds }
        return shared.options.downgradeCheckMilliseconds > 0 ? shared.options.downgradeCheckMilliseconds : nil
    }

    /// Starts a version poll if one is due. In a single-member cluster there's nobody to ask, so we decide right away.
    private mutating func checkVersion(
        _ proposals: inout ProposalBatches, _ shared: inout SharedState, into output: inout Output
    ) {
        guard let interval = versionInterval(shared) else { return nextVersionRequest = nil }
        if shared.state.membership.peers.count == 1 {
            nextVersionRequest = nil
            versionsReported([:], &proposals, &shared)
        } else if nextVersionRequest ?? .min <= shared.now {
            nextVersionRequest = shared.now + interval
            output.effects.append(.requestVersions)
        }
    }

    /// Handles the results of a version poll, and proposes a new cluster version or the end of a downgrade if they call
    /// for one. `replies` omits members that didn't answer.
    mutating func versionsReported(
        _ replies: [MemberID: String], _ proposals: inout ProposalBatches, _ shared: inout SharedState
    ) {
        // This member may have lost leadership during the poll, so check again. Allow only one decision in flight,
        // since the next one depends on its outcome.
        guard versionInterval(shared) != nil, versionEntry == nil else { return }
        let members = shared.state.membership
        let id = shared.id
        let own = shared.versions.announced.version

        // Go by the current member list. A member that didn't answer, or was added during the poll, counts as unknown.
        // That blocks an upgrade, because it might be running an older version.
        let servers = members.peers.map { $0.id == id ? own : replies[$0.id].flatMap { ClusterVersion($0) } }

        // A restored cluster is already serving clients at its inherited version. There's no need to fall back to 3.0
        // while a member is missing, unless one that did answer runs an older version and is waiting for a decision.
        if members.isVersionInherited, let inherited = members.version, servers.contains(nil),
            servers.allSatisfy({ $0 ?? inherited >= inherited })
        {
            return
        }
        guard
            let step = ClusterVersion.decide(
                from: members.agreedVersion, downgrade: shared.versions.downgrade, servers: servers)
        else { return }
        let number = shared.numbers.next()
        versionEntry = PendingEntry(number: number, since: shared.now)
        switch step {
        case .set(let version):
            // Every member has to apply this entry, so write it in the form that the oldest known member uses.
            let oldest = Release(servers.compactMap(\.self).min() ?? own)
            proposals.queueOwnCommand(Membership.versionCommand(version, requestID: number, as: oldest.writes), number)
        case .endDowngrade: proposals.queueOwnCommand(Membership.downgradeCommand(nil, requestID: number), number)
        }
    }
}
