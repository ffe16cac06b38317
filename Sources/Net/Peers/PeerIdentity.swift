// PeerIdentity.swift: the HTTP headers that identify a member to its peers.
//
// A member that's started with the wrong peer URLs could send Raft messages to another cluster. So that the receiver
// can reject it before it does any harm, every request for a stream, message or snapshot says who it's from:
//
//     X-Server-From: d39bd8a99f9b45a2            its ID
//     X-Server-Version: 3.5.37                   its version
//     X-Min-Cluster-Version: 3.0.0               the oldest version that it can work with
//     X-Etcd-Cluster-ID: a15f44788592f50         its cluster's ID
//     X-PeerURLs: http://10.0.0.3:2380           where it can be reached
//     X-Raft-To: a408744eebd2ba6a                only for streams: the member that it wants to reach
//
// IDs are hexadecimal. The receiver compares them as text, so they must not have leading zeros.
//
// This server adds two headers that etcd ignores. They let a trace match each message sent to its receipt
// (Peers.swift):
//
//     X-Trace-Connection: 5c1f0a8b7d3e2f10       a random connection ID
//     X-Trace-Position: 4                        only for POST: the message's sequence number on that connection
//
// READ NEXT  PeerService.swift, which checks these headers

internal import Bytes
internal import HTTP2Session
package import Identifiers
internal import Trace

/// The local member's IDs, version and URLs, as it announces them to its peers.
package struct PeerIdentity: Sendable {
    /// The oldest server version with which this member can work.
    static let minimumVersion = "3.0.0"

    package var member: MemberID
    package var cluster: ClusterID
    /// The server version, such as `3.5.37`. etcd only accepts versions with three numbers.
    package var version: String
    /// Where the other members can reach this one.
    package var urls: [String]

    package init(member: MemberID, cluster: ClusterID, version: String, urls: [String]) {
        self.member = member
        self.cluster = cluster
        self.version = version
        self.urls = urls
    }

    /// Returns the headers for a request to a peer. `position` is a posted message's sequence number, and nil for a
    /// stream.
    func requestHeaders(naming connection: ConnectionID, position: UInt64? = nil) -> [(String, String)] {
        var headers = [
            ("X-Etcd-Cluster-ID", "\(cluster)"),
            ("X-Min-Cluster-Version", Self.minimumVersion),
            ("X-PeerURLs", urls.joined(separator: ",")),
            ("X-Server-From", "\(member)"),
            ("X-Server-Version", version),
            ("X-Trace-Connection", String(connection.rawValue, radix: 16)),
        ]
        if let position { headers.append(("X-Trace-Position", "\(position)")) }
        return headers
    }

    /// Whether this member and the peer that sent these headers each meet the other's minimum version.
    func isCompatible(with head: HeaderList) -> Bool {
        // etcd 2.0 didn't send these headers, so that's the version we assume if they're missing.
        let peerVersion = MajorMinorVersion(head.text("x-server-version")) ?? .etcd2
        let peerMinimum = MajorMinorVersion(head.text("x-min-cluster-version")) ?? .etcd2

        guard let localVersion = MajorMinorVersion(version) else { return false }
        guard let localMinimum = MajorMinorVersion(Self.minimumVersion) else { return false }
        return peerVersion >= localMinimum && localVersion >= peerMinimum
    }
}

/// Which server a peer runs. A cluster can mix both.
package enum PeerImplementation: Hashable, Sendable {
    /// The original etcd, with its version, such as `3.6.18`.
    case etcd(String)
    /// This Swift implementation.
    case thisServer

    /// Detects the implementation from a peer's headers. Only this server sends a connection ID.
    init(of head: HeaderList) {
        if ConnectionID(in: head) == nil {
            self = .etcd(head.text("x-server-version") ?? "")
        } else {
            self = .thisServer
        }
    }
}

/// A version without its patch number, which doesn't affect compatibility.
private struct MajorMinorVersion: Comparable {
    let major: Int
    let minor: Int

    static let etcd2 = MajorMinorVersion(major: 2, minor: 0)

    private init(major: Int, minor: Int) {
        self.major = major
        self.minor = minor
    }

    /// Parses a version such as `3.5.37`. Returns nil if it's missing or malformed.
    init?(_ text: String?) {
        let parts = text?.split(separator: ".") ?? []
        guard parts.count >= 2, let major = Int(parts[0]), let minor = Int(parts[1]) else { return nil }
        self.init(major: major, minor: minor)
    }

    static func < (left: MajorMinorVersion, right: MajorMinorVersion) -> Bool {
        (left.major, left.minor) < (right.major, right.minor)
    }
}

extension ConnectionID {
    static func random() -> ConnectionID { ConnectionID(rawValue: .random(in: 1 ... .max)) }

    /// Reads the connection ID from a peer's headers. Returns nil if there isn't one, as with etcd.
    init?(in head: HeaderList) {
        guard let text = head.text("x-trace-connection"), let number = UInt64(text, radix: 16) else { return nil }
        self.init(rawValue: number)
    }
}
