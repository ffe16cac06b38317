// Announcements.swift: the entries in which a member publishes its attributes and the cluster version.
//
// After a member has started, it publishes its name and client URLs. The leader publishes the cluster version. These
// entries have two forms with the same effect, and Release.swift says which version writes and reads which:
//
//     v2   PUT /0/members/a3e83f3a1a14fb1f/attributes   {"name":"m1","clientURLs":["http://127.0.0.1:2379"]}
//          PUT /0/version                               3.5.0
//     v3   the commands ClusterMemberAttrSet and ClusterVersionSet, and DowngradeInfoSet, which has no older form
//
// etcd publishes the attributes at every start. This member publishes them only if they have changed. That keeps the
// log short, and a cluster of one member can serve its first client without waiting for another sync of the log.
//
// READ NEXT  InitialMembers.swift.

package import Bytes
package import EtcdAPI
internal import Identifiers
internal import Protobuf
package import RaftMessages

extension Membership {
    /// The entry that publishes this member's name and client URLs; nil if the cluster already has the same values.
    package func attributesCommand(
        name: String, clientURLs: [String], requestID: UInt64, as form: Release.Form
    ) -> ByteSlice? {
        if let own, own.name.exact == name.exact, own.clientURLs.exact == clientURLs.exact { return nil }
        switch form {
        case .v2:
            let attributes = ClusterPeer(id: ownID, name: name, clientURLs: clientURLs).attributesText
            return Self.put("/0/members/\(ownID)/attributes", attributes, requestID)
        case .v3:
            let attributes = MemberAttributes(name: name, clientURLs: clientURLs)
            let request = ClusterMemberAttrSetRequest(memberID: ownID, memberAttributes: attributes)
            return Self.encode(.clusterMemberAttrSet(request), requestID)
        }
    }

    /// The entry in which the leader publishes the cluster version.
    package static func versionCommand(_ version: ClusterVersion, requestID: UInt64, as form: Release.Form) -> ByteSlice
    {
        switch form {
        case .v2: put("/0/version", version.description, requestID)
        case .v3: encode(.clusterVersionSet(ClusterVersionSetRequest(ver: version.description)), requestID)
        }
    }

    /// The entry that starts a downgrade, or ends it if there is no target.
    package static func downgradeCommand(_ target: ClusterVersion?, requestID: UInt64) -> ByteSlice {
        let request = DowngradeInfoSetRequest(enabled: target != nil, ver: target?.description ?? "")
        return encode(.downgradeInfoSet(request), requestID)
    }

    /// The response to every successful request about a downgrade.
    package func downgradeResponse(_ header: ResponseHeader) -> DowngradeResponse {
        let version = version ?? .oldest
        return DowngradeResponse(
            header: header, version: Release(version).has(.newReplies) ? version.short : version.description)
    }

    /// Applies the names and client URLs in these entries, but no configuration changes.
    package mutating func readAttributes(in entries: [Entry]) {
        for entry in entries { _ = readAnnouncement(entry) }
    }

    /// Applies an entry if it is an announcement, and returns its form.
    package mutating func readAnnouncement(_ entry: Entry) -> Release.Form? {
        guard entry.type == .normal, !entry.data.isEmpty else { return nil }
        switch try? InternalRaftRequest(decoding: entry.data).command {
        case .clusterMemberAttrSet(let request)?: try? apply(request)
        case .clusterVersionSet(let request)?: try? apply(request)
        case nil:
            guard let request = try? V2Request(decoding: entry.data) else { return nil }
            try? apply(request)
            return .v2
        default: return nil
        }
        return .v3
    }

    private static func encode(_ command: InternalRaftRequest.Command, _ requestID: UInt64) -> ByteSlice {
        InternalRaftRequest(command: command, header: RequestHeader(id: requestID)).encoded()
    }

    private static func put(_ path: String, _ value: String, _ requestID: UInt64) -> ByteSlice {
        var request = V2Request()
        request.id = requestID
        request.method = "PUT"
        request.path = path
        request.val = value
        return request.encoded()
    }
}
