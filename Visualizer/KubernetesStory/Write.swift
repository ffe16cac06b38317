// Write.swift: one change to an etcd key, decoded as a Kubernetes object.
//
// etcd only sees bytes. `Write` decodes the values before and after a change, works out which fields differ, and
// answers the questions that the rest of the module asks, such as whether the write assigned a pod to a node.
//
// Most objects have three parts: metadata, a spec (the desired state) and a status (the observed state). If we can't
// decode a value, for example because it's encrypted, we take its kind and name from the key.
//
// RULES    A Secret's values never appear in a story, because diagrams and pages get passed around.
// COST     Names and values are clipped here, so later code doesn't have to deal with long ones. Hundreds of later
//          writes can ask about the same write, so those answers are cached in lazy properties.
// READ NEXT  Writer.swift

import Bytes
import Identifiers
import JSON
import Kubernetes

/// A field that a write changed, with its values formatted for display. A value is nil if the field was absent.
struct ChangedField {
    /// For example, "spec.replicas".
    let path: String
    let old: String?
    let new: String?
    /// Whether the values are secret and have been replaced by `placeholder`.
    var isRedacted = false

    static let placeholder = "(hidden)"
}

/// A put or deletion of one Kubernetes object.
final class Write {
    /// The object that another one belongs to, such as a pod's ReplicaSet.
    struct Owner {
        let kind: String
        let name: String
        let uid: String
    }

    /// The lengths to which we clip strings from the store.
    private enum LengthLimit {
        /// Longer than any key or name that Kubernetes uses.
        static let name = 600
        static let kind = 80
        static let fieldPath = 400
        static let fieldValue = 200
        static let finalizer = 320
        static let message = 2000
    }

    /// What an etcd key such as /registry/secrets/default/db says about its object.
    private struct KeyParts {
        let isInRegistry: Bool
        var kind = "key"
        var namespace = ""
        var name: String

        init(key: String, value: StoredValue?) {
            // The prefix is configurable, so we accept any other if the value looks like it came from Kubernetes.
            let parts = key.split(separator: "/").map(String.init)
            isInRegistry = parts.count > 2 && (parts[0] == "registry" || value?.summary != nil)
            name = key
            guard isInRegistry else { return }

            kind = parts[1]
            name = parts[parts.count - 1]
            if parts.count > 3 { namespace = parts[parts.count - 2] }
        }
    }

    private static let changedFieldLimit = 200

    let revision: Int
    let key: String
    /// The revision of the value that was replaced, or nil if the key didn't exist.
    let previousRevision: Int?
    let isDeletion: Bool
    /// The object before and after the write. Nil if it is missing or cannot be read.
    let before: JSONValue?
    let after: JSONValue?
    let kind: String
    let namespace: String
    let name: String
    /// The object's unique ID, or its key if the ID is unknown.
    let uid: String
    let owner: Owner?
    /// A description of a value that we couldn't decode. Nil if we could.
    let unreadableValue: String?
    let isKubernetesData: Bool
    /// The fields that changed, up to `changedFieldLimit`. Empty unless we have the object both before and after.
    private(set) var fields: [ChangedField] = []
    /// An estimate of the memory this write takes, in the units of `KubernetesObject.size`.
    private(set) var size: Int
    /// The object after the write, or before a deletion.
    private let object: KubernetesObject?

    /// Who made the write. `WriteIndex.attribute` fills in this and `trigger`.
    var writer = Writer.unknown(.notExamined)
    /// The earlier write that the writer was probably reacting to. `Story` keeps it alive.
    weak var trigger: Write?

    init(_ change: KeyHistory.Change) {
        revision = change.revision
        key = change.key.lossyText.clipped(to: LengthLimit.name)
        previousRevision = change.previous?.revision
        isDeletion = change.value == nil

        let oldValue = change.previous.map { StoredValue($0.value) }
        let newValue = change.value.map(StoredValue.init)
        let value = newValue ?? oldValue
        object = value?.object
        before = oldValue?.object?.tree
        after = newValue?.object?.tree
        size = (oldValue?.object?.size ?? 0) + (newValue?.object?.size ?? 0)

        // Identify the object by its own metadata if we can, and otherwise by its key.
        let keyParts = KeyParts(key: key, value: value)
        let clip = { (name: String) in name.clipped(to: LengthLimit.name) }
        isKubernetesData = keyParts.isInRegistry || value?.object != nil
        if let object {
            kind = object.kind.clipped(to: LengthLimit.kind)
            namespace = clip(object.namespace)
            name = object.name.isEmpty ? keyParts.name : clip(object.name)
            uid = object.uid.isEmpty ? key : clip(object.uid)
            owner = object.owners.first.map { Owner(kind: clip($0.kind), name: clip($0.name), uid: clip($0.uid)) }
            unreadableValue = nil
        } else {
            kind = keyParts.kind.clipped(to: LengthLimit.kind)
            namespace = clip(keyParts.namespace)
            name = keyParts.name
            uid = key
            owner = nil
            unreadableValue = value?.summary ?? "with a value that is not an object"
        }

        guard let oldObject = oldValue?.object, let newObject = newValue?.object else { return }
        fields = changedFields(from: oldObject, to: newObject)
        size += fields.reduce(0) { $0 + $1.path.utf8.count }
    }

