// ElectionService.swift: leader election for applications.
//
// This has nothing to do with Raft's elections. It's for applications that run several replicas and want just one of
// them in charge. An election is a lock whose holder is called the leader: each candidate adds a key to a queue, and
// the oldest key wins (RecipeCall.swift). Its value is whatever the leader wants to publish, such as its address.
//
//     Campaign   Join the queue and wait to reach the front.
//     Proclaim   Publish a new value without another election.
//     Resign     Leave the queue, so the next candidate takes over.
//     Leader     Read the current leader's key and value.
//     Observe    Stream the leader and its value as they change.
//
// READ NEXT  SnapshotService.swift

internal import Bytes
internal import EtcdAPI
internal import GRPC
internal import Identifiers
internal import Protobuf

extension RecipeCall {
    /// The error for a candidate or leader whose key has been deleted.
    private static let notLeader = "election: not leader"

    /// Enters the client as a candidate, and replies once its key is the oldest in the queue.
    func campaign(_ message: ByteView) throws(WireError) {
        let request = try CampaignRequest(decoding: message)
        enqueue(request.name, request.lease, request.value) { [self] clientKey, storedValue, header in
            let wait = { [self] in
                waitUntilFirst(clientKey, orFailWith: Self.notLeader) { [self] _ in
                    reply(CampaignResponse(header: header, leader: clientKey))
                }
            }

            // If the client has already campaigned with this lease, it keeps its old key and its position in the queue.
            // Update the value first if it differs, or the client would be elected with the old one.
            if storedValue == request.value {
                wait()
            } else {
                proclaim(request.value, by: clientKey) { _ in wait() }
            }
        }
    }

    func proclaim(_ message: ByteView) throws(WireError) {
        let request = try ProclaimRequest(decoding: message)
        guard let leader = requireLeaderKey(request.leader) else { return }
        proclaim(request.value, by: leader) { [self] in reply(ProclaimResponse(header: $0)) }
    }

    /// Sets the value of a candidate's key. Fails the call if the key has been deleted since the campaign. This doesn't
    /// check that the key is at the front of the queue.
    private func proclaim(_ value: ByteSlice, by leader: LeaderKey, then done: @escaping (ResponseHeader?) -> Void) {
        // A put without a lease would detach the key from its current one, and a crashed leader would then lead
        // forever. So if the client didn't name a lease, grant a new one.
        guard leader.lease != .none else {
            return perform(LeaseGrantRequest(ttl: Self.defaultLeaseSeconds)) { [self] granted in
                var leader = leader
                leader.lease = granted.id
                proclaim(value, by: leader, then: done)
            }
        }

        // A leader may not know that its key has been deleted, so write in a transaction that checks the key's create
        // revision. A plain put could recreate the key at the back of the queue, and the client would think it still
        // led.
        let put = PutRequest(key: leader.key, value: value, lease: leader.lease)
        perform(leader.ifUnchanged(.requestPut(put))) { [self] response in
            if response.succeeded { done(response.header) } else { fail(Self.notLeader) }
        }
    }

    /// Deletes the leader's key, which hands over to the next candidate. Succeeds even if the key is already gone.
    func resign(_ message: ByteView) throws(WireError) {
        guard let leader = requireLeaderKey(try ResignRequest(decoding: message).leader) else { return }

        // This checks the create revision, so a delayed Resign can't end a later campaign with the same lease.
        perform(leader.leave) { [self] in reply(ResignResponse(header: $0.header)) }
    }

    /// Returns `leader`, failing the call if the request left it out.
    private func requireLeaderKey(_ leader: LeaderKey?) -> LeaderKey? {
        if leader == nil { fail("\"leader\" field must be provided") }
        return leader
    }

    func leader(_ message: ByteView) throws(WireError) {
        perform(KeyRange(queue: try LeaderRequest(decoding: message).name).oldest) { [self] response in
            guard let leader = response.kvs.first else { return fail("election: no leader") }
            reply(LeaderResponse(header: response.header, kv: leader))
        }
    }

    func observe(_ message: ByteView) throws(WireError) {
        observe(KeyRange(queue: try LeaderRequest(decoding: message).name))
    }

    /// Streams the current leader and its values, then the next leader's, and so on until the call ends. A leader that
    /// comes and goes between two of our reads isn't reported.
    private func observe(_ queue: KeyRange) {
        perform(queue.oldest) { [self] response in
            // We've read the front of the queue. Both watches below start at the revision right after that read, so
            // they also see anything that happens before they're set up.
            let next = response.header?.revision.next ?? .zero

            // If there's no leader, wait for a candidate to join and then start over.
            guard let leader = response.kvs.first else {
                return watch(queue, from: next) { _, event in
                    event.type == .put
                } then: { [self] in
                    observe(queue)
                }
            }

            // Report the leader, and follow its key. A put is a newly proclaimed value. A delete means that it resigned
            // or its lease ended, so we start over to find its successor.
            call.send(LeaderResponse(header: response.header, kv: leader))
            watch(KeyRange(key: leader.key), from: next) { [self] header, event in
                if event.type == .put { call.send(LeaderResponse(header: header, kv: event.kv)) }
                return event.type == .delete
            } then: { [self] in
                observe(queue)
            }
        }
    }
}
