// TestShell.swift: a member whose disks, clock and clients a test controls.
//
// The member runs in a `MemoryShell`. A test decides when each disk has finished its work, or calls `runUntilIdle()` to
// finish everything. It then checks the member's responses as text.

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
import Trace
import Watch

extension MemoryDisks {
    /// The disks of a new member in a cluster of the members 1, 2, ... `count`. With a count of zero, they're empty, as
    /// for a member that joins an existing cluster.
    convenience init(initialMembers count: Int = 0, databaseLimit: Int = 64 << 20) {
        let peers = (1..<UInt64(count + 1)).map {
            ClusterPeer(id: MemberID(rawValue: $0), name: "m\($0)", peerURLs: ["http://127.0.0.1:\(2380 + $0)"])
        }
        self.init(Bootstrap(own: .none, of: MemoryShell.cluster, peers: peers), pageSize: 4096, capacity: databaseLimit)
    }

    /// Modifies a stopped member's database.
    func change(_ body: (inout Backend) throws -> Void) throws {
        var backend = try openDatabase()
        try body(&backend)
        if let batch = try backend.commit() {
            write(batch)
            backend.becameDurable(batch.transaction)
        }
    }
}

/// Drives one member, and records its effects for a test to inspect.
final class TestShell {
    let shell: MemoryShell
    var disks: MemoryDisks { shell.disks }
    var member: Member {
        _read { yield shell.member }
        _modify { yield &shell.member }
    }
    var output: Member.Output {
        _read { yield shell.output }
        _modify { yield &shell.output }
    }
    /// The responses and events for clients, as text.
    var collected: [String] = []
    /// The messages for other members.
    var outbox: [Message] = []
    /// Snapshots that the member wants to send to followers.
    var offers: [Member.Output.Offer] = []
    /// The database versions that the member has pinned for backups.
    var pinned: [(RequestID, FrozenVersion)] = []
    /// The messages of streamed responses, except the last ones.
    var parts: [(request: RequestID, message: ByteSlice)] = []
    /// The bytes received so far of each unfinished long response.
    var pieces: [RequestID: [UInt8]] = [:]
    /// Whether clients ask for the next piece of a long response right away.
    var readsPieces = true
    /// Why the member has stopped, or nil while it's running.
    var stopped: String?
    /// Whether the member wants to know the versions of the others.
    var wantsVersions = false
    /// Hashes to compare with those of the other members.
    var comparisons: [KeyspaceHash] = []
    /// Promotions that the leader should check.
    var forwards: [(request: RequestID, learner: MemberID)] = []
    /// Passwords to hash or to compare.
    var passwords: [(request: RequestID, task: PasswordTask)] = []
    /// Lease requests to forward to the leader.
    var leaseForwards: [(request: RequestID, isRenewal: Bool, body: ByteSlice)] = []
    /// The encoded responses to requests about leases.
    var leaseResponses: [RequestID: ByteSlice] = [:]
    /// The errors that clients have received.
    var errors: [RequestID: APIError] = [:]
    /// Whether WAL writes hang instead of completing.
    var diskHangs = false
    /// Whether jobs wait until the test finishes them.
    var holdsJobs = false
    /// The member's clock, in milliseconds.
    var now: Int64 = 0
    /// The method of each request by ID, which determines how to decode its response.
    private var methods: [UInt64: Member.Method] = [:]
    private var nextRequest: UInt64 = 1
    /// The number of effects of each kind.
    var counts: [String: Int] = [:]

    static let cluster = MemoryShell.cluster

    init(
        _ disks: MemoryDisks, id: UInt64 = 1, options: Member.Options = TestShell.options,
        limits: Backend.Limits = .init(), seed: UInt64 = 1, trace: Tracer = .off, now: Int64 = 0
    ) throws {
        var options = options
        options.name = "m\(id)"
        options.raft.seed = id
        options.hashSeeds = HashSeeds { id }
        shell = try MemoryShell(
            disks, id: MemberID(rawValue: id), options: options, limits: limits, requestSeed: seed, trace: trace
        ) { members in
            guard disks.snapshot.metadata.index > .zero else { return }
            members = try Member.checkedMembership(
                of: Metadata(nodeID: members.ownID, clusterID: members.clusterID), disks.snapshot,
                disks.persistentState.entries, disks.openDatabase(), version: options.version)
        }
        self.now = now
        member.advance(toMilliseconds: now, into: &output)
        member.start(into: &output)
        execute()
    }

