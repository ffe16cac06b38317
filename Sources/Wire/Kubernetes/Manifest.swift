// Manifest.swift: turns a stored object into a manifest that `kubectl apply` can recreate it from.
//
// A stored object contains more than its author wrote. The cluster has added its identity, its status, and references
// to other objects by `uid`. We strip those fields, because the API server rejects some of them in a new object and
// others do harm. For example, a Pod whose owner no longer exists would be garbage collected right away.
//
// READ NEXT  ServedVersion.swift

internal import JSON

package struct Manifest {
    package let yaml: String
    /// The paths of the fields we stripped, apart from routine metadata. After `maxListedUnknownFields` unknown fields,
    /// the rest are summed up as "other unknown fields".
    package let omittedFields: [String]

    /// Returns nil if the object's fields can't be named because its kind isn't in the type table.
    package init?(_ object: KubernetesObject) {
        var tree = object.tree
        var omitted = [String]()

        // A field that we only know by its protobuf number would mean nothing to the API server.
        if !object.unknownFieldNames.isEmpty {
            guard TypeTable.fields(ofKind: object.kind, apiVersion: object.apiVersion) != nil else { return nil }
            tree = Self.removingUnknownFields(tree, named: object.unknownFieldNames, at: [], recordingIn: &omitted)
        }

        // Drop routine metadata silently, but record the other fields we remove.
        for name in Self.serverMetadata { tree.set(["metadata", name], to: nil) }
        tree.set(["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"], to: nil)
        for path in Self.clusterAssignedPaths(in: object) where tree.field(at: path) != nil {
            tree.set(path, to: nil)
            omitted.append(path.joined(separator: "."))
        }

        // The API server adds these two finalizers while it's deleting an object, so a new one shouldn't have them.
        let finalizers = (object["metadata", "finalizers"]?.elements ?? [])
            .filter { $0 != .string("orphan") && $0 != .string("foregroundDeletion") }
        tree.set(["metadata", "finalizers"], to: finalizers.isEmpty ? nil : .array(finalizers))
        if tree["metadata"]?["annotations"] == .object([]) { tree.set(["metadata", "annotations"], to: nil) }

        yaml = KubectlYAML.text(of: tree)
        omittedFields = omitted
    }

    /// The metadata fields that the API server maintains for all kinds.
    private static let serverMetadata = [
        "uid", "resourceVersion", "generation", "selfLink", "managedFields", "creationTimestamp", "deletionTimestamp",
        "deletionGracePeriodSeconds",
    ]

    /// The paths of the fields that get filled in for this kind of object once it's in a cluster.
    private static func clusterAssignedPaths(in object: KubernetesObject) -> [[String]] {
        var paths = [["status"], ["metadata", "ownerReferences"]]
        switch (object.apiVersion, object.kind) {
        case ("v1", "Service") where object["spec", "clusterIP"] != .string("None"):
            // Another Service may have the IP address by now. "None" stays, since it requests a headless Service.
            paths += [["spec", "clusterIP"], ["spec", "clusterIPs"]]
        case ("v1", "Pod"):
            // Debug containers can only be added to an existing Pod.
            paths += [["spec", "ephemeralContainers"]]
        case ("v1", "PersistentVolume"):
            // Refer to the claim only by name, since a recreated claim gets a new UID.
            paths += ["uid", "resourceVersion"].map { ["spec", "claimRef", $0] }
        case ("v1", "PersistentVolumeClaim"):
            // A new claim has to be bound to its volume again.
            paths += ["bind-completed", "bound-by-controller"].map {
                ["metadata", "annotations", "pv.kubernetes.io/\($0)"]
            }
        case ("batch/v1", "Job") where object["spec", "manualSelector"] != .bool(true):
            // The generated selector and labels contain the old Job's UID.
            paths += [["spec", "selector"]]
            for label in ["controller-uid", "batch.kubernetes.io/controller-uid"] {
                paths += [["metadata", "labels", label], ["spec", "template", "metadata", "labels", label]]
            }
        default: break
        }
        return paths
    }

    private static let maxListedUnknownFields = 100
    /// Longer field names are truncated in `omittedFields`.
    private static let maxNameLength = 320

    /// Recursively removes the fields that aren't in the type table, and appends their paths to `omitted`.
    private static func removingUnknownFields(
        _ value: JSONValue, named names: Set<String>, at path: [String], recordingIn omitted: inout [String]
    ) -> JSONValue {
        if let elements = value.elements {
            return .array(elements.map { removingUnknownFields($0, named: names, at: path, recordingIn: &omitted) })
        }
        guard let members = value.members else { return value }
        var kept: [JSONValue.Member] = []
        for member in members {
            let memberPath = path + [member.name.clipped(to: maxNameLength)]
            if !names.contains(member.name) {
                let value = removingUnknownFields(member.value, named: names, at: memberPath, recordingIn: &omitted)
                kept.append(JSONValue.Member(member.name, value))
            } else if omitted.count < maxListedUnknownFields {
                omitted.append(memberPath.joined(separator: "."))
            } else if omitted.count == maxListedUnknownFields {
                omitted.append("other unknown fields")
            }
        }
        return .object(kept)
    }
}
