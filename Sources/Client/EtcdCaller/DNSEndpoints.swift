// DNSEndpoints.swift: finds the endpoints of a cluster in DNS.
//
// With SRV records (ServiceRecords.swift), clients only need to know a domain. etcd's clients look for two sets of
// records, one for endpoints with TLS and one for those without. New members of a cluster find each other in the same
// way (EtcdServer/Startup/DNSDiscovery.swift), with `etcd-server` instead of `etcd-client`.
//
//     _etcd-client-ssl._tcp.example.com    0 0 2379 m1.example.com    https://m1.example.com:2379
//     _etcd-client._tcp.example.com        0 0 2379 m2.example.com    http://m2.example.com:2379
//
// An attacker who can change the DNS responses can direct clients to other servers, so a client that sends passwords
// should use only the endpoints with https, and check their certificates.
//
// This is the last file of the module.

package import EventLoop

/// An endpoint that was found in DNS.
package struct DNSEndpoint: Hashable, Sendable {
    /// For example `https://m1.example.com:2379`.
    package let url: String
    /// The SRV record's priority. Clients should prefer reachable endpoints with a lower number.
    package let priority: Int

    package init(url: String, priority: Int) {
        self.url = url
        self.priority = priority
    }

    /// Looks up the endpoints of a cluster, which may take seconds. If the domain has several clusters, `service` is
    /// the suffix that distinguishes them: the records of "blue" are those of _etcd-client-blue._tcp.
    package static func all(in domain: String, service: String = "") throws(ClientSettingsError) -> [DNSEndpoint] {
        let (found, errors) = lookUp("etcd-client", in: domain, service: service)
        guard !found.isEmpty else {
            let reasons = errors.map { "\($0.error)" }
            throw ClientSettingsError(description: "dns lookup errors: \(reasons.joined(separator: " and "))")
        }
        return found
    }

    /// Looks up both sets of records for a kind of endpoint, such as `etcd-client`. `errors` contains the sets that
    /// could not be looked up.
    package static func lookUp(
        _ kind: String, in domain: String, service: String
    ) -> (found: [DNSEndpoint], errors: [(records: String, error: SystemError)]) {
        var found: [DNSEndpoint] = []
        var errors: [(records: String, error: SystemError)] = []
        for (tlsSuffix, scheme) in [("-ssl", "https"), ("", "http")] {
            let records = "_" + kind + tlsSuffix + (service.isEmpty ? "" : "-" + service)
            do throws(SystemError) {
                found += try ServiceRecord.lookUp("\(records)._tcp.\(domain)").map {
                    DNSEndpoint(url: "\(scheme)://\($0.target):\($0.port)", priority: $0.priority)
                }
            } catch { errors.append((records, error)) }
        }
        return (found, errors)
    }
}
