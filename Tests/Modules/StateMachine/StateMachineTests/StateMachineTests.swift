// StateMachineTests.swift: commands applied to a database in memory, without Raft and without clients.

import Apply
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf
import RaftMessages
import Testing
import Trace
import Work

@Suite("State machine")
struct StateMachineTests {
    /// A database in memory that loses uncommitted changes when it is opened again.
    final class Rig {
        let image = StableBytes(zeros: 1 << 20)
        var length = 0
        var state: StateMachine
        /// The log index of the last command. Tests set it to replay an index, or after applying a hand-built entry.
        var lastIndex: UInt64 = 0
        /// The estimate for the last command.
        var cost = Budget.unlimited
        /// The encoded response to the last command.
        var response = ByteSlice()

        init() throws {
            let file = BoltFile.newFile(pageSize: 4096)
            image.write(file.view, at: 0)
            length = file.count
            state = try Self.open(image, length)
        }

        static func open(_ image: StableBytes, _ length: Int) throws -> StateMachine {
            let backend = try Backend(try BoltFile(simulated: image, fileLength: length))
            let members = Membership(clusterID: 1, ownID: 1)
            return try StateMachine(restoring: backend, membership: members, seeds: .fixed, trace: .off)
        }

        /// Writes the backend's open batch to `image`, so that it survives `reopen`.
        func commit() throws {
            guard let batch = try state.backend.commit() else { return }
            if let fileLength = batch.fileLength { length = fileLength }
            for write in batch.pages { image.write(write.bytes, at: write.offset) }
            image.write(batch.meta.view, at: batch.metaOffset)
            state.backend.becameDurable(batch.transaction)
        }

        func reopen() throws { state = try Self.open(image, length) }

        /// Returns "applied", "repeated" if the database already has the entry, or the error message of a rejection.
        func apply(_ entry: Entry) throws -> String {
            var bytes = ByteBuffer()
            let command = try Command(entry)
            cost = .unlimited
            try state.estimate(command, &cost)
            let outcome = try state.apply(command, header: HeaderFields(), into: &bytes)
            response = bytes.slice()
            if case .applied = outcome { return "applied" }
            let count = bytes.count
            guard case .rejected(let error) = outcome else { return "\(outcome)" }
            #expect(count == 0)
            return "\(error.text)"
        }

        func apply(
            _ command: InternalRaftRequest.Command, by user: String = "", at authRevision: UInt64 = 0
        ) throws -> String {
            lastIndex += 1
            let header = RequestHeader(id: lastIndex, username: user, authRevision: authRevision)
            return try apply(
                Entry(
                    term: 1, index: LogIndex(rawValue: lastIndex),
                    data: InternalRaftRequest(command: command, header: header).encoded()))
        }
    }

    /// The log entry that adds member `id` as a voter.
    private static func add(_ id: UInt64, at index: UInt64) -> Entry {
        let peer = ClusterPeer(id: MemberID(rawValue: id), peerURLs: ["http://127.0.0.1:\(id)"])
        let change = ConfChange(type: .addNode, nodeID: peer.id, context: peer.json)
        return Entry(type: .confChange, term: 1, index: LogIndex(rawValue: index), data: change.encoded())
    }

    @Test("StateMachine-1: replaying entries that the database contains only rebuilds the in-memory membership")
    func replayOnlyRebuildsMembership() throws {
        let rig = try Rig()
        let change = Self.add(1, at: 1)
        #expect(try rig.apply(change) == "applied")
        rig.lastIndex = 1
        #expect(try rig.apply(.put(PutRequest(key: "a", value: "1"))) == "applied")
        try rig.commit()
        #expect(try rig.apply(.put(PutRequest(key: "a", value: "2"))) == "applied")
        #expect(rig.state.store.revision == 3)

        try rig.reopen()
        #expect(rig.state.store.revision == 2 && rig.state.membership.peers.isEmpty)
        #expect(try rig.apply(change) == "applied")
        #expect(rig.state.membership.peers.map(\.id) == [1])
        rig.lastIndex = 1
        #expect(try rig.apply(.put(PutRequest(key: "a", value: "1"))) == "repeated")
        #expect(try rig.apply(.put(PutRequest(key: "a", value: "2"))) == "applied")
        #expect(rig.state.store.revision == 3 && rig.state.backend.applied.index == 3)
    }

