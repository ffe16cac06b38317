// CertificateAddress.swift: compares the address of a client with its certificate.
//
// Cluster members identify each other by their certificates. To keep a stolen certificate and key from working on any
// machine, the certificate must also be valid for the address that the connection comes from. We use etcd's rule:
//
//     SAN of the certificate            a client at 10.0.0.3 is accepted if
//     IP:10.0.0.3                       the address is the same
//     DNS:m3.example                    the name resolves to 10.0.0.3, or the name is one of those of 10.0.0.3
//     DNS:*.example                     one of the names of 10.0.0.3 is in this domain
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
    /// Why a client at this address may not use the certificate. Nil if it may, or if that depends on DNS.
    func problem(from address: SocketAddress) -> String? {
        let names = alternativeNames
        guard let host = address.host, !names.isEmpty, !isValid(forHost: host), dnsNames.isEmpty else { return nil }
        return "x509: certificate is valid for \(names.joined(separator: ", ")), not \(host)"
    }
}

/// Asks DNS whether one of a certificate's names belongs to a client's address.
final class CertificateNameCheck {
    private let problem: String
    private var pendingLookups: Int
    /// Nil once the result has been reported.
    private var done: ((String?) -> Void)?

    private init(of names: [String], for host: String, lookups: Int, done: @escaping (String?) -> Void) {
        problem = "tls: \"\(host)\" does not match any of DNSNames \(names)"
        pendingLookups = lookups
        self.done = done
    }

    /// Calls `done` with the reason to reject the client, or with nil. It's called at once if no lookup is needed.
    static func run(
        _ certificate: Certificate, from address: SocketAddress, on loop: EventLoop, done: @escaping (String?) -> Void
    ) {
        let names = certificate.dnsNames
        guard let host = address.host, !names.isEmpty, !certificate.isValid(forHost: host) else { return done(nil) }
        let plainNames = names.filter { isSafeToResolve($0) || $0.exact == host.exact }
        let check = CertificateNameCheck(of: names, for: host, lookups: plainNames.count + 1, done: done)

        // Members often share a certificate that lists all of them. We run the lookups in parallel and accept the first
        // match, so a healthy member doesn't have to wait for a dead one's name to time out.
        for name in plainNames {
            loop.resolve(.tcp(host: name, port: 0)) { result in
                let addresses = (try? result.get()) ?? []
                check.finishLookup(isMatch: addresses.contains { $0.host == host })
            }
        }

        // Also do one reverse lookup, which is the only way to match a wildcard.
        loop.lookUp("names of \(host)", address.lookUpNames) { answer in
            let hostNames = (answer ?? []).filter { HostName($0.utf8).isWellFormed }
            check.finishLookup(
                isMatch: hostNames.contains { hostName in names.contains { name($0, covers: hostName) } })
        }
    }

    /// Whether the C library would look up `name` as it stands. It cuts a name short at a zero byte, and takes `127.1`
    /// or `0x7f000001` for an IP address, so it would match names that Go doesn't.
    private static func isSafeToResolve(_ name: String) -> Bool {
        let isNumeric = name.lowercased().split(separator: ".").allSatisfy { $0.hasPrefix("0x") || UInt64($0) != nil }
        return HostName(name.utf8).withoutTrailingDot.isWellFormed && !isNumeric
    }

    /// Reports success on the first match, or failure once every lookup has finished without one.
    private func finishLookup(isMatch: Bool) {
        pendingLookups -= 1
        guard isMatch || pendingLookups == 0, let done = done.take() else { return }
        done(isMatch ? nil : problem)
    }

    /// Whether a certificate's name matches a host name. "*.example" matches anything that ends in ".example".
    private static func name(_ name: String, covers host: String) -> Bool {
        guard name.hasPrefix("*.") else { return name.exact == host.exact }
        return host.utf8.reversed().starts(with: name.utf8.dropFirst().reversed())
    }
}
