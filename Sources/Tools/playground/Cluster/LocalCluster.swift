// LocalCluster.swift: creates and finds playground clusters, each of which is a directory on disk.
//
// The prompt and commands in other terminals all control the same cluster, so its state can't live in any one process.
// It's kept in plain files, which you can read too:
//
//     ~/.etcd-playground/class/      the cluster for `--tag class`
//         port                       the start of its port range (Ports.swift)
//         standard-ports             exists if n1 to n3 also listen on 2379 and so on (StandardPorts.swift)
//         flags                      the flags that all members share, one argument per line
//         temporary                  exists if the data is removed when the prompt ends
//         certificate.pem, key.pem   only with --tls
//         trace/                     the events of all members, for `draw`
//         requests                   your last reads and writes with their replies, also for `draw`
//         lease                      the ID of the last lease you were granted, for `--lease=last`
//         kubernetes/                only with --kubernetes (ControlPlane.swift)
//         n1/command                 the command line that starts the member n1, one argument per line
//         n1/log                     what it prints (LogCommands.swift); this is not the Raft log
//         n1/data/                   its write-ahead log and its database, as in any etcd
//
// We don't store which members are running, because that list would be stale after a crash. Instead, a member counts as
// running if some process has its data directory on the command line. So you can kill a member here and start it by
// hand in another terminal.
//
// READ NEXT  TemporaryCluster.swift

import CommandTree
import Commands
import Disk
import EtcdCaller
import EventLoop
import Files
import TLS

/// A handle to a cluster's directory. Properties such as `members` read it afresh each time.
struct LocalCluster: Sendable {
    /// The name that --tag refers to.
    let name: String
    /// The start of the cluster's port range.
    let basePort: Int
    let hasStandardPorts: Bool
    let hasTLS: Bool

    /// The directory that holds all clusters.
    static let root = playgroundRoot(environment: ThisProcess.environment)

    static func directory(of name: String) -> String { joinPath(root, name) }
    var directory: String { Self.directory(of: name) }
    var certificate: String { joinPath(directory, "certificate.pem") }
    var traceDirectory: String { joinPath(directory, "trace") }

    /// Opens an existing cluster. Returns nil if there's none with this name.
    init?(named name: String) {
        let disk = FileSystem()
        let directory = Self.directory(of: name)
        guard let line = disk.lines(of: joinPath(directory, "port"))?.first, let port = Int(line) else { return nil }
        self.name = name
        basePort = port
        hasStandardPorts = disk.contains(joinPath(directory, "standard-ports"))
        hasTLS = disk.contains(joinPath(directory, "certificate.pem"))
    }

    /// All clusters, running or not.
    static var all: [LocalCluster] {
        let names = (try? FileSystem().list(root)) ?? []
        return names.compactMap { LocalCluster(named: $0) }
    }

    // MARK: Creating and removing

    private static let maxTagBytes = 39
    private static let creationLockTimeout: Nanoseconds = .seconds(30)

    /// Makes heartbeat intervals and election timeouts five times longer, so that people can watch. A follower also
    /// waits for the full timeout even if all its connections to the leader have closed.
    private static let slowMotionFlags = [
        "--heartbeat-interval", "500", "--election-timeout", "5000", "--experimental-early-election=false",
    ]

    /// The choices that are made when a cluster is created.
    struct Options {
        var size = 3
        var isSlowMotion = false
        var hasTLS = false
        var hasStandardPorts = false
    }

    /// Runs `body` while holding a file lock that excludes other playground processes. Without it, two clusters created
    /// at the same time could choose the same name or ports.
    static func withCreationLock<Result>(_ body: () throws(PlaygroundError) -> Result) throws(PlaygroundError) -> Result
    {
        let disk = FileSystem()
        let lock = try disk.wrapDiskErrors { () throws(DiskError) in
            try disk.createDirectories(root)
            return try disk.open(joinPath(root, ".lock"), .creatingIfMissing)
        }
        // Closing the file releases the lock, so it has to stay open until `body` returns.
        defer { withExtendedLifetime(lock) {} }
        guard wait(upTo: creationLockTimeout, until: { (try? lock.tryLock(.exclusive)) == true }) else {
            throw PlaygroundError("another `playground` is still starting a cluster; try again when it has finished")
        }
        return try body()
    }

    /// Writes a new cluster's files without starting it. Call this inside `withCreationLock`.
    static func create(_ name: String, _ options: Options) throws(PlaygroundError) -> LocalCluster {
        guard isValidTag(name) else {
            throw PlaygroundError("a tag consists of letters, digits, `-`, `_` and `.`, and `\(name)` does not")
        }
        if options.hasStandardPorts, let conflict = StandardPorts.conflict(members: options.size) {
            throw PlaygroundError("\(conflict).\nStop it first, or leave out --standard-ports to use other ports.")
        }

        let disk = FileSystem()
        let directory = Self.directory(of: name)
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.createDirectories(directory) }
        let port = try Ports.choose(for: directory, members: options.size)
        try disk.write(sharedFlags(for: name, options), to: joinPath(directory, "flags"))
        if options.hasStandardPorts { try disk.write([], to: joinPath(directory, "standard-ports")) }
        try disk.write(["\(port)"], to: joinPath(directory, "port"))

