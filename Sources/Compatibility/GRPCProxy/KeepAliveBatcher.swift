// KeepAliveBatcher.swift: batches the lease keepalives of the proxy's clients.
//
// Batching works like group commit. While one batch is in flight, new keepalives accumulate. The next batch is a single
// call that renews each of their leases once, and each response goes to every client that asked for it. For example,
// with leases 7 and 9:
//
//     clients     7 | 7  9  7  7 |
//     member      7 ------------>| 7, 9 ------->
//
// A keepalive never shares the response of a batch that's already in flight. Its client counts the TTL from when it
// sent the request (LeaseKeeper.swift), so the renewal mustn't happen before that. The proxy also never renews a lease
// on its own, so a crashed client's lease expires as usual.
//
// READ NEXT  Namespace.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import GRPC
internal import HTTP2Session
internal import Identifiers
internal import Protobuf

/// The client streams waiting for each lease's renewal. A stream appears once per keepalive it has sent.
private typealias Renewals = [LeaseID: [ProxiedKeepAliveCall]]

final class KeepAliveBatcher {
    static let path = "/etcdserverpb.Lease/LeaseKeepAlive"
    /// A batch's timeout in nanoseconds. A lease lasts at least two seconds, so this leaves time to try another member.
    private static let initialTimeout: UInt64 = 1_000_000_000
    /// The timeout doubles with each consecutive failure, up to this many times.
    private static let maxTimeoutDoublings = 3
    /// Each consecutive failure adds this many nanoseconds to the delay before a retry.
    private static let backoffStep: UInt64 = 25_000_000
    private static let maxBackoffSteps = 10

    private let client: EtcdCaller
    /// Each caller's next batch. A caller has an entry, possibly empty, while a batch is in flight or awaiting a retry.
    private var waiting: [Caller: Renewals] = [:]

    init(_ client: EtcdCaller) { self.client = client }

    /// Adds a keepalive to the caller's next batch, and sends that right away if no batch is in progress.
    fileprivate func renew(_ lease: LeaseID, for call: ProxiedKeepAliveCall) {
        let isIdle = waiting[call.caller] == nil
        waiting[call.caller, default: [:]][lease, default: []].append(call)
        if isIdle { sendBatch(of: call.caller, failures: 0) }
    }

    /// Sends the caller's waiting keepalives. `failures` counts the consecutive batches that got no response at all.
    private func sendBatch(of caller: Caller, failures: Int) {
        // Drop the keepalives of streams that have ended. If none remain, the caller becomes idle.
        let renewals = (waiting[caller] ?? [:]).mapValues { $0.filter { !$0.call.isEnded } }.filter { !$1.isEmpty }
        guard !renewals.isEmpty else { return waiting[caller] = nil }
        waiting[caller] = [:]
        let timeout = Self.initialTimeout << min(failures, Self.maxTimeoutDoublings)
        Batch(renewals).send(for: caller, timeout: timeout, with: client) { [self] status, unanswered in
            if unanswered.isEmpty { return sendBatch(of: caller, failures: 0) }

            // Any other status means the member rejected something in the batch, so resending it wouldn't help.
            guard status.isUnavailable || [.deadlineExceeded, .ok].contains(status.code) else {
                renewSeparately(unanswered, of: caller)
                return sendBatch(of: caller, failures: 0)
            }

            // The failure is temporary, so retry the unanswered renewals with the next batch. If there's no leader,
            // clients that require one get the error instead, once we've failed as many times as there are endpoints.
            let failures = unanswered.count < renewals.count ? 0 : failures + 1
            if status.apiError == .noLeader, failures >= client.settings.endpoints.count {
                for call in unanswered.values.joined() where call.call.requiresLeader { call.call.finish(status) }
            }
            waiting[caller]?.merge(unanswered, uniquingKeysWith: +)
            let pause = UInt64(min(failures, Self.maxBackoffSteps)) * Self.backoffStep
            client.loop.deadlines.arm(Deadline { self.sendBatch(of: caller, failures: failures) }, after: pause)
        }
    }

    /// Retries each lease of a rejected batch on its own. The error doesn't say which lease caused it, and only that
    /// lease's clients should fail.
    private func renewSeparately(_ renewals: Renewals, of caller: Caller) {
        for (lease, calls) in renewals {
            Batch([lease: calls]).send(for: caller, timeout: client.settings.requestTimeout, with: client) {
                status, unanswered in
                for call in unanswered.values.joined() { call.call.finish(status) }
            }
        }
    }
}

/// One LeaseKeepAlive call to a member, which renews each lease once and fans out the responses.
private final class Batch: GRPCClientHandler {
    private var unanswered: Renewals
    private var ended: ((GRPCStatus, Renewals) -> Void)?

    init(_ renewals: Renewals) { unanswered = renewals }

    /// Starts the call. When it ends, `ended` receives its status and the renewals that got no response.
    func send(
        for caller: Caller, timeout: UInt64, with client: EtcdCaller, ended: @escaping (GRPCStatus, Renewals) -> Void
    ) {
        self.ended = ended
        let fields = HeaderList(caller.fields + [("hasleader", "true")])
        let call = client.channel.call(KeepAliveBatcher.path, metadata: fields, timeout: timeout, handler: self)
        for lease in unanswered.keys { call.send(LeaseKeepAliveRequest(id: lease)) }
        call.finishSending()
    }

    func call(_ call: GRPCClientCall, received message: ByteView) {
        guard let reply = try? LeaseKeepAliveResponse(decoding: ByteSlice(copying: message)) else { return }
        for waiting in unanswered.removeValue(forKey: reply.id) ?? [] { waiting.send(message) }
    }

    func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) { ended?(status, unanswered) }
}

/// A client's stream of keep-alives.
final class ProxiedKeepAliveCall: GRPCCallHandler {
    /// The approximate memory that a pending keepalive takes in its batch.
    private static let bytesPerRequest = 100
    private static let maxUnanswered = 10_000
    private static let maxOutgoingBytes = 1 << 20

    fileprivate let call: GRPCServerCall
    fileprivate let caller: Caller
    private let batcher: KeepAliveBatcher
    /// The number of keepalives awaiting a response. They count against the client's memory.
    private var unanswered = 0 { didSet { call.queuedBytes = Self.bytesPerRequest * unanswered } }
    /// Whether the client has finished sending. The stream then ends after our last response.
    private var isHalfClosed = false

    /// Backpressure: we stop reading requests while this is true.
    private var isFull: Bool { unanswered > Self.maxUnanswered || call.outgoingBytes > Self.maxOutgoingBytes }

    init(_ call: GRPCServerCall, _ batcher: KeepAliveBatcher) {
        self.call = call
        caller = Caller(call)
        self.batcher = batcher
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        do throws(WireError) {
            let lease = try LeaseKeepAliveRequest(decoding: message).id
            unanswered += 1
            if isFull { call.holdsMessages = true }
            batcher.renew(lease, for: self)
        } catch { call.finish(GRPCStatus(malformed: error)) }
    }

    fileprivate func send(_ reply: ByteView) {
        unanswered -= 1
        call.send(reply)
        if isHalfClosed, unanswered == 0 { call.finish(.ok) }
    }

    func callDrained(_ call: GRPCServerCall) { if call.holdsMessages, !isFull { call.releaseMessages() } }

    func callReceivedEnd(_ call: GRPCServerCall) {
        isHalfClosed = true
        if unanswered == 0 { call.finish(.ok) }
    }
}
