// OmittedWrites.swift: the writes that a story counts instead of showing them.
//
// A new control plane writes almost 300 times before its first use, and an idle one about once per second. A command
// would be lost among them.
//
// READ NEXT  WriteConflict.swift

import Diagrams
import JSON

enum OmissionReason: CaseIterable {
    case startup, heartbeat, event, nonKubernetes, unselected

    func summary(_ count: Int) -> String {
        switch self {
        case .startup: Typography.pluralized(count, "write") + " during startup"
        case .heartbeat: Typography.pluralized(count, "heartbeat")
        case .event: Typography.pluralized(count, "Event")
        case .nonKubernetes: Typography.pluralized(count, "write") + " outside of Kubernetes"
        case .unselected: Typography.pluralized(count, "write") + " to other objects"
        }
    }
}

extension Write {
    /// Leases show that a node, an API server or the leading controller manager is alive. `compact_rev_key` is how the
    /// API servers agree on the next compaction.
    static func isHeartbeat(key: String) -> Bool {
        key == "compact_rev_key"
            || key.split(separator: "/").dropFirst().first.map { ["leases", "masterleases"].contains($0) } == true
    }

    var omissionReason: OmissionReason? {
        if Self.isHeartbeat(key: key) { return .heartbeat }
        if !isKubernetesData { return .nonKubernetes }
        if kind == "Event" { return isWarning ? nil : .event }
        return kind == "Node" && isStatusUpdate && fields.allSatisfy { $0.path.hasSuffix("lastHeartbeatTime") }
            ? .heartbeat : nil
    }

    /// Whether a client wrote this of its own accord, as far as the history shows.
    var isCommand: Bool { omissionReason == nil && kind != "Event" && writer.role == .client && trigger == nil }

    /// The time of the newest entry in `managedFields`, to the second.
    fileprivate var time: String? { managedFields.compactMap { $0["time"]?.string }.max() }
}

extension [Write] {
    /// The startup lasts from the creation of the namespace kube-system until the first command. Nil if the history
    /// does not reach back so far.
    var endOfStartup: Int? {
        guard contains(where: { $0.isCreation && $0.kind == "Namespace" && $0.name == "kube-system" }) else {
            return nil
        }
        let first = first { write in
            guard write.isCommand else { return false }
            let installers: [Writer.Program] = [.client("kubeadm"), .client("k3s")]
            if write.writer.certainty == .recorded { return !installers.contains(write.writer.program) }
            // The control plane creates some objects that name no writer.
            return !write.isCreation || !(write.namespace.isEmpty || write.namespace.hasPrefix("kube-"))
        }
        return first?.revision ?? .max
    }

    /// Where the last command begins. One command can write several objects, as `kubectl apply -f` does.
    var lastCommand: Int? {
        let commands = filter(\.isCommand)
        // Other programs than kubectl may write all the time.
        let typed = commands.filter(\.writer.mayBePerson)
        guard var start = (typed.isEmpty ? commands : typed).last else { return nil }
        var objects: Set = [start.key]
        for earlier in typed.reversed().dropFirst() {
            let isAtOnce =
                start.writer.certainty == .unknown
                ? start.revision - earlier.revision == 1 : start.time != nil && earlier.time == start.time
            let isSame = earlier.writer.reason == start.writer.reason && isAtOnce
            guard isSame, objects.insert(earlier.key).inserted else { break }
            start = earlier
        }
        return start.revision
    }
}
