// MemberProcess.swift: one member of a cluster: its ports, its command line and its process.
//
// A member is an ordinary etcd server. `playground` starts it with the flags that its user would otherwise have to
// type, and then controls it as any other program could: with signals and through its ports.
//
// READ NEXT  Ports.swift

import Disk
import Files

struct MemberProcess: Sendable {
    let number: Int
    private let cluster: LocalCluster

    init(_ number: Int, of cluster: LocalCluster) {
        self.number = number
        self.cluster = cluster
    }

    var name: String { "n\(number)" }
    var clientPort: Int { cluster.basePort + number }
    var peerPort: Int { cluster.basePort + 50 + number }
    private var scheme: String { cluster.hasTLS ? "https" : "http" }
    var clientURL: String { "\(scheme)://127.0.0.1:\(clientPort)" }
    var peerURL: String { "\(scheme)://127.0.0.1:\(peerPort)" }

    var directory: String { joinPath(cluster.directory, name) }
    var commandFile: String { joinPath(directory, "command") }
    var logFile: String { joinPath(directory, "log") }
    var dataDirectory: String { joinPath(directory, "data") }

    // MARK: Files

    /// Writes the command line. `members` are all members of the cluster, including this one. `state` is `new` for a
    /// new cluster or `existing` to join one.
    func create(among members: [MemberProcess], state: String) throws(PlaygroundError) {
        let disk = FileSystem()
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.createDirectories(directory) }
        let others = members.map { "\($0.name)=\($0.peerURL)" }.joined(separator: ",")
        let own = [
            siblingExecutable("etcd"), "--name", name, "--data-dir", dataDirectory,
            "--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
            "--listen-peer-urls", peerURL, "--initial-advertise-peer-urls", peerURL,
            "--initial-cluster", others, "--initial-cluster-state", state,
        ]
        try disk.write(own + (disk.lines(of: joinPath(cluster.directory, "flags")) ?? []), to: commandFile)
    }

    /// The command line that starts this member, beginning with the path of the server.
    var command: [String] { FileSystem().lines(of: commandFile) ?? [] }

    /// Removes everything except the log.
    func remove() throws(PlaygroundError) {
        let disk = FileSystem()
        if disk.fileExists(dataDirectory) { try disk.removeAll(dataDirectory) }
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.remove(commandFile) }
    }

    // MARK: The process

    /// Its process ID. Nil if it is not running.
    var processID: Int32? { ChildProcess.find(["--data-dir", dataDirectory]) }

    /// Does not wait until the member serves. With `endsWithCaller`, it is killed when this program ends.
    func start(endsWithCaller: Bool, adding flags: [String] = []) throws(PlaygroundError) {
        for (port, use) in [(clientPort, "clients"), (peerPort, "other members")] where !Ports.isFree(port) {
            throw PlaygroundError(
                """
                \(name) cannot start: another process is using port \(port), where it listens for \(use).
                `ss -ltnp sport = :\(port)` shows which one. Stop that process, or use another --tag.
                """)
        }
        let command = command + flags
        try FileSystem().wrapDiskErrors { () throws(DiskError) in
            try ChildProcess.start(command, log: logFile, endsWithCaller: endsWithCaller)
        }
    }

    /// Ends the process as a crash would (kill -9), and waits until it has ended.
    func kill() { end(.kill, within: 30_000_000_000, endsWithInterrupt: false) }

    /// Asks the process to end. If it does not do so in time, or after Ctrl-C, it is killed.
    func stop() { if !end(.terminate, within: 5_000_000_000) { kill() } }

    /// Asks the process to end, and does not wait.
    func terminate() { processID.map { ChildProcess.send(.terminate, to: $0) } }

    @discardableResult
    private func end(
        _ signal: ChildProcess.Signal, within nanoseconds: UInt64, endsWithInterrupt: Bool = true
    ) -> Bool {
        guard let processID else { return true }
        ChildProcess.send(signal, to: processID)
        return wait(upTo: nanoseconds, endsWithInterrupt: endsWithInterrupt) { ChildProcess.hasEnded(processID) }
    }
}
