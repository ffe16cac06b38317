// WriteDescriptions.swift: describes a write to a Kubernetes object in terms that a kubectl user knows.
//
// Common changes get their own wording, such as "binds pod web-vznqd to node n1" or "scales Deployment web from 3 to
// 5". Anything else is described by listing the fields that changed, so custom resources need no code here.
//
// READ NEXT  Story.swift

import Drawing
import JSON
import Kubernetes

/// How many characters each part of a description may take, to keep the sentence short.
private enum LengthLimit {
    static let name = 60
    static let eventMessage = 120
    static let images = 50
    /// A longer field value is omitted rather than shortened.
    static let value = 30
    /// If the first two changes are longer than this together, we only list one.
    static let twoChanges = 70
}

extension Write {
    /// The object's kind and name, such as "pod web-vznqd" or "Deployment shop/web".
    var subject: String {
        let namespacePrefix = namespace.isEmpty || namespace == "default" ? "" : namespace + "/"
        let shownKind = kind == "Pod" ? "pod" : kind
        let shownName = Typography.shortened(namespacePrefix + name, limit: LengthLimit.name)
        return "\(shownKind) \(shownName)"
    }

    /// What the write did, as a phrase to follow the writer's name. The first description that applies wins.
    var action: String {
        if isDeletion { return "deletes \(subject)" }
        if let unreadableValue { return "\(isCreation ? "creates" : "changes") \(subject), \(unreadableValue)" }
        if kind == "Event" { return eventAction }
        if isCreation { return "creates \(subject)\(creationDetails)" }
        if beginsDeletion { return "marks \(subject) for deletion" }
        if endsGracePeriod { return "ends the grace period of \(subject)" }
        if isBinding, let node { return "binds \(subject) to node \(node)" }
        if let removedFinalizer { return "removes the finalizer \(removedFinalizer) from \(subject)" }
        if isStatusUpdate {
            if kind == "Pod", let podStatusAction { return podStatusAction }
            return "reports on \(subject): \(workloadStatus ?? summarize(fields))"
        }
        if let specAction { return specAction }
        return fields.isEmpty ? "stores \(subject) again" : "changes \(subject): \(summarize(fields))"
    }

    /// Describes a Kubernetes Event, which is a log message about another object.
    private var eventAction: String {
        let target = ["kind", "name"].compactMap { after?["involvedObject"]?[$0]?.string }.joined(separator: " ")
        let verb = isWarning ? "warns about" : "records an Event about"
        let message = Typography.shortened(after?["message"]?.string ?? "", limit: LengthLimit.eventMessage)
        return "\(verb) \(target): \(message)"
    }

    /// A suffix with the key facts about a new object, such as " with 3 replicas of nginx". May be empty.
    private var creationDetails: String {
        if kind == "Pod" { return node.map { " on node \($0)" } ?? ", without a node" }
        if kind == "ConfigMap", let data = after?["data"]?.members, !data.isEmpty {
            return ": " + summarize(data.map { ChangedField(path: "data." + $0.name, old: nil, new: $0.value.oneLine) })
        }
        guard let replicas = after?["spec"]?["replicas"]?.integer(Int.self) else { return "" }
        let imageSuffix = Self.images(in: after).map { " of \($0)" } ?? ""
        return " with \(Typography.pluralized(replicas, "replica"))\(imageSuffix)"
    }

    /// The container images in an object's pod template, or nil if it has none.
    private static func images(in object: JSONValue?) -> String? {
        let containers = object?["spec"]?["template"]?["spec"]?["containers"]?.elements ?? []
        let names = containers.compactMap { $0["image"]?.string }.joined(separator: ", ")
        return names.isEmpty ? nil : Typography.shortened(names, limit: LengthLimit.images)
    }

    /// Describes an image update or scaling. Nil for any other change.
    private var specAction: String? {
        if let old = Self.images(in: before), let new = Self.images(in: after), old != new {
            return "changes the image of \(subject) from \(old) to \(new)"
        }
        let specChanges = fields.filter { $0.path.hasPrefix("spec.") }
        guard specChanges.count == 1, specChanges[0].path == "spec.replicas" else { return nil }
        return "scales \(subject) from \(specChanges[0].old ?? "0") to \(specChanges[0].new ?? "0")"
    }

