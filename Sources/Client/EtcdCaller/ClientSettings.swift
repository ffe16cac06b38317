// ClientSettings.swift: where the members are, how to connect to them, and how long to wait.
//
// An endpoint is the address of a member, as a URL or without the scheme:
//
//     http://10.0.0.1:2379     unix:///run/etcd.sock      without TLS
//     https://10.0.0.1:2379    unixs:///run/etcd.sock     with TLS
//     10.0.0.1:2379                                       with TLS if `tls` or `skipsVerification` is set
//
// An endpoint without a host, such as `:2379`, means localhost. A path after the port is ignored.
//
// READ NEXT  DNSEndpoints.swift

package import EventLoop
internal import GRPC
package import HTTP
package import TLS

package struct ClientSettings: Sendable {
    package var endpoints: [String]
    /// How long a call may take, including retries, in nanoseconds. Watches have no timeout.
    package var requestTimeout: UInt64 = 5_000_000_000
    /// The timeout for connecting, in nanoseconds. It applies again while waiting for the member to start HTTP/2.
    package var connectTimeout: UInt64 = 2_000_000_000
    /// When to ping a silent member. etcd closes a connection if pings arrive less than 5 seconds apart.
    package var keepalive = ClientKeepalive(time: 6_000_000_000, timeout: 2_000_000_000)
    /// The CAs that may sign the members' certificates, and the certificate of this client.
    package var tls = TLSFiles()
    /// Accepts any certificate of a member. Insecure, so only for experiments.
    package var skipsVerification = false
    /// The name that the members' certificates must contain. Nil for the host of the endpoint.
    package var serverName: String?
    /// The name and the password of a user, if the cluster requires authentication.
    package var user: (name: String, password: String)?
    /// A token from an earlier login, or one that another program has signed. It replaces `user`.
    package var token: String?
    /// Whether a member with no leader should reject calls immediately, so the client can fail over. Otherwise, the
    /// member holds on to them until they time out.
    package var requiresLeader = false
    /// Whether a call waits until a member is reachable, and is sent again if that is safe.
    package var retriesCalls = true
    /// Whether to open another connection to a member when the calls in progress reach its HTTP/2 stream limit.
    package var addsConnections = false
    /// The flow-control window. It's large so that latency doesn't slow down backups and large responses, which costs
    /// no memory as long as each message is handled when it arrives.
    package var windowBytes: Int32 = 32 << 20
    /// Whether calls that need a token at the same time wait for one login. Each login costs a member a password hash.
    package var sharesLogins = false
    /// The client's own message size limits. Members also limit request sizes, but not reply sizes.
    package var maxRequestBytes = Int(Int32.max)
    package var maxReplyBytes = Int(Int32.max)

    package init(endpoints: [String] = ["127.0.0.1:2379"]) { self.endpoints = endpoints }
}

/// An invalid endpoint or certificate.
package struct ClientSettingsError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String
}

extension ClientSettings {
    /// Parses `endpoints`, and throws an error that names the first invalid one.
    package func parsedEndpoints() throws(ClientSettingsError) -> [Endpoint] {
        guard !endpoints.isEmpty else { throw ClientSettingsError(description: "there is no endpoint") }
        var parsed: [Endpoint] = []
        for text in endpoints {
            let (scheme, address) = Self.split(text)
            guard ["", "http", "https", "unix", "unixs"].contains(scheme) else {
                throw ClientSettingsError(
                    description: "endpoint \(text): the scheme must be http or https, as in http://\(address)")
            }
            guard let endpoint = Endpoint(scheme.hasPrefix("unix") ? "unix:\(address)" : address) else {
                throw ClientSettingsError(
                    description: "endpoint \(text): this is not a host and a port, as in 127.0.0.1:2379")
            }
            if case .tcp("", let port) = endpoint {
                parsed.append(.tcp(host: "localhost", port: port))
            } else {
                parsed.append(endpoint)
            }
        }
        return parsed
    }

    /// Returns whether the connections use TLS. They share one TLS context, so this throws if the endpoints disagree.
    func usesTLS() throws(ClientSettingsError) -> Bool {
        let hasTLS = tls != TLSFiles() || skipsVerification
        let tlsChoices = Set(
            endpoints.map { text in
                let scheme = Self.split(text).scheme
                return scheme.isEmpty ? hasTLS : scheme == "https" || scheme == "unixs"
            })
        guard tlsChoices.count == 1 else {
            throw ClientSettingsError(
                description: "some endpoints use TLS and others do not: \(endpoints.joined(separator: ", "))")
        }
        return tlsChoices.contains(true)
    }

    /// Nil if the connections are not encrypted. The server's HTTP pages, such as its metrics, need `http/1.1`.
    package func tlsContext(for httpVersion: String = "h2") throws(ClientSettingsError) -> TLSContext? {
        guard try usesTLS() else { return nil }
        var rules = TLSPolicy()
        rules.applicationProtocols = [httpVersion]
        rules.skipsVerification = skipsVerification
        do throws(TLSError) {
            return try TLSContext(.client, files: tls, rules: rules)
        } catch { throw ClientSettingsError(description: error.description) }
    }

    /// Splits an endpoint such as `https://10.0.0.1:2379/`, dropping the path. The scheme is empty if it's missing.
    package static func split(_ endpoint: String) -> (scheme: String, address: String) {
        // In a list, there may be a space after the comma.
        let endpoint = endpoint.drop { $0 == " " }
        guard let end = endpoint.firstIndex(of: ":"), endpoint[end...].hasPrefix("://") else {
            return ("", String(endpoint))
        }
        let scheme = endpoint[..<end].lowercased()
        let rest = endpoint[end...].dropFirst(3)
        // For a Unix socket, the path is the address.
        return (scheme, String(scheme.hasPrefix("unix") ? rest : rest.prefix { $0 != "/" }))
    }

    /// The settings that apply to the underlying gRPC channel.
    var channelOptions: GRPCChannelOptions {
        var options = GRPCChannelOptions()
        options.connectTimeout = connectTimeout
        options.keepalive = keepalive

        // Reconnect after 50 ms, doubling up to a second. The low cap means we soon notice a member that has restarted.
        options.backoff = Backoff(base: 50_000_000, factor: 2, limit: 1_000_000_000)
        options.maxSendBytes = maxRequestBytes
        options.maxReceiveBytes = maxReplyBytes
        options.windowBytes = windowBytes
        options.serverName = serverName
        options.addsConnections = addsConnections
        return options
    }
}
