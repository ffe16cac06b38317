// LeaseCallTests.swift: how keepalive, TimeToLive and list requests are queued, forwarded and authorized.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import Raft
import RaftMessages
import Testing
import Work

extension TestShell {
    func grantLease(_ lease: LeaseID, ttl: Int64, keys: [String] = []) {
        send(.leaseGrant, LeaseGrantRequest(ttl: ttl, id: lease), from: .server)
        for key in keys { send(.put, PutRequest(key: ByteSlice(utf8: key), lease: lease), from: .server) }
    }

    @discardableResult
    func revokeLease(_ lease: LeaseID, as user: Credentials = .certificate("root")) -> RequestID {
        send(.leaseRevoke, LeaseRevokeRequest(id: lease), from: user)
    }

    @discardableResult
    func renewLease(_ lease: LeaseID, as user: Credentials = .certificate("root")) -> RequestID {
        send(.leaseKeepAlive, LeaseKeepAliveRequest(id: lease), from: user)
    }

    @discardableResult
    func leaseTimeToLive(_ lease: LeaseID, keys: Bool = false, as user: Credentials = .none) -> RequestID {
        send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: lease, keys: keys), from: user)
    }

    /// The response to a request, without its number, or nil if there isn't one yet.
    func leaseReply(to id: RequestID) -> String? {
        execute()
        let prefix = "#\(id.rawValue) "
        return collected.first { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
    }

    /// Delivers the leader's HTTP response to a forwarded call. Status 404 means that the lease doesn't exist, and 0
    /// that there was no response.
    func finishLeaseForward(_ id: RequestID, status: Int, _ lease: LeaseTimeToLiveResponse? = nil) {
        leaseForwards.removeAll { $0.request == id }
        let body = LeaseInternalResponse(leaseTimeToLiveResponse: lease).encoded()
        member.receivedLeaseResponse(id, status: status, body: body, into: &output)
    }
}

@Suite("Lease calls")
struct LeaseCallTests {
    private var shortTurns: Member.Options {
        var options = TestShell.options
        options.work.turn = 10
        options.work.slice = 4
        return options
    }

    @Test("a burst of keepalives is spread over several turns, and later ones don't overtake it")
    func keepaliveBurstStaysInOrder() throws {
        let shell = try FirstStepsTests.ready(shortTurns)
        var ids = (0..<30).map { _ in shell.renewLease(7) }
        shell.turn()
        #expect(shell.collected.count == 10)
        ids.append(shell.renewLease(7))
        shell.runUntilIdle()
        #expect(shell.responses() == ids.map { "#\($0.rawValue) renewed, 0 s" })
    }

    @Test("a list of leases is complete even if it takes several batches")
    func manyLeases() throws {
        let shell = try FirstStepsTests.ready()
        for id in 1...1100 { shell.grantLease(LeaseID(rawValue: Int64(id)), ttl: 60) }
        shell.runUntilIdle()
        let list = shell.send(.leaseLeases, LeaseLeasesRequest())
        shell.runUntilIdle()
        let count = shell.leaseReply(to: list)?.split(separator: ",").count
        #expect(count == 1100)
    }

    @Test("a leader sends a lease's keys in pieces if they're many or large", arguments: [(5, 30_000), (2, 600_000)])
    func longList(keyCount: Int, keyBytes: Int) throws {
        let shell = try FirstStepsTests.ready(shortTurns)
        shell.grantLease(7, ttl: 60, keys: (0..<keyCount).map { String(repeating: "\($0)", count: keyBytes) })
        shell.runUntilIdle()
        shell.readsPieces = false
        let id = shell.leaseTimeToLive(7, keys: true)
        shell.runUntilIdle()
        #expect(shell.pieces[id] != nil, "building the response in one go stalls other requests")
    }

    // MARK: Forwarding

    @Test("a follower relays a TimeToLive result without catching up first, but doesn't relay a failure")
    func followerRelaysTimeToLiveResults() throws {
        let (_, _, follower) = try ReadTests.three()
        let lease = LeaseTimeToLiveResponse(header: ResponseHeader(revision: 99), id: 7, ttl: 5, grantedTTL: 60)
        let rows: [(status: Int, reply: String?)] = [
            (200, "5 of 60 s, keys []"), (404, "-1 of 0 s, keys []"), (500, nil),
        ]
        for (status, reply) in rows {
            let id = follower.leaseTimeToLive(7)
            follower.turn()
            follower.finishLeaseForward(id, status: status, lease)
            follower.turn()
            #expect(follower.leaseReply(to: id) == reply, "HTTP status \(status)")
        }
    }

    @Test("a follower relays a long list of keys in pieces")
    func longForwardedList() throws {
        let (_, _, follower) = try ReadTests.three()
        let id = follower.leaseTimeToLive(7, keys: true)
        follower.turn()
        let key = ByteSlice([UInt8](repeating: 97, count: 140_000))
        follower.finishLeaseForward(id, status: 200, LeaseTimeToLiveResponse(id: 7, keys: [key]))
        follower.readsPieces = false
        follower.runUntilIdle()
        #expect(follower.pieces[id] != nil)
    }

    enum Change: CaseIterable { case timedOut, lostLeader, elected }