    @Test("replay gives the same members, version and revision, however much of the log the database had")
    func replayConvergesFromAnyPrefix() throws {
        var old = V2Request()
        old.method = "PUT"
        old.path = "/0/members/1/attributes"
        old.val = #"{"name":"m1","clientURLs":["http://c:1"]}"#
        let new = ClusterMemberAttrSetRequest(
            memberID: 2, memberAttributes: MemberAttributes(name: "m2", clientURLs: ["http://c:2"]))
        let commands: [InternalRaftRequest.Command] = [
            .v2(old), .clusterMemberAttrSet(new), .put(PutRequest(key: "a", value: "1")),
            .clusterVersionSet(ClusterVersionSetRequest(ver: "3.5.0")), .put(PutRequest(key: "a", value: "2")),
        ]
        let entries =
            [Self.add(1, at: 1), Self.add(2, at: 2)]
            + commands.enumerated().map { offset, command in
                let index = UInt64(offset + 3)
                let request = InternalRaftRequest(command: command, header: RequestHeader(id: index))
                return Entry(term: 1, index: LogIndex(rawValue: index), data: request.encoded())
            }

        // Crash with each prefix of the log committed to the database, and then replay the whole log.
        for durable in 0...entries.count {
            let rig = try Rig()
            for (count, entry) in entries.enumerated() {
                if count == durable { try rig.commit() }
                _ = try rig.apply(entry)
            }
            if durable == entries.count { try rig.commit() }
            let members = rig.state.membership
            #expect(members.list.map(\.name) == ["m1", "m2"] && members.version == .v3_5)
            try rig.reopen()
            #expect(rig.state.backend.applied.index.rawValue == UInt64(durable))
            for entry in entries { _ = try rig.apply(entry) }
            #expect(rig.state.membership.list == members.list, "\(durable) entries were durable")
            #expect(rig.state.membership.version == members.version)
            #expect(rig.state.store.revision == 3 && rig.state.backend.applied.index == 7)
        }
    }

    @Test("replaying an old membership change doesn't overwrite newer state, in the database or loaded from it")
    func staleReplay() throws {
        let rig = try Rig()
        let first = Self.add(1, at: 1)
        let version = Entry(term: 1, index: 2, data: Membership.versionCommand(.v3_5, requestID: 1, as: .v3))
        let upgrade = Entry(term: 1, index: 3, data: Membership.versionCommand(.v3_6, requestID: 2, as: .v3))
        for entry in [first, version, upgrade, Self.add(2, at: 4)] { _ = try rig.apply(entry) }
        try rig.commit()
        try rig.reopen()
        for entry in [first, version] { _ = try rig.apply(entry) }
        #expect(rig.state.backend.applied.confState == ConfState(voters: [1, 2]))
        #expect(try Membership.storedVersion(in: rig.state.backend) == .v3_6)

        // Members that were loaded from the database already reflect the change. Announcements are still replayed.
        let backend = try Backend(try BoltFile(simulated: rig.image, fileLength: rig.length))
        let members = try Membership(clusterID: 1, ownID: 1, storedIn: backend)
        rig.state = try StateMachine(restoring: backend, membership: members, seeds: .fixed, trace: .off)
        #expect(try [rig.apply(first), rig.apply(upgrade)] == ["repeated", "applied"])
    }

    @Test("the startup check accepts an unknown command that's already applied, and a put that resembles a v2 write")
    func startupCheck() throws {
        let rig = try Rig()
        _ = try rig.apply(Self.add(1, at: 1))

        // These bytes are an empty field 125, which isn't a known command.
        try rig.state.check([Entry(term: 1, index: 1, data: [0xea, 0x07, 0x00])])
        // A put's value has the same field number as a v2 request's method.
        let put = InternalRaftRequest(command: .put(PutRequest(value: "SYNC")))
        try rig.state.check([Entry(term: 1, index: 2, data: put.encoded())])
    }

    @Test("an alarm of an unknown type doesn't block writes")
    func unknownAlarm() throws {
        let rig = try Rig()
        _ = try rig.apply(.alarm(AlarmRequest(action: .activate, memberID: 5, alarm: .unrecognized(9))))
        #expect(try rig.apply(.put(PutRequest(key: "a"))) == "applied")
    }

