// Triggers.swift: infers which earlier write a Kubernetes component was reacting to.
//
// Kubernetes components don't tell each other what to do. Each one watches some kinds of objects, and writes when the
// actual state differs from the desired state. Nothing records which watch event led to a write, so we guess: its
// trigger is the latest write that the component watches and that could explain the change.
//
//     the scheduler     reacts to a pod's creation
//     the kubelet       reacts to a pod being assigned to its node, marked for deletion or given a new spec
//     a controller      reacts to a change in a family: an object and those it owns, like a ReplicaSet and its pods
//
// A controller that's lagging behind may really have acted on an earlier write than the one we pick.
//
// READ NEXT  WriteDescriptions.swift

import JSON
import Kubernetes

extension WriteIndex {
    /// The probable cause of `write`, or nil if we see none. Its writer must already be set.
    func trigger(of write: Write) -> Write? {
        // Removing a terminating pod's key isn't a reaction. It's part of the same request as the previous write.
        if write.isDeletion, write.wasTerminating, write.kind == "Pod" { return nil }

        let earlierWrites = writes(of: write.uid)
        switch write.writer.role {
        case .apiServer: return nil
        case .scheduler: return earlierWrites.last(where: \.isCreation)
        case .kubelet:
            guard write.kind == "Pod" else { return nil }
            return earlierWrites.last { $0.changesSpec || $0.beginsDeletion }
        case .client: return write.writer.mayBePerson ? nil : triggerOfOperator(write)
        case .controller: return triggerOfController(write)
        }
    }

    /// A client that updates a status or writes an owned object is probably an operator, a third-party controller. We
    /// don't know its logic, so we pick the family's latest write by anyone else.
    private func triggerOfOperator(_ write: Write) -> Write? {
        guard let familyUID = write.isStatusUpdate ? write.uid : write.owner?.uid else { return nil }
        return family(of: familyUID).last { $0.writer.program != write.writer.program }
    }

    private func triggerOfController(_ write: Write) -> Write? {
        let earlierWrites = writes(of: write.uid)
        let program = write.writer.program

        // The namespace controller and the garbage collector clean up after a deletion.
        if program == .controller(kind: "Namespace") {
            return write.kind == "Namespace"
                ? earlierWrites.last(where: \.beginsDeletion) : terminatingNamespace(of: write)
        }
        if program == .garbageCollector {
            let deletedUID = write.wasTerminating ? write.uid : (write.owner?.uid ?? "")
            return writes(of: deletedUID).last { $0.isDeletion || $0.beginsDeletion }
        }

        if write.kind.hasPrefix("Endpoint") { return triggerOfEndpoints(write) }
        if program == .controller(kind: write.kind), !write.isCreation { return triggerOfStatusUpdate(write) }
        if let owner = write.owner { return triggerOfOwnedObject(write, owner: owner) }
        guard write.isCreation else { return earlierWrites.last }

        // Controllers give each new namespace a few ownerless objects, such as its default ServiceAccount.
        guard let namespace = namespace(of: write), namespace.isCreation else { return nil }
        return namespace
    }

    /// Explains a write made on an owner's behalf, such as the ReplicaSet controller creating a pod. Either the owner's
    /// spec changed, or someone else changed one of the objects it owns.
    private func triggerOfOwnedObject(_ write: Write, owner: Write.Owner) -> Write? {
        // A ReplicaSet only cares how many pods it has. Other owners wait for pods to become ready or disappear before
        // they take the next step, as in a rolling update.
        let waitsForProgress = !["ReplicaSet", "ReplicationController"].contains(owner.kind)
        return family(of: owner.uid).last { earlier in
            if earlier.uid == owner.uid { return earlier.changesSpec }
            guard earlier.writer.program != write.writer.program else { return false }
            let isProgress = earlier.changesReadiness || earlier.isDeletion
            return earlier.beginsDeletion || (waitsForProgress && isProgress)
        }
    }

