// HTTP2Server.swift: an HTTP/2 connection on the server, with protection against floods.
//
// nghttp2 enforces the rules of the protocol, but it does not know what is excessive: one PING is legal, a million of
// them are an attack. To tell them apart, this class receives the header of each frame before the frame is processed,
// and counts the types that attackers use:
//
//     frame            known attack                                 limit
//     RST_STREAM       "rapid reset": open, cancel, repeat          resets, `countReset`
//     PING             each needs a response                        pingFrames, and gRPC's policy
//     SETTINGS         each needs an acknowledgement, and can       settingsFrames, `countSettings`
//                      change the window of every stream
//     DATA, empty      costs a stream lookup each                   uselessFrames
//     PRIORITY         deprecated                                   uselessFrames
//     WINDOW_UPDATE    opens the window by one byte each            windowUpdates
//     CONTINUATION     header blocks that never end                 nghttp2 (at most 8), headerListBytes
//
// A graceful shutdown uses a GOAWAY frame, which names the last stream that the server will process. Since the client
// may have just opened another one, the server sends two of them (RFC 9113, 6.8):
//
//     1. GOAWAY with the highest possible stream number: the client should open no more streams.
//     2. PING. When its response arrives, so has everything that the client had sent before it saw the GOAWAY.
//     3. GOAWAY with the actual last stream. The connection is closed when the open streams are complete.
//
// SHOWN BY  HTTP2LimitTests
// READ NEXT  HTTPLimits.swift

internal import Bytes
internal import EventLoop
internal import HTTP2Session
internal import Work

/// Turns each stream into an exchange for the service. Timestamps are nanoseconds on the event loop's clock.
final class HTTP2ServerConnection {
    private unowned let owner: ServerConnection
    private var session: HTTP2Session!
    private var limits: HTTPLimits
    // Copies of the server's properties, because every request uses them: reading them here needs no reference
    // counting.
    private let info: ConnectionInfo
    private let loop: EventLoop
    private let service: any HTTPService
    private let counters: HTTPCounters
    private var sawSettings = false
    /// When the connection was opened, or when the last header block began.
    private var idleSince: UInt64
    /// When the last bytes from the client arrived.
    private var receivedAt: UInt64
    /// When the current header block started to arrive, or nil if none is incomplete.
    private var headerBlockSince: UInt64?
    /// How many streams nghttp2 has visited for the SETTINGS frames of the current read.
    private var adjustedStreams = 0
    /// How many of the client's pings came too early since `countPing` last reset the count.
    private var pingStrikes = 0
    private var lastPing: UInt64?
    /// When we sent our keepalive ping, or nil if none is outstanding.
    private var keepalivePingAt: UInt64?
    /// While the reply to a measuring PING is held back: the value of `sentBodyBytes` at which it is due.
    private var heldPingDue: UInt64?
    private var isDraining = false
    private var sentFinalGoAway = false
    /// The response bytes sent so far, and when the client last showed that it's keeping up with them.
    private var bodyProgress: (bytes: UInt64, at: UInt64)

    // The payloads of our PING frames, to distinguish the responses: "drain" and "alive" in ASCII, and a number.
    private static let drainPing: UInt64 = 0x6472_6169_6E00_0001
    private static let keepalivePing: UInt64 = 0x616C_6976_6500_0001
    /// The payload with which gRPC's Go client measures a connection.
    private static let measuringPing: UInt64 = 0x0204_1010_090E_0707

    /// Half of the Go client's initial flow-control window (`answerPing`).
    private static let heldPingBytes: UInt64 = 32 * 1024
    /// How long a shutdown waits for the reply to its PING, in nanoseconds.
    private static let drainPingTimeout: UInt64 = 1_000_000_000
    /// gRPC's ping policy (`countPing`). The interval is two hours in nanoseconds.
    private static let idlePingInterval: UInt64 = 7_200_000_000_000
    private static let maxPingStrikes = 2
    /// The write timeout only applies once this many response bytes are waiting.
    private static let toleratedUnreadBytes = 1 << 20
    /// Once `adjustedStreams` exceeds this, another SETTINGS frame counts as a flood.
    private static let maxAdjustedStreams = 20_000
    private static let streamsClosedPerBatch = 256