    static var options: Member.Options {
        var options = Member.Options()
        options.clientURLs = ["http://127.0.0.1:2379"]
        return options
    }

    var isLeader: Bool { member.isLeader }
    var isClosed: Bool { member.isClosed }
    var isBusyWithJob: Bool { member.isBusyWithJob }
    var hasWork: Bool { member.hasWork || shell.job != nil && !holdsJobs }

    // Work that the disks have not finished.
    var writes: [Raft.Write] { shell.backlog.compactMap { if case .log(let write) = $0 { write } else { nil } } }
    var batches: [PageBatch] { shell.backlog.compactMap { if case .pages(let batch) = $0 { batch } else { nil } } }
    var snapshots: [Snapshot] { shell.backlog.compactMap { if case .save(let own) = $0 { own } else { nil } } }
    var restores: [Snapshot] { shell.backlog.compactMap { if case .restore(let new) = $0 { new } else { nil } } }

    // MARK: Turns

    /// Carries out and records the member's pending effects.
    func execute() { shell.execute(record) }

    private func record(_ effect: Member.Output.Effect) {
        counts[TestShell.kind(of: effect), default: 0] += 1
        switch effect {
        case .send(let message, _): outbox.append(message)
        case .reply(let id, let from, let count):
            let response = output.bytes.view[from..<from + count]
            if methods[id.rawValue]?.isForLeases == true { leaseResponses[id] = ByteSlice(copying: response) }
            collected.append(describe(id, response))
        case .streamMessage(let id, let from, let count):
            parts.append((id, ByteSlice(copying: output.bytes.view[from..<from + count])))
        case .measured(let id, _, _): receive(ByteView(), of: id)
        case .piece(let id, let from, let count, let isLast):
            receive(output.bytes.view[from..<from + count], of: id)
            guard isLast else { break }
            let response = ByteSlice(pieces.removeValue(forKey: id) ?? [])
            withExtendedLifetime(response) { collected.append(describe(id, response.view)) }
        case .reject(let id, let error):
            errors[id] = error
            collected.append("#\(id.rawValue) rejected: \(error.text)")
        case .malformed(let id, let error):
            collected.append("#\(id.rawValue) malformed: \(error)")
        case .unimplemented(let id): collected.append("#\(id.rawValue) unimplemented")
        case .malformedWatch(let stream, let error):
            collected.append("watch \(stream.rawValue) malformed: \(error)")
        case .rejectWatch(let stream, let error): collected.append("watch \(stream.rawValue) rejected: \(error.text)")
        case .watch(let stream, let message): collected.append(describe(stream, message.takeWhole()))
        case .releaseLog(let index): collected.append("release log up to \(index)")
        case .pinned(let id, let version): pinned.append((id, version))
        case .sendSnapshot(let offer): offers.append(offer)
        case .persist, .pages, .saveSnapshot, .restore, .job, .leadership, .transfer, .membership, .compacted: break
        case .requestVersions: wantsVersions = true
        case .compareHash(let own): comparisons.append(own)
        case .forwardPromotion(let id, let learner): forwards.append((id, learner))
        case .defragmented(let before, let after, _): collected.append("defragmented: \(after < before)")
        case .password(let id, let task): passwords.append((id, task))
        case .signToken(let id, let logIn): collected.append("#\(id.rawValue) sign \(logIn.user)")
        case .identified(let id, let user): collected.append("#\(id.rawValue) runs as \(user.lossyText)")
        case .forwardLease(let id, let isRenewal, let body): leaseForwards.append((id, isRenewal, body))
        case .warn(let warning): collected.append("warning: \(warning)")
        case .removed: collected.append("removed")
        case .ready: collected.append("ready")
        case .stop(let reason):
            stopped = reason
            collected.append("stop: \(reason)")
        }
    }

    private func receive(_ piece: ByteView, of id: RequestID) {
        pieces[id, default: []] += piece.array
        if readsPieces { member.continueStream(id) }
    }

    /// The name of the effect's enum case.
    private static func kind(of effect: Member.Output.Effect) -> String {
        Mirror(reflecting: effect).children.first?.label ?? "\(effect)"
    }

    /// Runs a turn without any input.
    func turn() {
        if !holdsJobs { shell.finishJob() }
        member.finishTurn(into: &output)
        execute()
    }

