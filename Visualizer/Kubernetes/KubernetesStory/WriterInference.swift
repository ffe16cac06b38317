// WriterInference.swift: who made a write.
//
// etcd cannot tell, because its only client is the API server. But the API server keeps a list in each object,
// `managedFields`, which names the MANAGER of every field: the program that has set it last.
//
//     evidence                                          the writer is
//     a manager owns a field that has changed           recorded
//     that manager is kube-controller-manager           inferred: it has dozens of controllers, and the kind tells which
//     a pod gets its node                               inferred: the scheduler's binding leaves no entry
//     a deletion, or a write that only removes fields   inferred from the writes around it, or unknown
//     an encrypted value                                unknown
//
// A client chooses the name of its manager, so this is no audit log.
//
// READ NEXT  FieldManagerSearch.swift

import JSON
import Kubernetes

enum Certainty: String {
    case recorded, inferred, unknown
}

struct Writer {
    /// In the order of the lanes.
    enum Role: Comparable { case client, apiServer, controller, scheduler, kubelet }

    enum Program: Equatable {
        case kubectl
        /// Any other client, by the name of its manager.
        case client(String)
        case unknownClient
        case apiServer
        case controller(kind: String)
        /// One of kube-controller-manager's controllers, if we can't tell which.
        case controllerManager
        case garbageCollector
        case scheduler
        case kubelet
    }

    let program: Program
    var certainty = Certainty.inferred
    /// How we know, as a sentence.
    var reason: String

    /// The title of this writer's lane.
    var lane: String {
        switch program {
        case .kubectl: "kubectl"
        case .client(let manager): manager
        case .unknownClient: "unknown client"
        case .apiServer: "API server"
        case .controller(let kind): "\(kind) controller"
        case .controllerManager: "controller manager"
        case .garbageCollector: "garbage collector"
        case .scheduler: "scheduler"
        case .kubelet: "kubelet"
        }
    }

    var role: Role {
        switch program {
        case .kubectl, .client, .unknownClient: .client
        case .apiServer: .apiServer
        case .controller, .controllerManager, .garbageCollector: .controller
        case .scheduler: .scheduler
        case .kubelet: .kubelet
        }
    }

    /// Whether a person may have typed the command.
    var mayBePerson: Bool { program == .kubectl || program == .unknownClient }

    /// As the subject of a sentence.
    var name: String { certainty == .unknown ? "a client" : role == .client ? lane : "the \(lane)" }

    static func unknown(_ reason: String) -> Writer {
        Writer(program: .unknownClient, certainty: .unknown, reason: reason)
    }

    static func controller(_ kind: String, _ reason: String) -> Writer {
        Writer(program: .controller(kind: kind), reason: reason)
    }

    func inferred(_ reason: String) -> Writer {
        Writer(program: program, certainty: certainty == .unknown ? .unknown : .inferred, reason: reason)
    }
}

extension WriteIndex {
    func writer(of write: Write) -> Writer {
        if write.isDeletion || write.beginsDeletion || write.endsGracePeriod { return deleter(write) }
        guard write.isReadable else { return .unknown("The value cannot be read, so the writer is unknown.") }
        if write.isBinding {
            let reason = "A pod binding doesn't identify the writer, but binding is the scheduler's job."
            return Writer(program: .scheduler, reason: reason)
        }
        if let entry = FieldManagerSearch.entry(for: write) { return Self.writer(entry, of: write) }
        return Self.writerWithoutEntry(write) ?? .unknown("`managedFields` does not name the writer of this change.")
    }

    private static func writer(_ entry: JSONValue, of write: Write) -> Writer {
        let manager = entry["manager"]?.string?.clipped(to: 128) ?? "unnamed"
        let reason = "`managedFields` names \(manager)"
        func recorded(_ program: Writer.Program) -> Writer {
            Writer(program: program, certainty: .recorded, reason: reason + ".")
        }
        switch manager {
        case "kube-apiserver", "api-priority-and-fairness-config-producer-v1",
            "api-priority-and-fairness-config-consumer-v1":
            return recorded(.apiServer)
        case "kube-scheduler": return recorded(.scheduler)
        case "clusterrole-aggregation-controller": return recorded(.controller(kind: "ClusterRole"))
        case "kubelet": return recorded(.kubelet)
        case "kube-controller-manager":
            guard let kind = controller(of: write, subresource: entry["subresource"]?.string) else {
                return recorded(.controllerManager)
            }
            return .controller(kind, reason + ". The specific controller is inferred from the kind and the owner.")
        default: return recorded(manager.hasPrefix("kubectl") ? .kubectl : .client(manager))
        }
    }

