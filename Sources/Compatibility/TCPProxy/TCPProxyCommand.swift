// TCPProxyCommand.swift: parses the flags of `etcd gateway start` and runs the TCP proxy.
//
// The members to forward to are either listed explicitly or discovered through DNS SRV records:
//
//     etcd gateway start --endpoints=10.0.0.1:2379,10.0.0.2:2379 --listen-addr=127.0.0.1:23790
//     etcd gateway start --discovery-srv=example.com --trusted-ca-file=ca.pem

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import EtcdServer
internal import EventLoop
internal import Files
internal import TLS

package struct TCPProxyCommand {
    private static let startFlags = [
        Flag("endpoints", .list, initial: "127.0.0.1:2379", "the members' endpoints"),
        Flag("listen-addr", .text, initial: "127.0.0.1:23790", "the address for clients"),
        Flag("retry-delay", .duration, initial: "1m0s", "how long to avoid an endpoint that has failed"),
        Flag("discovery-srv", .text, "a domain whose SRV records list the endpoints"),
        Flag("discovery-srv-name", .text, "the suffix of these records"),
        Flag("insecure-discovery", "accept endpoints from DNS without checking their certificates"),
        Flag("trusted-ca-file", .text, "the CAs that may sign these certificates"),
    ]

    /// Runs the command line that follows the program's name, and returns the exit code.
    package static func run(_ words: [String]) -> Int32 {
        let start = Command(
            "start", "Runs the gateway", flags: startFlags,
            example: "etcd gateway start --endpoints=10.0.0.1:2379,10.0.0.2:2379 --listen-addr=127.0.0.1:23790"
        ) { (invocation) throws(CommandFailure) in try TCPProxyCommand(flags: invocation).start() }
        let tool = Tool(
            "etcd", "A member of a cluster", version: "etcd Version: \(EtcdVersion.text)\n", variablePrefix: "",
            hasFormats: false, flags: [],
            commands: [Command(group: "gateway", "Forwards TCP connections to a cluster's members", [start])])
        return tool.run(words, environment: [])
    }

    private let flags: Invocation

    /// Runs the proxy until the process is killed.
    private func start() throws(CommandFailure) {
        // Each client takes two file descriptors, so the usual soft limit would only allow about 500.
        _ = ThisProcess.raiseFileLimit()
        let log = ServerLog()
        defer { log.flush() }
        let targets = try targets(log)
        guard let endpoint = Endpoint(flags["listen-addr"]), let address = try? endpoint.resolve().first else {
            throw CommandFailure("failed to validate listen address: \(flags["listen-addr"])")
        }

        // A proxy that forwarded to itself would open connections in an endless loop.
        for target in targets where (try? target.endpoint.resolve())?.contains(address) == true {
            throw CommandFailure(
                "endpoint \(target.endpoint) should not resolve to the gateway listen addr (\(endpoint))")
        }
        let loop = EventLoop()
        let proxy = TCPProxy(to: targets, retryDelay: flags.duration("retry-delay"), on: loop, log: log)
        do throws(SystemError) {
            let listener = try Listener(at: address, on: loop) { proxy.forward($0) }
            log.info("ready to proxy client requests") { $0.texts("endpoints", targets.map { "\($0.endpoint)" }) }
            ThisProcess.reportReady()
            loop.run()
            listener.close()
        } catch { throw CommandFailure("\(error)") }
    }

    /// The members to forward to, from DNS or `--endpoints`. The port defaults to etcd's client port, 2379.
    private func targets(_ log: ServerLog) throws(CommandFailure) -> [TCPProxy.Target] {
        var endpoints = flags.list("endpoints").map { DNSEndpoint(url: $0, priority: 0) }
        if !flags["discovery-srv"].isEmpty {
            do throws(ClientSettingsError) {
                endpoints = try DNSEndpoint.all(in: flags["discovery-srv"], service: flags["discovery-srv-name"])
            } catch { throw CommandFailure(error.description) }
            if !flags.isOn("insecure-discovery") { endpoints = endpoints.filter { isTrusted($0.url, log) } }
        }
        guard !endpoints.isEmpty else { throw CommandFailure("no endpoints found") }
        var targets: [TCPProxy.Target] = []
        for endpoint in endpoints {
            let hostAndPort = ClientSettings.split(endpoint.url).address
            guard let parsed = Endpoint(hostAndPort) ?? Endpoint(hostAndPort + ":2379") else {
                throw CommandFailure("error parsing endpoint \"\(endpoint.url)\"")
            }
            targets.append(TCPProxy.Target(endpoint: parsed, priority: endpoint.priority))
        }
        return targets
    }

    /// Whether the server at a discovered endpoint has a certificate for the domain. This protects against forged DNS
    /// responses.
    private func isTrusted(_ url: String, _ log: ServerLog) -> Bool {
        var settings = ClientSettings(endpoints: [url])
        settings.tls.trustedCA = flags["trusted-ca-file"]
        settings.serverName = flags["discovery-srv"]
        settings.retriesCalls = false
        do {
            guard url.hasPrefix("https://") else { throw CommandFailure("it does not use TLS") }
            let client = try EtcdCaller(settings)
            defer { client.close() }
            try client.call(HealthCheckRequest())
            return true
        } catch {
            log.warn("ignored an endpoint from DNS; use --insecure-discovery to accept it") {
                $0.text("endpoint", url)
                $0.error(error)
            }
            return false
        }
    }
}
