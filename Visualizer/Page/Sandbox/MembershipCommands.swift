// MembershipCommands.swift: the sandbox's `transfer`, `remove` and `add` commands.
//
// These are shortcuts for what an operator would do with etcdctl. They send the same requests to the leader, which can
// reject them for the same reasons as a real server (MemberChanges.swift).
//
// `add` follows the safe procedure for growing a cluster. The new member joins as a learner, which receives the log but
// doesn't count toward the quorum, and only becomes a voter once it has caught up:
//
//     addLearner  -->  startLearner  -->  promote, retrying until the leader agrees
//
// Each step runs in a callback, so they pass along `line`, the index of the prompt line to print under.
//
// READ NEXT  ClientCommands.swift

import Bytes
import Commands
import EtcdAPI
import Identifiers
import Member
import Membership
import Protobuf
import Raft
import Simulator

extension Sandbox {
    /// Asks the leader to hand over to the given member, or to any follower if that's nil.
    func transferLeadership(to requested: MemberID?) throws(PromptError) {
        let leader = try member(inRole: "leader")
        let target = if let requested { requested } else { try member(inRole: "follower") }
        let targetName = cluster.name(of: target)
        guard target != leader else { throw PromptError("\(targetName) is already the leader") }

        let message = "\(cluster.name(of: leader)) has made \(targetName) the leader."
        callLeader(.moveLeader, MoveLeaderRequest(targetID: target).encoded(), successMessage: message)
    }

    func removeMember(_ id: MemberID) throws(PromptError) {
        try requireLeader()
        let message = "\(cluster.name(of: id)) was removed from the cluster. It will stop once it finds out."
        callLeader(.memberRemove, MemberRemoveRequest(id: id).encoded(), successMessage: message)
    }

    private func requireLeader() throws(PromptError) { _ = try member(inRole: "leader") }

    /// Sends a request to the leader, and prints either `successMessage` or the error.
    private func callLeader(_ method: Member.Method, _ request: ByteSlice, successMessage: String) {
        let line = lastLineIndex
        callLeader(method, request, for: line) { [unowned self] reply in
            switch reply {
            case .response: print(successMessage, for: line)
            case .error(let reason): printError(reason, for: line)
            }
        }
    }

    /// Sends a request to the leader. Calls `completion` exactly once, with an error if there's no reply in time.
    private func callLeader(
        _ method: Member.Method, _ request: ByteSlice, for line: Int,
        completion: @escaping (ExternalClientReply) -> Void
    ) {
        guard let leader = cluster.leader else { return completion(.error(APIError.noLeader.text)) }

        var isPending = true
        let finish: (ExternalClientReply) -> Void = { reply in
            guard isPending else { return }
            isPending = false
            completion(reply)
        }
        _ = cluster.call(method, request, at: leader) { [unowned self] reply in
            cluster.schedule(after: 0) { finish(reply) }
        }
        wait(upTo: Self.commandTimeout, for: line) { finish(.error(APIError.contextDeadline.text)) }
    }

    // MARK: Adding a member

    /// How many times to retry adding a learner while the cluster is unhealthy, and the milliseconds between attempts.
    /// Together they outlast the 5 s that the leader requires after a member connects.
    private static let maxAddRetries = 10
    private static let addRetryInterval = 1000
    /// How many times to try promoting the learner, and the milliseconds it gets to catch up before each attempt.
    private static let maxPromotionAttempts = 20
    private static let promotionInterval = 1500

    /// Explains etcd's "unhealthy cluster" error.
    static let unhealthyHint = "The leader must have been connected to enough voters for 5 s."

    private var unusedName: String? {
        let usedNames = cluster.ids.map(cluster.name)
        return Machine.names.first { !usedNames.contains($0) }
    }

    func addMember() throws(PromptError) {
        try requireLeader()
        addLearner(for: lastLineIndex, attempt: 0)
    }

    private func addLearner(for line: Int, attempt: Int) {
        guard currentMembers.count < Setup.sizes.upperBound, let name = unusedName else {
            let message = "this page supports up to seven members at a time, named n1 to n9"
            return print(message, as: .invalidCommand, for: line)
        }

        // An earlier `add` may have timed out and still been committed. If so, carry on with the learner that it added.
        let learners = cluster.leader.flatMap { cluster.member($0).raft?.configuration.learners.members } ?? []
        if let id = learners.first(where: { cluster.members[$0]?.hasData != true }) {
            return startLearner(id, for: line)
        }

        let request = MemberAddRequest(peerURLs: [Machine.url(of: name)], isLearner: true)
        callLeader(.memberAdd, request.encoded(), for: line) { [unowned self] reply in
            switch reply {
            case .response(let bytes):
                guard let learner = try? MemberAddResponse(decoding: bytes).member else { return }
                startLearner(learner.id, for: line)
            case .error(let reason) where reason == APIError.unhealthy.text && attempt < Self.maxAddRetries:
                if attempt == 0 {
                    let seconds = Self.maxAddRetries * Self.addRetryInterval / 1000
                    print("\(reason). \(Self.unhealthyHint) Trying again for \(seconds) s.", for: line)
                }
                wait(upTo: Self.addRetryInterval, for: line) { [unowned self] in
                    addLearner(for: line, attempt: attempt + 1)
                }
            case .error(let reason): printError(reason, for: line)
            }
        }
    }

    private func startLearner(_ id: MemberID, for line: Int) {
        provisionMachines()
        guard cluster.members[id]?.wasRemoved == false else {
            return print("the learner was added, but not started; try `add` again", as: .error, for: line)
        }
        start(id)
        cluster.reportConnections()
        print("\(cluster.name(of: id)) has joined as a learner: it receives the log, but does not vote.", for: line)
        promote(id, for: line, attemptsLeft: Self.maxPromotionAttempts)
    }

    /// Makes the learner a voter. The leader rejects this until the learner has nearly caught up, so we keep trying.
    private func promote(_ id: MemberID, for line: Int, attemptsLeft: Int) {
        let name = cluster.name(of: id)
        wait(upTo: Self.promotionInterval, for: line) { [unowned self] in
            callLeader(.memberPromote, MemberPromoteRequest(id: id).encoded(), for: line) { [unowned self] reply in
                // "Not a learner" counts as success, since an attempt that timed out may have gone through after all.
                guard case .error(let reason) = reply, reason != APIError.memberNotLearner.text else {
                    return print("\(name) has caught up and is now a voter.", for: line)
                }
                guard attemptsLeft > 1, reason != APIError.memberNotFound.text else {
                    return printError("\(name) was not promoted: \(reason)", for: line)
                }
                promote(id, for: line, attemptsLeft: attemptsLeft - 1)
            }
        }
    }
}
