// FirstStepsTests.swift: a cluster with one member: its first start, and its responses to clients.

import Apply
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Membership
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import Testing

@Suite("One member")
struct FirstStepsTests {
    /// Starts a member and waits until it is ready for clients.
    static func ready(_ options: Member.Options = TestShell.options) throws -> TestShell {
        let shell = try TestShell(MemoryDisks(initialMembers: 1), options: options)
        shell.runUntilIdle()
        #expect(shell.responses() == ["ready"])
        return shell
    }

    @Test("on its first start, a member elects itself, publishes its name and version, and becomes ready")
    func firstStart() throws {
        let shell = try TestShell(MemoryDisks(initialMembers: 1))
        // It has voted for itself, but the vote does not count before it is on disk.
        #expect(!shell.isLeader)
        #expect(shell.responses() == [])
        shell.get("a")
        #expect(shell.responses() == ["#1 rejected: etcdserver: not capable"])
        shell.runUntilIdle()
        #expect(shell.isLeader && shell.member.term == 2)
        #expect(shell.responses() == ["ready"])
        // The log has the same entries as etcd's: the member, the term's first entry, its name, the version.
        let entries = shell.disks.entries
        #expect(entries.map(\.index) == [1, 2, 3, 4])
        #expect(entries.map(\.type) == [.confChange, .normal, .normal, .normal])
        #expect(entries[1].data.isEmpty)
        let name = try V2Request(decoding: entries[2].data)
        let version = try V2Request(decoding: entries[3].data)
        #expect(name.path == "/0/members/1/attributes")
        #expect(name.val == #"{"name":"m1","clientURLs":["http://127.0.0.1:2379"]}"#)
        #expect(version.path == "/0/version" && version.val == "3.5.0")
    }

    @Test("while its own vote is not durable, a member does not start a second campaign")
    func slowFirstVote() throws {
        let shell = try TestShell(MemoryDisks(initialMembers: 1))
        shell.wait(milliseconds: 5000)
        #expect(shell.writes.count == 1)
        shell.runUntilIdle()
        #expect(shell.isLeader && shell.member.term.rawValue == 2)
    }

    @Test("a new database contains the auth revision, as in etcd")
    func storesInitialAuthRevision() throws {
        let shell = try FirstStepsTests.ready()
        let key: ByteSlice = "authRevision"
        let one: ByteSlice = [0, 0, 0, 0, 0, 0, 0, 1]
        #expect(try shell.member.state.backend.get(key.view, in: .auth) == one.view)
    }

