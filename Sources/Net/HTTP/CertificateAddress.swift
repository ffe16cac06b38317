// CertificateAddress.swift: compares the address of a client with its certificate.
//
// The members of a cluster identify each other by their certificates. To keep a thief who has one, and its key, from
// joining from any machine, a certificate must also be valid for the address from which its owner connects. The rule is
// etcd's:
//
//     SAN of the certificate            a client at 10.0.0.3 is accepted if
//     IP:10.0.0.3                       the address is the same
//     DNS:m3.example                    the name resolves to 10.0.0.3, or 10.0.0.3 to the name
//     DNS:*.example                     10.0.0.3 resolves to a name in this domain
//     neither addresses nor names       always
//
// IP addresses are compared during the TLS handshake. Names are checked afterwards, before the first request is read
// (Transport.swift). A lookup blocks its thread for many seconds if the name server is down, and lookups inside
// handshakes would soon occupy all the threads that other clients need for theirs.
//
// READ NEXT  HTTPClient.swift
// SHOWN BY   Tests/Processes/Cluster/test_peer_tls.py, which compares the rule with that of etcd

internal import Bytes
internal import EventLoop
internal import TLS

extension Certificate {
    fileprivate var dnsNames: [String] {
        alternativeNames.filter { Endpoint.tcp(host: $0, port: 0).numericAddress == nil }
    }

    /// Why a client at this address may not use the certificate. Nil if it may, or if that depends on DNS.
    func problem(from address: SocketAddress) -> String? {
        let names = alternativeNames
        guard let host = address.host, !names.isEmpty, !isValid(forHost: host), dnsNames.isEmpty else { return nil }
        return "x509: certificate is valid for \(names.joined(separator: ", ")), not \(host)"
    }
}

/// The checks that are waiting for DNS.
final class CertificateNameChecks {
    /// Connections from the same host with the same names share a check. Otherwise, a peer that keeps reconnecting
    /// during a DNS outage would queue lookups faster than they time out.
    private var waiting: [[ByteSlice]: [(String?) -> Void]] = [:]

    /// Calls `done` with the reason to reject the client, or with nil. It's called at once if no lookup is needed.
    func check(
        _ certificate: Certificate, from address: SocketAddress, on loop: EventLoop, done: @escaping (String?) -> Void
    ) {
        let names = certificate.dnsNames
        guard let host = address.host, !names.isEmpty, !certificate.isValid(forHost: host) else { return done(nil) }
        let key = ([host] + names).map(\.exact)
        waiting[key, default: []].append(done)
        guard waiting[key]?.count == 1 else { return }
        loop.offloadWait {
            Self.lookUp(names, expecting: address)
        } then: { [self] isMatch in
            let problem = isMatch ? nil : "tls: \"\(host)\" does not match any of DNSNames \(names)"
            for done in waiting.removeValue(forKey: key) ?? [] { done(problem) }
        }
    }

    /// Whether one of the names belongs to the address. Blocks the thread.
    private static func lookUp(_ names: [String], expecting address: SocketAddress) -> Bool {
        for name in names where !name.hasPrefix("*.") {
            let found = (try? Endpoint.tcp(host: name, port: 0).resolve()) ?? []
            if found.contains(where: { $0.host == address.host }) { return true }
        }
        guard let own = address.lookUpName() else { return false }
        return names.contains { name($0, covers: own) }
    }

    private static func name(_ name: String, covers host: String) -> Bool {
        guard name.hasPrefix("*.") else { return name.exact == host.exact }
        return host.utf8.reversed().starts(with: name.utf8.dropFirst().reversed())
    }
}
