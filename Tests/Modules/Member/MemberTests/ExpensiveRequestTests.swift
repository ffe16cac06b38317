// ExpensiveRequestTests.swift: a search for the request that keeps Raft waiting for the longest time.
//
// Raft is blocked while a member runs a turn, so every turn must be short, whatever clients ask for. A background job
// can take longer (Member/Writes/Job.swift), but it blocks other clients, so reads must never need one. To find
// violations, the test generates key-value, watch, lease and maintenance requests against a store with long histories
// and large values. It measures each request's longest turn, and mutates the worst requests to make them worse:
//
//     choices  [ 3, 991, 17, 4, ... ]  --->  txn with 4 ranges, sorted by value ...  --->  longest turn 3.1 ms
//                  | one of them is replaced
//              [ 3, 991, 62, 4, ... ]  --->  txn with 4 ranges, limit 1 ...          --->  longest turn 4.0 ms: keep it
//
// A request is built from a list of random numbers, so every request can be changed in the same way.
//
// By default, the test sends 20 random requests to a small store and checks the counted work, which is the same on
// every machine. To search for ten minutes with a million keys and check the CPU time:
//
//     ETCD_SEARCH_SECONDS=600 ETCD_SEARCH_KEYS=1000000 swift test -c release --filter ExpensiveRequestTests

import Apply
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Foundation
import Identifiers
internal import MVCC
import Member
import MemoryShell
import Protobuf
import Raft
import RandomGenerator
import TestSupport
import Testing
import Watch
import Work

/// A list of numbers from which a request is built. It grows as needed.
private struct Choices: CustomStringConvertible {
    private(set) var numbers: [UInt32]
    private var next = 0
    private var random: RandomGenerator

    init(_ numbers: [UInt32] = [], seed: UInt64) {
        self.numbers = numbers
        random = RandomGenerator(seed: seed)
    }

    mutating func number() -> UInt32 {
        if next == numbers.count { numbers.append(roll()) }
        defer { next += 1 }
        return numbers[next]
    }

    /// A random 31-bit number.
    private mutating func roll() -> UInt32 { UInt32(random.next() >> 33) }

    mutating func below(_ limit: Int) -> Int { Int(number()) % limit }
    mutating func once(in count: Int) -> Bool { below(count) == 0 }
    mutating func pick<Element>(_ list: [Element]) -> Element { list[below(list.count)] }

    /// The numbers used so far, with one to three of them incremented or replaced.
    func changed(seed: UInt64) -> Choices {
        var choices = Choices(Array(numbers.prefix(next)), seed: seed)
        for _ in 0...Int(choices.roll() % 3) where !choices.numbers.isEmpty {
            let index = Int(choices.roll()) % choices.numbers.count
            choices.numbers[index] = choices.roll() % 4 == 0 ? choices.numbers[index] &+ 1 : choices.roll()
        }
        return choices
    }

    var description: String { "\(numbers)" }
}

/// Builds a request for the store that `MeasuredMember` has filled.
private struct Request {
    enum Kind {
        case call(Member.Method, ByteSlice)
        case watch(WatchCreateRequest)
    }

    let kind: Kind
    /// Describes the request. It's lazy because formatting can take longer than the request itself.
    let name: () -> String

