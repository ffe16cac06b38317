// RemovedFlags.swift: the flags that etcd has removed, and what replaces them.
//
// etcd refuses to start with such a flag, usually in the middle of an upgrade. This server accepts most of them, and
// writes one line to its log, so that the operator can change the flag before it meets a newer etcd:
//
//     etcd 3.7 has removed --experimental-memory-mlock. Use --memory-mlock instead.
//
// READ NEXT  FlagParser.swift
// SHOWN BY   FlagTests

enum RemovedFlags {
    /// Up to etcd 3.5, these flags began with `experimental-`. etcd 3.6 knows both names.
    private static let renamed = [
        "bootstrap-defrag-threshold-megabytes", "compact-hash-check-time", "compaction-batch-limit",
        "compaction-sleep-interval", "corrupt-check-time", "distributed-tracing-address",
        "distributed-tracing-instance-id", "distributed-tracing-sampling-rate", "distributed-tracing-service-name",
        "downgrade-check-time", "enable-distributed-tracing", "memory-mlock", "peer-skip-client-san-verification",
        "snapshot-catchup-entries", "warning-apply-duration", "warning-unary-request-duration",
        "watch-progress-notify-interval",
    ]

    /// These began with `experimental-`, too, and have become gates.
    private static let gated: [(name: String, gate: FeatureGate)] = [
        ("compact-hash-check-enabled", .compactHashCheck), ("enable-lease-checkpoint", .leaseCheckpoint),
        ("enable-lease-checkpoint-persist", .leaseCheckpointPersist), ("initial-corrupt-check", .initialCorruptCheck),
        ("stop-grpc-service-on-defrag", .stopGRPCServiceOnDefrag),
        ("txn-mode-write-with-shared-buffer", .txnModeWriteWithSharedBuffer),
    ]

    /// The other flags that etcd has removed. They have rows of their own in `FlagTable`.
    private static let others: [String: (version: String, advice: String)] = [
        "enable-v2": ("3.6", "Change the clients to the v3 API, such as `etcdctl put` instead of `etcdctl set`."),
        "experimental-enable-v2v3": ("3.6", "Change the clients to the v3 API."),
        "proxy": ("3.6", "Use `etcd gateway start` instead."),
        "discovery": ("3.7", "Use --discovery-token and --discovery-endpoints instead."),
        "discovery-proxy": ("3.7", "Use --discovery-token and --discovery-endpoints instead."),
    ]

    /// A row for each former name, which does the same as its replacement among today's flags.
    static func rows(replacedBy flags: [Flag]) -> [Flag] {
        var aliases: [Flag] = []
        for flag in flags where renamed.contains(flag.name) {
            let advice = "Use --\(flag.name) instead."
            aliases.append(Flag("experimental-" + flag.name, flag.value, flag.defaultValue, advice, flag.support))
        }
        for (name, gate) in gated {
            let advice = "Use --feature-gates=\(gate.rawValue)=\(!gate.isOnByDefault) instead."
            aliases.append(Flag("experimental-" + name, .gate(gate), "\(gate.isOnByDefault)", advice))
        }
        return aliases
    }

    /// The line for the log. Nil for a flag that etcd still has, or never had.
    static func warning(about name: String) -> String? {
        var removal = others[name]
        if let alias = FlagTable.formerNames.first(where: { $0.name == name }) {
            removal = (version: "3.7", advice: alias.help)
        }
        guard let removal else { return nil }
        return "etcd \(removal.version) has removed --\(name). \(removal.advice)"
    }
}
