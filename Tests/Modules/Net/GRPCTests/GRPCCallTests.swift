// GRPCCallTests.swift: calls of all four kinds between our client and our server, over real sockets.

internal import Bytes
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import RawClient
internal import ServerProcess
internal import Testing

/// A handler on the server that records its events.
final class Recorder: GRPCCallHandler {
    var messages: [[UInt8]] = []
    var ended: GRPCStatus?
    var endOfRequest = false
    var calls: [GRPCServerCall] = []
    /// Hooks that let a test script the server's side of a call.
    var onMessage: ((GRPCServerCall, ByteView) -> Void)?
    var onEnd: ((GRPCServerCall) -> Void)?
    var onDrained: ((GRPCServerCall) -> Void)?

    func call(_ call: GRPCServerCall, received message: ByteView) {
        if !calls.contains(where: { $0 === call }) { calls.append(call) }
        messages.append(message.array)
        onMessage?(call, message)
    }
    func callReceivedEnd(_ call: GRPCServerCall) {
        endOfRequest = true
        onEnd?(call)
    }
    func callDrained(_ call: GRPCServerCall) { onDrained?(call) }
    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) { ended = status }
}

/// A handler on the client that records its events.
final class Caller: GRPCClientHandler {
    var head: HeaderList?
    var messages: [[UInt8]] = []
    var status: GRPCStatus?
    var trailers: HeaderList?
    /// The value of `reachedServer` when the call ended. That is when callers decide whether to repeat a call.
    var reachedServer: Bool?
    var drainCount = 0
    func call(_ call: GRPCClientCall, receivedHead metadata: HeaderList) { head = metadata }
    func call(_ call: GRPCClientCall, received message: ByteView) { messages.append(message.array) }
    func callDrained(_ call: GRPCClientCall) { drainCount += 1 }
    func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) {
        #expect(self.status == nil)
        self.status = status
        self.trailers = trailers
        reachedServer = call.reachedServer
    }
}

/// A server with a few methods, and a channel to it.
final class TestServer {
    let loop = EventLoop()
    let grpc: GRPCServer
    var server: HTTPServer!
    let address: SocketAddress
    var channel: GRPCChannel!
    let recorder = Recorder()
    var events: [HTTPEvent] = []

    init(
        _ configure: (inout GRPCServer.Options) -> Void = { _ in }, limits: (inout HTTPLimits) -> Void = { _ in },
        client: (inout GRPCChannelOptions) -> Void = { _ in }, memory: Int = 1 << 30
    ) throws {
        var options = GRPCServer.Options()
        configure(&options)
        var httpLimits = HTTPLimits()
        limits(&httpLimits)
        grpc = GRPCServer(options)
        server = HTTPServer(on: loop, limits: httpLimits, memory: ClientMemory(limit: memory, on: loop), service: grpc)
        address = try server.listen(at: FreePorts.takeAddress())
        var clientOptions = GRPCChannelOptions()
        clientOptions.backoff = Backoff(base: 20_000_000, limit: 100_000_000)
        client(&clientOptions)
        channel = GRPCChannel(to: [Endpoint("\(address)")!], options: clientOptions, on: loop)
        grpc.unary("/t.T/Echo") { call, message in
            if let value = call.metadata.text("in") {
                call.leadingMetadata = HeaderList([("lead", value)])
                call.trailingMetadata = HeaderList([("trail", value)])
            }
            call.reply { $0.append(message) }
        }
        grpc.unary("/t.T/Fail") { call, message in
            call.finish(GRPCStatus(.notFound, message.lossyText))
        }
        let recorder = recorder
        grpc.stream("/t.T/Stream") { _ in recorder }
        grpc.serverStream("/t.T/Feed") { _ in recorder }
        server.report = { [unowned self] in events.append($0) }
    }

    deinit { loop.close() }

    /// Makes a unary call, waits for it, and returns the result and the trailers.
    func unary(_ path: String, _ text: String, metadata: HeaderList? = nil, timeout: UInt64? = nil) -> (
        Result<ByteSlice, GRPCStatus>, HeaderList?
    ) {
        var reply: (Result<ByteSlice, GRPCStatus>, HeaderList?)?
        channel.unary(path, metadata: metadata, timeout: timeout) {
            $0.append(text)
        } done: {
            reply = ($0, $1)
        }
        #expect(loop.run { reply != nil })
        return reply ?? (.failure(GRPCStatus(.unknown, "no result within the time limit of the test")), nil)
    }

