// KubernetesObject.swift: a decoded Kubernetes object, such as a Pod.
//
// We keep an object as a JSON tree instead of defining a Swift type for each kind. This file adds accessors for the
// fields that the kinds have in common. A typical object looks like this:
//
//     apiVersion: apps/v1
//     kind: ReplicaSet
//     metadata:
//       name: web-5c6f
//       ownerReferences: ...       the Deployment that it belongs to
//       managedFields: ...         which program has written which fields; kubectl hides them
//     spec: ...                    the desired state
//     status: ...                  the observed state
//
// Strings are returned as stored and may contain control characters. Use `printable` before writing one to a terminal.
//
// READ NEXT  TypeTable.swift

internal import Bytes
package import Identifiers
package import JSON

package struct KubernetesObject: Sendable {
    package let tree: JSONValue
    /// The estimated cost of storing and displaying the tree (TreeSize.swift).
    package let size: Int
    /// The names that the decoder made up for fields that are missing from the type table, such as "field 99".
    var unknownFieldNames: Set<String> = []

    /// Wraps a tree that was decoded from `byteCount` bytes. Returns nil if it lacks an API version, kind or metadata,
    /// or is disproportionately large.
    init?(stored: JSONValue, in byteCount: Int) {
        let limit = JSONValue.sizeLimit(forBytes: byteCount)
        guard let storedSize = stored.size(atMost: limit) else { return nil }
        let hasType = stored["apiVersion"]?.string != nil && stored["kind"]?.string != nil
        guard hasType, stored["metadata"]?.members != nil else { return nil }

        // Prefer the form that the API server would return, unless the conversion makes the tree too large.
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
    /// Empty for a cluster-scoped object, such as a Node.
    package var namespace: String { self["metadata", "namespace"]?.string ?? "" }
    package var uid: String { self["metadata", "uid"]?.string ?? "" }

    /// `Pod default/web`, or `Node cp1`.
    package var summary: String {
        let path = [namespace, name].filter { !$0.isEmpty }.joined(separator: "/")
        return [kind, path].filter { !$0.isEmpty }.map(\.exact.printable).joined(separator: " ")
    }

    /// An object that this one belongs to, such as a Pod's ReplicaSet.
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

    /// A `managedFields` entry: a client (a "field manager" in Kubernetes) and the fields whose current values it
    /// wrote.
    package struct Writer: Hashable, Sendable {
        /// Such as "kubectl-create" or "kube-controller-manager".
        package let name: String
        /// `status`, `scale`, or empty for the object itself.
        package let subresource: String
        /// The timestamp of this writer's last change, to the second. Empty if it wasn't recorded.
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

    /// The latest creation or writer timestamp. Not every write records one, so the object may be newer.
    package var lastRecordedTime: String? {
        let created = self["metadata", "creationTimestamp"]?.string ?? ""
        return (writers.map(\.time) + [created]).filter { !$0.isEmpty }.max()
    }

    /// The object's deletion time, including any grace period. Nil until its deletion has been requested.
    package var deletionTime: String? { self["metadata", "deletionTimestamp"]?.string }

    /// The tree without `managedFields`, which is often half of it.
    package var withoutManagedFields: JSONValue {
        var stripped = tree
        stripped.set(["metadata", "managedFields"], to: nil)
        return stripped
    }

    /// The tree that `kubectl get` prints, given the `mod_revision` of the key.
    package func shown(at revision: Revision) -> JSONValue {
        var shown = withoutManagedFields
        shown.set(["metadata", "resourceVersion"], to: .string("\(revision)"))
        return shown
    }
}

extension JSONValue {
    /// Returns the field at a path of member names, or nil if there's none.
    func field(at path: [String]) -> JSONValue? {
        path.reduce(self) { (parent: JSONValue?, name) in parent?[name] }
    }

    /// Sets the field at a path, or removes it if `value` is nil. Does nothing if one of its parents is missing.
    mutating func set(_ path: [String], to value: JSONValue?) {
        guard var members, let name = path.first else { return }
        var replacement = value
        if path.count > 1 {
            replacement = self[name]
            replacement?.set(Array(path.dropFirst()), to: value)
        }

        // An existing field keeps its position. JSON allows duplicate names, so remove every occurrence.
        let position = members.firstIndex { $0.name == name } ?? members.count
        members.removeAll { $0.name == name }
        if let replacement { members.insert(Member(name, replacement), at: position) }
        self = .object(members)
    }
}
