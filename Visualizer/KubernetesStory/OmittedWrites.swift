// OmittedWrites.swift: separates a user's commands from Kubernetes' background writes.
//
// A new control plane writes to etcd almost 300 times before anyone uses it, and an idle one writes about once per
// second. The effects of a kubectl command would be lost in that noise, so by default a story only counts those writes
// in a footnote. This file has the heuristics that recognize them, and that find where the last command started.
//
// READ NEXT  WriteConflict.swift

import Drawing
import JSON

/// Why a write isn't shown as a step.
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

    /// The phrase for the footnote, such as "12 heartbeats".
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

    /// Why this write is background noise, judging by the write alone. Nil if it's worth showing.
    var omissionReason: OmissionReason? {
        if hasHeartbeatKey { return .heartbeat }
        if !isKubernetesData { return .nonKubernetes }
        if kind == "Event" { return isWarning ? nil : .event }

        guard kind == "Node", isStatusUpdate else { return nil }
        let onlyUpdatesHeartbeat = fields.allSatisfy { $0.path.hasSuffix("lastHeartbeatTime") }
        return onlyUpdatesHeartbeat ? .heartbeat : nil
    }

    /// Whether a client seems to have made this write on its own initiative, rather than in reaction to another.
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
    /// The revision of the first command after the cluster was set up, or the largest integer if there hasn't been one.
    /// Nil if the history doesn't include the startup, which we recognize by the creation of kube-system.
    var endOfStartup: Int? {
        let includesStartup = contains { $0.isCreation && $0.kind == "Namespace" && $0.name == "kube-system" }
        guard includesStartup else { return nil }
        return first(where: \.endsStartup)?.revision ?? .max
    }

    /// The first revision of the most recent command, or nil if there are no commands.
    var startOfLastCommand: Int? {
        // Prefer commands that a person may have typed, since automated clients can write all the time.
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
