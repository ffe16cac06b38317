// WriterInference.swift: works out which Kubernetes component made a write.
//
// etcd can't tell us, because its only client is the API server. But the API server keeps a list in each object,
// `managedFields`, which names every field's manager: the program that last set it. Where that doesn't help, we rely on
// what each component is known to do.
//
//     evidence                                          the writer is
//     a manager owns a field that changed               recorded
//     that manager is kube-controller-manager           inferred: the object's kind tells us which of its controllers
//     a pod is assigned to a node                       inferred: the scheduler's binding leaves no entry
//     a deletion, or a write that only removes fields   inferred from the surrounding writes, or unknown
//     an encrypted value                                unknown
//
// Clients choose their own manager names, so the result is no substitute for an audit log.
//
// READ NEXT  FieldOwnerSearch.swift

import JSON
import Kubernetes

extension WriteIndex {
    /// The kinds whose own controller creates other objects, and reports on them in the status.
    static let workloads: Set = [
        "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob", "ReplicationController",
    ]

    private static let managerNameLimit = 128

    /// Identifies the writer of `write`. The index must contain the writes before it.
    func writer(of write: Write) -> Writer {
        if write.isDeletion || write.beginsDeletion || write.endsGracePeriod { return writerOfDeletion(write) }
        guard write.isReadable else { return .unknown(.unreadableValue) }
        if write.isBinding { return Writer(program: .scheduler, evidence: .podBinding) }
        if let entry = FieldOwnerSearch.entry(for: write) { return Self.writer(namedIn: entry, of: write) }
        return Self.writerWithoutEntry(write) ?? .unknown(.noFieldManager)
    }

    /// Maps a `managedFields` entry to the component that uses its manager name.
    private static func writer(namedIn entry: JSONValue, of write: Write) -> Writer {
        let manager = entry["manager"]?.string?.clipped(to: Self.managerNameLimit) ?? "unnamed"
        func recorded(_ program: Writer.Program) -> Writer {
            Writer(program: program, certainty: .recorded, evidence: .fieldManager(name: manager))
        }

        switch manager {
        case "kube-apiserver", "api-priority-and-fairness-config-producer-v1",
            "api-priority-and-fairness-config-consumer-v1":
            return recorded(.apiServer)
        case "kube-scheduler": return recorded(.scheduler)
        case "clusterrole-aggregation-controller": return recorded(.controller(kind: "ClusterRole"))
        case "kubelet": return recorded(.kubelet)
        case "kube-controller-manager":
            guard let kind = controllerKind(for: write, subresource: entry["subresource"]?.string) else {
                return recorded(.controllerManager)
            }
            return .controller(kind, .controllerManagerAndKind)
        default: return recorded(manager.hasPrefix("kubectl") ? .kubectl : .client(manager))
        }
    }

    /// Guesses which of kube-controller-manager's dozens of controllers made a write. Returns the kind of object that
    /// the controller is named after, or nil if we can't tell.
    private static func controllerKind(for write: Write, subresource: String?) -> String? {
        // Each of these kinds has a controller that maintains it.
        if ["Endpoints", "EndpointSlice", "Namespace", "ServiceAccount", "Node"].contains(write.kind) {
            return write.kind
        }

        // A workload's status comes from its own controller, while the object itself is written by its owner's.
        if subresource == "status" { return workloads.contains(write.kind) ? write.kind : nil }
        guard subresource == nil, let owner = write.owner, workloads.contains(owner.kind) else { return nil }
        return owner.kind
    }

    /// Handles the writes that leave nothing in `managedFields`: those that only remove fields or set none, and the API
    /// server's internal records. Returns nil if no rule applies.
    private static func writerWithoutEntry(_ write: Write) -> Writer? {
        if ["RangeAllocation", "IPAddress"].contains(write.kind) {
            return Writer(program: .apiServer, evidence: .addressAllocation)
        }
        if write.kind == "ServiceAccount", write.name == "default", write.isCreation {
            return .controller(write.kind, .defaultServiceAccount)
        }

        // A Kubernetes component usually removes its own fields. We don't assume the same of other clients.
        let candidates = previousManagers(of: write)
        if candidates.count == 1 {
            let previousWriter = writer(namedIn: candidates[0], of: write)
            if previousWriter.role != .client { return previousWriter.inferred(.previousFieldManager) }
        }
        return isRoutineRemoval(write) ? .controller(write.kind, .routineFieldRemoval) : nil
    }