    /// Starts a streaming call, and returns it with the handler that records its responses.
    func begin(_ path: String, timeout: UInt64? = nil) -> (GRPCClientCall, Caller) {
        let caller = Caller()
        return (channel.call(path, timeout: timeout, handler: caller), caller)
    }
}

/// A server that never reads. If it `greets`, it sends SETTINGS, the first frame of a server.
final class SilentServer: SocketHandler {
    private var listener: Listener!
    private var sockets: [Socket] = []
    private var greeting: [UInt8]

    init(on loop: EventLoop, greets: Bool) throws {
        greeting = greets ? [0, 0, 0, 4, 0, 0, 0, 0, 0] : []
        listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { [unowned self] socket in
            socket.handler = self
            socket.wantsFlush()
            sockets.append(socket)
        }
    }

    var endpoint: Endpoint { Endpoint("\(listener.address)")! }

    func socket(_ socket: Socket, received bytes: ByteView) {}
    func socketReachedEnd(_ socket: Socket) {}
    func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool {
        output.append(greeting)
        greeting = []
        return false
    }
    func socketClosed(_ socket: Socket, error: SystemError?) {}
}

@Suite struct GRPCCallTests {
    @Test("a unary call carries metadata in both directions, and calls share one connection")
    func unaryCallCarriesMetadata() throws {
        let test = try TestServer()
        let (result, trailers) = test.unary("/t.T/Echo", "hello", metadata: HeaderList([("in", "x")]))
        #expect(try result.get() == "hello")
        #expect(trailers?.text("trail") == "x")
        #expect(trailers?.text("grpc-status") == "0")
        // Many calls share one connection.
        for number in 0..<50 {
            #expect(try test.unary("/t.T/Echo", "\(number)").0.get() == ByteSlice(utf8: "\(number)"))
        }
        #expect(test.server.counters.accepted == 1)
    }

    @Test("messages near the frame and flow-control window sizes are echoed in full")
    func echoesBoundarySizes() throws {
        let test = try TestServer()

        // With the five-byte prefix, 16,379 bytes fill a frame and 65,530 fill HTTP/2's default window.
        for size in [0, 1, 16_379, 16_384, 65_530, 65_536, 300_000, 4 * 1024 * 1024] {
            let text = String(repeating: "m", count: size)
            #expect(try test.unary("/t.T/Echo", text).0.get().count == size)
        }
    }

    @Test("an error's code and text reach the client unchanged")
    func errorStatusArrivesUnchanged() throws {
        let test = try TestServer()
        let (result, _) = test.unary("/t.T/Fail", "nothing at 100% – ü\n")
        #expect(result == .failure(GRPCStatus(.notFound, "nothing at 100% – ü\n")))
    }

    @Test(
        "calls to unknown methods fail with the messages of official gRPC servers",
        arguments: [
            ("/t.T/Nope", "unknown method Nope for service t.T"), ("/x.Y/Z", "unknown service x.Y"),
            ("/x", "malformed method name: \"/x\""),
        ])
    func rejectsUnknownMethods(path: String, message: String) throws {
        let test = try TestServer()
        #expect(test.unary(path, "").0 == .failure(GRPCStatus(.unimplemented, message)))
    }