    init(_ choices: inout Choices, keys: Int, revision: Revision) {
        let randomRange = { (choices: inout Choices) in Self.range(&choices, keys, revision) }
        // The first choice selects the kind of request. The known requests at the end of this file depend on these case
        // numbers, and on the order in which choices are consumed.
        switch choices.below(20) {
        case 0, 1:
            let range = randomRange(&choices)
            kind = .call(.range, range.encoded())
            name = { "range \(range)" }
        case 2: (kind, name) = Self.call(.txn, Self.txn(&choices, keys, revision, depth: 0))
        case 3:
            // A tree of nested transactions, optionally wrapped in a chain of further ones.
            let width = 2 + choices.below(44)
            let depth = 1 + choices.below(5)
            var operationCount = 0
            let isDeletion = choices.once(in: 2)
            let wrappers = choices.pick([0, 0, 5, 50])
            let padding = choices.pick([0, 0, 100, 10_000])
            // As many operations as the limits for their total and for the size of a request allow.
            let operationLimit = min(31_000 / (depth + wrappers) / (1 + padding / 256), 1_400_000 / (20 + padding))
            var txn = Self.nestedTxn(
                width, depth, &operationCount, upTo: operationLimit, padding: padding, isDeletion: isDeletion)
            for _ in 0..<wrappers { txn = TxnRequest(success: [RequestOp(request: .requestTxn(txn))]) }
            let count = operationCount
            kind = .call(.txn, txn.encoded())
            name = { "txn with \(count) operations, \(width) in each of \(depth) levels, inside \(wrappers) more" }
        case 4, 5: (kind, name) = Self.call(.deleteRange, Self.deletion(&choices, keys))
        case 6: (kind, name) = Self.call(.put, Self.put(&choices, keys))
        case 7, 8:
            let range = Self.deletion(&choices, keys)
            let request = WatchCreateRequest(
                key: range.key, rangeEnd: range.rangeEnd,
                startRevision: choices.once(in: 2)
                    ? .zero : Revision(rawValue: Int64(choices.below(Int(revision.rawValue)))),
                prevKV: choices.once(in: 2), fragment: choices.once(in: 4))
            kind = .watch(request)
            name = { "watch \(request)" }
        case 9: (kind, name) = Self.call(.hashKV, HashKVRequest())
        case 10: (kind, name) = Self.call(.hash, HashRequest())
        case 11:
            (kind, name) = Self.call(.leaseTimeToLive, LeaseTimeToLiveRequest(id: Self.lease(&choices), keys: true))
        case 12: (kind, name) = Self.call(.leaseRevoke, LeaseRevokeRequest(id: Self.lease(&choices)))
        case 13: (kind, name) = Self.call(.leaseLeases, LeaseLeasesRequest())
        case 14:
            let back = Int64(choices.below(2000))
            (kind, name) = Self.call(
                .compact,
                CompactionRequest(revision: Revision(rawValue: revision.rawValue - back), physical: choices.once(in: 2))
            )
        case 15: (kind, name) = Self.call(.defragment, DefragmentRequest())
        case 16: (kind, name) = Self.call(.leaseKeepAlive, LeaseKeepAliveRequest(id: Self.lease(&choices)))
        case 18, 19:
            // Up to 127 comparisons or 8 gets that cover the keys with long histories or long values.
            let isGet = choices.once(in: 2)
            let count = choices.pick([1, 127])
            var get = randomRange(&choices)
            (get.key, get.rangeEnd) = choices.pick([
                (MeasuredMember.key(0), MeasuredMember.key(MeasuredMember.longCount)), ("k", "l"),
            ])
            let compare = Compare(
                result: .notEqual, target: .value, key: get.key,
                targetUnion: .value(MeasuredMember.longValue(0).prefix(10_000)),
                rangeEnd: get.rangeEnd)
            var txn = TxnRequest(compare: Array(repeating: compare, count: isGet ? 0 : count))
            txn.success = Array(repeating: RequestOp(request: .requestRange(get)), count: isGet ? min(count, 8) : 0)
            if choices.once(in: 2) { txn = TxnRequest(success: [RequestOp(request: .requestTxn(txn))]) }
            kind = .call(.txn, txn.encoded())
            name = { "txn without writes: \(count) times \(isGet ? "get" : "compare") \(get)" }
        default: (kind, name) = Self.call(.rangeStream, randomRange(&choices))
        }
    }

    var isRead: Bool {
        guard case .call(let method, let message) = kind else { return true }
        if method == .txn { return (try? TxnRequest.View(decoding: message.view)).map(RequestCheck.hasWrite) == false }
        return [.range, .rangeStream, .hash, .hashKV, .leaseTimeToLive, .leaseLeases].contains(method)
    }

    private static func call(_ method: Member.Method, _ message: some WireMessage) -> (Kind, () -> String) {
        (.call(method, message.encoded()), { "\(message)" })
    }

    private static func key(_ choices: inout Choices, _ keys: Int) -> ByteSlice {
        MeasuredMember.key(choices.below(keys))
    }

    /// A single key, a part of the keys, or all of them.
    private static func end(_ choices: inout Choices, of key: ByteSlice) -> (key: ByteSlice, end: ByteSlice) {
        switch choices.below(4) {
        case 0: (key, ByteSlice())
        case 1: (key, ByteSlice([0]))
        case 2: (ByteSlice(copying: key.view.prefix(max(1, key.count - 1 - choices.below(6)))), "l")
        default: ("k", "l")
        }
    }

    private static func lease(_ choices: inout Choices) -> LeaseID { LeaseID(rawValue: Int64(1 + choices.below(2))) }

