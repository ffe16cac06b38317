// RelayedCall.swift: forwards a unary or server-streaming call from the proxy to a member.
//
//     request --> namespace --> in the cache? --no--> member --> reply --> namespace --> client
//                                                       ^   \--> error --> safe to repeat? --no--> client
//                                                       +--------- pause ---------+
//
// The proxy retries by the same rules as any client (UnaryCall.swift). If a member fails during a write, the client
// gets an error, because the write may have been executed.
//
// Snapshots and range streams have many responses. If the client reads slowly, we stop reading from the member. Such a
// call gets a dedicated connection, because a member delays all large responses on a connection that isn't being read.
//
// We buffer each response in full, and only learn its size when it starts to arrive. If there's no memory for a read's
// response, we cancel the read, wait for memory (ClientMemory.swift) and send it again. Reading it slowly instead would
// delay the responses for all other clients.
//
// READ NEXT  LogInQueue.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Protobuf
internal import Work

final class RelayedCall: GRPCCallHandler, GRPCClientHandler {
    /// Backpressure: we stop reading from the member while more than this is waiting to be sent to the client.
    private static let holdAboveBytes = threshold(1 << 20, atLeast: 1)
    /// The HTTP/2 flow control window, which bounds what the member can send after we stop reading.
    private static let windowBytes: Int32 = 1 << 20
    /// The memory reserved for a streaming call: `holdAboveBytes`, `windowBytes` and two more responses.
    private static let streamBytes = 4 << 20
    /// A response that needs no more memory than this doesn't reserve any.
    private static let unreservedBytes = 32 << 10
    private static let maxAttempts = 10

    private let call: GRPCServerCall
    private let schema: CallSchema
    private let proxy: GRPCProxy
    /// The encoded request, with the namespace prefix added.
    private var request = ByteSlice()
    /// The memory that is held for the reply.
    private var reservedBytes = 0
    private var waitsForMemory = false
    /// The cache entry to fill, if this is a serializable read.
    private var entry: ReadCache.Entry?
    /// `ReadCache.newest` when the request arrived.
    private var revisionAtStart = Revision.zero
    /// The current call to a member. Each retry makes a new one.
    private var attempt: GRPCClientCall?
    /// The attempt's own connection, if this is a bulk stream.
    private var dedicatedChannel: GRPCChannel?
    /// When the attempt started, in nanoseconds on the event loop's clock.
    private var attemptedAt: UInt64 = 0
    /// The delay between retries, which doubles from 25 ms up to 500 ms.
    private var backoff = Backoff(base: 25_000_000, factor: 2, limit: 500_000_000)
    /// The reply of a unary call, until its status has arrived.
    private var reply: ByteSlice?

    init(_ call: GRPCServerCall, _ schema: CallSchema, of proxy: GRPCProxy) {
        self.call = call
        self.schema = schema
        self.proxy = proxy
    }

    // MARK: The client's side

    func call(_ call: GRPCServerCall, received message: ByteView) {
        do throws(WireError) {
            request = try proxy.namespace.request(ByteSlice(copying: message), of: schema.path)
        } catch { return call.finish(GRPCStatus(malformed: error)) }
        if let sizeError = proxy.sizeError(withRequestOf: request.count) { return call.finish(sizeError) }

        // Logins wait for their turn and bulk streams wait for memory. Everything else starts now.
        if schema.path == AuthenticateRequest.path { return proxy.loginQueue.add(call) { [self] in begin() } }
        guard isBulkStream else { return begin() }
        call.exchange.reserve(Self.streamBytes, for: .responses) { [self] in begin() }
    }

    /// Whether the call streams a large amount of data in many responses.
    private var isBulkStream: Bool {
        schema.path == "/etcdserverpb.Maintenance/Snapshot" || schema.path == "/etcdserverpb.KV/RangeStream"
    }

    /// Answers a serializable read from the cache if possible, and otherwise forwards the request.
    private func begin() {
        revisionAtStart = proxy.cache.newest
        if schema.path == RangeRequest.path, let range = try? RangeRequest(decoding: request), range.serializable {
            let cached = proxy.cache.entry(for: range, of: Caller(call), at: proxy.loop.now)
            if let reply = cached.reply {
                if hasMemory(for: reply.count) { respond(reply) }
                return
            }
            entry = cached
        }
        send()
    }

    private func respond(_ reply: ByteSlice) {
        self.reply = nil
        call.reply { $0.append(reply) }
        // Release the reservation, since the response is now accounted for in the send buffer.
        if reservedBytes > 0 { call.exchange.hold(0, for: .responses) }
    }

    /// Reserves memory for a response. If this returns false, the call has failed or will restart once memory is free.
    private func hasMemory(for replyBytes: Int) -> Bool {
        // The response exists twice while it's copied between buffers.
        let bytes = 2 * replyBytes
        let exchange = call.exchange
        guard bytes > max(reservedBytes, Self.unreservedBytes) else { return true }

        // Only a read can safely be canceled and sent again, and we do that at most once.
        let hasWaited = reservedBytes > 0
        reservedBytes = bytes
        if hasWaited || exchange.mayReserve(bytes) || !isRead {
            exchange.hold(bytes, for: .responses)
            return true
        }

        // Cancel the read and queue for memory. If the response could never fit, fail the call.
        waitsForMemory = true
        attempt?.cancel()
        let fits = exchange.reserve(bytes, for: .responses) { [self] in
            waitsForMemory = false
            entry = nil
            begin()
        }
        if !fits { call.finish(.tooManyRequests) }
        return false
    }

