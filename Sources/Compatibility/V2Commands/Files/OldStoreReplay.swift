// OldStoreReplay.swift: rebuilds the v2 store of an etcd from its snapshot and its log.
//
// etcd keeps this store only in memory. Its content is the JSON of the newest snapshot, plus the requests in the log
// after it, which are applied here by the same rules as the server's own (V2API/NodeChange.swift).
//
//     /0    the members          /1    the keys of clients          /2    users and roles
//
// The store counts all its changes, also those of the members. That index names the in-order keys and is compared with
// `prevIndex`, so the replay has to count exactly as etcd does. The log also has the requests that etcd has rejected,
// and does not say which they are. If the replay executed one of them, it would reject a later compare-and-swap that
// etcd has confirmed.
//
// Where the files leave open what etcd's store contains, the replay reports a `Doubt`, and the migration refuses.
//
// READ NEXT  OldStoreImport.swift
// SHOWN BY   Tests/Compatibility/test_v2_migration.py

internal import Backend
internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import Identifiers
internal import JSON
internal import Membership
internal import OfflineData
internal import Protobuf
internal import RaftMessages
internal import V2API
internal import WriteAheadLog

struct OldStoreReplay {
    struct Doubt {
        let reason: String
        let advice: String
    }

    static let keys = NodePath("/1")
    /// The year 2000. A very long TTL overflows, and a new node with an earlier expiration is permanent.
    private static let earliestExpiration: Int64 = 946_684_800_000_000_000
    private static let savingAdvice =
        "Start etcd once with --snapshot-count=1, and check that the keys are as they should be. "
        + "It then saves its whole store."

    private(set) var index = Revision.zero
    /// The first reason why the result may differ from etcd's store.
    private(set) var doubt: Doubt?
    private var members: Membership
    private var nodes: [NodePath: TreeNode] = [Self.keys: TreeNode(Self.keys, value: nil)]
    private var children: [NodePath: Set<NodePath>] = [:]
    private var expirations: [NodePath: Int64] = [:]
    /// etcd applies the log again at every start, so only the last program that ran matters. Two signs show whether it
    /// was 3.5: the version of the cluster, and the term in the database, which 3.4 does not write.
    private let is35: (cluster: Bool, database: Bool)

    /// `members` are those of the snapshot.
    init(_ snapshot: Snapshot?, _ members: Membership, _ log: LogContents, database: AppliedState) throws {
        self.members = members
        var last = members
        last.readAttributes(in: log.entries)
        is35 = (last.version.map { $0 >= ClusterVersion(major: 3, minor: 5) } ?? false, database.term != .zero)
        if let snapshot { try read(snapshot) }
        let committed = max(log.state?.commit ?? .zero, database.index)
        for entry in log.entries {
            let (before, isAlone) = (index, self.members.voters.count == 1)
            apply(entry)
            guard index != before, entry.index > committed, !isAlone else { continue }
            note(
                "entry \(entry.index) of the log changes the v2 store, but is not committed: others may lack it",
                "Start all members of etcd, wait until they have a leader, and stop them with SIGTERM.")
        }
    }

    private mutating func note(_ reason: String, _ advice: String) {
        doubt = doubt ?? Doubt(reason: reason, advice: advice)
    }

    // MARK: The snapshot

    private mutating func read(_ snapshot: Snapshot) throws {
        let json = try JSONValue(parsing: snapshot.data.view)
        guard let current: Int64 = json["CurrentIndex"]?.integer() else {
            throw CommandFailure(
                "the newest snapshot file is not from etcd, so it lacks the index of the v2 store",
                hint: "Migrate the members of etcd. Then remove this member, and add it again with an empty directory.")
        }
        index = Revision(rawValue: current)
        for child in json["Root"]?["Children"]?.members ?? [] where child.name != "0" { read(child.value) }
        guard let text = try Self.damagedText(in: snapshot.data.view) else { return }
        note(
            "a key or a value is not UTF-8, and etcd has replaced its bytes in the snapshot file: \(text.prefix(200))",
            "A restart of etcd loses these bytes, too. " + Self.savingAdvice)
    }

    private mutating func read(_ json: JSONValue) {
        let members = json["Children"]?.members
        let path = NodePath(ByteSlice(utf8: json["Path"]?.string ?? ""))
        guard path.depth > 0 else { return }
        var node = TreeNode(path, value: members == nil ? ByteSlice(utf8: json["Value"]?.string ?? "") : nil)
        node.created = Revision(rawValue: json["CreatedIndex"]?.integer() ?? 0)
        node.modified = Revision(rawValue: json["ModifiedIndex"]?.integer() ?? 0)
        // A permanent node has the year 1, which is outside of `Int64`.
        node.expiration = json["ExpireTime"]?.string.flatMap(parseTime) ?? 0
        // Two damaged names can be equal. etcd keeps the last one.
        remove(path)
        insert(node)
        for member in members ?? [] { read(member.value) }
    }

    /// The first text in the tree that has lost a byte. Go writes such a byte as `\ufffd`, but does not escape this
    /// character if a text really contains it. The tree is the first object in the snapshot, and old events follow it.
    private static func damagedText(in snapshot: ByteView) throws -> String? {
        var (reader, depth) = (JSONReader(snapshot), 0)
        while true {
            switch try reader.next() {
            case .beginObject: depth += 1
            case .endObject where depth <= 2: return nil
            case .endObject: depth -= 1
            case .string(let text):
                var rest = text
                while let position = rest.firstIndex(of: UInt8(ascii: "\\")) {
                    if rest.dropFirst(position).starts(with: "\\ufffd") { return text.lossyText }
                    rest = rest.dropFirst(position + 2)
                }
            default: break
            }
        }
    }

    // MARK: The result

