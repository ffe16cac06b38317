// Election.swift: three processes elect a leader over UDP, and write the traces from which `visualizer` draws it.
//
//     swift run election 1 FOLDER 7001 7002 7003      and the same with 2 and 3, in two more terminals
//     visualizer election --from FOLDER               also after you have stopped the leader, or started it again

import Foundation
import Raft

@main
enum Election {
    static func main() throws {
        let arguments = CommandLine.arguments
        let ports = arguments.dropFirst(3).compactMap(UInt16.init)
        guard ports.count == 3, let id = UInt64(arguments[1]), (1...3).contains(id) else {
            return print("usage: election ID FOLDER PORT PORT PORT")
        }
        try FileManager.default.createDirectory(atPath: arguments[2], withIntermediateDirectories: true)
        var storage = try Storage(directory: arguments[2], name: "\(id).records")
        let network = try Network(port: ports[Int(id) - 1])
        let trace = try openFile("\(arguments[2])/\(id)-\(UUID()).ndjson", O_WRONLY | O_CREAT)
        var node = try RaftNode(id: id, founders: [1, 2, 3], records: storage.records, traces: true)
        var nextTick = ContinuousClock.now
        var announced = node.leader
        while true {
            for message in network.receiveAll(waitingMilliseconds: 10) { try? node.receive(message) }
            if nextTick <= .now {
                nextTick = .now + .milliseconds(100)
                node.tick()
            }
            while let action = node.nextAction() {
                switch action {
                case .save(let record, let replacesAll): try storage.save(record, replacingAll: replacesAll)
                case .send(let message, let id): network.send(message, to: ports[Int(id) - 1])
                case .apply, .restore, .read: break  // This cluster has no state machine.
                }
            }
            try trace.write(contentsOf: node.takeTrace(at: Int64(Date.now.timeIntervalSince1970 * 1e9)))
            if let leader = node.leader, leader != announced {
                announced = leader
                try FileHandle.standardOutput.write(contentsOf: Data("the leader is \(leader)\n".utf8))
            }
        }
    }
}

/// Rewrites all records at each save. That is safe and short, but too slow for a node with many commands.
struct Storage {
    private let directory: String
    private let path: String
    private(set) var records: [[UInt8]] = []

    init(directory: String, name: String) throws {
        self.directory = directory
        path = "\(directory)/\(name)"
        guard FileManager.default.fileExists(atPath: path) else { return }
        records = try JSONDecoder().decode([[UInt8]].self, from: Data(contentsOf: URL(filePath: path)))
    }

    mutating func save(_ record: [UInt8], replacingAll: Bool) throws {
        records = (replacingAll ? [] : records) + [record]
        let file = try openFile(path + ".new", O_WRONLY | O_CREAT | O_TRUNC)
        try file.write(contentsOf: JSONEncoder().encode(records))
        try file.synchronize()
        try checked(rename(path + ".new", path))
        try openFile(directory, O_RDONLY).synchronize()
    }
}

/// UDP on this machine. Raft needs no more, because it repeats what was lost.
struct Network {
    private let descriptor: Int32

    init(port: UInt16) throws {
        #if os(Linux)
            descriptor = try checked(socket(AF_INET, Int32(SOCK_DGRAM.rawValue), 0))
        #else
            descriptor = try checked(socket(AF_INET, SOCK_DGRAM, 0))
        #endif
        try checked(withAddress(port) { bind(descriptor, $0, $1) })
    }

    func send(_ message: [UInt8], to port: UInt16) {
        _ = withAddress(port) { sendto(descriptor, message, message.count, 0, $0, $1) }
    }

    /// Returns all messages that have arrived, so that the node can save their effects together.
    func receiveAll(waitingMilliseconds: Int32) -> [[UInt8]] {
        var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        poll(&request, 1, waitingMilliseconds)
        var messages = [[UInt8]]()
        var buffer = [UInt8](repeating: 0, count: 65_536)
        while case let count = recv(descriptor, &buffer, 65_536, Int32(MSG_DONTWAIT)), count > 0 {
            messages.append(Array(buffer[..<count]))
        }
        return messages
    }

    private func withAddress<Value>(_ port: UInt16, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Value) -> Value {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = inet_addr("127.0.0.1")
        return withUnsafeBytes(of: address) {
            body($0.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
        }
    }
}

func openFile(_ path: String, _ flags: Int32) throws -> FileHandle {
    FileHandle(fileDescriptor: try checked(open(path, flags, 0o644)), closeOnDealloc: true)
}

@discardableResult
func checked(_ result: Int32) throws -> Int32 {
    guard result >= 0 else { throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EIO) }
    return result
}
