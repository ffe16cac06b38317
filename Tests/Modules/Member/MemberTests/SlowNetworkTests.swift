// SlowNetworkTests.swift: what a member does while its messages are in flight, or can't be sent yet.

import Bytes
import EtcdAPI
import Identifiers
import Member
import MemoryShell
import Raft
import RaftMessages
import Testing

extension TestShell {
    /// Runs a turn a few milliseconds later, without a tick.
    fileprivate func turn(after milliseconds: Int64) {
        now += milliseconds
        member.advance(toMilliseconds: now, into: &output)
        turn()
    }

    fileprivate func receive(_ message: Message) {
        member.received(message, into: &output)
        runUntilIdle()
    }
}

@Suite("Slow networks")
struct SlowNetworkTests {
    @Test(
        "Member-R2: a heartbeat response releases its batch of reads and earlier ones, but no later one",
        arguments: [true, false])
    func pipelinedReads(atLeader: Bool) throws {
        let (group, leader, follower) = try ReadTests.three()
        let reader = atLeader ? leader : follower
        group.holding = .heartbeatResp
        for _ in 0..<4 {
            reader.get("a")
            for shell in [leader, follower] { shell.turn(after: 10) }
            group.runUntilIdle()
        }
        let responses = group.held.filter { $0.from == follower.member.id }
        try #require(responses.count == 4, "four rounds are in flight")
        for (response, released) in [(0, ["#1"]), (2, ["#2", "#3"]), (1, []), (3, ["#4"])] {
            leader.receive(responses[response])
            group.runUntilIdle()
            #expect(reader.responses() == released.map { "\($0) [] at 1" })
        }
    }

    @Test("reads are only pipelined behind a slow request, and only up to a limit")
    func boundedReads() throws {
        let (_, leader, follower) = try ReadTests.three()
        // If no time passes, one request stays in flight. With 5 ms pauses, they pipeline up to the limit of 32. The
        // leader sends each round to two followers.
        for (pause, requests) in [(0 as Int64, 1), (5, 32)] {
            for _ in 0..<50 {
                for shell in [leader, follower] {
                    shell.get("a")
                    shell.turn(after: pause)
                }
            }
            #expect(follower.outbox.count == requests && leader.outbox.count == 2 * requests)
        }
    }

    @Test("a leader only starts a second round for a follower's read once the first round is slow")
    func secondRound() throws {
        let (_, leader, follower) = try ReadTests.three()
        for shell in [leader, follower] {
            shell.get("a")
            shell.turn()
        }
        leader.receive(try #require(follower.outbox.first))
        #expect(leader.outbox.count == 2)
        leader.turn(after: 4)
        #expect(leader.outbox.count == 4)
    }

    @Test("a leader doesn't report a lease as missing based on heartbeats that it sent before the call")
    func earlierConfirmation() throws {
        let (group, leader, _) = try ReadTests.three()
        group.holding = .heartbeatResp
        for _ in 0..<2 {
            leader.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 7))
            group.runUntilIdle()
        }
        leader.receive(try #require(group.held.first))
        #expect(leader.responses() == ["#1 renewed, 0 s"], "a successor may have granted the lease since then")
    }

    @Test("a follower doesn't repeat its old acknowledgments after every fsync")
    func doesNotRepeatAcknowledgments() throws {
        let (group, leader, _) = try ReadTests.three()
        group.holding = .appResp
        leader.put("a", "1")
        group.runUntilIdle()
        #expect(group.held.count == 2)
    }

    @Test("reads aren't pipelined to an etcd leader")
    func etcdLeader() throws {
        let (_, _, follower) = try ReadTests.three()
        follower.member.leaderConnection(isCongested: false, isToEtcd: true)
        for _ in 0..<5 {
            follower.get("a")
            follower.turn(after: 10)
        }
        #expect(follower.outbox.count == 1)
    }

    @Test("a probe omits a large entry, and ReadIndex heartbeats don't trigger extra probes")
    func probesStaySmallAndRare() throws {
        let (group, leader, follower) = try ReadTests.three()
        group.holding = .app
        leader.member.unreachable(follower.member.id, into: &leader.output)
        leader.put("a", String(repeating: "x", count: 100_000))
        for _ in 0..<20 {
            leader.get("a")
            group.runUntilIdle()
        }
        group.wait(milliseconds: 200)
        let probes = group.held.filter { $0.to == follower.member.id }
        #expect(probes.map(\.entries.count) == [0, 0, 0], "the first probe, and one for each regular heartbeat")
    }

