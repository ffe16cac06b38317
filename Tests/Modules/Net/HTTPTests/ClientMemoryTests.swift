// ClientMemoryTests.swift: how the server shares its memory budget among connections, and enforces it.

internal import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import RawClient
internal import Testing

extension TestServer {
    /// Opens a connection that never reads response bodies. Returns the client and the server's side of each request.
    fileprivate func open(streams: Int) throws -> (client: RawClient, exchanges: [HTTPExchange]) {
        let client = RawClient(to: address, on: loop)

        // SETTINGS_INITIAL_WINDOW_SIZE (4) is zero, so response bodies pile up in the server.
        let zeroWindow = Frame.frame(FrameType.settings, 0, 0, [0, 4, 0, 0, 0, 0])
        let requests = (0..<streams).flatMap { Frame.request(UInt32(2 * $0 + 1), path: "/endless") }
        client.send(Frame.preface + zeroWindow + requests)
        try #require(loop.run(forAtMost: 60) { self.service.open.count == streams })
        return (client, exchange(&service.open, with: []))
    }
}

@Suite struct ClientMemoryTests {
    private let megabyte = 1_000_000

    @Test("reservations beyond a connection's share queue in order, without blocking other connections")
    func queuesReservationsPerConnection() throws {
        let test = try TestServer(memory: 128 * megabyte)
        let greedy = try test.open(streams: 10)
        let other = try test.open(streams: 1)
        var granted: [Int] = []
        for (number, exchange) in (greedy.exchanges + other.exchanges).enumerated() {
            exchange.reserve(megabyte, for: .responses) { granted.append(number) }
        }
        // Three reservations use up the greedy connection's share. Number 10 belongs to the other connection.
        #expect(granted == [0, 1, 2, 10])
        // One call is cancelled while it waits.
        greedy.exchanges[3].reset(.cancel)
        #expect(test.loop.run(forAtMost: 60) { greedy.exchanges[3].isEnded })

        // Releasing two reservations admits the next two, skipping the canceled one.
        for exchange in greedy.exchanges[0...1] { exchange.hold(0, for: .responses) }
        #expect(test.loop.run(forAtMost: 60) { granted.count > 5 })
        #expect(granted == [0, 1, 2, 10, 4, 5])
    }

    @Test("with a full budget, large reservations wait, small ones succeed and oversized ones are refused")
    func fullBudgetDefersLargeReservations() throws {
        let test = try TestServer(memory: 4 * megabyte)
        let first = try test.open(streams: 1)
        let second = try test.open(streams: 1)
        let third = try test.open(streams: 1)
        var granted: [String] = []
        // Large reservations may only use 3 of the 4 MB.
        #expect(!first.exchanges[0].reserve(3 * megabyte + 1, for: .conversions) { granted.append("too large") })
        first.exchanges[0].reserve(2_900_000, for: .conversions) { granted.append("first") }
        second.exchanges[0].reserve(megabyte, for: .responses) { granted.append("second") }
        third.exchanges[0].reserve(100_000, for: .responses) { granted.append("short") }
        #expect(granted == ["first", "short"])
        #expect(first.exchanges[0].isRefusedMemory() && !third.exchanges[0].isRefusedMemory())
        #expect(test.talk("GET /now HTTP/1.1\r\nHost: x\r\n\r\n", until: "now\n").hasPrefix("HTTP/1.1 200"))
        first.exchanges[0].hold(0, for: .conversions)
        #expect(test.loop.run(forAtMost: 60) { granted.last == "second" })
    }

    @Test("exceeding the limit closes the largest connection, not the one that allocated last")
    func closesLargestConnection() throws {
        let test = try TestServer(memory: 4 * megabyte)
        let memory = test.server.clientMemory
        do {
            let large = try test.open(streams: 3)
            let small = try test.open(streams: 1)
            for exchange in large.exchanges + small.exchanges { exchange.send { $0.append(zeros: megabyte) } }
            #expect(memory.counts == [.closed: 1])
            #expect(test.loop.run(forAtMost: 60) { large.exchanges.allSatisfy(\.isEnded) })
            #expect(!small.exchanges[0].isEnded && memory.largest(above: 0).count == 1)
            small.client.close()
        }
        #expect(test.loop.run(forAtMost: 60) { memory.used == 0 })
    }

    @Test(
        "a waiting reservation evicts slow readers, but not small connections or ones waiting on the server"
    )
    func evictsOnlySlowReaders() throws {
        let test = try TestServer(memory: 16 * megabyte)
        let slow = try test.open(streams: 4)
        let idle = try test.open(streams: 20)
        let converting = try test.open(streams: 1)
        let other = try test.open(streams: 1)

        // Reservations may use 12 of the 16 MB. The conversion holds 6 MB and the slow client leaves 4 MB unread, so
        // another 5 MB only fits once one of them is gone.
        converting.exchanges[0].hold(6 * megabyte, for: .conversions)
        for exchange in slow.exchanges { exchange.send { $0.append(zeros: megabyte) } }
        var isGranted = false
        other.exchanges[0].reserve(5 * megabyte, for: .responses) { isGranted = true }
        #expect(!isGranted)

        // Only the slow client is to blame. The conversion is larger, but it's waiting for the server, and the 20 idle
        // streams hold very little memory.
        #expect(test.loop.run(forAtMost: 60) { slow.exchanges.allSatisfy(\.isEnded) })
        #expect(test.server.clientMemory.counts[.closed] == 1)
        #expect(!idle.exchanges[0].isEnded && !converting.exchanges[0].isEnded)
    }

    @Test("long responses yield their memory to a waiting reservation, even if it takes several of them")
    func longResponsesYieldMemory() throws {
        let test = try TestServer(memory: 16 * megabyte)
        let readers = try (0..<24).map { _ in try test.open(streams: 1) }
        let other = try test.open(streams: 1)

        // The readers nearly fill the budget for reservations, and none alone holds the 2 MB we ask for next.
        var ready: [HTTPExchange] = []
        for exchange in readers.flatMap(\.exchanges) {
            exchange.reserve(490_000, for: .responses) { ready.append(exchange) }
        }
        var isGranted = false
        other.exchanges[0].reserve(2 * megabyte, for: .responses) { isGranted = true }
        #expect(!isGranted && ready.count == 24)

        // The readers take turns yielding their reservation and queuing for it again.
        let isServed = test.loop.run(forAtMost: 60) {
            if !ready.isEmpty, case let next = ready.removeFirst() { next.yieldReservation { ready.append(next) } }
            return isGranted
        }
        #expect(isServed && test.server.clientMemory.counts[.closed] == nil)
        other.exchanges[0].hold(0, for: .responses)
        #expect(test.loop.run(forAtMost: 60) { ready.count == 24 })
    }

    @Test("a response buffer counts against the budget until its last byte is sent")
    func countsBufferUntilDrained() throws {
        let test = try TestServer()
        let (client, exchanges) = try test.open(streams: 1)
        exchanges[0].send { $0.append(zeros: 60_000) }
        // WINDOW_UPDATE by 59,999 bytes, and then by one.
        client.send(Frame.frame(FrameType.windowUpdate, 0, 1, [0, 0, 0xEA, 0x5F]))
        #expect(test.loop.run(forAtMost: 60) { exchanges[0].outgoingBytes == 1 })
        #expect(test.server.clientMemory.held[.responses] >= 60_000)
        client.send(Frame.frame(FrameType.windowUpdate, 0, 1, [0, 0, 0, 1]))
        #expect(test.loop.run(forAtMost: 60) { test.server.clientMemory.held[.responses] == 0 })
    }
}
