// GatewayCommand.swift: parses the flags of `etcd gateway start` and runs the gateway.
//
// The members to forward to are either listed explicitly or discovered through DNS SRV records:
//
//     etcd gateway start --endpoints=10.0.0.1:2379,10.0.0.2:2379 --listen-addr=127.0.0.1:23790
//     etcd gateway start --discovery-srv=example.com --trusted-ca-file=ca.pem

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
package import EtcdServer
internal import EventLoop
internal import Files
internal import GoText
internal import ServerSettings
internal import TLS

package struct GatewayCommand {
    package struct Failure: Error, CustomStringConvertible { package let description: String }

    /// Whether the command line has the command `start`, which may follow its flags, and does not request help.
    package private(set) var isComplete = false

    package static let usage = """
        Usage:
          etcd gateway start [flags]

        Flags:
              --endpoints strings           comma separated etcd cluster endpoints (default [127.0.0.1:2379])
              --listen-addr string          listen address (default "127.0.0.1:23790")
              --retry-delay duration        how long to avoid an endpoint that has failed (default 1m0s)
              --discovery-srv string        DNS domain whose SRV records list the endpoints
              --discovery-srv-name string   service name to query when using DNS discovery
              --insecure-discovery          accept endpoints from DNS without checking their certificates
              --trusted-ca-file string      path to the CA file with which these certificates are checked

        """

    /// Each flag's value by name, starting with the defaults.
    private var values = [
        "endpoints": "127.0.0.1:2379", "listen-addr": "127.0.0.1:23790", "retry-delay": "1m", "discovery-srv": "",
        "discovery-srv-name": "", "insecure-discovery": "false", "trusted-ca-file": "",
    ]

    /// Parses the arguments after `etcd gateway`.
    package init(_ arguments: ArraySlice<String>) throws(Failure) {
        var rest = arguments
        while let word = rest.popFirst() {
            if word == "-h" || word == "--help" {
                isComplete = false
                return
            }
            guard word.hasPrefix("--") else {
                guard word == "start", !isComplete else {
                    let command = isComplete ? "etcd gateway start" : "etcd gateway"
                    throw Failure(description: "unknown command \"\(word)\" for \"\(command)\"")
                }
                isComplete = true
                continue
            }

            // A value follows an equals sign or is the next word. The one Boolean flag doesn't need a value.
            let parts = word.dropFirst(2).split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = String(parts[0])
            guard values[name] != nil else { throw Failure(description: "unknown flag: --\(name)") }
            if parts.count == 2 {
                values[name] = String(parts[1])
            } else if name == "insecure-discovery" {
                values[name] = "true"
            } else {
                guard let value = rest.popFirst() else {
                    throw Failure(description: "flag needs an argument: --\(name)")
                }
                values[name] = value
            }
        }
    }

    /// Runs the gateway until the process is killed.
    package func run(_ log: ServerLog) throws(Failure) {
        guard let delay = GoValues.duration(self["retry-delay"]), delay >= 0 else {
            let text = "\"\(self["retry-delay"])\""
            throw Failure(
                description: "invalid argument \(text) for \"--retry-delay\" flag: time: invalid duration \(text)")
        }
        let targets = try targets(log)
        guard let endpoint = Endpoint(self["listen-addr"]), let address = try? endpoint.resolve().first else {
            throw Failure(description: "failed to validate listen address: \(self["listen-addr"])")
        }

        // A gateway that forwarded to itself would open connections in an endless loop.
        for target in targets where (try? target.endpoint.resolve())?.contains(address) == true {
            throw Failure(
                description: "endpoint \(target.endpoint) should not resolve to the gateway listen addr (\(endpoint))")
        }
        let loop = EventLoop()
        let gateway = Gateway(to: targets, retryDelay: UInt64(delay), on: loop, log: log)
        do throws(SystemError) {
            let listener = try Listener(at: address, on: loop) { gateway.forward($0) }
            log.info("ready to proxy client requests") { $0.texts("endpoints", targets.map { "\($0.endpoint)" }) }
            ThisProcess.reportReady()
            loop.run()
            listener.close()
        } catch { throw Failure(description: "\(error)") }
    }

    private subscript(_ name: String) -> String { values[name] ?? "" }

    /// The members to forward to, from DNS or `--endpoints`. The port defaults to etcd's client port, 2379.
    private func targets(_ log: ServerLog) throws(Failure) -> [Gateway.Target] {
        var endpoints = self["endpoints"].split(separator: ",").map { DNSEndpoint(url: String($0), priority: 0) }
        if !self["discovery-srv"].isEmpty {
            do throws(ClientSettingsError) {
                endpoints = try DNSEndpoint.all(in: self["discovery-srv"], service: self["discovery-srv-name"])
            } catch { throw Failure(description: error.description) }
            if self["insecure-discovery"] != "true" { endpoints = endpoints.filter { isTrusted($0.url, log) } }
        }
        guard !endpoints.isEmpty else { throw Failure(description: "no endpoints found") }
        var targets: [Gateway.Target] = []
        for endpoint in endpoints {
            let hostAndPort = ClientSettings.split(endpoint.url).address
            guard let parsed = Endpoint(hostAndPort) ?? Endpoint(hostAndPort + ":2379") else {
                throw Failure(description: "error parsing endpoint \"\(endpoint.url)\"")
            }
            targets.append(Gateway.Target(endpoint: parsed, priority: endpoint.priority))
        }
        return targets
    }

    /// Whether the server at a discovered endpoint has a certificate for the domain. This protects against forged DNS
    /// responses.
    private func isTrusted(_ url: String, _ log: ServerLog) -> Bool {
        var settings = ClientSettings(endpoints: [url])
        settings.tls.trustedCA = self["trusted-ca-file"]
        settings.serverName = self["discovery-srv"]
        settings.retriesCalls = false
        do {
            guard url.hasPrefix("https://") else { throw Failure(description: "it does not use TLS") }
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
