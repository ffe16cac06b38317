// Write.swift: one change of one key, decoded, and the questions that the other files ask about it.
//
// RULES    The values of a Secret are never part of a story, because pictures and pages get passed around.
// READ NEXT  Writers.swift

import Bytes
import Identifiers
import JSON
import Kubernetes

/// A field that has changed. Its values are printable, and nil if it is missing.
struct Field {
    let path: String
    let old: String?
    let new: String?

    static let hidden = "(hidden)"
}

final class Write {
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
    let owner: KubernetesObject.Owner?
    /// What the value is, if it cannot be read.
    let unreadableValue: String?
    let isOfKubernetes: Bool
    private(set) var fields: [Field] = []

    var writer = Writer.unknown("")
    /// The earlier write whose watch event has probably led to this one. The list of all writes owns it.
    weak var trigger: Write?

    init(_ change: KeyHistory.Change) {
        (revision, key, previousRevision) = (change.revision, change.key.lossyText, change.previous?.revision)
        isDeletion = change.value == nil
        let (old, new) = (change.previous.map { StoredValue($0.value) }, change.value.map(StoredValue.init))
        let (value, object) = (new ?? old, (new ?? old)?.object)
        (before, after) = (old?.object?.tree, new?.object?.tree)
        // Such as /registry/secrets/default/db.
        let parts = key.split(separator: "/").map(String.init)
        let isInRegistry = parts.count > 2 && (parts[0] == "registry" || value?.summary != nil)
        isOfKubernetes = isInRegistry || object != nil
        kind = object?.kind ?? (isInRegistry ? parts[1] : "key")
        namespace = object?.namespace ?? (isInRegistry && parts.count > 3 ? parts[parts.count - 2] : "")
        name = object.flatMap { $0.name.isEmpty ? nil : $0.name } ?? (isInRegistry ? parts[parts.count - 1] : key)
        uid = object.flatMap { $0.uid.isEmpty ? nil : $0.uid } ?? key
        owner = object?.owners.first
        unreadableValue = object != nil ? nil : value?.summary ?? "with a value that is not an object"
        guard let old = old?.object, let new = new?.object else { return }
        fields = new.changes(since: old).filter { $0.path != "metadata.generation" }.prefix(200).map { change in
            let isSecret = kind == "Secret" && ["data", "metadata.annotations"].contains(where: change.path.hasPrefix)
            let text = { (value: JSONValue) in isSecret ? Field.hidden : String(value.oneLine.prefix(200)) }
            return Field(path: change.path, old: change.old.map(text), new: change.new.map(text))
        }
    }

    /// As `kubectl get -o yaml` would have shown it after this write, or before a deletion.
    var yaml: String? {
        guard let object = (isDeletion ? before : after).flatMap(KubernetesObject.init) else { return nil }
        let tree = object.shown(at: Revision(rawValue: Int64(isDeletion ? previousRevision ?? 0 : revision)))
        return KubectlYAML.text(of: kind == "Secret" ? Self.hidingValues(of: tree) : tree)
    }

    /// `kubectl apply` copies the values into an annotation.
    private static func hidingValues(of tree: JSONValue, isSecret: Bool = false) -> JSONValue {
        guard let members = tree.members else { return isSecret ? .string(Field.hidden) : tree }
        return .object(
            members.map { member in
                let isSecret = isSecret || ["data", "stringData", "annotations"].contains(member.name)
                return JSONValue.Member(member.name, hidingValues(of: member.value, isSecret: isSecret))
            })
    }

    var isReadable: Bool { unreadableValue == nil }
    var isCreation: Bool { !isDeletion && previousRevision == nil }
    var isWarning: Bool { after?["type"]?.string == "Warning" }
    var managers: [JSONValue] { after?["metadata"]?["managedFields"]?.elements ?? [] }
    var node: String? { after?["spec"]?["nodeName"]?.string }
    var isBinding: Bool { kind == "Pod" && fields.contains { $0.path == "spec.nodeName" && $0.old == nil } }
    var changesSpec: Bool { isCreation || fields.contains { $0.path.hasPrefix("spec") } }
    /// Whether only the status has changed. A controller may change its own annotations with it.
    var isReport: Bool {
        let others = fields.filter { !$0.path.hasPrefix("metadata.annotations") }
        return !others.isEmpty && others.allSatisfy { $0.path.hasPrefix("status") }
    }

    var wasTerminating: Bool { before?["metadata"]?["deletionTimestamp"] != nil }
    var isTerminating: Bool { after?["metadata"]?["deletionTimestamp"] != nil }
    var beginsDeletion: Bool { isTerminating && !wasTerminating }
    var endsGracePeriod: Bool {
        wasTerminating && fields.contains { $0.path == "metadata.deletionGracePeriodSeconds" && $0.new == "0" }
    }

    var removedFinalizer: String? {
        let (old, new) = (before?["metadata"]?["finalizers"], after?["metadata"]?["finalizers"]?.elements ?? [])
        return after == nil ? nil : old?.elements?.first { !new.contains($0) }?.string
    }

    /// Whether a pod has become ready, has stopped to be or has ended, or a status counts another number of such pods.
    var changesReadiness: Bool {
        guard kind == "Pod" else {
            let counts = ["ready", "numberReady", "available", "succeeded", "failed", "uncounted"]
            return fields.contains { field in counts.contains { field.path.hasPrefix("status." + $0) } }
        }
        let hasEnded = fields.contains { $0.path == "status.phase" && ["Succeeded", "Failed"].contains($0.new) }
        return hasEnded || (!isDeletion && Self.isReady(before) != Self.isReady(after))
    }

    static func isReady(_ pod: JSONValue?) -> Bool { condition("Ready", of: pod)?["status"]?.string == "True" }

    static func condition(_ type: String, of object: JSONValue?) -> JSONValue? {
        object?["status"]?["conditions"]?.elements?.first { $0["type"]?.string == type }
    }
}