    /// Runs turns and disks until no work is left.
    func runUntilIdle() {
        var turns = 0
        repeat {
            turns += 1
            precondition(turns < 100_000, "the member never becomes idle, so its event loop would spin")
            turn()
            syncLog()
            syncPages()
            storeSnapshots()
        } while stopped == nil
            && (hasWork || !(writes.isEmpty || diskHangs) || !batches.isEmpty || !snapshots.isEmpty)
    }

    /// Runs turns until the member has no work left, and returns the work of the longest one.
    func longestTurn() -> Int {
        turn()
        syncLog()
        var longest = member.lastTurnWork
        while hasWork {
            turn()
            longest = max(longest, member.lastTurnWork)
        }
        return longest
    }

    func syncLog() {
        if !diskHangs { finishDiskWork { if case .log = $0 { true } else { false } } }
    }

    func syncPages() { finishDiskWork { if case .pages = $0 { true } else { false } } }
    func storeSnapshots() { finishDiskWork { if case .save = $0 { true } else { false } } }

    /// Lets the member continue with another database, as after a leader's snapshot.
    func adopt(_ database: ByteSlice, _ snapshot: Snapshot) {
        shell.backlog.removeAll { if case .pages = $0 { true } else if case .restore = $0 { true } else { false } }
        shell.backlog.append(.restore(snapshot))
        disks.receivedDatabase = database
        finishDiskWork { if case .restore = $0 { true } else { false } }
    }

    /// Completes the selected disk work, if there is any, and runs a turn so that the member can react.
    private func finishDiskWork(where isFinished: (MemoryShell.DiskWork) -> Bool) {
        let finished = shell.backlog.filter(isFinished)
        guard !finished.isEmpty else { return }
        shell.backlog.removeAll(where: isFinished)
        do { try shell.finish(finished) } catch { Issue.record(error) }
        turn()
    }

    /// Lets time pass, with a tick and a turn every 100 ms.
    func wait(milliseconds: Int64) {
        let end = now + milliseconds
        while now < end, stopped == nil {
            now += 100
            member.advance(toMilliseconds: now, into: &output)
            member.tick(into: &output)
            turn()
            // An idle member must not ask to wake up in the past, or its event loop would spin.
            #expect(hasWork || member.nextWakeMilliseconds ?? .max > now)
        }
    }

    /// Restarts the member after a crash. Unfinished writes are lost.
    func crashed(options: Member.Options = TestShell.options, limits: Backend.Limits = .init()) throws -> TestShell {
        // The seed stands for the start time. A later one keeps request IDs from repeating.
        try TestShell(disks, id: member.id.rawValue, options: options, limits: limits, seed: UInt64(now) + 1000)
    }

    // MARK: Clients

    @discardableResult
    func send(
        _ method: Member.Method, _ message: some WireMessage, from credentials: Credentials = .none,
        over connection: ClientConnection = ClientConnection()
    ) -> RequestID {
        let id = RequestID(rawValue: nextRequest)
        nextRequest += 1
        methods[id.rawValue] = method
        let bytes = message.encoded()
        member.request(method, bytes.view, as: id, from: credentials, over: connection, into: &output)
        withExtendedLifetime(bytes) {}
        return id
    }

    @discardableResult
    func put(_ key: String, _ value: String) -> RequestID {
        send(.put, PutRequest(key: ByteSlice(utf8: key), value: ByteSlice(utf8: value)))
    }

    @discardableResult
    func get(_ key: String, end: String = "", serializable: Bool = false, limit: Int64 = 0) -> RequestID {
        send(
            .range,
            RangeRequest(
                key: ByteSlice(utf8: key), rangeEnd: ByteSlice(utf8: end), limit: limit, serializable: serializable))
    }

    func watch(_ stream: UInt64, _ request: WatchRequest, from credentials: Credentials = .none) {
        let bytes = request.encoded()
        member.watchRequest(WatchStreamID(rawValue: stream), bytes.view, from: credentials, into: &output)
        withExtendedLifetime(bytes) {}
    }

    /// Hashes and compares the passwords that the member has asked for. The hash of a password is the password itself.
    func finishPasswords(token: String = "token") {
        execute()
        let tasks = passwords
        passwords = []
        for (id, task) in tasks {
            switch task {
            case .hash(let password): member.passwordHashed(id, password, into: &output)
            case .compare(let password, let hash):
                member.passwordCompared(id, isRight: password == hash, token: token, into: &output)
            }
        }
    }

    /// Returns and removes the text that was added since the last call.
    func responses() -> [String] {
        execute()
        defer { collected = [] }
        return collected
    }

    // MARK: Responses as text

