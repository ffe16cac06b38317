// PeerAddress.swift: turns a peer URL into an HTTP client that connects to it.
//
// Each member advertises one or more peer URLs. The scheme selects the kind of socket and whether to use TLS:
//
//                     plain text                with TLS
//     TCP             http://10.0.0.3:2380      https://10.0.0.3:2380
//     Unix socket     unix://PATH               unixs://PATH
//
// `Peer` keeps a `PeerAddress` for each usable URL, and fails over between them.
//
// READ NEXT  StreamReader.swift

internal import EventLoop
internal import HTTP
internal import TLS

/// One peer URL, and the client that pools the connections to it.
final class PeerAddress {
    let url: String
    let client: HTTPClient

    /// Returns nil if the URL is malformed, or if it needs TLS and no certificates are configured.
    init?(_ url: String, of transport: Peers) {
        // Split at the first two slashes, so that "http://host:2380" becomes "http:", "" and "host:2380".
        let parts = url.split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3, parts[1].isEmpty else { return nil }
        let scheme = parts[0]
        let location = String(parts[2])

        let endpoint: Endpoint?
        switch scheme {
        case "http:", "https:":
            let hostAndPort = location.prefix { $0 != "/" }
            endpoint = Endpoint(String(hostAndPort))
        case "unix:", "unixs:": endpoint = Endpoint("unix:" + location)
        default: return nil
        }
        guard let endpoint else { return nil }

        let usesTLS = scheme.hasSuffix("s:")
        if usesTLS, transport.tls == nil { return nil }

        self.url = url
        client = HTTPClient(to: endpoint, tls: usesTLS ? transport.tls : nil, on: transport.loop)
        client.connectTimeout = transport.options.connectTimeout
        client.maxIdleConnections = transport.options.maxIdleConnections
        client.source = transport.options.localAddress
    }
}
