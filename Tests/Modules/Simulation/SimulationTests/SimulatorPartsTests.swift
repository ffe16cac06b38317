// SimulatorPartsTests.swift: the random generator, the event queue and the network of the simulator.

import Identifiers
import RandomGenerator
import Simulator
import Testing

@Suite("Parts of the simulator")
struct SimulatorPartsTests {
    @Test("the same seed gives the same numbers, and forks of a generator are independent")
    func generatorIsDeterministic() {
        var one = RandomGenerator(seed: 5)
        var two = RandomGenerator(seed: 5)
        #expect((0..<100).map { _ in one.roll(6) } == (0..<100).map { _ in two.roll(6) })
        var network = one.fork("network")
        var disk = two.fork("disk")
        #expect(network.next() != disk.next())
    }

    @Test("random numbers are evenly distributed")
    func generatorIsUniform() {
        var random = RandomGenerator(seed: 1)
        var counts = [Int](repeating: 0, count: 10)
        for _ in 0..<100_000 { counts[random.roll(10)] += 1 }
        #expect(counts.allSatisfy { (9_500...10_500).contains($0) }, "\(counts)")
    }

    @Test("the event queue returns the earliest event first, and events at the same time in order", arguments: 0..<20)
    func eventQueueOrdersByTime(seed: UInt64) {
        var random = RandomGenerator(seed: seed)
        var eventQueue = EventQueue<Int>()

        // Record when each event is due. Popping some along the way advances the clock, and marks them with -1.
        var times: [Int] = []
        for number in 0..<500 {
            let delay = random.roll(50)
            times.append(eventQueue.now + delay)
            eventQueue.schedule(number, after: delay)
            if random.roll(3) == 0 { times[eventQueue.popNext(until: 1_000_000)!] = -1 }
        }
        var last = (time: -1, number: -1)
        while let number = eventQueue.popNext(until: 1_000_000) {
            #expect(times[number] == eventQueue.now)
            #expect(eventQueue.now > last.time || (eventQueue.now == last.time && number > last.number))
            last = (eventQueue.now, number)
        }
        #expect(eventQueue.popNext(until: eventQueue.now + 7) == nil)
        #expect(eventQueue.isEmpty)
    }

    @Test("a partition blocks all messages between its groups, until it is healed")
    func partitionBlocksMessages() {
        var network = Network(conditions: .reliable, random: RandomGenerator(seed: 2))
        network.partition([[1, 2], [3]])
        let cut: [(MemberID, MemberID, Bool)] = [(1, 2, false), (1, 3, true), (3, 2, true), (2, 1, false)]
        for (from, to, expected) in cut {
            #expect(network.send(over: Link(from: from, to: to)).isEmpty == expected)
        }
        network.heal()
        network.cut(Link(from: 1, to: 2))
        #expect(network.send(over: Link(from: 1, to: 2)).isEmpty)
        #expect(!network.send(over: Link(from: 2, to: 1)).isEmpty)
    }

    @Test("messages are lost, duplicated, delayed and reordered as configured")
    func networkFaultsMatchConfiguration() {
        let rough = NetworkConditions(
            dropPerMille: 100, duplicatePerMille: 100, delay: 1...10, latePerMille: 100, lateDelay: 100...200)
        var network = Network(conditions: rough, random: RandomGenerator(seed: 3))
        var dropped = 0
        var duplicated = 0
        var late = 0
        var reordered = 0
        var latestArrival = 0

        // Send one message per millisecond. Each returned delay is one delivered copy, so none means it was dropped.
        for number in 0..<10_000 {
            let delays = network.send(over: Link(from: 1, to: 2))
            if delays.isEmpty { dropped += 1 }
            if delays.count == 2 { duplicated += 1 }
            late += delays.filter { $0 >= 100 }.count
            guard delays.count == 1 else { continue }
            if number + delays[0] < latestArrival { reordered += 1 }
            latestArrival = max(latestArrival, number + delays[0])
        }

        // Each fault has a 10% probability, so we expect about 1,000 of each.
        #expect((800...1200).contains(dropped) && (700...1200).contains(duplicated))
        #expect((700...1300).contains(late) && reordered > 1000)
    }
}
