// MemberProcess.swift: a member's ports, files and server process.
//
// A member is an ordinary etcd server. The playground starts it with the flags you'd otherwise have to type, and then
// controls it the way any other program could: with signals and over the network.
//
// READ NEXT  Ports.swift

import Disk
import Files

/// A handle to one member, which may or may not be running.
struct MemberProcess: Sendable {
    /// The values of --initial-cluster-state: whether a member bootstraps a new cluster or joins an existing one.
    enum InitialClusterState: String { case new, existing }

    /// How long a member gets to shut down gracefully before we kill it.
    static let shutdownTimeout: Nanoseconds = .seconds(5)
    private static let killTimeout: Nanoseconds = .seconds(30)

    /// Counts from 1, and determines the member's name and ports.
    let number: Int
    private let cluster: LocalCluster

    init(_ number: Int, of cluster: LocalCluster) {
        self.number = number
        self.cluster = cluster
    }

    var name: String { "n\(number)" }
    /// The client port in the cluster's own range, where the playground sends its requests.
    var clientPort: Int { cluster.basePort + number }
    var peerPort: Int { cluster.basePort + Ports.peerOffset + number }
    private var scheme: String { cluster.hasTLS ? "https" : "http" }
    var clientURL: String { "\(scheme)://127.0.0.1:\(clientPort)" }
    var peerURL: String { "\(scheme)://127.0.0.1:\(peerPort)" }

    /// A second client port such as 2379, or nil if this member has none.
    private var standardPort: Int? {
        guard cluster.hasStandardPorts, StandardPorts.all.indices.contains(number - 1) else { return nil }
        return StandardPorts.all[number - 1]
    }

    /// The client port that we show to the user.
    var advertisedPort: Int { standardPort ?? clientPort }
    var advertisedURL: String { "\(scheme)://127.0.0.1:\(advertisedPort)" }

    var directory: String { joinPath(cluster.directory, name) }
    var commandFile: String { joinPath(directory, "command") }
    var logFile: String { joinPath(directory, "log") }
    var dataDirectory: String { joinPath(directory, "data") }

    // MARK: Files

    /// Creates the member's directory and saves its command line. `members` is the whole cluster, including this
    /// member.
    func create(among members: [MemberProcess], state: InitialClusterState) throws(PlaygroundError) {
        let disk = FileSystem()
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.createDirectories(directory) }
        let initialCluster = members.map { "\($0.name)=\($0.peerURL)" }.joined(separator: ",")
        let clientURLs = standardPort == nil ? clientURL : "\(advertisedURL),\(clientURL)"
        let memberCommand = [
            siblingExecutable("etcd"), "--name", name, "--data-dir", dataDirectory,
            "--listen-client-urls", clientURLs, "--advertise-client-urls", advertisedURL,
            "--listen-peer-urls", peerURL, "--initial-advertise-peer-urls", peerURL,
            "--initial-cluster", initialCluster, "--initial-cluster-state", state.rawValue,
        ]
        let sharedFlags = disk.lines(of: joinPath(cluster.directory, "flags")) ?? []
        try disk.write(memberCommand + sharedFlags, to: commandFile)
    }

    /// The saved command line, starting with the server binary's path.
    var command: [String] {
        var words = FileSystem().lines(of: commandFile) ?? []

        // The tutorials set this variable, and a server refuses to start with both a variable and its flag.
        let hasVariable = ThisProcess.environment.contains { $0.name == "ETCD_WAL_FILE_BYTES" && !$0.value.isEmpty }
        if hasVariable, let flag = words.dropLast().firstIndex(of: "--wal-file-bytes") {
            words.removeSubrange(flag...flag + 1)
        }
        return words
    }

    /// Deletes the member's data and command line, but keeps `logFile`.
    func remove() throws(PlaygroundError) {
        let disk = FileSystem()
        if disk.contains(dataDirectory) { try disk.removeAll(dataDirectory) }
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.remove(commandFile) }
    }

    // MARK: The process

    /// The server's process ID, or nil if it isn't running. We search the running processes each time, so this also
    /// finds a server that someone else started.
    var processID: Int32? { ChildProcess.find(["--data-dir", dataDirectory]) }

    /// Throws if another process has one of this member's ports.
    func requireFreePorts() throws(PlaygroundError) {
        if let standardPort, !StandardPorts.isFree(standardPort) { throw takenPortError(standardPort, for: "clients") }
        if !Ports.isFree(clientPort) { throw takenPortError(clientPort, for: "clients") }
        if !Ports.isFree(peerPort) { throw takenPortError(peerPort, for: "other members") }
    }

    private func takenPortError(_ port: Int, for audience: String) -> PlaygroundError {
        PlaygroundError(
            """
            \(name) cannot start: another process is using port \(port), where it listens for \(audience).
            `ss -ltnp sport = :\(port)` or `lsof -i :\(port)` shows which one. \
            Stop that process, or use another --tag.
            """)
    }

    /// Launches the server without waiting for it to be ready. With `endsWithCaller`, it's killed when the playground
    /// exits. Call `requireFreePorts` first.
    func start(endsWithCaller: Bool, adding flags: [String] = []) throws(PlaygroundError) {
        let command = command + flags
        try FileSystem().wrapDiskErrors { () throws(DiskError) in
            try ChildProcess.start(command, log: logFile, endsWithCaller: endsWithCaller)
        }
    }

    /// Crashes the server with SIGKILL and waits for it to exit.
    func kill() { signalAndWait(.kill, timeout: Self.killTimeout, isInterruptible: false) }

    /// Shuts the server down gracefully. Kills it if that times out or the user presses Ctrl-C.
    func stop() {
        let hasExited = signalAndWait(.terminate, timeout: Self.shutdownTimeout, isInterruptible: true)
        if !hasExited { kill() }
    }

    /// Starts a graceful shutdown with SIGTERM, without waiting for it.
    func terminate() {
        if let processID { ChildProcess.send(.terminate, to: processID) }
    }

    /// Sends a signal and returns whether the process is gone.
    @discardableResult
    private func signalAndWait(_ signal: ChildProcess.Signal, timeout: Nanoseconds, isInterruptible: Bool) -> Bool {
        guard let processID else { return true }
        ChildProcess.send(signal, to: processID)
        return wait(upTo: timeout, isInterruptible: isInterruptible) { ChildProcess.hasEnded(processID) }
    }
}