    private static func range(_ choices: inout Choices, _ keys: Int, _ revision: Revision) -> RangeRequest {
        let range = end(&choices, of: key(&choices, keys))
        return RangeRequest(
            key: range.key, rangeEnd: range.end, limit: choices.pick([0, 0, 1, 1000]),
            revision: choices.once(in: 3)
                ? Revision(rawValue: revision.rawValue * Int64(1 + choices.below(100)) / 100) : .zero,
            sortOrder: choices.pick([.unordered, .ascend, .descend]),
            sortTarget: choices.pick([.key, .version, .create, .mod, .value, .value]),
            serializable: choices.once(in: 2),
            keysOnly: choices.once(in: 3), countOnly: choices.once(in: 5),
            minModRevision: choices.pick([0, 0, 3]), maxCreateRevision: choices.pick([0, 0, 90]))
    }

    private static func deletion(_ choices: inout Choices, _ keys: Int) -> DeleteRangeRequest {
        let range = end(&choices, of: key(&choices, keys))
        return DeleteRangeRequest(key: range.key, rangeEnd: range.end, prevKV: choices.once(in: 2))
    }

    private static func put(_ choices: inout Choices, _ keys: Int) -> PutRequest {
        let value = ByteSlice([UInt8](repeating: 1, count: choices.pick([0, 10, 1000, 100_000, 1_400_000])))
        return PutRequest(
            key: key(&choices, keys), value: value, lease: choices.once(in: 3) ? lease(&choices) : .none,
            prevKV: choices.once(in: 2))
    }

    /// A tree of transactions with `width` children per level, whose leaves are puts or deletions. `operationCount`
    /// counts the leaves, and `padding` makes their keys longer.
    private static func nestedTxn(
        _ width: Int, _ depth: Int, _ operationCount: inout Int, upTo operationLimit: Int, padding: Int,
        isDeletion: Bool
    ) -> TxnRequest {
        var txn = TxnRequest()
        for _ in 0..<width where operationCount < operationLimit {
            if depth > 1 {
                let inner = nestedTxn(
                    width, depth - 1, &operationCount, upTo: operationLimit, padding: padding, isDeletion: isDeletion)
                txn.success.append(RequestOp(request: .requestTxn(inner)))
                continue
            }
            operationCount += 1
            let key = ByteSlice(MeasuredMember.key(operationCount).array + [UInt8](repeating: 1, count: padding))
            txn.success.append(
                RequestOp(
                    request: isDeletion
                        ? .requestDeleteRange(DeleteRangeRequest(key: key)) : .requestPut(PutRequest(key: key))))
        }
        return txn
    }

    /// A random mix of comparisons and operations, with up to two levels of nested transactions.
    private static func txn(_ choices: inout Choices, _ keys: Int, _ revision: Revision, depth: Int) -> TxnRequest {
        var txn = TxnRequest()
        let compares = choices.pick([0, 1, 10, 120])
        let operations = choices.pick([1, 3, 30, 120 - 30 * depth])
        for _ in 0..<compares {
            let range = end(&choices, of: key(&choices, keys))
            // True for all keys, so that the whole range is compared.
            var compare = Compare(result: .greater, target: .mod, key: range.key, rangeEnd: range.end)
            compare.targetUnion = .modRevision(.zero)
            if choices.once(in: 2) {
                compare.result = .notEqual
                compare.target = .value
                compare.targetUnion = .value("no key has this")
            }
            txn.compare.append(compare)
        }
        for _ in 0..<operations {
            let request: RequestOp.Request =
                switch choices.below(8) {
                case 0: .requestPut(put(&choices, keys))
                case 1: .requestDeleteRange(deletion(&choices, keys))
                case 2 where depth < 2: .requestTxn(Self.txn(&choices, keys, revision, depth: depth + 1))
                default: .requestRange(range(&choices, keys, revision))
                }
            txn.success.append(RequestOp(request: request))
        }
        txn.failure = txn.success.suffix(1)
        return txn
    }
}

/// A member with many keys, and its longest turns.
private final class MeasuredMember {
    let keys: Int
    let shell: TestShell
    /// Who sends the requests. While auth is on, it is alice, whose permissions are checked for each key.
    private var client = Credentials.none
    /// For the current request: the longest turn, in microseconds of CPU time, and the most work of a turn.
    private(set) var longestTurnMicroseconds = 0
    private(set) var mostWork = 0
    private(set) var turns = 0
    /// The longest time that a short get of another client would have waited: for a turn, or for a job.
    private(set) var longestWaitMicroseconds = 0
    private var jobs = 0
    private var request: UInt64 = 1_000_000
    private var isMeasuring = false
    /// Whether the last request has not been answered yet.
    private var isWaiting = false

