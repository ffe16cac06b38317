// V2Membership.swift: the membership in the format of etcd's v2 store, which snapshot files contain.
//
// etcd 2 kept its data in a tree of paths, like a file system, and saved it as JSON. etcd 3 stores keys elsewhere, but
// its snapshot files still contain this JSON, and versions 3.4 and 3.5 read the members from it. They look for these
// paths:
//
//     /0/members/<id>/raftAttributes    {"peerURLs":[...],"isLearner":true}
//     /0/members/<id>/attributes        {"name":"m1","clientURLs":[...]}          once the member has started
//     /0/removed_members/<id>           (empty)                                   kept forever
//     /0/version                        3.5.0                                     once a leader has set it
//     /1                                keys of users of the v2 API
//     /2                                the users and roles of the v2 API
//
//     {"Root":{"Path":"/","Children":{"0":{"Path":"/0","Children":{"members":{...}}},"1":{"Path":"/1","Children":{}}}}}
//
// A node with `Children` is a directory; a node with a `Value` is a leaf. etcd also writes counters, times and a list
// of recent events. They are optional: etcd starts from the JSON that this file writes.
//
// KEYS BELOW /1 are never here: this server keeps them in the v3 store (V2API.swift). A snapshot that contains any is
// rejected with an error that names the path. If they were ignored, the next snapshot would delete them. The same
// holds for /2.
//
// SHOWN BY  V2MembershipTests (reads snapshots of etcd; etcd starts from ours)

package import Bytes
package import Identifiers
internal import JSON
package import RaftMessages

extension Membership {
    // MARK: Reading

    /// The members at the beginning of a member's log: those of its snapshot. Without a snapshot the list is empty,
    /// because the first entries of the log add the members.
    package init(of owner: Metadata, _ snapshot: Snapshot?) throws(MembershipError) {
        self.init(clusterID: owner.clusterID, ownID: owner.nodeID)
        if let snapshot { self = try Self(clusterID: clusterID, ownID: ownID, snapshot: snapshot.data.view) }
    }

    /// Reads the membership from the data of a snapshot. It is as of the snapshot's index.
    package init(clusterID: ClusterID, ownID: MemberID, snapshot data: ByteView) throws(MembershipError) {
        self.init(clusterID: clusterID, ownID: ownID)
        let root = try Self.root(of: data)
        if let path = root.oldKey { throw .v2Store(found: "the snapshot has the v2 key \(path)") }
        guard let system = root.child("0") else { throw .unreadable(what: Self.what, why: "it has no /0") }
        for (name, node) in system.child("members")?.children ?? [] {
            peers.append(try Self.peer(named: name, node))
        }
        for (name, _) in system.child("removed_members")?.children ?? [] {
            removed.append(try Self.id(named: name))
        }
        peers.sort { $0.id < $1.id }
        removed.sort()
        if let text = system.child("version")?.value {
            guard let version = ClusterVersion(text) else {
                throw .unreadable(what: "the cluster version", why: "\"\(text)\" is not a version")
            }
            self.version = version
        }
        check()
    }

    /// What an operator can do with a directory that has keys or users in etcd's v2 store.
    package static let v2StoreAdvice =
        "This server cannot read or import etcd's v2 store. While the original etcd runs, copy the keys that you need "
        + "with `ETCDCTL_API=2 etcdctl get` and `etcdctl put`; only v3 auth protects these copies. Then move the v3 "
        + "keys to a new cluster with `etcdctl snapshot save` and `etcdutl snapshot restore`."

    private static let what = "the members in a snapshot"

    private static func root(of data: ByteView) throws(MembershipError) -> JSONValue {
        guard let root = try JSONValue(parsing: data, as: what)["Root"] else {
            throw .unreadable(what: what, why: "it has no Root")
        }
        return root
    }

    /// The path of a key that a user of the v2 API has stored. Nil if the snapshot contains no such key.
    package static func oldKey(in data: ByteView) throws(MembershipError) -> String? { try root(of: data).oldKey }

    private static func id(named name: String) throws(MembershipError) -> MemberID {
        guard let number = UInt64(name, radix: 16) else {
            throw .unreadable(what: what, why: "\"\(name)\" is not a member ID")
        }
        return MemberID(rawValue: number)
    }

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

    /// The membership as the data of a snapshot file.
    package var snapshotData: ByteSlice {
        var system: [(name: String, child: Node)] = [("members", .directory(peers.map { ("\($0.id)", Node($0)) }))]
        if !removed.isEmpty { system.append(("removed_members", .directory(removed.map { ("\($0)", .leaf("")) }))) }
        if let version { system.append(("version", .leaf(version.description))) }
        return JSONWriter.object { json in
            json.key("Root")
            json.write(.directory([("0", .directory(system)), ("1", .directory([]))]), at: "")
        }
    }

    /// The current members as a JSON list. Served to other members over HTTP at `/members`.
    package var peersJSON: ByteSlice {
        ByteSlice(utf8: "[" + peers.map(\.json.lossyText).joined(separator: ",") + "]\n")
    }
}

/// A node of the v2 store's tree.
private enum Node {
    case leaf(String)
    case directory([(name: String, child: Node)])

    init(_ peer: ClusterPeer) {
        // A member that never started has published no attributes.
        let isPublished = peer.hasStarted || !peer.clientURLs.isEmpty
        self = .directory(
            (isPublished ? [("attributes", .leaf(peer.attributesText))] : [])
                + [("raftAttributes", .leaf(peer.raftAttributesText))])
    }
}

extension JSONWriter {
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
    /// The nodes in a directory, in the order of the text.
    fileprivate var children: [(String, JSONValue)] {
        self["Children"]?.members?.map { ($0.name, $0.value) } ?? []
    }

    fileprivate func child(_ name: String) -> JSONValue? { self["Children"]?[name] }

    fileprivate var value: String? { self["Value"]?.string }

    /// The path of the first node that is neither in `/0` nor the empty directory `/1`.
    fileprivate var oldKey: String? {
        for (name, node) in children where name != "0" {
            if name == "1", node.children.isEmpty { continue }
            if let (_, child) = node.children.first, let path = child["Path"]?.string { return path }
            return node["Path"]?.string ?? "/1"
        }
        return nil
    }
}