    @Test("messages that are too large fail with the messages of official gRPC libraries")
    func rejectsOversizedRequests() throws {
        let test = try TestServer(
            {
                $0.maxReceiveBytes = 1000
            }, client: { $0.maxSendBytes = 5000 })
        #expect(
            test.unary("/t.T/Echo", String(repeating: "x", count: 1001)).0
                == .failure(GRPCStatus(.resourceExhausted, "grpc: received message larger than max (1001 vs. 1000)")))
        #expect(
            test.unary("/t.T/Echo", String(repeating: "x", count: 5001)).0
                == .failure(GRPCStatus(.resourceExhausted, "trying to send message larger than max (5001 vs. 5000)")))
        #expect(try test.unary("/t.T/Echo", "fits").0.get() == "fits")
    }

    @Test("a message above the server's limit ends the call and never reaches the client")
    func oversizedReplyEndsCall() throws {
        let test = try TestServer({ $0.maxSendBytes = 1000 })
        test.recorder.onMessage = { call, _ in
            call.send { $0.append(literal: "fits") }
            call.send { $0.append(zeros: 1001) }
        }
        let (call, caller) = test.begin("/t.T/Stream")
        call.send { $0.append(literal: "x") }
        #expect(test.loop.run { caller.status != nil })
        let text = "grpc: trying to send message larger than max (1001 vs. 1000)"
        #expect(caller.status == GRPCStatus(.resourceExhausted, text))
        #expect(caller.messages.map(\.count) == [4])
    }

    @Test("the deadline ends the call on both sides")
    func deadlineEndsBothSides() throws {
        let test = try TestServer()
        let (call, caller) = test.begin("/t.T/Stream", timeout: 60_000_000)
        call.send { $0.append(literal: "x") }
        let begin = EventLoop.preciseNow
        #expect(test.loop.run { caller.status != nil && test.recorder.ended != nil })
        #expect(caller.status?.code == .deadlineExceeded && caller.reachedServer == true)
        #expect(EventLoop.preciseNow - begin >= 55_000_000)
        #expect([.deadlineExceeded, .cancelled].contains(test.recorder.ended?.code))
    }

    @Test("the server enforces the deadline even if the client does not")
    func serverEnforcesDeadline() throws {
        let test = try TestServer()
        let caller = Caller()
        let call = test.channel.call(
            "/t.T/Stream", metadata: HeaderList([("grpc-timeout", "50m")]), handler: caller)
        call.send { $0.append(literal: "x") }
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.status == GRPCStatus(.deadlineExceeded, "context deadline exceeded"))
        #expect(test.recorder.ended?.code == .deadlineExceeded)
    }

    @Test("the server's handler is notified when the client cancels")
    func cancellationReachesHandler() throws {
        let test = try TestServer()
        let (call, caller) = test.begin("/t.T/Stream")
        call.send { $0.append(literal: "x") }
        #expect(test.loop.run { !test.recorder.messages.isEmpty })
        call.cancel()
        #expect(caller.status?.code == .cancelled && caller.reachedServer == true)
        #expect(test.loop.run { test.recorder.ended != nil })
        #expect(test.recorder.ended == GRPCStatus(.cancelled, "context canceled"))
        // Sending or finishing after the cancellation must be harmless.
        test.recorder.calls[0].send { $0.append(literal: "late") }
        test.recorder.calls[0].finish(.ok)
    }

    @Test("client-streaming and bidirectional calls deliver every message")
    func streamingCallsDeliverMessages() throws {
        let test = try TestServer()
        test.recorder.onEnd = { [recorder = test.recorder] call in
            call.reply { $0.append("\(recorder.messages.count)") }
        }
        let (call, caller) = test.begin("/t.T/Stream")
        for number in 0..<1000 { call.send { $0.append("\(number)") } }
        call.finishSending()
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.messages == [Array("1000".utf8)])
        #expect(test.recorder.messages[999] == Array("999".utf8))

        test.recorder.onMessage = { call, message in call.send(message) }
        test.recorder.onEnd = { $0.finish(.ok) }
        let (echoCall, echoCaller) = test.begin("/t.T/Stream")
        for round in 1...5 {
            echoCall.send { $0.append("ping \(round)") }
            #expect(test.loop.run { echoCaller.messages.count == round })
        }
        echoCall.finishSending()
        #expect(test.loop.run { echoCaller.status == .ok })
        #expect(echoCaller.messages.last == Array("ping 5".utf8))
    }

    @Test("if the client does not read, the service stops producing, and continues when it reads again")
    func slowClientPausesService() throws {
        let test = try TestServer()
        var sent = 0

        // The service sends 1,000 messages of 10 KB, and pauses whenever 100 KB are queued.
        func produce(_ call: GRPCServerCall) {
            while call.outgoingBytes < 100_000, sent < 1000, !call.isEnded {
                call.send { $0.append(zeros: 10_000) }
                sent += 1
            }
            if sent == 1000 { call.finish(.ok) }
        }
        test.recorder.onMessage = { call, _ in produce(call) }
        test.recorder.onDrained = { produce($0) }
        let (call, caller) = test.begin("/t.T/Feed")
        call.holdsMessages = true
        call.send { $0.append(literal: "x") }
        call.finishSending()

        // Let the loop run for a while. It polls the condition every millisecond.
        var polls = 0
        #expect(
            test.loop.run {
                polls += 1
                return polls > 100
            })
        // Of the 10 MB, the service only produces the client's flow-control window (1 MiB) plus its own queue.
        #expect(sent < 150, "\(sent)")
        #expect(test.server.counters.sentBytes < 1_200_000)

        // Resume reading, which reopens the window.
        call.holdsMessages = false
        call.consume(2_000_000_000)
        call.consume(1024 * 1024)
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.status == .ok && caller.messages.count == 1000)
    }

    @Test("a partly received message's memory is released when the client cancels")
    func cancellationReleasesPartialMessage() throws {
        let test = try TestServer(limits: { $0.streamWindowBytes = 65_536 }, memory: 300_000)
        let recorder = test.recorder
        test.grpc.stream("/t.T/Held") { call in
            call.holdsMessages = true
            return recorder
        }

        // Three partial messages fit the memory budget if each is released before the next arrives.
        for _ in 0..<3 {
            recorder.ended = nil
            let (call, _) = test.begin("/t.T/Held")
            call.send { $0.append(zeros: 90_000) }
            // The client has sent one flow-control window. The rest of the message waits in the client.
            #expect(test.loop.run { call.outgoingBytes < 25_000 })
            call.cancel()
            #expect(test.loop.run { recorder.ended != nil })
            #expect(recorder.ended?.code == .cancelled)
        }

        // Three at once exceed it, so a leak would have shown above.
        let calls = (0..<3).map { _ in test.begin("/t.T/Held").0 }
        recorder.ended = nil
        for call in calls { call.send { $0.append(zeros: 90_000) } }
        #expect(test.loop.run { recorder.ended != nil })
        #expect(recorder.ended == .tooManyRequests)
    }

    @Test("a server-streaming call fails unless the client sends exactly one request")
    func requiresExactlyOneRequest() throws {
        let test = try TestServer()
        let (two, caller) = test.begin("/t.T/Feed")
        two.send { $0.append(literal: "1") }
        two.send { $0.append(literal: "2") }
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.status?.code == .internal)
        let (none, other) = test.begin("/t.T/Feed")
        none.finishSending()
        #expect(test.loop.run { other.status != nil })
        #expect(other.status?.code == .internal)
    }

    @Test("an invalid timeout or encoding is rejected, and a non-gRPC request gets a 404")
    func rejectsBadHeadersAndPlainHTTP() throws {
        let test = try TestServer()
        let caller = Caller()
        _ = test.channel.call("/t.T/Stream", metadata: HeaderList([("grpc-timeout", "soon")]), handler: caller)
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.status == GRPCStatus(.internal, "malformed grpc-timeout: \"soon\""))
        let snappyCaller = Caller()
        _ = test.channel.call("/t.T/Stream", metadata: HeaderList([("grpc-encoding", "snappy")]), handler: snappyCaller)
        #expect(test.loop.run { snappyCaller.status != nil })
        #expect(
            snappyCaller.status
                == GRPCStatus(.unimplemented, "grpc: Decompressor is not installed for grpc-encoding \"snappy\"")
        )
        let raw = RawClient(to: test.address, on: test.loop)
        raw.send("GET /version HTTP/1.1\r\nHost: x\r\n\r\n")
        #expect(test.loop.run { raw.text.contains("404 page not found") })
    }
}