    /// Whether the request is a range read or a read-only transaction.
    private var isRead: Bool {
        guard schema.path == TxnRequest.path, let txn = try? TxnRequest(decoding: request) else {
            return schema.path == RangeRequest.path
        }
        return txn.operations.allSatisfy { if case .requestRange = $0.request { true } else { false } }
    }

    func callDrained(_ call: GRPCServerCall) { attempt?.releaseMessages() }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        if schema.path == AuthenticateRequest.path { proxy.loginQueue.remove(call) }
        // Once the response has started, we can cancel immediately without the member suspecting a reset flood.
        if reservedBytes > 0 { attempt?.cancel() }
        // Tell the member that the client is gone, or it would keep the client's place in a lock's queue.
        guard let attempt else { return }
        let age = proxy.loop.now - attemptedAt
        guard age < GRPCProxy.minimumCallDuration else { return attempt.cancel() }
        proxy.loop.deadlines.arm(Deadline { attempt.cancel() }, after: GRPCProxy.minimumCallDuration - age)
    }

    // MARK: The member's side

    /// Starts an attempt, passing on the client's token, deadline and leader requirement.
    private func send() {
        guard !call.isEnded else { return }
        attemptedAt = proxy.loop.now
        let timeLeft = call.deadline.map { max($0, attemptedAt + GRPCProxy.minimumCallDuration) - attemptedAt }
        let fields = Caller(call).fields + (call.requiresLeader ? [("hasleader", "true")] : [])
        if isBulkStream { dedicatedChannel = proxy.client.channel.duplicate(windowBytes: Self.windowBytes) }
        let attempt = (dedicatedChannel ?? proxy.client.channel).call(
            schema.path, metadata: HeaderList(fields), timeout: timeLeft, handler: self)
        guard !attempt.isEnded else { return }
        self.attempt = attempt
        attempt.send { $0.append(request) }
        attempt.finishSending()
    }

    /// Called when a response's length prefix arrives, before we've buffered its body.
    func call(_ attempt: GRPCClientCall, expects byteCount: Int) {
        if schema.kind == .unary, !call.isEnded { _ = hasMemory(for: byteCount) }
    }

    func call(_ attempt: GRPCClientCall, received message: ByteView) {
        do throws(WireError) {
            let reply = try proxy.namespace.reply(ByteSlice(copying: message), of: schema.path)
            guard schema.kind != .unary else { return self.reply = reply }
            call.send { $0.append(reply) }
            if call.outgoingBytes > Self.holdAboveBytes { attempt.holdsMessages = true }
        } catch { call.finish(GRPCStatus(malformed: error)) }
    }

    func callEnded(_ attempt: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) {
        self.attempt = nil
        // Defer closing the connection, because we're inside one of its callbacks.
        if let channel = dedicatedChannel.take() { proxy.loop.deadlines.arm(Deadline { channel.close() }, after: 0) }

        // If `hasMemory` canceled this attempt, it will also restart the call.
        if waitsForMemory { return }
        // Invalidate the cache even after an error, since a failed write may still have been executed.
        if attempt.reachedServer { proxy.cache.remove(changedBy: request, schema) }
        if status.code == .ok, let reply { return succeeded(reply) }
        reply = nil

        // Retry only if the member was unavailable. An expired token, for example, is for the client to replace.
        let mayRetry =
            status.isUnavailable && status.allowsRetry(schema.path, wasSent: attempt.reachedServer)
        guard mayRetry, !call.exchange.hasStarted, backoff.failures < Self.maxAttempts else {
            return call.finish(status)
        }
        proxy.loop.deadlines.arm(Deadline { self.send() }, after: backoff.next())
    }

    /// Updates the cache after a successful unary call, and responds to the client.
    private func succeeded(_ reply: ByteSlice) {
        // Track revisions for KV calls and all replicated calls. Revoking a lease, for example, also deletes keys.
        guard schema.path.hasPrefix("/etcdserverpb.KV/") || schema.handling == .replicated else {
            return respond(reply)
        }
        // Every response starts with the same header, so decode it as a message that has nothing but the header.
        let revision = (try? CompactionResponse(decoding: reply))?.header?.revision ?? .zero
        let isRange = schema.path == RangeRequest.path
        if proxy.cache.keepsOrder, isRange, revision < revisionAtStart, retryAsLinearizable() { return }
        // A linearizable read cannot be older than an earlier reply, unless the cluster was restored from a snapshot.
        if isRange, entry == nil, revision < revisionAtStart { proxy.cache.restart(at: revision) }
        if let entry { proxy.cache.fill(entry, with: reply, of: revision) }
        if !isRange || proxy.cache.keepsOrder { proxy.cache.recordRevision(revision) }
        respond(reply)
    }

    /// Resends a stale read as a linearizable one, which makes a lagging member catch up first. Returns false if it was
    /// already linearizable.
    private func retryAsLinearizable() -> Bool {
        guard var range = try? RangeRequest(decoding: request), range.serializable else { return false }
        range.serializable = false
        request = range.encoded()
        reply = nil
        entry = nil
        send()
        return true
    }
}

extension TxnRequest {
    /// The reads and writes of both branches, also those of nested transactions.
    var operations: [RequestOp] {
        (success + failure).flatMap { if case .requestTxn(let inner) = $0.request { inner.operations } else { [$0] } }
    }
}
