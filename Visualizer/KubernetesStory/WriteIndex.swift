// WriteIndex.swift: looks up earlier writes that are related to a Kubernetes object.
//
// To tell who made a write and why, we often need to know what happened before it. Was the pod's owner just deleted?
// Did its spec change? So we go through the history in order, explain each write using the index, and then add it. The
// rules themselves are in WriterInference.swift and Triggers.swift.
//
// Many rules search a family, by which we mean an object together with the objects it directly owns:
//
//     Deployment web --owns--> ReplicaSet web-65d8 --owns--> pod web-65d8-vznqd
//     '--------- one family ---------'   '--------- another ---------'
//
// READ NEXT  Triggers.swift

import JSON

/// The writes processed so far, indexed by object, family and name.
struct WriteIndex {
    private struct ObjectName: Hashable {
        let kind: String
        let namespace: String
        let name: String
    }

    /// How far back we search an object's or family's writes. This bounds the time per write, but misses older causes.
    private static let searchLimit = 500
    /// An Event has to follow a deletion within this many revisions. A StatefulSet reuses its pods' names, so a much
    /// later Event may be about a different pod.
    private static let deletionEventWindow = 30

    private var byObject: [String: [Write]] = [:]
    private var byFamily: [String: [Write]] = [:]
    private var latestByName: [ObjectName: Write] = [:]
    /// The Kubernetes Events in which a controller reports deleting a pod, by the UID of the pod's owner.
    private var deletionEvents: [String: [Write]] = [:]

    /// Sets the writer and trigger of each write. The writes must be in revision order.
    static func attribute(_ writes: [Write]) {
        // An Event is written after the deletion it reports, so we have to collect these in advance.
        var index = WriteIndex()
        for event in writes where event.kind == "Event" && event.after?["reason"]?.string == "SuccessfulDelete" {
            let ownerUID = event.after?["involvedObject"]?["uid"]?.string ?? ""
            index.deletionEvents[ownerUID, default: []].append(event)
        }

        for write in writes {
            write.writer = index.writer(of: write)
            write.trigger = index.trigger(of: write)
            index.add(write)
        }
    }

    private mutating func add(_ write: Write) {
        latestByName[ObjectName(kind: write.kind, namespace: write.namespace, name: write.name)] = write
        byObject[write.uid, default: []].append(write)
        byFamily[write.uid, default: []].append(write)
        if let owner = write.owner { byFamily[owner.uid, default: []].append(write) }
    }

    /// The recent writes to an object, oldest first.
    func writes(of uid: String) -> ArraySlice<Write> { byObject[uid, default: []].suffix(Self.searchLimit) }

    /// The recent writes to an object and the objects it owns, oldest first.
    func family(of uid: String) -> ArraySlice<Write> { byFamily[uid, default: []].suffix(Self.searchLimit) }

    /// The latest write to the Service that has the same name as the written object.
    func service(of write: Write) -> Write? {
        latestByName[ObjectName(kind: "Service", namespace: write.namespace, name: write.name)]
    }

    /// The latest write to the namespace that contains the written object.
    func namespace(of write: Write) -> Write? {
        latestByName[ObjectName(kind: "Namespace", namespace: "", name: write.namespace)]
    }

    /// The write that marked the object's namespace for deletion, or the namespace's latest write if we don't have that
    /// one. Nil unless the namespace is terminating.
    func terminatingNamespace(of write: Write) -> Write? {
        guard let latest = namespace(of: write), latest.isTerminating else { return nil }
        return writes(of: latest.uid).last(where: \.beginsDeletion) ?? latest
    }

    /// The Event in which the controller of a pod's owner reports this deletion, if there is one.
    func deletionEvent(for pod: Write) -> Write? {
        let window = pod.revision..<pod.revision + Self.deletionEventWindow
        return deletionEvents[pod.owner?.uid ?? ""]?.first { event in
            window.contains(event.revision) && event.messageWords.contains(pod.name[...])
        }
    }
}