    init(owner: ServerConnection, of server: HTTPServer, info: ConnectionInfo) {
        self.owner = owner
        limits = server.limits
        self.info = info
        loop = info.loop
        service = server.service
        counters = server.counters
        idleSince = info.loop.now
        receivedAt = idleSince
        bodyProgress = (0, idleSince)
        var options = HTTP2Session.Options()
        options.maxConcurrentStreams = limits.concurrentStreams
        options.streamWindowBytes = limits.streamWindowBytes
        options.maxHeaderListBytes = limits.headerListBytes
        session = HTTP2Session(options, memory: server.memory, delegate: self)
        owner.wantsFlush()
    }

    /// Feeds bytes to nghttp2, which calls the delegate methods below. If the turn's input budget runs out, the
    /// remaining bytes are postponed.
    func receive(_ bytes: ByteView) {
        receivedAt = loop.now
        adjustedStreams = 0
        do throws(HTTP2Failure) {
            let consumedBytes = try session.receive(bytes)
            if session.isPausing { postpone(ByteSlice(copying: bytes.dropFirst(consumedBytes))) }
        } catch {
            owner.reached(.malformed, "\(error); closed")
            session.goAway(error.code)
            owner.finish()
        }
        if session.isAborted || session.isOver { owner.finish() }
    }

    private func postpone(_ rest: ByteSlice) {
        owner.transport.socket.postpone { [self] in receive(rest.view) }
    }

    /// Appends pending frames to `output`, and returns whether there are more to send.
    func produce(into output: inout ByteBuffer, limit: Int) -> Bool {
        let hasMore = session.produce(into: &output, limit: limit)
        // A small message costs a few microseconds, much more than its bytes.
        loop.count(output: Cost.frame * session.producedFrames)
        if let heldPingDue, session.sentBodyBytes >= heldPingDue { answerHeldPing() }
        if session.isOver || sentFinalGoAway && session.openStreams == 0 { owner.finish() }
        return hasMore
    }

    /// The bytes of all streams that wait to be sent.
    var outgoingBytes: Int { session.outgoingBytes }

    /// With HTTP/2, a client that closes its sending side cannot use the connection any more.
    func reachedEnd() { owner.close() }

    /// Ends the streams of a closed connection, which takes several turns if there are thousands. `done` must retain
    /// the owner, because the remaining streams can still request a flush.
    func closeStreams(then done: @escaping () -> Void) {
        guard session.openStreams > 0 else { return done() }
        loop.admit(for: self) { [self] in
            let count = min(session.openStreams, Self.streamsClosedPerBatch)
            loop.count(work: Cost.frame * count)
            session.closeAllStreams(.cancel, limit: count)
            closeStreams(then: done)
        }
    }

    /// Accepts no new streams, and closes the connection when the open ones are complete.
    func drain() {
        guard !isDraining else { return }
        isDraining = true
        session.announceShutdown()
        session.ping(Self.drainPing)
        // A client whose event loop isn't running won't answer the PING, so we don't wait for long.
        loop.deadlines.arm(Deadline { [weak self] in self?.sendFinalGoAway() }, after: Self.drainPingTimeout)
    }

    private func sendFinalGoAway() {
        guard !sentFinalGoAway else { return }
        sentFinalGoAway = true
        session.goAway(.noError)
    }

    /// Enforces the time limits. The owner calls this regularly.
    func check(at now: UInt64) {
        if !sawSettings, now - receivedAt > limits.headTime || now - idleSince > limits.headTime {
            return end(.headTime, "sent no SETTINGS in time", "settings_timeout", .settingsTimeout)
        }
        if let since = headerBlockSince, now - since > limits.headTime {
            return end(.headTime, "did not finish a header block in time", "slow_headers")
        }
        // A client may leave a few streams unread, as long as others do not need the memory (MemoryPressure.swift).
        if session.sentBodyBytes != bodyProgress.bytes || session.outgoingBytes < Self.toleratedUnreadBytes {
            bodyProgress = (session.sentBodyBytes, now)
        } else if now - bodyProgress.at > limits.writeTime {
            return end(.writeTime, "read none of \(session.outgoingBytes) waiting bytes", "slow_reader")
        }

        // An idle connection releases its spare memory, and is eventually closed.
        if session.openStreams == 0 { session.trim() }
        if session.openStreams == 0, now - max(idleSince, receivedAt) > limits.idleTime {
            owner.count(.idleTime)
            session.goAway(.noError)
            return owner.finish()
        }
        answerHeldPing()
        checkKeepalive(at: now)
    }