    /// The offset gives all keys the same length, so they sort by number.
    static func key(_ number: Int) -> ByteSlice { ByteSlice(utf8: "k" + String(10_000_000 + number)) }

    /// The first keys have long values that differ only at their end, and the first four also have long histories.
    static let longCount = 60
    static func longValue(_ number: Int) -> ByteSlice {
        ByteSlice([UInt8](repeating: 1, count: 100_000) + [UInt8(number * 37 % 256)])
    }

    init(keys: Int, withUsers: Bool) throws {
        self.keys = keys
        var options = TestShell.options
        options.quotaBytes = 1 << 40
        shell = try TestShell(
            MemoryDisks(initialMembers: 1, databaseLimit: max(1 << 30, 4096 * keys)), options: options)
        shell.runUntilIdle()
        for id in [1, 2] as [LeaseID] { call(.leaseGrant, LeaseGrantRequest(ttl: 1_000_000, id: id).encoded()) }
        shell.member.openWatch(WatchStreamID(rawValue: 1))
        shell.watch(
            1, WatchRequest(requestUnion: .createRequest(WatchCreateRequest(key: "k", rangeEnd: "l", prevKV: true))))
        fill()
        let historyPuts = (0..<4).map { RequestOp(request: .requestPut(PutRequest(key: Self.key($0)))) }
        for _ in 0..<keys / 10 { call(.txn, TxnRequest(success: historyPuts).encoded()) }
        for number in 0..<Self.longCount {
            call(.put, PutRequest(key: Self.key(number), value: Self.longValue(number)).encoded())
        }
        if withUsers { enableAuth() }
    }

