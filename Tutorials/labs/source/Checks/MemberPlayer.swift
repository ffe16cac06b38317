// MemberPlayer.swift: runs a script against a single member with in-memory disks.
//
// A line's result is whatever the clients receive. Commands separated by `; ` arrive in the same event loop turn.
//
//     put KEY VALUE [LEASE] | get KEY [REVISION] | del KEY | compact REVISION [physical]
//     put KEY VALUE same                                              a put that keeps the key's lease
//     txn if KEY VALUE then OPERATION, ... [else OPERATION, ...]      each operation is a put, get, del or keep. Prefix
//                                                                     it with `nested` to wrap it in a transaction
//     keep KEY [LEASE]                                                a txn operation: a put that keeps the value
//     watch KEY [REVISION [STREAM]] | cancel WATCHER                  use * for all keys. Watcher IDs start at 1
//     progress [STREAM] | drain [STREAM]                              drain: the client has read all its events
//     grant LEASE SECONDS | renew LEASE | wait MILLISECONDS
//     restart [slow-client] [short-turns]    crashes, losing anything not fsynced, and restarts with these limits
//     restart large-revisions                the same, but a watcher needs several turns to read one old revision
//     manual                                 until the next restart, each line is one turn and disks wait for `sync`
//     sync log | sync database               completes the pending writes to the WAL or the backend database
//     turn                                   runs one turn. Without `manual`, use it to end a turn in mid-line
//     show                                   reports the last entry on disk in the WAL and in the database
//     history                                lists the revisions in the on-disk database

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
import RaftMessages
import Simulator
import Trace
import Watch
import Work

final class MemberPlayer {
    /// A request that we've sent to the member.
    private struct Call {
        /// Decodes the response and describes it as a script would.
        let describe: (ByteView) throws -> String
        /// The description that the model predicts, if any.
        var expected: String?
    }

    private static let tickMilliseconds = 100

    private let id = MemberID(rawValue: 1)
    private let trace = ClusterTrace()
    private let disks: MemoryDisks
    private var shell: MemoryShell!
    private var starts: UInt64 = 0
    private var now: Int64 = 0
    private var isManual = false
    /// The stream of each watcher.
    private var streams: [Int] = []
    private var model: MemberModel?
    private var probes = MemberProbes()
    /// In order of request ID, which starts at 1.
    private var calls: [Call] = []
    private var unanswered = 0
    private var results: [String] = []

    init() throws {
        let peers = [ClusterPeer(id: id, name: "n1", peerURLs: ["http://127.0.0.1:2380"])]
        disks = MemoryDisks(
            Bootstrap(own: .none, of: MemoryShell.cluster, peers: peers), pageSize: 4096, capacity: 16 << 20)
        _ = try perform("restart")
    }

    var traceLines: String { trace.lines().slice().lossyText }

    func perform(_ line: String) throws -> [String] {
        results = []
        for command in line.split(separator: "; ") { try execute(command) }
        try runUntilIdle()
        if model != nil, !isManual, unanswered > 0 { throw Broken("a request got no response") }
        return results
    }

    private func execute(_ command: Substring) throws {
        let words = Words(command)
        switch words[0] {
        case "watch": try watch(words)
        case "cancel": try cancel(watcher: words.number(1))
        case "progress": send(.progressRequest(WatchProgressRequest()), on: try words.stream(1))
        case "drain": drain(try words.stream(1))
        case "settle": try settle()
        case "model": model = MemberModel()
        case "find": results.append(try probes.find(words))
        case "cut": results += try probes.cut(words)
        case "behind": results.append(try probes.fallBehind(words))
        case "clock": results += try probes.useClock(words)
        case "wait": try wait(milliseconds: words.number(1))
        case "restart": try start(words.all)
        case "manual": isManual = true
        case "sync": try sync(log: words[1] == "log")
        case "turn": if !isManual { try turn() }
        case "history": try listHistory()
        case "show":
            results.append("the log ends at entry \(disks.entries.last?.index ?? .zero)")
            results.append("the database says that it contains entry \(try disks.openDatabase().applied.index)")
        default: try request(command)
        }
    }

    // MARK: The shell

    private func start(_ settings: [String]) throws {
        var options = Member.Options()
        var limits = Backend.Limits()
        options.name = "n1"
        options.clientURLs = ["http://127.0.0.1:2379"]
        if settings.contains("slow-client") { options.watches.streamBytes = 1 }
        if settings.contains("large-revisions") { options.work.expensive = 1 }
        if settings.contains("short-turns") {
            options.work.turn = 1
            options.work.history = 1
            limits.intervalMilliseconds = 0
        }
        starts += 1
        now = 0
        isManual = false
        streams = []
        model?.watchers = [:]
        let recorder = TraceRecorder(TraceOrigin(member: id, epoch: BootEpoch(rawValue: starts)), sink: trace)
        shell = try MemoryShell(
            disks, id: id, options: options, limits: limits, requestSeed: starts * 1000, trace: Tracer(to: recorder))
        shell.member.start(into: &shell.output)
    }

