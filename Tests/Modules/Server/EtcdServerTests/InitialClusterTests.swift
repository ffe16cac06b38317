// InitialClusterTests.swift: `--initial-cluster` and the other flags for a member with an empty data directory. The
// expected messages begin with the words that etcd 3.5.1 printed for the same flags.

import Bytes
import EtcdServer
import Identifiers
import Membership
import ServerSettings
import Testing

@Suite("Bootstrap flags")
struct InitialClusterTests {
    /// Any function that returns 20 bytes is good enough here. The real one is tested with real IDs in BootstrapTests.
    private static func hash(_ bytes: ByteView) -> ByteSlice {
        // An FNV-style hash, whose eight bytes are repeated to reach SHA-1's length.
        var sum: UInt64 = 1469
        for byte in bytes.array { sum = (sum ^ UInt64(byte)) &* 1_099_511_628_211 }
        return ByteSlice((0..<20).map { UInt8(truncatingIfNeeded: sum >> ($0 % 8 * 8)) })
    }

    private func settings(_ arguments: [String]) throws -> Settings {
        var warnings: [String] = []
        let action = FlagParser.read(arguments: arguments, environment: [], warnings: &warnings)
        guard case .start(let settings) = action else { throw SettingsError("\(action)") }
        return settings
    }

    /// Bootstraps with these flags, and returns the error message or "" on success.
    private func error(_ arguments: [String], _ running: RunningMembers = RunningMembers()) throws -> String {
        let settings = try settings(arguments)
        do throws(SettingsError) {
            _ = try settings.bootstrap(with: running, sha1: Self.hash)
            return ""
        } catch { return error.description }
    }

    /// Flags, the beginning of etcd's message, and our advice.
    static let mistakes: [([String], String, String)] = [
        ([], "", ""),
        (
            ["--initial-cluster=http://127.0.0.1:2380"], "error setting up initial cluster: ",
            "write NAME=http://127.0.0.1:2380"
        ),
        (
            ["--name=m1", "--initial-cluster=m1=http://127.0.0.1:2380,http://127.0.0.1:2381"],
            "error setting up initial cluster: ", "write NAME=http://127.0.0.1:2381"
        ),
        (
            ["--initial-cluster=127.0.0.1:35002"], "error setting up initial cluster: ",
            "write NAME=http://127.0.0.1:35002,"
        ),
        (["--initial-cluster=m1:http://a:1"], "error setting up initial cluster: ", "write m1=http://a:1"),
        (["--initial-cluster=m1"], "error setting up initial cluster: ", "write m1=http://ADDRESS:2380"),
        (
            ["--name=m1", "--initial-cluster="],
            "couldn't find local name \"m1\" in the initial cluster configuration", "--initial-cluster is empty"
        ),
        (
            ["--name=m1", "--initial-cluster=m1=http://127.0.0.1:2380/"],
            "error setting up initial cluster: URL must not contain a path: http://127.0.0.1:2380/",
            "Write m1=http://127.0.0.1:2380"
        ),
        (
            ["--name=m1", "--initial-cluster=m1="],
            "error setting up initial cluster: URL scheme must be http, https, unix, or unixs: ",
            "Write m1=http://ADDRESS:2380"
        ),
        (
            ["--name=m1", "--initial-cluster=m1=127.0.0.1:2380"],
            "error setting up initial cluster: URL scheme must be http, https, unix, or unixs: 127.0.0.1:2380",
            "Write m1=http://127.0.0.1:2380"
        ),
        (
            ["--name=m1", "--initial-cluster=m1=https:/127.0.0.1:2380"],
            "error setting up initial cluster: URL scheme must be http, https, unix, or unixs: https:/127.0.0.1:2380",
            "Write m1=https://127.0.0.1:2380"
        ),
        (
            ["--name=m1", "--initial-cluster=m2=http://127.0.0.1:2380"],
            "couldn't find local name \"m1\" in the initial cluster configuration", "--initial-cluster has m2"
        ),
        (
            ["--name=m1", "--initial-cluster=m1=http://127.0.0.1:9"],
            "--initial-cluster has m1=http://127.0.0.1:9 but missing from --initial-advertise-peer-urls="
                + "http://localhost:2380", "such as --initial-advertise-peer-urls=http://127.0.0.1:9"
        ),
        (
            [
                "--name=m1", "--initial-cluster=m1=http://127.0.0.1:2380",
                "--initial-advertise-peer-urls=http://127.0.0.1:2380,http://127.0.0.1:2382",
            ],
            "--initial-advertise-peer-urls has http://127.0.0.1:2382 but missing from --initial-cluster="
                + "m1=http://127.0.0.1:2380", ""
        ),
        (
            ["--name=m1", "--initial-cluster=m1=http://localhost:2380,m2=http://localhost:2380"],
            "initial cluster m1=http://localhost:2380,m2=http://localhost:2380 has duplicate url",
            "Each member needs its own URL"
        ),
        (
            [
                "--name=m1", "--initial-cluster=m1=http://localhost:2380,m2=http://localhost:2380",
                "--initial-cluster-state=existing",
            ], "initial cluster m1=http://localhost:2380,m2=http://localhost:2380 has duplicate url", ""
        ),
        (
            ["--name=m1", "--initial-cluster=m1=http://127.0.0.1:9", "--initial-cluster-state=existing"],
            "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs",
            "--initial-cluster contains only this member"
        ),
        (
            [
                "--name=m1", "--initial-cluster=m1=http://127.0.0.1:9,m2=http://127.0.0.1:8",
                "--initial-cluster-state=existing",
            ],
            "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs",
            "use --initial-cluster-state=new"
        ),
        // Two spellings of one address are equal.
        (["--initial-cluster=default=http://localhost:9", "--initial-advertise-peer-urls=http://127.0.0.1:9"], "", ""),
        (["--name=m1", "--initial-cluster=m1=http://localhost:2380, m2=http://10.0.0.2:2380"], "", ""),
    ]

