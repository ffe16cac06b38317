// Ports.swift: assigns each cluster its own range of TCP ports.
//
// A cluster should get the same endpoints every time, but two clusters mustn't share a port. So we divide ports 10,000
// to 31,999 into ranges of 100, and pick one by hashing the cluster's directory path. If that range is taken, we try
// the next, like linear probing in a hash table. The choice is then saved in the cluster's directory.
//
//     23700             the base port, which identifies the range
//     23701 to 23749    client ports for n1 to n49
//     23750             the API server, with --kubernetes
//     23751 to 23799    peer ports for n1 to n49
//
// We stay below 32,768 because Linux assigns the ports from there up to outgoing connections.
//
// READ NEXT  StandardPorts.swift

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

    /// Returns the base port for a new cluster in `directory`. Only the initial members' ports have to be free.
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

    /// Checks whether a server could use this port right now, by briefly listening on it.
    static func isFree(_ port: Int) -> Bool {
        guard let address = try? Endpoint("127.0.0.1:\(port)")?.resolve().first else { return false }
        let loop = EventLoop()
        defer { loop.close() }
        return (try? Listener(at: address, on: loop) { $0.close() }) != nil
    }
}
