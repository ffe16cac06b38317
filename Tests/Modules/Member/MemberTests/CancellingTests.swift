// CancellingTests.swift: a client that disconnects must not stall the member, even if it has sent a million requests.
//
// Each test lets a million requests of one kind wait, and cancels them one by one. It counts the slots that the member
// visits in its queues. If a queue were searched, the first test would visit 500,000 slots for each request.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Protobuf
import TestSupport
import Testing
import Work

@Suite("Cancelling a million waiting requests")
struct CancellingTests {
    /// Requests that stay queued in these tests, because there's no leader or no turn runs.
    enum Kind: CaseIterable {
        case put, read, lease, promotion, longRead

        var method: Member.Method {
            switch self {
            case .put: .put
            case .read, .longRead: .range
            case .lease: .leaseKeepAlive
            case .promotion: .memberPromote
            }
        }

        var message: ByteSlice {
            switch self {
            case .put: PutRequest(key: "a").encoded()
            case .read: RangeRequest(key: "a").encoded()
            case .longRead: RangeRequest(key: "a", rangeEnd: "z", serializable: true).encoded()
            case .lease: LeaseKeepAliveRequest(id: 7).encoded()
            case .promotion: MemberPromoteRequest(id: 7).encoded()
            }
        }
    }

    private static let count: UInt64 = 1_000_000

    /// A follower that knows no leader, with a few keys.
    private func leaderless() throws -> TestShell {
        var options = TestShell.options
        options.waitingRequests = .max
        options.work.slice = 1
        let (group, leader, follower) = try ReadTests.three(options)
        for key in ["a", "b", "c"] { leader.put(key, "1") }
        group.runUntilIdle()
        group.isolated = [follower.member.id.rawValue]
        for _ in 0..<100 where follower.member.leader != .none { group.wait(milliseconds: 100) }
        try #require(follower.member.leader == .none)
        _ = follower.responses()
        return follower
    }

    /// Sends a million requests with consecutive IDs, and checks that none is answered yet.
    private func send(_ kind: Kind, to shell: TestShell) throws {
        let message = kind.message
        for number in 1...Self.count {
            shell.member.request(kind.method, message.view, as: RequestID(rawValue: number), into: &shell.output)
        }
        withExtendedLifetime(message) {}
        try #require(shell.output.effects.isEmpty, "a request did not have to wait")
    }

    @Test(
        "cancelling a request takes constant time at either end of the queue", .needsOptimizer, arguments: Kind.allCases
    )
    func cancellingTakesConstantTime(_ kind: Kind) throws {
        let shell = try leaderless()
        try send(kind, to: shell)
        let before = shell.member.queueSteps
        for number in 1...Self.count / 2 {
            shell.member.cancel(RequestID(rawValue: number))
            shell.member.cancel(RequestID(rawValue: Self.count + 1 - number))
        }
        let steps = shell.member.queueSteps - before
        // A call about a lease is found in a dictionary, without any steps.
        let minimumSteps = kind == .lease ? 0 : Int(Self.count)
        #expect(steps >= minimumSteps && steps <= 4 * Int(Self.count), "\(steps) slots were visited")
        shell.turn()
        #expect(shell.responses() == [])
    }

    @Test("at most 256 hashes or defragmentations can wait", arguments: [Member.Method.hash, .defragment])
    func limitsQueuedMaintenanceRequests(_ method: Member.Method) throws {
        let shell = try leaderless()
        for number: UInt64 in 1...300 {
            shell.member.request(method, ByteView(), as: RequestID(rawValue: number), into: &shell.output)
            if number <= 256 { shell.member.cancel(RequestID(rawValue: number)) }
        }
        shell.runUntilIdle()
        // Canceling doesn't free these slots right away, so the last 300 - 256 requests are rejected.
        #expect(Array(shell.errors.values) == Array(repeating: .tooManyRequests, count: 44))
    }

    @Test("renewals time out within the budget of each turn", .needsOptimizer)
    func expireRenewals() throws {
        let shell = try leaderless()
        try send(.lease, to: shell)
        // Jump past the 7-second request timeout.
        shell.member.advance(toMilliseconds: shell.now + 8000, into: &shell.output)
        var counts: [Int] = []
        while shell.hasWork {
            shell.member.finishTurn(into: &shell.output)
            counts.append(shell.output.effects.count { if case .reject = $0 { true } else { false } })
            shell.output.removeAll()
        }
        #expect(counts.reduce(0, +) == Int(Self.count) && counts.max() == shell.member.options.work.turn)
    }

    @Test(
        "requests time out a slice at a time, at a constant cost each", .needsOptimizer,
        arguments: [Kind.put, .promotion])
    func timeoutsTakeConstantTime(_ kind: Kind) throws {
        let shell = try leaderless()
        try send(kind, to: shell)
        let before = shell.member.queueSteps
        shell.now += 8000
        let slice = shell.member.options.work.slice
        for turn in 1...Int(Self.count) / slice {
            shell.member.advance(toMilliseconds: shell.now, into: &shell.output)
            try #require(shell.output.effects.count == slice * turn)
        }
        let steps = shell.member.queueSteps - before
        #expect(steps >= Int(Self.count) && steps <= 4 * Int(Self.count), "\(steps) slots were visited")
    }
}
