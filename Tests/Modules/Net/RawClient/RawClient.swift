// RawClient.swift: a client that sends exactly the bytes that a test specifies.
//
// A server must withstand input that no regular client would send. To produce it, tests connect over a real socket,
// send individual bytes, and check the bytes that they receive.

package import Bytes
package import EventLoop

package final class RawClient: SocketHandler {
    /// All bytes received so far.
    package private(set) var received: [UInt8] = []
    /// Whether the server sends no more bytes: it has closed its side of the connection, or the whole connection is
    /// closed.
    package private(set) var hasEnded = false
    /// Whether the whole connection is closed.
    package private(set) var isClosed = false
    /// Bytes that haven't been handed to the socket yet.
    private var waiting: [UInt8] = []
    private var socket: Socket!

    /// Connects. With `reads: false`, the client does not read until `startReading` is called.
    package init(to address: SocketAddress, on loop: EventLoop, reads: Bool = true) {
        readsAtOnce = reads
        socket = Socket.connect(to: address, on: loop, handler: self)
    }

    private let readsAtOnce: Bool

    /// Sends bytes now, or as soon as the connection is established.
    package func send(_ bytes: [UInt8]) {
        waiting += bytes
        socket.wantsFlush()
    }

    package func send(_ text: String) { send(Array(text.utf8)) }

    /// The received bytes as text.
    package var text: String { String(decoding: received, as: UTF8.self) }

    /// Clears `received`.
    package func forget() { received = [] }

    package func startReading() { socket.startReading() }

    package func close() { socket.close() }

    package func socketConnected(_ socket: Socket) { if readsAtOnce { socket.startReading() } }
    package func socket(_ socket: Socket, received bytes: ByteView) { received += bytes.array }
    package func socketReachedEnd(_ socket: Socket) { hasEnded = true }
    package func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool {
        output.append(waiting)
        waiting = []
        return false
    }
    package func socketClosed(_ socket: Socket, error: SystemError?) {
        hasEnded = true
        isClosed = true
    }
}

extension EventLoop {
    /// Runs the event loop until `condition` is true, which is checked every millisecond. Returns false if that takes
    /// longer than `seconds`.
    package func run(forAtMost seconds: Double = 60, until condition: @escaping () -> Bool) -> Bool {
        if condition() { return true }
        let end = EventLoop.preciseNow + UInt64(seconds * 1e9)
        var held = false
        let timer = Timer(on: self) { [unowned self] in
            held = condition()
            if held || EventLoop.preciseNow > end { stop() }
        }
        timer.start(after: 1_000_000, repeating: 1_000_000)
        run()
        timer.stop()
        return held
    }
}
