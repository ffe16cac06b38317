// Counter.swift: a counter on three nodes, which survives the crash of its leader.
//
//     swift run counter
//
// Arrays stand in for the disks and the network. A real program appends the records to a file, sends the messages
// over sockets, and calls `tick` from a timer.

import Raft

struct Replica {
    var node: RaftNode
    /// The state machine.
    var count = 0
    var disk: [[UInt8]]

    init(id: UInt64, disk: [[UInt8]] = []) throws {
        node = try RaftNode(id: id, founders: [1, 2, 3], records: disk)
        self.disk = disk
    }

    /// Executes all actions, and returns the messages to send.
    mutating func work() -> [(message: [UInt8], to: UInt64)] {
        var outbox: [(message: [UInt8], to: UInt64)] = []
        while let action = node.nextAction() {
            switch action {
            case .save(let record, let replacesAll): if replacesAll { disk = [record] } else { disk.append(record) }
            case .send(let message, let id): outbox.append((message, id))
            case .apply(let command, _): count += Int(command[0])
            case .restore(let snapshot): count = Int(String(decoding: snapshot, as: UTF8.self))!
            case .read: print("a linearizable read returns \(count)")
            }
        }
        return outbox
    }
}

@main
struct Counter {
    /// The replicas that are running.
    var replicas: [UInt64: Replica] = [:]

    static func main() throws {
        var cluster = Counter()
        for id: UInt64 in 1...3 { cluster.replicas[id] = try Replica(id: id) }
        let first = try cluster.add(5)

        let disk = cluster.replicas.removeValue(forKey: first)!.disk
        print("the leader crashes")
        let second = try cluster.add(7)

        // The new leader deletes its log, so the old one catches up from a snapshot.
        let snapshot = Array(String(cluster.replicas[second]!.count).utf8)
        cluster.replicas[second]!.node.compact(snapshot: snapshot)
        cluster.replicas[first] = try Replica(id: first, disk: disk)
        print("it starts again")
        try cluster.add(1)

        cluster.replicas[first]!.node.read(id: 1)
        try cluster.run(ticks: 1)
    }

    /// Waits for a leader, proposes an addition there, and returns the leader.
    @discardableResult
    mutating func add(_ amount: UInt8) throws -> UInt64 {
        while true {
            try run(ticks: 1)
            guard let leader = replicas.first(where: { $1.node.leader == $0 })?.key else { continue }
            try replicas[leader]!.node.propose([amount])
            try run(ticks: 3)
            print("after adding \(amount), the counts are \(replicas.values.map(\.count))")
            return leader
        }
    }

    mutating func run(ticks: Int) throws {
        for _ in 0..<ticks {
            var network: [(message: [UInt8], to: UInt64)] = []
            for id in replicas.keys.sorted() {
                replicas[id]!.node.tick()
                network += replicas[id]!.work()
            }
            while !network.isEmpty {
                let (message, id) = network.removeFirst()
                try replicas[id]?.node.receive(message)
                network += replicas[id]?.work() ?? []
            }
        }
    }
}