        // Now that it has a port file, the directory counts as a cluster and we can add the members.
        guard let cluster = LocalCluster(named: name) else { throw PlaygroundError("cannot read \(directory)") }
        let members = (1...options.size).map { MemberProcess($0, of: cluster) }
        for member in members { try member.create(among: members, state: .new) }
        return cluster
    }

    /// Whether `name` is safe to use as a directory name.
    private static func isValidTag(_ name: String) -> Bool {
        guard !name.isEmpty, name.utf8.count <= maxTagBytes, !name.hasPrefix(".") else { return false }
        return name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
    }

    /// Returns the server flags that all members share. With TLS, it also creates their certificate.
    private static func sharedFlags(for name: String, _ options: Options) throws(PlaygroundError) -> [String] {
        let directory = Self.directory(of: name)
        var flags = ["--initial-cluster-token", name, "--trace-dir", joinPath(directory, "trace")]

        // Cap each member's traces at 200 MB, in 2 MB files, so that a forgotten `load` can't fill the disk.
        flags += ["--trace-total-bytes", "200000000", "--trace-file-bytes", "2000000"]
        // Strip heartbeats from old trace files that hold little else, so thirty idle playgrounds fit on one server.
        flags += ["--trace-thin-idle"]
        // Use 1 MiB WAL segments. A member preallocates two, which would take 128 MB at the default size.
        flags += ["--wal-file-bytes", "1048576"]

        flags += ["--enable-fault-injection"]
        if options.isSlowMotion { flags += slowMotionFlags }
        if options.hasTLS { flags += try createCertificate(in: directory) }
        return flags
    }

    /// Creates one self-signed certificate that all members share and clients trust. Returns its server flags.
    private static func createCertificate(in directory: String) throws(PlaygroundError) -> [String] {
        let certificate = joinPath(directory, "certificate.pem")
        let key = joinPath(directory, "key.pem")
        do throws(TLSError) {
            try SelfSigned.write(
                certificate: certificate, key: key, hosts: ["localhost", "127.0.0.1"],
                now: Int(EventLoop.calendarSeconds))
        } catch { throw PlaygroundError(error.description) }
        return [
            "--cert-file", certificate, "--key-file", key, "--peer-cert-file", certificate, "--peer-key-file", key,
            "--peer-trusted-ca-file", certificate,
        ]
    }

    /// Kills all members and removes all data.
    func remove() throws(PlaygroundError) {
        for member in members { member.kill() }
        try FileSystem().removeAll(directory)
    }

    // MARK: Members

    /// The current members, running or not, sorted by number. A removed member has a directory but no command file.
    var members: [MemberProcess] {
        let disk = FileSystem()
        return usedMemberNumbers.sorted().map { MemberProcess($0, of: self) }.filter { disk.contains($0.commandFile) }
    }

    /// The numbers in the member directories' names, such as 2 for `n2`.
    private var usedMemberNumbers: [Int] {
        let names = (try? FileSystem().list(directory)) ?? []
        return names.filter { $0.hasPrefix("n") }.compactMap { Int($0.dropFirst()) }
    }

    subscript(name: String) -> MemberProcess? { members.first { $0.name == name } }

    var runningMemberNames: Set<String> { Set(members.filter { $0.processID != nil }.map(\.name)) }

    /// The number for the next member to be added. We don't reuse a removed member's number, because its directory
    /// still holds the server's logs.
    var nextMemberNumber: Int { (usedMemberNumbers.max() ?? 0) + 1 }

    // MARK: Connecting

    /// How the playground connects to the members.
    var clientSettings: ClientSettings {
        var settings = ClientSettings(endpoints: members.map(\.clientURL))
        if hasTLS { settings.tls.trustedCA = certificate }
        // An isolated member can still be reached by clients. This makes it reject them once it has no leader.
        settings.requiresLeader = true
        return settings
    }

    /// How the user can run `etcdctl` from their shell. It's installed next to the playground, so it can be started the
    /// same way: through the directory they typed, or by name alone.
    private static var etcdctlPath: String {
        let playgroundPath = ThisProcess.commandLine[0]
        let path = joinPath(parentPath(of: playgroundPath), "etcdctl")
        guard playgroundPath.contains("/"), FileSystem().contains(path) else { return "etcdctl" }
        return path
    }

    /// Returns a line that the user can paste into a shell to run an `etcdctl` command against this cluster.
    func etcdctlCommandLine(_ command: String) -> String {
        let endpoints = members.map { hasTLS ? $0.advertisedURL : "127.0.0.1:\($0.advertisedPort)" }
        var words = [Self.etcdctlPath, "--endpoints=\(endpoints.joined(separator: ","))"]
        if hasTLS { words.append("--cacert=\(certificate)") }
        return "\(commandLine(words)) \(command)"
    }
}
