// FileDescriptorBudget.swift: divides the process's open-file limit among its ports.
//
// Every connection takes a file descriptor. If clients could use them all, they would lock out the other members and a
// supervisor's health probes, and the server would exit the next time it had to create a write-ahead log segment. So we
// set some descriptors aside and give each port a fixed share of the rest.
//
// READ NEXT  RejectionLogThrottle.swift

internal import Member
internal import ServerSettings

/// The maximum number of connections for each purpose.
struct FileDescriptorBudget {
    /// Descriptors set aside for data files and outgoing connections. etcd reserves the same number.
    private static let reserved = 150
    /// However low the limit is, a cluster needs a few connections from each member.
    private static let minPeerConnections = 32
    /// How many peers we expect to have renewal connections to. Those to former leaders stay open for a while.
    private static let renewalPeers = 4
    /// How many renewal connections per peer come out of `reserved`.
    private static let reservedRenewals = 8

    /// Incoming connections on the peer port.
    let peers: Int
    /// Outgoing connections to one peer, which a follower uses to forward lease renewals to the leader.
    let renewals: Int
    /// Connections to `--listen-metrics-urls`.
    let monitoring: Int
    /// Connections to `--listen-client-http-urls`.
    let httpOnly: Int
    /// Connections to the main client port.
    let clients: Int

    /// Divides up `limit`, the process's open-file limit. If that's very low, a share can be zero or negative, and
    /// `Listeners` then allows the port one connection.
    init(limit: Int, _ settings: Settings) {
        // Everything but the main client port gets a fixed fraction. A port that isn't configured gets none.
        let available = limit - Self.reserved
        peers = max(Self.minPeerConnections, available / 4)
        monitoring = settings.listenMetrics.isEmpty ? 0 : available / 16
        httpOnly = settings.listenHTTP.isEmpty ? 0 : available / 4
        renewals = min(max(0, available / 20), Member.Options().renewalConnections)

        // The main client port gets the rest.
        let unreservedRenewals = Self.renewalPeers * max(0, renewals - Self.reservedRenewals)
        clients = available - peers - unreservedRenewals - monitoring - httpOnly
    }
}
