// Surroundings.swift: the names that the examples of the documentation use without declaring them.
//
// Tests/Processes/Client/test_swift_package.py compiles this file together with those examples.

import Raft

let password = "secret"
let logger = Logger()
let storage = Storage()
let network = Network()
@MainActor var machine = Machine([])

/// Stands in for the application's durable storage.
struct Storage {
    /// The records of a node that has committed one command after a snapshot.
    func readAll() throws -> [[UInt8]] {
        var node = try RaftNode(id: 1, founders: [1])
        var records: [[UInt8]] = []
        func work() {
            while let action = node.nextAction() {
                if case .save(let record, _) = action { records.append(record) }
            }
        }

        // Let the only node elect itself.
        while node.leader == nil {
            node.tick()
            work()
        }
        node.compact(snapshot: [1])

        // A record holds the commit index from before its own entry, so it takes a second proposal to save the first
        // one as committed.
        for command: UInt8 in [2, 3] {
            try node.propose([command])
            work()
        }
        return records
    }

    func writeAndSync(_ record: [UInt8], replacingAll: Bool) throws { print("saved", record.count, "bytes") }
}

/// Has the one function of swift-log's type that the example calls, because the tests fetch no package.
struct Logger {
    enum Level { case debug, warning }

    func log(level: Level, _ message: String) { print(level, message) }
}

/// Stands in for the application's transport, and only prints.
struct Network {
    func send(_ message: [UInt8], to id: UInt64) { print("sent to", id) }
}

/// A state machine whose state is the concatenation of its commands.
struct Machine {
    private(set) var commands: [UInt8]

    init(_ snapshot: [UInt8]) { commands = snapshot }

    mutating func apply(_ command: [UInt8]) {
        commands += command
        print("the machine has", commands)
    }
}

func answerRead(_ id: UInt64, from machine: Machine) { print("read", id, "returns", machine.commands) }
