// CertificateWarnings.swift: finds problems with the server's certificate before clients do.
//
// A server can start with a certificate that no client will accept, because it is expired or issued for another name.
// The error then appears hours later, on another machine. But the server knows at startup which hosts it advertises, so
// it can check its certificate for them and log a warning.
//
// SHOWN BY  TLSServerTests
// READ NEXT  CertificateAddress.swift

internal import Bytes
internal import EventLoop
package import TLS

package enum CertificateWarnings {
    /// Returns one sentence for each reason why clients that connect to `hosts` will reject the certificate. For the
    /// peer port, the clients are other members.
    package static func about(
        _ context: TLSContext, advertising hosts: [String], to clients: String = "clients"
    ) -> [String] {
        guard let certificate = context.certificate else { return [] }
        let file = context.files.certificate
        var warnings: [String] = []
        if let problem = certificate.problem(at: Int(EventLoop.calendarSeconds)) {
            warnings.append("\(file): \(problem)")
        }
        let names = certificate.alternativeNames
        for host in hosts where !certificate.isValid(forHost: host) {
            let reason =
                names.isEmpty
                ? "it has no subject alternative name (clients ignore the common name \(certificate.commonName))"
                : "its subject alternative names are \(names.joined(separator: ", "))"
            warnings.append(
                "\(file): \(clients) that connect to \(host) will refuse this certificate: \(reason). "
                    + "Make a new one with \(host) among its subject alternative names, or advertise a name that it has"
            )
        }
        return warnings
    }
}