    @Test(
        "a queued call isn't forwarded after it times out, or its member loses or becomes the leader",
        arguments: Change.allCases)
    func waitingForConnection(change: Change) throws {
        let (group, leader, follower) = try ReadTests.three()
        // Occupy all 32 connections to the leader, so that the next call has to wait for one.
        let inFlight = (0..<32).map { _ in follower.leaseTimeToLive(7) }
        follower.leaseTimeToLive(7)
        follower.turn()
        follower.leaseForwards = []
        switch change {
        case .timedOut: group.wait(milliseconds: 7000)
        case .lostLeader: follower.member.operate(.forgetLeader, into: &follower.output)
        case .elected:
            leader.send(.moveLeader, MoveLeaderRequest(targetID: follower.member.id))
            group.runUntilIdle()
        }
        follower.finishLeaseForward(inFlight[0], status: 404)
        follower.runUntilIdle()
        #expect(follower.leaseForwards.count == 0)
    }

    @Test("keepalives in flight aren't sent again if the same leader comes back")
    func doesNotResendToSameLeader() throws {
        let (group, leader, follower) = try ReadTests.three()
        follower.renewLease(7)
        follower.turn()
        follower.leaseForwards = []
        follower.member.operate(.forgetLeader, into: &follower.output)
        group.wait(milliseconds: 200)
        #expect(leader.responses() == [])
    }

    @Test("a follower doesn't open more connections to a leader that isn't responding")
    func unresponsiveLeader() throws {
        let (_, _, follower) = try ReadTests.three()
        for _ in 0..<200 { follower.renewLease(7) }
        follower.turn()
        for _ in 0..<3 {
            follower.wait(milliseconds: 300)
            for forward in follower.leaseForwards { follower.finishLeaseForward(forward.request, status: 0) }
            follower.turn()
        }
        // Still the initial number of connections.
        #expect(follower.leaseForwards.count == 32)
    }

    @Test("a follower that has failed relays nothing")
    func failedFollower() throws {
        let (_, _, follower) = try ReadTests.three()
        let id = follower.renewLease(7)
        follower.turn()
        follower.member.storageFailed("the disk is broken", into: &follower.output)
        follower.finishLeaseForward(id, status: 404)
        #expect(follower.leaseReply(to: id) == nil)
    }

    // MARK: Permissions

    /// A member where alice may access lease 1's key, but not lease 2's. Twenty other keys sort before them.
    private func guarded() throws -> TestShell {
        let shell = try FirstStepsTests.ready(shortTurns)
        for number in 0..<20 { shell.put("a\(number)", "v") }
        shell.grantLease(1, ttl: 60, keys: ["b"])
        shell.grantLease(2, ttl: 60, keys: (0..<20).map { "c\($0)" })
        CallerTests.addUsers(at: shell, shell.runUntilIdle)
        return shell
    }

    @Test("listing leases needs permission for every leased key, but reading a TTL needs none")
    func readPermissions() throws {
        let shell = try guarded()
        let list = shell.send(.leaseLeases, LeaseLeasesRequest(), from: .certificate("alice"))
        let ttl = shell.leaseTimeToLive(2, as: .certificate("alice"))
        shell.runUntilIdle()
        #expect(shell.errors[list] == .permissionDenied, "the check stopped after its first slice")
        #expect(shell.leaseReply(to: ttl) == "59 of 60 s, keys []")
    }

    @Test("a keepalive doesn't wait for a scan of all keys if its lease is small or its user is root")
    func quickChecks() throws {
        let shell = try guarded()
        for id in [shell.renewLease(1, as: .certificate("alice")), shell.renewLease(2, as: .certificate("root"))] {
            #expect(shell.leaseReply(to: id) == "renewed, 60 s")
        }
    }

    @Test("a keepalive for a large lease is checked in slices, and a later slice can still reject it")
    func slicedCheck() throws {
        let shell = try guarded()
        let id = shell.renewLease(2, as: .certificate("alice"))
        #expect(shell.leaseReply(to: id) == nil, "the first slice shouldn't get as far as the lease's keys")
        shell.runUntilIdle()
        #expect(shell.errors[id] == .permissionDenied)
    }

    @Test("a keepalive's permissions are checked again if its lease is granted while it waits")
    func grantedMeanwhile() throws {
        let (group, leader, _) = try ReadTests.three()
        CallerTests.addUsers(at: leader, group.runUntilIdle)
        group.holding = .heartbeatResp
        let id = leader.renewLease(7, as: .certificate("carol"))
        leader.grantLease(7, ttl: 60, keys: ["b"])
        group.runUntilIdle()
        group.holding = nil
        group.wait(milliseconds: 200)
        #expect(leader.errors[id] == .permissionDenied, "carol renewed a lease without permission")
    }

    @Test("once its keys are listed, a slow response neither blocks compaction nor needs a valid token")
    func slowClient() throws {
        let shell = try FirstStepsTests.ready(shortTurns)
        let alice = try WaitingReadTests.logIn(at: shell, shell.runUntilIdle)
        shell.send(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "alice", role: "root"), from: .server)
        shell.runUntilIdle()
        shell.grantLease(7, ttl: 60, keys: (0..<5).map { String(repeating: "\($0)", count: 30_000) })
        shell.runUntilIdle()
        shell.readsPieces = false
        let id = shell.leaseTimeToLive(7, keys: true, as: alice)
        shell.runUntilIdle()

        shell.revokeLease(7)
        let compaction = shell.send(.compact, CompactionRequest(revision: 7, physical: true), from: .server)
        WaitingReadTests.Loss.password.begin(at: shell)
        for _ in 0..<10 {
            shell.wait(milliseconds: 100)
            shell.runUntilIdle()
        }
        #expect(shell.leaseReply(to: compaction) == "compacted, at 7")
        shell.readsPieces = true
        shell.member.continueStream(id)
        shell.runUntilIdle()
        #expect(shell.leaseReply(to: id)?.prefix(10) == "59 of 60 s")
    }
}
