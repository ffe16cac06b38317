// SocketTests.swift: TCP and Unix sockets, also with peers that do not read.

internal import Bytes
internal import EventLoop
internal import ServerProcess
internal import Testing

/// Sends back what it receives, or what the test provides.
private final class EchoHandler: SocketHandler {
    var received: [UInt8] = []
    var toSend: [UInt8] = []
    var producedBytes = 0
    /// How many times the socket has asked for output.
    var flushes = 0
    var echoes = false
    var connected = false
    /// Whether the peer has finished sending.
    var sawEnd = false
    var closeCount = 0
    var error: SystemError?
    /// If set, fills every write to the limit and always claims to have more.
    var hasEndlessOutput = false
    var onReceive: ((Socket) -> Void)?

    func socketConnected(_ socket: Socket) {
        connected = true
        socket.startReading()
    }
    func socket(_ socket: Socket, received bytes: ByteView) {
        received += bytes.array
        if echoes {
            toSend += bytes.array
            socket.wantsFlush()
        }
        onReceive?(socket)
    }
    func socketReachedEnd(_ socket: Socket) {
        sawEnd = true
        socket.close()
    }
    func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool {
        flushes += 1
        if hasEndlessOutput {
            output.append(zeros: limit)
            producedBytes += limit
            return true
        }
        output.append(toSend)
        producedBytes += toSend.count
        toSend = []
        return false
    }
    func socketClosed(_ socket: Socket, error: SystemError?) {
        closeCount += 1
        self.error = error
    }
}

@Suite struct SocketTests {
    /// Runs the loop, polling `condition` every millisecond. Fails the test if it's still false after 10 seconds.
    private func run(_ loop: EventLoop, until condition: @escaping () -> Bool) {
        let begin = EventLoop.preciseNow
        let timer = Timer(on: loop) { if condition() || EventLoop.preciseNow - begin > 10_000_000_000 { loop.stop() } }
        timer.start(after: 1_000_000, repeating: 1_000_000)
        loop.run()
        #expect(condition())
    }

    @Test(
        "both sides receive what the other has sent",
        arguments: ["127.0.0.1:0", "[::1]:0", "unix:/tmp/socket-test-\(UInt32.random(in: 0...(.max)))"])
    func echoRoundTrip(address: String) throws {
        let loop = EventLoop()
        let server = EchoHandler()
        server.echoes = true
        let listener = try Listener(at: Endpoint(address)!.resolve()[0], on: loop) { socket in
            socket.handler = server
            socket.startReading()
        }
        let client = EchoHandler()
        client.toSend = Array("hello".utf8)
        let socket = Socket.connect(to: listener.address, on: loop, handler: client)
        socket.wantsFlush()
        run(loop) { client.received.count == 5 }
        #expect(client.received == Array("hello".utf8))
        socket.finish()
        run(loop) { client.closeCount == 1 && server.closeCount == 1 }
        #expect(server.sawEnd)
        #expect(client.error == nil)
        listener.close()
        loop.close()
    }

    @Test("several flush requests in one turn are coalesced into a single write")
    func flushesAreCoalesced() throws {
        let loop = EventLoop()
        let server = EchoHandler()
        // The handler requests a hundred flushes, but its output must be written only once.
        server.onReceive = { socket in
            for _ in 0..<100 {
                server.toSend.append(1)
                socket.wantsFlush()
            }
        }
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { socket in
            socket.handler = server
            socket.startReading()
        }
        let client = EchoHandler()
        client.toSend = [1]
        let socket = Socket.connect(to: listener.address, on: loop, handler: client)
        socket.wantsFlush()
        run(loop) { client.received.count == 100 }
        #expect(server.flushes == 1)
        loop.close()
    }