    /// The old `managedFields` entries for the finalizer that a write removed, or else for the status that it updated.
    private static func previousManagers(of write: Write) -> [JSONValue] {
        let entries = write.before?["metadata"]?["managedFields"]?.elements ?? []
        if let finalizer = write.removedFinalizer {
            return entries.filter { $0["fieldsV1"]?["f:metadata"]?["f:finalizers"]?["v:\"\(finalizer)\""] != nil }
        }
        guard write.isStatusUpdate else { return [] }
        return entries.filter { $0["subresource"]?.string == "status" }
    }

    /// Whether the controller for this kind of object normally removes fields in this situation.
    private static func isRoutineRemoval(_ write: Write) -> Bool {
        switch write.kind {
        case "Node":
            // A taint keeps pods off a node. The controller lifts the built-in ones, such as "not-ready".
            let onlyChangesTaints = write.fields.allSatisfy { $0.path.hasPrefix("spec.taints") }
            let oldTaints = write.before?["spec"]?["taints"]?.elements ?? []
            return onlyChangesTaints
                && oldTaints.contains { $0["key"]?.string?.hasPrefix("node.kubernetes.io/") == true }
        case "Endpoints": return write.before != nil
        case "Namespace": return write.wasTerminating
        default: return false
        }
    }

    // MARK: Deletions

    /// Identifies the writer of any stage of a deletion. Deleting a running pod takes three writes: one marks it as
    /// terminating, the kubelet ends its grace period, and then the key is removed.
    private func writerOfDeletion(_ write: Write) -> Writer {
        if write.wasTerminating { return writerCompletingDeletion(write) }

        // Some deletions are a side effect of deleting something else.
        if let namespace = terminatingNamespace(of: write) {
            return .controller("Namespace", .terminatingNamespace(revision: namespace.revision))
        }
        if write.kind == "IPAddress" {
            return Writer(program: .apiServer, evidence: .addressAllocation)
        }
        if write.kind == "Endpoints", let service = service(of: write), service.isDeletion {
            return service.writer.inferred(.deletedService)
        }

        // The garbage collector deletes objects whose owner is gone. If the owner is still there, its controller may
        // have deleted the object, but so may a user. We only name the controller if it reported the deletion.
        guard let owner = write.owner else { return .unknown(.anonymousDeletion) }
        if let ownerWrite = writes(of: owner.uid).last, ownerWrite.isDeletion || ownerWrite.isTerminating {
            return Writer(program: .garbageCollector, evidence: .deletedOwner)
        }
        if let event = deletionEvent(for: write) {
            return .controller(owner.kind, .deletionEvent(revision: event.revision))
        }
        return .unknown(.anonymousDeletion)
    }

    /// Identifies who continued the deletion of an object that was already terminating.
    private func writerCompletingDeletion(_ write: Write) -> Writer {
        if write.kind == "Namespace" { return .controller("Namespace", .emptiedNamespace) }

        // Removing the last finalizer deletes the key. Two finalizers belong to the garbage collector.
        let finalizers = write.before?["metadata"]?["finalizers"]?.elements ?? []
        if write.isDeletion, !finalizers.isEmpty {
            let awaitedGarbageCollector = finalizers.allSatisfy {
                $0.string == "foregroundDeletion" || $0.string == "orphan"
            }
            guard awaitedGarbageCollector else { return .unknown(.otherFinalizer) }
            return Writer(program: .garbageCollector, evidence: .garbageCollectorFinalizer)
        }
        if write.endsGracePeriod, write.node != nil {
            return Writer(program: .kubelet, evidence: .stoppedContainers)
        }

        // Otherwise, assume that this write is part of the same request as the previous stage.
        let previousStage = writes(of: write.uid).last { $0.beginsDeletion || $0.endsGracePeriod }
        return previousStage?.writer.inferred(.sameDeleteRequest) ?? .unknown(.anonymousDeletion)
    }
}
