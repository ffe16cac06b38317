// Write.swift: one change of one key, decoded, and the questions that the other files ask about it.
//
// RULES    The values of a Secret are never part of a story, because diagrams and pages get passed around.
// COST     Names and values are clipped here, so that no later code meets a long one. Hundreds of later writes can ask the
//          same question about a write, which is why the answers that search its object are kept.
// READ NEXT  WriterInference.swift

import Bytes
import Identifiers
import JSON
import Kubernetes

/// A field that has changed. Its values are printable, and nil if it is missing.
struct ChangedField {
    let path: String
    let old: String?
    let new: String?

    static let hidden = "(hidden)"
}

final class Write {
    struct Owner {
        let kind: String
        let name: String
        let uid: String
    }

    /// Longer than any key or name of Kubernetes.
    private static let nameLimit = 600

    let revision: Int
    let key: String
    let previousRevision: Int?
    let isDeletion: Bool
    /// The object before and after the write. Nil if it is missing or cannot be read.
    let before: JSONValue?
    let after: JSONValue?
    let kind: String
    let namespace: String
    let name: String
    /// For a value that cannot be read, its key.
    let uid: String
    let owner: Owner?
    /// What the value is, if it cannot be read.
    let unreadableValue: String?
    let isKubernetesData: Bool
    private(set) var fields: [ChangedField] = []
    /// What it costs to keep this write, in the unit of `KubernetesObject.size`.
    private(set) var size: Int
    /// The object after the write, or before a deletion.
    private let object: KubernetesObject?

    var writer = Writer.unknown("")
    /// The earlier write whose watch event has probably led to this one. The list of all writes owns it.
    weak var trigger: Write?

    init(_ change: KeyHistory.Change) {
        revision = change.revision
        key = change.key.lossyText.clipped(to: Self.nameLimit)
        previousRevision = change.previous?.revision
        isDeletion = change.value == nil
        let old = change.previous.map { StoredValue($0.value) }
        let new = change.value.map(StoredValue.init)
        let value = new ?? old
        let object = value?.object
        self.object = object
        before = old?.object?.tree
        after = new?.object?.tree
        size = (old?.object?.size ?? 0) + (new?.object?.size ?? 0)
        // Such as /registry/secrets/default/db.
        let parts = key.split(separator: "/").map(String.init)
        let isInRegistry = parts.count > 2 && (parts[0] == "registry" || value?.summary != nil)
        isKubernetesData = isInRegistry || object != nil
        let clipped = { (name: String) in name.clipped(to: Self.nameLimit) }
        kind = (object?.kind ?? (isInRegistry ? parts[1] : "key")).clipped(to: 80)
        namespace = clipped(object?.namespace ?? (isInRegistry && parts.count > 3 ? parts[parts.count - 2] : ""))
        name =
            object.flatMap { $0.name.isEmpty ? nil : clipped($0.name) } ?? (isInRegistry ? parts[parts.count - 1] : key)
        uid = object.flatMap { $0.uid.isEmpty ? nil : clipped($0.uid) } ?? key
        owner = object?.owners.first.map { Owner(kind: clipped($0.kind), name: clipped($0.name), uid: clipped($0.uid)) }
        unreadableValue = object != nil ? nil : value?.summary ?? "with a value that is not an object"
        guard let old = old?.object, let new = new?.object else { return }
        fields = new.changes(since: old, limit: 200).first.filter { $0.path != "metadata.generation" }.map { change in
            let isSecret = kind == "Secret" && ["data", "metadata.annotations"].contains(where: change.path.hasPrefix)
            let text = { (value: JSONValue) in isSecret ? ChangedField.hidden : value.oneLine.clipped(to: 200) }
            return ChangedField(
                path: change.path.clipped(to: 400), old: change.old.map(text), new: change.new.map(text))
        }
        size += fields.reduce(0) { $0 + $1.path.utf8.count }
    }

    /// As `kubectl get -o yaml` would have shown it after this write, or before a deletion.
    var yaml: String? {
        guard let object else { return nil }
        let tree = object.shown(at: Revision(rawValue: Int64(isDeletion ? previousRevision ?? 0 : revision)))
        return KubectlYAML.text(of: kind == "Secret" ? Self.hidingValues(of: tree) : tree)
    }

    /// `kubectl apply` copies the values into an annotation.
    private static func hidingValues(of tree: JSONValue, isSecret: Bool = false) -> JSONValue {
        guard let members = tree.members else { return isSecret ? .string(ChangedField.hidden) : tree }
        return .object(
            members.map { member in
                let isSecret = isSecret || ["data", "stringData", "annotations"].contains(member.name)
                return JSONValue.Member(member.name, hidingValues(of: member.value, isSecret: isSecret))
            })
    }

    var isReadable: Bool { unreadableValue == nil }
    var isCreation: Bool { !isDeletion && previousRevision == nil }
    var isWarning: Bool { after?["type"]?.string == "Warning" }
    var managedFields: [JSONValue] { after?["metadata"]?["managedFields"]?.elements ?? [] }
    var node: String? { after?["spec"]?["nodeName"]?.string }
    var isBinding: Bool { kind == "Pod" && fields.contains { $0.path == "spec.nodeName" && $0.old == nil } }
    lazy var changesSpec = isCreation || fields.contains { $0.path.hasPrefix("spec") }
    /// Whether only the status has changed. A controller may change its own annotations with it.
    var isStatusUpdate: Bool {
        let others = fields.filter { !$0.path.hasPrefix("metadata.annotations") }
        return !others.isEmpty && others.allSatisfy { $0.path.hasPrefix("status") }
    }

    lazy var wasTerminating = before?["metadata"]?["deletionTimestamp"] != nil
    lazy var isTerminating = after?["metadata"]?["deletionTimestamp"] != nil
    var beginsDeletion: Bool { isTerminating && !wasTerminating }
    var endsGracePeriod: Bool {
        wasTerminating && fields.contains { $0.path == "metadata.deletionGracePeriodSeconds" && $0.new == "0" }
    }

    var removedFinalizer: String? {
        let old = before?["metadata"]?["finalizers"]
        let new = Set(after?["metadata"]?["finalizers"]?.elements ?? [])
        return after == nil ? nil : old?.elements?.first { !new.contains($0) }?.string?.clipped(to: 320)
    }

    lazy var podCounts = (before: PodCounts(before), after: PodCounts(after))
    /// The words of an Event's message.
    lazy var messageWords = Set((after?["message"]?.string ?? "").clipped(to: 2000).split(separator: " "))

    /// Whether a pod has become ready, has stopped to be or has ended, or a status counts another number of such pods.
    lazy var changesReadiness: Bool = {
        guard kind == "Pod" else {
            let counts = ["ready", "numberReady", "available", "succeeded", "failed", "uncounted"]
            return fields.contains { field in counts.contains { field.path.hasPrefix("status." + $0) } }
        }
        let hasEnded = fields.contains { $0.path == "status.phase" && ["Succeeded", "Failed"].contains($0.new) }
        return hasEnded || (!isDeletion && Self.isReady(before) != Self.isReady(after))
    }()

    static func isReady(_ pod: JSONValue?) -> Bool { condition("Ready", of: pod)?["status"]?.string == "True" }

    static func condition(_ type: String, of object: JSONValue?) -> JSONValue? {
        object?["status"]?["conditions"]?.elements?.first { $0["type"]?.string == type }
    }
}
