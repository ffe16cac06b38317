// LongReadTests.swift: large responses are sent as fast as the client reads them, using little memory.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import MemoryShell
import Protobuf
import Testing

@Suite("Long reads")
struct LongReadTests {
    private let all = RangeRequest(key: "k", rangeEnd: "l")

    /// A member with 15 values of 200 KB, whose clients read only when the test says so.
    private func filled() throws -> TestShell {
        let shell = try FirstStepsTests.ready()
        for number in 0..<15 { shell.put("k\(number)", String(repeating: "x", count: 200_000)) }
        shell.runUntilIdle()
        shell.readsPieces = false
        return shell
    }

    private func compact(_ shell: TestShell) {
        shell.put("k9", "new")
        shell.runUntilIdle()
        shell.send(.compact, CompactionRequest(revision: shell.member.revision))
        shell.runUntilIdle()
    }

    @Test("many gets of a large value copy nothing until their clients are ready")
    func largeValues() throws {
        let shell = try filled()
        let requests = (0..<600).map { _ in shell.send(.range, RangeRequest(key: "k1")) }
        let copied = shell.output.bytes.count
        shell.runUntilIdle()
        let held = shell.member.bytesForClients
        // The member only holds each request's key, not the value.
        #expect(copied == 0 && held == 600 * "k1".count && requests.allSatisfy { shell.pieces[$0] == [] })
    }

