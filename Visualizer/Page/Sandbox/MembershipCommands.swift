// MembershipCommands.swift: the commands `transferLeadership`, `removeMember` and `addMember`.
//
// They send the requests of etcdctl to the leader, which rejects them for the same reasons as a server
// (MemberChanges.swift). `addMember` takes the three steps of the playground:
//
//     MemberAdd (learner)  -->  start the member  -->  MemberPromote, until the leader agrees
//
// READ NEXT  ClientCommands.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import Prompts
import Protobuf
import Raft
import Simulation

extension Sandbox {
    func transferLeadership(to named: MemberID?) throws(PromptError) {
        let leader = try member(inRole: "leader")
        let target = if let named { named } else { try member(inRole: "follower") }
        let old = cluster.name(of: leader)
        let new = cluster.name(of: target)
        guard target != leader else { throw PromptError("\(new) is already the leader") }
        askOnce(.moveLeader, MoveLeaderRequest(targetID: target).encoded(), "\(old) has made \(new) the leader.")
    }

    func removeMember(_ id: MemberID) throws(PromptError) {
        _ = try member(inRole: "leader")
        let words = "\(cluster.name(of: id)) was removed from the cluster. It will stop once it finds out."
        askOnce(.memberRemove, MemberRemoveRequest(id: id).encoded(), words)
    }

    private func askOnce(_ method: Member.Method, _ request: ByteSlice, _ success: String) {
        let line = lines.count - 1
        askLeader(method, request) { [unowned self] reply in
            guard case .error(let why) = reply else { return print(success, for: line) }
            printError(why, for: line)
        }
    }

    /// Calls `done` once, also if the leader never replies.
    private func askLeader(_ method: Member.Method, _ request: ByteSlice, done: @escaping (ExternalClientReply) -> Void)
    {
        guard let leader = cluster.leader else { return done(.error(APIError.noLeader.text)) }
        var isOpen = true
        let end: (ExternalClientReply) -> Void = { reply in
            guard isOpen else { return }
            isOpen = false
            done(reply)
        }
        _ = cluster.call(method, request, at: leader) { [unowned self] reply in
            cluster.schedule(after: 0) { end(reply) }
        }
        cluster.schedule(after: Self.commandTimeout) { end(.error(Self.timeoutMessage)) }
    }

    // MARK: Adding a member

    /// For how many seconds `addMember` repeats a request that is rejected as unhealthy.
    private static let additionSeconds = 10
    static let healthRule = "The leader must have been connected to enough voters for 5 s."

    private var nextName: String? { Machine.names.first { !cluster.ids.map(cluster.name).contains($0) } }

    func addMember() throws(PromptError) {
        _ = try member(inRole: "leader")
        addLearner(for: lines.count - 1, attempt: 0)
    }

    private func addLearner(for line: Int, attempt: Int) {
        guard currentMembers.count < Setup.sizes.upperBound, let name = nextName else {
            let limit = "this page supports up to seven members at a time, named n1 to n9"
            return print(limit, as: .invalidCommand, for: line)
        }
        // An earlier request may have been committed after its timeout.
        let learners = cluster.leader.flatMap { cluster.member($0).raft?.configuration.learners.members } ?? []
        if let id = learners.first(where: { cluster.members[$0]?.hasData != true }) {
            return startLearner(id, for: line)
        }
        let request = MemberAddRequest(peerURLs: [Machine.url(of: name)], isLearner: true)
        askLeader(.memberAdd, request.encoded()) { [unowned self] reply in
            switch reply {
            case .response(let bytes):
                if let new = try? MemberAddResponse(decoding: bytes).member { startLearner(new.id, for: line) }
            case .error(let why) where why == APIError.unhealthy.text && attempt < Self.additionSeconds:
                let words = "\(why). \(Self.healthRule) Trying again for \(Self.additionSeconds) s."
                if attempt == 0 { print(words, for: line) }
                cluster.schedule(after: 1000) { [unowned self] in addLearner(for: line, attempt: attempt + 1) }
            case .error(let why): printError(why, for: line)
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
        promote(id, for: line, attempts: 20)
    }

    /// The leader rejects the promotion until the learner has nearly all entries.
    private func promote(_ id: MemberID, for line: Int, attempts: Int) {
        let name = cluster.name(of: id)
        cluster.schedule(after: 1500) { [unowned self] in
            askLeader(.memberPromote, MemberPromoteRequest(id: id).encoded()) { [unowned self] reply in
                // After a timeout, the learner may be a voter already.
                guard case .error(let why) = reply, why != APIError.memberNotLearner.text else {
                    return print("\(name) has caught up and is now a voter.", for: line)
                }
                guard attempts > 1, why != APIError.memberNotFound.text else {
                    return printError("\(name) was not promoted: \(why)", for: line)
                }
                promote(id, for: line, attempts: attempts - 1)
            }
        }
    }
}
