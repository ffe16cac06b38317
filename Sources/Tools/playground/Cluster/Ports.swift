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
    /// The distance from a member's client port to its peer port.
    static let peerOffset = 50
    /// The Kubernetes API server's offset from the base port. It's unused otherwise, because there's no member 0.
    static let apiServerOffset = peerOffset
    /// The highest member number that a range has ports for.
    static let maxMemberNumber = peerOffset - 1

    private static let lowestPort = 10_000
    private static let portsPerRange = 100
    private static let rangeCount = 220
    private static let hashMultiplier = 31

    /// The first port of a range for a cluster in this directory.
    static func choose(for directory: String, members: Int) throws(PlaygroundError) -> Int {
        // A stopped cluster isn't listening on its ports, but will need them again.
        let reservedBasePorts = Set(LocalCluster.all.map(\.basePort))

        // Swift's own hashing is seeded differently in each process, so we use a simple polynomial hash.
        let preferredRange = directory.utf8.reduce(0) { hash, byte in (hash * hashMultiplier + Int(byte)) % rangeCount }

        for attempt in 0..<rangeCount {
            let basePort = lowestPort + portsPerRange * ((preferredRange + attempt) % rangeCount)
            let arePortsFree = (1...members).allSatisfy { number in
                isFree(basePort + number) && isFree(basePort + peerOffset + number)
            }
            if arePortsFree, !reservedBasePorts.contains(basePort) { return basePort }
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