    private func enableAuth() {
        let noPassword = UserAddOptions(noPassword: true)
        let permission = AuthPermission(permType: .readwrite, key: "k", rangeEnd: "l")
        call(.command(.authUserAdd), AuthUserAddRequest(name: "root", options: noPassword).encoded())
        call(.command(.authUserAdd), AuthUserAddRequest(name: "alice", options: noPassword).encoded())
        call(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "root", role: "root").encoded())
        call(.command(.authRoleAdd), AuthRoleAddRequest(name: "web").encoded())
        call(
            .command(.authRoleGrantPermission), AuthRoleGrantPermissionRequest(name: "web", perm: permission).encoded())
        call(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "alice", role: "web").encoded())
        call(.command(.authEnable), AuthEnableRequest().encoded())
        precondition(shell.member.isAuthEnabled)
        client = .certificate("alice")
    }

    /// Puts the keys. A third of them gets a lease.
    private func fill(every step: Int = 1) {
        // 120 puts per transaction stay below the limit of 128 operations. Multiplying by a prime scrambles the values,
        // so their order differs from the keys'.
        for start in stride(from: 0, to: keys, by: 120) {
            var txn = TxnRequest()
            for number in stride(from: start, to: min(start + 120, keys), by: step) {
                let put = PutRequest(
                    key: Self.key(number), value: ByteSlice(utf8: "\(number &* 7919 % 1_000_003)"),
                    lease: number % 3 == 0 ? 1 : .none)
                txn.success.append(RequestOp(request: .requestPut(put)))
            }
            call(.txn, txn.encoded())
        }
    }

    /// Puts the keys again after they were deleted, with or without their lease.
    func fillIfNeeded() {
        isMeasuring = false
        // For each put of alice, all keys of its lease are checked, as in etcd. With a million keys, that would take
        // hours.
        let user = client
        if shell.member.isAuthEnabled { client = .certificate("root") }
        defer { client = user }
        // The history of a long search would fill the memory.
        if shell.member.backendBytesInUse > 1024 * keys {
            call(.compact, CompactionRequest(revision: shell.member.revision, physical: true).encoded())
        }
        let hasLease = shell.member.leaseIDs.contains(1)
        if !hasLease { call(.leaseGrant, LeaseGrantRequest(ttl: 1_000_000, id: 1).encoded()) }
        if shell.member.existingKeyCount < keys / 2 { fill() } else if !hasLease { fill(every: 3) }
    }

    /// Resets the measurements and runs one request to completion.
    func execute(_ next: Request) {
        longestTurnMicroseconds = 0
        mostWork = 0
        turns = 0
        isMeasuring = true
        longestWaitMicroseconds = 0
        jobs = 0
        defer { #expect(jobs == 0 || !next.isRead, "a read needs a job: \(next.name().prefix(400))") }
        switch next.kind {
        case .call(let method, let message): call(method, message)
        case .watch(let watch):
            let stream = WatchStreamID(rawValue: 2)
            let message = WatchRequest(requestUnion: .createRequest(watch)).encoded()
            shell.member.openWatch(stream)
            turn { $0.watchRequest(stream, message.view, from: self.client, into: &$1) }
            finish()
            shell.member.closeWatch(stream)
        }
    }

    private func call(_ method: Member.Method, _ message: ByteSlice) {
        request = request + 1
        isWaiting = true
        turn {
            $0.request(method, message.view, as: RequestID(rawValue: self.request << 32), from: self.client, into: &$1)
        }
        finish()
        // Some requests wait for the next page batch, which a timer closes.
        for _ in 0..<1000 where isWaiting {
            turn { _, _ in }
            finish()
        }
        guard isWaiting else { return }
        Issue.record("\(method) is not answered, although the member has no work")
        shell.member.cancel(RequestID(rawValue: request << 32))
    }

    /// One turn of the member, and the measurement.
    private func turn(_ body: (inout Member, inout Member.Output) -> Void) {
        shell.now += 1
        let start = Self.microseconds
        shell.member.advance(toMilliseconds: shell.now, into: &shell.output)
        body(&shell.member, &shell.output)
        shell.member.finishTurn(into: &shell.output)
        let time = Self.microseconds - start
        if isMeasuring {
            longestTurnMicroseconds = max(longestTurnMicroseconds, time)
            mostWork = max(mostWork, shell.member.lastTurnWork)
            turns = turns + 1
            longestWaitMicroseconds = max(longestWaitMicroseconds, time)
        }
        for case .stop(let reason) in shell.output.effects { preconditionFailure("the member has stopped: \(reason)") }
    }

    /// Runs turns and disks until no work is left.
    private func finish() {
        while true {
            var job: Job?
            for case .job(let new) in shell.output.effects { job = new }
            let (ticket, pages) = takeEffects()
            if ticket > .zero { turn { $0.logDurable(ticket, into: &$1) } }
            for transaction in pages { turn { $0.pagesDurable(transaction, into: &$1) } }
            if let job {
                let start = Self.microseconds
                job.run()
                longestWaitMicroseconds = max(longestWaitMicroseconds, Self.microseconds - start)
                jobs = jobs + 1
                turn { $0.takeBack(job, into: &$1) }
            }
            if ticket > .zero || !pages.isEmpty || job != nil { continue }
            guard shell.member.hasWork else { return }
            turn { _, _ in }
        }
    }

    /// Plays the disks and the clients. Returns the WAL ticket and page transactions to report as durable.
    private func takeEffects() -> (ticket: Raft.Ticket, pages: [UInt64]) {
        var ticket = Raft.Ticket.zero
        var pages = [UInt64]()
        for effect in shell.output.effects {
            switch effect {
            case .persist(let write): ticket = max(ticket, write.ticket)
            case .pages(let batch):
                shell.disks.write(batch)
                pages.append(batch.transaction)
            case .watch(let stream, _): shell.member.watchDrained(stream)
            case .reply, .piece(_, _, _, isLast: true), .reject, .malformed: isWaiting = false
            case .streamMessage(let id, _, _), .measured(let id, _, _), .piece(let id, _, _, _):
                shell.member.continueStream(id)
            default: break
            }
        }
        shell.output.removeAll()
        return (ticket, pages)
    }

    /// The CPU time of this process. No other test runs during a search.
    private static var microseconds: Int { Int(clock()) }
}

@Suite("The most expensive request", .serialized)
struct ExpensiveRequestTests {
    /// One of the most expensive requests so far. Its cost is its longest turn: in microseconds during a timed search,
    /// and otherwise in units of work.
    private struct Candidate {
        let choices: Choices
        let cost: Int
        let summary: String
    }

    private static let environment = ProcessInfo.processInfo.environment
    private static let seconds = environment["ETCD_SEARCH_SECONDS"].flatMap(Double.init)
    private static let keys = environment["ETCD_SEARCH_KEYS"].flatMap(Int.init) ?? 20_000
    private static let limit = WorkLimits().longestTurn
    private static let firstSeed = environment["ETCD_TEST_FIRST_SEED"].flatMap(UInt64.init) ?? 1

