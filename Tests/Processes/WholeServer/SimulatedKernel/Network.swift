// Network.swift: TCP between the machines, with slow readers, partitions and broken links.
//
// Each end of a connection has a queue of packets on their way to the other end. They arrive in order, or not at all:
//
//     write --> [ data | data | end ] --after a delay--> input of the other end --> read
//
//     a slow reader      The queue and the unread input share a window. When it is full, `write` takes nothing.
//     a slow link        Data crosses it in segments, and the connections between two machines take turns.
//     a partition        Packets wait, as TCP repeats them until the partition ends.
//     a broken link      The connection ends after any byte of a write, with a reset or like a normal end.
//     a closed peer      Data that arrives there is answered with a reset, and so is unread data at `close`.
//
// READ NEXT  FileCalls.swift

package import Bytes
internal import Glibc
internal import RandomGenerator
internal import Simulator

package struct Address: Hashable {
    package var machine: Int
    package var port: Int

    package init(machine: Int, port: Int) {
        self.machine = machine
        self.port = port
    }
}

/// What is wrong between two machines.
package struct LinkFault {
    package var isCut = false
    /// In microseconds, in addition to the usual time.
    package var delay = 0...0
    /// The bandwidth in this direction. Nil for no limit.
    package var bytesPerSecond: Int?
    /// How many of a thousand writes break their connection.
    package var breaksPerMille = 0

    package init() {}
}

/// The state that all connections share. The seed picks the window size, the latency and how often writes are split.
package final class Network {
    /// Returns the current fault, if any, on the link from one machine to another.
    package var fault: ((_ from: Int, _ to: Int) -> LinkFault?)?
    fileprivate var listeners: [Address: Connection] = [:]
    /// The last ephemeral port assigned. As on Linux, they start at 32,768.
    fileprivate var lastPort = 32_767
    /// The most bytes that can be in flight or unread in one direction of a connection.
    fileprivate let window: Int
    /// The one-way latency in microseconds.
    fileprivate let latency: ClosedRange<Int>
    /// How many of a thousand writes arrive as two packets.
    fileprivate let splitsPerMille: Int
    /// For each pair of sending and receiving machine: when their link will have carried the segments reserved so far.
    private var busyUntil: [[Int]: Int] = [:]

    init(_ random: inout RandomGenerator) {
        window = random.pick([16 << 10, 64 << 10, 1 << 20])
        latency = random.pick([30...100, 100...1_000, 1_000...5_000])
        splitsPerMille = random.pick([0, 20, 200])
    }

    /// Reserves a link for one segment, and returns when the segment will have crossed it.
    fileprivate func reserve(_ link: [Int], for bytes: Int, at bytesPerSecond: Int) -> Int {
        let end = max(kernel.now, busyUntil[link] ?? 0) + bytes * 1_000_000 / bytesPerSecond
        busyUntil[link] = end
        return end
    }
}