    /// Summarizes a response. For example, "#3 put at 5" answers request 3 at revision 5.
    private func describe(_ id: RequestID, _ bytes: ByteView) -> String {
        let label = "#\(id.rawValue) "
        do {
            switch methods[id.rawValue] {
            case .put:
                let put = try PutResponse(decoding: bytes)
                return label + "put at \(put.header?.revision ?? 0)"
            case .rangeStream:
                let part = try RangeStreamResponse(decoding: bytes).rangeResponse
                return label + "last \(describe(part ?? RangeResponse())) of \(part?.count ?? -1)"
            case .range:
                let range = try RangeResponse(decoding: bytes)
                return label + describe(range)
            case .deleteRange:
                let delete = try DeleteRangeResponse(decoding: bytes)
                return label + "deleted \(delete.deleted) at \(delete.header?.revision ?? 0)"
            case .txn:
                let txn = try TxnResponse(decoding: bytes)
                return label
                    + "txn \(txn.succeeded ? "yes" : "no"), \(txn.responses.count) at \(txn.header?.revision ?? 0)"
            case .compact:
                let compact = try CompactionResponse(decoding: bytes)
                return label + "compacted, at \(compact.header?.revision ?? 0)"
            case .memberList, .memberRemove, .memberUpdate, .memberPromote:
                return label + describe(try MemberListResponse(decoding: bytes).members)
            case .memberAdd:
                let added = try MemberAddResponse(decoding: bytes)
                return label + "added \(added.member?.peerURLs ?? []), " + describe(added.members)
            case .moveLeader: return label + (bytes.isEmpty ? "moved" : "an unexpected message")
            case .defragment: return label + (bytes.isEmpty ? "done" : "an unexpected message")
            case .downgrade:
                return label + "a downgrade of \(try DowngradeResponse(decoding: bytes).version) is possible"
            case .status:
                let status = try StatusResponse(decoding: bytes)
                return label
                    + "status leader=\(status.leader) index=\(status.raftIndex) applied=\(status.raftAppliedIndex) "
                    + "errors=\(status.errors)"
            case .hash: return label + "hash \(try HashResponse(decoding: bytes).hash != 0)"
            case .hashKV:
                let hash = try HashKVResponse(decoding: bytes)
                return label + "hashKV \(hash.hash) compacted \(hash.compactRevision)"
            case .command(.authenticate):
                return label + "token \(try AuthenticateResponse(decoding: bytes).token)"
            case .command(.authUserList): return label + "names \(try AuthUserListResponse(decoding: bytes).users)"
            case .snapshot: return label + "an unexpected response"
            case .command: return label + "\(bytes.count) bytes"
            case .alarm:
                let alarms = try AlarmResponse(decoding: bytes).alarms
                return label + "alarms [\(alarms.map { "\($0.alarm) \($0.memberID)" }.joined(separator: ", "))]"
            case .leaseGrant:
                let lease = try LeaseGrantResponse(decoding: bytes)
                return label + "lease \(lease.id), \(lease.ttl) s"
            case .leaseRevoke:
                let revocation = try LeaseRevokeResponse(decoding: bytes)
                return label + "revoked at \(revocation.header?.revision ?? 0)"
            case .leaseKeepAlive: return label + "renewed, \(try LeaseKeepAliveResponse(decoding: bytes).ttl) s"
            case .leaseTimeToLive:
                let lease = try LeaseTimeToLiveResponse(decoding: bytes)
                return label + "\(lease.ttl) of \(lease.grantedTTL) s, keys \(lease.keys.map(\.view.lossyText))"
            case .leaseLeases:
                return label + "leases \(try LeaseLeasesResponse(decoding: bytes).leases.map { "\($0.id)" })"
            case nil: return label + "answered, and was never asked"
            }
        } catch {
            return label + "cannot be decoded: \(error)"
        }
    }

    /// Members are shown by name. A `?` is a member that has not started, and a `~` a learner.
    private func describe(_ members: [ClusterMember]) -> String {
        "members "
            + members.map { ($0.isLearner ? "~" : "") + ($0.name.isEmpty ? "?" : $0.name) }.joined(separator: " ")
    }

    private func describe(_ range: RangeResponse) -> String {
        if range.kvs.count > 8 { return "\(range.kvs.count) keys at \(range.header?.revision ?? 0)" }
        let kvs = range.kvs.map { "\($0.key.lossyText)=\($0.value.lossyText)" }.joined(separator: " ")
        return "[\(kvs)] at \(range.header?.revision ?? 0)"
    }

