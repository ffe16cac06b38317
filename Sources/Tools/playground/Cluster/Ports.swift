// Ports.swift: which ports a cluster uses.
//
// The addresses of a cluster should be the same tomorrow, but two clusters must not share a port. To get both, the
// 22,000 ports from 10,000 to 31,999 are divided into ranges of 100. A hash of the path of the cluster's directory
// selects a range. If another program uses one of its ports, or another cluster owns it, the cluster gets the next free
// range. The choice is stored in the cluster's directory.
//
//     23700        23701   23702   23703 ...       23751   23752   23753 ...
//     the range    n1, n2, n3 for clients          n1, n2, n3 for each other
//
// With --kubernetes, the API server has the port 23750 of this range.
//
// Linux uses the ports from 32,768 on for outgoing connections, so a server cannot rely on them.
//
// READ NEXT  PlaygroundError.swift

import EventLoop

enum Ports {
    private static let first = 10_000
    private static let ranges = 220

    /// The first port of a range for a cluster in this directory.
    static func choose(for directory: String, members: Int) throws(PlaygroundError) -> Int {
        let owned = Set(LocalCluster.all.map(\.basePort))
        let hash = directory.utf8.reduce(0) { ($0 * 31 + Int($1)) % ranges }
        for offset in 0..<ranges {
            let port = first + 100 * ((hash + offset) % ranges)
            let isFree = (1...members).allSatisfy { Self.isFree(port + $0) && Self.isFree(port + 50 + $0) }
            if isFree, !owned.contains(port) { return port }
        }
        throw PlaygroundError(
            "no port range is free; `playground clean --tag NAME` removes a cluster that you do not need")
    }

    /// Whether a server could listen on this port now.
    static func isFree(_ port: Int) -> Bool {
        guard let address = try? Endpoint("127.0.0.1:\(port)")?.resolve().first else { return false }
        let loop = EventLoop()
        defer { loop.close() }
        return (try? Listener(at: address, on: loop) { $0.close() }) != nil
    }
}
