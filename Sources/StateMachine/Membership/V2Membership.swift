// V2Membership.swift: reading and writing the membership in the v2 store format that snapshot files use.
//
// etcd 2 kept its data in a tree, like a file system, and saved it as JSON. etcd 3 moved the keys to the backend, but
// its snapshot files still contain that JSON, and 3.4 and 3.5 load the membership from it. To stay compatible with
// them, we use the same layout:
//
//     /0/members/<id>/raftAttributes    {"peerURLs":[...],"isLearner":true}
//     /0/members/<id>/attributes        {"name":"m1","clientURLs":[...]}          once the member has started
//     /0/removed_members/<id>           (empty)                                   kept forever
//     /0/version                        3.5.0                                     once a leader has set it
//     /1                                keys written through the v2 API
//     /2                                v2 API users and roles
//
//     {"Root":{"Path":"/","Children":{"0":{"Path":"/0","Children":{"members":{...}}},"1":{"Path":"/1","Children":{}}}}}
//
// A node with `Children` is a directory, and a node with a `Value` is a leaf. etcd also writes counters, timestamps and
// a list of recent events. We leave those out, since etcd starts fine without them.
//
// We never write anything under /1 or /2, and we reject snapshots that have data there. This server keeps v2 API keys
// in the v3 store instead (V2API.swift).
//
// READ NEXT  StoredMembership.swift.
// SHOWN BY  V2MembershipTests (we read etcd's snapshots, and etcd starts from ours)

package import Bytes
package import Identifiers
internal import JSON
package import RaftMessages

extension Membership {
    // MARK: Reading

    /// Loads the membership that a member starts replaying its Raft log from, which is the one in `snapshot`. Without a
    /// snapshot it's empty, because the log's first entries add the initial members.
    package init(of owner: Metadata, _ snapshot: Snapshot?) throws(MembershipError) {
        self.init(clusterID: owner.clusterID, ownID: owner.nodeID)
        if let snapshot { self = try Self(clusterID: clusterID, ownID: ownID, snapshot: snapshot.data.view) }
    }

    /// Parses a snapshot's data, giving the membership as of the snapshot's index. Throws if the data is malformed or
    /// contains v2 keys or users.
    package init(clusterID: ClusterID, ownID: MemberID, snapshot data: ByteView) throws(MembershipError) {
        self.init(clusterID: clusterID, ownID: ownID)

        // We only keep what's under /0. If we ignored v2 keys or users, our next snapshot would silently delete them,
        // so refuse to load the snapshot and tell the operator which path we found.
        let root = try Self.root(of: data)
        if let path = root.firstV2Key { throw .v2Store(found: "the snapshot has the v2 key \(path)") }

        // Collect the current and removed members. The JSON can have them in any order, but both lists must be sorted
        // by ID, and no ID may appear twice (Membership-U1).
        guard let system = root.child("0") else { throw .unreadable(what: Self.what, why: "it has no /0") }
        for (name, node) in system.child("members")?.children ?? [] {
            peers.append(try Self.peer(named: name, node))
        }
        for (name, _) in system.child("removed_members")?.children ?? [] {
            removed.append(try Self.id(named: name))
        }
        peers.sort { $0.id < $1.id }
        removed.sort()
        if let repeatedID { throw .unreadable(what: Self.what, why: "it lists member \(repeatedID) twice") }
        if let text = system.child("version")?.value {
            guard let version = ClusterVersion(text) else {
                throw .unreadable(what: "the cluster version", why: "\"\(text)\" is not a version")
            }
            self.version = version
        }
        check()
    }

    /// Migration advice for an operator whose data directory has keys or users in etcd's v2 store.
    package static let v2StoreAdvice =
        "This server cannot read or import etcd's v2 store. While Go etcd is still running, copy the keys that you "
        + "need with `ETCDCTL_API=2 etcdctl get` and `etcdctl put`; only v3 auth protects these copies. Then move the "
        + "v3 keys to a new cluster with `etcdctl snapshot save` and `etcdutl snapshot restore`."