    /// Explains a controller's update to its own kind of object, which is usually a new status.
    private func triggerOfStatusUpdate(_ write: Write) -> Write? {
        let family = family(of: write.uid)
        let specChange = family.last { $0.uid == write.uid && $0.changesSpec }
        guard Self.workloads.contains(write.kind) else { return specChange }

        // The observed generation says which version of the spec the controller has seen.
        let acknowledgesSpec = write.fields.contains { $0.path == "status.observedGeneration" }
        if acknowledgesSpec || !write.isStatusUpdate { return specChange }

        // The rest of the status summarizes the owned objects. If it has new pod counts, look for the write that made
        // them true. This works even if the controller is lagging and the counts are already out of date.
        if write.podCountsBefore != write.podCountsAfter {
            let ownedWrites = family.filter { $0.uid != write.uid }
            if let match = Self.lastWrite(reaching: write.podCountsAfter, in: ownedWrites) { return match }
        }
        return Self.lastWrite(affectingStatusOf: write, in: family)
    }

    /// The last write that brought the owned objects' total pod counts to `reported`.
    private static func lastWrite(reaching reported: PodCounts, in ownedWrites: [Write]) -> Write? {
        // Start from each object's state before its first write.
        var countedUIDs: Set<String> = []
        var total = PodCounts.zero
        for write in ownedWrites where countedUIDs.insert(write.uid).inserted { total.add(write.podCountsBefore) }

        // Replay the writes, keeping a running total.
        var match: Write?
        for write in ownedWrites where write.podCountsBefore != write.podCountsAfter {
            total.add(write.podCountsAfter)
            total.subtract(write.podCountsBefore)
            if total == reported { match = write }
        }
        return match
    }

    /// The fallback when the counts don't identify a trigger: the last write of a kind that could explain the status.
    private static func lastWrite(affectingStatusOf write: Write, in family: ArraySlice<Write>) -> Write? {
        let oldReplicas = write.before?["status"]?["replicas"]?.integer(Int.self) ?? 0
        let newReplicas = write.after?["status"]?["replicas"]?.integer(Int.self) ?? 0
        return family.last { earlier in
            if earlier.uid == write.uid { return earlier.changesSpec }
            if earlier.kind != "Pod" {
                return earlier.changesSpec || earlier.fields.contains { $0.path != "status.observedGeneration" }
            }

            // A ReplicaSet stops counting a pod as soon as it's marked for deletion, so the final removal is no news.
            let removesPod = earlier.beginsDeletion || (earlier.isDeletion && write.kind != "ReplicaSet")
            if newReplicas > oldReplicas { return earlier.isCreation }
            if newReplicas < oldReplicas { return removesPod }
            return earlier.changesReadiness || removesPod || (earlier.isCreation && !write.changesReadiness)
        }
    }

    /// Endpoints and EndpointSlices list a Service's pods, so we pick the latest write to the Service or those pods.
    private func triggerOfEndpoints(_ write: Write) -> Write? {
        let serviceWrite = if let owner = write.owner { writes(of: owner.uid).last } else { service(of: write) }
        let podUIDs = Self.podUIDs(inEndpoints: write.before) + Self.podUIDs(inEndpoints: write.after)
        let candidates = [serviceWrite] + podUIDs.map { writes(of: $0).last }
        return candidates.compactMap(\.self).max { $0.revision < $1.revision }
    }

    private static func podUIDs(inEndpoints object: JSONValue?) -> [String] {
        // An EndpointSlice has a flat list, while the older Endpoints kind groups its addresses into subsets.
        var endpoints = object?["endpoints"]?.elements ?? []
        for subset in object?["subsets"]?.elements ?? [] {
            endpoints += subset["addresses"]?.elements ?? []
            endpoints += subset["notReadyAddresses"]?.elements ?? []
        }
        return endpoints.compactMap { $0["targetRef"]?["uid"]?.string }
    }
}

/// How many pods an object accounts for, and how many of them are ready.
struct PodCounts: Equatable {
    static let zero = PodCounts(nil)

    private var pods = 0
    private var ready = 0

    /// A pod counts as one unless it's terminating. Any other object has the counts in its status.
    init(_ object: JSONValue?) {
        if object?["kind"]?.string != "Pod" {
            let count = { (name: String) in Int(object?["status"]?[name]?.integer(Int32.self) ?? 0) }
            pods = count("replicas")
            ready = count("readyReplicas")
        } else if object?["metadata"]?["deletionTimestamp"] == nil {
            pods = 1
            ready = Write.isReady(object) ? 1 : 0
        }
    }

    mutating func add(_ other: PodCounts) {
        pods += other.pods
        ready += other.ready
    }

    mutating func subtract(_ other: PodCounts) {
        pods -= other.pods
        ready -= other.ready
    }
}
