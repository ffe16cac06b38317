// Triggers.swift: which earlier write made a program act.
//
// The programs of Kubernetes never call each other. Each watches some kinds of objects, and writes when what it sees
// differs from what is wanted. No write names the watch event that led to it, so every trigger here is INFERRED: it is
// the latest write that this program watches and that can explain the change.
//
//     the scheduler     the creation of the pod
//     the kubelet       the pod's binding to the node, its mark for deletion, or a change of its spec
//     a controller      a change in a FAMILY: an object, and those that name it as their owner
//
//                           Deployment web --owns--> ReplicaSet web-65d8 --owns--> pod web-65d8-vznqd
//                           '--------- one family ---------'   '--------- another ---------'
//
// A controller that lags may have acted on an earlier write than the one that is named.
//
// READ NEXT  WriteDescriptions.swift

import JSON
import Kubernetes

/// The writes so far, by the objects that they concern.
struct WriteIndex {
    private var byObject: [String: [Write]] = [:]
    private var byFamily: [String: [Write]] = [:]
    private var latestByName: [[String]: Write] = [:]
    /// All Events that report the deletion of a pod, by the object that they are about. They follow the deletion.
    private var deletionEvents: [String: [Write]] = [:]

    /// Finds the writer and the trigger of each write.
    static func attribute(_ writes: [Write]) {
        var families = WriteIndex()
        for event in writes where event.kind == "Event" && event.after?["reason"]?.string == "SuccessfulDelete" {
            families.deletionEvents[event.after?["involvedObject"]?["uid"]?.string ?? "", default: []].append(event)
        }
        for write in writes {
            write.writer = families.writer(of: write)
            write.trigger = families.trigger(of: write)
            families.latestByName[[write.kind, write.namespace, write.name]] = write
            families.byObject[write.uid, default: []].append(write)
            families.byFamily[write.uid, default: []].append(write)
            if let owner = write.owner { families.byFamily[owner.uid, default: []].append(write) }
        }
    }

    /// How many writes of an object or a family are searched.
    private static let reach = 500

    func writes(of uid: String) -> ArraySlice<Write> { byObject[uid, default: []].suffix(Self.reach) }

    private func family(of uid: String) -> ArraySlice<Write> { byFamily[uid, default: []].suffix(Self.reach) }

    func service(of write: Write) -> Write? { latestByName[["Service", write.namespace, write.name]] }

    func terminatingNamespace(of write: Write) -> Write? {
        guard let last = latestByName[["Namespace", "", write.namespace]], last.isTerminating else { return nil }
        return writes(of: last.uid).last(where: \.beginsDeletion) ?? last
    }

    func deletionEvent(for pod: Write) -> Write? {
        // The pods of a StatefulSet reuse their names, so the Event must be about this deletion and not a later one.
        deletionEvents[pod.owner?.uid ?? ""]?.first { event in
            (pod.revision..<pod.revision + 30).contains(event.revision) && event.messageWords.contains(pod.name[...])
        }
    }

    private func trigger(of write: Write) -> Write? {
        // The same request has made the write before.
        if write.isDeletion, write.wasTerminating, write.kind == "Pod" { return nil }
        let own = writes(of: write.uid)
        switch write.writer.role {
        case .apiServer: return nil
        case .scheduler: return own.last(where: \.isCreation)
        case .kubelet: return write.kind == "Pod" ? own.last { $0.changesSpec || $0.beginsDeletion } : nil
        case .client:
            // An operator reacts as a controller does. A person does not.
            let isOperator = !write.writer.mayBePerson
            guard isOperator, write.isStatusUpdate || write.owner != nil else { return nil }
            let family = family(of: write.isStatusUpdate ? write.uid : write.owner?.uid ?? "")
            return family.last { $0.writer.program != write.writer.program }
        case .controller: return triggerOfController(write)
        }
    }