    private static let what = "the members in a snapshot"

    private static func root(of data: ByteView) throws(MembershipError) -> JSONValue {
        guard let root = try JSONValue(parsing: data, as: what)["Root"] else {
            throw .unreadable(what: what, why: "it has no Root")
        }
        return root
    }

    /// Returns the path of some v2 API data (keys, users or roles) in a snapshot, or nil if there is none.
    package static func firstV2Key(in data: ByteView) throws(MembershipError) -> String? {
        try root(of: data).firstV2Key
    }

    private static func id(named name: String) throws(MembershipError) -> MemberID {
        guard let number = UInt64(name, radix: 16) else {
            throw .unreadable(what: what, why: "\"\(name)\" is not a member ID")
        }
        return MemberID(rawValue: number)
    }

    /// Parses the directory /0/members/<id>. Each of its leaves is a string that holds another JSON document.
    private static func peer(named name: String, _ node: JSONValue) throws(MembershipError) -> ClusterPeer {
        var peer = ClusterPeer(id: try id(named: name))
        for part in ["raftAttributes", "attributes"] {
            guard let text = node.child(part)?.value else { continue }
            let bytes = ByteSlice(utf8: text)
            try peer.read(try JSONValue(parsing: bytes.view, as: "the \(part) of member \(name)"))
        }
        return peer
    }

    // MARK: Writing

    /// The membership encoded as v2 store JSON, ready to go into a snapshot file.
    package var snapshotData: ByteSlice {
        var system: [(name: String, child: Node)] = [("members", .directory(peers.map { ("\($0.id)", Node($0)) }))]
        if !removed.isEmpty { system.append(("removed_members", .directory(removed.map { ("\($0)", .leaf("")) }))) }
        if let agreedVersion { system.append(("version", .leaf(agreedVersion.description))) }
        return JSONWriter.object { json in
            json.key("Root")
            json.write(.directory([("0", .directory(system)), ("1", .directory([]))]), at: "")
        }
    }

    /// The current members as a JSON array, which other members fetch over HTTP from `/members`.
    package var peersJSON: ByteSlice {
        ByteSlice(utf8: "[" + peers.map(\.json.lossyText).joined(separator: ",") + "]\n")
    }
}

/// A node in the v2 store's tree.
private enum Node {
    case leaf(String)
    case directory([(name: String, child: Node)])

    init(_ peer: ClusterPeer) {
        // A member that has never started hasn't published its attributes yet.
        let isPublished = peer.hasStarted || !peer.clientURLs.isEmpty
        self = .directory(
            (isPublished ? [("attributes", .leaf(peer.attributesText))] : [])
                + [("raftAttributes", .leaf(peer.raftAttributesText))])
    }
}

extension JSONWriter {
    /// Writes `node` and its descendants, each labeled with its full path. Pass an empty `path` for the root.
    fileprivate mutating func write(_ node: Node, at path: String) {
        beginObject()
        key("Path")
        string(path.isEmpty ? "/" : path)
        switch node {
        case .leaf(let value):
            key("Value")
            string(value)
        case .directory(let children):
            key("Children")
            beginObject()
            for (name, child) in children {
                key(text: name)
                write(child, at: "\(path)/\(name)")
            }
            endObject()
        }
        endObject()
    }
}

extension JSONValue {
    /// A directory's children, in the order they appear in the JSON.
    fileprivate var children: [(String, JSONValue)] {
        self["Children"]?.members?.map { ($0.name, $0.value) } ?? []
    }

    fileprivate func child(_ name: String) -> JSONValue? { self["Children"]?[name] }

    fileprivate var value: String? { self["Value"]?.string }

    /// The path of the first v2 API data under this root, meaning anything other than `/0` and an empty `/1`.
    fileprivate var firstV2Key: String? {
        for (name, node) in children where name != "0" {
            if name == "1", node.children.isEmpty { continue }
            if let (_, child) = node.children.first, let path = child["Path"]?.string { return path }
            return node["Path"]?.string ?? "/1"
        }
        return nil
    }
}
