// MemberChanges.swift: requests that add, remove, update or promote a member.
//
// A membership change is a log entry, just like a put, and takes effect when it's applied. But a careless one can cost
// the cluster its quorum, and then it can't commit the entry that would undo the change. So the member checks each
// request before proposing it. The quorum checks can be turned off with `--strict-reconfig-check=false`.
//
//     request          checks before it is proposed                                         entry
//     MemberAdd        the URLs are valid; enough voters have been started (unless it adds  AddNode or
//                      a learner); this member has been connected to a quorum for 5 s       AddLearnerNode
//     MemberRemove     enough of the remaining voters have been started and are connected   RemoveNode
//     MemberUpdate     the URLs are valid                                                   UpdateNode
//     MemberPromote    the learner has 90 % of the leader's log (LeaderCalls.swift);        AddNode, with isPromote
//                      enough voters have been started
//
// Another change may commit first, so every member also validates the entry when applying it
// (Membership/MembershipChanges.swift). The client gets the new member list once that's in the database file.
//
// Raft allows only one change at a time (Raft/ConfigurationEntries.swift). If the leader hasn't applied the previous
// one yet, it appends an empty entry instead and the request times out, as in etcd.
//
// IN ETCD    server/etcdserver/server.go: AddMember, mayAddMember, configure.
// READ NEXT  LeaderCalls.swift
// SHOWN BY   MemberChangeTests, which expects the errors that an etcd cluster returns

import Apply
import Backend
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Raft
import RaftMessages
import Trace

/// Checks a request against what this member currently knows about the cluster, and turns it into a `ConfChange`.
struct MemberChanges {
    private let id: MemberID
    private let members: Membership
    private let raft: RaftStatus
    private let now: Int64
    /// Whether `--strict-reconfig-check` is on.
    private let checksReconfiguration: Bool

    init(_ shared: borrowing SharedState) {
        id = shared.id
        members = shared.state.membership
        raft = shared.raft
        now = shared.now
        checksReconfiguration = shared.options.checksReconfiguration
    }

    /// Returns the change that adds a voter or learner. Its member ID is derived from the next value of `numbers`.
    func addition(_ request: MemberAddRequest, _ numbers: inout RequestNumbers) -> Result<ConfChange, APIError> {
        guard let urls = validURLs(request.peerURLs) else { return .failure(.badMemberURLs) }

        // A new voter raises the cluster's size right away, but can't acknowledge anything until it's started. The
        // existing voters must be able to form the new quorum without it. With three voters and one down, adding a
        // fourth would stop all writes: the quorum becomes three and only two are running.
        if checksReconfiguration {
            if !request.isLearner, !members.hasStartedQuorum(after: .adding) {
                return .failure(.notEnoughStartedMembers)
            }
            if !isHealthy { return .failure(.unhealthy) }
        }
        let peer = ClusterPeer(
            id: Bootstrap.memberID(unique: numbers.next()), peerURLs: urls.map(\.description),
            isLearner: request.isLearner)

        // Enforce `--max-learners` before proposing, since members with different limits would disagree on whether to
        // accept the entry. We try the change on a copy of the membership instead of just counting learners, so that a
        // duplicate peer URL takes precedence, as in etcd. That error is reported when the entry is applied.
        var members = members
        let change = ConfChange(type: peer.isLearner ? .addLearnerNode : .addNode, nodeID: peer.id, context: peer.json)
        if case .failure(.tooManyLearners) = members.apply(change) { return .failure(.tooManyLearners) }
        return .success(change)
    }

    /// Parses peer URLs. Returns nil if there are none, or if another member might fail to parse one of them.
    private func validURLs(_ texts: [String]) -> [MemberURL]? {
        // A valid peer URL is ASCII, and Go trims different Unicode whitespace than we do.
        guard texts.allSatisfy({ $0.unicodeScalars.allSatisfy(\.isASCII) }) else { return nil }
        guard let urls = try? MemberURL.list(texts), !urls.isEmpty else { return nil }

        // A URL such as unix:///run/etcd.sock makes etcd panic before 3.5.13. The cluster version has no patch number,
        // so only 3.6 or later proves that no member is that old.
        let allowsPaths = members.agreedVersion.map { $0 >= .v3_6 } ?? false
        let areValid = urls.allSatisfy { ($0.hasPort && $0.hasValidBrackets) || (allowsPaths && $0.isPlainSocketPath) }
        return areValid ? urls : nil
    }

    /// Whether this member and the voters it has been connected to for the last five seconds would still be a quorum
    /// with one more voter in the cluster. A single voter always passes, or its cluster could never grow.
    private var isHealthy: Bool {
        let voters = members.voters
        let connected = voters.count {
            $0 == id || raft.isConnected(to: $0, since: now - Member.Options.healthMilliseconds)
        }
        return voters.count == 1 || connected > (voters.count + 1) / 2
    }