    /// Pings a client that has been silent, and closes the connection if it doesn't answer in time.
    private func checkKeepalive(at now: UInt64) {
        guard let pings = limits.pings, let interval = pings.serverInterval else { return }
        if let sent = keepalivePingAt {
            if now - sent > pings.serverTimeout {
                owner.reached(
                    .pingTimeout, "did not respond to a PING in \(pings.serverTimeout / 1_000_000) ms; closed")
                owner.close()
            }
        } else if now - receivedAt > interval {
            keepalivePingAt = now
            session.ping(Self.keepalivePing)
        }
    }

    /// Closes the connection because it reached a limit: sends a GOAWAY with `code` and `debug`, counts the limit and
    /// reports it.
    private func end(
        _ limit: HTTPLimit, _ explanation: String, _ debug: StaticString, _ code: HTTP2ErrorCode = .enhanceYourCalm
    ) {
        guard !session.isAborted else { return }
        owner.reached(limit, "\(explanation); closed with \(code)")
        session.abort(code, debug: debug)
        owner.finish()
    }
}

extension HTTP2ServerConnection: HTTP2SessionDelegate {
    func sessionHasOutput(_ session: HTTP2Session) { owner.wantsFlush() }

    func session(_ session: HTTP2Session, opened stream: HTTP2Stream, head: HeaderList) {
        headerBlockSince = nil
        stream.openedAt = loop.now
        counters.requests += 1
        let exchange = HTTPExchange(stream: stream, head: head, connection: info)
        stream.handler = exchange
        if exchange.isRefusedMemory() { service.refuse(exchange) } else { service.serve(exchange) }
    }

    func session(_ session: HTTP2Session, exceededHeaderLimit stream: HTTP2Stream) {
        headerBlockSince = nil
        guard limits.oversizedHeaders.take(at: loop.now) else {
            return end(.headerList, "sent too many large header lists", "too_large_headers")
        }
        owner.reached(
            .headerList, "sent more than \(limits.headerListBytes) bytes of header fields; responded with 431")
        let headers = HeaderList()
        headers.append(":status", literal: "431")
        session.respond(on: stream, headers, isEnd: true)
    }

    func session(_ session: HTTP2Session, beganFrame frame: HTTP2FrameHead) {
        // Charge every frame to the event loop's input budget, since two tiny frames can make a whole request.
        loop.count(input: Cost.frame)
        if !loop.admitsInput { session.isPausing = true }

        // Flow control already limits real data. Other frames count toward the limits in the file header.
        if case .data = frame.kind, frame.length > 0 { return }
        let now = loop.now
        switch frame.kind {
        case .headers:
            headerBlockSince = now
            idleSince = now
        case .resetStream: countReset(of: frame.stream, at: now)
        case .settings:
            if !frame.hasEndOrAckFlag { countSettings(at: now) }
        case .ping:
            if !frame.hasEndOrAckFlag { countPing(at: now) }
        case .windowUpdate:
            if !limits.windowUpdates.take(at: now) {
                end(.windowUpdateFlood, "sent too many WINDOW_UPDATE frames", "too_many_window_updates")
            }
        case .continuation, .goAway: break
        // An empty DATA frame is useful if it ends a stream.
        case .data where frame.hasEndOrAckFlag: break
        case .data, .priority, .pushPromise, nil:
            if !limits.uselessFrames.take(at: now) {
                end(.uselessFrames, "sent too many frames that have no effect", "too_many_empty_frames")
            }
        }
    }

