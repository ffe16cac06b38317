// WatchRig.swift: a store with its watch hub and clients, without a network.
//
// Each client is a list of decoded responses. For a client that does not read, `drained` is not called, so the hub
// blocks its stream.

import Backend
import BoltFile
import Bytes
import Containers
import EtcdAPI
import Foundation
import Identifiers
import MVCC
import Protobuf
import TestSupport
import Testing
import Watch
import Work

/// A change that a test makes.
enum WatchOp: CustomStringConvertible {
    case put(ByteSlice, ByteSlice)
    /// Deletes the keys from the first up to the second, excluding it. If the second is empty, deletes a single key.
    case delete(ByteSlice, ByteSlice)

    var request: RequestOp {
        switch self {
        case .put(let key, let value): RequestOp(request: .requestPut(PutRequest(key: key, value: value)))
        case .delete(let key, let end):
            RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key, rangeEnd: end)))
        }
    }

    var description: String {
        switch self {
        case .put(let key, let value): "put \(key) \(value.count) bytes"
        case .delete(let key, let end): "delete \(key) \(end)"
        }
    }
}

final class WatchRig {
    private let image = StableBytes(zeros: 64 << 20)
    private var fileLength: Int
    private(set) var backend: Backend
    private(set) var store: Store
    var hub: WatchHub
    let header = HeaderFields(cluster: 0xC1, member: 0x3E, term: 5)
    /// The responses sent to each stream, in order.
    var received: [WatchStreamID: [WatchResponse]] = [:]
    /// Streams whose clients do not read.
    var blocked: Set<WatchStreamID> = []
    /// The work budget for one call to the hub, and the threshold for running a job.
    var work = WorkLimits()
    /// The work of the last call.
    private(set) var spent = 0
    /// How often the hub found a revision too expensive for a slice, so that a member would have run it as a job.
    private(set) var jobs = 0
    /// How many responses came in parts instead of a single buffer.
    private(set) var longReplies = 0
    /// How many catch-up calls ended partway through a revision.
    private(set) var largeRevisionCalls = 0
    /// The size of each response.
    var sizes: [Int] = []

    init(_ limits: WatchHub.Limits = WatchHub.Limits()) throws {
        let file = BoltFile.newFile(pageSize: 4096)
        image.write(file.view, at: 0)
        fileLength = file.count
        let backend = try Backend(try BoltFile(simulated: image, fileLength: file.count))
        store = try Store(restoring: backend, seed: 1)
        self.backend = backend
        hub = WatchHub(notified: store.revision, limits: limits, seed: 1)
    }

    // MARK: Writing

    /// Executes one transaction. Sends its events immediately, unless `defersEvents` is true.
    func write(_ ops: [WatchOp], defersEvents: Bool = false) throws {
        let request = TxnRequest(success: ops.map(\.request)).encoded()
        _ = try store.txn(try TxnRequest.View(decoding: request.view), in: &backend, hasLease: { _ in false })
        withExtendedLifetime(request) {}
        if !defersEvents { try notify() }
    }

    func put(_ key: ByteSlice, _ value: ByteSlice = "v") throws { try write([.put(key, value)]) }
    func delete(_ key: ByteSlice) throws { try write([.delete(key, ByteSlice())]) }

    /// Starts a compaction and executes up to `steps` of its steps.
    func compact(_ revision: Revision, steps: Int = .max) throws {
        try notifyAll()
        try compactStore(revision, steps: steps)
    }

    /// Like `compact`, but without sending new events first.
    func compactStore(_ revision: Revision, steps: Int = .max) throws {
        var reply = ByteBuffer()
        try store.compact(at: revision, in: &backend, header: header, into: &reply)
        try compactionSteps(steps)
    }

    func compactionSteps(_ steps: Int) throws {
        var remaining = steps
        while store.isCompacting, remaining > 0 {
            var slice = Budget(1000)
            _ = try store.compactionStep(in: &backend, &slice)
            remaining -= 1
        }
    }

    // MARK: The hub

    /// Sends one slice of new events to the synced watchers.
    func notify() throws {
        try callOrJob(work.slice) { try hub.notify(store, backend, header, &$0, limit: $1) }
    }

    func notifyAll() throws { while hub.notified < store.revision { try notify() } }

    /// Sends all new events, and then replays one slice of history to the watchers that are behind.
    func catchUpOnce() throws {
        try notifyAll()
        try call(work.history) { _ = try hub.catchUp(store, backend, header, &$0, limit: work.expensive) }
        if hub.collectedBytes > 0 { largeRevisionCalls += 1 }
    }

    /// Repeats an expensive call without a limit, as the member does.
    private func callOrJob(_ budget: Int, _ body: (inout Budget, _ limit: Int) throws -> Completion) throws {
        try call(budget) { slice in
            guard try body(&slice, work.expensive) == .expensive else { return }
            jobs += 1
            var minimalBudget = Budget(1)
            _ = try body(&minimalBudget, .max)
        }
    }

