// UrgentSocketTests.swift: one client among many others that keep the loop busy.

internal import Bytes
internal import EventLoop
internal import Testing

/// Calls a function for each message, and sends one byte when asked.
private final class Partner: SocketHandler {
    var onReceive: (Socket) -> Void
    private(set) var bytes = 0
    private var output: [UInt8] = []

    init(_ onReceive: @escaping (Socket) -> Void = { _ in }) { self.onReceive = onReceive }

    func sendByte(on socket: Socket) { send(1, on: socket) }

    func send(_ count: Int, on socket: Socket) {
        output += [UInt8](repeating: 1, count: count)
        socket.wantsFlush()
    }
    func socketConnected(_ socket: Socket) { socket.startReading() }
    func socket(_ socket: Socket, received input: ByteView) {
        bytes += input.count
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

/// A server with 31 clients. It works on each request of 30 clients for some time. The last client sends its request while
/// the first of them is served.
private final class BusyServer {
    let loop = EventLoop()
    /// The clients have their own loop, so that they can send and receive during a turn of the server.
    let clients = EventLoop()
    /// How many of the 30 requests were served, in how many turns, and how long that took.
    var served = 0
    var turns = 0
    var nanoseconds: UInt64 = 0
    /// The value of `served` at each response to the last client.
    var responses: [Int] = []

    init(
        isUrgent: Bool, requestBytes: Int = 1, requestNanoseconds: UInt64 = 250_000,
        taking urgentNanoseconds: UInt64 = 0,
        repeats: Bool = false, requestWork: Int = 0
    ) throws {
        let reader = Partner()
        var readerSocket: Socket!
        var urgentSocket: Socket!
        var accepted = 0
        let others = Partner { [unowned self] _ in
            if served == 0 { reader.sendByte(on: readerSocket) }
            served += 1
            loop.count(work: requestWork)
            nanoseconds += Self.work(for: requestNanoseconds)
            clients.runTurn()
        }
        let urgent = Partner()
        urgent.onReceive = { socket in
            _ = Self.work(for: urgentNanoseconds)
            urgent.sendByte(on: socket)
        }
        reader.onReceive = { [unowned self] socket in
            responses.append(served)
            if repeats { reader.sendByte(on: socket) }
        }
        let address = try Endpoint("127.0.0.1:0")!.resolve()[0]
        let port = try Listener(at: address, on: loop) { socket in
            accepted += 1
            socket.handler = others
            socket.startReading()
        }
        let urgentPort = try Listener(at: address, on: loop) { socket in
            accepted += 1
            socket.handler = urgent
            urgentSocket = socket
            socket.startReading()
        }
        let writers = (0..<30).map { _ in Partner() }
        let sockets = writers.map { Socket.connect(to: port.address, on: clients, handler: $0) }
        readerSocket = Socket.connect(to: urgentPort.address, on: clients, handler: reader)
        while accepted < 31 {
            clients.runTurn()
            loop.runTurn()
        }
        clients.runTurn()
        urgentSocket.setUrgency(isUrgent ? .reader : .none)
        for (writer, socket) in zip(writers, sockets) { writer.send(requestBytes, on: socket) }
        clients.runTurn()
        while served < 30 {
            loop.runTurn()
            turns += 1
        }
        clients.runTurn()
        clients.close()
        loop.close()
    }

    /// Keeps the processor busy. Returns how long it took.
    private static func work(for nanoseconds: UInt64) -> UInt64 {
        let start = EventLoop.preciseNow
        while EventLoop.preciseNow < start + nanoseconds {}
        return EventLoop.preciseNow - start
    }
}

@Suite("Urgent sockets")
struct UrgentSocketTests {
    @Test("a request on an urgent socket gets its response in the middle of a long turn, on another one after it")
    func longTurn() throws {
        let server = try BusyServer(isUrgent: true)
        #expect(server.responses.count == 1 && server.responses[0] < 30, "\(server.responses)")
        #expect(try BusyServer(isUrgent: false).responses == [])
    }

    @Test("a turn that has done much work is not interrupted, because each interruption can cause as much again")
    func muchWork() throws {
        #expect(try BusyServer(isUrgent: true, requestWork: 1_000).responses == [])
    }

    @Test("a turn reads 256 KB at most, and the next one continues with the other sockets")
    func manyRequests() throws {
        let server = try BusyServer(isUrgent: false, requestBytes: 20_000)
        #expect(server.turns >= 2, "\(server.turns)")
    }

    @Test("urgent sockets have a limit for their input, too", arguments: [(Urgency.reader, 384), (.member, 832)])
    func flood(urgency: Urgency, kilobytes: Int) throws {
        let (loop, clients) = (EventLoop(), EventLoop())
        let receiver = Partner()
        var accepted = 0
        let port = try Listener(at: Endpoint("127.0.0.1:0")!.resolve()[0], on: loop) { socket in
            accepted += 1
            socket.handler = receiver
            socket.startReading()
            socket.setUrgency(urgency)
        }
        let senders = (0..<50).map { _ in Partner() }
        let sockets = senders.map { Socket.connect(to: port.address, on: clients, handler: $0) }
        while accepted < 50 { for loop in [clients, loop] { loop.runTurn() } }
        clients.runTurn()
        for (sender, socket) in zip(senders, sockets) { sender.send(40_000, on: socket) }
        clients.runTurn()
        var (before, most) = (0, 0)
        loop.reportTurns(every: 0) { _ in most = max(most, receiver.bytes - exchange(&before, with: receiver.bytes)) }
        while before < 2_000_000 { for loop in [clients, loop] { loop.runTurn() } }
        #expect(most <= kilobytes * 1024)
        for loop in [clients, loop] { loop.close() }
    }

    @Test("urgent sockets get at most half of the time")
    func share() throws {
        let server = try BusyServer(isUrgent: true, requestNanoseconds: 1_000_000, taking: 5_000_000, repeats: true)
        #expect(server.responses.count > 1)
        // In addition, each turn serves every socket.
        let limit = Int(server.nanoseconds / 5_000_000) + server.turns
        #expect(server.responses.count <= limit, "\(server.responses), \(server.turns) turns")
    }
}