    @Test("a follower holds its proposals while the connection is congested, then forwards them in small batches")
    func holdsProposalsWhileCongested() throws {
        let (group, leader, follower) = try ReadTests.three()
        follower.member.leaderConnection(isCongested: true)
        let puts = (0..<9).map { follower.put("k\($0)", String(repeating: "x", count: 200_000)) }
        follower.runUntilIdle()
        #expect(follower.outbox.isEmpty)

        follower.member.leaderConnection(isCongested: false)
        follower.turn()
        // The first of these has already left, and the second hasn't.
        follower.member.cancel(puts[1])
        follower.member.cancel(puts[2])
        follower.runUntilIdle()
        // Eight of the nine puts are forwarded and applied, but the canceled one among them gets no response.
        #expect(follower.outbox.map(\.entries.count) == [2, 2, 2, 2])
        group.runUntilIdle()
        #expect(follower.responses().count == 7 && leader.member.revision == 9)
    }

    /// 43 connections are too few for 400 renewals at a round-trip time of 200 ms, and 512 are enough.
    @Test("a follower warns if it has too few connections for its renewals", arguments: [43, 512])
    func fewConnections(limit: Int) throws {
        var options = TestShell.options
        options.renewalConnections = limit
        options.raft.electionTicks = 30
        let (_, _, follower) = try ReadTests.three(options)
        for _ in 0..<400 { follower.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1)) }
        for _ in 0..<10 {
            follower.wait(milliseconds: 200)
            for (request, _, _) in exchange(&follower.leaseForwards, with: []) {
                follower.member.receivedLeaseResponse(request, status: 404, body: ByteSlice(), into: &follower.output)
            }
        }
        #expect(follower.responses().count { $0.contains("open-file limit") } == (limit == 43 ? 1 : 0))
    }

    @Test("a leader keeps the entries after a snapshot for its follower, up to a bound", arguments: [false, true])
    func keepsEntriesDuringSnapshotTransfer(exceedsBound: Bool) throws {
        var options = TestShell.options
        options.snapshotCount = 10
        options.keptEntries = 2
        options.catchUpBytes = 20_000
        let (group, leader, follower) = try ReadTests.three(options)
        func writeWithoutFollower(_ count: Int) {
            group.isolated = [follower.member.id.rawValue]
            for _ in 0..<count {
                leader.put("k", "v")
                group.runUntilIdle()
            }
            group.isolated = []
        }
        writeWithoutFollower(30)
        group.wait(milliseconds: 200)
        let offer = leader.offers.removeLast()

        // The transfer ends, but the follower is slow to restore the snapshot.
        let database = leader.shell.database(for: offer)
        writeWithoutFollower(exceedsBound ? 200 : 50)
        let kept = leader.member.raft.log.entries.count
        #expect((kept < 15) == exceedsBound, "a follower that needs a new snapshot mustn't keep the log growing")
        follower.receive(offer.message)
        follower.adopt(database, try #require(follower.restores.last))

        #expect(group.catchUp(follower, from: leader) == (exceedsBound ? 1 : 0))
        #expect(leader.responses().count { $0.contains("will need a new snapshot") } == (exceedsBound ? 1 : 0))
        #expect(follower.member.applied == leader.member.applied)
        #expect(leader.member.raft.log.entries.count < 15, "the entries are released afterwards")
    }

    @Test("the entries that a leader keeps for a dead follower are bounded in size", arguments: [false, true])
    func deadFollower(exceedsBound: Bool) throws {
        var options = TestShell.options
        options.keptBytes = 1_000
        options.catchUpBytes = 20_000
        let (group, leader, follower) = try ReadTests.three(options)
        group.isolated = [follower.member.id.rawValue]
        for _ in 0..<(exceedsBound ? 50 : 15) { leader.put("k", String(repeating: "v", count: 1_000)) }
        group.wait(milliseconds: 500)
        #expect(leader.member.raft.log.sizeBytes <= options.catchUpBytes)

        // The log outgrows the bound again while the snapshot is in transit, but its oldest entries aren't needed.
        group.isolated = []
        group.wait(milliseconds: 200)
        leader.put("k", String(repeating: "v", count: 2_000))
        group.wait(milliseconds: 300)
        #expect(!leader.responses().joined().contains("will need a new snapshot"))
        #expect(group.catchUp(follower, from: leader) == (exceedsBound ? 1 : 0))
        #expect(follower.member.applied == leader.member.applied)
    }

    @Test("a leader also keeps a follower's backlog of entries, unless the follower dies", arguments: [false, true])
    func keepsBacklogForLiveFollower(dies: Bool) throws {
        var options = TestShell.options
        options.snapshotCount = 10
        options.keptEntries = 20
        options.raft.maxMessageBytes = 1
        options.raft.maxInflightMessages = 2
        let (group, leader, follower) = try ReadTests.three(options)
        for round in 0..<50 {
            // The follower's disk finishes only one fsync, when it's already ten entries behind.
            follower.diskHangs = round != 10
            follower.syncLog()
            follower.diskHangs = true
            leader.put("k", "v")
            group.runUntilIdle()
        }
        if dies {
            group.isolated = [follower.member.id.rawValue]
            group.wait(milliseconds: 31_000)
        }
        group.isolated = []
        follower.diskHangs = false
        #expect(group.catchUp(follower, from: leader) == (dies ? 1 : 0))
    }

    /// How many renewals a follower ends up forwarding at once, given a constant backlog and a latency that can depend
    /// on that number. The follower doesn't know the lease, as if it hadn't applied the grant yet.
    private func renewalsInFlight(backlog: Int, latency: (Int) -> Int) throws -> Int {
        let (_, _, follower) = try ReadTests.three()
        var inFlight: [(request: RequestID, due: Int64)] = []
        for _ in 0..<backlog { follower.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 7)) }
        // Simulate two seconds in 10 ms steps. Each completed renewal is replaced with a new one.
        for _ in 0..<200 {
            follower.turn()
            for forward in exchange(&follower.leaseForwards, with: []) {
                inFlight.append((forward.request, follower.now + Int64(latency(inFlight.count))))
            }
            follower.turn(after: 10)
            for (request, due) in inFlight where due <= follower.now {
                follower.member.receivedLeaseResponse(request, status: 404, body: ByteSlice(), into: &follower.output)
                follower.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 7))
            }
            inFlight.removeAll { $0.due <= follower.now }
        }
        follower.turn()
        return inFlight.count + follower.leaseForwards.count
    }

    @Test("the renewals in flight grow with the round-trip time, but not without limit or on a saturated link")
    func renewalsInFlightScaleWithLatency() throws {
        // Latencies are in milliseconds. The number in flight starts at 32 and is capped at 512. In the last case,
        // latency grows with load, as on a saturated link.
        #expect(try renewalsInFlight(backlog: 1_000) { _ in 10 } == 32)
        #expect(try renewalsInFlight(backlog: 1_000) { _ in 100 } == 200)
        #expect(try renewalsInFlight(backlog: 2_000) { _ in 200 } == 512)
        #expect(try renewalsInFlight(backlog: 500) { max(50, 2 * $0) } < 100)
    }

    @Test("a few slow responses on a fast link don't make a follower open more connections")
    func latencySpike() throws {
        var sent = 0
        let inFlight = try renewalsInFlight(backlog: 300) { _ in
            sent += 1
            return (1_000..<1_004).contains(sent) ? 100 : 10
        }
        #expect(inFlight == 32)
    }

    @Test("renewals don't wait for the response of a leader that has been replaced")
    func renewalsAfterFailover() throws {
        let (group, leader, follower) = try ReadTests.three()
        leader.send(.leaseGrant, LeaseGrantRequest(ttl: 60, id: 7))
        group.runUntilIdle()
        for _ in 0..<40 { follower.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 7)) }
        follower.turn()
        follower.leaseForwards = []
        group.isolated = [leader.member.id.rawValue]
        _ = try group.elect()
        group.wait(milliseconds: 200)
        #expect(follower.responses().count { $0.hasSuffix("renewed, 60 s") } == 40)
    }
}
