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
        let fileSystem = FileSystem()
        guard let line = fileSystem.lines(of: joinPath(Self.directory(of: name), "port"))?.first, let port = Int(line)
        else { return nil }
        self.name = name
        self.basePort = port
        hasTLS = fileSystem.fileExists(joinPath(Self.directory(of: name), "certificate.pem"))
    }

    /// All clusters, running or not.
    static var all: [LocalCluster] { ((try? FileSystem().list(root)) ?? []).compactMap { LocalCluster(named: $0) } }

    // MARK: Creating and removing

    /// Heartbeats and election timeouts are five times longer, so that people can watch. A follower waits for the full
    /// timeout even if all its connections to the leader have closed.
    private static let slowMotion = [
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
        guard wait(upTo: 30_000_000_000, until: { (try? lock.tryLock(.exclusive)) == true }) else {
            throw PlaygroundError("another `playground` is still starting a cluster; try again when it has finished")
        }
        return try body()
    }

    /// Writes all files of a new cluster, but does not start it. Call this in `withCreationLock`.
    static func create(_ name: String, _ options: Options) throws(PlaygroundError) -> LocalCluster {
        guard !name.isEmpty, name.utf8.count < 40, !name.hasPrefix("."), name.allSatisfy(isPlain) else {
            throw PlaygroundError("a tag consists of letters, digits, `-`, `_` and `.`, and `\(name)` does not")
        }
        let disk = FileSystem()
        let directory = Self.directory(of: name)
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.createDirectories(directory) }
        let port = try Ports.choose(for: directory, members: options.size)
        var flags = ["--initial-cluster-token", name, "--trace-dir", joinPath(directory, "trace")]
        // A forgotten `load` must not fill the disk with traces.
        flags += ["--trace-total-bytes", "200000000", "--trace-file-bytes", "2000000"]
        // Thirty idle playgrounds should fit on one server.
        flags += ["--trace-thin-idle"]
        // A member reserves two files of its log in advance, which would take 128 MB.
        flags += ["--wal-file-bytes", "1048576"]
        flags += ["--enable-fault-injection"]
        if options.isSlowMotion { flags += Self.slowMotion }
        if options.hasTLS { flags += try createCertificate(in: directory) }
        try disk.write(flags, to: joinPath(directory, "flags"))
        try disk.write(["\(port)"], to: joinPath(directory, "port"))
        guard let cluster = LocalCluster(named: name) else { throw PlaygroundError("cannot read \(directory)") }
        let members = (1...options.size).map { MemberProcess($0, of: cluster) }
        for member in members { try member.create(among: members, state: "new") }
        return cluster
    }

    private static func isPlain(_ character: Character) -> Bool {
        character.isASCII && (character.isLetter || character.isNumber || "-_.".contains(character))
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
        let subdirectories = (try? disk.list(directory)) ?? []
        return subdirectories.compactMap { subdirectory in
            guard subdirectory.hasPrefix("n"), let number = Int(subdirectory.dropFirst()) else { return nil }
            let member = MemberProcess(number, of: self)
            return disk.fileExists(member.commandFile) ? member : nil
        }.sorted { $0.number < $1.number }
    }

    subscript(name: String) -> MemberProcess? { members.first { $0.name == name } }

    /// The names of the members that have a process.
    var runningMemberNames: Set<String> { Set(members.filter { $0.processID != nil }.map(\.name)) }

    /// The number of the next member to add. Numbers of removed members are not used again, because their logs remain.
    var nextMemberNumber: Int {
        let subdirectories = (try? FileSystem().list(directory)) ?? []
        return 1 + (subdirectories.compactMap { $0.hasPrefix("n") ? Int($0.dropFirst()) : nil }.max() ?? 0)
    }

    /// How to connect to the members.
    var clientSettings: ClientSettings {
        var settings = ClientSettings(endpoints: members.map(\.clientURL))
        if hasTLS { settings.tls.trustedCA = certificate }
        // `isolate` separates members from their leader, but not from their clients.
        settings.requiresLeader = true
        return settings
    }

    /// Our `etcdctlCommandLine` is in the same directory as this program, so it can be started in the same way: by name, or with
    /// the path that the user has typed.
    private static var client: String {
        let path = joinPath(parentPath(of: ThisProcess.commandLine[0]), "etcdctl")
        return ThisProcess.commandLine[0].contains("/") && FileSystem().fileExists(path) ? path : "etcdctl"
    }

    /// The command line that runs an `etcdctlCommandLine` command on this cluster.
    func etcdctlCommandLine(_ command: String) -> String {
        let endpoints = members.map { hasTLS ? $0.clientURL : "127.0.0.1:\($0.clientPort)" }.joined(separator: ",")
        let words = [Self.client, "--endpoints=\(endpoints)"] + (hasTLS ? ["--cacert=\(certificate)"] : [])
        return "\(commandLine(words)) \(command)"
    }
}