    @Test("no output is produced for a peer that does not read")
    func slowReader() throws {
        let loop = EventLoop()
        let server = EchoHandler()
        server.hasEndlessOutput = true
        var accepted: Socket?
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { socket in
            accepted = socket
            socket.handler = server
            socket.wantsFlush()
        }
        final class NonReadingHandler: SocketHandler {
            func socket(_ socket: Socket, received bytes: ByteView) {}
            func socketReachedEnd(_ socket: Socket) {}
            func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool { false }
            func socketClosed(_ socket: Socket, error: SystemError?) {}
        }
        let nonReader = NonReadingHandler()
        _ = Socket.connect(to: listener.address, on: loop, handler: nonReader)
        run(loop) { (accepted?.queuedBytes ?? 0) > 0 }
        let producedBytes = server.producedBytes
        let flushes = server.flushes
        var polls = 0
        run(loop) {
            // A producer may request a flush as often as it likes, but produces nothing while a write is in progress.
            accepted!.wantsFlush()
            polls += 1
            return polls > 50
        }
        // The kernel's buffers are full, so the producer was not called again.
        #expect(server.producedBytes == producedBytes)
        #expect(server.flushes == flushes)
        #expect(accepted!.queuedBytes <= Socket.flushBytes)
        loop.close()
        #expect(server.closeCount == 1)
    }

    @Test("the last message arrives even if input from the peer was not read")
    func finishWithUnreadInput() throws {
        let loop = EventLoop()
        let server = EchoHandler()
        server.onReceive = { socket in
            server.toSend = Array("goodbye".utf8)
            socket.finish()
        }
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { socket in
            socket.handler = server
            socket.startReading()
        }
        let client = EchoHandler()

        // One read takes at most 64 KiB, so most of this is still unread when the server finishes. Closing right then
        // would reset the connection and could lose the goodbye. Instead, the server reads and discards up to 4 MiB.
        client.toSend = [UInt8](repeating: 7, count: 1_000_000)
        let socket = Socket.connect(to: listener.address, on: loop, handler: client)
        socket.wantsFlush()
        run(loop) { client.closeCount == 1 }
        #expect(client.received == Array("goodbye".utf8))
        #expect(client.sawEnd)
        loop.close()
    }

    @Test("a finishing socket delivers all its output to a slow reader before it closes")
    func finishWaitsForSlowReader() throws {
        let loop = EventLoop()
        let server = EchoHandler()
        server.onReceive = { socket in
            // This is far more than the kernel's socket buffers hold.
            server.toSend = [UInt8](repeating: 7, count: 30_000_000)
            socket.finish()
        }
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { socket in
            socket.handler = server
            socket.startReading()
        }
        let client = EchoHandler()
        client.toSend = [1]
        client.onReceive = { socket in
            client.onReceive = nil
            socket.pauseReading()
        }
        let socket = Socket.connect(to: listener.address, on: loop, handler: client)
        socket.wantsFlush()
        run(loop) { !client.received.isEmpty }
        // Pause for 1.5 seconds, which is longer than the second a finished socket lingers after its last output.
        let resume = Timer(on: loop) { socket.startReading() }
        resume.start(after: 1_500_000_000)
        run(loop) { client.closeCount == 1 }
        #expect(client.received.count == 30_000_000)
        loop.close()
    }

    @Test("if no server is listening, the error names the call, the address and a remedy")
    func connectionRefused() throws {
        let loop = EventLoop()
        let address = try FreePorts.takeAddress()
        let client = EchoHandler()
        _ = Socket.connect(to: address, on: loop, handler: client)
        run(loop) { client.closeCount == 1 }
        #expect(client.error?.isConnectionRefused == true)
        #expect(client.error!.description.contains("connect \(address)"))
        #expect(client.error!.description.contains("check that it is running"))
        #expect(!client.connected)
        loop.close()
    }

    @Test("using a closed socket has no effect")
    func closedSocketIgnoresCalls() throws {
        let loop = EventLoop()
        let server = EchoHandler()
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { $0.handler = server }
        let client = EchoHandler()
        let socket = Socket.connect(to: listener.address, on: loop, handler: client)
        run(loop) { client.connected }
        socket.close()
        run(loop) { client.closeCount == 1 }
        #expect(socket.queuedBytes == 0)
        socket.startReading()
        socket.pauseReading()
        socket.wantsFlush()
        socket.finish()
        socket.close()
        loop.close()
        #expect(client.closeCount == 1)
    }

    @Test("listening on an address that's in use throws an address-in-use error")
    func addressInUse() throws {
        let loop = EventLoop()
        let first = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { $0.close() }
        let error = #expect(throws: SystemError.self) { try Listener(at: first.address, on: loop) { $0.close() } }
        #expect(error?.isAddressInUse == true)
        loop.close()
    }
}
