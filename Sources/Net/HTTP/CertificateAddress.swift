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
// DNS may need seconds. The check is a part of the TLS handshake, which does not run on the event loop
// (Transport.swift).
//
// READ NEXT  HTTPClient.swift
// SHOWN BY   Tests/Processes/Cluster/test_peer_tls.py, which compares the rule with that of etcd

internal import Bytes
internal import EventLoop
internal import TLS

extension Certificate {
    /// Why a client at this address may not use the certificate. Nil if it may.
    func problem(from address: SocketAddress) -> String? {
        let names = alternativeNames
        guard let host = address.host, !names.isEmpty, !isValid(forHost: host) else { return nil }
        let hosts = names.filter { Endpoint.tcp(host: $0, port: 0).numericAddress == nil }
        if hosts.isEmpty {
            return "x509: certificate is valid for \(names.joined(separator: ", ")), not \(host)"
        }
        for name in hosts where !name.hasPrefix("*.") {
            let found = (try? Endpoint.tcp(host: name, port: 0).resolve()) ?? []
            if found.contains(where: { $0.host == host }) { return nil }
        }
        if let own = address.lookUpName(), hosts.contains(where: { Self.name($0, covers: own) }) { return nil }
        return "tls: \"\(host)\" does not match any of DNSNames \(hosts)"
    }

    private static func name(_ name: String, covers host: String) -> Bool {
        guard name.hasPrefix("*.") else { return name.exact == host.exact }
        return host.utf8.reversed().starts(with: name.utf8.dropFirst().reversed())
    }
}