    @Test("put, range, txn, delete and compact requests return the expected results and revisions")
    func servesKeyValueRequests() throws {
        let shell = try Self.ready()
        shell.put("a", "1")
        shell.put("b", "2")
        #expect(shell.responses() == [], "no response is sent before the log is on disk")
        shell.runUntilIdle()
        #expect(shell.responses() == ["#1 put at 2", "#2 put at 3"])

        shell.get("a")
        shell.get("a", end: "c", serializable: true)
        #expect(shell.responses() == ["#3 [a=1] at 3", "#4 [a=1 b=2] at 3"], "a cluster of one serves reads at once")

        let isOne = Compare(key: "a", targetUnion: .value("1"))
        var equal = isOne
        equal.target = .value
        let put = RequestOp(request: .requestPut(PutRequest(key: "c", value: "3")))
        let get = RequestOp(request: .requestRange(RangeRequest(key: "a")))
        shell.send(.txn, TxnRequest(compare: [equal], success: [put, get], failure: []))
        shell.send(.txn, TxnRequest(compare: [equal], success: [get], failure: [get]))
        #expect(shell.responses() == ["#6 txn yes, 1 at 3"], "a transaction that only reads is a read")
        shell.send(.deleteRange, DeleteRangeRequest(key: "a", rangeEnd: "c"))
        shell.runUntilIdle()
        #expect(shell.responses() == ["#5 txn yes, 2 at 4", "#7 deleted 2 at 5"])

        shell.send(.compact, CompactionRequest(revision: 4))
        shell.runUntilIdle()
        shell.send(.range, RangeRequest(key: "a", revision: 3))
        shell.send(.range, RangeRequest(key: "a", revision: 4))
        shell.send(.range, RangeRequest(key: "a", revision: 9))
        #expect(
            shell.responses() == [
                "#8 compacted, at 5",
                "#9 rejected: etcdserver: mvcc: required revision has been compacted",
                "#10 [a=1] at 5",
                "#11 rejected: etcdserver: mvcc: required revision is a future revision",
            ])
    }

    @Test("a physical compaction returns when the removed history is gone from the file")
    func physicalCompaction() throws {
        let shell = try Self.ready()
        for _ in 0..<5 { shell.put("a", "1") }
        shell.runUntilIdle()
        _ = shell.responses()
        shell.send(.compact, CompactionRequest(revision: 5, physical: true))
        shell.turn()
        shell.syncLog()
        for _ in 0..<5 { shell.turn() }
        #expect(shell.responses() == [], "the history is removed, but the removal is not on disk yet")
        #expect(!shell.batches.isEmpty)
        shell.syncPages()
        #expect(shell.responses() == ["#6 compacted, at 6"])
    }

    @Test("invalid requests get the same errors as in etcd")
    func rejectsInvalidRequests() throws {
        var options = TestShell.options
        options.requestLimitBytes = 200
        options.txnOperations = 2
        let shell = try Self.ready(options)
        shell.put("", "1")
        shell.send(.put, PutRequest(key: "a", value: "1", ignoreValue: true))
        shell.get("")
        shell.put("a", String(repeating: "x", count: 200))
        let get = RequestOp(request: .requestRange(RangeRequest(key: "a")))
        shell.send(.txn, TxnRequest(compare: [], success: [get, get, get], failure: []))
        shell.send(.alarm, AlarmRequest(action: .activate, alarm: .unrecognized(9)))
        // Field 1 claims five bytes, but only one follows.
        let broken = ByteSlice([0x0a, 0x05, 0x61])
        shell.member.request(.put, broken.view, as: RequestID(rawValue: 77), into: &shell.output)
        #expect(
            shell.responses() == [
                "#1 rejected: etcdserver: key is not provided", "#2 rejected: etcdserver: value is provided",
                "#3 rejected: etcdserver: key is not provided", "#4 rejected: etcdserver: request is too large",
                "#5 rejected: etcdserver: too many operations in txn request",
                "#6 rejected: etcdserver: unknown alarm action or type",
                "#77 malformed: at byte 1, in field 1: the input ends in the middle of the value",
            ])
        // These requests are rejected when they are applied. They change nothing.
        shell.send(.put, PutRequest(key: "a", lease: 7))
        shell.send(.put, PutRequest(key: "nothing", ignoreLease: true))
        shell.runUntilIdle()
        #expect(
            shell.responses() == [
                "#7 rejected: etcdserver: requested lease not found", "#8 rejected: etcdserver: key not found",
            ])
        #expect(shell.member.revision == 1)
    }

    @Test("a command that would stop every member is never proposed")
    func unsupportedCommand() throws {
        let shell = try Self.ready()
        shell.send(.command(.unrecognized), StatusRequest())
        shell.runUntilIdle()
        #expect(shell.responses() == ["#1 unimplemented"])
    }

    @Test("the metrics count applied commands by kind and outcome")
    func appliedCounts() throws {
        let shell = try Self.ready()
        shell.put("a", "1")
        shell.put("a", "2")
        shell.send(.put, PutRequest(key: "a", lease: 7))
        shell.send(.deleteRange, DeleteRangeRequest(key: "a"))
        shell.turn()
        try shell.shell.finish(shell.shell.backlog)
        let counts = shell.output.applied.map { "\($0.count) \($0.name)\($0.isRejected ? " rejected" : "")" }
        #expect(counts == ["2 put", "1 put rejected", "1 deleteRange"])
    }

    @Test("the size limit for requests is exact")
    func enforcesExactSizeLimit() throws {
        var options = TestShell.options
        options.requestLimitBytes = 1000
        let shell = try Self.ready(options)
        // Besides the value, an entry contains the key, tags, lengths, and a request number of about nine bytes.
        var accepted = 0
        for count in 940...1000 {
            shell.put("k", String(repeating: "v", count: count))
            shell.runUntilIdle()
            if shell.responses().first?.contains("put at") == true { accepted = max(accepted, count) }
        }
        #expect((shell.disks.entries.map(\.data.count).max() ?? 0) == 1000, "the largest entry is as large as allowed")
        #expect((940..<1000).contains(accepted))
    }

    @Test("a 3.5 cluster validates downgrade requests, but enabling a downgrade is unimplemented")
    func validatesButCannotEnableDowngrade() throws {
        let shell = try Self.ready()
        shell.send(.downgrade, DowngradeRequest(action: .validate, version: "3.4"))
        shell.send(.downgrade, DowngradeRequest(action: .enable, version: "3.4"))
        shell.send(.downgrade, DowngradeRequest(action: .enable, version: "3.3"))
        shell.send(.downgrade, DowngradeRequest(action: .cancel))
        #expect(
            shell.responses() == [
                "#1 a downgrade of 3.5.0 is possible", "#2 unimplemented",
                "#3 rejected: etcdserver: invalid downgrade target version",
                "#4 rejected: etcdserver: no inflight downgrade job",
            ])
    }

    @Test("a member answers status, member list, hash and alarm requests")
    func servesMaintenanceRequests() throws {
        let shell = try Self.ready()
        shell.put("a", "1")
        shell.runUntilIdle()
        _ = shell.responses()
        shell.send(.status, StatusRequest())
        shell.send(.memberList, MemberListRequest(linearizable: true))
        #expect(shell.responses() == ["#2 status leader=1 index=5 applied=5 errors=[]", "#3 members m1"])
        shell.send(.hash, HashRequest())
        shell.send(.hashKV, HashKVRequest())
        shell.send(.alarm, AlarmRequest())
        shell.runUntilIdle()
        let replies = shell.responses().sorted()
        #expect(replies.count == 3)
        #expect(replies[0] == "#4 hash true" && replies[2] == "#6 alarms []")
        #expect(replies[1].hasPrefix("#5 hashKV ") && replies[1].hasSuffix("compacted -1"))
    }

    @Test("puts in the same turn share one WAL write, and get their responses in order")
    func batchesWritesOfOneTurn() throws {
        let shell = try Self.ready()
        let before = shell.counts["persist"] ?? 0
        for number in 0..<256 { shell.put("k\(number)", "v") }
        shell.turn()
        #expect(shell.writes.count == 1 && shell.writes[0].entries.count == 256)
        shell.runUntilIdle()
        #expect(shell.responses() == (0..<256).map { "#\($0 + 1) put at \($0 + 2)" })
        // The entries take one WAL write. Any others only record the commit index, which needs no fsync.
        #expect((shell.counts["persist"] ?? 0) - before <= 3)
    }

    @Test("a cancelled call gets no response, but its proposed write is still applied")
    func cancelledWriteIsStillApplied() throws {
        let shell = try Self.ready()
        let canceled = shell.put("a", "1")
        shell.put("b", "2")
        shell.turn()
        shell.member.cancel(canceled)
        shell.runUntilIdle()
        #expect(shell.responses() == ["#2 put at 3"])
        shell.get("a")
        #expect(shell.responses() == ["#3 [a=1] at 3"])
    }
}
