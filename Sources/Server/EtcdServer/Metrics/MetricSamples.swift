// MetricSamples.swift: computes the metrics that have several values, such as one per peer or gRPC method.
//
// Each value is a sample, identified by its labels (PrometheusFormat.swift). MetricTable.swift has the name and help
// text that go with each list of samples here.
//
// etcd creates most labeled samples on first use, so we often skip zero counts and empty histograms to match it. Values
// that come from a dictionary are sorted, which keeps the output in a stable order.
//
// READ NEXT  ResponseDurations.swift

internal import Apply
internal import Bytes
internal import Containers
internal import EtcdAPI
internal import GRPC
internal import Identifiers
internal import Member
internal import Membership
internal import Peers
internal import Protobuf
internal import ServerSettings

extension MetricTable {
    // MARK: - The member

    /// A histogram of lease TTLs, in which bucket n ends at 2^n seconds.
    var leaseTTLSamples: [Sample] {
        let counts = server.member.leaseCounts
        return Sample.histogram(counts.granted, sum: "\(counts.grantedSeconds)") { bucket in
            // Go's Prometheus client switches to scientific notation at a million.
            let seconds = 1 << bucket
            return seconds < 1_000_000 ? "\(seconds)" : "\(Double(seconds) / 1e6)e+06"
        }
    }

    var alarmSamples: [Sample] {
        server.member.alarms.map {
            Sample(1, labels: [("alarm_type", $0.alarm.name), ("server_id", "\($0.memberID)")])
        }
    }

    var featureGateSamples: [Sample] {
        FeatureGate.allCases.map { gate in
            let stage = gate.isBeta ? "BETA" : "ALPHA"
            return Sample(server.settings.isOn(gate) ? 1 : 0, labels: [("name", gate.rawValue), ("stage", stage)])
        }
    }

    /// Request counts by v2 API action. etcd performs three actions itself at startup, so those are always listed.
    func v2ActionSamples(_ counts: [(action: String, count: Int)]) -> [Sample] {
        let alwaysListed = ["getRecursive", "create", "set"]
        let listed = counts.filter { $0.count > 0 || alwaysListed.contains($0.action) }
        return listed.map { Sample($0.count, labels: [("action", $0.action)]) }
    }

    // MARK: - Latency

    var applyLatencySamples: [Sample] {
        var samples: [Sample] = []
        for durations in metrics.applied {
            // etcd doesn't count empty entries or membership changes.
            let command = durations.command
            if command.kind == .nothing || command.kind == .memberChange { continue }

            // The only v2 commands that this server applies are PUTs.
            let isV2 = command.kind == .v2
            let capitalizedName = command.name.prefix(1).uppercased() + command.name.dropFirst()
            let labels: [Metric.Label] = [
                ("op", isV2 ? "PUT" : capitalizedName),
                ("success", command.isRejected ? "false" : "true"),
                ("version", isV2 ? "v2" : "v3"),
            ]
            samples += durations.histogram.samples(labels: labels)
        }
        return samples
    }

    var rangeLatencySamples: [Sample] { metrics.requests.compactMap(\.ranges).flatMap { samplesPerOutcome($0) } }

    var requestLatencySamples: [Sample] {
        metrics.requests.flatMap { samplesPerOutcome($0.all, labels: [("type", $0.type)]) }
    }

    private func samplesPerOutcome(_ durations: RequestDurations.ByOutcome, labels: [Metric.Label] = []) -> [Sample] {
        var samples: [Sample] = []
        if !durations.failures.isEmpty {
            samples += durations.failures.samples(labels: [("success", "false")] + labels)
        }
        if !durations.successes.isEmpty {
            samples += durations.successes.samples(labels: [("success", "true")] + labels)
        }
        return samples
    }

    var longTurnSamples: [Sample] {
        let sortedCounts = metrics.longTurns.sorted { $0.key < $1.key }
        return sortedCounts.map { work, count in Sample(count, labels: [("work", work)]) }
    }

    // MARK: - Health checks

    var latestHealthCheckSamples: [Sample] {
        sortedHealthChecks.map { check, results in
            Sample(results.lastSucceeded ? 1 : 0, labels: [("name", check.name), ("type", check.type)])
        }
    }

    var healthCheckCountSamples: [Sample] {
        var samples: [Sample] = []
        for (check, results) in sortedHealthChecks {
            for (status, count) in [("error", results.failures), ("success", results.successes)] where count > 0 {
                samples.append(Sample(count, labels: [("name", check.name), ("status", status), ("type", check.type)]))
            }
        }
        return samples
    }

