// MemberChanges.swift: requests that change who is in the cluster.
//
// A membership change is a log entry, like a put, and takes effect when it is applied. Before it is proposed, this
// member checks whether the cluster would keep its quorum (`--strict-reconfig-check`):
//
//     request          checks before it is proposed                                         entry
//     MemberAdd        the URLs are valid; enough voters have been started (unless it adds  AddNode or
//                      a learner); this member has been connected to a quorum for 5 s       AddLearnerNode
//     MemberRemove     enough of the remaining voters have been started and are connected   RemoveNode
//     MemberUpdate     the URLs are valid                                                   UpdateNode
//     MemberPromote    the learner has 90 % of the leader's log (LeaderCalls.swift);        AddNode, with isPromote
//                      enough voters have been started
//
// All members check the change again when they apply it (Membership/MembershipChanges.swift), because another change
// may have been committed first. The response contains the new list of members.
//
// ONE AT A TIME. A leader accepts no change while an earlier one is not applied (Raft/ConfigurationEntries.swift). It
// then appends an empty entry instead, and the request times out, as in etcd.
//
// IN ETCD    server/etcdserver/server.go: AddMember, mayAddMember, configure.
// READ NEXT  LeaderCalls.swift
// SHOWN BY   MemberChangeTests, with the errors of an etcd cluster

import Bytes
import EtcdAPI
import Identifiers
import Membership
import Protobuf
import Raft
import RaftMessages
import StateMachine
import Trace

extension ServingHalf {
    mutating func changeMembers(
        _ method: Method, _ message: ByteView, _ id: RequestID, into output: inout Output
    ) throws(WireError) {
        let arrival = recordArrival(
            RequestReceivedOf(method: .memberChange, call: id.rawValue, sizeBytes: message.count))
        if let error = rejection() { return reject(id, error, arrival: arrival, into: &output) }
        let change: Result<ConfChange, APIError>
        switch method {
        case .memberAdd: change = addition(try MemberAddRequest(decoding: message))
        case .memberRemove: change = removal(of: try MemberRemoveRequest(decoding: message).id)
        case .memberUpdate: change = update(try MemberUpdateRequest(decoding: message))
        default:
            let learner = try MemberPromoteRequest(decoding: message).id
            return waitForLeader(.promote(learner, isForwarded: false), id, arrival)
        }
        switch change {
        case .failure(let error): reject(id, error, arrival: arrival, into: &output)
        case .success(let change): queueChange(change, id, arrival, into: &output)
        }
    }

    mutating func queueChange(
        _ change: ConfChange, _ id: RequestID, _ arrival: EventSequence, into output: inout Output
    ) {
        var change = change
        change.id = numbers.next()
        queueEntry(change.encoded(), change.id, id, arrival, for: .client, as: .confChange, into: &output)
    }

    private mutating func addition(_ request: MemberAddRequest) -> Result<ConfChange, APIError> {
        guard let urls = validURLs(request.peerURLs) else { return .failure(.badMemberURLs) }
        if options.checksReconfiguration {
            if !request.isLearner, !state.membership.hasStartedQuorum(after: .adding) {
                return .failure(.notEnoughStartedMembers)
            }
            if !isHealthy { return .failure(.unhealthy) }
        }
        let peer = ClusterPeer(
            id: Bootstrap.memberID(unique: numbers.next()), peerURLs: urls.map(\.description),
            isLearner: request.isLearner)
        // Members with different limits would not agree on this entry. An address in use is reported first, as in etcd.
        var members = state.membership
        let change = ConfChange(type: peer.isLearner ? .addLearnerNode : .addNode, nodeID: peer.id, context: peer.json)
        if case .failure(.tooManyLearners) = members.apply(change) { return .failure(.tooManyLearners) }
        return .success(change)
    }

    /// Returns nil if there is no URL, or one that another member might not be able to parse.
    private func validURLs(_ texts: [String]) -> [MemberURL]? {
        guard let urls = try? MemberURL.list(texts), !urls.isEmpty, urls.allSatisfy(\.hasPort) else { return nil }
        return urls
    }

    /// Whether this member has been connected to a quorum of the voters for five seconds. The quorum is that of a
    /// cluster with one more voter.
    private var isHealthy: Bool {
        let voters = state.membership.voters
        let connected = voters.count { $0 == id || raft.isConnected(to: $0, since: now - Options.healthMilliseconds) }
        return voters.count == 1 || connected > (voters.count + 1) / 2
    }

    private func removal(of member: MemberID) -> Result<ConfChange, APIError> {
        let change = ConfChange(type: .removeNode, nodeID: member)
        // Raft cannot apply this, whatever the options are.
        if state.membership.voters == [member] { return .failure(.notEnoughStartedMembers) }
        guard options.checksReconfiguration, state.membership[member]?.isLearner != true else {
            return .success(change)
        }
        guard state.membership.hasStartedQuorum(after: .removing(member)) else {
            return .failure(.notEnoughStartedMembers)
        }
        // Removing a member that is down does not change how many are running.
        guard member == id || raft.connectedSince[member] != nil else { return .success(change) }
        let voters = state.membership.voters
        let connected = voters.count { $0 == id || raft.connectedSince[$0] != nil }
        return connected - 1 > (voters.count - 1) / 2 ? .success(change) : .failure(.unhealthy)
    }

    /// etcd does not check the URLs here, and then all members except the updated one panic.
    private func update(_ request: MemberUpdateRequest) -> Result<ConfChange, APIError> {
        guard validURLs(request.peerURLs) != nil else { return .failure(.badMemberURLs) }
        // Before 3.5.31, etcd turns a learner into a voter in its list of members if the entry does not say what it is.
        let isLearner = state.membership[request.id]?.isLearner ?? false
        let peer = ClusterPeer(id: request.id, peerURLs: request.peerURLs, isLearner: isLearner)
        return .success(ConfChange(type: .updateNode, nodeID: peer.id, context: peer.json))
    }

    /// Only the leader can call this, because only it knows how much of the log the learner has.
    func promotion(of learner: MemberID, whichHas match: LogIndex) -> Result<ConfChange, APIError> {
        guard state.membership[learner] != nil else { return .failure(.memberNotFound) }
        guard 10 * match.rawValue >= 9 * raft.last.rawValue else {
            return .failure(.learnerNotReady)
        }
        if options.checksReconfiguration, !state.membership.hasStartedQuorum(after: .promoting) {
            return .failure(.notEnoughStartedMembers)
        }
        return .success(ConfChange(promoting: learner))
    }
}