    @Test("invalid bootstrap flags get etcd's error and a suggested fix", arguments: mistakes.indices)
    func invalidInitialCluster(row: Int) throws {
        let (arguments, beginning, advice) = Self.mistakes[row]
        let text = try error(arguments)
        #expect(text.hasPrefix(beginning) && text.isEmpty == beginning.isEmpty && text.contains(advice), "\(text)")
    }

    @Test("`otherPeers` returns the other members' peer URLs in sorted order")
    func otherPeersAreSorted() throws {
        let list = "m1=http://a:1,m3=http://c:1,m2=http://b:1,m2=http://d:1"
        #expect(
            try settings(["--name=m1", "--initial-cluster=\(list)"]).otherPeers()
                == ["http://b:1", "http://c:1", "http://d:1"])
    }

    @Test("a member joins with the ID that the running cluster has given it")
    func joinerUsesAssignedID() throws {
        // The first member has an ID that was computed from the default token.
        let first = Bootstrap.memberID(peerURLs: ["http://localhost:2380"], token: "etcd-cluster", sha1: Self.hash)
        let body = ByteSlice(
            utf8: """
                [{"id":7,"peerURLs":["http://127.0.0.1:2381"]},
                {"id":\(first.rawValue),"peerURLs":["http://localhost:2380"],"name":"m1",\
                "clientURLs":["http://localhost:2379"]}]
                """)
        let cluster = try #require(RunningCluster(members: body.view, clusterID: "c1"))
        let running = RunningMembers(replies: [cluster], versions: ["3.5.0"])
        let flags = [
            "--name=new", "--initial-cluster-state=existing", "--initial-advertise-peer-urls=http://localhost:2381",
        ]
        let list = "--initial-cluster=first=http://127.0.0.1:2380,new=http://localhost:2381"
        let bootstrap = try settings(flags + [list]).bootstrap(with: running, sha1: Self.hash)
        #expect(bootstrap.membership.ownID == 7 && bootstrap.membership.clusterID == 0xC1)
        #expect(bootstrap.entries.isEmpty)
        // Without --initial-cluster-state=existing, the member would bootstrap a second cluster, so it's rejected.
        #expect(
            try error(["--name=new", list, flags[2]], running).contains(
                "start it with --initial-cluster-state=existing"))
        // With another token, it begins a new cluster, which replaces the running one.
        #expect(try error(["--name=new", list, flags[2], "--initial-cluster-token=next"], running) == "")
    }

    @Test("one member's stale member list neither blocks a valid join nor admits a member that lost its data")
    func joiningWithStaleMemberLists() throws {
        // Each argument is one running member's view of the joiner: its entry in that member's list, if it has one.
        func joinError(_ entries: String...) throws -> String {
            let replies = try entries.map { entry in
                let body = ByteSlice(utf8: #"[{"id":1,"peerURLs":["http://127.0.0.1:2380"],"name":"first"}\#(entry)]"#)
                return try #require(RunningCluster(members: body.view, clusterID: "c1"))
            }
            let flags = [
                "--name=new", "--initial-cluster-state=existing", "--initial-advertise-peer-urls=http://127.0.0.1:2381",
                "--initial-cluster=first=http://127.0.0.1:2380,new=http://127.0.0.1:2381",
            ]
            return try error(flags, RunningMembers(replies: replies, versions: ["3.5.0"]))
        }
        let unknown = ""
        let added = #",{"id":7,"peerURLs":["http://127.0.0.1:2381"]}"#
        let started = #",{"id":7,"peerURLs":["http://127.0.0.1:2381"],"name":"new","clientURLs":["http://a:1"]}"#
        let addedAgain = #",{"id":8,"peerURLs":["http://127.0.0.1:2381"]}"#
        #expect(try joinError(unknown, added) == "")
        #expect(try joinError(started, addedAgain) == "")
        #expect(try joinError(unknown, unknown).contains("Add it first"))
        #expect(try joinError(added, started).contains("has already been bootstrapped"))
        #expect(try joinError(started, added).contains("has already been bootstrapped"))
    }
}