    private var sortedHealthChecks: [(key: Metrics.Check, value: Metrics.CheckResults)] {
        metrics.checks.sorted { ($0.key.type, $0.key.name) < ($1.key.type, $1.key.name) }
    }

    // MARK: - Peers

    /// Reads one counter for each peer, and puts the peer's ID in `label`.
    func samplesPerPeer(label: String, _ counter: (PeerCounters) -> UInt64) -> [Sample] {
        server.peers.members.map { peer in
            Sample(Int(counter(server.peers.counters(of: peer))), labels: [(label, "\(peer)")])
        }
    }

    var activePeerSamples: [Sample] {
        server.peers.members.map { peer in
            let isConnected = server.peers.connectedSince(peer) != nil
            return Sample(isConnected ? 1 : 0, labels: linkLabels(to: peer))
        }
    }

    var disconnectionSamples: [Sample] {
        server.peers.members.compactMap { peer in
            let count = Int(server.peers.counters(of: peer).disconnections)
            return count == 0 ? nil : Sample(count, labels: linkLabels(to: peer))
        }
    }

    var knownPeerSamples: [Sample] {
        let membership = server.member.membership
        let current = membership.peers.map { Sample(1, labels: linkLabels(to: $0.id)) }
        let removed = membership.removed.sorted().map { Sample(0, labels: linkLabels(to: $0)) }
        return current + removed
    }

    var roundTripSamples: [Sample] {
        let sortedByPeer = metrics.roundTrips.sorted { $0.key < $1.key }
        return sortedByPeer.flatMap { peer, histogram in histogram.samples(labels: [("To", "\(peer)")]) }
    }

    private func linkLabels(to peer: MemberID) -> [Metric.Label] {
        [("Local", "\(server.member.id)"), ("Remote", "\(peer)")]
    }

    // MARK: - gRPC

    /// Reads one counter for each gRPC method.
    func samplesPerMethod(_ counter: (GRPCMethod) -> UInt64) -> [Sample] {
        listedMethods.map { Sample(Int(counter($0.method)), labels: $0.labels) }
    }

    /// The number of finished calls for every combination of method and status code.
    var finishedCallSamples: [Sample] {
        var samples: [Sample] = []
        for listed in listedMethods {
            for code in GRPCCode.allCases {
                let count = code == .ok ? listed.method.succeeded : listed.method.failed[code, default: 0]
                samples.append(Sample(Int(count), labels: [("grpc_code", code.name)] + listed.labels))
            }
        }
        return samples
    }

    var callLatencySamples: [Sample] {
        guard server.settings.metrics == "extensive" else { return [] }
        return listedMethods.flatMap { metrics.calls[$0.method.path, default: .grpcLatency].samples(labels: $0.labels) }
    }

    /// The number of streaming and unary calls started, for each API version that clients have announced.
    var clientRequestSamples: [Sample] {
        let methods = listedMethods
        let streaming = methods.filter { $0.kind != .unary }
        let unary = methods.filter { $0.kind == .unary }

        var samples: [Sample] = []
        for (position, version) in server.grpc.clientVersions.enumerated() {
            for (type, group) in [("stream", streaming), ("unary", unary)] {
                let count = group.reduce(0) { $0 + Int($1.method.startedByVersion[position]) }
                if count > 0 {
                    samples.append(Sample(count, labels: [("client_api_version", version), ("type", type)]))
                }
            }
        }
        return samples
    }

    /// A gRPC method that appears in the metrics.
    private struct ListedMethod {
        let method: GRPCMethod
        let kind: CallSchema.Kind
        let labels: [Metric.Label]
    }

    private var listedMethods: [ListedMethod] {
        EtcdAPISchema.calls.compactMap { call in
            guard let method = server.grpc.method(call.path) else { return nil }

            // A freshly started etcd 3.5 doesn't list RangeStream or the lock and election services, whose names start
            // with "v3". We list those after their first use.
            let (service, name) = call.names
            let isAlwaysListed = !service.hasPrefix("v3") && name != "RangeStream"
            guard isAlwaysListed || method.started > 0 else { return nil }

            let type =
                switch call.kind {
                case .unary: "unary"
                case .clientStream: "client_stream"
                case .serverStream: "server_stream"
                case .bidirectional: "bidi_stream"
                }
            let labels: [Metric.Label] = [("grpc_method", name), ("grpc_service", service), ("grpc_type", type)]
            return ListedMethod(method: method, kind: call.kind, labels: labels)
        }
    }
}
