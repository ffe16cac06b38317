// RemovedFlags.swift: the flags that etcd has removed, and what replaces them.
//
// etcd refuses to start with a removed flag, which operators tend to discover in the middle of an upgrade. This server
// accepts most of them and logs a warning, so the configuration can be fixed before it's used with a newer etcd:
//
//     etcd 3.7 has removed --experimental-memory-mlock. Use --memory-mlock instead.
//
// READ NEXT  FlagParser.swift
// SHOWN BY   FlagTests

enum RemovedFlags {
    /// Flags that had the prefix `experimental-` up to etcd 3.5. etcd 3.6 accepts both names.
    private static let renamed = [
        "bootstrap-defrag-threshold-megabytes", "compact-hash-check-time", "compaction-batch-limit",
        "compaction-sleep-interval", "corrupt-check-time", "distributed-tracing-address",
        "distributed-tracing-instance-id", "distributed-tracing-sampling-rate", "distributed-tracing-service-name",
        "downgrade-check-time", "enable-distributed-tracing", "memory-mlock", "peer-skip-client-san-verification",
        "snapshot-catchup-entries", "warning-apply-duration", "warning-unary-request-duration",
        "watch-progress-notify-interval",
    ]

    /// Former `experimental-` flags that have become feature gates.
    private static let gated: [(name: String, gate: FeatureGate)] = [
        ("compact-hash-check-enabled", .compactHashCheck), ("enable-lease-checkpoint", .leaseCheckpoint),
        ("enable-lease-checkpoint-persist", .leaseCheckpointPersist), ("initial-corrupt-check", .initialCorruptCheck),
        ("stop-grpc-service-on-defrag", .stopGRPCServiceOnDefrag),
        ("txn-mode-write-with-shared-buffer", .txnModeWriteWithSharedBuffer),
    ]

    /// The other removed flags, with the etcd version that dropped them. These already have rows in `FlagTable`.
    private static let others: [String: (version: String, advice: String)] = [
        "enable-v2": ("3.6", "Change the clients to the v3 API, such as `etcdctl put` instead of `etcdctl set`."),
        "experimental-enable-v2v3": ("3.6", "Change the clients to the v3 API."),
        "experimental-backend-bbolt-freelist-type": ("3.5", "Use --backend-bbolt-freelist-type instead."),
        "proxy": ("3.6", "Use `etcd gateway start` instead."),
        "discovery": ("3.7", "Use --discovery-token and --discovery-endpoints instead."),
        "discovery-proxy": ("3.7", "Use --discovery-token and --discovery-endpoints instead."),
    ]

    /// Returns a table row for each old `experimental-` name, as an alias for a feature gate or one of `flags`.
    static func rows(replacedBy flags: [Flag]) -> [Flag] {
        var aliases: [Flag] = []
        for flag in flags where renamed.contains(flag.name) {
            let advice = "Use --\(flag.name) instead."
            aliases.append(Flag("experimental-" + flag.name, flag.value, advice, flag.support))
        }
        for (name, gate) in gated {
            let advice = "Use --feature-gates=\(gate.rawValue)=\(!gate.isOnByDefault) instead."
            aliases.append(Flag("experimental-" + name, .gate(gate), advice))
        }
        return aliases
    }

    /// Returns the warning to log for a removed flag, or nil if etcd still has the flag or never had it.
    static func warning(about name: String) -> String? {
        var removal = others[name]
        if let alias = FlagTable.formerNames.first(where: { $0.name == name }) {
            removal = (version: "3.7", advice: alias.help)
        }
        guard let removal else { return nil }
        return "etcd \(removal.version) has removed --\(name). \(removal.advice)"
    }
}
