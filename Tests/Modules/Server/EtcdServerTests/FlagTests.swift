// FlagTests.swift: reading flags and environment variables. The expected messages were printed by etcd 3.5.1.

import Bytes
import EtcdServer
import Foundation
import Membership
import ServerSettings
import TestSupport
import Testing

/// Parses a command line, and returns what the server would do and its warnings.
private func read(
    _ arguments: String..., environment: [(String, String)] = []
) -> (CommandLineAction, [String]) {
    var warnings: [String] = []
    let action = FlagParser.read(
        arguments: arguments, environment: environment.map { (name: $0.0, value: $0.1) }, warnings: &warnings)
    return (action, warnings)
}

/// Parses a command line, and throws unless the server would start.
private func settings(_ arguments: String..., environment: [(String, String)] = []) throws -> Settings {
    var warnings: [String] = []
    let action = FlagParser.read(
        arguments: arguments, environment: environment.map { (name: $0.0, value: $0.1) }, warnings: &warnings)
    guard case .start(let settings) = action else { throw SettingsError("\(action)") }
    return settings
}

@Suite("Flags")
struct FlagTests {
    @Test("the defaults are the same as etcd's")
    func defaultsMatchEtcd() throws {
        let settings = try settings()
        #expect(settings.name == "default")
        #expect(settings.directory == "default.etcd")
        #expect(settings.listenClients.map(\.description) == ["http://localhost:2379"])
        #expect(settings.cluster == "default=http://localhost:2380")
        #expect(settings.electionTicks == 10)
        #expect(settings.requestMilliseconds == 7_000)
        #expect(settings.snapshotCount == 10_000)
        #expect(try EtcdServerTests.settings("--cluster-version=3.5").snapshotCount == 100_000)
    }

    @Test("flags can have one or two dashes, and a space or an equals sign before the value")
    func flagSyntaxVariants() throws {
        for words in [["-name", "x"], ["--name", "x"], ["-name=x"], ["--name=x"]] {
            var warnings: [String] = []
            guard case .start(let settings) = FlagParser.read(arguments: words, environment: [], warnings: &warnings)
            else {
                Issue.record("\(words)")
                continue
            }
            #expect(settings.name == "x")
            #expect(settings.directory == "x.etcd")
        }
        #expect(try settings("--pre-vote=F").preVote == false)
        #expect(try settings("--client-cert-auth").clientCertAuth)
        #expect(try settings("--snapshot-count", "0x10").snapshotCount == 16)
        #expect(try settings("--quota-backend-bytes=-1").quotaBytes == -1)
        #expect(try settings("--grpc-keepalive-min-time=1m1.5s").keepaliveMinTime == 61_500_000_000)
    }