    /// Describes a pod that finished, changed readiness, can't be scheduled or is waiting. Nil otherwise.
    private var podStatusAction: String? {
        let status = after?["status"]
        let isNewPhase = status?["phase"] != before?["status"]?["phase"]
        if isNewPhase, let phase = status?["phase"]?.string, ["Succeeded", "Failed"].contains(phase) {
            return "reports that \(subject) has \(phase.lowercased())"
        }
        if changesReadiness { return "reports that \(subject) is \(Self.isReady(after) ? "ready" : "no longer ready")" }
        if Self.condition("PodScheduled", of: after)?["reason"]?.string == "Unschedulable" {
            return "finds no node for \(subject)"
        }

        let containers = status?["containerStatuses"]?.elements ?? []
        let waitingReasons = containers.compactMap { $0["state"]?["waiting"]?["reason"]?.string }
        return waitingReasons.first.map { "reports \($0) for \(subject)" }
    }

    /// For a workload with replicas, its new pod counts, or else the new version (generation) of the spec that its
    /// controller has seen. Nil if neither changed.
    private var workloadStatus: String? {
        guard WriteIndex.workloads.contains(kind), after?["spec"]?["replicas"] != nil else { return nil }

        let newCounts = ReplicaCounts(of: after, kind: kind)
        if newCounts != ReplicaCounts(of: before, kind: kind) { return newCounts.description }

        guard let generation = fields.first(where: { $0.path == "status.observedGeneration" })?.new else { return nil }
        return "it has seen generation \(generation)"
    }

    /// Lists the one or two most informative changes and counts the rest.
    private func summarize(_ fields: [ChangedField]) -> String {
        // Timestamps are only worth mentioning if nothing else changed.
        var relevant = fields.filter { !$0.path.hasSuffix("Time") }
        if relevant.isEmpty { relevant = fields }

        // A phrase like "Available is True" replaces the condition's raw fields, and any metadata changes.
        let conditions = changedConditions
        if !conditions.isEmpty { relevant.removeAll { $0.path.hasPrefix("status.conditions") || $0.isMetadata } }

        let metadataLast = relevant.filter { !$0.isMetadata } + relevant.filter(\.isMetadata)
        let phrases = conditions + metadataLast.map { $0.phrase(isStatusUpdate: isStatusUpdate) }
        let shownCount = phrases.prefix(2).joined().count > LengthLimit.twoChanges ? 1 : 2
        let summary = phrases.prefix(shownCount).joined(separator: ", ")
        return phrases.count > shownCount ? "\(summary), and \(phrases.count - shownCount) more" : summary
    }

    /// For a status update, a phrase for each condition that has a new value or a new reason.
    private var changedConditions: [String] {
        guard isStatusUpdate else { return [] }
        let oldConditions = before?["status"]?["conditions"]?.elements ?? []
        let oldByType = Dictionary(grouping: oldConditions) { $0["type"]?.string }

        var phrases: [String] = []
        for condition in after?["status"]?["conditions"]?.elements ?? [] {
            guard let type = condition["type"]?.string, let status = condition["status"]?.string else { continue }
            let previous = oldByType[type]?.first
            if previous?["status"] != condition["status"] {
                phrases.append("\(type) is \(status)")
            } else if previous?["reason"] != condition["reason"], let reason = condition["reason"]?.string {
                phrases.append(reason)
            }
        }
        return phrases
    }
}

/// The pod counts that `kubectl get` shows for a workload.
private struct ReplicaCounts: Equatable {
    let total: Int
    let ready: Int
    /// How many pods use the latest template. Nil unless a rolling update is in progress.
    let upToDate: Int?

    init(of object: JSONValue?, kind: String) {
        let count = { (name: String) in object?["status"]?[name]?.integer(Int.self) ?? 0 }
        total = count("replicas")
        ready = count("readyReplicas")
        let updated = count("updatedReplicas")
        let isUpdating = ["Deployment", "StatefulSet"].contains(kind) && updated != count("replicas")
        upToDate = isUpdating ? updated : nil
    }

    var description: String {
        var text = "\(Typography.pluralized(total, "pod")), \(ready) ready"
        if let upToDate { text += ", \(upToDate) up to date" }
        return text
    }
}

extension ChangedField {
    fileprivate var isMetadata: Bool { path.hasPrefix("metadata.") }

    /// Names the field, along with its values if they're short and not secret.
    fileprivate func phrase(isStatusUpdate: Bool) -> String {
        let shownPath = isStatusUpdate ? path.trimmingPrefix("status.") : path[...]
        let name = Typography.shortened(String(shownPath), limit: LengthLimit.name)
        guard let new else { return "no \(name)" }
        guard new.count <= LengthLimit.value, !isRedacted else { return name }
        guard let old, old.count <= LengthLimit.value else { return "\(name) = \(new)" }
        return "\(name) from \(old) to \(new)"
    }
}