    /// The kinds whose own controller creates other objects, and reports on them in the status.
    static let workloads: Set = [
        "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob", "ReplicationController",
    ]

    private static func controller(of write: Write, subresource: String?) -> String? {
        if ["Endpoints", "EndpointSlice", "Namespace", "ServiceAccount", "Node"].contains(write.kind) {
            return write.kind
        }
        if subresource == "status" { return workloads.contains(write.kind) ? write.kind : nil }
        return write.owner.flatMap { workloads.contains($0.kind) && subresource == nil ? $0.kind : nil }
    }

    /// A field that was removed has no manager, and neither has what the API server stores for itself.
    private static func writerWithoutEntry(_ write: Write) -> Writer? {
        if ["RangeAllocation", "IPAddress"].contains(write.kind) {
            return Writer(program: .apiServer, reason: "Only the API server assigns addresses.")
        }
        if write.kind == "ServiceAccount", write.name == "default", write.isCreation {
            return .controller(write.kind, "No field has a manager. This controller gives each namespace this account.")
        }
        let earlier = write.before?["metadata"]?["managedFields"]?.elements ?? []
        let finalizerOwners = write.removedFinalizer.map { name in
            earlier.filter { $0["fieldsV1"]?["f:metadata"]?["f:finalizers"]?["v:\"\(name)\""] != nil }
        }
        let candidates =
            finalizerOwners ?? earlier.filter { write.isStatusUpdate && $0["subresource"]?.string == "status" }
        if candidates.count == 1, case let writer = writer(candidates[0], of: write), writer.role != .client {
            return writer.inferred("A removed field has no manager. This one had set it.")
        }
        let isTaint = write.kind == "Node" && write.fields.allSatisfy { $0.path.hasPrefix("spec.taints") }
        let taints = write.before?["spec"]?["taints"]?.elements ?? []
        guard
            isTaint && taints.contains(where: { $0["key"]?.string?.hasPrefix("node.kubernetes.io/") == true })
                || write.kind == "Endpoints" && write.before != nil
                || write.kind == "Namespace" && write.wasTerminating
        else { return nil }
        return .controller(write.kind, "A removed field has no manager. Such changes are this controller's job.")
    }

    // MARK: Deletions

    /// A pod that runs is deleted in three writes: it is marked, the kubelet ends its grace period, and the key goes.
    private func deleter(_ write: Write) -> Writer {
        if write.wasTerminating { return finisher(write) }
        if let namespace = terminatingNamespace(of: write) {
            return .controller("Namespace", "Its namespace has been terminating since revision \(namespace.revision).")
        }
        if write.kind == "IPAddress" {
            return Writer(program: .apiServer, reason: "Only the API server assigns addresses.")
        }
        if write.kind == "Endpoints", let service = service(of: write), service.isDeletion {
            return service.writer.inferred("The request that deletes a Service also deletes its Endpoints.")
        }
        guard let owner = write.owner else { return .unknown("A deletion doesn't identify the writer.") }
        if let last = writes(of: owner.uid).last, last.isDeletion || last.isTerminating {
            return Writer(program: .garbageCollector, reason: "Its owner was deleted earlier.")
        }
        if let event = deletionEvent(for: write) {
            return .controller(owner.kind, "The Event at revision \(event.revision) says that it deleted this pod.")
        }
        return .unknown("A deletion doesn't identify the writer.")
    }

    private func finisher(_ write: Write) -> Writer {
        let finalizers = write.before?["metadata"]?["finalizers"]?.elements ?? []
        if write.kind == "Namespace" { return .controller("Namespace", "This controller empties a namespace.") }
        if write.isDeletion, !finalizers.isEmpty {
            return finalizers.allSatisfy { $0.string == "foregroundDeletion" || $0.string == "orphan" }
                ? Writer(program: .garbageCollector, reason: "The object waited for its finalizer.")
                : .unknown("Removing the last finalizer deletes an object without identifying the writer.")
        }
        if write.endsGracePeriod, write.node != nil {
            let reason =
                "A deletion doesn't identify the writer. The kubelet confirms it when the containers have stopped."
            return Writer(program: .kubelet, reason: reason)
        }
        let earlier = writes(of: write.uid).last { $0.beginsDeletion || $0.endsGracePeriod }
        return earlier?.writer.inferred("One request ends the grace period and deletes the key.")
            ?? .unknown("A deletion doesn't identify the writer.")
    }
}
