// MemberBenchmarkTests.swift: the CPU time that requests need in the member, without sockets and disks.

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Foundation
import Identifiers
import MVCC
import Member
import Membership
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import TestSupport
import Testing

@Suite("CPU time of requests", .serialized)
struct MemberBenchmarkTests {
    private static let isFull = benchmarksAreFull

    /// Sends `count` puts, `batch` of them in each turn. Returns a digest of the responses.
    private func put(_ shell: TestShell, count: Int, batch: Int, keys: Int) -> Int {
        var digest = 0
        var requests: [ByteSlice] = []
        let value = ByteSlice([UInt8](repeating: 0x76, count: 256))
        for number in 0..<min(keys, count) {
            // The offset gives all keys the same length, and the prime stride scatters the writes.
            let key = ByteSlice(utf8: "key-\(100_000_000_000 + (number &* 7919) % keys)")
            requests.append(PutRequest(key: key, value: value).encoded())
        }
        var sent = 0
        var pageTransactions: [UInt64] = []
        while sent < count {
            // One turn proposes the batch. After the simulated fsync, a second turn applies it and replies.
            for _ in 0..<min(batch, count - sent) {
                shell.member.request(
                    .put, requests[sent % requests.count].view, as: RequestID(rawValue: UInt64(sent)),
                    into: &shell.output)
                sent += 1
            }
            shell.member.finishTurn(into: &shell.output)
            var ticket = Raft.Ticket.zero
            digest &+= drain(shell, &ticket, &pageTransactions)
            shell.member.logDurable(ticket, into: &shell.output)
            shell.now += 1
            shell.member.advance(toMilliseconds: shell.now, into: &shell.output)
            shell.member.finishTurn(into: &shell.output)
            digest &+= drain(shell, &ticket, &pageTransactions)
            for transaction in pageTransactions { shell.member.pagesDurable(transaction, into: &shell.output) }
            pageTransactions.removeAll(keepingCapacity: true)
        }
        return digest
    }

    /// Consumes the member's effects, recording the WAL ticket and page transactions to report as durable. Returns the
    /// total size of the replies.
    private func drain(_ shell: TestShell, _ ticket: inout Raft.Ticket, _ pageTransactions: inout [UInt64]) -> Int {
        var digest = 0
        for effect in shell.output.effects {
            switch effect {
            case .persist(let write): ticket = max(ticket, write.ticket)
            case .reply(_, _, let count): digest &+= count
            case .pages(let batch):
                shell.disks.write(batch)
                pageTransactions.append(batch.transaction)
            default: break
            }
        }
        shell.output.removeAll()
        return digest
    }

    @Test("bench: puts of 256 bytes", arguments: [1, 16, 256])
    func benchmarkPuts(batch: Int) throws {
        let shell = try FirstStepsTests.ready()
        let rounds = Self.isFull ? 200_000 : 500
        var digest = 0
        let warmUpDigest = put(shell, count: rounds / 10 + batch, batch: batch, keys: 100_000)
        let nanoseconds =
            Self.cpuNanoseconds { digest = put(shell, count: rounds, batch: batch, keys: 100_000) } / rounds
        #expect(digest > 0 && warmUpDigest > 0)
        if Self.isFull { print("puts, \(batch) a turn: \(nanoseconds) ns of CPU each; digest \(digest)") }
    }

    @Test("bench: reads of one key", arguments: [true, false])
    func benchmarkReads(serializable: Bool) throws {
        let shell = try FirstStepsTests.ready()
        let keys = Self.isFull ? 100_000 : 100
        _ = put(shell, count: keys, batch: 256, keys: keys)
        shell.runUntilIdle()
        shell.output.removeAll()
        let rounds = Self.isFull ? 2_000_000 : 500
        let requests = (0..<keys).map { number in
            RangeRequest(
                key: ByteSlice(utf8: "key-\(100_000_000_000 + number)"), serializable: serializable
            ).encoded()
        }
        var digest = 0
        let nanoseconds = Self.cpuNanoseconds {
            for round in 0..<rounds {
                shell.member.request(
                    .range, requests[(round &* 7919) % keys].view, as: RequestID(rawValue: 1), into: &shell.output)
                // End the turn after every 16 reads.
                if round % 16 == 15 {
                    digest &+= shell.output.bytes.count
                    shell.member.finishTurn(into: &shell.output)
                    shell.output.removeAll()
                }
            }
        }
        #expect(digest > 0)
        if Self.isFull {
            let kind = serializable ? "serializable" : "linearizable"
            print("\(kind) reads: \(nanoseconds / rounds) ns of CPU each; digest \(digest)")
        }
    }

    /// The CPU time that `body` takes, in nanoseconds. Unlike elapsed time, it does not depend on other processes.
    private static func cpuNanoseconds(_ body: () -> Void) -> Int {
        let start = clock()
        body()
        return Int(clock() - start) * (1_000_000_000 / Int(CLOCKS_PER_SEC))
    }
}
