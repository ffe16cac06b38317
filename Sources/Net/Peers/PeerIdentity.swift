// PeerIdentity.swift: what a member says about itself in each request to another member.
//
//     X-Server-From: d39bd8a99f9b45a2            its ID
//     X-Server-Version: 3.5.33                   its version
//     X-Min-Cluster-Version: 3.0.0               the oldest version that it can work with
//     X-Etcd-Cluster-ID: a15f44788592f50         the cluster
//     X-PeerURLs: http://10.0.0.3:2380           where it can be reached
//     X-Raft-To: a408744eebd2ba6a                only for streams: the member that it wants to reach
//
// The receiver compares the IDs as text, so they must not have leading zeros. With these fields it rejects a member of
// another cluster, which was started with the wrong URLs, before any message of it can do harm.
//
// Two more fields are ours. They are the name of a message or a stream in traces (see Peers.swift):
//
//     X-Trace-Connection: 5c1f0a8b7d3e2f10       the number of the connection
//     X-Trace-Position: 4                        only with POST: the position of the message on the connection
//
// READ NEXT  PeerService.swift, which checks these fields

internal import Bytes
internal import HTTP2Session
package import Identifiers
internal import Trace

package struct PeerIdentity: Sendable {
    /// The oldest server version with which this member can work.
    static let minimumVersion = "3.0.0"

    package var member: MemberID
    package var cluster: ClusterID
    /// The server version, as `3.5.33`. Real members accept only three numbers.
    package var version: String
    /// Where the other members can reach this one.
    package var urls: [String]

    package init(member: MemberID, cluster: ClusterID, version: String, urls: [String]) {
        self.member = member
        self.cluster = cluster
        self.version = version
        self.urls = urls
    }

    /// The header fields of a request.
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

    /// Whether a member that sent these fields and this one can be in the same cluster. A missing field means version
    /// 2, which did not send it.
    func isCompatible(with head: HeaderList) -> Bool {
        // etcd 2.0 didn't send these headers, so that's the version we assume if they're missing.
        let peerVersion = MajorMinorVersion(head.text("x-server-version")) ?? .etcd2
        let peerMinimum = MajorMinorVersion(head.text("x-min-cluster-version")) ?? .etcd2

        guard let localVersion = MajorMinorVersion(version) else { return false }
        guard let localMinimum = MajorMinorVersion(Self.minimumVersion) else { return false }
        return peerVersion >= localMinimum && localVersion >= peerMinimum
    }
}

/// The program that a peer runs.
package enum PeerImplementation: Hashable, Sendable {
    /// With its version, such as `3.6.14`.
    case etcd(String)
    case thisServer

    /// Only this server gives its connections a number.
    init(of head: HeaderList) {
        if ConnectionID(in: head) == nil {
            self = .etcd(head.text("x-server-version") ?? "")
        } else {
            self = .thisServer
        }
    }
}

/// The first two numbers of a version. The third does not affect compatibility.
private struct MajorMinorVersion: Comparable {
    let major: Int
    let minor: Int

    static let etcd2 = MajorMinorVersion(major: 2, minor: 0)

    private init(major: Int, minor: Int) {
        self.major = major
        self.minor = minor
    }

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

    /// The number that the sender of a request has chosen. Real etcd members choose none.
    init?(in head: HeaderList) {
        guard let text = head.text("x-trace-connection"), let number = UInt64(text, radix: 16) else { return nil }
        self.init(rawValue: number)
    }
}
