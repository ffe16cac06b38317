// LocalCluster.swift: a cluster, and the directory that describes it.
//
// Because the prompt and commands in other terminals control the same cluster, its state is not in the memory of a
// program but in files, which you can read too:
//
//     ~/.etcd-playground/class/      the cluster of `--tag class`
//         port                       where its range of ports begins (Ports.swift)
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
// WHICH MEMBERS ARE RUNNING is not stored, because a stored list would be wrong after a crash. A member is running if
// there is a process with its data directory in the command line, which means that you can also kill a member here, and
// start it by hand in another terminal.
//
// READ NEXT  TemporaryCluster.swift

import CommandTree
import Disk
import EtcdCaller
import EventLoop
import Files
import Prompts
import TLS

struct LocalCluster: Sendable {
    /// The tag.
    let name: String
    /// The first port of its range.
    let basePort: Int
    let hasTLS: Bool

    /// The directory of all clusters.
    static let root = playgroundRoot(environment: ThisProcess.environment)

    static func directory(of name: String) -> String { joinPath(root, name) }
    var directory: String { Self.directory(of: name) }
    var certificate: String { joinPath(directory, "certificate.pem") }
    var traceDirectory: String { joinPath(directory, "trace") }

    /// An existing cluster. Nil if no cluster has this name.
    init?(named name: String) {
        let disk = FileSystem()
        let directory = Self.directory(of: name)
        guard let line = disk.lines(of: joinPath(directory, "port"))?.first, let port = Int(line) else { return nil }
        self.name = name
        basePort = port
        hasTLS = disk.fileExists(joinPath(directory, "certificate.pem"))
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

    struct Options {
        var size = 3
        var isSlowMotion = false
        var hasTLS = false
    }

    /// Runs `body` while no other process does the same. Two clusters that are created at the same time must not choose
    /// the same name or the same ports.
    static func withCreationLock<Result>(_ body: () throws(PlaygroundError) -> Result) throws(PlaygroundError) -> Result
    {
        let disk = FileSystem()
        let lock = try disk.wrapDiskErrors { () throws(DiskError) in
            try disk.createDirectories(root)
            return try disk.open(joinPath(root, ".lock"), .creatingIfMissing)
        }
        defer { withExtendedLifetime(lock) {} }
        guard wait(upTo: creationLockTimeout, until: { (try? lock.tryLock(.exclusive)) == true }) else {
            throw PlaygroundError("another `playground` is still starting a cluster; try again when it has finished")
        }
        return try body()
    }

    /// Writes all files of a new cluster, but does not start it. Call this in `withCreationLock`.
    static func create(_ name: String, _ options: Options) throws(PlaygroundError) -> LocalCluster {
        guard isValidTag(name) else {
            throw PlaygroundError("a tag consists of letters, digits, `-`, `_` and `.`, and `\(name)` does not")
        }
        let disk = FileSystem()
        let directory = Self.directory(of: name)
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.createDirectories(directory) }
        let port = try Ports.choose(for: directory, members: options.size)
        try disk.write(sharedFlags(for: name, options), to: joinPath(directory, "flags"))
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

    /// Returns the server flags that are the same for every member. With TLS, it also creates the certificate they
    /// name.
    private static func sharedFlags(for name: String, _ options: Options) throws(PlaygroundError) -> [String] {
        let directory = Self.directory(of: name)
        var flags = ["--initial-cluster-token", name, "--trace-dir", joinPath(directory, "trace")]

        // A forgotten `load` must not fill the disk with traces.
        flags += ["--trace-total-bytes", "200000000", "--trace-file-bytes", "2000000"]
        // Thirty idle playgrounds should fit on one server.
        flags += ["--trace-thin-idle"]
        // A member reserves two files of its log in advance, which would take 128 MB.
        flags += ["--wal-file-bytes", "1048576"]

        flags += ["--enable-fault-injection"]
        if options.isSlowMotion { flags += slowMotionFlags }
        if options.hasTLS { flags += try createCertificate(in: directory) }
        return flags
    }

    /// One certificate for all members, which clients use as the CA. Returns the flags for it.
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

    /// Sorted by number.
    var members: [MemberProcess] {
        let disk = FileSystem()
        return usedMemberNumbers.sorted().map { MemberProcess($0, of: self) }.filter { disk.fileExists($0.commandFile) }
    }

    /// The numbers in the member directories' names, such as 2 for `n2`.
    private var usedMemberNumbers: [Int] {
        let names = (try? FileSystem().list(directory)) ?? []
        return names.filter { $0.hasPrefix("n") }.compactMap { Int($0.dropFirst()) }
    }

    subscript(name: String) -> MemberProcess? { members.first { $0.name == name } }

    /// The names of the members that have a process.
    var runningMemberNames: Set<String> { Set(members.filter { $0.processID != nil }.map(\.name)) }

    /// The number for the next member to be added. We don't reuse a removed member's number, because its log is still
    /// there.
    var nextMemberNumber: Int { (usedMemberNumbers.max() ?? 0) + 1 }


    /// How to connect to the members.
    var clientSettings: ClientSettings {
        var settings = ClientSettings(endpoints: members.map(\.clientURL))
        if hasTLS { settings.tls.trustedCA = certificate }
        // `isolate` separates members from their leader, but not from their clients.
        settings.requiresLeader = true
        return settings
    }

    /// How the user can run `etcdctl` from their shell. It's installed next to the playground, so it can be started the
    /// same way: through the directory they typed, or by name alone.
    private static var etcdctlPath: String {
        let playgroundPath = ThisProcess.commandLine[0]
        let path = joinPath(parentPath(of: playgroundPath), "etcdctl")
        guard playgroundPath.contains("/"), FileSystem().fileExists(path) else { return "etcdctl" }
        return path
    }

    /// The command line that runs an `etcdctlCommandLine` command on this cluster.
    func etcdctlCommandLine(_ command: String) -> String {
        let endpoints = members.map { hasTLS ? $0.clientURL : "127.0.0.1:\($0.clientPort)" }.joined(separator: ",")
        var words = [Self.etcdctlPath, "--endpoints=\(endpoints)"]
        if hasTLS { words.append("--cacert=\(certificate)") }
        return "\(commandLine(words)) \(command)"
    }
}