    /// Returns the change that removes a member, unless that would put the quorum at risk.
    func removal(of member: MemberID) -> Result<ConfChange, APIError> {
        let change = ConfChange(type: .removeNode, nodeID: member)

        // Raft needs at least one voter, so this check can't be turned off.
        if members.voters == [member] { return .failure(.notEnoughStartedMembers) }

        // Learners don't count toward the quorum, so removing one is always safe. For a voter, a majority of the
        // remaining voters must have been started.
        guard checksReconfiguration, members[member]?.isLearner != true else {
            return .success(change)
        }
        guard members.hasStartedQuorum(after: .removing(member)) else {
            return .failure(.notEnoughStartedMembers)
        }

        // If we aren't connected to the voter, assume it's down, so removing it leaves just as many running. Removing a
        // live voter must leave a connected majority. With three voters and one down, we refuse, because only one of
        // the remaining two would be running.
        guard member == id || raft.connectedSince[member] != nil else { return .success(change) }
        let voters = members.voters
        let connected = voters.count { $0 == id || raft.connectedSince[$0] != nil }
        return connected - 1 > (voters.count - 1) / 2 ? .success(change) : .failure(.unhealthy)
    }

    /// Returns the change that replaces a member's peer URLs. We validate them first. etcd doesn't, and there a
    /// malformed URL makes all the other members panic.
    func update(_ request: MemberUpdateRequest) -> Result<ConfChange, APIError> {
        guard validURLs(request.peerURLs) != nil else { return .failure(.badMemberURLs) }

        // Include the learner flag even though it isn't changing. Without it, etcd before 3.5.31 would turn a learner
        // into a voter in its member list.
        let isLearner = members[request.id]?.isLearner ?? false
        let peer = ClusterPeer(id: request.id, peerURLs: request.peerURLs, isLearner: isLearner)
        return .success(ConfChange(type: .updateNode, nodeID: peer.id, context: peer.json))
    }

    /// Returns the change that makes a learner a voter. `match` is the last log index the learner has acknowledged.
    /// Only the leader tracks that, so only the leader can call this.
    func promotion(of learner: MemberID, match: LogIndex) -> Result<ConfChange, APIError> {
        guard members[learner] != nil else { return .failure(.memberNotFound) }

        // A voter that's far behind can't acknowledge new entries, so commits that need it would stall until it caught
        // up (Raft thesis, section 4.2.1). Like etcd, we require it to have reached 90% of the leader's last index.
        guard 10 * match.rawValue >= 9 * raft.last.rawValue else {
            return .failure(.learnerNotReady)
        }
        if checksReconfiguration, !members.hasStartedQuorum(after: .promoting) {
            return .failure(.notEnoughStartedMembers)
        }
        return .success(ConfChange(promoting: learner))
    }

    // MARK: Applied entries

    /// Tells Raft that the state machine has applied a membership change, so that it can update its configuration.
    /// Returns the change if it took effect.
    static func report(
        _ entry: borrowing Entry, _ outcome: StateMachine.Outcome, to consensus: inout ConsensusHalf,
        into output: inout Output
    ) -> ConfChange? {
        guard case .single(var change) = Raft.Change(copy entry) else {
            preconditionFailure("the state machine applied entry \(entry.index), but it is not a membership change")
        }

        // Raft's configuration has to match the member list. If the state machine rejected or skipped the change, clear
        // its member ID, which makes it a no-op for Raft too.
        switch outcome {
        case .applied: break
        case .rejected, .repeated: change.nodeID = .none
        }
        consensus.step(.appliedChange(Raft.Change.single(change).asV2, at: entry.index), into: &output)
        return change.nodeID == .none ? nil : change
    }

    /// Applies a joint consensus change, which can replace several voters at once (Raft thesis, section 4.3). Returns
    /// false if the entry can't be decoded, which stops this member.
    ///
    /// etcd never proposes such a change. There's no format for its members' names and URLs either, so it updates
    /// Raft's configuration and the database but not the member list.
    static func applyJoint(
        _ entry: Entry, _ shared: inout SharedState, _ consensus: inout ConsensusHalf, into output: inout Output
    ) -> Bool {
        guard let change = Raft.Change(entry) else {
            shared.fail("entry \(entry.index) is a membership change that cannot be decoded", into: &output)
            return false
        }
        consensus.step(.appliedChange(change.asV2, at: entry.index), into: &output)
        shared.applied = entry.index

        // When we replay the log after a restart, the database may already include this entry. An entry must change the
        // database only once (Member-M1).
        if entry.index > shared.state.backend.applied.index {
            shared.state.backend.setConfState(consensus.metadata(at: entry.index).confState)
            shared.state.backend.setApplied(entry.index, term: entry.term)
        }
        shared.trace.emit(
            EntryApplied(
                index: entry.index, term: entry.term, id: 0, method: .memberChange,
                revision: shared.state.store.revision))
        return true
    }
}
