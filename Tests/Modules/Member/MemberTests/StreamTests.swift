// StreamTests.swift: a range whose response consists of several messages (KV/RangeStream of etcd 3.7).

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Protobuf
import Testing

@Suite("Streamed ranges")
struct StreamTests {
    /// A member with 3,000 keys, and a request for all of them.
    private func streaming() throws -> (TestShell, RequestID) {
        let shell = try FirstStepsTests.ready()
        for number in 0..<3000 { shell.put("k\(number)", String(repeating: "x", count: 500)) }
        shell.runUntilIdle()
        _ = shell.responses()
        return (shell, shell.send(.rangeStream, RangeRequest(key: "k", rangeEnd: "l")))
    }

    @Test("a stream sends its next message only once the client has read the previous one")
    func sendsMessagesAsClientReads() throws {
        let (shell, request) = try streaming()
        shell.runUntilIdle()
        // Later changes are not visible to the stream.
        shell.send(.deleteRange, DeleteRangeRequest(key: "k", rangeEnd: "l"))
        for expected in 1...3 {
            shell.runUntilIdle()
            #expect(shell.parts.count == expected && shell.parts.allSatisfy { $0.request == request })
            shell.member.continueStream(request)
        }
        shell.runUntilIdle()
        let parts = try shell.parts.map { part in
            try RangeStreamResponse(decoding: part.message).rangeResponse ?? RangeResponse()
        }
        #expect(parts.allSatisfy { $0.header == nil && $0.count == 0 && !$0.kvs.isEmpty })
        let left = 3000 - parts.reduce(0) { $0 + $1.kvs.count }
        #expect(shell.responses().last == "#\(request.rawValue) last \(left) keys at 3001 of 3000")
    }

    @Test("a client that does not read cannot prevent a compaction forever")
    func stalledClientCannotBlockCompaction() throws {
        let (shell, request) = try streaming()
        shell.runUntilIdle()
        for number in 0..<3000 { shell.put("k\(number)", "new") }
        shell.runUntilIdle()
        shell.send(.compact, CompactionRequest(revision: shell.member.revision))
        shell.runUntilIdle()
        var isCompacting = shell.member.isCompacting
        #expect(isCompacting && shell.errors[request] == nil)
        // A compaction waits for a stream for the request timeout, which is 7 seconds.
        shell.wait(milliseconds: 8000)
        shell.runUntilIdle()
        isCompacting = shell.member.isCompacting
        #expect(!isCompacting && shell.errors[request] == .compacted)
    }

    @Test("a client that reads slowly cannot prevent a compaction for longer than one that does not read")
    func slowClientCannotBlockCompaction() throws {
        let (shell, request) = try streaming()
        shell.runUntilIdle()
        shell.put("k1", "new")
        shell.runUntilIdle()
        shell.send(.compact, CompactionRequest(revision: shell.member.revision))
        shell.runUntilIdle()
        shell.wait(milliseconds: 4000)
        shell.member.continueStream(request)
        shell.runUntilIdle()
        #expect(shell.parts.count == 2 && shell.errors[request] == nil)
        shell.wait(milliseconds: 5000)
        shell.runUntilIdle()
        let isCompacting = shell.member.isCompacting
        #expect(!isCompacting && shell.errors[request] == .compacted)
    }

    @Test(
        "a compaction aborts the stream that blocks it, but not a stream at a later revision",
        arguments: [false, true])
    func laterStream(isAnotherCompactionQueued: Bool) throws {
        let (shell, earlier) = try streaming()
        shell.runUntilIdle()
        shell.put("k1", "new")
        shell.runUntilIdle()
        let later = shell.send(.rangeStream, RangeRequest(key: "k", rangeEnd: "l"))
        shell.runUntilIdle()
        shell.send(.compact, CompactionRequest(revision: shell.member.revision))
        shell.runUntilIdle()
        shell.wait(milliseconds: 6000)
        if isAnotherCompactionQueued {
            shell.member.continueStream(later)
            shell.put("k1", "newer")
            shell.send(.compact, CompactionRequest(revision: shell.member.revision.next))
            shell.runUntilIdle()
        }
        shell.wait(milliseconds: 2000)
        shell.runUntilIdle()
        #expect(shell.errors[earlier] == .compacted && shell.errors[later] == nil)
    }

    @Test("a second compaction waits for a stream as long as the first one did, and the stream keeps its old values")
    func secondCompaction() throws {
        let (shell, first) = try streaming()
        func compact(afterWriting value: String) {
            shell.runUntilIdle()
            shell.put("k999", value)
            shell.runUntilIdle()
            shell.send(.compact, CompactionRequest(revision: shell.member.revision))
            shell.runUntilIdle()
        }
        compact(afterWriting: "old")
        shell.wait(milliseconds: 8000)
        shell.runUntilIdle()
        #expect(shell.errors[first] == .compacted)

        // The key k999 is the last one. It is read after the compaction, which would delete its old value.
        let second = shell.send(.rangeStream, RangeRequest(key: "k", rangeEnd: "l"))
        compact(afterWriting: "new")
        shell.wait(milliseconds: 6000)
        #expect(shell.errors[second] == nil)
        for _ in 0..<10 {
            shell.member.continueStream(second)
            shell.runUntilIdle()
        }
        let isCompacting = shell.member.isCompacting
        #expect(!isCompacting && shell.responses().last?.hasSuffix(" keys at 3002 of 3000") == true)
    }

    @Test("a cancelled stream releases its revision, and sorted or filtered results are rejected")
    func cancellationAndUnsupportedOptions() throws {
        let (shell, request) = try streaming()
        shell.runUntilIdle()
        shell.member.cancel(request)
        shell.send(.compact, CompactionRequest(revision: shell.member.revision))
        shell.runUntilIdle()
        let isCompacting = shell.member.isCompacting
        #expect(!isCompacting)
        let sorted = shell.send(.rangeStream, RangeRequest(key: "k", sortOrder: .descend))
        let filtered = shell.send(.rangeStream, RangeRequest(key: "k", minModRevision: 5))
        shell.execute()
        #expect(shell.errors[sorted] == .sortedStream && shell.errors[filtered] == .filteredStream)
    }
}