    @Test("flags with equal defaults do not set each other's values")
    func equalDefaults() throws {
        let settings = try settings(
            "--max-snapshots=1", "--max-wals=2", "--cert-file=c", "--key-file=k", "--trusted-ca-file=t",
            "--client-crl-file=r", "--cipher-suites=s", "--client-cert-allowed-hostname=h", "--trace-dir=d",
            "--listen-peer-urls=http://127.0.0.1:1", "--initial-advertise-peer-urls=http://127.0.0.1:2",
            "--listen-client-urls=http://127.0.0.1:3", "--advertise-client-urls=http://127.0.0.1:4")
        #expect((settings.maxSnapshots, settings.maxLogs) == (1, 2))
        #expect(
            [
                settings.certificate, settings.key, settings.trustedCA, settings.revocationList,
                settings.traceDirectory,
            ] == ["c", "k", "t", "r", "d"])
        #expect((settings.cipherSuites, settings.allowedHostNames) == (["s"], ["h"]))
        #expect(
            [settings.listenPeers, settings.advertisePeers, settings.listenClients, settings.advertiseClients]
                .map { $0.map(\.description) }
                == (1...4).map { ["http://127.0.0.1:\($0)"] })
    }

    /// For these, etcd exits with status 2 and prints the message followed by its usage.
    static let misuses: [([String], String)] = [
        (["--nosuch"], "flag provided but not defined: -nosuch"),
        (["-nosuch=1"], "flag provided but not defined: -nosuch"),
        (["--name"], "flag needs an argument: -name"),
        (["--snapshot-count", "abc"], "invalid value \"abc\" for flag -snapshot-count: parse error"),
        (["--snapshot-count=-1"], "invalid value \"-1\" for flag -snapshot-count: parse error"),
        (["--quota-backend-bytes=abc"], "invalid value \"abc\" for flag -quota-backend-bytes: parse error"),
        (["--enable-v2=maybe"], "invalid boolean value \"maybe\" for -enable-v2: parse error"),
        (["--backend-batch-interval=1"], "invalid value \"1\" for flag -backend-batch-interval: parse error"),
        (
            ["--listen-client-urls", "http://localhost"],
            "invalid value \"http://localhost\" for flag -listen-client-urls: URL address does not have the form "
                + "\"host:port\": http://localhost"
        ),
        (
            ["--listen-client-urls", "foo"],
            "invalid value \"foo\" for flag -listen-client-urls: URL scheme must be http, https, unix, or unixs: foo"
        ),
        (
            ["--listen-client-urls", "http://127.0.0.1:238O"],
            "invalid value \"http://127.0.0.1:238O\" for flag -listen-client-urls: parse \"http://127.0.0.1:238O\": "
                + "invalid port \":238O\" after host"
        ),
        (
            ["--listen-peer-urls", "http://127.0.0.1:1/path"],
            "invalid value \"http://127.0.0.1:1/path\" for flag -listen-peer-urls: URL must not contain a path: "
                + "http://127.0.0.1:1/path"
        ),
        (["--initial-cluster-state", "foo"], "invalid value \"foo\" for flag -initial-cluster-state: invalid value"),
        (["---name"], "bad flag syntax: ---name"),
        (
            ["--feature-gates=Foo=true"],
            "invalid value \"Foo=true\" for flag -feature-gates: unrecognized feature gate: Foo"
        ),
    ]

    @Test("invalid flags have the same messages as in Go's flag package", arguments: misuses)
    func parseErrorMessages(arguments: [String], text: String) {
        var warnings: [String] = []
        guard case .misused(let message) = FlagParser.read(arguments: arguments, environment: [], warnings: &warnings)
        else {
            Issue.record("\(arguments) was accepted")
            return
        }
        #expect(message == text)
    }

    /// For these, etcd exits with status 1 and logs the message.
    static let rejections: [([String], String)] = [
        (["extra"], "'extra' is not a valid flag"),
        (["--name", "x", "--", "--name"], "'--name' is not a valid flag"),
        (
            ["--name", "x", "\\"],
            "'\\' is not a valid flag: a line of your unit file or script ends with two backslashes. Write only one"
        ),
        (["name"], "'name' is not a valid flag: write --name"),
        (
            ["--auth-token-ttl=99999999999999"],
            "--auth-token-ttl=99999999999999 is too large. The maximum is 1099511627776"
        ),
        (
            ["--self-signed-cert-validity=9999999999"],
            "--self-signed-cert-validity=9999999999 is too large. The maximum is 1000"
        ),
        (
            ["--enable-log-rotation", "--log-outputs=stderr"],
            "--log-outputs requires a single file path when --log-rotate-config-json is defined"
        ),
        (
            ["--listen-client-urls", "http://127.0.0.1:1"],
            "--advertise-client-urls is required when --listen-client-urls is set explicitly"
        ),
        (["--auto-compaction-mode", "foo"], "unknown auto-compaction-mode \"foo\""),
        (
            ["--auto-compaction-retention", "foo"],
            "error parsing CompactionRetention: time: invalid duration \"foo\""
        ),
        (
            ["--auto-compaction-retention", "5x"],
            "error parsing CompactionRetention: time: unknown unit \"x\" in duration \"5x\""
        ),
        (
            ["--election-timeout", "100"],
            "--election-timeout[100ms] should be at least as 5 times as --heartbeat-interval[100ms]"
        ),
        (["--heartbeat-interval", "0"], "--heartbeat-interval must be >0 (set to 0ms)"),
        (["--election-timeout", "0"], "--election-timeout must be >0 (set to 0ms)"),
        (
            ["--election-timeout", "60000"],
            "--election-timeout[60000ms] is too long, and should be set less than 50000ms"
        ),
        (
            ["--listen-peer-urls", "http://example.com:2380"],
            "expected IP in URL for binding (http://example.com:2380)"
        ),
        (
            ["--listen-client-urls", "https://127.0.0.1:1", "--advertise-client-urls", "https://127.0.0.1:1"],
            "TLS key/cert (--cert-file, --key-file) must be provided for client url https://127.0.0.1:1 with HTTPS scheme"
                + ". To encrypt without certificates of your own, use --auto-tls. To connect without encryption, write "
                + "http:// in all URLs"
        ),
        (
            ["--discovery-srv", "example.com", "--initial-cluster", "m1=http://127.0.0.1:1"],
            "multiple discovery or bootstrap flags are set. Choose one of \"initial-cluster\", \"discovery\", \"discovery-endpoints\" or "
                + "\"discovery-srv\""
        ),
        (["--discovery-token", "x"], "both --discovery-token and --discovery-endpoints must be set"),
        (
            ["--experimental-compact-hash-check-time=0s"],
            "--experimental-compact-hash-check-time must be >0 (set to 0s)"
        ),
        (["--tls-min-version", "TLS1.0"], "unexpected TLS version \"TLS1.0\" (must be one of: TLS1.2, TLS1.3)"),
    ]

    @Test("invalid settings have etcd's messages", arguments: rejections)
    func validationErrorMessages(arguments: [String], text: String) {
        var warnings: [String] = []
        guard
            case .rejected(let error) = FlagParser.read(arguments: arguments, environment: [], warnings: &warnings)
        else {
            Issue.record("\(arguments) was accepted")
            return
        }
        #expect(error.description == text)
    }

    @Test("fault injection requires a local client URL, unless --unsafe-remote-fault-injection is set")
    func remoteFaultInjectionNeedsOptIn() throws {
        for (url, isAccepted) in [
            ("http://127.0.0.1:2379", true), ("http://localhost:2379", true), ("http://[::1]:2379", true),
            ("unix://socket", true), ("unix:///run/etcd.sock", true), ("http://0.0.0.0:2379", false),
            ("http://10.0.0.1:2379", false),
            ("http://:2379", false),
        ] {
            let flags = ["--enable-fault-injection", "--listen-client-urls=\(url)", "--advertise-client-urls=\(url)"]
            for isAllowed in [false, true] {
                var warnings: [String] = []
                let action = FlagParser.read(
                    arguments: flags + (isAllowed ? ["--unsafe-remote-fault-injection"] : []), environment: [],
                    warnings: &warnings)
                switch action {
                case .start(let settings): #expect((isAccepted || isAllowed) && settings.injectsFaults, "\(url)")
                case .rejected(let error):
                    #expect(!isAccepted && !isAllowed && error.description.contains("connect to \(url)"), "\(error)")
                default: Issue.record("\(url): \(action)")
                }
            }
        }
    }

    @Test("a flag for an unsupported feature is rejected unless it has its default value")
    func unsupportedFlagsAreRejected() throws {
        guard case .misused(let text) = read("--proxy=on").0 else {
            Issue.record("it was accepted, and would have had no effect")
            return
        }
        #expect(text.hasPrefix("flag provided but not defined: -proxy\n"))
        _ = try settings("--max-learners=1", "--proxy=off", "--corrupt-check-time=0")
    }

    @Test("setting an ignored flag to a non-default value logs a warning")
    func ignoredFlagWarns() {
        let (_, warnings) = read("--enable-pprof", "--backend-bbolt-freelist-type=map")
        #expect(warnings.count == 1 && warnings[0].hasPrefix("--enable-pprof=true has no effect. "))
    }

    @Test("TLS flags cause etcd's warnings for plain HTTP client and peer URLs, but not for metrics URLs")
    func tlsFlagsWithHTTPWarn() {
        let ignoredFilesWarning =
            "scheme is HTTP while key and cert files are present; ignoring key and cert files: http://localhost:"
        func clientAuthWarning(_ flag: String) -> String {
            "scheme is HTTP while --\(flag) is enabled; ignoring client cert auth for this URL: http://localhost:"
        }
        #expect(read("--client-cert-auth").1 == [clientAuthWarning("client-cert-auth") + "2379"])
        #expect(read("--peer-client-cert-auth").1 == [clientAuthWarning("peer-client-cert-auth") + "2380"])
        #expect(read("--cert-file=c", "--key-file=k").1 == [ignoredFilesWarning + "2379"])
        #expect(read("--peer-cert-file=c", "--peer-key-file=k").1 == [ignoredFilesWarning + "2380"])
        let manifest = read(
            "--cert-file=c", "--key-file=k", "--client-cert-auth", "--listen-client-urls=https://127.0.0.1:2379",
            "--advertise-client-urls=https://127.0.0.1:2379", "--listen-metrics-urls=http://127.0.0.1:2381")
        #expect(manifest.1.isEmpty)
    }

    /// Reads settings from a file with this text.
    private func readConfigFile(_ text: String, _ more: String...) throws -> (CommandLineAction, [String]) {
        let scratch = try TemporaryDirectory()
        try text.write(toFile: scratch["etcd.conf"], atomically: false, encoding: .utf8)
        var warnings: [String] = []
        let action = FlagParser.read(
            arguments: ["--config-file", scratch["etcd.conf"]] + more, environment: [], warnings: &warnings)
        return (action, warnings)
    }

    @Test("a configuration file can contain large quotas, scientific notation and YAML aliases")
    func configFileNumbers() throws {
        let (action, _) = try readConfigFile(
            "a: &count 1e5\nquota-backend-bytes: 2e12\nsnapshot-count: *count\nelection-timeout: 2000.0")
        guard case .start(let settings) = action else { throw SettingsError("\(action)") }
        #expect(settings.quotaBytes == 2_000_000_000_000)
        #expect(settings.snapshotCount == 100_000)
        #expect(settings.electionMilliseconds == 2000)
        guard case .rejected = try readConfigFile("snapshot-count: 1.5").0 else {
            throw SettingsError("1.5 was accepted")
        }
    }

    /// The same configuration in etcd's YAML format, and in two unofficial formats that appear in online guides.
    static let files = [
        """
        --- # m1
        name: m1
        wal-dir:
        listen-client-urls: http://127.0.0.1:1,http://127.0.0.1:2
        backend-batch-interval: 5000000
        auto-compaction-retention: "1"
        cipher-suites: [A, B]
        peer-transport-security:
          cert-file: c
          key-file: k
          allowed-cn: n
        """,
        """
        etcd:
          name: m1
          listen_client_urls: http://127.0.0.1:1,http://127.0.0.1:2
          backend_batch_interval: 5ms
          auto_compaction_retention: 1
          cipher_suites: [A, B]
          peer_transport_security:
            cert_file: c
            key_file: k
            allowed_cn: n
        """,
        """
        # comment
        --name=m1
        --listen-client-urls http://127.0.0.1:1,http://127.0.0.1:2 \\
        --backend-batch-interval="5ms"
        --auto-compaction-retention=1
        --cipher-suites=A,B
        --peer-cert-file=c
        --peer-key-file=k
        --peer-cert-allowed-cn=n
        """,
    ]

    @Test("command-line flags are ignored when a configuration file is given", arguments: files)
    func configFileOverridesFlags(text: String) throws {
        let (action, warnings) = try readConfigFile(text, "--data-dir=d")
        guard case .start(let settings) = action else {
            Issue.record("\(action)")
            return
        }
        #expect(settings.name == "m1" && settings.dataDirectory.isEmpty && settings.cipherSuites == ["A", "B"])
        #expect(settings.listenClients.map(\.description) == ["http://127.0.0.1:1", "http://127.0.0.1:2"])
        #expect(settings.batchInterval == 5_000_000 && settings.compactionRetention == "1")
        #expect(settings.peerTLS.certificate == "c" && settings.peerTLS.allowedCommonNames == ["n"])
        // The peer URL uses http, so its certificate is ignored.
        #expect(warnings.count { !$0.hasPrefix("scheme is HTTP") } == 1 || text != Self.files[0], "\(warnings)")
    }

    @Test("a configuration file accepts YAML booleans such as `off` and `Yes`, and capitalized keys")
    func configFileBooleansAndCase() throws {
        let (action, warnings) = try readConfigFile(
            "Name: foo\npre-vote: off\nforce-new-cluster: Yes\ninitial-cluster:")
        guard case .start(let settings) = action else {
            Issue.record("\(action)")
            return
        }
        #expect(settings.name == "foo" && !settings.preVote && settings.forceNewCluster && warnings.count == 1)
        #expect(settings.cluster == "foo=http://localhost:2380")
        guard case .start(let empty) = try readConfigFile("initial-cluster: \"\"").0 else {
            Issue.record("an empty list was rejected too early")
            return
        }
        #expect(empty.cluster.isEmpty)
    }

    @Test("unknown keys, invalid syntax, invalid values and a missing configuration file are reported")
    func configFileErrors() throws {
        #expect(try readConfigFile("nmae: m1").1.last?.hasSuffix("line 1: unknown key nmae; it is ignored") == true)
        for (text, expected) in [
            ("a: [", "error converting YAML to JSON: yaml: line 2: did not find expected node content"),
            ("ETCD_NAME=m1", "EnvironmentFile="),
            ("snapshot-count: x", "line 1: invalid value \"x\" for snapshot-count"),
        ] {
            guard case .rejected(let error) = try readConfigFile(text).0 else {
                Issue.record("\(text) was accepted")
                continue
            }
            #expect(error.description.contains(expected), "\(error)")
        }
        guard case .rejected(let error) = read("--config-file=/nonexist").0 else {
            Issue.record("the missing file was accepted")
            return
        }
        #expect(error.description == "open /nonexist: no such file or directory")
    }

    @Test("corruption checks can be enabled with either etcd 3.5's or 3.6's flags")
    func corruptionCheckFlags() throws {
        let old = try settings(
            "--experimental-initial-corrupt-check", "--experimental-compact-hash-check-enabled",
            "--experimental-corrupt-check-time=1m", "--experimental-compact-hash-check-time=5s")
        let new = try settings(
            "--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true", "--corrupt-check-time=1m",
            "--compact-hash-check-time=5s")
        for settings in [old, new] {
            #expect(settings.isOn(.initialCorruptCheck) && settings.isOn(.compactHashCheck))
            #expect(settings.dataCheckInterval == 60_000_000_000 && settings.compactionCheckInterval == 5_000_000_000)
        }
    }

    @Test("lease checkpoints can be enabled, and persisting them requires that they are")
    func leaseCheckpoints() throws {
        #expect(try settings("--experimental-enable-lease-checkpoint").isOn(.leaseCheckpoint))
        #expect(try settings("--feature-gates=LeaseCheckpoint=true").isOn(.leaseCheckpoint))
        guard case .rejected(let error) = read("--experimental-enable-lease-checkpoint-persist").0 else {
            Issue.record("it was accepted, and would have had no effect")
            return
        }
        #expect(error.description.contains("requires enabling feature gate LeaseCheckpoint"))
    }

    @Test("AllAlpha and AllBeta set the gates that the list does not name, in any order")
    func allGates() throws {
        func gates(_ list: String) throws -> [FeatureGate] {
            FeatureGate.allCases.filter(try settings("--feature-gates=\(list)").isOn)
        }
        #expect(try gates("") == [.fastLeaseKeepAlive, .txnModeWriteWithSharedBuffer])
        #expect(try gates("FastLeaseKeepAlive=true, AllBeta=false") == [.fastLeaseKeepAlive])
        let off = Set(FeatureGate.allCases).subtracting(try gates("AllAlpha=true,SetMemberLocalAddr=false"))
        #expect(off == [.allBeta, .setMemberLocalAddr])
        #expect(read("--feature-gates=StopGRPCServiceOnDefrag=true").1.count { $0.contains("has no effect") } == 1)
    }

    @Test("a flag that etcd has removed causes one warning, wherever it is set")
    func removedFlagWarnsOnce() throws {
        let line = "etcd 3.7 has removed --experimental-memory-mlock. Use --memory-mlock instead."
        #expect(read("--experimental-memory-mlock", "--experimental-memory-mlock").1 == [line])
        #expect(read(environment: [("ETCD_EXPERIMENTAL_MEMORY_MLOCK", "true")]).1 == [line])
        #expect(try readConfigFile("experimental-memory-mlock: true").1.dropFirst() == [line])
        #expect(read("--enable-v2").1.map { $0.hasPrefix("etcd 3.6 has removed --enable-v2. ") } == [true])
        #expect(read("--memory-mlock", "--experimental-early-election=false").1 == [])
    }

    @Test("auto-compaction retention accepts hours, a duration or a number of revisions")
    func autoCompactionRetention() throws {
        // Periods are in milliseconds. In revision mode, a duration counts as one revision per nanosecond.
        let cases: [(mode: String, text: String, expected: HistoryRetention)] = [
            ("periodic", "0", .everything), ("periodic", "8", .period(28_800_000)),
            ("periodic", "30m", .period(1_800_000)),
            ("revision", "1000", .revisions(1000)), ("revision", "1h", .revisions(3_600_000_000_000)),
        ]
        for (mode, text, expected) in cases {
            let settings = try settings("--auto-compaction-mode=\(mode)", "--auto-compaction-retention=\(text)")
            #expect(try settings.retention() == expected, "\(mode) \(text)")
        }
    }

    @Test("--help and --version print their text instead of starting the server")
    func helpAndVersion() {
        for word in ["-h", "--help", "-help"] {
            guard case .help = read("--name", "x", word).0 else {
                Issue.record("\(word)")
                return
            }
        }
        guard case .version = read("--version").0 else {
            Issue.record("--version")
            return
        }
        #expect(ServerVersion.banner.hasPrefix("etcd Version: 3.7."))
        #expect(Usage.flags.contains("--initial-cluster-token 'etcd-cluster'"))
    }

    @Test("ETCD_ environment variables set flags, and conflicting, invalid or unknown ones are reported")
    func environmentVariables() throws {
        let settings = try settings("--data-dir=d", environment: [("ETCD_NAME", "e"), ("ETCD_SNAPSHOT_COUNT", "")])
        #expect(settings.name == "e")
        #expect(settings.snapshotCount == 10_000)
        guard case .rejected(let conflict) = read("--name=x", environment: [("ETCD_NAME", "e")]).0 else {
            Issue.record("both were accepted")
            return
        }
        #expect(
            conflict.description.hasPrefix("conflicting environment variable is shadowed by corresponding command-line")
        )
        guard case .rejected(let parseError) = read(environment: [("ETCD_HEARTBEAT_INTERVAL", "abc")]).0 else {
            Issue.record("abc was accepted")
            return
        }
        #expect(parseError.description == "invalid value \"abc\" for ETCD_HEARTBEAT_INTERVAL: parse error")
        let (_, warnings) = read(environment: [("ETCD_NOSUCH", "1"), ("PATH", "/bin"), ("ETCD_VERSION", "v3.5.1")])
        #expect(
            warnings == [
                "unrecognized environment variable: ETCD_NOSUCH=1",
                "cannot set special environment variable: ETCD_VERSION=v3.5.1",
            ])
    }
}