    /// What earlier searches have found: the first choices of each request.
    private static let known: [(name: String, choices: [UInt32])] = [
        ("127 comparisons of all values", [18, 1, 1, 0, 3, 0, 1, 0, 0, 0, 1, 1, 0, 0, 1, 1]),
        ("the same inside another transaction", [18, 1, 1, 0, 3, 0, 1, 0, 0, 0, 1, 1, 0, 0, 1, 0]),
        ("long histories at an old revision", [18, 0, 1, 0, 3, 0, 0, 20, 0, 0, 0, 1, 1, 0, 0, 0, 1]),
        ("long values, sorted by value", [18, 0, 1, 0, 3, 0, 1, 1, 4, 0, 0, 1, 0, 0, 0, 1]),
        ("delete all keys", [4, 0, 3, 1]),
        ("delete all keys, with their previous values", [4, 0, 3, 0]),
        ("revoke a lease with a third of the keys", [12, 0]),
        ("list the keys of that lease", [11, 0]),
        ("watch all keys from the beginning", [7, 0, 3, 1, 1, 5, 1, 1]),
        ("the same with previous values, in fragments", [7, 0, 3, 1, 1, 5, 0, 0]),
        ("all keys at an old revision, sorted by value", [0, 0, 3, 0, 0, 98, 2, 4, 0, 1, 1, 0, 0]),
        ("a transaction with 120 comparisons and 120 operations", [2, 3, 3]),
        ("transactions inside each other with 10,000 puts", [3, 40, 2, 1, 0, 0]),
        ("the same with deletions", [3, 40, 2, 0, 0, 0]),
        ("fifty transactions around puts with long keys", [3, 10, 1, 1, 3, 3]),
        ("put a key with the lease of a third of the keys", [6, 0, 5, 0, 0, 0]),
        ("renew that lease", [16, 0]),
        ("list all leases", [13]),
    ]

    @Test(
        "the most expensive known requests stay within the work limit for a turn", .needsOptimizer,
        arguments: [false, true])
    func knownRequestsKeepTurnsShort(withUsers: Bool) throws {
        let measured = try MeasuredMember(keys: Self.keys, withUsers: withUsers)
        for (name, numbers) in Self.known {
            var choices = Choices(numbers, seed: 1)
            measured.execute(Request(&choices, keys: Self.keys, revision: measured.shell.member.revision))
            #expect(measured.mostWork <= Self.limit, "\(name)")
            if Self.seconds != nil {
                print(
                    "\(name)\(withUsers ? ", with auth" : ""): longest turn \(measured.longestTurnMicroseconds) us, "
                        + "a get waits \(measured.longestWaitMicroseconds) us"
                )
            }
            measured.fillIfNeeded()
        }
    }

    @Test(
        "a random search finds no request that exceeds the limit for a turn", .needsOptimizer, arguments: [false, true])
    func randomSearchFindsNoLongTurn(withUsers: Bool) throws {
        let measured = try MeasuredMember(keys: Self.keys, withUsers: withUsers)
        var worst: [Candidate] = []
        // The runs with and without users get half of the time each.
        let end = Date().addingTimeInterval((Self.seconds ?? 0) / 2)
        var seed = Self.firstSeed
        while seed < Self.firstSeed + 20 || Date() < end {
            seed += 1
            // Every third request is new. The others are mutations of the ten worst so far.
            var choices =
                seed % 3 == 0 || worst.isEmpty
                ? Choices(seed: seed) : worst[Int(seed / 3) % worst.count].choices.changed(seed: seed)
            measured.fillIfNeeded()
            let request = Request(&choices, keys: Self.keys, revision: measured.shell.member.revision)
            measured.execute(request)
            let cost = Self.seconds == nil ? measured.mostWork : measured.longestTurnMicroseconds
            if worst.count == 10, cost <= worst[9].cost { continue }
            let summary =
                "\(measured.longestTurnMicroseconds) us, wait \(measured.longestWaitMicroseconds) us, "
                + "work \(measured.mostWork), \(measured.turns) turns: "
            worst.append(Candidate(choices: choices, cost: cost, summary: summary + request.name().prefix(400)))
            worst = Array(worst.sorted { $0.cost > $1.cost }.prefix(10))
        }
        if Self.seconds != nil {
            for candidate in worst {
                print("longest turn: \(candidate.summary) \(candidate.choices.numbers.prefix(40))")
            }
        }
        // A timed search allows 50 ms of CPU time per turn.
        let limit = Self.seconds == nil ? Self.limit : 50_000
        #expect(worst[0].cost <= limit, "\(worst[0].summary)")
    }
}