    /// For example, "watch 1/0 put a@2" is an event at revision 2 for watcher 0 of stream 1.
    private func describe(_ stream: WatchStreamID, _ bytes: ByteSlice) -> String {
        guard let response = try? WatchResponse(decoding: bytes) else { return "watch cannot be decoded" }
        var text = "watch \(stream.rawValue)/\(response.watchID)"
        if response.created { text += " created" }
        if response.canceled { text += " canceled" }
        for event in response.events {
            let kv = event.kv ?? KeyValue()
            text += " \(event.type == .put ? "put" : "delete") \(kv.key.lossyText)@\(kv.modRevision)"
        }
        return text
    }
}

extension Member.Method {
    fileprivate var isForLeases: Bool { self == .leaseKeepAlive || self == .leaseTimeToLive }
}

/// Several members with a reliable network between them.
final class Group {
    var shells: [UInt64: TestShell] = [:]
    /// Members that can neither send nor receive messages.
    var isolated: Set<UInt64> = []
    /// The server version of each member.
    var versions: [UInt64: String] = [:]
    var answersVersionRequests = true
    /// Messages of this type are held back until the test delivers them.
    var holding: MessageType?
    var held: [Message] = []
    /// The number of delivered messages of each type.
    var delivered: [MessageType: Int] = [:]

    init(_ count: Int, options: Member.Options = TestShell.options) throws {
        for id in 1...UInt64(count) {
            shells[id] = try TestShell(MemoryDisks(initialMembers: count), id: id, options: options)
        }
    }

    subscript(id: UInt64) -> TestShell { shells[id]! }

    /// Runs turns and delivers messages until no work is left.
    func runUntilIdle() {
        var isBusy = true
        var rounds = 0
        while isBusy {
            rounds += 1
            precondition(rounds < 10_000, "the members never stop sending each other messages")
            isBusy = false
            for id in shells.keys.sorted() {
                let shell = self[id]
                shell.runUntilIdle()
                let messages = shell.outbox
                shell.outbox = []
                for message in messages { isBusy = deliver(message, from: id) || isBusy }

                // Handle what a real server sends over HTTP: version polls, hash checks and forwarded calls.
                if shell.wantsVersions, answersVersionRequests {
                    isBusy = true
                    reportVersions(to: shell)
                }
                let comparisons = shell.comparisons
                shell.comparisons = []
                for own in comparisons {
                    isBusy = true
                    compare(own, of: shell)
                }
                let forwards = shell.forwards
                shell.forwards = []
                for forward in forwards { self.forward(forward.request, forward.learner, from: shell) }
                let leaseForwards = shell.leaseForwards
                shell.leaseForwards = []
                for forward in leaseForwards {
                    isBusy = true
                    let (status, body) = forwardLease(forward.isRenewal, forward.body, from: shell)
                    shell.member.receivedLeaseResponse(forward.request, status: status, body: body, into: &shell.output)
                }
            }
        }
    }

    /// Forwards a promotion to the leader, as the server does over HTTP.
    private func forward(_ request: RequestID, _ learner: MemberID, from shell: TestShell) {
        let leader = shell.member.leader.rawValue
        var response = (status: 0, text: "")
        if let leaderShell = shells[leader], !isolated.contains(leader), !isolated.contains(shell.member.id.rawValue) {
            let id = leaderShell.send(.memberPromote, MemberPromoteRequest(id: learner))
            runUntilIdle()
            response =
                leaderShell.errors[id]?.promotionResponse ?? (200, leaderShell.member.membership.peersJSON.lossyText)
            leaderShell.collected.removeAll { $0.hasPrefix("#\(id.rawValue) ") }
        }
        let body = ByteSlice(utf8: response.text)
        shell.member.promotionForwarded(request, status: response.status, body: body.view, into: &shell.output)
    }

