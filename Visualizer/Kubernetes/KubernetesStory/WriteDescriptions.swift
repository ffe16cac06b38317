// WriteDescriptions.swift: what a write did, in the words of a user of kubectl.
//
// A few changes have a verb of their own: a pod is put on a node, a Deployment is scaled. Any other change of any kind
// of object is described by its fields, so a custom resource needs no code here.
//
// READ NEXT  Story.swift

import Diagrams
import JSON
import Kubernetes

extension Write {
    /// Such as "pod web-vznqd" or "Deployment shop/web".
    var subject: String {
        let location = namespace.isEmpty || namespace == "default" ? "" : namespace + "/"
        return "\(kind == "Pod" ? "pod" : kind) \(Typography.shortened(location + name, limit: 60))"
    }

    /// The sentence without its writer.
    var action: String {
        if isDeletion { return "deletes \(subject)" }
        if let unreadableValue { return "\(isCreation ? "creates" : "changes") \(subject), \(unreadableValue)" }
        if kind == "Event" { return eventDeed }
        if isCreation { return "creates \(subject)\(contents)" }
        if beginsDeletion { return "marks \(subject) for deletion" }
        if endsGracePeriod { return "ends the grace period of \(subject)" }
        if isBinding, let node { return "binds \(subject) to node \(node)" }
        if let removedFinalizer { return "removes the finalizer \(removedFinalizer) from \(subject)" }
        if isStatusUpdate {
            return (kind == "Pod" ? podReport : nil) ?? "reports on \(subject): \(counts ?? list(fields))"
        }
        return specDeed ?? (fields.isEmpty ? "stores \(subject) again" : "changes \(subject): \(list(fields))")
    }

    private var eventDeed: String {
        let about = ["kind", "name"].compactMap { after?["involvedObject"]?[$0]?.string }.joined(separator: " ")
        let verb = isWarning ? "warns about" : "records an Event about"
        return "\(verb) \(about): \(Typography.shortened(after?["message"]?.string ?? "", limit: 120))"
    }

    private var contents: String {
        if kind == "Pod" { return node.map { " on node \($0)" } ?? ", without a node" }
        if kind == "ConfigMap", let data = after?["data"]?.members, !data.isEmpty {
            return ": " + list(data.map { ChangedField(path: "data." + $0.name, old: nil, new: $0.value.oneLine) })
        }
        guard let replicas = after?["spec"]?["replicas"]?.integer(Int.self) else { return "" }
        return " with \(Typography.pluralized(replicas, "replica"))"
            + (Self.images(in: after).map { " of \($0)" } ?? "")
    }

    private static func images(in object: JSONValue?) -> String? {
        let containers = object?["spec"]?["template"]?["spec"]?["containers"]?.elements ?? []
        let names = containers.compactMap { $0["image"]?.string }.joined(separator: ", ")
        return names.isEmpty ? nil : Typography.shortened(names, limit: 50)
    }

    private var specDeed: String? {
        if let old = Self.images(in: before), let new = Self.images(in: after), old != new {
            return "changes the image of \(subject) from \(old) to \(new)"
        }
        let spec = fields.filter { $0.path.hasPrefix("spec.") }
        guard spec.count == 1, spec[0].path == "spec.replicas" else { return nil }
        return "scales \(subject) from \(spec[0].old ?? "0") to \(spec[0].new ?? "0")"
    }

    private var podReport: String? {
        let status = after?["status"]
        let isNewPhase = status?["phase"] != before?["status"]?["phase"]
        if isNewPhase, let phase = status?["phase"]?.string, ["Succeeded", "Failed"].contains(phase) {
            return "reports that \(subject) has \(phase.lowercased())"
        }
        if changesReadiness { return "reports that \(subject) is \(Self.isReady(after) ? "ready" : "no longer ready")" }
        if Self.condition("PodScheduled", of: after)?["reason"]?.string == "Unschedulable" {
            return "finds no node for \(subject)"
        }
        let waiting = status?["containerStatuses"]?.elements?.compactMap { $0["state"]?["waiting"]?["reason"]?.string }
        return waiting?.first.map { "reports \($0) for \(subject)" }
    }

    /// The numbers that `kubectl get` shows, if one of them has changed. Otherwise, what else the controller has noted.
    private var counts: String? {
        func counts(in object: JSONValue?) -> String {
            let count = { (name: String) in object?["status"]?[name]?.integer(Int.self) ?? 0 }
            let updated = count("updatedReplicas")
            let isUpdating = ["Deployment", "StatefulSet"].contains(kind) && updated != count("replicas")
            return Typography.pluralized(count("replicas"), "pod") + ", \(count("readyReplicas")) ready"
                + (isUpdating ? ", \(updated) up to date" : "")
        }
        guard WriteIndex.workloads.contains(kind), after?["spec"]?["replicas"] != nil else { return nil }
        if counts(in: before) != counts(in: after) { return counts(in: after) }
        if let seen = fields.first(where: { $0.path == "status.observedGeneration" })?.new {
            return "it has seen generation \(seen)"
        }
        return nil
    }

    /// The first two changes. The spec and the data say more than the metadata, and conditions more than their times.
    private func list(_ fields: [ChangedField]) -> String {
        let earlier = Dictionary(
            (before?["status"]?["conditions"]?.elements ?? []).map {
                ($0["type"]?.string, ($0["status"], $0["reason"]))
            }
        ) { first, _ in first }
        let conditions = (after?["status"]?["conditions"]?.elements ?? []).compactMap { new -> String? in
            guard isStatusUpdate, let type = new["type"]?.string, let holds = new["status"]?.string else { return nil }
            let (status, reason) = earlier[type] ?? (nil, nil)
            if status != new["status"] { return "\(type) is \(holds)" }
            return reason == new["reason"] ? nil : new["reason"]?.string
        }
        let news = fields.filter { !$0.path.hasSuffix("Time") }
        let others = (news.isEmpty ? fields : news).filter {
            conditions.isEmpty || !($0.path.hasPrefix("status.conditions") || $0.path.hasPrefix("metadata."))
        }
        let ordered =
            others.filter { !$0.path.hasPrefix("metadata.") } + others.filter { $0.path.hasPrefix("metadata.") }
        let all = conditions + ordered.map { $0.phrase(isReport: isStatusUpdate) }
        let shown = all.prefix(2).joined().count > 70 ? 1 : 2
        return all.prefix(shown).joined(separator: ", ") + (all.count > shown ? ", and \(all.count - shown) more" : "")
    }
}

extension ChangedField {
    fileprivate func phrase(isReport: Bool) -> String {
        let name = Typography.shortened(String(isReport ? path.trimmingPrefix("status.") : path[...]), limit: 60)
        guard let new else { return "no \(name)" }
        guard new.count <= 30, new != Self.hidden else { return name }
        guard let old, old.count <= 30 else { return "\(name) = \(new)" }
        return "\(name) from \(old) to \(new)"
    }
}
