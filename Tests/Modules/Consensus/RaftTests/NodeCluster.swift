// NodeCluster.swift: a small application built on `RaftNode`, with its disks and network in memory.
//
// Commands are letters and the state machine concatenates them, so a lost or repeated command is easy to spot.

import Raft
import Testing

typealias NodeMessage = (bytes: [UInt8], to: UInt64)

/// A node, along with everything its application has to provide.
final class NodeHost {
    let id: UInt64
    private let founders: [UInt64]
    var node: RaftNode
    /// Whether the network drops all messages to and from this node.
    var isPartitioned = false
    private(set) var records: [[UInt8]] = []
    private(set) var fsyncs = 0
    private(set) var state = ""
    /// The state that each read returned.
    private(set) var reads: [String] = []

    init(id: UInt64, founders: [UInt64]) throws {
        self.id = id
        self.founders = founders
        node = try RaftNode(id: id, founders: founders)
    }

    /// Simulates a crash, which loses everything but the records.
    func restart(traces: Bool = false) throws {
        node = try RaftNode(id: id, founders: founders, records: records, traces: traces)
        state = ""
    }

    /// Proposes each letter as a separate command.
    func propose(_ letters: String) throws {
        for letter in letters.utf8 { try node.propose([letter]) }
    }

    /// Passes in the messages addressed to this node, without running any actions.
    func receive(_ messages: [NodeMessage]) throws {
        for message in messages where message.to == id { try node.receive(message.bytes) }
    }

    func compact() {
        node.compact(snapshot: Array(state.utf8))
        run()
    }

    /// Runs the node's actions and returns the messages it sent.
    @discardableResult
    func run(untilSent limit: Int = .max) -> [NodeMessage] {
        var sent: [NodeMessage] = []
        while sent.count < limit, let action = node.nextAction() {
            switch action {
            case .save(let record, let replacesAll):
                if replacesAll { records = [] }
                records.append(record)
                fsyncs += 1
            case .send(let message, let receiver): sent.append((message, receiver))
            case .apply(let command, _): state += command.isEmpty ? "?" : String(decoding: command, as: UTF8.self)
            case .restore(let snapshot): state = String(decoding: snapshot, as: UTF8.self)
            case .read: reads.append(state)
            }
        }
        return sent
    }
}

struct NodeCluster {
    let hosts: [NodeHost]

    /// Starts the founders, plus spare nodes that aren't members yet, and elects a leader. IDs start at 1.
    init(founders: UInt64 = 3, spares: UInt64 = 0, leader: Int = 1) throws {
        hosts = try (1...founders + spares).map { try NodeHost(id: $0, founders: Array(1...founders)) }
        try elect(leader)
    }

    subscript(id: Int) -> NodeHost { hosts[id - 1] }

    var states: [String] { hosts.map(\.state) }

    /// Delivers these messages, then runs the cluster until it's idle.
    func settle(delivering messages: [NodeMessage] = []) throws {
        let connected = hosts.filter { !$0.isPartitioned }
        var messages = messages
        var rounds = 0
        repeat {
            rounds += 1
            // Both bounds only serve to fail the test instead of hanging.
            try #require(rounds < 200 && messages.count < 100_000, "the nodes never stop sending each other messages")
            for host in connected { try host.receive(messages) }
            messages = connected.flatMap { $0.run() }
        } while !messages.isEmpty
    }

    func write(_ letters: String, at id: Int = 1) throws {
        try self[id].propose(letters)
        try settle()
    }

    func change(_ change: RaftNode.Change) throws {
        try self[1].node.propose(change)
        try settle()
    }

    func tick(_ id: Int, times: Int = 1) throws {
        for _ in 0..<times {
            self[id].node.tick()
            try settle()
        }
    }

    /// Drops all messages until the connected nodes have given up on their leader, then lets one of them campaign.
    func elect(_ id: Int) throws {
        for host in hosts where !host.isPartitioned {
            // Twenty ticks outlast the longest randomized election timeout.
            for _ in 0..<20 { host.node.tick() }
            host.run()
        }
        try tick(id, times: 20)
    }
}