    private func triggerOfController(_ write: Write) -> Write? {
        let own = writes(of: write.uid)
        let program = write.writer.program
        if program == .controller(kind: "Namespace") {
            return write.kind == "Namespace" ? own.last(where: \.beginsDeletion) : terminatingNamespace(of: write)
        }
        if program == .garbageCollector {
            return writes(of: write.wasTerminating ? write.uid : write.owner?.uid ?? "")
                .last { $0.isDeletion || $0.beginsDeletion }
        }
        if write.kind.hasPrefix("Endpoint") { return triggerOfEndpoints(write) }
        if program == .controller(kind: write.kind), !write.isCreation { return triggerOfReport(write) }
        guard let owner = write.owner else {
            let namespace = latestByName[["Namespace", "", write.namespace]]
            return write.isCreation ? (namespace?.isCreation == true ? namespace : nil) : own.last
        }
        // A ReplicaSet only counts its pods. The others wait for the progress of what they own.
        let waitsForProgress = !["ReplicaSet", "ReplicationController"].contains(owner.kind)
        return family(of: owner.uid).last { earlier in
            if earlier.uid == owner.uid { return earlier.changesSpec }
            guard earlier.writer.program != program else { return false }
            let isProgress = earlier.changesReadiness || earlier.isDeletion
            return earlier.beginsDeletion || (waitsForProgress && isProgress)
        }
    }

    /// A status describes the objects that its object owns, and says which version of the spec the controller has seen.
    private func triggerOfReport(_ write: Write) -> Write? {
        let family = family(of: write.uid)
        let spec = family.last { $0.uid == write.uid && $0.changesSpec }
        let count = { (object: JSONValue?) in object?["status"]?["replicas"]?.integer(Int.self) ?? 0 }
        let oldCount = count(write.before)
        let newCount = count(write.after)
        guard Self.workloads.contains(write.kind) else { return spec }
        if write.fields.contains(where: { $0.path == "status.observedGeneration" }) || !write.isStatusUpdate {
            return spec
        }
        if let match = Self.lastReaching(write.podCounts.after, in: family.filter { $0.uid != write.uid }),
            write.podCounts.before != write.podCounts.after
        {
            return match
        }
        return family.last { earlier in
            if earlier.uid == write.uid { return earlier.changesSpec }
            if earlier.kind != "Pod" {
                return earlier.changesSpec || earlier.fields.contains { $0.path != "status.observedGeneration" }
            }
            // A ReplicaSet stops counting a pod as soon as it is marked.
            let leaves = earlier.beginsDeletion || (earlier.isDeletion && write.kind != "ReplicaSet")
            if newCount != oldCount { return newCount > oldCount ? earlier.isCreation : leaves }
            return earlier.changesReadiness || leaves || (earlier.isCreation && !write.changesReadiness)
        }
    }

    /// The last write that has brought the owned objects to these numbers. This also finds the trigger of a late report.
    private static func lastReaching(_ reported: PodCounts, in owned: [Write]) -> Write? {
        var seen: Set<String> = []
        var sum = owned.filter { seen.insert($0.uid).inserted }.reduce(PodCounts(nil)) {
            $0.adding($1.podCounts.before)
        }
        var match: Write?
        for write in owned where write.podCounts.before != write.podCounts.after {
            sum = sum.adding(write.podCounts.after).adding(write.podCounts.before, times: -1)
            if sum == reported { match = write }
        }
        return match
    }

    /// Endpoints list the pods of a Service.
    private func triggerOfEndpoints(_ write: Write) -> Write? {
        let pods = [write.before, write.after].flatMap { object in
            let subsets = object?["subsets"]?.elements ?? []
            let lists = [object?["endpoints"]] + subsets.flatMap { [$0["addresses"], $0["notReadyAddresses"]] }
            return lists.flatMap { $0?.elements ?? [] }.compactMap { $0["targetRef"]?["uid"]?.string }
        }
        let service = write.owner.map { writes(of: $0.uid).last } ?? service(of: write)
        return ([service] + pods.map { writes(of: $0).last }).compactMap(\.self).max { $0.revision < $1.revision }
    }
}

/// How many pods an object stands for, and how many of them are ready.
struct PodCounts: Equatable {
    private var pods = 0
    private var ready = 0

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

    func adding(_ other: PodCounts, times: Int = 1) -> PodCounts {
        var sum = self
        sum.pods = pods + times * other.pods
        sum.ready = ready + times * other.ready
        return sum
    }
}
