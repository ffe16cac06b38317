// Publishing.swift: the entries that a member itself proposes.
//
// Two things must be in the log although no client sends them:
//
//     attributes         this member's name and client addresses, so that clients of other members can find it
//     cluster version    the lowest version of any member; until it is known, client requests are rejected
//
// Each is proposed when there is a leader and the cluster does not know it yet, and again if the proposal is lost.
//
// THE CLUSTER VERSION is the leader's task. At the start of its term, and then every 4 s, it has the shell
// request the versions of all members (`requestVersions`), as long as it announces more than the cluster version,
// or a downgrade is in progress. A member that is alone need not do that. Membership/ClusterVersion.swift shows how the
// replies lead to the next step.
//
// READY. Clients are served once both are known and an entry of the current term is committed. Before that, the cluster
// may not even have agreed that this member belongs to it.
//
// A MEMBER HAS RUN BEFORE, and had a log, if the list of members contains its client URLs: a member publishes them only
// after an entry of a leader is on its disk. The list also contains URLs from entries that are not applied yet: a
// member that has restarted may not know that these entries are committed.
//
// READ NEXT  MemberVersions.swift

import Backend
import Bytes
import EtcdAPI
import Identifiers
import Membership
import Raft
import RaftMessages
import StateMachine
import Trace

extension ServingHalf {
    /// An entry that this member has proposed.
    fileprivate struct OwnEntry {
        let number: UInt64
        let since: Int64
    }

    /// What the cluster knows about this member, and which proposals are in progress.
    struct Publishing {
        /// Something has changed, so `publish` must check again.
        var isStale = true
        /// The entry with the attributes, until it is applied or lost.
        fileprivate var nameEntry: OwnEntry?
        /// The same for the cluster version, or for the end of a downgrade.
        fileprivate var versionEntry: OwnEntry?
        /// When to ask the members for their versions. Nil if that is not necessary.
        fileprivate var nextVersionRequest: Int64?
        fileprivate(set) var isReady = false
        /// The last warning about voters that have to be started.
        fileprivate var warning: String?

        /// The interval between two requests for the members' versions, as in etcd.
        static let versionMilliseconds: Int64 = 4000

        /// Notes that the entry with this number was applied.
        mutating func noteApplied(_ number: UInt64) {
            if nameEntry?.number == number { (nameEntry, isStale) = (nil, true) }
            if versionEntry?.number == number { (versionEntry, isStale) = (nil, true) }
        }

        /// Forgets entries that were probably lost with their leader.
        fileprivate mutating func expire(since limit: Int64) {
            if let entry = nameEntry, entry.since <= limit { (nameEntry, isStale) = (nil, true) }
            if let entry = versionEntry, entry.since <= limit { (versionEntry, isStale) = (nil, true) }
        }

        /// When one of them counts as lost.
        func nextWake(_ options: Options) -> Int64? {
            let expiries = [nameEntry, versionEntry].compactMap { entry in
                entry.map { $0.since + options.requestMilliseconds }
            }
            return (expiries + [nextVersionRequest].compactMap(\.self)).min()
        }
    }

    /// Checks again what to propose, because there is a new term.
    mutating func noteNewTerm() {
        publishing.isStale = true
        publishing.nextVersionRequest = nil
        // By the time that another leader received this decision, it could be wrong.
        if let entry = publishing.versionEntry { withdraw(entry.number) }
    }

    /// Proposes what the cluster does not know yet, if that is possible now.
    mutating func publish(_ consensus: ConsensusHalf, into output: inout Output) {
        publishing.expire(since: now - options.requestMilliseconds)
        if let time = publishing.nextVersionRequest, time <= now { publishing.isStale = true }
        guard publishing.isStale else { return }
        warnAboutQuorum(into: &output)
        guard raft.leader != .none else { return }
        // A member that joins must first apply the entry that adds it.
        guard state.membership[id] != nil, raft.isTermCommitted else { return }
        publishing.isStale = false
        let isNamed = publishName(hasLog: consensus.isOfCurrentTerm(raft.durable))
        checkVersion(into: &output)
        if isNamed, state.membership.version != nil, !publishing.isReady {
            publishing.isReady = true
            output.effects.append(.ready)
        }
    }

    private mutating func warnAboutQuorum(into output: inout Output) {
        let warning = state.membership.quorumWarning
        guard warning != publishing.warning else { return }
        publishing.warning = warning
        if let warning { output.warn(warning) }
    }

    private mutating func publishName(hasLog: Bool) -> Bool {
        if publishing.nameEntry != nil { return false }
        let isFirst = state.membership.own?.clientURLs.isEmpty ?? true
        if isFirst, !hasLog {
            // No entry of this leader is on the disk yet. The next turn tries again.
            publishing.isStale = true
            return false
        }
        // Until the leader has asked the other members, some of them might run 3.4, which cannot read the new form.
        if versions.form == .v3, state.membership.version == nil, state.membership.peers.count > 1 { return false }
        let number = numbers.next()
        guard
            let command = state.membership.attributesCommand(
                name: options.name, clientURLs: options.clientURLs, requestID: number, as: versions.form)
        else { return true }
        publishing.nameEntry = OwnEntry(number: number, since: now)
        queueOwnCommand(command, number)
        return false
    }

    /// Whether this member leads, and has applied all decisions of earlier leaders.
    private var decidesVersion: Bool { isLeader && hasReplayed && state.backend.applied.term == raft.term }

    /// The time between two requests for the members' versions. Nil if no reply could change anything.
    private var versionInterval: Int64? {
        guard let version = state.membership.version?.decided else { return Publishing.versionMilliseconds }
        guard let target = versions.downgrade else {
            return versions.announced.version > version ? Publishing.versionMilliseconds : nil
        }
        if version != target { return Publishing.versionMilliseconds }
        return options.downgradeCheckMilliseconds > 0 ? options.downgradeCheckMilliseconds : nil
    }

    private mutating func checkVersion(into output: inout Output) {
        guard decidesVersion, let interval = versionInterval else {
            publishing.nextVersionRequest = nil
            return
        }
        if state.membership.peers.count == 1 {
            publishing.nextVersionRequest = nil
            versionsReported([:], into: &output)
        } else if publishing.nextVersionRequest.map({ $0 <= now }) ?? true {
            publishing.nextVersionRequest = now + interval
            output.effects.append(.requestVersions)
        }
    }

    mutating func versionsReported(_ replies: [MemberID: String], into output: inout Output) {
        guard decidesVersion, versionInterval != nil, publishing.versionEntry == nil else { return }
        let own = versions.announced.version
        let servers = state.membership.peers.map { $0.id == id ? own : replies[$0.id].flatMap { ClusterVersion($0) } }
        guard
            let step = ClusterVersion.decide(
                from: state.membership.version, downgrade: versions.downgrade, servers: servers)
        else { return }
        let number = numbers.next()
        publishing.versionEntry = OwnEntry(number: number, since: now)
        switch step {
        case .set(let version):
            let oldest = Release(servers.compactMap(\.self).min() ?? own)
            queueOwnCommand(Membership.versionCommand(version, requestID: number, as: oldest.writes), number)
        case .endDowngrade: queueOwnCommand(Membership.downgradeCommand(nil, requestID: number), number)
        }
    }
}