@Suite struct GRPCClientTests {
    @Test("a call fails as unavailable if the connection is refused")
    func failsWhenServerIsDown() throws {
        let test = try TestServer()
        test.server.closeAll()
        let (result, _) = test.unary("/t.T/Echo", "x")
        guard case .failure(let status) = result else {
            Issue.record("a call without a server succeeded")
            return
        }
        #expect(status.code == .unavailable)
        #expect(status.message.contains("Error while dialing") && status.message.contains("connection refused"))
    }

    @Test("a call can wait for a connection, and its deadline includes the wait")
    func waitsForConnection() throws {
        let test = try TestServer()
        test.server.closeAll()
        let caller = Caller()
        let call = test.channel.call("/t.T/Stream", waitsForReady: true, handler: caller)
        call.send { $0.append(literal: "patient") }
        let callerWithDeadline = Caller()
        _ = test.channel.call("/t.T/Stream", timeout: 50_000_000, waitsForReady: true, handler: callerWithDeadline)
        #expect(test.loop.run { callerWithDeadline.status != nil })
        #expect(callerWithDeadline.status?.code == .deadlineExceeded && callerWithDeadline.reachedServer == false)
        test.server = HTTPServer(on: test.loop, service: test.grpc)
        try test.server.listen(at: test.address)
        #expect(test.loop.run { test.recorder.messages == [Array("patient".utf8)] })
        #expect(caller.status == nil)
    }