    /// Calls `catchUp` of the hub until it has no more work. Returns the number of slices.
    @discardableResult
    func catchUp() throws -> Int {
        var slices = 0
        try notifyAll()
        while hub.needsCatchUp {
            try catchUpOnce()
            slices += 1
            if slices > 1_000_000 { throw RigError.endless }
        }
        return slices
    }

    /// Sets the hub's clock to this time, which sends the progress notifications that are due.
    func advance(_ milliseconds: Int64) throws {
        try call(work.slice) { _ = hub.advance(toMilliseconds: milliseconds, header, &$0) }
    }

    var nextWake: Int64? { hub.nextWakeMilliseconds }

    /// Opens a watch stream. By default, each stream gets its own connection.
    func open(_ stream: WatchStreamID, over connection: UInt64? = nil, at now: Int64 = 0) {
        hub.open(stream, over: connection ?? stream.rawValue, nowMilliseconds: now)
    }

    func close(_ stream: WatchStreamID) {
        var budget = Budget.unlimited
        _ = hub.close(stream, &budget)
        blocked.remove(stream)
        received[stream] = nil
    }

    /// Makes the client read again.
    func unblock(_ stream: WatchStreamID) {
        blocked.remove(stream)
        hub.drained(stream)
    }

    func request(_ request: WatchRequest, on stream: WatchStreamID) throws {
        let message = request.encoded()
        try call(work.expensive) { try hub.request(message.view, on: stream, store, header, &$0) }
    }

    /// Creates a watcher and returns the response with `created`.
    @discardableResult
    func watch(_ create: WatchCreateRequest, on stream: WatchStreamID = 1) throws -> WatchResponse {
        try request(WatchRequest(requestUnion: .createRequest(create)), on: stream)
        return try #require(received[stream]?.last)
    }

    func cancel(_ id: Int64, on stream: WatchStreamID = 1) throws {
        try request(WatchRequest(requestUnion: .cancelRequest(WatchCancelRequest(watchID: id))), on: stream)
    }

    func requestProgress(on stream: WatchStreamID = 1) throws {
        try request(WatchRequest(requestUnion: .progressRequest(WatchProgressRequest())), on: stream)
    }

    /// The responses sent to a stream since the last call.
    func takeResponses(_ stream: WatchStreamID = 1) -> [WatchResponse] {
        defer { received[stream] = [] }
        return received[stream] ?? []
    }

    enum RigError: Error { case endless }

    /// Calls the hub, checks its invariants, and delivers the responses.
    private func call(_ limit: Int, _ body: (inout Budget) throws -> Void) throws {
        var budget = Budget(limit)
        try body(&budget)
        spent = budget.spent
        hub.checkInvariants()
        var streams: Set<WatchStreamID> = []
        while let reply = hub.replies.popFirst() {
            let message = bytes(of: reply)
            let response = try WatchResponse(decoding: message.view)
            // Encoding the message again must produce the same bytes.
            #expect(response.encoded() == message)
            received[reply.stream, default: []].append(response)
            sizes.append(message.count)
            streams.insert(reply.stream)
        }
        for stream in streams where !blocked.contains(stream) { hub.drained(stream) }
    }

    /// Passes a request to the hub without checking its invariants, which is slow with many watchers.
    @discardableResult
    func requestUnchecked(_ message: ByteSlice, _ store: borrowing Store) throws -> ByteSlice? {
        var budget = Budget.unlimited
        try hub.request(message.view, on: 1, store, header, &budget)
        hub.drained(1)
        return hub.replies.popFirst().map(bytes)
    }

    private func bytes(of reply: WatchReply) -> ByteSlice {
        if case .long = reply.message { longReplies += 1 }
        return reply.message.takeWhole()
    }
}

extension WatchStreamID: ExpressibleByIntegerLiteral {
    public init(integerLiteral value: UInt64) { self.init(rawValue: value) }
}

/// A short way to write a watch request.
func watching(
    _ key: ByteSlice, to end: ByteSlice = ByteSlice(), from start: Revision = .zero,
    filters: [WatchCreateRequest.FilterType] = [], previous: Bool = false, id: Int64 = 0, fragment: Bool = false,
    progress: Bool = false
) -> WatchCreateRequest {
    WatchCreateRequest(
        key: key, rangeEnd: end, startRevision: start, progressNotify: progress, filters: filters, prevKV: previous,
        watchID: id, fragment: fragment)
}

/// How many seeds the tests use; see Tests/long.sh.
enum WatchSettings {
    static let seeds = number("ETCD_TEST_SEEDS") ?? 30
    static let firstSeed = number("ETCD_TEST_FIRST_SEED") ?? 1
    static let isBenchmark = benchmarksAreFull

    private static func number(_ name: String) -> Int? { ProcessInfo.processInfo.environment[name].flatMap { Int($0) } }
}