    @Test("a long range holds no key-value pairs while its size is computed, so several fit in little memory")
    func sizingHoldsNoKeyValues() throws {
        var options = TestShell.options
        options.readBytes = 200_000
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options)
        shell.runUntilIdle()
        for number in 0..<2500 { shell.put("k\(number)", String(repeating: "x", count: 400)) }
        shell.runUntilIdle()
        shell.readsPieces = false
        let requests = (0..<4).map { _ in shell.send(.range, all) }
        shell.runUntilIdle()
        #expect(shell.errors.isEmpty && requests.allSatisfy { shell.pieces[$0] == [] })
    }

    @Test("a transaction's ranges count toward the memory limit, even if they match no keys")
    func emptyRangesCountTowardMemory() throws {
        var options = TestShell.options
        options.readBytes = 200_000
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options)
        shell.runUntilIdle()
        shell.put("large", String(repeating: "x", count: 200_000))
        shell.runUntilIdle()
        shell.readsPieces = false
        let keys: [ByteSlice] = ["large"] + (0..<100).map { _ in "none" }
        let request = TxnRequest(success: keys.map { RequestOp(request: .requestRange(RangeRequest(key: $0))) })
        for _ in 0..<10 { shell.send(.txn, request) }
        shell.runUntilIdle()
        // The memory limit has room for three of the ten transactions.
        #expect(shell.pieces.count == 3 && shell.errors.values.count { $0 == .tooManyRequests } == 7)
        // The connection that holds the memory loses one of its reads to another client.
        let other = shell.send(.txn, request, over: ClientConnection(number: 1, hasFewRequests: true))
        shell.runUntilIdle()
        #expect(shell.errors[other] == nil && shell.errors.count > 7)
    }

    @Test("a read that needs over half of the memory can't evict another client's")
    func oversizedReadEvictsNothing() throws {
        var options = TestShell.options
        options.readBytes = 100_000
        let shell = try FirstStepsTests.ready(options)
        shell.put("large", String(repeating: "x", count: 200_000))
        shell.runUntilIdle()
        shell.readsPieces = false
        let keys: [ByteSlice] = ["large"] + (0..<100).map { _ in "none" }
        let request = TxnRequest(success: keys.map { RequestOp(request: .requestRange(RangeRequest(key: $0))) })
        let first = shell.send(.txn, request)
        let second = shell.send(.txn, request, over: ClientConnection(number: 1, hasFewRequests: true))
        shell.runUntilIdle()
        #expect(shell.errors == [second: .tooManyRequests])

        shell.member.cancel(first)
        #expect(shell.member.violatedInvariant == nil, "a read that has ended must leave nothing behind")
    }

    @Test("a client gets one piece at a time, however often it says that it's ready")
    func onePiece() throws {
        let shell = try filled()
        let request = shell.send(.range, all)
        shell.runUntilIdle()
        for _ in 0..<3 { shell.member.continueStream(request) }
        shell.runUntilIdle()
        #expect(shell.counts["piece"] == 1)
    }

    @Test("a compaction doesn't abort a stream that's waiting for the member rather than for its client")
    func runningStream() throws {
        let shell = try filled()
        let request = shell.send(.rangeStream, all)
        compact(shell)
        shell.wait(milliseconds: 7000)
        shell.member.continueStream(request)
        shell.wait(milliseconds: 100)
        #expect(shell.errors.isEmpty)
    }

    @Test("a client that stops reading times out after about a minute, or sooner if it blocks a compaction")
    func stalledClientTimesOut() throws {
        let shell = try filled()
        let first = shell.send(.range, all)
        shell.runUntilIdle()
        shell.member.continueStream(first)
        compact(shell)
        let second = shell.send(.range, all)
        shell.runUntilIdle()
        #expect(shell.pieces[first].map { (1..<1_000_000).contains($0.count) } == true && shell.errors.isEmpty)
        // The first read blocks the compaction, so it only gets the 7-second request timeout.
        shell.wait(milliseconds: 8000)
        shell.runUntilIdle()
        let isCompacting = shell.member.isCompacting
        #expect(!isCompacting && shell.errors == [first: .timeout])
        shell.wait(milliseconds: 63_000)
        #expect(shell.errors[second] == .timeout)
    }

    @Test("a compaction waits for a client that reads slowly")
    func compactionWaitsForSlowClient() throws {
        let shell = try filled()
        let request = shell.send(.range, all)
        compact(shell)
        var pieces = 0
        while shell.pieces[request] != nil, pieces < 10 {
            shell.wait(milliseconds: 5000)
            shell.member.continueStream(request)
            shell.runUntilIdle()
            pieces += 1
        }
        let isCompacting = shell.member.isCompacting
        #expect((4..<10).contains(pieces) && shell.errors.isEmpty && !isCompacting)
    }

    @Test("the keys that a stream holds for sorting count toward the memory limit")
    func sortedStreams() throws {
        var options = TestShell.options
        options.readBytes = 2_000_000
        let shell = try FirstStepsTests.ready(options)
        for number in 0..<4000 { shell.put("k\(number)", String(repeating: "x", count: 200)) }
        shell.runUntilIdle()
        for _ in 0..<20 { shell.send(.rangeStream, RangeRequest(key: "k", rangeEnd: "l", sortTarget: .mod)) }
        shell.runUntilIdle()
        let held = shell.member.bytesForClients ?? 0
        let unread = 20 - shell.errors.count
        // Each stream that was accepted must be charged at least 32 bytes for each of its 4,000 keys.
        #expect((1..<20).contains(unread) && (unread * 4000 * 32...options.readBytes).contains(held))
    }

    @Test("a write's response is charged to the connection that sent the write")
    func chargesResponseToWritersConnection() throws {
        var options = TestShell.options
        options.readBytes = 200_000
        let shell = try FirstStepsTests.ready(options)
        shell.put("large", String(repeating: "x", count: 200_000))
        shell.runUntilIdle()
        shell.readsPieces = false
        let keys: [ByteSlice] = ["large"] + (0..<100).map { _ in "none" }
        var request = TxnRequest(success: keys.map { RequestOp(request: .requestRange(RangeRequest(key: $0))) })
        for _ in 0..<3 { shell.send(.txn, request) }
        request.success.append(RequestOp(request: .requestPut(PutRequest(key: "a"))))
        let write = shell.send(.txn, request, over: ClientConnection(number: 1, hasFewRequests: true))
        shell.get("a")
        shell.runUntilIdle()
        #expect(shell.errors[write] == nil && shell.errors.count == 1)
    }

    @Test("over the memory limit, a sorted read is rejected, but a write that was applied reports a timeout")
    func sortedRangesOverMemoryLimit() throws {
        var options = TestShell.options
        options.readBytes = 400_000
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options)
        shell.runUntilIdle()
        for number in 0..<4000 { shell.put("k\(number)", "v") }
        shell.runUntilIdle()
        let range = RangeRequest(key: "k", rangeEnd: "l", sortOrder: .descend, sortTarget: .mod)
        let write = TxnRequest(success: [
            RequestOp(request: .requestPut(PutRequest(key: "a"))), RequestOp(request: .requestRange(range)),
        ])
        for error in [APIError.tooManyRequests, .timeout] {
            shell.errors = [:]
            for _ in 0..<10 { _ = error == .timeout ? shell.send(.txn, write) : shell.send(.range, range) }
            shell.runUntilIdle()
            let held = shell.member.bytesForClients
            #expect(
                (1..<10).contains(shell.errors.count) && shell.errors.values.allSatisfy { $0 == error } && held == 0)
        }
    }
}
