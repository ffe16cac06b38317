// FeatureGates.swift: the features that `--feature-gates` switches on and off.
//
// Since etcd 3.6, a new feature gets a gate instead of a flag that begins with `experimental-`. Its name can then stay
// the same while it matures from alpha, which is off by default, to beta, which is on:
//
//     --feature-gates=InitialCorruptCheck=true,FastLeaseKeepAlive=false
//     --feature-gates=AllAlpha=true,LeaseCheckpointPersist=false          every alpha feature except this one
//
// A gate only affects the member it's set on, and doesn't depend on the cluster version.
//
// READ NEXT  RemovedFlags.swift
// SHOWN BY   FlagTests

internal import GoText

/// An optional feature. The raw value is its name in `--feature-gates`.
package enum FeatureGate: String, CaseIterable, Sendable {
    case allAlpha = "AllAlpha"
    case allBeta = "AllBeta"
    case compactHashCheck = "CompactHashCheck"
    case fastLeaseKeepAlive = "FastLeaseKeepAlive"
    case initialCorruptCheck = "InitialCorruptCheck"
    case leaseCheckpoint = "LeaseCheckpoint"
    case leaseCheckpointPersist = "LeaseCheckpointPersist"
    case priorityRequest = "PriorityRequest"
    case setMemberLocalAddr = "SetMemberLocalAddr"
    case stopGRPCServiceOnDefrag = "StopGRPCServiceOnDefrag"
    case txnModeWriteWithSharedBuffer = "TxnModeWriteWithSharedBuffer"

    package var isBeta: Bool { [.allBeta, .fastLeaseKeepAlive, .txnModeWriteWithSharedBuffer].contains(self) }

    var isOnByDefault: Bool { isBeta && self != .allBeta }

    /// False if the gate controls a part of etcd that this server doesn't have. In that case `help` explains why.
    var hasEffect: Bool { self != .stopGRPCServiceOnDefrag && self != .txnModeWriteWithSharedBuffer }

    var help: String {
        switch self {
        case .allAlpha: "Sets every alpha gate that the list does not name."
        case .allBeta: "Sets every beta gate that the list does not name."
        case .compactHashCheck: "Let the leader compare the hashes that all members compute during compactions."
        case .fastLeaseKeepAlive:
            "Renew a known lease immediately, even if committed entries are waiting to be applied."
        case .initialCorruptCheck: "Before serving, compare this member's data with its peers'."
        case .leaseCheckpoint:
            "Write the remaining TTL of long leases to the Raft log, so that a new leader continues from there."
        case .leaseCheckpointPersist: "Store that TTL in the database, too. A cluster of 3.6 or later always does."
        case .priorityRequest: "Accept lease revocations while other writes get 'too many requests'."
        case .setMemberLocalAddr:
            "Connect to other members from the first IP address in --initial-advertise-peer-urls that is not loopback."
        case .stopGRPCServiceOnDefrag: "The server continues to serve during a defragmentation."
        case .txnModeWriteWithSharedBuffer: "Read transactions never copy a buffer."
        }
    }
}

extension Settings {
    /// Whether a feature is enabled. The gate's own setting takes precedence over AllAlpha and AllBeta.
    package func isOn(_ gate: FeatureGate) -> Bool {
        if let explicitValue = gates[gate] { return explicitValue }
        let group: FeatureGate = gate.isBeta ? .allBeta : .allAlpha
        return gates[group] ?? gate.isOnByDefault
    }

    /// Parses and applies a list such as `InitialCorruptCheck=true,CompactHashCheck=true`.
    mutating func setGates(_ text: String) throws(SettingsError) {
        for item in text.split(separator: ",") {
            let parts = item.filter { !$0.isWhitespace }.split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let name = String(parts[0])
            guard parts.count == 2 else { throw SettingsError("missing bool value for \(name)") }
            let value = String(parts[1])
            guard let isOn = GoValues.boolean(value) else {
                throw SettingsError("invalid value of \(name)=\(value): expected true or false")
            }
            guard let gate = FeatureGate(rawValue: name) else {
                throw SettingsError("unrecognized feature gate: \(name)")
            }
            gates[gate] = isOn
        }
    }

    /// A warning for each gate that was changed from its default but has no effect on this server.
    var warningsAboutGates: [String] {
        var warnings: [String] = []
        for gate in FeatureGate.allCases where !gate.hasEffect {
            guard let value = gates[gate], value != gate.isOnByDefault else { continue }
            warnings.append("--feature-gates=\(gate.rawValue)=\(value) has no effect. \(gate.help)")
        }
        return warnings
    }
}