    /// Forwards a lease request to the leader, and returns the HTTP status and body. The status is 404 if the lease
    /// doesn't exist, and 0 if the leader is unreachable or doesn't respond.
    private func forwardLease(_ isRenewal: Bool, _ body: ByteSlice, from shell: TestShell) -> (Int, ByteSlice) {
        let leader = shell.member.leader.rawValue
        guard let leaderShell = shells[leader], leaderShell.isLeader, !isolated.contains(leader),
            !isolated.contains(shell.member.id.rawValue)
        else { return (0, ByteSlice()) }
        if isRenewal {
            guard let request = try? LeaseKeepAliveRequest(decoding: body) else { return (400, ByteSlice()) }
            let id = leaderShell.send(.leaseKeepAlive, request, from: .server)
            runUntilIdle()
            guard let response = leaderShell.leaseResponses[id] else { return (0, ByteSlice()) }
            return ((try? LeaseKeepAliveResponse(decoding: response))?.ttl == 0 ? 404 : 200, response)
        }
        guard let request = try? LeaseInternalRequest(decoding: body).leaseTimeToLiveRequest else {
            return (400, ByteSlice())
        }
        let id = leaderShell.send(.leaseTimeToLive, request, from: .server)
        runUntilIdle()
        guard let bytes = leaderShell.leaseResponses[id], let response = try? LeaseTimeToLiveResponse(decoding: bytes)
        else {
            return (0, ByteSlice())
        }
        return (response.ttl < 0 ? 404 : 200, LeaseInternalResponse(leaseTimeToLiveResponse: response).encoded())
    }

    /// Tells all members which others they are connected to.
    func connect() {
        for (id, shell) in shells {
            for other in shells.keys where other != id {
                let isConnected = !isolated.contains(id) && !isolated.contains(other)
                shell.member.peer(MemberID(rawValue: other), isConnected: isConnected, into: &shell.output)
            }
        }
    }

    /// Tells a member the versions of the others, as far as it can reach them.
    private func reportVersions(to shell: TestShell) {
        shell.wantsVersions = false
        var reported: [MemberID: String] = [:]
        for id in shells.keys where !isolated.contains(id) && !isolated.contains(shell.member.id.rawValue) {
            reported[MemberID(rawValue: id)] = versions[id] ?? "3.5.33"
        }
        shell.member.versionsReported(reported, into: &shell.output)
    }

    /// Passes the hashes of the other members to the leader, as the server does over HTTP.
    private func compare(_ own: KeyspaceHash, of shell: TestShell) {
        var hashes: [MemberID: HashReport] = [:]
        for (id, other) in shells where other !== shell && !isolated.contains(id) {
            hashes[MemberID(rawValue: id)] = other.member.hashReport(at: own.revision)
        }
        shell.member.hashesReported(hashes, comparedWith: own)
    }

    /// Returns false if the message was dropped or held back.
    private func deliver(_ message: Message, from: UInt64) -> Bool {
        let to = message.to.rawValue
        guard let shell = shells[to], !isolated.contains(to), !isolated.contains(from) else { return false }
        if message.type == holding {
            held.append(message)
            return false
        }
        delivered[message.type, default: 0] += 1
        shell.member.received(message, into: &shell.output)
        shell.turn()
        return true
    }

    /// Lets time pass for all members.
    func wait(milliseconds: Int64) {
        for _ in 0..<milliseconds / 100 {
            for id in shells.keys.sorted() { self[id].wait(milliseconds: 100) }
            runUntilIdle()
        }
    }

    /// Waits until a leader is elected and returns it.
    func elect() throws -> TestShell {
        for _ in 0..<100 {
            wait(milliseconds: 100)
            if let leader = shells.values.first(where: {
                $0.member.isLeader && !isolated.contains($0.member.id.rawValue)
            }) {
                runUntilIdle()
                return leader
            }
        }
        throw NoLeader()
    }

    struct NoLeader: Error {}

    /// Lets a follower receive the missing entries. Returns how often it received the leader's whole database instead.
    func catchUp(_ follower: TestShell, from leader: TestShell) -> Int {
        var snapshots = 0
        for _ in 0..<30 where follower.member.applied < leader.member.applied {
            wait(milliseconds: 100)
            for offer in leader.offers {
                snapshots += 1
                transferSnapshot(offer, from: leader, to: follower)
            }
            leader.offers = []
            runUntilIdle()
        }
        return snapshots
    }

    /// Copies the leader's database to the follower, which adopts it once the snapshot is in its log.
    private func transferSnapshot(_ offer: Member.Output.Offer, from leader: TestShell, to follower: TestShell) {
        let database = leader.shell.database(for: offer)
        follower.member.received(offer.message, into: &follower.output)
        follower.runUntilIdle()
        leader.turn()
        if let snapshot = follower.restores.last { follower.adopt(database, snapshot) }
    }
}

extension MemoryDisks {
    /// A copy of the database file.
    var database: ByteSlice { ByteSlice(copying: image.view.prefix(length)) }
}

extension Member {
    var leaseIDs: [LeaseID] { state.leases.ids }
}