    @Test("a call that the server has processed is not sent again")
    func doesNotRetryProcessedCall() throws {
        let test = try TestServer()
        test.recorder.onMessage = { call, _ in call.exchange.reset(.cancel) }
        let (call, caller) = test.begin("/t.T/Stream")
        call.send { $0.append(literal: "once") }
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.status?.code == .cancelled)
        #expect(test.recorder.messages.count == 1 && test.server.counters.requests == 1)
    }

    @Test(
        "a call on a refused stream is retried only if all its messages are still buffered",
        arguments: [(1, false, true), (1, true, false), (100_000, false, false)])
    func retriesRefusedStream(firstBytes: Int, sendsOnStream: Bool, isSentAgain: Bool) throws {
        let test = try TestServer()

        // The server refuses the first stream when "last" arrives. The client only retries if the messages were small
        // and all queued up front. `sendsOnStream` delays the last one until the stream is open.
        var isRejected = false
        test.recorder.onMessage = { [recorder = test.recorder] call, message in
            guard !isRejected, message.equals("last") else { return }
            isRejected = true
            recorder.messages = []
            call.exchange.reset(.refusedStream)
        }
        test.recorder.onEnd = { $0.finish(.ok) }
        let (call, caller) = test.begin("/t.T/Stream")
        call.send { $0.append(zeros: firstBytes) }
        if sendsOnStream { #expect(test.loop.run { test.recorder.messages.count == 1 }) }
        call.send { $0.append(literal: "last") }
        #expect(test.loop.run { caller.status != nil || test.server.counters.requests == 2 })
        call.finishSending()
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.status?.code == (isSentAgain ? .ok : .unavailable))
        #expect(caller.reachedServer == isSentAgain)
        #expect(test.recorder.messages.map(\.count) == (isSentAgain ? [firstBytes, 4] : []))
    }

    @Test("the channel reconnects after the server was restarted")
    func reconnectsAfterRestart() throws {
        let test = try TestServer()
        #expect(try test.unary("/t.T/Echo", "1").0.get() == "1")
        let (_, caller) = test.begin("/t.T/Stream")
        #expect(test.loop.run { test.server.counters.requests == 2 })
        test.server.closeAll()
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.status?.code == .unavailable)
        test.server = HTTPServer(on: test.loop, service: test.grpc)
        try test.server.listen(at: test.address)
        var reply: Result<ByteSlice, GRPCStatus>?
        test.channel.unary("/t.T/Echo", timeout: 5_000_000_000, waitsForReady: true) {
            $0.append(literal: "2")
        } done: {
            result, _ in
            reply = result
        }
        #expect(test.loop.run { reply != nil })
        #expect(try reply?.get() == "2")
    }

    @Test("a graceful shutdown completes open calls")
    func shutdownCompletesOpenCalls() throws {
        let test = try TestServer()
        test.recorder.onEnd = { $0.reply { $0.append(literal: "done") } }
        let (call, caller) = test.begin("/t.T/Stream")
        call.send { $0.append(literal: "x") }
        #expect(test.loop.run { !test.recorder.messages.isEmpty })
        var ended = false
        test.server.shutdown(within: 5_000_000_000) { ended = true }

        // Let the loop run for a while. It polls the condition every millisecond.
        var polls = 0
        #expect(
            test.loop.run {
                polls += 1
                return polls > 50
            })
        #expect(!ended && caller.status == nil)
        call.finishSending()
        #expect(test.loop.run { ended && caller.status != nil })
        #expect(caller.status == .ok && caller.messages == [Array("done".utf8)])
    }

    @Test("calls are distributed over the connected endpoints")
    func balancesAcrossEndpoints() throws {
        let test = try TestServer()
        let second = HTTPServer(on: test.loop, service: test.grpc)
        let other = try second.listen(at: FreePorts.takeAddress())
        test.channel.setEndpoints([Endpoint("\(test.address)")!, Endpoint("\(other)")!])
        test.channel.connect()
        #expect(test.loop.run { test.channel.readyCount == 2 })
        for _ in 0..<10 { _ = test.unary("/t.T/Echo", "x") }
        #expect(test.server.counters.requests == 5 && second.counters.requests == 5)
        second.closeAll()
        #expect(test.loop.run { test.channel.readyCount == 1 })
        for _ in 0..<4 { #expect(try test.unary("/t.T/Echo", "x").0.get() == "x") }
        #expect(test.server.counters.requests == 9)
    }

    @Test("calls beyond the server's concurrent stream limit wait for a free stream")
    func queuesCallsAboveStreamLimit() throws {
        let test = try TestServer(limits: { $0.concurrentStreams = 2 })
        test.recorder.onEnd = { $0.finish(.ok) }
        #expect(try test.unary("/t.T/Echo", "x").0.get() == "x")
        let calls = (0..<5).map { _ in test.begin("/t.T/Stream") }
        // The server has seen the echo and only two of the five streams.
        #expect(test.loop.run { test.server.counters.requests == 3 })
        for (call, _) in calls { call.finishSending() }
        #expect(test.loop.run { calls.allSatisfy { $0.1.status?.code == .ok } })
        #expect(test.server.counters.requests == 6)
    }

    @Test("a server that does not respond is detected with a PING")
    func keepaliveDetectsSilentServer() throws {
        let loop = EventLoop()
        defer { loop.close() }
        let server = try SilentServer(on: loop, greets: true)
        var options = GRPCChannelOptions()
        options.keepalive = ClientKeepalive(time: 50_000_000, timeout: 50_000_000)
        let channel = GRPCChannel(to: [server.endpoint], options: options, on: loop)
        let caller = Caller()
        _ = channel.call("/t.T/Stream", handler: caller)
        #expect(loop.run { caller.status != nil })
        #expect(caller.status?.code == .unavailable)
        #expect(caller.reachedServer == true)
    }

    @Test("no call is sent to a server that accepts connections but does not respond")
    func avoidsUnresponsiveServer() throws {
        let test = try TestServer()
        let silent = try SilentServer(on: test.loop, greets: false)
        var options = GRPCChannelOptions()
        options.connectTimeout = 100_000_000
        let channel = GRPCChannel(to: [silent.endpoint, Endpoint("\(test.address)")!], options: options, on: test.loop)
        for _ in 0..<4 {
            var reply: Result<ByteSlice, GRPCStatus>?
            channel.unary("/t.T/Echo") {
                $0.append("x")
            } done: { result, _ in
                reply = result
            }
            #expect(test.loop.run { reply != nil })
            #expect(try reply?.get() == "x")
        }
        let caller = Caller()
        channel.setEndpoints([silent.endpoint])
        _ = channel.call("/t.T/Echo", handler: caller)
        #expect(test.loop.run { caller.status != nil })
        #expect(caller.reachedServer == false)
        #expect(caller.status?.message.contains("accepts connections but does not respond") == true)
    }

    @Test("backoff grows exponentially up to its limit, with jitter")
    func backoffGrowsWithJitter() {
        var backoff = Backoff(base: 100, factor: 2, limit: 1000, jitter: 0.1)
        // A chance of 0.5 means no jitter, while 0 and 1 subtract and add 10%.
        #expect((0..<6).map { _ in backoff.next(chance: 0.5) } == [100, 200, 400, 800, 1000, 1000])
        backoff.reset()
        #expect(backoff.next(chance: 0) == 90 && backoff.next(chance: 1) == 220)
    }
}
