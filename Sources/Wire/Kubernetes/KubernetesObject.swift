// KubernetesObject.swift: one object, such as a Pod, and the fields that all kinds have.
//
//     apiVersion: apps/v1
//     kind: ReplicaSet
//     metadata:
//       name: web-5c6f
//       ownerReferences: ...       the Deployment that it belongs to
//       managedFields: ...         which program has written which fields; kubectl hides them
//     spec: ...                    what should be
//     status: ...                  what is
//
// Names and other texts are returned as they are stored. Use `printable` before writing one to a terminal.
//
// READ NEXT  TypeTable.swift

internal import Bytes
package import Identifiers
package import JSON

package struct KubernetesObject: Sendable {
    package let tree: JSONValue
    /// What it costs to keep and to show the tree (TreeSize.swift).
    package let size: Int
    /// Whether any fields are missing from the type table, and so are named by their protobuf number.
    var hasUnknownFields = false

    /// Nil unless the tree has a version, a kind and metadata, and its size is in proportion to its stored bytes. If only
    /// the version that the API server would serve is too large, the object keeps the stored one.
    init?(stored: JSONValue, in byteCount: Int) {
        let limit = JSONValue.sizeLimit(forBytes: byteCount)
        guard let storedSize = stored.size(atMost: limit) else { return nil }
        let hasType = stored["apiVersion"]?.string != nil && stored["kind"]?.string != nil
        guard hasType, stored["metadata"]?.members != nil else { return nil }

        let served = stored.inServedVersion
        if let servedSize = served.size(atMost: limit) {
            tree = served
            size = servedSize
        } else {
            tree = stored
            size = storedSize
        }
    }

    /// The field at a path: `object["spec", "replicas"]`.
    package subscript(path: String...) -> JSONValue? { tree.field(at: path) }

    package var apiVersion: String { self["apiVersion"]?.string ?? "" }
    package var kind: String { self["kind"]?.string ?? "" }
    package var name: String { self["metadata", "name"]?.string ?? "" }
    /// Empty for an object of the whole cluster, such as a Node.
    package var namespace: String { self["metadata", "namespace"]?.string ?? "" }
    package var uid: String { self["metadata", "uid"]?.string ?? "" }

    /// `Pod default/web`, or `Node cp1`.
    package var summary: String {
        let path = [namespace, name].filter { !$0.isEmpty }.joined(separator: "/")
        return [kind, path].filter { !$0.isEmpty }.map(\.exact.printable).joined(separator: " ")
    }

    package struct Owner: Hashable, Sendable {
        package let kind: String
        package let name: String
        package let uid: String
    }

    package var owners: [Owner] {
        (self["metadata", "ownerReferences"]?.elements ?? []).map {
            Owner(kind: $0["kind"]?.string ?? "", name: $0["name"]?.string ?? "", uid: $0["uid"]?.string ?? "")
        }
    }

    /// An entry of `managedFields`: a program, and the fields whose current values it has written.
    package struct Writer: Hashable, Sendable {
        /// Such as "kubectl-create" or "kube-controller-manager".
        package let name: String
        /// `status`, `scale`, or empty for the object itself.
        package let subresource: String
        /// Of its last change, in whole seconds. Empty if it was not recorded.
        package let time: String
        /// A tree of names, such as `{"f:spec": {"f:replicas": {}}}`.
        package let fields: JSONValue
    }

    package var writers: [Writer] {
        (self["metadata", "managedFields"]?.elements ?? []).map {
            Writer(
                name: $0["manager"]?.string ?? "", subresource: $0["subresource"]?.string ?? "",
                time: $0["time"]?.string ?? "", fields: $0["fieldsV1"] ?? .null)
        }
    }

    /// The last time that the metadata records. Not every write records one, so the object may be newer.
    package var lastRecordedTime: String? {
        let created = self["metadata", "creationTimestamp"]?.string ?? ""
        return (writers.map(\.time) + [created]).filter { !$0.isEmpty }.max()
    }

    /// Set when its deletion begins. It includes the grace period, if the object has one.
    package var deletionTime: String? { self["metadata", "deletionTimestamp"]?.string }

    /// The tree without `managedFields`, which is often half of it.
    package var withoutWriters: JSONValue {
        var stripped = tree
        stripped.set(["metadata", "managedFields"], to: nil)
        return stripped
    }

    /// The tree that `kubectl get` prints, given the `mod_revision` of the key.
    package func shown(at revision: Revision) -> JSONValue {
        var shown = withoutWriters
        shown.set(["metadata", "resourceVersion"], to: .string("\(revision)"))
        return shown
    }
}

extension JSONValue {
    /// Returns the field at a path of member names, or nil if there's none.
    func field(at path: [String]) -> JSONValue? {
        path.reduce(self) { (parent: JSONValue?, name) in parent?[name] }
    }

    /// Replaces the field at a path, or removes it. Does nothing if the path leads through a missing object.
    mutating func set(_ path: [String], to value: JSONValue?) {
        guard var members, let name = path.first else { return }
        var replacement = value
        if path.count > 1 {
            replacement = self[name]
            replacement?.set(Array(path.dropFirst()), to: value)
        }

        let position = members.firstIndex { $0.name == name } ?? members.count
        members.removeAll { $0.name == name }
        if let replacement { members.insert(Member(name, replacement), at: position) }
        self = .object(members)
    }
}
