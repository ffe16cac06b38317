// Announcements.swift: the entries in which a member publishes its attributes and the cluster version.
//
// After a member has started, it publishes its name and client URLs. The leader publishes the cluster version. Both
// entries are requests to etcd's v2 store, because that is the only form that every version since 3.4 can apply:
//
//     PUT /0/members/a3e83f3a1a14fb1f/attributes   {"name":"m1","clientURLs":["http://127.0.0.1:2379"]}
//     PUT /0/version                               3.5.0
//
// (etcd 3.6 uses another form. MembershipChanges.swift describes and applies both.)
//
// etcd publishes the attributes at every start. This member publishes them only if they have changed. That keeps the
// log short, and a cluster of one member can serve its first client without waiting for another sync of the log.
//
// READ NEXT  InitialMembers.swift.

package import Bytes
internal import EtcdAPI
internal import Identifiers
internal import Protobuf
package import RaftMessages

extension Membership {
    /// The entry that publishes this member's name and client URLs; nil if the cluster already has the same values.
    package func attributesCommand(name: String, clientURLs: [String], requestID: UInt64) -> ByteSlice? {
        if let own, own.name.exact == name.exact, own.clientURLs.exact == clientURLs.exact { return nil }
        let attributes = ClusterPeer(id: ownID, name: name, clientURLs: clientURLs).attributesText
        return Self.put("/0/members/\(ownID)/attributes", attributes, requestID)
    }

    /// The entry in which the leader publishes the cluster version.
    package static func versionCommand(_ version: ClusterVersion, requestID: UInt64) -> ByteSlice {
        put("/0/version", version.description, requestID)
    }

    /// Applies the names and client URLs in these entries, but no configuration changes.
    package mutating func readAttributes(in entries: [Entry]) {
        for entry in entries where entry.type == .normal {
            let command = try? InternalRaftRequest(decoding: entry.data).command
            if case .clusterMemberAttrSet(let request)? = command {
                try? apply(request)
            } else if case .clusterVersionSet(let request)? = command {
                try? apply(request)
            } else if command == nil, let request = try? V2Request(decoding: entry.data) {
                try? apply(request)
            }
        }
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