    /// The descendants of a directory, sorted, each before its own descendants.
    func nodes(below path: NodePath) -> [TreeNode] {
        let sorted = (children[path] ?? []).sorted { $0.names.lexicographicallyPrecedes($1.names) }
        return sorted.compactMap { nodes[$0] }.flatMap { [$0] + nodes(below: $0.path) }
    }

    /// The users and roles.
    func accounts() throws -> Accounts {
        func values(_ directory: ByteSlice) throws -> JSONValue {
            .array(try nodes(below: NodePath(directory)).compactMap(\.value).map { try JSONValue(parsing: $0.view) })
        }
        let isEnabled = nodes[NodePath("/2/enabled")]?.value == "true"
        return try Accounts(
            .object([
                .init("enabled", .bool(isEnabled)), .init("users", values("/2/users")),
                .init("roles", values("/2/roles")),
            ]))
    }

    // MARK: The log

    private mutating func apply(_ entry: Entry) {
        if entry.type == .confChange {
            guard let change = try? ConfChange(decoding: entry.data), case .success = members.apply(change) else {
                return
            }
            // A removal deletes the member, and adds it to the removed ones.
            index = change.type == .removeNode ? index.next.next : index.next
        } else if let request = entry.oldRequest {
            switch request.method {
            case "SYNC": expire(until: request.time)
            case "PUT" where request.path.hasPrefix("/0/"):
                let names = request.path.split(separator: "/")
                countAnnouncement(
                    of: names.count > 2 ? UInt64(names[2], radix: 16).map { MemberID(rawValue: $0) } : nil)
            case "PUT", "POST", "DELETE": write(request, at: entry.index)
            default: break
            }
        } else {
            switch try? InternalRaftRequest(decoding: entry.data).command {
            case .clusterMemberAttrSet(let request): countAnnouncement(of: request.memberID)
            case .clusterVersionSet: countAnnouncement(of: nil)
            default: break
            }
        }
    }

    /// The attributes of a member, or the version of the cluster (nil). etcd ignores those of a removed member.
    private mutating func countAnnouncement(of member: MemberID?) {
        if member.map({ members[$0] != nil }) ?? true { index = index.next }
    }

    private mutating func write(_ old: V2Request, at entry: LogIndex) {
        let request = KeyRequest(old, at: index.next)
        let path = request.path
        let found = (0..<path.depth).compactMap { nodes[path.prefix($0 + 1)] }
        let lookup = NodeLookup(path, nodes: found, index: index, hasChildren: children[path]?.isEmpty == false)
        guard path != Self.keys, var node = try? NodeChange(request, after: lookup).node else { return }
        let updatesDirectory = request.action == .update && node.isDirectory
        if updatesDirectory, rejectsUpdate(of: path, at: entry) { return }
        index = index.next
        if request.action.removes { return remove(path) }
        for parent in (1..<path.depth).map(path.prefix) where nodes[parent] == nil {
            var directory = TreeNode(parent, value: nil)
            (directory.created, directory.modified) = (index, index)
            insert(directory)
        }
        let isNew = node.created == .zero
        if isNew { node.created = index }
        node.modified = updatesDirectory ? node.created : index
        node.expiration = isNew && old.expiration < Self.earliestExpiration ? 0 : old.expiration
        insert(node)
    }

    /// etcd 3.4 can change the TTL of a directory. etcd 3.5 rejects that with the error 300.
    private mutating func rejectsUpdate(of directory: NodePath, at entry: LogIndex) -> Bool {
        if is35.cluster != is35.database {
            note(
                "entry \(entry) of the log updates the directory \(directory.text). etcd 3.4 executes that and 3.5 "
                    + "rejects it, and this member is between the two versions", Self.savingAdvice)
        }
        return is35.database
    }

    /// The leader proposes the time twice a second, so that all members expire the same nodes.
    private mutating func expire(until time: Int64) {
        let due = expirations.filter { $0.value <= time }
        for (path, expiration) in due.sorted(by: { $0.value < $1.value }) {
            // The node takes an index only if it expires before its directory.
            if (0..<path.depth).contains(where: { due[path.prefix($0)] == expiration }) {
                note("\(path.text) has expired in the same nanosecond as its directory", Self.savingAdvice)
            }
            guard nodes[path] != nil else { continue }
            index = index.next
            remove(path)
        }
    }

    private mutating func insert(_ node: TreeNode) {
        nodes[node.path] = node
        children[node.path.prefix(node.path.depth - 1), default: []].insert(node.path)
        expirations[node.path] = node.expiration != 0 ? node.expiration : nil
        // Elsewhere, an expiration before 1970 would mean that the node is permanent.
        if node.expiration < 0 { nodes[node.path]?.expiration = 1 }
    }

    private mutating func remove(_ path: NodePath) {
        for child in children.removeValue(forKey: path) ?? [] { remove(child) }
        (nodes[path], expirations[path]) = (nil, nil)
        children[path.prefix(path.depth - 1)]?.remove(path)
    }
}

extension KeyRequest {
    /// A write in etcd's log. A POST creates the node that is named after `index`, and fails if that exists.
    fileprivate init(_ old: V2Request, at index: Revision) {
        let path = NodePath(ByteSlice(wire: old.path))
        if old.method == "POST" {
            self.init(method: "PUT", path: path.appending(NodeChange.name(at: index.rawValue)))
            mustExist = false
        } else {
            self.init(method: old.method, path: path)
            mustExist = old.prevExist
        }
        value = ByteSlice(wire: old.val)
        isDirectory = old.dir
        isRecursive = old.recursive
        previousValue = ByteSlice(wire: old.prevValue)
        previousIndex = old.prevIndex
        refreshes = old.refresh == true
    }
}
