// DefaultHost.swift: advertises this machine's own address for a port that's open on all interfaces.
//
// The advertised URLs default to localhost, which no other machine can reach. An operator who listens on 0.0.0.0 does
// expect connections from other machines, so like etcd, we then advertise the address that the default route uses:
//
//     --listen-peer-urls=http://0.0.0.0:12380      advertises http://10.0.0.2:12380 instead of http://localhost:2380
//
// Client URLs work the same way. A member's ID is a hash of its peer URLs, so the details have to match etcd's:
//
//     - Only the first listen URL in sorted order counts, and only 0.0.0.0, not [::].
//     - It makes no difference whether the advertised URL was omitted or spelled out as the default.
//     - The scheme remains http, even if the port uses TLS.
//
// READ NEXT  StartupLogging.swift
// SHOWN BY   Tests/Processes/Server/test_default_host.py

internal import EventLoop
internal import Membership
internal import ServerSettings

extension Settings {
    /// Replaces the default advertised URLs as described above. Without a default route, they stay as they are.
    mutating func advertiseDefaultHost(_ log: ServerLog) {
        let defaults = Settings()
        if advertisePeers == defaults.advertisePeers, let url = Self.defaultHostURL(for: listenPeers, log) {
            advertisePeers = [url]
        }
        if advertiseClients == defaults.advertiseClients, let url = Self.defaultHostURL(for: listenClients, log) {
            advertiseClients = [url]
        }
    }

    private static func defaultHostURL(for listenURLs: [MemberURL], _ log: ServerLog) -> MemberURL? {
        guard case .tcp(host: "0.0.0.0", let port)? = listenURLs.first?.endpoint else { return nil }
        guard let host = SocketAddress.defaultHost else {
            log.info("failed to detect default host") { $0.text("error", "could not find default route") }
            return nil
        }
        log.info("detected default host for advertise") { $0.text("host", host) }
        return try? MemberURL("http://\(Endpoint.tcp(host: host, port: port))")
    }
}