/// A socket: one end of a connection, or a listener.
package final class Connection: Descriptor {
    private enum Packet {
        /// In TCP's terms: SYN, SYN-ACK, FIN and RST.
        case open, accepted, end, reset
        case data(ByteSlice)
    }

    package private(set) var local: Address
    package private(set) var remote: Address?
    /// Whether this end has sent or received a reset.
    package private(set) var isBroken = false
    private var peer: Connection?
    private var isConnected = false
    private var isClosed = false
    private var sentEnd = false
    private var receivedEnd = false
    /// The outgoing packets and their earliest arrival times. `isReserved` means that a packet already has its time
    /// slot on a slow link.
    private var queue: [(time: Int, packet: Packet, isReserved: Bool)] = []
    private var queuedBytes = 0
    /// Bytes that have arrived but haven't been read.
    private var input = ByteBuffer()
    /// The connections that a listener has not accepted yet.
    private var backlog: [Connection] = []
    /// The error that the next call reports.
    var error: Int32 = 0

    override init(of owner: Process) {
        local = Address(machine: owner.machine.number, port: 0)
        super.init(of: owner)
    }

    private var network: Network { kernel.network }
    private var freeWindow: Int { network.window - queuedBytes - (peer?.input.count ?? 0) }

    override var readiness: Int32 {
        if isBroken { return POLLIN | POLLOUT | POLLERR | POLLHUP }
        var bits = !input.isEmpty || receivedEnd || !backlog.isEmpty ? POLLIN : 0
        if isConnected, freeWindow > 0 { bits |= POLLOUT }
        if receivedEnd, sentEnd { bits |= POLLHUP }
        return bits
    }

    // MARK: System calls

    func bind(to address: Address) { local.port = address.port }

    func listen() { network.listeners[local] = self }

    func accept() throws -> Int {
        guard let first = backlog.first else { throw SystemFailure(EAGAIN) }
        let number = try kernel.descriptors.add(first)
        backlog.removeFirst()
        return number
    }

    func connect(to address: Address) {
        network.lastPort += 1
        local.port = network.lastPort & 0xFFFF
        remote = address
        send(.open)
    }

    /// Passes up to `limit` received bytes to `consume`. Returns their count, which is 0 at the end of the stream.
    func read(upTo limit: Int, _ consume: (ByteView) -> Void) throws -> Int {
        let count = min(limit, input.count)
        if count == 0 {
            if error != 0 { throw SystemFailure(exchange(&error, with: 0)) }
            guard receivedEnd || isBroken else { throw SystemFailure(EAGAIN) }
        }
        consume(input.view.prefix(count))
        input.consume(count)
        owner.traffic.input += count

        // Reading opens the window, which may unblock the sender.
        peer?.owner.changes += 1
        return count
    }

    /// Sends as many bytes as fit in the window, and returns their count.
    func write(_ bytes: ByteView) throws -> Int {
        guard !isBroken, !sentEnd else { throw SystemFailure(EPIPE) }
        guard isConnected, freeWindow > 0, let remote else { throw SystemFailure(EAGAIN) }
        let payload = ByteSlice(copying: bytes.prefix(min(freeWindow, bytes.count)))
        owner.traffic.output += payload.count

        // The connection may break at a random byte, or the write may be split there. Otherwise it's one packet.
        let splitOffset = kernel.random.roll(payload.count)
        let fault = network.fault?(local.machine, remote.machine)
        if kernel.random.happens(perMille: fault?.breaksPerMille ?? 0) {
            send(.data(payload.prefix(splitOffset)))
            send(kernel.random.pick([.reset, .end]))
            receive(.reset)
        } else if fault?.bytesPerSecond == nil, kernel.random.happens(perMille: network.splitsPerMille) {
            // A slow link keeps the window full, so splitting there would grind the packets down to single bytes.
            send(.data(payload.prefix(splitOffset)))
            send(.data(payload.dropFirst(splitOffset)))
        } else {
            send(.data(payload))
        }
        return payload.count
    }

    /// `shutdown`: this end sends no more, but it still receives.
    package func finishSending() {
        if !exchange(&sentEnd, with: true), !isBroken, remote != nil { send(.end) }
    }

    override func closed() {
        if network.listeners[local] === self { network.listeners[local] = nil }
        for waiting in exchange(&backlog, with: []) { waiting.closed() }
        if !input.isEmpty, !isBroken { send(.reset) } else { finishSending() }
        isClosed = true
        input.removeAll()
    }

    /// Both ends give up, as after a long partition. What was on its way is lost.
    package func timeOut() {
        for end in [self, peer ?? self] {
            end.queue = []
            end.queuedBytes = 0
            end.receive(.reset)
        }
    }

    /// Simulates a power failure at this end. Packets in flight are lost, and the peer hears nothing until a reset
    /// arrives 0.5 to 6 seconds later.
    func vanish() {
        for waiting in backlog { waiting.vanish() }
        guard remote != nil else { return }
        queue = []
        queuedBytes = 0
        isBroken = true
        send(.reset, after: kernel.random.roll(500_000...6_000_000))
    }

    // MARK: Packets

    /// Queues a packet. Only the first one schedules `deliver`, which reschedules itself while any remain.
    private func send(_ packet: Packet, after pause: Int = 0) {
        guard let remote else { return }
        let extra = network.fault?(local.machine, remote.machine)?.delay ?? 0...0
        let delay = pause + kernel.random.roll(network.latency) + kernel.random.roll(extra)
        if case .data(let bytes) = packet { queuedBytes += bytes.count }
        queue.append((kernel.now + delay, packet, false))
        if queue.count == 1 { kernel.events.schedule(deliver, after: delay) }
    }

    /// Delivers the packets that are due, in order.
    private func deliver() {
        guard let remote else { return }
        while let (time, packet, isReserved) = queue.first {
            if time > kernel.now { return kernel.events.schedule(deliver, after: time - kernel.now) }
            let fault = network.fault?(local.machine, remote.machine)

            // During a partition, retry every 200 ms, like a TCP retransmission.
            if fault?.isCut == true { return kernel.events.schedule(deliver, after: 200_000) }

            // On a slow link, reserve time for just the next 4 KiB, so other connections get their share in between.
            if !isReserved, let rate = fault?.bytesPerSecond, case .data(let bytes) = packet {
                let count = min(bytes.count, 4096)
                let arrival = network.reserve([local.machine, remote.machine], for: count, at: rate)
                queue[0] = (arrival, .data(bytes.prefix(count)), true)
                if count < bytes.count { queue.insert((time, .data(bytes.dropFirst(count)), false), at: 1) }
                continue
            }
            queue.removeFirst()
            if case .data(let bytes) = packet { queuedBytes -= bytes.count }
            if case .open = packet { open(remote) } else { peer?.receive(packet) }
            owner.changes += 1
        }
    }

    /// Handles our connection request at its destination: creates the other end in the listener's backlog, or refuses
    /// the connection if nothing is listening.
    private func open(_ address: Address) {
        guard let listener = network.listeners[address] else { return receive(.reset) }
        let other = Connection(of: listener.owner)
        other.local = address
        other.remote = local
        other.peer = self
        other.isConnected = true
        peer = other
        other.send(.accepted)
        listener.backlog.append(other)
        listener.owner.changes += 1
    }

    private func receive(_ packet: Packet) {
        guard !isBroken else { return }
        owner.changes += 1
        switch packet {
        case .open: break
        case .accepted: isConnected = true
        case .end: receivedEnd = true
        case .reset:
            isBroken = true
            error = isConnected ? ECONNRESET : ECONNREFUSED
        case .data(let bytes):
            guard isClosed else { return input.append(bytes) }
            isBroken = true
            send(.reset)
        }
    }
}

/// A blocking API for test clients that send raw bytes. `end` is a deadline in simulated time.
extension Connection {
    package static func dial(_ address: Address) -> Connection? {
        let connection = Connection(of: kernel.process)
        guard (try? kernel.descriptors.add(connection)) != nil else { return nil }
        connection.connect(to: address)
        return connection
    }

    /// Returns whether the kernel has taken all bytes.
    @discardableResult
    package func send(_ bytes: ByteSlice, until end: Int) -> Bool {
        var rest = bytes
        while !rest.isEmpty {
            kernel.wait(until: end) { [self] in readiness & POLLOUT != 0 }
            guard let count = try? write(rest.view) else { return false }
            rest = rest.dropFirst(count)
        }
        return true
    }

    /// Empty at the end of the connection, and nil if nothing has arrived in time.
    package func receive(until end: Int) -> ByteSlice? {
        kernel.wait(until: end) { [self] in readiness & POLLIN != 0 }
        var bytes = ByteSlice()
        return (try? read(upTo: .max) { bytes = ByteSlice(copying: $0) }) != nil || isBroken ? bytes : nil
    }

    package func close() { kernel.descriptors.close(self) }
}