    /// Tells a rapid-reset attack from clients that give up, by how long they waited for a response.
    ///
    /// An attacker resets each stream right away, to start as many requests as possible. But during an outage, honest
    /// clients time out by the thousand too, and behind a proxy they all share the connection that we would close. Any
    /// fixed minimum wait would punish those with a shorter deadline, so a reset gets cheaper as its stream ages:
    ///
    ///     the client waited     0 ms     1 ms      5 ms      10 ms       50 ms
    ///     allowed in a burst    1,000    4,000    36,000    121,000    2,601,000     and a fifth of that per second
    ///
    /// We ignore the deadline that the request states, because an attacker can state any.
    private func countReset(of stream: Int32, at now: UInt64) {
        // Resetting an answered stream is free. Every watch ends that way, and Go clients also reset streams that the
        // server has already ended.
        guard let since = session.unansweredSince(stream) else { return }
        let milliseconds = Double(now - min(since, now)) / 1e6
        let cost = 1 / ((1 + milliseconds) * (1 + milliseconds))
        if !limits.resets.take(cost, at: now) { end(.resetFlood, "sent too many RST_STREAM frames", "too_many_resets") }
    }

    /// nghttp2 visits every stream when the initial window changes. Clients change it at most once per round trip, so
    /// several such frames arrive together only from an attacker.
    private func countSettings(at now: UInt64) {
        if adjustedStreams > Self.maxAdjustedStreams || !limits.settingsFrames.take(at: now) {
            end(.settingsFlood, "sent too many SETTINGS frames", "too_many_settings")
        }
        adjustedStreams += session.openStreams
    }

    /// Applies gRPC's ping policy. A PING that comes sooner than the minimum interval is a strike, and the third strike
    /// ends the connection. Strikes are reset when the server has sent a HEADERS or DATA frame in between. While no
    /// stream is open, the minimum interval is two hours.
    ///
    /// The first PING after such a frame is always allowed. Clients written in Go send one after nearly every response
    /// and watch event, to measure how fast the connection is.
    private func countPing(at now: UInt64) {
        if session.sentReply {
            session.sentReply = false
            pingStrikes = 0
            lastPing = now
            return
        }
        if !limits.pingFrames.take(at: now) {
            return end(.pingFlood, "sent too many PING frames", "too_many_pings")
        }
        guard let policy = limits.pings else { return }
        let isIdle = session.openStreams == 0 && !policy.permitsWithoutStream
        let minimum = isIdle ? Self.idlePingInterval : policy.minimumInterval
        if let lastPing, now - lastPing < minimum { pingStrikes += 1 }
        lastPing = now
        if pingStrikes > Self.maxPingStrikes {
            let interval = policy.minimumInterval / 1_000_000
            end(
                .tooManyPings, "sends a PING more often than every \(interval) ms, or without a call",
                "too_many_pings")
        }
    }

    func session(_ session: HTTP2Session, receivedPing payload: UInt64, isReply: Bool) {
        guard isReply else { return answerPing(payload) }
        if payload == Self.drainPing { sendFinalGoAway() }
        if payload == Self.keepalivePing { keepalivePingAt = nil }
    }

    /// Answers a PING at once, unless a Go client has sent it to measure the connection.
    ///
    /// Such a client sends one after each response, unless the last one is unanswered. It counts the bytes that arrive
    /// until the reply, and enlarges its flow-control window of 64 KiB if they nearly fill it. With small responses it
    /// learns nothing, but each PING costs both sides a read and a write. The reply therefore waits until half a window
    /// has been sent, or until the next `check`.
    private func answerPing(_ payload: UInt64) {
        guard payload == Self.measuringPing, heldPingDue == nil else { return session.ping(payload, isReply: true) }
        heldPingDue = session.sentBodyBytes + Self.heldPingBytes
    }

    private func answerHeldPing() {
        if heldPingDue.take() != nil { session.ping(Self.measuringPing, isReply: true) }
    }

    func sessionReceivedSettings(_ session: HTTP2Session) { sawSettings = true }

    func session(
        _ session: HTTP2Session, receivedGoAway code: HTTP2ErrorCode, lastStream: Int32, debug: ByteView
    ) {}
}
