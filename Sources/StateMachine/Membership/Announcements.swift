// Announcements.swift: the log entries that publish a member's attributes and the cluster version.
//
// An operator who adds a member only supplies its peer URLs. Once the member is running, it tells the cluster its name
// and client URLs (its attributes) by proposing a log entry. The leader publishes the cluster version the same way. We
// call these entries announcements. They don't change who votes, so to Raft they're ordinary entries.
//
// Announcements come in two equivalent forms. Release.swift lists which ones each etcd version writes and reads:
//
//     v2   PUT /0/members/a3e83f3a1a14fb1f/attributes   {"name":"m1","clientURLs":["http://127.0.0.1:2379"]}
//          PUT /0/version                               3.5.0
//     v3   the commands ClusterMemberAttrSet and ClusterVersionSet, and DowngradeInfoSet, which has no older form
//
// READ NEXT  InitialMembers.swift.

package import Bytes
package import EtcdAPI
internal import Identifiers
internal import Protobuf
package import RaftMessages

extension Membership {
    /// Encodes the entry that publishes this member's name and client URLs, or returns nil if they haven't changed.
    package func attributesCommand(
        name: String, clientURLs: [String], requestID: UInt64, as form: Release.Form
    ) -> ByteSlice? {
        // etcd publishes its attributes on every start. As an optimization, we skip that if the cluster already has
        // them. This keeps the log short, and lets a single-member cluster serve its first client without waiting for
        // another WAL fsync.
        if let own, own.name.exact == name.exact, own.clientURLs.exact == clientURLs.exact { return nil }
        switch form {
        case .v2:
            let attributes = ClusterPeer(id: ownID, name: name, clientURLs: clientURLs).attributesText
            return Self.put("/0/members/\(ownID)/attributes", attributes, requestID)
        case .v3:
            let attributes = MemberAttributes(name: name.escapedForWire, clientURLs: clientURLs.map(\.escapedForWire))
            let request = ClusterMemberAttrSetRequest(memberID: ownID, memberAttributes: attributes)
            return Self.encode(.clusterMemberAttrSet(request), requestID)
        }
    }

    /// Encodes the entry that the leader proposes to set the cluster version.
    package static func versionCommand(_ version: ClusterVersion, requestID: UInt64, as form: Release.Form) -> ByteSlice
    {
        switch form {
        case .v2: put("/0/version", version.description, requestID)
        case .v3: encode(.clusterVersionSet(ClusterVersionSetRequest(ver: version.description)), requestID)
        }
    }

    /// Encodes the entry that starts a downgrade to `target`, or ends the downgrade if `target` is nil.
    package static func downgradeCommand(_ target: ClusterVersion?, requestID: UInt64) -> ByteSlice {
        let request = DowngradeInfoSetRequest(enabled: target != nil, ver: target?.description ?? "")
        return encode(.downgradeInfoSet(request), requestID)
    }

    /// The response to any successful downgrade request. It reports the cluster version, which omits the patch number
    /// from 3.6 on.
    package func downgradeResponse(_ header: ResponseHeader) -> DowngradeResponse {
        let version = version ?? .oldest
        return DowngradeResponse(
            header: header, version: Release(version).has(.newReplies) ? version.short : version.description)
    }

    /// Applies the names, client URLs and cluster versions announced in `entries`. Configuration changes are skipped.
    package mutating func readAttributes(in entries: [Entry]) {
        for entry in entries { _ = readAnnouncement(entry) }
    }

    /// Applies `entry` if it announces attributes or a cluster version, and returns which form it used. Any v2 request
    /// counts as the v2 form, and all other entries return nil. This is for inspecting a log, so errors are ignored.
    package mutating func readAnnouncement(_ entry: Entry) -> Release.Form? {
        guard entry.type == .normal, !entry.data.isEmpty else { return nil }

        // An entry doesn't say which protobuf message it holds, so try a v3 command first and fall back to a v2
        // request.
        switch try? InternalRaftRequest(logged: entry.data).command {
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
        request.val = value.escapedForWire
        return request.encoded()
    }
}
