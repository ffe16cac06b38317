// HTTPLimits.swift: limits on what a single client can cost the server.
//
// Some clients open connections and forget them, some read a byte per second, and some attack with ten thousand resets
// per second. None of them may harm the others, so everything that a client can make the server store or do has a
// limit. A connection that reaches a limit is closed, or its request is rejected, with the code that the protocol
// provides. The event is counted and usually logged.
//
//     limit                  protects against                            reaction
//     handshakeTime          TLS handshakes that never end               closed
//     headTime               connections that send no complete request   408, or GOAWAY; closed if nothing was sent
//     wholeHeadTime          a head that arrives byte by byte            408
//     idleTime               connections that are no longer used         HTTP/2: GOAWAY with NO_ERROR; closed
//     writeTime              clients that do not read their responses    closed
//     bodyTime               HTTP/1.1 bodies that do not arrive          408
//     headerListBytes        huge header lists                           431
//     connections            too many connections                        closed: new ones, or the largest host's
//     the token buckets      floods of frames (see HTTP2Server.swift)    GOAWAY with ENHANCE_YOUR_CALM
//     pings                  gRPC clients that ping too often            GOAWAY with "too_many_pings"
//
// Frames are rate-limited with token buckets, which allow a burst and then refill at the rate that's acceptable in the
// long run. Bursts are normal: a client that exits cancels all its streams at once.
//
// SHOWN BY  HTTP2LimitTests, HTTP1ServerTests, Tests/Processes/Net/test_attacks.py
// READ NEXT  ClientMemory.swift, which limits the memory of all clients together.

package import EventLoop

/// A rate limit that allows `burst` events at once, and `perSecond` events per second in the long run.
package struct TokenBucket: Sendable {
    package let burst: Double
    package let perSecond: Double
    /// The number of tokens in the bucket.
    private var level: Double
    /// The time of the last refill, in nanoseconds.
    private var filledAt: UInt64 = 0

    package init(burst: Double, perSecond: Double) {
        self.burst = burst
        self.perSecond = perSecond
        level = burst
    }

    /// Takes one token, or part of one. Returns false if the bucket doesn't have that much.
    package mutating func take(_ tokens: Double = 1, at now: UInt64) -> Bool {
        // Refill lazily: only when tokens run short, or the last refill was over a second ago.
        if level < tokens || now &- filledAt > 1_000_000_000 {
            level = min(burst, level + Double(now &- filledAt) / 1e9 * perSecond)
            filledAt = now
        }
        guard level >= tokens else { return false }
        level -= tokens
        return true
    }
}

/// How often a gRPC client may send PING frames. The rules are those of the official gRPC servers.
package struct PingPolicy: Sendable {
    /// A PING that follows the previous one sooner than this is a strike. The third strike ends the connection.
    package var minimumInterval: UInt64 = 5_000_000_000
    /// While no stream is open, the minimum interval is two hours, unless this is set.
    package var permitsWithoutStream = false
    /// The server sends a PING itself when it has received nothing for this time. Nil for never.
    package var serverInterval: UInt64? = 7_200_000_000_000
    /// The connection is closed if the response to that PING takes longer.
    package var serverTimeout: UInt64 = 20_000_000_000

    /// Uses etcd's defaults.
    package init() {}
}

