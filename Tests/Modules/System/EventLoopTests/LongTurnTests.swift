// LongTurnTests.swift: how much one turn reads from fifty busy sockets, and how it keeps track of time.

internal import Bytes
internal import EventLoop
internal import Testing

/// Calls a closure after each read from the socket, and sends bytes on demand.
private final class CallbackSocketHandler: SocketHandler {
    var onReceive: (Socket) -> Void
    private(set) var receivedBytes = 0
    private var output: [UInt8] = []

    init(_ onReceive: @escaping (Socket) -> Void = { _ in }) { self.onReceive = onReceive }

    func send(_ count: Int, on socket: Socket) {
        output += [UInt8](repeating: 1, count: count)
        socket.wantsFlush()
    }
    func socketConnected(_ socket: Socket) { socket.startReading() }
    func socket(_ socket: Socket, received input: ByteView) {
        receivedBytes += input.count
        onReceive(socket)
    }
    func socketReachedEnd(_ socket: Socket) { socket.close() }
    func socket(_ socket: Socket, produce buffer: inout ByteBuffer, limit: Int) -> Bool {
        buffer.append(output)
        output = []
        return false
    }
    func socketClosed(_ socket: Socket, error: SystemError?) {}
}

/// A server with fifty clients, which have a loop of their own.
private final class BusyServer {
    let loop = EventLoop()
    let receiver = CallbackSocketHandler()
    private(set) var accepted: [Socket] = []
    private let clientLoop = EventLoop()
    private var senders: [(CallbackSocketHandler, Socket)] = []

    init() throws {
        let listener = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { [unowned self] socket in
            accepted.append(socket)
            socket.handler = receiver
            socket.startReading()
        }
        senders = (0..<50).map { _ in CallbackSocketHandler() }.map {
            ($0, .connect(to: listener.address, on: clientLoop, handler: $0))
        }
        while accepted.count < 50 { for loop in [clientLoop, loop] { loop.runTurn() } }
        clientLoop.runTurn()
    }

    /// Sends `count` bytes from each client and closes the loops. Returns the most bytes the server read in one turn.
    func receive(_ count: Int) -> Int {
        for (sender, socket) in senders { sender.send(count, on: socket) }
        var bytesAtLastTurn = 0
        var maxPerTurn = 0
        loop.reportTurns(every: 0) { [receiver] _ in
            maxPerTurn = max(maxPerTurn, receiver.receivedBytes - bytesAtLastTurn)
            bytesAtLastTurn = receiver.receivedBytes
        }

        // Let the clients write first, so the server finds all its sockets readable at once.
        for _ in 0..<20 { clientLoop.runTurn() }
        while bytesAtLastTurn < 50 * count { for loop in [clientLoop, loop] { loop.runTurn() } }
        for loop in [clientLoop, loop] { loop.close() }
        return maxPerTurn
    }
}

private func busyWait(milliseconds: UInt64) {
    let start = EventLoop.preciseNow
    while EventLoop.preciseNow < start + milliseconds * 1_000_000 {}
}

@Suite("Long turns")
struct LongTurnTests {
    @Test(
        "a turn stops reading after 250 KB from clients, or 500 KB from peers",
        arguments: [(false, 250_000), (true, 500_000)])
    func bytesPerTurnAreLimited(isBetweenMembers: Bool, limit: Int) throws {
        let server = try BusyServer()
        for socket in server.accepted { socket.isPeerConnection = isBetweenMembers }
        // The read that crosses the limit can overshoot it by one client's data.
        #expect(server.receive(40_000) <= limit + 40_000)
    }

    @Test("a turn stops reading once it has used its time budget, even if it has read few bytes")
    func slowRequests() throws {
        let server = try BusyServer()
        server.receiver.onReceive = { _ in busyWait(milliseconds: 3) }
        // Each client sends one byte, so this counts the 3 ms requests handled in a turn.
        #expect(server.receive(1) <= 6)
    }

    @Test("a peer connection doesn't have to wait until every client has been read")
    func peersAreReadBeforeClientBacklog() throws {
        let server = try BusyServer()
        var wasPeer: [Bool] = []
        server.accepted[49].isPeerConnection = true
        server.receiver.onReceive = { wasPeer.append($0.isPeerConnection) }
        _ = server.receive(20_000)
        // The peer was accepted last of the 50, but is among the first 30 to be read.
        #expect(wasPeer.prefix(30).contains(true))
    }

    @Test("EventLoop-L6: after a pause within a turn, the next input sees the current time")
    func clockIsRefreshedAfterStall() throws {
        let server = try BusyServer()
        var resumedAt: UInt64 = 0
        server.receiver.onReceive = { socket in
            // The loop's clock counts whole milliseconds, and may be a coarse one.
            #expect(socket.loop.now + 50_000_000 > resumedAt)
            guard resumedAt == 0 else { return }
            busyWait(milliseconds: 100)
            resumedAt = EventLoop.preciseNow
        }
        _ = server.receive(1)
    }
}