    private func changedFields(from old: KubernetesObject, to new: KubernetesObject) -> [ChangedField] {
        let changes = new.changes(since: old, limit: Self.changedFieldLimit).first

        // The API server increments the generation whenever the spec changes, so it tells the reader nothing new.
        return changes.filter { $0.path != "metadata.generation" }.map { change in
            let isSecret = kind == "Secret" && ["data", "metadata.annotations"].contains(where: change.path.hasPrefix)
            let format = { (value: JSONValue) in
                isSecret ? ChangedField.placeholder : value.oneLine.clipped(to: LengthLimit.fieldValue)
            }
            return ChangedField(
                path: change.path.clipped(to: LengthLimit.fieldPath), old: change.old.map(format),
                new: change.new.map(format), isRedacted: isSecret)
        }
    }

    // MARK: - YAML

    /// The object as `kubectl get -o yaml` would have shown it after this write, or before a deletion.
    var yaml: String? {
        guard let object else { return nil }
        let resourceVersion = isDeletion ? (previousRevision ?? 0) : revision
        let tree = object.shown(at: Revision(rawValue: Int64(resourceVersion)))
        return KubectlYAML.text(of: kind == "Secret" ? Self.redacted(tree) : tree)
    }

    /// Hides a Secret's values. That includes its annotations, because `kubectl apply` copies the values into one.
    private static func redacted(_ tree: JSONValue, isSecret: Bool = false) -> JSONValue {
        guard let members = tree.members else { return isSecret ? .string(ChangedField.placeholder) : tree }
        return .object(
            members.map { member in
                let isSecret = isSecret || ["data", "stringData", "annotations"].contains(member.name)
                return JSONValue.Member(member.name, redacted(member.value, isSecret: isSecret))
            })
    }

    // MARK: - What kind of write is it?

    var isReadable: Bool { unreadableValue == nil }
    var isCreation: Bool { !isDeletion && previousRevision == nil }
    lazy var changesSpec = isCreation || fields.contains { $0.path.hasPrefix("spec") }

    /// Whether only the status changed. We ignore annotations, since a controller may update its own at the same time.
    var isStatusUpdate: Bool {
        let relevant = fields.filter { !$0.path.hasPrefix("metadata.annotations") }
        return !relevant.isEmpty && relevant.allSatisfy { $0.path.hasPrefix("status") }
    }

    /// The API server's record of which client set which fields (FieldOwnerSearch.swift).
    var managedFields: [JSONValue] { after?["metadata"]?["managedFields"]?.elements ?? [] }

    // MARK: - Kubernetes Events

    var isWarning: Bool { after?["type"]?.string == "Warning" }
    lazy var messageWords = Set(
        (after?["message"]?.string ?? "").clipped(to: LengthLimit.message).split(separator: " "))

    // MARK: - Deletion

    /// An object is terminating once it's marked for deletion. Its key remains until its grace period has ended and its
    /// finalizers, which stand for pending cleanup tasks, have been removed.
    lazy var wasTerminating = before?["metadata"]?["deletionTimestamp"] != nil
    lazy var isTerminating = after?["metadata"]?["deletionTimestamp"] != nil
    var beginsDeletion: Bool { isTerminating && !wasTerminating }
    var endsGracePeriod: Bool {
        wasTerminating && fields.contains { $0.path == "metadata.deletionGracePeriodSeconds" && $0.new == "0" }
    }

    /// The first finalizer that this write removed from an object that still exists.
    var removedFinalizer: String? {
        guard let after else { return nil }
        let previous = before?["metadata"]?["finalizers"]?.elements ?? []
        let remaining = Set(after["metadata"]?["finalizers"]?.elements ?? [])
        let removed = previous.first { !remaining.contains($0) }
        return removed?.string?.clipped(to: LengthLimit.finalizer)
    }

    // MARK: - Pods

    /// The node that the pod is assigned to, if any.
    var node: String? { after?["spec"]?["nodeName"]?.string }

    /// Whether this write assigns an existing pod to a node.
    var isBinding: Bool { kind == "Pod" && fields.contains { $0.path == "spec.nodeName" && $0.old == nil } }

    lazy var podCountsBefore = PodCounts(before)
    lazy var podCountsAfter = PodCounts(after)

    /// For a pod, whether it became ready, stopped being ready or finished. For any other object, whether its status
    /// reports a different number of such pods.
    lazy var changesReadiness: Bool = {
        guard kind == "Pod" else {
            let counters = ["ready", "numberReady", "available", "succeeded", "failed", "uncounted"]
            return fields.contains { field in counters.contains { field.path.hasPrefix("status." + $0) } }
        }
        let hasFinished = fields.contains { $0.path == "status.phase" && ["Succeeded", "Failed"].contains($0.new) }
        return hasFinished || (!isDeletion && Self.isReady(before) != Self.isReady(after))
    }()

    static func isReady(_ pod: JSONValue?) -> Bool { condition("Ready", of: pod)?["status"]?.string == "True" }

    /// Looks up one of the named true-or-false conditions in an object's status.
    static func condition(_ type: String, of object: JSONValue?) -> JSONValue? {
        object?["status"]?["conditions"]?.elements?.first { $0["type"]?.string == type }
    }
}
