// Manifest.swift: a stored object in the form in which `kubectl apply` can create it again.
//
// A stored object has more than its author wrote. The cluster has added its identity, its status, and references to
// other objects by their `uid`. The API server rejects some of that in a new object, and some does harm: a Pod that names
// an owner that no longer exists is deleted again at once.
//
// READ NEXT  ServedVersion.swift

internal import JSON

package struct Manifest {
    package let yaml: String
    /// The paths of the fields that the object has and the manifest does not, other than those that every object has.
    /// Of many unknown fields it names only the first, followed by "other unknown fields".
    package let omittedFields: [String]

    /// Nil for a kind whose fields have no names in the table.
    package init?(_ object: KubernetesObject) {
        var tree = object.tree
        var leftOut = [String]()
        if object.hasNumberedFields {
            guard TypeTable.fields(ofKind: object.kind, apiVersion: object.apiVersion) != nil else { return nil }
            tree = Self.withoutNumberedFields(tree, at: [], noting: &leftOut)
        }
        for name in Self.bookkeeping { tree.set(["metadata", name], to: nil) }
        tree.set(["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"], to: nil)
        for path in Self.assigned(in: object)
        where path.reduce(tree, { (node: JSONValue?, name) in node?[name] }) != nil {
            tree.set(path, to: nil)
            leftOut.append(path.joined(separator: "."))
        }
        // The API server adds these two while it deletes an object.
        let finalizers = (object["metadata", "finalizers"]?.elements ?? [])
            .filter { $0 != .string("orphan") && $0 != .string("foregroundDeletion") }
        tree.set(["metadata", "finalizers"], to: finalizers.isEmpty ? nil : .array(finalizers))
        if tree["metadata"]?["annotations"] == .object([]) { tree.set(["metadata", "annotations"], to: nil) }
        yaml = KubectlYAML.text(of: tree)
        self.omittedFields = leftOut
    }

    private static let bookkeeping = [
        "uid", "resourceVersion", "generation", "selfLink", "managedFields", "creationTimestamp", "deletionTimestamp",
        "deletionGracePeriodSeconds",
    ]

    /// The fields that the cluster fills in for this kind.
    private static func assigned(in object: KubernetesObject) -> [[String]] {
        var paths = [["status"], ["metadata", "ownerReferences"]]
        switch (object.apiVersion, object.kind) {
        case ("v1", "Service") where object["spec", "clusterIP"] != .string("None"):
            // Another Service may have the address by now.
            paths += [["spec", "clusterIP"], ["spec", "clusterIPs"]]
        case ("v1", "Pod"): paths += [["spec", "ephemeralContainers"]]
        case ("v1", "PersistentVolume"): paths += ["uid", "resourceVersion"].map { ["spec", "claimRef", $0] }
        case ("v1", "PersistentVolumeClaim"):
            paths += ["bind-completed", "bound-by-controller"].map {
                ["metadata", "annotations", "pv.kubernetes.io/\($0)"]
            }
        case ("batch/v1", "Job") where object["spec", "manualSelector"] != .bool(true):
            paths += [["spec", "selector"]]
            for label in ["controller-uid", "batch.kubernetes.io/controller-uid"] {
                paths += [["metadata", "labels", label], ["spec", "template", "metadata", "labels", label]]
            }
        default: break
        }
        return paths
    }

    private static let namedFieldLimit = 100

    private static func withoutNumberedFields(_ value: JSONValue, at path: [String], noting leftOut: inout [String])
        -> JSONValue
    {
        if let elements = value.elements {
            return .array(elements.map { withoutNumberedFields($0, at: path, noting: &leftOut) })
        }
        guard let members = value.members else { return value }
        var kept: [JSONValue.Member] = []
        for member in members {
            let inner = path + [member.name.clipped(to: 320)]
            if !member.name.hasPrefix(ObjectDecoder.unknownFieldPrefix) {
                let value = withoutNumberedFields(member.value, at: inner, noting: &leftOut)
                kept.append(JSONValue.Member(member.name, value))
            } else if leftOut.count <= namedFieldLimit {
                leftOut.append(leftOut.count < namedFieldLimit ? inner.joined(separator: ".") : "other unknown fields")
            }
        }
        return .object(kept)
    }
}