    private func turn() throws {
        shell.finishJob()
        shell.member.finishTurn(into: &shell.output)
        for effect in shell.output.effects { try handle(effect) }
        shell.execute { _ in }
    }

    private func runUntilIdle() throws {
        for _ in 0..<2000 {
            try turn()
            let isIdle = !shell.member.hasWork && shell.backlog.isEmpty && shell.job == nil
            if isManual || isIdle { return }
            try sync(log: true)
            try sync(log: false)
        }
        throw Broken("the member still has work after 2,000 turns")
    }

    private func sync(log: Bool) throws {
        let isChosen = { (work: MemoryShell.DiskWork) in if case .log = work { log } else { !log } }
        let chosen = shell.backlog.filter(isChosen)
        shell.backlog.removeAll(where: isChosen)
        try shell.finish(chosen)
    }

    private func listHistory() throws {
        let database = try disks.openDatabase()
        var cursor = try database.tree(.key).cursor()
        var hasRow = try cursor.first()
        var revisions: [Int64] = []
        while hasRow {
            if let key = StoredKey(cursor.key) { revisions.append(key.revision.main.rawValue) }
            hasRow = try cursor.next()
        }
        withExtendedLifetime(database) {}
        results += revisions.map { "revision \($0)" }
        if let stored = model?.store.stored.map(\.main), stored != revisions {
            throw Broken(expected: "revisions \(stored)", got: "revisions \(revisions)")
        }
    }

    private func wait(milliseconds: Int) throws {
        for _ in 0..<milliseconds / Self.tickMilliseconds {
            now += Int64(Self.tickMilliseconds)
            trace.now += Self.tickMilliseconds
            shell.member.advance(toMilliseconds: now, into: &shell.output)
            shell.member.tick(into: &shell.output)
            try runUntilIdle()
        }
    }

    private func handle(_ effect: Member.Output.Effect) throws {
        switch effect {
        case .reply(let request, let from, let count):
            try answer(request, calls[Int(request.rawValue) - 1].describe(shell.output.bytes.view[from..<from + count]))
        case .reject(let request, let error):
            // The model doesn't know that a member turns requests away while it's starting.
            if isManual, [.notCapable, .leaderChanged].contains(error) {
                calls[Int(request.rawValue) - 1].expected = nil
            }
            try answer(request, error.text)
        case .watch(let stream, let message):
            let response = try WatchResponse(decoding: message.takeWhole())
            let isForWholeStream = response.watchID == MemberModel.progressWatchID
            let isForOnlyWatcher = streams.count <= 1 && response.watchID == 1
            let recipient = isForWholeStream || isForOnlyWatcher ? "" : " for watcher \(response.watchID)"
            results += Self.describe(response).map { $0 + recipient }
            try model?.check(response, on: Int(stream.rawValue))
        case .stop(let reason): throw Broken("the member stops: \(reason)")
        default: break
        }
    }

    private func answer(_ request: RequestID, _ result: String) throws {
        results.append(result)
        unanswered -= 1
        if let expected = calls[Int(request.rawValue) - 1].expected, expected != result {
            throw Broken(expected: expected, got: result)
        }
    }

    // MARK: Watches

    private func watch(_ words: Words) throws {
        let stream = try words.stream(3)
        if !streams.contains(stream) { shell.member.openWatch(WatchStreamID(rawValue: UInt64(stream))) }
        streams.append(stream)
        var request = WatchCreateRequest(key: words.key, startRevision: try words.revision(2))
        request.watchID = Int64(streams.count)
        if words[1] == "*" {
            request.key = ByteSlice([0])
            request.rangeEnd = ByteSlice([0])
        }
        model?.watchers[request.watchID] = MemberModel.Watcher(request: request, stream: stream)
        send(.createRequest(request), on: stream)
    }

    private func cancel(watcher: Int) {
        guard streams.indices.contains(watcher - 1) else { return }
        model?.watchers[Int64(watcher)] = nil
        send(.cancelRequest(WatchCancelRequest(watchID: Int64(watcher))), on: streams[watcher - 1])
    }

    private func send(_ request: WatchRequest.RequestUnion, on stream: Int) {
        guard streams.contains(stream) else { return }
        let bytes = WatchRequest(requestUnion: request).encoded()
        shell.member.watchRequest(WatchStreamID(rawValue: UInt64(stream)), bytes.view, from: .none, into: &shell.output)
        withExtendedLifetime(bytes) {}
    }

    private func drain(_ stream: Int) {
        if streams.contains(stream) { shell.member.watchDrained(WatchStreamID(rawValue: UInt64(stream))) }
    }

    private func settle() throws {
        var count = -1
        while count < results.count {
            count = results.count
            Set(streams).sorted().forEach(drain)
            try runUntilIdle()
        }
        try model?.checkNothingIsMissing(because: "lost event", kind: "lost-event")
    }

    // MARK: Requests