/// The limits of a server. All times are in nanoseconds.
package struct HTTPLimits: Sendable {
    /// How long a client may send nothing before the head of a request is complete. With HTTP/2, how long the whole
    /// header block may take.
    package var headTime: UInt64 = 30_000_000_000
    /// How long the head of an HTTP/1.1 request may take, even if a part of it arrives every second.
    package var wholeHeadTime: UInt64 = 300_000_000_000
    /// How long a connection may stay open while no request is in progress and the client sends nothing.
    package var idleTime: UInt64 = 5 * 60_000_000_000
    /// How long a client may read nothing although bytes wait for it.
    package var writeTime: UInt64 = 60_000_000_000
    /// The longest pause between two parts of an HTTP/1.1 body.
    package var bodyTime: UInt64 = 60_000_000_000
    /// How long the whole TLS handshake may take.
    package var handshakeTime: UInt64 = 10_000_000_000
    /// The size of a header list, as defined by `HeaderList.listBytes`.
    package var headerListBytes = 64 * 1024
    /// Open connections of a server, on all its listeners together.
    package var connections = 60_000
    /// Open streams per connection. etcd has no limit by default, but nghttp2 does some things for all streams at once,
    /// such as freeing them, which takes a microsecond each. Clients queue further calls.
    package var concurrentStreams: UInt32 = 20_000
    /// The flow-control window of a stream: how many bytes a client may send before the service has processed some of
    /// them.
    package var streamWindowBytes: Int32 = 256 * 1024
    /// Nil if the server does not serve gRPC.
    package var pings: PingPolicy? = PingPolicy()

    /// RST_STREAM frames for unanswered requests. Only an immediate reset takes a whole token (HTTP2Server.swift).
    package var resets = TokenBucket(burst: 1_000, perSecond: 200)
    /// PING frames that do not follow a response or a part of one. The gRPC policy applies in addition.
    package var pingFrames = TokenBucket(burst: 100, perSecond: 10)
    package var settingsFrames = TokenBucket(burst: 50, perSecond: 5)
    /// Empty DATA frames that do not end a stream, PRIORITY frames and frames of unknown types.
    package var uselessFrames = TokenBucket(burst: 1_000, perSecond: 100)
    /// Header lists larger than `headerListBytes`. Each gets a response, but decompressing one can take milliseconds.
    package var oversizedHeaders = TokenBucket(burst: 10, perSecond: 1)
    /// WINDOW_UPDATE frames. A normal client sends about one per DATA frame that it receives.
    package var windowUpdates = TokenBucket(burst: 20_000, perSecond: 20_000)

    package init() {}

    /// Lets a client send a request of this size without stopping, since each wait for the window costs it a round
    /// trip. A window is only permission to send: memory is charged as the bytes arrive (ClientMemory.swift).
    package mutating func widenWindow(forRequestsOf bytes: Int) {
        let maxWindowBytes = 16 << 20
        streamWindowBytes = max(streamWindowBytes, Int32(min(bytes, maxWindowBytes)))
    }
}

/// A limit that a client reached, or another reason to close its connection. The raw value is the name used in logs and
/// metrics.
package enum HTTPLimit: String, CaseIterable, Sendable {
    /// No complete request arrived in time.
    case headTime = "head_time"
    /// The connection was not used for too long.
    case idleTime = "idle_time"
    /// The client did not read its responses.
    case writeTime = "write_time"
    /// The announced body did not arrive in time.
    case bodyTime = "body_time"
    case handshakeTime = "handshake_time"
    /// The header fields were too large.
    case headerList = "header_list"
    /// There were too many connections.
    case connections = "connections"
    /// Too many RST_STREAM frames.
    case resetFlood = "reset_flood"
    /// Too many PING frames.
    case pingFlood = "ping_flood"
    /// Too many SETTINGS frames.
    case settingsFlood = "settings_flood"
    /// Too many frames without effect.
    case uselessFrames = "useless_frames"
    /// Too many WINDOW_UPDATE frames.
    case windowUpdateFlood = "window_update_flood"
    /// More PING frames than gRPC's policy allows.
    case tooManyPings = "too_many_pings"
    /// The client did not respond to the server's PING.
    case pingTimeout = "ping_timeout"
    /// The client violated the protocol.
    case malformed = "malformed"
    /// The client began a TLS handshake on a port without TLS.
    case tlsOnPlainPort = "tls_on_plain_port"
    /// The client sent plain HTTP to a TLS port.
    case plainOnTLSPort = "plain_on_tls_port"
    case handshakeFailed = "handshake_failed"
}

/// An event that operators may want to see in the log.
package struct HTTPEvent: Sendable, CustomStringConvertible {
    package let limit: HTTPLimit
    package let peer: SocketAddress
    /// What the client did, what the server did in response, and how to fix it if it was a mistake.
    package let explanation: String

    package var description: String { "\(limit.rawValue) from \(peer): \(explanation)" }
}

/// Counts the connections, requests and bytes of a server. Used only on its event loop.
package final class HTTPCounters {
    /// Accepted connections.
    package internal(set) var accepted: UInt64 = 0
    /// Open connections.
    package internal(set) var open = 0
    /// Requests whose head has arrived.
    package internal(set) var requests: UInt64 = 0
    /// How often each limit was reached.
    package internal(set) var limits: [HTTPLimit: UInt64] = [:]
    /// Bytes received from clients, after decryption.
    package internal(set) var receivedBytes: UInt64 = 0
    /// Bytes sent to clients, before encryption.
    package internal(set) var sentBytes: UInt64 = 0

    init() {}

    package subscript(_ limit: HTTPLimit) -> UInt64 { limits[limit] ?? 0 }
}
