// OmittedWrites.swift: the writes that a story counts instead of showing them.
//
// A new control plane writes almost 300 times before its first use, and an idle one about once per second. A command
// would be lost among them.
//
// READ NEXT  WriteConflict.swift

import Diagrams
import JSON

enum OmissionReason: CaseIterable {
    /// The control plane was still setting itself up.
    case startup
    /// A periodic write, such as a node reporting that it's alive.
    case heartbeat
    /// A Kubernetes Event (a log message) that isn't a warning.
    case event
    case nonKubernetes
    /// The user's filters exclude the object.
    case unselected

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
    /// Whether the key is one that Kubernetes rewrites periodically.
    private var hasHeartbeatKey: Bool {
        // The API servers use this key to agree on the next compaction.
        if key == "compact_rev_key" { return true }

        // Nodes, API servers and the leading controller manager renew keys like /registry/leases/... to show they're
        // alive.
        let resource = key.split(separator: "/").dropFirst().first
        return resource == "leases" || resource == "masterleases"
    }

    var omissionReason: OmissionReason? {
        if hasHeartbeatKey { return .heartbeat }
        if !isKubernetesData { return .nonKubernetes }
        if kind == "Event" { return isWarning ? nil : .event }

        guard kind == "Node", isStatusUpdate else { return nil }
        let onlyUpdatesHeartbeat = fields.allSatisfy { $0.path.hasSuffix("lastHeartbeatTime") }
        return onlyUpdatesHeartbeat ? .heartbeat : nil
    }

    /// Whether a client wrote this of its own accord, as far as the history shows.
    var isCommand: Bool { omissionReason == nil && kind != "Event" && writer.role == .client && trigger == nil }

    /// Whether this is a command that isn't part of setting up the cluster.
    fileprivate var endsStartup: Bool {
        guard isCommand else { return false }
        let installers: [Writer.Program] = [.client("kubeadm"), .client("k3s")]
        if writer.certainty == .recorded { return !installers.contains(writer.program) }

        // The control plane creates some of its own objects without naming a writer.
        let isSystemObject = namespace.isEmpty || namespace.hasPrefix("kube-")
        return !(isCreation && isSystemObject)
    }

    /// Whether this write and `earlier` look like one command: the same writer, at the same time.
    fileprivate func continuesCommand(of earlier: Write) -> Bool {
        // The evidence includes the manager name, which distinguishes kubectl's subcommands.
        guard writer.evidence == earlier.writer.evidence else { return false }

        // An unknown writer leaves no timestamp, so we require consecutive revisions instead.
        if writer.certainty == .unknown { return revision - earlier.revision == 1 }
        return timestamp != nil && timestamp == earlier.timestamp
    }

    /// The newest timestamp in `managedFields`, which has a resolution of one second.
    private var timestamp: String? { managedFields.compactMap { $0["time"]?.string }.max() }
}

extension [Write] {
    /// The startup lasts from the creation of the namespace kube-system until the first command. Nil if the history
    /// does not reach back so far.
    var endOfStartup: Int? {
        let includesStartup = contains { $0.isCreation && $0.kind == "Namespace" && $0.name == "kube-system" }
        guard includesStartup else { return nil }
        return first(where: \.endsStartup)?.revision ?? .max
    }

    /// The first revision of the most recent command, or nil if there are no commands.
    var startOfLastCommand: Int? {
        let commands = filter(\.isCommand)
        let manualCommands = commands.filter(\.writer.mayBePerson)
        guard var start = manualCommands.last ?? commands.last else { return nil }

        // One command can write several objects, as `kubectl apply -f` does, so walk back to its first write. We take a
        // repeated key as a sign that we've reached the previous command.
        var writtenKeys: Set = [start.key]
        for earlier in manualCommands.reversed().dropFirst() {
            guard start.continuesCommand(of: earlier), writtenKeys.insert(earlier.key).inserted else { break }
            start = earlier
        }
        return start.revision
    }
}