    private func request(_ command: Substring) throws {
        let words = Words(command)
        switch words[0] {
        case "put":
            try send(.put, put(words), expecting: model?.store.put(put(words))) {
                "revision \($0.header?.revision ?? 0)"
            }
        case "get": try send(.range, get(words), expecting: model?.store.range(get(words)), Self.describe)
        case "del":
            let request = DeleteRangeRequest(key: words.key)
            let expected = model?.store.delete(request)
            send(.deleteRange, request, expecting: expected.map { .success($0) }) { (response: DeleteRangeResponse) in
                "revision \(response.header?.revision ?? 0)"
            }
        case "txn":
            try send(.txn, txn(command), expecting: model?.store.txn(txn(command), isReadOnly: false), Self.describe)
        case "compact":
            let revision = try words.revision(1)
            _ = model?.store.compact(revision.rawValue)
            let request = CompactionRequest(revision: revision, physical: words[2] == "physical")
            send(.compact, request) { (_: CompactionResponse) in "compacted" }
        case "grant":
            let request = try LeaseGrantRequest(ttl: Int64(words.number(2)), id: words.lease(1))
            model?.store.leases.insert(request.id.rawValue)
            send(.leaseGrant, request) { (_: LeaseGrantResponse) in "granted" }
        case "renew":
            send(.leaseKeepAlive, LeaseKeepAliveRequest(id: try words.lease(1))) { (response: LeaseKeepAliveResponse) in
                response.ttl > 0 ? "renewed" : "expired"
            }
        default: throw words.unknown
        }
    }

    private func send<Reply: WireMessage>(
        _ method: Member.Method, _ message: some WireMessage, expecting prediction: Result<Reply, APIError>? = nil,
        _ describe: @escaping (Reply) -> String
    ) {
        let expected: String? =
            switch prediction {
            case .success(let response): describe(response)
            case .failure(let error): error.text
            case nil: nil
            }
        calls.append(Call(describe: { describe(try Reply(decoding: $0)) }, expected: expected))
        unanswered += 1
        let request = RequestID(rawValue: UInt64(calls.count))
        let bytes = message.encoded()
        shell.member.request(
            method, bytes.view, as: request, from: .none, over: ClientConnection(), into: &shell.output)
        withExtendedLifetime(bytes) {}
    }

    private func put(_ words: Words) throws -> PutRequest {
        var request = PutRequest(key: words.key, value: ByteSlice(utf8: words[2]))
        if words[3] == "same" { request.ignoreLease = true } else { request.lease = try words.lease(3) }
        return request
    }

    private func get(_ words: Words) throws -> RangeRequest {
        RangeRequest(key: words.key, revision: try words.revision(2))
    }

    private func txn(_ command: Substring) throws -> TxnRequest {
        let words = Words(command)
        let parts = command.split(separator: " then ")
        guard parts.count == 2 else { throw words.unknown }
        let branches = try parts[1].split(separator: " else ").map { try $0.split(separator: ", ").map(operation) }
        let comparison = Compare(
            result: .equal, target: .value, key: ByteSlice(utf8: words[2]),
            targetUnion: .value(ByteSlice(utf8: words[3])))
        return TxnRequest(compare: [comparison], success: branches[0], failure: branches.count > 1 ? branches[1] : [])
    }

    private func operation(_ text: Substring) throws -> RequestOp {
        let words = Words(text)
        switch words[0] {
        case "put": return RequestOp(request: .requestPut(try put(words)))
        case "keep":
            let request = PutRequest(key: words.key, lease: try words.lease(2), ignoreValue: true)
            return RequestOp(request: .requestPut(request))
        case "get": return RequestOp(request: .requestRange(try get(words)))
        case "del": return RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: words.key)))
        case "nested":
            return RequestOp(
                request: .requestTxn(TxnRequest(success: [try operation(text.dropFirst("nested ".count))])))
        default: throw words.unknown
        }
    }

    // MARK: Responses

    private static func describe(_ range: RangeResponse) -> String {
        range.kvs.first.map { "\($0.key.lossyText)=\($0.value.lossyText)" } ?? "not found"
    }

    private static func describe(_ txn: TxnResponse) -> String {
        "\(txn.succeeded ? "then" : "else") at revision \(txn.header?.revision ?? 0)" + describeReads(in: txn)
    }

    private static func describeReads(in txn: TxnResponse) -> String {
        txn.responses.map { operation in
            switch operation.response {
            case .responseRange(let range): ", " + describe(range)
            case .responseTxn(let nested): describeReads(in: nested)
            default: ""
            }
        }.joined()
    }

    private static func describe(_ watch: WatchResponse) -> [String] {
        if watch.canceled { return ["canceled"] }
        if watch.created { return [] }
        if watch.events.isEmpty { return ["progress \(watch.header?.revision ?? 0)"] }
        return watch.events.map { "\($0.type == .put ? "PUT" : "DELETE") \($0.kv?.modRevision ?? 0)" }
    }
}

extension Words {
    fileprivate var key: ByteSlice { ByteSlice(utf8: self[1]) }
    func revision(_ position: Int) throws -> Revision { Revision(rawValue: Int64(try number(position))) }
    fileprivate func stream(_ position: Int) throws -> Int { max(1, try number(position)) }
    func lease(_ position: Int) throws -> LeaseID { LeaseID(rawValue: Int64(try number(position))) }
}
