// ClusterPeer.swift: what the cluster knows about one member.
//
// The cluster learns about a member in two steps. First, the operator who adds it supplies its peer URLs, which travel
// in a Raft configuration change. Later, once the member is running, it publishes its own name and client URLs. That's
// why a member without a name is one that has never started. etcd calls the two parts raft attributes and attributes:
//
//     {"id":11810759541557361439,"peerURLs":["http://10.0.0.1:2380"],"name":"m1","clientURLs":["http://10.0.0.1:2379"]}
//      --------------------- raft attributes ----------------------  ------------------ attributes ------------------
//
// The same JSON goes in the backend's `members` bucket and in a configuration change's `context` field. Empty fields
// are omitted, except for the peer URLs, where we follow Go and write `null`.
//
// etcd calls this type Member, but here `Member` is the type that runs a member, in the module of the same name.
//
// READ NEXT  MemberURL.swift.
// SHOWN BY  MembershipTests

package import Bytes
package import EtcdAPI
package import Identifiers
internal import JSON
internal import Protobuf

/// A member as the rest of the cluster sees it.
package struct ClusterPeer: Hashable, Sendable {
    package let id: MemberID
    /// Initial members are named at bootstrap. For a member added later, this is empty until it first starts.
    package var name: String
    /// Where other members reach it.
    package var peerURLs: [String]
    /// Where clients reach it. Empty until the member has started for the first time.
    package var clientURLs: [String]
    /// A learner receives the Raft log, but doesn't vote or count toward the quorum.
    package var isLearner: Bool

    package init(
        id: MemberID, name: String = "", peerURLs: [String] = [], clientURLs: [String] = [], isLearner: Bool = false
    ) {
        self.id = id
        self.name = name
        self.peerURLs = peerURLs
        self.clientURLs = clientURLs
        self.isLearner = isLearner
    }

    /// Whether the member has ever started, judging by whether it has a name. It may not be running now, and the
    /// cluster's initial members always count as started.
    package var hasStarted: Bool { !name.isEmpty }

    /// The member in the form that the `Cluster` gRPC service returns.
    package var message: ClusterMember {
        ClusterMember(
            id: id, name: name.escapedForWire, peerURLs: peerURLs.map(\.escapedForWire),
            clientURLs: clientURLs.map(\.escapedForWire), isLearner: isLearner)
    }

    /// The JSON that etcd stores in the `members` bucket and in configuration changes.
    package var json: ByteSlice {
        JSONWriter.object { json in
            json.key("id")
            json.number(id.rawValue)
            writeRaftAttributes(to: &json)
            writeAttributes(to: &json)
        }
    }

    /// Writes the fields that a configuration change sets.
    private func writeRaftAttributes(to json: inout JSONWriter) {
        json.key("peerURLs")
        json.list(peerURLs)
        if isLearner {
            json.key("isLearner")
            json.bool(true)
        }
    }

    /// Writes the fields that the member publishes itself.
    private func writeAttributes(to json: inout JSONWriter) {
        if !name.isEmpty {
            json.key("name")
            json.string(name)
        }
        if !clientURLs.isEmpty {
            json.key("clientURLs")
            json.list(clientURLs)
        }
    }

    /// The value of the member's `attributes` in the v2 store's tree.
    var attributesText: String { JSONWriter.object(writeAttributes).lossyText }

    /// The value of the member's `raftAttributes` in the v2 store's tree.
    var raftAttributesText: String { JSONWriter.object(writeRaftAttributes).lossyText }

    /// Parses a member from JSON. Unknown fields are ignored, since a newer etcd may have added them.
    package init(json text: ByteView) throws(MembershipError) {
        let value = try JSONValue(parsing: text, as: "a member")
        self = try ClusterPeer(value)
    }

    /// Parses a JSON array of members, such as the response to GET /members.
    package static func list(json text: ByteView) throws(MembershipError) -> [ClusterPeer] {
        let value = try JSONValue(parsing: text, as: "a list of members")
        guard let elements = value.elements else {
            throw .unreadable(what: "a list of members", why: "it is not a list")
        }
        var peers: [ClusterPeer] = []
        for element in elements { peers.append(try ClusterPeer(element)) }
        return peers
    }

    init(_ value: JSONValue) throws(MembershipError) {
        // IDs use all 64 bits, so they have to be parsed as integers. Going through floating point, as many JSON
        // parsers do, would round this to the ID of a member that doesn't exist.
        guard value.members != nil, let id = value["id"]?.integer(UInt64.self) else {
            throw .unreadable(what: "a member", why: "it has no id")
        }
        self.init(id: MemberID(rawValue: id))
        try read(value)
    }

    /// Overwrites the fields that `value` contains and keeps the others.
    mutating func read(_ value: JSONValue) throws(MembershipError) {
        if let urls = try value.texts("peerURLs") { peerURLs = urls }
        if let urls = try value.texts("clientURLs") { clientURLs = urls }
        if let name = value["name"]?.string { self.name = name }
        if let flag = value["isLearner"]?.bool { isLearner = flag }
    }
}

// MARK: - JSON helpers

extension JSONWriter {
    /// Builds a JSON object, escaping strings the way Go does.
    static func object(_ writeFields: (inout JSONWriter) -> Void) -> ByteSlice {
        var json = JSONWriter(escaping: .asGo)
        json.beginObject()
        writeFields(&json)
        json.endObject()
        let buffer = json.finish()
        return buffer.slice()
    }

    /// Writes an array of strings. An empty one is written as `null`, like a nil slice in Go.
    mutating func list(_ texts: [String]) {
        guard !texts.isEmpty else { return null() }
        beginArray()
        for text in texts { string(text) }
        endArray()
    }
}

extension JSONValue {
    /// Parses JSON. `what` describes the input for the error message.
    init(parsing text: ByteView, as what: String) throws(MembershipError) {
        do throws(JSONError) {
            self = try JSONValue(parsing: text)
        } catch { throw .unreadable(what: what, why: error.description) }
    }

    /// Returns the array of strings in the field `name`, or nil if the field is missing or `null`.
    func texts(_ name: String) throws(MembershipError) -> [String]? {
        guard let value = self[name], value != .null else { return nil }
        guard let elements = value.elements else { throw .unreadable(what: name, why: "it is not a list") }
        var texts: [String] = []
        for element in elements {
            guard let text = element.string else {
                throw .unreadable(what: name, why: "it contains something other than strings")
            }
            texts.append(text)
        }
        return texts
    }
}
