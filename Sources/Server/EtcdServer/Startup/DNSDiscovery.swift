// DNSDiscovery.swift: looks up a new cluster's initial members in DNS.
//
// To bootstrap a cluster, every member needs the same list of peer URLs. Instead of passing that list to each one in
// `--initial-cluster`, the operator can publish one SRV record (a host and port) per member, and just pass the domain:
//
//     --discovery-srv example.com --initial-advertise-peer-urls http://10.0.0.1:2380 --name m1
//
//     record of _etcd-server._tcp.example.com        entry in the initial cluster
//     m1.example.com:2380, which is 10.0.0.1:2380    m1=http://m1.example.com:2380     matches our own peer URL
//     m2.example.com:2380                            0=http://m2.example.com:2380
//     m3.example.com:2380                            1=http://m3.example.com:2380
//
// The records don't include member names, so we use numbers as placeholders until the others start and publish their
// real names. All members still compute the same member IDs, because an ID doesn't depend on the name.
//
// Members that use https are listed under _etcd-server-ssl._tcp.
//
// READ NEXT  DiscoveryService.swift

internal import EtcdCaller
internal import Membership
internal import ServerSettings

extension Settings {
    /// Fills in `initialCluster` from DNS or a discovery service, if the flags ask for either. With a discovery
    /// service, this blocks until all the initial members have registered.
    mutating func discoverCluster(_ log: ServerLog) throws(SettingsError) {
        if !discovery.domain.isEmpty {
            initialCluster = try lookUpInitialCluster()
            log.info("got bootstrap from DNS for etcd-server") { $0.text("cluster", initialCluster) }
        } else if !discovery.url.isEmpty {
            // The v2 discovery protocol isn't supported. If we just ignored its flag, each member would start its own
            // cluster.
            throw SettingsError(
                "--discovery was removed, so this new member cannot find the others. Use --discovery-token and "
                    + "--discovery-endpoints instead, or --discovery-srv, or list the members in --initial-cluster")
        } else if !discovery.token.isEmpty, initialClusterState == "new" {
            initialCluster = try DiscoveryService(self, log).join()
            initialClusterToken = discovery.token
            log.info("discovery joined cluster successfully") { $0.text("cluster", initialCluster) }
        }
    }

    /// Builds a value for `--initial-cluster` from the SRV records. Throws if there are none, or if this member isn't
    /// among them.
    private func lookUpInitialCluster() throws(SettingsError) -> String {
        let (endpoints, errors) = DNSEndpoint.lookUp(
            "etcd-server", in: discovery.domain, service: discovery.serviceName)
        guard !endpoints.isEmpty else {
            let reasons = errors.map { "error querying DNS SRV records for \($0.records): \($0.error)" }
            throw SettingsError(reasons.joined(separator: "; "))
        }

        // Give our own name to the records that point at this member, and number the rest.
        var entries: [String] = []
        var nextPlaceholder = 0
        for endpoint in endpoints {
            let isThisMember = advertisePeers.contains { Self.isSameAddress($0.description, endpoint.url) }
            if isThisMember {
                entries.append("\(name)=\(endpoint.url)")
            } else {
                entries.append("\(nextPlaceholder)=\(endpoint.url)")
                nextPlaceholder += 1
            }
        }

        guard entries.contains(where: { $0.hasPrefix(name + "=") }) else {
            throw SettingsError(
                "cannot find local etcd member \"\(name)\" in SRV records: \(entries.joined(separator: ",")). One of these "
                    + "must be at the same address as --initial-advertise-peer-urls, which is "
                    + advertisePeers.map(\.description).joined(separator: ","))
        }
        return entries.joined(separator: ",")
    }
}
