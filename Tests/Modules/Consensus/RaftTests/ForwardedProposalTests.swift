// ForwardedProposalTests.swift: a command that a `RaftNode` follower forwards is applied at most once.

import Raft
import Testing

@Suite("Forwarded proposals")
struct ForwardedProposalTests {
    /// Proposes commands on a follower and intercepts the messages that forward them.
    private func forward(_ letters: String, from follower: NodeHost) throws -> [NodeMessage] {
        try follower.propose(letters)
        return follower.run()
    }

    @Test("proposals that arrive out of order and twice are each applied once")
    func appliesDuplicatesOnce() throws {
        let cluster = try NodeCluster()
        let proposals = try forward("ab", from: cluster[2]) + forward("c", from: cluster[3])
        try cluster.settle(delivering: proposals.reversed() + proposals)
        #expect(cluster[1].state == "cba")
    }

    @Test("a leader drops a proposal from an earlier term, since it may already be in the log")
    func dropsProposalFromEarlierTerm() throws {
        let cluster = try NodeCluster()
        let proposal = try forward("a", from: cluster[2])
        try cluster.settle(delivering: proposal)
        try cluster[1].restart()
        try cluster.elect(1)
        try cluster.settle(delivering: proposal)
        try cluster.write("b", at: 2)
        #expect(cluster[1].state == "ab")
    }

    @Test("a leader forgets the sequence numbers it saw in an earlier term")
    func newTermResetsSequenceNumbers() throws {
        // A stray proposal from another cluster has the number that our node 2 will use next.
        let stray = try forward("x", from: NodeCluster()[2])
        let cluster = try NodeCluster()
        try cluster.settle(delivering: stray)
        // Re-electing node 1 starts a new term.
        try cluster.elect(1)
        try cluster.write("a", at: 2)
        #expect(cluster[1].state.hasSuffix("a"), "a must not be mistaken for a duplicate of x")
    }

    @Test("a follower never passes on another node's proposal")
    func noSecondHop() throws {
        // Only a cluster that node 2 leads can produce a proposal addressed to it.
        let stray = try forward("x", from: NodeCluster(leader: 2)[3])
        let cluster = try NodeCluster()
        try cluster.settle(delivering: stray)
        try cluster.write("a", at: 3)
        #expect(cluster[1].state == "a", "x must not use up the sequence number of node 3's real proposal")
    }

    @Test("a restarted follower's proposals aren't mistaken for duplicates")
    func restartedFollower() throws {
        // The follower crashes the moment its first proposal is on the network.
        let cluster = try NodeCluster()
        try cluster[2].propose("a")
        let proposal = cluster[2].run(untilSent: 1)
        try cluster[2].restart()
        try cluster.settle(delivering: proposal)
        try cluster.write("b", at: 2)
        #expect(cluster[1].state == "ab")
    }

    @Test("forwarding doesn't cost an fsync per proposal")
    func forwardedProposalsShareFsync() throws {
        let follower = try NodeCluster()[2]
        let expected = follower.fsyncs + 1
        for letter in ["a", "b", "c"] { _ = try forward(letter, from: follower) }
        #expect(follower.fsyncs == expected)
    }

    @Test("the leader's memory is bounded, so it drops proposals that are too old to check")
    func dropsProposalsOutsideWindow() throws {
        let cluster = try NodeCluster(founders: 2)
        let applied = try forward("a", from: cluster[2])
        let veryLate = try forward("b", from: cluster[2])
        // Each dot is one proposal. Over 8,000 follow b, but only 4,095 follow c.
        let filler = String(repeating: ".", count: 4095)
        var traffic = try forward(filler + ".", from: cluster[2])
        let late = try forward("c", from: cluster[2])
        traffic += try forward(filler, from: cluster[2])
        try cluster.settle(delivering: Array([applied, traffic, applied, veryLate, late].joined()))
        let letters = cluster[1].state.filter { $0 != "." }
        #expect(letters == "ac", "a must not run twice, b is past the window, and c is just inside it")
    }
}