    @Test("StateMachine-2: a rejected command changes nothing but the applied index")
    func rejectionOnlyAdvancesAppliedIndex() throws {
        let rig = try Rig()
        #expect(try rig.apply(Self.add(1, at: 1)) == "applied")
        let members = rig.state.membership.list
        #expect(try rig.apply(Self.add(1, at: 2)) == "etcdserver: member ID already exist")
        rig.lastIndex = 2
        #expect(
            try rig.apply(.put(PutRequest(key: "a", lease: 9))) == "etcdserver: requested lease not found")
        #expect(rig.state.membership.list == members && rig.state.store.revision == 1)
        #expect(rig.state.backend.applied.index == 3)
    }

    /// Commands, and whether NOSPACE rejects them. CORRUPT rejects all.
    private static let writes: [(command: InternalRaftRequest.Command, needsSpace: Bool)] = {
        let put = PutRequest(key: "a", value: "1")
        let delete = DeleteRangeRequest(key: "a")
        let inner = TxnRequest(success: [RequestOp(request: .requestPut(put))])
        return [
            (.put(put), true), (.deleteRange(delete), false), (.compaction(CompactionRequest(revision: 1)), false),
            (.txn(inner), true), (.txn(TxnRequest(failure: inner.success)), true),
            (.txn(TxnRequest(success: [RequestOp(request: .requestDeleteRange(delete))])), false),
            (.txn(TxnRequest(success: [RequestOp(request: .requestTxn(inner))])), true),
        ]
    }()

    @Test(
        "an alarm rejects commands until it's cleared, even after a restart", arguments: [AlarmType.nospace, .corrupt])
    func alarmBlocksWritesUntilCleared(type: AlarmType) throws {
        let rig = try Rig()
        let error = type == .corrupt ? APIError.corrupt : .noSpace
        #expect(try rig.apply(.alarm(AlarmRequest(action: .activate, memberID: 5, alarm: type))) == "applied")
        for isRestarted in [false, true] {
            if isRestarted {
                try rig.commit()
                try rig.reopen()
            }
            for (command, needsSpace) in Self.writes where !isRestarted || needsSpace {
                let isRejected = type == .corrupt || needsSpace
                #expect(try rig.apply(command) == (isRejected ? "\(error.text)" : "applied"), "\(command)")
            }
            #expect(try rig.apply(Self.add(UInt64(rig.lastIndex), at: rig.lastIndex + 1)) == "applied")
            rig.lastIndex += 1
        }
        #expect(try rig.apply(.alarm(AlarmRequest(action: .deactivate, memberID: 5, alarm: type))) == "applied")
        #expect(try rig.apply(.put(PutRequest(key: "a"))) == "applied")
        try rig.reopen()
        #expect(rig.state.alarms.areActive, "the alarm was cleared after the last commit")
    }

    @Test("Alarms-A1: the alarm list stays sorted and matches what's stored in the database")
    func alarmList() throws {
        let rig = try Rig()
        func set(_ action: AlarmRequest.AlarmAction, _ member: MemberID, _ type: AlarmType) throws -> [String] {
            #expect(
                try rig.apply(.alarm(AlarmRequest(action: action, memberID: member, alarm: type))) == "applied")
            let list = rig.state.alarms.active
            try rig.commit()
            try rig.reopen()
            #expect(rig.state.alarms.active == list)
            return list.map(\.text)
        }
        #expect(try set(.activate, 7, .noAlarm) == [])
        #expect(try set(.activate, 3, .corrupt) == ["memberID:3 alarm:CORRUPT "])
        #expect(try set(.activate, 7, .nospace) == ["memberID:7 alarm:NOSPACE ", "memberID:3 alarm:CORRUPT "])
        #expect(try set(.activate, 7, .nospace).count == 2)
        #expect(try set(.activate, 0, .nospace).first == "alarm:NOSPACE ")
        #expect(try set(.deactivate, 7, .corrupt).count == 3)
        #expect(try set(.deactivate, 7, .nospace) == ["alarm:NOSPACE ", "memberID:3 alarm:CORRUPT "])
        #expect(try set(.unrecognized(9), 3, .corrupt).count == 2)
    }

    @Test("an entry that puts an empty key, as only a corrupt log can contain, stops the member with an explanation")
    func emptyKey() throws {
        let put = PutRequest(value: "1")
        let inner = TxnRequest(success: [RequestOp(request: .requestPut(put))])
        let outer = TxnRequest(success: [RequestOp(request: .requestTxn(inner))])
        for command in [.put(put), .txn(inner), .txn(outer)] as [InternalRaftRequest.Command] {
            let rig = try Rig()
            let stop = #expect(throws: StopReason.self) { _ = try rig.apply(command) }
            #expect(stop?.description.contains("puts a key of 0 bytes") == true)
            #expect(stop?.description.contains("restore this member") == true)
        }
        // Deleting an empty key stores nothing, so it's harmless.
        let rig = try Rig()
        #expect(try rig.apply(.deleteRange(DeleteRangeRequest())) == "applied")
    }

    @Test("StateMachine-3: the startup check and apply both agree with `isSupported` for every command")
    func onlyUnsupportedCommandsStopMember() throws {
        for kind in Command.Kind.allCases {
            // Requests without a key are rejected before they are proposed, so these two get the key "k".
            let body: ByteSlice = [.put, .deleteRange].contains(kind) ? [0x0a, 0x01, 0x6b] : []
            guard let data = try? Command.data(kind, body.view, number: 1) else { continue }
            let rig = try Rig()
            let entry = Entry(term: 1, index: 1, data: data)
            let isAccepted = (try? rig.state.check([entry])) != nil
            var stop = ""
            do { _ = try rig.apply(entry) } catch { stop = "\(error)" }
            let isUnsupported = stop.hasPrefix("the command \(kind) in entry 1 of the log is not supported")
            #expect(isAccepted == kind.isSupported && isUnsupported == !kind.isSupported, "\(kind): \(stop)")
        }
    }
}
