// LeaseKeeper.swift: keeps a lease alive while its client is running.
//
// Keys with a lease are deleted when the lease expires. This is how a cluster notices that a client has crashed. A
// client that is running renews its lease three times per lifetime (TTL), so it has time to find another member if one
// fails:
//
//     client -- KeepAlive lease 7 --> member        after 0, 3, 6, ... seconds for a TTL of 9 seconds
//     client <-------- TTL 9 -------- member
//
// If the connection breaks, the client fails over to another member. A frozen leader doesn't break any connections,
// though, and followers keep forwarding renewals to it until they elect a new one. So a client that gets no reply also
// tries the other members in turn. If no renewal succeeds for a whole TTL, the client must assume that the lease has
// expired, since another client may already hold its lock.
//
// The client counts the TTL from when it sent the request, because it can't know when the server renewed the lease. The
// reply can take seconds, for example while the cluster has no leader:
//
//     client    renewal sent |<------------- TTL 9 ------------->| the lease may be gone
//     server           renewed |<------------- TTL 9 ------------->|
//     client                         reply received |<------------- a TTL from here on would end too late
//
// SHOWN BY  EtcdCallerTests
// READ NEXT  ReplyStream.swift

internal import Bytes
package import EtcdAPI
internal import EventLoop
package import GRPC
package import Identifiers
internal import Protobuf

private let nanosecondsPerSecond: UInt64 = 1_000_000_000

extension GRPCStatus {
    /// The client has given up. Unlike after a member's "lease not found", the lease may still exist.
    package static let leaseNotRenewed = GRPCStatus(
        .unavailable, "no member has acknowledged a lease renewal in time")
}

extension EtcdCaller {
    /// Renews a lease until it expires or `cancel` is called. `received` gets each reply, and finally an error.
    ///
    /// `expiry` is when the lease expires if no renewal succeeds, on the event loop's clock. If it's nil, there's no
    /// deadline until the first reply.
    @discardableResult
    package func keepAlive(
        _ lease: LeaseID, until expiry: UInt64? = nil,
        received: @escaping (Result<LeaseKeepAliveResponse, GRPCStatus>) -> Void
    ) -> LeaseKeeper {
        let keeper = LeaseKeeper(lease, of: self, report: received)
        if let expiry { keeper.setExpiry(expiry) }
        keeper.open()
        return keeper
    }
}

/// A keepalive stream that renews one lease.
package final class LeaseKeeper: ResumableStream {
    private let lease: LeaseID
    private let report: (Result<LeaseKeepAliveResponse, GRPCStatus>) -> Void
    /// Fires when the next renewal is due or, while we're waiting for a reply, when it's time to try another member.
    private let renewalTimer = Deadline()
    /// The time between two renewals, in nanoseconds: a third of the TTL, which the first reply contains.
    private var interval: UInt64 = nanosecondsPerSecond
    /// Fires when a whole TTL has passed since the last successful renewal was sent.
    private let expiry = Deadline()

    fileprivate init(
        _ lease: LeaseID, of client: EtcdCaller,
        report: @escaping (Result<LeaseKeepAliveResponse, GRPCStatus>) -> Void
    ) {
        self.lease = lease
        self.report = report
        super.init("/etcdserverpb.Lease/LeaseKeepAlive", of: client)
        expiry.action = { [unowned self] in end(.leaseNotRenewed) }
    }

    /// Converts a TTL in seconds, capped at etcd's maximum so that a faulty server can't make a deadline overflow.
    package static func nanoseconds(ofTTL seconds: Int64) -> UInt64 {
        let maxTTL: Int64 = 9_000_000_000
        return UInt64(clamping: min(seconds, maxTTL)) * nanosecondsPerSecond
    }

    /// Stops renewing. `received` is not called again.
    package override func cancel() {
        client.loop.deadlines.cancel(renewalTimer)
        client.loop.deadlines.cancel(expiry)
        super.cancel()
    }

    override func opened() { renew() }
    override func failed(_ status: GRPCStatus) { report(.failure(status)) }

    /// Reports the loss of the lease at this time, unless a later renewal succeeds.
    fileprivate func setExpiry(_ time: UInt64) {
        let now = client.loop.now
        client.loop.deadlines.arm(expiry, after: time > now ? time - now : 0)
    }

    /// Sends a renewal, and arranges to try another member if this one is slow to reply.
    private func renew() {
        send(LeaseKeepAliveRequest(id: lease))

        // Wait a quarter of the renewal interval for the reply, but at least a second if the interval is that long. A
        // TTL of 10 seconds leaves time for seven attempts.
        let hedgeDelay = min(interval, max(interval / 4, nanosecondsPerSecond))
        schedule(after: hedgeDelay) { [unowned self] in openHedgedCall() }
    }

    /// Sets `renewalTimer`, replacing whatever it was going to do.
    private func schedule(after delay: UInt64, _ action: @escaping () -> Void) {
        renewalTimer.action = action
        client.loop.deadlines.arm(renewalTimer, after: delay)
    }

    override func received(_ message: ByteView) {
        guard let reply = try? LeaseKeepAliveResponse(decoding: ByteSlice(copying: message)) else { return }

        // A member reports an expired or revoked lease with a TTL of zero, rather than with an error.
        guard reply.ttl > 0 else { return end(GRPCStatus(.notFound, APIError.leaseNotFound.text)) }
        succeeded()

        // Extend our deadline, counting from when we sent the renewal, and schedule the next one.
        let lifetime = Self.nanoseconds(ofTTL: reply.ttl)
        interval = lifetime / 3
        setExpiry(lastSendTime + lifetime)
        schedule(after: interval) { [unowned self] in renew() }
        report(.success(reply))
    }
}
